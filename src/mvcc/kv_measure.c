#include "mvcc/kv_measure.h"

#include "base/arena.h"
#include "base/array.h"
#include "mvcc/kv_state.h"

#include <stdlib.h>

/* A write that is being measured. */
struct measuring {
    struct kv *kv;
    struct kv_measure *measure;
    struct kv_overlay overlay;
    struct arena *arena; /* for the overlay's puts, and the ends of single keys */
    struct kv_path path;
};

static void measuring_deinit(struct measuring *measuring)
{
    key_set_deinit(&measuring->overlay.deleted);
    free(measuring->overlay.puts);
    free(measuring->path.succeeded);
    arena_free(measuring->arena);
}

/* ---- the overlay ---- */

size_t kv_overlay_place(const struct kv_overlay *overlay, struct bytes key)
{
    size_t low = 0, high = overlay->put_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(overlay->puts[middle]->key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Moves the puts from position `from` on to position `to`, which opens a gap or closes one. */
static void move_puts(struct kv_overlay *overlay, size_t from, size_t to)
{
    size_t moved = overlay->put_count - from;
    ARRAY_RESERVE(overlay->puts, overlay->put_capacity, to + moved + 1);
    memmove(overlay->puts + to, overlay->puts + from, moved * sizeof(struct mvcc_key_value *));
    overlay->put_count = to + moved;
}

/* The stored state of a key that the transaction has not changed; all zero if there is none. The value and the lease
 * are read only if the put keeps one of them. */
static struct mvcc_key_value stored_state(const struct measuring *measuring,
                                          const Etcdserverpb__PutRequest *request)
{
    struct mvcc_store *store = measuring->kv->store;
    struct bytes key = message_bytes(request->key), row;
    struct mvcc_entry entry;
    struct mvcc_key_value parsed;
    if (key_set_has(&measuring->overlay.deleted, key) || !mvcc_find(store, key, INT64_MAX, &entry))
        return (struct mvcc_key_value){0};

    bool keeps_part = request->ignore_value || request->ignore_lease;
    if (keeps_part && call_succeeds(mvcc_read(store, &entry, &row)) && mvcc_key_value_parse(row, &parsed))
        return parsed;
    return (struct mvcc_key_value){.created = entry.created, .version = entry.version};
}

static void note_put(struct measuring *measuring, const Etcdserverpb__PutRequest *request)
{
    struct kv_overlay *overlay = &measuring->overlay;
    struct bytes key = message_bytes(request->key);
    size_t place = kv_overlay_place(overlay, key);
    bool is_known = place < overlay->put_count && bytes_equal(overlay->puts[place]->key, key);
    const struct mvcc_key_value before = is_known ? *overlay->puts[place] : stored_state(measuring, request);
    int64_t revision = mvcc_txn_write_revision(measuring->kv->store);

    struct mvcc_key_value *put = arena_alloc(measuring->arena, sizeof(*put));
    *put = (struct mvcc_key_value){
        .key = key,
        .created = before.version == 0 ? revision : before.created,
        .modified = revision,
        .version = before.version + 1,
        .value = request->ignore_value ? before.value : message_bytes(request->value),
        .lease = request->ignore_lease ? before.lease : request->lease,
    };
    if (!is_known) move_puts(overlay, place, place + 1);
    overlay->puts[place] = put;
}

static void note_delete(struct measuring *measuring, const Etcdserverpb__DeleteRangeRequest *request)
{
    struct kv_overlay *overlay = &measuring->overlay;
    struct buf single_end = {0};
    struct mvcc_span span =
        mvcc_span_of(message_bytes(request->key), message_bytes(request->range_end), &single_end);
    span.to = arena_copy(measuring->arena, span.to);
    buf_deinit(&single_end);

    key_set_add(&overlay->deleted, span);
    size_t first = kv_overlay_place(overlay, span.from);
    size_t end = span.open ? overlay->put_count : kv_overlay_place(overlay, span.to);
    if (first < end) move_puts(overlay, end, first);
}

/* ---- operations ---- */

static void measure_range(struct measuring *measuring, const Etcdserverpb__RangeRequest *request)
{
    kv_range_measure(measuring->kv, request, request->revision > 0 ? NULL : &measuring->overlay,
                     measuring->measure);
}

static void measure_previous(struct measuring *measuring, ProtobufCBinaryData key,
                             ProtobufCBinaryData range_end)
{
    measure_range(measuring, &(const Etcdserverpb__RangeRequest){.key = key, .range_end = range_end});
}

static void measure_put(struct measuring *measuring, const Etcdserverpb__PutRequest *request)
{
    if (request->prev_kv) measure_previous(measuring, request->key, (ProtobufCBinaryData){0});
    note_put(measuring, request);
}

static void measure_delete(struct measuring *measuring, const Etcdserverpb__DeleteRangeRequest *request)
{
    if (request->prev_kv) measure_previous(measuring, request->key, request->range_end);
    note_delete(measuring, request);
}

static void measure_branch(struct measuring *measuring, const Etcdserverpb__TxnRequest *request)
{
    bool succeeded = kv_path_next(&measuring->path);
    Etcdserverpb__RequestOp *const *operations = succeeded ? request->success : request->failure;
    size_t count = succeeded ? request->n_success : request->n_failure;
    for (size_t i = 0; i < count && !kv_measure_is_over(measuring->measure); i++) {
        switch (operations[i]->request_case) {
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
            measure_range(measuring, operations[i]->request_range);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
            measure_put(measuring, operations[i]->request_put);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
            measure_delete(measuring, operations[i]->request_delete_range);
            break;
        default:
            measure_branch(measuring, operations[i]->request_txn);
            break;
        }
    }
}

void kv_measure_delete(struct kv *kv, const Etcdserverpb__DeleteRangeRequest *request,
                       struct kv_measure *measure)
{
    struct measuring measuring = {.kv = kv, .measure = measure};
    if (request->prev_kv) measure_previous(&measuring, request->key, request->range_end);
}

void kv_measure_txn(struct kv *kv, const Etcdserverpb__TxnRequest *request, struct kv_measure *measure)
{
    struct measuring measuring = {.kv = kv, .measure = measure, .arena = arena_new()};
    enum api_error status = API_OK;
    if (call_succeeds(kv_txn_decide(kv, request, &measuring.path, &status)) && status == API_OK)
        measure_branch(&measuring, request);
    measuring_deinit(&measuring);
}
