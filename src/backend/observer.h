/* observer: callbacks that report each change to a backend as the node makes it, before it is committed. The
 * continuous archive records rows this way. */
#ifndef BACKEND_OBSERVER_H
#define BACKEND_OBSERVER_H

#include "backend/backend.h"

struct backend_observer {
    /* A row was written, or deleted if `value` is NULL. The key and the value are borrowed. */
    void (*row_changed)(void *context, enum backend_bucket bucket, struct bytes key,
                        const struct bytes *value);
    /* The rows reported since the last call were changed by the log entry at `index`. */
    void (*entry_applied)(void *context, uint64_t index);
    /* backend_install has replaced the database. Returning an error makes the installation fail. */
    struct error *(*replaced)(void *context);
    void *context;
};

/* Sets the observer, which is copied; NULL removes it. Only the node's thread may call this. */
void backend_observe(struct backend *backend, const struct backend_observer *observer);

#endif
