/* preload: verifies a database and reads its keys in one pass. If it is large, builds the index while the rest of the
 * start goes on.
 *
 *     starting thread   lock ── verify, and collect the keys ─┬─ read snapshot and log ─────────┬─ node_new
 *     preload                                                 └─ sort the keys, build the index ┘
 *
 * The thread works only in memory, and nothing is decided by what it finds. So the checks of the start keep their
 * order, and the keys are used only after all of them have passed.
 */
#ifndef MEMBER_PRELOAD_H
#define MEMBER_PRELOAD_H

#include "mvcc/stored_keys.h"

#include <pthread.h>
#include <stdbool.h>

/* The background thread and its result. preload_end accepts a zeroed struct, for which no thread was started. */
struct preload {
    bool is_running;
    pthread_t thread;
    struct mvcc_stored_keys *keys;
};

/* Makes the pass, and begins to build the index. Fails if the file is damaged. */
struct error *preload_begin(struct preload *preload, struct backend *backend)
    __attribute__((warn_unused_result));
/* Waits for the thread, and gives the keys to the caller. NULL: rows are invalid; mvcc_open will then read them again
 * and name the error. Further calls return NULL. */
struct mvcc_stored_keys *preload_end(struct preload *preload);

#endif
