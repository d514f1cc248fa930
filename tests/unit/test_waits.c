/* Where the time goes: what the tools make of metrics and accounts, and the queues of locks. */
#include "accounting/ledger.h"
#include "accounting/locks.h"
#include "accounting/summary.h"
#include "accounting/waits.h"
#include "api/message.h"
#include "base/duration.h"
#include "base/rng.h"
#include "expect.h"
#include "tools/triage/collect/scrape.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define BEGUN(method, count) "grpc_server_started_total{grpc_method=\"" method "\"} " #count "\n"
#define ENDED(method, count)                                                                                 \
    "grpc_server_handled_total{grpc_code=\"OK\",grpc_method=\"" method "\"} " #count "\n"
#define SYNCS(time, count)                                                                                   \
    "etcd_disk_wal_fsync_duration_seconds_sum " #time "\netcd_disk_wal_fsync_duration_seconds_count " #count \
    "\n"
#define LEADER "etcd_server_has_leader 1\n"

static struct wait_sample sample_of(const char *page)
{
    struct scrape scrape;
    scrape_read(&scrape, bytes_from_string(page), 0);
    return scrape.waits;
}

static struct waits between(const char *before, const char *after, double own_reads)
{
    const struct wait_sample first = sample_of(before), second = sample_of(after);
    return waits_between(&first, &second, 2 * SECOND, own_reads);
}

static void our_members_tell_their_waits(void **state)
{
    (void)state;
    struct waits waits = between(WAIT_CALLS_METRIC " 10\n" WAIT_METRIC "{for=\"log\"} 1\n" SYNCS(0, 0),
                                 WAIT_CALLS_METRIC " 30\n" WAIT_METRIC "{for=\"log\"} 4\n" WAIT_METRIC
                                                   "{for=\"lock\"} 1000\n" SYNCS(9, 1),
                                 0);
    assert_int_equal(waits.source, WAITS_MEASURED);
    assert_float_equal(waits.calls, 10, 0);
    assert_float_equal(waits.of[WAIT_LOCK], 500, 0);
    assert_float_equal(waits_service_time(&waits), 1.5, 0);
    assert_int_equal(waits_largest(&waits), WAIT_LOG);
}

static void the_waits_of_etcd_are_estimated(void **state)
{
#define STUCK BEGUN("Put", 30) ENDED("Put", 10)
    static const struct {
        const char *before, *after;
        enum wait largest;
        double waiting;
    } cases[] = {
        {LEADER SYNCS(0, 0), LEADER SYNCS(1, 10) BEGUN("Put", 40) ENDED("Put", 40), WAIT_LOG, 2},
        {LEADER SYNCS(0, 0),
         LEADER SYNCS(0, 0) BEGUN("Range", 22)
             ENDED("Range", 22) "etcd_network_peer_round_trip_time_seconds_sum 0.3\n"
                                "etcd_network_peer_round_trip_time_seconds_count 2\n",
         WAIT_QUORUM, 1.5},
        {SYNCS(1, 5) STUCK, SYNCS(1, 5) STUCK, WAIT_QUORUM, 20},
        {LEADER SYNCS(1, 5) STUCK "etcd_server_proposals_pending 20\n",
         LEADER SYNCS(1, 5) STUCK "etcd_server_proposals_pending 20\n", WAIT_LOG, 20},
        {LEADER SYNCS(1, 5) STUCK, LEADER SYNCS(1, 5) STUCK "etcd_disk_defrag_inflight 1\n", WAIT_APPLY, 20},
        {LEADER SYNCS(1, 5) STUCK,
         LEADER SYNCS(1, 6) STUCK "process_cpu_seconds_total 4\ngo_sched_gomaxprocs_threads 2\n",
         WAIT_PROCESSOR, 20},
        {LEADER SYNCS(1, 5) STUCK, LEADER SYNCS(1, 6) STUCK, WAIT_OTHER, 20},
        /* The tool's own reads, and calls that only one page has caught. */
        {SYNCS(1, 5) BEGUN("Range", 1), SYNCS(1, 5) BEGUN("Range", 3) ENDED("Range", 2), WAITS, 0},
        {LEADER SYNCS(1, 5), LEADER SYNCS(1, 5) BEGUN("Put", 30), WAITS, 0},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct waits waits = between(cases[i].before, cases[i].after, 2);
        assert_int_equal(waits.source, WAITS_ESTIMATED);
        assert_int_equal(waits_largest(&waits), cases[i].largest);
        assert_float_equal(waits_service_time(&waits), cases[i].waiting, 1e-6);
    }
    struct waits waits = between(SYNCS(0, 0) BEGUN("Lock", 9) ENDED("Lock", 2) BEGUN("Snapshot", 1),
                                 SYNCS(0, 0) BEGUN("Lock", 9) ENDED("Lock", 2) BEGUN("Snapshot", 1), 0);
    assert_float_equal(waits.of[WAIT_LOCK], 7, 0);
    assert_float_equal(waits.of[WAIT_READER], 1, 0);
}

