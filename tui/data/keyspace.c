#include "tui/data/keyspace.h"

#include "api/message.h"
#include "base/array.h"
#include "base/duration.h"
#include "base/memory.h"
#include "tools/triage/units.h"
#include "tui/data/filter.h"
#include "tui/data/value_paint.h"

#include <assert.h>
#include <stdlib.h>

/* For this long, a listing still counts as complete although the cluster has changed. */
#define LISTING_FRESH_TIME (10 * SECOND)

/* A search in values fetches VALUES_FETCH_FIRST keys at first, and then adapts the number, up to
 * VALUES_FETCH_MAX, so that an answer has about VALUES_FETCH_BYTES. */
enum { VALUES_FETCH_FIRST = 16, VALUES_FETCH_MAX = 500, VALUES_FETCH_BYTES = 512 * 1024 };

/* A row of the tree as it was when a search began. */
struct seen_row {
    struct bytes path, text;
    bool is_directory;
};

struct keyspace {
    const struct access *access;
    struct key_node *root;
    struct key_node *found; /* the node whose children the search has found; NULL: no search is running */
    size_t searched;
    size_t marked;
    struct key_row *rows; /* the tree as a flat list; out of date while is_dirty is set */
    size_t row_count, row_capacity;
    bool is_dirty;
    size_t visible_first, visible_count;
    size_t node_count;
    size_t in_flight;
    uint64_t next_id;
    int64_t revision;
    bool has_lost_marks;   /* a marked node has been dropped */
    int64_t past_revision; /* at which the keys are read; 0: the present */
    char *filter;
    struct filter *matcher;
    struct value_options values;
    int64_t values_fetch;
    bool in_values;       /* the filter applies to values instead of paths */
    struct buf range_end; /* range end of the last request */
    struct buf reopened;  /* the directories to open as they load, from keyspace_reopen */

    void (*write_row)(void *context, const struct key_node *node, struct buf *out);
    void *row_context;
    struct arena *seen_arena;
    struct seen_row *seen; /* the rows when the search began, in the order of the tree */
    size_t seen_count;
};

/* ---- Nodes ---- */

static struct key_node *node_new(struct keyspace *keyspace, struct key_node *parent, struct bytes path,
                                 size_t name_at, bool is_directory)
{
    struct key_node *node = mem_zalloc(1, sizeof(*node));
    node->parent = parent;
    node->path = mem_dup(path.data == NULL ? (const uint8_t *)"" : path.data, path.size);
    node->path_size = path.size;
    node->name_at = name_at;
    node->is_directory = is_directory;
    node->count = -1;
    node->wanted = KEYSPACE_PAGE;
    buf_append_bytes(&node->resume, path);
    keyspace->node_count++;
    return node;
}

static void node_free(struct keyspace *keyspace, struct key_node *node)
{
    for (size_t i = 0; i < node->child_count; i++) node_free(keyspace, node->children[i]);
    if (node->count_id != 0) keyspace->in_flight--;
    if (node->list_id != 0) keyspace->in_flight--;
    if (node->is_marked) keyspace->marked--;
    keyspace->has_lost_marks |= node->is_marked;
    free(node->children);
    free(node->path);
    free(node->failure);
    buf_deinit(&node->resume);
    buf_deinit(&node->count_resume);
    keyspace->node_count--;
    free(node);
}

static struct key_node *root_new(struct keyspace *keyspace, struct bytes prefix)
{
    struct key_node *root = node_new(keyspace, NULL, prefix, 0, true);
    root->is_open = true;
    return root;
}

struct keyspace *keyspace_new(const struct access *access)
{
    struct keyspace *keyspace = mem_zalloc(1, sizeof(*keyspace));
    keyspace->root = root_new(keyspace, BYTES_EMPTY);
    keyspace->access = access;
    keyspace->filter = mem_strdup("");
    keyspace->is_dirty = true;
    return keyspace;
}

/* The directory whose children are shown as rows. */
static struct key_node *top(const struct keyspace *keyspace)
{
    return keyspace->found != NULL ? keyspace->found : keyspace->root;
}

static void end_search(struct keyspace *keyspace)
{
    if (keyspace->found != NULL) node_free(keyspace, keyspace->found);
    keyspace->found = NULL;
}

