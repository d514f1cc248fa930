/* config show, set and reset. For a change, every member is first asked whether it would accept it. Then one
 * member makes the change, which is copied to the other members in the same way as a traffic rule. */
#include "api/message.h"
#include "base/arena_text.h"
#include "base/array.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/json_writer.h"
#include "rules/setting_table.h"
#include "shell/commands/command_rule.h"
#include "shell/commands/commands.h"
#include "shell/commands/load.h"
#include "shell/present/text_table.h"

#include <ctype.h>
#include <stdlib.h>

#define QUOTA "quota-backend-bytes"

enum { CELL_WIDTH_MAX = 48 };

/* Returns a setting's canonical name. `typed` may be spelled as a flag (--log-level) or as an environment
 * variable (ETCD_LOG_LEVEL). */
static char *setting_name(struct bytes typed, struct arena *arena)
{
    char *name = arena_string(arena, typed);
    for (char *at = name; *at != '\0'; at++) *at = (char)(*at == '_' ? '-' : tolower((unsigned char)*at));
    return name + (string_starts_with(name, "etcd-") ? strlen("etcd-") : strspn(name, "-"));
}

/* ---- config show ---- */

struct columns {
    const char **names;
    void **responses;
    size_t count;
};

static void add_column(struct columns *columns, const char *name, void *response, struct arena *arena)
{
    size_t at = columns->count, count = at;
    if (count == TEXT_TABLE_COLUMNS_MAX - 1) return;
    ARRAY_ADD_IN(arena, columns->names, count, name);
    ARRAY_ADD_IN(arena, columns->responses, columns->count, response);
    for (; at > 0 && strcmp(columns->names[at - 1], name) > 0; at--) {
        columns->names[at] = columns->names[at - 1];
        columns->responses[at] = columns->responses[at - 1];
    }
    columns->names[at] = name;
    columns->responses[at] = response;
}

/* For a member that cannot list its settings, builds a response with just its quota, read from its
 * metrics. */
static Cetcdpb__RulesResponse *settings_from_metrics(struct shell *shell, const char *endpoint)
{
    Cetcdpb__RulesResponse *response =
        (void *)message_new(&cetcdpb__rules_response__descriptor, shell->arena);
    Cetcdpb__SettingStatus *status = (void *)message_new(&cetcdpb__setting_status__descriptor, shell->arena);
    struct client_options options = shell->options;
    double quota = 0;
    options.endpoints = &endpoint;
    if (!call_succeeds(
            load_read_metric(&options, "etcd_server_quota_backend_bytes", shell->command_timeout, &quota)))
        return response;

    status->name = arena_strdup(shell->arena, QUOTA);
    status->value = arena_printf(shell->arena, "%.0f", quota);
    status->source = CETCDPB__SETTING_STATUS__SOURCE__OBSERVED;
    ARRAY_ADD_IN(shell->arena, response->settings, response->n_settings, status);
    return response;
}

/* Returns one table column for each member, sorted by name. Warns about members that report a problem, do not
 * answer, or do not support overrides. */
static struct columns columns_of(struct shell *shell, const struct broadcast *members)
{
    struct columns columns = {0};
    for (size_t i = 0; i < members->count; i++) {
        const Cetcdpb__RulesResponse *response = members->responses[i];
        add_column(&columns, rule_member_name(members, i), members->responses[i], shell->arena);
        if (*response->problem != '\0')
            rule_warn(shell, rule_member_name(members, i), "has a problem", response->problem);
    }
    for (size_t i = 0; i < members->failure_count; i++) {
        const struct broadcast_failure *failure = &members->failures[i];
        const char *name = rule_name_at(members, failure->endpoint);
        if (failure->code != GRPC_UNIMPLEMENTED) {
            rule_warn(shell, name, "did not answer, and gets overrides when the others reach it",
                      failure->text);
            continue;
        }
        rule_warn(shell, name, "follows no overrides, and shows only its quota", "it is upstream etcd");
        add_column(&columns, arena_escape_line(shell->arena, name),
                   settings_from_metrics(shell, failure->endpoint), shell->arena);
    }
    return columns;
}

