#include "api/time_resolver.h"

#include "base/memory.h"
#include "base/number.h"

#include <stdlib.h>

struct time_resolver {
    const void *source;
    struct time_reading *readings;
    bool
        *is_misdated; /* for each reading: its clock was wrong, so it has the period between its neighbours */
    size_t count;
};

/* ---- setting wrong readings aside ---- */

/* The readings from `first` to before `end`, which a jump of the clock separates from the others. */
struct excursion {
    size_t first, end; /* equal: there is none */
    bool is_stepped;   /* the jump is known to be a step, and no pause */
};

/* Finds the readings before `back` that were ahead: the clock jumped to them over the time to which it returns. */
static struct excursion find_ahead(const struct time_resolver *resolver, size_t back)
{
    const struct time_reading *readings = resolver->readings;
    size_t first = back;
    while (first > 0 &&
           (resolver->is_misdated[first - 1] || readings[first - 1].at.latest > readings[back].at.latest))
        first--;
    bool has_jumped =
        first > 0 ? readings[first].link != TIME_FOLLOWS : readings[back].link == TIME_AFTER_STEP;
    if (!has_jumped) return (struct excursion){0};
    return (struct excursion){first, back, readings[first].link == TIME_AFTER_STEP};
}

/* Finds the readings from `back` on that were behind: the clock jumps from them over the time that it had left. */
static struct excursion find_behind(const struct time_resolver *resolver, size_t back)
{
    const struct time_reading *readings = resolver->readings;
    size_t end = back;
    while (end < resolver->count && readings[end].at.latest < readings[back - 1].at.latest) end++;
    if (end == resolver->count || readings[end].link == TIME_FOLLOWS) return (struct excursion){0};
    return (struct excursion){back, end, readings[end].link == TIME_AFTER_STEP};
}

static void set_aside(struct time_resolver *resolver, struct excursion excursion)
{
    for (size_t i = excursion.first; i < excursion.end; i++) resolver->is_misdated[i] = true;
}

/* Decides which side of a jump backwards was wrong. A pause may be an outage, so a step is the better explanation, and
 * the start of the record the worst. If both are equally good, both sides are set aside. */
static void judge_jump(struct time_resolver *resolver, size_t back)
{
    const struct excursion ahead = find_ahead(resolver, back), behind = find_behind(resolver, back);
    bool is_ahead_worse =
        behind.first < behind.end && (ahead.first == 0 || (behind.is_stepped && !ahead.is_stepped));
    if (!is_ahead_worse) set_aside(resolver, ahead);
    if (behind.is_stepped || !ahead.is_stepped) set_aside(resolver, behind);
}

/* Gives the readings from `first` to before `end` the period between their neighbours. */
static void redate(struct time_resolver *resolver, size_t first, size_t end)
{
    struct time_reading *readings = resolver->readings;
    int64_t since = first > 0 ? readings[first - 1].at.latest : 0;
    const struct time_period between = {min_int64(since, readings[end].at.latest), readings[end].at.latest};
    for (size_t i = first; i < end; i++) {
        readings[i].at = between;
        readings[i].is_change = readings[i].is_change || readings[i].skips_changes;
        readings[i].skips_changes = false;
        if (readings[i].link != TIME_AFTER_LOSS) readings[i].link = TIME_AFTER_PAUSE;
    }
    if (readings[end].link == TIME_AFTER_STEP) readings[end].link = TIME_AFTER_PAUSE;

    /* The period of a later change may begin with a wrong reading. */
    for (size_t i = end; i < resolver->count && readings[i].at.latest >= since; i++)
        readings[i].at.earliest = max_int64(readings[i].at.earliest, since);
}

struct time_resolver *time_resolver_new(struct time_record *record, const void *source)
{
    struct time_resolver *resolver = mem_alloc(sizeof(*resolver));
    *resolver = (struct time_resolver){source, record->readings, mem_zalloc(record->count + 1, sizeof(bool)),
                                       record->count};
    *record = (struct time_record){0};

