/* waits: where the time of a member's calls goes, for the tools.
 *
 *     /metrics ─▶ wait_sample ─┐
 *     /metrics ─▶ wait_sample ─┴─▶ waits_between ─▶ waits_largest ─▶ waits_user ◀─ ClientList
 *
 * The unit is seconds of waiting per second, which is also the average number of calls that wait. Our members measure
 * it, for calls that still wait too, and leave out those of etcdtop. For etcd it is estimated. Any thread.
 */
#ifndef ACCOUNTING_WAITS_H
#define ACCOUNTING_WAITS_H

#include "accounting/measure.h"
#include "api/wait.h"
#include "base/bytes.h"

enum { WAIT_SAMPLE_NUMBERS = 32 };

/* What one page of metrics says. Zero-initialised means empty. */
struct wait_sample {
    double numbers[WAIT_SAMPLE_NUMBERS];
    uint32_t seen; /* a bit for each number */
};

/* Call it for each sample of the page. `line` begins with the metric's name, and includes its labels. */
void wait_sample_take(struct wait_sample *sample, struct bytes line, double value);

struct waits {
    double of[WAITS];   /* 0 if the member cannot tell, as etcd cannot of handshakes and pages */
    double calls;       /* that have ended, per second */
    double connections; /* new ones per second; 0 with etcd */
    enum { WAITS_UNKNOWN, WAITS_ESTIMATED, WAITS_MEASURED } source;
};

/* The sample of one of our members from its totals since `started`, in place of a page. */
struct wait_sample wait_sample_of(const struct waits *totals, double started);

/* `span` is the time between two samples of one member, in nanoseconds. `own_reads` is how many reads the tool has made
 * there meanwhile, one at a time. The result is WAITS_UNKNOWN and zero if the member has restarted. */
struct waits waits_between(const struct wait_sample *before, const struct wait_sample *after, int64_t span,
                           double own_reads);

/* Whether the member makes calls wait for this. The others are up to clients, and may last for hours by design. */
static inline bool wait_is_service(enum wait wait)
{
    return wait != WAIT_LOCK && wait != WAIT_READER;
}
/* The sum of those. Divided by `calls`, it is the mean time of a call. */
double waits_service(const struct waits *waits);
/* The largest of those; WAITS if no call has waited. */
enum wait waits_largest(const struct waits *waits);
/* For people: "log sync", "lock holder"; at most 11 columns. */
const char *wait_title(enum wait wait) __attribute__((returns_nonnull));

/* ---- who uses it up, or holds it. `clients` is a result of summary_of_clients, or NULL. ---- */

struct wait_user {
    const Cetcdpb__Client *client;    /* NULL: nobody is known to */
    const Cetcdpb__RequestKind *kind; /* with which it does most of that; may be NULL */
    enum measure_id measure;
    double amount, share; /* as measure_of; from 0 to 1, of all clients */
};

/* The client with the most of a measure, such as MEASURE_COMPACTIONS. Never etcdtop. */
struct wait_user waits_heaviest(const Cetcdpb__ClientListResponse *clients, enum measure_id measure);
/* The same for the measure that uses up what calls wait for. Locks have holders instead: clients->locks. */
struct wait_user waits_user(const Cetcdpb__ClientListResponse *clients, enum wait wait);

#endif
