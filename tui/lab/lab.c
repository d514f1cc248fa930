#include "tui/lab/lab.h"

#include "base/duration.h"
#include "base/flag.h"
#include "base/memory.h"
#include "net/loop.h"
#include "tui/app/plain_text.h"
#include "tui/lab/controller.h"
#include "tui/lab/export.h"
#include "tui/lab/grade.h"
#include "tui/lab/lesson.h"
#include "tui/lab/lesson_check.h"
#include "tui/lab/session/command.h"
#include "tui/lab/web_page.h"
#include "tui/screen/screen.h"
#include "tui/screen/terminal.h"

#include <langinfo.h>
#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define FRAME_TIME        (33 * MILLISECOND)
#define QUICKSTART_FOLDER ".run/cluster"

enum { EXIT_USAGE = 2 };

/* Their help is in the catalogues, in this order. */
static const struct flag flags[] = {
    {"lesson", 0, FLAG_STRING, "", "", NULL},
    {"members", 0, FLAG_INT, "3", "", NULL},
    {"seed", 0, FLAG_UINT, "1", "", NULL},
    {"language", 0, FLAG_STRING, "", "", "en zh"},
    {"attach", 0, FLAG_STRING, "", "", NULL},
    {"export", 0, FLAG_STRING, "", "", NULL},
    {"check", 0, FLAG_BOOL, "false", "", NULL},
    {"grade", 0, FLAG_STRING, "", "", NULL},
    {"theme", 0, FLAG_STRING, "dark", "", "dark light mono colour-blind"},
    {"ascii", 0, FLAG_BOOL, "false", "", NULL},
    {0},
};
static const enum lab_text flag_help[sizeof(flags) / sizeof(flags[0])] = {
    SAY_OPTION_LESSON, SAY_OPTION_MEMBERS, SAY_OPTION_SEED,  SAY_OPTION_LANGUAGE, SAY_OPTION_ATTACH,
    SAY_OPTION_EXPORT, SAY_OPTION_CHECK,   SAY_OPTION_GRADE, SAY_OPTION_THEME,    SAY_OPTION_ASCII};

struct lab_options {
    const char *export, *attach, *grade;
    const char *lesson, *file; /* file: a session or any list of commands; NULL: none */
    int64_t members;
    uint64_t seed;
    enum lab_language language;
    bool ascii, colour, check;
};

/* ---- the command line ---- */

static int mistake(const char *what)
{
    fprintf(stderr, "etcdtop lab: %s\n%s\n", what, lab_text(SAY_TRY_HELP));
    return EXIT_USAGE;
}

static enum lab_language language_of_locale(void)
{
    static const char *const variables[] = {"LC_ALL", "LC_MESSAGES", "LANG"};
    enum lab_language language = LAB_ENGLISH;
    for (size_t i = 0; i < sizeof(variables) / sizeof(variables[0]); i++) {
        const char *value = getenv(variables[i]);
        if (value == NULL || value[0] == 0) continue;
        lab_language_parse(value, &language);
        break;
    }
    return language;
}

static void print_help(void)
{
    struct buf out = {0};
    lab_say(&out, SAY_USAGE);
    for (size_t i = 0; flags[i].name != NULL; i++) {
        buf_printf(&out, "      --%-10s ", flags[i].name);
        lab_say(&out, flag_help[i], QUICKSTART_FOLDER);
        buf_append_byte(&out, '\n');
    }
    lab_say(&out, SAY_HEADING_LESSONS);
    lesson_list(&out);
    lab_say(&out, SAY_HEADING_KEYS);
    lab_command_help(false, &out);
    fwrite(out.data, 1, out.size, stdout);
    buf_deinit(&out);
}

static bool has_screen(const struct lab_options *options)
{
    return !options->check && options->export[0] == 0 && options->grade[0] == 0;
}

/* Gives its default to an --attach that no folder follows. */
static void complete_attach(struct words *words)
{
    for (size_t i = 0; i < words->count; i++) {
        bool has_value = i + 1 < words->count && word_string(words, i + 1)[0] != '-';
        if (!has_value && strcmp(word_string(words, i), "--attach") == 0)
            words->items[i] = BYTES_LITERAL("--attach=" QUICKSTART_FOLDER);
    }
}

