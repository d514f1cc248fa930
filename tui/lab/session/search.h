/* search: looks for a run in which a safety property fails, with the fewest moves.
 *
 * The search plays three members of the production code whose election timers are held. A move is what a
 * person would try in one go: let a member be elected with the help of one other, let a client put or get at
 * a leader, restart a member, or remove two members at once. Each move drops the messages in flight and
 * isolates the member that takes no part. The search is breadth-first, and treats states that differ only in
 * the members' names as one. It knows nothing about the individual rules.
 *
 * These moves cannot expose mistakes that need a late message, or that only stop progress. For the paper's
 * model, the search therefore continues with randomized runs (random_run.h), and shortens the first run that
 * fails. */
#ifndef TUI_LAB_SESSION_SEARCH_H
#define TUI_LAB_SESSION_SEARCH_H

#include "tui/lab/session/player.h"

enum { SEARCH_MEMBERS = 3, SEARCH_MOVES_MAX = 4 };

/* Searches with these rules off, and writes the result to the player's history. A violation adds two branches: the
 * violating run, and the same moves with all rules on. The first has its mistake marked (mistake.h). The player is left
 * at the end of the violating run. A stopped search resumes if the rules are the same. */
struct error *search_violation(struct player *player, unsigned rules_off) __attribute__((warn_unused_result));

#endif
