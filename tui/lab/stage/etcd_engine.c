/* Runs the server's own code in the simulator. */
#include "tui/lab/stage/etcd_engine.h"

#include <assert.h>
#include <stdio.h>

enum { WAL_SEGMENT_BYTES = 1 << 16 };

int stage_member_of(const struct stage *stage, uint64_t id)
{
    if (id == RAFT_NONE) return LAB_NOBODY;
    size_t found = sim_cluster_find(stage->cluster, id);
    return found < sim_cluster_members(stage->cluster) ? (int)found : LAB_NOBODY;
}

struct raft *stage_raft(const struct stage *stage, size_t member)
{
    if (!sim_cluster_is_up(stage->cluster, member)) return NULL;
    return (struct raft *)(uintptr_t)node_raft(sim_member_node(sim_cluster_member(stage->cluster, member)));
}

/* ---- callbacks of the simulator ---- */

static void on_watch(void *context, size_t member, struct watch_message *message)
{
    (void)context;
    (void)member;
    watch_message_free(message);
}

static void note_last_event(struct stage *stage, enum lab_note_kind kind, const struct sim_event *event)
{
    stage_note_arrival(stage, kind, (int)event->peer, (int)event->member,
                       event->message != NULL ? event->message->type : 0);
}

static void on_outcome(void *context, const struct raft_message *message, const struct lab_outcome *outcome,
                       uint64_t other)
{
    struct stage *stage = context;
    int member = stage_member_of(stage, message->to);
    stage->outcome = *outcome;
    stage->outcome.other = stage_member_of(stage, other);
    if (member == LAB_NOBODY) return;
    stage_note_refusal(stage, stage_member_of(stage, message->from), member, message->type, message->term);
    stage_note_steps(stage, member, outcome->fired);
    /* track a pending read here, as raft's state hides it */
    if (stage_awaits_read(stage)) stage->is_asked[member] = true;
    if (outcome->verdict == LAB_FENCES) stage_save_disk_state(stage, (size_t)member);
    if (outcome->verdict == LAB_INSTALLS)
        stage_note(stage, LAB_NOTE_INSTALLS, (size_t)member)->index = message->snapshot->index;
}

void stage_on_event(void *context, const struct sim_event *event)
{
    struct stage *stage = context;
    switch (event->kind) {
    case SIM_EVENT_DELIVER:
        /* a default, which on_outcome overrides */
        stage->outcome = (struct lab_outcome){.verdict = LAB_NOT_VERIFIED};
        note_last_event(stage, LAB_NOTE_DELIVERED, event);
        break;
    case SIM_EVENT_RECEIVE:
        if (stage->outcome.verdict == LAB_FINDS_FROZEN && event->text != NULL)
            stage->outcome.verdict = LAB_BROKEN_OFF;
        if (stage->outcome.verdict == LAB_FINDS_FROZEN) stage->outcome.verdict = LAB_NOT_VERIFIED;
        note_last_event(stage, LAB_NOTE_DELIVERED, event);
        break;
    case SIM_EVENT_REFUSE:
        stage->outcome.verdict =
            sim_cluster_is_up(stage->cluster, event->member) ? LAB_FROM_REMOVED : LAB_FINDS_NOBODY;
        note_last_event(stage, LAB_NOTE_REFUSED, event);
        break;
    case SIM_EVENT_FAIL:
        stage->is_fenced[event->member] = event->is_fenced;
        snprintf(stage_note(stage, event->is_fenced ? LAB_NOTE_FENCED : LAB_NOTE_FAILED, event->member)->text,
                 LAB_ANSWER, "%s", event->text);
        break;
    case SIM_EVENT_RUN:
        stage->is_asked[event->member] = false;
        if (sim_member_is_removed(sim_cluster_member(stage->cluster, event->member)))
            stage_save_disk_state(stage, event->member);
        break;
    case SIM_EVENT_STOP:
        stage_note(stage, LAB_NOTE_REMOVED, event->member);
        break;
    default:
        break;
    }
}

/* ---- starting and stepping ---- */

static struct error *bootstrap(struct stage *stage)
{
    const struct stage_options *options = &stage->options;
    bool has_soft_timeouts = lab_has(options->quirks, LAB_QUIRK_SOFT_TIMEOUTS);
    stage->hooks = (struct hooks){.insists_on_timeouts = options->external == NULL && !has_soft_timeouts,
                                  .holds_timers = options->holds_timers,
                                  .is_without_bookkeeping = options->log != LAB_LOG_FULL,
                                  .joints = &stage->joints,
                                  .on_outcome = on_outcome,
                                  .context = stage};
    if (options->external != NULL) {
        stage->options.seed = options->external->seed;
        stage->cluster = options->external->begin(options->external->context, stage);
        stage->network = sim_cluster_network(stage->cluster);
        return NULL;
    }

    stage->limits = node_limits_default();
    if (options->one_by_one) stage->limits.max_message_bytes = 0;
    /* Compact the log right after a snapshot, so that students do not have to wait for it. */
    if (options->snapshot_count != 0) stage->limits.log_compact_step = 1;
    stage->cluster = sim_cluster_new(&(const struct sim_cluster_options){
        .seed = options->seed,
        .members = options->members,
        .link = {.delay = lab_default_settings.latency, .jitter = lab_default_settings.jitter},
        .snapshot_count = options->snapshot_count,
        .catch_up_entries = options->snapshot_count,
        .wal_segment_size = WAL_SEGMENT_BYTES,
        .limits = &stage->limits,
        .has_disks_on_heap = true,
        .never_heals = true,
        .logger = &log_discard,
        .on_reply = stage_on_reply,
        .on_watch = on_watch,
        .on_event = stage_on_event,
        .context = stage,
    });
    stage->network = sim_cluster_network(stage->cluster);

