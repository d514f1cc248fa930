#include "base/memory.h"
#include "fs/replacement.h"
#include "tui/app/typed.h"
#include "tui/app/view.h"
#include "tui/lab/condition.h"
#include "tui/lab/desk_internal.h"
#include "tui/lab/words.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static const double speeds[] = {0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10};

enum { SPEEDS = sizeof(speeds) / sizeof(speeds[0]) };

struct desk *desk_new(struct session *session, enum lab_language language, const struct glyphs *glyphs)
{
    struct desk *desk = mem_zalloc(1, sizeof(*desk));
    desk->session = session;
    desk->language = language;
    desk->glyphs = glyphs;
    desk->speed = 0.2;
    desk->plays = session_frame(session)->is_live;
    return desk;
}

void desk_free(struct desk *desk)
{
    if (desk == NULL) return;
    lesson_free(desk->lesson);
    for (size_t i = 0; i < TEXTS; i++) buf_deinit(&desk->texts[i]);
    prompt_deinit(&desk->prompt);
    prompt_history_deinit(&desk->history);
    if (desk->help != NULL) desk->help->free(desk->help);
    free(desk);
}

void desk_tell(struct desk *desk, bool is_bad, const char *text)
{
    snprintf(desk->said, sizeof(desk->said), "%s", text);
    desk->said_is_bad = is_bad;
}

void desk_warn(struct desk *desk, const char *text)
{
    desk_tell(desk, true, text);
}

const char *desk_mistake(const struct desk *desk)
{
    return desk->said[0] != 0 && desk->said_is_bad ? desk->said : NULL;
}

enum lab_language desk_language(const struct desk *desk)
{
    return desk->language;
}

bool desk_plays(const struct desk *desk)
{
    return desk->plays;
}

bool desk_has_quit(const struct desk *desk)
{
    return desk->has_quit;
}

/* ---- commands for the screen ---- */

static struct error *run_play(struct desk *desk, const struct lab_words *words)
{
    (void)words;
    desk->plays = !desk->plays;
    return NULL;
}

static struct error *run_speed(struct desk *desk, const struct lab_words *words)
{
    const char *text = words->count > 0 ? words->items[0] : "";
    size_t at = 0;
    while (at + 1 < SPEEDS && speeds[at] < desk->speed) at++;
    if (strcmp(text, "slower") == 0) {
        desk->speed = speeds[at > 0 ? at - 1 : 0];
    } else if (strcmp(text, "faster") == 0) {
        desk->speed = speeds[at + 1 < SPEEDS ? at + 1 : at];
    } else {
        char *end;
        double speed = strtod(text, &end);
        if (*end != 0 || !(speed >= speeds[0] && speed <= speeds[SPEEDS - 1]))
            return lab_error(ERROR_INVALID, "\"%s\" is no speed from 0.02 to 10",
                             "\"%s\" 不是 0.02 到 10 之间的速度", text);
        desk->speed = speed;
        return NULL;
    }
    char said[64];
    snprintf(said, sizeof(said), "%g s / s", desk->speed);
    desk_tell(desk, false, said);
    return NULL;
}

static struct error *run_select(struct desk *desk, const struct lab_words *words)
{
    const struct lab_frame *frame = session_frame(desk->session);
    const char *name = words->count > 0 ? words->items[0] : "next";
    int member =
        strcmp(name, "next") == 0 ? (desk->member + 1) % (int)frame->members : condition_member(name, frame);
    if (member == LAB_NOBODY)
        return lab_error(ERROR_INVALID, "there is no member \"%s\"", "没有成员 \"%s\"", name);
    desk->member = member;
    return NULL;
}

static struct error *run_pick(struct desk *desk, const struct lab_words *words)
{
    const struct lab_frame *frame = session_frame(desk->session);
    size_t count = lab_messages_shown(frame), at = 0;
    const char *name = words->count > 0 ? words->items[0] : "next";
    if (count == 0) return lab_error(ERROR_NOT_FOUND, "no message is on its way", "没有消息在途");
    while (at < count && frame->messages[at].number != desk->message) at++;
    if (at == count) at = 0;
    if (strcmp(name, "next") == 0)
        desk->message = frame->messages[(at + 1) % count].number;
    else if (strcmp(name, "previous") == 0)
        desk->message = frame->messages[(at + count - 1) % count].number;
    else
        desk->message = strtoull(name, NULL, 10);
    return NULL;
}

static void open_text(struct desk *desk, const char *title, struct buf *text)
{
    if (desk->help == NULL) desk->help = view_pager_new();
    desk->lists_lessons = false;
    view_pager_start(desk->help, title, false);
    view_pager_append(desk->help, buf_bytes(text));
    buf_deinit(text);
}

