/* repl_pager: shows the output of one command on the terminal, through $PAGER if it is longer than the
 * screen.
 *
 * To learn its length, the output is buffered, but only briefly, because a command may print and then wait.
 * When that time is up, a thread shows the buffered text. If it is more than a screenful, the thread starts
 * the pager, which then gets all further text as well. Any thread may call these functions, until
 * repl_pager_close. */
#ifndef SHELL_REPL_REPL_PAGER_H
#define SHELL_REPL_REPL_PAGER_H

#include "shell/present/colour.h"

#include <stdio.h>

struct repl_pager;

/* Returns NULL if no pager program exists, or the thread cannot be started. */
struct repl_pager *repl_pager_open(void) __attribute__((warn_unused_result));
/* Shows the rest, and waits until the user has left the pager. Accepts NULL. */
void repl_pager_close(struct repl_pager *pager);

void repl_pager_add(struct repl_pager *pager, enum colour colour, struct bytes text);
/* Shows the buffered text and ends the pager program, so that the terminal is free for a question. Accepts
 * NULL. */
void repl_pager_release(struct repl_pager *pager);
/* Like repl_pager_release, and later text goes straight to the terminal. Accepts NULL. */
void repl_pager_bypass(struct repl_pager *pager);
/* Draws the line of progress (shell_streams.progress), unless the pager has the terminal. */
void repl_pager_show_progress(struct repl_pager *pager, struct bytes line);

/* Writes text with its control characters made visible. Returns false if the write fails. */
bool repl_pager_write(FILE *file, struct coloured *text, bool has_colours);

#endif
