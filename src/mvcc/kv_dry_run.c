#include "mvcc/kv_dry_run.h"

#include "mvcc/kv_state.h"

static void want_key(struct kv *kv, struct bytes key, int64_t at)
{
    struct mvcc_entry entry;
    if (mvcc_find(kv->store, key, at, &entry)) mvcc_want(kv->store, &entry);
}

/* Calls mvcc_want for the rows of the first `most` keys in a range: for all of them if `previous_filter` is NULL, or
 * else for those that its wants_previous callback selects. Skips the keys in `deleted`, which may be NULL. Returns
 * the number of keys. */
static uint64_t want_rows_of_range(struct kv *kv, struct bytes key, struct bytes range_end, int64_t at,
                                   const struct kv_dry_run *previous_filter, const struct key_set *deleted,
                                   uint64_t most)
{
    struct buf single_end = {0};
    struct mvcc_span span = mvcc_span_of(key, range_end, &single_end);
    struct mvcc_index_cursor cursor = mvcc_index_seek(mvcc_index(kv->store), span.from, false);
    struct mvcc_entry entry;
    uint64_t keys = 0;
    while (keys < most) {
        int alive = mvcc_index_next(&cursor, at, &entry);
        if (alive < 0 || mvcc_index_has_left(&cursor, &span, entry.key)) break;
        if (deleted != NULL && key_set_skip(deleted, entry.key, mvcc_index(kv->store), &cursor)) continue;
        if (alive == 0) continue;
        keys++;
        if (previous_filter == NULL || previous_filter->wants_previous(previous_filter->context, entry.key))
            mvcc_want(kv->store, &entry);
    }
    buf_deinit(&single_end);
    return keys;
}

uint64_t kv_want_compared(struct kv *kv, const Etcdserverpb__Compare *compare, uint64_t most)
{
    return want_rows_of_range(kv, message_bytes(compare->key), message_bytes(compare->range_end), INT64_MAX,
                              NULL, NULL, most);
}

/* ---- puts, deletes and lease revocations ---- */

static void dry_run_change(struct kv_dry_run *dry_run, struct bytes key, bool reads_previous)
{
    dry_run->changes++;
    if (reads_previous || (dry_run->wants_previous != NULL && dry_run->wants_previous(dry_run->context, key)))
        want_key(dry_run->kv, key, INT64_MAX);
}

void kv_dry_run_put(struct kv_dry_run *dry_run, const Etcdserverpb__PutRequest *request)
{
    dry_run_change(dry_run, message_bytes(request->key),
                   request->ignore_value || request->ignore_lease || (request->prev_kv && dry_run->answers));
}

void kv_dry_run_delete(struct kv_dry_run *dry_run, const Etcdserverpb__DeleteRangeRequest *request)
{
    struct bytes key = message_bytes(request->key), range_end = message_bytes(request->range_end);
    bool returns_rows = request->prev_kv && dry_run->answers;
    if (range_end.size == 0) {
        dry_run_change(dry_run, key, returns_rows);
        return;
    }

    const struct mvcc_span span = mvcc_span_of(key, range_end, NULL);
    dry_run->changes += mvcc_index_count(mvcc_index(dry_run->kv->store), &span, INT64_MAX);
    if (returns_rows || dry_run->wants_previous != NULL)
        want_rows_of_range(dry_run->kv, key, range_end, INT64_MAX, returns_rows ? NULL : dry_run,
                           dry_run->deleted, UINT64_MAX);
    if (dry_run->deleted != NULL) key_set_add(dry_run->deleted, span);
}

void kv_dry_run_revoke(struct kv_dry_run *dry_run, const struct bytes *keys, size_t count)
{
    for (size_t i = 0; i < count; i++) dry_run_change(dry_run, keys[i], false);
}

/* ---- ranges in a transaction ---- */

#define SORT_TARGET(name) ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__##name

/* Returns the range request with a higher limit, because each key that the transaction changes before the
 * range may bring one more key within the limit. */
static Etcdserverpb__RangeRequest with_room_for_changes(Etcdserverpb__RangeRequest range, uint64_t changes)
{
    if (range.limit <= 0 || changes == 0) return range;
    range.limit = range.limit > INT32_MAX ? 0 : range.limit + (int64_t)changes + 1;
    return range;
}

/* Whether the range may read rows that it does not return, or it is hard to tell which it returns. */
static bool may_read_any(const Etcdserverpb__RangeRequest *range, uint64_t changes)
{
    if (range->sort_target == SORT_TARGET(KEY)) return false;
    /* Without an order, the limit applies before the sort, so a change can affect it in any way. */
    bool has_order = range->sort_order != ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE;
    return range->sort_target == SORT_TARGET(VALUE) || range->keys_only || (!has_order && changes > 0);
}

/* Whether the range request reads rows at all, rather than only the index. A keys_only request needs rows
 * only to sort by value, or for the leases at an older revision. */
static bool reads_rows(const Etcdserverpb__RangeRequest *range)
{
    if (range->count_only) return false;
    return !range->keys_only || range->revision > 0 || range->sort_target == SORT_TARGET(VALUE);
}

static void dry_run_range(struct kv_dry_run *dry_run, const Etcdserverpb__RangeRequest *request)
{
    struct kv *kv = dry_run->kv;
    struct bytes key = message_bytes(request->key), range_end = message_bytes(request->range_end);
    int64_t at;
    if (!dry_run->answers || !reads_rows(request) ||
        mvcc_check_revision(kv->store, request->revision, &at) != MVCC_OK)
        return;

    if (range_end.size == 0) {
        want_key(kv, key, at);
    } else if (may_read_any(request, dry_run->changes)) {
        want_rows_of_range(kv, key, range_end, at, NULL, request->revision > 0 ? NULL : dry_run->deleted,
                           UINT64_MAX);
    } else {
        const Etcdserverpb__RangeRequest wider = with_room_for_changes(*request, dry_run->changes);
        kv_range_want(kv, &wider, at, request->revision > 0 ? NULL : dry_run->deleted);
    }
}

/* ---- transactions ---- */

static void dry_run_branch(struct kv_dry_run *dry_run, const Etcdserverpb__TxnRequest *request)
{
    bool succeeded;
    if (!call_succeeds(kv_txn_compare(dry_run->kv, request, &succeeded))) return;

    Etcdserverpb__RequestOp *const *operations = succeeded ? request->success : request->failure;
    size_t count = succeeded ? request->n_success : request->n_failure;
    for (size_t i = 0; i < count; i++) {
        switch (operations[i]->request_case) {
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
            dry_run_range(dry_run, operations[i]->request_range);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
            kv_dry_run_put(dry_run, operations[i]->request_put);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
            kv_dry_run_delete(dry_run, operations[i]->request_delete_range);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
            dry_run_branch(dry_run, operations[i]->request_txn);
            break;
        default:
            break;
        }
    }
}

void kv_dry_run_txn(struct kv_dry_run *dry_run, const Etcdserverpb__TxnRequest *request)
{
    struct key_set deleted = {0};
    dry_run->deleted = &deleted;
    dry_run_branch(dry_run, request);
    dry_run->deleted = NULL;
    key_set_deinit(&deleted);
}
