#include "server/sampler.h"

#include "accounting/summary.h"
#include "api/message.h"
#include "base/clock.h"
#include "base/container.h"
#include "base/memory.h"
#include "cluster/cluster.h"
#include "flight/sample.h"
#include "server/conditions/conditions.h"
#include "server/recorder/flight_recorder.h"
#include "server/server_internal.h"

#include <fcntl.h>
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <unistd.h>

#define CLOCK_STEP (SECOND / 2)

#define NEW(type, arena) ((void *)message_new(&type##__descriptor, arena))

/* Refresh intervals, in samples: for the member and client lists (on a busy and on an idle member), and for
 * the gauges. A client list covers the last three to four seconds. */
enum { LISTS_PERIOD_BUSY = 3, LISTS_PERIOD_IDLE = 15, GAUGES_PERIOD = 15 };
enum {
    NODE_SHARE = 1000, /* building the lists may take 1/NODE_SHARE of the node's time */
    CLIENTS_KEPT = 5,
    CLIENT_DETAILS = 2,
    PEERS_MAX = 16,
    GAUGES_MAX = 64,
    AGE_GRAIN = 16, /* granularity of ages in ms; hides rounding jitter between samples */
};

/* A task that fetches the lists of members and clients from the node. The node's thread owns it until is_answered is
 * set. */
struct question {
    struct engine_task task;
    struct arena *arena; /* NULL: the task is not under way */
    Cetcdpb__FlightLists *lists;
    int64_t cost; /* the processor time that the node spent on the lists */
    atomic_bool is_answered;
};

struct sampler {
    struct server *server;
    struct loop_timer timer;
    int64_t due;          /* monotonic time of the next sample */
    int64_t clock_offset; /* the recorded time minus the monotonic clock */
    int64_t clock_ahead;  /* this host's wall clock minus the recorded time */
    uint32_t count, clock_steps;
    int memory_file; /* /proc/self/statm, or -1 */

    struct question question;
    int64_t asked_at, quiet_until; /* monotonic: last fetch of the lists; earliest next fetch */
    uint32_t asked, active;        /* sample numbers of the last fetch and of the last activity */
    uint64_t activity;
    struct buf gauges; /* the maintenance metrics, in Prometheus's text format */
    uint32_t gauges_due;
};

/* ---- lists of members and clients ---- */

static Etcdserverpb__MemberListResponse *list_members(const struct cluster *cluster, struct arena *arena)
{
    enum { MEMBERS_FIELD = 2 };
    struct buf encoded = {0};
    for (size_t i = 0; i < cluster_member_count(cluster); i++)
        cluster_member_encode(&encoded, MEMBERS_FIELD, cluster_member_at(cluster, i));
    void *list =
        message_unpack(&etcdserverpb__member_list_response__descriptor, buf_bytes(&encoded), arena, NULL);
    buf_deinit(&encoded);
    return list;
}

/* To save space, keeps at most one of the client's prefixes: the one where it fills the database. */
static void trim_prefixes(Cetcdpb__Client *client)
{
    enum { NOTABLE_BYTES = 1 << 20 };
    const Cetcdpb__Load *load = client->load;
    enum measure_id held = load->live_bytes >= load->history_bytes ? MEASURE_LIVE : MEASURE_HISTORY;
    bool writes = load->per_minute->stored_bytes >= NOTABLE_BYTES;
    Cetcdpb__RequestKind *prefix =
        summary_main_prefix(client, writes ? MEASURE_STORED : held, SUMMARY_NEARLY_ALL);

    client->n_prefixes = prefix != NULL && measure_of(load, held) >= NOTABLE_BYTES;
    if (client->n_prefixes > 0) client->prefixes[0] = prefix;
}

static void build_lists(struct engine *engine, struct node *node, struct engine_task *task)
{
    struct sampler *sampler = CONTAINER(task, struct sampler, question.task);
    struct question *question = &sampler->question;
    int64_t begun = clock_read(CLOCK_THREAD_CPUTIME_ID);
    (void)engine;

    question->lists = NEW(cetcdpb__flight_lists, question->arena);
    question->lists->members = list_members(node_cluster(node), question->arena);
    question->lists->clients =
        accounting_heaviest(sampler->server->accounting, CLIENTS_KEPT, question->arena);
    sample_trim_clients(question->lists->clients, CLIENTS_KEPT, CLIENT_DETAILS);
    for (size_t i = 0; i < question->lists->clients->n_clients; i++)
        trim_prefixes(question->lists->clients->clients[i]);
    question->cost = clock_read(CLOCK_THREAD_CPUTIME_ID) - begun;
    atomic_store(&question->is_answered, true);
}

