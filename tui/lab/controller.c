#include "base/memory.h"
#include "fs/replacement.h"
#include "tui/app/plain_text.h"
#include "tui/app/view.h"
#include "tui/lab/condition.h"
#include "tui/lab/controller_internal.h"
#include "tui/lab/words.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static const double speeds[] = {0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10};

enum { SPEEDS = sizeof(speeds) / sizeof(speeds[0]) };

struct controller *controller_new(struct session *session, enum lab_language language,
                                  const struct glyphs *glyphs)
{
    struct controller *controller = mem_zalloc(1, sizeof(*controller));
    controller->session = session;
    controller->language = language;
    controller->glyphs = glyphs;
    controller->speed = 0.2;
    controller->plays = session_frame(session)->is_live;
    return controller;
}

void controller_free(struct controller *controller)
{
    if (controller == NULL) return;
    lesson_free(controller->lesson);
    for (size_t i = 0; i < TEXTS; i++) buf_deinit(&controller->texts[i]);
    prompt_deinit(&controller->prompt);
    prompt_history_deinit(&controller->history);
    view_free(controller->help);
    free(controller);
}

void controller_tell(struct controller *controller, bool is_bad, const char *text)
{
    snprintf(controller->said, sizeof(controller->said), "%s", text);
    controller->said_is_bad = is_bad;
}

void controller_warn(struct controller *controller, const char *text)
{
    controller_tell(controller, true, text);
}

const char *controller_mistake(const struct controller *controller)
{
    return controller->said[0] != 0 && controller->said_is_bad ? controller->said : NULL;
}

enum lab_language controller_language(const struct controller *controller)
{
    return controller->language;
}

bool controller_plays(const struct controller *controller)
{
    return controller->plays;
}

bool controller_has_quit(const struct controller *controller)
{
    return controller->has_quit;
}

/* ---- commands for the screen ---- */

static struct error *run_play(struct controller *controller, const struct lab_words *words)
{
    (void)words;
    controller->plays = !controller->plays;
    return NULL;
}

static struct error *run_speed(struct controller *controller, const struct lab_words *words)
{
    const char *text = words->count > 0 ? words->items[0] : "";
    size_t at = 0;
    while (at + 1 < SPEEDS && speeds[at] < controller->speed) at++;
    if (strcmp(text, "slower") == 0) {
        controller->speed = speeds[at > 0 ? at - 1 : 0];
    } else if (strcmp(text, "faster") == 0) {
        controller->speed = speeds[at + 1 < SPEEDS ? at + 1 : at];
    } else {
        char *end;
        double speed = strtod(text, &end);
        if (*end != 0 || !(speed >= speeds[0] && speed <= speeds[SPEEDS - 1]))
            return lab_error(ERROR_INVALID, "\"%s\" is no speed from 0.02 to 10",
                             "\"%s\" 不是 0.02 到 10 之间的速度", text);
        controller->speed = speed;
        return NULL;
    }
    char said[64];
    snprintf(said, sizeof(said), "%g s / s", controller->speed);
    controller_tell(controller, false, said);
    return NULL;
}

static struct error *run_select(struct controller *controller, const struct lab_words *words)
{
    const struct lab_frame *frame = session_frame(controller->session);
    const char *name = words->count > 0 ? words->items[0] : "next";
    int member = strcmp(name, "next") == 0 ? (controller->member + 1) % (int)frame->members
                                           : condition_member(name, frame);
    if (member == LAB_NOBODY)
        return lab_error(ERROR_INVALID, "there is no member \"%s\"", "没有成员 \"%s\"", name);
    controller->member = member;
    return NULL;
}

static struct error *run_pick(struct controller *controller, const struct lab_words *words)
{
    const struct lab_frame *frame = session_frame(controller->session);
    size_t count = lab_messages_shown(frame), at = 0;
    const char *name = words->count > 0 ? words->items[0] : "next";
    if (count == 0) return lab_error(ERROR_NOT_FOUND, "no message is on its way", "没有消息在途");
    while (at < count && frame->messages[at].number != controller->message) at++;
    if (at == count) at = 0;
    if (strcmp(name, "next") == 0)
        controller->message = frame->messages[(at + 1) % count].number;
    else if (strcmp(name, "previous") == 0)
        controller->message = frame->messages[(at + count - 1) % count].number;
    else
        controller->message = strtoull(name, NULL, 10);
    return NULL;
}

static void open_text(struct controller *controller, const char *title, struct buf *text)
{
    if (controller->help == NULL) controller->help = view_new(&view_pager, NULL);
    controller->lists_lessons = false;
    view_pager_start(controller->help, title, false);
    view_pager_append(controller->help, buf_bytes(text));
    buf_deinit(text);
}

