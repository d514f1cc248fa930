/* Lets a member that has lost a part of its log rejoin safely. It votes again only when it has recovered
 * everything that it may have acknowledged and that the other members still hold.
 *
 *     sound ─▶ raises its fence ─▶ asks ─▶ catches up ─▶ lifts the fence ─▶ sound
 *
 * The fence is a file in the data directory, so a restart begins again with asking. While the member asks, raft gets
 * no messages: it votes for nobody, and counts toward no quorum. Asking finds the "floor", the log position that the
 * member must reach (raft_set_floor). Either of two proofs gives the floor:
 *
 * - A leader was elected since the loss, and has committed an entry without this member. That leader has every
 *   committed entry, and no election that holds a forgotten vote can succeed any more. The member asks for a read
 *   index, which a majority without it must confirm. It makes the first leader that answers stand for re-election,
 *   which takes one round trip, and takes the read index of a later term as its floor. The new term also ends the
 *   leader's belief that the member has the lost entries.
 * - Every other voter has asked for votes since the loss. Then none of them leads any more, and their requests show
 *   where all surviving logs end. The floor is the furthest end. Rejoining members send such requests, too, without
 *   counting the answers. So this works even if most members have lost entries; what only they had is gone.
 *
 * This uses only the messages of etcd's raft library, so the other members need not support it. It assumes that
 * no message from before the loss arrives after it, as connections do not outlast a process. tests/model/healing.pml
 * is its model.
 */
#include "node/rejoin.h"

#include "base/array.h"
#include "base/log_code.h"
#include "node/fence.h"
#include "node/peers.h"
#include "node/persist.h"
#include "node/propose.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

/* What another member has said since this one began to rejoin. */
struct node_rejoin_peer {
    uint64_t id;
    struct raft_ids voters; /* the voters that the peer lists; empty: unknown */
    /* the peer could not be asked for its view, so its messages may come from a copy of it */
    bool is_unasked;
    bool has_campaigned; /* `term` and `end` are from its latest vote request */
    uint64_t term;
    struct raft_position end;
};

struct node_rejoin {
    bool has_just_begun; /* rejoining began after the node's last run */
    int64_t announce_at, timeout_at;
    /* Used in the state FITNESS_LOG_ASKING. */
    uint64_t leader; /* the sender of the latest heartbeat; 0: none came since the last ReadIndex request */
    uint64_t first_term; /* the term of the first ReadIndex answer; 0: there was none */
    /* ReadIndex requests sent in all, and those sent before the last ask_anew */
    uint64_t questions, earlier_questions;
    int64_t ask_at;
    struct node_rejoin_peer *peers;
    size_t peer_count;
    /* In the state FITNESS_LOG_CATCHING_UP: the log position that the member must reach. */
    struct raft_position floor;
};

void node_rejoin_init(struct node *node)
{
    node->rejoin = arena_zalloc(node->parts, sizeof(*node->rejoin));
}

enum {
    /* The size of this file's ReadIndex context: the seed and a counter. Ordinary reads use a different size. */
    QUESTION_SIZE = 16,
    TIMEOUT_ELECTIONS = 8, /* election timeouts without a leader until the member warns, or asks again */
};

bool node_is_rejoining(const struct node *node)
{
    return !node_may(node, MAY_VOTE) && !node_is(node, FITNESS_LOG_FOREIGN);
}

bool node_rejoin_asks(const struct node *node)
{
    return node_is(node, FITNESS_LOG_FENCING) || node_is(node, FITNESS_LOG_ASKING);
}

/* ---- the other members ---- */

static struct node_rejoin_peer *find_peer(const struct node *node, uint64_t id)
{
    for (size_t i = 0; i < node->rejoin->peer_count; i++)
        if (node->rejoin->peers[i].id == id) return &node->rejoin->peers[i];
    return NULL;
}

/* Returns NULL if the table of peers is full. */
static struct node_rejoin_peer *find_or_add_peer(struct node *node, uint64_t id)
{
    struct node_rejoin *rejoin = node->rejoin;
    struct node_rejoin_peer *peer = find_peer(node, id);
    if (peer != NULL || rejoin->peer_count == NODE_PEERS_MAX) return peer;
    ARRAY_ADD(rejoin->peers, rejoin->peer_count, (struct node_rejoin_peer){.id = id});
    return &rejoin->peers[rejoin->peer_count - 1];
}

