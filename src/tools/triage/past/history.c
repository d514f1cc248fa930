#include "tools/triage/past/history_internal.h"

#include "base/memory.h"
#include "base/search.h"

#include <assert.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

enum {
    EVENTS_MAX = 80000,
    EVENTS_OF_KIND_MAX = 20000,
    EVENTS_PER_DOUBLING = 1000, /* the gap for merging lines doubles with each 1000 events of a kind */
    NOTES_MAX = 100,
};

/* repeated lines up to this far apart merge; etcd repeats most complaints every five to seven seconds */
#define JOIN_GAP            (10 * SECOND)
#define THINNED_GAP         (90 * SECOND) /* the gap between repeated lines that a flight recorder keeps */
#define SAME_MOMENT         (300 * MILLISECOND)
#define ZONE_STEP           (15 * MINUTE)
#define ZONE_DIFFERENCE_MAX (26 * HOUR)
#define WALL_TIME_MAX       (INT64_MAX / 2) /* keeps sums of times from overflowing */

struct history *history_new(struct span wanted)
{
    struct history *history = mem_zalloc(1, sizeof(*history));
    history->arena = history->writers.arena = arena_new();
    history->classifier = classifier_new();
    for (size_t i = 0; i < FACTS_SUBJECTS; i++) history->listed[i].end = INT64_MAX;
    history->wanted =
        (struct span){wanted.begin > 0 ? min_int64(wanted.begin, WALL_TIME_MAX) : -WALL_TIME_MAX / 2,
                      min_int64(wanted.end, WALL_TIME_MAX)};
    return history;
}

void history_free(struct history *history)
{
    if (history == NULL) return;
    for (size_t kind = 0; kind < EVENT_KINDS; kind++) {
        EACH_IN (event, history->events[kind]) free(event->quote);
        free(history->events[kind].items);
    }
    for (size_t i = 0; i < FACTS_SUBJECTS; i++) free(history->absences[i].items);
    free(history->facts.items);
    free(history->ongoing);
    buf_deinit(&history->writers.field);
    classifier_free(history->classifier);
    arena_free(history->arena);
    free(history);
}

/* ---- Adding lines, members and notes ---- */

void history_add_note(struct history *history, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);

    ARRAY_ADD_IN(history->arena, history->timeline.notes, history->timeline.note_count,
                 arena_take_text(history->arena, &text));
}

void history_add_summary(struct history *history, const struct log_summary *summary)
{
    history->timeline.reading.files += summary->lines > 0;
    history->timeline.reading.lines += summary->lines;
    history->timeline.reading.unknown += summary->unknown;
    if (summary->problem != NULL && history->timeline.reading.problems++ < NOTES_MAX)
        history_add_note(history, "%s: %s", summary->file, summary->problem);
}

void history_expect(struct history *history, uint64_t id, const char *name)
{
    history->expected_id = id;
    history->expected_name = name == NULL ? NULL : arena_strdup(history->arena, name);
}

void history_add_member(struct history *history, uint64_t id, const char *name, struct span ran)
{
    assert(!history->is_closed);
    if (ran.begin < 0 || ran.end > WALL_TIME_MAX) return;
    attribution_add(&history->writers, (struct writer){.file = name,
                                                       .origin = "",
                                                       .id = id,
                                                       .name = name,
                                                       .first = ran.begin,
                                                       .last = ran.end,
                                                       .has_lines = ran.end != 0,
                                                       .is_continuous = true,
                                                       .is_etcd = true,
                                                       .has_information = ran.end != 0});
}

void history_add_end(struct history *history, int64_t time)
{
    if (time <= WALL_TIME_MAX) history->collected = max_int64(history->collected, time);
}

static bool are_alike(const struct event *a, const struct event *b)
{
    bool has_same_subject = a->sign == b->sign && a->peer_id == b->peer_id && a->name == b->name;
    bool has_same_traits =
        a->is_mild == b->is_mild && a->is_state == b->is_state && a->is_loose == b->is_loose;
    bool is_other_error = a->kind == EVENT_NEW_ERROR && a->topic != b->topic;
    bool is_other_term = a->kind == EVENT_LEADER && a->value != b->value;
    return has_same_subject && has_same_traits && !is_other_error && !is_other_term;
}

