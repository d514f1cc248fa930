/* A discovery service with the keys API of etcd v2 (--discovery). Its answers are JSON:
 *
 *     GET URL/_config/size                          {"node": {"value": "3"}}
 *     GET URL                                       {"node": {"nodes": [{"key", "value", "createdIndex"}]}}
 *     PUT URL/ID?prevExist=false                    with the form value=name=url
 *     GET URL?wait=true&recursive=true&waitIndex=N  is answered at the first change from index N on
 *
 * A refusal is {"errorCode": 100, "message": "Key not found"}. The header X-Etcd-Index is the index of the
 * service's last change.
 */
#include "server/peer/discovery_service.h"

#include "base/container.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/text.h"
#include "base/url.h"
#include "http/http1.h"
#include "net/loop.h"
#include "net/proxy_environment.h"
#include "tls/tls.h"

#include <ctype.h>
#include <inttypes.h>
#include <jansson.h>
#include <strings.h>

/* The timeout of a long poll. It limits how long a silently dropped connection can delay startup. */
#define WAIT_TIMEOUT (30 * SECOND)

enum { ANSWER_MAX = 8 << 20, REDIRECTS_MAX = 10 };
enum { KEY_NOT_FOUND = 100, NODE_EXISTS = 105 }; /* values of errorCode */

/* The parts of an http or https URL. */
struct place {
    bool is_secure;
    const char *host;    /* with its port if the URL has one */
    const char *address; /* "host:port" */
    const char *target;  /* path and query; may be empty */
};

struct service_v2 {
    struct discovery_service service;
    struct place place;
    struct tunnel_proxy proxy;
    struct tls *tls;
    struct loop *loop;
    int64_t request_timeout;
    uint64_t index;       /* the service's index when the members were last read */
    bool may_be_enrolled; /* an attempt to register has failed, perhaps after it took effect */
};

static struct service_v2 *v2_of(struct discovery_service *service)
{
    return CONTAINER(service, struct service_v2, service);
}

/* ---- URLs ---- */

/* Returns false if `url` is not an http or https URL with a host. A user and a fragment are ignored. */
static bool place_parse(const char *url, struct arena *memory, struct place *place)
{
    const struct url parts = url_split(bytes_from_string(url));
    if (!url_has_scheme(&parts, "http") && !url_has_scheme(&parts, "https")) return false;
    for (const char *at = url; *at != '\0'; at++)
        if (!isgraph((unsigned char)*at)) return false;

    const char *host = arena_string(memory, parts.authority);
    uint64_t port = parts.is_secure ? 443 : 80;
    if (parts.has_port && !text_parse_uint64(arena_string(memory, parts.port), 10, &port, NULL)) return false;

    *place = (struct place){
        .is_secure = parts.is_secure,
        .host = host,
        .address = parts.has_port ? host : arena_printf(memory, "%s:%" PRIu64, host, port),
        .target = arena_string(memory, parts.target),
    };
    return parts.host.size > 0 && port <= UINT16_MAX;
}

/* Returns the URL of `key` below the service's URL, with `query` appended. An empty key gives the service's URL. */
static struct place place_of_key(struct place place, const char *key, const char *query, struct arena *memory)
{
    size_t path = strcspn(place.target, "?");
    const char *given = place.target + path + (place.target[path] == '?');
    while (path > 0 && place.target[path - 1] == '/') path--;
    place.target =
        arena_printf(memory, "%.*s%s%s%s%s%s%s", (int)path, place.target,
                     *key != '\0' || path == 0 ? "/" : "", key, *given != '\0' || *query != '\0' ? "?" : "",
                     given, *given != '\0' && *query != '\0' ? "&" : "", query);
    return place;
}

/* Moves `place` to the Location of a redirection. Returns false if that cannot be used. */
static bool place_follow(struct place *place, const char *location, struct arena *memory)
{
    if (location[0] == '/')
        location =
            arena_printf(memory, "%s:%s%s%s", place->is_secure ? "https" : "http",
                         location[1] == '/' ? "" : "//", location[1] == '/' ? "" : place->host, location);
    if (!place_parse(location, memory, place)) return false;
    if (place->target[0] != '/') place->target = arena_printf(memory, "/%s", place->target);
    return true;
}

/* ---- one request ---- */

struct exchange {
    /* The request. */
    struct arena *memory;
    const char *key, *query;
    struct bytes form; /* empty: a GET request; otherwise the body of a PUT */
    int64_t timeout;
    /* The answer, in `memory`. */
    bool is_done;
    const char *failure; /* why the request failed; NULL: the answer is complete */
    int status;
    const char *location;
    uint64_t index;
    struct bytes body;
};

