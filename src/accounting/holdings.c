#include "accounting/holdings.h"

#include "base/crc32c.h"
#include "base/digest.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

enum { SLOTS = 64 * 1024, SIZE_BITS = 27, SHIFT_MAX = 31, GRAIN_MIN = 64 };

/* One live key, in a hash table with linear probing. Keys with the same hash are treated as the same key. */
struct slot {
    struct holding *holding; /* the holding that the key counts in; NULL if the slot is free */
    uint32_t hash;
    uint32_t size : SIZE_BITS;
    uint32_t shift : 5; /* the sampling weight: this slot counts as 2^shift keys */
};

struct holdings {
    LIST_HEAD(, holding) all;
    size_t count, slot_count;
    uint64_t random_counter;
    struct slot slots[SLOTS];
};

/* ---- finding, creating and dropping holdings ---- */

static struct holding *holding_of(struct holdings *holdings, struct holder *holder, struct kind kind)
{
    struct holding *holding = holder->latest;
    if (holding != NULL && bytes_equal(holding->prefix, kind.prefix)) return holding;

    for (;; kind = kind_parent(kind)) {
        HASH_FIND(hh, holder->holdings, kind.prefix.data, (unsigned)kind.prefix.size, holding);
        if (holding != NULL) return holding;
        if (kind_has_room(&kind, HASH_COUNT(holder->holdings), kinds_limit(holdings->count))) break;
    }

    holding = mem_zalloc(1, sizeof(*holding) + kind.prefix.size);
    bytes_copy(holding->name, kind.prefix);
    holding->prefix = bytes_of(holding->name, kind.prefix.size);
    holding->holder = holder;
    HASH_ADD_KEYPTR(hh, holder->holdings, holding->name, (unsigned)kind.prefix.size, holding);
    LIST_INSERT_HEAD(&holdings->all, holding, link);
    holdings->count++;
    return holding;
}

/* Detaches the holding from its holder, and frees it unless slots refer to it. */
static void drop(struct holdings *holdings, struct holding *holding)
{
    if (holding->holder != NULL) {
        HASH_DEL(holding->holder->holdings, holding);
        holding->holder->latest = NULL;
        holding->holder = NULL;
    }
    if (holding->slot_count > 0) return;

    LIST_REMOVE(holding, link);
    holdings->count--;
    free(holding);
}

struct gauges holdings_sum(const struct holder *holder, struct bytes prefix)
{
    struct gauges sum = {0};
    for (const struct holding *holding = holder->holdings; holding != NULL; holding = holding->hh.next)
        if (bytes_starts_with(holding->prefix, prefix)) gauges_add(&sum, &holding->meter.now);
    return sum;
}

/* ---- history: bytes of replaced versions, in spans of revisions ---- */

static void remove_span(struct holding *holding, size_t at)
{
    memmove(&holding->spans[at], &holding->spans[at + 1],
            (--holding->span_count - at) * sizeof(holding->spans[0]));
}

static void join_smallest_spans(struct holding *holding)
{
    struct history_span *spans = holding->spans;
    size_t best = 0;
    for (size_t i = 1; i + 1 < holding->span_count; i++)
        if (spans[i].bytes + spans[i + 1].bytes < spans[best].bytes + spans[best + 1].bytes) best = i;
    spans[best].bytes += spans[best + 1].bytes;
    remove_span(holding, best + 1);
}

static void add_history(struct holding *holding, uint64_t bytes, int64_t revision)
{
    uint64_t total = holding->meter.now.of[LOAD_HISTORY_BYTES] += bytes;
    if (holding->span_count == 0 ||
        holding->spans[holding->span_count - 1].bytes + bytes > total / HOLDING_SPANS) {
        if (holding->span_count == HOLDING_SPANS) join_smallest_spans(holding);
        holding->spans[holding->span_count++] = (struct history_span){.since = revision};
    }
    holding->spans[holding->span_count - 1].bytes += bytes;
}

void holdings_compact(struct holdings *holdings, int64_t revision)
{
    for (struct holding *holding = LIST_FIRST(&holdings->all), *next; holding != NULL; holding = next) {
        next = LIST_NEXT(holding, link);
        while (holding->span_count > 0 && holding->spans[0].since <= revision) {
            holding->meter.now.of[LOAD_HISTORY_BYTES] -= holding->spans[0].bytes;
            remove_span(holding, 0);
        }
        if (holding->span_count == 0 && holding->slot_count == 0) drop(holdings, holding);
    }
}

/* ---- slots: the sampled hash table of live keys ---- */

static uint32_t hash_of(struct bytes key)
{
    return crc32c(0, key.data, key.size);
}

static size_t first_probe_index(uint32_t hash)
{
    return (hash * UINT32_C(0x9e3779b1) >> 16) % SLOTS;
}

/* Returns the slot with this hash, or else the free one where it belongs. */
static struct slot *find(struct holdings *holdings, uint32_t hash)
{
    size_t at = first_probe_index(hash);
    while (holdings->slots[at].holding != NULL && holdings->slots[at].hash != hash) at = (at + 1) % SLOTS;
    return &holdings->slots[at];
}

