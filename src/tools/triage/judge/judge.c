#include "tools/triage/judge/judge_internal.h"

#include "base/array.h"
#include "base/number.h"
#include "tools/triage/each.h"
#include "tools/triage/judge/phrase.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

/* The layers whose facts affect clients directly. */
#define SYMPTOMS (LAYER(QUORUM) | LAYER(SHARED) | LAYER(FAILS) | LAYER(WAITS))
/* The layers whose facts can result from a fault at another member. */
#define SPREADING                                                                                            \
    (LAYER(ELECTIONS) | LAYER(LAG) | LAYER(VICTIMS) | LAYER(SHARED) | LAYER(FAILS) | LAYER(WAITS) |          \
     LAYER(PAST) | LAYER(PROBE) | LAYER(HINT))

struct judge_state {
    const struct facts *facts;
    const struct model_verdict *verdict;
    struct match *matches;
    size_t count;
};

static enum layer layer_of(const struct match *match)
{
    return fact_type(match->lead->kind)->layer;
}

static size_t count_needs(const struct row *row)
{
    size_t count = 0;
    while (count < ROW_NEEDS_MAX && row->needs[count] != F_NONE) count++;
    return count;
}

/* ---- Which rows apply ---- */

static bool applies(const struct facts *facts, const struct row *row, size_t subject)
{
    for (size_t i = 1; i < count_needs(row); i++)
        if (facts_get(facts, subject, row->needs[i]) == NULL) return false;
    for (size_t i = 0; i < ROW_UNLESS_MAX && row->unless[i] != F_NONE; i++)
        if (facts_get(facts, subject, row->unless[i]) != NULL) return false;
    return true;
}

const struct row *judge_best_row(const struct facts *facts, const struct fact *lead)
{
    size_t index = 0;
    while (catalogue_row(index)->needs[0] != lead->kind ||
           !applies(facts, catalogue_row(index), lead->subject))
        index++;
    return catalogue_row(index);
}

/* Whether the subject is a member that clients would use, and that does not serve us. */
static bool is_absent(const struct facts *facts, size_t subject)
{
    uint64_t expected = (HOLDS(WITNESSED) ? HAVING(LISTED) : HAVING(NAME)) & ~HAVING(LEARNER);
    return (expected & facts_bit(subject) & (~HAVING(ANSWERS) | HAVING(ISOLATED))) != 0;
}

/* Adds a match if the subject has the row's lead fact, and no earlier row applies to that fact. */
static void try_row(struct judge_state *state, const struct row *row, size_t subject)
{
    const struct facts *facts = state->facts;
    const struct fact *lead = facts_own(facts, subject, row->needs[0]);
    if (lead == NULL || !applies(facts, row, subject) || judge_best_row(facts, lead) != row) return;

    struct match match = {.row = row, .subject = subject, .lead = lead, .subjects = facts_bit(subject)};
    match.key = facts_get(facts, subject, row->needs[count_needs(row) - 1]);
    match.severity =
        (enum model_severity)clamp_int64((int)row->severity + lead->degree, MODEL_NOTE, MODEL_ALERT);
    match.hurts = (SYMPTOMS >> layer_of(&match) & 1) != 0 || lead->kind == F_NO_LEADER ||
                  ((row->explains & LAYER(WAITS)) != 0 && is_absent(facts, subject));
    if ((HAVING(RESTARTING) & match.subjects) != 0 && layer_of(&match) >= LAYER_HOST && !HOLDS(NO_QUORUM)) {
        match.severity = MODEL_NOTE;
        match.hurts = false;
    }

    uint64_t where = subject == FACTS_CLUSTER ? UINT64_MAX : facts_bit(subject);
    for (size_t i = 0; i < ROW_SHOWS_MAX && row->shows[i] != F_NONE; i++)
        match.is_confirmed |= (fact_type(row->shows[i])->traits & CONFIRMS) != 0 &&
                              (facts_having(facts, row->shows[i]) & where) != 0;
    ARRAY_ADD(state->matches, state->count, match);
}

