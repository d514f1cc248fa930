#include "tui/lab/session/paper_commands.h"

#include "base/array.h"
#include "base/duration.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/modes.h"
#include "tui/lab/frame/state_parser.h"
#include "tui/lab/session/player.h"
#include "tui/lab/words/words.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

static struct error *parse_member(struct player *player, const char *name, size_t *member)
{
    return lab_parse_member(player_frame(player), *name != 0 ? name : "leader", member);
}

/* ---- commands that restart the cluster ---- */

static const char *const figure_names[] = {"6", "7", "8a", "8b", "8c", "8d", "8e", NULL};
static const struct paper_figure figures[] = {
    {"1:x=3 1:y=1 1:y=9 2:x=2 3:x=0 3:y=7 3:x=5 3:x=4 leader commit 7 / 11123 / 11123333 / 11 / 1112333",
     SAY_FIGURE_6, false},
    {"1114455666 leader term 8 / 111445566 / 1114 / 11144556666 / 111445566677 / 1114444 / 11122233333",
     SAY_FIGURE_7, true},
    {"1 2 leader term 2 commit 1 / 1 2 commit 1 / 1 commit 1 / 1 commit 1 / 1 commit 1", SAY_FIGURE_8A,
     false},
    {"1 2 down term 2 / 1 2 commit 1 / 1 commit 1 / 1 commit 1 / 1 3 leader term 3 commit 1", SAY_FIGURE_8B,
     false},
    {"1 2 4 leader term 4 / 1 2 commit 1 / 1 2 commit 1 / 1 commit 1 / 1 3 down term 3", SAY_FIGURE_8C,
     false},
    {"1 3 vote none / 1 3 commit 1 / 1 3 commit 1 / 1 3 commit 1 / 1 3 leader term 5", SAY_FIGURE_8D, false},
    {"1 2 4 leader term 4 commit 3 / 1 2 4 commit 1 / 1 2 4 commit 1 / 1 commit 1 / 1 3 down term 3",
     SAY_FIGURE_8E, false},
};

static bool is_initial_state_action(const struct journal *journal, size_t action)
{
    return action < journal->count && journal->actions[action].event == 0 &&
           lab_begins_with_name(journal->actions[action].line, "state");
}

const struct paper_figure *paper_figure_of(const struct journal *journal)
{
    const struct paper_figure *figure = NULL;
    struct buf logs = {0};
    for (size_t i = 0; is_initial_state_action(journal, i); i++) {
        char start[LAB_TEXT];
        const char *line = journal->actions[i].line;
        size_t size = (size_t)snprintf(start, sizeof(start), "state S%zu ", i + 1);
        buf_printf(&logs, "%s%s", i > 0 ? " / " : "", strncmp(line, start, size) == 0 ? line + size : line);
    }

    for (size_t i = 0; i < ARRAY_COUNT(figures); i++)
        if (strcmp(buf_string(&logs), figures[i].logs) == 0) figure = &figures[i];
    buf_deinit(&logs);
    return figure;
}

struct stage_options paper_options_without_state(const struct journal *journal)
{
    struct stage_options options = journal->options;
    if (is_initial_state_action(journal, 0)) options.holds_timers = false;
    if (paper_figure_of(journal) != NULL) options.one_by_one = false;
    return options;
}

struct error *paper_run_behaviour(struct player *player, struct lab_words *words)
{
    struct stage_options options = paper_options_without_state(&player_history(player)->journal);
    size_t behaviour;
    TRY(lab_parse_choice(lab_word(words, 0), journal_behaviours, &behaviour));
    journal_set_behaviour(&options, (enum lab_behaviour)behaviour);
    return player_begin(player, &options);
}

/* Resolves ambiguous digits in the `state` commands in `lines`. If any log has a two-digit term, "11" in the
 * other logs is rewritten to mean one entry of term 11, not two entries of term 1. */
static struct error *resolve_ambiguous_terms(const struct lab_frame *frame, char lines[][JOURNAL_LINE_MAX])
{
    const size_t start = strlen("state ");
    struct typed_state state;
    uint64_t highest = 0;
    for (size_t i = 0; i < frame->members; i++) {
        TRY(state_parser_parse(frame, lines[i] + start, &state));
        for (size_t k = 0; k < state.count; k++)
            if (state.entries[k].term > highest) highest = state.entries[k].term;
    }

    for (size_t i = 0; i < frame->members; i++) {
        TRY(state_parser_parse(frame, lines[i] + start, &state));
        if (state.digits_at == 0 || state.count == 1 || state.count > strlen(LAB_NUMBER(highest))) continue;

        struct buf joined = {0};
        state_parser_join_digits(lines[i] + start, &state, &joined);
        int size = snprintf(lines[i], JOURNAL_LINE_MAX, "state %s", buf_string(&joined));
        buf_deinit(&joined);
        if (size >= JOURNAL_LINE_MAX)
            return lab_error(ERROR_LIMIT, SAY_ACTION_TOO_LONG, LAB_NUMBER(JOURNAL_LINE_MAX - 1));
    }
    return NULL;
}

