/* snapshot_file: the files that `snapshot save` writes.
 *
 * Such a file is a bolt file of whole pages. If it came from a server, 32 bytes follow: the SHA-256 of
 * everything before them. The size shows whether they are there: it is then 32 more than a multiple of 512.
 * The `db` in a data directory is a valid snapshot file without a digest.
 */
#ifndef MEMBER_SNAPSHOT_FILE_H
#define MEMBER_SNAPSHOT_FILE_H

#include "base/error.h"
#include "fs/fs.h"

enum { SNAPSHOT_DIGEST_SIZE = 32 };

bool snapshot_file_has_digest(uint64_t size);

struct snapshot_status {
    uint32_t hash;    /* CRC-32C of the names, keys and values of all buckets, in order */
    int64_t revision; /* revision of the last row */
    uint64_t keys;    /* number of live keys */
    uint64_t size;    /* total size of the pages, in bytes */
    char version[32]; /* storage version; "" up to 3.5 */
};

/* Checks the file and summarises its content. Does not change it. */
struct error *snapshot_file_status(struct fs *fs, const char *path, struct snapshot_status *status)
    __attribute__((warn_unused_result));

/* Copies the pages to a new file at `to`, syncs it and compares the digest. With `skip_digest`, the digest
 * may be missing or wrong, and all pages and rows of the copy are checked instead. The error says what is wrong; `to`
 * may then be incomplete. */
struct error *snapshot_file_copy(struct fs *fs, const char *from, const char *to, bool skip_digest)
    __attribute__((warn_unused_result));

/* Makes the same checks on a file that is itself the copy, cuts off its digest and syncs it. */
struct error *snapshot_file_to_database(struct fs *fs, const char *path, bool skip_digest)
    __attribute__((warn_unused_result));

/* Compares only the digest, for a caller that is going to check the pages as it reads them. */
struct error *snapshot_file_check_digest(struct fs *fs, const char *path) __attribute__((warn_unused_result));

/* Makes the checks of snapshot_file_copy without copying. Does not change the file. */
struct error *snapshot_file_verify(struct fs *fs, const char *path, bool skip_digest)
    __attribute__((warn_unused_result));

/* The same beside a running member, whose database must keep its place in the page cache: the file passes through
 * the cache a few megabytes at a time. It must have a digest. */
struct error *snapshot_file_verify_uncached(struct fs *fs, const char *path)
    __attribute__((warn_unused_result));

/* The image of a database (bolt/bolt.h), which is read once from its beginning to its end. */
struct snapshot_source {
    uint64_t size;
    struct error *(*read)(void *context, uint64_t offset, void *data, size_t size);
    /* Called whenever the work has made progress. It can return false to stop with ERROR_CANCELED. */
    bool (*goes_on)(void *context);
    void *context;
};

/* Writes the image and its digest to an empty file, and syncs it. `digest` receives the SHA-256 of the whole
 * file, as printed by sha256sum. The file does not stay in the page cache. After an error it may be incomplete. */
struct error *snapshot_file_save(struct fs_file *file, const struct snapshot_source *source,
                                 uint8_t digest[SNAPSHOT_DIGEST_SIZE]) __attribute__((warn_unused_result));
/* The same for the database file `database`, which nobody may be writing. */
struct error *snapshot_file_save_database(struct fs *fs, const char *database, struct fs_file *file)
    __attribute__((warn_unused_result));

/* The original etcd sends its free pages as they are, with the deleted values in them. If it has made this snapshot,
 * overwrites those pages with zeros, renews the digest and syncs the file. A file with a wrong digest or a damaged
 * database is left as it is, for a restore to refuse and a rescue to search. */
struct error *snapshot_file_clear_free_pages(struct fs *fs, const char *path)
    __attribute__((warn_unused_result));

#endif
