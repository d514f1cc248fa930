/* Decides which Kubernetes objects to restore, warns about the hazards of doing so, and checks the
 * outcome. */
#include "shell/transfer/kube_revert.h"

#include "base/array.h"
#include "shell/present/value_text.h"

#include <stdlib.h>

#define EACH_ITEM(item, set)                                                                                 \
    for (struct kube_revert_item *item = (set).items; item != (set).items + (set).count; item++)

/* ---- Indexing and finding objects ---- */

struct kube_revert_name {
    struct bytes name; /* must be first, for compare_keys */
    struct kube_revert_item *item;
};

static bool is_in_namespace(const struct kube_revert *kube, const struct object *object)
{
    return kube->space.size > 0 &&
           bytes_equal(object->kind == OBJECT_NAMESPACE ? object->alias : object->space, kube->space);
}

struct kube_revert_item kube_revert_item_of(const struct kube_revert *kube, const struct record *record)
{
    const struct shell *shell = kube->plan->shell;
    struct object object = object_read(record->key, record->value, shell->style.values.keyring, shell->arena);

    /* Whatever is stored under a key of the namespace belongs to it, even if the value does not say so. */
    const struct object by_key = object_from_key(record->key);
    bool exists = record->mod_revision != 0;
    if (exists && is_in_namespace(kube, &by_key) && !is_in_namespace(kube, &object)) object = by_key;
    return (struct kube_revert_item){.record = *record, .object = object};
}

static void add_name(struct kube_revert_items *set, struct bytes name, struct kube_revert_item *item,
                     struct arena *arena)
{
    if (name.size > 0)
        ARRAY_ADD_IN(arena, set->names, set->name_count, (struct kube_revert_name){name, item});
}

static struct kube_revert_items items_of(const struct kube_revert *kube, const struct records *records)
{
    struct arena *arena = kube->plan->shell->arena;
    struct kube_revert_items set = {.items = arena_alloc(arena, (records->count + 1) * sizeof(*set.items))};
    for (size_t i = 0; i < records->count; i++) {
        struct kube_revert_item *item = &set.items[set.count];
        *item = kube_revert_item_of(kube, &records->items[i]);
        if (item->object.kind == OBJECT_NONE) continue;
        set.count++;
        add_name(&set, item->object.uid, item, arena);
        add_name(&set, item->object.alias, item, arena);
        for (size_t k = 0; k < item->object.addresses.count; k++)
            add_name(&set, item->object.addresses.items[k], item, arena);
    }
    if (set.names != NULL) qsort(set.names, set.name_count, sizeof(*set.names), compare_keys);
    return set;
}

struct kube_revert_item *kube_revert_find(const struct kube_revert_items *set, struct bytes name)
{
    if (set->names == NULL) return NULL;
    const struct kube_revert_name *found =
        bsearch(&name, set->names, set->name_count, sizeof(*found), compare_keys);
    return found != NULL ? found->item : NULL;
}

struct kube_revert_item *kube_revert_at(const struct kube_revert_items *set, struct bytes key)
{
    return bsearch(&key, set->items, set->count, sizeof(*set->items), compare_keys);
}

static bool returns(const struct kube_revert *kube, struct bytes name)
{
    const struct kube_revert_item *item = kube_revert_find(&kube->past, name);
    return item != NULL && item->returns;
}

bool kube_revert_restores_namespace_of(const struct kube_revert *kube, const struct kube_revert_item *item)
{
    return returns(kube, item->object.space);
}

static bool will_exist(const struct kube_revert *kube, struct bytes name)
{
    const struct kube_revert_item *present = kube_revert_find(&kube->present, name);
    return returns(kube, name) || (present != NULL && !present->object.is_terminating);
}

/* ---- What belongs to a namespace ---- */

