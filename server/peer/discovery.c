#include "server/peer/discovery.h"

#include "base/duration.h"
#include "base/log_code.h"
#include "base/secret.h"
#include "base/text.h"
#include "cluster/url.h"
#include "member/datadir.h"
#include "net/address.h"
#include "net/backoff.h"
#include "net/dns.h"
#include "net/loop.h"
#include "server/peer/discovery_service.h"
#include "wal/wal.h"

#include <netdb.h>
#include <stdlib.h>
#include <time.h>

#define FIRST_PAUSE   SECOND
#define LONGEST_PAUSE (30 * SECOND)

/* ---- the content of the registry ---- */

static struct error *check_urls(const char *key, const char *urls)
{
    struct cluster_initial initial = {0};
    struct error *error = cluster_initial_parse(urls, &initial);
    cluster_initial_deinit(&initial);
    return error == NULL ? NULL : error_wrap(error, "discovery: %s is not a member: %s", key, urls);
}

static bool has_key(const struct discovery_registry *registry, const char *key)
{
    for (size_t i = 0; i < registry->count; i++)
        if (strcmp(registry->members[i].key, key) == 0) return true;
    return false;
}

struct error *discovery_registry_add(struct discovery_registry *registry, struct arena *memory,
                                     struct bytes key, struct bytes value, int64_t revision)
{
    const char *own_key = arena_string(memory, key);
    if (has_key(registry, own_key)) return NULL;
    if (registry->count == DISCOVERY_MEMBERS_MAX)
        return error_new(ERROR_LIMIT, "discovery: more than %d members have registered",
                         DISCOVERY_MEMBERS_MAX);
    const char *urls = arena_string(memory, value);
    TRY(check_urls(own_key, urls));
    registry->members[registry->count++] = (struct discovery_member){own_key, urls, revision};
    return NULL;
}

static int by_age(const void *left, const void *right)
{
    const struct discovery_member *a = left, *b = right;
    return a->revision < b->revision ? -1 : a->revision > b->revision;
}

static void sort(struct discovery_registry *registry)
{
    qsort(registry->members, registry->count, sizeof(registry->members[0]), by_age);
}

bool discovery_registry_is_full(struct discovery_registry *registry, size_t size, const char *own_key)
{
    sort(registry);
    for (size_t i = 0; i < registry->count; i++) {
        if (strcmp(registry->members[i].key, own_key) == 0) return false;
        if (i + 1 >= size) return true;
    }
    return false;
}

const char *discovery_registry_cluster(struct discovery_registry *registry, size_t size, struct arena *memory)
{
    struct buf text = {0};
    sort(registry);
    for (size_t i = 0; i < registry->count && i < size; i++)
        buf_printf(&text, "%s%s", i == 0 ? "" : ",", registry->members[i].urls);
    return arena_take_text(memory, &text);
}

/* ---- meeting the others at a discovery service ---- */

struct seeker {
    struct discovery_service *service;
    const struct logger *logger;
    const char *own_urls;
    struct arena *reading; /* holds the last reading of the registry */
    struct discovery_registry *registry;
    size_t size;
    struct rng rng;
};

struct error *discovery_duplicate_id(const struct discovery_service *service)
{
    return error_new(ERROR_EXISTS,
                     "discovery: found duplicate id: a member with these peer URLs has registered as %s, but "
                     "the data directory has no member. If the cluster has started, check --data-dir, or "
                     "replace this member with `member remove` and `member add`; if not, start all members "
                     "with a new discovery URL",
                     service->own_key);
}

static void sleep_for(int64_t duration)
{
    const struct timespec time = {.tv_sec = (time_t)(duration / SECOND), .tv_nsec = duration % SECOND};
    if (duration > 0) nanosleep(&time, NULL);
}