static void print_settings(struct print_target *target, const void *response)
{
    const struct setting_table *settings = response;
    const struct columns *columns = target->detail;
    struct text_table table = TEXT_TABLE("SETTING");
    struct buf below = {0};
    for (size_t k = 0; k < columns->count; k++) text_table_add_title(&table, columns->names[k]);
    for (size_t i = 0; i < settings->count; i++) {
        const char *name = arena_escape_line(table.arena, settings->rows[i].name);
        text_table_add(&table, name);
        for (size_t k = 0; k < columns->count; k++) {
            const char *cell = setting_cell_text(settings->rows[i].cells[k], table.arena);
            bool is_wide = strlen(cell) > CELL_WIDTH_MAX;
            text_table_add(&table, is_wide ? "see below" : cell);
            if (is_wide) buf_printf(&below, "%s at %s: %s\n", name, columns->names[k], cell);
        }
    }
    text_table_print(&table, target,
                     target->style.format == OUTPUT_TABLE ? TEXT_TABLE_BOXED : TEXT_TABLE_ALIGNED);
    if (below.size > 0) buf_printf(target->out, "\n%s", buf_string(&below));
    buf_deinit(&below);
}

static void write_cell(struct buf *out, const char *member, const Cetcdpb__SettingStatus *cell)
{
    if (cell == NULL) return;
    json_open(out, NULL, '{');
    json_add_string(out, "name", cell->name);
    json_add_string(out, "member", member);
    json_add_string(out, "value", cell->value);
    json_add_string(out, "source", setting_source_name(cell));
    json_add_bool(out, "changeable", cell->changeable);
    if (cell->source == CETCDPB__SETTING_STATUS__SOURCE__OVERRIDE)
        json_add_string(out, "configured", cell->configured);
    if (cell->milliseconds_left > 0) json_add_uint(out, "milliseconds_left", cell->milliseconds_left);
    if (*cell->ignored != '\0') json_add_string(out, "ignored", cell->ignored);
    json_close(out, '}');
}

static void print_settings_json(struct print_target *target, const void *response)
{
    const struct setting_table *settings = response;
    const struct columns *columns = target->detail;
    json_open(target->out, NULL, '[');
    for (size_t i = 0; i < settings->count; i++)
        for (size_t k = 0; k < columns->count; k++)
            write_cell(target->out, columns->names[k], settings->rows[i].cells[k]);
    json_close_line(target->out, ']');
}

/* Whether one of `words` is a part of the setting's `name`. An "=VALUE" at the end of a word is ignored. */
static bool matches_any_word(const char *name, const struct words *words, struct arena *arena)
{
    for (size_t i = 0; i < words->count; i++) {
        struct bytes word = words->items[i];
        if (strstr(name, setting_name(bytes_split(&word, '='), arena)) != NULL) return true;
    }
    return false;
}

static int show(struct shell *shell, const struct broadcast *members, const struct words *words,
                bool shows_all)
{
    static const struct presentation presentation = {.by_format = {[OUTPUT_SIMPLE] = print_settings,
                                                                   [OUTPUT_TABLE] = print_settings,
                                                                   [OUTPUT_JSON] = print_settings_json}};
    const struct columns columns = columns_of(shell, members);
    struct setting_table all = setting_table_of(columns.responses, columns.count, shell->arena), shown = {0};
    for (size_t i = 0; i < all.count; i++) {
        const struct setting_row *row = &all.rows[i];
        bool is_wanted = words->count > 0 ? matches_any_word(row->name, words, shell->arena)
                                          : shows_all || row->is_notable;
        if (!is_wanted) continue;
        ARRAY_ADD_IN(shell->arena, shown.rows, shown.count, *row);
        for (size_t k = 0; k < columns.count; k++)
            if (row->cells[k] != NULL && *row->cells[k]->ignored != '\0')
                rule_warn(shell, columns.names[k],
                          arena_printf(shell->arena, "does not follow the override of %s", row->name),
                          row->cells[k]->ignored);
    }
    if (shown.count == 0 && words->count > 0)
        return shell_fail(shell, SHELL_FAILED,
                          "no member lists such a setting; `config show --all` has the names");
    return shell_show(shell, &presentation, &shown, &columns);
}

