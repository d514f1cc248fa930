/* trial_restore: proves that the newest point of a series can be restored from its newest base, and has the cluster's hash.
 *
 * It restores into a temporary file beside the series, at a low priority. Without room for that, it checks the base as
 * a member would at its start, and reads the changes.
 */
#ifndef ARCHIVE_RESTORE_TRIAL_RESTORE_H
#define ARCHIVE_RESTORE_TRIAL_RESTORE_H

#include "fs/fs.h"

struct trial_restore_config {
    struct fs *fs;
    const char *series;  /* its folder; copied */
    const char *scratch; /* copied; NULL: there is no room */
    uint64_t reserve;    /* it does without the file rather than leave fewer bytes free */
    bool is_inline;      /* it runs within trial_begin, for the simulator */
};

struct trial_restore;

struct trial_restore *trial_restore_begin(const struct trial_restore_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
/* If it has ended, frees it and sets *result. ERROR_CORRUPT: the archive has failed. Other errors: the trial has. */
bool trial_restore_take_result(struct trial_restore *trial, struct error **result);
/* Cancels it, and leaves its thread to itself. Accepts NULL. */
void trial_restore_abandon(struct trial_restore *trial);

#endif
