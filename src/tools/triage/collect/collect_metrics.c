/* Scrapes the members' metrics over HTTP, and finds out why a port does not give them. */
#include "tools/triage/collect/collect_internal.h"

#include "api/message.h"
#include "base/container.h"
#include "client/endpoint.h"
#include "client/route.h"
#include "http/http1.h"
#include "net/early_probe.h"
#include "tls/tls.h"
#include "tools/triage/collect/failure.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { METRICS_PAGE_MAX = 32 * 1024 * 1024 };

/* How often the connection for metrics is reopened, to see what a new client would find. An open connection
 * would hide a changed certificate, or a firewall that blocks only new connections. */
#define RECONNECT_PERIOD (10 * SECOND)

/* The HTTP connection to one member. */
struct scraper {
    uint64_t serial;
    char *endpoint;
    struct http1_client *http;
    bool is_plain;
    /* TLS probe of the same port: uses TLS if `http` does not, and vice versa; NULL until needed */
    struct http1_client *probe;
    int64_t connect_timeout;
    int64_t begun; /* monotonic time at which this scraper was created */
    int64_t asked; /* monotonic; when the metrics were last requested */
    LIST_ENTRY(scraper) all;
};

struct http1_client *collector_connect(const struct collector *collector, const struct endpoint *endpoint,
                                       const struct transport_security *security, const char *server_name)
{
    struct tunnel_proxy proxy = route_proxy(collector->client, endpoint);
    const struct http1_client_config config = {.address = endpoint->address,
                                               .proxy = &proxy,
                                               .security = security,
                                               .server_name = server_name,
                                               .connect_timeout = collector_connect_timeout(collector)};
    struct http1_client *http = http1_client_new(collector->loop, &config);
    tunnel_proxy_deinit(&proxy);
    return http;
}

void collector_ask_version(struct question *question, struct http1_client *http,
                           const struct http1_client_handler *handler)
{
    const struct http1_client_options options = {.method = "GET",
                                                 .target = "/version",
                                                 .deadline = clock_monotonic() +
                                                             collector_connect_timeout(question->collector),
                                                 .handler = handler,
                                                 .context = question};
    http1_client_request(http, &options);
}

static void scraper_free(struct scraper *scraper)
{
    LIST_REMOVE(scraper, all);
    http1_client_free(scraper->http);
    http1_client_free(scraper->probe);
    free(scraper->endpoint);
    free(scraper);
}

static void fail_metrics(struct collector *collector, const struct question *question,
                         struct model_failure failure)
{
    if (collector_is_own_timeout(collector, question, failure)) return;

    question_fail(collector, question, failure);
    /* Fail the status request with the same connection error, which gRPC would report only as a timeout. */
    const struct model_member *member = model_member_by_serial(collector->model, question->serial);
    if (failure_is_of_connection(failure.trouble) && member != NULL && member->metrics_endpoint[0] == 0)
        collector_cancel_status(collector, question->serial, failure);
}

static struct scraper *find_scraper(const struct collector *collector, uint64_t serial)
{
    struct scraper *scraper;
    LIST_FOREACH (scraper, &collector->scrapers, all)
        if (scraper->serial == serial) break;
    return scraper;
}

static void on_probe_done(struct http1_client_request *request, const struct error *error)
{
    struct question *question = http1_client_request_context(request);
    struct model_failure failure = {question->trouble, buf_string(&question->connection)};
    if (!question->was_plain) {
        if (error == NULL && http1_client_request_status(request) == 200)
            failure = (struct model_failure){MODEL_TLS, WORDS_LACKS_TLS};
    } else if (error == NULL || strstr(error->text, "protocol version") != NULL) {
        failure = (struct model_failure){MODEL_TLS, WORDS_WANTS_TLS};
    } else if (strstr(error->text, "remote error: tls") != NULL) {
        failure = (struct model_failure){MODEL_TLS, WORDS_WANTS_CERTIFICATE};
    }
    if (!question->collector->closed) fail_metrics(question->collector, question, failure);
    question_free(question);
}

/* After a failed metrics request, probes whether only one side uses TLS, which also makes a port hang up. The
 * probe uses TLS if the request did not, and vice versa; it sends no certificate and verifies none. Returns
 * false, without probing, if a probe would tell no more than `error` does. */
