/* No request waits for another's page (src/node/page_fetch.c, src/node/prefetch.c). The simulated member fails if it
 * applies an entry or feeds a watcher with a page that it had not fetched. */
#include "api/keys.h"
#include "api/message.h"
#include "base/crc32c.h"
#include "node/page_fetch.h"
#include "sim/sim_member.h"
#include "tests/unit/expect.h"

#include <stdio.h>
#include <sys/param.h>

#include "rpc.pb-c.h"

enum {
    KEYS = 24,
    VALUE_SIZE = 20000, /* so that a fetch brings few other rows along */
    LEASE = 7,
    MORE_THAN_A_WINDOW = 100, /* events */
};

struct call {
    struct node_request request;
    struct buf raw;
    bool answered;
    uint32_t checksum; /* of the response */
};

struct watcher {
    struct watch_stream *stream;
    size_t events;
    uint32_t checksum;
    bool is_compacted;
    size_t events_at_progress; /* how many it had when progress was last reported */
    bool reads_nothing;
    size_t unread; /* bytes */
};

struct host {
    struct fs_sim *disk;
    struct sim_member *member;
    struct node *node;
    int64_t now;
    void *connection; /* of the next requests */
};

/* ---- one member ---- */

static void on_reply(void *context, struct node_request *request)
{
    struct call *call = (struct call *)request;
    (void)context;
    call->answered = true;
    call->checksum = request->error;
    if (request->response != NULL)
        call->checksum = crc32c(0, request->response->data, request->response->size);
    for (size_t i = 0; i < request->response_rest.count; i++) {
        const struct blob *piece = request->response_rest.items[i];
        call->checksum = crc32c(call->checksum, piece->data, piece->size);
    }
    blob_unref(request->response);
    blob_list_deinit(&request->response_rest);
    buf_deinit(&call->raw);
}

static void on_watch(void *context, struct watch_message *message)
{
    struct watcher *watcher = message->owner;
    (void)context;
    watcher->events += message->part_count;
    for (size_t i = 0; i < message->part_count; i++)
        watcher->checksum = crc32c(watcher->checksum, message->parts[i]->data, message->parts[i]->size);
    watcher->is_compacted |= message->is_compacted;
    if (message->kind == WATCH_PROGRESS) watcher->events_at_progress = watcher->events;
    if (watcher->reads_nothing)
        watcher->unread += message->size;
    else
        watch_delivered(watcher->stream, message->size);
    watch_message_free(message);
}

static void run_once(struct host *host)
{
    int64_t next = sim_member_next(host->member);
    if (next > host->now) host->now = next;
    must(sim_member_run(host->member, host->now));
}

static void run_until(struct host *host, int64_t time)
{
    while (host->now < time) run_once(host);
}

static void submit(struct host *host, struct call *call, enum node_operation operation,
                   const ProtobufCMessage *message, bool is_of_client)
{
    *call = (struct call){0};
    message_pack(&call->raw, message);
    call->request =
        (struct node_request){.operation = operation, .message = message, .raw = buf_bytes(&call->raw)};
    call->request.identity.origin.client = is_of_client; /* only then is a dry run made before proposing */
    call->request.identity.origin.connection = host->connection;
    sim_member_submit(host->member, &call->request);
}

static uint32_t complete(struct host *host, struct call *call)
{
    while (!call->answered) run_once(host);
    return call->checksum;
}

static uint32_t ask(struct host *host, enum node_operation operation, const ProtobufCMessage *message)
{
    struct call call;
    submit(host, &call, operation, message, true);
    return complete(host, &call);
}

static ProtobufCBinaryData key_of(uint64_t number)
{
    static char keys[KEYS + 1][8];
    snprintf(keys[number], sizeof(keys[0]), "k%02u", (unsigned)number);
    return message_binary(bytes_from_string(keys[number]));
}

static ProtobufCBinaryData value_of(uint64_t number)
{
    static uint8_t values[4][VALUE_SIZE];
    values[number % 4][0] = (uint8_t)(number % 4);
    return message_binary(bytes_of(values[number % 4], VALUE_SIZE));
}

static Etcdserverpb__PutRequest put_of(uint64_t key, uint64_t value)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = key_of(key);
    put.value = value_of(value);
    return put;
}

static void put_key(struct host *host, uint64_t key, int64_t lease)
{
    Etcdserverpb__PutRequest put = put_of(key, key);
    put.lease = lease;
    ask(host, NODE_PUT, &put.base);
}

static void grant_lease(struct host *host)
{
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    grant.id = LEASE;
    grant.ttl = 1000000;
    ask(host, NODE_LEASE_GRANT, &grant.base);
}

static void start_with_disk(struct host *host, int64_t fetch_time)
{
    struct node_limits limits = node_limits_default();
    limits.residency_time = HOUR; /* the simulated cache does not keep what was fetched */
    limits.range_slice = 4;
    const struct sim_member_options options = {
        .seed = 1,
        .name = "m",
        .initial_cluster = "m=http://127.0.0.1:2380",
        .peer_urls = "http://127.0.0.1:2380",
        .limits = &limits,
        .fetch_time = fetch_time,
        .logger = &log_discard,
        .on_reply = on_reply,
        .on_watch = on_watch,
    };
    *host = (struct host){.now = 1000000};
    host->disk = fs_sim_new(&(const struct fs_sim_options){.seed = 1, .file_size = UINT64_C(1) << 34});
    host->member = sim_member_new(&options, host->disk);
    must(sim_member_start(host->member, host->now));
    host->node = sim_member_node(host->member);
    grant_lease(host);
    for (unsigned i = 0; i < KEYS; i++) put_key(host, i, i % 4 == 1 ? LEASE : 0);
}

static void start(struct host *host)
{
    start_with_disk(host, 0);
}

static void stop(struct host *host)
{
    must(sim_member_stop(host->member, host->now));
    sim_member_free(host->member);
    fs_sim_free(host->disk);
}

/* Afterwards all rows are in the file, and no page is cached. */
static void evict(struct host *host)
{
    while (backend_pending_operations(host->node->backend) > 0 || backend_in_flight(host->node->backend))
        run_once(host);
    fs_sim_evict(host->disk, 1);
    node_forget_residency(host->node);
}

/* Runs the member once. The fetches that this begins take so long, but later ones do not. */
static void run_with_slow_fetches(struct host *host, int64_t time)
{
    sim_member_stall_database(host->member, host->now + time);
    run_once(host);
    sim_member_stall_database(host->member, 0);
}

