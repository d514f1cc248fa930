#include "tui/app/sheet.h"

#include "base/memory.h"
#include "base/number.h"
#include "base/wrap.h"
#include "tools/triage/units.h"
#include "tui/app/settings.h"
#include "tui/screen/sparkline.h"

#include <assert.h>
#include <inttypes.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { GRAPH_WIDTH_MAX = 120, GRAPH_VALUE = 7, PARAGRAPH_X = 14 };

static struct sheet *sheet_of(struct view *view)
{
    return (struct sheet *)view;
}

/* ---- writing ---- */

static bool is_in_window(const struct page *page, size_t line)
{
    return line >= page->top && line < page->top + page->height;
}

int page_line(struct page *page)
{
    size_t line = page->at++;
    if (page->canvas == NULL || !is_in_window(page, line)) return -1;
    return SHEET_HEADER + (int)(line - page->top);
}

int page_row(struct page *page, bool *is_selected)
{
    size_t row = page->row_count++;
    bool selected = row == page->selected;
    if (selected) page->selected_line = page->at;
    if (selected) page->selected_end = page->at + 1;
    if (selected) page->selected_width = page->width;
    if (is_selected != NULL) *is_selected = selected;
    if (page->row_at != NULL && is_in_window(page, page->at)) page->row_at[page->at - page->top] = row;
    return page_line(page);
}

void page_end_row(struct page *page)
{
    if (page->row_count - 1 == page->selected) page->selected_end = page->at;
}

void page_say(struct page *page, const char *label, const char *value)
{
    int x = page->x + 2, y = page_line(page), width = page->width - SHEET_LABEL - 2;
    if (y < 0) return;
    canvas_left(page->canvas, x, y, SHEET_LABEL, STYLE_DIM, label);
    canvas_put(page->canvas, x + SHEET_LABEL, y, width, STYLE_NORMAL, bytes_from_string(value));
    canvas_live(page->canvas, x + SHEET_LABEL, y, width);
}

void page_split(struct page *page, int least)
{
    if (page->width < least) return;
    page->whole = page->width;
    page->split_at = page->left_end = page->at;
    page->width = page->whole / 2 - 1;
}

void page_aside(struct page *page)
{
    if (page->whole == 0) return;
    page->left_end = page->at;
    page->at = page->split_at;
    page->x = page->whole / 2 + 1;
    page->width = page->whole - page->x;
}

void page_join(struct page *page)
{
    if (page->whole == 0) return;
    if (page->at < page->left_end) page->at = page->left_end;
    page->x = 0;
    page->width = page->whole;
    page->whole = 0;
}

void page_heading(struct page *page, const char *text)
{
    if (page->at > 0) page_line(page);
    int y = page_line(page);
    if (y >= 0) canvas_text(page->canvas, page->x + 1, y, STYLE_HEADING, text);
}

void page_note(struct page *page, enum style style, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    int y = page_line(page);
    if (y < 0) return;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    canvas_put(page->canvas, page->x + 2, y, page->width - 2, style, buf_bytes(&text));
    buf_deinit(&text);
}

void page_empty(struct page *page, const struct sheet *sheet, struct completeness completeness,
                const char *none)
{
    if (completeness.state != COMPLETENESS_COMPLETE && is_in_window(page, page->at))
        page->told = completeness_worse(page->told, completeness);
    int y = page_line(page);
    if (y < 0) return;

    char *hidden = mem_printf("nothing here contains \"%s\"; Esc shows all", sheet->view.filter);
    view_draw_empty(page->canvas, page->x + 2, y, page->width - 2, &completeness,
                    sheet->view.matcher != NULL ? hidden : none);
    free(hidden);
}

