/* audit_file: appends lines to a file without ever waiting for its disk.
 *
 * Lines are queued in memory, up to AUDIT_FILE_WAITING_MAX bytes, and a thread writes them in batches. If the queue
 * is full or a write fails, lines are dropped and counted. Once writing works again, a line reports the loss:
 *
 *     {"ts":"2026-01-02T03:04:05.678901Z","event":"dropped","lines":1200,"from_revision":81,"to_revision":1290}
 *
 * When the log is closed with no unreported loss, it is synced, and DATA-DIR/member/audit records the entry up to
 * which it is complete: "1 INDEX REVISION", where 1 is the format. A second line holds the checksum of the last log
 * line from an earlier data directory. member/audit may be missing or damaged.
 *
 * The log is not synced at any other time. It is rotated if it is a regular file (server/log/log_rotation.h).
 */
#ifndef SERVER_ACCOUNTING_AUDIT_FILE_H
#define SERVER_ACCOUNTING_AUDIT_FILE_H

#include "base/bytes.h"
#include "base/error.h"
#include "base/log.h"

enum { AUDIT_FILE_WAITING_MAX = 8 << 20 };

struct audit_file;
struct metrics_writer;

/* An inclusive range of revisions. All zeros is the empty range. */
struct audit_span {
    int64_t from, to;
};

/* A position in the member's history: a log index and the store's revision there. */
struct audit_mark {
    uint64_t index;
    int64_t revision;
};

struct audit_past {
    bool is_known;           /* an earlier run on this data directory had an audit log */
    struct audit_mark whole; /* the log has no unreported gap up to this position */
    int64_t last_revision;   /* the last revision that the file mentions; 0: unknown */
};

/* Opens the audit log. `path` is a file name, "stdout", "-" or "stderr". `rotation` holds the rotation
 * settings as JSON (see log_rotation_parse). */
struct error *audit_file_open(const char *path, const char *rotation, const struct logger *logger,
                              struct audit_file **file) __attribute__((warn_unused_result));
/* Starts the writer thread. Call it after the process is sandboxed: Landlock does not apply to threads that already
 * exist. */
struct error *audit_file_start(struct audit_file *file) __attribute__((warn_unused_result));
/* Writes the queued lines and closes the file, but gives up after a few seconds. `end` is the position up to which
 * all lines were added, or NULL if that is unknown. `file` may be NULL. */
void audit_file_close(struct audit_file *file, const struct audit_mark *end);

/* Reads how far earlier runs of the member have logged. `folder` is DATA-DIR/member. Call it once, before adding a
 * line. */
struct audit_past audit_file_read_past(struct audit_file *file, const char *folder, uint64_t member_id);

/* Queues a copy of the line, which must end with a newline. `revisions` are reported if the line is lost. Any
 * thread. */
void audit_file_add(struct audit_file *file, struct bytes line, struct audit_span revisions);
/* Counts a line that the caller had to drop. Do not use it for a change, because it reports no revisions. Any
 * thread. */
void audit_file_drop(struct audit_file *file);
/* Writes the counters of written and dropped lines. Any thread. */
void audit_file_write_metrics(struct metrics_writer *writer, struct audit_file *file);

#endif
