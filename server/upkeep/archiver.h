/* archiver: keeps the continuous archive in --backup-dir (archive/series.h) up to date, on a thread of its own.
 *
 *     node ─▶ revision_clock ─▶ backlog ─▶ every quarter of a second: duty ─▶ the directory
 *
 * The directory may hang, so nobody waits for the thread, and it reaches the member only through a connection
 * that can be cut at any time. archive/duty.h says what it writes.
 */
#ifndef SERVER_UPKEEP_ARCHIVER_H
#define SERVER_UPKEEP_ARCHIVER_H

#include "base/metrics_writer.h"
#include "server/engine/revision_clock.h"
#include "server/options/options.h"

struct archiver;

struct archiver_config {
    struct loop *loop;
    struct engine *engine;
    struct backend *backend;
    struct revision_clock *clock;
    uint64_t member_id, cluster_id;
    const char *member_directory;
    const struct options *options;
    const struct logger *logger;
};

/* Call this before engine_start. *archiver is NULL if the options ask for no archive. */
struct error *archiver_new(const struct archiver_config *config, struct archiver **archiver)
    __attribute__((warn_unused_result));
/* On the loop's thread, after engine_stop, when nobody reads the metrics any more. Writes the last changes, unless
 * the directory hangs. Accepts NULL. */
void archiver_free(struct archiver *archiver);

/* Any thread. Accepts NULL. */
void archiver_write_metrics(struct archiver *archiver, struct metrics_writer *writer);

#endif
