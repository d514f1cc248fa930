/* Compares the cluster with its state before the last event or action, and records each change as a note. */
#include "tui/lab/frame/narration.h"
#include "tui/lab/frame/state_analysis.h"
#include "tui/lab/frame/tally.h"
#include "tui/lab/stage/stage_internal.h"

#include <stdio.h>
#include <sys/param.h>

/* ---- notes ---- */

struct lab_note *stage_note(struct stage *stage, enum lab_note_kind kind, size_t member)
{
    stage->is_notable |= kind != LAB_NOTE_NO_VOTE;
    return lab_notes_add(&stage->notes, (struct lab_note){
                                            .at = stage->engine->now(stage),
                                            .event = stage->engine->event(stage),
                                            .kind = kind,
                                            .member = (int)member,
                                            .peer = LAB_NOBODY,
                                        });
}

uint64_t stage_note_count(const struct stage *stage)
{
    return stage->notes.count;
}

void stage_note_action(struct stage *stage, const char *text, uint64_t notes_before)
{
    struct lab_note *note = stage_note(stage, LAB_NOTE_ACTION, 0);
    snprintf(note->text, sizeof(note->text), "%s", text);
    note->delay = stage->action_delay;
    stage->action_delay = 0;

    lab_notes_move_back(&stage->notes, notes_before);
    lab_tally_count(&stage->tally, text);
    stage->highlight_ends = -1; /* the action's effects begin a new highlight */
}

void stage_note_mistake(struct stage *stage, size_t member, enum lab_rule rule, const char *variables)
{
    struct lab_note *note = stage_note(stage, LAB_NOTE_MISTAKE, member);
    note->rule = rule;
    snprintf(note->text, sizeof(note->text), "%s", variables);
    stage->mistake = *note;

    /* Move the note in front of the violations that the same event has caused, so that the cause is listed
     * first. */
    uint64_t place = stage->notes.count - 1;
    for (const struct lab_note *before; (before = lab_notes_at(&stage->notes, place - 1)) != NULL; place--)
        if (before->kind != LAB_NOTE_BROKEN || before->event != stage->mistake.event) break;
    lab_notes_move_back(&stage->notes, place);
}

void stage_note_text(struct stage *stage, const char *text)
{
    snprintf(stage_note(stage, LAB_NOTE_TOLD, 0)->text, LAB_ANSWER, "%s", text);
}

void stage_note_arrival(struct stage *stage, enum lab_note_kind kind, int from, int to,
                        enum raft_message_type type)
{
    stage->last_event = (struct lab_note){.at = stage_now(stage),
                                          .event = stage_event(stage),
                                          .kind = kind,
                                          .member = to,
                                          .peer = from,
                                          .type = type};
    stage->has_delivered = true;
}

void stage_note_refusal(struct stage *stage, int from, int to, enum raft_message_type type, uint64_t term)
{
    bool asks_for_vote = type == RAFT_VOTE || type == RAFT_PRE_VOTE;
    if (!asks_for_vote || lab_refusal_reason(stage->outcome.verdict) == SAY_NOTHING) return;

    struct lab_note *note = stage_note(stage, LAB_NOTE_NO_VOTE, (size_t)to);
    note->peer = from;
    note->type = type;
    note->term = term;
    note->verdict = stage->outcome.verdict;
    note->other = stage->outcome.other;
}

void stage_note_steps(struct stage *stage, int member, unsigned steps)
{
    stage->firing = (struct stage_steps){member, steps};
}

/* ---- members ---- */

static bool is_without_raft(const struct stage *stage)
{
    return stage->paper != NULL && stage_settings(stage).is_without_raft;
}

static void check_safety(struct stage *stage, size_t member, uint64_t typed_term, uint64_t commit_term)
{
    const struct safety_source source = {.stage = stage,
                                         .term_at = stage->engine->term_at,
                                         .checksum_at = stage->engine->checksum_at,
                                         .keeps_committed = stage->paper == NULL,
                                         .has_terms = !is_without_raft(stage),
                                         .typed_term = typed_term,
                                         .commit_term = commit_term};
    safety_check_member(stage->safety, (int)member, &stage->known[member], &source);
}

static void keep_committed(struct stage *stage, size_t member, uint64_t commit)
{
    while (stage->committed < commit) {
        uint64_t index = ++stage->committed;
        stage->committed_entries[index % LAB_OLDER_MAX] = stage->engine->entry_at(stage, member, index);
    }
}

/* Returns the latest term in which the entry at the member's commit index can have been committed, for a
 * state that the user has typed in. A leader commits through an entry of its own term, and that entry stays
 * in the logs that have the committed entry. */
static uint64_t latest_commit_term(const struct stage *stage, size_t member)
{
    uint64_t index = stage->known[member].commit, latest = 0;
    for (size_t i = 0; i < stage->engine->members(stage); i++)
        if (stage->engine->term_at(stage, i, index) == stage->engine->term_at(stage, member, index))
            latest = MAX(latest, stage->known[i].last_term);
    return MIN(latest, stage->known[member].term);
}