void page_graph(struct page *page, const char *label, const struct ring *ring, double floor,
                const char *value)
{
    int y = page_line(page);
    if (y < 0) return;
    int x = page->x + 2, width = page->width - SHEET_LABEL - GRAPH_VALUE - 4;
    if (width > GRAPH_WIDTH_MAX) width = GRAPH_WIDTH_MAX;
    canvas_left(page->canvas, x, y, SHEET_LABEL, STYLE_DIM, label);
    sparkline_draw(page->canvas, x + SHEET_LABEL, y, width, 1, ring, floor);
    canvas_right(page->canvas, x + SHEET_LABEL + width, y, GRAPH_VALUE, STYLE_NORMAL, value);
    canvas_live(page->canvas, x + SHEET_LABEL + width, y, GRAPH_VALUE);
}

void page_lines(struct page *page, int indent, struct bytes text)
{
    while (text.size > 0) {
        struct bytes line = bytes_split(&text, '\n');
        page_note(page, STYLE_NORMAL, "%*s%.*s", indent, "", (int)line.size, line.data);
    }
}

void page_paragraph(struct page *page, const char *label, enum style style, const char *text)
{
    int x = PARAGRAPH_X;
    int columns = page->width > x + 20 ? page->width - x - 1 : 20;
    for (bool is_first = true; text[0] != 0; is_first = false) {
        struct bytes line = wrap_next(&text, (struct wrap){.columns = columns});
        int y = page_line(page);
        if (y >= 0) {
            if (is_first) canvas_left(page->canvas, page->x + 4, y, x - 5, STYLE_DIM, label);
            canvas_put(page->canvas, page->x + x, y, page->width - x, style, line);
        }
    }
}

void page_table(struct page *page, struct table_layout *layout, const struct table_column *columns,
                size_t count)
{
    table_layout_without(layout, columns, count, 0, 2, page->width - 3);
    table_draw_header(page->canvas, layout, page_line(page));
}

void sheet_draw_header(const struct sheet *sheet, const struct table_layout *layout, struct canvas *canvas,
                       int y)
{
    table_draw_header(canvas, layout, y);
    if (y < 0 || sheet->sort == 0) return;
    struct table_slot sorted = table_slot(layout, sheet->sort - 1);
    if (sorted.width == 0) return;

    /* The sign stands before a title that is aligned to the right, and after any other. */
    int size = (int)strlen(sorted.title);
    int x = sorted.align == TABLE_RIGHT ? sorted.x + sorted.width - size - 1 : sorted.x + size;
    canvas_text(canvas, x, y, STYLE_KEY, sheet->descends ? canvas->glyphs->opened : canvas->glyphs->rising);
}

void page_own_table(struct page *page, const struct sheet *sheet, struct table_layout *layout)
{
    table_layout_without(layout, sheet->view.type->columns, sheet->view.type->column_count, sheet->hidden, 2,
                         page->width - 3);
    sheet_draw_header(sheet, layout, page->canvas, page_line(page));
}

void page_since(struct page *page, const struct model *model, const char *label,
                const struct model_fetch *fetch)
{
    struct buf text = {0};
    int64_t age = model_age(model, fetch);
    if (model_is_fresh(model, fetch))
        buf_append_string(&text, "now");
    else if (age >= 0)
        buf_printf(&text, "%s ago (%s)", units_age(age).text, fetch->why[0] == 0 ? "no answer" : fetch->why);
    else
        buf_printf(&text, "never (%s)", fetch->why[0] == 0 ? "not asked yet" : fetch->why);
    page_say(page, label, buf_string(&text));
    buf_deinit(&text);
}

/* ---- the window ---- */

static void write_whole(const struct sheet *sheet, struct page *page, const struct model *model)
{
    sheet->view.type->write(sheet, page, model);
    page_join(page);
}

