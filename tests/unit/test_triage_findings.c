/* Which findings triage reports, and which it must not. Each cluster is described in a few lines. */
#include "tests/unit/triage_cluster.h"
#include "tools/triage/collect/trend.h"

static void a_healthy_cluster_has_no_findings(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    model->is_glance = false;
    for (int i = 0; i < 600; i++) {
        refresh(model);
        /* A single slow write now and then is normal. */
        told[1].fsync = i % 20 == 0 ? 0.2 : 0.001;
        if (model->finding_count > 0) print_error("after %d s: %s\n", i, model->findings[0].text);
        assert_int_equal(model->finding_count, 0);
    }
    assert_int_equal(model->verdict.health, MODEL_HEALTHY);
    assert_int_equal(model->verdict.spare, 1);
    model_free(model);
}

static void a_read_of_our_own_that_overlaps_a_scrape_is_no_load(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    refresh(model);
    model->members[0]->own.ranges += 100;
    refresh(model);
    told[0].ranges = 100 / (rounds + 1.0);
    refresh(model);
    assert_true(model->members[0]->range_rate < 1);
    model_free(model);
}

static void reasons_for_a_silent_member_are_distinguished(void **state)
{
    (void)state;
    static const struct {
        enum model_trouble failure;
        const char *code;
        uint64_t member;
    } cases[] = {
        {MODEL_REFUSED, "member-down", 3},        {MODEL_UNREACHABLE, "member-unreachable", 3},
        {MODEL_HANGS, "member-hangs", 3},         {MODEL_EXPIRED, "certificate-expired", 3},
        {MODEL_TLS, "certificate-refused", 3},    {MODEL_LOGIN, "login-needed", 0},
        {MODEL_LOGIN_REFUSED, "login-needed", 0}, {MODEL_FORBIDDEN, "login-needed", 0},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct model *model = new_cluster();
        refresh(model);
        told[2].failure = cases[i].failure;
        told[0].active[2] = told[1].active[2] = 0;
        finds(model, cases[i].code, cases[i].member);
    }
}

/* A refresh at which the member list cannot be read. */
static void refresh_without_list(struct model *model)
{
    now += SECOND;
    for (size_t i = 0; i < MEMBERS; i++) tell_status(model, i);
    for (size_t i = 0; i < MEMBERS; i++) tell_metrics(model, i);
    model_refresh(model, now, WALL + now);
}

static void the_error_at_an_endpoint_decides_the_finding(void **state)
{
    (void)state;
    static const struct {
        enum model_trouble failure;
        const char *why, *page;
        enum sign sign;
    } cases[] = {
        {MODEL_EXPIRED, "remote error: tls: expired certificate", NULL, SIGN_CLIENT_EXPIRED},
        {MODEL_EXPIRED, "x509: certificate has expired or is not yet valid: current time A is after B", NULL,
         SIGN_SERVER_EXPIRED},
        {MODEL_EXPIRED, "x509: certificate has expired or is not yet valid: current time A is before B", NULL,
         SIGN_SERVER_NOT_YET_VALID},
        {MODEL_TLS, "remote error: tls: unknown certificate authority", NULL, SIGN_CLIENT_UNTRUSTED},
        {MODEL_TLS, "remote error: tls: bad certificate", NULL, SIGN_CLIENT_REFUSED},
        {MODEL_TLS, "x509: certificate signed by unknown authority", NULL, SIGN_SERVER_UNTRUSTED},
        {MODEL_TLS, "x509: certificate is valid for a, not b", NULL, SIGN_SERVER_NAME_MISSING},
        {MODEL_TLS, "tls: first record does not look like a TLS handshake", NULL, SIGN_LACKS_TLS},
        {MODEL_OTHER_TROUBLE, "error reading server preface: EOF", "", SIGN_ONLY_METRICS},
        {MODEL_OTHER_TROUBLE, "error reading server preface: EOF", "HTTP status 503", SIGN_ONLY_PAGES},
        {MODEL_OTHER_TROUBLE, "error reading server preface: EOF", NULL, SIGN_PORT_CLOSES},
        {MODEL_OTHER_TROUBLE, "dial tcp: address h: missing port in address", NULL, SIGN_BAD_ADDRESS},
        {MODEL_UNREACHABLE, "dial tcp: lookup h: no such host", NULL, SIGN_NAME_UNKNOWN},
        {MODEL_UNREACHABLE, "dial tcp h:1: connect: network is unreachable", NULL, SIGN_NO_ROUTE_HERE},
        {MODEL_REFUSED, "connection refused", NULL, SIGN_NONE},
        {MODEL_HANGS, "authentication handshake failed: tls: handshake timed out", NULL, SIGN_NONE},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct model *model = new_cluster();
        for (size_t k = 0; k < MEMBERS; k++) {
            told[k].failure = cases[i].failure;
            told[k].why = cases[i].why;
            told[k].page = cases[i].page;
        }
        refresh_without_list(model);
        assert_int_equal(model->finding_count, 1);
        assert_int_equal(model->verdict.health, MODEL_UNKNOWN);
        assert_int_equal(model->findings[0].sign, cases[i].sign);
        model_free(model);
    }
}