static void start_search(struct keyspace *keyspace)
{
    end_search(keyspace);
    keyspace->searched = 0;
    if (keyspace->matcher == NULL) return;
    keyspace->found = root_new(keyspace, key_node_path(keyspace->root));
    keyspace->root->count_is_old = true; /* recount: the search's progress is measured against the total */
    keyspace->found->wanted = KEYSPACE_SEARCH_PAGE;
    keyspace->values_fetch = VALUES_FETCH_FIRST;
}

void keyspace_free(struct keyspace *keyspace)
{
    if (keyspace == NULL) return;
    end_search(keyspace);
    node_free(keyspace, keyspace->root);
    free(keyspace->rows);
    free(keyspace->filter);
    filter_free(keyspace->matcher);
    buf_deinit(&keyspace->range_end);
    buf_deinit(&keyspace->reopened);
    arena_free(keyspace->seen_arena);
    free(keyspace);
}

void keyspace_set_root(struct keyspace *keyspace, struct bytes prefix)
{
    struct key_node *root = root_new(keyspace, prefix);
    node_free(keyspace, keyspace->root);
    keyspace->root = root;
    buf_clear(&keyspace->reopened);
    start_search(keyspace);
    keyspace->is_dirty = true;
    keyspace->visible_first = 0;
}

void keyspace_set_row_writer(struct keyspace *keyspace,
                             void (*write)(void *context, const struct key_node *node, struct buf *out),
                             void *context)
{
    keyspace->write_row = write;
    keyspace->row_context = context;
}

static void remember_rows(struct keyspace *keyspace)
{
    size_t count = keyspace_row_count(keyspace);
    arena_free(keyspace->seen_arena);
    struct arena *arena = keyspace->seen_arena = arena_new();
    keyspace->seen = arena_alloc(arena, (count + 1) * sizeof(*keyspace->seen));
    keyspace->seen_count = 0;
    for (const struct key_row *row = keyspace->rows; row != NULL && row < keyspace->rows + count; row++) {
        struct buf text = {0};
        if (row->kind != KEY_ROW_NODE) continue;
        keyspace->write_row(keyspace->row_context, row->node, &text);
        keyspace->seen[keyspace->seen_count++] =
            (struct seen_row){arena_copy(arena, key_node_path(row->node)), arena_take_bytes(arena, &text),
                              row->node->is_directory};
    }
}

static void search(struct keyspace *keyspace, const char *text, bool in_values)
{
    if (keyspace->found == NULL && keyspace->write_row != NULL) remember_rows(keyspace);
    buf_clear(&keyspace->reopened);
    keyspace->in_values = in_values;
    char *copy = mem_strdup(text);
    free(keyspace->filter);
    keyspace->filter = copy;
    filter_free(keyspace->matcher);
    keyspace->matcher = in_values ? filter_new_phrase(copy) : filter_new(copy);
    start_search(keyspace);
    keyspace->is_dirty = true;
}

void keyspace_set_filter(struct keyspace *keyspace, const char *text)
{
    if (strcmp(text, keyspace->filter) != 0) search(keyspace, text, false);
}

void keyspace_search_values(struct keyspace *keyspace, const char *text, const struct value_options *options)
{
    keyspace->values = *options;
    search(keyspace, text, text[0] != 0);
}

bool keyspace_searches_values(const struct keyspace *keyspace)
{
    return keyspace->in_values;
}

const char *keyspace_filter(const struct keyspace *keyspace)
{
    return keyspace->filter;
}

bool keyspace_is_busy(const struct keyspace *keyspace)
{
    return keyspace->in_flight > 0;
}

size_t keyspace_searched(const struct keyspace *keyspace)
{
    return keyspace->searched;
}

const struct key_node *keyspace_root(const struct keyspace *keyspace)
{
    return keyspace->root;
}

int64_t keyspace_revision(const struct keyspace *keyspace)
{
    return keyspace->revision;
}

/* ---- Rows ---- */

static void add_row(struct keyspace *keyspace, struct key_node *node, enum key_row_kind kind, unsigned depth)
{
    ARRAY_RESERVE(keyspace->rows, keyspace->row_capacity, keyspace->row_count + 1);
    keyspace->rows[keyspace->row_count++] = (struct key_row){.node = node, .kind = kind, .depth = depth};
}

static void add_rows(struct keyspace *keyspace, struct key_node *node, unsigned depth)
{
    for (size_t i = 0; i < node->child_count; i++) {
        struct key_node *child = node->children[i];
        add_row(keyspace, child, KEY_ROW_NODE, depth);
        if (child->is_directory && child->is_open) add_rows(keyspace, child, depth + 1);
    }
    if (node->failure != NULL)
        add_row(keyspace, node, KEY_ROW_FAILURE, depth);
    else if (!node->is_complete && !(node->was_complete && key_node_is_listing(node)))
        add_row(keyspace, node, KEY_ROW_MORE, depth);
}

