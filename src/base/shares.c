#include "base/shares.h"

#include "base/container.h"

#include <assert.h>
#include <stdlib.h>

static struct shares *find(const struct shares *parent, uint64_t name)
{
    struct shares *group;
    HASH_FIND(hh, parent->by_name, &name, sizeof(name), group);
    return group;
}

static struct shares *find_or_add(struct shares *parent, uint64_t name)
{
    struct shares *group = find(parent, name);
    if (group != NULL) return group;

    group = mem_zalloc(1, sizeof(*group));
    group->name = name;
    group->parent = parent;
    TAILQ_INIT(&group->places);
    HASH_ADD(hh, parent->by_name, name, sizeof(name), group);
    return group;
}

/* Updates a group's position in its parent's heap after its count has changed, or frees the group if it is
 * empty. */
static void rank(struct shares *group)
{
    struct shares *parent = group->parent;
    if (group->count > 0) {
        heap_put(&parent->by_count, &group->rank, -(int64_t)group->count);
        return;
    }
    assert(parent->by_name != NULL);
    heap_remove(&parent->by_count, &group->rank);
    HASH_DEL(parent->by_name, group);
    free(group);
    if (parent->by_name == NULL) heap_deinit(&parent->by_count);
}

void shares_put(struct shares *shares, struct shares_place *place, const uint64_t *path, size_t depth)
{
    assert(depth > 0);
    shares->count++;

    struct shares *group = shares;
    for (size_t i = 0; i < depth; i++) {
        group = find_or_add(group, path[i]);
        heap_put(&group->parent->by_count, &group->rank, -(int64_t)++group->count);
    }
    shares_remove(place); /* leave the old group last, so that it is not freed if it is also the new one */
    TAILQ_INSERT_TAIL(&group->places, place, link);
    place->group = group;
}

void shares_remove(struct shares_place *place)
{
    if (place->group == NULL) return;
    TAILQ_REMOVE(&place->group->places, place, link);
    for (struct shares *group = place->group, *parent; group != NULL; group = parent) {
        parent = group->parent;
        group->count--;
        if (parent != NULL) rank(group);
    }
    place->group = NULL;
}

struct shares_place *shares_heaviest(const struct shares *shares)
{
    while (shares->by_name != NULL) shares = CONTAINER(heap_first(&shares->by_count), struct shares, rank);
    return TAILQ_FIRST(&shares->places);
}

size_t shares_count(const struct shares *shares, uint64_t name)
{
    const struct shares *group = find(shares, name);
    return group == NULL ? 0 : group->count;
}