static void keep_inside(struct sheet *sheet, size_t selected_line, size_t selected_end)
{
    size_t last = sheet->lines > sheet->height ? sheet->lines - sheet->height : 0;
    if (sheet->row_count > 0) {
        if (selected_end > sheet->top + sheet->height) sheet->top = selected_end - sheet->height;
        if (selected_line < sheet->top) sheet->top = selected_line;
        /* With the first row selected, the lines above it are visible, too. */
        if (sheet->selected == 0 && selected_line < sheet->height) sheet->top = 0;
    }
    if (sheet->top > last) sheet->top = last;
}

/* Goes through the page without drawing, and notes the rows in the window. */
static struct page measure(struct sheet *sheet, const struct model *model, int width)
{
    struct page page = {.glyphs = glyphs_get(true),
                        .width = width,
                        .top = sheet->top,
                        .height = sheet->height,
                        .selected = sheet->selected,
                        .row_at = sheet->row_at,
                        .told = completeness_complete()};
    for (size_t i = 0; i < sheet->height; i++) sheet->row_at[i] = SIZE_MAX;
    write_whole(sheet, &page, model);
    return page;
}

void sheet_layout(struct view *view, const struct model *model, int width, int height)
{
    struct sheet *sheet = sheet_of(view);
    assert(height <= CANVAS_SIZE_MAX);
    sheet->width = width;
    sheet->height = height > SHEET_HEADER ? (size_t)(height - SHEET_HEADER) : 1;
    struct page page = measure(sheet, model, width);
    if (page.row_count > 0 && sheet->selected >= page.row_count) {
        sheet->selected = page.row_count - 1;
        page = measure(sheet, model, width);
    }
    sheet->lines = page.at;
    sheet->row_count = page.row_count;
    keep_inside(sheet, page.selected_line, page.selected_end);
    if (sheet->top != page.top) page = measure(sheet, model, width);
    struct completeness own = view->type->completeness(view, model);
    view->tells_completeness = own.state == page.told.state && strcmp(own.text, page.told.text) == 0;
}

void sheet_draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    const struct sheet *sheet = (const struct sheet *)view;
    struct buf headline = {0};
    int x = 1 + canvas_text(canvas, 1, 0, STYLE_TITLE, view->type->name);
    if (view->filter[0] != 0) x += 2 + canvas_printf(canvas, x + 2, 0, STYLE_WARNING, "/%s", view->filter);
    if (view->type->headline != NULL) view->type->headline(sheet, model, &headline);
    canvas_put(canvas, x + 2, 0, canvas->width - x - 3, STYLE_NORMAL, buf_bytes(&headline));
    canvas_live(canvas, x + 2, 0, canvas->width - x - 3);
    struct page out = {.canvas = canvas,
                       .glyphs = canvas->glyphs,
                       .width = sheet->width,
                       .top = sheet->top,
                       .height = sheet->height,
                       .selected = sheet->row_count > 0 ? sheet->selected : SIZE_MAX};
    write_whole(sheet, &out, model);
    if (sheet->row_count > 0 && is_in_window(&out, out.selected_line))
        view_draw_cursor(canvas, 0, SHEET_HEADER + (int)(out.selected_line - out.top),
                         out.selected_width - 1);
    buf_deinit(&headline);
}

/* ---- keys ---- */

/* Moves the selection, or scrolls the page if it has no rows. */
void sheet_move(struct view *view, long by)
{
    struct sheet *sheet = sheet_of(view);
    bool rows = sheet->row_count > 0;
    size_t *at = rows ? &sheet->selected : &sheet->top;
    size_t last = rows                           ? sheet->row_count - 1
                  : sheet->lines > sheet->height ? sheet->lines - sheet->height
                                                 : 0;
    *at = (size_t)clamp_int64((int64_t)*at + by, 0, (int64_t)last);
}

void sheet_click(struct view *view, struct app *app, int x, int y)
{
    struct sheet *sheet = sheet_of(view);
    (void)x;
    if (y < SHEET_HEADER || y >= SHEET_HEADER + (int)sheet->height) return;
    size_t row = sheet->row_at[y - SHEET_HEADER];
    if (row == SIZE_MAX || row >= sheet->row_count) return;
    bool again = row == sheet->selected;
    sheet->selected = row;
    if (again) sheet_choose(view, app);
}