/* Returns -1 to continue. */
static int read_options(struct lab_options *options, struct arena *arena, int count, char **arguments)
{
    struct flag_set set;
    struct words rest, words = words_from(arena, count, arguments);
    struct buf reason = {0};
    int status = -1;
    complete_attach(&words);
    flag_set_init(&set, arena, flags, "lab", NULL);
    enum flag_outcome outcome = flag_set_parse(&set, &words, &rest, &reason);
    options->language = language_of_locale();
    if (outcome == FLAG_MISTAKE)
        status = mistake(buf_string(&reason));
    else if (flag_string(&set, "language")[0] != 0 &&
             !lab_language_parse(flag_string(&set, "language"), &options->language))
        status = mistake(lab_text(SAY_BAD_LANGUAGE));
    buf_deinit(&reason);
    if (status >= 0) return status;
    lab_speak(options->language);
    if (outcome == FLAG_HELP) {
        setlocale(LC_CTYPE, "C.UTF-8"); /* for the widths of characters */
        print_help();
        return 0;
    }
    if (rest.count > 1) return mistake(lab_text(SAY_ONE_FILE));
    options->file = rest.count == 1 ? word_string(&rest, 0) : NULL;
    options->lesson = flag_string(&set, "lesson");
    const char *ending = options->file != NULL ? strrchr(options->file, '.') : NULL;
    if (options->lesson[0] == 0 && ending != NULL && strcmp(ending, ".lesson") == 0) {
        options->lesson = options->file;
        options->file = NULL;
    }
    options->members = flag_int(&set, "members");
    options->seed = flag_uint(&set, "seed");
    options->ascii = flag_bool(&set, "ascii") || strcmp(nl_langinfo(CODESET), "UTF-8") != 0;
    const struct theme *theme = theme_find(flag_string(&set, "theme"));
    if (theme == NULL) return mistake(lab_text(SAY_BAD_THEME));
    screen_set_theme(theme);
    options->export = flag_string(&set, "export");
    options->attach = flag_string(&set, "attach");
    options->grade = flag_string(&set, "grade");
    bool has_more =
        options->lesson[0] != 0 || options->grade[0] != 0 || options->export[0] != 0 || options->file != NULL;
    if (options->attach[0] != 0 && has_more) return mistake(lab_text(SAY_ATTACH_ALONE));
    options->check = flag_bool(&set, "check");
    if (options->check && options->lesson[0] == 0) return mistake(lab_text(SAY_CHECK_NEEDS_LESSON));
    if (options->grade[0] != 0 && (options->check || options->export[0] != 0 || options->file != NULL))
        return mistake(lab_text(SAY_GRADE_ALONE));
    if (!has_screen(options)) {
        setlocale(LC_CTYPE, "C.UTF-8"); /* files are UTF-8 in any locale */
        options->ascii = flag_bool(&set, "ascii");
    } else if (options->ascii) { /* Chinese cannot be drawn in ASCII */
        lab_speak(LAB_ENGLISH);
        if (options->language != LAB_ENGLISH && flag_changed(&set, "language"))
            return mistake(lab_text(SAY_NEEDS_UTF8));
    }
    const char *no_colour = getenv("NO_COLOR");
    options->colour = no_colour == NULL || no_colour[0] == 0;
    return -1;
}

/* ---- to begin with ---- */

static struct error *do_with_number(struct session *session, const char *command, uint64_t number)
{
    char line[64];
    snprintf(line, sizeof(line), "%s %llu", command, (unsigned long long)number);
    return session_do(session, line);
}

static struct error *open_file(struct session *session, const char *path)
{
    struct buf text = {0};
    struct error *error = plain_text_read(path, &text);
    if (error == NULL) {
        error = session_read(session, buf_string(&text));
        if (error != NULL) error = error_wrap(error, "%s", path);
    }
    buf_deinit(&text);
    return error;
}

