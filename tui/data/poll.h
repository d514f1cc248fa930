/* poll: sends a view's request to every member, and stores the latest response of each.
 *
 * It is for data that a member has only about itself, and that is too costly to fetch while the view is hidden. It does
 * no I/O (key_request.h). A zero-initialised poll is empty. */
#ifndef TUI_DATA_POLL_H
#define TUI_DATA_POLL_H

#include "base/arena.h"
#include "tools/triage/collect/model.h"
#include "tui/data/fetched.h"

struct poll_member {
    uint64_t serial;
    bool is_due, is_asked;
    struct arena *arena;
    void *response; /* NULL before the first response, and after a failed request */
    struct model_fetch fetch;
    bool lacks_method;
};

struct poll {
    struct poll_member members[MODEL_MEMBERS_MAX];
    size_t count;
    uint64_t generation; /* poll_clear raises it, so that responses to older requests are dropped */
};

/* Drops all responses and frees their memory. Call it when the request changes, and at the end. */
void poll_clear(struct poll *poll);
/* Schedules a new request to each member that is up, and forgets the other members. */
void poll_refresh(struct poll *poll, const struct model *model);
/* Implements a view's `next_request` callback. Each member has at most one request pending. */
bool poll_next(struct poll *poll, enum api_method_id method, const ProtobufCMessage *message,
               struct key_request *request);
/* Implements a view's `answer` callback. */
void poll_answer(struct poll *poll, const struct key_answer *answer);
/* Collects the members' responses, and returns their number. They are valid until the poll changes. */
size_t poll_responses(const struct poll *poll, void *responses[MODEL_MEMBERS_MAX]);
/* Tells which members' responses are missing. `what` names the list, as in "the clients". */
struct completeness poll_completeness(const struct poll *poll, const struct model *model, const char *what);

#endif