static void watch(struct host *host, struct watcher *watcher, uint64_t from, uint64_t to, int64_t revision)
{
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    create.key = key_of(from);
    create.range_end = key_of(to);
    create.start_revision = revision;
    create.prev_kv = true;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    *watcher = (struct watcher){.stream = node_watch_open(host->node, watcher)};
    node_watch_request(host->node, watcher->stream, &(const struct node_identity){0}, &request);
    sim_member_wake(host->member);
}

static Etcdserverpb__RangeRequest range_of(uint64_t from, uint64_t to)
{
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = key_of(from);
    if (to > from + 1) range.range_end = key_of(to);
    range.serializable = true;
    return range;
}

/* ---- who waits ---- */

/* The request gets a slow page. Meanwhile a write is applied, and a get and a list get other pages. */
static void expect_to_wait_alone(enum node_operation operation, const ProtobufCMessage *message)
{
    struct host host;
    struct call slow;
    const Etcdserverpb__RangeRequest get = range_of(10, 11), list = range_of(12, KEYS);
    start(&host);
    evict(&host);
    ask(&host, NODE_RANGE, &get.base); /* so that the branch pages are cached */

    submit(&host, &slow, operation, message, true);
    run_with_slow_fetches(&host, 2 * SECOND);
    put_key(&host, 11, 0);
    ask(&host, NODE_RANGE, &get.base);
    ask(&host, NODE_RANGE, &list.base);
    assert_false(slow.answered);

    complete(&host, &slow);
    assert_int_equal(slow.request.error, API_OK);
    stop(&host);
}

static void a_request_waits_for_its_page_alone(void **state)
{
    (void)state;
    Etcdserverpb__RangeRequest range = range_of(0, 8);
    expect_to_wait_alone(NODE_RANGE, &range.base);

    Etcdserverpb__PutRequest put = put_of(0, 1);
    put.prev_kv = true;
    expect_to_wait_alone(NODE_PUT, &put.base);

    Etcdserverpb__DeleteRangeRequest deletion = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    deletion.key = key_of(0);
    deletion.range_end = key_of(4);
    deletion.prev_kv = true;
    expect_to_wait_alone(NODE_DELETE_RANGE, &deletion.base);

    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares[] = {&compare};
    Etcdserverpb__RequestOp operation = ETCDSERVERPB__REQUEST_OP__INIT, *operations[] = {&operation};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    compare.key = key_of(0);
    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE;
    operation.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    operation.request_range = &range;
    range = range_of(10, 11);
    txn.compare = compares;
    txn.failure = operations;
    txn.n_compare = txn.n_failure = 1;
    expect_to_wait_alone(NODE_TXN, &txn.base);
    operation.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    operation.request_put = &put;
    put = put_of(9, 1);
    expect_to_wait_alone(NODE_TXN, &txn.base);
}

static void many_requests_for_one_slow_page_leave_fetches_for_others(void **state)
{
    struct host host;
    static struct call slow[4 * NODE_FETCHES];
    const Etcdserverpb__RangeRequest first = range_of(0, 1), middle = range_of(10, 11),
                                     last = range_of(20, 21);
    (void)state;
    start(&host);
    evict(&host);
    ask(&host, NODE_RANGE, &middle.base);
    host.node->config.limits.range_slice = 10000; /* so that one run serves them all */
    for (size_t i = 0; i < 4 * NODE_FETCHES; i++) submit(&host, &slow[i], NODE_RANGE, &first.base, true);
    run_with_slow_fetches(&host, 2 * SECOND);

    ask(&host, NODE_RANGE, &last.base);
    for (size_t i = 0; i < 4 * NODE_FETCHES; i++) assert_false(slow[i].answered);
    for (size_t i = 0; i < 4 * NODE_FETCHES; i++) complete(&host, &slow[i]);
    stop(&host);
}

enum { SCATTERED_KEYS = 400 };

struct scattered_range {
    char from[8], to[8];
    Etcdserverpb__RangeRequest request;
};

static const ProtobufCMessage *scattered_range(struct scattered_range *range, unsigned from, unsigned count)
{
    snprintf(range->from, sizeof(range->from), "s%03u", from % 1000);
    snprintf(range->to, sizeof(range->to), "s%03u", (from + count) % 1000);
    range->request = range_of(0, 1);
    range->request.key = message_binary(bytes_from_string(range->from));
    range->request.range_end = message_binary(bytes_from_string(range->to));
    return &range->request.base;
}

/* Neighboring keys lie far apart in the file. The branch pages are cached, and the values are not. */
static void start_with_scattered_keys(struct host *host)
{
    enum { STRIDE = 173 };
    struct scattered_range range;
    start(host);
    host->node->config.limits.range_slice = 10000;
    for (unsigned i = 0; i < SCATTERED_KEYS; i++) {
        Etcdserverpb__PutRequest put = put_of(0, i);
        scattered_range(&range, i * STRIDE % SCATTERED_KEYS, 1);
        put.key = range.request.key;
        ask(host, NODE_PUT, &put.base);
    }
    evict(host);
    for (unsigned i = 0; i < SCATTERED_KEYS; i += 40)
        ask(host, NODE_RANGE, scattered_range(&range, i * STRIDE % SCATTERED_KEYS, 1));
}

static void a_get_passes_any_number_of_lists(void **state)
{
    enum { LISTS = 2 * NODE_FETCHES, KEYS_PER_LIST = SCATTERED_KEYS / LISTS };
    static struct call lists[LISTS];
    struct scattered_range ranges[LISTS];
    struct host host;
    const Etcdserverpb__RangeRequest get = range_of(10, 11);
    (void)state;
    start_with_scattered_keys(&host);
    for (unsigned i = 0; i < LISTS; i++)
        submit(&host, &lists[i], NODE_RANGE, scattered_range(&ranges[i], i * KEYS_PER_LIST, KEYS_PER_LIST),
               true);
    int64_t began = host.now;
    run_with_slow_fetches(&host, 2 * SECOND);

    ask(&host, NODE_RANGE, &get.base);
    assert_true(host.now - began < SECOND);
    for (unsigned i = 0; i < LISTS; i++) {
        complete(&host, &lists[i]);
        assert_int_equal(lists[i].request.response_count, KEYS_PER_LIST);
    }
    stop(&host);
}

static void a_list_that_has_ended_leaves_its_later_pages_unread(void **state)
{
    struct host host;
    struct call list;
    struct scattered_range range;
    (void)state;
    start_with_scattered_keys(&host);
    submit(&host, &list, NODE_RANGE, scattered_range(&range, 0, 32), true);
    run_with_slow_fetches(&host, SECOND);
    node_cancel(host.node, &list.request);
    run_until(&host, host.now + 2 * SECOND);

    uint64_t misses = metric_read(&host.node->metrics.cache_misses);
    ask(&host, NODE_RANGE, scattered_range(&range, 10, 6));
    assert_true(metric_read(&host.node->metrics.cache_misses) > misses);
    stop(&host);
}

