#include "shell/etcdctl.h"

#include "base/optional_call.h"
#include "base/secret.h"
#include "base/standard_streams.h"
#include "base/utf8_locale.h"
#include "shell/base/help.h"
#include "shell/base/shell.h"
#include "shell/repl/repl.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { INPUT_CHUNK = 64 * 1024 };

extern char **environ;

static struct shell *signaled_shell;

static void interrupt_shell(int number)
{
    if (signaled_shell->is_connecting) {
        signal(number, SIG_DFL);
        raise(number);
    }
    shell_interrupt(signaled_shell);
}

static void handle_signals(void (*handler)(int))
{
    struct sigaction action = {.sa_handler = handler};
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
}

/* Some commands clean up when they are interrupted. All others end with the process. */
static int run_command(struct shell *shell, const struct words *words, unsigned properties)
{
    shell->streams.context = shell;
    if ((properties & COMMAND_ASKS) != 0 && isatty(STDIN_FILENO)) shell->streams.confirm = shell_ask_terminal;
    if (repl_terminal_is_capable()) shell->streams.edit_transaction = repl_edit_one_transaction;
    if ((properties & COMMAND_HANDLES_SIGNALS) == 0) return shell_run(shell, words);
    signaled_shell = shell;
    handle_signals(interrupt_shell);
    int status = shell_run(shell, words);
    handle_signals(SIG_IGN); /* the shell goes away, and one more Ctrl-C must not change the status */
    return status;
}

/* Whether standard input contains commands. A terminal, /dev/null and an empty pipe do not; etcdctl then
 * prints its help. */
static bool has_input(struct buf *start)
{
    struct stat status;
    if (fstat(STDIN_FILENO, &status) != 0 || S_ISCHR(status.st_mode)) return false;
    ssize_t size = read(STDIN_FILENO, buf_reserve(start, INPUT_CHUNK), INPUT_CHUNK);
    if (size > 0) start->size += (size_t)size;
    return size > 0;
}

/* Of an option that is given twice, only the last counts. */
static size_t count_files(const struct words *words)
{
    size_t count = 0;
    for (size_t i = 0; i < words->count; i++) {
        const char *word = word_string(words, i);
        count += strcmp(word, "-f") == 0 || strcmp(word, "--file") == 0 || strncmp(word, "--file=", 7) == 0;
    }
    return count;
}

static int run_without_command(struct shell *shell, const struct words *words, const struct flag_set *flags)
{
    if (flag_bool(flags, "version")) {
        shell_print(shell, "%s", help_version(&command_root, true, shell->arena));
        return SHELL_OK;
    }
    if (count_files(words) > 1)
        return shell_fail(shell, SHELL_FAILED, "--file takes one file; in it, \\i FILE runs another");
    struct repl_file file = {.path = flag_string(flags, "file"),
                             .keeps_going = flag_bool(flags, "keep-going"),
                             .is_dry = flag_bool(flags, "dry-run")};
    if (file.path[0] != 0) return repl_run_file(shell, words, &file);
    if (isatty(STDIN_FILENO) && isatty(STDOUT_FILENO)) return repl_run(shell, words, file.is_dry);
    struct buf input = {0};
    bool has_commands = has_input(&input);
    file.path = "-";
    file.start = buf_bytes(&input);
    int status = has_commands ? repl_run_file(shell, words, &file) : shell_run(shell, words);
    buf_deinit(&input);
    return status;
}

/* Hides the password of `user add NAME:PASSWORD` from the process list. Only the command tells that it is one. */
static void hide_new_password(const struct invocation *line, int count, char **arguments)
{
    if ((line->command->properties & COMMAND_TAKES_SECRETS) == 0 || line->words.count == 0) return;
    const char *login = word_string(&line->words, 0);
    size_t name_size = strcspn(login, ":");
    for (int i = 1; i < count && login[name_size] == ':'; i++)
        if (bytes_equal(line->typed.items[i - 1], line->words.items[0]))
            memset(arguments[i] + name_size + 1, '*', strlen(login + name_size + 1));
}

int etcdctl_main(int argument_count, char **arguments)
{
    char **given = secret_hide_arguments(argument_count, arguments);
    if (!standard_streams_ensure()) return EXIT_FAILURE;
    optional_call_prepare_threads();
    utf8_locale_start();
    struct shell shell;
    shell_init(&shell, shell_standard_streams(), environ);
    struct arena *arena = arena_new();
    struct words words = words_from(arena, argument_count - 1, given + 1);
    struct invocation line;
    bool is_parsed = command_read(&command_root, &words, NULL, arena, &line) == COMMAND_PARSED;
    if (is_parsed) hide_new_password(&line, argument_count, arguments);
    int status = SHELL_OK;
    if (words.count == 1 && strcmp(word_string(&words, 0), "--help-man") == 0)
        shell_print(&shell, "%s", help_man_page(&command_manual, arena));
    else if (is_parsed && line.command == &command_root && line.words.count == 0)
        status = run_without_command(&shell, &words, &line.flags);
    else
        status = run_command(&shell, &words, is_parsed ? invocation_traits(&line).properties : 0);
    shell_deinit(&shell);
    arena_free(arena);
    return status;
}
