/* A cluster of three for the tests of triage. `told` describes it, and each refresh gives that to the model. */
#ifndef TESTS_TRIAGE_CLUSTER_H
#define TESTS_TRIAGE_CLUSTER_H

#include "base/duration.h"
#include "tools/triage/collect/model.h"
#include "tools/triage/judge/refresh.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define WALL (INT64_C(1700000000) * SECOND)

enum { MEMBERS = 3 };

/* What the members report in the next round. */
static struct told {
    enum model_trouble failure; /* MODEL_ANSWERS: the member sends its status */
    const char *why;            /* the words of the failure; NULL: none that tell anything */
    const char *page;           /* with a failure: why there are no metrics; "": there are; NULL: as `why` */
    const char *error;          /* the error in the status */
    uint64_t leader, applied;
    int64_t lost_writes;
    const char *version;
    double active[MEMBERS];   /* active connections to members 1 to 3 */
    double received[MEMBERS]; /* bytes that arrive from them in a second */
    double unsent[MEMBERS];   /* messages that could not be sent to them so far */
    double fsync;             /* duration of each sync in seconds; 0: there is none */
    int64_t size, in_use;     /* of the database in MiB; the quota is 100 */
    double growth;            /* of the size in the metrics; bytes per second */
    bool hides_metrics, is_learner, is_ours;
    double refused_writes;  /* so far */
    int64_t read;           /* how long a linearizable read takes; 0: none is made */
    int64_t status;         /* how long the status takes */
    double refused;         /* calls per second, and as many succeed */
    double open_writes;     /* writes in flight at each scrape; needs `opened` */
    double opened, kept;    /* connections per second, and how many of those stay open */
    const char *name, *url; /* in the member list; NULL: the usual ones; "": none */
    bool is_closed;         /* its certificate has expired, and only old connections still work */
    double clock_ahead, certificate_days, started, leader_changes, sent, ranges, slow_watchers, disk_space,
        log_wait, leader_moves, keys, defragmenting, puts, logins, locked, compactions, grants, snapshots,
        committed, cpu;
} told[MEMBERS];

static struct histogram syncs[MEMBERS]; /* counted since the start, as in a member's metrics */
static int64_t now;
static int rounds;

static inline struct model *new_cluster(void)
{
    static const char *const endpoints[] = {"http://h1:2379", "http://h2:2379", "http://h3:2379"};
    struct model *model = model_new(SECOND);
    model->is_glance = true;
    now = 100 * SECOND;
    rounds = 0;
    memset(syncs, 0, sizeof(syncs));
    for (size_t i = 0; i < MEMBERS; i++) {
        model_add_endpoint(model, endpoints[i]);
        told[i] = (struct told){.leader = 1,
                                .applied = 100000,
                                .version = "3.6.14",
                                .active = {1, 1, 1},
                                .fsync = 0.001,
                                .size = 50,
                                .in_use = 45,
                                .keys = 900,
                                .status = 400000,
                                .clock_ahead = 0.2,
                                .certificate_days = 100,
                                .started = -1000,
                                .leader_changes = 1,
                                .disk_space = 1e12};
    }
    return model;
}

static inline const char *words_of(size_t i)
{
    return told[i].why != NULL ? told[i].why : "no words";
}

static inline void tell_status(struct model *model, size_t i)
{
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__StatusResponse status = ETCDSERVERPB__STATUS_RESPONSE__INIT;
    char *errors[1] = {(char *)(uintptr_t)told[i].error};
    if (told[i].failure != MODEL_ANSWERS) {
        model_fail_status(model, i + 1, (struct model_failure){told[i].failure, words_of(i)});
        return;
    }
    header.cluster_id = 0xc1;
    header.member_id = i + 1;
    header.revision = 1000 - told[i].lost_writes;
    status.header = &header;
    status.version = (char *)(uintptr_t)told[i].version;
    status.leader = told[i].leader;
    status.raftterm = 5;
    status.islearner = told[i].is_learner;
    status.raftindex = 100000;
    status.raftappliedindex = told[i].applied;
    status.dbsize = told[i].size << 20;
    status.dbsizeinuse = told[i].in_use << 20;
    status.dbsizequota = 100 << 20;
    status.errors = errors;
    status.n_errors = told[i].error != NULL;
    model_apply_status(model, i + 1, &status, told[i].status, now);
}