static void fetch_lists_when_due(struct sampler *sampler, int64_t now)
{
    struct node_metrics *node = sampler->server->metrics.node;
    uint64_t activity =
        metric_read(&node->accounted_calls) + (uint64_t)metric_gauge_read(&node->proposals_applied);
    if (activity != sampler->activity) sampler->active = sampler->count;
    sampler->activity = activity;

    uint32_t period =
        sampler->count - sampler->active <= 3 * LISTS_PERIOD_BUSY ? LISTS_PERIOD_BUSY : LISTS_PERIOD_IDLE;
    bool is_due = sampler->count <= LISTS_PERIOD_BUSY ||
                  (sampler->count - sampler->asked >= period && now >= sampler->quiet_until);
    if (!is_due || sampler->question.arena != NULL) return;

    sampler->asked = sampler->count;
    sampler->asked_at = now;
    sampler->question.arena = arena_new();
    atomic_store(&sampler->question.is_answered, false);
    engine_post(sampler->server->engine, &sampler->question.task);
}

static void add_gauges(struct sampler *sampler, Cetcdpb__FlightLists *lists, struct arena *arena)
{
    if (sampler->count >= sampler->gauges_due) {
        buf_clear(&sampler->gauges);
        metrics_write_maintenance(&sampler->gauges, &sampler->server->metrics);
        sampler->gauges_due = sampler->count + GAUGES_PERIOD;
    }

    lists->gauges = arena_alloc(arena, GAUGES_MAX * sizeof(void *));
    for (char *rest = arena_string(arena, buf_bytes(&sampler->gauges));
         rest != NULL && lists->n_gauges < GAUGES_MAX;) {
        char *line = strsep(&rest, "\n"), *blank = strrchr(line, ' ');
        if (line[0] == '#' || blank == NULL) continue;
        double value = strtod(blank, NULL);
        Cetcdpb__FlightGauge *gauge = lists->gauges[lists->n_gauges++] = NEW(cetcdpb__flight_gauge, arena);
        *blank = 0;
        gauge->name = line;
        gauge->value = isfinite(value) ? llround(value) : INT64_MAX;
    }
}

static void add_lists(struct sampler *sampler, Cetcdpb__FlightSample *sample, struct arena *arena)
{
    struct question *question = &sampler->question;
    if (question->arena == NULL) return;
    if (!atomic_load(&question->is_answered)) {
        sample->node_wait = conditions_milliseconds(sampler->due - sampler->asked_at);
        return;
    }

    sample->lists = question->lists;
    arena_adopt(arena, question->arena);
    question->arena = NULL;
    sampler->quiet_until = sampler->asked_at + NODE_SHARE * question->cost;
    add_gauges(sampler, sample->lists, arena);
}

/* ---- counters ---- */

static Etcdserverpb__StatusResponse *read_status(const struct server *server, struct arena *arena)
{
    struct node_metrics *node = server->metrics.node;
    Etcdserverpb__StatusResponse *status = NEW(etcdserverpb__status_response, arena);
    status->header = NEW(etcdserverpb__response_header, arena);
    status->header->revision = metric_gauge_read(&node->revision);
    status->version = arena_strdup(arena, server->version);
    status->leader = (uint64_t)metric_gauge_read(&node->leader);
    status->raftterm = (uint64_t)metric_gauge_read(&node->term);
    status->raftappliedindex = (uint64_t)metric_gauge_read(&node->proposals_applied);
    status->raftindex = (uint64_t)metric_gauge_read(&node->proposals_committed);
    status->dbsize = metric_gauge_read(&node->db_size);
    status->dbsizeinuse = metric_gauge_read(&node->db_size_in_use);
    status->dbsizequota = (int64_t)server->metrics.quota_bytes;
    status->islearner = metric_gauge_read(&node->is_learner) != 0;

    const int64_t alarms[] = {metric_gauge_read(&node->alarm_nospace),
                              metric_gauge_read(&node->alarm_corrupt)};
    status->errors = arena_alloc(arena, (size_t)(alarms[0] + alarms[1]) * sizeof(char *));
    for (size_t type = 0; type < 2; type++)
        for (int64_t i = 0; i < alarms[type]; i++)
            status->errors[status->n_errors++] =
                arena_printf(arena, "memberID:%" PRIu64 " alarm:%s ",
                             metric_read(&node->alarm_members[type][i]), type == 0 ? "NOSPACE" : "CORRUPT");
    return status;
}

