/* The keys as a tree, with the value of the selected key in the pane. */
#include "tui/views/keys.h"

#include "api/keys.h"
#include "base/array.h"
#include "base/duration.h"
#include "shell/present/value_text.h"
#include "tools/triage/units.h"
#include "tui/data/fetch_status.h"
#include "tui/views/field.h"
#include "tui/views/keys_internal.h"
#include "tui/views/panels.h"
#include "tui/views/sizes.h"
#include "tui/views/value_viewer.h"

#include <stdlib.h>
#include <sys/param.h>

enum {
    SIZES_KEYS_MAX = 200 * 1000,   /* more keys are summed up only when the user asks for it */
    SIZES_REST = 20,               /* times as long as the sums took, before they are asked for again */
    FOLLOWED_KEYS_MAX = 10 * 1000, /* a larger tree is listed again only when the user asks for it */
    FOLLOW_SECONDS = 3,
};

/* Each source numbers its requests itself, so the ids are interleaved. */
enum source { FROM_TREE, FROM_DETAIL, FROM_DELETION, FROM_LEASES, FROM_CHANGES, FROM_DELETED, SOURCES };

static const struct key_row *selected_row(const struct keys_view *keys)
{
    /* Rows may have disappeared since the last layout. */
    if (keys->rows.selected >= keyspace_row_count(keys->keyspace)) return NULL;
    return keyspace_row(keys->keyspace, keys->rows.selected);
}

struct key_node *keys_selected_node(const struct keys_view *keys)
{
    const struct key_row *row = selected_row(keys);
    if (row == NULL || row->kind != KEY_ROW_NODE) return NULL;
    if (keys->wanted.path.size == 0) return row->node;
    bool is_wanted = row->node->is_directory == keys->wanted.is_directory &&
                     bytes_equal(key_node_path(row->node), buf_bytes(&keys->wanted.path));
    return is_wanted ? row->node : NULL;
}

bool keys_is_empty(const struct keys_view *keys)
{
    return keyspace_row_count(keys->keyspace) == 0 || keyspace_row(keys->keyspace, 0)->kind != KEY_ROW_NODE;
}

struct key_sizes *keys_sizes(const struct keys_view *keys)
{
    return view_sizes_data(app_view(keys->view.app, &view_sizes));
}

/* Waits until the keys are counted, and until the member has had a rest. */
static void ask_for_sizes(struct keys_view *keys, int64_t now)
{
    const struct key_node *root = keyspace_root(keys->keyspace);
    struct key_sizes *sizes = keys_sizes(keys);
    if (keys_shows_past(keys)) return;
    if (!keys->wants_sizes || root->count < 0 || root->count > SIZES_KEYS_MAX || sizes->is_wanted) return;
    if (key_sizes_cover(sizes, key_node_path(root)) && now - sizes->answered < SIZES_REST * sizes->took)
        return;
    key_sizes_want(sizes, key_node_path(root), false, now);
    keys->wants_sizes = false;
}

/* Keeps the selection on its row while rows above it appear and disappear. */
struct kept_row {
    struct buf path;
    bool is_there, is_directory;
};

static struct kept_row keep_row(struct keys_view *keys)
{
    const struct key_node *node = keys_selected_node(keys);
    struct kept_row kept = {.is_there = node != NULL, .is_directory = node != NULL && node->is_directory};
    if (node != NULL) buf_append_bytes(&kept.path, key_node_path(node));
    return kept;
}

static void restore_row(struct keys_view *keys, struct kept_row *kept)
{
    size_t count = keyspace_row_count(keys->keyspace);
    size_t at = SIZE_MAX;
    if (kept->is_there) at = keyspace_find(keys->keyspace, buf_bytes(&kept->path), kept->is_directory);
    if (at != SIZE_MAX) keys->rows.selected = at;
    if (keys->rows.selected >= count) keys->rows.selected = count == 0 ? 0 : count - 1;
    buf_deinit(&kept->path);
}

/* A wanted key is read at once: that tells whether it exists, and shows its value while the tree is being listed. */
static struct bytes selected_key(const struct keys_view *keys)
{
    const struct key_node *node = keys_selected_node(keys);
    struct bytes wanted = buf_bytes(&keys->wanted.path);
    if (node != NULL) return node->is_directory ? BYTES_EMPTY : key_node_path(node);
    if (wanted.size == 0 || keys->wanted.is_directory) return BYTES_EMPTY;
    return access_covers(&app_present(keys->view.app)->access, wanted, BYTES_EMPTY) ? wanted : BYTES_EMPTY;
}

static void follow_selection(struct keys_view *keys)
{
    struct bytes key = selected_key(keys);
    if (!bytes_equal(key, buf_bytes(&keys->detail.key))) keys->early_key = INPUT_NONE;
    if (!bytes_equal(key, buf_bytes(&keys->revealed))) buf_clear(&keys->revealed);
    if (key.size > 0) {
        key_detail_select(&keys->detail, key);
    } else {
        key_detail_select_nothing(&keys->detail);
        keys->focus_value = false;
    }
}

