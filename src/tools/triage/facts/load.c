/* Gathers the facts about client load. Metrics give the totals, also for the original etcd. The per-client
 * accounting of cetcd members names the client, and reveals one that the totals hide. Rates are per second. */
#include "accounting/caller.h"
#include "accounting/meter.h"
#include "base/cstring.h"
#include "tools/triage/collect/trend.h"
#include "tools/triage/facts/gather_internal.h"

#define BUSY_SHARE     0.2  /* the share of a member's time that makes it busy */
#define CALL_EXPENSIVE 1e-3 /* a call that takes this many seconds of the node's time is expensive */
#define READ_CPU       5e-4 /* the most CPU seconds that an ordinary read takes in the original etcd */
/* the most CPU seconds for any other ordinary call, including its watch events */
#define CALL_CPU         3e-3
#define READ_HIGH        5e6 /* bytes per second of large answers to one client that count as heavy reading */
#define READ_LARGE       200e3 /* an answer of this many bytes is large */
#define EVENT_LARGE      20e3  /* the largest plausible mean size of a watch event, in bytes */
#define SENT_HIGH        20e6 /* bytes per second to all clients that merit a warning even without symptoms */
#define RECEIVED_HIGH    5e6
#define HOT_BYTES        500e3 /* bytes written per second that make a key hot */
#define ERRORS_HIGH      0.7   /* errors per second of one kind of request that suggest a retry loop */
#define COMPACTIONS_HIGH 0.2
enum {
    REFUSALS_MIN = 4, /* this many refusals in about ten seconds are worth reporting */
    GRANTS_HIGH = 30, /* leases granted to one client per second that count as too many */
    GRANTS_MANY = 100,
    EXPIRIES_MANY = 50,
    LOGINS_MANY = 3,
    CONNECTIONS_MANY = 15,
    OPEN_CONNECTIONS_MIN =
        10, /* a client with more connections to one member than this is checked for a leak */
    OPEN_CONNECTIONS_MANY = 200,
    CALL_PAUSE_MAX =
        10, /* the most seconds between the heavy calls of a client that still counts as active */
    LEAK_STEPS = 3,
    LEAK_SCRAPES = 5,
    CALLS_MANY = 1000,
    EVENTS_MANY = 10000,
    SLOW_WATCHERS_MANY = 100,
    WATCHERS_MANY = 2000,
    WATCHERS_GAINED = 50,
    BACKLOG_BYTES_MIN = 16384, /* bytes of unsent watch events that are a reason to keep watching */
    LOCK_WAITERS_MANY = 10,    /* fewer waiters for a lock are normal, such as standby copies of a program */
    LOCK_HELD_LONG_MS = 10000,
};

/* ---- Iterating over clients ---- */

/* Loops over the clients in the list, except etcdtop and diagnose themselves. */
#define EACH_CLIENT(each, list)                                                                              \
    EACH_LISTED (each, list, clients)                                                                        \
        if (!caller_is_dashboard(bytes_from_string((each)->caller->agent)))

/* ---- Refused calls ---- */

/* Classifies a gRPC code that blames the request. Returns SIGN_NONE for codes that blame the member. */
static enum sign sign_of_code(uint32_t code)
{
    static const enum sign signs[GRPC_CODES] = {[GRPC_UNAUTHENTICATED] = SIGN_BAD_TOKEN,
                                                [GRPC_PERMISSION_DENIED] = SIGN_NO_PERMISSION,
                                                [GRPC_INVALID_ARGUMENT] = SIGN_CODE_INVALID,
                                                [GRPC_OUT_OF_RANGE] = SIGN_CODE_RANGE,
                                                [GRPC_NOT_FOUND] = SIGN_LEASE_GONE,
                                                [GRPC_FAILED_PRECONDITION] = SIGN_CODE_PRECONDITION,
                                                [GRPC_RESOURCE_EXHAUSTED] = SIGN_CODE_EXHAUSTED};
    return code < GRPC_CODES ? signs[code] : SIGN_NONE;
}

/* Returns the most frequent refusal of `method` or, if that is NULL, with `code`. NULL if no member reports one. */
static const Cetcdpb__Refusal *commonest_refusal(const struct gathering *on, const char *method,
                                                 enum grpc_code code)
{
    const Cetcdpb__Refusal *most = NULL;
    EACH_MEMBER (each, on)
        EACH_LISTED (refusal, each->report, refusals) {
            bool fits =
                method != NULL ? strcmp(refusal->method, method) == 0 : refusal->code == (uint32_t)code;
            bool blames_request = sign_of_code(refusal->code) != SIGN_NONE;
            bool is_commonest = most == NULL || refusal->weight > most->weight;
            if (fits && blames_request && is_commonest) most = refusal;
        }
    return most;
}

