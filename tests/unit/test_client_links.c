/* Which counters of a client's connection show a bad network. */
#include "base/duration.h"
#include "server/conditions/client_links.h"
#include "tests/unit/expect.h"

/* Whether the host is reported after five seconds, in each of which the counters have grown by `step`. */
static bool is_reported(struct tcp_counters step)
{
    struct client_links links = {0};
    struct arena *arena = arena_new();
    Cetcdpb__Report report = CETCDPB__REPORT__INIT;
    const uint32_t silence = step.silence_ms;
    for (uint32_t second = 0; second < 5; second++) {
        step.silence_ms = second * silence;
        client_links_add(&links, BYTES_LITERAL("10.0.0.7"), &(struct tcp_counters){0}, &step,
                         MINUTE + second * SECOND);
    }
    client_links_report(&links, MINUTE + 5 * SECOND, &report, arena);
    arena_free(arena);
    return report.n_client_links == 1;
}

static void losses_in_either_direction_and_long_round_trips_count(void **state)
{
    (void)state;
    assert_true(is_reported((struct tcp_counters){.packets = 20, .packets_lost = 4}));
    assert_true(is_reported((struct tcp_counters){.received = 20, .received_early = 4}));
    assert_true(is_reported((struct tcp_counters){.packets = 20, .round_trip_us = 400000}));
    assert_true(is_reported((struct tcp_counters){.timeouts = 4, .silence_ms = 1000}));
}

static void late_acknowledgements_backups_and_clients_that_are_gone_do_not(void **state)
{
    (void)state;
    assert_false(is_reported((struct tcp_counters){.packets = 20, .packets_lost = 4, .duplicates = 4}));
    assert_false(is_reported((struct tcp_counters){.packets = 3000, .packets_lost = 300}));
    assert_false(is_reported((struct tcp_counters){.packets = 4, .packets_lost = 4, .silence_ms = 1000}));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(losses_in_either_direction_and_long_round_trips_count),
        cmocka_unit_test(late_acknowledgements_backups_and_clients_that_are_gone_do_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
