/* experience: the latency and the failures that clients see at one member. The rest of triage starts from
 * these symptoms.
 *
 * Read latency is measured directly, with the collector's linearizable test reads. Triage writes no key, so
 * write latency and the share of failed calls come from the member's metrics about its real clients. */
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

/* The network latency of a call at a healthy member, in seconds (distance.h); 0 if unknown. */
struct distance {
    double path;   /* a round trip between this program and the member */
    double jitter; /* the extra delay that this path sometimes adds, as when it loses packets */
    double inside; /* the round trips between members that a call needs */
    /* for an original etcd: the round trip to the leader, if distance does not explain it; otherwise 0 */
    double excess;
};

enum experience_span {
    EXPERIENCE_STATUS = 1, /* a status request: only the path from here to the member */
    EXPERIENCE_CALL = 2,   /* as the member itself times a call: from there to a quorum */
    EXPERIENCE_READ = EXPERIENCE_STATUS | EXPERIENCE_CALL,
};

/* What clients experience at one member. Durations of type double are in seconds, and NAN means unknown. */
struct experience {
    struct experience_read ring[EXPERIENCE_READS_MAX];
    size_t ring_count; /* all reads added since experience_forget */
    /* how many of our test reads, and of our failed ones, the member's metrics include */
    uint64_t asked, refused;
    char read_error[100]; /* the error of the last failed read */
    /* bit i: gRPC code i comes from traffic rules, so such calls do not count as failures */
    unsigned ruled_codes;
    struct distance distance;

    /* experience_derive computes the remaining fields from about the last ten seconds. */
    size_t reads, reads_failed, reads_slow;
    double read_peak;     /* the slowest read since the last derivation, or else the last read */
    size_t derived_count; /* ring_count at the last derivation */
    double read_last, read_typical, read_worst;
    double write_typical, write_p99;      /* estimates, for charts and JSON */
    struct histogram_bucket write_median; /* the bounds of the median write */
    double calls, failed_share;           /* the clients' calls, and the share that failed */
    enum grpc_code failed_code;           /* the most frequent code of the failed calls */

    bool cannot_read;      /* the last read timed out, or the last two failed */
    bool reads_are_bad;    /* many reads are slow or fail */
    bool writes_are_slow;  /* many writes take longer than their limit */
    bool writes_are_stuck; /* proposals wait, and nothing is applied */
    bool calls_fail;
    int64_t bad_since; /* monotonic; when is_bad was last false, or the first derivation */
    bool is_bad;       /* any of the flags above is set */
    /* is_bad is false, but there was an isolated failure or delay, so more samples are needed */
    bool is_doubtful;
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
