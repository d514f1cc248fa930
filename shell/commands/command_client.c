/* The commands that show who uses the cluster, and stop a client: client list, get, requests, locks, kill and
 * revoke-leases, and slowlog. */
#include "accounting/measure.h"
#include "accounting/summary.h"
#include "base/arena_text.h"
#include "base/duration.h"
#include "base/quantity.h"
#include "net/loop.h"
#include "shell/base/broadcast.h"
#include "shell/base/progress.h"
#include "shell/base/time_flag.h"
#include "shell/commands/client_tables.h"
#include "shell/commands/commands.h"

#include <inttypes.h>
#include <sys/param.h>

/* Request at least this many clients from each member, even with a lower --limit. A member ranks its clients
 * across all measures, so a short list could miss the top clients for the --sort measure. */
enum { CLIENTS_REQUESTED_MIN = 1000 };

#define CLUSTER_FLAG                                                                                         \
    {                                                                                                        \
        "cluster", 0, FLAG_BOOL, "true", "ask all members of the cluster; false: only the endpoints", NULL   \
    }
#define SORT_FLAG                                                                                            \
    {                                                                                                        \
        "sort", 0, FLAG_STRING, "load",                                                                      \
            "by load (the largest share of any measure), calls, in, out, time, errors, watchers, backlog, "  \
            "behind, leases, grants, writes, compactions, connects, admission, pages, live, history, keys, " \
            "stored or conns",                                                                               \
            "load calls in out time errors watchers backlog behind leases grants writes compactions "        \
            "connects admission pages live history keys stored conns"                                        \
    }

/* ---- querying the members ---- */

static const char upstream_message[] = "this server does not track its clients: it is upstream etcd";

/* Sends the request to all members. Fails if none answers, and otherwise warns about those that did not. */
static int ask_members(struct shell *shell, const struct invocation *line, enum client_rpc rpc,
                       const ProtobufCMessage *request, struct broadcast *broadcast)
{
    if (*flag_string(&line->flags, "from") != '\0')
        return shell_fail(shell, SHELL_FAILED, "only running members track their clients; a file does not");
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    *broadcast = broadcast_call(shell->client,
                                &(struct broadcast_options){.rpc = rpc,
                                                            .request = request,
                                                            .timeout = shell->command_timeout,
                                                            .only_given = !flag_bool(&line->flags, "cluster"),
                                                            .continues_if_unimplemented = true},
                                shell->arena);
    if (broadcast->count == 0)
        return shell_fail(shell, SHELL_FAILED, "%s",
                          broadcast_explain(&broadcast->failures[0], upstream_message));
    for (size_t i = 0; i < broadcast->failure_count; i++)
        shell_print_error(shell, "Failed to query %s (%s)\n", broadcast->failures[i].endpoint,
                          broadcast_explain(&broadcast->failures[i], upstream_message));
    return SHELL_OK;
}

static int show(struct shell *shell, const struct presentation *presentation, const void *response,
                const struct broadcast *broadcast)
{
    int status = shell_show(shell, presentation, response, broadcast);
    return status == SHELL_OK && broadcast->failure_count > 0 ? SHELL_FAILED : status;
}

/* Qualifies a "not found" message if some members did not answer. */
static const char *where_searched(const struct broadcast *broadcast)
{
    return broadcast->failure_count > 0 ? " on the members that answered" : "";
}

static int check_argument_count(struct shell *shell, const struct invocation *line, size_t count)
{
    if (line->words.count == count) return SHELL_OK;
    return shell_fail(shell, SHELL_BAD_ARGUMENTS, "%s takes %s", line->path,
                      count == 0 ? "no arguments"
                                 : arena_printf(shell->arena, "one argument: %s", line->command->usage));
}

/* ---- client list, requests, get and locks ---- */

struct order {
    enum measure_id by; /* the measure to sort by; MEASURES: the overall load */
    uint64_t limit;
    struct load all;
};

