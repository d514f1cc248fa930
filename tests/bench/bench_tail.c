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
 * bench_tail --objects HOST:PORT,... RATE FIRST KEYS: sends Kubernetes' updates instead, to these members in turn.
 * Each compares the revision of a key and puts a value of 1 to 3 kB. The keys are those of bench_load, from number
 * FIRST on. Each member has a watch with previous values, so an update is followed by an event from each. Like an
 * API server, it limits the updates that are under way, and resumes a watch that a member has ended.
 *
 * tail.py writes a line to standard input at the end of each phase, and then reads:
 *
 *     puts COUNT MEDIAN 99% 99.9% LONGEST DUE FAILED      milliseconds
 *     ranges ...
 *     events ...                                          from the time at which the put was due
 *
 * DUE tells when the longest one was due, in seconds of CLOCK_MONOTONIC, to find it in a trace of the kernel.
 * FAILED counts the calls that had to be repeated.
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
    VALUE_SIZE = 256,
    OBJECT_SIZE_MIN = 1000,
    OBJECT_SIZE_MAX = 3000,
    MEMBERS_MAX = 4,
    CHANNELS = 4,
    UNDER_WAY = 1000, /* with RATE 0 */
    /* With more, a stalled etcd runs out of memory. Later requests count from when they were due. */
    UNDER_WAY_MAX = 30000,
    UPDATES_UNDER_WAY_MAX = 200, /* the default of an API server */
    WATCH_CREATED = 3,
    WATCH_CANCELED = 4,
    WATCH_EVENTS = 11,
    EVENT_KV = 2,
    KV_MOD_REVISION = 3,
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
    size_t count, failed;
    int64_t longest, longest_due;
};

/* The beginning of a value, from which the watcher calculates the delay. */
struct stamp {
    int64_t due;
    uint64_t number; /* of the request */
};

/* The watch at one member. */
struct watcher {
    struct grpc_channel *channel;
    uint64_t next_revision; /* 0: it has had no event yet */
    bool is_open;
};

