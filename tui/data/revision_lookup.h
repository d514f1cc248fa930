/* revision_lookup: asks a cluster or stored data, without blocking, which revision it had at a time, or when a
 * revision was made. It gets the same answer as --at (client/times.h), from the members that are up. */
#ifndef TUI_DATA_REVISION_LOOKUP_H
#define TUI_DATA_REVISION_LOOKUP_H

#include "tools/triage/collect/model.h"

struct client;
struct revision_lookup;

/* The result of a lookup. What could not be learnt is 0. */
struct revision_found {
    int64_t wall, revision;
    bool is_exact;       /* otherwise further revisions may have been made before `wall` */
    const char *failure; /* why the members gave no answer, or NULL; valid during the callback */
};

typedef void revision_found_fn(void *context, const struct revision_found *found);

/* Exactly one of `wall` and `revision` is given, and the other is 0. `done` is called later, from the client's loop,
 * and the lookup is freed after that. */
struct revision_lookup *revision_lookup_start(struct client *client, const struct model *model, int64_t wall,
                                              int64_t revision, revision_found_fn *done, void *context)
    __attribute__((returns_nonnull, warn_unused_result));
/* Ends a lookup without a call of `done`. Accepts NULL. */
void revision_lookup_cancel(struct revision_lookup *lookup);

#endif
