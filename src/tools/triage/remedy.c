#include "tools/triage/remedy.h"

#include "accounting/summary.h"
#include "api/message.h"
#include "base/array.h"
#include "base/cstring.h"

#include <math.h>

#define CALL_SMALL    4e3  /* bytes */
#define CALL_ORDINARY 20e3 /* most Kubernetes objects are smaller */
/* Whoever causes less than this share of the heaviest load is a bystander. The members of a group may differ more. */
#define OFFENDER_SHARE 0.7
#define GROUP_SHARE    0.2

/* ---- Targets ---- */

/* Clients choose these texts, and a rule is run by a system's shell or by ours, which quote differently. So a text with
 * a quote or an escape (caller_printable) is not used, and becomes empty. */
static char *target_of(const char *printable, struct arena *arena)
{
    return arena_strdup(arena, strpbrk(printable, "'\\") == NULL ? printable : "");
}

/* Whether such requests may be for the rule's prefix. */
static bool touches(const Cetcdpb__Rule *rule, const Cetcdpb__RequestKind *kind)
{
    struct bytes prefix = bytes_from_string(kind->prefix);
    bool is_wider =
        kind->has_keys && !kind->exact_key && bytes_starts_with(message_bytes(rule->prefix), prefix);
    return is_wider || rule_matches_range(rule, prefix, BYTES_EMPTY);
}

bool remedy_applies(const Cetcdpb__Rule *rule, const Cetcdpb__Client *client)
{
    const Cetcdpb__Caller *caller = client->caller;
    bool uses_prefix = rule->prefix.len == 0;
    for (size_t i = 0; i < client->n_prefixes; i++)
        uses_prefix |= rule_matches_range(rule, bytes_from_string(client->prefixes[i]->prefix), BYTES_EMPTY);
    for (size_t i = 0; i < client->n_requests; i++) uses_prefix |= touches(rule, client->requests[i]);

    const struct rule_client names = {bytes_from_string(caller->user), bytes_from_string(caller->certificate),
                                      bytes_from_string(caller->address)};
    return uses_prefix && rule_matches_client(rule, &names);
}

static size_t count_under(const Cetcdpb__ClientListResponse *list, const Cetcdpb__Rule *rule)
{
    size_t count = 0;
    for (size_t i = 0; i < list->n_clients; i++) {
        const Cetcdpb__Client *client = list->clients[i];
        count +=
            client->connection_count > 0 && !suspect_is_dashboard(client) && remedy_applies(rule, client);
    }
    return count;
}

/* All of Kubernetes depends on its root, and on the leases of its nodes and leaders. */
static bool is_vital(const char *prefix)
{
    const char *resource = suspect_resource_of(prefix);
    if (resource == NULL) return strcmp(prefix, "/") == 0;
    return *resource == '\0' || string_starts_with(resource, "leases/") ||
           string_starts_with(resource, "masterleases/");
}

/* Returns the prefix under which the client causes the load, or NULL. Most of the load must do for a client that can
 * only be limited by a prefix. */
static const Cetcdpb__RequestKind *prefix_of(const Cetcdpb__Client *client, enum measure_id id)
{
    const Cetcdpb__RequestKind *row = summary_main_prefix(client, id, SUMMARY_NEARLY_ALL);
    if (suspect_speaks_for_others(client) && (row == NULL || is_vital(row->prefix)))
        row = summary_main_prefix(client, id, 0.5);

    /* A kind of request may be narrower, and most clients of a large group have no list of prefixes. */
    for (size_t i = 0; i < client->n_requests; i++) {
        const Cetcdpb__RequestKind *kind = client->requests[i];
        bool is_narrower = strlen(kind->prefix) > (row != NULL ? strlen(row->prefix) : 0);
        if (is_narrower && measure_of(kind->load, id) > SUMMARY_NEARLY_ALL * measure_of(client->load, id))
            row = kind;
    }
    return row;
}

/* A name follows its client to another host, so the address is added only where others may have the name, too. */
static void aim_at_client(Cetcdpb__Rule *rule, const Cetcdpb__ClientListResponse *list,
                          const Cetcdpb__Client *client, struct arena *arena)
{
    const Cetcdpb__Caller *caller = client->caller;
    size_t itself = client->connection_count > 0;
    rule->user = target_of(caller->user, arena);
    if (*rule->user == '\0') rule->certificate = target_of(caller->certificate, arena);
    bool is_shared =
        list->clients_left_out > 0 || strcmp(rule->user, "root") == 0 || count_under(list, rule) > itself;
    if (is_shared || !rule_names_client(rule)) rule->address = target_of(caller->address, arena);
}

