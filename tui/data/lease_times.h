/* lease_times: the time that is left of the leases whose keys are on the screen.
 *
 * A lease is asked for without its keys, so the answer is small and needs no permission to read them. Between two
 * answers its time counts down. There is no I/O and no clock here; see key_request.h. */
#ifndef TUI_DATA_LEASE_TIMES_H
#define TUI_DATA_LEASE_TIMES_H

#include "tui/data/key_request.h"

#include "rpc.pb-c.h"

enum { LEASE_TIMES_MAX = 256 };

enum lease_time_state { LEASE_TIME_UNKNOWN, LEASE_TIME_REFUSED, LEASE_TIME_RUNS, LEASE_TIME_ENDED };

struct lease_time {
    enum lease_time_state state;
    int64_t left, granted; /* seconds; set in the state LEASE_TIME_RUNS */
};

/* Zero-initialised is empty. */
struct lease_times {
    struct timed_lease {
        int64_t lease;
        struct lease_time time; /* as of the last answer */
        int64_t answered;       /* time of the last answer; 0: never */
        uint64_t request;       /* id of the request in flight; 0: none */
        bool is_wanted;
    } leases[LEASE_TIMES_MAX];
    size_t next_place; /* where the search for a free place begins */
    uint64_t last_request;
    Etcdserverpb__LeaseTimeToLiveRequest message;
};

/* Marks all leases as unwanted. Then call lease_times_want for those that are still on the screen. */
void lease_times_begin(struct lease_times *times);
void lease_times_want(struct lease_times *times, int64_t lease);
struct lease_time lease_times_get(const struct lease_times *times, int64_t lease, int64_t now);

/* Returns the nanoseconds to wait before asking again for a lease with `left` seconds: a third of that time,
 * but at least 1 and at most `most` seconds. Clients renew a lease after a third of its time, and asking as
 * often keeps the lease from seeming to run out. */
int64_t lease_times_pause(int64_t left, int64_t most);
bool lease_times_next(struct lease_times *times, int64_t now, struct key_request *request);
void lease_times_answer(struct lease_times *times, const struct key_answer *answer);

#endif
