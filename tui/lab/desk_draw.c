/* Draws the desk: the cluster with the text of the page, and the bottom line. */
#include "tui/app/view.h"
#include "tui/lab/condition.h"
#include "tui/lab/desk_internal.h"
#include "tui/lab/live.h"

static void add_paragraph(struct desk *desk, struct lab_picture *picture, enum style style, const char *mark,
                          const struct lab_phrase *phrase)
{
    const char *text = lesson_say(phrase, desk->language);
    if (text == NULL || picture->panel_count == TEXTS) return;
    const struct lab_value leader = {.name = "leader",
                                     .kind = LAB_VALUE_MEMBER,
                                     .member = condition_leader(session_frame(desk->session))};
    struct buf *out = &desk->texts[picture->panel_count];
    buf_clear(out);
    buf_append_string(out, mark);
    lab_fill(out, text, &leader, 1);
    picture->panel[picture->panel_count++] = (struct lab_paragraph){.style = style, .text = buf_string(out)};
}

static void describe_lesson(struct desk *desk, struct lab_picture *picture)
{
    const struct lesson_page *page = desk_page_open(desk);
    const struct lab_phrase over =
        LAB_SAY("The lesson is over. Enter opens the next one, L lists all. Or go on experimenting here.",
                "本课结束。按回车打开下一课，按 L 列出所有课程。也可以继续在这里尝试。");
    const struct lab_phrase scene =
        LAB_SAY("Watch what happens. Enter skips to the result.", "看看会发生什么。按回车直接看结果。");
    if (page == NULL) {
        add_paragraph(desk, picture, STYLE_GOOD, "", &over);
    } else if (desk->play_until != NULL && !desk->shows) { /* the page's text is not true yet */
        add_paragraph(desk, picture, STYLE_NORMAL, "", &scene);
    } else if (desk->state == PAGE_ANSWERED) {
        add_paragraph(desk, picture, STYLE_DIM, "? ", &page->ask);
        add_paragraph(desk, picture, STYLE_NORMAL, "", &page->answer);
    } else if (desk->state == PAGE_DONE) {
        add_paragraph(desk, picture, STYLE_GOOD, desk->glyphs->ascii ? "+ " : "✓ ", &page->done);
    } else {
        add_paragraph(desk, picture, STYLE_NORMAL, "", &page->text);
        add_paragraph(desk, picture, STYLE_ACCENT, "? ", &page->ask);
        add_paragraph(desk, picture, STYLE_WARNING, desk->glyphs->ascii ? "> " : "▶ ", &page->task);
    }
}

static void welcome(struct desk *desk, struct lab_picture *picture)
{
    const struct lab_phrase text = LAB_SAY(
        "A cluster that has just started. Space lets time run, the right arrow key steps, the left one goes "
        "back. "
        "Enter lists the lessons, ? all keys.",
        "一个刚刚启动的集群。空格让时间流动，右方向键单步前进，左方向键后退。回车列出课程，? 列出所有按键。");
    add_paragraph(desk, picture, STYLE_NORMAL, "", &text);
}

void desk_page_text(struct desk *desk, struct buf *out)
{
    struct lab_picture picture = {.panel_count = 0};
    if (desk_page_open(desk) == NULL) return;
    describe_lesson(desk, &picture);
    for (size_t i = 0; i < picture.panel_count; i++) buf_printf(out, "%s\n", picture.panel[i].text);
}

static int draw_button(struct desk *desk, struct canvas *canvas, int x, int y,
                       const struct lab_command *command, const char *label)
{
    if (desk->button_count == BUTTONS_MAX) return x;
    int start = x, size = (int)strcspn(command->shown, " ");
    x += canvas_put(canvas, x, y, CANVAS_SIZE_MAX, STYLE_KEY, bytes_of(command->shown, (size_t)size)) + 1;
    x += canvas_text(canvas, x, y, STYLE_KEY_LABEL, label) + 2;
    desk->buttons[desk->button_count++] =
        (struct button){.x = start, .width = x - start - 2, .command = command};
    return x;
}

