/* answers: gives a model the parts of a sample, as a collector gives it a member's answers. Internal to src/tools/playback. */
#ifndef TOOLS_PLAYBACK_ANSWERS_H
#define TOOLS_PLAYBACK_ANSWERS_H

#include "tools/playback/track.h"
#include "tools/triage/collect/model.h"

/* A sample, and the row of the member that has taken it. */
struct answers {
    struct model *model;
    struct model_member *member;
    const struct track_point *point;
    const Cetcdpb__FlightSample *sample;
};

/* Whether it is of the first seconds of a process, in which it is normal not to serve. */
bool answers_is_starting(const Cetcdpb__Report *report);

/* Its own report and those of others, `age` nanoseconds old at `now`. */
void answers_give_reports(const struct answers *answers, int64_t now, int64_t age);
/* `progress` is the status from which the indexes and the revision are taken. */
void answers_give_status(const struct answers *answers, const Etcdserverpb__StatusResponse *progress,
                         int64_t now);
/* Once for each sample. A recorder makes no reads, so those of the member's clients stand for the collector's. */
void answers_give_metrics(const struct answers *answers);
/* The most written prefixes, for which a collector watches, from the accounts as of the last refresh. */
void answers_give_traffic(struct model *model);

#endif
