/* folder_watch: avoids listing folders again and again, by checking whether their timestamps have changed.
 *
 * Timestamps are coarse, so they are trusted only after they have stayed the same for a while. Some file systems keep
 * none for folders, so a listing is due every minute in any case. A simulated file system is always listed.
 */
#ifndef ARCHIVE_FORMAT_FOLDER_WATCH_H
#define ARCHIVE_FORMAT_FOLDER_WATCH_H

#include "fs/fs.h"

/* What is remembered between listings. If it is zeroed, the next listing is due. */
struct folder_watch {
    uint32_t stamp;
    /* monotonic times of the last change of `stamp`, and of the last listing */
    int64_t changed_at, listed_at;
};

/* Hashes a folder's timestamps into `stamp`, which starts as 0. The folder may be missing. */
uint32_t folder_watch_stamp(struct fs *fs, const char *path, uint32_t stamp);
/* Whether the folders hashed into `stamp` must be listed now. If the listing then fails, zero the watch. */
bool folder_watch_is_due(struct folder_watch *watch, uint32_t stamp, int64_t clock);

#endif
