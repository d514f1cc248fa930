/* The banner and the prompt: the members that commands go to, the user, and active alarms. */
#include "shell/repl/repl_internal.h"

#include "api/response.h"
#include "base/array.h"
#include "base/duration.h"
#include "base/escape.h"
#include "base/memory.h"
#include "base/text.h"
#include "shell/base/members.h"

#include <stdlib.h>

/* How long the prompt waits for a member's status. */
#define PROMPT_TIMEOUT (300 * MILLISECOND)
/* How long a prompt is cached. */
#define PROMPT_LIFETIME SECOND

/* How long to wait before retrying the status request to an endpoint that did not answer. */
#define RETRY_INTERVAL (30 * SECOND)

enum { NAMES_SHOWN_MAX = 3 };

struct repl_names {
    struct arena *arena;
    const Etcdserverpb__MemberListResponse *members; /* read again when an unknown member answers */
    struct {
        uint64_t member; /* 0: unknown */
        int64_t asked_at;
    } endpoints[NAMES_SHOWN_MAX];
};

static const char *name_of(const struct repl_names *names, uint64_t id)
{
    const Etcdserverpb__Member *member = members_with_id(names->members, id);
    return member != NULL && member->name[0] != 0 ? member->name : NULL;
}

static const char *member_name(struct repl *repl, uint64_t id)
{
    struct repl_names *names = repl->names;
    const char *name = name_of(names, id);
    if (name != NULL || id == 0) return name;
    struct arena *arena = arena_new();
    client_error_free(
        repl_call(repl, CLIENT_MEMBER_LIST, EMPTY_REQUEST, PROMPT_TIMEOUT, arena, &names->members));
    arena_free(names->arena);
    names->arena = arena;
    return name_of(names, id);
}

/* Asks each endpoint for its member id. The member list is not enough, because the advertised addresses may
 * differ from the endpoints. */
static void identify_endpoints(struct repl *repl, const Etcdserverpb__StatusResponse *status,
                               struct arena *arena)
{
    struct blocking_client *client = repl->shell->session;
    size_t count = blocking_endpoint_count(client);
    if (repl->names == NULL) repl->names = mem_zalloc(1, sizeof(*repl->names));
    for (size_t i = 0; i < count && i < NAMES_SHOWN_MAX && status != NULL; i++) {
        const Etcdserverpb__StatusResponse *answer = count == 1 ? status : NULL;
        int64_t asked_at = repl->names->endpoints[i].asked_at;
        if (answer == NULL && repl->names->endpoints[i].member == 0 &&
            (asked_at == 0 || client_now() - asked_at > RETRY_INTERVAL)) {
            answer = blocking_status(client, blocking_endpoint(client, i), PROMPT_TIMEOUT, arena);
            repl->names->endpoints[i].asked_at = client_now();
        }
        if (answer != NULL && answer->header != NULL)
            repl->names->endpoints[i].member = answer->header->member_id;
        member_name(repl, repl->names->endpoints[i].member);
    }
}

/* Writes the members that commands go to, such as "m1,m2,m3". */
static void write_members(const struct repl *repl, struct buf *out)
{
    struct blocking_client *client = repl->shell->session;
    size_t count = blocking_endpoint_count(client);
    for (size_t i = 0; i < count && i < NAMES_SHOWN_MAX; i++) {
        bool is_known = repl->names != NULL && !repl->is_out_of_contact;
        const char *name = is_known ? name_of(repl->names, repl->names->endpoints[i].member) : NULL;
        buf_printf(out, "%s%s", i > 0 ? "," : "", name != NULL ? name : blocking_endpoint(client, i));
    }
    if (count > NAMES_SHOWN_MAX) buf_printf(out, "+%zu", count - NAMES_SHOWN_MAX);
}

void repl_write_target(const struct repl *repl, struct buf *out)
{
    const struct flag_value *own = repl->shell->own_endpoints;
    if (own == NULL) write_members(repl, out);
    for (size_t i = 0; own != NULL && i < own->list_size; i++)
        buf_printf(out, "%s%s", i > 0 ? "," : "", own->list[i]);
}

/* Writes the alarms from the errors that a member reports: "memberID:... alarm:NOSPACE ". */
static void write_alarms(struct buf *out, const Etcdserverpb__StatusResponse *status)
{
    static const char *const alarms[] = {"NOSPACE", "CORRUPT"};
    for (size_t i = 0; i < ARRAY_COUNT(alarms); i++) {
        bool raised = false;
        for (size_t j = 0; j < status->n_errors; j++)
            raised = raised || strstr(status->errors[j], alarms[i]) != NULL;
        if (raised) buf_printf(out, " [%s]", alarms[i]);
    }
}

