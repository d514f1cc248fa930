#include "tui/lab/session/command.h"

#include "base/array.h"
#include "base/duration.h"
#include "tui/lab/frame/condition.h"
#include "tui/lab/frame/figure2.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/frame/state_parser.h"
#include "tui/lab/picture/paragraph.h"
#include "tui/lab/session/mistake.h"
#include "tui/lab/session/paper_commands.h"
#include "tui/lab/session/player.h"
#include "tui/lab/session/run_format.h"
#include "tui/lab/session/search.h"
#include "tui/lab/words/words.h"
#include "tui/screen/candidates.h"
#include "tui/screen/canvas.h"
#include "tui/screen/input.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WAIT_MAX (60000 * MILLISECOND)

/* The most events that one command may jump ahead. With five members this is hours of simulated time, and
 * computing it takes about as long as a session allows for one command. */
enum { EVENTS_AHEAD_MAX = 5000000 };

/* Columns of the list of commands: the widths of the keys and the usage, and where the explanation begins. */
enum { HELP_KEYS = 7, HELP_USAGE = 23, HELP_INDENT = 2 + HELP_KEYS + HELP_USAGE };

/* ---- commands that restart the cluster ---- */

static bool is_paper(struct player *player)
{
    return player_history(player)->journal.options.behaviour == LAB_PAPER;
}

static struct error *require_etcd_behaviour(struct player *player, const char *what)
{
    return is_paper(player) ? lab_error(ERROR_INVALID, SAY_ONLY_IN_ETCD, what) : NULL;
}

/* Restarts the cluster with these options, and repeats any `state` commands from before the first event. */
static struct error *begin_with_state(struct player *player, const struct stage_options *options)
{
    const struct journal *journal = &player_history(player)->journal;
    struct journal_action *states = NULL;
    size_t count = 0;
    for (size_t i = 0; i < journal->count && journal->actions[i].event == 0; i++)
        if (lab_begins_with_name(journal->actions[i].line, "state"))
            ARRAY_ADD(states, count, journal->actions[i]);

    struct error *error = player_begin(player, options);
    for (size_t i = 0; i < count && error == NULL; i++) error = player_do(player, states[i].line);
    free(states);
    return error;
}

static struct error *run_members(struct player *player, struct lab_words *words)
{
    struct stage_options options = paper_options_without_state(&player_history(player)->journal);
    uint64_t members;
    TRY(lab_parse_number(lab_word(words, 0), 3, &members));
    if (members < 1 || members > LAB_MEMBERS_MAX)
        return lab_error(ERROR_INVALID, SAY_MEMBERS_RANGE, LAB_NUMBER(LAB_MEMBERS_MAX));
    options.members = (size_t)members;
    return player_begin(player, &options);
}

static struct error *run_seed(struct player *player, struct lab_words *words)
{
    struct stage_options options = player_history(player)->journal.options;
    TRY(lab_parse_number(lab_word(words, 0), 1, &options.seed));
    return begin_with_state(player, &options);
}

static struct error *run_snapshots(struct player *player, struct lab_words *words)
{
    struct stage_options options = player_history(player)->journal.options;
    TRY(lab_parse_number(lab_word(words, 0), 0, &options.snapshot_count));
    return player_begin(player, &options);
}

static struct error *run_one_by_one(struct player *player, struct lab_words *words)
{
    struct stage_options options = player_history(player)->journal.options;
    TRY(lab_parse_switch(lab_word(words, 0), options.one_by_one, &options.one_by_one));
    return begin_with_state(player, &options);
}

static struct error *run_log(struct player *player, struct lab_words *words)
{
    struct stage_options options = player_history(player)->journal.options;
    size_t log;
    TRY(lab_parse_choice(lab_word(words, 0), journal_logs, &log));
    if (log == LAB_LOG_FULL) TRY(require_etcd_behaviour(player, "log full"));
    if (!is_paper(player)) options.log = (enum lab_log)log;
    return player_begin(player, &options);
}

static struct error *run_timers(struct player *player, struct lab_words *words)
{
    struct stage_options options = player_history(player)->journal.options;
    bool on;
    TRY(lab_parse_switch(lab_word(words, 0), !options.holds_timers, &on));
    options.holds_timers = !on;
    return begin_with_state(player, &options);
}

static struct error *run_extensions(struct player *player, struct lab_words *words)
{
    struct stage_options options = player_history(player)->journal.options;
    TRY(lab_parse_switch(lab_word(words, 0), options.pre_vote, &options.pre_vote));
    if (options.pre_vote) TRY(require_etcd_behaviour(player, "extensions"));
    options.check_quorum = options.pre_vote;
    return player_begin(player, &options);
}

static struct error *run_reset(struct player *player, struct lab_words *words)
{
    struct history *history = player_history(player);
    struct stage_options options = journal_defaults();
    (void)words;
    options.members = history->journal.options.members;
    options.seed = history->journal.options.seed;
    return player_begin(player, &options);
}

