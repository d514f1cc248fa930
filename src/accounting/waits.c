#include "accounting/waits.h"

#include "accounting/caller.h"
#include "base/duration.h"

#include <assert.h>
#include <sys/param.h>

/* ---- samples ---- */

/* Indexes into wait_sample.numbers. Those below CALLS are the values of enum wait, read from WAIT_METRIC. */
enum number {
    CALLS = WAIT_OTHER,
    CONNECTIONS,
    STARTED_AT,
    READS_BEGUN,
    READS_ENDED,
    WRITES_BEGUN,
    WRITES_ENDED,
    OPEN_LOGINS,
    OPEN_LOCKS,
    OPEN_SNAPSHOTS,
    SLOW_WATCHERS,
    SYNC_TIME,
    SYNCS,
    APPLY_TIME,
    APPLIES,
    ROUND_TRIP_TIME,
    ROUND_TRIPS,
    RANGE_TIME,
    HAS_LEADER,
    PROPOSALS,
    UNAPPLIED,
    DEFRAGMENTING,
    CPU_TIME,
    PROCESSORS,
    NUMBERS,
};
static_assert((int)NUMBERS <= (int)WAIT_SAMPLE_NUMBERS, "a sample has room for all numbers");

/* The metrics that feed each number. If several lines of /metrics match, their values are added with `sign`. */
static const struct source {
    const char *name;
    int number, sign;
} sources[] = {
    {WAIT_CALLS_METRIC, CALLS, 1},
    {WAIT_CONNECTIONS_METRIC, CONNECTIONS, 1},
    {"process_start_time_seconds", STARTED_AT, 1},
    {"process_cpu_seconds_total", CPU_TIME, 1},
    {"go_sched_gomaxprocs_threads", PROCESSORS, 1},
    {"etcd_debugging_mvcc_slow_watcher_total", SLOW_WATCHERS, 1},
    {"etcd_disk_wal_fsync_duration_seconds_sum", SYNC_TIME, 1},
    {"etcd_disk_wal_fsync_duration_seconds_count", SYNCS, 1},
    {"etcd_server_apply_duration_seconds_sum", APPLY_TIME, 1},
    {"etcd_server_apply_duration_seconds_count", APPLIES, 1},
    {"etcd_network_peer_round_trip_time_seconds_sum", ROUND_TRIP_TIME, 1},
    {"etcd_network_peer_round_trip_time_seconds_count", ROUND_TRIPS, 1},
    {"etcd_server_range_duration_seconds_sum", RANGE_TIME, 1},
    {"etcd_server_has_leader", HAS_LEADER, 1},
    {"etcd_server_proposals_pending", PROPOSALS, 1},
    {"etcd_server_proposals_committed_total", UNAPPLIED, 1},
    {"etcd_server_proposals_applied_total", UNAPPLIED, -1},
    {"etcd_disk_defrag_inflight", DEFRAGMENTING, 1},
};

static void add(struct wait_sample *sample, int number, double value)
{
    sample->numbers[number] += value;
    sample->seen |= UINT32_C(1) << number;
}

void wait_sample_add_metric(struct wait_sample *sample, struct bytes line, double value)
{
    const double largest = 1e18;
    struct bytes name = bytes_of(line.data, 0);
    if (!(value > -largest && value < largest)) return;
    while (name.size < line.size && line.data[name.size] != '{' && line.data[name.size] > ' ') name.size++;
    for (size_t i = 0; i < sizeof(sources) / sizeof(sources[0]); i++)
        if (bytes_equal(name, bytes_from_string(sources[i].name)))
            add(sample, sources[i].number, sources[i].sign * value);
    if (!bytes_equal(name, BYTES_LITERAL(WAIT_METRIC))) return;
    struct bytes labels = bytes_skip(line, name.size);
    for (enum wait wait = 0; wait < WAIT_OTHER; wait++)
        if (bytes_contains(labels, wait_name(wait))) add(sample, (int)wait, value);
}

void wait_sample_add_calls(struct wait_sample *sample, const struct call_counts *counts)
{
    const struct call_count writes = call_counts_with(counts, API_IS_WRITE);
    add(sample, READS_BEGUN, counts->of[API_CLASS_READ].begun);
    add(sample, READS_ENDED, counts->of[API_CLASS_READ].ended);
    add(sample, WRITES_BEGUN, writes.begun);
    add(sample, WRITES_ENDED, writes.ended);
    add(sample, OPEN_LOGINS, call_count_open(counts->of[API_CLASS_LOGIN]));
    add(sample, OPEN_LOCKS, call_count_open(counts->of[API_CLASS_LOCK]));
    add(sample, OPEN_SNAPSHOTS, call_count_open(counts->of[API_CLASS_SNAPSHOT]));
}