static int read_order(struct shell *shell, const struct invocation *line, struct order *order)
{
    const char *name = flag_string(&line->flags, "sort");
    *order = (struct order){.limit = flag_uint(&line->flags, "limit")};
    while (order->by < MEASURES && strcasecmp(measures[order->by].name, name) != 0) order->by++;
    if (order->by == MEASURES && strcasecmp(name, "load") != 0)
        return shell_fail(shell, SHELL_BAD_FEATURE, "cannot sort by \"%s\"; --sort takes one of: %s", name,
                          flag_find(&line->flags, "sort")->flag->choices);
    return check_argument_count(shell, line, 0);
}

static double rank_of(const struct order *order, const Cetcdpb__Load *message)
{
    struct load load = load_of_message(message);
    return order->by == MEASURES ? load_weight(&load, &order->all) : measure_of(message, order->by);
}

/* Sorts the items, stores up to --limit of them in the pointer array `list`, and returns their number. */
static size_t select_top(const struct order *order, struct weighed *items, size_t count, void *list)
{
    weighed_sort(items, count);
    if (order->limit != 0 && count > order->limit) count = order->limit;
    for (size_t i = 0; i < count; i++) ((void **)list)[i] = items[i].item;
    return count;
}

static int ask_list(struct shell *shell, const struct invocation *line, Cetcdpb__ClientListRequest *request,
                    struct broadcast *broadcast, Cetcdpb__ClientListResponse **sum)
{
    int status = ask_members(shell, line, CLIENT_CLIENT_LIST, &request->base, broadcast);
    if (status == SHELL_OK)
        *sum = summary_of_clients((void *)broadcast->responses, broadcast->count, shell->arena);
    return status;
}

static int ask_ordered(struct shell *shell, const struct invocation *line, bool connections,
                       struct order *order, struct broadcast *broadcast, Cetcdpb__ClientListResponse **sum)
{
    Cetcdpb__ClientListRequest request = CETCDPB__CLIENT_LIST_REQUEST__INIT;
    int status = read_order(shell, line, order);
    request.limit = order->limit == 0                      ? UINT64_MAX
                    : order->limit > CLIENTS_REQUESTED_MIN ? order->limit
                                                           : CLIENTS_REQUESTED_MIN;
    request.connections = connections;
    if (status == SHELL_OK) status = ask_list(shell, line, &request, broadcast, sum);
    if (status == SHELL_OK) order->all = load_of_message((*sum)->load);
    return status;
}

static void sort_clients(const struct order *order, Cetcdpb__ClientListResponse *sum, struct arena *arena)
{
    size_t count = sum->n_clients;
    struct weighed *items = arena_alloc(arena, count * sizeof(*items));
    for (size_t i = 0; i < count; i++)
        items[i] = (struct weighed){.weight = rank_of(order, sum->clients[i]->load), .item = sum->clients[i]};
    sum->n_clients = select_top(order, items, count, sum->clients);
    sum->clients_left_out += count - sum->n_clients;
}

/* Turns each connection into a client entry, so that connections can be sorted like clients. */
static void split_clients(Cetcdpb__ClientListResponse *sum, struct arena *arena)
{
    size_t count = 0;
    for (size_t i = 0; i < sum->n_clients; i++) count += sum->clients[i]->n_connections;
    Cetcdpb__Client **split = arena_alloc(arena, count * sizeof(void *));
    count = 0;
    for (size_t i = 0; i < sum->n_clients; i++) {
        for (size_t k = 0; k < sum->clients[i]->n_connections; k++) {
            Cetcdpb__Client *one = split[count++] = arena_alloc(arena, sizeof(*one));
            *one = *sum->clients[i];
            one->connections += k;
            one->n_connections = one->connection_count = 1;
            one->n_requests = 0;
            one->load = one->connections[0]->load;
        }
    }
    sum->clients = split;
    sum->n_clients = count;
}

