#include "triage/examine.h"

#include "base/duration.h"
#include "base/memory.h"
#include "http/http1.h"
#include "triage/findings.h"

#include <stdlib.h>

#define READ_INTERVAL (150 * MILLISECOND)
#define WATCH_LONGEST (9 * SECOND) /* no further round begins after this */

struct examination {
    struct loop *loop;
    struct client *client;
    struct model *model;
    struct collector *collector;
    int64_t interval;
    struct collect_handler handler;
    void (*explain)(void *context, struct model *model); /* or NULL */
    void *explain_context;
};

static void on_round(void *context)
{
    (void)context;
}

static void on_answer(void *context, const struct answer *answer)
{
    const struct examination *examination = context;
    if (examination->handler.on_answer != NULL)
        examination->handler.on_answer(examination->handler.context, answer);
}

struct error *examine_open(const struct client_options *options, int64_t interval,
                           const struct collect_handler *handler, struct examination **result)
{
    struct examination *examination = mem_zalloc(1, sizeof(*examination));
    const struct collect_handler own = {.context = examination, .on_round = on_round, .on_answer = on_answer};
    examination->loop = loop_new();
    examination->interval = interval;
    if (handler != NULL) examination->handler = *handler;
    /* The findings say what the client would warn of. */
    struct client_options quiet = *options;
    if (quiet.logger != NULL && !log_wants(quiet.logger, LOG_DEBUG)) quiet.logger = NULL;
    struct error *error = client_new(examination->loop, &quiet, &examination->client);
    if (error != NULL) {
        loop_free(examination->loop);
        free(examination);
        return error;
    }
    examination->model = model_new(interval);
    examination->model->is_glance = true;
    for (size_t i = 0; i < options->endpoint_count; i++)
        model_add_endpoint(examination->model, options->endpoints[i]);
    examination->collector = collector_new(examination->loop, examination->client, examination->model, &own);
    *result = examination;
    return NULL;
}

void examine_close(struct examination *examination)
{
    if (examination == NULL) return;
    collector_close(examination->collector);
    client_free(examination->client);
    collector_free(examination->collector);
    model_free(examination->model);
    loop_free(examination->loop);
    free(examination);
}

struct model *examine_model(const struct examination *examination)
{
    return examination->model;
}

void examine_set_explainer(struct examination *examination,
                           void (*explain)(void *context, struct model *model), void *context)
{
    examination->explain = explain;
    examination->explain_context = context;
}

/* This ends because every question has a deadline. */
static void finish_round(struct examination *examination)
{
    while (collector_is_busy(examination->collector)) loop_run_once(examination->loop, SECOND);
    if (examination->explain != NULL) examination->explain(examination->explain_context, examination->model);
    model_refresh(examination->model, clock_monotonic(), clock_wall());
}

/* Reads go on between rounds: a few would miss a member that fails only some. */
static void pause_between_rounds(struct examination *examination)
{
    int64_t now = clock_monotonic(), end = now + examination->interval, read_at = now + READ_INTERVAL;
    for (; now < end; now = clock_monotonic()) {
        if (now >= read_at) {
            collector_read(examination->collector);
            read_at = now + READ_INTERVAL;
        }
        loop_run_once(examination->loop, (read_at < end ? read_at : end) - now);
    }
}

void examine_look(struct examination *examination)
{
    const struct model *model = examination->model;
    int64_t begun = clock_monotonic();
    for (unsigned pauses = 0;; pauses++) {
        collector_round(examination->collector);
        finish_round(examination);
        unsigned patience = findings_patience(model);
        if (pauses >= patience || (patience == 1 && model->members_up == 0)) break;
        if (pauses > 0 && clock_monotonic() - begun + examination->interval > WATCH_LONGEST) break;
        pause_between_rounds(examination);
    }
}

/* ---- Pages ---- */

struct visit {
    const struct model_member *member;
    examine_page_fn *take;
    void *context;
    bool is_over;
};

static void on_page(struct http1_client_request *request, const struct error *error)
{
    struct visit *visit = http1_client_request_context(request);
    int status = http1_client_request_status(request);
    const char *why = error != NULL ? error->text : status != 200 ? "the member has no such page" : NULL;
    visit->take(visit->context, visit->member, http1_client_request_body(request), why);
    visit->is_over = true;
}

void examine_pages(struct examination *examination, const char *target, examine_page_fn *take, void *context)
{
    static const struct http1_client_handler handler = {.on_done = on_page};
    const struct model *model = examination->model;
    for (size_t i = 0; i < model->member_count; i++) {
        struct visit visit = {model->members[i], take, context, false};
        if (!model->members[i]->is_up ||
            !collector_get(examination->collector, model->members[i], target, &handler, &visit))
            continue;
        while (!visit.is_over) loop_run_once(examination->loop, SECOND);
    }
}
