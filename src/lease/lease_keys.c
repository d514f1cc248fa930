#include "lease/lease_keys.h"

static bool precedes(const struct lease_key *one, const struct lease_key *other)
{
    return bytes_compare(lease_key_bytes(one), lease_key_bytes(other)) < 0;
}

static struct lease_key **child_towards(struct lease_key *parent, const struct lease_key *key)
{
    return precedes(key, parent) ? &parent->before : &parent->after;
}

void lease_keys_insert(struct lease_key **tree, struct lease_key *key)
{
    while (*tree != NULL && (*tree)->hh.hashv >= key->hh.hashv) tree = child_towards(*tree, key);
    /* The new key becomes the root of this subtree, whose keys are split into its two children. */
    struct lease_key *rest = *tree, **before = &key->before, **after = &key->after;
    *tree = key;
    while (rest != NULL) {
        if (precedes(rest, key)) {
            *before = rest;
            before = &rest->after;
            rest = rest->after;
        } else {
            *after = rest;
            after = &rest->before;
            rest = rest->before;
        }
    }
    *before = *after = NULL;
}

void lease_keys_remove(struct lease_key **tree, struct lease_key *key)
{
    while (*tree != key) tree = child_towards(*tree, key);
    /* Merge the removed key's two subtrees into its place. */
    struct lease_key *before = key->before, *after = key->after;
    while (before != NULL && after != NULL) {
        if (before->hh.hashv >= after->hh.hashv) {
            *tree = before;
            tree = &before->after;
            before = before->after;
        } else {
            *tree = after;
            tree = &after->before;
            after = after->before;
        }
    }
    *tree = before != NULL ? before : after;
}

const struct lease_key *lease_keys_seek(const struct lease_key *tree, struct bytes from, bool after)
{
    const struct lease_key *found = NULL;
    while (tree != NULL) {
        int order = bytes_compare(lease_key_bytes(tree), from);
        bool fits = order > 0 || (order == 0 && !after);
        if (fits) found = tree;
        tree = fits ? tree->before : tree->after;
    }
    return found;
}
