/* leases: finds the lease that a word names, by its id or by one of its keys, and explains a word that names none.
 * Every command that takes a lease, as an argument or after --lease, does so here. lease_offers.h completes the word. */
#ifndef SHELL_BASE_LEASES_H
#define SHELL_BASE_LEASES_H

#include "shell/base/shell.h"

/* Whether the word can only be meant as a key: it is neither empty nor an id. */
bool leases_is_key(struct bytes word);
/* Finds the lease that `word` names. In a one-shot command it must be an id, and `etcd_error` begins the error for any
 * other word. An unknown id is passed on, for the server to refuse. Opens the shell. Returns SHELL_OK, or an exit code after printing
 * the error. */
int leases_find(struct shell *shell, const struct invocation *line, struct bytes word, const char *etcd_error,
                int64_t *id) __attribute__((warn_unused_result));
/* The part of leases_find that finds the lease of a key. The shell must be open. */
int leases_find_by_key(struct shell *shell, struct bytes key, int64_t *id)
    __attribute__((warn_unused_result));

/* Reads a lease with its keys. Returns NULL after any error. */
const Etcdserverpb__LeaseTimeToLiveResponse *leases_try_read(struct shell *shell, int64_t id);
/* Whether the response, which may be NULL, says that there is no such lease. */
bool leases_is_missing(const Etcdserverpb__LeaseTimeToLiveResponse *lease);
/* Tells a user, after `word` has named no lease, which leases have a similar id or key. */
void leases_hint_near(struct shell *shell, struct bytes word);

#endif
