/* fair_queue: a queue whose items belong to flows. Each flow gets an equal share of the service, measured by
 * the items' cost.
 *
 * Flows nest, for example client, connection and kind of request. An item names its flow by a path of
 * numbers, and siblings share what their parent gets. Items with the same path keep their order.
 *
 * This is weighted fair queueing: the next item is the one that would finish first if all flows were served
 * at once. So a cheap item passes expensive ones, however many there are, and yet none waits forever. A flow
 * exists only while it has items. Operations take logarithmic time in the number of flows.
 *
 * Zero-initialised queues and items are valid, and an empty queue holds no memory. The order depends on the
 * calls alone, and not on the values in the paths. Not thread-safe. */
#ifndef BASE_FAIR_QUEUE_H
#define BASE_FAIR_QUEUE_H

#include "base/list.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct fair_flow;

/* A queue entry, to be embedded in the struct that waits. Its fields are private. */
struct fair_item {
    struct fair_flow *flow;
    uint32_t cost;
    TAILQ_ENTRY(fair_item) link;
};

struct fair_queue {
    size_t count;                   /* the number of waiting items */
    struct fair_flow *root, *flows; /* private */
};

/* Adds the item to the flow that `path` names. All paths in one queue must have the same depth. The cost must
 * not be 0. */
void fair_queue_put(struct fair_queue *queue, struct fair_item *item, const uint64_t *path, size_t depth,
                    uint32_t cost);
/* The item whose turn it is; NULL if the queue is empty. */
struct fair_item *fair_queue_first(const struct fair_queue *queue);
/* Removes and returns the item whose turn it is, and charges its cost to its flows. */
struct fair_item *fair_queue_take(struct fair_queue *queue);
/* Removes an item from anywhere in the queue, without charging its cost. */
void fair_queue_remove(struct fair_queue *queue, struct fair_item *item);

/* Whether the item, which must be waiting, is the first among those with the same path. */
bool fair_item_is_first_in_flow(const struct fair_item *item);

static inline bool fair_item_waits(const struct fair_item *item)
{
    return item->flow != NULL;
}

#endif
