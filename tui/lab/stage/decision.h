/* decision: classifies what raft did with a message, such as "votes" or "lacks the previous entry", so that the
 * laboratory can explain it. It compares raft's state before and after the message, looks at the reply, and uses the
 * checks that the hooks (hooks.h) saw raft make. */
#ifndef TUI_LAB_STAGE_DECISION_H
#define TUI_LAB_STAGE_DECISION_H

#include "raft/core.h"
#include "tui/lab/frame/outcome.h"

struct decision {
    struct raft before; /* a shallow copy: do not follow its pointers */
    uint64_t last, last_term;
    uint64_t previous_term; /* the term of the receiver's entry at the message's index */
    uint64_t conflict;      /* the first index at which the message and the log differ; 0: none */
    uint64_t match, next;   /* the receiver's matchIndex and nextIndex for the sender */
    bool has_counted;       /* the receiver had already counted the sender's vote */

    /* The hooks fill these in while the message is handled. */
    bool compared_logs, checked_previous;
    /* the rule `own-term` is off, so entries of older terms commit by counting replicas */
    bool counts_old_terms;
    bool has_polled;
    enum raft_vote_result poll;
    unsigned votes;
    uint64_t not_committed; /* an index that a majority has but raft did not commit; 0: none */
    unsigned rules_missed;
};

/* Call decision_begin before raft handles the message, and decision_end afterwards to get the outcome. */
void decision_begin(struct decision *decision, const struct raft *raft, const struct raft_message *message);
struct lab_outcome decision_end(const struct decision *decision, const struct raft *raft,
                                const struct raft_message *message, enum raft_result result, uint64_t *other);

#endif
