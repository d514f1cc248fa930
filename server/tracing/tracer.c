#include "server/tracing/tracer.h"

#include "base/buf.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/mailbox.h"
#include "base/memory.h"
#include "base/rng.h"
#include "base/secret.h"
#include "base/text.h"
#include "base/wire.h"
#include "grpc/grpc_client.h"
#include "grpc/grpc_server.h"
#include "net/loop.h"
#include "server/tracing/otel_environment.h"
#include "tls/tls.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/random.h>

static const int64_t final_export_timeout = 1 * SECOND;

/* An encoded span in the queue. */
struct span {
    struct mail mail;
    struct buf bytes;
    STAILQ_ENTRY(span) link;
};

struct tracer {
    struct loop *loop;
    const struct logger *logger;
    uint64_t rate;
    struct arena *arena; /* holds the settings */
    struct otel_environment settings;
    struct tls *tls;     /* NULL: plain text */
    struct buf resource; /* the encoded description of this member */
    struct grpc_channel *collector;
    struct mailbox fresh; /* the I/O loops put finished spans here */
    atomic_size_t count;  /* spans in the mailbox, in the queue and in the batch */
    struct loop_task wake;
    /* Used on the tracer's loop only: */
    STAILQ_HEAD(, span) queue;
    size_t gathered;
    size_t sending; /* spans in the batch that is being sent */
    struct loop_timer timer;
};

/* ---- trace contexts ---- */

static bool parse_hex_field(struct bytes text, size_t at, uint8_t *out, size_t size)
{
    bool is_zero = true;
    for (size_t i = 0; i < 2 * size; i++) {
        uint8_t c = text.data[at + i];
        int digit = c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
        if (digit < 0) return false;
        out[i / 2] = (uint8_t)(i % 2 == 0 ? digit << 4 : out[i / 2] | digit);
        is_zero = is_zero && digit == 0;
    }
    return size == 1 || !is_zero; /* an ID of zeros is invalid */
}

bool trace_context_parse(struct bytes text, struct trace_context *context)
{
    enum { SIZE = 55, TRACE_AT = 3, PARENT_AT = 36, FLAGS_AT = 53 };
    uint8_t version, flags;
    if (text.size < SIZE || text.data[2] != '-' || text.data[PARENT_AT - 1] != '-' ||
        text.data[FLAGS_AT - 1] != '-')
        return false;
    if (!parse_hex_field(text, 0, &version, 1) || version == 0xff ||
        !parse_hex_field(text, FLAGS_AT, &flags, 1))
        return false;
    if (text.size > SIZE && (version == 0 || text.data[SIZE] != '-')) return false;
    context->is_sampled = (flags & 1) != 0;
    return parse_hex_field(text, TRACE_AT, context->trace, sizeof(context->trace)) &&
           parse_hex_field(text, PARENT_AT, context->parent, sizeof(context->parent));
}

/* ---- one span ---- */

static struct rng *random_numbers(void)
{
    static _Thread_local struct rng rng;
    static _Thread_local bool is_seeded;
    uint64_t seed;
    if (!is_seeded) {
        if (getrandom(&seed, sizeof(seed), 0) != sizeof(seed)) seed = (uint64_t)clock_monotonic();
        rng_init(&rng, seed);
        is_seeded = true;
    }
    return &rng;
}

static void fixed64_field(struct buf *out, uint32_t field, uint64_t value)
{
    uint64_t little = htole64(value);
    wire_tag(out, field, WIRE_FIXED64);
    buf_append(out, &little, sizeof(little));
}

enum { TEXT_VALUE = 1, INTEGER_VALUE = 3 }; /* field numbers in OTLP's AnyValue */

static void text_attribute(struct buf *out, uint32_t field, const char *key, struct bytes value)
{
    size_t attribute = wire_message_begin(out, field);
    wire_bytes_field(out, 1, bytes_from_string(key));
    size_t any = wire_message_begin(out, 2);
    wire_bytes_field(out, TEXT_VALUE, value);
    wire_message_end(out, any);
    wire_message_end(out, attribute);
}

