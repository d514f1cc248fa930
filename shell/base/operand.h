/* operand: lets all commands take a prefix and a source in the same ways. members.h does the same for naming a member.
 *
 *     a prefix    --prefix /app/    --prefix=/app/
 *     a source    PATH              --from PATH       also --data-dir PATH, unless that could name the output
 *
 * A command's row says which spelling its code reads (enum command_operand), and its flags include the others.
 * command_read converts those, so that no command, script check or dry run has to know of them. */
#ifndef SHELL_BASE_OPERAND_H
#define SHELL_BASE_OPERAND_H

#include "shell/base/command.h"

/* clang-format off */
#define IMPLIED_PREFIX_FLAG {"prefix", 0, FLAG_BOOL, "false", "as in get; the argument is a prefix even without it", NULL}
#define SOURCE_FLAG(name) {name, 0, FLAG_STRINGS, "", "Another way to name the source", NULL}
/* clang-format on */

/* Returns the words to parse, with the prefix in the command's spelling. `line` has its command and flags. */
struct words operand_prepare(const struct invocation *line, const struct words *words);
/* After parsing, moves the operand to where the command reads it. Returns a mistake, or NULL. */
const char *operand_normalize(struct invocation *line);

#endif
