/* ask: sends the requests of views to the cluster and passes the answers to the app.
 *
 * This is for single requests. What is always on the screen is collected in rounds (tools/triage/collect/collect.h). */
#ifndef TUI_APP_ASK_H
#define TUI_APP_ASK_H

#include "tools/triage/collect/collect.h"
#include "tui/app/app.h"

enum { ASK_KEYS_TIMEOUT_SECONDS = 5 };

struct asker;

struct ask_handler {
    void *context;
    void (*on_answer)(void *context, const struct key_answer *answer);
};

/* All arguments must outlive the asker. */
struct asker *asker_new(struct client *client, struct model *model, struct collector *collector,
                        const struct ask_handler *handler)
    __attribute__((returns_nonnull, warn_unused_result));
/* After this call, no handler is called. Call it before collector_close and client_free. */
void asker_close(struct asker *asker);
/* Call this after client_free, which ends pending requests. Accepts NULL. */
void asker_free(struct asker *asker);

void asker_ask(struct asker *asker, const struct key_request *request);

#endif
