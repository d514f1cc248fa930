/* Rules about which members reach each other. A fault of one member shows on all of its links, so the member with
 * the most bad links of a kind is blamed, and then the next one. */
#include "triage/error_signs.h"
#include "triage/failure.h"
#include "triage/links.h"
#include "triage/listening.h"
#include "triage/rules.h"
#include "triage/silent.h"
#include "triage/units.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#define CONNECTING 3.0 /* seconds after a start, in which the links come up */

#define PEER_REJECTED "rejected connection on peer"

/* From the most telling to the least. */
enum fault { OTHER_CLUSTER, CERTIFICATE, NAME, CUT, NOT_DIALED, LOSSY, SLOW, NO_FAULT };

static const struct {
    const char *everywhere, *cause, *advice;
} words[] = {
    [OTHER_CLUSTER] =
        {"cluster ids differ",
         "it runs on the data directory of another cluster or member, it was restored with other flags than "
         "the others, or another etcd has its address",
         "compare its --data-dir, --initial-cluster and --initial-cluster-token with the others', and start "
         "it on its own directory. Keep the other directory: it may be another cluster's only copy"},
    [CERTIFICATE] = {"TLS fails",
                     "a peer certificate that is not accepted for its dates, names, authority or purpose; "
                     "TLS on only one side",
                     "compare the scheme of --listen-peer-urls and the --peer-* flags on both sides. A "
                     "--peer-cert-file needs serverAuth and clientAuth: openssl x509 -noout -dates -serial "
                     "-subject -issuer -ext subjectAltName,extendedKeyUsage -in FILE"},
    [NAME] = {"names do not resolve",
              "the name in a peer URL is not in DNS or /etc/hosts there, or the name server does not answer",
              "run getent hosts NAME on the host that reports the error"},
    [CUT] = {"the links are cut",
             "a firewall or a routing problem between the peer URLs, an interface that is down or flaps",
             "on the host at each end, connect to the other's peer URL, as in curl PEER-URL/version; dmesg "
             "and ip "
             "-s -s link show an interface that flaps"},
    [NOT_DIALED] =
        {"new connections fail",
         "a firewall blocks new connections in one direction, or the peer URL in the member list is wrong",
         "compare the peer URL in the member list with --listen-peer-urls, and correct it with member "
         "update; if they agree, look for a firewall: curl PEER-URL/version"},
    [LOSSY] = {"packets or connections are lost",
               "a congested or faulty link, or a firewall that drops some packets or resets connections",
               "run ping -c 100 and mtr between the hosts, and look for errors in ip -s link. If only ping "
               "-s 1472 fails, their MTUs differ"},
    [SLOW] = {"the network is slow", "a congested link, or members that are far apart",
              "run ping between the hosts, and look for other traffic there. If the distance is intended, "
              "--heartbeat-interval should be about one round trip"},
};

/* Errors of a member's links that tell more than their kind of fault. */
static const struct {
    const char *parts, *cause, *advice;
} known_errors[] = {
    {"assign requested address", "its host has no local port left, or no address to connect from",
     "on its host, compare ss -s with sysctl net.ipv4.ip_local_port_range, and find who holds the ports with "
     "ss -tanp; then look at ip address"},
    {"connect: permission denied|connect: operation not permitted",
     "its own host forbids its connections: a firewall, SELinux, AppArmor or IPAddressDeny=",
     "on its host, look at nft list ruleset, at the audit log and at its unit"},
    {ERROR_SIGN_TLS_VERSIONS, "no TLS version or cipher suite suits both sides",
     "compare --tls-min-version, --tls-max-version and --cipher-suites on both sides; openssl s_client "
     "-connect ADDRESS shows what a peer port accepts"},
};

/* A member reads its certificate for each connection. */
static bool lacks_own_file(const char *error)
{
    return strncmp(error, "open ", 5) == 0;
}

