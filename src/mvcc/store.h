/* store: a multi-version key space on top of a backend.
 *
 * Every change adds a row (revision → encoded mvccpb.KeyValue) to the backend's bucket `key`. The index finds
 * the rows of a key. Old revisions can be read until they are compacted.
 *
 *     revision           starts at 1; increases by 1 with every transaction that changes something
 *     compact_revision   starts at -1; reads below it are refused, reads at it are allowed
 *
 * Responses and events contain stored values in the encoding in which they are stored, so values are copied
 * without decoding them. mvcc_read() returns the stored row.
 *
 * Errors: mistakes of a client are reported as enum mvcc_status. A `struct error *` means that the backend
 * failed or that its rows contradict the index; the store must not be used afterwards, so the process ends.
 * If such an error occurs between mvcc_txn_begin and mvcc_txn_end, the transaction stays open on purpose,
 * because it must not become durable. The exception is ERROR_WOULD_BLOCK (backend_set_residency): a read can
 * be repeated after it, and a function that works in steps continues where it has stopped.
 *
 * Only the node's thread may use a store. The store reads no clock, and does I/O only through the backend.
 */
#ifndef MVCC_STORE_H
#define MVCC_STORE_H

#include "base/blob.h"
#include "base/error.h"
#include "base/log.h"
#include "mvcc/index.h"
#include "mvcc/stored_keys.h"

struct backend;
struct buf;
struct mvcc_store;

enum mvcc_status {
    MVCC_OK,
    MVCC_COMPACTED,       /* required revision has been compacted */
    MVCC_FUTURE_REVISION, /* required revision is a future revision */
};

/* The owner of the leases. Set all functions, or none if there are no leases; then every lease id is
 * unknown. */
struct mvcc_leases {
    void *context;
    bool (*exists)(void *context, int64_t lease);
    /* Attaches `key` to `lease` (not 0) and to no other. While the store is opened, the lease may be
     * unknown. */
    void (*attach)(void *context, int64_t lease, struct bytes key);
    /* Detaches `key` from its lease, if it has one. */
    void (*detach)(void *context, struct bytes key);
    /* Optional: the lease that `key` is attached to, or 0. It saves reading the key's row. */
    int64_t (*lease_of)(void *context, struct bytes key);
};

struct mvcc_options {
    struct mvcc_leases leases;
    /* Already read from the backend in its present state; NULL: mvcc_open reads them. The store takes their
     * content, and the caller frees the rest. */
    struct mvcc_stored_keys *keys;
    const struct logger *logger; /* NULL: no logging */
};

/* Builds the index from the backend's rows (stored_keys.h), and resumes an unfinished compaction. Leases must
 * be loaded before: the keys are attached to them through leases.attach. The backend must outlive the store.
 * Returns ERROR_CORRUPT if rows are invalid. */
struct error *mvcc_open(struct backend *backend, const struct mvcc_options *options,
                        struct mvcc_store **store) __attribute__((warn_unused_result));
/* All pins, hash jobs and sliced ranges must be finished. Accepts NULL. */
void mvcc_close(struct mvcc_store *store);

int64_t mvcc_revision(const struct mvcc_store *store);
int64_t mvcc_compact_revision(const struct mvcc_store *store);
/* A digest of the revision and of all stored puts, which costs nothing to ask for. Tombstones are left out, because
 * releases of etcd keep different ones. Returns false during a compaction, whose progress differs between members. */
bool mvcc_digest(const struct mvcc_store *store, uint64_t *digest);
const struct mvcc_index *mvcc_index(const struct mvcc_store *store);
const struct mvcc_leases *mvcc_leases(const struct mvcc_store *store);

/* ---- reading ---- */

/* Whether the state at `revision` can be read; <= 0 means the current one. Pass *at to the functions
 * below. */
enum mvcc_status mvcc_check_revision(const struct mvcc_store *store, int64_t revision, int64_t *at);

/* Looks up the index only. Returns false if the key does not exist. entry->key is borrowed until the
 * next change. */