void stage_reset_baseline(struct stage *stage, bool is_all_typed)
{
    stage->committed = 0;
    stage->noted_violations = stage->fired.steps = 0;

    uint64_t newest = 0;
    for (size_t i = 0; i < stage->engine->members(stage); i++) {
        const struct stage_member state = stage->known[i] = stage->engine->member(stage, i);
        newest = MAX(newest, state.role == RAFT_LEADER ? state.term : state.last_term);
    }
    for (size_t i = 0; i < stage->engine->members(stage); i++) {
        check_safety(stage, i, is_all_typed ? newest : 0, latest_commit_term(stage, i));
        keep_committed(stage, i, stage->known[i].commit);
    }

    struct lab_frame frame;
    stage_observe(stage, &frame);
    struct lab_safe safe = lab_safe_entries(&frame);
    for (size_t i = 0; i < frame.members; i++)
        safety_accept_typed(stage->safety, (int)i, frame.member[i].term, safe.up_to[i]);

    for (unsigned i = 0; i < LAB_PROPERTIES; i++)
        stage->noted_violations |= (unsigned)safety_violations(stage->safety)[i].is_broken << i;
}

static void compare_role(struct stage *stage, size_t member, const struct stage_member *before,
                         const struct stage_member *now)
{
    static const enum lab_note_kind kinds[] = {
        [RAFT_FOLLOWER] = LAB_NOTE_FOLLOWER,
        [RAFT_CANDIDATE] = LAB_NOTE_CANDIDATE,
        [RAFT_LEADER] = LAB_NOTE_LEADER,
        [RAFT_PRE_CANDIDATE] = LAB_NOTE_PRE_CANDIDATE,
    };
    enum raft_role role = now->role;
    bool runs_again = role == RAFT_CANDIDATE && now->term != before->term;
    bool is_deposed = before->role == RAFT_LEADER && role != RAFT_LEADER;
    if (role != before->role || runs_again)
        stage_note(stage, is_deposed ? LAB_NOTE_DEPOSED : kinds[role], member)->term = now->term;
    if (runs_again && stage->paper == NULL) stage_note_steps(stage, (int)member, 1u << LAB_STEP_CAMPAIGN);

    if (now->vote == LAB_NOBODY || now->vote == (int)member ||
        (now->vote == before->vote && now->term == before->term))
        return;
    struct lab_note *note = stage_note(stage, LAB_NOTE_VOTE, member);
    note->peer = now->vote;
    note->term = now->term;
}

/* Updates stage->known for the member, and notes what has changed. Returns whether any change is visible. */
static bool compare_member(struct stage *stage, size_t member)
{
    struct stage_member *known = &stage->known[member], before = *known;
    *known = stage->engine->member(stage, member);
    if (!known->is_up) {
        *known = (struct stage_member){.is_up = false};
        if (stage->safety != NULL) safety_member_down(stage->safety, (int)member);
        return before.is_up;
    }

    bool is_notable = known->role != before.role || known->term != before.term ||
                      known->vote != before.vote || known->last != before.last ||
                      known->last_term != before.last_term || known->commit != before.commit;
    bool has_changed = is_notable || known->stored != before.stored || known->applied != before.applied;
    /* Detect replaced entries by the rule that fired, because the log's last index and term may be
     * unchanged. */
    bool has_replaced =
        stage->firing.member == (int)member && lab_has(stage->firing.steps, LAB_STEP_TRUNCATE);
    if ((has_changed || has_replaced) && stage->safety != NULL) check_safety(stage, member, 0, known->term);
    if (!before.is_up) return true;

    stage->is_notable = stage->is_notable || is_notable;
    if (known->is_joint != before.is_joint)
        stage_note(stage, known->is_joint ? LAB_NOTE_JOINT : LAB_NOTE_LEFT_JOINT, member);
    compare_role(stage, member, &before, known);
    bool keeps_last_entry = before.last < known->first ||
                            (before.last <= known->last &&
                             stage->engine->term_at(stage, member, before.last) == before.last_term);
    if (!keeps_last_entry && lab_has(stage->outcome.rules_missed, LAB_RULE_KEEP_ENTRIES))
        stage_note(stage, LAB_NOTE_TRUNCATED, member)->index = known->last + 1;
    else if (!keeps_last_entry && stage->outcome.verdict != LAB_INSTALLS)
        stage_note(stage, LAB_NOTE_CUT_LOG, member)->index = before.last;
    if (is_without_raft(stage)) return has_changed;

    if (known->commit > stage->committed) {
        keep_committed(stage, member, known->commit);
        bool is_hidden = stage->paper == NULL && stage->options.log != LAB_LOG_FULL &&
                         stage->committed <= stage->options.members;
        if (!is_hidden) stage_note(stage, LAB_NOTE_COMMIT, member)->index = stage->committed;
    } else if (known->role == RAFT_LEADER && known->commit > before.commit && stage->may_commit_twice) {
        stage_note(stage, LAB_NOTE_COMMIT, member)->index = known->commit;
    }
    return has_changed;
}

