/* fake_net: implements net/loop.h and grpc/grpc_client.h without a network, for tests of the client.
 *
 * The time only changes in fake_advance. Channels are disconnected until fake_up. The test acts as the
 * server: it finds a call with fake_open_call, reads the messages that were sent, answers and closes it. */
#ifndef TESTS_UNIT_FAKE_NET_H
#define TESTS_UNIT_FAKE_NET_H

#include "api/message.h"
#include "grpc/grpc_client.h"

struct loop *fake_loop_new(void);
void fake_loop_free(struct loop *loop);
/* Advances the time and runs the timers that expire, in order. */
void fake_advance(struct loop *loop, int64_t nanoseconds);

/* The channel to this address. The test fails if there is none. */
struct grpc_channel *fake_channel(const char *address);
void fake_up(struct grpc_channel *channel);
/* Breaks the connection. Open calls end with Unavailable and "connection lost". */
void fake_down(struct grpc_channel *channel);

/* The newest open call of this method ("/etcdserverpb.KV/Put") on any channel; NULL if there is none. */
struct grpc_client_call *fake_open_call(const char *path);
/* The number of calls of this method so far, including closed ones. */
size_t fake_call_count(const char *path);
const char *fake_call_address(const struct grpc_client_call *call);
/* The metadata value that the client sent with the call; NULL if it sent none. */
const char *fake_call_metadata(const struct grpc_client_call *call, const char *key);
bool fake_call_is_paused(const struct grpc_client_call *call);
/* The next message that the client has sent on the call, allocated in `arena`; NULL if there is none. */
void *fake_take_sent(struct grpc_client_call *call, const ProtobufCMessageDescriptor *descriptor,
                     struct arena *arena);

void fake_send(struct grpc_client_call *call, const ProtobufCMessage *message);
void fake_close(struct grpc_client_call *call, enum grpc_code code, const char *text);
/* Closes a call that the server has certainly not processed. */
void fake_close_unprocessed(struct grpc_client_call *call);
/* Sends a response and closes the call with OK. */
void fake_answer(struct grpc_client_call *call, const ProtobufCMessage *message);

#endif
