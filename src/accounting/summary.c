#include "accounting/summary.h"

#include "accounting/locks.h"
#include "accounting/request_kinds.h"
#include "api/keys.h"
#include "api/message.h"
#include "base/array.h"
#include "base/list.h"

/* ---- merging the members' responses ---- */

/* An entry of a list that merges messages with the same name and adds up their loads. */
struct item {
    void *message;
    struct load load;
    UT_hash_handle hh;
};

struct list {
    struct item *items;
    struct arena *arena;
    double (*weigh)(const struct load *part, const struct load *all);
};

/* Adds the load to the item of this name. If there is none, creates it with a shallow copy of the message. */
static struct item *list_add(struct list *list, const char *name, const ProtobufCMessage *message,
                             const Cetcdpb__Load *load, bool *is_new)
{
    struct item *item = NULL;
    struct load added = load_of_message(load);
    HASH_FIND(hh, list->items, name, (unsigned)strlen(name), item);
    *is_new = item == NULL;
    if (item == NULL) {
        size_t size = message->descriptor->sizeof_message;
        item = arena_zalloc(list->arena, sizeof(*item));
        item->message = memcpy(arena_alloc(list->arena, size), message, size);
        HASH_ADD_KEYPTR(hh, list->items, name, (unsigned)strlen(name), item);
    }
    load_add(&item->load, &added);
    return item;
}

/* Empties the list and returns its messages, the heaviest first. Each message gets its summed load in the
 * field at `load_offset`. */
static void *list_finish(struct list *list, size_t load_offset, const struct load *all, size_t *count)
{
    struct weighed *ranked = arena_alloc(list->arena, HASH_COUNT(list->items) * sizeof(*ranked));
    *count = 0;
    for (struct item *item = list->items; item != NULL; item = item->hh.next) {
        *(Cetcdpb__Load **)(void *)((char *)item->message + load_offset) =
            load_to_message(&item->load, list->arena);
        ranked[(*count)++] = (struct weighed){.weight = list->weigh(&item->load, all), .item = item->message};
    }
    HASH_CLEAR(hh, list->items);
    weighed_sort(ranked, *count);
    void **messages = arena_alloc(list->arena, *count * sizeof(*messages));
    for (size_t i = 0; i < *count; i++) messages[i] = ranked[i].item;
    return messages;
}

/* Concatenates two arrays of `size`-byte elements in the arena. `first` has *count elements and `second` has
 * `more`. Sets *count to the total. */
static void *concatenate(const void *first, size_t *count, const void *second, size_t more, size_t size,
                         struct arena *arena)
{
    char *both = arena_alloc(arena, (*count + more) * size);
    if (*count > 0) memcpy(both, first, *count * size);
    if (more > 0) memcpy(both + *count * size, second, more * size);
    *count += more;
    return both;
}

#define JOIN(sum, part, field, arena)                                                                        \
    ((sum)->field = concatenate((sum)->field, &(sum)->n_##field, (part)->field, (part)->n_##field,           \
                                sizeof(__typeof__((sum)->field[0])), arena))

static Cetcdpb__RequestKind **sum_kinds(Cetcdpb__RequestKind **kinds, size_t *count, const struct load *all,
                                        struct arena *arena)
{
    struct list list = {.arena = arena, .weigh = kind_weight};
    bool is_new;
    for (size_t i = 0; i < *count; i++) {
        const Cetcdpb__RequestKind *kind = kinds[i];
        const char *name = arena_printf(arena, "%s %d %s", kind->method, kind->has_keys, kind->prefix);
        Cetcdpb__RequestKind *sum = list_add(&list, name, &kind->base, kind->load, &is_new)->message;
        sum->single_keys = sum->single_keys && kind->single_keys;
        sum->exact_key = sum->exact_key && kind->exact_key;
    }
    return list_finish(&list, offsetof(Cetcdpb__RequestKind, load), all, count);
}

