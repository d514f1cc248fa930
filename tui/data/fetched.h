/* fetched: the completeness of lists that come whole in one answer, and are asked for again and again.
 *
 * The views share these rules, so that the same situation has the same words everywhere. `what` names the list, as in
 * "the leases". */
#ifndef TUI_DATA_FETCHED_H
#define TUI_DATA_FETCHED_H

#include "tools/triage/collect/model.h"
#include "tui/data/completeness.h"
#include "tui/data/key_request.h"

/* Records the answer to a view's own request, as the model does for those of the collector. */
void fetched_take(struct model_fetch *fetch, const struct key_answer *answer);

struct completeness fetched_completeness(const struct model *model, const struct model_fetch *fetch,
                                         const char *what);
/* For a list that this user was denied. */
struct completeness fetched_refusal(const struct model *model, const char *what);
/* For all that the members replicate. Without a quorum, the one that answers may be behind, so nothing is complete. */
struct completeness fetched_replicated(const struct model *model, struct completeness list);
struct completeness fetched_leases(const struct model *model);

/* For a list to which each member adds a part. `fetch_of` returns NULL for a member that cannot supply one. */
typedef const struct model_fetch *fetched_part_fn(const void *context, const struct model_member *member);
struct completeness fetched_from_each(const struct model *model, fetched_part_fn *fetch_of,
                                      const void *context, const char *what);

#endif
