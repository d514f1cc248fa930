#include "tui/lab/web/menu.h"

#include "base/array.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "tui/lab/controller_internal.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/figure2.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/session/grammar.h"
#include "tui/lab/web/scene.h"

#include <stdlib.h>

/* An entry of a menu. In its line and condition, {it} stands for the clicked member or message. */
struct item {
    enum lab_text label;
    const char *key, *line;
    const char *condition; /* when to offer the item; NULL: whenever the command makes sense */
    enum { BOTH, PAPER, ETCD } behaviour;
};

/* The most common commands come first, because the web page shows only the first few until the menu is
 * expanded. */
static const struct item member_items[] = {
    {SAY_KEY_CRASH, "k", "crash {it}", NULL, BOTH},
    {SAY_KEY_RESTART, "r", "restart {it}", "not up {it}", BOTH},
    {SAY_KEY_TIMEOUT, "t", "timeout {it}", "up {it} and not leading {it}", BOTH},
    {SAY_KEY_CUT, "c", "cut {it}", NULL, BOTH},
    {SAY_MENU_RECONNECT, "", "heal {it}", NULL, BOTH},
    {SAY_MENU_PROMOTE, "o", "promote {it}", "learner {it}", BOTH},
    {SAY_NOTHING, "", NULL, "up {it}", BOTH}, /* placeholder for the puts that the lesson's task mentions */
    {SAY_KEY_PUT, "p", "put {it}", "up {it}", BOTH},
    {SAY_KEY_GET, "g", "get x {it}", "up {it}", BOTH},
    {SAY_MENU_OTHER_PUT, "", "put x= {it} ", "up {it}", BOTH},
    {SAY_MENU_CUT_OUT, "O", "cut {it}>", NULL, BOTH},
    {SAY_MENU_CUT_IN, "I", "cut >{it}", NULL, BOTH},
    {SAY_MENU_INCREMENT, "", "incr x {it}", "up {it}", PAPER},
    {SAY_MENU_RETRY, "", "retry {it}", "up {it}", PAPER},
    {SAY_MENU_SERIALIZABLE, "G", "get x {it} serializable", "up {it}", BOTH},
    {SAY_MENU_TRANSFER, "l", "transfer {it}", "leading and not learner {it}", ETCD},
    {SAY_MENU_FREEZE, "z", "freeze {it}", "up {it}", BOTH},
    {SAY_MENU_SET_NEXT, "", "spoil leader next {it} ", "leading and not leading {it}", PAPER},
    {SAY_MENU_LOSE_VOTE, "", "spoil {it} vote", NULL, PAPER},
    {SAY_MENU_LOSE_TERM, "", "spoil {it} term", NULL, PAPER},
    {SAY_MENU_LOSE_ENTRY, "", "spoil {it} log 1", "entry {it} 1", PAPER},
    {SAY_MENU_WIPE, "W", "wipe {it}", NULL, BOTH},
    {SAY_MENU_REMOVE, "R", "remove {it}", "leading", BOTH},
    {SAY_NOTHING, NULL, NULL, NULL, BOTH},
};

static const struct item message_items[] = {
    {SAY_MENU_DROP, "x", "drop {it}", NULL, BOTH},
    {SAY_MENU_DELAY, "y", "delay {it} 100ms", NULL, BOTH},
    {SAY_MENU_DELAY_LONG, "", "delay {it} 3s", NULL, BOTH},
    {SAY_MENU_DUPLICATE, "d", "duplicate {it}", NULL, BOTH},
    {SAY_MENU_DROP_ALL, "", "drop all", NULL, BOTH},
    {SAY_NOTHING, NULL, NULL, NULL, BOTH},
};

static const struct item cluster_items[] = {
    {SAY_MENU_HEAL, "h", "heal", NULL, BOTH},
    {SAY_MENU_DROP_ALL, "", "drop all", NULL, BOTH},
    {SAY_MENU_NEXT_MESSAGE, "m", "message", NULL, BOTH},
    {SAY_MENU_RUN, "", "run 10s", NULL, BOTH},
    {SAY_MENU_HEARTBEATS, "H", "heartbeats", NULL, BOTH},
    {SAY_WEB_TIMING, "", "timeouts ", NULL, PAPER},
    {SAY_MENU_LOSE_REPLY, "", "drop reply", NULL, PAPER},
    {SAY_MENU_SERIALS, "", "serials", NULL, PAPER},
    {SAY_MENU_NO_OP, "", "no-op", NULL, PAPER},
    {SAY_MENU_ADD, "a", "add", "leading", BOTH},
    {SAY_MENU_JOINT, "", "joint ", "leading", BOTH},
    {SAY_MENU_THREE, "", "members 3", NULL, BOTH},
    {SAY_MENU_FIVE, "", "members 5", NULL, BOTH},
    {SAY_MENU_TIMERS, "", "timers", NULL, BOTH},
    {SAY_MENU_EXTENSIONS, "", "extensions", NULL, ETCD},
    {SAY_NOTHING, NULL, NULL, NULL, BOTH},
};

