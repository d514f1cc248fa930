/* sample: the snapshot of a member's counters and status that the flight recorder takes every second (FlightSample in
 * proto/flight.proto). This module names its numbers for writers and readers, and finds signs of trouble in it. */
#ifndef FLIGHT_SAMPLE_H
#define FLIGHT_SAMPLE_H

#include "api/call_counts.h"
#include "base/arena.h"

#include "flight.pb-c.h"

enum sample_number {
#define OF_NODE(name, ...)  SAMPLE_##name,
#define MEASURED(name, ...) SAMPLE_##name,
#define EXTRA(name)         SAMPLE_##name,
#include "flight/numbers.def"
    SAMPLE_NUMBERS
};

/* Returns one of a sample's numbers; 0 if the release that wrote the sample did not have it. */
static inline int64_t sample_number(const Cetcdpb__FlightSample *sample, enum sample_number number)
{
    return (size_t)number < sample->n_numbers ? sample->numbers[number] : 0;
}

/* Write and read a sample's counters of calls. Only the classes up to API_CLASS_LOCK are stored. */
void sample_put_calls(Cetcdpb__FlightSample *sample, const struct call_counts *counts, struct arena *arena);
struct call_counts sample_calls(const Cetcdpb__FlightSample *sample);

/* Converts each event's age in a report into the uptime at which it happened, or back. The results are
 * rounded down to a multiple of `grain`. */
void sample_swap_ages_and_uptimes(Cetcdpb__Report *report, uint32_t grain);
/* Truncates a client list to `count` clients and kinds of requests. Each client keeps `details` kinds and `details` - 1
 * connections. */
void sample_trim_clients(Cetcdpb__ClientListResponse *list, size_t count, size_t details);

/* The signs of trouble in one sample. They are not a diagnosis: they only select the samples worth keeping
 * and analysing. */
struct sample_trouble {
    uint32_t signs; /* one bit for each sign of trouble; 0: none */
    uint32_t wait;  /* the longest wait in this second, in milliseconds */
};

/* Compares two consecutive samples. Both must have a status and a report. */
struct sample_trouble sample_trouble(const Cetcdpb__FlightSample *before, const Cetcdpb__FlightSample *now);

#endif