/* ---- commands that appear in saved runs and lessons ---- */

static struct error *run_quirks(struct player *player, struct lab_words *words)
{
    struct stage_options options = player_history(player)->journal.options;
    TRY(require_etcd_behaviour(player, "quirks"));
    options.quirks = 0;
    for (size_t i = 0; i < words->count; i++) {
        size_t quirk;
        TRY(lab_parse_choice(words->items[i], journal_quirks, &quirk));
        options.quirks |= 1U << quirk;
    }
    return player_begin(player, &options);
}

static struct error *run_task(struct player *player, struct lab_words *words)
{
    struct history *history = player_history(player);
    snprintf(history->task, sizeof(history->task), "%.*s", JOURNAL_LINE_MAX - 1, words->rest);
    memset(history->predictions, 0, sizeof(history->predictions));
    return NULL;
}

/* Records a student's answer to a page's question. Only the first answer counts. */
static struct error *run_predicted(struct player *player, struct lab_words *words)
{
    uint64_t page, choice;
    TRY(lab_parse_number(lab_word(words, 0), 0, &page));
    TRY(lab_parse_number(lab_word(words, 1), 0, &choice));
    if (page < 1 || page > JOURNAL_PAGES_MAX || choice < 1 || choice > UINT8_MAX)
        return lab_error(ERROR_INVALID, SAY_NO_PREDICTION);
    uint8_t *prediction = &player_history(player)->predictions[page - 1];
    if (*prediction == 0) *prediction = (uint8_t)choice;
    return NULL;
}

static struct error *run_begin(struct player *player, struct lab_words *words)
{
    (void)words;
    return stage_begin(player_stage(player));
}

/* ---- switching Raft rules off, and searching for violations ---- */

static struct error *run_rule(struct player *player, struct lab_words *words)
{
    enum lab_rule rule;
    bool on;
    TRY(lab_parse_rule(words, 0, &rule));
    TRY(lab_parse_switch(lab_word(words, 1), (player_frame(player)->rules_off >> rule & 1) == 0, &on));
    stage_set_rule(player_stage(player), rule, on);
    return NULL;
}

static struct error *run_find(struct player *player, struct lab_words *words)
{
    unsigned rules_off = words->count == 0 ? player_frame(player)->rules_off : 0;
    for (size_t i = 0; i < words->count; i++) {
        enum lab_rule rule;
        TRY(lab_parse_rule(words, i, &rule));
        rules_off |= 1u << rule;
    }
    return search_violation(player, rules_off);
}

/* ---- moving in time ---- */

/* Cleans up after a step whose awaited event never came: rewinds to `event`, finishes the highlight that is
 * in progress there (see stage.h), and delivers the messages in flight. */
static struct error *rewind_and_drain(struct player *player, uint64_t event)
{
    TRY(player_go(player, event));
    struct stage *stage = player_stage(player);
    int64_t until = stage_now(stage) + WAIT_MAX;
    stage_finish_highlight(stage);
    while (!stage_is_quiet(stage) && stage_next(stage, until, NULL)) {
    }
    return NULL;
}

static struct error *repeat(struct player *player, struct lab_words *words, bool (*step)(struct stage *stage))
{
    uint64_t count;
    TRY(lab_parse_number(lab_word(words, 0), 1, &count));
    for (uint64_t i = 0; i < count; i++) {
        uint64_t before = stage_event(player_stage(player));
        if (step(player_stage(player))) continue;
        /* The awaited event never came. Go to the next highlight instead, if there is one. */
        TRY(player_go(player, before));
        if (step != stage_step_highlight && stage_step_highlight(player_stage(player))) return NULL;
        error_free(rewind_and_drain(player, before));
        return lab_error(ERROR_TIMEOUT, SAY_NOTHING_MORE);
    }
    return NULL;
}

static struct error *run_branch(struct player *player, struct lab_words *words)
{
    struct history *history = player_history(player);
    uint64_t branch;
    TRY(lab_parse_number(lab_word(words, 0), (history->branch + 1) % history->branch_count + 1, &branch));
    if (history->branch_count == 1) return lab_error(ERROR_INVALID, SAY_ONE_BRANCH);
    if (branch < 1 || branch > history->branch_count)
        return lab_error(ERROR_INVALID, SAY_NO_BRANCH, LAB_NUMBER(history->branch_count));
    history_switch(history, (size_t)branch - 1);
    TRY(player_restart(player));
    return player_go(player, history->journal.end);
}

/* Runs `back` or `previous`. */
static struct error *run_back(struct player *player, struct lab_words *words)
{
    uint64_t count;
    TRY(lab_parse_number(lab_word(words, 0), 1, &count));
    bool by_highlights = strcmp(words->command, "previous") == 0;
    return player_go(player, stage_stop_before(player_stage(player), (size_t)count, by_highlights));
}

