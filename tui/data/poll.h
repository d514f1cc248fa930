/* poll: a view's question to every member, with each one's latest answer. For what members know only about
 * themselves, and what is too much to ask for while the view is not shown. It does no I/O (key_request.h).
 * Zero-initialised means that nobody was asked. */
#ifndef TUI_DATA_POLL_H
#define TUI_DATA_POLL_H

#include "base/arena.h"
#include "tools/triage/collect/model.h"
#include "tui/data/fetched.h"

struct poll_member {
    uint64_t serial;
    bool is_due, is_asked;
    struct arena *arena;
    void *response; /* NULL: there is none, or the last question has failed */
    struct model_fetch fetch;
    bool lacks_method;
};

struct poll {
    struct poll_member members[MODEL_MEMBERS_MAX];
    size_t count;
    uint64_t generation; /* answers to earlier ones are dropped */
};

/* Forgets all answers, because the question has changed. It also frees all memory. */
void poll_clear(struct poll *poll);
/* Makes the question due at each member that is up, and forgets the others. */
void poll_refresh(struct poll *poll, const struct model *model);
/* For a view's next_request and answer. A member has one question open at most. */
bool poll_next(struct poll *poll, enum api_method_id method, const ProtobufCMessage *message,
               struct key_request *request);
void poll_answer(struct poll *poll, const struct key_answer *answer);
/* Returns their number. They are valid until the poll changes. */
size_t poll_responses(const struct poll *poll, void *responses[MODEL_MEMBERS_MAX]);
/* `what` is as in fetched.h. */
struct completeness poll_completeness(const struct poll *poll, const struct model *model, const char *what);

#endif
