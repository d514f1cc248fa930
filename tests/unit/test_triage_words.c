/* Triage says no more than it has seen, passes on what members say, and advises only what can work. */
#include "tests/unit/triage_cluster.h"
#include "tools/triage/report/report.h"

static const struct model_finding *finding_of(const struct model *model, const char *id)
{
    for (size_t i = 0; i < model->finding_count; i++)
        if (strcmp(model->findings[i].id, id) == 0) return &model->findings[i];
    return NULL;
}

static bool report_has(const struct model *model, const char *part)
{
    struct buf text = {0};
    report_text(model, NULL, &text);
    bool has = strstr(buf_string(&text), part) != NULL;
    buf_deinit(&text);
    return has;
}

/* Whatever keeps two of three from answering, only those are to be started at which nothing listens. */
static void only_a_member_that_is_down_is_called_so(void **state)
{
    (void)state;
    for (enum model_trouble trouble = MODEL_UNREACHABLE; trouble < MODEL_TROUBLES; trouble++) {
        struct model *model = new_cluster();
        refresh(model);
        told[0].leader = 0;
        told[1].failure = told[2].failure = trouble;
        refresh(model);
        assert_false(report_has(model, "start etcd on"));
        assert_false(report_has(model, "  down\n"));
        assert_true(report_has(model, "no words"));
        assert_int_equal(model->leaderless_since, 0);
        assert_string_equal(model_member_state(model, model->members[0]), "no leader");
        if (trouble != MODEL_HANGS && trouble != MODEL_LOGIN_SLOW)
            assert_string_equal(finding_of(model, "quorum-lost")->code, "quorum-lost.this-side");
        model_free(model);
    }
}

static void a_failing_proxy_is_named_and_no_member_blamed(void **state)
{
    (void)state;
    for (size_t answering = 0; answering < MEMBERS; answering++) {
        struct model *model = new_cluster();
        for (size_t i = answering; i < MEMBERS; i++) {
            told[i].failure = MODEL_PROXY;
            told[i].why = "the proxy for h:2379: dial tcp: lookup proxy: no such host";
        }
        refresh(model);
        refresh(model);
        assert_int_equal(model->verdict.health, MODEL_UNKNOWN);
        assert_true(report_has(model, "NO_PROXY"));
        assert_first(model, "own-proxy");
        assert_int_equal(model->finding_count, 1);
        model_free(model);
    }

    struct model *model = new_cluster();
    told[2].failure = MODEL_PROXY;
    told[0].active[2] = told[1].active[2] = 0;
    refresh(model);
    refresh(model);
    assert_int_equal(model->verdict.health, MODEL_DEGRADED);
    assert_false(report_has(model, "NO_PROXY"));
    model_free(model);
}

/* The etcd at the address of m3 is of another cluster. Ours is at revision 1000. */
static void only_a_stray_that_is_not_ahead_is_to_be_stopped(void **state)
{
    (void)state;
    static const struct {
        const char *name; /* NULL: it does not list its members */
        size_t members;
        int64_t revision;
        const char *code;
    } cases[] = {
        {"m3", 1, 5, "two-clusters.stray"},          {"m3", 1, 1001, "two-clusters.compare"},
        {"m3", 2, 5, "two-clusters.compare"},        {NULL, 0, 5, "two-clusters.compare"},
        {"billing", 2, 5, "two-clusters.unrelated"},
    };
    EACH_OF (one, cases, sizeof(cases) / sizeof(cases[0])) {
        struct model *model = new_cluster();
        refresh(model);
        Etcdserverpb__ResponseHeader header = {.cluster_id = 0xc2, .member_id = 3, .revision = one->revision};
        Etcdserverpb__Member itself = {.id = 3, .name = (char *)(uintptr_t)one->name}, other = {.id = 9};
        Etcdserverpb__Member *members[] = {&itself, &other};
        const Etcdserverpb__MemberListResponse list = {.header = &header,
                                                       .members = members,
                                                       .n_members = one->members};
        const Etcdserverpb__StatusResponse status = {.header = &header,
                                                     .leader = 3,
                                                     .version = (char[]){"3.6.0"}};
        told[0].active[2] = told[1].active[2] = 0;
        now += SECOND;
        for (size_t i = 0; i < 2; i++) tell_metrics(model, i);
        model_apply_status(model, 3, &status, MILLISECOND, now);
        model_apply_foreign_members(model, 3, one->name != NULL ? &list : NULL);
        model_refresh(model, now, WALL + now);

        assert_int_equal(model->verdict.health, MODEL_CRITICAL);
        assert_first(model, one->code);
        assert_true(report_has(model, "the cluster of m1, m2 is at revision 1000"));
        model_free(model);
    }
}

static void an_error_is_an_answer(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    told[0].failure = MODEL_REFUSED;
    told[1].failure = told[2].failure = MODEL_LOGIN_REFUSED;
    refresh(model);
    assert_string_equal(model->verdict.why, "login refused");
    told[1].failure = MODEL_REFUSED;
    told[2].page = ""; /* its metrics say that it has a leader, so the others have only moved */
    refresh(model);
    assert_string_equal(model->verdict.why, "login refused");
    model_free(model);
}

