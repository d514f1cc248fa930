/* Times, spans, durations and sizes as people type them, and text in which secrets are masked. */
#include "base/array.h"
#include "base/duration.h"
#include "base/moment.h"
#include "base/quantity.h"
#include "base/secret.h"
#include "tests/fuzz/fuzz.h"

#define NOW (INT64_C(1767364325) * SECOND)

bool fuzz_seed(size_t number, struct buf *out)
{
    static const char *const seeds[] = {"2026-01-02 14:32-14:40 UTC",
                                        "yesterday at 11pm to 1:10 AM",
                                        "now-6h..now",
                                        "1767364325000/@1767364329",
                                        "[Jan 2, 2026 03:00-05:00]",
                                        "1 week 1,5d",
                                        "1.5 GiB",
                                        "s3://a:b/c@d?sig=%41& 'password': 'x' Authorization: Bearer y"};
    if (number < ARRAY_COUNT(seeds)) buf_append_string(out, seeds[number]);
    return number < ARRAY_COUNT(seeds);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena *arena = arena_new();
    const char *text = arena_string(arena, bytes_of(data, size));

    struct moment begin, alone;
    int64_t end = INT64_MAX, duration;
    if (call_succeeds(moment_parse_span(text, NOW, &begin, &end))) {
        FUZZ_CHECK(begin.time > 0 && begin.time < end);
        FUZZ_CHECK(call_succeeds(moment_parse(text, NOW, &alone)) == (end == INT64_MAX));
    }
    if (call_succeeds(quantity_parse_duration(text, SECOND, &duration)))
        FUZZ_CHECK(duration >= 0 || *text == '-');

    uint64_t bytes, again;
    if (call_succeeds(quantity_parse_size(text, &bytes))) {
        struct buf written = {0};
        quantity_write_size(&written, bytes);
        fuzz_must(quantity_parse_size(arena_take_text(arena, &written), &again));
        FUZZ_CHECK(again == bytes);
    }

    const char *masked = secret_mask_foreign(arena, arena_printf(arena, "%s\nhttp://me:Zq@host", text));
    FUZZ_CHECK(strstr(strrchr(masked, '\n'), "Zq") == NULL);
    arena_free(arena);
    return 0;
}
