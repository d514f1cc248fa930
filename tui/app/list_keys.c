/* The key bindings that all lists have, and the saved settings for sort order and columns. */
#include "tui/app/list.h"

#include "base/array.h"
#include "base/memory.h"
#include "tui/app/settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <uthash.h>

static struct list *list_of(struct view *view)
{
    return (struct list *)view;
}

/* ---- Marks ---- */

struct list_mark {
    UT_hash_handle hh;
    char id[];
};

static struct list_mark *mark_of(const struct list *list, struct bytes id)
{
    struct list_mark *mark;
    HASH_FIND(hh, list->marks, id.data, (unsigned)id.size, mark);
    return mark;
}

bool list_is_marked(const struct list *list, const struct row *row)
{
    return mark_of(list, row->id) != NULL;
}

bool list_has_marks(const struct view *view)
{
    return ((const struct list *)view)->marks != NULL;
}

bool list_unmark(struct view *view)
{
    struct list_mark *mark = list_of(view)->marks;
    bool had_marks = mark != NULL;
    HASH_CLEAR(hh, list_of(view)->marks);
    for (struct list_mark *next; mark != NULL; mark = next) {
        next = mark->hh.next;
        free(mark);
    }
    return had_marks;
}

static void run_mark(struct view *view, struct app *app)
{
    struct list *list = list_of(view);
    struct bytes id = list_selected(view)->id;
    struct list_mark *mark = mark_of(list, id);
    (void)app;
    if (mark != NULL) {
        HASH_DEL(list->marks, mark);
        free(mark);
    } else {
        mark = mem_zalloc(1, sizeof(*mark) + id.size);
        bytes_copy(mark->id, id);
        HASH_ADD(hh, list->marks, id, (unsigned)id.size, mark);
    }
    list_move(view, 1);
}

size_t list_marked(const struct view *view, struct place *places, size_t most)
{
    const struct list *list = (const struct list *)view;
    size_t count = 0;
    for (size_t i = 0; list->marks != NULL && i < list->row_count; i++) {
        if (!list_is_marked(list, &list->rows[i])) continue;
        if (count < most)
            places[count] = (struct place){view->type, buf_bytes(&list->scope), .id = list->rows[i].id};
        count++;
    }
    return count;
}

const char *list_why_not_marked(struct view *view, const char *(*why_not)(const struct view *view))
{
    struct list *list = list_of(view);
    const size_t selected = list->window.selected;
    const char *reason = NULL;
    for (size_t i = 0; i < list->row_count && reason == NULL; i++) {
        list->window.selected = i;
        if (list_is_marked(list, &list->rows[i])) reason = why_not(view);
    }
    list->window.selected = selected;
    return reason;
}

void list_select_marked(struct view *view)
{
    const struct list *list = list_of(view);
    const struct row **rows;
    list_chosen(view, &rows);
    list_move(view, rows[0] - &list->rows[list->window.selected]);
    list_unmark(view);
}

size_t list_chosen(const struct view *view, const struct row ***rows)
{
    const struct list *list = (const struct list *)view;
    size_t count = 0;
    *rows = arena_alloc(app_scratch(view->app), list->row_count * sizeof(const struct row *));
    for (size_t i = 0; list->marks != NULL && i < list->row_count; i++)
        if (list_is_marked(list, &list->rows[i])) (*rows)[count++] = &list->rows[i];
    if (count == 0) (*rows)[count++] = list_selected(view);
    return count;
}

static void run_copy(struct view *view, struct app *app)
{
    const struct row **rows;
    size_t count = list_chosen(view, &rows);
    struct buf text = {0};
    for (size_t i = 0; i < count; i++) {
        buf_append_bytes(&text, rows[i]->name);
        if (count > 1) buf_append_byte(&text, '\n');
    }
    if (count > 1)
        app_copy(app, buf_bytes(&text), "%zu lines", count);
    else
        app_copy(app, buf_bytes(&text), "%s", buf_string(&text));
    buf_deinit(&text);
}

void list_command(struct view *view, const char *command)
{
    const struct row **rows;
    size_t count = list_chosen(view, &rows);
    struct buf line = {0};
    for (size_t i = 0; i < count; i++)
        buf_printf(&line, "%s%s %s%s", i > 0 ? "; " : "", command,
                   bytes_starts_with(rows[i]->name, BYTES_LITERAL("-")) ? "-- " : "",
                   app_word(view->app, rows[i]->name));
    if (app_run(view->app, &(struct app_job){.line = buf_string(&line), .is_typed = true})) list_unmark(view);
    buf_deinit(&line);
}

/* ---- Sorting ---- */

static void remember(const struct list *list, const char *what, const char *value)
{
    struct app *app = list->view.app;
    app_save_setting(app, app_format(app, "%s.%s", list->view.type->name, what), value);
}

static void remember_sort(struct list *list, struct app *app)
{
    const char *value = list->sort == 0 ? NULL
                                        : app_format(app, "%s%s", list->columns[list->sort - 1].title,
                                                     list->descends ? " down" : "");
    if (value == NULL)
        app_message(app, MODEL_NOTE, "not sorted");
    else
        app_message(app, MODEL_NOTE, "sorted by %s", value);

    /* Do not save a sort by columns that exist only for this cluster: the next start would report the setting
     * as invalid. */
    remember(list, "sort", list->columns == list->view.type->list->columns ? value : NULL);
}

static void run_sort(struct view *view, struct app *app)
{
    struct list *list = list_of(view);
    do list->sort = (list->sort + 1) % (list->column_count + 1);
    while (list->sort > 1 && (list->hidden >> (list->sort - 1) & 1) != 0);
    /* Number columns start in descending order, text columns in ascending order. */
    list->descends = list->sort > 0 && list->columns[list->sort - 1].kind >= COLUMN_NUMBER;
    remember_sort(list, app);
}

