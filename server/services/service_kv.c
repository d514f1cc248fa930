/* etcdserverpb.KV.
 *
 * RangeStream reads and sends a range in parts, so that a large range is never in memory as a whole. Each
 * part is a separate range request to the node. All parts are read at the revision of the first one. The last
 * message contains that revision and the total number of keys. A part is sent when the client's allowance can
 * pay for it. A range that is sorted by anything but the key cannot be split, and has one part.
 */
#include "server/services/service.h"

#include "base/container.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/wire.h"
#include "mvcc/kv_check.h"
#include "mvcc/store.h"
#include "server/engine/rpc.h"
#include "server/rules/rate_limit.h"
#include "server/services/turn_away.h"

#include <stdlib.h>

#include "rpc.pb-c.h"

enum {
    FIRST_PART_KEYS = 10, /* the most keys in the first part */
    /* The target size of a part, in bytes. After a part of less than half this size, the number of keys is
     * doubled. The node ends a part early when its keys turn out to be large. */
    PART_SIZE = 1536 * 1024,
    RANGE_RESPONSE_TAG = 1,
    RANGE_HEADER_TAG = 1,
    RANGE_KVS_TAG = 2,
    RANGE_MORE_TAG = 3,
    RANGE_COUNT_TAG = 4,
    HEADER_REVISION_TAG = 3,
};

#define RETRY_PAUSE (250 * MILLISECOND)

struct stream {
    struct grpc_call *call; /* the stream holds a reference to it */
    struct rpc rpc;
    struct rate_limit rate_limit;
    struct loop_timer delay; /* set while the response waits for the client's allowance */
    struct loop_timer retry; /* set while the stream waits for an unfit member to recover */
    bool has_no_choice;      /* its client has no other endpoint */
    bool asking;             /* the node has the request */
    bool answering;          /* its response is being sent */
    bool is_waiting;         /* the connection is full; on_writable continues */
    bool closed;             /* on_close has been called */

    Etcdserverpb__RangeRequest request; /* the request for the next part */
    struct buf key;                     /* first key of the next part */
    uint64_t left;                      /* number of keys that may still be sent */
    struct buf header;                  /* header of the first part */
    uint64_t count;                     /* total number of keys */
};

/* A parsed RangeResponse. Its keys are sent without encoding them again. */
struct part {
    struct bytes header;
    struct bytes last; /* the last KeyValue */
    bool has_more;
    uint64_t count;
    size_t size;
    size_t blob_count;
    struct grpc_part *kvs; /* the part of each blob that contains keys */
};

static void free_when_over(struct stream *stream)
{
    if (!stream->closed || stream->asking || stream->answering) return;
    buf_deinit(&stream->key);
    buf_deinit(&stream->header);
    grpc_call_unref(stream->call);
    free(stream);
}

/* Parses one blob of the node's response and adds its keys to `part`. Takes over the reference to the
 * blob. */
static void add_blob(struct part *part, struct blob *blob)
{
    struct wire_reader reader = wire_reader_of(blob_bytes(blob));
    struct wire_field field;
    struct bytes kvs = BYTES_EMPTY;
    for (const uint8_t *at = blob->data; wire_next(&reader, &field); at = reader.rest.data) {
        if (field.number == RANGE_KVS_TAG) {
            if (kvs.size == 0) kvs.data = at;
            kvs.size = (size_t)(reader.rest.data - kvs.data);
            part->last = field.bytes;
        }
        if (field.number == RANGE_HEADER_TAG) part->header = field.bytes;
        if (field.number == RANGE_MORE_TAG) part->has_more = field.value != 0;
        if (field.number == RANGE_COUNT_TAG) part->count = field.value;
    }
    part->size += kvs.size;
    part->kvs[part->blob_count++] = (struct grpc_part){.bytes = kvs, .blob = blob};
}

static void read_part(struct part *part, struct node_request *answer)
{
    struct blob_list *rest = &answer->response_rest;
    *part = (struct part){.kvs = mem_alloc((rest->count + 3) * sizeof(*part->kvs))};
    part->blob_count = 1; /* kvs[0] is kept free for the beginning of the message */
    add_blob(part, answer->response);
    for (size_t i = 0; i < rest->count; i++) add_blob(part, rest->items[i]);
    rest->count = 0;
    blob_list_deinit(rest);
}

static struct grpc_part part_of_buf(struct buf *text)
{
    struct grpc_part part = grpc_part_of_blob(blob_from(buf_bytes(text)));
    buf_deinit(text);
    return part;
}

