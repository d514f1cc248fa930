/* Maintenance.Snapshot and Maintenance.Defragment, which process the whole database file.
 *
 * Both first make the node commit everything it has applied (NODE_SETTLE). Helper threads then do the reading
 * and writing in portions, while the loop's thread only passes them on:
 *
 *     Snapshot     rpc ─▶ read transaction ─▶ read portion ─▶ send ─┬─▶ read portion ... ─▶ SHA-256 ─▶ end
 *                                                                   └─ much is unsent: wait for on_writable
 *     Defragment   rpc ─▶ backend_defragment ─▶ the node moves its reads to the new file ─▶ response
 *
 * A snapshot needs memory for two portions, regardless of the size of the file or the speed of the client.
 * But its read transaction keeps pages from being reused, so it is ended if the client takes nothing for too
 * long.
 */
#include "server/services/service.h"

#include "backend/backend.h"
#include "base/buf.h"
#include "base/container.h"
#include "base/memory.h"
#include "base/wire.h"
#include "bolt/bolt.h"
#include "server/engine/defragmentation.h"
#include "server/engine/rpc.h"
#include "server/login/identity.h"
#include "server/rules/rate_limit.h"

#include <assert.h>
#include <openssl/evp.h>
#include <stdlib.h>

#include "rpc.pb-c.h"

enum {
    CHUNK_SIZE = 32 * 1024, /* size of each message, except the last of the file */
    PORTION_CHUNKS = 4,
    DIGEST_SIZE = 32,
    SNAPSHOTS_MAX = 16,   /* concurrent snapshots of all clients */
    STALL_ELECTIONS = 40, /* election timeouts for which a client may take nothing */
    DEFRAGMENTS_MAX = 2,
    FIELD_REMAINING = 2,
    FIELD_BLOB = 3,
    FIELD_VERSION = 4,
};

static bool try_enter(atomic_uint *running, unsigned most)
{
    if (atomic_fetch_add(running, 1) < most) return true;
    atomic_fetch_sub(running, 1);
    return false;
}

static void refuse(struct grpc_call *call)
{
    service_refuse(call, API_ERROR_TOO_MANY_REQUESTS);
}

static void settle(struct rpc *rpc, struct grpc_call *call, struct rate_limit *rate_limit,
                   void (*done)(struct rpc *rpc), void *context)
{
    const struct service_context *service = grpc_call_server_context(call);
    rpc->request.operation = NODE_SETTLE;
    service_identify(call, grpc_call_arena(call), &rpc->request.identity);
    rpc->request.identity.origin.ticket = rate_limit;
    rpc->loop = grpc_call_loop(call);
    rpc->done = done;
    rpc->context = context;
    rpc_start(rpc, service->engine);
}

/* After damage, another member can answer. */
static void fail_call(struct grpc_call *call, const struct error *error)
{
    grpc_call_fail(call, error_is(error, ERROR_CORRUPT) ? GRPC_UNAVAILABLE : GRPC_UNKNOWN, "%s", error->text);
}

/* ---- Snapshot ---- */

struct snapshot {
    struct service_context *service;
    bool entered;           /* counted in service->snapshots */
    struct grpc_call *call; /* owns a reference */
    struct rpc rpc;
    bool settling;   /* waiting for the node */
    bool working;    /* a helper thread is using the fields below */
    bool is_waiting; /* waiting for on_writable */
    bool closed;     /* on_close has been called */
    int64_t began;
    struct loop_timer stall; /* set while it is waiting */
    struct rate_limit rate_limit;
    struct loop_timer delay; /* set while the next portion waits for the client's allowance */
    size_t unsent;           /* bytes of the call when the timer was set */

    struct backend_reader reader;
    uint64_t size;
    uint64_t offset; /* start of the next portion */
    EVP_MD_CTX *digest;
    struct blob *version; /* field 4 of every message, encoded; version_text is its value */
    char *version_text;
    uv_work_t work;
    struct blob *chunks[PORTION_CHUNKS];
    size_t chunk_count;
    struct error *error;
};

/* The call lives until its last byte is sent, which may be never. */
static void stop_reading(struct snapshot *snapshot)
{
    loop_timer_clear(grpc_call_loop(snapshot->call), &snapshot->stall);
    loop_timer_clear(grpc_call_loop(snapshot->call), &snapshot->delay);
    backend_read_end(&snapshot->reader);
    if (snapshot->entered) atomic_fetch_sub(&snapshot->service->snapshots, 1);
    snapshot->entered = snapshot->is_waiting = false;
}

