/* Arbitrary bytes as a file of changes, as the entries in a block, as a member's times, as its answer about a
 * time, as a writer's memory of its series and as the text after --at or --point.
 * Nothing may crash, and what is accepted must be the same after it is written and read again. */
#include "api/time_message.h"
#include "archive/format/changes.h"
#include "archive/format/point.h"
#include "archive/format/revision_times.h"
#include "archive/write/series_memory.h"
#include "base/crc32c.h"
#include "base/duration.h"
#include "base/moment.h"
#include "mvcc/revision.h"
#include "tests/fuzz/fuzz.h"

#define NOW   (INT64_C(1767364325) * SECOND)
#define OWNER UINT64_C(0x8e9e05c52164694d)

static void check_entries(struct bytes entries)
{
    for (struct changes_entry entry, again; changes_next_entry(&entries, &entry);) {
        struct buf written = {0};
        for (struct changes_operation operation; changes_next_operation(&entry.operations, &operation);)
            changes_add_operation(&written, &operation);
        FUZZ_CHECK(entry.operations.size == 0);
        changes_end_entry(&written, &entry);
        struct bytes rest = buf_bytes(&written);
        FUZZ_CHECK(changes_next_entry(&rest, &again) && rest.size == 0);
        FUZZ_CHECK(changes_compare(entry.position, again.position) == 0 && entry.earliest == again.earliest);
        FUZZ_CHECK(bytes_equal(entry.last_row_value, again.last_row_value));
        buf_deinit(&written);
    }
}

static void check_file(struct bytes input)
{
    struct bytes rest = input, entries;
    struct changes_file file;
    struct changes_mark mark = {.position = CHANGES_EMPTY};
    struct error *error = changes_read_header(&rest, 7, &mark, &file);
    while (error == NULL && (error = changes_read_block(&rest, &entries, &mark, &file)) == NULL)
        check_entries(entries);
    FUZZ_CHECK(file.offset + rest.size == input.size);
    error_free(error);
}

static void repair_checksums(struct buf *file)
{
    enum { SIZE = REVISION_TIMES_RECORD_SIZE, CHECKED = SIZE - 4 };
    for (size_t at = 0; at + SIZE <= file->size; at += SIZE) {
        uint8_t sum[8];
        le64_put(sum, crc32c(0, file->data + at, CHECKED));
        memcpy(file->data + at + CHECKED, sum, SIZE - CHECKED);
    }
}

static void check_time(const struct revision_times *times, int64_t time)
{
    struct arena *arena = arena_new();
    int64_t revision = revision_times_newest(times);
    Cetcdpb__RevisionTimesRequest request = CETCDPB__REVISION_TIMES_REQUEST__INIT;
    request.time = time;
    request.revisions = &revision;
    request.n_revisions = 1;
    const Cetcdpb__RevisionTimesResponse *answer = revision_times_answer(times, &request, NOW, arena);
    FUZZ_CHECK(answer->revision_after_doubt == 0 || answer->revision <= answer->revision_after_doubt);
    FUZZ_CHECK(answer->times[0]->earliest <= answer->times[0]->latest);
    arena_free(arena);
}

static void check_times(struct bytes input)
{
    struct revision_times times = {0};
    struct buf file = {0};
    buf_append_bytes(&file, input);
    repair_checksums(&file);
    revision_times_read(&times, 0, buf_bytes(&file));
    buf_deinit(&file);
    for (size_t i = 1; i < times.count; i++)
        FUZZ_CHECK(times.periods[i].link == TIME_FOLLOWS
                       ? times.periods[i].revision > times.periods[i - 1].revision
                       : times.periods[i].revision == times.periods[i - 1].revision);

    check_time(&times, NOW);
    for (size_t i = 0; i < times.count && i < 16; i++) check_time(&times, times.periods[i].latest - 1);
    revision_times_deinit(&times);
}

static void check_response(struct bytes input)
{
    Cetcdpb__RevisionTimesResponse *response =
        cetcdpb__revision_times_response__unpack(NULL, input.size, input.data);
    if (response == NULL) return;
    const struct time_answer answer = time_message_answer(response, NOW);
    FUZZ_CHECK(answer.doubt != TIME_EXACT || answer.lower.revision > 0);
    const struct time_period period = time_message_period(response, 0);
    FUZZ_CHECK(time_period_moment(period) == 0 || time_period_moment(period) == period.latest);
    cetcdpb__revision_times_response__free_unpacked(response, NULL);
}

