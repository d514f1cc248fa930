/* gather: turns what has been collected into facts. All thresholds of triage are on this side.
 *
 * A gatherer states what it sees, and does not ask what else is wrong: that a stopped process also has silent links is
 * the judge's to sort out. The calls of these tools themselves are left out here, so no finding can rest on them. */
#ifndef TOOLS_TRIAGE_FACTS_GATHER_H
#define TOOLS_TRIAGE_FACTS_GATHER_H

#include "tools/triage/collect/model.h"
#include "tools/triage/facts/facts.h"

/* Subject i is model->members[i]. The model must have been derived. */
struct facts *gather_facts(const struct model *model, struct arena *arena) __attribute__((returns_nonnull));

#endif
