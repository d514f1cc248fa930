/* Determines what an event or an action has changed, and notes it. */
#include "raft/codec.h"
#include "raft/core.h"
#include "tui/lab/frame/tally.h"
#include "tui/lab/stage/stage_internal.h"

#include <assert.h>
#include <stdio.h>

int stage_place_of(const struct stage *stage, uint64_t id)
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

/* ---- notes ---- */

struct lab_note *stage_note(struct stage *stage, enum lab_note_kind kind, size_t member)
{
    stage->is_notable = true;
    return lab_notes_add(&stage->notes, (struct lab_note){
                                            .at = sim_cluster_now(stage->cluster),
                                            .event = sim_cluster_events(stage->cluster),
                                            .kind = kind,
                                            .member = (int)member,
                                            .peer = LAB_NOBODY,
                                        });
}

uint64_t stage_note_count(const struct stage *stage)
{
    return stage->notes.count;
}

void stage_note_action(struct stage *stage, const char *text, uint64_t notes_before)
{
    snprintf(stage_note(stage, LAB_NOTE_ACTION, 0)->text, LAB_ANSWER, "%s", text);
    lab_notes_move_back(&stage->notes, notes_before);
    lab_tally_count(&stage->tally, text);
    stage->sight_ends = -1; /* what follows is a sight of its own */
}

void stage_tell(struct stage *stage, const char *text)
{
    snprintf(stage_note(stage, LAB_NOTE_TOLD, 0)->text, LAB_ANSWER, "%s", text);
}

static void look_at_role(struct stage *stage, size_t member, const struct stage_member *before,
                         const struct raft_status *status)
{
    static const enum lab_note_kind kinds[] = {
        [RAFT_FOLLOWER] = LAB_NOTE_FOLLOWER,
        [RAFT_CANDIDATE] = LAB_NOTE_CANDIDATE,
        [RAFT_LEADER] = LAB_NOTE_LEADER,
        [RAFT_PRE_CANDIDATE] = LAB_NOTE_PRE_CANDIDATE,
    };
    enum raft_role role = status->soft_state.role;
    bool runs_again = role == RAFT_CANDIDATE && status->hard_state.term != before->term;
    bool is_deposed = before->role == RAFT_LEADER && role != RAFT_LEADER;
    if (role != before->role || runs_again)
        stage_note(stage, is_deposed ? LAB_NOTE_DEPOSED : kinds[role], member)->term =
            status->hard_state.term;
    uint64_t vote = status->hard_state.vote;
    if (vote == RAFT_NONE || vote == status->id ||
        (vote == before->vote && status->hard_state.term == before->term))
        return;
    struct lab_note *note = stage_note(stage, LAB_NOTE_VOTE, member);
    note->peer = stage_place_of(stage, vote);
    note->term = status->hard_state.term;
}

/* Returns whether the member has visibly changed. */
static bool look_at_member(struct stage *stage, size_t member)
{
    struct stage_member *known = &stage->known[member], before = *known;
    const struct raft *raft = stage_raft(stage, member);
    if (raft == NULL) {
        *known = (struct stage_member){.is_up = false};
        if (stage->safety != NULL) safety_member_down(stage->safety, (int)member);
        return before.is_up;
    }
    struct raft_status status = raft_status(raft);
    *known = (struct stage_member){
        .is_up = true,
        .is_joint = raft_members_is_joint(&raft->members),
        .role = status.soft_state.role,
        .leader = status.soft_state.lead,
        .term = status.hard_state.term,
        .vote = status.hard_state.vote,
        .last = status.last_index,
        .last_term = status.last_term,
        .stored = status.stored_index,
        .commit = status.hard_state.commit,
        .applied = status.applied,
    };
    bool is_notable = known->role != before.role || known->term != before.term ||
                      known->vote != before.vote || known->last != before.last ||
                      known->last_term != before.last_term || known->commit != before.commit;
    bool has_changed = is_notable || known->stored != before.stored || known->applied != before.applied;
    if (has_changed && stage->safety != NULL) safety_look(stage->safety, (int)member, raft);
    if (!before.is_up) return true;
    stage->is_notable = stage->is_notable || is_notable;
    if (known->is_joint != before.is_joint)
        stage_note(stage, known->is_joint ? LAB_NOTE_JOINT : LAB_NOTE_LEFT_JOINT, member);
    look_at_role(stage, member, &before, &status);
    bool has_it = before.last < status.first_index ||
                  (before.last <= status.last_index && raft_term_at(raft, before.last) == before.last_term);
    if (!has_it) stage_note(stage, LAB_NOTE_CUT_LOG, member)->index = before.last;
    if (status.hard_state.commit > stage->committed) {
        stage_keep_committed(stage, raft);
        bool is_hidden = stage->options.log != LAB_LOG_FULL && stage->committed <= stage->options.members;
        if (!is_hidden) stage_note(stage, LAB_NOTE_COMMIT, member)->index = stage->committed;
    } else if (known->role == RAFT_LEADER && known->commit > before.commit && stage->may_commit_twice) {
        stage_note(stage, LAB_NOTE_COMMIT, member)->index = known->commit;
    }
    return has_changed;
}

