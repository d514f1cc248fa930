/* kube_revert: the Kubernetes logic of `revert`. It is needed because controllers act on each object as soon as it
 * is restored. The steps are:
 *
 *     kube_revert_find_revision   for a namespace: the revision before its deletion   kube_revert_history.c
 *     kube_revert_read_past       loads the objects as they were
 *     kube_revert_plan            what to restore, what is unsafe, and the order      kube_revert_order.c
 *     plan_apply
 *     kube_revert_verify          checks which restored objects have survived
 *
 * With --namespace, this module fills the plan itself. Otherwise it only reorders the caller's plan, and warns. A
 * plan without Kubernetes objects stays as it is. All memory is in the shell's arena. */
#ifndef SHELL_TRANSFER_KUBE_REVERT_H
#define SHELL_TRANSFER_KUBE_REVERT_H

#include "shell/transfer/plan.h"
#include "tools/value/object.h"

/* A Kubernetes object, as it was at the revision to restore ("past") or as it is now ("present"). */
struct kube_revert_item {
    struct record record; /* must be first, for compare_keys */
    struct object object;

    /* Only for objects of the past: */
    const struct kube_revert_item *present; /* what its key holds now, or NULL */
    bool belongs;                           /* it belongs to the namespace that is being restored */
    bool is_written;
    /* The object comes back to life: it is written, and is currently missing, replaced or terminating. */
    bool returns;
    const struct kube_revert_item
        *rival; /* the present object that has taken its address, or its volume now bound to another claim */
    unsigned hazards; /* a bit set of enum hazard (kube_revert.c) */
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
    /* the API server's key prefix and the namespace, such as "/registry/" and "shop"; `space` may be empty */
    struct bytes prefix, space;
    bool overwrites;
    int64_t settle; /* how long to wait for the controllers to react, in nanoseconds */

    struct kube_revert_items past, present;
    size_t kept;    /* how many objects of the namespace have changed since, and are left as they are */
    bool is_unsafe; /* kube_revert_plan has found hazards, and printed warnings */
    /* Some hazard must stop the command: with --namespace any, and otherwise one that is certain to do harm. */
    bool must_stop;
};

/* Sets *revision to the last revision in `source` before the namespace's deletion began. If *revision is not
 * 0 on entry, the search goes backwards from there. */
struct error *kube_revert_find_revision(const struct kube_revert *kube, struct bulk_client source,
                                        int64_t *revision) __attribute__((warn_unused_result));
/* Decodes the records `old` into kube->past. They were read from `source`, which must still be open. */
void kube_revert_read_past(struct kube_revert *kube, struct bulk_client source, const struct records *old);
/* Adds to `keys`, newest first, the namespace's objects that were deleted shortly before `revision`, as
 * `kubectl delete -f` does. Leaves out those that their owners would recreate. Returns a revision at which
 * they all exist, or 0 if there are none. */
int64_t kube_revert_find_missed(const struct kube_revert *kube, struct bulk_client source, int64_t revision,
                                struct words *keys);
/* Completes and orders the plan, and prints warnings about hazards. `now` has the current keys of the same
 * range as kube->past. */
void kube_revert_plan(struct kube_revert *kube, const struct records *now);
/* Waits for the controllers to react. If they have removed or replaced any restored objects, prints those and
 * returns an error. */
struct error *kube_revert_verify(const struct kube_revert *kube) __attribute__((warn_unused_result));

/* ---- For the files of this module ---- */

/* Decodes a record, which it borrows. */
struct kube_revert_item kube_revert_item_of(const struct kube_revert *kube, const struct record *record);
/* Find an object by its key, or by its UID, alias or address; NULL if there is none. */
struct kube_revert_item *kube_revert_at(const struct kube_revert_items *set, struct bytes key);
struct kube_revert_item *kube_revert_find(const struct kube_revert_items *set, struct bytes name);
/* Whether the object's Namespace is restored too. Until the Namespace exists, an API server creates and
 * updates nothing in it. */
bool kube_revert_restores_namespace_of(const struct kube_revert *kube, const struct kube_revert_item *item);
/* If `item` is terminating, replaces it by its last version that was not, and sets *revision to the last
 * revision with that version. */
struct error *kube_revert_rewind(const struct kube_revert *kube, struct bulk_client source,
                                 struct kube_revert_item *item, int64_t *revision)
    __attribute__((warn_unused_result));
void kube_revert_order(const struct kube_revert *kube);

#endif
