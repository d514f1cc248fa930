/* command_line: reads command lines and environment files as systemd and shells do, as far as they can be read without
 * running anything. */
#ifndef BASE_COMMAND_LINE_H
#define BASE_COMMAND_LINE_H

#include "base/flag.h"

enum command_syntax {
    SYNTAX_WORDS,   /* splits words, honouring quotes and backslashes */
    SYNTAX_SYSTEMD, /* also expands variables */
    SYNTAX_SHELL,   /* also splits commands, and puts the word ";" between them */
};

/* Returns the last value of `name` in a list of "NAME=value" items, or NULL if it is not set. */
const char *command_line_variable(const struct words *variables, const char *name);
/* Splits a command line, and appends its words to `words`. */
void command_line_split(struct arena *arena, const char *text, enum command_syntax syntax,
                        const struct words *variables, struct words *words);

/* A line of an environment file that some version of systemd would not read as it was meant. */
struct command_line_doubt {
    size_t line;        /* the line number, from 1 */
    const char *advice; /* how to fix the line; NULL if no line is in doubt */
};

/* Adds the assignments of an environment file to `variables`, as their author meant them. Returns the first
 * line that systemd might read differently. If there is none, systemd from version 249 on sets exactly these
 * variables, unless the file has a zero byte: systemd rejects it then. */
struct command_line_doubt command_line_read_variables(struct arena *arena, const char *text,
                                                      struct words *variables);

#endif
