#include "backend/backend.h"
#include "base/arena.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "base/number.h"
#include "mvcc/kv_state.h"
#include "mvcc/store_state.h"

#include <assert.h>
#include <stdlib.h>

/* An entry in the heap of a sorted range. */
struct item {
    struct mvcc_entry entry; /* the key is in the arena */
    struct bytes row;        /* the encoded KeyValue, if it was read already; the heap has it in the arena */
    struct bytes value;      /* points into row */
    int64_t lease;           /* for keys_only */
    uint64_t place;          /* position in key order; equal entries keep this order */
};

/* Walks the keys of the span in order, at one revision. If the result is in key order, keys are written at
 * once. Otherwise they are collected in a heap and written from its top, so that no single slice has to sort
 * all of them. */
enum phase { PHASE_WALK, PHASE_WRITE_SORTED, PHASE_DONE };

struct kv_range_job {
    struct kv *kv;
    const Etcdserverpb__RangeRequest *request;
    int64_t at;
    enum phase phase;

    struct mvcc_span span;
    struct buf single_end; /* upper bound of the span if it is a single key */
    struct buf last_key;   /* where the last step has stopped; if there was one, the span begins here */
    bool is_last_done;     /* that key was handled */

    uint64_t limit; /* number of keys to write; UINT64_MAX: no limit */
    bool filtered;
    bool sorted;
    bool gather_limited; /* the limit applies before sorting */
    bool count_known;
    uint64_t count;
    uint64_t matched; /* live keys that pass the filters */
    uint64_t written;
    uint64_t looked_at; /* keys visited, in all phases */

    struct item *heap;
    size_t heap_count;
    size_t heap_capacity;
    struct arena *arena;

    struct buf out;          /* written, but not yet in `pieces` */
    struct blob_list pieces; /* used if in_slices is set */
    bool in_slices;          /* a step ends after SLICE_SIZE bytes */

    /* Large rows of this step. They bypass `out`, so that they are copied only once. */
    struct backend_splice *splices;
    size_t splice_count, splice_bytes;
    struct backend_copy **later; /* NULL: the job fills its pieces itself */
};

enum { SLICE_SIZE = 128 * 1024 }; /* a slice ends early when it has copied this much */
enum {
    SPLICED_ROW_MIN = 512,
    SPLICES_MAX = SLICE_SIZE / SPLICED_ROW_MIN,
    SPLICED_FROM = 8 * 1024,   /* smaller responses stay in one piece */
    LATER_BYTES_MAX = 4 << 20, /* of a response; whoever fills the pieces does it in one go */
};

enum api_error kv_error_of(enum mvcc_status status)
{
    static const enum api_error errors[] = {
        [MVCC_OK] = API_OK,
        [MVCC_COMPACTED] = API_ERROR_COMPACTED,
        [MVCC_FUTURE_REVISION] = API_ERROR_FUTURE_REVISION,
    };
    return errors[status];
}

/* ---- order ---- */

#define SORT_TARGET(name) ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__##name
#define SORT_ORDER(name)  ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__##name

static int compare_target(const struct kv_range_job *job, const struct item *a, const struct item *b)
{
    switch (job->request->sort_target) {
    case SORT_TARGET(VERSION):
        return compare_int64(a->entry.version, b->entry.version);
    case SORT_TARGET(CREATE):
        return compare_int64(a->entry.created, b->entry.created);
    case SORT_TARGET(MOD):
        return compare_int64(a->entry.modified.main, b->entry.modified.main);
    case SORT_TARGET(VALUE):
        return bytes_compare(a->value, b->value);
    default:
        return bytes_compare(a->entry.key, b->entry.key);
    }
}

static bool item_before(const struct kv_range_job *job, const struct item *a, const struct item *b)
{
    int order = compare_target(job, a, b);
    if (job->request->sort_order == SORT_ORDER(DESCEND)) order = -order;
    return order != 0 ? order < 0 : a->place < b->place;
}