static void flatten(struct keyspace *keyspace)
{
    if (!keyspace->is_dirty) return;
    keyspace->row_count = 0;
    add_rows(keyspace, top(keyspace), 0);
    keyspace->is_dirty = false;
}

size_t keyspace_row_count(struct keyspace *keyspace)
{
    flatten(keyspace);
    return keyspace->row_count;
}

const struct key_row *keyspace_row(struct keyspace *keyspace, size_t index)
{
    flatten(keyspace);
    assert(index < keyspace->row_count);
    return &keyspace->rows[index];
}

size_t keyspace_find(struct keyspace *keyspace, struct bytes path, bool is_directory)
{
    flatten(keyspace);
    for (size_t i = 0; i < keyspace->row_count; i++) {
        const struct key_row *row = &keyspace->rows[i];
        if (row->kind == KEY_ROW_NODE && row->node->is_directory == is_directory &&
            bytes_equal(key_node_path(row->node), path))
            return i;
    }
    return SIZE_MAX;
}

void keyspace_open(struct keyspace *keyspace, struct key_node *node, bool open)
{
    if (!node->is_directory || node->is_open == open) return;
    node->is_open = open;
    keyspace->is_dirty = true;
}

void keyspace_write_open(struct keyspace *keyspace, struct buf *out)
{
    flatten(keyspace);
    for (size_t i = 0; i < keyspace->row_count; i++) {
        const struct key_node *node = keyspace->rows[i].node;
        if (keyspace->rows[i].kind != KEY_ROW_NODE || !node->is_open) continue;
        buf_append(out, &node->path_size, sizeof(node->path_size));
        buf_append_bytes(out, key_node_path(node));
    }
}

static bool is_reopened(const struct keyspace *keyspace, const struct key_node *node)
{
    size_t size = 0;
    for (struct bytes rest = buf_bytes(&keyspace->reopened); rest.size > 0;
         rest = bytes_skip(rest, sizeof(size) + size)) {
        memcpy(&size, rest.data, sizeof(size));
        if (bytes_equal(bytes_of(rest.data + sizeof(size), size), key_node_path(node)))
            return node->is_directory;
    }
    return false;
}

static void reopen_children(struct keyspace *keyspace, struct key_node *node)
{
    for (size_t i = 0; i < node->child_count; i++) {
        node->children[i]->is_open = is_reopened(keyspace, node->children[i]);
        reopen_children(keyspace, node->children[i]);
    }
}

void keyspace_reopen(struct keyspace *keyspace, struct bytes written)
{
    buf_clear(&keyspace->reopened);
    buf_append_bytes(&keyspace->reopened, written);
    reopen_children(keyspace, top(keyspace));
    keyspace->is_dirty = true;
}

/* Directories that have not been listed yet are still waiting to be reopened. */
static bool is_any_listing(const struct key_node *node)
{
    bool is_listing = key_node_is_listing(node) || node->failure != NULL;
    for (size_t i = 0; node->is_open && i < node->child_count; i++)
        is_listing |= is_any_listing(node->children[i]);
    return is_listing;
}

void keyspace_set_revision(struct keyspace *keyspace, int64_t revision)
{
    struct buf open = {0};
    if (is_any_listing(top(keyspace))) buf_append_bytes(&open, buf_bytes(&keyspace->reopened));
    keyspace_write_open(keyspace, &open);
    keyspace->past_revision = revision;
    keyspace_set_root(keyspace, key_node_path(keyspace->root));
    keyspace_reopen(keyspace, buf_bytes(&open));
    buf_deinit(&open);
}

/* The directory below `node`, open or closed, that contains the path. */
static struct key_node *child_towards(const struct key_node *node, struct bytes path, bool is_directory)
{
    for (size_t i = 0; i < node->child_count; i++) {
        struct key_node *child = node->children[i];
        if (child->is_directory && child->path_size + is_directory <= path.size &&
            bytes_starts_with(path, key_node_path(child)))
            return child;
    }
    return NULL;
}

size_t keyspace_reveal(struct keyspace *keyspace, struct bytes path, bool is_directory)
{
    struct key_node *node = top(keyspace);
    while ((node = child_towards(node, path, is_directory)) != NULL) keyspace_open(keyspace, node, true);
    return keyspace_find(keyspace, path, is_directory);
}

