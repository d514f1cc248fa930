#include "accounting/slow_log.h"

#include "accounting/load.h"
#include "api/message.h"
#include "base/memory.h"

#include <stdlib.h>

struct entry {
    struct slow_request request; /* the entry is free if request.caller is NULL */
    uint8_t key[CALLER_TEXT_MAX], range_end[CALLER_TEXT_MAX];
};

struct period {
    int64_t number;
    int64_t least; /* the lowest rank among the entries, which a new request must exceed */
    struct entry entries[SLOW_LOG_PER_PERIOD];
};

struct slow_log {
    uint64_t member_id;
    struct period periods[SLOW_LOG_PERIODS];
};

struct slow_log *slow_log_new(uint64_t member_id)
{
    struct slow_log *log = mem_zalloc(1, sizeof(*log));
    log->member_id = member_id;
    return log;
}

static void clear(struct period *period)
{
    for (size_t i = 0; i < SLOW_LOG_PER_PERIOD; i++) caller_unref(period->entries[i].request.caller);
    *period = (struct period){0};
}

void slow_log_free(struct slow_log *log)
{
    if (log == NULL) return;
    for (size_t i = 0; i < SLOW_LOG_PERIODS; i++) clear(&log->periods[i]);
    free(log);
}

static int64_t rank_of(const struct slow_request *request)
{
    if (request->caller == NULL) return 0;
    return (caller_is_dashboard(request->caller->names.agent) ? 1 : request->took) + request->node_time;
}

static struct entry *lowest_ranked_entry(struct period *period)
{
    struct entry *least = &period->entries[0];
    for (size_t i = 1; i < SLOW_LOG_PER_PERIOD; i++)
        if (rank_of(&period->entries[i].request) < rank_of(&least->request)) least = &period->entries[i];
    return least;
}

bool slow_log_wants(const struct slow_log *log, int64_t ended, int64_t took, int64_t node_time)
{
    if (took < SLOW_LOG_MIN_DURATION) return false;
    int64_t number = ended / SLOW_LOG_PERIOD;
    const struct period *period = &log->periods[number % SLOW_LOG_PERIODS];
    return period->number < number || took + node_time > period->least;
}

static struct bytes copy_truncated(uint8_t memory[CALLER_TEXT_MAX], struct bytes text)
{
    text = caller_truncate_name(text);
    bytes_copy(memory, text);
    return bytes_of(memory, text.size);
}

void slow_log_add(struct slow_log *log, const struct slow_request *request)
{
    if (!slow_log_wants(log, request->ended, request->took, request->node_time)) return;
    int64_t number = request->ended / SLOW_LOG_PERIOD;
    struct period *period = &log->periods[number % SLOW_LOG_PERIODS];
    if (period->number < number) {
        clear(period);
        period->number = number;
    }
    if (rank_of(request) <= period->least) return;
    struct entry *entry = lowest_ranked_entry(period);
    caller_unref(entry->request.caller);
    entry->request = *request;
    entry->request.caller = caller_ref(request->caller);
    entry->request.key = copy_truncated(entry->key, request->key);
    entry->request.range_end = copy_truncated(entry->range_end, request->range_end);
    period->least = rank_of(&lowest_ranked_entry(period)->request);
}

static Cetcdpb__SlowRequest *to_message(const struct slow_request *request, struct arena *arena)
{
    Cetcdpb__SlowRequest *message = (void *)message_new(&cetcdpb__slow_request__descriptor, arena);
    message->nanoseconds = (uint64_t)request->took;
    message->node_nanoseconds = (uint64_t)request->node_time;
    message->method = arena_strdup(arena, api_method(request->method)->name);
    message->key = caller_printable(request->key, arena);
    message->range_end = caller_printable(request->range_end, arena);
    message->caller = caller_to_message(request->caller, arena);
    message->client_id = arena_alloc(arena, CALLER_ID_SIZE);
    caller_id(request->caller, message->client_id);
    message->bytes_in = request->bytes_in;
    message->bytes_out = request->bytes_out;
    if (request->error != NULL) message->error = arena_strdup(arena, request->error);

    message->steps = arena_alloc(arena, SLOW_STEPS_MAX * sizeof(void *));
    for (size_t i = 0; i < SLOW_STEPS_MAX; i++) {
        if (request->steps[i].took <= 0) continue;
        Cetcdpb__SlowStep *step = (void *)message_new(&cetcdpb__slow_step__descriptor, arena);
        step->name = arena_strdup(arena, request->steps[i].name);
        step->nanoseconds = (uint64_t)request->steps[i].took;
        message->steps[message->n_steps++] = step;
    }
    return message;
}

void slow_log_list(const struct slow_log *log, const Cetcdpb__SlowLogRequest *request,
                   const struct caller *left_out, int64_t now, int64_t wall, struct arena *arena,
                   Cetcdpb__SlowLogResponse *response)
{
    enum { ENTRIES = SLOW_LOG_PERIODS * SLOW_LOG_PER_PERIOD };
    struct weighed *ranked = arena_alloc(arena, ENTRIES * sizeof(*ranked));
    int64_t oldest = SLOW_LOG_PERIODS * SLOW_LOG_PERIOD;
    size_t count = 0;
    if (request->seconds != 0 && request->seconds < (uint64_t)(oldest / SECOND))
        oldest = (int64_t)request->seconds * SECOND;

    for (size_t i = 0; i < ENTRIES; i++) {
        const struct slow_request *slow =
            &log->periods[i / SLOW_LOG_PER_PERIOD].entries[i % SLOW_LOG_PER_PERIOD].request;
        if (slow->caller == NULL || now - slow->ended > oldest ||
            caller_is_same_client(slow->caller, left_out))
            continue;
        ranked[count++] = (struct weighed){.weight = (double)slow->took, .item = (void *)(uintptr_t)slow};
    }
    weighed_sort(ranked, count);

    response->n_requests = request->limit != 0 && request->limit < count ? request->limit : count;
    response->requests = arena_alloc(arena, response->n_requests * sizeof(void *));
    for (size_t i = 0; i < response->n_requests; i++) {
        const struct slow_request *slow = ranked[i].item;
        response->requests[i] = to_message(slow, arena);
        response->requests[i]->ended_unix_nanoseconds = wall - (now - slow->ended);
        response->requests[i]->member_id = log->member_id;
    }
}
