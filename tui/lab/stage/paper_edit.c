/* Lets the user edit the model of the Raft paper: type a member's state, corrupt a variable, or change a setting. */
#include "base/memory.h"
#include "tui/lab/frame/state_analysis.h"
#include "tui/lab/frame/state_inference.h"
#include "tui/lab/frame/state_parser.h"
#include "tui/lab/stage/paper_engine.h"

#include <stdlib.h>
#include <sys/param.h>

/* ---- logs that the user types in ---- */

/* Parses the command of a typed entry: x=3, x+1, or x+1#2 with a serial number. Any other text is only a label. */
static struct paper_command *command_of(struct paper_cluster *cluster, const char *text)
{
    char key[LAB_TEXT];
    memcpy(key, text, sizeof(key));
    char *value = strchr(key + 1, '=');
    if (value != NULL) {
        *value = 0;
        return paper_command_new(PAPER_PUT, key, value + 1);
    }

    char *plus = strstr(key + 1, "+1");
    if (plus == NULL || (plus[2] != 0 && plus[2] != '#')) return paper_command_new(PAPER_NOTHING, key, NULL);
    *plus = 0;

    struct paper_command *command = paper_command_new(PAPER_INCREMENT, key, NULL);
    unsigned long serial = plus[2] == '#' ? strtoul(plus + 3, NULL, 10) : 0;
    memcpy(command->text, text, sizeof(command->text));
    command->request = serial <= TYPED_NUMBER_MAX ? serial : 0;
    command->has_serial = command->request != 0;
    if (command->request > cluster->requests) cluster->requests = command->request;
    return command;
}

static void set_log(struct paper_cluster *cluster, struct paper_server *server,
                    const struct typed_state *typed)
{
    static const struct paper_command blank = {.operation = PAPER_NOTHING};
    if (typed->keep < server->last) server->last = typed->keep;

    for (size_t i = 0; i < typed->count; i++) {
        uint64_t index = typed->first + i;
        while (server->last < index) paper_server_append(server, (struct paper_entry){0, &blank});
        server->log[index - 1] = (struct paper_entry){typed->entries[i].term, &blank};
        if (typed->entries[i].text[0] == 0) continue;

        struct paper_command *command = command_of(cluster, typed->entries[i].text);
        command->typed_at = index;
        server->log[index - 1].command = command;
    }
    while (server->last > 0 && server->log[server->last - 1].term == 0) server->last--;
}

/* Fills each entry of `to` that was typed without a command from the entry of `from` with the same index and term. */
static void share_commands(struct paper_server *to, const struct paper_server *from)
{
    for (uint64_t i = 0; i < to->last && i < from->last; i++)
        if (to->log[i].term == from->log[i].term && to->log[i].command->text[0] == 0)
            to->log[i] = from->log[i];
}

/* ---- inferring what the user has not typed ---- */

static uint64_t highest_term_in_log(const struct paper_server *server)
{
    uint64_t term = 0;
    for (uint64_t i = 0; i < server->last; i++) term = MAX(term, server->log[i].term);
    return term;
}

/* Infers the terms, votes and commit indexes that the user has not typed. Returns false if lab_infer_state
 * gave up its search. */
static bool infer_untyped_variables(struct stage *stage)
{
    struct lab_frame frame;
    stage_observe(stage, &frame);

    bool is_decided = lab_infer_state(&frame, stage->paper->given);
    for (size_t i = 0; i < frame.members; i++) {
        server_of(stage, i)->current_term = frame.member[i].term;
        server_of(stage, i)->voted_for = frame.member[i].vote;
        server_of(stage, i)->commit_index = frame.member[i].commit;
    }
    return is_decided;
}

static size_t find_flaws(struct stage *stage)
{
    struct lab_frame frame;
    stage_observe(stage, &frame);
    return lab_find_flaws(&frame, stage->paper->flaws);
}

/* Replaces a member's vote requests in flight with ones that fit its edited state. */
static void renew_vote_requests(struct stage *stage, size_t member)
{
    for (size_t i = 0; i < sim_network_count(stage->network);) {
        int64_t arrives;
        const struct sim_packet *packet = sim_network_at(stage->network, i++, &arrives);
        if (packet->type == RAFT_VOTE && packet->from == member && paper_engine.drop(stage, packet->number))
            i = 0;
    }
    if (server_of(stage, member)->role != RAFT_CANDIDATE) return;

    paper_server_ask_for_votes(server_of(stage, member));
    stage_detect_changes(stage);
}

/* ---- applying a state that the user has typed in ---- */

