/* blockage: finds out whether a member is blocked by a defragmentation.
 *
 * The original etcd serves nobody while it defragments, and it goes on when the call has ended early: by a timeout, a
 * proxy or Ctrl-C. So the end of a call proves nothing, and the members are probed instead. A member that is blocked
 * still gives its member list, but not its status, which needs the database.
 *
 * The probes cover the added endpoints and all members that these list. They run side by side and need no quorum. A
 * member that cannot be reached or refuses them is not blocked. No probe waits longer than --command-timeout. */
#ifndef SHELL_COMMANDS_BLOCKAGE_H
#define SHELL_COMMANDS_BLOCKAGE_H

#include "shell/base/shell.h"

/* In the order in which members are defragmented. Those that are down come last, so that they hold up nobody. */
enum blockage_state { BLOCKAGE_SERVES, BLOCKAGE_LEADS, BLOCKAGE_DOWN, BLOCKAGE_BLOCKED };

/* What the last probe of an endpoint has shown. It is valid, and kept up to date, until blockage_free. */
struct blockage_member {
    const char *endpoint;
    enum blockage_state state;
    const Etcdserverpb__StatusResponse *status; /* NULL: it gave none */
};

struct blockage;

struct blockage *blockage_new(struct shell *shell) __attribute__((returns_nonnull, warn_unused_result));
void blockage_free(struct blockage *blockage);

/* Adds the endpoint unless it is known. The string must outlive `blockage`. */
const struct blockage_member *blockage_add(struct blockage *blockage, const char *endpoint);
/* Probes the members through the shell's open client. Returns the first one that is blocked, or NULL. */
const struct blockage_member *blockage_find(struct blockage *blockage);
/* Tells that a call to defragment the added endpoint has ended. It counts as blocked until a probe shows otherwise. */
void blockage_note_call(struct blockage *blockage, const char *endpoint, bool has_succeeded);

/* Whether both are statuses of one member. Either may be NULL. */
bool blockage_is_same_member(const Etcdserverpb__StatusResponse *a, const Etcdserverpb__StatusResponse *b);

#endif
