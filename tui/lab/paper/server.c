#include "tui/lab/paper/server.h"

#include "base/array.h"
#include "base/memory.h"

#include <sys/param.h>

static void record_step(struct paper_server *server, enum lab_step step)
{
    server->outcome.fired |= 1u << step;
}

static bool is_off(const struct paper_server *server, enum lab_rule rule)
{
    return (server->world->rules_off >> rule & 1) != 0;
}

/* Records that a rule which is switched off would have changed the outcome. */
static void record_missed_rule(struct paper_server *server, enum lab_rule rule)
{
    server->outcome.rules_missed |= 1u << rule;
}

bool paper_breaks_rule(struct paper_server *server, enum lab_rule rule)
{
    if (is_off(server, rule)) record_missed_rule(server, rule);
    return is_off(server, rule);
}

/* ---- the log ---- */

uint64_t paper_server_term_at(const struct paper_server *server, uint64_t index)
{
    return index >= 1 && index <= server->last ? server->log[index - 1].term : 0;
}

void paper_server_append(struct paper_server *server, struct paper_entry entry)
{
    ARRAY_ADD(server->log, server->last, entry);
}

uint64_t paper_server_snapshot_index(const struct paper_server *server)
{
    return server->snapshot != NULL ? server->snapshot->index : 0;
}

void paper_server_truncate(struct paper_server *server, uint64_t last)
{
    server->last = MIN(server->last, last);
    while (paper_server_snapshot_index(server) > last) server->snapshot = server->snapshot->earlier;
}

void paper_server_compact(struct paper_server *server)
{
    for (uint64_t i = paper_server_snapshot_index(server); i < MIN(server->last_applied, server->last); i++) {
        const struct paper_snapshot next = {i + 1, server->log[i], server->snapshot};
        server->snapshot = mem_dup(&next, sizeof(next));
    }
}

static void set_outcome_entry(struct paper_server *server, uint64_t index)
{
    server->outcome.index = index;
    server->outcome.index_term = paper_server_term_at(server, index);
}

void paper_server_apply(struct paper_server *server)
{
    while (server->last_applied < server->commit_index && server->last_applied < server->last) {
        record_step(server, LAB_STEP_APPLY);
        server->world->apply(server->world->context, server->id, ++server->last_applied);
    }
}

/* ---- configurations: a server uses the newest in its log, committed or not (§6) ---- */

const struct paper_config *paper_server_config(const struct paper_server *server, uint64_t index)
{
    for (index = index < server->last ? index : server->last; index > 0; index--) {
        const struct paper_command *command = server->log[index - 1].command;
        if (command->operation == PAPER_CONFIGURE) return &command->config;
    }
    return &server->world->initial_config;
}

static const struct paper_config *newest_config(const struct paper_server *server)
{
    return paper_server_config(server, server->last);
}

static const struct paper_config *committed_config(const struct paper_server *server)
{
    return paper_server_config(server, server->commit_index);
}

bool paper_server_is_changing(const struct paper_server *server)
{
    return newest_config(server) != committed_config(server) || newest_config(server)->quorums[1] != 0;
}

/* Voters may campaign. So may a voter whose removal is not committed yet, because it may be needed for that commit. */
bool paper_server_may_campaign(const struct paper_server *server)
{
    const struct paper_config *newest = newest_config(server);
    if (lab_has(paper_voters(newest), server->id)) return true;
    if (server->world->settings.steps_down_early || newest == committed_config(server)) return false;

    uint64_t index = server->last;
    while (&server->log[index - 1].command->config != newest) index--;
    return lab_has(paper_voters(paper_server_config(server, index - 1)), server->id);
}

/* Whether the bit set `servers` is a quorum. If the rule `majority` is off, one voter short of a majority is
 * enough. */
static bool is_quorum(struct paper_server *server, unsigned servers)
{
    const unsigned *quorums = newest_config(server)->quorums;
    if (lab_is_majority(quorums, servers))
        return (quorums[0] & ~servers) == 0 || !paper_breaks_rule(server, LAB_RULE_ANY_MAJORITY);

    unsigned count = lab_count(servers & quorums[0]);
    return count > 0 && count >= lab_count(quorums[0]) / 2 && paper_breaks_rule(server, LAB_RULE_MAJORITY);
}

