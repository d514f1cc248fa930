/* ring: the most recent values of one number, for sparklines. Unknown values are NAN. */
#ifndef TOOLS_TRIAGE_RING_H
#define TOOLS_TRIAGE_RING_H

#include <stddef.h>

enum { RING_SIZE = 240 };

/* All zeros is a valid empty ring. */
struct ring {
    double values[RING_SIZE];
    size_t count; /* at most RING_SIZE */
    size_t next;
};

void ring_push(struct ring *ring, double value);
/* The value `age` steps ago, 0 being the newest; NAN if there is none. */
double ring_at(const struct ring *ring, size_t age);
/* The greatest of the newest `count` values, ignoring unknown ones; NAN if all are unknown. */
double ring_max(const struct ring *ring, size_t count);

#endif
