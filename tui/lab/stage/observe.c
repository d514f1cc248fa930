/* Copies the state of the simulated cluster into a frame (frame.h), for drawing and for conditions. */
#include "base/array.h"
#include "base/memory.h"
#include "tui/lab/stage/stage_internal.h"

#include <stdlib.h>
#include <sys/param.h>

/* ---- messages ---- */

static void describe_message(const struct stage *stage, const struct sim_packet *packet,
                             struct lab_message *shown)
{
    const struct stage_outcomes *outcomes = stage->options.outcomes;
    const struct stage_flight *flight = stage_flight(stage, packet->number);
    shown->number = packet->number;
    shown->from = (int)packet->from;
    shown->to = (int)packet->to;
    shown->sent_at = packet->sent_at;
    shown->type = packet->type;
    shown->behaviour = stage->options.behaviour;
    shown->receiver_term = stage->known[packet->to].term;
    stage->engine->describe(stage, packet, shown);

    shown->row = flight != NULL ? flight->row : STAGE_ROWS_MAX;
    shown->is_routine = flight != NULL && flight->is_routine;
    size_t place = packet->number % STAGE_OUTCOMES;
    if (outcomes != NULL && outcomes->items[place].timeline == outcomes->timeline &&
        outcomes->items[place].number == packet->number)
        shown->outcome = outcomes->items[place].outcome;
}

static int by_arrival(const void *left, const void *right)
{
    const struct lab_message *a = left, *b = right;
    if (a->arrives != b->arrives) return a->arrives < b->arrives ? -1 : 1;
    return (a->number > b->number) - (a->number < b->number);
}

static void observe_messages(const struct stage *stage, struct lab_frame *frame)
{
    const struct sim_network *network = stage->network;
    size_t count = sim_network_count(network);
    struct lab_message *all = mem_zalloc(count + 1, sizeof(*all));
    for (size_t i = 0; i < count; i++)
        describe_message(stage, sim_network_at(network, i, &all[i].arrives), &all[i]);
    qsort(all, count, sizeof(*all), by_arrival);
    frame->message_count = count;
    memcpy(frame->messages, all, lab_messages_shown(frame) * sizeof(*all));
    free(all);
}

/* ---- logs and links ---- */

uint64_t stage_hidden_entries(const struct stage *stage)
{
    const struct stage_options *options = &stage->options;
    if (options->behaviour == LAB_PAPER) return 0;
    return options->log == LAB_LOG_FULL ? 0 : options->members - (options->log == LAB_LOG_PAPER);
}

static void mark_committed(const struct stage *stage, struct lab_frame *frame)
{
    bool counts_copies = frame->is_checked && !frame->settings.is_without_raft;
    frame->committed = MAX(stage->committed, counts_copies ? safety_last_committed(stage->safety) : 0);
    for (uint64_t k = 0; k < LAB_ENTRIES_MAX; k++) {
        uint64_t index = frame->first_entry + k;
        uint64_t term = index <= stage->committed ? stage->committed_entries[index % LAB_OLDER_MAX].term : 0;
        for (size_t i = 0; i < frame->members; i++) {
            struct lab_entry *entry = &frame->member[i].entries[k];
            if (entry->term == 0) continue;
            entry->is_known_committed = entry->term == term || index <= frame->member[i].commit;
            entry->is_committed = entry->is_known_committed ||
                                  (counts_copies && safety_is_committed(stage->safety, index, entry->term));
        }
    }
}

static void observe_older_committed_entries(const struct stage *stage, struct lab_frame *frame)
{
    uint64_t end = frame->first_entry;
    for (size_t i = 0; i < frame->members; i++)
        if (frame->member[i].first > end) end = frame->member[i].first;
    for (uint64_t index = stage->committed;
         index > stage_hidden_entries(stage) && index + LAB_OLDER_MAX > stage->committed; index--)
        if (index < end) frame->older[frame->older_count++] = stage->committed_entries[index % LAB_OLDER_MAX];
}

/* Fills member->earlier with the index at which each term begins, for the part of the log before the frame's
 * first entry. Call this after renumber(). */
static void observe_earlier_terms(const struct stage *stage, size_t number, struct lab_frame *frame)
{
    struct lab_member *member = &frame->member[number];
    if (frame->first_entry <= 1) return;
    if (frame->behaviour == LAB_ETCD && !stage->engine->member(stage, number).is_up) return;

    uint64_t index = member->last < frame->first_entry ? member->last : frame->first_entry - 1;
    for (size_t count = 0; index > 0 && index >= member->first; index--) {
        uint64_t term = stage->engine->term_at(stage, number, index + stage_hidden_entries(stage));
        if (count == 0 || member->earlier[count - 1].term != term) count++;
        if (count > LAB_EARLIER_MAX) return;
        member->earlier[count - 1].first = index;
        member->earlier[count - 1].term = term;
    }
}

