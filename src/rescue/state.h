/* state: the rows that a database file had at one raft index, as far as they can be read. Private to src/rescue.
 *
 * A damaged file may hold several such states, because bolt leaves old pages in place. A row of the bucket `key` never
 * changes: it is the same in every state, page and member that has it. So one state can donate rows to another, and a
 * checksum of all rows then shows whether any is missing.
 */
#ifndef RESCUE_STATE_H
#define RESCUE_STATE_H

#include "backend/backend.h"
#include "base/arena.h"
#include "fs/content.h"
#include "mvcc/revision.h"
#include "mvcc/store.h"

struct state_row {
    const uint8_t *data; /* the key, followed by the value */
    uint32_t value_size;
    uint16_t key_size;
    uint8_t donor; /* 0: the state's own row; otherwise its donor's rank, most trusted first */
};

struct state_rows {
    struct state_row *items;
    size_t count;
};

/* Rows between these two revisions may be missing. */
struct state_hole {
    struct mvcc_revision after, before;
};
#define STATE_END ((struct mvcc_revision){INT64_MAX, 0})

struct state_holes {
    struct state_hole *items;
    size_t count;
};

/* Whether a checksum confirms the state's rows. */
enum state_proof { STATE_UNCHECKED, STATE_PROVEN, STATE_DISPROVEN };

struct state {
    struct state_rows buckets[BUCKET_COUNT]; /* each sorted by key */
    bool is_incomplete[BUCKET_COUNT];
    struct state_holes holes; /* the ranges of revisions whose rows were lost to damage */
    enum state_proof proof;
    bool has_checksum;
    uint32_t checksum; /* what the rows should add up to */
    bool is_current;   /* this is the state that a member would see if it opened the file */
    bool is_unplaced;  /* the state is from an archive that has no raft indexes */
    const char *path;
    const char *fault;  /* the first damage found, or NULL */
    const char *caveat; /* a warning to show if the result is built on this state, or NULL */
    uint64_t index, term;
    int64_t revision;
    int64_t compacted;  /* rows up to here may have been removed; 0: none */
    bool is_compacting; /* that compaction is unfinished */
};

/* A database file has up to three readable states. If it is intact, only the current one is read. */
enum { STATE_FILE_STATES = 3 };
struct state_file {
    const char *path;
    struct fs_content content;
    struct state states[STATE_FILE_STATES];
    size_t state_count;
    struct state_rows loose; /* key rows found by scanning every page, unsorted */
    const char *fault;       /* why a member must not use the file, or NULL */
    const char *remark;      /* harmless damage, or NULL */
};

/* Reads the states in a database file. Fails only if the file cannot be opened. `path` is borrowed, and
 * strings are allocated in `arena`. */
struct error *state_file_read(struct fs *fs, const char *path, struct arena *arena, struct state_file *file)
    __attribute__((warn_unused_result));
void state_file_deinit(struct state_file *file);

/* Whether the state has all its rows, and no check shows them to be wrong. */
bool state_is_whole(const struct state *state);
/* Copies a state. The copy has its own arrays of rows, which point to the same bytes. */
void state_copy(struct state *to, const struct state *from);
void state_deinit(struct state *state);
/* Writes a new database in the place of any file at `path`. */
struct error *state_write(const struct state *state, struct fs *fs, const char *path,
                          const struct backend_options *options) __attribute__((warn_unused_result));

/* Closes the backend. Returns `error`, or else the error of closing. */
struct error *state_close_backend(struct backend *backend, struct error *error)
    __attribute__((warn_unused_result));

/* How the rows of keys differ between two states. */
struct state_difference {
    size_t altered; /* revisions with the same size but other bytes: typical of damage */
    size_t foreign; /* revisions with another size: typical of another history */

    size_t only_in_a, only_in_b; /* puts that only one state has, up to the lower revision */
};
struct state_difference state_compare(const struct state *a, const struct state *b);

static inline struct bytes state_row_key(const struct state_row *row)
{
    return bytes_of(row->data, row->key_size);
}

static inline struct bytes state_row_value(const struct state_row *row)
{
    return bytes_of(row->data + row->key_size, row->value_size);
}

/* Returns the row with this key, or NULL. */
const struct state_row *state_find(const struct state_rows *rows, struct bytes key);
/* A row of the bucket `key`. */
struct state_change {
    struct mvcc_revision revision;
    bool is_deletion;
    struct mvcc_key_value key_value;
};
struct state_change state_row_change(const struct state_row *row);
/* Encodes a change as a row, in the arena. */
struct state_row state_row_of(const struct state_change *change, uint8_t donor, struct arena *arena);
/* Whether the two revisions are consecutive, so that no row appears to be missing between them. */
bool state_revisions_adjoin(struct mvcc_revision after, struct mvcc_revision before);

#endif
