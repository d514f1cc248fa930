/* Simulated clients for the model of the Raft paper (§8). Each request has a client of its own. */
#include "base/array.h"
#include "base/memory.h"
#include "tui/lab/frame/entry_text.h"
#include "tui/lab/stage/paper_engine.h"

#include <stdio.h>

#define REQUEST_TIMEOUT (7 * SECOND) /* etcd's request timeout */

/* ---- answers ---- */

static void end_call(struct stage *stage, size_t number, enum lab_call_state state, const char *answer)
{
    struct paper_cluster *cluster = stage->paper;
    struct paper_call *call = &cluster->calls[number];
    call->is_over = true;
    if (number >= cluster->progress.first_call) {
        cluster->progress.is_awaited &= state != LAB_CALL_OK;
        cluster->progress.term = 0;
    }
    stage_show_answer(stage, number, call->member, call->asked, state, answer);
    while (cluster->first_waiting < stage->call_count && cluster->calls[cluster->first_waiting].is_over)
        cluster->first_waiting++;
}

static void answer(struct stage *stage, size_t number)
{
    struct paper_call *call = &stage->paper->calls[number];
    if (call->is_over || call->has_lost_reply) return;
    if (stage->paper->loses_reply) {
        stage->paper->loses_reply = false;
        call->has_lost_reply = true;
        lab_notes_add(&stage->answers,
                      (struct lab_note){.kind = LAB_NOTE_REPLY_LOST, .member = (int)call->member});
        return;
    }

    bool reads = call->command->operation == PAPER_GET;
    const struct paper_key *key =
        reads ? paper_machine_find(&stage->paper->members[call->member].machine, call->command->key) : NULL;
    safety_answer(stage->safety, call->checked, key != NULL ? key->value : NULL);

    if (key != NULL)
        end_call(stage, number, LAB_CALL_VALUE, key->value);
    else
        end_call(stage, number, reads ? LAB_CALL_NO_KEY : LAB_CALL_OK, reads ? "no such key" : "OK");
}

void paper_end_calls(struct stage *stage, size_t member)
{
    for (size_t i = stage->paper->first_waiting; i < stage->call_count; i++)
        if (!stage->paper->calls[i].is_over && stage->paper->calls[i].member == member)
            end_call(stage, i, LAB_CALL_STOPPED, "server stopped");
}

/* Reports a write to the linearizability checker (safety.h), after the member has applied its entry `index`
 * with this effect. */
static void report_applied_write(struct stage *stage, int member, uint64_t index, enum paper_effect effect)
{
    if (effect == PAPER_NO_WRITE) return;

    const struct paper_entry *entry = &server_of(stage, (size_t)member)->log[index - 1];
    const struct paper_command *command = entry->command;
    bool is_put = command->operation == PAPER_PUT;
    const struct paper_call *call = command->call != 0 ? &stage->paper->calls[command->call - 1] : NULL;

    const struct call_request write = {is_put ? CALL_PUT : CALL_INCREMENT, member, command->key,
                                       command->value};
    safety_applied_write(stage->safety, call != NULL ? call->checked : SAFETY_UNCHECKED, write,
                         call != NULL ? call->index : command->typed_at, entry->term);
    if (effect == PAPER_APPLIED_AGAIN && !is_put)
        safety_applied_twice(stage->safety, member, index, command->key);
}

