#include "api/time_resolver.h"

#include "base/memory.h"
#include "base/number.h"

#include <stdlib.h>

/* The resolver's conclusions about one reading. */
struct place {
    /* its changes may have happened after `earliest`, and certainly have by `latest` */
    struct time_period made;
    bool is_set_aside; /* the clock was certainly wrong at this reading */
    bool is_suspect;   /* `made` was widened to allow for a wrong clock */
    /* the clocks before and after a jump contradict each other; if the other one was right, `made` began at `rival_start` */
    bool is_contested;
    int64_t rival_start;
    bool goes_back; /* the clock went back, so this begins a new "stretch": a run of rising times */
};

struct time_resolver {
    const void *source;
    struct time_reading *readings;
    struct place *places;
    size_t count;
    /* If the record began with a clock that was behind, nothing in it really precedes `corrected_start`. A
     * query for an earlier time must mean the wrong clock, so it sees the readings before index `corrected`
     * with their original times. */
    int64_t corrected_start;
    size_t corrected;
};

/* The readings from `first` to before `end`. */
struct range {
    size_t first, end;
};

static int64_t clock_at(const struct time_resolver *resolver, size_t i)
{
    return resolver->readings[i].at.latest;
}

/* Returns the latest time that the clock had certainly reached before reading `i`. That can be earlier than
 * the previous reading: the last changes before a pause may have been dated after the pause, and their period
 * then ends at an estimate that no clock has shown. */
static int64_t clock_before(const struct time_resolver *resolver, size_t i)
{
    int64_t last = clock_at(resolver, i - 1), reached = last;
    if (resolver->readings[i].link != TIME_AFTER_PAUSE) return last;

    while (i-- > 0 && clock_at(resolver, i) == last)
        if (resolver->readings[i].at.earliest != 0)
            reached = min_int64(reached, resolver->readings[i].at.earliest);
    return reached;
}

static int64_t clock_jump_at(const struct time_resolver *resolver, size_t i)
{
    return clock_at(resolver, i) - clock_before(resolver, i) - resolver->readings[i].elapsed;
}

static bool is_clock_step(const struct time_resolver *resolver, size_t i)
{
    return resolver->readings[i].link == TIME_AFTER_STEP;
}

/* Whether the break before reading `i` can have shifted the clock by `change`. Across a pause, the observed
 * jump also includes the unknown length of the pause. */
static bool can_shift_clock(const struct time_resolver *resolver, size_t i, int64_t change)
{
    if (resolver->readings[i].link == TIME_FOLLOWS) return false;
    if (change > 0) return clock_jump_at(resolver, i) + TIME_TOLERANCE >= change;
    return !is_clock_step(resolver, i) || clock_jump_at(resolver, i) < 0;
}

/* Whether the next break is a clock step that reverses the jump at reading `i`. If so, that jump was the
 * error. */
static bool is_jump_undone(const struct time_resolver *resolver, size_t i)
{
    size_t next = i + 1;
    while (next < resolver->count && resolver->readings[next].link == TIME_FOLLOWS) next++;
    return next < resolver->count && is_clock_step(resolver, next) &&
           can_shift_clock(resolver, next, -clock_jump_at(resolver, i));
}

/* ---- finding readings of a clock that jumped away and later came back ---- */

/* The clock goes backwards at reading `back`. Finds the readings before it that were ahead: an earlier jump
 * forward skipped the time to which the clock now returns. Returns an empty range if there was no such
 * jump. */
static struct range find_readings_ahead(const struct time_resolver *resolver, size_t back)
{
    size_t first = back;
    while (first > 0 && (resolver->places[first - 1].is_set_aside ||
                         clock_before(resolver, first) > clock_at(resolver, back)))
        first--;
    bool has_jumped = first > 0 ? can_shift_clock(resolver, first, -clock_jump_at(resolver, back))
                                : is_clock_step(resolver, back);
    return has_jumped ? (struct range){first, back} : (struct range){0};
}

/* The clock goes backwards at reading `back`. Finds the readings from there on that were behind: a later jump
 * forward passes the time that the clock had left. Returns an empty range if there is no such jump. */
static struct range find_readings_behind(const struct time_resolver *resolver, size_t back)
{
    size_t end = back;
    int64_t left = clock_before(resolver, back);
    while (end < resolver->count && clock_at(resolver, end) < left) end++;
    bool jumps = end < resolver->count && can_shift_clock(resolver, end, -clock_jump_at(resolver, back));
    return jumps ? (struct range){back, end} : (struct range){0};
}

static void set_aside(struct time_resolver *resolver, struct range range)
{
    for (size_t i = range.first; i < range.end; i++) resolver->places[i].is_set_aside = true;
}