static int run_list(struct shell *shell, const struct invocation *line)
{
    bool connections = flag_bool(&line->flags, "connections");
    Cetcdpb__ClientListResponse *sum = NULL;
    struct broadcast broadcast;
    struct order order;
    int status = ask_ordered(shell, line, connections, &order, &broadcast, &sum);
    if (status != SHELL_OK) return status;
    if (connections) split_clients(sum, shell->arena);
    sort_clients(&order, sum, shell->arena);
    sum->n_requests = 0;
    bool is_by_storage = order.by >= MEASURE_LIVE && order.by <= MEASURE_STORED;
    status = show(shell,
                  connections     ? &present_connections
                  : is_by_storage ? &present_client_storage
                                  : &present_clients,
                  sum, &broadcast);
    if (sum->clients_left_out > 0 && !flag_changed(&line->flags, "limit") &&
        shell->style.format != OUTPUT_JSON)
        shell_print_error(shell, "(%" PRIu64 " less active ones not shown; --limit=0 lists all)\n",
                          sum->clients_left_out);
    return status;
}

static int run_requests(struct shell *shell, const struct invocation *line)
{
    Cetcdpb__ClientListResponse *sum = NULL;
    struct broadcast broadcast;
    struct order order;
    int status = ask_ordered(shell, line, false, &order, &broadcast, &sum);
    if (status != SHELL_OK) return status;
    struct weighed *items = arena_alloc(shell->arena, sum->n_requests * sizeof(*items));
    for (size_t i = 0; i < sum->n_requests; i++)
        items[i] =
            (struct weighed){.weight = rank_of(&order, sum->requests[i]->load), .item = sum->requests[i]};
    sum->n_requests = select_top(&order, items, sum->n_requests, sum->requests);
    sum->n_clients = sum->clients_left_out = 0;
    status = show(shell, &present_request_kinds, sum, &broadcast);
    if (sum->prefixes_merged && shell->style.format != OUTPUT_JSON)
        shell_print_error(shell,
                          "(there are too many prefixes, so some requests are counted under shorter ones)\n");
    return status;
}

/* Asks for the client whose id is the command's argument. */
static int ask_for_client(struct shell *shell, const struct invocation *line, uint64_t limit,
                          struct broadcast *broadcast, Cetcdpb__ClientListResponse **sum)
{
    Cetcdpb__ClientListRequest request = CETCDPB__CLIENT_LIST_REQUEST__INIT;
    int status = check_argument_count(shell, line, 1);
    if (status != SHELL_OK) return status;

    request.id = arena_string(shell->arena, line->words.items[0]);
    request.limit = limit == 0 ? UINT64_MAX : limit;
    status = ask_list(shell, line, &request, broadcast, sum);
    if (status != SHELL_OK || ((*sum)->n_clients > 0 && *request.id != '\0')) return status;
    return shell_fail(shell, SHELL_FAILED,
                      "there is no client with the id \"%s\"%s; `client list` shows the ids", request.id,
                      where_searched(broadcast));
}

static int run_get(struct shell *shell, const struct invocation *line)
{
    Cetcdpb__ClientListResponse *sum = NULL;
    struct broadcast broadcast;
    int status = ask_for_client(shell, line, flag_uint(&line->flags, "limit"), &broadcast, &sum);
    if (status != SHELL_OK) return status;
    sum->n_requests = 0;
    return show(shell, &present_client, sum, &broadcast);
}

static int run_locks(struct shell *shell, const struct invocation *line)
{
    Cetcdpb__ClientListRequest request = CETCDPB__CLIENT_LIST_REQUEST__INIT;
    Cetcdpb__ClientListResponse *sum = NULL;
    struct broadcast broadcast;
    int status = check_argument_count(shell, line, 0);
    request.limit = 1;
    if (status == SHELL_OK) status = ask_list(shell, line, &request, &broadcast, &sum);
    if (status != SHELL_OK) return status;
    Cetcdpb__ClientListResponse locks = CETCDPB__CLIENT_LIST_RESPONSE__INIT;
    locks.locks = sum->locks;
    locks.n_locks = sum->n_locks;
    return show(shell, &present_locks, &locks, &broadcast);
}

