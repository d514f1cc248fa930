#include "triage/error_signs.h"

#include "triage/failure.h"

#include <string.h>

#define OR_LOCAL       ". On the member's own host, leave out --endpoints, or give --local"
#define SET_UP_SO      "the member is set up so, and this client is not"
#define NO_RESTART     "; etcd reads its files for each connection, so no restart is needed"
#define USE_CLIENT_URL "give a URL of the member's --listen-client-urls, usually with port 2379"

/* In both tables the first row that matches counts, and the last one matches all. A "remote error" is the
 * member's word about this client; any other is this client's word about the member. */
static const struct error_sign of_tls[] = {
    {FAILURE_WANTS_CERTIFICATE, "TLS needed", FAILURE_WANTS_CERTIFICATE, SET_UP_SO,
     "use https://, and give --cacert, --cert and --key" OR_LOCAL, false},
    {FAILURE_WANTS_TLS, "TLS needed", FAILURE_WANTS_TLS, SET_UP_SO,
     "use https://, and give --cacert unless the system trusts its CA" OR_LOCAL, false},
    {"certificate required", "certificate needed", "the port wants a TLS client certificate", SET_UP_SO,
     "give --cert and --key" OR_LOCAL, false},
    {FAILURE_LACKS_TLS "|does not look like a TLS handshake", "no TLS there", FAILURE_LACKS_TLS,
     "its --listen-client-urls begin with http://, which switches TLS off even if it has a certificate",
     "use http:// and leave out --cacert, --cert and --key; or restart the member with https:// URLs", false},
    {"remote error: tls: expired", "certificate expired",
     "this client's certificate is refused as expired or not yet valid",
     "the certificate in --cert was not renewed in time or is not valid yet, or the member's clock is wrong",
     "compare openssl x509 -noout -dates -in FILE with the member's clock, and renew it if it has ended. The "
     "member's files need no change",
     false},
    {"remote error: tls: unknown certificate authority", "certificate refused",
     "this client's certificate is from an authority that is not trusted",
     "the member's --trusted-ca-file lacks the issuer of --cert, which may be for another cluster or service",
     "give a --cert and --key from that authority; openssl verify -CAfile CA FILE checks one" OR_LOCAL,
     false},
    {"remote error: tls: revoked", "certificate refused", "this client's certificate is refused as revoked",
     "it is in the member's --client-crl-file, or the member cannot read that file",
     "get a new --cert and --key; the member's log says if the file is at fault", false},
    {"tls: bad certificate|tls: unsupported certificate|tls: unknown certificate", "certificate refused",
     "this client's certificate is missing or refused",
     "one of: no --cert was given; it has expired, is revoked, is from another authority or is not made for "
     "clients (clientAuth); its name is not allowed",
     "the member's log says which, at \"rejected connection\"; or run openssl verify -purpose sslclient "
     "-CAfile CA FILE" OR_LOCAL,
     false},
    {"remote error: tls: internal error", "TLS refused", "the member cannot use its own certificate",
     "its --cert-file or --key-file is missing or unreadable, or only one of the two was replaced",
     "its log names the file; put the pair right" NO_RESTART, false},
    {ERROR_SIGN_TLS_VERSIONS, "TLS refused", "no TLS version or cipher suite suits both sides",
     "the member's --tls-min-version, --tls-max-version or --cipher-suites, or those of a proxy before it",
     "openssl s_client -connect ADDRESS shows what the port accepts", false},
    {" is before ", "certificate too new", "the member's certificate is not valid yet",
     "this machine's clock is behind, or that of the machine which issued the certificate is ahead",
     "compare date on both, and synchronize the clocks", true},
    {"has expired", "certificate expired", "certificate expired",
     "it was not renewed in time, or this machine's clock is wrong",
     "replace the member's --cert-file and --key-file" NO_RESTART, true},
    {"unknown authority", "certificate not trusted", "this client does not trust the member's certificate",
     "one of: --cacert is missing or is not its issuer; the member's --cert-file lacks the intermediate "
     "certificate; the member has made it itself (--auto-tls)",
     "openssl s_client -showcerts -connect ADDRESS shows what it sends. Give its authority as --cacert, or "
     "append the intermediate to its --cert-file" OR_LOCAL,
     true},
    {"wanted to match|certificate is valid for|IP SANs|Common Name", "name not in certificate",
     "the member's certificate lacks the name of the endpoint",
     "the certificate was made for other names or addresses, as when a load balancer or a new address is "
     "used",
     "use a name that it has, or issue it anew with this one among its subjectAltName" NO_RESTART, true},
    {"x509: ", "certificate not trusted", "this client refuses the member's certificate", NULL,
     "look at the member's --cert-file with openssl x509 -noout -text -in FILE, and issue it anew; it must "
     "allow serverAuth",
     true},
    {"", "TLS refused", "the TLS handshake fails", NULL,
     "compare --cacert, --cert, --key and the scheme of the endpoints with the member's flags", false},
};

