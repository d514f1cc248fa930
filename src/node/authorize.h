/* authorize: identifies users and checks their permissions. Private to src/node. */
#ifndef NODE_AUTHORIZE_H
#define NODE_AUTHORIZE_H

#include "node/node_internal.h"

/* Root while authentication is enabled; otherwise nobody. */
struct auth_identity node_root_identity(const struct node *node);
/* Finds the user from the identity that a request shows; nobody while authentication is disabled. May return
 * API_ERROR_INVALID_AUTH_TOKEN. The name is borrowed until the next entry is applied. */
enum api_error node_identify(struct node *node, const struct node_identity *shown,
                             struct auth_identity *identity);
enum api_error node_identify_request(struct node *node, const struct node_request *request,
                                     struct auth_identity *identity);
/* The check on submission. */
enum api_error node_authorize(struct node *node, const struct node_request *request);
/* The checks before a read is served and, because a long read may take several runs, before it is
 * answered. */
enum api_error node_authorize_read(struct node *node, struct node_request *request);
enum api_error node_authorize_answer(const struct node *node, const struct node_request *request);
/* Returns NULL, or the reason for refusing the watch. */
const char *node_authorize_watch(struct node *node, const struct node_identity *shown, struct bytes key,
                                 struct bytes range_end);
/* These return true if the user is not known yet. The request then waits. */
bool node_hold_request(struct node *node, struct node_request *request);
bool node_hold_watch(struct node *node, struct watch_stream *stream, const struct node_identity *identity,
                     const ProtobufCMessage *request);
/* Of one stream, or of all streams if NULL. */
void node_drop_held_watches(struct node *node, const struct watch_stream *stream);
/* Continues requests that need not wait any longer. */
void node_release_held(struct node *node);

#endif
