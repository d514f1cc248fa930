/* member_log: reads what a local member has logged: its log file, and its standard output, which may go to another
 * file, to its container's log or to the journal. `struct member_log` holds the last lines in memory, and
 * member_log_stream goes further back.
 *
 * The texts are untrusted, and may hold any bytes but zero.
 */
#ifndef TOOLS_HOST_MEMBER_LOG_H
#define TOOLS_HOST_MEMBER_LOG_H

#include "base/buf.h"
#include "base/log.h"
#include "tools/host/host.h"
#include "tools/triage/past/event.h"

enum { MEMBER_LOG_LINES_MAX = 2000 }; /* lines kept from each source */

enum member_log_author {
    MEMBER_LOG_LOGGED,  /* a log record of the member, with a timestamp */
    MEMBER_LOG_PRINTED, /* other output, from the runtime, the loader or a script */
    MEMBER_LOG_SYSTEMD,
};

struct member_log_line {
    int64_t wall; /* nanoseconds since 1970; 0: not known */
    enum log_level level;
    enum member_log_author author;
    struct event event; /* the event that the line stands for, without a quote of the line */
    bool begins_container;
    const char *message;
    const char *error;   /* the record's "error" field, or "" */
    const char *details; /* all fields, the error first: "error=... took=1s" */
    /* Set by member_log_fold: how many lines were merged into this one, and the time of the first of them. */
    size_t count;
    int64_t first_wall;
};

/* The last lines of a member's log. Zero-initialised is empty. */
struct member_log {
    struct arena *arena;
    struct member_log_line *lines; /* oldest first */
    size_t count;
    const char *source;  /* for display: paths, or "journalctl -u etcd.service" */
    const char *problem; /* why there are no lines; or NULL */
    bool is_cut;         /* the journal was not read to its end */
    /* the text being parsed is a log that the member shares with k3s or k0s, and is mostly about
     * Kubernetes */
    bool is_shared;
};

/* Reads the member's last log lines into `log`, which must be empty. This may take seconds. */
void member_log_read(struct member_log *log, const struct host *host, const struct host_member *member);
/* Like member_log_read, but waits for the journal at most `timeout` nanoseconds. */
void member_log_read_within(struct member_log *log, const struct host *host, const struct host_member *member,
                            int64_t timeout);
/* Adds the last MEMBER_LOG_LINES_MAX lines of the text. */
void member_log_parse(struct member_log *log, struct bytes text);
/* Collapses nearby lines that differ only in their numbers into the last of them. Lines about different peers or
 * addresses stay apart. */
void member_log_fold(struct member_log *log);
/* Whether to keep another program's line in a shared log. */
bool member_log_concerns_etcd(const struct log_line *line);
void member_log_deinit(struct member_log *log);

/* Streams the member's log from `since` on, one source after the other: its log file and its output, each with the
 * rotated files first; its containers; its journal, with systemd's lines; and the kernel's lines about killed
 * processes and failed disks. A record that went to two sources comes once. Passwords are not masked.
 *
 * In a large file it seeks to `since`, so the lines have no `number`. An unreadable file is reported to on_end as a
 * problem. If no log is found, that is reported under the name "the log". on_progress has no total.
 */
void member_log_stream(const struct host *host, const struct host_member *member, int64_t since,
                       const struct log_sink *sink);
/* Appends the newest of member_log_stream's lines verbatim, sorted by time: at most `limit` bytes, with passwords
 * masked. In a shared log, other programs' lines are kept only if they are fatal or mention etcd. */
void member_log_copy(const struct host *host, const struct host_member *member, int64_t since, size_t limit,
                     struct buf *text);

#endif