/* The lists begin with different pages, and all come to a slow one. */
static void lists_that_share_a_slow_page_leave_turns_for_other_lists(void **state)
{
    enum { SLOW_KEY = 101 };
    static struct call lists[NODE_FETCHES];
    struct scattered_range ranges[NODE_FETCHES], other;
    struct host host;
    (void)state;
    start_with_scattered_keys(&host);
    int64_t began = host.now;
    submit(&host, &lists[0], NODE_RANGE, scattered_range(&ranges[0], SLOW_KEY, 1), true);
    run_with_slow_fetches(&host, 2 * SECOND);
    for (unsigned i = 1; i < NODE_FETCHES; i++)
        submit(&host, &lists[i], NODE_RANGE, scattered_range(&ranges[i], SLOW_KEY - i, 20), true);

    ask(&host, NODE_RANGE, scattered_range(&other, 200, 100));
    assert_true(host.now - began < SECOND);
    for (unsigned i = 0; i < NODE_FETCHES; i++) assert_false(lists[i].answered);
    for (unsigned i = 0; i < NODE_FETCHES; i++) complete(&host, &lists[i]);
    stop(&host);
}

static void a_write_whose_page_never_comes_times_out_without_effect(void **state)
{
    struct host host;
    struct call call;
    Etcdserverpb__PutRequest put = put_of(0, 1);
    (void)state;
    put.prev_kv = true;
    start(&host);
    evict(&host);
    int64_t revision = mvcc_revision(host.node->store), page_comes = host.now + MINUTE;
    submit(&host, &call, NODE_PUT, &put.base, true);
    run_with_slow_fetches(&host, MINUTE);

    assert_int_equal(complete(&host, &call), API_ERROR_TIMEOUT);
    assert_true(host.now < page_comes);
    while (host.now < page_comes + SECOND) run_once(&host);
    assert_int_equal(mvcc_revision(host.node->store), revision);
    stop(&host);
}

static void a_watcher_catches_up_while_another_waits_for_its_page(void **state)
{
    struct host host;
    struct watcher slow, quick;
    const Etcdserverpb__RangeRequest last = range_of(KEYS - 4, KEYS);
    (void)state;
    start(&host);
    evict(&host);
    ask(&host, NODE_RANGE, &last.base);
    watch(&host, &slow, 0, KEYS, 2);
    run_with_slow_fetches(&host, 2 * SECOND);

    watch(&host, &quick, 0, KEYS, mvcc_revision(host.node->store));
    while (quick.events == 0) run_once(&host);
    assert_int_equal(slow.events, 0);
    while (slow.events < KEYS) run_once(&host);
    node_watch_close(host.node, slow.stream);
    node_watch_close(host.node, quick.stream);
    stop(&host);
}

/* Makes an entry of each of `count` writes, as if other members had proposed them, and expects far fewer waits for
 * the disk than there are entries. Each write needs a page of its own. */
static void expect_pages_together(unsigned count, bool has_missed_lately, bool has_branch_pages)
{
    const int64_t fetch_time = SECOND / 10;
    struct host host;
    struct call calls[KEYS];
    Etcdserverpb__PutRequest puts[KEYS];
    const Etcdserverpb__RangeRequest get = range_of(0, 1);
    start_with_disk(&host, fetch_time);
    evict(&host);
    if (has_missed_lately || has_branch_pages) ask(&host, NODE_RANGE, &get.base);
    if (!has_missed_lately) run_until(&host, host.now + 2 * MINUTE);
    if (!has_branch_pages) evict(&host);

    int64_t began = host.now;
    for (unsigned i = 0; i < count; i++) {
        puts[i] = put_of(KEYS - 1 - i, 0);
        puts[i].value.len = 0;
        puts[i].ignore_value = true;
        submit(&host, &calls[i], NODE_PUT, &puts[i].base, false);
    }
    for (unsigned i = 0; i < count; i++) complete(&host, &calls[i]);
    assert_in_range(host.now - began, 1, 5 * fetch_time);
    stop(&host);
}

static void queued_entries_get_their_pages_together(void **state)
{
    (void)state;
    for (unsigned count = 1; count < KEYS; count += 7)
        for (unsigned cache = 0; cache < 4; cache++) expect_pages_together(count, cache & 1, cache & 2);
}

/* ---- sharing the disk and the cache ---- */

/* Returns how long the compaction of an uncached database takes after `operation` has missed a page. */
static int64_t compaction_time_after(enum node_operation operation, const ProtobufCMessage *message,
                                     int64_t delay)
{
    struct host host;
    Etcdserverpb__CompactionRequest compact = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    start(&host);
    host.node->config.limits.compaction_rows = 16;
    for (unsigned i = 0; i < 3 * KEYS; i++) put_key(&host, i % KEYS, 0);
    evict(&host);
    ask(&host, operation, message);
    run_until(&host, host.now + delay);

    int64_t began = host.now;
    compact.revision = mvcc_revision(host.node->store);
    compact.physical = true;
    evict(&host);
    ask(&host, NODE_COMPACT, &compact.base);
    assert_int_equal(mvcc_compacted_rows(host.node->store), 3 * KEYS);
    int64_t took = host.now - began;
    stop(&host);
    return took;
}

static void a_compaction_slows_down_only_while_clients_wait_for_the_disk(void **state)
{
    const Etcdserverpb__RangeRequest get = range_of(0, 1);
    const Etcdserverpb__HashKVRequest hash = ETCDSERVERPB__HASH_KVREQUEST__INIT;
    (void)state;
    int64_t beside_get = compaction_time_after(NODE_RANGE, &get.base, 0);
    assert_true(beside_get > 4 * compaction_time_after(NODE_RANGE, &get.base, 2 * SECOND));
    assert_true(beside_get > 4 * compaction_time_after(NODE_HASH_KV, &hash.base, 0));
}

static void miss_pages(struct host *host, unsigned times)
{
    const Etcdserverpb__RangeRequest get = range_of(0, 1);
    for (unsigned i = 0; i < times; i++) {
        evict(host);
        ask(host, NODE_RANGE, &get.base);
    }
}