/* ---- kill ---- */

static uint64_t connections_at(const struct broadcast *broadcast, size_t member)
{
    return ((const Cetcdpb__ClientKillResponse *)broadcast->responses[member])->connections;
}

static bool confirm_kill(struct shell *shell, const struct broadcast *broadcast, const char *target,
                         uint64_t count)
{
    struct buf name = {0};
    for (size_t i = 0; i < broadcast->count && name.size == 0; i++) {
        const Cetcdpb__Caller *client =
            ((const Cetcdpb__ClientKillResponse *)broadcast->responses[i])->client;
        if (client != NULL) summary_write_caller(&name, client);
    }
    const char *caller = arena_take_text(shell->arena, &name);
    return shell_confirm(shell, "Close %" PRIu64 " connection%s of %s?", count, count == 1 ? "" : "s",
                         arena_escape_line(shell->arena, caller[0] != 0 ? caller : target));
}

static int run_kill(struct shell *shell, const struct invocation *line)
{
    Cetcdpb__ClientKillRequest request = CETCDPB__CLIENT_KILL_REQUEST__INIT;
    Cetcdpb__ClientKillResponse sum = CETCDPB__CLIENT_KILL_RESPONSE__INIT;
    struct broadcast broadcast;
    uint64_t found = 0;
    int status = check_argument_count(shell, line, 1);
    if (status != SHELL_OK) return status;

    request.target = arena_string(shell->arena, line->words.items[0]);
    request.dry_run = true;
    status = ask_members(shell, line, CLIENT_CLIENT_KILL, &request.base, &broadcast);
    if (status != SHELL_OK) return status;
    for (size_t i = 0; i < broadcast.count; i++) found += connections_at(&broadcast, i);
    if (found == 0)
        return shell_fail(shell, SHELL_FAILED,
                          "\"%s\" is not the id or the address of a connected client%s; `client list "
                          "--connections` shows them. Host names are not resolved",
                          request.target, where_searched(&broadcast));
    if (!confirm_kill(shell, &broadcast, request.target, found)) return SHELL_FAILED;

    request.dry_run = false;
    for (size_t i = 0; i < broadcast.count; i++) {
        const Cetcdpb__ClientKillResponse *response;
        if (connections_at(&broadcast, i) == 0) continue;
        struct client_error *error = shell_call(shell, CLIENT_CLIENT_KILL, &request.base, SHELL_BOUNDED,
                                                broadcast.endpoints[i], &response);
        if (error == NULL)
            sum.connections += response->connections;
        else
            status = shell_fail(shell, SHELL_FAILED, "%s: %s", broadcast.endpoints[i],
                                client_error_take_text(error, shell->arena));
    }
    int shown = show(shell, &present_client_kill, &sum, &broadcast);
    return status != SHELL_OK ? status : shown;
}

/* ---- revoke-leases ---- */

struct leak {
    struct shell *shell;
    const char *leader;       /* the leader's endpoint */
    int64_t idle_seconds_min; /* --idle, in seconds: a lease that has been idle for less is kept */
    /* The client is still connected and --idle was not given, so a lease that it has never renewed may yet
     * be. */
    bool may_begin_renewing;
    bool deletes_keys; /* --with-keys */
    int64_t *leases;
    size_t count;
    uint64_t keys, renewed, undecided, young, with_keys;
};

