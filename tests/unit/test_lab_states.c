/* Typed states, and the questions that an exam asks about them. Arguments: the first seed, and the number of states. */
#include "base/crc32c.h"
#include "base/rng.h"
#include "tests/unit/lab_fixture.h"
#include "tui/lab/frame/figure2.h"
#include "tui/lab/frame/modes.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/frame/state_analysis.h"
#include "tui/lab/lesson.h"

#include <stdio.h>
#include <stdlib.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static uint64_t first_seed = 1, states = 100;

/* Reads a file, which must give no warning. */
static struct session *play(const char *text)
{
    struct session *session = BEGIN("seed 1");
    struct error *warning;
    must(session_read_with_warning(session, text, &warning));
    must(warning);
    return session;
}

/* The condition holds after the file, and again after saving and opening it. */
static void assert_leads_to(const char *text, const char *condition)
{
    struct session *session = play(text);
    struct buf saved = {0};
    history_write(session_history(session), session_frame(session)->event, &saved);
    struct session *again = play(buf_string(&saved));

    buf_clear(&saved);
    condition_say_missing(condition, session_frame(session), &saved);
    if (!holds(session, condition) || !holds(again, condition))
        fail_msg("%s\nwanted: %s", text, buf_string(&saved));
    assert_true(session_frame(session)->trace == session_frame(again)->trace);
    buf_deinit(&saved);
    session_free(session);
    session_free(again);
}

static void assert_fields(const struct lab_field *fields, size_t count, const char *wanted)
{
    struct buf text = {0};
    for (size_t i = 0; i < count; i++) buf_printf(&text, "%s=%s;", fields[i].name, fields[i].value);
    assert_string_equal(buf_string(&text), wanted);
    buf_deinit(&text);
}

/* ---- typing ---- */

static void a_state_is_read_as_people_write_it(void **state)
{
    static const char *const ways[] = {
        "state S2 1 1 2 term 3 vote S1 commit 1",
        "S2: [1, 1, 2], currentTerm=3, votedFor=S1, commitIndex=1",
        "s2 112 Term: 3; voted for 1; commit 1",
        "log S2 1,1,2\nterm S2 3\nvote S2 S1\ncommit S2 1",
        "Ｓ２：１，１，２ term 3 vote S1 commit 1",
        "S2 (follower) term 3 log 1:x←3 1(y<-1) t2 vote S1 commit 1",
        "S2 |1|5|4|4|\nS2 keep 2\nS2 entry 2 1\nS2 append 2 term 3 vote S1 commit 1",
        "logs - / 1-1-2 term 3 vote S1 commit 1 / []\ntimers on\nseed 5",
        "logs S1: 1; S2: 1 1 2 term 3 vote S1 commit 1",
    };
    (void)state;
    for (size_t i = 0; i < COUNT(ways); i++) {
        struct lab_field fields[LAB_FIELDS_MAX];
        struct session *session = play(ways[i]);
        assert_fields(fields, lab_member_fields(session_frame(session), 1, fields),
                      "currentTerm=3;votedFor=S1;commitIndex=1;lastApplied=1;");
        session_free(session);
        assert_leads_to(ways[i], "entry S2 1 1 and entry S2 2 1 and entry S2 3 2 and last-of S2 = 3");
    }
    assert_leads_to("logs [12] / 12 / 10 / 11 12",
                    "entry S1 1 12 and entry S2 1 12 and entry S3 1 10 and entry S4 2 12");
    assert_leads_to("logs 12 / 1 2", "entry S1 2 2");
    assert_leads_to("logs 112 / 1 1 12", "entry S1 3 2");
    assert_leads_to("logs 1:x+1 1:x+1#1 1:x+1#1 leader commit 3 / 1 1 1", "applied S1 x=2");
    assert_leads_to("logs 1 candidate / 1 term 2 vote S1 / 1\nrun 1s", "leader S1 and term-of S1 = 2");
}

