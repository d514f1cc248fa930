/* track: one member's flight recording. It holds the chunks in which the recorder stores its records, indexes their
 * samples by time, and decodes a sample on demand. Internal to src/tools/playback. */
#ifndef TOOLS_PLAYBACK_TRACK_H
#define TOOLS_PLAYBACK_TRACK_H

#include "base/arena.h"
#include "flight/chunk.h"
#include "tools/playback/recorder_data.h"

#include "flight.pb-c.h"

struct track_chunk {
    struct chunk chunk; /* owns its data */
    const Cetcdpb__FlightHead *head;
    int64_t clock_until; /* the last recorded time before the next restart or clock step */
};

/* The position of one sample in a track. */
struct track_point {
    struct chunk_record record;
    const struct track_chunk *chunk;
};

/* One member's recording. A zeroed struct is an empty track. */
struct track {
    struct flight_member member;
    struct track_chunk *chunks;
    size_t chunk_count;

    bool is_indexed;
    struct track_point *points; /* sorted by time, with distinct times */
    size_t point_count;
    struct span *spans; /* the storage of member.spans */

    /* The last sample that was decoded. */
    struct track_cursor {
        const struct track_chunk *chunk; /* NULL if nothing has been decoded */
        struct chunk_reader reader;
        struct arena *arena;
        Cetcdpb__FlightSample *sample;
    } cursor;
};

void track_deinit(struct track *track);
/* Adds a chunk to the track. Copies the chunk, but only borrows `head`. */
void track_add(struct track *track, const struct chunk *chunk, const Cetcdpb__FlightHead *head);
/* Builds the points and spans. If the clock was set back and a period was recorded twice, the later pass wins. */
void track_index(struct track *track);

/* Returns the last point at or before `wall`, or NULL. */
const struct track_point *track_until(const struct track *track, int64_t wall);
/* Returns the first point after `wall`, or NULL. */
const struct track_point *track_after(const struct track *track, int64_t wall);
/* Whether `later` is the very next sample that the member took after `earlier`. */
bool track_is_next(const struct track_point *earlier, const struct track_point *later);
/* Like track_is_next, but also true if the samples in between are missing only because the recorder has
 * thinned out its old samples. */
bool track_continues(const struct track_point *earlier, const struct track_point *later);
/* Decodes a sample, which has a status with a header, and a report; NULL if it is malformed. It is valid until the
 * next call. Samples are stored as deltas, so moving forward is cheap. */
const Cetcdpb__FlightSample *track_sample(struct track *track, const struct track_point *point);

/* Returns a member's track, with its index built. Defined in recorder_data.c. */
struct track *recorder_data_track(struct recorder_data *recorders, size_t index)
    __attribute__((returns_nonnull));

#endif
