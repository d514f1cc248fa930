/* requester: sends the requests of etcdtop's views (key_request.h) to the cluster, and passes each answer to a handler.
 *
 * Views do no I/O, so they only describe what they need. The data that is always on the screen does not come this way:
 * it is collected in rounds (tools/triage/collect/collect.h). */
#ifndef TUI_APP_REQUESTER_H
#define TUI_APP_REQUESTER_H

#include "tools/triage/collect/collect.h"
#include "tui/app/app.h"

enum { REQUESTER_RANGE_TIMEOUT_SECONDS = 5 };

struct requester;

struct requester_handler {
    void *context;
    void (*on_answer)(void *context, const struct key_answer *answer);
    /* Offers a range whose revision is compacted. Returns true if the handler answers it, and on_answer is not to. */
    bool (*on_compacted)(void *context, const Etcdserverpb__RangeRequest *range,
                         const struct key_answer *refusal);
};

/* The client, the model and the collector must outlive the requester. */
struct requester *requester_new(struct client *client, struct model *model, struct collector *collector,
                                const struct requester_handler *handler)
    __attribute__((returns_nonnull, warn_unused_result));
/* After this call, no handler is called. Call it before collector_close and client_free. */
void requester_close(struct requester *requester);
/* Call this after client_free, which ends pending requests. Accepts NULL. */
void requester_free(struct requester *requester);

/* A request for a page always gets an answer, which may come before this function returns. */
void requester_send(struct requester *requester, const struct key_request *request);

#endif
