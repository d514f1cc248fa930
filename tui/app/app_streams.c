/* The watch streams: creating, ending and saving them. */
#include "tui/app/app_internal.h"

#include "api/keys.h"
#include "tui/app/runner.h"

#include <assert.h>
#include <inttypes.h>

const struct feed_source *app_feeds(const struct app *app)
{
    return &app->feeds;
}

struct place app_place_of_stream(const struct stream *stream, struct arena *arena)
{
    return (struct place){&view_stream,
                          .scope = bytes_from_string(arena_printf(arena, "%" PRIu64, stream->serial))};
}

const char *app_why_not_watch(const struct view *view)
{
    return app_is_past(view->app) ? "only the present can be watched" : NULL;
}

static void show_stream(struct app *app, size_t at)
{
    view_stream.go(app_view(app, &view_stream), app,
                   app_place_of_stream(app->streams.items[at], app->scratch));
    app_open(app, &view_stream);
}

static void start_stream(struct app *app, struct stream *stream)
{
    stream->values = app->edges.values;
    stream->serial = ++app->streams.last_serial;
    app->streams.items[app->streams.count++] = stream;
    stream_start(stream, &app->feeds);
}

static struct stream *add_stream(struct app *app, struct stream *stream)
{
    if (app->streams.count == STREAMS_MAX) {
        app_message(app, MODEL_WARNING, "%d streams are already open: close one (x in the watch tab)",
                    STREAMS_MAX);
        stream_free(stream);
        return NULL;
    }
    start_stream(app, stream);
    show_stream(app, app->streams.count - 1);
    return stream;
}

static bool has_range(const struct stream *stream, struct access_range range)
{
    /* No key is empty, so treat an empty start key like the lowest possible key. */
    struct bytes own = stream->key.size > 0 ? buf_bytes(&stream->key) : KEY_OPEN_END;
    return bytes_equal(own, range.key.size > 0 ? range.key : KEY_OPEN_END) &&
           bytes_equal(buf_bytes(&stream->range_end), range.end);
}

/* Shows the running stream for this range. Returns NULL if there is none. */
static struct stream *show_stream_of(struct app *app, struct bytes key, struct bytes range_end)
{
    for (size_t i = 0; i < app->streams.count; i++) {
        struct stream *stream = app->streams.items[i];
        if (watch_feed_has_failed(&stream->feed) || !has_range(stream, (struct access_range){key, range_end}))
            continue;
        stream_make_explicit(stream);
        show_stream(app, i);
        return stream;
    }
    return NULL;
}

/* Opens a stream for the range. If `wanted` has no start revision or time, reuses an open stream of that range. */
static struct stream *open_range(struct app *app, const struct stream *wanted, struct access_range range)
{
    bool is_from_present = wanted->start_revision == 0 && wanted->start_time == 0;
    struct stream *stream = is_from_present ? show_stream_of(app, range.key, range.end) : NULL;
    if (stream != NULL) return stream;
    stream = stream_new(range.key, range.end, wanted->start_revision);
    stream->start_time = wanted->start_time;
    return add_stream(app, stream);
}

/* Opens the stream that `wanted` describes, and frees `wanted`. A user who may read only parts of the range gets a
 * stream for each part, and the first is returned. */
static struct stream *open_readable(struct app *app, struct stream *wanted)
{
    const struct access *access = &app->model->access;
    struct bytes key = buf_bytes(&wanted->key), end = buf_bytes(&wanted->range_end);
    struct access_range part;
    struct stream *first;
    if (access_covers(access, key, end) || !access_first_readable(access, key, end, &part)) {
        first = open_range(app, wanted, (struct access_range){key, end});
    } else {
        struct buf note = {0};
        access_describe(access, &note);
        app_message(app, MODEL_NOTE, "a stream for each range: %s", buf_string(&note));
        buf_deinit(&note);
        first = open_range(app, wanted, part);
        size_t selected = app->streams.selected;
        while (access_next_readable(access, end, &part)) open_range(app, wanted, part);
        app->streams.selected = selected;
    }
    stream_free(wanted);
    return first;
}

void app_watch(struct app *app, struct bytes key, struct bytes range_end)
{
    if (app_refuses_in_past(app, "watch")) return;
    open_readable(app, stream_new(key, range_end, 0));
}

struct stream *app_watch_line(struct app *app, const char *line)
{
    if (app_refuses_in_past(app, "watch")) return NULL;
    struct buf reason = {0};
    struct stream *stream = runner_read_watch(line, &reason);
    if (stream == NULL) app_message(app, MODEL_WARNING, "%s", buf_string(&reason));
    buf_deinit(&reason);
    return stream != NULL ? open_readable(app, stream) : NULL;
}

void app_unwatch(struct app *app, struct stream *stream)
{
    struct stream_list *streams = &app->streams;
    size_t at = 0;
    while (at < streams->count && streams->items[at] != stream) at++;
    assert(at < streams->count);
    stream_free(stream);
    streams->count--;
    memmove(&streams->items[at], &streams->items[at + 1], (streams->count - at) * sizeof(streams->items[0]));
    if (streams->selected > 0 && (streams->selected > at || streams->selected >= streams->count))
        streams->selected--;
}