static void finish_client(Cetcdpb__Client *client, const struct load *all, struct arena *arena)
{
    struct list list = {.arena = arena, .weigh = load_weight};
    bool is_new;
    if (client->caller == NULL) client->caller = (void *)message_new(&cetcdpb__caller__descriptor, arena);
    for (size_t i = 0; i < client->n_connections; i++)
        list_add(&list, arena_printf(arena, "%zu", i), &client->connections[i]->base,
                 client->connections[i]->load, &is_new);
    client->connections =
        list_finish(&list, offsetof(Cetcdpb__Connection, load), all, &client->n_connections);
    client->requests = sum_kinds(client->requests, &client->n_requests, all, arena);
    client->prefixes = sum_kinds(client->prefixes, &client->n_prefixes, all, arena);
}

static void add_client(struct list *list, const Cetcdpb__Client *client)
{
    bool is_new;
    Cetcdpb__Client *sum = list_add(list, client->id, &client->base, client->load, &is_new)->message;
    if (is_new) return;
    sum->connection_count += client->connection_count;
    if (client->idle_seconds < sum->idle_seconds) sum->idle_seconds = client->idle_seconds;
    JOIN(sum, client, connections, list->arena);
    JOIN(sum, client, requests, list->arena);
    JOIN(sum, client, prefixes, list->arena);
    JOIN(sum, client, watchers, list->arena);
    JOIN(sum, client, leases, list->arena);
}

/* Merges one member's report of a lock into `sum`. All members report the same queue, but only one knows the
 * holder, and a restarted member reports times that are too short. */
static void add_lock(Cetcdpb__ClientListResponse *sum, Cetcdpb__Lock *lock, struct arena *arena)
{
    size_t i = 0;
    while (i < sum->n_locks && strcmp(sum->locks[i]->name, lock->name) != 0) i++;
    if (i == sum->n_locks) {
        Cetcdpb__Lock *copy = memcpy(arena_alloc(arena, sizeof(*lock)), lock, sizeof(*lock));
        if (i < LOCKS_LISTED) ARRAY_ADD_IN(arena, sum->locks, sum->n_locks, copy);
        return;
    }
    Cetcdpb__Lock *known = sum->locks[i];
    if (known->lease != lock->lease) return;
    if (lock->held_milliseconds > known->held_milliseconds)
        known->held_milliseconds = lock->held_milliseconds;
    if (lock->longest_wait_milliseconds > known->longest_wait_milliseconds)
        known->longest_wait_milliseconds = lock->longest_wait_milliseconds;
    if (lock->holder == NULL) return;
    known->holder = lock->holder;
    known->holder_id = lock->holder_id;
}

Cetcdpb__ClientListResponse *summary_of_clients(Cetcdpb__ClientListResponse *const *answers, size_t count,
                                                struct arena *arena)
{
    Cetcdpb__ClientListResponse *sum = (void *)message_new(&cetcdpb__client_list_response__descriptor, arena);
    struct list clients = {.arena = arena, .weigh = load_weight};
    struct load all = {0};

    for (size_t i = 0; i < count; i++) {
        const Cetcdpb__ClientListResponse *answer = answers[i];
        struct load load = load_of_message(answer->load);
        load_add(&all, &load);
        for (size_t k = 0; k < answer->n_clients; k++) add_client(&clients, answer->clients[k]);
        for (size_t k = 0; k < answer->n_locks; k++) add_lock(sum, answer->locks[k], arena);
        JOIN(sum, answer, requests, arena);
        sum->clients_left_out += answer->clients_left_out;
        sum->clients_forgotten += answer->clients_forgotten;
        sum->prefixes_merged = sum->prefixes_merged || answer->prefixes_merged;
    }

    sum->load = load_to_message(&all, arena);
    sum->clients = list_finish(&clients, offsetof(Cetcdpb__Client, load), &all, &sum->n_clients);
    sum->requests = sum_kinds(sum->requests, &sum->n_requests, &all, arena);
    for (size_t i = 0; i < sum->n_clients; i++) finish_client(sum->clients[i], &all, arena);
    return sum;
}

