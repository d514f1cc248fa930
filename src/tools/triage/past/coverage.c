/* coverage: finds the periods that a member's logs do not cover, and charts each member's state over time. */
#include "tools/triage/past/history_internal.h"

#include <stdlib.h>

#define EDGE_UNSEEN MINUTE /* the shortest gap that is reported at the start or end of a log */
/* The shortest gap reported between two files of a member. A busy etcd logs at least every five minutes. */
#define GAP_UNSEEN (10 * MINUTE)

static void add_gap(struct timeline *timeline, struct timeline_gap gap, int64_t least)
{
    const struct history *history = timeline->history;
    gap.span = (struct span){max_int64(gap.span.begin, history->wanted.begin),
                             min_int64(gap.span.end, history->wanted.end)};
    if (span_length(gap.span) - max_int64(0, downtime_within(history, gap.member, gap.span, 0)) > least)
        ARRAY_ADD_IN(history->arena, timeline->gaps, timeline->gap_count, gap);
}

static void find_gaps(struct timeline *timeline, size_t member)
{
    const struct history *history = timeline->history;
    struct span_list spans = {0};
    EACH_IN (writer, history->writers)
        if (writer->member == member && writer->last != 0)
            ARRAY_ADD(spans.items, spans.count, (struct span){writer->first, writer->last});
    if (spans.count == 0) return;
    SORT_BY_SPAN(spans);

    int64_t reached = history->wanted.begin > 0 ? history->wanted.begin : history->seen.begin,
            least = EDGE_UNSEEN;
    EACH_IN (span, spans) {
        add_gap(timeline, (struct timeline_gap){{reached, span->begin}, member}, least);
        reached = max_int64(reached, span->end);
        least = GAP_UNSEEN;
    }
    add_gap(timeline, (struct timeline_gap){{reached, history->seen.end}, member}, EDGE_UNSEEN);
    free(spans.items);
}

void coverage_describe(struct history *history, struct timeline *timeline)
{
    timeline->history = history;
    timeline->reading = history->reading;
    timeline->seen = history->seen;
    timeline->span = (struct span){max_int64(history->seen.begin, history->wanted.begin),
                                   min_int64(history->seen.end, history->wanted.end)};
    timeline->notes = history->notes;
    timeline->note_count = history->note_count;

    timeline->members = history->writers.members;
    timeline->member_count = history->writers.member_count;
    for (size_t i = 0; i < timeline->member_count; i++) {
        find_gaps(timeline, i);
        timeline->has_seen |= timeline->members[i].has_lines && timeline->span.begin <= timeline->span.end;
    }
    timeline->has_seen |= timeline->episode_count > 0;
}

static enum timeline_state state_of(const struct fact *fact)
{
    const struct fact_type *type = fact_type(fact->kind);
    if ((type->traits & MEMBER_DOWN) != 0) return TIMELINE_DOWN;
    if (fact->degree < 0 || fact->kind == F_CLOCKS_DIFFERED) return TIMELINE_UNSEEN;
    return fact->kind == F_HAD_NO_LEADER ? TIMELINE_NO_LEADER
           : type->layer < LAYER_BUSY    ? TIMELINE_FAULT
                                         : TIMELINE_UNSEEN;
}

void timeline_lane(const struct timeline *timeline, size_t member, struct span span,
                   enum timeline_state *cells, size_t count)
{
    const struct history *history = timeline->history;
    int64_t width = span_length(span) / (int64_t)count + 1;
    for (size_t i = 0; i < count; i++) {
        const struct span cell = {span.begin + (int64_t)i * width, span.begin + (int64_t)(i + 1) * width};
        bool is_seen = span_overlap(cell, timeline->members[member].seen) >= 0;
        for (size_t k = 0; k < timeline->gap_count; k++)
            is_seen &=
                timeline->gaps[k].member != member || span_overlap(cell, timeline->gaps[k].span) < width;
        bool leads = leaders_at(history, cell.end) == member && cell.begin <= history->seen.end;
        cells[i] = leads ? TIMELINE_LEADS : is_seen ? TIMELINE_RUNS : TIMELINE_UNSEEN;
    }

    EACH_IN (timed, history->facts) {
        if ((timed->fact.subject != member && timed->fact.subject != FACTS_CLUSTER) ||
            span_overlap(timed->span, span) < 0)
            continue;
        enum timeline_state state = state_of(&timed->fact);
        int64_t last = (min_int64(timed->span.end, span.end) - span.begin) / width;
        for (int64_t i = max_int64(0, timed->span.begin - span.begin) / width; i <= last; i++)
            if (state > cells[i]) cells[i] = state;
    }
}
