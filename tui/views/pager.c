/* Text that is longer than the screen: help pages and the output of commands. */
#include "base/array.h"
#include "base/memory.h"
#include "base/number.h"
#include "tui/app/run.h"

#include <stdio.h>
#include <stdlib.h>

enum { PAGER_HEADER = 2, PAGER_SIZE_MAX = 8 * 1024 * 1024, PAGER_SIDE_STEP = 8 };

struct pager {
    struct view view;
    char *title; /* NULL until the first text starts */
    struct buf text;
    size_t *starts; /* offsets of all lines */
    size_t line_count;
    size_t *shown; /* numbers of the lines that match the filter */
    size_t shown_count, shown_capacity;
    size_t top, height;
    size_t side; /* number of columns scrolled to the right */
    bool follow;
    bool is_full;
    bool is_asking;
    size_t wrap_width;  /* 0: long lines are cut */
    bool shows_changes; /* lines that begin with + or - are coloured */
    size_t grid_start;  /* in the help: the first line of the grid of keys; SIZE_MAX: none */
    uint64_t run;       /* the number of the command whose output this is; 0: none */
};

static struct pager *pager_of(struct view *view)
{
    return (struct pager *)view;
}

static struct bytes line_at(const struct pager *pager, size_t line)
{
    size_t start = pager->starts[line];
    size_t end = line + 1 < pager->line_count ? pager->starts[line + 1] : pager->text.size;
    if (end > start && pager->text.data[end - 1] == '\n') end--;
    if (end > start && pager->text.data[end - 1] == '\r') end--;
    return bytes_of(pager->text.data + start, end - start);
}

static void choose_lines(struct pager *pager)
{
    pager->shown_count = 0;
    for (size_t i = 0; i < pager->line_count; i++)
        if (filter_passes(pager->view.matcher, line_at(pager, i))) pager->shown[pager->shown_count++] = i;
}

static void add_line(struct pager *pager, size_t start)
{
    ARRAY_ADD(pager->starts, pager->line_count, start);
    ARRAY_RESERVE(pager->shown, pager->shown_capacity, pager->line_count);
}

void view_pager_start(struct view *view, const char *title, bool follow)
{
    struct pager *pager = pager_of(view);
    char *copy = mem_strdup(title);
    free(pager->title);
    pager->title = copy;
    buf_clear(&pager->text);
    pager->line_count = pager->shown_count = pager->top = pager->side = 0;
    pager->follow = follow;
    pager->is_full = pager->is_asking = pager->shows_changes = false;
    pager->wrap_width = 0;
    pager->run = 0;
    pager->grid_start = SIZE_MAX;
    view_set_filter(view, "");
}

void view_pager_wrap(struct view *view, size_t width, bool shows_changes)
{
    pager_of(view)->wrap_width = width;
    pager_of(view)->shows_changes = shows_changes;
}

void view_pager_set_run(struct view *view, uint64_t number)
{
    pager_of(view)->run = number;
}

uint64_t view_pager_run(const struct view *view)
{
    return ((const struct pager *)view)->run;
}

void view_pager_set_asking(struct view *view, bool is_asking)
{
    pager_of(view)->is_asking = is_asking;
}

void view_pager_begin_grid(struct view *view)
{
    pager_of(view)->grid_start = pager_of(view)->line_count;
}

/* At a blank, if there is one near the end. */
static void break_if_full(struct pager *pager)
{
    size_t size = pager->text.size - pager->starts[pager->line_count - 1], near = pager->wrap_width / 4;
    if (pager->wrap_width == 0 || size < pager->wrap_width) return;
    const uint8_t *blank = memrchr(pager->text.data + pager->text.size - near, ' ', near);
    add_line(pager, blank == NULL ? pager->text.size : (size_t)(blank + 1 - pager->text.data));
}

void view_pager_append(struct view *view, struct bytes text)
{
    struct pager *pager = pager_of(view);
    static const char full[] = "\n(the rest is not shown)\n";
    if (pager->is_full || text.size == 0) return;
    pager->is_full = pager->text.size + text.size > PAGER_SIZE_MAX;
    if (pager->is_full) text = bytes_of(full, sizeof(full) - 1);
    for (size_t i = 0; i < text.size; i++) {
        bool starts = pager->text.size == 0 || pager->text.data[pager->text.size - 1] == '\n';
        if (!starts && text.data[i] != '\n' && (text.data[i] & 0xc0) != 0x80) break_if_full(pager);
        if (starts) add_line(pager, pager->text.size);
        buf_append_byte(&pager->text, text.data[i]);
    }
    if (pager->view.filter[0] != 0)
        choose_lines(pager);
    else
        while (pager->shown_count < pager->line_count) {
            pager->shown[pager->shown_count] = pager->shown_count;
            pager->shown_count++;
        }
}

