/* key_sizes: finds out how much space directories and keys take, for the keys view and the sizes view.
 *
 * One call of cetcdpb.Space/Usage returns the largest directories and keys at all depths below a prefix, so browsing
 * within it needs no request. With upstream etcd, or if the user may read only parts of the prefix, all values are read
 * in pages instead. That is done only on the user's request, and for at most a quarter of a second per refresh. There
 * is no I/O and no clock here. */
#ifndef TUI_DATA_KEY_SIZES_H
#define TUI_DATA_KEY_SIZES_H

#include "api/usage.h"
#include "client/access.h"
#include "tui/data/key_request.h"

struct size_row {
    struct bytes path; /* the full key or prefix */
    bool is_directory;
    struct usage usage;
};

/* The last result, and the request for the next. Zero-initialised is empty and idle. */
struct key_sizes {
    /* The last result. Its first row is the prefix that was summed up; the others follow in key order. */
    struct arena *arena;
    struct size_row *rows;
    size_t count;
    int64_t revision, since; /* growth is counted from revision `since`; 0: history and growth are unknown */
    int64_t answered, took;  /* when the result came and how long it took, in nanoseconds */
    char *failure;           /* why the last attempt failed, or NULL */
    bool is_refused;         /* the failure was a missing permission or login */
    bool is_upstream;        /* the member is upstream etcd, which lacks the Usage call */
    struct access access;    /* the user's permissions at the last refresh */

    /* The state of the request in progress. */
    struct buf prefix;
    bool is_wanted, may_read_pages;
    uint64_t id, next_id; /* `id` is that of the pending request; 0: none */
    Cetcdpb__UsageRequest request;
    struct usage_pages *pages;
    uint64_t keys_read, keys_in_all; /* the progress while values are read in pages */
    int64_t began, now, refreshed;
};

void key_sizes_deinit(struct key_sizes *sizes);
/* Requests new sizes for a prefix. Without `may_read_pages`, it gives up if all values would have to be read. */
void key_sizes_want(struct key_sizes *sizes, struct bytes prefix, bool may_read_pages, int64_t now);
/* Call this at each refresh. It drops the result if the user's permissions have changed. */
void key_sizes_tick(struct key_sizes *sizes, const struct access *access, int64_t now);
bool key_sizes_next(struct key_sizes *sizes, struct key_request *request);
void key_sizes_answer(struct key_sizes *sizes, const struct key_answer *answer);

/* Whether the last result includes the keys with this prefix. */
bool key_sizes_cover(const struct key_sizes *sizes, struct bytes prefix);
/* Returns the row of a path, or NULL if the last result lacks it: it is new, outside the prefix, or too small. */
const struct size_row *key_sizes_find(const struct key_sizes *sizes, struct bytes path, bool is_directory);

enum key_sizes_listing {
    KEY_SIZES_CHILDREN, /* the direct children of the directory */
    KEY_SIZES_KEYS,     /* the keys at any depth */
};
/* Returns a directory's rows from the last result, the largest first. The caller frees the array. *rest gets the
 * directory's usage that these rows do not account for. */
const struct size_row **key_sizes_list(const struct key_sizes *sizes, const struct size_row *directory,
                                       enum key_sizes_listing listing, size_t *count, struct usage *rest);

#endif
