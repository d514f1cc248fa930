/* kube_revert: all that `revert` knows about Kubernetes, whose controllers act on each object as soon as it is back.
 *
 *     kube_revert_find_revision   for a namespace: when was it last whole?           kube_revert_history.c
 *     kube_revert_read_past       the objects as they were
 *     kube_revert_plan            what returns, what is unsafe, and in which order   kube_revert_order.c
 *     plan_apply
 *     kube_revert_verify          what has survived
 *
 * With a namespace, it fills the plan itself. Without one, it only reorders the caller's plan, and warns. A plan
 * without Kubernetes objects stays as it is. All memory is in the shell's arena. */
#ifndef SHELL_TRANSFER_KUBE_REVERT_H
#define SHELL_TRANSFER_KUBE_REVERT_H

#include "shell/transfer/plan.h"
#include "tools/value/object.h"

/* A Kubernetes object of the past or the present. */
struct kube_revert_item {
    struct record record; /* must be first, for compare_keys */
    struct object object;

    /* Only for objects of the past: */
    const struct kube_revert_item *present; /* what its key holds now, or NULL */
    bool belongs;                           /* to the namespace that was asked for */
    bool is_written;
    bool returns; /* it is written, and is now missing, replaced or terminating */
    const struct kube_revert_item
        *rival;       /* the object that now has its address or volume, or names the holder */
    unsigned hazards; /* a set of bits, see kube_revert.c */
};

struct kube_revert_items {
    struct kube_revert_item *items; /* in the order of their keys */
    size_t count;
    struct kube_revert_name *names; /* the index for kube_revert_find */
    size_t name_count;
};

struct kube_revert {
    /* Set by the caller: */
    struct plan *plan;
    struct bytes prefix, space; /* such as "/registry/" and "shop"; `space` may be empty */
    bool overwrites;
    int64_t settle; /* nanoseconds that the controllers get to react */

    struct kube_revert_items past, present;
    size_t kept;    /* objects of the namespace that now have another value, and keep it */
    bool is_unsafe; /* kube_revert_plan has printed why */
};

/* Sets *revision to the last one in `source` before the namespace's deletion began. If it is not 0, the search starts
 * there. */
struct error *kube_revert_find_revision(const struct kube_revert *kube, struct bulk_client source,
                                        int64_t *revision) __attribute__((warn_unused_result));
/* Loads the keys that were read from `source`, which must still be open. */
void kube_revert_read_past(struct kube_revert *kube, struct bulk_client source, const struct records *old);
/* Finds the namespace's objects that were deleted shortly before `revision`, newest first, as by `kubectl delete -f`.
 * Leaves out those that their owners would recreate. Returns the revision that has them all, or 0 if there are none. */
int64_t kube_revert_find_missed(const struct kube_revert *kube, struct bulk_client source, int64_t revision,
                                struct words *keys);
/* Completes and orders the plan, given the same range of keys as it is now. Prints what is unsafe. */
void kube_revert_plan(struct kube_revert *kube, const struct records *now);
/* Waits for the controllers, and then names the restored objects that they have removed. That is an error. */
struct error *kube_revert_verify(const struct kube_revert *kube) __attribute__((warn_unused_result));

/* ---- For the files of this module ---- */

/* Decodes a record, which it borrows. */
struct kube_revert_item kube_revert_item_of(const struct kube_revert *kube, const struct record *record);
/* Find an object by its key, or by its UID, alias or address; NULL if there is none. */
struct kube_revert_item *kube_revert_at(const struct kube_revert_items *set, struct bytes key);
struct kube_revert_item *kube_revert_find(const struct kube_revert_items *set, struct bytes name);
/* Whether the object's Namespace returns, too. Until then, an API server creates and updates nothing in it. */
bool kube_revert_restores_namespace_of(const struct kube_revert *kube, const struct kube_revert_item *item);
/* Replaces a terminating object by its last version that was not, and sets *revision to the last that had it. */
struct error *kube_revert_rewind(const struct kube_revert *kube, struct bulk_client source,
                                 struct kube_revert_item *item, int64_t *revision)
    __attribute__((warn_unused_result));
void kube_revert_order(const struct kube_revert *kube);

#endif