static void check_moment(struct bytes input)
{
    struct buf text = {0};
    struct moment moment;
    buf_append_bytes(&text, input);
    struct error *error = moment_parse(buf_string(&text), NOW, &moment);
    FUZZ_CHECK(error != NULL || (moment.time > 0 && (!moment.is_relative || moment.time <= NOW)));
    error_free(error);
    struct archive_point point, again;
    if (point_parse(buf_string(&text), &point))
        FUZZ_CHECK(point_parse(point_text(point).text, &again) && again.series == point.series &&
                   again.check == point.check && changes_compare(again.position, point.position) == 0);
    buf_deinit(&text);
}

static void check_memory(struct bytes input)
{
    struct arena *arena = arena_new();
    struct buf text = {0}, written = {0};
    const char *directory, *directory_again;
    buf_append_bytes(&text, input);
    const struct series_memory memory = series_memory_parse(arena_take_text(arena, &text), OWNER, &directory);
    if (directory == NULL) directory = "";

    series_memory_format(&memory, OWNER, directory, &written);
    const struct series_memory again =
        series_memory_parse(arena_take_text(arena, &written), OWNER, &directory_again);
    FUZZ_CHECK(again.expected == memory.expected);
    FUZZ_CHECK(directory_again != NULL && strcmp(directory_again, directory) == 0);
    for (size_t i = 0; i < SERIES_TRAIL_MAX && (i == 0 || memory.ids[i - 1] != 0); i++)
        FUZZ_CHECK(again.ids[i] == memory.ids[i]);
    arena_free(arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    check_entries(input);
    check_file(input);
    check_times(input);
    check_response(input);
    check_moment(input);
    check_memory(input);
    return 0;
}

static void seed_entries(struct buf *out)
{
    struct mvcc_row_key key = mvcc_row_key_of((struct mvcc_revision){2, 0}, false);
    const struct changes_operation operations[] = {
        {CHANGES_PUT, BUCKET_KEY, mvcc_row_key_bytes(&key), BYTES_LITERAL("\n\1k")},
        {CHANGES_DELETE, BUCKET_LEASE, BYTES_LITERAL("12345678"), BYTES_EMPTY},
        {CHANGES_CLEAR, BUCKET_AUTH_USERS, BYTES_EMPTY, BYTES_EMPTY},
    };
    for (size_t i = 0; i < 3; i++) changes_add_operation(out, &operations[i]);
    changes_end_entry(out, &(const struct changes_entry){{2, 5}, NOW - SECOND, .time = NOW});
}

static void seed_response(struct buf *out)
{
    struct arena *arena = arena_new();
    const struct time_period period = {NOW - MINUTE, NOW + MINUTE};
    const struct time_answer answer = {NOW,
                                       TIME_NOT_DATED,
                                       {5, .time = period.earliest},
                                       .upper = {9, .time = period.latest}};
    const Cetcdpb__RevisionTimesResponse *response = time_message_new(&answer, &period, 1, NOW, arena);
    uint8_t *packed = arena_alloc(arena, cetcdpb__revision_times_response__get_packed_size(response));
    buf_append(out, packed, cetcdpb__revision_times_response__pack(response, packed));
    arena_free(arena);
}

bool fuzz_seed(size_t number, struct buf *out)
{
    static const char *const texts[] = {"1h30.5m ago",           "yesterday 14:32:05.5+01:00",
                                        "2026-01-02T14:32:05Z",  "@1767364325.5",
                                        "I0102 14:32:05.123456", "5c1d90e3-12-13-8f02ab11"};
    struct revision_period periods[] = {{5, .latest = NOW},
                                        {5, NOW, NOW + MINUTE, .link = TIME_AFTER_PAUSE},
                                        {9, NOW + MINUTE, .latest = NOW + HOUR},
                                        {9, NOW + 2 * HOUR, NOW + HOUR, .link = TIME_AFTER_STEP},
                                        {12, NOW + 3 * HOUR, .latest = NOW + 3 * HOUR}};
    const struct revision_times times = {.periods = periods, .count = 5, .known_until = NOW + DAY};
    struct buf entries = {0};
    struct changes_file file;
    if (number == 0) {
        seed_entries(out);
    } else if (number == 1) {
        seed_entries(&entries);
        changes_write_header(out, 7, &(const struct changes_mark){.position = CHANGES_EMPTY}, &file);
        changes_write_block(out, buf_bytes(&entries),
                            &(const struct changes_mark){{2, 5}, NOW, 1, .steady = NOW}, &file);
        buf_deinit(&entries);
    } else if (number == 2) {
        revision_times_write_header(&times, 7, out);
        revision_times_write(&times, 0, out);
    } else if (number < 9) {
        buf_append_string(out, texts[number - 3]);
    } else if (number == 9) {
        seed_response(out);
    } else if (number == 10) {
        series_memory_format(&(const struct series_memory){{0x21f4a9fd, 0xfa35bac7}, 0xfa35bac7}, OWNER,
                             "/backups", out);
    }
    return number < 11;
}
