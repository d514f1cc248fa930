#include "tools/triage/collect/experience.h"

#include "base/duration.h"
#include "tools/triage/units.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define WINDOW             (10 * SECOND)
#define RECENT             (3 * SECOND) /* a problem is over after this long without it */
#define TIMEOUT_MARGIN     1.3 /* a failed read that took this many seconds beyond the slow limit has timed out */
#define WRITES_STUCK_AFTER (3 * SECOND / 2)
#define BAD_SHARE          0.2  /* the share of bad reads or writes that is a problem */
#define FAILED_SHARE       0.05 /* the share of calls failing through the member's fault that is a problem */
#define DENIED_SHARE       0.3  /* the share of calls failing through the client's fault that is a problem */

/* The minimum counts for a problem. A single slow call may be an election or chance. */
enum { BAD_CALLS_MIN = 2, FAILED_CALLS_MIN = 3, DENIED_PER_SECOND_MIN = 3 };

void experience_init(struct experience *experience)
{
    *experience = (struct experience){.ring_count = 0};
    experience_derive(experience, NULL, 0, 0, 0);
}

void experience_add_read(struct experience *experience, int64_t now, int64_t took, const char *error)
{
    experience->ring[experience->ring_count++ % EXPERIENCE_READS_MAX] =
        (struct experience_read){.at = now, .took = took, .has_failed = error != NULL};
    experience->asked++;
    if (error != NULL) snprintf(experience->read_error, sizeof(experience->read_error), "%s", error);
}

void experience_forget(struct experience *experience)
{
    experience->ring_count = experience->derived_count = 0;
}

double experience_limit(const struct experience *experience, enum experience_span span)
{
    const struct distance *distance = &experience->distance;
    /* Allow 1.5 times the latency between members: they work in batches, so on average a call first waits for
     * half of the previous batch. */
    return EXPERIENCE_SLOW + ((span & EXPERIENCE_STATUS) != 0 ? distance->path + distance->jitter : 0) +
           ((span & EXPERIENCE_CALL) != 0 ? 1.5 * distance->inside : 0);
}

/* ---- Evaluating our test reads ---- */

