/* Fences a member whose data directory was emptied, rolled back to an old copy, or restored alone, so that it cannot
 * vote or acknowledge with that data. Every message from a peer passes through here. Three things reveal such a
 * member:
 *
 * - A peer's view of it (struct node_peer_view). A member publishes itself only when an entry from a leader is on
 *   its disk, so without such an entry no peer should list it as started. A peer's messages wait until the peer has
 *   said whether it does, and with which revision its data began (the "origin"). etcd publishes a member earlier, so
 *   a member that began under etcd may be listed already.
 * - A leader that knows more of this member's log than is there (raft/log_loss.c).
 * - Any other leader, if this member is the only voter: it has bootstrapped its cluster a second time.
 *
 * If the member's data are an earlier state of the cluster's, it rejoins (rejoin.c). If they may belong to another
 * history, the node stops, and node_run or node_stand_in_end returns the reason.
 *
 * Members that both know their founding (founding.h), and differ in it, get no messages from each other at all.
 *
 * A member of a restored cluster asks for its peers' origins at every start. A peer that was left out of the restore
 * has the same ids and a higher term: it would be elected, and undo the restore.
 */
#include "node/fence.h"

#include "node/gossip.h"
#include "node/log_memory.h"
#include "node/lost_files.h"
#include "node/rejoin.h"
#include "node/repair.h"
#include "node/stand_in.h"
#include "raft/codec.h"

#include <assert.h>
#include <inttypes.h>

struct node_fence {
    struct error *reason;  /* why the member must stop; NULL: it takes part */
    int64_t origin;        /* the revision with which the cluster's data began (node_recovery) */
    bool may_be_published; /* peers may list this member as started before its first entry (node_recovery) */
    struct raft_ids agreeing_peers; /* peers whose view does not contradict this member's data */
    struct raft_messages held;      /* messages that wait for their sender's view */
    struct raft_ids ignored;        /* members that were removed before this one started */
};

void node_fence_init(struct node *node)
{
    node->fence = arena_zalloc(node->parts, sizeof(*node->fence));
}

/* How many messages may be queued until their senders' views arrive. Further ones are dropped; raft resends them. */
enum { HELD_MAX = 64 };

/* Stops the node for good. Takes ownership of `reason`. */
static void fence(struct node *node, struct error *reason)
{
    assert(node->fence->reason == NULL);
    node->fence->reason = reason;
    fitness_enter(&node->fitness, FITNESS_LOG_FOREIGN);
}

struct error *node_check_fence(const struct node *node)
{
    return node->fence->reason == NULL ? NULL : error_new(ERROR_FENCED, "%s", node->fence->reason->text);
}

bool node_has_past(const struct node *node)
{
    return raft_memory_storage_last_term(node->log) > CLUSTER_FIRST_TERM;
}

/* ---- membership changes that are not applied yet ---- */

/* Calls `visit` for each unapplied membership change up to index `last`. Returns whether there may be any. */
static bool visit_changes(struct node *node, uint64_t last,
                          void (*visit)(struct node *node, const struct raft_entry *entry))
{
    struct raft_entries entries = {0};
    uint64_t applied = node->applied > node->backend_durable ? node->applied : node->backend_durable;
    bool found = applied < last &&
                 raft_entries_between(node->raft, applied + 1, last + 1, RAFT_NO_LIMIT, &entries) != RAFT_OK;
    for (size_t i = 0; i < entries.count; i++) {
        if (entries.items[i].type == RAFT_ENTRY_NORMAL) continue;
        found = true;
        if (visit != NULL) visit(node, &entries.items[i]);
    }
    raft_entries_deinit(&entries);
    return found;
}

static void note_removal(struct node *node, const struct raft_entry *entry)
{
    struct raft_conf_change change = {0};
    struct error *error = raft_decode_conf_change(&change, blob_bytes(entry->data));
    if (error == NULL && change.type == RAFT_CONF_CHANGE_REMOVE_NODE)
        raft_ids_insert(&node->fence->ignored, change.node_id);
    error_free(error); /* the error is reported when the entry is applied */
}

/* Messages from members whose removal is committed are ignored from the start, even before it is applied.
 * --force-new-cluster removes the other members without telling them, so they may still be running. */
void node_fence_recover(struct node *node, const struct node_recovery *recovery)
{
    node->fence->origin = recovery->origin;
    node->fence->may_be_published = recovery->may_be_published;
    visit_changes(node, node->committed, note_removal);
}

