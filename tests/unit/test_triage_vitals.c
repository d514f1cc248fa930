/* How the vital signs are derived from probes, metrics and reports. */
#include "tests/unit/triage_cluster.h"

#include "base/rng.h"
#include "tools/triage/collect/answer.h"
#include "tools/triage/collect/links.h"

static const struct vital *vital(const struct model *model, size_t member, enum vital_kind kind)
{
    return &model->members[member]->vitals[kind];
}

static void add_syncs(size_t member, double seconds, double count)
{
    for (size_t i = 0; i < syncs[member].size; i++)
        if (syncs[member].bounds[i] >= seconds) syncs[member].counts[i] += count;
}

/* A cluster whose disks have synced in `seconds` for a long time, and which is now idle. */
static struct model *idle_cluster(double seconds)
{
    struct model *model = new_cluster();
    model->may_probe = true;
    for (size_t i = 0; i < MEMBERS; i++) told[i].fsync = seconds;
    refresh(model);
    for (size_t i = 0; i < MEMBERS; i++) told[i].fsync = 0;
    return model;
}

/* The entries take `took` nanoseconds each, one right after the other, and the last one ends now. */
static void answer_timed_entries(struct model *model, size_t member, const int64_t took[PROBE_ENTRIES])
{
    const Etcdserverpb__AlarmResponse response = ETCDSERVERPB__ALARM_RESPONSE__INIT;
    struct answer answer = {.kind = ANSWER_ENTRY,
                            .serial = member + 1,
                            .message = &response.base,
                            .now = now};
    EACH_OF (one, took, PROBE_ENTRIES) answer.now -= *one;
    EACH_OF (one, took, PROBE_ENTRIES) {
        answer.round_trip = *one;
        answer.now += *one;
        answer_apply(&answer, model);
    }
}

static void answer_entries(struct model *model, size_t member, int64_t took)
{
    answer_timed_entries(model, member, (int64_t[PROBE_ENTRIES]){took, took, took, took, took});
}

/* Each write takes `took` nanoseconds, and each sync `sync` seconds. */
static void probe(struct model *model, int64_t took, double sync)
{
    for (size_t i = 0; i < MEMBERS; i++) {
        answer_entries(model, i, took);
        add_syncs(i, sync, PROBE_ENTRIES);
    }
    refresh(model);
}

static void assert_all_good(const struct model *model)
{
    for (size_t i = 0; i < MEMBERS; i++)
        for (enum vital_kind kind = 0; kind < VITAL_KINDS; kind++)
            if (vital(model, i, kind)->state != VITAL_GOOD)
                fail_msg("sign %d of m%zu has the gap %d", kind, i + 1, vital(model, i, kind)->gap);
}

static void an_idle_cluster_is_unknown_until_it_is_probed(void **state)
{
    (void)state;
    struct model *model = idle_cluster(0.001);
    model->may_probe = false;
    refresh(model);
    assert_int_equal(vital(model, 0, VITAL_SYNC)->gap, VITAL_GAP_NO_PROBE);
    assert_false(probes_want_entry(model, model->members[0], now));

    model->may_probe = true;
    refresh(model);
    assert_true(vitals_are_pending(model));
    assert_true(probes_want_entry(model, model->members[0], now));

    probe(model, 2 * MILLISECOND, 0.001);
    assert_all_good(model);
    assert_int_equal(model->finding_count, 0);
    assert_false(probes_want_entry(model, model->members[0], now + HOUR));
    model_free(model);
}

static void a_dashboard_probes_rarely_and_remembers_the_result(void **state)
{
    (void)state;
    struct model *model = idle_cluster(0.001);
    model->is_glance = false;
    probe(model, 2 * MILLISECOND, 0.001);
    for (int second = 2; second < PROBE_PERIOD_SECONDS; second++) {
        refresh(model);
        assert_all_good(model);
        assert_false(probes_want_entry(model, model->members[0], now));
    }
    assert_true(probes_want_entry(model, model->members[0], now + SECOND));

    /* The signs stand while the next probe runs. */
    const Etcdserverpb__AlarmResponse response = ETCDSERVERPB__ALARM_RESPONSE__INIT;
    answer_apply(&(struct answer){.kind = ANSWER_ENTRY, .serial = 1, .message = &response.base, .now = now},
                 model);
    refresh(model);
    assert_all_good(model);
    model_free(model);
}

