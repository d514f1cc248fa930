/* watch_feed: delivers the events of a key range from a given position on, each once and in order, across broken watches.
 *
 * A source (feed_client.h) passes watch responses in, and opens a new watch when one breaks. The feed drops repeated
 * events, and calls its reader: a stream, or the latest changes. There is no I/O here. */
#ifndef TUI_DATA_WATCH_FEED_H
#define TUI_DATA_WATCH_FEED_H

#include "tui/data/completeness.h"

#include "rpc.pb-c.h"

/* A position in the history of a range. It can be inside a revision, which may have more events than fit in memory. */
struct position {
    int64_t revision;
    int64_t event; /* the index of the event within its revision */
};

static inline bool position_is_before(struct position a, struct position b)
{
    return a.revision != b.revision ? a.revision < b.revision : a.event < b.event;
}

/* The most bytes that the server may send ahead to a sample, and so the most that are wasted when it is stopped. */
enum { FEED_SAMPLE_WINDOW = 16 << 10 };

struct feed;

/* The callbacks that open and close a feed's watch. Neither may deliver events synchronously. */
struct feed_source {
    void *context;
    /* Starts a watch and sets feed->watch, or calls watch_feed_end if it cannot. */
    void (*start)(void *context, struct feed *feed);
    /* Ends the watch. It is only called while feed->watch is set. */
    void (*stop)(void *context, struct feed *feed);
};

/* The callbacks that receive a feed's events, after feed->next has advanced. They may stop or restart the feed, but not
 * free it. */
struct feed_reader {
    void (*on_event)(struct feed *feed, struct position at, const Mvccpb__Event *event, int64_t wall);
    /* Called when the events between `from` and feed->next were lost to a compaction. Optional. */
    void (*on_gap)(struct feed *feed, struct position from);
    /* Called after each response. Optional. */
    void (*on_progress)(struct feed *feed);
};

enum feed_state {
    FEED_IDLE,
    FEED_OPENING,     /* the server has not confirmed the watch */
    FEED_CATCHING_UP, /* past events may still be on their way */
    FEED_UNCONFIRMED, /* still catching up, but the server has long been silent */
    FEED_LIVE,
    FEED_BROKEN, /* the watch has broken, and the source is opening a new one */
    FEED_ENDED,
    FEED_REFUSED,
    FEED_REWOUND, /* the cluster's revision has gone back, as after a restore */
};

struct feed {
    /* The reader sets this first group of fields and zeroes the rest. The feed borrows what they point to. */
    struct bytes key, range_end;
    const struct feed_reader *reader;
    const struct feed_source *source;
    int64_t start_time;  /* if not 0, the source begins with the first revision after this time */
    bool omits_previous; /* events need no previous value */
    bool omits_puts;     /* only deletions are wanted; such a feed cannot tell when it has caught up */
    bool is_sample;      /* the feed is likely to be stopped after a few events */

    enum feed_state state;
    char *why;            /* the reason, if the feed has failed */
    struct position next; /* the next event to deliver; revision 0: start at the present */
    int64_t first;        /* the revision at which the present watch began */
    int64_t present;      /* the cluster's revision when that watch was created */
    int64_t seen;         /* the highest revision that a member has reported */
    int64_t compacted;    /* the revision after the last gap; 0: there was none */
    /* How far the current watch has got. A watch can only start at the beginning of a revision, so this may be
     * before `next`. */
    struct position sent;
    uint64_t stops; /* counts calls of watch_feed_stop, to notice when a callback stops the feed */
    void *watch;    /* the source's own state for this feed */
};

/* ---- For the reader ---- */

void watch_feed_start(struct feed *feed, struct position from);
/* Ends the feed's watch, and frees its memory. */
void watch_feed_stop(struct feed *feed);
bool watch_feed_has_failed(const struct feed *feed);
/* A feed counts as complete once it has caught up with the cluster. */
struct completeness watch_feed_completeness(const struct feed *feed);

/* ---- For the source ---- */

/* Processes one watch response or fragment. The watch must start at feed->next.revision, and its `created` response
 * must come first. A later response without events means that the watch has caught up. */
void watch_feed_handle_response(struct feed *feed, const Etcdserverpb__WatchResponse *response, int64_t wall);
/* Tells the feed that its watch has broken, and that the source will open a new one. */
void watch_feed_break(struct feed *feed);
/* Like watch_feed_break, for a watch that a compaction has ended. The feed skips to `revision`, and reports the gap. */
void watch_feed_skip(struct feed *feed, int64_t revision);
/* Marks the feed as failed. `state` is FEED_ENDED, FEED_REFUSED or FEED_REWOUND. */
void watch_feed_end(struct feed *feed, enum feed_state state, const char *why);

#endif