static struct {
    struct loop *loop;
    struct grpc_channel *channels[CHANNELS];
    struct watcher watchers[MEMBERS_MAX];
    size_t members, watches_created;
    bool is_kubernetes;
    struct grpc_metadata token;
    struct rng rng;
    uint64_t first_key, keys;
    int64_t interval, next; /* the time between two requests, and when the next one is due */
    int64_t began_at;
    uint64_t begun, sent;
    uint64_t under_way; /* requests without a response, and puts without an event */
    struct buf
        has_event; /* a byte for each request, with a bit for each member; a repeated put may be applied twice */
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

static struct samples *samples_of(enum kind kind, int64_t due)
{
    bool is_ending = load.ending_under_way > 0 && due < load.ends_at;
    return is_ending ? &load.ending[kind] : &load.samples[kind];
}

static void take_sample(enum kind kind, int64_t due)
{
    struct samples *samples = samples_of(kind, due);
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

static enum kind kind_of(uint64_t number)
{
    return load.is_kubernetes || number % 2 == 0 ? PUTS : RANGES;
}

/* Counts the response and the events. */
static uint64_t arrivals_for(enum kind kind)
{
    return kind == PUTS ? 1 + load.members : 1;
}

static void ignore_message(struct grpc_client_call *call, struct bytes message)
{
    (void)call;
    (void)message;
}

static bool is_repeated(const struct grpc_client_status *status)
{
    return bytes_equal(status->text, BYTES_LITERAL("etcdserver: too many requests")) ||
           bytes_starts_with(status->text, BYTES_LITERAL("etcdserver: request timed out")) ||
           (load.is_kubernetes && status->code == GRPC_UNAVAILABLE);
}

static void on_close(struct grpc_client_call *call, const struct grpc_client_status *status)
{
    struct request *request = grpc_client_call_context(call);
    if (is_repeated(status)) {
        samples_of(request->kind, request->stamp.due)->failed++;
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

/* Kubernetes compares with the revision that it knows. "Greater than 0" is the same work for the server, and
 * also holds if two updates of a key are under way. */
static void write_update(struct buf *message, struct bytes key, struct bytes value)
{
    enum { GREATER = 1, MOD_REVISION = 2 };
    size_t compare = wire_message_begin(message, 1);
    wire_uint_field_nonzero(message, 1, GREATER);
    wire_uint_field_nonzero(message, 2, MOD_REVISION);
    wire_bytes_field(message, 3, key);
    wire_uint_field(message, 6, 0);
    wire_message_end(message, compare);

    size_t success = wire_message_begin(message, 2);
    size_t put = wire_message_begin(message, 2);
    wire_bytes_field(message, 1, key);
    wire_bytes_field(message, 2, value);
    wire_message_end(message, put);
    wire_message_end(message, success);
}

/* Returns the path of the method. */
static const char *write_request(struct buf *message, const struct request *request)
{
    static uint8_t value[OBJECT_SIZE_MAX];
    char key[32];
    unsigned long long number = load.first_key + rng_below(&load.rng, load.keys);
    memcpy(value, &request->stamp, sizeof(request->stamp));
    if (load.is_kubernetes) {
        size_t size = OBJECT_SIZE_MIN + rng_below(&load.rng, OBJECT_SIZE_MAX - OBJECT_SIZE_MIN);
        snprintf(key, sizeof(key), "load%012llu", number);
        write_update(message, bytes_from_string(key), bytes_of(value, size));
        return "/etcdserverpb.KV/Txn";
    }

    snprintf(key, sizeof(key), "tail%08llu", number);
    wire_bytes_field(message, 1, bytes_from_string(key));
    if (request->kind == RANGES) return "/etcdserverpb.KV/Range";
    wire_bytes_field(message, 2, bytes_of(value, VALUE_SIZE));
    return "/etcdserverpb.KV/Put";
}

static void send_request(struct request *request)
{
    struct buf message = {0};
    struct grpc_client_call_options options = options_of(write_request(&message, request), &request_handler);
    options.context = request;
    options.unary = true;
    struct grpc_part part = grpc_part_of_blob(blob_from(buf_bytes(&message)));
    grpc_channel_request(load.channels[load.sent++ % CHANNELS], &options, &part, 1);
    buf_deinit(&message);
}

static void begin_request(int64_t due)
{
    struct request *request = mem_zalloc(1, sizeof(*request));
    *request = (struct request){.kind = kind_of(load.begun), .stamp = {due, load.begun}};
    load.begun++;
    buf_append_byte(&load.has_event, 0);
    load.under_way += arrivals_for(request->kind);
    send_request(request);
}

static void open_watches(void);

static void repeat_refused(int64_t now)
{
    if (now < load.repeat_at) return;
    load.repeat_at = now + REPEAT_PAUSE;
    open_watches();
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
    uint64_t limit = load.is_kubernetes ? UPDATES_UNDER_WAY_MAX * arrivals_for(PUTS) : UNDER_WAY_MAX;
    for (; load.next <= now && load.under_way < limit; load.next += load.interval) begin_request(load.next);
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

static struct wire_field inner(struct bytes message, uint32_t number)
{
    struct wire_reader reader = wire_reader_of(message);
    struct wire_field field;
    while (wire_next(&reader, &field))
        if (field.number == number) return field;
    return (struct wire_field){0};
}

/* The members have created their watches. */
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
    struct watcher *watcher = grpc_client_call_context(call);
    uint8_t member_bit = (uint8_t)(1u << (watcher - load.watchers));
    while (wire_next(&reader, &field)) {
        if (field.number == WATCH_CREATED && ++load.watches_created == load.members) begin_load();
        if (field.number == WATCH_CANCELED)
            fail(&(struct grpc_client_status){.text = BYTES_LITERAL("the watch was canceled")});
        if (field.number != WATCH_EVENTS) continue;
        struct bytes key_value = inner(field.bytes, EVENT_KV).bytes;
        watcher->next_revision = inner(key_value, KV_MOD_REVISION).value + 1;
        struct bytes value = inner(key_value, KV_VALUE).bytes;
        struct stamp stamp;
        if (value.size < VALUE_SIZE) continue;
        memcpy(&stamp, value.data, sizeof(stamp));
        bool is_ours = stamp.due >= load.began_at; /* and not left over from an earlier run */
        if (!is_ours || (load.has_event.data[stamp.number] & member_bit) != 0) continue;
        load.has_event.data[stamp.number] |= member_bit;
        arrived(EVENTS, stamp.due);
    }
}

static void watch_closed(struct grpc_client_call *call, const struct grpc_client_status *status)
{
    struct watcher *watcher = grpc_client_call_context(call);
    if (!load.is_kubernetes || watcher->next_revision == 0) fail(status);
    watcher->is_open = false;
    load.samples[EVENTS].failed++;
}

static const struct grpc_client_handler watch_handler = {.on_message = on_watch_message,
                                                         .on_close = watch_closed};

static void watch(struct watcher *watcher)
{
    struct grpc_client_call_options options = options_of("/etcdserverpb.Watch/Watch", &watch_handler);
    options.context = watcher;
    watcher->is_open = true;
    struct grpc_client_call *call = grpc_channel_call(watcher->channel, &options);
    struct buf message = {0};
    size_t mark = wire_message_begin(&message, 1); /* create_request */
    wire_bytes_field(&message, 1, bytes_from_string(load.is_kubernetes ? "load" : "tail"));
    wire_bytes_field(&message, 2, bytes_from_string(load.is_kubernetes ? "loae" : "taim"));
    wire_uint_field_nonzero(&message, 3, watcher->next_revision);
    wire_uint_field_nonzero(&message, 6, load.is_kubernetes); /* prev_kv */
    wire_message_end(&message, mark);
    struct grpc_part part = grpc_part_of_blob(blob_from(buf_bytes(&message)));
    grpc_client_call_send(call, &part, 1);
    buf_deinit(&message);
}

static void open_watches(void)
{
    for (size_t i = 0; i < load.members; i++)
        if (!load.watchers[i].is_open) watch(&load.watchers[i]);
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
    printf("%s %zu %.3f %.3f %.3f %.3f %.6f %zu\n", name, samples->count, exceeded_by(samples, 2),
           exceeded_by(samples, 100), exceeded_by(samples, 1000), (double)samples->longest / MILLISECOND,
           (double)samples->longest_due / SECOND, samples->failed);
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
        load.ending_under_way += arrivals_for(kind_of(i));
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

/* Returns false if the arguments are wrong. */
static bool read_arguments(int count, char **words, char *addresses[MEMBERS_MAX])
{
    load.is_kubernetes = count == 6 && strcmp(words[1], "--objects") == 0;
    if (load.is_kubernetes) {
        words++;
        load.first_key = strtoull(words[3], NULL, 10);
    } else if (count == 5) {
        load.token = (struct grpc_metadata){BYTES_LITERAL("token"), bytes_from_string(words[4])};
    } else if (count != 4) {
        return false;
    }
    load.keys = strtoull(words[load.is_kubernetes ? 4 : 3], NULL, 10);

    long rate = strtol(words[2], NULL, 10);
    load.interval = rate == 0 ? 0 : SECOND / rate;
    char *rest = words[1];
    while (rest != NULL && load.members < MEMBERS_MAX) addresses[load.members++] = strsep(&rest, ",");
    return rest == NULL && load.keys > 0 && rate >= 0 && rate != 1 && rate <= 1000000;
}

static struct grpc_channel *connect_to(const char *address)
{
    return grpc_channel_new(load.loop, &(const struct grpc_channel_config){.address = address});
}

int main(int argc, char **argv)
{
    char *addresses[MEMBERS_MAX];
    pthread_t reading;
    if (!read_arguments(argc, argv, addresses)) {
        fprintf(stderr, "usage: bench_tail HOST:PORT RATE KEYS [TOKEN]\n"
                        "       bench_tail --objects HOST:PORT,... RATE FIRST KEYS\n");
        return 2;
    }
    load.tick.run = begin_due_requests;
    load.phase.run = end_phase;
    prepare_memory();
    rng_init(&load.rng, 1);
    load.loop = loop_new();
    for (size_t i = 0; i < CHANNELS; i++) load.channels[i] = connect_to(addresses[i % load.members]);
    for (size_t i = 0; i < load.members; i++) load.watchers[i].channel = connect_to(addresses[i]);
    open_watches();
    if (pthread_create(&reading, NULL, read_lines, NULL) != 0) abort();
    loop_run(load.loop);
    return 0;
}
