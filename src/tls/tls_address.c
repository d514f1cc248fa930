/* Checks that a client's certificate matches its address, as etcd does for its peers.
 *
 * A certificate without IP and DNS names matches any address. If it has IP names that include the address, it
 * matches. Otherwise one of its DNS names must match a name that DNS returns for the address ("*.b" covers
 * everything below b), or must resolve to the address. The lookups run side by side, and the first match
 * decides, so a name that hangs does not delay a client that has another.
 */
#include "tls/tls_internal.h"

#include "base/arena.h"
#include "base/buf.h"
#include "base/cstring.h"
#include "base/memory.h"
#include "net/address.h"
#include "net/dns.h"
#include "net/lookup.h"
#include "tls/tls_names.h"

#include <netdb.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <strings.h>

/* Limits the DNS names of one certificate that are resolved; the rest are ignored. */
enum { LOOKUPS_MAX = 32 };

struct search {
    struct tls_address_check *check;
    struct lookup *lookup; /* NULL: not running */
};

struct tls_address_check {
    struct loop *loop;
    char *host; /* the client's address without the port */
    struct tls_names names;
    struct search forward[LOOKUPS_MAX], reverse;
    char *first_name; /* what the resolver calls the address */
    void (*done)(void *context, struct error *error);
    void *context;
};

/* ---- lookup functions ---- */

static void find_addresses(const char *name, struct lookup_answer *answer)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    answer->status = getaddrinfo(name, NULL, &hints, &answer->addresses);
}

/* Finds the names of an address in /etc/hosts, or else the resolver's name for it and its aliases. */
static void find_names(const char *numeric, struct lookup_answer *answer)
{
    struct sockaddr_storage address;
    socklen_t size;
    enum { HOST_SIZE = 16 * 1024 };
    char *space = arena_alloc(answer->arena, HOST_SIZE);
    struct hostent host, *found = NULL;
    int failure;
    if (!address_numeric(numeric, "0", &address, &size)) return;
    dns_find_local_names(answer->arena, &address, &answer->names);
    if (answer->names.count > 0) return;
    bool v4 = address.ss_family == AF_INET;
    const void *bytes = v4 ? (const void *)&((const struct sockaddr_in *)&address)->sin_addr
                           : &((const struct sockaddr_in6 *)&address)->sin6_addr;
    if (gethostbyaddr_r(bytes, v4 ? sizeof(struct in_addr) : sizeof(struct in6_addr), address.ss_family,
                        &host, space, HOST_SIZE, &found, &failure) != 0 ||
        found == NULL)
        return;
    struct dns_names *names = &answer->names;
    names->count = 1;
    while (found->h_aliases[names->count - 1] != NULL) names->count++;
    names->items = arena_alloc(answer->arena, names->count * sizeof(*names->items));
    names->items[0] = found->h_name;
    for (size_t i = 1; i < names->count; i++) names->items[i] = found->h_aliases[i - 1];
}

static void find_names_in_dns(const char *numeric, struct lookup_answer *answer)
{
    struct sockaddr_storage address;
    socklen_t size;
    if (address_numeric(numeric, "0", &address, &size))
        error_free(dns_find_names(answer->arena, &address, &answer->names));
}

/* ---- on the loop ---- */

static bool name_fits(const struct tls_names *names, const char *name)
{
    for (size_t i = 0; i < names->dns_count; i++) {
        const char *dns = names->dns[i];
        if (strncmp(dns, "*.", 2) == 0 ? string_ends_with(name, dns + 1) : strcmp(name, dns) == 0)
            return true;
    }
    return false;
}

static bool any_name_fits(const struct tls_names *names, const struct dns_names *found)
{
    for (size_t i = 0; i < found->count; i++)
        if (name_fits(names, found->items[i])) return true;
    return false;
}

static void check_free(struct tls_address_check *check)
{
    for (size_t i = 0; i < LOOKUPS_MAX; i++) lookup_cancel(check->forward[i].lookup);
    lookup_cancel(check->reverse.lookup);
    free(check->first_name);
    tls_names_deinit(&check->names);
    free(check->host);
    free(check);
}

