#include "net/connection_slots.h"

#include "base/container.h"
#include "base/crc32c.h"
#include "base/digest.h"
#include "base/shares.h"

#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

enum { SECOND_CHANCES_MAX = 64 }; /* how many lately used connections one eviction may skip */

struct connection_slots {
    atomic_size_t references;
    size_t limit, descriptors;
    pthread_mutex_t mutex;
    struct shares clients, peers;
    /* The spare descriptors are the highest SLOTS_SPARE_DESCRIPTORS. The kernel hands out the lowest free
     * descriptor, so a connection that gets a spare one shows that all lower ones are in use. While any slot
     * holds a spare descriptor, the limit is lowered to the number of slots that were in use at that
     * moment. */
    size_t spares_held, lowered_limit;
};

struct connection_slot {
    struct connection_slots *slots;
    struct shares *shares; /* slots->clients or slots->peers */
    struct loop *loop;
    bool has_spare_descriptor;
    atomic_bool was_used; /* set by each request after the first; cleared when an eviction skips the slot */

    /* Changed only with the mutex. */
    struct shares_place place; /* the slot's entry in `shares`; removed when the slot is evicted */
    uint64_t path[SLOT_PATH_DEPTH];
    unsigned references; /* one for the transport, and one while an eviction is under way */

    /* Used only on the thread of the slot's loop. */
    struct transport *transport;
    bool has_request;
};

struct connection_slots *connection_slots_new(size_t limit, size_t descriptors)
{
    struct connection_slots *slots = mem_zalloc(1, sizeof(*slots));
    slots->limit = limit;
    slots->descriptors = descriptors;
    pthread_mutex_init(&slots->mutex, NULL);
    return connection_slots_ref(slots);
}

struct connection_slots *connection_slots_ref(struct connection_slots *slots)
{
    atomic_fetch_add(&slots->references, 1);
    return slots;
}

void connection_slots_unref(struct connection_slots *slots)
{
    if (atomic_fetch_sub(&slots->references, 1) > 1) return;
    pthread_mutex_destroy(&slots->mutex);
    free(slots);
}

/* ---- choosing the connection to evict; call these with the mutex held ---- */

static size_t competing_peers(const struct connection_slots *slots)
{
    return slots->peers.count > SLOTS_FOR_PEERS ? slots->peers.count - SLOTS_FOR_PEERS : 0;
}

static size_t count_used(const struct connection_slots *slots)
{
    return slots->clients.count + competing_peers(slots);
}

static bool is_full(const struct connection_slots *slots, const struct connection_slot_request *request)
{
    if (slots->spares_held > 0 && count_used(slots) >= slots->lowered_limit) return true;
    if (request->is_peer && slots->peers.count < SLOTS_FOR_PEERS) return false;
    return count_used(slots) >= slots->limit;
}

static struct connection_slot *heaviest(const struct shares *shares)
{
    return CONTAINER(shares_heaviest(shares), struct connection_slot, place);
}

static size_t largest_host_count(const struct shares *shares)
{
    return shares->count == 0 ? 0 : shares_count(shares, heaviest(shares)->path[SLOT_HOST]);
}

static struct connection_slot *evict(struct connection_slots *slots)
{
    size_t of_peer = largest_host_count(&slots->peers), of_client = largest_host_count(&slots->clients);
    bool is_peer_heavier = of_peer > of_client && competing_peers(slots) > of_client;
    struct shares *shares = is_peer_heavier ? &slots->peers : &slots->clients;
    if (shares->count == 0) return NULL;

    struct connection_slot *slot = heaviest(shares);
    for (int i = 0; i < SECOND_CHANCES_MAX && atomic_exchange(&slot->was_used, false); i++) {
        shares_put(shares, &slot->place, slot->path, SLOT_PATH_DEPTH);
        slot = heaviest(shares);
    }
    shares_remove(&slot->place);
    slot->references++;
    return slot;
}

/* ---- acquiring and releasing slots ---- */

size_t connection_slots_used(struct connection_slots *slots)
{
    pthread_mutex_lock(&slots->mutex);
    size_t count = count_used(slots);
    pthread_mutex_unlock(&slots->mutex);
    return count;
}

