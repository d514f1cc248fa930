/* hooks: lets the laboratory watch the server's raft, and switch its rules off, without any switch in src/.
 *
 * The laboratory's programs are linked with --wrap (LAB_HOOKS in module.am), so that some calls between the files of
 * src/ pass through hooks.c. A hook records why a message had its outcome, and changes the result if a rule is off. The
 * server is linked without hooks. doc/ARCHITECTURE.md has an overview. */
#ifndef TUI_LAB_STAGE_HOOKS_H
#define TUI_LAB_STAGE_HOOKS_H

#include "tui/lab/frame/outcome.h"

struct joint_history;

struct hooks {
    unsigned rules_off;       /* a bit for each enum lab_rule */
    bool insists_on_timeouts; /* the `timeout` command starts an election even if a heartbeat arrives first */
    bool holds_timers;        /* no election timer runs out by itself */
    bool is_without_bookkeeping; /* members log neither their names nor the cluster's version */
    struct raft_ids started; /* the members that have run before; tracked only if is_without_bookkeeping */
    struct raft_ids wiped;   /* the members that have lost their disk, and so remember no peer */
    struct joint_history *joints;
    /* Called after a member has handled a message. `other` is the raft id for lab_outcome.other. */
    void (*on_outcome)(void *context, const struct raft_message *message, const struct lab_outcome *outcome,
                       uint64_t other);
    void *context;
};

/* Sets the hooks for all members in this process. With NULL, members behave as in the server. */
void hooks_use(struct hooks *hooks);
/* Whether the command `timeout` has shortened a follower's timer, so that its next tick starts an election. */
bool hooks_is_timing_out(const struct raft *raft);

#endif
