/* turn_away: ends a call that an unfit member has not carried out, so that its client turns to another member.
 *
 * The member cannot know whether the client has another endpoint. So nothing here makes a connection attempt fail: after
 * that, gRPC's clients stay away for up to two minutes, however soon the member recovers.
 *
 * What etcd's Go client does after a refusal depends on the call:
 *
 *     a unary call, a snapshot    it repeats the call at its next endpoint, if the error has the right text
 *     a watch stream              it opens another at its next endpoint, within 0.1 s and without end
 *     any other server stream     it fails. But grpc-go repeats a stream once that was reset before it began
 *
 * That one repetition must not come back here, as it would by round robin among concurrent calls. So such a stream is
 * sent back together with its connection, and the next connection becomes ready only after a moment.
 *
 * A stream that comes back nevertheless has no other endpoint, and should wait for this member, as it would for etcd. */
#ifndef SERVER_SERVICES_TURN_AWAY_H
#define SERVER_SERVICES_TURN_AWAY_H

#include "grpc/grpc_server.h"

/* Finishes the call with API_ERROR_UNFIT, with a text that its client acts on. The call must not have had any
 * effect. */
void turn_away(struct grpc_call *call);

/* Whether the call repeats a server stream that was just sent back. It is known by its request and its deadline, so
 * one without a deadline never counts. */
bool turn_away_stream_is_back(const struct grpc_call *call);
/* Whether a refusal may move the watch in the call's last message to another member. It does not if the client is not
 * known to reopen watches, or has brought this one so often, without a break, that it can have no other endpoint. Each
 * call of this function counts as one such attempt. */
bool turn_away_watch_may_move(const struct grpc_call *call);

/* Implements grpc_server_config.greeting_delay. */
int64_t turn_away_greeting_delay(void);

#endif