struct value_options keys_value_options(const struct keys_view *keys)
{
    struct value_options options = keys->values;
    options.shows_secrets |= keys->revealed.size > 0;
    return options;
}

/* In stored data, no time passes. */
static int64_t lease_clock(const struct keys_view *keys)
{
    return app_accepts_commands(keys->view.app) ? app_present(keys->view.app)->now : 0;
}

struct lease_time keys_lease_time(const struct keys_view *keys, int64_t lease)
{
    return lease_times_get(&keys->leases, lease, lease_clock(keys));
}

bool keys_defers(struct keys_view *keys, uint32_t key)
{
    if (keys->detail.state == KEY_DETAIL_WAITING) keys->early_key = key;
    return keys->detail.state == KEY_DETAIL_WAITING;
}

/* ---- Layout ---- */

/* What was listed with other permissions, or is being listed, is void. */
static void follow_access(struct keys_view *keys)
{
    uint64_t generation = app_present(keys->view.app)->access.generation;
    if (keys->access_generation == generation) return;
    keyspace_reload(keys->keyspace);
    key_changes_refresh(&keys->changes);
    keys->access_generation = generation;
}

struct completeness keys_completeness(const struct view *view, const struct model *model)
{
    const struct keys_view *keys = (const struct keys_view *)view;
    model = app_present(view->app);
    struct completeness tree = keyspace_completeness(keys->keyspace, model->revision, model->now);
    struct completeness history = key_detail_completeness(&keys->detail);
    return fetch_status_replicated(model, history.state != COMPLETENESS_COMPLETE ? history : tree);
}

bool keys_picks_version(const struct keys_view *keys)
{
    return keys->focus_value && keys->with_history && keys->detail.state == KEY_DETAIL_THERE;
}

/* Scrolls to all lines of the selected version. */
static void show_version(struct keys_view *keys)
{
    struct text_box *box = &keys->lines.box;
    size_t last = keys->detail.history_count;
    if (keys->version > last) keys->version = last;
    size_t first = text_box_row_of(box, keys->lines.version_at[keys->version]);
    size_t end =
        keys->version < last ? text_box_row_of(box, keys->lines.version_at[keys->version + 1]) : box->count;
    if (end > box->top + box->height) box->top = end - box->height;
    if (first < box->top) box->top = first;
}

static void want_leases(struct keys_view *keys)
{
    lease_times_begin(&keys->leases);
    if (keys_shows_past(keys)) return;
    if (keys_selected_lease(keys) != 0) lease_times_want(&keys->leases, keys_selected_lease(keys));
    for (size_t i = keys->rows.top; i < MIN(keys->rows.top + keys->rows.height, keys->rows.count); i++) {
        int64_t lease = keyspace_row(keys->keyspace, i)->node->lease;
        if (lease != 0) lease_times_want(&keys->leases, lease);
    }
}

static void want_changes(struct keys_view *keys)
{
    if (!keys_shows_past(keys)) return;
    key_changes_want(&keys->changes, key_node_path(keyspace_root(keys->keyspace)), true);
    for (size_t i = keys->rows.top; i < MIN(keys->rows.top + keys->rows.height, keys->rows.count); i++) {
        const struct key_node *node = keyspace_row(keys->keyspace, i)->node;
        key_changes_want(&keys->changes, key_node_path(node), node->is_directory);
    }
    key_changes_drop_unwanted(&keys->changes);
}

static void keys_layout(struct view *view, const struct model *model, int width, int height)
{
    struct keys_view *keys = keys_of(view);
    struct panel body = {0, FRAME_TOP, width, MAX(height - FRAME_TOP, 0)};
    keys_follow_cursor(keys);
    follow_access(keys);
    keys_approach_wanted(keys);
    size_t count = keyspace_row_count(keys->keyspace);
    selection_fit(&keys->rows, count, MAX(keys->rows.height, 1));
    follow_selection(keys);
    keys_follow_deleted(keys);
    ask_for_sizes(keys, model->now);

    /* The columns of the tallest possible table decide whether the pane fits beside it. */
    keys_layout_frame(keys, body, keys_measure_table(keys, (size_t)MAX(body.height - PANEL_FRAME - 1, 1)));
    if (keys->restored_top > 0) keys->rows.top = keys->restored_top;
    if (keys->frame.table.height > 0)
        selection_fit(&keys->rows, count, (size_t)MAX(panel_inside(keys->frame.table).height - 1, 1));
    want_changes(keys);
    keys_measure_table(keys, keys->rows.height);
    if (keyspace_set_visible(keys->keyspace, keys->rows.top, keys->rows.height, keys->has_moved))
        keys->has_moved = false;
    want_leases(keys);

    if (keys_picks_version(keys))
        show_version(keys);
    else
        keys->version = 0;
    view->tells_completeness =
        keys_is_empty(keys) && keys_completeness(view, model).state != COMPLETENESS_COMPLETE;
}

