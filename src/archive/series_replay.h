/* series_replay: reads the entries of a series in order, each once, across files that may overlap or be torn. */
#ifndef ARCHIVE_SERIES_REPLAY_H
#define ARCHIVE_SERIES_REPLAY_H

#include "archive/series.h"

struct series_replay {
    struct fs *fs;
    const struct archive_series *series;
    /* Returns false to stop before the entry. If its revision is `at`'s or lower, its rows of keys were seen
     * before. May be NULL. */
    bool (*visit)(void *context, const struct changes_entry *entry);
    void *context;
    /* The result so far: the state before the entry that is being visited, and until when it is known to hold. */
    struct changes_mark at;
    struct changes_position whole; /* the same position, without partial entries */
    uint64_t bytes;                /* of the entries so far */
    bool is_stopped;               /* by `visit` */
};

/* Begins after `base`. Returns ERROR_CORRUPT if the series goes on, but a damaged or missing file is in the way;
 * `at` then says how far it has come. */
struct error *series_replay_run(struct series_replay *replay, const struct series_file *base)
    __attribute__((warn_unused_result));

#endif
