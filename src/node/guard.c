/* Asks the guard about requests, and queues those that the guard delays. */
#include "node/guard.h"

#include "api/canonical.h"
#include "base/duration.h"
#include "base/number.h"
#include "node/node_internal.h"
#include "node/page_fetch.h"
#include "node/snapshot.h"
#include "node/write_order.h"

/* The delayed requests are not sorted by time, so their queue is searched at most this often. */
#define SEARCH_INTERVAL (5 * MILLISECOND)

bool node_guard_passes(struct node *node, struct node_request *request)
{
    const struct node_guard *guard = node->config.guard;
    if (guard == NULL || request->identity.origin.connection == NULL) return true;
    struct node_verdict verdict = guard->check(guard->context, node, request, request->node.held_until != 0);
    if (verdict.wait > 0 && node->now - request->submitted_at >= node->request_timeout)
        verdict.error = API_ERROR_TIMEOUT;

    if (verdict.error != API_OK) {
        request->error_text = verdict.text;
        node_reply(node, request, verdict.error);
        return false;
    }
    if (verdict.wait == 0) return true;

    if (verdict.lacks_page) node_keep_turn(node, request);
    request->node.held_until = node->now + verdict.wait;
    node->guarded_until = min_int64(node_guard_wake_at(node), request->node.held_until);
    node_queue_put(&node->queues[QUEUE_GUARDED], request);
    return false;
}

int64_t node_guard_wake_at(const struct node *node)
{
    return TAILQ_EMPTY(&node->queues[QUEUE_GUARDED]) ? INT64_MAX : node->guarded_until;
}

void node_guard_release(struct node *node)
{
    if (node->now < node_guard_wake_at(node)) return;
    node->guarded_until = INT64_MAX;
    for (struct node_request *request = TAILQ_FIRST(&node->queues[QUEUE_GUARDED]), *next; request != NULL;
         request = next) {
        next = TAILQ_NEXT(request, node.link);
        if (request->node.held_until > node->now) {
            node->guarded_until = min_int64(node->guarded_until, request->node.held_until);
            continue;
        }
        node_queue_remove(request);
        /* Leave this wait out of the accounting: the operator has ordered it, so it is no sign of trouble. */
        request->accounted_until = node->now;
        node_dispatch(node, request);
    }
    node->guarded_until = max_int64(node->guarded_until, node->now + SEARCH_INTERVAL);
}

int64_t node_key_size(struct node *node, struct bytes key, int64_t revision)
{
    struct mvcc_entry entry;
    struct mvcc_key_value parsed;
    struct bytes row;
    if (node_backend_is_away(node) || !mvcc_find(node->store, key, revision, &entry)) return 0;
    /* Ignore a failed read: the backend remembers damage, and the node's next run handles it. */
    if (!call_succeeds(mvcc_read(node->store, &entry, &row)) || !mvcc_key_value_parse(row, &parsed)) return 0;
    return (int64_t)(key.size + parsed.value.size);
}

bool node_key_is_cached(struct node *node, struct bytes key)
{
    struct mvcc_entry entry;
    if (node_backend_is_away(node) || !mvcc_find(node->store, key, INT64_MAX, &entry)) return true;
    node_cached_begin(node);
    mvcc_want(node->store, &entry);
    return !node_dry_run_end(node, NULL);
}

bool node_has_user(const struct node *node, struct bytes name)
{
    return auth_find_user(node->auth, name) != NULL;
}

struct bytes node_login_name(struct bytes request)
{
    enum { NAME_FIELD = 1 };
    return canonical_field(request, NAME_FIELD);
}

bool node_is_administrator(const struct node *node, struct bytes user)
{
    return auth_check_admin(node->auth, &(struct auth_identity){.user = user}) == API_OK;
}
