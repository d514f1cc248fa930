#include "tls/dependents.h"

#include "base/array.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct dependent {
    char client[96]; /* common name and host, such as "web at 10.0.0.1" */
    uint64_t authority;
    size_t connections;
    uint64_t arrival;  /* the value of dependents->arrivals at the client's last connection */
    bool has_moved_on; /* the client's last connection used a certificate of another CA */
};

static struct dependent dependent_of(uint64_t authority, const char *name, const char *address)
{
    struct dependent dependent = {.authority = authority};
    const char *port = strrchr(address, ':');
    bool has_host = port != NULL && *address != '@' && strchr(address, '/') == NULL;
    if (!has_host) address = "a unix socket";
    snprintf(dependent.client, sizeof(dependent.client), "%.44s at %.*s", name == NULL ? "(no name)" : name,
             has_host ? (int)(port - address) : (int)strlen(address), address);

    /* Replace unprintable characters, because an attacker may have chosen the name, and it is shown on
     * terminals. */
    for (char *at = dependent.client; *at != '\0'; at++)
        if (*at < ' ' || *at > '~') *at = '?';
    return dependent;
}

/* Returns a slot for a new client: a fresh one, or that of the client that has been away longest. NULL if the
 * table is full and all clients have open connections. */
static struct dependent *make_room(struct dependents *dependents)
{
    if (dependents->count < DEPENDENTS_MAX) {
        ARRAY_ADD(dependents->items, dependents->count, (struct dependent){0});
        return &dependents->items[dependents->count - 1];
    }

    struct dependent *oldest = NULL;
    for (struct dependent *one = dependents->items; one < dependents->items + dependents->count; one++)
        if (one->connections == 0 && (oldest == NULL || one->arrival < oldest->arrival)) oldest = one;
    dependents->has_forgotten |= oldest == NULL || !oldest->has_moved_on;
    return oldest;
}

size_t dependents_arrive(struct dependents *dependents, uint64_t authority, const char *name,
                         const char *address)
{
    const struct dependent arriving = dependent_of(authority, name, address);
    struct dependent *known = NULL;
    for (size_t i = 0; i < dependents->count; i++) {
        struct dependent *one = &dependents->items[i];
        if (strcmp(one->client, arriving.client) != 0) continue;
        one->has_moved_on = one->authority != authority;
        if (one->authority == authority) known = one;
    }

    if (known == NULL) {
        known = make_room(dependents);
        if (known == NULL) return 0;
        *known = arriving;
    }
    known->connections++;
    known->arrival = ++dependents->arrivals;
    return (size_t)(known - dependents->items) + 1;
}

void dependents_leave(struct dependents *dependents, size_t ticket)
{
    if (ticket == 0) return;
    assert(ticket <= dependents->count && dependents->items[ticket - 1].connections > 0);
    dependents->items[ticket - 1].connections--;
}

static const char *separator(const struct buf *list)
{
    return list->size == 0 ? "" : ", ";
}

static bool is_listed(struct buf *list, const char *client)
{
    size_t size = strlen(client);
    for (const char *at = buf_string(list); (at = strstr(at, client)) != NULL; at++) {
        bool begins = at == buf_string(list) || at[-1] == ' ';
        if (begins && (at[size] == '\0' || at[size] == ',')) return true;
    }
    return false;
}

void dependents_list(const struct dependents *dependents, uint64_t authority, size_t size_max,
                     struct buf *list)
{
    size_t left_out = 0;
    for (int round = 0; round < 2; round++) {
        for (size_t i = 0; i < dependents->count; i++) {
            const struct dependent *one = &dependents->items[i];
            bool is_due = round == 0 ? one->connections > 0 : one->connections == 0 && !one->has_moved_on;
            if (one->authority != authority || !is_due || is_listed(list, one->client)) continue;
            if (list->size < size_max)
                buf_printf(list, "%s%s", separator(list), one->client);
            else
                left_out++;
        }
    }
    if (left_out > 0) buf_printf(list, "%s%zu more", separator(list), left_out);
    if (dependents->has_forgotten) buf_printf(list, "%smaybe others", separator(list));
}

void dependents_deinit(struct dependents *dependents)
{
    free(dependents->items);
}
