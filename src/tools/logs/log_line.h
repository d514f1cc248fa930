/* log_line: one line of a log, in the same form whatever wrote, wrapped or stored it.
 *
 * A line is only valid during the call that passes it on. Its texts are untrusted, and may hold any bytes but zero.
 * None of them is NULL.
 */
#ifndef TOOLS_LOGS_LOG_LINE_H
#define TOOLS_LOGS_LOG_LINE_H

#include "base/buf.h"
#include "base/log.h"

/* Who has written a line. */
enum log_author {
    LOG_AUTHOR_MEMBER, /* etcd: the line is in zap's JSON or console format, capnslog's, or raft's */
    /* the line has no known format: a panic, the loader, a script, or prose from a ticket */
    LOG_AUTHOR_UNKNOWN,
    LOG_AUTHOR_SYSTEMD,
    LOG_AUTHOR_KERNEL,
    LOG_AUTHOR_OTHER, /* another program, such as k3s, the kubelet, an API server or etcd's client library */
};

/* More lines than this in no known format are not a pasted error message. */
enum { LOG_PASTE_LINES_MAX = 20 };

struct log_line {
    const char *file; /* for display: "m1/0.log.gz", "sent.tar.gz:host/m1/log.txt", "standard input" */
    uint64_t number;  /* the line number, from 1; 0 if unknown */
    /* The host or pod that the line came from, which tells several members in one file apart: the journal's
     * host name, or the prefix of kubectl or compose. */
    const char *origin;
    int64_t wall;    /* nanoseconds since 1970. A line without a time has that of the one before it, or 0 */
    bool lacks_zone; /* neither the line nor its frame names a time zone, so `wall` assumes the local one */
    enum log_level level;
    enum log_author author;
    const char *message; /* in capnslog, it includes the package: "wal: sync duration of 2s" */
    struct bytes fields; /* a JSON object, which may be cut off; or empty */
    const char *program; /* as the journal or syslog names it: "etcd", "k3s"; or "" */
    /* the file names no year, so `wall` uses the latest year that fits the file's modification time */
    bool lacks_year;
    /* The message had no time and level of its own. That includes capnslog's lines in the journal, which also lack
     * their package and so look like the output of a start script. */
    bool is_bare;
    bool is_unknown; /* it is in no known format, and not part of a panic */
};

/* Puts a field into `value` and returns it: a string without quotes and escapes, anything else as JSON, and "" if
 * the field is missing. A truncated value counts only if it has several words, since "104m" would misstate "104ms". */
const char *log_line_field(const struct log_line *line, const char *name, struct buf *value)
    __attribute__((returns_nonnull));

/* The outcome of reading one file. */
struct log_summary {
    const char *file;
    uint64_t lines;      /* blank lines are not counted */
    uint64_t unknown;    /* lines in no known format that are not part of a panic */
    const char *problem; /* why the file was not read completely, or NULL */
};

typedef void log_line_fn(void *context, const struct log_line *line);

/* The callbacks that receive what a reader finds. Only on_line is required. */
struct log_sink {
    void *context;
    log_line_fn *on_line;
    void (*on_end)(void *context, const struct log_summary *summary); /* after the last line of each file */
    /* Receives the first bytes of each unpacked file. Returning true passes the whole file to on_file instead of
     * parsing it as a log. */
    bool (*claims)(void *context, const char *file, struct bytes head);
    void (*on_file)(void *context, const char *file, struct bytes content);
    /* Reports progress in bytes before decompression; `total` is 0 for a pipe. Returns false to stop. */
    bool (*on_progress)(void *context, uint64_t done, uint64_t total);
    /* Called for each path found in a folder. Returning true skips the path and everything below it. */
    bool (*skips)(void *context, const char *path);
};

#endif
