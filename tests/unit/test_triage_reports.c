/* What triage concludes from the reports of our members, where the metrics leave several causes. */
#include "tests/unit/triage_mesh.h"

#include "accounting/ledger.h"
#include "tools/triage/collect/listening.h"
#include "tools/triage/report/report.h"

#include <errno.h>

static void listeners_are_compared_with_the_address_called(void **state)
{
    (void)state;
    static const struct {
        const char *listeners, *url;
        enum model_answer answer;
    } cases[] = {
        {"http://10.0.0.1:2380", "http://10.0.0.1:2380/", MODEL_YES},
        {"http://127.0.0.1:2380,http://0.0.0.0:2381", "http://h:2381", MODEL_YES},
        {"https://[::]:2379", "[fd00::1]:2379", MODEL_YES},
        {"http://10.0.0.1:2380", "http://10.0.0.2:2380", MODEL_NO},
        {"http://0.0.0.0:2380", "http://h:23800", MODEL_NO},
        {"http://0.0.0.0:2380", "https://h:2380", MODEL_NO},
        {"http://localhost:2380", "http://h:2380", MODEL_NO},
        {"unix://h:2380", "http://h:2380", MODEL_NO},
        {"http://10.0.0.1:2380", "http://h:2380", MODEL_NOT_KNOWN},
        {"http://localhost:2380", "http://127.0.0.1:2380", MODEL_NOT_KNOWN},
        {"", "http://h:2380", MODEL_NOT_KNOWN},
        {"http://0.0.0.0:2380", "unix://h:2380", MODEL_NOT_KNOWN},
        {"http://0.0.0.0:2380", "", MODEL_NOT_KNOWN},
        {",:,://", "http://h:2380", MODEL_NO},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        if (listening_at(cases[i].listeners, cases[i].url) != cases[i].answer)
            fail_msg("%s for %s", cases[i].listeners, cases[i].url);
}

static void flags_and_network_are_told_apart(void **state)
{
    (void)state;
    static const struct {
        const char *listeners, *error, *proxy, *code;
    } cases[] = {
        {"http://127.0.0.1:2379", "dial tcp h3:2379: connect: connection refused", "",
         "peer-url-wrong.listener"},
        {"http://0.0.0.0:2379", "dial tcp h3:2379: connect: connection refused", "", "peer-url-wrong"},
        {"http://0.0.0.0:2379", "dial tcp h3:2379: connect: no route to host", "", "peer-url-wrong"},
        {"https://0.0.0.0:2379", "EOF", "", "peer-url-wrong.listener"},
        {"http://0.0.0.0:2379", "answered with status 403", "squid:3128", "peer-url-wrong.proxy"},
        {"http://0.0.0.0:2379", "EOF", "", "peer-url-wrong"},
        {"http://0.0.0.0:1", "EOF", "", "peer-url-wrong.listener"},
        {"http://0.0.0.0:2379", "nothing was heard for too long", "", "peer-url-wrong"},
        /* Its port has been forwarded until now. */
        {"http://0.0.0.0:1", "dial tcp h3:2379: i/o timeout", "", "peer-url-wrong"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct model *model = new_cluster();
        struct mesh mesh;
        mesh_init(&mesh);
        mesh.reports[2].listen_peer_urls = TEXT(cases[i].listeners);
        mesh.links[0][2].dial_error = mesh.links[1][2].dial_error = TEXT(cases[i].error);
        mesh.links[0][2].proxy = mesh.links[1][2].proxy = TEXT(cases[i].proxy);
        assert_string_equal(hear_mesh(model, &mesh)->code, cases[i].code);
        model_free(model);
    }
}

static void a_fault_of_all_links_is_no_members(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    struct mesh mesh;
    mesh_init(&mesh);
    for (size_t i = 0; i < MEMBERS; i++)
        for (size_t k = 0; k < MEMBERS; k++)
            mesh.links[i][k].dial_error = TEXT("x509: certificate has expired");
    const struct model_finding *finding = hear_mesh(model, &mesh);
    assert_int_equal(finding->sign, SIGN_PEER_EXPIRED);
    assert_int_equal(finding->member, 0);
    model_free(model);
}

static void a_client_port_is_judged_by_its_listeners(void **state)
{
    (void)state;
    static const char *const cases[][2] = {{"http://127.0.0.1:2379", "client-path.listener"},
                                           {"http://0.0.0.0:2379", "client-path"}};
    for (size_t i = 0; i < 2; i++) {
        struct model *model = new_cluster();
        struct mesh mesh;
        mesh_init(&mesh);
        mesh.reports[2].listen_client_urls = TEXT(cases[i][0]);
        told[2].failure = MODEL_REFUSED;
        assert_string_equal(hear_mesh(model, &mesh)->code, cases[i][1]);
        model_free(model);
    }
}

static void a_client_url_that_the_member_has_not_published_shows_a_copy(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    struct mesh mesh;
    mesh_init(&mesh);
    mesh.reports[2].advertise_client_urls = TEXT("http://h3:2379");
    told[2].url = "http://clone:2379";
    refresh(model);
    model_fail_advertised(model, 3, (struct model_failure){MODEL_REFUSED, "connection refused"});
    assert_string_equal(hear_mesh(model, &mesh)->code, "client-url-wrong.copy");
    model_free(model);
}

static void a_member_that_cannot_catch_up_is_not_waited_for(void **state)
{
    Cetcdpb__Occurrence once = CETCDPB__OCCURRENCE__INIT, *recent[] = {&once, &once, &once};
    Cetcdpb__Condition logged = CETCDPB__CONDITION__INIT, *conditions[] = {&logged};
    struct model *model = new_cluster();
    struct mesh mesh;
    mesh_init(&mesh);
    logged.message = TEXT("failed to save incoming database snapshot");
    logged.is_effect = *state != NULL;
    logged.resource = logged.is_effect ? CETCDPB__RESOURCE__LINK : CETCDPB__RESOURCE__DISK;
    logged.recent = recent;
    logged.count = logged.n_recent = 3;
    mesh.reports[2].conditions = conditions;
    mesh.reports[2].n_conditions = 1;
    mesh.reports[2].is_serving = false;
    mesh.reports[2].uptime = 10000;
    told[2].failure = MODEL_HANGS;
    const struct model_finding *finding = hear_mesh(model, &mesh);
    assert_string_equal(finding->code, logged.is_effect ? "member-joining.failing" : "errors-reported");
    model_free(model);
}

static void a_member_that_was_killed_in_its_start_does_not_wait(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    struct mesh mesh;
    mesh_init(&mesh);
    mesh.reports[2].is_serving = false;
    mesh.links[0][2].dial_error = mesh.links[1][2].dial_error =
        TEXT("dial tcp h3:2379: connect: connection refused");
    mesh.links[0][2].send_error = mesh.links[1][2].send_error = TEXT("EOF");
    told[2].failure = MODEL_REFUSED;
    assert_string_equal(hear_mesh(model, &mesh)->id, "member-down");
    assert_string_equal(model_member_state(model, model->members[2]), "down");
    model_free(model);
}

static void a_member_that_was_frozen_in_its_start_does_not_wait(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    struct mesh mesh;
    mesh_init(&mesh);
    mesh.reports[2].is_serving = false;
    mesh.reports[2].age = 2000;
    told[2].failure = MODEL_HANGS;
    assert_string_equal(hear_mesh(model, &mesh)->id, "member-hangs");
    assert_false(model_member_waits(model->members[2]));
    model_free(model);
}

static void a_member_that_keeps_restarting_is_not_counted_on(void **state)
{
    (void)state;
    Cetcdpb__Run killed = CETCDPB__RUN__INIT, *runs[] = {&killed, &killed, &killed};
    struct model *model = new_cluster();
    struct mesh mesh;
    mesh_init(&mesh);
    mesh.reports[2].runs = runs;
    mesh.reports[2].n_runs = 3;
    mesh.reports[2].uptime = 4000;
    assert_string_equal(hear_mesh(model, &mesh)->id, "restarts");
    assert_int_equal(model->verdict.spare, 0);
    model_free(model);
}

static void clean_restarts_are_a_note_however_many(void **state)
{
    (void)state;
    Cetcdpb__Run stopped = CETCDPB__RUN__INIT,
                 *runs[] = {&stopped, &stopped, &stopped, &stopped, &stopped, &stopped};
    stopped.end = CETCDPB__RUN__END__STOPPED;
    for (size_t count = 1; count <= 6; count++) {
        struct model *model = new_cluster();
        struct mesh mesh;
        mesh_init(&mesh);
        for (size_t i = 0; i < MEMBERS; i++) {
            mesh.reports[i].runs = runs;
            mesh.reports[i].n_runs = count;
            mesh.reports[i].uptime = 12000;
        }
        tell_mesh(model, &mesh);
        assert_int_equal(model->finding_count, count >= 4);
        assert_true(count < 4 || model->findings[0].severity == MODEL_NOTE);
        assert_int_equal(model->verdict.spare, 1);
        model_free(model);
    }
}

static void a_listed_member_is_not_replaced_for_believing_itself_removed(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    struct mesh mesh;
    mesh_init(&mesh);
    refresh(model);
    mesh.reports[2].last_words = TEXT("the member has been permanently removed from the cluster");
    told[2].failure = MODEL_REFUSED;
    const struct model_finding *finding = hear_mesh(model, &mesh);
    assert_string_equal(finding->code, "member-failed.not-removed");
    assert_has(finding->advice, "HTTP_PROXY");
    model_free(model);
}

/* The member list has http://h3:2379. */
static void a_peer_url_that_differs_from_the_list_is_a_note_while_the_links_work(void **state)
{
    (void)state;
    static const struct {
        const char *flag;
        bool differs;
    } cases[] = {
        {"http://h3:2379", false},        {"http://h9:2379,http://H3:2379/", false},
        {"http://localhost:2380", false}, /* the default */
        {"http://h9:2379", true},         {"http://h3:2380", true},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct model *model = new_cluster();
        struct mesh mesh;
        mesh_init(&mesh);
        mesh.reports[2].advertise_peer_urls = TEXT(cases[i].flag);
        mesh.reports[2].listen_peer_urls = TEXT("http://0.0.0.0:2379");
        tell_mesh(model, &mesh);
        assert_first(model, cases[i].differs ? "peer-url-wrong.differs" : "none");
        assert_true(!cases[i].differs || model->findings[0].severity == MODEL_NOTE);
        model_free(model);
    }
}

static void a_loopback_peer_url_among_real_hosts_explains_the_failing_calls(void **state)
{
    (void)state;
    for (int fails = 0; fails < 2; fails++) {
        struct model *model = new_cluster();
        struct mesh mesh;
        mesh_init(&mesh);
        if (fails)
            mesh.links[0][2].dial_error = mesh.links[1][2].dial_error = TEXT("connect: connection refused");
        tell_mesh(model, &mesh);
        strcpy(model->members[2]->peer_url, "http://localhost:2380");
        model_refresh(model, now, WALL + now);
        assert_first(model, "peer-url-wrong.differs");
        assert_int_equal(model->findings[0].severity, fails ? MODEL_WARNING : MODEL_NOTE);
        model_free(model);
    }
}

static void the_commonest_error_of_the_calls_is_the_cause(void **state)
{
    (void)state;
    Cetcdpb__Refusal refusals[3], *list[] = {&refusals[0], &refusals[1], &refusals[2]};
    static const char *const errors[] = {"user name is empty", "too many operations", "context canceled"};
    struct model *model = new_cluster();
    struct mesh mesh;
    mesh_init(&mesh);
    for (size_t i = 0; i < 3; i++) {
        cetcdpb__refusal__init(&refusals[i]);
        refusals[i].method = TEXT("Txn");
        refusals[i].error = TEXT(errors[i]);
        refusals[i].code = i < 2 ? GRPC_INVALID_ARGUMENT : GRPC_CANCELED;
        refusals[i].weight = (uint32_t)i + 1;
    }
    mesh.reports[1].refusals = list;
    mesh.reports[1].n_refusals = 3;
    told[1].refused = 50;
    refresh(model);
    const struct model_finding *finding = hear_mesh(model, &mesh);
    assert_int_equal(finding->sign, SIGN_TOO_MANY_OPERATIONS);
    model_free(model);
}

static void syncs_that_are_off_are_a_finding(void **state)
{
    (void)state;
    Cetcdpb__Setting setting = CETCDPB__SETTING__INIT, *settings[] = {&setting};
    Cetcdpb__Report report = healthy_report(2);
    setting.name = TEXT("unsafe-no-fsync");
    setting.value = TEXT("true");
    report.settings = settings;
    report.n_settings = 1;
    struct model *model = new_cluster();
    hear(model, &report);
    assert_int_equal(model->verdict.health, MODEL_DEGRADED);
    finds(model, "syncs-off", 2);
}

static void lost_writes_show_although_the_hashes_agree(void **state)
{
    (void)state;
    for (int has_alarm = 0; has_alarm < 2; has_alarm++) {
        struct model *model = new_cluster();
        told[2].lost_writes = 5;
        for (size_t i = 0; i < MEMBERS && has_alarm; i++) told[i].error = "memberID:3 alarm:CORRUPT ";
        for (size_t i = 0; i < MEMBERS; i++) model->members[i]->hash = (struct model_hash){7, 995, 0};
        refresh(model);
        refresh(model);
        assert_string_equal(model->findings[0].code, has_alarm ? "corrupt" : "hashes-differ");
        assert_int_equal(model->findings[0].member, 3);
        model_free(model);
    }
}

static void no_member_is_replaced_for_an_alarm_that_is_left(void **state)
{
    (void)state;
    for (uint32_t odd = 0; odd < 2; odd++) {
        struct model *model = new_cluster();
        for (size_t i = 0; i < MEMBERS; i++) told[i].error = "memberID:3 alarm:CORRUPT ";
        refresh(model);
        for (size_t i = 0; i < MEMBERS; i++)
            model->members[i]->hash = (struct model_hash){i == 2 ? odd : 0, 1000, 0};
        refresh(model);
        assert_int_equal(model->findings[0].advice_effects & LOSES_DATA, 0); /* the odd one may be right */
        assert_int_equal(strcmp(model->findings[0].command, "alarm disarm") == 0, !odd);
        model_free(model);
    }
}

static void slow_disks_of_a_majority_explain_the_leaders_clients(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[0].read = 400 * MILLISECOND;
    told[1].fsync = told[2].fsync = 0.4;
    for (int i = 0; i < 5; i++) refresh(model);
    assert_int_equal(model->finding_count, 2);
    assert_string_equal(model->findings[0].id, "disk-slow");
    assert_true(model->findings[0].hurts);
    model_free(model);
}

static void a_dead_member_at_whose_address_another_answers_is_down(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    told[2].failure = MODEL_OTHER_TROUBLE;
    told[0].active[2] = told[1].active[2] = 0;
    refresh(model);
    snprintf(model->members[2]->endpoint, MODEL_TEXT, "http://other:1");
    model->members[2]->advertised = (struct model_fetch){.asked = true, .good = true};
    model->members[2]->advertised_id = 2;
    refresh(model);
    assert_string_equal(model->findings[0].id, "member-down");

    model_free(model);
}

static void commands_that_need_root_ask_for_it(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) told[i].error = "memberID:3 alarm:NOSPACE ";
    model_fail(&model->key_read, (struct model_failure){MODEL_FORBIDDEN, "permission denied"});
    refresh(model);
    refresh(model);
    assert_string_equal(model->findings[0].command, "--user=root alarm disarm");
    struct buf line = {0};
    report_command(model->findings[0].command, &(struct report_program){.name = "etcdctl --user=app"}, &line);
    assert_has(buf_string(&line), "etcdctl --user=root alarm disarm");
    buf_deinit(&line);
    model_free(model);
}

/* Whatever the system may answer to a sync of the log. */
static void errors_of_a_volume_never_lead_to_a_replacement(void **state)
{
    (void)state;
    for (int number = 1; number < 134; number++) {
        char words[200];
        Cetcdpb__Report report = healthy_report(3);
        Cetcdpb__ConditionsResponse response = CETCDPB__CONDITIONS_RESPONSE__INIT;
        snprintf(words, sizeof(words), "wal: sync member/wal/0.wal: fdatasync: %s", strerror(number));
        report.last_words = words;
        response.report = &report;
        struct model *model = new_cluster();
        refresh(model);
        told[2].failure = MODEL_REFUSED;
        model_apply_conditions(model, 1, &response, now);
        refresh(model);
        assert_string_equal(model->findings[0].cause, words);
        assert_int_equal(model->findings[0].advice_effects & LOSES_DATA, 0);
        assert_int_equal(model->findings[0].sign == SIGN_NO_SPACE, number == ENOSPC);
        model_free(model);
    }
}

static void no_restart_is_advised_that_would_cost_the_quorum(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    told[1].version = "3.5.16";
    told[2].failure = MODEL_REFUSED;
    told[0].active[2] = told[1].active[2] = 0;
    refresh(model);
    assert_string_equal(model->findings[1].code, "versions-mixed");
    assert_int_equal(model->findings[1].advice_effects, 0);
    assert_has(model->findings[1].advice, "m3");
    model_free(model);
}

static void the_alarm_for_space_is_not_disarmed_with_that_for_corruption(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[0].error = "memberID:3 alarm:NOSPACE ";
    refresh(model);
    model->members[0]->alarms[model->members[0]->alarm_count++] =
        (struct model_alarm){3, ETCDSERVERPB__ALARM_TYPE__CORRUPT};
    model_refresh(model, now, WALL + now);
    assert_int_equal(model->finding_count, 1);
    assert_string_equal(model->findings[0].id, "corrupt");
    model_free(model);
}

static void a_read_that_is_refused_at_once_is_no_slow_one(void **state)
{
    (void)state;
    static const char *const errors[] = {"nobody has listed this",
                                         "it has used up its --max-client-bytes-per-second"};
    for (size_t i = 0; i < 2; i++) {
        struct model *model = new_cluster();
        for (int round = 0; round < 5; round++) {
            model_apply_read(model, 2, (struct model_failure){MODEL_OTHER_TROUBLE, errors[i]}, MILLISECOND,
                             now);
            refresh(model);
        }
        assert_first(model, i == 0 ? "unexplained.fails" : "probe-refused");
        assert_int_equal(model->verdict.spare, i);
        model_free(model);
    }
}

static void members_whose_pages_never_come_are_not_blamed_one_by_one(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) {
        tell_status(model, i);
        model_fail_metrics(model, i + 1, (struct model_failure){MODEL_HANGS, "context deadline exceeded"});
    }
    model_refresh(model, now, WALL + now);
    assert_int_equal(model->finding_count, 1);
    assert_string_equal(model->findings[0].id, "large-answers-lost");
    model_free(model);
}

