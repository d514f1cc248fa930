/* Identifies the client that is responsible for a fact. Also gathers the facts about which client fills the
 * database, and about the active traffic rules. */
#include "accounting/caller.h"
#include "accounting/ledger.h"
#include "accounting/summary.h"
#include "base/cstring.h"
#include "tools/triage/facts/gather_internal.h"

/* Small keys take up to this multiple of their measured bytes in the file, for row headers and half-empty pages. */
#define FILE_OVERHEAD 4.0
#define LEASE_BYTES   40.0 /* approximate size of a lease's row in the database */

enum { RECENT_SECONDS = 60 };

/* ---- Facts about traffic rules ---- */

bool gather_is_throttled(const struct gathering *on, const Cetcdpb__Client *client)
{
    const struct model_clients *clients = &on->model->clients;
    EACH_OF (status, clients->rules, clients->rule_count) {
        bool has_effect = status->rule->action == RULE_THROTTLE && !status->rule->observe &&
                          status->delayed + status->refused > 0;
        if (has_effect && (client == NULL || suspect_matches_rule(client, status->rule))) return true;
    }
    return false;
}

/* Whether the rule is a block for all the keys that the client uses. */
static bool blocks_client(const Cetcdpb__RuleStatus *status, const Cetcdpb__Client *client)
{
    const Cetcdpb__Rule *rule = status->rule;
    if (rule->action != RULE_BLOCK || rule->observe || status->refused == 0) return false;
    EACH_LISTED (kind, client, requests)
        if (kind->has_keys && !rule_matches_range(rule, bytes_from_string(kind->prefix), BYTES_EMPTY))
            return false;
    return suspect_matches_rule(client, rule);
}

/* Adds F_BLOCKS_ALL if this rule blocks nearly all active clients. A rule that blocks a single client is
 * taken as intended, even if the cluster has no other client. */
static void gather_wide_block(const struct gathering *on, const Cetcdpb__RuleStatus *status)
{
    const Cetcdpb__ClientListResponse *list = on->model->clients.now;
    double all = 0, blocked = 0;
    EACH_LISTED (client, list, clients) {
        const char *agent = client->caller->agent;
        if (caller_is_dashboard(bytes_from_string(agent)) || string_starts_with(agent, "etcdctl/")) continue;
        bool comes_back = client->load->total->connections > 1 && client->idle_seconds <= RECENT_SECONDS;
        if (client->connection_count == 0 && !comes_back) continue;
        all++;
        blocked += blocks_client(status, client);
    }
    if (blocked > 1 && blocked >= SUMMARY_NEARLY_ALL * all)
        ADD_FACT(on, BLOCKS_ALL, .value = blocked / all, .text = status->rule->name);
}

/* The rules that may be holding writes back. */
struct limiting_rules {
    /* comma-separated names of the rules that refuse, and that delay calls */
    const char *refusing, *delaying;
    double refused;   /* calls that the refusing rules have refused since they were set */
    double throttled; /* the share of the cluster's writes that the delaying rules apply to */
};

/* The calls that rules have delayed at the member while we have watched. The first scrapes may lack the count. */
static double calls_delayed(const struct gathering *on)
{
    double least = NAN;
    for (size_t age = 0; age < on->member->scrape_count; age++)
        least = fmin(least, model_scrape(on->member, age)->rule_delays);
    return fmax(0, on->now->rule_delays - least);
}

/* Decides whether traffic rules now refuse or delay most of the cluster's writes, whichever clients they were
 * meant for. A rule's own counters include reads, so they are only upper bounds. A few stray writes do not
 * count, even if there are no other writes. */
static void gather_held_writes(const struct gathering *on, const struct limiting_rules *rules)
{
    enum { STRAY_WRITES_TOTAL = 3, STRAY_WRITES_RECENT = 1 };
    double all = 0, failed = 0, delayed = 0;
    if (rules->refused <= STRAY_WRITES_TOTAL && rules->delaying == NULL) return;
    EACH_MEMBER (each, on) {
        if (each->now == NULL) continue;
        const struct call_count before = call_counts_with(&each->first->calls, API_WRITES_KEYS),
                                now = call_counts_with(&each->now->calls, API_WRITES_KEYS);
        all += now.ended - before.ended;
        failed += (now.ended - now.succeeded) - (before.ended - before.succeeded);
        delayed += calls_delayed(each);
    }

    failed = fmin(failed, rules->refused);
    delayed = fmin(delayed, rules->throttled * (all - failed));
    if (failed > fmax(STRAY_WRITES_RECENT, all / 2)) {
        ADD_FACT(on, RULES_HOLD_WRITES, .value = failed / all, .text = rules->refusing);
        ADD_FACT(on, RULES_STOP_WRITES, .value = failed / all, .text = "refuses");
    } else if (failed + delayed > fmax(STRAY_WRITES_TOTAL, all / 2)) {
        ADD_FACT(on, RULES_HOLD_WRITES, .value = (failed + delayed) / all, .text = rules->delaying);
    } else if (failed + rules->throttled * all >= all / 2) {
        ADD_FACT(on, AWAIT_LOAD, .value = PATIENCE_MOST); /* keep watching: too few writes so far to decide */
    }
}

