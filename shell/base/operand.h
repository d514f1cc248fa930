/* operand: lets every command accept the same spellings of a key prefix, and of a source of stored data. members.h
 * does the same for naming a member.
 *
 *     a prefix    --prefix /app/    --prefix=/app/
 *     a source    PATH              --from PATH       also --data-dir PATH, unless that could name the output
 *
 * Each command's code reads only one spelling, which its struct command declares (enum command_operand), and its flags
 * include the other spellings. command_read converts those, so that no command, script check or dry run has to know
 * of them. */
#ifndef SHELL_BASE_OPERAND_H
#define SHELL_BASE_OPERAND_H

#include "shell/base/command.h"

/* clang-format off */
#define IMPLIED_PREFIX_FLAG {"prefix", 0, FLAG_BOOL, "false", "as in get; the argument is a prefix even without it", NULL}
#define SOURCE_FLAG(name) {name, 0, FLAG_STRINGS, "", "Another way to name the source", NULL}
/* clang-format on */

/* Before flags are parsed: returns `words` with any --prefix rewritten to the spelling that the command
 * reads. The command and the flag set in `line` must already be set. */
struct words operand_prepare(const struct invocation *line, const struct words *words);
/* After parsing, moves the operand to the argument or flag from which the command reads it. Returns a usage
 * error message, or NULL. */
const char *operand_normalize(struct invocation *line);

#endif