static bool probe_tls(struct collector *collector, struct question *question, const struct error *error)
{
    static const struct http1_client_handler handler = {.on_done = on_probe_done};
    struct scraper *scraper = find_scraper(collector, question->serial);
    const struct model_member *member = model_member_by_serial(collector->model, question->serial);
    struct endpoint endpoint;
    bool has_hung_up = error->kind != ERROR_REFUSED && error->kind != ERROR_PROXY &&
                       error->kind != ERROR_TIMEOUT && error->kind != ERROR_CANCELED &&
                       strstr(error->text, "dial ") == NULL;
    if (!has_hung_up || member == NULL || member->status.good || scraper == NULL) return false;
    if (!scraper->is_plain && failure_is_of_connection(failure_of_kind(error->kind))) return false;
    /* Probe with TLS 1.2. TLS 1.3 rejects a missing certificate only after the handshake, and that alert is
     * often lost. */
    const struct tls_config trusting = {.role = TLS_CLIENT, .skip_verify = true, .maximum = TLS_VERSION_1_2};
    if (collector->probe_tls == NULL) error_free(tls_new(&trusting, &collector->probe_tls));
    if (collector->probe_tls == NULL || !endpoint_parse(scraper->endpoint, &endpoint)) return false;
    const struct transport_security *other =
        scraper->is_plain ? tls_http1_security(collector->probe_tls) : NULL;
    if (scraper->probe == NULL) scraper->probe = collector_connect(collector, &endpoint, other, NULL);
    endpoint_deinit(&endpoint);
    question->was_plain = scraper->is_plain;
    question->trouble = failure_of_kind(error->kind);
    buf_clear(&question->connection);
    buf_append_string(&question->connection, error->text);
    collector_ask_version(question, scraper->probe, &handler);
    return true;
}

/* Fails a metrics request whose HTTP status is not 200. Go's HTTP server answers plain HTTP on a TLS port
 * with status 400, and only the body shows that the port needs TLS. */
static void fail_on_http_status(struct collector *collector, const struct question *question, int status,
                                struct bytes body)
{
    char why[64];
    snprintf(why, sizeof(why), WORDS_HTTP_STATUS " %d", status);
    if (status == 400 && bytes_contains(body, "HTTPS"))
        fail_metrics(collector, question, (struct model_failure){MODEL_TLS, WORDS_WANTS_TLS});
    else
        fail_metrics(collector, question, (struct model_failure){MODEL_OTHER_TROUBLE, why});
}

/* Handles a member's answer that it is still waiting for a quorum. Also fails the member's status request at
 * once, since that would only run into its deadline. */
static void handle_waiting(struct collector *collector, const struct question *question, struct bytes body)
{
    const struct model_failure failure = {MODEL_HANGS, WORDS_WAITS};
    struct arena *arena = arena_new();
    const Cetcdpb__Waiting *waiting =
        (const void *)message_unpack(&cetcdpb__waiting__descriptor, body, arena, NULL);
    struct question told = {.kind = ANSWER_STATUS, .serial = question->serial, .started = question->started};
    if (waiting != NULL && (waiting->report == NULL || !waiting->report->is_serving)) {
        question_fail(collector, question, failure);
        question_fail(collector, &told, failure);
        told.kind = ANSWER_WAITING;
        question_deliver(collector, &told, (struct answer){.message = &waiting->base});
        collector_cancel_status(collector, question->serial, failure);
    }
    arena_free(arena);
}

static void on_metrics_done(struct http1_client_request *request, const struct error *error)
{
    struct question *question = http1_client_request_context(request);
    struct collector *collector = question->collector;
    int status = http1_client_request_status(request);
    if (!collector->closed && error != NULL) {
        if (probe_tls(collector, question, error)) return;
        fail_metrics(collector, question, (struct model_failure){failure_of_kind(error->kind), error->text});
    } else if (!collector->closed && question->is_waiting) {
        handle_waiting(collector, question, http1_client_request_body(request));
    } else if (!collector->closed && status != 200) {
        fail_on_http_status(collector, question, status, http1_client_request_body(request));
    } else if (!collector->closed) {
        struct buf page = {0};
        buf_append_bytes(&page, http1_client_request_body(request));
        buf_append_bytes(&page, buf_bytes(&question->connection));
        question_deliver(collector, question, (struct answer){.page = buf_bytes(&page)});
        buf_deinit(&page);
        collector_learn_access(collector);
    }
    question_free(question);
}

/* Adds the certificate's end and the clock's offset to the page, as metrics lines. The Date header is
 * truncated to whole seconds, so half a second is added on average. */
static void on_metrics_response(struct http1_client_request *request, int status,
                                const struct http_header *headers, size_t count)
{
    (void)status;
    struct question *question = http1_client_request_context(request);
    double half_way = ((double)clock_monotonic() - (double)question->started) / 2e9;
    double here = (double)clock_wall() / 1e9 - half_way;
    const struct validity validity = http1_client_certificate_validity(request);
    if (validity.ends != 0)
        buf_printf(&question->connection,
                   "\n" SCRAPE_CERTIFICATE_BEGINS " %lld\n" SCRAPE_CERTIFICATE_ENDS " %lld\n",
                   (long long)validity.begins, (long long)validity.ends);
    for (size_t i = 0; i < count; i++) {
        char text[64] = "";
        struct tm time = {.tm_year = 0};
        struct bytes value = headers[i].value;
        question->is_waiting |= bytes_equal(value, BYTES_LITERAL(EARLY_TYPE));
        if (!bytes_equal(headers[i].name, BYTES_LITERAL("date")) || value.size >= sizeof(text)) continue;
        bytes_copy(text, value);
        /* Compute no clock offset from a slow answer: it is unclear when the member read its clock. */
        if (half_way > 1 || strptime(text, "%a, %d %b %Y %H:%M:%S", &time) == NULL) continue;
        buf_printf(&question->connection, "\n" SCRAPE_CLOCK_AHEAD " %.1f\n",
                   (double)timegm(&time) + 0.5 - here);
    }
}

