/* bench_tail HOST:PORT RATE KEYS [TOKEN]: measures how long requests take under a steady load. It sends RATE
 * requests per second, puts and ranges in turn, each for one of KEYS keys, and watches all of these keys.
 *
 * A request is sent when it is due, even if earlier ones have no response yet, and its time counts from that
 * moment. If a member is blocked for a second, that affects all requests of this second, not just one.
 * Requests that an overloaded server refuses or gives up are repeated until they succeed. Each put is
 * followed by an event, because the first request is sent once the watch is created.
 *
 * With RATE 0 the same requests are sent as fast as they are answered, to find out what the member can do.
 *
 * tail.py writes a line to standard input at the end of each phase, and then reads:
 *
 *     puts COUNT MEDIAN 99% 99.9% LONGEST DUE      milliseconds
 *     ranges ...
 *     events ...                                   from the time at which the put was due
 *
 * DUE tells when the longest one was due, in seconds of CLOCK_MONOTONIC, to find it in a trace of the kernel.
 */
#include "base/container.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/rng.h"
#include "base/wire.h"
#include "grpc/grpc_client.h"

#include <limits.h>
#include <malloc.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum {
    KEY_SIZE = 12,
    VALUE_SIZE = 256,
    CHANNELS = 4,
    UNDER_WAY = 1000, /* with RATE 0 */
    /* With more, a stalled etcd runs out of memory. Later requests count from when they were due. */
    UNDER_WAY_MAX = 30000,
    WATCH_CREATED = 3,
    WATCH_EVENTS = 11,
    EVENT_KV = 2,
    KV_VALUE = 5
};

#define REPEAT_PAUSE (25 * MILLISECOND) /* as in etcd's client */
#define TICK_MIN     (500 * MICROSECOND)

enum kind { PUTS, RANGES, EVENTS, KINDS };

/* Times in microseconds, counted in buckets that are less than 1 % wide. Sorting the times of a phase, or
 * making room for them, would stop the load for many milliseconds. */
enum { EXACT_BITS = 8, STEPS = 1 << (EXACT_BITS - 1), BUCKETS = 64 * STEPS };

struct samples {
    uint32_t buckets[BUCKETS];
    size_t count;
    int64_t longest, longest_due;
};

/* The beginning of a value, from which the watcher calculates the delay. */
struct stamp {
    int64_t due;
    uint64_t number; /* of the request */
};

static struct {
    struct loop *loop;
    struct grpc_channel *channels[CHANNELS], *watcher;
    struct grpc_metadata token;
    struct rng rng;
    uint64_t keys;
    int64_t interval, next; /* the time between two requests, and when the next one is due */
    int64_t began_at;
    uint64_t begun, sent;
    uint64_t under_way;   /* requests without a response, and puts without an event */
    struct buf has_event; /* a byte for each request, because a repeated put may be applied twice */
    struct samples samples[KINDS];
    /* When a phase ends, its open requests and missing events are still counted in it. Otherwise a stall at
     * the end would be lost, or counted in the next phase. */
    struct samples ending[KINDS];
    uint64_t ending_under_way;
    int64_t ends_at;
    struct request *refused; /* requests to repeat at `repeat_at` */
    int64_t repeat_at;
    struct loop_task tick, phase;
    atomic_bool is_ticking;
} load;

static size_t bucket_of(uint64_t microseconds)
{
    size_t shift = 0;
    while (microseconds >> shift >> EXACT_BITS != 0) shift++;
    return shift * STEPS + (microseconds >> shift);
}

static uint64_t least_in(size_t bucket)
{
    size_t shift = bucket / STEPS > 0 ? bucket / STEPS - 1 : 0;
    return (bucket - shift * STEPS) << shift;
}

static void take_sample(enum kind kind, int64_t due)
{
    bool is_ending = load.ending_under_way > 0 && due < load.ends_at;
    struct samples *samples = is_ending ? &load.ending[kind] : &load.samples[kind];
    int64_t took = clock_monotonic() - due;
    samples->buckets[bucket_of((uint64_t)(took / MICROSECOND))]++;
    samples->count++;
    if (took <= samples->longest) return;
    samples->longest = took;
    samples->longest_due = due;
}

static void print_phase(void);

/* A request has its response, or a put its event. */
static void arrived(enum kind kind, int64_t due)
{
    take_sample(kind, due);
    load.under_way--;
    if (load.ending_under_way > 0 && due < load.ends_at && --load.ending_under_way == 0) print_phase();
}

static void fail(const struct grpc_client_status *status)
{
    fprintf(stderr, "bench_tail: code %d: %.*s\n", (int)status->code, (int)status->text.size,
            (const char *)status->text.data);
    exit(1);
}

/* ---- requests ---- */

struct request {
    enum kind kind;
    struct stamp stamp;
    struct request *next;
};

