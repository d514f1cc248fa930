/* Reads the state of the members that run the server's code. */
#include "api/message.h"
#include "base/crc32c.h"
#include "base/duration.h"
#include "cluster/cluster.h"
#include "mvcc/kv.h"
#include "raft/codec.h"
#include "raft/core.h"
#include "tui/lab/frame/entry_text.h"
#include "tui/lab/stage/etcd_engine.h"
#include "tui/lab/stage/region.h"

#include <assert.h>

#define TICK (100 * MILLISECOND)

static struct lab_entry describe_entry(const struct stage *stage, const struct raft_entry *entry)
{
    uint64_t ids[LAB_MEMBERS_MAX];
    size_t members = sim_cluster_members(stage->cluster);
    for (size_t i = 0; i < members; i++) ids[i] = sim_member_id(sim_cluster_member(stage->cluster, i));
    if (stage->options.log != LAB_LOG_FULL && entry->term == 1)
        return (struct lab_entry){.term = 1, .text = "cfg"};
    return lab_entry_of(entry, ids, members);
}

uint64_t etcd_term_at(const struct stage *stage, size_t member, uint64_t index)
{
    return raft_term_at(stage_raft(stage, member), index);
}

uint32_t etcd_checksum_at(const struct stage *stage, size_t member, uint64_t index)
{
    struct raft_entries entries = {0};
    uint32_t checksum = 0;
    if (raft_entries_between(stage_raft(stage, member), index, index + 1, RAFT_NO_LIMIT, &entries) ==
        RAFT_OK) {
        struct bytes data = blob_bytes(entries.items[0].data);
        checksum = crc32c(0, data.data, data.size);
    }
    raft_entries_deinit(&entries);
    return checksum;
}

struct lab_entry etcd_entry_at(const struct stage *stage, size_t member, uint64_t index)
{
    struct raft_entries entries = {0};
    struct lab_entry entry = {.term = 0};
    if (raft_entries_between(stage_raft(stage, member), index, index + 1, RAFT_NO_LIMIT, &entries) == RAFT_OK)
        entry = describe_entry(stage, &entries.items[0]);
    raft_entries_deinit(&entries);
    return entry;
}

/* ---- messages ---- */

/* Routine messages are heartbeats and acknowledgements that tell the receiver nothing new. A heartbeat with a
 * context is not routine, because it confirms a read. */
bool etcd_is_routine(const struct stage *stage, const struct sim_packet *packet)
{
    const struct stage_member *to = &stage->known[packet->to];
    struct raft_message message = {0};
    struct error *error = raft_decode_message(&message, blob_bytes(packet->bytes));
    assert(error == NULL);
    bool is_known = !to->is_up || message.term == to->term;
    if (message.type == RAFT_HEARTBEAT || message.type == RAFT_HEARTBEAT_RESP) {
        bool follows = message.type == RAFT_HEARTBEAT_RESP || to->leader == (int)packet->from;
        is_known = is_known && (!to->is_up || (follows && blob_bytes(message.context).size == 0));
    } else if (message.type == RAFT_APP_RESP && to->is_up && !message.reject) {
        const struct raft_progress *sender =
            raft_members_find(&stage_raft(stage, packet->to)->members, message.from);
        is_known = is_known && sender != NULL && message.index <= sender->match;
    } else {
        is_known = false;
    }
    raft_message_deinit(&message);
    return is_known;
}

void etcd_describe(const struct stage *stage, const struct sim_packet *packet, struct lab_message *shown)
{
    struct raft_message message = {0};
    struct error *error = raft_decode_message(&message, blob_bytes(packet->bytes));
    assert(error == NULL);

    shown->reject = message.reject;
    shown->term = message.term;
    shown->log_term = message.snapshot != NULL ? message.snapshot->term : message.log_term;
    shown->index = message.snapshot != NULL ? message.snapshot->index : message.index;
    shown->commit = message.commit;
    shown->entries = message.entries.count;
    if (message.type == RAFT_APP && shown->entries > 0) {
        struct lab_entry last = describe_entry(stage, &message.entries.items[shown->entries - 1]);
        memcpy(shown->text, last.text, LAB_TEXT);
    }
    for (size_t i = 0, count = 0; i < message.entries.count && count < LAB_BATCH_MAX; i++)
        if (message.entries.items[i].index > stage_hidden_entries(stage))
            shown->terms[count++] = message.entries.items[i].term;
    raft_message_deinit(&message);
}

/* ---- members ---- */

static unsigned member_bits_of(const struct stage *stage, const struct raft_ids *ids)
{
    unsigned set = 0;
    for (size_t i = 0; i < ids->count; i++) {
        int member = stage_member_of(stage, ids->items[i]);
        if (member != LAB_NOBODY) set |= 1U << member;
    }
    return set;
}