static const char *metrics_endpoint(const struct model_member *member)
{
    return member->metrics_endpoint[0] != 0 ? member->metrics_endpoint : member->endpoint;
}

static struct scraper *scraper_of(struct collector *collector, const struct model_member *member,
                                  const struct endpoint *endpoint)
{
    struct scraper *scraper = find_scraper(collector, member->serial);
    if (scraper != NULL && strcmp(scraper->endpoint, metrics_endpoint(member)) == 0) return scraper;
    if (scraper != NULL) scraper_free(scraper);

    const struct transport_security *security = client_http1_security(collector->client, endpoint->tls);
    scraper = mem_zalloc(1, sizeof(*scraper));
    *scraper =
        (struct scraper){.serial = member->serial,
                         .endpoint = mem_strdup(metrics_endpoint(member)),
                         .http = collector_connect(collector, endpoint, security, endpoint->server_name),
                         .is_plain = security == NULL,
                         .connect_timeout = collector_connect_timeout(collector),
                         .begun = clock_monotonic()};
    LIST_INSERT_HEAD(&collector->scrapers, scraper, all);
    return scraper;
}

bool collector_get(struct collector *collector, const struct model_member *member, const char *target,
                   const struct http1_client_handler *handler, void *context)
{
    struct endpoint endpoint;
    if (!endpoint_parse(metrics_endpoint(member), &endpoint)) return false;
    const struct http_header accept = {BYTES_LITERAL("Accept"),
                                       BYTES_LITERAL("text/plain, */*, " EARLY_TYPE)};
    struct http1_client_options options = {.method = "GET",
                                           .target = target,
                                           .headers = &accept,
                                           .header_count = 1,
                                           .deadline = collector_deadline(collector),
                                           .gather_limit = METRICS_PAGE_MAX,
                                           .handler = handler,
                                           .context = context};
    http1_client_request(scraper_of(collector, member, &endpoint)->http, &options);
    endpoint_deinit(&endpoint);
    return true;
}

void collector_ask_metrics(struct collector *collector, const struct model_member *member)
{
    static const struct http1_client_handler handler = {.on_response = on_metrics_response,
                                                        .on_done = on_metrics_done};
    if (question_find(collector, ANSWER_METRICS, member->serial) != NULL) return;
    struct question *question = question_new(collector, ANSWER_METRICS, member->serial);
    if (collector_get(collector, member, "/metrics", &handler, question))
        find_scraper(collector, member->serial)->asked = clock_monotonic();
    else
        question_free(question);
}

void collector_ask_all_metrics(struct collector *collector)
{
    const struct model *model = collector->model;
    EACH_ROW (member, model) {
        const struct scraper *scraper = find_scraper(collector, member->serial);
        if (member->is_foreign || member->endpoint[0] == 0) continue;
        if (scraper == NULL || scraper->asked < collector->round_begun)
            collector_ask_metrics(collector, member);
    }
}

void collector_on_metrics_timer(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    collector_ask_all_metrics(CONTAINER(timer, struct collector, metrics_timer));
}

/* Whether the scraper's connection seems to lead to another member, as can happen behind a load balancer. The
 * model ignores the metrics that come from there. */
static bool leads_to_other_member(const struct model_member *member, const struct scraper *scraper)
{
    return member->is_up && member->metrics.failures == 0 && member->metrics.answered < scraper->begun;
}

static bool should_reconnect(const struct collector *collector, const struct scraper *scraper)
{
    const struct model_member *member = model_member_by_serial(collector->model, scraper->serial);
    bool wants_samples =
        member->late_pages != 0 ||
        (collector->model->is_glance &&
         (model_same_endpoint(member->endpoint, member->client_url) || member->advertised.failures > 0));
    bool has_short_timeout =
        !member->metrics.good && scraper->connect_timeout < collector_connect_timeout(collector) * 7 / 8;
    return (leads_to_other_member(member, scraper) || has_short_timeout || wants_samples ||
            clock_monotonic() - scraper->begun >= RECONNECT_PERIOD) &&
           question_find(collector, ANSWER_METRICS, scraper->serial) == NULL;
}

void collector_drop_scrapers(struct collector *collector)
{
    struct scraper *scraper = LIST_FIRST(&collector->scrapers);
    while (scraper != NULL) {
        struct scraper *next = LIST_NEXT(scraper, all);
        if (model_member_by_serial(collector->model, scraper->serial) == NULL ||
            should_reconnect(collector, scraper))
            scraper_free(scraper);
        scraper = next;
    }
}

void collector_close_scrapers(struct collector *collector)
{
    while (!LIST_EMPTY(&collector->scrapers)) scraper_free(LIST_FIRST(&collector->scrapers));
}

void collector_redirect_metrics(struct collector *collector, const struct model_member *member)
{
    struct scraper *scraper = find_scraper(collector, member->serial);
    bool is_misled = scraper != NULL && !member->has_metrics && leads_to_other_member(member, scraper);
    if (!is_misled || !should_reconnect(collector, scraper)) return;
    scraper_free(scraper);
    collector_ask_metrics(collector, member);
}
