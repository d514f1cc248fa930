/* Rules about which members reach each other. A fault of one member shows on all of its links, so the member with
 * the most bad links of a kind is blamed, and then the next one. */
#include "triage/error_signs.h"
#include "triage/failure.h"
#include "triage/links.h"
#include "triage/rules.h"
#include "triage/units.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#define CONNECTING 3.0 /* seconds after a start, in which the links come up */

#define PEER_REJECTED "rejected connection on peer"

/* From the most telling to the least. */
enum fault { OTHER_CLUSTER, CERTIFICATE, NAME, CUT, NOT_DIALED, LOSSY, SLOW, NO_FAULT };

static const struct {
    const char *cause, *advice;
} words[] = {
    [OTHER_CLUSTER] =
        {"it runs on the data directory of another cluster or member, or another etcd has its address",
         "compare its --data-dir, --initial-cluster and --initial-cluster-token with the others', and "
         "start it on its own directory. Keep the other directory: it may be another cluster's only copy"},
    [CERTIFICATE] = {"a peer certificate that is not accepted for its dates, names, authority or purpose; "
                     "TLS on only one side",
                     "compare the scheme of --listen-peer-urls and the --peer-* flags on both sides. A "
                     "--peer-cert-file needs serverAuth "
                     "and clientAuth: openssl x509 -noout -dates -serial -subject -issuer -ext "
                     "subjectAltName,extendedKeyUsage -in FILE"},
    [NAME] = {"the name in a peer URL is not in DNS or /etc/hosts there, or the name server does not answer",
              "run getent hosts NAME on the host that reports the error"},
    [CUT] = {"a firewall or a routing problem between the peer URLs",
             "on its host, connect to the others' peer URLs, and the reverse: curl PEER-URL/version"},
    [NOT_DIALED] =
        {"a firewall blocks new connections in one direction, or the peer URL in the member list is wrong",
         "compare the peer URL in the member list with --listen-peer-urls, and correct it with member "
         "update; if they agree, look for a firewall: curl PEER-URL/version"},
    [LOSSY] = {"a congested or faulty link, or a firewall that drops some packets or resets connections",
               "run ping -c 100 and mtr between the hosts, and look for errors in ip -s link. If only "
               "ping -s 1472 fails, their MTUs differ"},
    [SLOW] = {"a congested link, or members that are far apart",
              "run ping between the hosts, and look for other traffic there. If the distance is intended, "
              "--heartbeat-interval should be about one round trip"},
};

/* Errors of a member's links that tell more than their kind of fault. */
static const struct {
    const char *parts, *cause, *advice;
} known_errors[] = {
    {"assign requested address", "its host has no local port left, or no address to connect from",
     "on its host, compare ss -s with sysctl net.ipv4.ip_local_port_range, and find who holds the "
     "ports with ss -tanp; then look at ip address"},
    {ERROR_SIGN_TLS_VERSIONS, "no TLS version or cipher suite suits both sides",
     "compare --tls-min-version, --tls-max-version and --cipher-suites on both sides; openssl s_client "
     "-connect "
     "ADDRESS shows what a peer port accepts"},
};

static enum fault fault_of_error(const char *error)
{
    switch (triage_resource_of(error)) {
    case RESOURCE(DATA):
        return OTHER_CLUSTER;
    case RESOURCE(CERTIFICATES):
        return CERTIFICATE;
    case RESOURCE(NAMES):
        return NAME;
    default:
        return NO_FAULT;
    }
}

/* A member without a leader cannot check a new login, so it may serve us only its metrics. */
static bool answers(const struct model_member *member)
{
    return member->is_up || triage_knows_no_leader(member);
}

static bool runs(const struct model_member *member)
{
    return answers(member) || member->report != NULL;
}

/* A member that does not accept the handshake may just close the connection. Only it knows why. */
static bool hangs_up_for_tls(struct link link, const struct model_member *to)
{
    return link.error[0] != 0 && triage_resource_of(link.error) == RESOURCE(UNSPECIFIED) &&
           triage_logged(to, PEER_REJECTED, CONNECTING) != NULL;
}