static struct error *run_to(struct player *player, struct lab_words *words)
{
    uint64_t event;
    if (strcmp(lab_word(words, 0), "end") == 0) return player_go(player, player_history(player)->journal.end);
    if (strcmp(lab_word(words, 0), "mistake") == 0) {
        const struct journal_action *mark = mistake_of(&player_history(player)->journal);
        return mark != NULL ? player_go(player, mark->event) : lab_error(ERROR_NOT_FOUND, SAY_NO_MISTAKE);
    }
    TRY(lab_parse_number(lab_word(words, 0), 0, &event));
    if (event > EVENTS_AHEAD_MAX + player_history(player)->journal.end)
        return lab_error(ERROR_LIMIT, SAY_TOO_FAR, LAB_NUMBER(EVENTS_AHEAD_MAX));
    return player_go(player, event);
}

/* Runs until the time `until`, or until the condition ("": none) holds. The condition is tested after each visible
 * change. */
static struct error *advance_until(struct player *player, int64_t until, const char *condition, bool *holds)
{
    struct stage *stage = player_stage(player);
    bool is_new = true;
    do {
        if (*condition == 0 || !is_new) continue;
        TRY(condition_test(condition, player_frame(player), holds));
        if (*holds) return NULL;
    } while (stage_next(stage, until, &is_new));
    return NULL;
}

static struct error *run_run(struct player *player, struct lab_words *words)
{
    int64_t time;
    bool holds;
    TRY(lab_parse_time(lab_word(words, 0), 1000 * MILLISECOND, &time));
    return advance_until(player, stage_now(player_stage(player)) + time, "", &holds);
}

/* Runs the simulation up to an absolute time in nanoseconds. The user interface sends this command repeatedly
 * during playback. */
static struct error *run_time(struct player *player, struct lab_words *words)
{
    uint64_t until;
    bool holds;
    TRY(lab_parse_number(lab_word(words, 0), 0, &until));
    const char *condition = words->rest + strcspn(words->rest, " ");
    return advance_until(player, (int64_t)(until & INT64_MAX), condition + strspn(condition, " "), &holds);
}

static struct error *run_until(struct player *player, struct lab_words *words)
{
    bool holds = false;
    if (words->count == 0) return lab_error(ERROR_INVALID, SAY_NEEDS_CONDITION);
    TRY(advance_until(player, stage_now(player_stage(player)) + WAIT_MAX, words->rest, &holds));
    if (holds) return NULL;
    const struct lab_frame *frame = player_frame(player);
    struct buf situation = {0};
    buf_append_string(&situation, lab_situation(frame).text);
    if (frame->holds_timers && condition_leader(frame) == LAB_NOBODY) {
        lab_say(&situation, SAY_NEXT_FACT);
        lab_say(&situation, SAY_FACT_TIMERS_OFF);
    }
    return lab_error(ERROR_TIMEOUT, SAY_NOT_REACHED, words->rest, lab_string_take(&situation).text);
}

/* ---- members ---- */

static struct error *with_member(struct player *player, struct lab_words *words,
                                 struct error *(*act)(struct stage *stage, size_t member))
{
    size_t member;
    TRY(lab_parse_member(player_frame(player), lab_word(words, 0), &member));
    return act(player_stage(player), member);
}

static struct error *run_joint(struct player *player, struct lab_words *words)
{
    struct lab_groups groups;
    TRY(lab_parse_groups(player_frame(player), words, 0, &groups));
    if (words->count > 1 || groups.is_one_way) return lab_error(ERROR_INVALID, SAY_NEEDS_MEMBERS);
    return stage_joint(player_stage(player), groups.one);
}

static struct error *run_transfer(struct player *player, struct lab_words *words)
{
    TRY(require_etcd_behaviour(player, "transfer"));
    return with_member(player, words, stage_transfer);
}

static struct error *run_add(struct player *player, struct lab_words *words)
{
    (void)words;
    return stage_add_learner(player_stage(player));
}

/* Runs `pre-vote` or `check-quorum`. */
static struct error *run_safeguard(struct player *player, struct lab_words *words)
{
    const struct lab_frame *frame = player_frame(player);
    bool on = strcmp(words->command, "pre-vote") == 0 ? frame->pre_vote : frame->check_quorum;
    TRY(lab_parse_switch(lab_word(words, 0), on, &on));
    if (on) TRY(require_etcd_behaviour(player, words->command));
    if (!is_paper(player)) stage_set_safeguard(player_stage(player), words->command, on);
    return NULL;
}

/* ---- links and messages ---- */

/* Runs `cut` or `heal`. */
static struct error *run_links(struct player *player, struct lab_words *words)
{
    struct lab_groups groups;
    bool cuts = strcmp(words->command, "cut") == 0;
    if (!cuts && words->count == 0) {
        stage_heal(player_stage(player));
        return NULL;
    }
    TRY(lab_parse_groups(player_frame(player), words, 0, &groups));
    stage_cut(player_stage(player), groups, cuts);
    return NULL;
}