static int run_show(struct shell *shell, const struct invocation *line)
{
    struct broadcast members;
    int status = rule_ask_members(shell, line, CLIENT_SETTING_LIST, &members);
    if (status == SHELL_OK) status = show(shell, &members, &line->words, flag_bool(&line->flags, "all"));
    for (size_t i = 0; status == SHELL_OK && i < members.failure_count; i++)
        if (members.failures[i].code != GRPC_UNIMPLEMENTED) status = SHELL_FAILED;
    return status;
}

/* ---- config set and reset ---- */

static struct error *read_changes(const struct invocation *line, struct arena *arena,
                                  Cetcdpb__SettingSetRequest *request)
{
    bool resets = strcmp(line->command->name, "reset") == 0, is_valid = line->words.count > 0;
    for (size_t i = 0; i < line->words.count; i++) {
        Cetcdpb__SettingChange *change = (void *)message_new(&cetcdpb__setting_change__descriptor, arena);
        struct bytes value = line->words.items[i], name = bytes_split(&value, '=');
        is_valid &= resets == (name.size == line->words.items[i].size);
        change->name = setting_name(name, arena);
        change->value = arena_string(arena, value);
        change->reset = resets;
        ARRAY_ADD_IN(arena, request->changes, request->n_changes, change);
    }
    if (!is_valid)
        return error_new(ERROR_INVALID,
                         resets ? "config reset takes names, such as log-level"
                                : "config set takes NAME=VALUE, such as quota-backend-bytes=8GiB");
    if (resets || !flag_changed(&line->flags, "for")) return NULL;

    int64_t lifetime = flag_int(&line->flags, "for");
    request->milliseconds = (uint64_t)(lifetime / MILLISECOND);
    return lifetime < MILLISECOND ? error_new(ERROR_INVALID, "--for must be a time such as 30m") : NULL;
}

static int fail_at(struct shell *shell, const char *member, const char *what, struct client_error *error)
{
    return shell_fail(shell, SHELL_FAILED, "%s %s: %s", member, what,
                      arena_escape_line(shell->arena, client_error_take_text(error, shell->arena)));
}

/* Returns the member's quota, or 0 if it lists none. A negative quota means unlimited, and strtoull turns it
 * into a value larger than any real quota. */
static uint64_t quota_in(const Cetcdpb__RulesResponse *response)
{
    const Cetcdpb__SettingStatus *quota = setting_find(response, QUOTA);
    return quota == NULL ? 0 : strtoull(quota->value, NULL, 10);
}

/* Returns how many members have started, or SIZE_MAX if the member list is unknown. */
static size_t started_members(const struct broadcast *members)
{
    size_t count = 0;
    if (members->members == NULL) return SIZE_MAX;
    for (size_t i = 0; i < members->members->n_members; i++)
        count += members->members->members[i]->n_clienturls > 0;
    return count;
}

/* Refuses a change that could lower the quota unchecked. A single member whose database exceeds its quota
 * stops all writes, so a quota may be lowered only while every member can compare it with its database: not
 * later by expiry, nor when an absent member returns. */
static int guard_quota(struct shell *shell, const struct broadcast *members,
                       const Cetcdpb__SettingSetRequest *request, bool may_fall)
{
    for (size_t i = 0; i < request->n_changes; i++) {
        if (strcmp(request->changes[i]->name, QUOTA) != 0) continue;
        may_fall |= request->changes[i]->reset;
        if (request->milliseconds > 0)
            return shell_fail(shell, SHELL_FAILED,
                              "a quota cannot expire, since that could stop all writes; set it without "
                              "--for, and reset it later");
    }
    for (size_t i = 0; may_fall && i < members->failure_count; i++) {
        if (members->failures[i].code == GRPC_UNIMPLEMENTED) continue;
        return shell_fail(shell, SHELL_FAILED,
                          "%s does not answer, so nothing was changed: its database may not fit a lower "
                          "quota; start or remove that member first",
                          arena_escape_line(shell->arena,
                                            rule_name_at(members, members->failures[i].endpoint)));
    }
    if (may_fall && members->count + members->failure_count < started_members(members))
        return shell_fail(shell, SHELL_FAILED,
                          "not all members were asked, so nothing was changed: their databases may not fit a "
                          "lower quota; leave out --cluster=false");
    return SHELL_OK;
}