static void heap_push(struct kv_range_job *job, const struct item *item)
{
    if (job->heap_count == job->heap_capacity) {
        size_t old_size = job->heap_capacity * sizeof(*item);
        job->heap_capacity = job->heap_capacity == 0 ? 64 : job->heap_capacity * 2;
        job->heap = mem_resize(job->heap, old_size, job->heap_capacity * sizeof(*item));
    }
    size_t at = job->heap_count++;
    while (at > 0 && item_before(job, item, &job->heap[(at - 1) / 2])) {
        job->heap[at] = job->heap[(at - 1) / 2];
        at = (at - 1) / 2;
    }
    job->heap[at] = *item;
}

static void heap_pop(struct kv_range_job *job)
{
    assert(job->heap_count > 0);
    struct item last = job->heap[--job->heap_count];
    size_t at = 0;
    for (;;) {
        size_t child = 2 * at + 1;
        if (child >= job->heap_count) break;
        if (child + 1 < job->heap_count && item_before(job, &job->heap[child + 1], &job->heap[child]))
            child++;
        if (!item_before(job, &job->heap[child], &last)) break;
        job->heap[at] = job->heap[child];
        at = child;
    }
    if (job->heap_count > 0) job->heap[at] = last;
}

/* ---- writing keys ---- */

static size_t response_size(const struct kv_range_job *job)
{
    return job->pieces.size + job->out.size + job->splice_bytes;
}

static void close_frame(struct kv_range_job *job)
{
    assert(job->splice_count == 0);
    if (job->out.size > 0) blob_list_add(&job->pieces, blob_from(buf_bytes(&job->out)));
    buf_clear(&job->out);
}

static struct error *close_piece(struct kv_range_job *job)
{
    struct backend_copy *at_once = NULL;
    bool is_long = job->later != NULL && response_size(job) > LATER_BYTES_MAX;
    /* A long job takes its copies back, and so lets go of their pages. */
    if (is_long) TRY(backend_copies_run_one(job->later));
    if (job->splice_count == 0) {
        close_frame(job);
        return NULL;
    }

    blob_list_add(&job->pieces,
                  backend_splice(job->kv->store->backend, buf_bytes(&job->out), job->splices,
                                 job->splice_count, job->later == NULL || is_long ? &at_once : job->later));
    job->splice_count = job->splice_bytes = 0;
    buf_clear(&job->out);
    return backend_copies_run(&at_once);
}

static struct error *close_full_piece(struct kv_range_job *job)
{
    return job->in_slices && job->out.size >= PIECE_SIZE ? close_piece(job) : NULL;
}

static bool is_spliced(const struct kv_range_job *job, struct bytes row)
{
    return job->in_slices && row.size >= SPLICED_ROW_MIN && response_size(job) >= SPLICED_FROM;
}

/* `row` was read ahead and is not checked yet, or its data is NULL. A spliced row is checked when it is copied. */
static struct error *write_row(struct kv_range_job *job, const struct mvcc_entry *entry, struct bytes row)
{
    bool is_usable = row.data != NULL && !entry->is_superseded;
    if (is_usable && !is_spliced(job, row)) is_usable = backend_checksum(row) == entry->checksum;
    if (!is_usable) TRY(mvcc_read(job->kv->store, entry, &row));
    if (entry->is_superseded || !is_spliced(job, row)) {
        wire_bytes_field(&job->out, RANGE_KVS, row);
        return NULL;
    }
    wire_tag(&job->out, RANGE_KVS, WIRE_LENGTH);
    wire_varint(&job->out, row.size);

    if (job->splices == NULL) job->splices = mem_alloc(SPLICES_MAX * sizeof(*job->splices));
    assert(job->splice_count < SPLICES_MAX);
    job->splices[job->splice_count++] = (struct backend_splice){job->out.size, row, entry->checksum};
    job->splice_bytes += row.size;
    return NULL;
}

