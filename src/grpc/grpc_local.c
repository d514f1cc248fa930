/* Calls to the server's own methods without HTTP/2, used by the JSON gateway. */
#include "base/array.h"
#include "base/container.h"
#include "base/memory.h"
#include "grpc/grpc_internal.h"

#include <assert.h>
#include <stdlib.h>

static void on_resume_time(struct loop *loop, struct loop_deferred *deferred)
{
    (void)loop;
    struct grpc_call *call = CONTAINER(deferred, struct local_call, resume)->call;
    grpc_call_ref(call);
    call_resume(call);
    struct local_call *local = call->local;
    if (grpc_local_call_takes(call) && local->handler->on_ready != NULL)
        local->handler->on_ready(local->context);
    grpc_call_unref(call);
}

static void release(struct grpc_call *call)
{
    struct local_call *local = call->local;
    loop_defer_cancel(call->server->loop, &local->resume);
    chain_deinit(&local->queue);
    LIST_REMOVE(call, link);
    call->local = NULL;
    free(local);
    call_stream_closed(call);
}

static void tell_finish(struct grpc_call *call)
{
    const struct grpc_local_handler *handler = call->local->handler;
    void *context = call->local->context;
    grpc_call_ref(call);
    release(call);
    handler->on_finish(context, call->code, call->status_text);
    grpc_call_unref(call);
}

void local_finish(struct grpc_call *call)
{
    if (call->local->stopped && call->local->queue.size > 0)
        call->local->finish_waits = true;
    else
        tell_finish(call);
}

void local_send(struct grpc_call *call, const struct grpc_part *parts, size_t count, size_t size)
{
    struct local_call *local = call->local;
    const struct grpc_local_handler *handler = local->handler;
    if (handler->take_parts != NULL && handler->take_parts(local->context, parts, count, size)) return;
    if (count == 1 && !local->stopped) {
        handler->on_message(local->context, parts[0].bytes);
        blob_unref(parts[0].blob);
        return;
    }
    chain_append(&local->queue, bytes_of(&size, sizeof(size)));
    for (size_t i = 0; i < count; i++) {
        if (parts[i].blob == NULL)
            chain_append(&local->queue, parts[i].bytes);
        else /* an event is not copied for each of its watchers */
            chain_append_blob(&local->queue, parts[i].blob, parts[i].bytes);
    }
    if (!local->stopped) grpc_local_call_continue(call);
}

static struct grpc_call *make_call(struct grpc_server *server, const struct grpc_metadata *metadata,
                                   size_t metadata_count, int64_t deadline, struct transport *transport,
                                   const struct grpc_local_handler *handler, void *context)
{
    struct grpc_call *call = server_take_call(server);
    struct local_call *local = mem_zalloc(1, sizeof(*local));
    local->call = call;
    local->queue.block_size = 256;
    local->handler = handler;
    local->context = context;
    local->transport = transport;
    local->resume.run = on_resume_time;
    call->local = local;
    call->deadline = deadline;
    LIST_INSERT_HEAD(&server->local_calls, call, link);
    grpc_call_ref(call);
    struct arena *arena = grpc_call_arena(call);
    call->metadata_count = 0;
    ARRAY_RESERVE(call->metadata, call->metadata_capacity, metadata_count);
    for (size_t i = 0; i < metadata_count; i++) {
        call->metadata[call->metadata_count++] = (struct grpc_metadata){
            .key = arena_copy(arena, metadata[i].key),
            .value = arena_copy(arena, metadata[i].value),
        };
    }
    grpc_call_metadata(call, "user-agent", &call->agent);
    return call;
}

static void begin_call(struct grpc_server *server, struct grpc_call *call, const char *path)
{
    call->method = server_find_method(server, bytes_from_string(path), &call->method_index);
    if (call->method == NULL) {
        struct buf text = {0};
        server_unknown_method(server, bytes_from_string(path), &text);
        grpc_call_finish(call, GRPC_UNIMPLEMENTED, buf_bytes(&text));
        buf_deinit(&text);
    } else {
        call_begin(call);
    }
}

struct grpc_call *grpc_local_call(struct grpc_server *server, const char *path,
                                  const struct grpc_metadata *metadata, size_t metadata_count,
                                  int64_t deadline, struct transport *transport,
                                  const struct grpc_local_handler *handler, void *context)
{
    struct grpc_call *call =
        make_call(server, metadata, metadata_count, deadline, transport, handler, context);
    begin_call(server, call, path);
    return call;
}

