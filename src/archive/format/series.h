/* series: the folders and files of a continuous archive, and how to read them. Begin here to learn the archive.
 *
 *     DIR/                                          --backup-dir, or that of `etcdctl backup follow`
 *       etcd-20260102T030405Z.db                    full backups (member/backup.h)
 *       kept/                                       named points (named_point.h)
 *       .shipped/                                   what has left the host (shipping.h)
 *       archive/
 *         20260102T030405Z-CLUSTER-ID/              a series; with "-api" at the end if a client writes it
 *           POSITION-TIME-STEADY.db                 a base: a snapshot file of that position
 *           POSITION-STEADY-WRITER.changes          an open file: what happened after that position (changes.h)
 *           POSITION-STEADY-WRITER-POSITION-STEADY.changes.zst      a finished one, with its end; compressed
 *           after-ID-STEADY[-other]                 when this series began, that one had come so far
 *           restored-as-CLUSTER-STEADY              that cluster has taken its place (replaced_cluster.h)
 *           NUMBER.part                             a file that is being made
 *
 * A *series* is one history of one cluster, without a gap: its first base and its changes give every state since.
 * Later bases only shorten the replay, and let older files go. A writer that cannot prove that it continues a
 * series begins a new one: after changes were lost, a restore or an offline edit. So a *gap* is the time between two
 * series, and files of different series are never combined. One that begins with its cluster needs no file for its
 * first base.
 *
 * No order depends on a calendar. Positions come from the log, the steady clock from the series (changes_mark), and a
 * new series gets a later name than those beside it, whatever the time is.
 *
 * Each writer has files of its own, and begins one only at a position that the series has reached. Writers need no
 * locks: if two write at once, their files overlap, and readers skip what they have seen. Only an open file ever
 * changes, and its writer does not rely on it (writer.h). So directories can be copied into each other at any time.
 * Files with other names are never touched.
 */
#ifndef ARCHIVE_FORMAT_SERIES_H
#define ARCHIVE_FORMAT_SERIES_H

#include "archive/format/changes.h"
#include "base/arena.h"
#include "fs/fs.h"

#define SERIES_FOLDER "archive"
#define SERIES_PART   ".part"

#define SERIES_NO_LIMIT ((struct changes_position){INT64_MAX, UINT64_MAX})

/* The content of a finished file, which a small file must not be able to exceed. */
enum { SERIES_FINISHED_MAX = 255 << 20 };

enum series_kind { SERIES_BASE, SERIES_OPEN, SERIES_FINISHED };

struct series_file {
    const char *path; /* NULL: the empty base */
    enum series_kind kind;
    struct changes_position position;
    int64_t steady;
    int64_t time;        /* of a base: all changes in it had happened by then */
    uint64_t writer;     /* of changes */
    uint32_t digest;     /* of a snapshot file outside a series (changes.h) */
    bool is_full_backup; /* that stands in for a base (backup_base.h) */
    /* Of a finished file. An open one does not reach beyond `end`, and its `end_steady` is INT64_MAX. */
    struct changes_position end;
    int64_t end_steady;
};

struct series_link {
    const char *path;
    uint64_t id;
    int64_t steady;
    bool is_other_history; /* as far as the writer knew */
};

struct archive_series {
    const char *path;
    int64_t created;
    uint64_t cluster, id;
    bool is_from_api;
    bool is_abandoned; /* it is a branch that fork.h has split off */
                       /* Set by series_list_files; files are in the order of their positions. */
    struct series_file *bases, *changes;
    struct series_link *links;
    size_t base_count, change_count, link_count;
};

/* For points. Writers choose odd ids. */
static inline uint64_t series_point_id(const struct archive_series *series)
{
    return series->id + series->is_abandoned;
}

/* ---- lists; results lie in `arena` ---- */

/* All series in `directory`, oldest first. It may also be the folder "archive", or that of one series. */
struct error *series_list(struct fs *fs, const char *directory, struct arena *arena,
                          struct archive_series **all, size_t *count) __attribute__((warn_unused_result));
struct error *series_list_files(struct fs *fs, struct arena *arena, struct archive_series *series)
    __attribute__((warn_unused_result));
/* Adds the files of a copy of the series. */
void series_merge(struct archive_series *series, const struct archive_series *copy, struct arena *arena);
void series_add_base(struct archive_series *series, const struct series_file *base, struct arena *arena);

/* The paths for new ones. */
const char *series_path(const char *directory, const struct archive_series *series, struct arena *arena);
const char *series_file_path(const struct archive_series *series, const struct series_file *file,
                             struct arena *arena);
const char *series_link_path(const struct archive_series *series, const struct series_link *link,
                             struct arena *arena);

/* The bytes in these files. One that cannot be opened counts as empty. */
uint64_t series_size_of(struct fs *fs, const struct series_file *files, size_t count);
/* Removes the temporary files that killed writers have left. */
void series_remove_parts(struct fs *fs, const struct archive_series *series);
/* Whether changes[i] is an open file that has been finished, as when an old copy has brought it back. */
bool series_is_leftover(const struct archive_series *series, size_t i);
/* The oldest base from which no file is missing up to the end, judged by names; base_count: none. */
size_t series_first_whole_base(const struct archive_series *series);
/* The link of `later` to `earlier`, or NULL. */
const struct series_link *series_link_to(const struct archive_series *later,
                                         const struct archive_series *earlier);

/* ---- files of changes ---- */

/* Reads a file from at->offset on, and moves *at; a finished file only from its beginning. `visit` gets first the
 * header, as a mark without a time, and then each block. It returns false to stop. An open file may end in an
 * incomplete block, and may have been finished since it was listed. */
typedef bool series_visit_block(void *context, struct bytes entries, const struct changes_mark *mark);
struct error *series_read_file(struct fs *fs, const struct archive_series *series,
                               const struct series_file *file, struct changes_file *at,
                               series_visit_block *visit, void *context) __attribute__((warn_unused_result));
/* Reads a whole change file, only to find damage. */
struct error *series_check_file(struct fs *fs, const struct archive_series *series,
                                const struct series_file *file) __attribute__((warn_unused_result));
/* Appends its bytes from `offset` on, uncompressed. ERROR_TORN: it has fewer. */
struct error *series_read_content(struct fs *fs, const struct series_file *file, uint64_t offset,
                                  struct buf *content) __attribute__((warn_unused_result));
/* What a finished file with this content holds. */
void series_compress(struct bytes content, struct buf *out);

/* The last mark of a file. Begin with zeros; later calls read only what is new. Damage ends the file. */
struct series_end {
    struct changes_file at;
    struct changes_mark mark;
    bool is_damaged;
};
struct error *series_read_end(struct fs *fs, const struct archive_series *series,
                              const struct series_file *file, struct series_end *end)
    __attribute__((warn_unused_result));
/* The furthest mark of the series; its revision is 0 if there is none. */
struct error *series_find_end(struct fs *fs, const struct archive_series *series, struct changes_mark *mark)
    __attribute__((warn_unused_result));

static inline int series_compare(struct changes_position a, int64_t a_steady, struct changes_position b,
                                 int64_t b_steady)
{
    int order = changes_compare(a, b);
    return order != 0 ? order : (a_steady > b_steady) - (a_steady < b_steady);
}

static inline int series_compare_marks(const struct changes_mark *a, const struct changes_mark *b)
{
    return series_compare(a->position, a->steady, b->position, b->steady);
}

#endif
