#include "http/http2_input.h"

#include <nghttp2/nghttp2.h>

static size_t payload_size(const uint8_t *frame)
{
    return (size_t)frame[0] << 16 | (size_t)frame[1] << 8 | frame[2];
}

/* Whether this is a padded DATA frame. Its first payload byte is then the size of the padding. */
static bool is_padded_data(const uint8_t *frame)
{
    return frame[3] == NGHTTP2_DATA && (frame[4] & NGHTTP2_FLAG_PADDED) != 0 && payload_size(frame) > 0;
}

/* Returns how many leading bytes of a frame begin_frame needs, given the frame's first `size` bytes. */
static size_t head_bytes_needed(const uint8_t *frame, size_t size)
{
    if (size < HTTP2_HEAD_SIZE) return HTTP2_HEAD_SIZE;
    if (frame[3] == NGHTTP2_RST_STREAM) return HTTP2_RESET_SIZE;
    return is_padded_data(frame) ? HTTP2_HEAD_SIZE + 1 : HTTP2_HEAD_SIZE;
}

static void count_if_idle(struct http2_idle_frames *idle, const uint8_t *frame)
{
    if (frame[3] == NGHTTP2_DATA) {
        size_t padding = is_padded_data(frame) ? 1U + frame[HTTP2_HEAD_SIZE] : 0;
        if (payload_size(frame) == padding && !(frame[4] & NGHTTP2_FLAG_END_STREAM)) idle->empty_data++;
    } else if (frame[3] == NGHTTP2_PRIORITY) {
        idle->priorities++;
    } else if (frame[3] > NGHTTP2_CONTINUATION) {
        idle->extensions++;
    }
}

/* Parses a complete frame header, given the first `size` bytes of the frame. Returns false to drop the
 * frame. */
static bool begin_frame(struct http2_input *state, const uint8_t *frame, size_t size)
{
    size_t length = payload_size(frame);
    uint32_t stream =
        (frame[5] & 0x7fU) << 24 | (uint32_t)frame[6] << 16 | (uint32_t)frame[7] << 8 | frame[8];
    if (frame[3] == NGHTTP2_RST_STREAM && length == 4 && stream > state->last_stream) return false;
    if (frame[3] == NGHTTP2_HEADERS && stream > state->last_stream) state->last_stream = stream;
    if (frame[3] == NGHTTP2_HEADERS) state->continuations = 0;
    if (frame[3] == NGHTTP2_CONTINUATION && ++state->continuations > HTTP2_CONTINUATIONS_MAX)
        state->is_flooded = true;
    count_if_idle(&state->idle, frame);
    size_t payload = size - HTTP2_HEAD_SIZE;
    state->left = length > payload ? length - payload : 0;
    return true;
}

/* Continues a frame whose first bytes arrived earlier and are buffered in state->held. */
static struct bytes next_held(struct http2_input *state, struct bytes *input)
{
    while (state->held_size < head_bytes_needed(state->held, state->held_size)) {
        if (input->size == 0) return BYTES_EMPTY;
        state->held[state->held_size++] = input->data[0];
        bytes_take(input, 1);
    }
    size_t size = state->held_size;
    state->held_size = 0;
    return begin_frame(state, state->held, size) ? bytes_of(state->held, size) : BYTES_EMPTY;
}

struct bytes http2_input_next(struct http2_input *state, struct bytes *input)
{
    if (state->held_size > 0) return next_held(state, input);

    const uint8_t *data = input->data;
    size_t size = input->size, at = 0;
    while (at < size) {
        size_t part = state->left < size - at ? state->left : size - at;
        at += part;
        state->left -= part;
        if (at == size) break;
        if (state->frames_left == 0) {
            bytes_take(input, at);
            return bytes_of(data, at);
        }
        state->frames_left--;
        size_t there = size - at, head = head_bytes_needed(data + at, there);
        if (there < head) {
            memcpy(state->held, data + at, there);
            state->held_size = there;
            *input = BYTES_EMPTY;
            return bytes_of(data, at);
        }
        if (!begin_frame(state, data + at, head)) {
            bytes_take(input, at + head);
            return bytes_of(data, at);
        }
        at += head;
    }

    *input = BYTES_EMPTY;
    return bytes_of(data, size);
}
