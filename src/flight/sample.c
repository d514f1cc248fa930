#include "flight/sample.h"

#include "base/duration.h"

#include <stdbool.h>
#include <sys/param.h>

/* Thresholds for signs of trouble, each a little below what the diagnosis reports as a fault. Times are milliseconds,
 * and amounts are per second. */
enum {
    WAIT_SOME = 60,
    WAIT_LONG = 1000,
    SILENCE_LONG = 2500,
    RECENT_AGE_MAX = 1500,
    RECEIVED_MUCH = 400000,
    SENT_MUCH = 4000000,
    LEASES_MANY = 25,
    CONNECTIONS_MANY = 12,
    UNAPPLIED_MANY = 500,
};

static void swap_age_and_uptime(Cetcdpb__Occurrence **list, size_t count, uint64_t uptime, uint32_t grain)
{
    for (size_t i = 0; i < count; i++) list[i]->age = ((uint32_t)uptime - list[i]->age) / grain * grain;
}

void sample_swap_ages_and_uptimes(Cetcdpb__Report *report, uint32_t grain)
{
    swap_age_and_uptime(report->stalls, report->n_stalls, report->uptime, grain);
    swap_age_and_uptime(report->slow_calls, report->n_slow_calls, report->uptime, grain);
    for (size_t i = 0; i < report->n_conditions; i++)
        swap_age_and_uptime(report->conditions[i]->recent, report->conditions[i]->n_recent, report->uptime,
                            grain);
}

void sample_trim_clients(Cetcdpb__ClientListResponse *list, size_t count, size_t details)
{
    list->clients_left_out += list->n_clients - MIN(list->n_clients, count);
    list->n_clients = MIN(list->n_clients, count);
    list->n_requests = MIN(list->n_requests, count);
    list->n_locks = MIN(list->n_locks, details);
    for (size_t i = 0; i < list->n_clients; i++) {
        list->clients[i]->n_requests = MIN(list->clients[i]->n_requests, details);
        list->clients[i]->n_connections = MIN(list->clients[i]->n_connections, details - 1);
    }
}

/* ---- Detecting signs of trouble between two samples ---- */

/* Estimates the slowest operation between two samples, in milliseconds: the lower bound of the highest bucket that
 * grew. */
static uint32_t slowest(const Cetcdpb__FlightHistogram *before, const Cetcdpb__FlightHistogram *now)
{
    if (before == NULL || now == NULL) return 0;
    for (size_t i = MIN(before->n_counts, now->n_counts); i-- > 1;)
        if (now->counts[i] != before->counts[i]) return (uint32_t)((now->first << (i - 1)) / MILLISECOND);
    return 0;
}

static bool is_recent(const Cetcdpb__Report *report, Cetcdpb__Occurrence *const *list, size_t count)
{
    return count > 0 && (uint32_t)report->uptime - list[0]->age <= RECENT_AGE_MAX;
}

static uint32_t longest_wait(const Cetcdpb__FlightSample *before, const Cetcdpb__FlightSample *now)
{
    const Cetcdpb__Report *report = now->report;
    const uint32_t waits[] = {
        report->log_wait,
        now->late,
        now->node_wait,
        is_recent(report, report->stalls, report->n_stalls) ? report->stalls[0]->took : 0,
        slowest(before->syncs, now->syncs),
        slowest(before->reads, now->reads),
        slowest(before->writes, now->writes),
    };
    uint32_t longest = 0;
    for (size_t i = 0; i < sizeof(waits) / sizeof(waits[0]); i++)
        if (waits[i] > longest) longest = waits[i];
    return longest;
}

static size_t count_bad_links(const Cetcdpb__Report *report)
{
    size_t count = 0;
    for (size_t i = 0; i < report->n_links; i++) {
        const Cetcdpb__Link *link = report->links[i];
        count += link->dial_error[0] != 0 || link->send_error[0] != 0 || link->silence > SILENCE_LONG ||
                 link->unacknowledged >= WAIT_LONG || link->packets_lost > link->packets / 25 ||
                 link->round_trip_us / 1000 > WAIT_SOME;
    }
    return count;
}

