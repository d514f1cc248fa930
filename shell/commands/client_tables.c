#include "shell/commands/client_tables.h"

#include "accounting/summary.h"
#include "base/duration.h"
#include "base/escape.h"
#include "shell/base/broadcast.h"
#include "shell/present/text_table.h"
#include "tools/triage/load_text.h"

#include <inttypes.h>

/* Ends a cell, escaping its text and keeping it on one line, because clients control most of these texts. An
 * empty cell shows "-". */
static void end_cell(struct text_table *table)
{
    for (size_t i = 0; i < table->text.size; i++)
        if (table->text.data[i] == '\n' || table->text.data[i] == '\t') table->text.data[i] = ' ';
    struct bytes raw = arena_copy(table->arena, buf_bytes(&table->text));
    buf_clear(&table->text);
    escape_line(&table->text, raw.size > 0 ? raw : BYTES_LITERAL("-"));
    text_table_end_cell(table);
}

static void add_cell(struct text_table *table, const char *text)
{
    buf_append_string(&table->text, text);
    end_cell(table);
}

static void add_measures(struct text_table *table, const Cetcdpb__Load *load)
{
    for (enum measure_id id = 0; id < MEASURES_IN_TABLES; id++) add_cell(table, load_text(load, id).text);
}

/* Like text_table_of, but the title "*" stands for the columns that add_measures fills. */
static struct text_table table_of(const char *const *titles)
{
    struct text_table table = TEXT_TABLE(NULL);
    for (; *titles != NULL; titles++) {
        for (size_t i = 0; **titles == '*' && i < MEASURES_IN_TABLES; i++)
            text_table_add_title(&table, arena_printf(table.arena, ">%s", measures[i].title));
        if (**titles != '*') text_table_add_title(&table, *titles);
    }
    return table;
}

#define TABLE_OF(...) table_of((const char *const[]){__VA_ARGS__, NULL})

static void print(struct print_target *target, struct text_table *table)
{
    bool is_boxed = target->style.format == OUTPUT_TABLE || target->style.expanded;
    text_table_print(table, target, is_boxed ? TEXT_TABLE_BOXED : TEXT_TABLE_ALIGNED);
}

/* ---- clients ---- */

static void print_clients(struct print_target *target, const void *response)
{
    const Cetcdpb__ClientListResponse *list = response;
    struct text_table table = TABLE_OF("ID", "USER", "ADDRESS", ">CONNS", "*", "MOSTLY", "AGENT");
    for (size_t i = 0; i < list->n_clients; i++) {
        const Cetcdpb__Client *client = list->clients[i];
        add_cell(&table, client->id);
        add_cell(&table, summary_user(client->caller));
        add_cell(&table, client->caller->address);
        add_cell(&table, units_count((double)client->connection_count).text);
        add_measures(&table, client->load);
        if (client->n_requests > 0) summary_write_kind(&table.text, client->requests[0], "*");
        end_cell(&table);
        add_cell(&table, client->caller->agent);
    }
    print(target, &table);
}

static void print_client_storage(struct print_target *target, const void *response)
{
    const Cetcdpb__ClientListResponse *list = response;
    struct text_table table = TABLE_OF("ID", ">LIVE", ">HISTORY", ">KEYS", ">STORED/s", "CLIENT");
    for (size_t i = 0; i < list->n_clients; i++) {
        add_cell(&table, list->clients[i]->id);
        for (enum measure_id id = MEASURE_LIVE; id <= MEASURE_STORED; id++)
            add_cell(&table, load_text(list->clients[i]->load, id).text);
        summary_write_caller(&table.text, list->clients[i]->caller);
        end_cell(&table);
    }
    print(target, &table);
}

static void print_clients_briefly(struct print_target *target, const void *response)
{
    const Cetcdpb__ClientListResponse *list = response;
    struct text_table table = TABLE_OF("ID", ">CALLS/s", ">IN/s", ">OUT/s", "CLIENT");
    for (size_t i = 0; i < list->n_clients; i++) {
        add_cell(&table, list->clients[i]->id);
        for (enum measure_id id = MEASURE_CALLS; id <= MEASURE_OUT; id++)
            add_cell(&table, load_text(list->clients[i]->load, id).text);
        summary_write_caller(&table.text, list->clients[i]->caller);
        end_cell(&table);
    }
    print(target, &table);
}

