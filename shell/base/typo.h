/* typo: recognises words that were probably not intended: dashes, quotes and spaces mangled by a word processor or
 * web page, and comments or options that would be taken as a range end.
 *
 * Pass only unquoted words: quotes show that the user means the word as typed. The checks return NULL, or a sentence
 * in the arena that says what is wrong and what to write. There is no I/O here. */
#ifndef SHELL_BASE_TYPO_H
#define SHELL_BASE_TYPO_H

#include "base/flag.h"

bool typo_begins_with_quote(struct bytes word);

/* Finds invisible characters, such as a no-break space. */
const char *typo_in_whitespace(struct bytes word, struct arena *arena);
/* Finds typographic dashes and quotes, and invisible characters, in a word that is not a value. `flags` are the
 * command's, or NULL. */
const char *typo_in_word(struct bytes word, const struct flag_set *flags, struct arena *arena);
/* Checks a word that is a value. Values may be any text, so this finds only an option typed with a
 * typographic dash. */
const char *typo_in_value(struct bytes word, const struct flag_set *flags, struct arena *arena);
/* Finds an option or a comment that would be taken as the end of the range starting at `key`. */
const char *typo_in_range_end(struct bytes key, struct bytes word, const struct flag_set *flags,
                              struct arena *arena);
/* A stricter check for the range end of a deletion, even a quoted one. It also finds a value, a second key, or the rest
 * of a key that contains a space. */
const char *typo_in_deletion_end(struct bytes key, struct bytes word, const struct flag_set *flags,
                                 struct arena *arena);
/* Whether a script line that should be a password looks like a command or a comment. */
bool typo_is_command(struct bytes line);

#endif
