/* bolt: the storage engine, a copy-on-write B+tree in bbolt's file format.
 *
 * A file contains named buckets. Each is an ordered map from keys to values, which can be any bytes. Only one
 * write transaction is possible at a time; its changes are durable when bolt_commit returns. Any number of
 * readers can be open. Each sees the state of one committed transaction for as long as it likes, without
 * locks and without copying, because it reads directly from a memory map of the file. page.h describes the
 * format. Files can be exchanged with bbolt and etcd.
 *
 *      bolt_open ─┬─▶ bolt_begin_write ─▶ bolt_bucket_create, bolt_put, bolt_delete ─▶ bolt_commit
 *                 └─▶ bolt_begin_read ──▶ bolt_bucket, bolt_get, bolt_cursor_* ──────▶ bolt_end_read
 *
 * Ownership. Keys and values passed in are copied. Keys, values and `struct bolt_bucket` values that
 * are returned are valid until their transaction ends, and must not be modified. End all transactions
 * before bolt_close.
 *
 * Threads. Only one thread at a time may be between bolt_begin_write and bolt_commit or bolt_rollback, or
 * call bolt_close: the writer's thread. bolt_begin_read, bolt_end_read and bolt_stats can be called from any
 * thread at any time. They hold a mutex briefly and never wait for the writer. Threads may share a read
 * transaction unless the file is read-only, but each needs its own cursors. Use everything that belongs to a write
 * transaction on the writer's thread only.
 *
 * Long readers. A freed page is reused once no open reader sees it. So a reader that stays open for long makes
 * the file grow by at most the size of its own state, and never blocks the writer.
 *
 * Errors. The file is never trusted. Every page is checked before it is used: its structure, and after bolt_verify
 * also its checksum (checksums.c). A bad one returns ERROR_CORRUPT with its number and the reason; nothing crashes or
 * loops. (The exception is a file that is truncated or unreadable while it is open: see fs.h.) If a commit fails, the
 * transaction is rolled back and the file keeps its previous state. But if a sync or writing the meta page
 * failed, the state on disk is unknown. The error says so, and every later bolt_begin_write fails: stop the
 * process and open the file again.
 */
#ifndef BOLT_BOLT_H
#define BOLT_BOLT_H

#include "base/bytes.h"
#include "base/error.h"
#include "bolt/row.h"

struct bolt;
struct bolt_tx;
struct bolt_tree;
struct tree_node;
struct fs;
struct fs_file;

enum {
    BOLT_KEY_MAX = 32768,          /* bytes; at least 1 */
    BOLT_VALUE_MAX = 0x7ffffffe,   /* bytes */
    BOLT_DEPTH_MAX = 32,           /* pages from a bucket's root to a leaf; deeper trees are corrupt */
    BOLT_NESTING_MAX = 16,         /* buckets within buckets */
    BOLT_DEFAULT_PAGE_SIZE = 4096, /* for new files */
    BOLT_THREAD_PAGES = 4096       /* to read so many pages, a thread of its own is worth its cost */
};

/* ---- The file ---- */

struct bolt_options {
    /* Address space to reserve for the map, in bytes. It costs no memory. If the file outgrows it, the file
     * is mapped again, while old readers keep the old map; so choose it larger than the file will become. If
     * not enough address space is available, less is used. 0 starts with 32 KiB, as bbolt does. */
    uint64_t initial_map_size;
    /* For new files: a power of two from 1024 to 65536; 0: 4096. Existing files keep theirs. */
    uint32_t page_size;
    bool read_only; /* never write; the file must exist */
    bool no_sync;   /* do not sync, like etcd's --unsafe-no-fsync */
    /* Open the file even if its rows do not match their checksum, to recover what is left. */
    bool any_rows;
    bool verify_later; /* leave bolt_verify to the caller */
    bool is_passing;   /* bolt_check removes the leaves that it had to read from the page cache again */
    /* Lock the file: exclusively, or shared if read_only. If another process holds the lock, this returns
     * ERROR_LOCKED at once. */
    bool lock;
};

