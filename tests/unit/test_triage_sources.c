/* One judge for all sources. Each seed draws a story: something that happens at m2 a few times. It is told through the
 * member's report, through the log of an etcd, and to the timeline. All must agree. */
#include "tests/unit/triage_cluster.h"

#include "base/iso_time.h"
#include "tools/host/log_report.h"
#include "tools/logs/log_reader.h"
#include "tools/triage/collect/host_report.h"
#include "tools/triage/past/timeline.h"

#define TEXT(literal) ((char *)(uintptr_t)(literal))
#define EXPIRED       "tls: failed to verify certificate: x509: certificate has expired or is not yet valid"
#define UNTRUSTED     "tls: failed to verify certificate: x509: certificate signed by unknown authority"
#define NO_TLS        "tls: first record does not look like a TLS handshake"

enum { SEEDS = 1500, TIMES_MAX = 6, UPTIME = 3600 };
enum role { WARNS, EFFECT, SLOW_CALL, KILLED, STOPPED };

static const struct trouble {
    enum role role;
    const char *message, *error;
    Cetcdpb__Resource resource; /* in the member's report */
    const char *id;             /* of the warning once it recurs; NULL: it is a note at most */
} troubles[] = {
    {WARNS, "rejected connection", EXPIRED, CETCDPB__RESOURCE__CERTIFICATES, "clients-rejected"},
    {WARNS, "rejected connection on client endpoint", UNTRUSTED, CETCDPB__RESOURCE__CERTIFICATES,
     "clients-rejected"},
    {WARNS, "rejected connection on client endpoint", NO_TLS, CETCDPB__RESOURCE__CLIENTS, NULL},
    {WARNS, "invalid authentication was requested", "", CETCDPB__RESOURCE__CLIENTS, "errors-reported"},
    {WARNS, "failed to accept a connection", "too many open files", CETCDPB__RESOURCE__DESCRIPTORS,
     "errors-reported"},
    {EFFECT, "slow fdatasync", "", CETCDPB__RESOURCE__DISK, "disk-slow"},
    {SLOW_CALL, "apply request took too long", "", CETCDPB__RESOURCE__UNSPECIFIED, "slow-spells"},
    {KILLED, NULL, "", CETCDPB__RESOURCE__UNSPECIFIED, "restarts"},
    {STOPPED, NULL, "", CETCDPB__RESOURCE__UNSPECIFIED, NULL},
};

/* Times are seconds. */
struct story {
    unsigned seed;
    const struct trouble *trouble;
    int count, period, last;
};

static int age_of(const struct story *story, int index)
{
    return story->last + index * story->period;
}

/* ---- The sources ---- */

static void write_line(struct buf *log, int age, const char *level, const char *message, const char *fields)
{
    buf_printf(log,
               "{\"level\":\"%s\",\"ts\":\"%s\",\"caller\":\"etcdserver/server.go:1\",\"msg\":\"%s\"%s}\n",
               level, iso_time(WALL + now - age * SECOND, ISO_UTC).text, message, fields);
}

static void write_start(struct buf *log, int age)
{
    write_line(log, age, "info", "Running: ", "");
    write_line(log, age, "info", "starting an etcd server", ",\"name\":\"m2\"");
    write_line(log, age, "info", "ready to serve client requests", "");
}

static void write_log(const struct story *story, struct buf *log)
{
    const struct trouble *trouble = story->trouble;
    char fields[200] = ",\"took\":\"2s\"";
    if (trouble->role == WARNS) snprintf(fields, sizeof(fields), ",\"error\":\"%s\"", trouble->error);
    write_start(log, UPTIME);
    for (int i = story->count; i-- > 0;) {
        if (trouble->role == STOPPED)
            write_line(log, age_of(story, i) + 1, "info", "received signal; shutting down", "");
        if (trouble->message == NULL)
            write_start(log, age_of(story, i));
        else
            write_line(log, age_of(story, i), "warn", trouble->message, fields);
    }
}

static struct model *cluster_of(bool is_ours)
{
    struct model *model = new_cluster();
    for (size_t i = 0; i < MEMBERS; i++) {
        told[i].is_ours = is_ours;
        told[i].started = -UPTIME;
    }
    refresh(model);
    return model;
}