    for (size_t i = 1; i < resolver->count; i++)
        if (!resolver->is_misdated[i] && time_goes_back(&resolver->readings[i - 1], &resolver->readings[i]))
            judge_jump(resolver, i);
    for (size_t first = 0, end = 0; first < resolver->count; first = ++end) {
        while (resolver->is_misdated[end]) end++;
        if (end > first) redate(resolver, first, end);
    }
    return resolver;
}

void time_resolver_free(struct time_resolver *resolver)
{
    if (resolver == NULL) return;
    free(resolver->readings);
    free(resolver->is_misdated);
    free(resolver);
}

/* ---- from a time to a revision ---- */

static struct time_bound bound_of(const struct time_resolver *resolver, size_t i)
{
    const struct time_reading *reading = &resolver->readings[i];
    return (struct time_bound){reading->revision, reading->index, reading->at.latest, resolver->source};
}

/* Raises the upper bound over the changes from reading `next` on that may have been made before the answer's time. */
static void add_unclear_changes(const struct time_resolver *resolver, size_t next, struct time_answer *answer)
{
    for (size_t i = next; i < resolver->count; i++) {
        const struct time_reading *reading = &resolver->readings[i];
        if (reading->skips_changes || (reading->is_change && reading->at.earliest >= answer->time)) return;
        if (i > next && reading->link == TIME_AFTER_LOSS) return;
        if (!reading->is_change || time_period_is_precise(reading->at)) continue;

        answer->upper = bound_of(resolver, i);
        if (answer->doubt != TIME_EXACT || reading->revision == answer->lower.revision) continue;
        answer->doubt = resolver->is_misdated[i] ? TIME_WRONG_CLOCK : TIME_NOT_DATED;
        answer->lower.time = max_int64(answer->lower.time, reading->at.earliest);
    }
}

/* Lowers the lower bound to reading `i`, because a clock may have been wrong since. */
static void distrust_since(const struct time_resolver *resolver, size_t i, struct time_answer *answer)
{
    if (resolver->readings[i].revision >= answer->lower.revision) return;
    answer->lower = bound_of(resolver, i);
    if (answer->upper.revision != 0) answer->doubt = TIME_WRONG_CLOCK;
}

/* Returns the last reading that precedes `time` even if the step before reading `step` has corrected the clock. */
static size_t find_corrected(const struct time_resolver *resolver, size_t step, int64_t time)
{
    const struct time_reading *readings = resolver->readings;
    int64_t shown = time - (readings[step].at.latest - readings[step - 1].at.latest);
    size_t i = step - 1;
    while (i > 0 && readings[i].at.latest > shown)
        if (readings[i--].link == TIME_AFTER_PAUSE) break; /* before that, the clock may have been right */
    return i;
}

/* Answers for one place where the readings pass `time`: after reading `last`. */
static struct time_answer answer_after(const struct time_resolver *resolver, size_t last, int64_t time)
{
    struct time_answer answer = {time, TIME_EXACT, bound_of(resolver, last),
                                 .upper = bound_of(resolver, last)};
    if (last + 1 == resolver->count) {
        if (time > answer.lower.time)
            answer = (struct time_answer){time, TIME_AFTER_END, .lower = answer.lower};
        return answer;
    }

    enum time_link link = time > answer.lower.time ? resolver->readings[last + 1].link : TIME_FOLLOWS;
    if (link == TIME_AFTER_LOSS)
        return (struct time_answer){time, TIME_NOT_RECORDED, answer.lower,
                                    .upper = bound_of(resolver, last + 1)};
    if (link != TIME_FOLLOWS)
        answer.pause = (struct time_period){answer.lower.time, resolver->readings[last + 1].at.latest};
    add_unclear_changes(resolver, last + 1, &answer);
    if (link == TIME_AFTER_STEP) distrust_since(resolver, find_corrected(resolver, last + 1, time), &answer);

    size_t soon = last + 1;
    while (soon < resolver->count && resolver->readings[soon].at.latest - TIME_TOLERANCE <= time) soon++;
    if (soon < resolver->count) answer.soon = resolver->readings[soon - 1].revision;
    return answer;
}

