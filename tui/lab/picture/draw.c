#include "base/duration.h"
#include "base/number.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/figure2.h"
#include "tui/lab/frame/modes.h"
#include "tui/lab/picture/draw_internal.h"
#include "tui/lab/picture/paragraph.h"

enum { TOP_ROWS = 2, EXPLANATION_ROWS = 2, BORDER_ROWS = 2, SHORT_NOTICES_SIZE = 26 };

const struct signs *signs_of(const struct canvas *canvas)
{
    static const struct signs unicode = {"│",  "╌", "━", "▶", "◀", "╳", "┃", "✓", "✗",
                                         "❚❚", "▶", "━", "┳", "●", "○", "●", "▲"};
    static const struct signs ascii = {"|",  ".", "=", ">", "<", "X", "|", "+", "x",
                                       "||", ">", "=", "T", "*", "o", "o", "^"};
    return canvas->glyphs->ascii ? &ascii : &unicode;
}

enum style draw_role_style(const struct lab_member *member)
{
    if (member->life == LAB_FROZEN) return STYLE_WARNING;
    if (member->life != LAB_UP) return STYLE_BAD;
    return member->role == RAFT_LEADER     ? STYLE_GOOD
           : member->role == RAFT_FOLLOWER ? STYLE_NORMAL
                                           : STYLE_WARNING;
}

const char *draw_short_role(const struct lab_member *member)
{
    bool is_long = member->life == LAB_UP && member->role == RAFT_PRE_CANDIDATE;
    return is_long && !lab_is_called_outside(member) ? lab_text(SAY_PRE_CANDIDATE_SHORT)
                                                     : lab_role_name(member);
}

int64_t lab_longest_timeout(const struct lab_frame *frame)
{
    return frame->behaviour == LAB_PAPER ? frame->settings.timeout_max : 2 * SECOND;
}

double draw_time_left(const struct lab_frame *frame, const struct lab_member *member)
{
    return (double)lab_time_left(frame, member) / (double)lab_longest_timeout(frame);
}

double draw_fraction_travelled(const struct lab_picture *picture, const struct lab_message *message)
{
    int64_t whole = message->arrives - message->sent_at, gone = picture->clock - message->sent_at;
    return whole <= 0 || gone >= whole ? 1 : gone <= 0 ? 0 : (double)gone / (double)whole;
}

struct lab_string draw_votes(const struct lab_frame *frame, const struct lab_member *member,
                             const struct signs *signs)
{
    struct buf out = {0};
    for (size_t i = 0; i < frame->members; i++)
        if (lab_counts_vote(frame, member, i))
            buf_append_string(&out, member->votes[i] == RAFT_VOTE_YES  ? signs->vote
                                    : member->votes[i] == RAFT_VOTE_NO ? signs->no
                                                                       : signs->no_vote);
    return lab_string_take(&out);
}

void draw_wrapped(struct canvas *canvas, struct area *area, enum style style, const char *text)
{
    while (*text != 0 && area->height > 0 && area->width > 1) {
        /* the last row gets all remaining text, so that canvas_put shows the truncation */
        bool is_last = --area->height == 0;
        struct bytes line =
            is_last ? bytes_from_string(text) : paragraph_next_line(canvas, &text, area->width);
        canvas_put(canvas, area->x, area->y++, area->width, style, line);
    }
}

void draw_add_place(struct lab_places *places, struct lab_place place)
{
    places->items[places->count++] = place;
}

struct border {
    const char *top_left, *top_right, *bottom_left, *bottom_right, *horizontal, *vertical;
};

static const struct border *border_of(const struct canvas *canvas, bool is_strong)
{
    static const struct border borders[2][2] = {
        {{"╭", "╮", "╰", "╯", "─", "│"}, {"╔", "╗", "╚", "╝", "═", "║"}},
        {{"+", "+", "+", "+", "-", "|"}, {"#", "#", "#", "#", "=", "#"}},
    };
    return &borders[canvas->glyphs->ascii][is_strong];
}