static void ignore_message(struct grpc_client_call *call, struct bytes message)
{
    (void)call;
    (void)message;
}

static void on_close(struct grpc_client_call *call, const struct grpc_client_status *status)
{
    struct request *request = grpc_client_call_context(call);
    if (bytes_equal(status->text, BYTES_LITERAL("etcdserver: too many requests")) ||
        bytes_starts_with(status->text, BYTES_LITERAL("etcdserver: request timed out"))) {
        request->next = load.refused;
        load.refused = request;
        return;
    }
    if (status->code != GRPC_OK) fail(status);
    arrived(request->kind, request->stamp.due);
    free(request);
}

static const struct grpc_client_handler request_handler = {.on_message = ignore_message,
                                                           .on_close = on_close};

static struct grpc_client_call_options options_of(const char *path, const struct grpc_client_handler *handler)
{
    return (struct grpc_client_call_options){.path = path,
                                             .handler = handler,
                                             .metadata = &load.token,
                                             .metadata_count = load.token.value.size > 0,
                                             .wait_for_ready = true};
}

static void send_request(struct request *request)
{
    static const char *const paths[] = {"/etcdserverpb.KV/Put", "/etcdserverpb.KV/Range"};
    char key[KEY_SIZE + 1];
    uint8_t value[VALUE_SIZE] = {0};
    struct buf message = {0};
    memcpy(value, &request->stamp, sizeof(request->stamp));
    snprintf(key, sizeof(key), "tail%08llu", (unsigned long long)rng_below(&load.rng, load.keys));
    wire_bytes_field(&message, 1, bytes_of(key, KEY_SIZE));
    if (request->kind == PUTS) wire_bytes_field(&message, 2, bytes_of(value, sizeof(value)));
    struct grpc_client_call_options options = options_of(paths[request->kind], &request_handler);
    options.context = request;
    options.unary = true;
    struct grpc_part part = grpc_part_of_blob(blob_from(buf_bytes(&message)));
    grpc_channel_request(load.channels[load.sent++ % CHANNELS], &options, &part, 1);
    buf_deinit(&message);
}

static void begin_request(int64_t due)
{
    struct request *request = mem_zalloc(1, sizeof(*request));
    *request = (struct request){.kind = load.begun % 2, .stamp = {due, load.begun}};
    load.begun++;
    buf_append_byte(&load.has_event, false);
    load.under_way += request->kind == PUTS ? 2 : 1;
    send_request(request);
}

static void repeat_refused(int64_t now)
{
    if (now < load.repeat_at) return;
    load.repeat_at = now + REPEAT_PAUSE;
    struct request *refused = load.refused;
    load.refused = NULL;
    while (refused != NULL) {
        struct request *request = refused;
        refused = refused->next;
        send_request(request);
    }
}

static void begin_due_requests(struct loop *loop, struct loop_task *task)
{
    (void)loop;
    (void)task;
    atomic_store(&load.is_ticking, false);
    int64_t now = clock_monotonic();
    repeat_refused(now);
    if (load.interval == 0) {
        while (load.under_way < UNDER_WAY) begin_request(now);
        load.next = now + 1;
    }
    for (; load.next <= now && load.under_way < UNDER_WAY_MAX; load.next += load.interval)
        begin_request(load.next);
}

/* The timers of the event loop are not precise enough. At high rates a tick sends several requests, so that
 * waking up does not take the processors from the server. */
static void *tick(void *argument)
{
    const struct timespec pause = {.tv_nsec = load.interval > TICK_MIN ? load.interval : TICK_MIN};
    (void)argument;
    while (nanosleep(&pause, NULL) == 0)
        if (!atomic_exchange(&load.is_ticking, true)) loop_post(load.loop, &load.tick);
    return NULL;
}

/* ---- events ---- */

static struct bytes inner(struct bytes message, uint32_t number)
{
    struct wire_reader reader = wire_reader_of(message);
    struct wire_field field;
    while (wire_next(&reader, &field))
        if (field.number == number) return field.bytes;
    return BYTES_EMPTY;
}

/* The server has created the watch. */
static void begin_load(void)
{
    pthread_t ticking;
    load.next = load.began_at = clock_monotonic();
    if (pthread_create(&ticking, NULL, tick, NULL) != 0) abort();
}

static void on_watch_message(struct grpc_client_call *call, struct bytes message)
{
    struct wire_reader reader = wire_reader_of(message);
    struct wire_field field;
    (void)call;
    while (wire_next(&reader, &field)) {
        if (field.number == WATCH_CREATED) begin_load();
        if (field.number != WATCH_EVENTS) continue;
        struct bytes value = inner(inner(field.bytes, EVENT_KV), KV_VALUE);
        struct stamp stamp;
        if (value.size != VALUE_SIZE) continue;
        memcpy(&stamp, value.data, sizeof(stamp));
        bool is_ours = stamp.due >= load.began_at; /* and not left over from an earlier run */
        if (!is_ours || load.has_event.data[stamp.number]) continue;
        load.has_event.data[stamp.number] = true;
        arrived(EVENTS, stamp.due);
    }
}

