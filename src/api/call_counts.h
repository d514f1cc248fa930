/* call_counts: a member's counters of gRPC calls, added up by the class of their method (api/classes.def).
 *
 * The flight recorder fills them from the server's own counters, and triage from the /metrics of any etcd, so both count
 * alike. All zeros is empty. All functions are pure. */
#ifndef API_CALL_COUNTS_H
#define API_CALL_COUNTS_H

#include "api/method.h"

struct call_count {
    double begun, ended, succeeded;
};

struct call_counts {
    struct call_count of[API_CLASSES];
    /* The calls that show how clients are served, by their code: the quick ones and logins. Endless streams end with an
     * error as a matter of course, and tools make most other calls. */
    double by_code[GRPC_CODES];
};

/* A streamed read stays open for as long as its client or a throttle likes, which does not show that the member is slow.
 * So it counts as begun only when it has ended. */
void call_counts_begin(struct call_counts *counts, const struct api_method *method, double calls);
void call_counts_end(struct call_counts *counts, const struct api_method *method, enum grpc_code code,
                     double calls);

/* The sum over the classes that have any of the traits (enum api_trait). */
struct call_count call_counts_with(const struct call_counts *counts, unsigned traits);
/* How many calls have begun and not ended. */
double call_count_open(struct call_count count);

#endif
