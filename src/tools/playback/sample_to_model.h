/* sample_to_model: feeds a flight recorder's sample into triage's model, in the form in which the collector delivers a live
 * member's answers: report, status and metrics. Internal to src/tools/playback. */
#ifndef TOOLS_PLAYBACK_SAMPLE_TO_MODEL_H
#define TOOLS_PLAYBACK_SAMPLE_TO_MODEL_H

#include "tools/playback/track.h"
#include "tools/triage/collect/model.h"

/* A sample, and the model's member that recorded it. */
struct member_sample {
    struct model *model;
    struct model_member *member;
    const struct track_point *point;
    const Cetcdpb__FlightSample *sample;
};

/* Whether the report is from a process's first seconds, when the member is not expected to serve yet. */
bool sample_to_model_is_starting(const Cetcdpb__Report *report);

/* Applies the member's report and those that it had from its peers. The sample is `age` nanoseconds old at `now`. */
void sample_to_model_reports(const struct member_sample *from, int64_t now, int64_t age);
/* Applies the member's status. `progress` is the status from which the indexes and the revision are taken. */
void sample_to_model_status(const struct member_sample *from, const Etcdserverpb__StatusResponse *progress,
                            int64_t now);
/* Applies the sample's metrics to the model; call it once per sample. A recorder makes no test reads, so
 * their latency is estimated from the clients' reads. */
void sample_to_model_metrics(const struct member_sample *from);
/* Derives the most written prefixes from the client accounting at the last refresh. It replaces the watch
 * with which a live collector counts writes. */
void sample_to_model_traffic(struct model *model);

#endif