static void old_fast_syncs_hide_no_slow_disk(void **state)
{
    (void)state;
    struct model *model = idle_cluster(0.001);
    probe(model, 130 * MILLISECOND, 0.12);
    while (vitals_doubt_a_disk(model)) probe(model, 130 * MILLISECOND, 0.12);
    assert_true(vital(model, 1, VITAL_SYNC)->low == 0.064 && vital(model, 1, VITAL_SYNC)->high == 0.128);
    finds(model, "disks-slow", 0);
}

/* Another program slows all syncs of the first probe, and every fifth one after that. */
static void a_busy_moment_is_no_slow_disk(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 30; seed++) {
        struct rng rng;
        rng_init(&rng, seed);
        struct model *model = idle_cluster(0.001);
        probe(model, 50 * MILLISECOND, 0.04);
        while (vitals_doubt_a_disk(model)) {
            assert_int_equal(model->finding_count, 0);
            assert_true(probes_want_entry(model, model->members[0], now));
            for (size_t sync = 0; sync < 8 * MEMBERS; sync++)
                add_syncs(sync % MEMBERS, rng_chance(&rng, 1, 5) ? 0.04 : 0.002, 1);
            refresh(model);
        }
        assert_all_good(model);
        model_free(model);
    }
}

static void answer_entry(struct model *model, size_t member, const char *failure)
{
    const Etcdserverpb__AlarmResponse response = ETCDSERVERPB__ALARM_RESPONSE__INIT;
    answer_apply(&(struct answer){.kind = ANSWER_ENTRY,
                                  .serial = member + 1,
                                  .message = &response.base,
                                  .failure = {MODEL_HANGS, failure},
                                  .now = now},
                 model);
}

static void a_member_counts_as_storing_only_after_two_recent_entries(void **state)
{
    (void)state;
    struct model *model = idle_cluster(0.001);
    const struct model_member *member = model->members[1];
    model->is_glance = false;
    probe(model, 2 * MILLISECOND, 0.001);
    for (int second = 0; second < 20; second++) refresh(model);
    assert_int_equal(member->storing.state, STORING_UNSEEN);
    assert_false(probes_want_entry(model, member, now));

    model->tests_disks = true;
    for (int entry = 0; entry < 2; entry++) {
        refresh(model);
        assert_int_equal(member->storing.state, STORING_AWAITED);
        assert_true(probes_want_entry(model, member, now));
        answer_entry(model, 1, NULL);
    }
    refresh(model);
    assert_int_equal(member->storing.state, STORING_SEEN);
    assert_false(probes_want_entry(model, member, now));

    answer_entry(model, 1, "context deadline exceeded");
    for (int second = 0; second < 10; second++) {
        refresh(model);
        assert_int_not_equal(member->storing.state, STORING_SEEN);
    }
    assert_int_equal(member->storing.state, STORING_UNSEEN);
    model_free(model);
}

static void a_member_out_of_reach_must_report_an_index_beyond_all_known(void **state)
{
    (void)state;
    struct model *model = idle_cluster(0.001);
    Cetcdpb__Report report = healthy_report(2);
    told[1].failure = MODEL_UNREACHABLE;
    const uint64_t known = model->members[0]->index;
    for (report.stored_index = known - 2; report.stored_index <= known + 1; report.stored_index++) {
        hear(model, &report);
        assert_int_equal(model->members[1]->storing.state == STORING_SEEN, report.stored_index > known);
    }
    model_free(model);
}

static void a_peer_certificate_that_the_others_refuse_is_bad(void **state)
{
    (void)state;
    struct model *model = idle_cluster(0.001);
    for (uint64_t id = 1; id <= MEMBERS; id++) {
        Cetcdpb__Link links[2] = {CETCDPB__LINK__INIT, CETCDPB__LINK__INIT}, *list[] = {links, links + 1};
        for (uint64_t k = 0; k < 2; k++) {
            links[k].peer = (id + k) % MEMBERS + 1;
            if (id == 3 || links[k].peer == 3)
                links[k].dial_error = (char *)(uintptr_t) "x509: certificate signed by unknown authority";
        }
        Cetcdpb__Report report = healthy_report(id);
        report.links = list;
        report.n_links = 2;
        model_apply_conditions(model, id, &(Cetcdpb__ConditionsResponse){.report = &report}, now);
        snprintf(model->members[id - 1]->peer_url, MODEL_TEXT, "https://h:2380");
    }
    model_refresh(model, now, WALL + now);
    for (size_t i = 0; i < MEMBERS; i++)
        assert_int_equal(vital(model, i, VITAL_PEER_CERTIFICATE)->is_refused, i == 2);
    model_free(model);
}

