/* bench_events HOST:PORT READERS SECONDS [shared]: measures how late watch events arrive while READERS
 * clients read 20 MB at a time without pause. It puts a key every 5 ms and waits for its event, on a separate
 * connection or on a reader's ("shared"). Prints a line for bench.py; times are in milliseconds, from a put
 * to its event:
 *
 *     MEGABYTES-READ-PER-SECOND EVENTS MEDIAN 99% LONGEST
 */
#include "base/container.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/wire.h"
#include "grpc/grpc_client.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

enum { KEYS = 2000, VALUE_SIZE = 10000, READERS_MAX = 64, EVENTS_MAX = 100000, MESSAGE_MAX = 1 << 30 };
#define PAUSE (5 * MILLISECOND)

enum { FIELD_CREATED = 3, FIELD_EVENTS = 11, EVENT_KV = 2, KV_VALUE = 5 };

static struct {
    /* `reading` runs on its own thread, so that it does not delay the other loop */
    struct loop *loop, *reading;
    struct grpc_channel *writer, *watcher, *readers[READERS_MAX];
    struct loop_task begin;
    unsigned long reader_count;
    struct loop_timer next;
    int64_t end;
    size_t filled;
    uint32_t puts;
    _Atomic int64_t put_at[EVENTS_MAX];
    double took[EVENTS_MAX]; /* in milliseconds */
    atomic_size_t events;
    atomic_ullong read;
    atomic_bool watched, over;
} bench;

static void fail(const struct grpc_client_status *status)
{
    fprintf(stderr, "bench_events: code %d: %.*s\n", (int)status->code, (int)status->text.size,
            (const char *)status->text.data);
    exit(1);
}

static void request(struct grpc_channel *channel, const char *path, const struct grpc_client_handler *handler,
                    void *context, struct buf *message)
{
    struct grpc_client_call_options options = {.path = path,
                                               .handler = handler,
                                               .context = context,
                                               .unary = true,
                                               .wait_for_ready = true,
                                               .receive_limit = MESSAGE_MAX};
    struct grpc_part part = grpc_part_of_blob(blob_from(buf_bytes(message)));
    buf_deinit(message);
    grpc_channel_request(channel, &options, &part, 1);
}

static void ignore_message(struct grpc_client_call *call, struct bytes message)
{
    (void)call;
    (void)message;
}

/* ---- puts ---- */

static void put(const char *key, struct bytes value, const struct grpc_client_handler *handler)
{
    struct buf message = {0};
    wire_bytes_field(&message, 1, bytes_from_string(key));
    wire_bytes_field(&message, 2, value);
    request(bench.writer, "/etcdserverpb.KV/Put", handler, NULL, &message);
}

static void put_closed(struct grpc_client_call *call, const struct grpc_client_status *status)
{
    (void)call;
    if (status->code != GRPC_OK && !atomic_load(&bench.over)) fail(status);
}

static const struct grpc_client_handler put_handler = {.on_message = ignore_message, .on_close = put_closed};

static void on_next(struct loop *loop, struct loop_timer *timer)
{
    int64_t now = clock_monotonic();
    if (now > bench.end || bench.puts == EVENTS_MAX) {
        atomic_store(&bench.over, true);
        loop_stop(bench.reading);
        loop_stop(loop);
        return;
    }
    if (atomic_load(&bench.watched)) {
        uint8_t number[4];
        memcpy(number, &bench.puts, sizeof(number));
        atomic_store(&bench.put_at[bench.puts++], now);
        put("watched-key", bytes_of(number, sizeof(number)), &put_handler);
    }
    loop_timer_set(loop, timer, now + PAUSE);
}

/* ---- the watch ---- */

static struct bytes inner(struct bytes message, uint32_t number)
{
    struct wire_reader reader = wire_reader_of(message);
    struct wire_field field;
    while (wire_next(&reader, &field))
        if (field.number == number) return field.bytes;
    return BYTES_EMPTY;
}

static void event_arrived(struct bytes event)
{
    struct bytes value = inner(inner(event, EVENT_KV), KV_VALUE);
    uint32_t number;
    if (value.size != sizeof(number)) return;
    memcpy(&number, value.data, sizeof(number));
    int64_t took = clock_monotonic() - atomic_load(&bench.put_at[number]);
    bench.took[atomic_fetch_add(&bench.events, 1)] = (double)took / 1e6;
}

static void watch_message(struct grpc_client_call *call, struct bytes message)
{
    struct wire_reader reader = wire_reader_of(message);
    struct wire_field field;
    (void)call;
    while (wire_next(&reader, &field)) {
        if (field.number == FIELD_CREATED) atomic_store(&bench.watched, true);
        if (field.number == FIELD_EVENTS) event_arrived(field.bytes);
    }
}

static void watch_closed(struct grpc_client_call *call, const struct grpc_client_status *status)
{
    (void)call;
    if (!atomic_load(&bench.over)) fail(status);
}

