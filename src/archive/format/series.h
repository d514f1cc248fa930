/* series: the folders and files of the continuous archive, and how to read them. Begin here to learn the archive.
 *
 * The archive records every change of a cluster, so that any moment can be restored. Its code follows the steps: write/
 * records changes, retain/ removes old ones, ship/ copies files off the host, and restore/ builds a database.
 *
 *     DIR/                                          --backup-dir, or that of `etcdctl backup follow`
 *       etcd-20260102T030405Z.db                    full backups (member/backup.h)
 *       kept/                                       named points (named_point.h)
 *       .shipped/                                   which files have left the host (ship/ship_queue.h)
 *       series-lost                                 a series has vanished from here (write/series_trail.h)
 *       archive/
 *         CLUSTER.lock                              `etcdctl backup follow` locks it
 *         .gone-TIME-ID                             retention has removed that series (retain/gone_series.h)
 *         20260102T030405Z-CLUSTER-ID/              a series; with "-api" at the end if a client writes it
 *           POSITION-TIME-STEADY.db                 a *base*: a snapshot file of that position
 *           POSITION-STEADY-WRITER.changes          an *open* file: the changes after that position (changes.h)
 *           POSITION-STEADY-WRITER-POSITION-STEADY.changes.zst      a *finished* file, with its end; compressed
 *           after-ID-STEADY[-other]                 a *link*: how far series ID had come when this one began
 *           restored-as-CLUSTER-STEADY              that cluster has replaced this one (retain/replaced_cluster.h)
 *           rules-MEMBER-CHECKSUM                   that member's traffic rules and overrides (rule_copies.h)
 *           NUMBER.part                             a temporary file
 *
 * A *series* is one history of one cluster, without a gap: its first base and its changes give every state since. Later
 * bases only shorten the replay, and allow older files to be removed. A writer that cannot prove that it continues a
 * series begins a new one: after lost changes, a restore or an offline edit. So a *gap* is the time between two series,
 * and files of different series are never combined. A series that begins with its cluster needs no file for its first
 * base.
 *
 * No order depends on the wall clock. A POSITION is a revision and a raft index. STEADY is a reading of the series' own
 * clock, which never jumps (changes_mark). A new series gets a later name than those beside it, whatever the time is.
 *
 * Each writer has its own files, and begins one only at a position that the series has reached. Writers need no locks: if
 * two write at once, their files overlap, and readers skip what they have seen. Only an open file ever changes, and its
 * writer has a copy in memory (writer.h). So directories can be copied into each other at any time. Files with other
 * names are never touched.
 */
#ifndef ARCHIVE_FORMAT_SERIES_H
#define ARCHIVE_FORMAT_SERIES_H

#include "archive/format/changes.h"
#include "archive/format/point.h"
#include "base/arena.h"
#include "fs/fs.h"

#define SERIES_FOLDER          "archive"
#define SERIES_FINISHED_SUFFIX ".changes.zst"
#define SERIES_PART_SUFFIX     ".part"
#define SERIES_LOCK_SUFFIX     ".lock"
#define SERIES_GONE_PREFIX     ".gone-"
#define SERIES_LOST_NOTE       "series-lost"

#define SERIES_NO_LIMIT ((struct changes_position){INT64_MAX, UINT64_MAX})

/* The limit of a finished file's uncompressed size, so that a small file cannot exhaust the memory. */
enum { SERIES_FINISHED_SIZE_MAX = 255 << 20 };

enum series_kind { SERIES_BASE, SERIES_OPEN, SERIES_FINISHED };

struct series_file {
    const char *path; /* NULL: the base is the empty database of a new cluster */
    enum series_kind kind;
    struct changes_position position;
    int64_t steady;
    int64_t time;        /* for a base: all its changes had happened by this time */
    uint64_t writer;     /* for a change file: the id of its writer */
    uint32_t digest;     /* for a snapshot outside a series: its digest (changes.h) */
    bool is_full_backup; /* a full backup serves as this base (backup_base.h) */
    /* Where a finished file ends. For an open file, `end` is an upper bound, and `end_steady` is INT64_MAX. */
    struct changes_position end;
    int64_t end_steady;
};

struct series_link {
    const char *path;
    uint64_t id;
    int64_t steady;
    bool is_other_history; /* the writer knew that the cluster does not continue that series */
};