static const char *copy_name(struct grpc_call *call, const char *name)
{
    return name == NULL ? NULL : arena_string(grpc_call_arena(call), bytes_from_string(name));
}

struct grpc_call *grpc_local_call_for(const struct grpc_call *caller, const char *path,
                                      const struct grpc_local_handler *handler, void *context)
{
    struct grpc_call *call = make_call(caller->server, caller->metadata, caller->metadata_count, INT64_MAX,
                                       NULL, handler, context);
    call->local->is_for_another = true;
    call->inflight = inflight_ref(caller->inflight);
    if (caller->caller != NULL) grpc_call_set_caller(call, caller->caller);
    call->local->common_name = copy_name(call, grpc_call_peer_common_name(caller));
    call->local->peer = copy_name(call, grpc_call_peer(caller));
    call->local->connection_name = copy_name(call, grpc_call_connection_name(caller));
    begin_call(caller->server, call, path);
    return call;
}

bool grpc_call_is_for_another(const struct grpc_call *call)
{
    return call->local != NULL && call->local->is_for_another;
}

void grpc_local_call_message(struct grpc_call *call, struct bytes message)
{
    if (!grpc_call_is_live(call)) return;
    if (message.size > call->server->config.receive_limit) {
        grpc_call_fail(call, GRPC_RESOURCE_EXHAUSTED, "grpc: received message larger than max (%zu vs. %zu)",
                       message.size, call->server->config.receive_limit);
    } else if (call->paused || call->held.size > 0) {
        uint8_t prefix[GRPC_PREFIX_SIZE];
        grpc_frame_prefix(prefix, message.size, false);
        buf_append(&call->held, prefix, sizeof(prefix));
        buf_append_bytes(&call->held, message);
    } else {
        grpc_call_ref(call);
        call_message(call, message, false);
        grpc_call_unref(call);
    }
}

bool grpc_local_call_takes(const struct grpc_call *call)
{
    return grpc_call_is_live(call) && !call->paused && call->held.size == 0;
}

void grpc_local_call_half_close(struct grpc_call *call)
{
    if (grpc_call_is_live(call)) call_half_closed(call);
}

void local_resume(struct grpc_call *call)
{
    loop_defer(call->server->loop, &call->local->resume);
}

static void no_message(void *context, struct bytes message)
{
    (void)context;
    (void)message;
}

static void no_finish(void *context, enum grpc_code code, struct bytes text)
{
    (void)context;
    (void)code;
    (void)text;
}

const struct grpc_local_handler grpc_local_ignore = {.on_message = no_message, .on_finish = no_finish};

void grpc_local_call_cancel(struct grpc_call *call)
{
    if (call->local == NULL) return;
    call->local->handler = &grpc_local_ignore;
    call->local->stopped = false;
    if (call->finished)
        tell_finish(call);
    else
        call_cancel(call, GRPC_CANCELED, BYTES_LITERAL("context canceled"));
}

void grpc_local_call_stop(struct grpc_call *call)
{
    if (call->local != NULL) call->local->stopped = true;
}

static void dequeue(struct chain *queue, void *to, size_t size)
{
    while (size > 0) {
        struct bytes front = chain_front(queue);
        size_t part = front.size < size ? front.size : size;
        to = mempcpy(to, front.data, part);
        chain_consume(queue, part);
        size -= part;
    }
}

/* Delivers the queued messages, until the caller stops again. */
static void deliver_queue(struct grpc_call *call)
{
    struct local_call *local = call->local;
    while (call->local != NULL && !local->stopped && local->queue.size > 0) {
        size_t size = 0;
        dequeue(&local->queue, &size, sizeof(size));
        struct blob *message = blob_new(size);
        dequeue(&local->queue, message->data, size);
        local->handler->on_message(local->context, blob_bytes(message));
        blob_unref(message);
    }
}

void grpc_local_call_continue(struct grpc_call *call)
{
    if (call->local == NULL) return;
    grpc_call_ref(call);
    call->local->stopped = false;
    deliver_queue(call);
    if (call->local != NULL && !call->local->stopped) {
        if (call->local->finish_waits) {
            tell_finish(call);
        } else if (call->high && !call->finished) {
            call->high = false;
            if (call->method->on_writable != NULL) call->method->on_writable(call);
        }
    }
    grpc_call_unref(call);
}
