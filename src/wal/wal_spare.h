/* wal_spare: prepares the next segment of a log before it is needed, on a background thread (see wal.h).
 *
 * For a log of small syncs, the segment is also filled with zeros. File systems track which allocated blocks
 * have been written. The first write to a block changes this information, so the following fdatasync must
 * also commit the file system's journal, and wait for everything else in it. Overwriting a block changes only
 * data.
 *
 * Where the file system copies on write, zeros would only use up the allocated space. And since the log writes its
 * last block again and again, allocating is not enough there either: the segment must be exempt from copying.
 *
 * The zeros go through the page cache, because with direct I/O they delay the log's own writes more. They do not stay
 * there, where they would only displace the database.
 */
#ifndef WAL_WAL_SPARE_H
#define WAL_WAL_SPARE_H

#include "fs/fs.h"

#include <stdatomic.h>

struct wal_spare {
    struct fs *fs;
    char *path;
    uint64_t size;
    bool has_zeros;       /* wal_spare_make fills the segment; otherwise it only allocates it */
    struct fs_file *file; /* the segment; NULL before wal_spare_make, or if that failed */
    struct error *error;  /* why wal_spare_make failed */
    /* An optional callback, called after every 256 KiB while the segment is filled. It may sleep, to leave disk
     * bandwidth for other writes. */
    void (*rest)(void *context);
    void *context;
};

/* Creates, locks and allocates a segment. The file is removed after a failure. */
struct error *wal_make_segment(struct fs *fs, const char *path, uint64_t size, struct fs_file **file)
    __attribute__((warn_unused_result));
/* Makes the segment, or fills one that was only allocated. May be called on any thread.
 * Stops soon after *give_up becomes true (NULL:
 * never). Sets `file` or `error`, which is ERROR_NO_SPACE if the disk is nearly full. */
void wal_spare_make(struct wal_spare *spare, const atomic_bool *give_up);
/* Closes and removes the file. Accepts NULL. */
void wal_spare_free(struct wal_spare *spare);

#endif