static struct error *run_slow(struct player *player, struct lab_words *words)
{
    struct lab_groups groups;
    int64_t delay;
    bool has_jitter = words->rest[0] == '~';
    TRY(lab_parse_time(lab_word(words, 0) + has_jitter, 0, &delay));
    TRY(lab_parse_groups(player_frame(player), words, 1, &groups));
    stage_slow(player_stage(player), groups, delay, !has_jitter);
    return NULL;
}

static struct error *run_drop(struct player *player, struct lab_words *words)
{
    uint64_t message;
    if (strcmp(lab_word(words, 0), "reply") == 0) {
        if (!is_paper(player)) return lab_error(ERROR_INVALID, SAY_ONLY_IN_PAPER, "drop reply");
        stage_drop_reply(player_stage(player));
        return NULL;
    }
    if (strcmp(lab_word(words, 0), "all") == 0) {
        stage_drop_all(player_stage(player));
        return NULL;
    }
    TRY(lab_parse_message(player_frame(player), lab_word(words, 0), &message));
    return stage_drop(player_stage(player), message);
}

static struct error *run_duplicate(struct player *player, struct lab_words *words)
{
    uint64_t message;
    TRY(lab_parse_message(player_frame(player), lab_word(words, 0), &message));
    return stage_duplicate(player_stage(player), message);
}

static struct error *run_delay(struct player *player, struct lab_words *words)
{
    uint64_t message;
    int64_t time;
    TRY(lab_parse_message(player_frame(player), lab_word(words, 0), &message));
    TRY(lab_parse_time(lab_word(words, 1), 100 * MILLISECOND, &time));
    return stage_delay(player_stage(player), message, time);
}

/* ---- clients ---- */

static struct error *run_request(struct player *player, struct lab_words *words)
{
    struct lab_request request;
    size_t asked;
    TRY(lab_parse_request(words, &request));
    TRY(lab_parse_member(player_frame(player), request.member, &asked));
    return stage_request(player_stage(player), asked, request);
}

static struct error *run_compact(struct player *player, struct lab_words *words)
{
    uint64_t revision;
    TRY(lab_parse_number(lab_word(words, 0), 0, &revision));
    if (is_paper(player)) return lab_error(ERROR_INVALID, SAY_COMPACT_IN_PAPER);
    return stage_compact(player_stage(player), (int64_t)(revision & INT64_MAX));
}

/* ---- the command table ---- */

/* A command without a key, for the `:` line and for files. */
#define LINE(name, arguments, kind, run, help)                                                               \
    {                                                                                                        \
        name, arguments, kind, {0}, NULL, NULL, SAY_NOTHING, help, run, false, NULL, NULL                    \
    }
/* A command that exists only in the model of the Raft paper. */
#define PAPER(name, arguments, kind, run, help)                                                              \
    {                                                                                                        \
        name, arguments, kind, {0}, NULL, NULL, SAY_NOTHING, help, run, true, NULL, NULL                     \
    }
/* A command with a key that types a line. With a label, the key is listed in the bottom line. */
#define KEY(name, arguments, kind, run, first, second, shown, typed, label, help)                            \
    {                                                                                                        \
        name, arguments, kind, {first, second}, shown, typed, label, help, run, false, NULL, NULL            \
    }
/* A command that takes N steps forward in time. */
#define FORWARD(name, step, first, second, shown, typed, label, help)                                        \
    {                                                                                                        \
        name, "[N]", LAB_TIME, {first, second}, shown, typed, label, help, NULL, false, NULL, step           \
    }
/* An action on one member, with a key that applies it to the selected member. */
#define MEMBER(name, act, key, shown, label, help)                                                           \
    {                                                                                                        \
        name, "MEMBER", LAB_CHANGE, {key}, shown, name " {member}", label, help, NULL, false, act, NULL      \
    }

