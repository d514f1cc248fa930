/* What a request costs, so that fair queuing can go by work and not by number of requests.
 *
 * Work is counted and not timed, so the simulator decides as the server does. Most of it is known in advance: the key
 * index tells in logarithmic time how many keys a range has. Two things are not: the events that a write causes, and
 * the size of what it returns. These are taken from the last write of the same kind.
 */
#include "node/cost.h"

#include "api/message.h"
#include "base/crc32c.h"

#include <sys/param.h>

enum { NODE_COST_KINDS = 1024 };

struct node_costs {
    struct node_kind_cost {
        uint32_t events;
        uint32_t bytes_per_key; /* response bytes per returned key; 0: unknown */
    } kinds[NODE_COST_KINDS];   /* from the last write of each kind, indexed by kind % NODE_COST_KINDS */
};

void node_costs_init(struct node *node)
{
    node->costs = arena_zalloc(node->parts, sizeof(*node->costs));
}

/* Costs, in the nanoseconds that a fast member needs. Only their rough proportions matter. */
enum {
    PER_REQUEST = 8000, /* mostly the handling of the HTTP/2 call */
    PER_LOGGED_BYTE = 2,
    PER_ANSWER_BYTE = 1,
    PER_CHANGE = 1000,
    PER_ROW = 250,
    PER_INDEX_KEY = 15,
    PER_EVENT = 200,
};

enum { KIND_LEVELS = 2, KIND_BYTES = 64, UNKNOWN_ANSWER_BYTES = BUDGET_ALLOWANCE / 2 };

struct tally {
    const struct mvcc_index *index;
    struct bytes first_key;
    bool has_range;
    uint64_t work, compare_work, answer_keys;
};

static uint64_t count_keys(struct tally *tally, ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    if (tally->first_key.size == 0) tally->first_key = message_bytes(key);
    if (range_end.len == 0) return 1;

    struct buf scratch = {0};
    const struct mvcc_span span = mvcc_span_of(message_bytes(key), message_bytes(range_end), &scratch);
    uint64_t count = mvcc_index_count(tally->index, &span, INT64_MAX);
    buf_deinit(&scratch);
    tally->has_range = true;
    return count;
}

static void add_answer(struct tally *tally, uint64_t keys)
{
    tally->answer_keys += keys;
    tally->work += keys * PER_ROW;
}

static void add_range(struct tally *tally, const Etcdserverpb__RangeRequest *range)
{
    uint64_t keys = count_keys(tally, range->key, range->range_end);
    bool visits_all = range->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND ||
                      range->sort_target != ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY ||
                      range->revision != 0 || range->min_mod_revision != 0 || range->max_mod_revision != 0 ||
                      range->min_create_revision != 0 || range->max_create_revision != 0;
    bool reads_all = range->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
    if (visits_all) tally->work += keys * (reads_all ? PER_ROW : PER_INDEX_KEY);
    if (!range->count_only) add_answer(tally, range->limit > 0 ? MIN(keys, (uint64_t)range->limit) : keys);
}

static void add_changes(struct tally *tally, uint64_t keys, bool returns_previous)
{
    tally->work += keys * PER_CHANGE;
    if (returns_previous) add_answer(tally, keys);
}

static void add_put(struct tally *tally, const Etcdserverpb__PutRequest *put)
{
    add_changes(tally, count_keys(tally, put->key, (ProtobufCBinaryData){0}), put->prev_kv);
}

static void add_delete(struct tally *tally, const Etcdserverpb__DeleteRangeRequest *deletion)
{
    add_changes(tally, count_keys(tally, deletion->key, deletion->range_end), deletion->prev_kv);
}

/* Both branches count. The decoder's nesting limit bounds the recursion. */
static void add_txn(struct tally *tally, const Etcdserverpb__TxnRequest *txn)
{
    for (size_t i = 0; i < txn->n_compare; i++) {
        const Etcdserverpb__Compare *compare = txn->compare[i];
        bool reads_rows = compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE ||
                          compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE;
        tally->compare_work +=
            count_keys(tally, compare->key, compare->range_end) * (reads_rows ? PER_ROW : PER_INDEX_KEY);
    }
    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        const Etcdserverpb__RequestOp *operation =
            i < txn->n_success ? txn->success[i] : txn->failure[i - txn->n_success];
        switch (operation->request_case) {
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
            add_range(tally, operation->request_range);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
            add_put(tally, operation->request_put);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
            add_delete(tally, operation->request_delete_range);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
            add_txn(tally, operation->request_txn);
            break;
        default:
            break;
        }
    }
}

