#include "mistakes.h"

#include "backend/backend.h"
#include "base/duration.h"
#include "node/hook_points.h"
#include "node/node.h"
#include "world.h"

#include <stdio.h>

enum {
    LINE_MISTAKES = 1 << 17, /* of the plan; above those of the faults */
    VOTERS_MIN = 3,
};

/* How often the streams of a member change between it and its copy. */
#define FLAP (170 * MILLISECOND)

static const char *const names[MISTAKE_KINDS] = {"emptied", "rolled back", "restored alone",
                                                 "copied",  "swapped",     "forced"};

static int64_t now_of(const struct world *world)
{
    return sim_cluster_now(world->cluster);
}

static int64_t later(struct world *world, int64_t most)
{
    return now_of(world) + 1 + (int64_t)rng_below(&world->mistakes.rng, (uint64_t)most);
}

static struct sim_member *member_of(const struct world *world, size_t member)
{
    return sim_cluster_member(world->cluster, member);
}

static struct raft_status status_of(struct sim_member *member)
{
    return raft_status(node_raft(sim_member_node(member)));
}

static const struct cluster *seen_by(struct sim_member *member)
{
    return node_cluster(sim_member_node(member));
}

static struct node_status node_status_of(struct sim_member *member)
{
    struct node_status status;
    node_status(sim_member_node(member), &status);
    return status;
}

static bool is_healing(struct sim_member *member)
{
    return sim_member_is_up(member) && node_is_rejoining(sim_member_node(member));
}

/* NULL if no such member is up. */
static struct sim_member *find_up(const struct world *world, uint64_t id)
{
    size_t member = sim_cluster_find(world->cluster, id);
    bool is_up = member < sim_cluster_members(world->cluster) && sim_cluster_is_up(world->cluster, member);
    return is_up ? member_of(world, member) : NULL;
}

/* ---- the oracle ---- */

static bool is_behind(uint64_t term, uint64_t index, const struct raft_status *other)
{
    return term < other->last_term || (term == other->last_term && index < other->last_index);
}

static bool breaks_promise(const struct world *world, const struct raft_message *message,
                           const struct raft_status *other)
{
    bool is_same_term = message->term == other->hard_state.term;
    if (message->type == RAFT_PRE_VOTE || message->type == RAFT_PRE_VOTE_RESP || message->term == 0)
        return false;
    if (message->term < other->hard_state.term) return true;
    if (message->type == RAFT_VOTE)
        return is_same_term || is_behind(message->log_term, message->index, other);
    if (message->type != RAFT_VOTE_RESP || message->reject) return false;
    if (is_same_term && other->hard_state.vote != RAFT_NONE && other->hard_state.vote != message->to)
        return true;
    struct sim_member *candidate = find_up(world, message->to);
    if (candidate == NULL) return false;
    struct raft_status status = status_of(candidate);
    return is_behind(status.last_term, status.last_index, other);
}

/* Whether the message shows the receiver that its past is gone. */
static bool shows(const struct world *world, struct sim_member *receiver, const struct raft_message *message,
                  bool is_first)
{
    struct raft_status status = status_of(receiver);
    const struct cluster *own = seen_by(receiver);
    struct sim_member *sender = find_up(world, message->from);
    if (status.last_term <= CLUSTER_FIRST_TERM) {
        if (sim_member_origin(receiver) > 1)
            return sender != NULL && raft_message_type_is_from_leader(message->type);
        const struct cluster_member *listed =
            sender == NULL ? NULL : cluster_member(seen_by(sender), status.id);
        return is_first && listed != NULL && cluster_member_is_published(listed);
    }
    if (cluster_removed_count(own) > 0 && cluster_voter_count(own) == 1) return false;
    if (cluster_member_count(own) == 1 && cluster_local_member(own) != NULL)
        return raft_message_type_is_from_leader(message->type) && status.applied == status.last_index;
    return message->type == RAFT_HEARTBEAT && message->commit > status.last_index &&
           status.stored_index == status.last_index;
}

static void learn(const struct world *world, struct mistake_knowledge *known, struct sim_member *receiver,
                  const struct raft_message *message)
{
    size_t sender = sim_cluster_find(world->cluster, message->from);
    if (sender == sim_cluster_members(world->cluster)) return;
    if (shows(world, receiver, message, !known->has_heard[sender])) known->is_shown = true;
    if (sim_cluster_is_up(world->cluster, sender)) known->has_heard[sender] = true;
}

