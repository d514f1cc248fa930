/* grade: replays the saved runs in folders and below them, and says for each whether it does its homework.
 *
 * A run counts if it begins as the homework does, and reaches the goal within the limits. Nothing in its file is
 * taken on trust but the predictions. */
#ifndef TUI_LAB_GRADE_H
#define TUI_LAB_GRADE_H

#include "base/error.h"
#include "base/flag.h"
#include "tui/lab/lesson.h"
#include "tui/lab/session/session.h"

#include <stdio.h>

/* Prints one table for all `paths`, which are files or folders. `name` is the homework as for lesson_open; "": the
 * installed one that each run names. A run that fails is a row of the table, not an error. The homework's own
 * file and the one that `out` writes get no row. */
struct error *grade_runs(const struct words *paths, const char *name, FILE *out)
    __attribute__((warn_unused_result));
/* Whether the run of the session would pass if it were saved now. If so, `event` is its first moment of success. */
bool grade_passes(const struct lesson *homework, const struct session *session, uint64_t *event);

#endif