static void on_response(struct http1_client_request *request, int status, const struct http_header *headers,
                        size_t count)
{
    struct exchange *exchange = http1_client_request_context(request);
    exchange->status = status;
    for (size_t i = 0; i < count; i++) {
        const char *value = arena_string(exchange->memory, headers[i].value);
        if (bytes_equal(headers[i].name, BYTES_LITERAL("location"))) exchange->location = value;
        if (bytes_equal(headers[i].name, BYTES_LITERAL("x-etcd-index")) &&
            !text_parse_uint64(value, 10, &exchange->index, NULL))
            exchange->index = 0;
    }
}

static void on_done(struct http1_client_request *request, const struct error *error)
{
    struct exchange *exchange = http1_client_request_context(request);
    exchange->is_done = true;
    exchange->failure = error == NULL ? NULL : arena_strdup(exchange->memory, error->text);
    exchange->body = arena_copy(exchange->memory, http1_client_request_body(request));
}

static void send_to(struct service_v2 *v2, const struct place *place, struct exchange *exchange)
{
    static const struct http1_client_handler handler = {.on_response = on_response, .on_done = on_done};
    const struct http_header form_type = {BYTES_LITERAL("Content-Type"),
                                          BYTES_LITERAL("application/x-www-form-urlencoded")};
    const struct http1_client_config config = {
        .address = place->address,
        .host = place->host,
        .proxy = &v2->proxy,
        .proxy_security = tls_http1_security(v2->tls),
        .security = place->is_secure ? tls_http1_security(v2->tls) : NULL,
    };
    const struct http1_client_options options = {
        .method = exchange->form.size > 0 ? "PUT" : "GET",
        .target = place->target,
        .headers = &form_type,
        .header_count = exchange->form.size > 0 ? 1 : 0,
        .body = exchange->form,
        .deadline = exchange->timeout > 0 ? clock_monotonic() + exchange->timeout : 0,
        .gather_limit = ANSWER_MAX,
        .handler = &handler,
        .context = exchange,
    };

    struct http1_client *client = http1_client_new(v2->loop, &config);
    exchange->is_done = false;
    exchange->location = "";
    (void)http1_client_request(client, &options);
    while (!exchange->is_done) loop_run_once(v2->loop, SECOND / 10);
    http1_client_free(client);
}

/* Sends the request and follows redirects. Network failures and the statuses 429 and 5xx give
 * ERROR_UNAVAILABLE. */
static struct error *ask(struct service_v2 *v2, struct exchange *exchange)
{
    struct place place = place_of_key(v2->place, exchange->key, exchange->query, exchange->memory);
    for (int i = 0; i <= REDIRECTS_MAX; i++) {
        send_to(v2, &place, exchange);
        if (exchange->failure != NULL)
            return error_new(ERROR_UNAVAILABLE, "discovery: %s: %s", place.host, exchange->failure);
        if (exchange->status >= 500 || exchange->status == 429)
            return error_new(ERROR_UNAVAILABLE, "discovery: %s returned status %d", place.host,
                             exchange->status);
        if (exchange->status / 100 != 3) return NULL;
        if (!place_follow(&place, exchange->location, exchange->memory)) break;
    }
    return error_new(ERROR_INVALID, "discovery: bad discovery endpoint: cannot follow the redirects from %s",
                     v2->place.host);
}

/* Sends the request and sets *node to the response's "node" object, which the caller must release. Sets *node
 * to NULL if the response has the errorCode `expected`. Any other response is an error. */
static struct error *ask_for_node(struct service_v2 *v2, struct exchange *exchange, int expected,
                                  json_t **node)
{
    TRY(ask(v2, exchange));
    struct error *error = NULL;
    json_t *answer = json_loadb((const char *)exchange->body.data, exchange->body.size, 0, NULL);
    json_int_t code = json_integer_value(json_object_get(answer, "errorCode"));
    const char *message = json_string_value(json_object_get(answer, "message"));

    *node = NULL;
    if (exchange->status / 100 == 2 && json_is_object(json_object_get(answer, "node")))
        *node = json_incref(json_object_get(answer, "node"));
    else if (message == NULL || code == 0)
        error = error_new(ERROR_INVALID,
                          "discovery: bad discovery endpoint: the response from %s (status %d) is not an "
                          "etcd v2 API response; check --discovery and --discovery-proxy",
                          v2->place.host, exchange->status);
    else if (code != expected)
        error = error_new(ERROR_INVALID, "discovery: %s refuses: %lld: %.200s", v2->place.host,
                          (long long)code, message);
    json_decref(answer);
    return error;
}

/* ---- the service ---- */

/* Returns a string field of a JSON object, or no bytes if it is missing. */
static struct bytes text_of(const json_t *node, const char *name)
{
    const char *text = json_string_value(json_object_get(node, name));
    return bytes_from_string(text == NULL ? "" : text);
}