static const char *describe_refusal(const struct gathering *on, const Cetcdpb__Refusal *refusal)
{
    return TEXT("%s is refused with \"%s\"", refusal->method, refusal->error);
}

/* Returns the code with which the member has refused most writes while we watched, or GRPC_OK. Expired tokens are
 * routine, and a full quota has its own finding. */
static enum grpc_code commonest_refused_write(const struct gathering *on)
{
    enum grpc_code commonest = GRPC_OK;
    double most = 0;
    for (enum grpc_code code = 0; code < GRPC_CODES; code++) {
        bool is_ignored = code == GRPC_UNAUTHENTICATED || code == GRPC_RESOURCE_EXHAUSTED;
        double refused = on->now->refused_writes[code] - on->first->refused_writes[code];
        if (sign_of_code(code) == SIGN_NONE || is_ignored || !(refused > most)) continue;
        commonest = code;
        most = refused;
    }
    return commonest;
}

/* For the original etcd, which has no per-client statistics: finds writes that are refused again and again
 * among many that succeed. Reads are left out, since health checks and our own test reads are routinely
 * refused. */
static void gather_counted_refusals(const struct gathering *on)
{
    const struct model_member *member = on->member;
    struct recurrence times = {0};
    if (on->now == NULL || !HAS(on, ORIGINAL) || HAS(on, CALLS_REFUSED)) return;

    enum grpc_code code = commonest_refused_write(on);
    for (size_t age = member->scrape_count - 1; age-- > 0;) {
        const struct scrape *later = model_scrape(member, age);
        if (later->refused_writes[code] > model_scrape(member, age + 1)->refused_writes[code])
            recurrence_add(&times, (double)later->at / 1e9, (double)later->at / 1e9);
    }

    double lasts = recurrence_lasts(&times, (double)on->now->at / 1e9), so_far = 0;
    for (enum grpc_code each = 0; each < GRPC_CODES; each++)
        if (sign_of_code(each) != SIGN_NONE) so_far += on->now->refused_writes[each];
    if (lasts > 0 && on->now->refused_writes[code] >= REFUSALS_MIN) {
        ADD_FACT(on, CLIENT_FAILS, .value = RATE(on, refused_writes[code]), .text = "write",
                 .sign = sign_of_code(code));
        ADD_FACT(on, REFUSAL,
                 .text = TEXT("%s has refused %.0f writes with %s since its start", LABEL(member),
                              on->now->refused_writes[code], grpc_code_name(code)));
    } else if (so_far >= REFUSALS_MIN) {
        ADD_FACT(on, AWAIT_LOAD, .value = times.count > 0 ? PATIENCE_MOST : PATIENCE_SOME);
    }
}

/* Quotes the error if a member reports it. The original etcd tells only the gRPC code. */
static void add_calls_refused(const struct gathering *on, enum grpc_code code)
{
    const Cetcdpb__Refusal *refusal = commonest_refusal(on, NULL, code);
    enum sign sign = sign_of_code(code);
    const char *text = TEXT("calls at %s end with %s", LABEL(on->member), grpc_code_name(code));

    if (refusal != NULL) {
        sign = sign_of(AT_CALL, refusal->error);
        text = describe_refusal(on, refusal);
    } else if (on->member->is_learner && code == GRPC_FAILED_PRECONDITION) {
        sign = SIGN_IS_LEARNER;
    }
    ADD_FACT(on, CALLS_REFUSED, .value = on->member->experience.failed_share, .sign = sign, .text = text,
             .client = gather_heaviest(on, MEASURE_ERRORS));
}

static void gather_refusals(const struct gathering *on)
{
    enum { LASTING_MS = 4000 };
    const struct experience *experience = &on->member->experience;
    enum grpc_code code = experience->failed_code;
    if (experience->calls_fail && sign_of_code(code) != SIGN_NONE && !experience->reads_are_bad)
        add_calls_refused(on, code);

    /* Refused HTTP requests appear only in the member's report. A single burst may be a scanner. */
    EACH_LISTED (refusal, on->report, refusals)
        if (strcmp(refusal->method, "HTTP") == 0 && refusal->weight >= REFUSALS_MIN)
            ADD_FACT(on, HTTP_REFUSED, .value = refusal->weight, .text = refusal->error,
                     .degree = refusal->span >= LASTING_MS);
}

