/* start_check: keeps a member from serving after two mistakes that it can notice at startup.
 *
 *     restored apart    The member was restored without its name and address, and is still alone. It refuses to start if
 *                       another cluster answers at a peer URL of --initial-cluster. If a restored cluster merely lacks
 *                       one of those members, and has never removed any, that is only reported.
 *     started empty     The member has founded a cluster that lacks the data in its own backups. It is *held*: it runs,
 *                       so that a diagnosis can ask it, but lets no client in and writes no backup.
 *
 * Both are logged at every start, and reported to triage (server/conditions) until they are resolved. An empty start can
 * be detected only once, so it is recorded in the file member/former. The operator deletes that file to accept the loss,
 * and etcd ignores it. It has one line:
 *
 *     1 REVISION DIGEST LAST_BACKUP IS_LOST HOLDS
 *
 * 1 is the format, and the next three are struct earlier_data; REVISION is 0 until the backups have been searched.
 * IS_LOST is 0 while other members may still have the data. HOLDS is 0 or missing if clients have been served anyway.
 */
#ifndef SERVER_MAINTENANCE_START_CHECK_H
#define SERVER_MAINTENANCE_START_CHECK_H

#include "member/member.h"
#include "server/engine/revision_clock.h"
#include "server/options/options.h"

struct bootstrap;
struct start_check;

/* All pointers are borrowed. */
struct start_check_config {
    struct loop *loop;
    struct engine *engine;
    struct revision_clock *clock;
    const struct member *member;
    const struct options *options;
    const struct bootstrap *bootstrap;
    const struct logger *logger;
    /* a logger that keeps a warning in the member's report, without logging it again */
    const struct logger *reminder;
    /* Output: backups up to this time must be kept, because they hold data that the cluster has lost. While
     * it is not 0, the archive keeps its earlier series, too. */
    metric_gauge *former_until;
    /* Output: not 0 while the member is held. on_release is called on the loop when it returns to 0. */
    metric_gauge *is_held;
    void (*on_release)(void *context);
    void *context;
};

/* Returns an error if the member was restored from an archive as a cluster of one (MARKER_ALONE), its cluster
 * has never had another member, and its options name other members. No peer is asked, because no
 * procedure of etcd's leads there. Changes nothing. */
struct error *start_check_refuse_split(const struct member *member, const struct options *options)
    __attribute__((warn_unused_result));

/* Returns the value for peers_config.may_be_stray. Call it before the node runs. */
bool start_check_may_be_stray(const struct member *member, const struct options *options);

/* Starts both checks. Call it before the node runs and before anything is written to --backup-dir. It waits
 * only briefly for that directory. */
struct start_check *start_check_new(const struct start_check_config *config)
    __attribute__((returns_nonnull, warn_unused_result));
/* Returns an error if the member was restored apart, and must not go on. Runs the loop while it waits for the
 * peers. Call it once this member answers on its peer ports: of two that start together, at least one then
 * hears the other. */
struct error *start_check_ask_peers(struct start_check *check) __attribute__((warn_unused_result));
/* Also holds the member while another cluster contests it (peers_are_contested). */
void start_check_set_contested(struct start_check *check, bool is_contested);
/* Saves node_metrics.founding for later starts, if it is new. */
void start_check_save_founding(struct start_check *check);
/* Call this on the loop's thread, before the engine stops. */
void start_check_free(struct start_check *check);

#endif
