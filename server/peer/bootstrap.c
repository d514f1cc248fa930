#include "server/peer/bootstrap.h"

#include "base/duration.h"
#include "base/log_code.h"
#include "base/text.h"
#include "cluster/json_reader.h"
#include "net/address.h"
#include "net/lookup.h"
#include "server/peer/peer_internal.h"

#include <assert.h>
#include <inttypes.h>
#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

#define NEW_TIMEOUT      SECOND        /* to wait for a response when creating a cluster */
#define RUNNING_TIMEOUT  (10 * SECOND) /* the same when joining one */
#define STRANGER_TIMEOUT (3 * SECOND)  /* the same after a restore */
#define ASK_AGAIN        (100 * MILLISECOND)
#define RESOLVE_TIMEOUT  (30 * SECOND)
/* Only a cluster with a quorum can tell whether a downgrade is in progress. A cluster that grows from one
 * member to two has no quorum until the second member runs, so a longer wait would leave it without a
 * leader. */
#define DOWNGRADE_TIMEOUT SECOND

/* ---- sending the same GET request to several URLs ---- */

struct answer {
    struct asking *asking;
    const char *url; /* borrowed */
    struct http1_client *client;
    struct http1_client_request *request; /* NULL: done */
    struct buf body;
    char cluster_id[PEER_ID_SIZE];
    int64_t origin;
    char *failure; /* NULL: answered with status 200 */
};

struct asking {
    struct loop *loop;
    const struct logger *logger;
    struct answer *answers; /* in the order of the URLs */
    size_t count;
};

static void on_response(struct http1_client_request *request, int status, const struct http_header *headers,
                        size_t count)
{
    struct answer *answer = http1_client_request_context(request);
    (void)status;
    answer->origin = peer_view_origin(headers, count);
    for (size_t i = 0; i < count; i++) {
        if (!bytes_equal(headers[i].name, BYTES_LITERAL("x-etcd-cluster-id"))) continue;
        if (headers[i].value.size >= sizeof(answer->cluster_id)) continue;
        bytes_copy(answer->cluster_id, headers[i].value);
    }
}

static void on_done(struct http1_client_request *request, const struct error *error)
{
    struct answer *answer = http1_client_request_context(request);
    int status = http1_client_request_status(request);
    answer->request = NULL;
    buf_append_bytes(&answer->body, http1_client_request_body(request));
    if (error != NULL)
        answer->failure = mem_strdup(error->text);
    else if (status != 200)
        answer->failure = mem_printf("answered with status %d", status);
}

static const struct http1_client_handler handler = {.on_response = on_response, .on_done = on_done};

static void ask(struct answer *answer, const struct bootstrap *bootstrap, const char *target,
                int64_t deadline)
{
    struct http1_client_options options = {
        .method = "GET",
        .target = target,
        .deadline = deadline,
        .gather_limit = PEER_MEMBERS_BODY_MAX,
        .handler = &handler,
        .context = answer,
    };
    answer->client = peer_client_for(answer->asking->loop, answer->url, bootstrap->security, 0);
    if (answer->client == NULL) {
        answer->failure = mem_strdup("the address cannot be used");
        return;
    }
    if (bootstrap->local_address != NULL) http1_client_connect_from(answer->client, bootstrap->local_address);
    answer->request = http1_client_request(answer->client, &options);
}

static bool is_over(const struct asking *asking)
{
    for (size_t i = 0; i < asking->count; i++)
        if (asking->answers[i].request != NULL) return false;
    return true;
}

static void asking_init(struct asking *asking, const struct bootstrap *bootstrap,
                        const struct cluster_urls *urls)
{
    *asking = (struct asking){.loop = loop_new(), .logger = bootstrap->logger, .count = urls->count};
    asking->answers = mem_zalloc(urls->count + 1, sizeof(asking->answers[0]));
    for (size_t i = 0; i < urls->count; i++)
        asking->answers[i] = (struct answer){.asking = asking, .url = urls->items[i]};
}

static void asking_deinit(struct asking *asking)
{
    for (size_t i = 0; i < asking->count; i++) {
        http1_client_free(asking->answers[i].client);
        buf_deinit(&asking->answers[i].body);
        free(asking->answers[i].failure);
    }
    loop_free(asking->loop);
    free(asking->answers);
}