/* Restarts the cluster from `text`, which has the members' states separated by "/". Changes nothing if a state
 * cannot be parsed. */
static struct error *begin_with_logs(struct player *player, const char *text, bool one_by_one)
{
    struct lab_frame frame = {.members = 0};
    char lines[LAB_MEMBERS_MAX][JOURNAL_LINE_MAX];
    const char *separator = strchr(text, '/') != NULL ? "/" : strchr(text, ';') != NULL ? ";" : "|";
    for (const char *at = text; *at != 0; at += *at != 0) {
        if (frame.members == LAB_MEMBERS_MAX)
            return lab_error(ERROR_INVALID, SAY_MEMBERS_RANGE, LAB_NUMBER(LAB_MEMBERS_MAX));
        at += strspn(at, " ");
        int size = (int)strcspn(at, separator);
        while (size > 0 && at[size - 1] == ' ') size--;

        bool is_named = state_parser_is_state_line(at) && tolower((unsigned char)*at) == 's';
        if (snprintf(lines[frame.members], JOURNAL_LINE_MAX, "state %s%s%.*s%s",
                     is_named ? "" : lab_name((int)frame.members), is_named ? "" : " ", size, at,
                     size == 0 ? "empty" : "") >= JOURNAL_LINE_MAX)
            return lab_error(ERROR_LIMIT, SAY_ACTION_TOO_LONG, LAB_NUMBER(JOURNAL_LINE_MAX - 1));
        frame.members++;
        at += strcspn(at, separator);
    }
    if (frame.members == 0) return lab_error(ERROR_INVALID, SAY_STATE_ENDS_EARLY);
    TRY(resolve_ambiguous_terms(&frame, lines));

    struct stage_options options = player_history(player)->journal.options;
    journal_set_behaviour(&options, LAB_PAPER);
    options.members = frame.members;
    options.holds_timers = true;
    options.one_by_one = one_by_one;
    TRY(player_begin(player, &options));
    for (size_t i = 0; i < frame.members; i++) TRY(player_do(player, lines[i]));
    return NULL;
}

struct error *paper_run_logs(struct player *player, struct lab_words *words)
{
    return begin_with_logs(player, words->rest,
                           paper_options_without_state(&player_history(player)->journal).one_by_one);
}

struct error *paper_run_figure(struct player *player, struct lab_words *words)
{
    char name[LAB_LINE_MAX] = "";
    size_t size = 0, figure;
    for (const char *at = words->rest; *at != 0; at++)
        if (strchr(" ()", *at) == NULL) name[size++] = (char)tolower((unsigned char)*at);

    /* For figure 8, send one entry per message: an old entry must arrive without the new entry after it. */
    TRY(lab_parse_choice(strcmp(name, "8") == 0 ? "8c" : name, figure_names, &figure));
    return begin_with_logs(player, figures[figure].logs, name[0] == '8');
}

/* ---- editing a member's state ---- */

/* Fails during homework, where editing the state would let a student reach any goal. */
static struct error *check_no_homework(struct player *player)
{
    bool is_homework = player_history(player)->task[0] != 0 && player_frame(player)->tally.has_begun;
    return is_homework ? lab_error(ERROR_INVALID, SAY_NOT_IN_HOMEWORK) : NULL;
}

struct error *paper_run_state(struct player *player, struct lab_words *words)
{
    struct typed_state state;
    TRY(check_no_homework(player));
    TRY(state_parser_parse(player_frame(player), words->rest, &state));
    return stage_set_state(player_stage(player), &state);
}

struct error *paper_run_spoil(struct player *player, struct lab_words *words)
{
    /* These names are in the order of enum stage_variable. */
    static const char *const names[] = {"next", "match", "term", "vote", "log", NULL};
    static const char *const in_paper[] = {"nextIndex", "matchIndex", "currentTerm", "votedFor"};
    const char *name = lab_word(words, 1);
    size_t member, follower, variable;
    uint64_t number;
    for (size_t i = 0; i < ARRAY_COUNT(in_paper); i++)
        if (strcasecmp(name, in_paper[i]) == 0) name = names[i];
    TRY(parse_member(player, lab_word(words, 0), &member));
    TRY(lab_parse_choice(name, names, &variable));

    bool is_progress = variable == STAGE_NEXT_INDEX || variable == STAGE_MATCH_INDEX;
    if (is_progress ? words->count != 4 : words->count > 2u + (variable == STAGE_LOG))
        return lab_error(ERROR_INVALID, SAY_SPOIL_NEEDS);
    TRY(lab_parse_number(lab_word(words, is_progress ? 3 : 2), 1, &number));
    if (!is_progress)
        return stage_corrupt_disk(player_stage(player), member, (enum stage_variable)variable, number);

