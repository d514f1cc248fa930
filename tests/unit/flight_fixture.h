/* flight_fixture: a made-up member of a busy cluster of three, whose recorder writes to a simulated disk. */
#ifndef TESTS_FLIGHT_FIXTURE_H
#define TESTS_FLIGHT_FIXTURE_H

#include "api/message.h"
#include "api/wait.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/rng.h"
#include "flight/sample.h"
#include "flight/writer.h"
#include "fs/fs_sim.h"

#define MADE_START (1767225600 * SECOND) /* 2026-01-01 */
#define MADE(type) ((void *)message_new(&type##__descriptor, made->arena))

enum { MADE_MEMBERS = 3, MADE_CLIENTS = 5, MADE_BUCKETS = 15, MADE_PUTS = 50 /* a second */ };

struct made_member {
    struct arena *arena;
    struct fs_sim *disk;
    struct flight_writer *writer;
    struct rng rng;
    Cetcdpb__FlightHead head;
    Cetcdpb__FlightSample *sample;
    struct flight_entry entry;
    Cetcdpb__Load *loads[5 * MADE_CLIENTS + 1];
    size_t load_count;
};

static inline void *made_list(struct made_member *made, size_t *size, size_t count)
{
    *size = count;
    return arena_zalloc(made->arena, count * sizeof(uint64_t));
}

static inline Cetcdpb__Load *made_load(struct made_member *made)
{
    Cetcdpb__Load *load = made->loads[made->load_count++] = MADE(cetcdpb__load);
    load->total = MADE(cetcdpb__cost);
    load->per_minute = MADE(cetcdpb__cost);
    return load;
}

static inline Cetcdpb__RequestKind **made_kinds(struct made_member *made, size_t *size, size_t count)
{
    Cetcdpb__RequestKind **kinds = made_list(made, size, count);
    for (size_t i = 0; i < count; i++) {
        kinds[i] = MADE(cetcdpb__request_kind);
        kinds[i]->method = arena_printf(made->arena, "Put");
        kinds[i]->prefix = arena_printf(made->arena, "/registry/kind-%zu/", i);
        kinds[i]->has_keys = true;
        kinds[i]->load = made_load(made);
    }
    return kinds;
}

static inline Cetcdpb__FlightLists *made_lists(struct made_member *made)
{
    Cetcdpb__FlightLists *lists = MADE(cetcdpb__flight_lists);
    lists->members = MADE(etcdserverpb__member_list_response);
    lists->members->members = made_list(made, &lists->members->n_members, MADE_MEMBERS);
    for (size_t i = 0; i < MADE_MEMBERS; i++) {
        Etcdserverpb__Member *member = lists->members->members[i] = MADE(etcdserverpb__member);
        member->id = i + 1;
        member->name = arena_printf(made->arena, "m%zu", i + 1);
        member->clienturls = made_list(made, &member->n_clienturls, 1);
        member->clienturls[0] = arena_printf(made->arena, "http://127.0.0.%zu:2379", i + 1);
    }

    Cetcdpb__ClientListResponse *all = lists->clients = MADE(cetcdpb__client_list_response);
    all->load = made_load(made);
    all->requests = made_kinds(made, &all->n_requests, MADE_CLIENTS);
    all->clients = made_list(made, &all->n_clients, MADE_CLIENTS);
    for (size_t i = 0; i < MADE_CLIENTS; i++) {
        Cetcdpb__Client *client = all->clients[i] = MADE(cetcdpb__client);
        client->id = arena_printf(made->arena, "%012zu", i);
        client->caller = MADE(cetcdpb__caller);
        client->load = made_load(made);
        client->requests = made_kinds(made, &client->n_requests, 3);
    }
    return lists;
}

static inline Cetcdpb__FlightHistogram *made_histogram(struct made_member *made)
{
    Cetcdpb__FlightHistogram *histogram = MADE(cetcdpb__flight_histogram);
    histogram->first = MILLISECOND;
    histogram->counts = made_list(made, &histogram->n_counts, MADE_BUCKETS);
    return histogram;
}

static inline void made_restart(struct made_member *made)
{
    if (made->writer != NULL) flight_writer_free(made->writer);
    made->head.started = made->entry.wall;
    made->entry.number = UINT32_MAX;
    made->writer = flight_writer_new(fs_sim_fs(made->disk), "/flight", &made->head);
}

