#include "tui/app/run_panel.h"

#include "base/wrap.h"

#include <stdio.h>
#include <sys/param.h>

enum {
    ROWS_MAX = 40,
    OUTPUT_ROWS = 3,
    OTHER_RUN_ROWS_MAX = 2, /* how many other running commands get a row; further ones are only counted */
    MARK_WIDTH = 2,         /* columns for the mark in front of a step */
    SETTINGS_INDENT = 4,
    MARGINS = 4, /* the frame, and a blank inside it at each side */
};

struct row {
    struct bytes text;
    enum style style;
    int indent;
    const char *mark;        /* glyph in front of the text, or NULL */
    const struct run *timed; /* the run whose elapsed time is shown at the right; or NULL */
};

/* The content of the panel. The texts are borrowed from the runs. */
struct rows {
    struct row items[ROWS_MAX];
    int count;
    int room;    /* the most rows that may be added */
    bool is_cut; /* something did not fit */
};

/* ---- Choosing the rows ---- */

static void add_row(struct rows *rows, struct row row)
{
    if (rows->count < rows->room)
        rows->items[rows->count++] = row;
    else
        rows->is_cut = true;
}

/* Returns the first line of *text without its newline, and moves *text to the next. */
static struct bytes next_line(struct bytes *text)
{
    const uint8_t *newline = bytes_find_byte(*text, '\n');
    struct bytes line = newline == NULL ? *text : bytes_of(text->data, (size_t)(newline - text->data));
    *text = bytes_skip(*text, line.size + (newline != NULL));
    return line;
}

/* Adds rows for the settings that a command shows. Removes the first line's indent from all lines, and breaks
 * long lines at the panel's edge. */
static void add_settings(const struct run_panel *panel, struct rows *rows, const char *settings)
{
    int columns = panel->width - MARGINS - SETTINGS_INDENT;
    const struct bytes indent = bytes_of(settings, strspn(settings, " "));
    for (struct bytes text = bytes_from_string(settings); text.size > 0;) {
        struct bytes line = next_line(&text);
        if (bytes_starts_with(line, indent)) line = bytes_skip(line, indent.size);
        for (size_t size; line.size > 0; line = bytes_skip(line, size)) {
            size = canvas_fitting_size(panel->glyphs, line, columns);
            add_row(rows, (struct row){bytes_of(line.data, size), STYLE_ACCENT, .indent = SETTINGS_INDENT});
        }
    }
}

static void add_detail(const struct run_panel *panel, struct rows *rows)
{
    const struct shell_steps *steps = &panel->run->steps;
    const struct wrap wrap = {.columns = panel->width - MARGINS - MARK_WIDTH};
    for (const char *text = steps->detail; text != NULL && *text != 0;)
        add_row(rows, (struct row){wrap_next(&text, wrap), STYLE_NORMAL, .indent = MARK_WIDTH});
    if (steps->settings != NULL) add_settings(panel, rows, steps->settings);
}

/* Adds rows for the command's steps. If not all fit, keeps the current step with its detail, and drops the
 * steps furthest from it. */
static void add_steps(const struct run_panel *panel, struct rows *rows)
{
    const struct shell_steps *steps = &panel->run->steps;
    struct rows detail = {.room = MAX(rows->room - 1, 0)};
    add_detail(panel, &detail);
    rows->is_cut = detail.is_cut;

    size_t first = 0, end = steps->count, room = (size_t)MAX(rows->room - detail.count, 1);
    while (end - first > room) {
        if (steps->current - first >= end - 1 - steps->current)
            first++;
        else
            end--;
    }

    for (size_t i = first; i < end; i++) {
        struct row row = {bytes_from_string(steps->titles[i]), STYLE_DIM, .indent = MARK_WIDTH};
        if (i < steps->current) row.mark = panel->glyphs->mark;
        if (i == steps->current) {
            row.mark = panel->glyphs->cursor;
            row.style = STYLE_HEADING;
        }
        add_row(rows, row);
        for (int k = 0; i == steps->current && k < detail.count; k++) add_row(rows, detail.items[k]);
    }
}

static void add_output(const struct run_panel *panel, struct rows *rows)
{
    struct bytes text = run_last_lines(panel->run, (size_t)MAX(MIN(rows->room, OUTPUT_ROWS), 0));
    while (text.size > 0) add_row(rows, (struct row){next_line(&text), .style = STYLE_NORMAL});
}

/* Adds a row for each other slow command, newest first, while there is room. Returns how many got no row. */
static int add_others(const struct run_panel *panel, struct rows *rows)
{
    int unnamed = 0;
    for (size_t i = panel->log->count; i-- > 0;) {
        const struct run *run = panel->log->items[i];
        if (run == panel->run || run->state != RUN_ACTIVE || !run->is_slow) continue;
        unnamed += rows->count == rows->room;
        add_row(rows, (struct row){bytes_from_string(run->job.title), STYLE_DIM, MARK_WIDTH,
                                   panel->glyphs->ellipsis, run});
    }
    return unnamed;
}

