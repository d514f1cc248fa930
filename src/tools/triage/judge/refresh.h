/* refresh: the steps of triage in their order, once per interval: derive the model from what was collected, gather
 * facts from it, judge them, and keep the result in the model. */
#ifndef TOOLS_TRIAGE_JUDGE_REFRESH_H
#define TOOLS_TRIAGE_JUDGE_REFRESH_H

#include "tools/triage/collect/model.h"

/* Updates the verdict and the findings. A finding that still holds keeps the time at which it began. A finding that
 * comes and goes stays until its next time is overdue (recurrence.h). */
void model_refresh(struct model *model, int64_t now, int64_t wall);
/* Adds a finding that the model would remember if it had been watching for longer. It takes effect at once. */
void model_recall(struct model *model, const struct model_episode *episode);

#endif