static void an_unstarted_member_of_a_plain_cluster_lacks_no_certificate(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    told[2].failure = MODEL_REFUSED;
    told[2].name = told[2].url = "";
    refresh(model);
    refresh(model);
    EACH_ROW (member, model) assert_int_equal(member->vitals[VITAL_CLIENT_CERTIFICATE].state, VITAL_GOOD);
    model_free(model);
}

static void old_slow_syncs_condemn_no_fast_disk(void **state)
{
    (void)state;
    struct model *model = idle_cluster(0.12);
    probe(model, 2 * MILLISECOND, 0.001);
    assert_all_good(model);
    assert_int_equal(model->finding_count, 0);
    model_free(model);
}

static void the_bucket_that_holds_the_limit_proves_nothing(void **state)
{
    (void)state;
    for (int was_slow = 0; was_slow < 2; was_slow++) {
        struct model *model = idle_cluster(was_slow ? 0.03 : 0.001);
        probe(model, 15 * MILLISECOND, 0.012);
        assert_int_equal(vital(model, 0, VITAL_SYNC)->state, VITAL_GOOD);
        model_free(model);
    }
}

static void distance_is_no_slow_disk(void **state)
{
    (void)state;
    for (int hides_metrics = 0; hides_metrics < 2; hides_metrics++) {
        struct model *model = new_cluster();
        model->may_probe = true;
        for (size_t i = 0; i < MEMBERS; i++) {
            told[i].status = told[i].read = 300 * MILLISECOND;
            told[i].hides_metrics = hides_metrics;
            told[i].fsync = 0;
        }
        refresh(model);
        probe(model, 303 * MILLISECOND, 0.001);
        if (hides_metrics)
            assert_int_equal(vital(model, 0, VITAL_SYNC)->state, VITAL_UNKNOWN);
        else
            assert_all_good(model);
        assert_int_equal(vital(model, 0, VITAL_WRITE)->state, VITAL_GOOD);
        assert_true(vital(model, 0, VITAL_WRITE)->high < 0.05);
        model_free(model);
    }
}

static void a_write_nearby_is_shown_as_measured(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    model->may_probe = true;
    for (size_t i = 0; i < MEMBERS; i++) told[i].status = told[i].read = 3 * MILLISECOND;
    refresh(model);
    probe(model, 2 * MILLISECOND, 0.001);
    assert_true(vital(model, 0, VITAL_WRITE)->low > 0.0019 && vital(model, 0, VITAL_WRITE)->high < 0.0021);
    model_free(model);
}

static void without_metrics_a_slow_write_leaves_the_disk_unknown(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    model->may_probe = true;
    for (size_t i = 0; i < MEMBERS; i++) told[i].hides_metrics = true;
    refresh(model);
    probe(model, 130 * MILLISECOND, 0.12);
    for (int round = 0; round < 2; round++) refresh(model);
    assert_int_equal(vital(model, 0, VITAL_SYNC)->gap, VITAL_GAP_METRICS);
    model_free(model);
}

/* A follower with a sync of 60 ms may answer any entry before that sync, but the next entry then waits for it. */
static void early_answers_hide_no_slow_disk(void **state)
{
    (void)state;
    for (unsigned early = 0; early < 1U << PROBE_ENTRIES; early++) {
        struct model *model = new_cluster();
        model->may_probe = true;
        told[2].hides_metrics = true;
        told[2].read = 60 * MILLISECOND;
        refresh(model);
        const struct model_member *member = model->members[2];
        assert_int_equal(probes_pause_end(member), member->probes.last_ended_at);

        int64_t took[PROBE_ENTRIES];
        for (unsigned k = 0; k < PROBE_ENTRIES; k++) {
            bool is_early = (early >> k & 1) != 0, follows_early = k > 0 && (early >> (k - 1) & 1) != 0;
            took[k] = (1 + 60 * !is_early + 60 * follows_early) * MILLISECOND;
        }
        answer_timed_entries(model, 2, took);
        refresh(model);
        assert_int_equal(vital(model, 2, VITAL_SYNC)->state, VITAL_UNKNOWN);
        model_free(model);
    }
}

