#include "node/relist.h"

/* How long clients may come back to resume a watch. gRPC waits up to two minutes between attempts to
 * connect. */
#define RESUME_TIME (3 * MINUTE)

enum { CANCELED_WATCHES_MAX = 1 << 16 };

struct node_relist {
    int64_t wrong_revision; /* the last revision at which a client may have seen wrong data */
    int64_t until;
    /* per canceled watch: its client in the high 32 bits, a checksum of its range in the low */
    struct raft_ids canceled_watches;
};

void node_relist_init(struct node *node)
{
    node->relist = arena_zalloc(node->parts, sizeof(*node->relist));
}

void node_relist_deinit(struct node *node)
{
    raft_ids_deinit(&node->relist->canceled_watches);
}

void node_void_watches(struct node *node)
{
    node->relist->wrong_revision = mvcc_revision(node->store);
    watch_hub_void(node->watches);
    node_take_watch_messages(node);
    node->relist->until = node->now + RESUME_TIME;
    node->relist->canceled_watches.count = 0;
}

bool node_is_void_watch(struct node *node, uint32_t client, const struct watch_create *watch)
{
    struct node_relist *relist = node->relist;
    if (node->now >= relist->until || watch->start_revision <= 0 ||
        watch->start_revision > relist->wrong_revision + 1)
        return false;
    if (watch->start_revision < mvcc_revision(node->store)) return true;

    /* Nothing was written after the start revision, so a client that has listed its keys again asks for the
     * same revision as one that has not. Therefore cancel each client's watch only once. */
    uint64_t id =
        (uint64_t)client << 32 | crc32c(backend_checksum(watch->range_end), watch->key.data, watch->key.size);
    if (raft_ids_contain(&relist->canceled_watches, id) ||
        relist->canceled_watches.count == CANCELED_WATCHES_MAX)
        return false;
    raft_ids_insert(&relist->canceled_watches, id);
    return true;
}
