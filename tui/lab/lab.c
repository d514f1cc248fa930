#include "tui/lab/lab.h"

#include "base/duration.h"
#include "base/flag.h"
#include "base/memory.h"
#include "net/loop.h"
#include "tui/app/plain_text.h"
#include "tui/lab/command.h"
#include "tui/lab/controller.h"
#include "tui/lab/export.h"
#include "tui/lab/lesson.h"
#include "tui/lab/lesson_check.h"
#include "tui/screen/screen.h"
#include "tui/screen/terminal.h"

#include <langinfo.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define FRAME_TIME        (33 * MILLISECOND)
#define QUICKSTART_FOLDER ".run/cluster"

enum { EXIT_USAGE = 2 };

static const struct flag flags[] = {
    {"lesson", 0, FLAG_STRING, "", "open this lesson: its name or number (see below), or a file", NULL},
    {"members", 0, FLAG_INT, "3", "how many members there are, 1 to 7 (default 3)", NULL},
    {"seed", 0, FLAG_UINT, "1", "what chance brings; the same seed gives the same run (default 1)", NULL},
    {"language", 0, FLAG_STRING, "", "en or zh; by default that of LANG", "en zh"},
    {"attach", 0, FLAG_STRING, "",
     "show the running members with their data in this folder; without one, quickstart's " QUICKSTART_FOLDER,
     NULL},
    {"export", 0, FLAG_STRING, "",
     "write NAME.cast (a film for asciinema), NAME.txt (the story) and NAME.svg; no terminal", NULL},
    {"check", 0, FLAG_BOOL, "false", "test the lesson: play it to its end without a terminal", NULL},
    {"theme", 0, FLAG_STRING, "dark", "how it looks: dark, light, mono, colour-blind",
     "dark light mono colour-blind"},
    {"ascii", 0, FLAG_BOOL, "false", "use no characters beyond ASCII", NULL},
    {0},
};

struct lab_options {
    const char *export, *attach;
    const char *lesson, *file; /* file: a session or any list of commands; NULL: none */
    int64_t members;
    uint64_t seed;
    enum lab_language language;
    bool ascii, colour, check;
};

/* ---- the command line ---- */

static int mistake(const char *what)
{
    fprintf(stderr, "etcdtop lab: %s\nTry 'etcdtop lab --help'.\n", what);
    return EXIT_USAGE;
}

/* The options in Chinese. Options that are missing here are explained in English. */
static const struct {
    const char *name, *help;
} chinese_help[] = {
    {"lesson", "打开这一课：名称或编号（见下），或一个文件"},
    {"members", "成员数，1 到 7（默认 3）"},
    {"seed", "随机数的种子；相同的种子得到相同的运行（默认 1）"},
    {"language", "en 或 zh；默认取自 LANG"},
    {"attach", "显示数据在此文件夹里的真实成员；省略时用 quickstart 的 " QUICKSTART_FOLDER},
    {"export", "写出 NAME.cast（asciinema 影片）、NAME.txt（经过）和 NAME.svg；不需要终端"},
    {"check", "测试课程：不用终端，把它演到结束"},
    {"theme", "外观：dark、light、mono、colour-blind"},
    {"ascii", "只使用 ASCII 字符"},
};

