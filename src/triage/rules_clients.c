/* Names the client behind a finding about load, from the accounts that our members keep (proto/clients.proto). The
 * accounts also show one client that the sums in the metrics hide among many others. */
#include "accounting/summary.h"
#include "triage/load_text.h"
#include "triage/rules.h"

#define BLAMED_SHARE 0.4   /* of a measure */
#define READ_HIGH    5e6   /* bytes per second to one client */
#define READ_BUSY    0.2   /* of a node's time */
#define READ_LARGE   200e3 /* bytes of an answer */
#define BACKLOG_SOME 16384 /* bytes of events */
#define ERRORS_HIGH  0.7   /* per second for one kind of request: a loop that retries, and no person */
#define ERRORS_LEAST 4
#define GRANTS_HIGH  30 /* leases per second for one client */

/* NULL: no client has any of it. */
static const Cetcdpb__Client *heaviest(const Cetcdpb__ClientListResponse *sum, enum measure_id id)
{
    const Cetcdpb__Client *most = NULL;
    for (size_t i = 0; sum != NULL && i < sum->n_clients; i++)
        if (measure_of(sum->clients[i]->load, id) > (most == NULL ? 0 : measure_of(most->load, id)))
            most = sum->clients[i];
    return most;
}

/* NULL: no connection has most of it. */
static const Cetcdpb__Connection *heaviest_connection(const Cetcdpb__Client *client, enum measure_id id)
{
    for (size_t i = 0; i < client->n_connections; i++)
        if (measure_of(client->connections[i]->load, id) > measure_of(client->load, id) / 2)
            return client->connections[i];
    return NULL;
}

static void show_kinds(struct model_finding *finding, const Cetcdpb__Client *client, enum measure_id id)
{
    struct buf text = {0};
    for (size_t i = 0; i < client->n_requests; i++) {
        if (measure_of(client->requests[i]->load, id) < measure_of(client->load, id) / 4) continue;
        buf_append_string(&text, text.size == 0 ? "" : ", ");
        summary_write_kind(&text, client->requests[i], "*");
    }
    if (text.size > 0) triage_show(finding, "its requests: %s", buf_string(&text));
    buf_deinit(&text);
}

static void blame(struct triage *triage, struct model_finding *finding, const Cetcdpb__Client *client,
                  enum measure_id id)
{
    const Cetcdpb__Connection *connection = heaviest_connection(client, id);
    const struct model_member *member =
        connection == NULL ? NULL : model_member_by_id(triage->model, connection->member_id);
    Cetcdpb__Caller caller = *client->caller;
    struct buf name = {0};
    char text[sizeof(finding->text)];
    if (connection != NULL) caller.address = connection->address;
    summary_write_caller(&name, &caller);
    memcpy(text, finding->text, sizeof(text));
    SAY(finding, text, "%s; the client is %s", text, buf_string(&name));
    triage_show(finding, "client %s: %s", client->id, buf_string(&name));
    show_kinds(finding, client, id);
    if (member != NULL && finding->member == 0) finding->member = member->serial;
    if (triage_is_word(bytes_from_string(client->id)))
        triage_command(triage, finding, "client get %s", client->id);
    buf_deinit(&name);
}

bool triage_blame(struct triage *triage, struct model_finding *finding, enum measure_id id)
{
    const Cetcdpb__ClientListResponse *sum = triage->model->clients.now;
    const Cetcdpb__Client *client = heaviest(sum, id);
    if (client == NULL || measure_of(client->load, id) < BLAMED_SHARE * measure_of(sum->load, id))
        return false;
    blame(triage, finding, client, id);
    return true;
}

/* ---- clients that are a finding by themselves ---- */

struct reads {
    double bytes, calls, time; /* per second */
};

static struct reads large_reads(const Cetcdpb__Client *client)
{
    struct reads reads = {0};
    for (size_t i = 0; i < client->n_requests; i++) {
        const Cetcdpb__RequestKind *kind = client->requests[i];
        double bytes = measure_of(kind->load, MEASURE_OUT), calls = measure_of(kind->load, MEASURE_CALLS);
        bool is_read =
            strncmp(kind->method, "Range", strlen("Range")) == 0 || strcmp(kind->method, "Txn") == 0;
        if (!is_read || bytes < calls * READ_LARGE) continue;
        reads.bytes += bytes;
        reads.calls += calls;
        reads.time += measure_of(kind->load, MEASURE_TIME);
    }
    return reads;
}

struct model_finding *triage_find_reader(struct triage *triage)
{
    const Cetcdpb__ClientListResponse *sum = triage->model->clients.now;
    const Cetcdpb__Client *reader = NULL;
    struct reads most = {0};
    for (size_t i = 0; sum != NULL && i < sum->n_clients; i++) {
        struct reads reads = large_reads(sum->clients[i]);
        if (reads.bytes < READ_HIGH && reads.time < READ_BUSY) continue;
        /* One list, as before a watch, is no fault; and a client that has left is none any more. */
        if (reads.bytes < most.bytes || reads.calls < 0.6 || sum->clients[i]->idle_seconds > 2) continue;
        most = reads;
        reader = sum->clients[i];
    }
    if (reader == NULL) return NULL;
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, 0, "a client reads everything: %s/s", units_bytes(most.bytes).text);
    triage_show(finding, "%s range requests/s, with answers of %s each", units_count(most.calls).text,
                units_bytes(most.bytes / most.calls).text);
    blame(triage, finding, reader, MEASURE_OUT);
    return finding;
}