static void a_line_that_is_refused_changes_nothing(void **state)
{
    static const char *const lines[][2] = {
        {"S1 1 x 2", "unexpected \"x\""},
        {"S1 0 1", "use 1 to"},
        {"S1 1 term", "incomplete"},
        {"S6 1", "not a member"},
        {"S1 1:1 2:1", "without its index"},
        {"S1 entry 49 1", "1 to 48"},
        {"logs 1 / 1 vote S3", "not a member"},
        {"logs 1/1/1/1/1/1/1/1", "1 to 7"},
        {"figure 9", "8a"},
        {"spoil S2 next S1 3", "a leader first"},
        {"spoil S1 next S2 0", "use 1 to"},
        {"timeouts 300 150", "at least 300ms"},
        {"heartbeat 0", "too short"},
        {"retry", "no client"},
        {"raft off", "before any"},
        {"transfer S2", "behaviour etcd"},
        {"compact", "behaviour etcd"},
        {"pre-vote on", "behaviour etcd"},
        {"logs 1 / 1 down commit 1", "is down"},
    };
    (void)state;
    struct session *session = play("figure 6");
    for (size_t i = 0; i < COUNT(lines); i++) {
        must_fail(session_do(session, lines[i][0]), ERROR_INVALID, lines[i][1]);
        assert_true(holds(session, "leader S1 and last-of S1 = 8 and actions = 5"));
    }

    must_fail(session_read(session, "task exam\nbegin\nS2 leader"), ERROR_INVALID, "homework");
    must_fail(session_read(session, "reset\nrun 1s\nincr"), ERROR_INVALID, "behaviour paper");
    session_free(session);
}

static void a_state_that_cannot_occur_has_its_reason_and_runs(void **state)
{
    static const char *const logs[] = {
        [LAB_FLAW_GAP] = "logs 1 / 1 _ 2 / 1",
        [LAB_FLAW_TERM_FALLS] = "logs 1 / 1 4 2 / 1",
        [LAB_FLAW_TERM_BEHIND_LOG] = "logs 1 / 1 3 term 2 / 1",
        [LAB_FLAW_LOGS_DIFFER] = "logs 1 / 1 1 4 / 1 2 4 leader",
        [LAB_FLAW_TERM_FORKS] = "logs 1 2 / 1 1 2 / 1",
        [LAB_FLAW_TERM_ZERO] = "logs - / leader term 0 / -",
        [LAB_FLAW_TWO_LEADERS] = "logs leader term 2 / leader term 2 / -",
        [LAB_FLAW_LEADER_LACKS] = "logs 1 leader term 2 / 1 2 / 1",
        [LAB_FLAW_OWN_VOTE] = "logs 1 / 1 candidate vote S1 / 1",
        [LAB_FLAW_CANDIDATE_HAS_ENTRY] = "logs 1 / 1 candidate term 1 / 1",
        [LAB_FLAW_NO_CANDIDATE] = "logs term 1 / term 2 vote S1 / -",
        [LAB_FLAW_VOTE_FOR_OLDER] = "logs 1 candidate term 2 / 1 1 term 2 vote S1 / 1 term 1",
        [LAB_FLAW_NOT_ELECTED] = "logs 1 1 term 2 / 1 leader term 2 / 1 1 term 2",
        [LAB_FLAW_COMMIT_BEYOND_LOG] = "logs 1 / 1 commit 2 / 1",
        [LAB_FLAW_COMMIT_UNSAFE] = "logs 1 2 term 4 / 1 2 term 4 commit 2 / 1 3",
        [LAB_FLAW_NO_COMMITTER] = "logs 1 2 leader term 2 commit 1 / 1 2 commit 2 / 1 2",
        [LAB_FLAW_TOO_MANY_FORKS] = "logs 1 / 3 / 2",
    };
    (void)state;
    for (size_t kind = 0; kind < COUNT(logs); kind++) {
        struct session *session = play(logs[kind]);
        const struct lab_frame *frame = session_frame(session);
        if (frame->flaw_count != 1 || frame->flaws[0].kind != kind || frame->flaws[0].member != 1)
            fail_msg("%s: %zu flaws, the first of kind %d", logs[kind], frame->flaw_count,
                     frame->flaws[0].kind);
        must(session_read(session, "timeouts on\nrun 5s"));
        session_free(session);
    }
}

