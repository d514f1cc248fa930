/* The keys as a tree, and the value of the selected key beside it. */
#include "api/keys.h"
#include "base/duration.h"
#include "shell/present/value_text.h"
#include "tools/triage/units.h"
#include "tui/app/sheet.h"
#include "tui/data/fetch_status.h"
#include "tui/views/deleted.h"
#include "tui/views/field.h"
#include "tui/views/keys_internal.h"
#include "tui/views/sizes.h"
#include "tui/views/value_viewer.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    BOTH_PANES_WIDTH = 60,         /* narrower terminals show one pane at a time */
    SIZES_KEYS_MAX = 200 * 1000,   /* more keys are summed up only when the user asks for it */
    SIZES_REST = 20,               /* times as long as the sums took, before they are asked for again */
    FOLLOWED_KEYS_MAX = 10 * 1000, /* a larger tree is listed again only when the user asks for it */
    FOLLOW_SECONDS = 3,
    WANTED_ROUNDS_MAX = 30, /* pages */
};

/* Each source numbers its requests itself, so the ids are interleaved. */
enum source { FROM_TREE, FROM_DETAIL, FROM_DELETION, SOURCES };

static const struct key_row *selected_row(const struct keys_view *keys)
{
    /* Rows may have disappeared since the last layout. */
    if (keys->rows.selected >= keyspace_row_count(keys->keyspace)) return NULL;
    return keyspace_row(keys->keyspace, keys->rows.selected);
}

