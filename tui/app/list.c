/* The rows of a list: their cells, their order, and which of them is selected. */
#include "tui/app/list.h"

#include "base/memory.h"
#include "shell/present/value_text.h"

#include <assert.h>
#include <math.h>
#include <stdarg.h>
#include <stdlib.h>

static struct list *list_of(struct view *view)
{
    return (struct list *)view;
}

static void set_bytes(struct buf *buf, struct bytes bytes)
{
    if (bytes_equal(buf_bytes(buf), bytes)) return;
    buf_clear(buf);
    buf_append_bytes(buf, bytes);
}

void list_deinit(struct list *list)
{
    list_unmark(&list->view);
    arena_free(list->arena);
    free(list->rows);
    buf_deinit(&list->scope);
    buf_deinit(&list->subject);
    buf_deinit(&list->selected);
    pane_deinit(&list->pane);
}

/* ---- Cells ---- */

void cell_text(struct cell *cell, enum style style, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&cell->text, format, arguments);
    va_end(arguments);
    cell->style = style;
}

void cell_number(struct cell *cell, double number, struct unit_text text)
{
    cell->number = number;
    if (isnan(number))
        cell_unknown(cell);
    else
        buf_append_string(&cell->text, text.text);
}

void cell_key(struct cell *cell, struct bytes key)
{
    value_format_line(key, &cell->text);
}

void cell_unknown(struct cell *cell)
{
    cell->state = CELL_UNKNOWN;
    cell_text(cell, STYLE_DIM, "?");
}

void cell_refused(struct cell *cell)
{
    cell->state = CELL_REFUSED;
    cell_text(cell, STYLE_DIM, "denied");
}

void list_read_cell(const struct list *list, const struct row *row, size_t column, struct cell *cell)
{
    *cell = (struct cell){.text = cell->text, .number = NAN, .fraction = NAN};
    buf_clear(&cell->text);
    list->view.type->list->cell(list, row->item, column, cell);
}

/* ---- Filling ---- */

void list_add(struct list *list, struct row row)
{
    if (list->row_count == list->row_capacity) {
        list->row_capacity = 2 * list->row_capacity + 16;
        list->rows = mem_realloc(list->rows, list->row_capacity * sizeof(*list->rows));
    }
    row.id = arena_copy(list->arena, row.id);
    row.name = row.name.size > 0 ? arena_copy(list->arena, row.name) : row.id;
    row.more = list->view.matcher != NULL ? arena_copy(list->arena, row.more) : BYTES_EMPTY;
    row.is_child &= list->row_count > 0;
    list->rows[list->row_count++] = row;
}

void list_remark(struct list *list, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    list->remark = arena_take_text(list->arena, &text);
}

void list_note(struct list *list, enum style style, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    if (list->note_count == LIST_NOTES_MAX) return;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    list->notes[list->note_count++] = (struct list_note){style, arena_take_text(list->arena, &text)};
}

static void fill(struct list *list, const struct model *model)
{
    const struct list_type *type = list->view.type->list;
    if (list->arena == NULL) list->arena = arena_new();
    arena_reset(list->arena);
    list->model = model;
    list->title = type->title != NULL ? type->title : list->view.type->name;
    list->none = type->none;
    list->columns = type->columns;
    list->column_count = type->column_count;
    list->remark = "";
    list->figure_height = 0;
    list->selects_last = list->is_filtered = false;
    list->row_count = list->note_count = 0;
    list->completeness = type->fill(list, model);
    list->unfiltered_count = list->row_count;
    assert(list->column_count <= TABLE_COLUMNS_MAX);
}

/* ---- Filtering ---- */

/* Matches the filter against all cells of the row, including those that a narrow screen leaves out. */
bool list_passes(const struct list *list, const struct row *row, const struct filter *filter)
{
    struct buf text = {0};
    struct cell cell = {.text = {0}};
    for (size_t column = 0; column < list->column_count; column++) {
        list_read_cell(list, row, column, &cell);
        buf_append_bytes(&text, buf_bytes(&cell.text));
        buf_append_byte(&text, '\n');
    }

    const struct bytes fields[] = {buf_bytes(&text), row->more};
    bool does = filter_passes_fields(filter, fields, 2);
    buf_deinit(&text);
    buf_deinit(&cell.text);
    return does;
}

/* The number of rows in the family that begins here: a row and its children. */
static size_t family_size(const struct list *list, size_t first)
{
    size_t size = 1;
    while (first + size < list->row_count && list->rows[first + size].is_child) size++;
    return size;
}

static void filter_rows(struct list *list)
{
    size_t kept = 0;
    for (size_t first = 0, size; first < list->row_count; first += size) {
        bool is_kept = false;
        size = family_size(list, first);
        for (size_t i = first; i < first + size && !is_kept; i++)
            is_kept = list_passes(list, &list->rows[i], list->view.matcher);
        if (!is_kept) continue;
        memmove(&list->rows[kept], &list->rows[first], size * sizeof(*list->rows));
        kept += size;
    }
    list->row_count = kept;
}

/* ---- Sorting ---- */

struct family {
    size_t first, size;
    bool has_value; /* rows without a value sort last in both directions */
    double number;
    const char *text;
    int direction;
};

static int compare_families(const void *left, const void *right)
{
    const struct family *a = left, *b = right;
    if (a->has_value != b->has_value) return a->has_value ? -1 : 1;
    if (isnan(a->number) != isnan(b->number)) return isnan(a->number) ? 1 : -1;
    int order =
        isnan(a->number) ? strverscmp(a->text, b->text) : (a->number > b->number) - (a->number < b->number);
    if (order != 0) return order > 0 ? a->direction : -a->direction;
    return a->first < b->first ? -1 : 1;
}

