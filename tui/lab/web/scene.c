#include "tui/lab/web/scene.h"

#include "base/duration.h"
#include "base/text.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/figure2.h"
#include "tui/lab/frame/modes.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/session/command.h"
#include "tui/lab/web/menu.h"

#include <inttypes.h>

enum { NOTES_RECORDED = 8, OWN_VARIABLES = 4 };

struct writer {
    struct controller *controller;
    scene_share *share;
    void *context;
    struct buf *out;
    struct buf part, text; /* the JSON object and the string that are being built */
};

void scene_add_string(struct buf *out, const char *name, const char *text)
{
    if (name != NULL) buf_printf(out, "\"%s\":", name);
    text_json_quote(out, bytes_from_string(text), true);
    buf_append_byte(out, ',');
}

void scene_take_string(struct buf *out, const char *name, struct buf *text)
{
    scene_add_string(out, name, buf_string(text));
    buf_clear(text);
}

void scene_end(struct buf *out, char bracket)
{
    if (out->size > 0 && out->data[out->size - 1] == ',') out->size--;
    buf_printf(out, "%c,", bracket);
}

static void end_part(struct writer *writer)
{
    scene_end(&writer->part, '}');
    if (writer->share != NULL)
        writer->share(writer->context, buf_string(&writer->part), writer->out);
    else
        buf_append_bytes(writer->out, buf_bytes(&writer->part));
    writer->part.size = 1; /* its opening brace */
}

static const char *look_of(const struct lab_member *member)
{
    if (member->life != LAB_UP) return member->life == LAB_FROZEN ? "frozen" : "down";
    return member->role == RAFT_LEADER ? "leader" : member->role == RAFT_FOLLOWER ? "follower" : "candidate";
}

static const char *look_of_entry(const struct lab_frame *frame, size_t number, uint64_t index)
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

static void add_pair(struct buf *out, const char *first, const char *second)
{
    buf_append_byte(out, '[');
    scene_add_string(out, NULL, first);
    scene_add_string(out, NULL, second);
    scene_end(out, ']');
}

static void write_member(struct writer *writer, const struct lab_frame *frame, size_t number)
{
    const struct lab_member *member = &frame->member[number];
    struct buf *out = &writer->part;
    scene_add_string(out, "look", look_of(member));
    scene_add_string(out, "role", lab_role_name(member));
    lab_say(&writer->text, SAY_TERM, LAB_NUMBER(member->term));
    scene_take_string(&writer->part, "termText", &writer->text);
    for (size_t i = 0; i < 2 && member->keys[i].key[0] != 0; i++)
        buf_printf(&writer->text, "%s=%s ", member->keys[i].key, member->keys[i].value);
    scene_take_string(&writer->part, "keys", &writer->text);
    buf_printf(out,
               "\"term\":%" PRIu64 ",\"commit\":%" PRIu64 ",\"vote\":%d,\"first\":%" PRIu64
               ",\"last\":%" PRIu64 ",\"from\":%" PRIu64 ",\"votes\":[",
               member->term, member->commit, member->vote, member->first, member->last, frame->first_entry);
    for (size_t i = 0; i < frame->members; i++)
        if (lab_counts_vote(frame, member, i))
            buf_printf(out, "%d,",
                       member->votes[i] == RAFT_VOTE_YES  ? 1
                       : member->votes[i] == RAFT_VOTE_NO ? -1
                                                          : 0);
    scene_end(out, ']');
    buf_append_string(out, "\"cut\":[");
    for (size_t i = 0; i < frame->members; i++)
        if (frame->cut[number][i]) buf_printf(out, "%zu,", i);
    scene_end(out, ']');
    buf_append_string(out, "\"log\":[");
    for (size_t i = 0; i < LAB_ENTRIES_MAX && frame->first_entry + i <= member->last; i++) {
        buf_printf(out, "[%" PRIu64 ",", member->entries[i].term);
        scene_add_string(out, NULL, member->entries[i].text);
        scene_add_string(out, NULL, look_of_entry(frame, number, frame->first_entry + i));
        scene_end(out, ']');
    }
    scene_end(out, ']');

    struct lab_field fields[LAB_FIELDS_MAX];
    size_t count = lab_member_fields(frame, number, fields);
    buf_append_string(out, "\"variables\":[");
    for (size_t i = 0; i < OWN_VARIABLES; i++) scene_add_string(out, NULL, i < count ? fields[i].value : "");
    scene_end(out, ']');
    end_part(writer);
}