static void the_members_own_error_outranks_a_guess(void **state)
{
    (void)state;
    Cetcdpb__Occurrence once = CETCDPB__OCCURRENCE__INIT, *recent[] = {&once};
    Cetcdpb__Condition logged = CETCDPB__CONDITION__INIT, *conditions[] = {&logged};
    struct model *model = new_cluster();
    struct mesh mesh;
    mesh_init(&mesh);
    logged.message = TEXT("failed to accept a connection");
    logged.detail = TEXT("too many open files in system");
    logged.recent = recent;
    logged.count = logged.n_recent = mesh.reports[2].n_conditions = 1;
    mesh.reports[2].conditions = conditions;
    told[2].failure = MODEL_HANGS;
    assert_int_equal(hear_mesh(model, &mesh)->sign, SIGN_HOST_DESCRIPTORS);
    model_free(model);
}

static void the_word_of_the_others_outranks_a_name_that_is_unknown_here(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    struct mesh mesh;
    mesh_init(&mesh);
    mesh.reports[2].member_id = 0;
    mesh.links[0][2].dial_error = mesh.links[1][2].dial_error =
        TEXT("dial tcp h3:2380: connect: connection refused");
    mesh.links[0][2].send_error = mesh.links[1][2].send_error = TEXT("EOF");
    told[2].failure = MODEL_UNREACHABLE;
    assert_string_equal(hear_mesh(model, &mesh)->id, "member-down");
    assert_string_equal(model_member_state(model, model->members[2]), "down");
    model_free(model);
}

