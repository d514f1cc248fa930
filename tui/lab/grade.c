#include "tui/lab/grade.h"

#include "base/memory.h"
#include "tui/app/plain_text.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/lesson.h"
#include "tui/screen/canvas.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>

enum column { FILE_NAME, TASK, RESULT, ACTIONS, SECONDS, PREDICTIONS, REMARK, COLUMNS };

struct row {
    struct buf cells[COLUMNS];
};

/* What a file has left in the session. */
struct run {
    struct journal journal;
    char task[JOURNAL_LINE_MAX];
    uint8_t predictions[JOURNAL_PAGES_MAX];
    int64_t ends;
};

/* ---- one run ---- */

static struct error *read_run(struct session *session, const char *path, struct buf *text, struct run *run)
{
    const struct history *history = session_history(session);
    TRY(plain_text_read(path, text));
    TRY(session_read(session, "task\nmembers 3\nseed 1\nreset\n"));
    TRY(session_read(session, buf_string(text)));
    run->journal = history->journal;
    memcpy(run->task, history->task, sizeof(run->task));
    memcpy(run->predictions, history->predictions, sizeof(run->predictions));
    run->ends = session_frame(session)->now;
    return run->task[0] == 0 ? lab_error(ERROR_INVALID, SAY_GRADE_NO_TASK) : NULL;
}

static struct error *check_start(struct session *session, const struct lesson *lesson, const struct run *run,
                                 uint64_t *event)
{
    if (strcmp(lesson->name, run->task) != 0 || !lesson->is_homework)
        return lab_error(ERROR_INVALID, SAY_GRADE_OTHER_TASK);
    TRY(session_read(session, "members 3\nseed 1\nreset\n"));
    for (size_t i = 0; i < lesson->start.count; i++) TRY(session_do(session, lesson->start.lines[i]));
    TRY(session_do(session, "begin"));
    *event = session_frame(session)->event;
    return journal_begins_with(&run->journal, session_journal(session))
               ? NULL
               : lab_error(ERROR_INVALID, SAY_GRADE_OTHER_START);
}

/* Judges the present moment. */
static struct error *judge(const struct lesson *lesson, const struct lab_frame *frame)
{
    const struct lesson_page *page = &lesson->pages[lesson->page_count - 1];
    const struct lesson_lines goal = {.lines = {page->check}, .count = 1};
    const char *missed = lesson_unmet(&goal, frame), *limit = lesson_unmet(&page->limits, frame);
    if (limit == NULL) limit = lesson_unmet(&lesson->must, frame);
    if (missed == NULL && limit == NULL) return NULL;
    struct buf wanted = {0};
    condition_say_missing(missed != NULL ? missed : limit, frame, &wanted);
    struct error *error =
        lab_error(ERROR_OTHER, missed != NULL ? SAY_GRADE_GOAL : SAY_GRADE_LIMIT, buf_string(&wanted));
    buf_deinit(&wanted);
    return error;
}

static void write_effort(const struct lab_frame *frame, struct row *row)
{
    unsigned actions = 0;
    for (size_t i = 0; i < frame->tally.kinds; i++) actions += frame->tally.used[i].count;
    buf_clear(&row->cells[ACTIONS]);
    buf_clear(&row->cells[SECONDS]);
    buf_printf(&row->cells[ACTIONS], "%u", actions);
    buf_printf(&row->cells[SECONDS], "%.1f", (double)(frame->now - frame->tally.since) / 1e9);
}

