/* ownership: the keys that this proxy owns (leasing.h), with their values.
 *
 * This is the bookkeeping alone. Its caller exchanges messages with the members and reports their answers and
 * events here, in any order in which the network delivers them.
 *
 *     unknown ── a read ──▶ acquiring ── acquired ──▶ owned ── ended ──▶ resting ── after a pause ──▶ unknown
 *                               └───────────────────── refused ─────────────▲
 *
 * A tenure is the time for which a key stays owned. It is identified by the revision at which it began, so a late
 * event or answer that belongs to an earlier tenure is recognised.
 *
 * The value of an owned key answers reads, except while this proxy itself writes to the key: it does not know
 * then whether the write has already taken effect. The answer to the last of these writes brings the new
 * value.
 */
#ifndef SERVER_PROXY_OWNERSHIP_H
#define SERVER_PROXY_OWNERSHIP_H

#include "base/buf.h"
#include "base/metrics.h"

#include "kv.pb-c.h"

/* Limits of the whole table. Beyond them it accepts no new keys until the least recently used ones are evicted. */
enum {
    OWNERSHIP_KEYS_MAX = 64 * 1024,
    OWNERSHIP_BYTES_MAX = 64 * 1024 * 1024,
};

struct ownership;

struct ownership_metrics {
    metric_counter hits;
    metric_gauge owned; /* the number of owned keys */
};

enum ownership_answer {
    OWNERSHIP_NONE,   /* a member has to answer the read */
    OWNERSHIP_WANTED, /* a member has to answer, and the caller must try to acquire the key */
    OWNERSHIP_KNOWN,  /* the value is known */
};

struct ownership *ownership_new(void) __attribute__((returns_nonnull, warn_unused_result));
void ownership_free(struct ownership *ownership);
struct ownership_metrics *ownership_metrics(struct ownership *ownership);

/* Looks up a key for a client's read. With OWNERSHIP_KNOWN, *kv is its value, valid until the next call, or NULL if
 * the key does not exist. `now` and all `rests_until` must come from the same clock. */
enum ownership_answer ownership_read(struct ownership *ownership, struct bytes key, int64_t now,
                                     const Mvccpb__KeyValue **kv);

/*
 * Call ownership_acquired or ownership_refused when an acquisition ends. `revision` is when the proxy became the
 * owner, and `kv` is the key's value then (NULL: none). ownership_acquired returns false if the ownership has ended
 * meanwhile; the caller must then release the key.
 */
bool ownership_acquired(struct ownership *ownership, struct bytes key, int64_t revision,
                        const Mvccpb__KeyValue *kv, int64_t rests_until) __attribute__((warn_unused_result));
void ownership_refused(struct ownership *ownership, struct bytes key, int64_t rests_until);

/* Ends the ownership of the key if it began before `revision`. */
void ownership_end(struct ownership *ownership, struct bytes key, int64_t revision, int64_t rests_until);
/* Ends the ownership of all keys. */
void ownership_end_all(struct ownership *ownership);

/* Records that this proxy is sending a write to the key. Returns the tenure, or 0 if the key is not owned. */
int64_t ownership_write(struct ownership *ownership, struct bytes key);
/* Records that a write announced by ownership_write was not executed. */
void ownership_unwritten(struct ownership *ownership, struct bytes key, int64_t tenure);
/* Records that a write announced by ownership_write was executed at `revision`, and left the value `kv`. */
void ownership_written(struct ownership *ownership, struct bytes key, int64_t tenure, int64_t revision,
                       const Mvccpb__KeyValue *kv);

/* Evicts an owned key if the table is too large, and returns its tenure, or 0 if there is nothing to evict. The
 * caller must release the key and call again. */
int64_t ownership_evict(struct ownership *ownership, struct buf *key);

#endif
