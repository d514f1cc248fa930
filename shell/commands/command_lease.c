/* lease grant, revoke, timetolive, list and keep-alive. */
#include "base/id.h"
#include "base/text.h"
#include "shell/base/leases.h"
#include "shell/base/shell.h"
#include "shell/commands/commands.h"
#include "shell/commands/kv_request.h"
#include "shell/present/present_lease.h"

/* Finds the lease that the first word names, and opens the shell. */
static int read_id(struct shell *shell, const struct invocation *line, int64_t *lease)
{
    return leases_find(shell, line, line->words.items[0], "bad lease ID arg", lease);
}

static int fail_to(struct shell *shell, const char *what, struct client_error *error)
{
    return shell_fail(shell, SHELL_FAILED, "failed to %s lease (%s)", what,
                      client_error_take_text(error, shell->arena));
}

/* Parses a TTL in seconds. Except in one-shot commands, durations such as "90s" and "1h" are valid too. */
static bool read_ttl(const struct shell *shell, const char *text, int64_t *ttl, struct buf *reason)
{
    struct buf why = {0};
    bool good = text_parse_int64(text, 10, ttl, &why);
    if (good || shell->streams.manner == SHELL_ONE_SHOT) {
        buf_printf(reason, "bad TTL (%s)", buf_string(&why));
    } else {
        good = kv_parse_ttl(text, ttl);
        buf_printf(reason, KV_NO_TTL, text);
    }
    buf_deinit(&why);
    return good;
}

static int run_grant(struct shell *shell, const struct invocation *line)
{
    if (line->words.count != 1)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          shell->streams.manner == SHELL_ONE_SHOT
                              ? "lease grant command needs TTL argument"
                              : "lease grant needs a TTL, such as 60, 10m or 1h");
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    struct buf reason = {0};
    int status = SHELL_OK;
    if (!read_ttl(shell, word_string(&line->words, 0), &request.ttl, &reason))
        status = shell_fail(shell, SHELL_BAD_ARGUMENTS, "%s", buf_string(&reason));
    buf_deinit(&reason);
    if (status == SHELL_OK) status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    ProtobufCMessage *response;
    struct client_error *error =
        shell_call(shell, CLIENT_LEASE_GRANT, &request.base, SHELL_BOUNDED, NULL, &response);
    if (error != NULL) return fail_to(shell, "grant", error);
    if (!shell->streams.is_captured) return shell_show(shell, &present_lease_grant, response, NULL);
    shell_print(shell, "%016llx",
                (unsigned long long)((const Etcdserverpb__LeaseGrantResponse *)response)->id);
    return SHELL_OK;
}

/* `lease` is NULL if it could not be read. */
static bool confirm_revoke(struct shell *shell, int64_t id,
                           const Etcdserverpb__LeaseTimeToLiveResponse *lease)
{
    enum { KEYS_NAMED_MAX = 3 };
    const struct id_text name = present_lease_id(id);
    if (lease == NULL) return shell_confirm(shell, "Revoke lease %s and delete its keys?", name.text);
    if (lease->n_keys == 0) return shell_confirm(shell, "Revoke lease %s, which has no keys?", name.text);
    return shell_confirm(shell, "Revoke lease %s and delete its key%s %s?", name.text,
                         lease->n_keys > 1 ? "s" : "",
                         present_lease_keys(lease, KEYS_NAMED_MAX, shell->arena));
}

static int fail_to_revoke(struct shell *shell, const struct invocation *line, struct client_error *error)
{
    bool is_unknown = client_error_is(error, API_ERROR_LEASE_NOT_FOUND);
    int status = fail_to(shell, "revoke", error);
    if (is_unknown) leases_hint_near(shell, line->words.items[0]);
    return status;
}

static int run_revoke(struct shell *shell, const struct invocation *line)
{
    Etcdserverpb__LeaseRevokeRequest request = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    int status = read_id(shell, line, &request.id);
    if (status != SHELL_OK) return status;
    if (shell->streams.confirm != NULL) {
        const Etcdserverpb__LeaseTimeToLiveResponse *lease = leases_try_read(shell, request.id);
        if (leases_is_missing(lease))
            return fail_to_revoke(shell, line,
                                  client_error_from_text(api_error_text(API_ERROR_LEASE_NOT_FOUND)));
        if (!confirm_revoke(shell, request.id, lease)) return SHELL_FAILED;
    }

    ProtobufCMessage *response;
    struct client_error *error =
        shell_call(shell, CLIENT_LEASE_REVOKE, &request.base, SHELL_BOUNDED, NULL, &response);
    if (error != NULL) return fail_to_revoke(shell, line, error);
    return shell_show(shell, &present_lease_revoke, response, &(struct lease_detail){.lease = request.id});
}

