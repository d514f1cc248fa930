/* healing: what a member does about faults of its data (doc/healing.md). Private to src/node.
 *
 *                                         degraded: it goes on with the other pages
 *                          a peer offers a database ▼ ▲ none does
 *     a read or the scrub meets damage ─────────▶ damaged ──┬─▶ repair.c ─▶ sound
 *     a write or the start does ────────────────▶ broken ───┤
 *     a majority has other data (comparison.c) ─▶ diverged ─┘
 *
 * A member that has given up its data still votes and acknowledges entries, because its log is sound. It even campaigns,
 * though after all others: if it has the longest log, nobody else can be elected until it has passed that on.
 */
#ifndef NODE_HEALING_H
#define NODE_HEALING_H

#include "node/node_internal.h"

/* Gives up the data for good, and begins the repair unless it is under way. */
void node_data_broken(struct node *node, const char *evidence);
void node_data_repaired(struct node *node);
/* Acts on damage that anybody has found in the backend. If that has caused `error`, which may be NULL, the data may be
 * half changed, and are broken. Any other error is returned. */
struct error *node_notice_damage(struct node *node, struct error *error) __attribute__((warn_unused_result));
/* For work that can stop at any read without harm: drops `error` if database damage has caused it, and
 * returns any other error. */
struct error *node_survive_damage(const struct node *node, struct error *error)
    __attribute__((warn_unused_result));
/* Compares data, advances a repair and sends reports. Call it at the end of each run of the node that was not
 * long. */
struct error *node_healing_run(struct node *node) __attribute__((warn_unused_result));

/* The stand-in thread may also call the functions below. */

/* Whether the member should close its client ports; reported in node_ready.withdraws. */
bool node_withdraws(struct node *node);
void node_log_unfit(const struct node *node, const char *evidence);
void node_log_fit(const struct node *node, int64_t unfit_since);

#endif
