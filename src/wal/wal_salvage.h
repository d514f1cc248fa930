/* wal_salvage: recovers the readable records of a damaged segment of the write-ahead log.
 *
 * The normal reader (wal.h) stops at the first fault; this one goes on with the next record that it recognizes. A
 * record's checksum continues that of the record before it, so the first record after a fault often cannot be
 * checked. A record's type and length have no checksum at all, and are inferred from its content.
 */
#ifndef WAL_WAL_SALVAGE_H
#define WAL_WAL_SALVAGE_H

#include "raft/raft.h"
#include "wal/wal_record.h"

struct wal_salvaged {
    enum wal_record_type type; /* never WAL_CRC */
    bool is_checked;
    /* The position of an entry or snapshot; in a hard state, `index` is the commit index. */
    uint64_t term, index;
    uint64_t vote; /* only set in a hard state */
    enum raft_entry_type entry_type;
    struct bytes data; /* an entry's data, or the metadata; points into the segment */
};

struct wal_salvage_visitor {
    void (*record)(void *context, const struct wal_salvaged *record);
    /* Reports damage at `offset`, where records may be missing. */
    void (*fault)(void *context, uint64_t offset);
    void *context;
};

/* Visits the segment's records and faults. Returns whether unused space follows the last record, as it does in a
 * log's newest segment unless that was truncated or the disk was full. */
bool wal_salvage(struct bytes segment, const struct wal_salvage_visitor *visitor);

#endif
