/* divergence: what a member keeps of its data after a majority has outvoted them. The majority may have been wrong.
 *
 *     snap/db.diverged        its former database (backend_preserve)
 *     snap/db.diverged.keys   the first keys whose history differs from that in the new one: one per line, for people
 */
#ifndef MEMBER_DIVERGENCE_H
#define MEMBER_DIVERGENCE_H

#include "member/member.h"

/* Writes the second file. Call it after the new database was installed, and before anything is committed to it. */
struct error *divergence_list_keys(const struct member *member) __attribute__((warn_unused_result));
/* Appends the path of the first file, and the keys. Returns false if there is no such file. Any thread. */
bool divergence_describe(const struct member *member, struct buf *out);

#endif
