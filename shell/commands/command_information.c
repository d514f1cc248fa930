/* version, completion, options and help, which need no server. etcdutl shares them, except for options. */
#include "base/text.h"
#include "shell/base/help.h"
#include "shell/base/shell.h"
#include "shell/commands/commands.h"

static int run_version(struct shell *shell, const struct invocation *line)
{
    shell_print(shell, "%s", help_version(line->route.steps[0], false, shell->arena));
    return SHELL_OK;
}

const struct command command_version = {
    .name = "version",
    .topic = TOPIC_OTHER,
    .usage = "",
    .summary = "Prints the version",
    .examples = "version",
    .run = run_version,
    .properties = COMMAND_ONLY_READS,
};

static int run_completion(struct shell *shell, const struct invocation *line)
{
    struct buf text = {0};
    int status = SHELL_OK;
    if (line->words.count != 1) {
        status = shell_fail(shell, SHELL_FAILED, "accepts 1 arg(s), received %zu", line->words.count);
    } else if (help_completion_script(&text, line->route.steps[0], word_string(&line->words, 0),
                                      shell->arena)) {
        shell_print_bytes(shell, buf_bytes(&text));
    } else {
        text_go_quote(&text, line->words.items[0]);
        status = shell_fail(shell, SHELL_FAILED, "invalid argument %s for \"%s completion\"",
                            buf_string(&text), line->route.steps[0]->name);
    }
    buf_deinit(&text);
    return status;
}

const struct command command_completion = {
    .name = "completion",
    .topic = TOPIC_OTHER,
    .usage = "[bash|zsh|fish|powershell]",
    .surplus = SURPLUS_LEFT_TO_RUN,
    .summary = "Prints a shell completion script",
    .examples = "completion bash",
    .description = "Bash and zsh load it with source <(COMMAND), fish with COMMAND | source, and PowerShell "
                   "with COMMAND | Out-String | Invoke-Expression.",
    .run = run_completion,
    .properties = COMMAND_ONLY_READS,
};

static int run_options(struct shell *shell, const struct invocation *line)
{
    (void)line;
    struct buf text = {0};
    help_global_options(&text, shell->arena);
    shell_print_bytes(shell, buf_bytes(&text));
    buf_deinit(&text);
    return SHELL_OK;
}

const struct command command_options = {
    .name = "options",
    .topic = TOPIC_OTHER,
    .usage = "",
    .summary = "Lists the global options",
    .examples = "options",
    .run = run_options,
    .properties = COMMAND_ONLY_READS,
};

static int run_help(struct shell *shell, const struct invocation *line)
{
    struct command_path path;
    struct words rest;
    struct bytes unknown;
    struct buf text = {0};
    bool found = command_find(line->route.steps[0], &line->words, shell->arena, &path, &rest, &unknown);
    if (!found) {
        buf_append_string(&text, "Unknown help topic [");
        for (size_t i = 0; i < line->words.count; i++)
            buf_printf(&text, "%s`%s`", i > 0 ? " " : "", word_string(&line->words, i));
        shell_print_error(shell, "%s]\n", buf_string(&text));
    }
    buf_deinit(&text);
    if (found && rest.count > 0)
        shell_hint(shell, arena_printf(shell->arena, "there is no help on \"%s\"", word_string(&rest, 0)));
    return shell_show_help(shell, &path);
}

const struct command command_help = {
    .name = "help",
    .topic = TOPIC_OTHER,
    .usage = "[command]",
    .surplus = SURPLUS_LEFT_TO_RUN,
    .summary = "Explains a command and its options",
    .examples = "help snapshot status",
    .run = run_help,
    .takes = {WORD_COMMAND, WORD_COMMAND},
    .properties = COMMAND_ONLY_READS,
};
