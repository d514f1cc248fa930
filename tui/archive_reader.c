#include "tui/archive_reader.h"

#include "api/message.h"
#include "base/arena_text.h"
#include "base/detached_thread.h"
#include "base/duration.h"
#include "base/list.h"
#include "base/memory.h"
#include "shell/base/archive_finder.h"

#include <stdlib.h>

/* Views repeat a failed request at each refresh. The search is repeated only after this time. */
#define SEARCH_PAUSE (10 * SECOND)

/* One request. It lives in its own arena. */
struct reading {
    TAILQ_ENTRY(reading) link;
    struct arena *arena;
    Etcdserverpb__RangeRequest range;
    struct key_answer answer; /* the cluster's refusal, until the archive has answered */
};
TAILQ_HEAD(readings, reading);

/* A call to the cluster, which the event loop makes while the reading thread waits. */
struct cluster_call {
    enum client_rpc rpc;
    const ProtobufCMessage *request;
    struct client_call_options options;
    struct arena *arena;
    bool is_sent, is_answered;
    const void *response;
    enum grpc_code code;
};

struct archive_reader {
    struct detached_thread thread;
    struct client *client;
    archive_answer_fn *on_answer;
    void *context;
    uv_async_t *wake;
    char *host_root;
    bool is_started;

    /* The thread's mutex guards these fields. Only the event loop changes `cursor`. */
    int64_t cursor;
    struct readings waiting, answered;
    struct cluster_call *call; /* or NULL */

    /* The reading thread owns these fields. */
    struct found_archive archive;
    struct error *failure; /* of the last search; or NULL */
    int64_t searched_revision, searched_at;
};

static void free_readings(struct readings *readings)
{
    for (struct reading *first; (first = TAILQ_FIRST(readings)) != NULL;) {
        TAILQ_REMOVE(readings, first, link);
        arena_free(first->arena);
    }
}

static void destroy(void *context)
{
    struct archive_reader *reader = context;
    free_readings(&reader->waiting);
    free_readings(&reader->answered);
    error_free(reader->failure);
    free(reader->host_root);
    free(reader);
}

/* ---- On the reading thread ---- */

static const void *ask_cluster(void *context, enum client_rpc rpc, const ProtobufCMessage *request,
                               const struct client_call_options *options, struct arena *arena,
                               enum grpc_code *code)
{
    struct archive_reader *reader = context;
    struct cluster_call call = {rpc, request, *options, arena, .code = GRPC_UNAVAILABLE};
    pthread_mutex_lock(&reader->thread.mutex);
    reader->call = &call;
    if (!reader->thread.is_stopping) uv_async_send(reader->wake);
    while (!call.is_answered && !reader->thread.is_stopping)
        pthread_cond_wait(&reader->thread.has_changed, &reader->thread.mutex);
    reader->call = NULL;
    pthread_mutex_unlock(&reader->thread.mutex);

    *code = call.code;
    return call.response;
}

/* Returns false if no archive is open, or if it does not have the revision. */
static bool read_range(struct archive_reader *reader, struct reading *reading)
{
    Etcdserverpb__RangeResponse *range = NULL;
    if (reader->archive.client == NULL || reading->range.revision > reader->archive.shared_revision)
        return false;
    struct client_error *error = blocking_call(reader->archive.client, CLIENT_RANGE, &reading->range.base,
                                               NULL, reading->arena, &range);
    if (error != NULL) {
        reading->answer.archive_problem =
            arena_printf(reading->arena, "the backup archive in %s does not have it",
                         reader->archive.directory);
        client_error_free(error);
        return false;
    }

    reading->answer = (struct key_answer){.id = reading->answer.id,
                                          .kind = reading->answer.kind,
                                          .is_archived = true,
                                          .kvs = range->kvs,
                                          .kv_count = range->n_kvs,
                                          .more = range->more,
                                          .count = range->count,
                                          .revision = reading->range.revision};
    return true;
}

static void search_archive(struct archive_reader *reader, const Etcdserverpb__RangeRequest *range)
{
    const struct archive_search search = {.revision = range->revision,
                                          .key = message_bytes(range->key),
                                          .range_end = message_bytes(range->range_end),
                                          .host_root = reader->host_root,
                                          .ask = ask_cluster,
                                          .context = reader};
    found_archive_close(&reader->archive);
    error_free(reader->failure);
    reader->failure = archive_find(&search, &reader->archive);
    reader->searched_revision = range->revision;
    reader->searched_at = clock_monotonic();
}

static void answer_reading(struct archive_reader *reader, struct reading *reading, int64_t cursor)
{
    if (read_range(reader, reading) || reading->range.revision != cursor) return;

    bool has_searched =
        reader->searched_revision == cursor && clock_monotonic() - reader->searched_at < SEARCH_PAUSE;
    if (!has_searched) search_archive(reader, &reading->range);
    if (reader->failure == NULL)
        read_range(reader, reading);
    else if (!error_is(reader->failure, ERROR_NOT_FOUND))
        reading->answer.archive_problem = arena_strdup(reading->arena, reader->failure->text);
}

