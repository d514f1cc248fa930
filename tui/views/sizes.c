/* The sizes view shows what fills the database, one directory at a time and the largest first, as ncdu shows a disk.
 * The keys view opens it, and shows its numbers, too. */
#include "tui/views/sizes.h"

#include "shell/present/value_text.h"
#include "tui/app/list.h"
#include "tui/data/fetch_status.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

/* The state of the sizes view. The directory that it shows is list.scope. */
struct sizes_view {
    struct list list;
    struct key_sizes sizes;
    enum key_sizes_listing listing;
    struct usage rest; /* the total of the entries that are too small to be listed */
};

static struct sizes_view *sizes_view_of(struct view *view)
{
    return (struct sizes_view *)view;
}

struct key_sizes *view_sizes_data(struct view *view)
{
    return &sizes_view_of(view)->sizes;
}

/* Returns the sizes of the shown directory, or NULL if the last result lacks it. */
static const struct size_row *directory_of(const struct sizes_view *own)
{
    return key_sizes_find(&own->sizes, buf_bytes(&own->list.scope), true);
}

/* ---- Numbers and names ---- */

static struct unit_text growth_text(const struct usage *usage)
{
    struct unit_text text;
    int64_t growth = usage_growth(usage);
    snprintf(text.text, sizeof(text.text), "%s%.12s",
             growth > 0   ? "+"
             : growth < 0 ? "-"
                          : "",
             units_bytes(fabs((double)growth)).text);
    return text;
}

static double share_of(const struct usage *part, const struct usage *whole)
{
    return usage_size(whole) == 0 ? 0 : (double)usage_size(part) / (double)usage_size(whole);
}

static const char *name_in(const struct size_row *directory, const struct size_row *row, struct arena *arena)
{
    struct bytes name = bytes_skip(row->path, directory->path.size);
    return arena_printf(arena, "%s%s", name.size > 0 ? value_line_text(name, arena) : "(the prefix itself)",
                        row->usage.keys == 0 ? " (deleted)" : "");
}

static const char *usage_breakdown_text(const struct key_sizes *sizes, const struct usage *usage,
                                        struct arena *arena)
{
    if (sizes->since == 0) return arena_printf(arena, "%s now", units_bytes((double)usage->bytes).text);
    return arena_printf(arena, "%s now, %s history, %s growth", units_bytes((double)usage->bytes).text,
                        units_bytes((double)usage->history_bytes).text, growth_text(usage).text);
}

/* Returns the place (place.h) that shows the row's key or prefix, or an empty place for a prefix whose
 * keys are all deleted. */
static struct place place_of_row(const struct size_row *row)
{
    if (row->is_directory && row->usage.keys == 0) return (struct place){.view = NULL};
    return row->is_directory ? place_of_prefix(row->path) : place_of_key(row->path);
}

/* ---- Descriptions ---- */

static void describe_largest(const struct key_sizes *sizes, const struct size_row *directory,
                             enum key_sizes_listing listing, size_t most, struct pane *pane)
{
    size_t count;
    struct usage rest;
    const struct size_row **rows = key_sizes_list(sizes, directory, listing, &count, &rest);
    if (count > 0) pane_heading(pane, listing == KEY_SIZES_KEYS ? "largest keys" : "largest entries");
    for (size_t i = 0; i < count && i < most; i++) {
        const char *size =
            arena_printf(pane->arena, "%5s %4s", units_bytes((double)usage_size(&rows[i]->usage)).text,
                         units_percent(share_of(&rows[i]->usage, &directory->usage)).text);
        pane_link(pane, size, place_of_row(rows[i]), "%s", name_in(directory, rows[i], pane->arena));
    }
    free(rows);
}

