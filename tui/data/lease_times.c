#include "tui/data/lease_times.h"

#include "base/duration.h"

#include <sys/param.h>

enum { PAUSE_SECONDS_MOST = 10 }; /* the longest wait between two requests for one lease */

/* Returns the lease's index in times->leases, or LEASE_TIMES_MAX if it is not there. */
static size_t index_of(const struct lease_times *times, int64_t lease)
{
    size_t place = 0;
    while (place < LEASE_TIMES_MAX && times->leases[place].lease != lease) place++;
    return place;
}

void lease_times_begin(struct lease_times *times)
{
    for (size_t i = 0; i < LEASE_TIMES_MAX; i++) times->leases[i].is_wanted = false;
}

void lease_times_want(struct lease_times *times, int64_t lease)
{
    size_t place = index_of(times, lease);
    if (place < LEASE_TIMES_MAX) {
        times->leases[place].is_wanted = true;
        return;
    }
    for (size_t tried = 0; tried < LEASE_TIMES_MAX; tried++) {
        struct timed_lease *timed = &times->leases[times->next_place++ % LEASE_TIMES_MAX];
        if (timed->is_wanted) continue;
        *timed = (struct timed_lease){.lease = lease, .is_wanted = true};
        return;
    }
}

struct lease_time lease_times_get(const struct lease_times *times, int64_t lease, int64_t now)
{
    size_t place = index_of(times, lease);
    if (place == LEASE_TIMES_MAX) return (struct lease_time){.state = LEASE_TIME_UNKNOWN};

    struct lease_time time = times->leases[place].time;
    int64_t age = MAX((now - times->leases[place].answered) / SECOND, 0);
    /* The answer is too old to count down from: the lease may have been renewed any number of times since. */
    if (time.state == LEASE_TIME_RUNS && age > MIN(time.left + 1, 2 * PAUSE_SECONDS_MOST))
        time.state = LEASE_TIME_UNKNOWN;
    time.left = MAX(time.left - age, 0);
    return time;
}

int64_t lease_times_pause(int64_t left, int64_t most)
{
    return MAX(MIN(left / 3, most), 1) * SECOND;
}

static bool is_due(const struct timed_lease *timed, int64_t now)
{
    int64_t pause = timed->time.state == LEASE_TIME_RUNS
                        ? lease_times_pause(timed->time.left, PAUSE_SECONDS_MOST)
                        : PAUSE_SECONDS_MOST * SECOND;
    if (!timed->is_wanted || timed->request != 0) return false;
    return timed->answered == 0 || now - timed->answered >= pause;
}

bool lease_times_next(struct lease_times *times, int64_t now, struct key_request *request)
{
    for (struct timed_lease *timed = times->leases; timed < times->leases + LEASE_TIMES_MAX; timed++) {
        if (!is_due(timed, now)) continue;
        etcdserverpb__lease_time_to_live_request__init(&times->message);
        times->message.id = timed->lease;
        timed->request = ++times->last_request;
        *request = (struct key_request){.id = timed->request,
                                        .kind = KEY_REQUEST_CALL,
                                        .method = API_METHOD_LEASE_TIME_TO_LIVE,
                                        .message = &times->message.base};
        return true;
    }
    return false;
}

static struct lease_time lease_time_from_answer(const struct key_answer *answer)
{
    const Etcdserverpb__LeaseTimeToLiveResponse *response = (const void *)answer->message;
    if (response == NULL)
        return (struct lease_time){.state = answer->is_refused ? LEASE_TIME_REFUSED : LEASE_TIME_UNKNOWN};
    if (response->ttl < 0) return (struct lease_time){.state = LEASE_TIME_ENDED};
    return (struct lease_time){LEASE_TIME_RUNS, response->ttl, response->grantedttl};
}

void lease_times_answer(struct lease_times *times, const struct key_answer *answer)
{
    for (struct timed_lease *timed = times->leases; timed < times->leases + LEASE_TIMES_MAX; timed++) {
        if (timed->request != answer->id) continue;
        timed->request = 0;
        timed->answered = answer->now;
        timed->time = lease_time_from_answer(answer);
    }
}