static void run_reverse(struct view *view, struct app *app)
{
    struct list *list = list_of(view);
    if (list->sort == 0 || list->sort > list->column_count) {
        run_sort(view, app);
        return;
    }
    list->descends = !list->descends;
    remember_sort(list, app);
}

/* ---- Choosing columns ---- */

static bool is_named(const char *title, struct bytes name)
{
    return strlen(title) == name.size && strncasecmp(title, (const char *)name.data, name.size) == 0;
}

/* Returns the index of the column with this title, or column_count if there is none. */
static size_t find_column(const struct list *list, struct bytes name)
{
    size_t at = 0;
    while (at < list->column_count && !is_named(list->columns[at].title, name)) at++;
    return at;
}

static const char *column_names(const struct list *list, uint32_t hidden)
{
    struct buf names = {0};
    for (size_t i = 0; i < list->column_count; i++)
        if (i == 0 || (hidden >> i & 1) == 0)
            buf_printf(&names, "%s%s", i > 0 ? ", " : "", list->columns[i].title);
    return arena_take_text(app_scratch(list->view.app), &names);
}

/* Hides the columns that a text does not name; an empty text shows all. Returns the first unknown name, if any. */
static struct bytes show_columns(struct list *list, const char *text)
{
    uint32_t hidden = UINT32_MAX;
    while (*text != 0) {
        text += strspn(text, ", ");
        struct bytes name = bytes_trim_end(bytes_of(text, strcspn(text, ",")), " ");
        size_t column = find_column(list, name);
        if (column == list->column_count && name.size > 0) return name;
        if (column < list->column_count) hidden &= ~(UINT32_C(1) << column);
        text += strcspn(text, ",");
    }
    list->hidden = hidden == UINT32_MAX ? 0 : hidden;
    return BYTES_EMPTY;
}

static void set_columns(struct view *view, struct app *app, const char *const *answers)
{
    struct list *list = list_of(view);
    struct bytes unknown = show_columns(list, answers[0]);
    bool is_lasting = list->hidden != 0 && list->columns == view->type->list->columns;
    if (unknown.size == 0)
        remember(list, "columns", is_lasting ? answers[0] : NULL);
    else
        app_message(app, MODEL_WARNING, "there is no column %.*s; choose from %s", (int)unknown.size,
                    unknown.data, column_names(list, 0));
}

static void run_columns(struct view *view, struct app *app)
{
    const struct app_field field = {.label = "columns (empty: all)",
                                    .text =
                                        bytes_from_string(column_names(list_of(view), list_of(view)->hidden)),
                                    .may_be_empty = true};
    app_prompt(app, &field, 1, set_columns);
}

/* ---- Settings ---- */

static const char *setting(const struct list *list, struct settings *settings, const char *what)
{
    char name[64];
    snprintf(name, sizeof(name), "%s.%s", list->view.type->name, what);
    return settings_get(settings, name);
}

/* Sets the sort order from a column's name, optionally followed by "up" or "down". Returns false if there is
 * no such column. */
static bool read_sort(struct list *list, const char *text)
{
    const char *last = strrchr(text, ' ');
    bool descends = last != NULL && strcasecmp(last, " down") == 0;
    bool has_direction = descends || (last != NULL && strcasecmp(last, " up") == 0);
    size_t column = find_column(list, bytes_of(text, has_direction ? (size_t)(last - text) : strlen(text)));
    if (column == list->column_count) return false;
    list->sort = column + 1;
    list->descends = descends;
    return true;
}

void list_recall(struct view *view, struct settings *settings)
{
    struct list *list = list_of(view);
    const char *sort = setting(list, settings, "sort"), *columns = setting(list, settings, "columns");
    list->columns = view->type->list->columns;
    list->column_count = view->type->list->column_count;
    if (sort != NULL && !read_sort(list, sort))
        settings_note_problem(settings, "%s.sort = %s is not a column name followed by up or down",
                              view->type->name, sort);

    struct bytes unknown = columns != NULL ? show_columns(list, columns) : BYTES_EMPTY;
    if (unknown.size > 0)
        settings_note_problem(settings, "%s has no column %.*s", view->type->name, (int)unknown.size,
                              unknown.data);
}

/* ---- The table of keys ---- */

static const char *why_no_table(const struct view *view)
{
    return ((const struct list *)view)->column_count == 0 ? "this page has no table" : NULL;
}

static const struct binding bindings[] = {
    {{'y'},
     "y",
     "copy",
     "copy the name of the selected row, or of the marked ones",
     BINDING_BOTTOM | BINDING_ROW | BINDING_MARKS,
     .run = run_copy},
    {{' '},
     "Space",
     "mark",
     "mark the row, to act on several at once; Esc clears the marks",
     BINDING_ROW,
     .run = run_mark},
    {{'s'}, "s", "sort", "sort by the next column", 0, run_sort, .why_not = why_no_table},
    {{'S'}, "S", "reverse", "reverse the sort order", 0, run_reverse, .why_not = why_no_table},
    {{'C'}, "C", "columns", "choose the columns", 0, run_columns, .why_not = why_no_table},
    LIST_RELOAD,
    VIEW_MOVES,
    {{INPUT_LEFT}, "Left", "back", "back to where you came from", 0, .run = view_leave},
};

const struct binding *list_bindings(size_t *count)
{
    *count = ARRAY_COUNT(bindings);
    return bindings;
}