static size_t last_top(const struct pager *pager)
{
    return pager->shown_count > pager->height ? pager->shown_count - pager->height : 0;
}

static bool fits(const struct pager *pager)
{
    return pager->shown_count <= pager->height;
}

static void pager_layout(struct view *view, const struct model *model, int width, int height)
{
    (void)model;
    (void)width;
    struct pager *pager = pager_of(view);
    pager->height = height > PAGER_HEADER ? (size_t)(height - PAGER_HEADER) : 1;
    if (pager->follow || pager->top > last_top(pager)) pager->top = last_top(pager);
}

static enum style style_of(const struct pager *pager, size_t line)
{
    if (!pager->shows_changes) return STYLE_NORMAL;
    while (line > 0 && pager->text.data[pager->starts[line] - 1] != '\n') line--;
    size_t at = pager->starts[line];
    while (at + 1 < pager->text.size && pager->text.data[at] == ' ') at++;
    return pager->text.data[at] == '+' ? STYLE_GOOD : pager->text.data[at] == '-' ? STYLE_BAD : STYLE_NORMAL;
}

/* In the help, a heading is not indented, and all other lines begin with the column of keys. */
static void style_help(struct canvas *canvas, int y, struct bytes line, bool is_in_grid)
{
    if (!bytes_starts_with(line, BYTES_LITERAL(" ")))
        canvas_restyle(canvas, 1, y, (int)line.size, STYLE_HEADING);
    else if (!is_in_grid)
        canvas_restyle(canvas, 1, y, VIEW_HELP_INDENT, STYLE_KEY);
    else
        for (int x = 1; x < (int)line.size; x += VIEW_HELP_CELL)
            canvas_restyle(canvas, x, y, VIEW_HELP_CELL_KEY, STYLE_KEY);
}

static const char *text_for_empty(const struct pager *pager)
{
    const struct run *run = pager->run == 0 ? NULL : run_log_find(app_runs(pager->view.app), pager->run);
    if (run == NULL || run->state != RUN_ACTIVE) return "(no output)";
    return pager->is_asking ? "waiting for your answer below" : "running, no output yet; Ctrl-C stops it";
}

static void pager_draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    (void)model;
    const struct pager *pager = (const struct pager *)view;
    int x = 3 + canvas_text(canvas, 1, 0, STYLE_TITLE, pager->title == NULL ? "" : pager->title);
    if (pager->view.filter[0] != 0)
        x += canvas_printf(canvas, x, 0, STYLE_WARNING, "/%s: %zu", pager->view.filter, pager->shown_count) +
             2;
    if (!fits(pager))
        canvas_printf(canvas, x, 0, STYLE_DIM, "%zu-%zu of %zu", pager->top + 1, pager->top + pager->height,
                      pager->shown_count);
    if (pager->text.size == 0) canvas_text(canvas, 1, PAGER_HEADER, STYLE_DIM, text_for_empty(pager));
    for (size_t i = 0; i < pager->height && pager->top + i < pager->shown_count; i++) {
        struct bytes line = line_at(pager, pager->shown[pager->top + i]);
        size_t cut = 0;
        while (cut < line.size && canvas_text_width(canvas, bytes_of(line.data, cut)) < (int)pager->side)
            cut++;
        while (cut > 0 && cut < line.size && (line.data[cut] & 0xc0) == 0x80) cut++;
        canvas_put(canvas, 1, PAGER_HEADER + (int)i, canvas->width - 1,
                   style_of(pager, pager->shown[pager->top + i]), bytes_of(line.data + cut, line.size - cut));
        if (view->type == &view_help && cut == 0)
            style_help(canvas, PAGER_HEADER + (int)i, line,
                       pager->shown[pager->top + i] >= pager->grid_start);
    }
}

static void scroll(struct view *view, long rows)
{
    struct pager *pager = pager_of(view);
    pager->top = (size_t)clamp_int64((int64_t)pager->top + rows, 0, (int64_t)last_top(pager));
    pager->follow = pager->follow && rows > 0 && pager->top == last_top(pager);
}

static void run_left(struct view *view, struct app *app)
{
    (void)app;
    struct pager *pager = pager_of(view);
    pager->side = pager->side > PAGER_SIDE_STEP ? pager->side - PAGER_SIDE_STEP : 0;
}

