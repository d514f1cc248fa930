/* Chooses a member, and the address and certificates with which to reach it. */
#include "tools/host/host_internal.h"

#include "tools/triage/collect/model.h"

#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/* The timeout of a connection probe, long enough for a tunnel to another continent. It expires only if a listener
 * stays silent. */
enum { PROBE_MILLISECONDS = 1000 };

#define NEEDS_SUDO "the settings of the local member need sudo: %s"

/* Returns a connected socket that does not block, or -1. */
static int connect_to(const struct sockaddr *address, socklen_t size)
{
    int stream = socket(address->sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (stream < 0) return -1;
    struct pollfd ready = {.fd = stream, .events = POLLOUT};
    (void)connect(stream, address, size);
    if (poll(&ready, 1, PROBE_MILLISECONDS) == 1 && ready.revents == POLLOUT) return stream;
    close(stream);
    return -1;
}

static int dial(const struct host_url *url)
{
    if (url->is_socket) {
        struct sockaddr_un address = {.sun_family = AF_UNIX};
        snprintf(address.sun_path, sizeof(address.sun_path), "%s", url->name);
        return connect_to((const struct sockaddr *)&address, sizeof(address));
    }

    struct addrinfo *found;
    int stream = -1;
    if (getaddrinfo(url->name, url->port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found) != 0)
        return -1;
    for (const struct addrinfo *at = found; at != NULL && stream < 0; at = at->ai_next)
        stream = connect_to(at->ai_addr, at->ai_addrlen);
    freeaddrinfo(found);
    return stream;
}

/* Whether the URL answers HTTP/2 without TLS. */
static bool answers_without_tls(const struct host_url *url)
{
    enum { FRAME_TYPE = 3, SETTINGS = 4 };
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0";
    uint8_t answer[FRAME_TYPE + 1];
    int stream = dial(url);
    if (stream < 0) return false;
    bool answers = send(stream, preface, sizeof(preface) - 1, MSG_NOSIGNAL) > 0 &&
                   poll(&(struct pollfd){.fd = stream, .events = POLLIN}, 1, PROBE_MILLISECONDS) == 1 &&
                   recv(stream, answer, sizeof(answer), 0) == sizeof(answer) &&
                   answer[FRAME_TYPE] == SETTINGS;
    close(stream);
    return answers;
}

bool host_find_owner(const char *endpoint, uid_t *user)
{
    struct arena *arena = arena_new();
    const struct host_url url = host_url_parse(arena, endpoint);
    int stream = url.is_socket || host_is_own(url.name) ? dial(&url) : -1;
    arena_free(arena);
    if (stream < 0) return false;
    bool is_found = peer_user_of(stream, user) == PEER_HERE;
    close(stream);
    return is_found;
}

bool host_has_url(const char *url)
{
    struct arena *arena = arena_new();
    const struct host_url parts = host_url_parse(arena, url);
    bool is_own = parts.is_socket || host_is_own(parts.name);
    arena_free(arena);
    return is_own;
}

bool host_url_accepts(const char *url)
{
    struct arena *arena = arena_new();
    const struct host_url parts = host_url_parse(arena, url);
    int stream = dial(&parts);
    arena_free(arena);
    if (stream >= 0) close(stream);
    return stream >= 0;
}

/* ---- Choosing an address at which to reach a member ---- */

/* Adds the addresses of the member's container: the kernel lists each before the words "/32 host LOCAL". */
static void add_container_names(const struct host *host, const struct host_member *member,
                                struct arena *arena, struct words *names)
{
    const char *path = arena_printf(arena, "%s/proc/%d/net/fib_trie", host->root, member->pid);
    struct words lines = host_read_lines(arena, path);
    for (size_t i = 1; i < lines.count; i++) {
        const char *blank = strrchr(word_string(&lines, i - 1), ' ');
        if (blank != NULL && strcmp(word_string(&lines, i), "/32 host LOCAL") == 0)
            words_add(names, arena, bytes_from_string(blank + 1));
    }
}

/* Returns the host names and addresses to try for a listen URL. The member's certificate may list any of them. */
static struct words names_of(const struct host *host, const struct host_member *member, struct arena *arena,
                             const struct host_url *port)
{
    struct words names = {0}, advertised = host_setting_list(member, HOST_ADVERTISE_URLS, arena);
    bool is_wildcard = host_is_wildcard(port->name);
    if (is_wildcard && member->has_own_network) add_container_names(host, member, arena, &names);
    if (is_wildcard || strcmp(port->name, "localhost") == 0)
        words_add(&names, arena, BYTES_LITERAL("127.0.0.1"));
    if (!is_wildcard) words_add(&names, arena, bytes_from_string(port->name));
    if (is_wildcard || strcmp(port->name, "127.0.0.1") == 0)
        words_add(&names, arena, BYTES_LITERAL("localhost"));

    for (size_t i = 0; i < advertised.count && (is_wildcard || !host_is_loopback(port->name)); i++) {
        struct host_url url = host_url_parse(arena, word_string(&advertised, i));
        if (!url.is_socket && strcmp(url.port, port->port) == 0)
            words_add(&names, arena, bytes_from_string(url.name));
    }
    if (!is_wildcard || member->has_own_network) return names;

    host_add_own_names(arena, &names);
    /* Try even a wildcard address: it reaches this host, and the certificate of --auto-tls lists nothing else. */
    if (port->name[0] != 0) words_add(&names, arena, bytes_from_string(port->name));
    return names;
}

/* Finds the first URL of the setting that leads to this host. With `exactly`, the member's certificate must name it.
 * An advertised URL may be a load balancer's, so it is never used unchecked. */
static bool find_url(const struct host *host, const struct host_member *member, struct arena *arena,
                     enum host_setting urls, bool exactly, struct host_url *url)
{
    struct words listened = host_setting_list(member, urls, arena);
    for (size_t i = 0; i < listened.count; i++) {
        *url = host_url_parse(arena, word_string(&listened, i));
        if (url->is_socket && url->name[0] == '/') return true;
        if (url->is_socket || url->scheme[0] == 0 || url->port[0] == 0) continue;
        struct words names = names_of(host, member, arena, url);
        for (size_t k = 0; k < names.count; k++) {
            url->name = word_string(&names, k);
            if (exactly && url->is_secure && !host_certificate_covers(member, url->name)) continue;
            if (member->has_own_network ? host_is_container_address(url->name) : host_is_own(url->name))
                return true;
        }
    }
    return false;
}

void host_set_metrics_endpoints(const char *root, struct model *model)
{
    struct host host;
    struct host_url url;
    struct arena *arena = arena_new();
    bool is_needed = false; /* avoids DNS lookups in the usual case */
    host_init(&host, root);
    host_scan(&host);
    for (size_t i = 0; i < host.count; i++)
        is_needed |= !host.members[i].is_untrusted && host.members[i].settings[HOST_HTTP_URLS][0] != 0;

    EACH_ROW (row, model) {
        if (!is_needed) break;
        const struct host_member *member = host_member_at(&host, row->endpoint, "", "");
        if (member == NULL || member->is_untrusted || member->settings[HOST_HTTP_URLS][0] == 0) continue;
        if (find_url(&host, member, arena, HOST_HTTP_URLS, true, &url) ||
            find_url(&host, member, arena, HOST_METRICS_URLS, true, &url))
            snprintf(row->metrics_endpoint, sizeof(row->metrics_endpoint), "%s", host_url_text(arena, &url));
    }

    host_deinit(&host);
    arena_free(arena);
}

/* ---- Choosing among the local members ---- */

enum scheme { PLAIN = 1 << 0, SECURE = 1 << 1 };

/* Returns the schemes with which the member listens at the default endpoint; 0 if it does not listen there. */
static unsigned schemes_at(const struct host_member *member, struct arena *arena,
                           const struct host_url *default_url)
{
    unsigned schemes = 0;
    struct words urls = host_setting_list(member, HOST_LISTEN_URLS, arena);
    for (size_t i = 0; i < urls.count && !member->has_own_network; i++) {
        struct host_url url = host_url_parse(arena, word_string(&urls, i));
        bool is_there = host_is_wildcard(url.name) || strcmp(url.name, default_url->name) == 0 ||
                        strcmp(url.name, "localhost") == 0;
        if (is_there && strcmp(url.port, default_url->port) == 0) schemes |= url.is_secure ? SECURE : PLAIN;
    }
    return schemes;
}

/* Whether two members share an entry of --initial-cluster. The lists need not be equal, because a member that was
 * added later has a longer one. */
static bool are_peers(const struct host_member *a, const struct host_member *b, struct arena *arena)
{
    struct words ours = host_setting_list(a, HOST_INITIAL_CLUSTER, arena),
                 theirs = host_setting_list(b, HOST_INITIAL_CLUSTER, arena);
    for (size_t i = 0; i < ours.count; i++)
        if (host_has_word(&theirs, word_string(&ours, i))) return true;
    return false;
}

/* Whether `second` was started on the data directory of `owner`, and so cannot serve. */
static bool locks_out(const struct host *host, struct arena *arena, const struct host_member *owner,
                      const struct host_member *second)
{
    const char *directory = owner->settings[HOST_DATA_DIR];
    return owner != second && second->pid != 0 && directory[0] != 0 &&
           strcmp(directory, second->settings[HOST_DATA_DIR]) == 0 &&
           host_holds_lock(host, arena, owner->pid) && !host_holds_lock(host, arena, second->pid);
}

static bool is_locked_out(const struct host *host, struct arena *arena, const struct host_member *member)
{
    for (size_t i = 0; i < host->count && host->members[i].pid != 0; i++)
        if (locks_out(host, arena, &host->members[i], member)) return true;
    return false;
}

/* Chooses among the local members. Returns NULL if several run that may belong to different clusters. Untrusted
 * members, and those with their own network namespace, count only if no other runs. */
static const struct host_member *pick(const struct host *host, struct arena *arena,
                                      const struct host_url *default_url)
{
    const struct host_member *first = &host->members[0];
    while (is_locked_out(host, arena, first) && first + 1 < host->members + host->count) first++;
    bool is_unambiguous = true;
    for (size_t i = 0; i < host->count && host->members[i].pid != 0; i++) {
        const struct host_member *member = &host->members[i];
        if (member->is_untrusted && !host->members[0].is_untrusted) break;
        if (schemes_at(member, arena, default_url) != 0) return member;
        if (member == first || member->has_own_network > first->has_own_network) continue;
        if (is_locked_out(host, arena, member)) continue;
        bool is_nearer = member->has_own_network < first->has_own_network;
        is_unambiguous = is_nearer || (is_unambiguous && are_peers(member, first, arena));
        if (is_nearer) first = member;
    }
    return is_unambiguous ? first : NULL;
}

static const char *list_choices(const struct host *host, struct arena *arena)
{
    struct buf text = {0};
    buf_append_string(&text, "several members run on this host; choose with --endpoints: ");
    for (size_t i = 0; i < host->count && host->members[i].pid != 0; i++)
        buf_printf(&text, "%s%s at %s", i > 0 ? "; " : "", host->members[i].settings[HOST_NAME],
                   host->members[i].settings[HOST_LISTEN_URLS]);
    return arena_take_text(arena, &text);
}

/* Finds the member's endpoint and certificates. Returns the note for the user. */
static const char *find_access(const struct host *host, const struct host_member *member, struct arena *arena,
                               struct host_access *access)
{
    if (member->denied[0] != 0) return arena_printf(arena, NEEDS_SUDO, member->denied);
    if (host_setting_is_lost(member, HOST_LISTEN_URLS)) return arena_strdup(arena, member->config_error);

    const char *title = arena_printf(arena, "local member %s", member->settings[HOST_NAME]);
    struct host_url url;
    bool has_url = find_url(host, member, arena, HOST_LISTEN_URLS, true, &url) ||
                   find_url(host, member, arena, HOST_LISTEN_URLS, false, &url);
    if (!has_url && member->has_own_network && member->pid != 0)
        return arena_printf(arena, "the %s has a network of its own: run this after nsenter -n -t %d", title,
                            member->pid);
    if (!has_url)
        return arena_printf(arena, "the %s (%s) listens at no address of this host: %s", title,
                            member->origin, member->settings[HOST_LISTEN_URLS]);

    const char *denied = url.is_secure ? host_find_credentials(host, member, arena, access) : NULL;
    access->endpoint = host_url_text(arena, &url);
    access->member = member;
    access->ca = arena_strdup(arena, access->ca);
    access->cert = arena_strdup(arena, access->cert);
    access->key = arena_strdup(arena, access->key);

    title = arena_printf(arena, "%s at %s", title, access->endpoint);
    if (denied != NULL) return arena_printf(arena, "%s needs sudo to read %s", title, denied);
    if (url.is_secure && host_wants_certificate(member) && access->cert[0] == 0)
        return arena_printf(arena, "%s wants a client certificate: give --cert and --key (from %s)", title,
                            member->origin);

    access->is_complete = true;
    return arena_printf(arena, "%s%s%s (from %s)", title, access->cert[0] != 0 ? " with " : "", access->cert,
                        member->origin);
}

/* Returns a stopped static pod that needs the default endpoint, or NULL. Another member may hold that port if an etcd
 * package is installed on a Kubernetes node. */
static const struct host_member *displaced_pod(const struct host *host, struct arena *arena,
                                               const struct host_url *default_url)
{
    for (size_t i = 0; i < host->count; i++) {
        const struct host_member *member = &host->members[i];
        if (member->is_pod && member->pid == 0 && (schemes_at(member, arena, default_url) & SECURE) != 0)
            return member;
    }
    return NULL;
}

bool host_choose(const struct host *host, const char *default_endpoint, bool insists, struct arena *arena,
                 struct host_access *access)
{
    const struct host_url default_url = host_url_parse(arena, default_endpoint);
    *access = (struct host_access){.endpoint = "", .ca = "", .cert = "", .key = "", .note = ""};
    if (host->count == 0 && host->denied == NULL && host->config_error == NULL) return false;

    const struct host_member *member = host->count == 0 ? NULL : pick(host, arena, &default_url);
    bool is_known = member != NULL && member->pid != 0 && member->denied[0] == 0;
    unsigned schemes = is_known ? schemes_at(member, arena, &default_url) : 0;
    access->is_at_default = schemes != 0;
    const struct host_member *displaced = schemes != 0 ? displaced_pod(host, arena, &default_url) : NULL;
    if (!insists && displaced == NULL &&
        (schemes == 0 ? answers_without_tls(&default_url) : (schemes & PLAIN) != 0))
        return false;

    bool none_runs = host->count == 0 || host->members[0].pid == 0;
    if (none_runs && host->config_error != NULL && (member == NULL || !member->is_pod))
        access->note = arena_strdup(arena, host->config_error);
    else if (none_runs && host->denied != NULL)
        access->note = arena_printf(arena, NEEDS_SUDO, host->denied);
    else if (member == NULL)
        access->note = list_choices(host, arena);
    else
        access->note = find_access(host, member, arena, access);

    for (size_t i = 0; is_known && i < host->count; i++)
        if (locks_out(host, arena, member, &host->members[i]))
            access->note = arena_printf(arena, "%s; process %d waits for the same data directory",
                                        access->note, host->members[i].pid);
    if (displaced != NULL)
        access->note = arena_printf(arena, "%s; it has the port of %s, which is down (%s)", access->note,
                                    displaced->settings[HOST_NAME], displaced->origin);
    return true;
}
