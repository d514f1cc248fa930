#include "tui/lab/web/scene.h"

#include "base/array.h"
#include "base/duration.h"
#include "base/json_writer.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/figure2.h"
#include "tui/lab/frame/folds.h"
#include "tui/lab/frame/modes.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/session/command.h"
#include "tui/lab/web/menu.h"

enum { NOTES_RECORDED = 8, PER_MEMBER_VARIABLES = 4 };

struct writer {
    struct controller *controller;
    scene_share *share;
    void *context;
    struct buf *out;
    struct buf part, text; /* the JSON object and the string that are being built */
};

void scene_take_string(struct buf *out, const char *name, struct buf *text)
{
    json_add_go_string(out, name, buf_string(text));
    buf_clear(text);
}

void scene_add_row(struct buf *out, const char *const *cells)
{
    json_open(out, NULL, '[');
    for (; *cells != NULL; cells++) json_add_go_string(out, NULL, *cells);
    json_close(out, ']');
}

static void end_part(struct writer *writer)
{
    json_close(&writer->part, '}');
    if (writer->share != NULL)
        writer->share(writer->context, buf_string(&writer->part), writer->out);
    else
        buf_append_bytes(json_key(writer->out, NULL), buf_bytes(&writer->part));
    writer->part.size = 1; /* keep the opening brace for the next part */
}

static const char *member_style_name(const struct lab_member *member)
{
    if (member->life != LAB_UP) return member->life == LAB_FROZEN ? "frozen" : "down";
    return member->role == RAFT_LEADER ? "leader" : member->role == RAFT_FOLLOWER ? "follower" : "candidate";
}

static const char *entry_style_name(const struct lab_frame *frame, size_t number, uint64_t index)
{
    const struct lab_member *member = &frame->member[number];
    for (size_t i = 0; i < frame->flaw_count && frame->event == 0; i++) {
        const struct lab_flaw *flaw = &frame->flaws[i];
        bool is_twin = flaw->kind == LAB_FLAW_LOGS_DIFFER && flaw->other == (int)number;
        if ((flaw->member == (int)number || is_twin) && flaw->index == index) return "flawed";
    }

    if (index <= member->commit) return "known";
    if (index > member->stored) return "unstored";
    return member->entries[index - frame->first_entry].is_committed ? "committed" : "open";
}

static void write_member(struct writer *writer, const struct lab_picture *picture, size_t number)
{
    const struct lab_frame *frame = picture->frame;
    const struct lab_member *member = &frame->member[number];
    struct buf *out = &writer->part;
    json_add_uint(out, "position", picture->order.position[number]);
    json_add_uint(out, "group", picture->order.group[number]);
    json_add_go_string(out, "look", member_style_name(member));
    json_add_go_string(out, "role", lab_role_name(member));
    json_add_go_string(&writer->part, "termText", lab_format(SAY_TERM, LAB_NUMBER(member->term)).text);
    for (size_t i = 0; i < 2 && member->keys[i].key[0] != 0; i++)
        buf_printf(&writer->text, "%s=%s ", member->keys[i].key, member->keys[i].value);
    scene_take_string(&writer->part, "keys", &writer->text);
    json_add_uint(out, "term", member->term);
    json_add_uint(out, "commit", member->commit);
    json_add_int(out, "vote", member->vote);
    json_add_uint(out, "first", member->first);
    json_add_uint(out, "last", member->last);
    json_add_uint(out, "from", frame->first_entry);
    json_open(out, "votes", '[');
    for (size_t i = 0; i < frame->members; i++)
        if (lab_counts_vote(frame, member, i))
            json_add_int(out, NULL,
                         member->votes[i] == RAFT_VOTE_YES  ? 1
                         : member->votes[i] == RAFT_VOTE_NO ? -1
                                                            : 0);
    json_close(out, ']');
    json_open(out, "cut", '[');
    for (size_t i = 0; i < frame->members; i++)
        if (frame->cut[number][i]) json_add_uint(out, NULL, i);
    json_close(out, ']');
    json_open(out, "log", '[');
    for (size_t i = 0; i < LAB_ENTRIES_MAX && frame->first_entry + i <= member->last; i++) {
        json_open(out, NULL, '[');
        json_add_uint(out, NULL, member->entries[i].term);
        json_add_go_string(out, NULL, member->entries[i].text);
        json_add_go_string(out, NULL, entry_style_name(frame, number, frame->first_entry + i));
        json_close(out, ']');
    }
    json_close(out, ']');

    struct lab_field fields[LAB_FIELDS_MAX];
    size_t count = lab_member_fields(frame, number, fields);
    json_open(out, "variables", '[');
    for (size_t i = 0; i < PER_MEMBER_VARIABLES; i++)
        json_add_go_string(out, NULL, i < count ? fields[i].value : "");
    json_close(out, ']');
    end_part(writer);
}