/* ---- Linking causes to effects ---- */

/* Whether a fault at any member may affect all clients. Normally a follower's fault cannot, because the other
 * members form a quorum. */
static bool any_fault_spreads(const struct judge_state *state)
{
    const struct facts *facts = state->facts;
    uint64_t faulty = 0;
    EACH_OF (match, state->matches, state->count)
        if ((match->row->explains & LAYER(WAITS)) != 0 && layer_of(match) < LAYER_SPACE)
            faulty |= facts_bit(match->subject);
    return !HOLDS(HAS_LEADER) || HOLDS(ELECTED) ||
           2 * mask_count(faulty & HAVING(VOTER)) >= mask_count(HAVING(VOTER));
}

/* Whether `effect` is a refusal of calls for a specific reason that `cause` cannot explain. A load explains
 * only overload, rate limits and its row's explains_error. A delay or an outage explains only expired leases
 * and tokens, and compacted history. */
static bool is_unrelated(const struct match *cause, const struct match *effect)
{
    enum sign sign = effect->key->sign;
    if ((sign_entry(sign)->places & AT_CALL) == 0 || sign == SIGN_OVERLOAD) return false;
    if ((1U << layer_of(cause) & (LAYER(PROCESSOR) | LAYER(DISK) | LAYER(LINK) | LAYER(DOWN))) != 0)
        return sign != SIGN_LEASE_GONE && sign != SIGN_BAD_TOKEN && sign != SIGN_COMPACTED;
    return (layer_of(cause) == LAYER_LOAD || layer_of(cause) == LAYER_FLOOD) && sign != SIGN_RATE_LIMIT &&
           sign != cause->row->explains_error;
}

static bool explains(const struct judge_roles *roles, const struct match *cause, const struct match *effect)
{
    unsigned layer = 1U << layer_of(effect);
    uint64_t here = facts_bit(cause->subject), there = facts_bit(effect->subject);
    bool is_partner = (cause->lead->others & there) != 0;
    if (!catalogue_explains(cause->row, layer_of(effect)) || is_unrelated(cause, effect)) return false;
    if ((fact_standing(cause->lead->kind) >= STANDING_INFERRED || layer_of(cause) == LAYER_LINK) &&
        fact_standing(effect->lead->kind) == STANDING_RECORDED)
        return false;
    if (cause->subject == effect->subject || (is_partner && cause->row->explains_others)) return true;

    /* A fact about a link, or a warning about a peer, can be caused by the member at the other end. */
    if (here != 0 && effect->lead->others == here &&
        ((fact_type(effect->lead->kind)->traits & IN_TRANSIT) != 0 || layer == LAYER(LOGGED)))
        return true;

    bool is_everywhere =
        cause->subject == FACTS_CLUSTER || cause->row->resource == CETCDPB__RESOURCE__CLIENTS;
    if (is_everywhere && (layer & (SPREADING | LAYER(BUSY) | LAYER(FLOOD))) != 0) return true;
    if ((layer & SPREADING) == 0 || (roles->learners & here) != 0) return false;
    if (effect->subject == FACTS_CLUSTER) return cause->severity > MODEL_NOTE;
    /* A link fault affects its other end, too, unless that is the leader, which waits for no single follower. */
    return (roles->leaders & here) != 0 || (roles->any_fault_spreads && layer_of(cause) < LAYER_SPACE) ||
           (is_partner && (roles->leaders & there) == 0);
}

bool judge_explains(const struct judge_roles *roles, const struct row *row, const struct fact *cause,
                    const struct fact *effect)
{
    return explains(
        roles,
        &(struct match){.row = row, .subject = cause->subject, .lead = cause, .severity = MODEL_WARNING},
        &(struct match){.subject = effect->subject, .lead = effect, .key = effect});
}

static int compare_depths(const void *first, const void *second)
{
    const struct match *a = first, *b = second;
    if (layer_of(a) != layer_of(b)) return layer_of(a) > layer_of(b) ? -1 : 1;
    return a->lead->kind != b->lead->kind ? (int)a->lead->kind - (int)b->lead->kind
                                          : (int)a->subject - (int)b->subject;
}