static void watch_closed(struct grpc_client_call *call, const struct grpc_client_status *status)
{
    (void)call;
    fail(status);
}

static const struct grpc_client_handler watch_handler = {.on_message = on_watch_message,
                                                         .on_close = watch_closed};

static void watch(void)
{
    struct grpc_client_call_options options = options_of("/etcdserverpb.Watch/Watch", &watch_handler);
    struct grpc_client_call *call = grpc_channel_call(load.watcher, &options);
    struct buf message = {0};
    size_t mark = wire_message_begin(&message, 1); /* create_request */
    wire_bytes_field(&message, 1, BYTES_LITERAL("tail"));
    wire_bytes_field(&message, 2, BYTES_LITERAL("taim"));
    wire_message_end(&message, mark);
    struct grpc_part part = grpc_part_of_blob(blob_from(buf_bytes(&message)));
    grpc_client_call_send(call, &part, 1);
    buf_deinit(&message);
}

/* ---- phases ---- */

/* The milliseconds that only one in so many requests has exceeded. */
static double exceeded_by(const struct samples *samples, size_t one_in)
{
    size_t bucket = BUCKETS, slower = 0;
    while (bucket > 0 && slower <= samples->count / one_in) slower += samples->buckets[--bucket];
    return (double)least_in(bucket) / 1e3;
}

static void print(const char *name, const struct samples *samples)
{
    printf("%s %zu %.3f %.3f %.3f %.3f %.6f\n", name, samples->count, exceeded_by(samples, 2),
           exceeded_by(samples, 100), exceeded_by(samples, 1000), (double)samples->longest / MILLISECOND,
           (double)samples->longest_due / SECOND);
}

static void print_phase(void)
{
    print("puts", &load.ending[PUTS]);
    print("ranges", &load.ending[RANGES]);
    print("events", &load.ending[EVENTS]);
    fflush(stdout);
}

static void end_phase(struct loop *loop, struct loop_task *task)
{
    (void)loop;
    (void)task;
    memcpy(load.ending, load.samples, sizeof(load.ending));
    memset(load.samples, 0, sizeof(load.samples));
    load.ending_under_way = load.under_way;
    load.ends_at = load.next;
    /* Requests that are due but held back belong to this phase, too. */
    int64_t now = clock_monotonic();
    for (uint64_t i = load.begun; load.interval > 0 && load.next > 0 && load.ends_at <= now; i++) {
        load.ending_under_way += i % 2 == PUTS ? 2 : 1;
        load.ends_at += load.interval;
    }
    if (load.ending_under_way == 0) print_phase();
}

/* The program ends when standard input ends. */
static void *read_lines(void *argument)
{
    (void)argument;
    for (int c = getchar(); c != EOF; c = getchar())
        if (c == '\n') loop_post(load.loop, &load.phase);
    exit(0);
}

/* Each request that a delay leaves open needs memory. New pages are slow in a virtual machine, so the load
 * would fall further behind by itself. */
static void prepare_memory(void)
{
    enum { BLOCKS = 1024, BLOCK_SIZE = 64 * 1024 };
    void *blocks[BLOCKS];
    mallopt(M_TRIM_THRESHOLD, INT_MAX);
    for (size_t i = 0; i < BLOCKS; i++) blocks[i] = memset(mem_alloc(BLOCK_SIZE), 1, BLOCK_SIZE);
    for (size_t i = 0; i < BLOCKS; i++) free(blocks[i]);
}

int main(int argc, char **argv)
{
    long rate = argc >= 4 ? strtol(argv[2], NULL, 10) : -1;
    pthread_t reading;
    if (argc > 5 || rate < 0 || rate == 1 || rate > 1000000 ||
        (load.keys = strtoull(argv[3], NULL, 10)) == 0) {
        fprintf(stderr, "usage: bench_tail HOST:PORT RATE KEYS [TOKEN]\n");
        return 2;
    }
    if (argc == 5) load.token = (struct grpc_metadata){BYTES_LITERAL("token"), bytes_from_string(argv[4])};
    load.interval = rate == 0 ? 0 : SECOND / rate;
    load.tick.run = begin_due_requests;
    load.phase.run = end_phase;
    prepare_memory();
    rng_init(&load.rng, 1);
    load.loop = loop_new();
    const struct grpc_channel_config config = {.address = argv[1]};
    for (size_t i = 0; i < CHANNELS; i++) load.channels[i] = grpc_channel_new(load.loop, &config);
    load.watcher = grpc_channel_new(load.loop, &config);
    watch();
    if (pthread_create(&reading, NULL, read_lines, NULL) != 0) abort();
    loop_run(load.loop);
    return 0;
}
