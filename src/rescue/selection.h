/* selection: picks the logs and databases that belong to one history from several sources. Private to src/rescue.
 *
 * Indexes and revisions can be compared only within one history. A backup may be from another cluster or from before a
 * restore, and a directory may have diverged through --force-new-cluster. The source with the furthest log leads, or
 * without logs the one with the highest revision. Sources that contradict it are left out.
 */
#ifndef RESCUE_SELECTION_H
#define RESCUE_SELECTION_H

#include "rescue/loss_tracker.h"

struct selection {
    const struct rescue_source *leading;
    struct salvaged_entries entries; /* all logs, merged */
    struct {
        struct state *items; /* the leading source's states come first; rows are borrowed */
        size_t count;
    } states;
    size_t own_states; /* how many states are from the leading source */
    struct {
        const struct state_rows **items;
        size_t count;
    } loose;                      /* key rows from pages that belong to no usable state */
    const struct state *unplaced; /* the newest state without a raft index; its rows are in `loose` */
    bool begins_empty;            /* the history's first entry was applied to an empty database */
    bool has_last_entry;          /* the logs show that no later entry was acknowledged */
    struct writes writes;         /* private */
};

/* Adds a note to `tracker` for each source that is left out. Call selection_deinit after an error, too. */
struct error *selection_init(struct selection *selection, struct rescue_source *const *sources, size_t count,
                             struct loss_tracker *tracker) __attribute__((warn_unused_result));
void selection_deinit(struct selection *selection);
/* Returns the writes in the history, which are decoded on the first call. */
const struct writes *selection_writes(struct selection *selection);

#endif
