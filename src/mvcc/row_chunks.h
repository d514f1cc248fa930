/* row_chunks: lets a compaction pass over the rows that it keeps without reading them. Private to src/mvcc.
 *
 * A compaction must find the rows to remove, and compute etcd's hash over the others in the order of their revisions.
 * So the rows are divided, in that order, into chunks of about 16 KiB. For each chunk, memory holds the CRC of its rows
 * and the first compaction that may remove one of them. CRCs can be combined without the bytes, so only chunks with
 * garbage are read. Groups of chunks are summed up in the same way, so most chunks are not even looked at.
 *
 *     groups   [        kept         ] [             garbage             ] [        kept         ]
 *     chunks   [    ][    ][    ][   ] [ kept ][ garbage ][ kept ][ kept ] [    ][    ][    ][   ]
 *                                                 read
 *
 * This takes 32 bytes for each chunk, or 0.2 % of the rows' size. It is built at the start, and never stored.
 */
#ifndef MVCC_ROW_CHUNKS_H
#define MVCC_ROW_CHUNKS_H

#include "mvcc/revision.h"

struct mvcc_row;
struct row_group;

/* The size and CRC of adjacent rows, as etcd's hash sees them: each row's key, followed by its value.
 * Zero-initialised means no rows. */
struct row_sum {
    uint64_t size;
    uint32_t crc;
};

/* Appends a row to the sum. `checksum` is the backend_checksum of the row's value, or 0 if unknown; with it,
 * the value need not be read. */
void row_sum_add(struct row_sum *sum, const struct mvcc_row *row, uint32_t checksum);

/* Zero-initialised means empty. */
struct row_chunks {
    struct row_group *groups;
    size_t count, capacity;
    bool is_open; /* the last group takes further rows */
};

void row_chunks_deinit(struct row_chunks *chunks);
/* Adds a row that is newer than all others. `checksum` is as for row_sum_add. A tombstone is garbage for
 * compactions at its own revision or later. */
void row_chunks_append(struct row_chunks *chunks, const struct mvcc_row *row, uint32_t checksum);
/* The same for several rows, from revision `first` on, which stay in one chunk. `first_tombstone` is the main
 * revision of their oldest tombstone, or 0. */
void row_chunks_append_sum(struct row_chunks *chunks, struct mvcc_revision first, struct row_sum sum,
                           int64_t first_tombstone);
/* Moves all rows of `newer` to the end of `chunks`. */
void row_chunks_join(struct row_chunks *chunks, struct row_chunks *newer);
/* Notes that compactions at `at` or later may remove the row of `revision`. */
void row_chunks_mark(struct row_chunks *chunks, struct mvcc_revision revision, int64_t at);

/* ---- a compaction's pass over the chunks; only one pass at a time may advance ---- */

struct row_pass {
    int64_t at;
    size_t group, chunk; /* where the next step begins */
};

struct row_step {
    enum {
        ROWS_KEPT, /* none of these rows is garbage or newer than `at` */
        /* The caller must read these rows, call row_chunks_mark for those that a later compaction may remove,
         * and then call row_chunks_replace. */
        ROWS_TO_READ,
        ROWS_ENDED, /* all other rows are newer than `at` */
    } kind;
    struct row_sum sum;
    struct mvcc_revision from; /* ROWS_TO_READ: read sum.size bytes of rows from this revision on */
};

/* Call this when the compaction is accepted. Rows may be appended and marked at any time afterwards. */
struct row_pass row_chunks_begin(struct row_chunks *chunks, int64_t at);
/* Returns the next rows in the order of their revisions. */
struct row_step row_chunks_next(struct row_chunks *chunks, struct row_pass *pass);
/* Calls `visit` with the later steps of the pass that have ROWS_TO_READ, until it returns false. The pass does
 * not advance. */
void row_chunks_preview(const struct row_chunks *chunks, const struct row_pass *pass,
                        bool (*visit)(void *context, struct row_step step), void *context);
/* After a ROWS_TO_READ step: sets that chunk's size and CRC to `left`, the sum of the rows that the
 * compaction kept. */
void row_chunks_replace(struct row_chunks *chunks, const struct row_pass *pass, struct row_sum left);

#endif
