/* endpoint health, status and hashkv. */
#include "api/response.h"
#include "base/arena_text.h"
#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/thread.h"
#include "shell/base/endpoints.h"
#include "shell/base/long_call.h"
#include "shell/base/members.h"
#include "shell/base/time_flag.h"
#include "shell/commands/commands.h"
#include "shell/present/present_cluster.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

static const struct flag endpoint_flags[] = {
    {"cluster", 0, FLAG_BOOL, "false", "use all endpoints from the cluster's member list", NULL},
    {0},
};

/* ---- status, hashkv: in turn ---- */

struct visits {
    struct endpoint_answer *answers;
    size_t count;
    const char *last_error; /* NULL: all succeeded */
};

static int visit_all(struct shell *shell, const struct invocation *line, enum client_rpc rpc,
                     const ProtobufCMessage *request, const char *what, struct visits *visits)
{
    struct endpoint_list endpoints;
    int status = endpoints_read(shell, line, &endpoints);
    if (status == SHELL_OK) status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    *visits = (struct visits){
        .answers = arena_alloc(shell->arena, (endpoints.count + 1) * sizeof(struct endpoint_answer))};
    for (size_t i = 0; i < endpoints.count; i++) {
        ProtobufCMessage *response;
        struct client_error *error =
            rpc == CLIENT_HASH_KV
                ? long_call(shell, line, rpc, request, endpoints.items[i], &response)
                : shell_call(shell, rpc, request, SHELL_BOUNDED, endpoints.items[i], &response);
        if (error == NULL) {
            visits->answers[visits->count++] = (struct endpoint_answer){endpoints.items[i], response};
            continue;
        }
        visits->last_error = client_error_take_text(error, shell->arena);
        shell_print_error(shell, "Failed to get the %s of endpoint %s (%s)\n", what, endpoints.items[i],
                          visits->last_error);
    }
    return SHELL_OK;
}

static int run_status(struct shell *shell, const struct invocation *line)
{
    struct visits visits;
    int status = visit_all(shell, line, CLIENT_STATUS, EMPTY_REQUEST, "status", &visits);
    if (status != SHELL_OK) return status;
    const struct endpoint_answers answers = {visits.answers, visits.count};
    status = shell_show(shell, &present_endpoint_status, &answers,
                        visits.count > 0 ? members_for_names(shell) : NULL);
    return status == SHELL_OK && visits.last_error != NULL ? SHELL_FAILED : status;
}

static const struct flag hash_flags[] = {
    {"rev", 0, FLAG_INT, "0", "hash up to this revision (0: all)", NULL},
    CLUSTER_AT_FLAG("at", "hash up to this time"),
    {0},
};

static void store_hashes(struct endpoint_hashes *hashes, const struct endpoint_answers *answers)
{
    hashes->count = 0;
    for (size_t i = 0; i < answers->count; i++) {
        const Etcdserverpb__HashKVResponse *response = (const void *)answers->items[i].response;
        struct endpoint_hash hash = {.hash = response->hash, .revision = response->hash_revision};
        snprintf(hash.endpoint, sizeof(hash.endpoint), "%s", answers->items[i].endpoint);
        ARRAY_ADD(hashes->items, hashes->count, hash);
    }
}

static int run_hash(struct shell *shell, const struct invocation *line)
{
    Etcdserverpb__HashKVRequest request = ETCDSERVERPB__HASH_KVREQUEST__INIT;
    struct visits visits;
    int status = flag_changed(&line->flags, "at") ? shell_open(shell, line) : SHELL_OK;
    if (status == SHELL_OK)
        status = time_flag_revision(shell, line, (struct time_keys){0}, &request.revision);
    if (status == SHELL_OK) status = visit_all(shell, line, CLIENT_HASH_KV, &request.base, "hash", &visits);
    if (status != SHELL_OK) return status;
    const struct endpoint_answers answers = {visits.answers, visits.count};
    store_hashes(&shell->hashes, &answers);
    status = shell_show(shell, &present_endpoint_hash_kv, &answers, NULL);
    if (status != SHELL_OK || visits.last_error == NULL) return status;
    return shell_fail(shell, SHELL_FAILED, "%s", visits.last_error);
}

/* ---- health: all at once, a client each ---- */

struct check_up {
    pthread_t thread;
    bool started;
    const char *endpoint;
    struct client_options options;
    int64_t timeout;
    struct ward *ward;
    bool healthy;
    uint64_t member_id; /* 0 if the member has not answered */
    int64_t took;
    struct buf error;
    char *cause; /* the reason for the error, for people; NULL: unknown */
};

