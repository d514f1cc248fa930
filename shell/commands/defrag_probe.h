/* defrag_probe: finds out whether a member is blocked by a defragmentation.
 *
 * The original etcd serves no requests while it defragments, and it continues even if the call is ended early
 * by a timeout, a proxy or Ctrl-C. So the end of a call proves nothing, and the members are probed instead. A
 * blocked member still answers MemberList, but not Status, which needs the database.
 *
 * The probes cover the endpoints given to defrag_probe_add, and all members in their member lists. They run
 * in parallel and need no quorum. A member that cannot be reached, or refuses the probe, does not count as
 * blocked. No probe waits longer than --command-timeout. */
#ifndef SHELL_COMMANDS_DEFRAG_PROBE_H
#define SHELL_COMMANDS_DEFRAG_PROBE_H

#include "shell/base/shell.h"

/* The states, in the order in which members are defragmented. Members that are down come after the working
 * ones, so that their timeouts do not delay those. */
enum defrag_probe_state { DEFRAG_PROBE_SERVES, DEFRAG_PROBE_LEADS, DEFRAG_PROBE_DOWN, DEFRAG_PROBE_BLOCKED };

/* What the last probe of an endpoint has shown. It is valid, and kept up to date, until defrag_probe_free. */
struct defrag_probe_member {
    const char *endpoint;
    enum defrag_probe_state state;
    const Etcdserverpb__StatusResponse *status; /* NULL if the endpoint did not return its status */
};

struct defrag_probe;

struct defrag_probe *defrag_probe_new(struct shell *shell)
    __attribute__((returns_nonnull, warn_unused_result));
void defrag_probe_free(struct defrag_probe *defrag_probe);

/* Adds the endpoint unless it is known. The string must outlive `defrag_probe`. */
const struct defrag_probe_member *defrag_probe_add(struct defrag_probe *defrag_probe, const char *endpoint);
/* Probes the members through the shell's open client. Returns the first one that is blocked, or NULL. */
const struct defrag_probe_member *defrag_probe_find_blocked(struct defrag_probe *defrag_probe);
/* Records that a Defragment call to this endpoint has ended. The endpoint then counts as blocked until a
 * probe shows otherwise. */
void defrag_probe_note_call(struct defrag_probe *defrag_probe, const char *endpoint, bool has_succeeded);

/* Whether both are statuses of one member. Either may be NULL. */
bool defrag_probe_is_same_member(const Etcdserverpb__StatusResponse *a,
                                 const Etcdserverpb__StatusResponse *b);

#endif
