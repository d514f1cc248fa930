/* watch_fixture: a store, a watch hub, and clients that record what they receive. */
#ifndef TESTS_WATCH_FIXTURE_H
#define TESTS_WATCH_FIXTURE_H

#include "base/arena.h"
#include "tests/unit/expect.h"
#include "watch/watch.h"

#include "rpc.pb-c.h"

enum { SLICE = 10000 }; /* rows that the hub reads in one run */

struct world {
    struct backend *backend; /* a memory_backend */
    struct mvcc_store *store;
    struct watch_hub *hub;
    struct arena *arena; /* decoded responses */
    int64_t now;
    bool merges; /* responses are not taken after each transaction */
};

/* A client and the responses that it has received. */
struct client {
    struct watch_stream *stream; /* NULL once the test has closed it */
    Etcdserverpb__WatchResponse **responses;
    size_t count, next; /* `next` is the first response that the test has not checked */
    size_t undelivered; /* in bytes */
    bool cut_off;
};

static const struct watch_options plain = {.seed = 1};

void world_init(struct world *world, const struct watch_options *options);
void world_deinit(struct world *world);
struct client *client_open(struct world *world);
void client_free(struct client *client);
/* Creates a world with one client. */
struct client *one_client(struct world *world, const struct watch_options *options);

/* The end of the transaction is reported to the hub. */
void txn_begin(struct world *world);
void put(struct world *world, const char *key, const char *value);
void delete_key(struct world *world, const char *key);
void txn_end(struct world *world);
/* Puts one key in its own transaction. */
void put_one(struct world *world, const char *key, const char *value);
void delete_one(struct world *world, const char *key);
/* Puts `keys` keys with values of `size` bytes in one transaction. */
void put_large(struct world *world, int keys, size_t size);
void compact(struct world *world, int64_t revision);

/* Copies the store into `other`, as for another member. The copy has no hub. */
void fork_store(struct world *world, struct world *other);
/* Replaces the world's store with that of `other`, as after a received snapshot. `other` must not be used
 * afterwards. */
void install(struct world *world, struct world *other);

struct watch_create want(const char *key, const char *range_end, int64_t start);
void watch(struct client *client, const char *key, const char *range_end, int64_t start);
/* Passes the hub's responses to the clients. */
void take(struct world *world);
/* Runs the hub until it has nothing to do, and passes its responses to the clients. */
void run(struct world *world);
/* The client reads everything that was sent to it. */
void deliver(struct client *client);
/* Runs the hub and lets the clients read until nothing is left. */
void settle(struct world *world, struct client *const *clients, size_t count);

/* Compares the client's next response, as text, with: #ID [created] [canceled] [compact=N] [fragment] rev=N
 * [reason] [PUT k=v@M [was k=v@M]] [DEL k@M ...] */
void expect(struct client *client, const char *text);
void expect_nothing(const struct client *client);

#endif
