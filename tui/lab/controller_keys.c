/* Turns keys and clicks into commands. */
#include "base/array.h"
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

/* Enters the command line that a key stands for (command.h). */
static void type_line(struct controller *controller, const char *typed)
{
    const struct lab_message *message = controller_explained_message(controller);
    bool folds = controller_is_plain(controller) && !controller->shows_heartbeats;
    if (message == NULL && strstr(typed, "{message}") != NULL) {
        controller_warn(controller, lab_text(SAY_NO_MESSAGE_UNDER_WAY));
        return;
    }

    const struct lab_value values[] = {{"member", lab_name(controller->member)},
                                       {"message", message != NULL ? LAB_NUMBER(message->number) : ""},
                                       {"step", folds ? "next" : "step"},
                                       {"back", folds ? "previous" : "back"}};
    struct buf line = {0};
    lab_fill(&line, typed, values, ARRAY_COUNT(values));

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

    if (key == ':') open_prompt(controller, "");
    if (overlay == OVERLAY_LESSONS && key >= '0' && key <= '9')
        type_line(controller, lab_printf("lesson %c", (char)key).text);
    if (overlay == OVERLAY_RULES && key == 'F') type_line(controller, "find");
    if (overlay == OVERLAY_RULES && key >= '1' && key < '1' + LAB_COMMON_RULES) {
        bool is_off = (session_frame(controller->session)->rules_off >> (key - '1') & 1) != 0;
        type_line(controller, lab_printf("rule %s %s", lab_rule_name(key - '1'), is_off ? "on" : "off").text);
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

static void handle_overlay(struct controller *controller, uint32_t key)
{
    struct view *pager = controller_pager(controller);
    if (key == INPUT_UP || key == INPUT_WHEEL_UP)
        view_pager.move(pager, -1);
    else if (key == INPUT_DOWN || key == INPUT_WHEEL_DOWN)
        view_pager.move(pager, 1);
    else if (key == INPUT_PAGE_UP)
        view_pager.move(pager, -view_pager.page(pager));
    else if (key == INPUT_PAGE_DOWN || key == ' ')
        view_pager.move(pager, view_pager.page(pager));
    else
        choose_from_list(controller, key);
}

static void handle_click(struct controller *controller, const struct input *input)
{
    const struct lab_places *places = &controller->places;

    if (input->y == places->bottom) {
        for (size_t i = 0; i < controller->button_count; i++) {
            const struct button *button = &controller->buttons[i];
            if (input->x < button->x || input->x >= button->x + button->width) continue;
            if (button->typed != NULL)
                type_line(controller, button->typed);
            else
                open_prompt(controller, "");
        }
    } else if (input->y == places->time_line && input->x >= places->width) {
        type_line(controller, "branch");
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
    uint32_t key = grammar_full_width_key_to_ascii(input->key);
    if (controller->overlay != OVERLAY_NONE) {
        handle_overlay(controller, key);
        return;
    }
    controller->status[0] = 0;
    controller->is_hint_asked = false;
    if (key == INPUT_CLICK)
        handle_click(controller, input);
    else
        controller_press(controller, key);
}

void controller_press(struct controller *controller, uint32_t key)
{
    if (key == INPUT_CONTROL('C')) {
        type_line(controller, "quit");
    } else if (key == ':') {
        open_prompt(controller, "");
    } else if (key == INPUT_WHEEL_DOWN || key == INPUT_WHEEL_UP) {
        type_line(controller, key == INPUT_WHEEL_DOWN ? "{step}" : "{back}");
    } else if (controller_remote_steps(controller) && (key == INPUT_PAGE_DOWN || key == INPUT_PAGE_UP)) {
        type_line(controller, key == INPUT_PAGE_DOWN ? "{step}" : "{back}");
    } else if (controller_offers_choices(controller) && key >= '1' &&
               key - '0' <= controller_page_open(controller)->choices.count) {
        controller_choose(controller, key - '0');
    } else if (key >= '1' && key <= '0' + LAB_MEMBERS_MAX) {
        type_line(controller, lab_printf("select S%c", (char)key).text);
    } else {
        const struct lab_command *command = lab_command_of_key(key);
        if (command != NULL) type_line(controller, command->typed);
    }
}
