#include "shell/base/discovery.h"

#include "net/dns.h"

static void add(struct arena *arena, const char *scheme, const struct dns_servers *servers,
                struct discovery *found)
{
    /* Keep the trailing dot of a fully qualified host name, as the original etcdctl does. */
    for (size_t i = 0; i < servers->count; i++)
        found->endpoints[found->count++] =
            arena_printf(arena, "%s://%s:%u", scheme, servers->items[i].target, servers->items[i].port);
}

struct error *discovery_lookup(struct arena *arena, const char *domain, const char *name,
                               struct discovery *found)
{
    *found = (struct discovery){.endpoints = arena_alloc(arena, 2 * DNS_RECORDS_MAX * sizeof(const char *))};
    struct dns_service records;
    struct error *error = NULL;
    dns_find_service(arena, "etcd-client", name, domain, &records);
    add(arena, "https", &records.secure, found);
    add(arena, "http", &records.plain, found);
    if (records.secure_error != NULL && records.plain_error != NULL)
        error = error_new(ERROR_NOT_FOUND, "dns lookup errors: %s and %s", records.secure_error->text,
                          records.plain_error->text);
    dns_service_deinit(&records);
    return error;
}