static bool is_owned_from_inside(const struct kube_revert *kube, const struct object *object)
{
    if (object->space.size > 0 || object->kind == OBJECT_NAMESPACE) return false;
    for (size_t i = 0; i < object->owners.count; i++) {
        const struct kube_revert_item *owner = kube_revert_find(&kube->past, object->owners.items[i]);
        if (owner != NULL && owner->belongs) return true;
    }
    return false;
}

void kube_revert_read_past(struct kube_revert *kube, struct bulk_client source, const struct records *old)
{
    kube->past = items_of(kube, old);
    EACH_ITEM (item, kube->past) {
        /* Skip objects with a lease. Only Events have one, and they would be restored without it and never
         * expire. */
        if (!is_in_namespace(kube, &item->object) || item->record.lease != 0) continue;
        /* If the history ends too early, the object stays terminating, which is reported as a hazard. */
        error_free(kube_revert_rewind(kube, source, item, &(int64_t){0}));
        item->belongs = true;
    }
    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        EACH_ITEM (item, kube->past)
            if (!item->belongs && is_owned_from_inside(kube, &item->object)) has_grown = item->belongs = true;
    }
}

/* Decides whether to write an object that belongs to the namespace. An object outside the namespace that
 * still exists, such as a volume, is never written: Kubernetes binds a volume to its old claim by itself. */
static void decide_whether_to_write(struct kube_revert *kube, struct kube_revert_item *item)
{
    const struct kube_revert_item *present = item->present;
    item->is_written = present == NULL;
    if (present == NULL || !is_in_namespace(kube, &item->object) ||
        plan_is_same(&present->record, &item->record))
        return;
    bool is_dying = present->object.is_terminating && bytes_equal(present->object.uid, item->object.uid);
    item->is_written = is_dying || kube->overwrites;
    kube->kept += !item->is_written;
}

/* ---- Hazards ---- */

enum hazard {
    TERMINATING,
    RECREATED,
    WAS_TERMINATING,
    UNREADABLE,
    DAMAGED,
    UNSHIELDED,
    ORPHANED,
    UNDEFINED,
    VOLUME_DELETED,
    VOLUME_DOOMED,
    TAKEN,
    UNRESERVED,
    UNRESERVABLE
};

#define STOP_CONTROLLERS_ADVICE "stop kube-controller-manager and your operators"

static const char *const hazard_texts[] = {
    [TERMINATING] = "This namespace is still being deleted, with all that returns to it. Wait until it is "
                    "gone, or " STOP_CONTROLLERS_ADVICE,
    [RECREATED] =
        "This namespace was created anew. Its new objects are kept unless you use --overwrite. Stop what has "
        "created it, and delete it first if you can",
    [WAS_TERMINATING] =
        "The deletion of these objects had already begun, and the controllers will finish it. Choose an "
        "earlier time; --namespace finds it if the history reaches that far",
    [UNREADABLE] = "These values are encrypted or cannot be decoded, so their owners are unknown. Give "
                   "--encryption-config, or " STOP_CONTROLLERS_ADVICE,
    [DAMAGED] =
        "These objects are damaged, and an API server may fail to list their kind once they are back. "
        "Choose another time or backup",
    [UNSHIELDED] = "Controllers may replace these objects while they return with their owners. To be "
                   "safe, " STOP_CONTROLLERS_ADVICE,
    [ORPHANED] = "No owner of these objects is among the keys that were read. The garbage collector deletes "
                 "them unless "
                 "one exists, so restore the owners first",
    [UNDEFINED] = "The CustomResourceDefinition of these objects was deleted. Restore it first",
    [VOLUME_DELETED] =
        "These volumes were deleted, and their data probably too. etcd cannot bring those back: stop the "
        "workloads until you have restored the storage",
    [VOLUME_DOOMED] =
        "These volumes are about to be deleted with their data. Stop their provisioner, and set their "
        "persistentVolumeReclaimPolicy to Retain",
    [TAKEN] = "The address, node port or volume of these objects was given to another. Delete that one, or "
              "create these anew",
    [UNRESERVED] = "Only --namespace checks and reserves the addresses and node ports of these Services. "
                   "They may be given "
                   "out twice until the API server repairs its records",
    [UNRESERVABLE] =
        "The record of the addresses or node ports in use is encrypted or unreadable, so those of these "
        "Services cannot be reserved. Let nobody create a Service until they are back and you have "
        "restarted an API server, which repairs the record",
};

