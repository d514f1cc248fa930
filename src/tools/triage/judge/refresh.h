/* refresh: the steps of triage in their order, once per interval: derive the model from what was collected, gather
 * facts from it, judge them, and keep the result in the model. */
#ifndef TOOLS_TRIAGE_JUDGE_REFRESH_H
#define TOOLS_TRIAGE_JUDGE_REFRESH_H

#include "tools/triage/collect/model.h"

/* Updates the verdict and the findings. A finding that still holds keeps the time at which it began. A finding that
 * has appeared three times stays for a minute after it was last seen. */
void model_refresh(struct model *model, int64_t now, int64_t wall);

#endif
