/* Builds a plan, which is a list of changes to keys, and shows it to the user. plan_apply.c applies it. */
#include "shell/transfer/plan.h"

#include "base/array.h"
#include "base/number.h"
#include "shell/present/difference.h"
#include "shell/present/value_text.h"
#include "shell/transfer/dry_run.h"
#include "shell/transfer/key_reader.h"

#include <stdlib.h>

struct plan plan_of(struct shell *shell)
{
    return (struct plan){.shell = shell, .operations_max = PLAN_OPERATIONS};
}

struct bulk_client plan_client(struct shell *shell)
{
    return (struct bulk_client){shell->client, shell->command_timeout, shell};
}

struct plan_change *plan_add(struct plan *plan, struct bytes key, const struct record *before,
                             const struct record *after)
{
    plan->changes = array_grow(plan->shell->arena, plan->changes, plan->count, sizeof(*plan->changes));
    plan->changes[plan->count] = (struct plan_change){.key = key, .before = before, .after = after};
    return &plan->changes[plan->count++];
}

bool plan_is_same(const struct record *a, const struct record *b)
{
    if (a == NULL || b == NULL) return a == b;
    return bytes_equal(a->value, b->value) && a->lease == b->lease;
}

/* ---- Reading the current state of keys and leases ---- */

struct error *plan_read(struct shell *shell, struct bytes key, struct bytes range_end,
                        struct records *records)
{
    *records = (struct records){0};
    TRY(keys_read_range(plan_client(shell), key, range_end, 0, SIZE_MAX, shell->arena, records));
    if (shell->dry_run != NULL) dry_run_adjust(shell->dry_run, key, range_end, shell->arena, records);
    return NULL;
}

static void set_before(void *context, size_t index, const struct record *found)
{
    struct plan *plan = context;
    struct plan_change *change = &plan->changes[index];
    if (plan->shell->dry_run != NULL) found = dry_run_state(plan->shell->dry_run, change->key, found);
    struct record *before = found == NULL ? NULL : arena_alloc(plan->shell->arena, sizeof(*before));
    change->before = before;
    if (found == NULL) return;
    *before = *found;
    before->key = change->key;
    /* Share the bytes of an unchanged value to save memory. In a repeated import, most values are
     * unchanged. */
    bool is_known = change->after != NULL && bytes_equal(change->after->value, found->value);
    before->value = is_known ? change->after->value : arena_copy(plan->shell->arena, found->value);
}

struct error *plan_look_up(struct plan *plan)
{
    struct bytes *keys = arena_alloc(plan->shell->arena, (plan->count + 1) * sizeof(*keys));
    for (size_t i = 0; i < plan->count; i++) keys[i] = plan->changes[i].key;
    return bulk_error(bulk_look_up(plan_client(plan->shell), keys, plan->count, 0, set_before, plan));
}

static int by_lease(const void *a, const void *b)
{
    struct plan_change *const *left = a, *const *right = b;
    return compare_int64((*left)->after->lease, (*right)->after->lease);
}

struct error *plan_check_leases(struct plan *plan)
{
    struct shell *shell = plan->shell;
    struct plan_change **leased = arena_alloc(shell->arena, (plan->count + 1) * sizeof(*leased));
    size_t count = 0;
    for (size_t i = 0; i < plan->count; i++)
        if (plan->changes[i].state == PLAN_PENDING && plan->changes[i].after != NULL &&
            plan->changes[i].after->lease != 0)
            leased[count++] = &plan->changes[i];
    qsort(leased, count, sizeof(*leased), by_lease);

    bool exists = false;
    for (size_t i = 0; i < count; i++) {
        int64_t lease = leased[i]->after->lease;
        if (i == 0 || lease != leased[i - 1]->after->lease)
            TRY(keys_of_lease(plan_client(shell), lease, shell->arena, NULL, &exists));
        if (!exists) leased[i]->state = PLAN_LEASE_ENDED;
    }
    return NULL;
}

/* ---- Counting and printing the changes ---- */

