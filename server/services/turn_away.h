/* turn_away: ends a call that an unfit member has not carried out, so that its client turns to another member.
 *
 * The member cannot know whether the client has another endpoint. So nothing here makes a connection attempt fail: after
 * that, gRPC's clients stay away for up to two minutes, however soon the member recovers. */
#ifndef SERVER_SERVICES_TURN_AWAY_H
#define SERVER_SERVICES_TURN_AWAY_H

#include "grpc/grpc_server.h"

/* Finishes the call with API_ERROR_UNFIT, with a text that its client acts on. The call must not have had any
 * effect. */
void turn_away(struct grpc_call *call);

#endif
