/* All metrics of one member with their rate of change, and a filter. The buckets of histograms are left out;
 * their sums and counts are shown. */
#include "base/array.h"
#include "base/memory.h"
#include "tools/triage/collect/metrics_text.h"
#include "tools/triage/units.h"
#include "tui/app/list.h"
#include "tui/data/fetch_status.h"
#include "tui/data/page_poll.h"
#include "tui/views/panels.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

struct sample {
    char *name; /* with labels */
    double value, rate;
    bool passes;          /* the filter */
    struct ring *history; /* of a counter's rate, else of the value */
};

struct metrics {
    struct list list;
    struct page_poll poll;
    struct sample *samples;
    size_t count;
    char *filter; /* that the samples have been tried with; NULL: none yet */
    struct model_fetch fetch;
    uint64_t generation; /* of the model, when the histories were last extended */
};

static struct metrics *metrics_of(struct view *view)
{
    return (struct metrics *)view;
}

static void drop(struct sample *samples, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        free(samples[i].name);
        free(samples[i].history);
    }
    free(samples);
}

static void show_member(struct metrics *metrics, uint64_t serial)
{
    drop(metrics->samples, metrics->count);
    metrics->samples = NULL;
    metrics->count = 0;
    metrics->fetch = (struct model_fetch){0};
    page_poll_refresh(&metrics->poll, serial);
}

/* ---- the page that is read ---- */

static bool is_counter(const struct sample *sample)
{
    struct bytes name = bytes_of(sample->name, strcspn(sample->name, "{"));
    return bytes_ends_with(name, BYTES_LITERAL("_total")) || bytes_ends_with(name, BYTES_LITERAL("_sum")) ||
           bytes_ends_with(name, BYTES_LITERAL("_count"));
}

static char *full_name(const struct metrics_line *line)
{
    struct buf name = {0};
    buf_append_bytes(&name, line->name);
    for (size_t i = 0; i < line->label_count; i++)
        buf_printf(&name, "%s%.*s=%.*s", i == 0 ? "{" : ",", (int)line->labels[i].name.size,
                   line->labels[i].name.data, (int)line->labels[i].value.size, line->labels[i].value.data);
    if (line->label_count > 0) buf_append_byte(&name, '}');
    return (char *)buf_take(&name, NULL);
}

/* Both lists have the same order except for new metrics, so the search continues where the last one ended. */
static struct sample *find_before(const struct metrics *before, size_t *at, const char *name)
{
    for (size_t i = 0; i < before->count; i++) {
        size_t k = (*at + i) % before->count;
        if (strcmp(before->samples[k].name, name) != 0) continue;
        *at = k + 1;
        return &before->samples[k];
    }
    return NULL;
}

static void answer(struct view *view, const struct key_answer *answer)
{
    struct metrics *metrics = metrics_of(view), before = *metrics;
    if (!page_poll_answer(&metrics->poll, answer)) return;
    fetch_status_record(&metrics->fetch, answer);
    if (answer->error != NULL) return;
    metrics->samples = NULL;
    metrics->count = 0;
    struct bytes text = answer->page;
    struct metrics_line line;
    size_t at = 0;
    while (metrics_text_next(&text, &line)) {
        if (bytes_ends_with(line.name, BYTES_LITERAL("_bucket"))) continue;
        struct sample sample = {.name = full_name(&line), .value = line.value, .rate = NAN};
        struct sample *old = find_before(&before, &at, sample.name);
        if (old != NULL) {
            sample.rate = (line.value - old->value) * 1e9 / (double)(answer->now - before.fetch.answered);
            sample.history = old->history;
            old->history = NULL;
        }
        ARRAY_ADD(metrics->samples, metrics->count, sample);
    }
    drop(before.samples, before.count);
    free(metrics->filter);
    metrics->filter = NULL;
}

static bool next_request(struct view *view, struct key_request *request)
{
    return page_poll_next(&metrics_of(view)->poll, KEY_REQUEST_METRICS, request);
}

/* The histories have a gap for the time in which the view was hidden. */
static void tick(struct view *view, struct app *app)
{
    struct metrics *metrics = metrics_of(view);
    uint64_t missed = app_model(app)->generation - metrics->generation - 1;
    for (size_t i = 0; i < metrics->count; i++) {
        struct sample *sample = &metrics->samples[i];
        if (sample->history == NULL) sample->history = mem_zalloc(1, sizeof(*sample->history));
        for (uint64_t k = 0; k < missed && k < RING_SIZE; k++) ring_push(sample->history, NAN);
        bool is_current = missed == 0 && metrics->fetch.good;
        ring_push(sample->history, !is_current ? NAN : is_counter(sample) ? sample->rate : sample->value);
    }
    metrics->generation = app_model(app)->generation;
    page_poll_refresh(&metrics->poll, metrics->poll.serial);
}

/* ---- the list ---- */

enum { METRIC, VALUE, CHANGE };

static const struct column columns[] = {
    [METRIC] = {"METRIC", COLUMN_NAME, .help = "its name and labels; the buckets of histograms are left out"},
    [VALUE] = {"VALUE", COLUMN_NUMBER, .help = "its latest value"},
    [CHANGE] = {"CHANGE", COLUMN_NUMBER, .help = "per second, since the refresh before; empty: none"},
};