static void note_hazard(struct kube_revert_item *item, enum hazard hazard, bool applies)
{
    if (applies) item->hazards |= 1U << hazard;
}

static void check_readable(struct kube_revert_item *item)
{
    note_hazard(item, item->object.is_damaged ? DAMAGED : UNREADABLE, item->object.is_unreadable);
}

/* Whether the object is missing and cluster-wide, so that it would return if the namespace owned it. */
static bool may_belong(const struct kube_revert *kube, const struct kube_revert_item *item)
{
    bool is_cluster_wide = item->object.space.size == 0 && item->object.kind != OBJECT_NAMESPACE;
    return kube->space.size > 0 && is_cluster_wide && item->present == NULL;
}

static void check_returning(const struct kube_revert *kube, struct kube_revert_item *item)
{
    const struct object *object = &item->object;
    note_hazard(item, WAS_TERMINATING, object->is_terminating);
    note_hazard(item, UNDEFINED,
                kube_revert_find(&kube->past, object->type) != NULL && !will_exist(kube, object->type));
    note_hazard(item, VOLUME_DELETED, object->kind == OBJECT_VOLUME && !object->is_retained);
    note_hazard(item, UNRESERVED, object->addresses.count > 0 && !item->belongs);
    for (size_t i = 0; i < object->addresses.count; i++) {
        const struct kube_revert_item *holder = kube_revert_find(&kube->present, object->addresses.items[i]);
        if (holder != NULL && holder != item->present) item->rival = holder;
    }
    note_hazard(item, TAKEN, item->rival != NULL);

    bool is_exposed = object->space.size > 0 && !kube_revert_restores_namespace_of(kube, item);
    bool has_owner = object->owners.count == 0 || object->kind == OBJECT_VOLUME;
    for (size_t i = 0; i < object->owners.count; i++) {
        has_owner = has_owner || will_exist(kube, object->owners.items[i]);
        note_hazard(item, UNSHIELDED, is_exposed && returns(kube, object->owners.items[i]));
    }
    note_hazard(item, ORPHANED, !has_owner);

    struct kube_revert_item *space =
        object->kind == OBJECT_NAMESPACE ? item : kube_revert_find(&kube->past, object->space);
    if (space == NULL || space->present == NULL) return;
    note_hazard(space, TERMINATING, space->present->object.is_terminating);
    note_hazard(space, RECREATED, !bytes_equal(space->present->object.uid, space->object.uid));
}

/* Checks an IP address or a volume that still exists, if the Service or claim that held it is restored. Notes
 * a hazard if it now has another holder, or if the volume is about to be deleted. */
static void check_binding(const struct kube_revert *kube, struct kube_revert_item *item)
{
    const struct object *then = &item->object, *now = &item->present->object;
    struct kube_revert_item *holder = kube_revert_find(&kube->past, then->holder);
    if (holder == NULL || !holder->returns) return;
    if (holder->rival == NULL && now->holder.size > 0 && !bytes_equal(then->holder, now->holder))
        holder->rival = item->present;
    note_hazard(holder, TAKEN, holder->rival != NULL);
    note_hazard(item, VOLUME_DOOMED,
                now->kind == OBJECT_VOLUME && !now->is_retained && bytes_equal(then->holder, now->holder));
}