/* Sends the request to all URLs. Returns the first response that `is_enough` accepts, or NULL after
 * `timeout`. */
static const struct answer *ask_all(struct asking *asking, const struct bootstrap *bootstrap,
                                    const char *target, int64_t timeout,
                                    bool (*is_enough)(void *context, const struct answer *answer),
                                    void *context)
{
    int64_t deadline = clock_monotonic() + timeout;
    size_t looked_at = 0;
    bool *seen = mem_zalloc(asking->count + 1, sizeof(*seen));
    const struct answer *enough = NULL;
    for (size_t i = 0; i < asking->count; i++) ask(&asking->answers[i], bootstrap, target, deadline);
    while (enough == NULL && looked_at < asking->count) {
        if (!is_over(asking)) loop_run_once(asking->loop, SECOND / 10);
        for (size_t i = 0; i < asking->count && enough == NULL; i++) {
            const struct answer *answer = &asking->answers[i];
            if (seen[i] || answer->request != NULL) continue;
            seen[i] = true;
            looked_at++;
            if (is_enough(context, answer)) enough = answer;
        }
    }
    free(seen);
    return enough;
}

/* Like ask_all, but returns only the URL that has answered, or NULL. */
static const char *find_answering(const struct bootstrap *bootstrap, const struct cluster_urls *urls,
                                  const char *target, int64_t timeout,
                                  bool (*is_enough)(void *context, const struct answer *answer),
                                  void *context)
{
    struct asking asking;
    asking_init(&asking, bootstrap, urls);
    const struct answer *answer = ask_all(&asking, bootstrap, target, timeout, is_enough, context);
    const char *url = answer == NULL ? NULL : answer->url;
    asking_deinit(&asking);
    return url;
}

/* ---- /members ---- */

struct members {
    struct bootstrap *bootstrap;
    struct cluster_member *items; /* the last valid answer */
    size_t count;
    uint64_t cluster_id;
    int64_t origin;
    bool tells_failures;
    /* Whether this answer makes the others unnecessary. */
    bool (*is_final)(struct members *members);
    const struct cluster_initial *initial;
    const char *name;
    uint64_t id;        /* of this member; when it joins, as far as known */
    uint64_t published; /* the id under which an answer has listed it as published; 0: none has */
};

static void members_free(struct cluster_member *members, size_t count)
{
    for (size_t i = 0; i < count; i++) cluster_member_deinit(&members[i]);
    free(members);
}

static bool take_member_list(void *context, const struct answer *answer)
{
    struct members *members = context;
    struct cluster_member *items = NULL;
    size_t count = 0;
    uint64_t cluster_id = 0;
    struct error *error = NULL;
    const char *failure = answer->failure;
    if (failure == NULL) error = cluster_members_parse(buf_bytes(&answer->body), &items, &count);
    if (error != NULL) failure = error->text;
    if (failure == NULL && !text_parse_hex(bytes_from_string(answer->cluster_id), &cluster_id))
        failure = "the response has no cluster ID";
    if (failure == NULL && count == 0) failure = "it does not know any members yet";
    if (failure != NULL) {
        if (members->tells_failures)
            log_warn(members->bootstrap->logger, "failed to get cluster response",
                     LOG_STRING("address", answer->url), LOG_STRING("error", failure), LOG_CODE(PEER_FAILS));
        members_free(items, count);
        error_free(error);
        return false;
    }
    members_free(members->items, members->count);
    members->items = items;
    members->count = count;
    members->cluster_id = cluster_id;
    members->origin = answer->origin;
    return members->is_final(members);
}

static bool lists_as_published(const struct members *members, uint64_t id)
{
    for (size_t i = 0; i < members->count; i++)
        if (members->items[i].id == id) return cluster_member_is_published(&members->items[i]);
    return false;
}

/* Collects the peer URLs of all configured members except `name`, sorted. */
static void list_others(struct cluster_urls *urls, const struct cluster_initial *initial, const char *name)
{
    for (size_t i = 0; i < initial->count; i++) {
        const struct cluster_initial_member *member = &initial->items[i];
        if (strcmp(member->name, name) == 0) continue;
        for (size_t k = 0; k < member->peer_urls.count; k++)
            cluster_urls_append(urls, bytes_from_string(member->peer_urls.items[k]));
    }
    cluster_urls_sort(urls);
}