static void observe_roles(const struct stage *stage, const struct raft *raft, struct lab_member *shown)
{
    struct raft_status status = raft_status(raft);

    shown->role = status.soft_state.role;
    shown->term = status.hard_state.term;
    shown->vote = stage_member_of(stage, status.hard_state.vote);
    shown->leader = stage_member_of(stage, status.soft_state.lead);
    shown->transfer_to = stage_member_of(stage, status.lead_transferee);
    shown->first = status.first_index;
    shown->last = status.last_index;
    shown->last_term = status.last_term;
    shown->stored = status.stored_index;
    shown->commit = status.hard_state.commit;
    shown->applied = status.applied;
    bool leads = shown->role == RAFT_LEADER;
    shown->waits = TICK * (leads ? 1 : status.randomized_election_timeout);
    shown->has_waited = TICK * (leads ? status.heartbeat_elapsed : status.election_elapsed);
    shown->quorums[0] = member_bits_of(stage, &raft->members.config.voters);
    shown->quorums[1] = member_bits_of(stage, &raft->members.config.voters_outgoing);
    for (size_t i = 0; i < raft_progress_count(raft); i++) {
        struct raft_progress_status progress = raft_progress_at(raft, i);
        int place = stage_member_of(stage, progress.id);
        if (place == LAB_NOBODY) continue;
        shown->voters[place] = progress.voter;
        shown->votes[place] = raft_vote_from(raft, progress.id);
        shown->progress[place].match = progress.match;
        shown->progress[place].next = progress.next;
    }
}

/* Marks voters and learners by the newest applied configuration, which includes members that are down. */
static void observe_configuration(const struct stage *stage, struct lab_frame *frame)
{
    const struct raft *newest = NULL;
    uint64_t applied = 0;
    for (size_t i = 0; i < frame->members; i++) {
        if (frame->member[i].applied < applied || stage_raft(stage, i) == NULL) continue;
        frame->is_joint = stage->known[i].is_joint;
        newest = stage_raft(stage, i);
        applied = frame->member[i].applied;
    }
    for (size_t i = 0; newest != NULL && i < raft_progress_count(newest); i++) {
        struct raft_progress_status progress = raft_progress_at(newest, i);
        int place = stage_member_of(stage, progress.id);
        if (place == LAB_NOBODY) continue;
        frame->member[place].is_voter = progress.voter;
        frame->member[place].is_learner = progress.is_learner;
    }
}

static void observe_entries(const struct stage *stage, const struct raft *raft, uint64_t first,
                            struct lab_member *shown)
{
    uint64_t low = first > shown->first ? first : shown->first;
    struct raft_entries entries = {0};
    if (low <= shown->last &&
        raft_entries_between(raft, low, shown->last + 1, RAFT_NO_LIMIT, &entries) == RAFT_OK)
        for (size_t i = 0; i < entries.count && low + i - first < LAB_ENTRIES_MAX; i++)
            shown->entries[low + i - first] = describe_entry(stage, &entries.items[i]);
    raft_entries_deinit(&entries);
}

void stage_save_disk_state(struct stage *stage, size_t member)
{
    struct lab_member *disk = &stage->disks[member];
    const struct raft *raft = stage_raft(stage, member);
    if (raft == NULL) return;
    memset(disk, 0, sizeof(*disk));
    observe_roles(stage, raft, disk);
    disk->last = disk->stored;
    disk->last_term = raft_term_at(raft, disk->last);
    uint64_t first = disk->last > LAB_ENTRIES_MAX ? disk->last - LAB_ENTRIES_MAX + 1 : 1;
    stage->disk_first_index[member] = first;
    observe_entries(stage, raft, first, disk);
}

/* Fills in a member that is down from its saved disk state. */
static void observe_disk_state(const struct stage *stage, size_t member, uint64_t first,
                               struct lab_member *shown)
{
    const struct lab_member *disk = &stage->disks[member];
    for (uint64_t i = 0; i < LAB_ENTRIES_MAX; i++) {
        uint64_t index = first + i, from = stage->disk_first_index[member];
        if (index >= from && index < from + LAB_ENTRIES_MAX && index <= disk->last)
            shown->entries[i] = disk->entries[index - from];
    }
    shown->first = disk->first;
    shown->last = shown->stored = disk->last;
    shown->commit = disk->commit;
    shown->last_term = disk->last_term;
    shown->stored_term = disk->term;
    shown->stored_vote = disk->term != 0 ? disk->vote : LAB_NOBODY;
    memcpy(shown->quorums, disk->quorums, sizeof(shown->quorums));
}

