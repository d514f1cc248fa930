#include "server/http/gateway_answer.h"

#include "api/message.h"
#include "base/memory.h"
#include "net/chain.h"
#include "net/inflight.h"

#include <stdlib.h>
#include <sys/param.h>

struct gateway_conversion {
    struct chain encoded;      /* what has not been converted yet */
    size_t size;               /* of the whole encoded response */
    struct inflight *inflight; /* a reference; NULL: there is no memory budget */
    struct json_converter *converter;
    struct buf piece;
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

static void read_encoded(void *context, void *to, size_t size)
{
    struct chain *encoded = context;
    while (size > 0) {
        struct bytes front = chain_front(encoded);
        size_t part = MIN(front.size, size);
        to = mempcpy(to, front.data, part);
        chain_consume(encoded, part);
        size -= part;
    }
}

struct gateway_conversion *gateway_conversion_new(struct grpc_call *call,
                                                  const ProtobufCMessageDescriptor *type,
                                                  enum json_dialect dialect, const struct grpc_part *parts,
                                                  size_t count, size_t size)
{
    struct gateway_conversion *conversion = mem_zalloc(1, sizeof(*conversion));
    for (size_t i = 0; i < count; i++) {
        if (parts[i].blob == NULL)
            chain_append(&conversion->encoded, parts[i].bytes);
        else
            chain_append_blob(&conversion->encoded, parts[i].blob, parts[i].bytes);
    }
    conversion->size = size;
    conversion->converter = json_converter_new(type, size, dialect, read_encoded, &conversion->encoded);
    conversion->inflight = inflight_ref(grpc_call_inflight(call));
    if (conversion->inflight != NULL) inflight_begin_pieces(conversion->inflight, size);
    return conversion;
}

struct bytes gateway_conversion_next(struct gateway_conversion *conversion, bool *is_last)
{
    enum { PIECE_BYTES = 128 * 1024 };
    buf_clear(&conversion->piece);
    if (!call_succeeds(json_converter_step(conversion->converter, &conversion->piece, PIECE_BYTES, is_last)))
        *is_last = true;
    return buf_bytes(&conversion->piece);
}

void gateway_conversion_free(struct gateway_conversion *conversion)
{
    if (conversion == NULL) return;
    json_converter_free(conversion->converter);
    chain_deinit(&conversion->encoded);
    buf_deinit(&conversion->piece);
    if (conversion->inflight != NULL) inflight_end_pieces(conversion->inflight, conversion->size);
    inflight_unref(conversion->inflight);
    free(conversion);
}