static void who_cannot_read_its_key_is_at_fault(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    struct mesh mesh;
    mesh_init(&mesh);
    mesh.links[2][1].dial_error = TEXT("open p3.key: no such file or directory");
    mesh.links[1][2].dial_error = TEXT("remote error: tls: internal error");
    const struct model_finding *finding = hear_mesh(model, &mesh);
    assert_int_equal(finding->sign, SIGN_PEER_FILE_MISSING);
    assert_int_equal(finding->member, 3);
    model_free(model);
}

static void members_are_not_stopped_if_most_disks_hang(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[1].log_wait = told[2].log_wait = 10;
    refresh(model);
    assert_int_equal(model->finding_count, 2);
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(model->findings[i].severity, MODEL_ALERT);
        assert_int_equal(model->findings[i].advice_effects & STOPS_MEMBER, 0);
    }
    model_free(model);
}

static void one_member_that_keeps_finding_the_leader_is_no_election(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) told[i].started = -60;
    told[2].leader_changes = 10;
    refresh(model);
    assert_int_equal(model->finding_count, 0);
    model_free(model);
}

static void above_the_quota_nobody_can_write_even_without_an_alarm(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) told[i].size = told[i].in_use = 101;
    refresh(model);
    assert_int_equal(model->verdict.health, MODEL_CRITICAL);
    finds(model, "no-space.unmeasured", 1);
}