static void what_is_left_out_is_chosen_so_that_the_state_can_occur(void **state)
{
    static const char *const logs[] = {"logs 1 2 / 1 2 / 1 3",
                                       "logs 1 1 4 4 7",
                                       "logs 1 1 leader / 1 2 leader / 1 2",
                                       "logs 1 1 leader / 1 2 / 1 2",
                                       "logs 1 2 term 2 / 1 2 term 2 vote S2 / 1 term 1",
                                       "logs 1 2 leader / 1 2 commit 2 / 1",
                                       "S1 leader",
                                       "logs 1 leader / 1 1 / 1",
                                       "logs 1 candidate / 1 / 1 term 2 vote S1",
                                       "logs 1 term 5 vote S2 / 1 / 1",
                                       "logs 1 1 leader / 1 term 3 / 1",
                                       "logs 1 leader term 1 / 1 2 leader / 1",
                                       "logs 1 2 leader down / 1 / 1"};
    (void)state;
    for (size_t i = 0; i < COUNT(logs); i++) assert_leads_to(logs[i], "not impossible");
}

/* ---- the paper's figures, and the subjects of exams ---- */

static void the_figures_go_on_as_the_paper_tells(void **state)
{
    (void)state;
    assert_leads_to("figure 6",
                    "not impossible and safe 7 and not safe 8 and applied S1 x=5 and logged S4 y=1");
    assert_leads_to("figure 7", "not impossible and count electable = 4 and electable S2 and not electable "
                                "S6 and safe 9 and not safe 10");
    assert_leads_to("figure 7\nuntil settled",
                    "last-of S5 = 12 and last-of S7 = 10 and commit-of = 0 and not same");
    assert_leads_to("figure 7\nput\nuntil settled", "same and count entry 11 8 = 7 and not broken");
    assert_leads_to("figure 8a", "not impossible and not safe 2");
    assert_leads_to("figure 8 (b)", "not impossible and leader S5");
    assert_leads_to("figure 8", "not impossible and count entry 2 2 = 3 and not safe 2 and electable S5");
    assert_leads_to("figure 8\ncrash S1\nrestart S5\ntimeout S5\nrun 100ms\ntimeout S5\nuntil settled",
                    "count entry 2 3 = 4 and not broken");
    assert_leads_to("figure 8d", "not impossible and safe 2 3");
    assert_leads_to("figure 8e", "not impossible and safe 2 2 and not electable S5");
}

static void a_failed_put_or_longer_timeouts_are_no_lack_of_progress(void **state)
{
    (void)state;
    assert_leads_to("logs 1 leader / 1 / 1\ntimeouts 2000 3000\ndrop reply\nprogress\nrun 20s", "not broken");
    assert_leads_to("logs 1 / 1 / 1\nprogress\ntimeouts 3000 5000\nlatency 500\nrun 30s", "not broken");
}

static void a_typed_leader_knows_what_its_commit_index_rests_on(void **state)
{
    (void)state;
    assert_leads_to("figure 6", "match-of S3 = 8 and match-of S5 = 7 and match-of S4 = 2 and next-of S4 = 3");
    assert_leads_to("figure 7", "match-of S4 = 0 and next-of S3 = 11");
    assert_leads_to("figure 8c",
                    "match-of S2 = 2 and match-of S3 = 2 and match-of S5 = 0 and commit-of S1 < 2");
    assert_leads_to("figure 8e", "match-of S2 = 3 and match-of S3 = 3 and match-of S4 = 1");
    assert_leads_to("logs 1 1 leader commit 1 / 1 1 / 1 1", "match-of S2 = 1 and match-of S3 = 1");
    assert_leads_to("figure 7\nnext", "sending S1 S7");
}

static void every_mode_is_named_and_has_a_way_back(void **state)
{
    static const char *const runs[] = {"figure 7",          "timers off",       "one-by-one on",
                                       "rule one-vote off", "slow 1s S1",       "slow 1ms S1",
                                       "no-op on",          "serials on",       "early-exit on",
                                       "raft off",          "timeouts 150 300", "heartbeat 50",
                                       "latency 400",       "pre-vote off",     "check-quorum off",
                                       "extensions off",    "snapshots 5"};
    struct lab_modes modes;
    (void)state;

    for (size_t i = 0; i < COUNT(runs); i++) {
        struct session *session = play(runs[i]);
        lab_find_modes(session_frame(session), &modes);
        if (modes.count != 1) fail_msg("%s: %zu modes", runs[i], modes.count);

        must(session_do(session, modes.items[0].undo));
        lab_find_modes(session_frame(session), &modes);
        if (modes.count != 0) fail_msg("%s: it stays", runs[i]);
        session_free(session);
    }
}

