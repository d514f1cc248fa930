/* control_call: the first step of every call that changes something without a log entry.
 *
 * The log would check the caller against the cluster's users. Without it, the member first tries to bring its own users
 * up to date. If it cannot, rules/consent.h decides whether the call goes on. The handler still has to ask the node
 * whether the caller is an administrator.
 */
#ifndef SERVER_SERVICES_CONTROL_CALL_H
#define SERVER_SERVICES_CONTROL_CALL_H

#include "base/bytes.h"

struct grpc_call;

/* The decoded request and its canonical encoding lie in the call's arena. */
typedef void control_call_handler(struct grpc_call *call, const void *request, struct bytes raw,
                                  bool are_users_current);

/* For on_message. Ends the call, or calls the handler within a few seconds. It does not use the call's context. */
void control_call_begin(struct grpc_call *call, struct bytes message, control_call_handler *handler);
/* Ends a call that has CONSENT_REFUSED. */
void control_call_refuse(struct grpc_call *call);

#endif
