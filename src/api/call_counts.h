/* call_counts: a member's counters of gRPC calls, added up by the class of their method (api/classes.def).
 *
 * The flight recorder fills them from the server's own counters, and triage from the /metrics of any etcd, so
 * both count alike. A zeroed struct is empty. All functions are pure. */
#ifndef API_CALL_COUNTS_H
#define API_CALL_COUNTS_H

#include "api/method.h"

struct call_count {
    double begun, ended, succeeded;
};

struct call_counts {
    struct call_count of[API_CLASSES];
    /* Ended calls by gRPC status code. Only API_IS_QUICK calls and logins count, because they show how well
     * clients are served. Endless streams routinely end with an error, and most other calls come from
     * tools. */
    double by_code[GRPC_CODES];
};

/* Counts calls that have begun. A streamed read is the exception, and counts as begun only in
 * call_counts_end: it stays open as long as its client or a throttle likes, which does not mean that the
 * member is slow. */
void call_counts_begin(struct call_counts *counts, const struct api_method *method, double calls);
void call_counts_end(struct call_counts *counts, const struct api_method *method, enum grpc_code code,
                     double calls);

/* Sums the counts of the classes that have any of the `traits` (enum api_trait). */
struct call_count call_counts_with(const struct call_counts *counts, unsigned traits);
/* How many calls have begun and not ended. */
double call_count_open(struct call_count count);

#endif
