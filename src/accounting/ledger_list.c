/* Answers queries from the ledger of client costs. Watchers are counted here, by visiting their streams, and not each
 * time one is created or cancelled. */
#include "accounting/ledger_internal.h"

#include "accounting/kill_target.h"
#include "api/message.h"
#include "base/duration.h"
#include "watch/watch_inspect.h"

#include <stdlib.h>
#include <strings.h>
#include <sys/param.h>

enum {
    LIMIT_DEFAULT = 100,
    LIMIT_MAX = 10000,
    BRIEF_LIST_MAX = 4,
    BRIEF_PREFIXES_MAX = 12,
    CLIENTS_WITH_PREFIXES = 16,
    SUMMED_ROWS_MAX = 32768,
};

/* ---- reading the gauges of watchers and leases ---- */

static void clear_gauges(struct ledger_client *client)
{
    struct ledger_connection *connection;
    client->meter.now = (struct gauges){{[LOAD_LEASES] = client->lease_count}};
    LIST_FOREACH (connection, &client->connections, link) connection->meter.now = (struct gauges){0};
    for (struct kind_row *row = client->kinds.rows; row != NULL; row = row->hh.next)
        row->meter.now = (struct gauges){0};
}

static void read_gauges(struct ledger *ledger, struct ledger_client *client)
{
    struct ledger_stream *stream;
    if (client->lease_count > 0)
        ledger_row(ledger, client, &(struct kind){.method = API_METHOD_LEASE_GRANT})->meter.now =
            client->meter.now;

    LIST_FOREACH (stream, &client->streams, link) {
        struct watch_backlog backlog = watch_stream_backlog(stream->watches);
        const struct gauges gauges = {{
            [LOAD_WATCHERS] = backlog.watchers,
            [LOAD_SLOW_WATCHERS] = backlog.slow_watchers,
            [LOAD_BACKLOG_BYTES] = backlog.bytes,
            [LOAD_BACKLOG_REVISIONS] = backlog.revisions,
            [LOAD_AWAITED_REVISION] = backlog.awaited,
        }};
        gauges_add(&client->meter.now, &gauges);
        gauges_add(&stream->connection->meter.now, &gauges);
        gauges_add(&ledger_row(ledger, client, &stream->kind)->meter.now, &gauges);
    }
}

size_t ledger_slow_streams(const struct ledger *ledger)
{
    const struct ledger_stream *stream;
    size_t count = 0;
    for (const struct ledger_client *client = ledger->clients; client != NULL; client = client->hh.next)
        LIST_FOREACH (stream, &client->streams, link)
            count += watch_stream_backlog(stream->watches).slow_watchers > 0;
    return count;
}

/* ---- building the message for one client ---- */

struct listing {
    const struct ledger *ledger;
    const Cetcdpb__ClientListRequest *request;
    size_t limit;
    struct load all;
    struct arena *arena;
};

static void list_connections(const struct listing *listing, const struct ledger_client *client, size_t limit,
                             Cetcdpb__Client *message)
{
    struct weighed *ranked = mem_alloc(client->connection_count * sizeof(*ranked));
    struct ledger_connection *connection;
    int64_t now = listing->ledger->now;
    size_t count = 0;

    LIST_FOREACH (connection, &client->connections, link) {
        struct load load = meter_load(&connection->meter, now);
        ranked[count++] = (struct weighed){.weight = load_weight(&load, &listing->all), .item = connection};
    }
    weighed_sort(ranked, count);

    message->n_connections = MIN(count, limit);
    message->connections = arena_alloc(listing->arena, message->n_connections * sizeof(void *));
    for (size_t i = 0; i < message->n_connections; i++) {
        connection = ranked[i].item;
        struct load load = meter_load(&connection->meter, now);
        Cetcdpb__Connection *item = (void *)message_new(&cetcdpb__connection__descriptor, listing->arena);
        item->address = caller_printable(connection->caller->names.address, listing->arena);
        item->member_id = listing->ledger->member_id;
        item->age_seconds = (uint64_t)((now - connection->opened_at) / SECOND);
        item->load = load_to_message(&load, listing->arena);
        message->connections[i] = item;
    }
    free(ranked);
}

struct watcher_listing {
    const struct listing *listing;
    Cetcdpb__Client *message;
    bool wants_slow;
};

