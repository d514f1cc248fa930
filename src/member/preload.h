/* preload: reads the keys of a large database while the rest of the start goes on.
 *
 *     starting thread   lock ─┬─ verify the database ── read snapshot and log ──┬─ node_new
 *     preload                 └─ scan the keys ── sort them ── build the index ─┘
 *
 * The thread only reads, and nothing is decided by what it finds. So the checks of the start keep their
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
    struct backend *backend;
    struct mvcc_stored_keys *keys;
};

/* Starts the thread if the database is large. The backend must not be changed or closed until preload_end. */
void preload_begin(struct preload *preload, struct backend *backend);
/* Waits for the thread, and gives the keys to the caller. NULL: the database is small, there was no thread,
 * or reading failed; mvcc_open will then read them and name the error. Further calls return NULL. */
struct mvcc_stored_keys *preload_end(struct preload *preload);

#endif
