/* response_limit: keeps a member from building a response that it cannot hold or deliver. Private to src/node.
 *
 * A small request can ask for a response of terabytes, so large responses are measured before they are built:
 *
 *     a read                  once it looks as if it might pass the limit (jobs.c). It is then refused.
 *     a write, on admission   It is refused, or reserves the memory for its response.
 *     a write, when applied   The data may have grown meanwhile, or measuring took too long before. The write takes
 *                             effect in any case, as it does on the other members, which build no response. Its client
 *                             is told so.
 */
#ifndef NODE_RESPONSE_LIMIT_H
#define NODE_RESPONSE_LIMIT_H

#include "node/node_internal.h"

/* Returns whether a client's write may be proposed. If not, it waits to be served by node_measure_write. Call it once
 * the write is admitted, so that the work of measuring is shared fairly. */
bool node_response_limit_passes(struct node *node, struct node_request *request);
/* Whether node_response_limit_passes may let this write wait. It does not look at any key. */
bool node_may_wait_for_measure(struct node *node, const struct node_request *request);
/* Measures a write whose `sizing` is NODE_SIZING_PENDING. Lend raft for it. Returns true if the write is to be admitted
 * again; otherwise it was refused, or waits for pages. */
bool node_measure_write(struct node *node, struct node_request *request);
/* Makes room in application->response, which is empty. Returns false if the response must not be built. */
bool node_prepare_response(struct node *node, const struct node_application *application);

/* Sets request->error_text for a read whose response is over the limit, and returns the error. */
enum api_error node_read_too_large(struct node_request *request);
/* Answers a write that has taken effect, but whose response cannot be delivered. */
void node_reply_without_response(struct node *node, struct node_request *request);

#endif
