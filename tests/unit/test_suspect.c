/* Whom a flood is blamed on. */
#include "accounting/ledger.h"
#include "accounting/summary.h"
#include "base/array.h"
#include "base/duration.h"
#include "expect.h"
#include "tools/triage/suspect.h"

enum { WRITERS_MAX = 4 };

struct writer {
    const char *user, *host, *agent, *key;
    uint64_t rate; /* puts per second */
};

static const struct {
    const char *name;
    struct writer writers[WRITERS_MAX];
} floods[] = {
    {"ann at 10.0.0.1", {{"ann", "10.0.0.1", "", "/a/k", 5000}, {"ann", "10.0.0.2", "", "/a/k", 5}}},
    {"a group of 3: ann",
     {{"ann", "10.0.0.1", "", "/a/1/k", 900},
      {"ann", "10.0.0.2", "", "/a/2/k", 900},
      {"ann", "10.0.0.3", "", "/a/3/k", 900}}},
    /* nobody stands out */
    {"",
     {{"", "10.0.0.1", "", "/a/k", 900},
      {"", "10.0.0.2", "", "/b/k", 900},
      {"", "10.0.0.3", "", "/c/k", 900}}},
    /* API servers are one group, whatever keys they use */
    {"a group of 3",
     {{"", "10.0.0.1", "", "/registry/events/a/k", 900},
      {"", "10.0.0.2", "", "/registry/pods/b/k", 900},
      {"", "10.0.0.3", "", "/registry/leases/a/k", 900}}},
    /* the neighbor of an API server */
    {"10.0.0.1 (job)", {{"", "10.0.0.1", "", "/registry/pods/a/k", 3}, {"", "10.0.0.1", "job", "17", 3000}}},
};

static Cetcdpb__ClientListResponse *list_of(const struct writer *writers, struct arena *arena)
{
    struct ledger *ledger = ledger_new(1);
    struct ledger_connection *connections[WRITERS_MAX];
    size_t count = 0;
    ledger_advance(ledger, 1000 * SECOND);
    for (const struct writer *writer = writers; writer->key != NULL; writer++, count++) {
        const struct caller_names names = {.user = bytes_from_string(writer->user),
                                           .agent = bytes_from_string(writer->agent),
                                           .host = bytes_from_string(writer->host)};
        const struct kind kind = kind_of_keys(API_METHOD_PUT, bytes_from_string(writer->key), BYTES_EMPTY);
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

static void a_flood_is_blamed_on_a_client_or_a_group(void **state)
{
    struct arena *arena = arena_new();
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(floods); i++) {
        const struct suspect suspect =
            suspect_find(list_of(floods[i].writers, arena), MEASURE_CALLS, 0, arena);
        assert_string_equal(suspect.client == NULL ? "" : suspect_name(suspect, arena), floods[i].name);
    }
    arena_free(arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_flood_is_blamed_on_a_client_or_a_group)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