/* All clients of unix sockets are one host. */
static uint64_t host_of(const struct sockaddr_storage *address)
{
    if (address->ss_family == AF_INET) return ((const struct sockaddr_in *)address)->sin_addr.s_addr;
    if (address->ss_family != AF_INET6) return 0;

    const struct in6_addr *host = &((const struct sockaddr_in6 *)address)->sin6_addr;
    if (IN6_IS_ADDR_V4MAPPED(host)) return host->s6_addr32[3];
    return digest_of_pair(be64_get(host->s6_addr), be64_get(host->s6_addr + 8));
}

struct connection_slot *connection_slots_acquire(struct connection_slots *slots,
                                                 const struct connection_slot_request *request,
                                                 struct connection_slot **evicted)
{
    struct connection_slot *slot = mem_zalloc(1, sizeof(*slot));
    slot->slots = connection_slots_ref(slots);
    slot->shares = request->is_peer ? &slots->peers : &slots->clients;
    slot->loop = request->loop;
    slot->path[SLOT_HOST] = host_of(&request->address);
    slot->references = 1;
    slot->has_spare_descriptor = (size_t)request->descriptor + SLOTS_SPARE_DESCRIPTORS >= slots->descriptors;

    pthread_mutex_lock(&slots->mutex);
    if (slot->has_spare_descriptor) {
        slots->spares_held++;
        slots->lowered_limit = count_used(slots);
    }
    *evicted = is_full(slots, request) ? evict(slots) : NULL;
    shares_put(slot->shares, &slot->place, slot->path, SLOT_PATH_DEPTH);
    pthread_mutex_unlock(&slots->mutex);
    return slot;
}

static void release(struct connection_slot *slot)
{
    pthread_mutex_lock(&slot->slots->mutex);
    shares_remove(&slot->place);
    bool is_last = --slot->references == 0;
    if (is_last && slot->has_spare_descriptor) slot->slots->spares_held--;
    pthread_mutex_unlock(&slot->slots->mutex);
    if (!is_last) return;

    connection_slots_unref(slot->slots);
    free(slot);
}

static void on_transport_free(void *context)
{
    struct connection_slot *slot = context;
    slot->transport = NULL;
    release(slot);
}

void connection_slot_attach(struct connection_slot *slot, struct transport *transport)
{
    slot->transport = transport;
    transport->slot = slot;
    transport->on_free = on_transport_free;
    transport->on_free_context = slot;
}

void connection_slot_evict(struct connection_slot *slot)
{
    if (slot->transport != NULL)
        transport_close(slot->transport, error_new(ERROR_CANCELED, "too many connections"));
    release(slot);
}

struct loop *connection_slot_loop(const struct connection_slot *slot)
{
    return slot->loop;
}

struct transport *connection_slot_transport(const struct connection_slot *slot)
{
    return slot->transport;
}

/* ---- telling client programs apart ---- */

const uint64_t *connection_slot_path(const struct transport *transport)
{
    static const uint64_t unknown[SLOT_PATH_DEPTH];
    return transport == NULL || transport->slot == NULL ? unknown : transport->slot->path;
}

size_t connection_slot_host_count(const struct transport *transport)
{
    const struct connection_slot *slot = transport->slot;
    if (slot == NULL) return 0;

    pthread_mutex_lock(&slot->slots->mutex);
    size_t count = shares_count(slot->shares, slot->path[SLOT_HOST]);
    pthread_mutex_unlock(&slot->slots->mutex);
    return count;
}

static void set_program(struct connection_slot *slot, uint64_t program)
{
    pthread_mutex_lock(&slot->slots->mutex);
    slot->path[SLOT_PROGRAM] = program;
    if (slot->place.group != NULL) shares_put(slot->shares, &slot->place, slot->path, SLOT_PATH_DEPTH);
    pthread_mutex_unlock(&slot->slots->mutex);
}

void connection_slot_note_greeting(struct transport *transport, size_t size)
{
    if (transport->slot != NULL) set_program(transport->slot, size);
}

void connection_slot_note_request(struct transport *transport, struct bytes agent, struct bytes target)
{
    struct connection_slot *slot = transport == NULL ? NULL : transport->slot;
    if (slot == NULL) return;

    if (slot->has_request)
        atomic_store_explicit(&slot->was_used, true, memory_order_relaxed);
    else
        set_program(slot,
                    digest_of_pair(crc32c(0, agent.data, agent.size), crc32c(0, target.data, target.size)));
    slot->has_request = true;
}
