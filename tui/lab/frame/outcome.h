/* outcome: what became of a message when it arrived.
 *
 * The simulated cluster records how the receiver handled the message (stage/hooks.h), and narration.h puts the result
 * into words. */
#ifndef TUI_LAB_FRAME_OUTCOME_H
#define TUI_LAB_FRAME_OUTCOME_H

#include "raft/raft.h"

/* The rules of Raft that the user can switch off. */
enum lab_rule {
#define RULE(id, name) LAB_RULE_##id,
#include "tui/lab/frame/rules.def"
#undef RULE
    LAB_RULES,
    LAB_COMMON_RULES = LAB_RULE_TIMER_RESET, /* the first rules, which etcd's code has, too */
};

enum lab_step {
#define STEP(name, group, word, source) LAB_STEP_##name,
#include "tui/lab/frame/figure2_rules.def"
#undef STEP
    LAB_STEPS
};

enum lab_verdict {
#define VERDICT(name, source) LAB_##name,
#include "tui/lab/frame/verdicts.def"
#undef VERDICT
    LAB_VERDICTS
};

/* What the receiver did with a message, and the facts needed to explain it. */
struct lab_outcome {
    enum lab_verdict verdict;
    bool raises_term;       /* the receiver takes the message's term, and so is a follower */
    enum raft_role was;     /* the receiver's role before the message */
    bool is_joint;          /* the receiver is in a joint configuration */
    bool has_learners;      /* the receiver's configuration has learners */
    unsigned rules_missed;  /* a bit for each rule that is off and would have decided otherwise */
    unsigned fired;         /* a bit for each enum lab_step that the receiver applied */
    uint64_t term;          /* the receiver's term before the message */
    int other;              /* the member that the receiver has voted for, or follows */
    uint64_t index;         /* the entry that the verdict is about */
    uint64_t index_term;    /* the term of the receiver's entry there; 0: it has none */
    unsigned count, voters; /* the votes or copies so far, including this one; the number of voters */
};

#endif
