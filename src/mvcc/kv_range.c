#include "backend/backend.h"
#include "base/arena.h"
#include "base/error_combine.h"
#include "base/memory.h"
#include "base/number.h"
#include "mvcc/kv_state.h"
#include "mvcc/store_state.h"

#include <assert.h>
#include <stdlib.h>

/* A key of a sorted range. It outlives its step, so it has a copy of what it needs from the store. */
struct item {
    struct mvcc_entry entry; /* the key is kept only for keys_only */
    struct bytes row;        /* the encoded KeyValue, if it was read already */
    struct bytes value;      /* points into row */
    int64_t lease;           /* for keys_only */
    uint64_t place;          /* position in key order; equal entries keep this order */
    uint8_t *copy;           /* the memory of the key and the row, unless they are in the arena */
};

/* Walks the keys of the span, at one revision. If the result is in key order, up or down, keys are written at once.
 * Otherwise the best `limit` of them are kept in a heap, with the worst on top, where a better key replaces it. A heap
 * sort follows, so that no single slice has to sort all of them. */
enum phase { PHASE_WALK, PHASE_SORT, PHASE_WRITE_SORTED, PHASE_DONE };

struct kv_range_job {
    struct kv *kv;
    const Etcdserverpb__RangeRequest *request;
    int64_t at;
    enum phase phase;

    struct mvcc_span span;
    struct buf single_end; /* upper bound of the span if it is a single key */
    struct buf last_key;   /* where the last step has stopped; if there was one, the span is cut here */
    bool is_backward;

    uint64_t limit; /* number of keys to write; UINT64_MAX: no limit */
    bool filtered;
    bool sorted;         /* by something other than the key */
    bool gather_limited; /* the limit applies before sorting */
    bool only_wants;     /* see kv_range_want */
    bool count_known;
    uint64_t count;
    uint64_t matched; /* live keys that pass the filters; exact only up to limit + 1 */
    uint64_t written;
    uint64_t looked_at;    /* keys and groups visited, in all phases */
    size_t compared_bytes; /* read or copied for sorting */

    struct item *items; /* first the heap, then those that are sorted */
    size_t heap_count, item_count, item_capacity;
    size_t copy_bytes;   /* of the items that are kept */
    struct arena *arena; /* for the copies if there is no limit, so that they are freed at once */

    struct buf out;          /* written, but not yet in `pieces` */
    struct blob_list pieces; /* used if in_slices is set */
    bool in_slices;          /* a step ends after SLICE_SIZE bytes */

    /* Large rows of this step. They bypass `out`, so that they are copied only once. */
    struct backend_splice *splices;
    size_t splice_count, splice_bytes;
    struct backend_copy **later; /* NULL: the job fills its pieces itself */

    bool only_measures;
    uint64_t measured, measured_keys; /* bytes and keys that were counted instead of written */
    const struct kv_overlay *overlay; /* NULL: the job sees the store as it is */
    size_t first_put, end_put;        /* the overlay's puts that the walk has yet to take */
};

enum {
    SLICE_SIZE = 128 * 1024,          /* a slice ends early when it has copied this much */
    LATER_SLICE_SIZE = 2 * SLICE_SIZE /* or this much, if another thread fills its pieces */
};
enum {
    SPLICED_ROW_MIN = 512,
    SPLICES_MAX = LATER_SLICE_SIZE / SPLICED_ROW_MIN,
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
    default:
        return bytes_compare(a->value, b->value);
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
    if (job->heap_count == job->item_capacity) {
        size_t old_size = job->item_capacity * sizeof(*item);
        job->item_capacity = job->item_capacity == 0 ? 1 : job->item_capacity * 2;
        job->items = mem_resize(job->items, old_size, job->item_capacity * sizeof(*item));
    }
    size_t at = job->heap_count++;
    while (at > 0 && item_before(job, &job->items[(at - 1) / 2], item)) {
        job->items[at] = job->items[(at - 1) / 2];
        at = (at - 1) / 2;
    }
    job->items[at] = *item;
    job->item_count = job->heap_count;
}

/* Moves the worst item to the place just behind the heap, and returns it. */
static struct item *heap_pop(struct kv_range_job *job)
{
    assert(job->heap_count > 0);
    struct item *heap = job->items, worst = heap[0], last = heap[--job->heap_count];
    size_t at = 0;
    for (;;) {
        size_t child = 2 * at + 1;
        if (child >= job->heap_count) break;
        if (child + 1 < job->heap_count && item_before(job, &heap[child], &heap[child + 1])) child++;
        if (!item_before(job, &last, &heap[child])) break;
        heap[at] = heap[child];
        at = child;
    }
    heap[at] = last;
    heap[job->heap_count] = worst;
    return &heap[job->heap_count];
}