static void keys_draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    const struct keys_view *keys = (const struct keys_view *)view;
    keys_draw_table(keys, app_present(view->app), canvas);
    keys_draw_pane(keys, canvas);
    panel_draw_activity(canvas, keys->frame.charts, model);
}

/* ---- Keys: moving ---- */

static void move_by(struct view *view, long rows)
{
    struct keys_view *keys = keys_of(view);
    if (keys_picks_version(keys)) {
        keys->version = (long)keys->version + rows < 0 ? 0 : (size_t)((long)keys->version + rows);
        return;
    }
    if (keys->focus_value) {
        text_box_scroll(&keys->lines.box, rows);
        return;
    }
    selection_move(&keys->rows, keys->wanted.is_missing && labs(rows) == 1 ? 0 : rows);
    keys->has_moved = true;
    keys_forget_place(keys);
}

static long page_size(const struct view *view)
{
    const struct keys_view *keys = (const struct keys_view *)view;
    enum { VERSION_ROWS = 3 };
    if (keys_picks_version(keys)) return (long)keys->lines.box.height / VERSION_ROWS + 1;
    return (long)(keys->focus_value ? keys->lines.box.height : keys->rows.height);
}

static const char *why_no_pane(const struct view *view)
{
    const struct keys_view *keys = (const struct keys_view *)view;
    bool has_more = keys->detail.state != KEY_DETAIL_NONE || keys_selected_node(keys) != NULL;
    return has_more ? NULL : "there are no details to move through";
}

static const char *pane_label(const struct view *view)
{
    return ((const struct keys_view *)view)->focus_value ? "table" : "details";
}

static void run_pane(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    (void)app;
    if (keys->focus_value)
        keys->focus_value = false;
    else
        keys_enter_pane(keys);
}

static void run_view(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    const struct key_version *shown = key_detail_version(&keys->detail, keys->version);
    value_viewer_open(app,
                      &(struct viewer_start){.key = buf_bytes(&keys->detail.key),
                                             .revision = keys_picks_version(keys) ? shown->mod_revision : 0,
                                             .shown = shown,
                                             .before = key_detail_version(&keys->detail, keys->version + 1),
                                             .shows_diff = keys->with_history,
                                             .search = keyspace_searches_values(keys->keyspace)
                                                           ? keyspace_filter(keys->keyspace)
                                                           : NULL,
                                             .values = keys_value_options(keys)});
}

static const char *why_not_enter(const struct view *view)
{
    const struct keys_view *keys = (const struct keys_view *)view;
    if (keys_may_search_deleted(keys) || keys_has_found_deleted(keys)) return NULL;
    return keys->detail.state == KEY_DETAIL_THERE ? NULL : keys_why_no_row(view);
}

static const char *enter_label(const struct view *view)
{
    const struct key_node *node = keys_selected_node((const struct keys_view *)view);
    if (keys_may_search_deleted((const struct keys_view *)view)) return "find deleted";
    return node != NULL && node->is_open ? "close" : "open";
}

static void open_directory(struct keys_view *keys, struct key_node *node, bool open)
{
    keys_forget_place(keys);
    keyspace_open(keys->keyspace, node, open);
    if (!open) keys->widths[KEYS_NAME] = 0;
}

static void run_enter(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    struct key_node *node = keys_selected_node(keys);
    if (keys_may_search_deleted(keys))
        keys_search_deleted(keys);
    else if (keys_has_found_deleted(keys))
        app_follow(app, place_of_version(buf_bytes(&keys->deleted.key), keys->deleted.revision - 1,
                                         app_scratch(app)));
    else if (node != NULL && node->is_directory)
        open_directory(keys, node, !node->is_open);
    else if (keys->with_history && !keys->focus_value)
        keys->focus_value = true;
    else
        run_view(view, app);
}

static const char *why_no_directory(const struct view *view)
{
    const struct key_node *node = keys_selected_node((const struct keys_view *)view);
    return node != NULL && node->is_directory ? NULL : "this is not a prefix; Enter shows a key's value";
}

static void run_right(struct view *view, struct app *app)
{
    if (keys_selected_node(keys_of(view))->is_open)
        move_by(view, 1);
    else
        run_enter(view, app);
}

/* The row of the directory that the selected row is in; SIZE_MAX at the top. */
static size_t parent_row(const struct keys_view *keys)
{
    const struct key_row *row = selected_row(keys);
    const struct key_node *parent = row == NULL                 ? NULL
                                    : row->kind == KEY_ROW_NODE ? row->node->parent
                                                                : row->node;
    if (parent == NULL || parent->parent == NULL) return SIZE_MAX;
    return keyspace_find(keys->keyspace, key_node_path(parent), true);
}

