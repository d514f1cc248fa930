#include "tools/triage/suspect.h"

#include "accounting/caller.h"
#include "accounting/summary.h"
#include "api/message.h"
#include "base/array.h"
#include "base/cstring.h"
#include "base/memory.h"
#include "tools/triage/each.h"

#include <math.h>
#include <stdlib.h>

/* ---- recognizing dashboards, API servers and proxies ---- */

bool suspect_is_dashboard(const Cetcdpb__Client *client)
{
    return caller_is_dashboard(bytes_from_string(client->caller->agent));
}

static bool is_kubernetes_prefix(const char *prefix)
{
    return strstr(prefix, "/registry/") != NULL || strstr(prefix, "/kubernetes.io/") != NULL ||
           strstr(prefix, "/openshift.io/") != NULL;
}

/* Recognizes a Kubernetes API server by its keys or its name, because it has no user agent of its own. A tool
 * that only reads Kubernetes' keys does not count. */
static bool is_api_server(const Cetcdpb__Client *client)
{
    EACH_LISTED (prefix, client, prefixes) {
        const Cetcdpb__Load *load = prefix->load;
        if (is_kubernetes_prefix(prefix->prefix) && load->watchers + load->total->writes > 0) return true;
    }
    return strstr(client->caller->certificate, "apiserver") != NULL ||
           strstr(client->caller->user, "apiserver") != NULL;
}

/* Of all proxies, only our grpc-proxy can be recognized. */
bool suspect_is_intermediary(const Cetcdpb__Client *client)
{
    return is_api_server(client) || string_starts_with(client->caller->agent, "etcd/");
}

/* ---- matching clients against a traffic rule ---- */

/* Whether requests of this kind may touch keys under the rule's prefix. */
static bool may_touch_rule_prefix(const Cetcdpb__Rule *rule, const Cetcdpb__RequestKind *kind)
{
    struct bytes prefix = bytes_from_string(kind->prefix);
    bool is_wider =
        kind->has_keys && !kind->exact_key && bytes_starts_with(message_bytes(rule->prefix), prefix);
    return is_wider || rule_matches_range(rule, prefix, BYTES_EMPTY);
}

bool suspect_matches_rule(const Cetcdpb__Client *client, const Cetcdpb__Rule *rule)
{
    const Cetcdpb__Caller *caller = client->caller;
    bool uses_prefix = rule->prefix.len == 0;
    EACH_LISTED (prefix, client, prefixes)
        uses_prefix |= rule_matches_range(rule, bytes_from_string(prefix->prefix), BYTES_EMPTY);
    EACH_LISTED (kind, client, requests) uses_prefix |= may_touch_rule_prefix(rule, kind);

    const struct rule_client names = {bytes_from_string(caller->user), bytes_from_string(caller->certificate),
                                      bytes_from_string(caller->address)};
    return uses_prefix && rule_matches_client(rule, &names);
}

/* Leaves out etcdtop and diagnose, whose test entries count as writes, too. */
static double writes_of_others(const Cetcdpb__ClientListResponse *list)
{
    double writes = measure_of(list->load, MEASURE_WRITES);
    EACH_LISTED (client, list, clients)
        if (suspect_is_dashboard(client)) writes -= measure_of(client->load, MEASURE_WRITES);
    return writes;
}

double suspect_share_of_writes(const Cetcdpb__ClientListResponse *list, const Cetcdpb__Rule *rule)
{
    double writes = 0;
    EACH_LISTED (client, list, clients)
        EACH_LISTED (kind, client, requests)
            if (suspect_matches_rule(client, rule) &&
                (rule->prefix.len == 0 || may_touch_rule_prefix(rule, kind)) &&
                (rule->method[0] == 0 || strcmp(rule->method, kind->method) == 0))
                writes += measure_of(kind->load, MEASURE_WRITES);
    return writes > 0 ? writes / fmax(writes, writes_of_others(list)) : 0;
}

/* ---- Groups ---- */

enum grouping { ALONE, API_SERVERS, BY_HOST, BY_NAME, BY_KEYS, ALL };

/* Returns what the clients of one group have in common; "" leaves the client out. */
static const char *group_key(const Cetcdpb__Client *client, enum grouping grouping)
{
    if (suspect_is_dashboard(client)) return "";
    if (grouping == ALONE) return client->id;
    if (grouping == ALL) return "all";
    if (grouping == API_SERVERS) return is_api_server(client) ? "all" : "";
    if (suspect_is_intermediary(client)) return "";
    if (grouping == BY_KEYS && client->n_requests == 0) return "";
    if (grouping == BY_KEYS)
        return client->requests[0]->has_keys ? client->requests[0]->prefix : client->requests[0]->method;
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
    EACH_LISTED (client, list, clients) {
        if (strcmp(group_key(client, grouping), key) != 0) continue;
        last = client;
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

struct share {
    const char *key;
    double load;
};

static int compare_keys(const void *a, const void *b)
{
    return strcmp(((const struct share *)a)->key, ((const struct share *)b)->key);
}

/* Returns the key of the heaviest group, if its load is above `least`; otherwise NULL. */
static const char *heaviest_group(const Cetcdpb__ClientListResponse *list, enum grouping grouping,
                                  enum measure_id id, double least)
{
    struct share *shares = mem_zalloc(list->n_clients + 1, sizeof(*shares)), heaviest = {NULL, least};
    for (size_t i = 0; i < list->n_clients; i++)
        shares[i] =
            (struct share){group_key(list->clients[i], grouping), measure_of(list->clients[i]->load, id)};
    qsort(shares, list->n_clients, sizeof(*shares), compare_keys);

    for (size_t i = 0; i < list->n_clients; i++) {
        if (i > 0 && compare_keys(&shares[i - 1], &shares[i]) == 0) shares[i].load += shares[i - 1].load;
        if (*shares[i].key != '\0' && shares[i].load > heaviest.load) heaviest = shares[i];
    }
    free(shares);
    return heaviest.key;
}

struct suspect suspect_find(const Cetcdpb__ClientListResponse *list, enum measure_id id, double least,
                            struct arena *arena)
{
    for (enum grouping grouping = ALONE; list != NULL && grouping < ALL; grouping++) {
        const char *key =
            heaviest_group(list, grouping, id, fmax(least, SUSPECT_SHARE * measure_of(list->load, id)));
        if (key != NULL) return group_of(list, grouping, key, arena);
    }
    return (struct suspect){0};
}

const Cetcdpb__Connection *suspect_main_connection(const Cetcdpb__Client *client, enum measure_id id)
{
    EACH_LISTED (connection, client, connections)
        if (measure_of(connection->load, id) > measure_of(client->load, id) / 2) return connection;
    return NULL;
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