static void count_voters(struct paper_server *server, unsigned servers)
{
    const struct paper_config *config = newest_config(server);
    server->outcome.count = lab_count(servers & paper_voters(config));
    server->outcome.voters = lab_count(paper_voters(config));
    server->outcome.is_joint = config->quorums[1] != 0;
    server->outcome.has_learners = config->learners != 0;
}

/* ---- roles ---- */

void paper_server_reset_timer(struct paper_server *server)
{
    struct paper_environment *world = server->world;
    uint64_t spread = (uint64_t)(world->settings.timeout_max - world->settings.timeout_min);
    server->timer_began = world->now;
    server->timer_ends =
        world->now + (server->role == RAFT_LEADER
                          ? world->settings.heartbeat
                          : world->settings.timeout_min + (int64_t)rng_below(&world->rng, spread + 1));
}

void paper_server_set_role(struct paper_server *server, enum raft_role role)
{
    bool keeps_timer = role == RAFT_FOLLOWER && server->role != RAFT_LEADER;
    server->role = role;
    server->leader = role == RAFT_LEADER ? server->id : LAB_NOBODY;
    server->granted = role == RAFT_CANDIDATE ? 1u << server->id : 0;
    server->refused = 0;

    for (int i = 0; i < LAB_MEMBERS_MAX; i++) {
        server->next_index[i] = server->last + 1;
        server->match_index[i] = 0;
    }
    if (!keeps_timer) paper_server_reset_timer(server);
}

void paper_server_start(struct paper_server *server)
{
    if (is_off(server, LAB_RULE_VOTE_ON_DISK)) server->voted_for = LAB_NOBODY;
    server->commit_index = paper_server_snapshot_index(server);
    server->last_applied = 0;
    paper_server_set_role(server, RAFT_FOLLOWER);
    paper_server_reset_timer(server);
}

static void send_to(struct paper_server *server, int to, struct paper_message *message)
{
    message->from = server->id;
    message->to = to;
    message->term = server->current_term;
    server->world->send(server->world->context, message);
}

static struct paper_message reply_to(const struct paper_message *request, bool success)
{
    return (struct paper_message){.type = request->type == RAFT_VOTE ? RAFT_VOTE_RESP : RAFT_APP_RESP,
                                  .index = request->index,
                                  .count = request->count,
                                  .success = success,
                                  .request_term = request->term};
}

static void reply(struct paper_server *server, const struct paper_message *request, bool success)
{
    struct paper_message message = reply_to(request, success);
    send_to(server, request->from, &message);
}

/* ---- leaders ---- */

/* Sends at most `batch` entries from nextIndex on, or the snapshot if it has replaced them. */
static void send_entries(struct paper_server *server, int to, size_t batch)
{
    uint64_t previous = server->next_index[to] - 1;
    if (previous < paper_server_snapshot_index(server)) {
        send_to(server, to,
                &(struct paper_message){.type = RAFT_SNAP,
                                        .index = server->snapshot->index,
                                        .log_term = server->snapshot->entry.term,
                                        .snapshot = server->snapshot});
        return;
    }

    struct paper_message message = {.type = RAFT_APP,
                                    .index = previous,
                                    .log_term = paper_server_term_at(server, previous),
                                    .leader_commit = server->commit_index};
    for (; previous + message.count < server->last && message.count < batch; message.count++)
        message.entries[message.count] = server->log[previous + message.count];

    record_step(server, message.count > 0 ? LAB_STEP_SEND_ENTRIES : LAB_STEP_HEARTBEAT);
    send_to(server, to, &message);
}

static void send_to_all(struct paper_server *server, size_t batch)
{
    const struct paper_config *config = newest_config(server);
    for (int i = 0; i < LAB_MEMBERS_MAX; i++)
        if (i != server->id && lab_has(paper_voters(config) | config->learners, i))
            send_entries(server, i, batch);
    paper_server_reset_timer(server);
}

static unsigned holders_of(const struct paper_server *server, uint64_t index)
{
    unsigned holders = 1u << server->id;
    for (int i = 0; i < LAB_MEMBERS_MAX; i++)
        if (server->match_index[i] >= index) holders |= 1u << i;
    return holders;
}

