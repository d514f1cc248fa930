/* undo_journal: what the commands of a session have changed, for \undo.
 *
 * After each write, the journal reads the affected keys at the previous revision and keeps a copy. So the write
 * request is sent unmodified, and undo still works after a compaction. The journal is in memory; when it is full, the
 * oldest entries are dropped. It belongs to the shell's thread. */
#ifndef SHELL_TRANSFER_UNDO_JOURNAL_H
#define SHELL_TRANSFER_UNDO_JOURNAL_H

#include "shell/transfer/plan.h"

enum { JOURNAL_BYTES_MAX = 512 * 1024 * 1024 };

/* Creates shell->journal, which then records the writes made through shell_call. */
void undo_journal_begin(struct shell *shell);
/* Frees shell->journal, if there is one. */
void undo_journal_end(struct shell *shell);
/* Drops all entries. */
void undo_journal_forget(struct undo_journal *journal);
/* Sets the command text that labels the next entry. Call it before the command runs. The text is copied. */
void undo_journal_name(struct undo_journal *journal, const char *command);
/* Whether the most recent command made changes that undo can fully reverse. That is not so if it revoked a
 * lease: undo grants the lease again, but its owner has stopped renewing it. */
bool undo_journal_has_last_command(const struct undo_journal *journal);

/* Records the changes of a plan that were applied. `cluster` is the cluster's id, or 0 if unknown. */
void undo_journal_add_plan(struct undo_journal *journal, const struct plan *plan, uint64_t cluster);

/* Undoes the newest entry or, with `only_shows`, prints what that would change. Keys that somebody has
 * changed since, or whose lease has ended, are left alone. Call it from a command, after shell_open. Returns the
 * exit code. */
int undo_journal_undo(struct shell *shell, bool only_shows);

#endif
