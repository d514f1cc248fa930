/* usage_pages: answers a cetcdpb.UsageRequest by reading keys with their values: from an original etcd, or for a
 * user who may read only parts of the prefix.
 *
 * Pages have a few megabytes and are all of one revision. The caller should pause between them. History cannot be seen
 * this way and counts as zero. If the request has `since`, the keys are read at that revision, too.
 *
 * There is no I/O here:
 *
 *     while ((range = usage_pages_next(pages)) != NULL) usage_pages_add(pages, the answer to range);
 *     response = usage_pages_finish(pages, arena);
 */
#ifndef CLIENT_USAGE_PAGES_H
#define CLIENT_USAGE_PAGES_H

#include "api/usage.h"
#include "client/access.h"

struct usage_pages;

/* Counts the keys that `access` allows. Neither argument is kept. */
struct usage_pages *usage_pages_new(const Cetcdpb__UsageRequest *request, const struct access *access)
    __attribute__((returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void usage_pages_free(struct usage_pages *pages);
/* The request for the next page, valid until the next call; NULL: all are read. */
const Etcdserverpb__RangeRequest *usage_pages_next(struct usage_pages *pages);
void usage_pages_add(struct usage_pages *pages, const Etcdserverpb__RangeResponse *page);
/* Sets *done to the number of keys read, and *total to the number known to exist. Both are 0 before the first
 * page. */
void usage_pages_progress(const struct usage_pages *pages, uint64_t *done, uint64_t *total);
/* Builds the response in `arena`, and frees `pages`. The response's `since` is 0 if growth is not known. */
Cetcdpb__UsageResponse *usage_pages_finish(struct usage_pages *pages, struct arena *arena);

#endif