/* That a member which does not run is not reached says nothing about the link. A refusal shows that it runs. */
static enum fault fault_of(const struct model *model, const struct model_member *a,
                           const struct model_member *b)
{
    struct link there = link_of(model, a, b), back = link_of(model, b, a);
    enum fault told = fault_of_error(there.error), told_back = fault_of_error(back.error);
    if (told_back < told) told = told_back;
    if (told < NAME) return told;
    if (hangs_up_for_tls(there, b) || hangs_up_for_tls(back, a)) return CERTIFICATE;
    if (!runs(a) || !runs(b) || model_uptime(model, a) < CONNECTING || model_uptime(model, b) < CONNECTING)
        return NO_FAULT;
    if (told != NO_FAULT) return told;
    enum link_state worst = there.state > back.state ? there.state : back.state;
    bool is_mutual = !link_carries(there.state) && !link_carries(back.state);
    bool is_lossy = there.state == LINK_LOSSY || back.state == LINK_LOSSY;
    /* The report of a process that has just ended or stopped is still current. Its host answers for it. */
    if (worst == LINK_CUT && (!answers(a) || !answers(b)) &&
        (answers(a) ? there : back).host_is_silent != MODEL_YES)
        return NO_FAULT;
    if (worst == LINK_CUT && is_lossy) return LOSSY;
    if (worst == LINK_CUT)
        return is_mutual || a->report != NULL || a->is_isolated || b->is_isolated ? CUT : NOT_DIALED;
    return worst == LINK_ONE_WAY ? NOT_DIALED
           : worst == LINK_LOSSY ? LOSSY
           : worst == LINK_SLOW  ? SLOW
                                 : NO_FAULT;
}

/* The members to which this one's link has the fault, as a bit mask. */
static uint64_t faulty_links(const struct triage *triage, size_t at, enum fault fault)
{
    const struct model *model = triage->model;
    uint64_t found = 0;
    for (size_t i = 0; i < model->member_count; i++)
        if (i != at && model->members[i]->listed && !triage_is_explained(triage, i) &&
            fault_of(model, model->members[at], model->members[i]) == fault)
            found |= UINT64_C(1) << i;
    return found;
}

/* Bad links of any kind count, since one fault may show differently on each. On a tie, it is the member whose
 * clients suffer, and not the leader. */
static int suspicion(const struct triage *triage, size_t at)
{
    const struct model_member *member = triage->model->members[at];
    int links = 0;
    for (enum fault fault = 0; fault < NO_FAULT; fault++)
        links += __builtin_popcountll(faulty_links(triage, at, fault));
    /* Who answers in another's place refuses its callers, but is not refused by them. */
    for (size_t i = 0; i < triage->model->member_count; i++) {
        const struct model_member *other = triage->model->members[i];
        if (fault_of_error(link_of(triage->model, other, member).error) == OTHER_CLUSTER &&
            link_of(triage->model, member, other).error[0] == 0)
            links += 2;
    }
    return 4 * links + 2 * (member->experience.is_bad || !member->is_up) +
           (member->id != triage->model->leader);
}

static void show_link(const struct model *model, struct model_finding *finding,
                      const struct model_member *from, const struct model_member *to)
{
    struct link link = link_of(model, from, to);
    if (link.error[0] != 0)
        triage_show(finding, "%s to %s: %s", LABEL(from), LABEL(to), link.error);
    else if (link.state == LINK_CUT)
        triage_show(finding, "%s to %s: %s", LABEL(from), LABEL(to),
                    link.host_is_silent == MODEL_YES ? "packets get no answer"
                                                     : "nothing arrives from there");
    else if (link.state == LINK_LOSSY && from->report == NULL)
        triage_show(finding, "%s to %s: messages are lost", LABEL(from), LABEL(to));
    else if (link.state > LINK_WHOLE)
        triage_show(finding, "%s to %s: %s of packets lost, round trip %s, %zu connections broken lately",
                    LABEL(from), LABEL(to), units_percent(link.loss).text,
                    units_seconds(link.round_trip).text, link.breaks);
}

