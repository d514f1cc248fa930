#include "tui/app/pane.h"

#include "base/crc32c.h"
#include "base/memory.h"
#include "base/wrap.h"
#include "shell/present/value_text.h"
#include "tui/app/app.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

enum {
    ARROW_WIDTH =
        4, /* between a label and its text: the arrow, which takes two columns in ASCII, and blanks */
    LABEL_MAX = 22,
};

void pane_deinit(struct pane *pane)
{
    arena_free(pane->arena);
    free(pane->lines);
}

/* ---- Describing ---- */

void pane_begin(struct pane *pane, const struct app *app, struct bytes id)
{
    uint64_t subject = (uint64_t)id.size << 32 | crc32c(0, id.data, id.size);
    if (subject != pane->at.subject) pane->at = (struct pane_position){.subject = subject};
    if (pane->arena == NULL) pane->arena = arena_new();
    arena_reset(pane->arena);
    pane->app = app;
    pane->title = pane->remark = "";
    pane->line_count = 0;
    pane->keeps_enter = false;
    pane->panel = (struct panel){0};
    pane->rows = NULL;
}

__attribute__((format(printf, 2, 0))) static const char *text_of(struct pane *pane, const char *format,
                                                                 va_list arguments)
{
    struct buf text = {0};
    buf_vprintf(&text, format, arguments);
    return arena_take_text(pane->arena, &text);
}

static void add(struct pane *pane, struct pane_line line)
{
    if (pane->line_count == pane->line_capacity) {
        pane->line_capacity = 2 * pane->line_capacity + 16;
        pane->lines = mem_realloc(pane->lines, pane->line_capacity * sizeof(*pane->lines));
    }
    if (line.label != NULL) line.label = arena_strdup(pane->arena, line.label);
    pane->lines[pane->line_count++] = line;
}

void pane_title(struct pane *pane, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    pane->title = text_of(pane, format, arguments);
    va_end(arguments);
}

void pane_remark(struct pane *pane, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    pane->remark = text_of(pane, format, arguments);
    va_end(arguments);
}

void pane_say(struct pane *pane, const char *label, enum style style, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    const char *text = text_of(pane, format, arguments);
    va_end(arguments);
    if (text[0] != 0) add(pane, (struct pane_line){label, text, .style = style});
}

void pane_link(struct pane *pane, const char *label, struct place target, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    struct pane_line line = {label, .text = text_of(pane, format, arguments)};
    va_end(arguments);
    if (target.view != NULL && app_can_show(pane->app, target.view) &&
        app_why_no_past(pane->app, target.view) == NULL)
        line.target = place_copy(target, pane->arena);
    add(pane, line);
}

void pane_key(struct pane *pane, const char *label, struct bytes key)
{
    struct buf text = {0};
    value_format_line(key, &text);
    pane_link(pane, label, place_of_key(key), "%s", buf_string(&text));
    buf_deinit(&text);
}

void pane_command(struct pane *pane, const char *label, const char *line)
{
    add(pane, (struct pane_line){label, arena_strdup(pane->arena, line),
                                 .is_command = app_accepts_commands(pane->app)});
}

void pane_heading(struct pane *pane, const char *text)
{
    if (pane->line_count > 0) add(pane, (struct pane_line){.text = ""});
    pane_say(pane, NULL, STYLE_HEADING, "%s", text);
}

/* ---- Layout ---- */

bool pane_line_is_actionable(const struct pane_line *line)
{
    return line != NULL && (line->target.view != NULL || line->is_command);
}

static int character_width(const void *context, struct bytes character)
{
    (void)context;
    return canvas_measure(character);
}

static int label_width(const struct pane *pane, int width)
{
    int most = 0;
    for (size_t i = 0; i < pane->line_count; i++)
        if (pane->lines[i].label != NULL)
            most = MAX(most, canvas_measure(bytes_from_string(pane->lines[i].label)));
    return MIN(most, MIN(LABEL_MAX, width / 2));
}

static int indent_of(const struct pane_line *line, int labels)
{
    return line->label != NULL ? labels + ARROW_WIDTH : pane_line_is_actionable(line) ? ARROW_WIDTH - 1 : 0;
}

/* Breaks the lines into rows for an inside of this width, and returns their number. `rows` may be NULL. */
static size_t break_lines(const struct pane *pane, int width, struct pane_row *rows)
{
    int labels = label_width(pane, width);
    size_t count = 0;
    for (const struct pane_line *line = pane->lines; line < pane->lines + pane->line_count; line++) {
        const struct wrap wrap = {.columns = MAX(width - indent_of(line, labels), 1),
                                  .breaks_at_newline = true,
                                  .width = character_width};
        const char *rest = line->text;
        do {
            struct bytes text = rest[0] == 0 ? bytes_of(rest, 0) : wrap_next(&rest, wrap);
            if (rows != NULL) rows[count] = (struct pane_row){line, text};
            count++;
        } while (rest[0] != 0);
    }
    return count;
}

