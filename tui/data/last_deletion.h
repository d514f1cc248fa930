/* last_deletion: finds the newest deletion of a key that passes a filter, in the history since the last compaction.
 *
 * It watches only deletions, so no value is fetched. A server does not tell when such a watch has caught up. The watch
 * therefore stays open, and the result is the newest deletion so far. There is no I/O here; see watch_feed.h and
 * key_request.h. */
#ifndef TUI_DATA_LAST_DELETION_H
#define TUI_DATA_LAST_DELETION_H

#include "api/time_record.h"
#include "tui/data/filter.h"
#include "tui/data/key_request.h"
#include "tui/data/watch_feed.h"

/* Zero-initialised is idle. It must not be moved. */
struct last_deletion {
    struct buf key;
    int64_t revision;        /* of the deletion; 0: none has been found */
    struct time_period made; /* when that was, if the member has told */
    bool has_others;         /* other deleted keys pass the filter, too */
    struct feed feed;

    /* These are private. */
    struct buf start, end, filter_text;
    struct filter *filter;
    int64_t timed_revision; /* the revision whose time was last asked for */
    bool awaits_time;
    Cetcdpb__RevisionTimesRequest times_request;
};

/* Searches the keys with the prefix `path` that pass the filter or, if that is "", the key `path` itself. Does nothing
 * if that search is running. `source` is borrowed. */
void last_deletion_search(struct last_deletion *last, const struct feed_source *source, struct bytes path,
                          const char *filter);
bool last_deletion_is_about(const struct last_deletion *last, struct bytes path, const char *filter);
/* Ends the search, forgets its result, and frees the memory. */
void last_deletion_clear(struct last_deletion *last);

bool last_deletion_next(struct last_deletion *last, struct key_request *request);
void last_deletion_answer(struct last_deletion *last, const struct key_answer *answer);

#endif
