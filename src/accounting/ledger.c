#include "accounting/ledger_internal.h"

#include "base/duration.h"
#include "mvcc/store.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- clients ---- */

static struct ledger_client *add_client(struct ledger *ledger, struct caller *caller)
{
    struct ledger_client *client = mem_zalloc(1, sizeof(*client));
    client->caller = caller_ref(caller);
    client->meter.second = ledger->second;
    caller_id(caller, client->id);
    HASH_ADD_KEYPTR(hh, ledger->clients, caller->client.data, (unsigned)caller->client.size, client);
    ledger->absent_count++;
    return client;
}

static void retain_client(struct ledger *ledger, struct ledger_client *client)
{
    if (client->holders++ == 0) ledger->absent_count--;
}

static void add_lease(struct ledger_client *client, struct ledger_lease *lease)
{
    lease->client = client;
    LIST_INSERT_HEAD(&client->leases, lease, link);
    client->meter.now.of[LOAD_LEASES] = ++client->lease_count;
}

static void detach_lease(struct ledger_lease *lease)
{
    LIST_REMOVE(lease, link);
    lease->client->meter.now.of[LOAD_LEASES] = --lease->client->lease_count;
}

static void free_client(struct ledger *ledger, struct ledger_client *client)
{
    HASH_DEL(ledger->clients, client); /* NOLINT(clang-analyzer-core.NullDereference): it is in the table */
    ledger->row_count -= kinds_count(&client->kinds);
    kinds_deinit(&client->kinds);
    holdings_forget(ledger->holdings, &client->holder);
    ledger->latest_writer = NULL;
    caller_unref(client->caller);
    free(client);
}

static void merge_into_others(struct ledger *ledger, struct ledger_client *client)
{
    struct ledger_client *others = ledger->others;
    struct ledger_lease *lease;
    while ((lease = LIST_FIRST(&client->leases)) != NULL) {
        detach_lease(lease);
        add_lease(others, lease);
    }
    meter_merge(&others->meter, &client->meter);
    ledger->row_count -= kinds_count(&others->kinds);
    kinds_merge(&others->kinds, &client->kinds, KIND_ROWS_PER_CLIENT, ledger->now);
    ledger->row_count += kinds_count(&others->kinds);
    free_client(ledger, client);
    ledger->absent_count--;
    ledger->forgotten++;
}

static void read_holdings(struct ledger_client *client)
{
    const struct gauges held = holdings_sum(&client->holder, BYTES_EMPTY);
    for (enum load_gauge gauge = LOAD_LIVE_BYTES; gauge <= LOAD_HISTORY_BYTES; gauge++)
        client->meter.now.of[gauge] = held.of[gauge];
    client->meter.now.of[LOAD_CONNECTIONS] = client->connection_count;
}

struct weighed *ledger_rank(const struct ledger *ledger, struct load *all)
{
    size_t count = HASH_COUNT(ledger->clients), i = 0;
    struct weighed *ranked = mem_alloc(count * sizeof(*ranked));
    struct meter sum = {0};
    for (struct ledger_client *client = ledger->clients; client != NULL; client = client->hh.next) {
        read_holdings(client);
        meter_merge(&sum, &client->meter);
    }
    *all = meter_load(&sum, ledger->now);
    for (struct ledger_client *client = ledger->clients; client != NULL; client = client->hh.next) {
        struct load load = meter_load(&client->meter, ledger->now);
        ranked[i++] = (struct weighed){.weight = load_weight(&load, all), .item = client};
    }
    weighed_sort(ranked, count);
    return ranked;
}

static void release_client(struct ledger *ledger, struct ledger_client *client)
{
    struct load all;
    if (--client->holders > 0 || ++ledger->absent_count < LEDGER_ABSENT_MAX) return;
    struct weighed *ranked = ledger_rank(ledger, &all);
    for (size_t i = HASH_COUNT(ledger->clients); i > 0 && ledger->absent_count > LEDGER_ABSENT_MAX / 2; i--) {
        struct ledger_client *light = ranked[i - 1].item;
        if (light->holders == 0) merge_into_others(ledger, light);
    }
    holdings_sweep(ledger->holdings);
    free(ranked);
}

struct kind_row *ledger_row(struct ledger *ledger, struct ledger_client *client, const struct kind *kind)
{
    size_t limit = kinds_limit(ledger->row_count);
    ledger->row_count -= kinds_count(&client->kinds);
    struct kind_row *row = kinds_row(&client->kinds, kind, limit, ledger->now);
    ledger->row_count += kinds_count(&client->kinds);
    return row;
}

/* ---- the ledger ---- */

struct ledger *ledger_new(uint64_t member_id)
{
    struct ledger *ledger = mem_zalloc(1, sizeof(*ledger));
    struct caller *nobody = caller_new(&(struct caller_names){.host = BYTES_LITERAL("(others)")});
    ledger->member_id = member_id;
    ledger->holdings = holdings_new();
    ledger->others = add_client(ledger, nobody);
    snprintf(ledger->others->id, CALLER_ID_SIZE, "others");
    retain_client(ledger, ledger->others);
    caller_unref(nobody);
    return ledger;
}

