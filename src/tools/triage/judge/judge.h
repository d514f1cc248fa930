/* judge: from facts to a verdict and findings. It is a pure function of the facts that nothing contradicts.
 *
 *   1. verdict.c       decides whether clients can write and read, and adds its conclusions to the facts.
 *   2. judge.c         tries every row of the catalogue on every subject, and keeps the first match for each fact.
 *                      A match that is the effect of another match becomes evidence for that cause. The remaining
 *                      matches are ranked by judge_compare, and then by how close they are to a root cause. Of those
 *                      that need the same repair, the first becomes a finding, and the others its evidence.
 *   3. finding_text.c  writes each match as a finding, and fits its advice and command to the state of the cluster.
 *   4. invariants.c    checks the verdict and the findings against the facts.
 *   5. verdict.c       withdraws what was not measured: HEALTHY needs every vital sign (collect/vitals.h).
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
    bool is_decided; /* the first finding explains why clients suffer, so watching can stop */
    /* how many rounds of polling are worthwhile to settle an open doubt; 0 if there is none */
    unsigned patience;
    char awaited[MODEL_TEXT]; /* what that doubt waits for; completes the phrase "waiting for " */
    const char *broken;       /* an invariant that did not hold, and was enforced; NULL: all did */
};

void judge(struct facts *facts, struct judgement *judgement);

/* ---- The matching and ranking rules of judge.c, which the timeline of the past also uses ---- */

struct row;

/* The members' roles, which decide how far one member's fault can spread. */
struct judge_roles {
    uint64_t leaders, learners;
    bool any_fault_spreads; /* the fault of any member may reach all clients */
};

/* Returns the first row of the catalogue that applies to a fact, which must be the lead fact of some row. */
const struct row *judge_best_row(const struct facts *facts, const struct fact *lead)
    __attribute__((returns_nonnull));
/* Whether `cause`, interpreted by the catalogue's `row`, can have led to `effect`. A recorded event is never
 * blamed on an inferred fact or on the network. A refusal that names its own reason is not blamed on an
 * unrelated load or delay. */
bool judge_explains(const struct judge_roles *roles, const struct row *row, const struct fact *cause,
                    const struct fact *effect);

/* Returns the seconds by which a cause may seem to begin after its effect, and still count as the cause. A
 * recorded event is off only by the difference between clocks, but a silence or a rate takes time to
 * detect. */
static inline int judge_lateness(enum fact_kind cause)
{
    return fact_standing(cause) == STANDING_RECORDED ? 2 : 10;
}

/* What a finding or an episode is ranked by, in this order. */
struct judge_rank {
    /* harm to clients, in any unit shared by the items compared, such as seconds of failed calls; 0:
     * none */
    double harm;
    enum model_severity severity;
    bool is_guess;
    enum standing standing; /* how strong the evidence for the cause is */
};

/* Negative if `a` comes first, positive if `b` does, and 0 for a tie. */
int judge_compare(struct judge_rank a, struct judge_rank b);

#endif