static void ask_for_members(struct members *members, int64_t timeout)
{
    struct cluster_urls urls = {0};
    struct asking asking;
    list_others(&urls, members->initial, members->name);
    asking_init(&asking, members->bootstrap, &urls);
    (void)ask_all(&asking, members->bootstrap, "/members", timeout, take_member_list, members);
    asking_deinit(&asking);
    cluster_urls_deinit(&urls);
}

/* One member that knows is enough; the others may be behind. */
static bool knows_founder(struct members *members)
{
    if (lists_as_published(members, members->id)) members->published = members->id;
    return members->published != 0;
}

struct error *bootstrap_check_new(void *context, const struct cluster_initial *initial, const char *name,
                                  uint64_t id)
{
    struct members members = {
        .bootstrap = context, .is_final = knows_founder, .initial = initial, .name = name, .id = id};
    ask_for_members(&members, NEW_TIMEOUT);
    members_free(members.items, members.count);
    return members.published == 0 ? NULL : cluster_refuse_published(id);
}

/* ---- versions ---- */

struct versions {
    const struct bootstrap *bootstrap;
    const struct cluster_member *member;
    struct version cluster;
    bool is_decided;
};

static bool is_version(void *context, const struct answer *answer)
{
    struct versions *versions = context;
    struct buf server = {0}, cluster = {0};
    const char *failure = answer->failure;
    if (failure == NULL && !peer_parse_versions(buf_bytes(&answer->body), &server, &cluster))
        failure = "malformed response";
    if (failure != NULL) {
        log_warn(versions->bootstrap->logger, "failed to get version of remote member",
                 LOG_HEX("remote-member-id", versions->member->id), LOG_STRING("address", answer->url),
                 LOG_STRING("error", failure));
    } else {
        versions->is_decided = version_parse(buf_bytes(&cluster), &versions->cluster);
        if (!versions->is_decided)
            log_warn(versions->bootstrap->logger, "failed to parse cluster version of remote member",
                     LOG_HEX("remote-member-id", versions->member->id),
                     LOG_STRING("remote-member-cluster-version", buf_string(&cluster)));
    }
    buf_deinit(&server);
    buf_deinit(&cluster);
    return failure == NULL;
}

static bool is_downgrade(void *context, const struct answer *answer)
{
    bool *enabled = context;
    *enabled = bytes_equal(buf_bytes(&answer->body), BYTES_LITERAL("true"));
    return answer->failure == NULL &&
           (*enabled || bytes_equal(buf_bytes(&answer->body), BYTES_LITERAL("false")));
}

static void append_urls(struct cluster_urls *urls, const struct cluster_member *member)
{
    for (size_t i = 0; i < member->peer_urls.count; i++)
        cluster_urls_append(urls, bytes_from_string(member->peer_urls.items[i]));
}

/* Returns the URL that has answered, or NULL. A member does so only after a linearizable read. */
static const char *ask_for_downgrade(const struct bootstrap *bootstrap, const struct cluster_urls *urls,
                                     int64_t timeout, bool *enabled)
{
    return find_answering(bootstrap, urls, "/downgrade/enabled", timeout, is_downgrade, enabled);
}

static bool is_downgrading(const struct bootstrap *bootstrap, uint64_t own)
{
    struct cluster_urls urls = {0};
    bool enabled = false;
    for (size_t i = 0; i < bootstrap->remote_count; i++)
        if (bootstrap->remotes[i].id != own) append_urls(&urls, &bootstrap->remotes[i]);
    bool known = ask_for_downgrade(bootstrap, &urls, DOWNGRADE_TIMEOUT, &enabled) != NULL;
    cluster_urls_deinit(&urls);
    return known && enabled;
}

/* The range of cluster versions that this release may join. */
struct allowed {
    struct version lowest, highest;
    bool is_downgrade;
};

static struct allowed allowed_versions(const struct bootstrap *bootstrap, uint64_t own)
{
    struct version version, latest;
    bool valid = version_parse(bytes_from_string(bootstrap->version), &version) &&
                 version_parse(bytes_from_string(bootstrap->latest_version), &latest);
    assert(valid);
    if (!is_downgrading(bootstrap, own)) return (struct allowed){version_of(3, 0), latest, false};
    struct version next = version_of(version.major, version.minor + 1);
    return (struct allowed){next, next, true};
}

