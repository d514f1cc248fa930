#include "housekeeping.h"

#include "base/duration.h"
#include "world.h"

#include <stdlib.h>

#define STEP     (5 * SECOND) /* as in the server: five election timeouts */
#define INTERVAL (40 * SECOND)

/* An order can be as old as the leader's patience with answers and the member's with the leader. */
#define KNOWN_AFTER (6 * STEP)
/* A member that has been here for so long has answered the leader. */
#define HEARD_AFTER (2 * STEP)
/* A new leader waits, then it waits for a silent member, then somebody may fail and another one try. */
#define SETTLED_AFTER (14 * STEP)
#define HANGS_FOR     (INTERVAL + 2 * SETTLED_AFTER)

enum {
    KEEP = 2,
    HANGS_ONE_IN = 8, /* backups */
    FREE_PERCENT = 30,
    FREE_BYTES = 1 << 15,
    RESTS = 10, /* a member rests for so many times as long as it has defragmented */
};

/* ---- what goes on in the cluster ---- */

static int64_t now_in(const struct world *world)
{
    return sim_cluster_now(world->cluster);
}

static uint64_t digest(uint64_t digest, uint64_t value)
{
    return (digest ^ value) * UINT64_C(1099511628211);
}

static uint64_t digest_links(struct world *world)
{
    size_t members = sim_cluster_members(world->cluster);
    uint64_t links = members;
    for (size_t a = 0; a < members; a++)
        for (size_t b = 0; b < members; b++)
            if (a != b)
                links = digest(links, sim_network_link(sim_cluster_network(world->cluster), a, b)->cut);
    return links;
}

static uint64_t digest_situation(struct world *world)
{
    uint64_t situation = world->housekeeping.links;
    for (size_t i = 0; i < sim_cluster_members(world->cluster); i++) {
        bool is_here = world->housekeeping.presence[i].is_here;
        situation = digest(situation, is_here);
        if (!is_here) continue;
        situation = digest(situation, sim_maintainer_is_hanging(world->housekeeping.maintainer, i));
        struct sim_member *member = sim_cluster_member(world->cluster, i);
        struct raft_status raft = raft_status(node_raft(sim_member_node(member)));
        situation = digest(digest(situation, sim_member_lives(member)), raft.hard_state.term);
        situation = digest(situation, raft.soft_state.lead);
    }
    return situation;
}

static void look_around(struct world *world)
{
    struct housekeeping *keeping = &world->housekeeping;
    uint64_t links = digest_links(world);
    if (links != keeping->links) keeping->connected_since = now_in(world);
    keeping->links = links;
    uint64_t situation = digest_situation(world);
    if (situation != keeping->situation) keeping->calm_since = now_in(world);
    keeping->situation = situation;
}

/* A backup must survive what happens to its member. */
static void check_backup_is_there(struct world *world, size_t member)
{
    const struct backup_made *newest = &world->housekeeping.newest[member];
    struct fs *fs = fs_sim_fs(sim_member_disk(sim_cluster_member(world->cluster, member)));
    bool exists = false;
    if (newest->at == 0) return;
    char *path = mem_printf(SIM_MAINTAINER_DIRECTORY "/%s", newest->name);
    struct error *error = fs_exists(fs, path, &exists);
    if (error == NULL && !exists)
        sim_checker_fail(world->checker, "m%zu has lost its backup %s", member, path);
    error_free(error);
    free(path);
}

void housekeeping_event(struct world *world, const struct sim_event *event)
{
    struct housekeeping *keeping = &world->housekeeping;
    bool is_here = event->kind == SIM_EVENT_START || event->kind == SIM_EVENT_RESUME;
    bool is_gone = event->kind == SIM_EVENT_STOP || event->kind == SIM_EVENT_CRASH ||
                   event->kind == SIM_EVENT_PAUSE || event->kind == SIM_EVENT_FAIL;
    if (event->kind == SIM_EVENT_START) check_backup_is_there(world, event->member);
    if (!is_here && !is_gone) return;
    if (keeping->presence[event->member].is_here == is_here) return;
    keeping->presence[event->member].is_here = is_here;
    keeping->presence[event->member].since = event->at;
}

static bool is_connected(const struct world *world, size_t a, size_t b)
{
    struct sim_network *network = sim_cluster_network(world->cluster);
    return a == b || (!sim_network_link(network, a, b)->cut && !sim_network_link(network, b, a)->cut);
}

/* Whether the member has been here for this time, connected to all others. */
static bool has_been_here(const struct world *world, size_t member, int64_t time)
{
    const struct housekeeping *keeping = &world->housekeeping;
    for (size_t i = 0; i < sim_cluster_members(world->cluster); i++)
        if (!is_connected(world, i, member)) return false;
    return keeping->presence[member].is_here && now_in(world) - keeping->presence[member].since > time &&
           now_in(world) - keeping->connected_since > time;
}

/* ---- one at a time ---- */

