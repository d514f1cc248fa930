#include "base/fair_queue.h"

#include "base/container.h"
#include "base/heap.h"
#include "base/memory.h"
#include "base/number.h"

#include <assert.h>
#include <stdlib.h>

struct flow_name {
    uint64_t parent, number;
};

/* A node in the tree of flows, with either child flows or items. `virtual_time` is the cost that each child
 * would have been served by now, if all were served at once. */
struct fair_flow {
    struct flow_name name;
    struct fair_flow *parent;
    UT_hash_handle hh;

    int64_t start;           /* when its next item starts, in the parent's virtual time */
    struct heap_node finish; /* when that item finishes; the key in the parent's heap of children */
    struct fair_item *next;

    int64_t virtual_time;
    size_t remainder; /* served cost left over after dividing it among the children */
    struct heap children;
    TAILQ_HEAD(, fair_item) items;
};

static struct fair_flow *flow_new(void)
{
    struct fair_flow *flow = mem_zalloc(1, sizeof(*flow));
    TAILQ_INIT(&flow->items);
    return flow;
}

static struct fair_flow *find_or_add(struct fair_queue *queue, struct fair_flow *parent, uint64_t number)
{
    const struct flow_name name = {(uintptr_t)parent, number};
    unsigned hash = (unsigned)((name.parent * 31 + number) * UINT64_C(0x9e3779b97f4a7c15) >> 32);
    struct fair_flow *flow;
    HASH_FIND_BYHASHVALUE(hh, queue->flows, &name, sizeof(name), hash, flow);
    if (flow != NULL) return flow;

    flow = flow_new();
    flow->name = name;
    flow->parent = parent;
    flow->start = parent->virtual_time;
    HASH_ADD_BYHASHVALUE(hh, queue->flows, name, sizeof(name), hash, flow);
    return flow;
}

static void drop(struct fair_queue *queue, struct fair_flow *flow)
{
    if (flow->parent == NULL) {
        queue->root = NULL;
    } else {
        assert(queue->flows != NULL);
        heap_remove(&flow->parent->children, &flow->finish);
        HASH_DEL(queue->flows, flow);
    }
    heap_deinit(&flow->children);
    free(flow);
}

/* Recomputes the next item of a flow that has changed, and of its ancestors. Drops those that have become
 * empty. */
static void update(struct fair_queue *queue, struct fair_flow *flow)
{
    for (struct fair_flow *parent; flow != NULL; flow = parent) {
        struct heap_node *child = heap_first(&flow->children);
        parent = flow->parent;
        flow->next =
            child == NULL ? TAILQ_FIRST(&flow->items) : CONTAINER(child, struct fair_flow, finish)->next;
        if (flow->next == NULL)
            drop(queue, flow);
        else if (parent != NULL && flow->finish.key != flow->start + flow->next->cost)
            heap_put(&parent->children, &flow->finish, flow->start + flow->next->cost);
    }
}

void fair_queue_put(struct fair_queue *queue, struct fair_item *item, const uint64_t *path, size_t depth,
                    uint32_t cost)
{
    assert(!fair_item_waits(item) && cost > 0);
    if (queue->root == NULL) queue->root = flow_new();
    struct fair_flow *flow = queue->root;
    for (size_t i = 0; i < depth; i++) flow = find_or_add(queue, flow, path[i]);

    *item = (struct fair_item){.flow = flow, .cost = cost};
    TAILQ_INSERT_TAIL(&flow->items, item, link);
    queue->count++;
    if (flow->next == NULL) update(queue, flow);
}

struct fair_item *fair_queue_first(const struct fair_queue *queue)
{
    return queue->root == NULL ? NULL : queue->root->next;
}

struct fair_item *fair_queue_take(struct fair_queue *queue)
{
    struct fair_item *item = fair_queue_first(queue);
    if (item == NULL) return NULL;
    for (struct fair_flow *flow = item->flow, *parent; (parent = flow->parent) != NULL; flow = parent) {
        uint64_t served = (uint64_t)item->cost + parent->remainder;
        parent->virtual_time += (int64_t)(served / parent->children.count);
        parent->remainder = (size_t)(served % parent->children.count);
        flow->start = max_int64(flow->finish.key, parent->virtual_time);
    }
    fair_queue_remove(queue, item);
    return item;
}

void fair_queue_remove(struct fair_queue *queue, struct fair_item *item)
{
    struct fair_flow *flow = item->flow;
    TAILQ_REMOVE(&flow->items, item, link);
    item->flow = NULL;
    queue->count--;
    update(queue, flow);
}

bool fair_item_is_first_in_flow(const struct fair_item *item)
{
    return item->flow->next == item;
}
