/* undo: reverts the newest change in the session's journal (transfer/undo_journal.h). */
#include "shell/commands/commands.h"
#include "shell/transfer/dry_run.h"
#include "shell/transfer/undo_journal.h"

static int run_undo(struct shell *shell, const struct invocation *line)
{
    if (shell->journal == NULL)
        return shell_fail(
            shell, SHELL_FAILED,
            "only the shell and etcdtop remember their changes; revert restores earlier values");
    int status = shell_open(shell, line);
    return status != SHELL_OK ? status : undo_journal_undo(shell, flag_bool(&line->flags, "dry-run"));
}

static const struct flag undo_flags[] = {DRY_RUN_FLAG, {0}};

const struct command command_undo = {
    .name = "undo",
    .topic = TOPIC_PAST,
    .usage = "[options]",
    .summary = "In the shell and etcdtop: undoes your last change",
    .examples = "undo --dry-run",
    .description = "Each further undo goes back one more command. A key that someone has changed since, or "
                   "whose lease has ended, is left alone. Undoing lease revoke grants the lease again.",
    .flags = undo_flags,
    .run = run_undo,
    .properties = COMMAND_NEEDS_JOURNAL,
};