static void check_alone(struct world *world, size_t member, enum sim_task task)
{
    static const char *const names[] = {"defragment", "make backups"};
    for (size_t i = 0; i < sim_cluster_members(world->cluster); i++)
        if (i != member && sim_maintainer_is_busy(world->housekeeping.maintainer, i, task) &&
            !operator_has_removed(world, i))
            sim_checker_fail(world->checker, "m%zu and m%zu %s at once", i, member, names[task]);
}

static void check_nobody_is_missing(struct world *world, size_t member)
{
    const struct cluster *cluster = node_cluster(sim_member_node(sim_cluster_member(world->cluster, member)));
    for (size_t i = 0; i < cluster_member_count(cluster); i++) {
        size_t other = sim_cluster_find(world->cluster, cluster_member_at(cluster, i)->id);
        if (other == sim_cluster_members(world->cluster) || world->housekeeping.presence[other].is_here)
            continue;
        int64_t time = now_in(world) - world->housekeeping.presence[other].since;
        if (time > KNOWN_AFTER)
            sim_checker_fail(world->checker, "m%zu defragments although m%zu has been missing for %lld s",
                             member, other, (long long)(time / SECOND));
    }
}

static void check_backup_is_due(struct world *world, size_t member)
{
    /* The members' clocks differ by up to 3 %, and know only seconds. */
    const int64_t interval = INTERVAL - INTERVAL / 30 - 2 * SECOND;
    for (size_t i = 0; i < sim_cluster_members(world->cluster); i++) {
        int64_t at = world->housekeeping.backup_at[i];
        if (at != 0 && now_in(world) - at < interval && has_been_here(world, i, HEARD_AFTER))
            sim_checker_fail(world->checker, "m%zu makes a backup, but m%zu has one that is %lld s old",
                             member, i, (long long)((now_in(world) - at) / SECOND));
    }
}

static void on_begin(void *context, size_t member, enum sim_task task)
{
    struct world *world = context;
    world_tell(world, "m%zu begins to %s", member, task == SIM_DEFRAGMENT ? "defragment" : "make a backup");
    world->housekeeping.began_at[member][task] = now_in(world);
    check_alone(world, member, task);
    if (task == SIM_DEFRAGMENT) {
        check_nobody_is_missing(world, member);
    } else {
        check_backup_is_due(world, member);
        sim_checker_begin(world->checker, &world->housekeeping.reads[member]);
    }
    faults_turn(world, member, 6);
}

static int64_t on_copy(void *context, size_t member, uint64_t index)
{
    struct world *world = context;
    uint64_t answered = world->housekeeping.reads[member].floor_index;
    if (index < answered)
        sim_checker_fail(world->checker, "m%zu backs up index %llu, but %llu was answered before it began",
                         member, (unsigned long long)index, (unsigned long long)answered);
    if (!rng_chance(&world->housekeeping.rng, 1, HANGS_ONE_IN)) return 0;
    world_tell(world, "the directory of m%zu's backups hangs", member);
    return HANGS_FOR;
}

static void on_ask(void *context, size_t leader, const struct schedule_question *question)
{
    struct world *world = context;
    size_t begins =
        sim_cluster_find(world->cluster, question->defragment != 0 ? question->defragment : question->backup);
    if (begins == sim_cluster_members(world->cluster))
        faults_turn(world, leader, 40);
    else
        faults_turn(world, question->round % 2 == 0 ? leader : begins, 4);
}

static void take_backup(struct world *world, size_t member, const struct backup_made *made)
{
    struct housekeeping *keeping = &world->housekeeping;
    for (size_t i = 0; i < sim_cluster_members(world->cluster); i++)
        if (i != member && keeping->backup_at[i] > keeping->began_at[member][SIM_BACK_UP])
            sim_checker_fail(world->checker, "m%zu has made a backup while m%zu was making one", i, member);
    char *path = mem_printf(SIM_MAINTAINER_DIRECTORY "/%s", made->name);
    world_tell(world, "m%zu has made the backup %s", member, made->name);
    sim_checker_observe(world->checker, member);
    sim_checker_backup(world->checker, member, path);
    free(path);
    keeping->newest[member] = *made;
    keeping->backup_at[member] = now_in(world);
    keeping->counts.successions += keeping->counts.backups > 0 && keeping->last != member;
    keeping->counts.backups++;
    keeping->last = member;
}

static void on_end(void *context, size_t member, enum sim_task task, const struct error *error,
                   const struct backup_made *made)
{
    struct world *world = context;
    if (made != NULL) take_backup(world, member, made);
    if (error != NULL && !error_is(error, ERROR_CANCELED)) faults_disk_error(world, member, error);
    if (task != SIM_DEFRAGMENT) return;
    world->housekeeping.defragmented_at[member] = now_in(world);
    if (error != NULL) return;
    world_tell(world, "m%zu has defragmented", member);
    world->housekeeping.counts.defragmented++;
}

/* ---- everybody gets a turn ---- */

/* The leader, if it has been connected to a quorum since the cluster is calm; otherwise the number of
 * members. */