static const char *option_help(const struct flag *flag, enum lab_language language)
{
    for (size_t i = 0; language == LAB_CHINESE && i < sizeof(chinese_help) / sizeof(chinese_help[0]); i++)
        if (strcmp(chinese_help[i].name, flag->name) == 0) return chinese_help[i].help;
    return flag->help;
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

static void print_help(enum lab_language language)
{
    struct buf out = {0};
    static const struct lab_phrase
        begin = LAB_SAY(
            "etcdtop lab - a Raft cluster to experiment with; its members run the code of the server\n\n"
            "Usage: etcdtop lab [options] [FILE]\n\n"
            "Start with the first lesson:  etcdtop lab --lesson 1\n"
            "It says which keys to press. -> steps, <- goes back in time, Space lets time run,\n"
            "c cuts a member off, h repairs the network, ? lists all keys.\n\n"
            "FILE is a saved session, or any file with commands.\n\nOptions:\n",
            "etcdtop lab - 用来做实验的 Raft 集群；它的成员运行服务器的代码\n\n"
            "用法：etcdtop lab [选项] [FILE]\n\n"
            "从第一课开始：  etcdtop lab --lesson 1\n"
            "它会说明按哪些键。-> 单步，<- 回到过去，空格让时间流动，\n"
            "c 断开一个成员，h 修复网络，? 列出全部按键。\n\n"
            "FILE 是保存的会话，或任何写有命令的文件。\n\n选项：\n"),
        lessons = LAB_SAY("\nLessons:\n", "\n课程：\n"),
        keys = LAB_SAY("\nKeys and commands:\n", "\n按键和命令：\n");
    buf_append_string(&out, begin.text[language]);
    for (const struct flag *flag = flags; flag->name != NULL; flag++)
        buf_printf(&out, "      --%-10s %s\n", flag->name, option_help(flag, language));
    buf_append_string(&out, lessons.text[language]);
    lesson_list(language, &out);
    buf_append_string(&out, keys.text[language]);
    lab_command_help(language, false, &out);
    fwrite(out.data, 1, out.size, stdout);
    buf_deinit(&out);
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
        status = mistake("--language must be en or zh");
    buf_deinit(&reason);
    if (status >= 0) return status;
    lab_speak(options->language);
    if (outcome == FLAG_HELP) {
        print_help(options->language);
        return 0;
    }
    if (rest.count > 1) return mistake("it opens one file at a time");
    options->file = rest.count == 1 ? word_string(&rest, 0) : NULL;
    options->lesson = flag_string(&set, "lesson");
    options->members = flag_int(&set, "members");
    options->seed = flag_uint(&set, "seed");
    options->ascii = flag_bool(&set, "ascii") || strcmp(nl_langinfo(CODESET), "UTF-8") != 0;
    const struct theme *theme = theme_find(flag_string(&set, "theme"));
    if (theme == NULL) return mistake("--theme must be dark, light, mono or colour-blind");
    screen_set_theme(theme);
    options->export = flag_string(&set, "export");
    options->attach = flag_string(&set, "attach");
    bool has_more = options->lesson[0] != 0 || options->export[0] != 0 || options->file != NULL;
    if (options->attach[0] != 0 && has_more)
        return mistake("--attach shows a running cluster and nothing else");
    options->check = flag_bool(&set, "check");
    if (options->check && options->lesson[0] == 0) return mistake("--check goes with --lesson");
    /* Chinese cannot be drawn in ASCII. */
    if (options->ascii && !options->check && options->export[0] == 0) {
        if (options->language != LAB_ENGLISH && flag_changed(&set, "language"))
            return mistake("--language zh needs a UTF-8 locale, such as LC_ALL=C.UTF-8, and no --ascii");
        options->language = LAB_ENGLISH;
        lab_speak(options->language);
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
    return is_guest ? session_do(session, "run 60s") : NULL;
}

static struct error *begin(struct session *session, struct controller *controller,
                           const struct lab_options *options)
{
    struct error *ended = begin_run(session, options);
    if (ended != NULL && !error_is(ended, ERROR_CORRUPT)) return ended;
    char *line = options->lesson[0] == 0 ? mem_strdup("time 0") : mem_printf("lesson %s", options->lesson);
    struct error *error = controller_do(controller, line);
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

static void draw(struct program *program)
{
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
    on_draw(&program);
    loop_run(program.loop);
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
            error = lab_error(ERROR_EXISTS, "--export would overwrite %s: choose another name",
                              "--export 会覆盖 %s：请换一个名字", path);
        free(path);
    }
    return error;
}

static struct error *open_controller(struct session *session, const struct lab_options *options, int *status)
{
    if (options->export[0] != 0) TRY(check_export(options));
    struct controller *controller = controller_new(session, options->language, glyphs_get(options->ascii));
    struct error *error = begin(session, controller, options);
    if (error == NULL)
        error = options->export[0] != 0 ? lab_export(session, controller, options->export)
                                        : run(options, controller, status);
    controller_free(controller);
    return error;
}

int lab_open(const struct stage_guest *guest, int count, char **arguments)
{
    struct arena *arena = arena_new();
    struct lab_options options = {.export = "", .attach = ""};
    int status = read_options(&options, arena, count, arguments);
    bool has_screen = !options.check && options.export[0] == 0;
    if (status < 0 && has_screen && (!isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO)))
        status = mistake("this is no terminal");
    if (status < 0) {
        struct session *session = NULL;
        struct error *error =
            options.attach[0] != 0 ? session_attach(options.attach, &session) : session_new(guest, &session);
        status = 0;
        if (error == NULL)
            error = options.check ? lesson_check(session, options.lesson, NULL)
                                  : open_controller(session, &options, &status);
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
