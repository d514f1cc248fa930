/* folder_watch: tells from their timestamps that folders still have the same names, so that they need no new listing.
 *
 * Timestamps are coarse, so they are trusted only once they have stood for a while. Some file systems keep none for
 * folders, so there is a listing every minute in any case. A simulated file system is always listed.
 */
#ifndef ARCHIVE_FORMAT_FOLDER_WATCH_H
#define ARCHIVE_FORMAT_FOLDER_WATCH_H

#include "fs/fs.h"

/* Zeros make the next listing due. */
struct folder_watch {
    uint32_t stamp;
    int64_t changed_at, listed_at; /* monotonic */
};

/* Adds a folder, which may be missing, to a stamp that began as 0. */
uint32_t folder_watch_stamp(struct fs *fs, const char *path, uint32_t stamp);
/* Whether the folders of this stamp must be listed now. If that fails, set the watch to zeros. */
bool folder_watch_is_due(struct folder_watch *watch, uint32_t stamp, int64_t clock);

#endif
