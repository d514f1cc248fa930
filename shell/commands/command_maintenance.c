/* alarm, move-leader and downgrade. */
#include "base/arena_text.h"
#include "base/id.h"
#include "shell/base/endpoints.h"
#include "shell/base/members.h"
#include "shell/commands/commands.h"
#include "shell/present/present_cluster.h"

/* ---- alarm ---- */

static int run_alarm_list(struct shell *shell, const struct invocation *line)
{
    Etcdserverpb__AlarmRequest request = ETCDSERVERPB__ALARM_REQUEST__INIT;
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    return shell_call_and_show(shell, line, CLIENT_ALARM, &request.base, SHELL_BOUNDED, &present_alarm,
                               members_for_names(shell));
}

/* Clears all alarms one by one and prints them. */
static int run_alarm_disarm(struct shell *shell, const struct invocation *line)
{
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    Etcdserverpb__AlarmRequest get = ETCDSERVERPB__ALARM_REQUEST__INIT;
    ProtobufCMessage *message;
    struct client_error *error = shell_call(shell, CLIENT_ALARM, &get.base, SHELL_BOUNDED, NULL, &message);
    if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);
    const Etcdserverpb__AlarmResponse *active = (const Etcdserverpb__AlarmResponse *)message;
    const Etcdserverpb__MemberListResponse *names = members_for_names(shell);
    if (shell->streams.confirm != NULL) shell_show(shell, &present_alarm, active, names);
    if (active->n_alarms > 0 && !shell_confirm(shell, "Clear %zu alarm(s)?", active->n_alarms))
        return SHELL_FAILED;
    Etcdserverpb__AlarmResponse cleared = ETCDSERVERPB__ALARM_RESPONSE__INIT;
    cleared.alarms = arena_alloc(shell->arena, (active->n_alarms + 1) * sizeof(*cleared.alarms));
    for (size_t i = 0; i < active->n_alarms; i++) {
        Etcdserverpb__AlarmRequest request = ETCDSERVERPB__ALARM_REQUEST__INIT;
        request.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE;
        request.memberid = active->alarms[i]->memberid;
        request.alarm = active->alarms[i]->alarm;
        error = shell_call(shell, CLIENT_ALARM, &request.base, SHELL_BOUNDED, NULL, &message);
        if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);
        const Etcdserverpb__AlarmResponse *response = (const Etcdserverpb__AlarmResponse *)message;
        cleared.header = response->header;
        if (response->n_alarms > 0) cleared.alarms[cleared.n_alarms++] = response->alarms[0];
    }
    return shell_show(shell, &present_alarm, &cleared, names);
}

static const struct command alarm_list = {.name = "list",
                                          .usage = "",
                                          .wrong_count = "alarm list command accepts no arguments",
                                          .summary =
                                              "Lists the active alarms and the members that raised them",
                                          .examples = "alarm list",
                                          .run = run_alarm_list,
                                          .properties = COMMAND_ONLY_READS};
static const struct command alarm_disarm = {.name = "disarm",
                                            .usage = "",
                                            .wrong_count = "alarm disarm command accepts no arguments",
                                            .summary =
                                                "Clears all alarms; fix the cause first, or they will return",
                                            .examples = "alarm disarm",
                                            .run = run_alarm_disarm};
static const struct command *const alarm_children[] = {&alarm_disarm, &alarm_list, NULL};

const struct command command_alarm = {
    .name = "alarm",
    .topic = TOPIC_SPACE,
    .usage = "<subcommand>",
    .summary = "Shows and clears the alarms NOSPACE and CORRUPT, which stop writes",
    .children = alarm_children,
    .properties = COMMAND_DEFAULTS_TO_HELP,
};

/* ---- move-leader ---- */

/* Finds the first endpoint that is the leader. */
static int find_leader(struct shell *shell, const struct endpoint_list *endpoints, const char **leader,
                       uint64_t *id)
{
    for (size_t i = 0; i < endpoints->count; i++) {
        const Etcdserverpb__StatusResponse *response;
        struct client_error *error =
            shell_call(shell, CLIENT_STATUS, EMPTY_REQUEST, SHELL_BOUNDED, endpoints->items[i], &response);
        if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);
        if (response->header == NULL || response->header->member_id != response->leader) continue;
        *leader = endpoints->items[i];
        *id = response->leader;
        return SHELL_OK;
    }
    return shell_fail(shell, SHELL_BAD_ARGUMENTS, "no leader endpoint given at [%s]",
                      arena_join(shell->arena, endpoints->items, endpoints->count, " "));
}

/* etcdctl only considers the given endpoints. With names, any member may be the leader. */
static struct endpoint_list leader_candidates(struct shell *shell, const struct invocation *line,
                                              uint64_t target)
{
    uint64_t id;
    bool is_id = id_parse_member(word_string(&line->words, 0), &id, NULL) && id == target;
    const char **leader = (const char **)arena_alloc(shell->arena, sizeof(*leader));
    *leader = is_id && members_use_etcd_errors(shell, line) ? NULL : members_leader_endpoint(shell, NULL);
    if (*leader != NULL) return (struct endpoint_list){leader, 1, NULL};
    const struct flag_value *typed = flag_find(&line->flags, "endpoints");
    return (struct endpoint_list){typed->list, typed->list_size, NULL};
}

