/* backup follow. */
#include "base/duration.h"
#include "shell/commands/commands.h"
#include "shell/transfer/archive_follow.h"

static const struct flag follow_flags[] = {
    {"retention", 0, FLAG_DURATION, "72h0m0s", "keep every moment of this last period", NULL},
    {"max-bytes", 0, FLAG_UINT, "8589934592",
     "remove the oldest files earlier if all take more (0: no limit)", NULL},
    {0},
};

static int run_follow(struct shell *shell, const struct invocation *line)
{
    struct retention_policy policy = {flag_int(&line->flags, "retention"),
                                      flag_uint(&line->flags, "max-bytes")};
    if (line->words.count != 1 || line->words.items[0].size == 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "backup follow takes the directory for the archive");
    if (policy.age < SECOND) return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--retention must be at least 1s");
    if (policy.bytes_max == 0) policy.bytes_max = UINT64_MAX;
    int status = shell_open(shell, line);
    if (status != SHELL_OK) return status;
    struct error *error = archive_follow(shell, word_string(&line->words, 0), &policy);
    if (error != NULL) status = shell_fail(shell, SHELL_FAILED, "%s", error->text);
    error_free(error);
    return status;
}

static const struct command backup_follow = {
    .name = "follow",
    .usage = "[options] <directory>",
    .summary = "Writes every change to an archive, from which any moment can be restored (not in etcd)",
    .description =
        "Works with any etcd since 3.4, and needs the role root. It runs until it is interrupted, and\n"
        "continues where it has stopped. `etcdutl snapshot restore --from DIRECTORY --at TIME` restores.",
    .flags = follow_flags,
    .run = run_follow,
    .properties = COMMAND_ENDLESS | COMMAND_HANDLES_SIGNALS | COMMAND_ONLY_READS,
    .takes = {WORD_FILE},
};

static const struct command *const backup_children[] = {&backup_follow, NULL};

const struct command command_backup = {
    .name = "backup",
    .usage = "<subcommand>",
    .summary = "Keeps a continuous archive of a cluster",
    .children = backup_children,
    .properties = COMMAND_WHOLE_NAME,
};
