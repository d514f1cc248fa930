#include "archive/format/revision_times.h"

#include "api/time_message.h"
#include "base/array.h"
#include "base/crc32c.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/number.h"

#include <assert.h>
#include <stdlib.h>

#define FORMAT "times 1\n"

/* Neighbouring periods are merged up to these lengths, in memory and in the file. */
#define JOIN_LENGTH_IN_MEMORY (50 * MICROSECOND)
#define JOIN_LENGTH_IN_FILE   (10 * MILLISECOND)

/* Periods up to this age are never merged to more than TIME_PRECISION, however busy the cluster is. */
#define PRECISE_AGE (8 * HOUR)

/* Added to the boot id, which is stored in the field `latest`. The boot record then has `latest` after
 * `earliest`, like a valid period, so that no reader stops at it. */
#define BOOT_BIAS (UINT64_C(1) << 62)

/* record types, stored in place of a revision */
enum { STORED_PAUSE = 0, STORED_STEP = -1, STORED_BOOT = -2 };
enum { AGE_TO_LENGTH_RATIO = 1000, CHECKED_SIZE = REVISION_TIMES_RECORD_SIZE - 4 };

void revision_times_deinit(struct revision_times *times)
{
    free(times->periods);
    *times = (struct revision_times){0};
}

int64_t revision_times_newest(const struct revision_times *times)
{
    return times->count == 0 ? 0 : times->periods[times->count - 1].revision;
}

/* ---- adding and merging periods ---- */

static bool try_join_periods(struct revision_period *period, struct revision_period next, int64_t length_max)
{
    if (period->link != TIME_FOLLOWS || next.link != TIME_FOLLOWS || next.latest < period->earliest ||
        next.latest - period->earliest > length_max)
        return false;
    period->revision = next.revision;
    period->latest = next.latest;
    return true;
}

static int64_t joined_length_max(int64_t age, int64_t ratio)
{
    return age > PRECISE_AGE ? age / ratio : min_int64(age / ratio, TIME_PRECISION);
}

static void thin_out(struct revision_times *times, int64_t now)
{
    enum { KEPT = REVISION_TIMES_MAX / 4 * 3 };
    for (int64_t ratio = AGE_TO_LENGTH_RATIO; times->count > KEPT && ratio > 0; ratio /= 2) {
        size_t last = 0;
        for (size_t i = 1; i < times->count; i++) {
            struct revision_period next = times->periods[i];
            if (!try_join_periods(&times->periods[last], next,
                                  joined_length_max(llabs(now - next.latest), ratio)))
                times->periods[++last] = next;
        }
        times->count = last + 1;
    }
    if (times->count <= KEPT) return;

    /* Merging was not enough, because breaks are never merged. Drop the oldest periods. */
    memmove(times->periods, times->periods + times->count - KEPT, KEPT * sizeof(*times->periods));
    times->count = KEPT;
    times->periods[0] =
        (struct revision_period){times->periods[0].revision, .latest = times->periods[0].latest};
}

static void push(struct revision_times *times, struct revision_period period)
{
    if (times->count == REVISION_TIMES_MAX) thin_out(times, period.latest);
    assert(times->count < REVISION_TIMES_MAX);
    ARRAY_RESERVE(times->periods, times->capacity, times->count + 1);
    times->periods[times->count++] = period;
}

/* Whether `next` begins before `last` ends, as happens while the member catches up. A period with an unknown
 * start does not overlap an earlier one whose start is known. */
static bool overlaps(struct revision_period last, struct revision_period next)
{
    return last.link == TIME_FOLLOWS && last.latest > next.earliest &&
           (next.earliest != 0 || last.earliest == 0);
}

static void append(struct revision_times *times, struct revision_period period)
{
    while (times->count > 0 && overlaps(times->periods[times->count - 1], period))
        period.earliest = min_int64(period.earliest, times->periods[--times->count].earliest);
    if (times->count == 0 ||
        !try_join_periods(&times->periods[times->count - 1], period, JOIN_LENGTH_IN_MEMORY))
        push(times, period);
}