static void free_when_over(struct snapshot *snapshot)
{
    if (!snapshot->closed || snapshot->settling || snapshot->working) return;
    stop_reading(snapshot);
    EVP_MD_CTX_free(snapshot->digest);
    blob_unref(snapshot->version);
    free(snapshot->version_text);
    error_free(snapshot->error);
    grpc_call_unref(snapshot->call);
    free(snapshot);
}

/* Runs on a helper thread. */
static void read_portion(uv_work_t *work)
{
    struct snapshot *snapshot = CONTAINER(work, struct snapshot, work);
    for (size_t i = 0; i < PORTION_CHUNKS && snapshot->offset < snapshot->size; i++) {
        uint64_t left = snapshot->size - snapshot->offset;
        size_t size = left < CHUNK_SIZE ? (size_t)left : CHUNK_SIZE, read;
        struct blob *chunk = blob_new(size);
        snapshot->error = bolt_image_read(snapshot->reader.tx, snapshot->offset, chunk->data, size, &read);
        if (snapshot->error != NULL) {
            blob_unref(chunk);
            return;
        }
        assert(read == size);
        EVP_DigestUpdate(snapshot->digest, chunk->data, size);
        snapshot->chunks[snapshot->chunk_count++] = chunk;
        snapshot->offset += size;
    }
}

static size_t send_chunk(struct snapshot *snapshot, struct blob *chunk, uint64_t remaining)
{
    struct buf head = {0};
    wire_uint_field_nonzero(&head, FIELD_REMAINING, remaining);
    wire_tag(&head, FIELD_BLOB, WIRE_LENGTH);
    wire_varint(&head, chunk->size);
    struct grpc_part parts[] = {
        grpc_part_of_blob(blob_from(buf_bytes(&head))),
        grpc_part_of_blob(chunk),
        grpc_part_of_blob(blob_ref(snapshot->version)),
    };
    buf_deinit(&head);
    return grpc_call_send(snapshot->call, parts, sizeof(parts) / sizeof(parts[0]));
}

/* Returns the largest number of unsent bytes. */
static size_t send_portion(struct snapshot *snapshot)
{
    size_t most = 0;
    uint64_t remaining = snapshot->size - snapshot->offset;
    for (size_t i = 0; i < snapshot->chunk_count; i++) remaining += snapshot->chunks[i]->size;
    for (size_t i = 0; i < snapshot->chunk_count; i++) {
        remaining -= snapshot->chunks[i]->size;
        size_t waiting = send_chunk(snapshot, snapshot->chunks[i], remaining);
        if (waiting > most) most = waiting;
    }
    snapshot->chunk_count = 0;
    return most;
}

static void finish_snapshot(struct snapshot *snapshot)
{
    const struct logger *logger = snapshot->service->logger;
    int64_t took = clock_monotonic() - snapshot->began;
    struct blob *digest = blob_new(DIGEST_SIZE);
    EVP_DigestFinal_ex(snapshot->digest, digest->data, NULL);
    log_info(logger, "sending database sha256 checksum to client", LOG_UINT("total-bytes", snapshot->size),
             LOG_INT("checksum-size", DIGEST_SIZE));
    send_chunk(snapshot, digest, 0);
    log_info(logger, "successfully sent database snapshot to client", LOG_UINT("total-bytes", snapshot->size),
             LOG_SIZE("size", snapshot->size), LOG_DURATION("took", took),
             LOG_STRING("storage-version", snapshot->version_text));
    metric_observe(&backend_metrics(snapshot->service->backend)->snapshot, (uint64_t)took);
    grpc_call_finish(snapshot->call, GRPC_OK, BYTES_EMPTY);
}

static void on_stall(struct loop *loop, struct loop_timer *timer);

static void wait_for_client(struct snapshot *snapshot)
{
    snapshot->is_waiting = true;
    snapshot->unsent = grpc_call_pending(snapshot->call);
    snapshot->stall.run = on_stall;
    loop_timer_set(grpc_call_loop(snapshot->call), &snapshot->stall,
                   clock_monotonic() + STALL_ELECTIONS * snapshot->service->election_timeout);
}