/* Ids are 1 to 3, and 1 leads. */
static inline void made_init(struct made_member *made, uint64_t id)
{
    *made = (struct made_member){.arena = arena_new(),
                                 .head = CETCDPB__FLIGHT_HEAD__INIT,
                                 .entry.wall = MADE_START};
    made->disk = fs_sim_new(&(struct fs_sim_options){.file_size = 1 << 20});
    rng_init(&made->rng, id);
    made->head.member_id = id;
    made->head.cluster_id = 7;
    made->head.name = arena_printf(made->arena, "m%d", (int)id);
    made_restart(made);

    Cetcdpb__FlightSample *sample = made->sample = MADE(cetcdpb__flight_sample);
    made->entry.sample = sample;
    sample->status = MADE(etcdserverpb__status_response);
    sample->status->header = MADE(etcdserverpb__response_header);
    sample->status->leader = sample->status->raftterm = 1;
    sample->numbers = made_list(made, &sample->n_numbers, SAMPLE_NUMBERS);
    sample->waits = made_list(made, &sample->n_waits, WAIT_OTHER);
    sample->syncs = made_histogram(made);
    sample->commits = made_histogram(made);
    sample->reads = made_histogram(made);
    sample->writes = made_histogram(made);
    sample->lists = made_lists(made);

    Cetcdpb__Report *report = sample->report = MADE(cetcdpb__report);
    report->member_id = id;
    report->is_serving = true;
    report->disk_available = UINT64_MAX;
    report->links = made_list(made, &report->n_links, MADE_MEMBERS - 1);
    for (size_t i = 0; i < report->n_links; i++) {
        report->links[i] = MADE(cetcdpb__link);
        report->links[i]->peer = (id + i) % MADE_MEMBERS + 1;
        report->links[i]->age = 60000;
    }
}

static inline void made_deinit(struct made_member *made)
{
    flight_writer_free(made->writer);
    fs_sim_free(made->disk);
    arena_free(made->arena);
}

static inline void made_spend(struct made_member *made, Cetcdpb__Cost *cost, uint64_t seconds)
{
    uint64_t calls = seconds * (5 + rng_below(&made->rng, 10));
    cost->calls += calls;
    cost->writes += calls;
    cost->bytes_in += calls * 1500;
    cost->bytes_out += calls * 300;
    cost->node_nanoseconds += calls * 20000;
}

/* Lets time pass, and takes one sample at its end. */
static inline void made_pass(struct made_member *made, uint32_t seconds)
{
    Cetcdpb__FlightSample *sample = made->sample;
    int64_t puts = (int64_t)seconds * MADE_PUTS;
    made->entry.wall += seconds * SECOND;
    made->entry.number += seconds;
    sample->report->uptime += seconds * UINT64_C(1000);
    sample->status->raftindex = sample->status->raftappliedindex += (uint64_t)puts;
    sample->numbers[SAMPLE_PUTS] = sample->numbers[SAMPLE_ACCOUNTED_CALLS] += puts;
    sample->numbers[SAMPLE_COMPACT_REVISION] = sample->status->header->revision += puts;

    for (size_t i = 0; i < WAIT_OTHER; i++) sample->waits[i] += seconds * rng_below(&made->rng, 9000);
    Cetcdpb__FlightHistogram *histograms[] = {sample->syncs, sample->commits, sample->reads, sample->writes};
    for (size_t i = 0; i < 16; i++)
        histograms[i / 4]->counts[i % 4] += seconds * (1 + rng_below(&made->rng, 20));
    for (size_t i = 0; i < made->load_count && (seconds > 1 || made->entry.number % 3 == 0); i++) {
        cetcdpb__cost__init(made->loads[i]->per_minute);
        made_spend(made, made->loads[i]->per_minute, 60);
        made_spend(made, made->loads[i]->total, seconds < 3 ? 3 : seconds);
    }
    flight_writer_add(made->writer, &made->entry);
}

static inline void made_run(struct made_member *made, size_t samples, uint32_t seconds_each)
{
    while (samples-- > 0) made_pass(made, seconds_each);
}

/* One sync takes seven seconds. Eight pass. */
static inline void made_stall(struct made_member *made)
{
    for (made->sample->report->log_wait = 1000; made->sample->report->log_wait <= 7000;
         made->sample->report->log_wait += 1000)
        made_pass(made, 1);
    made->sample->report->log_wait = 0;
    made->sample->syncs->counts[13]++;
    made_pass(made, 1);
}

/* The first letter is the topic. */
static inline void made_event(struct made_member *made, const char *message)
{
    Cetcdpb__FlightEvent event = CETCDPB__FLIGHT_EVENT__INIT;
    event.level = LOG_WARN;
    event.message = (char *)(uintptr_t)message;
    flight_writer_add(made->writer,
                      &(struct flight_entry){made->entry.wall, (uint8_t)message[0], .event = &event});
}

/* Appends all pieces since that time. Returns whether none has named a problem. */
static inline bool made_read(struct made_member *made, int64_t since, struct buf *out)
{
    Cetcdpb__FlightReadRequest request = CETCDPB__FLIGHT_READ_REQUEST__INIT;
    bool is_whole = true;
    request.since = since;
    do {
        const Cetcdpb__FlightReadResponse *piece = flight_writer_read(made->writer, &request, made->arena);
        buf_append_bytes(out, message_bytes(piece->chunks));
        is_whole &= piece->problem[0] == 0;
        request.position = piece->next;
    } while (request.position != 0);
    return is_whole;
}

#endif