/* Whether the item belongs to the result, as far as the walk has come. */
static bool is_among_best(const struct kv_range_job *job, const struct item *item)
{
    return job->heap_count < job->limit || item_before(job, item, &job->items[0]);
}

static void item_copy(struct kv_range_job *job, struct item *item)
{
    if (!job->request->keys_only) item->entry.key = BYTES_EMPTY;
    size_t size = item->row.size + item->entry.key.size;
    if (size == 0) return;

    if (job->arena == NULL) item->copy = mem_alloc(size);
    uint8_t *copy = job->arena == NULL ? item->copy : arena_alloc(job->arena, size);
    bytes_copy(copy, item->row);
    bytes_copy(copy + item->row.size, item->entry.key);
    job->copy_bytes += size;

    if (item->value.size > 0) item->value.data = copy + (item->value.data - item->row.data);
    if (item->row.size > 0) item->row.data = copy;
    item->entry.key.data = copy + item->row.size;
}

static void item_deinit(struct kv_range_job *job, struct item *item)
{
    job->copy_bytes -= item->row.size + item->entry.key.size;
    free(item->copy);
}

/* ---- writing keys ---- */

static size_t response_size(const struct kv_range_job *job)
{
    return job->pieces.size + job->out.size + job->splice_bytes + job->measured;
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
    wire_length_prefix(&job->out, RANGE_KVS, row.size);

    if (job->splices == NULL) job->splices = mem_alloc(SPLICES_MAX * sizeof(*job->splices));
    assert(job->splice_count < SPLICES_MAX);
    job->splices[job->splice_count++] = (struct backend_splice){job->out.size, row, entry->checksum};
    job->splice_bytes += row.size;
    return NULL;
}