static const struct flag time_to_live_flags[] = {
    {"keys", 0, FLAG_BOOL, "false", "also show the keys attached to this lease", NULL},
    {0},
};

static int run_time_to_live(struct shell *shell, const struct invocation *line)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    int status = read_id(shell, line, &request.id);
    if (status != SHELL_OK) return status;
    request.keys = flag_bool(&line->flags, "keys");
    ProtobufCMessage *response;
    struct client_error *error =
        shell_call(shell, CLIENT_LEASE_TIME_TO_LIVE, &request.base, SHELL_PATIENT, NULL, &response);
    if (error != NULL) return shell_fail_call(shell, SHELL_BAD_CONNECTION, error);
    status = shell_show(shell, &present_lease_time_to_live, response,
                        &(struct lease_detail){.lease = request.id, .keys = request.keys});
    if (((const Etcdserverpb__LeaseTimeToLiveResponse *)response)->grantedttl == 0)
        leases_hint_near(shell, line->words.items[0]);
    return status;
}

/* Prints the leases with their TTLs and keys. That takes one call per lease, so it looks up at most
 * LOOKUPS_MAX leases, and stops after the command timeout. */
static int show_leases(struct shell *shell, const Etcdserverpb__LeaseLeasesResponse *list)
{
    enum { LOOKUPS_MAX = 1000 };
    const Etcdserverpb__LeaseTimeToLiveResponse **leases =
        arena_zalloc(shell->arena, list->n_leases * sizeof(*leases));
    int64_t deadline = client_now() + shell->command_timeout;
    size_t known = 0;
    for (size_t i = 0; i < list->n_leases && i < LOOKUPS_MAX && client_now() < deadline; i++) {
        leases[i] = leases_try_read(shell, list->leases[i]->id);
        known += leases[i] != NULL;
    }
    int status = shell_show(shell, &present_lease_table, list, leases);
    if (known < list->n_leases)
        shell_note(shell, "%zu of %zu leases could not be read; lease timetolive --keys ID shows one",
                   list->n_leases - known, list->n_leases);
    return status;
}

static int fail_list(struct shell *shell, struct client_error *error)
{
    bool is_denied = client_error_is(error, API_ERROR_PERMISSION_DENIED);
    int status = shell_fail_call(shell, SHELL_BAD_CONNECTION, error);
    if (is_denied && shell->streams.manner == SHELL_INTERACTIVE)
        shell_hint(
            shell,
            "the list is only for users who may read all leased keys; `ls -l` shows the leases of your keys");
    return status;
}

static int run_list(struct shell *shell, const struct invocation *line)
{
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    ProtobufCMessage *response;
    struct client_error *error =
        shell_call(shell, CLIENT_LEASE_LEASES, EMPTY_REQUEST, SHELL_PATIENT, NULL, &response);
    if (error != NULL) return fail_list(shell, error);
    const Etcdserverpb__LeaseLeasesResponse *list = (const Etcdserverpb__LeaseLeasesResponse *)response;
    if (!shell_is_read_by_person(shell) || list->n_leases == 0)
        return shell_show(shell, &present_lease_list, response, NULL);
    return show_leases(shell, list);
}

/* ---- keep-alive ---- */

static const struct flag keep_alive_flags[] = {
    {"once", 0, FLAG_BOOL, "false", "renew the lease once and exit", NULL},
    {0},
};

static int keep_alive_once(struct shell *shell, int64_t lease, struct bytes typed)
{
    ProtobufCMessage *response;
    struct client_error *error =
        blocking_keep_alive_once(shell->client, lease, NULL, shell->arena, &response);
    if (error == NULL) return shell_show(shell, &present_lease_keep_alive, response, NULL);
    bool is_unknown = client_error_is(error, API_ERROR_LEASE_NOT_FOUND);
    int status = shell_fail_call(shell, SHELL_BAD_CONNECTION, error);
    if (is_unknown) leases_hint_near(shell, typed);
    return status;
}