    stage_apply_safeguards(stage);
    for (size_t i = 0; i < options->members; i++) TRY(sim_cluster_start(stage->cluster, i));
    return NULL;
}

static bool step(struct stage *stage, int64_t until)
{
    const struct stage_external_run *external = stage->options.external;
    bool happened =
        external != NULL ? external->step(external->context) : sim_cluster_step(stage->cluster, until);
    if (!happened) return false; /* the external run has ended */

    /* Try to start a newly added member after each event, until a running member knows its address. */
    size_t newest = sim_cluster_members(stage->cluster) - 1;
    if (stage->wants_to_join)
        stage->wants_to_join = !call_succeeds(sim_cluster_start(stage->cluster, newest));
    return true;
}

static int64_t now(const struct stage *stage)
{
    return sim_cluster_now(stage->cluster);
}

static uint64_t count_events(const struct stage *stage)
{
    return sim_cluster_events(stage->cluster);
}

static int64_t next_time(const struct stage *stage)
{
    return sim_cluster_next(stage->cluster);
}

/* ---- members ---- */

static size_t count_members(const struct stage *stage)
{
    return sim_cluster_members(stage->cluster);
}

static void crash(struct stage *stage, size_t member)
{
    stage_save_disk_state(stage, member);
    sim_cluster_crash(stage->cluster, member, FS_SIM_LOSE_ALL);
}

static struct error *start(struct stage *stage, size_t member)
{
    TRY(sim_cluster_start(stage->cluster, member));
    uint64_t applied = sim_member_consistent_index(sim_cluster_member(stage->cluster, member));
    struct error *error = joint_restore(&stage->joints, stage_raft(stage, member), applied);
    assert(error == NULL); /* raft has accepted this configuration before */
    return NULL;
}

static void wipe(struct stage *stage, size_t member)
{
    struct fs_sim *empty = sim_cluster_new_disk(stage->cluster, stage_event(stage));
    sim_cluster_crash(stage->cluster, member, FS_SIM_LOSE_ALL);
    fs_sim_free(sim_member_set_disk(sim_cluster_member(stage->cluster, member), empty));
    memset(&stage->disks[member], 0, sizeof(stage->disks[member]));
    stage->is_fenced[member] = false;
    raft_ids_insert(&stage->hooks.wiped, sim_member_id(sim_cluster_member(stage->cluster, member)));
}

static void freeze(struct stage *stage, size_t member, bool is_frozen)
{
    if (is_frozen)
        sim_cluster_pause(stage->cluster, member, false);
    else
        sim_cluster_resume(stage->cluster, member);
}

static struct error *time_out(struct stage *stage, size_t member)
{
    struct node *node = sim_member_node(sim_cluster_member(stage->cluster, member));
    struct raft_status status = raft_status(node_raft(node));
    if (status.is_learner) return lab_error(ERROR_INVALID, SAY_IS_LEARNER, lab_name((int)member));
    node_set_election_timeout(node, stage->options.holds_timers ? 1 : status.election_elapsed + 1);
    return NULL;
}

static bool drop(struct stage *stage, uint64_t message)
{
    return sim_cluster_drop(stage->cluster, message);
}

void stage_apply_safeguards(struct stage *stage)
{
    for (size_t i = 0; i < sim_cluster_members(stage->cluster); i++) {
        struct sim_member *member = sim_cluster_member(stage->cluster, i);
        sim_member_set_safeguards(member, stage->options.pre_vote, stage->options.check_quorum);
        if (stage_event(stage) > 0 || !sim_member_is_up(member)) continue;
        sim_cluster_kill(stage->cluster, i);
        struct error *error = sim_cluster_start(stage->cluster, i);
        assert(error == NULL);
    }
}

void stage_set_safeguard(struct stage *stage, const char *name, bool on)
{
    bool *option = strcmp(name, "pre-vote") == 0 ? &stage->options.pre_vote : &stage->options.check_quorum;
    *option = on;
    stage_apply_safeguards(stage);
    snprintf(stage_note(stage, LAB_NOTE_SETTING, 0)->text, LAB_ANSWER, "%s %s", name, on ? "on" : "off");
}

const struct stage_engine etcd_engine = {
    .bootstrap = bootstrap,
    .now = now,
    .event = count_events,
    .next = next_time,
    .step = step,
    .members = count_members,
    .life = etcd_life,
    .member = etcd_member,
    .term_at = etcd_term_at,
    .checksum_at = etcd_checksum_at,
    .entry_at = etcd_entry_at,
    .is_routine = etcd_is_routine,
    .describe = etcd_describe,
    .observe = etcd_observe,
    .crash = crash,
    .start = start,
    .wipe = wipe,
    .freeze = freeze,
    .time_out = time_out,
    .drop = drop,
    .request = etcd_request,
    .add_learner = etcd_add_learner,
    .promote = etcd_promote,
    .remove = etcd_remove,
    .joint = etcd_joint,
};
