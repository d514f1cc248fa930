/* writer: appends changes and base snapshots to one series of the archive (series.h), and tracks the series'
 * end, its *tail*, which other writers may move, too.
 *
 * A writer has at most one open change file, and keeps a copy in memory. It *finishes* the file by writing
 * that copy compressed: when the file is large or old, and at once if somebody has replaced, shortened or
 * removed it. So no damage to an open file loses a change while its writer lives. But if the series was
 * replaced by an older copy that ends before the open file begins, the writer drops the file, and the tail
 * moves back. The writer's caller then records the changes again from there, so no hole is left.
 *
 * write/member_archive.h and write/client_archive.h decide what to write. One thread uses a writer, and any
 * call may block on the file system. After an error, the writer can be used again. `clock` is a reading of
 * the monotonic clock. */
#ifndef ARCHIVE_FORMAT_WRITER_H
#define ARCHIVE_FORMAT_WRITER_H

#include "archive/format/folder_watch.h"
#include "archive/format/series.h"

struct writer_config {
    struct fs *fs;
    const char *directory; /* borrowed */
    uint64_t cluster;
    uint64_t id; /* unique among the writers that run at once */
    bool is_from_api;
    bool has_other_history; /* the cluster is known not to continue the previous series */
    bool
        may_follow_restore; /* the writer has recently lost sight of the cluster, and could have missed a restore */
    int64_t file_age;       /* finish a file this long after its first change; 0: after ten minutes */
    /* The member ids of the cluster that this one replaced in a restore (replaced_cluster.h); borrowed. */
    const uint64_t *replaced;
    size_t replaced_count;
};

struct writer {
    struct writer_config config;
    struct archive_series series; /* the series and its files, as of the last writer_refresh */
    struct changes_mark tail;     /* the last mark of the series, from any writer */
    bool has_tail;                /* this writer wrote the tail; if several did, the lowest id wins */
    bool is_tail_torn;            /* unreadable bytes follow the tail, as after a power failure */
    int64_t steady;    /* the series' own clock (changes_mark.steady), as of the last writer_refresh */
    int64_t marked_at; /* `steady` at the last mark that this process wrote; 0: none */
    uint64_t written;  /* the bytes appended so far */
    /* The writer's caller may set the next two fields. */
    /* the newest hash of the cluster; copied into marks that have reached its position */
    struct changes_checksum checksum;
    uint64_t file_size; /* a file is finished at this size, or at 16 MiB */
    /* These are private. */
    struct arena *arena, *listing;
    struct arena *scratch; /* reset by each writer_refresh */
    struct folder_watch watch;
    int64_t clock;
    struct writer_known_end *known; /* cached ends of the series' open files */
    size_t known_count;
    struct writer_file *open; /* this writer's open file; NULL: the next block begins a new file */
    const char *part;         /* the temporary path of the base that is being written */
    /* The buffer of the last large file, for reuse: fresh pages cost more than compressing. */
    struct buf spare;
};

/* Opens an existing series, and copies `series`. After success, release the writer with writer_free. */
struct error *writer_open(const struct writer_config *config, const struct archive_series *series,
                          int64_t clock, struct writer **writer) __attribute__((warn_unused_result));

/* Like writer_open, but creates a series. `id` must be random and odd. `start` is the state before the first
 * change. The series can be restored once it has a base. */
struct error *writer_create(const struct writer_config *config, uint32_t id, const struct changes_mark *start,
                            int64_t clock, struct writer **writer) __attribute__((warn_unused_result));
/* Frees the writer, and leaves its open file unfinished. Accepts NULL. */
void writer_free(struct writer *writer);

/* Updates `series` and the tail. ERROR_NOT_FOUND: the series has been removed. */
struct error *writer_refresh(struct writer *writer, int64_t clock) __attribute__((warn_unused_result));
/* Durably appends entries after the tail. Without entries, it records that nothing changed up to mark->time.
 * The writer supplies the mark's `steady` and `checksum` itself. */
struct error *writer_append(struct writer *writer, struct bytes entries, const struct changes_mark *mark)
    __attribute__((warn_unused_result));
/* Returns how many bytes of entries to append at once, few enough to fit on a small volume. */
size_t writer_block_size(const struct writer *writer);
/* Finishes the writer's open file now. */
struct error *writer_finish(struct writer *writer) __attribute__((warn_unused_result));
/* Makes the next mark begin a new file, as after a restart, so that readers treat the jump in time as a pause
 * of the writer. */
void writer_pause(struct writer *writer);
/* Finishes one open file that nobody writes any more, if there is one. Call it after writer_refresh. */
struct error *writer_finish_orphan(struct writer *writer) __attribute__((warn_unused_result));

/* Finishes some of the open files of earlier series, so that they can be shipped. */
void writer_finish_earlier_series(struct writer *writer);

/* ---- bases ---- */

/* A new name for a temporary file. Valid until the next writer_refresh. */
const char *writer_part_path(struct writer *writer);

/* Creates an empty file for a base. The caller writes a snapshot into it, syncs it, and calls
 * writer_end_base. */
struct error *writer_begin_base(struct writer *writer, struct fs_file **file)
    __attribute__((warn_unused_result));

/* Closes, verifies and renames the base. `error` is the result of writing it. In *mark, the caller sets the
 * index, and a time and a steady time by which all changes in the file had happened. This function sets the
 * revision and digest. */
struct error *writer_end_base(struct writer *writer, struct fs_file *file, struct error *error,
                              struct changes_mark *mark) __attribute__((warn_unused_result));

#endif