static size_t find_leader(struct world *world)
{
    size_t members = sim_cluster_members(world->cluster);
    for (size_t i = 0; i < members; i++) {
        if (!world->housekeeping.presence[i].is_here) continue;
        struct node *node = sim_member_node(sim_cluster_member(world->cluster, i));
        const struct cluster *cluster = node_cluster(node);
        size_t voters = 0;
        if (raft_status(node_raft(node)).soft_state.role != RAFT_LEADER) continue;
        for (size_t k = 0; k < members; k++) {
            const struct cluster_member *other =
                cluster_member(cluster, sim_member_id(sim_cluster_member(world->cluster, k)));
            voters += other != NULL && !other->is_learner && is_connected(world, i, k) &&
                      world->housekeeping.presence[k].is_here;
        }
        if (voters > cluster_voter_count(cluster) / 2) return i;
    }
    return members;
}

/* Whether the leader has a member whose directory answers. */
static bool can_back_up(struct world *world, size_t leader)
{
    const struct cluster *cluster = node_cluster(sim_member_node(sim_cluster_member(world->cluster, leader)));
    for (size_t i = 0; i < sim_cluster_members(world->cluster); i++)
        if (world->housekeeping.presence[i].is_here && is_connected(world, leader, i) &&
            cluster_member(cluster, sim_member_id(sim_cluster_member(world->cluster, i))) != NULL &&
            !sim_maintainer_is_hanging(world->housekeeping.maintainer, i))
            return true;
    return false;
}

static void check_backups_are_made(struct world *world)
{
    struct housekeeping *keeping = &world->housekeeping;
    int64_t newest = 0;
    if (now_in(world) - keeping->calm_since < INTERVAL + SETTLED_AFTER) return;
    size_t leader = find_leader(world);
    if (leader == sim_cluster_members(world->cluster) || !can_back_up(world, leader)) return;
    for (size_t i = 0; i < sim_cluster_members(world->cluster); i++)
        if (keeping->presence[i].is_here && keeping->backup_at[i] > newest) newest = keeping->backup_at[i];
    if (now_in(world) - newest > INTERVAL + SETTLED_AFTER)
        sim_checker_fail(world->checker, "there has been no backup for %lld s",
                         (long long)((now_in(world) - newest) / SECOND));
}

static bool has_garbage(struct world *world, size_t member)
{
    struct node_status status;
    if (operator_is_without(world, member)) return false;
    node_status(sim_member_node(sim_cluster_member(world->cluster, member)), &status);
    uint64_t unused = status.backend_size - status.backend_size_in_use;
    return unused >= FREE_BYTES && unused >= status.backend_size / 100 * FREE_PERCENT;
}

bool housekeeping_is_done(struct world *world)
{
    struct housekeeping *keeping = &world->housekeeping;
    if (keeping->maintainer == NULL) return true;
    if (keeping->ends_at == 0) keeping->ends_at = now_in(world);
    for (size_t i = 0; i < sim_cluster_members(world->cluster); i++) {
        int64_t at = keeping->defragmented_at[i], took = at - keeping->began_at[i][SIM_DEFRAGMENT];
        int64_t rests_until = at + RESTS * (took > STEP ? took : STEP);
        if (!has_garbage(world, i) || sim_maintainer_is_busy(keeping->maintainer, i, SIM_DEFRAGMENT))
            continue;
        if (now_in(world) > rests_until + MINUTE && now_in(world) > keeping->ends_at + MINUTE)
            world_give_up(world, "m%zu never gets its turn to defragment", i);
        return false;
    }
    return true;
}

/* ---- a run ---- */

void housekeeping_init(struct world *world, struct rng *rng)
{
    const struct sim_maintainer_options options = {
        .seed = rng_next(rng),
        .policy = {.step = STEP,
                   .free_percent = FREE_PERCENT,
                   .free_bytes = FREE_BYTES,
                   .backup_interval = INTERVAL / SECOND},
        .keep = KEEP,
        .longest = {[SIM_DEFRAGMENT] = 4 * SECOND, [SIM_BACK_UP] = 20 * SECOND},
        .on_ask = on_ask,
        .on_begin = on_begin,
        .on_copy = on_copy,
        .on_end = on_end,
        .context = world,
    };
    rng_init(&world->housekeeping.rng, ~options.seed);
    world->housekeeping.maintainer = sim_maintainer_new(world->cluster, &options);
}

void housekeeping_free(struct world *world)
{
    sim_maintainer_free(world->housekeeping.maintainer);
}

bool housekeeping_reply(struct world *world, size_t member, struct node_request *request)
{
    return world->housekeeping.maintainer != NULL &&
           sim_maintainer_reply(world->housekeeping.maintainer, member, request);
}

int64_t housekeeping_next(const struct world *world)
{
    return world->housekeeping.maintainer == NULL ? INT64_MAX
                                                  : sim_maintainer_next(world->housekeeping.maintainer);
}

void housekeeping_run(struct world *world)
{
    if (world->housekeeping.maintainer == NULL) return;
    look_around(world);
    sim_maintainer_run(world->housekeeping.maintainer);
    look_around(world); /* a directory may have begun or ceased to hang */
    check_backups_are_made(world);
}
