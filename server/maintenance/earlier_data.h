/* earlier_data: searches --backup-dir for data that this member had before it started with an empty data directory.
 *
 * It reads the full backups and the archive, and reports the highest revision among those that belong to the member.
 */
#ifndef SERVER_MAINTENANCE_EARLIER_DATA_H
#define SERVER_MAINTENANCE_EARLIER_DATA_H

#include "archive/format/series.h"
#include "cluster/cluster.h"

/* The member to search for. A restore or a replacement changes its ids, so its name and address also identify it. */
struct earlier_data_owner {
    uint64_t member, cluster;
    const char *name;
    const struct cluster_urls *peer_urls;
};

struct earlier_data {
    int64_t revision;    /* the highest revision found; 0 or 1: no data */
    uint32_t digest;     /* that revision's digest (changes.h) */
    int64_t last_backup; /* the time of the newest full backup, in seconds since 1970; 0: none */
};

/* Searches `directory` for the data of the member `self`. Skips unreadable files. Blocks for as long as the
 * directory hangs. */
struct earlier_data earlier_data_find(struct fs *fs, const char *directory,
                                      const struct earlier_data_owner *self);

#endif