/* Notes when the changes in `range` may have been made if their clock was ahead by `error`, but not before `since`. */
static void contest(struct time_resolver *resolver, struct range range, int64_t error, int64_t since)
{
    for (size_t i = range.first; i < range.end; i++) {
        const struct time_reading *reading = &resolver->readings[i];
        int64_t shown = reading->at.earliest;
        if (i > 0 && reading->skips_changes) shown = min_int64(shown, clock_at(resolver, i - 1));
        resolver->places[i].is_contested = true;
        resolver->places[i].rival_start = max_int64(shown - error, since);
    }
}

/* The clock goes backwards at reading `back`, so the readings before it were ahead, or those after it were behind.
 * Sets aside the side that the clocks around it contradict. If both stories fit, the periods will cover both. */
static void judge_backward_jump(struct time_resolver *resolver, size_t back)
{
    const struct range ahead = find_readings_ahead(resolver, back),
                       behind = find_readings_behind(resolver, back);
    set_aside(resolver, behind.end != 0 ? behind : ahead);
    if (ahead.end == 0 || behind.end == 0 || is_jump_undone(resolver, back)) return;

    int64_t since = ahead.first > 0 ? clock_before(resolver, ahead.first) : 0;
    int64_t error = -clock_jump_at(resolver, back) + TIME_PRECISION;
    contest(resolver, ahead, is_clock_step(resolver, back) ? error : INT64_MAX, since);
    contest(resolver, behind, 0, since);
}

/* ---- computing the period in which each reading's changes were made ---- */

/* Sets the period of each reading that is not set aside from the times that its clock showed. */
static void date_as_shown(struct time_resolver *resolver)
{
    int64_t since = 0; /* no later change can precede this time */
    for (size_t i = 0; i < resolver->count; i++) {
        const struct time_reading *reading = &resolver->readings[i];
        struct place *place = &resolver->places[i];
        if (place->is_set_aside) continue;

        int64_t latest = reading->at.latest;
        bool is_unclear = reading->is_change && !time_period_is_precise(reading->at);
        place->made =
            (struct time_period){is_unclear ? max_int64(reading->at.earliest, since) : latest, latest};
        place->made.earliest = min_int64(place->made.earliest, latest);
        if (reading->is_change || reading->skips_changes) since = place->made.earliest;
        if (reading->link == TIME_AFTER_LOSS) since = latest;
        if (i == 0 || place[-1].is_set_aside) continue;

        if (reading->link == TIME_AFTER_LOSS) place->made.earliest = min_int64(reading[-1].at.latest, latest);
        place->goes_back = time_goes_back(&reading[-1], reading);
    }
}

/* Rounds a duration to whole seconds, so that different recorders arrive at the same correction. */
static int64_t round_to_seconds(int64_t length)
{
    return (length + (length < 0 ? -SECOND : SECOND) / 2) / SECOND * SECOND;
}

/* Returns the first reading in `range` that has precisely timed changes, and after which the clock ran
 * without a break until a step corrected it. Returns range.end if there is none. */
static size_t find_first_precise_change(const struct time_resolver *resolver, struct range range)
{
    size_t seen = range.end;
    for (size_t i = range.end; is_clock_step(resolver, range.end) && i-- > range.first;) {
        const struct time_reading *reading = &resolver->readings[i];
        if (reading->skips_changes || (reading->is_change && time_period_is_precise(reading->at))) seen = i;
        if (reading->link != TIME_FOLLOWS) break;
    }
    return seen;
}

/* Gives a range of set-aside readings the period between the good readings on both sides. If a clock step
 * ends the range, its size tells the error, so precisely timed changes get a later start and do not reach
 * back into an outage. */
static void date_between(struct time_resolver *resolver, struct range range)
{
    struct place *places = resolver->places;
    int64_t until = clock_at(resolver, range.end);
    int64_t since = range.first > 0 ? min_int64(clock_before(resolver, range.first), until) : 0;
    size_t seen = find_first_precise_change(resolver, range);
    for (size_t i = range.first; i < range.end; i++) {
        if (i == seen) {
            int64_t shown = clock_at(resolver, i > 0 && resolver->readings[i].skips_changes ? i - 1 : i);
            int64_t corrected = shown + round_to_seconds(clock_jump_at(resolver, range.end)) - TIME_PRECISION;
            since = min_int64(max_int64(since, corrected), until);
        }
        places[i].made = (struct time_period){since, until};
        places[i].is_suspect = true;
    }

    /* Later changes may have taken the start of their period from a wrong reading, so raise it. */
    for (size_t i = range.end; i < resolver->count && clock_at(resolver, i) >= since; i++)
        places[i].made.earliest = max_int64(places[i].made.earliest, since);
}