/* The bottom line and the help page list the commands in this order. */
static const struct lab_command commands[] = {
    KEY("play", "", LAB_SCREEN, NULL, ' ', 0, "Space", "play", SAY_KEY_PLAY, SAY_HELP_PLAY),
    FORWARD("step", stage_step, INPUT_RIGHT, 's', "→ s", "{step}", SAY_KEY_STEP, SAY_HELP_STEP),
    KEY("back", "[N]", LAB_TIME, run_back, INPUT_LEFT, 'b', "← b", "{back}", SAY_KEY_BACK, SAY_HELP_BACK),
    FORWARD("next", stage_step_highlight, 0, 0, NULL, NULL, SAY_NOTHING, SAY_HELP_NEXT),
    LINE("previous", "[N]", LAB_TIME, run_back, SAY_HELP_PREVIOUS),
    FORWARD("change", stage_step_change, 'n', 0, "n", "change", SAY_KEY_CHANGE, SAY_HELP_CHANGE),
    FORWARD("message", stage_step_message, 'm', 0, "m", "message", SAY_NOTHING, SAY_HELP_MESSAGE),
    KEY("until", "CONDITION", LAB_TIME, run_until, 'u', 0, "u", "until ", SAY_NOTHING, SAY_HELP_UNTIL),
    LINE("run", "[TIME]", LAB_TIME, run_run, SAY_HELP_RUN),
    KEY("to", "EVENT|end|mistake", LAB_TIME, run_to, INPUT_HOME, 0, "Home", "to 0", SAY_NOTHING, SAY_HELP_TO),
    KEY("to", "end", LAB_TIME, run_to, INPUT_END, 0, "End", "to end", SAY_NOTHING, SAY_HELP_TO_END),
    KEY("branch", "[N]", LAB_OTHER, run_branch, 'B', 0, "B", "branch", SAY_NOTHING, SAY_HELP_BRANCH),
    LINE("time", "NS [CONDITION]", LAB_TIME, run_time, SAY_HELP_TIME),
    KEY("speed", "slower|N", LAB_SCREEN, NULL, '[', 0, "[", "speed slower", SAY_NOTHING, SAY_HELP_SPEED),
    KEY("speed", "faster", LAB_SCREEN, NULL, ']', 0, "]", "speed faster", SAY_NOTHING, SAY_HELP_SPEED_FASTER),

    MEMBER("crash", stage_crash, 'k', "k", SAY_KEY_CRASH, SAY_HELP_CRASH),
    MEMBER("restart", stage_restart, 'r', "r", SAY_KEY_RESTART, SAY_HELP_RESTART),
    KEY("cut", "A [B]", LAB_CHANGE, run_links, 'c', 0, "c", "cut {member}", SAY_KEY_CUT, SAY_HELP_CUT),
    KEY("cut", "A>[B]", LAB_CHANGE, run_links, 'O', 0, "O", "cut {member}>", SAY_NOTHING, SAY_HELP_CUT_OUT),
    KEY("cut", ">B", LAB_CHANGE, run_links, 'I', 0, "I", "cut >{member}", SAY_NOTHING, SAY_HELP_CUT_IN),
    KEY("heal", "[A [B]]", LAB_CHANGE, run_links, 'h', 0, "h", "heal", SAY_KEY_HEAL, SAY_HELP_HEAL),
    KEY("put", "[KEY=VALUE] [MEMBER]", LAB_CHANGE, run_request, 'p', 0, "p", "put {member}", SAY_KEY_PUT,
        SAY_HELP_PUT),
    KEY("get", "[KEY] [MEMBER] [serializable]", LAB_CHANGE, run_request, 'g', 0, "g", "get x {member}",
        SAY_KEY_GET, SAY_HELP_GET),
    KEY("get", "x MEMBER serializable", LAB_CHANGE, run_request, 'G', 0, "G", "get x {member} serializable",
        SAY_NOTHING, SAY_HELP_GET_SERIALIZABLE),
    MEMBER("timeout", stage_time_out, 't', "t", SAY_KEY_TIMEOUT, SAY_HELP_TIMEOUT),
    MEMBER("wipe", stage_wipe, 'W', "W", SAY_NOTHING, SAY_HELP_WIPE),
    MEMBER("freeze", stage_freeze, 'z', "z", SAY_NOTHING, SAY_HELP_FREEZE),
    LINE("slow", "TIME A [B]", LAB_CHANGE, run_slow, SAY_HELP_SLOW),
    KEY("transfer", "MEMBER", LAB_CHANGE, run_transfer, 'l', 0, "l", "transfer {member}", SAY_NOTHING,
        SAY_HELP_TRANSFER),
    KEY("add", "", LAB_CHANGE, run_add, 'a', 0, "a", "add", SAY_NOTHING, SAY_HELP_ADD),
    MEMBER("promote", stage_promote, 'o', "o", SAY_NOTHING, SAY_HELP_PROMOTE),
    MEMBER("remove", stage_remove, 'R', "R", SAY_NOTHING, SAY_HELP_REMOVE),
    LINE("joint", "S1,S4,S5", LAB_CHANGE, run_joint, SAY_HELP_JOINT),
    KEY("compact", "[REVISION]", LAB_CHANGE, run_compact, 'C', 0, "C", "compact", SAY_NOTHING,
        SAY_HELP_COMPACT),
    KEY("drop", "MESSAGE|all|reply", LAB_CHANGE, run_drop, 'x', 0, "x", "drop {message}", SAY_NOTHING,
        SAY_HELP_DROP),
    KEY("delay", "MESSAGE [TIME]", LAB_CHANGE, run_delay, 'y', 0, "y", "delay {message} 100ms", SAY_NOTHING,
        SAY_HELP_DELAY),
    KEY("duplicate", "MESSAGE", LAB_CHANGE, run_duplicate, 'd', 0, "d", "duplicate {message}", SAY_NOTHING,
        SAY_HELP_DUPLICATE),
    KEY("pre-vote", "[on|off]", LAB_CHANGE, run_safeguard, 'v', 0, "v", "pre-vote", SAY_NOTHING,
        SAY_HELP_PRE_VOTE),
    KEY("check-quorum", "[on|off]", LAB_CHANGE, run_safeguard, 'V', 0, "V", "check-quorum", SAY_NOTHING,
        SAY_HELP_CHECK_QUORUM),

    KEY("rules", "", LAB_SCREEN, NULL, 'X', 0, "X", "rules", SAY_KEY_RULES, SAY_HELP_RULES),
    KEY("default", "", LAB_SCREEN, NULL, 'D', 0, "D", "default", SAY_NOTHING, SAY_HELP_DEFAULT),
    LINE("rule", "RULE [on|off]", LAB_CHANGE, run_rule, SAY_HELP_RULE),
    KEY("find", "[RULE...]", LAB_OTHER, run_find, 'F', 0, "F", "find", SAY_NOTHING, SAY_HELP_FIND),

    LINE("behaviour", "paper|etcd", LAB_SETUP, paper_run_behaviour, SAY_HELP_BEHAVIOUR),
    PAPER("figure", "6|7|8 [a-e]", LAB_SETUP, paper_run_figure, SAY_HELP_FIGURE),
    PAPER("logs", "LOG/LOG/...", LAB_SETUP, paper_run_logs, SAY_HELP_LOGS),
    PAPER("state", "STATE...", LAB_CHANGE, paper_run_state, SAY_HELP_STATE),
    PAPER("spoil", "MEMBER WHAT...", LAB_CHANGE, paper_run_spoil, SAY_HELP_SPOIL),
    PAPER("timeouts", "MIN|off [MAX]", LAB_CHANGE, paper_run_timeouts, SAY_HELP_TIMEOUTS),
    PAPER("heartbeat", "TIME", LAB_CHANGE, paper_run_heartbeat, SAY_HELP_HEARTBEAT),
    PAPER("latency", "TIME|default", LAB_CHANGE, paper_run_latency, SAY_HELP_LATENCY),
    PAPER("incr", "[KEY] [MEMBER]", LAB_CHANGE, paper_run_increment, SAY_HELP_INCREMENT),
    PAPER("retry", "[MEMBER]", LAB_CHANGE, paper_run_retry, SAY_HELP_RETRY),
    PAPER("serials", "[on|off]", LAB_CHANGE, paper_run_switch, SAY_HELP_SERIALS),
    PAPER("no-op", "[on|off]", LAB_CHANGE, paper_run_switch, SAY_HELP_NO_OP),
    PAPER("empty-heartbeats", "[on|off]", LAB_CHANGE, paper_run_switch, SAY_HELP_EMPTY_HEARTBEATS),
    PAPER("fast-backtracking", "[on|off]", LAB_CHANGE, paper_run_switch, SAY_HELP_FAST_BACKTRACKING),
    PAPER("snapshot", "[MEMBER]", LAB_CHANGE, paper_run_snapshot, SAY_HELP_SNAPSHOT),
    PAPER("progress", "", LAB_CHANGE, paper_run_progress, SAY_HELP_PROGRESS),
    PAPER("early-exit", "[on|off]", LAB_CHANGE, paper_run_switch, SAY_HELP_EARLY_EXIT),
    PAPER("raft", "[on|off]", LAB_CHANGE, paper_run_raft, SAY_HELP_RAFT),

    LINE("members", "N", LAB_SETUP, run_members, SAY_HELP_MEMBERS),
    LINE("seed", "N", LAB_SETUP, run_seed, SAY_HELP_SEED),
    LINE("snapshots", "N", LAB_SETUP, run_snapshots, SAY_HELP_SNAPSHOTS),

    LINE("one-by-one", "[on|off]", LAB_SETUP, run_one_by_one, SAY_HELP_ONE_BY_ONE),

    LINE("log", "full|plain|paper", LAB_SETUP, run_log, SAY_HELP_LOG),
    LINE("timers", "[on|off]", LAB_SETUP, run_timers, SAY_HELP_TIMERS),
    LINE("extensions", "[on|off]", LAB_SETUP, run_extensions, SAY_HELP_EXTENSIONS),
    LINE("reset", "", LAB_SETUP, run_reset, SAY_HELP_RESET),
    LINE("begin", "", LAB_CHANGE, run_begin, SAY_HELP_BEGIN),
    LINE("format", "N", LAB_OTHER, run_format_apply, SAY_HELP_FORMAT),
    LINE("quirks", "[QUIRK...]", LAB_SETUP, run_quirks, SAY_HELP_QUIRKS),
    LINE("mistake", "MEMBER RULE...", LAB_CHANGE, mistake_run, SAY_HELP_MISTAKE),
    LINE("task", "NAME", LAB_OTHER, run_task, SAY_HELP_TASK),
    LINE("predicted", "PAGE CHOICE", LAB_OTHER, run_predicted, SAY_HELP_PREDICTED),

    KEY("picture", "[plain|detailed]", LAB_SCREEN, NULL, 'P', 0, "P", "picture", SAY_KEY_PICTURE,
        SAY_HELP_PICTURE),
    KEY("projector", "[on|off]", LAB_SCREEN, NULL, 'j', 0, "j", "projector", SAY_NOTHING, SAY_HELP_PROJECTOR),
    KEY("properties", "[on|off]", LAB_SCREEN, NULL, 'e', 0, "e", "properties", SAY_NOTHING,
        SAY_HELP_PROPERTIES),
    KEY("variables", "[on|off]", LAB_SCREEN, NULL, 'f', 0, "f", "variables", SAY_NOTHING, SAY_HELP_VARIABLES),
    KEY("summary", "", LAB_SCREEN, NULL, 'T', 0, "T", "summary", SAY_NOTHING, SAY_HELP_SUMMARY),
    KEY("questions", "", LAB_SCREEN, NULL, 'Q', 0, "Q", "questions", SAY_NOTHING, SAY_HELP_QUESTIONS),
    KEY("scroll", "left|right", LAB_SCREEN, NULL, '<', 0, "<", "scroll left", SAY_NOTHING, SAY_HELP_SCROLL),
    KEY("scroll", "right", LAB_SCREEN, NULL, '>', 0, ">", "scroll right", SAY_NOTHING, SAY_HELP_SCROLL_RIGHT),
    KEY("heartbeats", "[on|off]", LAB_SCREEN, NULL, 'H', 0, "H", "heartbeats", SAY_NOTHING,
        SAY_HELP_HEARTBEATS),
    KEY("select", "[next|MEMBER]", LAB_SCREEN, NULL, INPUT_TAB, 0, "Tab", "select next", SAY_NOTHING,
        SAY_HELP_SELECT),
    KEY("pick", "[next|MESSAGE]", LAB_SCREEN, NULL, INPUT_DOWN, 0, "↓", "pick next", SAY_NOTHING,
        SAY_HELP_PICK),
    KEY("pick", "previous", LAB_SCREEN, NULL, INPUT_UP, 0, "↑", "pick previous", SAY_NOTHING,
        SAY_HELP_PICK_PREVIOUS),
    KEY("lesson", "[NAME]", LAB_SCREEN, NULL, 'L', 0, "L", "lesson", SAY_KEY_LESSON, SAY_HELP_LESSON),
    KEY("go", "", LAB_SCREEN, NULL, INPUT_ENTER, 0, "Enter", "go", SAY_NOTHING, SAY_HELP_GO),
    KEY("onward", "", LAB_SCREEN, NULL, INPUT_PAGE_DOWN, 0, "PgDn", "onward", SAY_NOTHING, SAY_HELP_ONWARD),
    KEY("page", "[N]", LAB_SCREEN, NULL, INPUT_PAGE_UP, 0, "PgUp", "page", SAY_NOTHING, SAY_HELP_PAGE),
    KEY("hint", "", LAB_SCREEN, NULL, 'i', 0, "i", "hint", SAY_NOTHING, SAY_HELP_HINT),
    KEY("again", "", LAB_SCREEN, NULL, INPUT_BACKSPACE, 0, "Bksp", "again", SAY_NOTHING, SAY_HELP_AGAIN),
    KEY("show", "", LAB_SCREEN, NULL, 'w', 0, "w", "show", SAY_NOTHING, SAY_HELP_SHOW),
    KEY("save", "FILE", LAB_SCREEN, NULL, 'S', 0, "S", "save ", SAY_NOTHING, SAY_HELP_SAVE),
    KEY("help", "", LAB_SCREEN, NULL, '?', INPUT_F(1), "? F1", "help", SAY_KEY_HELP, SAY_HELP_HELP),
    KEY("quit", "", LAB_SCREEN, NULL, 'q', INPUT_F(10), "q F10", "quit", SAY_KEY_QUIT, SAY_HELP_QUIT),
};

