/* The judge on facts alone. A generator draws each row of the catalogue and each pair of rows, in clusters of several
 * shapes, and the facts of real faults are replayed. */
#include "base/array.h"
#include "tests/unit/expect.h"
#include "tools/triage/judge/catalogue.h"
#include "tools/triage/judge/judge.h"
#include "tools/triage/judge/phrase.h"
#include "tools/triage/report/manual.h"

#include <glob.h>
#include <regex.h>
#include <stdio.h>
#include <stdlib.h>

enum { MEMBERS_MAX = 6, NOTES_MAX = 32 };

static struct judgement judgement;

/* A cluster before its facts are written down. m1 leads if it can. */
struct scene {
    size_t voters, size;
    uint64_t silent, unlisted, learners;
    bool is_original, lacks_leader, lacks_list;
    struct fact notes[NOTES_MAX];
    size_t note_count;
};

static bool lists(const enum fact_kind *kinds, size_t count, enum fact_kind kind)
{
    for (size_t i = 0; i < count; i++)
        if (kinds[i] == kind) return true;
    return false;
}

#define AMONG(kind, ...)                                                                                     \
    lists((const enum fact_kind[]){__VA_ARGS__},                                                             \
          sizeof((const enum fact_kind[]){__VA_ARGS__}) / sizeof(enum fact_kind), kind)

static void note(struct scene *scene, size_t subject, enum fact_kind kind)
{
    /* The signs take turns, so that all remedies are advised. Only errors carry one. */
    static enum sign turn;
    const bool is_error = AMONG(kind, F_LAST_WORDS, F_HOST_ERROR, F_HOST_DATA_BAD, F_LOGS_DAMAGE,
                                F_LOGS_ERROR, F_RESTART_LOOP, F_RESTARTED, F_HOST_RUN_BEFORE, F_HOST_END,
                                F_KNOWN_ERROR, F_TLS_FAILS, F_TLS_EXPIRED, F_SPELL_SIGN, F_HOST_HINDRANCE);
    do turn = (turn + 1) % SIGNS;
    while (sign_entry(turn)->remedy[0] == 0 || sign_entry(turn)->meaning[0] == 0);
    assert_true(scene->note_count < NOTES_MAX);
    scene->notes[scene->note_count++] = (struct fact){.kind = kind,
                                                      .subject = subject,
                                                      .value = 7,
                                                      .text = "words",
                                                      .sign = is_error ? turn : SIGN_NONE,
                                                      .others = facts_bit((subject + 1) % scene->voters)};
}

static void lose_majority(struct scene *scene, enum fact_kind lead, enum fact_kind how)
{
    scene->lacks_leader = true;
    for (size_t i = scene->voters / 2; i < scene->voters; i++) {
        scene->silent |= facts_bit(i);
        note(scene, i, lead);
        note(scene, i, how);
    }
}

/* What the verdict concludes cannot be stated, and has to be brought about. */
static void bring_about(struct scene *scene, const struct row *row)
{
    if (lists(row->needs, ROW_NEEDS_MAX, F_BEYOND_REACH))
        lose_majority(scene, F_SILENT, F_UNREACHABLE);
    else if (lists(row->needs, ROW_NEEDS_MAX, F_NEVER_STARTED))
        lose_majority(scene, F_UNSTARTED, F_PEER_URL);
    else if (row->needs[0] == F_QUORUM_LOST)
        lose_majority(scene, F_DOWN, F_REFUSES);
    scene->lacks_leader |= row->needs[0] == F_NO_LEADER || lists(row->needs, ROW_NEEDS_MAX, F_NO_QUORUM);
    if (row->needs[0] == F_EVEN_VOTERS && scene->voters % 2 == 1 && scene->size == scene->voters)
        scene->size = ++scene->voters;
}

/* States the facts that the row needs, and what the gatherers always state with them. */
static void draw(struct scene *scene, const struct row *row, size_t subject)
{
    const enum fact_kind lead = row->needs[0];
    const enum layer layer = fact_type(lead)->layer;
    if (AMONG(lead, F_STRAY, F_FOREIGN, F_OUTCAST, F_LEARNER_READY) && scene->size < MEMBERS_MAX) {
        subject = scene->size++;
        *(lead == F_LEARNER_READY ? &scene->learners : &scene->unlisted) |= facts_bit(subject);
    }
    if (layer == LAYER_DOWN || layer == LAYER_SILENCE || layer == LAYER_HOST ||
        AMONG(lead, F_NOT_FOR_US, F_LAST_WORDS, F_ENDED_AT_LIMIT, F_ENDED_ON_DISK, F_USURPED, F_FOREIGN,
              F_TLS_FAILS, F_TLS_EXPIRED))
        scene->silent |= facts_bit(subject);
    if (layer == LAYER_HOST || AMONG(lead, F_LAST_WORDS, F_ENDED_AT_LIMIT, F_ENDED_ON_DISK))
        note(scene, subject, F_DOWN);
    if (layer == LAYER_HOST) note(scene, subject, F_HOST_NAME);
    if (lists(row->needs, ROW_NEEDS_MAX, F_REPLACE_AT)) note(scene, subject, F_HOST_REPLACE);
    if (lists(row->needs, ROW_NEEDS_MAX, F_ALARM_UNSEEN)) note(scene, subject, F_UNMEASURED);
    if (lead == F_NOT_FOR_US) note(scene, subject, F_RUNS);
    if (AMONG(lead, F_QUOTA_FULL, F_ALARM_LEFT, F_CORRUPT)) note(scene, subject, F_ALARMED);
    if (AMONG(lead, F_NO_ANSWER, F_LOGIN_BLOCKED) || lists(row->unless, ROW_UNLESS_MAX, F_WITNESSED)) {
        scene->silent = UINT64_MAX;
        scene->lacks_list = true;
    }
    bring_about(scene, row);
    if ((fact_type(lead)->traits & OF_CLUSTER) != 0) subject = FACTS_CLUSTER;
    for (size_t i = 0; i < ROW_NEEDS_MAX && row->needs[i] != F_NONE; i++)
        if (strcmp(fact_type(row->needs[i])->source, "judge") != 0) {
            note(scene, subject, row->needs[i]);
            if (i > 0) scene->notes[scene->note_count - 1].others = 0; /* only a lead is sure to have these */
        }
}