static bool advance_commit_index(struct paper_server *server)
{
    for (uint64_t index = server->last; index > server->commit_index; index--) {
        bool is_own = paper_server_term_at(server, index) == server->current_term;
        if (!is_own && !is_off(server, LAB_RULE_OWN_TERM)) continue;
        if (!is_quorum(server, holders_of(server, index))) continue;

        if (!is_own) record_missed_rule(server, LAB_RULE_OWN_TERM);
        record_step(server, LAB_STEP_COMMIT);
        server->commit_index = index;
        return true;
    }
    return false;
}

/* Appends and replicates the new configuration once the joint configuration is committed. */
static void leave_joint_config(struct paper_server *server)
{
    const struct paper_config *config = newest_config(server);
    if (config->quorums[1] == 0 || config != committed_config(server)) return;

    struct paper_command leave = {.operation = PAPER_CONFIGURE, .config = *config, .text = "leave"};
    leave.config.quorums[1] = 0;
    paper_server_append(server, (struct paper_entry){server->current_term, mem_dup(&leave, sizeof(leave))});
    if (!paper_server_may_campaign(server)) return;
    send_to_all(server, server->world->batch);
    advance_commit_index(server);
}

/* Lowers nextIndex after a refusal: by one, or as far as the refusal's hint allows. §5.3 only sketches the hint; this
 * is the form in the "Students' Guide to Raft". */
static enum lab_verdict lower_next_index(const struct paper_server *server,
                                         const struct paper_message *refusal, uint64_t *next)
{
    *next = refusal->index;
    if (refusal->conflict_index == 0) return LAB_DECREMENTS;

    if (refusal->conflict_term == 0) {
        *next = refusal->conflict_index;
        return LAB_SKIPS_TO_END;
    }

    while (*next > 1 && paper_server_term_at(server, *next - 1) != refusal->conflict_term) --*next;
    if (*next > 1) return LAB_SKIPS_TO_OWN;
    *next = refusal->conflict_index;
    return LAB_SKIPS_TERM;
}

static enum lab_verdict on_append_refused(struct paper_server *server, const struct paper_message *message)
{
    uint64_t *next = &server->next_index[message->from];
    if (message->index + 1 != *next || *next == 1) return LAB_KNEW_THAT;

    enum lab_verdict verdict = lower_next_index(server, message, next);
    record_step(server, LAB_STEP_BACK_UP);
    set_outcome_entry(server, *next);
    send_entries(server, message->from, server->world->batch);
    return verdict;
}

/* Returns the index up to which the follower's log matches the leader's, according to a successful reply. */
static uint64_t confirmed_index(struct paper_server *server, const struct paper_message *message)
{
    uint64_t index = message->index + message->count;
    uint64_t by_next = MIN(server->next_index[message->from] + message->count - 1, server->last);
    if (by_next > index && paper_breaks_rule(server, LAB_RULE_MATCH_NOT_NEXT)) return by_next;
    return server->last > index && paper_breaks_rule(server, LAB_RULE_MATCH_NOT_LAST) ? server->last : index;
}

static enum lab_verdict on_append_reply(struct paper_server *server, const struct paper_message *message)
{
    if (server->role != RAFT_LEADER) return LAB_DOES_NOT_LEAD;
    if (!message->success) return on_append_refused(server, message);

    uint64_t *next = &server->next_index[message->from], *match = &server->match_index[message->from];
    uint64_t index = confirmed_index(server, message);
    bool is_news = index > *match, moves_on = index >= *next;
    if (is_news) *match = index;
    if (moves_on) *next = index + 1;
    if (is_news || moves_on) record_step(server, LAB_STEP_ADVANCE);

    bool commits = advance_commit_index(server);
    bool has_probed = server->world->settings.has_empty_heartbeats && message->count == 0;
    if ((moves_on || has_probed) && *next <= server->last)
        send_entries(server, message->from, server->world->batch);
    if (!commits && !is_news) return message->count == 0 ? LAB_IS_FOLLOWED : LAB_KNEW_THAT;
    if (!commits && index <= server->commit_index) return LAB_COMMITTED_BEFORE;
    if (!commits && !lab_has(paper_voters(newest_config(server)), message->from)) return LAB_COPY_OF_LEARNER;

