/* live: shows a cluster of real processes on this machine.
 *
 * Term, vote and log of a member are read from its write-ahead log, without changing it. The leader and the
 * applied index are requested from the member. Timers, messages in flight and a leader's view of the others
 * are not visible from outside. Time is real, so it can neither be stepped nor turned back. */
#ifndef TUI_LAB_LIVE_LIVE_H
#define TUI_LAB_LIVE_LIVE_H

#include "base/error.h"
#include "tui/lab/frame/frame.h"

struct live;

/* Attaches to the running members whose data directories are below `folder` (processes.h). */
struct error *live_new(const char *folder, struct live **live) __attribute__((warn_unused_result));
/* Frees `live`. Resumes the members that the laboratory froze, stops those it restarted, and restores all links.
 * Accepts NULL. */
void live_free(struct live *live);
/* Runs a command line (crash, freeze, restart, cut, heal, put, get or transfer), and waits briefly for answers.
 * `name` is the line's command. */
struct error *live_do(struct live *live, const char *name, const char *line)
    __attribute__((warn_unused_result));
/* Whether the command `name` is supported on real processes. */
bool live_knows(const char *name);
void live_observe(const struct live *live, struct lab_frame *frame);

#endif
