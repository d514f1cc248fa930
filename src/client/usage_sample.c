#include "client/usage_sample.h"

#include "api/keys.h"
#include "api/message.h"
#include "base/array.h"
#include "base/memory.h"

#include <math.h>
#include <stdlib.h>

#define BYTES_LEAST   (2.0 * 1024 * 1024)
#define PAGE_BYTES    (256.0 * 1024)
#define VALUE_LARGEST (1.5 * 1024 * 1024) /* etcd's default for --max-request-bytes */
enum { RECORD_OVERHEAD = 64, BOLT_PAGE = 4096, BLIND_PAGE_KEYS = 2 };

/* What keys take in the file: their current versions, and their older ones. */
struct weight {
    double live, history;
};

/* A range of keys that have not been read. */
struct gap {
    struct bytes after, end; /* both are excluded; `after` is a key, or empty before the first page */
    size_t depth;            /* shorter prefixes of `after` do not divide it */
    double count;
    struct weight left, right; /* the means of the pages on both sides; NAN: there is none */
};

struct usage_sample {
    struct arena *arena;
    double in_use, keys, bytes_read;
    int64_t compacted;
    size_t requests;
    struct weight read;
    struct gap *gaps;
    size_t gap_count, asked; /* `asked` is the gap of the open request */
    Etcdserverpb__RangeRequest request;
};

struct usage_sample *usage_sample_new(uint64_t in_use, int64_t compacted)
{
    struct usage_sample *sample = mem_alloc(sizeof(*sample));
    *sample = (struct usage_sample){.arena = arena_new(),
                                    .in_use = (double)in_use,
                                    .compacted = compacted,
                                    .request = ETCDSERVERPB__RANGE_REQUEST__INIT};
    sample->request.serializable = true;
    const struct gap all = {
        .end = KEY_OPEN_END, .depth = 1, .count = INFINITY, .left = {NAN, NAN}, .right = {NAN, NAN}};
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

/* ---- Choosing a page ---- */

/* How much the gap may hold. What the neighbors do not explain could be in any key. */
static double promise_of(const struct usage_sample *sample, const struct gap *gap)
{
    return gap->count * fmax(sample->in_use / fmax(1, sample->keys), fmax(gap->left.live, gap->right.live));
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

const Etcdserverpb__RangeRequest *usage_sample_next(struct usage_sample *sample)
{
    if (sample->gap_count == 0 || sample->requests >= USAGE_SAMPLE_REQUESTS_MAX ||
        sample->bytes_read >= fmin(USAGE_SAMPLE_BYTES_MAX, fmax(BYTES_LEAST, sample->in_use / 4)))
        return NULL;

    sample->asked = 0;
    for (size_t i = 1; i < sample->gap_count; i++)
        if (promise_of(sample, &sample->gaps[i]) > promise_of(sample, &sample->gaps[sample->asked]))
            sample->asked = i;

    struct gap *gap = &sample->gaps[sample->asked];
    double fitting = fmin(PAGE_BYTES / fmax(gap->left.live, gap->right.live),
                          isnan(gap->right.live) ? BLIND_PAGE_KEYS : USAGE_SAMPLE_PAGE_KEYS);
    sample->request.limit = (int64_t)fmax(1, fitting);
    sample->request.key = message_binary(start_of_page(sample, gap));
    sample->request.range_end = message_binary(gap->end);
    sample->requests++;
    return &sample->request;
}

/* ---- Taking a page ---- */

/* bbolt leaves a tenth of each page empty. Records of about half a page waste the most. */
static struct weight weight_of(const struct usage_sample *sample, const Mvccpb__KeyValue *kv)
{
    double size = (double)(kv->key.len + kv->value.len + RECORD_OVERHEAD);
    double live = size + fmin(BOLT_PAGE / 2.0, size * (0.15 + size / (BOLT_PAGE / 2.0)));
    /* Of a key from before the compaction, only one old version is certain. */
    double versions = kv->create_revision > sample->compacted ? (double)kv->version - 1
                                                              : kv->mod_revision > sample->compacted;
    return (struct weight){live, live * fmax(0, versions)};
}

/* Counts the keys as read, and returns their mean. */
static struct weight read_page(struct usage_sample *sample, const Etcdserverpb__RangeResponse *page)
{
    struct weight sum = {0};
    for (size_t i = 0; i < page->n_kvs; i++) {
        const struct weight weight = weight_of(sample, page->kvs[i]);
        sum.live += weight.live;
        sum.history += weight.history;
        sample->bytes_read += (double)(page->kvs[i]->key.len + page->kvs[i]->value.len);
    }
    sample->read.live += sum.live;
    sample->read.history += sum.history;
    return (struct weight){sum.live / (double)page->n_kvs, sum.history / (double)page->n_kvs};
}

void usage_sample_take(struct usage_sample *sample, const Etcdserverpb__RangeResponse *page)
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
}

/* ---- The result ---- */

struct usage usage_sample_result(const struct usage_sample *sample)
{
    struct weight sum = sample->read;
    double live_most = sum.live;
    /* The lighter side counts, so that one huge or busy key does not stand for a whole gap. */
    for (const struct gap *gap = sample->gaps; gap < sample->gaps + sample->gap_count; gap++) {
        if (gap->count == INFINITY) return (struct usage){0};
        sum.live += gap->count * fmin(gap->left.live, gap->right.live);
        sum.history += gap->count * fmin(gap->left.history, gap->right.history);
        live_most += gap->count * fmax(VALUE_LARGEST, fmax(gap->left.live, gap->right.live));
    }

    double live = fmin(sum.live, sample->in_use);
    double history = fmin(sample->in_use - live, fmax(sum.history, sample->in_use - live_most));
    return (struct usage){.keys = (uint64_t)sample->keys,
                          .bytes = (uint64_t)live,
                          .history_bytes = (uint64_t)history};
}