static void a_link_between_followers_needs_the_metrics_of_one_of_them(void **state)
{
    (void)state;
    for (size_t telling = 0; telling < MEMBERS; telling++)
        for (int is_cut = 0; is_cut < 2; is_cut++) {
            struct model *model = new_cluster();
            model->may_probe = true;
            for (size_t i = 0; i < MEMBERS; i++) told[i].hides_metrics = i != telling;
            told[1].active[2] = told[2].active[1] = !is_cut;
            refresh(model);
            probe(model, 2 * MILLISECOND, 0.001);

            enum vital_state expected = telling == 0 ? VITAL_UNKNOWN : is_cut ? VITAL_BAD : VITAL_GOOD;
            assert_int_equal(vital(model, 0, VITAL_LINKS)->state, VITAL_GOOD);
            assert_int_equal(vital(model, 1, VITAL_LINKS)->state, expected);
            assert_int_equal(vital(model, 2, VITAL_LINKS)->state, expected);
            assert_int_equal(model->verdict.health == MODEL_HEALTHY, expected == VITAL_GOOD);
            model_free(model);
        }
}

static void a_member_is_probed_again_once_its_metrics_port_is_found(void **state)
{
    (void)state;
    struct model *model = new_cluster();
    model->may_probe = true;
    told[1].hides_metrics = true;
    model_add_endpoint(model, "http://h2:2381");
    model_fail_status(model, 4, (struct model_failure){MODEL_OTHER_TROUBLE, "no gRPC"});
    refresh(model);
    probe(model, 2 * MILLISECOND, 0.001);
    const struct model_member *member = model_member_by_id(model, 2);
    assert_false(probes_want_entry(model, member, now));

    struct scrape scrape;
    scrape_read(&scrape, BYTES_LITERAL("etcd_server_id{server_id=\"2\"} 1\n"), now);
    model_apply_metrics(model, 4, &scrape);
    model_apply_metrics(model, 2, &scrape);
    assert_true(probes_want_entry(model, member, now));
    model_free(model);
}

static void a_probe_that_a_hiccup_has_spoiled_is_repeated_a_few_times(void **state)
{
    (void)state;
    const int64_t took[PROBE_ENTRIES] = {MILLISECOND, 200 * MILLISECOND, MILLISECOND, MILLISECOND,
                                         MILLISECOND};
    struct model *model = new_cluster();
    model->may_probe = true;
    told[1].hides_metrics = true;
    refresh(model);
    int probes = 0;
    for (; probes < 10 && probes_want_entry(model, model->members[1], now); probes++)
        answer_timed_entries(model, 1, took);
    assert_in_range(probes, 2, 5);
    model_free(model);
}

static void our_entries_are_no_load(void **state)
{
    (void)state;
    struct model *model = idle_cluster(0.001);
    for (size_t i = 0; i < MEMBERS; i++) told[i].committed = 1000;
    refresh(model);
    for (size_t i = 0; i < MEMBERS; i++) {
        told[i].committed += MEMBERS * PROBE_ENTRIES;
        told[i].applied += MEMBERS * PROBE_ENTRIES;
    }
    probe(model, 2 * MILLISECOND, 0.001);
    assert_true(model->proposal_rate == 0);
    assert_true(model->members[0]->is_at_rest);
    model_free(model);
}

static void a_peer_port_is_unknown_until_it_shows_its_certificate(void **state)
{
    (void)state;
    struct model *model = idle_cluster(0.001);
    probe(model, 2 * MILLISECOND, 0.001);
    struct model_member *member = model->members[1];
    snprintf(member->peer_url, sizeof(member->peer_url), "https://localhost:2380");
    assert_false(probes_want_handshake(model, member, PROBE_PEER_PORT, now));
    snprintf(member->peer_url, sizeof(member->peer_url), "https://h2:2380");
    assert_true(probes_want_handshake(model, member, PROBE_PEER_PORT, now));

    struct answer answer = {.kind = ANSWER_PEER_CERTIFICATE,
                            .serial = 2,
                            .failure.why = "refused",
                            .now = now};
    answer_apply(&answer, model);
    model_refresh(model, now, WALL + now);
    assert_int_equal(vital(model, 1, VITAL_PEER_CERTIFICATE)->gap, VITAL_GAP_PEER_PORT);

    Cetcdpb__Validity expired = CETCDPB__VALIDITY__INIT;
    expired.begins = 1;
    expired.ends = WALL / SECOND;
    answer.failure.why = NULL;
    answer.message = &expired.base;
    answer_apply(&answer, model);
    model_refresh(model, now, WALL + now);
    assert_first(model, "peer-certificate.expired");
    assert_int_equal(model->finding_count, 1);
    model_free(model);
}

