/* repl_pager: shows the output of one command on the terminal, through $PAGER if it is longer than the screen.
 *
 * To learn the length, text is held back, but only for a moment: a command may print and then wait. A thread
 * shows what has been held for that long. If that is more than a screenful, it starts the pager, which then gets all
 * further text as well. Any thread may call these functions, until repl_pager_close. */
#ifndef SHELL_REPL_REPL_PAGER_H
#define SHELL_REPL_REPL_PAGER_H

#include "shell/present/colour.h"

#include <stdio.h>

struct repl_pager;

/* Returns NULL if there is no pager, or no thread left. */
struct repl_pager *repl_pager_open(void) __attribute__((warn_unused_result));
/* Shows the rest, and waits until the user has left the pager. Accepts NULL. */
void repl_pager_close(struct repl_pager *pager);

void repl_pager_add(struct repl_pager *pager, enum colour colour, struct bytes text);
/* Shows what is held, and frees the terminal, because a question follows. Accepts NULL. */
void repl_pager_release(struct repl_pager *pager);
/* The same, and later text goes straight to the terminal. Accepts NULL. */
void repl_pager_bypass(struct repl_pager *pager);
/* Draws the line of progress (shell_streams.progress), unless the pager has the terminal. */
void repl_pager_show_progress(struct repl_pager *pager, struct bytes line);

/* Writes text with its control characters made visible. Returns false if the write fails. */
bool repl_pager_write(FILE *file, struct coloured *text, bool has_colours);

#endif