static const char *why_not_left(const struct view *view)
{
    const struct keys_view *keys = (const struct keys_view *)view;
    const struct key_node *node = keys_selected_node(keys);
    bool acts = keys->focus_value || (node != NULL && node->is_open) || parent_row(keys) != SIZE_MAX;
    return acts ? NULL : "this is the top of the tree";
}

/* Leaves the value, closes an open directory, or moves up to the parent. */
static void run_left(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    struct key_node *node = keys_selected_node(keys);
    (void)app;
    if (keys->focus_value)
        keys->focus_value = false;
    else if (node != NULL && node->is_open)
        open_directory(keys, node, false);
    else
        move_by(view, (long)parent_row(keys) - (long)keys->rows.selected);
}

/* ---- Keys: looking ---- */

static const char *history_label(const struct view *view)
{
    return ((const struct keys_view *)view)->with_history ? "value" : "history";
}

static void run_history(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    (void)app;
    keys->with_history = !keys->with_history;
    key_detail_want_history(&keys->detail, keys->with_history);
}

static const char *why_not_older(const struct view *view)
{
    const struct keys_view *keys = (const struct keys_view *)view;
    return keys->version < keys->detail.history_count ? NULL : "no older version is listed";
}

static const char *why_not_newer(const struct view *view)
{
    return ((const struct keys_view *)view)->version > 0 ? NULL : "no newer version is listed";
}

static void run_older(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    (void)app;
    keys->pane.at.has_focus = false;
    keys->focus_value = true;
    move_by(view, 1);
}

static void run_newer(struct view *view, struct app *app)
{
    (void)app;
    move_by(view, -1);
}

/* In a key's history, the keys for time step through its versions, as they do in the viewer. */
static const struct binding *history_bindings(const struct view *view, size_t *count)
{
    static const struct binding steps[] = {
        {{'<', ','},
         "< ,",
         "older",
         "the version before this one",
         BINDING_BOTTOM,
         run_older,
         .why_not = why_not_older},
        {{'>', '.'},
         "> .",
         "newer",
         "the version after this one",
         BINDING_BOTTOM,
         run_newer,
         .why_not = why_not_newer},
    };
    const struct keys_view *keys = (const struct keys_view *)view;
    bool is_open = keys->with_history && keys->detail.state != KEY_DETAIL_NONE;
    *count = is_open ? ARRAY_COUNT(steps) : 0;
    return steps;
}

static const char *why_not_reveal(const struct view *view)
{
    const struct keys_view *keys = (const struct keys_view *)view;
    return keys->revealed.size > 0 || keys->lines.is_masked ? NULL : "nothing is masked here";
}

static const char *reveal_label(const struct view *view)
{
    return ((const struct keys_view *)view)->revealed.size > 0 ? "mask" : "reveal";
}

static void run_reveal(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    (void)app;
    if (keys->revealed.size > 0)
        buf_clear(&keys->revealed);
    else
        buf_append_bytes(&keys->revealed, buf_bytes(&keys->detail.key));
}

static const char *why_no_lease(const struct view *view)
{
    return keys_selected_lease((const struct keys_view *)view) != 0
               ? NULL
               : "there is none here; 9 lists all leases";
}

static void run_lease(struct view *view, struct app *app)
{
    app_follow(app, place_of_lease(keys_selected_lease(keys_of(view)), app_scratch(app)));
}

static const char *why_no_sizes(const struct view *view)
{
    if (keys_shows_past((const struct keys_view *)view)) return "sizes are known only for the present";
    return app_can_show(view->app, &view_sizes) ? NULL : "this view needs a running cluster";
}

static void run_sizes(struct view *view, struct app *app)
{
    const struct key_node *node = keys_selected_node(keys_of(view));
    if (node == NULL || !node->is_open)
        node = node != NULL ? node->parent : keyspace_root(keys_of(view)->keyspace);
    view_sizes_open(app, key_node_path(node));
}

static const char *why_not_fold(const struct view *view)
{
    return ((const struct keys_view *)view)->lines.is_object ? NULL : "this is not a Kubernetes object";
}

static void run_fold(struct view *view, struct app *app)
{
    bool *shows = &keys_of(view)->values.shows_managed_fields;
    *shows = !*shows;
    app_message(app, MODEL_NOTE, "managed fields are %s", *shows ? "shown" : "folded");
}

