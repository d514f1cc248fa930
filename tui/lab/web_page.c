#include "tui/lab/web_page.h"

#include "base/duration.h"
#include "base/text.h"
#include "fs/replacement.h"
#include "tui/lab/frame/narration.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

/* Real time between two looks. At the usual speed that is 10 ms, or 1 ms while a message travels. */
#define LOOK_TIME (50 * MILLISECOND)

enum { FORMAT = 1, MOMENTS_MAX = 200000 };

extern const char web_page_template[];
__asm__(".pushsection .rodata\nweb_page_template:\n.incbin \"tui/lab/web_page.html\"\n.byte 0\n.popsection");

/* A moment consists of parts, most of which it shares with others. So each is written once, and has a number. */
struct recording {
    struct session *session;
    struct controller *controller;
    json_t *numbers; /* of the parts, by their text */
    struct buf parts, moments;
    struct buf part, text; /* being written */
    struct buf moment, last_moment;
    size_t count;
};

/* ---- parts ---- */

/* No text can end the script element, because < is escaped. */
static void add_string(struct buf *out, const char *name, const char *text)
{
    if (name != NULL) buf_printf(out, "\"%s\":", name);
    text_json_quote(out, bytes_from_string(text), true);
    buf_append_byte(out, ',');
}

/* Adds the text that was written to `text`. */
static void add_text(struct recording *recording, const char *name)
{
    add_string(&recording->part, name, buf_string(&recording->text));
    buf_clear(&recording->text);
}

/* Closes a list or an object, in place of its last comma. */
static void end_list(struct buf *out, char bracket)
{
    if (out->size > 0 && out->data[out->size - 1] == ',') out->size--;
    buf_printf(out, "%c,", bracket);
}

/* Adds the number of the object that was written to `part` to the moment. */
static void end_part(struct recording *recording)
{
    end_list(&recording->part, '}');
    const char *part = buf_string(&recording->part);
    if (json_object_get(recording->numbers, part) == NULL) {
        json_object_set_new_nocheck(recording->numbers, part,
                                    json_integer((json_int_t)json_object_size(recording->numbers)));
        buf_printf(&recording->parts, "\n{%s", part);
    }
    buf_printf(&recording->moment, "%" JSON_INTEGER_FORMAT ",",
               json_integer_value(json_object_get(recording->numbers, part)));
    buf_clear(&recording->part);
}

static const char *look_of(const struct lab_member *member)
{
    if (member->life != LAB_UP) return member->life == LAB_FROZEN ? "frozen" : "down";
    return member->role == RAFT_LEADER ? "leader" : member->role == RAFT_FOLLOWER ? "follower" : "candidate";
}

static void record_member(struct recording *recording, const struct lab_frame *frame, size_t number)
{
    const struct lab_member *member = &frame->member[number];
    struct buf *out = &recording->part;
    add_string(out, "look", look_of(member));
    add_string(out, "role", lab_role_name(member));
    lab_say(&recording->text, SAY_TERM, LAB_NUMBER(member->term));
    add_text(recording, "termText");
    for (size_t i = 0; i < 2 && member->keys[i].key[0] != 0; i++)
        buf_printf(&recording->text, "%s=%s ", member->keys[i].key, member->keys[i].value);
    add_text(recording, "keys");
    buf_printf(out,
               "\"term\":%" PRIu64 ",\"commit\":%" PRIu64 ",\"stored\":%" PRIu64 ",\"first\":%" PRIu64
               ",\"last\":%" PRIu64 ",\"from\":%" PRIu64 ",\"votes\":[",
               member->term, member->commit, member->stored, member->first, member->last, frame->first_entry);
    for (size_t i = 0; i < frame->members; i++)
        if (lab_counts_vote(frame, member, i))
            buf_printf(out, "%d,",
                       member->votes[i] == RAFT_VOTE_YES  ? 1
                       : member->votes[i] == RAFT_VOTE_NO ? -1
                                                          : 0);
    end_list(out, ']');
    buf_append_string(out, "\"cut\":[");
    for (size_t i = 0; i < frame->members; i++)
        if (frame->cut[number][i]) buf_printf(out, "%zu,", i);
    end_list(out, ']');
    buf_append_string(out, "\"log\":[");
    for (size_t i = 0; i < LAB_ENTRIES_MAX && frame->first_entry + i <= member->last; i++) {
        buf_printf(out, "[%" PRIu64 ",", member->entries[i].term);
        add_string(out, NULL, member->entries[i].text);
        end_list(out, ']');
    }
    end_list(out, ']');
    end_part(recording);
}