static void the_answers_name_voters_and_rivals(void **state)
{
    (void)state;
    struct buf text = {0};
    struct session *session = play("figure 7\ncrash S1");
    lab_say_winners(session_frame(session), &text);
    lab_say_safe(session_frame(session), &text);

    assert_non_null(strstr(buf_string(&text), "S4 can win, with the votes of S2 S3 S4 S6 S7.\n"));
    assert_non_null(strstr(buf_string(&text), "S6 cannot win: its log is behind S1 S2 S4 S5.\n"));
    assert_non_null(
        strstr(buf_string(&text), "Entry 10 of term 6 (S1 S4 S5) is undecided, and can be lost if S2 wins"));
    buf_deinit(&text);
    session_free(session);
}

static void assert_answers(const char *run, const char *wanted)
{
    struct buf text = {0};
    struct session *session = play(run);
    lab_say_winners(session_frame(session), &text);
    lab_say_safe(session_frame(session), &text);
    if (strstr(buf_string(&text), wanted) == NULL) fail_msg("%s", buf_string(&text));
    buf_deinit(&text);
    session_free(session);
}

static void the_answers_heed_late_votes_long_logs_and_broken_rules(void **state)
{
    (void)state;
    assert_leads_to(
        "logs 1 2 / 1 / 1\ncut S1 S3\ntimeout S3\nuntil sending S2 S3\ndelay S2>S3 2s\ntimeout S1\n"
        "run 200ms\ntimeout S1\nrun 500ms",
        "entry S2 2 2 and not safe 2 and electable S3");
    assert_answers("figure 6\nrule up-to-date off", "A rule is off");
    assert_answers("figure 6\nspoil S2 log 1", "data was spoiled");

    struct buf run = {0};
    buf_printf(&run, "logs 1 leader term 1 / 1 2 / 1\ncut S1\n");
    for (int i = 0; i < LAB_ENTRIES_MAX + 5; i++) buf_printf(&run, "put x=1 S1\nrun 2ms\n");
    assert_answers(buf_string(&run), "Entries 2 to 54 of term 1 (S1) are undecided");
    buf_deinit(&run);
}

static void homework_forbids_the_papers_commands_unless_a_limit_names_them(void **state)
{
    static const char *const lines[] = {"incr",        "spoil S2 log 9", "latency 1s", "heartbeat 9s",
                                        "timeouts on", "no-op on",       "serials on", "early-exit on"};
    struct lesson *homework = NULL;
    (void)state;
    must(lesson_parse("format: 4\ntitle: t\nhomework: yes\ndo: figure 6\npage:\ntask: t\ncheck: leader S3\n"
                      "limit: actions wipe = 0 and actions incr <= 1\nshow: timeout S3\ndone: d\n",
                      &homework));

    for (size_t i = 0; i < COUNT(lines); i++) {
        struct session *session = BEGIN("figure 6", "begin", lines[i]);
        assert_int_equal(lesson_broken_limit(homework, session_frame(session)) == NULL, i == 0);
        session_free(session);
    }
    lesson_free(homework);
}

static void only_a_retry_solves_the_last_task_about_retries(void **state)
{
    static const char *const lines[] = {"retry leader", "get x leader", "incr y leader", "put x=1 leader"};
    struct lesson *lesson = NULL;
    (void)state;
    must(lesson_open_installed("retry", &lesson));

    for (size_t i = 0; i < COUNT(lines); i++) {
        struct session *session =
            BEGIN("logs leader / - / -", "serials on", "drop reply", "incr", "run 8s", lines[i], "run 1s");
        assert_int_equal(holds(session, lesson->pages[lesson->page_count - 1].check), i == 0);
        session_free(session);
    }
    lesson_free(lesson);
}

