/* bench_kubernetes HOST:PORT CLIENTS SECONDS: the load of an API server. Each client updates objects of 1 to 3 kB, one
 * after the other, by compare-and-swap. One watch follows all of them with their previous values, a page of them is
 * listed ten times a second, and the history is compacted every second. Prints a line for the benchmarks:
 *
 *     UPDATES-PER-SECOND MEAN-MILLISECONDS
 */
#include "base/container.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/rng.h"
#include "client/client.h"
#include "net/loop.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "rpc.pb-c.h"

#define PREFIX     "/registry/pods/"
#define PREFIX_END "/registry/pods0"
#define KEY_PREFIX PREFIX "default/pod-" /* followed by the object's number */

enum { OBJECTS = 10000, SMALLEST = 1000, LARGEST = 3000, PAGE = 500, LISTS_PER_COMPACTION = 10 };

struct updater {
    size_t object;
    int64_t began;
};

static struct {
    struct loop *loop;
    struct client *client;
    struct rng rng;
    struct loop_timer chores;
    size_t clients, lists;
    int64_t revisions[OBJECTS], newest, compact_at, end, waited;
    uint64_t updates;
    uint8_t value[LARGEST];
} load;

static ProtobufCBinaryData binary(char *text)
{
    return (ProtobufCBinaryData){.data = (uint8_t *)text, .len = strlen(text)};
}

static bool is_over(void)
{
    return clock_monotonic() >= load.end;
}

static void require(const struct client_error *error)
{
    struct buf text = {0};
    if (error == NULL || is_over()) return;
    client_error_format(&text, error);
    fprintf(stderr, "bench_kubernetes: %s\n", buf_string(&text));
    exit(1);
}

static void update(struct updater *updater);

static void on_updated(void *context, struct client_reply *reply)
{
    struct updater *updater = context;
    const Etcdserverpb__TxnResponse *response = (const void *)reply->response;
    require(reply->error);
    if (is_over()) return;
    load.newest = response->header->revision;
    if (response->succeeded) {
        load.revisions[updater->object] = load.newest;
        load.updates++;
        load.waited += clock_monotonic() - updater->began;
        updater->object += load.clients;
        if (updater->object >= OBJECTS) updater->object %= load.clients;
    } else { /* the last update of an earlier run was still under way when the revisions were read */
        const Etcdserverpb__RangeResponse *found = response->responses[0]->response_range;
        load.revisions[updater->object] = found->n_kvs == 0 ? 0 : found->kvs[0]->mod_revision;
    }
    update(updater);
}

static void update(struct updater *updater)
{
    char key[64];
    snprintf(key, sizeof(key), KEY_PREFIX "%05zu", updater->object);
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares = &compare;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RangeRequest get = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RequestOp then = ETCDSERVERPB__REQUEST_OP__INIT, otherwise = then, *thens = &then,
                            *otherwises = &otherwise;
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    compare.key = put.key = get.key = binary(key);
    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    compare.mod_revision = load.revisions[updater->object];
    put.value =
        (ProtobufCBinaryData){.data = load.value, .len = SMALLEST + rng_below(&load.rng, LARGEST - SMALLEST)};
    then.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    then.request_put = &put;
    otherwise.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    otherwise.request_range = &get;
    txn.n_compare = txn.n_success = txn.n_failure = 1;
    txn.compare = &compares;
    txn.success = &thens;
    txn.failure = &otherwises;
    updater->began = clock_monotonic();
    client_call(load.client, CLIENT_TXN, &txn.base, NULL, on_updated, updater);
}

static void on_reply(void *context, struct client_reply *reply)
{
    (void)context;
    require(reply->error);
}

/* A watch that cannot keep up is overtaken by a compaction. That is a result, not a failure of the benchmark. */
static void on_event(void *context, struct client_event *event)
{
    (void)context;
    if (event->kind == CLIENT_EVENT_END && !is_over())
        fprintf(stderr, "bench_kubernetes: the watch has ended\n");
}