static void state(struct facts *facts, size_t subject, enum fact_kind kind, bool holds, const char *text)
{
    if (holds) facts_add(facts, (struct fact){.kind = kind, .subject = subject, .text = text});
}

static struct facts *facts_of(const struct scene *scene, struct arena *arena)
{
    static const char *const names[] = {"m1", "m2", "m3", "m4", "m5", "m6"};
    struct facts *facts = facts_new(arena);
    uint64_t answering = (facts_bit(scene->voters) - 1) & ~scene->silent;
    bool has_leader = !scene->lacks_leader && (size_t)__builtin_popcountll(answering) > scene->voters / 2;
    for (size_t i = 0; i < scene->size; i++) {
        bool answers = (scene->silent & facts_bit(i)) == 0;
        for (enum fact_kind kind = F_NAME; kind <= F_ENDPOINT; kind++) state(facts, i, kind, true, names[i]);
        state(facts, i, F_GIVEN, true, NULL);
        state(facts, i, F_LISTED, !scene->lacks_list && (scene->unlisted & facts_bit(i)) == 0, NULL);
        state(facts, i, F_VOTER, i < scene->voters, NULL);
        state(facts, i, F_LEARNER, (scene->learners & facts_bit(i)) != 0, NULL);
        state(facts, i, F_LEADER, has_leader && facts_bit(i) == (answering & -answering), NULL);
        state(facts, i, F_ORIGINAL, scene->is_original, NULL);
        state(facts, i, F_ANSWERS, answers, NULL);
        state(facts, i, F_WRITES_COMMIT, answers && has_leader && scene->is_original, NULL);
        state(facts, i, F_KNOWS_NO_LEADER, answers && !has_leader, NULL);
    }
    state(facts, FACTS_CLUSTER, F_MEMBERS_KNOWN, !scene->lacks_list, NULL);
    state(facts, FACTS_CLUSTER, F_WITNESSED, answering != 0, NULL);
    state(facts, FACTS_CLUSTER, F_HAS_LEADER, has_leader, NULL);
    state(facts, FACTS_CLUSTER, F_REVISION, true, "1000");
    for (size_t i = 0; i < scene->note_count; i++) {
        facts_add(facts, scene->notes[i]);
        bool is_silent = (scene->silent & facts_bit(scene->notes[i].subject)) != 0;
        state(facts, scene->notes[i].subject, F_UNVOUCHED,
              is_silent && scene->notes[i].kind == F_OUT_OF_REACH, NULL);
    }
    return facts;
}

static bool has_code(const char *code)
{
    for (size_t i = 0; i < judgement.finding_count; i++)
        if (strcmp(judgement.findings[i].code, code) == 0) return true;
    return false;
}

static bool has_row(const struct row *row)
{
    for (size_t i = 0; i < judgement.finding_count; i++)
        if (judgement.findings[i].row == row) return true;
    return false;
}

static size_t count_words(const char *line)
{
    size_t count = 1;
    for (; *line != 0 && *line != '\n'; line++) count += *line == ' ';
    return count;
}

static void check_length(const char *code, const char *step)
{
    if (count_words(step) > PHRASE_STEP_WORDS)
        fail_msg("%s advises in %zu words: %s", code, count_words(step), step);
}

/* An etcdctl command in the step must be the finding's command, unless the step says on which host to run it. */
static void check_step(const struct model_finding *finding)
{
    const char *named = strstr(finding->advice, "etcdctl ");
    char words[sizeof(finding->advice)];
    check_length(finding->code, finding->advice);
    assert_null(strpbrk(finding->advice, "\t\n"));
    if (named == NULL || strstr(named, " host") != NULL || strstr(named, "etcdctl diagnose") == named) return;

    named += strlen("etcdctl ");
    snprintf(words, sizeof(words), "%.*s", (int)strcspn(named, "`,;"), named);
    if (strstr(finding->command, words) == NULL && judgement.verdict.reads == MODEL_YES)
        fail_msg("%s advises \"%s\", but its command is \"%s\"", finding->code, finding->advice,
                 finding->command);
}

static bool says(const char *step, const char *pattern)
{
    regex_t regex;
    assert_int_equal(regcomp(&regex, pattern, REG_EXTENDED | REG_NOSUB), 0);
    bool matches = regexec(&regex, step, 0, NULL, 0) == 0;
    regfree(&regex);
    return matches;
}

