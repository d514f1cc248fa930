/* invariants: what must hold for every report. The earlier steps are meant to guarantee it, and a test tries all
 * rows and pairs of rows. If an invariant breaks anyway, the report is changed to claim less. */
#include "tools/triage/judge/judge_internal.h"

#include "base/array.h"

#include <stdio.h>

/* Each rule returns whether its invariant is broken. Rules about the verdict also correct it. */
typedef bool verdict_rule(const struct facts *facts, struct judgement *judgement);
typedef bool finding_rule(const struct facts *facts, const struct model_verdict *verdict,
                          const struct model_finding *finding);

/* HEALTHY requires that no client suffers, and that every voter answers, is seen running, or is restarting. */
static bool hides_trouble(const struct facts *facts, struct judgement *judgement)
{
    uint64_t silent =
        HAVING(VOTER) & ~(HAVING(ANSWERS) | HAVING(RUNS) | HAVING(RESTARTING) | HAVING(AWAIT_ANSWER));
    uint64_t suffering = (HAVING(SLOW) | HAVING(FAILING) | HAVING(LAPSED)) & ~HAVING(LEARNER);
    if (judgement->verdict.health != MODEL_HEALTHY || (silent | suffering) == 0) return false;
    judgement->verdict.health = MODEL_DEGRADED;
    return true;
}

/* If writes have just committed, "can write: no" needs a more recent reason: an alarm, no leader, or dead or unfit
 * members. */
static bool denies_writes(const struct facts *facts, struct judgement *judgement)
{
    bool have_committed = (HAVING(WRITES_COMMIT) & HAVING(ANSWERS)) != 0;
    bool has_newer_reason = HOLDS(ALARMED) || !HOLDS(HAS_LEADER) || (HAVING(DEAD) | HAVING(UNFIT)) != 0;
    if (judgement->verdict.writes != MODEL_NO || !have_committed || has_newer_reason) return false;
    judgement->verdict.writes = MODEL_NOT_KNOWN;
    return true;
}

static bool overstates_spare(const struct facts *facts, struct judgement *judgement)
{
    int working = mask_count(HAVING(VOTER) & ~verdict_missing(facts));
    if (judgement->verdict.spare <= 0 || judgement->verdict.spare <= working - verdict_quorum(facts))
        return false;
    judgement->verdict.spare = -1;
    return true;
}

/* This rule corrects nothing: a bad verdict without a finding is still true. */
static bool lacks_finding(const struct facts *facts, struct judgement *judgement)
{
    (void)facts;
    return judgement->verdict.health >= MODEL_DEGRADED &&
           (judgement->finding_count == 0 || judgement->findings[0].severity == MODEL_NOTE);
}

static bool needs_missing_quorum(const struct facts *facts, const struct model_verdict *verdict,
                                 const struct model_finding *finding)
{
    (void)facts;
    return ((finding->advice_effects | finding->command_effects) & NEEDS_QUORUM) != 0 &&
           verdict->reads == MODEL_NO;
}

static bool costs_quorum(const struct facts *facts, const struct model_verdict *verdict,
                         const struct model_finding *finding)
{
    uint64_t missing = verdict_missing(facts), working = HAVING(VOTER) & ~missing;
    bool is_working = finding->member == 0 || (working & facts_bit(finding->member - 1)) != 0;
    bool stops_working_voter = (finding->advice_effects & STOPS_MEMBER) != 0 && is_working;
    bool needs_every_voter_left = missing != 0 && mask_count(working) <= verdict_quorum(facts);
    return stops_working_voter && verdict->reads == MODEL_YES && needs_every_voter_left;
}

static bool risks_data(const struct facts *facts, const struct model_verdict *verdict,
                       const struct model_finding *finding)
{
    bool is_data_at_fault = !finding->is_guess && finding->resource == CETCDPB__RESOURCE__DATA;
    bool has_copies = verdict->reads == MODEL_YES && mask_count(HAVING(VOTER)) >= 3;
    return (finding->advice_effects & LOSES_DATA) != 0 && !(is_data_at_fault && has_copies);
}

static bool changes_healthy_cluster(const struct facts *facts, const struct model_verdict *verdict,
                                    const struct model_finding *finding)
{
    (void)facts;
    return verdict->health == MODEL_HEALTHY && (finding->command_effects & CHANGES_CLUSTER) != 0;
}

const char *invariants_enforce(const struct facts *facts, struct judgement *judgement)
{
    static const struct {
        const char *name;
        verdict_rule *of_verdict;
        finding_rule *of_finding;
    } invariants[] = {
        {"a healthy cluster has no symptom", hides_trouble, NULL},
        {"writes that commit are not denied", denies_writes, NULL},
        {"only voters that work may fail", overstates_spare, NULL},
        {"a bad verdict has a finding", lacks_finding, NULL},
        {"nothing needs a quorum that is lost", NULL, needs_missing_quorum},
        {"no advice costs the quorum", NULL, costs_quorum},
        {"data is given up only if it is at fault and has copies", NULL, risks_data},
        {"no next command changes a healthy cluster", NULL, changes_healthy_cluster},
    };

    const char *broken = NULL;
    for (size_t i = 0; i < ARRAY_COUNT(invariants); i++) {
        bool is_broken = invariants[i].of_verdict != NULL && invariants[i].of_verdict(facts, judgement);
        for (size_t k = 0; invariants[i].of_finding != NULL && k < judgement->finding_count; k++) {
            struct model_finding *finding = &judgement->findings[k];
            if (!invariants[i].of_finding(facts, &judgement->verdict, finding)) continue;
            snprintf(finding->advice, sizeof(finding->advice),
                     "fix the other findings first: the usual step is not safe now");
            finding->command[0] = finding->more[0] = 0;
            finding->advice_effects = finding->command_effects = 0;
            is_broken = true;
        }
        if (is_broken && broken == NULL) broken = invariants[i].name;
    }
    return broken;
}
