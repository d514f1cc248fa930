/* permission_order: the order of a role's permissions after a grant.
 *
 * etcd appends the new permission, and sorts all by their keys with Go's sort.Sort, which is not stable. The order of
 * permissions on the same key matters, because a later grant replaces only the first of them. So members agree on a
 * user's rights only if they sort exactly alike.
 */
#ifndef AUTH_PERMISSION_ORDER_H
#define AUTH_PERMISSION_ORDER_H

#include "auth/store.h"

/* All permissions but the last must be in order. */
void permission_order_sort(struct auth_permission *permissions, size_t count, enum auth_order order);

/* Who might sort differently than AUTH_ORDER_ETCD. */
struct permission_order_doubts {
    bool stable; /* AUTH_ORDER_STABLE does */
    bool old_go; /* an etcd that was built with Go before 1.19, which had another algorithm */
    bool any_go; /* any etcd: the result depends on Go's pseudo-random numbers, which have changed */
};

/* For a grant that is yet to be applied to the role. */
struct permission_order_doubts permission_order_doubts(const struct auth_role *role,
                                                       const struct auth_permission *added);

#endif
