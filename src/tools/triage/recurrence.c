#include "tools/triage/recurrence.h"

#include <math.h>
#include <stdbool.h>
#include <string.h>

#define BURSTS_APART 3.0
/* three occurrences within this time are a fault even if they form a single burst */
#define RAPID_BURST_WINDOW 10.0
#define BURST_LASTS        5.0
#define PAUSE_GROWTH                                                                                         \
    1.25 /* overdue after this times the last two pauses' sum; covers gRPC's backoff (1.6, with jitter) */
#define PAUSE_MAX 150.0 /* the longest backoff of a gRPC client */

static void push(double times[RECURRENCE_TIMES], double time)
{
    memmove(times + 1, times, (RECURRENCE_TIMES - 1) * sizeof(times[0]));
    times[0] = time;
}

void recurrence_add(struct recurrence *recurrence, double begin, double end)
{
    if (recurrence->count == 0 || begin - recurrence->ends[0] >= BURSTS_APART) {
        push(recurrence->burst_ends, end);
        recurrence->bursts++;
    }
    recurrence->burst_ends[0] = end;
    push(recurrence->ends, end);
    recurrence->count++;
}

double recurrence_lasts(const struct recurrence *recurrence, double now)
{
    double last = recurrence->ends[0];
    if (recurrence->bursts >= RECURRENCE_TIMES) {
        double pauses = last - recurrence->burst_ends[RECURRENCE_TIMES - 1];
        return fmax(0, last + fmin(PAUSE_GROWTH * pauses, PAUSE_MAX) - now);
    }
    bool is_rapid = recurrence->count >= RECURRENCE_TIMES &&
                    last - recurrence->ends[RECURRENCE_TIMES - 1] <= RAPID_BURST_WINDOW;
    return is_rapid ? fmax(0, last + BURST_LASTS - now) : 0;
}
