/* The watch view shows the events of the open watch streams. When the user enters the view through its tab,
 * it automatically opens streams for all keys that the user may read. This file has the view's key bindings
 * and life cycle; see stream_internal.h for the rest. */
#include "tui/views/stream_internal.h"

#include "api/keys.h"
#include "tui/views/value_viewer.h"

#include <inttypes.h>
#include <stdlib.h>

static struct stream_view *view_of(struct view *view)
{
    return (struct stream_view *)view;
}

struct stream *stream_view_stream(const struct view *view)
{
    const struct stream_list *streams = ((const struct stream_view *)view)->streams;
    return streams->selected < streams->count ? streams->items[streams->selected] : NULL;
}

const struct stream_event *stream_view_event(const struct view *view)
{
    const struct stream *stream = stream_view_stream(view);
    return stream != NULL ? stream_window_selected(&stream->window) : NULL;
}

struct stream_prefixes *stream_view_prefixes(const struct view *view)
{
    struct stream *stream = stream_view_stream(view);
    if (stream == NULL || stream_is_held(stream) || watch_feed_has_failed(&stream->feed)) return NULL;
    return stream->prefixes.count > 0 ? &stream->prefixes : NULL;
}

const struct stream_prefix *stream_view_chosen_prefix(const struct view *view)
{
    const struct stream_prefixes *prefixes = stream_view_prefixes(view);
    return prefixes != NULL && prefixes->is_chosen ? &prefixes->items[prefixes->selected] : NULL;
}

struct value_options stream_view_values(const struct view *view)
{
    const struct stream_view *own = (const struct stream_view *)view;
    struct value_options options = stream_view_stream(view)->values;
    options.shows_secrets |= own->revealed != NULL && own->revealed == stream_view_event(view);
    return options;
}

/* ---- following a prefix ---- */

struct stream *stream_view_origin(const struct view *view)
{
    const struct stream_list *streams = ((const struct stream_view *)view)->streams;
    const struct stream *stream = stream_view_stream(view);
    size_t at = stream != NULL ? stream_list_find(streams, stream->followed_from) : streams->count;
    return at < streams->count ? streams->items[at] : NULL;
}

/* Returns from a followed prefix to the stream where it was chosen, and ends it unless it is being saved. A filter
 * is cleared first, by the app. */
static bool stop_following(struct view *view)
{
    struct stream_list *streams = view_of(view)->streams;
    const struct stream *origin = stream_view_origin(view);
    if (origin == NULL || view->filter[0] != 0) return false;
    if (stream_view_stream(view)->file == NULL) app_unwatch(view->app, stream_view_stream(view));
    streams->selected = stream_list_find(streams, origin->serial);
    return true;
}

void stream_view_follow(struct view *view, struct bytes key, struct bytes range_end)
{
    const struct stream_list *streams = view_of(view)->streams;
    stop_following(view);
    uint64_t origin = stream_view_stream(view)->serial;
    size_t first_new = streams->count;
    app_watch(view->app, key, range_end);
    for (size_t i = first_new; i < streams->count; i++) streams->items[i]->followed_from = origin;
}

/* ---- moving the selection ---- */

static void move_in_events(struct view *view, long rows)
{
    struct stream *stream = stream_view_stream(view);
    stream->prefixes.is_chosen = false;
    stream_window_move(&stream->window, rows);
    if (stream_is_held(stream)) stream_make_whole(stream);
}

/* The prefixes are the rows below the newest event. */
static void move_by(struct view *view, long rows)
{
    struct stream_prefixes *prefixes = stream_view_prefixes(view);
    if (stream_view_stream(view) == NULL) return;
    if (prefixes == NULL || (!prefixes->is_chosen && rows <= 0))
        move_in_events(view, rows);
    else if (!prefixes->is_chosen)
        stream_prefixes_move(prefixes, -(long)prefixes->selected);
    else if (prefixes->selected == 0 && rows < 0)
        prefixes->is_chosen = false;
    else
        stream_prefixes_move(prefixes, rows);
}

