#include "config.h"

#include "api/release.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

static const struct release default_release = {ETCD_VERSION, ETCD_API_LEVEL, false};
static const struct release later_release = {ETCD_LATER_VERSION, "3.7", true};

const struct release *release_for_cluster(struct version cluster)
{
    struct version own;
    bool valid = version_parse(bytes_from_string(default_release.version), &own);
    assert(valid);
    return version_compare_minor(cluster, own) > 0 ? &later_release : &default_release;
}

const struct release *release_for_setting(const char *max_cluster_version)
{
    struct version highest;
    if (max_cluster_version == NULL) return &default_release;
    if (!version_parse_target(bytes_from_string(max_cluster_version), &highest)) return &default_release;
    return release_for_cluster(highest);
}

const struct release *release_from_environment(void)
{
    return release_for_setting(getenv("ETCD_MAX_CLUSTER_VERSION"));
}

const char *release_architecture(const char *machine)
{
    if (strcmp(machine, "x86_64") == 0) return "amd64";
    return strcmp(machine, "aarch64") == 0 ? "arm64" : machine;
}
