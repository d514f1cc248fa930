#include "client/usage_sample.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/array.h"
#include "base/memory.h"
#include "base/number.h"

#include <math.h>
#include <stdlib.h>

#define BYTE_LIMIT_MIN (2.0 * 1024 * 1024)
#define PAGE_BYTES     (256.0 * 1024)
#define VALUE_SIZE_MAX (1.5 * 1024 * 1024) /* etcd's default for --max-request-bytes */
enum {
    RECORD_OVERHEAD = 64,
    BOLT_PAGE = 4096,
    UNKNOWN_SIZE_PAGE_KEYS = 2,
    WITNESSES = 2,
    OLD_VERSION_READS = 3
};
/* history is not sampled where it could add up to less than this share of the database */
#define HISTORY_IGNORED 0.125

/* The bytes that keys take in the database file: their current versions, and their older ones. */
struct weight {
    double live, history;
};

static const struct weight no_page = {0};

/* A key that was written more than once, and whose old versions are read as a sample for all such keys of its
 * page. */
struct witness {
    struct bytes key;
    int64_t version;
    int64_t oldest, newest; /* the range of revisions in which the key has an old version */
    /* What the reads have shown so far. */
    int reads;
    int64_t first_version;
    double lightest;
};

/* A range of keys that have not been read. */
struct gap {
    struct bytes after, end; /* both are excluded; `after` is a key, or empty before the first page */
    size_t depth;            /* the length of the next prefix of `after` to try for splitting the gap */
    double count;
    const struct weight *left, *right; /* the mean size per key in the pages on both sides, or no_page */
};

struct usage_sample {
    struct arena *arena;
    double in_use, keys, bytes_read;
    int64_t compacted;
    size_t requests;
    struct weight read;
    struct gap *gaps;
    size_t gap_count, asked; /* `asked` is the index of the gap that the pending request reads */
    Etcdserverpb__RangeRequest request, old_request;

    /* These describe the last page. The next page is read once all its witnesses are done. */
    struct weight *mean;
    size_t page_keys, rewritten_keys, witness_count;
    struct witness witnesses[WITNESSES];
    double least_history; /* the smallest history size among that page's witnesses so far */
};

struct usage_sample *usage_sample_new(uint64_t in_use, int64_t compacted)
{
    struct usage_sample *sample = mem_alloc(sizeof(*sample));
    *sample = (struct usage_sample){.arena = arena_new(),
                                    .in_use = (double)in_use,
                                    .compacted = compacted,
                                    .request = ETCDSERVERPB__RANGE_REQUEST__INIT};
    sample->request.serializable = true;
    sample->old_request = sample->request;
    sample->old_request.limit = 1;
    const struct gap all = {
        .end = KEY_OPEN_END, .depth = 1, .count = INFINITY, .left = &no_page, .right = &no_page};
    ARRAY_ADD(sample->gaps, sample->gap_count, all);
    return sample;
}

void usage_sample_free(struct usage_sample *sample)
{
    if (sample == NULL) return;
    arena_free(sample->arena);
    free(sample->gaps);
    free(sample);
}

static double bytes_allowed(const struct usage_sample *sample)
{
    return fmin(USAGE_SAMPLE_BYTES_MAX, fmax(BYTE_LIMIT_MIN, sample->in_use / 4));
}

/* Counts the record as read, and returns its estimated size in the database file. bbolt leaves a tenth of
 * each page empty, and records of about half a page waste the most. */
static double weigh(struct usage_sample *sample, const Mvccpb__KeyValue *kv)
{
    sample->bytes_read += (double)(kv->key.len + kv->value.len);
    double size = (double)(kv->key.len + kv->value.len + RECORD_OVERHEAD);
    return size + fmin(BOLT_PAGE / 2.0, size * (0.15 + size / (BOLT_PAGE / 2.0)));
}

/* ---- Old versions ---- */

/* Counts the key as rewritten if its history may be worth the requests; its current size is only a hint of that. The
 * first and the last such key of a page are its witnesses. */