/* A pupil may have played on after reaching the goal. So the end counts, or else the first moment of success. */
static struct error *replay(struct session *session, const struct lesson *lesson, const char *text,
                            const struct run *run, struct row *row)
{
    const struct lab_frame *frame = session_frame(session);
    uint64_t start = 0;
    TRY(check_start(session, lesson, run, &start));
    TRY(session_read(session, "members 3\nseed 1\nreset\n"));
    TRY(session_read(session, text));
    write_effort(frame, row);
    struct error *at_end = judge(lesson, frame);
    if (at_end == NULL) return NULL;
    uint64_t end = frame->event;
    char *lines = mem_printf("to %" PRIu64 "\ntime %" PRId64 " %s", start, run->ends,
                             lesson->pages[lesson->page_count - 1].check);
    struct error *earlier = session_read(session, lines);
    free(lines);
    if (earlier == NULL) earlier = judge(lesson, frame);
    bool has_passed = earlier == NULL && frame->event <= end;
    error_free(earlier);
    if (!has_passed) return at_end;
    write_effort(frame, row);
    error_free(at_end);
    return NULL;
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

/* `given` may be NULL. Returns whether it has passed. */
static bool grade_file(struct session *session, const char *path, const struct lesson *given, struct row *row)
{
    struct run *run = mem_zalloc(1, sizeof(*run));
    struct lesson *named = NULL;
    struct buf text = {0};
    struct error *error = read_run(session, path, &text, run);
    /* A pupil's file must not make the teacher open other files. */
    if (error == NULL && given == NULL)
        error = strpbrk(run->task, "/.") != NULL ? lab_error(ERROR_INVALID, SAY_GRADE_OTHER_TASK)
                                                 : lesson_open(run->task, &named);
    const struct lesson *lesson = given != NULL ? given : named;
    if (error == NULL && lesson != NULL) {
        if (strcmp(lesson->name, run->task) == 0) write_predictions(lesson, run, &row->cells[PREDICTIONS]);
        error = replay(session, lesson, buf_string(&text), run, row);
    }
    bool has_passed = error == NULL;
    buf_append_string(&row->cells[TASK], run->task);
    lab_say(&row->cells[RESULT], has_passed ? SAY_GRADE_PASSED : SAY_GRADE_FAILED);
    if (error != NULL) buf_append_string(&row->cells[REMARK], error->text);
    error_free(error);
    lesson_free(named);
    buf_deinit(&text);
    free(run);
    return has_passed;
}

/* ---- the table ---- */

/* It is drawn on a canvas, which measures wide characters and makes control characters harmless. */
static void print_table(struct row *rows, size_t count, FILE *out)
{
    enum { CELL_MAX = 120, GAP = 2 };
    struct canvas canvas = {.cells = NULL};
    struct buf line = {0};
    int widths[COLUMNS] = {0};
    canvas_resize(&canvas, CANVAS_SIZE_MAX, 1, glyphs_get(false));
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < COLUMNS; k++) {
            int width = canvas_text_width(&canvas, buf_bytes(&rows[i].cells[k]));
            if (width > widths[k]) widths[k] = width > CELL_MAX && k != REMARK ? CELL_MAX : width;
        }
    for (size_t i = 0; i < count; i++) {
        canvas_resize(&canvas, CANVAS_SIZE_MAX, 1, glyphs_get(false));
        for (int k = 0, x = 0; k < COLUMNS; x += widths[k++] + GAP) {
            canvas_put(&canvas, x, 0, widths[k], STYLE_NORMAL, buf_bytes(&rows[i].cells[k]));
            buf_deinit(&rows[i].cells[k]);
        }
        buf_clear(&line);
        canvas_row_text(&canvas, 0, &line);
        fprintf(out, "%s\n", buf_string(&line));
    }
    buf_deinit(&line);
    canvas_deinit(&canvas);
}

static int is_visible(const struct dirent *entry)
{
    return entry->d_name[0] != '.';
}

/* Appends the names of the files in `folder`/`below`, from `folder` on, each with a zero byte. Course platforms make
 * a folder for each pupil. Links to folders are not followed, because they may form a circle. */
static struct error *list_files(const char *folder, const char *below, struct buf *names, size_t *count)
{
    struct dirent **entries = NULL;
    char *place = mem_printf("%s%s%s", folder, *below != 0 ? "/" : "", below);
    int found = scandir(place, &entries, is_visible, alphasort);
    struct error *error = found < 0 ? error_system(errno, "%s", place) : NULL;
    for (int i = 0; i < found; i++) {
        struct stat status;
        char *name = mem_printf("%s%s%s", below, *below != 0 ? "/" : "", entries[i]->d_name);
        char *path = mem_printf("%s/%s", folder, name);
        if (lstat(path, &status) == 0 && S_ISDIR(status.st_mode)) {
            if (error == NULL) error = list_files(folder, name, names, count);
        } else if (stat(path, &status) == 0 && S_ISREG(status.st_mode)) {
            buf_append_bytes(names, bytes_of(name, strlen(name) + 1));
            (*count)++;
        }
        free(path);
        free(name);
        free(entries[i]);
    }
    free(entries);
    free(place);
    return error;
}

static void grade_all(struct session *session, const char *folder, const char *names, size_t count,
                      const struct lesson *given, FILE *out)
{
    static const enum lab_text headings[COLUMNS] = {SAY_GRADE_FILE,    SAY_GRADE_TASK,
                                                    SAY_GRADE_RESULT,  SAY_GRADE_ACTIONS,
                                                    SAY_GRADE_SECONDS, SAY_GRADE_PREDICTIONS,
                                                    SAY_GRADE_REMARK};
    struct row *rows = mem_zalloc(count + 1, sizeof(*rows));
    size_t passed = 0;
    for (size_t k = 0; k < COLUMNS; k++) lab_say(&rows[0].cells[k], headings[k]);
    for (size_t i = 1; i <= count; i++, names += strlen(names) + 1) {
        char *path = mem_printf("%s/%s", folder, names);
        buf_append_string(&rows[i].cells[FILE_NAME], names);
        passed += grade_file(session, path, given, &rows[i]);
        free(path);
    }
    struct buf sum = {0};
    lab_say(&sum, SAY_GRADE_SUM, LAB_NUMBER(passed), LAB_NUMBER(count));
    print_table(rows, count + 1, out);
    fprintf(out, "\n%s\n", buf_string(&sum));
    buf_deinit(&sum);
    free(rows);
}

struct error *grade_folder(struct session *session, const char *folder, const char *name, FILE *out)
{
    struct lesson *given = NULL;
    if (name[0] != 0) TRY(lesson_open(name, &given));
    struct buf names = {0};
    size_t count = 0;
    struct error *error = given != NULL && !given->is_homework
                              ? lab_error(ERROR_INVALID, SAY_NO_HOMEWORK, name)
                              : list_files(folder, "", &names, &count);
    if (error == NULL) grade_all(session, folder, buf_string(&names), count, given, out);
    buf_deinit(&names);
    lesson_free(given);
    return error;
}