bool mvcc_find(const struct mvcc_store *store, struct bytes key, int64_t at, struct mvcc_entry *entry);
/* Reads the encoded KeyValue of a revision found in the index. It is borrowed until the backend's next change
 * (put, delete, seal, committed). Returns ERROR_CORRUPT if the row is missing or damaged. */
struct error *mvcc_read(struct mvcc_store *store, const struct mvcc_entry *entry, struct bytes *key_value)
    __attribute__((warn_unused_result));
/* Announces that mvcc_read will be called. Returns false if it would miss a page (backend_want_revision). */
bool mvcc_want(struct mvcc_store *store, const struct mvcc_entry *entry);
/* Reads up to MVCC_READ_MANY_MAX revisions at once, which is faster. The results are not checked. One whose data is
 * NULL, or that does not have the checksum of its entry, must be read with mvcc_read. */
enum { MVCC_READ_MANY_MAX = 16 };
void mvcc_read_many(struct mvcc_store *store, const struct mvcc_revision *revisions, size_t count,
                    struct bytes *key_values);
/* Combines mvcc_find and mvcc_read. *found is false if the key does not exist. */
struct error *mvcc_get(struct mvcc_store *store, struct bytes key, int64_t at, bool *found,
                       struct mvcc_entry *entry, struct bytes *key_value) __attribute__((warn_unused_result));

/* The span for (key, range_end) of an API request; see api/keys.h. A single key becomes the span up to its
 * successor, which is stored in *scratch. Release that with buf_deinit. */
struct mvcc_span mvcc_span_of(struct bytes key, struct bytes range_end, struct buf *scratch);

/* Scans the rows from `from` up to main revision `last`, in order. Used for watchers that catch up. The
 * key_value of a tombstone contains only the key. `visit` returns false to stop, and must not write. Its
 * arguments are borrowed for the call. Rows at or before the compact revision are incomplete. */
struct mvcc_row {
    struct mvcc_revision revision;
    bool deleted;
    struct bytes key;
    struct bytes key_value;
};
/* The cost of a row when work is limited to a number of rows. A large row counts as several. */
enum { MVCC_WORK_BYTES = 1024 };
static inline size_t mvcc_row_work(const struct mvcc_row *row)
{
    return 1 + row->key_value.size / MVCC_WORK_BYTES;
}
typedef bool mvcc_visit_row(void *context, const struct mvcc_row *row);
struct error *mvcc_scan(struct mvcc_store *store, struct mvcc_revision from, int64_t last,
                        mvcc_visit_row *visit, void *context) __attribute__((warn_unused_result));

/* Call mvcc_pin before reading at `revision` over several slices. Compactions above it wait until it is
 * unpinned, and old rows accumulate, so unpin soon. New reads below these compactions are refused at once. */
void mvcc_pin(struct mvcc_store *store, int64_t revision);
void mvcc_unpin(struct mvcc_store *store, int64_t revision);

/* ---- the fields of an encoded KeyValue ---- */

struct mvcc_key_value {
    struct bytes key;
    int64_t created;
    int64_t modified;
    int64_t version;
    struct bytes value;
    int64_t lease;
};
/* The fields point into `encoded`. Returns false if it is malformed. */
bool mvcc_key_value_parse(struct bytes encoded, struct mvcc_key_value *key_value);
/* The size of the KeyValue as etcd encodes it (proto3, without zeros). mvcc_key_value_put writes it to `at`,
 * which must have room for it, and returns the end. */
size_t mvcc_key_value_size(const struct mvcc_key_value *key_value);
uint8_t *mvcc_key_value_put(uint8_t *at, const struct mvcc_key_value *key_value);

/* ---- write transactions ---- */

/* A change made by the last transaction, for watchers. */
struct mvcc_change {
    struct mvcc_revision revision;
    bool deleted;
    struct bytes key;       /* points into key_value */
    int64_t created;        /* 0 if deleted; equal to revision.main if the key is new */
    struct blob *key_value; /* the event's KeyValue; if deleted, only key and mod_revision */
    struct mvcc_replaced replaced;
};

