#include "tests/unit/figure2_checker.h"

/* What one server must do in this step. */
struct duty {
    int id, servers;
    struct lab_member state;
    bool resets_timer;
    bool replies, says_yes;
    bool calls[LAB_MEMBERS_MAX]; /* with RequestVote as a candidate, with AppendEntries as a leader */
};

static uint64_t term_at(const struct lab_member *state, uint64_t index)
{
    return index == 0 || index > state->last ? 0 : state->entries[index - 1].term;
}

static void call_all(struct duty *duty)
{
    for (int i = 0; i < duty->servers; i++) duty->calls[i] = i != duty->id;
}

/* ---- the figure ---- */

static bool request_vote(struct duty *duty, const struct lab_message *call)
{
    struct lab_member *state = &duty->state;
    if (call->term < state->term) return false;
    if (state->vote != LAB_NOBODY && state->vote != call->from) return false;
    if (call->log_term < term_at(state, state->last)) return false;
    if (call->log_term == term_at(state, state->last) && call->index < state->last) return false;

    state->vote = call->from;
    duty->resets_timer = true;
    return true;
}

static bool append_entries(struct duty *duty, const struct lab_message *call)
{
    struct lab_member *state = &duty->state;
    uint64_t end = call->index + call->entries;
    if (call->term < state->term) return false;
    if (state->role == RAFT_CANDIDATE) state->role = RAFT_FOLLOWER;
    duty->resets_timer = true;
    if (call->index > state->last || term_at(state, call->index) != call->log_term) return false;

    for (uint64_t i = call->index; i < end && i < state->last; i++)
        if (state->entries[i].term != call->terms[i - call->index]) state->last = i;
    for (; state->last < end; state->last++)
        state->entries[state->last].term = call->terms[state->last - call->index];
    while (state->commit < call->commit && state->commit < end) state->commit++;
    return true;
}

static void handle_reply(struct duty *duty, const struct lab_message *reply, struct figure2_request request)
{
    struct lab_member *state = &duty->state;
    uint64_t *next = &state->progress[reply->from].next, *match = &state->progress[reply->from].match;
    if (request.term != state->term) return;
    if (reply->type == RAFT_VOTE_RESP && !reply->reject) state->votes[reply->from] = RAFT_VOTE_YES;
    if (reply->type != RAFT_APP_RESP || state->role != RAFT_LEADER) return;

    uint64_t end = request.previous + request.entries;
    if (reply->reject && *next == request.previous + 1) {
        --*next;
        duty->calls[reply->from] = true;
    }
    if (!reply->reject && *match < end) *match = end;
    if (!reply->reject && *next <= end) {
        *next = end + 1;
        duty->calls[reply->from] = state->last >= *next;
    }
}

static void receive(struct duty *duty, const struct lab_message *message, struct figure2_request request)
{
    if (message->term > duty->state.term) {
        duty->resets_timer = duty->state.role == RAFT_LEADER; /* it has had no election timer */
        duty->state.term = message->term;
        duty->state.vote = LAB_NOBODY;
        duty->state.role = RAFT_FOLLOWER;
    }

    duty->replies = message->type == RAFT_VOTE || message->type == RAFT_APP;
    if (duty->replies)
        duty->says_yes =
            message->type == RAFT_VOTE ? request_vote(duty, message) : append_entries(duty, message);
    else
        handle_reply(duty, message, request);
}

static void time_out(struct duty *duty)
{
    call_all(duty);
    if (duty->state.role == RAFT_LEADER) return;

    duty->state.role = RAFT_CANDIDATE;
    duty->state.term++;
    duty->state.vote = duty->id;
    duty->resets_timer = true;
    for (int i = 0; i < duty->servers; i++)
        duty->state.votes[i] = i == duty->id ? RAFT_VOTE_YES : RAFT_VOTE_MISSING;
}

static void count_and_apply(struct duty *duty)
{
    struct lab_member *state = &duty->state;
    int votes = 0;
    for (int i = 0; i < duty->servers; i++) votes += state->votes[i] == RAFT_VOTE_YES;
    if (state->role == RAFT_CANDIDATE && votes > duty->servers / 2) {
        state->role = RAFT_LEADER;
        call_all(duty);
        for (int i = 0; i < duty->servers; i++) {
            state->progress[i].next = state->last + 1;
            state->progress[i].match = 0;
        }
    }

    for (uint64_t n = state->commit + 1; n <= state->last && state->role == RAFT_LEADER; n++) {
        int copies = 0;
        for (int i = 0; i < duty->servers; i++) copies += i == duty->id || state->progress[i].match >= n;
        if (copies > duty->servers / 2 && term_at(state, n) == state->term) state->commit = n;
    }
    while (state->applied < state->commit && state->applied < state->last) state->applied++;
}

/* ---- comparing ---- */

static const char *compare_state(const struct duty *duty, const struct lab_member *is)
{
    const struct lab_member *due = &duty->state;
    if (is->term != due->term) return "currentTerm";
    if (is->vote != due->vote) return "votedFor";
    if (is->role != due->role) return "role";
    for (uint64_t i = 1; i <= LAB_ENTRIES_MAX; i++)
        if (term_at(is, i) != term_at(due, i)) return "log";
    if (is->commit != due->commit) return "commitIndex";
    if (is->applied != due->applied) return "lastApplied";

    for (int i = 0; i < duty->servers; i++) {
        if (due->role == RAFT_CANDIDATE &&
            (is->votes[i] == RAFT_VOTE_YES) != (due->votes[i] == RAFT_VOTE_YES))
            return "votes";
        if (due->role != RAFT_LEADER || i == duty->id) continue;
        if (is->progress[i].next != due->progress[i].next) return "nextIndex";
        if (is->progress[i].match != due->progress[i].match) return "matchIndex";
    }
    return NULL;
}

