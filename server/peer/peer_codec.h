/* peer_codec: the format of raft messages in the two kinds of streams between members. All integers have 64
 * bits and are big-endian.
 *
 *     message stream   size, raftpb.Message
 *     msgapp stream    ("msgappv2") a type byte, then
 *                        0  nothing; keeps the connection alive
 *                        1  n, n × (size, raftpb.Entry), commit: a MsgApp that continues the previous one
 *                        2  size, raftpb.Message: any other MsgApp
 *
 * On a msgapp stream both ends remember the term and the last index of the previous message, so that most
 * messages need no header. This position belongs to one connection; use a new codec for each.
 *
 * A message stream is kept alive by empty heartbeats from 0 to 0.
 *
 * Pure; one thread at a time.
 */
#ifndef SERVER_PEER_PEER_CODEC_H
#define SERVER_PEER_PEER_CODEC_H

#include "base/buf.h"
#include "raft/raft.h"

enum peer_stream { PEER_STREAM_MESSAGE, PEER_STREAM_APPEND, PEER_STREAMS };

/* The maximum size of a record in bytes. A longer record ends the connection. */
#define PEER_RECORD_MAX ((uint64_t)512 << 20)

struct peer_codec {
    enum peer_stream stream;
    uint64_t from, to;    /* IDs of the stream's sender and receiver */
    uint64_t term, index; /* on a msgapp stream: the term and last index of the previous message */
    struct buf partial;   /* decoder: the start of an incomplete record */
};

void peer_codec_init(struct peer_codec *codec, enum peer_stream stream, uint64_t from, uint64_t to);
void peer_codec_deinit(struct peer_codec *codec);

/* Appends one record. On a msgapp stream the message must be a MsgApp. */
void peer_codec_encode(struct peer_codec *codec, struct buf *out, const struct raft_message *message);
void peer_codec_encode_alive(const struct peer_codec *codec, struct buf *out);

/* Decodes input that arrives in pieces of any size. Calls `found` for each message, which it may keep with
 * raft_message_take. Returns ERROR_INVALID if the input is malformed; the connection must then be closed. */
struct error *peer_codec_decode(struct peer_codec *codec, struct bytes input,
                                void (*found)(void *context, struct raft_message *message), void *context)
    __attribute__((warn_unused_result));

#endif
