#include "tui/data/lease_clients.h"

#include <sys/param.h>

void lease_clients_deinit(struct lease_clients *clients)
{
    member_poll_clear(&clients->poll);
}

/* Returns why the members cannot tell the leases' clients, or NULL if they are worth asking. */
static const char *why_not_ask(const struct model *model)
{
    if (model->is_playback || model->member_count == 0) return "not known: only running members tell";
    if (model->access.kind == ACCESS_BY_ROLES) return "not known: only root may see clients";
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->is_up && !model_member_is_original(model->members[i])) return NULL;
    return model->members_up > 0 ? "not known: the original etcd does not track clients"
                                 : "not known: no member answers";
}

void lease_clients_refresh(struct lease_clients *clients, const struct model *model)
{
    if (clients->count > 0 && why_not_ask(model) == NULL)
        member_poll_refresh(&clients->poll, model);
    else
        member_poll_clear(&clients->poll);
}

static bool is_wanted(const struct lease_clients *clients, int64_t id)
{
    for (size_t i = 0; i < clients->count; i++)
        if (clients->ids[i] == id) return true;
    return false;
}

void lease_clients_want(struct lease_clients *clients, const struct model *model, const int64_t *ids,
                        size_t count)
{
    size_t known = 0;
    count = MIN(count, LEASE_CLIENTS_MAX);
    for (size_t i = 0; i < count; i++) known += is_wanted(clients, ids[i]);
    for (size_t i = 0; i < count; i++) clients->ids[i] = ids[i];
    clients->count = count;

    /* Keep the old responses if they cover at least one of the wanted leases. */
    if (known == 0) member_poll_clear(&clients->poll);
    if (known < count) lease_clients_refresh(clients, model);
}

bool lease_clients_next(struct lease_clients *clients, struct key_request *request)
{
    cetcdpb__client_list_request__init(&clients->request);
    clients->request.leases = clients->ids;
    clients->request.n_leases = clients->count;
    return member_poll_next(&clients->poll, API_METHOD_CLIENT_LIST, &clients->request.base, request);
}

void lease_clients_answer(struct lease_clients *clients, const struct key_answer *answer)
{
    member_poll_answer(&clients->poll, answer);
}

const Cetcdpb__Client *lease_clients_find(const struct lease_clients *clients, int64_t lease)
{
    void *responses[MODEL_MEMBERS_MAX];
    for (size_t i = member_poll_responses(&clients->poll, responses); i-- > 0;) {
        const Cetcdpb__ClientListResponse *response = responses[i];
        for (size_t k = 0; k < response->n_clients; k++) {
            const Cetcdpb__Client *client = response->clients[k];
            if (client->n_leases > 0 && client->leases[0] == lease && client->caller != NULL) return client;
        }
    }
    return NULL;
}

const char *lease_clients_why_unknown(const struct lease_clients *clients, const struct model *model)
{
    if (why_not_ask(model) != NULL) return why_not_ask(model);
    enum completeness_state state = member_poll_completeness(&clients->poll, model, "the clients").state;
    if (state == COMPLETENESS_READING) return "asking the members";
    return state == COMPLETENESS_COMPLETE ? "not known: no member has a record of the grant"
                                          : "not known: not all members have answered";
}

bool lease_clients_is_never_renewed(const struct lease_clients *clients, int64_t lease)
{
    void *responses[MODEL_MEMBERS_MAX];
    for (size_t i = member_poll_responses(&clients->poll, responses); i-- > 0;) {
        const Cetcdpb__ClientListResponse *response = responses[i];
        for (size_t k = 0; k < response->n_leases; k++)
            if (response->leases[k]->id == lease) return response->leases[k]->never_renewed;
    }
    return false;
}