static void note_violations(struct stage *stage)
{
    for (unsigned i = 0; i < LAB_PROPERTIES && stage->safety != NULL; i++) {
        const struct lab_violation *violation = &safety_violations(stage->safety)[i];
        if (!violation->is_broken || (stage->noted_violations >> i & 1) != 0) continue;
        stage->noted_violations |= 1u << i;
        stage_note(stage, LAB_NOTE_BROKEN, (size_t)violation->member)->property = (enum lab_property)i;
    }
}

/* ---- messages in flight ---- */

bool stage_is_in_flight(const struct stage *stage, uint64_t number)
{
    for (size_t i = 0; i < sim_network_count(stage->network); i++)
        if (sim_network_at(stage->network, i, NULL)->number == number) return true;
    return false;
}

const struct stage_flight *stage_flight(const struct stage *stage, uint64_t number)
{
    for (size_t i = 0; i < stage->flight_count; i++)
        if (stage->flights[i].number == number) return &stage->flights[i];
    return NULL;
}

static void record_arrival(struct stage *stage, const struct stage_flight *flight)
{
    struct stage_outcomes *outcomes = stage->options.outcomes;
    if (!flight->is_routine) stage->is_notable = stage->has_arrival = true;
    if (outcomes == NULL) return;
    size_t place = flight->number % STAGE_OUTCOMES;
    outcomes->items[place].timeline = outcomes->timeline;
    outcomes->items[place].number = flight->number;
    outcomes->items[place].outcome = stage->outcome;
}

static int find_free_row(const struct stage *stage, size_t left, size_t right)
{
    for (int row = 0; row < STAGE_ROWS_MAX; row++) {
        bool is_free = true;
        for (size_t i = 0; i < stage->flight_count && is_free; i++) {
            const struct stage_flight *other = &stage->flights[i];
            is_free = other->row != row || other->right <= left || right <= other->left;
        }
        if (is_free) return row;
    }
    return STAGE_ROWS_MAX;
}

/* Returns the lowest-numbered message that is not tracked in stage->flights yet, or NULL. */
static const struct sim_packet *next_untracked_packet(const struct stage *stage,
                                                      const struct sim_network *network)
{
    const struct sim_packet *next = NULL;
    for (size_t i = 0; i < sim_network_count(network); i++) {
        const struct sim_packet *packet = sim_network_at(network, i, NULL);
        if (packet->number > stage->newest_flight && (next == NULL || packet->number < next->number))
            next = packet;
    }
    return next;
}

static bool compare_messages(struct stage *stage)
{
    const struct sim_network *network = stage->network;
    size_t kept = 0;
    for (size_t i = 0; i < stage->flight_count; i++) {
        if (stage_is_in_flight(stage, stage->flights[i].number))
            stage->flights[kept++] = stage->flights[i];
        else
            record_arrival(stage, &stage->flights[i]);
    }
    bool is_new = kept != stage->flight_count;
    stage->flight_count = kept;

    const struct sim_packet *packet;
    while ((packet = next_untracked_packet(stage, network)) != NULL) {
        is_new = true;
        stage->newest_flight = packet->number;
        if (packet->type == RAFT_SNAP && !stage->engine->is_routine(stage, packet))
            stage_note(stage, LAB_NOTE_SNAPSHOT, packet->from)->peer = (int)packet->to;
        if (stage->flight_count == STAGE_FLIGHTS_MAX) continue;
        size_t left = packet->from < packet->to ? packet->from : packet->to;
        size_t right = packet->from < packet->to ? packet->to : packet->from;
        const struct stage_flight flight = {.number = packet->number,
                                            .left = left,
                                            .right = right,
                                            .row = find_free_row(stage, left, right),
                                            .is_routine = stage->engine->is_routine(stage, packet)};
        stage->flights[stage->flight_count++] = flight;
        stage->is_notable = stage->is_notable || !flight.is_routine;
    }
    return is_new;
}

bool stage_detect_changes(struct stage *stage)
{
    bool is_new = stage->answers.count > 0;
    for (size_t i = 0; i < stage->engine->members(stage); i++)
        if (compare_member(stage, i)) is_new = true;

    const struct lab_note *answer;
    for (size_t i = 0; (answer = lab_notes_at(&stage->answers, i)) != NULL; i++) {
        struct lab_note *note = stage_note(stage, answer->kind, (size_t)answer->member);
        memcpy(note->text, answer->text, LAB_ANSWER);
        note->call = answer->call;
        note->index = answer->index;
    }
    lab_notes_deinit(&stage->answers);

    unsigned noted = stage->noted_violations;
    note_violations(stage);
    return compare_messages(stage) || is_new || noted != stage->noted_violations;
}