/* Whether `event` repeats `earlier` soon enough to be merged into it. `is_thinned` means that a flight recorder has
 * only counted the lines between them. An event stops growing after 30 times `gap`, which keeps searches short. */
static bool continues(const struct history *history, const struct event *earlier, const struct event *event,
                      bool is_thinned)
{
    size_t doublings = history->events[event->kind].count / EVENTS_PER_DOUBLING;
    int64_t gap = event->kind == EVENT_NO_LEADER ? JOIN_GAP / 4 : JOIN_GAP;
    if (!are_alike(earlier, event)) return false;
    if (event->kind < EVENT_FIRST_REPEATING) return llabs(event->end - earlier->begin) < SAME_MOMENT;

    gap = (is_thinned ? THINNED_GAP : gap) << doublings;
    return span_overlap(span_of(earlier), span_of(event)) >= -gap &&
           llabs(event->end - earlier->begin) < 30 * gap + span_length(span_of(event));
}

/* Merges `event` into `earlier`. Returns true if its line has the longer delay: the caller must then replace the quote. */
static bool extend(struct event *earlier, const struct event *event)
{
    if (event->kind == EVENT_PEER_UP) earlier->end = max_int64(earlier->end, event->end);
    if (event->kind < EVENT_FIRST_REPEATING) return false;
    int64_t pause = -span_overlap(span_of(earlier), span_of(event));
    if (pause > JOIN_GAP && event->count == 1) earlier->idle += pause;
    earlier->begin = min_int64(earlier->begin, event->begin);
    earlier->end = max_int64(earlier->end, event->end);
    earlier->count += event->count;
    earlier->idle += event->idle;
    if (event->value <= earlier->value || event->kind == EVENT_NO_LEADER) return false;

    earlier->value = event->value;
    earlier->writer = event->writer;
    earlier->line = event->line;
    return true;
}

static void add_event(struct history *history, struct event *event, const struct log_line *line)
{
    struct event_list *events = &history->events[event->kind];
    size_t count = events->count;
    uint64_t key = event->peer_id + event->name +
                   (((uint64_t)event->writer * SIGNS + event->sign) * EVENT_KINDS + event->kind) * 4 +
                   (event->is_state ? 2 : 0) + event->is_mild;
    uint32_t *open = &history->open[(key * UINT64_C(0x9e3779b97f4a7c15) >> 40) % HISTORY_OPEN_EVENTS];
    struct event *earlier = *open < count ? &events->items[*open] : NULL;

    if (earlier != NULL && earlier->writer == event->writer &&
        continues(history, earlier, event, event->count > 1)) {
        if (!extend(earlier, event)) return;
        free(earlier->quote);
        earlier->quote = event_quote(line);
    } else if (count == EVENTS_OF_KIND_MAX ||
               (history->event_count >= EVENTS_MAX && count >= EVENTS_PER_DOUBLING)) {
        history->events_dropped++;
    } else {
        *open = (uint32_t)count;
        event->quote = event_quote(line);
        ARRAY_ADD(events->items, events->count, *event);
        history->event_count++;
    }
}

/* Whether the input is a few bare messages, as people paste them without time and level. Anything longer, or
 * beside a proper log, is prose or a format that is not understood, and proves nothing. */
static bool is_bare_paste(const struct history *history)
{
    return !history->has_member_lines && history->loose_lines <= LOG_PASTE_LINES_MAX;
}

/* Classifies a line in no known format as a member's message. Its event counts only in a bare paste. */
static void read_loose(struct history *history, const struct log_line *line, struct event *event)
{
    struct log_line bare = *line;
    history->loose_lines += line->is_unknown;
    /* Braces show a damaged record, whose message would be misread without its level and fields. */
    bool is_record = strstr(line->message, "msg") != NULL && strpbrk(line->message, "{}") != NULL;
    if (!line->is_unknown || is_record || !is_bare_paste(history)) return;

    bare.author = LOG_AUTHOR_MEMBER;
    bare.is_bare = false;
    (void)classifier_read(history->classifier, &bare, event);
    event->is_loose = true;
}

