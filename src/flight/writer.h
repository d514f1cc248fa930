/* writer: decides what the flight recorder keeps for how long, and writes it to three tiers (tier.h).
 *
 *     seconds   every sample, for an hour or more; and the events that exceed their topic's rate limit
 *     minutes   for a week: the first sample of each minute, and that with the longest wait. As far as the space
 *               allows, also the heaviest clients, and every second in which signs of trouble begin, change or end
 *     events    for a week
 *
 * The rate limits (token_bucket.h) outlast a restart, so a member that keeps crashing does not push the original cause
 * out of the files. On a volume that is nearly full the files stop growing; on a full one the older seconds are removed,
 * and only fatal errors are written. Other entries then wait in a small backlog in memory, until there is room. The
 * writer reads no clock. Only one thread at a time may use it, and calls block on the disk. */
#ifndef FLIGHT_WRITER_H
#define FLIGHT_WRITER_H

#include "base/arena.h"
#include "fs/fs.h"

#include "flight.pb-c.h"

enum { FLIGHT_SIZE_MAX = 16000000 }; /* bytes in all files together */

struct flight_writer;

/* A sample or an event. */
struct flight_entry {
    int64_t wall;
    uint32_t number;      /* as in struct chunk_record */
    uint32_t clock_steps; /* for a sample: how often the wall clock has jumped */
    /* A sample must have a status and a report. If it has no lists, those of the previous sample apply. */
    const Cetcdpb__FlightSample *sample;
    const Cetcdpb__FlightEvent *event;
};

/* Copies `folder` and `head`, and does not touch the disk yet. The folder's parent must exist. */
struct flight_writer *flight_writer_new(struct fs *fs, const char *folder, const Cetcdpb__FlightHead *head)
    __attribute__((returns_nonnull, warn_unused_result));
void flight_writer_free(struct flight_writer *writer);

/* Writes the entry, which is borrowed. After a write error the entry is lost, but later entries are still
 * tried. */
void flight_writer_add(struct flight_writer *writer, const struct flight_entry *entry);
/* Returns why the last entry could not be written; NULL if it was written. */
const struct error *flight_writer_problem(const struct flight_writer *writer);

/* Answers a FlightRead request from at most one file. The response is allocated in `arena`, and has no
 * header. */
Cetcdpb__FlightReadResponse *flight_writer_read(struct flight_writer *writer,
                                                const Cetcdpb__FlightReadRequest *request,
                                                struct arena *arena) __attribute__((returns_nonnull));

#endif
