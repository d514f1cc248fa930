/* verdict: whether the cluster accepts writes and reads, and how many voters may fail. It goes by what clients
 * experience, and never concludes anything from members that could not be asked. */
#include "tools/triage/each.h"
#include "tools/triage/judge/judge_internal.h"
#include "tools/triage/judge/tolerance.h"

#include <math.h>
#include <stdio.h>
#include <sys/param.h>

#define CONCLUDE(name, ...)                                                                                  \
    facts_add(facts, (struct fact){.kind = F_##name, .subject = FACTS_CLUSTER, __VA_ARGS__})

enum { USUAL_VOTERS = 3 }; /* the least size that is assumed while the member list is not known */

static const struct model_verdict no_verdict = {.health = MODEL_UNKNOWN, .spare = -1, .why = ""};

/* ---- Sets of members ---- */

static bool all_among(uint64_t members, uint64_t among)
{
    return (members & ~among) == 0;
}

static int voter_count(const struct facts *facts)
{
    return mask_count(HAVING(VOTER));
}

int verdict_quorum(const struct facts *facts)
{
    return voter_count(facts) / 2 + 1;
}

static bool make_quorum(const struct facts *facts, uint64_t voters)
{
    return mask_count(voters) >= verdict_quorum(facts);
}

uint64_t verdict_missing(const struct facts *facts)
{
    uint64_t heard = HAVING(ANSWERS) | HAVING(CONNECTED);
    uint64_t apart = HAVING(ISOLATED) | HAVING(WAITING);
    return HAVING(VOTER) & (~heard | apart);
}

/* All voters but those that neither we nor their peers can connect to. */
static uint64_t living_voters(const struct facts *facts)
{
    uint64_t dead = HAVING(DEAD) & HAVING(REFUSES);
    return HAVING(VOTER) & ~dead;
}

uint64_t verdict_others(const struct facts *facts, size_t member, enum fact_kind kind)
{
    const struct fact *fact = facts_own(facts, member, kind);
    return fact == NULL ? 0 : fact->others;
}

bool verdict_is_split(const struct facts *facts)
{
    uint64_t apart = HAVING(SPLIT) | HAVING(HOST_APART);
    return HOLDS(SPLIT) || HOLDS(TWINS) || apart != 0;
}

/* ---- When no member answers ---- */

static bool half_have_no_leader_or_refuse(const struct facts *facts)
{
    uint64_t leaderless = HAVING(KNOWS_NO_LEADER);
    double size = USUAL_VOTERS;
    EACH_BIT (member, leaderless) size = fmax(size, facts_own(facts, member, F_KNOWS_NO_LEADER)->value);
    return leaderless != 0 && 2 * mask_count(leaderless | HAVING(REFUSES)) >= size;
}

static bool all_wait_or_do_not_run(const struct facts *facts)
{
    uint64_t waiting = HAVING(WAITING) | HAVING(HOST_WAITS);
    uint64_t not_running = HAVING(REFUSES) | HAVING(UNSTARTED);
    return waiting != 0 && all_among(HAVING(NAME), waiting | not_running);
}

static bool too_few_voters_may_serve(const struct facts *facts)
{
    uint64_t not_serving = HAVING(REFUSES) | HAVING(WAITING);
    return HOLDS(MEMBERS_KNOWN) && !make_quorum(facts, HAVING(VOTER) & ~not_serving);
}

/* Silence alone proves nothing, since our own network may be the reason. */
static bool is_surely_down(const struct facts *facts)
{
    if (HAVING(ANSWERS) != 0 || HAVING(KNOWS_LEADER) != 0) return false;
    return half_have_no_leader_or_refuse(facts) || all_wait_or_do_not_run(facts) ||
           too_few_voters_may_serve(facts);
}

static struct model_verdict verdict_of_outage(const struct facts *facts)
{
    bool is_spare_known = HOLDS(MEMBERS_KNOWN) || HOLDS(LOGIN_BLOCKED);
    return (struct model_verdict){.health = MODEL_CRITICAL,
                                  .writes = MODEL_NO,
                                  .reads = MODEL_NO,
                                  .spare = is_spare_known ? 0 : -1,
                                  .why = ""};
}

/* ---- When members answer ---- */

/* Without the member list, only a failure that we have seen ourselves allows a verdict. */
static bool can_judge_service(const struct facts *facts)
{
    if (HAVING(ANSWERS) == 0 || HAVING(VOTER) == 0) return false;
    bool has_seen_failure = HAVING(CANNOT_READ) != 0 || HOLDS(ALARMED);
    return !HOLDS(LIST_REFUSED) || has_seen_failure;
}

/* Unfit members vote, and one of them may even lead, but they serve nobody. */
static bool only_unfit_voters_are_left(const struct facts *facts)
{
    return HAVING(UNFIT) != 0 && all_among(HAVING(VOTER), verdict_missing(facts) | HAVING(UNFIT));
}

/* Dead voters can break the quorum even while there is a leader, since the leader steps down only later. */
static bool has_quorum(const struct facts *facts)
{
    return HOLDS(HAS_LEADER) && make_quorum(facts, living_voters(facts)) &&
           !only_unfit_voters_are_left(facts);
}

static bool reads_fail_everywhere(const struct facts *facts)
{
    uint64_t serving = HAVING(VOTER) & HAVING(ANSWERS) & ~HAVING(UNFIT);
    return serving != 0 && all_among(serving, HAVING(CANNOT_READ));
}

static bool writes_are_stuck(const struct facts *facts)
{
    bool is_leader_stuck = (HAVING(LEADER) & HAVING(WRITES_STUCK)) != 0;
    uint64_t stuck = HAVING(DISK_HANGS) | HAVING(WRITES_STUCK);
    return reads_fail_everywhere(facts) || is_leader_stuck ||
           !make_quorum(facts, living_voters(facts) & ~stuck);
}

/* A freshly committed write outweighs any sign that writes are stuck. */
static bool writes_commit(const struct facts *facts)
{
    if (HAVING(WRITES_COMMIT) != 0) return true;
    bool quorum_has_files = make_quorum(facts, living_voters(facts) & ~HAVING(FILES_GONE));
    return quorum_has_files && !writes_are_stuck(facts);
}

/* Besides the quorum, clients need one member that they can reach. */
static int spare_voters(const struct facts *facts)
{
    if (!HOLDS(MEMBERS_KNOWN)) return -1;
    uint64_t closed_to_clients = (HAVING(NOT_FOR_US) | HAVING(URL_ASTRAY)) & ~HAVING(ANSWERS);
    int open_to_clients = mask_count(HAVING(VOTER) & ~closed_to_clients);
    return MIN(tolerance_spare(facts), MAX(0, open_to_clients - 1));
}

static struct model_verdict verdict_of_service(const struct facts *facts)
{
    bool can_read = has_quorum(facts) && !reads_fail_everywhere(facts);
    bool can_write = has_quorum(facts) && !HOLDS(ALARMED) && writes_commit(facts);
    return (struct model_verdict){.health = can_write ? MODEL_HEALTHY : MODEL_CRITICAL,
                                  .writes = can_write ? MODEL_YES : MODEL_NO,
                                  .reads = can_read ? MODEL_YES : MODEL_NO,
                                  .spare = spare_voters(facts),
                                  .why = ""};
}

/* ---- Why there is no quorum ---- */

/* The members at both ends of the links on which one refuses the other. */
static uint64_t refusing_each_other(const struct facts *facts)
{
    uint64_t members = 0;
    for (enum fact_kind kind = F_PEERS_FOREIGN; kind <= F_PEERS_TLS; kind++)
        EACH_BIT (member, facts_having(facts, kind))
            members |= facts_bit(member) | verdict_others(facts, member, kind);
    return members;
}

static bool knows_the_voters(const struct facts *facts)
{
    if (HOLDS(LIST_REFUSED) || HOLDS(LOGIN_BLOCKED)) return false;
    return HOLDS(MEMBERS_KNOWN) || HAVING(ANSWERS) != 0;
}

/* Says how to get back a quorum that is lost because the voters in `absent` show no sign of running. */
static void conclude_lost_quorum(struct facts *facts, uint64_t absent)
{
    uint64_t silent = HAVING(VOTER) & ~HAVING(ANSWERS);
    char text[64];
    snprintf(text, sizeof(text), "%d of %d voters %s, %d are needed", mask_count(HAVING(VOTER) & ~absent),
             voter_count(facts), absent == silent ? "answer" : "run", verdict_quorum(facts));
    CONCLUDE(QUORUM_LOST, .text = text, .others = silent);

    /* A member that has ended with an error needs more than a start. */
    uint64_t stopped = HAVING(DOWN) | HAVING(UNSTARTED);
    uint64_t to_start = absent & stopped & ~HAVING(LAST_WORDS);
    uint64_t to_bring_back = absent & ~to_start;
    CONCLUDE(TO_START, .others = to_start);
    CONCLUDE(TO_BRING_BACK, .others = to_bring_back);

    uint64_t host_responds = HAVING(REFUSES) | HAVING(HANGS);
    uint64_t beyond_reach = to_bring_back & ~host_responds;
    if (make_quorum(facts, beyond_reach)) CONCLUDE(BEYOND_REACH, .others = beyond_reach);

    uint64_t added_but_unstarted = HAVING(UNSTARTED) & ~HAVING(FOUNDER);
    const struct fact *url = facts_own(facts, mask_first(absent), F_PEER_URL);
    if (all_among(absent, added_but_unstarted) && url != NULL) CONCLUDE(NEVER_STARTED, .text = url->text);
}

/* Tells a lack of running voters from voters that run and fail to elect a leader. */
static void conclude_why_no_quorum(struct facts *facts)
{
    if (!knows_the_voters(facts)) return;
    uint64_t running = HAVING(ANSWERS) | HAVING(WAITING) | HAVING(RUNS) | refusing_each_other(facts);
    uint64_t absent = HAVING(VOTER) & ~running;

    if (absent != 0 && !make_quorum(facts, HAVING(VOTER) & running))
        conclude_lost_quorum(facts, absent);
    else if (!HOLDS(HAS_LEADER) && HAVING(ANSWERS) != 0)
        CONCLUDE(NO_LEADER);
}

/* ---- The verdict ---- */

/* Whether a voter may be missing only because this program was stalled before its answer came. */
static bool own_stall_may_hide_a_voter(const struct facts *facts)
{
    uint64_t settled = HAVING(ANSWERS) | HAVING(DEAD);
    uint64_t awaited = HAVING(AWAIT_ANSWER) & ~settled;
    return HOLDS(OWN_DELAY) && (verdict_missing(facts) & awaited) != 0;
}

static bool rules_refuse_most_writes(const struct facts *facts)
{
    return HOLDS(BLOCKS_ALL) || (HOLDS(RULES_STOP_WRITES) && HAVING(WRITES_COMMIT) == 0);
}

/* A learner that is ready shows that the cluster is about to grow to an odd size. */
static void conclude_even_voters(struct facts *facts)
{
    int voters = voter_count(facts);
    if (!HOLDS(MEMBERS_KNOWN) || voters % 2 != 0 || HAVING(LEARNER_READY) != 0) return;

    char fewer[16];
    snprintf(fewer, sizeof(fewer), "%d", voters - 1);
    CONCLUDE(EVEN_VOTERS, .value = voters, .text = fewer);
}

struct model_verdict verdict_of(struct facts *facts)
{
    if (own_stall_may_hide_a_voter(facts)) return no_verdict;
    struct model_verdict verdict = no_verdict;
    if (is_surely_down(facts))
        verdict = verdict_of_outage(facts);
    else if (can_judge_service(facts))
        verdict = verdict_of_service(facts);

    if (verdict.writes == MODEL_NO) CONCLUDE(WRITES_BLOCKED);
    if (verdict.reads == MODEL_NO) CONCLUDE(NO_QUORUM);
    /* Writes that commit prove a quorum, whatever has become of our reads. */
    if (verdict.reads == MODEL_NO && verdict.writes != MODEL_YES) conclude_why_no_quorum(facts);

    if (verdict.health == MODEL_HEALTHY && verdict_is_split(facts)) {
        verdict.health = MODEL_CRITICAL;
        verdict.spare = 0;
    }
    /* Whether a write works then depends on the client. */
    if (verdict.writes == MODEL_YES && rules_refuse_most_writes(facts)) verdict.writes = MODEL_NOT_KNOWN;
    if (verdict.health == MODEL_HEALTHY) conclude_even_voters(facts);
    return verdict;
}

/* ---- Claiming no more than was seen ---- */

static bool sees_half_of_the_voters(const struct facts *facts)
{
    uint64_t tell_their_state =
        HAVING(ANSWERS) | HAVING(KNOWS_NO_LEADER) | HAVING(WAITING) | HAVING(HOST_WAITS);
    uint64_t not_running = HAVING(REFUSES) | HAVING(DOWN) | HAVING(UNSTARTED);
    uint64_t hung = HAVING(HANGS) & ~HAVING(RUNS);
    uint64_t seen = tell_their_state | not_running | hung;

    int voters = HOLDS(MEMBERS_KNOWN) ? voter_count(facts) : MAX(USUAL_VOTERS, voter_count(facts));
    return 2 * mask_count(seen & HAVING(VOTER)) >= voters;
}

void verdict_limit(const struct facts *facts, struct model_verdict *verdict)
{
    bool leader_answers = (HAVING(LEADER) & HAVING(ANSWERS)) != 0;
    if (verdict->reads != MODEL_NO || leader_answers || sees_half_of_the_voters(facts)) return;

    verdict->reads = MODEL_NOT_KNOWN;
    if (verdict->writes == MODEL_NO && !HOLDS(ALARMED)) verdict->writes = MODEL_NOT_KNOWN;
}

void verdict_require_vitals(const struct facts *facts, struct model_verdict *verdict)
{
    const struct fact *missing = facts_own(facts, FACTS_CLUSTER, F_VITALS_MISSING);
    if (verdict->health != MODEL_HEALTHY) return;

    if (HOLDS(VITALS_BAD)) {
        verdict->health = MODEL_DEGRADED;
    } else if (missing != NULL) {
        verdict->health = MODEL_UNKNOWN;
        verdict->lacks_only_vitals = true;
        verdict->why = missing->text;
    }

    bool has_seen_a_write = (HAVING(WRITE_TIMED) | HAVING(WRITES_COMMIT)) != 0;
    if (verdict->health != MODEL_HEALTHY && !has_seen_a_write) verdict->writes = MODEL_NOT_KNOWN;
}