static void a_restart_or_a_foreign_page_tells_nothing(void **state)
{
    (void)state;
    assert_int_equal(between("up 1\n", "up 1\n", 0).source, WAITS_UNKNOWN);
    assert_int_equal(between(SYNCS(9, 9) "process_start_time_seconds 100\n",
                             SYNCS(1, 1) "process_start_time_seconds 200\n", 0)
                         .source,
                     WAITS_UNKNOWN);
}

static void any_numbers_give_finite_waits(void **state)
{
    static const double values[] = {0, 1, -1, 7, 1e-3, 1e17, -1e17, 1e300, INFINITY, NAN};
    static const char *const lines[] = {SYNCS(0, 0),
                                        "etcd_disk_wal_fsync_duration_seconds_count 0",
                                        BEGUN("Put", 0),
                                        ENDED("Put", 0),
                                        ENDED("Range", 0),
                                        "etcd_network_peer_round_trip_time_seconds_count 0",
                                        WAIT_CALLS_METRIC,
                                        WAIT_METRIC "{for=\"log\"}",
                                        "etcd_network_peer_round_trip_time_seconds_sum 0",
                                        ""};
    struct rng rng;
    rng_init(&rng, 1);
    (void)state;
    for (int round = 0; round < 5000; round++) {
        struct wait_sample samples[2] = {0};
        for (int i = 0; i < 20; i++)
            wait_sample_add_metric(&samples[i % 2],
                                   bytes_from_string(
                                       lines[rng_below(&rng, sizeof(lines) / sizeof(lines[0]))]),
                                   values[rng_below(&rng, sizeof(values) / sizeof(values[0]))]);
        struct waits waits = waits_between(&samples[0], &samples[1], SECOND, 1);
        for (enum wait wait = 0; wait < WAITS; wait++)
            assert_true(isfinite(waits.of[wait]) && waits.of[wait] >= 0);
    }
}

static struct ledger_connection *call_as(struct ledger *ledger, const char *agent, enum api_method_id method,
                                         uint64_t calls)
{
    struct ledger_connection *connection =
        ledger_connect(ledger, &(struct caller_names){.agent = bytes_from_string(agent)}, NULL);
    ledger_count(ledger, connection, &(struct kind){.method = method},
                 &(struct common_cost){{[COST_CALLS] = calls}});
    return connection;
}

static Cetcdpb__ClientListResponse *sum_of(struct ledger *ledger, uint64_t limit, struct arena *arena)
{
    Cetcdpb__ClientListRequest request = CETCDPB__CLIENT_LIST_REQUEST__INIT;
    Cetcdpb__ClientListResponse *list =
        (void *)message_new(&cetcdpb__client_list_response__descriptor, arena);
    request.limit = limit;
    ledger_list(ledger, &request, NULL, arena, list);
    return summary_of_clients(&list, 1, arena);
}

static void a_client_that_compacts_is_named_among_busier_ones(void **state)
{
    enum { BUSY = 40 };
    struct ledger *ledger = ledger_new(1);
    struct arena *arena = arena_new();
    struct ledger_connection *connections[BUSY + 2];
    (void)state;
    ledger_advance(ledger, 100 * SECOND);
    for (int i = 0; i < BUSY; i++)
        connections[i] = call_as(ledger, arena_printf(arena, "busy%d", i), API_METHOD_RANGE, 1000);
    ledger_charge(connections[BUSY] = call_as(ledger, "job", API_METHOD_COMPACT, 3), COST_COMPACTIONS, 3);
    ledger_charge(connections[BUSY + 1] = call_as(ledger, "etcdtop/1", API_METHOD_RANGE, 1),
                  COST_ADMISSION_TIME, SECOND);
    const Cetcdpb__ClientListResponse *sum = sum_of(ledger, 4, arena);
    struct wait_user user = waits_heaviest(sum, MEASURE_COMPACTIONS);
    assert_string_equal(user.client->caller->agent, "job");
    assert_string_equal(user.kind->method, "Compact");
    assert_float_equal(user.amount, 1, 1e-6);
    assert_float_equal(user.share, 1, 0);
    assert_null(waits_top_client(sum, WAIT_ADMISSION).client);
    assert_null(waits_top_client(NULL, WAIT_LOG).client);
    for (int i = 0; i < BUSY + 2; i++) ledger_disconnect(ledger, connections[i]);
    ledger_free(ledger);
    arena_free(arena);
}