void view_sizes_describe(const struct key_sizes *sizes, struct bytes path, size_t most, struct pane *pane)
{
    const struct size_row *directory = key_sizes_find(sizes, path, true);
    if (directory == NULL) {
        pane_say(pane, NULL, STYLE_DIM, "U adds up their sizes");
        return;
    }
    bool has_directories = false;
    for (const struct size_row *row = directory + 1;
         row < sizes->rows + sizes->count && bytes_starts_with(row->path, path); row++)
        has_directories |= row->is_directory;

    pane_say(pane, NULL, STYLE_NORMAL, "%s", usage_breakdown_text(sizes, &directory->usage, pane->arena));
    if (has_directories) describe_largest(sizes, directory, KEY_SIZES_CHILDREN, most, pane);
    describe_largest(sizes, directory, KEY_SIZES_KEYS, most, pane);
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct size_row *row = item;
    const char *path = value_line_text(row->path, pane->arena);
    pane->keeps_enter = row->is_directory;
    pane_title(pane, "%s", path);
    if (row->usage.keys == 0) pane_say(pane, "deleted", STYLE_DIM, "a compaction frees the history");
    if (place_of_row(row).view != NULL)
        pane_link(pane, row->is_directory ? "keys" : "key", place_of_row(row), "%s", path);
    pane_say(pane, "size", STYLE_NORMAL, "%s",
             usage_breakdown_text(&((const struct sizes_view *)list)->sizes, &row->usage, pane->arena));
}

/* ---- The list ---- */

enum { TOTAL, SHARE, NOW, HISTORY, GROWTH, KEYS, NAME };

static const struct column columns[] = {
    [TOTAL] = {"TOTAL", COLUMN_NUMBER, .help = "NOW and HISTORY together"},
    [SHARE] = {"SHARE", COLUMN_GAUGE, 2, .help = "its part of the total of the prefix that is shown"},
    [NOW] = {"NOW", COLUMN_NUMBER, 1, .help = "the bytes of the present keys and values"},
    [HISTORY] = {"HISTORY", COLUMN_NUMBER, 1,
                 .help = "the bytes of earlier versions, which a compaction frees"},
    [GROWTH] = {"GROWTH", COLUMN_NUMBER, 3,
                .help = "how much NOW has changed since the revision named below the rows"},
    [KEYS] = {"KEYS", COLUMN_NUMBER, 1, .help = "the number of present keys"},
    [NAME] = {"NAME", COLUMN_KEY, .help = "a key, or a prefix that ends in /"},
};

static struct completeness completeness(const struct sizes_view *own, const struct model *model)
{
    const struct key_sizes *sizes = &own->sizes;
    struct completeness readable = completeness_of_prefix(&model->access, buf_bytes(&own->list.scope));
    if (readable.state == COMPLETENESS_REFUSED) return readable;
    if (sizes->failure != NULL && sizes->is_refused) return completeness_refused("%s", sizes->failure);
    if (sizes->failure != NULL)
        return completeness_stopped(COMPLETENESS_RETRY, "the sizes cannot be read: %s", sizes->failure);

    if (sizes->keys_in_all > 0)
        return completeness_reading((double)sizes->keys_read / (double)sizes->keys_in_all,
                                    "all values: %s of %s keys",
                                    units_grouped((int64_t)sizes->keys_read).text,
                                    units_grouped((int64_t)sizes->keys_in_all).text);
    if (sizes->is_wanted || directory_of(own) == NULL)
        return fetch_status_of(model, &(struct model_fetch){0}, "the sizes");
    if (own->list.view.matcher != NULL && usage_size(&own->rest) > 0)
        return completeness_stopped(NULL, "the smaller ones are not searched");
    return readable;
}

static void add_notes(struct sizes_view *own, const struct model *model)
{
    const struct key_sizes *sizes = &own->sizes;
    struct list *list = &own->list;
    if (usage_size(&own->rest) > 0)
        list_note(list, STYLE_DIM, "%s in %s keys (smaller ones): %s",
                  units_bytes((double)usage_size(&own->rest)).text, units_count((double)own->rest.keys).text,
                  usage_breakdown_text(sizes, &own->rest, list->arena));

    const char *history = sizes->is_upstream ? "upstream etcd does not report history" : "without history";
    if (sizes->since != 0)
        history = arena_printf(list->arena, "growth since rev %s", units_grouped(sizes->since).text);
    list_note(list, STYLE_DIM, "at rev %s, %s ago; %s", units_grouped(sizes->revision).text,
              units_age(model->now > sizes->answered ? model->now - sizes->answered : 0).text, history);
}

