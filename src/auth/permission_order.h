/* permission_order: the order of a role's permissions after a grant.
 *
 * etcd appends the new permission, and sorts all by their keys with Go's sort.Sort, which is not stable. The order of
 * permissions on the same key matters, because a later grant replaces only the first of them. So members agree on a
 * user's rights only if they sort exactly alike.
 */
#ifndef AUTH_PERMISSION_ORDER_H
#define AUTH_PERMISSION_ORDER_H

#include "auth/store.h"

/* Whether etcd always puts a new permission behind the others on its key, in a role that then has this many. */
bool permission_order_is_stable(size_t count);
/* For the other roles: sorts the permissions after a grant has appended one. All but that last one must already be in
 * order. */
void permission_order_sort(struct auth_permission *permissions, size_t count);

/* Which other implementations might order the permissions differently than AUTH_ORDER_ETCD. */
struct permission_order_doubts {
    bool stable; /* a stable sort (AUTH_ORDER_STABLE) gives another order */
    bool old_go; /* an etcd that was built with Go before 1.19, which had another algorithm */
    bool any_go; /* any etcd: the result depends on Go's pseudo-random numbers, which have changed */
};

/* Finds which implementations might order the role's permissions differently once `added` is granted. Call it
 * before applying the grant. */
struct permission_order_doubts permission_order_doubts(const struct auth_role *role,
                                                       const struct auth_permission *added);

#endif
