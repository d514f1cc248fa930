#include "tui/lab/session/player.h"

#include "base/duration.h"
#include "base/memory.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/session/command.h"
#include "tui/lab/session/grammar.h"
#include "tui/lab/words/words.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

struct player {
    struct history *history;
    struct journal *journal; /* the history's */
    struct stage *stage;
    bool is_copy; /* in a process that looks ahead: it changes nothing but the outcomes */
    size_t done;  /* number of journal actions that were carried out */
};

/* ---- the journal ---- */

/* Checked first, because every action must be in the journal. */
static struct error *check_room(const struct player *player, const char *line)
{
    if (strlen(line) >= JOURNAL_LINE_MAX)
        return lab_error(ERROR_LIMIT, SAY_ACTION_TOO_LONG, LAB_NUMBER(JOURNAL_LINE_MAX - 1));
    if (player->done < JOURNAL_ACTIONS_MAX) return NULL;
    return lab_error(ERROR_LIMIT, SAY_TOO_MANY_ACTIONS, LAB_NUMBER(JOURNAL_ACTIONS_MAX));
}

static void add_action(struct player *player, const char *line)
{
    struct journal *journal = player->journal;
    if (player->done < journal->count || stage_event(player->stage) < journal->end)
        history_branch(player->history);
    struct journal_action *action = &journal->actions[player->done];
    *action = (struct journal_action){.event = stage_event(player->stage)};
    snprintf(action->line, sizeof(action->line), "%s", line);
    journal->count = ++player->done;
    journal->end = action->event;
}

/* ---- playing it ---- */

/* Carries an action out, and tells it in the story unless it fails. */
static struct error *act(struct player *player, const char *line)
{
    char obeyed[JOURNAL_LINE_MAX], text[LAB_ANSWER];
    uint64_t notes_before = stage_note_count(player->stage);
    snprintf(obeyed, sizeof(obeyed), "%s", line);
    grammar_strip_ignored(obeyed);
    snprintf(text, sizeof(text), "%.*s", (int)sizeof(text) - 1, obeyed);
    if (lab_action_needs_frame(obeyed)) {
        struct lab_frame frame;
        stage_observe(player->stage, &frame);
        lab_action_text(&frame, obeyed, text);
    }
    TRY(lab_command_act(player, line));
    stage_note_action(player->stage, text, notes_before);
    return NULL;
}

/* An action that had failed when it was entered is not in the journal. One that had succeeded succeeds
 * again. */
static void do_what_is_due(void *context)
{
    struct player *player = context;
    struct journal *journal = player->journal;
    if (!player->is_copy) player->history->reached = stage_event(player->stage);
    while (player->done < journal->count &&
           journal->actions[player->done].event <= stage_event(player->stage))
        error_free(act(player, journal->actions[player->done++].line));
}

struct error *player_restart(struct player *player)
{
    struct stage_options options = player->journal->options;
    options.before_event = do_what_is_due;
    options.context = player;
    options.outcomes = player->history->has_outcomes ? &player->history->outcomes : NULL;
    stage_free(player->stage);
    player->stage = NULL;
    player->done = 0;
    return stage_new(&options, &player->stage);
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
    stage_free(player->stage);
    free(player);
}

struct stage *player_stage(struct player *player)
{
    return player->stage;
}

struct history *player_history(struct player *player)
{
    return player->history;
}

struct error *player_go(struct player *player, uint64_t event)
{
    if (event < stage_event(player->stage)) {
        if (player->journal->options.guest != NULL) {
            player->history->reached = event;
            player->history->wants_process = true;
            return NULL;
        }
        TRY(player_restart(player));
    }
    while (stage_event(player->stage) < event)
        if (!stage_next(player->stage, INT64_MAX - 1, NULL)) break;
    do_what_is_due(player);
    return NULL;
}

struct error *player_go_until(struct player *player, uint64_t event, const char *condition)
{
    bool is_new = true, holds = false;
    do {
        struct lab_frame frame;
        if (!is_new) continue;
        stage_observe(player->stage, &frame);
        TRY(condition_test(condition, &frame, &holds));
    } while (!holds && stage_event(player->stage) < event &&
             stage_next(player->stage, INT64_MAX - 1, &is_new));
    return NULL;
}

struct error *player_do(struct player *player, const char *line)
{
    const struct lab_command *command = NULL;
    for (const char *at = line; *at != 0; at++)
        if ((unsigned char)*at < ' ' || *at == 0x7f) return lab_error(ERROR_INVALID, SAY_CONTROL_CHARACTERS);
    TRY(lab_command_find(line, &command));
    if (command->kind == LAB_SCREEN) return lab_error(ERROR_INVALID, SAY_FOR_THE_SCREEN, command->name);
    if (command->kind != LAB_TIME && player->journal->options.guest != NULL)
        return lab_error(ERROR_INVALID, SAY_ONLY_LOOKED_AT);
    struct error *error = NULL;
    if (command->kind == LAB_CHANGE) {
        do_what_is_due(player);
        TRY(check_room(player, line));
        player->history->outcomes.course++;
        TRY(act(player, line));
        add_action(player, line);
    } else {
        error = lab_command_act(player, line); /* time may have passed in vain */
    }
    if (error != NULL && command->kind != LAB_TIME) return error;
    uint64_t event = stage_event(player->stage);
    if (event > player->journal->end) player->journal->end = event;
    return error;
}

/* ---- looking ahead ---- */

/* Returns what the function returns in a copy of this process; false if the copy ends otherwise. A foreign run has
 * threads, so it cannot be copied. */
static bool try_ahead(struct player *player, bool (*run)(struct player *player, const char *text),
                      const char *text)
{
    int status = 0;
    pid_t copy = player->journal->options.guest != NULL ? -1 : fork();
    if (copy < 0) return false;
    if (copy == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        player->is_copy = true;
        _exit(run(player, text) ? EXIT_SUCCESS : EXIT_FAILURE);
    }
    while (waitpid(copy, &status, 0) < 0)
        if (errno != EINTR) return false;
    return WIFEXITED(status) && WEXITSTATUS(status) == EXIT_SUCCESS;
}

/* It goes on for a while, so that the next messages are known, too. */
static bool let_arrive(struct player *player, const char *text)
{
    struct lab_frame frame;
    (void)text;
    stage_observe(player->stage, &frame);
    int64_t until =
        frame.message_count == 0 ? frame.now : frame.messages[lab_messages_shown(&frame) - 1].arrives;
    while (stage_next(player->stage, until + SECOND, NULL)) {
    }
    return true;
}

void player_foresee(struct player *player)
{
    try_ahead(player, let_arrive, NULL);
}

static bool succeeds(struct player *player, const char *line)
{
    struct error *error = lab_command_act(player, line);
    error_free(error);
    return error == NULL;
}

bool player_would_reach(struct player *player, const char *condition)
{
    char *line = mem_printf("until %s", condition);
    bool would = try_ahead(player, succeeds, line);
    free(line);
    return would;
}