static void add_if_new(struct history *history, struct event event, const struct log_line *line)
{
    int64_t *last = &history->last_said[event.topic % HISTORY_TOPICS];
    bool is_new = *last == 0 || llabs(line->wall - *last) > HISTORY_LEAD_IN;
    *last = line->wall;
    event.is_mild = event.kind != EVENT_OTHER_ERROR;
    event.kind = EVENT_NEW_ERROR;
    event.peer_id = 0;
    if (is_new && history->events[event.kind].count < EVENTS_OF_KIND_MAX / 2)
        add_event(history, &event, line);
}

void history_add_line(struct history *history, const struct log_line *line)
{
    struct event event;
    assert(!history->is_closed);
    if (line->wall < 0 || line->wall > WALL_TIME_MAX) return;
    enum event_clue clue = classifier_read(history->classifier, line, &event);
    history->has_member_lines |= line->author == LOG_AUTHOR_MEMBER;
    if (event.kind == EVENT_NONE) read_loose(history, line, &event);
    if (event.kind == EVENT_NONE && line->author != LOG_AUTHOR_MEMBER) return;

    struct writer *writer = attribution_read(&history->writers, line, clue, &event);
    if (writer == NULL) return;
    if (history->expected_name != NULL && writer->name[0] == 0) {
        writer->name = history->expected_name;
        if (writer->id == 0) writer->id = history->expected_id;
    }

    if (line->lacks_year && !history->lacks_year)
        history_add_note(history, "%s names no year; the last one that fits was assumed", line->file);
    history->lacks_year |= line->lacks_year;

    int64_t margin = line->lacks_zone ? ZONE_DIFFERENCE_MAX : HISTORY_LEAD_IN;
    /* Keep state changes outside the wanted span too: a state may begin long before it, and end long after. */
    bool is_edge = (event.kind < EVENT_FIRST_REPEATING || event.is_state) &&
                   history->events[event.kind].count < EVENTS_OF_KIND_MAX / 4;
    bool is_near = span_overlap(span_of(&event), history->wanted) >= -margin;
    event.writer = (uint32_t)(writer - history->writers.items);
    if (event.topic != 0 && is_near) add_if_new(history, event, line);
    if (event.kind == EVENT_NONE || !(is_edge || is_near)) return;
    /* etcd 3.4 logs raft's lines in whole seconds, so borrow the fraction from the preceding line. */
    if (line->wall % SECOND == 0 && writer->last / SECOND == line->wall / SECOND) {
        event.begin += writer->last - line->wall;
        event.end = writer->last;
    }
    if (event.kind == EVENT_STARTS && writer->before_pause != 0)
        event.value = (double)(line->wall - writer->before_pause) / 1e9;
    if (event.kind == EVENT_REJECTS || event.kind == EVENT_REJECTS_PEER)
        event.peer_id = attribution_caller(&history->writers, line);
    add_event(history, &event, line);
}

/* ---- Closing the history: time zones, members and duplicates ---- */

static int compare_terms(const void *first, const void *second)
{
    const struct event *a = first, *b = second;
    if (a->value != b->value) return a->value < b->value ? -1 : 1;
    return a->writer != b->writer ? compare_int64(a->writer, b->writer) : compare_int64(a->begin, b->begin);
}

/* Infers the time zone offsets between logs, since etcd 3.4 logs local times without a zone. It compares the times
 * of one election, which all members log within seconds. `events` all belong to one term. */
static void compare_zones(struct history *history, const struct event *events, size_t count, bool *is_placed)
{
    struct writer *writers = history->writers.items;
    const struct event *reference = events;
    for (size_t i = 1; i < count; i++)
        if (!writers[events[i].writer].lacks_zone && writers[reference->writer].lacks_zone)
            reference = &events[i];

    EACH_OF (event, events, count) {
        struct writer *writer = &writers[event->writer];
        int64_t apart = reference->begin + writers[reference->writer].shift - event->begin;
        int64_t zones = llround((double)apart / (double)ZONE_STEP) * ZONE_STEP;
        bool needs_zone = writer->lacks_zone && !is_placed[event->writer];
        bool is_other_witness = event->writer != reference->writer && event->peer_id == reference->peer_id;
        bool differs_by_zones = llabs(zones) <= ZONE_DIFFERENCE_MAX && llabs(apart - zones) <= 3 * SECOND;
        if (!needs_zone || !is_other_witness || !differs_by_zones) continue;
        is_placed[event->writer] = true;
        writer->shift = zones;
        writer->first += zones;
        writer->last += zones;
        if (zones != 0)
            history_add_note(history,
                             "%s names no time zone; it was moved by %+g hours to match the elections in %s",
                             writer->file, (double)zones / (double)HOUR, writers[reference->writer].file);
    }
}

