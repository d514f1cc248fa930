/* Shared by the steps of judge.h. */
#ifndef TOOLS_TRIAGE_JUDGE_JUDGE_INTERNAL_H
#define TOOLS_TRIAGE_JUDGE_JUDGE_INTERNAL_H

#include "tools/triage/judge/catalogue.h"
#include "tools/triage/judge/judge.h"

#define HOLDS(name)  (facts_own(facts, FACTS_CLUSTER, F_##name) != NULL)
#define HAVING(name) facts_having(facts, F_##name)

enum { READING_SYMPTOMS_MAX = 2 };

/* A row that applies to a subject. */
struct reading {
    const struct row *row;
    size_t subject;
    const struct fact *lead, *key;
    enum model_severity severity;
    bool is_explained, hurts, is_confirmed;
    uint64_t subjects; /* with those whose readings it stands for */
    const struct fact
        *symptoms[READING_SYMPTOMS_MAX]; /* that it explains, the last in the chain first; or NULL */
    const struct row *rival;             /* the next likeliest with a claim of its own; or NULL */
};

/* The health is not yet lowered for findings. */
struct model_verdict verdict_of(struct facts *facts);
/* The voters that do not take part at the moment. */
uint64_t verdict_missing(const struct facts *facts);

void wording_write(const struct facts *facts, const struct model_verdict *verdict,
                   const struct reading *reading, struct model_finding *finding);

/* Returns the name of the first that was broken, or NULL. */
const char *invariants_enforce(const struct facts *facts, struct judgement *judgement);

#endif
