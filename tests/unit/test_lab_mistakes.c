/* The laboratory names what it would otherwise ignore: on the `:` line, in sessions, in lessons and in options. */
#include "base/duration.h"
#include "base/rng.h"
#include "base/text.h"
#include "tests/unit/lab_fixture.h"
#include "tui/app/plain_text.h"
#include "tui/lab/export.h"
#include "tui/lab/frame/narration.h"
#include "tui/lab/grade_folder.h"
#include "tui/lab/lesson_check.h"
#include "tui/lab/program/options.h"
#include "tui/lab/session/command.h"
#include "tui/lab/session/run_format.h"

#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define LESSONS      SOURCE_FOLDER "/tui/lab/lessons/"
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static void must_say(struct error *error, const char *given, const char *text)
{
    if (error == NULL || strstr(error->text, text) == NULL)
        fail_msg("%s: \"%s\" lacks \"%s\"", given, error == NULL ? "" : error->text, text);
    error_free(error);
}

static void write_file(char *template, const char *text)
{
    int file = mkstemp(template);
    assert_true(file >= 0 && write(file, text, strlen(text)) == (ssize_t)strlen(text));
    close(file);
}

/* ---- commands ---- */

static void a_line_that_would_not_do_what_it_says_is_refused(void **state)
{
    static const char *const lines[][2] = {
        {"members", "an argument is missing: members N"},
        {"to", "an argument is missing"},
        {"slow 1s", "an argument is missing"},
        {"put S1 x=1", "put takes KEY=VALUE"},
        {"put x 1", "put takes KEY=VALUE"},
        {"put x=1 S1 S2", "unexpected \"S2\""},
        {"get S2", "get x S2"},
        {"get x=1", "a key without a value"},
        {"restart leader", "write restart S2"},
        {"cut S1, S2", "a group without spaces"},
        {"cut S1 S1", "no link"},
        {"cut S1,S2,S3", "no link"},
        {"cut S3", "already cut"},
        {"heal S1 S2", "not cut"},
        {"freeze S2", "S2 is frozen"},
        {"transfer S1", "already the leader"},
        {"promote S1", "already a voter"},
        {"chrash S1", "did you mean \"crash\""},
        {"kill S1", "did you mean \"crash\""},
        {"Put x=1", "did you mean \"put\""},
        {"rule one_vote off", "did you mean \"one-vote\""},
        {"rule own term off", "did you mean \"own-term\""},
        {"rule 5 off", "did you mean \"own-term\""},
        {"find majority Up To Date", "did you mean \"up-to-date\""},
        {"until off one change", "did you mean \"one-change\""},
        {"rule pre-vote off", "a command, not a rule: pre-vote off"},
        {"find check quorum", "a command, not a rule: check-quorum off"},
        {"one-vote off", "not a command: rule one-vote off"},
        {"pre vote off", "did you mean \"pre-vote\""},
        {"until broken Leader Completeness", "did you mean \"completeness\""},
        {"until broken log matching", "did you mean \"log-matching\""},
        {"until comitted x=1", "did you mean \"committed\""},
        {"until term >= 3", "does not fit the condition: term N"},
        {"until committed x = 1", "no entry is called"},
        {"until down leader", "never down"},
        {"until not up follower", "never down"},
        {"until told x", "does not fit"},
        {"until down S4", "S1 to S3"},
        {"until count down > 3", "never reached"},
        {"until actions step > 1", "never counted"},
        {"task split-five", "for saved runs"},
        {"again", "no page"},
        {"page 2", "no page"},
        {"find majority majority majority majority majority majority majority majority x", "no rule \"x\""},
    };
    (void)state;
    struct session *session = BEGIN("timeout S1", "until leader S1", "freeze S2", "cut S3");
    struct controller *controller = controller_new(session, glyphs_get(false));
    uint64_t event = session_frame(session)->event;
    for (size_t i = 0; i < COUNT(lines); i++)
        must_say(controller_do(controller, lines[i][0]), lines[i][0], lines[i][1]);
    assert_true(session_frame(session)->event == event && session_journal(session)->count == 3);
    must(controller_do(controller, "get x serializable # at the leader"));
    must(session_read(session, "members 3\nuntil settled\nput x=1 follower\nuntil sending"));
    must_say(controller_do(controller, "duplicate next"), "a put",
             " is a proposal or a snapshot, which cannot be");
    must_say(controller_do(controller, "duplicate 99999"), "no message", "99999 is not on its way");
    must(session_read(session, "members 1\nuntil settled\nput a-rather-long-key=and-its-value"));
    must(controller_do(controller, "until committed a-rather-long-key=and-its-value"));
    must_say(controller_do(controller, "remove S1"), "remove", "the last voter");
    must(session_read(session, "members 5\nrule one-change off\ntimeout S1\nuntil settled\n"
                               "remove S2\nremove S3\nremove S4\nremove S5"));
    must_say(controller_do(controller, "remove S1"), "remove", "all voters but S1 are being removed");
    controller_free(controller);
    session_free(session);
}

static void the_advice_for_restart_with_a_role_works(void **state)
{
    static const char *const ways[][3] = {
        {"crash leader", "restart leader", "restart down"},
        {"freeze S2\ncrash leader", "restart leader", "restart down"},
        {"freeze leader", "restart leader", "restart S3"},
        {"crash S1\nfreeze S2\nfreeze leader", "restart leader", "restart S3"},
        {"freeze leader\nfreeze S2", "restart follower", "restart S2"},
    };
    (void)state;
    for (size_t i = 0; i < COUNT(ways); i++) {
        struct session *session = BEGIN("timeout S3", "until leader S3");
        must(session_read(session, ways[i][0]));
        struct controller *controller = controller_new(session, glyphs_get(false));
        must_say(controller_do(controller, ways[i][1]), ways[i][0], ways[i][2]);
        must(controller_do(controller, ways[i][2]));
        controller_free(controller);
        session_free(session);
    }
}

static void a_key_may_be_named_like_a_member(void **state)
{
    (void)state;
    struct session *session = BEGIN("until leader", "put leader=S1");
    struct controller *controller = controller_new(session, glyphs_get(false));
    must(controller_do(controller, "get leader"));
    must(controller_do(controller, "run 1s"));
    for (int i = 0; i <= LAB_CALLS_MAX; i++) must(controller_do(controller, "get leader"));
    must_say(controller_do(controller, "get follower"), "another key", "get x follower");
    controller_free(controller);
    session_free(session);
}

