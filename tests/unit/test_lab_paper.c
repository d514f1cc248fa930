/* Random runs of the paper's behaviour, judged step by step. Arguments: the first seed, and the number of runs. */
#include "tests/unit/expect.h"
#include "tests/unit/figure2_checker.h"
#include "tui/lab/frame/log_compare.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/frame/state_analysis.h"
#include "tui/lab/paper/server.h"
#include "tui/lab/session/player.h"
#include "tui/lab/stage/linker_wrap.h"

#include <stdio.h>
#include <stdlib.h>

enum { EVENTS = 400, PLANTED_RUNS_MAX = 300 };

static uint64_t first_seed = 1, runs = 60;

/* ---- deviations from the figure: those of etcd, and the usual mistakes of students ---- */

static enum deviation {
    NONE,
    IGNORES_STALE_REQUEST,
    HEARTBEAT_CHECKS_NOTHING,
    IGNORES_TERM_OF_REPLY,
    COUNTS_STALE_REPLY,
    ALWAYS_TRUNCATES,
    COMMITS_BEYOND_MESSAGE,
    REFUSAL_RESETS_TIMER,
    VOTE_KEEPS_TIMER,
    HEARTBEAT_CLEARS_VOTE,
    COMPARES_LENGTH_ONLY,
    BACKS_UP_BY_TWO,
    MATCHES_OWN_LOG,
    LOSER_GIVES_UP,
    DEVIATIONS
} planted;

HOOK(paper_server_receive);

static void deviate_before(const struct paper_server *server, struct paper_message *message)
{
    bool is_reply = message->type == RAFT_APP_RESP || message->type == RAFT_VOTE_RESP;
    if (planted == HEARTBEAT_CHECKS_NOTHING && message->type == RAFT_APP && message->count == 0)
        message->log_term = paper_server_term_at(server, message->index);
    if (planted == IGNORES_TERM_OF_REPLY && is_reply) message->term = server->current_term;
    if (planted == COUNTS_STALE_REPLY) message->request_term = server->current_term;
    if (planted == COMPARES_LENGTH_ONLY && message->type == RAFT_VOTE)
        message->log_term = paper_server_term_at(server, server->last);
}

static void deviate_after(struct paper_server *server, const struct paper_server *before,
                          const struct paper_message *message)
{
    enum lab_verdict verdict = server->outcome.verdict;
    if (planted == ALWAYS_TRUNCATES && verdict == LAB_NOTHING_NEW)
        server->last = message->index + message->count;
    if (planted == COMMITS_BEYOND_MESSAGE && server->commit_index > before->commit_index &&
        message->type == RAFT_APP)
        server->commit_index = message->leader_commit;
    if (planted == REFUSAL_RESETS_TIMER && verdict == LAB_HAS_NEWER_LOG) paper_server_reset_timer(server);
    if (planted == VOTE_KEEPS_TIMER && verdict == LAB_VOTES) {
        server->timer_began = before->timer_began;
        server->timer_ends = before->timer_ends;
    }
    if (planted == HEARTBEAT_CLEARS_VOTE && verdict == LAB_FINDS_LEADER) server->voted_for = LAB_NOBODY;
    if (planted == BACKS_UP_BY_TWO && verdict == LAB_DECREMENTS && server->next_index[message->from] > 1)
        server->next_index[message->from]--;
    if (planted == MATCHES_OWN_LOG && message->success)
        server->match_index[message->from] =
            message->count > 0 ? server->last : server->match_index[message->from];
    if (planted == LOSER_GIVES_UP && lab_is_majority(server->world->initial_config.quorums, server->refused))
        server->role = RAFT_FOLLOWER;
}

void hook_paper_server_receive(struct paper_server *server, const struct paper_message *message)
{
    struct paper_server before = *server;
    struct paper_message changed = *message;
    if (planted == IGNORES_STALE_REQUEST && message->term < server->current_term) return;

    deviate_before(server, &changed);
    real_paper_server_receive(server, &changed);
    deviate_after(server, &before, message);
}

/* ---- runs ---- */

static struct run {
    struct rng rng;
    struct history history;
    struct player *player;
    struct figure2_checker checker;
    struct lab_frame frames[2], *before, *after;
    uint64_t events;
    unsigned fired;
} run;

static unsigned draw(size_t bound)
{
    return (unsigned)rng_below(&run.rng, bound);
}

static unsigned any_member(void)
{
    return 1 + draw(run.after->members);
}

static void look(void)
{
    run.before = run.after;
    run.after = &run.frames[run.after == run.frames];
    stage_observe(player_stage(run.player), run.after);
}

