#include "rules/footprint.h"

#include "api/message.h"
#include "base/number.h"

#include "rpc.pb-c.h"

#define IS(request, type)                                                                                    \
    ((request) != NULL &&                                                                                    \
     ((const ProtobufCMessage *)(request))->descriptor == &etcdserverpb__##type##_request__descriptor)
#define MATCHES(rule, range)                                                                                 \
    rule_matches_range(rule, message_bytes((range)->key), message_bytes((range)->range_end))

bool footprint_is_health_check(const void *request)
{
    const Etcdserverpb__RangeRequest *range = request;
    if (!IS(request, range) || range->range_end.len > 0) return false;
    return bytes_equal(message_bytes(range->key), BYTES_LITERAL("health"));
}

/* Returns the request in a transaction's operation. The four kinds of request share one union, so any member
 * will do. */
static const void *request_of(const Etcdserverpb__RequestOp *operation)
{
    return operation->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST__NOT_SET ? NULL
                                                                                 : operation->request_txn;
}

static unsigned access_of_txn(const Cetcdpb__Rule *rule, const Etcdserverpb__TxnRequest *txn)
{
    unsigned access = 0;
    for (size_t i = 0; i < txn->n_compare; i++)
        access |= MATCHES(rule, txn->compare[i]) ? FOOTPRINT_READS : 0;
    for (size_t i = 0; i < txn->n_success; i++) access |= footprint_access(rule, request_of(txn->success[i]));
    for (size_t i = 0; i < txn->n_failure; i++) access |= footprint_access(rule, request_of(txn->failure[i]));
    return access;
}

unsigned footprint_access(const Cetcdpb__Rule *rule, const void *request)
{
    const Etcdserverpb__PutRequest *put = request;
    const Etcdserverpb__RangeRequest *range = request;
    const Etcdserverpb__DeleteRangeRequest *deletion = request;
    const Etcdserverpb__WatchCreateRequest *watch = request;
    if (IS(request, txn)) return access_of_txn(rule, request);
    if (IS(request, put))
        return rule_matches_range(rule, message_bytes(put->key), BYTES_EMPTY) ? FOOTPRINT_ADDS : 0;
    if (IS(request, range)) return MATCHES(rule, range) ? FOOTPRINT_READS : 0;
    if (IS(request, delete_range)) return MATCHES(rule, deletion) ? FOOTPRINT_DELETES : 0;
    if (IS(request, watch_create)) return MATCHES(rule, watch) ? FOOTPRINT_READS : 0;

    if (rule->prefix.len > 0) return 0;
    if (IS(request, lease_grant)) return FOOTPRINT_ADDS;
    return IS(request, lease_revoke) ? FOOTPRINT_DELETES : 0;
}

static struct footprint growth_of_branch(const Cetcdpb__Rule *rule,
                                         Etcdserverpb__RequestOp *const *operations, size_t count,
                                         footprint_size_fn *size_of, void *context)
{
    struct footprint sum = {0};
    for (size_t i = 0; i < count; i++) {
        struct footprint one = footprint_growth(rule, request_of(operations[i]), size_of, context);
        for (size_t measure = 0; measure < RULE_MEASURES; measure++) sum.of[measure] += one.of[measure];
    }
    return sum;
}

struct footprint footprint_growth(const Cetcdpb__Rule *rule, const void *request, footprint_size_fn *size_of,
                                  void *context)
{
    const Etcdserverpb__TxnRequest *txn = request;
    const Etcdserverpb__PutRequest *put = request;
    struct footprint growth = {.of[RULE_LEASES] = IS(request, lease_grant)};
    if (IS(request, txn)) {
        struct footprint then = growth_of_branch(rule, txn->success, txn->n_success, size_of, context);
        struct footprint otherwise = growth_of_branch(rule, txn->failure, txn->n_failure, size_of, context);
        for (size_t i = 0; i < RULE_MEASURES; i++) growth.of[i] = max_int64(then.of[i], otherwise.of[i]);
    } else if (IS(request, put) && footprint_access(rule, put) != 0) {
        int64_t before = size_of(context, message_bytes(put->key));
        growth.of[RULE_KEYS] = before == 0;
        growth.of[RULE_BYTES] = max_int64(0, (int64_t)(put->key.len + put->value.len) - before);
    }
    return growth;
}