/* A stray miss must not slow down a warm member's writes for long. */
static void a_member_counts_as_cold_for_longer_after_more_misses(void **state)
{
    (void)state;
    for (unsigned times = 1; times <= 256; times *= 2) {
        struct host host;
        start(&host);
        uint64_t before = metric_read(&host.node->metrics.cache_misses);
        int64_t began = host.now;
        miss_pages(&host, times);
        int64_t misses = (int64_t)(metric_read(&host.node->metrics.cache_misses) - before);
        int64_t cold_time = MIN(misses * SECOND, MINUTE), ended = host.now;

        run_until(&host, began + cold_time - SECOND / 2);
        assert_true(node_cache_is_cold(host.node));
        run_until(&host, ended + cold_time);
        assert_false(node_cache_is_cold(host.node));
        stop(&host);
    }
}

/* Returns whether a member counts as cold, and so spends more on each write, after `operation` has missed a page. */
static bool is_cold_after(enum node_operation operation, const ProtobufCMessage *message)
{
    struct host host;
    start(&host);
    for (unsigned i = 0; i < KEYS; i++) put_key(&host, i, 0);
    evict(&host);
    ask(&host, operation, message);
    assert_true(metric_read(&host.node->metrics.cache_misses) > 0);
    bool is_cold = node_cache_is_cold(host.node);
    stop(&host);
    return is_cold;
}

static void a_miss_of_maintenance_does_not_make_a_member_cold(void **state)
{
    const Etcdserverpb__RangeRequest get = range_of(0, 1);
    const Etcdserverpb__HashKVRequest hash = ETCDSERVERPB__HASH_KVREQUEST__INIT;
    Etcdserverpb__CompactionRequest compact = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    (void)state;
    compact.revision = 2 * (int64_t)KEYS;
    compact.physical = true;
    assert_true(is_cold_after(NODE_RANGE, &get.base));
    assert_false(is_cold_after(NODE_HASH_KV, &hash.base));
    assert_false(is_cold_after(NODE_COMPACT, &compact.base));
}

/* Returns whether a member that has just read all its rows notices, a little later, that they have been evicted.
 * Otherwise its thread would wait for the disk, once for each row. */
static bool notices_eviction(bool is_cold)
{
    struct host host;
    const Etcdserverpb__RangeRequest get = range_of(0, 1), list = range_of(0, KEYS);
    start(&host);
    evict(&host);
    if (is_cold) ask(&host, NODE_RANGE, &get.base);

    fs_sim_evict(host.disk, 0);
    host.node->config.limits.residency_time = SECOND;
    node_forget_residency(host.node);
    ask(&host, NODE_RANGE, &list.base);
    fs_sim_evict(host.disk, 1);
    run_until(&host, host.now + 10 * SECOND);
    ask(&host, NODE_RANGE, &get.base);
    bool has_missed = node_clients_read_disk(host.node);
    stop(&host);
    return has_missed;
}

static void a_cold_member_asks_again_sooner_which_pages_are_cached(void **state)
{
    (void)state;
    assert_true(notices_eviction(true));
    assert_false(notices_eviction(false));
}

/* ---- random transactions, with and without a cache ---- */

struct maker {
    struct rng rng;
    struct arena *arena;
    int64_t revision;
    uint64_t next_key; /* a transaction may change each key only once */
    bool is_blind;     /* the writes themselves read no row */
};

#define NEW(maker, type, init)                                                                               \
    ((type *)memcpy(arena_alloc((maker)->arena, sizeof(type)), &(type)init, sizeof(type)))

static bool sometimes(struct maker *maker)
{
    return rng_chance(&maker->rng, 1, 3);
}

static Etcdserverpb__RangeRequest *some_range(struct maker *maker)
{
    Etcdserverpb__RangeRequest *range = arena_alloc(maker->arena, sizeof(*range));
    uint64_t from = rng_below(&maker->rng, KEYS);
    *range = range_of(from, from + rng_below(&maker->rng, KEYS - from + 1));
    range->limit = (int64_t)rng_below(&maker->rng, 4);
    range->count_only = maker->is_blind;
    range->keys_only = sometimes(maker);
    range->sort_order = (unsigned)rng_below(&maker->rng, 3);
    if (sometimes(maker)) range->sort_target = (unsigned)rng_below(&maker->rng, 5);
    if (sometimes(maker)) range->revision = maker->revision - (int64_t)rng_below(&maker->rng, 10);
    if (sometimes(maker)) range->max_mod_revision = maker->revision - (int64_t)rng_below(&maker->rng, 20);
    return range;
}

static Etcdserverpb__PutRequest *some_put(struct maker *maker)
{
    Etcdserverpb__PutRequest *put = arena_alloc(maker->arena, sizeof(*put));
    *put = put_of(maker->next_key++, rng_next(&maker->rng));
    put->prev_kv = !maker->is_blind && sometimes(maker);
    put->ignore_lease = !maker->is_blind && rng_chance(&maker->rng, 1, 8);
    return put;
}

static Etcdserverpb__DeleteRangeRequest *some_delete(struct maker *maker)
{
    Etcdserverpb__DeleteRangeRequest *deletion =
        NEW(maker, Etcdserverpb__DeleteRangeRequest, ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT);
    deletion->key = key_of(maker->next_key++);
    if (sometimes(maker) && maker->next_key + 2 <= KEYS) deletion->range_end = key_of(maker->next_key += 2);
    deletion->prev_kv = !maker->is_blind && sometimes(maker);
    return deletion;
}

static Etcdserverpb__Compare *some_compare(struct maker *maker)
{
    Etcdserverpb__Compare *compare = NEW(maker, Etcdserverpb__Compare, ETCDSERVERPB__COMPARE__INIT);
    compare->key = key_of(rng_below(&maker->rng, KEYS));
    if (sometimes(maker)) compare->range_end = key_of(KEYS);
    compare->target = (unsigned)rng_below(&maker->rng, maker->is_blind ? 3 : 5);
    compare->result = (unsigned)rng_below(&maker->rng, 4);
    compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE;
    compare->value = value_of(rng_next(&maker->rng));
    return compare;
}

static Etcdserverpb__TxnRequest *some_txn(struct maker *maker, bool may_nest);

static Etcdserverpb__RequestOp *some_operation(struct maker *maker, bool may_nest)
{
    Etcdserverpb__RequestOp *operation = NEW(maker, Etcdserverpb__RequestOp, ETCDSERVERPB__REQUEST_OP__INIT);
    uint64_t kind = maker->next_key < KEYS ? rng_below(&maker->rng, may_nest ? 8 : 7) : 0;
    if (kind < 3) {
        operation->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
        operation->request_range = some_range(maker);
    } else if (kind < 6) {
        operation->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        operation->request_put = some_put(maker);
    } else if (kind < 7) {
        operation->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
        operation->request_delete_range = some_delete(maker);
    } else {
        operation->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
        operation->request_txn = some_txn(maker, false);
    }
    return operation;
}

