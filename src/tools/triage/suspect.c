#include "tools/triage/suspect.h"

#include "accounting/caller.h"
#include "accounting/summary.h"
#include "api/message.h"
#include "base/array.h"
#include "base/cstring.h"

#include <math.h>

/* ---- Clients that speak for others ---- */

static bool is_dashboard(const Cetcdpb__Client *client)
{
    return caller_is_dashboard(bytes_from_string(client->caller->agent));
}

/* Returns what follows the root of Kubernetes' keys in the prefix, or NULL. */
static const char *resource_of(const char *prefix)
{
    static const char *const roots[] = {"/registry/", "/kubernetes.io/", "/openshift.io/"};
    for (size_t i = 0; i < ARRAY_COUNT(roots); i++)
        if (strstr(prefix, roots[i]) != NULL) return strstr(prefix, roots[i]) + strlen(roots[i]);
    return NULL;
}

/* An API server has no user agent of its own. A tool that only reads Kubernetes' keys is not one. */
static bool is_api_server(const Cetcdpb__Client *client)
{
    for (size_t i = 0; i < client->n_prefixes; i++) {
        const Cetcdpb__Load *load = client->prefixes[i]->load;
        if (resource_of(client->prefixes[i]->prefix) != NULL && load->watchers + load->total->writes > 0)
            return true;
    }
    return strstr(client->caller->certificate, "apiserver") != NULL ||
           strstr(client->caller->user, "apiserver") != NULL;
}

/* Of all proxies, only our grpc-proxy can be recognized. */
static bool speaks_for_others(const Cetcdpb__Client *client)
{
    return is_api_server(client) || string_starts_with(client->caller->agent, "etcd/");
}

/* ---- Groups ---- */

enum grouping { ALONE, API_SERVERS, BY_HOST, BY_NAME, ALL };

/* Returns what the clients of one group have in common; "" leaves the client out. */
static const char *group_key(const Cetcdpb__Client *client, enum grouping grouping)
{
    if (is_dashboard(client)) return "";
    if (grouping == ALONE) return client->id;
    if (grouping == ALL) return "all";
    if (grouping == API_SERVERS) return is_api_server(client) ? "all" : "";
    if (speaks_for_others(client)) return "";
    return grouping == BY_HOST ? client->caller->address : summary_user(client->caller);
}

static void keep_if_shared(char *name, const char *other)
{
    if (strcmp(name, other) != 0 && *name != '\0') *name = '\0';
}

static struct suspect group_of(const Cetcdpb__ClientListResponse *list, enum grouping grouping,
                               const char *key, struct arena *arena)
{
    Cetcdpb__ClientListResponse group = CETCDPB__CLIENT_LIST_RESPONSE__INIT, *parts = &group;
    const Cetcdpb__Client *last = NULL;
    for (size_t i = 0; i < list->n_clients; i++) {
        if (strcmp(group_key(list->clients[i], grouping), key) != 0) continue;
        last = list->clients[i];
        Cetcdpb__Client *copy = (void *)message_copy(&last->base, arena);
        copy->id = arena_strdup(arena, "");
        ARRAY_ADD_IN(arena, group.clients, group.n_clients, copy);

        Cetcdpb__Caller *shared = group.clients[0]->caller;
        keep_if_shared(shared->user, last->caller->user);
        keep_if_shared(shared->certificate, last->caller->certificate);
        keep_if_shared(shared->address, last->caller->address);
        keep_if_shared(shared->agent, last->caller->agent);
    }
    if (group.n_clients < 2) return (struct suspect){last, group.n_clients};
    return (struct suspect){summary_of_clients(&parts, 1, arena)->clients[0], group.n_clients};
}

struct suspect suspect_find(const Cetcdpb__ClientListResponse *list, enum measure_id id, double least,
                            struct arena *arena)
{
    for (enum grouping grouping = ALONE; list != NULL && grouping < ALL; grouping++) {
        double most = fmax(least, SUSPECT_SHARE * measure_of(list->load, id));
        const char *heaviest = NULL;
        for (size_t i = 0; i < list->n_clients; i++) {
            const char *key = group_key(list->clients[i], grouping);
            double sum = 0;
            for (size_t k = i; k < list->n_clients && *key != '\0'; k++)
                if (strcmp(group_key(list->clients[k], grouping), key) == 0)
                    sum += measure_of(list->clients[k]->load, id);
            if (sum > most) heaviest = key;
            most = fmax(most, sum);
        }
        if (heaviest != NULL) return group_of(list, grouping, heaviest, arena);
    }
    return (struct suspect){0};
}

