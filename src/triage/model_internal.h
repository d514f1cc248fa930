/* Shared by the model's files: model.c (rows and answers), derive.c (derived values) and verdict.c. */
#ifndef TRIAGE_MODEL_INTERNAL_H
#define TRIAGE_MODEL_INTERNAL_H

#include "triage/model.h"

struct model_event *model_add_event(struct model *model, enum model_severity severity, const char *format,
                                    ...) __attribute__((format(printf, 3, 4)));
struct model_member *model_find(const struct model *model, uint64_t id);

/* Begins anew, with the given endpoints alone, if they now lead to another cluster. */
void model_follow_endpoints(struct model *model);
void model_drop_report(struct model_member *member);

/* Why the member does not answer, according to its last failure. */
enum model_trouble model_trouble_of(const struct model_member *member);

/* Counts the members that answer, and decides whether the cluster accepts writes and reads. */
void verdict_derive(struct model *model);
/* Turns a healthy verdict into a degraded one if clients suffer, or a finding is at least a warning. */
void verdict_weigh(struct model *model);

#endif