static Etcdserverpb__TxnRequest *some_txn(struct maker *maker, bool may_nest)
{
    enum { MOST = 3 };
    Etcdserverpb__TxnRequest *txn = NEW(maker, Etcdserverpb__TxnRequest, ETCDSERVERPB__TXN_REQUEST__INIT);
    txn->compare = arena_alloc(maker->arena, MOST * sizeof(void *));
    txn->success = arena_alloc(maker->arena, MOST * sizeof(void *));
    txn->failure = arena_alloc(maker->arena, MOST * sizeof(void *));
    for (uint64_t n = rng_below(&maker->rng, MOST); n > 0; n--)
        txn->compare[txn->n_compare++] = some_compare(maker);
    while (txn->n_success < MOST) txn->success[txn->n_success++] = some_operation(maker, may_nest);
    while (txn->n_failure < MOST) txn->failure[txn->n_failure++] = some_operation(maker, may_nest);
    return txn;
}

static void expect_same_events(struct host *cold, struct watcher *watcher, const struct watcher *expected)
{
    while (watcher->events < expected->events) run_once(cold);
    assert_int_equal(watcher->checksum, expected->checksum);
    node_watch_close(cold->node, watcher->stream);
}

static void a_cold_member_answers_like_a_warm_one(void **state)
{
    enum { ROUNDS = 1500 };
    struct host warm, cold;
    struct watcher expected, synced, late;
    struct maker maker = {.arena = arena_new()};
    (void)state;
    rng_init(&maker.rng, 1);
    start(&warm);
    start(&cold);
    int64_t first = mvcc_revision(warm.node->store) + 1;
    watch(&warm, &expected, 4, 10, 0);
    watch(&cold, &synced, 4, 10, 0);

    for (unsigned round = 0; round < ROUNDS; round++) {
        struct call call;
        arena_reset(maker.arena);
        maker.revision = mvcc_revision(warm.node->store);
        maker.next_key = rng_below(&maker.rng, KEYS);
        const Etcdserverpb__TxnRequest *txn = some_txn(&maker, true);
        evict(&cold);
        submit(&cold, &call, NODE_TXN, &txn->base, round % 4 == 0);
        assert_int_equal(complete(&cold, &call), ask(&warm, NODE_TXN, &txn->base));
    }
    assert_true(metric_read(&cold.node->metrics.cache_misses) > ROUNDS);
    assert_true(expected.events > ROUNDS / 10);
    expect_same_events(&cold, &synced, &expected);

    evict(&cold);
    watch(&cold, &late, 4, 10, first);
    expect_same_events(&cold, &late, &expected);
    node_watch_close(warm.node, expected.stream);
    stop(&warm);
    stop(&cold);
    arena_free(maker.arena);
}

/* ---- random writes of all kinds ---- */

struct write {
    enum node_operation operation;
    const void *message;
};

static struct write some_write(struct maker *maker)
{
    maker->next_key = rng_below(&maker->rng, KEYS - 4);
    uint64_t kind = rng_below(&maker->rng, 12);
    if (kind < 6) {
        Etcdserverpb__PutRequest *put = some_put(maker);
        if (!put->ignore_lease && sometimes(maker)) put->lease = LEASE;
        return (struct write){NODE_PUT, put};
    }
    if (kind < 8) return (struct write){NODE_DELETE_RANGE, some_delete(maker)};
    if (kind < 9) {
        Etcdserverpb__LeaseRevokeRequest *revoke =
            NEW(maker, Etcdserverpb__LeaseRevokeRequest, ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT);
        revoke->id = LEASE;
        return (struct write){NODE_LEASE_REVOKE, revoke};
    }
    const Etcdserverpb__TxnRequest *txn = some_txn(maker, true);
    return kv_txn_is_read_only(txn) ? some_write(maker) : (struct write){NODE_TXN, txn};
}

/* It has no clock by which its knowledge of the cache could expire. */
static void an_offline_node_asks_again_after_each_fetch(void **state)
{
    struct host host;
    struct call call;
    const Etcdserverpb__RangeRequest first = range_of(0, 1), other = range_of(20, 21);
    (void)state;
    start(&host);
    evict(&host);
    ask(&host, NODE_RANGE, &first.base);

    host.node->config.is_offline = true;
    uint64_t misses = metric_read(&host.node->metrics.cache_misses);
    submit(&host, &call, NODE_RANGE, &other.base, true);
    while (!call.answered && metric_read(&host.node->metrics.cache_misses) < misses + 2) run_once(&host);
    host.node->config.is_offline = false;
    complete(&host, &call);

    misses = metric_read(&host.node->metrics.cache_misses);
    ask(&host, NODE_RANGE, &first.base);
    assert_true(metric_read(&host.node->metrics.cache_misses) > misses);
    stop(&host);
}

/* ---- watchers that need uncached previous values ---- */

static void compact_all(struct host *host)
{
    Etcdserverpb__CompactionRequest compact = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    compact.revision = mvcc_revision(host->node->store);
    ask(host, NODE_COMPACT, &compact.base);
}

static bool is_compacting(const struct host *host)
{
    return mvcc_compact_finished(host->node->store) < mvcc_compact_revision(host->node->store);
}

static void expect_soon(struct host *host, struct write write, bool is_of_client, int64_t time)
{
    struct call call;
    int64_t began = host->now;
    submit(host, &call, write.operation, write.message, is_of_client);
    complete(host, &call);
    assert_true(host->now - began < time);
}

