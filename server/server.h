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

/* Runs the member until SIGTERM, SIGINT or its removal from the cluster. Stores the signal in *signal_number,
 * or 0 after a removal. member_initialized: the data directory already contains a member; for the log. Waits
 * if another process has locked the database. Tells systemd when clients are served (NOTIFY_SOCKET). With an error, *failure is a static title for it. */
struct error *server_run(const struct options *options, const struct logger *logger, bool member_initialized,
                         int *signal_number, const char **failure) __attribute__((warn_unused_result));

#endif
