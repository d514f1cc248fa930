/* incident: gathers all evidence about a cluster's past into one timeline (tools/triage/past/timeline.h):
 * given files, the members' flight recorders, and the logs on this host. `etcdctl diagnose` and etcdtop both
 * use it. Every call may block for seconds. Only one thread may use an incident at a time. */
#ifndef TOOLS_INCIDENT_INCIDENT_H
#define TOOLS_INCIDENT_INCIDENT_H

#include "base/error.h"
#include "tools/triage/past/timeline.h"

struct examination;
struct recorder_data;
struct host;
struct incident;

/* The top folder of a support bundle. */
#define BUNDLE_FOLDER "etcd-bundle/"
/* The file in a bundle that holds the diagnosis. */
#define BUNDLE_REPORT "report.json"
/* The suffix of a flight recorder's file in a bundle. The file is in base64, so that every file of a bundle
 * is text and safe to print. */
#define BUNDLE_FLIGHT ".flight.base64"

/* Reports how many bytes of the files have been read; `total` is 0 if unknown. Returns false to stop. */
typedef bool incident_progress_fn(void *context, uint64_t done, uint64_t total);

/* `wanted` is the time span of interest; 0 and INT64_MAX leave it open. `on_progress` may be NULL. */
struct incident *incident_new(struct span wanted, incident_progress_fn *on_progress, void *context)
    __attribute__((returns_nonnull, warn_unused_result));
/* Frees the incident, which may be NULL. */
void incident_free(struct incident *incident);

/* Reads logs, bundles, data directories, and folders or archives of them. Fails as log_files_read does. */
struct error *incident_read_files(struct incident *incident, const char *const *paths, size_t count)
    __attribute__((warn_unused_result));
/* Reads a running cluster's recorders and the local logs. Call it after examine_look and host_scan. What cannot be
 * read becomes a note of the timeline. */
void incident_read_cluster(struct incident *incident, struct examination *examination,
                           const struct host *host);
/* The first half of incident_read_cluster, for a caller that has fetched the recorders itself. It does not block.
 * `lacks` says whose recorders are missing; it may be empty. */
void incident_copy_cluster(struct incident *incident, const struct model *model,
                           struct recorder_data *recorders, const char *lacks);
/* The second half of incident_read_cluster: reads the files of the members on this host. */
void incident_read_host(struct incident *incident, const struct host *host);

/* What `diagnose` said when a bundle was made. The texts are safe to print. */
struct incident_verdict {
    const char *file, *health;
    const char *finding, *advice; /* the first finding and its advice; "" if there was none */
};

/* Returns the verdict of the bundle with this index, or NULL past the last one. */
const struct incident_verdict *incident_verdict(const struct incident *incident, size_t index);
/* Returns the flight recorder data that has been read so far. */
struct recorder_data *incident_recorders(struct incident *incident) __attribute__((returns_nonnull));
/* Builds the timeline; call it once, after reading. The result lives as long as the incident. */
const struct timeline *incident_timeline(struct incident *incident) __attribute__((returns_nonnull));

#endif
