/* dns: looks up DNS records that getaddrinfo does not provide: the servers of a service (SRV) and all names
 * of an address (PTR). Any thread; blocks on the network. Error texts match Go's: "lookup NAME: no such
 * host". */
#ifndef NET_DNS_H
#define NET_DNS_H

#include "base/arena.h"
#include "base/error.h"

#include <stddef.h>

struct sockaddr_storage;

enum { DNS_RECORDS_MAX = 256 };

struct dns_server {
    const char *target; /* ends with a dot */
    unsigned priority, weight, port;
};

/* Allocated in the caller's arena, in the order of the answer. */
struct dns_servers {
    struct dns_server *items;
    size_t count;
};

/* The servers of a service in a domain. Servers that use TLS have separate records ("_SERVICE-ssl"). */
struct dns_service {
    struct dns_servers secure, plain;
    struct error *secure_error, *plain_error; /* NULL if records were found */
};

/* Looks up _SERVICE-ssl[-NAME]._tcp.DOMAIN and then _SERVICE[-NAME]._tcp.DOMAIN; `name` may be "". Also tries
 * the domains of the resolver's search list. */
void dns_find_service(struct arena *arena, const char *service, const char *name, const char *domain,
                      struct dns_service *found);
void dns_service_deinit(struct dns_service *found);

struct dns_names {
    const char **items; /* without the final dot */
    size_t count;
};

/* Finds the DNS names of an IPv4 or IPv6 address. Does not consult /etc/hosts. */
struct error *dns_find_names(struct arena *arena, const struct sockaddr_storage *address,
                             struct dns_names *names) __attribute__((warn_unused_result));
/* Finds all names of an address in /etc/hosts. The C library would stop at the first matching line. */
void dns_find_local_names(struct arena *arena, const struct sockaddr_storage *address,
                          struct dns_names *names);

#endif