enum { COMMANDS = ARRAY_COUNT(commands) };

/* Names that users know from other programs, each with the command to suggest instead. */
static const char *const suggested_synonyms[][2] = {{"q", "quit"},        {"exit", "quit"},
                                                    {"kill", "crash"},    {"stop", "crash"},
                                                    {"start", "restart"}, {"wake", "restart"},
                                                    {"partition", "cut"}, {"isolate", "cut"},
                                                    {"set", "put"},       {"wait", "run"},
                                                    {"sleep", "run"},     {"undo", "back"}};

size_t lab_command_count(void)
{
    return COMMANDS;
}

const struct lab_command *lab_command_at(size_t position)
{
    return &commands[position];
}

struct error *lab_command_find(const char *line, const struct lab_command **command)
{
    if (state_parser_is_state_line(line)) line = "state";
    while (*line == ' ') line++;
    size_t size = strcspn(line, " ");
    for (size_t i = 0; i < COMMANDS; i++) {
        if (strlen(commands[i].name) != size || strncmp(commands[i].name, line, size) != 0) continue;
        *command = &commands[i];
        return NULL;
    }
    for (enum lab_rule i = 0; i < LAB_RULES; i++)
        if (lab_begins_with_name(line, lab_rule_name(i)))
            return lab_error(ERROR_INVALID, SAY_IS_RULE, lab_rule_name(i));
    char name[LAB_LINE_MAX];
    snprintf(name, sizeof(name), "%.*s", (int)size, line);
    struct lab_guess guess = {.word = name, .phrase = line};
    for (size_t i = 0; i < COMMANDS; i++) lab_guess_offer(&guess, commands[i].name);
    for (size_t i = 0; i < ARRAY_COUNT(suggested_synonyms); i++)
        if (strcmp(name, suggested_synonyms[i][0]) == 0) guess.nearest = suggested_synonyms[i][1];
    return lab_guess_error(&guess, SAY_NO_COMMAND);
}