static int64_t resident_memory(const struct sampler *sampler)
{
    char text[64] = "";
    if (sampler->memory_file < 0 || pread(sampler->memory_file, text, sizeof(text) - 1, 0) <= 0) return 0;
    return strtoll(text + strcspn(text, " "), NULL, 10) * sysconf(_SC_PAGESIZE);
}

static void add_numbers(const struct sampler *sampler, Cetcdpb__FlightSample *sample, struct arena *arena)
{
    const struct metrics_sources *sources = &sampler->server->metrics;
    struct node_metrics *node = sources->node;
    int64_t *numbers = sample->numbers = arena_zalloc(arena, SAMPLE_NUMBERS * sizeof(int64_t));
    sample->n_numbers = SAMPLE_NUMBERS;
#define OF_NODE(name, scraped, field) numbers[SAMPLE_##name] = (int64_t)node->field;
#define MEASURED(...)
#define EXTRA(...)
#include "flight/numbers.def"

    for (size_t kind = 0; kind < NODE_APPLY_KINDS; kind++)
        numbers[SAMPLE_APPLY_TIME] +=
            (int64_t)(node->apply[kind][0].sum + node->apply[kind][1].sum) / MICROSECOND;
    numbers[SAMPLE_DEFRAGMENTING] = sources->backend->defragmenting;
    numbers[SAMPLE_DEFRAGMENTED] = (int64_t)sources->backend->defragment.sum / MILLISECOND;
    numbers[SAMPLE_RESIDENT] = resident_memory(sampler);
    numbers[SAMPLE_CPU] = clock_read(CLOCK_PROCESS_CPUTIME_ID) / (100 * MICROSECOND);
    numbers[SAMPLE_CLOCK_AHEAD] = sampler->clock_ahead / MILLISECOND;
    numbers[SAMPLE_LEASES] = node->leases;
    numbers[SAMPLE_CLUSTER_VERSION] = node->cluster_version;
    numbers[SAMPLE_ACCOUNTED_CALLS] = (int64_t)node->accounted_calls;
    numbers[SAMPLE_ACCOUNTED_CONNECTIONS] = (int64_t)node->accounted_connections;

    sample->waits = arena_alloc(arena, WAIT_OTHER * sizeof(uint64_t));
    for (; sample->n_waits < WAIT_OTHER; sample->n_waits++)
        sample->waits[sample->n_waits] = node->waited[sample->n_waits] / MICROSECOND;
}

static void add_method(Cetcdpb__FlightSample *sample, struct call_counts *counts, enum api_method_id id,
                       struct grpc_method_metrics *metrics)
{
    for (enum grpc_code code = 0; code < GRPC_CODES; code++) {
        uint64_t ended = metric_read(&metrics->handled[code]);
        call_counts_end(counts, api_method(id), code, (double)ended);
        if (code != GRPC_OK)
            sample->numbers[SAMPLE_RPC_FAILURES] += (int64_t)ended;
        else if (id == API_METHOD_MOVE_LEADER)
            sample->numbers[SAMPLE_LEADER_MOVES] += (int64_t)ended;
    }
    call_counts_begin(counts, api_method(id), (double)metric_read(&metrics->started));
}

static void add_calls(const struct metrics_sources *sources, Cetcdpb__FlightSample *sample,
                      struct arena *arena)
{
    struct call_counts counts = {0};
    for (size_t loop = 0; loop < sources->grpc_count; loop++) {
        struct grpc_server_metrics *metrics = sources->grpc[loop];
        sample->numbers[SAMPLE_SENT] += (int64_t)metrics->bytes_sent;
        sample->numbers[SAMPLE_RECEIVED] += (int64_t)metrics->bytes_received;
        for (size_t i = 0; i < sources->method_count; i++)
            if (metric_read(&metrics->methods[i].started) != 0)
                add_method(sample, &counts, ((const struct service_method *)sources->methods[i]->extra)->id,
                           &metrics->methods[i]);
    }
    sample_put_calls(sample, &counts, arena);
}