static const struct flag move_leader_flags[] = {
    MEMBERS_BY_NAME_FLAG,
    {0},
};

static int run_move_leader(struct shell *shell, const struct invocation *line)
{
    Etcdserverpb__MoveLeaderRequest request = ETCDSERVERPB__MOVE_LEADER_REQUEST__INIT;
    struct endpoint_list endpoints = {0};
    int status = members_find(shell, line, "", "", &request.targetid);
    const char *leader = NULL;
    struct move_leader_detail detail = {.to = request.targetid};
    if (status == SHELL_OK) status = shell_open(shell, line);
    if (status == SHELL_OK) endpoints = leader_candidates(shell, line, request.targetid);
    if (status == SHELL_OK) status = find_leader(shell, &endpoints, &leader, &detail.from);
    if (status != SHELL_OK) return status;
    detail.names = members_for_names(shell);
    ProtobufCMessage *response;
    struct client_error *error =
        shell_call(shell, CLIENT_MOVE_LEADER, &request.base, SHELL_BOUNDED, leader, &response);
    if (error != NULL) return shell_fail_call(shell, SHELL_FAILED, error);
    return shell_show(shell, &present_move_leader, response, &detail);
}

const struct command command_move_leader = {
    .name = "move-leader",
    .topic = TOPIC_MEMBERS,
    .usage = "<member>",
    .wrong_count = "move-leader command needs 1 argument",
    .summary = "Makes another member the leader",
    .examples = "move-leader m2",
    .description = "With an id instead of a name, the current leader must be among the endpoints.",
    .flags = move_leader_flags,
    .run = run_move_leader,
    .takes = {WORD_VOTER},
};

/* ---- downgrade ---- */

static int call_downgrade(struct shell *shell, const struct invocation *line,
                          Etcdserverpb__DowngradeRequest__DowngradeAction action)
{
    Etcdserverpb__DowngradeRequest request = ETCDSERVERPB__DOWNGRADE_REQUEST__INIT;
    request.action = action;
    if (line->words.count > 0) request.version = (char *)(uintptr_t)word_string(&line->words, 0);
    return shell_call_and_show(shell, line, CLIENT_DOWNGRADE, &request.base, SHELL_BOUNDED,
                               &present_downgrade, line->command->name);
}

static int check_version(struct shell *shell, const struct invocation *line)
{
    if (line->words.count == 0) return shell_fail(shell, SHELL_BAD_ARGUMENTS, "TARGET_VERSION not provided");
    if (line->words.count > 1) return shell_fail(shell, SHELL_BAD_ARGUMENTS, "too many arguments");
    if (line->words.items[0].size == 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "target version not provided");
    return SHELL_OK;
}

static int run_downgrade_validate(struct shell *shell, const struct invocation *line)
{
    int status = check_version(shell, line);
    if (status != SHELL_OK) return status;
    return call_downgrade(shell, line, ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__VALIDATE);
}

static int run_downgrade_enable(struct shell *shell, const struct invocation *line)
{
    int status = check_version(shell, line);
    if (status != SHELL_OK) return status;
    if (!shell_confirm(shell, "Start the cluster's downgrade to %s?", word_string(&line->words, 0)))
        return SHELL_FAILED;
    return call_downgrade(shell, line, ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__ENABLE);
}

static int run_downgrade_cancel(struct shell *shell, const struct invocation *line)
{
    return call_downgrade(shell, line, ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__CANCEL);
}

static const struct command downgrade_validate = {
    .name = "validate",
    .usage = "<TARGET_VERSION>",
    .surplus = SURPLUS_LEFT_TO_RUN,
    .summary = "Checks whether the cluster can be downgraded to this version; changes nothing",
    .examples = "downgrade validate 3.5",
    .run = run_downgrade_validate,
    .properties = COMMAND_ONLY_READS};
static const struct command downgrade_enable = {
    .name = "enable",
    .usage = "<TARGET_VERSION>",
    .surplus = SURPLUS_LEFT_TO_RUN,
    .summary = "Lowers the cluster's version, so that older binaries can replace the members",
    .examples = "downgrade enable 3.5",
    .run = run_downgrade_enable};
static const struct command downgrade_cancel = {.name = "cancel",
                                                .usage = "",
                                                .wrong_count = "too many arguments",
                                                .summary = "Cancels a downgrade that is in progress",
                                                .examples = "downgrade cancel",
                                                .run = run_downgrade_cancel};
static const struct command *const downgrade_children[] = {&downgrade_validate, &downgrade_enable,
                                                           &downgrade_cancel, NULL};

const struct command command_downgrade = {
    .name = "downgrade",
    .topic = TOPIC_MEMBERS,
    .usage = "<subcommand>",
    .summary = "Lowers the cluster's version",
    .children = downgrade_children,
    .properties = COMMAND_DEFAULTS_TO_HELP,
};
