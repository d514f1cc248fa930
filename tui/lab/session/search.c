#include "tui/lab/session/search.h"

#include "base/array.h"
#include "base/clock.h"
#include "base/crc32c.h"
#include "base/duration.h"
#include "base/memory.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/session/guard.h"
#include "tui/lab/session/mistake.h"
#include "tui/lab/session/random_run.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define ELECTION_WAIT    (180 * MILLISECOND)
#define REPLICATION_WAIT (400 * MILLISECOND)
#define POLL_INTERVAL    (50 * MILLISECOND) /* real time between two checks for cancellation */
#define SEARCH_TIMEOUT   (600 * SECOND)
#define SHORT_WAIT       (10 * MILLISECOND)

enum { MEMBERS = SEARCH_MEMBERS, ELECTION_ATTEMPTS = 3, MOVES_OF_A_STATE_MAX = 40, RANDOM_RUNS = 4000 };

enum move_kind {
    MOVE_ELECT,            /* run an election until the member leads */
    MOVE_ELECT_AND_COMMIT, /* run an election, and continue until the member commits */
    MOVE_PUT,
    MOVE_LATE_APPEND, /* two puts, and then a copy of the first append arrives */
    MOVE_GET,
    MOVE_RESTART,
    MOVE_SHRINK, /* the leader is asked to remove both others */
};

struct move {
    enum move_kind kind;
    /* the two members that take part; if they are equal, `member` is cut off from all others */
    size_t member, helper;
};

/* A node of the search: a sequence of moves, and a summary of the state after them. */
struct search_state {
    struct move moves[SEARCH_MOVES_MAX];
    size_t count;
    uint32_t digest;
    bool leads[MEMBERS];
    bool is_behind[MEMBERS]; /* another member has a higher term */
};

/* ---- moves ---- */