/* After a power failure, too. One without a past may start, because it asks the others again. */
static void check_stays_down(struct world *world, struct sim_member *member)
{
    sim_member_crash(member, FS_SIM_LOSE_ALL);
    fs_sim_clear_faults(sim_member_disk(member));
    struct error *error = sim_member_start(member, sim_member_now(member));
    if (error == NULL ? node_has_past(sim_member_node(member)) : !error_is(error, ERROR_FENCED))
        world_give_up(world, "a fenced member starts again: %s", error == NULL ? "no error" : error->text);
    if (error == NULL) sim_member_crash(member, FS_SIM_LOSE_ALL);
    error_free(error);
}

/* ---- the stray ---- */

static void stray_sends(void *context, const struct raft_message *message)
{
    struct world *world = context;
    struct mistakes *mistakes = &world->mistakes;
    struct sim_member *original = member_of(world, mistakes->member);
    size_t to = sim_cluster_find(world->cluster, message->to);
    if (mistakes->stray_must_live && message->type == RAFT_APP_RESP)
        world_give_up(world, "the forced cluster acknowledges entries of the old one");
    if (to == sim_cluster_members(world->cluster)) return;
    struct raft_status other = sim_member_is_up(original) ? status_of(original) : mistakes->other;
    /* While the original is down, the copy cannot be told what it has promised. */
    bool is_blind = mistakes->kind == MISTAKE_COPY && !sim_member_is_up(original);
    if (message->type == RAFT_VOTE || raft_message_type_is_from_leader(message->type) || is_blind ||
        breaks_promise(world, message, &other))
        mistakes->counts.broken_promises++;
    else
        (void)sim_network_send(sim_cluster_network(world->cluster), mistakes->member, to, message,
                               now_of(world));
}

static void stray_sends_snapshot(void *context, const struct raft_message *message, struct blob *image)
{
    struct world *world = context;
    (void)image;
    node_snapshot_reported(sim_member_node(world->mistakes.stray), message->to, false);
}

/* Takes over the disk. */
static void make_stray(struct world *world, struct fs_sim *disk)
{
    struct mistakes *mistakes = &world->mistakes;
    struct sim_member_options options = *sim_member_options(member_of(world, mistakes->member));
    options.seed = rng_next(&mistakes->rng);
    options.force_new_cluster = mistakes->kind == MISTAKE_FORCE;
    options.on_peer_message = stray_sends;
    options.on_snapshot = stray_sends_snapshot;
    options.context = world;
    fs_sim_set_capacity(disk, 0);
    mistakes->stray = sim_member_new(&options, disk);
    mistakes->stray_known = (struct mistake_knowledge){0};
}

static void end_stray(struct world *world)
{
    struct sim_member *stray = world->mistakes.stray;
    if (stray == NULL) return;
    struct fs_sim *disk = sim_member_disk(stray);
    sim_member_kill(stray);
    sim_member_free(stray);
    fs_sim_free(disk);
    world->mistakes.stray = NULL;
    world->mistakes.stray_must_live = false;
}

static void start_stray(struct world *world)
{
    struct error *error = sim_member_start(world->mistakes.stray, now_of(world));
    if (error != NULL) world_give_up(world, "the stray cannot start: %s", error->text);
}

/* What it applies from the cluster's log must lead to the cluster's state. */
static void check_stray_state(struct world *world)
{
    struct mistakes *mistakes = &world->mistakes;
    const struct sim_model *model = sim_checker_model(world->checker);
    uint64_t applied = sim_member_consistent_index(mistakes->stray);
    struct node_status status;
    if (mistakes->kind != MISTAKE_RESTORE || world->operator.founders == 1) return;
    if (applied <= world->operator.founders || applied> sim_model_last_index(model)) return;
    node_status(sim_member_node(mistakes->stray), &status);
    if (status.revision != sim_model_entry(model, applied)->revision)
        world_give_up(world, "the restored member applies the cluster's log on top of its snapshot");
}

