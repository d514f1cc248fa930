/* The I/O loops' half of the accounting. It tracks client connections, samples their TCP counters, and sends notes
 * about finished calls to the node's thread in batches. */
#include "server/accounting/accounting_internal.h"

#include "base/container.h"
#include "net/connection_slots.h"
#include "net/inflight.h"
#include "server/accounting/connections.h"
#include "server/conditions/conditions.h"
#include "server/engine/engine.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum {
    BATCH_NOTES = 256,
    /* While this many batches are queued for the node thread, calls that end without an identity (refused
     * before reaching the node, for example) are not recorded. */
    BATCHES_MAX = 64,
    SAMPLED_MAX = 128, /* connections whose TCP counters a loop reads per second */
    NOTE_TEXT_MAX = 256,
    NOTE_REQUEST_MAX = 4096,
    /* A host's connections without calls appear in the client list only if the host has this many
     * connections. A few are normal: they ask for metrics or health. */
    LISTED_HOST_CONNECTIONS_MIN = 16,
};

#define BATCH_TIME   (100 * MILLISECOND)
#define SILENCE_TIME SECOND
/* A connection over a cap stays open until it is this old, so that its client can learn why it is refused, or
 * begin maintenance. A maintenance connection also stays open for this long after its latest call. */
#define GRACE_TIME (2 * SECOND)

/* Notes that go to the node's thread together. The batch and its notes are allocated in `arena`. */
struct batch {
    struct engine_task task;
    struct accounting_loop *loop;
    struct arena *arena;
    struct note *first, **end;
    size_t count;
};

struct accounting_loop {
    struct accounting *accounting;
    struct accounting_loop *next;
    struct loop *loop;
    struct engine *engine;
    LIST_HEAD(, connection) connections; /* this loop's open connections */
    struct batch *batch;                 /* the notes not yet sent to the node thread; NULL: none */
    struct loop_timer flush, sample;
    struct connection *next_sampled; /* where sampling continues; NULL: at the head of the list */
    bool is_closed;
    atomic_uint batches_posted;
    struct loop_task kill;
    atomic_bool is_kill_posted;
};

/* ---- sending notes to the node thread ---- */

static void apply_batch(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct batch *batch = CONTAINER(task, struct batch, task);
    (void)engine;
    for (const struct note *note = batch->first; note != NULL; note = note->next)
        accounting_apply_note(batch->loop->accounting, node, note);
    atomic_fetch_sub(&batch->loop->batches_posted, 1);
    arena_free(batch->arena);
}

static void flush(struct accounting_loop *loop)
{
    if (loop->is_closed) return;
    loop_timer_clear(loop->loop, &loop->flush);
    atomic_fetch_add(&loop->batches_posted, 1);
    engine_post(loop->engine, &loop->batch->task);
    loop->batch = NULL;
}

static void on_flush_time(struct loop *event_loop, struct loop_timer *timer)
{
    (void)event_loop;
    flush(CONTAINER(timer, struct accounting_loop, flush));
}

static struct note *add_note(struct connection *connection)
{
    struct accounting_loop *loop = connection->loop;
    if (loop->batch != NULL && loop->batch->count >= BATCH_NOTES) flush(loop);
    if (loop->batch == NULL) {
        struct arena *arena = arena_new();
        loop->batch = arena_alloc(arena, sizeof(*loop->batch));
        *loop->batch =
            (struct batch){.task.run = apply_batch, .loop = loop, .arena = arena, .end = &loop->batch->first};
        if (!loop->is_closed) loop_timer_set(loop->loop, &loop->flush, loop_now(loop->loop) + BATCH_TIME);
    }

    struct note *note = arena_zalloc(loop->batch->arena, sizeof(*note));
    note->connection = connection;
    *loop->batch->end = note;
    loop->batch->end = &note->next;
    loop->batch->count++;
    return note;
}

/* ---- connections ---- */

struct connection *connection_of_call(const struct grpc_call *call)
{
    struct grpc_caller *caller = grpc_call_caller(call);
    return caller == NULL ? NULL : CONTAINER(caller, struct connection, shared);
}

static void on_unused(struct grpc_caller *caller)
{
    struct connection *connection = CONTAINER(caller, struct connection, shared);
    if (connection->is_placeholder && !connection->is_listed) {
        caller_unref(connection->names);
        free(connection);
    } else {
        add_note(connection)->is_last = true;
    }
}

