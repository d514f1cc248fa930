#include "net/dns.h"

#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <netdb.h>
#include <netinet/in.h>
#include <resolv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ANSWER_MAX = 64 * 1024 };

static struct error *lookup_failed(const char *name)
{
    return error_new(h_errno == TRY_AGAIN ? ERROR_UNAVAILABLE : ERROR_NOT_FOUND, "lookup %s: %s", name,
                     h_errno == HOST_NOT_FOUND || h_errno == NO_DATA ? "no such host" : hstrerror(h_errno));
}

/* Either res_search, which tries the search list, or res_query, which takes the name as it is. */
typedef int resolver(const char *name, int class, int type, unsigned char *answer, int size);

/* Calls `visit` for every record of the type. `visit` returns false if it cannot parse a record. */
static struct error *look_up(struct arena *arena, const char *name, ns_type type, resolver *resolve,
                             bool (*visit)(void *context, const ns_msg *message, const ns_rr *record),
                             void *context)
{
    unsigned char *answer = arena_alloc(arena, ANSWER_MAX);
    int size = resolve(name, ns_c_in, (int)type, answer, ANSWER_MAX);
    if (size < 0) return lookup_failed(name);
    ns_msg message;
    if (ns_initparse(answer, size < ANSWER_MAX ? size : ANSWER_MAX, &message) < 0)
        return error_new(ERROR_CORRUPT, "lookup %s: malformed answer", name);
    for (int i = 0; i < ns_msg_count(message, ns_s_an); i++) {
        ns_rr record;
        if (ns_parserr(&message, ns_s_an, i, &record) < 0 ||
            (ns_rr_type(record) == type && !visit(context, &message, &record)))
            return error_new(ERROR_CORRUPT, "lookup %s: malformed record", name);
    }
    return NULL;
}

static bool expand(const ns_msg *message, const unsigned char *data, char name[NS_MAXDNAME])
{
    return dn_expand(ns_msg_base(*message), ns_msg_end(*message), data, name, NS_MAXDNAME) >= 0;
}

/* ---- SRV records: the servers of a service ---- */

struct server_list {
    struct arena *arena;
    struct dns_servers *servers;
};

/* The record data is: priority, weight, port, target. */
static bool add_server(void *context, const ns_msg *message, const ns_rr *record)
{
    enum { WEIGHT_AT = 2, PORT_AT = 4, TARGET_AT = 6 };
    struct server_list *list = context;
    char target[NS_MAXDNAME];
    const unsigned char *data = ns_rr_rdata(*record);
    if (ns_rr_rdlen(*record) <= TARGET_AT) return true;
    if (!expand(message, data + TARGET_AT, target)) return false;
    if (list->servers->count == DNS_RECORDS_MAX) return true;
    list->servers->items[list->servers->count++] = (struct dns_server){
        .target = arena_printf(list->arena, "%s.", target),
        .priority = ns_get16(data),
        .weight = ns_get16(data + WEIGHT_AT),
        .port = ns_get16(data + PORT_AT),
    };
    return true;
}

static struct error *find_servers(struct arena *arena, const char *name, struct dns_servers *servers)
{
    struct server_list list = {arena, servers};
    *servers = (struct dns_servers){.items = arena_alloc(arena, DNS_RECORDS_MAX * sizeof(*servers->items))};
    return look_up(arena, name, ns_t_srv, res_search, add_server, &list);
}

void dns_find_service(struct arena *arena, const char *service, const char *name, const char *domain,
                      struct dns_service *found)
{
    const char *dash = *name == '\0' ? "" : "-";
    found->secure_error =
        find_servers(arena, arena_printf(arena, "_%s-ssl%s%s._tcp.%s", service, dash, name, domain),
                     &found->secure);
    found->plain_error =
        find_servers(arena, arena_printf(arena, "_%s%s%s._tcp.%s", service, dash, name, domain),
                     &found->plain);
}

void dns_service_deinit(struct dns_service *found)
{
    error_free(found->secure_error);
    error_free(found->plain_error);
}

/* ---- the names of an address, from PTR records or /etc/hosts ---- */

struct name_list {
    struct arena *arena;
    struct dns_names *names;
};

static bool add_name(void *context, const ns_msg *message, const ns_rr *record)
{
    struct name_list *list = context;
    char name[NS_MAXDNAME];
    if (!expand(message, ns_rr_rdata(*record), name)) return false;
    if (list->names->count < DNS_RECORDS_MAX)
        list->names->items[list->names->count++] = arena_strdup(list->arena, name);
    return true;
}

/* Returns "4.3.2.1.in-addr.arpa", or 32 hexadecimal digits followed by ".ip6.arpa". */
static const char *reverse_lookup_name(struct arena *arena, const struct sockaddr_storage *address)
{
    if (address->ss_family == AF_INET) {
        const uint8_t *v4 = (const uint8_t *)&((const struct sockaddr_in *)address)->sin_addr;
        return arena_printf(arena, "%u.%u.%u.%u.in-addr.arpa", v4[3], v4[2], v4[1], v4[0]);
    }
    const uint8_t *v6 = ((const struct sockaddr_in6 *)address)->sin6_addr.s6_addr;
    char digits[4 * sizeof(struct in6_addr) + 1], *out = digits;
    for (size_t i = sizeof(struct in6_addr); i > 0; i--)
        out += snprintf(out, 5, "%x.%x.", v6[i - 1] & 15U, v6[i - 1] >> 4);
    return arena_printf(arena, "%sip6.arpa", digits);
}

struct error *dns_find_names(struct arena *arena, const struct sockaddr_storage *address,
                             struct dns_names *names)
{
    struct name_list list = {arena, names};
    *names = (struct dns_names){.items = arena_alloc(arena, DNS_RECORDS_MAX * sizeof(*names->items))};
    return look_up(arena, reverse_lookup_name(arena, address), ns_t_ptr, res_query, add_name, &list);
}

static bool is_address(const char *text, const struct sockaddr_storage *address)
{
    struct in6_addr parsed;
    if (text == NULL || inet_pton(address->ss_family, text, &parsed) != 1) return false;
    if (address->ss_family == AF_INET)
        return memcmp(&parsed, &((const struct sockaddr_in *)address)->sin_addr, sizeof(struct in_addr)) == 0;
    return memcmp(&parsed, &((const struct sockaddr_in6 *)address)->sin6_addr, sizeof(parsed)) == 0;
}

void dns_find_local_names(struct arena *arena, const struct sockaddr_storage *address,
                          struct dns_names *names)
{
    static const char spaces[] = " \t\r\n";
    char *line = NULL, *rest, *name;
    size_t capacity = 0;
    *names = (struct dns_names){.items = arena_alloc(arena, DNS_RECORDS_MAX * sizeof(*names->items))};
    FILE *file = fopen(_PATH_HOSTS, "re");
    if (file == NULL) return;

    while (getline(&line, &capacity, file) > 0) {
        line[strcspn(line, "#")] = '\0';
        if (!is_address(strtok_r(line, spaces, &rest), address)) continue;
        while (names->count < DNS_RECORDS_MAX && (name = strtok_r(NULL, spaces, &rest)) != NULL) {
            size_t size = strlen(name);
            names->items[names->count++] =
                arena_string(arena, bytes_of(name, size - (name[size - 1] == '.')));
        }
    }
    free(line);
    fclose(file);
}
