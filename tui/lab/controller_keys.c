/* Turns keys and clicks into commands. */
#include "base/memory.h"
#include "tui/app/view.h"
#include "tui/lab/controller_internal.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/session/grammar.h"

#include <stdlib.h>

static void open_prompt(struct controller *controller, const char *initial)
{
    prompt_start(&controller->prompt, ":", bytes_from_string(initial));
    controller->prompt.complete = lab_command_complete;
    controller->prompt.history = &controller->history;
    controller->prompt.history_at = controller->history.count;
    controller->has_prompt = true;
}

static void type(struct controller *controller, const char *typed)
{
    const struct lab_message *message = controller_explained(controller);
    bool folds = controller->is_plain && !controller->shows_heartbeats;
    if (message == NULL && strstr(typed, "%p") != NULL) {
        controller_warn(controller, lab_text(SAY_NO_MESSAGE_UNDER_WAY));
        return;
    }

    struct buf line = {0};
    for (; *typed != 0; typed++) {
        if (typed[0] == '%' && typed[1] == 'm')
            buf_printf(&line, "S%d", controller->member + 1);
        else if (typed[0] == '%' && typed[1] == 'p' && message != NULL)
            buf_append_string(&line, LAB_NUMBER(message->number));
        else if (typed[0] == '%' && typed[1] == 's')
            buf_append_string(&line, folds ? "next" : "step");
        else if (typed[0] == '%' && typed[1] == 'b')
            buf_append_string(&line, folds ? "previous" : "back");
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
    /* Ignore Backspace on an empty prompt. If held down, it would close the prompt and then reset the page. */
    if (key == INPUT_BACKSPACE && controller->prompt.text.size == 0) return;
    enum prompt_outcome outcome = prompt_key(&controller->prompt, key);
    if (outcome != PROMPT_DONE && outcome != PROMPT_LEFT) return;
    controller->has_prompt = false;
    const char *line = buf_string(&controller->prompt.text);
    if (outcome == PROMPT_LEFT || line[strspn(line, " ")] == 0) return;
    prompt_history_add(&controller->history, line);
    error_free(controller_do(controller, line));
}

/* Puts pasted text on the `:` line, where it waits for Enter, instead of treating it as keys. */
static void handle_paste(struct controller *controller, const char *text)
{
    struct bytes line;
    controller->overlay = OVERLAY_NONE;
    if (!prompt_pasted_line(text, &line)) {
        controller->has_prompt = false;
        controller_warn(controller, lab_text(SAY_PASTED_LINES));
        return;
    }
    controller->status[0] = 0;
    if (!controller->has_prompt) open_prompt(controller, "");
    /* Drop a leading colon, which commands copied from the guide have. */
    size_t skipped = controller->prompt.text.size == 0 ? strspn((const char *)line.data, " \t:") : 0;
    /* A tab or a control character separates words, as a space does. */
    for (size_t i = skipped; i < line.size; i++)
        prompt_insert(&controller->prompt,
                      line.data[i] < ' ' ? BYTES_LITERAL(" ") : bytes_of(line.data + i, 1));
}

/* Closes the overlay. If it is a list and the key selects an item, runs that item's command. */
static void choose_from_list(struct controller *controller, uint32_t key)
{
    enum overlay overlay = controller->overlay;
    controller->overlay = OVERLAY_NONE;
    if (overlay == OVERLAY_LESSONS && key >= '0' && key <= '9')
        type(controller, lab_printf("lesson %c", (char)key).text);
    if (overlay == OVERLAY_RULES && key == 'F') type(controller, "find");
    if (overlay == OVERLAY_RULES && key >= '1' && key < '1' + LAB_RULES) {
        bool is_off = (session_frame(controller->session)->rules_off >> (key - '1') & 1) != 0;
        type(controller, lab_printf("rule %s %s", lab_rule_name(key - '1'), is_off ? "on" : "off").text);
    }
}

struct view *controller_pager(struct controller *controller)
{
    if (controller->pager == NULL) controller->pager = view_new(&view_pager, NULL);
    if (controller->overlay_text.size > 0) {
        view_pager_start(controller->pager, lab_text(controller->overlay_title), false);
        view_pager_append(controller->pager, buf_bytes(&controller->overlay_text));
        buf_clear(&controller->overlay_text);
    }
    return controller->pager;
}

static void handle_help(struct controller *controller, uint32_t key)
{
    struct view *help = controller_pager(controller);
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
        if (key == ':') open_prompt(controller, "");
        choose_from_list(controller, key);
        break;
    }
}

static void handle_click(struct controller *controller, const struct input *input)
{
    const struct lab_places *places = &controller->places;

    if (input->y == places->bottom) {
        for (size_t i = 0; i < controller->button_count; i++) {
            const struct button *button = &controller->buttons[i];
            if (input->x >= button->x && input->x < button->x + button->width)
                type(controller, button->command->typed);
        }
    } else if (input->y == places->time_line && input->x >= places->width) {
        type(controller, "branch");
    } else if (input->y == places->time_line) {
        uint64_t end = session_journal(controller->session)->end;
        error_free(controller_do(controller, LAB_GO_TO(end * (uint64_t)input->x / (uint64_t)places->width)));
    } else {
        for (size_t i = 0; i < places->count; i++) {
            const struct lab_place *place = &places->items[i];
            if (input->y < place->y || input->y >= place->y + place->height || input->x < place->x ||
                input->x >= place->x + place->width)
                continue;
            if (place->member == LAB_NOBODY)
                controller->message = place->message;
            else
                controller->member = place->member;
        }
    }
}

void controller_handle(struct controller *controller, const struct input *input)
{
    if (input->key == INPUT_PASTE) {
        handle_paste(controller, input->pasted);
        return;
    }
    if (controller->has_prompt) {
        handle_prompt(controller, input->key);
        return;
    }
    uint32_t key = grammar_narrow_key(input->key);
    if (controller->overlay != OVERLAY_NONE) {
        handle_help(controller, key);
        return;
    }
    controller->status[0] = 0;
    if (key == INPUT_CLICK)
        handle_click(controller, input);
    else
        controller_press(controller, key);
}

void controller_press(struct controller *controller, uint32_t key)
{
    if (key == INPUT_CONTROL('C')) {
        type(controller, "quit");
    } else if (key == ':') {
        open_prompt(controller, "");
    } else if (key == INPUT_WHEEL_DOWN || key == INPUT_WHEEL_UP) {
        type(controller, key == INPUT_WHEEL_DOWN ? "%s" : "%b");
    } else if (controller_offers_choices(controller) && key >= '1' &&
               key - '0' <= controller_page_open(controller)->choices.count) {
        controller_choose(controller, key - '0');
    } else if (key >= '1' && key <= '0' + LAB_MEMBERS_MAX) {
        type(controller, lab_printf("select S%c", (char)key).text);
    } else {
        const struct lab_command *command = lab_command_of_key(key);
        if (command != NULL) type(controller, command->typed);
    }
}