static void a_session_opens_but_names_the_line_that_it_has_not_obeyed(void **state)
{
    static const char *const files[][2] = {
        {"# two\ncrash S1 S2\n", "line 2, \"crash S1 S2\": unexpected \"S2\""},
        {"slow 1s S1\nheal\nheal\n", "line 3, \"heal\": there is nothing to heal"},
        {"Ada Lovelace\nto Dr. Li\nmembers 3\nseed 1\nformat 2\n",
         "line 1, \"Ada Lovelace\": it is not part"},
        {"members 3\nseed 1\nformat 2\nheal\n# saved at page 1.1 of 0 x\nBye\n",
         "line 6, \"Bye\": it is not part"},
        {"members 3\nseed 1\nformat 2\nmembers 5\nseed 1\nformat 2\n",
         "line 1, \"members 3\": only the last run"},
        {"members 3\nuntil settled\nput x=1\nuntil answered OK\nput x=2\nuntil answered OK\n",
         "line 6, \"until answered OK\": this is already true, so no time passes, and \"put x=2\" has no"},
        {"members 3\ntimeout S1\nuntil settled\ntimeout S2\nuntil leader\n",
         "line 5, \"until leader\": this is already true, so no time passes, and S2 has not yet acted"},
        {"members 3\nrun 50ms\nrun 1ms\n", "line 3, \"run 1ms\": no time passes"},
        {"members 3\nrun 200ms\npre-vote off\nrun 200ms\n", "\"pre-vote off\" has no effect"},
        {"members 3\nseed 1\nformat 2\n# saved at page 1.1 of 0 x\ntime spent\n", "line 5, \"time spent\""},
        {"pre-vote off\nmembers 5\n",
         "line 2, \"members 5\": \"members\" resets the cluster, which undoes line 1"},
    };
    (void)state;
    struct session *session = BEGIN("seed 1");
    struct error *warning;
    for (size_t i = 0; i < COUNT(files); i++) {
        must(session_read_with_warning(session, files[i][0], &warning));
        must_say(warning, files[i][0], files[i][1]);
    }
    must(session_read_with_warning(
        session, "task week #2\nrule majority off\nmembers 4 # even\nuntil leader  # wait\n", &warning));
    assert_null(warning);
    assert_string_equal(session_history(session)->task, "week #2");
    assert_true(holds(session, "off majority and members = 4 and leader"));
    session_free(session);
}

static void the_advice_to_wait_for_a_client_works(void **state)
{
    (void)state;
    struct session *session = BEGIN("until settled", "put x=1", "until told x=1");
    struct error *warning;
    must(session_read_with_warning(session, "put x=2\nuntil not waits\nuntil leader\n", &warning));
    assert_null(warning);
    assert_true(holds(session, "told x=2"));
    session_free(session);
}

static void a_file_that_does_what_it_says_gets_no_warning(void **state)
{
    static const char *const files[] = {
        "members 3\ncut S1\nheal #repair\n",
        "members 3\npre-vote off\nrun 200ms\ncheck-quorum off\ncrash S1\nrestart down\n",
        "members 1\ncrash S1\nrun 1s\n",
        "members 3\ntimeout S1\nuntil sending S1 S2\ndelay s1->s2\nuntil settled\ntimeout S2\nrun "
        "200ms\nuntil leader\n",
    };
    (void)state;
    struct session *session = BEGIN("seed 1");
    for (size_t i = 0; i < COUNT(files); i++) {
        struct error *warning;
        must(session_read_with_warning(session, files[i], &warning));
        must(warning);
    }
    session_free(session);
}

static void a_refusal_names_the_state_that_causes_it(void **state)
{
    static const char *const files[][2] = {
        {"crash S2\ncrash S2", "S2 is already down"},
        {"remove S3\nuntil removed S3\nput x=1 S3", "S3 was permanently removed"},
        {"wipe S3\nuntil fenced S3\nfreeze S3", "the history of S3 differs"},
        {"add\npromote S4", "To wait for it: until learner S4"},
        {"crash S1\ncrash S2\ncrash S3\nuntil leader", "S3 is down; the timers are off"},
    };
    (void)state;
    struct session *session = BEGIN("log plain", "timers off");
    for (size_t i = 0; i < COUNT(files); i++) {
        must(session_read(session, "members 3\ntimeout S1\nuntil settled"));
        must_say(session_read(session, files[i][0]), files[i][0], files[i][1]);
        assert_int_equal(session_journal(session)->end, session_frame(session)->event);
    }
    struct error *warning;
    must(session_read_with_warning(session,
                                   "members 3\ntimeout S1\nuntil settled\nadd\nuntil learner S4\ntimeout S4",
                                   &warning));
    must_say(warning, "a new member", "S4 is a learner");
    session_free(session);
}

static void a_condition_sees_every_follower_and_earlier_clients(void **state)
{
    (void)state;
    struct session *session = BEGIN("log plain", "timeout S1", "until settled", "cut S1 S3");
    assert_true(holds(session, "cut leader follower and not alone follower"));
    must(session_read(session, "cut S3\nput a=1 S3\nput b=1\nput c=1\nput d=1\nput e=1\nuntil told e=1"));
    assert_true(holds(session, "alone follower and count alone = 1 and waits and told b=1"));
    session_free(session);
}

static void the_story_has_only_the_words_that_were_obeyed(void **state)
{
    static const char *const lines[][2] = {{"cut S1 S2 S3", "cut S1 S2"},
                                           {"add S7", "add"},
                                           {"put S1 x=5", "put S1"},
                                           {"put x=1 S1 S2", "put x=1 S1"},
                                           {"crash S3 S2", "crash S3"},
                                           {"crash leader follower", "crash leader (S1)"}};
    (void)state;
    struct session *session = BEGIN("timeout S1", "until settled");
    for (size_t i = 0; i < COUNT(lines); i++) {
        must(session_read(session, lines[i][0]));
        const struct lab_note *note = session_frame(session)->notes;
        while (note->kind != LAB_NOTE_ACTION) note++;
        assert_string_equal(note->text, lines[i][1]);
    }
    session_free(session);
}

static void write_random_line(struct rng *rng, struct buf *line)
{
    static const char *const words[] = {"S1",    "S2",    "S3",       "S1,S2",    "leader", "follower",
                                        "x=1",   "x",     "2",        "5",        "off",    "next",
                                        "200ms", "plain", "majority", "one-vote", "#"};
    const struct lab_command *command = lab_command_at(rng_below(rng, lab_command_count()));
    bool is_rare = command->kind == LAB_SETUP && rng_chance(rng, 2, 3);
    buf_clear(line);
    if (command->kind == LAB_SCREEN || is_rare || strcmp(command->name, "find") == 0 ||
        strcmp(command->name, "until") == 0) {
        buf_append_string(line, "run 400ms");
        return;
    }
    buf_append_string(line, command->name);
    if (strcmp(command->arguments, "MEMBER") == 0) {
        buf_printf(line, " %s", lab_name((int)rng_below(rng, 4)));
        return;
    }
    for (uint64_t i = rng_below(rng, 3); i > 0; i--)
        buf_printf(line, " %s", words[rng_below(rng, COUNT(words))]);
}