static void record_message(struct recording *recording, const struct lab_message *message)
{
    buf_printf(&recording->part,
               "\"from\":%d,\"to\":%d,\"sent\":%.2f,\"arrives\":%.2f,\"routine\":%d,\"no\":%d,\"reply\":%d,",
               message->from, message->to, (double)message->sent_at / 1e6, (double)message->arrives / 1e6,
               message->is_routine, message->reject, raft_message_type_is_response(message->type));
    lab_message_word(message, &recording->text);
    add_text(recording, "word");
    lab_message_heading(message, "→", &recording->text);
    add_text(recording, "heading");
    lab_explain(message, &recording->text);
    add_text(recording, "why");
    end_part(recording);
}

/* The clients, the properties and the last events. */
static void record_rest(struct recording *recording, const struct lab_frame *frame)
{
    struct buf *out = &recording->part;
    buf_append_string(out, "\"calls\":[");
    for (size_t i = 0; i < frame->call_count && i < 2; i++) {
        const struct lab_call *call = &frame->calls[i];
        buf_printf(out, "{\"member\":%d,", call->member);
        add_string(out, "asked", call->asked);
        add_string(out, "look",
                   call->state == LAB_CALL_WAITS    ? "waits"
                   : call->state < LAB_CALL_TIMEOUT ? "good"
                                                    : "bad");
        lab_call_answer(call, &recording->text);
        add_text(recording, "answer");
        end_list(out, '}');
    }
    end_list(out, ']');
    buf_append_string(out, "\"broken\":[");
    for (enum lab_property i = 0; i < LAB_PROPERTIES && frame->is_checked; i++) {
        if (frame->violations[i].is_broken) lab_violation_text(frame, i, &recording->text);
        add_text(recording, NULL);
    }
    end_list(out, ']');
    lab_remarks(frame, &recording->text);
    add_text(recording, "off");
    buf_append_string(out, "\"notes\":[");
    for (size_t i = 0; i < frame->note_count && i < 2 && frame->notes[i].event > 0; i++) {
        lab_note_text(frame, &frame->notes[i], &recording->text);
        add_text(recording, NULL);
    }
    end_list(out, ']');
    end_part(recording);
}

/* Choices become buttons, and what the page says about a prediction depends on the one that is pressed. */
static void record_page(struct recording *recording, const struct lab_picture *picture)
{
    const struct lesson_page *page = controller_page_open(recording->controller);
    enum controller_lesson state = controller_lesson(recording->controller);
    bool offers = controller_offers_choices(recording->controller);
    bool has_verdict = controller_shows_verdict(recording->controller);
    struct buf *out = &recording->part;
    add_string(out, "title", picture->title);
    buf_printf(out, "\"waits\":%d,\"heartbeats\":%d,\"texts\":[",
               page != NULL && state != CONTROLLER_PLAYS_SCENE, picture->shows_heartbeats);
    for (size_t i = has_verdict; page != NULL && i + offers < picture->panel_count; i++) {
        enum style style = picture->panel[i].style;
        buf_append_byte(out, '[');
        add_string(out, NULL,
                   style == STYLE_ACCENT    ? "ask"
                   : style == STYLE_WARNING ? "task"
                   : style == STYLE_GOOD    ? "good"
                                            : "");
        add_string(out, NULL, picture->panel[i].text);
        end_list(out, ']');
    }
    end_list(out, ']');
    if (page != NULL && state == CONTROLLER_WAITS_FOR_TASK)
        add_string(out, "remark", lab_text(page->show.count > 0 ? SAY_WEB_TASK : SAY_NO_SOLUTION));
    buf_printf(out, "\"right\":%zu,\"choices\":[", offers ? page->right - 1 : 0);
    for (size_t i = 0; offers && i < page->choices.count; i++) {
        controller_phrase(recording->controller, &page->choices.items[i], &recording->text);
        add_text(recording, NULL);
    }
    end_list(out, ']');
    end_part(recording);
}

/* ---- moments ---- */

/* [time, page, rest, [members], [messages], [what each timer has left]], with times in milliseconds. */
static struct error *record(struct recording *recording)
{
    struct lab_picture picture;
    struct buf *out = &recording->moment;
    controller_picture(recording->controller, &picture);
    const struct lab_frame *frame = picture.frame;
    buf_clear(out);
    record_page(recording, &picture);
    record_rest(recording, frame);
    buf_append_byte(out, '[');
    for (size_t i = 0; i < frame->members; i++) record_member(recording, frame, i);
    end_list(out, ']');
    buf_append_byte(out, '[');
    for (size_t i = 0; i < lab_messages_shown(frame); i++) record_message(recording, &frame->messages[i]);
    end_list(out, ']');
    buf_append_byte(out, '[');
    for (size_t i = 0; i < frame->members; i++)
        buf_printf(out, "%" PRId64 ",", lab_time_left(frame, &frame->member[i]) / MILLISECOND);
    end_list(out, ']');
    end_list(out, ']');
    if (bytes_equal(buf_bytes(out), buf_bytes(&recording->last_moment))) return NULL;
    buf_printf(&recording->moments, "\n[%.2f,%s", (double)frame->now / 1e6, buf_string(out));
    buf_clear(&recording->last_moment);
    buf_append_bytes(&recording->last_moment, buf_bytes(out));
    return ++recording->count < MOMENTS_MAX
               ? NULL
               : lab_error(ERROR_LIMIT, SAY_WEB_TOO_LONG, LAB_NUMBER(MOMENTS_MAX));
}