/* A line that makes no sense at present is refused. */
__attribute__((format(printf, 1, 2))) static void type(const char *format, ...)
{
    char line[JOURNAL_LINE_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof(line), format, arguments);
    va_end(arguments);
    error_free(player_do(run.player, line));
    look();
}

static void type_state(unsigned member, bool is_wild)
{
    static const char *const roles[] = {"follower", "follower", "candidate", "leader"};
    struct buf text = {0};
    for (unsigned count = draw(7), term = 1; count > 0; count--) {
        term = is_wild ? draw(4) : term + (draw(3) == 0) * (1 + draw(3));
        buf_printf(&text, "%s ", term == 0 ? "_" : LAB_NUMBER(term));
    }

    if (is_wild) buf_printf(&text, "term %u ", draw(5));
    if (is_wild) buf_printf(&text, "vote S%u ", any_member());
    if (is_wild) buf_printf(&text, "commit %u ", draw(4));
    type("state S%u log %s %s", member, buf_string(&text), roles[is_wild ? draw(4) : 0]);
    buf_deinit(&text);
}

static void duplicate(unsigned long long message)
{
    uint64_t copy = 0;
    type("duplicate %llu", message);
    for (size_t i = 0; i < run.after->message_count; i++)
        if (run.after->messages[i].number > copy) copy = run.after->messages[i].number;
    if (message != 0 && copy < FIGURE2_MESSAGES_MAX)
        run.checker.requests[copy] = run.checker.requests[message];
    if (draw(2) == 0) type("delay %llu %ums", message, draw(500));
}

static void disturb(void)
{
    size_t count = lab_messages_shown(run.after);
    unsigned long long message = count > 0 ? run.after->messages[draw(count)].number : 0;
    unsigned member = any_member(), kind = draw(16);
    if (kind == 0) type("crash S%u", member);
    if (kind == 1 || kind == 2) type("restart down");
    if (kind == 3) type("cut S%u", member);
    if (kind == 4) type("cut S%u S%u", member, any_member());
    if (kind == 5 || kind == 6) type("heal");
    if (kind == 7) type("timeout S%u", member);
    if (kind == 8) type("drop %llu", message);
    if (kind == 9) type("delay %llu %ums", message, draw(800));
    if (kind == 10 && count < LAB_MESSAGES_MAX) duplicate(message);
    if (kind == 11) type("get x S%u", member);
    if (kind == 12) type("put S%u", member);
    if (kind >= 13) type("put");
}

static void begin_run(uint64_t seed)
{
    struct stage_options options = journal_defaults();
    rng_init(&run.rng, seed);
    journal_set_behaviour(&options, LAB_PAPER);
    options.seed = seed;
    options.members = draw(2) == 0 ? 3 + 2 * draw(2) : 1 + draw(LAB_MEMBERS_MAX);
    options.one_by_one = draw(2) == 0;

    memset(&run.checker, 0, sizeof(run.checker));
    must(player_begin(run.player, &options));
    type("timeouts 150ms 400ms");
}

static void print_run(uint64_t seed)
{
    struct buf text = {0};
    history_write(&run.history, run.after->event, &text);
    fprintf(stderr, "# seed %llu\n%s", (unsigned long long)seed, buf_string(&text));
    buf_deinit(&text);
}

/* What holds in every state that Raft reaches. */
static const char *check_fair_state(void)
{
    struct lab_flaw flaws[LAB_FLAWS_MAX];
    if (!lab_is_safe(run.after)) return "a property is broken";
    if (lab_find_flaws(run.after, flaws) > 0) return "a state that has occurred is called impossible";
    return lab_safe_entries(run.after).last < run.after->committed ? "a committed entry is not called safe"
                                                                   : NULL;
}

/* Half of the runs have typed states, and half of those make no sense. `setting` may be NULL. */
static const char *play(uint64_t seed, const char *setting)
{
    bool is_typed = seed % 2 == 0, is_wild = seed % 4 == 0,
         is_fair = !is_typed && planted == NONE && setting == NULL;
    begin_run(seed);
    const char *wrong = figure2_check_boot(run.after);
    if (setting != NULL) type("%s", setting);
    for (unsigned i = 1; i <= run.after->members && is_typed; i++) type_state(i, is_wild);

    for (int event = 0; event < EVENTS && wrong == NULL && run.after->call_count < LAB_ENTRIES_MAX - 8;
         event++) {
        if (run.after->message_count > LAB_MESSAGES_MAX - 2 * LAB_MEMBERS_MAX) type("drop all");
        if (is_wild && draw(200) == 0) type_state(any_member(), true);
        if (draw(100) == 0) type("spoil leader next follower %u", 1 + draw(12));
        if (draw(8) == 0) {
            disturb();
            wrong = figure2_check_action(run.before, run.after);
        }

        assert_true(stage_next(player_stage(run.player), INT64_MAX - 1, NULL));
        look();
        run.events++;
        run.fired |= run.after->fired;
        if (wrong == NULL) wrong = figure2_check_event(&run.checker, run.before, run.after);
        if (wrong == NULL && is_fair && event % 16 == 15) wrong = check_fair_state();
    }
    return wrong;
}