/* Adds the slot's keys and bytes to its holding's gauges, or subtracts them if `sign` is -1. */
static void count_slot(const struct slot *slot, int sign)
{
    uint64_t keys = (uint64_t)sign << slot->shift;
    slot->holding->meter.now.of[LOAD_KEYS] += keys;
    slot->holding->meter.now.of[LOAD_LIVE_BYTES] += keys * slot->size;
}

/* Removes the slot from the table. Later slots move up into the gap, so that no search ends early (Knuth's
 * algorithm 6.4 R). */
static void free_slot(struct holdings *holdings, struct slot *slot)
{
    struct slot *slots = holdings->slots;
    count_slot(slot, -1);
    holdings->slot_count--;
    slot->holding->slot_count--;
    if (slot->holding->holder == NULL) drop(holdings, slot->holding);

    size_t gap = (size_t)(slot - slots);
    for (size_t at = (gap + 1) % SLOTS; slots[at].holding != NULL; at = (at + 1) % SLOTS) {
        if ((at - first_probe_index(slots[at].hash)) % SLOTS < (at - gap) % SLOTS) continue;
        slots[gap] = slots[at];
        gap = at;
    }
    slots[gap].holding = NULL;
}

/* Resamples the slot at the rate that its holding's `grain` now requires, and raises its weight to match.
 * Returns whether the slot stays in the sample. */
static bool stays_in_sample(struct holdings *holdings, struct slot *slot)
{
    int wanted = MIN(SHIFT_MAX, __builtin_clzll(slot->size | 1) - __builtin_clzll(slot->holding->grain | 1));
    if (wanted <= slot->shift) return true;

    bool is_drawn = digest_of(++holdings->random_counter) >> (64 - (wanted - slot->shift)) == 0;
    slot->shift = (unsigned)wanted & SHIFT_MAX;
    return is_drawn;
}

/* Besides the slots of forgotten holders, this frees those that drop out of the sample after `grain` has
 * grown. */
void holdings_sweep(struct holdings *holdings)
{
    for (struct slot *slot = holdings->slots; slot < holdings->slots + SLOTS; slot++) {
        struct slot kept = *slot;
        for (; kept.holding != NULL && (kept.holding->holder == NULL || !stays_in_sample(holdings, &kept));
             kept = *slot)
            free_slot(holdings, slot);
        if (kept.holding == NULL || kept.shift == slot->shift) continue;

        count_slot(slot, -1);
        *slot = kept;
        count_slot(slot, 1);
    }
}

static void make_room(struct holdings *holdings)
{
    while (holdings->slot_count > HOLDINGS_KEYS_MAX - HOLDINGS_KEYS_MAX / 8) {
        struct holding *holding;
        size_t most = 0;
        LIST_FOREACH (holding, &holdings->all, link) most = MAX(most, holding->slot_count);
        LIST_FOREACH (holding, &holdings->all, link)
            if (holding->slot_count > most / 2) holding->grain = MAX(GRAIN_MIN, 2 * holding->grain);
        holdings_sweep(holdings);
    }
}

void holdings_replace(struct holdings *holdings, struct bytes key, int64_t revision)
{
    if (holdings->slot_count == 0) return;
    struct slot *slot = find(holdings, hash_of(key));
    if (slot->holding == NULL) return;

    add_history(slot->holding, (uint64_t)slot->size << slot->shift, revision);
    free_slot(holdings, slot);
}

struct holding *holdings_add(struct holdings *holdings, struct holder *holder, struct bytes key, size_t size)
{
    enum { LARGEST = (1 << SIZE_BITS) - 1 };
    struct holding *holding = holder->latest =
        holding_of(holdings, holder, kind_of_keys(API_METHOD_PUT, key, BYTES_EMPTY));
    if (holdings->slot_count < HOLDINGS_KEYS_MAX / 4) holding->grain = 0;
    struct slot added = {.holding = holding, .size = MIN(size, LARGEST) & LARGEST};
    if (!stays_in_sample(holdings, &added)) return holding;

    added.hash = hash_of(key);
    struct slot *slot = find(holdings, added.hash);
    if (slot->holding != NULL) return holding;

    *slot = added;
    count_slot(slot, 1);
    holding->slot_count++;
    if (++holdings->slot_count == HOLDINGS_KEYS_MAX) make_room(holdings);
    return holding;
}

/* ---- life cycle ---- */

struct holdings *holdings_new(void)
{
    return mem_zalloc(1, sizeof(struct holdings));
}

void holdings_forget(struct holdings *holdings, struct holder *holder)
{
    struct holding *holding, *next;
    HASH_ITER (hh, holder->holdings, holding, next) drop(holdings, holding);
}

void holdings_clear(struct holdings *holdings)
{
    for (struct holding *holding = LIST_FIRST(&holdings->all), *next; holding != NULL; holding = next) {
        next = LIST_NEXT(holding, link);
        drop(holdings, holding);
    }
    holdings_sweep(holdings);
    assert(holdings->count == 0 && holdings->slot_count == 0);
}

void holdings_free(struct holdings *holdings)
{
    holdings_clear(holdings);
    free(holdings);
}
