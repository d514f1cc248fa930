/* edit: changes to the data directory of a stopped member that its cluster cannot make, because nobody can
 * log in or the members cannot reach each other.
 *
 * The directory is checked as at a start, and committed entries that the database lacks are applied first, so
 * that none of them undoes the change. The other members do not learn of a change, so no edit may make this
 * member apply later entries differently from them. */
#ifndef RESCUE_EDIT_H
#define RESCUE_EDIT_H

#include "member/member.h"

struct edit {
    struct member member;
    struct cluster *cluster;
    struct raft_hard_state hard_state;
};

/* Opens a data directory without changing it. It uses only the directories, `fs` and `logger` of the options. Returns
 * ERROR_LOCKED while the member runs. After an error there is nothing to close. */
struct error *edit_open(struct edit *edit, const struct member_options *options,
                        const struct node_config *node) __attribute__((warn_unused_result));
/* Closes the directory, after making the changes durable if `error` is NULL. Returns the first error. */
struct error *edit_close(struct edit *edit, struct error *error) __attribute__((warn_unused_result));

/* Sets root's bcrypt hash on this member only. That is safe, because only the member that answers a login
 * checks the password. */
struct error *edit_root_password(struct edit *edit, struct bytes hash) __attribute__((warn_unused_result));
/* Turns authentication off with a log entry, which the next start applies. Refused if there are other members. */
struct error *edit_disable_auth(struct edit *edit, bool *was_enabled) __attribute__((warn_unused_result));
/* Gives members new peer addresses. `moved` identifies the members by name, as in --initial-cluster, or by
 * id. */
struct error *edit_peer_urls(struct edit *edit, const struct cluster_initial *moved)
    __attribute__((warn_unused_result));

#endif
