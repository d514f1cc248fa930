#include "world.h"

#include "base/array.h"
#include "base/duration.h"
#include "node/node.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    CHAOS_SECONDS = 36,
    LOAD_SECONDS = 6, /* load without faults */
    /* The same for members that defragment and make backups automatically. */
    HOUSEKEEPING_CHAOS_SECONDS = 300,
    HOUSEKEEPING_LOAD_SECONDS = 120,
    DAMAGE_CHAOS_SECONDS = 12,
    SILENCE_SECONDS = 16, /* no new requests; running ones finish and leases expire */
    MENDING_SECONDS = 60, /* for the last mistake, after the faults have ended */
    ANSWER_SECONDS = 2,
    EVENTS_AT_ONCE_MAX = 100000, /* without time passing: an endless loop */
};

/* ---- messages ---- */

void world_give_up(const struct world *world, const char *format, ...)
{
    char text[PLAN_TEXT_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (world->plan->record != NULL) {
        snprintf(world->plan->record->failure, sizeof(world->plan->record->failure), "%s", text);
        world->plan->record->failed_at = sim_cluster_now(world->cluster);
    }
    world_tell(world, "%s", text);
    fprintf(stderr, "seed %llu: %s\n", (unsigned long long)world->plan->seed, text);
    fflush(NULL);
    abort();
}

static void tell_observer(const struct plan_observer *observer, const char *format, va_list arguments)
{
    char text[PLAN_TEXT_SIZE];
    vsnprintf(text, sizeof(text), format, arguments);
    observer->on_text(observer->context, text);
}

void world_tell(const struct world *world, const char *format, ...)
{
    va_list arguments;
    if (world->plan->observer != NULL) {
        va_start(arguments, format);
        tell_observer(world->plan->observer, format, arguments);
        va_end(arguments);
    }
    if (!world->plan->tells) return;
    va_start(arguments, format);
    printf("%12.6f  ", (double)sim_cluster_now(world->cluster) / 1e9);
    vprintf(format, arguments);
    printf("\n");
    fflush(stdout);
    va_end(arguments);
}

static void tell_leader(struct world *world, size_t member)
{
    if (!world->plan->tells) return;
    struct raft_status status =
        raft_status(node_raft(sim_member_node(sim_cluster_member(world->cluster, member))));
    if (status.soft_state.role != RAFT_LEADER || status.hard_state.term <= world->led_term) return;
    world->led_term = status.hard_state.term;
    world_tell(world, "m%zu leads in term %llu", member, (unsigned long long)world->led_term);
}

static void look(const struct world *world)
{
    const char *violation = sim_checker_violation(world->checker);
    if (violation != NULL) world_give_up(world, "%s", violation);
}

/* ---- callbacks ---- */

static void on_reply(void *context, size_t member, struct node_request *request)
{
    struct world *world = context;
    if (!housekeeping_reply(world, member, request)) workload_reply(world->workload, member, request);
}

static void on_watch(void *context, size_t member, struct watch_message *message)
{
    struct world *world = context;
    workload_watch(world->workload, member, message);
}

static void on_event(void *context, const struct sim_event *event)
{
    struct world *world = context;
    const struct plan_observer *observer = world->plan->observer;
    if (observer != NULL) observer->on_event(observer->context, event);
    if (world->checker == NULL) return;
    sim_checker_event(world->checker, event);
    etcd_peers_event(&world->etcd_peers, event);
    workload_event(world->workload, event);
    housekeeping_event(world, event);
    damage_event(world, event);
    if (!mistakes_event(world, event)) faults_event(world, event);
    if (event->kind == SIM_EVENT_RUN) tell_leader(world, event->member);
    if (event->kind == SIM_EVENT_RECEIVE)
        world_tell(world, "m%zu receives the database of m%zu: %s", event->member, event->peer,
                   event->text == NULL ? "good" : event->text);
}

static bool intercept(void *context, size_t member, const struct raft_message *message)
{
    struct world *world = context;
    return world->damage.is_on ? damage_intercept(world, message)
                               : mistakes_intercept(world, member, message);
}

/* ---- a run ---- */

/* Runs the events up to that time; stops early when a member is doomed. */
static void step_until(struct world *world, int64_t until)
{
    int64_t at = sim_cluster_now(world->cluster);
    for (uint64_t at_once = 0; !world->faults.somebody_doomed && sim_cluster_step(world->cluster, until);
         at_once++) {
        const struct plan_observer *observer = world->plan->observer;
        if (observer != NULL) observer->after_event(observer->context, world->cluster);
        look(world);
        if (sim_cluster_now(world->cluster) > at) at_once = 0;
        at = sim_cluster_now(world->cluster);
        if (at_once > EVENTS_AT_ONCE_MAX) world_give_up(world, "time stands still");
    }
    look(world);
}

static void run_for(struct world *world, int64_t seconds)
{
    int64_t end = sim_cluster_now(world->cluster) + seconds * SECOND;
    while (sim_cluster_now(world->cluster) < end) {
        int64_t until = faults_next(world), wish = workload_next(world->workload);
        int64_t turn = housekeeping_next(world);
        if (wish < until) until = wish;
        if (turn < until) until = turn;
        if (mistakes_next(world) < until) until = mistakes_next(world);
        if (damage_next(world) < until) until = damage_next(world);
        if (end < until) until = end;
        step_until(world, until);
        faults_run(world);
        mistakes_run(world);
        damage_run(world);
        housekeeping_run(world);
        workload_run(world->workload);
        look(world);
        if (world->plan->until != 0 && sim_cluster_now(world->cluster) > world->plan->until) _exit(0);
    }
}

/* Prints the state of every member and the leader's view of its followers, when a run ends badly. */
static void tell_states(struct world *world)
{
    for (size_t i = 0; i < sim_cluster_members(world->cluster); i++) {
        if (!sim_cluster_is_up(world->cluster, i)) continue;
        const struct raft *raft = node_raft(sim_member_node(sim_cluster_member(world->cluster, i)));
        struct raft_status status = raft_status(raft);
        world_tell(world, "m%zu (%llx): role %d, term %llu, committed %llu, log %llu to %llu", i,
                   (unsigned long long)status.id, (int)status.soft_state.role,
                   (unsigned long long)status.hard_state.term, (unsigned long long)status.hard_state.commit,
                   (unsigned long long)status.first_index, (unsigned long long)status.last_index);
        for (size_t k = 0; status.soft_state.role == RAFT_LEADER && k < raft_progress_count(raft); k++) {
            struct raft_progress_status progress = raft_progress_at(raft, k);
            world_tell(world, "  %llx: state %d, match %llu, next %llu, snapshot %llu, paused %d, active %d",
                       (unsigned long long)progress.id, (int)progress.state,
                       (unsigned long long)progress.match, (unsigned long long)progress.next,
                       (unsigned long long)progress.pending_snapshot, (int)progress.paused,
                       (int)progress.recent_active);
        }
    }
}

/* A member is told about another one when either starts, which may be before it learns of the addition. */
static void check_knows_peers(struct world *world, size_t member)
{
    struct node *node = sim_member_node(sim_cluster_member(world->cluster, member));
    for (size_t i = 0; i < sim_cluster_members(world->cluster); i++) {
        uint64_t id = sim_member_id(sim_cluster_member(world->cluster, i));
        if (i == member || operator_is_without(world, i) || cluster_member(node_cluster(node), id) == NULL)
            continue;
        if (version_is_zero(node_release_of(node, id)))
            world_give_up(world, "m%zu has forgotten what it was told about m%zu", member, i);
    }
}

/* Every member must have caught up, and no lease or request may be left. */
static void check_recovered(struct world *world)
{
    const struct sim_model *model = sim_checker_model(world->checker);
    for (size_t i = 0; i < sim_cluster_members(world->cluster); i++) {
        if (operator_is_without(world, i)) continue;
        if (sim_member_consistent_index(sim_cluster_member(world->cluster, i)) !=
            sim_model_last_index(model)) {
            tell_states(world);
            world_give_up(world, "m%zu has not caught up after the faults ended", i);
        }
        check_knows_peers(world, i);
    }
    if (sim_model_lease_count(model) > 0) world_give_up(world, "a lease outlives its time");
    if (workload_under_way(world->workload) > 0) world_give_up(world, "a request was never answered");
    workload_check_watchers(world->workload);
    look(world);
}

/* Small limits make common what is rare with the product's defaults. */
static void choose_limits(struct world *world, struct rng *rng)
{
    world->limits = node_limits_default();
    if (world->plan->seed >= PLAN_SEED_TURNS)
        world->limits.admission.backlog = world->limits.admission.in_flight =
            (int64_t)rng_below(rng, 30 * MICROSECOND);
    if (rng_chance(rng, 1, 4)) return;
    world->limits.residency_time = 2 * MILLISECOND;
    world->limits.watch_window_bytes = 256 + rng_below(rng, 4096);
    /* A compaction takes long, but still ends within the silence. */
    world->limits.compaction_rows = 8 + rng_below(rng, 40);
    world->limits.compaction_pause = (int64_t)rng_below(rng, 10 * MILLISECOND);
    world->limits.range_slice = 1 + rng_below(rng, 20);
    /* Entries are sent one at a time, so that followers often have only some of the leader's. */
    if (rng_chance(rng, 1, 2)) world->limits.max_message_bytes = rng_below(rng, 300);
    /* Members that fall behind get snapshots, some while they are still installing one. */
    world->limits.log_compact_step = 1 + rng_below(rng, 40);
    if (rng_chance(rng, 1, 3)) world->limits.log_memory_bytes = 500 + rng_below(rng, 10000);
    if (world->limits.range_slice % 4 == 0)
        world->limits.replicated_log_bytes = 100 * world->limits.range_slice;
}

/* Later seeds also try caches that are nearly empty or nearly complete, and combine them with brief and long runs. */
static uint64_t choose_evictions(uint64_t seed)
{
    static const uint64_t one_in[] = {3, 2, 20};
    if (seed < PLAN_SEED_SHORTCUTS) return seed % 4 == 0 ? 3 : 0;
    return seed % 4 == 0 || seed % 8 == 6 ? one_in[seed / 8 % 3] : 0;
}

static void tell_options(const struct world *world, const struct sim_cluster_options *options)
{
    const struct node_limits *limits = &world->limits;
    world_tell(
        world,
        "%zu members keep %llu entries or %llu bytes, look every %llu entries, send %llu bytes at once",
        options->members, (unsigned long long)options->catch_up_entries,
        (unsigned long long)limits->log_memory_bytes, (unsigned long long)limits->log_compact_step,
        (unsigned long long)limits->max_message_bytes);
    world_tell(world, "databases take %lld ms to be read and %lld ms to be installed",
               (long long)(options->read_time / MILLISECOND),
               (long long)(options->install_time / MILLISECOND));
}

static bool is_reshaped(uint64_t seed)
{
    if (seed < PLAN_SEED_RESHAPES || seed >= PLAN_SEED_OLD_ROWS) return false;
    return seed < PLAN_SEED_RESHAPES + PLAN_SEEDS_RESHAPED || seed % 5 == 2;
}

static size_t choose_size(const struct world *world)
{
    static const size_t usual[] = {3, 3, 3, 5, 3, 1, 4, 2, 3, 1, 7};
    static const size_t with_mistakes[] = {3, 1, 3, 5, 1, 3, 4};
    static const size_t reshaped[] = {2, 3, 2, 3, 1, 4, 5};
    uint64_t seed = world->plan->seed;
    if (world->operator.reshapes) return reshaped[seed % ARRAY_COUNT(reshaped)];
    if (world->mistakes.are_made) return with_mistakes[seed % ARRAY_COUNT(with_mistakes)];
    return usual[seed % ARRAY_COUNT(usual)];
}

static void set_up(struct world *world, struct plan *plan)
{
    static const uint64_t keep_most[] = {0, 1, 2, 5, 10, 10, 20, 60};
    struct rng rng;
    bool reshapes = is_reshaped(plan->seed);
    bool damages = plan->seed >= PLAN_SEED_DAMAGE && (plan->seed < PLAN_SEED_TURNS || plan->seed % 2 == 1);
    bool errs = !damages && !reshapes && (plan->seed % 10 == 6 || plan->seed >= PLAN_SEED_MISTAKES);
    *world = (struct world){.plan = plan,
                            .is_long = !errs && !damages && !reshapes && plan->seed % 10 == 3,
                            .operator.reshapes = reshapes,
                            .mistakes.are_made = errs};
    rng_init(&rng, plan->seed);
    choose_limits(world, &rng);
    world->faults.link = (struct sim_link){.delay = MILLISECOND / 2, .jitter = MILLISECOND};
    struct sim_cluster_options options = {
        .seed = rng_next(&rng),
        .members = choose_size(world),
        .keeps_removed = reshapes,
        .link = world->faults.link,
        .snapshot_count = 20 + rng_below(&rng, 300),
        .catch_up_entries = keep_most[rng_below(&rng, sizeof(keep_most) / sizeof(keep_most[0]))],
        .wal_segment_size = 16384 + rng_below(&rng, 200000),
        .backend_batch_limit = 1 + rng_below(&rng, 300),
        .lease_checkpoint_interval = rng_chance(&rng, 1, 3) ? (int64_t)rng_below(&rng, 3 * SECOND) : 0,
        .limits = &world->limits,
        .watch_progress_interval = rng_chance(&rng, 1, 2) ? SECOND : 0,
        .write_time = MILLISECOND,
        .read_time = rng_chance(&rng, 1, 2) ? (int64_t)rng_below(&rng, SECOND) : 0,
        .install_time = rng_chance(&rng, 1, 2) ? (int64_t)rng_below(&rng, 2 * SECOND) : 0,
        .evicts_one_in = choose_evictions(plan->seed),
        .long_one_in = plan->seed % 4 == 2 ? 200 : 0,
        .shortcuts = plan->seed >= PLAN_SEED_SHORTCUTS,
        .plain_one_in = plan->seed >= PLAN_SEED_ETCD ? 3 : 8,
        .imitates_etcd = plan->seed >= PLAN_SEED_ETCD,
        .reconnects_one_in = plan->seed >= PLAN_SEED_RECONNECTS ? 8 : 0,
        .logger = &log_discard,
        .on_reply = on_reply,
        .on_watch = on_watch,
        .on_event = on_event,
        .intercept = errs || damages ? intercept : NULL,
        .context = world,
    };
    if (damages) damage_init(world, &options, &rng);
    world->cluster = sim_cluster_new(&options);
    tell_options(world, &options);
    world->operator.founders = options.members;
    world->checker = sim_checker_new(world->cluster);
    world->workload = workload_new(world, &rng);
    faults_init(world, &rng);
    if (errs) mistakes_init(world);
    if (world->is_long) housekeeping_init(world, &rng);
}

void totals_add(struct totals *totals, const struct totals *more)
{
    /* All fields are counters. */
    uint64_t *to = (uint64_t *)(void *)totals;
    const uint64_t *from = (const uint64_t *)(const void *)more;
    for (size_t i = 0; i < sizeof(*totals) / sizeof(uint64_t); i++) to[i] += from[i];
}

static void await_repairs(struct world *world)
{
    for (int waited = 0; !damage_is_repaired(world); waited++) {
        if (waited == MENDING_SECONDS) {
            tell_states(world);
            world_give_up(world, "a damaged member is not repaired");
        }
        run_for(world, 1);
    }
}

static bool is_at_rest(const struct world *world)
{
    const struct sim_model *model = sim_checker_model(world->checker);
    for (size_t i = 0; i < sim_cluster_members(world->cluster); i++) {
        struct sim_member *member = sim_cluster_member(world->cluster, i);
        if (operator_is_without(world, i)) continue;
        if (!sim_member_is_up(member) || !sim_member_is_settled(member) ||
            world->damage.records[i].is_suspect)
            return false;
        if (sim_member_consistent_index(member) != sim_model_last_index(model)) return false;
    }
    return sim_model_lease_count(model) == 0 && workload_under_way(world->workload) == 0;
}

/* These phases are short, so that the time goes into damage and repairs. */
static void run_phases_with_damage(struct world *world)
{
    run_for(world, DAMAGE_CHAOS_SECONDS);
    faults_end(world);
    await_repairs(world);
    run_for(world, 1);

    workload_quiet(world->workload);
    for (int waited = 0, rested = 0; rested < 3 && waited < 2 * SILENCE_SECONDS; waited++) {
        run_for(world, 1);
        rested = is_at_rest(world) ? rested + 1 : 0;
    }
    damage_check_end(world);
}

static void run_phases(struct world *world)
{
    run_for(world, world->is_long ? HOUSEKEEPING_CHAOS_SECONDS : CHAOS_SECONDS);
    faults_end(world);
    for (int waited = 0; !mistakes_are_mended(world); waited++) {
        if (waited == MENDING_SECONDS) world_give_up(world, "the member neither heals nor can be replaced");
        run_for(world, 1);
    }
    run_for(world, world->is_long ? HOUSEKEEPING_LOAD_SECONDS : LOAD_SECONDS);
    workload_quiet(world->workload);
    run_for(world, SILENCE_SECONDS);
}

uint64_t world_run(struct plan *plan, struct totals *totals)
{
    struct world world;
    set_up(&world, plan);
    if (world.damage.is_on)
        run_phases_with_damage(&world);
    else
        run_phases(&world);
    workload_ask_all(world.workload);
    run_for(&world, ANSWER_SECONDS);
    check_recovered(&world);
    while (!housekeeping_is_done(&world)) run_for(&world, 1);
    struct totals one = {
        .seeds = 1,
        .simulated_ms = (uint64_t)(sim_cluster_now(world.cluster) / MILLISECOND),
        .faults = world.faults.count,
        .elections = sim_checker_elections(world.checker),
        .events = sim_cluster_events(world.cluster),
        .checks = sim_checker_checks(world.checker),
        .installs = sim_cluster_installs(world.cluster),
        .counts = workload_counts(world.workload),
        .fault_counts = world.faults.counts,
        .housekeeping = world.housekeeping.counts,
        .mistakes = world.mistakes.counts,
        .damage = world.damage.counts,
    };
    totals_add(totals, &one);
    uint64_t trace = sim_cluster_trace(world.cluster);
    sim_cluster_free(world.cluster);
    housekeeping_free(&world);
    mistakes_free(&world);
    damage_free(&world);
    sim_checker_free(world.checker);
    workload_free(world.workload);
    return trace;
}