static uint64_t runs = 4;

static size_t count_in(const char *text, const char *words)
{
    size_t count = 0;
    for (const char *at = strstr(text, words); at != NULL; at = strstr(at + 1, words)) count++;
    return count;
}

/* `lesson` may be NULL. */
static void write_story(struct session *session, const char *lesson, struct buf *story)
{
    char path[] = "/tmp/test-lab-XXXXXX";
    struct controller *controller = controller_new(session, glyphs_get(false));
    write_file(path, lesson != NULL ? lesson : "");
    if (lesson != NULL) must(controller_open_lesson(controller, path));
    must(lab_export(session, controller, &(const struct export_files){.paths[EXPORT_TRANSCRIPT] = path}));
    buf_clear(story);
    must(plain_text_read(path, story));
    unlink(path);
    *strstr(buf_string(story), " event ") = 0; /* the last picture begins here */
    controller_free(controller);
}

static void the_story_has_every_action_and_every_answer(void **state)
{
    (void)state;
    struct buf text = {0};
    for (uint64_t seed = 1; seed <= runs / 2; seed++) {
        struct rng rng;
        rng_init(&rng, seed);
        struct session *session = BEGIN("timeout S1", "until settled");
        size_t requests = LAB_NOTES_MAX + rng_below(&rng, 40);
        for (size_t i = 0; i < requests; i++) {
            buf_clear(&text);
            buf_printf(&text, "%s S%d", rng_chance(&rng, 1, 4) ? "get x" : "put",
                       rng_chance(&rng, 1, 4) ? 2 : 1);
            must(session_do(session, buf_string(&text)));
        }
        must(session_read(session, "until sending S1 S3\ndelay S1>S3 1ms\nrun 300ms"));
        write_story(session, NULL, &text);
        assert_int_equal(count_in(buf_string(&text), "action: "), session_journal(session)->count);
        assert_int_equal(count_in(buf_string(&text), "client of "), requests);
        assert_non_null(strstr(buf_string(&text), " S1 > S3)"));
        session_free(session);
    }
    struct session *session = BEGIN("seed 1");
    write_story(session,
                "title: T\ndo: crash S1\npage:\ntext: a\npage:\ndo: members 5\ndo: pre-vote off\ntext: b\n",
                &text);
    assert_non_null(strstr(buf_string(&text), "the cluster starts again\n    0.000  action: pre-vote off\n"
                                              "    0.000  pre-vote off, for all members"));
    session_free(session);
    buf_deinit(&text);
}

static void a_long_value_is_whole_or_visibly_shortened(void **state)
{
    (void)state;
    struct session *session = BEGIN("members 1", "until settled");
    const struct lab_frame *frame = session_frame(session);
    struct buf pair = {0}, line = {0};
    buf_append_string(&pair, "x=");
    for (int i = 0; i < 12; i++) {
        buf_append_string(&pair, i % 3 == 0 ? "a一" : "二三四五");
        const char *put = buf_string(&pair);
        buf_clear(&line);
        buf_printf(&line, "put %s\nuntil not waits\nuntil told %s and committed %s and applied S1 %s", put,
                   put, put, put);
        must(session_read(session, buf_string(&line)));
        const struct lab_member *member = &frame->member[0];
        const char *shown[] = {member->entries[member->last - frame->first_entry].text, member->keys[0].value,
                               frame->calls[0].asked};
        for (size_t k = 0; k < COUNT(shown); k++)
            assert_true(text_is_utf8(bytes_from_string(shown[k])) &&
                        (strstr(shown[k], put + 2) != NULL || strstr(shown[k], "...") != NULL));
        assert_non_null(strstr(frame->notes[0].text, put));
    }
    must(session_read(session, "put /services/payment/instances/number-1=up\nuntil not waits"));
    assert_true(holds(session, "applied S1 /services/payment/instances/number-1=up"));
    assert_false(holds(session, "applied S1 /services/payment/instances/number-1=down"));
    buf_deinit(&pair);
    buf_deinit(&line);
    session_free(session);
}

#define LONG "/services/payment/instances/of-the-eastern-region/of-this-year/number-"

static void conditions_tell_long_entries_apart(void **state)
{
    static const char *const conditions[] = {"logged", "committed", "applied S1", "told"};
    static const struct {
        const char *pair;
        bool was_put;
    } pairs[] = {{LONG "1=up", true},  {LONG "1=", true},    {"x=" LONG "1", true}, {"x=", true},
                 {LONG "1=on", false}, {LONG "2=up", false}, {LONG "2=", false},    {"x=" LONG "2", false}};
    (void)state;
    struct session *session =
        BEGIN("members 1", "until settled", "put " LONG "1=up", "put x=" LONG "1", "until not waits");
    for (size_t i = 0; i < COUNT(conditions); i++)
        for (size_t k = 0; k < COUNT(pairs); k++) {
            char condition[JOURNAL_LINE_MAX];
            snprintf(condition, sizeof(condition), "%s %s", conditions[i], pairs[k].pair);
            if (holds(session, condition) != pairs[k].was_put) fail_msg("%s", condition);
        }
    for (int i = 0; i < LAB_ENTRIES_MAX; i++) must(session_do(session, "put y=1"));
    must(session_do(session, "until not waits"));
    assert_true(holds(session, "not logged x= and committed x=" LONG "1 and not committed x=" LONG "2"));
    must(session_read(session, "members 1\nformat 3\nuntil settled\nput x=" LONG "1\nuntil not waits"));
    assert_true(holds(session, "committed x=" LONG "2"));
    session_free(session);
}

