#include "mvcc/kv.h"

#include "api/keys.h"
#include "base/array.h"
#include "base/memory.h"
#include "base/number.h"
#include "mvcc/kv_check.h"
#include "mvcc/kv_state.h"

#include <stdlib.h>

void kv_init(struct kv *kv, struct mvcc_store *store)
{
    *kv = (struct kv){.store = store};
}

void kv_header_write(struct buf *out, const struct kv_header *header, int64_t revision)
{
    size_t mark = wire_message_begin(out, RESPONSE_HEADER);
    wire_uint_field_nonzero(out, HEADER_CLUSTER_ID, header->cluster_id);
    wire_uint_field_nonzero(out, HEADER_MEMBER_ID, header->member_id);
    wire_uint_field_nonzero(out, HEADER_REVISION, (uint64_t)revision);
    wire_uint_field_nonzero(out, HEADER_RAFT_TERM, header->raft_term);
    wire_message_end(out, mark);
}

/* Otherwise a refused request would seem to repeat the previous changes. */
static void forget_changes(struct kv *kv)
{
    kv->changes = NULL;
    kv->change_count = 0;
}

static void begin(struct kv *kv)
{
    forget_changes(kv);
    mvcc_txn_begin(kv->store);
}

static void end(struct kv *kv)
{
    kv->changes = mvcc_txn_end(kv->store, &kv->change_count);
}

/* ---- put ---- */

static bool lease_exists(const struct kv *kv, int64_t lease)
{
    const struct mvcc_leases *leases = mvcc_leases(kv->store);
    return leases->exists != NULL && leases->exists(leases->context, lease);
}

static bool wants_previous(const Etcdserverpb__PutRequest *request)
{
    return request->ignore_value || request->ignore_lease;
}

/* Checks conditions on the state before the transaction. */
static enum api_error check_put(const struct kv *kv, const Etcdserverpb__PutRequest *request, int64_t at)
{
    struct mvcc_entry entry;
    if (request->key.len == 0) return API_ERROR_EMPTY_KEY;
    if (request->lease != 0 && !lease_exists(kv, request->lease)) return API_ERROR_LEASE_NOT_FOUND;
    if (wants_previous(request) && !mvcc_find(kv->store, message_bytes(request->key), at, &entry))
        return API_ERROR_KEY_NOT_FOUND;
    return API_OK;
}

/* Carries out a put inside a store transaction, and appends the PutResponse without its header. */
static struct error *execute_put(struct kv *kv, const Etcdserverpb__PutRequest *request, struct buf *response)
{
    struct bytes value = message_bytes(request->value), previous = BYTES_EMPTY;
    int64_t lease = request->lease;
    bool found = false, show = request->prev_kv && response != NULL;
    if (wants_previous(request) || show) {
        struct mvcc_entry entry;
        TRY(mvcc_get(kv->store, message_bytes(request->key), INT64_MAX, &found, &entry, &previous));
    }
    if (wants_previous(request) && found) {
        struct mvcc_key_value key_value;
        if (!mvcc_key_value_parse(previous, &key_value))
            return error_new(ERROR_CORRUPT, "the stored value of a key is not a KeyValue");
        if (request->ignore_value) value = key_value.value;
        if (request->ignore_lease) lease = key_value.lease;
    }
    if (show && found) wire_bytes_field(response, PUT_PREV_KV, previous);
    kv->counts.puts++;
    kv->counts.put_bytes += request->key.len + value.size;
    mvcc_txn_put(kv->store, message_bytes(request->key), value, lease);
    return NULL;
}

struct error *kv_put(struct kv *kv, const Etcdserverpb__PutRequest *request, const struct kv_header *header,
                     struct buf *response, enum api_error *status)
{
    forget_changes(kv);
    *status = check_put(kv, request, INT64_MAX);
    if (*status != API_OK) return NULL;
    begin(kv);
    if (response != NULL) kv_header_write(response, header, mvcc_txn_write_revision(kv->store));
    TRY(execute_put(kv, request, response));
    end(kv);
    return NULL;
}

