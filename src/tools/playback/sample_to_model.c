#include "tools/playback/sample_to_model.h"

#include "api/errors.h"
#include "api/message.h"
#include "base/duration.h"
#include "flight/sample.h"

#include <inttypes.h>
#include <math.h>

bool sample_to_model_is_starting(const Cetcdpb__Report *report)
{
    enum { STARTING_MS = 5000 };
    return !report->is_serving && report->uptime < STARTING_MS && report->last_words[0] == 0;
}

void sample_to_model_reports(const struct member_sample *from, int64_t now, int64_t age)
{
    struct arena *arena = arena_new();
    Cetcdpb__ConditionsResponse response = CETCDPB__CONDITIONS_RESPONSE__INIT;
    response.report = (void *)message_copy(&from->sample->report->base, arena);
    response.report->age = (uint32_t)(age / MILLISECOND);
    sample_swap_ages_and_uptimes(response.report, 1);

    const Cetcdpb__FlightSample *sample = from->sample;
    response.others = arena_alloc(arena, sample->n_others * sizeof(void *));
    for (size_t i = 0; i < sample->n_others && now == from->point->record.wall; i++)
        if (!sample_to_model_is_starting(sample->others[i]))
            response.others[response.n_others++] = sample->others[i];

    model_apply_conditions(from->model, from->member->serial, &response, now);
    arena_free(arena);
}

void sample_to_model_status(const struct member_sample *from, const Etcdserverpb__StatusResponse *progress,
                            int64_t now)
{
    const Cetcdpb__FlightSample *sample = from->sample;
    struct model *model = from->model;
    Etcdserverpb__StatusResponse status = *sample->status;
    Etcdserverpb__ResponseHeader header = *progress->header;
    header.member_id = from->member->id;
    header.cluster_id = model->cluster_id;
    status.header = &header;
    status.raftindex = progress->raftindex;
    status.raftappliedindex = progress->raftappliedindex;
    model_apply_status(model, from->member->serial, &status, sample->late * MILLISECOND, now);
    /* Do not let a reused sample mark the member as at rest. Gauges are not read atomically, so only two
     * distinct samples prove that the applied index and the revision belong together. */
    from->member->is_at_rest &= now == from->point->record.wall;

    if (sample->lists != NULL && sample->lists->clients != NULL)
        clients_apply(model, from->member->serial, sample->lists->clients, now);
    model_apply_leases(model, &(Etcdserverpb__LeaseLeasesResponse)ETCDSERVERPB__LEASE_LEASES_RESPONSE__INIT,
                       now);
    model->leases = (double)sample_number(sample, SAMPLE_LEASES);
}

/* ---- Converting a sample to a scrape of metrics ---- */

static double element_or_zero(const uint64_t *list, size_t count, size_t index)
{
    return index < count ? (double)list[index] : 0;
}

/* Initializes the scrape from the recorded gauges, and leaves all other values unknown. */
static void read_gauges(struct scrape *scrape, const Cetcdpb__FlightLists *lists, int64_t at)
{
    struct buf page = {0};
    for (size_t i = 0; lists != NULL && i < lists->n_gauges; i++) {
        const Cetcdpb__FlightGauge *gauge = lists->gauges[i];
        if (gauge->value == INT64_MAX)
            buf_printf(&page, "%s +Inf\n", gauge->name);
        else
            buf_printf(&page, "%s %" PRId64 "\n", gauge->name, gauge->value);
    }
    scrape_read(scrape, bytes_from_string(buf_string(&page)), at);
    buf_deinit(&page);
}

static void read_numbers(struct scrape *scrape, const Cetcdpb__FlightSample *sample)
{
#define MEASURED(name, field, unit) scrape->field = (double)sample_number(sample, SAMPLE_##name) / (unit);
#define OF_NODE(name, field, ...)   MEASURED(name, field, 1)
#define EXTRA(name)
#include "flight/numbers.def"
    scrape->cluster_version = (uint16_t)sample_number(sample, SAMPLE_CLUSTER_VERSION);

    const Etcdserverpb__StatusResponse *status = sample->status;
    scrape->has_leader = status->leader != 0;
    scrape->proposals_committed = (double)status->raftindex;
    scrape->proposals_applied = (double)status->raftappliedindex;
    scrape->quota = (double)status->dbsizequota;
    scrape->db_size = (double)status->dbsize;
    scrape->db_in_use = (double)status->dbsizeinuse;

    const Cetcdpb__Report *report = sample->report;
    scrape->open_files = (double)report->descriptors_used;
    scrape->open_files_limit = (double)report->descriptors_limit;
    scrape->log_wait = report->log_wait / 1e3;
    if (report->disk_available != UINT64_MAX) scrape->disk_space = (double)report->disk_available;
}