/* Closes the history first, then the value pane, then the marks, then a prefix that is looked at alone. */
static bool keys_back(struct view *view)
{
    struct keys_view *keys = keys_of(view);
    bool was_open = keys->with_history || keys->focus_value;
    if (keys->with_history)
        key_detail_want_history(&keys->detail, keys->with_history = false);
    else
        keys->focus_value = false;
    if (!was_open && keyspace_has_marks(keys->keyspace)) {
        keyspace_unmark_all(keys->keyspace);
        return true;
    }
    if (was_open || keyspace_filter(keys->keyspace)[0] != 0) return was_open;
    if (keys->is_prefix_given || keyspace_root(keys->keyspace)->path_size == 0) return false;
    keys_open_prefix(keys, BYTES_EMPTY);
    return true;
}

static void reload_tree(struct keys_view *keys, const struct model *model)
{
    struct kept_row kept = keep_row(keys);
    keys->listed = model->now;
    keys->listed_revision = model->revision;
    key_changes_refresh(&keys->changes);
    keyspace_reload(keys->keyspace);
    keys->wants_sizes = true;
    restore_row(keys, &kept);
}

static void run_reload(struct view *view, struct app *app)
{
    reload_tree(keys_of(view), app_present(app));
    key_detail_refresh(&keys_of(view)->detail);
}

static void keys_enter(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    if (!keys->has_been_sent) keys->is_prefix_given = false;
    keys->has_been_sent = false;
    keys->early_key = INPUT_NONE;
    run_reload(view, app);
}

static void take_prefix(struct view *view, struct app *app, const char *const *answers)
{
    keys_open_prefix(keys_of(view), field_bytes(app, answers[0]));
    keys_of(view)->is_prefix_given = false;
}

static void run_open_prefix(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    const struct key_node *node = keys_selected_node(keys);
    struct bytes initial = key_node_path(keyspace_root(keys->keyspace));
    if (node != NULL && node->is_directory) initial = key_node_path(node);
    app_prompt(app,
               &(struct app_field){.label = "prefix",
                                   .hint = "Empty: all keys.",
                                   .text = field_text(app, initial),
                                   .may_be_empty = true,
                                   .takes = WORD_KEY,
                                   .check = value_check_line},
               1, take_prefix);
}

static void take_search(struct view *view, struct app *app, const char *const *answers)
{
    struct keys_view *keys = keys_of(view);
    (void)app;
    keys_end_narrowing(keys);
    keyspace_search_values(keys->keyspace, answers[0], &keys->values);
    keys->rows.selected = keys->rows.top = 0;
    keys->focus_value = false;
    memset(keys->widths, 0, sizeof(keys->widths));
}

static void run_search(struct view *view, struct app *app)
{
    struct bytes last = bytes_from_string(keyspace_filter(keys_of(view)->keyspace));
    app_prompt(app,
               &(struct app_field){
                   .label = "text in a value",
                   .hint = "A text or a regular expression. This reads all values below the open prefix.",
                   .text = last},
               1, take_search);
}

static const char *why_not_copy(const struct view *view)
{
    return why_no_directory(view) == NULL ? NULL : keys_why_no_value(view);
}

static void run_copy(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    const struct value_options options = keys_value_options(keys);
    if (keys->detail.state == KEY_DETAIL_NONE)
        app_copy(app, key_node_path(keys_selected_node(keys)), "the prefix");
    else if (!keys_defers(keys, 'y'))
        value_viewer_copy(app, buf_bytes(&keys->detail.key), key_detail_version(&keys->detail, keys->version),
                          &options);
}

static void run_copy_key(struct view *view, struct app *app)
{
    app_copy(app, key_node_path(keys_selected_node(keys_of(view))), "the key");
}

/* ---- Keys: several, and what is made of them ---- */

static void run_mark(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    struct key_node *node = keys_selected_node(keys);
    (void)app;
    keyspace_mark(keys->keyspace, node, !node->is_marked);
    move_by(view, 1);
}

static void run_watch(struct view *view, struct app *app)
{
    const struct place here = keys_where(view);
    if (here.id.size == 0)
        app_open(app, &view_stream);
    else
        app_watch(app, here.id, here.is_prefix ? key_prefix_end(here.id, app_scratch(app)) : BYTES_EMPTY);
}

static const char *foremost_keys(const struct view *view)
{
    const struct keys_view *keys = (const struct keys_view *)view;
    if (keys->with_history) return "b<>";
    return keys_shows_past(keys) || keys_has_found_deleted(keys) ? "b" : "";
}