static void show_hazard(struct kube_revert *kube, enum hazard hazard)
{
    struct shell *shell = kube->plan->shell;
    size_t count = 0;
    EACH_ITEM (item, kube->past) {
        if ((item->hazards & 1U << hazard) == 0 || count++ >= PLAN_SHOWN_TO_ASK) continue;
        if (count == 1) shell_print_error(shell, "Warning: %s:\n", hazard_texts[hazard]);
        bool is_wanted = item->returns || item->present == NULL;
        shell_print_error(shell, "    %s%s\n", value_line_text(item->record.key, shell->arena),
                          is_wanted && !item->is_written ? " (left out)" : "");
        if (hazard == TAKEN)
            shell_print_error(shell, "        see %s\n",
                              value_line_text(item->rival->record.key, shell->arena));
        kube->is_unsafe = true;
        if (kube->space.size > 0 || hazard == DAMAGED || hazard == TAKEN) kube->must_stop = true;
    }
    if (count > PLAN_SHOWN_TO_ASK)
        shell_print_error(shell, "    ... and %zu more\n", count - PLAN_SHOWN_TO_ASK);
}

/* ---- The plan ---- */

/* Whether the object must not be restored: it would refer to storage that is gone, or it or its owner would
 * take an address or volume that now belongs to another object. */
static bool is_left_out(const struct kube_revert *kube, const struct kube_revert_item *item)
{
    for (size_t i = 0; i < item->object.owners.count; i++) {
        const struct kube_revert_item *owner = kube_revert_find(&kube->past, item->object.owners.items[i]);
        if (owner != NULL && (owner->hazards & 1U << TAKEN) != 0) return true;
    }
    return (item->hazards & (1U << TAKEN | 1U << VOLUME_DELETED)) != 0;
}

/* Whether the object is a bitmap of addresses or node ports. Only its key tells that of an unreadable one. */
static bool is_bitmap(const struct kube_revert *kube, const struct kube_revert_item *item)
{
    if (!item->object.is_unreadable) return item->object.kind == OBJECT_RANGE_ALLOCATION;
    return bytes_starts_with(bytes_skip(item->record.key, kube->prefix.size), BYTES_LITERAL("ranges/"));
}

/* Plans to reserve the addresses and node ports in the current bitmaps. The old bitmaps cannot be restored, because all
 * namespaces share them. Returns false if one of them may still lack an address. */
static bool reserve(struct kube_revert *kube, const struct words *addresses)
{
    const struct shell *shell = kube->plan->shell;
    bool has_all = true;
    EACH_ITEM (item, kube->present) {
        if (!is_bitmap(kube, item)) continue;
        struct record *amended = record_copy(&item->record, shell->arena);
        amended->value = object_reserve(amended->value, addresses, shell->arena);
        if (!plan_is_same(amended, &item->record)) plan_add(kube->plan, amended->key, &item->record, amended);
        if (!object_has_reserved(amended->key, amended->value, shell->style.values.keyring, addresses,
                                 shell->arena))
            has_all = false;
    }
    return has_all;
}

static void plan_namespace(struct kube_revert *kube)
{
    struct arena *arena = kube->plan->shell->arena;
    struct words addresses = {0};
    EACH_ITEM (item, kube->past) {
        if (is_left_out(kube, item)) item->is_written = false;
        const struct kube_revert_item *result = item->is_written ? item : item->present;
        for (size_t i = 0; item->belongs && result != NULL && i < result->object.addresses.count; i++)
            words_add(&addresses, arena, result->object.addresses.items[i]);
    }

    bool is_reserved = reserve(kube, &addresses);
    EACH_ITEM (item, kube->past) {
        if (!item->is_written) continue;
        note_hazard(item, UNRESERVABLE, !is_reserved && item->returns && item->object.addresses.count > 0);
        plan_add(kube->plan, item->record.key, item->present != NULL ? &item->present->record : NULL,
                 &item->record);
    }
}