struct archive_series {
    const char *path;
    int64_t created;
    uint64_t cluster, id;
    bool is_from_api;
    bool is_abandoned; /* this is the older branch of a forked series (restore/fork.h) */
                       /* Set by series_list_files; files are in the order of their positions. */
    struct series_file *bases, *changes;
    struct series_link *links;
    size_t base_count, change_count, link_count;
};

/* Returns the id by which restore points name the series. Writers choose only odd ids, so that the abandoned
 * branch of a fork can use the next even one. */
static inline uint64_t series_point_id(const struct archive_series *series)
{
    return series->id + series->is_abandoned;
}

/* Returns the restore point, without a hash, for a position in the series. `series` is NULL for a snapshot file. */
static inline struct archive_point series_point(const struct archive_series *series,
                                                struct changes_position position)
{
    return (struct archive_point){series != NULL ? series_point_id(series) : 0, .position = position};
}

/* ---- listing; results are allocated in `arena` ---- */

/* Lists all series, oldest first. `directory` is a backup directory, its folder "archive", or the folder of
 * one series. */
struct error *series_list(struct fs *fs, const char *directory, struct arena *arena,
                          struct archive_series **all, size_t *count) __attribute__((warn_unused_result));
struct error *series_list_files(struct fs *fs, struct arena *arena, struct archive_series *series)
    __attribute__((warn_unused_result));
/* Adds the files of a copy of the series. */
void series_merge(struct archive_series *series, const struct archive_series *copy, struct arena *arena);
void series_add_base(struct archive_series *series, const struct series_file *base, struct arena *arena);

/* These build the path of a series, of a file in it, and of a link. */
const char *series_path(const char *directory, const struct archive_series *series, struct arena *arena);
const char *series_file_path(const struct archive_series *series, const struct series_file *file,
                             struct arena *arena);
const char *series_link_path(const struct archive_series *series, const struct series_link *link,
                             struct arena *arena);

/* Returns the total size of these files. A file that cannot be opened counts as empty. */
uint64_t series_size_of(struct fs *fs, const struct series_file *files, size_t count);
/* Removes the temporary files that killed writers have left. */
void series_remove_temporary_files(struct fs *fs, const struct archive_series *series);
/* Whether changes[i] is an open file whose finished version also exists. Copying an old directory over the
 * archive can bring such a file back. */
bool series_is_leftover(const struct archive_series *series, size_t i);
/* Returns the index of the oldest base after which no change file is missing, or base_count if there is none.
 * Only file names are checked. */
size_t series_first_whole_base(const struct archive_series *series);
/* Returns the link file in `later` that says where `earlier` had ended, or NULL. */
const struct series_link *series_link_to(const struct archive_series *later,
                                         const struct archive_series *earlier);

/* ---- files of changes ---- */

/* Receives the file's header first, as a mark without a time, and then each block. Returns false to stop. */
typedef bool series_visit_block(void *context, struct bytes entries, const struct changes_mark *mark);

/* Reads a change file from at->offset on, and advances *at. A finished file can only be read from its start.
 * An open file may end in an incomplete block, and may have been finished since it was listed. */
struct error *series_read_file(struct fs *fs, const struct archive_series *series,
                               const struct series_file *file, struct changes_file *at,
                               series_visit_block *visit, void *context) __attribute__((warn_unused_result));
/* Reads a whole change file, only to find damage. */
struct error *series_check_file(struct fs *fs, const struct archive_series *series,
                                const struct series_file *file) __attribute__((warn_unused_result));
/* Appends a change file's uncompressed bytes from `offset` on. ERROR_TORN: the file is shorter than `offset`. */
struct error *series_read_content(struct fs *fs, const struct series_file *file, uint64_t offset,
                                  struct buf *content) __attribute__((warn_unused_result));
/* Appends the compressed form of `content`, as a finished file stores it. */
void series_compress(struct bytes content, struct buf *out);

/* The last mark of a file, or the last before any damage. Zero this struct before the first series_read_end;
 * later calls then read only the new blocks. */
struct series_end {
    struct changes_file at;
    struct changes_mark mark;
    bool is_damaged;
};
struct error *series_read_end(struct fs *fs, const struct archive_series *series,
                              const struct series_file *file, struct series_end *end)
    __attribute__((warn_unused_result));
/* Finds the last mark of the series. The mark's revision is 0 if the series has none. */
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
