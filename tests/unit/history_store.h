/* A store with a history, whose answers to reads and watches are slow, refused or cut off at random. */
#ifndef TESTS_UNIT_HISTORY_STORE_H
#define TESTS_UNIT_HISTORY_STORE_H

#include "base/rng.h"
#include "tui/data/key_request.h"
#include "tui/data/watch_feed.h"

enum { STORE_KEYS = 3000, STORE_CHANGES_MAX = 40000, STORE_WATCHES_MAX = 32 };

struct change {
    int key;
    int64_t revision, created, version; /* version 0: a deletion */
    struct bytes value;
    const struct change *before; /* the key's previous change, or NULL */
};

struct history_store {
    struct rng rng;
    struct change changes[STORE_CHANGES_MAX];
    size_t count;
    const struct change *newest[STORE_KEYS];
    int64_t revision, compacted;
    int keys;                 /* so many are in use */
    unsigned large_permille;  /* of the values */
    bool is_faulty;           /* requests fail, and watches break */
    struct access access;     /* asking for more fails the test */
    struct feed_source feeds; /* for the code under test */
    struct store_watch {
        struct feed *feed;
        bool is_created;
        size_t next; /* change */
    } watches[STORE_WATCHES_MAX];
};

/* Free it with history_store_free. */
struct history_store *history_store_new(uint64_t seed);
void history_store_free(struct history_store *store);

/* "/a/0/0000" and so on, in ascending order. */
const char *history_store_key(int key);
bool history_store_is_readable(const struct history_store *store, int key);
/* The last change up to a revision, or NULL. */
const struct change *history_store_at(const struct history_store *store, int key, int64_t revision);

/* Makes some revisions. A few of them change more keys than a stream holds. */
void history_store_write(struct history_store *store);
void history_store_compact(struct history_store *store);
/* Draws new permissions. */
void history_store_limit(struct history_store *store);
/* Moves each watch on by one response at most. Returns whether any had something to do. */
bool history_store_serve(struct history_store *store);
/* The answer is in the arena. */
struct key_answer history_store_read(struct history_store *store, const struct key_request *request,
                                     struct arena *arena);

#endif
