#include "server/http/gateway_answer.h"

#include "api/message.h"
#include "base/container.h"
#include "base/memory.h"
#include "net/inflight.h"

#include <assert.h>
#include <stdlib.h>

/* Memory to reserve for a conversion, in multiples of the encoded size. It covers the encoded answer, the
 * decoded answer, and the JSON, which is longer. */
enum { COPIES = 4 };

struct gateway_conversion {
    uv_work_t work;
    struct grpc_call *call; /* a reference, so that the loop does not end before the work */
    struct budget_claim memory;
    struct gateway_answer answer;
    struct buf encoded, json;
    struct error *error;
    gateway_converted *done; /* the callback for the result; NULL: the conversion was canceled */
    void *context;
};

struct error *gateway_answer_write(struct buf *out, const struct gateway_answer *answer)
{
    struct arena *arena = arena_new();
    struct error *error = NULL;
    const ProtobufCMessage *message = message_unpack(answer->type, answer->encoded, arena, &error);
    if (message != NULL) json_write(out, message, answer->dialect);
    arena_free(arena);
    return error;
}

static void convert(uv_work_t *work)
{
    struct gateway_conversion *conversion = CONTAINER(work, struct gateway_conversion, work);
    conversion->error = gateway_answer_write(&conversion->json, &conversion->answer);
    buf_deinit(&conversion->encoded);
}

static void on_converted(uv_work_t *work, int status)
{
    struct gateway_conversion *conversion = CONTAINER(work, struct gateway_conversion, work);
    struct inflight *inflight = grpc_call_inflight(conversion->call);
    (void)status;
    if (conversion->done != NULL) {
        if (inflight != NULL) inflight_send(inflight, conversion->json.size);
        conversion->done(conversion->context, buf_bytes(&conversion->json), conversion->error);
    }

    budget_set(&conversion->memory, 0);
    buf_deinit(&conversion->encoded);
    buf_deinit(&conversion->json);
    error_free(conversion->error);
    grpc_call_unref(conversion->call);
    free(conversion);
}

struct gateway_conversion *gateway_conversion_begin(struct grpc_call *call,
                                                    const struct gateway_answer *answer,
                                                    gateway_converted *done, void *context)
{
    struct gateway_conversion *conversion = mem_alloc(sizeof(*conversion));
    *conversion = (struct gateway_conversion){.call = grpc_call_ref(call),
                                              .answer = *answer,
                                              .done = done,
                                              .context = context};
    if (grpc_call_inflight(call) != NULL) {
        conversion->memory.account = inflight_responses(grpc_call_inflight(call));
        budget_set(&conversion->memory, COPIES * answer->encoded.size);
    }
    buf_append_bytes(&conversion->encoded, answer->encoded);
    conversion->answer.encoded = buf_bytes(&conversion->encoded);

    int failure = uv_queue_work(loop_uv(grpc_call_loop(call)), &conversion->work, convert, on_converted);
    assert(failure == 0);
    return conversion;
}

void gateway_conversion_cancel(struct gateway_conversion *conversion)
{
    conversion->done = NULL;
    uv_cancel((uv_req_t *)&conversion->work);
}