void node_rejoin_deinit(struct node *node)
{
    struct node_rejoin *rejoin = node->rejoin;
    for (size_t i = 0; i < rejoin->peer_count; i++) raft_ids_deinit(&rejoin->peers[i].voters);
    free(rejoin->peers);
    rejoin->peers = NULL;
    rejoin->peer_count = 0;
}

void node_rejoin_learn_view(struct node *node, uint64_t id, const struct node_peer_view *view)
{
    struct node_rejoin_peer *peer = node_rejoin_asks(node) ? find_or_add_peer(node, id) : NULL;
    if (peer == NULL) return;
    peer->is_unasked = view->is_unasked;
    peer->voters.count = 0;
    for (size_t i = 0; i < view->voter_count; i++) raft_ids_insert(&peer->voters, view->voters[i]);
}

static struct raft_position own_end(const struct node *node)
{
    struct raft_status status = raft_status(node->raft);
    return (struct raft_position){status.last_term, status.last_index};
}

/* Returns the peer with the most up-to-date log, or NULL if no peer is ahead of this member. */
static const struct node_rejoin_peer *find_furthest(const struct node *node)
{
    const struct node_rejoin_peer *furthest = NULL;
    for (size_t i = 0; i < node->rejoin->peer_count; i++) {
        const struct node_rejoin_peer *peer = &node->rejoin->peers[i];
        if (raft_position_is_before(furthest != NULL ? furthest->end : own_end(node), peer->end))
            furthest = peer;
    }
    return furthest;
}

/* Returns the ids of the other voters. This member's own list may be as old as its log, so the list of the peer with
 * the furthest log is preferred. */
static struct raft_ids other_voters(const struct node *node)
{
    const struct node_rejoin_peer *furthest = find_furthest(node);
    struct raft_ids voters = {0};
    if (furthest != NULL && furthest->voters.count > 0) {
        raft_ids_copy(&voters, &furthest->voters);
    } else {
        for (size_t i = 0; i < cluster_member_count(node->cluster); i++) {
            const struct cluster_member *member = cluster_member_at(node->cluster, i);
            if (!member->is_learner) raft_ids_insert(&voters, member->id);
        }
    }
    raft_ids_remove(&voters, node->config.member_id);
    return voters;
}

static bool has_campaigned(const struct node *node, uint64_t id)
{
    const struct node_rejoin_peer *peer = find_peer(node, id);
    return peer != NULL && peer->has_campaigned;
}

/* ---- beginning to rejoin ---- */

static void write_fence(struct node *node, int change)
{
    struct node_log_write *write = mem_zalloc(1, sizeof(*write));
    write->fence = change;
    node_write_log(node, write);
}

/* Forgets what the peers have said so far. */
static void ask_anew(struct node *node)
{
    struct node_rejoin *rejoin = node->rejoin;
    node_rejoin_deinit(node);
    node_forget_peer_views(node);
    rejoin->leader = RAFT_NONE;
    rejoin->first_term = 0;
    rejoin->earlier_questions = rejoin->questions;
    rejoin->announce_at = node->now + node_election_timeout(node);
    rejoin->timeout_at = node->now + TIMEOUT_ELECTIONS * node_election_timeout(node);
    raft_set_floor(node->raft, 0, (struct raft_position){RAFT_NO_LIMIT, RAFT_NO_LIMIT});
}

static void begin(struct node *node, const char *evidence)
{
    ask_anew(node);
    node->rejoin->has_just_begun = true;
    fitness_enter(&node->fitness, FITNESS_LOG_FENCING);
    log_warn(node->logger,
             "this member has lost its log, or the end of it; it does not vote until it has caught up",
             LOG_HEX("local-member-id", node->config.member_id), LOG_STRING("evidence", evidence),
             LOG_STRING("advice",
                        "unless its data directory was emptied or replaced by an old copy on purpose, "
                        "check that its volume is mounted and that the disk keeps synced writes"),
             LOG_CODE(LOG_LOST));
}

void node_rejoin_begin(struct node *node, const char *evidence)
{
    begin(node, evidence);
    write_fence(node, NODE_FENCE_RAISE);
}

void node_rejoin_resume(struct node *node)
{
    begin(node, "the file member/fenced in its data directory says so");
    node_rejoin_fenced(node);
}

/* Abandons the pending proposals. The member is about to receive entries that it proposed itself and has forgotten.
 * They must not be mistaken for its current publication or writes: a virtual machine resumed from a snapshot uses the
 * same request ids again. */
