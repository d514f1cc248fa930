/* etcdctl backup follow: checks the options, and runs transfer/archive_follow.h. */
#include "base/duration.h"
#include "base/quantity.h"
#include "base/text.h"
#include "shell/commands/commands.h"
#include "shell/transfer/archive_follow.h"

static const struct flag follow_flags[] = {
    {"retention", 0, FLAG_DURATION, "72h0m0s", "how far back any point in time can be restored", NULL},
    {"max-bytes", 0, FLAG_STRING, "8GiB",
     "remove the oldest files early if the archive exceeds this size (0: no limit)", NULL},
    {"ship-command", 0, FLAG_STRING, "",
     "run this for each finished file, without a shell: {path} is its path, {name} its name, {dir} the "
     "directory",
     NULL},
    {"ship-interval", 0, FLAG_DURATION, "1m0s",
     "when shipping, finish a file this long after its first change", NULL},
    {"ship-timeout", 0, FLAG_DURATION, "15m0s", "kill the command after this time, and try again", NULL},
    {"metrics-address", 0, FLAG_STRING, "", "serve /metrics at this host:port", NULL},
    {0},
};

static int run_follow(struct shell *shell, const struct invocation *line)
{
    const struct flag_set *flags = &line->flags;
    const char *command = flag_string(flags, "ship-command");
    if (line->words.count != 1 || line->words.items[0].size == 0)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "backup follow takes the directory for the archive");
    struct archive_follow_options options = {
        .directory = word_string(&line->words, 0),
        .policy = {flag_int(flags, "retention"), .awaits_shipping = *command != '\0'},
        .ship_interval = flag_int(flags, "ship-interval"),
        .metrics_address = flag_string(flags, "metrics-address"),
    };
    if (options.policy.age < SECOND)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS, "--retention must be at least 1s");
    if (options.ship_interval < SECOND || flag_int(flags, "ship-timeout") < SECOND)
        return shell_fail(shell, SHELL_BAD_ARGUMENTS,
                          "--ship-interval and --ship-timeout must be at least 1s");

    const char *size = flag_string(flags, "max-bytes");
    struct error *error = text_parse_uint64(size, 0, &options.policy.bytes_max, NULL)
                              ? NULL
                              : quantity_parse_size(size, &options.policy.bytes_max);
    if (error != NULL) return shell_fail_error(shell, SHELL_BAD_ARGUMENTS, error_wrap(error, "--max-bytes"));
    if (options.policy.bytes_max == 0) options.policy.bytes_max = UINT64_MAX;

    error = *command == '\0' ? NULL
                             : ship_command_start(command, options.directory, flag_int(flags, "ship-timeout"),
                                                  &options.ship_command);
    if (error != NULL)
        return shell_fail_error(shell, SHELL_BAD_ARGUMENTS, error_wrap(error, "--ship-command"));
    if (options.ship_command != NULL && ship_command_warning(options.ship_command) != NULL)
        shell_print_error(shell, "Warning: %s\n", ship_command_warning(options.ship_command));

    int status = shell_open(shell, line);
    if (status != SHELL_OK) {
        ship_command_free(options.ship_command);
        return status;
    }
    error = archive_follow(shell, &options);
    return error == NULL ? SHELL_OK : shell_fail_error(shell, SHELL_FAILED, error);
}

static const struct command backup_follow = {
    .name = "follow",
    .topic = TOPIC_BACKUP,
    .usage = "[options] <directory>",
    .summary = "Archives every change, to restore any point in time",
    .examples = "backup follow backups --retention 7d",
    .description =
        "Works with any etcd since 3.4, and needs the root role. It runs until it is interrupted, and "
        "resumes where it left off. `etcdutl snapshot restore --from DIRECTORY --at TIME` restores.",
    .flags = follow_flags,
    .run = run_follow,
    .properties = COMMAND_ENDLESS | COMMAND_HANDLES_SIGNALS | COMMAND_ONLY_READS,
    .takes = {WORD_FILE},
};

static const struct command *const backup_children[] = {&backup_follow, NULL};

const struct command command_backup = {
    .name = "backup",
    .topic = TOPIC_BACKUP,
    .usage = "<subcommand>",
    .summary = "Keeps a continuous archive of a cluster",
    .children = backup_children,
};