static void observe_links(const struct stage *stage, struct lab_frame *frame)
{
    struct sim_network *network = stage->network;
    for (size_t from = 0; from < LAB_MEMBERS_MAX; from++)
        for (size_t to = 0; to < LAB_MEMBERS_MAX; to++) {
            if (from == to) continue;
            frame->cut[from][to] = sim_network_link(network, from, to)->cut;
            frame->has_slow_link |= sim_network_link(network, from, to)->delay > stage->latency;
            frame->has_fast_link |= sim_network_link(network, from, to)->delay < stage->latency;
        }
}

/* ---- safety properties ---- */

static void observe_properties(const struct stage *stage, struct lab_frame *frame)
{
    static const enum lab_property about_terms[] = {LAB_ELECTION_SAFETY, LAB_APPEND_ONLY, LAB_LOG_MATCHING,
                                                    LAB_COMPLETENESS};
    memcpy(frame->violations, safety_violations(stage->safety), sizeof(frame->violations));
    for (size_t i = 0; i < ARRAY_COUNT(about_terms) && frame->settings.is_without_raft; i++)
        frame->violations[about_terms[i]] = (struct lab_violation){.doubt = LAB_DOUBT_NO_RAFT};
}

/* ---- renumbering, so that the first visible entry has index 1 ---- */

static void subtract_hidden(uint64_t *index, uint64_t hidden)
{
    *index = *index > hidden ? *index - hidden : 0;
}

static void renumber_message(struct lab_message *message, uint64_t hidden)
{
    uint64_t last = message->index + message->entries;
    subtract_hidden(&last, hidden);
    subtract_hidden(&message->index, hidden);
    subtract_hidden(&message->commit, hidden);
    subtract_hidden(&message->outcome.index, hidden);
    if (message->type == RAFT_APP) message->entries = last - message->index;
    if (message->outcome.verdict == LAB_APPENDS && message->index == 0)
        message->outcome.verdict = LAB_APPENDS_FIRST;
}

static void renumber(struct lab_frame *frame, uint64_t hidden)
{
    subtract_hidden(&frame->first_entry, hidden);
    subtract_hidden(&frame->committed, hidden);
    subtract_hidden(&frame->known_committed, hidden);
    for (size_t i = 0; i < frame->members; i++) {
        struct lab_member *member = &frame->member[i];
        uint64_t *indexes[] = {&member->first, &member->last, &member->commit, &member->applied,
                               &member->stored};
        for (size_t k = 0; k < ARRAY_COUNT(indexes); k++) subtract_hidden(indexes[k], hidden);
        for (size_t k = 0; k < frame->members; k++) {
            subtract_hidden(&member->progress[k].match, hidden);
            subtract_hidden(&member->progress[k].next, hidden);
        }
    }
    for (size_t i = 0; i < lab_messages_shown(frame); i++) renumber_message(&frame->messages[i], hidden);
    for (size_t i = 0; i < frame->note_count; i++) subtract_hidden(&frame->notes[i].index, hidden);
    for (size_t i = 0; i < LAB_PROPERTIES; i++) subtract_hidden(&frame->violations[i].index, hidden);
}

struct lab_note stage_note_at(const struct stage *stage, uint64_t number)
{
    const struct lab_note *kept = lab_notes_at(&stage->notes, number);
    struct lab_note note = kept != NULL ? *kept : (struct lab_note){.kind = LAB_NOTE_NONE};
    subtract_hidden(&note.index, stage_hidden_entries(stage));
    return note;
}

void stage_observe(const struct stage *stage, struct lab_frame *frame)
{
    size_t calls = lab_has(stage->options.quirks, LAB_QUIRK_SHORT_SIGHT) ? 3 : LAB_CALLS_MAX;
    *frame = (struct lab_frame){
        .now = stage->engine->now(stage),
        .event = stage->engine->event(stage),
        .seed = stage->options.seed,
        .members = stage->engine->members(stage),
        .pre_vote = stage->options.pre_vote,
        .check_quorum = stage->options.check_quorum,
        .holds_timers = stage->options.holds_timers,
        .one_by_one = stage->options.one_by_one,
        .snapshot_count = stage->options.snapshot_count,
        .quirks = stage->options.quirks,
        .log = stage->options.log,
        .rules_off = stage->hooks.rules_off,
        .was_corrupted = stage->may_commit_twice,
        .is_checked = stage->safety != NULL,
        .call_count = stage->call_count < calls ? stage->call_count : calls,
        .tally = stage->tally,
        .known_committed = stage->committed,
        .last_event = stage->last_event,
        .mistake = stage->mistake,
        .behaviour = stage->options.behaviour,
        .fired = stage->fired.steps,
        .fired_by = stage->fired.member,
    };

    stage->engine->observe(stage, frame);
    mark_committed(stage, frame);
    observe_older_committed_entries(stage, frame);
    observe_links(stage, frame);
    observe_messages(stage, frame);
    lab_notes_show(&stage->notes, frame);
    for (size_t i = 0; i < frame->call_count; i++)
        frame->calls[i] = stage->shown_calls[(stage->call_count - 1 - i) % LAB_CALLS_MAX];
    if (frame->is_checked) observe_properties(stage, frame);

    renumber(frame, stage_hidden_entries(stage));
    for (size_t i = 0; i < frame->members; i++) observe_earlier_terms(stage, i, frame);
}