static const struct binding bindings[] = {
    {{'V'},
     "V",
     "reveal",
     "show the values of this Secret, until another key is selected",
     BINDING_BOTTOM,
     .run = run_reveal,
     .why_not = why_not_reveal,
     .relabel = reveal_label},
    {{'h'},
     "h",
     "history",
     "show the key's earlier values instead of its value",
     BINDING_BOTTOM,
     .run = run_history,
     .why_not = keys_why_no_value,
     .relabel = history_label},
    LIST_ADD("create a new key with a value (put)", BINDING_CHANGES, keys_add),
    LIST_EDIT("edit the value in $EDITOR; shows the diff and asks first", BINDING_CHANGES, keys_edit,
              .why_not = keys_why_not_edit),
    LIST_DELETE("delete", "delete the key, the whole prefix, or the marked keys; asks first",
                BINDING_CHANGES | BINDING_MARKS, keys_delete, .why_not = keys_why_not_delete),
    {{'y'},
     "y",
     "copy",
     "copy the value to the terminal's clipboard",
     BINDING_BOTTOM | BINDING_ROW,
     run_copy,
     .why_not = why_not_copy},
    {.label = "export",
     .help = "save the key, the prefix or the marked keys to a file, which import reads",
     .flags = BINDING_MARKS,
     .run = keys_export,
     .why_not = keys_why_not_export},
    {.label = "rename",
     .help = "move the key or the prefix to a new name",
     .flags = BINDING_CHANGES,
     .run = keys_rename,
     .why_not = keys_why_no_row},
    {.label = "duplicate",
     .help = "copy the key or the prefix to a new name",
     .flags = BINDING_CHANGES,
     .run = keys_duplicate,
     .why_not = keys_why_no_row},
    {{INPUT_TAB, INPUT_BACK_TAB},
     "Tab S-Tab",
     "details",
     "move into the details, to follow a reference or scroll the value",
     BINDING_BOTTOM,
     .run = run_pane,
     .why_not = why_no_pane,
     .relabel = pane_label},
    {{'b'},
     "b",
     "restore",
     "bring back an earlier value, a deleted key that / finds, or after @ a prefix; asks first",
     BINDING_BOTTOM | BINDING_CHANGES | BINDING_RESTORES,
     .run = keys_revert,
     .why_not = keys_why_not_revert},
    {{INPUT_ENTER},
     "Enter",
     "open",
     "open or close a prefix; show a value on the whole screen; in a history, pick a version",
     BINDING_BOTTOM,
     .run = run_enter,
     .why_not = why_not_enter,
     .relabel = enter_label},
    {{'='},
     "=",
     "search values",
     "find the keys whose value contains some text (grep)",
     BINDING_BOTTOM | BINDING_ANYWHERE,
     .run = run_search},
    {{'w'},
     "w",
     "watch",
     "watch changes to the key, or to all keys with the prefix",
     BINDING_BOTTOM | BINDING_ROW,
     .run = run_watch,
     .why_not = app_why_not_watch},
    {{' ', INPUT_INSERT},
     "Space",
     "mark",
     "mark it, to act on several at once; Esc clears the marks",
     BINDING_BOTTOM,
     .run = run_mark,
     .why_not = keys_why_no_row},
    {{'U'},
     "U",
     "sizes",
     "list this level by size, with history and growth, as ncdu does",
     BINDING_BOTTOM,
     .run = run_sizes,
     .why_not = why_no_sizes},
    {{'o'},
     "o",
     "prefix",
     "show only the keys with one prefix (empty: all)",
     BINDING_BOTTOM | BINDING_ANYWHERE,
     .run = run_open_prefix},
    {{'l'}, "l", "lease", "go to the key's lease", BINDING_BOTTOM, .run = run_lease, .why_not = why_no_lease},
    {{INPUT_F(5), INPUT_CONTROL('R')},
     "F5 ^R",
     "reload",
     "reload the keys and their counts",
     0,
     .run = run_reload},
    {{'F'},
     "F",
     "fold",
     "show or fold the managed fields of Kubernetes objects",
     0,
     .run = run_fold,
     .why_not = why_not_fold},
    {{'Y'},
     "Y",
     "copy key",
     "copy the key itself",
     BINDING_ROW,
     .run = run_copy_key,
     .why_not = keys_why_no_row},
    {{INPUT_RIGHT},
     "Right",
     "open",
     "open a prefix, or go into it",
     0,
     .run = run_right,
     .why_not = why_no_directory},
    {{INPUT_LEFT},
     "Left",
     "close",
     "close a prefix, go to its parent, or leave the value",
     0,
     .run = run_left,
     .why_not = why_not_left},
    VIEW_MOVES,
};

void view_keys_press(struct view *view, struct app *app, struct bytes key, uint32_t pressed)
{
    struct keys_view *keys = keys_of(view);
    if (keys->detail.state == KEY_DETAIL_NONE || !bytes_equal(buf_bytes(&keys->detail.key), key)) {
        keys_show(view, key);
        app_message(app, MODEL_NOTE, "here is the key as it is now: press %c again", (char)pressed);
        return;
    }
    keyspace_unmark_all(keys->keyspace);
    key_detail_want_history(&keys->detail, keys->with_history = false);
    keys->version = 0;
    keys->pane.at.has_focus = false;
    app_press(app, pressed);
}

static bool keys_has_marks(const struct view *view)
{
    return keyspace_has_marks(((const struct keys_view *)view)->keyspace);
}

