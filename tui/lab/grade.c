#include "tui/lab/grade.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/memory.h"
#include "tui/app/plain_text.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/narration.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* A student's saved run, as read from its file. */
struct run {
    struct journal journal;
    char task[JOURNAL_LINE_MAX];
    uint8_t predictions[JOURNAL_PAGES_MAX];
    uint64_t end; /* the run's last event */
    struct bookmark bookmark;
    const char *forbidden; /* a forbidden rule that was off, which the homework tolerates; NULL: none */
};

/* ---- one run ---- */

static bool is_lesson(const char *text)
{
    struct lesson *lesson = NULL;
    bool parses = call_succeeds(lesson_parse(text, &lesson));
    lesson_free(lesson);
    return parses;
}

/* Reads a student's file, and fails unless it looks like a saved run: it begins like the output of history_write,
 * or has a `task` line. */
static struct error *read_text(const char *path, struct buf *text)
{
    struct error *error = plain_text_read(path, text);
    bool is_other_format = error_is(error, ERROR_INVALID) && error->system != EILSEQ;
    if (error != NULL && !is_other_format) return error;
    const char *lines = buf_string(text);
    bool is_run =
        error == NULL &&
        (string_starts_with(lines, "members ") || string_starts_with(lines, "task ") ||
         history_find_last_run(lines) != NULL || (lines[0] != '<' && strstr(lines, "\ntask ") != NULL));
    bool is_text = call_succeeds(error);
    if (is_run) return NULL;
    if (is_text && text->size == 0) return lab_error(ERROR_INVALID, SAY_EMPTY_FILE);
    return lab_error(ERROR_INVALID, is_text && is_lesson(lines) ? SAY_GRADE_IS_LESSON : SAY_GRADE_NO_RUN);
}

static struct error *read_run(struct session *session, const char *text, struct run *run)
{
    const struct history *history = session_history(session);
    TRY(session_read(session, text));
    bookmark_read(text, &run->bookmark);
    run->journal = history->journal;
    memcpy(run->task, history->task, sizeof(run->task));
    memcpy(run->predictions, history->predictions, sizeof(run->predictions));
    run->end = session_frame(session)->event;
    return run->task[0] == 0 ? lab_error(ERROR_INVALID, SAY_GRADE_NO_TASK) : NULL;
}

static struct error *unmet_condition_error(enum lab_text why, const char *condition,
                                           const struct lab_frame *frame)
{
    if (condition == NULL) return NULL;
    struct buf wanted = {0};
    condition_say_missing(condition, frame, &wanted);
    struct error *error = lab_error(ERROR_OTHER, why, buf_string(&wanted));
    buf_deinit(&wanted);
    return error;
}

/* Fails with the reason unless the homework's goal and limits hold in this frame. */
static struct error *judge(const struct lesson *lesson, const struct lab_frame *frame)
{
    const struct lesson_page *page = &lesson->pages[lesson->page_count - 1];
    if (!condition_holds(frame, page->check))
        return unmet_condition_error(SAY_GRADE_GOAL, page->check, frame);
    TRY(unmet_condition_error(SAY_GRADE_LIMIT, lesson_broken_limit(lesson, frame), frame));
    if (lesson_lost(page, frame) == NULL) return NULL;
    struct buf reason = {0};
    condition_say(page->lost, frame, &reason);
    struct error *error = lab_error(ERROR_OTHER, SAY_GRADE_LOST, buf_string(&reason));
    buf_deinit(&reason);
    return error;
}

static void write_effort(const struct lab_frame *frame, struct grade_row *row)
{
    unsigned actions = 0;
    for (size_t i = 0; i < frame->tally.kinds; i++) actions += frame->tally.used[i].count;
    buf_printf(&row->cells[GRADE_ACTIONS], "%u", actions);
    buf_printf(&row->cells[GRADE_SECONDS], "%.1f", (double)(frame->now - frame->tally.since) / 1e9);
}

/* Runs to the event `end`, but stops early if the homework is passed on the way. */
static struct error *run_until_passed(struct session *session, const struct lesson *lesson, uint64_t end)
{
    TRY(session_go_until(session, end, lesson->pages[lesson->page_count - 1].check));
    return call_succeeds(judge(lesson, session_frame(session))) ? NULL : session_do(session, LAB_GO_TO(end));
}

