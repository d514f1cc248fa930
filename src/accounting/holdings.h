/* holdings: how much of the database each writer has filled, by prefix, as live keys and as history.
 *
 *     holder (a client) ──▶ holding (one prefix) ◀── slot (hash and size of one live key)
 *
 * A version of a key counts for its writer: as live until anybody overwrites or deletes it, and then as history until
 * it is compacted. Its size is that of the stored KeyValue.
 *
 * There are slots for HOLDINGS_KEYS_MAX keys. When they run out, the holdings with the most keys keep only a random
 * sample, in which a key that is kept with probability 1/n counts n times. Larger keys are more likely to be kept. So
 * small holdings stay exact, large ones are a few percent off, and each returns to zero with its last key.
 *
 * No clock, no I/O; one thread at a time. */
#ifndef ACCOUNTING_HOLDINGS_H
#define ACCOUNTING_HOLDINGS_H

#include "accounting/request_kinds.h"

enum { HOLDINGS_KEYS_MAX = 48 * 1024, HOLDING_SPANS = 16 };

struct holdings;

struct holding {
    struct bytes prefix;
    struct meter meter; /* has the gauges of live bytes, keys and history */

    /* The rest is private. */
    /* the owning client; NULL after holdings_forget, when only slots still refer to this holding */
    struct holder *holder;
    size_t slot_count;
    uint64_t grain; /* the sampling threshold in bytes: a key of at least this size always gets a slot */
    size_t span_count;
    struct history_span {
        int64_t since; /* the revision at which the first version in this span became history */
        uint64_t bytes;
    } spans[HOLDING_SPANS];
    LIST_ENTRY(holding) link;
    UT_hash_handle hh;
    uint8_t name[];
};

/* The holdings of one client. Zero-initialised means empty. The struct must not move, because its holdings
 * point to it. */
struct holder {
    struct holding *holdings; /* a hash table, keyed by prefix */
    struct holding *latest;
};

struct holdings *holdings_new(void) __attribute__((returns_nonnull, warn_unused_result));
void holdings_free(struct holdings *holdings);
/* Empties all holders. */
void holdings_clear(struct holdings *holdings);
/* Empties one holder. Its keys then count for nobody. */
void holdings_forget(struct holdings *holdings, struct holder *holder);
/* Frees the slots and holdings that holdings_forget has left behind. This scans all slots. */
void holdings_sweep(struct holdings *holdings);

/* Turns the key's live version into history. Call it for every overwrite and deletion, whoever has made it. */
void holdings_replace(struct holdings *holdings, struct bytes key, int64_t revision);
/* Counts a new live version of `key` for the holder. Returns the holding that it counts in, which has a
 * shorter prefix if there are already too many holdings. */
struct holding *holdings_add(struct holdings *holdings, struct holder *holder, struct bytes key, size_t size)
    __attribute__((returns_nonnull));
/* Subtracts the history that a compaction up to `revision` removes. History is tracked in coarse spans, so up
 * to an eighth of a holding's history beyond that revision may be subtracted too. */
void holdings_compact(struct holdings *holdings, int64_t revision);
/* Sums the gauges of the holdings that lie under the prefix. */
struct gauges holdings_sum(const struct holder *holder, struct bytes prefix);

#endif