/* ---- delete ---- */

static struct error *append_span(struct kv *kv, const struct mvcc_span *span, struct buf *response)
{
    struct mvcc_index_cursor cursor = mvcc_index_seek(mvcc_index(kv->store), span->from, false);
    struct mvcc_entry entry;
    int alive;
    while ((alive = mvcc_index_next(&cursor, INT64_MAX, &entry)) >= 0) {
        if (!span->open && bytes_compare(entry.key, span->to) >= 0) break;
        if (alive == 0) {
            mvcc_index_skip_deleted(&cursor);
            continue;
        }
        struct bytes row;
        TRY(mvcc_read(kv->store, &entry, &row));
        wire_bytes_field(response, DELETE_PREV_KVS, row);
    }
    return NULL;
}

static struct error *delete_span(struct kv *kv, const struct mvcc_span *span,
                                 const Etcdserverpb__DeleteRangeRequest *request,
                                 const struct kv_header *header, struct buf *response)
{
    /* Counting is cheaper than passing the tombstones of a range that has been deleted before. */
    bool counts = response != NULL || request->range_end.len > 0;
    uint64_t count = counts ? mvcc_index_count(mvcc_index(kv->store), span, INT64_MAX) : 1;
    if (response != NULL) {
        int64_t revision = count > 0 ? mvcc_txn_write_revision(kv->store) : mvcc_txn_revision(kv->store);
        kv_header_write(response, header, revision);
        wire_uint_field_nonzero(response, DELETE_DELETED, count);
        if (request->prev_kv && count > 0) TRY(append_span(kv, span, response));
    }
    kv->counts.deletes++;
    if (count > 0) mvcc_txn_delete(kv->store, span);
    return NULL;
}

/* Carries out a delete inside a store transaction, and appends the DeleteRangeResponse. */
static struct error *execute_delete(struct kv *kv, const Etcdserverpb__DeleteRangeRequest *request,
                                    const struct kv_header *header, struct buf *response)
{
    struct buf single_end = {0};
    struct mvcc_span span =
        mvcc_span_of(message_bytes(request->key), message_bytes(request->range_end), &single_end);
    struct error *error = delete_span(kv, &span, request, header, response);
    buf_deinit(&single_end);
    return error;
}

struct error *kv_delete_range(struct kv *kv, const Etcdserverpb__DeleteRangeRequest *request,
                              const struct kv_header *header, struct buf *response, enum api_error *status)
{
    *status = API_OK;
    begin(kv);
    TRY(execute_delete(kv, request, header, response));
    end(kv);
    return NULL;
}

void kv_revoke(struct kv *kv, const struct bytes *keys, size_t count)
{
    struct buf single_end = {0};
    begin(kv);
    kv->counts.deletes += count;
    for (size_t i = 0; i < count; i++) {
        struct mvcc_span span = mvcc_span_of(keys[i], BYTES_EMPTY, &single_end);
        mvcc_txn_delete(kv->store, &span);
    }
    end(kv);
    buf_deinit(&single_end);
}

/* ---- transactions ----
 *
 * A transaction runs in three phases. The first evaluates all compares, including nested ones, on the state
 * before the transaction. This selects the branches to run. The second checks everything in them that may
 * fail. The third executes them in order. So a refused transaction changes nothing.
 */
struct txn {
    struct kv *kv;
    int64_t begin; /* revision before the transaction */
    bool writing;  /* a store transaction is open */
    struct kv_path path;
    uint64_t compared_rows; /* how many rows the compares have read so far */
    /* The smallest key of all earlier deletes without an upper bound. Such ranges escape etcd's check that no
     * key is both deleted and put. */
    struct bytes deleted_from;
    bool deletes_open;
};

struct branch {
    Etcdserverpb__RequestOp *const *operations;
    size_t count;
};