static struct error *run_lesson(struct desk *desk, const struct lab_words *words)
{
    struct lesson *lesson = NULL;
    if (words->count == 0) {
        struct buf text = {0};
        buf_append_string(&text,
                          desk_say(desk,
                                   "1 to 9 open a lesson; any one opens by its name:  :lesson election\n\n",
                                   "按 1 到 9 打开一课；也可用名称：  :lesson election\n\n"));
        lesson_list(desk->language, &text);
        open_text(desk, desk_say(desk, "lessons", "课程"), &text);
        desk->lists_lessons = true;
        return NULL;
    }
    TRY(lesson_open(words->rest, &lesson));
    return desk_begin_lesson(desk, lesson);
}

static struct error *run_go(struct desk *desk, const struct lab_words *words)
{
    return desk->lesson == NULL ? run_lesson(desk, words) : desk_go_on(desk);
}

static struct error *run_show(struct desk *desk, const struct lab_words *words)
{
    (void)words;
    return desk_show_task(desk);
}

/* Only an existing session file may be overwritten. */
static bool may_write(const char *path)
{
    struct buf text = {0};
    struct error *error = typed_read(path, &text);
    bool may = error != NULL
                   ? error_is(error, ERROR_NOT_FOUND)
                   : text.size == 0 || bytes_starts_with(buf_bytes(&text), BYTES_LITERAL("members "));
    error_free(error);
    buf_deinit(&text);
    return may;
}

static struct error *run_save(struct desk *desk, const struct lab_words *words)
{
    if (words->count == 0) return lab_error(ERROR_INVALID, "it needs the name of a file", "需要一个文件名");
    if (!may_write(words->rest))
        return lab_error(ERROR_EXISTS, "%s is there, and is no session: choose another name",
                         "%s 已经存在，而且不是会话文件：请换一个名字", words->rest);
    struct buf text = {0};
    journal_write(session_journal(desk->session), session_frame(desk->session)->event, &text);
    struct error *error = replacement_write(words->rest, 0, buf_bytes(&text));
    buf_deinit(&text);
    if (error != NULL) return error;
    desk_tell(desk, false, desk_say(desk, "saved", "已保存"));
    return NULL;
}

static struct error *run_help(struct desk *desk, const struct lab_words *words)
{
    struct buf text = {0};
    (void)words;
    lab_command_help(desk->language, desk->glyphs->ascii, &text);
    buf_append_string(&text,
                      desk_say(desk,
                               "\nConditions, for until and in lessons; `not` before, `and` between them\n\n",
                               "\n条件，用于 until 和课程；前面可加 not，之间用 and 连接\n\n"));
    condition_help(&text);
    open_text(desk, desk_say(desk, "the laboratory: keys and commands", "实验室：按键与命令"), &text);
    return NULL;
}

static struct error *run_quit(struct desk *desk, const struct lab_words *words)
{
    (void)words;
    desk->has_quit = true;
    return NULL;
}

static const struct screen_command {
    const char *name;
    struct error *(*run)(struct desk *desk, const struct lab_words *words);
} screen_commands[] = {
    {"play", run_play},     {"speed", run_speed}, {"select", run_select}, {"pick", run_pick},
    {"lesson", run_lesson}, {"go", run_go},       {"show", run_show},     {"save", run_save},
    {"help", run_help},     {"quit", run_quit},
};

/* ---- any command ---- */

static struct error *do_on_screen(struct desk *desk, const struct lab_command *command, const char *line)
{
    struct lab_words words;
    lab_words_split(line, &words);
    size_t i = 0;
    while (strcmp(screen_commands[i].name, command->name) != 0) i++;
    return screen_commands[i].run(desk, &words);
}

static struct error *do_line(struct desk *desk, const char *line)
{
    const struct lab_command *command = NULL;
    TRY(lab_command_find(line, &command));
    if (command->kind == LAB_SCREEN) return do_on_screen(desk, command, line);
    struct error *error = session_do(desk->session, line);
    const struct lab_frame *frame = session_frame(desk->session);
    if (desk->member >= (int)frame->members) desk->member = 0;
    /* A change while time runs does not set the clock back. */
    if (command->kind != LAB_CHANGE || frame->now > desk->clock) desk->clock = frame->now;
    if (error == NULL) return desk_look_at_lesson(desk);
    /* While the command waited, the task may have been fulfilled. */
    if (command->kind == LAB_TIME) error_free(desk_look_at_lesson(desk));
    return error;
}

struct error *desk_do(struct desk *desk, const char *line)
{
    struct error *error = do_line(desk, line);
    if (error != NULL) desk_tell(desk, true, error->text);
    return error;
}

void desk_advance(struct desk *desk, int64_t nanoseconds)
{
    if (!desk->plays) return;
    int64_t clock = desk->clock + (int64_t)((double)nanoseconds * desk->speed);
    /* The state that a task asks for may last only for a moment. */
    const char *check = desk_lesson(desk) == DESK_WAITS_FOR_TASK ? desk_page_open(desk)->check : "";
    char *line =
        mem_printf("time %lld %s", (long long)clock, desk->play_until == NULL ? check : desk->play_until);
    struct error *error = desk_do(desk, line);
    free(line);
    if (error != NULL) desk->plays = false;
    error_free(error);
    if (desk->plays && !session_frame(desk->session)->is_live) desk->clock = clock;
}

