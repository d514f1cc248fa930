#include "server/services/turn_away.h"

#include "base/crc32c.h"
#include "base/duration.h"
#include "server/services/refusal_pace.h"
#include "server/services/service.h"

#include <pthread.h>
#include <stdlib.h>

/* Only connections at least this old are drained. A client with one endpoint reconnects at once, and should
 * not need a new handshake for each call. */
#define CONNECTION_AGE_MIN (5 * SECOND)

#define GREETING_DELAY (200 * MILLISECOND)
#define RETURN_TIME    (2 * SECOND) /* within which a client that was sent back has connected again */

/* A client with other endpoints may bring the same watch here many times: in a burst, or now and then. Only one without
 * them does so steadily. Go's client makes this many attempts in its first second. */
enum { WATCH_ATTEMPTS = 24 };
#define WATCH_ATTEMPTS_TIME SECOND
#define WATCH_BREAK         (400 * MILLISECOND)

enum { ROWS = 1024 };

/* The latest streams that were sent back. All I/O loops share them, because a new connection may go to any. */
static struct {
    pthread_mutex_t lock;
    struct sent_stream {
        uint32_t kind;
        int64_t deadline, sent_at;
    } rows[ROWS];
    size_t count;
    _Atomic int64_t returns_until;
} sent_back = {.lock = PTHREAD_MUTEX_INITIALIZER};

static bool is_from_go(const struct grpc_call *call)
{
    return !grpc_call_is_for_another(call) && bytes_contains(grpc_call_agent(call), "grpc-go/");
}

/* ---- server streams ---- */

static bool is_repeated_only_by_grpc(const struct grpc_call *call)
{
    return is_from_go(call) && grpc_call_method(call)->kind == GRPC_SERVER_STREAM &&
           service_method_of(call)->id != API_METHOD_SNAPSHOT;
}

static struct sent_stream describe(const struct grpc_call *call)
{
    return (struct sent_stream){refusal_kind(call, GRPC_UNAVAILABLE), grpc_call_deadline(call),
                                clock_monotonic()};
}

static bool send_back(struct grpc_call *call)
{
    struct sent_stream stream = describe(call);
    if (!grpc_call_send_back(call, GRPC_UNAVAILABLE, bytes_from_string(api_error_text(API_ERROR_UNFIT))))
        return false;

    pthread_mutex_lock(&sent_back.lock);
    sent_back.rows[sent_back.count++ % ROWS] = stream;
    sent_back.returns_until = stream.sent_at + RETURN_TIME;
    pthread_mutex_unlock(&sent_back.lock);
    return true;
}

/* A repetition has waited for the greeting, and still has the old deadline. Another call with the same request and
 * timeout has a deadline that is later by the time between the two. Delays on the way blur both, so the nearer counts. */
static bool repeats(struct sent_stream later, struct sent_stream earlier)
{
    int64_t away = later.sent_at - earlier.sent_at;
    bool has_waited = away >= GREETING_DELAY / 2 && away < RETURN_TIME;
    bool has_old_deadline = llabs(later.deadline - earlier.deadline) < away / 2;
    return later.kind == earlier.kind && has_waited && has_old_deadline;
}

bool turn_away_stream_is_back(const struct grpc_call *call)
{
    if (!is_repeated_only_by_grpc(call) || grpc_call_deadline(call) == INT64_MAX) return false;
    struct sent_stream stream = describe(call);
    size_t i = 0;

    pthread_mutex_lock(&sent_back.lock);
    while (i < ROWS && !repeats(stream, sent_back.rows[i])) i++;
    pthread_mutex_unlock(&sent_back.lock);
    return i < ROWS;
}

int64_t turn_away_greeting_delay(void)
{
    return clock_monotonic() < sent_back.returns_until ? GREETING_DELAY : 0;
}

/* ---- watches ---- */

/* Counts an attempt to create a watch. Returns whether its connection can have no other endpoint. */
static bool watch_keeps_coming(const struct grpc_call *call)
{
    static const char key;
    struct attempts {
        uint32_t kind, count;
        int64_t first_at, last_at;
    } *rows = loop_local(grpc_call_loop(call), &key, ROWS * sizeof(*rows));
    const char *peer = grpc_call_peer(call);
    uint32_t kind = crc32c(grpc_call_request_hash(call), peer, strlen(peer));
    struct attempts *row = &rows[kind % ROWS];
    int64_t now = clock_monotonic();

    if (now - row->last_at >= WATCH_BREAK) *row = (struct attempts){.kind = kind, .first_at = now};
    if (row->kind != kind) return false; /* it gets the row once the other watch has come to rest */
    row->last_at = now;
    return ++row->count >= WATCH_ATTEMPTS && now - row->first_at >= WATCH_ATTEMPTS_TIME;
}

bool turn_away_watch_may_move(const struct grpc_call *call)
{
    return is_from_go(call) && !watch_keeps_coming(call);
}

/* ---- all calls ---- */

/* Returns an error text that makes the client retry elsewhere. etcd's Go client repeats a range, a snapshot or a watch
 * at its next endpoint after any Unavailable. It repeats most other calls only after "there is no connection
 * available", which tells it that nobody has seen the request (isSafeRetryMutableRPC in clientv3). */
static const char *text_for(const struct grpc_call *call)
{
    bool is_repeated =
        grpc_call_method(call)->kind != GRPC_UNARY || service_method_of(call)->id == API_METHOD_RANGE;
    return is_from_go(call) && !is_repeated ? "there is no connection available"
                                            : api_error_text(API_ERROR_UNFIT);
}

void turn_away(struct grpc_call *call)
{
    if (!grpc_call_is_live(call)) return;
    if (is_repeated_only_by_grpc(call) && send_back(call)) {
        accounting_note_drain(call);
        return;
    }
    /* Ask the client to reconnect: behind a load balancer, only a new connection can reach another member. */
    if (grpc_call_drain_connection(call, CONNECTION_AGE_MIN)) accounting_note_drain(call);
    grpc_call_finish(call, api_error_code(API_ERROR_UNFIT), bytes_from_string(text_for(call)));
}