static void set_variables(struct paper_server *server, struct lab_given *given,
                          const struct typed_state *typed)
{
    bool keeps_vote = lab_has(given->votes, server->id);
    uint64_t term = typed->has_term ? typed->term : server->current_term;
    if (!typed->has_term && !lab_has(given->terms, server->id)) term = MAX(term, highest_term_in_log(server));

    bool is_new_term = term != server->current_term;
    server->current_term = term;
    paper_server_set_role(server, typed->has_role ? typed->role : server->role);
    if (is_new_term && !keeps_vote) server->voted_for = LAB_NOBODY;
    if (server->role != RAFT_FOLLOWER && !keeps_vote) server->voted_for = server->id;
    if (typed->has_vote) server->voted_for = typed->vote;

    if (typed->has_commit) server->commit_index = typed->commit;
    given->terms |= (unsigned)typed->has_term << server->id;
    given->votes |= (unsigned)typed->has_vote << server->id;
    given->commits |= (unsigned)typed->has_commit << server->id;
}

/* Recomputes a member's state machine and known leader after the member `changed` was edited. */
static void rebuild(struct stage *stage, size_t number, size_t changed)
{
    struct paper_server *server = server_of(stage, number);
    server->match_index[changed] = 0;
    server->last_applied = 0;
    paper_machine_clear(&stage->paper->members[number].machine);
    if (stage->paper->members[number].life > LAB_FROZEN) return;

    if (server->role == RAFT_FOLLOWER) server->leader = LAB_NOBODY;
    for (size_t i = 0; i < stage->paper->count && server->role == RAFT_FOLLOWER; i++)
        if (server_of(stage, i)->role == RAFT_LEADER &&
            server_of(stage, i)->current_term == server->current_term)
            server->leader = (int)i;
    paper_server_apply(server);
}

/* Returns the last index that the member can have acknowledged to the leader; 0 if their logs conflict. */
static uint64_t last_acknowledged_index(const struct paper_member *member, const struct paper_server *leader)
{
    const struct paper_server *server = &member->server;
    uint64_t term = paper_server_term_at(server, server->last);
    bool was_reached = term == leader->current_term ||
                       (member->life == LAB_UP && server->current_term == leader->current_term);
    return was_reached && term == paper_server_term_at(leader, server->last) ? server->last : 0;
}

/* Guesses nextIndex and matchIndex for a leader that the user has typed. If it has an entry of its own term and
 * something is committed, assumes that it got all replies except those that would advance its commitIndex.
 * Otherwise treats it as newly elected. */
static void infer_progress(struct stage *stage, struct paper_server *leader)
{
    const struct paper_cluster *cluster = stage->paper;
    if (leader->role != RAFT_LEADER) return;

    /* becomes the first uncommitted index of the leader's term */
    uint64_t uncommitted = leader->commit_index + 1;
    while (uncommitted <= leader->last && paper_server_term_at(leader, uncommitted) != leader->current_term)
        uncommitted++;

    size_t copies = 0;
    bool has_commit = false;
    for (size_t i = 0; i < cluster->count; i++) {
        copies += last_acknowledged_index(&cluster->members[i], leader) >= uncommitted;
        has_commit |= server_of(stage, i)->commit_index > 0;
    }

    bool is_new = !has_commit || paper_server_term_at(leader, leader->last) != leader->current_term;
    for (size_t i = 0; i < cluster->count; i++) {
        uint64_t match =
            is_new || (int)i == leader->id ? 0 : last_acknowledged_index(&cluster->members[i], leader);
        if (2 * copies > cluster->count && match >= uncommitted) match = uncommitted - 1;
        leader->match_index[i] = match;
        leader->next_index[i] = (match > 0 ? match : leader->last) + 1;
    }
}

struct error *stage_set_state(struct stage *stage, const struct typed_state *typed)
{
    struct paper_cluster *cluster = stage->paper;
    struct paper_member *member = &cluster->members[typed->member];
    if (cluster->world.settings.is_without_raft) return lab_error(ERROR_INVALID, SAY_RAFT_IS_OFF);
    if (member->life == LAB_REMOVED)
        return lab_error(ERROR_INVALID, SAY_WAS_REMOVED, lab_name((int)typed->member));
    bool is_down = typed->has_life ? typed->life == LAB_DOWN : member->life == LAB_DOWN;

    if (member->life == LAB_FROZEN) paper_engine.freeze(stage, typed->member, !typed->has_life);
    if (member->life == LAB_DOWN && !is_down) TRY(paper_engine.start(stage, typed->member));
    bool has_acted = cluster->events > 0 || stage->paper->has_lost_data;
    /* the run has since replaced the values typed earlier */
    if (has_acted) cluster->given = (struct lab_given){0};
    for (size_t i = 0; i < cluster->count; i++)
        server_of(stage, i)->snapshot = NULL; /* drop snapshots, so that each log is shown whole */
    set_log(cluster, &member->server, typed);
    set_variables(&member->server, &cluster->given, typed);
    if (is_down) paper_engine.crash(stage, typed->member);