static void last_words_explain_only_a_port_that_refuses(void **state)
{
    (void)state;
    static const enum model_trouble troubles[] = {MODEL_REFUSED, MODEL_HANGS, MODEL_UNREACHABLE};
    for (size_t i = 0; i < 3; i++) {
        struct model *model = new_cluster();
        struct mesh mesh;
        mesh_init(&mesh);
        mesh.reports[2].last_words = TEXT("bind: address already in use");
        mesh.links[0][2].silence = mesh.links[1][2].silence = 60000;
        told[2].failure = troubles[i];
        assert_int_equal(hear_mesh(model, &mesh)->sign == SIGN_PORT_TAKEN, i == 0);
        model_free(model);
    }
}

static void a_member_that_stops_after_stalls_of_its_disk_is_reported_with_them(void **state)
{
    (void)state;
    for (uint32_t took = 1100; took < 10000; took += 6000) {
        struct model *model = new_cluster();
        struct mesh mesh;
        Cetcdpb__Occurrence stall = CETCDPB__OCCURRENCE__INIT, *stalls[] = {&stall};
        Cetcdpb__Condition slow = CETCDPB__CONDITION__INIT, *conditions[] = {&slow};
        stall.age = 5000;
        stall.took = took;
        slow.message = TEXT("slow fdatasync");
        slow.is_effect = true;
        slow.recent = stalls;
        slow.n_recent = 1;
        mesh_init(&mesh);
        mesh.reports[2].conditions = conditions;
        mesh.reports[2].n_conditions = 1;
        mesh.reports[2].is_stopping = true;
        mesh.links[0][2].silence = mesh.links[1][2].silence = 60000;
        told[2].failure = MODEL_REFUSED;
        tell_mesh(model, &mesh);
        assert_string_equal(model->findings[0].id, "member-down");
        assert_int_equal(model->findings[0].resource == CETCDPB__RESOURCE__DISK, took > 3000);
        model_free(model);
    }
}