/* The present function of Enter. */
static const char *enter_label(const struct desk *desk)
{
    const struct lesson_page *page = desk_page_open(desk);
    if (desk->play_until != NULL) return desk_say(desk, "skip", "跳过");
    if (page->ask.text[LAB_ENGLISH] != NULL && desk->state == PAGE_READ)
        return desk_say(desk, "answer", "答案");
    return desk_say(desk, "go on", "继续");
}

static void draw_buttons(struct desk *desk, struct canvas *canvas, int y)
{
    static const char *const last[] = {"help", "quit"};
    const struct lab_command *command = NULL;
    int x = 1, end = canvas->width;
    desk->button_count = 0;
    for (size_t i = 0; i < 2; i++) {
        error_free(lab_command_find(last[i], &command));
        const char *label = command->label.text[desk->language];
        end -= canvas_text_width(canvas, bytes_from_string(label)) + 4;
    }
    if (desk_page_open(desk) != NULL) {
        bool waits = desk_lesson(desk) == DESK_WAITS_FOR_TASK;
        error_free(lab_command_find(waits ? "show" : "go", &command));
        x = draw_button(desk, canvas, x, y, command,
                        waits ? desk_say(desk, "show me", "演示") : enter_label(desk));
    }
    for (size_t i = 0; i < lab_command_count(); i++) {
        command = lab_command_at(i);
        const char *label = command->label.text[desk->language];
        if (session_frame(desk->session)->is_live && !live_knows(command->name)) continue;
        if (label == NULL || strcmp(command->name, last[0]) == 0 || strcmp(command->name, last[1]) == 0)
            continue;
        int width = canvas_text_width(canvas, bytes_from_string(label)) +
                    canvas_text_width(canvas, bytes_of(command->shown, strcspn(command->shown, " "))) + 2;
        if (x + width + 2 <= end) x = draw_button(desk, canvas, x, y, command, label);
    }
    for (size_t i = 0; i < 2; i++) {
        error_free(lab_command_find(last[i], &command));
        end = draw_button(desk, canvas, end, y, command, command->label.text[desk->language]);
    }
}

static void draw_bottom(struct desk *desk, struct canvas *canvas)
{
    int y = canvas->height - 1;
    canvas_fill(canvas, 0, y, canvas->width, STYLE_NORMAL, " ");
    if (desk->has_prompt)
        prompt_draw(&desk->prompt, canvas, y);
    else if (desk->said[0] != 0)
        canvas_put(canvas, 1, y, canvas->width - 2, desk->said_is_bad ? STYLE_BAD : STYLE_GOOD,
                   bytes_from_string(desk->said));
    else
        draw_buttons(desk, canvas, y);
}

static void write_title(const struct desk *desk, struct buf *title)
{
    if (desk->lesson == NULL) {
        buf_append_string(title, desk_say(desk, "Raft laboratory", "Raft 实验室"));
        return;
    }
    buf_append_string(title, lesson_say(&desk->lesson->title, desk->language));
    if (desk_page_open(desk) != NULL) buf_printf(title, " %zu/%zu", desk->page + 1, desk->lesson->page_count);
}

void desk_draw(struct desk *desk, struct canvas *canvas, int width, int height)
{
    canvas_resize(canvas, width, height, desk->glyphs);
    if (desk->help != NULL) {
        desk->help->layout(desk->help, NULL, canvas->width, canvas->height - 1);
        desk->help->draw(desk->help, NULL, canvas);
        canvas_text(canvas, 1, canvas->height - 1, STYLE_KEY_LABEL,
                    desk_say(desk, "any other key: back", "其他任意键：返回"));
        return;
    }
    struct buf title = {0};
    write_title(desk, &title);
    struct lab_picture picture = {
        .frame = session_frame(desk->session),
        .clock = desk->clock,
        .end = session_journal(desk->session)->end,
        .member = desk->member,
        .message = desk->message,
        .language = desk->language,
        .title = buf_string(&title),
        .plays = desk->plays,
        .speed = desk->speed,
    };
    if (desk->lesson != NULL)
        describe_lesson(desk, &picture);
    else if (picture.frame->now == 0)
        welcome(desk, &picture);
    lab_draw(&picture, canvas, &desk->places);
    draw_bottom(desk, canvas);
    buf_deinit(&title);
}
