#include "net/listener.h"

#include "base/container.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/path_call.h"
#include "base/permission.h"
#include "net/address.h"

#include <assert.h>
#include <errno.h>
#include <libgen.h>
#include <linux/sock_diag.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <unistd.h>

/* Limits the new connections that each loop gets in one turn. Setting one up costs as much as dozens of
 * requests, and those that are accepted together take each step of it in the same turn. */
enum { ACCEPTS_PER_TURN = 8 };
/* Connections that have given way hold their descriptors until their loops have closed them. */
enum { EVICTIONS_MAX = 8 };
/* How long to stop accepting while so many are not closed yet, and after the process has run out of descriptors. */
#define EVICTION_PAUSE   MILLISECOND
#define ACCEPT_PAUSE     (50 * MILLISECOND)
#define WARNING_INTERVAL (5 * SECOND)

struct listener {
    struct loop *loop;
    struct loop **loops;
    size_t loop_count, next;
    struct connection_slots *slots;
    bool is_for_peers;
    void (*on_accept)(void *context, size_t index, struct transport *transport);
    void *context;
    const struct logger *logger;
    int descriptor;
    uint32_t drops; /* as the kernel last counted them */
    char *address;
    char *unix_path; /* removed on close */
    uv_poll_t poll;
    int backlog;
    bool polling, refusing, closing, poll_closed;
    struct loop_timer pause;
    size_t travelling; /* accepted sockets that have not reached their loops; listener's loop only */
    size_t evictions;  /* that are under way */
    int64_t warns_at;  /* no eviction is logged before this time */
};

/* Carries a socket to its loop, and then returns to report its arrival. */
struct arrival {
    struct loop_task task;
    struct listener *listener;
    int descriptor;
    size_t index;
    struct connection_slot *slot;
};

/* Closes a connection on its loop, and then returns. */
struct eviction {
    struct loop_task task;
    struct listener *listener;
    struct connection_slot *slot;
    bool is_logged;
};

static void free_when_done(struct listener *listener)
{
    if (!listener->poll_closed || listener->travelling > 0 || listener->evictions > 0) return;
    connection_slots_unref(listener->slots);
    free(listener->address);
    free(listener->unix_path);
    free(listener->loops);
    free(listener);
}

static void on_arrived(struct loop *loop, struct loop_task *task)
{
    (void)loop;
    struct arrival *arrival = (struct arrival *)task;
    struct listener *listener = arrival->listener;
    free(arrival);
    listener->travelling--;
    if (listener->closing) free_when_done(listener);
}

static void on_arrival(struct loop *loop, struct loop_task *task)
{
    struct arrival *arrival = (struct arrival *)task;
    struct listener *listener = arrival->listener;
    struct transport *transport = transport_stream_new(loop, arrival->descriptor);
    connection_slot_attach(arrival->slot, transport);
    listener->on_accept(listener->context, arrival->index, transport);
    arrival->task.run = on_arrived;
    loop_post(listener->loop, &arrival->task);
}

static void on_evicted(struct loop *loop, struct loop_task *task)
{
    (void)loop;
    struct eviction *eviction = CONTAINER(task, struct eviction, task);
    struct listener *listener = eviction->listener;
    free(eviction);
    listener->evictions--;
    if (listener->closing) free_when_done(listener);
}

static void on_eviction(struct loop *loop, struct loop_task *task)
{
    (void)loop;
    struct eviction *eviction = CONTAINER(task, struct eviction, task);
    const struct transport *transport = connection_slot_transport(eviction->slot);
    if (eviction->is_logged && transport != NULL)
        log_warn(eviction->listener->logger,
                 "too many connections; closing some of the host that has the most",
                 LOG_STRING("remote-addr", transport_peer_address(transport)),
                 LOG_STRING("address", transport_local_address(transport)));
    connection_slot_evict(eviction->slot);

    task->run = on_evicted;
    loop_post(eviction->listener->loop, task);
}

