/* selection: what belongs together in several sources. Private to src/rescue.
 *
 * Indexes and revisions mean something only within one history. A backup may be from another cluster, or from
 * before a restore, and a directory may have gone its own way with --force-new-cluster. The furthest log decides;
 * without a log, the highest revision.
 */
#ifndef RESCUE_SELECTION_H
#define RESCUE_SELECTION_H

#include "rescue/doubts.h"

struct selection {
    const struct rescue_source *leading;
    struct history history; /* of all logs */
    struct {
        struct state *items; /* those of the leading source first; they share their rows with the sources */
        size_t count;
    } states;
    size_t own_states;
    struct {
        const struct state_rows **items;
        size_t count;
    } loose;
    const struct state
        *unplaced;        /* the newest of those without an index; its rows are among the loose ones */
    bool begins_empty;    /* the history's first entry was applied to an empty database */
    bool has_last_entry;  /* the logs show that no later entry was acknowledged */
    struct writes writes; /* private */
};

/* Notes what it leaves out. Call selection_deinit after an error, too. */
struct error *selection_init(struct selection *selection, struct rescue_source *const *sources, size_t count,
                             struct doubts *doubts) __attribute__((warn_unused_result));
void selection_deinit(struct selection *selection);
/* Decodes the history at the first call. */
const struct writes *selection_writes(struct selection *selection);

#endif