/* Returns false if this release does not support the cluster version that the member reports. Sets *decided
 * if it reports one. */
static bool fits(struct bootstrap *bootstrap, const struct cluster_member *member, struct allowed allowed,
                 bool *decided)
{
    struct versions versions = {.bootstrap = bootstrap, .member = member};
    struct asking asking;
    asking_init(&asking, bootstrap, &member->peer_urls);
    (void)ask_all(&asking, bootstrap, "/version", bootstrap->request_timeout, is_version, &versions);
    asking_deinit(&asking);
    if (!versions.is_decided) return true;
    /* After a downgrade, the cluster has the version of this release. */
    if (!allowed.is_downgrade) bootstrap->cluster_version = versions.cluster;
    bool is_low = version_compare_minor(versions.cluster, allowed.lowest) < 0;
    bool is_high = version_compare_minor(versions.cluster, allowed.highest) > 0;
    struct buf text = {0}, limit = {0};
    version_format(&text, versions.cluster);
    version_format(&limit, is_low ? allowed.lowest : allowed.highest);
    if (is_low || is_high)
        log_warn(bootstrap->logger,
                 is_low ? "cluster version of remote member is not compatible; too low"
                        : "cluster version of remote member is not compatible; too high",
                 LOG_HEX("remote-member-id", member->id),
                 LOG_STRING("remote-member-cluster-version", buf_string(&text)),
                 LOG_STRING(is_low ? "minimum-cluster-version-supported"
                                   : "maximum-cluster-version-supported",
                            buf_string(&limit)));
    buf_deinit(&text);
    buf_deinit(&limit);
    *decided = true;
    return !is_low && !is_high;
}

static struct error *check_versions(struct bootstrap *bootstrap, uint64_t own)
{
    struct allowed allowed = allowed_versions(bootstrap, own);
    bool fit = true, decided = false;
    for (size_t i = 0; i < bootstrap->remote_count && fit; i++)
        if (bootstrap->remotes[i].id != own) fit = fits(bootstrap, &bootstrap->remotes[i], allowed, &decided);
    return fit && decided ? NULL : error_new(ERROR_INVALID, "incompatible with current running cluster");
}

static struct error *check_learners(const struct bootstrap *bootstrap)
{
    size_t learners = 0;
    for (size_t i = 0; i < bootstrap->remote_count; i++) learners += bootstrap->remotes[i].is_learner;
    return learners <= bootstrap->max_learners
               ? NULL
               : error_new(ERROR_INVALID, "membership: too many learner members in cluster");
}

/* ---- joining ---- */

static struct error *not_matching(const struct cluster_initial *initial, struct error *error)
{
    struct buf configured = {0};
    cluster_initial_write(&configured, initial);
    error = error_wrap(error, "error validating peerURLs of --initial-cluster=%s", buf_string(&configured));
    buf_deinit(&configured);
    return error;
}

static struct error *match(const struct members *members, uint64_t *ids, uint64_t *own)
{
    const struct cluster_initial *initial = members->initial;
    struct error *error =
        cluster_match(initial, members->items, members->count, bootstrap_same_urls, members->bootstrap, ids);
    if (error != NULL) return not_matching(initial, error);
    *own = ids[cluster_initial_find(initial, members->name) - initial->items];
    return NULL;
}

/* A member that is behind may not know the new one yet, or may still list the one that it replaces. */
static bool expects_newcomer(struct members *members)
{
    uint64_t ids[CLUSTER_MEMBERS_MAX];
    struct error *error = match(members, ids, &members->id);
    if (error == NULL && lists_as_published(members, members->id)) members->published = members->id;
    bool is_expected = error == NULL && members->id != members->published;
    error_free(error);
    return is_expected;
}

