/* Decides which objects return, says what is unsafe about that, and checks the outcome. */
#include "shell/transfer/revival.h"

#include "base/array.h"
#include "shell/present/value_text.h"

#include <stdlib.h>

#define EACH_ITEM(item, set)                                                                                 \
    for (struct revival_item *item = (set).items; item != (set).items + (set).count; item++)

/* ---- The objects ---- */

struct revival_name {
    struct bytes name; /* must be first, for compare_keys */
    struct revival_item *item;
};

struct revival_item revival_item_of(const struct revival *revival, const struct record *record)
{
    const struct shell *shell = revival->plan->shell;
    return (struct revival_item){.record = *record,
                                 .object = object_read(record->key, record->value,
                                                       shell->style.values.keyring, shell->arena)};
}

static void add_name(struct revival_items *set, struct bytes name, struct revival_item *item,
                     struct arena *arena)
{
    if (name.size > 0) ARRAY_ADD_IN(arena, set->names, set->name_count, (struct revival_name){name, item});
}

static struct revival_items items_of(const struct revival *revival, const struct records *records)
{
    struct arena *arena = revival->plan->shell->arena;
    struct revival_items set = {.items = arena_alloc(arena, (records->count + 1) * sizeof(*set.items))};
    for (size_t i = 0; i < records->count; i++) {
        struct revival_item *item = &set.items[set.count];
        *item = revival_item_of(revival, &records->items[i]);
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

struct revival_item *revival_find(const struct revival_items *set, struct bytes name)
{
    if (set->names == NULL) return NULL;
    const struct revival_name *found =
        bsearch(&name, set->names, set->name_count, sizeof(*found), compare_keys);
    return found != NULL ? found->item : NULL;
}

struct revival_item *revival_at(const struct revival_items *set, struct bytes key)
{
    return bsearch(&key, set->items, set->count, sizeof(*set->items), compare_keys);
}

static bool returns(const struct revival *revival, struct bytes name)
{
    const struct revival_item *item = revival_find(&revival->past, name);
    return item != NULL && item->returns;
}

bool revival_is_shielded(const struct revival *revival, const struct revival_item *item)
{
    return returns(revival, item->object.space);
}

static bool will_exist(const struct revival *revival, struct bytes name)
{
    const struct revival_item *present = revival_find(&revival->present, name);
    return returns(revival, name) || (present != NULL && !present->object.is_terminating);
}

/* ---- What belongs to a namespace ---- */

static bool is_inside(const struct revival *revival, const struct object *object)
{
    return revival->space.size > 0 &&
           bytes_equal(object->kind == OBJECT_NAMESPACE ? object->alias : object->space, revival->space);
}

static bool is_owned_from_inside(const struct revival *revival, const struct object *object)
{
    if (object->space.size > 0 || object->kind == OBJECT_NAMESPACE) return false;
    for (size_t i = 0; i < object->owners.count; i++) {
        const struct revival_item *owner = revival_find(&revival->past, object->owners.items[i]);
        if (owner != NULL && owner->belongs) return true;
    }
    return false;
}

void revival_read_past(struct revival *revival, struct bulk_client source, const struct records *old)
{
    revival->past = items_of(revival, old);
    EACH_ITEM (item, revival->past) {
        /* Only Events have leases. They would outlive them, and never expire. */
        if (!is_inside(revival, &item->object) || item->record.lease != 0) continue;
        /* If the history ends too early, the object stays terminating, which is reported as a hazard. */
        error_free(revival_rewind(revival, source, item, &(int64_t){0}));
        item->belongs = true;
    }
    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        EACH_ITEM (item, revival->past)
            if (!item->belongs && is_owned_from_inside(revival, &item->object))
                has_grown = item->belongs = true;
    }
}

/* What still exists outside the namespace is never written. Kubernetes binds a volume to its old claim by itself. */
static void choose(struct revival *revival, struct revival_item *item)
{
    const struct revival_item *present = item->present;
    item->is_written = present == NULL;
    if (present == NULL || !is_inside(revival, &item->object) ||
        plan_is_same(&present->record, &item->record))
        return;
    bool is_dying = present->object.is_terminating && bytes_equal(present->object.uid, item->object.uid);
    item->is_written = is_dying || revival->overwrites;
    revival->kept += !item->is_written;
}

/* ---- Hazards ---- */

enum hazard {
    TERMINATING,
    RECREATED,
    WAS_TERMINATING,
    UNREADABLE,
    UNSHIELDED,
    ORPHANED,
    UNDEFINED,
    VOLUME_DELETED,
    VOLUME_DOOMED,
    TAKEN,
    UNRESERVED
};

#define STOP "stop kube-controller-manager and your operators"

static const char *const hazard_texts[] = {
    [TERMINATING] =
        "This namespace is still being deleted, with all that returns to it. Wait until it is gone, or " STOP,
    [RECREATED] =
        "This namespace was created anew. Its new objects are kept unless you use --overwrite. Stop what has "
        "created it, and delete it first if you can",
    [WAS_TERMINATING] =
        "The deletion of these objects had already begun, and the controllers will finish it. Choose an "
        "earlier time; --namespace finds it if the history reaches that far",
    [UNREADABLE] = "These values are encrypted or damaged, so their owners are unknown. Give "
                   "--encryption-config, or " STOP,
    [UNSHIELDED] =
        "Controllers may replace these objects while they return with their owners. To be safe, " STOP,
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
};

static void note(struct revival_item *item, enum hazard hazard, bool applies)
{
    if (applies) item->hazards |= 1U << hazard;
}

static void check_returning(const struct revival *revival, struct revival_item *item)
{
    const struct object *object = &item->object;
    note(item, WAS_TERMINATING, object->is_terminating);
    note(item, UNREADABLE, object->is_unreadable);
    note(item, UNDEFINED,
         revival_find(&revival->past, object->type) != NULL && !will_exist(revival, object->type));
    note(item, VOLUME_DELETED, object->kind == OBJECT_VOLUME && !object->is_retained);
    note(item, UNRESERVED, object->addresses.count > 0 && !item->belongs);
    for (size_t i = 0; i < object->addresses.count; i++) {
        const struct revival_item *holder = revival_find(&revival->present, object->addresses.items[i]);
        if (holder != NULL && holder != item->present) item->rival = holder;
    }
    note(item, TAKEN, item->rival != NULL);

    bool is_exposed = object->space.size > 0 && !revival_is_shielded(revival, item);
    bool has_owner = object->owners.count == 0 || object->kind == OBJECT_VOLUME;
    for (size_t i = 0; i < object->owners.count; i++) {
        has_owner = has_owner || will_exist(revival, object->owners.items[i]);
        note(item, UNSHIELDED, is_exposed && returns(revival, object->owners.items[i]));
    }
    note(item, ORPHANED, !has_owner);

    struct revival_item *space =
        object->kind == OBJECT_NAMESPACE ? item : revival_find(&revival->past, object->space);
    if (space == NULL || space->present == NULL) return;
    note(space, TERMINATING, space->present->object.is_terminating);
    note(space, RECREATED, !bytes_equal(space->present->object.uid, space->object.uid));
}

/* Checks an address or a volume that still exists, if its Service or claim returns. */
static void check_binding(const struct revival *revival, struct revival_item *item)
{
    const struct object *then = &item->object, *now = &item->present->object;
    struct revival_item *holder = revival_find(&revival->past, then->holder);
    if (holder == NULL || !holder->returns) return;
    if (holder->rival == NULL && now->holder.size > 0 && !bytes_equal(then->holder, now->holder))
        holder->rival = item->present;
    note(holder, TAKEN, holder->rival != NULL);
    note(item, VOLUME_DOOMED,
         now->kind == OBJECT_VOLUME && !now->is_retained && bytes_equal(then->holder, now->holder));
}

static void show_hazard(struct revival *revival, enum hazard hazard)
{
    struct shell *shell = revival->plan->shell;
    size_t count = 0;
    EACH_ITEM (item, revival->past) {
        if ((item->hazards & 1U << hazard) == 0 || count++ >= PLAN_SHOWN_TO_ASK) continue;
        if (count == 1) shell_print_error(shell, "Warning: %s:\n", hazard_texts[hazard]);
        shell_print_error(shell, "    %s%s\n", value_line_text(item->record.key, shell->arena),
                          item->returns && !item->is_written ? " (left out)" : "");
        if (hazard == TAKEN)
            shell_print_error(shell, "        see %s\n",
                              value_line_text(item->rival->record.key, shell->arena));
        revival->is_unsafe = true;
    }
    if (count > PLAN_SHOWN_TO_ASK)
        shell_print_error(shell, "    ... and %zu more\n", count - PLAN_SHOWN_TO_ASK);
}

/* ---- The plan ---- */

/* Whether the object would name storage that is gone, or take what is now another's, or has an owner that would. */
static bool is_left_out(const struct revival *revival, const struct revival_item *item)
{
    for (size_t i = 0; i < item->object.owners.count; i++) {
        const struct revival_item *owner = revival_find(&revival->past, item->object.owners.items[i]);
        if (owner != NULL && (owner->hazards & 1U << TAKEN) != 0) return true;
    }
    return (item->hazards & (1U << TAKEN | 1U << VOLUME_DELETED)) != 0;
}

static void plan_namespace(struct revival *revival)
{
    struct arena *arena = revival->plan->shell->arena;
    struct words addresses = {0};
    EACH_ITEM (item, revival->past) {
        if (is_left_out(revival, item)) item->is_written = false;
        const struct revival_item *result = item->is_written ? item : item->present;
        for (size_t i = 0; item->belongs && result != NULL && i < result->object.addresses.count; i++)
            words_add(&addresses, arena, result->object.addresses.items[i]);
    }

    /* All namespaces share the bitmaps, so the present ones are amended. */
    EACH_ITEM (item, revival->present) {
        if (item->object.kind != OBJECT_RANGE_ALLOCATION) continue;
        struct record *amended = record_copy(&item->record, arena);
        amended->value = object_reserve(amended->value, &addresses, arena);
        if (!plan_is_same(amended, &item->record))
            plan_add(revival->plan, amended->key, &item->record, amended);
    }
    EACH_ITEM (item, revival->past)
        if (item->is_written)
            plan_add(revival->plan, item->record.key, item->present != NULL ? &item->present->record : NULL,
                     &item->record);
}

void revival_plan(struct revival *revival, const struct records *now)
{
    if (revival->past.count == 0) return;
    revival->present = items_of(revival, now);
    for (size_t i = 0; i < revival->plan->count; i++) {
        struct revival_item *item = revival_at(&revival->past, revival->plan->changes[i].key);
        if (item != NULL) item->is_written = true;
    }

    EACH_ITEM (item, revival->past) {
        item->present = revival_at(&revival->present, item->record.key);
        if (item->belongs) choose(revival, item);
        const struct object *present = item->present != NULL ? &item->present->object : NULL;
        bool is_alive =
            present != NULL && !present->is_terminating && bytes_equal(present->uid, item->object.uid);
        item->returns = item->is_written && !is_alive;
    }
    EACH_ITEM (item, revival->past) {
        if (item->returns) check_returning(revival, item);
        if (item->present != NULL) check_binding(revival, item);
    }

    if (revival->space.size > 0) plan_namespace(revival);
    for (enum hazard hazard = 0; hazard < ARRAY_COUNT(hazard_texts); hazard++) show_hazard(revival, hazard);
    if (revival->plan->count > 0) revival_order(revival);
}

/* ---- Afterwards ---- */

/* Says what has become of an object that `change` has restored; NULL if it is still there. */
static const char *fate_of(const struct revival *revival, const struct plan_change *change)
{
    if (change->before == NULL) return "was deleted again";
    const struct object then = revival_at(&revival->past, change->key)->object;
    const struct object now = revival_item_of(revival, change->before).object;
    if (now.is_terminating) return "is being deleted";
    /* An IPAddress that the API server has made for the same Service is as good as the old one. */
    if (then.kind == OBJECT_IP_ADDRESS)
        return bytes_equal(then.holder, now.holder) ? NULL : "was given to another";
    bool is_same = change->before->create_revision <= change->revision && bytes_equal(then.uid, now.uid);
    return is_same ? NULL : "was replaced by a new object";
}

struct error *revival_look_again(const struct revival *revival)
{
    struct shell *shell = revival->plan->shell;
    struct plan restored = plan_of(shell);
    bool is_at_risk = revival->is_unsafe || revival->plan->count > 1;
    for (size_t i = 0; i < revival->plan->count; i++) {
        const struct plan_change *change = &revival->plan->changes[i];
        const struct revival_item *item = revival_at(&revival->past, change->key);
        if (item == NULL || !item->returns || item->record.lease != 0) continue;
        if (change->state == PLAN_APPLIED || change->state == PLAN_ALREADY_DONE)
            plan_add(&restored, change->key, NULL, change->after)->revision = change->revision;
        is_at_risk = is_at_risk || item->object.owners.count > 0;
    }
    if (restored.count == 0 || shell->dry_run != NULL) return NULL;

    if (is_at_risk)
        shell_print_error(shell, "Waiting to see whether Kubernetes keeps the restored objects...\n");
    if (is_at_risk && !shell_sleep(shell, revival->settle)) return bulk_error(client_error_canceled());
    TRY(plan_look_up(&restored));
    size_t lost = 0;
    for (size_t i = 0; i < restored.count; i++) {
        const char *fate = fate_of(revival, &restored.changes[i]);
        if (fate == NULL) continue;
        shell_print_error(shell, "! %s %s\n", value_line_text(restored.changes[i].key, shell->arena), fate);
        lost++;
    }
    if (lost > 0)
        return error_new(ERROR_OTHER,
                         "%zu of %zu restored objects did not survive. Heed any warning above, " STOP
                         ", and repeat this with --overwrite",
                         lost, restored.count);
    if (is_at_risk)
        shell_print_error(shell, "Restored objects that are still there: all %zu.\n", restored.count);
    return NULL;
}