static void evict(struct listener *listener, struct connection_slot *slot)
{
    int64_t now = loop_now(listener->loop);
    struct eviction *eviction = mem_alloc(sizeof(*eviction));
    *eviction = (struct eviction){.task.run = on_eviction,
                                  .listener = listener,
                                  .slot = slot,
                                  .is_logged = now >= listener->warns_at};
    if (eviction->is_logged) listener->warns_at = now + WARNING_INTERVAL;
    listener->evictions++;
    loop_post(connection_slot_loop(slot), &eviction->task);
}

static void hand_over(struct listener *listener, const struct connection_slot_request *request)
{
    struct connection_slot *evicted;
    struct arrival *arrival = mem_zalloc(1, sizeof(*arrival));
    arrival->task.run = on_arrival;
    arrival->listener = listener;
    arrival->descriptor = request->descriptor;
    arrival->index = listener->next;
    arrival->slot = connection_slots_acquire(listener->slots, request, &evicted);
    if (evicted != NULL) evict(listener, evicted);

    listener->next = (listener->next + 1) % listener->loop_count;
    listener->travelling++;
    loop_post(request->loop, &arrival->task);
}

static void on_acceptable(uv_poll_t *poll, int status, int events);

static void pause_accepting(struct listener *listener, int64_t duration)
{
    if (listener->polling) uv_poll_stop(&listener->poll);
    loop_timer_set(listener->loop, &listener->pause, clock_monotonic() + duration);
}

static void on_pause_over(struct loop *loop, struct loop_timer *timer)
{
    struct listener *listener = CONTAINER(timer, struct listener, pause);
    char text[128];
    (void)loop;
    if (listen(listener->descriptor, listener->backlog) !=
        0) { /* another process took the port while it was refusing */
        log_warn(listener->logger, "failed to accept a connection", LOG_STRING("address", listener->address),
                 LOG_STRING("error", address_error_text(errno, text, sizeof(text))));
        pause_accepting(listener, WARNING_INTERVAL);
    } else if (listener->polling) {
        uv_poll_start(&listener->poll, UV_READABLE, on_acceptable);
    }
}

void listener_refuse(struct listener *listener, bool refuses)
{
    if (listener->unix_path != NULL || listener->refusing == refuses) return;
    listener->refusing = refuses;
    pause_accepting(listener, 0);
    if (!refuses) return;
    loop_timer_clear(listener->loop, &listener->pause);
    shutdown(listener->descriptor, SHUT_RD);
}

static bool is_transient(int system)
{
    return system == EINTR || system == ECONNABORTED || system == EPROTO || system == ENETDOWN ||
           system == EHOSTUNREACH || system == ENETUNREACH;
}