static void judge_scene(const struct scene *scene, const struct row *first, const struct row *second)
{
    struct arena *arena = arena_new();
    judge(facts_of(scene, arena), &judgement);
    arena_free(arena);
    if (judgement.broken != NULL)
        fail_msg("%s and %s among %zu: not so that %s", first->code, second->code, scene->voters,
                 judgement.broken);
    for (size_t i = 0; i < judgement.finding_count; i++) {
        const struct model_finding *finding = &judgement.findings[i];
        check_step(finding);
        bool is_harmless = judgement.verdict.health == MODEL_HEALTHY || finding->severity == MODEL_NOTE;
        if (is_harmless && (finding->command_effects & CHANGES_CLUSTER) != 0)
            fail_msg("%s would change the cluster with %s", finding->code, finding->command);
    }
}

/* The finding's step, and the further ones. */
static const char *all_steps(const struct model_finding *finding)
{
    static char steps[sizeof(finding->advice) + sizeof(finding->more)];
    snprintf(steps, sizeof(steps), "%s%s%s", finding->advice, finding->more[0] != 0 ? "; " : "",
             finding->more);
    for (char *at = steps; (at = strchr(at, '\n')) != NULL;) *at = ' ';
    return steps;
}

static void the_catalogue_is_well_formed(void **state)
{
    (void)state;
    bool leads[FACT_KINDS] = {false};
    for (size_t i = 0; i < catalogue_size(); i++) {
        const struct row *row = catalogue_row(i);
        if (fact_type(row->needs[0])->layer >= LAYER_CONTEXT)
            fail_msg("%s begins with no trouble", row->code);
        if (leads[row->needs[0]] && catalogue_row(i - 1)->needs[0] != row->needs[0])
            fail_msg("%s is not beside the other findings for its first fact", row->code);
        assert_true(row->text != NULL && row->cause != NULL);
        leads[row->needs[0]] = true;
        bool states_repair =
            row->advice != NULL || row->more != NULL || row->next != NEXT_NONE || row->effects != 0;
        if (states_repair && catalogue_repair(row->code) != row) fail_msg("%s has two repairs", row->code);
        assert_non_null(catalogue_repair(row->code)->advice);
    }
    for (enum fact_kind kind = F_NONE + 1; kind < FACT_KINDS; kind++)
        if (fact_type(kind)->layer < LAYER_CONTEXT && !leads[kind])
            fail_msg("no row reads %s", fact_type(kind)->name);
}

/* The rows for the past come last. They never meet a verdict, and test_timeline.py tries them. */
static size_t present_rows(void)
{
    static size_t count;
    while (catalogue_row(count)->needs[0] != F_HAS_FAILED) count++;
    return count;
}

/* What an empty placeholder leaves. */
static bool has_gap(const char *text)
{
    return text[0] == 0 || text[0] == ' ' || text[strlen(text) - 1] == ' ' || strstr(text, "  ") != NULL ||
           strstr(text, " ,") != NULL || strstr(text, " :") != NULL;
}

static void each_row_is_found_on_its_own_facts(void **state)
{
    (void)state;
    for (size_t i = 0; i < present_rows(); i++)
        for (size_t shape = 0; shape < 8; shape++) {
            const struct row *row = catalogue_row(i);
            struct scene scene = {.voters = shape & 1 ? 5 : 3,
                                  .size = shape & 1 ? 5 : 3,
                                  .is_original = shape & 2};
            draw(&scene, row, shape & 4 ? 0 : 2);
            judge_scene(&scene, row, row);
            bool has_own_row = scene.is_original && i > 0 &&
                               catalogue_row(i - 1)->needs[0] == row->needs[0] &&
                               catalogue_row(i - 1)->needs[1] == F_ORIGINAL;
            if (!has_row(has_own_row ? catalogue_row(i - 1) : row))
                fail_msg("%s is hidden by %s", row->code,
                         judgement.finding_count > 0 ? judgement.findings[0].code : "nothing");
            for (size_t k = 0; k < judgement.finding_count; k++) {
                const struct model_finding *finding = &judgement.findings[k];
                if (has_gap(finding->text) || has_gap(finding->cause) || has_gap(finding->advice))
                    fail_msg("%s lacks words", finding->code);
            }
        }
}

/* Each pair gets one of the shapes, by turns: the sizes, and whether both are at one member or one is at the leader. */
static void no_pair_of_rows_breaks_an_invariant(void **state)
{
    (void)state;
    static const size_t places[][3] = {{3, 2, 2}, {3, 1, 2}, {5, 0, 2}, {3, 0, 1},
                                       {3, 2, 0}, {1, 0, 0}, {5, 3, 4}};
    size_t turn = getenv("SEED") == NULL ? 0 : strtoul(getenv("SEED"), NULL, 10);
    for (size_t i = 0; i < present_rows(); i++)
        for (size_t k = 0; k < i; k++, turn++) {
            const size_t *place = places[turn % (sizeof(places) / sizeof(places[0]))];
            struct scene scene = {.voters = place[0], .size = place[0], .is_original = turn & 1};
            draw(&scene, catalogue_row(i), place[1]);
            draw(&scene, catalogue_row(k), place[2]);
            judge_scene(&scene, catalogue_row(i), catalogue_row(k));
        }
}