/* Asks every member whether it would accept the change. Afterwards, members->responses hold the settings that
 * would result. */
static int dry_run(struct shell *shell, struct broadcast *members, const Cetcdpb__SettingSetRequest *request)
{
    Cetcdpb__SettingListRequest trial = CETCDPB__SETTING_LIST_REQUEST__INIT;
    trial.supposed = request->changes;
    trial.n_supposed = request->n_changes;
    if (members->count == 0)
        return shell_fail(shell, SHELL_FAILED,
                          "these members are upstream etcd: edit each one's "
                          "configuration, and restart it");

    bool quota_falls = false;
    for (size_t i = 0; i < members->count; i++) {
        uint64_t quota = quota_in(members->responses[i]);
        struct client_error *error = rule_ask_one(shell, members, i, CLIENT_SETTING_LIST, &trial.base);
        if (error != NULL)
            return fail_at(shell, rule_member_name(members, i), "does not agree, so nothing was changed",
                           error);
        quota_falls |= quota_in(members->responses[i]) < quota;
    }
    return guard_quota(shell, members, request, quota_falls);
}

static const Cetcdpb__RulesResponse *response_at(const struct broadcast *members, size_t member)
{
    return members->responses[member];
}

static void merge_overrides(struct shell *shell, struct broadcast *members, size_t from, size_t to)
{
    Cetcdpb__RuleMergeRequest merge = CETCDPB__RULE_MERGE_REQUEST__INIT;
    merge.registers = response_at(members, from)->registers;
    if (from == to) return;
    struct client_error *error = rule_ask_one(shell, members, to, CLIENT_RULE_MERGE, &merge.base);
    if (error != NULL)
        rule_warn(shell, rule_member_name(members, to), "did not take the others' overrides", error->message);
    client_error_free(error);
}

static bool has_settings(const Cetcdpb__RulesResponse *response, const Cetcdpb__RulesResponse *predicted,
                         const Cetcdpb__SettingSetRequest *request)
{
    for (size_t i = 0; i < request->n_changes; i++) {
        const Cetcdpb__SettingStatus *found = setting_find(response, request->changes[i]->name),
                                     *wanted = setting_find(predicted, request->changes[i]->name);
        if (found == NULL || wanted == NULL) continue;
        if (found->source != wanted->source || strcmp(found->value, wanted->value) != 0) return false;
    }
    return true;
}

/* Passes the change from member `origin` to member `to`, by merging the origin's overrides. Repeats the
 * request at `to` only if the change is provisional and so cannot be merged, or if `to` has an override that
 * the origin did not receive. */
static void spread_change(struct shell *shell, struct broadcast *members, size_t origin, size_t to,
                          const Cetcdpb__SettingSetRequest *request, const Cetcdpb__RulesResponse *predicted)
{
    if (!response_at(members, origin)->is_provisional) {
        merge_overrides(shell, members, origin, to);
        client_error_free(rule_ask_one(shell, members, to, CLIENT_SETTING_LIST, EMPTY_REQUEST));
        const Cetcdpb__RulesResponse *result = response_at(members, to);
        if (result->is_provisional || has_settings(result, predicted, request)) return;
    }
    struct client_error *error = rule_ask_one(shell, members, to, CLIENT_SETTING_SET, &request->base);
    if (error != NULL)
        rule_warn(shell, rule_member_name(members, to), "did not take the change", error->message);
    client_error_free(error);
}

