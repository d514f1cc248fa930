#include "tui/lab/program/lab.h"

#include "base/container.h"
#include "base/duration.h"
#include "base/memory.h"
#include "net/loop.h"
#include "tui/app/plain_text.h"
#include "tui/lab/controller.h"
#include "tui/lab/grade_folder.h"
#include "tui/lab/lesson_check.h"
#include "tui/lab/program/options.h"
#include "tui/screen/screen.h"
#include "tui/screen/terminal.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define FRAME_TIME (33 * MILLISECOND)

enum { EXIT_USAGE = 2, TYPED_AHEAD_MAX = 256 };

/* Prints the error and frees it. */
static void print_error(struct error *error)
{
    fprintf(stderr, "etcdtop lab: %s\n", error->text);
    error_free(error);
}

/* ---- setting up the run ---- */

static bool is_lesson(const char *name)
{
    struct lesson *lesson = NULL;
    bool opens = call_succeeds(lesson_open(name, &lesson));
    lesson_free(lesson);
    return opens;
}

static struct error *open_file(struct session *session, const char *path, struct bookmark *bookmark,
                               struct error **warning)
{
    struct buf text = {0};
    struct stat status;
    bool is_folder = stat(path, &status) == 0 && S_ISDIR(status.st_mode);
    struct error *error =
        is_folder ? lab_error(ERROR_INVALID, SAY_IS_A_FOLDER, path) : plain_text_read(path, &text);
    if (error == NULL) {
        bookmark_read(buf_string(&text), bookmark);
        error = session_read_with_warning(session, buf_string(&text), warning);
        if (error != NULL) error = error_wrap(error, "%s", path);
        if (text.size == 0) *warning = lab_error(ERROR_INVALID, SAY_EMPTY_FILE);
        if (*warning != NULL) *warning = error_wrap(*warning, "%s", path);
    }
    bool is_page = buf_string(&text)[0] == '<';
    buf_deinit(&text);
    if (error == NULL || (!is_page && !is_lesson(path))) return error;
    error_free(error);
    return lab_error(ERROR_INVALID, is_page ? SAY_IS_A_PAGE : SAY_IS_A_LESSON, path);
}

/* Sets the cluster up from the options and the file. The caller frees *warning, even after an error. */
static struct error *begin_run(struct session *session, const struct lab_options *options,
                               struct bookmark *bookmark, struct error **warning)
{
    /* A run that another program supplies (an external run) is played to its end below, because that is where
     * its failure shows. */
    bool is_external = session_journal(session)->options.external != NULL;
    if (session_frame(session)->is_live) return NULL;
    if (!is_external) {
        TRY(session_do(session, lab_printf("members %s", LAB_NUMBER(options->members)).text));
        TRY(session_do(session, lab_printf("seed %s", LAB_NUMBER(options->seed)).text));
    }
    struct error *error = options->file[0] != 0     ? open_file(session, options->file, bookmark, warning)
                          : is_external             ? session_do(session, "run 60s")
                          : options->lesson[0] == 0 ? session_do(session, "behaviour paper")
                                                    : NULL;
    if (!error_is(error, ERROR_CORRUPT)) return error;
    /* The run has failed an assertion. Show the moment before, with the failure as a warning. */
    error_free(*warning);
    *warning = error;
    return NULL;
}

/* Fails if the lesson or the file has overridden a command-line option. */
static struct error *check_options_not_overridden(const struct session *session,
                                                  const struct controller *controller,
                                                  const struct lab_options *options)
{
    const struct stage_options *set = &session_journal(session)->options;
    const struct lesson *lesson = controller_lesson_open(controller);
    bool is_own = lesson != NULL && lesson_sets_up(lesson);
    const char *source = lesson != NULL && (is_own || options->file[0] == 0) ? lesson->path : options->file;
    if (options->has_members && set->members != options->members)
        return lab_error(ERROR_INVALID, SAY_OPTION_OVERRIDDEN, "members", source, LAB_NUMBER(set->members));
    if (options->has_seed && set->seed != options->seed)
        return lab_error(ERROR_INVALID, SAY_OPTION_OVERRIDDEN, "seed", source, LAB_NUMBER(set->seed));
    if (is_own && options->file[0] != 0 && !lab_options_have_screen(options))
        return lab_error(ERROR_INVALID, SAY_RUN_OR_LESSON, options->file);
    return NULL;
}

