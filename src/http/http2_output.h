/* http2_output: sends headers, and the bytes of a chain as DATA frames, on client and server. */
#ifndef HTTP_HTTP2_OUTPUT_H
#define HTTP_HTTP2_OUTPUT_H

#include "net/chain.h"

#include <nghttp2/nghttp2.h>

/* Returns a header for nghttp2, which points to the name and the value. */
static inline nghttp2_nv http2_header(struct bytes name, struct bytes value)
{
    return (nghttp2_nv){
        .name = (uint8_t *)(uintptr_t)name.data,
        .namelen = name.size,
        .value = (uint8_t *)(uintptr_t)value.data,
        .valuelen = value.size,
    };
}

/* Implements a read callback of nghttp2: returns how many unsent bytes go into a frame of at most `length`
 * bytes. The send callback then moves them without copying. `is_whole` means that no more bytes will
 * follow. Returns NGHTTP2_ERR_DEFERRED if there is nothing to send yet; the caller must then resume the
 * stream later. */
static inline ssize_t http2_output_part(const struct chain *output, bool is_whole, size_t length,
                                        uint32_t *flags)
{
    if (output->size == 0 && !is_whole) return NGHTTP2_ERR_DEFERRED;
    size_t part = output->size < length ? output->size : length;
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (part == output->size && is_whole) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)part;
}

enum { HTTP2_FRAME_SIZE = 16384 };

/* Whether nghttp2 can schedule streams by RFC 9218. If not, it keeps the dependency tree of RFC 7540, in which
 * streams take turns by default. */
#ifdef NGHTTP2_EXTPRI_DEFAULT_URGENCY
#define HTTP2_HAS_EXTENSIBLE_PRIORITIES 1
#else
#define HTTP2_HAS_EXTENSIBLE_PRIORITIES 0
#endif

/* Lets a stream take turns with others, frame by frame, so that a long response does not block them. By
 * default, a server's session finishes streams of equal priority one after the other. */
static inline void http2_interleave(nghttp2_session *session, int32_t stream_id)
{
#if HTTP2_HAS_EXTENSIBLE_PRIORITIES
    const nghttp2_extpri in_turn = {.urgency = NGHTTP2_EXTPRI_DEFAULT_URGENCY, .inc = 1};
    nghttp2_session_change_extpri_stream_priority(session, stream_id, &in_turn, 1);
#else
    (void)session;
    (void)stream_id;
#endif
}

#endif
