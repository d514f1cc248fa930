/* random_run: a randomized test of three servers of the paper's model, for the search (search.h).
 *
 * A run has a few random faults and requests, while elections begin only on command. Then the network heals, at most
 * one server stays down, and the command `progress` asks for a put. Correct servers pass every such run, and every
 * part of one. The player must be at the start of an empty timeline. */
#ifndef TUI_LAB_SESSION_RANDOM_RUN_H
#define TUI_LAB_SESSION_RANDOM_RUN_H

#include "tui/lab/session/player.h"

enum { RANDOM_RUN_MOVES_MAX = 24 };

struct random_run {
    struct random_move {
        char line[LAB_TEXT];
        int64_t pause; /* simulated time after the command */
    } moves[RANDOM_RUN_MOVES_MAX];
    size_t count;
    bool has_retries;  /* clients number their writes, and send some again */
    size_t stays_down; /* the server that stays down at the end; a number that is no server's means none */
};

/* random_run_generate plays a new random run and records it in `run`; random_run_replay plays a recorded run
 * again. Both stop at a violation. */
void random_run_generate(struct player *player, uint64_t seed, struct random_run *run);
void random_run_replay(struct player *player, const struct random_run *run);

#endif
