/* ending: picks the event that best shows how one run of a member ended, for the timeline and for the local
 * postmortem.
 *
 * From strongest to weakest, the evidence is: a message from systemd or the kernel that it prevented or cut
 * short the run; the member's fatal error; a signal that the member logged; and its exit status. If that
 * evidence names no reason, the member's last logged error may be used instead. */
#ifndef TOOLS_TRIAGE_PAST_ENDING_H
#define TOOLS_TRIAGE_PAST_ENDING_H

#include "base/duration.h"
#include "tools/triage/past/event.h"

#define ENDING_DURATION_MAX (3 * SECOND) /* lines that are further apart are not about the same end */

/* The evidence so far about the end of one run. Initialize it with zeros. It borrows the events. */
struct ending {
    const struct event *record;    /* the most informative record of the end, or NULL */
    const struct event *complaint; /* an error that may have been fatal, or NULL */
    bool has_served;
};

/* Adds the run's next event. */
void ending_add(struct ending *run, const struct event *event);
/* Returns the event that shows the end, or NULL. `last_line` is the time of the run's last line if its start and the
 * next one are both seen, and otherwise INT64_MAX. */
const struct event *ending_cause(const struct ending *run, int64_t last_line);

#endif