static void do_chores(struct loop *loop, struct loop_timer *timer)
{
    Etcdserverpb__RangeRequest list = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__CompactionRequest compaction = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    char prefix[] = PREFIX, end[] = PREFIX_END;
    if (is_over()) {
        loop_stop(loop);
        return;
    }
    loop_timer_set(loop, timer, clock_monotonic() + SECOND / LISTS_PER_COMPACTION);
    list.key = binary(prefix);
    list.range_end = binary(end);
    list.limit = PAGE;
    client_call(load.client, CLIENT_RANGE, &list.base, NULL, on_reply, NULL);
    if (++load.lists % LISTS_PER_COMPACTION != 0 || load.newest <= load.compact_at) return;
    compaction.revision = load.compact_at;
    load.compact_at = load.newest;
    if (compaction.revision > 0)
        client_call(load.client, CLIENT_COMPACT, &compaction.base, NULL, on_reply, NULL);
}

static void on_revisions(void *context, struct client_reply *reply)
{
    const Etcdserverpb__RangeResponse *found = (const void *)reply->response;
    (void)context;
    require(reply->error);
    for (size_t i = 0; i < found->n_kvs; i++) {
        ProtobufCBinaryData key = found->kvs[i]->key;
        size_t object = 0;
        for (size_t at = strlen(KEY_PREFIX); at < key.len; at++) object = 10 * object + key.data[at] - '0';
        if (object < OBJECTS) load.revisions[object] = found->kvs[i]->mod_revision;
    }
    loop_stop(load.loop);
}

/* Reads the revisions of the objects that an earlier run has left. Otherwise the first update of each would fail, and
 * those failures would take much of a short run. */
static void read_revisions(void)
{
    Etcdserverpb__RangeRequest list = ETCDSERVERPB__RANGE_REQUEST__INIT;
    char prefix[] = PREFIX, end[] = PREFIX_END;
    list.key = binary(prefix);
    list.range_end = binary(end);
    list.keys_only = true;
    load.end = INT64_MAX;
    client_call(load.client, CLIENT_RANGE, &list.base, NULL, on_revisions, NULL);
    loop_run(load.loop);
}

int main(int argc, char **argv)
{
    int64_t seconds = argc == 4 ? strtol(argv[3], NULL, 10) : 0;
    load.clients = argc == 4 ? strtoul(argv[2], NULL, 10) : 0;
    if (seconds <= 0 || load.clients == 0 || load.clients > OBJECTS) {
        fprintf(stderr, "usage: bench_kubernetes HOST:PORT CLIENTS SECONDS\n");
        return 2;
    }
    const struct client_options options = {.endpoints = (const char *const *)&argv[1], .endpoint_count = 1};
    const struct client_watch_options watch = {.key = BYTES_LITERAL(PREFIX),
                                               .range_end = BYTES_LITERAL(PREFIX_END),
                                               .prev_kv = true};
    load.loop = loop_new();
    struct error *error = client_new(load.loop, &options, &load.client);
    if (error != NULL) {
        fprintf(stderr, "bench_kubernetes: %s\n", error->text);
        return 1;
    }
    struct updater *updaters = mem_zalloc(load.clients, sizeof(*updaters));
    rng_init(&load.rng, 1);
    read_revisions();
    load.end = clock_monotonic() + seconds * SECOND;
    client_watch_start(load.client, &watch, on_event, NULL);
    for (size_t i = 0; i < load.clients; i++) {
        updaters[i].object = i;
        update(&updaters[i]);
    }
    load.chores.run = do_chores;
    do_chores(load.loop, &load.chores);
    loop_run(load.loop);
    client_free(load.client);
    loop_free(load.loop);
    free(updaters);
    printf("%.0f %.2f\n", (double)load.updates / (double)seconds,
           load.updates == 0 ? 0 : (double)load.waited / (double)load.updates / MILLISECOND);
    return 0;
}