/* Adds a histogram to *sum, which is created if it is NULL. Both must have the same buckets. */
static void add_histogram(Cetcdpb__FlightHistogram **sum, struct metric_histogram *histogram,
                          struct arena *arena)
{
    if (*sum == NULL) {
        *sum = NEW(cetcdpb__flight_histogram, arena);
        (*sum)->first = histogram->first;
        (*sum)->n_counts = histogram->count + 1;
        (*sum)->counts = arena_zalloc(arena, (*sum)->n_counts * sizeof(uint64_t));
    }
    for (size_t i = 0; i < (*sum)->n_counts; i++) (*sum)->counts[i] += metric_read(&histogram->buckets[i]);
}

static void add_histograms(const struct metrics_sources *sources, Cetcdpb__FlightSample *sample,
                           struct arena *arena)
{
    add_histogram(&sample->syncs, &sources->wal->fsync_duration, arena);
    add_histogram(&sample->commits, &sources->backend->commit, arena);
    for (size_t success = 0; success < 2; success++) {
        add_histogram(&sample->reads, &sources->node->answers[NODE_ANSWER_RANGE][success], arena);
        add_histogram(&sample->writes, &sources->node->answers[NODE_APPLY_PUT][success], arena);
        add_histogram(&sample->writes, &sources->node->answers[NODE_APPLY_TXN][success], arena);
        add_histogram(&sample->writes, &sources->node->answers[NODE_APPLY_DELETE_RANGE][success], arena);
    }
}

/* ---- other members ---- */

struct peer_visit {
    Cetcdpb__FlightSample *sample;
    struct arena *arena;
};

static void add_peer(void *context, struct peer_metrics *metrics)
{
    const struct peer_visit *visit = context;
    Cetcdpb__FlightSample *sample = visit->sample;
    if (sample->n_peers == PEERS_MAX || metrics->known == 0) return;

    Cetcdpb__FlightPeer *peer = sample->peers[sample->n_peers++] = NEW(cetcdpb__flight_peer, visit->arena);
    peer->id = metrics->id;
    peer->is_active = metrics->active != 0;
    peer->sent = metrics->sent_bytes;
    peer->received = metrics->received_bytes;
    peer->sent_failures = metrics->sent_failures;
    peer->snapshots = (uint64_t)metrics->snapshots[PEER_SENT].in_flight;

    /* If the peer is in trouble, record its report here too. The peer's own recording may be lost, and does
     * not cover failed starts. */
    Cetcdpb__Report *report =
        conditions_peer_has_trouble(peer->id) ? conditions_peer_report(peer->id, visit->arena) : NULL;
    if (report == NULL) return;
    report->n_conditions = report->n_stalls = report->n_slow_calls = 0;
    sample->others[sample->n_others++] = report;
}

/* ---- correcting the wall clock ---- */

struct clocks {
    int64_t offsets[PEERS_MAX]; /* the value of peer_metrics.clock for each peer */
    size_t count;
};

static void add_clock(void *context, struct peer_metrics *metrics)
{
    struct clocks *clocks = context;
    if (metrics->known != 0 && clocks->count < PEERS_MAX) clocks->offsets[clocks->count++] = metrics->clock;
}

/* Returns the clock offset on which a majority of the cluster agrees, not counting this member, or 0 if there is
 * none. */
static int64_t majority_clock(struct peers *peers)
{
    struct clocks clocks = {.count = 0};
    peers_visit_metrics(peers, add_clock, &clocks);
    for (size_t i = 0; i < clocks.count; i++) {
        size_t alike = 0;
        for (size_t k = 0; k < clocks.count; k++)
            alike += clocks.offsets[i] > 0 && clocks.offsets[k] > 0 &&
                     llabs(clocks.offsets[i] - clocks.offsets[k]) < SECOND;
        if (2 * alike > clocks.count + 1) return clocks.offsets[i];
    }
    return 0;
}

/* Returns the wall-clock time to record. If this host's clock disagrees with a majority of the cluster, the
 * majority's time is used, even while this member is later cut off. Otherwise a member with a wrong clock
 * would seem to lag, or to have missed elections. */
