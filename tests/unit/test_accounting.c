/* The tables of src/accounting: exact sums in bounded memory, and the heavy ones kept. */
#include "accounting/authors.h"
#include "accounting/kill_target.h"
#include "accounting/ledger.h"
#include "accounting/slow_log.h"
#include "accounting/summary.h"
#include "api/message.h"
#include "base/rng.h"
#include "expect.h"

#include <stdio.h>

#define START (1000 * SECOND)

static const struct common_cost one_call = {{[COST_CALLS] = 1, [COST_BYTES_OUT] = 10}};

static struct bytes text(const char *string)
{
    return bytes_from_string(string);
}

static struct ledger_connection *connect_as(struct ledger *ledger, const char *user, const char *address)
{
    const struct caller_names names = {.user = text(user),
                                       .host = bytes_of(address, strcspn(address, ":")),
                                       .address = text(address)};
    return ledger_connect(ledger, &names, NULL);
}

static void get(struct ledger *ledger, struct ledger_connection *connection, const char *key)
{
    const struct kind kind = kind_of_keys(API_METHOD_RANGE, text(key), BYTES_EMPTY);
    ledger_count(ledger, connection, &kind, &one_call);
}

static Cetcdpb__ClientListResponse *list(struct ledger *ledger, struct arena *arena)
{
    Cetcdpb__ClientListRequest request = CETCDPB__CLIENT_LIST_REQUEST__INIT;
    Cetcdpb__ClientListResponse *response =
        (void *)message_new(&cetcdpb__client_list_response__descriptor, arena);
    request.limit = UINT64_MAX;
    ledger_list(ledger, &request, NULL, arena, response);
    return response;
}

static uint64_t calls_of_kinds(const Cetcdpb__ClientListResponse *response, const char *prefix)
{
    uint64_t calls = 0;
    for (size_t i = 0; i < response->n_requests; i++)
        if (prefix == NULL || strcmp(response->requests[i]->prefix, prefix) == 0)
            calls += response->requests[i]->load->total->calls;
    return calls;
}

static void a_prefix_has_up_to_three_levels_of_what_all_keys_share(void **state)
{
    static const char *const cases[][3] = {
        {"/registry/pods/default/web-0", "", "/registry/pods/default/"},
        {"/registry/example.com/widgets/default/a", "", "/registry/example.com/widgets/"},
        {"/registry/pods/", "/registry/pods0", "/registry/pods/"},
        {"/registry/pods/default/web-0", "/registry/pods0", "/registry/pods/"}, /* the next page of a list */
        {"/registry/a", "/registry/z", "/registry/"},
        {"service/web/1", "", "service/web/"},
        {"user:1234", "", "user:"},
        {"/key17", "", "/key"},
        {"bench-key-000001", "", "bench-key-"},
        {"/:\xb0\xb9.long-name9", "", "/:\xb0\xb9.long-name"},
        {"/", "0", "/"},
        {"a", "z", ""},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct kind kind = kind_of_keys(API_METHOD_RANGE, text(cases[i][0]), text(cases[i][1]));
        assert_int_equal(kind.prefix.size, strlen(cases[i][2]));
    }
    assert_int_equal(kind_of_keys(API_METHOD_RANGE, text("/a/b"), BYTES_LITERAL("\0")).prefix.size, 0);
}

/* The oracle keeps every event. */
static void a_rate_is_that_of_the_last_seconds_also_after_a_merge(void **state)
{
    enum { EVENTS = 200 };
    (void)state;
    for (uint64_t seed = 1; seed <= 50; seed++) {
        struct rng rng;
        struct meter meters[2] = {{0}};
        int64_t times[EVENTS], now = START;
        rng_init(&rng, seed);
        for (size_t i = 0; i < EVENTS; i++) {
            times[i] = now += (int64_t)rng_below(&rng, rng_below(&rng, 20) == 0 ? 6 * SECOND : SECOND / 4);
            meter_add(&meters[rng_below(&rng, 8) == 0], now / SECOND, &one_call);
        }
        meter_merge(&meters[seed % 2], &meters[1 - seed % 2]);
        for (int64_t end = now + 5 * SECOND; now < end; now += SECOND / 3) {
            int64_t since = (now / SECOND - 3) * SECOND;
            double recent = 0;
            for (size_t i = 0; i < EVENTS; i++) recent += times[i] >= since;
            struct load load = meter_load(&meters[seed % 2], now);
            uint64_t expected = (uint64_t)(recent * (double)MINUTE / (double)(now - since));
            assert_int_equal(load.total.of[COST_CALLS], EVENTS);
            assert_in_range(load.per_minute.of[COST_CALLS] + 1, expected, expected + 2);
        }
    }
}

