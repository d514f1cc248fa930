/* tenure: tells the holder of a lock, or the leader of an election, for how long it can be sure of that.
 *
 * A lease lives for at least its TTL from the moment at which an answered renewal was sent. The stream of a session
 * (recipe.h) cannot tell that moment, and stays with a member that hangs. So a tenure makes calls of its own, ten in
 * each TTL, which go to all endpoints in turn. It also watches the holder's key, and reads it with each renewal, in
 * case the watch is at a member that is cut off.
 *
 * A tenure belongs to one thread, and works only within tenure_update. Times are those of client_now(). */
#ifndef CLIENT_TENURE_H
#define CLIENT_TENURE_H

#include "client/recipe.h"

struct tenure;

enum tenure_state {
    TENURE_STARTING, /* no renewal has been answered yet, so the holder must not act; the deadline applies */
    TENURE_HELD,
    /* These are final. */
    TENURE_KEY_DELETED,
    TENURE_LEASE_ENDED,
    TENURE_UNCONFIRMED, /* tenure_deadline has passed: the lease may be about to expire */
};

/* Borrows `hold`, which must be held. Free the tenure before the client. */
struct tenure *tenure_new(struct blocking_client *blocking, const struct recipe_hold *hold)
    __attribute__((returns_nonnull));
void tenure_free(struct tenure *tenure);

/* Sends the calls that are due, and handles the answers. With `waits`, it first waits for an answer, an interrupt or
 * tenure_next_update. */
enum tenure_state tenure_update(struct tenure *tenure, bool waits);
/* For poll(): tenure_update is due at this time, or when the descriptor is readable. */
int64_t tenure_next_update(const struct tenure *tenure);
int tenure_descriptor(const struct tenure *tenure);

/* When the holder must begin to stop, unless a renewal is answered first. After that, it has tenure_grace to do so. */
int64_t tenure_deadline(const struct tenure *tenure);
int64_t tenure_grace(const struct tenure *tenure);

#endif