static void a_members_broken_list_of_revocations_is_not_our_fault(void **state)
{
    (void)state;
    Cetcdpb__Occurrence once = CETCDPB__OCCURRENCE__INIT, *recent[] = {&once};
    Cetcdpb__Condition logged = CETCDPB__CONDITION__INIT, *conditions[] = {&logged};
    struct model *model = new_cluster();
    struct mesh mesh;
    mesh_init(&mesh);
    logged.message = TEXT("rejected connection on client endpoint");
    logged.detail = TEXT("10.0.0.1:4711: x509: malformed crl");
    logged.resource = CETCDPB__RESOURCE__CLIENTS;
    logged.recent = recent;
    logged.count = logged.n_recent = mesh.reports[2].n_conditions = 1;
    mesh.reports[2].conditions = conditions;
    told[2].failure = MODEL_TLS;
    told[2].why = "remote error: tls: revoked certificate";
    assert_has(hear_mesh(model, &mesh)->cause, logged.detail);
    model_free(model);
}

static void slow_calls_count_while_they_keep_coming(void **state)
{
    (void)state;
    static const struct {
        uint32_t count, last, period, uptime, apply_earlier; /* seconds */
        enum model_health health;
        enum sign sign;
    } cases[] = {
        {3, 15, 20, 999, 0, MODEL_DEGRADED, SIGN_SLOW_APPLY}, {3, 15, 20, 999, 5, MODEL_DEGRADED, SIGN_NONE},
        {3, 60, 20, 999, 0, MODEL_HEALTHY, SIGN_SLOW_APPLY},  {3, 15, 20, 30, 5, MODEL_HEALTHY, SIGN_NONE},
        {1, 15, 20, 999, 0, MODEL_HEALTHY, SIGN_SLOW_APPLY},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        Cetcdpb__Occurrence times[6], *list[6];
        Cetcdpb__Condition logged = CETCDPB__CONDITION__INIT, *conditions[] = {&logged};
        struct model *model = new_cluster();
        struct mesh mesh;
        mesh_init(&mesh);
        for (uint32_t k = 0; k < 6; k++) {
            cetcdpb__occurrence__init(list[k] = &times[k]);
            times[k].age = 1000 * (cases[i].last + k % 3 * cases[i].period + k / 3 * cases[i].apply_earlier);
            times[k].took = 2000;
        }
        logged.message = TEXT("apply request took too long");
        logged.is_effect = true;
        logged.recent = list + 3;
        mesh.reports[0].slow_calls = list;
        mesh.reports[0].n_slow_calls = logged.n_recent = cases[i].count;
        mesh.reports[1].conditions = conditions;
        mesh.reports[1].n_conditions = 1;
        mesh.reports[2].uptime = UINT64_C(1000) * cases[i].uptime;
        assert_int_equal(hear_mesh(model, &mesh)->sign, cases[i].sign);
        assert_int_equal(model->verdict.health, cases[i].health);
        model_free(model);
    }
}

static void losses_on_the_way_to_clients_count_while_they_go_on(void **state)
{
    (void)state;
    Cetcdpb__ClientLink link = CETCDPB__CLIENT_LINK__INIT, *links[] = {&link};
    Cetcdpb__Report report = healthy_report(2);
    struct model *model = new_cluster();
    report.client_links = links;
    report.n_client_links = 1;
    link.host = TEXT("10.0.0.7");
    link.packets = 100;
    link.packets_lost = 10;
    link.age = 20000;
    hear(model, &report);
    assert_int_equal(model->finding_count, 0);
    link.age = 0;
    hear(model, &report);
    finds(model, "client-link", 2);
}