static void consider_history(struct usage_sample *sample, const Mvccpb__KeyValue *kv, double live)
{
    int64_t oldest = max_int64(kv->create_revision, sample->compacted);
    if (oldest >= kv->mod_revision ||
        live * ((double)kv->version - 1) < HISTORY_IGNORED * sample->in_use / sample->keys)
        return;

    sample->rewritten_keys++;
    if (sample->witness_count < WITNESSES) sample->witness_count++;
    sample->witnesses[sample->witness_count - 1] =
        (struct witness){.key = arena_copy(sample->arena, message_bytes(kv->key)),
                         .version = kv->version,
                         .oldest = oldest,
                         .newest = kv->mod_revision - 1,
                         .lightest = INFINITY};
}

static const Etcdserverpb__RangeRequest *ask_old_version(struct usage_sample *sample)
{
    const struct witness *key = &sample->witnesses[sample->witness_count - 1];
    const int64_t revisions[OLD_VERSION_READS] = {key->oldest, key->newest,
                                                  key->oldest + (key->newest - key->oldest) / 2};
    sample->old_request.key = message_binary(key->key);
    sample->old_request.revision = revisions[key->reads];
    return &sample->old_request;
}

/* Handles the answer for one old version of the current witness. The first read tells how many old versions
 * are left. To estimate low, each of them counts as the smallest version that was read, and each rewritten
 * key of the page as the smallest witness. */
static void add_old_version(struct usage_sample *sample, const Etcdserverpb__RangeResponse *answer)
{
    struct witness *key = &sample->witnesses[sample->witness_count - 1];
    const Mvccpb__KeyValue *old = answer->n_kvs > 0 ? answer->kvs[0] : NULL;
    if (key->reads++ == 0) key->first_version = old == NULL ? key->version : old->version;
    key->lightest = fmin(key->lightest, old == NULL ? 0 : weigh(sample, old));
    double versions = fmax(0, (double)key->version - (double)key->first_version);
    if (key->reads < OLD_VERSION_READS && versions > 1) return;

    sample->least_history = fmin(sample->least_history, versions * key->lightest);
    if (--sample->witness_count > 0) return;

    double history = sample->least_history * (double)sample->rewritten_keys;
    sample->read.history += history;
    sample->mean->history = history / (double)sample->page_keys;
}

/* ---- Choosing a page ---- */

/* Estimates how many bytes the gap may hold. Each key counts at least as the database's average, because
 * bytes that the neighboring pages do not explain could be in any key. */
static double estimate_gap_bytes(const struct usage_sample *sample, const struct gap *gap)
{
    return gap->count * fmax(sample->in_use / fmax(1, sample->keys), fmax(gap->left->live, gap->right->live));
}

/* Returns where the next page begins: at the end of the shortest prefix of `after` that ends within the gap. If there is
 * none, or one page holds the whole gap, that is at its beginning. */
static struct bytes start_of_page(struct usage_sample *sample, struct gap *gap)
{
    for (; gap->count > (double)sample->request.limit && gap->depth <= gap->after.size; gap->depth++) {
        const struct bytes prefix = bytes_of(gap->after.data, gap->depth);
        bool is_shared =
            gap->end.size > gap->depth && bytes_equal(prefix, bytes_of(gap->end.data, gap->depth));
        if (is_shared || prefix.data[prefix.size - 1] == 0xff) continue;

        const struct bytes start = key_prefix_end(prefix, sample->arena);
        if (key_in_range(start, gap->after, gap->end)) return start;
    }

    uint8_t *next = arena_alloc(sample->arena, gap->after.size + 1);
    bytes_copy(next, gap->after);
    next[gap->after.size] = 0;
    return bytes_of(next, gap->after.size + 1);
}

static const Etcdserverpb__RangeRequest *ask_page(struct usage_sample *sample)
{
    sample->asked = 0;
    for (size_t i = 1; i < sample->gap_count; i++)
        if (estimate_gap_bytes(sample, &sample->gaps[i]) >
            estimate_gap_bytes(sample, &sample->gaps[sample->asked]))
            sample->asked = i;

    struct gap *gap = &sample->gaps[sample->asked];
    double fitting = fmin(PAGE_BYTES / fmax(1, fmax(gap->left->live, gap->right->live)),
                          gap->right == &no_page ? UNKNOWN_SIZE_PAGE_KEYS : USAGE_SAMPLE_PAGE_KEYS);
    sample->request.limit = (int64_t)fmax(1, fitting);
    sample->request.key = message_binary(start_of_page(sample, gap));
    sample->request.range_end = message_binary(gap->end);
    return &sample->request;
}

