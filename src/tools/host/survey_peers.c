/* Asks the peers that this host knows of, but that the member list lacks, for their own member list. If the local
 * member is silent, the answer shows where the cluster can be reached. Otherwise it shows whether the local member
 * has split from its cluster. */
#include "tools/host/survey_internal.h"

#include "base/arena_text.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "client/client.h"
#include "client/endpoint.h"
#include "http/http1.h"
#include "net/loop.h"
#include "tls/tls.h"

#include <jansson.h>
#include <stdlib.h>
#include <unistd.h>

enum { PEERS_MAX = 12, LIST_BYTES_MAX = 256 * 1024 };

/* One request for a peer's member list, and its answer. */
struct query {
    const struct survey *survey;
    const char *url;
    bool is_over;
    bool is_verified;                    /* TLS has verified the peer against the member's CA */
    uint64_t cluster_id;                 /* from the peer's answer; 0 if there was no answer */
    struct words peer_urls, client_urls; /* one entry per member in each; "" for a missing URL */
};

static bool has_url(const struct words *urls, const char *url)
{
    for (size_t i = 0; i < urls->count && url[0] != 0; i++)
        if (model_same_endpoint(word_string(urls, i), url)) return true;
    return false;
}

/* ---- Finding the peers ---- */

/* Whether an untrusted local user may be behind the URL. Anybody can take the port of a stopped member, and name
 * endpoints that would then receive the password. */
static bool is_untrusted(const struct survey *survey, const char *url)
{
    const struct peer_users trusted = host_trusted_users(survey->host);
    uid_t owner;
    return host_has_url(url) && !(host_find_owner(url, &owner) && peer_users_has(&trusted, owner));
}

static void add_url_if_unknown(const struct survey *survey, struct words *urls, const char *url)
{
    if (!string_starts_with(url, "http") || urls->count == PEERS_MAX || has_url(urls, url) ||
        has_url(&survey->own_urls, url))
        return;
    for (const struct postmortem_subject *row = survey->rows; row < survey->rows + survey->row_count; row++)
        if (model_same_endpoint(row->peer_url, url) || model_same_endpoint(row->endpoint, url)) return;
    words_add(urls, survey->arena, bytes_from_string(url));
}

static void add_peers_from_log(const struct survey *survey, const struct member_log *log, struct words *urls)
{
    for (size_t i = log->count; i-- > 0;) {
        const struct member_log_line *line = &log->lines[i];
        if (line->author != MEMBER_LOG_LOGGED || sign_of(AT_LINE, line->message) != SIGN_RUN_ADDS_PEER)
            continue;
        const char *url = strstr(TEXT("%s %s", line->message, line->details), "http");
        if (url == NULL) continue;
        size_t size = strcspn(url, "\", ");
        add_url_if_unknown(survey, urls, TEXT("%.*s", (int)size - (url[size - 1] == ']'), url));
    }
}

/* Searches the start of each container's log for peers. A run logs them early, unless it crashes first. */
static void add_from_old_containers(const struct survey *survey, struct words *urls)
{
    enum { FILES_MAX = 64, HEAD_BYTES = 128 * 1024 };
    if (survey->member->log_pattern[0] == 0) return;

    const struct words paths = host_glob(survey->host, survey->arena, survey->member->log_pattern);
    char *head = arena_alloc(survey->arena, HEAD_BYTES);
    for (size_t i = 0; i < paths.count && i < FILES_MAX; i++) {
        int file = host_open(word_string(&paths, i));
        if (file < 0) continue;
        ssize_t size = read(file, head, HEAD_BYTES);
        close(file);

        struct member_log log = {0};
        if (size > 0) member_log_parse(&log, bytes_of(head, (size_t)size));
        add_peers_from_log(survey, &log, urls);
        member_log_deinit(&log);
    }
}

/* Collects the peer URLs that the model lacks. The flags of a cluster's first member name only itself, so its data
 * and logs are searched, too. */
static struct words unknown_peers(const struct survey *survey, const struct words *stored)
{
    struct words urls = {0}, items = host_setting_list(survey->member, HOST_INITIAL_CLUSTER, survey->arena);
    for (size_t i = 0; i < items.count; i++) {
        const char *equals = strchr(word_string(&items, i), '=');
        if (equals != NULL) add_url_if_unknown(survey, &urls, equals + 1);
    }

    for (size_t i = 0; i < stored->count; i++) add_url_if_unknown(survey, &urls, word_string(stored, i));
    add_peers_from_log(survey, &survey->log, &urls);
    if (urls.count == 0 && (survey->subject->is_silent || survey_is_alone(survey)))
        add_from_old_containers(survey, &urls);
    return urls;
}