static void every_step_is_what_figure_2_demands(void **state)
{
    (void)state;
    for (uint64_t seed = first_seed; seed < first_seed + runs; seed++) {
        const char *wrong = play(seed, NULL);
        if (wrong == NULL) continue;
        print_run(seed);
        fail_msg("%s", wrong);
    }

    print_message("%llu events of %llu runs\n", (unsigned long long)run.events, (unsigned long long)runs);
    assert_int_equal(run.fired, (1u << LAB_STEPS) - 1);
}

static void must_be_found(const char *setting)
{
    for (uint64_t seed = 1; seed <= PLANTED_RUNS_MAX; seed++) {
        const char *wrong = play(seed, setting);
        if (wrong == NULL) continue;
        print_message("%s: %s, in run %llu\n", setting != NULL ? setting : LAB_NUMBER(planted), wrong,
                      (unsigned long long)seed);
        return;
    }
    fail_msg("deviation %s was not found", setting != NULL ? setting : LAB_NUMBER(planted));
}

static void the_checker_finds_each_planted_deviation(void **state)
{
    static const char *const settings[] = {"rule one-vote off",     "rule vote-on-disk off",
                                           "rule up-to-date off",   "rule previous-entry off",
                                           "rule own-term off",     "rule majority off",
                                           "rule keep-entries off", "no-op on"};
    (void)state;
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) must_be_found(settings[i]);
    for (planted = NONE + 1; planted < DEVIATIONS; planted++) must_be_found(NULL);
    planted = NONE;
}

/* ---- the answers about a state, against what happens next ---- */

/* Many elections, with messages that come several terms late. */
static void stir(void)
{
    size_t count = lab_messages_shown(run.after);
    unsigned long long message = count > 0 ? run.after->messages[draw(count)].number : 0;
    unsigned kind = draw(16), member = any_member();
    if (kind == 0) type("timeout S%u", member);
    if (kind == 1) type("cut S%u S%u", member, any_member());
    if (kind == 2) disturb();
    if (kind >= 3 && kind <= 7) type("delay %llu %ums", message, draw(1500));
    if (kind >= 8) type("run 15ms");
}

/* Types the present state, without some of its terms, votes and commit indexes. */
static void retype(struct buf *line)
{
    for (int i = 0; i < (int)run.after->members; i++) {
        const struct lab_member *member = &run.after->member[i];
        buf_printf(line, "state %s log", lab_name(i));
        for (uint64_t index = 1; index <= member->last; index++)
            buf_printf(line, " %s%s", index == 1 ? "t" : "", LAB_NUMBER(log_term(run.after, i, index)));

        if (member->role != RAFT_FOLLOWER)
            buf_printf(line, member->role == RAFT_LEADER ? " leader" : " candidate");
        if (draw(2) == 0) buf_printf(line, " term %s", LAB_NUMBER(member->term));
        if (draw(2) == 0) buf_printf(line, " vote %s", member->vote < 0 ? "none" : lab_name(member->vote));
        if (draw(2) == 0) buf_printf(line, " commit %s", LAB_NUMBER(member->commit));
        buf_append_byte(line, '\n');
    }

    struct stage_options options = run.history.journal.options;
    char *lines = strdup(buf_string(line)), *rest;
    must(player_begin(run.player, &options));
    for (char *one = strtok_r(lines, "\n", &rest); one != NULL; one = strtok_r(NULL, "\n", &rest))
        must(player_do(run.player, one));
    free(lines);
    look();
}

static const char *check_promise(struct log_end *promised)
{
    struct lab_safe safe = lab_safe_entries(run.after);
    int holder = 0;
    while (safe.up_to[holder] < safe.last) holder++;
    if (safe.last < promised->index) return safe.is_uncertain ? NULL : "an entry is no longer safe";
    if (log_term(run.after, holder, promised->index) != promised->term) return "a safe entry is lost";

    *promised = log_end_at(run.after, holder, safe.last);
    return check_fair_state();
}