static struct branch branch_of(const Etcdserverpb__TxnRequest *request, bool succeeded)
{
    if (succeeded) return (struct branch){request->success, request->n_success};
    return (struct branch){request->failure, request->n_failure};
}

/* -- evaluate -- */

#define COMPARE_TARGET(name) ETCDSERVERPB__COMPARE__COMPARE_TARGET__##name
#define COMPARE_UNION(name)  ETCDSERVERPB__COMPARE__TARGET_UNION_##name

/* If the request sets the value of another target, the missing value counts as zero. */
static int compare_with(const Etcdserverpb__Compare *compare, const struct mvcc_key_value *key_value)
{
    int given = (int)compare->target_union_case;
    switch ((int)compare->target) {
    case COMPARE_TARGET(VERSION):
        return compare_int64(key_value->version, given == COMPARE_UNION(VERSION) ? compare->version : 0);
    case COMPARE_TARGET(CREATE):
        return compare_int64(key_value->created,
                             given == COMPARE_UNION(CREATE_REVISION) ? compare->create_revision : 0);
    case COMPARE_TARGET(MOD):
        return compare_int64(key_value->modified,
                             given == COMPARE_UNION(MOD_REVISION) ? compare->mod_revision : 0);
    case COMPARE_TARGET(VALUE):
        return bytes_compare(key_value->value,
                             given == COMPARE_UNION(VALUE) ? message_bytes(compare->value) : BYTES_EMPTY);
    case COMPARE_TARGET(LEASE):
        return compare_int64(key_value->lease, given == COMPARE_UNION(LEASE) ? compare->lease : 0);
    default:
        return 0;
    }
}

static bool holds(const Etcdserverpb__Compare *compare, const struct mvcc_key_value *key_value)
{
    int order = compare_with(compare, key_value);
    switch ((int)compare->result) {
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL:
        return order == 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__NOT_EQUAL:
        return order != 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER:
        return order > 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__LESS:
        return order < 0;
    default:
        return true;
    }
}

/* The value and the lease are in the row, everything else is in the index. */
static bool needs_row(const Etcdserverpb__Compare *compare)
{
    return compare->target == COMPARE_TARGET(VALUE) || compare->target == COMPARE_TARGET(LEASE);
}

/* Whether the bounds of a group prove that the compare holds for all of its keys. */
static bool holds_for_group(const Etcdserverpb__Compare *compare, const struct mvcc_group *group)
{
    if (group->live == 0) return true;
    const struct mvcc_key_value least = {.created = group->least.created,
                                         .modified = group->least.modified,
                                         .version = group->least.version};
    const struct mvcc_key_value most = {.created = group->most.created,
                                        .modified = group->most.modified,
                                        .version = group->most.version};
    return holds(compare, &least) && compare_with(compare, &least) == compare_with(compare, &most);
}

/* Moves the cursor past such groups. Returns whether they had a live key. */
static bool skip_groups(const struct txn *txn, const Etcdserverpb__Compare *compare,
                        const struct mvcc_span *span, struct mvcc_index_cursor *cursor)
{
    struct mvcc_group group;
    bool any = false;
    while (mvcc_index_peek_group(*cursor, span, txn->begin, &group) && holds_for_group(compare, &group)) {
        any |= group.live > 0;
        *cursor = group.after;
        txn->kv->search_work++;
    }
    return any;
}

static struct error *load_for(struct txn *txn, const Etcdserverpb__Compare *compare,
                              const struct mvcc_entry *entry, struct mvcc_key_value *key_value)
{
    *key_value = (struct mvcc_key_value){.key = entry->key,
                                         .created = entry->created,
                                         .modified = entry->modified.main,
                                         .version = entry->version};
    if (!needs_row(compare)) return NULL;
    struct bytes row;
    TRY(mvcc_read(txn->kv->store, entry, &row));
    txn->compared_rows++;
    if (mvcc_key_value_parse(row, key_value)) return NULL;
    return error_new(ERROR_CORRUPT, "revision %lld.%lld is not a KeyValue", (long long)entry->modified.main,
                     (long long)entry->modified.sub);
}