static uint64_t keys_of_lease(const struct node *node, int64_t id)
{
    struct lessor_lease lease;
    return lessor_look_up(node->lessor, id, node->now, &lease) ? lease.key_count : 0;
}

/* Hashes the start of a key up to its second inner slash, such as /registry/leases/. */
static uint32_t hash_folder(struct bytes key)
{
    size_t size = 0, end = MIN(key.size, KIND_BYTES);
    for (unsigned level = 0; level < KIND_LEVELS && size + 1 < end; level++) {
        const uint8_t *slash = memchr(key.data + size + 1, '/', end - size - 1);
        if (slash == NULL) break;
        size = (size_t)(slash - key.data);
    }
    return size == 0 ? 0 : crc32c(0, key.data, size);
}

struct node_demand node_demand_of(const struct node *node, const struct node_request *request)
{
    struct tally tally = {.index = mvcc_index(node->store),
                          .work = PER_REQUEST + request->raw.size * PER_LOGGED_BYTE};
    switch (request->operation) {
    case NODE_RANGE:
        add_range(&tally, request->message);
        break;
    case NODE_PUT:
        add_put(&tally, request->message);
        break;
    case NODE_DELETE_RANGE:
        add_delete(&tally, request->message);
        break;
    case NODE_TXN:
        add_txn(&tally, request->message);
        break;
    case NODE_LEASE_REVOKE:
        add_changes(&tally,
                    keys_of_lease(node, ((const Etcdserverpb__LeaseRevokeRequest *)request->message)->id),
                    false);
        break;
    case NODE_LEASE_LEASES:
        add_answer(&tally, lessor_count(node->lessor));
        break;
    default:
        break;
    }
    return (struct node_demand){.kind =
                                    hash_folder(tally.first_key) + 2 * request->operation + tally.has_range,
                                .work = (uint32_t)MIN(tally.work + tally.compare_work, NODE_COST_MAX),
                                .answer_keys = (uint32_t)MIN(tally.answer_keys, UINT32_MAX)};
}

uint64_t node_demand_rows(struct node_demand demand)
{
    return 1 + (demand.work - PER_REQUEST) / PER_ROW;
}

uint64_t node_rows_of(const struct node_request *request)
{
    return (request->node.demand.work - MIN(request->node.demand.work, request->raw.size * PER_LOGGED_BYTE)) /
           PER_ROW;
}

uint64_t node_compare_rows(const struct node *node, const Etcdserverpb__TxnRequest *txn)
{
    struct tally tally = {.index = mvcc_index(node->store)};
    add_txn(&tally, txn);
    return 1 + tally.compare_work / PER_ROW;
}

/* ---- writes ---- */

uint64_t node_expected_answer(const struct node *node, struct node_demand demand)
{
    uint64_t keys = demand.answer_keys,
             per_key = node->costs->kinds[demand.kind % NODE_COST_KINDS].bytes_per_key;
    return keys == 0 || per_key != 0 ? keys * per_key : UNKNOWN_ANSWER_BYTES + keys * MVCC_WORK_BYTES;
}

uint32_t node_write_cost(const struct node *node, struct node_demand demand)
{
    uint64_t events = node->costs->kinds[demand.kind % NODE_COST_KINDS].events;
    uint64_t cost = demand.work + events * PER_EVENT + node_expected_answer(node, demand) * PER_ANSWER_BYTE;
    return (uint32_t)MIN(cost, NODE_COST_MAX);
}

void node_measure_entry(struct node *node, const struct node_application *application)
{
    struct node_costs *costs = node->costs;
    if (application->response == NULL || application->status != API_OK) return;
    uint64_t answer = application->response->size;

    const struct node_demand demand = application->waiter->node.demand;
    struct node_kind_cost *kind = &costs->kinds[demand.kind % NODE_COST_KINDS];
    kind->events = (uint32_t)application->events;
    if (demand.answer_keys > 0) kind->bytes_per_key = (uint32_t)(1 + answer / demand.answer_keys);
}
