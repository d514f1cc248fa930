/* deleted_keys: the keys that the events of a watch leave deleted. There is no I/O here. */
#ifndef TUI_DATA_DELETED_KEYS_H
#define TUI_DATA_DELETED_KEYS_H

#include "base/bytes.h"
#include "base/list.h"

#include "kv.pb-c.h"

enum { DELETED_KEYS_MAX = 20000, DELETED_KEYS_BYTES_MAX = 16 * 1024 * 1024 };

struct deleted_key {
    int64_t revision; /* of the deletion */
    bool had_lease;
    UT_hash_handle hh;
    size_t size;
    uint8_t name[]; /* followed by a zero byte */
};

/* Zero-initialised means empty. */
struct deleted_keys {
    struct deleted_key *oldest; /* the others follow through hh.next */
    size_t count, bytes;
    bool has_dropped;  /* older ones, at a limit */
    int64_t compacted; /* nothing is known before this revision */
};

void deleted_keys_deinit(struct deleted_keys *keys);
void deleted_keys_take(struct deleted_keys *keys, const Mvccpb__Event *event);
/* The others follow through hh.prev. NULL if there is none. */
const struct deleted_key *deleted_keys_newest(const struct deleted_keys *keys);

#endif