void draw_box(struct canvas *canvas, struct area box, enum style style, bool is_strong)
{
    const struct border *border = border_of(canvas, is_strong);
    for (int row = 0; row < box.height; row++) {
        bool is_top = row == 0, is_bottom = row == box.height - 1;
        canvas_fill(canvas, box.x, box.y + row, box.width, style,
                    is_top || is_bottom ? border->horizontal : " ");
        canvas_text(canvas, box.x, box.y + row, style,
                    is_top      ? border->top_left
                    : is_bottom ? border->bottom_left
                                : border->vertical);
        canvas_text(canvas, box.x + box.width - 1, box.y + row, style,
                    is_top      ? border->top_right
                    : is_bottom ? border->bottom_right
                                : border->vertical);
    }
}

static void draw_separator(struct canvas *canvas, int y, const char *title)
{
    canvas_fill(canvas, 0, y, canvas->width, STYLE_BORDER, canvas->glyphs->horizontal);
    if (title != NULL) canvas_printf(canvas, 1, y, STYLE_HEADING, " %s ", title);
}

int draw_property(const struct lab_frame *frame, enum lab_property property, bool is_short,
                  struct canvas *canvas, int x, int y)
{
    const char *name =
        lab_text(is_short ? lab_properties[property].short_title : lab_properties[property].title);
    bool is_broken = frame->violations[property].is_broken;
    if (frame->violations[property].doubt != LAB_NO_DOUBT)
        return canvas_printf(canvas, x, y, STYLE_WARNING, "? %s ", name);

    int width = canvas_text(canvas, x, y, is_broken ? STYLE_BAD : STYLE_GOOD,
                            is_broken ? signs_of(canvas)->no : signs_of(canvas)->yes);
    return width + canvas_printf(canvas, x + width, y, is_broken ? STYLE_BAD : STYLE_DIM, " %s ", name);
}

/* ---- title and time line ---- */

static void draw_title(const struct lab_picture *picture, struct canvas *canvas)
{
    const struct signs *signs = signs_of(canvas);
    const struct lab_frame *frame = picture->frame;
    struct buf right = {0};
    bool has_numbers = !frame->is_live && !picture->is_plain;
    if (has_numbers) lab_say(&right, SAY_SEED, LAB_NUMBER(frame->seed));
    if (picture->is_plain) lab_say(&right, SAY_TO_DETAILS);
    buf_printf(&right, "t %.3f s  ", (double)picture->clock / 1e9);
    if (!frame->is_live) lab_say(&right, SAY_EVENT, LAB_NUMBER(frame->event));
    buf_append_string(&right, picture->plays ? signs->play : signs->pause);
    if (picture->plays && !frame->is_live) buf_printf(&right, " x%g", picture->speed);
    int width = canvas_text_width(canvas, buf_bytes(&right)), x = canvas->width - width - 1;
    canvas_put(canvas, 1, 0, x - 2, STYLE_TITLE, bytes_from_string(picture->title));
    canvas_put(canvas, x > 0 ? x : 0, 0, width, picture->plays ? STYLE_GOOD : STYLE_NORMAL,
               buf_bytes(&right));
    buf_deinit(&right);
}

static void write_notices(const struct lab_picture *picture, struct buf *out)
{
    if (picture->branch_count > 1)
        lab_say(out, SAY_BRANCH, LAB_NUMBER(picture->branch + 1), LAB_NUMBER(picture->branch_count));

    struct lab_modes modes;
    lab_find_modes(picture->frame, &modes);
    for (size_t i = 0; i < modes.count; i++) {
        if (i > 0 && modes.items[i].rule != NULL && modes.items[i - 1].rule != NULL) {
            out->size--; /* join the rules that are off into one list */
            buf_printf(out, ", %s ", modes.items[i].rule);
        } else {
            buf_append_string(out, modes.items[i].text);
        }
    }
    if (picture->frame->is_live) return;

    if (out->size < SHORT_NOTICES_SIZE)
        lab_say(out, picture->shows_variables ? SAY_TO_SUMMARY : SAY_TO_VARIABLES);
}