static struct completeness fill(struct list *list, const struct model *model)
{
    struct sizes_view *own = sizes_view_of(&list->view);
    const struct size_row *directory = directory_of(own);
    const char *what = own->listing == KEY_SIZES_KEYS ? "largest keys" : "sizes";
    list->title = list->scope.size == 0 ? arena_printf(list->arena, "%s of all", what)
                                        : arena_printf(list->arena, "%s under %s", what,
                                                       value_line_text(buf_bytes(&list->scope), list->arena));
    if (model->access.is_limited) list->none = "no readable key has this prefix";
    if (directory == NULL) return completeness(own, model);

    size_t count;
    const struct size_row **rows = key_sizes_list(&own->sizes, directory, own->listing, &count, &own->rest);
    for (size_t i = 0; i < count; i++) list_add(list, (struct row){rows[i]->path, .item = rows[i]});
    free(rows);
    if (usage_size(&own->rest) > 0) list->none = "no entry is large enough to be listed";
    list_remark(list, "%s", units_bytes((double)usage_size(&directory->usage)).text);
    add_notes(own, model);
    return completeness(own, model);
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct sizes_view *own = (const struct sizes_view *)list;
    const struct size_row *row = item;
    const struct usage *usage = &row->usage;
    if (column == NAME) {
        cell_text(cell,
                  usage->keys == 0    ? STYLE_DIM
                  : row->is_directory ? STYLE_ACCENT
                                      : STYLE_NORMAL,
                  "%s", name_in(directory_of(own), row, list->arena));
    } else if (column == SHARE) {
        cell->fraction = share_of(usage, &directory_of(own)->usage);
        cell_number(cell, cell->fraction, units_percent(cell->fraction));
    } else if (column == KEYS) {
        cell_number(cell, (double)usage->keys, units_count((double)usage->keys));
    } else if ((column == HISTORY || column == GROWTH) && own->sizes.since == 0) {
        cell_unknown(cell);
    } else if (column == GROWTH) {
        cell_number(cell, (double)usage_growth(usage), growth_text(usage));
    } else {
        double bytes = (double)(column == TOTAL ? usage_size(usage)
                                : column == NOW ? usage->bytes
                                                : usage->history_bytes);
        cell_number(cell, bytes, units_bytes(bytes));
    }
}

/* ---- Key bindings ---- */

static void run_reload(struct view *view, struct app *app)
{
    struct sizes_view *own = sizes_view_of(view);
    key_sizes_want(&own->sizes, buf_bytes(&own->list.scope), true, app_model(app)->now);
}

/* Requests the sizes of the shown directory in two cases: the last result lacks some of its rows, or a pending
 * request for another prefix is about to replace that result. */
static void request_missing_rows(struct view *view, struct app *app)
{
    struct sizes_view *own = sizes_view_of(view);
    const struct key_sizes *sizes = &own->sizes;
    const struct size_row *directory = directory_of(own);
    size_t count;
    if (directory != NULL) free(key_sizes_list(sizes, directory, own->listing, &count, &own->rest));
    if (directory == NULL || (directory != sizes->rows && usage_size(&own->rest) > 0) ||
        (sizes->is_wanted && !bytes_equal(buf_bytes(&sizes->prefix), buf_bytes(&own->list.scope))))
        run_reload(view, app);
}

void view_sizes_open(struct app *app, struct bytes path)
{
    sizes_view_of(app_view(app, &view_sizes))->listing = KEY_SIZES_CHILDREN;
    app_follow(app, (struct place){&view_sizes, .scope = path});
}

/* Switches the view to another directory. This adds no step to go back to, so q still leaves the view, as in
 * ncdu. */