static void on_closed(struct transport_watcher *watcher)
{
    struct connection *connection = CONTAINER(watcher, struct connection, watcher);
    connection->transport = NULL;
    loop_timer_clear(connection->loop->loop, &connection->silence);
    if (connection->loop->next_sampled == connection)
        connection->loop->next_sampled = LIST_NEXT(connection, link);
    pthread_mutex_lock(&connection->loop->accounting->users);
    LIST_REMOVE(connection, link);
    pthread_mutex_unlock(&connection->loop->accounting->users);
    grpc_caller_unref(&connection->shared);
}

/* Returns the connection's address and certificate name. Clients of a unix socket have no address, so they are
 * numbered. */
static struct caller *names_of(struct accounting *accounting, struct transport *transport)
{
    const char *peer = transport_peer_address(transport), *local = transport_local_address(transport);
    const char *port = strrchr(peer, ':'), *certificate = transport_peer_common_name(transport);
    struct caller_names names = {.certificate =
                                     certificate == NULL ? BYTES_EMPTY : bytes_from_string(certificate)};

    struct buf address = {0};
    if (port != NULL && port[1] != '\0' && strchr(peer, '/') == NULL && *peer != '@') {
        buf_append_string(&address, peer);
        names.host.size = (size_t)(port - peer);
    } else {
        buf_printf(&address, "unix:%.100s", local);
        names.host.size = address.size;
        buf_printf(&address, "#%" PRIu64, atomic_fetch_add(&accounting->socket_count, 1) + 1);
    }

    names.address = buf_bytes(&address);
    names.host.data = address.data;
    struct caller *caller = caller_new(&names);
    buf_deinit(&address);
    return caller;
}

static struct accounting_loop *find_loop(const struct accounting *accounting, const struct loop *event_loop)
{
    struct accounting_loop *loop = accounting->loops;
    while (loop->loop != event_loop) loop = loop->next;
    return loop;
}

static void sample(struct connection *connection)
{
    if (connection->is_placeholder) return;
    const struct tcp_counters before = connection->counters;
    if (tcp_counters_read(transport_socket(connection->transport), &connection->counters))
        conditions_add_client_packets(connection->names->names.host, &before, &connection->counters);
}

static void on_closing(struct transport_watcher *watcher)
{
    sample(CONTAINER(watcher, struct connection, watcher));
}

static void keep_sampling(struct accounting_loop *loop)
{
    if (loop_timer_is_set(&loop->sample) || loop->is_closed || LIST_EMPTY(&loop->connections)) return;
    loop_timer_set(loop->loop, &loop->sample, loop_now(loop->loop) + SECOND);
}

static void on_sample_time(struct loop *event_loop, struct loop_timer *timer)
{
    struct accounting_loop *loop = CONTAINER(timer, struct accounting_loop, sample);
    struct connection *connection =
        loop->next_sampled != NULL ? loop->next_sampled : LIST_FIRST(&loop->connections);
    (void)event_loop;
    for (size_t i = 0; i < SAMPLED_MAX && connection != NULL; i++, connection = LIST_NEXT(connection, link))
        sample(connection);
    loop->next_sampled = connection;
    keep_sampling(loop);
}

static struct connection *connection_new(struct accounting *accounting, struct transport *transport)
{
    struct connection *connection = mem_zalloc(1, sizeof(*connection));
    connection->shared = (struct grpc_caller){.references = 1, .on_unused = on_unused};
    connection->watcher = (struct transport_watcher){.on_closing = on_closing, .on_closed = on_closed};
    connection->transport = transport;
    connection->loop = find_loop(accounting, transport_loop(transport));
    connection->handshake_time = transport_handshake_time(transport);
    connection->names = names_of(accounting, transport);
    connection->path = trust_path_of_peer(transport);
    connection->identity = transport->slot;
    connection->opened_at = loop_now(connection->loop->loop);
    pthread_mutex_lock(&accounting->users);
    LIST_INSERT_HEAD(&connection->loop->connections, connection, link);
    pthread_mutex_unlock(&accounting->users);
    transport_set_watcher(transport, &connection->watcher);
    return connection;
}