static void on_stall(struct loop *loop, struct loop_timer *timer)
{
    struct snapshot *snapshot = CONTAINER(timer, struct snapshot, stall);
    (void)loop;
    if (grpc_call_pending(snapshot->call) < snapshot->unsent) {
        wait_for_client(snapshot);
        return;
    }
    log_warn(snapshot->service->logger, "ended a snapshot because its client does not read",
             LOG_STRING("remote", grpc_call_peer(snapshot->call)), LOG_UINT("sent-bytes", snapshot->offset),
             LOG_UINT("total-bytes", snapshot->size));
    stop_reading(snapshot);
    grpc_call_fail(snapshot->call, GRPC_ABORTED,
                   "etcdserver: the snapshot was ended because the client read nothing for %d election "
                   "timeouts; request it again",
                   STALL_ELECTIONS);
}

static void portion_is_read(uv_work_t *work, int status);

static void begin_portion(struct snapshot *snapshot)
{
    int64_t delay = rate_limit_charge(&snapshot->rate_limit, (uint64_t)PORTION_CHUNKS * CHUNK_SIZE,
                                      CHARGE_UNLESS_IN_DEBT);
    if (delay > 0) {
        loop_timer_set(grpc_call_loop(snapshot->call), &snapshot->delay, clock_monotonic() + delay);
        return;
    }
    snapshot->working = true;
    int failure = uv_queue_work(loop_uv(grpc_call_loop(snapshot->call)), &snapshot->work, read_portion,
                                portion_is_read);
    assert(failure == 0);
}

static void on_delay_over(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    begin_portion(CONTAINER(timer, struct snapshot, delay));
}

static void portion_is_read(uv_work_t *work, int status)
{
    struct snapshot *snapshot = CONTAINER(work, struct snapshot, work);
    (void)status;
    snapshot->working = false;
    if (snapshot->closed) {
        for (size_t i = 0; i < snapshot->chunk_count; i++) blob_unref(snapshot->chunks[i]);
        free_when_over(snapshot);
        return;
    }
    if (snapshot->error != NULL || snapshot->offset == snapshot->size) stop_reading(snapshot);
    size_t waiting = send_portion(snapshot);
    if (snapshot->error != NULL) {
        log_error(snapshot->service->logger, "failed to read the backend for a snapshot",
                  LOG_STRING("error", snapshot->error->text));
        fail_call(snapshot->call, snapshot->error);
    } else if (snapshot->offset == snapshot->size) {
        finish_snapshot(snapshot);
    } else if (waiting >= GRPC_SEND_HIGH) {
        wait_for_client(snapshot);
    } else {
        begin_portion(snapshot);
    }
}

static void take_version(struct snapshot *snapshot, struct blob *version)
{
    struct buf field = {0};
    struct bytes text = blob_bytes(version);
    if (text.size > 0) wire_bytes_field(&field, FIELD_VERSION, text);
    snapshot->version = blob_from(buf_bytes(&field));
    snapshot->version_text = mem_printf("%.*s", (int)text.size, (const char *)text.data);
    buf_deinit(&field);
    blob_unref(version);
}

/* The transaction may include a few later commits. Any committed state is a valid snapshot. */
static void begin_sending(struct snapshot *snapshot)
{
    struct error *error = backend_read_begin(snapshot->service->backend, &snapshot->reader);
    if (error != NULL) {
        fail_call(snapshot->call, error);
        error_free(error);
        return;
    }
    snapshot->size = bolt_size(snapshot->reader.tx);
    snapshot->digest = EVP_MD_CTX_new();
    EVP_DigestInit_ex(snapshot->digest, EVP_sha256(), NULL);
    log_info(snapshot->service->logger, "sending database snapshot to client",
             LOG_UINT("total-bytes", snapshot->size), LOG_SIZE("size", snapshot->size),
             LOG_STRING("storage-version", snapshot->version_text));
    begin_portion(snapshot);
}

static void snapshot_is_settled(struct rpc *rpc)
{
    struct snapshot *snapshot = rpc->context;
    snapshot->settling = false;
    bool is_good = rpc->request.error == API_OK;
    if (is_good) take_version(snapshot, rpc->request.response);
    if (snapshot->closed) {
        free_when_over(snapshot);
        return;
    }
    /* Count the snapshot only now, after the permission check. */
    snapshot->entered = is_good && try_enter(&snapshot->service->snapshots, SNAPSHOTS_MAX);
    if (snapshot->entered)
        begin_sending(snapshot);
    else if (is_good)
        refuse(snapshot->call);
    else
        service_fail(snapshot->call, &rpc->request);
}