static void align_zones(struct history *history)
{
    struct event *events = history->events[EVENT_LEADER].items;
    size_t count = history->events[EVENT_LEADER].count;
    bool is_placed[WRITERS_MAX] = {false};
    if (count > 1) qsort(events, count, sizeof(*events), compare_terms);
    for (size_t start = 0, end = 0; start < count; start = end) {
        while (end < count && events[end].value == events[start].value) end++;
        compare_zones(history, events + start, end - start, is_placed);
    }
}

int history_compare_events(const void *first, const void *second)
{
    const struct event *a = first, *b = second;
    if (a->begin != b->begin) return a->begin < b->begin ? -1 : 1;
    if (a->writer != b->writer) return compare_int64(a->writer, b->writer);
    return (a->line > b->line) - (a->line < b->line);
}

/* Returns an earlier duplicate of the event, or NULL. A log and a recorder, or two copies of a log, share lines. */
static struct event *find_duplicate(struct event *kept, size_t count, const struct event *event)
{
    for (size_t i = count;
         i-- > 0 && count - i <= MODEL_MEMBERS_MAX && event->begin - kept[i].begin < SAME_MOMENT;)
        if (kept[i].writer != event->writer && kept[i].member == event->member && are_alike(&kept[i], event))
            return &kept[i];
    return NULL;
}

/* Gives the events of one kind their members and corrected times, sorts them, and drops duplicates. */
static void close_kind(struct history *history, enum event_kind kind)
{
    struct event *events = history->events[kind].items;
    size_t count = history->events[kind].count, kept = 0;
    for (size_t i = 0; i < count; i++) {
        const struct writer *writer = &history->writers.items[events[i].writer];
        /* At its start, a member logs old membership changes again. Do not create members from their IDs. */
        bool may_be_gone = (kind >= EVENT_MEMBER_ADDED && kind <= EVENT_MEMBER_REMOVED) ||
                           (events[i].is_loose && !is_bare_paste(history));
        int64_t shift = events[i].end == 0 ? writer->first : writer->shift;
        events[i].begin += shift;
        events[i].end += shift;
        events[i].member =
            (uint8_t)(writer->is_mixed && !events[i].names_writer ? FACTS_CLUSTER : writer->member);
        events[i].peer = (uint8_t)attribution_member(&history->writers, may_be_gone ? 0 : events[i].peer_id);
        if (kind == EVENT_FAILS && events[i].peer_id != 0) events[i].member = events[i].peer;
    }
    if (count > 1) qsort(events, count, sizeof(*events), history_compare_events);

    for (size_t i = 0; i < count; i++) {
        /* Drop the events of other programs, including their panics. */
        const struct writer *writer = &history->writers.items[events[i].writer];
        bool is_foreign_panic = kind == EVENT_PANICS && writer->member == FACTS_CLUSTER && !writer->is_mixed;
        bool is_prose = events[i].is_loose && !is_bare_paste(history);
        if (writer->is_left_out || is_foreign_panic || is_prose) {
            free(events[i].quote);
            continue;
        }

        if ((kind == EVENT_PANICS || events[i].is_loose) && writer->member != FACTS_CLUSTER)
            history->writers.members[writer->member].has_lines = true;
        struct event *copy = find_duplicate(events, kept, &events[i]);
        history->longest[kind] =
            max_int64(history->longest[kind], events[i].end - events[i].begin + SAME_MOMENT);
        if (events[i].end > 0)
            history->seen = span_join(history->seen, (struct span){events[i].end, events[i].end});
        if (copy == NULL) {
            events[kept++] = events[i];
        } else if (events[i].count >= copy->count && events[i].line != 0) {
            free(copy->quote);
            events[i].begin = copy->begin;
            *copy = events[i];
        } else {
            free(events[i].quote);
        }
    }
    history->events[kind].count = kept;
}