/* Reads the row that a change of the last transaction has replaced, which must exist. This is several times faster than
 * mvcc_get at the revision before, which knows no checksum for the row and checks whole pages instead. */
struct error *mvcc_read_replaced(struct mvcc_store *store, struct mvcc_replaced replaced,
                                 struct bytes *key_value) __attribute__((warn_unused_result));

/* Only one transaction can be open. Watchers and mvcc_revision() do not see it before it ends. */
void mvcc_txn_begin(struct mvcc_store *store);
/* The revision at which reads inside the transaction see the store: the current revision until something has
 * changed, then the one that the transaction writes. */
int64_t mvcc_txn_revision(const struct mvcc_store *store);
/* The revision of the transaction's changes. */
int64_t mvcc_txn_write_revision(const struct mvcc_store *store);
/* `lease` must exist; 0: none. */
void mvcc_txn_put(struct mvcc_store *store, struct bytes key, struct bytes value, int64_t lease);
/* Deletes the live keys in the span, in key order, and returns their number. */
uint64_t mvcc_txn_delete(struct mvcc_store *store, const struct mvcc_span *span);
/* Ends the transaction and returns its changes. They are valid until the next mvcc_txn_begin; use blob_ref to
 * keep a blob. A transaction without changes does not use up a revision. */
const struct mvcc_change *mvcc_txn_end(struct mvcc_store *store, size_t *count);

/* ---- compaction ---- */

/* Sets the compact revision, stores it in the backend, and schedules the removal of rows. The caller should
 * seal and commit soon. Returns MVCC_COMPACTED if `revision` is not above the compact revision, and
 * MVCC_FUTURE_REVISION if it is above the current one. */
enum mvcc_status mvcc_compact_start(struct mvcc_store *store, int64_t revision);
/* Whether rows can be removed now: some are left and no pin prevents it. */
bool mvcc_compact_pending(const struct mvcc_store *store);
/* Reads up to `max_rows` rows, or fewer if they are large; only rows near garbage are read at all. Sets *finished to the revision of the compaction
 * that this call finished, or to 0. */
struct error *mvcc_compact_step(struct mvcc_store *store, size_t max_rows, int64_t *finished)
    __attribute__((warn_unused_result));
/* All compactions up to this revision are finished; -1: none. */
int64_t mvcc_compact_finished(const struct mvcc_store *store);
/* Rows removed since mvcc_open. */
uint64_t mvcc_compacted_rows(const struct mvcc_store *store);

/* ---- hashes ---- */

struct mvcc_hash {
    uint32_t hash;
    int64_t revision; /* the revision that was hashed */
    /* The compaction taken into account; hashes are comparable only if this is equal. */
    int64_t compact_revision;
    int64_t current_revision; /* the newest revision when the hash was started */
};
struct mvcc_hash_job;

/* Starts to compute HashKV at `revision` (0: current) in slices. Writes may continue, compactions wait. If a
 * compaction at this revision was finished since mvcc_open and is among the last ten, its stored hash is
 * returned with the compact revision of that time. As in etcd, the stored and the computed hash may differ if
 * `revision` deleted the last key. */
enum mvcc_status mvcc_hash_begin(struct mvcc_store *store, int64_t revision, struct mvcc_hash_job **job);
/* *done: the hash is complete. */
struct error *mvcc_hash_step(struct mvcc_hash_job *job, size_t max_rows, bool *done)
    __attribute__((warn_unused_result));
/* Frees the job. If `hash` is NULL, the job is cancelled; otherwise it must be done. */
void mvcc_hash_finish(struct mvcc_hash_job *job, struct mvcc_hash *hash);

enum { MVCC_STORED_HASHES_MAX = 10 };
/* Copies the hashes of finished compactions, lowest revision first, and returns their number. */
size_t mvcc_stored_hashes(const struct mvcc_store *store, struct mvcc_hash hashes[MVCC_STORED_HASHES_MAX]);

#endif
