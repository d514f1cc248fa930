/* The parts of the proxy and the tracer that need no network: key prefixes, cached reads and trace
 * contexts. */
#include "api/message.h"
#include "server/proxy/keyspace.h"
#include "server/proxy/read_cache.h"
#include "server/tracing/tracer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define KEY(text) message_binary(BYTES_LITERAL(text))

static void expect_key(ProtobufCBinaryData key, const char *text)
{
    assert_int_equal(key.len, strlen(text));
    assert_memory_equal(key.data, text, key.len);
}

static void a_namespace_reaches_into_nested_transactions(void **state)
{
    (void)state;
    struct arena *arena = arena_new();
    Etcdserverpb__DeleteRangeRequest deletion = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    Etcdserverpb__RequestOp inner_op = ETCDSERVERPB__REQUEST_OP__INIT, *inner_ops[] = {&inner_op};
    Etcdserverpb__RequestOp outer_op = ETCDSERVERPB__REQUEST_OP__INIT, *outer_ops[] = {&outer_op};
    Etcdserverpb__TxnRequest inner = ETCDSERVERPB__TXN_REQUEST__INIT, outer = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares[] = {&compare};
    deletion.key = KEY("a");
    deletion.range_end = message_binary(BYTES_LITERAL("\0")); /* all keys from "a" on */
    inner_op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    inner_op.request_delete_range = &deletion;
    inner.failure = inner_ops;
    inner.n_failure = 1;
    outer_op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    outer_op.request_txn = &inner;
    outer.success = outer_ops;
    outer.n_success = 1;
    compare.key = KEY("c");
    outer.compare = compares;
    outer.n_compare = 1;
    keyspace_add_prefix(BYTES_LITERAL("ns/"), &outer.base, arena);
    expect_key(compare.key, "ns/c");
    expect_key(deletion.key, "ns/a");
    expect_key(deletion.range_end, "ns0"); /* the end of the prefix */
    arena_free(arena);
}

/* An encoded response with this revision. It is a RangeResponse, but only the header matters. */
static struct buf response_at(int64_t revision)
{
    struct buf packed = {0};
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__RangeResponse response = ETCDSERVERPB__RANGE_RESPONSE__INIT;
    header.revision = revision;
    response.header = &header;
    message_pack(&packed, &response.base);
    return packed;
}

static void keep(struct read_cache *cache, const Etcdserverpb__RangeRequest *request, int64_t revision)
{
    struct buf response = response_at(revision);
    read_cache_keep(cache, request, buf_bytes(&response), 0);
    buf_deinit(&response);
}

/* The revision of the cached response; 0: none is cached; -1: compacted. */
static int64_t cached(struct read_cache *cache, const Etcdserverpb__RangeRequest *request)
{
    bool compacted;
    struct blob *response = read_cache_find(cache, request, 0, &compacted);
    int64_t revision = response == NULL ? 0 : read_cache_revision(blob_bytes(response));
    blob_unref(response);
    return compacted ? -1 : revision;
}

static void a_write_removes_what_it_changes_and_keeps_older_responses_out(void **state)
{
    (void)state;
    struct read_cache *cache = read_cache_new();
    Etcdserverpb__RangeRequest one = ETCDSERVERPB__RANGE_REQUEST__INIT, range = one, other = one, old = one;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    one.key = put.key = KEY("b");
    range.key = KEY("a");
    range.range_end = KEY("c");
    other.key = KEY("x");
    old.key = KEY("b");
    old.revision = 3;
    keep(cache, &one, 10);
    keep(cache, &range, 10);
    keep(cache, &other, 10);
    keep(cache, &old, 10);
    one.serializable = 1; /* a serializable read may use the response to a linearizable one */
    assert_int_equal(cached(cache, &one), 10);
    read_cache_on_write(cache, &put.base);
    assert_int_equal(cached(cache, &one), 0);
    assert_int_equal(cached(cache, &range), 0);
    assert_int_equal(cached(cache, &other), 10);
    assert_int_equal(cached(cache, &old), 10);
    struct buf written = response_at(12);
    read_cache_on_written(cache, buf_bytes(&written));
    buf_deinit(&written);
    keep(cache, &one, 11); /* this response is older than the write */
    assert_int_equal(cached(cache, &one), 0);
    keep(cache, &one, 12);
    assert_int_equal(cached(cache, &one), 12);
    read_cache_on_compacted(cache, 5);
    assert_int_equal(cached(cache, &old), -1);
    read_cache_clear(cache);
    assert_int_equal(cached(cache, &other), 0);
    read_cache_free(cache);
}