static void whatever_is_typed_is_saved_and_replayed_to_the_same_state(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= runs; seed++) {
        char path[] = "/tmp/test-lab-XXXXXX";
        struct rng rng;
        struct buf line = {0};
        struct error *warning;
        struct session *first = BEGIN("timers off"), *second = BEGIN("seed 1");
        struct controller *controller = controller_new(first, glyphs_get(false));
        rng_init(&rng, seed);
        buf_printf(&line, "members %d\nseed %d\nrule %s off\ntimeout S1\nrun 400ms",
                   (int)(seed % LAB_MEMBERS_MAX + 1), (int)seed, lab_rule_name(seed % LAB_COMMON_RULES));
        must(session_read(first, buf_string(&line)));
        for (int i = 0; i < 60; i++) {
            write_random_line(&rng, &line);
            error_free(controller_do(controller, buf_string(&line)));
        }
        write_file(path, "");
        buf_clear(&line);
        buf_printf(&line, "save \"%s\"", path);
        must(controller_do(controller, buf_string(&line)));
        buf_clear(&line);
        must(plain_text_read(path, &line));
        unlink(path);
        must(session_read_with_warning(second, buf_string(&line), &warning));
        const struct lab_frame *one = session_frame(first), *other = session_frame(second);
        if (warning != NULL || one->trace != other->trace || one->event != other->event ||
            one->rules_off != other->rules_off || memcmp(one->cut, other->cut, sizeof(one->cut)) != 0)
            fail_msg("seed %d: %s\n%s", (int)seed, warning != NULL ? warning->text : "", buf_string(&line));
        assert_memory_equal(one->member, other->member, sizeof(one->member));
        buf_deinit(&line);
        controller_free(controller);
        session_free(first);
        session_free(second);
    }
}

/* ---- lessons ---- */

static void a_lesson_may_be_laid_out_in_other_ways(void **state)
{
    (void)state;
    struct lesson *lesson = NULL;
    must(lesson_parse(
        "    Title : T\n    do: members 5 # five\n    page: 1\n      text：one\n# a\n      # b\n\n"
        "        #2 # c\n      ask: Why?\n",
        &lesson));
    assert_null(lesson->warning);
    assert_string_equal(lesson->start.lines[0], "members 5");
    assert_string_equal(lesson->pages[0].text.text[LAB_ENGLISH], "one\n#2 # c");
    assert_string_equal(lesson->pages[0].ask.text[LAB_ENGLISH], "Why?");
    lesson_free(lesson);
}

static void paragraphs_and_lists_keep_their_lines(void **state)
{
    static const char *const texts[][2] = {
        {"One\r\n  two.\r\n \r\n  Three", "One two.\nThree"},
        {"Either: \n  - this,\n    or\n  - that\n\n  So it is term\n  2. Why?",
         "Either: \n- this, or\n- that\nSo it is term 2. Why?"},
        {"\n\n  1. Vote\n  2) Count", "1. Vote\n2) Count"},
        {"- a\n  - b", "- a\n- b"},
        {"步骤：\n  1、投票\n  2、计票", "步骤：\n1、投票\n2、计票"},
        {"It takes n\n  # a comment\n  - 1 votes.\n  1.5 s pass.", "It takes n - 1 votes. 1.5 s pass."},
    };
    (void)state;
    for (size_t i = 0; i < COUNT(texts); i++) {
        struct lesson *lesson = NULL;
        char text[256];
        snprintf(text, sizeof(text), "title: A\n\n  B\npage:\nmust: leader\n\n  and same\ntext: %s\n",
                 texts[i][0]);
        must(lesson_parse(text, &lesson));
        assert_string_equal(lesson->title.text[LAB_ENGLISH], "A B");
        assert_string_equal(lesson->pages[0].must.lines[0], "leader and same");
        assert_string_equal(lesson->pages[0].text.text[LAB_ENGLISH], texts[i][1]);
        lesson_free(lesson);
    }
}

static void a_mistake_in_a_lesson_is_named_with_its_line(void **state)
{
    static const char *const lessons[][2] = {
        {"do: crash S1 S2\npage:\ntext: x", "unexpected \"S2\""},
        {"do: rule majority off\ndo: members 5\npage:\ntext: x",
         "line 3: \"members 5\" resets the cluster, which undoes line 2"},
        {"page: Welcome\ntext: x", "line 2: \"Welcome\" is not shown"},
        {"page:\ntext: x\npage:", "line 4: page 2: the page is empty"},
        {"page:\ntext: One\nand two. So: three", "line 4: \"and two. So\" is no"},
        {"page:\ntext: x\ndo: cut S1 S1", "line 4: page 1: \"cut S1 S1\": there is no link"},
        {"page:\ntask: x\ncheck: down\nshow: crash S1\ndone: {leader} is gone",
         "line 6: page 1: done is not shown"},
        {"page:\nask: x\nchoice: a\nchoice: b\nchoice: c\nchoice.zh: 一\nchoice.zh: 二\nright: 1",
         "different numbers"},
        {"homework: yes\npage:\ntext: x\nlimit: actions < 2\npage:\ntask: x\ncheck: down",
         "line 3: page 1: only the limits"},
        {"page:\ntext: The\n  # of votes\n  counts.", "line 4: it begins with #"},
        {"page:\nask: x\nchoice: a, b\nright: 1", "only one choice"},
        {"page:\ntext: x\ndo: heal", "line 4: page 1: \"heal\": there is nothing to heal"},
        {"do: until settled\npage:\ndo: put x=1\nplay: same",
         "line 5: page 1: the condition is already true"},
        {"do: until settled\npage:\ndo: put x=1\ndo: until same",
         "line 5: page 1: \"until same\": this is already true"},
        {"do: run 200ms\ndo: pre-vote off\npage:\ntext: x", "\"pre-vote off\" has no effect"},
        {"page:\ntext:", "line 3: nothing follows"},
        {"page:\ntext: { leader }", "line 3: { leader } would be shown"},
        {"page:\ntxet: x", "line 3: there is no key \"txet\""},
        {"page:\nhints: x", "did you mean \"hint\""},
        {"page:\nhomework: yes", "line 3: \"homework\" belongs before"},
        {"page:\nplay: leader\ndo: put x=1", "line 4: do runs before play"},
        {"page:\ntext: x\nmust: term three", "line 4: \"three\" does not fit"},
        {"page:\ntext: x\nmust: not down S5", "line 4: page 1: \"S5\" is not a member"},
        {"page:\ntask: x\ncheck: down\nlost: down S4\nshow: crash S1",
         "line 5: page 1: \"S4\" is not a member"},
        {"page:\ntext: x\npage:\ndo: restart S1", "line 5: page 2: \"restart S1\": S1 is already up"},
        {"page:\nask: x\ntask: x\ncheck: up S1\nshow: heal", "line 5: page 1: the task is done before"},
        {"page:\ntask: x\ncheck: down\nlimit: actions = 0\nshow: crash S1",
         "line 5: page 1: the lesson's own steps exceed the limit"},
    };
    (void)state;
    struct session *session = BEGIN("seed 1");
    for (size_t i = 0; i < COUNT(lessons); i++) {
        char path[] = "/tmp/test-lab-XXXXXX", text[256];
        snprintf(text, sizeof(text), "title: T\n%s\n", lessons[i][0]);
        write_file(path, text);
        must(session_do(session, "members 3"));
        struct error *error = lesson_check(session, path, NULL);
        unlink(path);
        assert_true(error == NULL || strstr(error->text, path) != NULL);
        must_say(error, text, lessons[i][1]);
    }
    session_free(session);
}

