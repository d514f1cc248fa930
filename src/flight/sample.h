/* sample: what those who write and read a FlightSample (proto/flight.proto) agree on. */
#ifndef FLIGHT_SAMPLE_H
#define FLIGHT_SAMPLE_H

#include "flight.pb-c.h"

enum sample_number {
#define OF_NODE(name, ...)  SAMPLE_##name,
#define MEASURED(name, ...) SAMPLE_##name,
#define EXTRA(name)         SAMPLE_##name,
#include "flight/numbers.def"
    SAMPLE_NUMBERS
};

/* The counts of each method. */
enum { SAMPLE_BEGUN, SAMPLE_ENDED, SAMPLE_SUCCEEDED, SAMPLE_METHOD_COUNTS };

/* 0 if the sample is of a release that lacks it. */
static inline int64_t sample_number(const Cetcdpb__FlightSample *sample, enum sample_number number)
{
    return (size_t)number < sample->n_numbers ? sample->numbers[number] : 0;
}

/* Turns the ages in a report into uptimes, or back. The results are rounded down to a multiple of `grain`. */
void sample_flip_ages(Cetcdpb__Report *report, uint32_t grain);
/* Keeps `count` clients and kinds of requests, and of each client `details` kinds and one connection less. */
void sample_trim_clients(Cetcdpb__ClientListResponse *list, size_t count, size_t details);

/* What is unusual in a second. This is no diagnosis: it only chooses the seconds that are worth keeping and judging. */
struct sample_trouble {
    uint32_t signs; /* a bit for each; 0: the second is calm */
    uint32_t wait;  /* the longest, in milliseconds */
};

/* Both have a status and a report. */
struct sample_trouble sample_trouble(const Cetcdpb__FlightSample *before, const Cetcdpb__FlightSample *now);

#endif