static void a_row_says_what_the_finding_says(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    told[2].failure = MODEL_REFUSED; /* while the others reach it */
    refresh(model);
    assert_string_equal(model_member_state(model, model->members[2]), "away");
    told[2].failure = MODEL_HANGS;
    told[2].page = "";
    refresh(model);
    assert_string_equal(model_member_state(model, model->members[2]), "busy");
    assert_first(model, "member-hangs");
    told[2].page = NULL;
    refresh(model);
    assert_string_equal(model_member_state(model, model->members[2]), "silent");
    model_free(model);

    model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) told[i].failure = MODEL_HANGS;
    refresh_without_list(model);
    model_apply_local(model, 1, "0\tHOST_PROCESS\n0\tHOST_WAITS\n");
    refresh_without_list(model);
    assert_string_equal(model->verdict.why, "local member waits");
    assert_string_equal(model_member_state(model, model->members[0]), "waits");
    assert_string_equal(model_member_state(model, model->members[1]), "silent");
    assert_first(model, "local-member.waits");
    model_free(model);
}

static void without_a_leader_and_a_login_no_voters_are_counted(void **state)
{
    (void)state;
    static const enum model_trouble troubles[] = {MODEL_LOGIN, MODEL_LOGIN_SLOW, MODEL_OTHER_TROUBLE};
    for (size_t i = 0; i < sizeof(troubles) / sizeof(troubles[0]); i++) {
        struct model *model = new_cluster();
        told[0] = (struct told){.failure = troubles[i], .page = ""};
        told[1].failure = told[2].failure = MODEL_REFUSED;
        refresh_without_list(model);
        assert_int_equal(model->verdict.health, MODEL_CRITICAL);
        assert_first(model, "login-blocked");
        for (size_t k = 0; k < model->finding_count; k++)
            assert_string_not_equal(model->findings[k].id, "quorum-lost");
        model_free(model);
    }
}

static void without_the_member_list_no_endpoint_is_called_a_strangers(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[0].is_learner = true;
    told[0].leader = 2;
    told[0].active[1] = told[0].active[2] = 0;
    told[1].failure = told[2].failure = MODEL_REFUSED;
    model_fail(&model->member_list, (struct model_failure){MODEL_OTHER_TROUBLE, "not supported for learner"});
    refresh_without_list(model);
    assert_int_equal(model->finding_count, 1);
    assert_string_equal(model->verdict.why, "no voter answers");
    model_free(model);
}

static void the_term_is_known_without_a_leader(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) told[i].leader = 0;
    refresh(model);
    assert_int_equal(model->term, 5);
    model_free(model);
}

static void mistakes_in_the_membership_are_named(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[2].failure = MODEL_REFUSED;
    told[2].url = "";
    told[0].active[2] = told[1].active[2] = 0;
    finds(model, "member-unstarted.founder", 4);

    model = new_cluster();
    told[1].name = told[2].name = "";
    told[1].url = told[2].url = "";
    told[1].failure = told[2].failure = MODEL_REFUSED;
    told[0].leader = 0;
    refresh(model);
    assert_first(model, "quorum-lost.unstarted");
    model_free(model);

    model = new_cluster();
    told[2].name = "m2";
    finds(model, "same-name", 3);
}

static void a_lost_quorum_is_a_single_finding(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    told[1].failure = told[2].failure = MODEL_REFUSED;
    told[0].leader = 0;
    refresh(model);
    assert_int_equal(model->verdict.health, MODEL_CRITICAL);
    finds(model, "quorum-lost", 0);
}

static void a_majority_out_of_reach_may_still_work(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    told[1].failure = told[2].failure = MODEL_UNREACHABLE;
    told[0].leader = 0;
    refresh(model);
    assert_first(model, "quorum-lost.this-side");
    assert_int_equal(model->verdict.health, MODEL_CRITICAL);
    assert_int_equal(model->verdict.writes, MODEL_NOT_KNOWN);
    told[2].failure = MODEL_REFUSED;
    refresh(model);
    assert_int_equal(model->verdict.writes, MODEL_NO);
    assert_first(model, "quorum-lost");
    model_free(model);
}

static void the_revision_goes_back_with_a_restore(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    model->revision = 5000;
    told[0].failure = MODEL_REFUSED;
    refresh(model);
    assert_int_equal(model->revision, 5000);
    told[0].failure = MODEL_ANSWERS;
    refresh(model);
    assert_int_equal(model->revision, 1000);
    model_free(model);
}

static void a_local_member_that_was_removed_is_not_to_be_started(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    told[2].failure = MODEL_REFUSED;
    told[0].active[2] = told[1].active[2] = 0;
    refresh(model);
    model_apply_local(model, 3, "0\tHOST_GONE\n");
    refresh(model);
    assert_first(model, "local-member");
    model_member_by_serial(model, 3)->listed = false;
    model_refresh(model, now, WALL + now);
    assert_first(model, "member-removed");
    model_free(model);
}

static void the_quorum_is_lost_before_the_leader_steps_down(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    told[1].failure = told[2].failure = MODEL_REFUSED;
    refresh(model);
    assert_int_equal(model->verdict.writes, MODEL_YES); /* the leader still reaches them */
    told[0].active[1] = told[0].active[2] = 0;
    refresh(model);
    assert_int_equal(model->verdict.writes, MODEL_NO);
    assert_int_equal(model->verdict.reads, MODEL_NO);
    finds(model, "quorum-lost", 0);
}

