/* control_call: the first step of every call that changes something without a log entry.
 *
 * For a log entry, the caller would be checked against the cluster's current users. Without an entry, the
 * member first tries to bring its own users up to date. If it cannot, rules/consent.h decides whether the
 * call goes on. The handler still has to ask the node whether the caller is an administrator. */
#ifndef SERVER_SERVICES_CONTROL_CALL_H
#define SERVER_SERVICES_CONTROL_CALL_H

#include "base/bytes.h"

struct grpc_call;

/* Continues a call after the check. `request` and its canonical encoding `raw` are in the call's arena. */
typedef void control_call_handler(struct grpc_call *call, const void *request, struct bytes raw,
                                  bool are_users_current);

/* Decodes the request and starts the check; call it from on_message. Within a few seconds, it either ends the
 * call or calls `handler`. It does not use the call's context. */
void control_call_begin(struct grpc_call *call, struct bytes message, control_call_handler *handler);
/* Ends a call whose consent is CONSENT_REFUSED, with an error that explains why. */
void control_call_refuse(struct grpc_call *call);

#endif
