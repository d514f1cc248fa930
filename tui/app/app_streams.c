/* The user's watch streams: creating, ending and saving them. */
#include "tui/app/app_internal.h"

#include <assert.h>

static void show_stream(struct app *app, size_t at)
{
    app->streams.selected = at;
    app_open(app, &view_stream);
}

static void add_stream(struct app *app, struct stream *stream)
{
    struct stream_list *streams = &app->streams;
    if (streams->count == STREAMS_MAX) {
        app_message(app, MODEL_WARNING, "there are %d streams already: end one (x in the watches view)",
                    STREAMS_MAX);
        stream_free(stream);
        return;
    }
    stream->values = app->edges.values;
    streams->items[streams->count] = stream;
    app->edges.follow(app->edges.context, stream);
    show_stream(app, streams->count++);
}

/* Shows the running stream for this range. Returns false if there is none. */
static bool show_stream_of(struct app *app, struct bytes key, struct bytes range_end)
{
    for (size_t i = 0; i < app->streams.count; i++) {
        const struct stream *stream = app->streams.items[i];
        if (stream->state == STREAM_ENDED || !bytes_equal(buf_bytes(&stream->key), key) ||
            !bytes_equal(buf_bytes(&stream->range_end), range_end))
            continue;
        show_stream(app, i);
        return true;
    }
    return false;
}

void app_watch(struct app *app, struct bytes key, struct bytes range_end)
{
    if (!show_stream_of(app, key, range_end)) add_stream(app, stream_new(key, range_end, 0));
}

void app_watch_line(struct app *app, const char *line)
{
    struct buf reason = {0};
    struct stream *stream = app->edges.read_watch(line, &reason);
    if (stream == NULL)
        app_message(app, MODEL_WARNING, "%s", buf_string(&reason));
    else if (stream->start_revision == 0 &&
             show_stream_of(app, buf_bytes(&stream->key), buf_bytes(&stream->range_end)))
        stream_free(stream);
    else
        add_stream(app, stream);
    buf_deinit(&reason);
}

void app_unwatch(struct app *app, struct stream *stream)
{
    struct stream_list *streams = &app->streams;
    size_t at = 0;
    while (at < streams->count && streams->items[at] != stream) at++;
    assert(at < streams->count);
    app->edges.drop(app->edges.context, stream);
    stream_free(stream);
    streams->count--;
    memmove(&streams->items[at], &streams->items[at + 1], (streams->count - at) * sizeof(streams->items[0]));
    if (streams->selected > 0 && streams->selected >= streams->count) streams->selected--;
}

static void take_path(struct view *view, struct app *app, struct bytes text)
{
    (void)view;
    struct buf path = {0};
    buf_append_bytes(&path, text);
    bool is_there = false;
    for (size_t i = 0; i < app->streams.count; i++) is_there |= app->streams.items[i] == app->saved_stream;
    if (is_there && text.size > 0 &&
        app->edges.save(app->edges.context, app->saved_stream, buf_string(&path)))
        app_message(app, MODEL_NOTE, "saving to %s: f ends that", buf_string(&path));
    buf_deinit(&path);
}

void app_tell_file_errors(struct app *app)
{
    for (size_t i = 0; i < app->streams.count && app->mode == MODE_VIEW; i++) {
        struct stream *stream = app->streams.items[i];
        if (stream->file_error == 0 || stream->file_error_is_told) continue;
        stream->file_error_is_told = true;
        app_message(app, MODEL_ALERT, "stream %zu is no longer saved: %s", i + 1,
                    strerror(stream->file_error));
    }
}

void app_save_stream(struct app *app, struct stream *stream)
{
    if (stream->file != NULL) {
        app_message(app, MODEL_NOTE, "%s is complete", stream->file);
        app->edges.save(app->edges.context, stream, NULL);
        return;
    }
    app->saved_stream = stream;
    app_prompt(app, "save to file: ", BYTES_LITERAL("events.jsonl"), take_path);
}
