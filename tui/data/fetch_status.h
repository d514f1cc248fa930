/* fetch_status: works out the completeness (completeness.h) of lists that are fetched whole at each refresh.
 *
 * The result depends on the outcome of the last request and on which members answer. All views use these functions,
 * so that they word the same situation alike. `what` names the list, as in "the leases". */
#ifndef TUI_DATA_FETCH_STATUS_H
#define TUI_DATA_FETCH_STATUS_H

#include "tools/triage/collect/model.h"
#include "tui/data/completeness.h"
#include "tui/data/key_request.h"

/* Records in `fetch` whether a view's request has succeeded, and when or why not. */
void fetch_status_record(struct model_fetch *fetch, const struct key_answer *answer);

struct completeness fetch_status_of(const struct model *model, const struct model_fetch *fetch,
                                    const char *what);
/* Downgrades the state of a list of replicated data if there is no quorum, because the answering member may lag. */
struct completeness fetch_status_replicated(const struct model *model, struct completeness list);
struct completeness fetch_status_of_leases(const struct model *model);

/* Returns the outcome of the request to one member, or NULL if the member does not support the request. */
typedef const struct model_fetch *member_fetch_fn(const void *context, const struct model_member *member);
/* Returns the state of a list to which each member contributes a part. */
struct completeness fetch_status_of_members(const struct model *model, member_fetch_fn *fetch_of,
                                            const void *context, const char *what);

#endif