static struct model *told_by_log(const struct story *story)
{
    struct model *model = cluster_of(false);
    struct buf text = {0}, survey = {0};
    struct member_log log = {0};
    refresh(model);
    write_log(story, &text);
    member_log_parse(&log, buf_bytes(&text));
    host_report_write_member(&survey, 2);
    host_report_write_log(&survey, WALL + now, log_report_of(&log, true, WALL + now, log.arena));
    model_apply_local(model, 0, buf_string(&survey));
    model_refresh(model, now, WALL + now);

    member_log_deinit(&log);
    buf_deinit(&text);
    buf_deinit(&survey);
    return model;
}

static struct model *told_by_report(const struct story *story)
{
    const struct trouble *trouble = story->trouble;
    struct model *model = cluster_of(true);
    Cetcdpb__Report report = healthy_report(2);
    Cetcdpb__Condition condition = CETCDPB__CONDITION__INIT, *conditions[] = {&condition};
    Cetcdpb__Occurrence times[TIMES_MAX], *recent[TIMES_MAX];
    Cetcdpb__Run runs[TIMES_MAX], *earlier[TIMES_MAX];
    refresh(model);
    for (int i = 0; i < story->count; i++) {
        cetcdpb__occurrence__init(recent[i] = &times[i]);
        times[i].age = 1000 * (uint32_t)age_of(story, i);
        times[i].took = trouble->role == WARNS ? 0 : 2000;
        cetcdpb__run__init(earlier[i] = &runs[i]);
        runs[i].started = (WALL + now) / SECOND - (i + 1 < story->count ? age_of(story, i + 1) : UPTIME);
        runs[i].end = trouble->role == KILLED ? CETCDPB__RUN__END__KILLED : CETCDPB__RUN__END__STOPPED;
    }

    if (trouble->message == NULL) {
        report.runs = earlier;
        report.n_runs = (size_t)story->count;
        report.started = (WALL + now) / SECOND - story->last;
        report.uptime = 1000 * (uint64_t)story->last;
    } else if (trouble->role == SLOW_CALL) {
        report.slow_calls = recent;
        report.n_slow_calls = (size_t)story->count;
    } else {
        condition.message = TEXT(trouble->message);
        condition.detail = TEXT(trouble->error);
        condition.resource = trouble->resource;
        condition.is_effect = trouble->role == EFFECT;
        condition.recent = recent;
        condition.count = condition.n_recent = (size_t)story->count;
        report.conditions = conditions;
        report.n_conditions = 1;
    }

    Cetcdpb__ConditionsResponse response = CETCDPB__CONDITIONS_RESPONSE__INIT;
    response.report = &report;
    model_apply_conditions(model, 2, &response, now);
    model_refresh(model, now, WALL + now);
    return model;
}

static void add_line(void *history, const struct log_line *line)
{
    history_add_line(history, line);
}

/* Whether the timeline names the cause of an incident that goes on. */
static bool timeline_goes_on(const struct story *story)
{
    struct history *history = history_new((struct span){0, INT64_MAX});
    struct buf text = {0};
    write_log(story, &text);
    write_line(&text, 0, "info", "scheduled compaction", "");
    log_read_text(buf_bytes(&text), 0, add_line, history);
    history_add_end(history, WALL + now);

    const struct timeline *timeline = timeline_of(history);
    bool goes_on = false;
    for (const struct episode *each = timeline->episodes; each < timeline->episodes + timeline->episode_count;
         each++)
        goes_on |= each->goes_on && each->severity > MODEL_NOTE && !each->is_guess;
    history_free(history);
    buf_deinit(&text);
    return goes_on;
}

/* ---- The properties ---- */