void node_fence_deinit(struct node *node)
{
    error_free(node->fence->reason);
    raft_ids_deinit(&node->fence->agreeing_peers);
    raft_ids_deinit(&node->fence->ignored);
    raft_messages_deinit(&node->fence->held);
}

/* ---- messages ---- */

/* Whether this member is the only voter, and the sender cannot belong to its cluster: nobody joins without an entry
 * in the voter's log. A rejoining member is exempt, because it may be replaying entries from when it was the only
 * voter. */
static bool is_from_foreign_cluster(struct node *node, const struct raft_message *message)
{
    const struct cluster_member *own = cluster_local_member(node->cluster);
    if (own == NULL || own->is_learner || cluster_voter_count(node->cluster) != 1) return false;
    /* A removed leader may still be handing over. */
    if (cluster_is_removed(node->cluster, message->from)) return false;
    if (node_is_rejoining(node)) return false;
    if (cluster_member(node->cluster, message->from) != NULL &&
        !raft_message_type_is_from_leader(message->type))
        return false;
    return !visit_changes(node, raft_status(node->raft).last_index, NULL);
}

/* Fences this member if the unknown sender is a leader. A cluster that has removed members is exempt: it may have
 * been split off the sender's cluster on purpose, with --force-new-cluster. */
static void fence_if_foreign_leader(struct node *node, const struct raft_message *message)
{
    if (!raft_message_type_is_from_leader(message->type) || cluster_removed_count(node->cluster) > 0) return;
    fence(node, error_new(ERROR_FENCED,
                          "its data says that it is the only voter, but member %" PRIx64
                          " leads a cluster with the same ID: the data directory was emptied, replaced by an "
                          "old copy or restored from a snapshot while that cluster kept running",
                          message->from));
}

static struct error *step(struct node *node, const struct raft_message *message)
{
    assert(node_may(node, MAY_VOTE) || node_is(node, FITNESS_LOG_CATCHING_UP));
    if (node_repair_intercepts(node, message)) return NULL;
    enum raft_result result = raft_step_from_peer(node->raft, message);
    if (result == RAFT_OK && message->type == RAFT_SNAP) node_repair_hear_snapshot(node, message);
    if (result == RAFT_LOG_LOST)
        node_rejoin_begin(node, "the leader expects entries that the log does not have");
    else if (result == RAFT_LOG_DIVERGED)
        fence(node,
              error_new(
                  ERROR_FENCED,
                  "it has committed different entries from the leader %" PRIx64
                  ": one of the two has data that was emptied, rolled back or restored, and this data "
                  "directory may hold the only copy of acknowledged writes, which \"etcdctl --from\" reads",
                  message->from));
    if (result == RAFT_OK || result == RAFT_PROPOSAL_DROPPED) return NULL;
    return error_new(ERROR_INVALID, "raft message refused: %s", raft_result_text(result));
}

static void hold(struct node *node, const struct raft_message *message)
{
    struct raft_message copy = {0};
    if (node->fence->held.count == HELD_MAX) return;
    raft_message_copy(&copy, message);
    raft_messages_append(&node->fence->held, copy);
}

struct error *node_message(struct node *node, const struct raft_message *message)
{
    if (node->fence->reason != NULL || raft_ids_contain(&node->fence->ignored, message->from)) return NULL;
    if (node_log_refuses(node, message) || !node_gate_admits_message(node, message)) return NULL;
    if (node_lost_files_refuse_message(node, message)) return NULL;
    if (node_stands_in(node) && message->type == RAFT_SNAP)
        return error_new(ERROR_INVALID, "raft message refused: a snapshot must wait for the node");

    if (message->type == RAFT_NODE_REPORT) {
        if (!node_needs_peer_view(node, message->from)) node_hear_report(node, message);
        return NULL;
    }
    if (node_needs_peer_view(node, message->from)) {
        hold(node, message);
        return NULL;
    }

    if (node_rejoin_asks(node)) node_rejoin_hear(node, message);
    if (node_rejoin_asks(node)) return NULL; /* if the message ended the asking stage, raft gets it */
    if (!is_from_foreign_cluster(node, message)) return step(node, message);
    fence_if_foreign_leader(node, message);
    return NULL;
}

/* ---- what the peers know about this member ---- */