static void write_parsed(struct buf *out, const struct mvcc_key_value *key_value)
{
    size_t size = mvcc_key_value_size(key_value);
    wire_tag(out, RANGE_KVS, WIRE_LENGTH);
    wire_varint(out, size);
    mvcc_key_value_put(buf_reserve(out, size), key_value);
    out->size += size;
}

static struct error *parse_row(const struct mvcc_entry *entry, struct bytes row,
                               struct mvcc_key_value *key_value)
{
    if (mvcc_key_value_parse(row, key_value)) return NULL;
    return error_new(ERROR_CORRUPT, "revision %lld.%lld is not a KeyValue", (long long)entry->modified.main,
                     (long long)entry->modified.sub);
}

/* The index has everything but the lease. For the newest revision of a key that is in memory, too. */
static struct error *find_lease(const struct kv_range_job *job, const struct mvcc_entry *entry,
                                int64_t *lease)
{
    const struct mvcc_leases *leases = mvcc_leases(job->kv->store);
    if (leases->lease_of != NULL && !entry->is_superseded) {
        *lease = leases->lease_of(leases->context, entry->key);
        return NULL;
    }
    struct bytes row;
    struct mvcc_key_value key_value;
    TRY(mvcc_read(job->kv->store, entry, &row));
    TRY(parse_row(entry, row, &key_value));
    *lease = key_value.lease;
    return NULL;
}

static struct error *write_item(struct kv_range_job *job, const struct item *item)
{
    if (job->request->keys_only) {
        write_parsed(&job->out, &(struct mvcc_key_value){.key = item->entry.key,
                                                         .created = item->entry.created,
                                                         .modified = item->entry.modified.main,
                                                         .version = item->entry.version,
                                                         .lease = item->lease});
    } else {
        TRY(write_row(job, &item->entry, item->row));
    }
    job->written++;
    return NULL;
}

static struct error *write_entry(struct kv_range_job *job, const struct mvcc_entry *entry, struct bytes row)
{
    struct item item = {.entry = *entry, .row = row};
    if (job->request->keys_only) TRY(find_lease(job, entry, &item.lease));
    return write_item(job, &item);
}

/* ---- walking ---- */

static bool within(int64_t number, int64_t least, int64_t most)
{
    return (least == 0 || number >= least) && (most == 0 || number <= most);
}

static bool passes(const Etcdserverpb__RangeRequest *request, const struct mvcc_entry *entry)
{
    return within(entry->modified.main, request->min_mod_revision, request->max_mod_revision) &&
           within(entry->created, request->min_create_revision, request->max_create_revision);
}

static struct error *gather(struct kv_range_job *job, const struct mvcc_entry *entry)
{
    struct item item = {.entry = *entry, .place = job->matched};
    if (job->request->keys_only) TRY(find_lease(job, entry, &item.lease));
    item.entry.key = arena_copy(job->arena, entry->key);
    if (job->request->sort_target == SORT_TARGET(VALUE)) {
        struct bytes row;
        struct mvcc_key_value key_value;
        TRY(mvcc_read(job->kv->store, entry, &row));
        item.row = arena_copy(job->arena, row);
        TRY(parse_row(entry, item.row, &key_value));
        item.value = key_value.value;
    }
    heap_push(job, &item);
    return NULL;
}

/* Handles a live key, whose row may have been read ahead. After an error, the key has not been counted. */
static struct error *take_entry(struct kv_range_job *job, const struct mvcc_entry *entry, struct bytes row)
{
    if (!job->request->count_only && passes(job->request, entry)) {
        if (job->sorted) {
            if (!job->gather_limited || job->matched <= job->limit) TRY(gather(job, entry));
        } else if (job->matched < job->limit) {
            TRY(write_entry(job, entry, row));
        }
        job->matched++;
    }
    if (!job->count_known) job->count++;
    return NULL;
}

