/* recall: adds the last minutes of the members' flight recorders to a new model. So a diagnosis of two seconds finds a
 * fault that comes and goes, as etcdtop does after watching it. */
#ifndef TOOLS_PLAYBACK_RECALL_H
#define TOOLS_PLAYBACK_RECALL_H

#include "tools/playback/recorder_data.h"
#include "tools/triage/collect/model.h"

struct examination;

/* Plays back the last minutes, and adds the findings that recur to a refreshed model. Returns false if it has stopped
 * early, at the monotonic `deadline`. */
bool recall_findings(struct recorder_data *recorders, struct model *model, int64_t deadline);
/* Fetches the recorders and does the same, after examine_look. It takes a second at most, and notes in the model if that
 * was too short. */
void recall_examined(struct examination *examination);

#endif