static inline void tell_metrics(struct model *model, size_t i)
{
    struct scrape scrape;
    if (told[i].is_closed) {
        model_fail_metrics(model, i + 1, (struct model_failure){MODEL_EXPIRED, "certificate has expired"});
        return;
    }
    const char *why = told[i].page != NULL ? told[i].page : words_of(i);
    if (told[i].failure != MODEL_ANSWERS && why[0] != 0) {
        model_fail_metrics(model, i + 1, (struct model_failure){MODEL_OTHER_TROUBLE, why});
        return;
    }
    if (told[i].hides_metrics) {
        model_fail_metrics(model, i + 1, (struct model_failure){MODEL_OTHER_TROUBLE, "HTTP status 404"});
        return;
    }
    scrape_read(&scrape, BYTES_EMPTY, now);
    if (told[i].opened > 0) {
        wait_sample_add_metric(&scrape.waits, BYTES_LITERAL(WAIT_CALLS_METRIC " 0"), told[i].opened * rounds);
        wait_sample_add_metric(&scrape.waits, BYTES_LITERAL(WAIT_CONNECTIONS_METRIC " 0"),
                               told[i].opened * rounds);
        scrape.open_files = told[i].kept * rounds;
        struct call_counts calls = {0};
        calls.of[API_CLASS_PUT].begun = told[i].open_writes;
        wait_sample_add_calls(&scrape.waits, &calls);
    }
    scrape.calls.of[API_CLASS_SNAPSHOT].begun = told[i].snapshots;
    for (size_t k = 0; k < MEMBERS; k++)
        if (k != i)
            scrape.peers[scrape.peer_count++] =
                (struct scrape_peer){.id = k + 1,
                                     .active = told[i].active[k],
                                     .probes = 100,
                                     .probe_seconds = 0.02,
                                     .sent_failures = told[i].unsent[k],
                                     .received = told[i].received[k] * rounds};
    double wall = (double)(WALL + now) / 1e9;
    scrape.clock_ahead = told[i].clock_ahead;
    scrape.certificate_ends = wall + told[i].certificate_days * 86400;
    scrape.started = (double)WALL / 1e9 + 100 + told[i].started;
    scrape.leader_changes = told[i].leader_changes;
    scrape.leader_moves = told[i].leader_moves;
    scrape.sent = told[i].sent * rounds;
    scrape.has_calls = true;
    scrape.calls.of[API_CLASS_READ].ended = told[i].ranges * rounds;
    scrape.slow_watchers = scrape.watchers = told[i].slow_watchers;
    scrape.disk_space = told[i].disk_space;
    scrape.log_wait = told[i].log_wait;
    scrape.defragmenting = told[i].defragmenting;
    scrape.puts = told[i].puts > 0 ? told[i].puts * rounds : NAN;
    scrape.leases_granted = told[i].grants > 0 ? told[i].grants * rounds : NAN;
    scrape.cpu = told[i].cpu > 0 ? told[i].cpu * rounds : NAN;
    scrape.keys = told[i].keys;
    if (told[i].committed > 0) scrape.proposals_committed = told[i].committed;
    scrape.calls.of[API_CLASS_LOGIN] =
        (struct call_count){told[i].logins * (rounds + 1), told[i].logins * rounds, told[i].logins * rounds};
    scrape.calls.of[API_CLASS_LOCK].begun = told[i].locked;
    scrape.calls.of[API_CLASS_COMPACT].succeeded = told[i].compactions * rounds;
    scrape.has_leader = told[i].leader != 0;
    scrape.calls.by_code[GRPC_OK] = scrape.calls.by_code[GRPC_INVALID_ARGUMENT] = told[i].refused * rounds;
    if (told[i].growth > 0) {
        scrape.db_size = (double)(told[i].size << 20) + told[i].growth * rounds;
        scrape.quota = 100 << 20;
    }
    scrape.cluster_version = 3006;
    scrape.is_written_in_go = !told[i].is_ours;
    scrape.refused_writes[GRPC_INVALID_ARGUMENT] = told[i].refused_writes;
    double count = told[i].fsync > 0 ? 100 : 0;
    for (double bound = 0.001; bound < 2; bound *= 2)
        histogram_add(&syncs[i], bound, bound >= told[i].fsync ? count : 0);
    histogram_add(&syncs[i], INFINITY, count);
    scrape.fsync = syncs[i];
    model_apply_metrics(model, i + 1, &scrape);
}