static size_t keys_marked(const struct view *view, struct place *places, size_t most)
{
    const struct key_node *marked[KEYS_MARKED_MAX];
    size_t count = keyspace_marked(((const struct keys_view *)view)->keyspace, marked, KEYS_MARKED_MAX);
    for (size_t i = 0; i < MIN(count, MIN(most, KEYS_MARKED_MAX)); i++)
        places[i] =
            (struct place){&view_keys, .id = key_node_path(marked[i]), .is_prefix = marked[i]->is_directory};
    return count;
}

void view_keys_reveal(struct view *view, struct bytes key, bool is_revealed)
{
    buf_clear(&keys_of(view)->revealed);
    if (is_revealed && bytes_equal(buf_bytes(&keys_of(view)->detail.key), key))
        buf_append_bytes(&keys_of(view)->revealed, key);
}

static void keys_click(struct view *view, struct app *app, int x, int y)
{
    struct keys_view *keys = keys_of(view);
    struct panel table = keys->frame.table, pane = keys->pane.panel;
    int nth = y - table.y - 2;
    if (x >= pane.x && y >= pane.y && y < pane.y + pane.height) {
        keys->focus_value = keys->detail.state == KEY_DETAIL_THERE;
        return;
    }
    size_t at = keys->rows.top + (size_t)nth;
    if (nth < 0 || (size_t)nth >= keys->rows.height || at >= keyspace_row_count(keys->keyspace)) return;

    bool is_selected = at == keys->rows.selected && why_no_directory(view) == NULL;
    keys->focus_value = false;
    keys_forget_place(keys);
    move_by(view, (long)at - (long)keys->rows.selected);
    if (is_selected) run_enter(view, app);
}

static void keys_filter(struct view *view, const char *text)
{
    struct keys_view *keys = keys_of(view);
    const struct key_node *node = keys_selected_node(keys);
    /* When a search ends, its selected result stays selected. */
    if (node != NULL && keyspace_filter(keys->keyspace)[0] != 0 && text[0] == 0)
        keys_want(keys, key_node_path(node), node->is_directory, false);
    if (text[0] != 0) keys_end_narrowing(keys);
    keyspace_set_filter(keys->keyspace, text);
    if (text[0] != 0) keys->rows.selected = keys->rows.top = 0;
    memset(keys->widths, 0, sizeof(keys->widths));
}

/* After the end of a search, continues it on the server, because further results may be in closed
 * directories. */
static bool keys_find(struct view *view, const struct model *model, const char *text, bool forward)
{
    struct keys_view *keys = keys_of(view);
    (void)model;
    if (strcmp(keyspace_filter(keys->keyspace), text) != 0) {
        keys_filter(view, text);
        return true;
    }
    size_t count = keyspace_row_count(keys->keyspace);
    if (count == 0) return false;
    keys_forget_place(keys);
    keys->rows.selected = (keys->rows.selected + (forward ? 1 : count - 1)) % count;
    keys->has_moved = true;
    return true;
}

static const char *keys_filter_text(const struct view *view)
{
    return keyspace_filter(((const struct keys_view *)view)->keyspace);
}

/* ---- Requests ---- */

static bool keys_next_request(struct view *view, struct key_request *request)
{
    struct keys_view *keys = keys_of(view);
    if (!app_present(keys->view.app)->access.is_known) return false;
    keys_follow_cursor(keys);
    follow_access(keys);
    enum source source = deletion_next(&keys->deletion, request)   ? FROM_DELETION
                         : key_detail_next(&keys->detail, request) ? FROM_DETAIL
                                                                   : FROM_TREE;
    if (source == FROM_TREE && !keyspace_next(keys->keyspace, request)) source = FROM_LEASES;
    if (source == FROM_LEASES && !lease_times_next(&keys->leases, lease_clock(keys), request))
        source = FROM_CHANGES;
    if (source == FROM_CHANGES && !key_changes_next(&keys->changes, &app_present(view->app)->access, request))
        source = FROM_DELETED;
    if (source == FROM_DELETED && !last_deletion_next(&keys->deleted, request)) return false;
    request->id = request->id * SOURCES + source;
    return true;
}

static void take_detail(struct keys_view *keys, const struct key_answer *answer)
{
    uint32_t pressed = keys->early_key;
    key_detail_answer(&keys->detail, answer);
    if (pressed == INPUT_NONE || keys->detail.value_id != 0) return;

    keys->early_key = INPUT_NONE;
    keys_update_value(keys); /* the action may depend on whether the value is masked */
    if (app_may_ask(keys->view.app, &keys->view)) app_press(keys->view.app, pressed);
}

