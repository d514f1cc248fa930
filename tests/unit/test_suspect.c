/* Whom a flood is blamed on, and the rule that is offered. */
#include "accounting/ledger.h"
#include "accounting/summary.h"
#include "base/array.h"
#include "base/duration.h"
#include "expect.h"
#include "tools/triage/remedy.h"

enum { WRITERS_MAX = 4 };

struct writer {
    const char *user, *host, *agent, *key;
    uint64_t rate; /* puts per second */
};

static const struct {
    const char *rule;
    struct writer writers[WRITERS_MAX];
} floods[] = {
    {"throttle user:ann prefix:/a/ --requests=100 --method=Put", {{"ann", "10.0.0.1", "", "/a/k", 5000}}},
    {"throttle user:ann address:10.0.0.1 prefix:/a/ --requests=100 --method=Put",
     {{"ann", "10.0.0.1", "", "/a/k", 5000}, {"ann", "10.0.0.2", "", "/a/k", 5}}},
    {"throttle user:ann prefix:/a/ --requests=100 --method=Put",
     {{"ann", "10.0.0.1", "", "/a/1/k", 900},
      {"ann", "10.0.0.2", "", "/a/2/k", 900},
      {"ann", "10.0.0.3", "", "/a/3/k", 900}}},
    /* nobody stands out, or the load is small */
    {"",
     {{"", "10.0.0.1", "", "/a/k", 900},
      {"", "10.0.0.2", "", "/b/k", 900},
      {"", "10.0.0.3", "", "/c/k", 900}}},
    {"", {{"", "10.0.0.1", "", "/a/k", 5}}},
    /* an API server, whose users cannot be told apart by small calls */
    {"",
     {{"", "10.0.0.1", "", "/registry/events/a/k", 3100},
      {"", "10.0.0.1", "", "/registry/events/b/k", 3100},
      {"", "10.0.0.1", "", "/registry/pods/a/k", 2000}}},
    {"",
     {{"", "10.0.0.1", "", "/registry/events/a/k", 3000}, {"", "10.0.0.1", "", "/registry/pods/a/k", 3000}}},
    {"", {{"", "10.0.0.1", "", "/registry/leases/a/k", 3000}}},
    /* its neighbour, which no target tells from it */
    {"", {{"", "10.0.0.1", "", "/registry/pods/a/k", 3}, {"", "10.0.0.1", "job", "17", 3000}}},
    /* a proxy */
    {"", {{"", "10.0.0.1", "etcd/1", "/a/k", 3000}, {"", "10.0.0.1", "etcd/1", "/b/k", 1000}}},
    {"", {{"", "10.0.0.1", "etcd/1", "/a/k", 3000}, {"", "10.0.0.1", "etcd/1", "/b/k", 3000}}},
    /* texts that shells would read differently */
    {"throttle address:10.0.0.1 --requests=100 --method=Put",
     {{"a\n", "10.0.0.1", "", "/' ; del a ; /k", 5000}}},
};

/* `methods` has one for each writer. NULL: they all put. */
static Cetcdpb__ClientListResponse *list_of(const struct writer *writers, const enum api_method_id *methods,
                                            struct arena *arena)
{
    struct ledger *ledger = ledger_new(1);
    struct ledger_connection *connections[WRITERS_MAX];
    size_t count = 0;
    ledger_advance(ledger, 1000 * SECOND);
    for (const struct writer *writer = writers; writer->key != NULL; writer++, count++) {
        const struct caller_names names = {.user = bytes_from_string(writer->user),
                                           .agent = bytes_from_string(writer->agent),
                                           .host = bytes_from_string(writer->host)};
        enum api_method_id method = methods != NULL ? methods[count] : API_METHOD_PUT;
        const struct kind kind = kind_of_keys(method, bytes_from_string(writer->key), BYTES_EMPTY);
        uint64_t calls = writer->rate * (METER_SECONDS - 1);
        connections[count] = ledger_connect(ledger, &names, NULL);
        ledger_count(ledger, connections[count], &kind,
                     &(struct common_cost){{[COST_CALLS] = calls, [COST_WRITES] = calls}});
    }

    Cetcdpb__ClientListRequest request = CETCDPB__CLIENT_LIST_REQUEST__INIT;
    Cetcdpb__ClientListResponse response = CETCDPB__CLIENT_LIST_RESPONSE__INIT, *answer = &response;
    ledger_list(ledger, &request, NULL, arena, answer);
    while (count > 0) ledger_disconnect(ledger, connections[--count]);
    ledger_free(ledger);
    return summary_of_clients(&answer, 1, arena);
}

static void a_flood_gets_the_narrowest_rule_or_none(void **state)
{
    struct arena *arena = arena_new();
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(floods); i++) {
        const Cetcdpb__ClientListResponse *list = list_of(floods[i].writers, NULL, arena);
        const struct suspect suspect = suspect_find(list, MEASURE_CALLS, 0, arena);
        const struct remedy remedy =
            suspect.client == NULL ? (struct remedy){0} : remedy_for(list, suspect, MEASURE_CALLS, 0, arena);
        bool is_offered = remedy.rule != NULL && remedy.bystander == NULL;
        assert_string_equal(is_offered ? remedy_text(remedy.rule, arena) : "", floods[i].rule);
    }
    arena_free(arena);
}

static void reads_and_streamed_lists_get_one_rule(void **state)
{
    static const struct {
        uint64_t reads, streams;
        const char *method;
    } mixes[] = {{5000, 1, "Range"}, {1, 5000, "RangeStream"}, {3000, 2000, "Range"}, {2000, 3000, "Range"}};
    struct arena *arena = arena_new();
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(mixes); i++) {
        const struct writer reader[] = {{"ann", "10.0.0.1", "", "/a/k", mixes[i].reads},
                                        {"ann", "10.0.0.1", "", "/a/k", mixes[i].streams},
                                        {0}};
        const enum api_method_id methods[] = {API_METHOD_RANGE, API_METHOD_RANGE_STREAM};
        const Cetcdpb__ClientListResponse *list = list_of(reader, methods, arena);
        const struct suspect suspect = suspect_find(list, MEASURE_CALLS, 0, arena);
        assert_string_equal(remedy_for(list, suspect, MEASURE_CALLS, 0, arena).rule->method, mixes[i].method);
    }
    arena_free(arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_flood_gets_the_narrowest_rule_or_none),
                                       cmocka_unit_test(reads_and_streamed_lists_get_one_rule)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