static void the_heaviest_kind_is_what_a_client_does_and_not_what_it_was_granted(void **state)
{
    struct ledger *ledger = ledger_new(1);
    struct arena *arena = arena_new();
    (void)state;
    struct ledger_connection *connection = call_as(ledger, "worker", API_METHOD_LEASE_GRANT, 30);
    for (int64_t id = 1; id <= 30; id++) ledger_lease_granted(ledger, connection, id);
    ledger_advance(ledger, 100 * SECOND);
    ledger_count(ledger, connection, &(struct kind){.method = API_METHOD_PUT},
                 &(struct common_cost){{[COST_CALLS] = 9}});
    assert_string_equal(sum_of(ledger, 0, arena)->clients[0]->requests[0]->method, "Put");
    ledger_disconnect(ledger, connection);
    ledger_free(ledger);
    arena_free(arena);
}

static void a_key_of_a_lock_ends_with_its_lease(void **state)
{
    (void)state;
    assert_true(locks_key_matches_lease(BYTES_LITERAL("/jobs/a/1f"), 31));
    assert_true(locks_key_matches_lease(BYTES_LITERAL("/-8000000000000000"), INT64_MIN));
    assert_true(locks_key_matches_lease(BYTES_LITERAL("/jobs/a/31"), 31));
    assert_true(locks_key_matches_lease(BYTES_LITERAL("/jobs/a/000000000000001f"), 31));
    assert_false(locks_key_matches_lease(BYTES_LITERAL("/jobs/a/131"), 31));
    assert_false(locks_key_matches_lease(BYTES_LITERAL("/jobs/a/11f"), 31));
    assert_false(locks_key_matches_lease(BYTES_LITERAL("1f"), 31));
    assert_false(locks_key_matches_lease(BYTES_LITERAL("/jobs/0"), 0));
}

/* Leases with even ids are of this member's client. */
static void the_queue_of_a_lock_agrees_with_a_model(void **state)
{
    enum { LEASES = 6 };
    struct caller *caller = caller_new(&(struct caller_names){.agent = BYTES_LITERAL("own")});
    struct locks locks = {0};
    struct rng rng;
    rng_init(&rng, 2);
    int64_t created[LEASES + 1] = {0}, holder = 0, held_since = 0;
    (void)state;
    for (int64_t step = 1; step < 3000; step++) {
        struct arena *arena = arena_new();
        int64_t lease = 1 + (int64_t)rng_below(&rng, LEASES), oldest = 0;
        struct bytes key = bytes_from_string(arena_printf(arena, "/job/%d", (int)lease));
        created[lease] = created[lease] == 0 ? step : 0;
        if (created[lease] != 0)
            locks_add(&locks, key, lease, lease % 2 == 0 ? caller : NULL, step * SECOND);
        else
            locks_remove(&locks, key, step * SECOND);
        size_t count = 0, own = 0;
        for (int64_t i = 1; i <= LEASES; i++) {
            if (created[i] == 0) continue;
            count++;
            own += i % 2 == 0;
            if (oldest == 0 || created[i] < created[oldest]) oldest = i;
        }
        if (oldest != holder) held_since = step;
        holder = oldest;
        Cetcdpb__ClientListResponse list = CETCDPB__CLIENT_LIST_RESPONSE__INIT;
        locks_list(&locks, step * SECOND, arena, &list);
        assert_int_equal(list.n_locks, count > 1);
        assert_int_equal(locks.own_waiters, own - (holder != 0 && holder % 2 == 0));
        if (count > 1) {
            assert_string_equal(list.locks[0]->name, "/job");
            assert_int_equal(list.locks[0]->waiters, count - 1);
            assert_int_equal(list.locks[0]->lease, holder);
            assert_int_equal(list.locks[0]->holder != NULL, holder % 2 == 0);
            assert_int_equal(list.locks[0]->held_milliseconds, (step - held_since) * 1000);
        }
        arena_free(arena);
    }
    locks_clear(&locks);
    caller_unref(caller);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(our_members_tell_their_waits),
        cmocka_unit_test(the_waits_of_etcd_are_estimated),
        cmocka_unit_test(a_restart_or_a_foreign_page_tells_nothing),
        cmocka_unit_test(any_numbers_give_finite_waits),
        cmocka_unit_test(a_client_that_compacts_is_named_among_busier_ones),
        cmocka_unit_test(the_heaviest_kind_is_what_a_client_does_and_not_what_it_was_granted),
        cmocka_unit_test(a_key_of_a_lock_ends_with_its_lease),
        cmocka_unit_test(the_queue_of_a_lock_agrees_with_a_model),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
