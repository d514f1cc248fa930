#include "tui/data/poll.h"

#include "api/message.h"

void poll_clear(struct poll *poll)
{
    for (size_t i = 0; i < poll->count; i++) arena_free(poll->members[i].arena);
    poll->count = 0;
    poll->generation++;
}

static struct poll_member *find(struct poll *poll, uint64_t serial)
{
    for (size_t i = 0; i < poll->count; i++)
        if (poll->members[i].serial == serial) return &poll->members[i];
    return NULL;
}

void poll_refresh(struct poll *poll, const struct model *model)
{
    size_t kept = 0;
    for (size_t i = 0; i < poll->count; i++) {
        const struct model_member *member = model_member_by_serial(model, poll->members[i].serial);
        if (member != NULL && model_member_is_ours(model, member))
            poll->members[kept++] = poll->members[i];
        else
            arena_free(poll->members[i].arena);
    }
    poll->count = kept;
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (model_member_is_ours(model, member) && find(poll, member->serial) == NULL)
            poll->members[poll->count++] = (struct poll_member){.serial = member->serial};
    }
    for (size_t i = 0; i < poll->count; i++) poll->members[i].is_due = true;
}

bool poll_next(struct poll *poll, enum api_method_id method, const ProtobufCMessage *message,
               struct key_request *request)
{
    for (size_t i = 0; i < poll->count; i++) {
        struct poll_member *member = &poll->members[i];
        if (!member->is_due || member->is_asked) continue;
        member->is_due = false;
        member->is_asked = true;
        *request = (struct key_request){.id = poll->generation,
                                        .kind = KEY_REQUEST_CALL,
                                        .member = member->serial,
                                        .method = method,
                                        .message = message};
        return true;
    }
    return false;
}

void poll_answer(struct poll *poll, const struct key_answer *answer)
{
    struct poll_member *member = find(poll, answer->member);
    if (member == NULL || answer->id != poll->generation) return;
    arena_free(member->arena);
    member->arena = arena_new();
    member->is_asked = false;
    member->lacks_method = answer->code == GRPC_UNIMPLEMENTED;
    fetched_take(&member->fetch, answer);
    member->response = answer->error == NULL ? message_copy(answer->message, member->arena) : NULL;
}

size_t poll_responses(const struct poll *poll, void *responses[MODEL_MEMBERS_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < poll->count; i++)
        if (poll->members[i].response != NULL) responses[count++] = poll->members[i].response;
    return count;
}

static const struct model_fetch *fetch_of(const void *context, const struct model_member *member)
{
    static const struct model_fetch not_asked;
    const struct poll *poll = context;
    for (size_t i = 0; i < poll->count; i++)
        if (poll->members[i].serial == member->serial)
            return poll->members[i].lacks_method ? NULL : &poll->members[i].fetch;
    return &not_asked;
}

struct completeness poll_completeness(const struct poll *poll, const struct model *model, const char *what)
{
    return fetched_from_each(model, fetch_of, poll, what);
}