static void write_message(struct writer *writer, const struct lab_message *message)
{
    json_add_uint(&writer->part, "number", message->number);
    json_add_int(&writer->part, "from", message->from);
    json_add_int(&writer->part, "to", message->to);
    buf_printf(json_key(&writer->part, "sent"), "%.2f", (double)message->sent_at / 1e6);
    buf_printf(json_key(&writer->part, "arrives"), "%.2f", (double)message->arrives / 1e6);
    json_add_int(&writer->part, "routine", message->is_routine);
    json_add_int(&writer->part, "no", message->reject);
    json_add_int(&writer->part, "reply", raft_message_type_is_response(message->type));
    json_add_go_string(&writer->part, "word", lab_message_word(message).text);
    if (message->type == RAFT_VOTE) /* add a shorter label for a crowded ring */
        json_add_go_string(&writer->part, "briefWord", lab_printf("%s?", lab_name(message->from)).text);
    json_add_go_string(&writer->part, "heading", lab_message_heading(message, "→").text);
    json_add_go_string(&writer->part, "why", lab_explain(message).text);
    json_add_go_string(&writer->part, "name", lab_message_name(message, "→").text);

    struct lab_field fields[LAB_FIELDS_MAX];
    size_t count = lab_message_fields(message, fields);
    json_open(&writer->part, "fields", '[');
    for (size_t i = 0; i < count; i++)
        scene_add_row(&writer->part, LAB_LIST(fields[i].name, fields[i].value));
    json_close(&writer->part, ']');
    end_part(writer);
}

/* Writes what relates to figure 2 of the Raft paper: which implementation runs, the rules that have fired,
 * and the leader's nextIndex and matchIndex for each member. */
static void write_figure_2(struct writer *writer, const struct lab_frame *frame)
{
    struct buf *out = &writer->part;
    json_add_go_string(out, "behaviour", lab_format(SAY_MENU_BEHAVIOUR, lab_behaviour_name(frame)).text);
    json_add_uint(out, "committed", frame->committed);
    buf_printf(json_key(out, "longestTimeout"), "%g", (double)lab_longest_timeout(frame) / 1e6);
    json_add_int(out, "hasRoles", !frame->settings.is_without_raft);

    json_add_go_string(out, "firedBy", lab_name(frame->fired_by));
    json_open(out, "fired", '[');
    for (unsigned i = 0; i < LAB_STEPS; i++)
        if ((frame->fired >> i & 1) != 0) json_add_uint(out, NULL, i);
    json_close(out, ']');

    int leader = condition_newest_leader(frame);
    json_open(out, "progress", '[');
    for (size_t i = 0; leader != LAB_NOBODY && i < frame->members; i++) {
        uint64_t match = frame->member[leader].progress[i].match,
                 next = frame->member[leader].progress[i].next;
        if ((int)i != leader && next > 0) {
            json_open(out, NULL, '[');
            json_add_uint(out, NULL, next);
            json_add_uint(out, NULL, match);
            json_close(out, ']');
        } else {
            json_add_null(out, NULL);
        }
    }
    json_close(out, ']');
}

/* Writes each non-default setting (lab_find_modes), with the command that undoes it and whether that command
 * restarts the run. During a lesson, no undo command is offered. */