/* Sets up the run and opens the lesson. Warnings go to the controller's status line. */
static struct error *begin(struct session *session, struct controller *controller,
                           const struct lab_options *options)
{
    struct bookmark bookmark = {.page = 0};
    struct error *warning = NULL, *error = begin_run(session, options, &bookmark, &warning);
    /* without a screen, as in an export, start at the lesson's first page */
    if (!lab_options_have_screen(options)) bookmark.page = 0;
    if (session_frame(session)->log != LAB_LOG_FULL) error_free(controller_do(controller, "picture plain"));
    if (error == NULL && options->lesson[0] == 0) error = controller_do(controller, "time 0");
    if (error == NULL && options->file[0] != 0)
        error = controller_resume(controller, options->lesson, &bookmark);
    else if (error == NULL && options->lesson[0] != 0)
        error = controller_open_lesson(controller, options->lesson);
    if (warning != NULL) controller_warn(controller, warning->text);
    error_free(warning);
    return error != NULL ? error : check_options_not_overridden(session, controller, options);
}

/* Plays the lesson to its end, in a session of its own. */
static struct error *try_lesson(const struct lab_options *options)
{
    struct session *session = NULL;
    struct error *warning = NULL;
    struct bookmark bookmark = {.page = 0};
    TRY(session_new(NULL, &session));
    struct error *error = begin_run(session, options, &bookmark, &warning);
    /* A run with a bookmark was saved in the middle of the lesson, so the lesson cannot start from it. */
    if (error == NULL && bookmark.page != 0 && lab_options_have_screen(options))
        error = session_do(session, "reset");
    if (error == NULL)
        error = options->check ? lesson_check(session, options->lesson, NULL)
                               : lesson_dry_run(session, options->lesson);
    error_free(warning);
    session_free(session);
    return error;
}

/* ---- the terminal ---- */

struct program {
    struct session *session;
    struct loop *loop;
    struct controller *controller;
    struct canvas canvas;
    struct terminal terminal;
    struct loop_timer frame_timer;
    int64_t last; /* time of the last update */
    int status;
    struct input typed_ahead[TYPED_AHEAD_MAX]; /* keys pressed during a search */
    size_t typed_count;
};

static void draw(void *context)
{
    struct program *program = context;
    int width, height;
    screen_size(&width, &height);
    controller_draw(program->controller, &program->canvas, width, height);
    screen_show(&program->canvas);
}

static void schedule_frame(struct program *program)
{
    bool is_set = loop_timer_is_set(&program->frame_timer);
    if (is_set || !controller_is_playing(program->controller)) return;
    program->last = clock_monotonic();
    loop_timer_set(program->loop, &program->frame_timer, program->last + FRAME_TIME);
}

static void on_frame(struct loop *loop, struct loop_timer *timer)
{
    struct program *program = CONTAINER(timer, struct program, frame_timer);
    (void)loop;
    int64_t passed = clock_monotonic() - program->last;
    /* Cap the elapsed time, so that the simulation does not jump after this process was suspended. */
    controller_advance(program->controller, passed < 4 * FRAME_TIME ? passed : 4 * FRAME_TIME);
    draw(program);
    schedule_frame(program);
}

/* Whether the user has pressed Escape or Ctrl-C. A search blocks the event loop, so this reads the keys itself, and
 * queues the other keys for later. */
