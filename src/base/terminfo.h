/* terminfo: makes sure that curses and readline find a description of the terminal.
 *
 * ssh brings the name of a terminal, but not its description. A program that uses this links $(TINFO_LIBS). */
#ifndef BASE_TERMINFO_H
#define BASE_TERMINFO_H

/* If $TERM is unset or has no description, sets it to screen-256color, which all current terminals support. Pagers and
 * editors inherit that. */
void terminfo_provide(void);

#endif