static void print_connections(struct print_target *target, const void *response)
{
    const Cetcdpb__ClientListResponse *list = response;
    struct text_table table = TABLE_OF("ADDRESS", "MEMBER", ">AGE", "*", "ID", "USER", "AGENT");
    for (size_t i = 0; i < list->n_clients; i++) {
        const Cetcdpb__Client *client = list->clients[i];
        for (size_t k = 0; k < client->n_connections; k++) {
            const Cetcdpb__Connection *connection = client->connections[k];
            add_cell(&table, connection->address);
            add_cell(&table, broadcast_member_name(target->detail, connection->member_id, table.arena));
            add_cell(&table, load_text_age(connection->age_seconds).text);
            add_measures(&table, connection->load);
            add_cell(&table, client->id);
            add_cell(&table, summary_user(client->caller));
            add_cell(&table, client->caller->agent);
        }
    }
    print(target, &table);
}

static void print_kinds(struct print_target *target, Cetcdpb__RequestKind *const *kinds, size_t count)
{
    struct text_table table = TABLE_OF("*", ">CALLS", "REQUEST");
    for (size_t i = 0; i < count; i++) {
        add_measures(&table, kinds[i]->load);
        add_cell(&table, units_count((double)kinds[i]->load->total->calls).text);
        summary_write_kind(&table.text, kinds[i], "*");
        end_cell(&table);
    }
    print(target, &table);
}

static void print_request_kinds(struct print_target *target, const void *response)
{
    const Cetcdpb__ClientListResponse *list = response;
    print_kinds(target, list->requests, list->n_requests);
}

static void print_stored(struct print_target *target, const Cetcdpb__Client *client)
{
    struct text_table table = TABLE_OF(">LIVE", ">HISTORY", ">KEYS", ">STORED/s", "PREFIX");
    for (size_t i = 0; i < client->n_prefixes; i++) {
        const Cetcdpb__RequestKind *row = client->prefixes[i];
        if (row->load->total->stored_bytes == 0) continue;
        for (enum measure_id id = MEASURE_LIVE; id <= MEASURE_STORED; id++)
            add_cell(&table, load_text(row->load, id).text);
        add_cell(&table, row->prefix);
    }
    print(target, &table);
}

static void print_watchers(struct print_target *target, const Cetcdpb__Client *client)
{
    struct text_table table = TABLE_OF(">BEHIND", "WATCHED KEYS");
    for (size_t i = 0; i < client->n_watchers; i++) {
        add_cell(&table, units_count((double)client->watchers[i]->backlog_revisions).text);
        summary_write_keys(&table.text, client->watchers[i]->key, client->watchers[i]->range_end, "*");
        end_cell(&table);
    }
    print(target, &table);
}

static void print_leases(struct print_target *target, const Cetcdpb__Client *client)
{
    struct text_table table = TABLE_OF("LEASE");
    for (size_t i = 0; i < client->n_leases; i++)
        add_cell(&table, arena_printf(table.arena, "%016" PRIx64, (uint64_t)client->leases[i]));
    print(target, &table);
}

static void print_omitted_count(struct buf *out, uint64_t all, size_t shown)
{
    if (all > shown) buf_printf(out, "and %" PRIu64 " more\n", all - shown);
}