/* ---- Automatic streams ---- */

static bool is_watched(const struct stream_list *streams, struct access_range range)
{
    for (size_t i = 0; i < streams->count; i++)
        if (has_range(streams->items[i], range)) return true;
    return false;
}

static void pace_streams(struct app *app)
{
    for (size_t i = 0; i < app->streams.count; i++)
        stream_pace(app->streams.items[i], app_has_open(app, &view_stream));
}

bool app_watch_all(struct app *app)
{
    const struct access *access = &app->present->access;
    struct stream_list *streams = &app->streams;
    size_t before = streams->count, ranges = 0;
    if (!access->is_known || app->present->revision <= 0) return false;

    struct access_range range;
    for (bool has_more = access_first_readable(access, KEY_OPEN_END, KEY_OPEN_END, &range);
         has_more && ranges++ < WATCH_BUDGET_RANGES && streams->count < STREAMS_MAX;
         has_more = access_next_readable(access, KEY_OPEN_END, &range)) {
        if (is_watched(streams, range)) continue;
        struct stream *stream = stream_new(range.key, range.end, 0);
        stream->budget = &streams->budget;
        start_stream(app, stream);
    }
    if (ranges > WATCH_BUDGET_RANGES)
        app_message(app, MODEL_NOTE, "only the first %d of your ranges are watched; a adds another",
                    WATCH_BUDGET_RANGES);
    if (streams->count > before) streams->selected = before;
    streams->generation = access->generation;
    pace_streams(app);
    return ranges > 0;
}

bool app_pace_streams(struct app *app)
{
    struct stream_list *streams = &app->streams;
    size_t before = streams->count;
    watch_budget_tick(&streams->budget, app->present);
    for (size_t i = streams->count; streams->generation != app->present->access.generation && i-- > 0;)
        if (streams->items[i]->budget != NULL) app_unwatch(app, streams->items[i]);
    pace_streams(app);
    return streams->count == before;
}

/* ---- Prompts ---- */

static bool is_listed(const struct app *app, const struct stream *stream)
{
    bool is_there = false;
    for (size_t i = 0; i < app->streams.count; i++) is_there |= app->streams.items[i] == stream;
    return is_there;
}

/* Starts the watch that the user has typed. The text is a prefix, unless it begins with an option. */
static void start_typed_watch(struct view *view, struct app *app, const char *const *answers)
{
    const char *text = answers[0] + strspn(answers[0], " ");
    const char *line =
        app_format(app, "watch %s%s", text[0] == '-' ? "" : "--prefix ", text[0] == 0 ? "\"\"" : text);
    struct stream *stream = app_watch_line(app, line);
    (void)view;
    if (stream == NULL || stream == app->asked_stream || !is_listed(app, app->asked_stream)) return;
    app_unwatch(app, app->asked_stream);
    for (size_t i = 0; i < app->streams.count; i++)
        if (app->streams.items[i] == stream) app->streams.selected = i;
}

void app_ask_for_stream(struct app *app, struct stream *replaced)
{
    bool has_key = replaced != NULL && replaced->key.size > 0 && replaced->key.data[0] != 0;
    const char *key = has_key ? app_word(app, buf_bytes(&replaced->key)) : "";
    app->asked_stream = replaced;
    app_prompt(app,
               &(struct app_field){.label = "watch the prefix",
                                   .hint =
                                       "Empty: all keys. From the past: /app --rev=1200, or /app --at=10m.",
                                   .text = bytes_from_string(key),
                                   .may_be_empty = true,
                                   .takes = WORD_KEY},
               1, start_typed_watch);
}

static void save_to_typed_path(struct view *view, struct app *app, const char *const *answers)
{
    (void)view;
    if (!is_listed(app, app->asked_stream)) return;
    stream_make_explicit(app->asked_stream); /* first, so that no sample gets into the file */
    if (!app->edges.save(app->edges.context, app->asked_stream, answers[0])) return;
    app_message(app, MODEL_NOTE, "saving to %s: f stops saving", answers[0]);
}

void app_report_file_errors(struct app *app)
{
    for (size_t i = 0; i < app->streams.count && app->mode == MODE_VIEW; i++) {
        struct stream *stream = app->streams.items[i];
        if (stream->file_error == 0 || stream->file_error_is_reported) continue;
        stream->file_error_is_reported = true;
        app_message(app, MODEL_ALERT, "stream %zu is no longer being saved: %s", i + 1,
                    strerror(stream->file_error));
    }
}

void app_save_stream(struct app *app, struct stream *stream)
{
    if (stream->file != NULL) {
        app_message(app, MODEL_NOTE, "%s is complete", stream->file_name);
        app->edges.save(app->edges.context, stream, NULL);
        return;
    }
    app->asked_stream = stream;
    app_prompt(app, &(struct app_field){.label = "save to file", .text = BYTES_LITERAL("events.jsonl")}, 1,
               save_to_typed_path);
}
