#include "tui/rewind.h"

#include "base/memory.h"
#include "base/moment.h"
#include "base/number.h"
#include "net/loop.h"
#include "tools/playback/fetch.h"
#include "tools/playback/playback.h"
#include "tools/playback/recall.h"
#include "tools/triage/collect/answer.h"
#include "tui/data/revision_lookup.h"
#include "tui/data/status_log.h"
#include "tui/data/timeline_job.h"

#include <stdio.h>
#include <stdlib.h>

#define FETCH_MARGIN HOUR /* extra time that is fetched on each side, so that nearby steps need no fetch */

/* Filling the charts waits at most this many refreshes to learn which kind of etcd each member runs. */
enum { LEARNING_REFRESHES = 4 };

struct rewind {
    struct app *app;
    struct app_history history;
    struct model *shown; /* the model of the past on the screen; or NULL */

    /* These fields are used only with a cluster or stored data. */
    bool is_stored;
    struct status_log statuses;
    struct revision_lookup *lookup;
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
    struct app_cursor wanted; /* the cursor to show, as far as it is known */
    bool awaits_records;      /* `wanted` lacks only its model */
    bool was_early;           /* `wanted` replaces a time before the first record */
    int64_t step;             /* the time between the points of its charts */
    enum { CHARTS_EMPTY, CHARTS_WANTED, CHARTS_FILLED } charts;
};

/* ---- showing a model of the past ---- */

/* Shows rewind->wanted, and takes over its model, which may be NULL. */
static void show(struct rewind *rewind, struct model *model)
{
    rewind->wanted.model = model;
    if (!app_show_past(rewind->app, &rewind->wanted)) {
        model_free(model);
        return;
    }
    model_free(rewind->shown);
    rewind->shown = model;
}

static void stop_waiting(struct rewind *rewind)
{
    revision_lookup_cancel(rewind->lookup);
    rewind->lookup = NULL;
    rewind->awaits_records = rewind->was_early = false;
}

static void show_present(struct rewind *rewind)
{
    stop_waiting(rewind);
    app_show_past(rewind->app, NULL);
    model_free(rewind->shown);
    rewind->shown = NULL;
}