/* Finds the readings whose error the clock's jump at reading `end` may have corrected. Returns an empty range
 * if the jump was across a pause, and no earlier break can have begun an error. */
static struct range find_corrected(const struct time_resolver *resolver, size_t end)
{
    int64_t correction = clock_jump_at(resolver, end);
    size_t first = end - 1;
    while (first > 0 && !resolver->places[first - 1].is_set_aside &&
           !can_shift_clock(resolver, first, -correction))
        first--;

    return first > 0 || is_clock_step(resolver, end) ? (struct range){first, end} : (struct range){0};
}

/* Returns the most by which the clock can have been wrong in `range`. If the correction came during a pause,
 * its size is unknown, but the error is no larger than the jump that began it. */
static int64_t largest_error(const struct time_resolver *resolver, struct range range)
{
    int64_t jump =
        llabs(clock_jump_at(resolver, is_clock_step(resolver, range.end) ? range.end : range.first));
    return round_to_seconds(jump) + TIME_PRECISION;
}

/* Widens the periods of the readings in `range` to cover both the time shown and the corrected time. The
 * periods stay between the neighbouring readings, unless those contradict each other. */
static void widen_for_clock_error(struct time_resolver *resolver, struct range range)
{
    struct place *places = resolver->places;
    int64_t error = largest_error(resolver, range), until = clock_at(resolver, range.end);
    int64_t since = range.first > 0 ? clock_before(resolver, range.first) : 0;
    bool was_behind = clock_jump_at(resolver, range.end) > 0;
    bool was_set_back = was_behind && places[range.first].goes_back && since <= until;

    for (size_t i = range.first; i < range.end; i++) {
        struct time_period *made = &places[i].made;
        if (resolver->readings[i].skips_changes)
            made->earliest = min_int64(made->earliest, clock_at(resolver, i - 1));
        if (was_behind)
            made->latest += min_int64(error, until - made->latest);
        else
            made->earliest = max_int64(made->earliest - error, min_int64(made->earliest, since));
        if (was_set_back)
            *made = (struct time_period){max_int64(made->earliest, since), max_int64(made->latest, since)};
        places[i].is_suspect = true;
    }

    if (was_set_back) places[range.first].goes_back = false;
    if (was_behind && range.first == 0) {
        resolver->corrected_start = clock_at(resolver, 0) + (error - TIME_TOLERANCE);
        resolver->corrected = range.end;
    }
}

static bool is_correction(const struct time_resolver *resolver, size_t i)
{
    const struct place *place = &resolver->places[i];
    return (is_clock_step(resolver, i) || place->goes_back) && !place->is_set_aside &&
           !place[-1].is_set_aside && !is_jump_undone(resolver, i);
}

struct time_resolver *time_resolver_new(struct time_record *record, const void *source)
{
    size_t count = record->count;
    struct place *places = mem_zalloc(count + 1, sizeof(*places));
    struct time_resolver *resolver = mem_alloc(sizeof(*resolver));
    *resolver = (struct time_resolver){source, record->readings, places, .count = count};
    *record = (struct time_record){0};

    for (size_t i = 1; i < count; i++)
        if (!places[i].is_set_aside && time_goes_back(&resolver->readings[i - 1], &resolver->readings[i]))
            judge_backward_jump(resolver, i);

    date_as_shown(resolver);
    for (size_t first = 0, end = 0; first < count; first = ++end) {
        while (places[end].is_set_aside) end++;
        if (end > first) date_between(resolver, (struct range){first, end});
    }
    for (size_t i = 1; i < count; i++) {
        const struct range range =
            is_correction(resolver, i) ? find_corrected(resolver, i) : (struct range){0};
        if (range.end != 0) widen_for_clock_error(resolver, range);
    }

    for (struct place *place = places; place < places + count; place++) {
        if (!place->is_contested) continue;
        place->made.earliest = min_int64(place->made.earliest, place->rival_start);
        place->is_suspect = true;
    }

    /* Within a run of rising times, cap each period so that it ends no later than the next one. */
    for (size_t i = count; i-- > 1;) {
        struct time_period *made = &places[i - 1].made;
        if (!places[i].goes_back) made->latest = min_int64(made->latest, places[i].made.latest);
        made->earliest = min_int64(made->earliest, made->latest);
    }
    return resolver;
}

void time_resolver_free(struct time_resolver *resolver)
{
    if (resolver == NULL) return;
    free(resolver->readings);
    free(resolver->places);
    free(resolver);
}

