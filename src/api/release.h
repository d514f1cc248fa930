/* release: the version of etcd that our programs report themselves as. The default is 3.6. The server's
 * --max-cluster-version, or its environment variable, makes every program report 3.7 instead. */
#ifndef API_RELEASE_H
#define API_RELEASE_H

#include "api/version.h"

struct release {
    const char *version;   /* such as "3.6.14" */
    const char *api_level; /* such as "3.6" */
    bool is_later;         /* newer than the default release */
};

/* Returns the release for a cluster version: the default release, unless the cluster is newer. */
const struct release *release_for_cluster(struct version cluster);
/* Returns the release for a value of --max-cluster-version. NULL, an empty or an invalid value gives the default. */
const struct release *release_for_setting(const char *max_cluster_version);
/* Returns the release for ETCD_MAX_CLUSTER_VERSION, in the programs that lack --max-cluster-version. */
const struct release *release_from_environment(void);

/* Returns Go's name for a machine type of uname(2). Scripts look for it in the server's version and log. */
const char *release_architecture(const char *machine);

#endif
