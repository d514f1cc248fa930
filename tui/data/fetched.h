/* fetched: works out the completeness (completeness.h) of lists that are fetched whole at each refresh.
 *
 * It goes by the outcome of the last request and by which members answer. All views share these rules, so that the same
 * situation has the same words everywhere. `what` names the list, as in "the leases". */
#ifndef TUI_DATA_FETCHED_H
#define TUI_DATA_FETCHED_H

#include "tools/triage/collect/model.h"
#include "tui/data/completeness.h"
#include "tui/data/key_request.h"

/* Records in `fetch` whether a view's request has succeeded, and when or why not. */
void fetched_take(struct model_fetch *fetch, const struct key_answer *answer);

struct completeness fetched_completeness(const struct model *model, const struct model_fetch *fetch,
                                         const char *what);
/* The state of a list that the user has no permission to read. */
struct completeness fetched_refusal(const struct model *model, const char *what);
/* Downgrades the state of a list of replicated data if there is no quorum, because the answering member may lag. */
struct completeness fetched_replicated(const struct model *model, struct completeness list);
struct completeness fetched_leases(const struct model *model);

/* fetched_from_each gives the state of a list to which each member adds a part. This callback returns the outcome of a
 * member's request, or NULL if the member does not support it. */
typedef const struct model_fetch *fetched_part_fn(const void *context, const struct model_member *member);
struct completeness fetched_from_each(const struct model *model, fetched_part_fn *fetch_of,
                                      const void *context, const char *what);

#endif