/* Spans an earlier and a later place of the same time. */
static struct time_answer span(struct time_answer earlier, struct time_answer later)
{
    if (earlier.doubt == 0) return later;
    if (later.upper.revision == 0) later.upper = later.lower;
    if (earlier.lower.revision == later.upper.revision && later.doubt != TIME_NOT_RECORDED)
        return later.doubt == TIME_AFTER_END ? earlier : later;
    return (struct time_answer){later.time, TIME_WRONG_CLOCK, earlier.lower, .upper = later.upper};
}

/* Returns the end of the run of readings that begins at `first`, in which no clock goes back. */
static size_t end_of_run(const struct time_resolver *resolver, size_t first)
{
    size_t end = first + 1;
    while (end < resolver->count && !time_goes_back(&resolver->readings[end - 1], &resolver->readings[end]))
        end++;
    return end;
}

struct time_answer time_resolve(const struct time_resolver *resolver, int64_t time)
{
    const struct time_reading *readings = resolver->readings;
    struct time_answer all = {.time = time}, since_shown = all;
    if (resolver->count == 0) return all;

    for (size_t first = 0, end; first < resolver->count; first = end) {
        size_t next = end = end_of_run(resolver, first);
        while (next > first && readings[next - 1].at.latest > time) next--;
        if (next == first || (next == end && end < resolver->count && readings[end - 1].at.latest < time))
            continue;

        struct time_answer here = answer_after(resolver, next - 1, time);
        bool is_shown = next < end ? readings[next].link == TIME_FOLLOWS : time_answer_is_exact(&here);
        /* A clock that has not made up for its jump backwards may be the wrong one. */
        if (!is_shown && first > 0 && readings[next - 1].at.latest < readings[first - 1].at.latest &&
            readings[first - 1].at.latest <= time)
            distrust_since(resolver, first - 1, &here);

        /* Places where the clock jumped over the time do not count if it first showed that time later. */
        if (is_shown || since_shown.doubt != 0) since_shown = span(since_shown, here);
        all = span(all, here);
    }
    if (all.doubt != 0) return since_shown.doubt != 0 ? since_shown : all;

    size_t start = 0;
    while (resolver->is_misdated[start]) start++;
    struct time_answer before = {time, TIME_BEFORE_START, .upper = bound_of(resolver, start)};
    add_unclear_changes(resolver, start + 1, &before);
    return before;
}

bool time_answer_is_exact(const struct time_answer *answer)
{
    return answer->doubt == TIME_EXACT || (answer->doubt == TIME_AFTER_END && !answer->is_single &&
                                           answer->time - answer->lower.time <= TIME_TOLERANCE);
}

struct time_answer time_answer_beside(struct time_bound state, int64_t time)
{
    if (state.time > time) return (struct time_answer){time, TIME_BEFORE_START, .upper = state};
    return (struct time_answer){time, TIME_AFTER_END, state, .is_single = true};
}

/* A change is never recorded too early, so the higher revision is right, unless the clocks disagree. */
static struct time_answer join_exact(struct time_answer a, struct time_answer b)
{
    const struct time_bound a_high = a.is_disputed ? a.upper : a.lower,
                            b_high = b.is_disputed ? b.upper : b.lower;
    struct time_answer both = a_high.revision > b_high.revision ? a : b;
    both.soon = a.soon == 0 || b.soon == 0 ? max_int64(a.soon, b.soon) : min_int64(a.soon, b.soon);
    if (!a.is_disputed && !b.is_disputed && (both.soon == 0 || both.soon >= both.lower.revision)) return both;

    both = (struct time_answer){a.time, TIME_WRONG_CLOCK,
                                a.lower.revision < b.lower.revision ? a.lower : b.lower,
                                a_high.revision > b_high.revision ? a_high : b_high, .is_disputed = true};
    both.lower.time = both.upper.time = both.time;
    return both;
}

struct time_answer time_answer_join(struct time_answer a, struct time_answer b)
{
    if (a.doubt == 0 || b.doubt == 0) return a.doubt == 0 ? b : a;
    if ((a.doubt == TIME_EXACT || a.is_disputed) && (b.doubt == TIME_EXACT || b.is_disputed))
        return join_exact(a, b);
    if (a.is_disputed || b.is_disputed) return a.is_disputed ? a : b;
    if (a.doubt == TIME_EXACT || b.doubt == TIME_EXACT) return a.doubt == TIME_EXACT ? a : b;
    if (a.doubt == TIME_WRONG_CLOCK || b.doubt == TIME_WRONG_CLOCK)
        return a.doubt == TIME_WRONG_CLOCK ? a : b;

