/* replay: applies a range of log entries to a database file, with an offline node (node/replay.h). Private to src/rescue.
 *
 * If the database has losses, it first grants the missing leases again, and then tracks which keys are uncertain.
 */
#ifndef RESCUE_REPLAY_H
#define RESCUE_REPLAY_H

#include "rescue/loss_tracker.h"

struct replay {
    const struct rescue_options *options;
    const struct salvaged_entries *entries;
    const char *path;
    bool is_read_only; /* the file stays as it is */
    uint64_t until;    /* the entries after the database's index are applied up to this one */
    /* Set if the database is not exact, otherwise NULL. Leases that these writes use are granted first. */
    const struct writes *writes;
    /* Set if entries may be missing, otherwise NULL. It records the missing entries and the keys that later
     * entries write. At the end, the outcome's key list is filled in. Requires `writes`. */
    struct loss_tracker *tracker;
    bool keeps_rows;      /* keep all rows, even those that a replayed compaction would remove */
    uint64_t noted_index; /* noted_revision is recorded after the entry with this index */

    /* Results */
    uint64_t index, applied, key_count;
    int64_t revision;
    int64_t noted_revision; /* the revision after the entry noted_index */
};

struct error *replay_run(struct replay *replay) __attribute__((warn_unused_result));

/* Removes and counts the database's alarms, which would make the new cluster refuse writes. */
struct error *replay_drop_alarms(const struct rescue_options *options, const char *path, size_t *count)
    __attribute__((warn_unused_result));

/* How src/rescue opens the databases that it builds. They are synced once, at the end. */
struct backend_options replay_backend_options(const struct rescue_options *options);

#endif
