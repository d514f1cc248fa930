#include "tui/data/follow.h"

#include "api/message.h"
#include "base/duration.h"
#include "base/list.h"
#include "base/text.h"
#include "client/times.h"
#include "fs/replacement.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* The limits for one window: far more than anybody can read, far less than fills a core. */
enum { EVENTS_IN_WINDOW = 2000, BYTES_IN_WINDOW = 4 * 1024 * 1024 };
#define WINDOW (100 * MILLISECOND)
/* How long to wait before a refused watch is retried, for example because there is no leader. */
#define QUESTION_TIMEOUT (5 * SECOND)
#define AGAIN            (500 * MILLISECOND)

/* One watch. It outlives its stream until the client has released it. */
struct followed {
    struct follower *follower;
    struct stream *stream;      /* NULL: dropped */
    struct client_watch *watch; /* NULL: must be started again */
    int64_t compacted;          /* the watch was refused because earlier history was compacted */
    struct question *question;  /* about times; NULL: none is under way */
    struct loop_timer again;
    FILE *file;
    LIST_ENTRY(followed) all;
};

/* A call of RevisionTimes. It may outlive the watch. */
struct question {
    struct followed *followed; /* NULL: it has gone */
    uint64_t first;            /* the number of the first event that it is about */
};

struct follower {
    struct loop *loop;
    const struct client_options *options;
    struct client *client; /* NULL: there was no watch yet */
    LIST_HEAD(, followed) all;
    void (*on_news)(void *context);
    void *context;
    struct loop_timer window;
    size_t events, bytes;       /* read in this window */
    struct followed *paused_by; /* the watch that paused all of them */
    bool closing;
    bool moving; /* the client is being replaced */
};

/* ---- Files ---- */

static void write_bytes(struct buf *out, const char *name, struct bytes bytes)
{
    bool is_text = text_is_utf8(bytes);
    buf_printf(out, ",\"%s%s\":", name, is_text ? "" : "_base64");
    if (is_text) {
        text_json_quote(out, bytes, false);
    } else {
        buf_append_byte(out, '"');
        text_base64(out, bytes);
        buf_append_byte(out, '"');
    }
}

static void write_masked(struct buf *out, struct bytes key, struct bytes stored, int64_t revision)
{
    struct value *value = value_decode(key, stored, revision, &(const struct value_options){0});
    buf_append_string(out, ",\"value_masked\":");
    value_write_json(value, out);
    value_free(value);
}

/* `value` may be only the beginning of a value of `value_size` bytes. */
static void write_event(FILE *file, const struct value_options *options, bool is_put, int64_t revision,
                        int64_t wall, struct bytes key, struct bytes value, size_t value_size)
{
    struct buf line = {0};
    buf_printf(&line, "{\"revision\":%" PRId64 ",\"type\":\"%s\"", revision, is_put ? "PUT" : "DELETE");
    if (wall != 0) {
        buf_append_string(&line, ",\"time\":\"");
        text_local_time(&line, wall);
        buf_append_byte(&line, '"');
    }
    write_bytes(&line, "key", key);
    bool is_cut = value.size < value_size;
    if (is_put && !options->shows_secrets && value_holds_secret(key, value))
        write_masked(&line, key, value, revision);
    else if (is_put)
        write_bytes(&line, is_cut ? "value_start" : "value", value);
    if (is_cut) buf_printf(&line, ",\"value_size\":%zu", value_size);
    buf_append_string(&line, "}\n");
    fwrite(line.data, 1, line.size, file);
    buf_deinit(&line);
}

static void write_gap(FILE *file, int64_t revision)
{
    fprintf(file, "{\"revision\":%" PRId64 ",\"type\":\"GAP\"}\n", revision);
}