static bool should_close_surplus(struct connection *connection, int64_t now)
{
    if (!atomic_exchange(&connection->is_surplus, false) || now - connection->opened_at < GRACE_TIME)
        return false;
    bool is_in_use = connection->shared.references > 1 || now - connection->called_at < GRACE_TIME;
    return !is_in_use || api_method_has(api_method(connection->method), API_OF_APPLICATIONS);
}

static void list_placeholder(struct loop *event_loop, struct loop_timer *timer)
{
    struct connection *connection = CONTAINER(timer, struct connection, silence);
    if (connection_slot_host_count(connection->transport) < LISTED_HOST_CONNECTIONS_MIN) return;
    connection->is_listed = true;
    add_note(connection)->ended = loop_now(event_loop);
}

void accounting_accept(struct accounting *accounting, struct transport *transport, bool is_crowded)
{
    struct connection *connection = connection_new(accounting, transport);
    struct loop *event_loop = transport_loop(transport);
    connection->is_placeholder = true;
    connection->silence.run = list_placeholder;
    loop_timer_set(event_loop, &connection->silence, loop_now(event_loop) + (is_crowded ? 0 : SILENCE_TIME));
}

/* Returns the connection of a transport on which a call begins. The first call replaces the placeholder,
 * which watches the plain transport below TLS, with a full connection. */
static struct connection *calling_connection(struct accounting *accounting, struct transport *transport)
{
    struct transport_watcher *watcher = transport_watcher(transport);
    struct connection *connection = watcher == NULL ? NULL : CONTAINER(watcher, struct connection, watcher);
    if (connection != NULL && !connection->is_placeholder) return connection;

    struct transport *accepted =
        transport->slot == NULL ? transport : connection_slot_transport(transport->slot);
    if (transport_watcher(accepted) != NULL) on_closed(transport_watcher(accepted));
    transport_set_watcher(accepted, NULL);

    connection = connection_new(accounting, transport);
    keep_sampling(connection->loop);
    return connection;
}

static void close_killed(struct loop *event_loop, struct loop_task *task)
{
    struct accounting_loop *loop = CONTAINER(task, struct accounting_loop, kill);
    struct connection *connection;
    atomic_store(&loop->is_kill_posted, false);
    LIST_FOREACH (connection, &loop->connections, link)
        if (atomic_load(&connection->is_killed) || should_close_surplus(connection, loop_now(event_loop)))
            transport_close(connection->transport, NULL);
}

static void post_kill(struct accounting_loop *loop)
{
    if (!atomic_exchange(&loop->is_kill_posted, true)) loop_post(loop->loop, &loop->kill);
}

void connection_kill(struct connection *connection)
{
    atomic_store(&connection->is_killed, true);
    post_kill(connection->loop);
}

const void *connection_identity(const struct connection *connection)
{
    return connection->identity != NULL ? connection->identity : connection;
}

const struct caller_names *connection_names(const struct connection *connection)
{
    return &connection->names->names;
}

void accounting_note_drain(struct grpc_call *call)
{
    struct connection *connection = connection_of_call(call);
    if (connection != NULL) atomic_store(&connection->is_drained, true);
}

void connections_review(struct accounting *accounting, connection_judge *may_stay, void *context)
{
    for (struct accounting_loop *loop = accounting->loops; loop != NULL; loop = loop->next) {
        struct connection *connection;
        bool has_surplus = false;
        pthread_mutex_lock(&accounting->users);
        LIST_FOREACH (connection, &loop->connections, link) {
            if (atomic_load(&connection->is_drained)) continue;
            if (may_stay(context, connection,
                         connection->caller != NULL ? connection->caller : connection->names))
                continue;
            atomic_store(&connection->is_surplus, true);
            has_surplus = true;
        }
        pthread_mutex_unlock(&accounting->users);
        if (has_surplus) post_kill(loop);
    }
}

/* ---- loops ---- */

void accounting_add_loop(struct accounting *accounting, struct loop *event_loop, struct engine *engine)
{
    struct accounting_loop *loop = mem_zalloc(1, sizeof(*loop));
    loop->accounting = accounting;
    loop->loop = event_loop;
    loop->engine = engine;
    loop->flush.run = on_flush_time;
    loop->sample.run = on_sample_time;
    loop->kill.run = close_killed;
    loop->next = accounting->loops;
    accounting->loops = loop;
}

