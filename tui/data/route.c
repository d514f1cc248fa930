#include "tui/data/route.h"

/* Whether enough endpoints have answered to be sure which cluster etcdtop shows. */
static bool is_decided(const struct model *model)
{
    size_t ours = 0;
    if (model->member_count == 1 || !model_waits_for_endpoints(model)) return true;
    for (size_t i = 0; i < model->member_count; i++) ours += model_member_is_ours(model, model->members[i]);
    return ours > model->member_count / 2;
}

static bool serves(const struct model *model, const struct model_member *member)
{
    return model_member_is_ours(model, member) && !member->is_learner && !member->is_isolated;
}

static void add_serving(struct route *route, const struct model *model)
{
    for (size_t i = 0; i < model->member_count; i++)
        if (model->members[i]->from_user && serves(model, model->members[i]))
            route->endpoints[route->count++] = model->members[i]->endpoint;
    for (size_t i = 0; i < model->member_count && route->count == 0; i++)
        if (serves(model, model->members[i])) route->endpoints[route->count++] = model->members[i]->endpoint;
    route->serving = route->count;
}

struct route route_choose(const struct model *model)
{
    struct route route = {.count = 0};
    if (!is_decided(model))
        return (struct route){.refusal =
                                  "the endpoints have not reported their cluster yet: try again in a moment"};
    add_serving(&route, model);
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *member = model->members[i];
        if (!member->from_user || serves(model, member) || model_member_is_foreign(model, member)) continue;
        /* An endpoint outside the member list is a last resort: it may turn out to belong to another cluster. */
        if (member->listed || route.serving == 0) route.endpoints[route.count++] = member->endpoint;
    }
    /* If no endpoint is known to serve, try them all: a user who may not ask for the status may still read keys. */
    if (route.serving == 0) route.serving = route.count;
    /* Refuse if another cluster has taken over the endpoints, so that no command reaches the wrong cluster. */
    if (route.count == 0 || model_is_successor(model))
        route.refusal =
            "a different cluster now answers at these endpoints: restart etcdtop, or choose it in :contexts";
    return route;
}

void route_write(const struct route *route, size_t count, struct buf *out)
{
    for (size_t i = 0; i < count; i++)
        buf_printf(out, "%s%s", i == 0 ? "--endpoints=" : ",", route->endpoints[i]);
}