struct wait_sample wait_sample_of(const struct waits *totals, double started)
{
    struct wait_sample sample = {.seen = 0};
    for (enum wait wait = 0; wait < WAIT_OTHER; wait++) add(&sample, (int)wait, totals->of[wait]);
    add(&sample, CALLS, totals->calls);
    add(&sample, CONNECTIONS, totals->connections);
    add(&sample, STARTED_AT, started);
    return sample;
}

/* ---- computing the waits between two samples ---- */

struct interval {
    const double *before, *after;
    double seconds;
};

static double at_least_zero(double value)
{
    return value > 0 ? value : 0;
}

static double rate(const struct interval *interval, int counter)
{
    return at_least_zero(interval->after[counter] - interval->before[counter]) / interval->seconds;
}

static double mean(const struct interval *interval, int time, int count)
{
    return rate(interval, count) > 0 ? rate(interval, time) / rate(interval, count) : 0;
}

/* Returns the lower of a gauge's two readings, to ignore a call that only one scrape happened to catch. */
static double lower_gauge_reading(const struct interval *interval, int gauge)
{
    return at_least_zero(MIN(interval->before[gauge], interval->after[gauge]));
}

/* Returns the calls in flight, less one read that may be the tool's own. */
static double calls_in_flight(const double *numbers)
{
    return at_least_zero(numbers[READS_BEGUN] - numbers[READS_ENDED] - 1) +
           at_least_zero(numbers[WRITES_BEGUN] - numbers[WRITES_ENDED]);
}

/*
 * Estimates the waits of an original etcd. It assumes one sync, one round trip and one apply per write, and one
 * round trip per read. etcd probes its peers only every few seconds; if the interval has no probe, the mean round
 * trip since startup is used.
 */
static void estimate(struct waits *waits, const struct interval *interval, double own_reads)
{
    const double *now = interval->after;
    double writes = rate(interval, WRITES_ENDED), all_reads = rate(interval, READS_ENDED);
    double reads = at_least_zero(all_reads - own_reads / interval->seconds);
    double trip = rate(interval, ROUND_TRIPS) > 0 ? mean(interval, ROUND_TRIP_TIME, ROUND_TRIPS)
                  : now[ROUND_TRIPS] >= 1         ? at_least_zero(now[ROUND_TRIP_TIME]) / now[ROUND_TRIPS]
                                                  : 0;
    waits->source = WAITS_ESTIMATED;
    waits->calls = reads + writes;
    waits->of[WAIT_ADMISSION] = lower_gauge_reading(interval, OPEN_LOGINS);
    waits->of[WAIT_PROCESSOR] = reads * mean(interval, RANGE_TIME, READS_ENDED);
    waits->of[WAIT_LOG] = writes * mean(interval, SYNC_TIME, SYNCS);
    waits->of[WAIT_QUORUM] = waits->calls * trip;
    waits->of[WAIT_APPLY] = writes * mean(interval, APPLY_TIME, APPLIES);
    waits->of[WAIT_LOCK] = lower_gauge_reading(interval, OPEN_LOCKS);
    waits->of[WAIT_READER] = lower_gauge_reading(interval, SLOW_WATCHERS);
}

/* Guesses what blocks the calls of an original etcd, when its completed work does not explain their number. */
static enum wait guess_blocking_wait(const struct interval *interval)
{
    const double *now = interval->after, busy = 0.85;
    if (now[HAS_LEADER] < 1) return WAIT_QUORUM;
    if (lower_gauge_reading(interval, PROPOSALS) > 0 && rate(interval, SYNCS) <= 0 && now[DEFRAGMENTING] < 1)
        return WAIT_LOG;
    if (now[DEFRAGMENTING] >= 1 || rate(interval, APPLY_TIME) > busy) return WAIT_APPLY;
    if (rate(interval, SYNC_TIME) > busy) return WAIT_LOG;
    if (now[PROCESSORS] >= 1 && rate(interval, CPU_TIME) > busy * now[PROCESSORS]) return WAIT_PROCESSOR;
    return lower_gauge_reading(interval, UNAPPLIED) > 0 ? WAIT_APPLY : WAIT_OTHER;
}

