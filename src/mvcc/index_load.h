/* index_load: builds an index from the rows of a database. Private to src/mvcc.
 *
 * To insert a key into a large index costs several cache misses, unless the keys come in order. So all rows
 * are collected, sorted by key, and then added at the end of the index. Rows can be collected on several
 * threads, each with its own `index_rows`.
 *
 * Until the index is complete, a row takes about 50 bytes plus its key. That memory is then returned to the system.
 */
#ifndef MVCC_INDEX_LOAD_H
#define MVCC_INDEX_LOAD_H

#include "mvcc/store.h"

struct arena;
struct index_row;

/* A list of rows. Zero-initialised means empty. */
struct index_rows {
    struct arena *arena;
    struct index_row *items;
    size_t count;
    size_t capacity;
};

/* Adds a row, and copies its key. `created` and `version` matter only for the first row of a key, whose earlier
 * history may be compacted. That row may be a tombstone. `lease` is 0 if the key has none. */
void index_rows_add(struct index_rows *rows, struct bytes key, struct mvcc_revision revision, bool tombstone,
                    int64_t created, int64_t version, int64_t lease, uint32_t checksum);
/* Adds `count` rows of `from`, at least one, to the end of `rows`, which then owns the keys of all rows of `from`. */
void index_rows_append(struct index_rows *rows, struct index_rows *from, size_t first, size_t count);
/* Adds the rows, which must be in the order of their revisions, to an empty index. Attaches keys to the leases of
 * their newest rows. Leaves `rows` empty. */
void index_rows_load(struct index_rows *rows, struct mvcc_index *index, const struct mvcc_leases *leases);
void index_rows_deinit(struct index_rows *rows);

#endif
