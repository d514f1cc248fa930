#include "tui/rewind.h"

#include "base/memory.h"
#include "base/moment.h"
#include "base/number.h"
#include "net/loop.h"
#include "tools/playback/fetch.h"
#include "tools/playback/playback.h"
#include "tools/playback/recall.h"
#include "tui/data/timeline_job.h"

#include <stdlib.h>

#define FETCH_MARGIN HOUR /* extra time that is fetched on each side, so that nearby steps need no fetch */

/* Filling the charts waits at most this many refreshes to learn which kind of etcd each member runs. */
enum { LEARNING_REFRESHES = 4 };

struct rewind {
    struct app *app;
    struct app_history history;
    struct model *shown; /* the model of the past on the screen; NULL while the present is shown */

    /* These fields are used only with a live cluster. */
    struct client *client;
    struct model *present;
    void (*on_change)(void *context);
    void *context;
    struct flight_fetch *fetch;
    struct span fetching, fetched;
    struct buf lacks;
    struct span timeline_span; /* the time that the timeline covers */
    struct timeline_job *job;

    /* Work that waits for a fetch to finish. */
    int64_t wall, step; /* the time to show (0: none), and the time between the points of its charts */
    enum { CHARTS_EMPTY, CHARTS_WANTED, CHARTS_FILLED } charts;
};

/* ---- showing a model of the past ---- */

static void show(struct rewind *rewind, struct model *model)
{
    if (!app_show_past(rewind->app, model)) {
        model_free(model);
        return;
    }
    model_free(rewind->shown);
    rewind->shown = model;
}

/* Gives each member of a past model the serial that it has in `known`, because views identify members by serial. */
static void adopt_serials(struct model *model, const struct model *known)
{
    uint64_t serials[MODEL_MEMBERS_MAX] = {0};
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *same =
            known == NULL ? NULL : model_member_by_id(known, model->members[i]->id);
        serials[i] = same != NULL ? same->serial : model->members[i]->id;
    }

    for (struct model_finding *finding = model->findings; finding < model->findings + model->finding_count;
         finding++) {
        size_t at = 0;
        while (at < model->member_count && model->members[at]->serial != finding->member) at++;
        if (at < model->member_count) finding->subject = finding->member = serials[at];
    }
    for (size_t i = 0; i < model->member_count; i++) model->members[i]->serial = serials[i];
}

static bool has_recorded_member(const struct model *model)
{
    for (size_t i = 0; i < model->member_count; i++)
        if (!model->members[i]->is_unseen) return true;
    return false;
}

static void show_time(struct rewind *rewind, int64_t wall, int64_t step)
{
    struct recorder_data *recorders = rewind->history.recorders;
    const struct span span = recorder_data_span(recorders);
    const char *lacks = rewind->history.lacks;
    if (span.end == 0) {
        app_message(rewind->app, MODEL_WARNING, "there is no past to go back to: %s",
                    lacks[0] != 0 ? lacks : "no flight recorder was found");
        return;
    }

    bool is_early = wall < span.begin;
    if (is_early) wall = span.begin + SECOND;
    if (rewind->client == NULL && wall > span.end) wall = span.end;
    if (step == 0) step = playback_has_seconds(recorders, wall) ? SECOND : MINUTE;
    struct model *model = playback_at(recorders, wall, step, &app_model(rewind->app)->intent);
    model->program = app_model(rewind->app)->program;
    adopt_serials(model, rewind->present);

    if (is_early)
        app_message(rewind->app, MODEL_NOTE, "the records begin only at %s",
                    moment_brief(span.begin, clock_wall()).text);
    else if (lacks[0] != 0 && rewind->shown == NULL)
        app_message(rewind->app, MODEL_WARNING, "%s", lacks);
    else if (!has_recorded_member(model))
        app_message(rewind->app, MODEL_NOTE, "no flight recorder has this time");
    else
        app_message(rewind->app, MODEL_NOTE, "%s", "");
    show(rewind, model);
}

/* ---- fetching flight recorder data from the members ---- */

static void continue_pending_work(struct rewind *rewind);

static void on_member_data_missing(void *context, const struct model_member *member, bool is_partial,
                                   const char *why)
{
    struct rewind *rewind = context;
    (void)is_partial;
    buf_printf(&rewind->lacks, "%s%s: %s", rewind->lacks.size > 0 ? "; " : "",
               model_member_label(member).text, why);
    rewind->history.lacks = buf_string(&rewind->lacks);
}

static void end_fetch(struct rewind *rewind)
{
    const struct span old = rewind->fetched, added = rewind->fetching;
    rewind->fetched = added.begin <= old.end && old.begin <= added.end ? span_join(old, added) : added;
    rewind->fetch = NULL;
}

static void on_fetched(void *context)
{
    struct rewind *rewind = context;
    end_fetch(rewind);
    continue_pending_work(rewind);
    rewind->on_change(rewind->context);
}