struct waits waits_between(const struct wait_sample *before, const struct wait_sample *after, int64_t span,
                           double own_reads)
{
    const struct interval interval = {before->numbers, after->numbers, (double)span / (double)SECOND};
    const uint32_t seen = before->seen & after->seen;
    struct waits waits = {.source = WAITS_UNKNOWN};

    /* Detect a restart. etcd recomputes its start time from the host's boot time at each scrape, so allow a
     * second of jitter. */
    if (span <= 0 || after->numbers[STARTED_AT] > before->numbers[STARTED_AT] + 1 ||
        after->numbers[CPU_TIME] < before->numbers[CPU_TIME])
        return waits;

    if (seen >> CALLS & 1) {
        waits = (struct waits){.source = WAITS_MEASURED,
                               .calls = rate(&interval, CALLS),
                               .connections = rate(&interval, CONNECTIONS)};
        for (enum wait wait = 0; wait < WAIT_OTHER; wait++) waits.of[wait] = rate(&interval, (int)wait);
    } else if (seen >> SYNCS & 1) {
        estimate(&waits, &interval, own_reads);
    } else {
        return waits;
    }
    waits.of[WAIT_READER] += lower_gauge_reading(&interval, OPEN_SNAPSHOTS);

    /* Add the calls in flight that the waits do not explain. Two scrapes measure them poorly, so only a large
     * surplus counts. Our members show a surplus while one log entry takes seconds to apply, because they
     * update their wait counters between entries. */
    double open = MIN(calls_in_flight(before->numbers), calls_in_flight(after->numbers));
    if (open > 2 * waits_service_time(&waits))
        waits.of[waits.source == WAITS_MEASURED ? WAIT_OTHER : guess_blocking_wait(&interval)] +=
            open - waits_service_time(&waits);
    return waits;
}

double waits_service_time(const struct waits *waits)
{
    double sum = 0;
    for (enum wait wait = 0; wait < WAITS; wait++) sum += wait_is_service_time(wait) ? waits->of[wait] : 0;
    return sum;
}

enum wait waits_largest(const struct waits *waits)
{
    enum wait largest = WAITS;
    for (enum wait wait = 0; wait < WAITS; wait++)
        if (wait_is_service_time(wait) && waits->of[wait] > (largest == WAITS ? 0 : waits->of[largest]))
            largest = wait;
    return largest;
}

/* ---- the clients that cause the waits ---- */

static const struct {
    const char *title;
    /* the measure that shows how much of the resource a client uses; MEASURES: none */
    enum measure_id used_by;
} resources[WAITS] = {
    [WAIT_ADMISSION] = {"admission", MEASURE_ADMISSION},
    [WAIT_PROCESSOR] = {"processor", MEASURE_TIME},
    [WAIT_LOG] = {"log sync", MEASURE_WRITES},
    [WAIT_QUORUM] = {"quorum", MEASURE_WRITES},
    [WAIT_APPLY] = {"apply", MEASURE_TIME},
    [WAIT_PAGES] = {"page reads", MEASURE_PAGES},
    [WAIT_LOCK] = {"lock holder", MEASURES},
    [WAIT_READER] = {"slow reader", MEASURE_BACKLOG},
    [WAIT_OTHER] = {"unexplained", MEASURES},
};

const char *wait_title(enum wait wait)
{
    return resources[wait].title;
}

struct wait_user waits_heaviest(const Cetcdpb__ClientListResponse *clients, enum measure_id measure)
{
    struct wait_user user = {.measure = measure};
    double most = 0;
    for (size_t i = 0; clients != NULL && i < clients->n_clients; i++) {
        const Cetcdpb__Client *client = clients->clients[i];
        double amount = measure_of(client->load, measure);
        if (amount <= user.amount || caller_is_dashboard(bytes_from_string(client->caller->agent))) continue;
        user.client = client;
        user.amount = amount;
    }
    if (user.client == NULL) return user;

    double all = measure_of(clients->load, measure);
    user.share = all > user.amount ? user.amount / all : 1;
    for (size_t i = 0; i < user.client->n_requests; i++) {
        double amount = measure_of(user.client->requests[i]->load, measure);
        if (amount <= most) continue;
        user.kind = user.client->requests[i];
        most = amount;
    }
    return user;
}

struct wait_user waits_top_client(const Cetcdpb__ClientListResponse *clients, enum wait wait)
{
    enum measure_id measure = wait < WAITS ? resources[wait].used_by : MEASURES;
    return measure == MEASURES ? (struct wait_user){.measure = measure} : waits_heaviest(clients, measure);
}