static const struct grpc_client_handler watch_handler = {.on_message = watch_message,
                                                         .on_close = watch_closed};

static void watch(struct grpc_channel *channel)
{
    struct grpc_client_call_options options = {.path = "/etcdserverpb.Watch/Watch",
                                               .handler = &watch_handler,
                                               .wait_for_ready = true};
    struct grpc_client_call *call = grpc_channel_call(channel, &options);
    struct buf message = {0};
    size_t mark = wire_message_begin(&message, 1); /* create_request */
    wire_bytes_field(&message, 1, BYTES_LITERAL("watched-key"));
    wire_message_end(&message, mark);
    struct grpc_part part = grpc_part_of_blob(blob_from(buf_bytes(&message)));
    grpc_client_call_send(call, &part, 1);
    buf_deinit(&message);
}

/* ---- the readers ---- */

static void read_all(struct grpc_channel *channel);

static void count_message(struct grpc_client_call *call, struct bytes message)
{
    (void)call;
    atomic_fetch_add(&bench.read, message.size);
}

static void read_closed(struct grpc_client_call *call, const struct grpc_client_status *status)
{
    if (atomic_load(&bench.over)) return;
    if (status->code != GRPC_OK) fail(status);
    read_all(grpc_client_call_context(call));
}

static void read_all(struct grpc_channel *channel)
{
    static const struct grpc_client_handler handler = {.on_message = count_message, .on_close = read_closed};
    struct buf message = {0};
    wire_bytes_field(&message, 1, BYTES_LITERAL("big"));
    wire_bytes_field(&message, 2, BYTES_LITERAL("bih"));
    request(channel, "/etcdserverpb.KV/Range", &handler, channel, &message);
}

static void begin_reading(struct loop *loop, struct loop_task *task)
{
    (void)loop;
    (void)task;
    if (bench.watcher == NULL) watch(bench.readers[0]);
    for (size_t i = 0; i < bench.reader_count; i++) read_all(bench.readers[i]);
}

/* ---- the keys that are read ---- */

static void fill(void);

static void fill_closed(struct grpc_client_call *call, const struct grpc_client_status *status)
{
    (void)call;
    if (status->code != GRPC_OK) fail(status);
    if (bench.filled < KEYS)
        fill();
    else
        loop_stop(bench.loop);
}

static void fill(void)
{
    static const struct grpc_client_handler handler = {.on_message = ignore_message, .on_close = fill_closed};
    static uint8_t value[VALUE_SIZE];
    char key[16];
    snprintf(key, sizeof(key), "big%06zu", bench.filled++);
    put(key, bytes_of(value, sizeof(value)), &handler);
}

static int compare(const void *left, const void *right)
{
    double a = *(const double *)left, b = *(const double *)right;
    return (a > b) - (a < b);
}

int main(int argc, char **argv)
{
    double seconds = argc >= 4 ? strtod(argv[3], NULL) : 0;
    bool shared = argc == 5 && strcmp(argv[4], "shared") == 0;
    if (argc >= 3) bench.reader_count = strtoul(argv[2], NULL, 10);
    if (seconds <= 0 || bench.reader_count > READERS_MAX || bench.reader_count < shared ||
        argc > 4 + shared) {
        fprintf(stderr, "usage: bench_events HOST:PORT READERS SECONDS [shared]\n");
        return 2;
    }
    const struct grpc_channel_config config = {.address = argv[1]};
    bench.loop = loop_new();
    bench.reading = loop_new();
    bench.writer = grpc_channel_new(bench.loop, &config);
    for (size_t i = 0; i < bench.reader_count; i++)
        bench.readers[i] = grpc_channel_new(bench.reading, &config);
    fill();
    loop_run(bench.loop);
    if (!shared) {
        bench.watcher = grpc_channel_new(bench.loop, &config);
        watch(bench.watcher);
    }
    int64_t begun = clock_monotonic();
    bench.end = begun + (int64_t)(seconds * (double)SECOND);
    bench.next.run = on_next;
    bench.begin.run = begin_reading;
    loop_timer_set(bench.loop, &bench.next, begun);
    loop_post(bench.reading, &bench.begin);
    struct error *error = loop_start(bench.reading, "readers");
    if (error != NULL) return 1;
    loop_run(bench.loop);
    loop_join(bench.reading);
    size_t events = atomic_load(&bench.events);
    qsort(bench.took, events, sizeof(bench.took[0]), compare);
    printf("%.0f %zu %.2f %.2f %.2f\n", (double)atomic_load(&bench.read) / 1e6 / seconds, events,
           bench.took[events / 2], bench.took[events - 1 - events / 100], bench.took[events - 1]);
    for (size_t i = 0; i < bench.reader_count; i++) grpc_channel_free(bench.readers[i]);
    grpc_channel_free(bench.watcher);
    grpc_channel_free(bench.writer);
    loop_free(bench.reading);
    loop_free(bench.loop);
    return 0;
}
