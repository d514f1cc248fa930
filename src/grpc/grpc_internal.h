/* Internals of the gRPC server, shared by grpc_server.c (methods, connections, shutdown), http2_connection.c
 * (one HTTP/2 session), grpc_call.c (calls), grpc_request.c (request headers) and grpc_local.c (calls without
 * HTTP/2). */
#ifndef GRPC_GRPC_INTERNAL_H
#define GRPC_GRPC_INTERNAL_H

#include "base/list.h"
#include "grpc/grpc_frame.h"
#include "grpc/grpc_server.h"
#include "http/http2_input.h"
#include "net/inflight.h"

#include <nghttp2/nghttp2.h>

struct grpc_connection;
struct http2_exchange;

enum {
    CALL_POOL_MAX = 1024,
    OUTPUT_HIGH = 256 * 1024, /* the session pauses while the transport holds more bytes */
    CONNECTION_WINDOW = 1024 * 1024,
    STREAM_WINDOW = 65535,
    NARROW_WINDOW = 1024,
    /* The connection's window stays closed while paused streams hold more than this many stream windows. */
    HELD_WINDOWS_MAX = 256,
    /* A connection refuses new calls while more bytes than this are unsent, not counting large responses. For
     * comparison, the tonic client reaches 48 KiB with 512 puts at a time. */
    QUEUED_MAX = 64 * 1024 * 1024,
    LARGE_ANSWER = 1024 * 1024,
    /* Further large responses wait while a connection has more unsent bytes of large responses than this. For
     * comparison, four reads of 20 MB at a time reach 70 MB. */
    LARGE_QUEUED_MAX = 256 * 1024 * 1024,
    /* The connection stops reading if more calls than this were abandoned by the client but are still being
     * processed. etcd's Go client has up to 83 of them when it abandons 13,000 calls a second. grpc-go has no
     * such limit. */
    GIVEN_UP_MAX = 1000,
    HEADER_LIST_MAX = 16 * 1024 * 1024, /* header bytes of all calls on a connection together */
    HEADERS_MAX = 4096,
};

/* Only the loop's own thread writes these counters, so no atomic read-modify-write is needed. */
static inline void bump(metric_counter *counter, uint64_t n)
{
    atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) + n,
                          memory_order_relaxed);
}
static inline void bump_gauge(metric_gauge *gauge, int64_t n)
{
    atomic_store_explicit(gauge, atomic_load_explicit(gauge, memory_order_relaxed) + n, memory_order_relaxed);
}

struct method_slot {
    const struct grpc_method *method;
    uint32_t hash;
    uint32_t index;
};

struct grpc_server {
    struct loop *loop;
    struct grpc_server_config config;
    int64_t stream_limit_warned_at; /* when the server last logged that a connection is at its stream limit */
    struct method_slot *slots;      /* hash table with slot_mask + 1 slots, keyed by "/service/method" */
    uint32_t slot_mask;
    struct grpc_server_metrics *metrics;
    LIST_HEAD(, grpc_connection) connections;
    LIST_HEAD(, grpc_call) local_calls;
    SLIST_HEAD(, grpc_call) pool;
    size_t pool_size;
    size_t calls_out; /* calls in use, outside the pool */
    int64_t turn; /* loop_now() of the loop turn for which `bulky` counts the connections with much output */
    unsigned bulky;
    TAILQ_HEAD(, grpc_connection) backlogged; /* connections with unprocessed input, served round-robin */
    struct loop_deferred read_backlogs;
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *option;
    /* Shutdown. */
    bool closing;
    struct loop_timer drain;
    int64_t cut_at;
    struct loop_deferred closed;
    void (*done)(void *context);
    void *done_context;
};

/* Finds the method for a ":path" value; NULL if there is none. */
const struct grpc_method *server_find_method(const struct grpc_server *server, struct bytes path,
                                             size_t *index);
/* Writes the status text for a path that server_find_method does not know. */
void server_unknown_method(const struct grpc_server *server, struct bytes path, struct buf *text);
void server_connection_gone(struct grpc_server *server);
struct grpc_call *server_take_call(struct grpc_server *server);
void server_recycle_call(struct grpc_server *server, struct grpc_call *call);

/* ---- connection ---- */

/* Kinds of frames that cost the server more than the client. A token bucket limits each kind: `burst` frames
 * at once, refilled at `rate` per second. */
