/* deleted_keys: the keys of a prefix that are deleted now, and whose deletion is still in the history.
 *
 * A scan reads the events from some revision to the present, and then follows the changes. Before it has arrived, it
 * may hold keys that were created again, so only a finished scan is shown. The first one covers the last moments,
 * and each further one reaches further back, until the history ends or the list is full. There is no I/O here. */
#ifndef TUI_DATA_DELETED_KEYS_H
#define TUI_DATA_DELETED_KEYS_H

#include "base/list.h"
#include "client/access.h"
#include "tui/data/feed.h"

enum { DELETED_KEYS_MAX = 20000, DELETED_KEYS_BYTES_MAX = 8 * 1024 * 1024 };

struct deleted_key {
    int64_t revision; /* of the deletion */
    bool had_lease, passes;
    uint64_t filter_number; /* the number of the filter that `passes` is about */
    UT_hash_handle hh;
    size_t size;
    uint8_t name[];
};

/* Zero-initialised: closed. */
struct deleted_keys {
    /* Those that pass the filter, the newest first. They are valid until the next event arrives. */
    const struct deleted_key **rows;
    size_t count;

    struct buf prefix, filter_text;
    uint64_t filter_number;
    const struct feed_source *source; /* NULL: closed */
    const struct access *access;
    struct deleted_scan *shown, *running; /* or NULL */
};

/* The source and the access are borrowed. */
void deleted_keys_open(struct deleted_keys *keys, struct bytes prefix, const struct feed_source *source,
                       const struct access *access);
void deleted_keys_close(struct deleted_keys *keys);
/* Starts the next scan if one is due, and sets the rows. `revision` is about the cluster's; 0: unknown. */
void deleted_keys_update(struct deleted_keys *keys, const char *filter, int64_t revision);
/* As of the last update. */
struct completeness deleted_keys_completeness(const struct deleted_keys *keys);
/* The revision before which the history is compacted; 0: the scans have not met it. */
int64_t deleted_keys_compacted(const struct deleted_keys *keys);

#endif
