/* stream_prefixes: estimates from a sample of events under which prefixes most changes happen. */
#ifndef TUI_DATA_STREAM_PREFIXES_H
#define TUI_DATA_STREAM_PREFIXES_H

#include "tui/data/stream_event.h"

enum { STREAM_PREFIXES_MAX = 8 };

/* Zero-initialised is empty. */
struct stream_prefixes {
    struct stream_prefix {
        struct buf name;
        bool is_key;              /* one key that is written very often */
        double share;             /* of all events, including those under longer prefixes */
    } items[STREAM_PREFIXES_MAX]; /* the largest share first */
    size_t count, selected;
    bool is_chosen; /* the user has moved the cursor into the list, where it stays with its prefix */
};

/* Replaces the list with the prefixes of the newest events, of those that have arrived after the wall time `since`.
 * Keeps the list if there are none. */
void stream_prefixes_update(struct stream_prefixes *prefixes, const struct event_queue *events,
                            int64_t since);
void stream_prefixes_move(struct stream_prefixes *prefixes, long rows);
void stream_prefixes_clear(struct stream_prefixes *prefixes);

#endif