static struct error *begin_run(struct session *session, const struct lab_options *options)
{
    /* A foreign run is played to its end, where a failure would be. */
    bool is_guest = session_journal(session)->options.guest != NULL;
    if (session_frame(session)->is_live) return NULL;
    if (!is_guest) {
        TRY(do_with_number(session, "members", (uint64_t)(options->members < 0 ? 0 : options->members)));
        TRY(do_with_number(session, "seed", options->seed));
    }
    if (options->file != NULL) return open_file(session, options->file);
    if (is_guest) return session_do(session, "run 60s");
    return options->lesson[0] == 0 ? session_do(session, "log plain") : NULL;
}

static struct error *begin(struct session *session, struct controller *controller,
                           const struct lab_options *options)
{
    struct error *ended = begin_run(session, options);
    if (ended != NULL && !error_is(ended, ERROR_CORRUPT)) return ended;
    if (session_frame(session)->log != LAB_LOG_FULL) error_free(controller_do(controller, "picture plain"));
    char *line = options->lesson[0] == 0 ? mem_strdup("time 0") : mem_printf("lesson %s", options->lesson);
    bool resumes = options->lesson[0] != 0 && options->file != NULL;
    struct error *error =
        resumes ? controller_resume(controller, options->lesson) : controller_do(controller, line);
    free(line);
    if (ended != NULL) controller_warn(controller, ended->text);
    error_free(ended);
    return error;
}

/* ---- the terminal ---- */

struct program {
    struct loop *loop;
    struct controller *controller;
    struct canvas canvas;
    struct terminal terminal;
    struct loop_timer frame_timer;
    int64_t last; /* time of the last update */
    int status;
};

static void draw(void *context)
{
    struct program *program = context;
    int width, height;
    screen_size(&width, &height);
    controller_draw(program->controller, &program->canvas, width, height);
    screen_show(&program->canvas);
}

static void play_on(struct program *program)
{
    bool is_set = loop_timer_is_set(&program->frame_timer);
    if (is_set || !controller_plays(program->controller)) return;
    program->last = clock_monotonic();
    loop_timer_set(program->loop, &program->frame_timer, program->last + FRAME_TIME);
}

static void on_frame(struct loop *loop, struct loop_timer *timer)
{
    struct program *program =
        (struct program *)(void *)((char *)timer - offsetof(struct program, frame_timer));
    (void)loop;
    int64_t passed = clock_monotonic() - program->last;
    /* If this program itself was paused, that time is not played. */
    controller_advance(program->controller, passed < 4 * FRAME_TIME ? passed : 4 * FRAME_TIME);
    draw(program);
    play_on(program);
}

static void on_input(void *context, const struct input *input)
{
    struct program *program = context;
    controller_handle(program->controller, input);
    if (controller_has_quit(program->controller)) loop_stop(program->loop);
}

static void on_draw(void *context)
{
    draw(context);
    play_on(context);
}

static void on_end(void *context, int status)
{
    struct program *program = context;
    program->status = status;
    loop_stop(program->loop);
}

static struct error *run(const struct lab_options *options, struct controller *controller, int *status)
{
    struct program program = {.controller = controller};
    const struct terminal_handler handler = {&program, on_input, on_draw, on_end};
    TRY(screen_open(options->colour));
    program.loop = loop_new();
    program.frame_timer.run = on_frame;
    terminal_open(&program.terminal, program.loop, &handler);
    controller_set_screen(controller, draw, &program);
    on_draw(&program);
    loop_run(program.loop);
    controller_set_screen(controller, NULL, NULL);
    screen_close();
    loop_timer_clear(program.loop, &program.frame_timer);
    terminal_close(&program.terminal);
    loop_free(program.loop);
    canvas_deinit(&program.canvas);
    *status = program.status;
    return NULL;
}

