/* leader_monitor: ends the streams that require a leader when the member has had none for a while.
 *
 * A member that is cut off from the others receives no more events. The error "no leader" tells its clients to
 * go to another member. Reopening streams is costly, so they outlast a normal election: as in etcd, they end
 * when three checks in a row, one per election timeout, find no leader.
 *
 * Each loop monitors its own calls, and only while it has any.
 */
#ifndef SERVER_SERVICES_LEADER_MONITOR_H
#define SERVER_SERVICES_LEADER_MONITOR_H

#include "grpc/grpc_server.h"

/* Starts monitoring a stream. From now on the monitor may end the call at any time, so the call's handler
 * must clean up in on_close. */
void leader_monitor_add(struct grpc_call *call);
/* Stops monitoring a call, if it is monitored. Must be called when the call ends. */
void leader_monitor_remove(struct grpc_call *call);

#endif