struct key_node *keys_selected_node(const struct keys_view *keys)
{
    const struct key_row *row = selected_row(keys);
    return row == NULL || row->kind != KEY_ROW_NODE ? NULL : row->node;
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

static void follow_selection(struct keys_view *keys)
{
    const struct key_node *node = keys_selected_node(keys);
    if (node == NULL || node->is_directory)
        key_detail_select_nothing(&keys->detail);
    else
        key_detail_select(&keys->detail, key_node_path(node));
    if (node == NULL || !bytes_equal(key_node_path(node), buf_bytes(&keys->revealed)))
        buf_clear(&keys->revealed);
}

static struct value_options value_options_of(const struct keys_view *keys)
{
    struct value_options options = keys->values;
    options.shows_secrets |= keys->revealed.size > 0;
    return options;
}

/* ---- Going to a key ---- */

static void set_root(struct keys_view *keys, struct bytes prefix)
{
    keyspace_set_root(keys->keyspace, prefix);
    keys->wants_sizes = true;
    keys->rows.selected = keys->rows.top = 0;
    keys->focus_value = false;
}

static void open_prefix(struct keys_view *keys, struct bytes prefix)
{
    buf_clear(&keys->prefix);
    buf_append_bytes(&keys->prefix, prefix);
    set_root(keys, prefix);
}

static void end_narrowing(struct keys_view *keys)
{
    buf_clear(&keys->wanted);
    if (keyspace_root(keys->keyspace)->path_size != keys->prefix.size)
        set_root(keys, buf_bytes(&keys->prefix));
}

static void want(struct keys_view *keys, struct bytes path, bool is_directory, bool may_narrow)
{
    struct buf copy = {0};
    buf_append_bytes(&copy, path);
    buf_deinit(&keys->wanted);
    keys->wanted = copy;
    keys->wants_directory = is_directory;
    keys->may_narrow = may_narrow;
    keys->wanted_rounds = 0;
}

/* Opens the directories that lead to the wanted path as they are loaded. */
static void approach_wanted(struct keys_view *keys)
{
    if (keys->wanted.size == 0) return;
    struct bytes path = buf_bytes(&keys->wanted);
    size_t at = keyspace_reveal(keys->keyspace, path, keys->wants_directory);
    bool is_lost = at == SIZE_MAX && !keyspace_load_towards(keys->keyspace, path);
    if (at == SIZE_MAX && !is_lost && keys->wanted_rounds++ < WANTED_ROUNDS_MAX) return;
    if (at == SIZE_MAX && !is_lost && keys->may_narrow) set_root(keys, path);
    if (at != SIZE_MAX) keys->rows.selected = at;
    buf_clear(&keys->wanted);
}

void view_keys_show(struct view *view, struct bytes key)
{
    struct keys_view *keys = keys_of(view);
    keyspace_set_filter(keys->keyspace, "");
    end_narrowing(keys);
    if (!bytes_starts_with(key, buf_bytes(&keys->prefix))) open_prefix(keys, BYTES_EMPTY);
    keys->focus_value = false;
    want(keys, key, false, true);
}

static struct place where(const struct view *view)
{
    const struct keys_view *keys = (const struct keys_view *)view;
    const struct key_node *node = keys_selected_node(keys);
    return (struct place){&view_keys, buf_bytes(&keys->prefix),
                          node != NULL ? key_node_path(node) : BYTES_EMPTY, .top = keys->rows.top,
                          .is_prefix = node != NULL && node->is_directory};
}

static void go(struct view *view, struct app *app, struct place place)
{
    (void)app;
    if (!bytes_equal(place.scope, buf_bytes(&keys_of(view)->prefix))) open_prefix(keys_of(view), place.scope);
    if (place.id.size > 0) view_keys_show(view, place.id);
}

/* ---- Layout ---- */

/* What was listed with other permissions, or is being listed, is void. */
static void follow_access(struct keys_view *keys)
{
    uint64_t generation = app_model(keys->view.app)->access.generation;
    if (keys->access_generation != generation) keyspace_reload(keys->keyspace);
    keys->access_generation = generation;
}

struct completeness keys_completeness(const struct view *view, const struct model *model)
{
    const struct keys_view *keys = (const struct keys_view *)view;
    struct completeness tree = keyspace_completeness(keys->keyspace, model->revision, model->now);
    struct completeness history = key_detail_completeness(&keys->detail);
    return fetch_status_replicated(model, history.state != COMPLETENESS_COMPLETE ? history : tree);
}

static bool picks_version(const struct keys_view *keys)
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

/* Appends a fact to the last line, or to a new one if it would be cut there. */
__attribute__((format(printf, 2, 3))) static void add_fact(struct keys_view *keys, const char *format, ...)
{
    char fact[MODEL_TEXT];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(fact, sizeof(fact), format, arguments);
    va_end(arguments);
    const char *all = buf_string(&keys->facts), *last = strrchr(all, '\n');
    size_t used = strlen(last == NULL ? all : last + 1);
    bool fits = used + 2 + strlen(fact) <= (size_t)keys->value_width;
    buf_printf(&keys->facts, "%s%s", used == 0 ? "" : fits ? "  " : "\n", fact);
}

static void write_facts(struct keys_view *keys, const struct model *model)
{
    const struct key_detail *detail = &keys->detail;
    int64_t age = detail->answered == 0 ? -1 : model->now - detail->answered;
    buf_clear(&keys->facts);
    if (detail->failure != NULL) {
        add_fact(keys, "? %s%s(%s)", age < 0 ? "" : units_age(age).text, age < 0 ? "" : " ", detail->failure);
    } else if (detail->state == KEY_DETAIL_THERE) {
        add_fact(keys, "%s %s", buf_string(&keys->lines.label),
                 units_bytes((double)detail->now.value.size).text);
        add_fact(keys, "rev %s", units_grouped(detail->now.mod_revision).text);
        add_fact(keys, "version %" PRId64, detail->now.version);
    } else {
        add_fact(keys, "%s", detail->state == KEY_DETAIL_GONE ? "this key no longer exists" : "?");
    }
    buf_append_byte(&keys->facts, '\n');
    if (detail->state == KEY_DETAIL_THERE) {
        if (detail->now.lease != 0) add_fact(keys, "lease %" PRIx64, (uint64_t)detail->now.lease);
        add_fact(keys, "created rev %s", units_grouped(detail->now.create_revision).text);
        const struct size_row *size = key_sizes_find(keys_sizes(keys), buf_bytes(&detail->key), false);
        if (keys->with_history)
            add_fact(keys, "history");
        else if (size != NULL) /* the number in the tree */
            add_fact(keys, "%s with history", units_bytes((double)usage_size(&size->usage)).text);
    }
    keys->pane_header = 3; /* the key, the last line of facts, and a rule */
    for (size_t i = 0; i < keys->facts.size; i++) keys->pane_header += keys->facts.data[i] == '\n';
    buf_append_byte(&keys->facts, '\n');
}

static void keys_layout(struct view *view, const struct model *model, int width, int height)
{
    struct keys_view *keys = keys_of(view);
    int rows = height > KEYS_HEADER ? height - KEYS_HEADER : 1;
    bool both = width >= BOTH_PANES_WIDTH && !(keys->focus_value && keys->with_history);
    follow_access(keys);
    keys->tree_width = both ? (width - 1) / 2 : keys->focus_value ? 0 : width;
    keys->value_x = both ? keys->tree_width + 2 : 1;
    keys->value_width = both ? width - keys->value_x : keys->focus_value ? width - 1 : 0;
    approach_wanted(keys);
    selection_fit(&keys->rows, keyspace_row_count(keys->keyspace), (size_t)rows);
    size_t visible = keys->tree_width > 0 ? keys->rows.height : 0;
    if (keyspace_set_visible(keys->keyspace, keys->rows.top, visible, keys->has_moved))
        keys->has_moved = false;
    follow_selection(keys);
    ask_for_sizes(keys, model->now);
    const struct value_look look = {keys->value_width, value_options_of(keys), app_glyphs(view->app)};
    value_pane_update(&keys->lines, &keys->detail, &look);
    write_facts(keys, model);
    text_box_fit(&keys->lines.box, rows > keys->pane_header ? (size_t)(rows - keys->pane_header) : 1);
    if (picks_version(keys))
        show_version(keys);
    else
        keys->version = 0;
    view->tells_completeness =
        keys_is_empty(keys) && keys_completeness(view, model).state != COMPLETENESS_COMPLETE;
}

/* ---- Keys: moving ---- */

static void move_by(struct view *view, long rows)
{
    struct keys_view *keys = keys_of(view);
    if (picks_version(keys)) {
        keys->version = (long)keys->version + rows < 0 ? 0 : (size_t)((long)keys->version + rows);
        return;
    }
    if (keys->focus_value) {
        text_box_scroll(&keys->lines.box, rows);
        return;
    }
    selection_move(&keys->rows, rows);
    keys->has_moved = true;
    buf_clear(&keys->wanted);
}

static long page_size(const struct view *view)
{
    const struct keys_view *keys = (const struct keys_view *)view;
    enum { VERSION_ROWS = 3 };
    if (picks_version(keys)) return (long)keys->lines.box.height / VERSION_ROWS + 1;
    return (long)(keys->focus_value ? keys->lines.box.height : keys->rows.height);
}

static void run_pane(struct view *view, struct app *app)
{
    (void)app;
    keys_of(view)->focus_value = !keys_of(view)->focus_value;
}

static void run_view(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    const struct key_version *shown = key_detail_version(&keys->detail, keys->version);
    value_viewer_open(app,
                      &(struct viewer_start){.key = buf_bytes(&keys->detail.key),
                                             .revision = picks_version(keys) ? shown->mod_revision : 0,
                                             .shown = shown,
                                             .before = key_detail_version(&keys->detail, keys->version + 1),
                                             .shows_diff = keys->with_history,
                                             .search = keyspace_searches_values(keys->keyspace)
                                                           ? keyspace_filter(keys->keyspace)
                                                           : NULL,
                                             .values = value_options_of(keys)});
}

static void run_enter(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    struct key_node *node = keys_selected_node(keys);
    if (node == NULL || (node->is_directory && keys->focus_value)) return;
    if (node->is_directory)
        keyspace_open(keys->keyspace, node, !node->is_open);
    else if (keys->with_history && !keys->focus_value)
        keys->focus_value = true;
    else
        run_view(view, app);
}

/* Opens a directory or enters it. On a key it does nothing, so that the tree keeps the focus. */
static void run_right(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    struct key_node *node = keys_selected_node(keys);
    if (keys->focus_value || node == NULL || !node->is_directory) return;
    if (node->is_open)
        selection_move(&keys->rows, 1);
    else
        run_enter(view, app);
}

/* Leaves the value pane, closes an open directory, or moves up to the parent. */
static void run_left(struct view *view, struct app *app)
{
    (void)app;
    struct keys_view *keys = keys_of(view);
    struct key_node *node = keys_selected_node(keys);
    const struct key_row *row = selected_row(keys);
    if (keys->focus_value) {
        keys->focus_value = false;
    } else if (node != NULL && node->is_directory && node->is_open) {
        keyspace_open(keys->keyspace, node, false);
    } else if (row != NULL) {
        const struct key_node *parent = row->kind == KEY_ROW_NODE ? row->node->parent : row->node;
        size_t at = parent == NULL || parent->parent == NULL
                        ? SIZE_MAX
                        : keyspace_find(keys->keyspace, key_node_path(parent), true);
        if (at != SIZE_MAX) keys->rows.selected = at;
    }
}

/* ---- Keys: looking ---- */

static void run_history(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    if (keys->detail.state == KEY_DETAIL_NONE) {
        app_message(app, MODEL_NOTE, "select a key to see its history");
        return;
    }
    keys->with_history = !keys->with_history;
    key_detail_want_history(&keys->detail, keys->with_history);
}

static void run_reveal(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    if (keys->revealed.size > 0)
        buf_clear(&keys->revealed);
    else if (keys->lines.is_masked)
        buf_append_bytes(&keys->revealed, buf_bytes(&keys->detail.key));
    else
        app_message(app, MODEL_NOTE, "nothing is masked here");
}

static void run_sizes(struct view *view, struct app *app)
{
    const struct key_node *node = keys_selected_node(keys_of(view));
    if (node == NULL || !node->is_open)
        node = node != NULL ? node->parent : keyspace_root(keys_of(view)->keyspace);
    view_sizes_show(app_view(app, &view_sizes), app, key_node_path(node));
    app_open(app, &view_sizes);
}

static void run_fold(struct view *view, struct app *app)
{
    bool *shows = &keys_of(view)->values.shows_managed_fields;
    *shows = !*shows;
    app_message(app, MODEL_NOTE, "managed fields are %s", *shows ? "shown" : "folded");
}

/* Closes the history first, then the value pane, then a prefix that is looked at alone. */
static bool keys_back(struct view *view)
{
    struct keys_view *keys = keys_of(view);
    bool was_open = keys->with_history || keys->focus_value;
    if (keys->with_history)
        key_detail_want_history(&keys->detail, keys->with_history = false);
    else
        keys->focus_value = false;
    if (was_open || keyspace_filter(keys->keyspace)[0] != 0 || keyspace_root(keys->keyspace)->path_size == 0)
        return was_open;
    open_prefix(keys, BYTES_EMPTY);
    return true;
}

static void reload_tree(struct keys_view *keys, const struct model *model)
{
    struct kept_row kept = keep_row(keys);
    keys->listed = model->now;
    keys->listed_revision = model->revision;
    keyspace_reload(keys->keyspace);
    keys->wants_sizes = true;
    restore_row(keys, &kept);
}

static void run_reload(struct view *view, struct app *app)
{
    reload_tree(keys_of(view), app_model(app));
    key_detail_refresh(&keys_of(view)->detail);
}

static void take_prefix(struct view *view, struct app *app, const char *const *answers)
{
    open_prefix(keys_of(view), field_bytes(app, answers[0]));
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
    end_narrowing(keys);
    keyspace_search_values(keys->keyspace, answers[0], &keys->values);
    keys->rows.selected = keys->rows.top = 0;
    keys->focus_value = false;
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

static void run_copy(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    const struct key_node *node = keys_selected_node(keys);
    if (keys->detail.state == KEY_DETAIL_THERE) {
        const struct value_options options = value_options_of(keys);
        value_viewer_copy(app, buf_bytes(&keys->detail.key), key_detail_version(&keys->detail, keys->version),
                          &options);
    } else if (node != NULL) {
        app_copy(app, key_node_path(node), "the prefix");
    }
}

static void run_copy_key(struct view *view, struct app *app)
{
    const struct key_node *node = keys_selected_node(keys_of(view));
    if (node == NULL) return;
    app_copy(app, key_node_path(node), "the key");
}

/* ---- Keys: several, and what is made of them ---- */

static void run_mark(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    struct key_node *node = keys_selected_node(keys);
    (void)app;
    if (node == NULL) return;
    keyspace_mark(keys->keyspace, node, !node->is_marked);
    move_by(view, 1);
}

static void run_transaction(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    struct view *form = app_view(app, &view_transaction);
    const struct key_node *marked[KEYS_MARKED_MAX];
    size_t count = keyspace_marked(keys->keyspace, marked, KEYS_MARKED_MAX);
    if (count > KEYS_MARKED_MAX) count = KEYS_MARKED_MAX;
    if (count == 0 && keys_selected_node(keys) != NULL) marked[count++] = keys_selected_node(keys);
    view_transaction_clear(form);
    for (size_t i = 0; i < count; i++)
        view_transaction_add(form, key_node_path(marked[i]), marked[i]->is_directory);
    app_open(app, &view_transaction);
}

static void run_watch(struct view *view, struct app *app)
{
    const struct key_node *node = keys_selected_node(keys_of(view));
    if (node == NULL) {
        app_open(app, &view_watches);
        return;
    }
    struct bytes key = key_node_path(node);
    app_watch(app, key, node->is_directory ? key_prefix_end(key, app_scratch(app)) : BYTES_EMPTY);
}

static void run_deleted(struct view *view, struct app *app)
{
    view_deleted_open(app, buf_bytes(&keys_of(view)->prefix));
}

/* Only a key has a value and a history, not a prefix. */
static const char *hint(const struct view *view, const struct model *model, const struct binding *binding)
{
    const struct keys_view *keys = (const struct keys_view *)view;
    const struct key_node *node = keys_selected_node(keys);
    (void)model;
    if (binding->run == run_reveal)
        return keys->revealed.size > 0 ? "mask" : keys->lines.is_masked ? binding->label : NULL;
    bool needs_key = binding->run == run_history || binding->run == keys_revert || binding->run == keys_edit;
    if (needs_key && (node == NULL || node->is_directory)) return NULL;
    bool needs_row = binding->run == run_enter || binding->run == keys_delete ||
                     binding->run == keys_rename || binding->run == keys_duplicate ||
                     binding->run == run_copy || binding->run == run_mark;
    return node == NULL && needs_row ? NULL : binding->label;
}

static const struct binding bindings[] = {
    {{'V'},
     "V",
     "reveal",
     "show the values of this Secret, until another key is selected",
     BINDING_BOTTOM,
     .run = run_reveal},
    {{'h'},
     "h",
     "history",
     "show the key's earlier values instead of its value",
     BINDING_BOTTOM,
     .run = run_history},
    LIST_ADD("create a new key with a value (put)", BINDING_CHANGES, keys_add),
    LIST_EDIT("edit the value in $EDITOR; shows the diff and asks first", BINDING_CHANGES, keys_edit),
    LIST_DELETE("delete", "delete the key, the whole prefix, or the marked keys; asks first", BINDING_CHANGES,
                keys_delete),
    LIST_COPY("copy the value to the terminal's clipboard", run_copy),
    {.label = "rename",
     .help = "move the key or the prefix to a new name",
     .flags = BINDING_CHANGES,
     .run = keys_rename},
    {.label = "duplicate",
     .help = "copy the key or the prefix to a new name",
     .flags = BINDING_CHANGES,
     .run = keys_duplicate},
    {{'b'},
     "b",
     "revert",
     "restore an earlier value of the key; shows the diff and asks first",
     BINDING_BOTTOM | BINDING_CHANGES,
     .run = keys_revert},
    {{INPUT_ENTER},
     "Enter",
     "open",
     "open or close a prefix; show a value on the whole screen; in a history, pick a version",
     BINDING_BOTTOM,
     .run = run_enter},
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
     BINDING_BOTTOM,
     .run = run_watch},
    {{'T'},
     "T",
     "txn",
     "write a transaction, prefilled from the marked keys or the selected one",
     BINDING_BOTTOM | BINDING_CHANGES,
     .run = run_transaction},
    {{' ', INPUT_INSERT}, "Space", "mark", "mark it, for x and T", BINDING_BOTTOM, .run = run_mark},
    {{'U'},
     "U",
     "sizes",
     "list this level by size, with history and growth, as ncdu does",
     BINDING_BOTTOM,
     .run = run_sizes},
    {{INPUT_TAB}, "Tab", "next", "switch between the tree and the value", BINDING_BOTTOM, .run = run_pane},
    {{'o'},
     "o",
     "prefix",
     "show only the keys with one prefix (empty: all)",
     BINDING_BOTTOM | BINDING_ANYWHERE,
     .run = run_open_prefix},
    {{'X'},
     "X",
     "deleted",
     "list the deleted keys, to restore one (bring back)",
     BINDING_BOTTOM | BINDING_ANYWHERE,
     .run = run_deleted},
    {{INPUT_F(5), INPUT_CONTROL('R')},
     "F5 ^R",
     "reload",
     "reload the keys and their counts",
     0,
     .run = run_reload},
    {{'F'}, "F", "fold", "show or fold the managed fields of Kubernetes objects", 0, .run = run_fold},
    {{'Y'}, "Y", "copy key", "copy the key itself", 0, .run = run_copy_key},
    {{INPUT_RIGHT}, "Right", "open", "open a prefix, or go into it", 0, .run = run_right},
    {{INPUT_LEFT},
     "Left",
     "close",
     "close a prefix, go to its parent, or leave the value",
     0,
     .run = run_left},
    VIEW_MOVES,
};

void view_keys_press(struct view *view, struct app *app, struct bytes key, uint32_t pressed)
{
    struct keys_view *keys = keys_of(view);
    if (keys->detail.state == KEY_DETAIL_NONE || !bytes_equal(buf_bytes(&keys->detail.key), key)) {
        view_keys_show(view, key);
        app_message(app, MODEL_NOTE, "here is the key as it is now: press %c again", (char)pressed);
        return;
    }
    keyspace_unmark_all(keys->keyspace);
    key_detail_want_history(&keys->detail, keys->with_history = false);
    keys->version = 0;
    for (size_t i = 0; i < sizeof(bindings) / sizeof(bindings[0]); i++)
        if (bindings[i].keys[0] == pressed) bindings[i].run(view, app);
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
    if (y < KEYS_HEADER) return;
    if (keys->tree_width == 0 || (x > keys->tree_width && keys->value_width > 0)) {
        keys->focus_value = true;
        return;
    }
    size_t at = keys->rows.top + (size_t)(y - KEYS_HEADER);
    keys->focus_value = false;
    if (at >= keyspace_row_count(keys->keyspace)) return;
    bool again = at == keys->rows.selected;
    keys->has_moved = true;
    keys->rows.selected = at;
    const struct key_node *node = keys_selected_node(keys);
    if (again && node != NULL && node->is_directory) run_enter(view, app);
}

static void keys_filter(struct view *view, const char *text)
{
    struct keys_view *keys = keys_of(view);
    const struct key_node *node = keys_selected_node(keys);
    /* When a search ends, its selected result stays selected. */
    if (node != NULL && keyspace_filter(keys->keyspace)[0] != 0 && text[0] == 0)
        want(keys, key_node_path(node), node->is_directory, false);
    if (text[0] != 0) end_narrowing(keys);
    keyspace_set_filter(keys->keyspace, text);
    if (text[0] != 0) keys->rows.selected = keys->rows.top = 0;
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
    if (!app_model(keys->view.app)->access.is_known) return false;
    follow_access(keys);
    enum source source = deletion_next(&keys->deletion, request)   ? FROM_DELETION
                         : key_detail_next(&keys->detail, request) ? FROM_DETAIL
                                                                   : FROM_TREE;
    if (source == FROM_TREE && !keyspace_next(keys->keyspace, request)) return false;
    request->id = request->id * SOURCES + source;
    return true;
}

static void keys_answer(struct view *view, const struct key_answer *answer)
{
    struct keys_view *keys = keys_of(view);
    struct key_answer own = *answer;
    own.id = answer->id / SOURCES;
    enum source source = answer->id % SOURCES;
    if (source == FROM_DELETION) keys_take_count(keys, &own);
    if (source == FROM_DETAIL) key_detail_answer(&keys->detail, &own);
    if (source != FROM_TREE) return;
    struct kept_row kept = keep_row(keys);
    follow_access(keys);
    keyspace_answer(keys->keyspace, &own);
    restore_row(keys, &kept);
}

static void keys_tick(struct view *view, struct app *app)
{
    struct keys_view *keys = keys_of(view);
    const struct model *model = app_model(app);
    bool is_cheap = keyspace_root(keys->keyspace)->count <= FOLLOWED_KEYS_MAX &&
                    keyspace_root(keys->keyspace)->count >= 0 && keyspace_filter(keys->keyspace)[0] == 0;
    if (is_cheap && model->revision != keys->listed_revision && !keyspace_is_busy(keys->keyspace) &&
        model->now - keys->listed >= FOLLOW_SECONDS * SECOND && !picks_version(keys))
        reload_tree(keys, model);
    /* A change starts the history anew, so it must wait while that is being read or a version is being picked. */
    if (!picks_version(keys) && key_detail_completeness(&keys->detail).state != COMPLETENESS_READING)
        key_detail_refresh(&keys->detail);
    struct kept_row kept = keep_row(keys);
    if (app_model(app)->members_up > 0) keyspace_retry(keys->keyspace);
    restore_row(keys, &kept);
}

static void keys_init(struct view *view, struct app *app)
{
    keys_of(view)->keyspace = keyspace_new(&app_model(app)->access);
    keys_of(view)->values = app_values(app);
}

static void keys_deinit(struct view *view)
{
    struct keys_view *keys = keys_of(view);
    keyspace_free(keys->keyspace);
    deletion_clear(&keys->deletion);
    key_detail_deinit(&keys->detail);
    value_pane_deinit(&keys->lines);
    buf_deinit(&keys->facts);
    buf_deinit(&keys->revealed);
    buf_deinit(&keys->prefix);
    buf_deinit(&keys->wanted);
    buf_deinit(&keys->change_key);
    buf_deinit(&keys->unsaved_edit);
    buf_deinit(&keys->unsaved[0]);
    buf_deinit(&keys->unsaved[1]);
}

const struct view_type view_keys = {
    .name = "keys",
    .keys = {'K', INPUT_F(2)},
    .shown = "K F2",
    .help = "browse the keys",
    .size = sizeof(struct keys_view),
    VIEW_BINDINGS(bindings),
    .completeness = keys_completeness,
    .init = keys_init,
    .deinit = keys_deinit,
    .enter = run_reload,
    .reload = run_reload,
    .tick = keys_tick,
    .layout = keys_layout,
    .draw = keys_draw,
    .click = keys_click,
    .hint = hint,
    .move = move_by,
    .page = page_size,
    .wheel_rows = 3,
    .where = where,
    .go = go,
    .back = keys_back,
    .filter = keys_filter,
    .filter_text = keys_filter_text,
    .find = keys_find,
    .next_request = keys_next_request,
    .answer = keys_answer,
};