static void snapshot_on_message(struct grpc_call *call, struct bytes message)
{
    struct service_context *service = grpc_call_server_context(call);
    const void *request = service_decode(call, &etcdserverpb__snapshot_request__descriptor, message);
    if (request == NULL) return;
    struct snapshot *snapshot = mem_zalloc(1, sizeof(*snapshot));
    snapshot->rpc.request.message = request;
    snapshot->service = service;
    snapshot->call = grpc_call_ref(call);
    snapshot->began = clock_monotonic();
    snapshot->settling = true;
    snapshot->delay.run = on_delay_over;
    rate_limit_init(&snapshot->rate_limit, service->rules, call, 0);
    snapshot->rate_limit.is_refusable = false; /* a backup is slowed, but it does not fail */
    grpc_call_set_context(call, snapshot);
    settle(&snapshot->rpc, call, &snapshot->rate_limit, snapshot_is_settled, snapshot);
}

static void snapshot_on_writable(struct grpc_call *call)
{
    struct snapshot *snapshot = grpc_call_context(call);
    if (snapshot == NULL || !snapshot->is_waiting) return;
    snapshot->is_waiting = false;
    loop_timer_clear(grpc_call_loop(call), &snapshot->stall);
    begin_portion(snapshot);
}

static void snapshot_on_cancel(struct grpc_call *call)
{
    struct snapshot *snapshot = grpc_call_context(call);
    if (snapshot != NULL && snapshot->settling) rpc_cancel(&snapshot->rpc);
}

static void snapshot_on_close(struct grpc_call *call)
{
    struct snapshot *snapshot = grpc_call_context(call);
    if (snapshot == NULL) return;
    snapshot->closed = true;
    free_when_over(snapshot);
}

/* ---- Defragment ---- */

/* Continues even if the client disconnects. */
struct defragment {
    struct service_context *service;
    struct grpc_call *call; /* owns a reference */
    struct rpc rpc;
    bool entered; /* counted in service->defragments */
    struct defragmentation run;
};

static void free_defragment(struct defragment *defragment)
{
    if (defragment->entered) atomic_fetch_sub(&defragment->service->defragments, 1);
    grpc_call_unref(defragment->call);
    free(defragment);
}

static void defragment_is_done(struct defragmentation *run, struct error *error)
{
    struct defragment *defragment = CONTAINER(run, struct defragment, run);
    if (error == NULL)
        grpc_call_reply(defragment->call, blob_new(0));
    else
        fail_call(defragment->call, error);
    error_free(error);
    free_defragment(defragment);
}

static void defragment_is_settled(struct rpc *rpc)
{
    struct defragment *defragment = rpc->context;
    if (rpc->request.error != API_OK) {
        service_fail(defragment->call, &rpc->request);
        free_defragment(defragment);
        return;
    }
    blob_unref(rpc->request.response);
    defragment->entered = try_enter(&defragment->service->defragments, DEFRAGMENTS_MAX);
    if (!defragment->entered) {
        refuse(defragment->call);
        free_defragment(defragment);
        return;
    }
    defragment->run = (struct defragmentation){
        .engine = defragment->service->engine,
        .backend = defragment->service->backend,
        .loop = grpc_call_loop(defragment->call),
        .logger = defragment->service->logger,
        .done = defragment_is_done,
    };
    defragmentation_begin(&defragment->run);
}

static void defragment_on_message(struct grpc_call *call, struct bytes message)
{
    struct service_context *service = grpc_call_server_context(call);
    if (service_decode(call, &etcdserverpb__defragment_request__descriptor, message) == NULL) return;
    struct defragment *defragment = mem_zalloc(1, sizeof(*defragment));
    defragment->service = service;
    defragment->call = grpc_call_ref(call);
    settle(&defragment->rpc, call, NULL, defragment_is_settled, defragment);
}

const struct service_method service_backend_methods[] = {
    {
        .id = API_METHOD_SNAPSHOT,
        .callbacks = {.on_message = snapshot_on_message,
                      .on_writable = snapshot_on_writable,
                      .on_cancel = snapshot_on_cancel,
                      .on_close = snapshot_on_close},
    },
    {.id = API_METHOD_DEFRAGMENT, .callbacks = {.on_message = defragment_on_message}},
    {0},
};
