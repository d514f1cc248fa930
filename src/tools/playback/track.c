#include "tools/playback/track.h"

#include "api/message.h"
#include "base/array.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/search.h"
#include "flight/delta.h"

#include <stdlib.h>

#define THINNED_GAP_MAX (90 * SECOND)

/* bytes of memory allowed for decoding a chunk; a real one needs under a megabyte */
enum { DECODED_MAX = 32 << 20 };

void track_deinit(struct track *track)
{
    for (size_t i = 0; i < track->chunk_count; i++) free((void *)(uintptr_t)track->chunks[i].chunk.data.data);
    free(track->chunks);
    free(track->points);
    free(track->spans);
    arena_free(track->cursor.arena);
}

/* A chunk that is still being written may arrive again, longer. The longer copy replaces the shorter. */
void track_add(struct track *track, const struct chunk *chunk, const Cetcdpb__FlightHead *head)
{
    size_t at = 0;
    for (; at < track->chunk_count; at++) {
        if (bytes_starts_with(track->chunks[at].chunk.data, chunk->data)) return;
        if (bytes_starts_with(chunk->data, track->chunks[at].chunk.data)) break;
    }
    if (at < track->chunk_count)
        free((void *)(uintptr_t)track->chunks[at].chunk.data.data);
    else
        ARRAY_ADD(track->chunks, track->chunk_count, (struct track_chunk){0});

    track->chunks[at] = (struct track_chunk){.chunk = *chunk, .head = head};
    track->chunks[at].chunk.data.data = mem_dup(chunk->data.data, chunk->data.size);
    track->is_indexed = false;
    track->cursor.chunk = NULL;
}

/* ---- Indexing the samples by time ---- */

/* Orders chunks by the run of the process, and then by how often its wall clock had been stepped. */
static int compare_clocks(const struct track_chunk *a, const struct track_chunk *b)
{
    int order = compare_int64(a->head->started, b->head->started);
    return order != 0 ? order : compare_int64(a->head->clock_steps, b->head->clock_steps);
}

static int compare_chunks(const void *one, const void *other)
{
    const struct track_chunk *a = one, *b = other;
    int order = compare_clocks(a, b);
    return order != 0 ? order : compare_int64(a->chunk.until, b->chunk.until);
}

/* Sorts points for order_points, which keeps the last point of each time. A chunk that the recorder has thinned out
 * lists fewer clients, so its point sorts before an equal one from a full chunk. */
static int compare_points(const void *one, const void *other)
{
    const struct track_point *a = one, *b = other;
    int order = compare_int64(a->chunk->clock_until, b->chunk->clock_until);
    if (order == 0) order = compare_int64(a->record.wall, b->record.wall);
    return order != 0 ? order : compare_int64(b->chunk->head->is_thinned, a->chunk->head->is_thinned);
}

static void find_points(struct track *track)
{
    track->point_count = 0;
    qsort(track->chunks, track->chunk_count, sizeof(*track->chunks), compare_chunks);
    for (size_t i = track->chunk_count; i-- > 0;) {
        struct track_chunk *chunk = &track->chunks[i];
        bool is_last = i + 1 == track->chunk_count || compare_clocks(chunk, chunk + 1) != 0;
        chunk->clock_until = is_last ? chunk->chunk.until : chunk[1].clock_until;

        struct chunk_reader reader = chunk_reader_of(chunk->chunk.data);
        for (struct track_point point = {.chunk = chunk}; chunk_read(&reader, &point.record);)
            if (chunk_is_sample(point.record.kind)) ARRAY_ADD(track->points, track->point_count, point);
    }
}

/* Sorts the points by time. Drops duplicates, and points whose time was recorded again after a clock step. */
static void order_points(struct track *track)
{
    struct track_point *points = track->points;
    size_t count = track->point_count, first = count;
    qsort(points, count, sizeof(*points), compare_points);
    for (size_t i = count; i-- > 0;)
        if (first == count || points[i].record.wall < points[first].record.wall) points[--first] = points[i];

    track->point_count = count - first;
    memmove(points, points + first, track->point_count * sizeof(*points));
}

static void find_spans(struct track *track)
{
    track->member.span_count = 0;
    for (size_t i = 0; i < track->point_count; i++) {
        struct span span = {.begin = track->points[i].record.wall};
        while (i + 1 < track->point_count && track_continues(&track->points[i], &track->points[i + 1])) i++;
        span.end = track->points[i].record.wall;
        ARRAY_ADD(track->spans, track->member.span_count, span);
    }
    track->member.spans = track->spans;
}

void track_index(struct track *track)
{
    if (track->is_indexed) return;
    find_points(track);
    if (track->point_count > 0) order_points(track);
    find_spans(track);
    track->member.name = track->chunks[track->chunk_count - 1].head->name;
    track->is_indexed = true;
}

/* ---- Looking up and decoding samples ---- */

static bool is_at_or_before(const void *point, const void *wall)
{
    return ((const struct track_point *)point)->record.wall <= *(const int64_t *)wall;
}

static size_t count_until(const struct track *track, int64_t wall)
{
    return search_lower_bound(&wall, track->points, track->point_count, sizeof(*track->points),
                              is_at_or_before);
}

const struct track_point *track_until(const struct track *track, int64_t wall)
{
    size_t count = count_until(track, wall);
    return count == 0 ? NULL : &track->points[count - 1];
}

const struct track_point *track_after(const struct track *track, int64_t wall)
{
    size_t count = count_until(track, wall);
    return count == track->point_count ? NULL : &track->points[count];
}

bool track_is_next(const struct track_point *earlier, const struct track_point *later)
{
    return compare_clocks(earlier->chunk, later->chunk) == 0 &&
           later->record.number == earlier->record.number + 1;
}

bool track_continues(const struct track_point *earlier, const struct track_point *later)
{
    return track_is_next(earlier, later) || (compare_clocks(earlier->chunk, later->chunk) == 0 &&
                                             later->record.wall - earlier->record.wall <= THINNED_GAP_MAX);
}

const Cetcdpb__FlightSample *track_sample(struct track *track, const struct track_point *point)
{
    struct track_cursor *cursor = &track->cursor;
    const uint8_t *end = point->record.body.data + point->record.body.size;
    if (cursor->chunk != point->chunk || cursor->reader.rest.data > end) {
        arena_free(cursor->arena);
        *cursor =
            (struct track_cursor){point->chunk, chunk_reader_of(point->chunk->chunk.data), arena_new(), NULL};
        cursor->sample = (void *)message_new(&cetcdpb__flight_sample__descriptor, cursor->arena);
    }

    struct chunk_record record;
    while (cursor->sample != NULL && cursor->reader.rest.data < end && chunk_read(&cursor->reader, &record))
        if (chunk_is_sample(record.kind) &&
            (!delta_apply(&cursor->sample->base, record.body, cursor->arena) ||
             arena_footprint(cursor->arena) > DECODED_MAX))
            cursor->sample = NULL;

    const Cetcdpb__FlightSample *sample = cursor->sample;
    bool is_whole =
        sample != NULL && sample->report != NULL && sample->status != NULL && sample->status->header != NULL;
    return is_whole ? sample : NULL;
}
