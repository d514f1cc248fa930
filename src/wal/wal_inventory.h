/* wal_inventory: what the writer of a log shares with its scrub (wal_scrub.h): the files that a restart needs, and
 * what they must hold. Any thread may use it, and its lock is never held during I/O. Private to wal. */
#ifndef WAL_WAL_INVENTORY_H
#define WAL_WAL_INVENTORY_H

#include "wal/wal_files.h"

#include <pthread.h>

#define WAL_NO_SEGMENT UINT64_MAX

struct wal_position {
    uint64_t index, term;
};

struct wal_inventory {
    struct fs *fs;
    const char *directory;
    pthread_mutex_t lock;         /* guards `segments` and `snapshot` */
    struct wal_segments segments; /* the segments that a restart needs; `path` and `file` are not set */
    struct wal_position snapshot; /* the snapshot that a restart needs; index 0: none */
    _Atomic uint64_t newest;      /* the sequence number of the last segment */
    /* see wal_scrub_renewal_index. While it is 0, only the scrub changes it; otherwise only the writer
     * does */
    _Atomic uint64_t renewal_index;
    /* sequence number of the damaged segment, or WAL_NO_SEGMENT if the .snap file is damaged; set before
     * renewal_index */
    uint64_t damaged;
};

struct wal_inventory *wal_inventory_of(struct wal *wal);
void wal_inventory_init(struct wal_inventory *inventory, struct fs *fs, const char *directory);
void wal_inventory_deinit(struct wal_inventory *inventory);
/* Adds or updates the newest segment. Its file must already have its final name, and be synced up to
 * digest.size. */
void wal_inventory_note(struct wal_inventory *inventory, const struct wal_segment *segment);
/* Forgets the segments before `sequence`, and the former snapshot. Call it before their files can be removed. */
void wal_inventory_release(struct wal_inventory *inventory, uint64_t sequence, struct wal_position snapshot);
/* Returns the first segment from `sequence` on. If there is none, its number is WAL_NO_SEGMENT. */
struct wal_segment wal_inventory_segment(struct wal_inventory *inventory, uint64_t sequence);
struct wal_position wal_inventory_snapshot(struct wal_inventory *inventory);

#endif
