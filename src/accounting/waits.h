/* waits: works out from two scrapes of a member's metrics what its calls wait for, and which client causes that.
 *
 *     /metrics ─▶ wait_sample ─┐
 *     /metrics ─▶ wait_sample ─┴─▶ waits_between ─▶ waits_largest ─▶ waits_top_client ◀─ ClientList
 *
 * The unit is seconds of waiting per second, which is also the average number of waiting calls. A cetcd member measures
 * this itself, including calls that are still waiting and excluding those of etcdtop. For an original etcd it is
 * estimated. Any thread may use this module.
 */
#ifndef ACCOUNTING_WAITS_H
#define ACCOUNTING_WAITS_H

#include "accounting/measure.h"
#include "api/call_counts.h"
#include "api/wait.h"
#include "base/bytes.h"

enum { WAIT_SAMPLE_NUMBERS = 32 };

/* The numbers from one scrape of /metrics. Zero-initialised means empty. */
struct wait_sample {
    double numbers[WAIT_SAMPLE_NUMBERS];
    uint32_t seen; /* bit i is set if the scrape had numbers[i] */
};

/* Adds one line of /metrics. `line` begins with the metric's name, and includes its labels. */
void wait_sample_add_metric(struct wait_sample *sample, struct bytes line, double value);
/* Adds the counts of gRPC calls from the same scrape. */
void wait_sample_add_calls(struct wait_sample *sample, const struct call_counts *counts);

struct waits {
    /* by enum wait, in seconds per second; 0 where unknown, as for etcd's handshakes and page reads */
    double of[WAITS];
    double calls;       /* completed calls per second */
    double connections; /* new connections per second; 0 with an original etcd */
    enum { WAITS_UNKNOWN, WAITS_ESTIMATED, WAITS_MEASURED } source;
};

/* Builds a sample without a scrape, from the totals that a cetcd member has accumulated since its start time
 * `started`. */
struct wait_sample wait_sample_of(const struct waits *totals, double started);

/*
 * Computes the waits between two samples of one member, taken `span` nanoseconds apart. `own_reads` is how many
 * reads the tool itself sent to the member meanwhile, one at a time. If the member has restarted, the result is
 * WAITS_UNKNOWN with all numbers zero.
 */
struct waits waits_between(const struct wait_sample *before, const struct wait_sample *after, int64_t span,
                           double own_reads);

/* Whether the member is responsible for this wait. Waits for locks and slow readers depend on clients, and may last for
 * hours by design. */
static inline bool wait_is_service_time(enum wait wait)
{
    return wait != WAIT_LOCK && wait != WAIT_READER;
}
/* Sums the waits that the member is responsible for. Divided by `calls`, this is the mean latency. */
double waits_service_time(const struct waits *waits);
/* Returns the largest wait that the member is responsible for; WAITS if no call has waited. */
enum wait waits_largest(const struct waits *waits);
/* Returns a label of at most 11 columns, such as "log sync" or "lock holder". */
const char *wait_title(enum wait wait) __attribute__((returns_nonnull));

/* ---- the clients that cause the waits. `clients` is a result of summary_of_clients, or NULL. ---- */

struct wait_user {
    const Cetcdpb__Client *client;    /* NULL: no such client is known */
    const Cetcdpb__RequestKind *kind; /* the client's kind of request that contributes most; may be NULL */
    enum measure_id measure;
    double amount, share; /* the client's value of `measure`, and its fraction of all clients' total */
};

/* Returns the client with the highest value of a measure, such as MEASURE_COMPACTIONS. Ignores etcdtop. */
struct wait_user waits_heaviest(const Cetcdpb__ClientListResponse *clients, enum measure_id measure);
/* Returns the client that uses most of the resource behind a wait. For lock holders, see clients->locks instead. */
struct wait_user waits_top_client(const Cetcdpb__ClientListResponse *clients, enum wait wait);

#endif