static int ask_lease_states(struct shell *shell, const char *endpoint, int64_t *leases, size_t count,
                            const Cetcdpb__ClientListResponse **states)
{
    Cetcdpb__ClientListRequest request = CETCDPB__CLIENT_LIST_REQUEST__INIT;
    request.leases = leases;
    request.n_leases = count;
    struct client_error *error =
        shell_call(shell, CLIENT_CLIENT_LIST, &request.base, SHELL_BOUNDED, endpoint, states);
    if (error == NULL) return SHELL_OK;
    return shell_fail(shell, SHELL_FAILED, "%s: %s", endpoint, client_error_take_text(error, shell->arena));
}

static int fail_without_leader(struct shell *shell)
{
    return shell_fail(shell, SHELL_FAILED,
                      "only the leader knows which leases are renewed, and it has changed, does not answer, "
                      "or is upstream etcd; try again, or use move-leader");
}

static int find_leader(struct leak *leak, const struct broadcast *members)
{
    for (size_t i = 0; i < members->count; i++) {
        const Cetcdpb__ClientListResponse *states;
        leak->leader = members->endpoints[i];
        int status = ask_lease_states(leak->shell, leak->leader, &(int64_t){0}, 1, &states);
        if (status != SHELL_OK || states->n_leases > 0) return status;
    }
    return fail_without_leader(leak->shell);
}

/* Decides whether a lease is leaked, and adds it to leak->leases or counts it as kept. Clients renew a lease
 * after a third or a half of its TTL, so it is overdue after three quarters. But a lease with keys may exist only to
 * make them expire, which nothing but the operator can tell from a leak. */
static void judge_lease(struct leak *leak, const Cetcdpb__LeaseState *lease)
{
    if (lease->ttl == 0) return;
    bool is_overdue = lease->idle_seconds >= lease->ttl - lease->ttl / 4;
    if (!is_overdue && !lease->never_renewed) {
        leak->renewed++;
    } else if (!is_overdue && leak->may_begin_renewing) {
        leak->undecided++;
    } else if (lease->idle_seconds < leak->idle_seconds_min) {
        leak->young++;
    } else if (lease->keys > 0 && !leak->deletes_keys) {
        leak->with_keys++;
    } else {
        leak->leases[leak->count++] = lease->id;
        leak->keys += lease->keys;
    }
}

/* Asks the leader about each lease in leak->leases, and keeps only the leaked ones in that list. */
static int keep_leaked(struct leak *leak)
{
    size_t candidates = leak->count;
    leak->count = 0;
    for (size_t at = 0; at < candidates; at += SUMMARY_LEASE_STATES_MAX) {
        const Cetcdpb__ClientListResponse *states;
        size_t asked = MIN(candidates - at, SUMMARY_LEASE_STATES_MAX);
        int status = ask_lease_states(leak->shell, leak->leader, leak->leases + at, asked, &states);
        if (status != SHELL_OK) return status;
        if (states->n_leases != asked) return fail_without_leader(leak->shell);
        for (size_t i = 0; i < asked; i++) judge_lease(leak, states->leases[i]);
    }
    return SHELL_OK;
}

struct revocations {
    size_t done;
    struct client_error *error; /* the first error, or NULL */
};

/* Counts the result of one revocation, and takes ownership of `error`. "Lease not found" is ignored, because
 * the lease may have expired meanwhile. */
static void count_revocation(struct revocations *revoked, struct client_error *error)
{
    revoked->done += error == NULL;
    if (revoked->error == NULL && !client_error_is(error, API_ERROR_LEASE_NOT_FOUND))
        revoked->error = error;
    else
        client_error_free(error);
}

/* Revokes the leases of the batch concurrently, or one by one if an undo journal or a dry run must see each
 * call. */
