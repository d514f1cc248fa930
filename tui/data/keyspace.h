/* keyspace: the keys as a tree split at '/', loaded page by page as the user looks at it.
 *
 * A directory is a common prefix of keys that ends in '/'. A listing skips the content of subdirectories, so
 * that a page takes a few small requests however many keys there are. Only visible rows are counted, and only
 * open directories are listed, as far as the user has scrolled. A search lists the keys that pass a filter,
 * or their directory if all keys in it must pass. Only what the user may read is asked for.
 * keyspace_next returns the next request, keyspace_answer takes the answer. There is no
 * I/O and no clock here. */
#ifndef TUI_DATA_KEYSPACE_H
#define TUI_DATA_KEYSPACE_H

#include "tools/value/value.h"
#include "tui/data/key_request.h"

enum {
    KEYSPACE_PAGE = 64,              /* children loaded per page */
    KEYSPACE_FETCH = 100,            /* keys in one answer */
    KEYSPACE_SEARCH_FETCH = 4000,    /* keys in one answer while searching */
    KEYSPACE_SEARCH_PAGE = 1000,     /* matches after which a search waits for the user */
    KEYSPACE_REQUESTS_MAX = 4,       /* requests under way at a time */
    KEYSPACE_NODES_MAX = 200 * 1000, /* the most nodes in memory; beyond that, listings stop with a message */
};

struct key_node {
    struct key_node *parent;
    uint8_t *path; /* the whole key, or the directory's prefix with its '/'; owned */
    size_t path_size;
    size_t name_at; /* offset of the node's own name in the path */
    bool is_directory, is_open, is_marked;
    int64_t lease;                   /* a key's lease; 0: none */
    int64_t count;                   /* number of keys inside; -1: unknown */
    uint64_t count_id, list_id;      /* ids of the requests in flight; 0: none */
    bool count_failed, count_is_old; /* an old count is shown until the new one is there */
    int64_t counted;         /* keys counted so far; counting takes one request for each readable range */
    struct buf count_resume; /* the key at which counting continues; empty: at the beginning */
    struct key_node **children;
    size_t child_count, child_capacity;
    size_t wanted;                /* number of children to load */
    bool is_complete;             /* all children are loaded */
    struct buf resume;            /* where the listing continues */
    struct completeness *failure; /* why the listing stopped, or NULL */
    bool was_complete;            /* the listing was complete before the reload that is in progress */
    int64_t listed_revision,
        listed_at; /* revision of the listing's first answer, and time of its last; 0: none */
};

enum key_row_kind { KEY_ROW_NODE, KEY_ROW_MORE, KEY_ROW_FAILURE };

struct key_row {
    struct key_node *node; /* for MORE and FAILURE rows: the directory whose children the row follows */
    enum key_row_kind kind;
    unsigned depth;
};

struct keyspace;

/* `access` is borrowed. When it changes, call keyspace_reload before passing any further answer. */
struct keyspace *keyspace_new(const struct access *access)
    __attribute__((returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void keyspace_free(struct keyspace *keyspace);
/* Starts again below this prefix. Empty: all keys. */
void keyspace_set_root(struct keyspace *keyspace, struct bytes prefix);
/* Starts again with the keys as they were at this revision; 0: the present. The root, the search and the open
 * directories are kept. */
void keyspace_set_revision(struct keyspace *keyspace, int64_t revision);
/* Shows the keys below the root that pass the filter (filter.h), as they are found, instead of the tree. "" returns to
 * the tree. */
void keyspace_set_filter(struct keyspace *keyspace, const char *text);
/* Lets filters also match the other text that a tree row shows besides its path. `write` appends that text.
 * It is called for all rows when a search begins, so that the filter matches what the user has seen. */
void keyspace_set_row_writer(struct keyspace *keyspace,
                             void (*write)(void *context, const struct key_node *node, struct buf *out),
                             void *context);
/* Like keyspace_set_filter, for the keys whose value contains the text, as it is stored or as it is shown with
 * these options. */
void keyspace_search_values(struct keyspace *keyspace, const char *text, const struct value_options *options);
bool keyspace_searches_values(const struct keyspace *keyspace);
const char *keyspace_filter(const struct keyspace *keyspace);
/* The number of keys that the search has examined. */
size_t keyspace_searched(const struct keyspace *keyspace);
/* How complete the open directories are, or the search. `revision` is the cluster's current one. */
struct completeness keyspace_completeness(const struct keyspace *keyspace, int64_t revision, int64_t now);
/* Whether any request is in flight. */
bool keyspace_is_busy(const struct keyspace *keyspace);
/* Whether more children of this directory are on their way. */
bool key_node_is_listing(const struct key_node *node);
const struct key_node *keyspace_root(const struct keyspace *keyspace);
/* Lists and counts everything again. Deleted keys disappear as the answers arrive. */
void keyspace_reload(struct keyspace *keyspace);

/* Repeats the requests that failed, but not those that were refused. */
void keyspace_retry(struct keyspace *keyspace);

size_t keyspace_row_count(struct keyspace *keyspace);
/* Returns a row, which is valid until the tree next changes. */
const struct key_row *keyspace_row(struct keyspace *keyspace, size_t index);
/* The row with this path; SIZE_MAX if it is not shown. */
size_t keyspace_find(struct keyspace *keyspace, struct bytes path, bool is_directory);
/* Like keyspace_find, but opens the directories on the way as far as they are loaded. */
size_t keyspace_reveal(struct keyspace *keyspace, struct bytes path, bool is_directory);
/* Loads more of the directory that contains the path. False if the listing has failed or is past the path, so that
 * waiting would not change whether the path has a row. */
bool keyspace_load_towards(struct keyspace *keyspace, struct bytes path, bool is_directory);
void keyspace_open(struct keyspace *keyspace, struct key_node *node, bool open);
/* Appends the list of open directories, for a later keyspace_reopen. */
void keyspace_write_open(struct keyspace *keyspace, struct buf *out);
/* Opens these directories and closes the others. Those that are not loaded yet open as they arrive. */
void keyspace_reopen(struct keyspace *keyspace, struct bytes written);
/* Marks or unmarks a node. The mark stays with the node when the rows change. */
void keyspace_mark(struct keyspace *keyspace, struct key_node *node, bool marked);
/* Whether there are marks, counting those of keys that have gone since or that a search hides. */
bool keyspace_has_marks(const struct keyspace *keyspace);
void keyspace_unmark_all(struct keyspace *keyspace);
/* Stores the marked rows in order, at most `max`, and returns how many there are. */
size_t keyspace_marked(const struct keyspace *keyspace, const struct key_node **marked, size_t max);
/* Sets which rows are visible. With `may_page`, each directory whose end is visible loads another page;
 * returns whether any does. Pass `may_page` only after user input, or a view left at the end of the tree
 * would load everything. */
bool keyspace_set_visible(struct keyspace *keyspace, size_t first, size_t count, bool may_page);

/* The next request to send. False: there is none now. */
bool keyspace_next(struct keyspace *keyspace, struct key_request *request);
/* Ignores answers with unknown ids, whose nodes no longer exist. */
void keyspace_answer(struct keyspace *keyspace, const struct key_answer *answer);
/* The revision of the newest answer. */
int64_t keyspace_revision(const struct keyspace *keyspace);

static inline struct bytes key_node_path(const struct key_node *node)
{
    return bytes_of(node->path, node->path_size);
}
static inline struct bytes key_node_name(const struct key_node *node)
{
    return bytes_of(node->path + node->name_at, node->path_size - node->name_at);
}

#endif