static int64_t read_clocks(struct sampler *sampler, int64_t now)
{
    int64_t own = clock_wall() - now, agreed = majority_clock(sampler->server->peer.peers);
    if (sampler->clock_offset == 0) sampler->clock_offset = own;
    /* Keep the old offset if the process was paused between the two clock readings: the pause would look like
     * a clock step. */
    if (clock_monotonic() - now > SECOND / 10) return now + sampler->clock_offset;

    int64_t step = own - sampler->clock_ahead - sampler->clock_offset;
    bool has_stepped = llabs(step) > CLOCK_STEP;
    if (has_stepped) sampler->clock_ahead = 0;
    if (agreed != 0 && llabs(own - agreed - sampler->clock_ahead) > SECOND)
        sampler->clock_ahead = llabs(own - agreed) > SECOND ? own - agreed : 0;
    flight_recorder_set_clock_ahead(sampler->clock_ahead);
    if (has_stepped) log_info(&flight_recorder_unlogged, "the clock has stepped", LOG_DURATION("step", step));

    sampler->clock_steps += llabs(own - sampler->clock_ahead - sampler->clock_offset) > CLOCK_STEP;
    sampler->clock_offset = own - sampler->clock_ahead;
    return now + sampler->clock_offset;
}

/* ---- taking a sample each second ---- */

static void record_sample(struct sampler *sampler, int64_t now)
{
    struct server *server = sampler->server;
    struct arena *arena = arena_new_sized(8000);
    Cetcdpb__FlightSample *sample = NEW(cetcdpb__flight_sample, arena);
    int64_t wall = read_clocks(sampler, now);

    sample->late = conditions_milliseconds(now - sampler->due);
    sample->status = read_status(server, arena);
    sample->report = conditions_report(arena);
    sample->report->log_wait = conditions_milliseconds(server->metrics.node->log_waits);
    sample_swap_ages_and_uptimes(sample->report, AGE_GRAIN);
    add_numbers(sampler, sample, arena);
    add_calls(&server->metrics, sample, arena);
    add_histograms(&server->metrics, sample, arena);
    sample->peers = arena_alloc(arena, PEERS_MAX * sizeof(void *));
    sample->others = arena_alloc(arena, PEERS_MAX * sizeof(void *));
    peers_visit_metrics(server->peer.peers, add_peer, &(struct peer_visit){sample, arena});
    add_lists(sampler, sample, arena);

    flight_recorder_add(&(struct flight_entry){wall, sampler->count++, sampler->clock_steps,
                                               .sample = sample},
                        arena);
}

static void schedule(struct sampler *sampler, int64_t now)
{
    fetch_lists_when_due(sampler, now);
    sampler->due = now + SECOND - (now + sampler->clock_offset) % SECOND + MILLISECOND;
    loop_timer_set(sampler->server->control, &sampler->timer, sampler->due);
}

static void on_second(struct loop *loop, struct loop_timer *timer)
{
    struct sampler *sampler = CONTAINER(timer, struct sampler, timer);
    int64_t now = clock_monotonic();
    (void)loop;
    record_sample(sampler, now);
    schedule(sampler, now);
}

struct sampler *sampler_start(struct server *server)
{
    Cetcdpb__FlightHead head = CETCDPB__FLIGHT_HEAD__INIT;
    head.member_id = server->member.id;
    head.cluster_id = server->member.cluster_id;
    head.name = arena_printf(server->memory, "%s", server->options->name);
    head.started = server->metrics.started_at;
    if (!flight_recorder_start(server->member.directory.member, &head)) return NULL;

    struct sampler *sampler = mem_zalloc(1, sizeof(*sampler));
    int64_t now = clock_monotonic();
    sampler->server = server;
    sampler->timer.run = on_second;
    sampler->question.task.run = build_lists;
    sampler->memory_file = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    read_clocks(sampler, now);
    schedule(sampler, now);
    return sampler;
}

void sampler_stop(struct sampler *sampler)
{
    if (sampler == NULL) return;
    loop_timer_clear(sampler->server->control, &sampler->timer);
    sampler->due = clock_monotonic();
    record_sample(sampler, sampler->due);
}

void sampler_free(struct sampler *sampler)
{
    if (sampler == NULL) return;
    if (sampler->memory_file >= 0) close(sampler->memory_file);
    arena_free(sampler->question.arena);
    buf_deinit(&sampler->gauges);
    free(sampler);
}