enum abuse {
    ABUSE_SETTINGS,
    ABUSE_PING,
    ABUSE_EMPTY_DATA,
    ABUSE_PRIORITY,
    ABUSE_EXTENSION,
    ABUSE_OUR_RESET,
    ABUSE_KINDS,
};

struct bucket {
    uint32_t used;
    int64_t since;
};

struct grpc_connection {
    struct grpc_server *server;
    struct transport *transport;
    nghttp2_session *session;
    struct http2_input input;
    struct chain backlog; /* input that waits for the connection's turn */
    TAILQ_ENTRY(grpc_connection) backlog_link;
    const struct http_router *router;
    LIST_ENTRY(grpc_connection) link;
    LIST_HEAD(, grpc_call) calls;
    LIST_HEAD(, http2_exchange) exchanges;
    LIST_HEAD(, grpc_call) given_up; /* calls without a stream that are still being processed */
    size_t given_up_count;
    size_t stream_count; /* calls and HTTP exchanges */
    /* header bytes of all streams; a few bytes of HPACK can expand to a lot of header data */
    size_t header_bytes;
    TAILQ_HEAD(work_list, grpc_call)
    work; /* calls that are writable again or have been resumed */
    struct loop_deferred flush;
    struct loop_timer greeting; /* set during config.greeting_delay */
    struct loop_timer keepalive;
    struct loop_timer
        goaway; /* limits the wait for the client: between the two GOAWAY frames, and after them */
    struct loop_timer full; /* runs while the client may open no further stream */
    int64_t opened_at, last_read;
    int64_t round_trip; /* ns until the client acknowledged our first SETTINGS; 0: not acknowledged yet */
    int64_t preface_deadline; /* deadline for the client's SETTINGS */
    int64_t ping_sent;        /* when we sent the keepalive ping that is unanswered; 0: no ping is pending */
    int64_t client_ping;      /* time of the last ping from the client; 0: none yet */
    int64_t ping_acknowledged_at; /* when we last acknowledged a ping from the client */
    struct loop_timer ping_ack;   /* set while the acknowledgement of a ping is being delayed */
    uint8_t ping_data[8];         /* the payload of that acknowledgement */
    unsigned ping_strikes;
    bool answered; /* we have sent HEADERS or DATA since the client's last ping */
    bool settings_sent, settings_received;
    bool announced, final_goaway; /* shutdown: the first and the second GOAWAY have been submitted */
    struct {
        int64_t since, delivered;
        int32_t last_stream; /* newest stream that grpc_server_await_downloads waits for; 0: none */
    } transfer;              /* at shutdown: the starting point for measuring the client's speed */
    bool closing;            /* ignores further input */
    bool output_full;        /* the peer does not read, so we stop reading too */
    bool input_stopped;
    bool is_narrow; /* new streams get only NARROW_WINDOW, because much input waits for memory */
    /* the windows were widened for a distant client that uploads much; is_narrow takes precedence */
    bool is_wide;
    struct {
        int64_t since; /* when the connection was opened, and later when the current round trip began */
        size_t bytes;  /* request bytes received since then */
    } upload;
    size_t early;          /* bytes received for calls that wait for memory */
    size_t held;           /* bytes received for paused calls */
    size_t owed;           /* part of `held` that has not been returned to the connection's window */
    size_t queued;         /* bytes that calls have not yet passed to the session */
    size_t queued_answers; /* part of `queued` that belongs to no endless stream */
    size_t queued_large;   /* part of `queued` that belongs to large responses */
    size_t reserved;       /* set aside for responses, see grpc_call_reserve_room */
    /* calls that wait for room to send a large response; linked by work_link */
    TAILQ_HEAD(, grpc_call) crowded_out;
    struct bucket buckets[ABUSE_KINDS];
};

void connection_flush_later(struct grpc_connection *connection);
void connection_close(struct grpc_connection *connection, struct error *error);
/* Sends GOAWAY with this code and debug data, then closes the connection. */
void connection_reject(struct grpc_connection *connection, uint32_t code, const char *debug);
void connection_shut_down(struct grpc_connection *connection);
/* For shutdown: refuses further calls, and closes the connection unless it still has a response to send that
 * the client can receive in time. */
void connection_dismiss(struct grpc_connection *connection);
/* Notes which calls have begun by now, and starts to measure how fast the client reads. */
void connection_mark_downloads(struct grpc_connection *connection);
/* Whether a call that began before connection_mark_downloads is still sending a large response that can
 * arrive in time. */