static void observe_keys(struct sim_member *member, struct lab_member *shown)
{
    struct node *node = sim_member_node(member);
    struct node_status status;
    if (sim_member_is_installing(member)) return;
    node_status(node, &status);
    shown->key_count = (size_t)status.keys;
    if (status.keys == 0) return;

    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = range.range_end = message_binary(bytes_of("\0", 1));
    range.limit = LAB_KEYS_MAX;
    struct kv kv;
    struct buf response = {0};
    enum api_error outcome;
    kv_init(&kv, node_store(node));
    struct error *error = kv_range(&kv, &range, &(const struct kv_header){0}, &response, NULL, &outcome);

    struct arena *arena = arena_new();
    const Etcdserverpb__RangeResponse *found =
        error != NULL || outcome != API_OK
            ? NULL
            : (const void *)message_unpack(&etcdserverpb__range_response__descriptor, buf_bytes(&response),
                                           arena, NULL);
    for (size_t i = 0; found != NULL && i < found->n_kvs && i < LAB_KEYS_MAX; i++) {
        const Mvccpb__KeyValue *pair = found->kvs[i];
        shown->keys[i] = lab_key_of(message_bytes(pair->key), message_bytes(pair->value));
    }

    arena_free(arena);
    buf_deinit(&response);
    error_free(error);
}

enum lab_life etcd_life(const struct stage *stage, size_t member)
{
    if (sim_member_was_removed(sim_cluster_member(stage->cluster, member))) return LAB_REMOVED;
    if (!sim_cluster_is_up(stage->cluster, member)) return LAB_DOWN;
    return sim_cluster_is_paused(stage->cluster, member) ? LAB_FROZEN : LAB_UP;
}

static bool is_outside(const struct stage *stage, size_t member)
{
    uint64_t id = sim_member_id(sim_cluster_member(stage->cluster, member));
    for (size_t i = 0; i < sim_cluster_members(stage->cluster); i++)
        if (stage_raft(stage, i) != NULL &&
            cluster_is_removed(node_cluster(sim_member_node(sim_cluster_member(stage->cluster, i))), id))
            return true;
    return false;
}

static void observe_members(const struct stage *stage, struct lab_frame *frame)
{
    uint64_t last = 0;
    for (size_t i = 0; i < frame->members; i++) {
        struct lab_member *shown = &frame->member[i];
        const struct raft *raft = stage_raft(stage, i);
        shown->life = etcd_life(stage, i);
        shown->is_outside = is_outside(stage, i);
        shown->is_fenced = stage->is_fenced[i] && shown->life == LAB_DOWN;
        if (raft == NULL && stage->disks[i].last > last) last = stage->disks[i].last;
        shown->vote = shown->leader = shown->transfer_to = LAB_NOBODY;
        if (raft == NULL) continue;
        observe_roles(stage, raft, shown);
        shown->is_timing_out = hooks_is_timing_out(raft);
        shown->is_prompted = stage->is_asked[i] || shown->is_timing_out;
        observe_keys(sim_cluster_member(stage->cluster, i), shown);
        if (shown->last > last) last = shown->last;
    }
    observe_configuration(stage, frame);

    uint64_t hidden = stage_hidden_entries(stage);
    frame->first_entry = (last > hidden + LAB_ENTRIES_MAX ? last - LAB_ENTRIES_MAX : hidden) + 1;
    for (size_t i = 0; i < frame->members; i++) {
        const struct raft *raft = stage_raft(stage, i);
        if (raft != NULL)
            observe_entries(stage, raft, frame->first_entry, &frame->member[i]);
        else
            observe_disk_state(stage, i, frame->first_entry, &frame->member[i]);
    }
}

struct stage_member etcd_member(const struct stage *stage, size_t member)
{
    const struct raft *raft = stage_raft(stage, member);
    if (raft == NULL) return (struct stage_member){.is_up = false};

    struct raft_status status = raft_status(raft);
    return (struct stage_member){
        .is_up = true,
        .is_joint = raft_members_is_joint(&raft->members),
        .quorums = {member_bits_of(stage, &raft->members.config.voters),
                    member_bits_of(stage, &raft->members.config.voters_outgoing)},
        .role = status.soft_state.role,
        .leader = stage_member_of(stage, status.soft_state.lead),
        .term = status.hard_state.term,
        .vote = stage_member_of(stage, status.hard_state.vote),
        .first = status.first_index,
        .last = status.last_index,
        .last_term = status.last_term,
        .stored = status.stored_index,
        .commit = status.hard_state.commit,
        .applied = status.applied,
    };
}

void etcd_observe(const struct stage *stage, struct lab_frame *frame)
{
    bool was_inside = stage->options.external == NULL && region_enter(); /* reading keys may allocate */
    observe_members(stage, frame);
    region_leave(was_inside);

    for (size_t i = 0; i < frame->members; i++) frame->member[i].is_leaving = stage_awaits_removal(stage, i);
    frame->settings = lab_default_settings;
    frame->settings.has_no_op = true;
    frame->trace = sim_cluster_trace(stage->cluster);
}
