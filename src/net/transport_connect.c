/* Connects to a host: resolves its name, then tries its addresses.
 *
 * An address may never answer, because its host is down or a firewall drops packets. If an attempt neither
 * succeeds nor fails within 300 ms, the next address is therefore tried in parallel, alternating between IPv6
 * and IPv4. The first connection wins (RFC 8305). Go's net.Dial also races the two families but divides the
 * timeout among the addresses of one family, which can take longer than the caller can wait.
 */
#include "base/container.h"
#include "base/duration.h"
#include "base/memory.h"
#include "net/address.h"
#include "net/lookup.h"
#include "net/transport.h"

#include <assert.h>
#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

#define HEAD_START (300 * MILLISECOND)

enum { ADDRESSES_MAX = 16 };

struct target {
    struct sockaddr_storage address;
    socklen_t size;
};

/* An attempt to connect to one address. */
struct attempt {
    struct transport_connect *connect;
    struct target target;
    uv_poll_t poll;
    int descriptor; /* -1: none */
    bool polling, closing;
};

struct transport_connect {
    struct loop *loop;
    void (*done)(void *context, struct transport *transport, struct error *error);
    void *context;
    char *host;
    struct attempt attempts[ADDRESSES_MAX];
    size_t attempt_count, next;
    struct target local;   /* source address; size 0: chosen by the system */
    struct error *error;   /* the first failure, which is reported, as in Go */
    struct lookup *lookup; /* NULL: not resolving */
    int connected;         /* descriptor of the successful attempt; -1: none yet */
    bool canceled;         /* canceled or timed out: `done` must not be called (again) */
    struct loop_timer timeout, head_start;
    struct loop_deferred later;
};

/* ---- results ---- */

static bool is_busy(const struct transport_connect *connect)
{
    bool busy = connect->lookup != NULL;
    for (size_t i = 0; i < connect->attempt_count; i++)
        busy = busy || connect->attempts[i].polling || connect->attempts[i].closing;
    return busy;
}

static void connect_free(struct transport_connect *connect)
{
    assert(!is_busy(connect));
    loop_timer_clear(connect->loop, &connect->timeout);
    loop_timer_clear(connect->loop, &connect->head_start);
    loop_defer_cancel(connect->loop, &connect->later);
    if (connect->connected >= 0) close(connect->connected);
    error_free(connect->error);
    free(connect->host);
    free(connect);
}

static void report(struct transport_connect *connect)
{
    struct transport *transport = NULL;
    struct error *error = NULL;
    if (connect->canceled) {
        connect_free(connect);
        return;
    }
    if (connect->connected >= 0) {
        transport = transport_stream_new(connect->loop, connect->connected);
        connect->connected = -1;
    } else {
        error = connect->error;
        connect->error = NULL;
    }
    void (*done)(void *context, struct transport *transport, struct error *error) = connect->done;
    void *context = connect->context;
    connect_free(connect);
    done(context, transport, error);
}

/* ---- one address ---- */

static void try_next(struct transport_connect *connect);

static void note_failure(const struct attempt *attempt, enum error_kind kind, const char *reason)
{
    const struct target *target = &attempt->target;
    if (attempt->connect->error != NULL) return;
    char *text = address_text(&target->address, target->size);
    attempt->connect->error = error_new(kind, "dial %s %s: %s",
                                        target->address.ss_family == AF_UNIX ? "unix" : "tcp", text, reason);
    free(text);
}

static enum error_kind kind_of_failure(int system)
{
    switch (system) {
    case ECONNREFUSED:
    case ENOENT: /* a missing Unix socket */
        return ERROR_REFUSED;
    case ECONNRESET: /* the host did answer, and a moment later this would have been the error of a read */
        return ERROR_UNAVAILABLE;
    default:
        return ERROR_UNREACHABLE;
    }
}

static void note_system_failure(const struct attempt *attempt, int system)
{
    char text[128], reason[160];
    snprintf(reason, sizeof(reason), "connect: %s", address_error_text(system, text, sizeof(text)));
    note_failure(attempt, kind_of_failure(system), reason);
}