/* Sends a part to the client. Returns the number of bytes that are still queued on the call. */
static size_t send_part(struct stream *stream, struct part *part, bool is_last)
{
    struct buf front = {0}, end = {0};
    size_t header = is_last ? wire_bytes_field_size(RANGE_HEADER_TAG, stream->header.size) : 0;
    if (is_last && part->has_more) wire_uint_field(&end, RANGE_MORE_TAG, 1);
    if (is_last) wire_uint_field_nonzero(&end, RANGE_COUNT_TAG, stream->count);
    wire_tag(&front, RANGE_RESPONSE_TAG, WIRE_LENGTH);
    wire_varint(&front, header + part->size + end.size);
    if (is_last) wire_bytes_field(&front, RANGE_HEADER_TAG, buf_bytes(&stream->header));
    part->kvs[0] = part_of_buf(&front);
    part->kvs[part->blob_count++] = part_of_buf(&end);
    size_t waiting = grpc_call_send(stream->call, part->kvs, part->blob_count);
    free(part->kvs);
    return waiting;
}

static bool is_split(const Etcdserverpb__RangeRequest *request)
{
    return request->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY;
}

static void ask(struct stream *stream)
{
    const struct service_context *service = grpc_call_server_context(stream->call);
    struct node_request *request = &stream->rpc.request;
    *request = (struct node_request){
        .operation = NODE_RANGE,
        .message = &stream->request,
        .identity = request->identity,
        .part = !is_split(&stream->request) ? NODE_WHOLE
                : stream->header.size == 0  ? NODE_FIRST_PART
                                            : NODE_LATER_PART,
    };
    stream->asking = true;
    rpc_start(&stream->rpc, service->engine);
}

static void remember_first(struct stream *stream, const struct part *part)
{
    struct wire_reader reader = wire_reader_of(part->header);
    struct wire_field field;
    buf_append_bytes(&stream->header, part->header);
    stream->count = part->count;
    while (stream->request.revision <= 0 && wire_next(&reader, &field))
        if (field.number == HEADER_REVISION_TAG) stream->request.revision = (int64_t)field.value;
    stream->request.serializable = true;
}

/* Prepares the request for the next part. */
static void prepare_next_part(struct stream *stream, const struct part *part)
{
    struct mvcc_key_value last;
    int64_t *limit = &stream->request.limit;
    if (!mvcc_key_value_parse(part->last, &last)) return;
    buf_clear(&stream->key);
    buf_append_bytes(&stream->key, last.key);
    buf_append_byte(&stream->key, 0);
    stream->request.key = (ProtobufCBinaryData){.data = stream->key.data, .len = stream->key.size};
    if (part->size < PART_SIZE / 2) *limit *= 2;
    if ((uint64_t)*limit > stream->left) *limit = (int64_t)stream->left;
}

/* Sends a part. Returns whether the next part can be requested at once. */
static bool send_current_part(struct stream *stream)
{
    struct part part;
    uint64_t keys = stream->rpc.request.response_count;
    read_part(&part, &stream->rpc.request);
    if (stream->header.size == 0) remember_first(stream, &part);
    stream->left -= keys;
    bool is_last = !part.has_more || stream->left == 0;
    if (!is_last) prepare_next_part(stream, &part);
    stream->is_waiting = send_part(stream, &part, is_last) >= GRPC_SEND_HIGH && !is_last;
    if (is_last) grpc_call_finish(stream->call, GRPC_OK, BYTES_EMPTY);
    return !is_last && !stream->is_waiting;
}

/* Whether the node has refused a stream that its client can neither repeat nor take elsewhere. */
static bool should_outwait_refusal(struct stream *stream)
{
    const struct node_request *answer = &stream->rpc.request;
    if (answer->error != API_ERROR_UNFIT || answer->error_text != NULL || stream->closed) return false;
    stream->has_no_choice = stream->has_no_choice || turn_away_stream_is_back(stream->call);
    return stream->has_no_choice;
}

static void on_retry(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    ask(CONTAINER(timer, struct stream, retry));
}

