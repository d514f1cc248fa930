/* writer: adds changes and bases to a series (series.h), and follows what other writers add to it.
 *
 * It decides nothing: server/upkeep/archiver.h and `etcdctl backup follow` do. One thread uses a writer. Any call
 * may take as long as the directory does. After an error, the writer can be used again.
 */
#ifndef ARCHIVE_WRITER_H
#define ARCHIVE_WRITER_H

#include "archive/series.h"

struct writer_config {
    struct fs *fs;
    const char *directory; /* borrowed */
    uint64_t cluster;
    uint64_t id; /* of the writer; no two that run at once may have the same */
    bool is_from_api;
    uint64_t bytes_max; /* as in retention_policy, to choose the size of files */
};

struct writer {
    struct writer_config config;
    struct archive_series series; /* with its files, as of the last writer_look */
    struct changes_mark tail;     /* how far the series reaches */
    bool has_tail;                /* this writer has written it; of several, the one with the lowest id */
    uint64_t written;             /* bytes so far */
    /* These are private. */
    struct arena *arena, *listing;
    struct series_end *ends; /* of the newest file of each writer */
    size_t end_count;
    struct fs_file *file; /* NULL: the next block begins a new one */
};

/* Both need writer_free after success. `series` is copied. `id` must be random, and `start` is the state
 * before the first change. The series can be restored once it has a base. */
struct error *writer_open(const struct writer_config *config, const struct archive_series *series,
                          struct writer **writer) __attribute__((warn_unused_result));
struct error *writer_create(const struct writer_config *config, uint32_t id, const struct changes_mark *start,
                            struct writer **writer) __attribute__((warn_unused_result));
/* Accepts NULL. */
void writer_free(struct writer *writer);

/* Updates `series` and the tail. ERROR_NOT_FOUND: the series has been removed. */
struct error *writer_look(struct writer *writer) __attribute__((warn_unused_result));
/* Appends the entries that follow the tail, durably. Without entries, it only notes that there were none up to
 * mark->time. */
struct error *writer_append(struct writer *writer, struct bytes entries, const struct changes_mark *mark)
    __attribute__((warn_unused_result));

/* ---- bases ---- */

/* Creates an empty file for a base, if `size` and `reserve` more bytes are free. Write a snapshot file into it
 * and sync it. Then pass the result of that to writer_end_base, which closes the file, verifies it and gives it
 * its name. `time` is one by which all changes in it had happened. The position's revision is read from the file. */
struct error *writer_begin_base(struct writer *writer, uint64_t size, uint64_t reserve, struct fs_file **file)
    __attribute__((warn_unused_result));
struct error *writer_end_base(struct writer *writer, struct fs_file *file, struct error *error,
                              struct changes_position *position, int64_t time)
    __attribute__((warn_unused_result));

#endif
