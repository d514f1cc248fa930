/* lease_offers: what Tab offers where a lease is wanted: the leases' ids, each with its key and time left. If no id
 * begins with the typed text, it offers the leased keys that do. There is no I/O here:
 *
 *     struct lease_offers offers = {.found = &completions};
 *     while (lease_offers_next_read(&offers, access, &read))
 *         lease_offers_add(&offers, response or NULL);
 */
#ifndef SHELL_BASE_LEASE_OFFERS_H
#define SHELL_BASE_LEASE_OFFERS_H

#include "shell/base/completions.h"
#include "shell/base/read.h"

struct lease_offers {
    struct completions *found;

    /* Private. */
    enum { OFFERS_LIST, OFFERS_DESCRIBE_IDS, OFFERS_SEARCH_LEASES, OFFERS_SEARCH_KEYS } step;
    int64_t *ids; /* the leases to read */
    size_t count, next, failures;
};

/* Fills in the next read, or returns false if there is none. `access` is as for completions_want_keys. */
bool lease_offers_next_read(struct lease_offers *offers, const struct access *access,
                            struct shell_read *read);
/* Takes the response to that read. Pass NULL if it failed, or if there was no time left to send it. */
void lease_offers_add(struct lease_offers *offers, const ProtobufCMessage *response);

#endif