static bool counts_as(const struct plan_change *change, enum plan_state state)
{
    return change->state == state && change->before != change->after;
}

struct plan_counts plan_count(const struct plan *plan, enum plan_state state)
{
    struct plan_counts counts = {0};
    for (size_t i = 0; i < plan->count; i++) {
        const struct plan_change *change = &plan->changes[i];
        if (!counts_as(change, state)) continue;
        if (change->after == NULL)
            counts.deleted++;
        else if (change->before == NULL)
            counts.created++;
        else
            counts.changed++;
    }
    return counts;
}

const char *plan_summary(const struct plan *plan, enum plan_state state)
{
    struct plan_counts counts = plan_count(plan, state);
    const char *would = state == PLAN_PENDING ? "would be " : "";
    return arena_printf(plan->shell->arena, "%zu %screated, %zu %schanged, %zu %sdeleted", counts.created,
                        would, counts.changed, would, counts.deleted, would);
}

static const char *lease_text(int64_t lease, struct arena *arena)
{
    return lease == 0 ? "none" : arena_printf(arena, "%llx", (unsigned long long)lease);
}

static void show_change(struct shell *shell, const struct plan_change *change)
{
    const struct record *before = change->before, *after = change->after;
    struct buf text = {0};
    difference_key(&text, change->key, before != NULL ? &before->value : NULL,
                   after != NULL ? &after->value : NULL, &shell->style.values);
    if (before != NULL && after != NULL && before->lease != after->lease)
        buf_printf(&text, "    lease %s -> %s\n", lease_text(before->lease, shell->arena),
                   lease_text(after->lease, shell->arena));
    shell_print_bytes(shell, buf_bytes(&text));
    buf_deinit(&text);
}

void plan_show(const struct plan *plan, size_t most)
{
    size_t count = 0;
    for (size_t i = 0; i < plan->count; i++)
        if (counts_as(&plan->changes[i], PLAN_PENDING) && count++ < most)
            show_change(plan->shell, &plan->changes[i]);
    if (count > most) shell_print(plan->shell, "... and %zu more; --dry-run lists all\n", count - most);
}

static size_t show_left_alone(const struct plan *plan, enum plan_state state, const char *reason)
{
    size_t count = 0;
    for (size_t i = 0; i < plan->count; i++) {
        if (plan->changes[i].state != state || count++ >= PLAN_SHOWN_TO_ASK) continue;
        shell_print_error(plan->shell, "! %s %s\n", value_line_text(plan->changes[i].key, plan->shell->arena),
                          reason);
    }
    if (count > PLAN_SHOWN_TO_ASK)
        shell_print_error(plan->shell, "! ... and %zu more\n", count - PLAN_SHOWN_TO_ASK);
    return count;
}

size_t plan_show_conflicts(const struct plan *plan)
{
    return show_left_alone(plan, PLAN_CONFLICT, "was changed by someone else, and is left unchanged");
}

size_t plan_show_ended_leases(const struct plan *plan)
{
    return show_left_alone(plan, PLAN_LEASE_ENDED, "is not restored, because its lease has ended");
}

int plan_confirm_and_apply(struct plan *plan, const char *question)
{
    struct shell *shell = plan->shell;
    plan_show(plan, PLAN_SHOWN_TO_ASK);
    if (shell->streams.confirm != NULL) shell_print(shell, "%s\n", plan_summary(plan, PLAN_PENDING));
    if (!shell_confirm(shell, "%s", question)) return SHELL_FAILED;
    struct error *error = plan_apply(plan);
    size_t conflicts = plan_show_conflicts(plan);
    shell_print(shell, "%s\n", plan_summary(plan, PLAN_APPLIED));
    if (error != NULL) return shell_fail_error(shell, SHELL_FAILED, error);
    if (conflicts == 0) return SHELL_OK;
    return shell_fail(shell, SHELL_FAILED, "%zu key%s changed in the meantime", conflicts,
                      conflicts == 1 ? " was" : "s were");
}