bool keyspace_load_towards(struct keyspace *keyspace, struct bytes path, bool is_directory)
{
    struct key_node *node = top(keyspace), *next;
    while ((next = child_towards(node, path, is_directory)) != NULL) node = next;
    if (node->is_complete || node->failure != NULL) return false;
    if (bytes_compare(buf_bytes(&node->resume), path) > 0) return false;
    if (node->list_id == 0 && node->wanted <= node->child_count)
        node->wanted = node->child_count + KEYSPACE_PAGE;
    return true;
}

void keyspace_mark(struct keyspace *keyspace, struct key_node *node, bool marked)
{
    if (node->is_marked == marked) return;
    node->is_marked = marked;
    if (marked)
        keyspace->marked++;
    else
        keyspace->marked--;
}

static void unmark(struct keyspace *keyspace, struct key_node *node)
{
    keyspace_mark(keyspace, node, false);
    for (size_t i = 0; i < node->child_count; i++) unmark(keyspace, node->children[i]);
}

bool keyspace_has_marks(const struct keyspace *keyspace)
{
    return keyspace->marked > 0 || keyspace->has_lost_marks;
}

void keyspace_unmark_all(struct keyspace *keyspace)
{
    keyspace->has_lost_marks = false;
    unmark(keyspace, keyspace->root);
    if (keyspace->found != NULL) unmark(keyspace, keyspace->found);
}

static void add_marked(const struct key_node *node, const struct key_node **marked, size_t max, size_t *count)
{
    if (node->is_marked && *count < max) marked[*count] = node;
    if (node->is_marked) ++*count;
    /* A marked directory includes everything in it. */
    for (size_t i = 0; i < node->child_count && !node->is_marked; i++)
        add_marked(node->children[i], marked, max, count);
}

size_t keyspace_marked(const struct keyspace *keyspace, const struct key_node **marked, size_t max)
{
    size_t count = 0;
    if (keyspace->marked > 0) add_marked(top(keyspace), marked, max, &count);
    return count;
}

bool keyspace_set_visible(struct keyspace *keyspace, size_t first, size_t count, bool may_page)
{
    keyspace->visible_first = first;
    keyspace->visible_count = count;
    flatten(keyspace);
    bool pages = false;
    for (size_t i = first; may_page && i < first + count && i < keyspace->row_count; i++) {
        struct key_node *node = keyspace->rows[i].node;
        if (keyspace->rows[i].kind != KEY_ROW_MORE || node->list_id != 0) continue;
        if (node->wanted > node->child_count) continue;
        node->wanted = node->child_count + (node == keyspace->found ? KEYSPACE_SEARCH_PAGE : KEYSPACE_PAGE);
        node->was_complete = false;
        pages = true;
    }
    return pages;
}

static void reload_node(struct keyspace *keyspace, struct key_node *node)
{
    node->count_is_old = true;
    node->count_failed = false;
    if (!node->is_directory) return;
    free(node->failure);
    node->failure = NULL;
    /* The answer to a listing that is under way would be outdated, so it is not awaited. */
    if (node->list_id != 0) keyspace->in_flight--;
    node->list_id = 0;
    if (node->count_id != 0) keyspace->in_flight--;
    node->count_id = 0;
    buf_clear(&node->count_resume);
    node->was_complete |= node->is_complete;
    node->is_complete = false;
    buf_clear(&node->resume);
    buf_append_bytes(&node->resume, key_node_path(node));
    if (node->wanted <= node->child_count) node->wanted = node->child_count + node->was_complete;
    for (size_t i = 0; i < node->child_count; i++) reload_node(keyspace, node->children[i]);
}

void keyspace_reload(struct keyspace *keyspace)
{
    reload_node(keyspace, keyspace->root);
    if (keyspace->found != NULL) reload_node(keyspace, keyspace->found);
    keyspace->searched = 0;
    keyspace->values_fetch = VALUES_FETCH_FIRST;
    keyspace->is_dirty = true;
}

static bool retry_node(struct keyspace *keyspace, struct key_node *node)
{
    bool any = node->failure != NULL && node->failure->state != COMPLETENESS_REFUSED &&
               keyspace->node_count <= KEYSPACE_NODES_MAX;
    if (any) {
        free(node->failure);
        node->failure = NULL;
    }
    node->count_failed = false;
    for (size_t i = 0; i < node->child_count; i++) any |= retry_node(keyspace, node->children[i]);
    return any;
}