static long page_size(const struct view *view)
{
    return stream_view_stream(view) != NULL ? (long)stream_view_stream(view)->window.height : 1;
}

/* Pins the selection to the selected event, so that it does not follow new events. */
static void pin_selection(struct view *view)
{
    stream_view_stream(view)->window.is_pinned = true;
}

static void click(struct view *view, struct app *app, int x, int y)
{
    struct stream_view *own = view_of(view);
    struct stream_prefixes *prefixes = stream_view_prefixes(view);
    (void)app;
    if (prefixes != NULL && y > own->prefixes.y)
        stream_prefixes_move(prefixes, y - panel_inside(own->prefixes).y - (long)prefixes->selected);
    for (const struct stream_table *table = own->tables; table < own->tables + own->table_count; table++) {
        const struct stream_window *window = &table->stream->window;
        struct panel panel = table->panel;
        if (x < panel.x || x >= panel.x + panel.width || y < panel.y || y >= panel.y + panel.height) continue;
        own->streams->selected = stream_list_find(own->streams, table->stream->serial);
        int row = y - panel_inside(panel).y - 1;
        if (row >= 0 && row < (int)window->height)
            move_in_events(view, (long)(window->top + (size_t)row) - (long)window->selected);
    }
}

/* Sets the filter, and resets the column widths, because the filter shows different events. */
static void set_filter(struct view *view, const char *text)
{
    struct stream_view *own = (struct stream_view *)view;
    view_set_filter(view, text);
    own->is_filter_new = text[0] != 0;
    for (size_t i = 0; i < STREAM_TABLES_MAX; i++)
        memset(own->tables[i].widths, 0, sizeof(own->tables[i].widths));
}

static bool find(struct view *view, const struct model *model, const char *text, bool forward)
{
    const struct stream *stream = stream_view_stream(view);
    (void)model;
    if (stream == NULL) return false;
    const struct stream_window *window = &stream->window;
    struct filter *sought = filter_new(text);
    size_t count = window->events.count, at = 0;
    bool is_found = false;
    for (size_t step = 1; step <= count && !is_found; step++) {
        at = (window->selected + (forward ? step : count - step)) % count;
        is_found = stream_event_passes(event_queue_at(&window->events, at), NULL, sought, window->values);
    }
    filter_free(sought);

    /* If no loaded event matches, set the filter, which also searches the history on the server. */
    if (is_found)
        move_in_events(view, (long)at - (long)window->selected);
    else
        set_filter(view, text);
    return true;
}

/* Returns the view's current place (place.h). Its scope is the stream's serial, and its id is the selected
 * event's position. */
static struct place where(const struct view *view)
{
    const struct stream *stream = stream_view_stream(view);
    const struct stream_event *event = stream_view_event(view);
    if (stream == NULL) return (struct place){.view = view->type};
    struct place place = app_place_of_stream(stream, app_scratch(view->app));
    place.top = stream->window.top;
    if (event != NULL && stream_view_prefixes(view) == NULL)
        place.id = bytes_from_string(
            app_format(view->app, "%" PRId64 ".%" PRId64, event->at.revision, event->at.event));
    return place;
}

static void go(struct view *view, struct app *app, struct place place)
{
    struct stream_view *own = view_of(view);
    size_t at =
        stream_list_find(own->streams, strtoull(arena_string(app_scratch(app), place.scope), NULL, 10));
    own->is_filter_new = false;
    if (at == own->streams->count) return;
    own->streams->selected = at;
    own->is_sent = true;
    own->wants_automatic_streams = false;
    if (place.id.size == 0) return;

    char *rest;
    struct position position = {.revision = strtoll(arena_string(app_scratch(app), place.id), &rest, 10)};
    if (*rest == '.') position.event = strtoll(rest + 1, NULL, 10);
    struct stream_window *window = &own->streams->items[at]->window;
    stream_window_show(window, view->filter, window->height);
    stream_make_whole(own->streams->items[at]);
    stream_window_go_to(window, position, place.top);
}

/* ---- why key bindings are unavailable, and their labels ---- */

