#include "tools/triage/report/timeline_report.h"

#include "base/duration.h"
#include "base/escape.h"
#include "base/moment.h"
#include "base/text.h"
#include "tools/triage/each.h"
#include "tools/triage/report/lines.h"
#include "tools/triage/units.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum {
    EPISODES_IN_FULL = 3,
    EPISODES_LISTED = 15,
    LIMITS_LISTED = 10,
    LANE_WIDTH = 54,
    LANES_MAX = 9,
};

/* ---- pieces of text that reports are built from ---- */

static void write_duration(int64_t length, struct buf *out)
{
    text_go_duration(out, length < SECOND ? SECOND : (length + SECOND / 2) / SECOND * SECOND);
}

static void say_names(const struct timeline *timeline, uint64_t members, struct buf *out)
{
    const char *separator = "";
    EACH_BIT (member, members) {
        buf_printf(out, "%s%s", separator, timeline->members[member].name);
        separator = ", ";
    }
}

static void say_range(struct span span, int64_t today, struct buf *out)
{
    if (span.begin <= 0) {
        buf_append_string(out, "no time");
        return;
    }
    buf_append_string(out, moment_brief(span.begin, today).text);
    if (span.end / SECOND > span.begin / SECOND)
        buf_printf(out, " to %s", moment_brief(span.end, span.begin).text);
}

void timeline_write_span(const struct timeline *timeline, struct span span, struct buf *out)
{
    say_range(span, timeline->span.end, out);
}

static void write_dated_span(struct span span, struct buf *out)
{
    struct tm time;
    time_t seconds = (time_t)(span.end / SECOND);
    buf_append_string(out, span.end / SECOND > span.begin / SECOND ? " from " : " at ");
    say_range(span, 0, out);
    if (localtime_r(&seconds, &time) != NULL) buf_printf(out, " %s", time.tm_zone);
}

void timeline_write_summary(const struct timeline *timeline, struct buf *out)
{
    if (!timeline->has_seen) {
        buf_append_string(
            out, timeline->seen.end > 0
                     ? "Nothing is known of that time. The sources have lines"
                     : "Nothing is known: no flight recorder was found, and no line that reads as etcd's");
        if (timeline->seen.end > 0) write_dated_span(timeline->seen, out);
        return;
    }
    if (timeline->incident_count == 0)
        buf_append_string(out, "No incident in what was seen");
    else
        buf_printf(out, "%zu incident%s", timeline->incident_count, timeline->incident_count == 1 ? "" : "s");
    if (timeline->span.begin > 0) write_dated_span(timeline->span, out);
    if (timeline->failed_for < SECOND) return;

    buf_append_string(out, "; calls failed during ");
    write_duration(timeline->failed_for, out);
    buf_append_string(out, " of it");
}

void timeline_write_impact(const struct timeline *timeline, const struct episode *episode, struct buf *out)
{
    size_t start = out->size;
    if (episode->has_failures) {
        buf_append_string(out, episode->failing != 0 ? "calls failed or waited at " : "calls failed");
        say_names(timeline, episode->failing, out);
        if (episode->failed_for >= SECOND) {
            buf_append_string(out, " for ");
            write_duration(episode->failed_for, out);
        }
    } else if (episode->has_election) {
        buf_append_string(out, "calls waited for an election");
    }
    if (episode->longest_wait > 0)
        buf_printf(out, "%sthe longest logged wait was %s", out->size > start ? "; " : "",
                   units_seconds(episode->longest_wait).text);
    else if (episode->has_waits && out->size == start)
        buf_append_string(out, "calls were slow");

    if (episode->absent != 0) {
        buf_append_string(out, out->size > start ? "; " : "");
        say_names(timeline, episode->absent, out);
        buf_append_string(out, " served nobody while down");
    }
    if (episode->missing != 0) buf_append_string(out, "; the quorum already had to do without ");
    say_names(timeline, episode->missing, out);
    if (out->size == start)
        buf_append_string(out, episode->is_calm ? "no slow or failed call is recorded"
                                                : "calls suffered meanwhile, but not clearly from this");
}

void timeline_write_step(const struct episode_step *step, struct buf *out)
{
    buf_append_string(out, step->text);
    if (step->count > 1) buf_printf(out, ", %" PRIu64 " times", step->count);
    if (step->span.begin > 0 && span_length(step->span) >= 2 * SECOND)
        buf_printf(out, ", until %s", moment_brief(step->span.end, step->span.begin).text);

    buf_printf(out, "  (%s", step->file[0] != 0 ? step->file : "flight recorder");
    if (step->line != 0) buf_printf(out, ":%" PRIu64, step->line);
    buf_append_byte(out, ')');
}

bool timeline_write_limit(const struct timeline *timeline, size_t index, struct buf *out)
{
    uint64_t unseen = 0;
    for (size_t i = 0; i < timeline->member_count; i++)
        unseen |= (uint64_t)!timeline->members[i].has_lines << i;
    if (unseen != 0 && index-- == 0) {
        say_names(timeline, unseen, out);
        buf_append_string(out, ": no log and no flight recorder");
    } else if (index < timeline->gap_count) {
        buf_printf(out, "%s: nothing from ", timeline->members[timeline->gaps[index].member].name);
        timeline_write_span(timeline, timeline->gaps[index].span, out);
    } else if (index - timeline->gap_count < timeline->note_count) {
        buf_append_string(out, timeline->notes[index - timeline->gap_count]);
    } else {
        return false;
    }
    return true;
}

void timeline_write_line_counts(const struct timeline *timeline, struct buf *out)
{
    const struct timeline_reading *reading = &timeline->reading;
    buf_printf(out, "Read %s line%s in %" PRIu64 " log%s; %s not understood",
               units_grouped((int64_t)reading->lines).text, reading->lines == 1 ? "" : "s", reading->files,
               reading->files == 1 ? "" : "s", units_grouped((int64_t)reading->unknown).text);
}