static bool shows(struct controller *controller, const char *text)
{
    struct canvas canvas = {.cells = NULL};
    struct buf screen = {0};
    controller_draw(controller, &canvas, 80, 24);
    for (int y = 0; y < 24; y++) canvas_row_text(&canvas, y, &screen);
    bool has_text = strstr(buf_string(&screen), text) != NULL;
    buf_deinit(&screen);
    canvas_deinit(&canvas);
    return has_text;
}

static void the_screen_says_why_time_stands_still(void **state)
{
    (void)state;
    struct session *session = BEGIN("run 50ms");
    struct controller *controller = controller_new(session, glyphs_get(false));
    must(controller_do(controller, "run 1ms"));
    assert_true(shows(controller, "no time passes"));
    must(controller_do(controller, "until not down"));
    assert_true(shows(controller, "this is already true"));
    must(controller_do(controller, "to 0"));
    must(controller_do(controller, "slow 1s S1"));
    must(controller_do(controller, "back"));
    assert_true(shows(controller, "the start of the run") && shows(controller, "slow links"));
    controller_free(controller);
    session_free(session);
}

static void a_setting_at_the_beginning_undoes_no_action_in_silence(void **state)
{
    static const char *const files[] = {"reset\ntimeout S2\npre-vote off\n",
                                        "reset\nfreeze S2\ncheck-quorum\n",
                                        "reset\nput x=1 S2\ncheck-quorum off\n"};
    (void)state;
    struct session *session = BEGIN("seed 1");
    struct error *warning;
    for (size_t i = 0; i < COUNT(files); i++) {
        must(session_read_with_warning(session, files[i], &warning));
        must_say(warning, files[i], "undoes what was done to S2");
    }
    must(session_read_with_warning(session, "reset\ncut S1\ncrash S2\npre-vote off\n", &warning));
    assert_null(warning);
    must(session_read_with_warning(session, "members 1\npre-vote off\n", &warning));
    assert_null(warning);
    session_free(session);
}

static void a_request_is_not_called_a_timeout(void **state)
{
    (void)state;
    struct session *session = BEGIN("timeout S1", "until settled", "put S1", "crash S1", "restart S1");
    struct error *warning;
    must(session_read_with_warning(session, "until not waits\n", &warning));
    assert_null(warning);
    session_free(session);
}

static void a_link_that_is_faster_than_usual_is_not_called_slow(void **state)
{
    (void)state;
    struct session *session = BEGIN("slow 10ms S1");
    struct controller *controller = controller_new(session, glyphs_get(false));
    assert_false(shows(controller, "slow links"));
    must(controller_do(controller, "heal"));
    controller_free(controller);
    session_free(session);
}

static void a_question_needs_no_answer_line(void **state)
{
    (void)state;
    char path[] = "/tmp/test-lab-XXXXXX";
    write_file(path, "title: T\npage:\nask: Why?\npage:\nask: Who?\nchoice: all\nchoice: nobody\nright: 2\n"
                     "page:\nask: How?\ntask: Try it.\ncheck: down\nshow: crash S1\n");
    struct session *session = BEGIN("seed 1");
    must(lesson_check(session, path, NULL));
    must(session_do(session, "reset"));
    struct controller *controller = controller_new(session, glyphs_get(false));
    must(controller_open_lesson(controller, path));
    unlink(path);
    assert_true(shows(controller, "Enter continue"));
    must(controller_do(controller, "go"));
    assert_true(shows(controller, "Who?") && shows(controller, "Enter answer"));
    controller_handle(controller, &(const struct input){.key = '1'});
    assert_true(shows(controller, "✓ nobody"));
    must(controller_do(controller, "go"));
    must(controller_do(controller, "go"));
    assert_true(shows(controller, "Try it."));
    controller_free(controller);
    session_free(session);
}

static void a_solution_that_is_not_saved_is_never_lost_at_the_first_try(void **state)
{
    static const char *const leaving[] = {"again", "quit", "members 3", "reset", "again"};
    (void)state;
    char path[] = "/tmp/test-lab-XXXXXX";
    write_file(path, "title: T\nhomework: yes\npage:\ntask: x\ncheck: down\n");
    struct session *session = BEGIN("seed 1");
    struct controller *controller = controller_new(session, glyphs_get(false));
    must(controller_open_lesson(controller, path));
    unlink(path);
    must(controller_do(controller, "run 100ms"));
    must(controller_do(controller, "crash S1"));
    must(controller_do(controller, "go"));
    must_say(controller_do(controller, "again"), "at the end", "is not saved");
    must(controller_do(controller, "to 0"));
    for (size_t i = 0; i < COUNT(leaving); i++)
        must_say(controller_do(controller, leaving[i]), leaving[i], "is not saved");
    must(controller_do(controller, "again"));
    controller_handle(controller, &(const struct input){.key = INPUT_CONTROL('C')});
    assert_true(controller_has_quit(controller));
    controller_free(controller);
    session_free(session);
}

static void a_run_that_is_not_saved_survives_the_first_command_that_starts_again(void **state)
{
    (void)state;
    struct session *session = BEGIN("seed 1");
    struct controller *controller = controller_new(session, glyphs_get(false));
    must(controller_do(controller, "rule majority off"));
    must(controller_do(controller, "members 5"));
    must(controller_do(controller, "crash S1"));
    must_say(controller_do(controller, "timers off"), "the first time", "is not saved");
    assert_true(holds(session, "down S1"));
    must(controller_do(controller, "timers off"));
    assert_false(holds(session, "down S1"));
    must(controller_do(controller, "extensions off"));
    controller_free(controller);
    session_free(session);
}

