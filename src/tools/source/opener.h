/* opener: finds the stored data in what a user names. Every command that reads snapshots, data directories or backups
 * begins here.
 *
 * A name may be a file, a pipe ("-" is standard input) or a folder, and anything in it may be packed (unpacked_fs.h).
 * Folders are searched with all below them. Snapshots are known by their content, whatever their names. Data directories
 * and archives are known by their layout. Nothing is changed.
 *
 * The opener does not choose between states: for backups, that is up to archive/restore/loose_snapshots.h.
 */
#ifndef TOOLS_SOURCE_OPENER_H
#define TOOLS_SOURCE_OPENER_H

#include "archive/restore/restore.h"
#include "base/buf.h"
#include "tools/source/unpacked_fs.h"

enum opened_kind {
    OPENED_NOTHING, /* after an error */
    /* one file. If the user named it directly, it may be missing or no snapshot; the code that reads it
     * reports that */
    OPENED_SNAPSHOT,
    OPENED_MEMBER,  /* a data directory */
    OPENED_LOG,     /* a write-ahead log without a database */
    OPENED_BACKUPS, /* archives and snapshots to choose from. Their folder may be a data directory, too */
};

enum opener_reason {
    OPENER_NO_DATA,
    OPENER_SPECIAL,
    OPENER_UNSEARCHED,
    OPENER_UNFINISHED,
    OPENER_LONE_LOG,
    OPENER_BESIDE_MEMBER,
    OPENER_OTHER_ARCHIVE,
    OPENER_PACKED_OLD,
    OPENER_PACKED_UNDATED,
};

/* How many of the packed files beside a backup archive to unpack, among those modified after the archive's
 * end. If the folder was copied without its file times, that is all of them. The remaining files are unpacked
 * only if the archive lacks the requested state (archive_place.widen). */
enum opener_effort {
    OPENER_QUICK,    /* only the newest such file; enough for looking at keys */
    OPENER_THOROUGH, /* all such files */
};

/* What opener_open has found. Access all its paths through `fs`, since they may lead into packed files. */
struct opened {
    struct fs *fs;
    enum opened_kind kind;
    const char *path;
    const char *member;         /* the data directory that `path` is, or whose database it is; or NULL */
    const char *wal;            /* the separate folder of the log, or "" */
    struct archive_place place; /* for OPENED_BACKUPS */
    struct opener_passed {
        const char *path;
        enum opener_reason reason;
    } * passed;
    size_t passed_count;
};

/* Finds the stored data at the paths in `names`, which together form one source. names->fs must come from
 * unpacked_fs_new. `wal` is the member's --wal-dir, or "". The result is allocated in `arena`, and lists the
 * skipped files even after an error. `*opened` must not be moved. */
struct error *opener_open(const struct archive_place *names, const char *wal, enum opener_effort effort,
                          struct arena *arena, struct opened *opened) __attribute__((warn_unused_result));

/* Appends a line for each file that was skipped. */
void opener_describe_passed(const struct opened *opened, struct buf *out);

/* Whether the path is a folder, a packed file or a database, which opener_open handles, rather than a text
 * file. A pipe is not read, and counts as text. */
bool opener_accepts(const char *path);

#endif