void ledger_free(struct ledger *ledger)
{
    if (ledger == NULL) return;
    while (ledger->leases != NULL) ledger_lease_ended(ledger, ledger->leases->id);
    while (ledger->clients != NULL) free_client(ledger, ledger->clients);
    holdings_free(ledger->holdings);
    free(ledger);
}

void ledger_advance(struct ledger *ledger, int64_t now)
{
    if (now <= ledger->now) return;
    if (now >= (ledger->second + 1) * SECOND) {
        ledger_meter_streams(ledger);
        ledger->second = now / SECOND;
    }
    ledger->now = now;
}

/* ---- connections ---- */

static void attach_connection(struct ledger *ledger, struct ledger_connection *connection,
                              const struct caller_names *names)
{
    struct caller *caller = caller_new(names);
    struct ledger_client *client = NULL;
    HASH_FIND(hh, ledger->clients, caller->client.data, (unsigned)caller->client.size, client);
    if (client == NULL) client = add_client(ledger, caller);
    retain_client(ledger, client);
    LIST_INSERT_HEAD(&client->connections, connection, link);
    client->connection_count++;
    connection->client = client;
    connection->caller = caller;
    connection->row = NULL;
}

/* Detaches a connection from its client. Returns connection->caller; release it with caller_unref. */
static struct caller *detach_connection(struct ledger *ledger, struct ledger_connection *connection)
{
    LIST_REMOVE(connection, link);
    connection->client->connection_count--;
    release_client(ledger, connection->client);
    return connection->caller;
}

struct ledger_connection *ledger_connect(struct ledger *ledger, const struct caller_names *names, void *owner)
{
    struct ledger_connection *connection = mem_zalloc(1, sizeof(*connection));
    connection->owner = owner;
    connection->opened_at = ledger->now;
    attach_connection(ledger, connection, names);
    return connection;
}

void ledger_disconnect(struct ledger *ledger, struct ledger_connection *connection)
{
    caller_unref(detach_connection(ledger, connection));
    free(connection);
}

void ledger_rename(struct ledger *ledger, struct ledger_connection *connection,
                   const struct caller_names *names)
{
    struct caller *former = detach_connection(ledger, connection);
    attach_connection(ledger, connection, names);
    caller_unref(former);
}

struct caller *ledger_caller(const struct ledger_connection *connection)
{
    return connection->caller;
}

static inline void add_to_meters(struct kind_row *row, struct ledger_connection *connection,
                                 struct ledger_client *client, int64_t second, struct common_cost cost)
{
    meter_add(&row->meter, second, &cost);
    meter_add(&connection->meter, second, &cost);
    meter_add(&client->meter, second, &cost);
}

void ledger_count(struct ledger *ledger, struct ledger_connection *connection, const struct kind *kind,
                  const struct common_cost *cost)
{
    struct ledger_client *client = connection->client;
    if (connection->row == NULL || connection->generation != client->kinds.generation ||
        !kind_row_fits(connection->row, kind)) {
        connection->row = ledger_row(ledger, client, kind);
        connection->generation = client->kinds.generation;
    }
    add_to_meters(connection->row, connection, client, ledger->second, *cost);
}

void ledger_charge(struct ledger_connection *connection, enum cost_measure measure, uint64_t amount)
{
    connection->row->meter.total.of[measure] += amount;
    connection->meter.total.of[measure] += amount;
    connection->client->meter.total.of[measure] += amount;
}

/* ---- stored keys ---- */

static struct ledger_client *writer_of(struct ledger *ledger, const struct caller *author)
{
    if (author == NULL) return NULL;
    if (ledger->latest_writer == NULL || !caller_is_same_client(author, ledger->latest_writer->caller))
        HASH_FIND(hh, ledger->clients, author->client.data, (unsigned)author->client.size,
                  ledger->latest_writer);
    return ledger->latest_writer;
}

static void meter_stored(struct meter *meter, int64_t second, size_t size, bool is_new)
{
    if (meter->second != second) meter_advance(meter, second);
    meter->total.of[COST_STORED_BYTES] += size;
    meter->total.of[COST_CREATED_BYTES] += is_new ? size : 0;
}

void ledger_changed(struct ledger *ledger, const struct caller *author, const struct mvcc_change *changes,
                    size_t count)
{
    struct ledger_client *writer = writer_of(ledger, author);
    for (size_t i = 0; i < count; i++) {
        const struct mvcc_change *change = &changes[i];
        bool is_new = change->created == change->revision.main;
        if (!is_new) holdings_replace(ledger->holdings, change->key, change->revision.main);
        if (change->deleted || writer == NULL) continue;

        size_t size = change->key_value->size;
        struct holding *holding = holdings_add(ledger->holdings, &writer->holder, change->key, size);
        meter_stored(&holding->meter, ledger->second, size, is_new);
        meter_stored(&writer->meter, ledger->second, size, is_new);
    }
}