static void on_answer(struct rpc *rpc)
{
    struct stream *stream = rpc->context;
    struct node_request *answer = &rpc->request;
    bool goes_on = false, has_failed = answer->error != API_OK || answer->error_text != NULL;
    int64_t delay = 0;
    stream->asking = false;
    if (answer->error != API_ERROR_RATE_LIMITED)
        delay =
            rate_limit_charge_request(&stream->rate_limit, answer,
                                      has_failed || stream->closed ? CHARGE_ALWAYS : CHARGE_UNLESS_IN_DEBT);
    budget_set(&answer->memory, delay > 0 ? node_response_size(answer) : 0);
    if (delay > 0) {
        loop_timer_set(rpc->loop, &stream->delay, clock_monotonic() + delay);
        return;
    }
    stream->answering = true;
    if (should_outwait_refusal(stream)) {
        loop_timer_set(rpc->loop, &stream->retry, clock_monotonic() + RETRY_PAUSE);
    } else if (has_failed) {
        rate_limit_count_refusal(&stream->rate_limit, answer->error);
        service_fail(stream->call, answer);
    } else if (stream->closed || !grpc_call_has_room(stream->call, node_response_size(answer))) {
        blob_unref(answer->response);
        blob_list_deinit(&answer->response_rest);
        stream->is_waiting = grpc_call_is_live(stream->call);
        /* this part is read again once there is room */
        if (stream->is_waiting) grpc_call_wait_for_room(stream->call);
    } else {
        goes_on = send_current_part(stream);
    }
    stream->answering = false;
    if (goes_on && !stream->closed)
        ask(stream);
    else
        free_when_over(stream);
}

static void on_delay_over(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    on_answer(&CONTAINER(timer, struct stream, delay)->rpc);
}

static enum api_error check(const Etcdserverpb__RangeRequest *request)
{
    enum api_error error = kv_check_range(request);
    if (error != API_OK) return error;
    if (request->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND ||
        (request->sort_order != ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE &&
         request->sort_target != ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY))
        return API_ERROR_RANGE_STREAM_SORT;
    if (request->min_mod_revision != 0 || request->max_mod_revision != 0 ||
        request->min_create_revision != 0 || request->max_create_revision != 0)
        return API_ERROR_RANGE_STREAM_FILTER;
    return API_OK;
}

static void stream_on_message(struct grpc_call *call, struct bytes message)
{
    struct arena *arena = grpc_call_arena(call);
    const Etcdserverpb__RangeRequest *request =
        service_decode(call, &etcdserverpb__range_request__descriptor, arena_copy(arena, message));
    if (request == NULL) return;
    const struct service_context *service = grpc_call_server_context(call);
    enum api_error error = check(request);
    if (error == API_OK) error = service_admit(call);
    if (error != API_OK) {
        service_refuse(call, error);
        return;
    }
    struct stream *stream = mem_zalloc(1, sizeof(*stream));
    stream->call = grpc_call_ref(call);
    stream->request = *request;
    stream->request.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE;
    stream->left = request->limit > 0 ? (uint64_t)request->limit : INT64_MAX;
    if (is_split(request))
        stream->request.limit = stream->left < FIRST_PART_KEYS ? (int64_t)stream->left : FIRST_PART_KEYS;
    service_identify(call, arena, &stream->rpc.request.identity);
    rate_limit_init(&stream->rate_limit, service->rules, call, message.size);
    stream->rpc.request.identity.origin.ticket = &stream->rate_limit;
    stream->rpc.loop = grpc_call_loop(call);
    stream->rpc.done = on_answer;
    stream->rpc.context = stream;
    stream->delay.run = on_delay_over;
    stream->retry.run = on_retry;
    grpc_call_set_context(call, stream);
    ask(stream);
}

static void stream_on_writable(struct grpc_call *call)
{
    struct stream *stream = grpc_call_context(call);
    if (stream == NULL || !stream->is_waiting) return;
    stream->is_waiting = false;
    ask(stream);
}

static void stream_on_cancel(struct grpc_call *call)
{
    struct stream *stream = grpc_call_context(call);
    if (stream != NULL && stream->asking) rpc_cancel(&stream->rpc);
}

static void stream_on_close(struct grpc_call *call)
{
    struct stream *stream = grpc_call_context(call);
    if (stream == NULL) return;
    stream->closed = true;
    loop_timer_clear(stream->rpc.loop, &stream->retry);
    if (!loop_timer_is_set(&stream->delay)) {
        free_when_over(stream);
        return;
    }
    loop_timer_clear(stream->rpc.loop, &stream->delay);
    on_answer(&stream->rpc);
}

const struct service_method service_kv_methods[] = {
    SERVICE_ASKS_NODE(RANGE, NODE_RANGE),
    {.id = API_METHOD_RANGE_STREAM,
     .callbacks = {.on_message = stream_on_message,
                   .on_writable = stream_on_writable,
                   .on_cancel = stream_on_cancel,
                   .on_close = stream_on_close}},
    SERVICE_ASKS_NODE(PUT, NODE_PUT),
    SERVICE_ASKS_NODE(DELETE_RANGE, NODE_DELETE_RANGE),
    SERVICE_ASKS_NODE(TXN, NODE_TXN),
    SERVICE_ASKS_NODE(COMPACT, NODE_COMPACT),
    {0},
};
