/* former: what a directory of backups has of the data that a member had before its data directory was empty. */
#ifndef SERVER_MAINTENANCE_EARLIER_DATA_H
#define SERVER_MAINTENANCE_EARLIER_DATA_H

#include "archive/format/series.h"
#include "cluster/cluster.h"

/* A restore or a replacement gives a member other ids than its options lead to, so it is also known by name and address. */
struct earlier_data_owner {
    uint64_t member, cluster;
    const char *name;
    const struct cluster_urls *peer_urls;
};

struct earlier_data {
    int64_t revision;    /* the highest; up to 1, there is no data */
    uint32_t digest;     /* of that revision (changes.h) */
    int64_t last_backup; /* the time of the newest full backup, in seconds since 1970; 0: none */
};

/* Passes over what cannot be read. Takes as long as the directory does. */
struct earlier_data earlier_data_find(struct fs *fs, const char *directory,
                                      const struct earlier_data_owner *self);

#endif