    TRY(parse_member(player, lab_word(words, 2), &follower));
    return stage_corrupt_progress(player_stage(player), member, follower, (enum stage_variable)variable,
                                  number);
}

struct error *paper_run_snapshot(struct player *player, struct lab_words *words)
{
    size_t member;
    TRY(parse_member(player, lab_word(words, 0), &member));
    return stage_snapshot(player_stage(player), member);
}

/* ---- settings ---- */

/* Parses a duration; a bare number is in milliseconds. Rejects less than `least`, which would flood the run with
 * events. */
static struct error *parse_time(const char *text, int64_t least, int64_t *time)
{
    bool is_bare = text[strspn(text, "0123456789.")] == 0;
    TRY(lab_parse_time(lab_printf("%s%s", text, is_bare ? "ms" : "").text, 0, time));
    return *time >= least
               ? NULL
               : lab_error(ERROR_INVALID, SAY_TIME_TOO_SHORT, text, LAB_NUMBER(least / MILLISECOND));
}

struct error *paper_run_timeouts(struct player *player, struct lab_words *words)
{
    struct lab_settings settings = stage_settings(player_stage(player));
    bool holds = strcmp(words->rest, "off") == 0;
    if (!holds && strcmp(words->rest, "on") != 0) {
        char *dash = words->count == 1 ? strchr(words->items[0] + 1, '-') : NULL;
        if (dash != NULL) *dash = 0;
        const char *longest = dash != NULL ? dash + 1 : lab_word(words, 1);
        TRY(parse_time(lab_word(words, 0), 10 * MILLISECOND, &settings.timeout_min));
        settings.timeout_max = 2 * settings.timeout_min;
        if (*longest != 0) TRY(parse_time(longest, settings.timeout_min, &settings.timeout_max));
    }

    TRY(stage_set_settings(player_stage(player), &settings));
    stage_hold_timers(player_stage(player), holds);
    return NULL;
}

struct error *paper_run_heartbeat(struct player *player, struct lab_words *words)
{
    struct lab_settings settings = stage_settings(player_stage(player));
    TRY(parse_time(lab_word(words, 0), 10 * MILLISECOND, &settings.heartbeat));
    return stage_set_settings(player_stage(player), &settings);
}

struct error *paper_run_latency(struct player *player, struct lab_words *words)
{
    struct lab_settings settings = stage_settings(player_stage(player));
    if (strcmp(lab_word(words, 0), "default") == 0) {
        settings.latency = lab_default_settings.latency;
        settings.jitter = lab_default_settings.jitter;
    } else {
        bool has_jitter = words->rest[0] == '~';
        TRY(parse_time(lab_word(words, 0) + has_jitter, MILLISECOND, &settings.latency));
        settings.jitter = has_jitter ? settings.latency / 2 : 0;
    }
    return stage_set_settings(player_stage(player), &settings);
}

struct error *paper_run_switch(struct player *player, struct lab_words *words)
{
    struct lab_settings settings = stage_settings(player_stage(player));
    const struct {
        const char *command;
        bool *on;
    } switches[] = {{"no-op", &settings.has_no_op},
                    {"serials", &settings.has_serials},
                    {"early-exit", &settings.steps_down_early},
                    {"empty-heartbeats", &settings.has_empty_heartbeats},
                    {"fast-backtracking", &settings.backtracks_fast}};

    for (size_t i = 0; i < ARRAY_COUNT(switches); i++)
        if (strcmp(words->command, switches[i].command) == 0)
            TRY(lab_parse_switch(lab_word(words, 0), *switches[i].on, switches[i].on));
    return stage_set_settings(player_stage(player), &settings);
}

struct error *paper_run_raft(struct player *player, struct lab_words *words)
{
    struct lab_settings settings = stage_settings(player_stage(player));
    bool on;
    TRY(check_no_homework(player));
    TRY(lab_parse_switch(lab_word(words, 0), !settings.is_without_raft, &on));
    settings.is_without_raft = !on;
    return stage_set_settings(player_stage(player), &settings);
}

/* ---- clients ---- */

struct error *paper_run_increment(struct player *player, struct lab_words *words)
{
    bool has_key = words->count > 1 || (words->count == 1 && !condition_is_member_name(words->items[0]));
    size_t member;
    if (has_key && strchr(words->items[0], '=') != NULL) return lab_error(ERROR_INVALID, SAY_INCREMENT_NEEDS);
    TRY(parse_member(player, lab_word(words, has_key), &member));
    return stage_increment(player_stage(player), member, has_key ? words->items[0] : "x");
}

struct error *paper_run_retry(struct player *player, struct lab_words *words)
{
    size_t member;
    TRY(parse_member(player, lab_word(words, 0), &member));
    return stage_retry(player_stage(player), member);
}

struct error *paper_run_progress(struct player *player, struct lab_words *words)
{
    (void)words;
    return stage_ask_for_progress(player_stage(player));
}
