/* mistake: finds the first step of a run at which switching a Raft rule off makes a member act differently.
 *
 * The module knows nothing about the individual rules. It plays the run twice, with the rules off and on, and
 * compares the members after each event and each action: their variables, timers, logs and keys, the messages
 * that they have sent, and their answers to clients. */
#ifndef TUI_LAB_SESSION_MISTAKE_H
#define TUI_LAB_SESSION_MISTAKE_H

#include "tui/lab/frame/arguments.h"
#include "tui/lab/session/player.h"

/* Finds the first step at which `rules_off` makes a difference, and inserts a `mistake` action after it in
 * the history's current timeline. Does nothing if there is no such step. The timeline must begin by switching
 * those rules off. Restart the history's player afterwards. */
struct error *mistake_mark(struct history *history, unsigned rules_off) __attribute__((warn_unused_result));
/* Returns the action that marks the timeline's mistake, or NULL. */
const struct journal_action *mistake_of(const struct journal *journal);
/* Whether the line is a `mistake` action, which is neither listed nor counted among the user's actions. */
bool mistake_is_mark(const char *line);

/* Runs the action "mistake MEMBER RULE [VARIABLE=VALUE, ...]". The values are those that a correct member would have. */
struct error *mistake_run(struct player *player, struct lab_words *words) __attribute__((warn_unused_result));

#endif