static void keys_answer(struct view *view, const struct key_answer *answer)
{
    struct keys_view *keys = keys_of(view);
    struct key_answer own = *answer;
    own.id = answer->id / SOURCES;
    enum source source = answer->id % SOURCES;
    if (source == FROM_DELETION) keys_handle_count(keys, &own);
    if (source == FROM_DETAIL) take_detail(keys, &own);
    if (source == FROM_LEASES) lease_times_answer(&keys->leases, &own);
    if (source == FROM_CHANGES) key_changes_answer(&keys->changes, &app_present(view->app)->access, &own);
    if (source == FROM_DELETED) last_deletion_answer(&keys->deleted, &own);
    if (source != FROM_TREE) return;
    if (own.is_archived && own.revision == keys->changes.revision) keys->is_archived = true;
    struct kept_row kept = keep_row(keys);
    follow_access(keys);
    keyspace_answer(keys->keyspace, &own);
    restore_row(keys, &kept);
}

/* A tree of the past stays as it is, and is not read again, so it outlives a compaction. */
static void follow_changes(struct keys_view *keys, const struct model *model)
{
    if (!keys_shows_past(keys)) {
        reload_tree(keys, model);
        return;
    }
    keys->listed = model->now;
    keys->listed_revision = model->revision;
    key_changes_refresh(&keys->changes);
}

static void keys_tick(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    const struct model *model = app_present(app);
    keys_follow_cursor(keys);
    bool is_cheap = keyspace_root(keys->keyspace)->count <= FOLLOWED_KEYS_MAX &&
                    keyspace_root(keys->keyspace)->count >= 0 && keyspace_filter(keys->keyspace)[0] == 0;
    if (is_cheap && model->revision != keys->listed_revision && !keyspace_is_busy(keys->keyspace) &&
        model->now - keys->listed >= FOLLOW_SECONDS * SECOND && !keys_picks_version(keys))
        follow_changes(keys, model);
    /* A change starts the history anew, so it must wait while that is being read or a version is being picked. */
    if (!keys_picks_version(keys) && key_detail_completeness(&keys->detail).state != COMPLETENESS_READING)
        key_detail_refresh(&keys->detail);
    struct kept_row kept = keep_row(keys);
    if (app_present(app)->members_up > 0) keyspace_retry(keys->keyspace);
    restore_row(keys, &kept);
}

static void keys_note(struct view *view, const struct model *model)
{
    (void)model;
    if (!app_has_open(view->app, view->type)) last_deletion_clear(&keys_of(view)->deleted);
}

static void keys_init(struct view *view, struct app *app)
{
    keys_of(view)->keyspace = keyspace_new(&app_present(app)->access);
    keyspace_set_row_writer(keys_of(view)->keyspace, keys_write_row, view);
    keys_of(view)->values = app_values(app);
    view->pane = &keys_of(view)->pane;
}

static void keys_deinit(struct view *view)
{
    struct keys_view *keys = keys_of(view);
    keyspace_free(keys->keyspace);
    deletion_clear(&keys->deletion);
    key_detail_deinit(&keys->detail);
    key_changes_deinit(&keys->changes);
    last_deletion_clear(&keys->deleted);
    value_pane_deinit(&keys->lines);
    pane_deinit(&keys->pane);
    buf_deinit(&keys->revealed);
    buf_deinit(&keys->prefix);
    buf_deinit(&keys->wanted.path);
    buf_deinit(&keys->change_key);
    buf_deinit(&keys->export_operands);
    buf_deinit(&keys->unsaved_edit);
    buf_deinit(&keys->unsaved[0]);
    buf_deinit(&keys->unsaved[1]);
    buf_deinit(&keys->unsaved[2]);
}

const struct view_type view_keys = {
    .name = "keys",
    .help = "browse the keys",
    .size = sizeof(struct keys_view),
    VIEW_BINDINGS(bindings),
    .legend = "KEY\ta key, or a prefix that ends in / and stands for the keys below it\n"
              "LEASE LEFT\tthe time until the key's lease ends and deletes it, unless it is renewed\n"
              "TOTAL\tthe bytes of the keys and values, with their history; U shows the parts\n"
              "KEYS\tthe number of keys with the prefix\n"
              "SINCE THEN\tafter @: what has been added, changed or deleted between then and now\n"
              "a yellow name\tis marked\n",
    .completeness = keys_completeness,
    .init = keys_init,
    .deinit = keys_deinit,
    .enter = keys_enter,
    .reload = run_reload,
    .tick = keys_tick,
    .note = keys_note,
    .layout = keys_layout,
    .draw = keys_draw,
    .click = keys_click,
    .move = move_by,
    .page = page_size,
    .foremost_keys = foremost_keys,
    .inner_bindings = history_bindings,
    .wheel_rows = 3,
    .where = keys_where,
    .go = keys_go,
    .marked = keys_marked,
    .has_marks = keys_has_marks,
    .back = keys_back,
    .filter = keys_filter,
    .filter_text = keys_filter_text,
    .find = keys_find,
    .next_request = keys_next_request,
    .answer = keys_answer,
};