static bool keeps_failing(const struct gathering *on, const Cetcdpb__RequestKind *kind)
{
    double errors = measure_of(kind->load, MEASURE_ERRORS),
           share = errors / measure_of(kind->load, MEASURE_CALLS);
    const struct api_method *method = api_method_named(bytes_from_string(kind->method));
    enum api_class class_id = method != NULL ? method->class_id : API_CLASS_ADMIN;

    /* Ignore two normal kinds of failure: tools retry membership changes, and health checks accept a denied read. */
    bool is_health_check = kind->exact_key && strcmp(kind->prefix, "health") == 0;
    if (kind->load->total->errors < REFUSALS_MIN || class_id == API_CLASS_MEMBERSHIP || is_health_check)
        return false;
    if (errors >= ERRORS_HIGH && share >= 0.4) return true;

    /* Accept a low share, since a paged list fails on one of many calls. Expired tokens and leases are routine. */
    const Cetcdpb__Refusal *most = commonest_refusal(on, kind->method, GRPC_OK);
    if (most == NULL || most->weight < REFUSALS_MIN) return false;
    bool is_routine = most->code == GRPC_UNAUTHENTICATED || class_id == API_CLASS_REVOKE;
    return errors >= ERRORS_HIGH / 3 && share >= 0.01 && !is_routine;
}

/* ---- Load at one member ---- */

/* Whether a value has risen for longer than a client that starts or reconnects would explain. Any rise at all
 * also asks to keep watching. */
static bool is_leak(const struct gathering *on, struct trend trend)
{
    if (trend.steps > 0) ADD_FACT(on, AWAIT_LOAD, .value = PATIENCE_MOST);
    return trend.steps >= LEAK_STEPS && trend.scrapes >= LEAK_SCRAPES;
}

/* Finds the entry with the id of `client` in `list`; NULL if there is none. */
static const Cetcdpb__Client *find_client(const Cetcdpb__ClientListResponse *list,
                                          const Cetcdpb__Client *client)
{
    EACH_LISTED (other, list, clients)
        if (strcmp(other->id, client->id) == 0) return other;
    return NULL;
}

static bool has_new_connection(const struct model_clients *clients, const Cetcdpb__Client *client)
{
    const Cetcdpb__Client *before = find_client(clients->before, client);
    EACH_LISTED (connection, client, connections)
        if (connection->age_seconds <= 3) return true;
    return before != NULL && client->connection_count > before->connection_count;
}

/* Detects a client that leaks connections. The client statistics show whose connections they are, but see
 * each one only from its first call on. The growth is therefore measured by the member's open descriptors. */
static void gather_connections(const struct gathering *on)
{
    const struct model_clients *clients = &on->model->clients;
    const struct trend open = TREND(on->member, open_files, 0);
    uint64_t most = OPEN_CONNECTIONS_MIN;
    EACH_CLIENT (each, clients->now) {
        const Cetcdpb__Client *here = find_client(on->member->last_clients, each);
        if (here == NULL || here->connection_count <= most || !has_new_connection(clients, each)) continue;
        /* keep watching, since the client may leak in bursts */
        ADD_FACT(on, AWAIT_LOAD, .value = PATIENCE_MOST);
        if (!is_leak(on, open)) continue;
        most = here->connection_count;
        ADD_FACT(on, CONNECTIONS_GROW, .value = (double)most, .text = units_count(open.rate).text,
                 .degree = most > OPEN_CONNECTIONS_MANY,
                 .client = gather_blamed(on, (struct suspect){each, 1}, MEASURE_OPEN_CONNECTIONS));
    }
}

/* Reports leaked and slow watchers. */
static void gather_watchers(const struct gathering *on)
{
    const struct scrape *now = on->now;
    const struct trend watchers = TREND(on->member, watchers, WATCHERS_GAINED);
    if (is_leak(on, watchers) && now->watchers >= WATCHERS_MANY)
        ADD_FACT(on, WATCHERS_GROW, .value = now->watchers, .client = gather_heaviest(on, MEASURE_WATCHERS),
                 .text = units_count(watchers.rate).text);

    /* Slow watchers must persist, since etcd takes a moment to send a new watcher its history. */
    if (on->model->clients.now != NULL || now == on->first) return;
    double slow = fmin(now->slow_watchers, model_scrape(on->member, 1)->slow_watchers);
    bool were_slow_throughout = slow > 0 && on->first->slow_watchers > 0;
    if (slow >= SLOW_WATCHERS_MANY || (were_slow_throughout && now->pending_events >= SLOW_WATCHERS_MANY))
        ADD_FACT(on, WATCHERS_SLOW, .value = now->slow_watchers,
                 .text = TEXT(", and %s events are pending", units_count(now->pending_events).text));
}

/* Returns the share of a core that the member uses beyond what ordinary calls would take. With etcd 3.5, no
 * other measure shows slow reads. */