void keyspace_retry(struct keyspace *keyspace)
{
    if (retry_node(keyspace, top(keyspace))) keyspace->is_dirty = true;
    keyspace->root->count_failed = false;
}

/* ---- Requests ---- */

static size_t children_before(const struct key_node *node, struct bytes key)
{
    size_t count = node->child_count;
    while (count > 0 && bytes_compare(key_node_path(node->children[count - 1]), key) >= 0) count--;
    return count;
}

static bool wants_listing(const struct key_node *node)
{
    if (!node->is_directory || !node->is_open || node->is_complete || node->failure != NULL) return false;
    return node->list_id == 0 && children_before(node, buf_bytes(&node->resume)) < node->wanted;
}

bool key_node_is_listing(const struct key_node *node)
{
    return node->list_id != 0 || wants_listing(node);
}

static struct key_node *find_listing(struct key_node *node)
{
    if (wants_listing(node)) return node;
    for (size_t i = 0; node->is_open && i < node->child_count; i++) {
        struct key_node *found = find_listing(node->children[i]);
        if (found != NULL) return found;
    }
    return NULL;
}

static bool wants_count(const struct key_node *node)
{
    return node->is_directory && (node->count < 0 || node->count_is_old) && node->count_id == 0 &&
           !node->count_failed;
}

static struct key_node *find_count(struct keyspace *keyspace)
{
    flatten(keyspace);
    if (wants_count(keyspace->root)) return keyspace->root;
    size_t end = keyspace->visible_first + keyspace->visible_count;
    for (size_t i = keyspace->visible_first; i < end && i < keyspace->row_count; i++)
        if (keyspace->rows[i].kind == KEY_ROW_NODE && wants_count(keyspace->rows[i].node))
            return keyspace->rows[i].node;
    return NULL;
}

/* The first key of a range. etcd uses "\0" for the smallest key. */
static struct bytes first_key(struct bytes key)
{
    return key.size == 0 ? bytes_of("", 1) : key;
}

/* The first range in the directory, from this key on, that the user may read. */
static bool readable_from(struct keyspace *keyspace, const struct key_node *node, struct bytes key,
                          struct access_range *part)
{
    key_request_prefix_end(key_node_path(node), &keyspace->range_end);
    return access_first_readable(keyspace->access, first_key(key), buf_bytes(&keyspace->range_end), part);
}

/* Moves `key` from the range that has just been read to the next one. Returns false if there is none. */
static bool move_to_next_range(struct keyspace *keyspace, const struct key_node *node, struct buf *key)
{
    struct access_range part;
    if (!readable_from(keyspace, node, buf_bytes(key), &part) ||
        !access_next_readable(keyspace->access, buf_bytes(&keyspace->range_end), &part))
        return false;
    buf_clear(key);
    buf_append_bytes(key, part.key);
    return true;
}

static void end_listing(struct keyspace *keyspace, struct key_node *node);

/* ask_for_listing and ask_for_count build the node's next request. If the user may read nothing more there,
 * they end the listing or the count themselves, and return false. */
static bool ask_for_listing(struct keyspace *keyspace, struct key_node *node, struct key_request *request)
{
    struct access_range part;
    if (!readable_from(keyspace, node, buf_bytes(&node->resume), &part)) {
        end_listing(keyspace, node);
        return false;
    }
    bool searches = node == keyspace->found, with_values = searches && keyspace->in_values;
    node->list_id = ++keyspace->next_id;
    *request = (struct key_request){.id = node->list_id,
                                    .kind = KEY_REQUEST_LIST,
                                    .key = part.key,
                                    .range_end = part.end,
                                    .with_values = with_values,
                                    .limit = with_values ? keyspace->values_fetch
                                             : searches  ? KEYSPACE_SEARCH_FETCH
                                                         : KEYSPACE_FETCH};
    return true;
}

static bool ask_for_count(struct keyspace *keyspace, struct key_node *node, struct key_request *request)
{
    struct access_range part;
    if (node->count_resume.size == 0) {
        node->counted = 0;
        buf_append_bytes(&node->count_resume, first_key(key_node_path(node)));
    }
    if (!readable_from(keyspace, node, buf_bytes(&node->count_resume), &part)) {
        node->count = -1;
        node->count_failed = true;
        return false;
    }
    node->count_id = ++keyspace->next_id;
    *request = (struct key_request){.id = node->count_id,
                                    .kind = KEY_REQUEST_COUNT,
                                    .key = part.key,
                                    .range_end = part.end};
    return true;
}

