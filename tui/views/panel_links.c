/* The panel of the network links between members: a diagram for two or three members, and a table for more. */
#include "tui/views/panels.h"

#include "tools/triage/collect/links.h"
#include "tools/triage/units.h"
#include "tui/app/view.h"

#include <math.h>
#include <stdio.h>

enum { DIAGRAM_WIDTH = 42, DIAGRAM_ROWS = 5, NAME_WIDTH = 10, CELL_WIDTH = 9, TABLE_MEMBERS_MAX = 9 };

struct cluster {
    const struct model *model;
    const struct model_member *members[MODEL_MEMBERS_MAX];
    int count;
};

/* The text on a link, such as its round-trip time or "cut". */
struct label {
    char text[40];
    enum style style;
    bool is_whole;
};

static struct cluster cluster_of(const struct model *model)
{
    struct cluster cluster = {.model = model};
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->listed) cluster.members[cluster.count++] = model->members[i];
    return cluster;
}

struct panel panel_links_size(const struct model *model)
{
    int count = cluster_of(model).count;
    if (count < 2 || count > TABLE_MEMBERS_MAX) return (struct panel){0};
    if (count <= 3) return (struct panel){.width = DIAGRAM_WIDTH, .height = DIAGRAM_ROWS + PANEL_FRAME};
    return (struct panel){.width = NAME_WIDTH + count * CELL_WIDTH + 4, .height = count + 1 + PANEL_FRAME};
}

static struct label label_of(const struct link *link, const struct model_member *to,
                             const struct glyphs *glyphs)
{
    struct label label = {.style = STYLE_WARNING, .is_whole = link->state == LINK_WHOLE};
    const char *sign = link->state == LINK_CUT ? glyphs->bad : glyphs->warning;
    if (link->state == LINK_UNKNOWN) return (struct label){"?", STYLE_DIM, false};
    if (link->state == LINK_CUT) label.style = STYLE_BAD;
    if (link->state == LINK_WHOLE) label.style = STYLE_GOOD;
    if (link->state == LINK_WHOLE)
        snprintf(label.text, sizeof(label.text), "%s",
                 isnan(link->round_trip) ? "ok" : units_seconds(link->round_trip).text);
    else if (link->state == LINK_CUT && !to->is_up && to->status.trouble == MODEL_REFUSED)
        snprintf(label.text, sizeof(label.text), "%s down", sign); /* a refusal shows the network works */
    else if (link->state == LINK_SLOW)
        snprintf(label.text, sizeof(label.text), "%s %s", sign, units_seconds(link->round_trip).text);
    else if (link->state == LINK_LOSSY && link->loss >= 0.005)
        snprintf(label.text, sizeof(label.text), "%s lost", units_percent(link->loss).text);
    else
        snprintf(label.text, sizeof(label.text), "%s %s", sign, link_state_name(link->state));
    return label;
}

/* The label of the link between two members, taken from the worse of its two directions. */
static struct label label_between(const struct cluster *cluster, int a, int b, const struct glyphs *glyphs)
{
    struct link there = link_of(cluster->model, cluster->members[a], cluster->members[b]);
    struct link back = link_of(cluster->model, cluster->members[b], cluster->members[a]);
    return back.state > there.state ? label_of(&back, cluster->members[a], glyphs)
                                    : label_of(&there, cluster->members[b], glyphs);
}

static int width_of(const struct canvas *canvas, const char *text)
{
    return canvas_text_width(canvas, bytes_from_string(text));
}

/* Draws a member's name and role symbol centred on column `middle`, but shifted if needed to stay inside the area. */
static void draw_member(struct canvas *canvas, const struct cluster *cluster, int which, struct panel area,
                        int middle, int y)
{
    const struct model_member *member = cluster->members[which];
    const struct glyphs *glyphs = canvas->glyphs;
    const char *sign = !member->is_up                         ? view_absence_glyph(glyphs, member)
                       : member->id == cluster->model->leader ? glyphs->leader
                                                              : glyphs->good;
    struct model_label name = model_member_label(member);
    int width = width_of(canvas, name.text) < NAME_WIDTH ? width_of(canvas, name.text) : NAME_WIDTH;
    int x = middle - (width + 4) / 2;
    if (x < area.x - 1) x = area.x - 1;
    if (x + width + 3 > area.x + area.width) x = area.x + area.width - width - 3;
    canvas_fill(canvas, x, y, width + 4, STYLE_NORMAL, " ");
    enum style style = panel_member_style(cluster->model, member);
    canvas_text(canvas, x + 1, y, member->is_up ? style : view_absence_style(member), sign);
    canvas_middle(canvas, x + 3, y, width, style, bytes_from_string(name.text));
}