/* Opens `path`. If the file is missing or empty, it is created, unless read_only is set. A new file is
 * written and synced as PATH.tmp.new before it gets its name, so a crash cannot leave half a file. `options`
 * NULL means all zeros. When opening for writing, this includes bolt_verify. Returns ERROR_CORRUPT if there
 * is no valid meta page, if the file is shorter than its meta page says, or if any damage is found. */
struct error *bolt_open(struct fs *fs, const char *path, const struct bolt_options *options, struct bolt **db)
    __attribute__((warn_unused_result));
/* Reads all reachable pages once, in file order, to check them and find the free ones. Keys must be in order, unless
 * any_rows is set. If we were the last to write the file, the rows are also compared with their checksum. Other
 * threads may read meanwhile. Does nothing after it has succeeded; until then, bolt_begin_write calls it. */
struct error *bolt_verify(struct bolt *db) __attribute__((warn_unused_result));
/* Always frees `db`. Accepts NULL. */
struct error *bolt_close(struct bolt *db) __attribute__((warn_unused_result));
/* The same for a file that has no name any more: see fs_file_discard. */
struct error *bolt_discard(struct bolt *db) __attribute__((warn_unused_result));

/* Renames the open file, replacing any other file with that name, and makes this durable. A symbolic link
 * stays, and its target is replaced. Call it on the
 * writer's thread. *renamed says whether the file has the new name, even if an error is returned. */
struct error *bolt_rename(struct bolt *db, const char *path, bool *renamed)
    __attribute__((warn_unused_result));

struct bolt_stats {
    uint32_t page_size;
    uint64_t txid; /* of the last commit */
    uint64_t size; /* high-water mark * page size, in bytes; etcd's dbSize */
    /* Size without the free pages; etcd's dbSizeInUse. Pages that only old readers need count as used. */
    uint64_t in_use;
    uint64_t file_size;     /* bytes, including space reserved in advance */
    uint64_t free_pages;    /* ready to be reused */
    uint64_t pending_pages; /* waiting for readers to end */
    uint64_t open_readers;
    uint64_t oldest_reader; /* its txid, or that of the last commit if there is no reader */
};

/* For a read-only db, free_pages and pending_pages are 0, because its free pages are unknown. */
void bolt_stats(struct bolt *db, struct bolt_stats *stats);
/* Releases the pages of the file from this process's memory, after much of the file was read once. They stay
 * in the page cache, and returned values stay valid. May be called on any thread. */
void bolt_forget_pages(struct bolt *db);
/* Each database that this process opens from now on releases pages as it goes, and keeps about 128 MiB of those that it
 * has visited. That suits tools which pass over a whole file. Call it before there are threads. */
void bolt_limit_resident(void);

/* ---- Transactions ---- */

struct error *bolt_begin_read(struct bolt *db, struct bolt_tx **tx) __attribute__((warn_unused_result));
/* Ends the transaction. Everything it returned becomes invalid. Accepts NULL. */
void bolt_end_read(struct bolt_tx *tx);
/* Another read transaction on the same state and map. What was read in `original` stays valid until both have ended. */
struct bolt_tx *bolt_duplicate_read(struct bolt_tx *original)
    __attribute__((returns_nonnull, warn_unused_result));
/* Whether the bytes lie in the transaction's pages. */
bool bolt_is_mapped(const struct bolt_tx *tx, struct bytes bytes);

/* There must be no other write transaction. */
struct error *bolt_begin_write(struct bolt *db, struct bolt_tx **tx) __attribute__((warn_unused_result));
/* Always frees `tx`. On success the changes are on disk and visible to new readers. For errors, see the top
 * of this file. A transaction without changes writes nothing and keeps the txid. */