bool keyspace_next(struct keyspace *keyspace, struct key_request *request)
{
    if (keyspace->in_flight >= KEYSPACE_REQUESTS_MAX) return false;
    bool asks = false;
    for (struct key_node *node; !asks && (node = find_listing(top(keyspace))) != NULL;)
        asks = ask_for_listing(keyspace, node, request);
    for (struct key_node *node; !asks && (node = find_count(keyspace)) != NULL;)
        asks = ask_for_count(keyspace, node, request);
    if (asks) request->revision = keyspace->past_revision;
    keyspace->in_flight += asks;
    return asks;
}

/* ---- Answers ---- */

static struct key_node *find_request(struct key_node *node, uint64_t id)
{
    if (node->list_id == id || node->count_id == id) return node;
    for (size_t i = 0; i < node->child_count; i++) {
        struct key_node *found = find_request(node->children[i], id);
        if (found != NULL) return found;
    }
    return NULL;
}

static bool value_matches(const struct keyspace *keyspace, const Mvccpb__KeyValue *kv)
{
    struct buf text = {0};
    value_searched_text(message_bytes(kv->key), message_bytes(kv->value), kv->mod_revision, &keyspace->values,
                        &text);
    bool matches = filter_passes(keyspace->matcher, buf_bytes(&text));
    buf_deinit(&text);
    return matches;
}

/* Where the names of a directory's children begin. If its prefix ends within a name, they include all of that name. */
static size_t name_start(const struct key_node *directory)
{
    size_t at = directory->path_size;
    while (at > 0 && directory->path[at - 1] != '/') at--;
    return at == 1 && directory->path_size > 1 ? 0 : at;
}

/* Returns the offset in a path from which the filter is matched: where the displayed name begins, or 0 if the
 * filter's text contains the root prefix. */
static size_t searched_start(const struct keyspace *keyspace)
{
    bool spells_prefix =
        bytes_find(bytes_from_string(keyspace->filter), key_node_path(keyspace->root)) != NULL;
    return spells_prefix ? 0 : name_start(keyspace->root);
}

static int compare_seen(const void *left, const void *right)
{
    const struct seen_row *a = left, *b = right;
    int order = bytes_compare(a->path, b->path);
    return order != 0 ? order : b->is_directory - a->is_directory;
}

/* Whether the path passes the filter only together with the other text that its row showed when the search
 * began. */
static bool passes_as_seen(const struct keyspace *keyspace, struct bytes path, bool is_directory)
{
    const struct seen_row sought = {path, .is_directory = is_directory}, *row = NULL;
    if (keyspace->seen_count > 0 && !keyspace->in_values)
        row = bsearch(&sought, keyspace->seen, keyspace->seen_count, sizeof(sought), compare_seen);
    if (row == NULL) return false;
    const struct bytes fields[] = {bytes_skip(path, searched_start(keyspace)), row->text};
    return filter_passes_fields(keyspace->matcher, fields, 2) && !filter_passes(keyspace->matcher, fields[0]);
}

/* The length of the part of the key that names a child of `directory`, and whether the child is a directory.
 * 0: a search skips this key. A leading '/' belongs to the name, so that "/a/b" is in "/a/". */
static size_t child_path_size(const struct keyspace *keyspace, const struct key_node *directory,
                              const Mvccpb__KeyValue *kv, bool *is_directory)
{
    struct bytes key = message_bytes(kv->key);
    size_t start = directory->path_size;
    bool searches = directory == keyspace->found;
    *is_directory = false;
    if (searches && keyspace->in_values) return value_matches(keyspace, kv) ? key.size : 0;
    size_t from = searches ? searched_start(keyspace) : 0;
    if (searches && !filter_passes(keyspace->matcher, bytes_skip(key, from)))
        return passes_as_seen(keyspace, key, false) ? key.size : 0;
    for (size_t end = start + 2; end <= key.size; end++) {
        *is_directory =
            key.data[end - 1] == '/' &&
            (!searches || filter_passes_prefix(keyspace->matcher, bytes_of(key.data + from, end - from)));
        if (*is_directory) return end;
    }
    return key.size;
}

static void insert_child(struct key_node *node, size_t at, struct key_node *child)
{
    ARRAY_RESERVE(node->children, node->child_capacity, node->child_count + 1);
    memmove(&node->children[at + 1], &node->children[at], (node->child_count - at) * sizeof(*node->children));
    node->children[at] = child;
    node->child_count++;
}