static void a_call_has_the_fields_of_the_figure_and_lights_its_rules(void **state)
{
    (void)state;
    struct lab_field fields[LAB_FIELDS_MAX];
    struct session *session = play("logs 1 3 leader commit 1 / 1 1 1 / 1 down\ncut S3\nuntil fired back-up");
    const struct lab_frame *frame = session_frame(session);
    assert_fields(fields, lab_message_fields(&frame->messages[0], fields),
                  "term=3;leaderId=S1;prevLogIndex=1;prevLogTerm=1;entries=[3];leaderCommit=1;");
    assert_fields(fields, lab_member_fields(frame, 0, fields),
                  "currentTerm=3;votedFor=S1;commitIndex=1;lastApplied=1;nextIndex=- 2 3;matchIndex=- 0 0;");
    assert_true(frame->member[1].entries[0].is_committed && frame->member[1].commit == 0);

    must(session_do(session, "next"));
    assert_int_equal(frame->fired, 1u << LAB_STEP_TRUNCATE | 1u << LAB_STEP_APPEND |
                                       1u << LAB_STEP_LEARN_COMMIT | 1u << LAB_STEP_APPLY);
    assert_int_equal(frame->fired_by, 1);
    session_free(session);
}

static void a_wrong_next_index_heals_but_a_spoiled_disk_does_not(void **state)
{
    (void)state;
    assert_leads_to("figure 6\nspoil S1 next S2 20\nspoil S1 nextIndex S3 1\nuntil settled",
                    "same and not broken");
    assert_leads_to("logs leader term 1 / - / term 0\ncut S1\nspoil S2 vote\ntimeout S3\nrun 1s",
                    "broken election");
    assert_leads_to("logs leader term 1 / - / term 0\ncut S1\ntimeout S3\nrun 1s", "not broken");
    assert_leads_to("logs 1 1 leader commit 2 / 1 1 / 1\ncrash S1\nspoil S2 log 1\ntimeout S3\nrun 1s",
                    "broken completeness");
}

static void timeouts_must_be_longer_than_a_round_trip(void **state)
{
    (void)state;
    assert_leads_to("timeouts 150-300ms\nlatency 200ms\nrun 10s", "not leading and term 20");
    assert_leads_to("timeouts 2s 4s\nlatency 200ms\nuntil settled\nrun 10s", "leader and not term 4");
}

static void an_old_leader_commits_by_a_late_reply_and_is_deposed_by_the_next(void **state)
{
    (void)state;
    assert_leads_to(
        "logs leader / - / -\ncut S1 S3\nput x=1\nuntil logged S2 x=1\ndelay S2>S1 1s\ncut S1\ntimeout S2\n"
        "until leader S2 and waits\nuntil told x=1",
        "count leading = 2 and not broken");
    assert_leads_to("logs leader / - / -\ncut S1 S3\ntimeout S3\nrun 1s",
                    "not leading S1 and term-of S1 = 2");
}

#define LEAVING "logs leader / - / -\njoint S1,S2\nuntil settled\n"

static void a_leader_that_leaves_must_stay_until_that_is_committed(void **state)
{
    (void)state;
    assert_leads_to(LEAVING "joint S2,S3\ntimeouts on\nrun 10s", "leader and learner S1");
    assert_leads_to(LEAVING "early-exit on\njoint S2,S3\ntimeouts on\nrun 10s",
                    "not leading and count electable = 0");
    assert_leads_to("S1 leader\nadd\nuntil learner S4\npromote S4\nuntil settled\nremove S1\nrun 5s",
                    "removed S1 and voters 3");
}

#define RETRY "drop reply\nincr\nuntil settled\ncrash S1\ntimeout S2\nuntil leader\nretry\nuntil not waits"

static void a_retry_is_applied_twice_unless_it_has_a_serial_number(void **state)
{
    (void)state;
    assert_leads_to("S1 leader\n" RETRY, "applied S2 x=2 and broken linearizability");
    assert_leads_to("S1 leader\nserials on\n" RETRY, "applied S2 x=1 and answered OK and not broken");
}

static void without_raft_two_servers_disagree(void **state)
{
    (void)state;
    assert_leads_to("members 2\nraft off\nput x=1 S1\nput x=2 S2\nrun 5s",
                    "applied S1 x=2 and applied S2 x=1 and not term 1");
}

static void the_search_keeps_the_behaviour_and_a_typed_state(void **state)
{
    (void)state;
    for (enum lab_rule rule = 0; rule < LAB_COMMON_RULES; rule++) {
        if (rule == LAB_RULE_ONE_CHANGE) continue; /* that search needs etcd's code */
        char line[32];
        snprintf(line, sizeof(line), "find %s", lab_rule_name(rule));
        struct session *session = BEGIN("figure 7", line);
        if (!holds(session, "broken") || session_frame(session)->behaviour != LAB_PAPER) fail_msg("%s", line);
        must(session_do(session, "branch 1"));
        assert_true(holds(session, "entry S7 11 3"));
        session_free(session);
    }
}