struct error *bolt_commit(struct bolt_tx *tx) __attribute__((warn_unused_result));

/* How long the parts of the last commit took, in nanoseconds: merging and splitting nodes, assigning pages,
 * writing and syncing. */
struct bolt_commit_times {
    uint64_t rebalance, spill, write;
};
/* Sets the clock that measures commits and their syncs; NULL: none. Call it on the writer's thread. */
void bolt_measure(struct bolt *bolt, uint64_t (*now)(void *context), void *context);
/* Call this on the writer's thread. */
struct bolt_commit_times bolt_commit_times(const struct bolt *bolt);
/* Accepts NULL. */
void bolt_rollback(struct bolt_tx *tx);

/* The size of the transaction's state (high-water mark * page size) when the transaction began. */
uint64_t bolt_size(const struct bolt_tx *tx);

/* ---- Buckets ----
 *
 * A `struct bolt_bucket` is a small value that can be copied freely. The root bucket contains the top-level
 * buckets as rows. Buckets nested in other buckets, which etcd does not use, can be read, copied, checked and
 * deleted with their parent, but not changed.
 */
struct bolt_bucket {
    const struct bolt_tx *tx;
    struct bolt_tree *tree;   /* private: the writer's modified tree, or NULL */
    uint64_t page;            /* private: root page; 0: inline */
    struct bytes inline_page; /* private */
    /* A counter that bbolt keeps for each bucket. etcd leaves it at 0. That of the root bucket holds a
     * checksum: see page.h. */
    uint64_t sequence;
    unsigned nesting;     /* private: 0 is the root bucket */
    uint64_t parent_page; /* private: the page that contains inline_page; 0: none */
    /* Set this in a copy to spare the checksums of pages, if the caller has one of each row that it reads. */
    bool is_unchecked;
};

/* The bucket that contains the top-level buckets. Read it with a cursor: its rows have is_bucket set. Rows
 * cannot be put into it. */
struct bolt_bucket bolt_root(const struct bolt_tx *tx);
/* The sum over all rows that a read transaction sees (page.h). Returns false if bbolt has committed last. */
bool bolt_rows_checksum(const struct bolt_tx *tx, uint32_t *sum);
/* Sets *found to false, without an error, if there is no such bucket. */
struct error *bolt_bucket(const struct bolt_tx *tx, struct bytes name, struct bolt_bucket *bucket,
                          bool *found) __attribute__((warn_unused_result));
struct error *bolt_bucket_nested(const struct bolt_bucket *parent, struct bytes name,
                                 struct bolt_bucket *bucket, bool *found) __attribute__((warn_unused_result));
/* Opens the bucket if it already exists. */
struct error *bolt_bucket_create(struct bolt_tx *tx, struct bytes name, struct bolt_bucket *bucket)
    __attribute__((warn_unused_result));
/* Deletes the bucket and everything in it. Its `struct bolt_bucket` values become invalid. *found as
 * above. */
struct error *bolt_bucket_delete(struct bolt_tx *tx, struct bytes name, bool *found)
    __attribute__((warn_unused_result));

/* ---- Rows ---- */

struct error *bolt_get(const struct bolt_bucket *bucket, struct bytes key, struct bytes *value, bool *found)
    __attribute__((warn_unused_result));
/* A faster way to get several rows in a read transaction. It gives up on any row that it cannot read at once, and sets
 * that value's data to NULL. bolt_get then finds the row, or reports why not. It reads as if the bucket
 * had is_unchecked. */
enum { BOLT_MULTI_GET_MAX = 16 };
void bolt_multi_get(const struct bolt_bucket *bucket, const struct bytes *keys, size_t count,
                    struct bytes *values);
/* Inserts or replaces a row. Returns ERROR_INVALID, without a change, if a size is out of range or a nested
 * bucket has this name. After ERROR_CORRUPT the transaction must be rolled back; a commit would fail. It is
 * fastest if each key is greater than all existing ones. */
