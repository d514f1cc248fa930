/* track: the chunks of one member, with an index of their samples by time. Internal to src/tools/playback. */
#ifndef TOOLS_PLAYBACK_TRACK_H
#define TOOLS_PLAYBACK_TRACK_H

#include "base/arena.h"
#include "flight/chunk.h"
#include "tools/playback/flights.h"

#include "flight.pb-c.h"

struct track_chunk {
    struct chunk chunk; /* owns its data */
    const Cetcdpb__FlightHead *head;
    int64_t clock_until; /* the last record of all chunks with the same run and clock */
};

/* Where a sample is. */
struct track_point {
    struct chunk_record record;
    const struct track_chunk *chunk;
};

/* All zeros is empty. */
struct track {
    struct flight_member member;
    struct track_chunk *chunks;
    size_t chunk_count;

    bool is_indexed;
    struct track_point *points; /* in the order of time, no two at the same */
    size_t point_count;
    struct buf spans;

    /* The last sample that was decoded. */
    struct track_cursor {
        const struct track_chunk *chunk; /* NULL: there is none */
        struct chunk_reader reader;
        struct arena *arena;
        Cetcdpb__FlightSample *sample;
    } cursor;
};

void track_deinit(struct track *track);
/* Copies the chunk, and borrows its head. */
void track_add(struct track *track, const struct chunk *chunk, const Cetcdpb__FlightHead *head);
/* Sets the points and spans. Where a clock that was set back has passed a time twice, the one that ran longer counts. */
void track_index(struct track *track);

/* The last point until this time, and the first after it; NULL: there is none. */
const struct track_point *track_until(const struct track *track, int64_t wall);
const struct track_point *track_after(const struct track *track, int64_t wall);
/* For neighbours: whether the member has taken no sample between them. */
bool track_is_next(const struct track_point *earlier, const struct track_point *later);
/* The same, or those between them have only been thinned out. */
bool track_continues(const struct track_point *earlier, const struct track_point *later);
/* With a status, its header and a report; NULL if it is malformed. Valid until the next call. Going forward is cheap. */
const Cetcdpb__FlightSample *track_sample(struct track *track, const struct track_point *point);

/* Indexed. In flights.c. */
struct track *flights_track(struct flights *flights, size_t index) __attribute__((returns_nonnull));

#endif
