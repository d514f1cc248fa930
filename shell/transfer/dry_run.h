/* dry_run: runs commands against a copy of the keys that they change, and shows the outcome as a plan.
 *
 * Between dry_run_begin and dry_run_end, shell_call sends no write. Puts, deletions, transactions and leases
 * are simulated in memory, and later commands see them. Untouched keys are read from the cluster. Every other call is
 * refused. Only commands with COMMAND_SUPPORTS_DRY_RUN may run meanwhile: others use their client directly. It belongs
 * to the shell's thread. */
#ifndef SHELL_TRANSFER_DRY_RUN_H
#define SHELL_TRANSFER_DRY_RUN_H

#include "shell/transfer/plan.h"

/* Starts a dry run, and sets shell->dry_run. */
void dry_run_begin(struct shell *shell);
/* Ends the dry run, and prints the changes that it would have made and a summary. */
void dry_run_end(struct shell *shell);
bool dry_run_has_changes(const struct dry_run *dry_run);

#define DRY_RUN_FLAG                                                                                         \
    {                                                                                                        \
        "dry-run", 0, FLAG_BOOL, "false", "change nothing, show what would change", NULL                     \
    }

/* A command that has DRY_RUN_FLAG but builds no plan (plan.h) starts with:
 *
 *     if (dry_run_is_wanted(shell, line)) return dry_run_command(shell, line); */
bool dry_run_is_wanted(const struct shell *shell, const struct invocation *line);
int dry_run_command(struct shell *shell, const struct invocation *line);

/* Returns a key's state in the dry run, given its state in the cluster. NULL means that the key does not exist. */
const struct record *dry_run_state(const struct dry_run *dry_run, struct bytes key,
                                   const struct record *stored);
/* Applies the simulated changes to the sorted records of a range (api/keys.h). */
void dry_run_adjust(const struct dry_run *dry_run, struct bytes key, struct bytes range_end,
                    struct arena *arena, struct records *records);
/* Applies a plan to the dry run instead of the cluster. */
void dry_run_apply(struct dry_run *dry_run, struct plan *plan);

#endif
