/* HEALTHY is something measured: no vital sign of any voter may be missing or bad. */
#include "base/array.h"
#include "base/rng.h"
#include "tests/unit/triage_mesh.h"
#include "tools/triage/facts/gather.h"
#include "tools/triage/judge/judge.h"
#include "tools/triage/judge/tolerance.h"
#include "tools/triage/report/report.h"

#include <jansson.h>

enum { SEEDS = 300, ROUNDS = 4, DAY_SECONDS = 86400 };

/* What the position of the tool keeps from it, at each member of an original etcd whose peers use TLS. */
struct position {
    bool hides_client_port[MEMBERS], hides_metrics[MEMBERS], hides_peer_port[MEMBERS];
    enum probe_outcome probe;
    bool is_idle;
    int days[MEMBERS];         /* until the peer certificate expires */
    int days_to_wait[MEMBERS]; /* until it becomes valid; 0: it has */
};

static const struct position full_view = {.probe = PROBE_ANSWERED, .days = {211, 211, 211}};

static void tell_probes(struct model_member *member, const struct position *position, size_t i)
{
    struct probes *probes = &member->probes;
    snprintf(member->peer_url, sizeof(member->peer_url), "https://h%zu:2380", i + 1);
    int begins = position->days_to_wait[i] > 0 ? position->days_to_wait[i] : -100;
    probes->certificates[PROBE_PEER_PORT] =
        (struct probe_certificate){.outcome = position->hides_peer_port[i] ? PROBE_FAILED : PROBE_ANSWERED,
                                   .ended_at = now,
                                   .validity = {WALL / SECOND + begins * DAY_SECONDS,
                                                (WALL + now) / SECOND + position->days[i] * DAY_SECONDS +
                                                    60}};
    member->storing.stored_at =
        position->probe == PROBE_ANSWERED && !position->hides_client_port[i] ? now : 0;
    if (position->hides_client_port[i] || rounds > 1) return;

    probes->outcome = position->probe;
    probes->begun_at = now - 4 * MILLISECOND * PROBE_ENTRIES;
    probes->ended_at = now;
    probes->entries = position->probe == PROBE_ANSWERED ? PROBE_ENTRIES : position->probe == PROBE_DENIED;
    probes->answered = position->probe == PROBE_ANSWERED ? PROBE_ENTRIES : 0;
    for (size_t k = 0; k < probes->answered; k++) probes->took[k] = 0.004;
}

static struct model *look_from(const struct position *position)
{
    struct model *model = new_cluster();
    model->may_probe = position->probe != PROBE_UNSENT;
    for (size_t i = 0; i < MEMBERS; i++) {
        told[i].failure = position->hides_client_port[i] ? MODEL_UNREACHABLE : MODEL_ANSWERS;
        told[i].hides_metrics = position->hides_metrics[i];
        told[i].fsync = position->is_idle && position->probe != PROBE_ANSWERED ? 0 : 0.002;
    }

    while (rounds < ROUNDS) {
        now += SECOND;
        rounds++;
        for (size_t i = 0; i < MEMBERS; i++) tell_status(model, i);
        tell_members(model);
        for (size_t i = 0; i < MEMBERS; i++) {
            tell_metrics(model, i);
            tell_probes(model_member_by_serial(model, i + 1), position, i);
        }
        model_refresh(model, now, WALL + now);
    }
    return model;
}

static struct position draw_position(struct rng *rng)
{
    static const enum probe_outcome probes[] = {PROBE_ANSWERED, PROBE_ANSWERED, PROBE_UNSENT, PROBE_DENIED};
    struct position position = full_view;
    position.probe = probes[rng_below(rng, ARRAY_COUNT(probes))];
    position.is_idle = rng_below(rng, 2) == 0;
    for (size_t i = 0; i < MEMBERS; i++) {
        position.hides_client_port[i] = i > 0 && rng_below(rng, 6) == 0;
        position.hides_metrics[i] = rng_below(rng, 6) == 0;
        position.hides_peer_port[i] = rng_below(rng, 6) == 0;
    }
    return position;
}