struct suspect suspect_all(const Cetcdpb__ClientListResponse *list, struct arena *arena)
{
    return group_of(list, ALL, "all", arena);
}

const char *suspect_name(struct suspect suspect, struct arena *arena)
{
    struct buf text = {0};
    summary_write_caller(&text, suspect.client->caller);
    const char *name = arena_take_text(arena, &text);
    if (suspect.count == 1) return name;
    return arena_printf(arena, "a group of %zu%s%s", suspect.count, *name == '\0' || *name == ' ' ? "" : ": ",
                        name);
}

/* ---- Targets ---- */

/* Clients choose these texts, and a rule is run by a system's shell or by ours, which quote differently. So a text with
 * a quote or an escape (caller_printable) is not used, and becomes empty. */
static char *target_of(const char *printable, struct arena *arena)
{
    return arena_strdup(arena, strpbrk(printable, "'\\") == NULL ? printable : "");
}

bool suspect_is_under(const Cetcdpb__Client *client, const Cetcdpb__Rule *rule)
{
    const Cetcdpb__Caller *caller = client->caller;
    bool uses_prefix = rule->prefix.len == 0;
    for (size_t i = 0; i < client->n_prefixes; i++)
        uses_prefix |= rule_matches_range(rule, bytes_from_string(client->prefixes[i]->prefix), BYTES_EMPTY);

    const struct rule_client names = {bytes_from_string(caller->user), bytes_from_string(caller->certificate),
                                      bytes_from_string(caller->address)};
    return uses_prefix && rule_matches_client(rule, &names);
}

size_t suspect_count_under(const Cetcdpb__ClientListResponse *list, const Cetcdpb__Rule *rule)
{
    size_t count = 0;
    for (size_t i = 0; i < list->n_clients; i++) {
        const Cetcdpb__Client *client = list->clients[i];
        count += client->connection_count > 0 && !is_dashboard(client) && suspect_is_under(client, rule);
    }
    return count;
}

/* All of Kubernetes depends on its root, and on the leases of its nodes and leaders. */
static bool is_vital(const char *prefix)
{
    const char *resource = resource_of(prefix);
    if (resource == NULL) return strcmp(prefix, "/") == 0;
    return *resource == '\0' || string_starts_with(resource, "leases/") ||
           string_starts_with(resource, "masterleases/");
}

/* Returns the prefix under which the client causes the load, or NULL. Most of the load must do for a client that can
 * only be limited by a prefix. */
static const Cetcdpb__RequestKind *prefix_of(const Cetcdpb__Client *client, enum measure_id id)
{
    const Cetcdpb__RequestKind *row = summary_main_prefix(client, id, SUMMARY_NEARLY_ALL);
    if (speaks_for_others(client) && (row == NULL || is_vital(row->prefix)))
        row = summary_main_prefix(client, id, 0.5);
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
    bool is_shared = list->clients_left_out > 0 || strcmp(rule->user, "root") == 0 ||
                     suspect_count_under(list, rule) > itself;
    if (is_shared || !rule_names_client(rule)) rule->address = target_of(caller->address, arena);
}

static bool hits_whole_server(const Cetcdpb__ClientListResponse *list, const Cetcdpb__Rule *rule,
                              const char *prefix)
{
    if (rule->prefix.len > 0 && !is_vital(prefix)) return false;
    for (size_t i = 0; i < list->n_clients; i++)
        if (speaks_for_others(list->clients[i]) && suspect_is_under(list->clients[i], rule)) return true;
    return false;
}

/* ---- Limits ---- */

#define QUOTA_OFFERED 0.5 /* no cap lets a client fill more of the quota */