static void write_under_watchers(uint64_t seed)
{
    enum { ROUNDS = 40, WATCHERS = 3 };
    const int64_t fetch_time = SECOND;
    struct host warm, cold;
    struct watcher expected[WATCHERS], watchers[WATCHERS];
    struct maker maker = {.arena = arena_new(), .is_blind = true};
    rng_init(&maker.rng, seed);
    start(&warm);
    start_with_disk(&cold, fetch_time);
    for (size_t i = 0; i < WATCHERS; i++) {
        uint64_t from = rng_below(&maker.rng, KEYS / 2), to = from + 1 + rng_below(&maker.rng, KEYS / 2);
        watch(&warm, &expected[i], from, to, 0);
        watch(&cold, &watchers[i], from, to, 0);
    }

    for (unsigned round = 0; round < ROUNDS; round++) {
        arena_reset(maker.arena);
        maker.revision = mvcc_revision(warm.node->store);
        struct write write = some_write(&maker);
        if (sometimes(&maker)) evict(&cold);
        expect_soon(&cold, write, sometimes(&maker), fetch_time / 4);
        ask(&warm, write.operation, write.message);
        grant_lease(&cold);
        grant_lease(&warm);
        if (rng_chance(&maker.rng, 1, 8)) {
            compact_all(&cold);
            compact_all(&warm);
        }
        if (sometimes(&maker)) run_until(&cold, cold.now + (int64_t)rng_below(&maker.rng, 3 * SECOND));
    }

    for (size_t i = 0; i < WATCHERS; i++) watch_progress(watchers[i].stream);
    run_until(&cold, cold.now + 4 * MINUTE);
    assert_false(is_compacting(&cold));
    for (size_t i = 0; i < WATCHERS; i++) {
        assert_false(watchers[i].is_compacted);
        assert_int_equal(watchers[i].events_at_progress, expected[i].events);
        expect_same_events(&cold, &watchers[i], &expected[i]);
        node_watch_close(warm.node, expected[i].stream);
    }
    stop(&warm);
    stop(&cold);
    arena_free(maker.arena);
}

static void no_write_waits_for_a_watcher_and_no_compaction_overtakes_it(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 30; seed++) write_under_watchers(seed);
}

/* Overwrites an uncached key under a watcher, whose fetch then takes so long. */
static void leave_behind(struct host *host, struct watcher *watcher, uint64_t key, int64_t fetch_time)
{
    const Etcdserverpb__PutRequest put = put_of(key, 0);
    watch(host, watcher, key, key + 1, 0);
    sim_member_stall_database(host->member, host->now + fetch_time);
    expect_soon(host, (struct write){NODE_PUT, &put}, true, SECOND);
    sim_member_stall_database(host->member, 0);
    assert_int_equal(watcher->events, 0);
}

static void a_watcher_does_not_wait_for_the_previous_values_of_another(void **state)
{
    struct host host;
    struct watcher slow, quick;
    const Etcdserverpb__RangeRequest get = range_of(10, 11);
    (void)state;
    start(&host);
    evict(&host);
    ask(&host, NODE_RANGE, &get.base); /* so that the branch pages are cached */
    leave_behind(&host, &slow, 0, 2 * SECOND);
    leave_behind(&host, &quick, 20, SECOND / 10);

    while (quick.events == 0) run_once(&host);
    run_until(&host, host.now + SECOND / 2);
    assert_int_equal(slow.events, 0);
    while (slow.events == 0) run_once(&host);
    node_watch_close(host.node, slow.stream);
    node_watch_close(host.node, quick.stream);
    stop(&host);
}

static void a_watcher_whose_window_was_full_for_a_moment_is_spared_too(void **state)
{
    struct host host;
    struct watcher watcher;
    (void)state;
    start_with_disk(&host, SECOND);
    watch(&host, &watcher, 0, KEYS, 0);
    watcher.reads_nothing = true;
    for (unsigned i = 0; i < MORE_THAN_A_WINDOW; i++) put_key(&host, 0, 0);
    evict(&host);
    watcher.reads_nothing = false;
    watch_delivered(watcher.stream, watcher.unread);

    put_key(&host, 1, 0);
    compact_all(&host);
    assert_true(watcher.events < MORE_THAN_A_WINDOW);
    while (is_compacting(&host)) run_once(&host);
    assert_int_equal(watcher.events, MORE_THAN_A_WINDOW + 1);
    node_watch_close(host.node, watcher.stream);
    stop(&host);
}

enum { LARGE_KEYS = 1000, LARGE_REVISIONS = 3, SMALL_CACHE_BLOCKS = 768 };

/* A page cache that keeps the blocks that were fetched last. */
struct small_cache {
    struct bolt_residency residency;
    uint64_t blocks[SMALL_CACHE_BLOCKS];
    size_t fetched;
};

static void fetch_into(struct small_cache *cache, struct backend *backend)
{
    struct backend_fetch fetch = {.extents = cache->residency.missed};
    must(backend_fetch(backend, &fetch));
    for (size_t i = 0; i < fetch.extents.count; i++)
        for (uint64_t j = 0; j < fetch.extents.items[i].count; j++)
            cache->blocks[cache->fetched++ % SMALL_CACHE_BLOCKS] = fetch.extents.items[i].first + j;
    cache->residency.missed.count = 0;

    bolt_residency_expire(&cache->residency);
    for (size_t i = 0; i < SMALL_CACHE_BLOCKS; i++)
        bolt_residency_add(&cache->residency, (struct bolt_extent){cache->blocks[i], 1});
}

/* Writes, overwrites and deletes many keys. Each revision needs several times the pages that the small cache holds. */
static void write_large_revisions(struct mvcc_store *store)
{
    static const uint8_t value[5000];
    size_t changes;
    for (unsigned round = 1; round < LARGE_REVISIONS; round++) {
        mvcc_txn_begin(store);
        for (unsigned i = 0; i < LARGE_KEYS; i++) {
            char key[16];
            snprintf(key, sizeof(key), "large/%04u", round == 1 ? i : i * 7 % LARGE_KEYS);
            mvcc_txn_put(store, bytes_from_string(key), bytes_of(value, sizeof(value) - i), 0);
        }
        mvcc_txn_end(store, &changes);
    }
    mvcc_txn_begin(store);
    mvcc_txn_delete(store, &(const struct mvcc_span){.from = BYTES_LITERAL("large/"), .open = true});
    mvcc_txn_end(store, &changes);
}

/* Has a watcher catch up from each large revision, without any wait for the disk. Returns a checksum of their events. */
static uint32_t catch_up(struct node *node, struct small_cache *cache, size_t memory_bytes)
{
    struct watch_hub *hub =
        watch_hub_new(node->store, &(const struct watch_options){.memory_bytes = memory_bytes});
    struct watcher watchers[LARGE_REVISIONS] = {0};
    for (int64_t i = 0; i < LARGE_REVISIONS; i++) {
        const struct watch_create create = {BYTES_LITERAL("large/"), BYTES_LITERAL("large0"),
                                            mvcc_revision(node->store) - i, .prev_kv = true};
        watchers[i].stream = watch_stream_open(hub, &watchers[i], 0);
        watch_create(watchers[i].stream, &create, NULL);
    }

    for (unsigned steps = 0; watch_hub_is_behind(hub); steps++) {
        bool more;
        assert_in_range(steps, 0, 2 * LARGE_KEYS);
        backend_set_residency(node->backend, &cache->residency);
        enum watch_dry_run slice = watch_hub_dry_run(hub, LARGE_KEYS, NODE_FETCHES_IN_A_ROW);
        watch_hub_await(hub, cache);
        must(watch_hub_run(hub, 0, slice == WATCH_NO_SLICE ? 0 : LARGE_KEYS, &more));
        backend_set_residency(node->backend, NULL);
        fetch_into(cache, node->backend);
        watch_hub_fetched(hub, cache);

        for (struct mail *mail = watch_hub_take(hub), *next; mail != NULL; mail = next) {
            next = mail->next;
            on_watch(NULL, (struct watch_message *)mail);
        }
    }

    uint32_t checksum = 0;
    for (size_t i = 0; i < LARGE_REVISIONS; i++) {
        assert_int_equal(watchers[i].events, (i + 1) * LARGE_KEYS);
        checksum = crc32c(checksum, &watchers[i].checksum, sizeof(watchers[i].checksum));
    }
    watch_hub_free(hub);
    bolt_residency_clear(&cache->residency);
    return checksum;
}