static const char *why_no_stream(const struct view *view)
{
    return stream_view_stream(view) == NULL ? "no stream is open" : NULL;
}

static const char *why_no_event(const struct view *view)
{
    const struct stream_event *event = stream_view_event(view);
    if (stream_view_chosen_prefix(view) != NULL) return "a prefix is selected; Up goes to the events";
    return event == NULL || event->kind == STREAM_GAP ? "no event is selected" : NULL;
}

static const char *why_not_follow(const struct view *view)
{
    if (stream_view_chosen_prefix(view) != NULL) return NULL;
    return pane_current(&((const struct stream_view *)view)->pane) == NULL ? "no event is selected" : NULL;
}

static const char *why_not_copy(const struct view *view)
{
    const struct stream_event *event = stream_view_event(view);
    if (why_no_event(view) != NULL) return why_no_event(view);
    bool is_cut = stream_event_is_put(event) ? event->after_size > event->after.value.size
                                             : event->before_size > event->before.value.size;
    return is_cut ? "the stream has only the start of this value; press Right, then y" : NULL;
}

static const char *why_not_reveal(const struct view *view)
{
    const struct stream_event *event = stream_view_event(view);
    if (why_no_event(view) != NULL) return why_no_event(view);
    if (stream_view_stream(view)->values.shows_secrets) return "Secrets are shown already";
    bool is_secret = value_holds_secret(buf_bytes(&event->key), buf_bytes(&event->after.value)) ||
                     value_holds_secret(buf_bytes(&event->key), buf_bytes(&event->before.value));
    return is_secret ? NULL : "this value is no Secret";
}

static const char *why_not_retry(const struct view *view)
{
    const struct stream *stream = stream_view_stream(view);
    if (stream == NULL) return why_no_stream(view);
    bool has_failed = watch_feed_has_failed(&stream->feed) || watch_feed_has_failed(&stream->window.older) ||
                      watch_feed_has_failed(&stream->window.newer);
    return has_failed ? NULL : "the stream has not failed";
}

static bool has_several(const struct view *view)
{
    return ((const struct stream_view *)view)->streams->count > 1;
}

static const char *why_not_tab(const struct view *view)
{
    const struct pane *pane = &((const struct stream_view *)view)->pane;
    bool has_details = pane->rows != NULL && pane->panel.height > PANEL_FRAME;
    return has_several(view) || has_details ? NULL : "there is no other stream, and there are no details";
}

static const char *tab_label(const struct view *view)
{
    return has_several(view) ? "next stream" : "details";
}

static const char *follow_label(const struct view *view)
{
    if (stream_view_chosen_prefix(view) != NULL) return "follow";
    return stream_event_is_put(stream_view_event(view)) ? "key" : "open";
}

static const char *pause_label(const struct view *view)
{
    return stream_view_stream(view)->window.is_paused ? "resume" : "pause";
}

static const char *save_label(const struct view *view)
{
    return stream_view_stream(view)->file != NULL ? "stop saving" : "file";
}

/* ---- key bindings ---- */

static void run_start(struct view *view, struct app *app)
{
    (void)app;
    stream_make_whole(stream_view_stream(view));
    stream_window_go_to_start(&stream_view_stream(view)->window);
}

static void run_newest(struct view *view, struct app *app)
{
    (void)app;
    stream_view_stream(view)->prefixes.is_chosen = false;
    stream_window_go_to_end(&stream_view_stream(view)->window);
}

static void run_retry(struct view *view, struct app *app)
{
    (void)app;
    stream_retry(stream_view_stream(view));
}

static void run_tab(struct view *view, struct app *app)
{
    struct stream_list *streams = view_of(view)->streams;
    (void)app;
    if (has_several(view))
        streams->selected = (streams->selected + 1) % streams->count;
    else
        pane_focus(&view_of(view)->pane);
}

static void run_pause(struct view *view, struct app *app)
{
    struct stream *stream = stream_view_stream(view);
    (void)app;
    stream_pause(stream, !stream->window.is_paused);
}

