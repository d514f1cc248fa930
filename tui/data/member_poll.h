/* member_poll: sends a view's request to every member, and stores the latest response of each.
 *
 * It is for data that a member has only about itself, and that is too costly to fetch while the view is hidden. It does
 * no I/O (key_request.h). A zero-initialised poll is empty. */
#ifndef TUI_DATA_MEMBER_POLL_H
#define TUI_DATA_MEMBER_POLL_H

#include "base/arena.h"
#include "tools/triage/collect/model.h"
#include "tui/data/fetch_status.h"

struct polled_member {
    uint64_t serial;
    bool is_due, is_asked;
    struct arena *arena;
    void *response; /* NULL before the first response, and after a failed request */
    struct model_fetch fetch;
    bool lacks_method;
};

struct member_poll {
    struct polled_member members[MODEL_MEMBERS_MAX];
    size_t count;
    uint64_t generation; /* member_poll_clear raises it, so that responses to older requests are dropped */
};

/* Drops all responses and frees their memory. Call it when the request changes, and at the end. */
void member_poll_clear(struct member_poll *poll);
/* Schedules a new request to each member that is up, and forgets the other members. */
void member_poll_refresh(struct member_poll *poll, const struct model *model);
/* Implements a view's `next_request` callback. Each member has at most one request pending. */
bool member_poll_next(struct member_poll *poll, enum api_method_id method, const ProtobufCMessage *message,
                      struct key_request *request);
/* Implements a view's `answer` callback. */
void member_poll_answer(struct member_poll *poll, const struct key_answer *answer);
/* Collects the members' responses, and returns their number. They are valid until the poll changes. */
size_t member_poll_responses(const struct member_poll *poll, void *responses[MODEL_MEMBERS_MAX]);
/* Whether every member has answered that it does not know the method. */
bool member_poll_is_unsupported(const struct member_poll *poll);
/* Tells which members' responses are missing. `what` names the list, as in "the clients". */
struct completeness member_poll_completeness(const struct member_poll *poll, const struct model *model,
                                             const char *what);

#endif
