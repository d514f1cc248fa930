/* checkpoints: copies of the simulated cluster (stage/region.h) at earlier events, so that a rewind need not replay
 * from the start. Each records the options and actions that led to it, so it serves every branch with the same past. */
#ifndef TUI_LAB_SESSION_CHECKPOINTS_H
#define TUI_LAB_SESSION_CHECKPOINTS_H

#include "tui/lab/session/journal.h"

enum { CHECKPOINT_EVERY = 2048 /* events */, CHECKPOINTS_MAX = 48 };

/* A copy of the simulated cluster right after an event, before the user's actions that follow that event. */
struct checkpoint {
    uint64_t event;
    size_t actions; /* the number of actions before the event */
    uint32_t past;  /* a checksum of those actions and of the options */
    struct buf image;
};

/* A zeroed struct has no checkpoints. */
struct checkpoints {
    struct checkpoint items[CHECKPOINTS_MAX];
    size_t count;
};

void checkpoints_deinit(struct checkpoints *checkpoints);
/* Returns the journal's latest checkpoint at or before the event, or NULL. */
const struct checkpoint *checkpoints_find(const struct checkpoints *checkpoints,
                                          const struct journal *journal, uint64_t event);
/* Saves the cluster, which must be at this event, unless that checkpoint exists. It may evict other checkpoints. */
void checkpoints_add(struct checkpoints *checkpoints, const struct journal *journal, uint64_t event);

#endif