/* Draws the time line and returns its width. The past is bold, and events that the user has rewound are thin. A
 * mark shows where each other branch forks. */
static int draw_time_line(const struct lab_picture *picture, struct canvas *canvas, int y)
{
    /* if the row is too narrow, the notices are truncated, not the behaviour's name */
    struct buf notices = {0}, behaviour = {0};
    write_notices(picture, &notices);
    if (!picture->frame->is_live) buf_printf(&behaviour, " [%s] ", lab_behaviour_name(picture->frame));
    int kept = canvas_text_width(canvas, buf_bytes(&behaviour));
    int room = canvas_text_width(canvas, buf_bytes(&notices)) + kept;
    int width = room < canvas->width * 7 / 8 ? canvas->width - room : (canvas->width + 7) / 8;
    uint64_t end = picture->end > 0 ? picture->end : 1;
    int past = picture->frame->event >= end ? width : (int)((uint64_t)width * picture->frame->event / end);
    canvas_fill(canvas, 0, y, width, STYLE_BORDER, canvas->glyphs->horizontal);
    canvas_fill(canvas, 0, y, past, STYLE_GRAPH, signs_of(canvas)->past);
    uint64_t taken = 0; /* the column after the last branch mark */
    for (size_t i = 0; i < picture->branch_count && width > 2; i++) {
        if (i == picture->branch) continue;
        uint64_t x =
            (uint64_t)(width - 2) * (picture->fork_points[i] < end ? picture->fork_points[i] : end) / end;
        if (x < taken && x + 2 * i >= taken && taken + 2 <= (uint64_t)width) x = taken;
        canvas_printf(canvas, (int)x, y, STYLE_WARNING, "%s%zu", signs_of(canvas)->fork, i + 1);
        taken = x + 2;
    }

    enum style style = picture->frame->rules_off != 0 ? STYLE_BAD : STYLE_WARNING;
    int right = canvas->width - kept > width ? canvas->width - kept : width;
    canvas_put(canvas, width, y, right - width, style, buf_bytes(&notices));
    canvas_put(canvas, right, y, kept, style, buf_bytes(&behaviour));
    buf_deinit(&behaviour);
    buf_deinit(&notices);
    return width;
}

/* ---- explanation and text panel ---- */

bool lab_is_shown(const struct lab_picture *picture, const struct lab_message *message)
{
    return !message->is_routine || !picture->is_plain || picture->shows_heartbeats;
}

const struct lab_message *lab_explained(const struct lab_picture *picture)
{
    const struct lab_message *first = NULL;
    for (size_t i = 0; i < lab_messages_shown(picture->frame); i++) {
        const struct lab_message *message = &picture->frame->messages[i];
        if (!lab_is_shown(picture, message)) continue;
        if (message->number == picture->message) return message;
        if (first == NULL) first = message;
    }
    return first;
}

/* Draws the recent events, newest first. Next to a lesson's text, the plain picture omits commands to save rows. */
static void draw_notes(const struct lab_picture *picture, struct canvas *canvas, int y, int rows)
{
    const struct lab_frame *frame = picture->frame;
    int row = 0;
    for (size_t i = 0; i < frame->note_count && row < rows; i++) {
        const struct lab_note *note = &frame->notes[i];
        if (lab_is_command(note) && picture->is_plain && picture->panel_count > 0 && !picture->is_welcome)
            continue;
        enum style style = note->kind == LAB_NOTE_ANSWER   ? STYLE_ACCENT
                           : note->kind == LAB_NOTE_BROKEN ? STYLE_BAD
                                                           : STYLE_NORMAL;
        canvas_printf(canvas, 1, y + row, STYLE_DIM, "%8.3f", (double)note->at / 1e9);
        canvas_left(canvas, 11, y + row++, canvas->width - 12, style, lab_note_text(frame, note).text);
    }
}

