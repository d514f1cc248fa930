/* advice: one line about a mistyped command or flag: what is wrong, the most similar valid name, and where
 * help is.
 *
 * It is used for lines typed into the interactive shell or read from a file. One-shot commands print etcd's
 * texts instead (command_explain_unknown, complete help pages). There is no I/O here. */
#ifndef SHELL_BASE_ADVICE_H
#define SHELL_BASE_ADVICE_H

#include "shell/base/command.h"

/* Whether the typed name may be a typo for the known one. */
bool advice_is_near(const char *known, struct bytes typed);
/* Whether `list`, which is separated by spaces, contains the word. */
bool word_is_listed(const char *list, struct bytes word, bool in_any_case);
/* For a command of psql, redis-cli or sh, returns what to use here, such as "del does that". Otherwise returns NULL. */
const char *advice_on_foreign_command(struct bytes name);
/* Writes a message such as `unknown command "delete"; del does that`. */
void advice_on_command(struct buf *out, const struct command *root, struct bytes name);
/* Writes `lease has no "grent"; did you mean grant?`, or the valid names if none is similar. For an empty
 * name it only lists the valid names. */
void advice_on_group(struct buf *out, const struct command_path *path, struct bytes name,
                     struct arena *arena);
/* Writes `unknown flag: --prefx; did you mean --prefix?`. `mistake` is the reason given by flag_set_parse. */
void advice_on_flag(struct buf *out, const struct command_path *path, const struct flag_set *flags,
                    struct bytes mistake, struct arena *arena);

#endif