static void among_100000_clients_that_come_and_go_the_heavy_one_is_kept(void **state)
{
    enum { CLIENTS = 100000, EVERY = 100 };
    struct ledger *ledger = ledger_new(1);
    struct arena *arena = arena_new();
    (void)state;
    for (unsigned i = 0; i < CLIENTS; i++) {
        char address[32];
        snprintf(address, sizeof(address), "host%u:1", i % EVERY == 0 ? CLIENTS : i);
        ledger_advance(ledger, START + i * MILLISECOND);
        struct ledger_connection *connection = connect_as(ledger, "", address);
        get(ledger, connection, "/a/b");
        ledger_lease_granted(ledger, connection, i + 1);
        ledger_disconnect(ledger, connection);
    }
    const Cetcdpb__ClientListResponse *response = list(ledger, arena);
    assert_in_range(response->n_clients, 2, LEDGER_ABSENT_MAX + 1);
    assert_int_equal(response->load->total->calls, CLIENTS);
    assert_int_equal(response->load->leases, CLIENTS);
    assert_int_equal(calls_of_kinds(response, "/a/"), CLIENTS);
    assert_string_equal(response->clients[0]->id, "others");
    assert_string_equal(response->clients[1]->caller->address, "host100000");
    assert_int_equal(response->clients[1]->load->total->calls, CLIENTS / EVERY);
    assert_int_equal(response->clients_forgotten + response->n_clients - 1, CLIENTS - CLIENTS / EVERY + 1);
    arena_free(arena);
    ledger_free(ledger);
}

static void among_100000_prefixes_a_heavy_one_that_comes_late_gets_a_row(void **state)
{
    enum { JOBS = 100000 };
    struct ledger *ledger = ledger_new(1);
    struct ledger_connection *connection = connect_as(ledger, "", "a:1");
    struct arena *arena = arena_new();
    uint64_t heavy = 0;
    (void)state;
    for (unsigned i = 0; i < JOBS; i++) {
        char key[64];
        snprintf(key, sizeof(key), "/jobs/%u/state", i);
        ledger_advance(ledger, START + i * MILLISECOND);
        get(ledger, connection, key);
        if (i < JOBS / 2 || i % 10 != 0) continue;
        get(ledger, connection, "/registry/pods/busy/web");
        heavy++;
    }
    const Cetcdpb__ClientListResponse *response = list(ledger, arena);
    assert_true(response->prefixes_merged);
    assert_in_range(response->n_requests, 2, 1030);
    assert_int_equal(calls_of_kinds(response, NULL), JOBS + heavy);
    assert_string_equal(response->requests[0]->prefix, "/jobs/");
    assert_in_range(calls_of_kinds(response, "/registry/pods/busy/"), heavy * 95 / 100, heavy);
    arena_free(arena);
    ledger_disconnect(ledger, connection);
    ledger_free(ledger);
}

static void count_match(void *context, void *owner)
{
    (void)owner;
    ++*(size_t *)context;
}

static size_t matches(struct ledger *ledger, const char *target)
{
    size_t count = 0;
    struct arena *arena = arena_new();
    ledger_match(ledger, target, count_match, &count, arena);
    arena_free(arena);
    return count;
}

static void an_address_is_understood_however_it_is_written(void **state)
{
    static const struct {
        const char *typed, *address;
        bool is_meant;
    } cases[] = {
        {"::1", "[::1]", true},
        {"[::1]", "[::1]", true},
        {"::1", "[::1]:80", false},
        {"[0:0:0:0:0:0:0:1]:80", "[::1]:80", true},
        {"[::1]:80", "[::1]", false},
        {"FE80::0A%eth0", "[fe80::a]", true},
        {"[::1]x", "[::1]", false},
        {"::ffff:10.0.0.7", "10.0.0.7", true},
        {"[::ffff:10.0.0.7]:80", "10.0.0.7:80", true},
        {" 10.0.0.7\r\n", "10.0.0.7", true},
        {"https://10.0.0.7:80/", "10.0.0.7:80", true},
        {"10.0.0.7:", "10.0.0.7", false},
        {"10.0.0.0/8", "10.0.0.0", false},
        {"10.0.0", "10.0.0.0", false},
        {"localhost", "127.0.0.1", true},
        {"localhost:80", "[::1]:80", true},
        {"unix:///run/a", "unix:/run/a", true},
        {"/run/a#2", "unix:/run/a#2", true},
        {"unixs://a:1", "unix:a:1", true},
        {"unix:/\\xff", "unix:/\xff", true},
        {"", "", false},
    };
    struct arena *arena = arena_new();
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const struct kill_target target = kill_target_parse(cases[i].typed, arena);
        if (kill_target_matches(&target, bytes_from_string(cases[i].address)) != cases[i].is_meant)
            fail_msg("%s and %s", cases[i].typed, cases[i].address);
    }
    arena_free(arena);
}