void paper_on_apply(void *context, int member, uint64_t index)
{
    struct stage *stage = context;
    struct paper_cluster *cluster = stage->paper;
    const struct paper_command *command = cluster->members[member].server.log[index - 1].command;
    struct paper_machine *machine = &cluster->members[member].machine;
    if (index == 1) paper_machine_clear(machine);

    if (paper_machine_is_duplicate(machine, command) &&
        !paper_breaks_rule(server_of(stage, (size_t)member), LAB_RULE_DUPLICATE_CHECK))
        lab_notes_add(&stage->answers,
                      (struct lab_note){.kind = LAB_NOTE_REPEATED, .member = member, .index = index});
    else
        report_applied_write(stage, member, index, paper_machine_apply(machine, command));

    if (command->operation == PAPER_CONFIGURE && index > cluster->config_index) {
        cluster->config = command->config;
        cluster->config_index = index;
    }
    if (command->call != 0 && cluster->calls[command->call - 1].member == (size_t)member)
        answer(stage, command->call - 1);

    for (size_t i = cluster->first_waiting; i < stage->call_count; i++) {
        const struct paper_call *call = &cluster->calls[i];
        bool is_displaced =
            call->member == (size_t)member && call->index == index && call->command != command;
        if (is_displaced && !call->is_over &&
            paper_breaks_rule(server_of(stage, call->member), LAB_RULE_SAME_COMMAND))
            answer(stage, i);
    }
}

/* ---- handling a client's request at a member ---- */

int64_t paper_next_call(const struct stage *stage, size_t *number)
{
    int64_t next = INT64_MAX;
    for (size_t i = stage->paper->first_waiting; i < stage->call_count; i++) {
        const struct paper_call *call = &stage->paper->calls[i];
        bool arrives = call->arrives != 0 && stage->paper->members[call->member].life != LAB_FROZEN;
        int64_t at = arrives ? call->arrives : call->expires;
        if (call->is_over || at >= next) continue;
        next = at;
        *number = i;
    }
    return next;
}

static void write_without_raft(struct stage *stage, struct paper_server *server,
                               const struct paper_command *command)
{
    struct paper_message copy = {.type = RAFT_PROP,
                                 .from = server->id,
                                 .count = 1,
                                 .entries = {{1, command}}};
    paper_apply_alone(server, command);
    for (copy.to = 0; copy.to < (int)stage->paper->count; copy.to++)
        if (copy.to != server->id) server->world->send(stage, &copy);
}

static void redirect(struct stage *stage, size_t number, int leader)
{
    struct paper_call *call = &stage->paper->calls[number];
    if (leader == LAB_NOBODY) {
        end_call(stage, number, LAB_CALL_NO_LEADER, "no leader");
        return;
    }

    stage_note(stage, LAB_NOTE_REDIRECT, call->member)->peer = leader;
    call->member = (size_t)leader;
    call->arrives = stage_now(stage) + lab_default_settings.latency;
    stage_show_call(stage, number, call->member, call->asked);
}

/* Handles a call that arrives or expires. Figure 2 has no special case for reads, so they go through the log. */
void paper_run_call(struct stage *stage, size_t number)
{
    struct paper_call *call = &stage->paper->calls[number];
    struct paper_member *member = &stage->paper->members[call->member];
    struct paper_server *server = &member->server;
    bool is_without_raft = server->world->settings.is_without_raft;
    bool trusts_itself =
        server->role == RAFT_LEADER && lab_has(server->world->rules_off, LAB_RULE_CONFIRM_READ);
    bool checks_in_handler = lab_has(server->world->rules_off, LAB_RULE_DUPLICATE_CHECK);
    call->arrives = 0;

    if (stage_now(stage) >= call->expires) {
        end_call(stage, number, LAB_CALL_TIMEOUT, "request timed out");
    } else if (member->life != LAB_UP) {
        paper_end_calls(stage, call->member);
    } else if (call->command->operation == PAPER_GET &&
               (call->is_local || trusts_itself || is_without_raft)) {
        answer(stage, number);
    } else if (is_without_raft) {
        write_without_raft(stage, server, call->command);
    } else if (server->role != RAFT_LEADER) {
        redirect(stage, number, server->leader);
    } else if (checks_in_handler && paper_machine_is_duplicate(&member->machine, call->command)) {
        lab_notes_add(&stage->answers, (struct lab_note){.kind = LAB_NOTE_KNOWN_RETRY, .member = server->id});
        answer(stage, number);
    } else {
        call->index = server->last + 1;
        paper_server_propose(server, call->command);
        stage_note_steps(stage, server->id, server->outcome.fired);
    }
}

