#include "tui/lab/session/player.h"

#include "base/duration.h"
#include "base/memory.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/frame/state_parser.h"
#include "tui/lab/session/checkpoints.h"
#include "tui/lab/session/command.h"
#include "tui/lab/session/grammar.h"
#include "tui/lab/session/guard.h"
#include "tui/lab/session/mistake.h"
#include "tui/lab/stage/region.h"
#include "tui/lab/words/words.h"

#include <stdio.h>
#include <stdlib.h>

#define LOOK_AHEAD_TIMEOUT (30 * SECOND)

/* What a command and a restart are charged against the work budget (guard.h), in events. */
enum { COST_OF_COMMAND = 20, COST_OF_RESTART = 200 };

struct player {
    struct history *history;
    struct journal *journal; /* points to history->journal */
    struct stage *stage;     /* valid only while this player is active; use player_stage */
    /* a copy of this player's cluster memory (stage/region.h), kept while another player is active */
    struct buf saved_region;
    struct checkpoints checkpoints;
    struct lab_frame frame; /* the result of player_frame */
    /* running ahead: these events will be undone, and only the messages' outcomes are kept */
    bool looks_ahead;
    size_t actions_done; /* number of journal actions that were carried out */
};

/* The player whose cluster is currently loaded in the memory region (stage/region.h). */
static struct player *active;

static void activate(struct player *player)
{
    if (active != NULL && active != player) region_save(&active->saved_region);
    active = player;
}

static void load(struct player *player, const struct buf *image)
{
    activate(player);
    region_load(image);
    stage_use(player->stage);
}

struct stage *player_stage(struct player *player)
{
    if (active != player) load(player, &player->saved_region);
    return player->stage;
}

const struct lab_frame *player_frame(struct player *player)
{
    stage_observe(player_stage(player), &player->frame);
    return &player->frame;
}

/* ---- recording actions in the journal ---- */

/* Fails if the journal cannot record the action. Call this first, because no action may run unrecorded. */
static struct error *check_room(const struct player *player, const char *line)
{
    if (strlen(line) >= JOURNAL_LINE_MAX)
        return lab_error(ERROR_LIMIT, SAY_ACTION_TOO_LONG, LAB_NUMBER(JOURNAL_LINE_MAX - 1));
    if (player->actions_done < JOURNAL_ACTIONS_MAX) return NULL;
    return lab_error(ERROR_LIMIT, SAY_TOO_MANY_ACTIONS, LAB_NUMBER(JOURNAL_ACTIONS_MAX));
}

static void add_action(struct player *player, const char *line)
{
    struct journal *journal = player->journal;
    if (player->actions_done < journal->count || stage_event(player_stage(player)) < journal->end)
        history_branch(player->history);
    struct journal_action *action = &journal->actions[player->actions_done];
    *action = (struct journal_action){.event = stage_event(player_stage(player))};
    snprintf(action->line, sizeof(action->line), "%.*s", (int)sizeof(action->line) - 1, line);
    journal->count = ++player->actions_done;
    journal->end = action->event;
}

/* ---- replaying the journal ---- */

/* Carries an action out, and adds it to the list of events unless it fails. */
static struct error *act(struct player *player, const char *line)
{
    char obeyed[JOURNAL_LINE_MAX], text[LAB_ANSWER];
    uint64_t notes_before = stage_note_count(player_stage(player));
    snprintf(obeyed, sizeof(obeyed), "%.*s", (int)sizeof(obeyed) - 1, journal_set_jitter(line, false).text);
    grammar_strip_ignored(obeyed);
    snprintf(text, sizeof(text), "%.*s", (int)sizeof(text) - 1, obeyed);
    if (lab_action_needs_frame(obeyed)) lab_action_text(player_frame(player), obeyed, text);
    bool was_inside = region_enter();
    struct error *error = lab_command_act(player, line);
    if (error == NULL && !mistake_is_mark(line)) stage_note_action(player_stage(player), text, notes_before);
    region_leave(was_inside);
    return region_take_error(error);
}

