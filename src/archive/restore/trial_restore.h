/* trial_restore: tests in the background that the archive's newest point can be restored, and has the cluster's hash.
 *
 * A thread of low priority restores the newest base snapshot and its changes into a temporary file. Without room for that
 * file, it checks the base as a starting member would, and reads the changes.
 */
#ifndef ARCHIVE_RESTORE_TRIAL_RESTORE_H
#define ARCHIVE_RESTORE_TRIAL_RESTORE_H

#include "fs/fs.h"

struct trial_restore_config {
    struct fs *fs;
    const char *series;  /* the series' folder; copied */
    const char *scratch; /* the path of the temporary file, copied; NULL if there is no room for one */
    uint64_t reserve;    /* bytes that must stay free, or the temporary file is given up */
    bool is_inline;      /* run without a thread, for the simulator */
};

struct trial_restore;

struct trial_restore *trial_restore_begin(const struct trial_restore_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
/* If the trial has ended, frees it, sets *result and returns true. ERROR_CORRUPT means that the archive is damaged; any
 * other error, that the trial could not be completed. */
bool trial_restore_take_result(struct trial_restore *trial, struct error **result);
/* Cancels the trial without waiting for its thread. Accepts NULL. */
void trial_restore_abandon(struct trial_restore *trial);

#endif