static bool is_same_file(const char *one, const char *other)
{
    struct stat a, b;
    return other != NULL && stat(one, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev &&
           a.st_ino == b.st_ino;
}

/* An export may replace an earlier one, but not its input, nor a text that has no film beside it. */
static struct error *check_export(const struct lab_options *options)
{
    static const char *const endings[] = {"cast", "txt", "svg"};
    struct error *error = NULL;
    bool has_film = false;
    for (size_t i = 0; i < sizeof(endings) / sizeof(endings[0]) && error == NULL; i++) {
        char *path = mem_printf("%s.%s", options->export, endings[i]);
        bool exists = access(path, F_OK) == 0;
        has_film |= exists && strcmp(endings[i], "cast") == 0;
        bool is_other_text = exists && !has_film && strcmp(endings[i], "txt") == 0;
        if (is_other_text || is_same_file(path, options->file) || is_same_file(path, options->lesson))
            error = lab_error(ERROR_EXISTS, SAY_WOULD_OVERWRITE, path);
        free(path);
    }
    return error;
}

/* An export cannot go on after a task without a solution. */
static void warn_of_missing_pages(const struct controller *controller)
{
    if (controller_lesson(controller) != CONTROLLER_WAITS_FOR_TASK ||
        controller_page(controller) == controller_lesson_open(controller)->page_count)
        return;
    struct buf warning = {0};
    lab_say(&warning, SAY_EXPORT_ENDS, LAB_NUMBER(controller_page(controller)));
    fprintf(stderr, "etcdtop lab: %s\n", buf_string(&warning));
    buf_deinit(&warning);
}

/* Whoever asks for figure.svg would not look for figure.svg.svg. */
static void warn_of_double_ending(const char *name, const char *ending)
{
    if (ending == NULL ||
        (strcmp(ending, ".svg") != 0 && strcmp(ending, ".cast") != 0 && strcmp(ending, ".txt") != 0))
        return;
    struct buf warning = {0}, path = {0};
    buf_printf(&path, "%s%s", name, ending);
    lab_say(&warning, SAY_EXPORT_ADDS_ENDINGS, buf_string(&path), ending);
    fprintf(stderr, "etcdtop lab: %s\n", buf_string(&warning));
    buf_deinit(&warning);
    buf_deinit(&path);
}

static struct error *open_controller(struct session *session, const struct lab_options *options, int *status)
{
    const char *ending = strrchr(options->export, '.');
    bool is_web_page =
        ending != NULL && (strcasecmp(ending, ".html") == 0 || strcasecmp(ending, ".htm") == 0);
    if (options->export[0] != 0 && !is_web_page) TRY(check_export(options));
    if (options->check) TRY(session_do(session, "reset")); /* the check has played in this session */
    struct controller *controller = controller_new(session, glyphs_get(options->ascii));
    struct error *error = begin(session, controller, options);
    if (error == NULL && is_web_page)
        error = web_page_write(session, controller, options->export);
    else if (error == NULL)
        error = options->export[0] != 0 ? lab_export(session, controller, options->export)
                                        : run(options, controller, status);
    if (error == NULL && options->export[0] != 0) warn_of_missing_pages(controller);
    if (error == NULL) warn_of_double_ending(options->export, ending);
    controller_free(controller);
    return error;
}

int lab_open(const struct stage_guest *guest, int count, char **arguments)
{
    struct arena *arena = arena_new();
    struct lab_options options = {.export = "", .attach = "", .grade = ""};
    int status = read_options(&options, arena, count, arguments);
    if (status < 0 && has_screen(&options) && (!isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO)))
        status = mistake(lab_text(SAY_NO_TERMINAL));
    if (status < 0) {
        struct session *session = NULL;
        struct error *error =
            options.attach[0] != 0 ? session_attach(options.attach, &session) : session_new(guest, &session);
        status = 0;
        if (error == NULL && options.grade[0] != 0)
            error = grade_folder(options.grade, options.lesson, stdout);
        if (error == NULL && options.check) error = lesson_check(session, options.lesson, NULL);
        if (error == NULL && (has_screen(&options) || options.export[0] != 0))
            error = open_controller(session, &options, &status);
        if (error != NULL) {
            fprintf(stderr, "etcdtop lab: %s\n", error->text);
            status = EXIT_USAGE;
        }
        error_free(error);
        session_free(session);
    }
    arena_free(arena);
    return status;
}

int lab_main(int count, char **arguments)
{
    return lab_open(NULL, count, arguments);
}