static void an_election_is_not_a_lost_quorum(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    for (size_t i = 0; i < MEMBERS; i++) told[i].leader = 0;
    finds(model, "no-leader", 0);
}

static void without_answers_the_health_is_unknown(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    for (size_t i = 0; i < MEMBERS; i++) told[i].failure = MODEL_UNREACHABLE;
    refresh(model);
    assert_int_equal(model->verdict.health, MODEL_UNKNOWN);
    assert_int_equal(model->verdict.writes, MODEL_NOT_KNOWN);
    finds(model, "nothing-reachable", 0);
}

static void a_link_on_which_votes_are_ignored_is_not_cut(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[2].leader = 0;
    told[1].received[2] = 100;
    for (int i = 0; i < 3; i++) refresh(model);
    assert_string_equal(strchr(model->findings[0].text, ':'), ": m3 cannot reach m1");
    told[2].fsync = told[0].fsync = 0; /* only a disk that finishes no sync is suspected */
    refresh(model);
    assert_string_equal(strchr(model->findings[0].text, ':'), ": no messages pass between m3 and m1");
    model_free(model);
}

static void a_member_whose_messages_arrive_does_not_hang(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[1].failure = MODEL_HANGS;
    told[0].received[1] = 100;
    for (int i = 0; i < 2; i++) refresh(model);
    assert_non_null(strstr(model->findings[0].cause, "file descriptors"));
    assert_null(strstr(model->findings[0].advice, "network"));
    finds(model, "client-path.timeout", 2);
}

static void what_has_aged_while_this_program_was_held_up_is_still_current(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    Cetcdpb__Report report = healthy_report(2);
    hear(model, &report);
    told[1].failure = MODEL_HANGS;
    refresh(model);

    model->own_delay = model->slack = 10 * SECOND;
    model_refresh(model, now + model->own_delay, WALL + now + model->own_delay);
    assert_int_equal(model->members_up, 2);
    assert_non_null(model->members[1]->report);
    model_free(model);
}

static void a_request_is_blamed_only_if_most_members_took_long_over_it(void **state)
{
    (void)state;
    Cetcdpb__Occurrence once = CETCDPB__OCCURRENCE__INIT, *recent[] = {&once};
    Cetcdpb__Condition slow = CETCDPB__CONDITION__INIT, *conditions[] = {&slow};
    Cetcdpb__Report report = healthy_report(1);
    once.took = 3000;
    slow.kind = CETCDPB__CONDITION__KIND__SLOW_APPLY;
    slow.detail = (char *)(uintptr_t) "lease_revoke";
    slow.is_effect = true;
    slow.recent = recent;
    report.conditions = conditions;
    report.n_conditions = slow.n_recent = 1;

    struct model *model = new_cluster();
    hear(model, &report);
    assert_first(model, "none");

    report.member_id = 2;
    hear(model, &report);
    assert_first(model, "slow-requests.single");
    assert_int_equal(model->findings[0].sign, SIGN_SLOW_REVOKE);
    model_free(model);
}

static void a_renewed_certificate_that_is_not_served_is_named(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[1].certificate_days = 5;
    model_apply_local(
        model, 0,
        "member\t2\ncertificate\tserver\tok\t1\t1\t1\t1900000000\t/server.crt\n0\tHOST_STARTED\t5\n");
    finds(model, "host-certificates.unused", 2);
}

static void a_member_that_is_cut_off_is_named(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    told[1].leader = 0; /* the connections still look active */
    told[1].fsync = 0;
    finds(model, "partition.or-disk", 2);
    model = new_cluster();
    told[1].leader = 0;
    told[1].received[2] = 100; /* only the leader is silent, and its disk works */
    finds(model, "partition", 2);
    model = new_cluster();
    told[0].active[1] = told[1].active[0] = told[1].fsync = 0;
    finds(model, "partition.or-disk", 2);
    model = new_cluster();
    told[0].active[2] = told[1].active[2] = 0; /* the connections from member 3 still work */
    told[0].received[1] = told[0].received[2] = told[1].received[0] = 100; /* and no disk holds anybody up */
    finds(model, "peer-url-wrong", 3);
}

/* The leader's messages take seconds: the member loses the leader for a moment, but still hears it. */
static void a_slow_connection_is_not_a_cut_one(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[1].received[0] = 100;
    refresh(model);
    refresh(model);
    told[1].leader = 0;
    refresh(model);
    assert_int_equal(model->finding_count, 0);
    told[1].applied = 80000;
    finds(model, "behind", 2);
}

static void a_slow_disk_is_slower_than_the_others(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[2].fsync = 0.128;
    finds(model, "disk-slow", 3);
    model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) told[i].fsync = 0.064;
    finds(model, "disks-slow", 0);
}

static void wrong_clocks_and_expiring_certificates_are_found(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[1].clock_ahead = -9;
    finds(model, "clock-off", 2);
    model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) told[i].clock_ahead = 30;
    finds(model, "clock-off", 0);
    model = new_cluster();
    told[2].certificate_days = 10.5;
    finds(model, "certificate-expires", 3);
    model = new_cluster();
    told[2].certificate_days = -0.15; /* the connection that shows it is older */
    finds(model, "certificate-expires", 3);
    model = new_cluster();
    told[2].is_closed = true;
    finds(model, "certificate-expired", 3);
}