static void say_what(struct model_finding *finding, enum fault fault, const struct model_member *member,
                     const char *others, bool is_dialed)
{
    const struct model_label name = model_member_label(member);
    if (fault == OTHER_CLUSTER)
        SAY(finding, text, "%s and %s refuse each other: they expect another cluster or member", name.text,
            others);
    if (fault == CERTIFICATE) SAY(finding, text, "TLS fails between %s and %s", name.text, others);
    if (fault == NAME) SAY(finding, text, "a name does not resolve between %s and %s", name.text, others);
    if (fault == CUT)
        SAY(finding, text, "the link between members is cut: %s does not reach %s", name.text, others);
    if (fault == NOT_DIALED && !is_dialed)
        SAY(finding, text, "the other members do not reach %s at its peer URL: %s", name.text,
            member->peer_url);
    if (fault == NOT_DIALED && is_dialed)
        SAY(finding, text, "%s cannot connect to %s, only the reverse", name.text, others);
    if (fault == LOSSY)
        SAY(finding, text, "packets or connections are lost between %s and %s", name.text, others);
    if (fault == SLOW) SAY(finding, text, "the network is slow between %s and %s", name.text, others);
}

/* Of a refused handshake the caller learns only an alert. The reason is in the log of the member that refuses. */
static const char *error_of(const struct model *model, const struct model_member *from,
                            const struct model_member *to)
{
    struct link link = link_of(model, from, to);
    const char *reason = triage_logged(to, PEER_REJECTED, CONNECTING);
    bool is_refused = strstr(link.error, "remote error") != NULL || hangs_up_for_tls(link, to);
    return is_refused && reason != NULL && strstr(reason, "certificate") != NULL &&
                   strstr(reason, "remote error") == NULL
               ? reason
               : link.error;
}

/* Whether a member has checked a certificate, and says what is wrong with it. */
static bool judges_certificate(const char *error)
{
    return error_sign_matches(error, "x509: |certificate") && strstr(error, "remote error") == NULL;
}

/* The error that tells most, on the links between the member and those of the mask; "": there is none. */
static const char *best_error(const struct model *model, const struct model_member *member, uint64_t links)
{
    const char *best = "";
    for (size_t i = 0; i < model->member_count; i++) {
        if ((links >> i & 1) == 0) continue;
        const char *errors[] = {error_of(model, model->members[i], member),
                                error_of(model, member, model->members[i])};
        for (size_t k = 0; k < 2; k++)
            if (best[0] == 0 || (judges_certificate(errors[k]) && !judges_certificate(best)))
                best = errors[k];
    }
    return best;
}

/* A kind of fault has many causes, so it gives only the candidates, unless the error decides. */
static void say_why(struct model_finding *finding, enum fault fault, const char *error)
{
    SAY(finding, advice, "%s", words[fault].advice);
    if (fault == OTHER_CLUSTER) {
        SAY(finding, cause, "%s", words[fault].cause);
    } else if (fault == CERTIFICATE && judges_certificate(error)) {
        SAY(finding, cause, "a peer certificate is refused: %s", error);
    } else if (strstr(error, FAILURE_PEER_STATUS) != NULL) {
        triage_say_error(finding, error,
                         "a proxy that does not reach the member, a peer URL that leads to a client port or "
                         "another program, a member that does not know the caller yet");
        SAY(finding, advice,
            "compare the peer URL in the member list with --listen-peer-urls, and correct it with member "
            "update; if a proxy is between them, read its log");
    } else if ((fault == CUT || fault == NOT_DIALED) && strstr(error, "connection refused") != NULL) {
        if (fault == NOT_DIALED) finding->resource = RESOURCE(SETTINGS);
        SAY(finding, cause,
            "connections are refused: nothing listens at a peer URL, or a firewall rejects them");
    } else {
        triage_say_error(finding, error, words[fault].cause);
    }
}

static void say_known_error(struct model_finding *finding, const char *error)
{
    for (size_t i = 0; i < sizeof(known_errors) / sizeof(known_errors[0]); i++) {
        if (!error_sign_matches(error, known_errors[i].parts)) continue;
        SAY(finding, cause, "%s", known_errors[i].cause);
        SAY(finding, advice, "%s", known_errors[i].advice);
    }
}

static bool has_host_name(const char *url)
{
    const char *sign = strstr(url, "://");
    if (sign == NULL || strncmp(url, "http", 4) != 0) return false;
    const char *host = sign + strlen("://");
    return host[0] != '[' && host[strspn(host, "0123456789.")] != ':';
}

/* A name that leads to the wrong host causes the same refusals as a wrong data directory, and is checked sooner. */
static void suspect_name(struct model_finding *finding, const struct model_member *member)
{
    SAY(finding, cause, "the name in its peer URL %.80s leads to another host; or %s", member->peer_url,
        words[OTHER_CLUSTER].cause);
    SAY(finding, advice, "run getent hosts with that name on the others' hosts. If the address is right, %s",
        words[OTHER_CLUSTER].advice);
}