/* Runs before each event: saves a checkpoint if one is due, and replays the journal's actions for this point.
 * Those actions cannot fail, because only successful ones are recorded. */
static void replay_due_actions(void *context)
{
    struct player *player = context;
    struct journal *journal = player->journal;
    uint64_t event = stage_event(player_stage(player));
    guard_spend(1);
    if (!player->looks_ahead) player->history->reached = event;
    if (event % CHECKPOINT_EVERY == 0 && event > 0 && journal->options.external == NULL) {
        bool has_acted =
            player->actions_done > 0 && journal->actions[player->actions_done - 1].event == event;
        if (!has_acted && !player->looks_ahead && !player->history->is_replay)
            checkpoints_add(&player->checkpoints, journal, event);
        guard_check_timeout();
    }
    while (player->actions_done < journal->count && journal->actions[player->actions_done].event <= event)
        error_free(act(player, journal->actions[player->actions_done++].line));
}

/* Replays the next action now if it is the `mistake` marker for the current event. Other actions are replayed
 * just before the next event, but the marker must show together with the event that it describes. */
static void replay_due_mark(struct player *player)
{
    if (player->actions_done == player->journal->count) return;
    const struct journal_action *next = &player->journal->actions[player->actions_done];
    if (next->event != stage_event(player_stage(player)) || !mistake_is_mark(next->line)) return;

    player->actions_done++;
    error_free(act(player, next->line));
}

struct error *player_restart(struct player *player)
{
    struct stage_options options = player->journal->options;
    options.before_event = replay_due_actions;
    options.context = player;
    options.outcomes = player->history->has_outcomes ? &player->history->outcomes : NULL;
    guard_spend(COST_OF_RESTART);
    activate(player);
    player->actions_done = 0;
    return stage_new(&options, &player->stage);
}

struct error *player_begin(struct player *player, const struct stage_options *options)
{
    history_begin(player->history, options);
    return player_restart(player);
}

struct error *player_new(struct history *history, struct player **made)
{
    struct player *player = mem_zalloc(1, sizeof(*player));
    player->history = history;
    player->journal = &history->journal;
    struct error *error = player_restart(player);
    if (error == NULL)
        *made = player;
    else
        player_free(player);
    return error;
}

void player_free(struct player *player)
{
    if (player == NULL) return;
    if (active == player) {
        active = NULL;
        stage_use(NULL);
    }
    checkpoints_deinit(&player->checkpoints);
    buf_deinit(&player->saved_region);
    free(player);
}

struct history *player_history(struct player *player)
{
    return player->history;
}

struct error *player_go(struct player *player, uint64_t event)
{
    uint64_t now = stage_event(player_stage(player));
    if (event < now && player->journal->options.external != NULL) {
        player->history->reached = event;
        player->history->wants_process = true;
        return NULL;
    }
    const struct checkpoint *point = checkpoints_find(&player->checkpoints, player->journal, event);
    if (point != NULL && (event < now || point->event > now)) {
        load(player, &point->image);
        player->actions_done = point->actions;
    } else if (event < now) {
        TRY(player_restart(player));
    }
    while (stage_event(player_stage(player)) < event)
        if (!stage_next(player_stage(player), INT64_MAX - 1, NULL)) break;
    replay_due_actions(player);
    return NULL;
}

struct error *player_go_until(struct player *player, uint64_t event, const char *condition)
{
    bool is_new = true, holds = false;
    do {
        if (is_new) TRY(condition_test(condition, player_frame(player), &holds));
    } while (!holds && stage_event(player_stage(player)) < event &&
             stage_next(player_stage(player), INT64_MAX - 1, &is_new));
    return NULL;
}

static struct error *run_and_record_action(struct player *player, const char *typed)
{
    char line[LAB_LINE_MAX];
    snprintf(line, sizeof(line), "%s%s", state_parser_is_state_line(typed) ? "state " : "", typed);
    replay_due_actions(player);
    TRY(check_room(player, line));

    player->history->outcomes.timeline++;
    TRY(act(player, line));
    add_action(player, line);
    return NULL;
}

