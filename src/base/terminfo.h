/* terminfo: makes sure that curses and readline find a description of the terminal.
 *
 * ssh brings the name of a terminal, but not its description, and a minimal host has none at all. So the programs
 * contain a few (BUILT_IN_TERMINALS in module.am). A program that uses this links $(TINFO_LIBS). */
#ifndef BASE_TERMINFO_H
#define BASE_TERMINFO_H

/*
 * Puts a built-in terminal description into $TERMINFO, unless the host has one for $TERM. If $TERM is unset or not
 * built in either, sets it to screen-256color, which all current terminals support. Pagers and editors inherit both
 * variables.
 */
void terminfo_provide(void);

#endif