/* Returns an errno, or 0. */
static int close_file(struct followed *followed)
{
    const char *path = followed->stream != NULL ? followed->stream->file : NULL;
    struct error *error = followed->file != NULL ? replacement_sync_and_close(followed->file, path) : NULL;
    int reason = error == NULL ? 0 : error->system != 0 ? error->system : EIO;
    error_free(error);
    followed->file = NULL;
    if (followed->stream == NULL) return reason;
    free(followed->stream->file);
    followed->stream->file = NULL;
    return reason;
}

/* Saving stops at the first error, so that the file has no hole. */
static void flush_file(struct followed *followed)
{
    if (fflush(followed->file) == 0 && !ferror(followed->file)) return;
    followed->stream->file_error = errno != 0 ? errno : EIO;
    followed->stream->file_error_is_told = false;
    close_file(followed);
}

static void save_response(struct followed *followed, const Etcdserverpb__WatchResponse *response,
                          int64_t wall)
{
    if (followed->file == NULL || response->n_events == 0) return;
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__Event *event = response->events[i];
        if (event->kv == NULL) continue;
        bool is_put = event->type == MVCCPB__EVENT__EVENT_TYPE__PUT;
        write_event(followed->file, &followed->stream->values, is_put, event->kv->mod_revision, wall,
                    message_bytes(event->kv->key), message_bytes(event->kv->value), event->kv->value.len);
    }
    flush_file(followed);
}

struct error *follower_save(struct follower *follower, struct stream *stream, const char *path)
{
    struct followed *followed = stream->follower;
    (void)follower;
    if (followed == NULL) return error_new(ERROR_INVALID, "this stream never started");
    int reason = close_file(followed);
    if (reason != 0) return error_system(reason, "the file is incomplete");
    if (path == NULL) return NULL;
    FILE *file;
    TRY(replacement_open_growing(path, true, &file));
    for (uint64_t number = stream->first; number < stream->next; number++) {
        const struct stream_event *event = stream_at(stream, number);
        bool is_put = event->kind == STREAM_CREATED || event->kind == STREAM_CHANGED;
        if (event->kind == STREAM_GAP)
            write_gap(file, event->revision);
        else
            write_event(file, &stream->values, is_put, event->revision,
                        event->wall != 0 ? event->wall : event->made, buf_bytes(&event->key),
                        buf_bytes(&event->value), event->value_size);
    }
    if (fflush(file) != 0 || ferror(file)) {
        fclose(file);
        return error_new(ERROR_IO, "%s cannot be written: %s", path, strerror(errno));
    }
    followed->file = file;
    stream->file_error = 0;
    stream->file = mem_strdup(path);
    return NULL;
}

/* ---- Watching ---- */

static void start(struct followed *followed);

static void followed_free(struct followed *followed)
{
    struct follower *follower = followed->follower;
    loop_timer_clear(follower->loop, &followed->again);
    if (followed->question != NULL) followed->question->followed = NULL;
    close_file(followed);
    LIST_REMOVE(followed, all);
    free(followed);
}

static void ask(struct followed *followed, const Cetcdpb__RevisionTimesRequest *request, uint64_t first,
                client_reply_fn *done)
{
    const struct client_call_options options = {.deadline = client_deadline_after(QUESTION_TIMEOUT)};
    followed->question = mem_dup(&(const struct question){followed, first}, sizeof(struct question));
    client_call(followed->follower->client, CLIENT_REVISION_TIMES, &request->base, &options, done,
                followed->question);
}

/* Frees the question. Returns NULL if nobody waits for the answer any more. */
static struct followed *end_question(struct question *question)
{
    struct followed *followed = question->followed;
    free(question);
    if (followed != NULL) followed->question = NULL;
    return followed != NULL && followed->stream != NULL && !followed->follower->closing ? followed : NULL;
}

static void on_times(void *context, struct client_reply *reply);

/* Events from before the watch began have no time of arrival that would say anything. */
static void ask_for_times(struct followed *followed)
{
    Cetcdpb__RevisionTimesRequest request = CETCDPB__REVISION_TIMES_REQUEST__INIT;
    int64_t revisions[STREAM_EVENTS_MAX];
    uint64_t first;
    if (followed->question != NULL) return;
    request.revisions = revisions;
    request.n_revisions = stream_next_times(followed->stream, revisions, &first);
    if (request.n_revisions > 0) ask(followed, &request, first, on_times);
}

