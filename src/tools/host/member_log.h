/* member_log: what a member of this host has logged, from its file, and from where its output goes: another file, the
 * files of its container, or the journal. `struct member_log` holds the last lines; member_log_stream goes further back.
 *
 * Texts come from others and may hold any bytes but zero. */
#ifndef TOOLS_HOST_MEMBER_LOG_H
#define TOOLS_HOST_MEMBER_LOG_H

#include "base/buf.h"
#include "base/log.h"
#include "tools/host/host.h"
#include "tools/logs/log_line.h"

enum { MEMBER_LOG_LINES_MAX = 2000 }; /* of each source */

enum member_log_voice {
    MEMBER_LOG_LOGGED,  /* by the member, in a format with a time */
    MEMBER_LOG_PRINTED, /* any other output: of its runtime, the loader, or a script around it */
    MEMBER_LOG_SYSTEMD,
};

struct member_log_line {
    int64_t wall; /* nanoseconds since 1970; 0: not known */
    enum log_level level;
    enum member_log_voice voice;
    bool begins_container;
    const char *message;
    const char *error;   /* the field of that name; "": none */
    const char *details; /* all fields, the error first: "error=... took=1s" */
    /* After member_log_fold: for how many lines this one stands, and the time of the first. */
    size_t count;
    int64_t first_wall;
};

/* Zero-initialised is empty. */
struct member_log {
    struct arena *arena;
    struct member_log_line *lines; /* oldest first */
    size_t count;
    const char *source;  /* for people: paths, or "journalctl -u etcd.service" */
    const char *problem; /* why there are no lines; or NULL */
    bool is_cut;         /* the journal was not read to its end */
};

/* Fills an empty log. It may take seconds. */
void member_log_read(struct member_log *log, const struct host *host, const struct host_member *member);
/* The same, but waits for the journal only so many nanoseconds. */
void member_log_read_within(struct member_log *log, const struct host *host, const struct host_member *member,
                            int64_t timeout);
/* Adds the last MEMBER_LOG_LINES_MAX lines of the text. */
void member_log_parse(struct member_log *log, struct bytes text);
/* Lets the last of nearby lines that differ only in their numbers stand for them all. Lines about different
 * peers or addresses stay apart. */
void member_log_fold(struct member_log *log);
void member_log_deinit(struct member_log *log);

/* Passes on all that this host has of the member's log since then, one source after the other: its own file and its
 * output, each with the rotated files first; its containers; its journal, with systemd's lines; and the kernel's lines about
 * killed processes and failed disks. A record that went to two of these comes once. Passwords are not masked.
 *
 * Large files are entered by time, and their lines then have no `number`. A file that cannot be read gets on_end with a
 * problem, and so does "the log" if there is none. on_progress has no total. */
void member_log_stream(const struct host *host, const struct host_member *member, int64_t since,
                       const struct log_sink *sink);
/* Appends the newest of the same lines as they were written, in the order of time: at most `limit` bytes, with passwords
 * masked. Of the other programs in a shared log, it keeps what is fatal or mentions etcd. */
void member_log_copy(const struct host *host, const struct host_member *member, int64_t since, size_t limit,
                     struct buf *text);

#endif