static double excess_cpu(const struct gathering *on)
{
    double cpu = RATE(on, cpu);
    for (enum api_class id = 0; id < API_CLASSES; id++)
        cpu -= RATE(on, calls.of[id].ended) * (id == API_CLASS_READ ? READ_CPU : CALL_CPU);
    return cpu;
}

/* Returns the share of the member's time that expensive requests take, by the highest of the measures that it has. */
static double time_of_heavy_requests(const struct gathering *on)
{
    const Cetcdpb__ClientListResponse *list = on->member->last_clients;
    const Cetcdpb__Condition *slow = gather_logged(on, SIGN_SLOW_APPLY, 5);
    double share = 0;
    EACH_LISTED (kind, list, requests) {
        double time = measure_of(kind->load, MEASURE_TIME);
        if (time >= CALL_EXPENSIVE * measure_of(kind->load, MEASURE_CALLS)) share += time;
    }

    if (slow != NULL) share = fmax(share, gather_tally(slow->recent, slow->n_recent, 5, 0).share);
    if (HAS(on, ORIGINAL)) share = fmax(share, RATE(on, apply_seconds));
    return share;
}

/* Reports expensive requests by the time that they take, however few they are. The fact is only a note unless
 * calls are slow (`hurts`). */
static void gather_heavy_requests(const struct gathering *on, bool hurts)
{
    double share = time_of_heavy_requests(on);
    if (share >= BUSY_SHARE && RATE(on, cpu) >= BUSY_SHARE) {
        ADD_FACT(on, HEAVY_REQUESTS, .value = fmin(1, share), .degree = hurts ? 0 : -1,
                 .client = gather_heaviest(on, MEASURE_TIME));
        return;
    }

    bool is_working = excess_cpu(on) >= BUSY_SHARE / 2;
    if (HAS(on, ORIGINAL) && is_working && RATE(on, slow_applies) > 0) {
        ADD_FACT(on, EXCESS_CPU, .value = excess_cpu(on), .degree = hurts ? 0 : -1);
        return;
    }

    /* Keep watching if a heavy call may be in progress, or if such calls have been frequent since the start.
     * A call is counted only when it ends, so a short observation can miss it. */
    double open = call_count_open(call_counts_with(&on->now->calls, API_READS_KEYS | API_WRITES_KEYS)),
           uptime = model_uptime(on->model, on->member);
    bool is_in_heavy_call = open > 0 && is_working;
    bool are_usual =
        on->now->slow_applies > uptime / (2 * CALL_PAUSE_MAX) && on->now->cpu >= uptime * BUSY_SHARE / 2;
    if (is_in_heavy_call || are_usual) ADD_FACT(on, AWAIT_LOAD, .value = PATIENCE_MOST);
}

/* Gathers facts about floods of cheap calls or watch events. It is called only while calls are slow. */
static void gather_floods(const struct gathering *on)
{
    double reads = RATE(on, calls.of[API_CLASS_READ].ended), writes = 0;
    for (enum api_class id = 0; id < API_CLASSES; id++)
        if (api_class_has(id, API_WRITES_KEYS)) writes += RATE(on, calls.of[id].ended);

    if (on->member->event_rate >= EVENTS_MANY)
        ADD_FACT(on, FAN_OUT, .value = on->member->event_rate, .text = units_count(on->now->watchers).text,
                 .client = gather_heaviest(on, MEASURE_WATCHERS));

    if (RATE(on, received) >= RECEIVED_HIGH)
        ADD_FACT(on, FLOOD, .text = TEXT("%s of requests a second", units_bytes(RATE(on, received)).text),
                 .client = gather_cause(on, MEASURE_IN, RATE(on, received)));
    else if (fmax(reads, writes) >= CALLS_MANY)
        ADD_FACT(on, FLOOD,
                 .text = TEXT("%s %s a second", units_count(fmax(reads, writes)).text,
                              reads > writes ? "reads" : "writes"),
                 .client = gather_cause(on, MEASURE_CALLS, fmax(reads, writes)));
}