static bool add_watcher(void *context, const struct watch_watcher *watcher)
{
    const struct watcher_listing *list = context;
    struct arena *arena = list->listing->arena;
    if (list->message->n_watchers == list->listing->limit) return false;
    if ((watcher->behind > 0) != list->wants_slow) return true;
    Cetcdpb__Watcher *item = (void *)message_new(&cetcdpb__watcher__descriptor, arena);
    item->key = caller_printable(caller_truncate_name(watcher->key), arena);
    item->range_end = caller_printable(caller_truncate_name(watcher->range_end), arena);
    item->backlog_revisions = watcher->behind;
    list->message->watchers[list->message->n_watchers++] = item;
    return true;
}

static void list_watchers(const struct listing *listing, const struct ledger_client *client,
                          Cetcdpb__Client *message)
{
    const struct ledger_stream *stream;
    message->watchers = arena_alloc(listing->arena, listing->limit * sizeof(void *));
    for (int pass = 0; pass < 2; pass++) {
        struct watcher_listing list = {.listing = listing, .message = message, .wants_slow = pass == 0};
        LIST_FOREACH (stream, &client->streams, link)
            if (!list.wants_slow || watch_stream_backlog(stream->watches).slow_watchers > 0)
                watch_stream_visit(stream->watches, add_watcher, &list);
    }
}

static void list_leases(const struct listing *listing, const struct ledger_client *client,
                        Cetcdpb__Client *message)
{
    const struct ledger_lease *lease = LIST_FIRST(&client->leases);
    size_t limit = MIN(client->lease_count, MAX(listing->limit, listing->request->limit));
    message->leases = arena_alloc(listing->arena, limit * sizeof(*message->leases));
    for (; lease != NULL && message->n_leases < limit; lease = LIST_NEXT(lease, link))
        message->leases[message->n_leases++] = lease->id;
}

static void add_to_all_levels(struct kinds *sum, struct bytes prefix, const struct meter *meter, int64_t now)
{
    for (struct kind kind = {.has_keys = true, .prefix = prefix}; kind.prefix.size > 0;
         kind = kind_parent(kind))
        meter_merge(&kinds_row(sum, &kind, SUMMED_ROWS_MAX, now)->meter, meter);
}

static void list_prefixes(const struct listing *listing, const struct ledger_client *client,
                          Cetcdpb__Client *message)
{
    int64_t now = listing->ledger->now;
    struct kinds sum = {0};
    for (const struct kind_row *row = client->kinds.rows; row != NULL; row = row->hh.next)
        add_to_all_levels(&sum, row->kind.prefix, &row->meter, now);
    for (const struct holding *holding = client->holder.holdings; holding != NULL; holding = holding->hh.next)
        add_to_all_levels(&sum, holding->prefix, &holding->meter, now);

    size_t limit = *listing->request->id != '\0' ? listing->limit : BRIEF_PREFIXES_MAX;
    message->prefixes = kinds_to_messages(&sum, limit, now, listing->arena, &message->n_prefixes);
    for (size_t i = 0; i < message->n_prefixes; i++) message->prefixes[i]->method[0] = '\0';
    kinds_deinit(&sum);
}

static Cetcdpb__Caller *client_identity_message(const struct ledger_client *client, struct arena *arena)
{
    Cetcdpb__Caller *caller = caller_to_message(client->caller, arena);
    caller->address = caller_printable(client->caller->names.host, arena);
    return caller;
}

static Cetcdpb__Client *client_to_message(const struct listing *listing, const struct ledger_client *client)
{
    const struct ledger *ledger = listing->ledger;
    struct arena *arena = listing->arena;
    Cetcdpb__Client *message = (void *)message_new(&cetcdpb__client__descriptor, arena);
    struct load load = meter_load(&client->meter, ledger->now);
    bool in_detail = *listing->request->id != '\0';

    message->id = arena_strdup(arena, client->id);
    message->caller = client_identity_message(client, arena);
    message->load = load_to_message(&load, arena);
    message->connection_count = client->connection_count;
    message->idle_seconds = (uint64_t)(ledger->second - client->meter.second);

    list_connections(listing, client,
                     in_detail || listing->request->connections ? listing->limit : BRIEF_LIST_MAX, message);
    message->requests = kinds_to_messages(&client->kinds, in_detail ? listing->limit : BRIEF_LIST_MAX,
                                          ledger->now, arena, &message->n_requests);
    if (in_detail) {
        list_watchers(listing, client, message);
        list_leases(listing, client, message);
    }
    return message;
}