/* ---- Requesting the peers' member lists ---- */

/* Whether no member list is known, so that the cluster can only be found through the peers. */
static bool lacks_member_list(const struct survey *survey)
{
    return survey->subject->peer_url[0] == 0;
}

static int64_t timeout_of(const struct survey *survey)
{
    if (lacks_member_list(survey)) return survey->options->timeout_if_silent;
    return survey_is_alone(survey) ? survey->options->timeout_if_alone : survey->options->timeout_in_cluster;
}

static void add_member(struct query *query, const char *peer_url, const char *client_url)
{
    if (query->peer_urls.count == MODEL_MEMBERS_MAX) return;
    words_add(&query->peer_urls, query->survey->arena, bytes_from_string(peer_url == NULL ? "" : peer_url));
    words_add(&query->client_urls, query->survey->arena,
              bytes_from_string(client_url == NULL ? "" : client_url));
}

/* Prefers any client URL to a loopback address, which would not lead to a member on another host. */
static const char *better_url(const struct query *query, const char *best, const char *next)
{
    return best == NULL || host_is_loopback(host_url_parse(query->survey->arena, best).name) ? next : best;
}

static void on_headers(struct http1_client_request *request, int status, const struct http_header *headers,
                       size_t count)
{
    struct query *query = http1_client_request_context(request);
    for (size_t i = 0; i < count && status == 200; i++)
        if (bytes_equal(headers[i].name, BYTES_LITERAL("x-etcd-cluster-id")))
            query->cluster_id = strtoull(arena_string(query->survey->arena, headers[i].value), NULL, 16);
}

static void on_members_body(struct http1_client_request *request, const struct error *error)
{
    struct query *query = http1_client_request_context(request);
    struct bytes body = http1_client_request_body(request);
    query->is_over = true;
    if (error != NULL) return;

    /* Parse integers as reals, because member ids overflow jansson's integers. */
    json_t *list = json_loadb((const char *)body.data, body.size, JSON_DECODE_INT_AS_REAL, NULL);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *member = json_array_get(list, i), *urls = json_object_get(member, "clientURLs");
        const char *best = NULL;
        for (size_t k = 0; k < json_array_size(urls); k++)
            best = better_url(query, best, json_string_value(json_array_get(urls, k)));
        add_member(query, json_string_value(json_array_get(json_object_get(member, "peerURLs"), 0)), best);
    }
    json_decref(list);
}

static void on_list(void *context, struct client_reply *reply)
{
    struct query *query = context;
    const Etcdserverpb__MemberListResponse *list = (const void *)reply->response;
    query->is_over = true;
    if (reply->error != NULL || list->header == NULL) return;

    query->cluster_id = list->header->cluster_id;
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        const char *best = NULL;
        for (size_t k = 0; k < member->n_clienturls; k++)
            best = better_url(query, best, member->clienturls[k]);
        add_member(query, member->n_peerurls > 0 ? member->peerurls[0] : NULL, best);
    }
}

static bool lists_this_member(const struct query *query)
{
    for (size_t i = 0; i < query->survey->own_urls.count; i++)
        if (has_url(&query->peer_urls, word_string(&query->survey->own_urls, i))) return true;
    return false;
}

/* Whether a peer's answer is about this member's cluster, and tells something that is not known yet. An
 * address from an old configuration may belong to an unrelated cluster by now, unless the API server uses it.
 * Equal cluster ids do not rule out a split, since a first member that restarts without data computes its old
 * cluster id again. */
static bool is_useful(const struct query *query)
{
    const struct survey *survey = query->survey;
    if (query->cluster_id == 0 ||
        !(lists_this_member(query) || has_url(&survey->api_server.endpoints, query->url)))
        return false;
    return lacks_member_list(survey) || query->cluster_id != survey->subject->cluster_id ||
           (survey_is_alone(survey) && query->peer_urls.count > 1);
}

/* Waits for the first useful answer. Returns NULL if all requests end without one. */
static const struct query *await_answer(struct loop *loop, const struct query *queries, size_t count)
{
    for (;; loop_run_once(loop, SECOND)) {
        size_t over = 0;
        for (size_t i = 0; i < count; i++) {
            if (queries[i].is_over && is_useful(&queries[i])) return &queries[i];
            over += queries[i].is_over;
        }
        if (over == count) return NULL;
    }
}