/* ---- keys ---- */

static void open_prompt(struct desk *desk, const char *initial)
{
    prompt_start(&desk->prompt, ":", bytes_from_string(initial));
    desk->prompt.complete = lab_command_complete;
    desk->prompt.history = &desk->history;
    desk->prompt.history_at = desk->history.count;
    desk->has_prompt = true;
}

static uint64_t explained(const struct desk *desk)
{
    const struct lab_picture picture = {.frame = session_frame(desk->session), .message = desk->message};
    const struct lab_message *message = lab_explained(&picture);
    return message == NULL ? 0 : message->number;
}

static void type(struct desk *desk, const char *typed)
{
    struct buf line = {0};
    for (; *typed != 0; typed++) {
        if (typed[0] == '%' && typed[1] == 'm')
            buf_printf(&line, "S%d", desk->member + 1);
        else if (typed[0] == '%' && typed[1] == 'p')
            buf_printf(&line, "%llu", (unsigned long long)explained(desk));
        else
            buf_append_byte(&line, (uint8_t)*typed);
        typed += *typed == '%';
    }
    if (line.size > 0 && line.data[line.size - 1] == ' ')
        open_prompt(desk, buf_string(&line));
    else
        error_free(desk_do(desk, buf_string(&line)));
    buf_deinit(&line);
}

static void handle_prompt(struct desk *desk, uint32_t key)
{
    enum prompt_outcome outcome = prompt_key(&desk->prompt, key);
    if (outcome != PROMPT_DONE && outcome != PROMPT_LEFT) return;
    desk->has_prompt = false;
    const char *line = buf_string(&desk->prompt.text);
    if (outcome == PROMPT_LEFT || line[strspn(line, " ")] == 0) return;
    prompt_history_add(&desk->history, line);
    error_free(desk_do(desk, line));
}

static void handle_help(struct desk *desk, uint32_t key)
{
    struct view *help = desk->help;
    long page = help->page(help);
    switch (key) {
    case INPUT_UP:
    case INPUT_WHEEL_UP:
        help->move(help, -1);
        break;
    case INPUT_DOWN:
    case INPUT_WHEEL_DOWN:
        help->move(help, 1);
        break;
    case INPUT_PAGE_UP:
        help->move(help, -page);
        break;
    case INPUT_PAGE_DOWN:
    case ' ':
        help->move(help, page);
        break;
    default:
        help->free(help);
        desk->help = NULL;
        if (key == ':') open_prompt(desk, "");
        if (desk->lists_lessons && key >= '1' && key <= '9') {
            const char line[] = {'l', 'e', 's', 's', 'o', 'n', ' ', (char)key, 0};
            error_free(desk_do(desk, line));
        }
        break;
    }
}

static void handle_click(struct desk *desk, const struct input *input)
{
    const struct lab_places *places = &desk->places;
    const struct lab_frame *frame = session_frame(desk->session);
    int member = places->column > 0 ? input->x / places->column : 0;
    if (input->y == places->bottom) {
        for (size_t i = 0; i < desk->button_count; i++) {
            const struct button *button = &desk->buttons[i];
            if (input->x >= button->x && input->x < button->x + button->width)
                type(desk, button->command->typed);
        }
    } else if (input->y == places->time_line) {
        uint64_t end = session_journal(desk->session)->end;
        char *line =
            mem_printf("to %llu", (unsigned long long)(end * (uint64_t)input->x / (uint64_t)places->width));
        error_free(desk_do(desk, line));
        free(line);
    } else if (input->y >= places->logs_top + 1 && input->y < places->why_top) {
        desk->member = input->y - places->logs_top - 1;
    } else if (input->y >= places->members_top && input->y < places->messages_top &&
               member < (int)frame->members) {
        desk->member = member;
    } else {
        for (size_t i = 0; i < places->message_count; i++) {
            const struct lab_place *place = &places->messages[i];
            if (input->y == place->y && input->x >= place->x && input->x < place->x + place->width)
                desk->message = place->message;
        }
    }
}

void desk_handle(struct desk *desk, const struct input *input)
{
    uint32_t key = input->key;
    if (desk->has_prompt) {
        handle_prompt(desk, key);
        return;
    }
    if (desk->help != NULL) {
        handle_help(desk, key);
        return;
    }
    desk->said[0] = 0;
    if (key == INPUT_CLICK) {
        handle_click(desk, input);
    } else if (key == ':') {
        open_prompt(desk, "");
    } else if (key == INPUT_WHEEL_DOWN || key == INPUT_WHEEL_UP) {
        type(desk, key == INPUT_WHEEL_DOWN ? "step" : "back");
    } else if (key >= '1' && key <= '0' + LAB_MEMBERS_MAX) {
        char line[] = "select S1";
        line[sizeof(line) - 2] = (char)key;
        type(desk, line);
    } else {
        const struct lab_command *command = lab_command_of_key(key);
        if (command != NULL) type(desk, command->typed);
    }
}
