/* series: the folders and files of a continuous archive, and how to read them. Begin here to learn the archive.
 *
 *     DIR/                                          --backup-dir, or that of `etcdctl backup follow`
 *       etcd-20260102T030405Z.db                    full backups (member/backup.h), which the archive leaves alone
 *       archive/
 *         20260102T030405Z-CLUSTER-ID/              a series; with "-api" at the end if a client writes it
 *           REVISION-INDEX-TIME.db                  a base: a snapshot file of that position
 *           REVISION-INDEX-TIME-WRITER.changes      what happened after that position (changes.h)
 *           WRITER.part                             a base that is being written
 *
 * A *series* is one history of one cluster, without a gap: its first base and its changes give every state since.
 * Later bases only shorten the replay, and let older files go. A writer that cannot prove that it continues a
 * series begins a new one: after changes were lost, or after the cluster was restored and its revisions went back.
 * So a *gap* is the time between two series, and files of different histories are never combined. A series that
 * begins with its cluster needs no file for its first base.
 *
 * Each writer has files of its own, and begins one only at a position that the series has reached. Writers need
 * no locks: if two write at once, their files overlap, and readers skip what they have seen. Directories can be
 * copied into each other. Files with other names are never touched.
 */
#ifndef ARCHIVE_SERIES_H
#define ARCHIVE_SERIES_H

#include "archive/changes.h"
#include "base/arena.h"
#include "fs/fs.h"

#define SERIES_FOLDER "archive"

struct series_file {
    const char *path; /* NULL: the empty base */
    struct changes_position position;
    int64_t time;    /* when it was begun, in nanoseconds since 1970 */
    uint64_t writer; /* of changes */
};

struct archive_series {
    const char *path;
    int64_t created;
    uint64_t cluster, id;
    bool is_from_api;
    /* Set by series_list_files, in the order of their positions. */
    struct series_file *bases, *changes;
    size_t base_count, change_count;
};

/* All series in `directory`, oldest first. It may also be the folder "archive", or that of one series. Here and
 * below, results lie in `arena`. */
struct error *series_list(struct fs *fs, const char *directory, struct arena *arena,
                          struct archive_series **all, size_t *count) __attribute__((warn_unused_result));
struct error *series_list_files(struct fs *fs, struct arena *arena, struct archive_series *series)
    __attribute__((warn_unused_result));

/* The bytes in these files. One that cannot be opened counts as empty. */
uint64_t series_size_of(struct fs *fs, const struct series_file *files, size_t count);

/* The paths for new ones. */
const char *series_path(const char *directory, const struct archive_series *series, struct arena *arena);
const char *series_file_path(const struct archive_series *series, const struct series_file *file,
                             bool is_base, struct arena *arena);

/* Reads a file of changes from at->offset on, and moves *at. `visit` gets each block, and returns false to stop.
 * An incomplete block at the end is no error. */
typedef bool series_visit_block(void *context, struct bytes entries, const struct changes_mark *mark);
struct error *series_read_file(struct fs *fs, const struct archive_series *series,
                               const struct series_file *file, struct changes_file *at,
                               series_visit_block *visit, void *context) __attribute__((warn_unused_result));

/* The last mark of a file. Begin with zeros; later calls read only what is new. Damage ends the file. */
struct series_end {
    struct series_file file; /* without the path */
    struct changes_file at;
    struct changes_mark mark;
};
struct error *series_read_end(struct fs *fs, const struct archive_series *series,
                              const struct series_file *file, struct series_end *end)
    __attribute__((warn_unused_result));
/* Whether the writer of changes[i] has a later file that begins at or before `position`. */
bool series_is_superseded(const struct archive_series *series, size_t i, struct changes_position position);
/* The furthest mark of the series; its revision is 0 if there is none. */
struct error *series_find_end(struct fs *fs, const struct archive_series *series, struct changes_mark *mark)
    __attribute__((warn_unused_result));

#define SERIES_NO_LIMIT ((struct changes_position){INT64_MAX, UINT64_MAX})

/* By position, then by time. */
static inline int series_compare_marks(const struct changes_mark *a, const struct changes_mark *b)
{
    int order = changes_compare(a->position, b->position);
    return order != 0 ? order : (a->time > b->time) - (a->time < b->time);
}

#endif