void gather_member_load(const struct gathering *on)
{
    const struct model_member *member = on->member;
    gather_refusals(on);
    gather_counted_refusals(on);
    if (on->now == NULL) return;
    gather_watchers(on);
    gather_connections(on);

    bool hurts = MEMBERS_WITH(on, SLOW) != 0,
         is_strained = hurts || HAS(on, CPU_HIGH) || member->waits.of[WAIT_ADMISSION] >= 0.5;
    double logins = RATE(on, calls.of[API_CLASS_LOGIN].ended),
           waiting = fmin(scrape_open(on->now, API_CLASS_LOGIN), scrape_open(on->first, API_CLASS_LOGIN));
    gather_heavy_requests(on, hurts);
    if (hurts) gather_floods(on);

    /* Do not report the logins or connections of a client that a rule already throttles, unless calls are
     * slow. Such a client keeps reconnecting each time the rule refuses it. */
    enum measure_id attempt_measure = logins > 0 ? MEASURE_ADMISSION : MEASURE_CONNECTIONS;
    const Cetcdpb__Client *client =
        suspect_find(on->model->clients.now, attempt_measure, 0, on->arena).client;
    if (!hurts && client != NULL && gather_is_throttled(on, client)) return;

    /* Connections that stay open are a pool or a leak. Only those that are closed again are churn. */
    double closed =
        member->waits.connections - fmax(0, (on->now->open_files - on->first->open_files) / gather_span(on));
    bool logins_strain = logins >= LOGINS_MANY && is_strained;
    bool logins_queue = waiting >= LOGINS_MANY && logins > 0;
    bool are_short_lived = closed >= fmax(member->waits.calls / 4, member->waits.connections / 2);
    bool are_many = closed >= (is_strained ? CONNECTIONS_MANY : 4 * CONNECTIONS_MANY);

    if (logins_strain || logins_queue)
        ADD_FACT(on, LOGINS, .value = logins, .text = waiting > 0 ? TEXT("%.0f", waiting) : NULL,
                 .client = gather_heaviest(on, MEASURE_ADMISSION));
    else if (are_short_lived && are_many)
        ADD_FACT(on, HANDSHAKES, .value = member->waits.connections,
                 .text = units_count(member->waits.calls).text, .degree = is_strained ? 0 : -1,
                 .client = gather_cause(on, MEASURE_CONNECTIONS, member->waits.connections));
}

/* ---- Load on the whole cluster ---- */

/* Whether the client's slow watchers fail to catch up. A watcher that asked for old revisions also lags, but its
 * backlog shrinks. */
static bool keeps_lagging(const struct model_clients *clients, const Cetcdpb__Client *client)
{
    const Cetcdpb__Client *before = find_client(clients->before, client);
    return before != NULL && before->load->slow_watchers > 0 && client->load->slow_watchers > 0 &&
           client->load->backlog_revisions >= before->load->backlog_revisions;
}

/* Adds the fact at the member that the client loads, unless another client causes a higher value there. */
static void blame(const struct gathering *on, const Cetcdpb__Client *client, enum measure_id id,
                  struct fact fact)
{
    fact.subject = gather_place(on, client, id)->subject;
    fact.client = gather_blamed(on, (struct suspect){client, 1}, id);
    const struct fact *known = facts_own(on->facts, fact.subject, fact.kind);
    if (known == NULL || known->value < fact.value) facts_add(on->facts, fact);
}

struct reads {
    double bytes, calls, time;
    uint64_t calls_ever;
};

/* Sums up the kinds of read that have large answers. */
static struct reads large_reads(Cetcdpb__RequestKind *const *kinds, size_t count)
{
    struct reads sum = {0};
    for (size_t i = 0; i < count; i++) {
        const Cetcdpb__Load *load = kinds[i]->load;
        bool is_read = api_method_has(api_method_named(bytes_from_string(kinds[i]->method)), API_READS_KEYS);
        if (!is_read || measure_of(load, MEASURE_OUT) < measure_of(load, MEASURE_CALLS) * READ_LARGE)
            continue;
        sum.bytes += measure_of(load, MEASURE_OUT);
        sum.calls += measure_of(load, MEASURE_CALLS);
        sum.time += measure_of(load, MEASURE_TIME);
        sum.calls_ever += measure_of(load, MEASURE_OUT) > 0 ? load->total->calls : 0;
    }
    return sum;
}

static void gather_failures(const struct gathering *on, const Cetcdpb__Client *client)
{
    EACH_LISTED (kind, client, requests) {
        if (HAS(on, CLIENT_FAILS) || !keeps_failing(on, kind) || gather_is_throttled(on, client)) continue;

        const Cetcdpb__Refusal *refusal = commonest_refusal(on, kind->method, GRPC_OK);
        ADD_FACT(on, CLIENT_FAILS, .value = measure_of(kind->load, MEASURE_ERRORS), .text = kind->method,
                 .sign = refusal != NULL ? sign_of(AT_CALL, refusal->error) : SIGN_NONE,
                 .client = gather_blamed(on, (struct suspect){client, 1}, MEASURE_ERRORS));
        if (refusal != NULL) ADD_FACT(on, REFUSAL, .text = describe_refusal(on, refusal));
    }
}