static void write_parsed(struct buf *out, const struct mvcc_key_value *key_value)
{
    size_t size = mvcc_key_value_size(key_value);
    wire_length_prefix(out, RANGE_KVS, size);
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

/* The overlay's put for which an entry was made up (take_puts), or NULL for an entry of the index. */
static const struct mvcc_key_value *put_of(const struct kv_range_job *job, const struct mvcc_entry *entry)
{
    return job->overlay != NULL && entry->modified.main > job->at ? job->overlay->puts[entry->modified.sub]
                                                                  : NULL;
}

/* The index has everything but the lease. For the newest revision of a key that is in memory, too. */
static struct error *find_lease(const struct kv_range_job *job, const struct mvcc_entry *entry,
                                int64_t *lease)
{
    const struct mvcc_leases *leases = mvcc_leases(job->kv->store);
    if (job->only_wants) return NULL;
    if (put_of(job, entry) != NULL) {
        *lease = put_of(job, entry)->lease;
        return NULL;
    }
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

static struct mvcc_key_value without_value(const struct item *item)
{
    return (struct mvcc_key_value){.key = item->entry.key,
                                   .created = item->entry.created,
                                   .modified = item->entry.modified.main,
                                   .version = item->entry.version,
                                   .lease = item->lease};
}

static struct error *measure_item(struct kv_range_job *job, const struct item *item)
{
    const struct mvcc_key_value bare = without_value(item);
    const struct mvcc_key_value *parsed = job->request->keys_only ? &bare : put_of(job, &item->entry);
    struct bytes row = item->row;
    if (parsed == NULL && row.data == NULL) {
        /* A job that cannot wait goes on, so that one fetch brings all its pages. */
        if (!job->in_slices && !mvcc_want(job->kv->store, &item->entry)) return NULL;
        TRY(mvcc_read(job->kv->store, &item->entry, &row));
    }
    job->measured_keys++;
    job->measured +=
        wire_bytes_field_size(RANGE_KVS, parsed != NULL ? mvcc_key_value_size(parsed) : row.size);
    return NULL;
}

static struct error *write_item(struct kv_range_job *job, const struct item *item)
{
    if (job->only_wants) {
        mvcc_want(job->kv->store, &item->entry);
    } else if (job->only_measures) {
        TRY(measure_item(job, item));
    } else if (job->request->keys_only) {
        const struct mvcc_key_value bare = without_value(item);
        write_parsed(&job->out, &bare);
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

static inline bool passes(const struct kv_range_job *job, const struct mvcc_entry *entry)
{
    const Etcdserverpb__RangeRequest *request = job->request;
    if (!job->filtered) return true;
    return within(entry->modified.main, request->min_mod_revision, request->max_mod_revision) &&
           within(entry->created, request->min_create_revision, request->max_create_revision);
}

static uint64_t next_place(const struct kv_range_job *job)
{
    return job->is_backward ? UINT64_MAX - job->matched : job->matched;
}

static struct error *gather(struct kv_range_job *job, const struct mvcc_entry *entry)
{
    struct item item = {.entry = *entry, .place = next_place(job)};
    bool by_value = job->request->sort_target == SORT_TARGET(VALUE);
    if (by_value && put_of(job, entry) != NULL) {
        item.row = item.value = put_of(job, entry)->value;
    } else if (by_value) {
        struct mvcc_key_value key_value;
        TRY(mvcc_read(job->kv->store, entry, &item.row));
        TRY(parse_row(entry, item.row, &key_value));
        item.value = key_value.value;
    }
    job->compared_bytes += entry->key.size + item.row.size;
    if (!is_among_best(job, &item)) return NULL;

    if (job->request->keys_only) TRY(find_lease(job, entry, &item.lease));
    if (job->heap_count == job->limit) item_deinit(job, heap_pop(job));
    item_copy(job, &item);
    heap_push(job, &item);
    return NULL;
}

/* Handles a live key, whose row may have been read ahead. After an error, the key has not been counted. */
static struct error *take_entry(struct kv_range_job *job, const struct mvcc_entry *entry, struct bytes row)
{
    if (!job->request->count_only && passes(job, entry)) {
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

/* The number of bytes copied or compared so far. */
static size_t bytes_taken(const struct kv_range_job *job)
{
    return response_size(job) + job->compared_bytes;
}

static bool slice_is_large(const struct kv_range_job *job, size_t before)
{
    bool copies_later = job->later != NULL && job->splice_count > 0 && job->pieces.size < LATER_BYTES_MAX;
    return job->in_slices && bytes_taken(job) >= before + (copies_later ? LATER_SLICE_SIZE : SLICE_SIZE);
}

/* Whether the remaining keys can change nothing but the count. */
static bool only_counts(const struct kv_range_job *job)
{
    if (job->request->count_only) return true;
    return (!job->sorted || job->gather_limited) && job->matched > job->limit;
}

/* Whether the remaining keys cannot change the response. */
static bool walked_enough(const struct kv_range_job *job)
{
    return job->count_known && only_counts(job);
}

static bool some_may_pass(const Etcdserverpb__RangeRequest *request, const struct mvcc_group *group)
{
    bool by_modified = within(group->most.modified, request->min_mod_revision, 0) &&
                       within(group->least.modified, 0, request->max_mod_revision);
    bool by_created = within(group->most.created, request->min_create_revision, 0) &&
                      within(group->least.created, 0, request->max_create_revision);
    return group->live > 0 && by_modified && by_created;
}

/* Whether a key of the group may change more than the count. */
static bool group_matters(const struct kv_range_job *job, const struct mvcc_group *group)
{
    if (only_counts(job) || !some_may_pass(job->request, group)) return false;
    if (job->matched <= job->limit || job->request->sort_target == SORT_TARGET(VALUE)) return true;

    struct mvcc_numbers best = job->request->sort_order == SORT_ORDER(DESCEND) ? group->most : group->least;
    const struct mvcc_entry entry = {.created = best.created,
                                     .modified.main = best.modified,
                                     .version = best.version};
    return is_among_best(job, &(const struct item){.entry = entry, .place = next_place(job)});
}

/* Counts the next group of keys and moves past it, if that is all it needs. */
static bool skip_group(struct kv_range_job *job, struct mvcc_index_cursor *cursor, struct bytes *last_key)
{
    struct mvcc_group group;
    bool is_choosy = job->filtered || job->request->count_only || job->matched > job->limit;
    if (job->overlay != NULL) return false; /* the bounds of a group know nothing of it */
    if (!is_choosy || !mvcc_index_peek_group(*cursor, &job->span, job->at, &group)) return false;
    if (group_matters(job, &group)) return false;

    if (!job->count_known) job->count += group.live;
    *cursor = group.after;
    *last_key = group.last_key;
    return true;
}

/* Cuts off the part of the span that has been walked. `is_done`: that includes `key`. */
static void stop_at(struct kv_range_job *job, struct bytes key, bool is_done)
{
    bool cuts_above_key = job->is_backward ? !is_done : is_done;
    buf_clear(&job->last_key);
    buf_append_bytes(&job->last_key, key);
    if (cuts_above_key) buf_append_byte(&job->last_key, 0);

    if (job->is_backward)
        job->span = (struct mvcc_span){.from = job->span.from, .to = buf_bytes(&job->last_key)};
    else
        job->span.from = buf_bytes(&job->last_key);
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
        if (alive < 0 || mvcc_index_has_left(&ahead->cursor, &job->span, entry->key)) break;
        ahead->keys[ahead->count].is_alive = alive > 0;
        ahead->keys[ahead->count].row = (struct bytes){NULL, 0};
        bool is_deleted = job->overlay != NULL && key_set_has(&job->overlay->deleted, entry->key);
        if (alive > 0 && !is_deleted && writes_rows && job->matched + wanted < job->limit &&
            passes(job, entry)) {
            places[wanted] = ahead->count;
            revisions[wanted++] = entry->modified;
        }
    }

    if (wanted > 0) mvcc_read_many(job->kv->store, revisions, wanted, rows);
    for (size_t i = 0; i < wanted; i++) ahead->keys[places[i]].row = rows[i];
    return ahead->count > 0;
}

/* Takes the overlay's puts that the walk meets up to and including `key`, or all the rest if that is NULL. Sets
 * *is_replaced if one of them has that key. */
static struct error *take_puts(struct kv_range_job *job, const struct bytes *key, bool *is_replaced)
{
    while (job->first_put < job->end_put && !walked_enough(job)) {
        size_t place = job->is_backward ? job->end_put - 1 : job->first_put;
        const struct mvcc_key_value *put = job->overlay->puts[place];
        int order = key == NULL ? 0 : bytes_compare(put->key, *key);
        if (job->is_backward ? order < 0 : order > 0) break;
        *is_replaced = order == 0;

        const struct mvcc_entry entry = {.key = put->key,
                                         .modified = {put->modified, (int64_t)place},
                                         .created = put->created,
                                         .version = put->version};
        TRY(take_entry(job, &entry, (struct bytes){NULL, 0}));
        job->looked_at++;
        if (job->is_backward)
            job->end_put--;
        else
            job->first_put++;
    }
    return NULL;
}

/* Lets the overlay go first. Sets *is_hidden if it has replaced or deleted this key of the index. */
static struct error *pass_overlay(struct kv_range_job *job, struct read_ahead *ahead, struct bytes key,
                                  bool *is_hidden)
{
    TRY(take_puts(job, &key, is_hidden));
    if (!key_set_skip(&job->overlay->deleted, key, mvcc_index(job->kv->store), &ahead->cursor)) return NULL;
    ahead->next = ahead->count;
    *is_hidden = true;
    return NULL;
}

/* Handles the next key that was read ahead, and sets *key to it. */
static struct error *take_next(struct kv_range_job *job, struct read_ahead *ahead, struct bytes *key)
{
    size_t i = ahead->next++;
    *key = ahead->keys[i].entry.key;
    bool is_hidden = false;
    if (job->overlay != NULL) TRY(pass_overlay(job, ahead, *key, &is_hidden));
    if (is_hidden || !ahead->keys[i].is_alive) return NULL;

    struct error *error = take_entry(job, &ahead->keys[i].entry, ahead->keys[i].row);
    if (error == NULL) return close_full_piece(job);
    stop_at(job, *key, false);
    return error;
}

static struct error *walk(struct kv_range_job *job, size_t max_keys)
{
    const struct mvcc_index *index = mvcc_index(job->kv->store);
    struct read_ahead ahead = {.cursor = job->is_backward ? mvcc_index_seek_end(index, &job->span)
                                                          : mvcc_index_seek(index, job->span.from, false)};
    size_t before = bytes_taken(job);
    struct bytes key = BYTES_EMPTY;

    for (size_t i = 0; !walked_enough(job); i++) {
        if (i == max_keys || slice_is_large(job, before)) {
            stop_at(job, key, true);
            return NULL;
        }
        job->looked_at++;
        if (ahead.next == ahead.count) {
            if (skip_group(job, &ahead.cursor, &key)) continue;
            if (!read_ahead(job, &ahead)) break;
        }
        TRY(take_next(job, &ahead, &key));
    }
    if (job->overlay != NULL) TRY(take_puts(job, NULL, &(bool){false}));
    job->phase = job->sorted ? PHASE_SORT : PHASE_DONE;
    return NULL;
}

static void sort(struct kv_range_job *job, size_t max_keys)
{
    for (; max_keys > 0 && job->heap_count > 1; max_keys--) {
        job->looked_at++;
        heap_pop(job);
    }
    if (job->heap_count <= 1) job->phase = PHASE_WRITE_SORTED;
}

static struct error *write_sorted(struct kv_range_job *job, size_t max_keys)
{
    size_t before = bytes_taken(job);
    for (; max_keys > 0 && job->written < job->item_count && !slice_is_large(job, before); max_keys--) {
        job->looked_at++;
        TRY(write_item(job, &job->items[job->written]));
        TRY(close_full_piece(job));
    }
    if (job->written == job->item_count) job->phase = PHASE_DONE;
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

    bool by_revision =
        request->sort_target == SORT_TARGET(CREATE) || request->sort_target == SORT_TARGET(MOD);
    bool by_content =
        request->sort_target == SORT_TARGET(VERSION) || request->sort_target == SORT_TARGET(VALUE);
    job->sorted = !request->count_only && (by_revision || by_content);
    /* The keys of locks and queues grow with time. If the best come first, the others can be skipped in groups. */
    job->is_backward = request->sort_order == SORT_ORDER(DESCEND) && !by_content;

    /* etcd applies the limit to the scan if that cannot change the result. By mistake it also does so here,
     * where it does: it takes the first keys in key order and sorts only these. */
    job->gather_limited =
        request->sort_order == SORT_ORDER(NONE) && !job->filtered && job->limit != UINT64_MAX;
    if (job->sorted && job->limit == UINT64_MAX) job->arena = arena_new();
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
    for (size_t i = 0; job->arena == NULL && job->copy_bytes > 0; i++) item_deinit(job, &job->items[i]);
    arena_free(job->arena);
    mem_release(job->items, job->item_capacity * sizeof(*job->items));
}

static struct error *job_step(struct kv_range_job *job, size_t max_keys)
{
    if (job->phase == PHASE_WALK) return walk(job, max_keys);
    if (job->phase == PHASE_SORT) sort(job, max_keys);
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

void kv_range_only_measure(struct kv_range_job *job)
{
    job->only_measures = job->count_known = true;
    if (job->limit == UINT64_MAX) job->sorted = false; /* the order does not change the size */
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
                                .response_bytes = response_size(job),
                                .bytes = response_size(job) - job->measured + job->copy_bytes +
                                         job->item_capacity * sizeof(*job->items)};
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
    kv->search_work += job.looked_at + job.compared_bytes / MVCC_WORK_BYTES;
    job_deinit(&job);
    return error;
}

void kv_range_want(struct kv *kv, const Etcdserverpb__RangeRequest *request, int64_t at,
                   const struct key_set *deleted)
{
    struct kv_overlay overlay = {0};
    if (deleted != NULL) overlay.deleted = *deleted;
    Etcdserverpb__RangeRequest without_values = *request;
    struct kv_range_job job;
    without_values.keys_only = true;
    job_init(&job, kv, &without_values, at, mvcc_revision(kv->store));
    job.only_wants = job.count_known = true;
    if (overlay.deleted.count > 0) job.overlay = &overlay;
    while (job.phase != PHASE_DONE && call_succeeds(job_step(&job, SIZE_MAX))) continue;
    job_deinit(&job);
}

static void set_overlay(struct kv_range_job *job, const struct kv_overlay *overlay)
{
    job->first_put = kv_overlay_place(overlay, job->span.from);
    job->end_put = job->span.open ? overlay->put_count : kv_overlay_place(overlay, job->span.to);
    if (job->first_put < job->end_put || overlay->deleted.count > 0) job->overlay = overlay;
}

void kv_range_measure(struct kv *kv, const Etcdserverpb__RangeRequest *request,
                      const struct kv_overlay *overlay, struct kv_measure *measure)
{
    enum { KEYS_PER_STEP = 256 };
    const struct kv_measure before = *measure;
    int64_t current = mvcc_revision(kv->store);
    struct kv_range_job job;
    job_init(&job, kv, request, request->revision > 0 ? request->revision : current, current);
    kv_range_only_measure(&job);
    if (overlay != NULL) set_overlay(&job, overlay);

    bool is_readable = true;
    while (is_readable && job.phase != PHASE_DONE && !kv_measure_is_over(measure)) {
        is_readable = call_succeeds(job_step(&job, KEYS_PER_STEP));
        measure->bytes = before.bytes + job.measured;
        measure->keys = before.keys + job.measured_keys;
        measure->work = before.work + job.looked_at + job.compared_bytes / MVCC_WORK_BYTES;
    }
    job_deinit(&job);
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
