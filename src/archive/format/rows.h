/* rows: reads what the archive needs from a database: its position, its hashes, and changes that a writer has missed.
 *
 * It reads bolt's rows directly, without the key index, so it works on snapshot files as well as on a running member.
 */
#ifndef ARCHIVE_FORMAT_ROWS_H
#define ARCHIVE_FORMAT_ROWS_H

#include "archive/format/changes.h"
#include "fs/fs.h"
#include "member/buckets.h"

/* Reads the database's position and digest into *mark, and its compacted revision into *compacted (0: none).
 * `compacted` may be NULL. */
struct error *rows_read_mark(const struct backend_reader *reader, struct changes_mark *mark,
                             int64_t *compacted) __attribute__((warn_unused_result));
struct error *rows_read_file_mark(struct fs *fs, const char *path, struct changes_mark *mark)
    __attribute__((warn_unused_result));
/* Reads the changes_digest of the last row of this revision into *digest; 0 if the revision has no row. */
struct error *rows_read_digest(const struct backend_reader *reader, int64_t revision, uint32_t *digest)
    __attribute__((warn_unused_result));

/* Hashes of a database's state, without the member list. They are cheap, because bolt keeps a running sum of
 * all rows: the cost grows only with the number of leases and users. */
struct rows_sums {
    uint32_t shared; /* the hash of what is equal on all members: no passwords or remaining TTLs */
    uint32_t whole;
    uint64_t leases, users;
    bool is_compacting; /* a compaction is running, so the sums will still change */
};
struct error *rows_read_sums(const struct backend_reader *reader, struct rows_sums *sums)
    __attribute__((warn_unused_result));

struct error *rows_read_file_sums(struct fs *fs, const char *path, struct rows_sums *sums)
    __attribute__((warn_unused_result));

/* Whether the oldest key of the database file `later` is missing from the file `earlier`, although that key
 * already existed at `revision`, the revision of `earlier`. The two databases then have different histories.
 * Unlike a digest, this evidence outlasts compactions. */
bool rows_lack_oldest_key(struct fs *fs, const char *earlier, int64_t revision, const char *later);

/* Appends the operations of the revision after mark->position, and moves the mark to that partial position. The
 * caller ends the entry. The revision must exist, and must not be compacted. */
struct error *rows_add_revision(const struct backend_reader *reader, struct buf *entries,
                                struct changes_mark *mark) __attribute__((warn_unused_result));
/* Appends operations that replace the content of every bucket except the keys: leases, users, members and so
 * on. */
struct error *rows_add_other_buckets(const struct backend_reader *reader, struct buf *entries)
    __attribute__((warn_unused_result));

#endif