static void run_stray(struct world *world)
{
    struct mistakes *mistakes = &world->mistakes;
    struct error *error = sim_member_run(mistakes->stray, now_of(world));
    if (error == NULL) {
        if (mistakes->stray_known.is_shown && !is_healing(mistakes->stray))
            world_give_up(world, "the stray goes on, although its past is gone");
        if (mistakes->kind == MISTAKE_COPY) mistakes->other = status_of(mistakes->stray);
        check_stray_state(world);
        return;
    }
    if (!error_is(error, ERROR_FENCED) || mistakes->stray_must_live)
        world_give_up(world, "the stray fails: %s", error->text);
    world_tell(world, "the stray is fenced: %s", error->text);
    error_free(error);
    mistakes->counts.fenced++;
    if (mistakes->kind != MISTAKE_FORCE) check_stays_down(world, mistakes->stray);
    end_stray(world);
}

static bool reaches_stray(const struct world *world, const struct raft_message *message)
{
    const struct mistakes *mistakes = &world->mistakes;
    if (mistakes->stray == NULL || message->type == RAFT_SNAP) return false;
    if (is_healing(mistakes->stray)) return false; /* as node_is_rejoining asks of its caller */
    return mistakes->kind != MISTAKE_COPY || ((uint64_t)(now_of(world) / FLAP) + message->from) % 3 == 0;
}

bool mistakes_intercept(struct world *world, size_t to, const struct raft_message *message)
{
    struct mistakes *mistakes = &world->mistakes;
    if (mistakes->other.id == message->from && !mistakes->is_aware &&
        breaks_promise(world, message, &mistakes->other)) {
        mistakes->counts.broken_promises++;
        return true;
    }
    if (to != mistakes->member || !reaches_stray(world, message)) return false;
    if (mistakes->kind != MISTAKE_FORCE) learn(world, &mistakes->stray_known, mistakes->stray, message);
    sim_cluster_pass(world->cluster, mistakes->stray, message);
    run_stray(world);
    return true;
}

/* ---- the member in its place ---- */

static bool is_suspect(const struct mistakes *mistakes, size_t member)
{
    return mistakes->stage >= MISTAKES_MADE && mistakes->kind != MISTAKE_SWAP && member == mistakes->member;
}

static bool takes_fence(struct world *world, const struct sim_event *event)
{
    struct mistakes *mistakes = &world->mistakes;
    if (!event->is_fenced) return false;
    if (!is_suspect(mistakes, event->member))
        world_give_up(world, "m%zu is fenced: %s", event->member, event->text);
    world_tell(world, "m%zu is fenced: %s", event->member, event->text);
    mistakes->counts.fenced++;
    mistakes->is_fenced = true;
    if (mistakes->stage == MISTAKES_MADE) mistakes->until = later(world, 2 * SECOND);
    if (!world->faults.fates[event->member].may_fail)
        check_stays_down(world, member_of(world, event->member));
    return true;
}

static void watch_suspect(struct world *world, const struct sim_event *event)
{
    struct mistakes *mistakes = &world->mistakes;
    struct sim_member *member = member_of(world, event->member);
    /* It may have crashed before it could note what it had learned. */
    if (event->kind == SIM_EVENT_START) mistakes->known = (struct mistake_knowledge){0};
    if (event->kind == SIM_EVENT_START && mistakes->has_fence && !is_healing(member))
        world_give_up(world, "m%zu has forgotten that it heals", event->member);
    if (event->kind == SIM_EVENT_DELIVER && !mistakes->is_aware)
        learn(world, &mistakes->known, member, event->message);
    if (event->kind != SIM_EVENT_RUN) return;
    if (mistakes->known.is_shown && !is_healing(member))
        world_give_up(world, "m%zu goes on, although it was shown that its past is gone", event->member);
    mistakes->known.is_shown = false;
    mistakes->has_fence = node_status_of(member).has_fence;
    /* A copy goes on making promises, which nothing can make up for. */
    if (mistakes->is_aware || mistakes->kind == MISTAKE_COPY || !mistakes->has_fence) return;
    world_tell(world, "m%zu has raised its fence", event->member);
    mistakes->is_aware = true;
}

bool mistakes_event(struct world *world, const struct sim_event *event)
{
    struct mistakes *mistakes = &world->mistakes;
    struct sim_member *member = member_of(world, event->member);
    if (event->kind == SIM_EVENT_FAIL) return takes_fence(world, event);
    if (event->kind == SIM_EVENT_START) mistakes->last_start = now_of(world);
    if (event->kind == SIM_EVENT_START && sim_member_imitates_etcd(member))
        raft_ids_insert(&mistakes->may_heal, sim_member_id(member));
    if (event->kind == SIM_EVENT_RUN && is_healing(member) &&
        !raft_ids_contain(&mistakes->may_heal, sim_member_id(member)))
        world_give_up(world, "m%zu heals, although it has lost nothing", event->member);
    if (is_suspect(mistakes, event->member)) watch_suspect(world, event);
    return false;
}

