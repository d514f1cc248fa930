/* gather: turns the collected model into facts (facts.h). All of triage's thresholds are applied here.
 *
 * Each gathering function states what it sees, without regard to other problems: that a stopped process also has
 * silent links is for the judge to sort out. The tools' own calls are left out, so no finding can rest on them.
 */
#ifndef TOOLS_TRIAGE_FACTS_GATHER_H
#define TOOLS_TRIAGE_FACTS_GATHER_H

#include "tools/triage/collect/model.h"
#include "tools/triage/facts/facts.h"

/* Subject i is model->members[i]. The model must have been derived. */
struct facts *gather_facts(const struct model *model, struct arena *arena) __attribute__((returns_nonnull));

#endif
