/* The deleted view lists the deleted keys under a prefix, the newest first, and restores them with `revert`.
 * The prefix is in list->scope. */
#include "base/wrap.h"
#include "shell/present/value_text.h"
#include "tui/app/list.h"
#include "tui/data/deleted_keys.h"
#include "tui/data/fetch_status.h"
#include "tui/views/value_viewer.h"

#include <inttypes.h>

/* The item of one row. It is a copy, because watch events may remove the original from `deleted_keys` before
 * the next request is made. */
struct deletion {
    struct bytes key;
    int64_t revision;
    bool had_lease;
};

/* The value that the selected key had before it was deleted. */
struct preview {
    struct buf key;
    int64_t revision; /* the revision that deleted the key; 0: no value was requested */
    uint64_t request;
    struct buf text; /* the start of the value, or why it is not known */
    enum style style;
};

struct deleted {
    struct list list;
    struct deleted_keys keys;
    struct preview preview;
};

enum { KEY, REVISION, LEASE };

static const struct column columns[] = {
    [KEY] = {"KEY", COLUMN_KEY, .help = "a key that was deleted, and has not been created again"},
    [REVISION] = {"AT REVISION", COLUMN_NUMBER, .help = "the revision that deleted it"},
    [LEASE] = {"HAD LEASE", COLUMN_TEXT, 1, .help = "whether it had a lease, whose end may have deleted it"},
};

static struct completeness fill(struct list *list, const struct model *model)
{
    struct deleted_keys *keys = &((struct deleted *)list)->keys;
    /* If not all deleted keys fit into memory, pass the view's filter down, so that only matching keys are
     * kept. */
    deleted_keys_update(keys, keys->has_overflowed ? list->view.filter : "", model->revision);
    for (size_t i = 0; i < keys->count; i++) {
        const struct deleted_key *key = keys->rows[i];
        struct deletion *deletion = arena_alloc(list->arena, sizeof(*deletion));
        *deletion = (struct deletion){arena_copy(list->arena, bytes_of(key->name, key->size)), key->revision,
                                      key->had_lease};
        list_add(list, (struct row){deletion->key, deletion, .more = deletion->key});
    }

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
    const struct deletion *deletion = item;
    (void)list;
    if (column == KEY)
        cell_key(cell, deletion->key);
    else if (column == REVISION)
        cell_number(cell, (double)deletion->revision, units_grouped(deletion->revision));
    else if (deletion->had_lease)
        cell_text(cell, STYLE_DIM, "yes");
}

static bool is_preview_of(const struct preview *preview, const struct deletion *deletion)
{
    return preview->revision == deletion->revision && bytes_equal(buf_bytes(&preview->key), deletion->key);
}

static bool next_request(struct view *view, struct key_request *request)
{
    struct preview *preview = &((struct deleted *)view)->preview;
    const struct deletion *deletion = list_item(view);
    if (deletion == NULL || is_preview_of(preview, deletion)) return false;

    buf_clear(&preview->text);
    buf_clear(&preview->key);
    buf_append_bytes(&preview->key, deletion->key);
    preview->revision = deletion->revision;
    *request = (struct key_request){++preview->request, KEY_REQUEST_VALUE, buf_bytes(&preview->key),
                                    .revision = deletion->revision - 1};
    return true;
}

/* Writes the first lines of the decoded value, in which Secrets are masked. */
static void write_value_preview(const struct app *app, const Mvccpb__KeyValue *kv, struct buf *out)
{
    enum { LINES = 6, COLUMNS = 60 };
    const struct value_options options = app_values(app);
    struct value *value = value_decode(bytes_of(kv->key.data, kv->key.len),
                                       bytes_of(kv->value.data, kv->value.len), kv->mod_revision, &options);
    struct buf whole = {0};
    value_write(value, COLUMNS, &whole);

    const char *rest = buf_string(&whole);
    for (int line = 0; line < LINES && rest[0] != 0; line++) {
        if (line > 0) buf_append_byte(out, '\n');
        buf_append_bytes(out, wrap_next(&rest, (struct wrap){.columns = COLUMNS, .breaks_at_newline = true}));
    }
    if (rest[0] != 0) buf_printf(out, " %s", app_glyphs(app)->ellipsis);
    if (out->size == 0) value_write_label(value, out);
    buf_deinit(&whole);
    value_free(value);
}

static void answer(struct view *view, const struct key_answer *answer)
{
    struct preview *preview = &((struct deleted *)view)->preview;
    if (answer->id != preview->request) return;
    preview->style = answer->error != NULL ? STYLE_WARNING : STYLE_NORMAL;
    if (answer->error != NULL)
        buf_append_string(&preview->text, answer->error);
    else if (answer->kv_count > 0)
        write_value_preview(view->app, answer->kvs[0], &preview->text);
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct deletion *deletion = item;
    const struct preview *preview = &((const struct deleted *)list)->preview;
    pane_title(pane, "%s", value_line_text(deletion->key, pane->arena));
    pane_link(pane, "value", place_of_version(deletion->key, deletion->revision - 1, pane->arena),
              "as it was at rev %s", units_grouped(deletion->revision - 1).text);
    if (is_preview_of(preview, deletion))
        pane_say(pane, "", preview->style, "%s", arena_string(pane->arena, buf_bytes(&preview->text)));
    pane_say(pane, "deleted", STYLE_NORMAL, "at rev %s%s", units_grouped(deletion->revision).text,
             deletion->had_lease ? ", by a request or because its lease ended" : "");
}

static void read_history(struct view *view, struct app *app)
{
    struct deleted *deleted = (struct deleted *)view;
    deleted->preview.revision = 0;
    deleted_keys_open(&deleted->keys, buf_bytes(&deleted->list.scope), app_feeds(app),
                      &app_model(app)->access);
}

static void run_revert(struct view *view, struct app *app)
{
    const struct deletion *deletion = list_item(view);
    app_command(app, app_format(app, "revert --rev=%" PRId64 " -- %s", deletion->revision - 1,
                                app_word(app, deletion->key)));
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
    struct deleted *deleted = (struct deleted *)view;
    deleted_keys_close(&deleted->keys);
    buf_deinit(&deleted->preview.key);
    buf_deinit(&deleted->preview.text);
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
    .next_request = next_request,
    .answer = answer,
};