static void a_cause_takes_the_symptoms_that_it_can_have(void **state)
{
    (void)state;
    static const struct {
        size_t at;
        enum fact_kind cause, symptom; /* the symptom is at m2 */
        const char *first;
        size_t count;
    } cases[] = {
        {1, F_DISK_SLOW, F_SLOW, "disk-slow", 1},
        {0, F_DISK_SLOW, F_SLOW, "disk-slow", 1},   /* the leader's */
        {2, F_DISK_SLOW, F_SLOW, "unexplained", 2}, /* another follower's */
        {1, F_LONG_REQUEST, F_STARVED, "slow-requests.single", 1},
        {1, F_PAGING, F_LARGE_READS, "memory-short", 1},
        {1, F_HANDSHAKES, F_STARVED, "connection-churn", 1},
        {0, F_COMPACTS_OFTEN, F_CLIENT_FAILS, "compacts-often", 1},
        {1, F_STARVED, F_LINK_LOSSY, "processor-short", 1},
        {1, F_SETTING_DIFFERS, F_SLOW, "unexplained", 2}, /* a limit refuses, and delays nothing */
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct scene scene = {.voters = 3, .size = 3};
        note(&scene, cases[i].at, cases[i].cause);
        note(&scene, 1, cases[i].symptom);
        judge_scene(&scene, catalogue_row(0), catalogue_row(0));
        assert_string_equal(judgement.findings[0].code, cases[i].first);
        assert_int_equal(judgement.finding_count, cases[i].count);
    }
}

/* Any two situations of one repair at one member give one finding, which still shows both. */
static void a_repair_is_reported_once(void **state)
{
    (void)state;
    for (size_t i = 0; i < present_rows(); i++)
        for (size_t k = 0; k < i; k++) {
            const struct row *first = catalogue_row(k), *second = catalogue_row(i);
            if (strcmp(first->code, second->code) != 0) continue;
            struct scene scene = {.voters = 3, .size = 3};
            draw(&scene, first, 2);
            draw(&scene, second, 2);
            for (size_t n = 0; n < scene.note_count; n++) scene.notes[n].sign = SIGN_NONE;
            judge_scene(&scene, first, second);

            size_t count = 0;
            for (size_t n = 0; n < judgement.finding_count; n++)
                count +=
                    judgement.findings[n].member == 3 && strcmp(judgement.findings[n].code, first->code) == 0;
            if (count > 1) fail_msg("%s is reported %zu times", first->code, count);
        }

    struct scene scene = {.voters = 3, .size = 3};
    note(&scene, 1, F_MEMORY_FULL);
    note(&scene, 1, F_PAGING);
    note(&scene, 1, F_DISK_LOW);
    note(&scene, 1, F_INODES_LOW);
    note(&scene, 2, F_INODES_LOW);
    judge_scene(&scene, catalogue_row(0), catalogue_row(0));
    assert_int_equal(judgement.finding_count, 3);
    assert_string_equal(judgement.findings[1].code, "disk-full");
    assert_int_equal(judgement.findings[1].member, 2);
    assert_string_not_equal(judgement.findings[1].evidence[1], judgement.findings[1].text);
    assert_non_null(strstr(judgement.findings[1].evidence[1], "the disk of m2 is"));
}

static void the_advice_names_the_hosts_of_all_its_members(void **state)
{
    (void)state;
    struct scene scene = {.voters = 3, .size = 3};
    for (size_t member = 0; member < 3; member++) {
        note(&scene, member, F_DESCRIPTORS_LOW);
        judge_scene(&scene, catalogue_row(0), catalogue_row(0));
        assert_non_null(strstr(judgement.findings[0].advice, member == 0 ? "on its host" : "on their hosts"));
    }
}

/* This host has no log of the member, and so would start it, but the other members know its error. */
static void the_replacement_of_a_wiped_member_does_not_end_with_a_start(void **state)
{
    (void)state;
    struct scene scene = {.voters = 3, .size = 3, .silent = facts_bit(2)};
    note(&scene, 2, F_LAST_WORDS);
    scene.notes[0].sign = SIGN_DATA_FOREIGN;
    note(&scene, 2, F_START_HINT);
    note(&scene, 2, F_START_FUTILE);
    judge_scene(&scene, catalogue_row(0), catalogue_row(0));
    assert_non_null(strstr(judgement.findings[0].more, "member replace"));
    assert_null(strstr(judgement.findings[0].more, "; then start"));
}

static void the_network_ends_no_process(void **state)
{
    (void)state;
    struct scene scene = {.voters = 3, .size = 3, .silent = facts_bit(1)};
    note(&scene, 1, F_DOWN);
    note(&scene, 1, F_LINK_LOSSY);
    judge_scene(&scene, catalogue_row(0), catalogue_row(0));
    assert_string_equal(judgement.findings[0].id, "member-down");

    for (size_t i = 0; i < catalogue_size(); i++) {
        const struct fact cause = {.kind = catalogue_row(i)->needs[0]}, kill = {.kind = F_WAS_KILLED};
        if (fact_type(cause.kind)->layer == LAYER_LINK)
            assert_false(judge_explains(&(struct judge_roles){0}, catalogue_row(i), &cause, &kill));
    }
}

