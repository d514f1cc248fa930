/* defrag_probe: finds out whether a member is blocked by a defragmentation.
 *
 * The original etcd serves nobody while it defragments, and it goes on when the call has ended early: by a timeout, a
 * proxy or Ctrl-C. So the end of a call proves nothing, and the members are probed instead. A member that is blocked
 * still gives its member list, but not its status, which needs the database.
 *
 * The probes cover the added endpoints and all members that these list. They run side by side and need no quorum. A
 * member that cannot be reached or refuses them is not blocked. No probe waits longer than --command-timeout. */
#ifndef SHELL_COMMANDS_DEFRAG_PROBE_H
#define SHELL_COMMANDS_DEFRAG_PROBE_H

#include "shell/base/shell.h"

/* In the order in which members are defragmented. Those that are down come last, so that they hold up nobody. */
enum defrag_probe_state { DEFRAG_PROBE_SERVES, DEFRAG_PROBE_LEADS, DEFRAG_PROBE_DOWN, DEFRAG_PROBE_BLOCKED };

/* What the last probe of an endpoint has shown. It is valid, and kept up to date, until defrag_probe_free. */
struct defrag_probe_member {
    const char *endpoint;
    enum defrag_probe_state state;
    const Etcdserverpb__StatusResponse *status; /* NULL: it gave none */
};

struct defrag_probe;

struct defrag_probe *defrag_probe_new(struct shell *shell)
    __attribute__((returns_nonnull, warn_unused_result));
void defrag_probe_free(struct defrag_probe *defrag_probe);

/* Adds the endpoint unless it is known. The string must outlive `defrag_probe`. */
const struct defrag_probe_member *defrag_probe_add(struct defrag_probe *defrag_probe, const char *endpoint);
/* Probes the members through the shell's open client. Returns the first one that is blocked, or NULL. */
const struct defrag_probe_member *defrag_probe_find_blocked(struct defrag_probe *defrag_probe);
/* Tells that a call to defragment the added endpoint has ended. It counts as blocked until a probe shows otherwise. */
void defrag_probe_note_call(struct defrag_probe *defrag_probe, const char *endpoint, bool has_succeeded);

/* Whether both are statuses of one member. Either may be NULL. */
bool defrag_probe_is_same_member(const Etcdserverpb__StatusResponse *a,
                                 const Etcdserverpb__StatusResponse *b);

#endif