static const struct item behaviour_items[] = {
    {SAY_MENU_PAPER, "", "behaviour paper", NULL, ETCD},
    {SAY_MENU_ETCD, "", "behaviour etcd", NULL, PAPER},
    {SAY_NOTHING, NULL, NULL, NULL, BOTH},
};

static const struct item no_items[] = {{SAY_NOTHING, NULL, NULL, NULL, BOTH}};

static void add_item(const struct controller *controller, struct buf *out, const char *label, const char *key,
                     const char *line)
{
    json_open(out, NULL, '[');
    json_add_go_string(out, NULL, label);
    json_add_go_string(out, NULL, key);
    json_add_go_string(out, NULL, line);
    json_add_int(out, NULL, controller_allows(controller, line));
    json_close(out, ']');
}

static void add_puts_of_task(const struct controller *controller, const char *member, struct buf *out)
{
    const struct lesson_page *page = controller_page_open(controller);
    struct lab_words words = {.count = 0};
    if (page != NULL && page->check != NULL) lab_words_split(page->check, &words);
    for (size_t i = 0; i < words.count; i++) {
        const char *word = words.items[i], *sign = strchr(word, '=');
        bool is_offered = sign == NULL || sign[1] == 0 || strchr("<>=", word[0]) != NULL;
        for (size_t k = 0; k < i; k++) is_offered |= strcmp(word, words.items[k]) == 0;
        if (is_offered) continue;
        add_item(controller, out, lab_printf("%s %s", lab_text(SAY_KEY_PUT), word).text, "",
                 lab_printf("put %s %s", word, member).text);
    }
}

static void add_items(const struct controller *controller, const struct item *item, const char *target,
                      struct buf *out)
{
    const struct lab_frame *frame = session_frame(controller->session);
    const struct lab_value it = {"it", target};
    struct buf text = {0};
    json_open(out, "items", '[');
    for (; item->key != NULL; item++) {
        if (item->behaviour == (frame->behaviour == LAB_PAPER ? ETCD : PAPER)) continue;

        bool holds = true;
        buf_clear(&text);
        if (item->condition != NULL) lab_fill(&text, item->condition, &it, 1);
        if (item->condition != NULL) error_free(condition_test(buf_string(&text), frame, &holds));
        if (holds && item->line == NULL) add_puts_of_task(controller, target, out);
        if (!holds || item->line == NULL) continue;
        buf_clear(&text);
        lab_fill(&text, item->line, &it, 1);
        bool is_complete = text.data[text.size - 1] != ' ';
        if (!is_complete || call_succeeds(grammar_check_command(buf_string(&text), frame)))
            add_item(controller, out, lab_text(item->label), item->key, buf_string(&text));
    }
    json_close(out, ']');
    buf_deinit(&text);
}

static void write_fields(const struct lab_field *fields, size_t count, struct buf *out)
{
    for (size_t i = 0; i < count; i++)
        buf_printf(out, "%s%s\u00a0%s", i > 0 ? ", " : "", fields[i].name, fields[i].value);
}

static const char *on_or_off(bool is_on)
{
    return lab_text(is_on ? SAY_ON : SAY_OFF);
}