static void a_run_that_is_not_saved_survives_whatever_would_drop_it(void **state)
{
    static const char lesson[] = "lesson " LESSONS "02-split-vote.lesson";
    static const char *const leaving[] = {"quit", "reset", lesson, "again", "page 2"};
    (void)state;
    struct session *session = BEGIN("seed 1");
    struct controller *controller = controller_new(session, glyphs_get(false));
    must(controller_do(controller, "cut S2"));
    must_say(controller_do(controller, lesson), "a free run", "is not saved");
    must(controller_do(controller, "go")); /* it lists the lessons */
    controller_handle(controller, &(const struct input){.key = INPUT_ESCAPE});
    must(controller_do(controller, lesson));
    must(controller_do(controller, "cut S3"));
    for (size_t i = 0; i < COUNT(leaving); i++)
        must_say(controller_do(controller, leaving[i]), leaving[i], "is not saved");
    assert_true(holds(session, "alone S3"));
    must_say(controller_do(controller, "page 5"), "page 5", "pages 1 to 4");
    must(controller_do(controller, "page 4"));
    assert_true(shows(controller, "A new cluster") && holds(session, "leader S1 and not cut"));
    controller_handle(controller, &(const struct input){.key = INPUT_PAGE_UP});
    assert_true(shows(controller, "After a failed election"));
    controller_free(controller);
    session_free(session);
}

/* Returns the text of the file. */
static void save(struct controller *controller, struct buf *text)
{
    char path[] = "/tmp/test-lab-XXXXXX", line[64];
    write_file(path, "");
    snprintf(line, sizeof(line), "save %s", path);
    must(controller_do(controller, line));
    must(controller_do(controller, line)); /* it is the same run */
    buf_clear(text);
    must(plain_text_read(path, text));
    unlink(path);
}

static void a_run_that_is_saved_in_its_past_is_not_saved_whole(void **state)
{
    (void)state;
    struct buf text = {0};
    struct session *session = BEGIN("run 1s");
    struct controller *controller = controller_new(session, glyphs_get(false));
    must(controller_do(controller, "crash S2"));
    must(controller_do(controller, "to 3"));
    save(controller, &text);
    assert_true(shows(controller, "press End and save again"));
    must_say(controller_do(controller, "quit"), "quit", "is not saved");
    buf_deinit(&text);
    controller_free(controller);
    session_free(session);
}

static void a_lecture_goes_on_wherever_it_was_saved(void **state)
{
    static const char name[] = LESSONS "02-split-vote.lesson";
    (void)state;
    struct buf file = {0}, before = {0}, after = {0};
    struct session *session = BEGIN("seed 1"), *later = BEGIN("seed 1");
    struct controller *controller = controller_new(session, glyphs_get(false));
    must(controller_open_lesson(controller, name));
    for (enum controller_lesson now; (now = controller_lesson(controller)) != CONTROLLER_LESSON_OVER;) {
        struct bookmark bookmark;
        struct controller *resumed = controller_new(later, glyphs_get(false));
        save(controller, &file);
        assert_non_null(bookmark_read(buf_string(&file), &bookmark));
        must(session_read(later, buf_string(&file)));
        must(controller_resume(resumed, name, &bookmark));
        controller_page_text(controller, &before);
        controller_page_text(resumed, &after);
        assert_string_equal(buf_string(&before), buf_string(&after));
        assert_true(session_frame(later)->trace == session_frame(session)->trace);
        controller_free(resumed);
        must(controller_do(controller, now == CONTROLLER_WAITS_FOR_TASK ? "show" : "go"));
    }
    buf_deinit(&file);
    buf_deinit(&before);
    buf_deinit(&after);
    controller_free(controller);
    session_free(session);
    session_free(later);
}

static void assert_graded(const char *run, const char *homework, const char *text)
{
    char path[] = "/tmp/test-lab-XXXXXX", *table = NULL, *names[] = {path};
    size_t size;
    struct arena *arena = arena_new();
    FILE *out = open_memstream(&table, &size);
    write_file(path, run);
    const struct words paths = words_from(arena, 1, names);
    must(grade_runs(&paths, homework, out));
    fclose(out);
    unlink(path);
    if (strstr(table, text) == NULL) fail_msg("%s lacks \"%s\"", table, text);
    free(table);
    arena_free(arena);
}

static void a_run_of_an_earlier_format_keeps_its_grade(void **state)
{
    static const char *const goals[] = {"told x=3 and not waits", "told x=3 and not alone follower",
                                        "told x=3 and not cut leader follower"};
    (void)state;
    struct buf text = {0};
    for (size_t i = 0; i < COUNT(goals); i++) {
        char exam[] = "/tmp/test-lab-XXXXXX";
        buf_clear(&text);
        buf_printf(&text, "title: T\nhomework: yes\npage:\ntask: x\ncheck: %s\n", goals[i]);
        write_file(exam, buf_string(&text));
        for (int format = 2; format <= RUN_FORMAT; format++) {
            struct session *session = BEGIN("reset");
            buf_clear(&text);
            buf_printf(&text,
                       "format %d\ntask exam\nbegin\ntimeout S1\nuntil leader and settled\ncut S3\n"
                       "put y=1 S3\nput x=1 S1\nput x=2 S1\nput x=3 S1\nrun 500ms\n",
                       format);
            must(session_read(session, buf_string(&text)));
            buf_clear(&text);
            history_write(session_history(session), session_frame(session)->event, &text);
            session_free(session);
            assert_graded(buf_string(&text), exam,
                          format <= 3 ? "1 of 1 passed" : "the goal was not reached");
        }
        unlink(exam);
    }
    buf_deinit(&text);
}

static void a_run_counts_whether_or_not_its_homework_has_exact_delays(void **state)
{
    (void)state;
    for (int format = 5; format <= 6; format++) {
        char exam[] = "/tmp/test-lab-XXXXXX";
        write_file(
            exam,
            lab_printf("format: %d\ntitle: T\nhomework: yes\ndo: slow 15ms S1\npage:\ntask: x\ncheck: down\n",
                       format)
                .text);
        assert_graded("format 8\ntask exam\nslow 15ms S1\nbegin\ncrash S1\n", exam, "1 of 1 passed");
        assert_graded("format 9\ntask exam\nslow 15ms S1\nbegin\ncrash S1\n", exam, "1 of 1 passed");
        assert_graded("format 9\ntask exam\nslow 16ms S1\nbegin\ncrash S1\n", exam, "0 of 1 passed");
        unlink(exam);
    }
}

