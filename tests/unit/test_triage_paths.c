/* How triage tells distance and its own path to the cluster from faults of members and their links. */
#include "tests/unit/triage_mesh.h"

static void a_distance_is_quiet_if_it_is_intended(void **state)
{
    (void)state;
    for (int way = 0; way < 3; way++) {
        Cetcdpb__Setting heartbeat = CETCDPB__SETTING__INIT, *settings[] = {&heartbeat};
        struct model *model = new_cluster();
        struct mesh mesh;
        mesh_init(&mesh);
        heartbeat.name = TEXT("heartbeat-interval");
        heartbeat.value = TEXT(way == 1 ? "150" : "100");
        model->intent.far = way == 2 ? "m30,m3" : "m30";
        for (size_t i = 0; i < MEMBERS; i++) {
            mesh.links[i][2].round_trip_us = mesh.links[2][i].round_trip_us = 150000;
            mesh.reports[i].settings = settings;
            mesh.reports[i].n_settings = 1;
        }
        told[2].read = 310 * MILLISECOND;
        tell_mesh(model, &mesh);
        assert_first(model, way == 0 ? "link-slow" : "none");
        assert_int_equal(model->verdict.spare, way > 0);
        model_free(model);
    }
}

static void etcds_slow_links_show_in_our_reads(void **state)
{
    (void)state;
    for (int64_t delay = 120 * MILLISECOND; delay <= 220 * MILLISECOND; delay += 50 * MILLISECOND)
        for (size_t slow = 0; slow < MEMBERS; slow++) {
            struct model *model = new_cluster();
            for (size_t i = 0; i < MEMBERS; i++)
                told[i].read = MILLISECOND + delay * ((slow == 0) + (i != 0 && (slow == 0 || slow == i)));
            told[0].cpu = told[1].cpu = told[2].cpu = 0.05;
            for (int i = 0; i < 5; i++) refresh(model);
            assert_first(model, "link-slow");
            assert_int_equal(model->findings[0].member, slow + 1);
            model_free(model);
        }
}

static void first_pages_from_far_away_are_not_late(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    model_refresh(model, now, WALL + now); /* no answer has arrived yet */
    for (size_t i = 0; i < MEMBERS; i++) {
        told[i].status = 150 * MILLISECOND;
        tell_status(model, i);
        model_time_metrics(model, i + 1, 5 * told[i].status);
    }
    refresh(model);
    refresh(model);
    assert_first(model, "none");
    model_free(model);
}

static void a_late_first_status_of_etcd_prolongs_the_watch(void **state)
{
    (void)state;
    unsigned patience[2];
    for (int is_late = 0; is_late < 2; is_late++) {
        struct model *model = new_cluster();
        for (int i = 0; i < 3; i++) {
            told[1].status = is_late && i == 0 ? 700 * MILLISECOND : MILLISECOND;
            refresh(model);
        }
        patience[is_late] = model->patience;
        model_free(model);
    }
    assert_true(patience[1] > patience[0]);
}

static void one_long_wait_at_etcd_is_a_note(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (int i = 0; i < 4; i++) {
        told[1].read = i == 2 ? 1900 * MILLISECOND : MILLISECOND;
        refresh(model);
    }
    finds(model, "slow-spells.logged", 2);
}

/* Each member has the same round trip to the others, and to this program. Returns the verdict for reads of that time. */
static enum model_health health_at(uint32_t apart_ms, int64_t path, int64_t read)
{
    struct model *model = new_cluster();
    struct mesh mesh;
    mesh_init(&mesh);
    for (size_t i = 0; i < MEMBERS; i++) {
        for (size_t k = 0; k < MEMBERS; k++) mesh.links[i][k].round_trip_us = apart_ms * 1000;
        told[i].status = path;
        told[i].read = read;
    }
    for (int i = 0; i < 3; i++) tell_mesh(model, &mesh);
    enum model_health health = model->verdict.health;
    assert_true(health != MODEL_HEALTHY || model->verdict.spare == 1);
    model_free(model);
    return health;
}

static void limits_on_time_start_from_the_round_trips(void **state)
{
    (void)state;
    for (uint32_t apart = 1; apart < 250; apart += 69)
        for (int64_t path = MILLISECOND; path < 500 * MILLISECOND; path += 120 * MILLISECOND) {
            int64_t way = path + 2 * MILLISECOND * apart;
            assert_int_equal(health_at(apart, path, way + 50 * MILLISECOND), MODEL_HEALTHY);
            assert_int_equal(health_at(apart, path, 2 * way + 300 * MILLISECOND), MODEL_DEGRADED);
        }
    assert_int_equal(health_at(400, MILLISECOND, 800 * MILLISECOND), MODEL_DEGRADED);
}

static void late_answers_from_all_members_are_the_paths(void **state)
{
    (void)state;
    for (size_t late = 1; late <= MEMBERS; late++) {
        struct model *model = new_cluster();
        for (int round = 0; round < 8; round++) {
            for (size_t i = 0; i < MEMBERS; i++)
                told[i].status = told[i].read = (i < late && round % 2 == 1 ? 450 : 1) * MILLISECOND;
            refresh(model);
        }
        assert_has(model->findings[0].code, late == MEMBERS ? "client-path.outside" : "unexplained");
        assert_int_equal(model->verdict.health, late == MEMBERS ? MODEL_HEALTHY : MODEL_DEGRADED);
        model_free(model);
    }
}

/* The user gives only m1, and the others fail at the URLs that they advertise. */
static struct model *new_cluster_behind_m1(void)
{
    struct model *model = new_cluster();
    refresh(model);
    model->members[1]->from_user = model->members[2]->from_user = false;
    told[1].failure = told[2].failure = MODEL_UNREACHABLE;
    return model;
}

