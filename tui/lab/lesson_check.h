/* lesson_check: plays a lesson to its end, for `etcdtop lab --check` and for tests.
 *
 * It draws every page in each language at 80 by 24 characters, answers its question and solves its task with
 * the page's own solution. */
#ifndef TUI_LAB_LESSON_CHECK_H
#define TUI_LAB_LESSON_CHECK_H

#include "tui/lab/session/session.h"

/* Checks the lesson. An error names the file, line and problem. `out` (may be NULL) receives every frame as text. */
struct error *lesson_check(struct session *session, const char *name, struct buf *out)
    __attribute__((warn_unused_result));
/* A lenient check that fails only if a page cannot be played. It draws nothing, and ends at a task without a solution. */
struct error *lesson_dry_run(struct session *session, const char *name) __attribute__((warn_unused_result));

#endif