const struct lab_command *lab_command_of_line(const char *line)
{
    const struct lab_command *command = NULL;
    error_free(lab_command_find(line, &command));
    return command;
}

const struct lab_command *lab_command_of_key(uint32_t key)
{
    for (size_t i = 0; i < COMMANDS; i++)
        for (size_t k = 0; k < LAB_BINDING_KEYS; k++)
            if (commands[i].keys[k] == key && key != INPUT_NONE) return &commands[i];
    return NULL;
}

struct error *lab_command_act(struct player *player, const char *line)
{
    const struct lab_command *command = NULL;
    struct lab_words words;
    TRY(lab_command_find(line, &command));
    lab_words_split(line, &words);
    if (command->act_on_member != NULL) return with_member(player, &words, command->act_on_member);
    if (command->step != NULL) return repeat(player, &words, command->step);
    return command->run(player, &words);
}

void lab_command_complete(struct bytes before, struct buf *addition, struct buf *choices)
{
    static const char *const members[] = {"S1", "S2", "S3",     "S4",       "S5",
                                          "S6", "S7", "leader", "follower", "down"};
    size_t start = before.size;
    while (start > 0 && before.data[start - 1] != ' ') start--;
    struct candidates candidates = {.partial = bytes_skip(before, start), .choices = choices};

    if (start == 0) {
        for (size_t i = 0; i < COMMANDS; i++)
            if (i == 0 || strcmp(commands[i].name, commands[i - 1].name) != 0)
                candidates_offer(&candidates, commands[i].name);
    } else if (bytes_starts_with(before, BYTES_LITERAL("rule ")) ||
               bytes_starts_with(before, BYTES_LITERAL("find "))) {
        for (enum lab_rule i = 0; i < LAB_RULES; i++) candidates_offer(&candidates, lab_rule_name(i));
    } else {
        if (bytes_starts_with(before, BYTES_LITERAL("until "))) condition_offer(&candidates);
        for (size_t i = 0; i < ARRAY_COUNT(members); i++) candidates_offer(&candidates, members[i]);
    }
    candidates_finish(&candidates, addition);
}

