/* recall: adds the last minutes of the members' flight recorders to a new model. A diagnosis that observes
 * the cluster for only two seconds can then find an intermittent fault, as etcdtop does by watching for
 * longer. */
#ifndef TOOLS_PLAYBACK_RECALL_H
#define TOOLS_PLAYBACK_RECALL_H

#include "tools/playback/recorder_data.h"
#include "tools/triage/collect/model.h"

struct examination;

/* Plays back the last minutes, and adds the findings that recur to a refreshed model. Returns false if it has stopped
 * early, at the monotonic `deadline`. */
bool recall_findings(struct recorder_data *recorders, struct model *model, int64_t deadline);
/* Fetches the members' recorders and calls recall_findings on the examination's model. Call it after
 * examine_look. It takes a second at most, and notes in the model if that was too short. */
void recall_examined(struct examination *examination);

#endif
