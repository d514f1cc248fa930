/* All metrics of one member with their rate of change, and a filter. The buckets of histograms are left out;
 * their sums and counts are shown. */
#include "base/array.h"
#include "base/memory.h"
#include "tools/triage/collect/metrics_text.h"
#include "tools/triage/units.h"
#include "tui/app/sheet.h"
#include "tui/data/fetch_status.h"
#include "tui/screen/chart.h"
#include "tui/views/panels.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

struct sample {
    char *name; /* with labels */
    double value, rate;
    struct ring *history; /* of a counter's rate, else of the value */
};

struct metrics {
    struct sheet sheet;
    uint64_t serial; /* serial of the member; 0: the first one */
    struct sample *samples;
    size_t count;
    size_t *rows, row_count; /* the samples that pass the filter, in order; set by `layout` */
    struct model_fetch fetch;
    bool wanted;
    uint64_t generation; /* of the model, when the histories were last extended */
    struct panel pane;
    uint64_t next_id;
    uint64_t outdated_id; /* answers up to this one are older than what is shown, or of another member */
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

static void forget(struct metrics *metrics)
{
    drop(metrics->samples, metrics->count);
    metrics->samples = NULL;
    metrics->count = metrics->row_count = 0;
    metrics->fetch = (struct model_fetch){0};
    metrics->outdated_id = metrics->next_id;
    metrics->wanted = true;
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
    if (answer->id <= metrics->outdated_id) return;
    metrics->outdated_id = answer->id;
    fetch_status_record(&metrics->fetch, answer);
    if (answer->error != NULL) return;
    metrics->samples = NULL;
    metrics->count = metrics->row_count = 0;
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
}

static bool next_request(struct view *view, struct key_request *request)
{
    struct metrics *metrics = metrics_of(view);
    if (!metrics->wanted || metrics->serial == 0) return false;
    metrics->wanted = false;
    *request = (struct key_request){.id = ++metrics->next_id,
                                    .kind = KEY_REQUEST_METRICS,
                                    .member = metrics->serial};
    return true;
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
    metrics->wanted = true;
}

/* ---- the page that is shown ---- */

/* On a wide terminal, values stay near their names. */
static const struct table_column columns[] = {{"METRIC", 10, 100, TABLE_LEFT, 0},
                                              {"VALUE", 12, 0, TABLE_RIGHT, 0},
                                              {"CHANGE", 11, 0, TABLE_RIGHT, 0}};

enum { COLUMNS = sizeof(columns) / sizeof(columns[0]), CHART_FROM = 150 /* columns */ };

static struct sheet_value sample_value(const void *context, size_t item, size_t column)
{
    const struct sample *sample = &((const struct metrics *)context)->samples[item];
    struct sheet_value value = {.number = column == 1   ? sample->value
                                          : column == 2 ? fabs(sample->rate)
                                                        : NAN};
    if (column == 0) snprintf(value.text, sizeof(value.text), "%s", sample->name);
    return value;
}

static void write_sample(struct page *page, const struct table_layout *layout, const struct sample *sample)
{
    int y = page_row(page, NULL);
    if (y < 0) return;
    char text[32];
    canvas_middle(page->canvas, layout->shown[0].x, y, layout->shown[0].width, STYLE_NORMAL,
                  bytes_from_string(sample->name));
    snprintf(text, sizeof(text), fabs(sample->value) >= 1e5 && fabs(sample->value) < 1e12 ? "%.0f" : "%.6g",
             sample->value);
    table_put(&(struct table_row){page->canvas, layout, y, .is_live = true}, 1, STYLE_NORMAL, text);
    if (isnan(sample->rate) || sample->rate == 0) return;
    snprintf(text, sizeof(text), "%+.3g/s", sample->rate);
    table_put(&(struct table_row){page->canvas, layout, .y = y}, 2, STYLE_DIM, text);
}

/* Turns to the first member at the start, and when the shown one has left. */
static void metrics_layout(struct view *view, const struct model *model, int width, int height)
{
    struct metrics *metrics = metrics_of(view);
    if (model_member_by_serial(model, metrics->serial) == NULL && model->member_count > 0) {
        forget(metrics);
        metrics->serial = model->members[0]->serial;
    }

    metrics->rows = mem_realloc(metrics->rows, (metrics->count + 1) * sizeof(*metrics->rows));
    metrics->row_count = 0;
    sheet_order(&metrics->sheet, metrics->rows, metrics->count, sample_value, metrics);
    for (size_t i = 0; i < metrics->count; i++)
        if (sheet_passes(&metrics->sheet, metrics->samples[metrics->rows[i]].name))
            metrics->rows[metrics->row_count++] = metrics->rows[i];

    if (width >= CHART_FROM) {
        metrics->pane = panel_layout_sheet(view, model, width, height);
        return;
    }
    /* Names are long, so here the charts get only the rows that a filter leaves free. */
    sheet_layout(view, model, width, height);
    int y = SHEET_HEADER + (int)metrics->sheet.lines + 1;
    metrics->pane = (struct panel){0, y, width, height - y >= CHART_HEIGHT_LEAST ? height - y : 0};
}

static struct completeness completeness(const struct view *view, const struct model *model)
{
    const struct metrics *metrics = (const struct metrics *)view;
    const struct model_member *member = model_member_by_serial(model, metrics->serial);
    if (member != NULL && member->endpoint[0] == 0)
        return completeness_stopped(NULL, "this member has no address yet");
    return fetch_status_of(model, &metrics->fetch, "the metrics");
}

static void write_page(const struct sheet *sheet, struct page *page, const struct model *model)
{
    const struct metrics *metrics = (const struct metrics *)sheet;
    struct table_layout layout;
    page_own_table(page, sheet, &layout);
    for (size_t i = 0; i < metrics->row_count; i++)
        write_sample(page, &layout, &metrics->samples[metrics->rows[i]]);
    if (page->row_count == 0)
        page_empty(page, sheet, completeness(&sheet->view, model), "the page has no metrics");
}

static void draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    static const enum panel_chart charts[] = {CHART_CPU, CHART_MEMORY, CHARTS};
    static const struct ring empty;
    const struct metrics *metrics = (const struct metrics *)view;
    struct panel rest = metrics->pane;
    sheet_draw(view, model, canvas);
    if (rest.height <= 0 || metrics->sheet.selected >= metrics->row_count) return;
    const struct sample *sample = &metrics->samples[metrics->rows[metrics->sheet.selected]];
    char *title = mem_printf("%s%s", sample->name, is_counter(sample) ? " per second" : "");
    panel_draw_history(canvas, panel_take_rows(&rest, rest.height < 24 ? rest.height : rest.height / 2),
                       model, title, sample->history == NULL ? &empty : sample->history,
                       strstr(title, "_bytes") != NULL         ? units_bytes
                       : strstr(title, "_seconds_sum") != NULL ? units_seconds
                                                               : units_count);
    free(title);
    panel_draw_charts(canvas, rest, model, charts, metrics->serial);
}

