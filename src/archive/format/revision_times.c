#include "archive/format/revision_times.h"

#include "api/message.h"
#include "base/array.h"
#include "base/crc32c.h"
#include "base/duration.h"
#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>

#define FORMAT "times 1\n"

/* Neighbouring periods are merged up to these lengths, in memory and in the file. */
#define JOINED_IN_MEMORY (50 * MICROSECOND)
#define JOINED_IN_FILE   (10 * MILLISECOND)

/* If two successive clock readings differ by more than this, the clock has jumped or the process was
 * paused. */
#define JUMP_MIN (2 * SECOND)

enum { AGE_PER_LENGTH = 1000, CHECKED_SIZE = REVISION_TIMES_RECORD_SIZE - 4 };

void revision_times_deinit(struct revision_times *times)
{
    free(times->periods);
    *times = (struct revision_times){0};
}

int64_t revision_times_newest(const struct revision_times *times)
{
    return times->count == 0 ? 0 : times->periods[times->count - 1].revision;
}

/* ---- changing ---- */

static bool join(struct revision_period *period, struct revision_period next, int64_t length_max)
{
    if (next.latest - period->earliest > length_max) return false;
    period->revision = next.revision;
    period->latest = next.latest;
    return true;
}

static void thin_out(struct revision_times *times, int64_t now)
{
    for (int64_t ratio = AGE_PER_LENGTH; times->count > REVISION_TIMES_MAX / 4 * 3; ratio /= 2) {
        size_t last = 0;
        for (size_t i = 1; i < times->count; i++) {
            struct revision_period next = times->periods[i];
            if (!join(&times->periods[last], next, ratio == 0 ? INT64_MAX : (now - next.latest) / ratio))
                times->periods[++last] = next;
        }
        times->count = last + 1;
    }
}

static void append(struct revision_times *times, struct revision_period period)
{
    /* Merge overlapping periods into the new one. They occur after the clock was set back, and while the member catches
     * up. If an old period is dated entirely after the new one, use the end of its predecessor as its start. */
    while (times->count > 0 && times->periods[times->count - 1].latest > period.earliest) {
        int64_t earliest = times->periods[--times->count].earliest;
        if (earliest > period.latest)
            earliest = times->count > 0 ? times->periods[times->count - 1].latest : 0;
        if (earliest < period.earliest) period.earliest = earliest;
    }
    if (times->count > 0 && join(&times->periods[times->count - 1], period, JOINED_IN_MEMORY)) return;
    if (times->count == REVISION_TIMES_MAX) thin_out(times, period.latest);
    assert(times->count < REVISION_TIMES_MAX);
    ARRAY_RESERVE(times->periods, times->capacity, times->count + 1);
    times->periods[times->count++] = period;
}

void revision_times_add(struct revision_times *times, struct revision_period period)
{
    if (period.revision > revision_times_newest(times)) append(times, period);
}

/* Merges all periods after `since` into one that ends now. Returns false if there are none. */
static bool merge_since(struct revision_times *times, int64_t since, int64_t now)
{
    if (times->count == 0 || times->periods[times->count - 1].latest < since) return false;
    append(times, (struct revision_period){revision_times_newest(times), since - 1, now});
    return true;
}

bool revision_times_read_clock(struct revision_times *times, int64_t now)
{
    int64_t before = times->reading;
    times->reading = now;
    if (before - now > JUMP_MIN) {
        times->set_back_from = before;
        times->set_back_to = now;
        return merge_since(times, now, now);
    }
    bool jumps_past = now - before > JUMP_MIN && before < times->set_back_from && times->set_back_from <= now;
    return jumps_past && merge_since(times, times->set_back_to, now);
}

/* ---- lookups ---- */

