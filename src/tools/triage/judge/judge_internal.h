/* The interfaces between the four steps that turn facts into findings; judge.h describes the steps. */
#ifndef TOOLS_TRIAGE_JUDGE_JUDGE_INTERNAL_H
#define TOOLS_TRIAGE_JUDGE_JUDGE_INTERNAL_H

#include "tools/triage/judge/catalogue.h"
#include "tools/triage/judge/judge.h"

#define HOLDS(name)  (facts_own(facts, FACTS_CLUSTER, F_##name) != NULL)
#define HAVING(name) facts_having(facts, F_##name)

enum { MATCH_SYMPTOMS_MAX = 2 };

/* A row of the catalogue that applies to a subject: a candidate for a finding. */
struct match {
    const struct row *row;
    size_t subject;
    const struct fact *lead, *key; /* the first and the last of the facts that the row needs */
    enum model_severity severity;
    struct judge_rank rank;
    bool is_explained, hurts, is_confirmed;
    uint64_t subjects; /* all members whose equal matches were merged into this one */
    const struct fact *symptoms[MATCH_SYMPTOMS_MAX]; /* effects of this cause, shown as evidence */
    const struct match *same_repair; /* the next match that this one's repair also ends, or NULL */
};

/* Decides whether clients can write and read. judge.c later lowers the health according to the findings. */
struct model_verdict verdict_of(struct facts *facts);
/* Turns a "no" for reads and writes into "not known", unless we see half of the voters or the leader: members
 * that are cut off know only their own side. Call it last, so that the health and the advice still reflect
 * the side that we see. */
void verdict_limit(const struct facts *facts, struct model_verdict *verdict);
/* Leaves a cluster HEALTHY only if every vital sign of every voter is good. A bad sign makes it DEGRADED even without a
 * finding, and a missing one UNKNOWN. Call it once the findings have had their effect on the health. */
void verdict_require_vitals(const struct facts *facts, struct model_verdict *verdict);
/* The number of voters that form a majority. */
int verdict_quorum(const struct facts *facts);
/* The voters that do not take part at the moment. */
uint64_t verdict_missing(const struct facts *facts);
/* Whether writes go into separate copies of the data. */
bool verdict_is_split(const struct facts *facts);
/* The other members that a member's fact concerns; none if it lacks the fact. */
uint64_t verdict_others(const struct facts *facts, size_t member, enum fact_kind kind);

void finding_text_write(const struct facts *facts, const struct model_verdict *verdict,
                        const struct match *match, struct model_finding *finding);

/* Corrects a judgement that breaks an invariant. Returns the name of the first broken one, or NULL. */
const char *invariants_enforce(const struct facts *facts, struct judgement *judgement);

#endif