static void headline(const struct sheet *sheet, const struct model *model, struct buf *out)
{
    const struct metrics *metrics = (const struct metrics *)sheet;
    const struct model_member *member = model_member_by_serial(model, metrics->serial);
    if (member != NULL) buf_printf(out, "of %s", model_member_label(member).text);
    if (member != NULL && metrics->count > 0) buf_printf(out, ", %zu values", metrics->count);
}

static void run_next_member(struct view *view, struct app *app)
{
    struct metrics *metrics = metrics_of(view);
    const struct model *model = app_model(app);
    for (size_t i = 0; i < model->member_count; i++) {
        if (model->members[i]->serial != metrics->serial) continue;
        metrics->serial = model->members[(i + 1) % model->member_count]->serial;
        break;
    }
    forget(metrics);
}

static const struct binding bindings[] = {
    {{INPUT_TAB}, "Tab", "next", "the next member", BINDING_BOTTOM, .run = run_next_member},
    {{'s'}, "s", "sort", "sort by the next column", 0, .run = sheet_sort_next},
    {{'S'}, "S", "reverse", "reverse the sort order", 0, .run = sheet_sort_reverse},
    SHEET_BINDINGS,
};

static void deinit(struct view *view)
{
    drop(metrics_of(view)->samples, metrics_of(view)->count);
    free(metrics_of(view)->rows);
}

const struct view_type view_metrics = {
    .name = "metrics",
    .keys = {'M', 'v'},
    .shown = "M v",
    .help = "every metric of a member",
    .size = sizeof(struct metrics),
    VIEW_BINDINGS(bindings),
    SHEET_FUNCTIONS,
    SHEET_COLUMNS(columns),
    VIEW_FILTER,
    .deinit = deinit,
    .tick = tick,
    .completeness = completeness,
    .layout = metrics_layout,
    .draw = draw,
    .write = write_page,
    .headline = headline,
    .next_request = next_request,
    .answer = answer,
};