void accounting_close_loop(struct accounting *accounting, struct loop *event_loop)
{
    struct accounting_loop *loop = find_loop(accounting, event_loop);
    if (loop->batch != NULL) flush(loop);
    loop_timer_clear(event_loop, &loop->sample);
    loop->is_closed = true;
}

void accounting_free_loops(struct accounting *accounting)
{
    struct accounting_loop *loop;
    while ((loop = accounting->loops) != NULL) {
        if (loop->batch != NULL) apply_batch(NULL, NULL, &loop->batch->task);
        accounting->loops = loop->next;
        free(loop);
    }
}

/* ---- calls ---- */

void accounting_begin_call(struct accounting *accounting, struct grpc_call *call)
{
    struct transport *transport = grpc_call_transport(call);
    if (transport == NULL) return; /* an internal call, as from Lock, inherits its parent's caller */
    struct connection *connection = calling_connection(accounting, transport);
    connection->called_at = grpc_call_started(call);
    connection->method = (enum api_method_id)grpc_call_method_index(call);
    grpc_call_set_caller(call, &connection->shared);
    if (connection->method == API_METHOD_CLIENT_LIST) trust_report_refresh(accounting);
}

struct node_origin accounting_origin(struct grpc_call *call, enum api_method_id method)
{
    struct connection *connection = connection_of_call(call);
    struct bytes agent = caller_truncate_name(grpc_call_agent(call));
    struct inflight *inflight = grpc_call_inflight(call);
    return (struct node_origin){
        .connection = connection,
        .client = inflight == NULL ? 0 : inflight_client(inflight),
        .responses = inflight == NULL ? NULL : inflight_responses(inflight),
        .method = method,
        .is_accounted = connection != NULL && !caller_is_dashboard(agent) && !accounting_ends_on_loop(method),
        .began = grpc_call_method(call)->kind == GRPC_UNARY ? grpc_call_started(call) : 0,
        .agent = agent,
    };
}

void accounting_end_call(struct grpc_call *call, const struct accounting_end *end)
{
    struct connection *connection = connection_of_call(call);
    if (connection == NULL) return;
    if (end->identity == NULL && atomic_load(&connection->loop->batches_posted) >= BATCHES_MAX) {
        if (accounting_end_is_refusal(end)) audit_drop_refusal(connection->loop->accounting->audit);
        return;
    }

    struct note *note = add_note(connection);
    struct arena *arena = connection->loop->batch->arena;
    note->end = (struct accounting_end){.method = end->method, .code = end->code};
    note->end.text =
        arena_copy(arena,
                   bytes_of(end->text.data, end->text.size < NOTE_TEXT_MAX ? end->text.size : NOTE_TEXT_MAX));
    if (end->request.size <= NOTE_REQUEST_MAX) note->end.request = arena_copy(arena, end->request);
    note->agent = arena_copy(arena, caller_truncate_name(grpc_call_agent(call)));
    note->began = grpc_call_started(call);
    note->ended = clock_monotonic();
    grpc_call_traffic(call, &note->bytes_in, &note->bytes_out);

    if (end->identity == NULL) return;
    struct node_identity *identity = arena_alloc(arena, sizeof(*identity));
    *identity =
        (struct node_identity){.kind = end->identity->kind, .text = arena_copy(arena, end->identity->text)};
    note->end.identity = identity;
    /* Send the note now, so that the node looks up the token while it is still valid, and before the client's
     * next request. */
    flush(connection->loop);
}

void accounting_write_user(const struct grpc_call *call, struct buf *out)
{
    const struct connection *connection = connection_of_call(call);
    if (connection == NULL) return;
    pthread_mutex_lock(&connection->loop->accounting->users);
    buf_append(out, connection->user, connection->user_size);
    pthread_mutex_unlock(&connection->loop->accounting->users);
}

/* ---- watch streams ---- */

void accounting_stream_init(struct accounting_stream *stream, struct accounting *accounting,
                            const struct grpc_call *call)
{
    *stream = (struct accounting_stream){.accounting = accounting, .connection = grpc_call_caller(call)};
    if (stream->connection != NULL) stream->connection->references++;
}

void accounting_stream_deinit(struct accounting_stream *stream)
{
    assert(stream->account == NULL);
    grpc_caller_unref(stream->connection);
}
