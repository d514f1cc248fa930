#include "tools/source/source.h"

#include "base/container.h"
#include "base/list.h"
#include "base/memory.h"
#include "tools/source/service.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/socket.h>

struct source {
    LIST_ENTRY(source) link;
    unsigned users;
    bool has_warned;
    char *path, *wal;
    struct loop *loop;
    struct grpc_server *server;
    struct source_service service;
    struct loop_task close;
};

/* The server's end of a new connection, on its way to the source's thread. */
struct new_connection {
    struct loop_task task;
    struct source *source;
    int descriptor;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, source) sources;

static struct source *find(const char *path)
{
    struct source *source;
    LIST_FOREACH (source, &sources, link)
        if (strcmp(source->path, path) == 0) return source;
    return NULL;
}

static void release(struct source *source)
{
    grpc_server_free(source->server);
    loop_defer_cancel(source->loop, &source->service.run);
    loop_free(source->loop);
    state_cache_close(&source->service.cache);
    error_free(source->service.failure);
    free(source->path);
    free(source->wal);
    free(source);
}

static struct error *start(const char *path, const char *wal, struct source **result)
{
    struct source *source = mem_zalloc(1, sizeof(*source));
    struct grpc_server_config config = {.receive_limit = GRPC_DEFAULT_SEND_LIMIT};
    source->path = mem_strdup(path);
    source->wal = mem_strdup(wal);
    source_service_configure(&source->service, &config);
    source->loop = loop_new();
    source->server = grpc_server_new(source->loop, &config);

    struct error *error = state_cache_open(&source->service.cache, source->path, source->wal);
    if (error == NULL) error = loop_start(source->loop, "source");
    if (error != NULL) {
        release(source);
        return error;
    }
    struct state_cache *cache = &source->service.cache;
    if (cache->states[0].stored.warning.size > 0)
        buf_printf(&cache->passed, "Warning: %s: %s\n", path, buf_string(&cache->states[0].stored.warning));
    LIST_INSERT_HEAD(&sources, source, link);
    *result = source;
    return NULL;
}

struct error *source_open(const char *path, const char *wal, struct source **result)
{
    pthread_mutex_lock(&lock);
    struct source *source = find(path);
    struct error *error = source == NULL ? start(path, wal, &source) : NULL;
    if (source != NULL && wal[0] != '\0' && strcmp(wal, source->wal) != 0) {
        error = error_new(ERROR_INVALID, "%s is already open with another log: give --wal-dir at the start",
                          path);
        source = NULL;
    }
    if (source != NULL) source->users++;
    pthread_mutex_unlock(&lock);
    *result = source;
    return error;
}

static void on_closed(void *context)
{
    loop_stop(context);
}

static void close_server(struct loop *loop, struct loop_task *task)
{
    grpc_server_close(CONTAINER(task, struct source, close)->server, 0, on_closed, loop);
}

void source_close(struct source *source)
{
    if (source == NULL) return;
    pthread_mutex_lock(&lock);
    bool is_last = --source->users == 0;
    if (is_last) LIST_REMOVE(source, link);
    pthread_mutex_unlock(&lock);
    if (!is_last) return;

    source->close.run = close_server;
    loop_post(source->loop, &source->close);
    loop_join(source->loop);
    release(source);
}

void source_revisions(const struct source *source, int64_t *oldest, int64_t *newest)
{
    const struct state_cache *cache = &source->service.cache;
    *oldest = cache->is_archive ? 0 : cache->states[0].oldest;
    *newest = cache->states[0].newest;
}

const char *source_take_remark(struct source *source)
{
    pthread_mutex_lock(&lock);
    const char *text = source->has_warned ? "" : buf_string(&source->service.cache.passed);
    source->has_warned = true;
    pthread_mutex_unlock(&lock);
    return text;
}

static void accept_connection(struct loop *loop, struct loop_task *task)
{
    struct new_connection *new_connection = CONTAINER(task, struct new_connection, task);
    grpc_server_accept(new_connection->source->server, transport_stream_new(loop, new_connection->descriptor),
                       BYTES_EMPTY, NULL);
    free(new_connection);
}

static struct error *connect_to(struct source *source, int *descriptor)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return error_system(errno, "connect to %s", source->path);
    struct new_connection *new_connection = mem_alloc(sizeof(*new_connection));
    *new_connection =
        (struct new_connection){.task.run = accept_connection, .source = source, .descriptor = ends[0]};
    loop_post(source->loop, &new_connection->task);
    *descriptor = ends[1];
    return NULL;
}

struct error *source_dial(const char *path, int *descriptor)
{
    pthread_mutex_lock(&lock);
    struct source *source = find(path);
    struct error *error =
        source != NULL ? connect_to(source, descriptor) : error_new(ERROR_NOT_FOUND, "%s is not open", path);
    pthread_mutex_unlock(&lock);
    return error;
}
