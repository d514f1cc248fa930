/* Samples the keys of an original etcd, which cannot tell what fills its database (client/usage_sample.h). */
#include "tools/triage/collect/collect_internal.h"

#include "client/usage_sample.h"

#include <math.h>
#include <stdlib.h>

/* The time limit for sampling. Only one request is open at a time, so it also limits the member's work. */
#define SAMPLING_TIME_MAX (3 * SECOND)

struct sampling {
    struct collector *collector;
    struct usage_sample *sample;
    char endpoint[MODEL_TEXT];
    int64_t end;
    client_reply_fn *done;
    void *context;
};

static void on_page(void *context, struct client_reply *reply);

static bool ask_next_page(struct sampling *sampling)
{
    const Etcdserverpb__RangeRequest *request = usage_sample_next(sampling->sample);
    if (request == NULL) return false;

    const struct client_call_options options = {.endpoint = sampling->endpoint,
                                                .is_automatic = true,
                                                .deadline = collector_deadline(sampling->collector)};
    client_call(sampling->collector->client, CLIENT_RANGE, &request->base, &options, on_page, sampling);
    return true;
}

static void on_page(void *context, struct client_reply *reply)
{
    struct sampling *sampling = context;
    if (!sampling->collector->closed) collector_note_reply(sampling->collector, CLIENT_RANGE, reply);
    if (!sampling->collector->closed && reply->error == NULL) {
        usage_sample_add(sampling->sample, (const void *)reply->response);
        if (clock_monotonic() < sampling->end && ask_next_page(sampling)) return;
    }

    const struct usage usage = usage_sample_result(sampling->sample);
    Cetcdpb__Usage total = CETCDPB__USAGE__INIT;
    Cetcdpb__UsageResponse response = CETCDPB__USAGE_RESPONSE__INIT;
    total.bytes = usage.bytes;
    total.history_bytes = usage.history_bytes;
    response.total = &total;
    sampling->done(sampling->context, &(struct client_reply){.response = &response.base});
    usage_sample_free(sampling->sample);
    free(sampling);
}

void collector_sample(struct collector *collector, const struct model_member *member, client_reply_fn *done,
                      void *context)
{
    double compacted = member->has_metrics ? model_scrape(member, 0)->compact_revision : NAN;
    struct sampling *sampling = mem_alloc(sizeof(*sampling));
    *sampling = (struct sampling){.collector = collector,
                                  .sample = usage_sample_new((uint64_t)member->db_in_use,
                                                             compacted < 1e18 ? (int64_t)fmax(0, compacted)
                                                                              : INT64_MAX),
                                  .end = clock_monotonic() + SAMPLING_TIME_MAX,
                                  .done = done,
                                  .context = context};
    snprintf(sampling->endpoint, sizeof(sampling->endpoint), "%s", member->endpoint);
    ask_next_page(sampling);
}
