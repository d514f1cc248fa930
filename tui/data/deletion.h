/* deletion: prepares the deletion of keys and prefixes that the user has selected in the key tree.
 *
 * The counts in the tree may be old, so the keys are counted again before the user confirms. The resulting transaction
 * fails if keys were added since. There is no I/O here; see key_request.h. */
#ifndef TUI_DATA_DELETION_H
#define TUI_DATA_DELETION_H

#include "tui/data/key_request.h"

enum { DELETION_RANGES_MAX = 128 }; /* etcd's default limit for one transaction */

struct deletion_range {
    struct buf key, end;
    int64_t revision; /* when the range was counted; keys created later must not be deleted */
};

/* The ranges to delete, and the progress of counting their keys. Zero-initialised is empty. */
struct deletion {
    struct deletion_range ranges[DELETION_RANGES_MAX];
    size_t count, asked, answered;
    uint64_t first_id;
    int64_t keys; /* the number of keys counted so far */
};

enum deletion_state { DELETION_COUNTING, DELETION_COUNTED, DELETION_FAILED };

/* Frees the ranges. Answers that are still to come are ignored. */
void deletion_clear(struct deletion *deletion);
void deletion_add(struct deletion *deletion, struct bytes key, bool is_prefix);
bool deletion_next(struct deletion *deletion, struct key_request *request);
enum deletion_state deletion_answer(struct deletion *deletion, const struct key_answer *answer);
/* Writes the deletion as input for `etcdctl txn`. The transaction deletes nothing if a key was created in one of
 * the ranges after the count. */
void deletion_write(const struct deletion *deletion, struct buf *out);

#endif
