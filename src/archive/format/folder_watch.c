#include "archive/format/folder_watch.h"

#include "base/crc32c.h"
#include "base/duration.h"

#include <dirent.h>
#include <sys/stat.h>

/* The coarsest resolution of timestamps in any file system, which is that of FAT. */
#define TIMESTAMP_STEP  (2 * SECOND)
#define LISTING_AGE_MAX MINUTE

uint32_t folder_watch_stamp(struct fs *fs, const char *path, uint32_t stamp)
{
    if (fs != fs_real()) return 0;

    /* Open the folder instead of calling stat, because that makes a network file system ask its server. */
    struct stat status;
    DIR *folder = opendir(path);
    if (folder == NULL) return stamp;
    bool is_known = fstat(dirfd(folder), &status) == 0;
    closedir(folder);
    if (!is_known) return stamp;

    const int64_t parts[] = {(int64_t)status.st_dev, (int64_t)status.st_ino, status.st_mtim.tv_sec,
                             status.st_mtim.tv_nsec, status.st_ctim.tv_sec,  status.st_ctim.tv_nsec};
    return crc32c(stamp, parts, sizeof(parts));
}

bool folder_watch_is_due(struct folder_watch *watch, uint32_t stamp, int64_t clock)
{
    if (stamp == 0 || stamp != watch->stamp) *watch = (struct folder_watch){stamp, clock, clock};
    if (watch->listed_at - watch->changed_at > TIMESTAMP_STEP && clock - watch->listed_at < LISTING_AGE_MAX)
        return false;

    watch->listed_at = clock;
    return true;
}