static enum fault fault_of_error(const char *error)
{
    if (lacks_own_file(error)) return CERTIFICATE;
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
    return model_member_is_witness(member) || triage_knows_no_leader(member);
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

/* Whether the connection was accepted before this error. */
static bool is_taken(const char *error)
{
    return error_sign_matches(error, "EOF|reset by peer|malformed|TLS handshake|" FAILURE_PEER_STATUS);
}

/* A member may listen elsewhere than at its peer URL if that is forwarded, as into a container. So this counts only
 * if its address answers, or if nobody has come in since its start. */
static bool listens_elsewhere(const struct model_member *member, const char *error)
{
    const Cetcdpb__Report *report = member->report;
    if (report == NULL || listening_at(report->listen_peer_urls, member->peer_url) != MODEL_NO) return false;
    bool was_reached = false;
    for (size_t i = 0; i < report->n_links; i++)
        was_reached |= strcmp(report->links[i]->send_error, FAILURE_PEER_NEVER) != 0;
    return !was_reached || is_taken(error) || strstr(error, "connection refused") != NULL;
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
    if (worst == LINK_CUT && !is_mutual &&
        (listens_elsewhere(a, back.error) || listens_elsewhere(b, there.error)))
        return NOT_DIALED;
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
        links += 2 * lacks_own_file(link_of(triage->model, member, other).error);
    }
    return 4 * links +
           2 * (member->experience.is_bad || member->experience.reads_failed > 0 || member->late_pages != 0 ||
                !member->is_up) +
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
        triage_show(finding, "%s to %s: %s of packets lost, round trip %s%s", LABEL(from), LABEL(to),
                    units_percent(link.loss).text, units_seconds(link.round_trip).text,
                    link.breaks > 0 ? ", connections have broken lately" : "");
}

/* Why a connection that was open has ended, if that tells more than the usual errors do. */
static void show_logged(struct model_finding *finding, const struct model_member *by,
                        const struct model_member *about)
{
    for (size_t i = 0; by->report != NULL && i < by->report->n_conditions; i++) {
        const Cetcdpb__Condition *condition = by->report->conditions[i];
        if (condition->peer != about->id || condition->detail[0] == 0 ||
            triage_tally(condition->recent, condition->n_recent, 10, 0).count == 0 ||
            error_sign_matches(condition->detail,
                               "EOF|nothing was heard|was closed|reset by peer|broken pipe|dial "))
            continue;
        triage_show(finding, "%s logged about %s: %s: %s", LABEL(by), LABEL(about), condition->message,
                    condition->detail);
        return;
    }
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
        SAY(finding, text, "%s cannot open connections to %s, though it takes theirs", name.text, others);
    if (fault == LOSSY)
        SAY(finding, text, "packets or connections are lost between %s and %s", name.text, others);
    if (fault == SLOW) SAY(finding, text, "the network is slow between %s and %s", name.text, others);
}

/* An error on a link, and who has it with whom. */
struct complaint {
    const char *error;
    const struct model_member *by, *about;
};

/* The log puts the caller's address first. */
static const char *without_address(const char *detail)
{
    const char *end = strstr(detail, ": ");
    return end != NULL && end > detail && end[-1] >= '0' && end[-1] <= '9' && strchr(detail, ' ') == end + 1
               ? end + 2
               : detail;
}

/* Of a refused handshake the caller learns only an alert. The reason is in the log of the member that refuses. */
static struct complaint complaint_of(const struct model *model, const struct model_member *from,
                                     const struct model_member *to)
{
    struct link link = link_of(model, from, to);
    const char *reason = triage_logged(to, PEER_REJECTED, CONNECTING);
    bool is_refused = strstr(link.error, "remote error") != NULL || hangs_up_for_tls(link, to);
    if (is_refused && reason != NULL && strstr(reason, "certificate") != NULL &&
        strstr(reason, "remote error") == NULL)
        return (struct complaint){without_address(reason), to, from};
    return (struct complaint){link.error, from, to};
}

/* Whether a member has checked a certificate or cannot read its own, and says what is wrong with it. */
static bool judges_certificate(const char *error)
{
    return (lacks_own_file(error) || error_sign_matches(error, "x509: |certificate")) &&
           strstr(error, "remote error") == NULL;
}

