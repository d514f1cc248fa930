/* latest_changes: the last few changes of keys, for the overview.
 *
 * The user has not asked for this watch, so it runs only while the overview is shown, and within a budget
 * (watch_sampler.h). Values are dropped as they arrive. There is no I/O here. */
#ifndef TUI_DATA_LATEST_CHANGES_H
#define TUI_DATA_LATEST_CHANGES_H

#include "tui/data/watch_sampler.h"

enum { LATEST_CHANGES_KEPT = 16 };

/* Zero-initialised means empty. It must not be moved. */
struct latest_changes {
    struct latest_change {
        int64_t revision;
        bool is_deletion;
        struct buf key;
    } items[LATEST_CHANGES_KEPT]; /* the newest first */
    size_t count;

    /* One feed for each range that the user may read. */
    struct latest_feed {
        struct feed feed;
        struct latest_changes *owner;
        struct watch_sampler sampler;
    } feeds[WATCH_BUDGET_RANGES];
    size_t feed_count;
    struct arena *arena;
    uint64_t generation; /* the access.generation for which the feeds were opened */
    struct watch_budget budget;
};

/* Call this at each refresh. Pass NULL as `source` while the overview is hidden, to stop watching. */
void latest_changes_tick(struct latest_changes *changes, const struct model *model,
                         const struct feed_source *source);
/* Why the list may lack changes, apart from the load; or NULL. */
const char *latest_changes_problem(const struct latest_changes *changes, const struct model *model);
/* Appends which part of the changes is shown, unless all are. */
void latest_changes_write_share(const struct latest_changes *changes, struct buf *out);
/* How many of the cluster's watchers are these feeds. Samples are too short to be counted there. */
size_t latest_changes_watchers(const struct latest_changes *changes);
void latest_changes_deinit(struct latest_changes *changes);

#endif
