/* All metrics of one member with their rate of change, and a filter. The buckets of histograms are left out;
 * their sums and counts are shown. */
#include "base/memory.h"
#include "triage/metrics_text.h"
#include "triage/units.h"
#include "tui/app/sheet.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

struct sample {
    char *name; /* with labels */
    double value, rate;
};

struct metrics {
    struct sheet sheet;
    uint64_t serial; /* serial of the member; 0: the first one */
    struct sample *samples;
    size_t count;
    int64_t at; /* monotonic; 0: no answer yet */
    char why[MODEL_TEXT];
    bool wanted;
    uint64_t next_id;
};

static struct metrics *metrics_of(struct view *view)
{
    return (struct metrics *)view;
}

static void drop(struct sample *samples, size_t count)
{
    for (size_t i = 0; i < count; i++) free(samples[i].name);
    free(samples);
}

static void forget(struct metrics *metrics)
{
    drop(metrics->samples, metrics->count);
    metrics->samples = NULL;
    metrics->count = 0;
    metrics->at = 0;
    metrics->wanted = true;
}

/* ---- the page that is read ---- */

static bool is_bucket(struct bytes name)
{
    static const struct bytes end = BYTES_LITERAL("_bucket");
    return name.size > end.size && memcmp(name.data + name.size - end.size, end.data, end.size) == 0;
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
static double value_before(const struct metrics *before, size_t *at, const char *name)
{
    for (size_t i = 0; i < before->count; i++) {
        size_t k = (*at + i) % before->count;
        if (strcmp(before->samples[k].name, name) != 0) continue;
        *at = k + 1;
        return before->samples[k].value;
    }
    return NAN;
}

static void answer(struct view *view, const struct key_answer *answer)
{
    struct metrics *metrics = metrics_of(view), before = *metrics;
    if (answer->id != metrics->next_id) return; /* the answer is for another member */
    snprintf(metrics->why, sizeof(metrics->why), "%s", answer->error == NULL ? "" : answer->error);
    if (answer->error != NULL) return;
    struct buf samples = {0};
    struct bytes text = answer->page;
    struct metrics_line line;
    size_t at = 0;
    while (metrics_text_next(&text, &line)) {
        if (is_bucket(line.name)) continue;
        struct sample sample = {.name = full_name(&line), .value = line.value, .rate = NAN};
        double old = value_before(&before, &at, sample.name);
        if (before.at != 0) sample.rate = (line.value - old) * 1e9 / (double)(answer->now - before.at);
        buf_append(&samples, &sample, sizeof(sample));
    }
    metrics->count = samples.size / sizeof(struct sample);
    metrics->samples = (struct sample *)(void *)buf_take(&samples, NULL);
    metrics->at = answer->now;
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

static void tick(struct view *view, struct app *app)
{
    (void)app;
    metrics_of(view)->wanted = true;
}

/* ---- the page that is shown ---- */

/* On a wide terminal, values stay near their names. */
static const struct table_column columns[] = {{"METRIC", 10, 100, TABLE_LEFT, 0},
                                              {"VALUE", 12, 0, TABLE_RIGHT, 0},
                                              {"CHANGE", 11, 0, TABLE_RIGHT, 0}};

enum { COLUMNS = sizeof(columns) / sizeof(columns[0]) };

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
    snprintf(text, sizeof(text), "%.6g", sample->value);
    table_draw_cell(page->canvas, layout, columns, 1, y, STYLE_NORMAL, text);
    canvas_live(page->canvas, layout->shown[1].x, y, layout->shown[1].width);
    if (isnan(sample->rate) || sample->rate == 0) return;
    snprintf(text, sizeof(text), "%+.3g/s", sample->rate);
    table_draw_cell(page->canvas, layout, columns, 2, y, STYLE_DIM, text);
}

/* Turns to the first member at the start, and when the shown one has left. */
static void metrics_layout(struct view *view, const struct model *model, int width, int height)
{
    struct metrics *metrics = metrics_of(view);
    if (model_member_by_serial(model, metrics->serial) == NULL && model->member_count > 0) {
        forget(metrics);
        metrics->serial = model->members[0]->serial;
    }
    sheet_layout(view, model, width, height);
}

static void write_page(const struct sheet *sheet, struct page *page, const struct model *model)
{
    const struct metrics *metrics = (const struct metrics *)sheet;
    (void)model;
    size_t *order = mem_alloc((metrics->count + 1) * sizeof(*order));
    struct table_layout layout;
    sheet_order(sheet, order, metrics->count, sample_value, metrics);
    page_own_table(page, sheet, &layout);
    for (size_t i = 0; i < metrics->count; i++)
        if (sheet_passes(sheet, metrics->samples[order[i]].name))
            write_sample(page, &layout, &metrics->samples[order[i]]);
    free(order);
    if (metrics->why[0] != 0)
        page_note(page, STYLE_WARNING, "not read: %s", metrics->why);
    else if (page->row_count == 0)
        page_note(page, STYLE_DIM, metrics->at == 0 ? "reading" : "nothing of that name");
}

static void headline(const struct sheet *sheet, const struct model *model, struct buf *out)
{
    const struct metrics *metrics = (const struct metrics *)sheet;
    const struct model_member *member = model_member_by_serial(model, metrics->serial);
    if (member != NULL) buf_printf(out, "of %s, %zu values", model_member_label(member).text, metrics->count);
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
    {{INPUT_TAB}, "Tab", "next", "the next member", BINDING_BOTTOM, run_next_member},
    VIEW_SIBLINGS,
    {{'s'}, "s", "sort", "sort by the next column", 0, sheet_sort_next},
    {{'S'}, "S", "reverse", "sort the other way round", 0, sheet_sort_reverse},
    SHEET_BINDINGS,
};

static void deinit(struct view *view)
{
    drop(metrics_of(view)->samples, metrics_of(view)->count);
}

const struct view_type view_metrics = {
    .name = "metrics",
    .keys = {'v'},
    .shown = "v",
    .help = "every metric of a member",
    .size = sizeof(struct metrics),
    VIEW_BINDINGS(bindings),
    SHEET_FUNCTIONS,
    SHEET_COLUMNS(columns),
    VIEW_FILTER,
    .deinit = deinit,
    .tick = tick,
    .layout = metrics_layout,
    .draw = sheet_draw,
    .write = write_page,
    .headline = headline,
    .next_request = next_request,
    .answer = answer,
};