static void grading_agrees_with_the_screen(void **state)
{
    (void)state;
    char exam[] = "/tmp/test-lab-XXXXXX", changed[] = "/tmp/test-lab-XXXXXX";
    write_file(exam, "title: T\nhomework: yes\npage:\ntask: x\ncheck: leader\nlost: down\n");
    write_file(changed, "title: T\nhomework: yes\npage:\ntask: x\ncheck: leader\n");
    struct buf run = {0}, signed_run = {0};
    struct session *session = BEGIN("seed 1");
    struct controller *controller = controller_new(session, glyphs_get(false));
    must(controller_open_lesson(controller, exam));
    must(controller_do(controller, "crash S1"));
    must(controller_do(controller, "until leader"));
    assert_int_equal(controller_lesson(controller), CONTROLLER_OFF_TRACK);
    save(controller, &run);
    assert_graded(buf_string(&run), exam, "the task became unsolvable, because a member is down");
    assert_graded(buf_string(&run), changed, "with different rules");
    buf_printf(&signed_run, "Name: 李明\n\n%s\nRegards\nto Dr. Li\n", buf_string(&run));
    assert_graded(buf_string(&signed_run), changed, "1 of 1 passed");
    static const char *const notices[] = {"members Li and Wang", "reset my grade", "task 4 was hard",
                                          "seed money"};
    for (size_t i = 0; i < COUNT(notices); i++) {
        buf_clear(&signed_run);
        buf_printf(&signed_run, "%s\n%s%s\n", notices[i], buf_string(&run), notices[i]);
        assert_graded(buf_string(&signed_run), changed, "1 of 1 passed");
    }
    buf_clear(&signed_run);
    const char *saved = buf_string(&run);
    buf_printf(&signed_run, "%.*sRegards\n", (int)strcspn(saved, "#"),
               saved); /* as earlier releases saved it */
    assert_graded(buf_string(&signed_run), changed, "1 of 1 passed");
    unlink(exam);
    unlink(changed);
    buf_deinit(&run);
    buf_deinit(&signed_run);
    controller_free(controller);
    session_free(session);
}

/* The pupil solves it, plays on, and then tries other things in the past and on other branches. */
static void whatever_a_pupil_does_is_graded_as_the_screen_says(void **state)
{
    static const char *const tasks[] = {"check: candidate\nlimit: actions <= 1",
                                        "check: candidate\nlost: down",
                                        "check: leading\nlimit: seconds <= 0 and actions <= 2"};
    static const char *const start[] = {"run 150ms", "timeout S1", "run 300ms", "run 300ms"};
    static const char *const lines[] = {"timeout S2", "crash S3", "run 150ms", "next",
                                        "back 3",     "previous", "branch",    "to 3"};
    (void)state;
    for (uint64_t seed = 1; seed <= runs; seed++) {
        char exam[] = "/tmp/test-lab-XXXXXX";
        struct buf text = {0};
        struct rng rng;
        rng_init(&rng, seed);
        buf_printf(&text,
                   "title: T\nhomework: yes\ndo: log plain\ndo: timers off\ndo: extensions off\npage:\ntask: "
                   "x\n%s\n",
                   tasks[seed % COUNT(tasks)]);
        write_file(exam, buf_string(&text));
        struct session *session = BEGIN("seed 1");
        struct controller *controller = controller_new(session, glyphs_get(false));
        must(controller_open_lesson(controller, exam));
        for (size_t i = 0; i < COUNT(start); i++) must(controller_do(controller, start[i]));
        for (int i = 0; i < 8; i++) {
            error_free(controller_do(controller, lines[rng_below(&rng, COUNT(lines))]));
            if (i % 4 != 3) continue;
            save(controller, &text);
            bool is_done = controller_lesson(controller) == CONTROLLER_WAITS_FOR_ENTER;
            assert_graded(buf_string(&text), exam, is_done ? "1 of 1 passed" : "0 of 1 passed");
        }
        unlink(exam);
        buf_deinit(&text);
        controller_free(controller);
        session_free(session);
    }
}

/* Both actions break the limit, and the second one undoes the goal, too. */
static void homework_is_solved_again_although_an_action_follows_at_the_same_event(void **state)
{
    static const char *const actions[] = {"crash S3", "crash S1"}, *const ways[] = {"next", "run 1s", "play"};
    (void)state;
    char exam[] = "/tmp/test-lab-XXXXXX";
    write_file(exam, "title: T\nhomework: yes\ndo: timers off\ndo: extensions off\npage:\ntask: x\n"
                     "check: candidate\nlimit: actions <= 1\n");
    for (size_t i = 0; i < COUNT(actions) * COUNT(ways); i++) {
        const char *const steps[] = {"run 150ms", "timeout S1", "until candidate",
                                     actions[i % COUNT(actions)], "back 1"};
        struct session *session = BEGIN("seed 1");
        struct controller *controller = controller_new(session, glyphs_get(false));
        must(controller_open_lesson(controller, exam));
        for (size_t k = 0; k < COUNT(steps); k++) must(controller_do(controller, steps[k]));
        assert_int_equal(controller_lesson(controller), CONTROLLER_WAITS_FOR_TASK);
        must(controller_do(controller, ways[i / COUNT(actions)]));
        controller_advance(controller, 10 * SECOND);
        assert_int_equal(controller_lesson(controller), CONTROLLER_WAITS_FOR_ENTER);
        controller_free(controller);
        session_free(session);
    }
    unlink(exam);
}

static void homework_stays_solved_on_every_branch_that_has_its_solution(void **state)
{
    static const char *const steps[] = {"run 150ms", "timeout S1", "until candidate",
                                        "run 300ms", "back 3",     "crash S3"};
    (void)state;
    char exam[] = "/tmp/test-lab-XXXXXX";
    write_file(
        exam,
        "title: T\nhomework: yes\ndo: timers off\npage:\ntask: x\ncheck: candidate\nlimit: actions <= 1\n");
    struct session *session = BEGIN("seed 1");
    struct controller *controller = controller_new(session, glyphs_get(false));
    must(controller_open_lesson(controller, exam));
    unlink(exam);
    for (size_t i = 0; i < COUNT(steps); i++) must(controller_do(controller, steps[i]));
    assert_int_equal(controller_lesson(controller), CONTROLLER_WAITS_FOR_ENTER);
    must(controller_do(controller, "to 3"));
    must(controller_do(controller, "crash S2"));
    assert_int_not_equal(controller_lesson(controller), CONTROLLER_WAITS_FOR_ENTER);
    must(controller_do(controller, "branch 1"));
    assert_int_equal(controller_lesson(controller), CONTROLLER_WAITS_FOR_ENTER);
    controller_free(controller);
    session_free(session);
}

static void homework_is_solved_where_a_jump_in_time_has_passed_its_goal(void **state)
{
    static const struct {
        const char *task;
        bool is_solved;
    } cases[] = {{"check: leader\nlimit: seconds <= 3", true},
                 {"check: candidate", true},
                 {"check: leader\nlimit: seconds <= 0", false}};
    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        char path[] = "/tmp/test-lab-XXXXXX", text[128];
        snprintf(text, sizeof(text), "title: T\nhomework: yes\npage:\ntask: x\n%s\n", cases[i].task);
        write_file(path, text);
        struct session *session = BEGIN("seed 1");
        struct controller *controller = controller_new(session, glyphs_get(false));
        must(controller_open_lesson(controller, path));
        unlink(path);
        must(controller_do(controller, "run 5s"));
        assert_int_equal(controller_lesson(controller),
                         cases[i].is_solved ? CONTROLLER_WAITS_FOR_ENTER : CONTROLLER_OFF_TRACK);
        assert_int_equal(holds(session, "seconds >= 4"), !cases[i].is_solved);
        controller_free(controller);
        session_free(session);
    }
}