/* Repeats a step for as long as the service is unavailable. */
static struct error *retry_while_unavailable(struct seeker *seeker,
                                             struct error *(*step)(struct seeker *seeker))
{
    struct backoff backoff = {.first = FIRST_PAUSE, .longest = LONGEST_PAUSE};
    for (;;) {
        struct error *error = secret_mask_error(step(seeker));
        if (!error_is(error, ERROR_UNAVAILABLE)) return error;
        int64_t pause = backoff_next(&backoff, &seeker->rng);
        log_warn(seeker->logger, "error connecting to discovery service", LOG_STRING("error", error->text),
                 LOG_DURATION("backoff", pause));
        error_free(error);
        sleep_for(pause);
    }
}

static struct error *read_registry(struct seeker *seeker)
{
    struct discovery_service *service = seeker->service;
    const char *text = NULL;
    uint64_t size = 0;
    arena_reset(seeker->reading);
    seeker->registry->count = 0;
    TRY(service->read_size(service, seeker->reading, &text));
    if (text == NULL) return error_new(ERROR_NOT_FOUND, "discovery: size key not found");
    if (!text_parse_uint64(text, 10, &size, NULL) || size == 0 || size > DISCOVERY_MEMBERS_MAX)
        return error_new(ERROR_INVALID, "discovery: size key is bad");
    seeker->size = (size_t)size;
    TRY(service->read_members(service, seeker->reading, seeker->registry));
    if (discovery_registry_is_full(seeker->registry, seeker->size, service->own_key))
        return error_new(ERROR_INVALID,
                         "discovery: cluster is full: its %zu members have registered. Join it with `member "
                         "add`, or use a new token for a new cluster",
                         seeker->size);
    return NULL;
}

static struct error *enroll(struct seeker *seeker)
{
    log_info(seeker->logger, "registering member self to the discovery service",
             LOG_STRING("key", seeker->service->own_key), LOG_STRING("member", seeker->own_urls));
    return seeker->service->enroll(seeker->service, seeker->own_urls);
}

/* Waits until enough members have registered. The whole registry is read again after each change, so missed
 * and deleted entries need no special handling. */
static struct error *wait_for_others(struct seeker *seeker)
{
    TRY(retry_while_unavailable(seeker, read_registry));
    size_t logged_count = SIZE_MAX;
    while (seeker->registry->count < seeker->size) {
        if (seeker->registry->count != logged_count)
            log_info(seeker->logger, "waiting for peers from discovery service",
                     LOG_UINT("found", seeker->registry->count), LOG_UINT("size", seeker->size));
        logged_count = seeker->registry->count;
        int64_t began = clock_monotonic();
        seeker->service->wait(seeker->service);
        TRY(retry_while_unavailable(seeker, read_registry));
        /* If nothing has changed, pause, so that a service whose wait returns at once is not polled in a
         * tight loop. */
        if (seeker->registry->count == logged_count) sleep_for(began + FIRST_PAUSE - clock_monotonic());
    }
    return NULL;
}

/* Rejects a discovered cluster with duplicate names: two members with one name would count as one member with
 * the addresses of both. */
static struct error *check_names(const char *cluster, size_t size)
{
    struct cluster_initial initial = {0};
    struct error *error = cluster_initial_parse(cluster, &initial);
    if (error == NULL && initial.count != size)
        error = error_new(ERROR_INVALID,
                          "discovery: found duplicate name in %s: give each member its own --name, and start "
                          "them with a new token",
                          cluster);
    cluster_initial_deinit(&initial);
    return error;
}

static struct error *register_and_wait(struct seeker *seeker, struct arena *memory, const char **cluster)
{
    TRY(retry_while_unavailable(seeker, read_registry));
    if (seeker->service->enrolls_once && has_key(seeker->registry, seeker->service->own_key))
        return discovery_duplicate_id(seeker->service);
    TRY(retry_while_unavailable(seeker, enroll));
    TRY(wait_for_others(seeker));
    *cluster = discovery_registry_cluster(seeker->registry, seeker->size, memory);
    TRY(check_names(*cluster, seeker->size));
    log_info(seeker->logger, "found all members at the discovery service",
             LOG_STRING("initial-cluster", *cluster));
    return NULL;
}

