/* key_sizes: what directories and keys take, for the keys view and the sizes view.
 *
 * One answer of cetcdpb.Space/Usage has the largest directories and keys at all depths below a prefix, so moving
 * around within it asks for nothing. An original etcd has to send all values instead, and so
 * has any member if the user may read only parts of the prefix. That is done only when the
 * user has asked for it, and for at most a quarter of a second per refresh. There is no I/O and no clock here. */
#ifndef TUI_DATA_KEY_SIZES_H
#define TUI_DATA_KEY_SIZES_H

#include "api/usage.h"
#include "client/access.h"
#include "tui/data/key_request.h"

struct size_row {
    struct bytes path; /* whole */
    bool is_directory;
    struct usage usage;
};

/* Zero-initialised: nothing is known or wanted. */
struct key_sizes {
    /* The last result. Its first row is the prefix that was summed up; the others follow in key order. */
    struct arena *arena;
    struct size_row *rows;
    size_t count;
    int64_t revision, since; /* since: 0 if history and growth are not known */
    int64_t answered, took;  /* nanoseconds */
    char *failure;           /* of the last attempt, or NULL */
    bool is_refused;         /* that failure */
    bool is_upstream;
    struct access access; /* as at the last refresh */

    /* The work under way. */
    struct buf prefix;
    bool is_wanted, may_read_pages;
    uint64_t id, next_id; /* id: of the request under way, 0: none */
    Cetcdpb__UsageRequest request;
    struct usage_pages *pages;
    uint64_t keys_read, keys_in_all; /* in pages */
    int64_t began, now, refreshed;
};

void key_sizes_deinit(struct key_sizes *sizes);
/* Sums up a prefix anew. Without `may_read_pages`, nothing is done that needs the values. */
void key_sizes_want(struct key_sizes *sizes, struct bytes prefix, bool may_read_pages, int64_t now);
/* Call this at each refresh. If the access has changed, all is forgotten. */
void key_sizes_tick(struct key_sizes *sizes, const struct access *access, int64_t now);
bool key_sizes_next(struct key_sizes *sizes, struct key_request *request);
void key_sizes_answer(struct key_sizes *sizes, const struct key_answer *answer);

/* Whether the last result includes the keys with this prefix. */
bool key_sizes_cover(const struct key_sizes *sizes, struct bytes prefix);
/* NULL if the last result lacks it: it is new, elsewhere, or too small. */
const struct size_row *key_sizes_find(const struct key_sizes *sizes, struct bytes path, bool is_directory);

enum key_sizes_listing {
    KEY_SIZES_CHILDREN, /* the directories and keys right in it */
    KEY_SIZES_KEYS,     /* the keys at any depth */
};
/* Rows of a directory of the last result, the largest first. The caller frees the array. *rest is what the
 * directory has besides them. */
const struct size_row **key_sizes_list(const struct key_sizes *sizes, const struct size_row *directory,
                                       enum key_sizes_listing listing, size_t *count, struct usage *rest);

#endif