/* ---- finding ---- */

/* Draws the page on another canvas, a part at a time, and searches the text of its rows. */
bool sheet_find(struct view *view, const struct model *model, const char *text, bool forward)
{
    enum { STRETCH = 200, WIDTH = 400 };
    struct sheet *sheet = sheet_of(view);
    size_t row_at[STRETCH], first = SIZE_MAX, last = SIZE_MAX, before = SIZE_MAX, behind = SIZE_MAX;
    struct canvas canvas = {.width = 0};
    struct filter *sought = filter_new(text);
    for (size_t top = 0; top < sheet->lines; top += STRETCH) {
        canvas_resize(&canvas, WIDTH, STRETCH + SHEET_HEADER, glyphs_get(false));
        for (size_t i = 0; i < STRETCH; i++) row_at[i] = SIZE_MAX;
        struct page page = {.canvas = &canvas,
                            .glyphs = canvas.glyphs,
                            .width = WIDTH,
                            .top = top,
                            .height = STRETCH,
                            .selected = SIZE_MAX,
                            .row_at = row_at};
        write_whole(sheet, &page, model);
        for (size_t i = 0; i < STRETCH; i++) {
            struct buf line = {0};
            canvas_row_text(&canvas, SHEET_HEADER + (int)i, &line);
            bool fits = row_at[i] != SIZE_MAX && filter_passes(sought, buf_bytes(&line));
            buf_deinit(&line);
            if (!fits) continue;
            if (first == SIZE_MAX) first = row_at[i];
            if (row_at[i] < sheet->selected) before = row_at[i];
            if (row_at[i] > sheet->selected && behind == SIZE_MAX) behind = row_at[i];
            last = row_at[i];
        }
    }
    canvas_deinit(&canvas);
    filter_free(sought);
    if (first == SIZE_MAX) return false;
    size_t next = forward ? behind : before;
    sheet->selected = next != SIZE_MAX ? next : forward ? first : last; /* continue at the other end */
    return true;
}

long sheet_page(const struct view *view)
{
    return (long)((const struct sheet *)view)->height;
}

void sheet_choose(struct view *view, struct app *app)
{
    struct sheet *sheet = sheet_of(view);
    if (view->type->choose != NULL && sheet->row_count > 0) view->type->choose(sheet, app);
}

/* ---- rows that are members ---- */

const struct model_member *sheet_selected_member(const struct sheet *sheet, const struct model *model)
{
    if (sheet->selected >= sheet->serial_count) return NULL;
    return model_member_by_serial(model, sheet->serials[sheet->selected]);
}

const struct model_member *sheet_commanded_member(struct view *view, struct app *app)
{
    const struct model_member *member = sheet_selected_member(sheet_of(view), app_model(app));
    if (member == NULL) return NULL;
    if (model_member_is_foreign(app_model(app), member))
        app_message(app, MODEL_WARNING, "not done: %s belongs to another cluster", member->endpoint);
    else if (!member->has_id)
        app_message(app, MODEL_NOTE, "the id of this member is not known");
    else
        return member;
    return NULL;
}

void sheet_open_member(struct sheet *sheet, struct app *app)
{
    const struct model_member *member = sheet_selected_member(sheet, app_model(app));
    if (member == NULL) return;
    app_follow(app, place_of_member(member->serial, app_scratch(app)));
}

/* ---- sorting and choosing columns ---- */

struct sorted {
    size_t item;
    struct sheet_value value;
};

static int compare(const void *left, const void *right)
{
    const struct sorted *a = left, *b = right;
    bool a_known = !isnan(a->value.number), b_known = !isnan(b->value.number);
    int by_text = strcasecmp(a->value.text, b->value.text);
    if (by_text != 0) return by_text;
    if (a_known != b_known) return a_known ? -1 : 1;
    if (a_known && a->value.number != b->value.number) return a->value.number < b->value.number ? -1 : 1;
    return a->item < b->item ? -1 : 1;
}

