/* paper_commands: the commands (command.h) for the model of the Raft paper. They select the model, set up the paper's
 * figures or a typed state, corrupt variables, and change the timing. */
#ifndef TUI_LAB_SESSION_PAPER_COMMANDS_H
#define TUI_LAB_SESSION_PAPER_COMMANDS_H

#include "tui/lab/frame/arguments.h"
#include "tui/lab/session/journal.h"
#include "tui/lab/words/words.h"

struct player;

struct paper_figure {
    const char *logs; /* the initial state, as the argument of the command `logs` */
    enum lab_text caption;
    bool has_letters; /* the figure labels its followers (a), (b), ... */
};

/* Returns the paper's figure from which the run starts, or NULL. It is recognised by the initial logs. */
const struct paper_figure *paper_figure_of(const struct journal *journal);
/* Returns the journal's options, with `holds_timers` cleared if the run starts from a typed-in state, and
 * `one_by_one` cleared if it starts from a figure. Those commands set these options implicitly. */
struct stage_options paper_options_without_state(const struct journal *journal);

struct error *paper_run_behaviour(struct player *player, struct lab_words *words);
struct error *paper_run_figure(struct player *player, struct lab_words *words);
struct error *paper_run_logs(struct player *player, struct lab_words *words);
struct error *paper_run_state(struct player *player, struct lab_words *words);
struct error *paper_run_spoil(struct player *player, struct lab_words *words);
struct error *paper_run_timeouts(struct player *player, struct lab_words *words);
struct error *paper_run_raft(struct player *player, struct lab_words *words);
struct error *paper_run_increment(struct player *player, struct lab_words *words);
struct error *paper_run_retry(struct player *player, struct lab_words *words);
struct error *paper_run_snapshot(struct player *player, struct lab_words *words);
struct error *paper_run_progress(struct player *player, struct lab_words *words);
struct error *paper_run_heartbeat(struct player *player, struct lab_words *words);
struct error *paper_run_latency(struct player *player, struct lab_words *words);
/* Runs a command that switches one of the settings on or off, such as `no-op`. */
struct error *paper_run_switch(struct player *player, struct lab_words *words);

#endif
