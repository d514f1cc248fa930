/* Arbitrary bytes as a member's report about its data. What is accepted means the same after another round. */
#include "node/gossip.h"
#include "tests/fuzz/fuzz.h"

static void check_round_trip(const struct node_report *sent)
{
    struct buf encoded = {0};
    struct node_report heard;
    node_report_encode(sent, &encoded);
    FUZZ_CHECK(node_report_decode(buf_bytes(&encoded), &heard));
    buf_deinit(&encoded);

    FUZZ_CHECK(heard.fitness == sent->fitness && heard.has_agreed == sent->has_agreed);
    FUZZ_CHECK(heard.wants_database == sent->wants_database && heard.has_database == sent->has_database);
    FUZZ_CHECK(heard.wants_answer == sent->wants_answer &&
               heard.holds_writes_back == sent->holds_writes_back);
    FUZZ_CHECK(heard.index == sent->index && heard.cannot_donate == sent->cannot_donate);
    for (size_t i = 0; i < NODE_DIGESTS && sent->digests[i].index != 0; i++) {
        FUZZ_CHECK(heard.digests[i].index == sent->digests[i].index);
        FUZZ_CHECK(heard.digests[i].value == sent->digests[i].value);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct node_report report;
    if (!node_report_decode(bytes_of(data, size), &report)) return 0;
    FUZZ_CHECK(report.fitness < NODE_FITNESSES);
    check_round_trip(&report);
    return 0;
}

bool fuzz_seed(size_t number, struct buf *out)
{
    if (number > NODE_DIGESTS) return false;
    struct node_report report = {.fitness = (enum node_fitness)(number % NODE_FITNESSES),
                                 .wants_database = (number & 1) != 0,
                                 .has_database = (number & 2) != 0,
                                 .wants_answer = (number & 4) != 0,
                                 .has_agreed = (number & 8) != 0,
                                 .index = 1000 + number,
                                 .cannot_donate = number % 3 == 0,
                                 .holds_writes_back = number % 5 == 0};
    for (size_t i = 0; i < number; i++) report.digests[i] = (struct node_digest){1000 - i, UINT64_MAX - i};
    check_round_trip(&report);
    node_report_encode(&report, out);
    return true;
}
