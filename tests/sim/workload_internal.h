/* Shared by the files of the workload: workload.c (clients, requests and answers), asking.c (the requests
 * themselves) and watching.c (watchers). */
#ifndef TESTS_SIM_WORKLOAD_INTERNAL_H
#define TESTS_SIM_WORKLOAD_INTERNAL_H

#include "api/message.h"
#include "base/arena.h"
#include "base/buf.h"
#include "base/memory.h"
#include "world.h"

enum {
    CLIENTS = 10,
    HOLDERS = 4,
    ANSWERING = SIM_CLUSTER_MEMBERS_MAX * 2, /* a hash and a range at each member (workload_ask_all) */
    COMPACTOR = CLIENTS + HOLDERS + ANSWERING,
    DELETER,
    MOVER,
    ACTORS,
    OPERATOR = ACTORS, /* has no line in the plan, because the faults decide for it */
    FOLLOWERS = 6,
    FOLLOWER_WATCHERS = 3,
    KEYS = 14,
    LINE_ACTORS = 5, /* of the plan */
    LINE_FOLLOWERS = LINE_ACTORS + ACTORS,
};

/* A client with one request at a time. */
struct actor {
    struct workload *workload;
    struct node_request request;
    struct arena *arena;
    struct buf raw;
    struct rng rng;  /* of the current choice */
    uint32_t number; /* of the next choice */
    bool busy, writes;
    struct sim_operation operation;
    int64_t begun_at, wake_at; /* INT64_MAX: unused, or acts only on demand */
    int64_t gives_up_at;       /* on the current request; INT64_MAX: never */
    size_t member;             /* that got the current request */
    unsigned values;           /* written in this choice */
    /* Only for lease holders. */
    int64_t lease, ttl;
    unsigned renewals;
    bool is_with_etcd; /* its last member was one, and led */
    bool dozes;        /* renews the lease only shortly before or after it expires */
};

/* A watch stream and its watchers. */
struct follower {
    struct sim_watcher watchers[FOLLOWER_WATCHERS];
    char keys[FOLLOWER_WATCHERS][8], ends[FOLLOWER_WATCHERS][8];
    size_t count;
    size_t member;
    struct watch_stream *stream; /* NULL: none */
    bool has_ended;              /* the stream only waits to be closed */
    size_t undelivered;
    struct rng rng;
    uint32_t number;
    int64_t wake_at; /* INT64_MAX: unused */
};

struct workload {
    struct world *world;
    struct sim_cluster *cluster;
    struct sim_checker *checker;
    struct actor actors[ACTORS + 1]; /* the last one is the operator */
    struct follower followers[FOLLOWERS];
    struct arena *arena; /* holds a response */
    struct buf text, bytes;
    struct workload_counts counts;
    int64_t think_time; /* longest pause of a client between two requests */
    bool quiet;
};

/* Chooses a random member that is up; returns sim_cluster_members if there is none. */
size_t workload_choose_member(const struct workload *workload, struct rng *rng);
void actor_submit(struct actor *actor, size_t member, enum node_operation operation,
                  const ProtobufCMessage *message, bool writes);
/* Sends the next request of a client or a lease holder. */
void actor_ask(struct actor *actor, size_t member);
void actor_hold(struct actor *actor, size_t member);
/* Returns the revision of the last deletion; 0: none. */
int64_t workload_last_deletion(const struct sim_model *model);
void actor_compact(struct actor *actor, size_t member, int64_t revision, bool physical);

void followers_init(struct workload *workload, struct rng *rng);
void followers_run(struct workload *workload);

#endif
