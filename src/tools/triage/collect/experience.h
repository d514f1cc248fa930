/* experience: the latency and the failures that clients see at one member. Everything else in triage starts from
 * this.
 *
 * Reads are measured: the collector makes linearizable ones. Writes are not, since triage changes nothing. For them,
 * and for the share of calls that fail, the member's metrics tell how its real clients have fared.
 */
#ifndef TOOLS_TRIAGE_COLLECT_EXPERIENCE_H
#define TOOLS_TRIAGE_COLLECT_EXPERIENCE_H

#include "base/buf.h"
#include "tools/triage/collect/scrape.h"

#define EXPERIENCE_SLOW                                                                                      \
    0.2 /* seconds; a call that takes this much longer than its distance explains is slow */

enum { EXPERIENCE_READS_MAX = 64 };

struct experience_read {
    int64_t at, took; /* when the read ended (monotonic), and its duration */
    bool has_failed;
};

/* The seconds that a call at a healthy member spends on its way (distance.h); 0 if unknown. */
struct distance {
    double path;   /* a round trip between this program and the member */
    double jitter; /* what that path adds at times, as when it loses packets */
    double inside; /* the round trips between members that a call needs */
    double excess; /* with etcd, the round trip to the leader if no distance explains it */
};

enum experience_span {
    EXPERIENCE_STATUS = 1, /* from here to the member */
    EXPERIENCE_CALL = 2,   /* as the member itself times a call: from there to a quorum */
    EXPERIENCE_READ = EXPERIENCE_STATUS | EXPERIENCE_CALL,
};

/* Times that are doubles are in seconds. NAN: unknown. */
struct experience {
    struct experience_read ring[EXPERIENCE_READS_MAX];
    size_t ring_count;       /* all reads added since experience_forget */
    uint64_t asked, refused; /* our reads, and our failed reads, that the member's metrics include */
    char read_error[100];    /* the error of the last failed read */
    unsigned ruled_codes;    /* bit i: calls that end with code i are refused by rules, and do not count */
    struct distance distance;

    /* experience_derive computes the remaining fields from about the last ten seconds. */
    size_t reads, reads_failed, reads_slow;
    double read_peak;     /* the slowest read since the last derivation, or else the last read */
    size_t derived_count; /* ring_count at the last derivation */
    double read_last, read_typical, read_worst;
    double write_typical, write_p99;
    double calls, failed_share; /* the clients' calls, and the share that failed */
    enum grpc_code failed_code; /* the most frequent code of the failed calls */

    bool cannot_read;      /* the last read timed out, or the last two failed */
    bool reads_are_bad;    /* many reads are slow or fail */
    bool writes_are_slow;  /* many writes take longer than their limit */
    bool writes_are_stuck; /* proposals wait, and nothing is applied */
    bool calls_fail;
    int64_t bad_since; /* monotonic; when is_bad was last false, or the first derivation */
    bool is_bad;       /* any of the flags above is set */
    bool is_doubtful;  /* not bad, but something has gone wrong once: more samples will decide */
};

void experience_init(struct experience *experience);
/* Records a test read. `error` is NULL if the read succeeded. */
void experience_add_read(struct experience *experience, int64_t now, int64_t took, const char *error);
/* Drops the reads so far, because the process that answered them has ended. */
void experience_forget(struct experience *experience);
/* Computes the derived fields. `scrapes` are the member's recent metrics, newest first. */
void experience_derive(struct experience *experience, const struct scrape *const *scrapes, size_t count,
                       int64_t now, int64_t interval);
/* Returns the seconds above which a call over this span is slow. */
double experience_limit(const struct experience *experience, enum experience_span span);
/* Returns the seconds of the quickest of the last reads that succeeded; NAN if there is none. */
double experience_quickest(const struct experience *experience);
/* Whether the last read began at this time or later, and has succeeded. */
bool experience_has_read_since(const struct experience *experience, int64_t since);
/* Whether calls are slow, as opposed to merely refused. */
bool experience_has_waits(const struct experience *experience);
/* Appends what is bad, such as "reads at m3 take up to 2.0s and 30% fail". */
void experience_describe(struct buf *out, const struct experience *experience, const char *member);

#endif