static bool has_warned(const Cetcdpb__Report *report)
{
    for (size_t i = 0; i < report->n_conditions; i++)
        if (is_recent(report, report->conditions[i]->recent, report->conditions[i]->n_recent)) return true;
    return false;
}

static bool is_scarce(uint64_t used, uint64_t limit)
{
    return limit > 0 && used > limit - limit / 8;
}

struct sample_trouble sample_trouble(const Cetcdpb__FlightSample *before, const Cetcdpb__FlightSample *now)
{
#define GAIN(name) (sample_number(now, SAMPLE_##name) - sample_number(before, SAMPLE_##name))
    const Cetcdpb__Report *report = now->report;
    const Etcdserverpb__StatusResponse *status = now->status;
    struct sample_trouble trouble = {.wait = longest_wait(before, now)};
    size_t bad_links = count_bad_links(report);
    const bool signs[] = {
        trouble.wait >= WAIT_SOME,
        trouble.wait >= WAIT_LONG,
        !report->is_serving || report->is_stopping,
        status->leader == 0,
        status->leader != before->status->leader || status->raftterm != before->status->raftterm,
        status->n_errors > 0,
        status->raftindex > status->raftappliedindex + UNAPPLIED_MANY,
        bad_links > 0,
        bad_links > 1,
        report->n_links != before->report->n_links,
        now->n_others > 0,
        has_warned(report),
        report->n_refusals > 0,
        report->n_client_links > 0,
        is_scarce(report->memory_used, report->memory_limit),
        is_scarce(report->descriptors_used, report->descriptors_limit) ||
            is_scarce(report->connections, report->connection_limit),
        sample_number(now, SAMPLE_DEFRAGMENTING) != 0,
        sample_number(now, SAMPLE_SLOW_WATCHERS) != 0,
        GAIN(RECEIVED) > RECEIVED_MUCH,
        GAIN(SENT) > SENT_MUCH,
        GAIN(LEASES_GRANTED) + GAIN(LEASES_EXPIRED) > LEASES_MANY,
        GAIN(ACCOUNTED_CONNECTIONS) > CONNECTIONS_MANY,
    };
#undef GAIN

    for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]); i++) trouble.signs |= (uint32_t)signs[i] << i;
    return trouble;
}

/* ---- Storing the counters of calls ---- */

/* FlightSample.methods has a row for each stored class, with these columns. */
enum { BEGUN, ENDED, SUCCEEDED, COLUMNS };
enum { STORED_CLASSES = API_CLASS_LOCK + 1 };

void sample_put_calls(Cetcdpb__FlightSample *sample, const struct call_counts *counts, struct arena *arena)
{
    sample->n_calls = GRPC_CODES;
    sample->calls = arena_alloc(arena, sample->n_calls * sizeof(uint64_t));
    for (size_t code = 0; code < GRPC_CODES; code++) sample->calls[code] = (uint64_t)counts->by_code[code];

    sample->n_methods = (size_t)STORED_CLASSES * COLUMNS;
    sample->methods = arena_alloc(arena, sample->n_methods * sizeof(uint64_t));
    for (size_t id = 0; id < STORED_CLASSES; id++) {
        uint64_t *row = &sample->methods[id * COLUMNS];
        row[BEGUN] = (uint64_t)counts->of[id].begun;
        row[ENDED] = (uint64_t)counts->of[id].ended;
        row[SUCCEEDED] = (uint64_t)counts->of[id].succeeded;
    }
}

struct call_counts sample_calls(const Cetcdpb__FlightSample *sample)
{
    struct call_counts counts = {0};
    for (size_t code = 0; code < GRPC_CODES && code < sample->n_calls; code++)
        counts.by_code[code] = (double)sample->calls[code];

    for (size_t id = 0; id < STORED_CLASSES && id < sample->n_methods / COLUMNS; id++) {
        const uint64_t *row = &sample->methods[id * COLUMNS];
        counts.of[id] = (struct call_count){(double)row[BEGUN], (double)row[ENDED], (double)row[SUCCEEDED]};
    }
    return counts;
}