bool node_needs_peer_view(const struct node *node, uint64_t id)
{
    bool was_restored = node->fence->origin > 1;
    return node->config.asks_peer_views && (was_restored || !node_has_past(node) || node_rejoin_asks(node)) &&
           !raft_ids_contain(&node->fence->agreeing_peers, id);
}

static bool has_other_origin(const struct node *node, const struct node_peer_view *view)
{
    return view->origin != 0 && node->fence->origin != 0 && view->origin != node->fence->origin;
}

/* Handles a message from a peer whose data began at a different revision. Fences this member if the sender is a
 * leader and no leader has written to this member's log. Otherwise the message is ignored. */
static void handle_other_origin(struct node *node, const struct raft_message *message, int64_t origin)
{
    if (raft_message_type_is_from_leader(message->type) && !node_has_past(node))
        fence(node,
              error_new(ERROR_FENCED,
                        "it starts from the data of revision %" PRId64 ", but the leader %" PRIx64
                        " started from revision %" PRId64 ": the members were not all restored from the same "
                        "snapshot. It can start again once they are",
                        node->fence->origin, message->from, origin));
    else if (!raft_message_type_is_response(message->type)) /* responses would warn at every heartbeat */
        log_warn(node->logger,
                 "ignored a member that began with other data; restore all members from the same snapshot",
                 LOG_HEX("remote-member-id", message->from), LOG_INT("remote-first-revision", origin),
                 LOG_INT("local-first-revision", node->fence->origin));
}

/* Processes a message that has waited for its sender's view. `view` is NULL if the sender did not answer. */
static void process_held_message(struct node *node, const struct raft_message *message,
                                 const struct node_peer_view *view)
{
    if (view == NULL || node->fence->reason != NULL) return;
    /* Test for a foreign cluster before handle_other_origin, which spares a member that has entries from a
     * leader: a lone voter has elected itself, so its entries prove nothing against a peer with another
     * origin. */
    if (!has_other_origin(node, view))
        error_free(node_message(node, message));
    else if (is_from_foreign_cluster(node, message))
        fence_if_foreign_leader(node, message);
    else
        handle_other_origin(node, message, view->origin);
}

/* Heals or fences this member, which a peer lists as started although no leader has written to its log. The member
 * heals if its log is empty, or holds only the bootstrap entries of a cluster with the same origin. Otherwise it is
 * fenced: a restored snapshot may be from another history, even if its revision is the same. */
static void handle_lost_log(struct node *node, const struct node_peer_view *view)
{
    /* If a leader later shows that entries were lost after all, rejoining begins and asks the peers again. */
    if (node->fence->may_be_published && !node_is_rejoining(node)) return;

    bool is_initial_member =
        node->snapshot_index == 0 && view->origin != 0 && view->origin == node->fence->origin;
    if (raft_memory_storage_last_index(node->log) > 0 && !is_initial_member)
        fence(node, cluster_refuse_published(node->config.member_id));
    else if (!node_is_rejoining(node))
        node_rejoin_begin(node, "the log is empty, but the member has already been bootstrapped");
}

void node_learn_peer_view(struct node *node, uint64_t id, const struct node_peer_view *view)
{
    struct raft_messages held = node->fence->held;
    node->fence->held = (struct raft_messages){0};

    /* Accept messages from a peer that did not answer. It may have a new address, which this member can only learn
     * from those messages. */
    static const struct node_peer_view empty_view = {0};
    if (view == NULL && node_has_past(node) && !node_rejoin_asks(node)) view = &empty_view;
    if (view != NULL && node->fence->reason == NULL && !has_other_origin(node, view)) {
        /* Being listed as started proves a loss only if the log has no entry from a leader. With such an entry, this
         * member may have published itself after it asked for the view. */
        if (view->has_started && !node_has_past(node)) handle_lost_log(node, view);
        node_rejoin_learn_view(node, id, view);
        raft_ids_insert(&node->fence->agreeing_peers, id);
    }

    for (size_t i = 0; i < held.count; i++) {
        if (held.items[i].from == id)
            process_held_message(node, &held.items[i], view);
        else
            raft_messages_append(&node->fence->held, raft_message_take(&held.items[i]));
    }
    raft_messages_deinit(&held);
}

void node_forget_peer_views(struct node *node)
{
    node->fence->agreeing_peers.count = 0;
}
