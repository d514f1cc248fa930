#include "api/time_message.h"

#include "api/message.h"
#include "base/number.h"

int64_t time_message_requested_time(const Cetcdpb__RevisionTimesRequest *request, int64_t now)
{
    return request->time != 0 ? request->time : now - max_int64(request->ago, 0);
}

static Cetcdpb__Period *message_of(struct time_period period, struct arena *arena)
{
    Cetcdpb__Period *message = (Cetcdpb__Period *)message_new(&cetcdpb__period__descriptor, arena);
    message->earliest = period.earliest;
    message->latest = period.latest;
    return message;
}

Cetcdpb__RevisionTimesResponse *time_message_new(const struct time_answer *answer,
                                                 const struct time_period *periods, size_t count, int64_t now,
                                                 struct arena *arena)
{
    Cetcdpb__RevisionTimesResponse *response =
        (Cetcdpb__RevisionTimesResponse *)message_new(&cetcdpb__revision_times_response__descriptor, arena);
    response->now = now;
    response->n_times = count;
    response->times = arena_alloc(arena, (count + 1) * sizeof(Cetcdpb__Period *));
    for (size_t i = 0; i < count; i++) response->times[i] = message_of(periods[i], arena);

    response->revision = answer->lower.revision;
    response->revision_soon = answer->soon;
    response->reason = (Cetcdpb__RevisionTimesResponse__Reason)answer->doubt;
    if (answer->doubt == TIME_NO_EVIDENCE || answer->doubt == TIME_EXACT) return response;

    const struct time_period doubt = {answer->lower.time,
                                      answer->upper.revision != 0 ? answer->upper.time : now};
    response->doubt = message_of(doubt, arena);
    response->revision_after_doubt = answer->upper.revision;
    return response;
}

struct time_answer time_message_answer(const Cetcdpb__RevisionTimesResponse *response, int64_t time)
{
    if (response == NULL || response->revision < 0 || response->revision_after_doubt < 0)
        return (struct time_answer){.time = time};
    const Cetcdpb__Period *doubt = response->doubt;
    const struct time_bound exact = {response->revision, .time = time};
    if (doubt == NULL)
        return (struct time_answer){time, response->revision > 0 ? TIME_EXACT : TIME_NO_EVIDENCE, exact,
                                    .upper = exact, .soon = response->revision_soon};
    if (doubt->earliest < 0 || doubt->latest < 0) return (struct time_answer){.time = time};

    int reason = (int)response->reason;
    if (reason <= TIME_EXACT || reason > TIME_WRONG_CLOCK) reason = TIME_NOT_DATED;
    return (struct time_answer){time, (enum time_doubt)reason,
                                .lower = {response->revision,
                                          .time = doubt->earliest != 0 ? doubt->earliest : time},
                                .upper = {response->revision_after_doubt, .time = doubt->latest}};
}

struct time_period time_message_period(const Cetcdpb__RevisionTimesResponse *response, size_t index)
{
    if (response == NULL || index >= response->n_times) return (struct time_period){0};
    const struct time_period period = {response->times[index]->earliest, response->times[index]->latest};
    return period.earliest >= 0 && period.latest >= period.earliest ? period : (struct time_period){0};
}