bool connection_has_download(struct grpc_connection *connection);
void connection_stream_gone(struct grpc_connection *connection);
/* connection_gave_up notes that a call's stream is gone while the call is still being processed.
 * connection_forget notes that the processing has ended. */
void connection_gave_up(struct grpc_connection *connection, struct grpc_call *call);
void connection_forget(struct grpc_call *call);
/* Return flow-control window to the client: that of the connection when data arrives, that of the stream when
 * the data has been consumed. */
void connection_received(struct grpc_connection *connection, size_t size);
void connection_consumed(struct grpc_connection *connection, int32_t stream_id, size_t size);
/* Paused calls no longer hold `size` bytes. */
void connection_released(struct grpc_connection *connection, size_t size);
/* Charges one frame of this kind. Returns false and closes the connection if the client has used up its
 * allowance. */
bool connection_allow(struct grpc_connection *connection, enum abuse kind);
void connection_reset_stream(struct grpc_connection *connection, int32_t stream_id, uint32_t code);
nghttp2_session_callbacks *connection_callbacks_new(void);
nghttp2_option *connection_option_new(void);
void connection_new(struct grpc_server *server, struct transport *transport, struct bytes first,
                    const struct http_router *router);

/* ---- call ---- */

/* The first member of calls and of HTTP exchanges. A stream's user data points to either of them. */
enum stream_kind {
    STREAM_CALL,
    STREAM_EXCHANGE,
};

enum encoding {
    ENCODING_IDENTITY,
    ENCODING_GZIP,
    ENCODING_UNKNOWN,
};

struct local_call {
    struct grpc_call *call;
    const struct grpc_local_handler *handler;
    void *context;
    struct transport *transport;
    const char *common_name;            /* in the call's arena; NULL: none */
    const char *peer, *connection_name; /* copies in the call's arena, for a call that has no transport */
    bool is_for_another;                /* made by grpc_local_call_for, on behalf of another call */
    bool stopped;
    bool finish_waits;
    struct loop_deferred resume;
    struct chain queue; /* undelivered messages, each preceded by its size */
};

struct grpc_call {
    enum stream_kind kind;
    struct grpc_server *server;
    struct grpc_connection *connection;  /* NULL: a local call, or the stream is gone */
    struct grpc_connection *given_up_on; /* connection whose stream closed before the call ended */
    struct local_call *local;
    const struct grpc_method *method;
    size_t method_index;
    void *context;
    struct grpc_caller *caller;
    int32_t stream_id;
    unsigned references;
    bool begun : 1;       /* counted in the method's metrics */
    bool accepted : 1;    /* the handler knows the call */
    bool finished : 1;    /* the status has been decided */
    bool closed : 1;      /* on_close has been called */
    bool half_closed : 1; /* the client will send no more */
    bool half_close_told : 1;
    bool message_seen : 1;
    bool marked : 1;
    bool paused : 1;
    bool delivering : 1;
    bool response_started : 1;
    bool data_deferred : 1; /* the session waits for nghttp2_session_resume_data */
    bool trailers_submitted : 1;
    bool high : 1; /* grpc_call_send has returned at least GRPC_SEND_HIGH */
    /* the call's share of connection->reserved; while crowded_out, the bytes that it waits for */
    size_t reserved;
    bool in_work : 1, work_writable : 1, work_resume : 1;
    bool is_large : 1; /* the output counts as a large response */
    bool crowded_out : 1;
    bool content_type_seen : 1, content_type_valid : 1, is_post : 1;
    bool regular_header_seen : 1;
    uint8_t pseudo_headers_seen; /* enum pseudo_header */
    enum encoding encoding;
    struct arena *arena;
    struct grpc_metadata *metadata;
    size_t metadata_count, metadata_capacity;
    size_t header_bytes, header_count;
    int64_t deadline, started;
    struct loop_timer timer;
    struct inflight *inflight; /* a reference; may be NULL */
    struct inflight_request memory;
    enum { INTAKE_OPEN, INTAKE_UNCLAIMED, INTAKE_WAITING, INTAKE_GRANTED } intake;
    struct buf early; /* request data received while the call waits for memory (intake is not INTAKE_OPEN) */
    struct grpc_frame_reader reader;
    struct buf kept;   /* the message buffer that grpc_call_keep_message took over from `reader` */
    struct buf held;   /* request data received while the call is paused */
    size_t unconsumed; /* bytes not yet returned to the flow-control window */
    struct chain output;
    uint8_t prefix[GRPC_PREFIX_SIZE]; /* storage for the prefix of the first response message */
    uint64_t messages_sent, bytes_sent, bytes_received;
    uint32_t request_hash;
    enum grpc_code code;
    struct bytes status_text;
    /* Copied from the request's headers into the arena. */
    struct bytes path, http_method, content_type, encoding_name, agent;
    struct bytes header_error; /* reason for rejecting the headers with HTTP 400 and code 13 */
    LIST_ENTRY(grpc_call) link;
    TAILQ_ENTRY(grpc_call) work_link;
    SLIST_ENTRY(grpc_call) pool_link;
};

