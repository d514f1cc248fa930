#include "mvcc/usage_job.h"

#include "api/keys.h"
#include "api/message.h"
#include "api/usage.h"
#include "base/memory.h"
#include "mvcc/key_record.h"
#include "mvcc/store_state.h"

#include <stdlib.h>

/* The size in bytes of the value written at the revision main.sub. */
struct size {
    int64_t main;
    uint32_t sub, bytes;
};

/* The sizes of all rows, in the order of their revisions. */
struct size_table {
    bool is_used, is_complete;
    struct size *sizes;
    size_t count, capacity;
    struct mvcc_revision next;
    uint64_t work_end; /* the current step stops when job->work reaches this */
};

struct usage_job {
    struct size_table table;
    struct mvcc_store *store;
    struct usage_tally *tally;
    struct buf prefix;
    int64_t revision, since, compacted;
    uint64_t work;
    /* The next step resumes at version `next` of `key`. `usage` is the sum of that key's earlier versions. */
    struct buf key;
    struct mvcc_revision next;
    struct usage usage;
};

/* Whether to read all sizes into a table first. Looking up one row costs about as much as scanning eight. */
static bool is_worth_a_table(const struct mvcc_store *store, struct bytes prefix)
{
    enum { LOOKUP_COST = 8 };
    struct arena *arena = arena_new();
    struct bytes end = key_prefix_end(prefix, arena);
    const struct mvcc_span span = {prefix, end, key_is_open_end(end)};
    uint64_t keys = mvcc_index_count(store->index, &span, store->revision);
    arena_free(arena);
    return prefix.size == 0 || keys * LOOKUP_COST >= mvcc_index_revisions(store->index);
}

struct usage_job *usage_job_begin(struct mvcc_store *store, const Cetcdpb__UsageRequest *request,
                                  enum api_error *status)
{
    int64_t revision, compacted = mvcc_compact_revision(store), since = compacted > 1 ? compacted : 1;
    *status = kv_error_of(mvcc_check_revision(store, request->revision, &revision));
    if (*status == API_OK && request->since > 0)
        *status = kv_error_of(mvcc_check_revision(store, request->since, &since));
    if (*status == API_OK && since > revision) *status = kv_error_of(MVCC_FUTURE_REVISION);
    if (*status != API_OK) return NULL;

    struct usage_job *job = mem_alloc(sizeof(*job));
    *job = (struct usage_job){.store = store,
                              .tally = usage_tally_new(request),
                              .revision = revision,
                              .since = since,
                              .compacted = compacted};
    buf_append_bytes(&job->prefix, message_bytes(request->prefix));
    buf_append_bytes(&job->key, message_bytes(request->prefix));

    job->table.is_used = !store->has_size_table && is_worth_a_table(store, buf_bytes(&job->prefix));
    store->has_size_table |= job->table.is_used;
    mvcc_pin(store, compacted);
    return job;
}

/* Adds a row's size to the table. A malformed row is skipped here, and reported by read_value_size. */
static bool note_size(void *context, const struct mvcc_row *row)
{
    enum { CAPACITY_FIRST = 1024 };
    struct usage_job *job = context;
    struct size_table *table = &job->table;
    struct mvcc_key_value parsed;
    if (table->count == table->capacity) {
        size_t capacity = table->capacity == 0 ? CAPACITY_FIRST : 2 * table->capacity;
        table->sizes =
            mem_resize(table->sizes, table->capacity * sizeof(struct size), capacity * sizeof(struct size));
        table->capacity = capacity;
    }

    if (!row->deleted && mvcc_key_value_parse(row->key_value, &parsed))
        table->sizes[table->count++] =
            (struct size){row->revision.main, (uint32_t)row->revision.sub, (uint32_t)parsed.value.size};
    table->next = (struct mvcc_revision){row->revision.main, row->revision.sub + 1};
    job->work++;
    return job->work < table->work_end;
}

static struct error *fill_table(struct usage_job *job, uint64_t work_end)
{
    job->table.work_end = work_end;
    TRY(mvcc_scan(job->store, job->table.next, job->revision, note_size, job));
    job->table.is_complete = job->work < work_end;
    return NULL;
}

static int compare_size(const void *revision, const void *element)
{
    const struct size *size = element;
    return mvcc_revision_compare(*(const struct mvcc_revision *)revision,
                                 (struct mvcc_revision){size->main, size->sub});
}

