/* tolerance: which voters a cluster can count on, and so how many may fail and whether given ones may be stopped.
 *
 * A voter counts if it takes part, has no fact with the trait UNSOUND (it is caught up, fit and not fenced), and has
 * sound links, also for new connections, to all others that count. Pure functions of the facts. */
#ifndef TOOLS_TRIAGE_JUDGE_TOLERANCE_H
#define TOOLS_TRIAGE_JUDGE_TOLERANCE_H

#include "base/flag.h"
#include "tools/triage/facts/facts.h"

/* Returns how many more voters may fail, or -1 if unknown. */
int tolerance_spare(const struct facts *facts);

struct tolerance_answer {
    enum model_answer may_stop;
    int quorum;             /* the number of voters needed; 0: unknown */
    uint64_t remaining;     /* the voters that can certainly be counted on after the stop */
    bool awaits_links;      /* the state of some link may soon be known, so ask again */
    bool awaits_disks;      /* so may the test of some disk */
    struct words reasons;   /* sentences that explain the answer */
    struct words unchecked; /* sentences on what cannot be known; they do not change the answer */
};

/* Decides whether the members in `stopped` may be stopped together: the rest keep a quorum, and those that take part
 * now could come back. Tests of links that are older than `watched` seconds prove nothing.
 *
 * Only voters that are seen to store new entries remain, so set model.tests_disks (collect/storing.h). */
struct tolerance_answer tolerance_may_stop(const struct facts *facts, const struct model_verdict *verdict,
                                           uint64_t stopped, double watched, struct arena *arena);

#endif