/* Whether the client makes only large or slow calls, and may be about to make the next. */
static bool pauses_between_large_calls(const Cetcdpb__Client *client)
{
    const Cetcdpb__Cost *total = client->load->total;
    double calls = (double)total->calls;
    bool is_active = calls > 1 && client->idle_seconds <= CALL_PAUSE_MAX;
    bool are_large = (double)total->bytes_out >= calls * READ_HIGH * METER_SECONDS;
    bool are_slow = (double)total->node_nanoseconds / 1e9 >= calls * BUSY_SHARE * METER_SECONDS;
    return is_active && (are_large || are_slow);
}

/* Reports a client's large reads by their bytes and time, however few they are. Unless other clients suffer,
 * two cases are only notes: one or two lists, as before a watch (recurrence.h), and a throttled reader, whose
 * load comes in bursts. */
static void gather_large_reads(const struct gathering *on, const Cetcdpb__Client *client)
{
    const struct reads reads = large_reads(client->requests, client->n_requests);
    if (reads.bytes >= READ_HIGH || reads.time >= BUSY_SHARE)
        blame(on, client, MEASURE_OUT,
              (struct fact){
                  .kind = F_LARGE_READS,
                  .value = reads.bytes,
                  .degree = reads.calls_ever < RECURRENCE_TIMES || gather_is_throttled(on, client) ? -1 : 0,
                  .text = TEXT("%s range requests/s, with answers of %s each", units_count(reads.calls).text,
                               units_bytes(reads.bytes / reads.calls).text)});
    /* Keep watching if one more large call would make this a recurring fault. */
    if (reads.calls_ever == RECURRENCE_TIMES - 1 ||
        (measure_of(client->load, MEASURE_CALLS) == 0 && pauses_between_large_calls(client)))
        ADD_FACT(on, AWAIT_LOAD, .value = PATIENCE_MOST);
}

/* Returns the degree for F_LEASE_GRANTS: mild (-1) if nearly all leases are soon revoked again, since those
 * cost only cheap calls and do not pile up. */
static int degree_of_grants(const struct gathering *on)
{
    EACH_MEMBER (each, on)
        if (RATE(each, leases_revoked) - RATE(each, leases_expired) > 0.9 * RATE(each, leases_granted))
            return -1;
    return 0;
}

static void gather_client(const struct gathering *on, const Cetcdpb__Client *client)
{
    const struct model_clients *clients = &on->model->clients;
    const Cetcdpb__Load *load = client->load;
    if (client->idle_seconds <= 2) gather_failures(on, client);
    gather_large_reads(on, client);

    if (measure_of(load, MEASURE_GRANTS) >= GRANTS_HIGH && client->idle_seconds <= 1)
        blame(on, client, MEASURE_GRANTS,
              (struct fact){.kind = F_LEASE_GRANTS,
                            .value = measure_of(load, MEASURE_GRANTS),
                            .degree = degree_of_grants(on),
                            .text = units_count((double)load->leases).text});

    if (keeps_lagging(clients, client))
        blame(on, client, MEASURE_BACKLOG,
              (struct fact){.kind = F_WATCHERS_SLOW,
                            .value = (double)load->slow_watchers,
                            .text = TEXT(", by up to %s revisions; %s of events wait",
                                         units_count((double)load->backlog_revisions).text,
                                         units_bytes((double)load->backlog_bytes).text)});
    else if (load->slow_watchers > 0 || load->backlog_bytes >= BACKLOG_BYTES_MIN)
        ADD_FACT(on, AWAIT_LOAD, .value = PATIENCE_MOST);

    /* Report a watch on a future revision only if it was already waiting at the last refresh, since a member may
     * briefly lag behind its client. */
    bool is_ahead = load->awaited_revision > (uint64_t)on->model->revision + 1;
    bool was_waiting =
        clients->before != NULL && load->awaited_revision == clients->before->load->awaited_revision;
    if (is_ahead && was_waiting)
        blame(on, client, MEASURE_WATCHERS,
              (struct fact){.kind = F_WATCH_AHEAD, .value = (double)load->awaited_revision});
}

/* Returns the bytes per second that the member sends as answers to large reads. Its client statistics show
 * that directly. The metrics do not separate answers from watch events or snapshots, so their total counts
 * only if neither can explain it. */
static double sent_to_readers(const struct gathering *on)
{
    const Cetcdpb__ClientListResponse *list = on->member->last_clients;
    double sent = on->member->sent_rate;
    if (list != NULL && model_is_fresh(on->model, &on->member->clients))
        return fmin(sent, large_reads(list->requests, list->n_requests).bytes);

    bool sends_snapshot =
        on->now->calls.of[API_CLASS_SNAPSHOT].begun > on->first->calls.of[API_CLASS_SNAPSHOT].ended;
    return sends_snapshot || RATE(on, watch_events) * EVENT_LARGE > sent ? 0 : sent;
}