static void the_top_line_and_the_cause_fit_a_lone_survivor(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    model->member_list.answered = 0;
    told[0].failure = MODEL_HANGS;
    told[1].failure = told[2].failure = MODEL_REFUSED;
    for (size_t i = 0; i < MEMBERS; i++) tell_status(model, i);
    model_refresh(model, now, WALL + now);
    assert_non_null(finding_of(model, "nothing-reachable"));
    told[0] = (struct told){.failure = MODEL_LOGIN_SLOW, .page = ""};
    told[1].failure = told[2].failure = MODEL_UNREACHABLE;
    for (size_t i = 0; i < MEMBERS; i++) tell_status(model, i);
    for (size_t i = 0; i < MEMBERS; i++) tell_metrics(model, i);
    model_refresh(model, now, WALL + now);
    assert_string_equal(model->verdict.why, "no leader there");
    model_free(model);
}

static void each_leader_of_a_split_is_called_one(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[2].leader = 3;
    refresh(model);
    assert_string_equal(model_member_state(model, model->members[0]), "leader");
    assert_string_equal(model_member_state(model, model->members[2]), "leader");
    model_free(model);
}

static void without_metrics_nothing_is_said_about_writes(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) told[i].hides_metrics = true;
    refresh(model);
    assert_false(report_has(model, "nothing was written"));
    model_free(model);
}

static void clocks_that_differ_from_each_other_are_not_this_machines_fault(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[0].clock_ahead = told[1].clock_ahead = 30;
    told[2].clock_ahead = -30;
    refresh(model);
    assert_int_equal(model->finding_count, MEMBERS);
    assert_first(model, "clock-off");
    model_free(model);
}

static void a_lone_member_that_waits_serves_nobody(void **state)
{
    (void)state;
    struct model *model = model_new(SECOND);
    model_add_endpoint(model, "http://h1:2379");
    model_fail_status(model, 1, (struct model_failure){MODEL_HANGS, "context deadline exceeded"});
    model_apply_local(model, 1, "0\tHOST_PROCESS\n0\tHOST_WAITS\n");
    model_refresh(model, SECOND, WALL);
    assert_int_equal(model->verdict.health, MODEL_CRITICAL);
    assert_int_equal(model->finding_count, 1);
    assert_first(model, "local-member.waits");
    model_free(model);
}

static void what_a_member_has_logged_is_quoted_in_any_finding_about_it(void **state)
{
    (void)state;
    Cetcdpb__Occurrence once = CETCDPB__OCCURRENCE__INIT, *recent[] = {&once};
    Cetcdpb__Condition logged = CETCDPB__CONDITION__INIT, *conditions[] = {&logged};
    Cetcdpb__Report report = CETCDPB__REPORT__INIT;
    Cetcdpb__ConditionsResponse response = CETCDPB__CONDITIONS_RESPONSE__INIT;
    logged.message = (char *)(uintptr_t) "nobody has listed this";
    logged.is_effect = report.is_serving = true;
    logged.recent = recent;
    logged.count = logged.n_recent = report.n_conditions = 1;
    report.member_id = 2;
    report.conditions = conditions;
    response.report = &report;
    struct model *model = new_cluster();
    refresh(model);
    model_apply_conditions(model, 2, &response, now);
    refresh(model);
    assert_int_equal(model->finding_count, 0);
    assert_true(report_has(model, "m2  1x, last 1s ago  nobody has listed this"));
    logged.is_effect = false;
    logged.resource = CETCDPB__RESOURCE__DISK;
    logged.detail = (char *)(uintptr_t) "Too many open files";
    model_apply_conditions(model, 2, &response, now);
    refresh(model);
    assert_int_equal(finding_of(model, "errors-reported")->resource, CETCDPB__RESOURCE__DESCRIPTORS);
    told[1].failure = MODEL_REFUSED;
    told[0].active[1] = told[2].active[1] = 0;
    refresh(model);
    assert_true(report_has(model, "m2 logged 2s ago: nobody has listed this"));
    model_free(model);
}

static void a_refused_question_is_never_healthy(void **state)
{
    (void)state;
    static const struct {
        struct model_failure failure;
        const char *id; /* NULL: it is no fault */
    } cases[] = {
        {{MODEL_OTHER_TROUBLE, "something new"}, "probe-refused"},
        {{MODEL_LOGIN_REFUSED, "etcdserver: invalid auth token"}, "token-refused"},
        {{MODEL_FORBIDDEN, "etcdserver: permission denied"}, NULL},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct model *model = new_cluster();
        refresh(model);
        for (int times = 0; times < 2; times++) {
            if (i == 0)
                model_fail(&model->key_read, cases[i].failure);
            else
                model_apply_read(model, 2, cases[i].failure, MILLISECOND, now);
        }
        refresh(model);
        assert_int_equal(model->verdict.health, cases[i].id == NULL ? MODEL_HEALTHY : MODEL_DEGRADED);
        assert_true(cases[i].id == NULL ||
                    (finding_of(model, cases[i].id) != NULL && report_has(model, cases[i].failure.why)));
        model_free(model);
    }
}

