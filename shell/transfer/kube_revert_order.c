/* Orders a plan so that running controllers do the least harm.
 *
 * Kubernetes deletes a dependent whose owner is missing, and creates new dependents for an owner that lacks
 * them. Writing both in one transaction prevents neither: controllers learn of each resource through a
 * separate watch, and the garbage collector remembers that the old UIDs were deleted.
 *
 * But nothing can be created in a missing namespace, which shields its objects from the controllers. So they
 * are restored in stages, owners first, with a pause between stages for the watches to catch up, and the
 * Namespace comes last. Objects without that shield are restored by families (an owner with its dependents),
 * each in one transaction if it fits. Small families go first, since they hold what workloads use: claims,
 * Secrets, ConfigMaps. */
#include "shell/transfer/kube_revert.h"

#include "base/number.h"

#include <assert.h>
#include <stdlib.h>

enum {
    STAGE_DEEPEST = 8, /* deeper dependents share this stage, which limits the number of pauses */
    STAGE_LATE, /* objects with unknown owners, and EndpointSlices, which are dropped without their Pods */
    STAGE_NAMESPACE,
    PAUSES_PER_SETTLE = 5,
    UNPLACED = INT32_MAX,
};

/* One change of the plan, with the values that determine its position in the order. */
struct ordered_change {
    struct plan_change change;
    const struct kube_revert_item *item; /* the object that the change brings back; NULL for other changes */
    int64_t stage;
    int64_t depth;                 /* greater than the depth of its owners; UNPLACED until it is known */
    struct ordered_change *family; /* a union-find forest of owners and dependents in the same stage */
    int64_t weight;                /* in a family's root: the family's size, by which families are sorted */
};

struct order {
    const struct kube_revert *kube;
    struct ordered_change *
        *by_item; /* indexed like kube->past.items; NULL for objects that are not brought back */
};

static struct ordered_change *family_of(struct ordered_change *ordered_change)
{
    for (; ordered_change->family != ordered_change; ordered_change = ordered_change->family)
        ordered_change->family = ordered_change->family->family;
    return ordered_change;
}

static struct ordered_change *owner_of(const struct order *order, const struct ordered_change *ordered_change,
                                       size_t index)
{
    const struct kube_revert_items *past = &order->kube->past;
    const struct kube_revert_item *owner =
        kube_revert_find(past, ordered_change->item->object.owners.items[index]);
    return owner == NULL ? NULL : order->by_item[owner - past->items];
}

/* Sets the stage and depth of an object, so that it follows its owners. Returns false if an owner has not
 * been placed yet. */
static bool place(const struct order *order, struct ordered_change *ordered_change)
{
    const struct object *object = &ordered_change->item->object;
    bool is_shielded = kube_revert_restores_namespace_of(order->kube, ordered_change->item);
    /* An IPAddress also waits for a later stage than its owner, because an API server deletes an old
     * IPAddress at once if it has not yet seen its Service. */
    bool waits = is_shielded || object->kind == OBJECT_IP_ADDRESS;
    int64_t stage = object->kind == OBJECT_NAMESPACE ? STAGE_NAMESPACE : 0, depth = 0;
    if (is_shielded && (object->is_unreadable || object->kind == OBJECT_ENDPOINT_SLICE)) stage = STAGE_LATE;

    for (size_t i = 0; i < object->owners.count; i++) {
        const struct ordered_change *owner = owner_of(order, ordered_change, i);
        if (owner == NULL) continue;
        if (owner->depth == UNPLACED) return false;
        stage = max_int64(stage, owner->stage + (waits && owner->stage < STAGE_DEEPEST));
        depth = max_int64(depth, owner->depth);
    }
    ordered_change->stage = stage;
    ordered_change->depth = depth + 1;
    return true;
}

static void join_owners(const struct order *order, struct ordered_change *ordered_change)
{
    for (size_t i = 0; ordered_change->item != NULL && i < ordered_change->item->object.owners.count; i++) {
        struct ordered_change *owner = owner_of(order, ordered_change, i);
        assert(owner == NULL || owner->stage <= ordered_change->stage);
        if (owner == NULL || owner->stage != ordered_change->stage) continue;
        struct ordered_change *kept = family_of(owner), *joined = family_of(ordered_change);
        if (kept != joined) kept->weight += joined->weight;
        joined->family = kept;
    }
}

static int compare_order(const void *left, const void *right)
{
    struct ordered_change *a = *(struct ordered_change *const *)left,
                          *b = *(struct ordered_change *const *)right;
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
    struct ordered_change *ordered = arena_alloc(arena, plan->count * sizeof(*ordered));
    struct ordered_change **sorted = arena_alloc(arena, plan->count * sizeof(*sorted));

    for (size_t i = 0; i < plan->count; i++) {
        const struct kube_revert_item *item = kube_revert_at(&kube->past, plan->changes[i].key);
        struct ordered_change *ordered_change = sorted[i] = &ordered[i];
        *ordered_change = (struct ordered_change){.change = plan->changes[i],
                                                  .depth = UNPLACED,
                                                  .family = ordered_change,
                                                  .weight = 1};
        if (item == NULL || !item->returns) continue;
        order.by_item[item - kube->past.items] = ordered_change;
        ordered_change->item = item;
        ordered_change->stage =
            STAGE_NAMESPACE; /* the default, kept by objects that own each other and so are never placed */
        /* sort it last: any family may own it */
        if (item->object.is_unreadable) ordered_change->weight += (int64_t)plan->count;
        /* the API server may recreate it first */
        ordered_change->change.yields = item->object.kind == OBJECT_IP_ADDRESS;
    }

    for (bool has_placed = true; has_placed;) {
        has_placed = false;
        for (size_t i = 0; i < plan->count; i++)
            if (ordered[i].item != NULL && ordered[i].depth == UNPLACED && place(&order, &ordered[i]))
                has_placed = true;
    }
    for (size_t i = 0; i < plan->count; i++) join_owners(&order, &ordered[i]);
    qsort(sorted, plan->count, sizeof(*sorted), compare_order);

    for (size_t i = 0; i < plan->count; i++) {
        plan->changes[i] = sorted[i]->change;
        if (i == 0) continue;
        plan->changes[i - 1].with_next = family_of(sorted[i - 1]) == family_of(sorted[i]);
        if (sorted[i - 1]->stage != sorted[i]->stage)
            plan->changes[i].pause = kube->settle / PAUSES_PER_SETTLE;
    }
}