static const struct error_sign of_others[] = {
    {"missing port|too many colons|invalid port|unknown port", "wrong endpoint", "this is no valid address",
     "an endpoint needs a host and a port, and an IPv6 address needs brackets",
     "write it as HOST:2379 or [ADDRESS]:2379", false},
    {"connect: network is unreachable", "no route", "this machine has no route there",
     "its interface, VPN or default route is down; that says nothing about the members",
     "run ip route get with the address, and bring this machine's network back", false},
    {"connect: operation not permitted|connect: permission denied", "not permitted",
     "this machine does not permit the connection",
     "a firewall or a security policy on this machine, or the permissions of a unix socket; that says "
     "nothing about the members",
     "look at nft list ruleset and the audit log here, or at the socket's owner", false},
    {"connect: cannot assign requested address", "no local port",
     "this machine has no local port left, or no address to connect from",
     "a program here holds all ports, or the address is gone; that says nothing about the members",
     "compare ss -s with sysctl net.ipv4.ip_local_port_range, and find who holds the ports with ss -tanp; "
     "then look at ip address",
     false},
    {"lookup ", "unknown name", "the name does not resolve",
     "it is mistyped, it is known only inside another network, or the name server does not answer",
     "run time getent hosts with the name, and look at /etc/resolv.conf; or give an address", false},
    {"server preface|handshake failed", "no member there", "the port takes connections, but closes them",
     "a load balancer, gateway or tunnel that reaches no member; a member that is stopping; or another "
     "program",
     "give the members' own addresses as endpoints; ss -ltnp on that host names the program", false},
    {"", NULL, NULL, NULL, NULL, false},
};

static const struct error_sign mixed_schemes = {
    .brief = "mixed schemes",
    .text = "this client speaks TLS to a port without",
    .cause = "the endpoints mix http:// and https://, and the client takes the first one's scheme for all",
    .advice = "give only endpoints of one scheme"};
static const struct error_sign only_metrics = {
    .brief = "not a client port",
    .text = "the port serves metrics, but no gRPC",
    .cause = "it is in --listen-metrics-urls or --listen-client-http-urls, or a proxy forwards only HTTP/1",
    .advice = USE_CLIENT_URL};
static const struct error_sign only_pages = {.brief = "not a client port",
                                             .text = "the port answers HTTP, but not as a member does",
                                             .cause =
                                                 "it is a peer port (usually 2380), a web server, or an HTTP "
                                                 "proxy that reaches no member or does not forward gRPC",
                                             .advice = USE_CLIENT_URL};

bool error_sign_matches(const char *error, const char *signs)
{
    for (size_t size;; signs += size + 1) {
        size = strcspn(signs, "|");
        if (memmem(error, strlen(error), signs, size) != NULL) return true;
        if (signs[size] == 0) return false;
    }
}

const char *error_sign_words(const struct model_member *member)
{
    const char *why = member->is_up ? member->metrics.why : member->status.why;
    return why[0] == 0 ? "no answer in time" : why;
}

const struct error_sign *error_sign_of(const struct model_member *member)
{
    enum model_trouble trouble = member->is_up ? member->metrics.trouble : member->trouble;
    const struct error_sign *row = trouble == MODEL_TLS || trouble == MODEL_EXPIRED ? of_tls : of_others;
    /* A member that is busy or stopping has answered before. */
    if (trouble == MODEL_OTHER_TROUBLE && member->status.answered == 0 && !member->advertised.good) {
        if (member->metrics.good)
            return strstr(member->status.why, "authentication handshake") != NULL &&
                           strncmp(member->endpoint, "http:", 5) == 0
                       ? &mixed_schemes
                       : &only_metrics;
        if (strstr(member->metrics.why, FAILURE_HTTP_STATUS) != NULL) return &only_pages;
    }
    while (!error_sign_matches(error_sign_words(member), row->parts)) row++;
    return row;
}