static void watchers_get_revisions_that_are_larger_than_the_cache(void **state)
{
    static struct small_cache warm, cold, short_of_memory;
    struct host host;
    (void)state;
    start(&host);
    write_large_revisions(host.node->store);
    uint32_t expected = catch_up(host.node, &warm, 0);
    sim_member_wake(host.member);
    evict(&host);

    assert_int_equal(catch_up(host.node, &cold, 0), expected);
    assert_int_equal(catch_up(host.node, &short_of_memory, 1), expected);
    stop(&host);
}

/* Returns for how long a watcher that has fallen behind holds up a compaction. */
static int64_t compaction_delay(int64_t fetch_time, bool reads_nothing)
{
    struct host host;
    struct watcher watcher;
    start(&host);
    evict(&host);
    leave_behind(&host, &watcher, 0, fetch_time);
    watcher.reads_nothing = reads_nothing;
    for (unsigned i = 0; i < MORE_THAN_A_WINDOW; i++) put_key(&host, 0, 0);
    compact_all(&host);

    int64_t began = host.now;
    while (is_compacting(&host) && host.now < began + HOUR) run_once(&host);
    int64_t delay = host.now - began;
    node_watch_close(host.node, watcher.stream);
    stop(&host);
    return delay;
}

static void a_watcher_holds_up_a_compaction_only_for_a_while(void **state)
{
    (void)state;
    assert_in_range(compaction_delay(MINUTE, false), MINUTE / 2, MINUTE + 5 * SECOND);
    assert_in_range(compaction_delay(HOUR, false), WATCH_SPARED_TIME - SECOND,
                    WATCH_SPARED_TIME + 5 * SECOND);
    assert_in_range(compaction_delay(2 * SECOND, true), WATCH_SPARED_UNREAD_TIME,
                    2 * WATCH_SPARED_UNREAD_TIME);
}

/* ---- the order of a connection's writes ---- */

/* A set of keys has a bit for each key's number. */
static uint32_t set_of(ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    uint32_t set = 0;
    for (unsigned i = 0; i < KEYS; i++)
        if (key_in_range(message_bytes(key_of(i)), message_bytes(key), message_bytes(range_end)))
            set |= 1U << i;
    return set;
}

static uint32_t set_of_txn(const Etcdserverpb__TxnRequest *txn)
{
    uint32_t set = 0;
    for (size_t i = 0; i < txn->n_compare; i++)
        set |= set_of(txn->compare[i]->key, txn->compare[i]->range_end);
    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        const Etcdserverpb__RequestOp *op =
            i < txn->n_success ? txn->success[i] : txn->failure[i - txn->n_success];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE)
            set |= set_of(op->request_range->key, op->request_range->range_end);
        else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            set |= set_of(op->request_put->key, (ProtobufCBinaryData){0});
        else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
            set |= set_of(op->request_delete_range->key, op->request_delete_range->range_end);
        else
            set |= set_of_txn(op->request_txn);
    }
    return set;
}

/* Returns the write's keys. *leased: those that have the lease or that earlier writes give it to. */
static uint32_t set_of_write(struct write write, uint32_t *leased)
{
    const Etcdserverpb__PutRequest *put = write.message;
    const Etcdserverpb__DeleteRangeRequest *deletion = write.message;
    if (write.operation == NODE_LEASE_REVOKE) return *leased;
    if (write.operation == NODE_TXN) return set_of_txn(write.message);
    if (write.operation == NODE_DELETE_RANGE) return set_of(deletion->key, deletion->range_end);

    uint32_t set = set_of(put->key, (ProtobufCBinaryData){0});
    if (put->lease == LEASE) *leased |= set;
    return set;
}

static bool revokes_lease_of(struct write revoke, struct write other)
{
    bool has_lease =
        other.operation == NODE_PUT && ((const Etcdserverpb__PutRequest *)other.message)->lease == LEASE;
    return revoke.operation == NODE_LEASE_REVOKE && (has_lease || other.operation == NODE_LEASE_REVOKE);
}

struct pipelined {
    struct call call;
    struct write write;
    uint32_t keys;
    bool was_proposed_at_once;
};

static bool must_keep_order(const struct pipelined *one, const struct pipelined *other)
{
    if (one->call.request.identity.origin.connection != other->call.request.identity.origin.connection)
        return false;
    return (one->keys & other->keys) != 0 || revokes_lease_of(one->write, other->write) ||
           revokes_lease_of(other->write, one->write);
}

/* Checks the last write against the earlier ones: it passes none that it overlaps, and waits for no other. */
static void check_order(const struct pipelined *writes, size_t last)
{
    const struct node_request *request = &writes[last].call.request;
    bool has_cause = request->node.missed.fetches > 0 || request->error == API_ERROR_CANCELED;
    for (size_t i = 0; i < last; i++) {
        if (!must_keep_order(&writes[i], &writes[last])) continue;
        has_cause |= !writes[i].was_proposed_at_once;
        if (request->was_proposed) assert_true(writes[i].call.request.node.id < request->node.id);
    }
    assert_true(writes[last].was_proposed_at_once || has_cause);
}