void node_rejoin_start_over(struct node *node)
{
    if (!node->rejoin->has_just_begun) return;
    node->rejoin->has_just_begun = false;
    node->recovered.term = node->recovered.index = RAFT_NO_LIMIT;
    node_abandon_proposals(node);
}

void node_rejoin_fenced(struct node *node)
{
    if (node_is(node, FITNESS_LOG_FENCING)) fitness_enter(&node->fitness, FITNESS_LOG_ASKING);
}

/* ---- finding the floor, from a new leader's read index or from all voters' vote requests ---- */

static void catch_up(struct node *node, uint64_t term, struct raft_position floor, const char *proof)
{
    fitness_enter(&node->fitness, FITNESS_LOG_CATCHING_UP);
    node->rejoin->floor = floor;
    raft_set_floor(node->raft, term, floor);
    log_info(node->logger, "this member is catching up with the most up-to-date log among the others",
             LOG_STRING("proof", proof), LOG_UINT("term", floor.term), LOG_UINT("index", floor.index));
}

static bool is_own_question(const struct node *node, const struct raft_entries *entries)
{
    struct bytes question = entries->count == 1 ? blob_bytes(entries->items[0].data) : BYTES_EMPTY;
    return question.size == QUESTION_SIZE && be64_get(question.data) == node->config.seed &&
           be64_get(question.data + 8) > node->rejoin->earlier_questions;
}

/* The higher term makes the leader a follower, which then campaigns at once. */
void node_demand_reelection(struct node *node, uint64_t leader, uint64_t term)
{
    node_send(node, (struct raft_message){.type = RAFT_TIMEOUT_NOW,
                                          .from = node->config.member_id,
                                          .to = leader,
                                          .term = term + 1});
}

static void hear_read_index(struct node *node, const struct raft_message *answer)
{
    struct node_rejoin *rejoin = node->rejoin;
    if (!is_own_question(node, &answer->entries)) return;
    if (rejoin->first_term == 0) rejoin->first_term = answer->term;
    if (answer->term > rejoin->first_term)
        catch_up(node, answer->term, (struct raft_position){answer->term, answer->index},
                 "a new leader has committed without it");
    else
        node_demand_reelection(node, answer->from, answer->term);
}

static bool all_have_campaigned(const struct node *node)
{
    struct raft_ids voters = other_voters(node);
    bool all = voters.count > 0;
    for (size_t i = 0; i < voters.count; i++) all = all && has_campaigned(node, voters.items[i]);
    raft_ids_deinit(&voters);
    return all;
}

static void hear_candidate(struct node *node, const struct raft_message *request)
{
    struct node_rejoin_peer *peer = find_or_add_peer(node, request->from);
    if (peer == NULL || peer->is_unasked) return;

    /* A pre-vote carries the sender's next term. */
    uint64_t term = request->term - (request->type == RAFT_PRE_VOTE);
    struct raft_position end = {request->log_term, request->index};
    if (peer->term < term) peer->term = term;
    if (raft_position_is_before(peer->end, end)) peer->end = end;
    peer->has_campaigned = true;
    if (!all_have_campaigned(node)) return;

    for (size_t i = 0; i < node->rejoin->peer_count; i++)
        if (term < node->rejoin->peers[i].term) term = node->rejoin->peers[i].term;
    const struct node_rejoin_peer *furthest = find_furthest(node);
    catch_up(node, term, furthest != NULL ? furthest->end : own_end(node),
             "every voter has reported its log position");
}

void node_rejoin_hear(struct node *node, const struct raft_message *message)
{
    if (!node_is(node, FITNESS_LOG_ASKING) || !raft_accepts_message(node->raft, message)) return;
    if (message->type == RAFT_HEARTBEAT)
        node->rejoin->leader = message->from;
    else if (message->type == RAFT_READ_INDEX_RESP)
        hear_read_index(node, message);
    else if (message->type == RAFT_PRE_VOTE || message->type == RAFT_VOTE)
        hear_candidate(node, message);
}

/* ---- periodic work: requests, timeouts, and lifting the fence ---- */