static struct query *new_queries(const struct survey *survey, const struct words *urls)
{
    struct query *queries = arena_zalloc(survey->arena, PEERS_MAX * sizeof(*queries));
    for (size_t i = 0; i < urls->count; i++)
        queries[i] = (struct query){.survey = survey,
                                    .url = word_string(urls, i),
                                    .is_over = is_untrusted(survey, word_string(urls, i))};
    return queries;
}

/* Requests /members at the peer ports, like a joining member, using only files that the member may read. */
static const struct query *ask_peer_ports(const struct survey *survey, struct loop *loop,
                                          const struct words *urls)
{
    static const struct http1_client_handler handler = {.on_response = on_headers,
                                                        .on_done = on_members_body};
    enum { CERT, KEY, CA, FILES };
    bool has_peer_client_cert = survey->member->settings[HOST_PEER_CLIENT_CERT][0] != 0;
    const enum host_setting settings[FILES] = {has_peer_client_cert ? HOST_PEER_CLIENT_CERT : HOST_PEER_CERT,
                                               has_peer_client_cert ? HOST_PEER_CLIENT_KEY : HOST_PEER_KEY,
                                               HOST_PEER_CA};
    int files[FILES];
    const char *paths[FILES];
    struct tls *tls = NULL;
    for (size_t i = 0; i < FILES; i++) {
        files[i] = host_member_open(survey->member, survey->member->settings[settings[i]]);
        paths[i] = files[i] < 0 ? NULL : TEXT("/proc/self/fd/%d", files[i]);
    }
    if (paths[CERT] != NULL && paths[KEY] != NULL)
        error_free(client_tls_new(&(struct client_tls_options){.certificate_file = paths[CERT],
                                                               .key_file = paths[KEY],
                                                               .ca_file = paths[CA]},
                                  &log_discard, &tls));

    struct query *queries = new_queries(survey, urls);
    struct http1_client *connections[PEERS_MAX] = {NULL};
    for (size_t i = 0; i < urls->count; i++) {
        struct endpoint endpoint;
        bool is_secure = host_url_parse(survey->arena, queries[i].url).is_secure;
        queries[i].is_over =
            queries[i].is_over || (is_secure && tls == NULL) || !endpoint_parse(queries[i].url, &endpoint);
        if (queries[i].is_over) continue;

        queries[i].is_verified = is_secure && paths[CA] != NULL;
        connections[i] = http1_client_new(
            loop, &(struct http1_client_config){.address = endpoint.address,
                                                .security = is_secure ? tls_http1_security(tls) : NULL});
        const struct http1_client_options request = {.method = "GET",
                                                     .target = "/members",
                                                     .deadline = clock_monotonic() + timeout_of(survey),
                                                     .gather_limit = LIST_BYTES_MAX,
                                                     .handler = &handler,
                                                     .context = &queries[i]};
        http1_client_request(connections[i], &request);
        endpoint_deinit(&endpoint);
    }
    const struct query *answer = await_answer(loop, queries, urls->count);

    for (size_t i = 0; i < urls->count; i++) http1_client_free(connections[i]);
    tls_free(tls);
    for (size_t i = 0; i < FILES; i++)
        if (files[i] >= 0) close(files[i]);
    return answer;
}

static const struct query *ask_client_ports(const struct survey *survey, struct loop *loop,
                                            const struct words *urls)
{
    struct query *queries = new_queries(survey, urls);
    struct host_access found = {.ca = "", .cert = "", .key = ""};
    struct client *clients[PEERS_MAX] = {NULL};
    (void)host_find_credentials(survey->host, survey->member, survey->arena, &found);

    for (size_t i = 0; i < urls->count; i++) {
        const Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
        const struct client_options options = {.endpoints = &queries[i].url,
                                               .endpoint_count = 1,
                                               .tls = {.ca_file = found.ca[0] != 0 ? found.ca : NULL,
                                                       .certificate_file =
                                                           found.cert[0] != 0 ? found.cert : NULL,
                                                       .key_file = found.key[0] != 0 ? found.key : NULL}};
        if (!queries[i].is_over) error_free(client_new(loop, &options, &clients[i]));
        queries[i].is_over = clients[i] == NULL;
        queries[i].is_verified = string_starts_with(queries[i].url, "https://") && found.ca[0] != 0;
        if (clients[i] != NULL)
            client_call(clients[i], CLIENT_MEMBER_LIST, &request.base,
                        &(struct client_call_options){.deadline = client_now() + timeout_of(survey)}, on_list,
                        &queries[i]);
    }
    const struct query *answer = await_answer(loop, queries, urls->count);

    for (size_t i = 0; i < urls->count; i++) client_free(clients[i]);
    return answer;
}

