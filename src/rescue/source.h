/* source: something that data can be rescued from, as it was found: a member's data directory, a snapshot or
 * database file, or a folder of backups with its archive. It may have been written by cetcd or etcd, and is
 * never changed.
 *
 * While a source is open, its database is locked for reading, so no member can start on it. */
#ifndef RESCUE_SOURCE_H
#define RESCUE_SOURCE_H

#include "archive/restore/restore.h"
#include "rescue/salvaged_log.h"
#include "rescue/state.h"

enum rescue_part_kind { RESCUE_DATABASE, RESCUE_LOG, RESCUE_SNAP_FILE, RESCUE_SNAPSHOT, RESCUE_ARCHIVE };
enum rescue_condition { RESCUE_INTACT, RESCUE_DAMAGED, RESCUE_MISSING };

struct rescue_part {
    enum rescue_part_kind kind;
    enum rescue_condition condition;
    const char *path;
    const char *detail;          /* what is damaged, or what could not be checked; may be NULL */
    uint64_t first_index, index; /* the range of log entries that the part covers; 0: unknown */
    int64_t revision;            /* the part's highest revision; 0: unknown, or no keys */
};

/* The source owns all its texts and arrays. */
struct rescue_source {
    const char *path;
    bool is_directory; /* the source is a member's data directory */
    const char *root;  /* that directory's root (datadir_find) */
    bool is_renamed;   /* its folder "member" has another name */
    struct {
        struct rescue_part *items;
        size_t count;
    } parts;
    const char *name, *peer_urls; /* the member's name and URLs; NULL: unknown */
    size_t voters;                /* the number of voters in its cluster; 0: unknown */
    uint64_t *voter_ids;
    const char *fence; /* why the member must not rejoin its cluster, or NULL */
    bool must_heal;    /* the member starts, but has lost part of its log (node/rejoin.c) */
    bool is_removed;   /* the member was removed from its cluster; `fence` is set, too */
    bool has_rivals;  /* the source's archive has other histories, which its newest state does not continue */
    bool has_v2_keys; /* the data have keys of the v2 API, which a member refuses and a rescue leaves out */
    /* Why a starting member would refuse the log or lose committed entries from it, or NULL. */
    const char *log_refusal;
    bool has_usable_database; /* a member would accept the database together with the log */
    bool lacks_volume;        /* the database is a link to a missing file */
    bool hides_damage;        /* the database is damaged, but a member would start on it */
    bool has_old_database;    /* the database is intact, but older than the log's snapshot */
    struct salvaged_log log;
    bool has_diverged; /* the member has found that its data differs from the majority's */
    struct buf passed; /* a line for each snapshot in the folder that was skipped, and why */
    /* a warning that a skipped snapshot may be the one that the operator means, or NULL */
    const char *skipped_snapshot_warning;

    /* The remaining fields are private to src/rescue. */
    const char *member_folder;
    struct arena *arena;
    struct {
        struct state_file **items;
        size_t count;
    } files;
    const struct state_file *database; /* the member's own database, or NULL */
    struct {
        uint64_t *items;
        size_t count;
    } removed;           /* the ids of members known to be removed */
    int64_t origin;      /* the revision at which the cluster began; 0: unknown */
    uint64_t snap_index; /* the index of the newest .snap file */
};

struct rescue_backups {
    struct archive_place place;
    const char *scratch; /* a temporary path for the archive's last state */
};

/* Opens and examines a source; damage is not an error. `wal_directory` is the member's --wal-dir, or "". `backups` is what
 * a folder of backups at `path` holds, and otherwise NULL. ERROR_LOCKED: a member is running on the source.
 * ERROR_NOT_FOUND: it has no etcd data. ERROR_INVALID: its database and log do not belong together. */
struct error *rescue_source_open(struct fs *fs, const char *path, const char *wal_directory,
                                 const struct rescue_backups *backups, struct rescue_source **source)
    __attribute__((warn_unused_result));
/* Accepts NULL. */
void rescue_source_free(struct rescue_source *source);

/* Marks `source` as removed if `other` lists it as a removed member. A member that was down may not know of
 * its own removal. */
void rescue_source_note_removal(struct rescue_source *source, const struct rescue_source *other);

/* Whether a's log is more up to date than b's, as in a raft election: by last term, then by last index. */
bool rescue_source_is_further(const struct rescue_source *a, const struct rescue_source *b);

#endif