static void note_symptom(struct match *cause, const struct fact *symptom)
{
    if (symptom == NULL || fact_type(symptom->kind)->sentence[0] == 0) return;
    for (size_t i = 0; i < MATCH_SYMPTOMS_MAX; i++) {
        if (cause->symptoms[i] == symptom) return;
        if (cause->symptoms[i] != NULL) continue;
        cause->symptoms[i] = symptom;
        return;
    }
}

/* Whether `cause` began too long after `effect` to have caused it. Facts about the same member are exempt,
 * since its newest crash also stands for earlier ones. */
static bool came_later(const struct fact *cause, const struct fact *effect)
{
    return cause->subject != effect->subject && cause->age > 0 &&
           effect->age > cause->age + judge_lateness(cause->kind);
}

/* Marks the matches that others explain. It goes from symptoms to root causes, so `hurts` passes up each chain. */
static void mark_explained(struct judge_state *state)
{
    struct match *end = state->matches + state->count;
    if (state->count > 1) qsort(state->matches, state->count, sizeof(state->matches[0]), compare_depths);
    const struct judge_roles roles = {facts_having(state->facts, F_LEADER),
                                      facts_having(state->facts, F_LEARNER), any_fault_spreads(state)};

    for (struct match *effect = state->matches; effect < end; effect++)
        for (struct match *cause = effect + 1; cause < end; cause++) {
            if (!explains(&roles, cause, effect) || came_later(cause->lead, effect->lead)) continue;
            effect->is_explained = true;
            cause->hurts |= effect->hurts;
            /* A note that explains a warning becomes a warning, or the problem would be hidden. */
            if (effect->severity > MODEL_NOTE && cause->severity == MODEL_NOTE &&
                (roles.learners & facts_bit(effect->subject)) == 0)
                cause->severity = MODEL_WARNING;
            if (effect->severity > MODEL_NOTE && layer_of(effect) < LAYER_PAST)
                note_symptom(cause, effect->lead);
        }
}

/* ---- Ranking the findings ---- */

/* Whether writes would work but for an alarm. Then no other fault is to blame for their failure. */
static bool is_only_alarmed(const struct judge_state *state)
{
    const struct facts *facts = state->facts;
    return HOLDS(ALARMED) && state->verdict->reads == MODEL_YES && !verdict_is_split(facts);
}

/* Raises the severity of a match that affects clients, according to the cluster's verdict. */
static void adjust_severity(const struct judge_state *state, struct match *match)
{
    const struct model_verdict *verdict = state->verdict;
    bool may_block = verdict->writes != MODEL_YES && !is_only_alarmed(state);
    match->hurts |=
        verdict->health == MODEL_UNKNOWN && match->severity == MODEL_ALERT && match->row->brief != NULL;
    bool explains_outage = verdict->writes == MODEL_NO && (match->row->explains & LAYER(FAILS)) != 0;
    bool costs_a_voter = may_block && (fact_type(match->lead->kind)->traits & UNSOUND) != 0;
    match->hurts |= explains_outage && (match->severity == MODEL_ALERT || costs_a_voter);
    if (!match->hurts) return;
    bool leaves_no_spare = verdict->spare == 0 && is_absent(state->facts, match->subject);
    match->severity =
        may_block || leaves_no_spare || match->severity == MODEL_ALERT ? MODEL_ALERT : MODEL_WARNING;
}

/* A finding about the cluster never ranks as a guess: a missing leader is certain even if the reason is not. */
static bool is_guess(const struct match *match)
{
    return match->row->is_guess && match->subject != FACTS_CLUSTER;
}

static struct judge_rank rank_of(const struct judge_state *state, const struct match *match)
{
    enum { HARM_NONE, HARM_SOME, HARM_GRAVE, HARM_ALL_WRITES };
    struct judge_rank rank = {HARM_NONE, match->severity, is_guess(match), fact_standing(match->lead->kind)};
    /* A guess that affects clients ranks as a warning, so that it cannot outrank a proven cause that affects them. */
    if (rank.is_guess && match->hurts) rank.severity = MODEL_WARNING;

