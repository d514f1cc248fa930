/* Draws the screen: the cluster with the text of the page, and the bottom line. */
#include "tui/app/view.h"
#include "tui/lab/condition.h"
#include "tui/lab/controller_internal.h"
#include "tui/lab/live.h"

static void add_paragraph(struct controller *controller, struct lab_picture *picture, enum style style,
                          const char *mark, const struct lab_phrase *phrase)
{
    const char *text = lesson_say(phrase, controller->language);
    if (text == NULL || picture->panel_count == TEXTS) return;
    const struct lab_value leader = {.name = "leader",
                                     .kind = LAB_VALUE_MEMBER,
                                     .member = condition_leader(session_frame(controller->session))};
    struct buf *out = &controller->texts[picture->panel_count];
    buf_clear(out);
    buf_append_string(out, mark);
    lab_fill(out, text, &leader, 1);
    picture->panel[picture->panel_count++] = (struct lab_paragraph){.style = style, .text = buf_string(out)};
}

static void describe_lesson(struct controller *controller, struct lab_picture *picture)
{
    const struct lesson_page *page = controller_page_open(controller);
    const struct lab_phrase over =
        LAB_SAY("The lesson is over. Enter opens the next one, L lists all. Or go on experimenting here.",
                "本课结束。按回车打开下一课，按 L 列出所有课程。也可以继续在这里尝试。");
    const struct lab_phrase scene =
        LAB_SAY("Watch what happens. Enter skips to the result.", "看看会发生什么。按回车直接看结果。");
    if (page == NULL) {
        add_paragraph(controller, picture, STYLE_GOOD, "", &over);
    } else if (controller->play_until != NULL && !controller->shows) { /* the page's text is not true yet */
        add_paragraph(controller, picture, STYLE_NORMAL, "", &scene);
    } else if (controller->state == PAGE_ANSWERED) {
        add_paragraph(controller, picture, STYLE_DIM, "? ", &page->ask);
        add_paragraph(controller, picture, STYLE_NORMAL, "", &page->answer);
    } else if (controller->state == PAGE_DONE) {
        add_paragraph(controller, picture, STYLE_GOOD, controller->glyphs->ascii ? "+ " : "✓ ", &page->done);
    } else {
        add_paragraph(controller, picture, STYLE_NORMAL, "", &page->text);
        add_paragraph(controller, picture, STYLE_ACCENT, "? ", &page->ask);
        add_paragraph(controller, picture, STYLE_WARNING, controller->glyphs->ascii ? "> " : "▶ ",
                      &page->task);
    }
}

static void welcome(struct controller *controller, struct lab_picture *picture)
{
    const struct lab_phrase text = LAB_SAY(
        "A cluster that has just started. Space lets time run, the right arrow key steps, the left one goes "
        "back. "
        "Enter lists the lessons, ? all keys.",
        "一个刚刚启动的集群。空格让时间流动，右方向键单步前进，左方向键后退。回车列出课程，? 列出所有按键。");
    add_paragraph(controller, picture, STYLE_NORMAL, "", &text);
}

void controller_page_text(struct controller *controller, struct buf *out)
{
    struct lab_picture picture = {.panel_count = 0};
    if (controller_page_open(controller) == NULL) return;
    describe_lesson(controller, &picture);
    for (size_t i = 0; i < picture.panel_count; i++) buf_printf(out, "%s\n", picture.panel[i].text);
}

static int draw_button(struct controller *controller, struct canvas *canvas, int x, int y,
                       const struct lab_command *command, const char *label)
{
    if (controller->button_count == BUTTONS_MAX) return x;
    int start = x, size = (int)strcspn(command->shown, " ");
    x += canvas_put(canvas, x, y, CANVAS_SIZE_MAX, STYLE_KEY, bytes_of(command->shown, (size_t)size)) + 1;
    x += canvas_text(canvas, x, y, STYLE_KEY_LABEL, label) + 2;
    controller->buttons[controller->button_count++] =
        (struct button){.x = start, .width = x - start - 2, .command = command};
    return x;
}