static void the_connections_of_a_client_add_up_over_the_members(void **state)
{
    struct ledger *ledgers[2] = {ledger_new(1), ledger_new(2)};
    struct ledger_connection *connections[] = {connect_as(ledgers[0], "alice", "a:1"),
                                               connect_as(ledgers[1], "alice", "a:2"),
                                               connect_as(ledgers[0], "alice", "a:3"),
                                               connect_as(ledgers[1], "bob\033[2J", "a:4")};
    struct arena *arena = arena_new();
    (void)state;
    for (size_t i = 0; i < 4; i++) get(ledgers[i % 2], connections[i], "/a/b");
    for (size_t i = 0; i < 9997; i++) get(ledgers[1], connections[1], "/a/b");
    Cetcdpb__ClientListResponse *answers[] = {list(ledgers[0], arena), list(ledgers[1], arena)};
    const Cetcdpb__ClientListResponse *sum = summary_of_clients(answers, 2, arena);
    const Cetcdpb__Client *alice = sum->clients[0];
    struct load all = load_of_message(sum->load);
    assert_int_equal(sum->n_clients, 2);
    assert_int_equal(alice->connection_count, 3);
    assert_int_equal(alice->load->total->calls, 10000);
    assert_int_equal(alice->n_requests, 1);
    assert_string_equal(alice->connections[0]->address, "a:2");
    assert_true(summary_stands_out(alice->connections[0], alice, &all));
    assert_false(summary_stands_out(alice->connections[1], alice, &all));
    assert_string_equal(sum->clients[1]->caller->user, "bob\\x1b[2J");
    assert_int_equal(matches(ledgers[0], alice->id), 2);
    assert_int_equal(matches(ledgers[1], "a"), 2);
    assert_int_equal(matches(ledgers[1], "a:4"), 1);
    assert_int_equal(matches(ledgers[1], ""), 0);
    for (size_t i = 0; i < 4; i++) ledger_disconnect(ledgers[i % 2], connections[i]);
    for (size_t i = 0; i < 2; i++) ledger_free(ledgers[i]);
    arena_free(arena);
}

static void answers_without_fields_can_be_added_up(void **state)
{
    struct arena *arena = arena_new();
    /* Two empty clients, one with an empty connection and kind of request; and an empty kind. */
    Cetcdpb__ClientListResponse *answer =
        (void *)message_unpack(&cetcdpb__client_list_response__descriptor,
                               BYTES_LITERAL("\x12\x00\x12\x04\x32\x00\x3a\x00\x1a\x00"), arena, NULL);
    (void)state;
    const Cetcdpb__ClientListResponse *sum = summary_of_clients(&answer, 1, arena);
    assert_int_equal(sum->n_clients, 1);
    assert_string_equal(sum->clients[0]->caller->user, "");
    assert_int_equal(sum->clients[0]->connections[0]->load->total->calls, 0);
    assert_int_equal(sum->clients[0]->requests[0]->load->per_minute->calls, 0);
    arena_free(arena);
}

static Cetcdpb__SlowLogResponse list_slow(const struct slow_log *log, int64_t now, uint64_t seconds,
                                          struct arena *arena)
{
    Cetcdpb__SlowLogRequest request = CETCDPB__SLOW_LOG_REQUEST__INIT;
    Cetcdpb__SlowLogResponse response = CETCDPB__SLOW_LOG_RESPONSE__INIT;
    request.seconds = seconds;
    slow_log_list(log, &request, NULL, now, now, arena, &response);
    return response;
}

