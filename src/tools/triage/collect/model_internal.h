/* Shared by the model's files: model.c (rows and answers) and derive.c (derived values). */
#ifndef TOOLS_TRIAGE_COLLECT_MODEL_INTERNAL_H
#define TOOLS_TRIAGE_COLLECT_MODEL_INTERNAL_H

#include "tools/triage/collect/model.h"

/* Resets the model to the user's endpoints, if these now lead to another cluster. */
void model_follow_endpoints(struct model *model);
void model_drop_report(struct model_member *member);

#endif
