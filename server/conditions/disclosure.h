/* disclosure: the part of a member's report that a user without the root role may see (doc/api.md).
 *
 * Such a user sees what kind of trouble the member has, but nothing about its host or about other clients. A
 * field is left out unless disclosure.c lists it, so only administrators see new fields, including those of
 * later releases. Any thread. */
#ifndef SERVER_CONDITIONS_DISCLOSURE_H
#define SERVER_CONDITIONS_DISCLOSURE_H

#include "base/arena.h"

#include "conditions.pb-c.h"

/* Returns the limited report, which is in `arena` and borrows strings from `report`. */
Cetcdpb__Report *disclosure_limit(const Cetcdpb__Report *report, struct arena *arena);

#endif
