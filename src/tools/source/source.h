/* source: lets the client library read a snapshot, a stopped member's directory or an archive like a cluster.
 *
 *     client ── endpoint "file://PATH" ── socket pair ── gRPC server on a thread of this process ── offline node
 *
 * So whatever reads through a client works on files, too: ranges at any revision that is left, history by watches,
 * leases, members, users and roles. Calls that would change something are refused. No port or socket file is opened.
 *
 * Callers that open the same path share one source, because opening it reads the whole database. Any thread may call
 * these functions.
 */
#ifndef TOOLS_SOURCE_SOURCE_H
#define TOOLS_SOURCE_SOURCE_H

#include "base/error.h"

#include <stdbool.h>
#include <stdint.h>

struct source;

/* Opens anything that opener.h accepts; `path` may list several, with commas. `wal` is the member's --wal-dir, or
 * "". */
struct error *source_open(const char *path, const char *wal, struct source **source)
    __attribute__((warn_unused_result));
/* Releases a reference to a source. The last release closes the connections and the files. Accepts NULL. */
void source_close(struct source *source);

/* Returns the first and the last readable revision. For an archive *oldest is 0, because older states are restored on
 * demand. */
void source_revisions(const struct source *source, int64_t *oldest, int64_t *newest);
/* Returns lines for the user about skipped files, and warnings such as an unreadable log. Only the first call
 * returns them; later calls return "". */
const char *source_take_remark(struct source *source);

/* Connects to the open source with this path, for client_options.dial_file. */
struct error *source_dial(const char *path, int *descriptor) __attribute__((warn_unused_result));

#endif