static struct fact_client reader_of(const struct gathering *on, double bytes)
{
    const struct suspect suspect = suspect_find(on->model->clients.now, MEASURE_OUT, 0, on->arena);
    const Cetcdpb__Client *client = suspect.client;
    if (client == NULL || large_reads(client->requests, client->n_requests).bytes < SUSPECT_SHARE * bytes)
        return (struct fact_client){0};
    return gather_blamed(on, suspect, MEASURE_OUT);
}

/* Returns the number of clients' reads between two scrapes, without our own. */
static double reads_between(const struct scrape *before, const struct scrape *after)
{
    return fmax(0, (scrape_ended(after, API_CLASS_READ) - after->own_reads) -
                       (scrape_ended(before, API_CLASS_READ) - before->own_reads));
}

/* Returns a lower bound for the size of the member's largest answer. Each interval between scrapes is
 * examined alone, since over a longer time many small reads would hide a few enormous ones. */
static double largest_answer(const struct model_member *member)
{
    double size = 0;
    for (size_t age = 1; age < member->scrape_count; age++) {
        const struct scrape *before = model_scrape(member, age), *after = model_scrape(member, age - 1);
        size = fmax(size, (after->sent - before->sent) / fmax(1, reads_between(before, after)));
    }
    return size;
}

/* Returns the mean bytes per second that the member sent from its start until we began to watch; 0 if watch
 * events can explain them. */
static double average_sent_rate(const struct gathering *on)
{
    if (on->first->watch_events * EVENT_LARGE > on->first->sent) return 0;
    return on->first->sent / fmax(CALL_PAUSE_MAX, model_uptime(on->model, on->member));
}

/* Finds large reads in the metrics' totals, where the per-client accounting is missing or has shown nothing. */
static void gather_sent(const struct gathering *on)
{
    const struct gathering *sender = NULL;
    double sent = 0, usual = 0, answers = 0, size = 0;
    if (MEMBERS_WITH(on, LARGE_READS) != 0 || HAS(on, LARGE_READS)) return;
    EACH_MEMBER (each, on) {
        if (!each->member->is_up || isnan(each->member->sent_rate)) continue;
        sent += sent_to_readers(each);
        usual += average_sent_rate(each);
        answers += reads_between(each->first, each->now) / gather_span(each);
        size = fmax(size, largest_answer(each->member));
        if (sender == NULL || sent_to_readers(each) > sent_to_readers(sender)) sender = each;
    }

    /* Compare with the long-term average, since a short observation may fall between two large lists, or
     * catch the only one. */
    bool is_usual = usual >= READ_HIGH / 2, is_proved = is_usual || gather_has_symptoms(on);
    if (is_usual && sent < fmax(READ_HIGH, usual / 2)) ADD_FACT(on, AWAIT_LOAD, .value = PATIENCE_MOST);
    bool has_large_answers = answers > 0 && size >= READ_LARGE;
    if (sender == NULL || sent < READ_HIGH || !has_large_answers) return;
    if (!is_proved) ADD_FACT(on, AWAIT_LOAD, .value = PATIENCE_LOAD);

    ADD_FACT(sent_to_readers(sender) > sent / 2 ? sender : on, LARGE_READS, .value = sent,
             .client = reader_of(on, sent),
             .degree = (is_proved || sent >= SENT_HIGH) && !gather_is_throttled(on, NULL) ? 0 : -1,
             .text = TEXT("%s range requests/s, with answers of %s or more among them",
                          units_count(answers).text, units_bytes(size).text));
}

static void gather_leases(const struct gathering *on)
{
    double grants = 0, expiries = 0;
    EACH_MEMBER (each, on) {
        if (!each->member->is_up) continue;
        grants = fmax(grants, each->member->grant_rate);
        expiries = fmax(expiries, RATE(each, leases_expired));
    }

    if (grants > GRANTS_MANY && MEMBERS_WITH(on, LEASE_GRANTS) == 0 && !HAS(on, LEASE_GRANTS))
        ADD_FACT(on, LEASE_GRANTS, .value = grants, .client = gather_cause(on, MEASURE_GRANTS, grants),
                 .degree = degree_of_grants(on), .text = units_count(on->model->leases).text);
    else if (expiries > EXPIRIES_MANY && grants < expiries / 2)
        ADD_FACT(on, LEASES_EXPIRE, .value = expiries);
}

/* Detects frequent compactions. It takes two observed compactions, or one plus a high average rate since the member
 * started. A single compaction may just be the hourly one. */