static void run_follow(struct view *view, struct app *app)
{
    const struct stream_prefix *prefix = stream_view_chosen_prefix(view);
    if (prefix != NULL) {
        struct bytes name = arena_copy(app_scratch(app), buf_bytes(&prefix->name));
        stream_view_follow(view, name, prefix->is_key ? BYTES_EMPTY : key_prefix_end(name, app_scratch(app)));
        return;
    }
    pin_selection(view);
    app_follow(app, pane_current(&view_of(view)->pane)->target);
}

static void run_view(struct view *view, struct app *app)
{
    const struct stream_event *event = stream_view_event(view);
    bool is_whole = !stream_event_is_cut(event);
    pin_selection(view);
    value_viewer_open(app,
                      &(struct viewer_start){.key = buf_bytes(&event->key),
                                             .revision = event->at.revision,
                                             .shown = is_whole ? &event->after : NULL,
                                             .before = is_whole && event->before.version > 0 ? &event->before
                                                                                             : NULL,
                                             .shows_diff = true,
                                             .values = stream_view_values(view)});
}

static void run_copy(struct view *view, struct app *app)
{
    const struct stream_event *event = stream_view_event(view);
    const struct value_options options = stream_view_values(view);
    value_viewer_copy(app, buf_bytes(&event->key),
                      stream_event_is_put(event) ? &event->after : &event->before, &options);
}

static void run_reveal(struct view *view, struct app *app)
{
    struct stream_view *own = view_of(view);
    (void)app;
    own->revealed = own->revealed == NULL ? stream_view_event(view) : NULL;
    own->revealed_revision = stream_view_event(view)->at.revision;
    pin_selection(view);
}

static void run_save(struct view *view, struct app *app)
{
    app_save_stream(app, stream_view_stream(view));
}

static void run_add(struct view *view, struct app *app)
{
    (void)view;
    app_ask_for_stream(app, NULL);
}

static void run_edit(struct view *view, struct app *app)
{
    app_ask_for_stream(app, stream_view_stream(view));
}

static void run_end(struct view *view, struct app *app)
{
    app_unwatch(app, stream_view_stream(view));
    if (view_of(view)->streams->count == 0) app_leave(app);
}

static void run_left(struct view *view, struct app *app)
{
    if (!stop_following(view)) app_leave(app);
}

/* Enter, Space and / are the ways from a sample to all changes, and Space is also the way back. */
static const char *foremost_keys(const struct view *view)
{
    const struct stream *stream = stream_view_stream(view);
    return stream != NULL && (stream->sampler.is_sampling || stream->window.is_paused) ? "\n /" : "";
}

static const struct binding bindings[] = {
    {{INPUT_ENTER},
     "Enter",
     "key",
     "go to the event's key; on a prefix, follow all its changes",
     BINDING_BOTTOM,
     run_follow,
     why_not_follow,
     follow_label},
    {{' ', 'z'},
     "Space z",
     "pause",
     "hold the stream still, with every change around this point; or resume",
     BINDING_BOTTOM,
     run_pause,
     why_no_stream,
     pause_label},
    {{INPUT_TAB},
     "Tab",
     "next stream",
     "the next stream; with only one, move into the details",
     BINDING_BOTTOM,
     run_tab,
     why_not_tab,
     tab_label},
    {{INPUT_RIGHT},
     "Right",
     "open",
     "show the change on the whole screen, and step through the key's versions",
     BINDING_BOTTOM,
     run_view,
     .why_not = why_no_event},
    {{'f'},
     "f",
     "file",
     "save recent and future events to a file; press again to stop",
     BINDING_BOTTOM,
     run_save,
     why_no_stream,
     save_label},
    {{'a'},
     "a",
     "add watch",
     "watch another key or prefix, without limits, optionally from the past",
     BINDING_BOTTOM,
     .run = run_add},
    {{'e'}, "e", "edit watch", "change what this stream watches", 0, run_edit, .why_not = why_no_stream},
    {{'x', INPUT_DELETE}, "x Del", "stop watch", "close this stream", 0, run_end, .why_not = why_no_stream},
    {{'y'}, "y", "copy value", "copy the event's value", 0, run_copy, .why_not = why_not_copy},
    {{'V'},
     "V",
     "reveal",
     "show the values of this event's Secret, until another one is selected",
     0,
     run_reveal,
     .why_not = why_not_reveal},
    {{INPUT_LEFT},
     "Left",
     "back",
     "back from a followed prefix, or to the previous view",
     0,
     .run = run_left},
    {{INPUT_HOME, 'g'},
     "Home g",
     "oldest",
     "the stream's first event; from there, the oldest one that the server has",
     0,
     run_start,
     .why_not = why_no_stream},
    {{INPUT_END, 'G'},
     "End G",
     "newest",
     "the newest event, and follow",
     0,
     run_newest,
     .why_not = why_no_stream},
    {{INPUT_F(5), INPUT_CONTROL('R')},
     "F5 ^R",
     "reload",
     "continue a stream that has failed",
     0,
     run_retry,
     .why_not = why_not_retry},
    VIEW_MOVES, /* Home and End above take precedence */
};