    set_outcome_entry(server, commits ? server->commit_index : index);
    count_voters(server, holders_of(server, server->outcome.index));
    if (commits) return LAB_COMMITS;
    bool can_count = server->outcome.index_term == server->current_term || is_off(server, LAB_RULE_OWN_TERM);
    return can_count ? LAB_TOO_FEW_COPIES : LAB_OLD_TERM;
}

/* ---- candidates ---- */

static bool win_if_elected(struct paper_server *server)
{
    static const struct paper_command no_op = {.text = "new"};
    if (!is_quorum(server, server->granted)) return false;

    record_step(server, LAB_STEP_WIN);
    paper_server_set_role(server, RAFT_LEADER);
    if (server->world->settings.has_no_op)
        paper_server_append(server, (struct paper_entry){server->current_term, &no_op});
    send_to_all(server, server->world->batch);
    return true;
}

void paper_server_ask_for_votes(struct paper_server *server)
{
    struct paper_message request = {.type = RAFT_VOTE,
                                    .index = server->last,
                                    .log_term = paper_server_term_at(server, server->last)};
    for (int i = 0; i < LAB_MEMBERS_MAX; i++)
        if (i != server->id && lab_has(paper_voters(newest_config(server)), i)) send_to(server, i, &request);
    win_if_elected(server);
}

static void campaign(struct paper_server *server)
{
    record_step(server, server->role == RAFT_CANDIDATE ? LAB_STEP_CAMPAIGN_AGAIN : LAB_STEP_TIME_OUT);
    record_step(server, LAB_STEP_CAMPAIGN);
    server->current_term++;
    server->voted_for = server->id;
    paper_server_set_role(server, RAFT_CANDIDATE);
    paper_server_ask_for_votes(server);
}

static enum lab_verdict on_vote_reply(struct paper_server *server, const struct paper_message *message)
{
    if (server->role != RAFT_CANDIDATE)
        return server->role == RAFT_LEADER ? LAB_LEADS_ALREADY : LAB_DOES_NOT_ASK;
    if (lab_has(server->granted, message->from)) return LAB_COUNTED_BEFORE;

    *(message->success ? &server->granted : &server->refused) |= 1u << message->from;
    count_voters(server, server->granted);
    if (!message->success) return LAB_COUNTS_NO;
    return win_if_elected(server) ? LAB_WINS : LAB_COUNTS_YES;
}

/* ---- handlers of RequestVote, AppendEntries and InstallSnapshot ---- */

static enum lab_verdict on_request_vote(struct paper_server *server, const struct paper_message *message)
{
    int before = server->outcome.other = server->voted_for;
    uint64_t last_term = paper_server_term_at(server, server->last);
    bool is_free = before == LAB_NOBODY || before == message->from;
    bool is_up_to_date =
        message->log_term != last_term ? message->log_term > last_term : message->index >= server->last;
    if (is_free && is_up_to_date != (message->index >= server->last) &&
        paper_breaks_rule(server, LAB_RULE_LAST_TERM))
        is_up_to_date = !is_up_to_date;
    bool may_vote = is_free || (is_off(server, LAB_RULE_ONE_VOTE) && before != server->id);
    bool grants = may_vote && (is_up_to_date || is_off(server, LAB_RULE_UP_TO_DATE));

    record_step(server, LAB_STEP_DECIDE_VOTE);
    set_outcome_entry(server, server->last);
    reply(server, message, grants);
    if (!grants) return may_vote ? LAB_HAS_NEWER_LOG : LAB_HAS_VOTED;

    if (!is_free) record_missed_rule(server, LAB_RULE_ONE_VOTE);
    if (!is_up_to_date) record_missed_rule(server, LAB_RULE_UP_TO_DATE);
    server->voted_for = message->from;
    paper_server_reset_timer(server);
    return before == message->from ? LAB_VOTES_AGAIN : LAB_VOTES;
}

/* Appends the message's new entries. The log is truncated only at a conflict, not because the message is shorter. */
static enum lab_verdict accept_entries(struct paper_server *server, const struct paper_message *message)
{
    enum lab_verdict verdict = LAB_NOTHING_NEW;
    for (size_t i = 0; i < message->count; i++) {
        uint64_t index = message->index + 1 + i;
        if (index <= server->last && paper_server_term_at(server, index) != message->entries[i].term) {
            record_step(server, LAB_STEP_TRUNCATE);
            set_outcome_entry(server, index);
            paper_server_truncate(server, index - 1);
            verdict = LAB_REPLACES;
        }
        if (index <= server->last) continue;

        record_step(server, LAB_STEP_APPEND);
        paper_server_append(server, message->entries[i]);
        if (verdict != LAB_REPLACES) verdict = LAB_APPENDS;
    }