static void a_quota_of_cpu_that_is_used_up_is_named(void **state)
{
    (void)state;
    Cetcdpb__Report report = healthy_report(2);
    struct model *model = new_cluster();
    report.throttled_percent = 90;
    hear(model, &report);
    assert_int_equal(model->finding_count, 0);
    told[1].read = SECOND;
    finds(model, "processor-short.throttled", 2);
}

static void refusals_do_not_explain_slow_reads(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[0].refused = 50;
    told[2].read = SECOND;
    for (int i = 0; i < 4; i++) refresh(model);
    assert_int_equal(model->finding_count, 2);
    assert_string_equal(model->findings[1].id, "unexplained");
    model_free(model);
}

static void a_defragmentation_is_a_finding_only_if_clients_feel_it(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[1].defragmenting = 1;
    refresh(model);
    assert_int_equal(model->finding_count, 0);
    told[1].read = SECOND;
    finds(model, "defragmenting", 2);
}

static void one_slow_connection_asks_for_patience_and_two_are_a_finding(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[1].read = MILLISECOND;
    refresh(model);
    refresh(model);
    unsigned usual = model->patience;
    model_time_metrics(model, 2, SECOND);
    refresh(model);
    assert_true(model->finding_count == 0 && model->patience > usual);
    model_time_metrics(model, 2, SECOND);
    finds(model, "client-path", 2);
}

static void a_slow_read_stays_in_the_chart_though_a_quick_one_follows(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[1].read = MILLISECOND;
    refresh(model);
    model_apply_read(model, 2, (struct model_failure){0}, SECOND, now);
    refresh(model);
    refresh(model);
    assert_true(ring_at(&model->members[1]->read_history, 1) == 1);
    assert_true(ring_at(&model->members[1]->read_history, 0) < 0.01);
    model_free(model);
}

static void an_error_of_this_machine_is_not_blamed_on_the_way(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    struct mesh mesh;
    mesh_init(&mesh);
    mesh.reports[2].listen_client_urls = TEXT("http://0.0.0.0:2379");
    told[2].failure = MODEL_UNREACHABLE;
    told[2].why = "dial tcp h3:2379: connect: cannot assign requested address";
    assert_int_equal(hear_mesh(model, &mesh)->sign, SIGN_NO_PORT_HERE);
    model_free(model);
}

static void short_waits_do_not_hide_a_long_one_before_them(void **state)
{
    (void)state;
    Cetcdpb__Occurrence times[4], *list[4];
    Cetcdpb__Report report = healthy_report(2);
    struct model *model = new_cluster();
    for (uint32_t i = 0; i < 4; i++) {
        cetcdpb__occurrence__init(list[i] = &times[i]);
        times[i].age = 60000 + 3000 * i;
        times[i].took = i < 3 ? 600 : 4000;
    }
    told[1].is_ours = true;
    report.slow_calls = list;
    report.n_slow_calls = 4;
    hear(model, &report);
    finds(model, "slow-spells", 2);
}

static void one_pause_at_the_first_look_is_no_firewall(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[1].read = MILLISECOND;
    told[1].status = SECOND;
    model_time_metrics(model, 2, SECOND);
    refresh(model);
    model_time_metrics(model, 2, MILLISECOND);
    refresh(model);
    assert_int_equal(model->finding_count, 0);
    model_free(model);
}

static void a_refused_client_counts_while_it_backs_off(void **state)
{
    (void)state;
    Cetcdpb__Occurrence times[4], *recent[4];
    Cetcdpb__Condition logged = CETCDPB__CONDITION__INIT, *conditions[] = {&logged};
    Cetcdpb__Report report = healthy_report(2);
    struct model *model = new_cluster();
    logged.message = TEXT("rejected connection on client endpoint");
    logged.resource = CETCDPB__RESOURCE__CERTIFICATES;
    logged.recent = recent;
    logged.n_recent = 4;
    report.conditions = conditions;
    report.n_conditions = 1;
    for (uint32_t last = 8000; last < 100000; last += 60000) {
        for (uint32_t i = 0; i < 4; i++) {
            cetcdpb__occurrence__init(recent[i] = &times[i]);
            times[i].age = last + 7000 * i;
        }
        hear(model, &report);
        assert_int_equal(model->verdict.health, last == 8000 ? MODEL_DEGRADED : MODEL_HEALTHY);
    }
    /* Two mistyped commands, each of which has tried twice. */
    for (uint32_t i = 0; i < 4; i++) times[i].age = 8000 + 1000 * i + 20000 * (i / 2);
    hear(model, &report);
    assert_int_equal(model->verdict.health, MODEL_HEALTHY);
    model_free(model);
}

static void a_stranger_that_shares_a_members_port_is_named(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    struct scrape scrape;
    refresh(model);
    scrape_read(&scrape, BYTES_LITERAL("etcd_server_id{server_id=\"bad\"} 1\n"), now);
    model_apply_metrics(model, 2, &scrape);
    finds(model, "two-clusters.shared", 2);
}

static void a_member_that_catches_up_is_no_burst_of_writes(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[0].puts = 5;
    told[2].puts = 60;
    refresh(model);
    refresh(model);
    assert_true(model->put_rate == 5);
    model_free(model);
}