static void ask_leader(struct node *node)
{
    struct node_rejoin *rejoin = node->rejoin;
    struct raft_message request = {.type = RAFT_READ_INDEX,
                                   .from = node->config.member_id,
                                   .to = rejoin->leader};
    struct blob *question = blob_new(QUESTION_SIZE);
    be64_put(question->data, node->config.seed);
    be64_put(question->data + 8, ++rejoin->questions);
    raft_entries_append_owned(&request.entries, (struct raft_entry){.data = question});
    node_send(node, request);
    rejoin->leader = RAFT_NONE;
    rejoin->ask_at = node->now + node->config.tick;
}

static void announce_log(struct node *node)
{
    struct raft_status status = raft_status(node->raft);
    struct raft_ids voters = other_voters(node);
    for (size_t i = 0; i < voters.count; i++)
        node_send(node, (struct raft_message){.type = RAFT_PRE_VOTE,
                                              .from = status.id,
                                              .to = voters.items[i],
                                              .term = status.hard_state.term + 1,
                                              .log_term = status.last_term,
                                              .index = status.last_index});
    raft_ids_deinit(&voters);
    node->rejoin->announce_at = node->now + node_election_timeout(node);
}

static void warn_of_waiting(struct node *node)
{
    struct raft_ids voters = other_voters(node);
    struct buf silent = {0};
    for (size_t i = 0; i < voters.count; i++)
        if (!has_campaigned(node, voters.items[i]))
            buf_printf(&silent, "%s%" PRIx64, silent.size > 0 ? "," : "", voters.items[i]);

    log_warn(
        node->logger,
        "this member has lost its log, and cannot catch up: other members may have newer writes",
        LOG_HEX("local-member-id", node->config.member_id), LOG_STRING("not-heard-from", buf_string(&silent)),
        LOG_STRING("advice",
                   "start all other members, and check that they reach this one at its peer URL. If this is "
                   "a copy of a member that runs elsewhere, stop and delete it. If members are permanently "
                   "lost and there is no leader, stop the rest, let \"etcdutl doctor\" compare their data "
                   "directories, and start the most up-to-date one with --force-new-cluster"),
        LOG_CODE(LOG_LOST));
    buf_deinit(&silent);
    raft_ids_deinit(&voters);
}

/* Asks the peers again after a long time without progress. Their answers may be out of date: a voter may have been
 * removed since, or the member that set the floor may have lost its log, too. */
static void handle_timeout(struct node *node)
{
    if (node_is(node, FITNESS_LOG_CATCHING_UP)) {
        fitness_enter(&node->fitness, FITNESS_LOG_ASKING);
        ask_anew(node);
        return;
    }
    warn_of_waiting(node);
    node_forget_peer_views(node);
}

/* Log writes are ordered, so the fence file is removed only after the entries, the term and the vote
 * are durable. The member may lead by now: raft campaigns once it has reached the floor, also during a long run. */
static void lift_fence(struct node *node)
{
    struct raft_position end = own_end(node);
    assert(!raft_position_is_before(end, node->rejoin->floor));
    fitness_enter(&node->fitness, FITNESS_LOG_SOUND);
    node_rejoin_deinit(node);
    raft_remove_floor(node->raft);
    write_fence(node, NODE_FENCE_LIFT);
    node->recovered.term = end.term;
    node->recovered.index = end.index;
    node->publishing = false;
    log_info(node->logger, "this member has caught up, and votes again",
             LOG_HEX("local-member-id", node->config.member_id), LOG_UINT("index", end.index));
}

void node_rejoin_run(struct node *node)
{
    struct node_rejoin *rejoin = node->rejoin;
    if (!node_is(node, FITNESS_LOG_ASKING) && !node_is(node, FITNESS_LOG_CATCHING_UP)) return;
    if (node_is(node, FITNESS_LOG_CATCHING_UP) && !raft_position_is_before(own_end(node), rejoin->floor)) {
        lift_fence(node);
        return;
    }

    bool hears_leader = node->soft.lead != RAFT_NONE &&
                        raft_status(node->raft).election_elapsed < node->config.election_ticks;
    if (!hears_leader && node->now >= rejoin->announce_at) announce_log(node);
    if (rejoin->leader != RAFT_NONE && node_is(node, FITNESS_LOG_ASKING) && node->now >= rejoin->ask_at)
        ask_leader(node);

    bool is_receiving_log = hears_leader && own_end(node).term < node->term;
    if (!is_receiving_log && node->now < rejoin->timeout_at) return;
    rejoin->timeout_at = node->now + TIMEOUT_ELECTIONS * node_election_timeout(node);
    if (!is_receiving_log) handle_timeout(node);
}
