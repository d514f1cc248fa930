/* deleted_keys: finds the deleted keys of a prefix, as far as their deletions are still in the cluster's history.
 *
 * A scan watches the prefix from an earlier revision, and keeps following it. Until it has caught up, it may hold keys
 * that were created again, so only a finished scan is shown. The first scan covers the latest revisions, and each
 * further one reaches further back, until the history ends or the list is full. There is no I/O here. */
#ifndef TUI_DATA_DELETED_KEYS_H
#define TUI_DATA_DELETED_KEYS_H

#include "base/list.h"
#include "client/access.h"
#include "tui/data/watch_feed.h"

enum { DELETED_KEYS_MAX = 20000, DELETED_KEYS_BYTES_MAX = 8 * 1024 * 1024 };

struct deleted_key {
    int64_t revision; /* the revision that deleted the key */
    bool had_lease, passes;
    uint64_t filter_number; /* identifies the filter for which `passes` was computed */
    UT_hash_handle hh;
    size_t size;
    uint8_t name[];
};

/* The list of deleted keys. Zero-initialised means closed. */
struct deleted_keys {
    /* The keys that pass the filter, the newest first. They are valid until the next event arrives. */
    const struct deleted_key **rows;
    size_t count;
    /* a scan has found more keys than fit, so the rest can be reached only with a filter */
    bool has_overflowed;

    struct buf prefix, filter_text;
    uint64_t filter_number;
    const struct feed_source *source; /* NULL while the list is closed */
    const struct access *access;
    struct deleted_scan *shown, *running; /* the last finished scan and the next one; each may be NULL */
};

/* Starts listing the deleted keys of the prefix. `source` and `access` are borrowed. */
void deleted_keys_open(struct deleted_keys *keys, struct bytes prefix, const struct feed_source *source,
                       const struct access *access);
void deleted_keys_close(struct deleted_keys *keys);
/* Starts the next scan if one is due, and fills `rows`. `revision` is roughly the cluster's current one; 0: unknown. */
void deleted_keys_update(struct deleted_keys *keys, const char *filter, int64_t revision);
/* How complete the list was at the last deleted_keys_update. */
struct completeness deleted_keys_completeness(const struct deleted_keys *keys);
/* Returns the compact revision, or 0 if no scan has run into a compaction. */
int64_t deleted_keys_compacted(const struct deleted_keys *keys);

#endif