void menu_write(struct controller *controller, const char *target, struct buf *out)
{
    const struct lab_frame *frame = session_frame(controller->session);
    int number = *target == 'S' ? condition_member(target, frame) : LAB_NOBODY;
    const struct item *items = cluster_items;
    struct buf heading = {0}, details = {0};
    struct lab_field fields[LAB_FIELDS_MAX];

    if (number != LAB_NOBODY) {
        const struct lab_member *member = &frame->member[number];
        items = member_items;
        buf_printf(&heading, "%s  %s", target, lab_role_name(member));
        write_fields(fields, lab_member_fields(frame, (size_t)number, fields), &details);
        for (size_t i = 0; i < member->key_count && i < LAB_KEYS_MAX; i++)
            buf_printf(&details, "%s%s=%s", i == 0 ? "\n" : "  ", member->keys[i].key, member->keys[i].value);
    }
    for (size_t i = 0; i < lab_messages_shown(frame); i++) {
        if (frame->messages[i].number != strtoull(target, NULL, 10)) continue;
        items = message_items;
        buf_append_string(&heading, lab_message_name(&frame->messages[i], "→").text);
        write_fields(fields, lab_message_fields(&frame->messages[i], fields), &details);
        buf_printf(&details, "\n\n%s", lab_explain(&frame->messages[i]).text);
    }

    if (strcmp(target, "behaviour") == 0) {
        bool is_fixed = controller_page_open(controller) != NULL && !controller_has_editions(controller);
        items = is_fixed ? no_items : behaviour_items;
        lab_say(&heading, SAY_MENU_BEHAVIOUR, lab_behaviour_name(frame));
        lab_say(&details, SAY_MENU_BEHAVIOURS);
        if (is_fixed) lab_say(&details, SAY_MENU_ONE_BEHAVIOUR);
    } else if (items == cluster_items) {
        bool is_paper = frame->behaviour == LAB_PAPER;
        lab_say(&heading, SAY_WEB_CLUSTER);
        lab_say(&details, is_paper ? SAY_MENU_PAPER_SETTINGS : SAY_MENU_SETTINGS,
                on_or_off(!frame->holds_timers),
                on_or_off(is_paper ? frame->settings.has_no_op : frame->pre_vote),
                on_or_off(is_paper ? frame->settings.has_serials : frame->check_quorum));
    }

    scene_take_string(out, "heading", &heading);
    scene_take_string(out, "details", &details);
    add_items(controller, items, target, out);
    buf_deinit(&heading);
    buf_deinit(&details);
}

void menu_write_lesson_buttons(const struct controller *controller, struct buf *out)
{
    const struct lesson_page *page = controller_page_open(controller);
    const struct lesson *lesson = controller->lesson;
    bool waits = controller_lesson(controller) == CONTROLLER_WAITS_FOR_TASK;
    bool hands_in = session_history(controller->session)->task[0] != 0 && controller_is_solved(controller);
    json_open(out, "buttons", '[');
    if (hands_in)
        add_item(controller, out, lab_text(SAY_WEB_SAVE), "S", "save ");
    else if (page == NULL && lesson != NULL && lesson->has_next)
        add_item(controller, out, lab_text(SAY_WEB_NEXT_LESSON), "Enter", "go");
    else if (page != NULL && !waits && !controller_offers_choices(controller))
        add_item(controller, out, lab_text(controller_enter_label(controller)), "Enter", "go");

    if (page == NULL) add_item(controller, out, lab_text(SAY_KEY_LESSON), "L", "lesson");
    if (waits && controller->hints < page->hints.count)
        add_item(controller, out, lab_text(SAY_KEY_HINT), "i", "hint");
    if (waits && page->show.count > 0) add_item(controller, out, lab_text(SAY_KEY_SHOW), "w", "show");
    if (waits) add_item(controller, out, lab_text(SAY_WEB_AGAIN), "Backspace", "again");
    if (lesson != NULL && !lesson->is_homework && controller->page > 0)
        add_item(controller, out, lab_text(SAY_WEB_PREVIOUS), "PgUp", "page");
    json_close(out, ']');
}

void menu_write_actions_left(const struct controller *controller, struct buf *out)
{
    enum { PLENTY = 30 };
    if (controller_lesson(controller) != CONTROLLER_WAITS_FOR_TASK) return;
    unsigned left = controller_actions_left(controller, PLENTY);
    struct lab_string sentence = lab_format(SAY_WEB_ACTIONS_LEFT, LAB_NUMBER(left));
    json_add_go_string(out, "actionsLeft", left < PLENTY ? sentence.text : "");
}

void menu_translate_action(char *line, size_t size)
{
    static const struct item *const menus[] = {member_items, message_items, cluster_items};
    size_t verb = strcspn(line, " ");
    for (size_t i = 0; i < ARRAY_COUNT(menus); i++)
        for (const struct item *item = menus[i]; item->key != NULL; item++) {
            if (item->line == NULL || strcspn(item->line, " ") != verb ||
                strncmp(item->line, line, verb) != 0)
                continue;
            /* `spoil` has several labels, so none can be chosen by the verb alone */
            if (item->label == SAY_MENU_SET_NEXT) return;

            char *translated = mem_printf("%s (%s)", lab_text(item->label), line);
            if (strlen(translated) < size) memcpy(line, translated, strlen(translated) + 1);
            free(translated);
            return;
        }
}