static double rounded_down(double amount)
{
    double unit = pow(10, floor(log10(amount)));
    return floor(amount / unit) * unit;
}

/* The mean size of the larger direction. */
static double size_of(const Cetcdpb__Load *load)
{
    const Cetcdpb__Cost *cost = load->per_minute->calls > 0 ? load->per_minute : load->total;
    double written =
        (double)cost->bytes_in / fmax(1, (double)(cost->writes > 0 ? cost->writes : cost->calls));
    return fmax(written, (double)cost->bytes_out / fmax(1, (double)cost->calls));
}

static bool covers(const Cetcdpb__Rule *rule, const Cetcdpb__RequestKind *kind)
{
    return touches(rule, kind) &&
           rule_matches_method(rule, api_method_named(bytes_from_string(kind->method)));
}

/* Narrows the rule to the method, if it then still covers nearly all of `load`. Returns whether it does. */
static bool aim_at_method(Cetcdpb__Rule *rule, const struct api_method *method, const Cetcdpb__Client *client,
                          enum measure_id id, double load)
{
    Cetcdpb__Rule narrow = *rule;
    narrow.method = (char *)(uintptr_t)method->name;
    double covered = 0;
    for (size_t i = 0; i < client->n_requests; i++)
        if (covers(&narrow, client->requests[i])) covered += measure_of(client->requests[i]->load, id);
    if (covered <= SUMMARY_NEARLY_ALL * load) return false;

    *rule = narrow;
    return true;
}

/* Narrows the rule to the method that has nearly all of this measure, and a limit on bytes to large calls. */
static void aim_at_requests(Cetcdpb__Rule *rule, const Cetcdpb__Client *client, enum measure_id id,
                            bool limits_bytes)
{
    const Cetcdpb__RequestKind *heaviest = NULL;
    double all = 0, most = 0;
    for (size_t i = 0; i < client->n_requests; i++) {
        double load = touches(rule, client->requests[i]) ? measure_of(client->requests[i]->load, id) : 0;
        if (load > most) heaviest = client->requests[i];
        most = fmax(most, load);
        all += load;
    }
    if (heaviest == NULL) return;

    /* Prefer a stream's own name, since members of 0.7.0 do not apply a rule for Range to RangeStream. */
    const struct api_method *method = api_method_named(bytes_from_string(heaviest->method));
    if (method != NULL && !aim_at_method(rule, method, client, id, all))
        aim_at_method(rule, api_method_unstreamed(method), client, id, all);
    if (limits_bytes && size_of(heaviest->load) >= 2 * CALL_SMALL)
        rule->larger_than = (uint64_t)rounded_down(size_of(heaviest->load) / 2);
}

/* ---- Bystanders ---- */

/* Only the mean size of calls is recorded, so this leaves a margin. Without a rule, any call counts. */
static bool may_be_large(const Cetcdpb__Rule *rule, const Cetcdpb__Load *load)
{
    return rule == NULL || 2 * size_of(load) >= (double)rule->larger_than;
}

/* Whether the rule would refuse or delay any of the client's recorded calls. */
static bool hits(const Cetcdpb__Rule *rule, const Cetcdpb__Client *client)
{
    if (suspect_is_dashboard(client) || !remedy_applies(rule, client)) return false;
    if (client->connection_count == 0 && measure_of(client->load, MEASURE_CALLS) == 0) return false;
    if (rule_limits(rule, RULE_LEASES)) return client->load->total->lease_grants > 0;

    uint64_t listed = 0;
    for (size_t i = 0; i < client->n_requests; i++) {
        const Cetcdpb__RequestKind *kind = client->requests[i];
        if (covers(rule, kind) && may_be_large(rule, kind->load)) return true;
        listed += kind->load->total->calls;
    }
    return listed < client->load->total->calls &&
           rule->larger_than == 0; /* only the heaviest kinds are listed */
}

