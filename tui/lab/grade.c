#include "tui/lab/grade.h"

#include "base/memory.h"
#include "tui/app/plain_text.h"
#include "tui/lab/frame/condition.h"
#include "tui/screen/canvas.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum column { FILE_NAME, TASK, RESULT, ACTIONS, SECONDS, PREDICTIONS, REMARK, COLUMNS };

struct row {
    struct buf cells[COLUMNS];
    bool has_passed;
};

struct table {
    struct row *rows; /* the first has the headings */
    size_t count;
};

/* What a file has left in the session. */
struct run {
    struct journal journal;
    char task[JOURNAL_LINE_MAX];
    uint8_t predictions[JOURNAL_PAGES_MAX];
    uint64_t end; /* its last event */
    struct bookmark bookmark;
};

/* ---- one run ---- */

static bool is_lesson(const char *text)
{
    struct lesson *lesson = NULL;
    struct error *error = lesson_parse(text, &lesson);
    if (error == NULL) lesson_free(lesson);
    error_free(error);
    return error == NULL;
}

/* Pupils hand in all kinds of files. A run begins as history_write does, or names its homework. */
static struct error *read_text(const char *path, struct buf *text)
{
    struct stat status;
    if (access(path, R_OK) != 0) return error_system(errno, "%s", path);
    if (stat(path, &status) == 0 && !S_ISREG(status.st_mode))
        return lab_error(ERROR_INVALID, S_ISDIR(status.st_mode) ? SAY_GRADE_EMPTY_FOLDER : SAY_GRADE_NO_FILE);
    struct error *error = plain_text_read(path, text);
    if (error != NULL && !error_is(error, ERROR_INVALID)) return error;
    const char *lines = buf_string(text);
    bool is_run = error == NULL &&
                  (bytes_starts_with(buf_bytes(text), BYTES_LITERAL("members ")) ||
                   bytes_starts_with(buf_bytes(text), BYTES_LITERAL("task ")) ||
                   history_start_in(lines) != NULL || (lines[0] != '<' && strstr(lines, "\ntask ") != NULL));
    bool is_text = error == NULL;
    error_free(error);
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

static struct error *missing(enum lab_text why, const char *condition, const struct lab_frame *frame)
{
    if (condition == NULL) return NULL;
    struct buf wanted = {0};
    condition_say_missing(condition, frame, &wanted);
    struct error *error = lab_error(ERROR_OTHER, why, buf_string(&wanted));
    buf_deinit(&wanted);
    return error;
}

/* Judges the present moment. */
static struct error *judge(const struct lesson *lesson, const struct lab_frame *frame)
{
    const struct lesson_page *page = &lesson->pages[lesson->page_count - 1];
    const struct lesson_lines goal = {.lines = {page->check}, .count = 1};
    TRY(missing(SAY_GRADE_GOAL, lesson_unmet(&goal, frame), frame));
    TRY(missing(SAY_GRADE_LIMIT, lesson_broken_limit(lesson, frame), frame));
    if (lesson_lost(page, frame) == NULL) return NULL;
    struct buf reason = {0};
    condition_say(page->lost, frame, &reason);
    struct error *error = lab_error(ERROR_OTHER, SAY_GRADE_LOST, buf_string(&reason));
    buf_deinit(&reason);
    return error;
}

static void write_effort(const struct lab_frame *frame, struct row *row)
{
    unsigned actions = 0;
    for (size_t i = 0; i < frame->tally.kinds; i++) actions += frame->tally.used[i].count;
    buf_printf(&row->cells[ACTIONS], "%u", actions);
    buf_printf(&row->cells[SECONDS], "%.1f", (double)(frame->now - frame->tally.since) / 1e9);
}

static bool has_passed_now(const struct session *session, const struct lesson *lesson)
{
    struct error *error = judge(lesson, session_frame(session));
    error_free(error);
    return error == NULL;
}

/* Goes on to the event `end`, or to a moment of success on the way there. */
static struct error *go_on(struct session *session, const struct lesson *lesson, uint64_t end)
{
    char line[32];
    TRY(session_go_until(session, end, lesson->pages[lesson->page_count - 1].check));
    snprintf(line, sizeof(line), "to %" PRIu64, end);
    return has_passed_now(session, lesson) ? NULL : session_do(session, line);
}

/* A pupil may have played on after reaching the goal, so the first moment of success counts. */
static struct error *replay(struct session *session, const struct lesson *lesson, const struct run *run)
{
    const struct lab_frame *frame = session_frame(session);
    for (size_t i = session_journal(session)->count;
         i < run->journal.count && run->journal.actions[i].event <= run->end; i++) {
        TRY(go_on(session, lesson, run->journal.actions[i].event));
        if (has_passed_now(session, lesson)) return NULL;
        TRY(session_do(session, run->journal.actions[i].line));
        TRY(missing(SAY_GRADE_LIMIT, lesson_broken_limit(lesson, frame), frame));
    }
    TRY(go_on(session, lesson, run->end));
    return judge(lesson, frame);
}

bool grade_passes(const struct lesson *homework, const struct session *session, uint64_t *event)
{
    struct run *run = mem_zalloc(1, sizeof(*run));
    struct session *again = NULL;
    run->journal = *session_journal(session);
    run->end = session_frame(session)->event;
    struct error *error = session_new(NULL, &again);
    if (error == NULL) error = lesson_begin_run(homework, again, homework->name, &run->journal, run->end);
    if (error == NULL) error = replay(again, homework, run);
    bool passes = error == NULL;
    if (passes) *event = session_frame(again)->event;
    error_free(error);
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

static void add_remark(struct row *row, const char *text)
{
    buf_printf(&row->cells[REMARK], "%s%s", row->cells[REMARK].size > 0 ? "; " : "", text);
}

/* Takes ownership of the error; NULL: the run has passed. */
static void write_result(struct error *error, struct row *row)
{
    row->has_passed = error == NULL;
    lab_say(&row->cells[RESULT], row->has_passed ? SAY_GRADE_PASSED : SAY_GRADE_FAILED);
    if (error != NULL) add_remark(row, error->text);
    error_free(error);
}

/* `given` may be NULL. Each run has its own session, so none can spoil another. */
static void grade_run(const char *text, const struct lesson *given, struct row *row)
{
    struct run *run = mem_zalloc(1, sizeof(*run));
    struct lesson *named = NULL;
    struct session *session = NULL;
    struct error *error = session_new(NULL, &session);
    if (error == NULL) error = read_run(session, text, run);
    if (error == NULL && given == NULL) error = open_installed(run, &named);
    const struct lesson *lesson = given != NULL ? given : named;
    if (error == NULL && lesson != NULL) {
        error = lesson_begin_run(lesson, session, run->task, &run->journal, run->end);
        bool has_name = strcmp(lesson->name, run->task) == 0;
        if (error == NULL || has_name) write_predictions(lesson, run, &row->cells[PREDICTIONS]);
        if ((error == NULL || has_name) && has_other_rules(run, lesson))
            lab_say(&row->cells[REMARK], SAY_RUN_HAS_OTHER_RULES);
        else if (error == NULL && !has_name)
            lab_say(&row->cells[REMARK], SAY_RUN_HAS_OTHER_NAME);
    }
    if (error == NULL && lesson != NULL) {
        error = replay(session, lesson, run);
        write_effort(session_frame(session), row);
    }
    buf_append_string(&row->cells[TASK], run->task);
    write_result(error, row);
    session_free(session);
    lesson_free(named);
    free(run);
}

/* ---- one file ---- */

static struct row *add_row(struct table *table, const char *name)
{
    table->rows = mem_realloc(table->rows, (table->count + 1) * sizeof(*table->rows));
    struct row *row = &table->rows[table->count++];
    *row = (struct row){.has_passed = false};
    buf_append_string(&row->cells[FILE_NAME], name);
    return row;
}

/* The last row takes the place of one from `first` on that is about the same homework. */
static void replace_earlier_try(struct table *table, size_t first)
{
    struct row *last = &table->rows[table->count - 1];
    for (struct row *row = &table->rows[first]; row < last; row++) {
        if (!bytes_equal(buf_bytes(&row->cells[TASK]), buf_bytes(&last->cells[TASK]))) continue;
        for (size_t k = 0; k < COLUMNS; k++) buf_deinit(&row->cells[k]);
        *row = *last;
        add_remark(row, lab_text(SAY_SAME_TASK_TWICE));
        table->count--;
        return;
    }
}

/* Each piece of homework in the file gets a row. */
static void grade_file(const char *path, const char *name, const struct lesson *given, struct table *table)
{
    struct buf text = {0};
    struct error *error = read_text(path, &text);
    const char *rest = error == NULL ? buf_string(&text) : NULL;
    size_t first = table->count, lines = 0;
    if (error != NULL) write_result(error, add_row(table, name));
    while (rest != NULL) {
        const char *next = history_second_in(rest);
        struct bytes own = next != NULL ? bytes_of(rest, (size_t)(next - rest)) : bytes_from_string(rest);
        struct buf run = {0};
        /* Errors name the lines of the file. */
        for (size_t i = 0; i < lines; i++) buf_append_byte(&run, '\n');
        for (size_t i = 0; i < own.size; i++) lines += own.data[i] == '\n';
        buf_append_bytes(&run, own);
        grade_run(buf_string(&run), given, add_row(table, name));
        replace_earlier_try(table, first);
        buf_deinit(&run);
        rest = next;
    }
    buf_deinit(&text);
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
    return entry->d_name[0] != '.' && strcmp(entry->d_name, "__MACOSX") != 0;
}

/* The paths of what is to be graded, each with a zero byte. */
struct listing {
    struct buf paths;
    size_t count;
    const char *folder; /* the only one that was named, which the table leaves out of the paths; NULL: none */
    struct buf places;  /* of the paths, without links and dots, each between zero bytes */
    size_t earlier;     /* size of those that earlier names on the command line have brought */
    struct stat homework, table; /* the teacher's own files; zero: there is none */
};

static bool is_same_file(const struct stat *one, const struct stat *other)
{
    return one->st_dev == other->st_dev && one->st_ino == other->st_ino;
}

/* The homework and the table may lie among the runs. They are no pupil's work. */
static bool is_teachers_own(const struct listing *listing, const char *path)
{
    struct stat status;
    return lstat(path, &status) == 0 &&
           (is_same_file(&status, &listing->homework) || is_same_file(&status, &listing->table));
}

/* Names may overlap, as "class" and "class/ada" do. A link to another pupil's file keeps its own row. */
static void add_once(struct listing *listing, const char *path)
{
    char *outer = mem_strdup(path), *inner = mem_strdup(path), *folder = realpath(dirname(outer), NULL);
    size_t start = listing->places.size;
    buf_append_byte(&listing->places, 0);
    buf_printf(&listing->places, "%s/%s", folder != NULL ? folder : path, basename(inner));
    buf_append_byte(&listing->places, 0);
    const uint8_t *places = listing->places.data;
    if (memmem(places, listing->earlier, places + start, listing->places.size - start) == NULL) {
        buf_append_bytes(&listing->paths, bytes_of(path, strlen(path) + 1));
        listing->count++;
    }
    free(folder);
    free(inner);
    free(outer);
}

/* A folder and those around it, because links may form a circle. */
struct visit {
    struct stat status;
    const struct visit *outer;
};

static const char *separator_after(const char *folder)
{
    return folder[0] != 0 && folder[strlen(folder) - 1] == '/' ? "" : "/";
}

/* Course platforms make a folder for each pupil. One that is empty is listed, too. */
static struct error *list_files(const char *path, const struct visit *outer, struct listing *listing)
{
    struct visit visit = {.outer = outer};
    struct dirent **entries = NULL;
    bool exists = stat(path, &visit.status) == 0;
    for (const struct visit *at = outer; exists && at != NULL; at = at->outer)
        if (is_same_file(&at->status, &visit.status)) return NULL;
    bool is_folder = exists && S_ISDIR(visit.status.st_mode);
    int found = is_folder ? scandir(path, &entries, is_visible, alphasort) : 0;
    bool is_whole_class = path == listing->folder;
    struct error *error = found < 0 && is_whole_class ? error_system(errno, "%s", path) : NULL;
    if (found <= 0 && !is_whole_class && !is_teachers_own(listing, path)) add_once(listing, path);
    for (int i = 0; i < found; i++) {
        char *inner = mem_printf("%s%s%s", path, separator_after(path), entries[i]->d_name);
        if (error == NULL) error = list_files(inner, &visit, listing);
        free(inner);
        free(entries[i]);
    }
    free(entries);
    return error;
}

static struct error *list_all(const struct words *paths, struct listing *listing)
{
    for (size_t i = 0; i < paths->count; i++) {
        const char *path = word_string(paths, i);
        struct stat status;
        /* A link that leads nowhere gets a row among others, as it does in a folder. */
        if ((paths->count == 1 ? stat : lstat)(path, &status) != 0) return error_system(errno, "%s", path);
        if (paths->count == 1 && S_ISDIR(status.st_mode)) listing->folder = path;
        listing->earlier = listing->places.size;
        TRY(list_files(path, NULL, listing));
    }
    return NULL;
}

static void grade_all(struct listing *listing, const struct lesson *given, FILE *out)
{
    static const enum lab_text headings[COLUMNS] = {SAY_GRADE_FILE,    SAY_GRADE_TASK,
                                                    SAY_GRADE_RESULT,  SAY_GRADE_ACTIONS,
                                                    SAY_GRADE_SECONDS, SAY_GRADE_PREDICTIONS,
                                                    SAY_GRADE_REMARK};
    const char *paths = buf_string(&listing->paths), *folder = listing->folder;
    size_t common = folder == NULL ? 0 : strlen(folder) + strlen(separator_after(folder)), passed = 0;
    struct table table = {.count = 0};
    struct row *head = add_row(&table, "");
    for (size_t k = 0; k < COLUMNS; k++) lab_say(&head->cells[k], headings[k]);
    for (size_t i = 0; i < listing->count; i++, paths += strlen(paths) + 1)
        grade_file(paths, paths + common, given, &table);
    for (size_t i = 0; i < table.count; i++) passed += table.rows[i].has_passed;
    struct buf sum = {0};
    lab_say(&sum, SAY_GRADE_SUM, LAB_NUMBER(passed), LAB_NUMBER(table.count - 1));
    print_table(table.rows, table.count, out);
    fprintf(out, "\n%s\n", buf_string(&sum));
    buf_deinit(&sum);
    free(table.rows);
}

struct error *grade_runs(const struct words *paths, const char *name, FILE *out)
{
    struct lesson *given = NULL;
    if (name[0] != 0) TRY(lesson_open(name, &given));
    struct listing listing = {.count = 0};
    if (given != NULL) (void)stat(given->path, &listing.homework);
    (void)fstat(fileno(out), &listing.table);
    struct error *error = given != NULL && !given->is_homework
                              ? lab_error(ERROR_INVALID, SAY_NO_HOMEWORK, name)
                              : list_all(paths, &listing);
    if (error == NULL) grade_all(&listing, given, out);
    buf_deinit(&listing.paths);
    buf_deinit(&listing.places);
    lesson_free(given);
    return error;
}