#define CHECK(story, condition)                                                                              \
    do {                                                                                                     \
        if (!(condition))                                                                                    \
            fail_msg("seed %u: trouble %td, %d times, every %d s until %d s ago: not %s", (story)->seed,     \
                     (story)->trouble - troubles, (story)->count, (story)->period, (story)->last,            \
                     #condition);                                                                            \
    } while (0)

static void check_story(const struct story *story, size_t *unfinished)
{
    const struct trouble *trouble = story->trouble;
    struct model *ours = told_by_report(story), *etcd = told_by_log(story);
    const struct model_finding *told_finding = ours->findings, *finding = etcd->findings;
    bool warns = etcd->verdict.health == MODEL_DEGRADED;
    CHECK(story, ours->verdict.health == etcd->verdict.health && ours->finding_count == etcd->finding_count);
    CHECK(story, etcd->finding_count == 0 ||
                     (strcmp(finding->id, told_finding->id) == 0 && finding->sign == told_finding->sign &&
                      finding->severity == told_finding->severity && finding->member == 2 &&
                      told_finding->member == 2));

    if (story->count >= 3 && story->last <= story->period && trouble->id != NULL)
        CHECK(story, warns && strcmp(finding->id, trouble->id) == 0);
    if (story->count < 3 || (trouble->role == WARNS && trouble->id == NULL)) CHECK(story, !warns);
    bool goes_on = timeline_goes_on(story);
    CHECK(story, warns || !goes_on);
    *unfinished += goes_on;

    if (warns) {
        struct story later = *story;
        CHECK(story, strstr(finding->check, " minutes") != NULL);
        later.last = (strstr(finding->check, "ten minutes") != NULL ? 10 : 3) * 60;
        struct model *repaired = told_by_log(&later);
        CHECK(&later, repaired->verdict.health == MODEL_HEALTHY ||
                          strcmp(repaired->findings->code, finding->code) != 0);
        model_free(repaired);
    }
    model_free(ours);
    model_free(etcd);
}

static void each_source_tells_a_story_alike(void **state)
{
    (void)state;
    size_t unfinished = 0;
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        unsigned next = seed;
        struct story story = {.seed = seed};
        story.trouble = &troubles[(size_t)rand_r(&next) % (sizeof(troubles) / sizeof(troubles[0]))];
        story.count = 1 + rand_r(&next) % TIMES_MAX;
        story.period = 12 + rand_r(&next) % 70;
        story.last = 11 + rand_r(&next) % (3 * story.period);
        check_story(&story, &unfinished);
    }
    assert_true(unfinished > SEEDS / 10);
}

static void a_peer_that_etcd_keeps_losing_is_named(void **state)
{
    (void)state;
    static const struct trouble outage = {WARNS, "peer became inactive (message send to peer failed)",
                                          "read tcp: i/o timeout\",\"peer-id\":\"000000000003",
                                          CETCDPB__RESOURCE__LINK, "link-lossy"};
    struct model *model =
        told_by_log(&(struct story){.trouble = &outage, .count = 3, .period = 40, .last = 30});
    assert_first(model, "link-lossy.recurring");
    assert_non_null(strstr(model->findings[0].text, "to m3"));
    model_free(model);
}

static void a_few_writes_that_etcd_keeps_refusing_are_found(void **state)
{
    (void)state;
    for (int period = 1; period <= 20; period += 19) {
        struct model *model = cluster_of(false);
        for (int i = 0; i < 8; i++) {
            told[1].refused_writes += i % period == 0 ? 5 : 0;
            refresh(model);
        }
        assert_first(model, period == 1 ? "client-fails" : "none");
        model_free(model);
    }
}

static void a_refusal_of_a_peers_certificate_ends_with_its_renewal(void **state)
{
    (void)state;
    static const struct trouble refusal = {WARNS, "rejected connection on peer endpoint",
                                           EXPIRED "\",\"remote-addr\":\"h3:40000",
                                           CETCDPB__RESOURCE__CERTIFICATES, "peer-certificate"};
    struct model *model =
        told_by_log(&(struct story){.trouble = &refusal, .count = 5, .period = 1, .last = 1});
    struct model_member *peer = model->members[2];
    snprintf(peer->peer_url, sizeof(peer->peer_url), "https://h3:2380");
    model_refresh(model, now, WALL + now);
    assert_first(model, "peer-certificate");

    peer->probes.certificates[PROBE_PEER_PORT].outcome = PROBE_ANSWERED;
    peer->probes.certificates[PROBE_PEER_PORT].validity =
        (struct validity){.begins = WALL / SECOND, .ends = WALL / SECOND + 100000000};
    model_refresh(model, now, WALL + now);
    for (size_t i = 0; i < model->finding_count; i++)
        assert_string_not_equal(model->findings[i].id, "peer-certificate");
    model_free(model);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_source_tells_a_story_alike),
        cmocka_unit_test(a_peer_that_etcd_keeps_losing_is_named),
        cmocka_unit_test(a_refusal_of_a_peers_certificate_ends_with_its_renewal),
        cmocka_unit_test(a_few_writes_that_etcd_keeps_refusing_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