/* ---- requests ---- */

/* Sends a client's request. The returned pointer is valid until the next request. */
static struct paper_call *send_call(struct stage *stage, size_t member, struct paper_command *command,
                                    const char *asked)
{
    size_t number = stage->call_count;
    command->call = number + 1;
    ARRAY_ADD(stage->paper->calls, stage->call_count,
              (struct paper_call){.command = command,
                                  .asked = asked,
                                  .checked = SAFETY_UNCHECKED,
                                  .member = member,
                                  .arrives = stage_now(stage) + PAPER_REACTION_DELAY,
                                  .expires = stage_now(stage) + REQUEST_TIMEOUT});
    stage->action_delay = PAPER_REACTION_DELAY;
    stage_show_call(stage, number, member, asked);
    return &stage->paper->calls[number];
}

static struct paper_command *new_write(struct stage *stage, enum paper_operation operation, const char *key,
                                       const char *value)
{
    struct paper_command *command = paper_command_new(operation, key, value);
    command->request = ++stage->paper->requests;
    command->has_serial = stage->paper->world.settings.has_serials;

    /* Add the serial number to the displayed text only for an increment, because conditions match a put by
     * its plain text. */
    size_t size = strlen(command->text);
    if (command->has_serial && operation == PAPER_INCREMENT)
        snprintf(command->text + size, LAB_TEXT - size, "#%zu", command->request);
    return command;
}

void paper_request(struct stage *stage, size_t member, const struct lab_request *request, size_t checked)
{
    struct paper_command *command = request->is_put
                                        ? new_write(stage, PAPER_PUT, request->key, request->value)
                                        : paper_command_new(PAPER_GET, request->key, NULL);
    struct paper_call *call = send_call(stage, member, command, mem_strdup(lab_request_text(request).text));
    call->is_local = request->serializable;
    call->checked = checked;
}

struct error *stage_increment(struct stage *stage, size_t member, const char *key)
{
    TRY(stage_check_up(stage, member, SAY_NOBODY_ANSWERS));
    struct paper_call *call =
        send_call(stage, member, new_write(stage, PAPER_INCREMENT, key, NULL), mem_printf("incr %s", key));
    call->checked = safety_call(stage->safety, (struct call_request){CALL_INCREMENT, (int)member, key, NULL});
    return NULL;
}

struct error *stage_retry(struct stage *stage, size_t member)
{
    size_t number = stage->call_count;
    while (number > 0 && stage->paper->calls[number - 1].command->request == 0) number--;
    if (number-- == 0) return lab_error(ERROR_INVALID, SAY_NOTHING_TO_RETRY);
    TRY(stage_check_up(stage, member, SAY_NOBODY_ANSWERS));

    const struct paper_call first = stage->paper->calls[number];
    if (!first.is_over) end_call(stage, number, LAB_CALL_TIMEOUT, "request timed out");
    struct paper_call *call =
        send_call(stage, member, mem_dup(first.command, sizeof(*first.command)), first.asked);
    call->checked = first.checked;
    stage_detect_changes(stage);
    return NULL;
}

void stage_drop_reply(struct stage *stage)
{
    stage->paper->loses_reply = true;
}

/* ---- the `progress` command, which checks that a put succeeds in time ---- */

struct error *stage_ask_for_progress(struct stage *stage)
{
    if (stage_settings(stage).is_without_raft) return lab_error(ERROR_INVALID, SAY_RAFT_IS_OFF);
    if (stage->options.holds_timers) stage_hold_timers(stage, false);
    stage->paper->progress.is_awaited = true;
    stage->paper->progress.since = stage_now(stage);
    stage->paper->progress.term = 0;
    stage->paper->progress.first_call = stage->call_count;
    return NULL;
}

bool stage_awaits_progress(const struct stage *stage)
{
    return stage->paper->progress.is_awaited;
}