static void heavy_loads_and_other_problems_are_found(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[0].sent = 50e6;
    told[0].ranges = 5;
    finds(model, "reads-everything", 1);
    model = new_cluster();
    told[1].slow_watchers = 5000;
    finds(model, "slow-watchers", 2);
    model = new_cluster();
    told[1].applied = 80000;
    finds(model, "behind", 2);
    model = new_cluster();
    told[0].started = -290;
    told[0].leader_changes = told[2].leader_changes = 8;
    finds(model, "leader-flaps", 0);
    model = new_cluster();
    told[0].started = -290;
    told[0].leader_changes = told[2].leader_changes = 8;
    told[0].leader_moves = 6;
    finds(model, "leader-flaps.moved", 0);
    model = new_cluster();
    told[0].log_wait = 12;
    finds(model, "disk-hangs", 1);
    model = new_cluster();
    told[2].disk_space = 100 << 20;
    finds(model, "disk-full", 3);
    model = new_cluster();
    told[1].version = "3.6.1";
    finds(model, "versions-mixed", 0);
    model = new_cluster();
    told[1].error = "etcdserver: something new";
    finds(model, "errors-reported", 2);
    model = new_cluster();
    told[1].hides_metrics = true;
    finds(model, "metrics-unread", 2);
}

/* The finding about m2, which has logged this once, some seconds ago, and something harmless twice. */
static const struct model_finding *finding_of_logged(struct model *model, const char *message,
                                                     Cetcdpb__Resource resource, uint32_t seconds)
{
    Cetcdpb__Occurrence once = CETCDPB__OCCURRENCE__INIT, *recent[] = {&once, &once};
    Cetcdpb__Condition logged = CETCDPB__CONDITION__INIT, harmless = CETCDPB__CONDITION__INIT,
                       *conditions[] = {&harmless, &logged};
    Cetcdpb__Report report = healthy_report(2);
    once.age = seconds * 1000;
    logged.message = (char *)(uintptr_t)message;
    logged.resource = resource;
    logged.recent = harmless.recent = recent;
    logged.count = logged.n_recent = 1;
    harmless.message = (char *)(uintptr_t) "failed to send traces";
    harmless.resource = CETCDPB__RESOURCE__SETTINGS;
    harmless.count = harmless.n_recent = 2;
    report.conditions = conditions;
    report.n_conditions = 2;
    hear(model, &report);
    assert_non_null(strstr(model->findings[0].text, message));
    return &model->findings[0];
}

static void a_grave_report_comes_first_and_stays_as_a_note(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    assert_int_equal(finding_of_logged(model, "rebuilt", CETCDPB__RESOURCE__DISK, 20)->severity,
                     MODEL_WARNING);
    assert_int_equal(finding_of_logged(model, "rebuilt", CETCDPB__RESOURCE__DISK, 400)->severity, MODEL_NOTE);
    assert_int_equal(finding_of_logged(model, "cannot use the new certificate",
                                       CETCDPB__RESOURCE__CERTIFICATES, 400)
                         ->sign,
                     SIGN_NEW_CERTIFICATE);
    model_free(model);
}

static void refusals_that_a_scanner_may_cause_are_only_a_note(void **state)
{
    (void)state;
    Cetcdpb__Occurrence once = CETCDPB__OCCURRENCE__INIT, *recent[] = {&once, &once, &once};
    Cetcdpb__Condition logged = CETCDPB__CONDITION__INIT, *conditions[] = {&logged};
    Cetcdpb__Report report = healthy_report(2);
    logged.message = (char *)(uintptr_t) "rejected connection on client endpoint";
    logged.recent = recent;
    logged.count = logged.n_recent = 3;
    report.conditions = conditions;
    report.n_conditions = 1;
    struct model *model = new_cluster();
    logged.resource = CETCDPB__RESOURCE__CLIENTS;
    hear(model, &report);
    assert_int_equal(model->verdict.health, MODEL_HEALTHY);
    assert_first(model, "errors-reported");
    logged.resource = CETCDPB__RESOURCE__CERTIFICATES;
    hear(model, &report);
    assert_int_equal(model->verdict.health, MODEL_DEGRADED);
    model_free(model);
}

static void the_cause_fits_the_error_of_a_link(void **state)
{
    (void)state;
    static const struct {
        const char *error;
        enum sign sign;
    } cases[] = {
        {"dial tcp h1:2380: connect: cannot assign requested address", SIGN_PEER_NO_PORT},
        {"remote error: tls: protocol version not supported", SIGN_TLS_VERSIONS},
        {"remote error: tls: bad certificate", SIGN_PEER_ALERT},
        {"x509: nobody has listed this", SIGN_PEER_INVALID},
        {"nobody has listed this", SIGN_NONE},
        {"answered with status 503", SIGN_PEER_STATUS},
        {"answered with status 412", SIGN_PEER_FOREIGN},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        Cetcdpb__Link link = CETCDPB__LINK__INIT, *links[] = {&link};
        Cetcdpb__Report report = healthy_report(2);
        link.peer = 1;
        link.age = 60000;
        link.dial_error = (char *)(uintptr_t)cases[i].error;
        report.links = links;
        report.n_links = 1;
        struct model *model = new_cluster();
        hear(model, &report);
        assert_int_equal(model->finding_count, 1);
        assert_non_null(strstr(model->findings[0].evidence[0], cases[i].error));
        assert_true(model->findings[0].sign == cases[i].sign ||
                    strcmp(model->findings[0].code, "peer-url-wrong.outgoing") == 0);
        model_free(model);
    }
}