void sheet_order(const struct sheet *sheet, size_t *order, size_t count, sheet_value_fn *value,
                 const void *context)
{
    for (size_t i = 0; i < count; i++) order[i] = i;
    if (sheet->sort == 0 || count == 0) return;
    struct sorted *sorted = mem_alloc(count * sizeof(*sorted));
    size_t known = 0;
    for (size_t i = 0; i < count; i++) {
        sorted[i] = (struct sorted){.item = i, .value = value(context, i, sheet->sort - 1)};
        known += !isnan(sorted[i].value.number) || sorted[i].value.text[0] != 0;
    }
    qsort(sorted, count, sizeof(*sorted), compare);
    /* Unknown values stay at the end in both directions. */
    for (size_t i = 0; i < count; i++)
        order[i] = sorted[sheet->descends && i < known ? known - 1 - i : i].item;
    free(sorted);
}

void sheet_order_members(struct sheet *sheet, const struct model *model, sheet_value_fn *value,
                         const void *context)
{
    uint64_t selected = sheet->selected < sheet->serial_count ? sheet->serials[sheet->selected] : 0;
    sheet_order(sheet, sheet->order, model->member_count, value, context);
    size_t count = 0;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[sheet->order[i]];
        if (!sheet_passes_member(sheet, member)) continue;
        /* the selected member may have changed its row */
        if (member->serial == selected) sheet->selected = count;
        sheet->order[count] = sheet->order[i];
        sheet->serials[count++] = member->serial;
    }
    sheet->serial_count = count;
}

static void remember(const struct sheet *sheet, struct app *app, const char *what, const char *value)
{
    app_remember(app, app_format(app, "%s.%s", view_saved_name(sheet->view.type), what), value);
}

static void remember_sort(const struct sheet *sheet, struct app *app)
{
    char value[64];
    snprintf(value, sizeof(value), "%s%s",
             sheet->sort == 0 ? "" : sheet->view.type->columns[sheet->sort - 1].title,
             sheet->descends ? " down" : "");
    remember(sheet, app, "sort", sheet->sort == 0 ? NULL : value);
    if (sheet->sort == 0)
        app_message(app, MODEL_NOTE, "not sorted");
    else
        app_message(app, MODEL_NOTE, "sorted by %s", value);
}

void sheet_sort_next(struct view *view, struct app *app)
{
    struct sheet *sheet = sheet_of(view);
    do sheet->sort = (sheet->sort + 1) % (sheet->view.type->column_count + 1);
    while (sheet->sort > 1 && (sheet->hidden >> (sheet->sort - 1) & 1) != 0);
    /* Numbers are first sorted from the largest, names from the first. */
    sheet->descends = sheet->sort > 0 && sheet->view.type->columns[sheet->sort - 1].align == TABLE_RIGHT;
    remember_sort(sheet, app);
}

void sheet_sort_reverse(struct view *view, struct app *app)
{
    struct sheet *sheet = sheet_of(view);
    if (sheet->sort == 0) {
        sheet_sort_next(view, app);
        return;
    }
    sheet->descends = !sheet->descends;
    remember_sort(sheet, app);
}

static void write_columns(const struct sheet *sheet, uint32_t hidden, struct buf *out)
{
    for (size_t i = 0; i < sheet->view.type->column_count; i++)
        if (i == 0 || (hidden >> i & 1) == 0)
            buf_printf(out, "%s%s", out->size > 0 ? ", " : "", sheet->view.type->columns[i].title);
}