static void draw_no_message(const struct lab_picture *picture, struct canvas *canvas, int y)
{
    const struct lab_frame *frame = picture->frame;
    bool has_leader = condition_newest_leader(frame) != LAB_NOBODY;
    bool folds = picture->is_plain && !picture->shows_heartbeats && (has_leader || frame->message_count > 0);
    draw_separator(canvas, y,
                   lab_text(frame->is_live ? SAY_MESSAGES_UNSEEN
                            : folds        ? SAY_HEARTBEATS_FOLDED
                                           : SAY_NO_MESSAGE_UNDER_WAY));
    if (picture->is_plain && picture->panel_count > 0)
        draw_notes(picture, canvas, y + 1, EXPLANATION_ROWS);
    else if (picture->advice != NULL)
        paragraph_draw(canvas, y + 1, EXPLANATION_ROWS, STYLE_WARNING, picture->advice);
    else if (!frame->is_live && !picture->is_plain)
        canvas_left(canvas, 1, y + 1, canvas->width - 2, STYLE_DIM,
                    lab_note_text(frame, &frame->last_event).text);
}

static void draw_message_explanation(const struct lab_picture *picture, struct canvas *canvas, int y)
{
    const struct lab_message *message = lab_explained(picture);
    if (message == NULL) {
        draw_no_message(picture, canvas, y);
        return;
    }

    struct buf heading = {0};
    int64_t milliseconds = max_int64(message->arrives - picture->clock + MILLISECOND / 2, 0) / MILLISECOND;
    buf_append_string(&heading, lab_message_heading(message, canvas->glyphs->arrow).text);
    if (!picture->is_plain) lab_say(&heading, SAY_ARRIVES_IN, LAB_NUMBER(milliseconds));
    draw_separator(canvas, y, lab_string_take(&heading).text);
    paragraph_draw(canvas, y + 1, EXPLANATION_ROWS, STYLE_NORMAL, lab_explain(message).text);
}

int draw_panel_rows(const struct lab_picture *picture, const struct canvas *canvas)
{
    int rows = 0;
    for (size_t i = 0; i < picture->panel_count; i++) rows += paragraph_rows(canvas, picture->panel[i].text);
    return rows;
}

static void draw_panel(const struct lab_picture *picture, struct canvas *canvas, int y, int rows)
{
    int used = 0;
    for (size_t i = 0; i < picture->panel_count; i++)
        used +=
            paragraph_draw(canvas, y + used, rows - used, picture->panel[i].style, picture->panel[i].text);
    int gap = used > 0 && used + 2 < rows ? 1 : 0;
    if (used == 0 || !picture->is_plain)
        draw_notes(picture, canvas, y + used + gap, rows - used - gap);
    else if (picture->advice != NULL) /* recent events occupy the advice's usual rows */
        paragraph_draw(canvas, y + used, rows - used, STYLE_WARNING, picture->advice);
}

static void draw_properties(const struct lab_frame *frame, struct canvas *canvas, int y)
{
    int x = 2;
    canvas_text(canvas, 1, y, STYLE_NORMAL, " ");
    for (enum lab_property i = 0; i < LAB_SAFETY_PROPERTIES; i++)
        x += draw_property(frame, i, canvas->width < 120, canvas, x, y);
}

/* Draws the picture for a projector or for beginners. Only the beginners' picture has a title row. */
static void draw_slide(const struct lab_picture *picture, struct canvas *canvas, struct lab_places *places)
{
    int top = picture->is_projected ? 0 : TOP_ROWS;
    *places = (struct lab_places){.time_line = -1, .bottom = canvas->height - 1, .pointed = picture->pointed};
    if (!picture->is_projected) {
        draw_title(picture, canvas);
        canvas_right(canvas, 0, 1, canvas->width, STYLE_DIM, lab_text(SAY_TO_PROJECTOR));
    }
    projector_draw(picture, canvas, (struct area){0, top, canvas->width, places->bottom - top}, places);
}