static void a_solution_that_runs_past_a_brief_goal_ends_there(void **state)
{
    (void)state;
    char path[] = "/tmp/test-lab-XXXXXX";
    write_file(path, "title: T\ndo: members 3\npage:\ntask: Wait.\ncheck: candidate\nshow: run 5s\n"
                     "page:\ntext: {candidate} asks for votes.\n");
    struct session *session = BEGIN("seed 1");
    must(lesson_check(session, path, NULL));
    uint64_t shown = session_frame(session)->event;
    struct controller *controller = controller_new(session, glyphs_get(false));
    must(controller_open_lesson(controller, path));
    unlink(path);
    must(controller_do(controller, "page 2"));
    assert_true(holds(session, "candidate") && session_frame(session)->event == shown);
    controller_free(controller);
    session_free(session);
}

/* ---- options ---- */

static void the_pager_cuts_no_line_of_the_help(void **state)
{
    (void)state;
    const struct canvas canvas = {.glyphs = glyphs_get(false)};
    struct buf help = {0};
    for (unsigned i = LAB_LANGUAGES; i-- > 0;) {
        lab_set_language(i);
        lab_command_help(false, &help);
    }
    for (const char *at = buf_string(&help); *at != 0; at += strcspn(at, "\n") + 1)
        if (canvas_text_width(&canvas, bytes_of(at, strcspn(at, "\n"))) > 79) fail_msg("%.100s", at);
    buf_deinit(&help);
}

static void an_option_without_effect_is_refused(void **state)
{
    static const char *const lines[][2] = {
        {"--grade d --members 5", "--members cannot be used with --grade"},
        {"--grade d --export x", "--export cannot be used"},
        {"--attach --seed 2", "--seed cannot be used with --attach"},
        {"--attach d run", "the file run cannot be used"},
        {"--export x.html --theme light", "--theme cannot be used with --export x.html"},
        {"--check --lesson 1 run", "the file run cannot be used with --check"},
        {"--lesson 1 --lesson=2", "given twice"},
        {"--lesson 1 own.lesson", "one lesson"},
        {"--export=", "needs a value"},
        {"--export --check", "needs a value"},
        {"--export out/", "the name of a file"},
        {"--export /tmp", "the name of a file"},
    };
    (void)state;
    for (size_t i = 0; i < COUNT(lines); i++) {
        struct arena *arena = arena_new();
        struct lab_options options;
        char *words[8], *rest = arena_string(arena, bytes_from_string(lines[i][0]));
        int count = 0;
        while (rest != NULL) words[count++] = strsep(&rest, " ");
        must_say(lab_options_read(&options, arena, count, words), lines[i][0], lines[i][1]);
        arena_free(arena);
    }
}

/* The arguments are the number of random runs, and a pattern for the names of tests. */
int main(int count, char **arguments)
{
    if (setlocale(LC_CTYPE, "C.UTF-8") == NULL) return 77;
    setenv("LC_ALL", "C.UTF-8", 1);
    if (count > 1) runs = strtoull(arguments[1], NULL, 10);
    if (count > 2) cmocka_set_test_filter(arguments[2]);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_line_that_would_not_do_what_it_says_is_refused),
        cmocka_unit_test(the_advice_for_restart_with_a_role_works),
        cmocka_unit_test(a_key_may_be_named_like_a_member),
        cmocka_unit_test(conditions_tell_long_entries_apart),
        cmocka_unit_test(a_session_opens_but_names_the_line_that_it_has_not_obeyed),
        cmocka_unit_test(the_advice_to_wait_for_a_client_works),
        cmocka_unit_test(a_file_that_does_what_it_says_gets_no_warning),
        cmocka_unit_test(a_refusal_names_the_state_that_causes_it),
        cmocka_unit_test(a_condition_sees_every_follower_and_earlier_clients),
        cmocka_unit_test(the_story_has_every_action_and_every_answer),
        cmocka_unit_test(the_screen_says_why_time_stands_still),
        cmocka_unit_test(the_story_has_only_the_words_that_were_obeyed),
        cmocka_unit_test(a_long_value_is_whole_or_visibly_shortened),
        cmocka_unit_test(whatever_is_typed_is_saved_and_replayed_to_the_same_state),
        cmocka_unit_test(a_lesson_may_be_laid_out_in_other_ways),
        cmocka_unit_test(paragraphs_and_lists_keep_their_lines),
        cmocka_unit_test(a_mistake_in_a_lesson_is_named_with_its_line),
        cmocka_unit_test(a_setting_at_the_beginning_undoes_no_action_in_silence),
        cmocka_unit_test(a_request_is_not_called_a_timeout),
        cmocka_unit_test(a_link_that_is_faster_than_usual_is_not_called_slow),
        cmocka_unit_test(a_question_needs_no_answer_line),
        cmocka_unit_test(a_solution_that_is_not_saved_is_never_lost_at_the_first_try),
        cmocka_unit_test(a_run_that_is_not_saved_survives_the_first_command_that_starts_again),
        cmocka_unit_test(a_run_that_is_not_saved_survives_whatever_would_drop_it),
        cmocka_unit_test(a_run_that_is_saved_in_its_past_is_not_saved_whole),
        cmocka_unit_test(a_lecture_goes_on_wherever_it_was_saved),
        cmocka_unit_test(a_run_of_an_earlier_format_keeps_its_grade),
        cmocka_unit_test(a_run_counts_whether_or_not_its_homework_has_exact_delays),
        cmocka_unit_test(grading_agrees_with_the_screen),
        cmocka_unit_test(whatever_a_pupil_does_is_graded_as_the_screen_says),
        cmocka_unit_test(homework_is_solved_again_although_an_action_follows_at_the_same_event),
        cmocka_unit_test(homework_stays_solved_on_every_branch_that_has_its_solution),
        cmocka_unit_test(homework_is_solved_where_a_jump_in_time_has_passed_its_goal),
        cmocka_unit_test(a_solution_that_runs_past_a_brief_goal_ends_there),
        cmocka_unit_test(the_pager_cuts_no_line_of_the_help),
        cmocka_unit_test(an_option_without_effect_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
