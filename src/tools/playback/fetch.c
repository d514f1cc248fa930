#include "tools/playback/fetch.h"

#include "api/message.h"
#include "base/duration.h"
#include "base/memory.h"
#include "client/client.h"
#include "flight/tier.h"
#include "tools/triage/collect/failure.h"
#include "tools/triage/judge/examine.h"

#include <stdlib.h>
#include <sys/param.h>

#define PIECE_TIMEOUT   (10 * SECOND)
#define NEEDS_ROOT_ROLE "its flight recorder needs the root role"

/* limits per member, above any real recorder's size */
enum { PIECES_MAX = 4 * TIER_FILES_MAX, BYTES_MAX = 32 << 20 };

enum lack { LACKS_ALL, LACKS_PART };

struct download {
    struct flight_fetch *fetch;
    uint64_t serial;
    struct client_call *call; /* NULL once the download has ended */
    size_t pieces, bytes;
    bool has_reported_lack;
};

struct flight_fetch {
    struct recorder_data *recorders;
    struct client *client;
    const struct model *model; /* NULL once the fetch is canceled */
    struct span span;
    struct flight_fetch_handler handler;
    struct download downloads[MODEL_MEMBERS_MAX];
    size_t open;
};

static void report_lack(struct download *download, const struct model_member *member, enum lack lack,
                        const char *why)
{
    const struct flight_fetch_handler *handler = &download->fetch->handler;
    if (!download->has_reported_lack && handler->on_lack != NULL)
        handler->on_lack(handler->context, member, lack == LACKS_PART, why);
    download->has_reported_lack = true;
}

static const char *describe_error(const struct client_error *error)
{
    if (error->code == GRPC_UNIMPLEMENTED) return "it has no flight recorder";
    return failure_is_refusal(failure_of_call(error)) ? NEEDS_ROOT_ROLE : failure_words(error);
}

static client_reply_fn on_reply;

static void request_piece(struct download *download, const struct model_member *member, uint64_t position)
{
    struct flight_fetch *fetch = download->fetch;
    Cetcdpb__FlightReadRequest request = CETCDPB__FLIGHT_READ_REQUEST__INIT;
    const struct client_call_options options = {.endpoint = member->endpoint,
                                                .is_automatic = true,
                                                .is_probe = true,
                                                .deadline = client_now() + PIECE_TIMEOUT};
    request.since = fetch->span.begin;
    request.until = fetch->span.end;
    request.position = position;
    fetch->open++;
    download->call =
        client_call(fetch->client, CLIENT_FLIGHT_READ, &request.base, &options, on_reply, download);
}

static void add_piece(struct download *download, const struct model_member *member,
                      const Cetcdpb__FlightReadResponse *piece)
{
    struct error *error =
        recorder_data_add_file(download->fetch->recorders, "its answer", message_bytes(piece->chunks));
    if (error != NULL || piece->problem[0] != 0)
        report_lack(download, member, LACKS_PART, error != NULL ? error->text : piece->problem);
    error_free(error);

    download->bytes += piece->chunks.len;
    if (++download->pieces > PIECES_MAX || download->bytes > BYTES_MAX)
        report_lack(download, member, LACKS_PART, "it sends more than a flight recorder holds");
    else if (piece->next != 0)
        request_piece(download, member, piece->next);
}

static void on_reply(void *context, struct client_reply *reply)
{
    struct download *download = context;
    struct flight_fetch *fetch = download->fetch;
    const struct model_member *member =
        fetch->model == NULL ? NULL : model_member_by_serial(fetch->model, download->serial);
    download->call = NULL;
    if (member != NULL && reply->error != NULL)
        report_lack(download, member, LACKS_ALL, describe_error(reply->error));
    if (member != NULL && reply->error == NULL) add_piece(download, member, (const void *)reply->response);
    if (--fetch->open > 0) return;

    const struct flight_fetch_handler handler = fetch->handler;
    free(fetch);
    if (handler.on_done != NULL) handler.on_done(handler.context);
}

/* Starts one member's download, unless it is certain to fail: a refusal would only fill the audit log. */
static void begin(struct download *download, const struct model_member *member)
{
    const struct model_fetch *asked = member->status.good ? &member->clients : &member->status;
    if (model_member_is_original(member))
        report_lack(download, member, LACKS_ALL, "etcd itself has no flight recorder");
    else if (asked->failures > 0 && failure_is_refusal(asked->trouble))
        report_lack(download, member, LACKS_ALL, NEEDS_ROOT_ROLE);
    else if (!member->status.good)
        report_lack(download, member, LACKS_ALL, "it does not answer");
    else
        request_piece(download, member, 0);
}

struct flight_fetch *flight_fetch_start(struct recorder_data *recorders, struct client *client,
                                        const struct model *model, struct span span,
                                        const struct flight_fetch_handler *handler)
{
    struct flight_fetch *fetch = mem_alloc(sizeof(*fetch));
    *fetch = (struct flight_fetch){recorders, client, model, span, .handler = *handler};
    for (size_t i = 0; i < model->member_count; i++) {
        fetch->downloads[i] = (struct download){.fetch = fetch, .serial = model->members[i]->serial};
        if (!model->members[i]->is_foreign) begin(&fetch->downloads[i], model->members[i]);
    }

    if (fetch->open > 0) return fetch;
    free(fetch);
    return NULL;
}

void flight_fetch_cancel(struct flight_fetch *fetch)
{
    if (fetch == NULL) return;
    fetch->model = NULL;
    fetch->handler.on_done = NULL;
    for (size_t i = 0; i < MODEL_MEMBERS_MAX; i++)
        if (fetch->downloads[i].call != NULL) client_call_cancel(fetch->downloads[i].call);
}

bool flight_fetch_examined(struct recorder_data *recorders, struct examination *examination, int64_t since,
                           int64_t deadline, const struct flight_fetch_handler *handler)
{
    struct flight_fetch *fetch =
        flight_fetch_start(recorders, examine_client(examination), examine_model(examination),
                           (struct span){.begin = since}, handler);
    if (fetch == NULL) return true;

    fetch->open++; /* keeps on_reply from freeing the fetch */
    for (int64_t left; fetch->open > 1 && (left = deadline - clock_monotonic()) > 0;)
        loop_run_once(examine_loop(examination), MIN(left, SECOND));
    bool is_whole = fetch->open == 1;

    flight_fetch_cancel(fetch);
    while (fetch->open > 1) loop_run_once(examine_loop(examination), SECOND);
    free(fetch);
    return is_whole;
}