/* The one that tells most, on the links between the member and those of the mask. Its error may be empty. */
static struct complaint best_complaint(const struct model *model, const struct model_member *member,
                                       uint64_t links)
{
    struct complaint best = {"", member, member};
    for (size_t i = 0; i < model->member_count; i++) {
        if ((links >> i & 1) == 0) continue;
        const struct complaint both[] = {complaint_of(model, model->members[i], member),
                                         complaint_of(model, member, model->members[i])};
        for (size_t k = 0; k < 2; k++)
            if ((best.error[0] == 0 && both[k].error[0] != 0) ||
                (judges_certificate(both[k].error) && !judges_certificate(best.error)))
                best = both[k];
    }
    return best;
}

static void say_certificate(struct model_finding *finding, struct complaint complaint)
{
    const struct model_label by = model_member_label(complaint.by),
                             about = model_member_label(complaint.about);
    const char *error = complaint.error;
    SAY(finding, cause, "%s refuses the peer certificate of %s: %s", by.text, about.text, error);
    if (lacks_own_file(error)) {
        SAY(finding, cause, "%s cannot read its own peer certificate or key: %s", by.text, error);
        SAY(finding, advice,
            "put that file back, readable for etcd. Restart no member before that: open connections still "
            "work, new ones do not");
    } else if (error_sign_matches(error, "unknown authority"))
        SAY(finding, advice,
            "the --peer-trusted-ca-file of %s must hold the issuer of the --peer-cert-file of %s; openssl "
            "verify -CAfile CA FILE checks it. While authorities change, every member needs both",
            by.text, about.text);
    else if (error_sign_matches(error, "expired|not yet valid"))
        SAY(finding, advice,
            "compare openssl x509 -noout -dates -in FILE for the --peer-cert-file of %s with the clock of "
            "%s; renew the certificate, or set the clock",
            about.text, by.text);
    else if (error_sign_matches(error, "revoked"))
        SAY(finding, advice, "give %s a new --peer-cert-file and key, or correct the --peer-crl-file of %s",
            about.text, by.text);
    else if (error_sign_matches(error, "certificate is valid for|wanted to match|SANs|does not match any"))
        SAY(finding, advice,
            "issue the --peer-cert-file of %s anew, with the host of its peer URL and the address that it "
            "calls from in subjectAltName",
            about.text);
    else if (error_sign_matches(error, "certificate authentication failed|allowed"))
        SAY(finding, advice,
            "compare --peer-cert-allowed-cn and --peer-cert-allowed-hostname of %s with the names in the "
            "--peer-cert-file of %s",
            by.text, about.text);
}

