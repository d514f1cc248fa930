#include "tui/data/revision_lookup.h"

#include "api/time_message.h"
#include "base/duration.h"
#include "base/memory.h"
#include "client/times.h"
#include "tools/triage/collect/failure.h"

#include <assert.h>
#include <stdlib.h>

#define LOOKUP_TIMEOUT (5 * SECOND)

struct revision_lookup {
    struct client *client;
    struct client_call *call;
    struct times_inquiry inquiry;
    struct revision_found found;
    revision_found_fn *done; /* NULL once the lookup is canceled */
    void *context;
};

static void finish(struct revision_lookup *lookup)
{
    if (lookup->done != NULL) lookup->done(lookup->context, &lookup->found);
    times_inquiry_deinit(&lookup->inquiry);
    free(lookup);
}

static void on_time_of_revision(void *context, struct client_reply *reply)
{
    struct revision_lookup *lookup = context;
    lookup->found.wall = time_period_moment(time_message_period((const void *)reply->response, 0));
    lookup->found.is_exact = true;
    finish(lookup);
}

static client_reply_fn on_revision_at_time;

/* Returns false if the inquiry has ended. The member list is not fetched, because the model has supplied it. */
static bool ask_next_member(struct revision_lookup *lookup)
{
    struct times_call call;
    if (!times_inquiry_next(&lookup->inquiry, &call) || call.rpc == CLIENT_MEMBER_LIST) return false;
    call.options.is_automatic = true;
    lookup->call =
        client_call(lookup->client, call.rpc, call.request, &call.options, on_revision_at_time, lookup);
    return true;
}

static void on_revision_at_time(void *context, struct client_reply *reply)
{
    struct revision_lookup *lookup = context;
    struct times_inquiry *inquiry = &lookup->inquiry;
    times_inquiry_handle_response(inquiry, reply->response, reply->error);
    if (lookup->done != NULL && ask_next_member(lookup)) return;

    lookup->found.revision = inquiry->answer.lower.revision;
    lookup->found.is_exact = time_answer_is_exact(&inquiry->answer);
    if (inquiry->now == 0 && inquiry->failure != NULL)
        lookup->found.failure = failure_words(inquiry->failure);
    finish(lookup);
}

struct revision_lookup *revision_lookup_start(struct client *client, const struct model *model, int64_t wall,
                                              int64_t revision, revision_found_fn *done, void *context)
{
    assert((wall == 0) != (revision == 0));
    struct revision_lookup *lookup = mem_alloc(sizeof(*lookup));
    *lookup = (struct revision_lookup){.client = client,
                                       .inquiry = times_inquiry_start((struct moment){.time = wall}, 0,
                                                                      LOOKUP_TIMEOUT),
                                       .found = {.wall = wall, .revision = revision},
                                       .done = done,
                                       .context = context};
    if (revision == 0) {
        for (size_t i = 0; i < model->member_count; i++)
            if (model->members[i]->is_up)
                times_inquiry_add_endpoint(&lookup->inquiry, model->members[i]->endpoint);
        ask_next_member(lookup);
        return lookup;
    }

    const struct client_call_options options = {.deadline = client_deadline_after(LOOKUP_TIMEOUT),
                                                .is_automatic = true};
    Cetcdpb__RevisionTimesRequest request = CETCDPB__REVISION_TIMES_REQUEST__INIT;
    request.revisions = &lookup->found.revision;
    request.n_revisions = 1;
    lookup->call =
        client_call(client, CLIENT_REVISION_TIMES, &request.base, &options, on_time_of_revision, lookup);
    return lookup;
}

void revision_lookup_cancel(struct revision_lookup *lookup)
{
    if (lookup == NULL) return;
    lookup->done = NULL;
    client_call_cancel(lookup->call);
}