/* ---- Reporting the peers ---- */

/* Whether the user's login may be sent to this URL. Without TLS, whoever has taken over a former peer's address
 * could choose where the password goes. */
static bool may_send_login(const struct query *answer, const char *url)
{
    enum model_login login = answer->survey->options->login;
    return login == MODEL_LOGIN_NONE ||
           (login == MODEL_LOGIN_VERIFIED && answer->is_verified && string_starts_with(url, "https://"));
}

/* Reports the other members' endpoints. They must have the scheme of this member's endpoint, since a client cannot
 * mix TLS and plain text. */
static void report_endpoints(const struct survey *survey, const struct query *answer)
{
    const struct host_url given = host_url_parse(survey->arena, survey->subject->endpoint);
    const char *unasked = NULL;
    for (size_t i = 0; i < answer->client_urls.count; i++) {
        const char *url = word_string(&answer->client_urls, i);
        bool is_alike =
            given.scheme[0] == 0 || host_url_parse(survey->arena, url).is_secure == given.is_secure;
        if (!string_starts_with(url, "http") || !is_alike ||
            has_url(&survey->own_urls, word_string(&answer->peer_urls, i)))
            continue;

        if (may_send_login(answer, url))
            host_report_write_endpoint(survey->out, url);
        else
            unasked = unasked == NULL ? url : TEXT("%s,%s", unasked, url);
    }
    if (unasked == NULL) return;

    ADD_FACT(HOST_UNVERIFIED,
             .text = TEXT("the other members were not asked, since no certificate proves who would get "
                          "your login. If these addresses are theirs, give --endpoints=%s",
                          arena_shell_word(survey->arena, unasked)));
}

void survey_peers(struct survey *survey)
{
    const struct postmortem_subject *subject = survey->subject;
    bool is_listed = !lacks_member_list(survey);
    bool advertises = survey->member->settings[HOST_ADVERTISE_PEER_URLS][0] != 0;
    enum host_setting setting = advertises ? HOST_ADVERTISE_PEER_URLS : HOST_PEER_URLS;
    survey->own_urls = host_setting_list(survey->member, setting, survey->arena);
    if (survey->own_urls.count > 0) ADD_FACT(HOST_PEER_URL, .text = word_string(&survey->own_urls, 0));

    struct host_stored_peers stored = {0};
    if (subject->is_silent && !subject->lacks_login)
        stored = host_read_stored_peers(survey->host, survey->member, survey->arena);
    if (stored.is_complete && stored.urls.count == 1 &&
        has_url(&survey->own_urls, word_string(&stored.urls, 0)))
        ADD_FACT(HOST_DATA_ALONE);
    if (stored.unstarted_url != NULL && !has_url(&survey->own_urls, stored.unstarted_url))
        ADD_FACT(HOST_PEER_UNSTARTED, .text = stored.unstarted_url);

    if (subject->is_silent ? is_listed || !subject->is_guess || subject->lacks_login
                           : !is_listed && !subject->is_learner)
        return;

    struct words peers = unknown_peers(survey, &stored.urls), endpoints = {0};
    for (size_t i = 0; i < survey->api_server.endpoints.count; i++)
        add_url_if_unknown(survey, &endpoints, word_string(&survey->api_server.endpoints, i));
    /* Try the peers' client ports, too, since the peer certificate may be at fault. Assume the same port as here. */
    for (size_t i = 0; i < peers.count && subject->is_silent; i++) {
        struct host_url url = host_url_parse(survey->arena, subject->endpoint);
        const struct host_url peer = host_url_parse(survey->arena, word_string(&peers, i));
        url.name = peer.name;
        if (peer.is_secure) add_url_if_unknown(survey, &endpoints, host_url_text(survey->arena, &url));
    }
    if (peers.count + endpoints.count == 0) return;

    struct loop *loop = loop_new();
    const struct query *answer = ask_peer_ports(survey, loop, &peers);
    if (answer == NULL) answer = ask_client_ports(survey, loop, &endpoints);
    loop_free(loop);

    if (answer != NULL && is_listed)
        ADD_FACT(REPLACE_AT, .text = host_url_parse(survey->arena, answer->url).name);
    if (answer != NULL && !is_listed)
        report_endpoints(survey, answer);
    else if (answer != NULL)
        ADD_FACT(HOST_APART, .text = answer->url, .value = (double)answer->peer_urls.count);
    else if (subject->is_silent && peers.count > 0)
        ADD_FACT(HOST_PEERS_SILENT, .text = word_string(&peers, 0), .value = (double)peers.count);
}