bool mistakes_keep_down(const struct world *world, size_t member)
{
    return is_suspect(&world->mistakes, member) && world->mistakes.is_fenced;
}

/* ---- making mistakes ---- */

static struct fs_sim *empty_disk(struct world *world)
{
    return fs_sim_new(&(const struct fs_sim_options){.seed = rng_next(&world->mistakes.rng),
                                                     .file_size = UINT64_C(1) << 32});
}

/* As a snapshot of the volume takes it. */
static struct fs_sim *copy_disk(struct world *world)
{
    struct fs_sim *copy = fs_sim_clone(sim_member_disk(member_of(world, world->mistakes.member)));
    fs_sim_crash(copy, FS_SIM_RANDOM);
    fs_sim_set_capacity(copy, 0);
    return copy;
}

static void take_down(struct world *world, size_t member)
{
    if (sim_cluster_is_up(world->cluster, member) || world->faults.fates[member].may_fail)
        faults_crash(world, member);
    world->faults.fates[member].flip_seed = 0;
    sim_checker_forget(world->checker, member);
}

/* The member comes back with this disk: in its place, or as a stray. */
static void come_back(struct world *world, struct fs_sim *disk, bool as_stray)
{
    struct mistakes *mistakes = &world->mistakes;
    struct sim_member *member = member_of(world, mistakes->member);
    if (as_stray) make_stray(world, disk);
    if (mistakes->kind == MISTAKE_RESTORE) {
        struct error *error = sim_member_restore(mistakes->stray, member);
        if (error != NULL) world_give_up(world, "restore: %s", error->text);
    }
    take_down(world, mistakes->member);
    sim_network_disconnect(sim_cluster_network(world->cluster), mistakes->member);
    mistakes->is_fenced = as_stray;
    if (as_stray)
        start_stray(world);
    else
        fs_sim_free(sim_member_set_disk(member, disk));
}

/* The sender of a database would be told of its fate under the wrong id. */
static bool can_swap(const struct world *world)
{
    struct sim_network *network = sim_cluster_network(world->cluster);
    int64_t arrives;
    for (size_t i = 0; i < sim_network_count(network); i++)
        if (sim_network_at(network, i, &arrives)->image != NULL) return false;
    return true;
}

static void swap(struct world *world)
{
    struct mistakes *mistakes = &world->mistakes;
    take_down(world, mistakes->member);
    take_down(world, mistakes->partner);
    sim_member_swap_disks(member_of(world, mistakes->member), member_of(world, mistakes->partner));
}

static void make(struct world *world)
{
    struct mistakes *mistakes = &world->mistakes;
    struct sim_member *member = member_of(world, mistakes->member);
    bool founded_alone = mistakes->member == 0 && world->operator.founders == 1;
    world_tell(world, "m%zu is %s", mistakes->member, names[mistakes->kind]);
    mistakes->counts.made[mistakes->kind]++;
    mistakes->stage = MISTAKES_MADE;
    mistakes->until = later(world, 10 * SECOND);
    mistakes->other = mistakes->kind == MISTAKE_SWAP ? (struct raft_status){0} : status_of(member);
    mistakes->is_fenced = mistakes->has_fence = mistakes->is_aware = false;
    mistakes->known = (struct mistake_knowledge){0};
    if (mistakes->kind != MISTAKE_SWAP) raft_ids_insert(&mistakes->may_heal, sim_member_id(member));
    if (mistakes->kind == MISTAKE_SWAP) {
        swap(world);
    } else if (mistakes->kind == MISTAKE_COPY) {
        /* The original goes on running, and may have heard the others long ago. */
        for (size_t i = 0; i < SIM_CLUSTER_MEMBERS_MAX; i++) mistakes->known.has_heard[i] = true;
        make_stray(world, copy_disk(world));
        start_stray(world);
    } else if (mistakes->kind == MISTAKE_FORCE) {
        come_back(world, copy_disk(world), true);
        mistakes->stray_must_live = cluster_member_count(seen_by(mistakes->stray)) >= VOTERS_MIN;
    } else if (mistakes->kind == MISTAKE_ROLL_BACK) {
        come_back(world, mistakes->old_disk, founded_alone);
        mistakes->old_disk = NULL;
    } else {
        come_back(world, empty_disk(world), founded_alone || mistakes->kind == MISTAKE_RESTORE);
    }
}