static void what_is_safe_stays_and_what_has_occurred_can_be_typed(void **state)
{
    uint64_t given_up = 0;
    (void)state;
    for (uint64_t seed = first_seed; seed < first_seed + runs; seed++) {
        struct log_end promised = {0, 0};
        bool is_long = seed % 8 == 0;
        begin_run(seed);
        for (unsigned i = 1; i <= run.after->members && is_long; i++)
            type("state S%u 11111111111111111111111111111111111111111111111%s", i, i == 1 ? "2" : "");
        if (seed % 2 == 1) type("state S1 1");

        for (unsigned steps = 20 + draw(200); steps > 0; steps--) {
            stir();
            const char *wrong = check_promise(&promised);
            if (wrong == NULL) continue;
            print_run(seed);
            fail_msg("%s", wrong);
        }
        if (is_long) continue;

        struct buf lines = {0};
        struct lab_flaw flaws[LAB_FLAWS_MAX];
        retype(&lines);
        /* The search for omitted values is bounded. It may give up rarely, and must then show no flaw. */
        if (lab_find_flaws(run.after, flaws) > 0 && (run.after->flaw_count > 0 || ++given_up > runs / 1000))
            fail_msg("flaw %d (%zu shown) in\n%s", flaws[0].kind, run.after->flaw_count, buf_string(&lines));
        buf_deinit(&lines);
    }
}

/* ---- what the figure lacks ---- */

static void go_beyond_figure(bool is_fair)
{
    static const char *const fair[] = {"add",   "incr",     "retry",           "drop reply",
                                       "no-op", "snapshot", "empty-heartbeats"};
    static const char *const of_member[] = {"promote", "remove",  "snapshot", "freeze",
                                            "restart", "restart", "restart"};
    static const char *const unfair[] = {"wipe follower",
                                         "spoil leader log 2",
                                         "spoil follower term",
                                         "early-exit",
                                         "serials",
                                         "spoil leader match follower 9",
                                         "latency 300",
                                         "heartbeat 10",
                                         "raft off",
                                         "timeouts off",
                                         "state follower keep 1"};
    unsigned member = any_member(), kind = draw(is_fair ? 5 : 8);
    if (kind <= 1) type("%s", fair[draw(sizeof(fair) / sizeof(fair[0]))]);
    if (kind == 2 || kind == 3)
        type("%s S%u", of_member[draw(sizeof(of_member) / sizeof(of_member[0]))], member);
    if (kind == 4) type("joint S%u,S%u", member, any_member());
    if (kind == 5) type("%s", unfair[draw(sizeof(unfair) / sizeof(unfair[0]))]);
    if (kind == 6) type("rule %s", lab_rule_name(draw(LAB_RULES)));
    if (kind == 7) type_state(member, true);
}

static void changes_of_members_and_retries_are_safe_and_any_run_replays(void **state)
{
    (void)state;
    for (uint64_t seed = first_seed; seed < first_seed + runs / 4; seed++) {
        bool is_fair = seed % 2 == 0;
        struct buf text = {0};
        begin_run(seed);
        type("serials on");
        for (int i = 0; i < 60; i++) {
            if (draw(2) == 0)
                disturb();
            else
                go_beyond_figure(is_fair);
            type("run %ums", draw(200));
            lab_say_winners(run.after, &text);
            lab_say_safe(run.after, &text);
        }
        assert_null(strpbrk(buf_string(&text), "{?"));
        buf_deinit(&text);
        if (is_fair && !lab_is_safe(run.after)) print_run(seed);
        assert_true(!is_fair || lab_is_safe(run.after));

        must(player_restart(run.player));
        type("to end");
        assert_true(run.after->trace == run.before->trace &&
                    run.after->notes_in_all == run.before->notes_in_all);
    }
}

int main(int count, char **arguments)
{
    if (count > 1) first_seed = strtoull(arguments[1], NULL, 10);
    if (count > 2) runs = strtoull(arguments[2], NULL, 10);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_step_is_what_figure_2_demands),
        cmocka_unit_test(what_is_safe_stays_and_what_has_occurred_can_be_typed),
        cmocka_unit_test(changes_of_members_and_retries_are_safe_and_any_run_replays),
        cmocka_unit_test(the_checker_finds_each_planted_deviation),
    };

    history_init(&run.history);
    must(player_new(&run.history, &run.player));
    int failures = cmocka_run_group_tests(tests, NULL, NULL);
    player_free(run.player);
    return failures;
}