void gather_rules(const struct gathering *on)
{
    const struct model_clients *clients = &on->model->clients;
    const char *rules = NULL;
    struct limiting_rules limiting_rules = {0};
    uint64_t lacking = 0;
    EACH_OF (status, clients->rules, clients->rule_count) {
        rules = gather_join(on, rules, "; ",
                            TEXT("%s: %s (%" PRIu64 " refused, %" PRIu64 " delayed)", status->rule->name,
                                 rule_text(status->rule, on->arena), status->refused, status->delayed));
        lacking |= clients_not_enforcing(on->model, status->rule);
        gather_wide_block(on, status);

        double share = suspect_share_of_writes(clients->now, status->rule);
        if (status->delayed > 0 && !status->rule->observe && share > 0) {
            limiting_rules.delaying = gather_join(on, limiting_rules.delaying, ", ", status->rule->name);
            limiting_rules.throttled = fmin(1, limiting_rules.throttled + share);
        }
        if (!status->refuses) continue;
        limiting_rules.refusing = gather_join(on, limiting_rules.refusing, ", ", status->rule->name);
        limiting_rules.refused += (double)status->refused;
    }
    gather_held_writes(on, &limiting_rules);
    if (limiting_rules.refusing != NULL) ADD_FACT(on, RULES_REFUSE, .text = limiting_rules.refusing);
    if (rules != NULL)
        ADD_FACT(on, RULES, .value = (double)clients->rule_count, .text = rules, .others = lacking);
    if (lacking != 0) ADD_FACT(on, RULES_UNEVEN);

    EACH_MEMBER (each, on)
        if (each->member->rules != NULL && each->member->rules->problem[0] != 0)
            ADD_FACT(each, RULES_PROBLEM, .text = each->member->rules->problem);
}

/* ---- Naming the client that is responsible for a load ---- */

const struct gathering *gather_place(const struct gathering *on, const Cetcdpb__Client *client,
                                     enum measure_id id)
{
    const Cetcdpb__Connection *connection = suspect_main_connection(client, id);
    return connection == NULL ? on->cluster : gather_by_id(on, connection->member_id);
}

struct fact_client gather_blamed(const struct gathering *on, struct suspect suspect, enum measure_id id)
{
    const Cetcdpb__Client *client = suspect.client;
    if (client == NULL) return (struct fact_client){0};

    const Cetcdpb__Connection *connection = suspect_main_connection(client, id);
    Cetcdpb__Client shown = *client;
    Cetcdpb__Caller caller = *client->caller;
    shown.caller = &caller;
    if (connection != NULL) caller.address = connection->address;

    struct fact_client named = {.name = suspect_name((struct suspect){&shown, suspect.count}, on->arena),
                                .id = client->id};
    EACH_LISTED (request, client, requests) {
        if (!(measure_of(request->load, id) > measure_of(client->load, id) / 4)) continue;
        struct buf kind = {0};
        summary_write_kind(&kind, request, "*");
        named.requests = gather_join(on, named.requests, ", ", arena_take_text(on->arena, &kind));
    }
    return named;
}

struct fact_client gather_cause(const struct gathering *on, enum measure_id id, double amount)
{
    /* Require only a fraction of `amount`: the clients' rates are averaged over METER_SECONDS, so they
     * understate a load that has just begun. */
    double least = SUSPECT_SHARE * amount / METER_SECONDS;
    return gather_blamed(on, suspect_find(on->model->clients.now, id, least, on->arena), id);
}

struct fact_client gather_heaviest(const struct gathering *on, enum measure_id id)
{
    return gather_cause(on, id, 0);
}

/* ---- Who fills the database ---- */

/* Describes the suspect as the client that fills the database, and adds F_FILLED. `by` is the measure that
 * identified the suspect. `held` is what it fills the database with: live keys, history or leases. */
