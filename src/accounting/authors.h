/* authors: remembers which client wrote each of the latest revisions, so that the tools can show who changed a key.
 *
 * It is a ring of AUTHORS_MAX runs, in memory only. A run is a series of consecutive revisions by one caller. Only the
 * node's thread may use it. */
#ifndef ACCOUNTING_AUTHORS_H
#define ACCOUNTING_AUTHORS_H

#include "accounting/caller.h"

enum { AUTHORS_MAX = 1 << 15 };

struct authors;

struct authors *authors_new(void) __attribute__((returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void authors_free(struct authors *authors);

/* Records `caller` as the author of a revision, and takes a reference to the caller. A NULL caller means that
 * a lease expired. Revisions must increase, and may have gaps. */
void authors_add(struct authors *authors, int64_t revision, struct caller *caller);
/* Records the author of a write that came through another member. Only the user name is known, from the raft
 * log. */
void authors_add_user(struct authors *authors, int64_t revision, struct bytes user);

/* Answers an Authors request. The response header is left to the caller. */
void authors_list(const struct authors *authors, const Cetcdpb__AuthorsRequest *request, struct arena *arena,
                  Cetcdpb__AuthorsResponse *response);

#endif
