#include "tools/host/joining.h"

#include "base/arena_text.h"
#include "base/array.h"
#include "base/duration.h"
#include "client/endpoint.h"
#include "http/http1.h"
#include "tls/tls.h"
#include "tools/host/host_internal.h"
#include "tools/host/installer.h"
#include "tools/triage/error_signatures.h"

#include <jansson.h>
#include <netdb.h>
#include <stdlib.h>

#define PROBE_TIMEOUT (2 * SECOND)

/* ---- Checking the new member's peer URL ---- */

/* Replaces the URL's host name by its numeric address, so that two spellings compare equal. Prefers IPv4.
 * Returns false if the name does not resolve. */
static bool resolve(struct host_url *url, struct arena *arena)
{
    struct addrinfo *found;
    char address[NI_MAXHOST];
    if (url->is_socket ||
        getaddrinfo(url->name, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found) != 0)
        return false;
    const struct addrinfo *chosen = found;
    while (chosen->ai_family != AF_INET && chosen->ai_next != NULL) chosen = chosen->ai_next;
    if (getnameinfo(chosen->ai_addr, chosen->ai_addrlen, address, sizeof(address), NULL, 0, NI_NUMERICHOST) ==
        0)
        url->name = arena_strdup(arena, address);
    freeaddrinfo(found);
    return true;
}

/* Bits for what a URL has in common with any URL of a list; see `compare_urls`. */
enum { SAME_SCHEME = 1, SAME_PORT = 2, SAME_ADDRESS = 4, BOTH_LOOPBACK = 8 };

static unsigned compare_urls(const struct host_url *url, char *const *others, size_t count,
                             struct arena *arena)
{
    unsigned shared = 0;
    for (size_t i = 0; i < count; i++) {
        struct host_url other = host_url_parse(arena, others[i]);
        (void)resolve(&other, arena);
        if (other.is_secure == url->is_secure) shared |= SAME_SCHEME;
        if (host_is_loopback(other.name) && host_is_loopback(url->name)) shared |= BOTH_LOOPBACK;
        if (strcmp(other.port, url->port) != 0) continue;
        shared |= strcasecmp(other.name, url->name) == 0 ? SAME_PORT | SAME_ADDRESS : SAME_PORT;
    }
    return shared;
}

struct probe {
    bool is_over;
    int status;     /* the HTTP status; 0: no answer */
    enum sign sign; /* the kind of error, as classified by sign_of */
};

static void on_probed(struct http1_client_request *request, const struct error *error)
{
    *(struct probe *)http1_client_request_context(request) =
        (struct probe){true, http1_client_request_status(request),
                       sign_of(AT_PEER, error != NULL ? error->text : "")};
}

static struct probe probe(const char *url, const struct client_tls_options *options, struct arena *arena)
{
    static const struct http1_client_handler handler = {.on_done = on_probed};
    struct probe result = {0};
    struct endpoint endpoint;
    struct tls *tls = NULL;
    if (!endpoint_parse(url, &endpoint)) return result;
    if (host_url_parse(arena, url).is_secure) error_free(client_tls_new(options, &log_discard, &tls));

    struct loop *loop = loop_new();
    const struct http1_client_config config = {.address = endpoint.address,
                                               .security = tls != NULL ? tls_http1_security(tls) : NULL};
    const struct http1_client_options request = {.method = "GET",
                                                 .target = "/version",
                                                 .deadline = clock_monotonic() + PROBE_TIMEOUT,
                                                 .handler = &handler,
                                                 .context = &result};
    struct http1_client *client = http1_client_new(loop, &config);
    http1_client_request(client, &request);
    while (!result.is_over) loop_run_once(loop, SECOND);

    http1_client_free(client);
    loop_free(loop);
    tls_free(tls);
    endpoint_deinit(&endpoint);
    return result;
}

/* Probes the new peer URL, where usually nothing listens yet, and returns what is wrong with it, or NULL.
 * Peers may have a CA of their own, so a TLS error counts only if probing the existing members does not give
 * the same error. */
static const char *check_listener(const char *url, const Etcdserverpb__MemberListResponse *list,
                                  const struct client_tls_options *tls, struct arena *arena)
{
    struct probe found = probe(url, tls, arena);
    if (found.status == 200) return "a server already answers there, although no member has that address";
    if (sign_entry(found.sign)->resource != CETCDPB__RESOURCE__CERTIFICATES) return NULL;
    for (size_t i = 0; i < list->n_members; i++)
        if (list->members[i]->n_peerurls > 0 &&
            probe(list->members[i]->peerurls[0], tls, arena).sign == found.sign)
            return NULL;
    return arena_printf(arena, "something listens there, and %s", sign_entry(found.sign)->meaning);
}

/* Returns why a member on another host could not call one of the members that stay, or NULL. */
static const char *check_members_are_routable(const Etcdserverpb__MemberListResponse *list,
                                              const Etcdserverpb__Member *leaving, struct arena *arena)
{
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        bool has_only_loopback = member->n_peerurls > 0;
        for (size_t k = 0; k < member->n_peerurls; k++)
            has_only_loopback &= host_is_loopback(host_url_parse(arena, member->peerurls[k]).name);
        if (has_only_loopback && member != leaving)
            return arena_printf(arena,
                                "that host cannot reach the member at %s, a loopback address; first run "
                                "`etcdctl member update %llx --peer-urls=URL`",
                                arena_shell_word(arena, member->peerurls[0]), (unsigned long long)member->id);
    }
    return NULL;
}