static void print_client(struct print_target *target, const void *response)
{
    const Cetcdpb__Client *client = ((const Cetcdpb__ClientListResponse *)response)->clients[0];
    struct buf text = {0};
    summary_write_caller(&text, client->caller);
    if (*client->caller->user != '\0' && *client->caller->certificate != '\0')
        buf_printf(&text, ", certificate %s", client->caller->certificate);
    buf_append_string(&text, "\nin all: ");
    load_text_totals(&text, client->load);
    buf_append_string(&text, "\n\n");
    escape_text(target->out, buf_bytes(&text));
    buf_deinit(&text);

    print_kinds(target, client->requests, client->n_requests);
    if (client->n_connections > 0) {
        buf_append_byte(target->out, '\n');
        print_connections(target, response);
        print_omitted_count(target->out, client->connection_count, client->n_connections);
    }
    if (client->n_watchers > 0) {
        buf_append_byte(target->out, '\n');
        print_watchers(target, client);
        print_omitted_count(target->out, client->load->watchers, client->n_watchers);
    }
    if (client->n_leases > 0) {
        buf_append_byte(target->out, '\n');
        print_leases(target, client);
        print_omitted_count(target->out, client->load->leases, client->n_leases);
    }
    if (client->load->live_bytes + client->load->history_bytes > 0) {
        buf_append_byte(target->out, '\n');
        print_stored(target, client);
    }
}

/* ---- the slow log ---- */

static void print_slow_log(struct print_target *target, const void *response)
{
    const Cetcdpb__SlowLogResponse *log = response;
    struct text_table table =
        TABLE_OF("ENDED", ">TOOK", "MEMBER", "REQUEST", ">IN", ">OUT", "STEPS", "CLIENT");
    for (size_t i = 0; i < log->n_requests; i++) {
        const Cetcdpb__SlowRequest *request = log->requests[i];
        add_cell(&table, units_clock(request->ended_unix_nanoseconds).text);
        add_cell(&table, units_seconds((double)request->nanoseconds / (double)SECOND).text);
        add_cell(&table, broadcast_member_name(target->detail, request->member_id, table.arena));
        load_text_request(&table.text, request, "*");
        end_cell(&table);
        add_cell(&table, units_bytes((double)request->bytes_in).text);
        add_cell(&table, units_bytes((double)request->bytes_out).text);
        load_text_steps(&table.text, request);
        end_cell(&table);
        summary_write_caller(&table.text, request->caller);
        end_cell(&table);
    }
    print(target, &table);
}

static void print_locks(struct print_target *target, const void *response)
{
    const Cetcdpb__ClientListResponse *list = response;
    struct text_table table = TABLE_OF("LOCK", ">WAITERS", ">LONGEST", ">HELD", "LEASE", "ID", "HOLDER");
    for (size_t i = 0; i < list->n_locks; i++) {
        const Cetcdpb__Lock *lock = list->locks[i];
        add_cell(&table, lock->name);
        add_cell(&table, units_count((double)lock->waiters).text);
        add_cell(&table, load_text_age(lock->longest_wait_milliseconds / 1000).text);
        add_cell(&table, load_text_age(lock->held_milliseconds / 1000).text);
        add_cell(&table, arena_printf(table.arena, "%016" PRIx64, (uint64_t)lock->lease));
        add_cell(&table, lock->holder_id);
        if (lock->holder != NULL) summary_write_caller(&table.text, lock->holder);
        end_cell(&table);
    }
    print(target, &table);
}

static void print_kill(struct print_target *target, const void *response)
{
    uint64_t count = ((const Cetcdpb__ClientKillResponse *)response)->connections;
    buf_printf(target->out, "closed %" PRIu64 " connection%s\n", count, count == 1 ? "" : "s");
}

#define PRESENTATION(print_)                                                                                 \
    {                                                                                                        \
        .by_format = {                                                                                       \
            [OUTPUT_SIMPLE] = (print_),                                                                      \
            [OUTPUT_TABLE] = (print_),                                                                       \
            [OUTPUT_JSON] = print_message_json,                                                              \
            [OUTPUT_PROTOBUF] = print_message_protobuf,                                                      \
        }                                                                                                    \
    }

const struct presentation present_clients = PRESENTATION(print_clients);
const struct presentation present_client_storage = PRESENTATION(print_client_storage);
const struct presentation present_clients_briefly = PRESENTATION(print_clients_briefly);
const struct presentation present_connections = PRESENTATION(print_connections);
const struct presentation present_request_kinds = PRESENTATION(print_request_kinds);
const struct presentation present_client = PRESENTATION(print_client);
const struct presentation present_locks = PRESENTATION(print_locks);
const struct presentation present_slow_log = PRESENTATION(print_slow_log);
const struct presentation present_client_kill = PRESENTATION(print_kill);
