/* The banner and the prompt: the leader or endpoint, the user, and active alarms. */
#include "shell/repl/repl_internal.h"

#include "base/duration.h"
#include "base/memory.h"
#include "base/text.h"

#include <stdlib.h>

/* The prompt waits at most this long for an answer, and an answer is reused for this long. */
#define PATIENCE    (300 * MILLISECOND)
#define STILL_HOLDS SECOND

/* The members' names, read again when an unknown member leads. */
struct repl_names {
    struct arena *arena;
    const Etcdserverpb__MemberListResponse *members;
};

static const char *name_of(const struct repl_names *names, uint64_t id)
{
    for (size_t i = 0; names->members != NULL && i < names->members->n_members; i++)
        if (names->members->members[i]->id == id && names->members->members[i]->name[0] != 0)
            return names->members->members[i]->name;
    return NULL;
}

static const char *leader_name(struct repl *repl, uint64_t leader)
{
    if (repl->names == NULL) repl->names = mem_zalloc(1, sizeof(*repl->names));
    struct repl_names *names = repl->names;
    const char *name = name_of(names, leader);
    if (name != NULL || leader == 0) return name;
    struct arena *arena = arena_new();
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    struct client_error *error =
        repl_call(repl, CLIENT_MEMBER_LIST, &request.base, PATIENCE, arena, &names->members);
    client_error_free(error);
    if (error != NULL) names->members = NULL;
    arena_free(names->arena);
    names->arena = arena;
    return name_of(names, leader);
}

/* Writes the alarms from the errors that a member reports: "memberID:... alarm:NOSPACE ". */
static void write_alarms(struct buf *out, const Etcdserverpb__StatusResponse *status)
{
    static const char *const alarms[] = {"NOSPACE", "CORRUPT"};
    for (size_t i = 0; i < sizeof(alarms) / sizeof(alarms[0]); i++) {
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

/* "root@m2 [NOSPACE]> ", or "127.0.0.1:2379?> " if no member answers. */
static void write_prompt(struct repl *repl, const Etcdserverpb__StatusResponse *status)
{
    struct buf text = {0};
    const char *user = user_of(repl);
    if (user[0] != 0) buf_printf(&text, "%.*s@", (int)strcspn(user, ":"), user);
    const char *leader = status != NULL ? leader_name(repl, status->leader) : NULL;
    buf_append_string(&text, leader != NULL ? leader : blocking_endpoint(repl->shell->session, 0));
    if (status != NULL && status->leader == 0) buf_append_string(&text, " [no leader]");
    if (status != NULL)
        write_alarms(&text, status);
    else
        buf_append_byte(&text, '?');
    buf_clear(&repl->prompt);
    print_visible(&repl->prompt, buf_bytes(&text));
    buf_append_string(&repl->prompt, "> ");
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
    if (repl->prompt_time != 0 && now - repl->prompt_time < STILL_HOLDS) return buf_string(&repl->prompt);
    /* The client reconnects rarely after a long outage, but here a user is waiting. */
    if (repl->is_out_of_contact) blocking_run(repl->shell->session, connect_now, NULL);
    struct arena *arena = arena_new();
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    Etcdserverpb__StatusResponse *status = NULL;
    struct client_error *error = repl_call(repl, CLIENT_STATUS, &request.base, PATIENCE, arena, &status);
    repl->is_out_of_contact = error != NULL;
    client_error_free(error);
    write_prompt(repl, error == NULL ? status : NULL);
    repl->prompt_time = client_now();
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
    const char *leader = leader_name(repl, status->leader), *user = user_of(repl);
    repl_print(repl, "etcd %s %s cluster %llx", status->version, dot,
               (unsigned long long)(status->header != NULL ? status->header->cluster_id : 0));
    const Etcdserverpb__MemberListResponse *members = repl->names->members;
    if (members != NULL)
        repl_print(repl, " %s %zu member%s", dot, members->n_members, members->n_members == 1 ? "" : "s");
    if (leader != NULL)
        repl_print(repl, ", leader %s", leader);
    else if (status->leader == 0)
        repl_print(repl, ", no leader");
    if (user[0] != 0) repl_print(repl, " %s user %.*s", dot, (int)strcspn(user, ":"), user);
    repl_print(repl, "\nType a command, Tab completes, \\? for shell commands, Ctrl-D to leave.\n");
}

void repl_greet(struct repl *repl)
{
    struct arena *arena = arena_new();
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    Etcdserverpb__StatusResponse *status = NULL;
    struct client_error *error =
        repl_call(repl, CLIENT_STATUS, &request.base, flag_int(&repl->shell->session_flags, "dial-timeout"),
                  arena, &status);
    if (error == NULL) {
        print_banner(repl, status);
    } else {
        struct buf text = {0};
        client_error_format(&text, error);
        repl_print(repl, "no member answers (%s); commands will try again\n", buf_string(&text));
        buf_deinit(&text);
        client_error_free(error);
    }
    write_prompt(repl, error == NULL ? status : NULL);
    repl->is_out_of_contact = error != NULL;
    repl->prompt_time = client_now();
    arena_free(arena);
}