/* Runs a command and ignores its error: a command that makes no sense in this state changes nothing. */
__attribute__((format(printf, 2, 3))) static void act(struct player *player, const char *format, ...)
{
    char line[JOURNAL_LINE_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    error_free(player_do(player, line));
}

static bool leads(const struct stage_member *member, uint64_t unused)
{
    (void)unused;
    return member->role == RAFT_LEADER;
}

static bool has_committed(const struct stage_member *member, uint64_t index)
{
    return member->commit >= index;
}

static bool has_logged(const struct stage_member *member, uint64_t index)
{
    return member->last >= index;
}

static bool has_applied(const struct stage_member *member, uint64_t index)
{
    return member->applied >= index;
}

/* Runs until the member has reached the goal, a property fails, or the time is over. */
static bool run_until_goal(struct stage *stage, size_t member,
                           bool (*goal)(const struct stage_member *, uint64_t), uint64_t index, int64_t time)
{
    int64_t until = stage_now(stage) + time;
    while (stage_is_safe(stage) && !goal(stage_member(stage, member), index))
        if (!stage_next(stage, until, NULL)) return false;
    return true;
}

static void advance_time(struct stage *stage, int64_t time)
{
    run_until_goal(stage, 0, has_applied, UINT64_MAX, time);
}

/* Isolates whoever takes no part in the move. `cut` tracks the isolated member; MEMBERS: none. */
static void set_network(struct player *player, const struct move *move, size_t *cut)
{
    size_t wanted = move->member == move->helper ? move->member : MEMBERS - move->member - move->helper;
    if (!stage_is_quiet(player_stage(player))) act(player, "drop all");
    if (*cut == wanted) return;
    if (*cut != MEMBERS) act(player, "heal");
    act(player, "cut S%zu", wanted + 1);
    *cut = wanted;
}

/* Crashes and restarts a member, after giving its log time to reach the disk. */
static void restart(struct player *player, size_t member)
{
    advance_time(player_stage(player), SHORT_WAIT);
    act(player, "crash S%zu", member + 1);
    act(player, "restart S%zu", member + 1);
}

/* Tries to get the member elected, restarting it first if it still leads. Retries, because the member's term may be
 * too low at first, and each attempt raises it. */
static bool elect(struct player *player, size_t member)
{
    if (stage_member(player_stage(player), member)->role == RAFT_LEADER) restart(player, member);
    for (int attempt = 0; attempt < ELECTION_ATTEMPTS; attempt++) {
        act(player, "timeout S%zu", member + 1);
        if (run_until_goal(player_stage(player), member, leads, 0, ELECTION_WAIT)) return true;
    }
    return false;
}

/* Makes the move MOVE_LATE_APPEND: the helper acknowledges two puts, and then receives nothing but a delayed
 * duplicate of the first append. */
static void append_late(struct player *player, const struct move *move)
{
    struct stage *stage = player_stage(player);
    size_t from = move->member + 1, to = move->helper + 1;
    uint64_t last = stage_member(stage, move->member)->last;
    act(player, "put S%zu", from);
    advance_time(stage, SHORT_WAIT);
    act(player, "duplicate S%zu>S%zu", from, to);
    act(player, "delay S%zu>S%zu 200ms", from, to);

    act(player, "put S%zu", from);
    run_until_goal(stage, move->helper, has_logged, last + 2, REPLICATION_WAIT);
    act(player, "cut S%zu>S%zu", from, to);
    advance_time(stage, REPLICATION_WAIT);
    act(player, "heal S%zu>S%zu", from, to);
}

/* Returns false if the move has missed its goal, such as winning the election. */
static bool make_move(struct player *player, const struct move *move, size_t *cut)
{
    struct stage *stage = player_stage(player);
    const struct stage_member *member = stage_member(stage, move->member);
    size_t number = move->member + 1;
    uint64_t last = member->last;
    if (move->kind == MOVE_RESTART) {
        restart(player, move->member);
        return true;
    }

    set_network(player, move, cut);
    switch (move->kind) {
    case MOVE_ELECT:
        return elect(player, move->member);
    case MOVE_ELECT_AND_COMMIT:
        return elect(player, move->member) &&
               run_until_goal(stage, move->member, has_committed, member->commit + 1, REPLICATION_WAIT);
    case MOVE_PUT:
        act(player, "put S%zu", number);
        return run_until_goal(stage, move->member, has_applied, last + 1,
                              move->helper == move->member ? SHORT_WAIT : REPLICATION_WAIT) ||
               move->helper == move->member;
    case MOVE_LATE_APPEND:
        append_late(player, move);
        return has_committed(member, last + 2);
    case MOVE_GET:
        act(player, "get x S%zu", number);
        advance_time(stage, SHORT_WAIT);
        return true;
    default:
        act(player, "remove S%zu", MEMBERS - move->member - move->helper + 1);
        act(player, "remove S%zu", move->helper + 1);
        return run_until_goal(stage, move->member, has_applied, last + 2, REPLICATION_WAIT);
    }
}

static void clear_timeline(struct player *player, enum lab_behaviour behaviour, unsigned rules_off)
{
    struct journal *journal = &player_history(player)->journal;
    journal->options = journal_defaults();
    journal->options.behaviour = behaviour;
    journal->options.log = LAB_LOG_PLAIN;
    journal->options.holds_timers = journal->options.one_by_one = true;
    journal->options.pre_vote = journal->options.check_quorum = false;
    journal->count = journal->end = 0;
    error_free(player_restart(player));
    for (enum lab_rule rule = 0; rule < LAB_RULES; rule++)
        if ((rules_off >> rule & 1) != 0) act(player, "rule %s off", lab_rule_name(rule));
}

/* Replaces the player's timeline with these moves. Returns whether the last move has reached its goal. */
static bool play(struct player *player, const struct search_state *state, enum lab_behaviour behaviour,
                 unsigned rules_off)
{
    size_t cut = MEMBERS;
    bool has_worked = true;
    clear_timeline(player, behaviour, rules_off);

    /* The moves assume that each new leader appends an empty entry, as in etcd. */
    if (behaviour == LAB_PAPER) act(player, "no-op on");
    for (size_t i = 0; i < state->count && stage_is_safe(player_stage(player)); i++)
        has_worked = make_move(player, &state->moves[i], &cut);
    return has_worked;
}

/* Lists the possible next moves. As the last move, only those that can expose a violation by themselves are tried. */
static size_t list_moves(const struct search_state *state, unsigned rules_off, struct move *moves)
{
    size_t count = 0;
    bool is_last = state->count + 1 == SEARCH_MOVES_MAX;
    for (size_t member = 0; member < MEMBERS; member++) {
        bool is_leader = state->leads[member], may_run = !is_leader || state->is_behind[member];
        for (size_t helper = 0; helper < MEMBERS; helper++) {
            if (helper == member) continue;
            if (may_run && !is_last) moves[count++] = (struct move){MOVE_ELECT, member, helper};
            if (may_run) moves[count++] = (struct move){MOVE_ELECT_AND_COMMIT, member, helper};
            if (is_leader && !is_last) moves[count++] = (struct move){MOVE_PUT, member, helper};
            if (is_leader && !is_last) moves[count++] = (struct move){MOVE_SHRINK, member, helper};
            if (is_leader && !is_last && lab_has(rules_off, LAB_RULE_KEEP_ENTRIES))
                moves[count++] = (struct move){MOVE_LATE_APPEND, member, helper};
        }
        if (is_leader) moves[count++] = (struct move){MOVE_PUT, member, member};
        if (is_leader) moves[count++] = (struct move){MOVE_GET, member, member};
        if (!is_last) moves[count++] = (struct move){MOVE_RESTART, member, member};
    }
    return count;
}

/* ---- breadth-first search over states ---- */

/* Hashes the cluster's state so that the members' order does not matter. For that reason, a vote contributes
 * the hash of the candidate's state instead of its number. */
static uint32_t digest_of(const struct lab_frame *frame)
{
    uint32_t own[MEMBERS], sum = 0;
    for (size_t i = 0; i < MEMBERS; i++) {
        const struct lab_member *member = &frame->member[i];
        const uint64_t facts[] = {member->life, member->role, member->term, member->commit, member->is_voter};
        own[i] = crc32c(0, facts, sizeof(facts));
        for (size_t k = 0; k < member->last && k < LAB_ENTRIES_MAX; k++) {
            const uint64_t entry[] = {member->entries[k].term, (uint8_t)member->entries[k].text[0]};
            own[i] = crc32c(own[i], entry, sizeof(entry));
        }
    }
    for (size_t i = 0; i < MEMBERS; i++) {
        int vote = frame->member[i].vote;
        const uint32_t voted = vote == LAB_NOBODY ? 0 : vote == (int)i ? 1 : own[vote];
        sum += crc32c(own[i], &voted, sizeof(voted));
    }
    return sum;
}

/* Adds the player's current state to the search queue, unless an equivalent state was seen before. */
static void enqueue(struct search_progress *search, struct player *player, struct search_state *state)
{
    const struct lab_frame *frame = player_frame(player);
    state->digest = digest_of(frame);
    for (size_t i = 0; i < MEMBERS; i++) {
        state->leads[i] = frame->member[i].role == RAFT_LEADER;
        state->is_behind[i] = false;
        for (size_t k = 0; k < MEMBERS; k++)
            state->is_behind[i] |= frame->member[k].term > frame->member[i].term;
    }
    for (size_t i = 0; i < search->count; i++)
        if (search->states[i].digest == state->digest) return;
    ARRAY_ADD(search->states, search->count, *state);
}

/* Whether the user has cancelled the search. Polls at most once per POLL_INTERVAL; *looked is the time of the
 * last poll. */
static bool is_stopped(struct search_progress *search, int64_t *polled_at)
{
    if (search->is_stopped != NULL && clock_read(CLOCK_MONOTONIC) > *polled_at + POLL_INTERVAL) {
        search->was_stopped = search->is_stopped(search->context);
        *polled_at = clock_read(CLOCK_MONOTONIC);
    }
    return search->was_stopped;
}

/* Searches breadth-first; search->states is the queue. Returns true, with the moves in `state`, at a violation. */
static bool find(struct search_progress *search, struct player *player, struct search_state *state)
{
    *state = (struct search_state){.count = 0};
    play(player, state, search->behaviour, search->rules_off);
    enqueue(search, player, state);

    for (int64_t polled_at = clock_read(CLOCK_MONOTONIC); search->followed < search->count;
         search->followed++) {
        if (is_stopped(search, &polled_at)) return false;
        struct move moves[MOVES_OF_A_STATE_MAX];
        size_t count = list_moves(&search->states[search->followed], search->rules_off, moves);
        for (size_t i = 0; i < count; i++) {
            *state = search->states[search->followed];
            state->moves[state->count++] = moves[i];
            search->runs++;
            bool has_worked = play(player, state, search->behaviour, search->rules_off);
            if (!stage_is_safe(player_stage(player))) return true;
            if (has_worked && state->count < SEARCH_MOVES_MAX) enqueue(search, player, state);
        }
    }
    return false;
}

/* ---- randomized runs ---- */

/* Shrinks a failing run by removing each move without which the run still fails. The removed move's pause is
 * either added to the move before it, or dropped. */
static void shorten(struct player *player, unsigned rules_off, struct random_run *run)
{
    for (size_t attempt = 2 * run->count; attempt-- > 0;) {
        struct random_run shorter = *run;
        size_t move = attempt / 2;
        if (attempt % 2 == 0 && move > 0) shorter.moves[move - 1].pause += shorter.moves[move].pause;
        memmove(&shorter.moves[move], &shorter.moves[move + 1],
                (--shorter.count - move) * sizeof(*run->moves));

        clear_timeline(player, LAB_PAPER, rules_off);
        random_run_replay(player, &shorter);
        if (stage_is_safe(player_stage(player))) continue;
        *run = shorter;
        attempt = 2 * run->count;
    }
}

static bool find_at_random(struct search_progress *search, struct player *player, struct random_run *run)
{
    for (int64_t polled_at = clock_read(CLOCK_MONOTONIC);
         search->random_runs < RANDOM_RUNS && !is_stopped(search, &polled_at);) {
        search->runs++;
        clear_timeline(player, LAB_PAPER, search->rules_off);
        random_run_generate(player, ++search->random_runs, run);
        if (stage_is_safe(player_stage(player))) continue;
        shorten(player, search->rules_off, run);
        return true;
    }
    return false;
}

/* ---- running a search and presenting its result ---- */

struct search_job {
    struct search_progress *search;
    struct player *player;
    struct search_state found;
    struct random_run found_at_random;
};

static void run_search(void *context)
{
    struct search_job *job = context;
    job->search->has_found = find(job->search, job->player, &job->found);
    job->search->moves = (unsigned)job->found.count;
    if (job->search->has_found || job->search->behaviour != LAB_PAPER) return;

    job->search->has_found = find_at_random(job->search, job->player, &job->found_at_random);
    job->search->moves = (unsigned)job->found_at_random.count + 1;
}

static void play_found(struct player *player, const struct search_job *job, unsigned rules_off)
{
    if (job->search->random_runs == 0) {
        play(player, &job->found, job->search->behaviour, rules_off);
    } else {
        clear_timeline(player, LAB_PAPER, rules_off);
        random_run_replay(player, &job->found_at_random);
    }
    player_history(player)->journal.end = stage_event(player_stage(player));
}

struct error *search_violation(struct player *player, unsigned rules_off)
{
    struct history *history = player_history(player), *scratch = mem_zalloc(1, sizeof(*scratch));
    struct search_progress *search = &history->search;
    struct search_job job = {.search = search};
    /* With `one-change` off, search with etcd's code: the membership moves rely on its single-member changes. */
    enum lab_behaviour behaviour =
        lab_has(rules_off, LAB_RULE_ONE_CHANGE) ? LAB_ETCD : history->journal.options.behaviour;
    if (rules_off >> LAB_COMMON_RULES != 0) behaviour = LAB_PAPER;
    if (!search->was_stopped || search->behaviour != behaviour || search->rules_off != rules_off)
        search->count = search->followed = search->runs = search->random_runs = 0;
    search->behaviour = behaviour;
    search->rules_off = rules_off;
    search->has_found = search->was_stopped = false;

    history_init(scratch);
    struct error *error = player_new(scratch, &job.player);
    if (error == NULL) error = guard_run(run_search, &job, SEARCH_TIMEOUT);
    player_free(job.player);
    free(scratch);
    if (!search->has_found) return error;

    if (history->journal.end > 0 ||
        (history->journal.options.behaviour == LAB_PAPER && history->journal.count > 0))
        history_branch(history);
    play_found(player, &job, rules_off);
    TRY(mistake_mark(history, rules_off));
    history_branch(history);
    play_found(player, &job, 0);
    history_switch(history, history->branch - 1);
    TRY(player_restart(player));
    return player_go(player, history->journal.end);
}
