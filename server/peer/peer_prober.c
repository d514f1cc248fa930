/* The prober regularly asks each member for its version, from which the leader determines the cluster
 * version. It also measures the round-trip time and compares the clocks. */
#include "server/peer/peer_internal.h"

#include "api/version.h"
#include "base/container.h"
#include "base/duration.h"
#include "base/log_code.h"
#include "server/peer/json_fields.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define PROBE_INTERVAL (4 * SECOND)
#define FIRST_INTERVAL (SECOND / 4) /* while the member's version is unknown */
#define PROBE_TIMEOUT  (3 * SECOND)
#define DRIFT_MAX      SECOND

enum { ANSWER_MAX = 4096 };

static void ask(struct peer_prober *prober, const char *target, const struct http1_client_handler *handler);

/* ---- the end of a round ---- */

static void next_round(struct peer_prober *prober)
{
    struct peers *peers = prober->peer->peers;
    bool known = prober->version[0] != '\0';
    if (known) backoff_reset(&prober->backoff);
    loop_timer_set(peers->config.loop, &prober->next,
                   clock_monotonic() +
                       (known ? PROBE_INTERVAL : backoff_next(&prober->backoff, &peers->rng)));
}

static void set_version(struct peer_prober *prober, const char *version)
{
    if (strcmp(prober->version, version) == 0) return;
    snprintf(prober->version, sizeof(prober->version), "%s", version);
    peer_report_version(prober->peer, version[0] == '\0' ? NULL : version);
}

static void round_failed(struct peer_prober *prober, const char *why)
{
    /* Each new reason is logged: "connection refused" at the start must not hide a bad certificate. */
    if (strncmp(prober->failure, why, sizeof(prober->failure) - 1) != 0)
        log_warn(prober->peer->peers->logger, "prober detected unhealthy status",
                 LOG_STRING("remote-peer-id", prober->peer->id_text), LOG_DURATION("rtt", prober->smoothed),
                 LOG_STRING("error", why), LOG_CODE(PEER_FAILS));
    snprintf(prober->failure, sizeof(prober->failure), "%s", why);
    metric_set(&prober->peer->metrics->clock, 0);
    prober->url++;
    set_version(prober, "");
    http1_client_free(prober->client);
    prober->client = NULL;
    next_round(prober);
}

/* ---- responses ---- */

/* Handles the common part of all responses. Returns false if the round has ended. */
static bool was_answered(struct http1_client_request *request, const struct error *error)
{
    struct peer_prober *prober = http1_client_request_context(request);
    int status = http1_client_request_status(request);
    prober->request = NULL;
    if (prober->peer->closing) return false;
    if (error == NULL && status == 200) return true;
    char why[40];
    snprintf(why, sizeof(why), "answered with status %d", status);
    round_failed(prober, error != NULL ? error->text : why);
    return false;
}

/* Parses a time in Go's RFC 3339 format with fractions, into nanoseconds since 1970. */
static bool parse_time(const char *text, int64_t *at)
{
    struct tm parts = {0};
    text = strptime(text, "%Y-%m-%dT%H:%M:%S", &parts);
    if (text == NULL) return false;

    int64_t fraction = 0, unit = SECOND / 10;
    if (*text == '.')
        for (text++; *text >= '0' && *text <= '9'; text++, unit /= 10) fraction += (*text - '0') * unit;
    if (strptime(text, "%z", &parts) == NULL) return false;

    int64_t offset = parts.tm_gmtoff; /* timegm clears it */
    *at = ((int64_t)timegm(&parts) - offset) * SECOND + fraction;
    return true;
}

static bool parse_health(struct bytes body, bool *ok, int64_t *at)
{
    struct buf now = {0};
    const struct json_field fields[] = {{"OK", .boolean = ok}, {"Now", .string = &now}, {0}};
    bool valid = json_fields_read(body, fields) && parse_time(buf_string(&now), at);
    buf_deinit(&now);
    return valid;
}

static void probing_done(struct http1_client_request *request, const struct error *error)
{
    struct peer_prober *prober = http1_client_request_context(request);
    struct peer *peer = prober->peer;
    bool ok = false;
    int64_t there = 0;
    if (!was_answered(request, error)) return;
    if (!parse_health(http1_client_request_body(request), &ok, &there) || !ok) {
        round_failed(prober, "malformed response");
        return;
    }
    int64_t trip = clock_monotonic() - prober->asked_at;
    prober->smoothed = prober->smoothed == 0 ? trip : prober->smoothed / 8 * 7 + trip / 8;
    metric_observe(&peer->metrics->round_trip, (uint64_t)trip);
    metric_set(&peer->metrics->clock, trip < DRIFT_MAX / 2 ? there - prober->asked_at - trip / 2 : 0);
    int64_t drift = clock_wall() - there - prober->smoothed / 2;
    bool drifts = drift > DRIFT_MAX;
    if (drifts && !prober->has_logged_drift)
        log_warn(peer->peers->logger, "prober found high clock drift",
                 LOG_STRING("remote-peer-id", peer->id_text), LOG_DURATION("clock-drift", drift),
                 LOG_DURATION("rtt", prober->smoothed), LOG_CODE(CLOCK_DRIFT));
    prober->has_logged_drift = drifts;
    prober->failure[0] = '\0';
    next_round(prober);
}