/* Two scrapes of each member, one period of etcd's keepalives apart. */
static void count_keepalives(struct model *model, const double bytes[MEMBERS])
{
    for (size_t i = 0; i < MEMBERS; i++) {
        struct model_member *member = model->members[i];
        assert_int_equal(member->scrape_count, 2);
        member->scrapes[0].at = member->scrapes[1].at - 1700 * MILLISECOND;
        for (size_t k = 0; k < 2; k++) {
            member->scrapes[k].peers[2] = (struct scrape_peer){.id = 0, .received = (double)k * bytes[i]};
            member->scrapes[k].peer_count = 3;
        }
    }
}

static void only_missing_keepalives_prolong_the_look_at_an_etcd(void **state)
{
    (void)state;
    struct model *model = idle_cluster(0.001);
    refresh(model);
    assert_true(links_need_watching(model, model->members[1]));
    count_keepalives(model, (double[]){112, 112, 112});
    assert_false(links_need_watching(model, model->members[1]));
    count_keepalives(model, (double[]){112, 56, 56});
    assert_true(links_need_watching(model, model->members[1]));
    model_free(model);
}

static void links_with_missing_keepalives_are_not_good(void **state)
{
    (void)state;
    struct model *model = idle_cluster(0.001);
    for (int round = 0; round <= LINKS_WATCH_SECONDS; round++) refresh(model);
    for (size_t i = 0; i < MEMBERS; i++)
        for (size_t k = 0; k < model->members[i]->scrape_count; k++) {
            struct scrape *scrape = &model->members[i]->scrapes[k];
            scrape->peers[scrape->peer_count++] =
                (struct scrape_peer){.received = (double)k * (i == 0 ? 72 : 36)};
        }
    model_refresh(model, now, WALL + now);
    assert_int_equal(vital(model, 1, VITAL_LINKS)->state, VITAL_UNKNOWN);
    model_free(model);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_idle_cluster_is_unknown_until_it_is_probed),
        cmocka_unit_test(a_dashboard_probes_rarely_and_remembers_the_result),
        cmocka_unit_test(old_fast_syncs_hide_no_slow_disk),
        cmocka_unit_test(a_busy_moment_is_no_slow_disk),
        cmocka_unit_test(a_member_counts_as_storing_only_after_two_recent_entries),
        cmocka_unit_test(a_member_out_of_reach_must_report_an_index_beyond_all_known),
        cmocka_unit_test(a_peer_certificate_that_the_others_refuse_is_bad),
        cmocka_unit_test(an_unstarted_member_of_a_plain_cluster_lacks_no_certificate),
        cmocka_unit_test(old_slow_syncs_condemn_no_fast_disk),
        cmocka_unit_test(the_bucket_that_holds_the_limit_proves_nothing),
        cmocka_unit_test(distance_is_no_slow_disk),
        cmocka_unit_test(a_write_nearby_is_shown_as_measured),
        cmocka_unit_test(without_metrics_a_slow_write_leaves_the_disk_unknown),
        cmocka_unit_test(early_answers_hide_no_slow_disk),
        cmocka_unit_test(a_link_between_followers_needs_the_metrics_of_one_of_them),
        cmocka_unit_test(a_member_is_probed_again_once_its_metrics_port_is_found),
        cmocka_unit_test(a_probe_that_a_hiccup_has_spoiled_is_repeated_a_few_times),
        cmocka_unit_test(our_entries_are_no_load),
        cmocka_unit_test(a_peer_port_is_unknown_until_it_shows_its_certificate),
        cmocka_unit_test(links_with_missing_keepalives_are_not_good),
        cmocka_unit_test(only_missing_keepalives_prolong_the_look_at_an_etcd),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