/* A disk shows in a probe, or else in the metrics of a member that is written to. The link between the
 * followers shows only in their metrics. */
static bool withholds_a_sign(const struct position *position)
{
    if (position->hides_metrics[1] && position->hides_metrics[2]) return true;
    for (size_t i = 0; i < MEMBERS; i++) {
        bool shows_traffic = !position->is_idle && !position->hides_metrics[i];
        bool shows_disk = position->probe == PROBE_ANSWERED || shows_traffic;
        if (position->hides_client_port[i] || position->hides_peer_port[i] || !shows_disk) return true;
    }
    return false;
}

static void no_position_that_withholds_a_sign_gets_healthy(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct rng rng;
        rng_init(&rng, seed);
        const struct position position = draw_position(&rng);
        struct model *model = look_from(&position);
        struct buf report = {0};
        report_brief(model, NULL, &report);

        bool is_right = (model->verdict.health == MODEL_HEALTHY) == !withholds_a_sign(&position);
        bool is_explained =
            !model->verdict.lacks_only_vitals || strstr(buf_string(&report), "not measured at m");
        if (!is_right || !is_explained) fail_msg("seed %d:\n%s", (int)seed, buf_string(&report));
        buf_deinit(&report);
        model_free(model);
    }
}

/* Judges the model again with the signs that it has now. */
static struct model_verdict judge_again(const struct model *model)
{
    static struct judgement judgement;
    struct arena *arena = arena_new();
    judge(gather_facts(model, arena), &judgement);
    arena_free(arena);
    assert_null(judgement.broken);
    return judgement.verdict;
}

static void each_sign_of_each_voter_is_needed(void **state)
{
    (void)state;
    struct model *model = look_from(&full_view);
    EACH_ROW (member, model)
        EACH_OF (vital, member->vitals, VITAL_KINDS) {
            const struct vital good = *vital;
            assert_int_equal(judge_again(model).health, MODEL_HEALTHY);

            for (enum vital_gap gap = VITAL_NO_GAP; gap <= VITAL_GAP_NO_PROBE; gap++) {
                *vital = (struct vital){.state = VITAL_UNKNOWN, .gap = gap, .low = NAN, .high = NAN};
                const struct model_verdict verdict = judge_again(model);
                assert_int_equal(verdict.health, MODEL_UNKNOWN);
                assert_true(verdict.lacks_only_vitals);
            }

            *vital = good;
            vital->state = VITAL_BAD;
            assert_int_equal(judge_again(model).health, MODEL_DEGRADED);
            *vital = good;
        }
    model_free(model);
}

static void a_report_says_what_is_missing(void **state)
{
    (void)state;
    struct position position = full_view;
    position.hides_peer_port[0] = position.hides_peer_port[2] = true;
    struct model *model = look_from(&position);
    struct buf report = {0};
    report_brief(model, NULL, &report);
    assert_string_equal(buf_string(&report),
                        "UNKNOWN  can write: yes  can read: yes  no fault seen; port out of reach\n"
                        "\n"
                        "      ROLE      WRITE  DISK SYNC  LAG  LINKS  SPACE  CERTIFICATES\n"
                        "  m1  leader    4.0ms      1-2ms    0     ok    50%        peer ?\n"
                        "  m2  follower  4.0ms      1-2ms    0     ok    50%      100 days\n"
                        "  m3  follower  4.0ms      1-2ms    0     ok    50%        peer ?\n"
                        "\n"
                        "not measured at m1, m3: peer certificate, because the peer port cannot be\n"
                        "reached from here; run this on a member's host\n");
    assert_int_equal(report_status(model), 1);

    json_t *root = report_json_object(model);
    int sees_no_fault;
    const char *source, *missing;
    assert_int_equal(json_unpack(root, "{sb s[{s{s{ss} s{ss}}}]}", "no_fault_seen", &sees_no_fault, "members",
                                 "vitals", "write_seconds", "source", &source, "peer_certificate_seconds",
                                 "missing", &missing),
                     0);
    assert_true(sees_no_fault);
    assert_string_equal(source, "probe");
    assert_string_equal(missing, "peer_port");
    json_decref(root);
    buf_deinit(&report);
    model_free(model);
}

