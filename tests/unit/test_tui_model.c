/* What the dashboard concludes from responses, failures and the time that passes. */
#include "base/duration.h"
#include "tools/triage/collect/model.h"
#include "tools/triage/judge/refresh.h"
#include "tools/triage/report/report.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define WALL (INT64_C(1700000000) * SECOND)

static int64_t now;

static struct model *new_model(const char *const *endpoints, size_t count)
{
    struct model *model = model_new(SECOND);
    for (size_t i = 0; i < count; i++) model_add_endpoint(model, endpoints[i]);
    now = 100 * SECOND;
    return model;
}

static void refresh(struct model *model)
{
    now += SECOND;
    model_refresh(model, now, WALL + now);
}

/* Other contents of the next status responses. */
static const char *told_error;
static int64_t told_size = 50 << 20;

static void answer_status(struct model *model, size_t row, uint64_t id, uint64_t leader, uint64_t term)
{
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__StatusResponse status = ETCDSERVERPB__STATUS_RESPONSE__INIT;
    header.cluster_id = 0xc1;
    header.member_id = id;
    header.revision = 10;
    status.header = &header;
    status.version = (char *)(uintptr_t) "3.6.14";
    status.leader = leader;
    status.raftterm = term;
    status.raftindex = status.raftappliedindex = 50;
    char *errors[1] = {(char *)(uintptr_t)told_error};
    status.errors = errors;
    status.n_errors = told_error != NULL;
    status.dbsize = told_size;
    status.dbsizeinuse = 45 << 20;
    status.dbsizequota = 100 << 20;
    model_apply_status(model, model->members[row]->serial, &status, 400000, now);
}

static void list_members(struct model *model, size_t count)
{
    Etcdserverpb__Member members[3], *list[3];
    char *clients[3] = {(char *)(uintptr_t) "http://h1:2379", (char *)(uintptr_t) "http://h2:2379",
                        (char *)(uintptr_t) "http://h3:2379"};
    static const char *const names[] = {"m1", "m2", "m3"};
    for (size_t i = 0; i < count; i++) {
        etcdserverpb__member__init(&members[i]);
        members[i].id = i + 1;
        members[i].name = (char *)(uintptr_t)names[i];
        members[i].n_clienturls = 1;
        members[i].clienturls = &clients[i];
        list[i] = &members[i];
    }
    Etcdserverpb__MemberListResponse response = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;
    response.n_members = count;
    response.members = list;
    model_apply_members(model, &response, now, WALL + now);
}

static bool has_finding(const struct model *model, const char *text)
{
    for (size_t i = 0; i < model->finding_count; i++)
        if (strstr(model->findings[i].text, text) != NULL) return true;
    return false;
}

static bool has_event(const struct model *model, const char *text)
{
    for (size_t i = 0; i < model->event_count; i++)
        if (strstr(model_event_at(model, i)->text, text) != NULL) return true;
    return false;
}

/* A cluster of three members, found through one endpoint. Their disks are not measured. */
static struct model *healthy_cluster(void)
{
    static const char *const endpoints[] = {"h1:2379"};
    struct model *model = new_model(endpoints, 1);
    answer_status(model, 0, 1, 2, 7);
    list_members(model, 3);
    assert_int_equal(model->member_count, 3);
    answer_status(model, 1, 2, 2, 7);
    answer_status(model, 2, 3, 2, 7);
    refresh(model);
    return model;
}

static void the_members_of_a_cluster_are_found_from_one_endpoint(void **state)
{
    (void)state;
    struct model *model = healthy_cluster();
    assert_true(model_sees_no_fault(&model->verdict));
    assert_int_equal(model->voters_up, 3);
    assert_string_equal(model->members[0]->name, "m1");
    assert_string_equal(model->members[0]->endpoint, "h1:2379"); /* as the user has written it */
    assert_string_equal(model->members[2]->endpoint, "http://h3:2379");
    assert_int_equal(model->leader, 2);
    assert_false(model->leader_since_is_known);
    assert_int_equal(report_status(model), 1);
    model_free(model);
}

static void two_endpoints_of_one_member_share_a_row(void **state)
{
    (void)state;
    static const char *const endpoints[] = {"localhost:2379", "127.0.0.1:2379", "http://localhost:2379/"};
    struct model *model = new_model(endpoints, 3);
    assert_int_equal(model->member_count, 2);
    answer_status(model, 0, 5, 5, 1);
    answer_status(model, 1, 5, 5, 1);
    assert_int_equal(model->member_count, 1);
    model_free(model);
}

static void members_wait_until_endpoints_are_identified(void **state)
{
    (void)state;
    static const char *const endpoints[] = {"alias-of-one:2379"};
    struct model *model = new_model(endpoints, 1);
    list_members(model, 3);
    assert_int_equal(model->member_count, 1);
    assert_true(model->member_list.answered == 0); /* the list will be requested again */
    answer_status(model, 0, 2, 2, 7);
    list_members(model, 3);
    assert_int_equal(model->member_count, 3);
    assert_string_equal(model->members[0]->name, "m1"); /* sorted by name */
    assert_string_equal(model->members[1]->endpoint, "alias-of-one:2379");
    model_free(model);
}