const char *joining_check_url(const char *text, const Etcdserverpb__MemberListResponse *list,
                              const Etcdserverpb__Member *leaving, const struct client_tls_options *tls,
                              struct arena *arena)
{
    struct host_url url = host_url_parse(arena, text);
    if (url.is_socket) return NULL;
    char *end;
    long port = strtol(url.port, &end, 10);
    if (*end != 0 || port < 1 || port > UINT16_MAX) return "its port is not between 1 and 65535";
    if (host_is_wildcard(url.name)) return "that address is only for listening; give the host's own";

    /* Test for loopback before resolving the name, because many hosts resolve their own name to a loopback
     * address. */
    bool is_loopback = host_is_loopback(url.name), resolves = resolve(&url, arena);
    unsigned with_peers = 0, with_clients = 0;
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        unsigned shared = compare_urls(&url, member->peerurls, member->n_peerurls, arena);
        if ((shared & SAME_ADDRESS) != 0 && member != leaving)
            return arena_printf(arena, "that is the address of the member %s",
                                arena_shell_word(arena, member->name));
        with_peers |= shared;
        with_clients |= compare_urls(&url, member->clienturls, member->n_clienturls, arena);
    }

    if ((with_peers & SAME_SCHEME) == 0)
        return arena_printf(arena, "the other members use %s", url.is_secure ? "http://" : "https://");
    if (is_loopback && (with_peers & BOTH_LOOPBACK) == 0)
        return "members on other hosts cannot reach a loopback address";
    if ((with_clients & SAME_ADDRESS) != 0 || (with_clients & ~with_peers & SAME_PORT) != 0)
        return arena_printf(arena, "%ld is a client port in this cluster; give the peer port", port);
    if (!resolves) return "its name does not resolve on this host";
    bool is_on_other_host = !is_loopback && !host_is_own(url.name);
    const char *unroutable = is_on_other_host ? check_members_are_routable(list, leaving, arena) : NULL;
    if (unroutable != NULL) return unroutable;
    return (with_peers & SAME_ADDRESS) != 0 ? NULL : check_listener(text, list, tls, arena);
}

/* ---- Writing the new member's settings ---- */

static enum joining_form form_of(const struct host_member *member)
{
    if (member == NULL || member->distribution != HOST_BY_HAND) return JOINING_FLAGS;
    if (member->settings[HOST_CONFIG_FILE][0] != 0) return JOINING_YAML;
    return member->uses_variables ? JOINING_ENVIRONMENT : member->is_pod ? JOINING_MANIFEST : JOINING_FLAGS;
}

enum joining_form joining_find_form(const char *root, const Etcdserverpb__MemberListResponse *list,
                                    struct arena *arena, const char **place)
{
    struct host *host = arena_alloc(arena, sizeof(*host));
    const struct host_member *local = NULL;
    host_init(host, root);
    host_scan(host);
    for (size_t i = 0; i < list->n_members && local == NULL; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        local = host_member_at(host, member->n_clienturls > 0 ? member->clienturls[0] : "", member->name,
                               member->n_peerurls > 0 ? member->peerurls[0] : "");
    }

    enum joining_form form = form_of(local);
    *place =
        local == NULL || local->is_untrusted ? "" : installer_step(host, local, INSTALLER_SETTINGS, arena);
    host_deinit(host);
    return form;
}

/* Quotes a text for YAML, by writing it as a JSON string, which is valid YAML too. */
static const char *yaml_string(struct arena *arena, const char *text)
{
    json_t *string = json_string(text);
    char *dumped = json_dumps(string, JSON_ENCODE_ANY | JSON_ENSURE_ASCII);
    const char *quoted = dumped != NULL ? arena_strdup(arena, dumped) : arena_shell_word(arena, text);
    free(dumped);
    json_decref(string);
    return quoted;
}

const char *joining_write(const struct joining_settings *settings, enum joining_form form,
                          struct arena *arena)
{
    const struct {
        const char *flag, *variable, *value;
    } rows[] = {
        {"name", "ETCD_NAME", settings->name},
        {"initial-cluster-state", "ETCD_INITIAL_CLUSTER_STATE", "existing"},
        {"initial-advertise-peer-urls", "ETCD_INITIAL_ADVERTISE_PEER_URLS", settings->peer_urls},
        {"advertise-client-urls", "ETCD_ADVERTISE_CLIENT_URLS", settings->client_urls},
        {"initial-cluster", "ETCD_INITIAL_CLUSTER", settings->cluster},
    };
    struct buf out = {0};
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        const char *flag = rows[i].flag, *value = rows[i].value;
        if (value[0] == 0) continue;
        if (form == JOINING_ENVIRONMENT)
            buf_printf(&out, "%s=%s\n", rows[i].variable, arena_shell_word(arena, value));
        else if (form == JOINING_YAML)
            buf_printf(&out, "%s: %s\n", flag, yaml_string(arena, value));
        else if (form == JOINING_MANIFEST)
            buf_printf(&out, "    - %s\n", yaml_string(arena, arena_printf(arena, "--%s=%s", flag, value)));
        else
            buf_printf(&out, "%s --%s %s",
                       i == 0   ? "    etcd"
                       : i == 1 ? ""
                                : " \\\n     ",
                       flag, arena_shell_word(arena, value));
    }
    if (form == JOINING_FLAGS) buf_append_byte(&out, '\n');
    return arena_take_text(arena, &out);
}