/* Replays the run, and fails unless it solves the homework. Stops at the first success, because a student may have
 * played on after reaching the goal. */
static struct error *replay(struct session *session, const struct lesson *lesson, struct run *run)
{
    const struct lab_frame *frame = session_frame(session);
    for (size_t i = session_journal(session)->count;
         i < run->journal.count && run->journal.actions[i].event <= run->end; i++) {
        TRY(run_until_passed(session, lesson, run->journal.actions[i].event));
        if (call_succeeds(judge(lesson, frame))) return NULL;
        TRY(session_do(session, run->journal.actions[i].line));
        TRY(unmet_condition_error(SAY_GRADE_LIMIT, lesson_broken_limit(lesson, frame), frame));
        if (lesson_forbidden_rule(lesson, frame) < LAB_RULES)
            run->forbidden = lab_rule_name(lesson_forbidden_rule(lesson, frame));
    }
    TRY(run_until_passed(session, lesson, run->end));
    return judge(lesson, frame);
}

bool grade_passes(const struct lesson *homework, const struct session *session, uint64_t *event)
{
    struct run *run = mem_zalloc(1, sizeof(*run));
    struct session *again = NULL;
    run->journal = *session_journal(session);
    run->end = session_frame(session)->event;
    struct error *error = session_new_replay(&again);
    if (error == NULL) error = lesson_begin_run(homework, again, homework->name, &run->journal, run->end);
    if (error == NULL) error = replay(again, homework, run);
    bool passes = call_succeeds(error);
    if (passes) *event = session_frame(again)->event;
    session_free(again);
    free(run);
    return passes;
}

static bool has_other_rules(const struct run *run, const struct lesson *lesson)
{
    return run->bookmark.page != 0 && run->bookmark.checksum != lesson->checksum;
}

static struct error *open_installed(const struct run *run, struct lesson **lesson)
{
    struct error *error = lesson_open_installed(run->task, lesson);
    if (error == NULL && has_other_rules(run, *lesson))
        return lab_error(ERROR_INVALID, SAY_GRADE_CHANGED_COPY);
    if (!error_is(error, ERROR_NOT_FOUND)) return error;
    error_free(error);
    return lab_error(ERROR_NOT_FOUND, SAY_GRADE_UNKNOWN_TASK);
}

static void write_predictions(const struct lesson *lesson, const struct run *run, struct buf *out)
{
    unsigned right = 0, asked = 0;
    for (size_t i = 0; i < lesson->page_count; i++) {
        asked += lesson->pages[i].choices.count > 0;
        right += lesson->pages[i].choices.count > 0 && run->predictions[i] == lesson->pages[i].right;
    }
    if (asked > 0) buf_printf(out, "%u/%u", right, asked);
}

static void add_comment(struct grade_row *row, const char *text)
{
    buf_printf(&row->cells[GRADE_COMMENT], "%s%s", row->cells[GRADE_COMMENT].size > 0 ? "; " : "", text);
}

void grade_write_result(struct error *error, struct grade_row *row)
{
    row->has_passed = error == NULL;
    lab_say(&row->cells[GRADE_RESULT], row->has_passed ? SAY_GRADE_PASSED : SAY_GRADE_FAILED);
    if (error != NULL) add_comment(row, error->text);
    error_free(error);
}

const struct lesson *grade_lesson_called(const struct grade_lessons *lessons, const char *name)
{
    for (size_t i = 0; i < lessons->count; i++)
        if (strcmp(lessons->items[i]->name, name) == 0) return lessons->items[i];
    return NULL;
}

/* Finds the teacher's homework for a run by name, or by checksum if the student's copy had another name. */
static const struct lesson *lesson_of_run(const struct grade_lessons *own, const struct run *run)
{
    if (own->chosen != NULL) return own->chosen;
    const struct lesson *named = grade_lesson_called(own, run->task);
    if (named != NULL && !has_other_rules(run, named)) return named;
    for (size_t i = 0; i < own->count && run->bookmark.page != 0; i++)
        if (own->items[i]->is_homework && own->items[i]->checksum == run->bookmark.checksum)
            return own->items[i];
    return named;
}