static void warnings_are_read_by_their_kinds(void **state)
{
    (void)state;
    static const struct {
        Cetcdpb__Condition__Kind kind;
        const char *code;
    } cases[] = {
        {CETCDPB__CONDITION__KIND__PEER_CERTIFICATE_REFUSED, "peer-certificate"},
        {CETCDPB__CONDITION__KIND__CONFIGURATION_REFUSED, "errors-reported.next-start"},
        {CETCDPB__CONDITION__KIND__LOG_DROPS, "log-lost"},
    };
    const ProtobufCEnumDescriptor *kinds = &cetcdpb__condition__kind__descriptor;
    for (size_t i = 1; i < kinds->n_values; i++)
        assert_int_not_equal(sign_named(kinds->values[i].name), SIGN_NONE);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        Cetcdpb__Occurrence once = CETCDPB__OCCURRENCE__INIT, *recent[] = {&once};
        Cetcdpb__Condition logged = CETCDPB__CONDITION__INIT, *conditions[] = {&logged};
        Cetcdpb__Report report = healthy_report(2);
        struct model *model = new_cluster();
        logged.kind = cases[i].kind;
        logged.recent = recent;
        logged.n_recent = report.n_conditions = 1;
        report.conditions = conditions;
        hear(model, &report);
        finds(model, cases[i].code, 2);
    }
}

/* For some seconds, m1 sends 50 MB/s to one client, in so many calls of this method. Returns the brief report. */
static const char *report_on_receiver(struct model *model, enum api_method_id method, uint64_t calls,
                                      struct arena *arena)
{
    Cetcdpb__ClientListRequest request = CETCDPB__CLIENT_LIST_REQUEST__INIT;
    Cetcdpb__ClientListResponse list = CETCDPB__CLIENT_LIST_RESPONSE__INIT;
    Cetcdpb__RulesResponse rules = CETCDPB__RULES_RESPONSE__INIT;
    const struct kind kind = kind_of_keys(method, BYTES_LITERAL("/a/k"), BYTES_EMPTY);
    struct ledger *ledger = ledger_new(1);
    ledger_advance(ledger, 1000 * SECOND);
    struct ledger_connection *connection =
        ledger_connect(ledger,
                       &(struct caller_names){.host = BYTES_LITERAL("10.0.0.7"),
                                              .address = BYTES_LITERAL("10.0.0.7:1")},
                       NULL);
    ledger_count(ledger, connection, &kind,
                 &(struct common_cost){{[COST_CALLS] = calls, [COST_BYTES_OUT] = 150000000}});
    ledger_charge(connection, COST_LEASE_GRANTS, 1);
    ledger_list(ledger, &request, NULL, arena, &list);
    ledger_disconnect(ledger, connection);
    ledger_free(ledger);

    told[0].sent = 50e6;
    told[0].ranges = 5;
    for (int i = 0; i < 3; i++) {
        clients_apply(model, 1, &list, now + SECOND);
        clients_apply_rules(model, 1, &rules);
        refresh(model);
    }
    struct buf text = {0};
    report_brief(model, NULL, &text);
    model_free(model);
    return arena_take_text(arena, &text);
}

static void a_client_is_named_only_for_what_it_does(void **state)
{
    (void)state;
    struct arena *arena = arena_new();
    assert_has(report_on_receiver(new_cluster(), API_METHOD_WATCH, 15, arena), "HEALTHY ");
    assert_null(strchr(report_on_receiver(new_cluster(), API_METHOD_WATCH, 15, arena), '[')); /* no finding */

    struct model *model = new_cluster();
    told[0].grants = 1000;
    assert_has(report_on_receiver(model, API_METHOD_WATCH, 15, arena), "per second  [lease-storm]");
    arena_free(arena);
}

static void large_reads_count_by_their_bytes(void **state)
{
    (void)state;
    struct arena *arena = arena_new();
    assert_has(report_on_receiver(new_cluster(), API_METHOD_RANGE, 2, arena),
               "note  a client reads everything");
    assert_has(report_on_receiver(new_cluster(), API_METHOD_RANGE, 3, arena),
               "warning  a client reads everything");

    /* The original etcd has only totals, in which small reads outnumber the one list. */
    struct model *model = new_cluster();
    told[0].ranges = 200;
    for (int i = 0; i < MODEL_WINDOW; i++) {
        told[0].sent = i < MODEL_WINDOW / 2 ? 0 : 200e6 / (rounds + 1); /* the counter stays at 200 MB */
        refresh(model);
    }
    assert_int_equal(model->finding_count, 1);
    assert_string_equal(model->findings[0].code, "reads-everything");
    model_free(model);
    arena_free(arena);
}

static void a_dead_member_does_not_hide_a_flood(void **state)
{
    (void)state;
    struct arena *arena = arena_new();
    struct model *model = new_cluster();
    refresh(model);
    told[2].failure = MODEL_REFUSED;
    told[0].active[2] = told[1].active[2] = 0;
    told[0].read = 900 * MILLISECOND;
    const char *report = report_on_receiver(model, API_METHOD_RANGE, 15, arena);
    assert_has(report, "[member-down]");
    assert_has(report, "also reads-everything");
    arena_free(arena);
}

static void a_clean_stop_is_a_note_until_the_member_stays_down(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    struct mesh mesh;
    mesh_init(&mesh);
    mesh.reports[2].is_stopping = true;
    told[2].failure = MODEL_REFUSED;
    assert_string_equal(hear_mesh(model, &mesh)->code, "member-down.stopped");
    assert_int_equal(model->verdict.health, MODEL_UNKNOWN);
    assert_string_equal(model->verdict.why, "no fault seen; a member restarts");
    assert_int_equal(model->verdict.spare, 0);
    for (int i = 0; i < 5; i++) tell_mesh(model, &mesh);
    assert_int_equal(model->verdict.health, MODEL_DEGRADED);
    model_free(model);
}