/* ---- the view's life cycle ---- */

static void init(struct view *view, struct app *app)
{
    view_of(view)->streams = app_streams(app);
}

static void enter(struct view *view, struct app *app)
{
    struct stream_view *own = view_of(view);
    if (own->is_sent) return;

    /* The tab opens on the present, unless the user has paused. */
    for (size_t i = 0; i < own->streams->count; i++) {
        struct stream *stream = own->streams->items[i];
        if (stream->budget != NULL && stream->window.is_pinned && !stream->window.is_paused)
            stream_window_go_to_end(&stream->window);
    }
    own->wants_automatic_streams = !app_watch_all(app);
}

static void note(struct view *view, const struct model *model)
{
    struct stream_view *own = view_of(view);
    (void)model;
    if (!app_pace_streams(view->app)) own->wants_automatic_streams = true;
    if (own->wants_automatic_streams && app_has_open(view->app, view->type))
        own->wants_automatic_streams = !app_watch_all(view->app);
}

static void tick(struct view *view, struct app *app)
{
    /* Poll for the authors of changes only if the user's access is unlimited, because members tell them only
     * to root. */
    if (!app_model(app)->access.is_limited) member_poll_refresh(&view_of(view)->authors, app_model(app));
}

static void deinit(struct view *view)
{
    stream_view_drop_requests(view_of(view));
    pane_deinit(&view_of(view)->pane);
}

const struct view_type view_stream = {
    .name = "watch",
    .aliases = {"events"},
    .help = "watch the changes of keys live, as a stream",
    .legend = "new\ta put that has created the key\n"
              "lease ended\tthe key went with its lease, whether that was revoked or has run out\n"
              "gone\tthe key was deleted before the stream began, by a client or with its lease\n"
              "gap\trevisions that were compacted\n"
              "20 of 3,100\tthere are more changes than the tab fetches by itself, so it shows the newest\n"
              "TIME\twhen the event arrived; earlier: before the stream began, at an unknown time\n"
              "REV\tthe revision of the change\n"
              "BY\tthe client that has made it, if the members remember\n"
              "SIZE\tof the new value\n"
              "VALUE\tthe value, with an arrow from each old part to the new one\n",
    .size = sizeof(struct stream_view),
    VIEW_BINDINGS(bindings),
    .filter = set_filter,
    .filter_text = view_filter_text,
    .completeness = stream_view_completeness,
    .init = init,
    .deinit = deinit,
    .enter = enter,
    .note = note,
    .tick = tick,
    .layout = stream_view_layout,
    .draw = stream_view_draw,
    .click = click,
    .move = move_by,
    .page = page_size,
    .wheel_rows = 3,
    .where = where,
    .go = go,
    .back = stop_following,
    .foremost_keys = foremost_keys,
    .find = find,
    .next_request = stream_view_next_request,
    .answer = stream_view_answer,
    /* A deleted key's lease must be looked up at once, to tell a client's deletion from the end of the
     * lease. */
    .asks_while_hidden = true,
};