/* There are thousands of samples, so this is done once for each answer and filter, and not for each frame. */
static void filter_samples(struct metrics *metrics)
{
    const struct view *view = &metrics->list.view;
    if (metrics->filter != NULL && strcmp(metrics->filter, view->filter) == 0) return;
    free(metrics->filter);
    metrics->filter = mem_strdup(view->filter);
    for (size_t i = 0; i < metrics->count; i++) {
        struct sample *sample = &metrics->samples[i];
        sample->passes = view->matcher == NULL ||
                         list_passes(&metrics->list, &(struct row){.item = sample}, view->matcher);
    }
}

/* Turns to the first member at the start, and when the shown one has left. */
static struct completeness fill(struct list *list, const struct model *model)
{
    struct metrics *metrics = metrics_of(&list->view);
    if (model_member_by_serial(model, metrics->poll.serial) == NULL && model->member_count > 0)
        show_member(metrics, model->members[0]->serial);

    filter_samples(metrics);
    list->is_filtered = true;
    for (size_t i = 0; i < metrics->count; i++) {
        const struct sample *sample = &metrics->samples[i];
        if (sample->passes) list_add(list, (struct row){bytes_from_string(sample->name), .item = sample});
    }

    const struct model_member *member = model_member_by_serial(model, metrics->poll.serial);
    if (member != NULL)
        list->title = arena_printf(list->arena, "metrics of %s", model_member_label(member).text);
    if (member != NULL && member->endpoint[0] == 0)
        return completeness_stopped(NULL, "this member has no address yet");
    return fetch_status_of(model, &metrics->fetch, "the metrics");
}

enum { VALUE_DIGITS = 6, RATE_DIGITS = 3 };

/* Rounds to `digits` significant digits, but keeps all digits before the point. Only extreme numbers get an
 * exponent. */
static struct unit_text format_number(double number, int digits)
{
    struct unit_text result;
    bool needs_no_fraction = number == round(number) || fabs(number) >= pow(10, digits - 1);
    if (needs_no_fraction && fabs(number) < 1e15) return units_grouped(llround(number));
    snprintf(result.text, sizeof(result.text), "%.*g", digits, number);
    return result;
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const struct sample *sample = item;
    (void)list;
    if (column == METRIC) {
        buf_append_string(&cell->text, sample->name);
    } else if (column == VALUE) {
        cell_text(cell, STYLE_NORMAL, "%s", format_number(sample->value, VALUE_DIGITS).text);
        cell->number = sample->value;
    } else if (!isnan(sample->rate) && sample->rate != 0) {
        cell_text(cell, STYLE_DIM, "%s%s/s", sample->rate > 0 ? "+" : "",
                  format_number(sample->rate, RATE_DIGITS).text);
        cell->number = fabs(sample->rate);
    }
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct sample *sample = item;
    uint64_t serial = ((const struct metrics *)list)->poll.serial;
    const struct model_member *member = model_member_by_serial(list->model, serial);
    int name_size = (int)strcspn(sample->name, "{");
    pane_title(pane, "%.*s", name_size, sample->name);
    pane_say(pane, "labels", STYLE_NORMAL, "%s", sample->name + name_size);
    if (member != NULL)
        pane_link(pane, "member", place_of_member(serial, pane->arena), "%s",
                  model_member_label(member).text);
}

static void draw_charts(const struct list *list, struct canvas *canvas, struct panel area)
{
    static const enum panel_chart charts[] = {CHART_CPU, CHART_MEMORY, CHARTS};
    static const struct ring empty;
    const struct sample *sample = list_item(&list->view);
    if (sample == NULL) return;

    char *title = mem_printf("%s%s", sample->name, is_counter(sample) ? " per second" : "");
    int below =
        panel_charts_height(area.width, list->model, charts, ((const struct metrics *)list)->poll.serial);
    panel_draw_history(canvas, panel_cut_rows(&area, area.height < 24 ? area.height : area.height - below),
                       list->model, title, sample->history == NULL ? &empty : sample->history,
                       strstr(title, "_bytes") != NULL         ? units_bytes
                       : strstr(title, "_seconds_sum") != NULL ? units_seconds
                                                               : units_count);
    free(title);
    panel_draw_charts(canvas, area, list->model, charts, ((const struct metrics *)list)->poll.serial);
}

static const struct list_type metrics_list = {
    .none = "the page has no metrics",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = cell,
    .describe = describe,
    .draw_figure = draw_charts,
};

/* ---- keys ---- */

static void run_next_member(struct view *view, struct app *app)
{
    struct metrics *metrics = metrics_of(view);
    const struct model *model = app_model(app);
    uint64_t next = 0;
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->serial == metrics->poll.serial)
            next = model->members[(i + 1) % model->member_count]->serial;
    show_member(metrics, next);
}

static const char *why_no_next_member(const struct view *view)
{
    return app_model(view->app)->member_count > 1 ? NULL : "there is no other member";
}

static const struct binding bindings[] = {
    {{INPUT_TAB},
     "Tab",
     "next",
     "the metrics of the next member",
     BINDING_BOTTOM,
     run_next_member,
     .why_not = why_no_next_member},
};

static void deinit(struct view *view)
{
    drop(metrics_of(view)->samples, metrics_of(view)->count);
    free(metrics_of(view)->filter);
}

const struct view_type view_metrics = {
    .name = "metrics",
    .help = "every metric of a member",
    .size = sizeof(struct metrics),
    VIEW_BINDINGS(bindings),
    LIST(metrics_list),
    .deinit = deinit,
    .tick = tick,
    .next_request = next_request,
    .answer = answer,
};
