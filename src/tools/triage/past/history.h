/* history: what logs and flight recorders tell about a span of time. It is the input of a timeline (timeline.h).
 *
 *   1. event.c and attribution.c turn lines into events, and find the member that wrote each.
 *   2. downtime.c, leaders.c, link_faults.c and warnings.c compare the events of all members, and conclude facts with a
 *      beginning and an end. recorder_findings.c takes such facts from the models that a flight recorder plays back.
 *   3. timeline.c looks the facts up in the catalogue of causes, and joins each cause with its effects.
 *
 * Lines may come in any order of files. Memory is bounded: the more events there are, the coarser they get. Times are
 * nanoseconds since 1970. No I/O; one thread at a time. */
#ifndef TOOLS_TRIAGE_PAST_HISTORY_H
#define TOOLS_TRIAGE_PAST_HISTORY_H

#include "tools/logs/log_line.h"
#include "tools/triage/time_span.h"

struct history;
struct model;

/* The timeline will include only what overlaps `wanted`. 0 and INT64_MAX leave its ends open. */
struct history *history_new(struct span wanted) __attribute__((returns_nonnull, warn_unused_result));
/* Frees the history, which may be NULL. */
void history_free(struct history *history);
/* How long before the wanted span the sources should begin, so that a cause is not cut off. */
#define HISTORY_LEAD_IN (10 * MINUTE)

void history_add_line(struct history *history, const struct log_line *line);
void history_add_summary(struct history *history, const struct log_summary *summary);
/* Attributes the next lines to this member, even if they do not name it, until a call with a NULL name. `id` may be
 * 0. */
void history_expect(struct history *history, uint64_t id, const char *name);
/* Adds a member that is known from another source than its log. `ran` is a span in which it is known to have
 * run, or all zeros. */
void history_add_member(struct history *history, uint64_t id, const char *name, struct span ran);
/* Records when the sources were collected. A problem whose lines stop before then counts as over. */
void history_add_end(struct history *history, int64_t time);
/* Adds a note for the report on what could not be seen, or what was assumed. */
void history_add_note(struct history *history, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Adds a diagnosed model that covers the `step` nanoseconds before its refresh. Add models in time order, after all
 * lines and members. */
void history_add_model(struct history *history, const struct model *model, int64_t step);
/* For qsort: orders items that begin with a struct span by time. */
int history_compare_spans(const void *first, const void *second);

#endif