static void write_message(struct writer *writer, const struct lab_message *message)
{
    buf_printf(&writer->part,
               "\"number\":%" PRIu64
               ",\"from\":%d,\"to\":%d,\"sent\":%.2f,\"arrives\":%.2f,\"routine\":%d,\"no\":%d,\"reply\":%d,",
               message->number, message->from, message->to, (double)message->sent_at / 1e6,
               (double)message->arrives / 1e6, message->is_routine, message->reject,
               raft_message_type_is_response(message->type));
    lab_message_word(message, &writer->text);
    scene_take_string(&writer->part, "word", &writer->text);
    lab_message_heading(message, "→", &writer->text);
    scene_take_string(&writer->part, "heading", &writer->text);
    lab_explain(message, &writer->text);
    scene_take_string(&writer->part, "why", &writer->text);
    lab_message_name(message, "→", &writer->text);
    scene_take_string(&writer->part, "name", &writer->text);

    struct lab_field fields[LAB_FIELDS_MAX];
    size_t count = lab_message_fields(message, fields);
    buf_append_string(&writer->part, "\"fields\":[");
    for (size_t i = 0; i < count; i++) add_pair(&writer->part, fields[i].name, fields[i].value);
    scene_end(&writer->part, ']');
    end_part(writer);
}

/* Writes the behaviour, the rules that have fired, and the leader's nextIndex and matchIndex for each member. */
static void write_figure_2(struct writer *writer, const struct lab_frame *frame)
{
    struct buf *out = &writer->part;
    lab_say(&writer->text, SAY_MENU_BEHAVIOUR, lab_behaviour_name(frame));
    scene_take_string(out, "behaviour", &writer->text);
    buf_printf(out, "\"committed\":%" PRIu64 ",\"longestTimeout\":%g,\"hasRoles\":%d,", frame->committed,
               (double)lab_longest_timeout(frame) / 1e6, !frame->settings.is_without_raft);

    scene_add_string(out, "firedBy", lab_name(frame->fired_by));
    buf_append_string(out, "\"fired\":[");
    for (unsigned i = 0; i < LAB_STEPS; i++)
        if ((frame->fired >> i & 1) != 0) buf_printf(out, "%u,", i);
    scene_end(out, ']');

    int leader = condition_newest_leader(frame);
    buf_append_string(out, "\"progress\":[");
    for (size_t i = 0; leader != LAB_NOBODY && i < frame->members; i++) {
        uint64_t match = frame->member[leader].progress[i].match,
                 next = frame->member[leader].progress[i].next;
        if ((int)i != leader && next > 0)
            buf_printf(out, "[%" PRIu64 ",%" PRIu64 "],", next, match);
        else
            buf_append_string(out, "null,");
    }
    scene_end(out, ']');
}

/* Writes each mode with the command that undoes it, and whether that restarts the run. A lesson offers no undo. */
static void write_modes(struct writer *writer, const struct lab_frame *frame)
{
    struct lab_modes modes;
    lab_find_modes(frame, &modes);

    buf_append_string(&writer->part, "\"modes\":[");
    for (size_t i = 0; i < modes.count; i++) {
        const struct lab_command *undo = NULL;
        if (controller_page_open(writer->controller) == NULL)
            error_free(lab_command_find(modes.items[i].undo, &undo));

        buf_append_byte(&writer->part, '[');
        scene_add_string(&writer->part, NULL, modes.items[i].text);
        if (undo != NULL) {
            scene_add_string(&writer->part, NULL, modes.items[i].undo);
            buf_printf(&writer->part, "%d,", undo->kind == LAB_SETUP);
        }
        scene_end(&writer->part, ']');
    }
    scene_end(&writer->part, ']');
}

/* Writes the clients, the properties and the last events. */
static void write_rest(struct writer *writer, const struct lab_frame *frame)
{
    struct buf *out = &writer->part;
    buf_append_string(out, "\"calls\":[");
    for (size_t i = 0; i < frame->call_count && i < 2; i++) {
        const struct lab_call *call = &frame->calls[i];
        buf_printf(out, "{\"member\":%d,", call->member);
        lab_call_request(call, &writer->text);
        scene_take_string(out, "asked", &writer->text);
        scene_add_string(out, "look",
                         call->state == LAB_CALL_WAITS    ? "waits"
                         : call->state < LAB_CALL_TIMEOUT ? "good"
                                                          : "bad");
        lab_call_answer(call, &writer->text);
        scene_take_string(&writer->part, "answer", &writer->text);
        scene_end(out, '}');
    }
    scene_end(out, ']');
    buf_append_string(out, "\"broken\":[");
    for (enum lab_property i = 0; i < LAB_PROPERTIES && frame->is_checked; i++) {
        if (frame->violations[i].is_broken) lab_violation_text(frame, i, &writer->text);
        scene_take_string(&writer->part, NULL, &writer->text);
    }
    scene_end(out, ']');
    write_modes(writer, frame);
    write_figure_2(writer, frame);
    buf_append_string(out, "\"notes\":[");
    size_t most = writer->share != NULL ? NOTES_RECORDED : LAB_NOTES_MAX; /* to keep recordings small */
    for (size_t i = 0; i < frame->note_count && i < most && frame->notes[i].event > 0; i++) {
        struct lab_note note = frame->notes[i];
        if (note.kind == LAB_NOTE_ACTION && strcmp(note.text, "begin") == 0)
            continue; /* `begin` changes nothing in the cluster */
        if (note.kind == LAB_NOTE_ACTION && lab_spoken() != LAB_ENGLISH)
            menu_translate_action(note.text, sizeof(note.text));
        buf_printf(out, "[%.2f,", (double)note.at / 1e6);
        lab_note_text(frame, &note, &writer->text);
        scene_take_string(out, NULL, &writer->text);
        scene_end(out, ']');
    }
    scene_end(out, ']');
    end_part(writer);
}

