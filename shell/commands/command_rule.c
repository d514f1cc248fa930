/* rule block, throttle, cap, list and remove. A change is made at one member, and this command then copies it
 * to the other members, so that it also reaches members that are cut off from each other. */
#include "shell/commands/command_rule.h"
#include "api/message.h"
#include "base/arena_text.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/quantity.h"
#include "shell/commands/commands.h"

#define SAVE_WAIT_MAX      (2 * SECOND)
#define SAVE_POLL_INTERVAL (20 * MILLISECOND)

/* ---- asking the members ---- */

static const char upstream_message[] = "it is upstream etcd, which has no rules";

int rule_ask_members(struct shell *shell, const struct invocation *line, enum client_rpc rpc,
                     struct broadcast *members)
{
    if (*flag_string(&line->flags, "from") != '\0')
        return shell_fail(shell, SHELL_FAILED, "only running members have %s; a file does not",
                          rpc == CLIENT_RULE_LIST ? "rules" : "settings");
    int status = shell_open_early(shell, line);
    if (status != SHELL_OK) return status;

    const struct broadcast_options options = {.rpc = rpc,
                                              .request = EMPTY_REQUEST,
                                              .timeout = shell->command_timeout,
                                              .only_given = !flag_bool(&line->flags, "cluster"),
                                              .continues_if_unimplemented = true};
    *members = broadcast_call(shell->client, &options, shell->arena);
    if (members->count > 0) return SHELL_OK;
    if (rpc == CLIENT_SETTING_LIST && members->failures[0].code == GRPC_UNIMPLEMENTED) return SHELL_OK;
    return shell_fail(shell, SHELL_FAILED, "%s: %s", members->failures[0].endpoint,
                      broadcast_explain(&members->failures[0], upstream_message));
}

/* Sends the request to one member. On success, the response replaces that member's entry in
 * members->responses. */
struct client_error *rule_ask_one(struct shell *shell, struct broadcast *members, size_t member,
                                  enum client_rpc rpc, const ProtobufCMessage *request)
{
    ProtobufCMessage *response;
    struct client_error *error =
        shell_call(shell, rpc, request, SHELL_BOUNDED, members->endpoints[member], &response);
    if (error == NULL) members->responses[member] = response;
    return error;
}

/* ---- warning about members that did not answer, have a problem, or have not saved a change ---- */

void rule_warn(struct shell *shell, const char *member, const char *what, const char *why)
{
    const char *text = arena_printf(shell->arena, "Warning: %s %s: %s", member, what, why);
    shell_print_error(shell, "%s\n", arena_escape_line(shell->arena, text));
}

const char *rule_name_at(const struct broadcast *members, const char *endpoint)
{
    for (size_t i = 0; members->members != NULL && i < members->members->n_members; i++) {
        const Etcdserverpb__Member *member = members->members->members[i];
        for (size_t k = 0; k < member->n_clienturls; k++)
            if (strcmp(url_without_scheme(member->clienturls[k]), url_without_scheme(endpoint)) == 0)
                return arena_printf(members->arena, "%s (%s)", member->name, endpoint);
    }
    return endpoint;
}

static void warn_of_members(struct shell *shell, const struct broadcast *members)
{
    for (size_t i = 0; i < members->failure_count; i++) {
        const struct broadcast_failure *failure = &members->failures[i];
        rule_warn(shell, rule_name_at(members, failure->endpoint),
                  failure->code == GRPC_UNIMPLEMENTED
                      ? "does not enforce rules"
                      : "did not answer, and may have other rules until the rest reach it",
                  broadcast_explain(failure, upstream_message));
    }
    for (size_t i = 0; i < members->count; i++) {
        const Cetcdpb__RulesResponse *response = members->responses[i];
        if (*response->problem != '\0')
            rule_warn(shell, rule_member_name(members, i), "has a problem", response->problem);
    }
}

static bool is_saving(const Cetcdpb__RulesResponse *response)
{
    return response->unsaved;
}

void rule_wait_until_saved(struct shell *shell, struct broadcast *members)
{
    int64_t end = client_now() + SAVE_WAIT_MAX;
    for (size_t i = 0; i < members->count; i++) {
        while (is_saving(members->responses[i]) && shell_sleep(shell, SAVE_POLL_INTERVAL)) {
            client_error_free(rule_ask_one(shell, members, i, CLIENT_RULE_LIST, EMPTY_REQUEST));
            if (client_now() >= end) break;
        }
        if (is_saving(members->responses[i]))
            rule_warn(shell, rule_member_name(members, i), "has not saved the change", "it keeps trying");
    }
}

