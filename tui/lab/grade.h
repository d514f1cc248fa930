/* grade: replays saved runs, and says for each whether it solves its homework.
 *
 * A run passes if it begins with the homework's setup, and reaches the goal within the limits. Everything is
 * verified by replay; only the student's predictions are taken from the file unchecked. */
#ifndef TUI_LAB_GRADE_H
#define TUI_LAB_GRADE_H

#include "base/error.h"
#include "tui/lab/lesson.h"
#include "tui/lab/session/session.h"

enum grade_column {
    GRADE_FILE_NAME,
    GRADE_TASK,
    GRADE_RESULT,
    GRADE_ACTIONS,
    GRADE_SECONDS,
    GRADE_PREDICTIONS,
    GRADE_COMMENT,
    GRADE_COLUMNS
};

struct grade_row {
    struct buf cells[GRADE_COLUMNS];
    bool has_passed;
};

/* A zeroed struct is an empty table. */
struct grade_table {
    struct grade_row *rows;
    size_t count;
};

/* A teacher's own lessons. A run that names none of them is graded against the installed lesson that it names. */
struct grade_lessons {
    struct lesson **items;
    size_t count;
    const struct lesson *chosen; /* if not NULL, all runs are graded against this homework */
};

/* Finds a teacher's lesson by name. Returns NULL if there is none. */
const struct lesson *grade_lesson_called(const struct grade_lessons *lessons, const char *name);
/* Grades a file. Adds a row labelled `name` for each piece of homework in it. If the file has no homework, adds one
 * row with the reason. */
void grade_file(const char *path, const char *name, const struct grade_lessons *own,
                struct grade_table *table);
struct grade_row *grade_add_row(struct grade_table *table, const char *name);
/* Fills in the row's result and frees the error. A NULL error means that the run has passed. */
void grade_write_result(struct error *error, struct grade_row *row);
const char *grade_heading(enum grade_column column);
void grade_table_deinit(struct grade_table *table);

/* Whether the run of the session would pass if it were saved now. If so, `event` is its first moment of success. */
bool grade_passes(const struct lesson *homework, const struct session *session, uint64_t *event);

#endif
