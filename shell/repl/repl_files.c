/* Finds the file names in a statement, expands ~ in them, and detects those that mean the terminal. */
#include "shell/repl/repl_internal.h"

#include "shell/base/advice.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static const char input_options[] = "--file --to-file --from-file --from --resume --cacert --cert --key "
                                    "--dest-cacert --dest-cert --dest-key --encryption-config";
static const char output_options[] = "-o --output --data-dir --wal-dir";

const char *repl_expand_home(const char *path, struct arena *arena)
{
    const char *home = getenv("HOME");
    if (path == NULL || home == NULL || path[0] != '~' || (path[1] != '/' && path[1] != 0)) return path;
    return arena_printf(arena, "%s%s", home, path + 1);
}

static bool is_terminal(const char *path)
{
    struct stat file, own;
    if (path == NULL || stat(path, &file) != 0 || !S_ISCHR(file.st_mode)) return false;
    return (fstat(STDIN_FILENO, &own) == 0 && own.st_rdev == file.st_rdev) ||
           (stat("/dev/tty", &own) == 0 && own.st_rdev == file.st_rdev);
}

const char *repl_find_files(struct line_statement *statement, const struct command *command,
                            struct arena *arena)
{
    bool includes = strcmp(repl_meta_full_name(word_string(&statement->words, 0)), "\\i") == 0;
    bool takes_file = includes || (command != NULL && command->takes[0] == WORD_FILE);
    bool has_options = command != NULL, has_input = statement->input_file != NULL && !includes;
    const char *terminal = NULL;
    struct words words = {0};

    for (size_t i = 0; i < statement->words.count; i++) {
        /* A path belongs to the option in the previous word, or to the one before its = sign. */
        const char *word = word_string(&statement->words, i);
        const char *sign = has_options && word[0] == '-' ? strchr(word, '=') : NULL,
                   *path = sign != NULL ? sign + 1 : word;
        struct bytes option =
            sign != NULL ? bytes_of(word, (size_t)(sign - word)) : statement->words.items[i - (i > 0)];
        bool is_input =
            (takes_file && sign == NULL) || (has_options && word_is_listed(input_options, option, false));
        bool is_file = is_input || (has_options && word_is_listed(output_options, option, false));
        if (strcmp(word, "--") == 0) has_options = false;
        if (!is_file) {
            words_add(&words, arena, statement->words.items[i]);
            continue;
        }

        const char *expanded = repl_expand_home(path, arena);
        if (is_terminal(expanded) || (is_input && !has_input && strcmp(path, "-") == 0)) terminal = path;
        words_add(&words, arena,
                  bytes_from_string(arena_printf(arena, "%.*s%s", (int)(path - word), word, expanded)));
    }

    statement->words = words;
    statement->input_file = repl_expand_home(statement->input_file, arena);
    statement->output_file = repl_expand_home(statement->output_file, arena);
    if (is_terminal(statement->input_file)) return statement->input_file;
    return is_terminal(statement->output_file) ? statement->output_file : terminal;
}