/* Returns the index of the first period whose revision (with `is_time`: whose end time) exceeds `value`. */
static size_t first_after(const struct revision_times *times, bool is_time, int64_t value)
{
    size_t low = 0, high = times->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if ((is_time ? times->periods[middle].latest : times->periods[middle].revision) > value)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

void revision_times_cut(struct revision_times *times, int64_t revision)
{
    size_t i = first_after(times, false, revision - 1);
    if (i == times->count) return;
    times->periods[i].revision = revision;
    times->count = i + 1;
}

struct revision_period revision_times_find(const struct revision_times *times, int64_t revision)
{
    size_t i = revision > 0 ? first_after(times, false, revision - 1) : times->count;
    return i < times->count ? times->periods[i] : (struct revision_period){0};
}

static Cetcdpb__Period *message_of(struct revision_period period, struct arena *arena)
{
    Cetcdpb__Period *message = (Cetcdpb__Period *)message_new(&cetcdpb__period__descriptor, arena);
    message->earliest = period.earliest;
    message->latest = period.latest;
    return message;
}

Cetcdpb__RevisionTimesResponse *revision_times_answer(const struct revision_times *times,
                                                      const Cetcdpb__RevisionTimesRequest *request,
                                                      int64_t now, struct arena *arena)
{
    Cetcdpb__RevisionTimesResponse *response =
        (Cetcdpb__RevisionTimesResponse *)message_new(&cetcdpb__revision_times_response__descriptor, arena);
    int64_t time = request->time != 0 ? request->time : now - (request->ago > 0 ? request->ago : 0);
    size_t next = first_after(times, true, time);
    response->now = now;
    response->revision = next == 0 ? 0 : times->periods[next - 1].revision;
    if (next < times->count && (next == 0 || times->periods[next].earliest <= time)) {
        response->doubt = message_of(times->periods[next], arena);
        response->revision_after_doubt = times->periods[next].revision;
    } else if (next == times->count && times->count > 0 && time > times->known_until) {
        int64_t since = times->known_until > 0 ? times->known_until : times->periods[next - 1].latest;
        response->doubt = message_of((struct revision_period){0, since, now}, arena);
    }
    response->n_times = request->n_revisions;
    response->times = arena_alloc(arena, (request->n_revisions + 1) * sizeof(Cetcdpb__Period *));
    for (size_t i = 0; i < request->n_revisions; i++)
        response->times[i] = message_of(revision_times_find(times, request->revisions[i]), arena);
    return response;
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
}

void revision_times_write(const struct revision_times *times, int64_t revision, struct buf *out)
{
    for (size_t i = first_after(times, false, revision); i < times->count;) {
        struct revision_period period = times->periods[i++];
        while (i < times->count && join(&period, times->periods[i], JOINED_IN_FILE)) i++;
        write_record(out, (uint64_t)period.revision, (uint64_t)period.earliest, (uint64_t)period.latest);
    }
}

void revision_times_read(struct revision_times *times, uint64_t cluster, struct bytes file)
{
    if (!is_intact(file, 0) || !bytes_starts_with(file, BYTES_LITERAL(FORMAT)) ||
        (cluster != 0 && le64_get(file.data + 8) != cluster))
        return;
    size_t offset = REVISION_TIMES_RECORD_SIZE;
    for (; is_intact(file, offset); offset += REVISION_TIMES_RECORD_SIZE) {
        const uint8_t *at = file.data + offset;
        struct revision_period period = {(int64_t)le64_get(at), (int64_t)le64_get(at + 8),
                                         (int64_t)le64_get(at + 16)};
        if (period.earliest < 0 || period.latest < period.earliest) break;
        revision_times_add(times, period);
    }
    int64_t until = (int64_t)le64_get(file.data + 16);
    if (times->count > 0) times->known_until = times->periods[times->count - 1].latest;
    if (times->count > 0 && offset == file.size && until > times->known_until) times->known_until = until;
    times->reading = times->known_until;
}

void revision_times_load(struct revision_times *times, uint64_t cluster, struct fs *fs, const char *path)
{
    struct buf content = {0};
    error_free(fs_read_file(fs, path, (size_t)2 * REVISION_TIMES_FILE_SIZE, &content));
    revision_times_read(times, cluster, buf_bytes(&content));
    buf_deinit(&content);
}
