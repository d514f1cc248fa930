/* The leader's regular work on leases: it revokes those that have expired, and proposes checkpoints. */
#include "node/expiry.h"

#include "base/wire.h"
#include "node/propose.h"

struct node_expiry {
    int64_t next_at; /* when to look for expired leases again */
    /* the log index at which a full batch of revocations ends; 0: the last batch was not full */
    uint64_t revoked_until;
};

void node_expiry_init(struct node *node)
{
    node->expiry = arena_zalloc(node->parts, sizeof(*node->expiry));
}

#define LEASE_CHECK_INTERVAL (SECOND / 2)

/* Whether the last batch of revocations has been applied. If many leases expire at once, they are revoked one batch
 * at a time, so that a client's request waits behind at most one batch. */
static bool has_applied_full_batch(const struct node *node)
{
    return node->expiry->revoked_until > 0 && node->applied >= node->expiry->revoked_until;
}

void node_maintain_leases(struct node *node)
{
    if (node->now < node->expiry->next_at && !has_applied_full_batch(node)) return;
    node->expiry->next_at = node->now + LEASE_CHECK_INTERVAL;

    int64_t expired[LESSOR_EXPIRED_MAX];
    size_t count = lessor_expired(node->lessor, node_renewed_until(node), expired);
    for (size_t i = 0; i < count; i++) {
        buf_clear(&node->scratch);
        wire_uint_field(&node->scratch, 1, (uint64_t)expired[i]);
        uint64_t id = node_propose_internal(node, NODE_FIELD_LEASE_REVOKE, buf_bytes(&node->scratch));
        if (node->config.observer != NULL)
            node->config.observer->on_expiry(node->config.observer->context, id);
    }
    metric_add(&node->metrics.leases_expired, count);

    bool is_full_batch = count == LESSOR_EXPIRED_MAX;
    node->expiry->revoked_until =
        is_full_batch ? raft_status(node->raft).last_index + node_proposal_count(node) : 0;
    node_propose_due_checkpoints(node);
}

int64_t node_expiry_wake_at(const struct node *node)
{
    int64_t expiry = lessor_wake_at(node->lessor);
    if (has_applied_full_batch(node)) return node->now;
    return expiry > node->expiry->next_at ? expiry : node->expiry->next_at;
}
