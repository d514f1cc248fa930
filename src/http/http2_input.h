/* http2_input: removes frames from a client's input that nghttp2 would treat as a connection error but
 * grpc-go ignores.
 *
 * These are RST_STREAM frames for streams that were never opened. They are an error by RFC 9113, 5.1. But
 * gRPC's C core, which Python, Ruby, PHP and C++ use, sends one for every call whose deadline passes before
 * its headers are sent: several hundred in 20,000 calls with a deadline of 1 ms, 32 at a time.
 *
 * It also notices endless header blocks (CVE-2024-28182), which nghttp2 does only from 1.61 on or with a
 * distribution's patch, and counts the frames that carry nothing, so that the caller can end a flood of them. A
 * session's callbacks cannot do either: they do not see the frames that nghttp2 ignores, such as those of a refused
 * stream.
 */
#ifndef HTTP_HTTP2_INPUT_H
#define HTTP_HTTP2_INPUT_H

#include "base/bytes.h"

enum { HTTP2_PREFACE_SIZE = 24, HTTP2_HEAD_SIZE = 9, HTTP2_RESET_SIZE = HTTP2_HEAD_SIZE + 4 };
enum { HTTP2_CONTINUATIONS_MAX = 8 }; /* the most CONTINUATION frames in one header block, as in nghttp2 */

/* Counts of frames that no request needs. DATA and HEADERS frames for a closed stream are not counted: the
 * client may have sent them before it knew of the closing, and they cost us no more than frames for an open
 * stream. */
struct http2_idle_frames {
    size_t empty_data; /* DATA frames that neither have data nor end their stream */
    size_t priorities; /* PRIORITY frames */
    size_t extensions; /* frames of types that RFC 9113 does not define */
};

struct http2_input {
    size_t left;                    /* remaining bytes of the preface or of the current frame's payload */
    uint32_t last_stream;           /* highest stream that was opened */
    uint8_t held[HTTP2_RESET_SIZE]; /* the start of a frame that arrived in pieces */
    size_t held_size;
    size_t frames_left;   /* how many more frames may begin; set by the caller, and counted down here */
    size_t continuations; /* CONTINUATION frames since the last HEADERS */
    bool is_flooded;      /* too many CONTINUATION frames: the caller must close the connection */

    struct http2_idle_frames idle; /* counted up here; the caller resets the counts */
};

static inline struct http2_input http2_input_begin(void)
{
    return (struct http2_input){.left = HTTP2_PREFACE_SIZE};
}

/* Consumes bytes from *input and returns the next bytes to process, possibly none. The result may point into
 * the input, and is valid until the next call at most. */
struct bytes http2_input_next(struct http2_input *state, struct bytes *input);

#endif