static void removing_an_unstarted_member_is_only_an_alternative(void **state)
{
    (void)state;
    for (size_t voters = 3; voters <= 4; voters++) {
        struct scene scene = {.voters = voters, .size = 4, .silent = facts_bit(3)};
        note(&scene, 3, F_UNSTARTED);
        scene.learners = voters == 3 ? facts_bit(3) : 0;
        scene.notes[0].degree = voters == 3 ? -1 : 0;
        judge_scene(&scene, catalogue_row(0), catalogue_row(0));
        assert_string_equal(judgement.findings[0].id, "member-unstarted");
        assert_string_equal(judgement.findings[0].command, "");
        assert_non_null(strstr(judgement.findings[0].more, "member remove"));
    }
}

static void a_proved_cause_ranks_above_a_guess(void **state)
{
    (void)state;
    struct scene scene = {.voters = 3, .size = 3, .silent = facts_bit(1)};
    note(&scene, 1, F_SILENT);
    note(&scene, 1, F_HANGS);
    note(&scene, 2, F_STARVED);
    note(&scene, 2, F_SLOW);
    judge_scene(&scene, catalogue_row(0), catalogue_row(0));
    assert_string_equal(judgement.findings[0].code, "processor-short");
    assert_string_equal(judgement.findings[1].code, "member-hangs");
}

static void nothing_outranks_the_alarm_that_alone_refuses_writes(void **state)
{
    (void)state;
    const struct row *alarm = catalogue_repair("alarm-left");
    for (size_t i = 0; i < present_rows(); i++) {
        const struct row *row = catalogue_row(i);
        if (AMONG(row->needs[0], F_CORRUPT, F_QUOTA_FULL, F_ALARM_LEFT, F_TWINS, F_HOST_APART) ||
            lists(row->needs, ROW_NEEDS_MAX, F_SPLIT))
            continue;
        struct scene scene = {.voters = 3, .size = 3};
        draw(&scene, alarm, 0);
        draw(&scene, row, 2);
        note(&scene, 2, F_FAILING);
        judge_scene(&scene, alarm, row);
        if (judgement.verdict.reads == MODEL_YES) assert_string_equal(judgement.findings[0].id, "alarm-left");
        if (row->needs[0] == F_QUORUM_LOST) assert_string_not_equal(judgement.findings[0].id, "alarm-left");
    }
}

static void no_forecast_outranks_harm_and_no_contradicted_cause_is_named(void **state)
{
    (void)state;
    for (size_t i = 0; i < present_rows(); i++) {
        const struct row *row = catalogue_row(i);
        enum fact_kind against = fact_type(row->needs[0])->against[0];
        if (against == F_NONE && fact_standing(row->needs[0]) != STANDING_FORECAST) continue;
        struct scene scene = {.voters = 3, .size = 3};
        draw(&scene, row, 2);
        scene.notes[0].degree = 1;
        note(&scene, 2, against != F_NONE ? against : F_SLOW);
        judge_scene(&scene, row, row);
        if (against != F_NONE)
            assert_false(has_row(row));
        else if ((row->explains & LAYER(WAITS)) != 0) /* the forecast has come true */
            assert_true(judgement.findings[0].hurts);
        else
            assert_string_equal(judgement.findings[0].id, "unexplained");
    }
}

static void a_load_explains_only_the_refusals_that_it_provokes(void **state)
{
    (void)state;
    for (enum sign sign = SIGN_NONE + 1; sign < SIGNS; sign++) {
        struct scene scene = {.voters = 3, .size = 3};
        if ((sign_entry(sign)->places & AT_CALL) == 0) continue;
        note(&scene, 0, F_COMPACTS_OFTEN);
        note(&scene, 1, F_CALLS_REFUSED);
        scene.notes[1].sign = sign;
        judge_scene(&scene, catalogue_row(0), catalogue_row(0));
        assert_int_equal(has_code("calls-refused"),
                         sign != SIGN_COMPACTED && sign != SIGN_OVERLOAD && sign != SIGN_RATE_LIMIT);
    }
}

static void no_step_is_advised_that_would_fail_or_surprise(void **state)
{
    (void)state;
    for (size_t i = 0; i < present_rows(); i++) {
        const struct row *row = catalogue_row(i);
        struct scene scene = {.voters = 2, .size = 2};
        draw(&scene, row, 1);
        note(&scene, 0, F_NO_ROOM_FOR_COPY);
        note(&scene, 0, F_NEW_PEER_URLS);
        scene.notes[scene.note_count - 1].text = "m1 $(date)=http://h1:2380";
        judge_scene(&scene, row, row);
        for (size_t k = 0; k < judgement.finding_count; k++) {
            const struct model_finding *finding = &judgement.findings[k];
            assert_null(strstr(finding->command, "defrag"));
            assert_null(strstr(all_steps(finding), "$("));
            if (scene.voters == 2 && judgement.verdict.reads == MODEL_YES)
                assert_int_equal(finding->advice_effects & STOPS_MEMBER, 0);
        }
    }
}

static void each_step_has_words_and_none_starts_a_member_without_data(void **state)
{
    (void)state;
    for (size_t i = 0; i < present_rows(); i++) {
        const struct row *row = catalogue_row(i);
        struct scene scene = {.voters = 3, .size = 3};
        draw(&scene, row, 2);
        note(&scene, 2, F_HOST_DATA_NONE);
        note(&scene, 2, F_REPLACE_AT);
        note(&scene, 2, F_HOST_REPLACE);
        note(&scene, 2, F_START_HINT);
        scene.notes[scene.note_count - 1].text = "start it";
        judge_scene(&scene, row, row);
        for (size_t k = 0; k < judgement.finding_count; k++) {
            const char *advice = all_steps(&judgement.findings[k]), *start = strcasestr(advice, " start it");
            const char *flag = strstr(advice, "--initial-cluster-state=existing");
            bool is_down = judgement.findings[k].member == 3 && scene.silent == facts_bit(2);
            if (has_gap(advice) || (is_down && start != NULL && (flag == NULL || flag > start)))
                fail_msg("%s: %s", row->code, advice);
        }
    }
}