static void look_at_properties(struct stage *stage)
{
    for (unsigned i = 0; i < LAB_PROPERTIES && stage->safety != NULL; i++) {
        const struct lab_violation *violation = &safety_violations(stage->safety)[i];
        if (!violation->is_broken || (stage->noted_violations >> i & 1) != 0) continue;
        stage->noted_violations |= 1u << i;
        stage_note(stage, LAB_NOTE_BROKEN, (size_t)violation->member)->property = (enum lab_property)i;
    }
}

/* ---- messages on their way ---- */

static bool is_on_its_way(const struct sim_network *network, uint64_t number)
{
    for (size_t i = 0; i < sim_network_count(network); i++)
        if (sim_network_at(network, i, NULL)->number == number) return true;
    return false;
}

const struct stage_flight *stage_flight(const struct stage *stage, uint64_t number)
{
    for (size_t i = 0; i < stage->flight_count; i++)
        if (stage->flights[i].number == number) return &stage->flights[i];
    return NULL;
}

/* Whether the message tells its receiver nothing but that the sender is still there. Heartbeats with a context
 * confirm a read. */
static bool is_routine(const struct stage *stage, const struct sim_packet *packet)
{
    const struct stage_member *to = &stage->known[packet->to];
    struct raft_message message = {0};
    struct error *error = raft_decode_message(&message, blob_bytes(packet->bytes));
    assert(error == NULL);
    bool is_known = !to->is_up || message.term == to->term;
    if (message.type == RAFT_HEARTBEAT || message.type == RAFT_HEARTBEAT_RESP) {
        bool follows = message.type == RAFT_HEARTBEAT_RESP || to->leader == message.from;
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

static void land(struct stage *stage, const struct stage_flight *flight)
{
    struct stage_outcomes *outcomes = stage->options.outcomes;
    if (!flight->is_routine) stage->is_notable = stage->has_arrival = true;
    if (outcomes == NULL) return;
    size_t place = flight->number % STAGE_OUTCOMES;
    outcomes->items[place].course = outcomes->course;
    outcomes->items[place].number = flight->number;
    outcomes->items[place].outcome = stage->outcome;
}

static int free_row(const struct stage *stage, size_t left, size_t right)
{
    for (int row = 0; row < STAGE_ROWS_MAX; row++) {
        bool is_free = true;
        for (size_t i = 0; i < stage->flight_count && is_free; i++) {
            const struct stage_flight *other = &stage->flights[i];
            is_free = other->row != row || other->right <= left || right <= other->left;
        }
        if (is_free) return row;
    }
    return STAGE_ROWS_MAX;
}

/* Messages that were sent together are handled in the order of their numbers. */
static const struct sim_packet *next_new(const struct stage *stage, const struct sim_network *network)
{
    const struct sim_packet *next = NULL;
    for (size_t i = 0; i < sim_network_count(network); i++) {
        const struct sim_packet *packet = sim_network_at(network, i, NULL);
        if (packet->number > stage->newest_flight && (next == NULL || packet->number < next->number))
            next = packet;
    }
    return next;
}

static bool look_at_messages(struct stage *stage)
{
    const struct sim_network *network = sim_cluster_network(stage->cluster);
    size_t kept = 0;
    for (size_t i = 0; i < stage->flight_count; i++) {
        if (is_on_its_way(network, stage->flights[i].number))
            stage->flights[kept++] = stage->flights[i];
        else
            land(stage, &stage->flights[i]);
    }
    bool is_new = kept != stage->flight_count;
    stage->flight_count = kept;
    const struct sim_packet *packet;
    while ((packet = next_new(stage, network)) != NULL) {
        is_new = true;
        stage->newest_flight = packet->number;
        if (packet->type == RAFT_SNAP)
            stage_note(stage, LAB_NOTE_SNAPSHOT, packet->from)->peer = (int)packet->to;
        if (stage->flight_count == STAGE_FLIGHTS_MAX) continue;
        size_t left = packet->from < packet->to ? packet->from : packet->to;
        size_t right = packet->from < packet->to ? packet->to : packet->from;
        const struct stage_flight flight = {.number = packet->number,
                                            .left = left,
                                            .right = right,
                                            .row = free_row(stage, left, right),
                                            .is_routine = is_routine(stage, packet)};
        stage->flights[stage->flight_count++] = flight;
        stage->is_notable = stage->is_notable || !flight.is_routine;
    }
    return is_new;
}

bool stage_look(struct stage *stage)
{
    bool is_new = stage->answers.count > 0;
    for (size_t i = 0; i < sim_cluster_members(stage->cluster); i++)
        if (look_at_member(stage, i)) is_new = true;
    const struct lab_note *answer;
    for (size_t i = 0; (answer = lab_notes_at(&stage->answers, i)) != NULL; i++) {
        struct lab_note *note = stage_note(stage, LAB_NOTE_ANSWER, (size_t)answer->member);
        memcpy(note->text, answer->text, LAB_ANSWER);
        note->call = answer->call;
    }
    lab_notes_deinit(&stage->answers);
    look_at_properties(stage);
    return look_at_messages(stage) || is_new;
}
