/* plan: everything that happens to a simulated cluster is a list of numbered choices, so that a run can be
 * repeated with some of them left out.
 *
 * Everyone who makes choices (the faults, each client, each watcher) has a numbered line, and numbers the
 * choices in it from 0. Each choice has its own random numbers, derived only from the seed, the line and the
 * number, so leaving one out does not change the others.
 */
#ifndef TESTS_SIM_PLAN_H
#define TESTS_SIM_PLAN_H

#include "base/rng.h"

#include <stddef.h>

/* Below this seed, members take no shortcuts, as in the laboratory. From it on, most do, as the server does. */
#define PLAN_SEED_SHORTCUTS 10000
/* From this seed on, connections are also replaced while proposals are under way. */
#define PLAN_SEED_RECONNECTS 20000
/* From this seed on, a member that takes no shortcuts imitates etcd, and more of them do (etcd_peers.h). */
#define PLAN_SEED_ETCD 30000
/* From this seed on, the operator also shrinks the cluster to one voter, and often removes its leader (operator.h).
 * That happens in each of the first PLAN_SEEDS_RESHAPED seeds, and in every fifth one after them. */
#define PLAN_SEED_RESHAPES  40000
#define PLAN_SEEDS_RESHAPED 10000
/* From this seed on, members find their databases at every start as etcd 3.5 would have left them. */
#define PLAN_SEED_OLD_ROWS (UINT64_C(1) << 32)
/* From this one on they do not, but operators make mistakes in every seed, not only in every tenth. */
#define PLAN_SEED_MISTAKES (UINT64_C(1) << 33)
/* From this one on, databases are damaged instead, and members repair them (damage.h). */
#define PLAN_SEED_DAMAGE UINT64_C(20000000000)
/* From this one on, writes wait for their turn at a tiny window, and only odd seeds have damage. */
#define PLAN_SEED_TURNS UINT64_C(30000000000)

enum { PLAN_CHOICES_MAX = 1 << 16, PLAN_TEXT_SIZE = 2048 };

struct plan_choice {
    uint32_t line;
    uint32_t number;
};

/* The result of a run, in memory shared with the process that started it. */
struct plan_record {
    size_t count; /* choices made, in order */
    struct plan_choice choices[PLAN_CHOICES_MAX];
    char failure[PLAN_TEXT_SIZE]; /* empty: the run ended without a message, such as at an assertion */
    int64_t failed_at;            /* simulated time; 0: unknown */
};

struct sim_cluster;
struct sim_event;

/* Watches a run (sim_lab.c). */
struct plan_observer {
    void (*on_event)(void *context, const struct sim_event *event);
    void (*after_event)(void *context, struct sim_cluster *cluster);
    void (*on_text)(void *context, const char *text);
    void *context;
};

struct plan {
    uint64_t seed;
    /* Makes only these choices, sorted by plan_compare; NULL: all. */
    const struct plan_choice *only;
    size_t only_count;
    struct plan_record *record;           /* NULL: not kept */
    bool tells;                           /* prints what happens */
    const struct plan_observer *observer; /* NULL: none */
    /* Simulated time at which the process exits with status 0 if nothing has failed; 0: no limit. */
    int64_t until;
};

int plan_compare(const void *a, const void *b);

/* Starts the random numbers of a choice. False: the choice is left out. The caller must draw the time of its
 * next choice in the same way in both cases. */
bool plan_begin(struct plan *plan, uint32_t line, uint32_t number, struct rng *rng);

#endif