/* A watcher that has asked for old revisions is behind, too, but it gains. */
static bool is_losing(const struct model_clients *clients, const Cetcdpb__Client *client)
{
    for (size_t i = 0; clients->before != NULL && i < clients->before->n_clients; i++) {
        const Cetcdpb__Client *before = clients->before->clients[i];
        if (strcmp(before->id, client->id) == 0)
            return before->load->slow_watchers > 0 && client->load->slow_watchers > 0 &&
                   client->load->backlog_revisions >= before->load->backlog_revisions;
    }
    return false;
}

bool triage_has_backlog(const struct model *model)
{
    const Cetcdpb__ClientListResponse *sum = model->clients.now;
    for (size_t i = 0; sum != NULL && i < sum->n_clients; i++) {
        const Cetcdpb__Load *load = sum->clients[i]->load;
        bool waits = load->slow_watchers > 0 || load->backlog_bytes >= BACKLOG_SOME;
        if (waits && !is_losing(&model->clients, sum->clients[i])) return true;
    }
    return false;
}

bool triage_has_load(const struct model *model)
{
    const Cetcdpb__ClientListResponse *now = model->clients.now, *before = model->clients.before;
    if (now == NULL || before == NULL) return false;
    const Cetcdpb__Cost *last = now->load->total, *first = before->load->total;
    return (double)last->bytes_out - (double)first->bytes_out > READ_HIGH / 4 ||
           (double)last->lease_grants - (double)first->lease_grants > GRANTS_HIGH / 4.0;
}

struct model_finding *triage_find_slow_watcher(struct triage *triage)
{
    const struct model_clients *clients = &triage->model->clients;
    const Cetcdpb__Client *slowest = NULL;
    size_t count = 0;
    for (size_t i = 0; clients->now != NULL && i < clients->now->n_clients; i++) {
        const Cetcdpb__Client *client = clients->now->clients[i];
        if (!is_losing(clients, client)) continue;
        if (slowest == NULL || client->load->slow_watchers > slowest->load->slow_watchers) slowest = client;
        count++;
    }
    if (slowest == NULL) return NULL;
    struct model_finding *finding = triage_add(triage, MODEL_WARNING, 0, "watchers do not keep up");
    triage_show(finding, "%s of its %s watchers are behind, by up to %s revisions; %s of events wait for it",
                units_count((double)slowest->load->slow_watchers).text,
                load_text(slowest->load, MEASURE_WATCHERS).text,
                load_text(slowest->load, MEASURE_BEHIND).text,
                load_text(slowest->load, MEASURE_BACKLOG).text);
    blame(triage, finding, slowest, MEASURE_BACKLOG);
    if (count > 1)
        triage_show(finding, "so are the watchers of %zu more client%s", count - 1, count > 2 ? "s" : "");
    return finding;
}

struct model_finding *triage_find_lease_storm(struct triage *triage)
{
    const Cetcdpb__Client *client = heaviest(triage->model->clients.now, MEASURE_GRANTS);
    if (client == NULL || measure_of(client->load, MEASURE_GRANTS) < GRANTS_HIGH || client->idle_seconds > 1)
        return NULL;
    struct model_finding *finding = triage_add(triage, MODEL_WARNING, 0, "too many new leases: %s per second",
                                               load_text(client->load, MEASURE_GRANTS).text);
    triage_show(finding, "%s of its leases exist, of %s that it was granted",
                load_text(client->load, MEASURE_LEASES).text,
                units_count((double)client->load->total->lease_grants).text);
    blame(triage, finding, client, MEASURE_GRANTS);
    return finding;
}

/* A member may be behind its client for a moment, so the revision must have been awaited at the last refresh. */
void rule_watch_ahead(struct triage *triage)
{
    const struct model *model = triage->model;
    const Cetcdpb__ClientListResponse *now = model->clients.now, *before = model->clients.before;
    if (now == NULL || before == NULL || model->verdict.reads != MODEL_YES) return;
    for (size_t i = 0; i < now->n_clients; i++) {
        uint64_t awaited = now->clients[i]->load->awaited_revision;
        if (awaited <= (uint64_t)model->revision + 1 || awaited != before->load->awaited_revision) continue;
        struct model_finding *finding =
            triage_add(triage, MODEL_WARNING, 0,
                       "a watch gets no events until revision %s, and the cluster is at %s",
                       units_grouped((int64_t)awaited).text, units_grouped(model->revision).text);
        triage_say_error(finding, "",
                         "the client has its revision from before a restore, or from another cluster");
        SAY(finding, advice,
            "restart the client, so that it reads the keys anew; after a restore, all clients that watch. A "
            "restore with --bump-revision and --mark-compacted avoids this");
        SAY(finding, check, "this finding disappears");
        blame(triage, finding, now->clients[i], MEASURE_WATCHERS);
        return;
    }
}