static void an_old_run_is_played_by_etcd_whatever_was_open(void **state)
{
    static const char old[] = "figure 8\nmembers 3\nseed 1\nformat 5\ntask exam\nto 200\nS1 leads now\n";
    (void)state;
    struct session *session = BEGIN("behaviour paper"), *fresh = BEGIN("to 200");
    must(session_read(session, old));
    assert_true(session_frame(session)->trace == session_frame(fresh)->trace);
    session_free(session);
    session_free(fresh);
}

/* ---- safe entries, against brute force ---- */

enum { SERVERS = 5, LENGTH = 8, SLOTS = 1 << 18 };

/* A log is a string with a character for the term of each entry. */
struct world {
    char logs[SERVERS][LENGTH];
};

static bool is_ahead(const char *one, const char *other)
{
    size_t a = strlen(one), b = strlen(other);
    return a > 0 && b > 0 && one[a - 1] != other[b - 1] ? one[a - 1] > other[b - 1] : a > b;
}

static bool wins(const struct world *world, size_t servers, size_t candidate)
{
    size_t votes = 0;
    for (size_t i = 0; i < servers; i++) votes += !is_ahead(world->logs[i], world->logs[candidate]);
    return votes > servers / 2;
}

static struct world replicated(struct world world, size_t from, size_t to, size_t length)
{
    if (strncmp(world.logs[from], world.logs[to], length) == 0) return world;
    memset(world.logs[to], 0, LENGTH);
    memcpy(world.logs[to], world.logs[from], length);
    return world;
}

static struct {
    struct world items[SLOTS / 2];
    uint32_t slots[SLOTS], count; /* a hash table of positions, from 1 */
} reached;

static int by_text(const void *one, const void *other)
{
    return strcmp(one, other);
}

static void reach(struct world world, size_t servers)
{
    qsort(world.logs, servers, LENGTH, by_text);
    uint32_t slot = crc32c(0, &world, sizeof(world)) % SLOTS;
    for (; reached.slots[slot] != 0; slot = (slot + 1) % SLOTS)
        if (memcmp(&reached.items[reached.slots[slot] - 1], &world, sizeof(world)) == 0) return;
    assert_true(reached.count < COUNT(reached.items));
    reached.items[reached.count++] = world;
    reached.slots[slot] = reached.count;
}

/* Every winner sends any part of its log to anybody, or adds the one entry of a new term. */
static size_t count_safe(const struct world *start, size_t servers)
{
    const char *first = NULL;
    size_t safe = LENGTH;
    memset(reached.slots, 0, sizeof(reached.slots));
    reached.count = 0;
    reach(*start, servers);

    for (const struct world *world = reached.items; world < reached.items + reached.count && safe > 0;
         world++)
        for (size_t i = 0; i < servers; i++) {
            size_t length = strlen(world->logs[i]);
            if (!wins(world, servers, i)) continue;
            if (first == NULL) first = world->logs[i];
            while (safe > length || strncmp(first, world->logs[i], safe) != 0) safe--;

            for (size_t k = 0; k < servers * length; k++)
                reach(replicated(*world, i, k % servers, 1 + k / servers), servers);
            struct world longer = *world;
            longer.logs[i][length] = 'z';
            if (memchr(world, 'z', sizeof(*world)) == NULL) reach(longer, servers);
        }
    return safe;
}

/* The logs after nine leaders, each of which has done a part of its work. */
static struct world draw_world(struct rng *rng, size_t servers)
{
    struct world world = {.logs = {""}};
    for (int term = '1'; term <= '9'; term++) {
        size_t leader;
        do leader = rng_below(rng, servers);
        while (!wins(&world, servers, leader));

        size_t length = strlen(world.logs[leader]);
        for (uint64_t i = rng_below(rng, 3); i > 0 && length < 4; i--)
            world.logs[leader][length++] = (char)term;
        for (size_t i = 0; i < servers; i++)
            if (rng_chance(rng, 1, 3)) world = replicated(world, leader, i, rng_below(rng, length + 1));
    }
    return world;
}