/* ---- from a time to a revision ---- */

static struct time_bound bound_of(const struct time_resolver *resolver, size_t i, int64_t time)
{
    const struct time_reading *reading = &resolver->readings[i];
    bool is_as_shown = i < resolver->corrected && time < resolver->corrected_start;
    return (struct time_bound){reading->revision, reading->index,
                               is_as_shown ? reading->at.latest : resolver->places[i].made.latest,
                               resolver->source};
}

static bool has_changes(const struct time_reading *reading)
{
    return reading->is_change || reading->skips_changes || reading->link == TIME_AFTER_LOSS;
}

/* Returns the readings from the first to the last stretch (run of rising times) that covers `time`. If none
 * does, returns the stretch that ends nearest before `time`, or else the first. A stretch extends
 * TIME_TOLERANCE past its last reading. */
static struct range find_stretches(const struct time_resolver *resolver, int64_t time)
{
    struct range passing = {0}, nearest = {0};
    int64_t nearest_end = 0;
    for (size_t first = 0, end = 1; first < resolver->count; first = end++) {
        while (end < resolver->count && !resolver->places[end].goes_back) end++;
        int64_t from = min_int64(clock_at(resolver, first), resolver->places[first].made.latest);
        int64_t until = bound_of(resolver, end - 1, time).time;
        if (first == 0) nearest = (struct range){first, end};
        /* After a jump backwards, a change whose start is unknown reaches back before the stretch. */
        for (size_t i = first; first > 0 && i < end; i++)
            from = min_int64(from, resolver->places[i].made.earliest);
        if (from > time) continue;

        if (time - until <= TIME_TOLERANCE) {
            passing = (struct range){passing.end == 0 ? first : passing.first, end};
        } else if (until >= nearest_end) {
            nearest = (struct range){first, end};
            nearest_end = until;
        }
    }
    return passing.end != 0 ? passing : nearest;
}

/* Raises the answer's upper bound to include each change in `rest` that may already have been made at
 * answer->time. */
static void add_possible_changes(const struct time_resolver *resolver, struct range rest,
                                 struct time_answer *answer)
{
    bool is_clock_in_doubt = false;
    for (size_t i = rest.first; i < rest.end; i++) {
        const struct time_reading *reading = &resolver->readings[i];
        const struct place *place = &resolver->places[i];
        is_clock_in_doubt = is_clock_in_doubt || place->goes_back;
        if (!has_changes(reading) ||
            (place->made.earliest >= answer->time && place->made.latest > answer->time))
            continue;

        answer->upper = bound_of(resolver, i, answer->time);
        if (answer->doubt != TIME_EXACT) continue;
        if (reading->link == TIME_AFTER_LOSS) {
            answer->doubt = TIME_NOT_RECORDED;
        } else if (reading->revision != answer->lower.revision) {
            answer->doubt = is_clock_in_doubt || place->is_suspect ? TIME_WRONG_CLOCK : TIME_NOT_DATED;
            answer->lower.time = max_int64(answer->lower.time, place->made.earliest);
        }
    }
}

/* Returns the revision at TIME_TOLERANCE after `time`, or 0 if the record ends before that. */
static int64_t revision_after_tolerance(const struct time_resolver *resolver, size_t next, int64_t time)
{
    while (next < resolver->count && resolver->places[next].made.earliest - TIME_TOLERANCE <= time) next++;
    return next < resolver->count ? resolver->readings[next - 1].revision : 0;
}

struct time_answer time_resolve(const struct time_resolver *resolver, int64_t time)
{
    if (resolver->count == 0) return (struct time_answer){.time = time};
    const struct range range = find_stretches(resolver, time);
    size_t next = range.first;
    while (next < range.end && bound_of(resolver, next, time).time <= time &&
           (next == range.first || !resolver->places[next].goes_back))
        next++;

    if (next == 0 || bound_of(resolver, next - 1, time).time > time) {
        while (resolver->places[next].is_set_aside) next++;
        struct time_answer before = {time, TIME_BEFORE_START, .upper = bound_of(resolver, next, time)};
        add_possible_changes(resolver, (struct range){next + 1, range.end}, &before);
        return before;
    }

    const struct time_bound lower = bound_of(resolver, next - 1, time);
    if (next == range.end && time > lower.time)
        return (struct time_answer){time, TIME_AFTER_END, .lower = lower};

    struct time_answer answer = {time, TIME_EXACT, lower, lower,
                                 .soon = revision_after_tolerance(resolver, next, time)};
    if (time > lower.time && resolver->readings[next].link != TIME_FOLLOWS &&
        !resolver->places[next].goes_back)
        answer.pause = (struct time_period){lower.time, resolver->places[next].made.latest};
    add_possible_changes(resolver, (struct range){next, range.end}, &answer);
    return answer;
}