static void write_modes(struct writer *writer, const struct lab_frame *frame)
{
    struct lab_modes modes;
    lab_find_modes(frame, &modes);

    json_open(&writer->part, "modes", '[');
    for (size_t i = 0; i < modes.count; i++) {
        const struct lab_command *undo = NULL;
        if (controller_page_open(writer->controller) == NULL) undo = lab_command_of_line(modes.items[i].undo);

        json_open(&writer->part, NULL, '[');
        json_add_go_string(&writer->part, NULL, modes.items[i].text);
        if (undo != NULL) {
            json_add_go_string(&writer->part, NULL, modes.items[i].undo);
            json_add_int(&writer->part, NULL, undo->kind == LAB_SETUP);
        }
        json_close(&writer->part, ']');
    }
    json_close(&writer->part, ']');
}

/* Writes the first and last index of each run of similar log entries, which projector mode may fold into one
 * column. */
static void write_folds(struct buf *out, const struct lab_frame *frame)
{
    json_open(out, "folds", '[');
    for (uint64_t first = frame->first_entry; first < frame->first_entry + LAB_ENTRIES_MAX;) {
        uint64_t last = folds_end_of_run(frame, first);
        if (last > first) {
            json_open(out, NULL, '[');
            json_add_uint(out, NULL, first);
            json_add_uint(out, NULL, last);
            json_close(out, ']');
        }
        first = last + 1;
    }
    json_close(out, ']');
}

/* Writes the clients, the properties and the last events. */
static void write_rest(struct writer *writer, const struct lab_picture *picture)
{
    const struct lab_frame *frame = picture->frame;
    struct buf *out = &writer->part;
    json_open(out, "calls", '[');
    for (size_t i = 0; i < frame->call_count && i < 2; i++) {
        const struct lab_call *call = &frame->calls[i];
        json_open(out, NULL, '{');
        json_add_int(out, "member", call->member);
        json_add_go_string(out, "asked", lab_call_request(call).text);
        json_add_go_string(out, "look",
                           call->state == LAB_CALL_WAITS    ? "waits"
                           : call->state < LAB_CALL_TIMEOUT ? "good"
                                                            : "bad");
        json_add_go_string(&writer->part, "answer", lab_call_answer(call).text);
        json_close(out, '}');
    }
    json_close(out, ']');

    json_open(out, "broken", '[');
    enum lab_property shown =
        frame->violations[LAB_PROGRESS].is_broken ? LAB_PROPERTIES : LAB_SAFETY_PROPERTIES;
    for (enum lab_property i = 0; i < shown && frame->is_checked; i++)
        json_add_go_string(out, NULL,
                           frame->violations[i].is_broken ? lab_violation_text(frame, i).text : "");
    json_close(out, ']');
    json_open(out, "doubts", '[');
    for (enum lab_property i = 0; i < shown && frame->is_checked; i++)
        json_add_go_string(out, NULL,
                           frame->violations[i].is_broken ? "" : lab_violation_text(frame, i).text);
    json_close(out, ']');
    write_modes(writer, frame);
    write_figure_2(writer, frame);
    write_folds(out, frame);

    json_add_int(out, "hasNews", picture->news != NULL);
    json_open(out, "notes", '[');
    size_t most = writer->share != NULL ? NOTES_RECORDED : LAB_NOTES_MAX; /* to keep recordings small */
    for (size_t i = 0; i < frame->note_count && i < most && frame->notes[i].event > 0; i++) {
        struct lab_note note = frame->notes[i];
        if (note.kind == LAB_NOTE_ACTION && strcmp(note.text, "begin") == 0)
            continue; /* `begin` changes nothing in the cluster */
        if (note.kind == LAB_NOTE_ACTION && lab_current_language() != LAB_ENGLISH)
            menu_translate_action(note.text, sizeof(note.text));
        json_open(out, NULL, '[');
        buf_printf(json_key(out, NULL), "%.2f", (double)note.at / 1e6);
        json_add_go_string(out, NULL, lab_note_text(frame, &note).text);
        json_close(out, ']');
    }
    json_close(out, ']');
    end_part(writer);
}