/* A disk that has failed may show data that it has not kept. */
static bool is_sound(const struct world *world, size_t member)
{
    return sim_cluster_is_up(world->cluster, member) && !world->faults.fates[member].may_fail &&
           !sim_member_is_installing(member_of(world, member));
}

/* etcd publishes itself before it has stored an entry. After a power failure it then looks emptied, and with one more
 * member gone, two of three are in doubt: healing needs all voters for that. */
static bool could_look_emptied(const struct world *world, size_t place)
{
    struct sim_member *member = member_of(world, place);
    uint64_t term = raft_term_at(node_raft(sim_member_node(member)), status_of(member).stored_index);
    return term <= CLUSTER_FIRST_TERM && sim_member_options(member)->imitates_etcd;
}

static void note_who_knows(struct world *world)
{
    size_t places = sim_cluster_members(world->cluster);
    uint64_t newest = sim_member_id(member_of(world, places - 1));
    for (size_t i = 0; i < places; i++) {
        if (world->mistakes.knows[i] == places || !is_sound(world, i) || could_look_emptied(world, i))
            continue;
        struct backend *backend = sim_member_backend(member_of(world, i));
        if (cluster_member(seen_by(member_of(world, i)), newest) != NULL &&
            backend_pending_operations(backend) == 0 && !backend_in_flight(backend))
            world->mistakes.knows[i] = places;
    }
}

/* All others must be able to go on without one member, and there must be a place for its successor. */
static bool can_spare_one(const struct world *world)
{
    size_t voters = 0;
    if (operator_is_busy(world) || sim_cluster_members(world->cluster) == SIM_CLUSTER_MEMBERS_MAX)
        return false;
    for (size_t i = 0; i < sim_cluster_members(world->cluster); i++) {
        if (operator_has_removed(world, i)) continue;
        if (world->mistakes.knows[i] != sim_cluster_members(world->cluster) ||
            is_healing(member_of(world, i)))
            return false;
        voters++;
    }
    return voters >= VOTERS_MIN;
}

static void choose(struct world *world)
{
    struct mistakes *mistakes = &world->mistakes;
    size_t members = sim_cluster_members(world->cluster);
    bool is_chosen = plan_begin(world->plan, LINE_MISTAKES, mistakes->number++, &mistakes->rng);
    mistakes->next = later(world, 2 * SECOND);
    mistakes->kind = (enum mistake_kind)rng_below(&mistakes->rng, MISTAKE_KINDS);
    mistakes->member = (size_t)rng_below(&mistakes->rng, members);
    mistakes->partner = (size_t)rng_below(&mistakes->rng, members);
    if (!is_chosen || !is_sound(world, mistakes->member)) return;
    if (mistakes->kind == MISTAKE_ROLL_BACK) {
        mistakes->old_disk = copy_disk(world);
        mistakes->stage = MISTAKES_COPY_TAKEN;
        mistakes->until = later(world, rng_chance(&mistakes->rng, 1, 3) ? 100 * MILLISECOND : 8 * SECOND);
        return;
    }
    /* Two processes of a member that start in the same millisecond give their requests the same ids. */
    if (mistakes->kind == MISTAKE_COPY && now_of(world) / MILLISECOND == mistakes->last_start / MILLISECOND)
        return;
    if (mistakes->kind == MISTAKE_RESTORE && mistakes->member >= world->operator.founders) return;
    if (mistakes->kind == MISTAKE_SWAP &&
        (mistakes->partner == mistakes->member || !is_sound(world, mistakes->partner) || !can_swap(world)))
        return;
    if (can_spare_one(world)) make(world);
}

/* ---- mending ---- */

