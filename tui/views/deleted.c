/* The deleted view lists the deleted keys of a prefix, the newest first, and restores them with `revert`. The prefix is
 * the scope of its place. */
#include "shell/present/value_text.h"
#include "tui/app/list.h"
#include "tui/data/deleted_keys.h"
#include "tui/data/fetch_status.h"
#include "tui/views/value_viewer.h"

#include <inttypes.h>

struct deleted {
    struct list list;
    struct deleted_keys keys;
};

enum { KEY, REVISION, LEASE };

static const struct column columns[] = {
    [KEY] = {"KEY", COLUMN_KEY, .help = "a key that was deleted, and has not been created again"},
    [REVISION] = {"AT REVISION", COLUMN_NUMBER, .help = "the revision that deleted it"},
    [LEASE] = {"HAD LEASE", COLUMN_TEXT, 1, .help = "whether it had a lease, whose end may have deleted it"},
};

static struct bytes name_of(const struct deleted_key *key)
{
    return bytes_of(key->name, key->size);
}

static struct completeness fill(struct list *list, const struct model *model)
{
    struct deleted_keys *keys = &((struct deleted *)list)->keys;
    /* If not all keys fit into memory, the filter must already choose which ones are kept. */
    deleted_keys_update(keys, keys->has_overflowed ? list->view.filter : "", model->revision);
    for (size_t i = 0; i < keys->count; i++)
        list_add(list, (struct row){name_of(keys->rows[i]), keys->rows[i], .more = name_of(keys->rows[i])});

    if (list->scope.size > 0)
        list->title = arena_printf(list->arena, "deleted keys under %s",
                                   value_line_text(buf_bytes(&list->scope), list->arena));
    if (deleted_keys_compacted(keys) > 0)
        list_note(list, STYLE_DIM, "compacted up to rev %s; for older keys :revert KEY --from BACKUP",
                  units_grouped(deleted_keys_compacted(keys)).text);
    return fetch_status_replicated(model, deleted_keys_completeness(keys));
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct deleted_key *key = item;
    (void)list;
    if (column == KEY)
        cell_key(cell, name_of(key));
    else if (column == REVISION)
        cell_number(cell, (double)key->revision, units_grouped(key->revision));
    else if (key->had_lease)
        cell_text(cell, STYLE_DIM, "yes");
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct deleted_key *key = item;
    (void)list;
    pane_title(pane, "%s", value_line_text(name_of(key), pane->arena));
    pane_link(pane, "value", place_of_version(name_of(key), key->revision - 1, pane->arena),
              "as it was at rev %s", units_grouped(key->revision - 1).text);
    pane_say(pane, "deleted", STYLE_NORMAL, "at rev %s%s", units_grouped(key->revision).text,
             key->had_lease ? ", by a request or because its lease ended" : "");
}

static void read_history(struct view *view, struct app *app)
{
    struct deleted *deleted = (struct deleted *)view;
    deleted_keys_open(&deleted->keys, buf_bytes(&deleted->list.scope), app_feeds(app),
                      &app_model(app)->access);
}

static void run_revert(struct view *view, struct app *app)
{
    const struct deleted_key *key = list_item(view);
    app_command(app, app_format(app, "revert --rev=%" PRId64 " -- %s", key->revision - 1,
                                app_word(app, name_of(key))));
}

/* Ends the view's watches once the user has left it. */
static void note(struct view *view, const struct model *model)
{
    struct deleted *deleted = (struct deleted *)view;
    (void)model;
    if (deleted->keys.source != NULL && !app_has_open(view->app, &view_deleted))
        deleted_keys_close(&deleted->keys);
}

static void deinit(struct view *view)
{
    deleted_keys_close(&((struct deleted *)view)->keys);
}

static const struct binding bindings[] = {
    {{'b'},
     "b",
     "bring back",
     "restore the key with its last value; asks first",
     BINDING_BOTTOM | BINDING_CHANGES | BINDING_ROW,
     .run = run_revert},
    {{INPUT_F(5), INPUT_CONTROL('R')}, "F5 ^R", "reload", "read the history again", 0, .run = read_history},
};

static const struct list_type list_type = {
    .title = "deleted keys",
    .none = "no deleted keys in the retained history",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = cell,
    .describe = describe,
};

const struct view_type view_deleted = {
    .name = "deleted",
    .parent = &view_keys,
    .is_unlisted = true,
    .size = sizeof(struct deleted),
    LIST(list_type),
    VIEW_BINDINGS(bindings),
    .deinit = deinit,
    .enter = read_history,
    .note = note,
};