void ledger_list_grantees(const struct ledger *ledger, const int64_t *leases, size_t count,
                          struct arena *arena, Cetcdpb__ClientListResponse *response)
{
    response->clients = arena_alloc(arena, count * sizeof(void *));
    for (size_t i = 0; i < count; i++) {
        const struct ledger_lease *lease = NULL;
        HASH_FIND(hh, ledger->leases, &leases[i], sizeof(leases[i]), lease);
        if (lease == NULL || lease->client == ledger->others) continue;

        Cetcdpb__Client *message = (void *)message_new(&cetcdpb__client__descriptor, arena);
        message->id = arena_strdup(arena, lease->client->id);
        message->caller = client_identity_message(lease->client, arena);
        message->connection_count = lease->client->connection_count;
        message->leases = arena_alloc(arena, sizeof(*message->leases));
        message->leases[message->n_leases++] = lease->id;
        response->clients[response->n_clients++] = message;
    }
}

/* ---- building the ClientList response ---- */

static void list_clients(struct listing *listing, Cetcdpb__ClientListResponse *response)
{
    const struct ledger *ledger = listing->ledger;
    const char *id = listing->request->id;
    struct weighed *ranked = ledger_rank(ledger, &listing->all);
    size_t count = HASH_COUNT(ledger->clients);
    response->clients = arena_alloc(listing->arena, MIN(count, listing->limit) * sizeof(void *));
    for (size_t i = 0; i < count; i++) {
        const struct ledger_client *client = ranked[i].item;
        if (*id != '\0' && strcasecmp(id, client->id) != 0) continue;
        if (client == ledger->others && ledger->forgotten == 0) continue;
        if (response->n_clients == listing->limit) {
            response->clients_left_out++;
            continue;
        }
        Cetcdpb__Client *message = response->clients[response->n_clients++] =
            client_to_message(listing, client);
        if (response->n_clients <= CLIENTS_WITH_PREFIXES) list_prefixes(listing, client, message);
    }
    free(ranked);
}

static void list_kinds(const struct listing *listing, const struct caller *left_out,
                       Cetcdpb__ClientListResponse *response)
{
    const struct ledger *ledger = listing->ledger;
    struct kinds sum = {0};
    for (const struct ledger_client *client = ledger->clients; client != NULL; client = client->hh.next)
        if (!caller_is_same_client(client->caller, left_out))
            kinds_merge(&sum, &client->kinds, SUMMED_ROWS_MAX, ledger->now);
    response->requests =
        kinds_to_messages(&sum, listing->limit, ledger->now, listing->arena, &response->n_requests);
    response->prefixes_merged = sum.is_approximate;
    kinds_deinit(&sum);
}

void ledger_list(struct ledger *ledger, const Cetcdpb__ClientListRequest *request,
                 const struct caller *left_out, struct arena *arena, Cetcdpb__ClientListResponse *response)
{
    struct listing listing = {
        .ledger = ledger,
        .request = request,
        .limit = request->limit == 0 ? LIMIT_DEFAULT : MIN(request->limit, LIMIT_MAX),
        .arena = arena,
    };
    ledger_meter_streams(ledger);
    for (struct ledger_client *client = ledger->clients; client != NULL; client = client->hh.next)
        clear_gauges(client);
    for (struct ledger_client *client = ledger->clients; client != NULL; client = client->hh.next)
        read_gauges(ledger, client);
    list_clients(&listing, response);
    list_kinds(&listing, left_out, response);
    response->load = load_to_message(&listing.all, arena);
    response->clients_forgotten = ledger->forgotten;
}

/* ---- finding the connections for `client kill` ---- */

Cetcdpb__Caller *ledger_match(struct ledger *ledger, const char *target,
                              void (*visit)(void *context, void *owner), void *context, struct arena *arena)
{
    Cetcdpb__Caller *found = NULL;
    const struct kill_target wanted = kill_target_parse(target, arena);
    struct ledger_connection *connection;
    const struct ledger_stream *stream;

    ledger->searches++;
    for (const struct ledger_client *client = ledger->clients; client != NULL; client = client->hh.next) {
        bool has_id = strcasecmp(client->id, wanted.text) == 0;
        if (has_id) found = client_identity_message(client, arena);
        bool is_meant = has_id || kill_target_matches(&wanted, client->caller->names.host);
        LIST_FOREACH (connection, &client->connections, link)
            if (is_meant || kill_target_matches(&wanted, connection->caller->names.address))
                connection->matched_in = ledger->searches;
        /* a stream's connection may since have moved to another client */
        LIST_FOREACH (stream, &client->streams, link)
            if (is_meant) stream->connection->matched_in = ledger->searches;
    }

    for (const struct ledger_client *client = ledger->clients; client != NULL; client = client->hh.next)
        LIST_FOREACH (connection, &client->connections, link)
            if (connection->matched_in == ledger->searches) visit(context, connection->owner);
    return found;
}