/* ---- making a change at all members ---- */

size_t rule_choose_origin(const struct broadcast *members)
{
    for (size_t i = 0; i < members->count; i++) {
        const Cetcdpb__RulesResponse *response = members->responses[i];
        if (!response->lacks_leader) return i;
    }
    return 0;
}

struct change {
    enum client_rpc rpc;
    const ProtobufCMessage *request;
    const char *name;
    const Cetcdpb__Rule *rule; /* the rule to set; NULL to remove the rule `name` */
};

static bool has_change(const struct broadcast *members, size_t member, const struct change *change)
{
    const Cetcdpb__RuleStatus *found = rule_find_status(members->responses[member], change->name);
    if (change->rule == NULL) return found == NULL;
    return found != NULL && rule_is_same(found->rule, change->rule);
}

/* Brings the change to one member. *made is the response of the last member that made the change, or NULL.
 * Merging that member's edit is preferred to making a second edit, which a later removal might not see. The
 * request is repeated only if the merge cannot do the job: a provisional edit is not in the registers, and
 * this member may have a rule of the same name that the others lack. */
static struct client_error *change_member(struct shell *shell, struct broadcast *members, size_t member,
                                          const struct change *change, const Cetcdpb__RulesResponse **made)
{
    if (*made != NULL) {
        Cetcdpb__RuleMergeRequest merge = CETCDPB__RULE_MERGE_REQUEST__INIT;
        merge.registers = (*made)->registers;
        struct client_error *error = rule_ask_one(shell, members, member, CLIENT_RULE_MERGE, &merge.base);
        if (error != NULL) return error;
    }
    bool is_carried = *made != NULL && !(*made)->is_provisional;
    /* Send the request even if the member already has the same rule, so that the rule gets a new expiry. */
    bool is_first_set = !is_carried && change->rule != NULL;
    if (!is_first_set && has_change(members, member, change)) return NULL;

    struct client_error *error = rule_ask_one(shell, members, member, change->rpc, change->request);
    const Cetcdpb__RulesResponse *response = members->responses[member];
    if (error == NULL && !(is_carried && response->is_provisional)) *made = response;
    return error;
}

/* Makes the change at all members. Succeeds if at least one has made it, because that member passes it on. */
static int change_members(struct shell *shell, struct broadcast *members, const struct change *change)
{
    const Cetcdpb__RulesResponse *made = NULL;
    struct buf done = {0};
    size_t origin = rule_choose_origin(members);
    for (size_t turn = 0; turn < members->count; turn++) {
        size_t i = (origin + turn) % members->count;
        struct client_error *error = change_member(shell, members, i, change, &made);
        if (error == NULL) {
            buf_printf(&done, "%s%s", done.size > 0 ? ", " : "", rule_member_name(members, i));
            continue;
        }
        rule_warn(shell, rule_member_name(members, i), "did not take the change", error->message);
        client_error_free(error);
    }
    const char *names = arena_take_text(shell->arena, &done);
    if (made == NULL) return shell_fail(shell, SHELL_FAILED, "no member has confirmed the change");

    rule_wait_until_saved(shell, members);
    warn_of_members(shell, members);
    if (!rule_prints_text(shell)) return rule_show_list(shell, members, change->name);
    const char *state = change->rule == NULL ? "removed" : change->rule->observe ? "observing" : "in force";
    shell_print(shell, "Rule %s is %s at %s\n", change->name, state, names);
    return SHELL_OK;
}

/* ---- the commands ---- */

