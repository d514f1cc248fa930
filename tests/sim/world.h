/* world: the run of one seed: a cluster, its clients, its faults, and the checker.
 *
 * A run has three phases: faults and load; load alone, while the cluster recovers; silence, after which all
 * members and watchers must have caught up. An error aborts the process, with the seed and the reason on
 * stderr and in the plan's record. An assertion in the product also ends the process, so callers that want to
 * go on run the world in a child process.
 */
#ifndef TESTS_SIM_WORLD_H
#define TESTS_SIM_WORLD_H

#include "damage.h"
#include "etcd_peers.h"
#include "faults.h"
#include "housekeeping.h"
#include "mistakes.h"
#include "operator.h"
#include "plan.h"
#include "workload.h"

/* Statistics of one seed or many. */
struct totals {
    uint64_t seeds, simulated_ms, faults, elections, events, checks, installs;
    struct workload_counts counts;
    struct fault_counts fault_counts;
    struct housekeeping_counts housekeeping;
    struct mistake_counts mistakes;
    struct damage_counts damage;
};

struct world {
    struct plan *plan;
    struct sim_cluster *cluster;
    struct sim_checker *checker;
    struct workload *workload;
    struct faults faults;
    struct operator operator;
    struct mistakes mistakes;
    struct damage damage;
    struct etcd_peers etcd_peers;
    bool is_long; /* with housekeeping, and much longer than others */
    struct housekeeping housekeeping;
    struct node_limits limits;
    uint64_t led_term; /* highest term whose leader was reported */
};

/* Runs the plan's seed and adds its statistics to `totals`. Returns a digest of all events. */
uint64_t world_run(struct plan *plan, struct totals *totals);
void totals_add(struct totals *totals, const struct totals *more);

/* Reports the error and aborts. */
void world_give_up(const struct world *world, const char *format, ...)
    __attribute__((noreturn, format(printf, 2, 3)));
/* Prints a line about what happens, if the plan asks for that. */
void world_tell(const struct world *world, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