static void a_member_that_goes_away_is_down_and_comes_back(void **state)
{
    (void)state;
    struct model *model = healthy_cluster();
    model_fail_status(model, model->members[2]->serial,
                      (struct model_failure){MODEL_REFUSED, "connection refused"});
    answer_status(model, 0, 1, 2, 7);
    answer_status(model, 1, 2, 2, 7);
    refresh(model);
    assert_false(model->members[2]->is_up);
    assert_int_equal(model->verdict.health, MODEL_DEGRADED);
    assert_true(has_finding(model, "m3 is down"));
    assert_true(has_event(model, "m3 does not answer"));
    assert_false(model_event_at(model, 0)->is_election);
    model_fail_status(model, model->members[2]->serial,
                      (struct model_failure){MODEL_LOGIN, "etcdserver: user name is empty"});
    model_refresh(model, now, WALL + now);
    assert_true(has_finding(model, "login needed"));
    assert_int_equal(report_status(model), 1);
    assert_true(model_age(model, &model->members[2]->status) == 2 * SECOND);

    for (size_t i = 0; i < 3; i++) answer_status(model, i, i + 1, 2, 7);
    refresh(model);
    assert_true(model_sees_no_fault(&model->verdict));
    assert_true(has_event(model, "m3 answers again"));
    assert_int_equal(model->finding_count, 0);
    model_free(model);
}

static void silence_makes_old_answers_unknown(void **state)
{
    (void)state;
    struct model *model = healthy_cluster();
    for (int i = 0; i < 3; i++) refresh(model);
    assert_true(model->members[0]->is_fresh); /* a response may take a while */
    refresh(model);
    refresh(model);
    assert_false(model->members[0]->is_fresh);
    assert_true(isnan(model->members[0]->quota_used));
    /* The dashboard cannot know whether the members are down or its connection is. */
    assert_int_equal(model->verdict.health, MODEL_UNKNOWN);
    assert_int_equal(model->verdict.writes, MODEL_NOT_KNOWN);
    assert_true(has_finding(model, "nothing answers"));
    model_free(model);
}

static void leader_changes_become_events(void **state)
{
    (void)state;
    struct model *model = healthy_cluster();
    for (size_t i = 0; i < 3; i++) answer_status(model, i, i + 1, 0, 8);
    refresh(model);
    assert_int_equal(model->verdict.health, MODEL_CRITICAL);
    assert_true(has_finding(model, "no leader"));
    assert_true(has_event(model, "leader m2 lost"));
    assert_true(model_event_at(model, 0)->is_election);
    for (size_t i = 0; i < 3; i++) answer_status(model, i, i + 1, 1, 8);
    refresh(model);
    assert_true(has_event(model, "leader m1 (term 8)"));
    assert_true(model->leader_since_is_known);
    assert_true(model_sees_no_fault(&model->verdict));
    model_free(model);
}

static void a_leader_that_nobody_can_tell_us_of_is_not_lost(void **state)
{
    (void)state;
    struct model *model = healthy_cluster();
    uint64_t term = model->term;
    for (size_t i = 0; i < 3; i++)
        model_fail_status(model, model->members[i]->serial,
                          (struct model_failure){MODEL_LOGIN_REFUSED, "no"});
    for (size_t i = 0; i < 5; i++) refresh(model);
    assert_int_equal(model->members_up, 0);
    assert_int_equal(model->leaderless_since, 0);
    assert_false(has_event(model, "leader m2 lost"));
    for (size_t i = 0; i < 3; i++) answer_status(model, i, i + 1, 2, term);
    refresh(model);
    assert_int_equal(model->leader, 2);
    assert_int_equal(model->election_count, 0);
    model_free(model);
}

static void writes_to_keys_without_a_slash_count_among_the_prefixes(void **state)
{
    (void)state;
    static struct traffic traffic;
    traffic_add(&traffic, BYTES_LITERAL("/a/b"), 1);
    traffic_add(&traffic, BYTES_LITERAL("flat"), 100);
    const struct traffic_row *most = traffic_most(traffic.prefixes, traffic.prefix_count);
    assert_true(bytes_equal(traffic_row_key(most), BYTES_LITERAL("flat")));
}

static void an_old_leader_of_a_lower_term_does_not_count(void **state)
{
    (void)state;
    struct model *model = healthy_cluster();
    answer_status(model, 0, 1, 3, 9);
    answer_status(model, 1, 2, 2, 7); /* an isolated leader that does not know the new term */
    answer_status(model, 2, 3, 3, 9);
    refresh(model);
    assert_int_equal(model->leader, 3);
    assert_int_equal(model->term, 9);
    model_free(model);
}

static void answer_all(struct model *model)
{
    for (size_t i = 0; i < 3; i++) answer_status(model, i, i + 1, 2, 7);
    refresh(model);
}