/* m2 has heard nothing from m1 for a while, and cannot connect to it. */
static const struct model_finding *finding_of_link(struct model *model, const char *error)
{
    Cetcdpb__Link link = CETCDPB__LINK__INIT, *links[] = {&link};
    Cetcdpb__Report report = healthy_report(2);
    link.peer = 1;
    link.age = link.silence = 60000;
    link.dial_error = (char *)(uintptr_t)error;
    report.links = links;
    report.n_links = 1;
    hear(model, &report);
    return &model->findings[0];
}

static void a_peer_url_that_answers_is_not_cut(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    assert_string_equal(finding_of_link(model, "answered with status 404")->id, "peer-url-wrong");
    model_free(model);
}

static void who_refuses_a_certificate_tells_why(void **state)
{
    (void)state;
    Cetcdpb__Occurrence once = CETCDPB__OCCURRENCE__INIT, *recent[] = {&once};
    Cetcdpb__Condition logged = CETCDPB__CONDITION__INIT, *conditions[] = {&logged};
    Cetcdpb__Report report = healthy_report(1);
    logged.message = (char *)(uintptr_t) "rejected connection on peer endpoint";
    logged.detail = (char *)(uintptr_t) "certificate serial 5 revoked";
    logged.recent = recent;
    logged.count = logged.n_recent = report.n_conditions = 1;
    report.conditions = conditions;
    Cetcdpb__ConditionsResponse response = CETCDPB__CONDITIONS_RESPONSE__INIT;
    response.report = &report;
    struct model *model = new_cluster();
    refresh(model);
    model_apply_conditions(model, 1, &response, now + SECOND);
    assert_int_equal(finding_of_link(model, "remote error: tls: bad certificate")->sign, SIGN_PEER_REVOKED);
    model_free(model);
}

static void a_port_that_may_not_be_used_is_no_file(void **state)
{
    (void)state;
    Cetcdpb__Report report = healthy_report(2);
    report.last_words = (char *)(uintptr_t) "listen tcp h2:443: bind: permission denied";
    struct model *model = new_cluster();
    hear(model, &report);
    told[1].failure = MODEL_REFUSED;
    finds(model, "member-failed", 2);
}

static void a_full_disk_does_not_hide_the_error_of_another(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    finding_of_logged(model, "rebuilt", CETCDPB__RESOURCE__DISK, 20);
    told[2].disk_space = 1e8;
    refresh(model);
    assert_first(model, "errors-reported");
    assert_string_equal(model->findings[1].code, "disk-full");
    model_free(model);
}

static void endpoints_beyond_the_limit_are_told(void **state)
{
    (void)state;
    struct model *model = model_new(SECOND);
    for (int i = 0; i < MODEL_MEMBERS_MAX + 6; i++) {
        char endpoint[32];
        snprintf(endpoint, sizeof(endpoint), "http://h%d:2379", i);
        model_add_endpoint(model, endpoint);
    }
    size_t dropped = model->endpoints_dropped;
    assert_int_equal(dropped, 6);
    model_free(model);
    model = new_cluster();
    model->endpoints_dropped = dropped;
    finds(model, "members-dropped", 0);
}

static void a_quota_that_will_soon_be_full_is_predicted(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (int i = 0; i < 65; i++) {
        if (i % 4 == 0) told[0].size++;
        refresh(model);
    }
    assert_first(model, "quota-high.growing");
    tell_usage(model, 1 << 20, 44 << 20);
    refresh(model);
    assert_first(model, "quota-high.history");
    model_free(model);
}

/* Restarts one member after the other. Each finding must appear and disappear with its cause. */
static void a_rolling_restart_is_reported_step_by_step(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    model->is_glance = false;
    refresh(model);
    for (size_t i = 0; i < MEMBERS; i++) {
        told[i].failure = MODEL_REFUSED;
        for (size_t k = 0; k < MEMBERS; k++) {
            told[k].leader = i == 0 ? 2 : 1;
            told[k].active[i] = 0;
        }
        refresh(model);
        assert_int_equal(model->finding_count, 1);
        assert_string_equal(model->findings[0].id, "member-down");
        told[i].failure = MODEL_ANSWERS;
        told[i].started = rounds;
        told[i].leader = 0; /* it has just started and knows no leader */
        for (size_t k = 0; k < MEMBERS; k++) told[k].active[i] = 1;
        refresh(model);
        assert_int_equal(model->finding_count, 0);
        told[i].leader = i == 0 ? 2 : 1;
        refresh(model);
        assert_int_equal(model->finding_count, 0);
    }
    model_free(model);
}

static bool shows(const struct model_finding *finding, const char *part)
{
    for (size_t i = 0; i < finding->evidence_count; i++)
        if (strstr(finding->evidence[i], part) != NULL) return true;
    return false;
}

/* At a distant member, each scrape may catch another quick write in flight. */
static void writes_that_scrapes_catch_in_flight_are_not_slow(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) told[i].read = MILLISECOND;
    told[2].opened = 1.5;
    told[2].open_writes = 1;
    for (int i = 0; i < 5; i++) refresh(model);
    assert_int_equal(model->finding_count, 0);
    model_free(model);
}

