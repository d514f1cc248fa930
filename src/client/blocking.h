/* blocking: the client for programs that wait for results, such as shell commands and tests.
 *
 * A blocking client owns a client and a loop that runs on its own thread. Its functions are called from other
 * threads and block. In the meantime, the loop maintains connections, watches and leases.
 *
 * For Ctrl-C, a signal handler may call blocking_interrupt(). All current and future waits then end with
 * "context canceled", until blocking_clear_interrupt() is called.
 *
 * Watches, keep-alives and server streams deliver their events to an inbox. Any thread can take events from
 * it. A full inbox pauses its streams.
 */
#ifndef CLIENT_BLOCKING_H
#define CLIENT_BLOCKING_H

#include "client/client.h"

#include "rpc.pb-c.h"

struct blocking_client;

/* Starts the thread, and logs in if the options name a user. Returns an error if the options are invalid. If
 * the login fails, sets *login_error instead; there is no client then either. Otherwise *blocking is ready to
 * use; free it with blocking_free. */
struct error *blocking_new(const struct client_options *options, struct blocking_client **blocking,
                           struct client_error **login_error) __attribute__((warn_unused_result));
/* Cancels all operations. Free the inboxes first. NULL is allowed. */
void blocking_free(struct blocking_client *blocking);

/* Async-signal-safe. */
void blocking_interrupt(struct blocking_client *blocking);
void blocking_clear_interrupt(struct blocking_client *blocking);
/* Between these calls, waits ignore interrupts, so that cleanup can finish. Calls may be nested. */
void blocking_hold_interrupts(struct blocking_client *blocking);
void blocking_release_interrupts(struct blocking_client *blocking);
/* Whether an interrupt is pending, even if it is currently ignored. */
bool blocking_is_interrupted(const struct blocking_client *blocking);

size_t blocking_endpoint_count(const struct blocking_client *blocking);
const char *blocking_endpoint(const struct blocking_client *blocking, size_t index);

/* Stands for a request that has no fields set, in blocking_call and the functions built on it. */
#define EMPTY_REQUEST NULL

/* Makes a unary call. `options` may be NULL for no deadline. The caller must free an error.
 *
 * `response` is the address of a pointer to the method's response type, or NULL to drop the response. The pointer is
 * set to the response in `arena`, or to NULL after an error:
 *
 *     Etcdserverpb__RangeResponse *response;
 *     error = blocking_call(blocking, CLIENT_RANGE, &request.base, &options, arena, &response);
 */
struct client_error *blocking_call(struct blocking_client *blocking, enum client_rpc rpc,
                                   const ProtobufCMessage *request, const struct client_call_options *options,
                                   struct arena *arena, void *response) __attribute__((warn_unused_result));
/* Asks one endpoint (NULL: any) for its status. Returns NULL if the call fails or takes longer than `timeout`. */
const Etcdserverpb__StatusResponse *blocking_status(struct blocking_client *blocking, const char *endpoint,
                                                    int64_t timeout, struct arena *arena);
/* The blocking form of auth_status_ask, which ignores interrupts. Returns NULL if the status could not be read. */
const Etcdserverpb__AuthStatusResponse *blocking_auth_status(struct blocking_client *blocking,
                                                             int64_t timeout, struct arena *arena);
struct client_error *blocking_keep_alive_once(struct blocking_client *blocking, int64_t lease,
                                              const struct client_call_options *options, struct arena *arena,
                                              ProtobufCMessage **response)
    __attribute__((warn_unused_result));

/* Calls function(context, client) on the loop's thread and waits until it returns. This gives access to the
 * asynchronous functions. */
void blocking_run(struct blocking_client *blocking, void (*function)(void *context, struct client *client),
                  void *context);

/* ---- inboxes ---- */

struct blocking_inbox;
struct blocking_source; /* a stream that delivers events to an inbox */

struct blocking_inbox *blocking_inbox_new(struct blocking_client *blocking) __attribute__((returns_nonnull));
/* Cancels all streams of the inbox and drops the remaining events. NULL is allowed. */
void blocking_inbox_free(struct blocking_inbox *inbox);

/* Start a stream. `tag` is returned with each event. The source is valid until its END event has been taken
 * or the inbox is freed. */
struct blocking_source *blocking_watch(struct blocking_inbox *inbox,
                                       const struct client_watch_options *options, void *tag);
struct blocking_source *blocking_keep_alive(struct blocking_inbox *inbox, int64_t lease, void *tag);
struct blocking_source *blocking_stream(struct blocking_inbox *inbox, enum client_rpc rpc,
                                        const ProtobufCMessage *request,
                                        const struct client_call_options *options, void *tag);
/* Makes a unary call without waiting. Its events are the response, if it succeeds, and END. */
struct blocking_source *blocking_post(struct blocking_inbox *inbox, enum client_rpc rpc,
                                      const ProtobufCMessage *request,
                                      const struct client_call_options *options, void *tag);
/* Like blocking_post, for client_keep_alive_once. */
struct blocking_source *blocking_post_renewal(struct blocking_inbox *inbox, int64_t lease,
                                              const struct client_call_options *options, void *tag);
/* Ends the stream; its END event reports "context canceled". Do not call this after END has been taken. */
void blocking_source_cancel(struct blocking_source *source);
void blocking_request_progress(struct blocking_client *blocking);

struct blocking_event {
    struct blocking_source *source;
    void *tag;
    enum client_event_kind kind;
    ProtobufCMessage *response; /* with MESSAGE */
    struct client_error *error; /* with END; may be NULL */
    struct arena *arena;        /* owns the response */
};

enum blocking_wait {
    BLOCKING_EVENT,       /* *event is set; free it with blocking_event_deinit */
    BLOCKING_TIMEOUT,     /* the deadline passed */
    BLOCKING_INTERRUPTED, /* blocking_interrupt was called */
};

/* Waits for the next event, in order of arrival. deadline 0: none. */
enum blocking_wait blocking_next(struct blocking_inbox *inbox, int64_t deadline, struct blocking_event *event)
    __attribute__((warn_unused_result));
void blocking_event_deinit(struct blocking_event *event);
/* Returns a descriptor that is readable while there are events, for poll() together with other
 * descriptors. */
int blocking_inbox_descriptor(const struct blocking_inbox *inbox);

#endif