static void on_poll_closed(uv_handle_t *handle)
{
    struct attempt *attempt = handle->data;
    struct transport_connect *connect = attempt->connect;
    attempt->closing = false;
    if (attempt->descriptor >= 0) close(attempt->descriptor);
    attempt->descriptor = -1;
    if (!connect->canceled && connect->connected < 0)
        try_next(connect);
    else if (!is_busy(connect))
        report(connect);
}

static void leave(struct attempt *attempt)
{
    assert(attempt->polling);
    attempt->polling = false;
    attempt->closing = true;
    uv_close((uv_handle_t *)&attempt->poll, on_poll_closed);
}

static void leave_all(struct transport_connect *connect)
{
    loop_timer_clear(connect->loop, &connect->head_start);
    for (size_t i = 0; i < connect->attempt_count; i++)
        if (connect->attempts[i].polling) leave(&connect->attempts[i]);
}

static void use(struct attempt *attempt)
{
    attempt->connect->connected = attempt->descriptor;
    attempt->descriptor = -1;
    leave_all(attempt->connect);
}

static void on_connected(uv_poll_t *poll, int status, int events)
{
    (void)events;
    struct attempt *attempt = poll->data;
    int system = 0;
    socklen_t size = sizeof(system);
    (void)!getsockopt(attempt->descriptor, SOL_SOCKET, SO_ERROR, &system, &size);
    if (system == 0 && status < 0) system = -status; /* libuv reports every failure as EBADF */
    if (system != 0) {
        note_system_failure(attempt, system);
        leave(attempt);
        return;
    }
    use(attempt);
}

static int start_connecting(int descriptor, const struct target *target)
{
    return connect(descriptor, (const struct sockaddr *)&target->address, target->size);
}

static bool try_address(struct attempt *attempt)
{
    const struct target *target = &attempt->target, *local = &attempt->connect->local;
    attempt->descriptor = socket(target->address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (attempt->descriptor < 0) {
        note_system_failure(attempt, errno);
        return false;
    }
    bool is_bound = local->size == 0 || local->address.ss_family != target->address.ss_family ||
                    bind(attempt->descriptor, (const struct sockaddr *)&local->address, local->size) == 0;
    if (!is_bound || (start_connecting(attempt->descriptor, target) != 0 && errno != EINPROGRESS)) {
        note_system_failure(attempt, errno);
        close(attempt->descriptor);
        attempt->descriptor = -1;
        return false;
    }
    int status = uv_poll_init(loop_uv(attempt->connect->loop), &attempt->poll, attempt->descriptor);
    assert(status == 0);
    attempt->poll.data = attempt;
    attempt->polling = true;
    status = uv_poll_start(&attempt->poll, UV_WRITABLE, on_connected);
    assert(status == 0);
    return true;
}

/* ---- all addresses ---- */

/* Starts the next attempt. Earlier attempts continue and may still succeed. */
static void try_next(struct transport_connect *connect)
{
    bool begun = false;
    while (!begun && connect->next < connect->attempt_count)
        begun = try_address(&connect->attempts[connect->next++]);
    if (connect->next < connect->attempt_count)
        loop_timer_set(connect->loop, &connect->head_start, clock_monotonic() + HEAD_START);
    else if (!is_busy(connect))
        report(connect);
}

static void on_head_start_over(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    try_next(CONTAINER(timer, struct transport_connect, head_start));
}

static void add_address(struct transport_connect *connect, const struct addrinfo *found)
{
    struct target *target = &connect->attempts[connect->attempt_count++].target;
    memcpy(&target->address, found->ai_addr, found->ai_addrlen);
    target->size = found->ai_addrlen;
}

/* Returns the next address of this family, or of any other if `same` is false. */
static const struct addrinfo *next_of(const struct addrinfo *found, int family, bool same)
{
    while (found != NULL && (found->ai_family == family) != same) found = found->ai_next;
    return found;
}

/* Takes the addresses in the system's order, but alternates between the families. */
static void take_addresses(struct transport_connect *connect, const struct addrinfo *found)
{
    int family = found == NULL ? AF_UNSPEC : found->ai_family;
    const struct addrinfo *heads[] = {next_of(found, family, true), next_of(found, family, false)};
    for (size_t turn = 0; heads[0] != NULL || heads[1] != NULL; turn++) {
        const struct addrinfo **head = &heads[turn % 2];
        if (*head == NULL) continue;
        if (connect->attempt_count == ADDRESSES_MAX) return;
        add_address(connect, *head);
        *head = next_of((*head)->ai_next, family, turn % 2 == 0);
    }
}

/* A lookup_function for a valid "host:port". */
static void resolve(const char *address, struct lookup_answer *answer)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    char *host = NULL, *port = NULL;
    error_free(address_split(address, &host, &port));
    answer->status = lookup_host(host, port, &hints, &answer->addresses);
    free(host);
    free(port);
}