static void the_cache_has_a_limit(void **state)
{
    (void)state;
    struct read_cache *cache = read_cache_new();
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = KEY("k");
    for (int64_t revision = 1; revision <= READ_CACHE_ENTRIES_MAX + 1; revision++) {
        request.revision = revision;
        keep(cache, &request, revision);
    }
    assert_int_equal(metric_gauge_read(&read_cache_metrics(cache)->entries), READ_CACHE_ENTRIES_MAX);
    assert_int_equal(cached(cache, &request), request.revision);
    request.revision = 1; /* this entry was the least recently used */
    assert_int_equal(cached(cache, &request), 0);
    read_cache_free(cache);
}

static void requests_count_against_the_limit(void **state)
{
    (void)state;
    static uint8_t key[READ_CACHE_BYTES_MAX / 16];
    struct read_cache *cache = read_cache_new();
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = message_binary(bytes_of(key, sizeof(key)));
    for (request.limit = 0; request.limit < 16; request.limit++) keep(cache, &request, 1);
    assert_in_range(metric_gauge_read(&read_cache_metrics(cache)->entries), 1, 15);
    read_cache_free(cache);
}

static void entries_expire_even_if_they_are_used(void **state)
{
    (void)state;
    struct read_cache *cache = read_cache_new();
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    bool compacted;
    keep(cache, &request, 1);
    struct blob *response = read_cache_find(cache, &request, READ_CACHE_LIFETIME - 1, &compacted);
    assert_non_null(response);
    blob_unref(response);
    assert_null(read_cache_find(cache, &request, READ_CACHE_LIFETIME, &compacted));
    read_cache_free(cache);
}

static void trace_contexts_are_read_as_w3c_has_them(void **state)
{
    (void)state;
#define TRACE "0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331"
    static const struct {
        const char *text;
        bool is_valid, is_sampled;
    } rows[] = {
        {"00-" TRACE "-01", true, true},
        {"00-" TRACE "-00", true, false},
        {"00-" TRACE "-03", true, true},
        {"cc-" TRACE "-01-what-later-versions-add", true, true},
        {"00-" TRACE "-01-more", false, false},
        {"ff-" TRACE "-01", false, false},
        {"00-" TRACE "-0", false, false},
        {"00-" TRACE "_01", false, false},
        {"00-0AF7651916CD43DD8448EB211C80319C-b7ad6b7169203331-01", false, false},
        {"00-00000000000000000000000000000000-b7ad6b7169203331-01", false, false},
        {"00-0af7651916cd43dd8448eb211c80319c-0000000000000000-01", false, false},
        {"", false, false},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct trace_context context = {0};
        assert_int_equal(trace_context_parse(bytes_from_string(rows[i].text), &context), rows[i].is_valid);
        if (!rows[i].is_valid) continue;
        assert_int_equal(context.is_sampled, rows[i].is_sampled);
        assert_int_equal(context.trace[0], 0x0a);
        assert_int_equal(context.parent[7], 0x31);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_namespace_reaches_into_nested_transactions),
        cmocka_unit_test(a_write_removes_what_it_changes_and_keeps_older_responses_out),
        cmocka_unit_test(the_cache_has_a_limit),
        cmocka_unit_test(requests_count_against_the_limit),
        cmocka_unit_test(entries_expire_even_if_they_are_used),
        cmocka_unit_test(trace_contexts_are_read_as_w3c_has_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