static void gather_compactions(const struct gathering *on)
{
    double seen = 0, seconds = 0, usual = 0;
    EACH_MEMBER (each, on) {
        if (each->now == NULL) continue;
        seen += each->now->calls.of[API_CLASS_COMPACT].succeeded -
                each->first->calls.of[API_CLASS_COMPACT].succeeded;
        seconds = fmax(seconds, gather_span(each));
        if (each->now->calls.of[API_CLASS_COMPACT].succeeded >= 5)
            usual += each->now->calls.of[API_CLASS_COMPACT].succeeded / model_uptime(on->model, each->member);
    }

    double rate = seen >= 2 ? seen / seconds : seen >= 1 ? usual : 0;
    if (rate >= COMPACTIONS_HIGH)
        ADD_FACT(on, COMPACTS_OFTEN, .value = 1 / rate, .client = gather_heaviest(on, MEASURE_COMPACTIONS),
                 .text = TEXT("%.0f compaction%s in the last %s", seen, seen > 1 ? "s" : "",
                              units_seconds(seconds).text));
    else if (seen > 0 || usual >= COMPACTIONS_HIGH)
        ADD_FACT(on, AWAIT_LOAD, .value = PATIENCE_LOAD);
}

static void gather_locks(const struct gathering *on)
{
    const Cetcdpb__ClientListResponse *list = on->model->clients.now;
    double waiting = 0, passed = 0, seconds = 0;

    if (list != NULL && list->n_locks > 0) {
        const Cetcdpb__Lock *lock = list->locks[0];
        if (lock->waiters < LOCK_WAITERS_MANY || lock->held_milliseconds < LOCK_HELD_LONG_MS) return;
        const struct suspect suspect = {&(Cetcdpb__Client){.caller = lock->holder}, 1};
        const char *name = lock->holder == NULL ? NULL : suspect_name(suspect, on->arena);
        ADD_FACT(on, LOCK_QUEUE, .value = (double)lock->waiters,
                 .age = (double)lock->longest_wait_milliseconds / 1e3);
        ADD_FACT(on, LOCK_HELD, .value = (double)lock->held_milliseconds / 1e3, .text = lock->name,
                 .client = {.name = name, .id = lock->holder_id});
        ADD_FACT(on, LOCK_LEASE, .text = TEXT("%" PRIx64, (uint64_t)lock->lease));
        return;
    }

    EACH_MEMBER (each, on) {
        if (each->now == NULL) continue;
        waiting += fmin(scrape_open(each->now, API_CLASS_LOCK), scrape_open(each->first, API_CLASS_LOCK));
        passed +=
            each->now->calls.of[API_CLASS_LOCK].succeeded - each->first->calls.of[API_CLASS_LOCK].succeeded;
        seconds = fmax(seconds, gather_span(each));
    }

    if (waiting < LOCK_WAITERS_MANY || passed > 0) return;
    if (seconds >= PATIENCE_SOME)
        ADD_FACT(on, LOCK_QUEUE, .value = waiting);
    else
        ADD_FACT(on, AWAIT_LOAD, .value = PATIENCE_LOAD);
}

static void gather_hot_key(const struct gathering *on)
{
    char text[TRAFFIC_KEY_MAX + 1];
    const struct traffic *traffic = &on->model->traffic;
    const struct traffic_row *key = traffic_most(traffic->keys, traffic->key_count);
    double seconds = traffic_seconds(traffic);
    if (key == NULL || !(seconds > 0) || key->bytes / seconds <= HOT_BYTES || key->bytes < traffic->bytes / 2)
        return;
    if (key->writes < 2) return; /* a large value is not hot until it is rewritten */
    ADD_FACT(on, HOT_KEY, .value = key->bytes / traffic->bytes, .text = traffic_row_text(key, text),
             .client = gather_cause(on, MEASURE_IN, key->bytes / seconds));
    ADD_FACT(on, HOT_KEY_RATE, .value = key->bytes / seconds,
             .text = units_count(key->writes / seconds).text);
}

static bool load_has_just_risen(const struct model_clients *clients)
{
    if (clients->now == NULL || clients->before == NULL) return false;
    const Cetcdpb__Cost *now = clients->now->load->total, *before = clients->before->load->total;
    bool reads_more = (double)now->bytes_out - (double)before->bytes_out > READ_HIGH / 4;
    bool grants_more = (double)now->lease_grants - (double)before->lease_grants > GRANTS_HIGH / 4.0;
    return reads_more || grants_more;
}

void gather_client_load(const struct gathering *on)
{
    /* Keep watching if the load has just risen: it takes seconds to show in rates and to fill a watcher's buffers. */
    if (load_has_just_risen(&on->model->clients)) ADD_FACT(on, AWAIT_LOAD, .value = PATIENCE_LOAD);

    gather_compactions(on);
    gather_locks(on);
    EACH_CLIENT (each, on->model->clients.now) gather_client(on, each);
    gather_sent(on);
    gather_leases(on);
    gather_hot_key(on);
}