/* The present function of Enter. */
static const char *enter_label(const struct controller *controller)
{
    const struct lesson_page *page = controller_page_open(controller);
    if (controller->play_until != NULL) return controller_say(controller, "skip", "跳过");
    if (page->ask.text[LAB_ENGLISH] != NULL && controller->state == PAGE_READ)
        return controller_say(controller, "answer", "答案");
    return controller_say(controller, "go on", "继续");
}

static void draw_buttons(struct controller *controller, struct canvas *canvas, int y)
{
    static const char *const last[] = {"help", "quit"};
    const struct lab_command *command = NULL;
    int x = 1, end = canvas->width;
    controller->button_count = 0;
    for (size_t i = 0; i < 2; i++) {
        error_free(lab_command_find(last[i], &command));
        const char *label = command->label.text[controller->language];
        end -= canvas_text_width(canvas, bytes_from_string(label)) + 4;
    }
    if (controller_page_open(controller) != NULL) {
        bool waits = controller_lesson(controller) == CONTROLLER_WAITS_FOR_TASK;
        error_free(lab_command_find(waits ? "show" : "go", &command));
        x = draw_button(controller, canvas, x, y, command,
                        waits ? controller_say(controller, "show me", "演示") : enter_label(controller));
    }
    for (size_t i = 0; i < lab_command_count(); i++) {
        command = lab_command_at(i);
        const char *label = command->label.text[controller->language];
        if (session_frame(controller->session)->is_live && !live_knows(command->name)) continue;
        if (label == NULL || strcmp(command->name, last[0]) == 0 || strcmp(command->name, last[1]) == 0)
            continue;
        int width = canvas_text_width(canvas, bytes_from_string(label)) +
                    canvas_text_width(canvas, bytes_of(command->shown, strcspn(command->shown, " "))) + 2;
        if (x + width + 2 <= end) x = draw_button(controller, canvas, x, y, command, label);
    }
    for (size_t i = 0; i < 2; i++) {
        error_free(lab_command_find(last[i], &command));
        end = draw_button(controller, canvas, end, y, command, command->label.text[controller->language]);
    }
}

static void draw_bottom(struct controller *controller, struct canvas *canvas)
{
    int y = canvas->height - 1;
    canvas_fill(canvas, 0, y, canvas->width, STYLE_NORMAL, " ");
    if (controller->has_prompt)
        prompt_draw(&controller->prompt, canvas, y);
    else if (controller->said[0] != 0)
        canvas_put(canvas, 1, y, canvas->width - 2, controller->said_is_bad ? STYLE_BAD : STYLE_GOOD,
                   bytes_from_string(controller->said));
    else
        draw_buttons(controller, canvas, y);
}

static void write_title(const struct controller *controller, struct buf *title)
{
    if (controller->lesson == NULL) {
        buf_append_string(title, controller_say(controller, "Raft laboratory", "Raft 实验室"));
        return;
    }
    buf_append_string(title, lesson_say(&controller->lesson->title, controller->language));
    if (controller_page_open(controller) != NULL)
        buf_printf(title, " %zu/%zu", controller->page + 1, controller->lesson->page_count);
}

void controller_draw(struct controller *controller, struct canvas *canvas, int width, int height)
{
    canvas_resize(canvas, width, height, controller->glyphs);
    if (controller->help != NULL) {
        view_pager.layout(controller->help, NULL, canvas->width, canvas->height - 1);
        view_pager.draw(controller->help, NULL, canvas);
        canvas_text(canvas, 1, canvas->height - 1, STYLE_KEY_LABEL,
                    controller_say(controller, "any other key: back", "其他任意键：返回"));
        return;
    }
    struct buf title = {0};
    write_title(controller, &title);
    struct lab_picture picture = {
        .frame = session_frame(controller->session),
        .clock = controller->clock,
        .end = session_journal(controller->session)->end,
        .member = controller->member,
        .message = controller->message,
        .language = controller->language,
        .title = buf_string(&title),
        .plays = controller->plays,
        .speed = controller->speed,
    };
    if (controller->lesson != NULL)
        describe_lesson(controller, &picture);
    else if (picture.frame->now == 0)
        welcome(controller, &picture);
    lab_draw(&picture, canvas, &controller->places);
    draw_bottom(controller, canvas);
    buf_deinit(&title);
}