static void integer_attribute(struct buf *out, uint32_t field, const char *key, uint64_t value)
{
    size_t attribute = wire_message_begin(out, field);
    wire_bytes_field(out, 1, bytes_from_string(key));
    size_t any = wire_message_begin(out, 2);
    wire_uint_field(out, INTEGER_VALUE, value);
    wire_message_end(out, any);
    wire_message_end(out, attribute);
}

/* Fields of OTLP's Span. */
enum {
    TRACE_ID = 1,
    SPAN_ID = 2,
    TRACE_STATE = 3,
    PARENT_ID = 4,
    NAME = 5,
    KIND = 6,
    START = 7,
    END = 8,
    ATTRIBUTE = 9,
    STATUS = 15,
    FLAGS = 16,
};
enum { KIND_SERVER = 2, STATUS_ERROR = 2, FLAGS_REMOTE_PARENT = 0x300 };

/* Adds the client's address, such as "127.0.0.1:4711", as attributes for host and port. */
static void add_peer(struct buf *out, const char *peer)
{
    const char *colon = strrchr(peer, ':');
    if (colon == NULL) return;
    struct bytes host = bytes_of(peer, (size_t)(colon - peer));
    if (host.size > 2 && host.data[0] == '[') host = bytes_of(peer + 1, host.size - 2);
    text_attribute(out, ATTRIBUTE, "net.sock.peer.addr", host);
    integer_attribute(out, ATTRIBUTE, "net.sock.peer.port", strtoul(colon + 1, NULL, 10));
}

/* Only an error of the server marks the span as failed. An invalid request does not. */
static void add_status(struct buf *out, enum grpc_code code, struct bytes text)
{
    bool is_server_error = code == GRPC_UNKNOWN || code == GRPC_DEADLINE_EXCEEDED ||
                           code == GRPC_UNIMPLEMENTED || code == GRPC_INTERNAL || code == GRPC_UNAVAILABLE ||
                           code == GRPC_DATA_LOSS;
    size_t status = wire_message_begin(out, STATUS);
    if (is_server_error) {
        wire_bytes_field_nonempty(out, 2, text);
        wire_uint_field(out, 3, STATUS_ERROR);
    }
    wire_message_end(out, status);
}

static void add_times(struct buf *out, const struct grpc_call *call)
{
    int64_t end = clock_wall(), start = end - (clock_monotonic() - grpc_call_started(call));
    fixed64_field(out, START, (uint64_t)start);
    fixed64_field(out, END, (uint64_t)end);
}

static void encode(struct buf *out, struct grpc_call *call, const struct trace_context *context,
                   bool has_parent, enum grpc_code code, struct bytes text)
{
    const struct grpc_method *method = grpc_call_method(call);
    uint64_t id = rng_next(random_numbers()) | 1; /* a span id must not be zero */
    struct bytes state;
    struct buf name = {0};
    buf_printf(&name, "%s/%s", method->service, method->name);

    wire_bytes_field(out, TRACE_ID, bytes_of(context->trace, sizeof(context->trace)));
    wire_bytes_field(out, SPAN_ID, bytes_of(&id, sizeof(id)));
    if (has_parent && grpc_call_metadata(call, "tracestate", &state) && text_is_utf8(state))
        wire_bytes_field_nonempty(out, TRACE_STATE, state);
    if (has_parent) wire_bytes_field(out, PARENT_ID, bytes_of(context->parent, sizeof(context->parent)));
    wire_bytes_field(out, NAME, buf_bytes(&name));
    wire_uint_field(out, KIND, KIND_SERVER);
    add_times(out, call);

    text_attribute(out, ATTRIBUTE, "rpc.service", bytes_from_string(method->service));
    text_attribute(out, ATTRIBUTE, "rpc.method", bytes_from_string(method->name));
    text_attribute(out, ATTRIBUTE, "rpc.system", BYTES_LITERAL("grpc"));
    add_peer(out, grpc_call_peer(call));
    integer_attribute(out, ATTRIBUTE, "rpc.grpc.status_code", code);

    add_status(out, code, text);
    uint32_t flags = htole32(FLAGS_REMOTE_PARENT);
    wire_tag(out, FLAGS, WIRE_FIXED32);
    buf_append(out, &flags, sizeof(flags));
    buf_deinit(&name);
}