    for (size_t i = 0; i < cluster->count; i++)
        for (size_t k = 0; k < cluster->count; k++) share_commands(server_of(stage, i), server_of(stage, k));
    bool is_decided = has_acted || infer_untyped_variables(stage);
    cluster->world.rules_off = stage->hooks.rules_off;
    safety_restart(stage->safety);
    for (size_t i = 0; i < cluster->count; i++) rebuild(stage, i, typed->member);
    for (size_t i = 0; i < cluster->count && !has_acted; i++) infer_progress(stage, server_of(stage, i));

    stage_reset_baseline(stage, !has_acted);
    cluster->flaw_count = is_decided ? find_flaws(stage) : 0;
    if (cluster->flaw_count > 0) safety_impossible_state(stage->safety);
    cluster->is_typed = true;
    for (size_t i = 0; i < cluster->count; i++)
        if (!has_acted || i == typed->member) renew_vote_requests(stage, i);
    return NULL;
}

struct error *stage_snapshot(struct stage *stage, size_t member)
{
    TRY(stage_check_up(stage, member, SAY_IS_DOWN));
    struct paper_server *server = server_of(stage, member);
    if (server->last_applied <= paper_server_snapshot_index(server))
        return lab_error(ERROR_INVALID, SAY_NOTHING_TO_SNAPSHOT, lab_name((int)member));
    paper_server_compact(server);
    return NULL;
}

/* ---- corrupting variables and disks, which Raft does not tolerate ---- */

struct error *stage_corrupt_progress(struct stage *stage, size_t leader, size_t follower,
                                     enum stage_variable variable, uint64_t index)
{
    struct paper_server *server = server_of(stage, leader);
    if (server->role != RAFT_LEADER || leader == follower)
        return lab_error(ERROR_INVALID, SAY_SPOIL_NEEDS_LEADER);
    if (index > TYPED_NUMBER_MAX || (index == 0 && variable == STAGE_NEXT_INDEX))
        return lab_error(ERROR_INVALID, SAY_OUT_OF_RANGE, LAB_NUMBER(index), "1",
                         LAB_NUMBER(TYPED_NUMBER_MAX));

    (variable == STAGE_NEXT_INDEX ? server->next_index : server->match_index)[follower] = index;
    stage->may_commit_twice |= variable == STAGE_MATCH_INDEX;
    return NULL;
}

struct error *stage_corrupt_disk(struct stage *stage, size_t member, enum stage_variable variable,
                                 uint64_t entries)
{
    struct paper_server *server = server_of(stage, member);
    bool was_down = stage->paper->members[member].life == LAB_DOWN;
    if (!was_down) TRY(stage_crash(stage, member));

    if (variable == STAGE_LOG) paper_server_truncate(server, server->last - MIN(entries, server->last));
    if (variable == STAGE_TERM) server->current_term = 0;
    if (variable != STAGE_LOG) server->voted_for = LAB_NOBODY;
    stage->may_commit_twice = stage->paper->has_lost_data = true;
    return was_down ? NULL : stage_restart(stage, member);
}

/* ---- settings ---- */

struct lab_settings stage_settings(const struct stage *stage)
{
    return stage->paper->world.settings;
}

static void reset_timers(struct stage *stage, bool of_leaders)
{
    for (size_t i = 0; i < stage->paper->count; i++) {
        if ((server_of(stage, i)->role == RAFT_LEADER) != of_leaders) continue;
        paper_server_reset_timer(server_of(stage, i));
        stage->paper->members[i].frozen_at = stage_now(stage);
    }
}

void stage_hold_timers(struct stage *stage, bool holds)
{
    stage->options.holds_timers = holds;
    reset_timers(stage, false);
}

/* Changes the delay of all links, except those that the command `slow` has set. */
static void set_latency(struct stage *stage, int64_t latency, int64_t jitter)
{
    for (size_t from = 0; from < LAB_MEMBERS_MAX; from++)
        for (size_t to = 0; to < LAB_MEMBERS_MAX; to++) {
            if (from == to || stage->has_exact_delay[from][to]) continue;
            struct sim_link *link = sim_network_link(stage->network, from, to);
            if (link->delay == stage->latency) link->delay = latency;
            link->jitter = jitter;
        }
    stage->latency = latency;
    stage->jitter = jitter;
}

struct error *stage_set_settings(struct stage *stage, const struct lab_settings *settings)
{
    struct lab_settings before = stage_settings(stage);
    for (size_t i = 0; i < stage->paper->count && settings->is_without_raft != before.is_without_raft; i++) {
        const struct paper_member *member = &stage->paper->members[i];
        if (member->server.last > 0 || member->server.current_term > 0 ||
            member->server.role != RAFT_FOLLOWER || member->forced_timeout_at != 0)
            return lab_error(ERROR_INVALID, SAY_RAFT_COMES_FIRST);
    }

    stage->paper->world.settings = *settings;
    set_latency(stage, settings->latency, settings->jitter);
    if (settings->heartbeat != before.heartbeat) reset_timers(stage, true);
    if (settings->is_without_raft != before.is_without_raft) reset_timers(stage, false);
    return NULL;
}