static void read_calls(struct scrape *scrape, const Cetcdpb__FlightSample *sample)
{
    scrape->calls = sample_calls(sample);
    scrape->has_calls = true;

    struct waits totals = {.calls = (double)sample_number(sample, SAMPLE_ACCOUNTED_CALLS),
                           .connections = (double)sample_number(sample, SAMPLE_ACCOUNTED_CONNECTIONS)};
    for (size_t wait = 0; wait < WAIT_OTHER; wait++)
        totals.of[wait] = element_or_zero(sample->waits, sample->n_waits, wait) / 1e6;
    scrape->waits = wait_sample_of(&totals, scrape->started);
}

static void read_histogram(struct histogram *histogram, const Cetcdpb__FlightHistogram *recorded)
{
    double sum = 0;
    for (size_t i = 0; recorded != NULL && i < recorded->n_counts; i++) {
        sum += (double)recorded->counts[i];
        histogram_add(histogram,
                      i + 1 < recorded->n_counts ? ldexp((double)recorded->first / 1e9, (int)i) : INFINITY,
                      sum);
    }
}

static void read_peers(struct scrape *scrape, const Cetcdpb__FlightSample *sample)
{
    for (size_t i = 0; i < sample->n_peers && scrape->peer_count < SCRAPE_PEERS_MAX; i++) {
        const Cetcdpb__FlightPeer *peer = sample->peers[i];
        scrape->peers[scrape->peer_count++] =
            (struct scrape_peer){.id = peer->id,
                                 .active = peer->is_active != 0,
                                 .sent_failures = (double)peer->sent_failures,
                                 .received = (double)peer->received,
                                 .sent = (double)peer->sent,
                                 .snapshots = (double)peer->snapshots};
    }
}

static void estimate_test_read(const struct member_sample *from)
{
    struct model_member *member = from->member;
    if (member->scrape_count < 2 || member->is_learner) return;
    const struct scrape *now = model_scrape(member, 0), *before = model_scrape(member, 1);
    double took = histogram_quantile(&before->range, &now->range, 0.75);

    struct model_failure failure = {.why = NULL};
    if (now->has_leader == 0) {
        failure = (struct model_failure){MODEL_HANGS, api_error_text(API_ERROR_NO_LEADER)};
        took = 1;
    } else if (isnan(took)) {
        if (before->has_leader == 0) experience_forget(&member->experience);
        return;
    }
    model_apply_read(from->model, member->serial, failure, (int64_t)(fmax(0, fmin(took, 1e3)) * 1e9),
                     now->at);
    /* do not count a test read that was never sent */
    member->experience.asked = member->experience.refused = 0;
}

void sample_to_model_metrics(const struct member_sample *from)
{
    const Cetcdpb__FlightSample *sample = from->sample;
    struct scrape scrape;
    read_gauges(&scrape, sample->lists, from->point->record.wall);
    scrape.started = (double)from->point->chunk->head->started / 1e9;
    read_numbers(&scrape, sample);
    read_calls(&scrape, sample);
    read_peers(&scrape, sample);
    read_histogram(&scrape.fsync, sample->syncs);
    read_histogram(&scrape.commit, sample->commits);
    read_histogram(&scrape.range, sample->reads);
    read_histogram(&scrape.write, sample->writes);

    /* Drop scrapes that are too old or from another run: the window should cover ten seconds of one process. */
    struct model_member *member = from->member;
    while (member->scrape_count > 1 &&
           scrape.at - model_scrape(member, member->scrape_count - 2)->at >= MODEL_WINDOW * SECOND)
        member->scrape_count--;
    if (model_scrape(member, 0)->started != scrape.started) member->scrape_count = 0;

    model_apply_metrics(from->model, member->serial, &scrape);
    estimate_test_read(from);
}

void sample_to_model_traffic(struct model *model)
{
    const Cetcdpb__ClientListResponse *clients = model->clients.now;
    struct traffic *traffic = &model->traffic;
    *traffic = (struct traffic){.begun = model->now - MINUTE, .ended = clients == NULL ? 0 : model->now};

    for (size_t i = 0; clients != NULL && i < clients->n_requests; i++) {
        const Cetcdpb__RequestKind *kind = clients->requests[i];
        const Cetcdpb__Cost *cost = kind->load->per_minute;
        if (kind->has_keys && cost->writes > 0)
            traffic_add_sum(traffic, bytes_from_string(kind->prefix), kind->exact_key, (double)cost->writes,
                            (double)cost->bytes_in);
    }
}
