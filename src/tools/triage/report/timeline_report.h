/* timeline_report: writes a timeline as text for people, in local time, and as JSON for scripts, in UTC. The
 * timeline_write_* functions append no newline and do not escape untrusted text, because etcdtop lays out
 * their results itself. */
#ifndef TOOLS_TRIAGE_REPORT_TIMELINE_REPORT_H
#define TOOLS_TRIAGE_REPORT_TIMELINE_REPORT_H

#include "tools/triage/past/timeline.h"

struct json_t;

/* Appends the worst episodes with their steps, the others in a line each, and what was not seen. `is_verbose` gives
 * all of them in full. */
void timeline_report_text(const struct timeline *timeline, bool is_verbose, struct buf *out);
/* Returns the timeline as a new JSON object, with the worst episode first. */
struct json_t *timeline_report_json(const struct timeline *timeline)
    __attribute__((returns_nonnull, warn_unused_result));

/* Appends "2 incidents from ... to ...; calls failed for 2m10s in all" */
void timeline_write_summary(const struct timeline *timeline, struct buf *out);
/* Appends "03:11:08 to 03:15:12", with the date unless it is that of the timeline's end. */
void timeline_write_span(const struct timeline *timeline, struct span span, struct buf *out);
/* Appends the episode's impact on clients. */
void timeline_write_impact(const struct timeline *timeline, const struct episode *episode, struct buf *out);
/* Appends the step's sentence with its count and its source, such as "(m1/0.log:1412)". */
void timeline_write_step(const struct episode_step *step, struct buf *out);
/* Lists the gaps in the sources and the assumptions made. Call it with the indexes 0, 1, 2 and so on: it appends one
 * sentence each time, and returns false when none is left. */
bool timeline_write_limit(const struct timeline *timeline, size_t index, struct buf *out);
/* Appends how many lines were read, and how many were not understood. */
void timeline_write_line_counts(const struct timeline *timeline, struct buf *out);

/* Returns the episode's span with a margin on both sides, for the chart of the members' states. */
struct span timeline_padded_span(const struct episode *episode);
/* The chart's characters, indexed by enum timeline_state. */
#define TIMELINE_GLYPHS " -*?#x"
#define TIMELINE_LEGEND "* leads  - runs  ? no leader  # fault  x down"

#endif