/* What a member's host adds to the advice, with the longest commands that tools/host/ has. */
static void describe_host(struct scene *scene, size_t member)
{
    static const struct {
        enum fact_kind kind;
        const char *text;
    } facts[] = {
        {F_HOST_INSTALLER, "kubeadm"},
        {F_HOST_READ_LOG, "journalctl -e -u etcd.service"},
        {F_HOST_RESTART, "mv a b && sleep 30 && mv b a"},
        {F_HOST_STOP, "mv a b"},
        {F_HOST_REPLACE, "etcdctl --local member replace m3"},
        {F_REPLACE_AT, "m1"},
        {F_HOST_RENEW,
         "run `systemctl stop k3s && k3s certificate rotate --data-dir=d && systemctl start --no-block k3s`"},
    };
    for (size_t i = 0; i < sizeof(facts) / sizeof(facts[0]); i++) {
        note(scene, member, facts[i].kind);
        scene->notes[scene->note_count - 1].text = facts[i].text;
    }
    for (struct fact *fact = scene->notes; fact < scene->notes + scene->note_count; fact++)
        if (fact->kind == F_HOST_RENEW_CA)
            fact->text = "run `cd d && cp a b && openssl x509 -in b -signkey k -days 3650 -out a`";
}

/* Whoever reads only the step and its command must get further. */
static void check_progress(const struct model_finding *finding)
{
    static const struct {
        const char *lacks, *trouble, *step; /* trouble: in the state, the cause, or the further steps */
    } rules[] = {
        {"a start", "^down: ",
         "\\<start(s| it| each)\\>|systemctl (start|restart|enable)|etcdctl diagnose|etcdutl doctor|"
         "sudo|not recorded"},
        {"a restart", "\\| (Then restart it|`etcdctl diagnose` on each of those hosts)", "restart"},
        {"the test for an MTU", ": [^|]*MTU", "ping -M do"},
        {"the end of a pause", "something that pauses", "pauses"},
    };
    char all[sizeof(finding->cause) + sizeof(finding->advice) + sizeof(finding->more) + 32];
    snprintf(all, sizeof(all), "%s: %s | %s", finding->state != NULL ? finding->state : "", finding->cause,
             finding->more);
    if (says(finding->advice, "further steps")) {
        assert_string_not_equal(finding->more, "");
        return;
    }
    if (says(finding->advice, "^first |it is not safe|move the leadership"))
        return; /* the next diagnosis goes on */

    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++)
        if (says(all, rules[i].trouble) && !says(finding->advice, rules[i].step))
            fail_msg("%s lacks %s: %s", finding->code, rules[i].lacks, finding->advice);
    /* In a scene, a member's endpoint and id are its name. */
    if (finding->row->per_member && finding->member == 2 && finding->command[0] != 0 &&
        !says(finding->command, "m2|^member list"))
        fail_msg("%s is about m2, but its command is %s", finding->code, finding->command);
}

/* The signs that the error of a member that has ended can get. */
static bool can_end_a_run(enum sign sign)
{
    return (sign_entry(sign)->places & (AT_SYSTEM | AT_END | AT_EXIT | AT_UNIT)) != 0 ||
           sign == SIGN_PRINTED || sign == SIGN_SILENT_END;
}

/* What the gatherers add about a member that has ended, in the longest words that one host can have. */
static void describe_end(struct scene *scene, size_t member, enum sign sign, bool is_on_host)
{
    const char *hint = is_on_host ? "systemctl start kubelet, as no kubelet runs" : "start it again";
    if ((sign_entry(sign)->effects & NO_START) != 0) return;
    if (is_on_host && (sign == SIGN_WRONG_FLAGS || sign == SIGN_FLAGS_REFUSED || sign == SIGN_WRONG_PEERS ||
                       sign == SIGN_PORT_TWICE)) {
        note(scene, member, F_HOST_WRONG_IN);
        scene->notes[scene->note_count - 1].text =
            "the files that `systemctl cat etcd.service` shows (then run `systemctl daemon-reload`)";
        hint = "systemctl restart etcd.service";
    }
    note(scene, member, F_START_HINT);
    scene->notes[scene->note_count - 1].text = hint;
}

/* Whether the advice depends on the error, directly or through a step. */
static bool has_remedy(const struct row *row)
{
    return says(catalogue_repair(row->code)->advice, "[{](remedy|>FIX_CRASH|>RENEW_EXPIRED)");
}