/* The results in the order in which the checks end. */
struct ward {
    pthread_mutex_t lock;
    struct check_up **done;
    size_t done_count;
};

/* The cause is not part of the JSON output, which programs read. */
static void note_error(struct check_up *check, struct client_error *error)
{
    check->cause = error->cause;
    error->cause = NULL;
    client_error_format(&check->error, error);
    client_error_free(error);
}

/* A member with an active alarm is unhealthy. */
static void look_for_alarms(struct check_up *check, struct blocking_client *client, struct arena *arena,
                            int64_t deadline)
{
    Etcdserverpb__AlarmRequest request = ETCDSERVERPB__ALARM_REQUEST__INIT;
    const struct client_call_options options = {.deadline = deadline};
    const Etcdserverpb__AlarmResponse *response;
    struct client_error *error =
        blocking_call(client, CLIENT_ALARM, &request.base, &options, arena, &response);
    check->healthy = error == NULL;
    if (error != NULL) {
        buf_append_string(&check->error, "Unable to fetch the alarm list");
        client_error_free(error);
        return;
    }
    check->member_id = response_header(&response->base)->member_id;
    if (response->n_alarms == 0) return;
    check->healthy = false;
    buf_append_string(&check->error, "Active Alarm(s): ");
    for (size_t i = 0; i < response->n_alarms; i++) {
        const ProtobufCEnumValue *name =
            protobuf_c_enum_descriptor_get_value(&etcdserverpb__alarm_type__descriptor,
                                                 (int)response->alarms[i]->alarm);
        buf_printf(&check->error, "%s ", name != NULL ? name->name : "UNKNOWN");
    }
}

static void examine(struct check_up *check, struct blocking_client *client)
{
    static const char key[] = "health";
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = (ProtobufCBinaryData){.len = sizeof(key) - 1, .data = (uint8_t *)(uintptr_t)key};
    struct arena *arena = arena_new();
    int64_t start = client_now(), deadline = client_deadline_after(check->timeout);
    const struct client_call_options options = {.deadline = deadline};
    struct client_error *error = blocking_call(client, CLIENT_RANGE, &request.base, &options, arena, NULL);
    check->took = client_now() - start;
    /* A refusal for lack of permission needs a committed proposal, too. */
    if (error == NULL || client_error_is(error, API_ERROR_PERMISSION_DENIED)) {
        client_error_free(error);
        look_for_alarms(check, client, arena, deadline);
    } else {
        note_error(check, error);
    }
    arena_free(arena);
}

static void *check_thread(void *argument)
{
    struct check_up *check = argument;
    struct blocking_client *client = NULL;
    struct client_error *refused = NULL;
    struct error *error = blocking_new(&check->options, &client, &refused);
    if (refused != NULL)
        note_error(check, refused);
    else if (error != NULL)
        buf_append_string(&check->error, error->text);
    else
        examine(check, client);
    error_free(error);
    blocking_free(client);
    pthread_mutex_lock(&check->ward->lock);
    check->ward->done[check->ward->done_count++] = check;
    pthread_mutex_unlock(&check->ward->lock);
    return NULL;
}

/* For a person, puts the results in the order of the endpoints, and adds the members' names to these. */
static void sort_and_name(struct shell *shell, const struct invocation *line, struct check_up *checks,
                          struct ward *ward)
{
    const char *answering = NULL;
    for (size_t i = 0; i < ward->done_count; i++) {
        ward->done[i] = &checks[i];
        if (checks[i].member_id != 0) answering = checks[i].endpoint;
    }
    if (answering == NULL || shell_open(shell, line) != SHELL_OK) return;

    const Etcdserverpb__MemberListResponse *list = members_try_list(shell, answering);
    for (struct check_up *check = checks; check < checks + ward->done_count; check++) {
        const Etcdserverpb__Member *member = check->member_id != 0 ? members_with_id(list, check->member_id)
                                                                   : members_at(list, check->endpoint);
        if (member == NULL) continue;
        check->endpoint = arena_printf(shell->arena, "%s (%s)", check->endpoint,
                                       arena_escape_line(shell->arena, member->name));
    }
}