/* Reports the end of the keep-alive stream, which means that the lease has expired or an error occurred. */
static int keep_alive_ended(struct shell *shell, int64_t lease, struct blocking_event *event)
{
    if (event->error != NULL && !client_error_is(event->error, API_ERROR_LEASE_NOT_FOUND)) {
        struct client_error *error = event->error;
        event->error = NULL;
        return shell_fail_call(shell, SHELL_BAD_CONNECTION, error);
    }
    if (shell->style.format == OUTPUT_SIMPLE)
        shell_print(shell, "lease %s expired or revoked.\n", id_of_lease(lease).text);
    return SHELL_OK;
}

static int run_keep_alive(struct shell *shell, const struct invocation *line)
{
    int64_t lease;
    int status = read_id(shell, line, &lease);
    if (status != SHELL_OK) return status;
    if (flag_bool(&line->flags, "once")) return keep_alive_once(shell, lease, line->words.items[0]);
    struct blocking_inbox *inbox = blocking_inbox_new(shell->client);
    blocking_keep_alive(inbox, lease, NULL);
    struct blocking_event event;
    for (bool more = true; more && status == SHELL_OK;) {
        if (blocking_next(inbox, 0, &event) == BLOCKING_INTERRUPTED) break;
        more = event.kind == CLIENT_EVENT_MESSAGE;
        status = more ? shell_show(shell, &present_lease_keep_alive, event.response, NULL)
                      : keep_alive_ended(shell, lease, &event);
        blocking_event_deinit(&event);
    }
    blocking_inbox_free(inbox);
    return status;
}

static void refine_keep_alive(const struct invocation *line, struct command_traits *traits)
{
    if (flag_bool(&line->flags, "once")) traits->properties &= ~(unsigned)COMMAND_ENDLESS;
}

static const struct command lease_grant = {
    .name = "grant",
    .usage = "<ttl>",
    .surplus = SURPLUS_LEFT_TO_RUN,
    .summary = "Creates a lease that expires after ttl seconds unless it is renewed",
    .examples = "lease grant 60",
    .run = run_grant,
    .properties = COMMAND_SUPPORTS_DRY_RUN,
    .takes = {WORD_TTL}};
static const struct command lease_revoke = {.name = "revoke",
                                            .usage = "<leaseID>",
                                            .wrong_count = "lease revoke command needs 1 argument",
                                            .summary = "Revokes a lease and deletes its keys",
                                            .examples = "lease revoke 694d77aa9e38260f",
                                            .run = run_revoke,
                                            .properties = COMMAND_SUPPORTS_DRY_RUN,
                                            .takes = {WORD_LEASE}};
static const struct command lease_time_to_live = {.name = "timetolive",
                                                  .usage = "<leaseID> [options]",
                                                  .wrong_count =
                                                      "lease timetolive command needs lease ID as argument",
                                                  .summary = "Shows how many seconds a lease has left",
                                                  .examples = "lease timetolive 694d77aa9e38260f --keys",
                                                  .flags = time_to_live_flags,
                                                  .run = run_time_to_live,
                                                  .takes = {WORD_LEASE},
                                                  .properties = COMMAND_ONLY_READS};
static const struct command lease_list = {.name = "list",
                                          .usage = "",
                                          .summary =
                                              "Lists the lease ids; in the shell, also their TTLs and keys",
                                          .examples = "lease list",
                                          .run = run_list,
                                          .properties = COMMAND_ONLY_READS};
static const struct command lease_keep_alive = {.name = "keep-alive",
                                                .usage = "[options] <leaseID>",
                                                .wrong_count =
                                                    "lease keep-alive command needs lease ID as argument",
                                                .summary = "Renews a lease until interrupted",
                                                .examples = "lease keep-alive 694d77aa9e38260f --once",
                                                .flags = keep_alive_flags,
                                                .run = run_keep_alive,
                                                .refine = refine_keep_alive,
                                                .takes = {WORD_LEASE},
                                                .properties = COMMAND_ENDLESS};

static const struct command *const lease_children[] = {
    &lease_grant, &lease_revoke, &lease_time_to_live, &lease_list, &lease_keep_alive, NULL,
};

const struct command command_lease = {
    .name = "lease",
    .topic = TOPIC_LEASES,
    .usage = "<subcommand>",
    .summary = "Manages leases, which make keys expire",
    .description = "In the shell, a lease is given by its id or by one of its keys.",
    .children = lease_children,
    .properties = COMMAND_DEFAULTS_TO_HELP,
};
