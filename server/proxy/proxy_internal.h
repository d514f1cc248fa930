/* proxy_internal: declarations that the files of the proxy share. */
#ifndef SERVER_PROXY_PROXY_INTERNAL_H
#define SERVER_PROXY_PROXY_INTERNAL_H

#include "api/method.h"
#include "base/list.h"
#include "client/client.h"
#include "grpc/grpc_server.h"
#include "server/proxy/proxy.h"
#include "server/proxy/read_cache.h"

struct feeds;
struct leasing;
struct registry;

struct proxy {
    struct loop *loop;
    const struct logger *logger;
    struct client *client; /* the client that is connected to the members */
    struct bytes prefix;   /* --namespace; may be empty */
    struct read_cache *cache;
    struct feeds *feeds;
    LIST_HEAD(, renewal_stream) renewal_streams;
    struct registry *registry;
    struct leasing *leasing; /* NULL: without --experimental-leasing-prefix */
    const struct grpc_method *const *methods;
    size_t method_count;
    bool keeps_order;        /* --experimental-serializable-ordering */
    int64_t newest_revision; /* the highest revision in any response so far */
};

static inline struct proxy *proxy_of(const struct grpc_call *call)
{
    return grpc_call_server_context(call);
}

/* The token in the call's metadata, allocated in the call's arena; NULL: there is none. */
const char *proxy_token(struct grpc_call *call);
/* The options for forwarding the call: its deadline and its metadata. */
struct client_call_options proxy_call_options(struct grpc_call *call);
/* The options for a call that the proxy makes for itself: a deadline of a few seconds, and no token. */
struct client_call_options proxy_own_call_options(void);
/* Ends the call with the member's error, or successfully if `error` is NULL. An error about the user shows
 * that authentication is on (see proxy_has_users). */
void proxy_finish(struct grpc_call *call, const struct client_error *error);
/* Whether the error means that a member rejected the user or the token. */
bool proxy_is_auth_error(const struct client_error *error);
/* Decodes a request into `arena`. When it is malformed this ends the call and returns NULL. */
ProtobufCMessage *proxy_decode(struct grpc_call *call, enum api_method_id id, struct bytes message,
                               struct arena *arena);
enum api_method_id proxy_method(const struct grpc_call *call);

/* Whether authentication is on, or this call may turn it on. If so, this also clears the caches, because only a
 * member can decide what each user may read. */
bool proxy_has_users(struct grpc_call *call);
static inline void proxy_saw_revision(struct proxy *proxy, int64_t revision)
{
    if (revision > proxy->newest_revision) proxy->newest_revision = revision;
}

/* The handlers of calls. */
extern const struct grpc_method proxy_watch;         /* Watch */
extern const struct grpc_method proxy_renew;         /* LeaseKeepAlive */
extern const struct grpc_method proxy_guarded_write; /* writes, with --experimental-leasing-prefix */
extern const struct grpc_method proxy_forward;       /* all other methods */

#endif
