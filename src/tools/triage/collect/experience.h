/* experience: what a client experiences at one member. Everything else in triage starts from this.
 *
 * Reads are measured: the collector makes linearizable ones. Writes are not, since triage changes nothing. For
 * them, and for the share of calls that fail, the member's metrics tell how its real clients have fared.
 */
#ifndef TOOLS_TRIAGE_COLLECT_EXPERIENCE_H
#define TOOLS_TRIAGE_COLLECT_EXPERIENCE_H

#include "base/buf.h"
#include "tools/triage/collect/scrape.h"

#define EXPERIENCE_SLOW 0.2 /* seconds; a read or a write that takes longer is bad */

enum { EXPERIENCE_READS_MAX = 64 };

struct experience_read {
    int64_t at, took; /* monotonic; when it ended */
    bool has_failed;
};

/* Times that are doubles are in seconds. NAN: unknown. */
struct experience {
    struct experience_read ring[EXPERIENCE_READS_MAX];
    size_t ring_count;       /* of all that were added since experience_forget */
    uint64_t asked, refused; /* our reads that the member has counted, and has counted as failed */
    char read_error[100];    /* of the last read that failed */

    /* Derived, from about the last ten seconds. */
    size_t reads, reads_failed, reads_slow;
    double read_peak;     /* of the reads since the last derivation; without any, the last one */
    size_t derived_count; /* ring_count then */
    double read_last, read_typical, read_worst;
    double write_typical, write_p99;
    double calls, failed_share; /* of clients */
    enum grpc_code failed_code; /* the commonest */

    bool cannot_read;      /* the last read has failed, and that is no exception */
    bool reads_are_bad;    /* many are slow or fail */
    bool writes_are_slow;  /* many are */
    bool writes_are_stuck; /* proposals wait, and nothing is applied */
    bool calls_fail;
    bool is_bad;      /* any of these */
    bool is_doubtful; /* not bad, but something has gone wrong once: more samples will decide */
};

void experience_init(struct experience *experience);
/* `error` is NULL if the read succeeded. */
void experience_add_read(struct experience *experience, int64_t now, int64_t took, const char *error);
/* Drops the reads so far, because the process that answered them has ended. */
void experience_forget(struct experience *experience);
/* `scrapes` are the member's last ones, newest first. */
void experience_derive(struct experience *experience, const struct scrape *const *scrapes, size_t count,
                       int64_t now, int64_t interval);
/* Whether the last read began at this time or later, and has succeeded. */
bool experience_has_read_since(const struct experience *experience, int64_t since);
/* Whether calls take too long, and are not only refused. */
bool experience_has_waits(const struct experience *experience);
/* Appends what is bad, such as "reads at m3 take up to 2.0s and 30% fail". */
void experience_describe(struct buf *out, const struct experience *experience, const char *member);

#endif