static int compare_doubles(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

static const struct experience_read *read_at(const struct experience *experience, size_t age)
{
    return &experience->ring[(experience->ring_count - 1 - age) % EXPERIENCE_READS_MAX];
}

double experience_quickest(const struct experience *experience)
{
    double quickest = NAN;
    for (size_t age = 0; age < experience->ring_count && age < EXPERIENCE_READS_MAX; age++) {
        const struct experience_read *read = read_at(experience, age);
        if (!read->has_failed && read_at(experience, 0)->at - read->at <= WINDOW)
            quickest = fmin(quickest, (double)read->took / 1e9);
    }
    return quickest;
}

bool experience_has_read_since(const struct experience *experience, int64_t since)
{
    const struct experience_read *last = experience->ring_count > 0 ? read_at(experience, 0) : NULL;
    return last != NULL && !last->has_failed && last->at - last->took >= since;
}

/* Evaluates the recent test reads, by the time spent in bad reads as well as by their number. Test reads run one at
 * a time, so one slow read represents all the reads that clients began meanwhile. */
static void derive_reads(struct experience *experience, int64_t now, int64_t interval)
{
    double times[EXPERIENCE_READS_MAX], limit = experience_limit(experience, EXPERIENCE_READ);
    size_t count = 0;
    int64_t last_bad = 0, bad_time = 0, begun = now;
    experience->reads_failed = experience->reads_slow = 0;

    for (; count < experience->ring_count && count < EXPERIENCE_READS_MAX; count++) {
        const struct experience_read *read = read_at(experience, count);
        if (now - read->at > WINDOW + 2 * interval) break;
        times[count] = (double)read->took / 1e9;
        begun = read->at - read->took;
        if (!read->has_failed && times[count] <= limit) continue;
        *(read->has_failed ? &experience->reads_failed : &experience->reads_slow) += 1;
        bad_time += read->took;
        if (last_bad == 0) last_bad = read->at;
    }

    const struct experience_read *last = count > 0 ? read_at(experience, 0) : NULL;
    bool is_current = last != NULL && now - last->at <= RECENT + interval;
    size_t bad = experience->reads_failed + experience->reads_slow;
    bool is_recent = bad > 0 && now - last_bad <= RECENT + interval;
    bool is_frequent = bad >= BAD_CALLS_MIN && (experience->reads_failed >= FAILED_CALLS_MIN ||
                                                (double)bad >= BAD_SHARE * (double)count ||
                                                (double)bad_time >= BAD_SHARE * (double)(now - begun));

    experience->reads = count;
    experience->read_last = is_current ? times[0] : NAN;
    experience->read_peak = experience->read_last;
    for (size_t age = 0; age < count && experience->derived_count + age < experience->ring_count; age++)
        experience->read_peak = fmax(experience->read_peak, times[age]);
    experience->derived_count = experience->ring_count;

    experience->cannot_read = is_current && last->has_failed &&
                              (experience->read_last >= limit + TIMEOUT_MARGIN ||
                               (count > 1 && read_at(experience, 1)->has_failed));
    experience->reads_are_bad = experience->cannot_read || (is_recent && is_frequent);
    experience->is_doubtful = bad > 0;

    qsort(times, count, sizeof(times[0]), compare_doubles);
    experience->read_typical = count > 0 ? times[count / 2] : NAN;
    experience->read_worst = count > 0 ? times[count - 1] : NAN;
}

/* ---- Evaluating the clients' writes and calls, from metrics ---- */

/* Returns the newest scrape that is at least `span` older than scrapes[0], or else the oldest scrape. */
static const struct scrape *scrape_before(const struct scrape *const *scrapes, size_t count, int64_t span)
{
    size_t age = 1;
    while (age + 1 < count && scrapes[0]->at - scrapes[age]->at < span) age++;
    return scrapes[age];
}

static void derive_writes(struct experience *experience, const struct scrape *const *scrapes, size_t count)
{
    const struct scrape *now = scrapes[0], *first = scrape_before(scrapes, count, WINDOW),
                        *recent = scrape_before(scrapes, count, RECENT);
    experience->write_typical = histogram_quantile(&first->write, &now->write, 0.5);
    experience->write_median = histogram_median_bucket(&first->write, &now->write);
    experience->write_p99 = histogram_quantile(&recent->write, &now->write, 0.99);
    double limit = experience_limit(experience, EXPERIENCE_CALL),
           slow = histogram_above(&first->write, &now->write, limit);
    experience->writes_are_slow = slow >= BAD_CALLS_MIN &&
                                  slow >= BAD_SHARE * histogram_observed(&first->write, &now->write) &&
                                  histogram_above(&recent->write, &now->write, limit) > 0;

    size_t waiting = 0;
    while (waiting < count && scrapes[waiting]->proposals_pending > 0 &&
           scrapes[waiting]->proposals_applied == now->proposals_applied)
        waiting++;
    experience->writes_are_stuck = waiting > 1 && now->at - scrapes[waiting - 1]->at >= WRITES_STUCK_AFTER;
    experience->is_doubtful |= slow > 0 || waiting > 1;
}

static bool blames_client(enum grpc_code code)
{
    return code == GRPC_INVALID_ARGUMENT || code == GRPC_NOT_FOUND || code == GRPC_ALREADY_EXISTS ||
           code == GRPC_PERMISSION_DENIED || code == GRPC_FAILED_PRECONDITION || code == GRPC_OUT_OF_RANGE ||
           code == GRPC_UNAUTHENTICATED;
}

static double increase(double before, double now)
{
    return now < before ? now : now - before;
}

/* The clients' calls between two scrapes. */
struct calls {
    double all, failed, seconds;
    enum grpc_code code; /* the most frequent code of the failed calls */
    bool often_fail;
};

static struct calls count_calls(const struct experience *experience, const struct scrape *first,
                                const struct scrape *now)
{
    struct calls calls = {.seconds = (double)(now->at - first->at) / 1e9, .code = GRPC_OK};
    double most = 0;
    for (int code = 0; code < GRPC_CODES; code++) {
        if ((experience->ruled_codes >> code & 1) != 0) continue;
        double more = increase(first->calls.by_code[code], now->calls.by_code[code]);
        calls.all += more;
        if (code == GRPC_OK) continue;
        calls.failed += more;
        if (more <= most) continue;
        most = more;
        calls.code = (enum grpc_code)code;
    }

    calls.failed = fmax(0, calls.failed - (now->own_failures - first->own_failures));
    calls.all = fmax(calls.failed, calls.all - (now->own_reads - first->own_reads));
    calls.often_fail = calls.failed > 0 &&
                       calls.failed >= (blames_client(calls.code) ? DENIED_SHARE : FAILED_SHARE) * calls.all;
    return calls;
}

/* Whether calls have failed between more than one pair of scrapes. */
static bool fail_repeatedly(const struct experience *experience, const struct scrape *const *scrapes,
                            size_t count)
{
    size_t times = 0;
    for (size_t age = 0; age + 1 < count; age++)
        times += count_calls(experience, scrapes[age + 1], scrapes[age]).failed > 0;
    return times > 1;
}

/* Decides whether the clients' calls fail. Refusals count only if they persist, or are many and recur. A few may be
 * typos, and a single burst may be the calls in flight when a permission was revoked. */
static void derive_calls(struct experience *experience, const struct scrape *const *scrapes, size_t count)
{
    const struct scrape *first = scrape_before(scrapes, count, RECENT);
    const struct calls calls = count_calls(experience, first, scrapes[0]),
                       earlier = count_calls(experience, scrape_before(scrapes, count, WINDOW), first);
    bool is_denied = blames_client(calls.code);
    bool goes_on = earlier.often_fail && earlier.failed >= FAILED_CALLS_MIN;

    experience->calls = calls.all;
    experience->failed_code = calls.code;
    if (!(calls.all > 0)) return;
    experience->failed_share = calls.failed / calls.all;
    experience->calls_fail = calls.often_fail && calls.failed >= FAILED_CALLS_MIN &&
                             (!is_denied || goes_on ||
                              (calls.failed >= DENIED_PER_SECOND_MIN * calls.seconds &&
                               fail_repeatedly(experience, scrapes, count)));
    experience->is_doubtful |=
        calls.often_fail && (!is_denied || calls.failed > 1 || calls.code == GRPC_UNAUTHENTICATED);
}

void experience_derive(struct experience *experience, const struct scrape *const *scrapes, size_t count,
                       int64_t now, int64_t interval)
{
    experience->write_typical = experience->write_p99 = experience->calls = experience->failed_share = NAN;
    experience->writes_are_slow = experience->writes_are_stuck = experience->calls_fail = false;
    experience->failed_code = GRPC_OK;
    derive_reads(experience, now, interval);
    if (count > 1) {
        derive_writes(experience, scrapes, count);
        derive_calls(experience, scrapes, count);
    }
    experience->is_bad = experience->reads_are_bad || experience->writes_are_slow ||
                         experience->writes_are_stuck || experience->calls_fail;
    if (!experience->is_bad || experience->bad_since == 0) experience->bad_since = now;
    experience->is_doubtful &= !experience->is_bad;
}

bool experience_has_waits(const struct experience *experience)
{
    return (experience->reads_are_bad &&
            experience->read_worst > experience_limit(experience, EXPERIENCE_READ)) ||
           experience->writes_are_slow || experience->writes_are_stuck;
}

/* ---- Describing the symptoms in words ---- */

static void describe_reads(struct buf *out, const struct experience *experience, const char *member)
{
    const struct unit_text failed =
        units_percent((double)experience->reads_failed / (double)experience->reads);
    if (experience->reads_failed == experience->reads) {
        buf_printf(out, "reads at %s fail", member);
    } else if (experience->read_worst <= experience_limit(experience, EXPERIENCE_READ)) {
        buf_printf(out, "%s of reads at %s fail", failed.text, member);
    } else {
        bool is_typical = experience->read_typical > experience_limit(experience, EXPERIENCE_READ);
        buf_printf(out, "reads at %s take %s%s", member, is_typical ? "" : "up to ",
                   units_seconds(is_typical ? experience->read_typical : experience->read_worst).text);
        if (experience->reads_failed > 0) buf_printf(out, " and %s fail", failed.text);
    }
}

/* The times come from a histogram, so only the bounds of its buckets are certain. */
static void describe_writes(struct buf *out, const struct experience *experience)
{
    const struct histogram_bucket median = experience->write_median;
    double limit = experience_limit(experience, EXPERIENCE_CALL);
    if (experience->writes_are_stuck)
        buf_append_string(out, "do not finish");
    else if (!(median.low >= limit))
        buf_printf(out, "often take more than %s", units_seconds(limit).text);
    else if (isfinite(median.high))
        buf_printf(out, "take %s to %s", units_seconds(median.low).text, units_seconds(median.high).text);
    else
        buf_printf(out, "take more than %s", units_seconds(median.low).text);
}

void experience_describe(struct buf *out, const struct experience *experience, const char *member)
{
    size_t start = out->size;
    if (experience->reads_are_bad) describe_reads(out, experience, member);
    if (experience->writes_are_stuck || experience->writes_are_slow) {
        if (out->size > start)
            buf_append_string(out, ", writes ");
        else
            buf_printf(out, "writes at %s ", member);
        describe_writes(out, experience);
    }

    if (!experience->calls_fail) return;
    bool is_first = out->size == start;
    buf_printf(out, "%s%s of calls%s%s fail with %s", is_first ? "" : ", ",
               units_percent(experience->failed_share).text, is_first ? " at " : "", is_first ? member : "",
               grpc_code_name(experience->failed_code));
}