static void only_a_program_that_is_outside_excuses_a_member(void **state)
{
    (void)state;
    enum { OUTSIDE, GIVEN, ANOTHER_ANSWERS, ANOTHER_REFUSES, ON_HOST, WAYS };
    for (int way = OUTSIDE; way < WAYS; way++) {
        struct model *model = new_cluster_behind_m1();
        struct mesh mesh;
        mesh_init(&mesh);
        model->members[1]->from_user = model->members[2]->from_user = way == GIVEN;
        if (way == ANOTHER_ANSWERS) told[2].failure = MODEL_ANSWERS;
        if (way == ANOTHER_REFUSES) told[2].failure = MODEL_REFUSED;
        if (way == ON_HOST) model_apply_local(model, 0, "member\t1\n");
        tell_mesh(model, &mesh);
        assert_int_equal(strcmp(model->findings[0].code, "client-path.outside") == 0, way == OUTSIDE);
        /* These reports lack the members' vital signs. */
        assert_int_equal(model->verdict.health, way == OUTSIDE ? MODEL_UNKNOWN : MODEL_DEGRADED);
        assert_int_equal(model_sees_no_fault(&model->verdict), way == OUTSIDE);
        if (way == GIVEN) assert_int_equal(model->verdict.spare, 0);
        model_free(model);
    }
}

static void a_member_that_nobody_vouches_for_is_not_healthy(void **state)
{
    (void)state;
    struct model *model = new_cluster_behind_m1();
    told[0].hides_metrics = true;
    told[0].read = MILLISECOND;
    refresh(model);
    assert_string_equal(model->findings[0].code, "client-path.outside");
    assert_int_equal(model->verdict.health, MODEL_UNKNOWN);
    model_free(model);
}

static void a_balancer_that_fails_at_times_has_a_bad_backend(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[0].url = "http://behind:2379";
    refresh(model);
    model_fail_metrics(model, 1, (struct model_failure){MODEL_EXPIRED, "x509: certificate has expired"});
    refresh(model);
    assert_string_equal(model->findings[0].code, "client-path.backend");
    assert_int_equal(model->verdict.health, MODEL_DEGRADED);
    model_free(model);
}

static void a_distant_client_is_no_fault(void **state)
{
    (void)state;
    Cetcdpb__ClientLink link = CETCDPB__CLIENT_LINK__INIT, *links[] = {&link};
    Cetcdpb__Report report = healthy_report(2);
    struct model *model = new_cluster();
    report.client_links = links;
    report.n_client_links = 1;
    link.host = TEXT("10.0.0.7");
    link.packets = link.packets_slow = 100;
    link.round_trip_us = 300000;
    hear(model, &report);
    assert_string_equal(model->findings[0].code, "client-link.slow");
    assert_int_equal(model->verdict.health, MODEL_HEALTHY);
    model_free(model);
}

static void stalls_before_the_look_are_a_note(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[1].fsync = 3;
    refresh(model);
    told[1].fsync = 0.001;
    for (int round = 0; round < 2 * MODEL_WINDOW; round++) refresh(model);
    assert_string_equal(model->findings[0].code, "slow-spells.logged");
    assert_int_equal(model->verdict.health, MODEL_HEALTHY);
    model_free(model);
}

static void responses_that_are_lost_to_a_members_host_are_that_members_link(void **state)
{
    (void)state;
    Cetcdpb__ClientLink link = CETCDPB__CLIENT_LINK__INIT, *links[] = {&link};
    Cetcdpb__Report report = healthy_report(1);
    struct model *model = new_cluster();
    report.client_links = links;
    report.n_client_links = 1;
    link.host = TEXT("h2");
    link.is_heard = true;
    hear(model, &report);
    finds(model, "link-lossy", 2);
}

static void a_follower_that_gets_only_heartbeats_points_to_the_mtu(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) {
        for (size_t k = 0; k < MEMBERS; k++) told[i].received[k] = 500;
        told[i].committed = i == 2 ? 900 : 1000;
    }
    refresh(model);
    finds(model, "link-lossy", 3);
}

static void different_faults_on_a_members_links_are_one_finding(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    struct mesh mesh;
    mesh_init(&mesh);
    mesh.links[0][1].silence = mesh.links[1][0].silence = 4000;
    mesh.links[0][2].packets = 100;
    mesh.links[0][2].packets_lost = 30;
    assert_has(hear_mesh(model, &mesh)->text, "m1 cannot reach m2, m3");
    model_free(model);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_distance_is_quiet_if_it_is_intended),
        cmocka_unit_test(etcds_slow_links_show_in_our_reads),
        cmocka_unit_test(first_pages_from_far_away_are_not_late),
        cmocka_unit_test(a_late_first_status_of_etcd_prolongs_the_watch),
        cmocka_unit_test(one_long_wait_at_etcd_is_a_note),
        cmocka_unit_test(limits_on_time_start_from_the_round_trips),
        cmocka_unit_test(late_answers_from_all_members_are_the_paths),
        cmocka_unit_test(only_a_program_that_is_outside_excuses_a_member),
        cmocka_unit_test(a_member_that_nobody_vouches_for_is_not_healthy),
        cmocka_unit_test(a_balancer_that_fails_at_times_has_a_bad_backend),
        cmocka_unit_test(a_distant_client_is_no_fault),
        cmocka_unit_test(stalls_before_the_look_are_a_note),
        cmocka_unit_test(responses_that_are_lost_to_a_members_host_are_that_members_link),
        cmocka_unit_test(a_follower_that_gets_only_heartbeats_points_to_the_mtu),
        cmocka_unit_test(different_faults_on_a_members_links_are_one_finding),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
