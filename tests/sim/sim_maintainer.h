/* sim_maintainer: lets the members of a simulated cluster defragment and make backups automatically. It uses the
 * server's own code for decisions and backups (cluster/maintainer.h, member/backup.h).
 *
 * Call sim_maintainer_run as soon as the cluster has reached the time sim_maintainer_next.
 *
 * Members ask each other over connections, not with single messages. So nothing arrives at a process that was
 * started after the question was sent. But a message can arrive very late: when its receiver is no longer
 * paused, or when the link works again.
 */
#ifndef TESTS_SIM_SIM_MAINTAINER_H
#define TESTS_SIM_SIM_MAINTAINER_H

#include "cluster/maintainer.h"
#include "member/backup.h"
#include "sim/sim_cluster.h"

#define SIM_MAINTAINER_DIRECTORY "/backups"

struct sim_maintainer;

enum sim_task { SIM_DEFRAGMENT, SIM_BACK_UP, SIM_TASKS };

struct sim_maintainer_options {
    uint64_t seed;
    struct maintainer_policy policy;
    uint64_t keep;              /* --backup-keep */
    int64_t longest[SIM_TASKS]; /* nanoseconds that each task takes at most */
    /* Called when the leader has sent a question, before any peer receives it. */
    void (*on_ask)(void *context, size_t leader, const struct schedule_question *question);
    void (*on_begin)(void *context, size_t member, enum sim_task task);
    /* A backup is about to copy the member's database, whose consistent index is `index`. Returns for how many
     * nanoseconds the backup directory hangs first. */
    int64_t (*on_copy)(void *context, size_t member, uint64_t index);
    /* A task has ended; this is not called if the member goes down first. `error` is borrowed, NULL on success, and
     * may have brought the member down. `made` is set after a successful backup. */
    void (*on_end)(void *context, size_t member, enum sim_task task, const struct error *error,
                   const struct backup_made *made);
    void *context;
};

struct sim_maintainer *sim_maintainer_new(struct sim_cluster *cluster,
                                          const struct sim_maintainer_options *options)
    __attribute__((returns_nonnull, warn_unused_result));
/* Free the cluster first, because it still answers the maintainer's pending requests. */
void sim_maintainer_free(struct sim_maintainer *maintainer); /* accepts NULL */

int64_t sim_maintainer_next(const struct sim_maintainer *maintainer);
void sim_maintainer_run(struct sim_maintainer *maintainer);
/* Handles a member's reply. Returns false if the request is not the maintainer's. */
bool sim_maintainer_reply(struct sim_maintainer *maintainer, size_t member, struct node_request *request);

/* Whether the member is running this task. A paused backup that has passed its deadline does not count. */
bool sim_maintainer_is_busy(const struct sim_maintainer *maintainer, size_t member, enum sim_task task);
bool sim_maintainer_is_hanging(const struct sim_maintainer *maintainer, size_t member);

#endif