static inline void tell_members(struct model *model)
{
    static char *urls[MEMBERS] = {(char *)(uintptr_t) "http://h1:2379", (char *)(uintptr_t) "http://h2:2379",
                                  (char *)(uintptr_t) "http://h3:2379"};
    static char *const names[MEMBERS] = {(char *)(uintptr_t) "m1", (char *)(uintptr_t) "m2",
                                         (char *)(uintptr_t) "m3"};
    Etcdserverpb__Member members[MEMBERS], *list[MEMBERS];
    Etcdserverpb__MemberListResponse response = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;
    for (size_t i = 0; i < MEMBERS; i++) {
        etcdserverpb__member__init(&members[i]);
        members[i].id = i + 1;
        members[i].name = names[i];
        members[i].n_clienturls = members[i].n_peerurls = 1;
        members[i].clienturls = members[i].peerurls = &urls[i];
        if (told[i].name != NULL) members[i].name = (char *)(uintptr_t)told[i].name;
        if (told[i].url != NULL) members[i].clienturls = (char **)(uintptr_t)&told[i].url;
        if (told[i].url != NULL && told[i].url[0] == 0) members[i].n_clienturls = 0;
        list[i] = &members[i];
    }
    response.n_members = MEMBERS;
    response.members = list;
    model_apply_members(model, &response, now, WALL + now);
}

static inline void refresh(struct model *model)
{
    now += SECOND;
    rounds++;
    for (size_t i = 0; i < MEMBERS; i++) tell_status(model, i);
    if (model->members_up > 0 || rounds == 1) tell_members(model);
    for (size_t i = 0; i < MEMBERS; i++) tell_metrics(model, i);
    for (size_t i = 0; i < MEMBERS; i++)
        if (told[i].read > 0) model_apply_read(model, i + 1, (struct model_failure){0}, told[i].read, now);
    model_refresh(model, now, WALL + now);
}

/* Gives the model the measurement of what fills the database of the first member, in bytes. */
static inline void tell_usage(struct model *model, uint64_t live, uint64_t history)
{
    Cetcdpb__Usage total = CETCDPB__USAGE__INIT;
    Cetcdpb__UsageResponse response = CETCDPB__USAGE_RESPONSE__INIT;
    total.bytes = live;
    total.history_bytes = history;
    response.total = &total;
    model_apply_usage(model, 1, &response);
}

static inline Cetcdpb__Report healthy_report(uint64_t member_id)
{
    Cetcdpb__Report report = CETCDPB__REPORT__INIT;
    report.member_id = member_id;
    report.is_serving = true;
    report.uptime = 3600000;
    report.disk_available = UINT64_C(1) << 40;
    return report;
}

static inline void hear(struct model *model, Cetcdpb__Report *report)
{
    Cetcdpb__ConditionsResponse response = CETCDPB__CONDITIONS_RESPONSE__INIT;
    response.report = report;
    refresh(model);
    model_apply_conditions(model, report->member_id, &response, now);
    refresh(model);
}

/* The first finding has this code. */
#define assert_first(model, wanted)                                                                          \
    assert_string_equal((model)->finding_count == 0 ? "none" : (model)->findings[0].code, wanted)

/* After two more refreshes, the model must report exactly this finding, about the member with this serial. Frees it. */
static inline void finds(struct model *model, const char *code, uint64_t member)
{
    refresh(model);
    refresh(model);
    for (size_t i = 0; model->finding_count > 1 && i < model->finding_count; i++)
        print_error("%s: %s\n", model->findings[i].code, model->findings[i].text);
    assert_first(model, code);
    assert_int_equal(model->finding_count, 1);
    assert_int_equal(model->findings[0].member, member);
    assert_null(model->broken);
    model_free(model);
}

#endif