/* It has acknowledged more than its other self, so nothing can speak against it any more. */
static bool has_recovered(const struct world *world)
{
    const struct mistakes *mistakes = &world->mistakes;
    struct sim_member *member = member_of(world, mistakes->member);
    if (mistakes->is_fenced || mistakes->known.is_shown || !sim_member_is_up(member) || is_healing(member))
        return false;
    struct raft_status status = status_of(member);
    uint64_t term = raft_term_at(node_raft(sim_member_node(member)), status.stored_index);
    return term >= mistakes->other.hard_state.term && status.stored_index > mistakes->other.last_index;
}

static bool has_healed(const struct world *world)
{
    struct sim_member *member = member_of(world, world->mistakes.member);
    return sim_member_is_up(member) && !is_healing(member) && node_status_of(member).log_writes_pending == 0;
}

static void notice(struct world *world)
{
    struct mistakes *mistakes = &world->mistakes;
    end_stray(world);
    if (mistakes->kind == MISTAKE_SWAP) {
        if (!can_swap(world)) return;
        world_tell(world, "m%zu and m%zu get their directories back", mistakes->member, mistakes->partner);
        swap(world);
        mistakes->stage = MISTAKES_NONE;
    } else if (mistakes->is_aware && !has_healed(world)) {
        return;
    } else if (mistakes->is_aware || has_recovered(world)) {
        world_tell(world, "m%zu has recovered", mistakes->member);
        mistakes->counts.healed += mistakes->is_aware;
        mistakes->other.id = RAFT_NONE;
        mistakes->stage = MISTAKES_NONE;
    } else {
        take_down(world, mistakes->member);
        operator_must_replace(world, mistakes->member);
        mistakes->is_fenced = true;
        mistakes->stage = MISTAKES_NOTICED;
    }
}

static void drop_copy(struct mistakes *mistakes)
{
    fs_sim_free(mistakes->old_disk);
    mistakes->old_disk = NULL;
    mistakes->stage = MISTAKES_NONE;
}

void mistakes_run(struct world *world)
{
    struct mistakes *mistakes = &world->mistakes;
    int64_t now = now_of(world);
    bool have_ended = world->faults.next == INT64_MAX;
    if (!mistakes->are_made) return;
    note_who_knows(world);
    if (mistakes->stray != NULL && sim_member_next(mistakes->stray) <= now) run_stray(world);
    if (mistakes->stage == MISTAKES_NONE) {
        if (mistakes->next <= now && !have_ended) choose(world);
    } else if (mistakes->until <= now) {
        mistakes->until = now + SECOND / 4;
        if (mistakes->stage == MISTAKES_MADE)
            notice(world);
        else if (mistakes->stage == MISTAKES_NOTICED && !operator_is_busy(world))
            mistakes->stage = MISTAKES_NONE;
        else if (mistakes->stage == MISTAKES_COPY_TAKEN && have_ended)
            drop_copy(mistakes);
        else if (mistakes->stage == MISTAKES_COPY_TAKEN && is_sound(world, mistakes->member) &&
                 can_spare_one(world))
            make(world);
    }
}

int64_t mistakes_next(const struct world *world)
{
    const struct mistakes *mistakes = &world->mistakes;
    if (!mistakes->are_made) return INT64_MAX;
    if (mistakes->stage == MISTAKES_NONE) return world->faults.next == INT64_MAX ? INT64_MAX : mistakes->next;
    int64_t stray = mistakes->stray == NULL ? INT64_MAX : sim_member_next(mistakes->stray);
    return stray < mistakes->until ? stray : mistakes->until;
}

bool mistakes_are_mended(const struct world *world)
{
    return world->mistakes.stage == MISTAKES_NONE && !(world->mistakes.are_made && operator_is_busy(world));
}

void mistakes_init(struct world *world)
{
    if (world->operator.founders == 1) operator_grow(world, VOTERS_MIN - 1); /* as kubeadm does */
    world->mistakes.next = SECOND;
}

void mistakes_free(struct world *world)
{
    end_stray(world);
    drop_copy(&world->mistakes);
    raft_ids_deinit(&world->mistakes.may_heal);
}

void mistakes_print(const struct mistake_counts *counts)
{
    printf("mistakes: ");
    for (size_t kind = 0; kind < MISTAKE_KINDS; kind++)
        printf("%llu %s, ", (unsigned long long)counts->made[kind], names[kind]);
    printf("%llu healed, %llu fenced; %llu messages that broke a promise were dropped\n",
           (unsigned long long)counts->healed, (unsigned long long)counts->fenced,
           (unsigned long long)counts->broken_promises);
}