static struct error *run_lesson(struct controller *controller, const struct lab_words *words)
{
    struct lesson *lesson = NULL;
    if (words->count == 0) {
        struct buf text = {0};
        buf_append_string(
            &text, controller_say(controller,
                                  "1 to 9 open a lesson; any one opens by its name:  :lesson election\n\n",
                                  "按 1 到 9 打开一课；也可用名称：  :lesson election\n\n"));
        lesson_list(controller->language, &text);
        open_text(controller, controller_say(controller, "lessons", "课程"), &text);
        controller->lists_lessons = true;
        return NULL;
    }
    TRY(lesson_open(words->rest, &lesson));
    return controller_begin_lesson(controller, lesson);
}

static struct error *run_go(struct controller *controller, const struct lab_words *words)
{
    return controller->lesson == NULL ? run_lesson(controller, words) : controller_go_on(controller);
}

static struct error *run_show(struct controller *controller, const struct lab_words *words)
{
    (void)words;
    return controller_show_task(controller);
}

/* Only an existing session file may be overwritten. */
static bool may_write(const char *path)
{
    struct buf text = {0};
    struct error *error = plain_text_read(path, &text);
    bool may = error != NULL
                   ? error_is(error, ERROR_NOT_FOUND)
                   : text.size == 0 || bytes_starts_with(buf_bytes(&text), BYTES_LITERAL("members "));
    error_free(error);
    buf_deinit(&text);
    return may;
}

static struct error *run_save(struct controller *controller, const struct lab_words *words)
{
    if (words->count == 0) return lab_error(ERROR_INVALID, "it needs the name of a file", "需要一个文件名");
    if (!may_write(words->rest))
        return lab_error(ERROR_EXISTS, "%s is there, and is no session: choose another name",
                         "%s 已经存在，而且不是会话文件：请换一个名字", words->rest);
    struct buf text = {0};
    journal_write(session_journal(controller->session), session_frame(controller->session)->event, &text);
    struct error *error = replacement_write(words->rest, 0, buf_bytes(&text));
    buf_deinit(&text);
    if (error != NULL) return error;
    controller_tell(controller, false, controller_say(controller, "saved", "已保存"));
    return NULL;
}

static struct error *run_help(struct controller *controller, const struct lab_words *words)
{
    struct buf text = {0};
    (void)words;
    lab_command_help(controller->language, controller->glyphs->ascii, &text);
    buf_append_string(
        &text, controller_say(controller,
                              "\nConditions, for until and in lessons; `not` before, `and` between them\n\n",
                              "\n条件，用于 until 和课程；前面可加 not，之间用 and 连接\n\n"));
    condition_help(&text);
    open_text(controller,
              controller_say(controller, "the laboratory: keys and commands", "实验室：按键与命令"), &text);
    return NULL;
}

static struct error *run_quit(struct controller *controller, const struct lab_words *words)
{
    (void)words;
    controller->has_quit = true;
    return NULL;
}

static const struct screen_command {
    const char *name;
    struct error *(*run)(struct controller *controller, const struct lab_words *words);
} screen_commands[] = {
    {"play", run_play},     {"speed", run_speed}, {"select", run_select}, {"pick", run_pick},
    {"lesson", run_lesson}, {"go", run_go},       {"show", run_show},     {"save", run_save},
    {"help", run_help},     {"quit", run_quit},
};

/* ---- any command ---- */

static struct error *do_on_screen(struct controller *controller, const struct lab_command *command,
                                  const char *line)
{
    struct lab_words words;
    lab_words_split(line, &words);
    size_t i = 0;
    while (strcmp(screen_commands[i].name, command->name) != 0) i++;
    return screen_commands[i].run(controller, &words);
}

static struct error *do_line(struct controller *controller, const char *line)
{
    const struct lab_command *command = NULL;
    TRY(lab_command_find(line, &command));
    if (command->kind == LAB_SCREEN) return do_on_screen(controller, command, line);
    struct error *error = session_do(controller->session, line);
    const struct lab_frame *frame = session_frame(controller->session);
    if (controller->member >= (int)frame->members) controller->member = 0;
    /* A change while time runs does not set the clock back. */
    if (command->kind != LAB_CHANGE || frame->now > controller->clock) controller->clock = frame->now;
    if (error == NULL) return controller_look_at_lesson(controller);
    /* While the command waited, the task may have been fulfilled. */
    if (command->kind == LAB_TIME) error_free(controller_look_at_lesson(controller));
    return error;
}

struct error *controller_do(struct controller *controller, const char *line)
{
    struct error *error = do_line(controller, line);
    if (error != NULL) controller_tell(controller, true, error->text);
    return error;
}

void controller_advance(struct controller *controller, int64_t nanoseconds)
{
    if (!controller->plays) return;
    int64_t clock = controller->clock + (int64_t)((double)nanoseconds * controller->speed);
    /* The state that a task asks for may last only for a moment. */
    const char *check = controller_lesson(controller) == CONTROLLER_WAITS_FOR_TASK
                            ? controller_page_open(controller)->check
                            : "";
    char *line = mem_printf("time %lld %s", (long long)clock,
                            controller->play_until == NULL ? check : controller->play_until);
    struct error *error = controller_do(controller, line);
    free(line);
    if (error != NULL) controller->plays = false;
    error_free(error);
    if (controller->plays && !session_frame(controller->session)->is_live) controller->clock = clock;
}