/* Returns true if the span has been fetched. Otherwise starts to fetch it, with a margin on each side. */
static bool ensure_fetched(struct rewind *rewind, struct span span, int64_t margin)
{
    const struct span old = rewind->fetched;
    if (rewind->client == NULL || (old.begin <= span.begin && span.end <= old.end)) return true;
    if (rewind->fetch != NULL) return false;

    /* Fetch only the new part, unless a member failed to answer last time: then fetch the whole span again. */
    bool goes_on = old.begin <= span.begin && span.begin <= old.end && rewind->lacks.size == 0;
    int64_t until = clamp_int64(clock_wall(), span.end, span.end + margin);
    rewind->fetching = (struct span){goes_on ? old.end - MINUTE : span.begin - margin, until};
    if (!goes_on) rewind->fetched = (struct span){0};
    buf_clear(&rewind->lacks);
    rewind->history.lacks = "";
    rewind->fetch =
        flight_fetch_start(rewind->history.recorders, rewind->client, rewind->present, rewind->fetching,
                           &(struct flight_fetch_handler){rewind, on_member_data_missing, on_fetched});
    if (rewind->fetch == NULL) end_fetch(rewind);
    return rewind->fetch == NULL;
}

static struct span chart_span(int64_t wall, int64_t step)
{
    return (struct span){wall - RING_SIZE * step - MINUTE, wall};
}

static void continue_pending_work(struct rewind *rewind)
{
    struct recorder_data *recorders = rewind->history.recorders;
    if (rewind->charts == CHARTS_WANTED) {
        if (!ensure_fetched(rewind, chart_span(rewind->present->begun, rewind->present->interval), MINUTE))
            return;
        playback_fill_charts(recorders, rewind->present);
        (void)recall_findings(recorders, rewind->present, clock_monotonic() + SECOND / 4);
        rewind->charts = CHARTS_FILLED;
    }

    struct span span = chart_span(rewind->wall, rewind->step != 0 ? rewind->step : MINUTE);
    if (rewind->wall == 0 || !ensure_fetched(rewind, span, FETCH_MARGIN)) return;
    /* If the requested time is before the oldest fetched record, also fetch the span in between. The user can then
     * be told where the records really begin. */
    span.end = recorder_data_span(recorders).begin;
    if (span.end > rewind->wall && !ensure_fetched(rewind, span, 0)) return;
    show_time(rewind, rewind->wall, rewind->step);
    rewind->wall = 0;
}

void rewind_go(struct rewind *rewind, int64_t wall, int64_t step)
{
    if (rewind->client != NULL && wall >= clock_wall()) {
        rewind->wall = 0;
        show(rewind, NULL);
        return;
    }

    /* Fetch again on leaving the present, because a member that did not answer may be back. */
    if (rewind->shown == NULL && rewind->lacks.size > 0) rewind->fetched = (struct span){0};
    rewind->wall = wall > 0 ? wall : 1;
    rewind->step = step;
    app_message(rewind->app, MODEL_NOTE, "reading the members' flight recorders");
    continue_pending_work(rewind);
}

void rewind_fill_charts(struct rewind *rewind)
{
    const struct model *model = rewind->present;
    if (rewind->charts != CHARTS_EMPTY || model->member_list.answered == 0 || model->members_up == 0) return;
    for (size_t i = 0; i < model->member_count && model->generation < LEARNING_REFRESHES; i++) {
        const struct model_member *member = model->members[i];
        if (!member->metrics.asked || (member->is_up && !member->clients.asked)) return;
    }

    rewind->charts = CHARTS_WANTED;
    continue_pending_work(rewind);
}

const struct app_history *rewind_history(struct rewind *rewind, int64_t since)
{
    if (rewind->client == NULL) return &rewind->history;
    bool is_early = rewind->charts == CHARTS_EMPTY && rewind->present->generation < LEARNING_REFRESHES;

    if (since != rewind->timeline_span.begin) {
        timeline_job_free(rewind->job);
        rewind->job = NULL;
        rewind->timeline_span = (struct span){since, clock_wall()};
    }
    if (rewind->job == NULL && !is_early && ensure_fetched(rewind, rewind->timeline_span, HISTORY_LEAD_IN))
        rewind->job =
            timeline_job_start(since, rewind->present, rewind->history.recorders, rewind->history.lacks);
    rewind->history.timeline = rewind->job != NULL ? timeline_job_result(rewind->job) : NULL;
    return &rewind->history;
}

/* ---- Creating and freeing ---- */

struct rewind *rewind_of_cluster(struct app *app, struct client *client, struct model *present,
                                 void (*on_change)(void *context), void *context)
{
    struct rewind *rewind = mem_alloc(sizeof(*rewind));
    *rewind = (struct rewind){.app = app,
                              .history = {.recorders = recorder_data_new(), .lacks = ""},
                              .client = client,
                              .present = present,
                              .on_change = on_change,
                              .context = context};
    return rewind;
}

struct rewind *rewind_of_files(struct app *app, const struct app_history *history)
{
    struct rewind *rewind = mem_alloc(sizeof(*rewind));
    *rewind = (struct rewind){.app = app, .history = *history};
    if (recorder_data_span(history->recorders).end != 0) show_time(rewind, APP_NOW, 0);
    return rewind;
}

void rewind_free(struct rewind *rewind)
{
    if (rewind == NULL) return;
    show(rewind, NULL);
    flight_fetch_cancel(rewind->fetch);
    timeline_job_free(rewind->job);
    if (rewind->client != NULL) recorder_data_free(rewind->history.recorders);
    buf_deinit(&rewind->lacks);
    free(rewind);
}