static void write_times_from_a_histogram_are_shown_as_bounds(void **state)
{
    (void)state;
    static const struct {
        double quick, slow, slowest; /* writes of up to 0.1s, of 0.25s to 0.5s, and of more */
        const char *text;
    } cases[] = {{0, 10, 0, "writes at m1 take 250ms to 500ms"},
                 {0, 0, 10, "writes at m1 take more than 500ms"},
                 {7, 3, 0, "writes at m1 often take more than 200ms"}};
    static struct scrape before, after;

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct experience experience;
        struct buf text = {0};
        scrape_read(&before, BYTES_EMPTY, 0);
        scrape_read(&after, BYTES_EMPTY, SECOND);
        histogram_add(&after.write, 0.1, cases[i].quick);
        histogram_add(&after.write, 0.25, cases[i].quick);
        histogram_add(&after.write, 0.5, cases[i].quick + cases[i].slow);
        histogram_add(&after.write, INFINITY, cases[i].quick + cases[i].slow + cases[i].slowest);

        experience_init(&experience);
        experience_derive(&experience, (const struct scrape *[]){&after, &before}, 2, SECOND, SECOND);
        experience_describe(&text, &experience, "m1");
        assert_string_equal(buf_string(&text), cases[i].text);
        buf_deinit(&text);
    }
}

static void a_symptom_without_a_cause_is_a_finding(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) told[i].read = MILLISECOND;
    for (int i = 0; i < 70; i++) refresh(model);
    told[2].read = 900 * MILLISECOND;
    refresh(model);
    assert_int_equal(model->verdict.health, MODEL_HEALTHY); /* once is an accident */
    for (int i = 0; i < 10; i++) refresh(model);
    assert_int_equal(model->verdict.health, MODEL_DEGRADED);
    finds(model, "unexplained", 3);
}

static void a_slow_status_is_a_clue_only_if_it_accounts_for_the_reads(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (int i = 0; i < 15; i++) {
        told[2].status = (i % 5 == 0 ? 1 : 300) * MILLISECOND; /* a steady delay would be a distance */
        told[2].read = 300 * MILLISECOND;
        refresh(model);
    }
    assert_first(model, "unexplained");
    assert_true(shows(&model->findings[0], "even a status request"));
    told[2].read = 1900 * MILLISECOND;
    for (int i = 0; i < 15; i++) refresh(model);
    assert_first(model, "unexplained");
    assert_false(shows(&model->findings[0], "even a status request"));
    model_free(model);
}

static void one_look_lasts_until_growth_can_be_predicted(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) told[i].growth = (50 << 20) / 400.0;
    do refresh(model);
    while ((unsigned)rounds <= model->patience);
    assert_int_equal(model->finding_count, 1);
    finds(model, "quota-high.growing", 1);
}

static void a_bulk_load_is_a_note_that_ends_with_it(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (int second = 1; second < 120; second++) {
        for (size_t i = 0; i < MEMBERS; i++) {
            told[i].growth = second <= 15 ? 1e-12 : 0; /* the metrics then have the size */
            if (second < 15) told[i].size = told[i].in_use = 3 * second;
        }
        refresh(model);
        assert_int_equal(model->verdict.health, second == 1 ? MODEL_UNKNOWN : MODEL_HEALTHY);
        assert_int_equal(model->finding_count, second > 3 && second <= 15); /* one pause is no end */
    }
    model_free(model);
}

static void a_flood_is_no_note_once_room_is_short(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) told[i].size = told[i].in_use = 20;
    refresh(model);
    for (int used = 20; used < 80; used += 2) {
        for (size_t i = 0; i < MEMBERS; i++) {
            told[i].growth = 1e-12;
            told[i].size = told[i].in_use = used;
        }
        refresh(model);
        assert_int_equal(model->verdict.health, used < 50 ? MODEL_HEALTHY : MODEL_DEGRADED);
    }
    model_free(model);
}

static void a_rise_in_bursts_is_a_trend(void **state)
{
    (void)state;
    for (int period = 1; period <= 3; period++) {
        struct model *model = new_cluster();
        told[0].growth = 1e-12;
        for (int second = 0; second <= 9; second++) {
            told[0].size += second % period == 0;
            refresh(model);
        }
        const struct trend trend = TREND(model->members[0], db_size, 0);
        assert_true(trend.steps >= 3 && trend.scrapes >= 5);
        model_free(model);
    }
}

static void free_pages_do_not_hide_a_large_history(void **state)
{
    (void)state;
    for (int in_use = 75; in_use > 0; in_use -= 20) {
        struct model *model = new_cluster();
        for (size_t i = 0; i < MEMBERS; i++) {
            told[i].size = 90;
            told[i].in_use = in_use;
        }
        refresh(model);
        tell_usage(model, 1 << 20, (uint64_t)(in_use - 1) << 20);
        finds(model, in_use > 25 ? "quota-high.history" : "quota-high.free-pages", 1);
    }
}

static void a_backup_is_no_large_read_and_a_pool_is_no_churn(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[0].sent = 50e6;
    told[0].ranges = told[0].snapshots = 1;
    told[1].opened = told[1].kept = 100;
    for (int i = 0; i < 3; i++) refresh(model);
    assert_first(model, "none");
    told[1].kept = 0;
    finds(model, "connection-churn", 2);
}