int pane_height(const struct pane *pane, int width)
{
    if (pane->title == NULL || pane->title[0] == 0) return 0;
    size_t rows = pane->line_count == 0
                      ? 0
                      : break_lines(pane, panel_inside((struct panel){.width = width}).width, NULL);
    return PANEL_FRAME + (int)MIN(rows, (size_t)CANVAS_SIZE_MAX);
}

void pane_layout(struct pane *pane, struct panel panel)
{
    struct panel inside = panel_inside(panel);
    size_t count = pane->line_count == 0 ? 0 : break_lines(pane, inside.width, NULL);
    pane->panel = panel;
    pane->label_width = label_width(pane, inside.width);
    if (count > 0) {
        pane->rows = arena_alloc(pane->arena, count * sizeof(*pane->rows));
        break_lines(pane, inside.width, pane->rows);
    }

    if (count == 0 || inside.height == 0) pane->at.has_focus = false;
    if (!pane->at.has_focus) pane->at.rows = (struct selection){0};
    selection_fit(&pane->at.rows, count, (size_t)inside.height);
}

struct panel pane_rest(const struct pane *pane)
{
    struct panel rest = panel_inside(pane->panel);
    panel_cut_rows(&rest, (int)MIN(pane->at.rows.count, (size_t)rest.height));
    return rest;
}

/* ---- Keys ---- */

const struct pane_line *pane_current(const struct pane *pane)
{
    if (pane->at.has_focus && pane->rows != NULL) return pane->rows[pane->at.rows.selected].line;
    for (size_t i = 0; i < pane->line_count && !pane->keeps_enter; i++)
        if (pane_line_is_actionable(&pane->lines[i])) return &pane->lines[i];
    return NULL;
}

void pane_focus(struct pane *pane)
{
    struct selection *rows = &pane->at.rows;
    pane->at.has_focus = true;
    for (size_t i = MIN(rows->count, rows->height); i-- > 0;)
        if (pane_line_is_actionable(pane->rows[i].line)) rows->selected = i;
}

bool pane_click(struct pane *pane, int x, int y)
{
    struct panel inside = panel_inside(pane->panel);
    if (x < inside.x || x >= inside.x + inside.width || y < inside.y || y >= inside.y + inside.height)
        return false;
    size_t row = pane->at.rows.top + (size_t)(y - inside.y);
    if (row >= pane->at.rows.count) return false;
    pane->at.has_focus = true;
    pane->at.rows.selected = row;
    return true;
}

/* ---- Drawing ---- */

static void draw_row(const struct pane *pane, const struct pane_row *row, struct canvas *canvas,
                     struct panel area)
{
    const struct pane_line *line = row->line;
    int indent = indent_of(line, pane->label_width);
    bool is_first = row == pane->rows || row[-1].line != line;
    if (is_first && line->label != NULL)
        canvas_left(canvas, area.x, area.y, pane->label_width, STYLE_DIM, line->label);
    if (is_first && pane_line_is_actionable(line))
        canvas_right(canvas, area.x + indent - 3, area.y, 2,
                     line == pane_current(pane) ? STYLE_KEY : STYLE_DIM, canvas->glyphs->arrow);
    canvas_put(canvas, area.x + indent, area.y, area.width - indent,
               pane_line_is_actionable(line) ? STYLE_ACCENT : line->style, row->text);
}

void pane_draw(const struct pane *pane, struct canvas *canvas)
{
    const struct selection *rows = &pane->at.rows;
    struct panel rest = panel_inside(pane->panel);
    if (pane->panel.height < PANEL_FRAME) return;

    int x = panel_draw(canvas, pane->panel, pane->at.has_focus ? STYLE_KEY : STYLE_TITLE, pane->title);
    panel_remark_right(canvas, pane->panel, x, STYLE_DIM, pane->remark);
    size_t end = MIN(rows->count, rows->top + (size_t)rest.height);
    for (size_t i = rows->top; i < end; i++) {
        struct panel area = panel_cut_rows(&rest, 1);
        draw_row(pane, &pane->rows[i], canvas, area);
        if (pane->at.has_focus && i == rows->selected)
            view_draw_cursor(canvas, area.x - 1, area.y, area.width + 2);
    }
    if (end == rows->count) return;

    char more[48];
    snprintf(more, sizeof(more), "%zu more line%s", rows->count - end, rows->count - end == 1 ? "" : "s");
    struct panel bottom_edge = {pane->panel.x, pane->panel.y + pane->panel.height - 1, pane->panel.width, 1};
    panel_remark_right(canvas, bottom_edge, bottom_edge.x + 1, STYLE_DIM, more);
}
