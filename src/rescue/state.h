/* state: the rows that a database had at one index, as far as they can be read. Private to src/rescue.
 *
 * A row of the bucket `key` never changes: it is the same in every state, page and member that has it. So one
 * state can lend rows to another, and a checksum of all rows then proves whether nothing is missing.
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
    uint8_t lender; /* 0: it is the state's own; lower ones are trusted more */
};

struct state_rows {
    struct state_row *items;
    size_t count;
};

/* Rows between these two may be missing. */
struct state_hole {
    struct mvcc_revision after, before;
};
#define STATE_END ((struct mvcc_revision){INT64_MAX, 0})

struct state_holes {
    struct state_hole *items;
    size_t count;
};

enum state_proof { STATE_UNCHECKED, STATE_PROVEN, STATE_DISPROVEN };

struct state {
    struct state_rows buckets[BUCKET_COUNT]; /* sorted */
    bool is_incomplete[BUCKET_COUNT];
    struct state_holes holes; /* of the bucket `key` */
    enum state_proof proof;
    bool has_checksum;
    uint32_t checksum; /* what the rows should add up to */
    bool is_current;   /* the one that a member would open */
    bool is_unplaced;  /* from an archive that does not know the log's indexes */
    const char *path;
    const char *fault;  /* the first that was found, or NULL */
    const char *caveat; /* for the user, if the result is built on it; may be NULL */
    uint64_t index, term;
    int64_t revision;
    int64_t compacted;  /* rows up to here may have been removed; 0: none */
    bool is_compacting; /* that has not been finished */
};

/* A file, and the states in it. Of an intact one, only the current state is read. */
enum { STATE_FILE_STATES = 3 };
struct state_file {
    const char *path;
    struct fs_content content;
    struct state states[STATE_FILE_STATES];
    size_t state_count;
    struct state_rows loose; /* the rows of keys in all its pages, unsorted */
    const char *fault;       /* why a member must not use it, or NULL */
    const char *remark;      /* damage that costs nothing, or NULL */
};

/* Fails only if the file cannot be opened. `path` is borrowed, and texts are put into the arena. */
struct error *state_file_read(struct fs *fs, const char *path, struct arena *arena, struct state_file *file)
    __attribute__((warn_unused_result));
void state_file_deinit(struct state_file *file);

/* Whether all rows are there and, as far as anybody can tell, right. */
bool state_is_whole(const struct state *state);
/* The copy borrows the bytes of the rows. */
void state_copy(struct state *to, const struct state *from);
void state_deinit(struct state *state);
/* Writes a new database in the place of any file at `path`. */
struct error *state_write(const struct state *state, struct fs *fs, const char *path,
                          const struct backend_options *options) __attribute__((warn_unused_result));

/* Returns `error`, or else that of closing. */
struct error *state_close_backend(struct backend *backend, struct error *error)
    __attribute__((warn_unused_result));

/* How the rows of keys differ between two states. */
struct state_difference {
    size_t altered; /* a revision has other bytes, but as many: damage looks like this */
    size_t foreign; /* a revision is another change: another history looks like this */

    size_t only_in_a, only_in_b; /* puts, up to the lower of the two revisions */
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

/* NULL if there is none. */
const struct state_row *state_find(const struct state_rows *rows, struct bytes key);
/* A row of the bucket `key`. */
struct state_change {
    struct mvcc_revision revision;
    bool is_deletion;
    struct mvcc_key_value key_value;
};
struct state_change state_row_change(const struct state_row *row);
/* Encodes it in the arena. */
struct state_row state_row_of(const struct state_change *change, uint8_t lender, struct arena *arena);
/* Whether no row can be missing between these two, as far as their numbers show. */
bool state_revisions_adjoin(struct mvcc_revision after, struct mvcc_revision before);

#endif