    uint64_t last_new = message->index + message->count;
    if (server->last > last_new && paper_breaks_rule(server, LAB_RULE_KEEP_ENTRIES))
        paper_server_truncate(server, last_new);

    /* Advance the commit index, but never let a delayed message lower it. */
    uint64_t commit = message->leader_commit;
    if (commit > MAX(last_new, server->commit_index) && !paper_breaks_rule(server, LAB_RULE_COMMIT_MIN))
        commit = last_new;
    if (commit <= server->commit_index) return verdict;
    record_step(server, LAB_STEP_LEARN_COMMIT);
    server->commit_index = commit;
    if (verdict != LAB_NOTHING_NEW) return verdict;
    set_outcome_entry(server, commit);
    return LAB_LEARNS_COMMIT;
}

static void follow(struct paper_server *server, int leader)
{
    if (server->outcome.was == RAFT_CANDIDATE) record_step(server, LAB_STEP_YIELD);
    if (server->role != RAFT_LEADER) {
        paper_server_set_role(server, RAFT_FOLLOWER);
        paper_server_reset_timer(server);
        server->leader = leader;
    }
}

static bool passes_consistency_check(struct paper_server *server, const struct paper_message *message)
{
    bool has_previous = message->index <= server->last;
    if (has_previous && paper_server_term_at(server, message->index) == message->log_term) return true;
    if (message->count == 0 && paper_breaks_rule(server, LAB_RULE_HEARTBEAT_CHECK)) return true;
    return paper_breaks_rule(server, has_previous ? LAB_RULE_PREVIOUS_ENTRY : LAB_RULE_MISSING_ENTRY);
}

/* Adds the hint for fast backtracking to a refusal. */
static void locate_conflict(const struct paper_server *server, struct paper_message *refusal)
{
    uint64_t first = MIN(refusal->index, server->last + 1);
    refusal->conflict_term = paper_server_term_at(server, first);
    while (refusal->conflict_term != 0 && paper_server_term_at(server, first - 1) == refusal->conflict_term)
        first--;
    refusal->conflict_index = first;
}

static enum lab_verdict on_append_entries(struct paper_server *server, const struct paper_message *message)
{
    bool knows_leader = server->leader == message->from;
    follow(server, message->from);

    bool accepts = passes_consistency_check(server, message);
    struct paper_message answer = reply_to(message, accepts);
    if (!accepts && server->world->settings.backtracks_fast) locate_conflict(server, &answer);
    send_to(server, message->from, &answer);
    if (!accepts && !paper_breaks_rule(server, LAB_RULE_REPLY_FALSE)) {
        record_step(server, LAB_STEP_MISMATCH);
        set_outcome_entry(server, message->index);
        return message->index <= server->last ? LAB_HAS_OTHER_PREVIOUS : LAB_LACKS_PREVIOUS;
    }

    enum lab_verdict verdict = accept_entries(server, message);
    if (verdict != LAB_NOTHING_NEW || message->count > 0 || server->role == RAFT_LEADER) return verdict;
    return knows_leader ? LAB_WAITS_ANEW : LAB_FINDS_LEADER;
}

/* Handles InstallSnapshot as in figure 13 of the Raft paper, with the whole snapshot in one chunk. */
static enum lab_verdict on_install_snapshot(struct paper_server *server, const struct paper_message *message)
{
    follow(server, message->from);
    reply(server, message, true);
    if (paper_server_term_at(server, message->index) == message->log_term) {
        if (message->index <= paper_server_snapshot_index(server)) return LAB_NEEDS_NO_SNAPSHOT;
        server->snapshot = message->snapshot;
        server->commit_index = MAX(server->commit_index, message->index);
        return LAB_KEEPS_SUFFIX;
    }

    while (server->last < message->index) paper_server_append(server, message->snapshot->entry);
    for (const struct paper_snapshot *at = message->snapshot; at != NULL; at = at->earlier)
        server->log[at->index - 1] = at->entry;
    server->snapshot = message->snapshot;
    server->last = server->commit_index = message->index;
    server->last_applied = 0;
    return LAB_INSTALLS;
}