/* A `load` of at least `least` is ended by a limit of `share` times the client's `base`, but of at most `most`. */
static const struct remedy {
    enum measure_id load;
    Cetcdpb__Rule__Action action;
    enum rule_measure limit;
    enum measure_id base;
    double least, share, most;
} remedies[] = {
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
static Cetcdpb__Rule *finish(Cetcdpb__Rule *rule, const struct remedy *remedy, const Cetcdpb__Load *load,
                             struct arena *arena)
{
    /* The users of a prefix share its limit, so it is not cut to what one client needs. */
    bool is_shared = !rule_names_client(rule);
    double amount = measure_of(load, remedy->base) * fmax(remedy->share, is_shared ? 0.1 : 0);
    amount = fmax(1, fmin(amount, is_shared ? 1e12 : remedy->most));
    double unit = pow(10, floor(log10(amount)));

    rule_add_amount(&rule->limits, &rule->n_limits, remedy->limit, (uint64_t)(floor(amount / unit) * unit),
                    arena);
    rule->name = rule_default_name(rule, arena);
    return call_succeeds(rule_check(rule)) ? rule : NULL;
}

static Cetcdpb__Rule *rule_of(const Cetcdpb__ClientListResponse *list, const Cetcdpb__Client *client,
                              const struct remedy *remedy, struct arena *arena)
{
    Cetcdpb__Rule *rule = rule_new(remedy->action, arena);
    const Cetcdpb__RequestKind *row = prefix_of(client, remedy->load);
    const char *prefix = row != NULL ? target_of(row->prefix, arena) : "";
    rule->prefix = message_binary(bytes_from_string(prefix));

    /* The member can refuse a connection only by what it knows before the first call. */
    if (remedy->limit == RULE_CONNECTIONS)
        rule->address = target_of(client->caller->address, arena);
    else if (!is_api_server(client))
        aim_at_client(rule, list, client, arena);
    if (hits_whole_server(list, rule, prefix)) return NULL;
    return finish(rule, remedy, row != NULL ? row->load : client->load, arena);
}

Cetcdpb__Rule *suspect_rule(const Cetcdpb__ClientListResponse *list, const Cetcdpb__Client *client,
                            enum measure_id id, double quota_used, struct arena *arena)
{
    for (size_t i = 0; i < ARRAY_COUNT(remedies); i++) {
        struct remedy remedy = remedies[i];
        bool is_too_rare = remedy.limit == RULE_REQUESTS && measure_of(client->load, MEASURE_CALLS) < 2;
        if (remedy.load != id || measure_of(client->load, id) < remedy.least || is_too_rare) continue;

        /* Scaling what it has now also allows for the file's overhead, and for the data of others. */
        if (remedy.base == MEASURE_LIVE && quota_used > QUOTA_OFFERED)
            remedy.share *= QUOTA_OFFERED / quota_used;
        return rule_of(list, client, &remedy, arena);
    }
    return NULL;
}

static const struct remedy *most_striking(const Cetcdpb__Load *load)
{
    const struct remedy *best = remedies;
    double most = 1;
    for (const struct remedy *remedy = remedies; remedy < remedies + ARRAY_COUNT(remedies); remedy++) {
        /* A cap on bytes would not stop a client that rewrites its keys. */
        double times = remedy->base == MEASURE_LIVE ? 0 : measure_of(load, remedy->load) / remedy->least;
        if (times > most) best = remedy;
        most = fmax(most, times);
    }
    return best;
}

Cetcdpb__Rule *suspect_chosen_rule(const Cetcdpb__ClientListResponse *list, const Cetcdpb__Client *client,
                                   struct arena *arena)
{
    return rule_of(list, client, most_striking(client->load), arena);
}

Cetcdpb__Rule *suspect_prefix_rule(const Cetcdpb__RequestKind *kind, struct arena *arena)
{
    const struct remedy *remedy = most_striking(kind->load);
    Cetcdpb__Rule *rule = rule_new(remedy->action, arena);
    rule->prefix = message_binary(bytes_from_string(target_of(kind->prefix, arena)));
    return finish(rule, remedy, kind->load, arena);
}

const char *suspect_rule_text(const Cetcdpb__Rule *rule, struct arena *arena)
{
    struct buf text = {0};
    rule_write(&text, rule);
    return arena_take_text(arena, &text);
}
