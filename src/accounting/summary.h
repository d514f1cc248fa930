/* summary: merges the client statistics of several members into one view of the cluster, and formats them for etcdctl
 * and etcdtop.
 *
 * The input is the members' responses from the service cetcdpb.Clients, which may lack any field. Results are allocated
 * in `arena` and share memory with the input. Their callers and loads are never NULL. Any thread may use this
 * module. */
#ifndef ACCOUNTING_SUMMARY_H
#define ACCOUNTING_SUMMARY_H

#include "accounting/measure.h"
#include "base/buf.h"

enum { SUMMARY_LEASE_STATES_MAX = 1000 }; /* the most lease states in one ClientList response */

/* Merges ClientList responses. Each list of the result is sorted by descending load_weight. */
Cetcdpb__ClientListResponse *summary_of_clients(Cetcdpb__ClientListResponse *const *answers, size_t count,
                                                struct arena *arena) __attribute__((returns_nonnull));
/* Merges SlowLog responses, with the slowest request first. */
Cetcdpb__SlowLogResponse *summary_of_slow_logs(Cetcdpb__SlowLogResponse *const *answers, size_t count,
                                               struct arena *arena) __attribute__((returns_nonnull));

/* Whether a connection causes much more load than the other connections of its client, as a separate program would. */
bool summary_stands_out(const Cetcdpb__Connection *connection, const Cetcdpb__Client *client,
                        const struct load *all);

#define SUMMARY_NEARLY_ALL 0.9
/* Returns the longest key prefix that accounts for more than `share` (0 to 1) of the client's load by the
 * measure `id`, or NULL. */
Cetcdpb__RequestKind *summary_main_prefix(const Cetcdpb__Client *client, enum measure_id id, double share);

/* The user, or else the name in the certificate; may be empty. */
const char *summary_user(const Cetcdpb__Caller *caller);
/* Appends "alice at 10.0.0.7 (grpc-go/1.59.0)", without the parts that are unknown. */
void summary_write_caller(struct buf *out, const Cetcdpb__Caller *caller);
/* Appends the caller that wrote a revision, or "the expiry of its lease". Returns false if no member knows it. */
bool summary_write_author(struct buf *out, Cetcdpb__AuthorsResponse *const *answers, size_t count,
                          int64_t revision);
/* Appends a kind of request: "Range /registry/pods/…" with `ellipsis` after the prefix, "Range /registry/pods/… (single
 * keys)", "Watch /key", "Range (any key)" or "LeaseGrant". */
void summary_write_kind(struct buf *out, const Cetcdpb__RequestKind *kind, const char *ellipsis);
/* Appends a range of keys: "/a", "/a/…" for a prefix, "/a to /b", "from /a" or "(all keys)". */
void summary_write_keys(struct buf *out, const char *key, const char *range_end, const char *ellipsis);

#endif
