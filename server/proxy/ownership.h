/* ownership: the keys that this proxy owns (leasing.h), with their values.
 *
 * This is the bookkeeping alone. Its caller exchanges messages with the members and reports their answers and
 * events here, in any order in which the network delivers them.
 *
 *     unknown ── a read ──▶ acquiring ── acquired ──▶ owned ── ended ──▶ resting ── after a pause ──▶ unknown
 *                               └───────────────────── refused ─────────────▲
 *
 * A tenure is the time for which a key stays owned. Its name is the revision at which it began, so a late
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

/* For all keys in the table together. The least recently used ones leave it, and until they have, it
 * takes no new ones. */
enum {
    OWNERSHIP_KEYS_MAX = 64 * 1024,
    OWNERSHIP_BYTES_MAX = 64 * 1024 * 1024,
};

struct ownership;

struct ownership_metrics {
    metric_counter hits;
    metric_gauge owned; /* keys */
};

enum ownership_answer {
    OWNERSHIP_NONE,   /* a member has to answer the read */
    OWNERSHIP_WANTED, /* this, too; and the caller has to try to acquire the key */
    OWNERSHIP_KNOWN,  /* the value is known */
};

struct ownership *ownership_new(void) __attribute__((returns_nonnull, warn_unused_result));
void ownership_free(struct ownership *ownership);
struct ownership_metrics *ownership_metrics(struct ownership *ownership);

/* A client reads the key. *kv: the value when it is known, NULL for a key that does not exist; borrowed until
 * the next call. `now` is a time of any clock, the same as for the pauses below. */
enum ownership_answer ownership_read(struct ownership *ownership, struct bytes key, int64_t now,
                                     const Mvccpb__KeyValue **kv);

/* The answers to an acquisition. acquired: the members have made this proxy the owner at `revision`, when
 * `kv` was the value (NULL: none). Returns false when this has ended meanwhile; the caller gives the key
 * back. */
bool ownership_acquired(struct ownership *ownership, struct bytes key, int64_t revision,
                        const Mvccpb__KeyValue *kv, int64_t rests_until) __attribute__((warn_unused_result));
void ownership_refused(struct ownership *ownership, struct bytes key, int64_t rests_until);

/* Tenures of the key that began before `revision` have ended, or are to end. */
void ownership_end(struct ownership *ownership, struct bytes key, int64_t revision, int64_t rests_until);
/* All of them have. */
void ownership_end_all(struct ownership *ownership);

/* This proxy sends a write to the key. Returns the tenure, 0 if the key is not owned. */
int64_t ownership_write(struct ownership *ownership, struct bytes key);
/* A write in a tenure was not executed. */
void ownership_unwritten(struct ownership *ownership, struct bytes key, int64_t tenure);
/* It was, at `revision`, and left this value. */
void ownership_written(struct ownership *ownership, struct bytes key, int64_t tenure, int64_t revision,
                       const Mvccpb__KeyValue *kv);

/* Takes a key out of a table that is too large, and returns its tenure; 0: no more keys are to leave. The
 * caller gives the key back, and calls again. */
int64_t ownership_surplus(struct ownership *ownership, struct buf *key);

#endif