/* Fills `rows` with the panel's content. Returns the number of running commands that have no row. */
static int choose_rows(const struct run_panel *panel, struct rows *rows)
{
    const struct run *run = panel->run;
    int room = MIN(panel->height_most - PANEL_FRAME, ROWS_MAX);
    struct rows others = {.room = MIN(room / 4, OTHER_RUN_ROWS_MAX)};
    int unnamed = add_others(panel, &others);

    *rows = (struct rows){.room = room - others.count - (run->progress.size > 0)};
    if (!panel->is_on_page) (run->steps.count > 0 ? add_steps : add_output)(panel, rows);

    rows->room = room;
    if (run->progress.size > 0) add_row(rows, (struct row){buf_bytes(&run->progress), .style = STYLE_NORMAL});
    if (rows->count == 0 && !panel->is_on_page)
        add_row(rows, (struct row){BYTES_LITERAL("no output yet"), .style = STYLE_DIM});
    for (int i = 0; i < others.count; i++) add_row(rows, others.items[i]);
    return unnamed;
}

int run_panel_height(const struct run_panel *panel)
{
    enum { WIDTH_LEAST = 20 };
    struct rows rows;
    if (panel->run == NULL || panel->height_most <= PANEL_FRAME || panel->width < WIDTH_LEAST) return 0;
    choose_rows(panel, &rows);
    return rows.count + PANEL_FRAME;
}

/* ---- Drawing ---- */

static void draw_row(struct canvas *canvas, struct panel inside, int y, const struct row *row)
{
    int columns = inside.width - row->indent;
    if (row->mark != NULL)
        canvas_text(canvas, inside.x, y, row->mark == canvas->glyphs->mark ? STYLE_GOOD : row->style,
                    row->mark);
    if (row->timed != NULL) {
        struct unit_text elapsed = run_elapsed_text(row->timed);
        canvas_right(canvas, inside.x, y, inside.width, row->style, elapsed.text);
        columns -= (int)strlen(elapsed.text) + 2;
    }
    canvas_put(canvas, inside.x + row->indent, y, columns, row->style, row->text);
}

static void draw_frame(const struct run *run, struct canvas *canvas, struct panel area)
{
    char step[64] = "", status[128];
    if (run->steps.count > 0)
        snprintf(step, sizeof(step), "step %zu of %zu  ", run->steps.current + 1, run->steps.count);
    snprintf(status, sizeof(status), "%s%s", run->ends_as != RUN_ACTIVE ? "stopping  " : step,
             run_elapsed_text(run).text);

    /* Draw the status first; the title gets the remaining width. */
    struct panel left = area;
    int x = panel_draw(canvas, area, STYLE_TITLE, "");
    left.width = panel_remark_right(canvas, area, x, STYLE_NORMAL, status) + 1;
    panel_remark(canvas, left, x, STYLE_TITLE, run->job.title);
}

/* Writes a key into the lower edge, if it fits. Returns the column for the next one. */
static int draw_key(struct canvas *canvas, int x, int y, const char *key, const char *label)
{
    if (x + (int)(strlen(key) + strlen(label)) + 3 >= canvas->width) return x;
    x += canvas_text(canvas, x, y, STYLE_NORMAL, " ");
    x += canvas_text(canvas, x, y, STYLE_KEY, key);
    return x + canvas_printf(canvas, x, y, STYLE_KEY_LABEL, " %s ", label);
}

static void draw_keys(const struct run_panel *panel, struct canvas *canvas, int y, bool is_cut, int unnamed)
{
    char more[32];
    snprintf(more, sizeof(more), "%d more", unnamed);

    int x = draw_key(canvas, 1, y, "Ctrl-C", "stop");
    if (!panel->is_on_page) x = draw_key(canvas, x, y, "Ctrl-O", is_cut ? "read the rest" : "output");
    if (panel->run->steps.settings != NULL) x = draw_key(canvas, x, y, "Ctrl-Y", "copy the settings");
    if (unnamed > 0) draw_key(canvas, x, y, ":commands", more);
}

int run_panel_draw(const struct run_panel *panel, struct canvas *canvas, int y)
{
    struct rows rows;
    int height = run_panel_height(panel);
    if (height == 0) return y;
    int unnamed = choose_rows(panel, &rows);

    const struct panel area = {0, y - height, panel->width, height}, inside = panel_inside(area);
    for (int row = area.y; row < y; row++) canvas_fill(canvas, 0, row, area.width, STYLE_NORMAL, " ");
    draw_frame(panel->run, canvas, area);
    for (int i = 0; i < rows.count; i++) draw_row(canvas, inside, inside.y + i, &rows.items[i]);
    draw_keys(panel, canvas, y - 1, rows.is_cut, unnamed);
    return area.y;
}