/* The number of bytes copied so far. */
static size_t bytes_taken(const struct kv_range_job *job)
{
    return response_size(job) + (job->sorted ? arena_footprint(job->arena) : 0);
}

static bool slice_is_large(const struct kv_range_job *job, size_t before)
{
    return job->in_slices && bytes_taken(job) >= before + SLICE_SIZE;
}

/* Whether the remaining keys cannot change the response. */
static bool walked_enough(const struct kv_range_job *job)
{
    if (!job->count_known) return false;
    if (job->request->count_only) return true;
    return (!job->sorted || job->gather_limited) && job->matched > job->limit;
}

static void stop_at(struct kv_range_job *job, struct bytes key, bool is_done)
{
    buf_clear(&job->last_key);
    buf_append_bytes(&job->last_key, key);
    job->span.from = buf_bytes(&job->last_key);
    job->is_last_done = is_done;
}

/* The next keys of the span. They are read together, so that the waits for memory overlap. */
struct read_ahead {
    struct mvcc_index_cursor cursor;
    struct {
        struct mvcc_entry entry;
        bool is_alive;
        struct bytes row;
    } keys[MVCC_READ_MANY_MAX];
    size_t next, count;
};

/* Returns false at the end of the span. */
static bool read_ahead(const struct kv_range_job *job, struct read_ahead *ahead)
{
    struct mvcc_revision revisions[MVCC_READ_MANY_MAX];
    struct bytes rows[MVCC_READ_MANY_MAX];
    size_t places[MVCC_READ_MANY_MAX], wanted = 0;
    bool writes_rows = !job->sorted && !job->request->count_only && !job->request->keys_only;

    for (ahead->next = ahead->count = 0; ahead->count < MVCC_READ_MANY_MAX; ahead->count++) {
        struct mvcc_entry *entry = &ahead->keys[ahead->count].entry;
        int alive = mvcc_index_next(&ahead->cursor, job->at, entry);
        if (alive < 0 || (!job->span.open && bytes_compare(entry->key, job->span.to) >= 0)) break;
        ahead->keys[ahead->count].is_alive = alive > 0;
        ahead->keys[ahead->count].row = (struct bytes){NULL, 0};
        if (alive > 0 && writes_rows && job->matched + wanted < job->limit && passes(job->request, entry)) {
            places[wanted] = ahead->count;
            revisions[wanted++] = entry->modified;
        }
    }

    if (wanted > 0) mvcc_read_many(job->kv->store, revisions, wanted, rows);
    for (size_t i = 0; i < wanted; i++) ahead->keys[places[i]].row = rows[i];
    return ahead->count > 0;
}

static struct error *walk(struct kv_range_job *job, size_t max_keys)
{
    const struct mvcc_index *index = mvcc_index(job->kv->store);
    struct read_ahead ahead = {.cursor = mvcc_index_seek(index, job->span.from, job->is_last_done)};
    size_t before = bytes_taken(job);
    bool over = false;
    for (size_t i = 0; !over && !walked_enough(job); i++, ahead.next++) {
        job->looked_at++;
        if (ahead.next == ahead.count && !read_ahead(job, &ahead)) {
            job->phase = job->sorted ? PHASE_WRITE_SORTED : PHASE_DONE;
            return NULL;
        }
        const struct mvcc_entry *entry = &ahead.keys[ahead.next].entry;
        struct error *error =
            ahead.keys[ahead.next].is_alive ? take_entry(job, entry, ahead.keys[ahead.next].row) : NULL;
        if (error != NULL) {
            stop_at(job, entry->key, false);
            return error;
        }
        TRY(close_full_piece(job));
        over = i + 1 == max_keys || slice_is_large(job, before);
        if (over) stop_at(job, entry->key, true);
    }
    if (walked_enough(job)) job->phase = job->sorted ? PHASE_WRITE_SORTED : PHASE_DONE;
    return NULL;
}