static const char *user_of(const struct repl *repl)
{
    return flag_string(&repl->shell->session_flags, "user");
}

/* Builds a prompt such as "root@m2 [NOSPACE]> ", or "127.0.0.1:2379?> " if no member answers. */
static void write_prompt(struct repl *repl, const Etcdserverpb__StatusResponse *status)
{
    struct buf text = {0};
    const char *user = user_of(repl);
    if (user[0] != 0) buf_printf(&text, "%.*s@", (int)strcspn(user, ":"), user);
    write_members(repl, &text);
    if (repl->is_dry) buf_append_string(&text, " [dry run]");
    if (status != NULL && status->leader == 0) buf_append_string(&text, " [no leader]");
    if (status != NULL)
        write_alarms(&text, status);
    else
        buf_append_byte(&text, '?');
    buf_clear(&repl->prompt);
    escape_text(&repl->prompt, buf_bytes(&text));
    buf_append_string(&repl->prompt, "> ");
    repl->prompt_time = client_now();
    buf_deinit(&text);
}

static void connect_now(void *context, struct client *client)
{
    (void)context;
    client_connect_now(client);
}

const char *repl_prompt(struct repl *repl)
{
    int64_t now = client_now();
    if (repl->prompt_time != 0 && now - repl->prompt_time < PROMPT_LIFETIME) return buf_string(&repl->prompt);
    /* Reconnect at once: after a long outage the client's backoff is long, and a user is waiting. */
    if (repl->is_out_of_contact) blocking_run(repl->shell->session, connect_now, NULL);
    struct arena *arena = arena_new();
    Etcdserverpb__StatusResponse *status = NULL;
    struct client_error *error =
        repl_call(repl, CLIENT_STATUS, EMPTY_REQUEST, PROMPT_TIMEOUT, arena, &status);
    repl->is_out_of_contact = error != NULL && !client_error_is_refusal(error);
    client_error_free(error);
    identify_endpoints(repl, status, arena);
    write_prompt(repl, status);
    arena_free(arena);
    return buf_string(&repl->prompt);
}

void repl_prompt_deinit(struct repl *repl)
{
    buf_deinit(&repl->prompt);
    if (repl->names != NULL) arena_free(repl->names->arena);
    free(repl->names);
    repl->names = NULL;
}

/* ---- The banner ---- */

static void print_banner(struct repl *repl, const Etcdserverpb__StatusResponse *status)
{
    const char *dot = repl->utf8 ? "·" : "-";
    const char *leader = member_name(repl, status->leader), *user = user_of(repl);
    repl_print(repl, "etcd %s %s cluster %llx", status->version, dot,
               (unsigned long long)response_header(&status->base)->cluster_id);
    const Etcdserverpb__MemberListResponse *members = repl->names->members;
    if (members != NULL)
        repl_print(repl, " %s %zu member%s", dot, members->n_members, members->n_members == 1 ? "" : "s");
    if (leader != NULL)
        repl_print(repl, ", leader %s", leader);
    else if (status->leader == 0)
        repl_print(repl, ", no leader");
    if (user[0] != 0) repl_print(repl, " %s user %.*s", dot, (int)strcspn(user, ":"), user);
    repl_print(repl, "\nType a command, Tab completes, \\? for shell commands, Ctrl-D to exit.\n");
}

void repl_greet(struct repl *repl)
{
    struct arena *arena = arena_new();
    Etcdserverpb__StatusResponse *status = NULL;
    struct client_error *error =
        repl_call(repl, CLIENT_STATUS, EMPTY_REQUEST, flag_int(&repl->shell->session_flags, "dial-timeout"),
                  arena, &status);
    repl->is_out_of_contact = error != NULL && !client_error_is_refusal(error);
    identify_endpoints(repl, status, arena);

    if (error == NULL)
        print_banner(repl, status);
    else if (repl->is_out_of_contact)
        repl_print(repl, "no member answers (%s); commands will try again\n",
                   client_error_take_text(error, arena));
    else
        repl_print(repl, "the cluster answers, but does not tell this user its status (%s)\n",
                   client_error_take_text(error, arena));

    write_prompt(repl, status);
    arena_free(arena);
}
