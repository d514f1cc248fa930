#include "tui/lab/session/random_run.h"

#include "base/array.h"
#include "base/duration.h"
#include "base/rng.h"
#include "tui/lab/session/search.h"
#include "tui/lab/words/words.h"

#include <stdio.h>

enum subject { ANYBODY, LEADER, NON_LEADER, CRASHED, NOBODY };

/* The kinds of random moves. A move's command line is `before`, then the name of a server that matches
 * `subject`, then `after`. */
static const struct kind {
    const char *before, *after;
    enum subject subject;
    unsigned weight;
} kinds[] = {
    {"timeout ", "", NON_LEADER, 6},
    {"put ", "", LEADER, 10},
    {"get x ", "", LEADER, 5},
    {"cut ", "", ANYBODY, 3},
    {"heal", "", NOBODY, 2},
    {"slow 400ms ", ">", ANYBODY, 1},
    {"delay next 600ms", "", NOBODY, 1},
    {"crash ", "", ANYBODY, 1},
    {"restart ", "", CRASHED, 10},
    {"snapshot ", "", LEADER, 4},
    {"empty-heartbeats on", "", NOBODY, 1},
    {"incr x ", "", LEADER, 10},
    {"retry ", "", LEADER, 10},
};
enum { WEIGHT_MAX = 10, RETRY_KINDS = 2 };

/* Whether the run should include clients that retry, that is, the last RETRY_KINDS entries of `kinds`. Only
 * the rule against duplicates needs them, and violations of other rules are found sooner without them. */
static bool needs_retries(struct player *player)
{
    return lab_has(player_frame(player)->rules_off, LAB_RULE_DUPLICATE_CHECK);
}

static bool fits(const struct stage_member *member, enum subject subject)
{
    if (subject == LEADER) return member->role == RAFT_LEADER;
    if (subject == NON_LEADER) return member->is_up && member->role != RAFT_LEADER;
    return subject != CRASHED || !member->is_up;
}

/* Picks a random move, and a pause after it. The pauses are chosen to end before a request arrives, before
 * its reply does, after one round trip, and after several. */
static struct random_move choose_move(const struct stage *stage, struct rng *rng, bool has_retries)
{
    static const int64_t pauses[] = {10, 40, 70, 300};
    const struct kind *kind;
    size_t member;
    do {
        kind = &kinds[rng_below(rng, ARRAY_COUNT(kinds) - (has_retries ? 0 : RETRY_KINDS))];
        member = (size_t)rng_below(rng, SEARCH_MEMBERS);
    } while (!fits(stage_member(stage, member), kind->subject) || !rng_chance(rng, kind->weight, WEIGHT_MAX));

    struct random_move move = {.pause = pauses[rng_below(rng, ARRAY_COUNT(pauses))] * MILLISECOND};
    snprintf(move.line, sizeof(move.line), "%s%s%s", kind->before,
             kind->subject == NOBODY ? "" : lab_name((int)member), kind->after);
    return move;
}

/* Runs the command, and then lets `pause` pass. Errors are ignored, because a command that makes no sense in
 * this state changes nothing. */
static void play(struct player *player, const char *line, int64_t pause)
{
    struct stage *stage = player_stage(player);
    int64_t until = stage_now(stage) + pause;
    if (stage_is_safe(stage)) error_free(player_do(player, line));
    while (stage_is_safe(stage) && stage_next(stage, until, NULL)) {
    }
}

static void ask_for_progress(struct player *player, size_t stays_down)
{
    struct stage *stage = player_stage(player);
    play(player, "heal", 0);
    for (size_t i = 0; i < SEARCH_MEMBERS; i++)
        if (stage_member(stage, i)->is_up == (i == stays_down))
            play(player, lab_printf("%s S%zu", i == stays_down ? "crash" : "restart", i + 1).text, 0);

    play(player, "progress", 0);
    while (stage_is_safe(stage) && stage_awaits_progress(stage)) stage_next(stage, INT64_MAX - 1, NULL);
}

void random_run_generate(struct player *player, uint64_t seed, struct random_run *run)
{
    struct rng rng;
    rng_init(&rng, seed);
    run->stays_down = (size_t)rng_below(&rng, SEARCH_MEMBERS + 1);
    run->count = 1 + (size_t)rng_below(&rng, RANDOM_RUN_MOVES_MAX);
    run->has_retries = needs_retries(player);

    if (run->has_retries) play(player, "serials on", 0);
    for (size_t i = 0; i < run->count; i++) {
        run->moves[i] = i == 0 ? (struct random_move){"timeout S1", 70 * MILLISECOND}
                               : choose_move(player_stage(player), &rng, run->has_retries);
        play(player, run->moves[i].line, run->moves[i].pause);
    }
    ask_for_progress(player, run->stays_down);
}

void random_run_replay(struct player *player, const struct random_run *run)
{
    if (run->has_retries) play(player, "serials on", 0);
    for (size_t i = 0; i < run->count; i++) play(player, run->moves[i].line, run->moves[i].pause);
    ask_for_progress(player, run->stays_down);
}