struct error *bolt_put(const struct bolt_bucket *bucket, struct bytes key, struct bytes value)
    __attribute__((warn_unused_result));
/* The same without a copy. Key and value must stay as they are until the transaction has ended. `value_crc` is the
 * crc32c of the value, which spares reading a large one, or 0. */
struct error *bolt_put_borrowed(const struct bolt_bucket *bucket, struct bytes key, struct bytes value,
                                uint32_t value_crc) __attribute__((warn_unused_result));
/* The row need not exist; *found says whether it did. `found` may be NULL. */
struct error *bolt_delete(const struct bolt_bucket *bucket, struct bytes key, bool *found)
    __attribute__((warn_unused_result));

/* ---- Cursors ----
 *
 * Initialise a cursor with bolt_cursor_init and then position it. It holds no resources, so it need not be
 * released, and is valid until its transaction ends. In a write transaction the bucket may change while a
 * cursor is in use: next and prev then continue from the cursor's last key. At either end of the bucket
 * `valid` becomes false, and next and prev have no effect.
 */
struct bolt_cursor_frame {
    struct tree_node *node; /* the writer's modified node, or NULL */
    const uint8_t *page;
    size_t page_size;
    uint64_t page_id;
    uint32_t count;
    uint32_t index;
    bool leaf;
    struct bytes bound; /* last key seen at this depth, to check the order of keys */
};

struct bolt_cursor {
    bool valid;
    bool is_bucket; /* the value is the header of a nested bucket, which is opened by its key */
    struct bytes key;
    struct bytes value;
    /* private */
    struct bolt_bucket bucket;
    uint64_t changes;
    uint32_t depth;
    int direction;
    struct bolt_cursor_frame frames[BOLT_DEPTH_MAX];
};

void bolt_cursor_init(struct bolt_cursor *cursor, const struct bolt_bucket *bucket);
struct error *bolt_cursor_first(struct bolt_cursor *cursor) __attribute__((warn_unused_result));
struct error *bolt_cursor_last(struct bolt_cursor *cursor) __attribute__((warn_unused_result));
/* Moves to the first row whose key is >= `key`. */
struct error *bolt_cursor_seek(struct bolt_cursor *cursor, struct bytes key)
    __attribute__((warn_unused_result));
struct error *bolt_cursor_next(struct bolt_cursor *cursor) __attribute__((warn_unused_result));
struct error *bolt_cursor_prev(struct bolt_cursor *cursor) __attribute__((warn_unused_result));

/* ---- Reading a whole bucket ----
 *
 * A cursor over a large bucket reads the file at random. A scan reads it forward, on several threads, and so
 * does not meet the rows in order (row.h).
 */
struct bolt_visitor {
    struct bytes bucket; /* the name of a top-level bucket; buckets nested in it are left out */
    void (*visit)(void *context, const struct bolt_row *row);
    void *context;
};

/* Checks all pages of a read transaction, and visits the rows of one bucket unless `visitor` is NULL. After an error,
 * those rows must not be used. If the file is not verified yet, the same pass does that; call it on the writer's
 * thread then. */
struct error *bolt_scan(const struct bolt_tx *tx, const struct bolt_visitor *visitor)
    __attribute__((warn_unused_result));

/* ---- Images ----
 *
 * An image is the state of a read transaction in the form of a file, as in etcd's snapshots. It can be read
 * while the database is written to. It has exactly bolt_size(tx) bytes. They are read from the file on which
 * the transaction began, even if that file was renamed or replaced. The image begins with two new meta pages.
 * The pages of the state are copied unchanged, and checked; all others are zeros, so it has no trace of deleted rows.
 * Reading it includes bolt_verify, may wait for a commit, and fails from the moment at which bolt_refuse_damaged does.
 *
 * What the disk has to read for an image is removed from the page cache again, so that it displaces nothing. The
 * transaction keeps track of that, so only one thread at a time may read its image.
 */