Cetcdpb__SlowLogResponse *summary_of_slow_logs(Cetcdpb__SlowLogResponse *const *answers, size_t count,
                                               struct arena *arena)
{
    Cetcdpb__SlowLogResponse *sum = (void *)message_new(&cetcdpb__slow_log_response__descriptor, arena);
    for (size_t i = 0; i < count; i++) JOIN(sum, answers[i], requests, arena);
    struct weighed *ranked = arena_alloc(arena, sum->n_requests * sizeof(*ranked));
    for (size_t i = 0; i < sum->n_requests; i++) {
        Cetcdpb__SlowRequest *request = arena_alloc(arena, sizeof(*request));
        *request = *sum->requests[i];
        if (request->caller == NULL)
            request->caller = (void *)message_new(&cetcdpb__caller__descriptor, arena);
        ranked[i] = (struct weighed){.weight = (double)request->nanoseconds, .item = request};
    }
    weighed_sort(ranked, sum->n_requests);
    for (size_t i = 0; i < sum->n_requests; i++) sum->requests[i] = ranked[i].item;
    return sum;
}

bool summary_stands_out(const Cetcdpb__Connection *connection, const Cetcdpb__Client *client,
                        const struct load *all)
{
    struct load own = load_of_message(connection->load), whole = load_of_message(client->load);
    double weight = load_weight(&own, all),
           even = load_weight(&whole, all) / (double)client->connection_count;
    return client->connection_count > 1 && weight >= 0.1 && weight >= 1.5 * even;
}

Cetcdpb__RequestKind *summary_main_prefix(const Cetcdpb__Client *client, enum measure_id id, double share)
{
    Cetcdpb__RequestKind *longest = NULL;
    for (size_t i = 0; i < client->n_prefixes; i++) {
        Cetcdpb__RequestKind *row = client->prefixes[i];
        if (measure_of(row->load, id) <= share * measure_of(client->load, id)) continue;
        if (longest == NULL || strlen(row->prefix) > strlen(longest->prefix)) longest = row;
    }
    return longest;
}

/* ---- formatting ---- */

const char *summary_user(const Cetcdpb__Caller *caller)
{
    return *caller->user != '\0' ? caller->user : caller->certificate;
}

void summary_write_caller(struct buf *out, const Cetcdpb__Caller *caller)
{
    const char *user = summary_user(caller);
    buf_printf(out, "%s%s%s", user, *user != '\0' && *caller->address != '\0' ? " at " : "", caller->address);
    if (*caller->agent != '\0') buf_printf(out, " (%s)", caller->agent);
}

bool summary_write_author(struct buf *out, Cetcdpb__AuthorsResponse *const *answers, size_t count,
                          int64_t revision)
{
    const Cetcdpb__Caller *best = NULL;
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < answers[i]->n_authors; k++) {
            const Cetcdpb__Author *author = answers[i]->authors[k];
            if (author->revision != revision) continue;
            if (author->lease_expired) {
                buf_append_string(out, "the expiry of its lease");
                return true;
            }
            if (best == NULL || (*best->address == '\0' && author->caller != NULL)) best = author->caller;
        }
    }
    if (best != NULL) summary_write_caller(out, best);
    return best != NULL;
}

void summary_write_kind(struct buf *out, const Cetcdpb__RequestKind *kind, const char *ellipsis)
{
    /* Omit "single keys" for Put, where it is always true, and for Txn, where only the first operation is
     * known. */
    const struct api_method *method = api_method_named(bytes_from_string(kind->method));
    bool tells_single = kind->single_keys && !api_method_has(method, API_ADDS_KEYS);
    buf_append_string(out, kind->method);
    if (!kind->has_keys) return;
    if (*kind->prefix == '\0')
        buf_append_string(out, tells_single ? " (single keys)" : " (any key)");
    else if (kind->exact_key)
        buf_printf(out, " %s", kind->prefix);
    else
        buf_printf(out, " %s%s%s", kind->prefix, ellipsis, tells_single ? " (single keys)" : "");
}

void summary_write_keys(struct buf *out, const char *key, const char *range_end, const char *ellipsis)
{
    static const char zero[] = "\\x00";
    if (*range_end == '\0')
        buf_append_string(out, key);
    else if (strcmp(range_end, zero) == 0 && (*key == '\0' || strcmp(key, zero) == 0))
        buf_append_string(out, "(all keys)");
    else if (strcmp(range_end, zero) == 0)
        buf_printf(out, "from %s", key);
    else if (key_is_prefix_range(bytes_from_string(key), bytes_from_string(range_end)))
        buf_printf(out, "%s%s", key, ellipsis);
    else
        buf_printf(out, "%s to %s", key, range_end);
}
