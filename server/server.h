/* server: one etcd member in one process, with its data, engine and ports.
 *
 *     bind ports ─▶ member_open ─▶ engine_new ─▶ member_begin ─▶ engine_start ─▶ published ─▶ serve clients
 *     server_stop: drain client ports ─▶ engine_stop (final commit) ─▶ end the loops ─▶ close everything
 *
 * server_run blocks the calling thread, which accepts connections and waits for signals. Separate I/O loops
 * serve the connections.
 */
#ifndef SERVER_SERVER_H
#define SERVER_SERVER_H

#include "base/error.h"
#include "base/log.h"
#include "server/options/options.h"

/* How to log the error with which the process ends. */
struct server_failure {
    /* LOG_FATAL, except for a start that is refused although the member's data are sound: wrappers such as
     * Bitnami's delete the data of a member that logs a fatal line. */
    enum log_level level;
    const char *message; /* static */
};

/* Runs the member until SIGTERM, SIGINT or its removal from the cluster. Stores the signal in *signal_number,
 * or 0 after a removal. member_initialized: the data directory already contains a member; for the log. Waits
 * if another process has locked the database. Tells systemd when clients are served (NOTIFY_SOCKET). Sets *failure for an error. */
struct error *server_run(const struct options *options, const struct logger *logger, bool member_initialized,
                         int *signal_number, struct server_failure *failure)
    __attribute__((warn_unused_result));

#endif
