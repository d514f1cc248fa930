/* judge: from facts to a verdict and findings. It is a pure function of the facts that nothing contradicts.
 *
 *   1. verdict.c       decides whether clients can write and read, and adds its conclusions to the facts.
 *   2. judge.c         tries every row of the catalogue on every subject, and keeps the first match for each fact.
 *                      A match that is the effect of another match becomes evidence for that cause. The remaining
 *                      matches are ranked by judge_compare, and then by how close they are to a root cause.
 *   3. finding_text.c  writes each match as a finding, and fits its advice and command to the state of the cluster.
 *   4. invariants.c    checks the verdict and the findings against the facts.
 */
#ifndef TOOLS_TRIAGE_JUDGE_JUDGE_H
#define TOOLS_TRIAGE_JUDGE_JUDGE_H

#include "tools/triage/facts/facts.h"

struct judgement {
    struct model_verdict verdict;
    /* Sorted with the most important first. Here `member` is the subject's index plus one, and `since` is the
     * negated age; refresh.c converts both. */
    struct model_finding findings[MODEL_FINDINGS_MAX];
    size_t finding_count;
    bool is_decided;          /* the first finding explains why clients suffer, so watching can stop */
    unsigned patience;        /* the rounds of polling that an open question is worth; 0 without one */
    char awaited[MODEL_TEXT]; /* describes that question, to follow "waiting for " */
    const char *broken;       /* an invariant that did not hold, and was enforced; NULL: all did */
};

void judge(struct facts *facts, struct judgement *judgement);
/* Has a warning about a fault that recurs say when it ends, `lasts` seconds from now. Does nothing unless that is positive. */
void judge_say_end(struct model_finding *finding, double lasts);

/* ---- The rules of step 2, for a timeline ---- */

struct row;

/* The members' roles, which decide how far one member's fault can spread. */
struct judge_roles {
    uint64_t leaders, learners;
    bool any_fault_spreads; /* the fault of any member may reach all clients */
};

/* Returns the first row of the catalogue that applies to a fact, which must be the lead fact of some row. */
const struct row *judge_best_row(const struct facts *facts, const struct fact *lead)
    __attribute__((returns_nonnull));
/* Whether `cause`, interpreted by the catalogue's `row`, can have led to `effect`. What was recorded is not blamed
 * on an inference or on the network, nor a refusal that names its reason on a load or a delay. */
bool judge_explains(const struct judge_roles *roles, const struct row *row, const struct fact *cause,
                    const struct fact *effect);

/* A cause starts before its effect. Returns the seconds by which it may still seem to start later: records are dated
 * as well as clocks agree, but a silence or a rate takes time to show. */
static inline int judge_lateness(enum fact_kind cause)
{
    return fact_standing(cause) == STANDING_RECORDED ? 2 : 10;
}

/* What a finding or an episode is ranked by, in this order. */
struct judge_rank {
    double
        harm; /* to clients; 0: none. Any measure that is the same for all, such as seconds of failed calls */
    enum model_severity severity;
    bool is_guess;
    enum standing standing; /* of the cause */
};

/* Negative if `a` comes first, positive if `b` does, and 0 for a tie. */
int judge_compare(struct judge_rank a, struct judge_rank b);

#endif