static void revoke_batch(const struct leak *batch, struct revocations *revoked)
{
    struct shell *shell = batch->shell;
    const struct client_call_options options = {.endpoint = batch->leader,
                                                .deadline = client_deadline_after(shell->command_timeout)};
    struct blocking_inbox *inbox = blocking_inbox_new(shell->client);
    size_t open = 0;
    for (size_t i = 0; i < batch->count && revoked->error == NULL; i++) {
        Etcdserverpb__LeaseRevokeRequest request = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
        request.id = batch->leases[i];
        if (shell->call != NULL) {
            count_revocation(revoked, shell_call(shell, CLIENT_LEASE_REVOKE, &request.base, SHELL_BOUNDED,
                                                 batch->leader, NULL));
        } else {
            blocking_post(inbox, CLIENT_LEASE_REVOKE, &request.base, &options, NULL);
            open++;
        }
    }

    struct blocking_event event;
    while (open > 0 && blocking_next(inbox, 0, &event) == BLOCKING_EVENT) {
        if (event.kind == CLIENT_EVENT_END) {
            count_revocation(revoked, client_error_copy(event.error));
            open--;
        }
        blocking_event_deinit(&event);
    }
    if (open > 0) count_revocation(revoked, client_error_canceled());
    blocking_inbox_free(inbox);
}

/* Revokes the leaked leases in batches. Each batch is checked again first, since its leases may have been
 * renewed after the preview. */
static int revoke_leaked(const struct leak *leak, const struct invocation *line)
{
    enum { BATCH = 50 };
    struct revocations revoked = {0};
    struct progress progress;
    int status = SHELL_OK;
    progress_begin(&progress, leak->shell, line, "revoking", PROGRESS_COUNT);
    for (size_t at = 0; at < leak->count && status == SHELL_OK && revoked.error == NULL; at += BATCH) {
        struct leak batch = *leak;
        batch.leases += at;
        batch.count = MIN(BATCH, leak->count - at);
        progress_set(&progress, at, leak->count);
        status = keep_leaked(&batch);
        if (status == SHELL_OK) revoke_batch(&batch, &revoked);
    }
    progress_end(&progress);
    shell_print(leak->shell, "revoked %zu lease%s\n", revoked.done, revoked.done == 1 ? "" : "s");
    return revoked.error != NULL ? shell_fail_call(leak->shell, SHELL_FAILED, revoked.error) : status;
}

static bool confirm_revocation(const struct leak *leak, const struct invocation *line)
{
    struct shell *shell = leak->shell;
    const struct shell_streams streams = shell->streams;
    if (streams.manner == SHELL_ONE_SHOT) shell_confirm_on_terminal(shell);
    bool agrees = flag_bool(&line->flags, "yes") ||
                  shell_confirm(shell, "Revoke the leaked leases (%zu) and delete their keys (%" PRIu64 ")?",
                                leak->count, leak->keys);
    shell->streams = streams;
    return agrees;
}

static int run_revoke_leases(struct shell *shell, const struct invocation *line)
{
    Cetcdpb__ClientListResponse *sum = NULL;
    struct broadcast broadcast;
    int status = ask_for_client(shell, line, 0, &broadcast, &sum);
    if (status != SHELL_OK) return status;

    const Cetcdpb__Client *client = sum->clients[0];
    struct leak leak = {.shell = shell,
                        .idle_seconds_min = flag_int(&line->flags, "idle") / SECOND,
                        .may_begin_renewing =
                            client->connection_count > 0 && !flag_changed(&line->flags, "idle"),
                        .deletes_keys = flag_bool(&line->flags, "with-keys"),
                        .leases = client->leases,
                        .count = client->n_leases};
    status = find_leader(&leak, &broadcast);
    if (status == SHELL_OK) status = keep_leaked(&leak);
    if (status != SHELL_OK) return status;

    struct buf name = {0};
    summary_write_caller(&name, client->caller);
    shell_print(shell, "leases of %s%s:\n",
                arena_escape_line(shell->arena, arena_take_text(shell->arena, &name)),
                where_searched(&broadcast));
    shell_print(shell, "%8zu leaked; keys that end with them: %" PRIu64 "\n", leak.count, leak.keys);
    shell_print(shell, "%8" PRIu64 " kept: renewed, by the client or by a change of leader\n", leak.renewed);
    shell_print(shell, "%8" PRIu64 " kept: idle for less than --idle=%" PRId64 "s\n", leak.young,
                leak.idle_seconds_min);
    if (leak.undecided > 0)
        shell_print(shell,
                    "%8" PRIu64
                    " kept: never renewed, but not overdue yet, and the client is connected; an explicit\n"
                    "         --idle includes them\n",
                    leak.undecided);
    if (leak.with_keys > 0)
        shell_print(shell,
                    "%8" PRIu64
                    " kept: not renewed, but they have keys, which may be meant to last until their TTL.\n"
                    "         If you know that nobody needs those keys, --with-keys deletes them\n",
                    leak.with_keys);
    if (leak.count > 0 && !flag_bool(&line->flags, "dry-run"))
        status = confirm_revocation(&leak, line) ? revoke_leaked(&leak, line) : SHELL_FAILED;
    return status == SHELL_OK && broadcast.failure_count > 0 ? SHELL_FAILED : status;
}

