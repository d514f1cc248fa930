/* Samples the keys that are being written, with a brief watch (traffic.h). */
#include "tools/triage/collect/collect_internal.h"

#include "api/message.h"

#define TRAFFIC_PERIOD    (15 * SECOND)
#define TRAFFIC_BYTES_MAX (16 * 1024 * 1024)

static void on_write_event(void *context, struct client_event *event)
{
    struct collector *collector = context;
    const Etcdserverpb__WatchResponse *response = (const void *)event->response;
    if (event->kind == CLIENT_EVENT_END) {
        collector->watch = NULL;
        if (collector->closed) return;
        EACH_ROW (member, collector->model) member->own.is_watching = false;
        return;
    }
    struct model_own *own = collector->closed ? NULL : model_own_at(collector->model, response->header);
    if (own != NULL) {
        own->is_watching = true;
        own->events += response->n_events;
    }
    if (collector->traffic.begun == 0) return; /* this sample has already been passed to the model */
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__KeyValue *kv = response->events[i]->kv;
        if (kv != NULL) traffic_add(&collector->traffic, message_bytes(kv->key), kv->value.len);
    }
    if (collector->traffic.bytes > TRAFFIC_BYTES_MAX) collector->traffic.ended = clock_monotonic();
    if (collector->traffic.ended != 0) client_watch_cancel(collector->watch);
}

void collector_finish_traffic(struct collector *collector)
{
    struct traffic *traffic = &collector->traffic;
    if (traffic->begun == 0) return;
    if (traffic->ended == 0) {
        traffic->ended = clock_monotonic();
        if (collector->watch != NULL) client_watch_cancel(collector->watch);
    }
    collector->model->traffic = *traffic;
    traffic->begun = 0;
}

void collector_start_traffic_watch(struct collector *collector)
{
    const struct model *model = collector->model;
    EACH_ROW (member, model)
        if (member->status.good && !model_member_is_ours(model, member)) return;
    bool is_due = model->traffic.ended == 0 || clock_monotonic() - model->traffic.ended >= TRAFFIC_PERIOD;
    if (collector->watch != NULL || !is_due || model->access.kind != ACCESS_ALL) return;
    if (collector->looked_at != 0 && collector->looked_at == model->revision) return;
    collector->looked_at = model->revision;
    const struct client_watch_options options = {.key = BYTES_LITERAL("\0"),
                                                 .range_end = BYTES_LITERAL("\0")};
    collector->traffic = (struct traffic){.begun = clock_monotonic()};
    collector->watch = client_watch_start(collector->client, &options, on_write_event, collector);
}
