/* Sends the test entries and the TLS handshakes that probes.h calls for. */
#include "tools/triage/collect/collect_internal.h"

#include "base/container.h"
#include "client/endpoint.h"
#include "http/http1.h"
#include "tls/tls.h"
#include "tools/triage/collect/failure.h"

#include <sys/param.h>

static void deliver_certificate(struct question *question, struct validity shown)
{
    Cetcdpb__Validity validity = CETCDPB__VALIDITY__INIT;
    validity.begins = shown.begins;
    validity.ends = shown.ends;
    question_deliver(question->collector, question, (struct answer){.message = &validity.base});
}

static void deliver_failure(struct question *question, enum model_trouble trouble, const char *why)
{
    question_deliver(question->collector, question, (struct answer){.failure = {trouble, why}});
}

static void on_handshake(struct http1_client_request *request, const struct error *error)
{
    struct question *question = http1_client_request_context(request);
    if (question->collector->closed) return; /* collector_close is ending the question */

    const struct validity shown = http1_client_certificate_validity(request);
    if (shown.ends != 0 || error == NULL)
        deliver_certificate(question, shown);
    else
        deliver_failure(question, failure_of_kind(error->kind), error->text);
    question_free(question);
}

/* Returns TLS settings that accept any certificate and offer none; NULL if OpenSSL cannot make them. */
static const struct transport_security *trusting_security(struct collector *collector)
{
    const struct tls_config trusting = {.role = TLS_CLIENT, .skip_verify = true};
    if (collector->trusting_tls == NULL) error_free(tls_new(&trusting, &collector->trusting_tls));
    return collector->trusting_tls != NULL ? tls_http1_security(collector->trusting_tls) : NULL;
}

/* Shakes hands with a client port as the user's client does. A peer port gets none of the user's credentials. */
static void ask_certificate(struct collector *collector, const struct model_member *member,
                            enum probe_port port)
{
    static const struct http1_client_handler handler = {.on_done = on_handshake};
    bool is_peer = port == PROBE_PEER_PORT;
    enum answer_kind kind = is_peer ? ANSWER_PEER_CERTIFICATE : ANSWER_CLIENT_CERTIFICATE;
    struct endpoint endpoint;
    if (question_find(collector, kind, member->serial) != NULL ||
        !endpoint_parse(is_peer ? member->peer_url : member->endpoint, &endpoint))
        return;

    struct question *question = question_new(collector, kind, member->serial);
    const struct transport_security *security =
        is_peer ? trusting_security(collector) : client_http1_security(collector->client, endpoint.tls);
    if (security != NULL) {
        question->http = collector_connect(collector, &endpoint, security,
                                           is_peer ? PROBE_SERVER_NAME : endpoint.server_name);
        collector_ask_version(question, question->http, &handler);
    } else {
        if (is_peer)
            deliver_failure(question, MODEL_OTHER_TROUBLE, "TLS cannot be set up");
        else
            deliver_certificate(question, (struct validity){0});
        question_free(question);
    }
    endpoint_deinit(&endpoint);
}

static void send_probes(struct collector *collector)
{
    const struct model *model = collector->model;
    int64_t now = clock_monotonic(), next = INT64_MAX;
    EACH_ROW (member, model) {
        for (enum probe_port port = 0; port < PROBE_PORTS; port++)
            if (probes_want_handshake(model, member, port, now)) ask_certificate(collector, member, port);
        if (!probes_want_entry(model, member, now)) continue;

        int64_t due = probes_pause_end(member);
        if (due > now)
            next = MIN(next, due);
        else
            question_send(collector, ANSWER_ENTRY, member->serial, member->endpoint, CLIENT_ALARM,
                          &probes_entry.base);
    }
    if (next != INT64_MAX) loop_timer_set(collector->loop, &collector->probe_timer, next);
}

void collector_on_probe_timer(struct loop *loop, struct loop_timer *timer)
{
    (void)loop;
    send_probes(CONTAINER(timer, struct collector, probe_timer));
}