/* A missing key has no value to compare, so comparing its value fails. Its numbers are zero. */
static bool holds_for_missing_key(const Etcdserverpb__Compare *compare)
{
    return (int)compare->target != COMPARE_TARGET(VALUE) && holds(compare, &(struct mvcc_key_value){0});
}

static struct error *evaluate_key(struct txn *txn, const Etcdserverpb__Compare *compare, bool *result)
{
    struct mvcc_entry entry;
    struct mvcc_key_value key_value;
    bool found = mvcc_find(txn->kv->store, message_bytes(compare->key), txn->begin, &entry);
    if (found) TRY(load_for(txn, compare, &entry, &key_value));
    *result = found ? holds(compare, &key_value) : holds_for_missing_key(compare);
    return NULL;
}

static struct error *evaluate_span(struct txn *txn, const Etcdserverpb__Compare *compare,
                                   const struct mvcc_span *span, bool *result)
{
    struct mvcc_index_cursor cursor = mvcc_index_seek(mvcc_index(txn->kv->store), span->from, false);
    struct mvcc_entry entry;
    struct mvcc_key_value key_value;
    bool any = false;
    *result = true;
    for (uint64_t step = 1; *result; step++) {
        enum { SKIP_INTERVAL = 16 }; /* keys; a short span never pays for the bounds of a group */
        if (step % SKIP_INTERVAL == 0 && !needs_row(compare)) any |= skip_groups(txn, compare, span, &cursor);

        int alive = mvcc_index_next(&cursor, txn->begin, &entry);
        if (alive < 0 || mvcc_index_has_left(&cursor, span, entry.key)) break;
        if (step > 1) txn->kv->search_work++;
        if (alive == 0) continue;
        any = true;
        TRY(load_for(txn, compare, &entry, &key_value));
        if (step > 1) txn->kv->search_work += key_value.value.size / MVCC_WORK_BYTES;
        *result = holds(compare, &key_value);
    }
    if (!any) *result = holds_for_missing_key(compare);
    return NULL;
}

static struct error *evaluate_compare(struct txn *txn, const Etcdserverpb__Compare *compare, bool *result)
{
    if (compare->range_end.len == 0) return evaluate_key(txn, compare, result);
    struct mvcc_span span =
        mvcc_span_of(message_bytes(compare->key), message_bytes(compare->range_end), NULL);
    return evaluate_span(txn, compare, &span, result);
}

/* After a compare has missed a row, lets one fetch bring the rows that the next attempt may compare. Any row may decide
 * the transaction, so their number grows with the rows that were really needed so far. */
static void want_compared_rows(const struct txn *txn, const Etcdserverpb__TxnRequest *request)
{
    enum { ROWS_MIN = 1024, GROWTH = 8 };
    uint64_t left = ROWS_MIN + GROWTH * txn->compared_rows;
    for (size_t i = 0; i < request->n_compare; i++)
        if (needs_row(request->compare[i])) left -= kv_want_compared(txn->kv, request->compare[i], left);
}

static struct error *evaluate_compares(struct txn *txn, const Etcdserverpb__TxnRequest *request,
                                       bool *succeeded)
{
    struct error *error = NULL;
    *succeeded = true;
    for (size_t i = 0; error == NULL && *succeeded && i < request->n_compare; i++)
        error = evaluate_compare(txn, request->compare[i], succeeded);
    if (error_is(error, ERROR_WOULD_BLOCK)) want_compared_rows(txn, request);
    return error;
}

struct error *kv_txn_compare(struct kv *kv, const Etcdserverpb__TxnRequest *request, bool *succeeded)
{
    return evaluate_compares(&(struct txn){.kv = kv, .begin = mvcc_revision(kv->store)}, request, succeeded);
}

