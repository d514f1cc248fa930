/* Navigates the keys view to a key or a prefix, and restores an earlier position. The tree is loaded page by
 * page, so the wanted row may be listed only later, or never. */
#include "tui/views/keys_internal.h"

enum { WANTED_ROWS_MAX = 30 * KEYSPACE_PAGE }; /* the most rows to load in order to reach a wanted row */

/* Flags in the first byte of place.memo, which saves the view's state. The rest of the memo lists the open
 * directories. */
enum { MEMO_HISTORY = 1, MEMO_FOCUS = 2, MEMO_IN_VALUES = 4, MEMO_PREFIX_GIVEN = 8 };

static void set_root(struct keys_view *keys, struct bytes prefix)
{
    keyspace_set_root(keys->keyspace, prefix);
    keys->wants_sizes = true;
    keys->rows.selected = keys->rows.top = keys->restored_top = 0;
    keys->focus_value = false;
    memset(keys->widths, 0, sizeof(keys->widths));
}

void keys_forget_place(struct keys_view *keys)
{
    buf_deinit(&keys->wanted.path);
    keys->wanted = (struct keys_wanted){.is_missing = false};
    keys->restored_top = 0;
}

void keys_open_prefix(struct keys_view *keys, struct bytes prefix)
{
    buf_clear(&keys->prefix);
    buf_append_bytes(&keys->prefix, prefix);
    keys_forget_place(keys);
    set_root(keys, prefix);
}

void keys_end_narrowing(struct keys_view *keys)
{
    keys_forget_place(keys);
    if (keyspace_root(keys->keyspace)->path_size != keys->prefix.size)
        set_root(keys, buf_bytes(&keys->prefix));
}

void keys_want(struct keys_view *keys, struct bytes path, bool is_directory, bool may_narrow)
{
    struct keys_wanted wanted = {.is_directory = is_directory,
                                 .may_narrow = may_narrow,
                                 .rows_before = keyspace_row_count(keys->keyspace)};
    buf_append_bytes(&wanted.path, path);
    keys_forget_place(keys);
    keys->wanted = wanted;
}

void keys_follow_cursor(struct keys_view *keys)
{
    int64_t revision = app_cursor_revision(keys->view.app);
    if (revision == keys->changes.revision) return;

    const struct key_node *node = keys_selected_node(keys);
    if (node != NULL)
        keys_want(keys, key_node_path(node), node->is_directory, keyspace_filter(keys->keyspace)[0] == 0);
    keys->wanted.is_missing = false;
    keys->wanted.rows_before = keyspace_row_count(keys->keyspace);
    keys->restored_top = keys->rows.top;
    keys->early_key = INPUT_NONE;
    memset(keys->widths, 0, sizeof(keys->widths));
    deletion_clear(&keys->deletion);

    keys->is_archived = false;
    keyspace_set_revision(keys->keyspace, revision);
    key_detail_set_revision(&keys->detail, revision);
    key_changes_reset(&keys->changes, revision);
}

/* Gives up loading towards the wanted row, because too many rows come before it. If allowed, makes the wanted
 * path the tree's root instead; otherwise stops waiting for the row. */
static void stop_loading(struct keys_view *keys)
{
    struct keys_wanted *wanted = &keys->wanted;
    if (wanted->may_narrow) set_root(keys, buf_bytes(&wanted->path));
    if (!wanted->may_narrow || wanted->is_directory) keys_forget_place(keys);
    wanted->may_narrow = false;
}

void keys_approach_wanted(struct keys_view *keys)
{
    struct keys_wanted *wanted = &keys->wanted;
    struct bytes path = buf_bytes(&wanted->path);
    if (path.size == 0) return;
    size_t at = keyspace_reveal(keys->keyspace, path, wanted->is_directory);
    bool is_listed = !keyspace_load_towards(keys->keyspace, path, wanted->is_directory);

    /* Select the row as soon as it is shown, but keep waiting until the current listing has reached it. The
     * row may come from an earlier listing, and be gone by now. */
    if (at != SIZE_MAX) {
        keys->rows.selected = at;
        wanted->is_missing = false;
        if (is_listed) buf_clear(&wanted->path);
    } else if (is_listed) {
        wanted->is_missing = true;
    } else if (keyspace_row_count(keys->keyspace) > wanted->rows_before + WANTED_ROWS_MAX) {
        stop_loading(keys);
    }
}

void keys_show(struct view *view, struct bytes key)
{
    struct keys_view *keys = keys_of(view);
    keyspace_set_filter(keys->keyspace, "");
    keys_end_narrowing(keys);
    if (!bytes_starts_with(key, buf_bytes(&keys->prefix))) keys_open_prefix(keys, BYTES_EMPTY);
    keys->focus_value = false;
    keys_want(keys, key, false, true);
}

struct place keys_where(const struct view *view)
{
    const struct keys_view *keys = (const struct keys_view *)view;
    const struct key_node *node = keys_selected_node(keys);
    struct buf memo = {0};
    buf_append_byte(&memo,
                    (uint8_t)((keys->with_history ? MEMO_HISTORY : 0) | (keys->focus_value ? MEMO_FOCUS : 0) |
                              (keyspace_searches_values(keys->keyspace) ? MEMO_IN_VALUES : 0) |
                              (keys->is_prefix_given ? MEMO_PREFIX_GIVEN : 0)));
    keyspace_write_open(keys->keyspace, &memo);
    return (struct place){.view = &view_keys,
                          .scope = buf_bytes(&keys->prefix),
                          .id = node != NULL ? key_node_path(node) : buf_bytes(&keys->wanted.path),
                          .is_prefix = node != NULL ? node->is_directory : keys->wanted.is_directory,
                          .top = keys->rows.top,
                          .memo = arena_take_bytes(app_scratch(view->app), &memo)};
}

void keys_go(struct view *view, struct app *app, struct place place)
{
    struct keys_view *keys = keys_of(view);
    unsigned memo = place.memo.size > 0 ? place.memo.data[0] : MEMO_PREFIX_GIVEN;
    (void)app;
    if (!bytes_equal(place.scope, buf_bytes(&keys->prefix))) keys_open_prefix(keys, place.scope);
    keys_end_narrowing(keys);
    if ((memo & MEMO_IN_VALUES) != 0)
        keyspace_search_values(keys->keyspace, keyspace_filter(keys->keyspace), &keys->values);
    if (place.memo.size > 0) keyspace_reopen(keys->keyspace, bytes_skip(place.memo, 1));

    keys_want(keys, place.id, place.is_prefix, keyspace_filter(keys->keyspace)[0] == 0);
    keys->rows.selected = keys->rows.top = keys->restored_top = place.top;
    keys->with_history = (memo & MEMO_HISTORY) != 0;
    key_detail_want_history(&keys->detail, keys->with_history);
    keys->focus_value = (memo & MEMO_FOCUS) != 0;
    keys->is_prefix_given = (memo & MEMO_PREFIX_GIVEN) != 0;
    keys->has_been_sent = true;
}
