/* checker: checks during a simulation that the cluster keeps its promises.
 *
 * It observes what members store and send (sim_checker_event, sim_checker_observe), and what clients
 * requested and received (operations, watches, leases, hashes). The first member that commits an
 * entry provides it, and the entry is applied to a model (sim/model.h). Everything else is compared
 * with the model.
 *
 * These properties are checked:
 *
 * - Raft (paper, figure 3): one leader per term; one candidacy and one vote per member and term; a committed
 *   entry is the same on all members; logs that agree at an entry agree before it; a new leader has all
 *   committed entries; only committed entries are applied.
 * - A member's revision is that of the entries it has applied, even after a restart: state and applied index
 *   are stored together.
 * - Linearizability. Committed entries have a total order, and every answer contains its revision. So it is
 *   sufficient to check that each answer is correct in this order, and that an operation which began after
 *   the answer to another one comes after it.
 * - An acknowledged write is committed exactly once, a refused one never. A write that its client gave up is
 *   never committed if its member had no leader since the write began.
 * - Watches: events arrive in order of revision, each once and none missing, with all events of a revision in
 *   one response, and with the previous value if requested. A bookmark comes after all earlier events and not
 *   before the watch's start. A gap is reported together with a compact revision that explains it.
 * - A lease that is kept alive is not revoked too early (clients allow for clock drift). All keys of a
 *   revoked lease are deleted in one revision.
 * - A database sent to another member is valid. A backup contains the state at its index.
 * - Members with the same revision and compact revision have the same HashKV.
 *
 * Only the first violation is recorded; after it nothing is checked. Times are simulated.
 */
#ifndef TESTS_SIM_CHECKER_H
#define TESTS_SIM_CHECKER_H

#include "sim/sim_cluster.h"
#include "tests/sim/model.h"

#include "rpc.pb-c.h"

struct sim_checker;

struct sim_checker *sim_checker_new(struct sim_cluster *cluster)
    __attribute__((returns_nonnull, warn_unused_result));
void sim_checker_free(struct sim_checker *checker); /* accepts NULL */
/* The first violation; NULL: none. */
const char *sim_checker_violation(const struct sim_checker *checker);
/* Reports a violation that the caller has found. */
void sim_checker_fail(struct sim_checker *checker, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
const struct sim_model *sim_checker_model(const struct sim_checker *checker);
/* Number of answers and responses compared so far. */
uint64_t sim_checker_checks(const struct sim_checker *checker);
uint64_t sim_checker_elections(const struct sim_checker *checker);

/* ---- members ---- */

/* Pass all events from sim_cluster_options.on_event to this function. */
void sim_checker_event(struct sim_checker *checker, const struct sim_event *event);
/* Examines a running member. Call this before handling the member's replies and watch responses. Events do it
 * automatically. */
void sim_checker_observe(struct sim_checker *checker, size_t member);
/* The member has got another data directory, so it does not remember how it has voted. */
void sim_checker_forget(struct sim_checker *checker, size_t member);
/* Whether the member's database was edited, so that its revision may be wrong. */
void sim_checker_excuse(struct sim_checker *checker, size_t member, bool is_edited);
/* The member has made a backup, which is this file on its disk. */
void sim_checker_backup(struct sim_checker *checker, size_t member, const char *path);

/* ---- operations ---- */

/* A client's request. The caller keeps this from its start until its answer. */
struct sim_operation {
    uint64_t floor_index;   /* highest index of any operation answered before it began */
    int64_t floor_revision; /* highest revision shown by then */
    int64_t floor_compact;  /* highest compact revision by then */
    uint64_t id;            /* writes only: id of the proposal */
    int64_t begun_at;
};

void sim_checker_begin(const struct sim_checker *checker, struct sim_operation *operation);
/* A write, lease operation or compaction was answered. `revision` is that in the header. `answer` is the
 * answer as text (sim/answer.h); empty: not checked. */
void sim_checker_written(struct sim_checker *checker, const struct sim_operation *operation,
                         enum api_error status, int64_t revision, struct bytes answer);
/* The answer says that the operation was not and never will be carried out. */
void sim_checker_refused(struct sim_checker *checker, const struct sim_operation *operation);
/* The client of this member gave the operation up, and it was returned. It may be carried out only if the
 * member has known a leader since it began. */
void sim_checker_given_up(struct sim_checker *checker, const struct sim_operation *operation, size_t member);
/* A range was answered. */
void sim_checker_range(struct sim_checker *checker, const struct sim_operation *operation,
                       const Etcdserverpb__RangeRequest *request,
                       const Etcdserverpb__RangeResponse *response);
/* A range was answered with API_ERROR_COMPACTED or API_ERROR_FUTURE_REVISION. */
void sim_checker_range_refused(struct sim_checker *checker, const struct sim_operation *operation,
                               const Etcdserverpb__RangeRequest *request, enum api_error error);
void sim_checker_hash(struct sim_checker *checker, const Etcdserverpb__HashKVResponse *response);

/* ---- watches ---- */

/* What a watcher has received. Keys must stay valid as long as the watcher. */
struct sim_watcher {
    int64_t id; /* in its stream; not 0 */
    struct bytes key;
    struct bytes range_end;
    bool no_put, no_delete, prev_kv;
    int64_t next; /* first revision it has not received, from which it can resume; 0: it starts now */
    bool created; /* in the current stream */
    bool canceled;
};

/* A stream with these watchers has received a response. */
void sim_checker_watch(struct sim_checker *checker, struct sim_watcher *watchers, size_t count,
                       const Etcdserverpb__WatchResponse *response);
/* Checks that the watcher has received everything by now. */
void sim_checker_watch_complete(struct sim_checker *checker, const struct sim_watcher *watcher);

/* ---- leases ---- */

/* A client was told that the lease is alive, and relies on this until `until`. */
void sim_checker_lease_alive(struct sim_checker *checker, int64_t lease, int64_t until);
/* A leader has reported the remaining time of a lease. */
void sim_checker_lease_time(struct sim_checker *checker,
                            const Etcdserverpb__LeaseTimeToLiveResponse *response);
/* A client has asked to revoke the lease, so nobody relies on it any more. */
void sim_checker_lease_given_up(struct sim_checker *checker, int64_t lease);

#endif