/* Grades one run in a new session, so that runs cannot affect each other. */
static void grade_run(const char *text, const struct grade_lessons *own, struct grade_row *row)
{
    struct run *run = mem_zalloc(1, sizeof(*run));
    struct lesson *named = NULL;
    struct session *session = NULL;
    struct error *error = session_new_replay(&session);
    if (error == NULL) error = read_run(session, text, run);

    const struct lesson *given = lesson_of_run(own, run);
    if (error == NULL && given == NULL) error = open_installed(run, &named);
    const struct lesson *lesson = given != NULL ? given : named;
    if (error == NULL && lesson != NULL) {
        error = lesson_begin_run(lesson, session, run->task, &run->journal, run->end);
        bool has_name = strcmp(lesson->name, run->task) == 0;
        if (error == NULL || has_name) write_predictions(lesson, run, &row->cells[GRADE_PREDICTIONS]);
        if ((error == NULL || has_name) && has_other_rules(run, lesson))
            lab_say(&row->cells[GRADE_COMMENT], SAY_RUN_HAS_OTHER_RULES);
        else if (error == NULL && !has_name)
            lab_say(&row->cells[GRADE_COMMENT], SAY_RUN_HAS_OTHER_NAME);
    }

    if (error == NULL && lesson != NULL) {
        error = replay(session, lesson, run);
        write_effort(session_frame(session), row);
    }
    if (error == NULL && run->forbidden != NULL)
        add_comment(row, lab_format(SAY_GRADE_OLD_RULE, run->forbidden).text);

    buf_append_string(&row->cells[GRADE_TASK], run->task);
    grade_write_result(error, row);
    session_free(session);
    lesson_free(named);
    free(run);
}

/* ---- one file ---- */

struct grade_row *grade_add_row(struct grade_table *table, const char *name)
{
    ARRAY_ADD(table->rows, table->count, (struct grade_row){.has_passed = false});
    struct grade_row *row = &table->rows[table->count - 1];
    buf_append_string(&row->cells[GRADE_FILE_NAME], name);
    return row;
}

/* If a row at index `first` or later is for the same homework as the last row, replaces it with the last row. */
static void replace_earlier_try(struct grade_table *table, size_t first)
{
    struct grade_row *last = &table->rows[table->count - 1];
    for (struct grade_row *row = &table->rows[first]; row < last; row++) {
        if (!bytes_equal(buf_bytes(&row->cells[GRADE_TASK]), buf_bytes(&last->cells[GRADE_TASK]))) continue;
        for (size_t k = 0; k < GRADE_COLUMNS; k++) buf_deinit(&row->cells[k]);
        *row = *last;
        add_comment(row, lab_text(SAY_SAME_TASK_TWICE));
        table->count--;
        return;
    }
}

void grade_file(const char *path, const char *name, const struct grade_lessons *own,
                struct grade_table *table)
{
    struct buf text = {0};
    struct error *error = read_text(path, &text);
    const char *rest = error == NULL ? buf_string(&text) : NULL;
    size_t first = table->count, lines = 0;
    if (error != NULL) grade_write_result(error, grade_add_row(table, name));

    while (rest != NULL) {
        const char *next = history_find_second_run(rest);
        struct bytes part = next != NULL ? bytes_of(rest, (size_t)(next - rest)) : bytes_from_string(rest);
        struct buf run = {0};
        /* Pad the run with empty lines, so that errors have the line numbers of the whole file. */
        for (size_t i = 0; i < lines; i++) buf_append_byte(&run, '\n');
        lines += bytes_count(part, '\n');
        buf_append_bytes(&run, part);
        grade_run(buf_string(&run), own, grade_add_row(table, name));
        replace_earlier_try(table, first);
        buf_deinit(&run);
        rest = next;
    }
    buf_deinit(&text);
}

const char *grade_heading(enum grade_column column)
{
    static const enum lab_text headings[GRADE_COLUMNS] = {SAY_GRADE_FILE,    SAY_GRADE_TASK,
                                                          SAY_GRADE_RESULT,  SAY_GRADE_ACTIONS,
                                                          SAY_GRADE_SECONDS, SAY_GRADE_PREDICTIONS,
                                                          SAY_GRADE_COMMENT};
    return lab_text(headings[column]);
}

void grade_table_deinit(struct grade_table *table)
{
    for (size_t i = 0; i < table->count; i++)
        for (size_t k = 0; k < GRADE_COLUMNS; k++) buf_deinit(&table->rows[i].cells[k]);
    free(table->rows);
}
