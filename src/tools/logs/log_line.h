/* log_line: one line of a log, in the same form whatever wrote, wrapped or stored it.
 *
 * A line is only valid during the call that passes it on. Its texts come from others, and may hold any bytes but
 * zero. None of them is NULL. */
#ifndef TOOLS_LOGS_LOG_LINE_H
#define TOOLS_LOGS_LOG_LINE_H

#include "base/buf.h"
#include "base/log.h"

/* Who has written a line. */
enum log_voice {
    LOG_VOICE_MEMBER,  /* in one of etcd's formats: zap's JSON or console, capnslog, or raft's own */
    LOG_VOICE_PRINTED, /* in no format: a panic, the loader, a script, or the prose of a ticket */
    LOG_VOICE_SYSTEMD,
    LOG_VOICE_KERNEL,
    LOG_VOICE_OTHER, /* another program, such as k3s, the kubelet, an API server or etcd's client library */
};

struct log_line {
    const char *file; /* for people: "m1/0.log.gz", "sent.tar.gz:host/m1/log.txt", "standard input" */
    uint64_t number;  /* in that file, from 1; 0: it has no lines */
    /* What tells the writers of one file apart: the journal's host, or the prefix of kubectl or compose. */
    const char *origin;
    int64_t wall;    /* nanoseconds since 1970. A line without a time has that of the one before it, or 0 */
    bool lacks_zone; /* neither the line nor its frame names a time zone, so `wall` assumes the local one */
    enum log_level level;
    enum log_voice voice;
    const char
        *message; /* in capnslog, with its package: "wal: sync duration of 2s, expected less than 1s" */
    struct bytes fields; /* a JSON object, which may be cut off; or empty */
    const char *program; /* as the journal or syslog names it: "etcd", "k3s"; or "" */
    bool lacks_year; /* the file names no year, so `wall` assumes the last one that fits the file's time */
    /* The message came without a time and level of its own. So does capnslog's in the journal, where it also lacks its
     * package, and cannot be told from what the member's start script prints. */
    bool is_bare;
};

/* Replaces `value` with a field: a string without its quotes and escapes, anything else as JSON. Returns that as a
 * string, which is empty if there is no such field. A value that is cut off counts only if it has several words, because
 * "104m" is not a part of the truth about "104ms". */
const char *log_line_field(const struct log_line *line, const char *name, struct buf *value)
    __attribute__((returns_nonnull));

/* What has become of one file. */
struct log_summary {
    const char *file;
    uint64_t lines;      /* that are not blank */
    uint64_t unknown;    /* of those: in no known format, and no part of a panic */
    const char *problem; /* why it was not read, or not to its end; NULL: it was */
};

/* Takes what a reader finds. Only on_line is required. */
struct log_sink {
    void *context;
    void (*on_line)(void *context, const struct log_line *line);
    void (*on_end)(void *context, const struct log_summary *summary); /* after the last line of each file */
    /* Sees the first bytes of each unpacked file. If it returns true, the file is no log, and goes to on_file whole. */
    bool (*claims)(void *context, const char *file, struct bytes head);
    void (*on_file)(void *context, const char *file, struct bytes content);
    /* Bytes as they are stored; `total` is 0 for a pipe. Returns false to stop the reader. */
    bool (*on_progress)(void *context, uint64_t done, uint64_t total);
    /* Sees each path that is found in a folder. If it returns true, that is left out with all below it. */
    bool (*skips)(void *context, const char *path);
};

#endif