static void remove_children(struct keyspace *keyspace, struct key_node *node, size_t from, size_t to)
{
    if (from >= to) return;
    for (size_t i = from; i < to; i++) node_free(keyspace, node->children[i]);
    memmove(&node->children[from], &node->children[to], (node->child_count - to) * sizeof(*node->children));
    node->child_count -= to - from;
}

static void resume_after(struct key_node *node, struct bytes key)
{
    buf_clear(&node->resume);
    buf_append_bytes(&node->resume, key);
    buf_append_byte(&node->resume, 0);
}

/* Confirms a child, or adds it. *place is the position after the last confirmed child; children that were skipped no
 * longer exist. */
static struct key_node *confirm_child(struct keyspace *keyspace, struct key_node *node, struct bytes path,
                                      bool is_directory, size_t *place)
{
    size_t at = *place;
    while (at < node->child_count && bytes_compare(key_node_path(node->children[at]), path) < 0) at++;
    remove_children(keyspace, node, *place, at);
    at = (*place)++;
    if (at < node->child_count && bytes_equal(key_node_path(node->children[at]), path) &&
        node->children[at]->is_directory == is_directory)
        return node->children[at];

    struct key_node *child = node_new(keyspace, node, path, name_start(node), is_directory);
    child->is_open = is_reopened(keyspace, child);
    insert_child(node, at, child);
    return child;
}

/* Adds to the search's results those parent directories of `key` whose rows matched by their other text, such
 * as their size. The search still goes through the keys in them. */
static void add_seen_directories(struct keyspace *keyspace, struct bytes key, size_t *place)
{
    struct key_node *node = keyspace->found;
    for (size_t end = node->path_size + 2; end <= key.size; end++) {
        struct bytes path = bytes_of(key.data, end);
        if (key.data[end - 1] != '/' || bytes_compare(path, buf_bytes(&node->resume)) < 0) continue;
        if (passes_as_seen(keyspace, path, true)) confirm_child(keyspace, node, path, true, place);
    }
}

/* Adds one listed key to the directory, and moves node->resume past it. */
static void add_listed_key(struct keyspace *keyspace, struct key_node *node, const Mvccpb__KeyValue *kv,
                           size_t *place)
{
    struct bytes key = message_bytes(kv->key);
    if (bytes_compare(key, buf_bytes(&node->resume)) < 0)
        return; /* inside the last child, or not requested */
    if (!bytes_starts_with(key, key_node_path(node))) return;
    bool is_directory;
    struct bytes path = bytes_of(key.data, child_path_size(keyspace, node, kv, &is_directory));
    if (node == keyspace->found) add_seen_directories(keyspace, path.size > 0 ? path : key, place);
    if (path.size > 0)
        confirm_child(keyspace, node, path, is_directory, place)->lease = is_directory ? 0 : kv->lease;
    if (is_directory)
        key_request_prefix_end(path, &node->resume);
    else
        resume_after(node, key);
}

static void set_failure(struct key_node *node, struct completeness failure)
{
    free(node->failure);
    node->failure = mem_dup(&failure, sizeof(failure));
}

static void end_listing(struct keyspace *keyspace, struct key_node *node)
{
    node->is_complete = keyspace->is_dirty = true;
    remove_children(keyspace, node, children_before(node, buf_bytes(&node->resume)), node->child_count);
}

static void note_search(struct keyspace *keyspace, const struct key_answer *answer)
{
    size_t bytes = 1;
    for (size_t i = 0; i < answer->kv_count; i++) bytes += answer->kvs[i]->value.len;
    int64_t fitting = (int64_t)(answer->kv_count * VALUES_FETCH_BYTES / bytes) + 1;
    keyspace->values_fetch = fitting < 2 * keyspace->values_fetch ? fitting : 2 * keyspace->values_fetch;
    if (keyspace->values_fetch > VALUES_FETCH_MAX) keyspace->values_fetch = VALUES_FETCH_MAX;
    keyspace->searched += answer->kv_count;
}

