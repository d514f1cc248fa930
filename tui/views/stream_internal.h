/* The state that the files of the watch view share: stream.c has the key bindings, stream_draw.c the
 * drawing, and stream_requests.c asks the cluster for details that watch events lack. */
#ifndef TUI_VIEWS_STREAM_INTERNAL_H
#define TUI_VIEWS_STREAM_INTERNAL_H

#include "tui/app/app.h"
#include "tui/app/frame.h"
#include "tui/data/member_poll.h"
#include "tui/screen/table.h"

enum { STREAM_TABLES_MAX = 4, STREAM_REVISIONS_PER_REQUEST = 400, STREAM_COLUMNS = 7 };

/* A stream that is on the screen. */
struct stream_table {
    struct stream *stream;
    struct panel panel;
    struct table_layout columns;
    /* The width that each column needs. Widths only grow until the stream or the filter changes, so that
     * columns do not jump. */
    int widths[STREAM_COLUMNS];
    uint64_t measured_serial;
};

struct stream_view {
    struct view view;
    struct stream_list *streams;
    bool is_sent; /* the user was sent to one particular stream since the last layout */
    bool
        wants_automatic_streams; /* the automatic streams are to be opened as soon as the permissions are known */

    bool
        is_filter_new; /* the user has typed a filter, and it is not known yet whether that is a prefix of keys */
    struct buf probed_prefix, probed_end; /* the last filter for which that was asked */

    /* Set by stream_view_layout. */
    struct stream_table tables[STREAM_TABLES_MAX];
    size_t table_count;
    struct frame frame;
    struct pane pane;
    struct panel prefixes; /* takes the place of the pane while the selected stream shows samples */
    bool has_list;         /* there is a line that lists the streams */
    bool has_summary;      /* there is room for the line about the watchers of all programs */

    /* The event whose Secret is shown, as long as it stays selected; NULL: none. */
    const struct stream_event *revealed;
    int64_t revealed_revision; /* guards against a later event reusing the address of `revealed` */

    struct member_poll authors; /* asks each member which clients made the visible changes */
    Cetcdpb__AuthorsRequest authors_request;
    int64_t revisions[STREAM_REVISIONS_PER_REQUEST];
    /* Asks a member for the times of events that were read from the history, which have no arrival time. */
    Cetcdpb__RevisionTimesRequest times_request;
    int64_t timed_revisions[STREAM_REVISIONS_PER_REQUEST];
    /* The events whose times are being fetched, each with a reference. */
    struct stream_event *timed[STREAM_REVISIONS_PER_REQUEST];
    size_t timed_count;
    size_t leases_asked; /* the number of pending lease lookups */
};

/* ---- stream.c ---- */

/* These return the selected stream, and its selected event, which may be a gap. They return NULL if there is
 * none. */
struct stream *stream_view_stream(const struct view *view);
const struct stream_event *stream_view_event(const struct view *view);
/* Returns the selected stream's prefixes if they are shown; otherwise NULL. */
struct stream_prefixes *stream_view_prefixes(const struct view *view);
/* Returns the prefix that has the cursor, or NULL if the events have it. Only the user moves it between the two. */
const struct stream_prefix *stream_view_chosen_prefix(const struct view *view);
/* Shows all changes of the range in a stream of its own, which Esc ends. If the selected stream was opened in this
 * way, the new one replaces it. There must be a selected stream. */
void stream_view_follow(struct view *view, struct bytes key, struct bytes range_end);
/* Returns the stream that Esc returns to from the selected one, or NULL. */
struct stream *stream_view_origin(const struct view *view);
/* Returns the options for displaying the selected event's values, including whether its Secret is
 * revealed. */
struct value_options stream_view_values(const struct view *view);

/* ---- stream_draw.c ---- */

void stream_view_layout(struct view *view, const struct model *model, int width, int height);
void stream_view_draw(const struct view *view, const struct model *model, struct canvas *canvas);
struct completeness stream_view_completeness(const struct view *view, const struct model *model);

/* ---- stream_requests.c ---- */

/* Fills in the authors of the visible events from the members' responses, and lists their revisions in
 * authors_request for the next poll. */
void stream_view_find_authors(struct stream_view *own);
bool stream_view_next_request(struct view *view, struct key_request *request);
void stream_view_answer(struct view *view, const struct key_answer *answer);
void stream_view_drop_requests(struct stream_view *own);

#endif
