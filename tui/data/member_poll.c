#include "tui/data/member_poll.h"

#include "api/message.h"

void member_poll_clear(struct member_poll *poll)
{
    for (size_t i = 0; i < poll->count; i++) arena_free(poll->members[i].arena);
    poll->count = 0;
    poll->generation++;
}

static struct polled_member *find(struct member_poll *poll, uint64_t serial)
{
    for (size_t i = 0; i < poll->count; i++)
        if (poll->members[i].serial == serial) return &poll->members[i];
    return NULL;
}

void member_poll_refresh(struct member_poll *poll, const struct model *model)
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
            poll->members[poll->count++] = (struct polled_member){.serial = member->serial};
    }
    for (size_t i = 0; i < poll->count; i++) poll->members[i].is_due = true;
}

bool member_poll_next(struct member_poll *poll, enum api_method_id method, const ProtobufCMessage *message,
                      struct key_request *request)
{
    for (size_t i = 0; i < poll->count; i++) {
        struct polled_member *member = &poll->members[i];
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

void member_poll_answer(struct member_poll *poll, const struct key_answer *answer)
{
    struct polled_member *member = find(poll, answer->member);
    if (member == NULL || answer->id != poll->generation) return;
    arena_free(member->arena);
    member->arena = arena_new();
    member->is_asked = false;
    member->lacks_method = answer->code == GRPC_UNIMPLEMENTED;
    fetch_status_record(&member->fetch, answer);
    member->response = answer->error == NULL ? message_copy(answer->message, member->arena) : NULL;
}

size_t member_poll_responses(const struct member_poll *poll, void *responses[MODEL_MEMBERS_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < poll->count; i++)
        if (poll->members[i].response != NULL) responses[count++] = poll->members[i].response;
    return count;
}

bool member_poll_is_unsupported(const struct member_poll *poll)
{
    for (size_t i = 0; i < poll->count; i++)
        if (!poll->members[i].lacks_method) return false;
    return poll->count > 0;
}

static const struct model_fetch *fetch_of(const void *context, const struct model_member *member)
{
    static const struct model_fetch not_asked;
    const struct member_poll *poll = context;
    for (size_t i = 0; i < poll->count; i++)
        if (poll->members[i].serial == member->serial)
            return poll->members[i].lacks_method ? NULL : &poll->members[i].fetch;
    return &not_asked;
}

struct completeness member_poll_completeness(const struct member_poll *poll, const struct model *model,
                                             const char *what)
{
    return fetch_status_of_members(model, fetch_of, poll, what);
}
