/* grade_folder: grades the runs in folders and below them (grade.h), for a terminal. */
#ifndef TUI_LAB_GRADE_FOLDER_H
#define TUI_LAB_GRADE_FOLDER_H

#include "base/error.h"
#include "base/flag.h"

#include <stdio.h>

/* Grades all `paths`, which are files or folders, and prints one table. `name` selects the homework, as for
 * lesson_open. If it is "", each run is graded against the installed homework that it names. A failed run is a row
 * of the table, not an error. The homework's own file and the output file are skipped. */
struct error *grade_runs(const struct words *paths, const char *name, FILE *out)
    __attribute__((warn_unused_result));

#endif