static void on_times(void *context, struct client_reply *reply)
{
    const Cetcdpb__RevisionTimesResponse *response = (const void *)reply->response;
    uint64_t first = ((const struct question *)context)->first;
    struct followed *followed = end_question(context);
    if (followed == NULL || response == NULL) return;
    for (size_t i = 0; i < response->n_times; i++)
        stream_time_told(followed->stream, first + i, times_in_response(response, i));
    ask_for_times(followed);
    followed->follower->on_news(followed->follower->context);
}

static void on_start_revision(void *context, struct client_reply *reply)
{
    int64_t revision = times_revision_in_response((const void *)reply->response);
    struct followed *followed = end_question(context);
    if (followed == NULL) return;
    if (revision != 0) {
        followed->stream->start_time = 0;
        followed->stream->start_revision = revision + 1;
    }
    if (revision != 0 || followed->follower->moving)
        loop_timer_set(followed->follower->loop, &followed->again, clock_monotonic());
    else
        stream_end(followed->stream, "the member does not know the revision at that time: use --rev");
    followed->follower->on_news(followed->follower->context);
}

static void on_window(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    struct follower *follower =
        (struct follower *)(void *)((char *)timer - offsetof(struct follower, window));
    follower->events = follower->bytes = 0;
    struct followed *paused = follower->paused_by;
    follower->paused_by = NULL;
    if (paused != NULL && paused->watch != NULL) client_watch_resume(paused->watch);
}

/* Pauses the server's events when the window is full. */
static void count(struct followed *followed, const Etcdserverpb__WatchResponse *response)
{
    struct follower *follower = followed->follower;
    follower->events += response->n_events;
    for (size_t i = 0; i < response->n_events; i++)
        if (response->events[i]->kv != NULL) follower->bytes += response->events[i]->kv->value.len;
    if (!loop_timer_is_set(&follower->window))
        loop_timer_set(follower->loop, &follower->window, clock_monotonic() + WINDOW);
    bool is_full = follower->events >= EVENTS_IN_WINDOW || follower->bytes >= BYTES_IN_WINDOW;
    if (!is_full || follower->paused_by != NULL) return;
    follower->paused_by = followed;
    client_watch_pause(followed->watch);
}

/* The client has released the watch. */
static void take_end(struct followed *followed, const struct client_error *error)
{
    struct follower *follower = followed->follower;
    struct stream *stream = followed->stream;
    followed->watch = NULL;
    if (follower->paused_by == followed) follower->paused_by = NULL;
    if (stream == NULL || follower->closing) {
        if (stream != NULL) stream->follower = NULL;
        followed_free(followed);
    } else if (client_error_is(error, API_ERROR_COMPACTED) && followed->compacted > stream->revision) {
        stream_gap(stream, followed->compacted);
        if (followed->file != NULL) {
            write_gap(followed->file, followed->compacted);
            flush_file(followed);
        }
        stream->revision = followed->compacted - 1;
        loop_timer_set(follower->loop, &followed->again, clock_monotonic());
    } else if (error != NULL && !follower->moving && error->known != API_ERROR_NO_LEADER) {
        struct buf why = {0};
        client_error_format(&why, error);
        stream_end(stream, buf_string(&why));
        buf_deinit(&why);
    } else {
        loop_timer_set(follower->loop, &followed->again, clock_monotonic() + AGAIN);
    }
}

static void on_event(void *context, struct client_event *event)
{
    struct followed *followed = context;
    struct follower *follower = followed->follower;
    if (event->kind == CLIENT_EVENT_END) {
        take_end(followed, event->error);
    } else if (followed->stream != NULL) {
        const Etcdserverpb__WatchResponse *response = (const void *)event->response;
        int64_t wall = clock_wall();
        if (response->canceled) {
            followed->compacted = response->compact_revision;
            return;
        }
        stream_take(followed->stream, response, wall);
        save_response(followed, response, wall);
        count(followed, response);
        ask_for_times(followed);
    }
    if (!follower->closing) follower->on_news(follower->context);
}