static void a_port_that_takes_no_new_connections_is_noticed(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    for (size_t times = 0; times < 2; times++) {
        model_fail_metrics(model, 2, (struct model_failure){MODEL_UNREACHABLE, "i/o timeout"});
        model_refresh(model, now, WALL + now);
        assert_int_equal(finding_of(model, "client-path") != NULL, times);
    }
    assert_int_equal(model->verdict.spare, 1);
    model_fail_metrics(model, 2, (struct model_failure){MODEL_HANGS, "context deadline exceeded"});
    model_refresh(model, now, WALL + now);
    assert_int_equal(model->verdict.spare, 0);
    model_free(model);
}

static void without_a_quorum_no_command_needs_one(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    told[0].leader = 0;
    told[0].error = "memberID:1 alarm:NOSPACE ";
    told[1].failure = told[2].failure = MODEL_REFUSED;
    refresh(model);
    assert_non_null(finding_of(model, "alarm-left"));
    for (size_t i = 0; i < model->finding_count; i++)
        assert_int_equal(model->findings[i].command_effects & NEEDS_QUORUM, 0);
    model_free(model);
}

static void a_command_avoids_a_member_that_is_cut_off(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[0].leader = 0;
    told[1].leader = told[2].leader = 2;
    told[1].error = told[2].error = "memberID:1 alarm:NOSPACE ";
    told[0].applied = 99999;
    refresh(model);
    assert_string_equal(finding_of(model, "alarm-left")->command, "--endpoints=http://h2:2379 alarm disarm");
    model_free(model);
}

static void a_full_quota_without_history_is_not_to_be_compacted(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) {
        told[i].size = told[i].in_use = 99;
        told[i].keys = 998;
    }
    refresh(model);
    assert_null(strstr(finding_of(model, "quota-high")->command, "compaction"));
    model_free(model);
}

static void no_defragmentation_is_advised_that_has_no_room(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) told[i].size = 90;
    refresh(model);
    assert_non_null(strstr(finding_of(model, "quota-high")->command, "defrag"));
    told[2].disk_space = 40 << 20;
    refresh(model);
    assert_null(strstr(finding_of(model, "quota-high")->command, "defrag"));
    assert_non_null(strstr(finding_of(model, "quota-high")->advice, "m3"));
    model_free(model);
}

static void this_programs_limit_is_no_members_fault(void **state)
{
    (void)state;
    for (size_t count = 1; count <= MEMBERS; count++) {
        struct model *model = new_cluster();
        refresh(model);
        for (size_t i = MEMBERS - count; i < MEMBERS; i++) {
            told[i].failure = MODEL_UNREACHABLE;
            told[i].why = "dial tcp h:2379: connect: too many open files";
        }
        finds(model, "own-limit", count == 1 ? 3 : 0);
    }
}

/* At one member or at all of them, whatever kind of error it is. */
static void an_error_without_a_sign_is_quoted(void **state)
{
    (void)state;
    static const enum model_trouble troubles[] = {MODEL_UNREACHABLE, MODEL_TLS, MODEL_OTHER_TROUBLE};
    for (size_t k = 0; k < sizeof(troubles) / sizeof(troubles[0]); k++)
        for (size_t first = 0; first < MEMBERS; first += MEMBERS - 1) {
            struct model *model = new_cluster();
            if (first > 0) refresh(model);
            for (size_t i = first; i < MEMBERS; i++) {
                told[i].failure = troubles[k];
                told[i].why = "nobody has listed this";
            }
            refresh(model);
            assert_true(report_has(model, told[first].why));
            model_free(model);
        }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_member_that_is_down_is_called_so),
        cmocka_unit_test(a_failing_proxy_is_named_and_no_member_blamed),
        cmocka_unit_test(only_a_stray_that_is_not_ahead_is_to_be_stopped),
        cmocka_unit_test(an_error_is_an_answer),
        cmocka_unit_test(the_top_line_and_the_cause_fit_a_lone_survivor),
        cmocka_unit_test(each_leader_of_a_split_is_called_one),
        cmocka_unit_test(without_metrics_nothing_is_said_about_writes),
        cmocka_unit_test(clocks_that_differ_from_each_other_are_not_this_machines_fault),
        cmocka_unit_test(a_lone_member_that_waits_serves_nobody),
        cmocka_unit_test(what_a_member_has_logged_is_quoted_in_any_finding_about_it),
        cmocka_unit_test(a_refused_question_is_never_healthy),
        cmocka_unit_test(a_port_that_takes_no_new_connections_is_noticed),
        cmocka_unit_test(without_a_quorum_no_command_needs_one),
        cmocka_unit_test(a_command_avoids_a_member_that_is_cut_off),
        cmocka_unit_test(a_full_quota_without_history_is_not_to_be_compacted),
        cmocka_unit_test(no_defragmentation_is_advised_that_has_no_room),
        cmocka_unit_test(this_programs_limit_is_no_members_fault),
        cmocka_unit_test(an_error_without_a_sign_is_quoted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
