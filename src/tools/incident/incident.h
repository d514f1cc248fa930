/* incident: gathers all sources of the past for one timeline (tools/triage/past/timeline.h): files, the members' flight
 * recorders, and the logs on this host. `etcdctl diagnose` and etcdtop both use it. Every call may block for seconds.
 * One thread at a time. */
#ifndef TOOLS_INCIDENT_INCIDENT_H
#define TOOLS_INCIDENT_INCIDENT_H

#include "base/error.h"
#include "tools/triage/past/timeline.h"

struct examination;
struct flights;
struct host;
struct incident;

/* The folder in a bundle, and the report in it that is read again. */
#define BUNDLE_FOLDER "etcd-bundle/"
#define BUNDLE_REPORT "report.json"
/* Ends the name of a flight recorder. All files of a bundle are text, so that it is safe to print any of them. */
#define BUNDLE_FLIGHT ".flight.base64"

/* Is called often, with the bytes of the files; `total` is 0 if it is not known. Returns false to stop. */
typedef bool incident_progress_fn(void *context, uint64_t done, uint64_t total);

/* `wanted` is as for history_new. `on_progress` may be NULL. */
struct incident *incident_new(struct span wanted, incident_progress_fn *on_progress, void *context)
    __attribute__((returns_nonnull, warn_unused_result));
/* NULL is allowed. */
void incident_free(struct incident *incident);

/* Lets incident_read_cluster and incident_timeline together take about so many nanoseconds from now. */
void incident_set_budget(struct incident *incident, int64_t budget);
/* What was left out to keep that budget, for people; NULL: nothing. */
const char *incident_limit(struct incident *incident);

/* Logs, bundles, data directories, and folders or archives of them. Fails as log_files_read does. */
struct error *incident_read_files(struct incident *incident, const char *const *paths, size_t count)
    __attribute__((warn_unused_result));
/* After examine_look and host_scan. What cannot be read becomes a note of the timeline. */
void incident_read_cluster(struct incident *incident, struct examination *examination,
                           const struct host *host);
/* The same in two steps, for a caller that has fetched the recorders itself. The first does not block. `lacks` says whose
 * recorders are missing; it may be empty. */
void incident_copy_cluster(struct incident *incident, const struct model *model, struct flights *flights,
                           const char *lacks);
void incident_read_host(struct incident *incident, const struct host *host);

/* What `diagnose` said when a bundle was made. The texts are safe to print. */
struct incident_verdict {
    const char *file, *health;
    const char *finding, *advice; /* of the first finding; "": there was none */
};

/* NULL past the last bundle. */
const struct incident_verdict *incident_verdict(const struct incident *incident, size_t index);
/* The recorders that were found. */
struct flights *incident_flights(struct incident *incident) __attribute__((returns_nonnull));
/* Call it once, after reading. The result lives as long as the incident. */
const struct timeline *incident_timeline(struct incident *incident) __attribute__((returns_nonnull));

#endif