/* Returns this member's entry in the form "name=url,name=url". */
static const char *own_urls(const struct options *options, const struct cluster_urls *urls,
                            struct arena *memory)
{
    struct buf text = {0};
    for (size_t i = 0; i < urls->count; i++)
        buf_printf(&text, "%s%s=%s", i == 0 ? "" : ",", options->name, urls->items[i]);
    return arena_take_text(memory, &text);
}

static struct error *ask_service(const struct options *options, cluster_sha1 *sha1,
                                 const struct logger *logger, struct arena *memory,
                                 struct discovery_found *found)
{
    bool is_v2 = *options->discovery_url != '\0';
    struct cluster_urls urls = {0};
    TRY(cluster_urls_parse(options->initial_advertise_peer_urls, &urls));
    found->token = is_v2 ? options->discovery_url : options->discovery_token;
    uint64_t id = cluster_member_id(sha1, &urls, found->token);
    struct seeker seeker = {
        .logger = logger,
        .own_urls = own_urls(options, &urls, memory),
        .registry = arena_alloc(memory, sizeof(*seeker.registry)),
    };
    cluster_urls_deinit(&urls);
    rng_init(&seeker.rng, id ^ (uint64_t)clock_wall());
    TRY((is_v2 ? discovery_v2_open : discovery_v3_open)(options, id, logger, memory, &seeker.service));
    seeker.reading = arena_new();
    struct error *error = register_and_wait(&seeker, memory, &found->initial_cluster);
    arena_free(seeker.reading);
    seeker.service->close(seeker.service);
    return error;
}

/* ---- DNS discovery ---- */

/* Resolves a host and port to an address such as "127.0.0.1:2380". Returns "" if the host does not exist. */
static const char *resolve(struct arena *memory, const char *host, const char *port)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *list = NULL;
    const char *text = "";
    if (getaddrinfo(host, port, &hints, &list) != 0) return text;
    struct sockaddr_storage address = {0};
    memcpy(&address, list->ai_addr, list->ai_addrlen);
    char *printed = address_text(&address, list->ai_addrlen);
    text = arena_strdup(memory, printed);
    free(printed);
    freeaddrinfo(list);
    return text;
}

struct dns_search {
    const struct options *options;
    struct arena *memory;
    struct cluster_urls own;
    struct buf cluster;
    unsigned others;
    bool found_self;
    const char *mismatch; /* why a record with our address was skipped; NULL: none was */
};

static bool is_own(struct dns_search *search, const char *scheme, const char *address, const char **mismatch)
{
    for (size_t i = 0; i < search->own.count; i++) {
        struct cluster_url url;
        struct error *error = cluster_url_parse(bytes_from_string(search->own.items[i]), &url);
        error_free(error); /* the URLs were validated before */
        if (error != NULL) continue;
        const char *own = resolve(search->memory, arena_string(search->memory, url.host),
                                  arena_string(search->memory, url.port));
        if (*own == '\0' || strcmp(own, address) != 0) continue;
        if (!bytes_equal(url.scheme, bytes_from_string(scheme))) *mismatch = search->own.items[i];
        return true;
    }
    return false;
}

static void add_srv_record(struct dns_search *search, const char *scheme, const struct dns_server *record,
                           const struct logger *logger)
{
    const char *port = arena_printf(search->memory, "%u", record->port), *mismatch = NULL;
    const char *host = arena_string(search->memory, bytes_of(record->target, strlen(record->target) - 1));
    const char *address = resolve(search->memory, host, port);
    if (*address == '\0') {
        log_warn(logger, "failed to resolve a member found in DNS", LOG_STRING("host", host),
                 LOG_CODE(NAME_UNKNOWN));
        return;
    }
    bool own = is_own(search, scheme, address, &mismatch);
    if (mismatch != NULL) {
        search->mismatch =
            arena_printf(search->memory,
                         "bootstrap at %s from DNS for %s has scheme mismatch with expected peer %s", address,
                         search->options->discovery_srv, mismatch);
        return;
    }
    buf_append_string(&search->cluster, search->cluster.size == 0 ? "" : ",");
    if (own)
        buf_append_string(&search->cluster, search->options->name);
    else
        buf_printf(&search->cluster, "%u", search->others++);
    buf_printf(&search->cluster, "=%s://%s:%s", scheme, host, port);
    search->found_self = search->found_self || own;
    log_info(logger, "got bootstrap from DNS for etcd-server", LOG_STRING("node", host),
             LOG_STRING("address", address));
}