/* Handles one request header. Returns false if it is malformed by RFC 9113, 8.2 and 8.3. Any :authority is accepted,
 * because etcdctl 3.4 sends a URL there. nghttp2 would refuse that, and its checks can only be disabled all together. */
bool request_header(struct grpc_call *call, struct bytes name, struct bytes value);
bool request_has_pseudo_headers(const struct grpc_call *call);
/* Checks the complete headers. Either answers with an error or starts the call. */
void request_headers_done(struct grpc_call *call);

/* Runs the interceptor, then on_open. */
void call_begin(struct grpc_call *call);
void call_data(struct grpc_call *call, struct bytes data);
void call_half_closed(struct grpc_call *call);
/* The stream or the local caller is gone. This is the last event of a call. */
void call_stream_closed(struct grpc_call *call);
/* Tells the handler that nobody waits for the response any more. */
void call_cancel(struct grpc_call *call, enum grpc_code code, struct bytes text);
/* Answers with trailers only and this HTTP status, without calling a handler. */
void call_refuse(struct grpc_call *call, int http_status, enum grpc_code code, struct bytes text);
/* Delivers one complete message. */
void call_message(struct grpc_call *call, struct bytes message, bool compressed);
void call_work_later(struct grpc_call *call);
void call_do_work(struct grpc_call *call);
/* Delivers the messages held during a pause. */
void call_resume(struct grpc_call *call);
void call_arm_deadline(struct grpc_call *call);
ssize_t call_data_read(nghttp2_session *session, int32_t stream_id, uint8_t *buffer, size_t length,
                       uint32_t *flags, nghttp2_data_source *source, void *user_data);
/* Moves `length` bytes of the response to the transport. */
void call_data_sent(struct grpc_call *call, size_t length);

/* ---- grpc_memory.c ---- */
void call_memory_begin(struct grpc_call *call);
/* Buffers request data that arrives before the call has been granted memory (intake is not INTAKE_OPEN).
 * Returns false, and buffers nothing, if this is the call's first data and memory is granted at once. */
bool call_holds_back(struct grpc_call *call, struct bytes data);
/* Starts reading the request, beginning with the data that call_holds_back has buffered. */
void call_open_intake(struct grpc_call *call);
/* Account for the memory of a message of this size: a request that was delivered, or a response that is being
 * sent. */
void call_memory_received(struct grpc_call *call, size_t size);
void call_memory_send(struct grpc_call *call, size_t size);
void call_memory_closed(struct grpc_call *call);
/* The window of each stream, unless the connection is narrow. */
uint32_t connection_stream_window(const struct grpc_connection *connection);
/* Widens a stream's flow-control window to this size. */
void connection_open_window(struct grpc_connection *connection, int32_t stream_id, size_t size);
/* Counts received request bytes, and widens the flow-control windows if they limit a distant client's
 * upload. */
void connection_measure_upload(struct grpc_connection *connection, size_t received);
void connection_settings_acknowledged(struct grpc_connection *connection);

/* ---- local calls ---- */
void local_send(struct grpc_call *call, const struct grpc_part *parts, size_t count, size_t size);
void local_finish(struct grpc_call *call);
/* Continues with messages that arrived while the handler was paused. */
void local_resume(struct grpc_call *call);

/* Serves a plain HTTP request over HTTP/2: replaces the call with an exchange that takes over its headers. */
void http2_exchange_begin(struct grpc_call *call);
/* The response was sent completely, but the client has not finished its request. */
void http2_exchange_answered(struct http2_exchange *exchange);
void http2_exchange_data(struct http2_exchange *exchange, struct bytes data);
void http2_exchange_half_closed(struct http2_exchange *exchange);
void http2_exchange_closed(struct http2_exchange *exchange);
void http2_exchange_data_sent(struct http2_exchange *exchange, size_t length);
void http2_exchange_do_work(struct grpc_connection *connection);
void http2_exchange_open_windows(struct grpc_connection *connection, size_t size);

#endif