/* Writes the title and the lesson's texts. The choices of a question are separate, because they become buttons. */
static void write_page(struct writer *writer, const struct lab_picture *picture)
{
    const struct lesson_page *page = controller_page_open(writer->controller);
    enum controller_lesson state = controller_lesson(writer->controller);
    bool offers = controller_offers_choices(writer->controller);
    struct buf *out = &writer->part;
    scene_add_string(out, "title", picture->title);
    buf_printf(out, "\"waits\":%d,\"heartbeats\":%d,\"texts\":[",
               page != NULL && state != CONTROLLER_PLAYS_SCENE, picture->shows_heartbeats);
    for (size_t i = 0; i + offers < picture->panel_count; i++) {
        enum style style = picture->panel[i].style;
        buf_append_byte(out, '[');
        scene_add_string(out, NULL,
                         style == STYLE_ACCENT    ? "ask"
                         : style == STYLE_WARNING ? "task"
                         : style == STYLE_BAD     ? "bad"
                         : style == STYLE_GOOD    ? "good"
                                                  : "");
        scene_add_string(out, NULL, picture->panel[i].text);
        scene_end(out, ']');
    }
    if (picture->aside != NULL) add_pair(out, "dim", picture->aside);
    scene_end(out, ']');

    buf_printf(out, "\"isLarge\":%d,\"hasLetters\":%d,\"parts\":[", picture->is_large, picture->has_letters);
    for (enum lab_part i = 0; i < LAB_PARTS; i++)
        if ((picture->pointed >> i & 1) != 0) scene_add_string(out, NULL, lab_part_value(i).name + 1);
    scene_end(out, ']');

    buf_printf(out, "\"isTask\":%d,\"hasVerdict\":%d,\"right\":%zu,\"choices\":[",
               state == CONTROLLER_WAITS_FOR_TASK, controller_shows_verdict(writer->controller),
               offers ? page->right - 1 : 0);
    for (size_t i = 0; offers && i < page->choices.count; i++) {
        controller_phrase(writer->controller, &page->choices.items[i], &writer->text);
        scene_take_string(&writer->part, NULL, &writer->text);
    }
    scene_end(out, ']');
    end_part(writer);
}

void scene_write(struct controller *controller, scene_share *share, void *context, struct buf *out)
{
    struct writer writer = {.controller = controller, .share = share, .context = context, .out = out};
    struct lab_picture picture;
    controller_picture(controller, &picture);
    const struct lab_frame *frame = picture.frame;
    buf_append_byte(&writer.part, '{');
    write_page(&writer, &picture);
    write_rest(&writer, frame);
    buf_append_byte(out, '[');
    for (size_t i = 0; i < frame->members; i++) write_member(&writer, frame, i);
    scene_end(out, ']');
    buf_append_byte(out, '[');
    for (size_t i = 0; i < lab_messages_shown(frame); i++) write_message(&writer, &frame->messages[i]);
    scene_end(out, ']');
    buf_append_byte(out, '[');
    for (size_t i = 0; i < frame->members; i++)
        buf_printf(out, "%" PRId64 ",", lab_time_left(frame, &frame->member[i]) / MILLISECOND);
    scene_end(out, ']');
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
    buf_append_string(out, "\"words\":{");
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        scene_add_string(out, words[i].name, lab_text(words[i].text));
    scene_end(out, '}');
    buf_append_string(out, "\"properties\":[");
    for (enum lab_property i = 0; i < LAB_PROPERTIES; i++)
        add_pair(out, lab_property_title(i), lab_property_text(i));
    scene_end(out, ']');

    buf_append_string(out, "\"summary\":[");
    for (enum lab_step i = 0; i < LAB_STEPS; i++) {
        struct buf text = {0};
        buf_printf(&text, "%s (%s)", lab_step_text(i), lab_step_source(i));
        add_pair(out, lab_step_heading(i), buf_string(&text));
        buf_deinit(&text);
    }
    scene_end(out, ']');
}