static void add_srv_records(struct dns_search *search, const char *scheme, const struct dns_servers *records,
                            const struct logger *logger)
{
    for (size_t i = 0; i < records->count; i++) add_srv_record(search, scheme, &records->items[i], logger);
}

static struct error *add_srv_service(struct dns_search *search, const struct dns_service *records,
                                     const struct logger *logger)
{
    add_srv_records(search, "https", &records->secure, logger);
    add_srv_records(search, "http", &records->plain, logger);
    if (records->secure_error != NULL && records->plain_error != NULL)
        return error_new(ERROR_NOT_FOUND,
                         "error querying DNS SRV records for _etcd-server-ssl and _etcd-server: %s; %s",
                         records->secure_error->text, records->plain_error->text);
    if (search->found_self) return NULL;
    if (search->mismatch != NULL) return error_new(ERROR_INVALID, "%s", search->mismatch);
    return error_new(ERROR_INVALID, "cannot find local etcd member \"%s\" in SRV records",
                     search->options->name);
}

static struct error *ask_dns(const struct options *options, const struct logger *logger, struct arena *memory,
                             struct discovery_found *found)
{
    struct dns_search search = {.options = options, .memory = memory};
    struct dns_service records;
    TRY(cluster_urls_parse(options->initial_advertise_peer_urls, &search.own));
    dns_find_service(memory, "etcd-server", options->discovery_srv_name, options->discovery_srv, &records);
    struct error *error = add_srv_service(&search, &records, logger);
    dns_service_deinit(&records);
    found->initial_cluster = arena_string(memory, buf_bytes(&search.cluster));
    cluster_urls_deinit(&search.own);
    buf_deinit(&search.cluster);
    return error;
}

/* Sets *started to whether the member has started before, that is, whether its WAL exists. The WAL is the
 * last thing that a first start creates; without it the member begins anew, whatever else is in its
 * directory. */
static struct error *has_started(const struct options *options, bool *started)
{
    struct datadir directory;
    datadir_init(&directory, options->data_dir, options->wal_dir);
    struct error *error = wal_exists(fs_real(), directory.wal, started);
    datadir_deinit(&directory);
    return error;
}

struct error *discovery_find(const struct options *options, cluster_sha1 *sha1, const struct logger *logger,
                             struct arena *memory, struct discovery_found *found)
{
    *found = (struct discovery_found){options->initial_cluster, options->initial_cluster_token};
    bool has_url = *options->discovery_url != '\0', has_domain = *options->discovery_srv != '\0';
    bool joins = strcmp(options->initial_cluster_state, "existing") == 0, started = false;
    if (!has_url && !has_domain && (*options->discovery_endpoints == '\0' || joins)) return NULL;
    TRY(has_started(options, &started));
    if (started) return NULL;
    if (has_url && joins)
        return error_new(ERROR_INVALID, "discovery URL should not be set when joining existing initial "
                                        "cluster: use the --initial-cluster that `member add` prints");
    if (options->is_dry_run) { /* asking a service would register this member */
        found->initial_cluster = NULL;
        return NULL;
    }
    if (!has_domain) return secret_mask_error(ask_service(options, sha1, logger, memory, found));
    struct error *error = ask_dns(options, logger, memory, found);
    return error == NULL ? NULL : error_wrap(error, "error setting up initial cluster");
}