void paper_pursue_progress(struct stage *stage)
{
    enum {
        DEADLINE_IN_TIMEOUTS = 5
    }; /* the deadline, in election timeouts; the help text quotes this number */
    for (size_t i = 0; i < stage->paper->count; i++) {
        const struct paper_server *server = server_of(stage, i);
        if (server->role != RAFT_LEADER || server->current_term <= stage->paper->progress.term) continue;
        stage->paper->progress.term = server->current_term;
        error_free(stage_request(stage, i, (struct lab_request){.is_put = true, .key = "x"}));
    }
    if (stage_now(stage) <
        stage->paper->progress.since + DEADLINE_IN_TIMEOUTS * stage_settings(stage).timeout_max)
        return;
    stage->paper->progress.is_awaited = false;
    safety_no_progress(stage->safety);
}

/* ---- membership: every change of the voters passes through a joint configuration (§6) ---- */

static struct paper_config config_of(const struct stage *stage, size_t leader)
{
    const struct paper_server *server = server_of(stage, leader);
    return *paper_server_config(server, server->last);
}

/* Proposes a new configuration. Unlike a client's request, this is not delayed, because the change is based on the
 * leader's current configuration. */
static struct error *configure(struct stage *stage, size_t leader, unsigned voters, unsigned learners,
                               const char *text)
{
    struct paper_server *server = server_of(stage, leader);
    server->world->rules_off = stage->hooks.rules_off;
    if (stage->paper->members[leader].life == LAB_FROZEN)
        return lab_error(ERROR_INVALID, SAY_LEADER_FROZEN, lab_name((int)leader));
    if (paper_server_is_changing(server) && !lab_has(server->world->rules_off, LAB_RULE_ONE_CHANGE))
        return lab_error(ERROR_INVALID, SAY_CHANGE_NOT_COMMITTED, lab_name((int)leader));

    unsigned old = config_of(stage, leader).quorums[0];
    struct paper_command *command = paper_command_new(PAPER_CONFIGURE, text, NULL);
    command->config =
        (struct paper_config){.quorums = {voters, voters != old ? old : 0}, .learners = learners & ~voters};
    paper_server_propose(server, command);
    stage_detect_changes(stage);
    return NULL;
}

struct error *paper_add_learner(struct stage *stage, size_t leader)
{
    struct paper_config config = config_of(stage, leader);
    size_t next = stage->paper->count;
    return configure(stage, leader, config.quorums[0], config.learners | 1u << next,
                     lab_printf("+S%zu", next + 1).text);
}

static struct error *check_known(struct paper_config config, size_t member)
{
    if (lab_has(paper_voters(&config) | config.learners, (int)member)) return NULL;
    return lab_error(ERROR_INVALID, SAY_NOT_IN_CLUSTER, lab_name((int)member));
}

struct error *paper_promote(struct stage *stage, size_t leader, size_t member)
{
    struct paper_config config = config_of(stage, leader);
    TRY(check_known(config, member));
    return configure(stage, leader, config.quorums[0] | 1u << member, config.learners, "joint");
}

struct error *paper_remove(struct stage *stage, size_t leader, size_t member)
{
    struct paper_config config = config_of(stage, leader);
    unsigned others = ~(1u << member);
    TRY(check_known(config, member));
    if ((config.quorums[0] & others) == 0)
        return lab_error(ERROR_INVALID, SAY_IS_LAST_VOTER, lab_name((int)member));

    char text[LAB_TEXT] = "joint";
    if (!lab_has(config.quorums[0], (int)member)) snprintf(text, sizeof(text), "-S%zu", member + 1);
    return configure(stage, leader, config.quorums[0] & others, config.learners & others, text);
}

struct error *paper_joint(struct stage *stage, size_t leader, unsigned voters)
{
    struct paper_config config = config_of(stage, leader);
    for (size_t i = 0; i < LAB_MEMBERS_MAX; i++)
        if (lab_has(voters, (int)i)) TRY(check_known(config, i));
    return configure(stage, leader, voters, config.learners | config.quorums[0], "joint");
}