static bool is_search_stopped(void *context)
{
    struct program *program = context;
    struct input input;
    bool held_escape = screen_holds_escape();
    while (screen_read(&input)) {
        if (input.key == INPUT_ESCAPE || input.key == INPUT_CONTROL('C')) return true;
        if (input.key != INPUT_PASTE && program->typed_count < TYPED_AHEAD_MAX)
            program->typed_ahead[program->typed_count++] = input;
    }
    if (!held_escape || !screen_holds_escape()) return false;
    screen_release_escape(&input);
    return true;
}

/* Dry-runs a lesson from a user's file that was just opened, and warns of a page that cannot be played. A
 * lesson without its own cluster setup is skipped, because it depends on the current run. */
static void try_opened_lesson(struct program *program)
{
    const struct lesson *lesson = controller_lesson_open(program->controller);
    if (lesson == NULL || lesson->is_installed || !lesson_sets_up(lesson)) return;
    const struct stage_options *set = &session_journal(program->session)->options;
    struct error *fault = try_lesson(&(const struct lab_options){
        .lesson = lesson->path, .file = "", .members = set->members, .seed = set->seed});
    if (fault != NULL) controller_warn(program->controller, fault->text);
    error_free(fault);
}

static void on_input(void *context, const struct input *input)
{
    struct program *program = context;
    const struct lesson *before = controller_lesson_open(program->controller);
    controller_handle(program->controller, input);
    if (controller_lesson_open(program->controller) != before) try_opened_lesson(program);
    for (size_t i = 0; i < program->typed_count; i++)
        controller_handle(program->controller, &program->typed_ahead[i]);
    program->typed_count = 0;
    if (controller_has_quit(program->controller)) loop_stop(program->loop);
}

static void on_draw(void *context)
{
    draw(context);
    schedule_frame(context);
}

static void on_end(void *context, int status)
{
    struct program *program = context;
    program->status = status;
    loop_stop(program->loop);
}

static struct error *run(const struct lab_options *options, struct session *session,
                         struct controller *controller, int *status)
{
    struct program program = {.session = session, .controller = controller};
    const struct terminal_handler handler = {&program, on_input, on_draw, on_end, NULL};
    TRY(screen_open(options->colour));
    screen_enable_bracketed_paste();
    program.loop = loop_new();
    program.frame_timer.run = on_frame;
    terminal_open(&program.terminal, program.loop, &handler);
    controller_set_screen(controller, draw, &program);
    session_watch_search(session, is_search_stopped, &program);

    on_draw(&program);
    loop_run(program.loop);

    controller_set_screen(controller, NULL, NULL);
    session_watch_search(session, NULL, NULL);
    screen_close();
    loop_timer_clear(program.loop, &program.frame_timer);
    terminal_close(&program.terminal);
    loop_free(program.loop);
    canvas_deinit(&program.canvas);
    *status = program.status;
    return NULL;
}

/* ---- exporting, and choosing the mode to run ---- */

