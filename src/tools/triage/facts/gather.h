/* gather: turns the collected model into facts (facts.h). All of triage's thresholds are applied here.
 *
 * Each gathering function states what it sees, without regard to other problems. For example, a stopped
 * process also yields facts about silent links, and the judge works out which fact explains which. The tools'
 * own calls are left out, so no finding can rest on them. */
#ifndef TOOLS_TRIAGE_FACTS_GATHER_H
#define TOOLS_TRIAGE_FACTS_GATHER_H

#include "tools/triage/collect/model.h"
#include "tools/triage/facts/facts.h"

/* Returns the facts about the model, allocated in `arena`. Subject i is model->members[i]. Call model_derive
 * first. */
struct facts *gather_facts(const struct model *model, struct arena *arena) __attribute__((returns_nonnull));

#endif