/* All that can win now have the same first entry, but another log begins with a newer one. */
static bool is_hard(const struct world *world, size_t servers)
{
    char of_winners = 0, newest = 0;
    for (size_t i = 0; i < servers; i++) {
        char first = world->logs[i][0];
        if (first > newest) newest = first;
        if (!wins(world, servers, i)) continue;
        if (first == 0 || (of_winners != 0 && first != of_winners)) return false;
        of_winners = first;
    }
    return newest > of_winners;
}

static void compare_with_brute_force(struct session *session, const struct world *world, size_t servers)
{
    struct buf line = {0};
    for (size_t i = 0; i < servers; i++)
        buf_printf(&line, "%s log %s", i == 0 ? "logs" : " /", world->logs[i]);
    must(session_do(session, buf_string(&line)));

    struct lab_safe safe = lab_safe_entries(session_frame(session));
    if (safe.is_uncertain || safe.last != count_safe(world, servers) || holds(session, "impossible"))
        fail_msg("%s: %d safe, %zu flaws", buf_string(&line), (int)safe.last,
                 session_frame(session)->flaw_count);
    for (size_t i = 0; i < servers; i++)
        assert_int_equal(lab_electability_of(session_frame(session), i).can_win, wins(world, servers, i));
    buf_deinit(&line);
}

static void the_safe_entries_are_those_that_no_future_loses(void **state)
{
    (void)state;
    struct session *session = BEGIN("seed 1");
    /* Both possible winners have entry 1. But S1 may leave S2 with 1 1, and then S3 wins. */
    compare_with_brute_force(session, &(const struct world){{"114", "13", "2"}}, 3);
    assert_true(holds(session, "not safe 1 and not electable S3"));
    /* S3 still leads term 2, and can add an entry that wins. */
    assert_leads_to("logs 1 term 3 / 1 term 3 / leader term 2", "not safe 1 and not impossible");

    for (uint64_t seed = first_seed; seed < first_seed + states; seed++) {
        struct rng rng;
        rng_init(&rng, seed);
        struct world world = draw_world(&rng, 3 + seed % 3);
        while (seed % 2 == 0 && !is_hard(&world, 3 + seed % 3)) world = draw_world(&rng, 3 + seed % 3);
        compare_with_brute_force(session, &world, 3 + seed % 3);
    }
    session_free(session);
}

int main(int count, char **arguments)
{
    if (count > 1) first_seed = strtoull(arguments[1], NULL, 10);
    if (count > 2) states = strtoull(arguments[2], NULL, 10);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_state_is_read_as_people_write_it),
        cmocka_unit_test(a_line_that_is_refused_changes_nothing),
        cmocka_unit_test(a_state_that_cannot_occur_has_its_reason_and_runs),
        cmocka_unit_test(what_is_left_out_is_chosen_so_that_the_state_can_occur),
        cmocka_unit_test(the_figures_go_on_as_the_paper_tells),
        cmocka_unit_test(a_failed_put_or_longer_timeouts_are_no_lack_of_progress),
        cmocka_unit_test(a_typed_leader_knows_what_its_commit_index_rests_on),
        cmocka_unit_test(every_mode_is_named_and_has_a_way_back),
        cmocka_unit_test(the_answers_name_voters_and_rivals),
        cmocka_unit_test(the_answers_heed_late_votes_long_logs_and_broken_rules),
        cmocka_unit_test(homework_forbids_the_papers_commands_unless_a_limit_names_them),
        cmocka_unit_test(only_a_retry_solves_the_last_task_about_retries),
        cmocka_unit_test(a_call_has_the_fields_of_the_figure_and_lights_its_rules),
        cmocka_unit_test(a_wrong_next_index_heals_but_a_spoiled_disk_does_not),
        cmocka_unit_test(timeouts_must_be_longer_than_a_round_trip),
        cmocka_unit_test(an_old_leader_commits_by_a_late_reply_and_is_deposed_by_the_next),
        cmocka_unit_test(a_leader_that_leaves_must_stay_until_that_is_committed),
        cmocka_unit_test(a_retry_is_applied_twice_unless_it_has_a_serial_number),
        cmocka_unit_test(without_raft_two_servers_disagree),
        cmocka_unit_test(the_search_keeps_the_behaviour_and_a_typed_state),
        cmocka_unit_test(an_old_run_is_played_by_etcd_whatever_was_open),
        cmocka_unit_test(the_safe_entries_are_those_that_no_future_loses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
