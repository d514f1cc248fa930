#include "tools/triage/collect/metric_outliers.h"

#include "base/cstring.h"
#include "base/duration.h"

#include <math.h>
#include <string.h>

#define HISTORY_STEP (30 * SECOND)
#define SCORE_LEAST  0.5 /* the score of a level three times the usual one */

enum kind { GAUGE, COUNTER, HISTOGRAM };

static _Thread_local struct {
    struct name {
        char text[80];
        size_t size;
        enum kind kind;
    } rows[SERIES_MAX];
    size_t count;
} names;

/* ---- Reading ---- */

/* Finds or adds a metric name, and returns its index, or SERIES_MAX if it cannot be stored. The search starts after
 * `previous`, since all pages list their metrics in the same order. */
static size_t index_of(struct bytes name, enum kind kind, size_t previous)
{
    for (size_t step = 1; step <= names.count; step++) {
        size_t i = (previous + step) % names.count;
        if (bytes_equal(name, bytes_of(names.rows[i].text, names.rows[i].size))) return i;
    }
    if (names.count == SERIES_MAX || name.size == 0 || name.size >= sizeof(names.rows[0].text))
        return SERIES_MAX;
    struct name *row = &names.rows[names.count];
    bytes_copy(row->text, name);
    row->size = name.size;
    row->kind = kind;
    return names.count++;
}

void metric_outliers_begin(struct series_reader *reader, struct series *series)
{
    *reader = (struct series_reader){.series = series, .index = SERIES_MAX};
    for (size_t i = 0; i < SERIES_MAX; i++) {
        series->values[i] = NAN;
        series->counts[i] = 0;
    }
}

/* Reads the comments of the form "# TYPE NAME KIND". */
static void take_types(struct series_reader *reader, struct bytes comments)
{
    const struct bytes mark = BYTES_LITERAL("# TYPE ");
    const uint8_t *end = comments.data + comments.size;
    for (const uint8_t *at = comments.data;
         (at = memmem(at, (size_t)(end - at), mark.data, mark.size)) != NULL;) {
        at += mark.size;
        const uint8_t *blank = memchr(at, ' ', (size_t)(end - at));
        if (blank == NULL || blank + 1 == end) return;
        enum kind kind = blank[1] == 'c' ? COUNTER : blank[1] == 'h' || blank[1] == 's' ? HISTOGRAM : GAUGE;
        reader->index = index_of(bytes_of(at, (size_t)(blank - at)), kind, reader->index);
    }
}

void metric_outliers_take(struct series_reader *reader, struct bytes comments,
                          const struct metrics_line *line)
{
    if (comments.size > 0) take_types(reader, comments);
    if (reader->index == SERIES_MAX) return;
    const struct name *name = &names.rows[reader->index];
    if (!bytes_starts_with(line->name, bytes_of(name->text, name->size))) return;
    struct bytes rest = bytes_skip(line->name, name->size);
    double *value = &reader->series->values[reader->index];
    if (bytes_equal(rest, BYTES_LITERAL("_count")))
        reader->series->counts[reader->index] += (float)line->value;
    else if (bytes_equal(rest, name->kind == HISTOGRAM ? BYTES_LITERAL("_sum") : BYTES_EMPTY))
        *value = isnan(*value) ? line->value : *value + line->value;
}

/* ---- Levels ---- */

static double level_of(const struct series *before, const struct series *now, size_t i, int64_t span)
{
    double more = now->values[i] - before->values[i], count = (double)(now->counts[i] - before->counts[i]);
    if (names.rows[i].kind == GAUGE) return now->values[i];
    if (more < 0 || span <= 0) return NAN;
    if (names.rows[i].kind == COUNTER) return more * 1e9 / (double)span;
    return count > 0 ? more / count : NAN;
}

void metric_outliers_history_add(struct series_history *history, const struct series *before,
                                 const struct series *now, int64_t span, int64_t at)
{
    for (size_t i = 0; i < SERIES_MAX; i++)
        history->now.levels[i] = i < names.count ? (float)level_of(before, now, i, span) : NAN;
    history->now.at = at;
    if (history->next.at != 0 && at - history->next.at < HISTORY_STEP) return;
    history->earlier = history->next;
    history->next = history->now;
}

/* ---- Outliers ---- */

/* Metrics of failures and waits weigh double. Metrics that only describe a role or the runtime are ignored. */
static double weight_of(const char *name)
{
    static const char *const telling[] = {"fail", "slow", "pending", "seconds", "disconnected", NULL};
    static const char *const idle[] = {"go_", "promhttp_", "_is_le", "virtual_memory", "_version", NULL};
    return string_contains_any(name, idle) ? 0 : string_contains_any(name, telling) ? 2 : 1;
}

struct series_outlier metric_outliers_find(const struct series_levels *levels,
                                           const struct series_levels *const *usual, size_t usual_count)
{
    struct series_outlier best = {.name = NULL};
    for (size_t i = 0; i < names.count && levels->at != 0; i++) {
        struct series_outlier found = {.name = names.rows[i].text,
                                       .unit = names.rows[i].kind == COUNTER ? "/s" : "",
                                       .level = (double)levels->levels[i],
                                       .score = NAN};

        for (size_t k = 0; k < usual_count; k++) {
            double other = usual[k]->at != 0 ? (double)usual[k]->levels[i] : NAN;
            double score = fabs(found.level - other) / (fabs(found.level) + fabs(other) + 1e-3);
            if (isnan(score) || score >= found.score) continue;
            found.score = score;
            found.usual = other;
        }

        if (!(found.score >= SCORE_LEAST)) continue;
        found.score *= weight_of(found.name);
        if (found.score > best.score) best = found;
    }
    return best;
}
