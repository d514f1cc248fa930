#include "node/founding.h"

#include "base/crc32c.h"
#include "node/peers.h"

struct node_founding {
    uint64_t value;
    uint64_t searched; /* no entry up to this index has data */
    bool is_searching;
    bool is_contested;
};

void node_founding_init(struct node *node)
{
    node->founding = arena_zalloc(node->parts, sizeof(*node->founding));
}

static void set_founding(struct node *node, uint64_t value)
{
    node->founding->value = value;
    metric_set(&node->metrics.founding, (int64_t)value);
}

/* Whether the log has all entries that leaders have made. Those of the first term only add the first members. */
static bool has_beginning(const struct node *node)
{
    return node->log->compacted_term <= CLUSTER_FIRST_TERM;
}

/* Returns NODE_FOUNDING_UNTOLD if the entry has no request, and NODE_FOUNDING_MISSED if it is gone. */
static uint64_t founding_at(struct node *node, uint64_t index)
{
    struct raft_entries one = {0};
    if (raft_entries_between(node->raft, index, index + 1, RAFT_NO_LIMIT, &one) != RAFT_OK)
        return NODE_FOUNDING_MISSED;

    struct bytes data = blob_bytes(one.items[0].data);
    bool has_request = one.items[0].type == RAFT_ENTRY_NORMAL && data.size > 0;
    uint64_t value = has_request ? index << 32 | crc32c(0, data.data, data.size) : NODE_FOUNDING_UNTOLD;
    raft_entries_deinit(&one);
    return value;
}

static void search_log(struct node *node)
{
    struct node_founding *founding = node->founding;
    uint64_t found = has_beginning(node) ? NODE_FOUNDING_UNTOLD : NODE_FOUNDING_MISSED;
    if (founding->searched < node->log->compacted_index) founding->searched = node->log->compacted_index;
    while (found == NODE_FOUNDING_UNTOLD && founding->searched < node->committed)
        found = founding_at(node, ++founding->searched);
    if (found == NODE_FOUNDING_UNTOLD) return;

    founding->is_searching = false;
    if (node_founding_is_known(found) || !node_founding_is_known(founding->value)) set_founding(node, found);
}

static uint64_t founding_of_peer(struct node *node, uint64_t id)
{
    const struct node_peer *peer = node_find_peer(node, id);
    return peer == NULL ? NODE_FOUNDING_UNTOLD : peer->founding;
}

static bool have_all_missed_it(struct node *node)
{
    for (size_t i = 0; i < cluster_member_count(node->cluster); i++) {
        uint64_t id = cluster_member_at(node->cluster, i)->id, founding = founding_of_peer(node, id);
        bool has_missed_it = founding == NODE_FOUNDING_MISSED || founding == NODE_FOUNDING_EARLY;
        if (id != node->config.member_id && !has_missed_it) return false;
    }
    return true;
}

void node_find_founding(struct node *node)
{
    if (node->founding->is_searching) search_log(node);
    /* Only a member that is published is known to share the leader's history, and to list all members. */
    if (node->founding->value != NODE_FOUNDING_MISSED || !node->published) return;

    uint64_t of_leader = founding_of_peer(node, node->soft.lead);
    if (node_founding_is_known(of_leader))
        set_founding(node, of_leader);
    else if (have_all_missed_it(node))
        set_founding(node, NODE_FOUNDING_EARLY);
}

void node_founding_recover(struct node *node, const struct node_recovery *recovery)
{
    set_founding(node, recovery->founding);
    node->founding->is_searching = recovery->founding != NODE_FOUNDING_EARLY;
    node_find_founding(node);
}

void node_peer_founding(struct node *node, uint64_t id, uint64_t founding)
{
    struct node_peer *peer = node_find_or_add_peer(node, id);
    if (peer != NULL) peer->founding = founding;
}

void node_set_contested(struct node *node, bool is_contested)
{
    node->founding->is_contested = is_contested;
}

bool node_contest_refuses(const struct node *node, const struct node_request *request)
{
    if (!node->founding->is_contested || request->internal) return false;

    enum node_operation operation = request->operation;
    bool is_login = operation == NODE_AUTH_PASSWORD || operation == NODE_AUTHENTICATE;
    bool is_diagnosis = node_answers_while_unfit(operation) || operation == NODE_ASK_OBSERVER;
    return !is_login && !is_diagnosis;
}