static struct error *read_rule(const struct invocation *line, struct arena *arena,
                               Cetcdpb__RuleSetRequest *request)
{
    Cetcdpb__Rule *rule = request->rule = rule_new(RULE_BLOCK, arena);
    while (strcmp(rule_action_name(rule->action), line->command->name) != 0) rule->action++;
    for (size_t i = 0; i < line->words.count; i++) TRY(rule_parse_target(rule, line->words.items[i], arena));
    for (enum rule_measure measure = 0; measure < RULE_MEASURES; measure++) {
        const char *flag = rule_measure_name(measure);
        if (flag_find(&line->flags, flag) != NULL && flag_changed(&line->flags, flag))
            TRY(rule_parse_limit(rule, measure, flag_string(&line->flags, flag), arena));
    }

    if (rule->action != RULE_BLOCK) {
        struct error *error =
            quantity_parse_size(flag_string(&line->flags, "larger-than"), &rule->larger_than);
        if (error != NULL) return error_wrap(error, "--larger-than");
        rule->method = arena_strdup(arena, flag_string(&line->flags, "method"));
    }
    rule->writes = rule->action == RULE_BLOCK && flag_bool(&line->flags, "writes");
    rule->observe = flag_bool(&line->flags, "observe");
    rule->reason = arena_strdup(arena, flag_string(&line->flags, "reason"));
    rule->name = flag_changed(&line->flags, "name") ? arena_strdup(arena, flag_string(&line->flags, "name"))
                                                    : rule_default_name(rule, arena);

    int64_t lifetime = flag_int(&line->flags, "for");
    if (flag_changed(&line->flags, "for") && lifetime < MILLISECOND)
        return error_new(ERROR_INVALID,
                         "--for must be a time such as 30m; without it, the rule stays until it is removed");
    request->milliseconds = (uint64_t)(lifetime / MILLISECOND);
    return rule_check(rule);
}

static int run_set(struct shell *shell, const struct invocation *line)
{
    Cetcdpb__RuleSetRequest request = CETCDPB__RULE_SET_REQUEST__INIT;
    struct broadcast members;
    int status = shell_status_of(shell, SHELL_BAD_ARGUMENTS, read_rule(line, shell->arena, &request));
    if (status == SHELL_OK) status = rule_ask_members(shell, line, CLIENT_RULE_LIST, &members);
    if (status != SHELL_OK) return status;

    const char *summary = NULL;
    status = rule_preview(shell, &members, request.rule, flag_bool(&line->flags, "dry-run"), &summary);
    if (flag_bool(&line->flags, "dry-run")) {
        warn_of_members(shell, &members);
        return status;
    }
    if (!request.rule->observe && !shell_confirm(shell, "%s. Set it?", summary)) return SHELL_FAILED;

    struct change change = {CLIENT_RULE_SET, &request.base, request.rule->name, request.rule};
    return change_members(shell, &members, &change);
}

static int run_remove(struct shell *shell, const struct invocation *line)
{
    Cetcdpb__RuleRemoveRequest request = CETCDPB__RULE_REMOVE_REQUEST__INIT;
    struct broadcast members;
    if (line->words.count != 1)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "rule remove takes the name of a rule; `rule list` shows them");
    int status = rule_ask_members(shell, line, CLIENT_RULE_LIST, &members);
    if (status != SHELL_OK) return status;

    request.name = arena_string(shell->arena, line->words.items[0]);
    const struct change change = {CLIENT_RULE_REMOVE, &request.base, request.name, NULL};
    for (size_t i = 0; i < members.count; i++)
        if (!has_change(&members, i, &change)) return change_members(shell, &members, &change);
    warn_of_members(shell, &members);
    return shell_fail(shell, SHELL_FAILED,
                      "no member that answered has a rule \"%s\"; `rule list` shows the names",
                      arena_escape_line(shell->arena, request.name));
}

static int run_list(struct shell *shell, const struct invocation *line)
{
    struct broadcast members;
    int status = rule_ask_members(shell, line, CLIENT_RULE_LIST, &members);
    if (status != SHELL_OK) return status;
    status = rule_show_list(shell, &members, NULL);
    warn_of_members(shell, &members);
    return status == SHELL_OK && members.failure_count > 0 ? SHELL_FAILED : status;
}

/* ---- flags and command definitions ---- */

/* clang-format off */
#define SET_FLAGS \
    {"prefix", 0, FLAG_STRING, "", "the same as the target prefix:KEY", NULL}, \
    {"for", 0, FLAG_DURATION, "0s", "remove the rule after this time, such as 30m", NULL}, \
    {"observe", 0, FLAG_BOOL, "false", "only count what the rule would refuse or delay", NULL}, \
    {"dry-run", 0, FLAG_BOOL, "false", "change nothing, show whom the rule would hit", NULL}, \
    {"name", 0, FLAG_STRING, "", "the rule's name, which refused clients see; replaces a rule of that name", NULL}, \
    {"reason", 0, FLAG_STRING, "", "a note for other operators and the audit log", NULL}