/* Finds the columns that a list hides. Returns false with the first unknown name. */
static bool read_columns(const struct sheet *sheet, const char *text, uint32_t *hidden, struct buf *unknown)
{
    const struct view_type *type = sheet->view.type;
    *hidden = UINT32_MAX;
    while (*text != 0) {
        text += strspn(text, ", ");
        size_t size = strcspn(text, ","), used = size;
        while (used > 0 && text[used - 1] == ' ') used--;
        size_t at = 0;
        while (at < type->column_count && (strlen(type->columns[at].title) != used ||
                                           strncasecmp(type->columns[at].title, text, used) != 0))
            at++;
        if (at < type->column_count) *hidden &= ~(UINT32_C(1) << at);
        if (at == type->column_count && used > 0) buf_append(unknown, text, used);
        if (unknown->size > 0) return false;
        text += size;
    }
    if (*hidden == UINT32_MAX) *hidden = 0; /* an empty list shows all columns */
    return true;
}

static void take_columns(struct view *view, struct app *app, const char *const *answers)
{
    struct sheet *sheet = sheet_of(view);
    struct buf unknown = {0}, all = {0};
    uint32_t hidden;
    if (read_columns(sheet, answers[0], &hidden, &unknown)) {
        sheet->hidden = hidden;
        remember(sheet, app, "columns", hidden == 0 ? NULL : answers[0]);
    } else {
        write_columns(sheet, 0, &all);
        app_message(app, MODEL_WARNING, "there is no column %s; choose from %s", buf_string(&unknown),
                    buf_string(&all));
    }
    buf_deinit(&unknown);
    buf_deinit(&all);
}

void sheet_choose_columns(struct view *view, struct app *app)
{
    struct sheet *sheet = sheet_of(view);
    struct buf shown = {0};
    write_columns(sheet, sheet->hidden, &shown);
    app_prompt(app,
               &(struct app_field){.label = "columns (empty: all)",
                                   .text = buf_bytes(&shown),
                                   .may_be_empty = true},
               1, take_columns);
    buf_deinit(&shown);
}

void sheet_recall(struct view *view, struct settings *settings)
{
    struct sheet *sheet = sheet_of(view);
    char name[64];
    struct buf unknown = {0};
    uint32_t hidden;
    snprintf(name, sizeof(name), "%s.sort", view_saved_name(view->type));
    const char *sort = settings_get(settings, name);
    for (size_t i = 0; sort != NULL && i < view->type->column_count; i++) {
        size_t size = strlen(view->type->columns[i].title);
        if (strncasecmp(sort, view->type->columns[i].title, size) != 0) continue;
        bool descends = strcasecmp(sort + size, " down") == 0;
        if (!descends && sort[size] != 0 && strcasecmp(sort + size, " up") != 0) continue;
        sheet->sort = i + 1;
        sheet->descends = descends;
    }
    if (sort != NULL && sheet->sort == 0)
        settings_complain(settings, "%s = %s is not a column name followed by up or down", name, sort);
    snprintf(name, sizeof(name), "%s.columns", view_saved_name(view->type));
    const char *columns = settings_get(settings, name);
    if (columns != NULL && read_columns(sheet, columns, &hidden, &unknown)) sheet->hidden = hidden;
    if (unknown.size > 0)
        settings_complain(settings, "%s has no column %s", view->type->name, buf_string(&unknown));
    buf_deinit(&unknown);
}

/* ---- filtering ---- */

bool sheet_passes_member(const struct sheet *sheet, const struct model_member *member)
{
    char id[24];
    snprintf(id, sizeof(id), "%" PRIx64, member->id);
    struct model_label label = model_member_label(member);
    const struct bytes fields[] = {bytes_from_string(label.text), bytes_from_string(member->endpoint)};
    return filter_passes_fields(sheet->view.matcher, fields, 2) || strcasecmp(sheet->view.filter, id) == 0;
}

bool sheet_passes(const struct sheet *sheet, const char *text)
{
    return filter_passes(sheet->view.matcher, bytes_from_string(text));
}
