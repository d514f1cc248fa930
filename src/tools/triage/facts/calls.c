/* Gathers the facts on how calls fare at each member, and where their time goes. */
#include "tools/triage/facts/gather_internal.h"

#define SHARE_LARGE 0.4 /* a resource is named if it takes at least this share of the calls' total time */
#define WAIT_LONG   1.0 /* a single test read of more seconds than this is worth reporting */
#define CPU_LOW     0.3 /* a member that uses less than this share of one core counts as idle */

/* Returns the second slowest of the recent Status calls, since the slowest may be chance. Status needs neither a
 * peer nor the disk, so this measures the member's responsiveness. */
static double status_time(const struct model_member *member)
{
    double slowest = NAN, second = NAN;
    for (size_t age = 0; age < 6; age++) {
        double time = ring_at(&member->round_trip_history, age);
        if (isnan(time)) continue;
        second = isnan(slowest) ? NAN : fmax(second, fmin(slowest, time));
        slowest = fmax(slowest, time);
    }
    return isnan(second) ? slowest : second;
}

static const char *describe(const struct gathering *on)
{
    struct buf text = {0};
    experience_describe(&text, &on->member->experience, LABEL(on->member));
    return arena_take_text(on->arena, &text);
}

static void gather_symptoms(const struct gathering *on)
{
    const struct model_member *member = on->member;
    const struct experience *experience = &member->experience;
    bool had_long_read =
        experience->read_worst > fmax(WAIT_LONG, experience_limit(experience, EXPERIENCE_READ));

    /* Report a single long read only for a member without a report. A cetcd member records and counts such
     * waits itself. */
    if (on->report == NULL && !experience->is_bad && had_long_read)
        ADD_FACT(on, WAITED, .value = experience->read_worst);
    if (member->has_lapsed && member->is_up) ADD_FACT(on, LAPSED);

    if (experience->is_bad)
        ADD_FACT_OF_KIND(on, experience_has_waits(experience) ? F_SLOW : F_FAILING, .text = describe(on),
                         .age = (double)(on->model->now - experience->bad_since) / 1e9);

    /* Check the round trips of the statuses, too. If an original etcd pauses and resumes before our first
     * read, only the first status shows that, and its time includes the handshakes. */
    bool was_late = HAS(on, ORIGINAL) && ring_max(&member->round_trip_history, MODEL_WINDOW) >
                                             EXPERIENCE_SLOW + (double)on->model->detour / 1e9;
    if (experience->is_doubtful || (was_late && !experience->is_bad))
        ADD_FACT(on, AWAIT_SAMPLES, .value = PATIENCE_MOST);
    else if (experience->is_bad)
        ADD_FACT(on, AWAIT_SAMPLES, .value = HAS(on, ORIGINAL) ? PATIENCE_LOAD : PATIENCE_SOME);
}

/* Whether clients' writes through this member have been committed between its last two scrapes. */
static bool commits_writes(const struct gathering *on)
{
    if (on->now == NULL || on->member->scrape_count < 2) return false;
    const struct scrape *before = model_scrape(on->member, 1);
    return on->now->puts > before->puts && call_counts_with(&on->now->calls, API_ADDS_KEYS).succeeded >
                                               call_counts_with(&before->calls, API_ADDS_KEYS).succeeded;
}

void gather_experience(const struct gathering *on)
{
    const struct model_member *member = on->member;
    const struct experience *experience = &member->experience;
    double cpu = RATE(on, cpu), status = status_time(member);
    gather_symptoms(on);

    if (commits_writes(on)) ADD_FACT(on, WRITES_COMMIT);
    if (experience->writes_are_stuck) ADD_FACT(on, WRITES_STUCK);
    if (experience->cannot_read)
        ADD_FACT(on, CANNOT_READ, .text = experience->read_error);
    else if (experience->reads_are_bad && experience->reads_failed > 0)
        ADD_FACT(on, READS_FAIL, .text = experience->read_error);

    /* Report a slow Status call only if it is slow enough to explain the latency of reads. */
    if (status > fmax(experience_limit(experience, EXPERIENCE_STATUS) - EXPERIENCE_SLOW / 2,
                      experience->read_typical / 4))
        ADD_FACT(on, STATUS_SLOW, .value = status);
    if (cpu >= MODEL_CPU_HIGH) ADD_FACT(on, CPU_HIGH, .value = cpu);
    if (cpu < CPU_LOW) ADD_FACT(on, CPU_LOW, .value = cpu);

    if (on->now == NULL) return;
    double open = call_count_open(call_counts_with(&on->now->calls, API_READS_KEYS | API_WRITES_KEYS));
    if (open > 2) ADD_FACT(on, CALLS_PILE_UP, .value = open);
}

/* Names the resource for which calls wait most, and the client that uses it most. */
static void gather_largest_wait(const struct gathering *on)
{
    static const enum fact_kind kinds[WAITS] = {[WAIT_ADMISSION] = F_TIME_ADMISSION,
                                                [WAIT_PROCESSOR] = F_TIME_PROCESSOR,
                                                [WAIT_LOG] = F_TIME_LOG,
                                                [WAIT_QUORUM] = F_TIME_QUORUM,
                                                [WAIT_APPLY] = F_TIME_PROCESSOR,
                                                [WAIT_PAGES] = F_TIME_PAGES};

    const struct waits *waits = &on->member->waits;
    enum wait wait = waits_largest(waits);
    double all = waits_service_time(waits);
    if (wait == WAITS || kinds[wait] == F_NONE) return;

    bool stands_out = waits->of[wait] >= SHARE_LARGE * all;
    bool are_waits_long = all >= EXPERIENCE_SLOW / 4 * fmin(waits->calls, 10);
    if (!stands_out || !are_waits_long) return;

    /* Do not blame a follower's disk on an estimate alone. The original etcd's waits are estimated, and a
     * follower that receives no entries also makes no syncs. */
    bool is_estimate = waits->source == WAITS_ESTIMATED;
    bool may_blame_disk =
        !is_estimate || on->member->fsync > MODEL_FSYNC_SLOW || HAS(on, DISK_HANGS) || HAS(on, LEADER);
    if (wait == WAIT_LOG && !may_blame_disk) return;

    /* Waits for the disk or the quorum are no client's fault. */
    bool has_user = wait != WAIT_LOG && wait != WAIT_QUORUM && wait != WAIT_PAGES;
    ADD_FACT_OF_KIND(on, kinds[wait], .value = waits->of[wait] / all,
                     .text = is_estimate ? NULL : TEXT("%s", units_percent(waits->of[wait] / all).text),
                     .client = has_user ? gather_heaviest(on, waits_top_client(NULL, wait).measure)
                                        : (struct fact_client){0});
}

/* If clients wait at most of the members, the leader is the suspect, since every call goes through it. */
void gather_shared_slowness(const struct gathering *on)
{
    const struct gathering *leader = gather_by_id(on, on->model->leader);
    uint64_t slow = MEMBERS_WITH(on, SLOW);
    size_t count = (size_t)mask_count(slow);
    if (slow == 0) return;
    EACH_MEMBER (each, on)
        if (each->now != NULL) gather_largest_wait(each);

    bool are_most_slow = count > 1 && 2 * count > on->model->voters;
    bool is_leader_slow = leader != on && HAS(leader, SLOW);
    bool is_follower_worse = !HAS(leader, CANNOT_READ) && MEMBERS_WITH(on, CANNOT_READ) != 0;
    if (are_most_slow && is_leader_slow && !is_follower_worse)
        ADD_FACT(leader, ALL_SLOW, .others = slow, .text = FACT_OF(leader, SLOW)->text);
}