static const char *lookup_error_text(int status)
{
    if (status == EAI_NONAME || status == EAI_NODATA) return "no such host";
    return status == EAI_AGAIN ? "temporary failure" : gai_strerror(status);
}

static void on_resolved(void *context, const struct lookup_answer *answer)
{
    struct transport_connect *connect = context;
    connect->lookup = NULL;
    if (answer->status != 0) {
        connect->error = error_new(ERROR_UNREACHABLE, "dial tcp: lookup %s: %s", connect->host,
                                   lookup_error_text(answer->status));
    }
    take_addresses(connect, answer->addresses);
    try_next(connect);
}

static void on_later(struct loop *loop, struct loop_deferred *deferred)
{
    (void)loop;
    try_next(CONTAINER(deferred, struct transport_connect, later));
}

/* Cancels all attempts. The object is freed once they have ended. */
static void abandon(struct transport_connect *connect)
{
    connect->canceled = true;
    loop_timer_clear(connect->loop, &connect->timeout);
    lookup_cancel(connect->lookup);
    connect->lookup = NULL;
    leave_all(connect);
    if (!is_busy(connect)) connect_free(connect);
}

static void on_timeout(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    struct transport_connect *connect = CONTAINER(timer, struct transport_connect, timeout);
    for (size_t i = 0; i < connect->attempt_count; i++)
        if (connect->attempts[i].polling)
            note_failure(&connect->attempts[i], ERROR_UNREACHABLE, "i/o timeout");
    if (connect->error == NULL)
        connect->error = error_new(ERROR_UNREACHABLE, "dial tcp: lookup %s: i/o timeout", connect->host);
    struct error *error = connect->error;
    connect->error = NULL;
    void (*done)(void *context, struct transport *transport, struct error *error) = connect->done;
    void *context = connect->context;
    abandon(connect);
    done(context, NULL, error);
}

struct transport_connect *transport_connect(struct loop *loop, const char *address, int64_t timeout,
                                            void (*done)(void *context, struct transport *transport,
                                                         struct error *error),
                                            void *context)
{
    struct transport_connect *connect = mem_zalloc(1, sizeof(*connect));
    connect->loop = loop;
    connect->done = done;
    connect->context = context;
    connect->connected = -1;
    connect->timeout.run = on_timeout;
    connect->head_start.run = on_head_start_over;
    connect->later.run = on_later;
    for (size_t i = 0; i < ADDRESSES_MAX; i++)
        connect->attempts[i] = (struct attempt){.connect = connect, .descriptor = -1};
    if (timeout > 0) loop_timer_set(loop, &connect->timeout, clock_monotonic() + timeout);
    const char *path = address_unix_path(address);
    char *port = NULL;
    struct target *first = &connect->attempts[0].target;
    if (path != NULL) {
        connect->host = mem_strdup(path);
        connect->error = address_unix(path, &first->address, &first->size);
        connect->attempt_count = connect->error == NULL ? 1 : 0;
        loop_defer(loop, &connect->later);
    } else if ((connect->error = address_split(address, &connect->host, &port)) != NULL) {
        connect->error = error_wrap(connect->error, "dial tcp");
        loop_defer(loop, &connect->later);
    } else if (address_numeric(connect->host[0] == 0 ? "127.0.0.1" : connect->host, port, &first->address,
                               &first->size)) {
        connect->attempt_count = 1;
        loop_defer(loop, &connect->later);
    } else {
        connect->lookup = lookup_start(loop, resolve, address, on_resolved, connect);
    }
    free(port);
    return connect;
}

void transport_connect_from(struct transport_connect *connect, const char *local_address)
{
    if (!address_numeric(local_address, "0", &connect->local.address, &connect->local.size))
        connect->local.size = 0;
}

void transport_connect_cancel(struct transport_connect *connect)
{
    abandon(connect);
}