static void draw_label(struct canvas *canvas, const struct label *label, int middle, int y)
{
    canvas_printf(canvas, middle - width_of(canvas, label->text) / 2 - 1, y, label->style, " %s ",
                  label->text);
}

static void draw_across(struct canvas *canvas, const struct label *label, int from, int to, int y)
{
    canvas_fill(canvas, from, y, to - from + 1, label->is_whole ? STYLE_DIM : label->style,
                label->is_whole ? canvas->glyphs->horizontal : canvas->glyphs->dashed);
}

/* Draws the links of two or three members as a diagram:
 *
 *     ★ m1 ───── 0.6ms ───── ● m2
 *       │                      │
 *     0.5ms                  ✖ cut
 *       │                      ╎
 *       ╰──────── ● m3 ╌╌╌╌╌╌╌╌╯    */
static void draw_diagram(struct canvas *canvas, struct panel area, const struct cluster *cluster)
{
    enum { MARGIN = 5 };
    const struct glyphs *glyphs = canvas->glyphs;
    const int sides[] = {area.x + MARGIN, area.x + area.width - 1 - MARGIN}, middle = area.x + area.width / 2;
    int top = area.y + (area.height - (cluster->count == 3 ? DIAGRAM_ROWS : 1)) / 2,
        bottom = top + DIAGRAM_ROWS - 1;

    struct label label = label_between(cluster, 0, 1, glyphs);
    draw_across(canvas, &label, sides[0], sides[1], top);
    draw_label(canvas, &label, middle, top);

    for (int side = 0; side < 2; side++) {
        int x = sides[side];
        draw_member(canvas, cluster, side, area, x, top);
        if (cluster->count < 3) continue;
        label = label_between(cluster, side, 2, glyphs);
        enum style style = label.is_whole ? STYLE_DIM : label.style;
        for (int y = top + 1; y < bottom; y++)
            canvas_text(canvas, x, y, style, label.is_whole ? glyphs->vertical : glyphs->dashed_vertical);
        draw_label(canvas, &label, x, (top + bottom) / 2);
        draw_across(canvas, &label, side == 0 ? x : middle, side == 0 ? middle : x, bottom);
        canvas_text(canvas, x, bottom, style,
                    glyphs->corners[side == 0 ? GLYPHS_BOTTOM_LEFT : GLYPHS_BOTTOM_RIGHT]);
    }
    if (cluster->count == 3) draw_member(canvas, cluster, 2, area, middle, bottom);
}

static void draw_table(struct canvas *canvas, struct panel area, const struct cluster *cluster)
{
    canvas_printf(canvas, area.x, area.y, STYLE_DIM, "from %s to", canvas->glyphs->arrow);
    for (int from = 0; from < cluster->count; from++) {
        const struct model_member *member = cluster->members[from];
        struct model_label name = model_member_label(member);
        enum style style = panel_member_style(cluster->model, member);
        int width = width_of(canvas, name.text) < CELL_WIDTH ? width_of(canvas, name.text) : CELL_WIDTH - 1;
        int y = area.y + 1 + from;
        canvas_middle(canvas, area.x + NAME_WIDTH + (from + 1) * CELL_WIDTH - width, area.y, width, style,
                      bytes_from_string(name.text));
        canvas_middle(canvas, area.x, y, NAME_WIDTH, style, bytes_from_string(name.text));
        for (int to = 0; to < cluster->count; to++) {
            struct label label = {"", STYLE_DIM, true};
            if (to != from) {
                struct link link = link_of(cluster->model, member, cluster->members[to]);
                label = label_of(&link, cluster->members[to], canvas->glyphs);
            }
            canvas_right(canvas, area.x + NAME_WIDTH + to * CELL_WIDTH, y, CELL_WIDTH, label.style,
                         to == from ? canvas->glyphs->note : label.text);
        }
    }
}

void panel_draw_links(struct canvas *canvas, struct panel panel, const struct model *model)
{
    const struct cluster cluster = cluster_of(model);
    const struct panel size = panel_links_size(model);
    panel_draw(canvas, panel, STYLE_TITLE, "who reaches whom");
    if (size.width == 0 || panel.width < size.width || panel.height < size.height) return;
    if (cluster.count <= 3)
        draw_diagram(canvas, panel_inside(panel), &cluster);
    else
        draw_table(canvas, panel_inside(panel), &cluster);
}