static bool has_right_timer(const struct duty *duty, const struct lab_frame *before,
                            const struct lab_frame *after)
{
    const struct lab_member *is = &after->member[duty->id], *was = &before->member[duty->id];
    if (is->life != LAB_UP) return true;
    if (is->has_waited > is->waits) return false;
    if (is->role == RAFT_LEADER) return is->waits == after->settings.heartbeat;
    if (!duty->resets_timer)
        return is->waits == was->waits && is->has_waited - was->has_waited == after->now - before->now;
    return is->has_waited == 0 && is->waits >= after->settings.timeout_min &&
           is->waits <= after->settings.timeout_max;
}

static bool is_right_call(const struct lab_member *state, const struct lab_message *call)
{
    if (call->term != state->term || call->log_term != term_at(state, call->index)) return false;
    if (state->role == RAFT_CANDIDATE) return call->type == RAFT_VOTE && call->index == state->last;

    for (size_t i = 0; i < call->entries; i++)
        if (call->terms[i] != term_at(state, call->index + 1 + i)) return false;
    return call->type == RAFT_APP && call->index + 1 == state->progress[call->to].next &&
           call->commit == state->commit && (call->entries > 0) == (state->last > call->index);
}

static bool has_message(const struct lab_frame *frame, uint64_t number)
{
    for (size_t i = 0; i < frame->message_count; i++)
        if (frame->messages[i].number == number) return true;
    return false;
}

static const char *compare_messages(struct figure2_checker *checker, struct duty *duty,
                                    const struct lab_message *cause, const struct lab_frame *before,
                                    const struct lab_frame *after)
{
    for (const struct lab_message *sent = after->messages; sent < after->messages + after->message_count;
         sent++) {
        if (sent->from != duty->id || has_message(before, sent->number)) continue;
        if (duty->replies) {
            if (sent->type != (cause->type == RAFT_VOTE ? RAFT_VOTE_RESP : RAFT_APP_RESP) ||
                sent->to != cause->from || sent->term != duty->state.term || sent->reject == duty->says_yes)
                return "wrong reply";
            checker->requests[sent->number] =
                (struct figure2_request){cause->term, cause->index, cause->entries};
            duty->replies = false;
        } else {
            if (!duty->calls[sent->to] || !is_right_call(&duty->state, sent)) return "wrong call";
            duty->calls[sent->to] = false;
        }
    }

    if (duty->replies && !after->cut[duty->id][cause->from]) return "missing reply";
    for (int i = 0; i < duty->servers; i++)
        if (duty->calls[i] && !after->cut[duty->id][i]) return "missing call";
    return NULL;
}

const char *figure2_check_event(struct figure2_checker *checker, const struct lab_frame *before,
                                const struct lab_frame *after)
{
    const struct lab_message *arrived = NULL;
    const char *wrong = NULL;
    for (size_t i = 0; i < before->message_count; i++)
        if (!has_message(after, before->messages[i].number)) arrived = &before->messages[i];

    for (int id = 0; id < (int)before->members && wrong == NULL; id++) {
        const struct lab_member *was = &before->member[id], *is = &after->member[id];
        struct duty duty = {.id = id, .servers = (int)before->members, .state = *was};
        bool receives = arrived != NULL && arrived->to == id && was->life == LAB_UP;
        bool is_asked = was->role == RAFT_LEADER && was->is_prompted && is->last > was->last;
        bool is_due = was->life == LAB_UP && was->has_waited + after->now - before->now == was->waits;
        bool times_out = (is_due && is->has_waited == 0) || (was->is_timing_out && !is->is_timing_out);

        if (receives) {
            receive(&duty, arrived, checker->requests[arrived->number]);
        } else if (is_asked) {
            duty.state.entries[duty.state.last++].term = was->term;
            call_all(&duty);
        } else if (times_out) {
            time_out(&duty);
        }
        if (receives || is_asked || times_out) count_and_apply(&duty);

        wrong = compare_state(&duty, is);
        if (wrong == NULL) wrong = compare_messages(checker, &duty, arrived, before, after);
        if (wrong == NULL && !has_right_timer(&duty, before, after)) wrong = "timer";
    }
    return wrong;
}

const char *figure2_check_action(const struct lab_frame *before, const struct lab_frame *after)
{
    const char *wrong = NULL;
    for (int id = 0; id < (int)before->members && wrong == NULL; id++) {
        struct duty duty = {.id = id, .servers = (int)before->members, .state = before->member[id]};
        if (after->member[id].life == LAB_DOWN) {
            duty.state.role = RAFT_FOLLOWER;
            duty.state.commit = duty.state.applied = 0;
        }
        wrong = compare_state(&duty, &after->member[id]);
    }
    return wrong;
}

const char *figure2_check_boot(const struct lab_frame *frame)
{
    const struct duty duty = {.state = {.role = RAFT_FOLLOWER, .vote = LAB_NOBODY}};
    const char *wrong = NULL;
    for (size_t i = 0; i < frame->members && wrong == NULL; i++)
        wrong = compare_state(&duty, &frame->member[i]);
    return wrong;
}