/* judge_scene checks the steps. Each row gets each remedy, at a desk and on the host, with two, three and five voters. */
static void each_advice_is_one_short_step_that_leads_on(void **state)
{
    (void)state;
    for (size_t i = 0; i < catalogue_size(); i++)
        for (size_t turn = 0; turn < (has_remedy(catalogue_row(i)) ? SIGNS : 1) * 12U; turn++) {
            const struct row *row = catalogue_row(i);
            const size_t voters = (size_t[]){2, 3, 5}[turn % 3];
            struct scene scene = {.voters = voters, .size = voters, .is_original = turn % 6 >= 3};
            const enum sign sign = (enum sign)(turn / 12);
            const bool has_ended = row->state != NULL && strcmp(row->state, "down") == 0;
            if (has_ended && has_remedy(row) && !can_end_a_run(sign)) continue;
            draw(&scene, row, 1);
            for (size_t k = 0; k < scene.note_count; k++) scene.notes[k].sign = sign;
            if (turn % 12 >= 6) describe_host(&scene, 1);
            if (has_ended) describe_end(&scene, 1, sign, turn % 12 >= 6);
            if (i < present_rows()) {
                judge_scene(&scene, row, row);
                for (size_t k = 0; k < judgement.finding_count; k++) check_progress(&judgement.findings[k]);
                continue;
            }

            struct arena *arena = arena_new();
            const struct facts *facts = facts_of(&scene, arena);
            char steps[sizeof(judgement.findings[0].more)];
            phrase_write(steps, sizeof(steps),
                         &(struct phrase){.facts = facts,
                                          .subject = 1,
                                          .key = facts_get(facts, 1, row->needs[0])},
                         catalogue_repair(row->code)->advice);
            phrase_fold(steps);
            check_length(row->code, steps);
            arena_free(arena);
        }
}

static void a_step_that_must_wait_gives_way_to_what_it_waits_for(void **state)
{
    (void)state;
    const struct row *row = catalogue_repair("syncs-off");
    struct scene scene = {.voters = 3, .size = 3, .silent = facts_bit(2)};
    note(&scene, 2, F_DOWN);
    draw(&scene, row, 1);
    judge_scene(&scene, row, row);
    const struct model_finding *finding = &judgement.findings[1];
    assert_string_equal(finding->code, row->code);
    assert_non_null(strstr(finding->advice, "first bring back m3"));
    assert_null(strstr(finding->advice, "flag"));
    assert_non_null(strstr(finding->more, "remove that flag"));
    assert_string_equal(finding->command, "");
}

static void the_advice_fits_the_role_and_the_server(void **state)
{
    (void)state;
    static const struct {
        const char *code;
        size_t at;
        bool is_original;
        const char *command, *advice;
    } cases[] = {
        {"disk-slow", 0, false, "--endpoints=m1 move-leader m2", "send its clients"},
        {"disk-slow", 1, false, "", "disk"},
        {"no-space.smaller", 1, false, "config set quota-backend-bytes=words", "config set"},
        {"no-space.smaller", 1, true, "member ok-to-stop --reserve=false --wait=1m m2",
         "--quota-backend-bytes=words"},
        {"syncs-off", 1, false, "member ok-to-stop --reserve=false --wait=1m m2", "member ok-to-stop"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const struct row *row = catalogue_repair(cases[i].code);
        struct scene scene = {.voters = 3, .size = 3, .is_original = cases[i].is_original};
        draw(&scene, row, cases[i].at);
        judge_scene(&scene, row, row);
        assert_string_equal(judgement.findings[0].command, cases[i].command);
        assert_non_null(strstr(judgement.findings[0].advice, cases[i].advice));
    }
}

static void only_the_ending_of_a_file_name_counts(void **state)
{
    (void)state;
    assert_int_equal(sign_of(AT_END, "open etcd.walmart.com.crt: no such file or directory"),
                     SIGN_OWN_CERTIFICATE);
    assert_int_equal(sign_of(AT_END, "open 0-0.wal: no such file or directory"), SIGN_DATA_DAMAGED);
}

static void a_long_text_keeps_its_first_sentences_or_else_its_end(void **state)
{
    (void)state;
    struct arena *arena = arena_new();
    struct facts *facts = facts_new(arena);
    struct fact fact = {.kind = F_LAST_WORDS, .text = arena_printf(arena, "%0200d. Then %0200d.", 1, 2)};
    assert_string_equal(facts_add(facts, fact)->text, arena_printf(arena, "%0200d", 1));
    fact.text = arena_printf(arena, "%0400d: the cause", 1);
    assert_non_null(strstr(facts_add(facts, fact)->text, ": the cause"));
    arena_free(arena);
}

static void facts_are_read_as_they_were_written(void **state)
{
    (void)state;
    for (size_t i = 0; i < present_rows(); i++) {
        struct arena *arena = arena_new();
        struct scene scene = {.voters = 3, .size = 3};
        struct facts *copy = facts_new(arena);
        struct buf text[2] = {{0}, {0}};
        draw(&scene, catalogue_row(i), 1);
        note(&scene, 0, F_FLOOD);
        scene.notes[scene.note_count - 1].client = (struct fact_client){"a\tb\nc", "1f", "Put"};
        facts_write(facts_of(&scene, arena), &text[0]);
        facts_read(copy, buf_bytes(&text[0]), FACTS_SUBJECTS);
        facts_write(copy, &text[1]);
        assert_string_equal(buf_string(&text[0]), buf_string(&text[1]));
        buf_deinit(&text[0]);
        buf_deinit(&text[1]);
        arena_free(arena);
    }
}

static const char *source_path(struct arena *arena, const char *name)
{
    return arena_printf(arena, "%s/%s", getenv("srcdir") != NULL ? getenv("srcdir") : "..", name);
}

static char *read_file(struct arena *arena, const char *path)
{
    enum { LARGEST = 1 << 18 };
    char *text = arena_zalloc(arena, LARGEST);
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    assert_true(fread(text, 1, LARGEST - 1, file) > 0);
    fclose(file);
    return text;
}

/* Each file is the output of diagnose --facts, whose first line is the result. */
static void recorded_faults_are_judged_as_their_files_say(void **state)
{
    (void)state;
    struct arena *arena = arena_new();
    glob_t found;
    assert_int_equal(glob(source_path(arena, "tests/triage/recorded/*.tsv"), 0, NULL, &found), 0);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        char *text = read_file(arena, found.gl_pathv[i]);
        struct facts *facts = facts_new(arena);
        facts_read(facts, bytes_from_string(text), FACTS_SUBJECTS);
        judge(facts, &judgement);
        const struct model_finding *first = judgement.finding_count > 0 ? &judgement.findings[0] : NULL;
        const char *said = arena_printf(arena, "# %s %s %s", model_health_name(judgement.verdict.health),
                                        first == NULL ? "-" : first->code,
                                        first == NULL || first->member == 0
                                            ? "-"
                                            : facts_own(facts, first->member - 1, F_NAME)->text);
        if (strcmp(said, strsep(&text, "\n")) != 0 || judgement.broken != NULL)
            fail_msg("%s: %s", found.gl_pathv[i], said);
    }
    globfree(&found);
    arena_free(arena);
}