static void the_slow_log_keeps_the_cause_among_its_victims_for_15_minutes(void **state)
{
    struct slow_log *log = slow_log_new(1);
    struct arena *arena = arena_new();
    struct caller *caller = caller_new(&(struct caller_names){0});
    struct slow_request request = {.method = API_METHOD_DELETE_RANGE, .caller = caller, .ended = START};
    (void)state;
    request.took = request.node_time = SECOND;
    slow_log_add(log, &request);
    request = (struct slow_request){.method = API_METHOD_PUT, .caller = caller, .ended = START};
    for (request.took = SECOND; request.took < SECOND + 1000; request.took++) slow_log_add(log, &request);
    request.ended = START + MINUTE;
    request.took = 5 * MILLISECOND;
    slow_log_add(log, &request);
    request.took = SLOW_LOG_MIN_DURATION - 1;
    slow_log_add(log, &request);
    Cetcdpb__SlowLogResponse response = list_slow(log, START + MINUTE, 0, arena);
    assert_int_equal(response.n_requests, SLOW_LOG_PER_PERIOD + 1);
    assert_int_equal(response.requests[0]->nanoseconds, SECOND + 999);
    assert_string_equal(response.requests[SLOW_LOG_PER_PERIOD - 1]->method, "DeleteRange");
    assert_int_equal(list_slow(log, START + MINUTE, 30, arena).n_requests, 1);
    assert_int_equal(list_slow(log, START + 15 * MINUTE + SECOND, 0, arena).n_requests, 1);
    request.ended = START + 15 * MINUTE; /* takes the place of the first period */
    request.took = 2 * MILLISECOND;
    slow_log_add(log, &request);
    assert_int_equal(list_slow(log, request.ended, 0, arena).n_requests, 2);
    caller_unref(caller);
    slow_log_free(log);
    arena_free(arena);
}

static void polling_that_has_waited_takes_no_place_of_another_request(void **state)
{
    struct slow_log *log = slow_log_new(1);
    struct arena *arena = arena_new();
    struct caller *other = caller_new(&(struct caller_names){0});
    struct caller *dashboard = caller_new(&(struct caller_names){.agent = text("etcdtop/1")});
    const struct slow_request poll = {.method = API_METHOD_STATUS,
                                      .caller = dashboard,
                                      .ended = START,
                                      .took = 2 * SECOND};
    const struct slow_request put = {.method = API_METHOD_PUT,
                                     .caller = other,
                                     .ended = START,
                                     .took = SECOND};
    (void)state;
    for (size_t i = 0; i < SLOW_LOG_PER_PERIOD; i++) {
        slow_log_add(log, &put);
        slow_log_add(log, &poll);
    }
    assert_string_equal(list_slow(log, START, 0, arena).requests[0]->method, "Put");
    caller_unref(other);
    caller_unref(dashboard);
    slow_log_free(log);
    arena_free(arena);
}

static void the_authors_of_the_latest_revisions_are_known(void **state)
{
    enum { LAST = 3 * AUTHORS_MAX };
    struct authors *authors = authors_new();
    struct arena *arena = arena_new();
    int64_t revisions[] = {2, LAST - 2, LAST - 1, LAST, LAST + 1, LAST + 2, LAST + 3};
    Cetcdpb__AuthorsRequest request = CETCDPB__AUTHORS_REQUEST__INIT;
    Cetcdpb__AuthorsResponse response = CETCDPB__AUTHORS_RESPONSE__INIT;
    (void)state;
    for (int64_t revision = 2; revision <= LAST; revision++)
        authors_add_user(authors, revision, text(revision % 3 == 0 ? "alice" : "bob"));
    authors_add(authors, LAST + 2, NULL);
    request.revisions = revisions;
    request.n_revisions = sizeof(revisions) / sizeof(revisions[0]);
    authors_list(authors, &request, arena, &response);
    assert_int_equal(response.n_authors, 4);
    assert_string_equal(response.authors[0]->caller->user, "bob");
    assert_string_equal(response.authors[1]->caller->user, "bob");
    assert_string_equal(response.authors[2]->caller->user, "alice");
    assert_int_equal(response.authors[3]->revision, LAST + 2);
    assert_true(response.authors[3]->lease_expired);
    authors_free(authors);
    arena_free(arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_prefix_has_up_to_three_levels_of_what_all_keys_share),
        cmocka_unit_test(a_rate_is_that_of_the_last_seconds_also_after_a_merge),
        cmocka_unit_test(among_100000_clients_that_come_and_go_the_heavy_one_is_kept),
        cmocka_unit_test(among_100000_prefixes_a_heavy_one_that_comes_late_gets_a_row),
        cmocka_unit_test(an_address_is_understood_however_it_is_written),
        cmocka_unit_test(the_connections_of_a_client_add_up_over_the_members),
        cmocka_unit_test(answers_without_fields_can_be_added_up),
        cmocka_unit_test(the_slow_log_keeps_the_cause_among_its_victims_for_15_minutes),
        cmocka_unit_test(polling_that_has_waited_takes_no_place_of_another_request),
        cmocka_unit_test(the_authors_of_the_latest_revisions_are_known),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