/* ---- combining the answers of several recorders ---- */

bool time_answer_is_exact(const struct time_answer *answer)
{
    return answer->doubt == TIME_EXACT;
}

struct time_answer time_answer_from_bound(struct time_bound state, int64_t time)
{
    if (state.time > time) return (struct time_answer){time, TIME_BEFORE_START, .upper = state};
    return (struct time_answer){time, TIME_AFTER_END, .lower = state};
}

/* Joins two exact answers. A recorder never sees a change before it is made, so the higher revision is right.
 * If the clocks disagree by more than TIME_TOLERANCE, the two answers become bounds instead. */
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

/* Joins two inexact answers by keeping the bounds that are nearest in time. Revisions cannot be compared for
 * this, since a restore may lie between the records. */
static struct time_answer join_bounds(struct time_answer a, struct time_answer b)
{
    struct time_answer both = a;
    if (b.lower.revision != 0 && (a.lower.revision == 0 || b.lower.time > a.lower.time)) both.lower = b.lower;
    if (b.upper.revision != 0 && (a.upper.revision == 0 || b.upper.time < a.upper.time)) both.upper = b.upper;
    if (both.lower.revision == 0 || both.upper.revision == 0) return both;

    both.doubt = a.doubt == TIME_NOT_DATED || b.doubt == TIME_NOT_DATED ? TIME_NOT_DATED : TIME_NOT_RECORDED;
    if (both.doubt == TIME_NOT_DATED && both.lower.revision == both.upper.revision) both.doubt = TIME_EXACT;
    return both;
}

/* The rank of an answer. When answers of different ranks are joined, the higher one wins. */
enum answer_kind { KIND_NONE, KIND_BOUNDS, KIND_WRONG_CLOCK, KIND_EXACT };

static enum answer_kind kind_of(const struct time_answer *answer)
{
    if (answer->doubt == TIME_EXACT || answer->is_disputed) return KIND_EXACT;
    if (answer->doubt == TIME_WRONG_CLOCK) return KIND_WRONG_CLOCK;
    return answer->doubt == TIME_NO_EVIDENCE ? KIND_NONE : KIND_BOUNDS;
}

struct time_answer time_answer_join(struct time_answer a, struct time_answer b)
{
    enum answer_kind kind = kind_of(&a);
    if (kind != kind_of(&b)) return kind > kind_of(&b) ? a : b;
    if (kind == KIND_EXACT) return join_exact(a, b);
    if (kind == KIND_BOUNDS) return join_bounds(a, b);
    return kind == KIND_NONE ? b : a;
}

/* ---- the periods without exact answers ---- */

static bool is_undated(const struct time_answer *answer)
{
    return answer->doubt == TIME_NOT_DATED || answer->doubt == TIME_WRONG_CLOCK;
}

/* Returns the period around reading `i` that may lack exact answers. It is empty if there is none. */
static struct time_period suspect_period(const struct time_resolver *resolver, size_t i)
{
    const struct place *place = &resolver->places[i];
    if (place->goes_back)
        return (struct time_period){place->made.earliest, place[-1].made.latest + TIME_TOLERANCE};
    return resolver->readings[i].revision != resolver->readings[i - 1].revision ? place->made
                                                                                : (struct time_period){0};
}

void time_resolver_visit_doubts(const struct time_resolver *resolver,
                                void (*visit)(void *context, const struct time_answer *bounds), void *context)
{
    struct time_answer last = {0};
    for (size_t i = 1; i < resolver->count; i++) {
        const struct time_period period = suspect_period(resolver, i);
        if (period.earliest >= period.latest) continue;
        if (is_undated(&last) && period.earliest <= last.upper.time && period.latest >= last.lower.time) {
            last.lower.time = min_int64(last.lower.time, period.earliest);
            last.upper.time = max_int64(last.upper.time, period.latest);
            last.upper.revision = max_int64(last.upper.revision, resolver->readings[i].revision);
            continue;
        }

        struct time_answer answer = time_resolve(resolver, period.latest - 1);
        if (!is_undated(&answer)) answer = time_resolve(resolver, period.earliest + 1);
        if (!is_undated(&answer)) continue;
        if (is_undated(&last)) visit(context, &last);
        last = answer;
        last.lower.time = period.earliest;
        last.upper.time = period.latest;
    }
    if (is_undated(&last)) visit(context, &last);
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
    if (resolver->places[low].is_suspect) return resolver->places[low].made;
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
    return time_period_is_precise(period) ? period.latest : 0;
}