static void on_acceptable(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    struct listener *listener = poll->data;
    for (size_t i = 0; i < ACCEPTS_PER_TURN * listener->loop_count; i++) {
        if (listener->evictions == EVICTIONS_MAX) {
            pause_accepting(listener, EVICTION_PAUSE);
            return;
        }

        struct connection_slot_request request = {.is_peer = listener->is_for_peers,
                                                  .loop = listener->loops[listener->next]};
        socklen_t size = sizeof(request.address);
        request.descriptor = accept4(listener->descriptor, (struct sockaddr *)&request.address, &size,
                                     SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (request.descriptor >= 0) {
            hand_over(listener, &request);
        } else if (errno == EAGAIN || errno == EWOULDBLOCK) {
            return;
        } else if (!is_transient(errno)) {
            char text[128];
            log_warn(listener->logger, "failed to accept a connection",
                     LOG_STRING("address", listener->address),
                     LOG_STRING("error", address_error_text(errno, text, sizeof(text))));
            pause_accepting(listener, ACCEPT_PAUSE);
            return;
        }
    }
}

static struct error *bind_failed(const char *network, const char *address, const char *call, int system)
{
    char text[128];
    struct error *error = error_new(ERROR_OTHER, "listen %s %s: %s: %s", network, address, call,
                                    address_error_text(system, text, sizeof(text)));
    error->system = system;
    return error;
}

static struct error *bind_address(struct listener *listener, const struct listener_config *config,
                                  const struct sockaddr_storage *address, socklen_t size, bool dual_stack)
{
    const char *network = address->ss_family == AF_UNIX ? "unix" : "tcp";
    const char *name = address->ss_family == AF_UNIX ? address_unix_path(config->address) : config->address;
    int on = 1, only_v6 = dual_stack ? 0 : 1;
    listener->descriptor = socket(address->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (listener->descriptor < 0) return bind_failed(network, name, "socket", errno);
    if (address->ss_family != AF_UNIX) {
        (void)!setsockopt(listener->descriptor, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
        if (config->reuse_port)
            (void)!setsockopt(listener->descriptor, SOL_SOCKET, SO_REUSEPORT, &on, sizeof(on));
    }
    if (address->ss_family == AF_INET6) {
        (void)!setsockopt(listener->descriptor, IPPROTO_IPV6, IPV6_V6ONLY, &only_v6, sizeof(only_v6));
    }
    int system = 0;
    const char *call = "bind";
    if (bind(listener->descriptor, (const struct sockaddr *)address, size) != 0) {
        system = errno;
    } else if (listener->backlog > 0 && listen(listener->descriptor, listener->backlog) != 0) {
        system = errno;
        call = "listen";
    }
    if (system == 0) return NULL;
    close(listener->descriptor);
    listener->descriptor = -1;
    struct error *error = bind_failed(network, name, call, system);
    return address->ss_family == AF_UNIX ? permission_explain(error, name, PERMISSION_RENAME) : error;
}

/* Blocks on DNS. That is acceptable because listening starts before anything is served. */
static struct error *look_up(const char *host, const char *port, struct sockaddr_storage *address,
                             socklen_t *size)
{
    if (address_numeric(host, port, address, size)) return NULL;
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE}, *found = NULL;
    /* Like Go, prefer the IPv4 address of a name that has both. */
    hints.ai_family = AF_INET;
    int status = getaddrinfo(host, port, &hints, &found);
    if (status != 0) {
        hints.ai_family = AF_UNSPEC;
        status = getaddrinfo(host, port, &hints, &found);
    }
    if (status != 0) {
        return error_new(ERROR_NOT_FOUND, "listen tcp: lookup %s: %s", host,
                         status == EAI_NONAME ? "no such host" : gai_strerror(status));
    }
    memcpy(address, found->ai_addr, found->ai_addrlen);
    *size = found->ai_addrlen;
    freeaddrinfo(found);
    return NULL;
}

static struct error *bind_tcp(struct listener *listener, const struct listener_config *config)
{
    char *host = NULL, *port = NULL;
    TRY(address_split(config->address, &host, &port));
    struct sockaddr_storage address;
    socklen_t size;
    struct error *error = NULL;
    bool any = host[0] == 0 || strcmp(host, "0.0.0.0") == 0;
    bool bound = false;
    if (any && address_numeric("::", port, &address, &size)) {
        error = bind_address(listener, config, &address, size, true);
        /* Fall back to the IPv4 wildcard if the kernel has no IPv6. */
        bound = error == NULL || error->system == EADDRINUSE || error->system == EACCES;
    }
    if (!bound) {
        error_free(error);
        error = look_up(any ? "0.0.0.0" : host, port, &address, &size);
        bool v6_any = strcmp(host, "::") == 0;
        if (error == NULL) error = bind_address(listener, config, &address, size, v6_any);
    }
    free(host);
    free(port);
    return error;
}

static struct error *bind_unix(struct listener *listener, const struct listener_config *config,
                               const char *path)
{
    struct sockaddr_storage address;
    socklen_t size;
    TRY(address_unix(path, &address, &size));
    if (unlink(path) != 0 && errno != ENOENT) return bind_failed("unix", path, "unlink", errno);
    TRY(bind_address(listener, config, &address, size, false));
    listener->unix_path = mem_strdup(path);
    return NULL;
}

struct error *listener_try(const char *address)
{
    const char *path = address_unix_path(address);
    if (path == NULL) { /* without a backlog it never listens, so it is in nobody's way */
        struct listener listener = {0};
        TRY(bind_tcp(&listener, &(const struct listener_config){.address = address}));
        close(listener.descriptor);
        return NULL;
    }

    TRY(address_unix(path, &(struct sockaddr_storage){0}, &(socklen_t){0}));
    char *copy = mem_strdup(path);
    int failure = access(dirname(copy), W_OK | X_OK) == 0 ? 0 : errno;
    free(copy);
    return failure == 0 ? NULL : bind_failed("unix", path, "bind", failure);
}

struct error *listener_new(struct loop *loop, const struct listener_config *config, struct listener **out)
{
    assert(config->loop_count > 0 && config->on_accept != NULL);
    struct listener *listener = mem_zalloc(1, sizeof(*listener));
    listener->loop = loop;
    listener->backlog = config->backlog > 0 ? config->backlog : SOMAXCONN;
    const char *path = address_unix_path(config->address);
    struct error *error = path != NULL ? bind_unix(listener, config, path) : bind_tcp(listener, config);
    if (error != NULL) {
        free(listener);
        return error;
    }
    struct sockaddr_storage bound = {0};
    socklen_t size = sizeof(bound);
    (void)!getsockname(listener->descriptor, (struct sockaddr *)&bound, &size);
    listener->address = address_text(&bound, size);
    listener->loops = mem_dup(config->loops, config->loop_count * sizeof(struct loop *));
    listener->loop_count = config->loop_count;
    listener->is_for_peers = config->is_for_peers;
    listener->on_accept = config->on_accept;
    listener->context = config->context;
    listener->logger = config->logger == NULL ? &log_discard : config->logger;
    listener->pause.run = on_pause_over;
    size_t own_limit = config->connection_limit == 0 ? SIZE_MAX : config->connection_limit;
    listener->slots = config->slots != NULL ? connection_slots_ref(config->slots)
                                            : connection_slots_new(own_limit, SIZE_MAX);
    *out = listener;
    return NULL;
}

void listener_start(struct listener *listener)
{
    assert(!listener->polling && !listener->closing);
    int status = uv_poll_init(loop_uv(listener->loop), &listener->poll, listener->descriptor);
    assert(status == 0);
    listener->poll.data = listener;
    listener->polling = true;
    if (!listener->refusing) uv_poll_start(&listener->poll, UV_READABLE, on_acceptable);
}

static void on_poll_closed(uv_handle_t *handle)
{
    struct listener *listener = handle->data;
    listener->poll_closed = true;
    free_when_done(listener);
}

void listener_close(struct listener *listener)
{
    assert(!listener->closing);
    listener->closing = true;
    loop_timer_clear(listener->loop, &listener->pause);
    if (listener->polling) uv_close((uv_handle_t *)&listener->poll, on_poll_closed);
    close(listener->descriptor);
    if (listener->unix_path != NULL) path_unlink(listener->unix_path);
    if (!listener->polling) {
        listener->poll_closed = true;
        free_when_done(listener);
    }
}

const char *listener_address(const struct listener *listener)
{
    return listener->address;
}

uint32_t listener_take_drops(struct listener *listener)
{
    uint32_t counters[SK_MEMINFO_VARS] = {0}, before = listener->drops;
    socklen_t size = sizeof(counters);
    if (getsockopt(listener->descriptor, SOL_SOCKET, SO_MEMINFO, counters, &size) == 0)
        listener->drops = counters[SK_MEMINFO_DROPS];
    return listener->drops - before;
}
