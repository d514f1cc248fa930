/* interval_tree: imitates etcd's permission check for ranges whose end is not greater than their key.
 *
 * Such a range is empty, so a request for it does nothing. But all members must agree on whether it is
 * permitted, because in a transaction this affects everything else. etcd searches a red-black tree of the
 * permissions' ranges and skips subtrees that cannot overlap the request. For an empty range it skips too
 * many: a range to the left of the request's key that does not begin before the request's end hides
 * everything below it. So the result depends on the shape of the tree, which depends on the order of the
 * permissions. This module builds the same tree (Cormen, Leiserson, Rivest, Stein: insertion into a
 * red-black tree).
 */
#ifndef AUTH_INTERVAL_TREE_H
#define AUTH_INTERVAL_TREE_H

#include "auth/ranges.h"

/* `ranges` must be in the order in which etcd inserts them, including empty ones. An empty begin or end is
 * greater than all keys. The tree borrows their keys. Release it with free(). */
struct auth_interval_tree *auth_interval_tree_new(const struct auth_range *ranges, size_t count);
/* `end` must not be greater than `key`. */
bool auth_interval_tree_finds(const struct auth_interval_tree *tree, struct bytes key, struct bytes end);

#endif