static int show_healths(struct shell *shell, const struct ward *ward)
{
    struct endpoint_health *items = arena_alloc(shell->arena, (ward->done_count + 1) * sizeof(*items));
    bool all_well = true;
    for (size_t i = 0; i < ward->done_count; i++) {
        struct check_up *check = ward->done[i];
        struct buf took = {0};
        text_go_duration(&took, check->took);
        items[i] = (struct endpoint_health){
            .endpoint = check->endpoint,
            .healthy = check->healthy,
            .took = arena_string(shell->arena, buf_bytes(&took)),
            .error = arena_string(shell->arena, buf_bytes(&check->error)),
        };
        all_well = all_well && check->healthy;
        buf_deinit(&took);
    }
    const struct endpoint_healths healths = {items, ward->done_count};
    int status = shell_show(shell, &present_endpoint_health, &healths, NULL);
    for (size_t i = 0; i < ward->done_count && shell->style.format == OUTPUT_SIMPLE; i++) {
        const char *cause = ward->done[i]->cause;
        if (!items[i].healthy)
            shell_print_error(shell, "%s is unhealthy: failed to commit proposal: %s%s%s\n",
                              items[i].endpoint, items[i].error, cause == NULL ? "" : ": ",
                              cause == NULL ? "" : cause);
    }
    if (status != SHELL_OK || all_well) return status;
    return shell_fail(shell, SHELL_FAILED, "unhealthy cluster");
}

static int run_health(struct shell *shell, const struct invocation *line)
{
    struct endpoint_list endpoints;
    int status = endpoints_read(shell, line, &endpoints);
    if (status != SHELL_OK) return status;
    if (endpoints.count > CLIENT_ENDPOINTS_MAX)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "more than %d endpoints", CLIENT_ENDPOINTS_MAX);
    struct ward ward = {.done = arena_alloc(shell->arena, (endpoints.count + 1) * sizeof(struct check_up *))};
    pthread_mutex_init(&ward.lock, NULL);
    struct check_up *checks = mem_zalloc(endpoints.count + 1, sizeof(*checks));
    for (size_t i = 0; i < endpoints.count; i++) {
        struct check_up *check = &checks[i];
        check->endpoint = endpoints.items[i];
        check->options = shell->options;
        check->options.endpoints = &check->endpoint;
        check->options.endpoint_count = 1;
        check->timeout = shell->command_timeout;
        check->ward = &ward;
        check->started = thread_start(&check->thread, "health", check_thread, check) == 0;
        if (!check->started) check_thread(check);
    }
    for (size_t i = 0; i < endpoints.count; i++)
        if (checks[i].started) pthread_join(checks[i].thread, NULL);
    if (shell_is_read_by_person(shell)) sort_and_name(shell, line, checks, &ward);
    status = show_healths(shell, &ward);
    for (size_t i = 0; i < endpoints.count; i++) {
        buf_deinit(&checks[i].error);
        free(checks[i].cause);
    }
    pthread_mutex_destroy(&ward.lock);
    free(checks);
    return status;
}

static const struct command endpoint_health = {.name = "health",
                                               .topic = TOPIC_TROUBLE,
                                               .usage = "",
                                               .summary =
                                                   "Checks that each endpoint answers and has no alarms",
                                               .examples = "endpoint health --cluster",
                                               .run = run_health,
                                               .properties = COMMAND_ONLY_READS};
static const struct command endpoint_status = {
    .name = "status",
    .topic = TOPIC_TROUBLE,
    .usage = "",
    .summary = "Shows the leader, versions and database sizes",
    .examples = "endpoint status --cluster -w table",
    .description = "The simple format's columns are: endpoint, ID, version, storage version, db size, in "
                   "use, percentage not in use, quota, is leader, is learner, raft term, raft index, raft "
                   "applied index, errors, downgrade target version, downgrade enabled.",
    .run = run_status,
    .properties = COMMAND_ONLY_READS};
static const struct command endpoint_hash = {.name = "hashkv",
                                             .topic = TOPIC_TROUBLE,
                                             .usage = "",
                                             .summary = "Hashes each endpoint's data, to compare members",
                                             .examples = "endpoint hashkv --cluster",
                                             .flags = hash_flags,
                                             .run = run_hash,
                                             .properties = COMMAND_ONLY_READS};

static const struct command *const endpoint_children[] = {&endpoint_health, &endpoint_status, &endpoint_hash,
                                                          NULL};

const struct command command_endpoint = {
    .name = "endpoint",
    .topic = TOPIC_TROUBLE,
    .usage = "<subcommand>",
    .summary = "Shows information about each endpoint",
    .inherited = endpoint_flags,
    .children = endpoint_children,
    .properties = COMMAND_DEFAULTS_TO_HELP,
};