static void start(struct followed *followed)
{
    const struct stream *stream = followed->stream;
    if (stream->start_time != 0) {
        Cetcdpb__RevisionTimesRequest request = CETCDPB__REVISION_TIMES_REQUEST__INIT;
        request.time = stream->start_time;
        ask(followed, &request, 0, on_start_revision);
        return;
    }
    const struct client_watch_options options = {.key = buf_bytes(&stream->key),
                                                 .range_end = buf_bytes(&stream->range_end),
                                                 .start_revision = stream->revision != 0
                                                                       ? stream->revision + 1
                                                                       : stream->start_revision,
                                                 .prev_kv = true,
                                                 .fragment = true,
                                                 .created_notify = true};
    followed->watch = client_watch_start(followed->follower->client, &options, on_event, followed);
}

static void on_again(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    start((struct followed *)(void *)((char *)timer - offsetof(struct followed, again)));
}

static struct error *open_client(const struct follower *follower, const struct route *route,
                                 struct client **client)
{
    struct client_options options = *follower->options;
    options.endpoints = route->endpoints;
    options.endpoint_count = route->serving;
    return client_new(follower->loop, &options, client);
}

/* A watch stays on its connection even if the member hangs or is cut off, so the whole client is replaced. */
void follower_set_route(struct follower *follower, const struct route *route)
{
    struct client *client;
    if (follower->client == NULL || route->refusal != NULL) return;
    struct error *error = open_client(follower, route, &client);
    if (error != NULL) { /* The files of the certificates are gone, but the old client has read them. */
        error_free(error);
        client_set_endpoints(follower->client, route->endpoints, route->serving);
        return;
    }
    follower->moving = true;
    client_free(follower->client);
    follower->moving = false;
    follower->client = client;
}

void follower_add(struct follower *follower, struct stream *stream, const struct route *route)
{
    if (route->refusal != NULL) {
        stream_end(stream, route->refusal);
        return;
    }
    if (follower->client == NULL) {
        struct error *error = open_client(follower, route, &follower->client);
        if (error != NULL) {
            stream_end(stream, error->text);
            error_free(error);
            return;
        }
    }
    struct followed *followed = mem_zalloc(1, sizeof(*followed));
    followed->follower = follower;
    followed->stream = stream;
    followed->again.run = on_again;
    stream->follower = followed;
    LIST_INSERT_HEAD(&follower->all, followed, all);
    start(followed);
}

void follower_drop(struct follower *follower, struct stream *stream)
{
    struct followed *followed = stream->follower;
    if (followed == NULL) return;
    if (follower->paused_by == followed) follower->paused_by = NULL;
    close_file(followed);
    stream->follower = NULL;
    followed->stream = NULL;
    if (followed->watch == NULL)
        followed_free(followed);
    else
        client_watch_cancel(followed->watch);
}

struct follower *follower_new(struct loop *loop, const struct client_options *options,
                              void (*on_news)(void *context), void *context)
{
    struct follower *follower = mem_zalloc(1, sizeof(*follower));
    follower->loop = loop;
    follower->options = options;
    follower->on_news = on_news;
    follower->context = context;
    follower->window.run = on_window;
    LIST_INIT(&follower->all);
    return follower;
}

void follower_free(struct follower *follower)
{
    if (follower == NULL) return;
    follower->closing = true;
    loop_timer_clear(follower->loop, &follower->window);
    client_free(follower->client);
    while (!LIST_EMPTY(&follower->all)) { /* watches that had already ended */
        struct followed *followed = LIST_FIRST(&follower->all);
        if (followed->stream != NULL) followed->stream->follower = NULL;
        followed_free(followed);
    }
    free(follower);
}
