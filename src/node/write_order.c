#include "node/write_order.h"

#include "base/memory.h"
#include "node/write_keys.h"

#include <assert.h>
#include <stdlib.h>

/* The place of a write that is not proposed yet. */
struct node_turn {
    struct node_request *request;
    struct write_keys keys;
    struct line *line;
    TAILQ_ENTRY(node_turn) link;

    struct node_turn *awaited;        /* the latest earlier turn that overlaps this one; NULL: none */
    LIST_HEAD(, node_turn) followers; /* the turns that await this one */
    LIST_ENTRY(node_turn) follower_link;
};

/* The turns of one connection, oldest first. It exists only while there are any. */
struct line {
    void *connection;
    TAILQ_HEAD(turn_list, node_turn) turns;
    UT_hash_handle hh;
};

struct node_write_order {
    struct line *lines; /* hash table by connection */
};

void node_write_order_init(struct node *node)
{
    node->write_order = arena_zalloc(node->parts, sizeof(*node->write_order));
}

static struct line *find_line(const struct node *node, const struct node_request *request)
{
    struct line *line;
    HASH_FIND_PTR(node->write_order->lines, &request->identity.origin.connection, line);
    return line;
}

static struct line *open_line(struct node *node, const struct node_request *request)
{
    struct line *line = mem_zalloc(1, sizeof(*line));
    line->connection = request->identity.origin.connection;
    TAILQ_INIT(&line->turns);
    HASH_ADD_PTR(node->write_order->lines, connection, line);
    return line;
}

/* A revocation deletes the keys that its lease has now, and those that earlier writes are about to attach. */
static void add_revoked_keys(const struct node *node, const struct line *line, struct write_keys *keys)
{
    const struct node_request *proposed;
    const struct node_turn *turn;
    write_keys_add_attached(keys, node->lessor);
    TAILQ_FOREACH (proposed, &node->queues[QUEUE_PROPOSED], node.link)
        write_keys_add_attaching(keys, proposed);
    TAILQ_FOREACH (turn, &line->turns, link) write_keys_add_attaching(keys, turn->request);
}

static struct write_keys keys_in_line(const struct node *node, const struct line *line,
                                      const struct node_request *request)
{
    struct write_keys keys = write_keys_of(request);
    if (request->operation == NODE_LEASE_REVOKE) add_revoked_keys(node, line, &keys);
    write_keys_sort(&keys);
    return keys;
}

/* Takes ownership of the keys. */
static void join_line(struct line *line, struct node_request *request, struct write_keys keys)
{
    struct node_turn *turn = mem_alloc(sizeof(*turn));
    *turn = (struct node_turn){.request = request, .keys = keys, .line = line};
    TAILQ_INSERT_TAIL(&line->turns, turn, link);
    request->node.turn = turn;
}

void node_keep_turn(struct node *node, struct node_request *request)
{
    if (request->node.turn != NULL || !write_keys_are_known(request)) return;
    struct line *line = find_line(node, request);
    if (line == NULL) line = open_line(node, request);
    join_line(line, request, keys_in_line(node, line, request));
}

/* Searches from `turn` back to the oldest one. Returns NULL if none overlaps. */
static struct node_turn *latest_overlapping(struct node_turn *turn, const struct write_keys *keys)
{
    while (turn != NULL && !write_keys_overlap(&turn->keys, keys)) turn = TAILQ_PREV(turn, turn_list, link);
    return turn;
}

static void follow(struct node_turn *turn, struct node_turn *awaited)
{
    turn->awaited = awaited;
    if (awaited != NULL) LIST_INSERT_HEAD(&awaited->followers, turn, follower_link);
}

bool node_waits_for_turn(struct node *node, struct node_request *request)
{
    if (node->write_order->lines == NULL || request->node.turn != NULL) return false;
    struct line *line = find_line(node, request);
    if (line == NULL || !write_keys_are_known(request)) return false;

    struct write_keys keys = keys_in_line(node, line, request);
    struct node_turn *awaited = latest_overlapping(TAILQ_LAST(&line->turns, turn_list), &keys);
    if (awaited == NULL) {
        write_keys_deinit(&keys);
        return false;
    }

    join_line(line, request, keys);
    follow(request->node.turn, awaited);
    node_wait_for(node, request, WAIT_PAGES);
    node_queue_put(&node->queues[QUEUE_WRITES_BEHIND], request);
    return true;
}

/* Each follower of a turn that ends awaits an earlier turn, or becomes due. */
static void pass_on_followers(struct node *node, struct node_turn *ending)
{
    struct node_turn *follower;
    while ((follower = LIST_FIRST(&ending->followers)) != NULL) {
        LIST_REMOVE(follower, follower_link);
        follow(follower, latest_overlapping(TAILQ_PREV(ending, turn_list, link), &follower->keys));
        if (follower->awaited != NULL) continue;

        assert(follower->request->node.queue == &node->queues[QUEUE_WRITES_BEHIND]);
        node_queue_remove(follower->request);
        node_queue_put(&node->queues[QUEUE_WRITES_DUE], follower->request);
    }
}

void node_end_turn(struct node *node, struct node_request *request)
{
    struct node_turn *turn = request->node.turn;
    if (turn == NULL) return;
    request->node.turn = NULL;
    if (turn->awaited != NULL) LIST_REMOVE(turn, follower_link);
    pass_on_followers(node, turn);

    struct line *line = turn->line;
    TAILQ_REMOVE(&line->turns, turn, link);
    write_keys_deinit(&turn->keys);
    free(turn);
    if (!TAILQ_EMPTY(&line->turns)) return;

    HASH_DEL(node->write_order->lines, line);
    free(line);
}

void node_dispatch_due_writes(struct node *node)
{
    struct node_request *request;
    while ((request = TAILQ_FIRST(&node->queues[QUEUE_WRITES_DUE])) != NULL) {
        node_queue_remove(request);
        node_wait_for(node, request, WAIT_PROCESSOR);
        node_dispatch(node, request);
    }
}
