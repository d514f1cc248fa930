#include "net/seats.h"

#include "base/container.h"
#include "base/crc32c.h"
#include "base/digest.h"
#include "base/shares.h"

#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

enum { SECOND_CHANCES_MAX = 64 }; /* for one eviction */

struct seats {
    atomic_size_t references;
    size_t limit, descriptors;
    pthread_mutex_t mutex;
    struct shares clients, peers;
    /* The kernel hands out the lowest free descriptor, so a spare one shows that all others are in use. While a seat
     * has one, the limit is the number of seats at that moment. */
    size_t spares_held, lowered_limit;
};

struct seat {
    struct seats *seats;
    struct shares *shares; /* of clients or peers */
    struct loop *loop;
    bool has_spare_descriptor;
    atomic_bool was_used; /* after its first request, and after its last second chance */

    /* Changed only with the mutex. */
    struct shares_place place; /* not held once it is evicted */
    uint64_t path[SEAT_PATH_DEPTH];
    unsigned references; /* of the transport, and of an eviction */

    /* Used only by its loop. */
    struct transport *transport;
    bool has_request;
};

struct seats *seats_new(size_t limit, size_t descriptors)
{
    struct seats *seats = mem_zalloc(1, sizeof(*seats));
    seats->limit = limit;
    seats->descriptors = descriptors;
    pthread_mutex_init(&seats->mutex, NULL);
    return seats_ref(seats);
}

struct seats *seats_ref(struct seats *seats)
{
    atomic_fetch_add(&seats->references, 1);
    return seats;
}

void seats_unref(struct seats *seats)
{
    if (atomic_fetch_sub(&seats->references, 1) > 1) return;
    pthread_mutex_destroy(&seats->mutex);
    free(seats);
}

/* ---- who gives way; with the mutex ---- */

static size_t competing_peers(const struct seats *seats)
{
    return seats->peers.count > SEATS_FOR_PEERS ? seats->peers.count - SEATS_FOR_PEERS : 0;
}

static size_t count_taken(const struct seats *seats)
{
    return seats->clients.count + competing_peers(seats);
}

static bool is_full(const struct seats *seats, const struct seat_request *request)
{
    if (seats->spares_held > 0 && count_taken(seats) >= seats->lowered_limit) return true;
    if (request->is_peer && seats->peers.count < SEATS_FOR_PEERS) return false;
    return count_taken(seats) >= seats->limit;
}

static struct seat *heaviest(const struct shares *shares)
{
    return CONTAINER(shares_heaviest(shares), struct seat, place);
}

static size_t most_of_one_host(const struct shares *shares)
{
    return shares->count == 0 ? 0 : shares_count(shares, heaviest(shares)->path[SEAT_HOST]);
}

static struct seat *evict(struct seats *seats)
{
    size_t of_peer = most_of_one_host(&seats->peers), of_client = most_of_one_host(&seats->clients);
    bool is_peer_heavier = of_peer > of_client && competing_peers(seats) > of_client;
    struct shares *shares = is_peer_heavier ? &seats->peers : &seats->clients;
    if (shares->count == 0) return NULL;

    struct seat *seat = heaviest(shares);
    for (int i = 0; i < SECOND_CHANCES_MAX && atomic_exchange(&seat->was_used, false); i++) {
        shares_put(shares, &seat->place, seat->path, SEAT_PATH_DEPTH);
        seat = heaviest(shares);
    }
    shares_remove(&seat->place);
    seat->references++;
    return seat;
}

/* ---- coming and going ---- */

size_t seats_taken(struct seats *seats)
{
    pthread_mutex_lock(&seats->mutex);
    size_t count = count_taken(seats);
    pthread_mutex_unlock(&seats->mutex);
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

struct seat *seats_take(struct seats *seats, const struct seat_request *request, struct seat **evicted)
{
    struct seat *seat = mem_zalloc(1, sizeof(*seat));
    seat->seats = seats_ref(seats);
    seat->shares = request->is_peer ? &seats->peers : &seats->clients;
    seat->loop = request->loop;
    seat->path[SEAT_HOST] = host_of(&request->address);
    seat->references = 1;
    seat->has_spare_descriptor = (size_t)request->descriptor + SEATS_SPARE_DESCRIPTORS >= seats->descriptors;

    pthread_mutex_lock(&seats->mutex);
    if (seat->has_spare_descriptor) {
        seats->spares_held++;
        seats->lowered_limit = count_taken(seats);
    }
    *evicted = is_full(seats, request) ? evict(seats) : NULL;
    shares_put(seat->shares, &seat->place, seat->path, SEAT_PATH_DEPTH);
    pthread_mutex_unlock(&seats->mutex);
    return seat;
}

static void release(struct seat *seat)
{
    pthread_mutex_lock(&seat->seats->mutex);
    shares_remove(&seat->place);
    bool is_last = --seat->references == 0;
    if (is_last && seat->has_spare_descriptor) seat->seats->spares_held--;
    pthread_mutex_unlock(&seat->seats->mutex);
    if (!is_last) return;

    seats_unref(seat->seats);
    free(seat);
}

static void on_transport_free(void *context)
{
    struct seat *seat = context;
    seat->transport = NULL;
    release(seat);
}

void seat_occupy(struct seat *seat, struct transport *transport)
{
    seat->transport = transport;
    transport->seat = seat;
    transport->on_free = on_transport_free;
    transport->on_free_context = seat;
}

void seat_vacate(struct seat *seat)
{
    if (seat->transport != NULL)
        transport_close(seat->transport, error_new(ERROR_CANCELED, "too many connections"));
    release(seat);
}

struct loop *seat_loop(const struct seat *seat)
{
    return seat->loop;
}

struct transport *seat_transport(const struct seat *seat)
{
    return seat->transport;
}

/* ---- programs ---- */

const uint64_t *seat_path(const struct transport *transport)
{
    static const uint64_t unknown[SEAT_PATH_DEPTH];
    return transport == NULL || transport->seat == NULL ? unknown : transport->seat->path;
}

size_t seat_host_count(const struct transport *transport)
{
    const struct seat *seat = transport->seat;
    if (seat == NULL) return 0;

    pthread_mutex_lock(&seat->seats->mutex);
    size_t count = shares_count(seat->shares, seat->path[SEAT_HOST]);
    pthread_mutex_unlock(&seat->seats->mutex);
    return count;
}

static void set_program(struct seat *seat, uint64_t program)
{
    pthread_mutex_lock(&seat->seats->mutex);
    seat->path[SEAT_PROGRAM] = program;
    if (seat->place.group != NULL) shares_put(seat->shares, &seat->place, seat->path, SEAT_PATH_DEPTH);
    pthread_mutex_unlock(&seat->seats->mutex);
}

void seat_note_greeting(struct transport *transport, size_t size)
{
    if (transport->seat != NULL) set_program(transport->seat, size);
}

void seat_note_request(struct transport *transport, struct bytes agent, struct bytes target)
{
    struct seat *seat = transport == NULL ? NULL : transport->seat;
    if (seat == NULL) return;

    if (seat->has_request)
        atomic_store_explicit(&seat->was_used, true, memory_order_relaxed);
    else
        set_program(seat,
                    digest_of_pair(crc32c(0, agent.data, agent.size), crc32c(0, target.data, target.size)));
    seat->has_request = true;
}