/* Shows a moment that no flight recorder has, if at least its keys can be read. */
static void show_only_keys(struct rewind *rewind, const char *why_no_model)
{
    if (rewind->wanted.revision == 0) {
        app_message(rewind->app, MODEL_WARNING, "there is no past to go back to: %s", why_no_model);
        return;
    }
    snprintf(rewind->wanted.why_no_model, sizeof(rewind->wanted.why_no_model), "%s", why_no_model);
    app_message(rewind->app, MODEL_NOTE, "%s", "");
    show(rewind, NULL);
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

static Etcdserverpb__StatusResponse *status_at(const void *statuses, uint64_t member_id, int64_t wall)
{
    return status_log_find(statuses, member_id, wall);
}

static void seek(struct rewind *rewind, struct app_moment moment);

/* Completes rewind->wanted with a model from the flight recorders, and shows it. */
static void show_recorded(struct rewind *rewind)
{
    struct recorder_data *recorders = rewind->history.recorders;
    struct app_cursor *wanted = &rewind->wanted;
    const struct span span = recorder_data_span(recorders);
    const char *lacks = rewind->history.lacks;
    if (span.end == 0) {
        show_only_keys(rewind, lacks[0] != 0 ? lacks : "no flight recorder was found");
        return;
    }
    if (wanted->wall < span.begin && wanted->revision > 0) {
        show_only_keys(rewind, "The flight recorders do not reach back so far.");
        return;
    }
    if (wanted->wall < span.begin) {
        rewind->was_early = true;
        seek(rewind, (struct app_moment){.wall = span.begin + SECOND});
        return;
    }

    if (rewind->client == NULL && wanted->wall > span.end) wanted->wall = wanted->moment.wall = span.end;
    int64_t step = rewind->step;
    if (step == 0) step = playback_has_seconds(recorders, wanted->wall) ? SECOND : MINUTE;
    struct model *model =
        playback_at_with_witness(recorders, wanted->wall, step, &app_model(rewind->app)->intent,
                                 &(struct playback_witness){&rewind->statuses, status_at});
    model->program = app_model(rewind->app)->program;
    adopt_serials(model, rewind->present);

    if (rewind->was_early)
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

    struct span span = chart_span(rewind->wanted.wall, rewind->step != 0 ? rewind->step : MINUTE);
    if (!rewind->awaits_records || !ensure_fetched(rewind, span, FETCH_MARGIN)) return;
    /* If the requested time is before the oldest fetched record, also fetch the span in between. The user can then
     * be told where the records really begin. */
    span.end = recorder_data_span(recorders).begin;
    if (span.end > rewind->wanted.wall && !ensure_fetched(rewind, span, 0)) return;
    rewind->awaits_records = false;
    show_recorded(rewind);
}

/* ---- moving the cursor ---- */

static void take_revision(struct rewind *rewind, const struct revision_found *found)
{
    struct app_cursor *wanted = &rewind->wanted;
    wanted->wall = found->wall;
    wanted->revision = found->revision;
    wanted->is_exact = found->is_exact;
    snprintf(wanted->why_no_revision, sizeof(wanted->why_no_revision),
             "The revision of this time is not known: %s",
             found->failure != NULL ? found->failure : "@ also takes a revision");

    if (rewind->is_stored) {
        show_only_keys(rewind, wanted->revision > 0
                                   ? "Stored data has no flight recorder."
                                   : "the revision of that time is not known; give a revision");
    } else if (wanted->wall == 0) {
        show_only_keys(rewind, "The time of this revision is not known.");
    } else {
        rewind->awaits_records = true;
        continue_pending_work(rewind);
    }
}

static void on_revision_found(void *context, const struct revision_found *found)
{
    struct rewind *rewind = context;
    rewind->lookup = NULL;
    take_revision(rewind, found);
    rewind->on_change(rewind->context);
}

static void seek(struct rewind *rewind, struct app_moment moment)
{
    bool can_ask = rewind->is_stored || (rewind->client != NULL && rewind->present->members_up > 0);
    rewind->wanted = (struct app_cursor){.moment = moment};
    if (can_ask)
        rewind->lookup = revision_lookup_start(rewind->client, rewind->present, moment.wall, moment.revision,
                                               on_revision_found, rewind);
    else
        take_revision(rewind,
                      &(struct revision_found){moment.wall, moment.revision, .failure = "no member answers"});
}

void rewind_go(struct rewind *rewind, struct app_moment moment, int64_t step)
{
    if (rewind->client != NULL && moment.wall >= clock_wall()) {
        show_present(rewind);
        return;
    }

    /* Fetch again on leaving the present, because a member that did not answer may be back. */
    if (rewind->shown == NULL && rewind->lacks.size > 0) rewind->fetched = (struct span){0};
    stop_waiting(rewind);
    rewind->step = step;
    app_message(rewind->app, MODEL_NOTE, "reading the past");
    seek(rewind, moment);
}

void rewind_note_answer(struct rewind *rewind, const struct answer *answer)
{
    if (answer->kind != ANSWER_STATUS || answer->failure.why != NULL) return;
    status_log_add(&rewind->statuses, (const void *)answer->message, answer->wall,
                   answer->wall + rewind->present->interval + SECOND);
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

struct rewind *rewind_of_stored(struct app *app, struct client *client, struct model *present,
                                void (*on_change)(void *context), void *context)
{
    struct rewind *rewind = rewind_of_cluster(app, client, present, on_change, context);
    rewind->is_stored = true;
    return rewind;
}

struct rewind *rewind_of_files(struct app *app, const struct app_history *history)
{
    struct rewind *rewind = mem_alloc(sizeof(*rewind));
    *rewind = (struct rewind){.app = app, .history = *history};
    if (recorder_data_span(history->recorders).end != 0)
        seek(rewind, (struct app_moment){.wall = recorder_data_span(history->recorders).end});
    return rewind;
}

void rewind_free(struct rewind *rewind)
{
    if (rewind == NULL) return;
    show_present(rewind);
    status_log_deinit(&rewind->statuses);
    flight_fetch_cancel(rewind->fetch);
    timeline_job_free(rewind->job);
    if (rewind->client != NULL) recorder_data_free(rewind->history.recorders);
    buf_deinit(&rewind->lacks);
    free(rewind);
}