/* Draws the horizontal line above the text panel. The line carries picture->aside if that is set, else the
 * safety properties, else the keys that open other views. `has_properties` says that the picture above
 * already shows the properties. */
static void draw_panel_separator(const struct lab_picture *picture, struct canvas *canvas, int y,
                                 bool has_properties)
{
    draw_separator(canvas, y, picture->aside);
    if (picture->aside != NULL) return;
    if (picture->shows_properties && !has_properties) {
        draw_properties(picture->frame, canvas, y);
        return;
    }

    int x = 1 + canvas_text(canvas, 1, y, STYLE_DIM, lab_text(SAY_TO_PROJECTOR));
    if (picture->frame->is_checked && !picture->shows_properties)
        canvas_text(canvas, x, y, STYLE_DIM, lab_text(SAY_TO_PROPERTIES));
}

/* Returns how many of `rows` the cluster's picture gets. The text panel gets the rest, and its needs have
 * priority. */
static int cluster_rows(const struct lab_picture *picture, const struct canvas *canvas, int rows)
{
    int text = draw_panel_rows(picture, canvas);
    return picture->shows_variables ? variables_rows(picture->frame, rows, text)
           : picture->is_plain      ? plain_rows(picture->frame, rows, text)
                                    : detailed_rows(picture->frame, rows, text);
}

static void draw_screen(const struct lab_picture *picture, struct canvas *canvas, struct lab_places *places)
{
    int rows = canvas->height - TOP_ROWS - (1 + EXPLANATION_ROWS) - 1 - 1,
        cluster = cluster_rows(picture, canvas, rows);
    struct area area = {.y = TOP_ROWS, .width = canvas->width, .height = cluster};
    int why = TOP_ROWS + cluster, panel = why + 1 + EXPLANATION_ROWS;
    *places = (struct lab_places){.time_line = 1,
                                  .pointed = picture->pointed,
                                  .text_top = panel + 1,
                                  .bottom = canvas->height - 1,
                                  .is_text_cut = draw_panel_rows(picture, canvas) > rows - cluster};
    draw_title(picture, canvas);
    places->width = draw_time_line(picture, canvas, places->time_line);

    bool has_properties = false;
    if (picture->shows_variables)
        variables_draw(picture, canvas, area, places);
    else if (picture->is_plain)
        has_properties = plain_draw(picture, canvas, area, places);
    else
        detailed_draw(picture, canvas, area, places);

    draw_message_explanation(picture, canvas, why);
    draw_panel_separator(picture, canvas, panel, has_properties);
    draw_panel(picture, canvas, panel + 1, rows - cluster);
}

static void draw_once(const struct lab_picture *picture, struct canvas *canvas, struct lab_places *places)
{
    if (picture->is_projected || picture->is_large)
        draw_slide(picture, canvas, places);
    else
        draw_screen(picture, canvas, places);
}

/* Draws a hint in a box from the top of the screen. Returns false if it needs more than `rows` rows. */
static bool draw_hint_box(const struct lab_paragraph *hint, struct canvas *canvas, int rows)
{
    int text = paragraph_rows(canvas, hint->text);
    if (text + BORDER_ROWS > rows) return false;

    draw_box(canvas, (struct area){0, 0, canvas->width, text + BORDER_ROWS}, hint->style, false);
    paragraph_draw(canvas, 1, text, hint->style, hint->text);
    return true;
}

void lab_draw(const struct lab_picture *picture, struct canvas *canvas, struct lab_places *places)
{
    draw_once(picture, canvas, places);
    if (!places->is_text_cut || !picture->ends_with_hint) return;

    struct lab_picture shorter = *picture;
    shorter.panel_count--;
    canvas_resize(canvas, canvas->width, canvas->height, canvas->glyphs);
    draw_once(&shorter, canvas, places);
    if (picture->is_hint_asked &&
        !draw_hint_box(&picture->panel[shorter.panel_count], canvas, places->text_top))
        places->is_text_cut = true;
}
