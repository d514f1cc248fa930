/* renewals: lease renewals of all clients, which share one LeaseKeepAlive stream to the members. There is one
 * stream per token, because a member reads the token when a stream opens.
 *
 * When several clients renew the same lease at the same time the proxy sends one request, and each client
 * receives the response, in the order of its own requests. When the stream breaks the proxy opens a new one,
 * to any member that is up, and repeats the requests that have no response yet.
 */
#ifndef SERVER_PROXY_RENEWALS_H
#define SERVER_PROXY_RENEWALS_H

struct client;
struct loop;
struct renewals;

struct renewals *renewals_new(struct loop *loop, struct client *client)
    __attribute__((returns_nonnull, warn_unused_result));

#endif