static void adopt_term(struct paper_server *server, const struct paper_message *message)
{
    bool refuses_leader = server->role == RAFT_LEADER && message->type == RAFT_APP_RESP;
    record_step(server, LAB_STEP_NEWER_TERM);
    server->current_term = message->term;
    if (server->voted_for != LAB_NOBODY && !paper_breaks_rule(server, LAB_RULE_CLEAR_VOTE))
        server->voted_for = LAB_NOBODY;
    if (refuses_leader && paper_breaks_rule(server, LAB_RULE_STEP_DOWN)) return;

    server->outcome.raises_term = true;
    paper_server_set_role(server, RAFT_FOLLOWER);
}

static enum lab_verdict on_message(struct paper_server *server, const struct paper_message *message)
{
    if (message->term > server->current_term) adopt_term(server, message);

    if (message->type == RAFT_VOTE_RESP || message->type == RAFT_APP_RESP) {
        if (server->outcome.raises_term) return LAB_ONLY_TERM;
        if (message->request_term != server->current_term && !paper_breaks_rule(server, LAB_RULE_STALE_REPLY))
            return LAB_STALE_REPLY;
        return message->type == RAFT_VOTE_RESP ? on_vote_reply(server, message)
                                               : on_append_reply(server, message);
    }

    if (message->term < server->current_term) {
        record_step(server, message->type == RAFT_VOTE ? LAB_STEP_STALE_VOTE : LAB_STEP_STALE_APPEND);
        reply(server, message, false);
        return LAB_STALE_ANSWERED;
    }
    if (message->type == RAFT_SNAP) return on_install_snapshot(server, message);
    return message->type == RAFT_VOTE ? on_request_vote(server, message) : on_append_entries(server, message);
}

/* ---- events ---- */

static void begin_event(struct paper_server *server)
{
    server->outcome =
        (struct lab_outcome){.was = server->role, .term = server->current_term, .other = server->leader};
}

/* Applies the rules that need no trigger: committing, leaving a joint configuration, and applying entries. */
static void end_event(struct paper_server *server)
{
    if (server->role == RAFT_LEADER) {
        advance_commit_index(server);
        leave_joint_config(server);
        if (!paper_server_may_campaign(server)) paper_server_set_role(server, RAFT_FOLLOWER);
    }

    bool has_grown = (server->outcome.fired & (1U << LAB_STEP_APPEND | 1U << LAB_STEP_TAKE_COMMAND)) != 0;
    if (server->last_applied >= server->commit_index ||
        (!has_grown && paper_breaks_rule(server, LAB_RULE_APPLY_AT_ONCE)))
        return;
    paper_server_apply(server);
    uint64_t every = server->world->snapshot_count;
    if (every != 0 && server->last_applied - paper_server_snapshot_index(server) >= every)
        paper_server_compact(server);
}

void paper_server_time_out(struct paper_server *server)
{
    begin_event(server);
    bool keeps_waiting = server->role == RAFT_CANDIDATE && paper_breaks_rule(server, LAB_RULE_RETRY_ELECTION);
    if (server->role == RAFT_LEADER)
        send_to_all(server, server->world->settings.has_empty_heartbeats ? 0 : server->world->batch);
    else if (paper_server_may_campaign(server) && !keeps_waiting)
        campaign(server);
    else
        paper_server_reset_timer(server);
    end_event(server);
}

void paper_server_receive(struct paper_server *server, const struct paper_message *message)
{
    begin_event(server);
    server->outcome.verdict = on_message(server, message);
    bool keeps_timer = server->role != RAFT_LEADER && server->timer_began != server->world->now;
    if (keeps_timer && paper_breaks_rule(server, LAB_RULE_TIMER_RESET)) paper_server_reset_timer(server);
    end_event(server);
}

void paper_server_propose(struct paper_server *server, const struct paper_command *command)
{
    begin_event(server);
    record_step(server, LAB_STEP_TAKE_COMMAND);
    paper_server_append(server, (struct paper_entry){server->current_term, command});
    advance_commit_index(server);
    send_to_all(server, server->world->batch);
    end_event(server);
}
