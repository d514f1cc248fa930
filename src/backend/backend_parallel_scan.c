/* Scans a whole bucket with several threads, to make startup faster.
 *
 *     branch pages   ── K1 ────── K2 ────── K3 ──
 *     rows           ▏ part 0 ▕▏ part 1 ▕▏ part 2 ...
 *
 * The keys between the parts come from branch pages, which have no checksum. If one of them is damaged, rows could be
 * left out or read twice. So the first row after each part is checked to be the row at which the next part began.
 */
#include "backend/backend_internal.h"

#include "base/error_combine.h"

struct PARALLEL_ALIGNED part {
    struct backend *backend;
    enum backend_bucket bucket;
    backend_visit *visit;
    void *context;
    struct bytes from;
    struct bytes to;     /* empty: the end of the bucket */
    struct bytes first;  /* the key of the first row at or after `from`; empty: none */
    struct bytes behind; /* the key of the first row at or after `to` */
    bool stopped;        /* `visit` has returned false */
    struct error *error;
};

static bool visit_part(void *context, struct bytes key, struct bytes value)
{
    struct part *part = context;
    if (part->first.size == 0) part->first = key;
    if (part->to.size > 0 && bytes_compare(key, part->to) >= 0) {
        part->behind = key;
        return false;
    }
    part->stopped = !part->visit(part->context, key, value);
    return !part->stopped;
}

static void *scan_part(void *task)
{
    struct part *part = task;
    part->error = backend_scan(part->backend, part->bucket, part->from, BYTES_EMPTY, visit_part, part);
    return NULL;
}

static struct error *check_part_boundary(const struct part *left, const struct part *right)
{
    if (left->stopped || bytes_equal(left->behind, right->first)) return NULL;
    return error_new(ERROR_CORRUPT, "bucket %s: the keys in its branch pages contradict its rows",
                     backend_bucket_name(left->bucket));
}

static uint64_t pages_in_use(const struct backend *backend)
{
    struct bolt_stats stats;
    bolt_stats(backend->view.file->bolt, &stats);
    return stats.in_use / stats.page_size;
}

bool backend_is_large(const struct backend *backend)
{
    return pages_in_use(backend) >= BOLT_THREAD_PAGES;
}

/* Divides the bucket into one key range per thread, and sets *count to the number of ranges. */
static struct error *divide(const struct part *whole, struct part parts[BACKEND_PARTS_MAX], size_t *count)
{
    size_t wanted = parallel_threads(pages_in_use(whole->backend), BOLT_THREAD_PAGES);
    parts[0] = *whole;
    for (*count = 1; *count < wanted; ++*count) {
        struct bytes from;
        TRY(bolt_divide(&whole->backend->buckets[whole->bucket], (uint32_t)*count, (uint32_t)wanted, &from));
        if (from.size == 0) break;
        parts[*count] = *whole;
        parts[*count].from = parts[*count - 1].to = from;
    }
    return NULL;
}

struct error *backend_scan_parts(struct backend *backend, enum backend_bucket bucket, backend_visit *visit,
                                 void *const contexts[BACKEND_PARTS_MAX])
{
    const struct part whole = {.backend = backend, .bucket = bucket, .visit = visit};
    struct part parts[BACKEND_PARTS_MAX];
    struct error *error = NULL;
    size_t count;

    TRY(divide(&whole, parts, &count));
    for (size_t i = 0; i < count; i++) parts[i].context = contexts[i];
    parallel_run(scan_part, parts, sizeof(parts[0]), count);

    for (size_t i = 0; i < count; i++) {
        error = error_first(error, parts[i].error);
        if (error == NULL && i > 0) error = check_part_boundary(&parts[i - 1], &parts[i]);
    }
    return error;
}