void kube_revert_plan(struct kube_revert *kube, const struct records *now)
{
    if (kube->past.count == 0) return;
    kube->present = items_of(kube, now);
    for (size_t i = 0; i < kube->plan->count; i++) {
        struct kube_revert_item *item = kube_revert_at(&kube->past, kube->plan->changes[i].key);
        if (item != NULL) item->is_written = true;
    }

    EACH_ITEM (item, kube->past) {
        item->present = kube_revert_at(&kube->present, item->record.key);
        if (item->belongs) decide_whether_to_write(kube, item);
        const struct object *present = item->present != NULL ? &item->present->object : NULL;
        bool is_alive =
            present != NULL && !present->is_terminating && bytes_equal(present->uid, item->object.uid);
        item->returns = item->is_written && !is_alive;
    }
    EACH_ITEM (item, kube->past) {
        if (item->returns || may_belong(kube, item)) check_readable(item);
        if (item->returns) check_returning(kube, item);
        if (item->present != NULL) check_binding(kube, item);
    }

    if (kube->space.size > 0) plan_namespace(kube);
    for (enum hazard hazard = 0; hazard < ARRAY_COUNT(hazard_texts); hazard++) show_hazard(kube, hazard);
    if (kube->plan->count > 0) kube_revert_order(kube);
}

/* ---- Verifying that the restored objects survive ---- */

/* Says what has become of an object that `change` has restored; NULL if it is still there. */
static const char *fate_of(const struct kube_revert *kube, const struct plan_change *change)
{
    if (change->before == NULL) return "was deleted again";
    const struct object then = kube_revert_at(&kube->past, change->key)->object;
    const struct object now = kube_revert_item_of(kube, change->before).object;
    if (now.is_terminating) return "is being deleted";
    /* An IPAddress that the API server has made for the same Service is as good as the old one. */
    if (then.kind == OBJECT_IP_ADDRESS)
        return bytes_equal(then.holder, now.holder) ? NULL : "was given to another";
    bool is_same = change->before->create_revision <= change->revision && bytes_equal(then.uid, now.uid);
    return is_same ? NULL : "was replaced by a new object";
}

struct error *kube_revert_verify(const struct kube_revert *kube)
{
    struct shell *shell = kube->plan->shell;
    struct plan restored = plan_of(shell);
    bool is_at_risk = kube->is_unsafe || kube->plan->count > 1;
    for (size_t i = 0; i < kube->plan->count; i++) {
        const struct plan_change *change = &kube->plan->changes[i];
        const struct kube_revert_item *item = kube_revert_at(&kube->past, change->key);
        if (item == NULL || !item->returns || item->record.lease != 0) continue;
        if (change->state == PLAN_APPLIED || change->state == PLAN_ALREADY_DONE)
            plan_add(&restored, change->key, NULL, change->after)->revision = change->revision;
        is_at_risk = is_at_risk || item->object.owners.count > 0;
    }
    if (restored.count == 0 || shell->dry_run != NULL) return NULL;

    if (is_at_risk)
        shell_print_error(shell, "Waiting to see whether Kubernetes keeps the restored objects...\n");
    if (is_at_risk && !shell_sleep(shell, kube->settle)) return bulk_error(client_error_canceled());
    TRY(plan_look_up(&restored));
    size_t lost = 0;
    for (size_t i = 0; i < restored.count; i++) {
        const char *fate = fate_of(kube, &restored.changes[i]);
        if (fate == NULL) continue;
        shell_print_error(shell, "! %s %s\n", value_line_text(restored.changes[i].key, shell->arena), fate);
        lost++;
    }
    if (lost > 0)
        return error_new(
            ERROR_OTHER,
            "%zu of %zu restored objects did not survive. Heed any warning above, " STOP_CONTROLLERS_ADVICE
            ", and repeat this with --overwrite",
            lost, restored.count);
    if (is_at_risk)
        shell_print_error(shell, "Restored objects that are still there: all %zu.\n", restored.count);
    return NULL;
}
