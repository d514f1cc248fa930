/* writer: adds changes and bases to a series (series.h), and follows what other writers add to it.
 *
 * It has at most one open file, and keeps that in memory, too. From there it *finishes* the file: when it is large or
 * old, and at once if somebody has replaced, shortened or removed it. So nothing that happens to an open file loses a
 * change while its writer lives.
 *
 * It decides nothing else: member_archive.h and follow.h do. One thread uses a writer. Any call may take as long as the
 * directory does. After an error, the writer can be used again. `clock` is a reading of the monotonic clock.
 */
#ifndef ARCHIVE_FORMAT_WRITER_H
#define ARCHIVE_FORMAT_WRITER_H

#include "archive/format/folder_watch.h"
#include "archive/format/series.h"

struct writer_config {
    struct fs *fs;
    const char *directory; /* borrowed */
    uint64_t cluster;
    uint64_t id; /* of the writer; no two that run at once may have the same */
    bool is_from_api;
    bool has_other_history; /* the cluster is known to have another than the series before a new one */
    int64_t file_age;       /* a file is finished so long after its first change; 0: after ten minutes */
    /* The members whose place a restore gave to this cluster (replaced_cluster.h); borrowed. */
    const uint64_t *replaced;
    size_t replaced_count;
};

struct writer {
    struct writer_config config;
    struct archive_series series; /* with its files, as of the last writer_refresh */
    struct changes_mark tail;     /* how far the series reaches */
    bool has_tail;                /* this writer has written it; of several, the one with the lowest id */
    bool is_tail_torn; /* unreadable bytes follow it, as after a power failure, until the next block */
    int64_t steady;    /* the series' clock, as of the last writer_refresh */
    uint64_t written;  /* bytes so far */
    /* The owner may set these. */
    struct changes_checksum checksum; /* it goes into the marks once they have reached it */
    uint64_t file_size;               /* a file is finished at this size, or at 16 MiB */
    /* These are private. */
    struct arena *arena, *listing;
    struct arena *scratch; /* until the next writer_refresh */
    struct folder_watch watch;
    int64_t clock;
    struct writer_known *known; /* the ends of the open files */
    size_t known_count;
    struct writer_file *open; /* NULL: the next block begins a new one */
    const char *part;         /* of the base that is being written */
    struct buf
        spare; /* the memory of the last file, if that was large: fresh pages cost more than compressing */
};

/* Both need writer_free after success. `series` is copied. `id` must be random, and `start` is the state
 * before the first change. The series can be restored once it has a base. */
struct error *writer_open(const struct writer_config *config, const struct archive_series *series,
                          int64_t clock, struct writer **writer) __attribute__((warn_unused_result));
struct error *writer_create(const struct writer_config *config, uint32_t id, const struct changes_mark *start,
                            int64_t clock, struct writer **writer) __attribute__((warn_unused_result));
/* Does not touch the directory. Accepts NULL. */
void writer_free(struct writer *writer);

/* Updates `series` and the tail. ERROR_NOT_FOUND: the series has been removed. */
struct error *writer_refresh(struct writer *writer, int64_t clock) __attribute__((warn_unused_result));
/* Appends the entries that follow the tail, durably. Without entries, it only notes that there were none up to
 * mark->time. The mark's steady clock and checksum are the writer's. */
struct error *writer_append(struct writer *writer, struct bytes entries, const struct changes_mark *mark)
    __attribute__((warn_unused_result));
/* How many bytes of entries to append at once, so that a small volume can take them. */
size_t writer_block_size(const struct writer *writer);
/* Finishes its open file now. */
struct error *writer_finish(struct writer *writer) __attribute__((warn_unused_result));
/* Finishes one open file that nobody writes any more, if there is one. Call it after writer_refresh. */
struct error *writer_finish_orphan(struct writer *writer) __attribute__((warn_unused_result));

/* Finishes some open files of the series that this one has succeeded, so that they can be shipped. */
void writer_finish_former(struct writer *writer);

/* ---- bases ---- */

/* A new name for a temporary file. Valid until the next writer_refresh. */
const char *writer_part_path(struct writer *writer);

/* Creates an empty file for a base. Write a snapshot file into it and sync it. Then pass the result of that to
 * writer_end_base, which closes the file, verifies it and gives it its name. Of `mark`, it takes the index, and a
 * time and a steady time by which all changes in the file had happened. It sets the revision and the digest. */
struct error *writer_begin_base(struct writer *writer, struct fs_file **file)
    __attribute__((warn_unused_result));
struct error *writer_end_base(struct writer *writer, struct fs_file *file, struct error *error,
                              struct changes_mark *mark) __attribute__((warn_unused_result));

#endif