/* Decides between the flags and the network, if the members tell enough. Returns whether they do. */
static bool say_why_not_dialed(const struct model *model, struct model_finding *finding,
                               struct complaint complaint)
{
    const struct model_member *called = complaint.about;
    const char *proxy = link_of(model, complaint.by, called).proxy;
    const char *listeners = called->report == NULL ? "" : called->report->listen_peer_urls;
    enum model_answer listens = listening_at(listeners, called->peer_url);
    if (proxy[0] != 0) {
        finding->resource = RESOURCE(SETTINGS);
        SAY(finding, cause,
            "%s calls the other members through the proxy %s, which its environment names: %s",
            LABEL(complaint.by), proxy, complaint.error);
        SAY(finding, advice,
            "restart it without HTTP_PROXY and HTTPS_PROXY, or with the members' hosts in NO_PROXY");
    } else if (listens_elsewhere(called, complaint.error) && is_taken(complaint.error) &&
               listening_at(called->report->listen_client_urls, called->peer_url) != MODEL_YES &&
               listening_at(listeners, strstr(called->peer_url, "//") == NULL
                                           ? ""
                                           : strstr(called->peer_url, "//") + 2) == MODEL_NO) {
        SAY(finding, cause,
            "%s listens at %s, and what answers at its peer URL does not pass the connections on: %s",
            LABEL(called), listeners, complaint.error);
        SAY(finding, advice,
            "find that program with ss -ltnp on its host. If it should forward to the member, read its log "
            "and mend it; otherwise correct the peer URL with member update");
    } else if (listens_elsewhere(called, complaint.error)) {
        finding->resource = RESOURCE(SETTINGS);
        SAY(finding, cause, "%s does not listen at its peer URL %s, but at %s", LABEL(called),
            called->peer_url, listeners);
        SAY(finding, advice,
            "restart it with --listen-peer-urls that fit its peer URL, or correct that URL with member "
            "update; or mend whatever should forward that address to it");
        if (listening_at(called->report->listen_client_urls, called->peer_url) == MODEL_YES)
            SAY(finding, advice,
                "its --listen-client-urls have that address: restart it with the two flags exchanged, or "
                "correct its peer URL with member update");
    } else if (listens == MODEL_YES && (strstr(complaint.error, "connection refused") != NULL ||
                                        (link_of(model, complaint.by, called).state == LINK_ONE_WAY &&
                                         strncmp(complaint.error, "dial ", 5) == 0))) {
        SAY(finding, cause,
            "%s listens on the port of its peer URL, so a firewall rejects or drops the connections, or the "
            "address %s leads to another host",
            LABEL(called), called->peer_url);
        SAY(finding, advice,
            "look at the firewalls on the hosts of %s and %s (nft list ruleset) and between them. If it has "
            "moved, correct its peer URL with member update",
            LABEL(complaint.by), LABEL(called));
    } else {
        return false;
    }
    return true;
}

