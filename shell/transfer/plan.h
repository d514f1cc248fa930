/* plan: a list of key changes that is computed first, can be shown, and is then applied.
 *
 * import, cp, mv, revert, \undo and --dry-run all make a plan:
 *
 *     struct plan plan = plan_of(shell);           after shell_open
 *     error = plan_read(shell, ...);               the keys as they are
 *     plan_add(&plan, key, before, after);         for each key once
 *     plan_show(&plan, SIZE_MAX);
 *     error = plan_apply(&plan);
 *
 * Each transaction is guarded: it compares the revisions of its keys with those in the plan. Transactions
 * are as large as the server accepts. If an answer is lost, the keys are read again, so nothing is written
 * twice. What was applied goes into the shell's journal (undo_journal.h). During a dry run (dry_run.h), a plan
 * reads and writes the simulated keys instead of the cluster.
 *
 * The memory of a plan is in the shell's arena. */
#ifndef SHELL_TRANSFER_PLAN_H
#define SHELL_TRANSFER_PLAN_H

#include "shell/base/progress.h"
#include "shell/base/shell.h"
#include "shell/transfer/bulk.h"

enum {
    PLAN_OPERATIONS = 128,  /* the server's default --max-txn-ops */
    PLAN_SHOWN_TO_ASK = 20, /* changes listed before a confirmation prompt */
};

enum plan_state {
    PLAN_PENDING,
    PLAN_APPLIED,
    PLAN_ALREADY_DONE, /* somebody else has made the same change */
    PLAN_CONFLICT,     /* somebody else has changed the key; it is left alone */
    PLAN_LEASE_ENDED, /* the lease of `after` has ended; the key is left alone, since it would never expire */
};

struct plan_change {
    struct bytes key; /* must be first, for compare_keys */
    /* the key's state when the plan was made; NULL if absent. The transaction compares its mod_revision */
    const struct record *before;
    const struct record *after; /* NULL: delete the key. Same pointer as `before`: only compare */
    bool with_next;             /* belongs in one transaction with the next change */
    /* if another client writes the key meanwhile, count that as this change, not as a conflict */
    bool yields;
    int64_t pause; /* nanoseconds to wait between the earlier changes and this one */
    enum plan_state state;
    int64_t revision; /* once it is applied: the key's mod_revision, or 0 if it was deleted */
};

/* What happens if a key was changed after the plan was made. */
enum plan_conflicts {
    PLAN_STOP,      /* no further change is made */
    PLAN_SKIP,      /* that key is left alone */
    PLAN_OVERWRITE, /* a put is still made, but a deletion is skipped */
};

struct plan {
    struct shell *shell;
    struct plan_change *changes;
    size_t count;

    enum plan_conflicts conflicts;
    enum { PLAN_IN_BATCHES, PLAN_ATOMIC_IF_IT_FITS, PLAN_ATOMIC } extent;
    size_t operations_max; /* operations per transaction */
    /* Grant missing leases with their recorded id and TTL, and keep all leases alive during plan_apply. */
    bool grants_leases;
    bool is_undo;             /* do not record this plan in the journal */
    struct progress progress; /* updated by plan_apply; shown only if the caller begins it */

    size_t transactions; /* how many transactions plan_apply has committed */
};

struct plan plan_of(struct shell *shell);
/* The running command's client and timeout. */
struct bulk_client plan_client(struct shell *shell);
/* Adds a change, borrowing the key and the records. The result is valid until the next call. */
struct plan_change *plan_add(struct plan *plan, struct bytes key, const struct record *before,
                             const struct record *after);
/* Whether two states of a key have the same value and lease. NULL: it does not exist. */
bool plan_is_same(const struct record *a, const struct record *b);

/* Reads a range of keys (api/keys.h) as they are now, in order. */
struct error *plan_read(struct shell *shell, struct bytes key, struct bytes range_end,
                        struct records *records) __attribute__((warn_unused_result));
/* Sets `before` of all changes to the present state of their keys. */
struct error *plan_look_up(struct plan *plan) __attribute__((warn_unused_result));
/* Sets each pending put whose lease no longer exists to PLAN_LEASE_ENDED. */
struct error *plan_check_leases(struct plan *plan) __attribute__((warn_unused_result));

struct plan_counts {
    size_t created, changed, deleted;
};

struct plan_counts plan_count(const struct plan *plan, enum plan_state state);
static inline size_t plan_total(struct plan_counts counts)
{
    return counts.created + counts.changed + counts.deleted;
}
/* "2 created, 0 changed, 1 deleted" for what was applied; "2 would be created, ..." for what is pending. */
const char *plan_summary(const struct plan *plan, enum plan_state state);
/* Prints up to `most` pending changes, as diff does. */
void plan_show(const struct plan *plan, size_t most);
/* Names the keys that are in conflict, on the error stream, and returns their number. */
size_t plan_show_conflicts(const struct plan *plan);
/* Likewise for the keys whose lease has ended. */
size_t plan_show_ended_leases(const struct plan *plan);

/* Applies the pending changes and sets their states. A conflict is no error. After an error, some changes may
 * have been applied. */
struct error *plan_apply(struct plan *plan) __attribute__((warn_unused_result));

/* Shows the plan, asks for confirmation if the shell is interactive, applies the plan and prints a summary.
 * Returns the exit code, which is a failure if a key is in conflict. */
int plan_confirm_and_apply(struct plan *plan, const char *question);

#endif