/* Returns the event that this one continues from an earlier file of the same member, or NULL. */
static struct event *find_before_rotation(const struct history *history, struct event *kept, size_t count,
                                          const struct event *event)
{
    const struct writer *writers = history->writers.items;
    if (event->member == FACTS_CLUSTER) return NULL;
    for (size_t i = count; i-- > 0 && count - i <= MODEL_MEMBERS_MAX;)
        if (kept[i].member == event->member && writers[kept[i].writer].last <= writers[event->writer].first &&
            continues(history, &kept[i], event, false))
            return &kept[i];
    return NULL;
}

/* Joins the events that log rotation has split, since a part may be too short to count as an incident. This cannot be
 * done while reading, because files come in any order, and their members are not known yet. */
static void join_rotated(struct history *history, enum event_kind kind)
{
    struct event_list *events = &history->events[kind];
    size_t kept = 0;
    EACH_IN (event, *events) {
        struct event *earlier = find_before_rotation(history, events->items, kept, event);
        if (earlier == NULL) {
            events->items[kept++] = *event;
            continue;
        }
        if (extend(earlier, event)) {
            free(earlier->quote);
            earlier->quote = event->quote;
        } else {
            free(event->quote);
        }
        history->longest[kind] = max_int64(history->longest[kind], span_length(span_of(earlier)));
    }
    events->count = kept;
}

static void note_writers(struct history *history)
{
    const char *told = "";
    size_t left_out = 0;
    EACH_IN (writer, history->writers) {
        if (writer->is_left_out && left_out++ < NOTES_MAX)
            history_add_note(history, "%s: nothing shows that etcd wrote it", writer->file);
        if (!writer->is_mixed || strcmp(writer->file, told) == 0) continue;
        history_add_note(
            history,
            "%s mixes members, and most lines do not say whose they are; export them with their pod or host",
            writer->file);
        told = writer->file;
    }
}

void history_close(struct history *history)
{
    if (history->is_closed) return;
    history->is_closed = true;
    align_zones(history);
    attribution_match(&history->writers);
    coverage_find(history);

    for (enum event_kind kind = EVENT_NONE + 1; kind < EVENT_KINDS; kind++) close_kind(history, kind);
    for (enum event_kind kind = EVENT_FIRST_REPEATING; kind < EVENT_KINDS; kind++)
        join_rotated(history, kind);
    note_writers(history);
    history->seen.begin = min_int64(history->seen.begin, history->seen.end);

    history->timeline.reading.is_over_limit = history->events_dropped > 0 || history->writers.is_full;
    if (history->events_dropped > 0)
        history_add_note(history,
                         "%zu events are beyond the limit; choose a shorter span with --since and --until",
                         history->events_dropped);
    if (history->writers.is_full)
        history_add_note(history,
                         "logs beyond the first %d, and members beyond the first %d; give fewer files",
                         WRITERS_MAX, MODEL_MEMBERS_MAX);
    if (history->timeline.reading.problems > NOTES_MAX)
        history_add_note(history, "%zu more files that could not be read",
                         history->timeline.reading.problems - NOTES_MAX);
}

/* ---- Searching events by time ---- */

int history_compare_spans(const void *first, const void *second)
{
    const struct span *a = first, *b = second;
    return a->begin != b->begin ? compare_int64(a->begin, b->begin) : compare_int64(a->end, b->end);
}

void history_sort(void *items, size_t count, size_t item_size)
{
    if (count > 1) qsort(items, count, item_size, history_compare_spans);
}

int64_t history_unite(struct span_list *spans, int64_t gap)
{
    size_t kept = 0;
    int64_t length = 0;
    SORT_BY_SPAN(*spans);
    EACH_IN (span, *spans) {
        if (kept == 0 || span->begin > spans->items[kept - 1].end + gap) spans->items[kept++] = *span;
        spans->items[kept - 1] = span_join(spans->items[kept - 1], *span);
    }
    spans->count = kept;
    EACH_IN (span, *spans) length += max_int64(0, span_length(*span));
    return length;
}