static void run_right(struct view *view, struct app *app)
{
    (void)app;
    pager_of(view)->side += PAGER_SIDE_STEP;
}

static const char *why_not_stop(const struct view *view)
{
    return app_foremost_run(view->app) != NULL ? NULL : "no command is running";
}

static void run_stop(struct view *view, struct app *app)
{
    (void)view;
    app_stop_run(app, app_foremost_run(app));
}

static void run_leave(struct view *view, struct app *app)
{
    struct run *run = run_log_find(app_runs(app), pager_of(view)->run);
    if (run != NULL && run->owns_page) app_stop_run(app, run);
    app_leave(app);
}

static void run_copy(struct view *view, struct app *app)
{
    app_copy(app, buf_bytes(&pager_of(view)->text), "%zu bytes", pager_of(view)->text.size);
}

static const char *why_not_scroll(const struct view *view)
{
    return fits((const struct pager *)view) ? "all of the text is on the screen" : NULL;
}

static const struct binding bindings[] = {
    {{INPUT_UP, 'k'}, "Up k", "up", "a line up", 0, .run = view_up},
    {{INPUT_DOWN, 'j', INPUT_ENTER}, "Down j", "down", "a line down", 0, .run = view_down},
    {{INPUT_PAGE_UP, INPUT_CONTROL('B')},
     "PgUp ^B",
     "page up",
     "a page up",
     BINDING_BOTTOM,
     view_page_up,
     .why_not = why_not_scroll},
    {{INPUT_PAGE_DOWN, ' ', INPUT_CONTROL('F')},
     "PgDn Space",
     "page down",
     "a page down",
     BINDING_BOTTOM,
     view_page_down,
     .why_not = why_not_scroll},
    {{INPUT_HOME, 'g'}, "Home g", "start", "to the start", 0, .run = view_first},
    {{INPUT_END, 'G'}, "End G", "end", "to the end", 0, .run = view_last},
    {{INPUT_LEFT}, "Left", "left", "scroll left", 0, .run = run_left},
    {{INPUT_RIGHT}, "Right", "right", "scroll right", 0, .run = run_right},
    LIST_COPY("copy everything to the terminal's clipboard", run_copy),
    {{INPUT_CONTROL('C')}, "^C", "stop", "stop the running command", 0, run_stop, .why_not = why_not_stop},
    {{'q', INPUT_ESCAPE},
     "q Esc",
     "back",
     "back to the previous view; stops the command that has opened this page",
     BINDING_BOTTOM,
     .run = run_leave},
};

static void pager_filter(struct view *view, const char *text)
{
    struct pager *pager = pager_of(view);
    view_set_filter(view, text);
    choose_lines(pager);
    pager->top = 0;
}

static bool pager_find(struct view *view, const struct model *model, const char *text, bool forward)
{
    struct pager *pager = pager_of(view);
    (void)model;
    struct filter *sought = filter_new(text);
    bool is_found = false;
    for (size_t step = 1; step <= pager->shown_count && !is_found; step++) {
        size_t at = (pager->top + (forward ? step : pager->shown_count - step)) % pager->shown_count;
        is_found = filter_passes(sought, line_at(pager, pager->shown[at]));
        if (!is_found) continue;
        pager->follow = false;
        pager->top = at;
    }
    filter_free(sought);
    return is_found;
}

static struct completeness completeness(const struct view *view, const struct model *model)
{
    (void)model;
    if (!((const struct pager *)view)->is_full) return completeness_complete();
    return completeness_stopped("! opens the shell", "a page holds %s", units_bytes(PAGER_SIZE_MAX).text);
}

static void pager_deinit(struct view *view)
{
    struct pager *pager = pager_of(view);
    free(pager->title);
    free(pager->starts);
    free(pager->shown);
    buf_deinit(&pager->text);
}

static long page_size(const struct view *view)
{
    return (long)((const struct pager *)view)->height;
}

#define PAGER                                                                                                \
    {                                                                                                        \
        .name = "text", .is_unlisted = true, .size = sizeof(struct pager), VIEW_BINDINGS(bindings),          \
        .deinit = pager_deinit, .layout = pager_layout, .draw = pager_draw, .move = scroll,                  \
        .page = page_size, .wheel_rows = 3, .filter = pager_filter, .filter_text = view_filter_text,         \
        .find = pager_find, .completeness = completeness,                                                    \
    }

/* There are two, so that the help page does not replace the output of a command. */
const struct view_type view_pager = PAGER, view_help = PAGER;