static void sort_rows(struct list *list)
{
    struct family *families = arena_alloc(list->arena, list->row_count * sizeof(*families));
    struct row *rows = arena_alloc(list->arena, list->row_count * sizeof(*rows));
    struct cell cell = {.text = {0}};
    size_t count = 0, sorted = 0;
    for (size_t first = 0; first < list->row_count; first += families[count++].size) {
        list_read_cell(list, &list->rows[first], list->sort - 1, &cell);
        char *text = arena_string(list->arena, buf_bytes(&cell.text));
        for (char *letter = text; *letter != 0; letter++)
            if (*letter >= 'A' && *letter <= 'Z') *letter += 'a' - 'A';
        families[count] = (struct family){.first = first,
                                          .size = family_size(list, first),
                                          .has_value = cell.state == CELL_VALUE && cell.text.size > 0,
                                          .number = cell.number,
                                          .text = text,
                                          .direction = list->descends ? -1 : 1};
    }
    buf_deinit(&cell.text);

    qsort(families, count, sizeof(*families), compare_families);
    for (size_t i = 0; i < count; sorted += families[i++].size)
        memcpy(&rows[sorted], &list->rows[families[i].first], families[i].size * sizeof(*rows));
    memcpy(list->rows, rows, list->row_count * sizeof(*rows));
}

/* ---- The selection ---- */

static void select_row(struct list *list, size_t index)
{
    list->window.selected = index;
    list->is_awaited = false;
    set_bytes(&list->selected, list->rows[index].id);
}

/* The selection stays on its row while others come and go. If that row goes, its successor is selected. */
static void follow_selection(struct list *list)
{
    bool follows = list->has_moved || !list->view.type->list->follows_top;
    size_t at = 0;
    while (follows && at < list->row_count && !bytes_equal(list->rows[at].id, buf_bytes(&list->selected)))
        at++;
    if (list->selects_last && list->row_count > 0) at = list->row_count - 1;
    bool is_out_of_sight = list->window.height > 0 && at >= list->window.height && at < list->row_count;
    if (is_out_of_sight && !list->has_moved && list->view.type->list->keeps_top) {
        buf_clear(&list->selected);
        list->is_awaited = true;
        list->window.selected = list->window.top = 0;
    } else if (at < list->row_count) {
        select_row(list, at);
    }

    selection_fit(&list->window, list->row_count, list->window.height);
    if (list->row_count > 0 && !list->is_awaited) select_row(list, list->window.selected);
}

void list_arrange(struct list *list, const struct model *model)
{
    fill(list, model);
    if (list->view.matcher != NULL && !list->is_filtered) filter_rows(list);
    if (list->sort > 0 && list->sort <= list->column_count && list->row_count > 1) sort_rows(list);
    follow_selection(list);
}

const struct row *list_selected(const struct view *view)
{
    const struct list *list = (const struct list *)view;
    return list->window.selected < list->row_count && !list->is_awaited ? &list->rows[list->window.selected]
                                                                        : NULL;
}

const void *list_item(const struct view *view)
{
    return list_selected(view) != NULL ? list_selected(view)->item : NULL;
}

void list_hold_subject(struct view *view)
{
    set_bytes(&list_of(view)->subject, list_selected(view)->name);
}

const struct row *list_visible(const struct view *view, size_t nth)
{
    const struct list *list = (const struct list *)view;
    size_t index = list->window.top + nth;
    return nth < list->window.height && index < list->row_count ? &list->rows[index] : NULL;
}

static void select_when_listed(struct list *list, struct bytes id)
{
    set_bytes(&list->selected, id);
    list->is_awaited = list->has_moved = id.size > 0;
}

void list_select(struct view *view, struct bytes id)
{
    select_when_listed(list_of(view), id);
    view_set_filter(view, "");
}

void list_rewind(struct view *view)
{
    struct list *list = list_of(view);
    if (list->has_moved) return;
    buf_clear(&list->selected);
    list->is_awaited = false;
    list->window.selected = 0;
}

void list_move(struct view *view, long rows)
{
    struct list *list = list_of(view);
    if (list->row_count == 0) return;
    selection_move(&list->window, list->is_awaited && labs(rows) == 1 ? 0 : rows);
    select_row(list, list->window.selected);
    list->has_moved = true;
}

long list_page(const struct view *view)
{
    return (long)((const struct list *)view)->window.height;
}

bool list_find(struct view *view, const struct model *model, const char *text, bool forward)
{
    struct list *list = list_of(view);
    struct filter *sought = filter_new(text);
    size_t at = list->window.selected;
    bool is_found = false;
    (void)model;
    for (size_t step = 0; step < list->row_count && !is_found; step++) {
        at = (at + (forward ? 1 : list->row_count - 1)) % list->row_count;
        is_found = list_passes(list, &list->rows[at], sought);
    }
    filter_free(sought);
    if (!is_found) return false;

    select_row(list, at);
    list->has_moved = true;
    return true;
}

struct place list_where(const struct view *view)
{
    const struct list *list = (const struct list *)view;
    return (struct place){view->type, buf_bytes(&list->scope), buf_bytes(&list->selected),
                          .top = list->window.top};
}

void list_go(struct view *view, struct app *app, struct place place)
{
    struct list *list = list_of(view);
    (void)app;
    if (!bytes_equal(buf_bytes(&list->scope), place.scope)) list_unmark(view);
    set_bytes(&list->scope, place.scope);
    select_when_listed(list, place.id);
    list->window.selected = list->window.top = place.top;
}

struct completeness list_completeness(const struct view *view, const struct model *model)
{
    (void)model;
    return ((const struct list *)view)->completeness;
}