static void send_without_waiting(struct host *host, struct maker *maker)
{
    enum { WRITES = 7 };
    static char connections[2];
    struct pipelined writes[WRITES];
    uint32_t leased = 0;
    for (unsigned i = 0; i < KEYS; i++)
        if (lessor_lease_of(host->node->lessor, message_bytes(key_of(i))) == LEASE) leased |= 1U << i;

    uint32_t leased_by[2] = {leased, leased};
    for (size_t i = 0; i < WRITES; i++) {
        struct pipelined *next = &writes[i];
        size_t connection = rng_chance(&maker->rng, 1, 5);
        maker->is_blind = sometimes(maker);
        next->write = some_write(maker);
        next->keys = set_of_write(next->write, &leased_by[connection]);
        host->connection = &connections[connection];
        submit(host, &next->call, next->write.operation, next->write.message, true);
        next->was_proposed_at_once = next->call.request.was_proposed;
        if (next->was_proposed_at_once) set_of_write(next->write, &leased_by[!connection]);
    }

    if (sometimes(maker)) node_cancel(host->node, &writes[rng_below(&maker->rng, WRITES)].call.request);
    for (size_t i = 0; i < WRITES; i++) complete(host, &writes[i].call);
    for (size_t i = 0; i < WRITES; i++) check_order(writes, i);
}

static void a_write_that_waits_for_a_page_is_passed_only_by_writes_that_do_not_concern_it(void **state)
{
    enum { ROUNDS = 600 };
    struct host host;
    struct maker maker = {.arena = arena_new()};
    (void)state;
    rng_init(&maker.rng, 1);
    start_with_disk(&host, SECOND / 50);
    for (unsigned round = 0; round < ROUNDS; round++) {
        arena_reset(maker.arena);
        maker.revision = mvcc_revision(host.node->store);
        grant_lease(&host);
        evict(&host);
        send_without_waiting(&host, &maker);
    }
    stop(&host);
    arena_free(maker.arena);
}

/* ---- writes that are refused ---- */

static void enable_authentication(struct host *host)
{
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    Etcdserverpb__AuthUserAddRequest user = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Etcdserverpb__AuthUserGrantRoleRequest grant = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    Etcdserverpb__AuthEnableRequest enable = ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;
    static char root[] = "root";
    options.no_password = true;
    user.options = &options;
    user.name = grant.user = grant.role = root;
    ask(host, NODE_USER_ADD, &user.base);
    ask(host, NODE_USER_GRANT_ROLE, &grant.base);
    ask(host, NODE_AUTH_ENABLE, &enable.base);
}

static void raise_corrupt_alarm(struct host *host)
{
    Etcdserverpb__AlarmRequest alarm = ETCDSERVERPB__ALARM_REQUEST__INIT;
    alarm.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE;
    alarm.alarm = ETCDSERVERPB__ALARM_TYPE__CORRUPT;
    alarm.memberid = node_member_id(host->node);
    ask(host, NODE_ALARM, &alarm.base);
}

static void allow_fewer_operations(struct host *host)
{
    host->node->config.limits.max_txn_operations = 1;
}

static void allow_fewer_bytes(struct host *host)
{
    host->node->config.limits.max_request_bytes = 0;
}

static void expect_refusal(struct host *host, enum node_operation operation, const ProtobufCMessage *message)
{
    struct call call;
    submit(host, &call, operation, message, true);
    complete(host, &call);
    assert_int_not_equal(call.request.error, API_OK);
}

/* Only a member whose cache is cold looks at the entries that it saves, and each miss keeps it cold for a minute. So
 * the writes come in the middle of that minute, and must not prolong it. */
static void expect_no_reads_after(void (*forbid)(struct host *host), bool forbids_all_writes)
{
    enum { ROUNDS = 200 };
    struct host host;
    struct maker maker = {.arena = arena_new()};
    rng_init(&maker.rng, 1);
    start(&host);
    miss_pages(&host, 100);
    int64_t missed_at = host.now;
    forbid(&host);
    run_until(&host, missed_at + 10 * SECOND);
    evict(&host);

    maker.revision = mvcc_revision(host.node->store);
    for (unsigned round = 0; round < ROUNDS; round++) {
        arena_reset(maker.arena);
        maker.next_key = rng_below(&maker.rng, KEYS - 4);
        if (forbids_all_writes) expect_refusal(&host, NODE_PUT, &some_put(&maker)->base);
        if (forbids_all_writes) expect_refusal(&host, NODE_DELETE_RANGE, &some_delete(&maker)->base);
        const Etcdserverpb__TxnRequest *txn = some_txn(&maker, true);
        if (!kv_txn_is_read_only(txn)) expect_refusal(&host, NODE_TXN, &txn->base);
    }

    assert_true(node_cache_is_cold(host.node));
    run_until(&host, missed_at + MINUTE);
    assert_false(node_cache_is_cold(host.node));
    stop(&host);
    arena_free(maker.arena);
}

/* Otherwise a client without any permission could have the whole database read, while all entries wait. */
static void a_refused_write_reads_no_row(void **state)
{
    (void)state;
    expect_no_reads_after(enable_authentication, true);
    expect_no_reads_after(raise_corrupt_alarm, true);
    expect_no_reads_after(allow_fewer_bytes, true);
    expect_no_reads_after(allow_fewer_operations, false);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_request_waits_for_its_page_alone),
        cmocka_unit_test(many_requests_for_one_slow_page_leave_fetches_for_others),
        cmocka_unit_test(a_get_passes_any_number_of_lists),
        cmocka_unit_test(a_list_that_has_ended_leaves_its_later_pages_unread),
        cmocka_unit_test(lists_that_share_a_slow_page_leave_turns_for_other_lists),
        cmocka_unit_test(a_write_whose_page_never_comes_times_out_without_effect),
        cmocka_unit_test(a_watcher_catches_up_while_another_waits_for_its_page),
        cmocka_unit_test(queued_entries_get_their_pages_together),
        cmocka_unit_test(a_compaction_slows_down_only_while_clients_wait_for_the_disk),
        cmocka_unit_test(a_member_counts_as_cold_for_longer_after_more_misses),
        cmocka_unit_test(a_miss_of_maintenance_does_not_make_a_member_cold),
        cmocka_unit_test(a_cold_member_asks_again_sooner_which_pages_are_cached),
        cmocka_unit_test(an_offline_node_asks_again_after_each_fetch),
        cmocka_unit_test(a_cold_member_answers_like_a_warm_one),
        cmocka_unit_test(no_write_waits_for_a_watcher_and_no_compaction_overtakes_it),
        cmocka_unit_test(a_watcher_does_not_wait_for_the_previous_values_of_another),
        cmocka_unit_test(a_watcher_whose_window_was_full_for_a_moment_is_spared_too),
        cmocka_unit_test(watchers_get_revisions_that_are_larger_than_the_cache),
        cmocka_unit_test(a_watcher_holds_up_a_compaction_only_for_a_while),
        cmocka_unit_test(a_write_that_waits_for_a_page_is_passed_only_by_writes_that_do_not_concern_it),
        cmocka_unit_test(a_refused_write_reads_no_row),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