const Etcdserverpb__RangeRequest *usage_sample_next(struct usage_sample *sample)
{
    if (sample->gap_count + sample->witness_count == 0 || sample->requests >= USAGE_SAMPLE_REQUESTS_MAX ||
        sample->bytes_read >= bytes_allowed(sample))
        return NULL;

    sample->requests++;
    return sample->witness_count > 0 ? ask_old_version(sample) : ask_page(sample);
}

/* ---- Processing a page that has arrived ---- */

/* Counts the page's keys as read, and returns their mean size. The mean's `history` is set later, once old
 * versions are read. */
static const struct weight *read_page(struct usage_sample *sample, const Etcdserverpb__RangeResponse *page)
{
    double sum = 0;
    sample->rewritten_keys = 0;
    sample->least_history = INFINITY;
    for (size_t i = 0; i < page->n_kvs; i++) {
        double live = weigh(sample, page->kvs[i]);
        consider_history(sample, page->kvs[i], live);
        sum += live;
    }

    sample->read.live += sum;
    sample->page_keys = page->n_kvs;
    sample->mean = arena_alloc(sample->arena, sizeof(*sample->mean));
    *sample->mean = (struct weight){.live = sum / (double)page->n_kvs};
    return sample->mean;
}

static void add_page(struct usage_sample *sample, const Etcdserverpb__RangeResponse *page)
{
    struct gap before = sample->gaps[sample->asked], behind = before;
    sample->gaps[sample->asked] = sample->gaps[--sample->gap_count];
    if (before.count == INFINITY) { /* the first page */
        sample->keys = before.count = (double)page->count;
        sample->request.revision = page->header == NULL ? 0 : page->header->revision;
    }

    before.end = message_bytes(sample->request.key);
    before.count -= (double)page->count;
    if (page->n_kvs > 0) {
        before.right = behind.left = read_page(sample, page);
        behind.after = arena_copy(sample->arena, message_bytes(page->kvs[page->n_kvs - 1]->key));
        behind.depth = 1;
        behind.count = (double)page->count - (double)page->n_kvs;
        if (behind.count > 0) ARRAY_ADD(sample->gaps, sample->gap_count, behind);
    }
    if (before.count > 0) ARRAY_ADD(sample->gaps, sample->gap_count, before);

    /* Read no old versions while all keys seem to fit in the byte limit. Reading all keys determines the
     * history more cheaply, and covers deleted keys, too. */
    if ((double)usage_sample_result(sample).bytes <= bytes_allowed(sample)) sample->witness_count = 0;
}

void usage_sample_add(struct usage_sample *sample, const Etcdserverpb__RangeResponse *page)
{
    if (sample->witness_count > 0)
        add_old_version(sample, page);
    else
        add_page(sample, page);
}

/* ---- The result ---- */

struct usage usage_sample_result(const struct usage_sample *sample)
{
    struct weight sum = sample->read;
    double live_most = sum.live;
    /* Estimate each gap from the neighboring page with the smaller mean, so that one huge or busy key does
     * not stand for a whole gap. */
    for (const struct gap *gap = sample->gaps; gap < sample->gaps + sample->gap_count; gap++) {
        if (gap->count == INFINITY) return (struct usage){0};
        sum.live += gap->count * fmin(gap->left->live, gap->right->live);
        sum.history += gap->count * fmin(gap->left->history, gap->right->history);
        live_most += gap->count * fmax(VALUE_SIZE_MAX, fmax(gap->left->live, gap->right->live));
    }

    double live = fmin(sum.live, sample->in_use);
    double history = fmin(sample->in_use - live, fmax(sum.history, sample->in_use - live_most));
    return (struct usage){.keys = (uint64_t)sample->keys,
                          .bytes = (uint64_t)live,
                          .history_bytes = (uint64_t)history};
}
