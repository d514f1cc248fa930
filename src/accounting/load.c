#include "accounting/load.h"

#include "api/message.h"
#include "base/duration.h"

#include <stdlib.h>

/* load_weight adds these amounts to the member's totals, so that a large share of a tiny load weighs little. Costs are
 * per minute. */
static const struct cost notable_cost = {{
    [COST_CALLS] = 200 * UINT64_C(60),
    [COST_BYTES_IN] = 60 << 20,
    [COST_BYTES_OUT] = 60 << 20,
    [COST_NODE_TIME] = 3 * SECOND,
    [COST_ERRORS] = 10 * UINT64_C(60),
    [COST_WRITES] = 200 * UINT64_C(60),
    [COST_LEASE_GRANTS] = 5 * UINT64_C(60),
    [COST_COMPACTIONS] = 60,
    [COST_CONNECTIONS] = 50 * UINT64_C(60),
    [COST_ADMISSION_TIME] = 30 * SECOND,
    [COST_PAGE_TIME] = 6 * SECOND,
    [COST_STORED_BYTES] = 60 << 20,
    [COST_CREATED_BYTES] = 60 << 20,
}};
static const struct gauges notable_gauges = {{
    [LOAD_WATCHERS] = 5000,
    [LOAD_SLOW_WATCHERS] = 1,
    [LOAD_BACKLOG_BYTES] = 1 << 20,
    [LOAD_BACKLOG_REVISIONS] = 1000,
    [LOAD_LEASES] = 500,
    [LOAD_AWAITED_REVISION] = 1,
    [LOAD_LIVE_BYTES] = 256 << 20,
    [LOAD_KEYS] = 1000000,
    [LOAD_HISTORY_BYTES] = 256 << 20,
    [LOAD_CONNECTIONS] = 2000,
}};

#define LIFETIME_TOTAL_WEIGHT 1e-3

/* The offset of each counter in the message cetcdpb.Cost. */
static const size_t cost_fields[COST_MEASURES] = {
#define FIELD(name) offsetof(Cetcdpb__Cost, name)
    [COST_CALLS] = FIELD(calls),
    [COST_BYTES_IN] = FIELD(bytes_in),
    [COST_BYTES_OUT] = FIELD(bytes_out),
    [COST_NODE_TIME] = FIELD(node_nanoseconds),
    [COST_ERRORS] = FIELD(errors),
    [COST_WRITES] = FIELD(writes),
    [COST_LEASE_GRANTS] = FIELD(lease_grants),
    [COST_COMPACTIONS] = FIELD(compactions),
    [COST_CONNECTIONS] = FIELD(connections),
    [COST_ADMISSION_TIME] = FIELD(admission_nanoseconds),
    [COST_PAGE_TIME] = FIELD(page_nanoseconds),
    [COST_STORED_BYTES] = FIELD(stored_bytes),
    [COST_CREATED_BYTES] = FIELD(created_bytes),
#undef FIELD
};

void cost_add(struct cost *sum, const struct cost *cost)
{
    for (size_t i = 0; i < COST_MEASURES; i++) sum->of[i] += cost->of[i];
}

void gauges_add(struct gauges *sum, const struct gauges *gauges)
{
    for (size_t i = 0; i < LOAD_GAUGES; i++) {
        if (i != LOAD_BACKLOG_REVISIONS && i != LOAD_AWAITED_REVISION)
            sum->of[i] += gauges->of[i];
        else if (gauges->of[i] > sum->of[i])
            sum->of[i] = gauges->of[i];
    }
}

void load_add(struct load *sum, const struct load *load)
{
    cost_add(&sum->total, &load->total);
    cost_add(&sum->per_minute, &load->per_minute);
    gauges_add(&sum->now, &load->now);
}

static double largest_share(const uint64_t *part, const uint64_t *all, const uint64_t *notable, size_t count)
{
    double largest = 0;
    for (size_t i = 0; i < count; i++) {
        double share = (double)part[i] / ((double)all[i] + (double)notable[i]);
        if (share > largest) largest = share;
    }
    return largest;
}

double load_weight(const struct load *part, const struct load *all)
{
    double rate = largest_share(part->per_minute.of, all->per_minute.of, notable_cost.of, COST_MEASURES);
    double now = largest_share(part->now.of, all->now.of, notable_gauges.of, LOAD_GAUGES);
    double past = largest_share(part->total.of, all->total.of, notable_cost.of, COST_MEASURES);
    return (rate > now ? rate : now) * (1 - LIFETIME_TOTAL_WEIGHT) + past * LIFETIME_TOTAL_WEIGHT;
}

static int by_weight(const void *left, const void *right)
{
    const struct weighed *a = left, *b = right;
    if (a->weight > b->weight) return -1;
    if (a->weight < b->weight) return 1;
    return (a->position > b->position) - (a->position < b->position);
}

void weighed_sort(struct weighed *items, size_t count)
{
    for (size_t i = 0; i < count; i++) items[i].position = i;
    if (count > 0) qsort(items, count, sizeof(*items), by_weight);
}

static struct cost cost_of_message(const Cetcdpb__Cost *message)
{
    struct cost cost = {0};
    for (size_t i = 0; message != NULL && i < COST_MEASURES; i++)
        memcpy(&cost.of[i], (const char *)message + cost_fields[i], sizeof(cost.of[i]));
    return cost;
}

struct load load_of_message(const Cetcdpb__Load *message)
{
    if (message == NULL) return (struct load){0};
    return (struct load){
        .total = cost_of_message(message->total),
        .per_minute = cost_of_message(message->per_minute),
        .now = {{message->watchers, message->slow_watchers, message->backlog_bytes,
                 message->backlog_revisions, message->leases, message->awaited_revision, message->live_bytes,
                 message->keys, message->history_bytes, message->connections}},
    };
}

static Cetcdpb__Cost *cost_to_message(const struct cost *cost, struct arena *arena)
{
    Cetcdpb__Cost *message = (void *)message_new(&cetcdpb__cost__descriptor, arena);
    for (size_t i = 0; i < COST_MEASURES; i++)
        memcpy((char *)message + cost_fields[i], &cost->of[i], sizeof(cost->of[i]));
    return message;
}

Cetcdpb__Load *load_to_message(const struct load *load, struct arena *arena)
{
    Cetcdpb__Load *message = (void *)message_new(&cetcdpb__load__descriptor, arena);
    message->total = cost_to_message(&load->total, arena);
    message->per_minute = cost_to_message(&load->per_minute, arena);
    message->watchers = load->now.of[LOAD_WATCHERS];
    message->slow_watchers = load->now.of[LOAD_SLOW_WATCHERS];
    message->backlog_bytes = load->now.of[LOAD_BACKLOG_BYTES];
    message->backlog_revisions = load->now.of[LOAD_BACKLOG_REVISIONS];
    message->leases = load->now.of[LOAD_LEASES];
    message->awaited_revision = load->now.of[LOAD_AWAITED_REVISION];
    message->live_bytes = load->now.of[LOAD_LIVE_BYTES];
    message->keys = load->now.of[LOAD_KEYS];
    message->history_bytes = load->now.of[LOAD_HISTORY_BYTES];
    message->connections = load->now.of[LOAD_CONNECTIONS];
    return message;
}
