/* authorize: identifies users and checks their permissions. Private to src/node. */
#ifndef NODE_AUTHORIZE_H
#define NODE_AUTHORIZE_H

#include "node/node_internal.h"

/* Returns the root user's identity while authentication is enabled; otherwise an empty identity. */
struct auth_identity node_root_identity(const struct node *node);
/* Finds the user from the identity that a request shows; nobody while authentication is disabled. May return
 * API_ERROR_INVALID_AUTH_TOKEN. The name is borrowed until the next entry is applied. */
enum api_error node_identify(struct node *node, const struct node_identity *shown,
                             struct auth_identity *identity);
enum api_error node_identify_request(struct node *node, const struct node_request *request,
                                     struct auth_identity *identity);
/* Checks a request's permissions when it is submitted. */
enum api_error node_authorize(struct node *node, const struct node_request *request);
/* Check a read's permissions before it is served, and again before it is answered, because a long read may
 * take several runs of the node. */
enum api_error node_authorize_read(struct node *node, struct node_request *request);
enum api_error node_authorize_answer(const struct node *node, const struct node_request *request);
/* Returns NULL, or the reason for refusing the watch. Records the stream's user for node_recheck_watches. */
const char *node_authorize_watch(struct node *node, struct watch_stream *stream,
                                 const struct node_identity *shown, struct bytes key, struct bytes range_end);
/* Ends the watch streams whose users may no longer read all that they watch. Call it as soon as a right may have gone,
 * before any further event. `former` has the users that a snapshot has just replaced, or is NULL. */
void node_recheck_watches(struct node *node, const struct auth_store *former);
/* These make a request or a watch request wait, and return true, if this member does not know its user
 * yet. */
bool node_hold_request(struct node *node, struct node_request *request);
bool node_hold_watch(struct node *node, struct watch_stream *stream, const struct node_identity *identity,
                     const ProtobufCMessage *request);
/* Drops the waiting watch requests of one stream, or of all streams if `stream` is NULL. */
void node_drop_held_watches(struct node *node, const struct watch_stream *stream);
/* Continues requests that need not wait any longer. */
void node_release_held(struct node *node);

#endif
