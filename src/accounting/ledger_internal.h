/* The structs of the ledger, shared by ledger.c, which counts load, and ledger_list.c, which answers
 * queries. */
#ifndef ACCOUNTING_LEDGER_INTERNAL_H
#define ACCOUNTING_LEDGER_INTERNAL_H

#include "accounting/holdings.h"
#include "accounting/ledger.h"

struct ledger_lease {
    int64_t id;
    struct ledger_client *client;
    LIST_ENTRY(ledger_lease) link;
    UT_hash_handle hh;
};

struct ledger_client {
    struct meter meter;
    struct kinds kinds;
    struct holder holder;
    struct caller *caller; /* the identity of the client's first connection */
    char id[CALLER_ID_SIZE];
    LIST_HEAD(, ledger_connection) connections;
    LIST_HEAD(, ledger_stream) streams;
    LIST_HEAD(, ledger_lease) leases;
    size_t connection_count, lease_count;
    size_t holders;    /* the number of open connections and streams; 0 once the client has disconnected */
    UT_hash_handle hh; /* keyed by caller->client */
};

struct ledger_connection {
    struct ledger_client *client;
    struct caller *caller;
    /* the row of the last request's kind, or NULL; valid while `generation` equals
     * client->kinds.generation */
    struct kind_row *row;
    uint64_t generation;
    struct meter meter;
    int64_t opened_at;
    void *owner;
    uint64_t matched_in; /* ledger.searches when ledger_match last matched this connection */
    LIST_ENTRY(ledger_connection) link;
};

/* A watch stream. Its sent bytes are added to the meters only once a second, because one event may go to ten
 * thousand streams. */
struct ledger_stream {
    uint64_t unmetered; /* bytes sent, but not yet added to the meters */
    /* links the stream into ledger.unmetered while it has unmetered bytes */
    LIST_ENTRY(ledger_stream) unmetered_link;
    struct ledger_client *client;
    struct ledger_connection *connection;
    const struct watch_stream *watches;
    struct kind kind;
    uint8_t prefix[KIND_PREFIX_MAX];
    LIST_ENTRY(ledger_stream) link;
};

struct ledger {
    uint64_t member_id;
    int64_t now, second;
    struct ledger_client *clients; /* a hash table of all clients, whose first entry is `others` */
    struct ledger_client *others;
    size_t absent_count, row_count;
    uint64_t forgotten, searches;
    struct ledger_lease *leases;
    struct holdings *holdings;
    /* the client that wrote last, cached to save a lookup; may be NULL */
    struct ledger_client *latest_writer;
    LIST_HEAD(, ledger_stream) unmetered;
};

/* Returns the client's row that counts requests of this kind. */
struct kind_row *ledger_row(struct ledger *ledger, struct ledger_client *client, const struct kind *kind)
    __attribute__((returns_nonnull));
void ledger_meter_streams(struct ledger *ledger);
/* Returns all clients, the heaviest first, and their total load in *all. The caller frees the array. */
struct weighed *ledger_rank(const struct ledger *ledger, struct load *all);

#endif