    /* An alarm ranks highest only if it alone blocks writes, since it cannot be dealt with before the quorum
     * is back. Any other critical finding counts as some harm even if no call fails, as with wrong data. */
    if ((fact_type(match->lead->kind)->traits & CALLS_FAIL) != 0)
        rank.harm = is_only_alarmed(state) ? HARM_ALL_WRITES : HARM_SOME;
    else if (match->hurts)
        rank.harm = rank.severity == MODEL_ALERT ? HARM_GRAVE : HARM_SOME;
    else if (rank.severity == MODEL_ALERT && rank.standing != STANDING_FORECAST)
        rank.harm = HARM_SOME;

    /* An inferred cause ranks as measured if the calls' measured waits confirm it. A guess ranks at best as
     * inferred, whatever facts it rests on. */
    if (rank.standing == STANDING_INFERRED && match->is_confirmed) rank.standing = STANDING_MEASURED;
    if (rank.standing < STANDING_INFERRED && match->row->is_guess) rank.standing = STANDING_INFERRED;
    return rank;
}

int judge_compare(struct judge_rank a, struct judge_rank b)
{
    if (a.harm != b.harm) return a.harm > b.harm ? -1 : 1;
    if (a.severity != b.severity) return a.severity > b.severity ? -1 : 1;
    return a.is_guess != b.is_guess ? a.is_guess - b.is_guess : (int)a.standing - (int)b.standing;
}

static int compare_ranks(const void *first, const void *second)
{
    const struct match *a = first, *b = second;
    const double keys[][2] = {
        {a->is_explained, b->is_explained},
        {judge_compare(a->rank, b->rank), 0},
        {-(double)a->severity, -(double)b->severity},
        {layer_of(a) >= LAYER_SHARED, layer_of(b) >= LAYER_SHARED},
        {!a->is_confirmed, !b->is_confirmed},
        {layer_of(a), layer_of(b)},
        {strcmp(a->row->code, b->row->code) > 0, strcmp(a->row->code, b->row->code) < 0},
        {-fmax(0, a->lead->value), -fmax(0, b->lead->value)},
        {(double)a->subject, (double)b->subject},
    };
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++)
        if (keys[i][0] != keys[i][1]) return keys[i][0] < keys[i][1] ? -1 : 1;
    return 0;
}

static bool are_alike(const struct match *a, const struct match *b)
{
    bool are_of_members = a->subject != FACTS_CLUSTER && b->subject != FACTS_CLUSTER;
    if (a->row != b->row || a->row->per_member || !are_of_members) return false;
    return a->key->sign == b->key->sign && strcmp(a->lead->client.id, b->lead->client.id) == 0;
}

/* Whether the repair for `match` also is the repair for `other`. An error brings its own remedy. */
static bool repairs_too(const struct match *match, const struct match *other)
{
    bool is_same_repair =
        strcmp(match->row->code, other->row->code) == 0 && match->key->sign == other->key->sign;
    bool covers_its_members = other->subjects != 0 && (other->subjects & ~match->subjects) == 0;
    bool is_same_place = covers_its_members || match->subject == other->subject;
    bool is_other_client =
        other->lead->client.id[0] != 0 && strcmp(match->lead->client.id, other->lead->client.id) != 0;
    return is_same_repair && is_same_place && !is_other_client;
}

/* Joins the matches of one row at several members, and then those of several rows with one repair. The match that
 * ranks first takes in the others. */
static void join_matches(struct judge_state *state)
{
    struct match *end = state->matches + state->count;
    for (struct match *match = state->matches; match < end; match++)
        for (struct match *other = match + 1; other < end && !match->is_explained; other++) {
            if (other->is_explained || !are_alike(match, other)) continue;
            match->subjects |= other->subjects;
            other->is_explained = true;
        }

    for (struct match *match = state->matches; match < end; match++) {
        struct match *last = match;
        for (struct match *other = match + 1; other < end && !match->is_explained; other++) {
            if (other->is_explained || !repairs_too(match, other)) continue;
            match->severity = MAX(match->severity, other->severity);
            match->hurts |= other->hurts;
            other->is_explained = true;
            last->same_repair = other;
            last = other;
        }
    }
}

