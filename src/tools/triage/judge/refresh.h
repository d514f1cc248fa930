/* refresh: the steps of triage in their order, once per interval: derive the model from what was collected, gather
 * facts from it, judge them, and keep the result in the model. */
#ifndef TOOLS_TRIAGE_JUDGE_REFRESH_H
#define TOOLS_TRIAGE_JUDGE_REFRESH_H

#include "tools/triage/collect/model.h"

/* Updates the verdict and the findings. A finding that still holds keeps the time at which it began. An
 * intermittent finding stays until its next occurrence is overdue (recurrence.h). */
void model_refresh(struct model *model, int64_t now, int64_t wall);
/* Adds a past episode of a finding, as if the model had been watching for longer. The findings are updated at
 * once. */
void model_recall(struct model *model, const struct model_episode *episode);

#endif