/* ---- keys ---- */

static void open_prompt(struct controller *controller, const char *initial)
{
    prompt_start(&controller->prompt, ":", bytes_from_string(initial));
    controller->prompt.complete = lab_command_complete;
    controller->prompt.history = &controller->history;
    controller->prompt.history_at = controller->history.count;
    controller->has_prompt = true;
}

static uint64_t explained(const struct controller *controller)
{
    const struct lab_picture picture = {.frame = session_frame(controller->session),
                                        .message = controller->message};
    const struct lab_message *message = lab_explained(&picture);
    return message == NULL ? 0 : message->number;
}

static void type(struct controller *controller, const char *typed)
{
    struct buf line = {0};
    for (; *typed != 0; typed++) {
        if (typed[0] == '%' && typed[1] == 'm')
            buf_printf(&line, "S%d", controller->member + 1);
        else if (typed[0] == '%' && typed[1] == 'p')
            buf_printf(&line, "%llu", (unsigned long long)explained(controller));
        else
            buf_append_byte(&line, (uint8_t)*typed);
        typed += *typed == '%';
    }
    if (line.size > 0 && line.data[line.size - 1] == ' ')
        open_prompt(controller, buf_string(&line));
    else
        error_free(controller_do(controller, buf_string(&line)));
    buf_deinit(&line);
}

static void handle_prompt(struct controller *controller, uint32_t key)
{
    enum prompt_outcome outcome = prompt_key(&controller->prompt, key);
    if (outcome != PROMPT_DONE && outcome != PROMPT_LEFT) return;
    controller->has_prompt = false;
    const char *line = buf_string(&controller->prompt.text);
    if (outcome == PROMPT_LEFT || line[strspn(line, " ")] == 0) return;
    prompt_history_add(&controller->history, line);
    error_free(controller_do(controller, line));
}

static void handle_help(struct controller *controller, uint32_t key)
{
    struct view *help = controller->help;
    long page = view_pager.page(help);
    switch (key) {
    case INPUT_UP:
    case INPUT_WHEEL_UP:
        view_pager.move(help, -1);
        break;
    case INPUT_DOWN:
    case INPUT_WHEEL_DOWN:
        view_pager.move(help, 1);
        break;
    case INPUT_PAGE_UP:
        view_pager.move(help, -page);
        break;
    case INPUT_PAGE_DOWN:
    case ' ':
        view_pager.move(help, page);
        break;
    default:
        view_free(help);
        controller->help = NULL;
        if (key == ':') open_prompt(controller, "");
        if (controller->lists_lessons && key >= '1' && key <= '9') {
            const char line[] = {'l', 'e', 's', 's', 'o', 'n', ' ', (char)key, 0};
            error_free(controller_do(controller, line));
        }
        break;
    }
}

static void handle_click(struct controller *controller, const struct input *input)
{
    const struct lab_places *places = &controller->places;
    const struct lab_frame *frame = session_frame(controller->session);
    int member = places->column > 0 ? input->x / places->column : 0;
    if (input->y == places->bottom) {
        for (size_t i = 0; i < controller->button_count; i++) {
            const struct button *button = &controller->buttons[i];
            if (input->x >= button->x && input->x < button->x + button->width)
                type(controller, button->command->typed);
        }
    } else if (input->y == places->time_line) {
        uint64_t end = session_journal(controller->session)->end;
        char *line =
            mem_printf("to %llu", (unsigned long long)(end * (uint64_t)input->x / (uint64_t)places->width));
        error_free(controller_do(controller, line));
        free(line);
    } else if (input->y >= places->logs_top + 1 && input->y < places->why_top) {
        controller->member = input->y - places->logs_top - 1;
    } else if (input->y >= places->members_top && input->y < places->messages_top &&
               member < (int)frame->members) {
        controller->member = member;
    } else {
        for (size_t i = 0; i < places->message_count; i++) {
            const struct lab_place *place = &places->messages[i];
            if (input->y == place->y && input->x >= place->x && input->x < place->x + place->width)
                controller->message = place->message;
        }
    }
}

void controller_handle(struct controller *controller, const struct input *input)
{
    uint32_t key = input->key;
    if (controller->has_prompt) {
        handle_prompt(controller, key);
        return;
    }
    if (controller->help != NULL) {
        handle_help(controller, key);
        return;
    }
    controller->said[0] = 0;
    if (key == INPUT_CLICK) {
        handle_click(controller, input);
    } else if (key == ':') {
        open_prompt(controller, "");
    } else if (key == INPUT_WHEEL_DOWN || key == INPUT_WHEEL_UP) {
        type(controller, key == INPUT_WHEEL_DOWN ? "step" : "back");
    } else if (key >= '1' && key <= '0' + LAB_MEMBERS_MAX) {
        char line[] = "select S1";
        line[sizeof(line) - 2] = (char)key;
        type(controller, line);
    } else {
        const struct lab_command *command = lab_command_of_key(key);
        if (command != NULL) type(controller, command->typed);
    }
}
