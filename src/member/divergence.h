/* divergence: the files that a member keeps when its data differed from the majority's and was replaced. They are
 * kept because the majority may have been wrong.
 *
 *     snap/db.diverged        its former database (backend_preserve)
 *     snap/db.diverged.keys   the first keys whose history differs in the new database: one per line, for people
 */
#ifndef MEMBER_DIVERGENCE_H
#define MEMBER_DIVERGENCE_H

#include "member/member.h"

/* Writes db.diverged.keys. Call it after the new database was installed, and before anything is committed to
 * it. */
struct error *divergence_list_keys(const struct member *member) __attribute__((warn_unused_result));
/* Appends the path of db.diverged and the keys that differ. Returns false if db.diverged does not exist. Any
 * thread may call it. */
bool divergence_describe(const struct member *member, struct buf *out);

#endif