static bool begins_before(const void *item, const void *key)
{
    return ((const struct event *)item)->begin < *(const int64_t *)key;
}

static size_t position(const struct event_list *events, int64_t time)
{
    return search_lower_bound(&time, events->items, events->count, sizeof(struct event), begins_before);
}

static const struct event *search(const struct history *history, enum event_kind kind, size_t member,
                                  size_t peer, struct span span, bool wants_last)
{
    const struct event_list *events = &history->events[kind];
    size_t low = position(events, span.begin - history->longest[kind]), high = position(events, span.end + 1);
    for (size_t i = low; i < high; i++) {
        const struct event *event = &events->items[wants_last ? high - 1 - (i - low) : i];
        if (event->end >= span.begin && (member == ANY_MEMBER || event->member == member) &&
            (peer == ANY_MEMBER || event->peer == peer))
            return event;
    }
    return NULL;
}

const struct event *history_first(const struct history *history, enum event_kind kind, size_t member,
                                  size_t peer, int64_t begin, int64_t end)
{
    return search(history, kind, member, peer, (struct span){begin, end}, false);
}

const struct event *history_last(const struct history *history, enum event_kind kind, size_t member,
                                 size_t peer, int64_t begin, int64_t end)
{
    return search(history, kind, member, peer, (struct span){begin, end}, true);
}

bool history_has(const struct history *history, enum event_kind kind, size_t member, int64_t begin,
                 int64_t end)
{
    return history_first(history, kind, member, ANY_MEMBER, begin, end) != NULL;
}

struct span history_outage(const struct history *history, const struct event *event)
{
    if (!event->is_state || !history_is_complete(history, event->member)) return span_of(event);
    int64_t end = min_int64(coverage_reach(history, event->member, event->end),
                            max_int64(event->end, history->listed[event->peer].end));
    const struct event *start =
        history_first(history, EVENT_STARTS, event->member, ANY_MEMBER, event->end + 1, end);
    if (start != NULL) end = start->end;
    const struct event *up =
        history_first(history, EVENT_PEER_UP, event->member, event->peer, event->end, end);
    return (struct span){event->begin, up != NULL ? up->end : end};
}

bool history_is_complete(const struct history *history, size_t member)
{
    return member < history->writers.member_count && history->writers.members[member].is_complete;
}

bool history_is_of_start(const struct history *history, const struct event *event)
{
    const struct event *start =
        history_last(history, EVENT_STARTS, event->member, ANY_MEMBER, 0, event->end + SAME_MOMENT);
    if (start != NULL) return !history_has(history, EVENT_SERVES, event->member, start->end, event->end - 1);
    return history_is_complete(history, event->member) &&
           !coverage_includes(history, event->member, span_of(event));
}

bool history_awaits_peer(const struct history *history, const struct event *event, const struct event *up)
{
    if (up == NULL || event->peer == FACTS_CLUSTER || event->member == FACTS_CLUSTER) return false;
    const struct event *start =
        history_last(history, EVENT_STARTS, event->member, ANY_MEMBER, up->end - START_DURATION_MAX,
                     min_int64(event->end, event->begin + JOIN_GAP));
    return start != NULL &&
           history_first(history, EVENT_PEER_UP, event->member, event->peer, start->end, up->end) == up;
}

struct timed_fact *history_conclude(struct history *history, enum fact_kind kind, const struct event *event,
                                    struct span span)
{
    const struct timed_fact timed = {.span = {span.begin, max_int64(span.begin, span.end)},
                                     .event = event,
                                     .fact = {.kind = kind,
                                              .subject = event->member,
                                              .value = event->value,
                                              .text = event->quote,
                                              .sign = event->sign,
                                              .others = facts_bit(event->peer),
                                              .degree = -(int)event->is_mild}};
    ARRAY_ADD(history->facts.items, history->facts.count, timed);
    return &history->facts.items[history->facts.count - 1];
}