/* Programs on one host that use the same library and name count as one client, but their connections differ. */
static bool hits_quiet_connection(const Cetcdpb__Rule *rule, const Cetcdpb__Client *client,
                                  enum measure_id id)
{
    if (id == MEASURE_STORED || id == MEASURE_LIVE)
        id = MEASURE_IN; /* what is stored is not known by connection */
    const Cetcdpb__Connection *main = suspect_main_connection(client, id);
    for (size_t i = 0; main != NULL && i < client->n_connections; i++) {
        const Cetcdpb__Load *load = client->connections[i]->load;
        bool is_used = measure_of(load, MEASURE_CALLS) > 0 || load->watchers > 0;
        if (is_used && may_be_large(rule, load) &&
            measure_of(load, id) < OFFENDER_SHARE * measure_of(main->load, id))
            return true;
    }
    return false;
}

/* Without a rule, the question is about closing the suspect's connections. */
static const char *find_bystander(const Cetcdpb__ClientListResponse *list, struct suspect suspect,
                                  enum measure_id id, const Cetcdpb__Rule *rule, struct arena *arena)
{
    bool spares_ordinary_calls = rule != NULL && (double)rule->larger_than >= CALL_ORDINARY;
    if (!spares_ordinary_calls && suspect_speaks_for_others(suspect.client))
        return "the other users of that API server or proxy";
    if (hits_quiet_connection(rule, suspect.client, id))
        return "its other connections, which may be other programs";
    if (rule == NULL) return NULL;
    if (!spares_ordinary_calls && list->clients_left_out > 0 && *rule->address == '\0')
        return "clients that the members did not list";

    double most = 0;
    for (size_t i = 0; i < list->n_clients; i++) most = fmax(most, measure_of(list->clients[i]->load, id));
    for (size_t i = 0; i < list->n_clients; i++)
        if (measure_of(list->clients[i]->load, id) <
                (suspect.count > 1 ? GROUP_SHARE : OFFENDER_SHARE) * most &&
            hits(rule, list->clients[i]))
            return suspect_name((struct suspect){list->clients[i], 1}, arena);
    return NULL;
}

/* ---- Limits ---- */

#define QUOTA_OFFERED 0.5 /* no cap lets a client fill more of the quota */

/* A `load` of at least `least` is ended by a limit of `share` times the client's `base`, but of at most `most`. */
static const struct dose {
    enum measure_id load;
    Cetcdpb__Rule__Action action;
    enum rule_measure limit;
    enum measure_id base;
    double least, share, most;
} doses[] = {
    {MEASURE_CALLS, RULE_THROTTLE, RULE_REQUESTS, MEASURE_CALLS, 100, 0.1, 100},
    {MEASURE_IN, RULE_THROTTLE, RULE_BYTES, MEASURE_IN, 1e4, 0.01, 1e5},
    {MEASURE_OUT, RULE_THROTTLE, RULE_BYTES, MEASURE_OUT, 5e5, 0.1, 1e6},
    {MEASURE_TIME, RULE_THROTTLE, RULE_REQUESTS, MEASURE_CALLS, 0.1, 0.1, 100},
    {MEASURE_ERRORS, RULE_THROTTLE, RULE_REQUESTS, MEASURE_CALLS, 5, 0.1, 1},
    {MEASURE_WATCHERS, RULE_THROTTLE, RULE_REQUESTS, MEASURE_CALLS, 500, 0.1, 1},
    {MEASURE_ADMISSION, RULE_THROTTLE, RULE_REQUESTS, MEASURE_CALLS, 0.1, 0.1, 2},
    {MEASURE_CONNECTIONS, RULE_THROTTLE, RULE_REQUESTS, MEASURE_CALLS, 5, 0.1, 5},
    {MEASURE_GRANTS, RULE_THROTTLE, RULE_REQUESTS, MEASURE_CALLS, 10, 0.1, 5},
    {MEASURE_LEASES, RULE_CAP, RULE_LEASES, MEASURE_LEASES, 50, 0.1, 100},
    {MEASURE_OPEN, RULE_CAP, RULE_CONNECTIONS, MEASURE_OPEN, 50, 0.1, 100},
    {MEASURE_STORED, RULE_CAP, RULE_BYTES, MEASURE_LIVE, 1e4, 1, 1e12},
    {MEASURE_LIVE, RULE_CAP, RULE_BYTES, MEASURE_LIVE, 1e6, 1, 1e12},
};

