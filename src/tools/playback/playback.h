/* playback: feeds the samples of flight recorders (recorder_data.h) into triage's model, as the answers that
 * a collector would have received at that time. The diagnosis and every view therefore work on the past as
 * they do on the present.
 *
 * A member without a sample counts as down or hanging only if its own recorder, or the other members'
 * connections to it, prove that. Otherwise it is marked as model_member.is_unseen, which causes no finding.
 * If the recorders come from several clusters, each moment shows the cluster in which the most members have
 * samples. Times are nanoseconds since 1970. */
#ifndef TOOLS_PLAYBACK_PLAYBACK_H
#define TOOLS_PLAYBACK_PLAYBACK_H

#include "tools/playback/recorder_data.h"
#include "tools/triage/collect/model.h"

/* Receives the model as diagnosed at model->wall, which covers the `step` nanoseconds before. The model is valid
 * only during the call. Identify members by id, since serials may change between calls. Returns false to stop. */
typedef bool playback_fn(void *context, const struct model *model, int64_t step);

/* Plays back a span: second by second around a problem, and in longer steps while there is none or it stays the same.
 * Times for which no member has a sample are skipped. `intent` may be NULL. */
void playback_run(struct recorder_data *recorders, struct span span, const struct model_intent *intent,
                  playback_fn *take, void *context);

/* Returns a new model, as if it had been watching the cluster until `wall`. Its charts are full, with one value per
 * `step`. If `step` exceeds ten seconds, the latency charts show each step's peak. */
struct model *playback_at(struct recorder_data *recorders, int64_t wall, int64_t step,
                          const struct model_intent *intent)
    __attribute__((returns_nonnull, warn_unused_result));
/* Fills a live model's charts with the recorded values and elections from before it started. */
void playback_fill_charts(struct recorder_data *recorders, struct model *model);
/* Whether the recordings around `wall` still have a sample for each second, rather than only one per
 * minute. */
bool playback_has_seconds(struct recorder_data *recorders, int64_t wall);

/* A second source for the members that have no recording: somebody who was watching at the time. */
struct playback_witness {
    const void *context;
    /* Returns the member's status at `wall`, unpacked with the default allocator, or NULL. The caller frees it. */
    Etcdserverpb__StatusResponse *(*status_at)(const void *context, uint64_t member_id, int64_t wall);
};

/* Like playback_at, but asks the witness about each member that would be unseen. */
struct model *playback_at_with_witness(struct recorder_data *recorders, int64_t wall, int64_t step,
                                       const struct model_intent *intent,
                                       const struct playback_witness *witness)
    __attribute__((returns_nonnull, warn_unused_result));

#endif