static void serve(void *context)
{
    struct archive_reader *reader = context;
    pthread_mutex_lock(&reader->thread.mutex);
    while (!reader->thread.is_stopping) {
        struct reading *reading = TAILQ_FIRST(&reader->waiting);
        int64_t cursor = reader->cursor;
        if (reading != NULL) {
            TAILQ_REMOVE(&reader->waiting, reading, link);
            pthread_mutex_unlock(&reader->thread.mutex);
            answer_reading(reader, reading, cursor);
            pthread_mutex_lock(&reader->thread.mutex);
            TAILQ_INSERT_TAIL(&reader->answered, reading, link);
            if (!reader->thread.is_stopping) uv_async_send(reader->wake);
        } else if (cursor == 0 && reader->searched_revision != 0) {
            pthread_mutex_unlock(&reader->thread.mutex);
            found_archive_close(&reader->archive);
            reader->searched_revision = 0;
            pthread_mutex_lock(&reader->thread.mutex);
        } else {
            pthread_cond_wait(&reader->thread.has_changed, &reader->thread.mutex);
        }
    }
    pthread_mutex_unlock(&reader->thread.mutex);
    found_archive_close(&reader->archive);
}

/* ---- On the event loop's thread ---- */

static void on_cluster_reply(void *context, struct client_reply *reply)
{
    struct archive_reader *reader = context;
    pthread_mutex_lock(&reader->thread.mutex);
    struct cluster_call *call = reader->call;
    if (call != NULL) {
        if (reply->error != NULL)
            call->code = reply->error->code;
        else
            call->response = message_copy(reply->response, call->arena);
        call->is_answered = true;
        pthread_cond_broadcast(&reader->thread.has_changed);
    }
    pthread_mutex_unlock(&reader->thread.mutex);
}

static void on_wake(uv_async_t *wake)
{
    struct archive_reader *reader = wake->data;
    struct readings answered = TAILQ_HEAD_INITIALIZER(answered);
    pthread_mutex_lock(&reader->thread.mutex);
    TAILQ_CONCAT(&answered, &reader->answered, link);
    struct cluster_call *call = reader->call != NULL && !reader->call->is_sent ? reader->call : NULL;
    pthread_mutex_unlock(&reader->thread.mutex);

    if (call != NULL) {
        call->is_sent = call->options.is_automatic = true;
        client_call(reader->client, call->rpc, call->request, &call->options, on_cluster_reply, reader);
    }

    struct reading *reading;
    TAILQ_FOREACH (reading, &answered, link) {
        reading->answer.now = clock_monotonic();
        reader->on_answer(reader->context, &reading->answer);
    }
    free_readings(&answered);
}

struct archive_reader *archive_reader_new(struct loop *loop, struct client *client, const char *host_root,
                                          archive_answer_fn *on_answer, void *context)
{
    struct archive_reader *reader = mem_alloc(sizeof(*reader));
    *reader = (struct archive_reader){.client = client,
                                      .on_answer = on_answer,
                                      .context = context,
                                      .wake = mem_zalloc(1, sizeof(*reader->wake)),
                                      .host_root = host_root == NULL ? NULL : mem_strdup(host_root)};
    TAILQ_INIT(&reader->waiting);
    TAILQ_INIT(&reader->answered);
    uv_async_init(loop_uv(loop), reader->wake, on_wake);
    reader->wake->data = reader;
    detached_init(&reader->thread, destroy, reader);
    return reader;
}

static void on_wake_closed(uv_handle_t *handle)
{
    free(handle);
}

void archive_reader_close(struct archive_reader *reader)
{
    detached_stop(&reader->thread);
    uv_close((uv_handle_t *)reader->wake, on_wake_closed);
}

void archive_reader_free(struct archive_reader *reader)
{
    /* An idle thread ends at once, and should not still be closing its files when the program exits. */
    detached_wait(&reader->thread, SECOND / 2);
    detached_release(&reader->thread);
}

void archive_reader_set_cursor(struct archive_reader *reader, int64_t revision)
{
    if (revision == reader->cursor) return;
    pthread_mutex_lock(&reader->thread.mutex);
    reader->cursor = revision;
    pthread_cond_broadcast(&reader->thread.has_changed);
    pthread_mutex_unlock(&reader->thread.mutex);
}

bool archive_reader_take(struct archive_reader *reader, const Etcdserverpb__RangeRequest *range,
                         const struct key_answer *refusal)
{
    if (reader->cursor == 0) return false;
    if (!reader->is_started)
        reader->is_started = call_succeeds(detached_start(&reader->thread, "archive", serve));
    if (!reader->is_started) return false;

    struct arena *arena = arena_new();
    struct reading *reading = arena_alloc(arena, sizeof(*reading));
    *reading = (struct reading){.arena = arena,
                                .range = *range,
                                .answer = {.id = refusal->id,
                                           .kind = refusal->kind,
                                           .error = arena_strdup(arena, refusal->error),
                                           .code = refusal->code,
                                           .is_compacted = true}};
    reading->range.key = message_binary(arena_copy(arena, message_bytes(range->key)));
    reading->range.range_end = message_binary(arena_copy(arena, message_bytes(range->range_end)));

    pthread_mutex_lock(&reader->thread.mutex);
    TAILQ_INSERT_TAIL(&reader->waiting, reading, link);
    pthread_cond_broadcast(&reader->thread.has_changed);
    pthread_mutex_unlock(&reader->thread.mutex);
    return true;
}