static struct error *read_value_size(const struct usage_job *job, const struct key_record *record,
                                     struct mvcc_revision revision, size_t *size)
{
    const struct size_table *table = &job->table;
    const struct size *known =
        table->count == 0 ? NULL
                          : bsearch(&revision, table->sizes, table->count, sizeof(*known), compare_size);
    if (known != NULL) {
        *size = known->bytes;
        return NULL;
    }

    struct bytes row;
    struct mvcc_key_value parsed;
    const struct mvcc_entry entry = {.modified = revision,
                                     .is_superseded =
                                         mvcc_revision_compare(revision, key_record_newest(record)) < 0,
                                     .checksum = record->checksum};
    TRY(mvcc_read(job->store, &entry, &row));
    if (!mvcc_key_value_parse(row, &parsed))
        return error_new(ERROR_CORRUPT, "the row of revision %lld.%lld is malformed",
                         (long long)revision.main, (long long)revision.sub);
    *size = parsed.value.size;
    return NULL;
}

/* Returns the position of the key's first version that is not counted yet. Versions that a running compaction will
 * remove are skipped, so that the sums do not depend on its progress. */
static uint32_t first_uncounted(const struct usage_job *job, const struct key_past *past, uint32_t end)
{
    uint32_t first;
    key_past_kept(past, job->compacted, &first);
    while (first < end) {
        uint32_t middle = first + (end - first) / 2;
        if (mvcc_revision_compare(key_moment_revision(&past->moments[middle]), job->next) < 0)
            first = middle + 1;
        else
            end = middle;
    }
    return first;
}

/* Counts versions of a key until job->work reaches `work_end`. Sets *done if none is left. */
static struct error *count_versions(struct usage_job *job, const struct key_record *record, uint64_t work_end,
                                    bool *done)
{
    struct key_past past;
    key_record_past(record, &past);
    uint32_t end = key_past_until(&past, job->revision), since = key_past_until(&past, job->since);
    size_t key_size = key_record_key(record).size;

    for (uint32_t i = first_uncounted(job, &past, end); i < end; i++, job->work++) {
        bool is_put = !key_moment_tombstone(&past.moments[i]);
        size_t value_size = 0;
        job->next = key_moment_revision(&past.moments[i]);
        if (job->work >= work_end) return NULL;
        if (is_put) TRY(read_value_size(job, record, job->next, &value_size));
        if (is_put && i + 1 == since) job->usage.bytes_before = key_size + value_size;
        if (is_put && i + 1 == end) {
            job->usage.keys = 1;
            job->usage.bytes = key_size + value_size;
            job->usage.value_bytes = value_size;
        } else {
            job->usage.history++;
            job->usage.history_bytes += key_size + value_size;
        }
    }

    *done = true;
    return NULL;
}

struct error *usage_job_step(struct usage_job *job, size_t max_rows, bool *done)
{
    struct mvcc_index_cursor cursor = mvcc_index_seek(mvcc_index(job->store), buf_bytes(&job->key), false);
    uint64_t work_end = job->work + max_rows;
    *done = false;
    if (job->table.is_used && !job->table.is_complete) TRY(fill_table(job, work_end));
    if (job->work >= work_end) return NULL;

    for (;;) {
        const struct key_record *record = mvcc_index_next_record(&cursor);
        if (record == NULL || !bytes_starts_with(key_record_key(record), buf_bytes(&job->prefix))) break;
        struct bytes key = key_record_key(record);
        bool is_counted = false;
        struct error *error =
            job->work < work_end ? count_versions(job, record, work_end, &is_counted) : NULL;
        if (!is_counted) {
            buf_clear(&job->key);
            buf_append_bytes(&job->key, key);
            return error;
        }
        if (usage_size(&job->usage) > 0)
            usage_tally_add(job->tally, key, &job->usage);
        else
            job->work++;
        job->usage = (struct usage){0};
        job->next = (struct mvcc_revision){0};
    }

    *done = true;
    return NULL;
}

uint64_t usage_job_work(const struct usage_job *job)
{
    return job->work;
}

void usage_job_finish(struct usage_job *job, const struct kv_header *header, struct buf *response)
{
    if (response != NULL) {
        struct arena *arena = arena_new();
        Cetcdpb__UsageResponse *message = usage_tally_finish(job->tally, arena);
        message->since = job->since;
        kv_header_write(response, header, job->revision);
        message_pack(response, &message->base);
        arena_free(arena);
    } else {
        usage_tally_free(job->tally);
    }

    if (job->table.is_used) job->store->has_size_table = false;
    mem_release(job->table.sizes, job->table.capacity * sizeof(struct size));
    mvcc_unpin(job->store, job->compacted);
    buf_deinit(&job->prefix);
    buf_deinit(&job->key);
    free(job);
}