static struct error *evaluate(struct txn *txn, const Etcdserverpb__TxnRequest *request)
{
    bool succeeded;
    TRY(evaluate_compares(txn, request, &succeeded));
    ARRAY_RESERVE(txn->path.succeeded, txn->path.capacity, txn->path.count + 1);
    txn->path.succeeded[txn->path.count++] = succeeded;
    struct branch branch = branch_of(request, succeeded);
    for (size_t i = 0; i < branch.count; i++)
        if (branch.operations[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            TRY(evaluate(txn, branch.operations[i]->request_txn));
    return NULL;
}

/* -- check -- */

/* Unlike in a Range, a negative revision does not mean the current one here. It counts as compacted. */
static enum api_error check_range(const struct txn *txn, const Etcdserverpb__RangeRequest *request)
{
    if (request->revision == 0) return API_OK;
    if (request->revision > txn->begin) return API_ERROR_FUTURE_REVISION;
    return request->revision < mvcc_compact_revision(txn->kv->store) ? API_ERROR_COMPACTED : API_OK;
}

/* etcd crashes if a put reuses the value or lease of a key that the same transaction has deleted. Here the
 * key counts as missing. */
static enum api_error check_txn_put(const struct txn *txn, const Etcdserverpb__PutRequest *request)
{
    enum api_error error = check_put(txn->kv, request, txn->begin);
    /* Only in a transaction, etcd looks for the key before the lease. */
    struct mvcc_entry entry;
    if (error != API_OK && wants_previous(request) &&
        !mvcc_find(txn->kv->store, message_bytes(request->key), txn->begin, &entry))
        return API_ERROR_KEY_NOT_FOUND;
    if (error != API_OK || !wants_previous(request) || !txn->deletes_open) return error;
    return bytes_compare(message_bytes(request->key), txn->deleted_from) >= 0 ? API_ERROR_KEY_NOT_FOUND
                                                                              : API_OK;
}

static void note_delete(struct txn *txn, const Etcdserverpb__DeleteRangeRequest *request)
{
    struct bytes key = message_bytes(request->key);
    if (!key_is_open_end(message_bytes(request->range_end))) return;
    if (!txn->deletes_open || bytes_compare(key, txn->deleted_from) < 0) txn->deleted_from = key;
    txn->deletes_open = true;
}

static enum api_error check(struct txn *txn, const Etcdserverpb__TxnRequest *request)
{
    struct branch branch = branch_of(request, kv_path_next(&txn->path));
    enum api_error error = API_OK;
    for (size_t i = 0; error == API_OK && i < branch.count; i++) {
        const Etcdserverpb__RequestOp *operation = branch.operations[i];
        switch (operation->request_case) {
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
            error = check_range(txn, operation->request_range);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
            error = check_txn_put(txn, operation->request_put);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
            note_delete(txn, operation->request_delete_range);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
            error = check(txn, operation->request_txn);
            break;
        default:
            error = API_ERROR_KEY_NOT_FOUND;
            break; /* kv_check_txn refuses this, so only a foreign log can contain it */
        }
    }
    return error;
}

/* -- execute -- */

static const struct kv_header no_header = {0, 0, 0};

static int64_t txn_revision(const struct txn *txn)
{
    return txn->writing ? mvcc_txn_revision(txn->kv->store) : txn->begin;
}

static struct error *execute_range(struct txn *txn, const Etcdserverpb__RangeRequest *request,
                                   struct buf *response)
{
    if (response == NULL) return NULL;
    int64_t current = txn_revision(txn);
    uint64_t count = 0;
    return kv_range_append(txn->kv, request, request->revision <= 0 ? current : request->revision, current,
                           &no_header, response, &count);
}

static struct error *execute_branch(struct txn *txn, const Etcdserverpb__TxnRequest *request,
                                    struct buf *response);

/* Appends the content of one response in a ResponseOp. */
static struct error *execute_operation(struct txn *txn, const Etcdserverpb__RequestOp *operation,
                                       struct buf *response)
{
    switch (operation->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return execute_range(txn, operation->request_range, response);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        if (response != NULL) kv_header_write(response, &no_header, mvcc_txn_write_revision(txn->kv->store));
        return execute_put(txn->kv, operation->request_put, response);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return execute_delete(txn->kv, operation->request_delete_range, &no_header, response);
    default:
        /* A nested transaction has an empty header. */
        if (response != NULL) kv_header_write(response, &no_header, 0);
        return execute_branch(txn, operation->request_txn, response);
    }
}

/* Executes the selected branch and appends `succeeded` and the responses. ResponseOp has the same field
 * numbers as RequestOp. */
static struct error *execute_branch(struct txn *txn, const Etcdserverpb__TxnRequest *request,
                                    struct buf *response)
{
    bool succeeded = kv_path_next(&txn->path);
    struct branch branch = branch_of(request, succeeded);
    if (response != NULL && succeeded) wire_uint_field(response, TXN_SUCCEEDED, 1);
    for (size_t i = 0; i < branch.count; i++) {
        const Etcdserverpb__RequestOp *operation = branch.operations[i];
        size_t outer = 0, inner = 0;
        if (response != NULL) {
            outer = wire_message_begin(response, TXN_RESPONSES);
            inner = wire_message_begin(response, (uint32_t)operation->request_case);
        }
        TRY(execute_operation(txn, operation, response));
        if (response != NULL) {
            wire_message_end(response, inner);
            wire_message_end(response, outer);
        }
    }
    return NULL;
}

/* The header comes first, but depends on whether anything changed. So it is written for the more likely case
 * and replaced if that was wrong. */
static void correct_header(struct buf *response, size_t start, size_t end_of_header,
                           const struct kv_header *header, int64_t revision)
{
    struct buf corrected = {0};
    kv_header_write(&corrected, header, revision);
    size_t behind = response->size - end_of_header;
    buf_reserve(response, corrected.size);
    memmove(response->data + start + corrected.size, response->data + end_of_header, behind);
    bytes_copy(response->data + start, buf_bytes(&corrected));
    response->size = start + corrected.size + behind;
    buf_deinit(&corrected);
}

static struct error *execute(struct txn *txn, const Etcdserverpb__TxnRequest *request,
                             const struct kv_header *header, struct buf *response)
{
    size_t start = response == NULL ? 0 : response->size;
    int64_t likely = txn->begin + (txn->writing ? 1 : 0);
    if (response != NULL) kv_header_write(response, header, likely);
    size_t end_of_header = response == NULL ? 0 : response->size;
    txn->path.next = 0;
    TRY(execute_branch(txn, request, response));
    if (response != NULL && txn_revision(txn) != likely)
        correct_header(response, start, end_of_header, header, txn_revision(txn));
    return NULL;
}

static struct error *run_txn(struct txn *txn, const Etcdserverpb__TxnRequest *request,
                             const struct kv_header *header, struct buf *response, enum api_error *status)
{
    TRY(evaluate(txn, request));
    *status = check(txn, request);
    if (*status != API_OK) return NULL;
    txn->writing = !kv_txn_is_read_only(request);
    if (txn->writing) begin(txn->kv);
    TRY(execute(txn, request, header, response));
    if (txn->writing) end(txn->kv);
    return NULL;
}

struct error *kv_txn(struct kv *kv, const Etcdserverpb__TxnRequest *request, const struct kv_header *header,
                     struct buf *response, enum api_error *status)
{
    struct txn txn = {.kv = kv, .begin = mvcc_revision(kv->store)};
    forget_changes(kv);
    kv->search_work = 0;
    struct error *error = run_txn(&txn, request, header, response, status);
    free(txn.path.succeeded);
    return error;
}

struct error *kv_txn_decide(struct kv *kv, const Etcdserverpb__TxnRequest *request, struct kv_path *path,
                            enum api_error *status)
{
    struct txn txn = {.kv = kv, .begin = mvcc_revision(kv->store)};
    kv->search_work = 0;
    struct error *error = evaluate(&txn, request);
    if (error == NULL) *status = check(&txn, request);
    *path = txn.path;
    path->next = 0;
    return error;
}