/* Writes the title and the lesson's texts. The choices of a question are separate, because they become buttons. */
static void write_page(struct writer *writer, const struct lab_picture *picture)
{
    const struct lesson_page *page = controller_page_open(writer->controller);
    enum controller_lesson state = controller_lesson(writer->controller);
    bool offers = controller_offers_choices(writer->controller);
    struct buf *out = &writer->part;
    json_add_go_string(out, "title", picture->title);
    json_add_int(out, "waits", page != NULL && state != CONTROLLER_PLAYS_SCENE);
    json_add_int(out, "heartbeats", picture->shows_heartbeats);
    json_open(out, "texts", '[');
    for (size_t i = 0; i + offers < picture->panel_count; i++) {
        enum style style = picture->panel[i].style;
        const char *look = style == STYLE_ACCENT    ? "ask"
                           : style == STYLE_WARNING ? "task"
                           : style == STYLE_BAD     ? "bad"
                           : style == STYLE_GOOD    ? "good"
                                                    : "";
        scene_add_row(out, LAB_LIST(look, picture->panel[i].text));
    }
    if (picture->advice != NULL) scene_add_row(out, LAB_LIST("task", picture->advice));
    if (picture->aside != NULL) scene_add_row(out, LAB_LIST("dim", picture->aside));
    json_close(out, ']');

    json_add_int(out, "isLarge", picture->is_large);
    json_add_int(out, "isIdle", picture->is_text_idle);
    json_open(out, "views", '{');
    json_add_int(out, "projector", picture->is_projected);
    json_add_int(out, "variables", picture->shows_variables);
    json_add_int(out, "properties", picture->shows_properties);
    json_close(out, '}');
    json_add_int(out, "hasLetters", picture->has_letters);
    json_open(out, "parts", '[');
    for (enum lab_part i = 0; i < LAB_PARTS; i++)
        if ((picture->pointed >> i & 1) != 0) json_add_go_string(out, NULL, lab_part_value(i).name + 1);
    json_close(out, ']');

    json_add_int(out, "isTask", state == CONTROLLER_WAITS_FOR_TASK);
    json_add_int(out, "hasVerdict", controller_shows_verdict(writer->controller));
    json_add_uint(out, "right", offers ? page->right - 1 : 0);
    json_open(out, "choices", '[');
    for (size_t i = 0; offers && i < page->choices.count; i++) {
        controller_phrase(writer->controller, &page->choices.items[i], &writer->text);
        scene_take_string(&writer->part, NULL, &writer->text);
    }
    json_close(out, ']');
    end_part(writer);
}

void scene_write(struct controller *controller, scene_share *share, void *context, struct buf *out)
{
    struct writer writer = {.controller = controller, .share = share, .context = context, .out = out};
    struct lab_picture picture;
    controller_picture(controller, &picture);
    const struct lab_frame *frame = picture.frame;
    json_open(&writer.part, NULL, '{');
    write_page(&writer, &picture);
    write_rest(&writer, &picture);

    json_open(out, NULL, '[');
    for (size_t i = 0; i < frame->members; i++) write_member(&writer, &picture, i);
    json_close(out, ']');
    json_open(out, NULL, '[');
    for (size_t i = 0; i < lab_messages_shown(frame); i++) write_message(&writer, &frame->messages[i]);
    json_close(out, ']');
    json_open(out, NULL, '[');
    for (size_t i = 0; i < frame->members; i++)
        json_add_int(out, NULL, lab_time_left(frame, &frame->member[i]) / MILLISECOND);
    json_close(out, ']');

    buf_deinit(&writer.part);
    buf_deinit(&writer.text);
}

void scene_write_words(struct buf *out)
{
    static const struct {
        const char *name;
        enum lab_text text;
    } words[] = {
#define WORD(name, text) {#name, SAY_##text},
#include "tui/lab/web/words.def"
#undef WORD
    };
    json_open(out, "words", '{');
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        json_add_go_string(out, words[i].name, lab_text(words[i].text));
    json_close(out, '}');
    json_open(out, "properties", '[');
    for (enum lab_property i = 0; i < LAB_PROPERTIES; i++)
        scene_add_row(out,
                      LAB_LIST(lab_text(lab_properties[i].title), lab_text(lab_properties[i].definition)));
    json_close(out, ']');

    json_open(out, "summary", '[');
    for (enum lab_step i = 0; i < LAB_STEPS; i++) {
        struct lab_string rule = lab_printf("%s (%s)", lab_text(lab_steps[i].text), lab_steps[i].source);
        scene_add_row(out, LAB_LIST(lab_text(lab_steps[i].heading), rule.text));
    }
    json_close(out, ']');
}