/* Reads up to `size` bytes at `offset` of the image. *read is smaller only at the end of the image. */
struct error *bolt_image_read(struct bolt_tx *tx, uint64_t offset, void *data, size_t size, size_t *read)
    __attribute__((warn_unused_result));
/* Calls `write` for one chunk after the other. `write` may block. If it returns an error, the transfer ends
 * and returns that error. */
struct error *bolt_write_to(struct bolt_tx *tx, struct error *(*write)(void *context, struct bytes chunk),
                            void *context) __attribute__((warn_unused_result));

/* Copies the live rows of a read transaction to a new, compact file, for defragmentation. This takes a single
 * pass: pages are filled to 90 %, written strictly forward, and synced at the end. An existing file at `path`
 * is replaced; after an error the file is removed. The caller renames the file and syncs the folder.
 * `progress` is called from time to time with the number of bytes written, and can return false to stop with
 * ERROR_CANCELED; it may be NULL. */
struct error *bolt_compact_to(const struct bolt_tx *tx, struct fs *fs, const char *path,
                              bool (*progress)(void *context, uint64_t written), void *context)
    __attribute__((warn_unused_result));
/* The size that this copy would have. Reads all pages of the tree. */
struct error *bolt_compact_size(const struct bolt_tx *tx, uint64_t *size) __attribute__((warn_unused_result));

/* ---- Damage; any thread ---- */

/* Describes the first damage that anybody has found in the open file; NULL: none. Valid until bolt_close. */
const char *bolt_damage(const struct bolt *db);
/* Records `error` for bolt_damage if it is ERROR_CORRUPT, and returns it. Accepts NULL. */
struct error *bolt_note_damage(struct bolt *db, struct error *error) __attribute__((warn_unused_result));
/* Fails if there is damage, unless it is tolerated. Readers then fail only at a page that is damaged itself. */
struct error *bolt_refuse_damaged(const struct bolt *db) __attribute__((warn_unused_result));
void bolt_tolerate_damage(struct bolt *db, bool tolerates);
/* For mapped bytes that have failed a check: drops them from the page cache, so that they are read from the device again. */
void bolt_read_again(const struct bolt_tx *tx, struct bytes mapped);
/* Checks the pages of a read transaction in one step of the file. `offset` is a multiple of the step, and `device` is
 * a second handle of the file that bypasses the page cache. May wait for a commit.
 *
 * If the device is wrong but the page cache is right, that is no damage: the pages are written again, and *mended
 * says what was wrong. The caller frees it. */
enum { BOLT_SCRUB_STEP = 512 << 10 };
struct error *bolt_scrub(const struct bolt_tx *tx, struct fs_file *device, uint64_t offset,
                         struct error **mended) __attribute__((warn_unused_result));

/* ---- Checking ----
 *
 * Checks the structure of a transaction's state: checksum of the meta page, page headers, bounds of all
 * elements, order of all keys, that no page is used twice, and the checksum of the rows if there is one. If
 * the file has a stored freelist, or in a write transaction without changes, it also checks that every page
 * is either used or free. Each violation is reported, in bbolt's words where it has any; *violations is
 * their number.
 */
struct error *bolt_check(const struct bolt_tx *tx, void (*report)(void *context, const char *violation),
                         void *context, uint64_t *violations) __attribute__((warn_unused_result));
/* The same, and visits all rows in key order. Those of a bucket follow the row that names it; `nesting` is 0 in the
 * root bucket. After a violation, they must not be used. */
typedef void bolt_visit_checked(void *context, unsigned nesting, struct bytes key, struct bytes value);
struct error *bolt_check_and_visit(const struct bolt_tx *tx,
                                   void (*report)(void *context, const char *violation),
                                   bolt_visit_checked *visit, void *context, uint64_t *violations)
    __attribute__((warn_unused_result));

#endif