/* Decides whether the call is traced, and sets its trace ID. */
static bool should_trace(const struct tracer *tracer, const struct grpc_call *call,
                         struct trace_context *context, bool *has_parent)
{
    struct bytes text;
    *has_parent = grpc_call_metadata(call, "traceparent", &text) && trace_context_parse(text, context);
    if (*has_parent) return context->is_sampled;
    struct rng *rng = random_numbers();
    if (tracer->rate == 0 || rng_below(rng, TRACER_RATE_MAX) >= tracer->rate) return false;
    const uint64_t id[2] = {rng_next(rng) | 1, rng_next(rng)};
    memcpy(context->trace, id, sizeof(id));
    return true;
}

void tracer_record(struct tracer *tracer, struct grpc_call *call, enum grpc_code code, struct bytes text)
{
    struct trace_context context;
    bool has_parent;
    if (!should_trace(tracer, call, &context, &has_parent)) return;
    if (atomic_fetch_add(&tracer->count, 1) >= tracer->settings.queue_max) {
        atomic_fetch_sub(&tracer->count, 1);
        return;
    }
    struct span *span = mem_zalloc(1, sizeof(*span));
    encode(&span->bytes, call, &context, has_parent, code, text);
    if (mailbox_put(&tracer->fresh, &span->mail)) loop_post(tracer->loop, &tracer->wake);
}

/* ---- sending ---- */

static void drop_first(struct tracer *tracer)
{
    struct span *span = STAILQ_FIRST(&tracer->queue);
    STAILQ_REMOVE_HEAD(&tracer->queue, link);
    tracer->gathered--;
    buf_deinit(&span->bytes);
    free(span);
}

/* Encodes the first spans of the queue as an ExportTraceServiceRequest. */
static void encode_batch(struct tracer *tracer, struct buf *out)
{
    size_t resource = wire_message_begin(out, 1);
    buf_append_bytes(out, buf_bytes(&tracer->resource));
    size_t scope = wire_message_begin(out, 2);
    for (; tracer->gathered > 0 && tracer->sending < tracer->settings.batch_max; tracer->sending++) {
        wire_bytes_field(out, 2, buf_bytes(&STAILQ_FIRST(&tracer->queue)->bytes));
        drop_first(tracer);
    }
    wire_message_end(out, scope);
    wire_message_end(out, resource);
}

static void send_when_due(struct tracer *tracer);

static void on_close(struct grpc_client_call *call, const struct grpc_client_status *status)
{
    struct tracer *tracer = grpc_client_call_context(call);
    struct arena *arena = arena_new();
    if (status->code != GRPC_OK)
        log_warn(tracer->logger, "failed to send traces", LOG_UINT("spans", tracer->sending),
                 LOG_STRING("error", secret_mask_foreign(arena, arena_string(arena, status->text))));
    arena_free(arena);
    atomic_fetch_sub(&tracer->count, tracer->sending);
    tracer->sending = 0;
    send_when_due(tracer);
}

static void send_batch(struct tracer *tracer)
{
    static const struct grpc_client_handler handler = {.on_close = on_close};
    struct buf request = {0};
    encode_batch(tracer, &request);
    const struct grpc_client_call_options options = {
        .path = "/opentelemetry.proto.collector.trace.v1.TraceService/Export",
        .handler = &handler,
        .context = tracer,
        .metadata = tracer->settings.headers.items,
        .metadata_count = tracer->settings.headers.count,
        .deadline = clock_monotonic() + tracer->settings.export_timeout,
        .wait_for_ready = true,
        .unary = true,
    };
    struct grpc_part part = grpc_part_of_bytes(buf_bytes(&request));
    grpc_channel_request(tracer->collector, &options, &part, 1);
    buf_deinit(&request);
}

