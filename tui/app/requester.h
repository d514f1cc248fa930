/* ask: sends the requests of views to the cluster and passes the answers to the app.
 *
 * This is for single requests. What is always on the screen is collected in rounds (tools/triage/collect/collect.h). */
#ifndef TUI_APP_REQUESTER_H
#define TUI_APP_REQUESTER_H

#include "tools/triage/collect/collect.h"
#include "tui/app/app.h"

enum { REQUESTER_RANGE_TIMEOUT_SECONDS = 5 };

struct requester;

struct requester_handler {
    void *context;
    void (*on_answer)(void *context, const struct key_answer *answer);
};

/* All arguments must outlive the asker. */
struct requester *requester_new(struct client *client, struct model *model, struct collector *collector,
                                const struct requester_handler *handler)
    __attribute__((returns_nonnull, warn_unused_result));
/* After this call, no handler is called. Call it before collector_close and client_free. */
void requester_close(struct requester *requester);
/* Call this after client_free, which ends pending requests. Accepts NULL. */
void requester_free(struct requester *requester);

void requester_send(struct requester *requester, const struct key_request *request);

#endif