static void a_guess_is_a_maybe_in_every_report(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    refresh(model);
    told[2].failure = MODEL_HANGS;
    told[0].active[2] = told[1].active[2] = 0;
    refresh(model);
    assert_true(model->findings[0].is_guess);
    for (int is_brief = 0; is_brief < 2; is_brief++) {
        struct buf text = {0};
        (is_brief ? report_brief : report_text)(model, NULL, &text);
        assert_has(buf_string(&text), "  maybe  ");
        assert_null(strstr(buf_string(&text), "  likely  "));
        buf_deinit(&text);
    }
    model_free(model);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_client_is_named_only_for_what_it_does),
        cmocka_unit_test(large_reads_count_by_their_bytes),
        cmocka_unit_test(a_dead_member_does_not_hide_a_flood),
        cmocka_unit_test(listeners_are_compared_with_the_address_called),
        cmocka_unit_test(flags_and_network_are_told_apart),
        cmocka_unit_test(a_fault_of_all_links_is_no_members),
        cmocka_unit_test(a_client_port_is_judged_by_its_listeners),
        cmocka_unit_test(a_client_url_that_the_member_has_not_published_shows_a_copy),
        cmocka_unit_test(a_member_that_cannot_catch_up_is_not_waited_for),
        cmocka_unit_test_prestate(a_member_that_cannot_catch_up_is_not_waited_for, TEXT("for a link")),
        cmocka_unit_test(a_dead_member_at_whose_address_another_answers_is_down),
        cmocka_unit_test(no_restart_is_advised_that_would_cost_the_quorum),
        cmocka_unit_test(the_alarm_for_space_is_not_disarmed_with_that_for_corruption),
        cmocka_unit_test(a_read_that_is_refused_at_once_is_no_slow_one),
        cmocka_unit_test(members_whose_pages_never_come_are_not_blamed_one_by_one),
        cmocka_unit_test(the_members_own_error_outranks_a_guess),
        cmocka_unit_test(the_word_of_the_others_outranks_a_name_that_is_unknown_here),
        cmocka_unit_test(who_cannot_read_its_key_is_at_fault),
        cmocka_unit_test(members_are_not_stopped_if_most_disks_hang),
        cmocka_unit_test(one_member_that_keeps_finding_the_leader_is_no_election),
        cmocka_unit_test(above_the_quota_nobody_can_write_even_without_an_alarm),
        cmocka_unit_test(last_words_explain_only_a_port_that_refuses),
        cmocka_unit_test(a_member_that_stops_after_stalls_of_its_disk_is_reported_with_them),
        cmocka_unit_test(a_members_broken_list_of_revocations_is_not_our_fault),
        cmocka_unit_test(commands_that_need_root_ask_for_it),
        cmocka_unit_test(errors_of_a_volume_never_lead_to_a_replacement),
        cmocka_unit_test(a_member_that_was_killed_in_its_start_does_not_wait),
        cmocka_unit_test(a_member_that_was_frozen_in_its_start_does_not_wait),
        cmocka_unit_test(a_member_that_keeps_restarting_is_not_counted_on),
        cmocka_unit_test(clean_restarts_are_a_note_however_many),
        cmocka_unit_test(a_listed_member_is_not_replaced_for_believing_itself_removed),
        cmocka_unit_test(a_peer_url_that_differs_from_the_list_is_a_note_while_the_links_work),
        cmocka_unit_test(a_loopback_peer_url_among_real_hosts_explains_the_failing_calls),
        cmocka_unit_test(the_commonest_error_of_the_calls_is_the_cause),
        cmocka_unit_test(syncs_that_are_off_are_a_finding),
        cmocka_unit_test(warnings_are_read_by_their_kinds),
        cmocka_unit_test(lost_writes_show_although_the_hashes_agree),
        cmocka_unit_test(no_member_is_replaced_for_an_alarm_that_is_left),
        cmocka_unit_test(slow_disks_of_a_majority_explain_the_leaders_clients),
        cmocka_unit_test(slow_calls_count_while_they_keep_coming),
        cmocka_unit_test(losses_on_the_way_to_clients_count_while_they_go_on),
        cmocka_unit_test(a_quota_of_cpu_that_is_used_up_is_named),
        cmocka_unit_test(refusals_do_not_explain_slow_reads),
        cmocka_unit_test(a_defragmentation_is_a_finding_only_if_clients_feel_it),
        cmocka_unit_test(one_slow_connection_asks_for_patience_and_two_are_a_finding),
        cmocka_unit_test(a_slow_read_stays_in_the_chart_though_a_quick_one_follows),
        cmocka_unit_test(an_error_of_this_machine_is_not_blamed_on_the_way),
        cmocka_unit_test(short_waits_do_not_hide_a_long_one_before_them),
        cmocka_unit_test(one_pause_at_the_first_look_is_no_firewall),
        cmocka_unit_test(a_refused_client_counts_while_it_backs_off),
        cmocka_unit_test(a_stranger_that_shares_a_members_port_is_named),
        cmocka_unit_test(a_member_that_catches_up_is_no_burst_of_writes),
        cmocka_unit_test(a_guess_is_a_maybe_in_every_report),
        cmocka_unit_test(a_clean_stop_is_a_note_until_the_member_stays_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
