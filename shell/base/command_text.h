/* command_text: writes a parsed command line back as text, for a user to run. There is no I/O here.
 *
 * Parsing the text gives the same invocation, except for its secrets (base/secret.h). A password is left out,
 * so that the command asks for it. A secret that the command cannot ask for is masked. */
#ifndef SHELL_BASE_COMMAND_TEXT_H
#define SHELL_BASE_COMMAND_TEXT_H

#include "shell/base/command.h"

/* Which shell the text is quoted for. */
enum command_reader {
    COMMAND_FOR_BASH,    /* the text begins with the program's name; no word may have a zero byte */
    COMMAND_FOR_SESSION, /* the interactive shell's syntax (line.h) */
};

/* Appends the command with its words and the flags that were set. */
void command_text_append(struct buf *out, const struct invocation *line, enum command_reader reader);

/* ---- the parts, unquoted and in the arena ---- */

/* Returns a flag of `flags` as one word, "--limit=3", or NULL if it is left out. */
const char *command_text_flag(const struct flag_set *flags, const struct flag_value *value,
                              struct arena *arena);
struct bytes command_text_word(const struct invocation *line, size_t index, struct arena *arena);
/* Returns how many positional words can stand before "--". */
size_t command_text_separator(const struct invocation *line);

#endif