struct error *bootstrap_find_running(void *context, const struct cluster_initial *initial, const char *name,
                                     struct member_running *running)
{
    struct bootstrap *bootstrap = context;
    struct members members = {.bootstrap = bootstrap,
                              .tells_failures = true,
                              .is_final = expects_newcomer,
                              .initial = initial,
                              .name = name};
    ask_for_members(&members, RUNNING_TIMEOUT);
    if (members.count == 0)
        return error_new(ERROR_UNAVAILABLE, "cannot fetch cluster info from peer urls: could not retrieve "
                                            "cluster information from the given URLs");
    bootstrap_deinit(bootstrap);
    bootstrap->remotes = members.items;
    bootstrap->remote_count = members.count;
    bootstrap->cluster_id = running->cluster_id = members.cluster_id;
    running->origin = members.origin;
    TRY(match(&members, running->ids, &members.id));
    running->has_started = members.id == members.published;
    TRY(check_versions(bootstrap, members.id));
    return check_learners(bootstrap);
}

void bootstrap_deinit(struct bootstrap *bootstrap)
{
    members_free(bootstrap->remotes, bootstrap->remote_count);
    bootstrap->remotes = NULL;
    bootstrap->remote_count = 0;
}

/* ---- forcing ---- */

static bool lists_member(struct members *members)
{
    for (size_t i = 0; i < members->count; i++)
        if (members->items[i].id == members->id) return true;
    return false;
}

/* The address may belong to another cluster by now, or to one that has removed this member. A `cluster_id` of 0
 * matches any. The caller frees members->items. */
static bool counts_on(struct members *members, const char *url, uint64_t cluster_id)
{
    struct bootstrap *bootstrap = members->bootstrap;
    struct cluster_urls urls = {0};
    struct asking asking;
    members->is_final = lists_member;
    cluster_urls_append(&urls, bytes_from_string(url));
    asking_init(&asking, bootstrap, &urls);
    bool is_listed = ask_all(&asking, bootstrap, "/members", bootstrap->request_timeout, take_member_list,
                             members) != NULL;
    asking_deinit(&asking);
    cluster_urls_deinit(&urls);
    return is_listed && (cluster_id == 0 || members->cluster_id == cluster_id);
}

/* If this member was the leader, the others need an election before they can answer. */
struct error *bootstrap_check_force(void *context, const struct cluster *cluster, uint64_t cluster_id,
                                    uint64_t id)
{
    struct bootstrap *bootstrap = context;
    struct cluster_urls urls = {0};
    struct error *error = NULL;
    bool enabled = false;
    for (size_t i = 0; i < cluster_member_count(cluster); i++)
        if (cluster_member_at(cluster, i)->id != id) append_urls(&urls, cluster_member_at(cluster, i));
    const char *alive = ask_for_downgrade(bootstrap, &urls, bootstrap->request_timeout, &enabled);
    /* A change of the leader ends the reads that wait. */
    if (alive == NULL) alive = ask_for_downgrade(bootstrap, &urls, DOWNGRADE_TIMEOUT, &enabled);
    struct members members = {.bootstrap = bootstrap, .id = id};
    if (alive != NULL && counts_on(&members, alive, cluster_id))
        error = error_new(
            ERROR_INVALID,
            "--force-new-cluster: this member's cluster has a quorum without it (asked at %s), and may have "
            "newer data. Start without this flag; or, to abandon that cluster, stop its members first",
            alive);
    members_free(members.items, members.count);
    cluster_urls_deinit(&urls);
    return error;
}

/* ---- after a restore ---- */

static bool is_from_cluster(void *context, const struct answer *answer)
{
    (void)context;
    return answer->failure == NULL && answer->cluster_id[0] != '\0';
}

const char *bootstrap_find_cluster(const struct bootstrap *bootstrap, const struct cluster_urls *urls)
{
    return find_answering(bootstrap, urls, "/members", STRANGER_TIMEOUT, is_from_cluster, NULL);
}

/* ---- starting over ---- */

struct working {
    struct members members;
    uint64_t cluster_id;
    const char *stranger; /* the URL of a cluster that works, but does not count on this member */
};

static bool is_working(void *context, const struct answer *answer)
{
    struct working *working = context;
    if (!is_downgrade(&(bool){false}, answer)) return false;
    if (counts_on(&working->members, answer->url, working->cluster_id)) return true;
    working->stranger = answer->url;
    return false;
}

