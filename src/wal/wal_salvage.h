/* wal_salvage: reads what can be read of a segment that may be damaged.
 *
 * wal.h stops at the first fault. This goes on with the next record that can be recognized. A record's checksum
 * continues that of the record before it, so the first one after a fault often cannot be checked. Its type and
 * the size in its frame have no checksum at all: they are taken from the content.
 */
#ifndef WAL_WAL_SALVAGE_H
#define WAL_WAL_SALVAGE_H

#include "raft/raft.h"
#include "wal/wal_record.h"

struct wal_salvaged {
    enum wal_record_type type; /* never WAL_CRC */
    bool is_checked;
    uint64_t term, index; /* of an entry or a snapshot; of a hard state, `index` is the commit index */
    uint64_t vote;        /* of a hard state */
    enum raft_entry_type entry_type;
    struct bytes data; /* an entry's data, or the metadata; points into the segment */
};

struct wal_salvage_visitor {
    void (*record)(void *context, const struct wal_salvaged *record);
    /* Records may be missing at this position. */
    void (*fault)(void *context, uint64_t offset);
    void *context;
};

/* Returns whether the segment has unused space after its last record. The newest segment of a log has, unless
 * it was cut short or its disk was full. */
bool wal_salvage(struct bytes segment, const struct wal_salvage_visitor *visitor);

#endif
