/* wal_files: the segments in a folder, and how they are read. Private to wal. */
#ifndef WAL_WAL_FILES_H
#define WAL_WAL_FILES_H

#include "wal/wal.h"
#include "wal/wal_record.h"

struct wal_segment {
    uint64_t sequence;
    uint64_t index; /* index of the first entry that may be in it, from its name */
    char *path;
    struct fs_file *file; /* NULL: not open */
    /* checksum of the bytes that wal_read_segments has read, and of those written since */
    struct wal_digest digest;
};

struct wal_segments {
    struct wal_segment *items; /* sorted by sequence number */
    size_t count;
};

char *wal_segment_path(const char *directory, uint64_t sequence, uint64_t index);
/* Takes ownership of path and file. */
void wal_segments_add(struct wal_segments *segments, struct wal_segment segment);
/* Closes the first `count` segments and removes them from the list. */
struct error *wal_segments_drop_front(struct wal_segments *segments, size_t count);
/* Closes open files. Errors are ignored, because closing cannot lose data. */
void wal_segments_deinit(struct wal_segments *segments);

/* Lists the segments in a folder, sorted. Logs a warning about other files, except "*.tmp". */
struct error *wal_segments_list(struct fs *fs, const struct logger *logger, const char *directory,
                                struct wal_segments *segments) __attribute__((warn_unused_result));
/* Keeps only the segments needed to read from a snapshot at `index`: the last one that begins at or below
 * `index`, and all later ones. */
struct error *wal_segments_select(struct wal_segments *segments, const char *directory, uint64_t index)
    __attribute__((warn_unused_result));
/* Opens the segments. With `lock`, opens them for appending and locks each. */
struct error *wal_segments_open(struct fs *fs, struct wal_segments *segments, bool lock)
    __attribute__((warn_unused_result));

/* The end of the log. */
struct wal_tail {
    uint64_t offset; /* in the last segment */
    uint32_t chain;
    uint64_t last_index;
};

/* Reads everything after the snapshot (index, term). A torn record counts as the end. */
struct error *wal_read_segments(const struct wal_segments *segments, uint64_t index, uint64_t term,
                                struct wal_content *content, struct wal_tail *tail)
    __attribute__((warn_unused_result));
/* If the open segment, which has `size` bytes, holds anything but zeros from `offset` on, copies it durably
 * to NAME.broken. */
struct error *wal_segment_keep_rest(const struct wal_options *options, const struct wal_segment *segment,
                                    uint64_t offset, uint64_t size) __attribute__((warn_unused_result));

/* Durably removes the segments before sequence number `end`. The one numbered `damaged` is only renamed. */
struct error *wal_segments_retire(struct fs *fs, const char *directory, uint64_t end, uint64_t damaged)
    __attribute__((warn_unused_result));

/* Encodes a walpb.Snapshot. conf_state may be NULL. */
void wal_encode_snapshot(struct buf *out, uint64_t index, uint64_t term,
                         const struct raft_conf_state *conf_state);

#endif