static void report(struct triage *triage, size_t at, enum fault fault)
{
    const struct model *model = triage->model;
    const struct model_member *member = model->members[at];
    uint64_t links = faulty_links(triage, at, fault);
    struct triage_names others = {.count = 0};
    bool is_dialed = true, is_told = member->report != NULL;
    /* A distance is a choice, as long as clients are served. */
    enum model_severity severity = fault == SLOW ? MODEL_NOTE
                                   : model->leader == 0 || (model->verdict.spare == 0 && fault <= CUT)
                                       ? MODEL_ALERT
                                       : MODEL_WARNING;
    struct model_finding *finding = triage_add(triage, severity, member->serial, "%s", "");
    if (member->is_up && member->leader == 0)
        triage_show(finding, "%s knows no leader, in term %" PRIu64, LABEL(member), member->term);
    for (size_t i = 0; i < model->member_count; i++) {
        if ((links >> i & 1) == 0) continue;
        triage_name(&others, model->members[i]);
        is_dialed &= link_of(model, model->members[i], member).state < LINK_ONE_WAY;
        is_told |= model->members[i]->report != NULL;
        show_link(model, finding, model->members[i], member);
        show_link(model, finding, member, model->members[i]);
    }
    say_what(finding, fault, member, others.text, is_dialed);
    say_why(finding, fault, best_error(model, member, links));
    if (fault == OTHER_CLUSTER && has_host_name(member->peer_url)) suspect_name(finding, member);
    for (size_t i = 0; i < model->member_count; i++) {
        if ((links >> i & 1) == 0) continue;
        say_known_error(finding, link_of(model, member, model->members[i]).error);
        /* Both sides get an error of TLS, but a member that waits for the others does not report its own. */
        if (fault == CERTIFICATE) say_known_error(finding, link_of(model, model->members[i], member).error);
    }
    if (fault == OTHER_CLUSTER && member->name[0] == 0) {
        SAY(finding, cause,
            "it was added, but has founded a cluster of its own, or runs on an old data directory");
        SAY(finding, advice,
            "stop it, move its data directory away, and start it with --initial-cluster-state=existing and "
            "the --initial-cluster that member add printed");
    }
    if (!is_told && member->is_up && fault >= CUT) {
        finding->resource = RESOURCE(UNSPECIFIED);
        SAY(finding, cause, "%s; or names or peer certificates. Which one, etcd says only in its log",
            words[fault].cause);
        SAY(finding, advice, "read the errors about \"remote peer\" in the log of %s; %s", LABEL(member),
            words[fault].advice);
    }
    triage_command(triage, finding, "member list -w table");
    SAY(finding, check, "this finding disappears");
    triage_explain(triage, at);
}

static void report_all(struct triage *triage, enum fault fault)
{
    const struct model *model = triage->model;
    for (;;) {
        size_t worst = 0;
        int most = 0;
        for (size_t i = 0; i < model->member_count; i++) {
            if (!model->members[i]->listed || triage_is_explained(triage, i) ||
                faulty_links(triage, i, fault) == 0)
                continue;
            int points = suspicion(triage, i);
            if (points <= most) continue;
            most = points;
            worst = i;
        }
        if (most == 0) return;
        report(triage, worst, fault);
    }
}

void rule_other_cluster(struct triage *triage)
{
    report_all(triage, OTHER_CLUSTER);
}

void rule_peer_certificate(struct triage *triage)
{
    report_all(triage, CERTIFICATE);
}

void rule_peer_name(struct triage *triage)
{
    report_all(triage, NAME);
}

void rule_partition(struct triage *triage)
{
    report_all(triage, CUT);
}

void rule_peer_url_wrong(struct triage *triage)
{
    report_all(triage, NOT_DIALED);
}

void rule_link_lossy(struct triage *triage)
{
    /* A member that runs on a copy of another's data takes that one's connections away. */
    for (size_t i = 0; i < triage->count; i++)
        if (strcmp(triage->found[i].id, "other-cluster") == 0) return;
    report_all(triage, LOSSY);
}

void rule_link_slow(struct triage *triage)
{
    report_all(triage, SLOW);
}