static void handle_listing(struct keyspace *keyspace, struct key_node *node, const struct key_answer *answer)
{
    if (answer->error != NULL) {
        set_failure(node, key_answer_failure(answer));
        return;
    }
    if (bytes_equal(buf_bytes(&node->resume), key_node_path(node))) node->listed_revision = answer->revision;
    node->listed_at = answer->now;

    struct buf next_range = {0};
    buf_append_bytes(&next_range, buf_bytes(&node->resume));
    size_t place = children_before(node, buf_bytes(&node->resume));
    for (size_t i = 0; i < answer->kv_count; i++) add_listed_key(keyspace, node, answer->kvs[i], &place);
    bool goes_on = (answer->more && answer->kv_count > 0) || move_to_next_range(keyspace, node, &next_range);
    if (bytes_compare(buf_bytes(&next_range), buf_bytes(&node->resume)) > 0) {
        buf_clear(&node->resume);
        buf_append_bytes(&node->resume, buf_bytes(&next_range));
    }
    buf_deinit(&next_range);

    node->is_complete = !goes_on;
    bool is_paused = !goes_on || place >= node->wanted;
    remove_children(keyspace, node, place,
                    is_paused ? node->child_count : children_before(node, buf_bytes(&node->resume)));
    if (is_paused) node->was_complete = false;
    if (goes_on && keyspace->node_count > KEYSPACE_NODES_MAX)
        set_failure(node, completeness_stopped("o opens a narrower prefix", "too many rows"));
}

static void handle_count(struct keyspace *keyspace, struct key_node *node, const struct key_answer *answer)
{
    node->counted += answer->count;
    if (answer->error == NULL && move_to_next_range(keyspace, node, &node->count_resume)) return;
    buf_deinit(&node->count_resume);
    node->count_is_old = false;
    node->count_failed = answer->error != NULL;
    node->count = answer->error != NULL ? -1 : node->counted;
}

void keyspace_answer(struct keyspace *keyspace, const struct key_answer *answer)
{
    struct key_node *node = find_request(keyspace->root, answer->id);
    if (node == NULL && keyspace->found != NULL) node = find_request(keyspace->found, answer->id);
    if (node == NULL) return;
    assert(keyspace->in_flight > 0);
    keyspace->in_flight--;
    if (answer->error == NULL && answer->revision > keyspace->revision) keyspace->revision = answer->revision;
    keyspace->is_dirty = true;
    if (node->list_id == answer->id) {
        node->list_id = 0;
        if (node == keyspace->found) note_search(keyspace, answer);
        handle_listing(keyspace, node, answer);
        return;
    }
    node->count_id = 0;
    handle_count(keyspace, node, answer);
}

/* ---- Completeness ---- */

static struct completeness own_completeness(const struct keyspace *keyspace, const struct key_node *node,
                                            int64_t revision, int64_t now)
{
    bool searches = node == keyspace->found, is_fresh = now - node->listed_at < LISTING_FRESH_TIME;
    if (node->failure != NULL) return *node->failure;
    if (key_node_is_listing(node) && searches)
        return completeness_reading(keyspace->root->count > 0
                                        ? (double)keyspace->searched / (double)keyspace->root->count
                                        : 0,
                                    keyspace->in_values ? "values" : "keys");
    /* A tree that follows the changes is listed again every few seconds, which must not flicker. */
    if (key_node_is_listing(node))
        return node->was_complete && is_fresh && node->child_count > 0 ? completeness_complete()
                                                                       : completeness_reading(0, "keys");
    if (!node->is_complete)
        return completeness_stopped("Down or End reads on", "after %s %s%.*s",
                                    units_grouped((int64_t)node->child_count).text,
                                    searches              ? "matches"
                                    : node->path_size > 0 ? "entries of "
                                                          : "entries",
                                    searches ? 0 : (int)node->path_size, node->path);
    if (keyspace->past_revision != 0) return completeness_complete();
    if (is_fresh || revision <= node->listed_revision || node->listed_at == 0) return completeness_complete();
    return completeness_stale("F5 reloads", "%s at revision %s, %s ago",
                              node->child_count > 0 ? "read" : "nothing",
                              units_grouped(node->listed_revision).text,
                              units_age(now - node->listed_at).text);
}

static void add_completeness(const struct keyspace *keyspace, const struct key_node *node, int64_t revision,
                             int64_t now, struct completeness *all)
{
    *all = completeness_worse(*all, own_completeness(keyspace, node, revision, now));
    for (size_t i = 0; i < node->child_count; i++)
        if (node->children[i]->is_open) add_completeness(keyspace, node->children[i], revision, now, all);
}

struct completeness keyspace_completeness(const struct keyspace *keyspace, int64_t revision, int64_t now)
{
    struct completeness all = completeness_of_prefix(keyspace->access, key_node_path(keyspace->root));
    add_completeness(keyspace, top(keyspace), revision, now, &all);
    return all;
}