/* clang-format on */

#define TARGETS "A target is user:NAME, cert:NAME, address:IP[/BITS] or prefix:KEY. All targets must match.\n"

#define SCOPE_FLAGS(methods)                                                                                 \
    {"method", 0, FLAG_STRING, "", "only calls of this method; Range includes RangeStream", (methods)},      \
    {                                                                                                        \
        "larger-than", 0, FLAG_STRING, "0", "exempt calls up to this size; a cap counts only the request",   \
            NULL                                                                                             \
    }

static const struct flag block_flags[] = {
    {"writes", 0, FLAG_BOOL, "false", "let reads, watches and lease renewals pass", NULL},
    SET_FLAGS,
    {0},
};
static const struct flag throttle_flags[] = {
    {"requests", 0, FLAG_STRING, "", "requests per second", NULL},
    {"bytes", 0, FLAG_STRING, "", "bytes of requests and answers per second, such as 10MB", NULL},
    SCOPE_FLAGS("Range Put Txn DeleteRange Watch"),
    SET_FLAGS,
    {0},
};
static const struct flag cap_flags[] = {
    {"bytes", 0, FLAG_STRING, "", "bytes of live keys and values, such as 500MB", NULL},
    {"keys", 0, FLAG_STRING, "", "number of live keys", NULL},
    {"leases", 0, FLAG_STRING, "", "number of leases", NULL},
    {"connections", 0, FLAG_STRING, "", "number of connections to each member; the rest are closed", NULL},
    SCOPE_FLAGS("Put Txn"),
    SET_FLAGS,
    {0},
};
const struct flag rule_flags[] = {
    {"cluster", 0, FLAG_BOOL, "true", "ask all members; false: only the endpoints, which tell the others",
     NULL},
    {0},
};

static const struct command rule_block = {
    .name = "block",
    .topic = TOPIC_CLIENTS,
    .usage = "[options] <target>...",
    .summary = "Refuses a client's requests, or those for a prefix",
    .examples = "rule block address:10.0.0.7 --for 1h\n"
                "# Make keys read-only\n"
                "rule block --prefix /app/ --writes",
    .description = TARGETS "Matching streams end. An administrator's maintenance commands still get through.",
    .flags = block_flags,
    .operand = OPERAND_PREFIX_TARGET,
    .run = run_set,
    .properties = COMMAND_ASKS};
static const struct command rule_throttle = {
    .name = "throttle",
    .topic = TOPIC_CLIENTS,
    .usage = "[options] <target>...",
    .summary = "Limits the requests or bytes per second",
    .examples = "rule throttle user:reports --requests 100",
    .description = TARGETS
    "All who match share the rate at each member. A request waits for up to a second, or is refused.",
    .flags = throttle_flags,
    .operand = OPERAND_PREFIX_TARGET,
    .run = run_set,
    .properties = COMMAND_ASKS};
static const struct command rule_cap = {
    .name = "cap",
    .topic = TOPIC_CLIENTS,
    .usage = "[options] <target>...",
    .summary = "Limits the stored bytes, keys, leases or connections",
    .examples = "rule cap --prefix /reports/ --bytes 500MB --name reports",
    .description =
        TARGETS "With a prefix, all keys under it count. Reads, deletes and writes that add nothing pass.",
    .flags = cap_flags,
    .operand = OPERAND_PREFIX_TARGET,
    .run = run_set,
    .properties = COMMAND_ASKS};
static const struct command rule_list = {
    .name = "list",
    .usage = "",
    .summary = "Lists the rules, what they have refused, and the members that lack them",
    .examples = "rule list",
    .run = run_list,
    .properties = COMMAND_ONLY_READS};
static const struct command rule_remove = {.name = "remove",
                                           .usage = "<name>",
                                           .summary = "Removes a rule",
                                           .examples = "rule remove reports",
                                           .run = run_remove};

static const struct command *const rule_children[] = {&rule_block, &rule_throttle, &rule_cap,
                                                      &rule_list,  &rule_remove,   NULL};

const struct command command_rule = {
    .name = "rule",
    .topic = TOPIC_CLIENTS,
    .usage = "<subcommand>",
    .summary = "Blocks, throttles or caps a client or a key prefix",
    .inherited = rule_flags,
    .children = rule_children,
    .properties = COMMAND_NEEDS_OURS,
};