/* ---- slowlog ---- */

static int run_slow_log(struct shell *shell, const struct invocation *line)
{
    Cetcdpb__SlowLogRequest request = CETCDPB__SLOW_LOG_REQUEST__INIT;
    int64_t now = clock_wall(), begin = 0, since = 0;
    struct broadcast broadcast;
    bool is_duration = call_succeeds(quantity_parse_duration(flag_string(&line->flags, "since"), 0, &since));
    int status = is_duration ? SHELL_OK : time_flag_span(shell, line, "since", &begin, NULL);
    if (status != SHELL_OK) return status;
    if (!is_duration) since = now - begin;
    if (since <= 0) return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--since must lie in the past, such as 5m");
    request.limit = flag_uint(&line->flags, "limit");
    request.seconds = (uint64_t)((since - 1) / SECOND + 1);
    status = check_argument_count(shell, line, 0);
    if (status == SHELL_OK) status = ask_members(shell, line, CLIENT_SLOW_LOG, &request.base, &broadcast);
    if (status != SHELL_OK) return status;
    Cetcdpb__SlowLogResponse *sum =
        summary_of_slow_logs((void *)broadcast.responses, broadcast.count, shell->arena);
    if (request.limit != 0 && sum->n_requests > request.limit) sum->n_requests = request.limit;
    return show(shell, &present_slow_log, sum, &broadcast);
}

/* ---- flags and command definitions ---- */

static const struct flag list_flags[] = {
    SORT_FLAG,
    {"limit", 0, FLAG_UINT, "1000", "maximum number of entries to list (0: all)", NULL},
    {"connections", 0, FLAG_BOOL, "false", "list each connection separately", NULL},
    {0},
};
static const struct flag requests_flags[] = {
    SORT_FLAG,
    {"limit", 0, FLAG_UINT, "50", "maximum number of entries to list (0: all)", NULL},
    {0},
};
static const struct flag get_flags[] = {
    {"limit", 0, FLAG_UINT, "20", "maximum length of each member's lists (0: all)", NULL},
    {0},
};
static const struct flag revoke_flags[] = {
    {"idle", 0, FLAG_DURATION, "30s", "keep leases that were granted or renewed within this time", NULL},
    {"with-keys", 0, FLAG_BOOL, "false", "also revoke leases that have keys, and so delete the keys", NULL},
    {"dry-run", 0, FLAG_BOOL, "false", "only show the preview", NULL},
    {"progress", 0, FLAG_BOOL, "true", "on a terminal, show progress", NULL},
    {"yes", 'y', FLAG_BOOL, "false", "do not ask for confirmation", NULL},
    {0},
};
static const struct flag client_flags[] = {CLUSTER_FLAG, {0}};
static const struct flag slow_log_flags[] = {
    {"limit", 0, FLAG_UINT, "20", "maximum number of entries to list (0: all)", NULL},
    {"since", 0, FLAG_STRING, "15m", "how far to look back; members remember 15 minutes", NULL},
    CLUSTER_FLAG,
    {0},
};

