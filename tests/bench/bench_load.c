/* bench_load ADDRESS COUNT [SIZE [SECONDS]]: puts COUNT different keys of 16 bytes with values of SIZE
 * (default 256) bytes, with many requests in flight. SIZE may also be a span such as 1000-3000. With SECONDS,
 * each key gets its own lease, and all of them end in the same second, that long after the start. For the
 * benchmarks and the process tests. */
#include "base/duration.h"
#include "base/rng.h"
#include "base/wire.h"
#include "grpc/grpc_client.h"

#include <stdio.h>
#include <stdlib.h>

enum { UNDER_WAY = 500, KEY_SIZE = 16, VALUE_SIZE = 256, VALUE_SIZE_MAX = 1 << 20 };

enum { TTL_MIN = 5 }; /* seconds; a lease must last until its key is put */

static struct {
    struct loop *loop;
    struct grpc_channel *channel;
    uint64_t next, done, count;
    uint64_t lease_seconds; /* 0: no leases */
    int64_t began_at;
    size_t smallest, largest; /* value sizes */
    struct rng rng;
    uint8_t value[VALUE_SIZE_MAX];
} load;

static void put_next(void);

static void on_message(struct grpc_client_call *call, struct bytes message)
{
    (void)call;
    (void)message;
}

static void fail(const char *what, const struct grpc_client_status *status)
{
    fprintf(stderr, "bench_load: %s: code %d: %.*s\n", what, (int)status->code, (int)status->text.size,
            status->text.data);
    exit(1);
}

static void on_close(struct grpc_client_call *call, const struct grpc_client_status *status)
{
    (void)call;
    if (status->code != GRPC_OK) fail("put", status);
    load.done++;
    if (load.done == load.count)
        loop_stop(load.loop);
    else
        put_next();
}

static const struct grpc_client_handler handler = {.on_message = on_message, .on_close = on_close};

static void request(const char *path, const struct grpc_client_handler *then, uint64_t number,
                    struct buf *message)
{
    struct grpc_client_call_options options = {.path = path,
                                               .handler = then,
                                               .context = (void *)(uintptr_t)number,
                                               .unary = true,
                                               .wait_for_ready = true};
    struct grpc_part part = grpc_part_of_blob(blob_from(buf_bytes(message)));
    grpc_channel_request(load.channel, &options, &part, 1);
    buf_deinit(message);
}

/* Lease ids are the numbers of the keys, which begin at 1. */
static void put(uint64_t number)
{
    char key[KEY_SIZE + 1];
    struct buf message = {0};
    snprintf(key, sizeof(key), "%s%012llu", load.lease_seconds > 0 ? "held" : "load",
             (unsigned long long)number);
    size_t size = load.smallest + rng_below(&load.rng, load.largest - load.smallest + 1);
    memset(load.value, 'a' + (int)(number % 26), size);
    wire_bytes_field(&message, 1, bytes_of(key, KEY_SIZE));
    wire_bytes_field(&message, 2, bytes_of(load.value, size));
    if (load.lease_seconds > 0) wire_uint_field_nonzero(&message, 3, number + 1);
    request("/etcdserverpb.KV/Put", &handler, 0, &message);
}

static void on_granted(struct grpc_client_call *call, const struct grpc_client_status *status)
{
    if (status->code != GRPC_OK) fail("lease grant", status);
    put((uint64_t)(uintptr_t)grpc_client_call_context(call));
}

static const struct grpc_client_handler grant_handler = {.on_message = on_message, .on_close = on_granted};

static void put_next(void)
{
    if (load.next == load.count) return;
    uint64_t number = load.next++;
    if (load.lease_seconds == 0) {
        put(number);
        return;
    }
    struct buf message = {0};
    int64_t left = (int64_t)load.lease_seconds - (clock_monotonic() - load.began_at) / SECOND;
    wire_uint_field_nonzero(&message, 1, (uint64_t)(left > TTL_MIN ? left : TTL_MIN));
    wire_uint_field_nonzero(&message, 2, number + 1);
    request("/etcdserverpb.Lease/LeaseGrant", &grant_handler, number, &message);
}

int main(int argc, char **argv)
{
    char *rest = NULL;
    load.smallest = argc >= 4 ? strtoul(argv[3], &rest, 10) : VALUE_SIZE;
    load.largest = rest != NULL && *rest == '-' ? strtoul(rest + 1, NULL, 10) : load.smallest;
    load.lease_seconds = argc == 5 ? strtoul(argv[4], NULL, 10) : 0;
    if (argc < 3 || argc > 5 || load.smallest > load.largest || load.largest > VALUE_SIZE_MAX ||
        (load.count = strtoull(argv[2], NULL, 10)) == 0) {
        fprintf(stderr, "usage: bench_load HOST:PORT COUNT [SIZE [SECONDS]]\n");
        return 2;
    }
    load.began_at = clock_monotonic();
    rng_init(&load.rng, 1);
    load.loop = loop_new();
    load.channel = grpc_channel_new(load.loop, &(const struct grpc_channel_config){.address = argv[1]});
    for (int i = 0; i < UNDER_WAY; i++) put_next();
    loop_run(load.loop);
    grpc_channel_free(load.channel);
    loop_free(load.loop);
    return 0;
}