static void without_any_write_it_is_not_known_whether_writes_work(void **state)
{
    (void)state;
    struct position position = full_view;
    position.probe = PROBE_UNSENT;
    position.is_idle = true;
    struct model *model = look_from(&position);
    assert_string_equal(model->verdict.why, "no fault seen; read-only");
    assert_int_equal(model->verdict.writes, MODEL_NOT_KNOWN);
    assert_int_equal(model->verdict.reads, MODEL_YES);
    model_free(model);
}

static void the_table_fits_80_columns_and_cuts_no_name(void **state)
{
    (void)state;
    struct model *model = look_from(&full_view);
    model->members[1]->vitals[VITAL_SYNC] = (struct vital){.state = VITAL_BAD, .low = 0.128, .high = 0.256};
    model->members[2]->vitals[VITAL_CLIENT_CERTIFICATE] =
        (struct vital){.state = VITAL_BAD, .low = -5, .high = -5};

    for (size_t size = 1; size < sizeof(model->members[0]->name); size++) {
        struct buf report = {0};
        memset(model->members[0]->name, 'n', size);
        model->members[0]->name[size] = 0;
        report_brief(model, NULL, &report);
        assert_has(buf_string(&report), model->members[0]->name);
        assert_has(buf_string(&report), " 128-256ms < ");
        assert_has(buf_string(&report), " server expired <\n");
        for (const char *line = buf_string(&report); *line != 0; line = strchr(line, '\n') + 1)
            assert_in_range(strcspn(line, "\n"), 0, 80);
        buf_deinit(&report);
    }
    model_free(model);
}

static void links_that_fail_are_counted(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    struct buf report = {0};
    told[2].failure = MODEL_REFUSED;
    told[0].active[2] = told[1].active[2] = 0;
    for (int i = 0; i < ROUNDS; i++) refresh(model);
    report_brief(model, NULL, &report);
    assert_has(buf_string(&report), "m3  down < ");
    assert_has(buf_string(&report), " 1 cut < ");
    buf_deinit(&report);
    model_free(model);
}

static void only_a_certificate_known_to_be_invalid_forbids_a_stop(void **state)
{
    (void)state;
    struct arena *arena = arena_new();
    struct position hidden = full_view, expired = full_view, ending = full_view, early = full_view;
    hidden.hides_peer_port[1] = true;
    expired.days[1] = -1;
    ending.days[1] = 2;
    early.days_to_wait[1] = 1;
    const struct {
        const struct position *position;
        enum model_answer may_stop;
        const char *sentence;
    } cases[] = {
        {&hidden, MODEL_YES, "the peer certificate of m2, which cannot be read"},
        {&expired, MODEL_NO,
         "m2 could not come back: the peer certificate of m2, or an intermediate CA sent with it, expired"},
        {&early, MODEL_NO,
         "m2 could not come back: the peer certificate of m2, or an intermediate CA sent with it, becomes"},
        {&ending, MODEL_YES, ""},
    };

    EACH_OF (one, cases, ARRAY_COUNT(cases)) {
        struct model *model = look_from(one->position);
        struct tolerance_answer answer =
            tolerance_may_stop(model->facts, &model->verdict, facts_bit(1), 9, arena);
        const struct words *said = one->may_stop == MODEL_YES ? &answer.unchecked : &answer.reasons;
        assert_int_equal(answer.may_stop, one->may_stop);
        assert_int_not_equal(model->verdict.health, MODEL_HEALTHY);
        assert_has(word_string(said, said->count - 1), one->sentence);
        model_free(model);
    }
    arena_free(arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_position_that_withholds_a_sign_gets_healthy),
        cmocka_unit_test(each_sign_of_each_voter_is_needed),
        cmocka_unit_test(a_report_says_what_is_missing),
        cmocka_unit_test(without_any_write_it_is_not_known_whether_writes_work),
        cmocka_unit_test(the_table_fits_80_columns_and_cuts_no_name),
        cmocka_unit_test(links_that_fail_are_counted),
        cmocka_unit_test(only_a_certificate_known_to_be_invalid_forbids_a_stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
