/* key_changes: finds what has happened to keys and prefixes since a revision, for the rows that are on the screen.
 *
 * It lists the present keys without their values, and compares the revisions at which they were created and changed.
 * Only where it finds newer keys does it list the past, to tell those that were created again from those that were
 * added. Only what the user may read is asked for. There is no I/O here; see key_request.h. */
#ifndef TUI_DATA_KEY_CHANGES_H
#define TUI_DATA_KEY_CHANGES_H

#include "tui/data/key_request.h"

enum { KEY_CHANGES_KEYS_MAX = 20000 }; /* a prefix that now has more keys is not compared */

/* The present keys of a prefix, by their fate. The other keys that it had at the revision have been deleted. */
struct key_change_counts {
    int64_t added, recreated, changed, unchanged;
    int64_t last_revision; /* of the latest put */
};

/* The comparison of one key or prefix. */
struct key_change {
    enum { KEY_CHANGE_READING, KEY_CHANGE_KNOWN, KEY_CHANGE_TOO_MANY, KEY_CHANGE_FAILED } state;
    struct key_change_counts counts;

    /* These are private. */
    struct buf path;
    bool is_prefix, is_wanted, is_due;
    uint64_t id;                      /* of the request in flight; 0: none */
    struct buf resume;                /* where the listing continues; empty: it has not begun */
    struct key_change_counts counted; /* so far, by that listing */
    bool has_more;                    /* the listing has another page */
    /* The keys of the last page that were created after the revision, and are still to be looked up there. */
    struct arena *arena;
    struct bytes *newer;
    size_t newer_count;
};

/* Zero-initialised, it compares nothing. */
struct key_changes {
    int64_t revision;
    struct key_change *items;
    size_t count, capacity;
    uint64_t next_id;
    struct buf range_end;
};

void key_changes_deinit(struct key_changes *changes);
/* Forgets all comparisons, and makes the next ones with this revision. */
void key_changes_reset(struct key_changes *changes, int64_t revision);
/* Compares again. The old results stay until the new ones are there. */
void key_changes_refresh(struct key_changes *changes);
/* Call key_changes_want for each visible row, and then key_changes_drop_unwanted. */
void key_changes_want(struct key_changes *changes, struct bytes path, bool is_prefix);
void key_changes_drop_unwanted(struct key_changes *changes);
/* Returns NULL for a row that is not wanted. */
const struct key_change *key_changes_find(const struct key_changes *changes, struct bytes path,
                                          bool is_prefix);
/* Appends the result in words, such as "3 added, 1 deleted"; nothing if all is as it was. `count_then` is the number
 * of keys that a prefix had at the revision, or -1 if that is unknown. */
void key_change_write(const struct key_change *change, int64_t count_then, struct buf *out);

bool key_changes_next(struct key_changes *changes, const struct access *access, struct key_request *request);
void key_changes_answer(struct key_changes *changes, const struct access *access,
                        const struct key_answer *answer);

#endif
