/* archive_model: the cluster of the archive's simulation: one database, and a record of every state that it has had.
 *
 * All members read that database, and take their entries from the record. A restore or an offline edit begins another
 * *history*.
 */
#ifndef SIM_ARCHIVE_MODEL_H
#define SIM_ARCHIVE_MODEL_H

#include "archive/format/changes.h"
#include "base/rng.h"
#include "fs/fs_sim.h"
#include "member/snapshot_file.h"
#include "mvcc/store.h"

enum { MODEL_KEYS = 12, MODEL_STATES_MAX = 2500, MODEL_MAP_SIZE = 1 << 24 };

/* What must be the same in a restored database, as checksums of rows. */
struct model_content {
    int64_t revision, compacted;
    uint32_t keys[MODEL_KEYS], roles[MODEL_KEYS], password;
};

struct model_state {
    struct model_content content;
    unsigned history;
    uint64_t index;
    int64_t time;            /* the true one, from which the cluster had it */
    size_t operations, size; /* of its entry, in archive_model.operations */
};

struct archive_model {
    struct rng rng;
    struct fs_sim *disk;
    struct backend *backend;
    struct mvcc_store *store;
    struct buf operations;
    struct model_content content;
    struct model_state states[MODEL_STATES_MAX];
    size_t count, first; /* `first` begins the present history */
    size_t value_size;
    uint64_t role_changes;
    bool compacts;
};

void archive_model_init(struct archive_model *model, uint64_t seed, int64_t now);
void archive_model_deinit(struct archive_model *model);
/* Applies a random entry. Readers see it only after archive_model_commit. */
void archive_model_apply(struct archive_model *model, int64_t now);
void archive_model_commit(struct archive_model *model);
/* Goes on from this database, as a restored cluster does. */
void archive_model_restore(struct archive_model *model, struct bytes database, bool bumps, int64_t now);
void archive_model_reset_password(struct archive_model *model, int64_t now);

static inline const struct model_state *archive_model_last(const struct archive_model *model)
{
    return &model->states[model->count - 1];
}

/* The one that the cluster had at this true time. */
const struct model_state *archive_model_at(const struct archive_model *model, int64_t time);
/* Until backend_read_end. */
struct snapshot_source archive_model_image(struct archive_model *model, struct backend_reader *reader);

struct model_content model_content_of_file(struct fs *fs, const char *path);
bool model_has_same_keys(const struct model_content *a, const struct model_content *b);
bool model_is_same(const struct model_content *a, const struct model_content *b);

/* Ends the run with a message that names the seed, which the caller sets. */
extern uint64_t archive_seed;
_Noreturn void archive_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
void archive_must(struct error *error);
void archive_write_file(struct fs *fs, const char *path, struct bytes content);

#endif