static void a_deposed_leader_is_no_second_one(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) told[i].read = MILLISECOND;
    refresh(model);
    told[0].read = 0;
    told[0].active[1] = told[0].active[2] = told[1].active[0] = told[2].active[0] = 0;
    told[1].leader = told[2].leader = 3;
    for (int i = 0; i < 3; i++) refresh(model);
    assert_string_equal(model->findings[0].id, "partition");
    told[0].read = MILLISECOND;
    for (size_t i = 0; i < MEMBERS; i++) model->members[i]->hash = (struct model_hash){i == 0, 1000, 0};
    finds(model, "two-leaders", 1);
}

static void a_fault_explains_only_the_symptoms_that_it_can_cause(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[1].fsync = 0.5;
    told[1].read = told[2].read = 900 * MILLISECOND;
    for (int i = 0; i < 3; i++) refresh(model);
    assert_int_equal(model->finding_count, 2);
    assert_true(shows(&model->findings[0], "reads at m2 take 900ms"));
    assert_string_equal(model->findings[1].id, "unexplained");
    assert_int_equal(model->findings[1].member, 3);
    model_free(model);
    model = new_cluster();
    told[0].fsync = 0.5; /* the leader's */
    told[1].read = told[2].read = 900 * MILLISECOND;
    finds(model, "disk-slow", 1);
}

static void no_member_may_fail_if_the_followers_do_not_reach_each_other(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[1].active[2] = 0;
    refresh(model);
    assert_int_equal(model->verdict.writes, MODEL_YES);
    assert_int_equal(model->verdict.spare, 0);
    model_free(model);
}

static void a_fault_that_comes_and_goes_stays_for_a_while(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    model->is_glance = false;
    for (int i = 0; i < 30; i++) {
        told[2].failure = i % 10 == 3 ? MODEL_UNREACHABLE : MODEL_ANSWERS;
        told[0].active[2] = told[1].active[2] = told[2].failure == MODEL_ANSWERS;
        refresh(model);
        assert_int_equal(model->finding_count, i % 10 == 3 || i > 23);
    }
    assert_true(model->findings[0].is_intermittent);
    assert_true(shows(&model->findings[0], "3 times"));
    for (int i = 0; i < 60; i++) refresh(model);
    assert_int_equal(model->verdict.health, MODEL_HEALTHY);
    model_free(model);
}

static void a_member_that_has_just_ended_is_watched_until_the_others_notice(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    told[2].failure = MODEL_REFUSED;
    refresh(model);
    assert_false(model->is_decided);
    told[0].active[2] = told[1].active[2] = 0;
    refresh(model);
    assert_true(model->is_decided);
    model_free(model);
}

static void few_refusals_count_if_they_go_on(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[2].refused = 2;
    for (int i = 0; i < 4; i++) refresh(model);
    assert_int_equal(model->finding_count, 0);
    finds(model, "calls-refused", 3);
}

static void metrics_that_never_arrive_are_not_blamed_on_a_proxy(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[2].hides_metrics = true;
    refresh(model);
    model_fail_metrics(model, 3, (struct model_failure){MODEL_HANGS, "context deadline exceeded"});
    model_refresh(model, now, WALL + now);
    assert_int_equal(model->verdict.health, MODEL_DEGRADED);
    assert_first(model, "metrics-unread.hangs");
    model_free(model);
}

/* A name or address that comes from a member must not appear in a suggested command. */
static void suggested_commands_never_contain_a_members_text(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    snprintf(model->members[2]->endpoint, sizeof(model->members[2]->endpoint), "http://h3:1 --x '$(id)'");
    told[2].failure = MODEL_OTHER_TROUBLE;
    told[0].active[2] = told[1].active[2] = 0;
    refresh(model);
    assert_first(model, "member-unreachable.fails");
    assert_string_equal(model->findings[0].command, "");
    model_free(model);
}

static void loads_that_only_the_counters_of_etcd_show_are_found(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[1].logins = 20;
    finds(model, "login-storm", 2);

    model = new_cluster();
    told[0].compactions = 1;
    refresh(model);
    finds(model, "compacts-often", 0);

    model = new_cluster();
    told[0].locked = told[2].locked = 200;
    for (int i = 0; i < 3; i++) refresh(model);
    finds(model, "lock-held", 0);

    model = new_cluster();
    told[1].size = 90;
    refresh(model);
    assert_string_equal(model->findings[0].command, "--endpoints=http://h2:2379 defrag");
    finds(model, "quota-high.free-pages", 2);
}

static void a_member_that_falls_silent_during_a_look_is_not_healthy(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    told[1].failure = MODEL_HANGS;
    refresh(model);
    told[1].failure = MODEL_ANSWERS;
    finds(model, "unexplained", 2);
}

/* The original etcd accepts connections while it loads its database, but answers neither clients nor peers. */
static struct model *watch_slow_start(void)
{
    struct model *model = new_cluster();
    told[1].started = -60;
    told[1].failure = MODEL_HANGS;
    told[0].active[1] = told[2].active[1] = 0;
    for (int i = 0; i < 3; i++) {
        refresh(model);
        model_time_metrics(model, 2, 2 * SECOND);
        told[0].unsent[1] += 10;
    }
    told[1].failure = MODEL_ANSWERS;
    told[1].read = MILLISECOND;
    told[0].active[1] = told[2].active[1] = 1;
    refresh(model);
    return model;
}