static struct error *does_not_match(const struct tls_address_check *check)
{
    struct buf names = {0};
    for (size_t i = 0; i < check->names.dns_count; i++)
        buf_printf(&names, "%s\"%s\"", i == 0 ? "" : " ", check->names.dns[i]);
    struct error *error = error_new(ERROR_INVALID, "tls: \"%s\" does not match any of DNSNames [%s]",
                                    check->host, buf_string(&names));
    buf_deinit(&names);
    return error;
}

/* The check ends with the first search that fits, or else with the last. */
static void end_search(struct search *search, bool fits)
{
    struct tls_address_check *check = search->check;
    search->lookup = NULL;
    bool is_searching = check->reverse.lookup != NULL;
    for (size_t i = 0; i < LOOKUPS_MAX; i++) is_searching = is_searching || check->forward[i].lookup != NULL;
    if (!fits && is_searching) return;
    check->done(check->context, fits ? NULL : does_not_match(check));
    check_free(check);
}

static void on_addresses(void *context, const struct lookup_answer *answer)
{
    struct search *search = context;
    char text[NI_MAXHOST];
    bool fits = false;
    for (const struct addrinfo *one = answer->addresses; one != NULL && !fits; one = one->ai_next)
        fits = getnameinfo(one->ai_addr, one->ai_addrlen, text, sizeof(text), NULL, 0, NI_NUMERICHOST) == 0 &&
               strcmp(text, search->check->host) == 0;
    end_search(search, fits);
}

/* The resolver function returns only one of the names that DNS may have for an address. The others count only
 * if DNS has that one as well. If not, the answer came from a local file such as /etc/hosts, which takes
 * precedence in etcd. */
static void on_names_in_dns(void *context, const struct lookup_answer *answer)
{
    struct tls_address_check *check = context;
    bool has_first = false;
    for (size_t i = 0; i < answer->names.count; i++)
        has_first = has_first || strcasecmp(answer->names.items[i], check->first_name) == 0;
    end_search(&check->reverse, has_first && any_name_fits(&check->names, &answer->names));
}

static void on_names(void *context, const struct lookup_answer *answer)
{
    struct tls_address_check *check = context;
    bool fits = any_name_fits(&check->names, &answer->names);
    if (fits || answer->names.count == 0) {
        end_search(&check->reverse, fits);
        return;
    }
    check->first_name = mem_strdup(answer->names.items[0]);
    check->reverse.lookup = lookup_start(check->loop, find_names_in_dns, check->host, on_names_in_dns, check);
}

static void start_searches(struct tls_address_check *check)
{
    check->reverse.check = check;
    check->reverse.lookup = lookup_start(check->loop, find_names, check->host, on_names, check);
    for (size_t i = 0; i < check->names.dns_count && i < LOOKUPS_MAX; i++) {
        if (strncmp(check->names.dns[i], "*.", 2) == 0) continue;
        struct search *search = &check->forward[i];
        search->check = check;
        search->lookup = lookup_start(check->loop, find_addresses, check->names.dns[i], on_addresses, search);
    }
}

bool tls_address_check(struct loop *loop, const X509 *certificate, const char *peer_address,
                       struct error **error, void (*done)(void *context, struct error *error), void *context,
                       struct tls_address_check **out)
{
    char *host = NULL, *port = NULL;
    *error = address_split(peer_address, &host, &port);
    if (*error != NULL) {
        /* Unix sockets have no address; file permissions control access to them. */
        error_free(*error);
        *error = NULL;
        return true;
    }
    free(port);
    struct tls_address_check *check = mem_zalloc(1, sizeof(*check));
    check->host = host;
    tls_names_read(certificate, &check->names);
    struct error *mismatch = check->names.ip_count == 0 ? NULL : tls_names_check(certificate, host);
    bool fits = check->names.ip_count > 0 ? mismatch == NULL : check->names.dns_count == 0;
    if (fits || check->names.dns_count == 0) {
        *error = mismatch;
        check_free(check);
        return true;
    }
    error_free(mismatch);
    check->loop = loop;
    check->done = done;
    check->context = context;
    *out = check;
    start_searches(check);
    return false;
}

void tls_address_cancel(struct tls_address_check *check)
{
    check_free(check);
}