/* Switches to the paper's model for a command that needs it, provided that nothing has happened in the run yet. */
static struct error *change_to_paper(struct player *player, const char *name, const char *line)
{
    struct stage_options before = player->journal->options, options = before;
    if (player->journal->count > 0 || player->journal->end > 0 || player->history->branch_count > 1)
        return lab_error(ERROR_INVALID, SAY_ONLY_IN_PAPER, name);

    journal_set_behaviour(&options, LAB_PAPER);
    TRY(player_begin(player, &options));
    struct error *error = run_and_record_action(player, line);
    if (error != NULL) error_free(player_begin(player, &before));
    return error;
}

struct error *player_do(struct player *player, const char *line)
{
    const struct lab_command *command = NULL;
    guard_spend(COST_OF_COMMAND);
    for (const char *at = line; *at != 0; at++)
        if ((unsigned char)*at < ' ' || *at == 0x7f) return lab_error(ERROR_INVALID, SAY_CONTROL_CHARACTERS);
    TRY(lab_command_find(line, &command));
    if (command->kind == LAB_SCREEN) return lab_error(ERROR_INVALID, SAY_FOR_THE_SCREEN, command->name);
    if (command->kind != LAB_TIME && player->journal->options.external != NULL)
        return lab_error(ERROR_INVALID, SAY_ONLY_LOOKED_AT);

    struct error *error = NULL;
    if (command->kind == LAB_CHANGE) {
        enum lab_rule rule = lab_rule_of_action(line);
        bool is_papers_rule = rule >= LAB_COMMON_RULES && rule < LAB_RULES;
        if ((command->needs_paper || is_papers_rule) && player->journal->options.behaviour != LAB_PAPER)
            TRY(change_to_paper(player, is_papers_rule ? lab_rule_name(rule) : command->name, line));
        else
            TRY(run_and_record_action(player, line));
    } else {
        error = lab_command_act(player, line); /* time may advance even if this fails */
        replay_due_mark(player);
    }
    if (error != NULL && command->kind != LAB_TIME) return error;

    uint64_t event = stage_event(player_stage(player));
    if (event > player->journal->end) player->journal->end = event;
    return error;
}

/* ---- looking ahead ---- */

struct attempt {
    struct player *player;
    const char *line;
    bool has_succeeded;
};

/* Calls `run`, and then restores the cluster to its present state, even after a failed assertion. Does
 * nothing for a run that another program controls, because its cluster cannot be copied. */
static void try_ahead(void (*run)(void *attempt), struct attempt *attempt)
{
    struct player *player = attempt->player;
    struct buf present = {0};
    size_t actions_done = player->actions_done;
    if (player->journal->options.external != NULL) return;
    player_stage(player);
    region_save(&present);
    player->looks_ahead = true;
    error_free(guard_run(run, attempt, LOOK_AHEAD_TIMEOUT));
    player->looks_ahead = false;
    player->actions_done = actions_done;
    load(player, &present);
    buf_deinit(&present);
}

/* Runs until a second after the last message in flight has arrived, so that the next messages get outcomes too. */
static void run_until_messages_arrive(void *attempt)
{
    struct player *player = ((struct attempt *)attempt)->player;
    const struct lab_frame *frame = player_frame(player);
    int64_t until =
        frame->message_count == 0 ? frame->now : frame->messages[lab_messages_shown(frame) - 1].arrives;
    while (stage_next(player_stage(player), until + SECOND, NULL)) {
    }
}

void player_look_ahead(struct player *player)
{
    try_ahead(run_until_messages_arrive, &(struct attempt){.player = player});
}

static void run_line(void *context)
{
    struct attempt *attempt = context;
    attempt->has_succeeded = call_succeeds(lab_command_act(attempt->player, attempt->line));
}

bool player_would_reach(struct player *player, const char *condition)
{
    struct lab_string line = lab_printf("until %s", condition);
    struct attempt attempt = {.player = player, .line = line.text};
    try_ahead(run_line, &attempt);
    return attempt.has_succeeded;
}