    /* Times choose the nearer bounds. Revisions cannot, since a restore may lie between the records. */
    struct time_answer both = a;
    if (b.lower.revision != 0 && (a.lower.revision == 0 || b.lower.time > a.lower.time)) {
        both.lower = b.lower;
        both.is_single = b.is_single;
    }
    if (b.upper.revision != 0 && (a.upper.revision == 0 || b.upper.time < a.upper.time)) both.upper = b.upper;
    if (both.lower.revision == 0 || both.upper.revision == 0) return both;

    both.doubt = a.doubt == TIME_NOT_DATED || b.doubt == TIME_NOT_DATED ? TIME_NOT_DATED : TIME_NOT_RECORDED;
    if (both.doubt == TIME_NOT_DATED && both.lower.revision == both.upper.revision) both.doubt = TIME_EXACT;
    return both;
}

/* Returns the period before or around reading `i` that may lack exact answers. It is empty if there is none. */
static struct time_period suspect_period(const struct time_resolver *resolver, size_t i)
{
    const struct time_reading *reading = &resolver->readings[i], *before = reading - 1;
    if (time_goes_back(before, reading)) return (struct time_period){reading->at.latest, before->at.latest};
    if (reading->link == TIME_AFTER_STEP || (reading->is_change && reading->at.earliest == 0))
        return (struct time_period){before->at.latest, reading->at.latest};
    return reading->is_change && !time_period_is_precise(reading->at) ? reading->at : (struct time_period){0};
}

void time_resolver_visit_doubts(const struct time_resolver *resolver,
                                void (*visit)(void *context, const struct time_answer *bounds), void *context)
{
    struct time_answer last = {0};
    for (size_t i = 1; i < resolver->count; i++) {
        const struct time_period period = suspect_period(resolver, i);
        if (period.earliest == period.latest) continue;

        /* Changes with known times may precede one that was learned of late. */
        bool is_late_change =
            resolver->readings[i].is_change && period.earliest == resolver->readings[i].at.earliest;
        struct time_answer answer =
            time_resolve(resolver, is_late_change ? period.latest - 1 : period.earliest + 1);
        if (answer.doubt != TIME_NOT_DATED && answer.doubt != TIME_WRONG_CLOCK) continue;

        answer.lower.time = period.earliest;
        answer.upper.time = period.latest;
        if (last.doubt != 0 && period.earliest <= last.upper.time && period.latest >= last.lower.time) {
            last.lower.time = min_int64(last.lower.time, period.earliest);
            last.upper.time = max_int64(last.upper.time, period.latest);
            last.upper.revision = max_int64(last.upper.revision, answer.upper.revision);
            continue;
        }
        if (last.doubt != 0) visit(context, &last);
        last = answer;
    }
    if (last.doubt != 0) visit(context, &last);
}

/* ---- from a revision to a time ---- */

struct time_period time_resolver_date(const struct time_resolver *resolver, int64_t revision,
                                      struct time_period recorded)
{
    size_t low = 0, high = resolver->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (resolver->readings[middle].revision >= revision)
            high = middle;
        else
            low = middle + 1;
    }
    if (low == resolver->count || recorded.latest == 0) return recorded;

    const struct time_reading *reading = &resolver->readings[low];
    if (resolver->is_misdated[low]) return reading->at;
    if (reading->is_change && !reading->skips_changes && reading->at.earliest <= recorded.latest)
        recorded.earliest = max_int64(recorded.earliest, reading->at.earliest);
    return recorded;
}

struct time_period time_period_join(struct time_period a, struct time_period b)
{
    if (a.latest == 0 || b.latest == 0) return a.latest == 0 ? b : a;
    const struct time_period common = {max_int64(a.earliest, b.earliest), min_int64(a.latest, b.latest)};
    return common.earliest <= common.latest ? common : (struct time_period){common.latest, common.earliest};
}

int64_t time_period_moment(struct time_period period)
{
    return period.earliest > 0 && period.latest - period.earliest <= SECOND ? period.latest : 0;
}
