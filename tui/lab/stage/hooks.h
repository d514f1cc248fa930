/* hooks: what makes the laboratory's raft differ from the server's.
 *
 * The sources in src/ know nothing of the laboratory. Its programs are linked with --wrap (LAB_HOOKS in
 * module.am), so that some calls between those sources pass through hooks.c. There they are watched, to tell why
 * a message had its outcome, and changed if a rule is switched off. The server is linked without all this. */
#ifndef TUI_LAB_STAGE_HOOKS_H
#define TUI_LAB_STAGE_HOOKS_H

#include "tui/lab/frame/outcome.h"

struct joint_history;

struct hooks {
    unsigned rules_off;          /* a bit for each enum lab_rule */
    bool insists_on_timeouts;    /* no heartbeat undoes the command `timeout` */
    bool holds_timers;           /* no election timer runs out by itself */
    bool is_without_bookkeeping; /* members log neither their names nor the cluster's version */
    struct raft_ids started;     /* without bookkeeping: those that would have logged their names */
    struct raft_ids wiped;       /* those that have lost their disk, and so know of nobody */
    struct joint_history *joints;
    /* A member has handled a message. `other` is the raft id for lab_outcome.other. */
    void (*on_outcome)(void *context, const struct raft_message *message, const struct lab_outcome *outcome,
                       uint64_t other);
    void *context;
};

/* The hooks for all members in this process; NULL: none, so they behave as in the server. */
void hooks_use(struct hooks *hooks);
/* Whether the command `timeout` has shortened a follower's timer, so that its next tick starts an election. */
bool hooks_is_timing_out(const struct raft *raft);

#endif
