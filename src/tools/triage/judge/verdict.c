/* verdict: whether the cluster accepts writes and reads, and how many voters may fail. It goes by what clients
 * experience, and never concludes anything from members that could not be asked. */
#include "tools/triage/judge/judge_internal.h"
#include "tools/triage/judge/tolerance.h"

#include <math.h>
#include <stdio.h>
#include <sys/param.h>

#define CONCLUDE(name, ...)                                                                                  \
    facts_add(facts, (struct fact){.kind = F_##name, .subject = FACTS_CLUSTER, __VA_ARGS__})

uint64_t verdict_missing(const struct facts *facts)
{
    return HAVING(VOTER) & (~(HAVING(ANSWERS) | HAVING(CONNECTED)) | HAVING(ISOLATED) | HAVING(WAITING));
}

uint64_t verdict_others(const struct facts *facts, size_t member, enum fact_kind kind)
{
    const struct fact *fact = facts_own(facts, member, kind);
    return fact == NULL ? 0 : fact->others;
}

bool verdict_is_split(const struct facts *facts)
{
    return HOLDS(SPLIT) || HAVING(SPLIT) != 0 || HOLDS(TWINS) || HAVING(HOST_APART) != 0;
}

/* Whether a cluster in which no member answers is certainly down: most members refuse connections, wait, or have no
 * leader according to their metrics. Otherwise our own network may be the reason. */
static bool is_surely_down(const struct facts *facts, int quorum)
{
    uint64_t waiting = HAVING(WAITING) | HAVING(HOST_WAITS), leaderless = HAVING(KNOWS_NO_LEADER),
             voters = HAVING(VOTER);
    double members = 3;
    if (HAVING(KNOWS_LEADER) != 0) return false;
    for (size_t i = 0; i < facts_member_count(facts); i++)
        if ((leaderless & facts_bit(i)) != 0)
            members = fmax(members, facts_own(facts, i, F_KNOWS_NO_LEADER)->value);
    return (leaderless != 0 && 2 * mask_count(leaderless | HAVING(REFUSES)) >= members) ||
           (waiting != 0 && (HAVING(NAME) & ~(waiting | HAVING(REFUSES) | HAVING(UNSTARTED))) == 0) ||
           (HOLDS(MEMBERS_KNOWN) && mask_count(voters & ~(HAVING(REFUSES) | HAVING(WAITING))) < quorum);
}

/* Decides whether reads and writes work. Dead voters can break the quorum even while there is a leader, since the
 * leader steps down only later. A freshly committed write outweighs any sign that writes are stuck. */
static void judge_service(const struct facts *facts, int quorum, struct model_verdict *verdict)
{
    uint64_t voters = HAVING(VOTER), alive = voters & ~(HAVING(DEAD) & HAVING(REFUSES)),
             answering = voters & HAVING(ANSWERS) & ~HAVING(UNFIT);
    /* Unfit members vote, and one of them may even lead, but they serve nobody. */
    bool are_all_unfit = HAVING(UNFIT) != 0 && (voters & ~(verdict_missing(facts) | HAVING(UNFIT))) == 0;
    bool has_quorum = HOLDS(HAS_LEADER) && mask_count(alive) >= quorum && !are_all_unfit;
    bool are_all_unread = answering != 0 && (answering & ~HAVING(CANNOT_READ)) == 0;
    bool is_stuck = are_all_unread || (HAVING(WRITES_STUCK) & HAVING(LEADER)) != 0 ||
                    mask_count(alive & ~(HAVING(DISK_HANGS) | HAVING(WRITES_STUCK))) < quorum;
    bool can_store = mask_count(alive & ~HAVING(FILES_GONE)) >= quorum;
    verdict->reads = has_quorum && !are_all_unread ? MODEL_YES : MODEL_NO;
    bool commits = (can_store && !is_stuck) || HAVING(WRITES_COMMIT) != 0;
    verdict->writes = has_quorum && !HOLDS(ALARMED) && commits ? MODEL_YES : MODEL_NO;
    verdict->health = verdict->writes == MODEL_NO ? MODEL_CRITICAL : MODEL_HEALTHY;
    /* Besides the quorum, clients need one member that they can reach. */
    uint64_t closed = (HAVING(NOT_FOR_US) | HAVING(URL_ASTRAY)) & ~HAVING(ANSWERS);
    if (HOLDS(MEMBERS_KNOWN))
        verdict->spare = MIN(tolerance_spare(facts), MAX(0, mask_count(voters & ~closed) - 1));
}

/* Adds the facts about a lost quorum. Members that wait, or that their peers refuse, are already running, so they
 * are not listed as members to start. */
static void conclude_quorum(struct facts *facts, int quorum)
{
    uint64_t voters = HAVING(VOTER), silent = voters & ~HAVING(ANSWERS), refusing = 0;
    for (size_t i = 0; i < facts_member_count(facts); i++)
        for (enum fact_kind kind = F_PEERS_FOREIGN; kind <= F_PEERS_TLS; kind++)
            if (facts_own(facts, i, kind) != NULL) refusing |= facts_bit(i) | verdict_others(facts, i, kind);

    uint64_t missing = silent & ~(HAVING(WAITING) | HAVING(RUNS) | refusing);
    uint64_t to_start = missing & (HAVING(DOWN) | HAVING(UNSTARTED)) & ~HAVING(LAST_WORDS);
    uint64_t beyond = missing & ~to_start & ~(HAVING(REFUSES) | HAVING(HANGS));
    char text[64];

    if (HOLDS(LIST_REFUSED) || HOLDS(LOGIN_BLOCKED) || (HAVING(ANSWERS) == 0 && !HOLDS(MEMBERS_KNOWN)))
        return;
    if (missing == 0 || mask_count(voters & ~missing) >= quorum) {
        if (!HOLDS(HAS_LEADER) && HAVING(ANSWERS) != 0) CONCLUDE(NO_LEADER);
        return;
    }

    snprintf(text, sizeof(text), "%d of %d voters %s, %d are needed", mask_count(voters & ~missing),
             mask_count(voters), missing == silent ? "answer" : "run", quorum);
    CONCLUDE(QUORUM_LOST, .text = text, .others = silent);
    CONCLUDE(TO_START, .others = to_start);
    CONCLUDE(TO_BRING_BACK, .others = missing & ~to_start);
    if (mask_count(beyond) >= quorum) CONCLUDE(BEYOND_REACH, .others = beyond);

    const struct fact *url = facts_own(facts, mask_first(missing), F_PEER_URL);
    if ((missing & ~(HAVING(UNSTARTED) & ~HAVING(FOUNDER))) == 0 && url != NULL)
        CONCLUDE(NEVER_STARTED, .text = url->text);
}

void verdict_limit(const struct facts *facts, struct model_verdict *verdict)
{
    uint64_t seen = HAVING(ANSWERS) | HAVING(KNOWS_NO_LEADER) | HAVING(WAITING) | HAVING(HOST_WAITS) |
                    (HAVING(HANGS) & ~HAVING(RUNS)) | HAVING(REFUSES) | HAVING(DOWN) | HAVING(UNSTARTED);
    int voters = HOLDS(MEMBERS_KNOWN) ? mask_count(HAVING(VOTER)) : MAX(3, mask_count(HAVING(VOTER)));
    if (verdict->reads != MODEL_NO || 2 * mask_count(seen & HAVING(VOTER)) >= voters ||
        (HAVING(LEADER) & HAVING(ANSWERS)) != 0)
        return;
    verdict->reads = MODEL_NOT_KNOWN;
    if (verdict->writes == MODEL_NO && !HOLDS(ALARMED)) verdict->writes = MODEL_NOT_KNOWN;
}

struct model_verdict verdict_of(struct facts *facts)
{
    struct model_verdict verdict = {.health = MODEL_UNKNOWN, .spare = -1, .why = ""};
    int voters = mask_count(HAVING(VOTER)), quorum = voters / 2 + 1;
    char fewer[16];

    if (HAVING(ANSWERS) == 0 && is_surely_down(facts, quorum))
        verdict = (struct model_verdict){MODEL_CRITICAL, MODEL_NO, MODEL_NO,
                                         HOLDS(MEMBERS_KNOWN) || HOLDS(LOGIN_BLOCKED) ? 0 : -1, ""};
    else if (HAVING(ANSWERS) != 0 && voters > 0 &&
             (!HOLDS(LIST_REFUSED) || HAVING(CANNOT_READ) != 0 || HOLDS(ALARMED)))
        judge_service(facts, quorum, &verdict);

    /* Give no verdict if this program was stalled itself, and still awaits the answer of a missing voter. */
    if (HOLDS(OWN_DELAY) &&
        (verdict_missing(facts) & HAVING(AWAIT_ANSWER) & ~(HAVING(ANSWERS) | HAVING(DEAD))) != 0)
        return (struct model_verdict){.health = MODEL_UNKNOWN, .spare = -1, .why = ""};

    if (verdict.writes == MODEL_NO) CONCLUDE(WRITES_BLOCKED);
    if (verdict.reads == MODEL_NO) {
        CONCLUDE(NO_QUORUM);
        /* Writes that commit prove a quorum, whatever has become of our reads. */
        if (verdict.writes != MODEL_YES) conclude_quorum(facts, quorum);
    }

    if (verdict.health == MODEL_HEALTHY && verdict_is_split(facts)) {
        verdict.health = MODEL_CRITICAL;
        verdict.spare = 0;
    }

    /* If traffic rules refuse most writes, whether a write works depends on the client, so report it as
     * unknown. */
    bool refuses_all = HOLDS(BLOCKS_ALL) || (HOLDS(RULES_STOP_WRITES) && HAVING(WRITES_COMMIT) == 0);
    if (refuses_all && verdict.writes == MODEL_YES) verdict.writes = MODEL_NOT_KNOWN;

    snprintf(fewer, sizeof(fewer), "%d", voters - 1);
    if (verdict.health == MODEL_HEALTHY && HOLDS(MEMBERS_KNOWN) && voters % 2 == 0 &&
        HAVING(LEARNER_READY) == 0)
        CONCLUDE(EVEN_VOTERS, .value = voters, .text = fewer);
    return verdict;
}