bool triage_may_leak_connections(const struct model *model)
{
    const Cetcdpb__Client *client = model->clients.most_connected;
    for (size_t i = 0; client != NULL && i < client->n_connections; i++)
        if (client->connections[i]->age_seconds <= 3) return true;
    return model->clients.gains != 0;
}

void rule_connection_leak(struct triage *triage)
{
    enum { GAINS_LEAST = 4, USUAL_MOST = 200 };
    const struct model_clients *clients = &triage->model->clients;
    if (__builtin_popcount(clients->gains) < GAINS_LEAST) return;
    struct model_finding *finding =
        triage_add(triage,
                   clients->most_connected->connection_count > USUAL_MOST ? MODEL_WARNING : MODEL_NOTE, 0,
                   "connections pile up: %s, and more each second",
                   units_count((double)clients->most_connected->connection_count).text);
    triage_say_error(finding, "",
                     "a client that does not close them; a firewall, NAT or load balancer that ends them on "
                     "the client's side only; a client that is starting");
    SAY(finding, advice,
        "run ss -tn on the client's host: if it has them all, fix the client; otherwise look at its log and "
        "at what lies between");
    SAY(finding, check, "the number of its connections stays the same");
    blame(triage, finding, clients->most_connected, MEASURE_CALLS);
}

/* ---- a client whose requests keep failing ---- */

static bool keeps_failing(const struct model *model, const Cetcdpb__RequestKind *kind)
{
    double errors = measure_of(kind->load, MEASURE_ERRORS);
    /* The collector makes these itself, and a new token for each member costs it a refusal. */
    static const char *const own[] = {"Status", "Conditions", "ClientList"};
    for (size_t i = 0; i < sizeof(own) / sizeof(own[0]); i++)
        if (strcmp(kind->method, own[i]) == 0) return false;
    /* So it does with MemberList. Tools repeat a change of members until the cluster is ready for it. */
    if (strncmp(kind->method, "Member", strlen("Member")) == 0) return false;
    /* To a check of health, a read that is denied is a good answer. */
    if (kind->exact_key && strcmp(kind->prefix, "health") == 0) return false;
    double share = errors / measure_of(kind->load, MEASURE_CALLS);
    if (kind->load->total->errors < ERRORS_LEAST) return false;
    /* A job of many calls, such as a list in pages, fails with one of them. */
    return (errors >= ERRORS_HIGH && share >= 0.4) ||
           (errors >= ERRORS_HIGH / 3 && share >= 0.01 && triage_keeps_refusing(model, kind->method));
}

static void report_failing(struct triage *triage, const Cetcdpb__Client *client,
                           const Cetcdpb__RequestKind *kind)
{
    struct model_finding *finding =
        triage_add(triage, MODEL_WARNING, 0, "a client's %s requests keep failing: %s a second", kind->method,
                   load_text(kind->load, MEASURE_ERRORS).text);
    bool is_watch = strcmp(kind->method, "Watch") == 0;
    SAY(finding, cause, "%s",
        is_watch ? "it watches from a revision that is compacted, or it may not read those keys"
        : strncmp(kind->method, "Lease", strlen("Lease")) == 0
            ? "it uses a lease that has expired or exists already, or it lacks a permission"
        : strcmp(kind->method, "Authenticate") == 0
            ? "a wrong name or password, or authentication is not enabled"
            : "one of: a missing login or permission, an expired lease, a compacted revision, a request "
              "above a limit");
    SAY(finding, advice, "%s",
        is_watch ? "its own log says which. After a compaction it must read the keys again, and watch from "
                   "that revision"
                 : "its own log should have the error");
    triage_say_refusal(triage->model, finding, kind->method);
    SAY(finding, check, "this finding disappears");
    blame(triage, finding, client, MEASURE_ERRORS);
}

/* The metrics hide one such client among many others, and count no watch that is refused. If the cluster is in
 * trouble itself, the client is not to blame. */
void rule_client_fails(struct triage *triage)
{
    const struct model *model = triage->model;
    const Cetcdpb__ClientListResponse *sum = model->clients.now;
    if (sum == NULL || triage->explained != 0 || model->verdict.writes != MODEL_YES ||
        triage_has_symptoms(model))
        return;
    for (size_t i = 0; i < sum->n_clients; i++)
        for (size_t k = 0; k < sum->clients[i]->n_requests && sum->clients[i]->idle_seconds <= 2; k++) {
            if (!keeps_failing(model, sum->clients[i]->requests[k])) continue;
            report_failing(triage, sum->clients[i], sum->clients[i]->requests[k]);
            return;
        }
}