static void every_code_is_explained_and_listed(void **state)
{
    (void)state;
    struct arena *arena = arena_new();
    struct buf text = {0};
    for (size_t i = 0; i < catalogue_size(); i++) assert_true(manual_explain(catalogue_row(i)->code, &text));
    assert_false(manual_explain("member", &text));
    buf_clear(&text);
    assert_true(manual_explain("descriptors-short", &text));
    assert_non_null(strstr(buf_string(&text), "stops a member")); /* an effect of a step, not of the row */
    buf_clear(&text);
    manual_table(&text);
    for (size_t i = 0; i < catalogue_size(); i++) {
        const char *code = catalogue_row(i)->code;
        assert_non_null(
            strstr(buf_string(&text), arena_printf(arena, "| %.*s |", catalogue_id_size(code), code)));
    }
    buf_deinit(&text);
    arena_free(arena);
}

/* Scripts match these. */
static void the_codes_of_the_releases_are_explained(void **state)
{
    (void)state;
    static const char *const codes[] = {
#include "tests/unit/released_codes.def"
    };
    for (size_t i = 0; i < ARRAY_COUNT(codes); i++) {
        struct buf text = {0};
        if (!manual_explain(codes[i], &text))
            fail_msg("%s is gone: say so in NEWS, and remove it from released_codes.def", codes[i]);
        buf_deinit(&text);
    }
}

static void a_cause_explains_nothing_that_was_there_before_it(void **state)
{
    (void)state;
    for (int age = 5; age < 100; age += 60) {
        struct scene scene = {.voters = 3, .size = 3};
        note(&scene, 0, F_DISK_HANGS);
        note(&scene, 1, F_SLOW);
        scene.notes[0].age = age;
        scene.notes[1].age = 60;
        judge_scene(&scene, catalogue_row(0), catalogue_row(0));
        assert_int_equal(has_code("unexplained"), age < 60);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_catalogue_is_well_formed),
        cmocka_unit_test(each_row_is_found_on_its_own_facts),
        cmocka_unit_test(no_pair_of_rows_breaks_an_invariant),
        cmocka_unit_test(a_cause_takes_the_symptoms_that_it_can_have),
        cmocka_unit_test(a_repair_is_reported_once),
        cmocka_unit_test(the_advice_names_the_hosts_of_all_its_members),
        cmocka_unit_test(the_replacement_of_a_wiped_member_does_not_end_with_a_start),
        cmocka_unit_test(the_network_ends_no_process),
        cmocka_unit_test(removing_an_unstarted_member_is_only_an_alternative),
        cmocka_unit_test(a_proved_cause_ranks_above_a_guess),
        cmocka_unit_test(nothing_outranks_the_alarm_that_alone_refuses_writes),
        cmocka_unit_test(no_forecast_outranks_harm_and_no_contradicted_cause_is_named),
        cmocka_unit_test(a_load_explains_only_the_refusals_that_it_provokes),
        cmocka_unit_test(no_step_is_advised_that_would_fail_or_surprise),
        cmocka_unit_test(each_step_has_words_and_none_starts_a_member_without_data),
        cmocka_unit_test(each_advice_is_one_short_step_that_leads_on),
        cmocka_unit_test(a_step_that_must_wait_gives_way_to_what_it_waits_for),
        cmocka_unit_test(the_advice_fits_the_role_and_the_server),
        cmocka_unit_test(only_the_ending_of_a_file_name_counts),
        cmocka_unit_test(a_long_text_keeps_its_first_sentences_or_else_its_end),
        cmocka_unit_test(facts_are_read_as_they_were_written),
        cmocka_unit_test(recorded_faults_are_judged_as_their_files_say),
        cmocka_unit_test(every_code_is_explained_and_listed),
        cmocka_unit_test(the_codes_of_the_releases_are_explained),
        cmocka_unit_test(a_cause_explains_nothing_that_was_there_before_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