static struct error *write_sorted(struct kv_range_job *job, size_t max_keys)
{
    size_t before = bytes_taken(job);
    for (; max_keys > 0 && job->heap_count > 0 && job->written < job->limit && !slice_is_large(job, before);
         max_keys--) {
        job->looked_at++;
        TRY(write_item(job, &job->heap[0]));
        heap_pop(job);
        TRY(close_full_piece(job));
    }
    if (job->heap_count == 0 || job->written == job->limit) job->phase = PHASE_DONE;
    return NULL;
}

/* ---- the job ---- */

static void job_init(struct kv_range_job *job, struct kv *kv, const Etcdserverpb__RangeRequest *request,
                     int64_t at, int64_t current)
{
    *job = (struct kv_range_job){.kv = kv, .request = request, .at = at};
    job->span =
        mvcc_span_of(message_bytes(request->key), message_bytes(request->range_end), &job->single_end);
    job->limit = request->limit > 0 ? (uint64_t)request->limit : UINT64_MAX;
    job->filtered = request->min_mod_revision != 0 || request->max_mod_revision != 0 ||
                    request->min_create_revision != 0 || request->max_create_revision != 0;
    job->sorted = !request->count_only &&
                  (request->sort_order == SORT_ORDER(DESCEND) || request->sort_target != SORT_TARGET(KEY));
    /* etcd applies the limit to the scan if that cannot change the result. By mistake it also does so here,
     * where it does: it takes the first keys in key order and sorts only these. */
    job->gather_limited =
        request->sort_order == SORT_ORDER(NONE) && !job->filtered && job->limit != UINT64_MAX;
    if (job->sorted) job->arena = arena_new();
    if (at == current) {
        job->count_known = true;
        job->count = mvcc_index_count(mvcc_index(kv->store), &job->span, at);
    }
}

static void job_deinit(struct kv_range_job *job)
{
    buf_deinit(&job->single_end);
    buf_deinit(&job->last_key);
    buf_deinit(&job->out);
    blob_list_deinit(&job->pieces);
    free(job->splices);
    arena_free(job->arena);
    mem_release(job->heap, job->heap_capacity * sizeof(*job->heap));
}

static struct error *job_step(struct kv_range_job *job, size_t max_keys)
{
    if (job->phase == PHASE_WALK) return walk(job, max_keys);
    if (job->phase == PHASE_WRITE_SORTED) return write_sorted(job, max_keys);
    return NULL;
}

static void write_end(struct buf *out, bool more, uint64_t count)
{
    if (more) wire_uint_field(out, RANGE_MORE, 1);
    wire_uint_field_nonzero(out, RANGE_COUNT, count);
}

static void job_end(struct kv_range_job *job)
{
    write_end(&job->out, !job->request->count_only && job->matched > job->limit, job->count);
}

struct kv_range_job *kv_range_begin_at(struct kv *kv, const Etcdserverpb__RangeRequest *request, int64_t at,
                                       int64_t current, const struct kv_header *header)
{
    struct kv_range_job *job = mem_alloc(sizeof(*job));
    job_init(job, kv, request, at, mvcc_revision(kv->store));
    job->in_slices = true;
    mvcc_pin(kv->store, at);
    kv_header_write(&job->out, header, current);
    return job;
}

struct kv_range_job *kv_range_begin(struct kv *kv, const Etcdserverpb__RangeRequest *request,
                                    const struct kv_header *header, enum api_error *status)
{
    int64_t at;
    *status = kv_error_of(mvcc_check_revision(kv->store, request->revision, &at));
    return *status == API_OK ? kv_range_begin_at(kv, request, at, mvcc_revision(kv->store), header) : NULL;
}

void kv_range_set_count(struct kv_range_job *job, uint64_t count)
{
    job->count_known = true;
    job->count = count;
}

void kv_range_copy_later(struct kv_range_job *job, struct backend_copy **later)
{
    job->later = later;
}

