/* script: reads a whole file of commands, a paste or a typed line into statements, before any of them runs.
 *
 * base/line.h has the syntax of a line. This module adds what spans lines, and checks each statement against
 * the command table:
 *
 *   - `txn` without `if` is followed by three blocks of lines, each ended by a blank line. Where it is in doubt
 *     which lines belong to it, that is a mistake.
 *   - In a file, a command that asks for a password is followed by the answers.
 *   - Commands, options, numbers of words and variables must be right, and no word may look like a typo
 *     (base/typo.h).
 *
 * There is no I/O here. Any bytes are accepted. Memory is taken from the arena. */
#ifndef SHELL_SCRIPT_SCRIPT_H
#define SHELL_SCRIPT_SCRIPT_H

#include "shell/base/line.h"
#include "shell/base/shell.h"
#include "shell/script/variables.h"

enum { SCRIPT_SIZE_MAX = 256 * 1024 * 1024 };

struct script_statement {
    /* its first word is the command's name; a leading "$ etcdctl" has been removed */
    struct line_statement line;
    size_t number; /* the line number */
    bool begins_line;
    const char *needs;    /* the file that the statement reads: that after <, or that of an import; or NULL */
    struct bytes answers; /* the following lines that answer its password prompts */
};

struct script_message {
    size_t at;
    const char *text;
};

struct script {
    struct bytes text; /* the source, with CRLF converted to LF */
    struct script_statement *statements;
    size_t count;
    bool is_one_line; /* the text is a single line, not counting continuation lines */

    struct script_message *warnings;
    size_t warning_count;
    struct script_message mistake; /* the error, set after LINE_MISTAKE and LINE_OPEN */
    int status;                    /* the exit code for the mistake */
    char open;                     /* what is unclosed; see struct line */
    /* The only error is that the text starts with a `txn` and ends before its three blocks do. */
    bool is_unfinished_transaction;
};

struct script_context {
    /* The text comes from a terminal. Passwords are then prompted for, and a single line may omit a value or a
     * transaction, to be typed next. */
    bool is_typed;
    const struct variables *variables;
    const struct shell_login *logins; /* users whose passwords are known */
    /* Checks a command of the interactive shell itself. Returns NULL, or what is wrong. May be NULL. */
    const char *(*check_own)(const struct words *words, struct arena *arena);
    bool lacks_variables; /* accept unknown variables, which may be set before the text runs */
};

/* Parses and checks the text. After a mistake, the script holds the earlier statements, which must not run. */
enum line_outcome script_parse(struct bytes text, const struct script_context *context, struct arena *arena,
                               struct script *script) __attribute__((warn_unused_result));
/* Reads the file of `txn < FILE`, which has the three blocks and nothing else, into a script of one statement. */
enum line_outcome script_parse_blocks(struct bytes text, struct arena *arena, struct script *script)
    __attribute__((warn_unused_result));

/* Parses one non-blank comparison or operation in etcd's form into words, and expands `variables` (may be NULL).
 * Returns false after a mistake. Only the script's mistake and warnings are set. */
bool script_parse_item(struct bytes text, enum line_part_name part, enum line_form form,
                       const struct variables *variables, struct arena *arena, struct script *script,
                       struct words *words) __attribute__((warn_unused_result));
/* Writes a comparison or an operation as txn_grammar.h reads it. */
void script_write_item(struct buf *out, enum line_part_name part, const struct words *words);

/* Writes "NAME, line 3, column 5: TEXT", and below it that line with a mark. */
void script_explain(struct buf *out, const struct script *script, const char *name,
                    struct script_message message);

/* Whether the words are a built-in of the interactive shell, such as \set, and not an etcdctl command. */
bool script_is_builtin(const struct words *words);
bool script_is_builtin_name(struct bytes name);

/* Expands the variables in a statement that is about to run. If the statement has a transaction, writes it to
 * `input` as the three blocks that `txn` reads. Returns NULL, or why the statement must not run. */
const char *script_expand(struct line_statement *statement, const struct variables *variables,
                          struct arena *arena, struct buf *input);

#endif