static struct error *read_size(struct discovery_service *service, struct arena *memory, const char **size)
{
    struct service_v2 *v2 = v2_of(service);
    struct exchange exchange = {.memory = memory,
                                .key = "_config/size",
                                .query = "",
                                .timeout = v2->request_timeout};
    json_t *node = NULL;
    TRY(ask_for_node(v2, &exchange, KEY_NOT_FOUND, &node));
    *size = node == NULL ? NULL : arena_string(memory, text_of(node, "value"));
    json_decref(node);
    return NULL;
}

/* Adds the member that a JSON node describes to the registry. Only the last component of the node's key is
 * used, because the service may store the folder under a different path than its URL shows. */
static struct error *add_member(struct discovery_registry *registry, struct arena *memory, const json_t *node)
{
    const char *path = arena_string(memory, text_of(node, "key")), *key = path_base_name(path);
    if (strcmp(key, "_config") == 0) return NULL;
    return discovery_registry_add(registry, memory, bytes_from_string(key), text_of(node, "value"),
                                  json_integer_value(json_object_get(node, "createdIndex")));
}

static struct error *read_members(struct discovery_service *service, struct arena *memory,
                                  struct discovery_registry *registry)
{
    struct service_v2 *v2 = v2_of(service);
    struct exchange exchange = {.memory = memory, .key = "", .query = "", .timeout = v2->request_timeout};
    json_t *folder = NULL;
    TRY(ask_for_node(v2, &exchange, KEY_NOT_FOUND, &folder));
    const json_t *nodes = json_object_get(folder, "nodes");
    struct error *error = NULL;
    for (size_t i = 0; error == NULL && i < json_array_size(nodes); i++)
        error = add_member(registry, memory, json_array_get(nodes, i));
    v2->index = exchange.index;
    json_decref(folder);
    return error;
}

static struct bytes form_of(const char *value, struct arena *memory)
{
    struct buf text = {0};
    buf_append_string(&text, "value=");
    for (const unsigned char *at = (const unsigned char *)value; *at != '\0'; at++)
        buf_printf(&text, isalnum(*at) ? "%c" : "%%%02X", *at);
    return arena_take_bytes(memory, &text);
}

static struct error *enroll(struct discovery_service *service, const char *urls)
{
    struct service_v2 *v2 = v2_of(service);
    struct arena *memory = arena_new();
    struct exchange exchange = {.memory = memory,
                                .key = service->own_key,
                                .query = "prevExist=false",
                                .form = form_of(urls, memory),
                                .timeout = v2->request_timeout};
    json_t *node = NULL;
    struct error *error = ask_for_node(v2, &exchange, NODE_EXISTS, &node);
    if (error == NULL && node == NULL && !v2->may_be_enrolled) error = discovery_duplicate_id(service);
    v2->may_be_enrolled = true;
    json_decref(node);
    arena_free(memory);
    return error;
}

static void wait_for_change(struct discovery_service *service)
{
    struct service_v2 *v2 = v2_of(service);
    struct arena *memory = arena_new();
    struct exchange exchange = {
        .memory = memory,
        .key = "",
        .query = arena_printf(memory, "recursive=true&wait=true&waitIndex=%" PRIu64, v2->index + 1),
        .timeout = WAIT_TIMEOUT,
    };
    error_free(ask(v2, &exchange)); /* if the failure persists, the next read reports it */
    arena_free(memory);
}

static void close_service(struct discovery_service *service)
{
    struct service_v2 *v2 = v2_of(service);
    loop_free(v2->loop);
    tls_free(v2->tls);
    tunnel_proxy_deinit(&v2->proxy);
}

struct error *discovery_v2_open(const struct options *options, uint64_t id, const struct logger *logger,
                                struct arena *memory, struct discovery_service **service)
{
    struct service_v2 *v2 = arena_alloc(memory, sizeof(*v2));
    *v2 = (struct service_v2){
        .service = {.own_key = arena_printf(memory, "%" PRIx64, id),
                    .enrolls_once = true,
                    .read_size = read_size,
                    .read_members = read_members,
                    .enroll = enroll,
                    .wait = wait_for_change,
                    .close = close_service},
        .request_timeout = options->discovery_request_timeout,
    };

    if (!place_parse(options->discovery_url, memory, &v2->place))
        return error_new(
            ERROR_INVALID,
            "discovery: invalid URL: --discovery=%s is not of the form http[s]://HOST[:PORT]/PATH",
            options->discovery_url);
    if (*options->discovery_proxy != '\0') {
        v2->proxy = proxy_of_url(options->discovery_proxy);
        if (v2->proxy.kind == TUNNEL_NONE)
            return error_new(ERROR_INVALID, "discovery: invalid proxy address: --discovery-proxy must begin "
                                            "with http://, https:// or socks5://");
        log_info(logger, "running proxy with discovery", LOG_STRING("proxy-url", v2->proxy.address));
    }

    v2->loop = loop_new();
    *service = &v2->service;
    struct error *error = tls_new(&(struct tls_config){.role = TLS_CLIENT, .logger = logger}, &v2->tls);
    if (error != NULL) close_service(*service);
    return error;
}