static void a_slow_start_is_not_blamed_on_the_network_but_later_losses_are(void **state)
{
    (void)state;
    finds(watch_slow_start(), "unexplained", 2);

    struct model *model = watch_slow_start();
    told[0].unsent[1] += 10;
    finds(model, "link-lossy", 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_healthy_cluster_has_no_findings),
        cmocka_unit_test(a_read_of_our_own_that_overlaps_a_scrape_is_no_load),
        cmocka_unit_test(reasons_for_a_silent_member_are_distinguished),
        cmocka_unit_test(the_error_at_an_endpoint_decides_the_finding),
        cmocka_unit_test(a_row_says_what_the_finding_says),
        cmocka_unit_test(without_a_leader_and_a_login_no_voters_are_counted),
        cmocka_unit_test(without_the_member_list_no_endpoint_is_called_a_strangers),
        cmocka_unit_test(the_term_is_known_without_a_leader),
        cmocka_unit_test(mistakes_in_the_membership_are_named),
        cmocka_unit_test(a_lost_quorum_is_a_single_finding),
        cmocka_unit_test(a_majority_out_of_reach_may_still_work),
        cmocka_unit_test(the_revision_goes_back_with_a_restore),
        cmocka_unit_test(a_local_member_that_was_removed_is_not_to_be_started),
        cmocka_unit_test(the_quorum_is_lost_before_the_leader_steps_down),
        cmocka_unit_test(an_election_is_not_a_lost_quorum),
        cmocka_unit_test(without_answers_the_health_is_unknown),
        cmocka_unit_test(a_member_that_is_cut_off_is_named),
        cmocka_unit_test(what_has_aged_while_this_program_was_held_up_is_still_current),
        cmocka_unit_test(a_link_on_which_votes_are_ignored_is_not_cut),
        cmocka_unit_test(a_member_whose_messages_arrive_does_not_hang),
        cmocka_unit_test(a_request_is_blamed_only_if_most_members_took_long_over_it),
        cmocka_unit_test(a_renewed_certificate_that_is_not_served_is_named),
        cmocka_unit_test(a_slow_connection_is_not_a_cut_one),
        cmocka_unit_test(a_slow_disk_is_slower_than_the_others),
        cmocka_unit_test(wrong_clocks_and_expiring_certificates_are_found),
        cmocka_unit_test(heavy_loads_and_other_problems_are_found),
        cmocka_unit_test(a_grave_report_comes_first_and_stays_as_a_note),
        cmocka_unit_test(refusals_that_a_scanner_may_cause_are_only_a_note),
        cmocka_unit_test(the_cause_fits_the_error_of_a_link),
        cmocka_unit_test(a_peer_url_that_answers_is_not_cut),
        cmocka_unit_test(who_refuses_a_certificate_tells_why),
        cmocka_unit_test(a_port_that_may_not_be_used_is_no_file),
        cmocka_unit_test(a_full_disk_does_not_hide_the_error_of_another),
        cmocka_unit_test(endpoints_beyond_the_limit_are_told),
        cmocka_unit_test(a_quota_that_will_soon_be_full_is_predicted),
        cmocka_unit_test(a_slow_start_is_not_blamed_on_the_network_but_later_losses_are),
        cmocka_unit_test(a_rolling_restart_is_reported_step_by_step),
        cmocka_unit_test(writes_that_scrapes_catch_in_flight_are_not_slow),
        cmocka_unit_test(write_times_from_a_histogram_are_shown_as_bounds),
        cmocka_unit_test(a_symptom_without_a_cause_is_a_finding),
        cmocka_unit_test(a_slow_status_is_a_clue_only_if_it_accounts_for_the_reads),
        cmocka_unit_test(one_look_lasts_until_growth_can_be_predicted),
        cmocka_unit_test(a_bulk_load_is_a_note_that_ends_with_it),
        cmocka_unit_test(a_flood_is_no_note_once_room_is_short),
        cmocka_unit_test(a_rise_in_bursts_is_a_trend),
        cmocka_unit_test(free_pages_do_not_hide_a_large_history),
        cmocka_unit_test(a_backup_is_no_large_read_and_a_pool_is_no_churn),
        cmocka_unit_test(a_deposed_leader_is_no_second_one),
        cmocka_unit_test(a_fault_explains_only_the_symptoms_that_it_can_cause),
        cmocka_unit_test(no_member_may_fail_if_the_followers_do_not_reach_each_other),
        cmocka_unit_test(a_fault_that_comes_and_goes_stays_for_a_while),
        cmocka_unit_test(a_member_that_has_just_ended_is_watched_until_the_others_notice),
        cmocka_unit_test(few_refusals_count_if_they_go_on),
        cmocka_unit_test(loads_that_only_the_counters_of_etcd_show_are_found),
        cmocka_unit_test(a_member_that_falls_silent_during_a_look_is_not_healthy),
        cmocka_unit_test(metrics_that_never_arrive_are_not_blamed_on_a_proxy),
        cmocka_unit_test(suggested_commands_never_contain_a_members_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