void ledger_compacted(struct ledger *ledger, int64_t revision)
{
    holdings_compact(ledger->holdings, revision);
}

void ledger_forget_keys(struct ledger *ledger)
{
    holdings_clear(ledger->holdings);
}

struct ledger_held ledger_held(const struct ledger *ledger,
                               bool (*matches)(void *context, const struct caller *caller), void *context,
                               struct bytes prefix)
{
    struct ledger_held held = {0};
    for (const struct ledger_client *client = ledger->clients; client != NULL; client = client->hh.next) {
        if (!matches(context, client->caller)) continue;
        const struct gauges stored = holdings_sum(&client->holder, prefix);
        held.bytes += stored.of[LOAD_LIVE_BYTES];
        held.keys += stored.of[LOAD_KEYS];
        held.leases += client->lease_count;
    }
    return held;
}

/* ---- leases ---- */

void ledger_lease_granted(struct ledger *ledger, const struct ledger_connection *connection, int64_t id)
{
    ledger_lease_ended(ledger, id);
    if (HASH_COUNT(ledger->leases) >= LEDGER_LEASES_MAX) return;
    struct ledger_lease *lease = mem_zalloc(1, sizeof(*lease));
    lease->id = id;
    HASH_ADD(hh, ledger->leases, id, sizeof(id), lease);
    add_lease(connection->client, lease);
}

void ledger_lease_ended(struct ledger *ledger, int64_t id)
{
    struct ledger_lease *lease = NULL;
    HASH_FIND(hh, ledger->leases, &id, sizeof(id), lease);
    if (lease == NULL) return;
    HASH_DEL(ledger->leases, lease);
    detach_lease(lease);
    free(lease);
}

void ledger_check_leases(struct ledger *ledger, bool (*exists)(void *context, int64_t id), void *context)
{
    struct ledger_lease *lease, *next;
    HASH_ITER (hh, ledger->leases, lease, next)
        if (!exists(context, lease->id)) ledger_lease_ended(ledger, lease->id);
}

/* ---- watch streams ---- */

static void meter_stream(struct ledger *ledger, struct ledger_stream *stream)
{
    const struct common_cost cost = {{[COST_BYTES_OUT] = stream->unmetered}};
    if (stream->unmetered == 0) return;
    add_to_meters(ledger_row(ledger, stream->client, &stream->kind), stream->connection, stream->client,
                  ledger->second, cost);
    stream->unmetered = 0;
    LIST_REMOVE(stream, unmetered_link);
}

void ledger_meter_streams(struct ledger *ledger)
{
    while (!LIST_EMPTY(&ledger->unmetered)) meter_stream(ledger, LIST_FIRST(&ledger->unmetered));
}

struct ledger_stream *ledger_stream_open(struct ledger *ledger, struct ledger_connection *connection,
                                         const struct watch_stream *watches)
{
    struct ledger_stream *stream = mem_zalloc(1, sizeof(*stream));
    stream->client = connection->client;
    stream->connection = connection;
    stream->watches = watches;
    stream->kind = (struct kind){.method = API_METHOD_WATCH, .prefix.data = stream->prefix};
    LIST_INSERT_HEAD(&stream->client->streams, stream, link);
    retain_client(ledger, stream->client);
    return stream;
}

void ledger_stream_close(struct ledger *ledger, struct ledger_stream *stream)
{
    meter_stream(ledger, stream);
    LIST_REMOVE(stream, link);
    stream->client->meter.now = (struct gauges){{[LOAD_LEASES] = stream->client->lease_count}};
    release_client(ledger, stream->client);
    free(stream);
}

void ledger_stream_watches(struct ledger *ledger, struct ledger_stream *stream, const struct kind *kind)
{
    if (!stream->kind.has_keys) {
        bytes_copy(stream->prefix, kind->prefix);
        stream->kind = *kind;
        stream->kind.prefix.data = stream->prefix;
    }
    struct kind both = kind_covering_both(&stream->kind, kind);
    if (both.prefix.size < stream->kind.prefix.size) meter_stream(ledger, stream);
    stream->kind = both;
}

void ledger_stream_failed(struct ledger *ledger, struct ledger_stream *stream)
{
    add_to_meters(ledger_row(ledger, stream->client, &stream->kind), stream->connection, stream->client,
                  ledger->second, (struct common_cost){{[COST_ERRORS] = 1}});
}

void ledger_stream_sent(struct ledger *ledger, struct ledger_stream *stream, size_t bytes)
{
    if (stream->unmetered == 0 && bytes > 0) LIST_INSERT_HEAD(&ledger->unmetered, stream, unmetered_link);
    stream->unmetered += bytes;
}