static struct error *record_run(struct recording *recording)
{
    struct controller *controller = recording->controller;
    const struct lab_frame *frame = session_frame(recording->session);
    uint64_t end = frame->event;
    char line[32];
    if (frame->now == 0) return lab_error(ERROR_INVALID, SAY_WEB_EMPTY);
    TRY(controller_do(controller, "picture plain"));
    TRY(controller_do(controller, "to 0"));
    TRY(controller_do(controller, "play"));
    while (frame->event < end && controller_plays(controller)) {
        TRY(record(recording));
        controller_advance(controller, LOOK_TIME);
    }
    snprintf(line, sizeof(line), "to %" PRIu64, end);
    TRY(controller_do(controller, line));
    return record(recording);
}

static struct error *record_lesson(struct recording *recording)
{
    struct controller *controller = recording->controller;
    for (const struct lesson_page *page; (page = controller_page_open(controller)) != NULL;) {
        enum controller_lesson state = controller_lesson(controller);
        TRY(controller_do(controller, "picture plain"));
        TRY(record(recording));
        if (state == CONTROLLER_ASTRAY)
            return lab_error(ERROR_INVALID, SAY_WEB_ASTRAY, LAB_NUMBER(controller_page(controller)));
        if (state == CONTROLLER_WAITS_FOR_TASK && page->show.count == 0) break;
        if (state == CONTROLLER_PLAYS_SCENE && controller_plays(controller))
            controller_advance(controller, LOOK_TIME);
        else if (controller_offers_choices(controller))
            controller_choose(controller, page->right);
        else
            TRY(controller_do(controller, state == CONTROLLER_WAITS_FOR_TASK ? "show" : "go"));
    }
    return NULL;
}

/* ---- the file ---- */

static void write_words(struct buf *out)
{
    static const struct {
        const char *name;
        enum lab_text text;
    } words[] = {
        {"start", SAY_WEB_START},       {"back", SAY_KEY_BACK},         {"play", SAY_KEY_PLAY},
        {"pause", SAY_WEB_PAUSE},       {"step", SAY_KEY_STEP},         {"goOn", SAY_KEY_GO_ON},
        {"speed", SAY_WEB_SPEED},       {"time", SAY_WEB_TIME},         {"log", SAY_LOG},
        {"logEnds", SAY_LOG_ENDS},      {"client", SAY_CLIENT},         {"right", SAY_PREDICTED_RIGHT},
        {"wrong", SAY_PREDICTED_WRONG}, {"predict", SAY_PREDICT_FIRST}, {"language", SAY_LANGUAGE_TAG}};
    buf_append_string(out, "\"words\":{");
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        add_string(out, words[i].name, lab_text(words[i].text));
    end_list(out, '}');
    buf_append_string(out, "\"properties\":[");
    for (enum lab_property i = 0; i < LAB_PROPERTIES; i++) {
        buf_append_byte(out, '[');
        add_string(out, NULL, lab_property_title(i));
        add_string(out, NULL, lab_property_text(i));
        end_list(out, ']');
    }
    end_list(out, ']');
}

static void write_page(const struct recording *recording, struct buf *out)
{
    static const char place[] = "RECORDING";
    const char *at = strstr(web_page_template, place);
    buf_append(out, web_page_template, (size_t)(at - web_page_template));
    buf_printf(out, "{\"format\":%d,", FORMAT);
    write_words(out);
    buf_append_string(out, "\"parts\":[");
    buf_append_bytes(out, buf_bytes(&recording->parts));
    end_list(out, ']');
    buf_append_string(out, "\"moments\":[");
    buf_append_bytes(out, buf_bytes(&recording->moments));
    end_list(out, ']');
    out->size--;
    buf_printf(out, "}%s", at + strlen(place));
}

struct error *web_page_write(struct session *session, struct controller *controller, const char *path)
{
    struct recording recording = {.session = session, .controller = controller, .numbers = json_object()};
    struct buf page = {0};
    struct error *error = controller_lesson(controller) == CONTROLLER_NO_LESSON ? record_run(&recording)
                                                                                : record_lesson(&recording);
    if (error == NULL) {
        write_page(&recording, &page);
        error = replacement_write(path, REPLACEMENT_PUBLIC, buf_bytes(&page));
    }
    struct buf *all[] = {&page,           &recording.parts,  &recording.moments,    &recording.part,
                         &recording.text, &recording.moment, &recording.last_moment};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) buf_deinit(all[i]);
    json_decref(recording.numbers);
    return error;
}
