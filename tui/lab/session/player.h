/* player: moves a simulated cluster (stage.h) back and forth in time, by means of its recorded actions (journal.h).
 *
 * Going back means running again from a checkpoint. Going forward repeats the actions in the journal. A new action in
 * the past begins another branch; the old future is kept. */
#ifndef TUI_LAB_SESSION_PLAYER_H
#define TUI_LAB_SESSION_PLAYER_H

#include "tui/lab/session/journal.h"

struct player;

/* Creates a player that starts from the history's current content. The history is borrowed. */
struct error *player_new(struct history *history, struct player **player) __attribute__((warn_unused_result));
void player_free(struct player *player); /* Accepts NULL. */
/* Returns the player's cluster. The pointer is valid until another player is used. */
struct stage *player_stage(struct player *player);
/* Returns the cluster's current state, valid until the next call. */
const struct lab_frame *player_frame(struct player *player);
/* Restarts the cluster at event 0. Call this after changing the history directly. */
struct error *player_restart(struct player *player) __attribute__((warn_unused_result));
/* Starts a new timeline with these options, and forgets all others. */
struct error *player_begin(struct player *player, const struct stage_options *options)
    __attribute__((warn_unused_result));
struct history *player_history(struct player *player);

/* Runs one line with a command for the cluster (command.h). */
struct error *player_do(struct player *player, const char *line) __attribute__((warn_unused_result));
/* Moves to the moment directly after that event. */
struct error *player_go(struct player *player, uint64_t event) __attribute__((warn_unused_result));
/* Moves forward to that event, but stops where the condition holds. */
struct error *player_go_until(struct player *player, uint64_t event, const char *condition)
    __attribute__((warn_unused_result));

/* Runs ahead to record what will become of the messages in flight, and then rewinds. Requires
 * history->has_outcomes. */
void player_look_ahead(struct player *player);
/* Whether `until` would reach the condition. Runs ahead to find out, and rewinds. */
bool player_would_reach(struct player *player, const char *condition);

#endif