static void add_help_row(struct buf *out, const char *name, const char *text)
{
    buf_printf(out, "  %-*s", HELP_INDENT - 2, name);
    paragraph_append(out, HELP_INDENT, text);
}

void lab_command_help(bool ascii, struct buf *out)
{
    const struct canvas canvas = {.glyphs = glyphs_get(ascii)};
    for (size_t i = 0; i < COMMANDS; i++) {
        /* Pad the keys by their width on the screen. Counting bytes would be wrong for the UTF-8 arrows. */
        const char *keys = commands[i].shown == NULL ? "" : commands[i].shown;
        int padding = HELP_KEYS - canvas_text_width(&canvas, bytes_from_string(keys));
        struct lab_string usage = lab_printf("%s %s", commands[i].name, commands[i].arguments);
        buf_printf(out, "  %s%*s%-*s", keys, padding, "", HELP_USAGE, usage.text);

        /* After a long command, the text begins on the next line. */
        if (strlen(usage.text) >= HELP_USAGE) buf_printf(out, "\n%*s", HELP_INDENT, "");
        paragraph_append(out, HELP_INDENT, lab_text(commands[i].help));
    }

    lab_say(out, SAY_HEADING_RULES);
    for (enum lab_rule i = 0; i < LAB_RULES; i++) add_help_row(out, lab_rule_name(i), lab_rule_text(i));

    lab_say(out, SAY_HEADING_STEPS);
    for (enum lab_step i = 0; i < LAB_STEPS; i++)
        add_help_row(out, lab_steps[i].name, lab_text(lab_steps[i].text));

    lab_say(out, SAY_HEADING_PROPERTIES);
    for (enum lab_property i = 0; i < LAB_PROPERTIES; i++)
        add_help_row(out, lab_properties[i].name, lab_text(lab_properties[i].definition));

    lab_say(out, SAY_HEADING_CONDITIONS);
    condition_help(out);
}