/* A kind of fault has many causes, so it gives only the candidates, unless the error decides. */
static void say_why(const struct model *model, struct model_finding *finding, enum fault fault,
                    struct complaint complaint)
{
    const char *error = complaint.error;
    bool is_blocked = fault == CUT || fault == NOT_DIALED;
    SAY(finding, advice, "%s", words[fault].advice);
    if ((is_blocked || (fault == CERTIFICATE && !judges_certificate(error))) &&
        say_why_not_dialed(model, finding, complaint))
        return;
    if (fault == OTHER_CLUSTER) {
        SAY(finding, cause, "%s", words[fault].cause);
    } else if (fault == CERTIFICATE && judges_certificate(error)) {
        say_certificate(finding, complaint);
    } else if (strstr(error, FAILURE_PEER_STATUS) != NULL) {
        triage_say_error(finding, error,
                         "a proxy that does not reach the member, a peer URL that leads to a client port or "
                         "another program, a member that does not know the caller yet");
        SAY(finding, advice,
            "compare the peer URL in the member list with --listen-peer-urls, and correct it with member "
            "update; if a proxy is between them, read its log");
    } else if (is_blocked && strstr(error, "nothing was heard") != NULL) {
        triage_say_error(finding, error,
                         "a firewall, a route or an interface that has just failed; a proxy that buffers the "
                         "streams; MTUs that differ");
        SAY(finding, advice,
            "%s. If curl gets an answer, turn off the buffering of a proxy in between, or try ping -M do -s "
            "1472",
            words[fault].advice);
    } else if (is_blocked && is_taken(error)) {
        triage_say_error(finding, error,
                         "a proxy or firewall that takes the connections and then ends or alters them, "
                         "another program at that address, TLS on only one side");
        SAY(finding, advice,
            "run curl -v PEER-URL/version on the hosts of the others, and look at what lies between the "
            "members");
    } else if (is_blocked && strstr(error, "connection refused") != NULL) {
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

/* The flag counts only at the first start. Returns the URLs that the member wants; NULL: the list has one of them. */
static const char *new_peer_urls(const struct model_member *member)
{
    const char *told = member->report == NULL ? "" : member->report->advertise_peer_urls;
    bool is_new = told[0] != 0 && strcasestr(told, member->peer_url) == NULL &&
                  listening_at(member->report->listen_peer_urls, member->peer_url) != MODEL_YES;
    return is_new && triage_is_word(bytes_from_string(told)) ? told : NULL;
}

static void say_moved(struct triage *triage, struct model_finding *finding, const struct model_member *member)
{
    const struct model *model = triage->model;
    finding->resource = RESOURCE(SETTINGS);
    SAY(finding, cause,
        "%s has moved to %s, but the member list still has %s: a changed flag does not change the list",
        LABEL(member), new_peer_urls(member), member->peer_url);
    if (model->verdict.reads != MODEL_NO) {
        SAY(finding, advice, "put the new URL into the member list, or restart it at the old one");
        triage_command(triage, finding, "member update %" PRIx64 " --peer-urls=%s", member->id,
                       new_peer_urls(member));
        return;
    }
    struct buf list = {0};
    for (size_t i = 0; i < model->member_count; i++) {
        const struct model_member *other = model->members[i];
        if (other->listed)
            buf_printf(&list, "%s%s=%s", list.size > 0 ? "," : "", LABEL(other),
                       new_peer_urls(other) != NULL ? new_peer_urls(other) : other->peer_url);
    }
    SAY(finding, advice,
        "there is no quorum to change the list. Stop all members, run etcdutl member update --data-dir DIR "
        "%s on each, and start them (recovery.md)",
        buf_string(&list));
    buf_deinit(&list);
}

/* The others reach each other at their peer URLs, so those are right. */
static void blame_own_host(struct model_finding *finding, const struct model_member *member)
{
    SAY(finding, cause,
        "a firewall, a route or a wrong name on the host of %s stops the connections that it opens",
        LABEL(member));
    SAY(finding, advice,
        "on that host, run curl PEER-URL/version for another member, and look at nft list ruleset and ip "
        "route");
}

/* It has no data of this cluster yet. The first start has fixed its ids, so other flags alone change nothing. */
void triage_say_never_joined(struct model_finding *finding, const struct model_member *member)
{
    bool is_founder = member->name[0] != 0;
    SAY(finding, cause, "%s %s", LABEL(member),
        is_founder ? "was left out of a restore, runs on an old data directory, or was first started with "
                     "another --initial-cluster or --initial-cluster-token than the others"
                   : "was added, but has founded a cluster of its own, or runs on an old data directory");
    SAY(finding, advice,
        "stop %s, and move its data directory away; keep it, since it may hold writes that the others lack. "
        "Then %s",
        LABEL(member),
        is_founder
            ? "let it begin as the others did: empty, with their --initial-cluster and "
              "--initial-cluster-token, or, if they were restored, from their snapshot with those flags"
            : TRIAGE_JOIN);
}

/* A member whose own network is bad may seem cut off from one member, and only lose packets to the next. */
static void show_lesser_faults(const struct triage *triage, struct model_finding *finding, size_t at,
                               enum fault fault)
{
    uint64_t links = 0;
    while (++fault < NO_FAULT) links |= faulty_links(triage, at, fault);
    if (links != 0)
        triage_show(finding, "its links to %s are bad, too, which points to its own host",
                    triage_names_of(triage->model, links).text);
}

/* The advice has a placeholder, since it serves for any member. */
static void name_peer_url(struct model_finding *finding, const char *url)
{
    char advice[sizeof(finding->advice)];
    memcpy(advice, finding->advice, sizeof(advice));
    const char *at = strstr(advice, "PEER-URL");
    if (at != NULL && strstr(advice, "for another member") == NULL && triage_is_word(bytes_from_string(url)))
        SAY(finding, advice, "%.*s%s%s", (int)(at - advice), advice, url, at + strlen("PEER-URL"));
}

static struct model_finding *report(struct triage *triage, size_t at, enum fault fault)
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
    if (!member->is_up && member->endpoint[0] != 0 && !model_member_waits(member))
        triage_show(finding, "clients do not reach %s either: %s", LABEL(member), error_sign_words(member));
    if (model->verdict.reads == MODEL_NO && fault <= CUT)
        triage_show(finding, "no members that reach each other are a majority, so there is no quorum");
    if (member->is_up && member->leader == 0)
        triage_show(finding, "%s knows no leader, in term %" PRIu64, LABEL(member), member->term);
    for (size_t i = 0; i < model->member_count; i++) {
        if ((links >> i & 1) == 0) continue;
        triage_name(&others, model->members[i]);
        is_dialed &= link_of(model, model->members[i], member).state < LINK_ONE_WAY;
        is_told |= model->members[i]->report != NULL;
        show_link(model, finding, model->members[i], member);
        show_link(model, finding, member, model->members[i]);
        if (others.count == 1) show_logged(finding, model->members[i], member);
    }
    if (fault >= LOSSY) triage_show(finding, "the peer URL of %s is %s", LABEL(member), member->peer_url);
    if (fault == CUT || fault == LOSSY) show_lesser_faults(triage, finding, at, fault);
    say_what(finding, fault, member, others.text, is_dialed);
    say_why(model, finding, fault, best_complaint(model, member, links));
    if (fault == NOT_DIALED && is_dialed && others.count > 1 && finding->resource == RESOURCE(LINK))
        blame_own_host(finding, member);
    if (fault == OTHER_CLUSTER && has_host_name(member->peer_url)) suspect_name(finding, member);
    for (size_t i = 0; i < model->member_count; i++) {
        if ((links >> i & 1) == 0) continue;
        say_known_error(finding, link_of(model, member, model->members[i]).error);
        /* Both sides get an error of TLS, but a member that waits for the others does not report its own. */
        if (fault == CERTIFICATE) say_known_error(finding, link_of(model, model->members[i], member).error);
    }
    if (fault == OTHER_CLUSTER && member->client_url[0] == 0) triage_say_never_joined(finding, member);
    name_peer_url(finding, member->peer_url);
    if (!is_told && member->is_up && fault >= CUT) {
        finding->resource = RESOURCE(UNSPECIFIED);
        SAY(finding, cause, "%s; or names or peer certificates. Which one, etcd says only in its log",
            words[fault].cause);
        SAY(finding, advice, "read the errors about \"remote peer\" in the logs of %s and %s; %s",
            LABEL(member), others.text, words[fault].advice);
    }
    triage_command(triage, finding, "member list -w table");
    if ((fault == CUT || fault == NOT_DIALED) && new_peer_urls(member) != NULL && !is_dialed)
        say_moved(triage, finding, member);
    SAY(finding, check, "this finding disappears");
    triage_explain(triage, at);
    return finding;
}

/* The members that are not explained yet, if they are more than two and every link between them has the fault. */
static uint64_t all_alike(const struct triage *triage, enum fault fault)
{
    uint64_t left = 0;
    for (size_t i = 0; i < triage->model->member_count; i++)
        if (triage->model->members[i]->listed && !triage_is_explained(triage, i)) left |= UINT64_C(1) << i;
    for (size_t i = 0; i < triage->model->member_count; i++)
        if ((left >> i & 1) != 0 && (faulty_links(triage, i, fault) | UINT64_C(1) << i) != left) return 0;
    return __builtin_popcountll(left) > 2 ? left : 0;
}

/* No member is more at fault than another, so the first one's links serve as the example. */
static void report_everywhere(struct triage *triage, uint64_t members, enum fault fault)
{
    const struct triage_names names = triage_names_of(triage->model, members);
    struct model_finding *finding = report(triage, (size_t)__builtin_ctzll(members), fault);
    char advice[sizeof(finding->advice)];
    memcpy(advice, finding->advice, sizeof(advice));
    finding->member = finding->subject = 0;
    SAY(finding, text, "%s between all of %s", words[fault].everywhere, names.text);
    if (strstr(advice, "all members") == NULL)
        SAY(finding, advice, "%s. Do the same for the other members", advice);
    triage->explained |= members;
}

static void report_all(struct triage *triage, enum fault fault)
{
    const struct model *model = triage->model;
    uint64_t everywhere = all_alike(triage, fault);
    if (everywhere != 0) report_everywhere(triage, everywhere, fault);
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