static int run_change(struct shell *shell, const struct invocation *line)
{
    Cetcdpb__SettingSetRequest request = CETCDPB__SETTING_SET_REQUEST__INIT;
    struct broadcast members;
    int status = shell_status_of(shell, SHELL_BAD_ARGUMENTS, read_changes(line, shell->arena, &request));
    if (status == SHELL_OK) status = rule_ask_members(shell, line, CLIENT_SETTING_LIST, &members);
    if (status == SHELL_OK) status = dry_run(shell, &members, &request);
    if (status != SHELL_OK) return status;
    if (flag_bool(&line->flags, "dry-run")) {
        if (rule_prints_text(shell)) shell_print(shell, "Nothing was changed. The result would be:\n");
        return show(shell, &members, &line->words, false);
    }

    /* First merge all members' overrides into the origin, because a change replaces only the overrides that
     * its member has seen. */
    size_t origin = rule_choose_origin(&members);
    const Cetcdpb__RulesResponse **predicted = arena_alloc(shell->arena, members.count * sizeof(void *));
    for (size_t i = 0; i < members.count; i++) predicted[i] = response_at(&members, i);
    for (size_t i = 0; i < members.count; i++) merge_overrides(shell, &members, i, origin);
    struct client_error *error = rule_ask_one(shell, &members, origin, CLIENT_SETTING_SET, &request.base);
    if (error != NULL)
        return fail_at(shell, rule_member_name(&members, origin), "did not confirm the change", error);
    for (size_t i = 0; i < members.count; i++)
        if (i != origin) spread_change(shell, &members, origin, i, &request, predicted[i]);

    rule_wait_until_saved(shell, &members);
    for (size_t i = 0; i < members.count; i++) {
        /* Drop the dry run's settings, so that they are not shown as real if the call below fails. */
        ((Cetcdpb__RulesResponse *)members.responses[i])->n_settings = 0;
        client_error_free(rule_ask_one(shell, &members, i, CLIENT_SETTING_LIST, EMPTY_REQUEST));
        if (response_at(&members, i)->is_provisional)
            rule_warn(shell, rule_member_name(&members, i), "has no quorum",
                      "the change is provisional until it reaches one");
    }
    return show(shell, &members, &line->words, false);
}

/* ---- flags and command definitions ---- */

static const struct flag show_flags[] = {
    {"all", 0, FLAG_BOOL, "false", "also show the settings that have their default everywhere", NULL},
    {0},
};
static const struct flag set_flags[] = {
    {"for", 0, FLAG_DURATION, "0s", "go back to the members' own values after this time, such as 30m", NULL},
    {"dry-run", 0, FLAG_BOOL, "false", "change nothing, only check and show the result", NULL},
    {0},
};

static const struct command config_show = {.name = "show",
                                           .topic = TOPIC_MEMBERS,
                                           .usage = "[options] [<name>...]",
                                           .summary = "Shows the members' settings and where they come from",
                                           .examples = "config show --all",
                                           .flags = show_flags,
                                           .run = run_show,
                                           .properties = COMMAND_ONLY_READS};
static const struct command config_set = {.name = "set",
                                          .topic = TOPIC_MEMBERS,
                                          .usage = "[options] <name>=<value>...",
                                          .summary =
                                              "Changes the quota, log level and more without a restart",
                                          .examples = "config set quota-backend-bytes=8GiB\n"
                                                      "config set log-level=debug --for 15m",
                                          .description =
                                              "The quota, automatic compaction and defragmentation, the log "
                                              "level and the backup schedule can be changed.",
                                          .flags = set_flags,
                                          .run = run_change,
                                          .properties = COMMAND_NEEDS_OURS};
static const struct command config_reset = {.name = "reset",
                                            .topic = TOPIC_MEMBERS,
                                            .usage = "[options] <name>...",
                                            .summary = "Returns settings to each member's own configuration",
                                            .examples = "config reset log-level",
                                            .flags = set_flags + 1, /* without --for */
                                            .run = run_change,
                                            .properties = COMMAND_NEEDS_OURS};

static const struct command *const config_children[] = {&config_show, &config_set, &config_reset, NULL};

const struct command command_config = {
    .name = "config",
    .topic = TOPIC_MEMBERS,
    .usage = "<subcommand>",
    .summary = "Shows and changes the members' settings",
    .inherited = rule_flags,
    .children = config_children,
};
