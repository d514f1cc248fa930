/* findings: what is wrong with a cluster and what to do about it.
 *
 * The symptoms are given: at which members clients suffer (experience.h), and which do not answer. A table of
 * rules then looks for causes, resource by resource. A rule names one only on evidence that tells it from the
 * others, and marks its member as explained, so that later rules do not report its effects. At last each symptom
 * goes to the finding that explains it, or becomes a finding without a cause (symptoms.c). Findings that explain
 * symptoms come first. One that comes and goes stays.
 *
 * Where an error is known but no rule knows its meaning, the error is the reason, and guesses are only candidates
 * (triage_say_error).
 *
 * A finding says since when it has held, what shows it, the likely reason, the next command, and how to see that it
 * worked. doc/triage.md lists all rules; each has a test that causes the fault.
 */
#ifndef TRIAGE_FINDINGS_H
#define TRIAGE_FINDINGS_H

#include "triage/model.h"

/* Thresholds shared with events and views. */
#define FINDINGS_FSYNC_SLOW 0.010 /* seconds; median WAL fsync */
#define FINDINGS_QUOTA_HIGH 0.80

/* Evaluates all rules and replaces model->findings; findings that still hold keep their start time. */
void findings_evaluate(struct model *model);
/* Nanoseconds until the member's quota is full at the observed growth; 0: never, or too far off to
 * predict. */
int64_t findings_quota_full_in(const struct model *model, const struct model_member *member);
/* For how long to watch before the findings are worth printing, in intervals. It grows with what is seen. */
unsigned findings_patience(const struct model *model);
/* "link", "disk" and so on; NULL if it is unspecified. */
const char *findings_resource_name(Cetcdpb__Resource resource);
/* "note", "warning", "critical". */
const char *findings_severity_name(enum model_severity severity);

/* The id of each rule in the table's order; NULL past the end. */
const char *findings_rule_id(size_t index);

#endif
