/* Processes raft's output (struct raft_ready): changes of leader and term, confirmed reads, and messages. */
#include "node/node_internal.h"

#include "base/log_code.h"
#include "node/persist.h"
#include "node/read_rounds.h"
#include "node/snapshot.h"
#include "node/stand_in.h"

#include <stdio.h>

static void leader_changed(struct node *node)
{
    metric_add(&node->metrics.leader_changes, 1);
    node->leader_since = node->now;
    node_read_leader_changed(node);
}

/* Logs a change of leader in the words of etcd's raft library. */
static void log_leader(struct node *node, uint64_t lead, uint64_t term)
{
    char text[128];
    unsigned long long self = node->config.member_id, before = node->soft.lead, now = lead, at = term;
    if (lead == node->soft.lead || !log_wants(node->logger, LOG_INFO)) return;
    if (before == RAFT_NONE)
        snprintf(text, sizeof(text), "raft.node: %llx elected leader %llx at term %llu", self, now, at);
    else if (lead == RAFT_NONE)
        snprintf(text, sizeof(text), "raft.node: %llx lost leader %llx at term %llu", self, before, at);
    else
        snprintf(text, sizeof(text), "raft.node: %llx changed leader from %llx to %llx at term %llu", self,
                 before, now, at);
    log_info(&node->raft_logger, text, lead == RAFT_NONE ? LOG_CODE(NO_LEADER) : LOG_CODE(LEADER));
}

static void apply_soft_state(struct node *node, const struct raft_soft_state *state, uint64_t term)
{
    bool new_leader = state->lead != RAFT_NONE && state->lead != node->soft.lead;
    bool was_leader = node->soft.role == RAFT_LEADER;
    log_leader(node, state->lead, term);
    node->soft = *state;
    if (was_leader && state->role != RAFT_LEADER) lessor_demote(node->lessor);
    if (new_leader) leader_changed(node);
}

/* A candidate must not send vote requests before its new term is durable. With the votes it could lead before its own
 * disk has the term. After a crash it would ask again, get the same votes, and lead a second time in the same term
 * with different entries. So the requests are attached to the log write that stores the term, and are sent when it
 * completes. */
static void hold_vote_requests(struct raft_messages *messages)
{
    struct raft_message *append = NULL;
    for (size_t i = 0; i < messages->count && append == NULL; i++)
        if (messages->items[i].to == RAFT_APPEND_THREAD) append = &messages->items[i];
    if (append == NULL) return;
    for (size_t i = 0; i < messages->count; i++)
        if (messages->items[i].type == RAFT_VOTE)
            raft_messages_append(&append->responses, raft_message_take(&messages->items[i]));
}

/* A change of leader is handled before any read state, so that a former leader cannot confirm a read. */
void node_take_states(struct node *node, const struct raft_ready *ready)
{
    if (ready->has_soft_state)
        apply_soft_state(node, &ready->soft_state,
                         ready->has_hard_state ? ready->hard_state.term : node->term);
    if (ready->has_hard_state) {
        bool is_elected_again = node->term != ready->hard_state.term && !ready->has_soft_state;
        node->term = ready->hard_state.term;
        node->committed = ready->hard_state.commit;
        if (is_elected_again && node->soft.lead != RAFT_NONE && node->config.shortcuts)
            node_read_leader_changed(node);
    }
    for (size_t i = 0; i < ready->read_states.count; i++) node_read_state(node, &ready->read_states.items[i]);
}

void node_send(struct node *node, struct raft_message message)
{
    struct node_peer_message *out = mem_zalloc(1, sizeof(*out));
    out->message = message;
    node_outbox_put(&node->peer_messages, &out->mail);
}

/* Distributes the messages to the outputs and to the queue of entries to apply. */
void node_route_messages(struct node *node, struct raft_messages *messages)
{
    hold_vote_requests(messages);

    for (size_t i = 0; i < messages->count; i++) {
        struct raft_message *message = &messages->items[i];
        if (message->to == RAFT_NONE) continue; /* hold_vote_requests has moved this message */
        if (message->to == RAFT_APPEND_THREAD) {
            node_storage_append(node, message);
        } else if (message->to == RAFT_APPLY_THREAD) {
            node_storage_apply(node, message);
        } else {
            struct node_peer_message *out = mem_zalloc(1, sizeof(*out));
            out->message = raft_message_take(message);
            if (out->message.type == RAFT_HEARTBEAT && !node_stands_in(node))
                node_observe_heartbeat(node, out->message.to);
            if (out->message.type == RAFT_SNAP)
                node_snapshot_hold(node, out);
            else
                node_outbox_put(&node->peer_messages, &out->mail);
        }
    }
}

void node_take_ready(struct node *node)
{
    struct raft_ready ready;
    raft_take_ready(node->raft, &ready);
    node_take_states(node, &ready);
    node_route_messages(node, &ready.messages);
    raft_ready_deinit(&ready);
}