static struct filler filler_of(const struct gathering *on, struct suspect suspect, enum measure_id by,
                               enum measure_id held)
{
    const Cetcdpb__RequestKind *row = summary_main_prefix(suspect.client, by, SUMMARY_NEARLY_ALL);
    const Cetcdpb__Load *load = row != NULL ? row->load : suspect.client->load;
    const char *what =
        held == MEASURE_LEASES
            ? TEXT("%s leases", units_count((double)load->leases).text)
            : TEXT("%s in %s live keys and %s of history%s%s", units_bytes((double)load->live_bytes).text,
                   units_count((double)load->keys).text, units_bytes((double)load->history_bytes).text,
                   row != NULL ? " under " : "", row != NULL ? row->prefix : "");
    ADD_FACT(on, FILLED,
             .text = TEXT("%s has stored %s%s", suspect_name(suspect, on->arena), what,
                          suspect.client->connection_count == 0 ? ", and has left" : ""));

    /* For history, describe the client by its current writes, since those create the history. */
    return (struct filler){held, gather_blamed(on, suspect, held == MEASURE_HISTORY ? MEASURE_IN : by)};
}

/* Finds who is writing fast enough to account for the growth. */
static struct filler find_writer(const struct gathering *on)
{
    const Cetcdpb__ClientListResponse *list = on->model->clients.now;
    double least = on->member->growth / FILE_OVERHEAD, stored = measure_of(list->load, MEASURE_STORED);
    struct suspect suspect = suspect_find(list, MEASURE_GRANTS, fmax(least, stored) / LEASE_BYTES, on->arena);
    if (suspect.client != NULL) return filler_of(on, suspect, MEASURE_LEASES, MEASURE_LEASES);

    suspect = suspect_find(list, MEASURE_STORED, least, on->arena);
    if (suspect.client == NULL) suspect = suspect_all(list, on->arena);
    if (suspect.client == NULL || measure_of(suspect.client->load, MEASURE_STORED) < least)
        return FILLER_UNKNOWN;

    /* Count the growth as live keys only if the new keys stay. Keys that are soon deleted, as in a queue,
     * leave only history. */
    const Cetcdpb__RequestKind *row = summary_main_prefix(suspect.client, MEASURE_STORED, 0.5);
    const Cetcdpb__Load *load = row != NULL ? row->load : suspect.client->load;
    bool adds_keys = load->per_minute->created_bytes > load->per_minute->stored_bytes / 2 &&
                     load->live_bytes > load->history_bytes / 2;
    return filler_of(on, suspect, MEASURE_STORED, adds_keys ? MEASURE_LIVE : MEASURE_HISTORY);
}

/* Finds the client whose live keys, history or leases take the most space, if that is at least `least`
 * bytes. */
static struct filler find_holder(const struct gathering *on, double least)
{
    static const enum measure_id kinds[] = {MEASURE_LIVE, MEASURE_HISTORY, MEASURE_LEASES};
    const Cetcdpb__ClientListResponse *list = on->model->clients.now;
    /* Members track the owners of at most LEDGER_LEASES_MAX leases. Beyond that, scale up to the cluster's
     * total. */
    double lease = LEASE_BYTES * (list->load->leases >= LEDGER_LEASES_MAX
                                      ? fmax(1, on->model->leases / (double)list->load->leases)
                                      : 1);
    struct suspect holder = {0};
    enum measure_id held = MEASURES;
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++) {
        double unit = kinds[i] == MEASURE_LEASES ? lease : 1;
        const struct suspect suspect = suspect_find(list, kinds[i], least / unit, on->arena);
        if (suspect.client == NULL) continue;
        holder = suspect;
        held = kinds[i];
        least = measure_of(holder.client->load, held) * unit;
    }
    return holder.client == NULL ? FILLER_UNKNOWN : filler_of(on, holder, held, held);
}

struct filler gather_filler(const struct gathering *on, bool is_growing)
{
    const struct model_member *member = on->member;
    if (on->model->clients.now == NULL) return FILLER_UNKNOWN;
    if (!is_growing) return find_holder(on, SUSPECT_SHARE * (double)member->db_size);

    const struct filler writer = find_writer(on);
    if (writer.held != MEASURES) return writer;

    /* No current writer explains the growth. Blame one that has stopped, if it holds more than the database's
     * size before the growth. */
    double grown = member->growth * (double)member->growth_span / 1e9;
    return find_holder(on, (double)member->db_size - grown + SUSPECT_SHARE * grown);
}