static const struct command client_list = {
    .name = "list",
    .topic = TOPIC_CLIENTS,
    .usage = "[options]",
    .summary = "Lists the clients and their load, busiest first",
    .examples = "client list\n"
                "# Who has filled the database\n"
                "client list --sort live --limit 10",
    .description =
        "A client is all connections with the same user, certificate, host and user agent. Rates cover the "
        "last three to four seconds. NODE is the share of a member's main thread that the client uses, "
        "BACKLOG the events queued for it, BEHIND its slowest watcher's lag in revisions. Clients stay "
        "listed after they disconnect; \"others\" adds up those that are no longer tracked. LIVE and HISTORY "
        "are what is left in the database of its writes since the members started.",
    .flags = list_flags,
    .run = run_list,
    .properties = COMMAND_ONLY_READS};
static const struct command client_get = {
    .name = "get",
    .usage = "<id>",
    .summary = "Shows the requests, connections, watchers and leases of a client",
    .examples = "client get 3f9a1c07b2de",
    .flags = get_flags,
    .run = run_get,
    .properties = COMMAND_ONLY_READS};
static const struct command client_requests = {
    .name = "requests",
    .usage = "[options]",
    .summary = "Lists the requests of all clients, by method and key prefix",
    .examples = "client requests --sort time",
    .flags = requests_flags,
    .run = run_requests,
    .properties = COMMAND_ONLY_READS};
static const struct command client_locks = {
    .name = "locks",
    .topic = TOPIC_CLIENTS,
    .usage = "",
    .summary = "Shows who holds the locks that clients are waiting for",
    .examples = "client locks",
    .description = "The 16 with the most waiters are listed. `lease revoke LEASE` takes a lock from its "
                   "holder, which may still believe that it holds it.",
    .run = run_locks,
    .properties = COMMAND_ONLY_READS};
static const struct command client_kill = {
    .name = "kill",
    .topic = TOPIC_CLIENTS,
    .usage = "<id | host | host:port>",
    .summary = "Disconnects a client, a host or one connection",
    .examples = "client kill 10.0.0.7",
    .description =
        "Its calls and watches end. Its leases remain, and only `rule block` keeps it from coming back.",
    .run = run_kill};
static const struct command client_revoke_leases = {
    .name = "revoke-leases",
    .usage = "<id>",
    .summary = "Revokes a client's leaked leases",
    .examples = "client revoke-leases 3f9a1c07b2de --dry-run",
    .description =
        "A lease is leaked if it has no keys, and was never renewed, or not for three quarters of its TTL. "
        "It shows how many leases would end, and on a terminal asks first.",
    .flags = revoke_flags,
    .run = run_revoke_leases};

static const struct command *const client_children[] = {&client_list,  &client_get,  &client_requests,
                                                        &client_locks, &client_kill, &client_revoke_leases,
                                                        NULL};

const struct command command_client = {
    .name = "client",
    .topic = TOPIC_CLIENTS,
    .usage = "<subcommand>",
    .summary = "Shows the cluster's clients, and disconnects them",
    .inherited = client_flags,
    .children = client_children,
    .properties = COMMAND_NEEDS_OURS,
};

const struct command command_slow_log = {
    .name = "slowlog",
    .topic = TOPIC_TROUBLE,
    .usage = "[options]",
    .summary = "Lists slow requests, their callers and slowest steps",
    .examples = "slowlog --since 5m",
    .description =
        "Each member keeps the eight slowest requests per ten seconds, if they took a millisecond or more.",
    .flags = slow_log_flags,
    .run = run_slow_log,
    .properties = COMMAND_NEEDS_OURS | COMMAND_ONLY_READS,
};