void kv_range_cut(struct kv_range_job *job)
{
    assert(!job->sorted);
    job->limit = job->written;
}

struct error *kv_range_step(struct kv_range_job *job, size_t max_keys, bool *done)
{
    assert(max_keys > 0);
    struct error *error = job_step(job, max_keys);
    /* The rows are only borrowed. Damage comes first, because the job would go on after ERROR_WOULD_BLOCK. */
    if (job->splice_count > 0) error = error_first(close_piece(job), error);
    *done = job->phase == PHASE_DONE;
    return error;
}

static uint64_t keys_found(const struct kv_range_job *job)
{
    return job->matched < job->limit ? job->matched : job->limit;
}

struct kv_progress kv_range_progress(const struct kv_range_job *job)
{
    return (struct kv_progress){.work = job->looked_at + bytes_taken(job) / MVCC_WORK_BYTES,
                                .keys = keys_found(job),
                                .bytes = response_size(job)};
}

uint64_t kv_range_finish(struct kv_range_job *job, struct blob_list *response)
{
    uint64_t written = job->written;
    if (response != NULL) {
        assert(job->phase == PHASE_DONE && response->count == 0);
        job_end(job);
        close_frame(job);
        *response = job->pieces;
        job->pieces = (struct blob_list){0};
    }
    mvcc_unpin(job->kv->store, job->at);
    job_deinit(job);
    free(job);
    return written;
}

void kv_range_cancel(struct kv_range_job *job, struct blob_list *pieces)
{
    blob_list_move(pieces, &job->pieces);
    kv_range_finish(job, NULL);
}

/* The most common read: a single key, without conditions on its revisions. */
static bool is_plain_get(const Etcdserverpb__RangeRequest *request)
{
    return request->range_end.len == 0 && !request->count_only && !request->keys_only &&
           request->min_mod_revision == 0 && request->max_mod_revision == 0 &&
           request->min_create_revision == 0 && request->max_create_revision == 0;
}

static struct error *get_append(struct kv *kv, const Etcdserverpb__RangeRequest *request, int64_t at,
                                struct buf *response, uint64_t *count)
{
    struct mvcc_entry entry;
    struct bytes row;
    bool found;
    TRY(mvcc_get(kv->store, message_bytes(request->key), at, &found, &entry, &row));
    *count = found ? 1 : 0;
    if (found) wire_bytes_field(response, RANGE_KVS, row);
    write_end(response, false, *count);
    return NULL;
}

struct error *kv_range_append(struct kv *kv, const Etcdserverpb__RangeRequest *request, int64_t at,
                              int64_t current, const struct kv_header *header, struct buf *response,
                              uint64_t *count)
{
    kv_header_write(response, header, current);
    if (is_plain_get(request)) return get_append(kv, request, at, response, count);
    struct kv_range_job job;
    job_init(&job, kv, request, at, current);
    job.out = *response; /* appends to the response directly */
    struct error *error = NULL;
    while (error == NULL && job.phase != PHASE_DONE) error = job_step(&job, SIZE_MAX);
    job_end(&job);
    *response = job.out;
    job.out = (struct buf){0};
    *count = keys_found(&job);
    kv->search_work += job.looked_at + (bytes_taken(&job) - job.out.size) / MVCC_WORK_BYTES;
    job_deinit(&job);
    return error;
}

struct error *kv_range(struct kv *kv, const Etcdserverpb__RangeRequest *request,
                       const struct kv_header *header, struct buf *response, uint64_t *count,
                       enum api_error *status)
{
    int64_t at;
    uint64_t written = 0;
    *status = kv_error_of(mvcc_check_revision(kv->store, request->revision, &at));
    struct error *error = NULL;
    if (*status == API_OK && response != NULL)
        error = kv_range_append(kv, request, at, mvcc_revision(kv->store), header, response, &written);
    if (count != NULL) *count = written;
    return error;
}