static const struct http1_client_handler probing_handler = {.on_done = probing_done};

bool peer_parse_versions(struct bytes body, struct buf *server, struct buf *cluster)
{
    const struct json_field fields[] = {{"etcdserver", .string = server},
                                        {"etcdcluster", .string = cluster},
                                        {0}};
    struct version parsed;
    return json_fields_read(body, fields) && server->size < PEER_VERSION_SIZE &&
           version_parse(buf_bytes(server), &parsed);
}

static void version_done(struct http1_client_request *request, const struct error *error)
{
    struct peer_prober *prober = http1_client_request_context(request);
    struct buf version = {0}, cluster = {0};
    if (!was_answered(request, error)) return;
    if (peer_parse_versions(http1_client_request_body(request), &version, &cluster)) {
        set_version(prober, buf_string(&version));
        ask(prober, "/raft/probing", &probing_handler);
    } else {
        round_failed(prober, "malformed version");
    }
    buf_deinit(&version);
    buf_deinit(&cluster);
}

static void version_begins(struct http1_client_request *request, int status,
                           const struct http_header *headers, size_t count)
{
    struct peer_prober *prober = http1_client_request_context(request);
    struct version limit = {0}, parsed;
    struct bytes text;
    (void)status;
    if (http_find_header(headers, count, PEER_VERSION_LIMIT_HEADER, &text) && version_parse(text, &parsed))
        limit = parsed;
    /* The limit is reported together with a new version. */
    if (version_compare(limit, prober->version_limit) != 0) set_version(prober, "");
    prober->version_limit = limit;
}

static const struct http1_client_handler version_handler = {.on_response = version_begins,
                                                            .on_done = version_done};

/* ---- requests ---- */

static void ask(struct peer_prober *prober, const char *target, const struct http1_client_handler *handler)
{
    prober->asked_at = clock_monotonic();
    struct http1_client_options options = {
        .method = "GET",
        .target = target,
        .deadline = prober->asked_at + PROBE_TIMEOUT,
        .gather_limit = ANSWER_MAX,
        .handler = handler,
        .context = prober,
    };
    prober->request = http1_client_request(prober->client, &options);
}

static void on_next(struct loop *loop, struct loop_timer *timer)
{
    struct peer_prober *prober = CONTAINER(timer, struct peer_prober, next);
    (void)loop;
    if (peer_was_removed(prober->peer)) return;
    if (prober->has_moved) {
        http1_client_free(prober->client);
        prober->client = NULL;
        prober->url = 0;
        prober->has_moved = false;
    }
    if (prober->client == NULL) prober->client = peer_client(prober->peer, prober->url);
    if (prober->client == NULL)
        round_failed(prober, "the address cannot be used");
    else
        ask(prober, "/version", &version_handler);
}

void peer_prober_init(struct peer *peer)
{
    peer->prober =
        (struct peer_prober){.peer = peer, .backoff = {.first = FIRST_INTERVAL, .longest = PROBE_INTERVAL}};
    peer->prober.next.run = on_next;
}

void peer_prober_start(struct peer *peer)
{
    /* A new member is rarely up yet. As soon as it is, peer_prober_probe_now ends the pause. */
    int64_t pause = peer->active_since == 0 ? FIRST_INTERVAL : 0;
    loop_timer_set(peer->peers->config.loop, &peer->prober.next, clock_monotonic() + pause);
}

void peer_prober_probe_now(struct peer *peer)
{
    struct peer_prober *prober = &peer->prober;
    if (prober->version[0] == '\0' && loop_timer_is_set(&prober->next))
        loop_timer_set(peer->peers->config.loop, &prober->next, clock_monotonic());
}

void peer_prober_forget(struct peer *peer)
{
    set_version(&peer->prober, "");
}

void peer_prober_moved(struct peer *peer)
{
    peer->prober.has_moved = true;
    peer_prober_probe_now(peer);
}

void peer_prober_stop(struct peer *peer)
{
    loop_timer_clear(peer->peers->config.loop, &peer->prober.next);
    http1_client_free(peer->prober.client);
}