static void show(struct view *view, enum key_sizes_listing listing, struct bytes path, struct bytes selected)
{
    sizes_view_of(view)->listing = listing;
    view_set_filter(view, "");
    list_go(view, view->app,
            place_copy((struct place){&view_sizes, path, .id = selected}, app_scratch(view->app)));
    request_missing_rows(view, view->app);
}

static void run_open(struct view *view, struct app *app)
{
    const struct size_row *row = list_item(view);
    if (row->is_directory)
        show(view, KEY_SIZES_CHILDREN, row->path, BYTES_EMPTY);
    else
        app_follow(app, place_of_row(row));
}

static void run_up(struct view *view, struct app *app)
{
    struct bytes left = buf_bytes(&sizes_view_of(view)->list.scope), path = left;
    if (path.size == 0) {
        app_leave(app);
        return;
    }
    do path.size--;
    while (path.size > 0 && (path.size == 1 || path.data[path.size - 1] != '/'));
    show(view, KEY_SIZES_CHILDREN, path,
         left.size > 1 && left.data[left.size - 1] == '/' ? left : BYTES_EMPTY);
}

static const char *largest_label(const struct view *view)
{
    return ((const struct sizes_view *)view)->listing == KEY_SIZES_KEYS ? "prefixes" : "biggest keys";
}

static void run_largest(struct view *view, struct app *app)
{
    struct sizes_view *own = sizes_view_of(view);
    own->listing = own->listing == KEY_SIZES_KEYS ? KEY_SIZES_CHILDREN : KEY_SIZES_KEYS;
    list_go(view, app, (struct place){&view_sizes, .scope = buf_bytes(&own->list.scope)});
    request_missing_rows(view, app);
}

static const struct binding bindings[] = {
    {{INPUT_ENTER, INPUT_RIGHT},
     "Enter Right",
     "open",
     "go into the prefix, or to the key's value",
     BINDING_BOTTOM | BINDING_ROW,
     .run = run_open},
    {{INPUT_LEFT}, "Left", "back", "go to the parent prefix", BINDING_BOTTOM, .run = run_up},
    {{'B'},
     "B",
     "biggest keys",
     "toggle between prefixes and the largest keys at any depth",
     BINDING_BOTTOM,
     run_largest,
     .relabel = largest_label},
    {{INPUT_F(5), INPUT_CONTROL('R')},
     "F5 ^R",
     "reload",
     "recalculate the sizes for this prefix",
     BINDING_BOTTOM,
     .run = run_reload},
};

/* ---- Requests ---- */

/* Requests the sizes again if a change of the user's permissions has dropped them. */
static void tick(struct view *view, struct app *app)
{
    if (sizes_view_of(view)->sizes.failure == NULL && directory_of(sizes_view_of(view)) == NULL)
        run_reload(view, app);
}

static void note(struct view *view, const struct model *model)
{
    key_sizes_tick(&sizes_view_of(view)->sizes, &model->access, model->now);
}

static bool next_request(struct view *view, struct key_request *request)
{
    return key_sizes_next(&sizes_view_of(view)->sizes, request);
}

static void answer(struct view *view, const struct key_answer *answer)
{
    key_sizes_answer(&sizes_view_of(view)->sizes, answer);
}

static void deinit(struct view *view)
{
    key_sizes_deinit(&sizes_view_of(view)->sizes);
}

static const struct list_type list_type = {
    .none = "no key has this prefix",
    LIST_COLUMNS(columns),
    .follows_top = true,
    .fill = fill,
    .cell = cell,
    .describe = describe,
};

const struct view_type view_sizes = {
    .name = "du",
    .help = "what takes up space in the database",
    .size = sizeof(struct sizes_view),
    LIST(list_type),
    VIEW_BINDINGS(bindings),
    .deinit = deinit,
    .enter = request_missing_rows,
    .tick = tick,
    .note = note,
    .next_request = next_request,
    .answer = answer,
    .asks_while_hidden = true, /* the keys view shows the sizes, too */
};
