/* observer: tells the owner of a backend about each change on its node side, as it is made. */
#ifndef BACKEND_OBSERVER_H
#define BACKEND_OBSERVER_H

#include "backend/backend.h"

struct backend_observer {
    /* `value` is NULL for a deletion. Both are borrowed. */
    void (*row_changed)(void *context, enum backend_bucket bucket, struct bytes key,
                        const struct bytes *value);
    /* The changes since the last call were those of this entry (backend_set_consistent). */
    void (*entry_applied)(void *context, uint64_t index);
    /* backend_install has replaced the database. An error makes it fail. */
    struct error *(*replaced)(void *context);
    void *context;
};

/* Belongs to the node side. The observer is copied; NULL: none. */
void backend_observe(struct backend *backend, const struct backend_observer *observer);

#endif