static void write_findings(struct judge_state *state, struct judgement *judgement)
{
    struct match *end = state->matches + state->count;
    for (struct match *match = state->matches; match < end; match++) {
        adjust_severity(state, match);
        match->rank = rank_of(state, match);
    }
    if (state->count > 1) qsort(state->matches, state->count, sizeof(state->matches[0]), compare_ranks);
    join_matches(state);
    for (struct match *match = state->matches; match < end && judgement->finding_count < MODEL_FINDINGS_MAX;
         match++) {
        if (match->is_explained) continue;
        struct model_finding *finding = &judgement->findings[judgement->finding_count++];
        finding_text_write(state->facts, state->verdict, match, finding);
    }
}

/* ---- The final judgement ---- */

/* Whether the match only says that this tool lacks a login, or a way to the members. */
static bool is_about_tool(const struct match *match)
{
    enum fact_kind lead = match->lead->kind;
    return lead == F_LOGIN_NEEDED || lead == F_OUT_OF_REACH || lead == F_PROXY_FAILS;
}

/* Whether any warning is the cluster's fault. */
static bool blames_cluster(const struct judge_state *state)
{
    EACH_OF (match, state->matches, state->count)
        if (!match->is_explained && match->severity > MODEL_NOTE && !is_about_tool(match)) return true;
    return false;
}

static void conclude(const struct judge_state *state, struct judgement *judgement)
{
    const struct facts *facts = state->facts;
    struct model_verdict *verdict = &judgement->verdict;
    const struct model_finding *first = judgement->finding_count > 0 ? &judgement->findings[0] : NULL;
    if (verdict->health == MODEL_HEALTHY && first != NULL && first->severity > MODEL_NOTE)
        verdict->health = blames_cluster(state) ? MODEL_DEGRADED : MODEL_UNKNOWN;
    if (verdict->health == MODEL_UNKNOWN)
        verdict->why = first == NULL ? "asking" : first->brief != NULL ? first->brief : "nothing answers";

    bool has_sure_cause = first != NULL && first->hurts && !first->is_guess;
    bool awaits_answer = HAVING(AWAIT_ANSWER) != 0 || HOLDS(AWAIT_ANSWER);
    judgement->is_decided = has_sure_cause && !awaits_answer;
    for (enum fact_kind kind = F_NONE + 1; kind < FACT_KINDS; kind++)
        for (size_t subject = 0; fact_type(kind)->layer == LAYER_DOUBT && subject < FACTS_SUBJECTS;
             subject++) {
            const struct fact *doubt = facts_own(facts, subject, kind);
            if (doubt == NULL || !(doubt->value > judgement->patience && doubt->value < 100)) continue;
            judgement->patience = (unsigned)doubt->value;
            phrase_write_fact(judgement->awaited, sizeof(judgement->awaited), facts, doubt);
        }
}

void judge(struct facts *facts, struct judgement *judgement)
{
    struct judge_state state = {.facts = facts, .verdict = &judgement->verdict};
    facts_drop_contradicted(facts);
    judgement->verdict = verdict_of(facts);
    judgement->finding_count = judgement->patience = 0;
    judgement->awaited[0] = 0;

    for (size_t i = 0; i < catalogue_size(); i++) {
        const struct row *row = catalogue_row(i);
        try_row(&state, row, FACTS_CLUSTER);
        EACH_BIT (member, facts_having(facts, row->needs[0])) try_row(&state, row, member);
    }

    mark_explained(&state);
    write_findings(&state, judgement);
    conclude(&state, judgement);
    judgement->broken = invariants_enforce(facts, judgement);
    verdict_require_vitals(facts, &judgement->verdict);
    verdict_limit(facts, &judgement->verdict);
    free(state.matches);
}