static bool is_same_file(const char *one, const char *other)
{
    struct stat a, b;
    return stat(one, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

/* Dry-runs the lessons after the first, which the caller has already tried, and writes the interactive HTML
 * page. */
static struct error *export_live_page(struct session *session, struct controller *controller,
                                      const struct lab_options *options)
{
    for (size_t i = 1; i < options->page.lessons.count; i++) {
        struct lab_options other = *options;
        other.lesson = word_string(&options->page.lessons, i);
        TRY(try_lesson(&other));
    }
    return page_write(session, controller, &options->page, options->exports.paths[EXPORT_PAGE]);
}

static struct error *export(struct session *session, struct controller *controller,
                            const struct lab_options *options)
{
    const char *const *paths = options->exports.paths;
    for (size_t i = 0; i < EXPORT_FORMATS; i++)
        if (paths[i] != NULL &&
            (is_same_file(paths[i], options->file) || is_same_file(paths[i], options->lesson)))
            return lab_error(ERROR_EXISTS, SAY_WOULD_OVERWRITE, paths[i]);
    TRY(export_check_files(&options->exports));

    if (paths[EXPORT_PAGE] != NULL && !options->page.is_recording)
        return export_live_page(session, controller, options);
    TRY(paths[EXPORT_PAGE] != NULL ? page_write(session, controller, &options->page, paths[EXPORT_PAGE])
                                   : lab_export(session, controller, &options->exports));

    if (paths[EXPORT_PAGE] != NULL && !page_can_be_live())
        print_error(lab_error(ERROR_OTHER, SAY_ONLY_RECORDING));
    if (controller_lesson(controller) == CONTROLLER_WAITS_FOR_TASK &&
        controller_page(controller) < controller_lesson_open(controller)->page_count)
        print_error(lab_error(ERROR_OTHER, SAY_EXPORT_ENDS, LAB_NUMBER(controller_page(controller))));
    /* Tell a user who asked for slide.pdf that the files are called slide.pdf.svg and so on. */
    const char *ending = strrchr(options->export, '.');
    if (paths[EXPORT_SCREENCAST] != NULL && paths[EXPORT_TRANSCRIPT] != NULL && ending != NULL &&
        isalpha((unsigned char)ending[1]) && strchr(ending, '/') == NULL)
        print_error(lab_error(ERROR_OTHER, SAY_EXPORT_ADDS_ENDINGS, ending, options->export));
    return NULL;
}

static struct error *run_mode(struct session *session, struct controller *controller,
                              const struct lab_options *options, int *status)
{
    TRY(begin(session, controller, options));
    const struct lesson *lesson = controller_lesson_open(controller);
    struct error *fault =
        lesson != NULL && (options->check || !lesson->is_installed) ? try_lesson(options) : NULL;
    if (lab_options_have_screen(options)) {
        /* A faulty page is only a warning here, because the pages before it can still be taught. */
        if (fault != NULL) controller_warn(controller, fault->text);
        error_free(fault);
        return run(options, session, controller, status);
    }
    if (fault != NULL) return fault;
    if (controller_error(controller) != NULL)
        print_error(lab_error(ERROR_OTHER, SAY_WARNING, controller_error(controller)));
    controller_warn(controller, "");
    if (options->mode == LAB_MODE_GRADE) return grade_runs(&options->graded, options->lesson, stdout);
    return options->mode == LAB_MODE_CHECK ? NULL : export(session, controller, options);
}

static struct error *open_session(const struct stage_external_run *external,
                                  const struct lab_options *options, int *status)
{
    struct session *session = NULL;
    TRY(options->mode == LAB_MODE_ATTACH ? session_attach(options->attach, &session)
                                         : session_new(external, &session));
    struct controller *controller = controller_new(session, glyphs_get(options->ascii));
    struct error *error = run_mode(session, controller, options, status);
    controller_free(controller);
    session_free(session);
    return error;
}

static void print_help(void)
{
    struct buf out = {0};
    lab_options_help(&out);
    fwrite(out.data, 1, out.size, stdout);
    buf_deinit(&out);
}

int lab_open(const struct stage_external_run *external, int count, char **arguments)
{
    struct arena *arena = arena_new();
    struct lab_options options = {.wants_help = false};
    int status = 0;
    struct error *error = lab_options_read(&options, arena, count, arguments);
    if (error == NULL && lab_options_have_screen(&options) &&
        (!isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO)))
        error = lab_error(ERROR_INVALID, SAY_NO_TERMINAL);
    bool is_misused = error != NULL;

    if (error == NULL && options.wants_help)
        print_help();
    else if (error == NULL)
        error = open_session(external, &options, &status);
    if (error == NULL && (fflush(stdout) != 0 || ferror(stdout))) error = error_system(errno, "stdout");

    if (error != NULL) {
        print_error(error);
        status = EXIT_USAGE;
    }
    if (is_misused) fprintf(stderr, "%s\n", lab_text(SAY_TRY_HELP));
    arena_free(arena);
    return status;
}

int lab_main(int count, char **arguments)
{
    return lab_open(NULL, count, arguments);
}