struct error *bootstrap_find_working(void *context, const struct cluster_urls *urls, uint64_t id,
                                     uint64_t *cluster_id, int64_t *origin)
{
    struct bootstrap *bootstrap = context;
    struct working working = {.members = {.bootstrap = bootstrap, .id = id}, .cluster_id = *cluster_id};
    bool works = false;
    for (int64_t end = clock_monotonic() + bootstrap->request_timeout; !works && clock_monotonic() < end;) {
        struct asking asking;
        asking_init(&asking, bootstrap, urls);
        works = ask_all(&asking, bootstrap, "/downgrade/enabled", bootstrap->request_timeout / 4, is_working,
                        &working) != NULL;
        asking_deinit(&asking);
        if (!works) nanosleep(&(const struct timespec){.tv_nsec = ASK_AGAIN}, NULL);
    }
    if (!works) {
        members_free(working.members.items, working.members.count);
        if (working.stranger == NULL)
            return error_new(ERROR_UNAVAILABLE, "none of them has confirmed a quorum without it");
        return error_new(ERROR_INVALID, "the cluster at %s is another one, or does not list it",
                         working.stranger);
    }

    bootstrap_deinit(bootstrap);
    bootstrap->remotes = working.members.items;
    bootstrap->remote_count = working.members.count;
    bootstrap->cluster_id = *cluster_id = working.members.cluster_id;
    *origin = working.members.origin;
    return check_versions(bootstrap, id);
}

/* ---- resolving host names ---- */

/* Returns the first address of a host, preferring IPv4, or NULL if it has none. */
static char *look_up(const char *host, const char *port)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_family = AF_INET}, *found = NULL;
    struct sockaddr_storage address = {0};
    if (lookup_host(host, port, &hints, &found) != 0) {
        hints.ai_family = AF_UNSPEC;
        if (lookup_host(host, port, &hints, &found) != 0) return NULL;
    }
    socklen_t size = found->ai_addrlen;
    memcpy(&address, found->ai_addr, size);
    freeaddrinfo(found);
    return address_text(&address, size);
}

/* Replaces the host name in a URL with its address, retrying until `deadline`. Returns other URLs
 * unchanged. */
static char *resolve(const struct bootstrap *bootstrap, const char *url, int64_t deadline)
{
    struct cluster_url parts;
    struct error *error = cluster_url_parse(bytes_from_string(url), &parts);
    bool is_plain = error != NULL || parts.port.size == 0 ||
                    bytes_equal(parts.host, BYTES_LITERAL("localhost")) ||
                    bytes_starts_with(parts.scheme, BYTES_LITERAL("unix"));
    error_free(error);
    if (is_plain) return mem_strdup(url);
    char *host = mem_printf("%.*s", (int)parts.host.size, parts.host.data);
    char *port = mem_printf("%.*s", (int)parts.port.size, parts.port.data);
    char *address, *resolved = NULL;
    while ((address = look_up(host, port)) == NULL && clock_monotonic() < deadline) {
        log_warn(bootstrap->logger, "failed to resolve URL Host", LOG_STRING("url", url),
                 LOG_STRING("host", host), LOG_DURATION("retry-interval", SECOND), LOG_CODE(NAME_UNKNOWN));
        sleep(1);
    }
    if (address != NULL)
        resolved = mem_printf("%.*s://%s", (int)parts.scheme.size, parts.scheme.data, address);
    free(address);
    free(host);
    free(port);
    return resolved;
}

static bool resolve_all(const struct bootstrap *bootstrap, const struct cluster_urls *urls, int64_t deadline,
                        struct cluster_urls *resolved)
{
    for (size_t i = 0; i < urls->count; i++) {
        char *url = resolve(bootstrap, urls->items[i], deadline);
        if (url == NULL) return false;
        cluster_urls_append(resolved, bytes_from_string(url));
        free(url);
    }
    cluster_urls_sort(resolved);
    return true;
}

bool bootstrap_same_urls(void *context, const struct cluster_urls *a, const struct cluster_urls *b)
{
    struct cluster_urls first = {0}, second = {0};
    int64_t deadline = clock_monotonic() + RESOLVE_TIMEOUT;
    bool same = resolve_all(context, a, deadline, &first) && resolve_all(context, b, deadline, &second) &&
                cluster_urls_equal(&first, &second);
    cluster_urls_deinit(&first);
    cluster_urls_deinit(&second);
    return same;
}