static void send_when_due(struct tracer *tracer)
{
    if (tracer->sending > 0 || tracer->gathered == 0) return;
    if (tracer->gathered >= tracer->settings.batch_max)
        send_batch(tracer);
    else if (!loop_timer_is_set(&tracer->timer))
        loop_timer_set(tracer->loop, &tracer->timer, clock_monotonic() + tracer->settings.batch_time);
}

static void on_timer(struct loop *loop, struct loop_timer *timer)
{
    struct tracer *tracer = CONTAINER(timer, struct tracer, timer);
    (void)loop;
    if (tracer->sending == 0 && tracer->gathered > 0) send_batch(tracer);
}

static void gather(struct loop *loop, struct loop_task *task)
{
    struct tracer *tracer = CONTAINER(task, struct tracer, wake);
    (void)loop;
    for (struct mail *mail = mailbox_take(&tracer->fresh); mail != NULL;) {
        struct span *span = CONTAINER(mail, struct span, mail);
        mail = mail->next;
        STAILQ_INSERT_TAIL(&tracer->queue, span, link);
        tracer->gathered++;
    }
    send_when_due(tracer);
}

/* ---- creating and freeing ---- */

static void encode_resource(struct tracer *tracer)
{
    enum { ATTRIBUTE_OF_RESOURCE = 1 };
    const struct otel_pairs *pairs = &tracer->settings.resource;
    size_t resource = wire_message_begin(&tracer->resource, 1);
    for (size_t i = 0; i < pairs->count; i++)
        text_attribute(&tracer->resource, ATTRIBUTE_OF_RESOURCE,
                       arena_string(tracer->arena, pairs->items[i].key), pairs->items[i].value);
    wire_message_end(&tracer->resource, resource);
}

static struct error *make_tls(struct tracer *tracer)
{
    const struct tls_config config = {
        .role = TLS_CLIENT,
        .authorities_file = tracer->settings.authorities_file,
        .certificate_file = tracer->settings.certificate_file,
        .key_file = tracer->settings.key_file,
        .alpn = TLS_ALPN_H2,
        .kind = "client",
        .logger = tracer->logger,
    };
    if (config.authorities_file == NULL && config.certificate_file == NULL) return NULL;
    return tls_new(&config, &tracer->tls);
}

struct tracer *tracer_new(const struct tracer_config *config)
{
    struct tracer *tracer = mem_zalloc(1, sizeof(*tracer));
    tracer->loop = config->loop;
    tracer->logger = config->logger;
    tracer->rate = config->rate;
    tracer->arena = arena_new();
    tracer->settings =
        otel_environment_read(tracer->arena, config->service, config->instance, config->logger);

    struct error *error = make_tls(tracer);
    if (error != NULL) {
        log_warn(config->logger, "no traces are sent: a certificate in OTEL_EXPORTER_OTLP_* cannot be used",
                 LOG_STRING("error", error->text));
        error_free(error);
        arena_free(tracer->arena);
        free(tracer);
        return NULL;
    }

    tracer->wake.run = gather;
    tracer->timer.run = on_timer;
    mailbox_init(&tracer->fresh);
    STAILQ_INIT(&tracer->queue);
    encode_resource(tracer);
    const struct grpc_channel_config channel = {
        .address = config->address,
        .security = tracer->tls == NULL ? NULL : tls_security(tracer->tls),
        .logger = config->logger,
    };
    tracer->collector = grpc_channel_new(config->loop, &channel);
    return tracer;
}

void tracer_free(struct tracer *tracer)
{
    if (tracer == NULL) return;
    int64_t limit = clock_monotonic() + final_export_timeout;
    gather(tracer->loop, &tracer->wake);
    while (atomic_load(&tracer->count) > 0 && clock_monotonic() < limit) {
        if (tracer->sending == 0 && tracer->gathered > 0) send_batch(tracer);
        loop_run_once(tracer->loop, 10 * MILLISECOND);
    }

    while (tracer->gathered > 0) drop_first(tracer);
    grpc_channel_free(tracer->collector);
    loop_timer_clear(tracer->loop, &tracer->timer);
    buf_deinit(&tracer->resource);
    tls_free(tracer->tls);
    arena_free(tracer->arena);
    free(tracer);
}
