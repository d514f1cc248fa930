/* authors: who has made the latest revisions. Consecutive revisions of one caller share a place, and there are
 * AUTHORS_MAX places. Nothing of it is stored. Only the node's thread may use it. */
#ifndef ACCOUNTING_AUTHORS_H
#define ACCOUNTING_AUTHORS_H

#include "accounting/caller.h"

enum { AUTHORS_MAX = 1 << 15 };

struct authors;

struct authors *authors_new(void) __attribute__((returns_nonnull, warn_unused_result));
/* Accepts NULL. */
void authors_free(struct authors *authors);

/* Revisions must increase, and may have gaps. Takes a reference to the caller. NULL: a lease has expired. */
void authors_add(struct authors *authors, int64_t revision, struct caller *caller);
/* For a change that another member has received, of which the log tells only the user. */
void authors_add_user(struct authors *authors, int64_t revision, struct bytes user);

/* Fills in all but the header. */
void authors_list(const struct authors *authors, const Cetcdpb__AuthorsRequest *request, struct arena *arena,
                  Cetcdpb__AuthorsResponse *response);

#endif
