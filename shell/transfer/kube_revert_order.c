/* Orders a plan so that running controllers do the least harm.
 *
 * A dependent without its owner is deleted, and an owner without its dependents gets new ones. One transaction does
 * not prevent either: controllers learn of each resource through a watch of its own, and the garbage collector
 * remembers that the old UIDs were deleted.
 *
 * But nothing can be created in a missing namespace. So its objects return in stages, owners first, with a pause in
 * which the watches catch up, and the Namespace comes last. Objects without that shield return by families, each in
 * one transaction if it fits. Small families go first, as they hold what workloads use: claims, Secrets, ConfigMaps. */
#include "shell/transfer/kube_revert.h"

#include "base/number.h"

#include <assert.h>
#include <stdlib.h>

enum {
    STAGE_DEEPEST = 8, /* limits the pauses: deeper dependents share it */
    STAGE_LATE, /* objects with unknown owners, and EndpointSlices, which are dropped without their Pods */
    STAGE_NAMESPACE,
    PAUSES_PER_SETTLE = 5,
    UNPLACED = INT32_MAX,
};

/* The place of a change in the order. */
struct turn {
    struct plan_change change;
    const struct kube_revert_item *item; /* NULL unless an object returns */
    int64_t stage;
    int64_t depth;       /* greater than that of its owners, or UNPLACED */
    struct turn *family; /* a union-find forest of owners and dependents in the same stage */
    int64_t weight;      /* at the root of a family: its size */
};

struct order {
    const struct kube_revert *kube;
    struct turn **by_item; /* for each object of the past; NULL unless it returns */
};

static struct turn *family_of(struct turn *turn)
{
    for (; turn->family != turn; turn = turn->family) turn->family = turn->family->family;
    return turn;
}

static struct turn *owner_of(const struct order *order, const struct turn *turn, size_t index)
{
    const struct kube_revert_items *past = &order->kube->past;
    const struct kube_revert_item *owner = kube_revert_find(past, turn->item->object.owners.items[index]);
    return owner == NULL ? NULL : order->by_item[owner - past->items];
}

/* Places an object after its owners. Returns false if one of them has no place yet. */
static bool place(const struct order *order, struct turn *turn)
{
    const struct object *object = &turn->item->object;
    bool is_shielded = kube_revert_restores_namespace_of(order->kube, turn->item);
    /* An API server deletes an old IPAddress at once if it has not yet seen its Service. */
    bool waits = is_shielded || object->kind == OBJECT_IP_ADDRESS;
    int64_t stage = object->kind == OBJECT_NAMESPACE ? STAGE_NAMESPACE : 0, depth = 0;
    if (is_shielded && (object->is_unreadable || object->kind == OBJECT_ENDPOINT_SLICE)) stage = STAGE_LATE;

    for (size_t i = 0; i < object->owners.count; i++) {
        const struct turn *owner = owner_of(order, turn, i);
        if (owner == NULL) continue;
        if (owner->depth == UNPLACED) return false;
        stage = max_int64(stage, owner->stage + (waits && owner->stage < STAGE_DEEPEST));
        depth = max_int64(depth, owner->depth);
    }
    turn->stage = stage;
    turn->depth = depth + 1;
    return true;
}

static void join_owners(const struct order *order, struct turn *turn)
{
    for (size_t i = 0; turn->item != NULL && i < turn->item->object.owners.count; i++) {
        struct turn *owner = owner_of(order, turn, i);
        assert(owner == NULL || owner->stage <= turn->stage);
        if (owner == NULL || owner->stage != turn->stage) continue;
        struct turn *kept = family_of(owner), *joined = family_of(turn);
        if (kept != joined) kept->weight += joined->weight;
        joined->family = kept;
    }
}

static int by_turn(const void *left, const void *right)
{
    struct turn *a = *(struct turn *const *)left, *b = *(struct turn *const *)right;
    if (a->stage != b->stage) return compare_int64(a->stage, b->stage);
    if (family_of(a) != family_of(b)) {
        a = family_of(a);
        b = family_of(b);
        if (a->weight != b->weight) return compare_int64(a->weight, b->weight);
    } else if (a->depth != b->depth) {
        return compare_int64(a->depth, b->depth);
    }
    return compare_int64(a - b, 0);
}

void kube_revert_order(const struct kube_revert *kube)
{
    struct plan *plan = kube->plan;
    struct arena *arena = plan->shell->arena;
    const struct order order = {kube, arena_zalloc(arena, kube->past.count * sizeof(*order.by_item))};
    struct turn *turns = arena_alloc(arena, plan->count * sizeof(*turns));
    struct turn **sorted = arena_alloc(arena, plan->count * sizeof(*sorted));

    for (size_t i = 0; i < plan->count; i++) {
        const struct kube_revert_item *item = kube_revert_at(&kube->past, plan->changes[i].key);
        struct turn *turn = sorted[i] = &turns[i];
        *turn = (struct turn){.change = plan->changes[i], .depth = UNPLACED, .family = turn, .weight = 1};
        if (item == NULL || !item->returns) continue;
        order.by_item[item - kube->past.items] = turn;
        turn->item = item;
        turn->stage =
            STAGE_NAMESPACE; /* objects that own each other are never placed, and stay here together */
        if (item->object.is_unreadable) turn->weight += (int64_t)plan->count; /* any family may own it */
        turn->change.yields = item->object.kind == OBJECT_IP_ADDRESS; /* the API server may be faster */
    }

    for (bool has_placed = true; has_placed;) {
        has_placed = false;
        for (size_t i = 0; i < plan->count; i++)
            if (turns[i].item != NULL && turns[i].depth == UNPLACED && place(&order, &turns[i]))
                has_placed = true;
    }
    for (size_t i = 0; i < plan->count; i++) join_owners(&order, &turns[i]);
    qsort(sorted, plan->count, sizeof(*sorted), by_turn);

    for (size_t i = 0; i < plan->count; i++) {
        plan->changes[i] = sorted[i]->change;
        if (i == 0) continue;
        plan->changes[i - 1].with_next = family_of(sorted[i - 1]) == family_of(sorted[i]);
        if (sorted[i - 1]->stage != sorted[i]->stage)
            plan->changes[i].pause = kube->settle / PAUSES_PER_SETTLE;
    }
}
