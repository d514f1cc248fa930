/* trial: proves that the newest point of a series can be restored from its newest base, and has the cluster's hash.
 *
 * It restores into a temporary file beside the series, at a low priority. Without room for that, it checks the base as
 * a member would at its start, and reads the changes.
 */
#ifndef ARCHIVE_TRIAL_H
#define ARCHIVE_TRIAL_H

#include "fs/fs.h"

struct trial_config {
    struct fs *fs;
    const char *series;  /* its folder; copied */
    const char *scratch; /* copied; NULL: there is no room */
    uint64_t reserve;    /* it does without the file rather than leave fewer bytes free */
    bool is_inline;      /* it runs within trial_begin, for the simulator */
};

struct trial;

struct trial *trial_begin(const struct trial_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
/* If it has ended, frees it and sets *result. ERROR_CORRUPT: the archive has failed. Other errors: the trial has. */
bool trial_take_result(struct trial *trial, struct error **result);
/* Cancels it, and leaves its thread to itself. Accepts NULL. */
void trial_abandon(struct trial *trial);

#endif