void revision_times_add(struct revision_times *times, struct revision_period period)
{
    if (period.revision > revision_times_newest(times)) append(times, period);
}

static void add_break(struct revision_times *times, enum time_link link, int64_t before, int64_t after)
{
    if (times->count > 0)
        push(times, (struct revision_period){revision_times_newest(times), before, after, link, true});
}

bool revision_times_read_clock(struct revision_times *times, int64_t now, int64_t steady)
{
    bool is_break = times->reading != 0 && time_is_break(times->reading, now);
    bool has_run_on = times->steady != 0 && steady - times->steady < TIME_READING_GAP_MAX;
    if (is_break) add_break(times, has_run_on ? TIME_AFTER_STEP : TIME_AFTER_PAUSE, times->reading, now);
    times->reading = now;
    times->steady = steady;
    return is_break;
}

void revision_times_confirm(struct revision_times *times, int64_t now)
{
    times->known_until = now;
    for (size_t i = times->count; i-- > 0 && times->periods[i].is_unconfirmed;)
        times->periods[i].is_unconfirmed = false;
}

/* ---- lookups ---- */

/* Returns the index of the first period whose revision exceeds this one. */
static size_t first_after(const struct revision_times *times, int64_t revision)
{
    size_t low = 0, high = times->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (times->periods[middle].revision > revision)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

void revision_times_cut(struct revision_times *times, int64_t revision)
{
    if (revision >= revision_times_newest(times)) return;
    size_t i = first_after(times, revision - 1);
    times->periods[i].revision = revision;
    times->count = i + 1;
}

struct revision_period revision_times_find(const struct revision_times *times, int64_t revision)
{
    size_t i = revision > 0 ? first_after(times, revision - 1) : times->count;
    return i < times->count ? times->periods[i] : (struct revision_period){0};
}

/* ---- answering requests through the time resolver ---- */

static void add_mark(struct time_record *record, int64_t revision, int64_t time, enum time_link link)
{
    time_record_add(record, (struct time_reading){revision, .at = {time, time}, .link = link});
}

static void fill_time_record(const struct revision_times *times, struct time_record *record)
{
    /* Leave out trailing breaks after which the member has not caught up: it cannot say that nothing changed
     * during them. */
    size_t count = times->count;
    while (count > 0 && times->periods[count - 1].is_unconfirmed) count--;

    for (size_t i = 0; i < count; i++) {
        const struct revision_period *period = &times->periods[i];
        if (period->link == TIME_FOLLOWS) {
            time_record_add(record,
                            (struct time_reading){period->revision, .at = {period->earliest, period->latest},
                                                  .is_change = true});
        } else {
            add_mark(record, period->revision, period->earliest, TIME_FOLLOWS);
            add_mark(record, period->revision, period->latest, period->link);
        }
    }
    if (count > 0 && times->known_until > times->periods[count - 1].latest)
        add_mark(record, revision_times_newest(times), times->known_until, TIME_FOLLOWS);
}

Cetcdpb__RevisionTimesResponse *revision_times_answer(const struct revision_times *times,
                                                      const Cetcdpb__RevisionTimesRequest *request,
                                                      int64_t now, struct arena *arena)
{
    int64_t time = time_message_requested_time(request, now);
    struct time_record record = {.focus = time};
    fill_time_record(times, &record);
    struct time_resolver *resolver = time_resolver_new(&record, NULL);
    const struct time_answer answer = time_resolve(resolver, time);

    struct time_period *periods = arena_alloc(arena, (request->n_revisions + 1) * sizeof(*periods));
    for (size_t i = 0; i < request->n_revisions; i++) {
        const struct revision_period found = revision_times_find(times, request->revisions[i]);
        periods[i] = time_resolver_date(resolver, request->revisions[i],
                                        (struct time_period){found.earliest, found.latest});
    }
    time_resolver_free(resolver);
    return time_message_new(&answer, periods, request->n_revisions, now, arena);
}

/* ---- the file ---- */

static void write_record(struct buf *out, uint64_t first, uint64_t second, uint64_t third)
{
    uint8_t record[CHECKED_SIZE + 8];
    le64_put(record, first);
    le64_put(record + 8, second);
    le64_put(record + 16, third);
    le64_put(record + CHECKED_SIZE, crc32c(0, record, CHECKED_SIZE));
    buf_append(out, record, REVISION_TIMES_RECORD_SIZE);
}

static bool is_intact(struct bytes file, size_t offset)
{
    return file.size >= offset + REVISION_TIMES_RECORD_SIZE &&
           le64_get(file.data + offset + CHECKED_SIZE - 4) >> 32 ==
               crc32c(0, file.data + offset, CHECKED_SIZE);
}

void revision_times_write_header(const struct revision_times *times, uint64_t cluster, struct buf *out)
{
    write_record(out, le64_get((const uint8_t *)FORMAT), cluster, (uint64_t)times->known_until);
    write_record(out, (uint64_t)STORED_BOOT, (uint64_t)revision_times_newest(times), BOOT_BIAS + times->boot);
}

void revision_times_write(const struct revision_times *times, int64_t revision, struct buf *out)
{
    for (size_t i = first_after(times, revision); i < times->count;) {
        struct revision_period period = times->periods[i++];
        while (i < times->count && try_join_periods(&period, times->periods[i], JOIN_LENGTH_IN_FILE)) i++;
        if (period.link != TIME_FOLLOWS)
            period.revision = period.link == TIME_AFTER_STEP ? STORED_STEP : STORED_PAUSE;
        write_record(out, (uint64_t)period.revision, (uint64_t)period.earliest, (uint64_t)period.latest);
    }
}

void revision_times_read(struct revision_times *times, uint64_t cluster, struct bytes file)
{
    if (!is_intact(file, 0) || !bytes_starts_with(file, BYTES_LITERAL(FORMAT)) ||
        (cluster != 0 && le64_get(file.data + 8) != cluster))
        return;
    size_t offset = REVISION_TIMES_RECORD_SIZE;
    int64_t newest = 0; /* the newest revision when the header was written */
    for (; is_intact(file, offset); offset += REVISION_TIMES_RECORD_SIZE) {
        const uint8_t *at = file.data + offset;
        struct revision_period period = {(int64_t)le64_get(at), (int64_t)le64_get(at + 8),
                                         .latest = (int64_t)le64_get(at + 16)};
        bool is_break = period.revision == STORED_PAUSE || period.revision == STORED_STEP;
        if (period.earliest < 0 || period.latest < (is_break ? 0 : period.earliest)) break;
        if (period.revision == STORED_BOOT) {
            newest = period.earliest;
            times->boot = (uint32_t)period.latest;
        } else if (is_break) {
            add_break(times, period.revision == STORED_STEP ? TIME_AFTER_STEP : TIME_AFTER_PAUSE,
                      period.earliest, period.latest);
        } else {
            revision_times_add(times, period);
        }
    }
    if (times->count == 0) return;

    /* Trust the header's `known_until` only if the file has all its periods. Even then it may be older than
     * the last period, if a write was interrupted. */
    const struct revision_period *last = &times->periods[times->count - 1];
    times->was_whole = offset == file.size && last->revision >= newest;
    int64_t until = times->was_whole ? (int64_t)le64_get(file.data + 16) : 0;
    bool is_current = until >= last->latest && (last->link == TIME_FOLLOWS || until != last->earliest);
    int64_t changed = revision_times_find(times, last->revision).latest;
    times->reading = is_current ? until : last->latest;
    if (is_current)
        revision_times_confirm(times, until);
    else
        times->known_until = last->link != TIME_FOLLOWS && until > 0 ? until : changed;
}

void revision_times_load(struct revision_times *times, uint64_t cluster, struct fs *fs, const char *path)
{
    struct buf content = {0};
    error_free(fs_read_file(fs, path, (size_t)2 * REVISION_TIMES_FILE_SIZE, &content));
    revision_times_read(times, cluster, buf_bytes(&content));
    buf_deinit(&content);
}