/* Adds the limit, rounded down to one digit. Returns NULL if a member would not take the rule. */
static Cetcdpb__Rule *finish(Cetcdpb__Rule *rule, const struct dose *dose, const Cetcdpb__Load *load,
                             struct arena *arena)
{
    /* The users of a prefix share its limit, so it is not cut to what one client needs. */
    bool is_shared = !rule_names_client(rule);
    double amount = measure_of(load, dose->base) * fmax(dose->share, is_shared ? 0.1 : 0);
    amount = fmax(1, fmin(amount, is_shared ? 1e12 : dose->most));

    rule_add_amount(&rule->limits, &rule->n_limits, dose->limit, (uint64_t)rounded_down(amount), arena);
    rule->name = rule_default_name(rule, arena);
    return call_succeeds(rule_check(rule)) ? rule : NULL;
}

static Cetcdpb__Rule *rule_of(const Cetcdpb__ClientListResponse *list, const Cetcdpb__Client *client,
                              const struct dose *dose, struct arena *arena)
{
    Cetcdpb__Rule *rule = rule_new(dose->action, arena);
    const Cetcdpb__RequestKind *row = dose->limit >= RULE_LEASES ? NULL : prefix_of(client, dose->load);
    const char *prefix = row != NULL ? target_of(row->prefix, arena) : "";
    rule->prefix = message_binary(bytes_from_string(prefix));

    /* The member can refuse a connection only by what it knows before the first call. */
    if (dose->limit == RULE_CONNECTIONS)
        rule->address = target_of(client->caller->address, arena);
    else if (!suspect_is_api_server(client))
        aim_at_client(rule, list, client, arena);
    if (dose->limit == RULE_BYTES || dose->limit == RULE_REQUESTS)
        aim_at_requests(rule, client, dose->action == RULE_CAP ? MEASURE_IN : dose->load,
                        dose->limit == RULE_BYTES);
    if (suspect_speaks_for_others(client) && rule->larger_than == 0 && (*prefix == '\0' || is_vital(prefix)))
        return NULL;
    return finish(rule, dose, row != NULL ? row->load : client->load, arena);
}

struct remedy remedy_for(const Cetcdpb__ClientListResponse *list, struct suspect suspect, enum measure_id id,
                         double quota_used, struct arena *arena)
{
    const Cetcdpb__Client *client = suspect.client;
    Cetcdpb__Rule *rule = NULL;
    for (size_t i = 0; i < ARRAY_COUNT(doses); i++) {
        struct dose dose = doses[i];
        bool is_too_rare = dose.limit == RULE_REQUESTS && measure_of(client->load, MEASURE_CALLS) < 2;
        if (dose.load != id || measure_of(client->load, id) < dose.least || is_too_rare) continue;

        /* Scaling what it has now also allows for the file's overhead, and for the data of others. */
        if (dose.base == MEASURE_LIVE && quota_used > QUOTA_OFFERED) dose.share *= QUOTA_OFFERED / quota_used;
        rule = rule_of(list, client, &dose, arena);
    }
    return (struct remedy){rule, find_bystander(list, suspect, id, rule, arena)};
}

static const struct dose *most_striking(const Cetcdpb__Load *load)
{
    const struct dose *best = doses;
    double most = 1;
    for (const struct dose *dose = doses; dose < doses + ARRAY_COUNT(doses); dose++) {
        /* A cap on bytes would not stop a client that rewrites its keys. */
        double times = dose->base == MEASURE_LIVE ? 0 : measure_of(load, dose->load) / dose->least;
        if (times > most) best = dose;
        most = fmax(most, times);
    }
    return best;
}

Cetcdpb__Rule *remedy_for_client(const Cetcdpb__ClientListResponse *list, const Cetcdpb__Client *client,
                                 struct arena *arena)
{
    return rule_of(list, client, most_striking(client->load), arena);
}

Cetcdpb__Rule *remedy_for_prefix(const Cetcdpb__RequestKind *kind, struct arena *arena)
{
    const struct dose *dose = most_striking(kind->load);
    Cetcdpb__Rule *rule = rule_new(dose->action, arena);
    rule->prefix = message_binary(bytes_from_string(target_of(kind->prefix, arena)));
    return finish(rule, dose, kind->load, arena);
}

const char *remedy_text(const Cetcdpb__Rule *rule, struct arena *arena)
{
    struct buf text = {0};
    rule_write(&text, rule);
    return arena_take_text(arena, &text);
}