static void alarms_and_quota_are_found(void **state)
{
    (void)state;
    struct model *model = healthy_cluster();
    told_size = 90 << 20;
    answer_all(model);
    assert_true(has_finding(model, "m1 uses 90% of its quota"));
    assert_int_equal(model->verdict.health, MODEL_DEGRADED);
    told_error = "memberID:2 alarm:NOSPACE ";
    answer_all(model);
    assert_int_equal(model->verdict.health, MODEL_CRITICAL);
    assert_int_equal(model->verdict.writes, MODEL_NO);
    assert_int_equal(model->verdict.reads, MODEL_YES);
    assert_string_equal(model->findings[0].id, "no-space");
    assert_int_equal(model->finding_count, 1); /* one cause gives one finding */
    assert_true(has_event(model, "m2 NOSPACE alarm raised"));
    told_size = 50 << 20;
    answer_all(model);
    assert_string_equal(model->findings[0].id, "alarm-left");
    assert_string_equal(model->findings[0].command, "alarm disarm");
    told_error = NULL;
    answer_all(model);
    assert_true(has_event(model, "m2 NOSPACE alarm cleared"));
    assert_true(model_sees_no_fault(&model->verdict));
    model_free(model);
}

static void findings_keep_the_time_they_began(void **state)
{
    (void)state;
    struct model *model = healthy_cluster();
    told_size = 90 << 20;
    answer_all(model);
    int64_t since = model->findings[0].since;
    answer_all(model);
    assert_true(model->findings[0].since == since && since < model->wall);
    told_size = 50 << 20;
    model_free(model);
}

static void scrape_member(struct model *model, size_t row, double puts, double fast, double slow)
{
    struct scrape scrape;
    scrape_read(&scrape, BYTES_EMPTY, now);
    scrape.puts = puts;
    histogram_add(&scrape.fsync, 0.001, fast);
    histogram_add(&scrape.fsync, 0.016, fast);
    histogram_add(&scrape.fsync, 0.032, fast + slow);
    histogram_add(&scrape.fsync, INFINITY, fast + slow);
    model_apply_metrics(model, model->members[row]->serial, &scrape);
}

static void rates_and_percentiles_come_from_two_scrapes(void **state)
{
    (void)state;
    struct model *model = healthy_cluster();
    model->is_glance = true;
    scrape_member(model, 0, 100, 1000, 0);
    refresh(model);
    assert_true(model->members[0]->has_metrics);
    assert_true(isnan(model->members[0]->put_rate)); /* a rate needs two pages */
    scrape_member(model, 0, 150, 1000, 30);
    answer_all(model);
    assert_true(model->members[0]->put_rate == 50);
    assert_true(model->members[0]->fsync > 0.03);
    assert_ptr_equal(model->fsync_worst_member, model->members[0]);
    assert_true(has_finding(model, "the disk of m1 is slow"));
    assert_true(has_event(model, "m1 WAL fsync takes more than 10ms now"));
    /* After a failed request, the next page is not compared with the last one. */
    model_fail_metrics(model, model->members[0]->serial,
                       (struct model_failure){MODEL_OTHER_TROUBLE, "HTTP status 404"});
    refresh(model);
    assert_false(model->members[0]->has_metrics);
    assert_true(isnan(model->put_rate));
    scrape_member(model, 0, 10, 1000, 10);
    refresh(model);
    assert_true(isnan(model->members[0]->put_rate));
    model_free(model);
}

static void removed_members_disappear(void **state)
{
    (void)state;
    struct model *model = healthy_cluster();
    list_members(model, 2);
    assert_int_equal(model->member_count, 2);
    assert_true(has_event(model, "member m3 left"));
    list_members(model, 3);
    assert_true(has_event(model, "member m3 joined"));
    model_free(model);
}

static void the_report_has_the_verdict_and_the_members(void **state)
{
    (void)state;
    struct model *model = healthy_cluster();
    struct buf text = {0};
    report_text(model, NULL, &text);
    assert_non_null(strstr(buf_string(&text), "no fault seen"));
    assert_non_null(strstr(buf_string(&text), "m2"));
    buf_deinit(&text);

    struct buf json = {0};
    report_json(model, &json);
    assert_non_null(strstr(buf_string(&json), "\"no_fault_seen\": true"));
    buf_deinit(&json);
    model_free(model);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_members_of_a_cluster_are_found_from_one_endpoint),
        cmocka_unit_test(two_endpoints_of_one_member_share_a_row),
        cmocka_unit_test(members_wait_until_endpoints_are_identified),
        cmocka_unit_test(a_member_that_goes_away_is_down_and_comes_back),
        cmocka_unit_test(silence_makes_old_answers_unknown),
        cmocka_unit_test(leader_changes_become_events),
        cmocka_unit_test(a_leader_that_nobody_can_tell_us_of_is_not_lost),
        cmocka_unit_test(writes_to_keys_without_a_slash_count_among_the_prefixes),
        cmocka_unit_test(an_old_leader_of_a_lower_term_does_not_count),
        cmocka_unit_test(alarms_and_quota_are_found),
        cmocka_unit_test(findings_keep_the_time_they_began),
        cmocka_unit_test(rates_and_percentiles_come_from_two_scrapes),
        cmocka_unit_test(removed_members_disappear),
        cmocka_unit_test(the_report_has_the_verdict_and_the_members),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
