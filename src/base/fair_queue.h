/* fair_queue: items wait in flows, and each flow gets an equal share of what is taken, measured by cost.
 *
 * Flows nest, for example client, connection and kind of request. An item names its flow by a path of numbers, and
 * siblings share what their parent gets. Items with the same path keep their order.
 *
 * This is weighted fair queueing: the next item is the one that would finish first if all flows were served at once.
 * So a cheap item passes expensive ones, however many there are, and yet none waits forever. A flow exists only while
 * it has items. Operations take logarithmic time in the number of flows.
 *
 * Zero-initialised queues and items are valid, and an empty queue holds no memory. The order depends on the calls
 * alone, and not on the values in the paths. Not thread-safe.
 */
#ifndef BASE_FAIR_QUEUE_H
#define BASE_FAIR_QUEUE_H

#include "base/list.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct fair_flow;

/* Embed it in what waits. Its fields are private. */
struct fair_item {
    struct fair_flow *flow;
    uint32_t cost;
    TAILQ_ENTRY(fair_item) link;
};

struct fair_queue {
    size_t count;                   /* of items */
    struct fair_flow *root, *flows; /* private */
};

/* All paths in one queue must have the same depth. The cost must not be 0. */
void fair_queue_put(struct fair_queue *queue, struct fair_item *item, const uint64_t *path, size_t depth,
                    uint32_t cost);
/* The item whose turn it is; NULL if the queue is empty. */
struct fair_item *fair_queue_first(const struct fair_queue *queue);
/* Removes and returns that item, and charges its cost to its flows. */
struct fair_item *fair_queue_take(struct fair_queue *queue);
/* Removes any item of this queue, free of charge. */
void fair_queue_remove(struct fair_queue *queue, struct fair_item *item);

/* Whether no item with the same path is before this one, which must be waiting. */
bool fair_item_leads(const struct fair_item *item);

static inline bool fair_item_waits(const struct fair_item *item)
{
    return item->flow != NULL;
}

#endif