struct span timeline_padded_span(const struct episode *episode)
{
    int64_t margin = span_length(episode->span) / 5 + 5 * SECOND;
    return (struct span){episode->span.begin - margin, episode->span.end + margin};
}

/* ---- The full report ---- */

struct page {
    const struct timeline *timeline;
    bool is_verbose;
    struct buf line, *out;
};

static void end_line(struct page *page)
{
    escape_line(page->out, buf_bytes(&page->line));
    buf_append_byte(page->out, '\n');
    buf_clear(&page->line);
}

static struct buf *begin_part(struct page *page, const char *label)
{
    buf_printf(&page->line, LINES_LABEL, label);
    return &page->line;
}

static void write_title(struct page *page, const struct episode *episode)
{
    timeline_write_span(page->timeline, episode->span, &page->line);
    buf_printf(&page->line, "  %s  %s  [%s]", finding_severity_name(episode->severity), episode->title,
               episode->code);
    end_line(page);
}

static void write_episode(struct page *page, const struct episode *episode)
{
    end_line(page);
    write_title(page, episode);
    lines_add(page->out, LINES_LABEL "%s", episode->is_guess ? "maybe" : "likely", episode->cause);
    timeline_write_impact(page->timeline, episode, begin_part(page, "clients"));
    end_line(page);

    bool has_quoted = false;
    EACH_OF (step, episode->steps, episode->step_count) {
        timeline_write_step(step,
                            begin_part(page, step->span.begin > 0 ? units_clock(step->span.begin).text : ""));
        end_line(page);
        bool adds_words = step->quote[0] != 0 && strcmp(step->quote, episode->cause) != 0;
        bool is_wanted = page->is_verbose || (step->is_cause && !has_quoted);
        if (!adds_words || !is_wanted) continue;
        lines_add(page->out, LINES_LABEL "> %s", "", step->quote);
        has_quoted = true;
    }
    if (episode->goes_on) lines_add_part(page->out, "", "it was still so when last seen");
    if (episode->is_advice_for_later) lines_add_part(page->out, "", "if it happens again:");

    const char *steps = episode->advice;
    buf_append_bytes(begin_part(page, "do"), finding_next_step(&steps));
    end_line(page);
    lines_add_part(page->out, "more",
                   page->is_verbose || steps[0] == 0 ? steps : "--verbose shows further steps");
}

static void write_lanes(struct page *page, const struct episode *episode)
{
    const struct timeline *timeline = page->timeline;
    struct span span = timeline_padded_span(episode);
    if (span.begin <= 0 || timeline->member_count < 2 || timeline->member_count > LANES_MAX) return;

    end_line(page);
    lines_add(page->out, "    %-*s%*s", LANE_WIDTH / 2, moment_brief(span.begin, span.end).text,
              LANE_WIDTH / 2, units_clock(span.end).text);
    for (size_t i = 0; i < timeline->member_count; i++) {
        enum timeline_state cells[LANE_WIDTH];
        char lane[LANE_WIDTH + 1] = "";
        timeline_chart_lane(timeline, i, span, cells, LANE_WIDTH);
        for (size_t k = 0; k < LANE_WIDTH; k++) lane[k] = TIMELINE_GLYPHS[cells[k]];
        lines_add(page->out, "    %s  %s", lane, timeline->members[i].name);
    }
    lines_add(page->out, "    %s", TIMELINE_LEGEND);
}

static void write_other_episodes(struct page *page, size_t from)
{
    struct episode listed[EPISODES_LISTED];
    size_t left = page->timeline->episode_count - from,
           count = left < EPISODES_LISTED ? left : EPISODES_LISTED;
    if (count == 0) return;
    memcpy(listed, page->timeline->episodes + from, count * sizeof(listed[0]));
    qsort(listed, count, sizeof(listed[0]), history_compare_spans);

    buf_append_string(page->out, "\nOther episodes, which --verbose shows in full:\n");
    for (size_t i = 0; i < count; i++) write_title(page, &listed[i]);
    if (left > count) buf_printf(page->out, "and %zu lesser ones\n", left - count);
}

static void write_limits(struct page *page)
{
    size_t count = 0;
    for (; timeline_write_limit(page->timeline, count, &page->line); count++) {
        if (count < LIMITS_LISTED || page->is_verbose) {
            buf_append_string(page->out, count == 0 ? "\nNot seen:\n    " : "    ");
            end_line(page);
        }
        buf_clear(&page->line);
    }
    if (count > LIMITS_LISTED && !page->is_verbose)
        buf_printf(page->out, "    and %zu more\n", count - LIMITS_LISTED);
    if (page->timeline->reading.lines == 0) return;

    end_line(page);
    timeline_write_line_counts(page->timeline, page->out);
    buf_append_string(page->out, ".\n");
}

void timeline_report_text(const struct timeline *timeline, bool is_verbose, struct buf *out)
{
    struct page page = {.timeline = timeline, .is_verbose = is_verbose, .out = out};
    timeline_write_summary(timeline, &page.line);
    buf_append_string(&page.line, timeline->incident_count > 1 ? ". The worst comes first." : ".");
    end_line(&page);

    size_t shown = 0;
    for (; shown < timeline->episode_count; shown++) {
        if (!is_verbose && shown > 0 && (shown == EPISODES_IN_FULL || shown >= timeline->incident_count))
            break;
        write_episode(&page, &timeline->episodes[shown]);
        if (shown == 0) write_lanes(&page, &timeline->episodes[0]);
    }
    write_other_episodes(&page, shown);
    write_limits(&page);
    buf_deinit(&page.line);
}
