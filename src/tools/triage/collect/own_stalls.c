#include "tools/triage/collect/own_stalls.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#define PERIOD           (10 * SECOND)
#define TIMER_SLOP       (5 * MILLISECOND)
#define NOTICEABLE_STALL (100 * MILLISECOND)

/* How often this process must be scheduled to get one answer: connect, TLS, HTTP/2, login, request and response. */
enum { WAKEUPS_PER_ANSWER = 6 };

/* The kernel's schedstat file has three numbers. The second is the time that the thread has waited for a CPU. */
int64_t own_stalls_read_queued(void)
{
    char text[80] = "";
    int file = open("/proc/thread-self/schedstat", O_RDONLY | O_CLOEXEC);
    if (file < 0) return 0;

    const char *second = read(file, text, sizeof(text) - 1) > 0 ? strchr(text, ' ') : NULL;
    close(file);
    return second == NULL ? 0 : strtoll(second, NULL, 10);
}

void own_stalls_add(struct delay *delay, int64_t lost)
{
    delay->sum += lost;
    delay->longest = MAX(delay->longest, lost);
}

int64_t own_stalls_sample(struct delay_meter *meter, int64_t now, int64_t queued)
{
    int64_t passed = meter->sampled == 0 ? 0 : now - meter->sampled;
    int64_t late = passed > DELAY_TICK + TIMER_SLOP ? passed - DELAY_TICK : 0;
    int64_t lost = MIN(passed, MAX(late, queued - meter->queued));
    meter->sampled = now;
    meter->queued = queued;

    if (now - meter->period_begun >= PERIOD) {
        meter->recent[1] = meter->recent[0];
        meter->recent[0] = (struct delay){0};
        meter->period_begun = now;
    }
    own_stalls_add(&meter->recent[0], lost);
    meter->total += lost;
    return lost;
}

int64_t own_stalls_exclude(struct delay_meter *meter, int64_t waited, int64_t queued)
{
    int64_t excluded = meter->sampled == 0 ? 0 : MAX(0, waited - MAX(0, queued - meter->queued));
    meter->sampled += excluded;
    meter->total += excluded;
    return excluded;
}

struct delay own_stalls_recent(const struct delay_meter *meter)
{
    const struct delay *recent = meter->recent;
    return (struct delay){recent[0].sum + recent[1].sum, MAX(recent[0].longest, recent[1].longest)};
}

/* The allowance is 0 after a single stall, such as Control-Z, which does not predict further stalls. */
int64_t own_stalls_allowance(const struct delay_meter *meter)
{
    const struct delay recent = own_stalls_recent(meter);
    if (recent.longest < NOTICEABLE_STALL) return 0;
    return MIN(DELAY_ALLOWANCE_MAX,
               MIN(2 * WAKEUPS_PER_ANSWER * recent.longest, 3 * (recent.sum - recent.longest)));
}

bool own_stalls_explains_timeout(struct delay delay, int64_t took, int64_t timeout)
{
    return delay.longest >= NOTICEABLE_STALL && delay.sum > took / 4 && took - delay.sum < timeout &&
           took < timeout + WAKEUPS_PER_ANSWER * delay.longest;
}
