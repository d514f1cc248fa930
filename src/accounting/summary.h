/* summary: for the tools. It adds up the answers of several members to cetcdpb.Clients, and words them.
 *
 * Answers may lack any field. Results lie in `arena`, and share memory with the answers. They have all their
 * callers and loads. Any thread.
 */
#ifndef ACCOUNTING_SUMMARY_H
#define ACCOUNTING_SUMMARY_H

#include "accounting/load.h"
#include "base/buf.h"

/* All lists have the heaviest first (load_weight). */
Cetcdpb__ClientListResponse *summary_of_clients(Cetcdpb__ClientListResponse *const *answers, size_t count,
                                                struct arena *arena) __attribute__((returns_nonnull));
/* The slowest first. */
Cetcdpb__SlowLogResponse *summary_of_slow_logs(Cetcdpb__SlowLogResponse *const *answers, size_t count,
                                               struct arena *arena) __attribute__((returns_nonnull));

/* Whether a connection has much more of the load than its client's others: as if it were another program. */
bool summary_stands_out(const Cetcdpb__Connection *connection, const Cetcdpb__Client *client,
                        const struct load *all);

/* The user, or else the name in the certificate; may be empty. */
const char *summary_user(const Cetcdpb__Caller *caller);
/* "alice at 10.0.0.7 (grpc-go/1.59.0)", without the parts that are unknown. */
void summary_write_caller(struct buf *out, const Cetcdpb__Caller *caller);
/* The same for who has made a revision, or "the expiry of its lease". Returns false if no answer knows it. */
bool summary_write_author(struct buf *out, Cetcdpb__AuthorsResponse *const *answers, size_t count,
                          int64_t revision);
/* "Range /registry/pods/…" with `ellipsis` after the prefix, "Range /registry/pods/… (single keys)",
 * "Watch /key", "Range (any key)", "LeaseGrant". */
void summary_write_kind(struct buf *out, const Cetcdpb__RequestKind *kind, const char *ellipsis);
/* "/a", "/a/…" for a prefix, "/a to /b", "from /a", "(all keys)". */
void summary_write_keys(struct buf *out, const char *key, const char *range_end, const char *ellipsis);

#endif
