/* probes: what the collector has measured at one member for the sake of its vital signs (vitals.h).
 *
 * A write probe is a few test entries, sent through the member one after another. They are requests to list the
 * alarms, which every etcd since 3.4 puts into its log, and which change neither data nor revision. Each one times a
 * write, and makes every member's disk sync. Between two write probes, extra entries are sent while a disk is in doubt
 * (vitals.h) or being tested (storing.h).
 *
 * A certificate probe asks a port for /version, only to see the TLS handshake. A server shows its certificate before it
 * judges the client's, so this works where the port then refuses us. */
#ifndef TOOLS_TRIAGE_COLLECT_PROBES_H
#define TOOLS_TRIAGE_COLLECT_PROBES_H

#include "base/validity.h"
#include "tools/triage/collect/vitals.h"

#include "rpc.pb-c.h"

#include <stddef.h>

struct answer;
struct model_member;

/* The server name of a handshake that has no client certificate to offer. etcd logs it with the rejected connection,
 * which tells operators, and our reader of logs, that no client has failed. */
#define PROBE_SERVER_NAME "etcdctl-diagnose.invalid"

/* Seconds from which a sync counts as slow. This is the first bound of etcd's histogram above MODEL_FSYNC_SLOW: the
 * bucket below holds both good and slow syncs, so it proves nothing. */
#define SYNC_SURELY_SLOW 0.016

enum {
    PROBE_ENTRIES = 5,         /* test entries in one write probe */
    PROBE_PERIOD_SECONDS = 60, /* between the probes of a dashboard */
};

enum probe_outcome {
    PROBE_UNSENT,
    PROBE_ANSWERED,
    PROBE_FAILED,
    PROBE_DENIED,      /* this user may not send it */
    PROBE_MISDIRECTED, /* a load balancer has sent it to another member */
};

enum probe_port { PROBE_CLIENT_PORT, PROBE_PEER_PORT, PROBE_PORTS };

/* All zeros means that nothing has been measured. Times are monotonic. */
struct probes {
    /* The last write probe. */
    enum probe_outcome outcome; /* of its last entry */
    int64_t ended_at;           /* the same */
    int64_t begun_at;           /* when its first entry was sent */
    size_t entries;             /* how many have ended */
    double took[PROBE_ENTRIES]; /* seconds of those that were answered, in ascending order */
    size_t answered, failed;
    bool lacked_metrics; /* as it began */
    unsigned repeats;    /* how often it has been repeated, because it had not shown the sync time */

    /* The last test entry, which may be an extra one. */
    enum probe_outcome last_outcome;
    int64_t last_ended_at;

    struct probe_certificate {
        enum probe_outcome outcome;
        int64_t ended_at;
        struct validity validity; /* zero if the port does not use TLS */
        bool has_proxy_failed;
    } certificates[PROBE_PORTS];

    /* The last sync time that was known. It stands in while an idle member syncs nothing. */
    struct vital sync;
    int64_t synced_at;
    int64_t doubted_since; /* since when it is in doubt */
    bool is_in_doubt;      /* most of its last syncs were slow, but that may be chance */
};

/* The request that makes a test entry. */
extern const Etcdserverpb__AlarmRequest probes_entry;

/* Whether the member's next test entry, or a handshake with its port, should be sent at the monotonic time `now`. */
bool probes_want_entry(const struct model *model, const struct model_member *member, int64_t now);
bool probes_want_handshake(const struct model *model, const struct model_member *member, enum probe_port port,
                           int64_t now);
/* An upper bound on the mean seconds of the member's syncs during the last write probe; INFINITY if there is none. */
double probes_sync_bound(const struct probes *probes);
/* The monotonic time before which the member gets no further test entry. */
int64_t probes_pause_end(const struct model_member *member);

/* Record an ANSWER_ENTRY, and an ANSWER_CLIENT_CERTIFICATE or ANSWER_PEER_CERTIFICATE. */
void probes_apply_entry(struct model *model, const struct answer *answer);
void probes_apply_certificate(struct model *model, const struct answer *answer);
/* Whether the last write probe is over: all its entries have ended, or one was denied. */
bool probes_have_ended(const struct probes *probes);

#endif
