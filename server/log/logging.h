/* logging: the server's log, in the format of etcd's zap logger.
 *
 *     {"level":"info","ts":"2026-01-02T03:04:05.678901Z","caller":"server/main.c:73","msg":"...","field":...}
 *
 * Times are local, with a zone such as +0800, or Z for UTC. Nothing is written before the first logging_open.
 *
 * Each record is written as one line, with a single write() per output. Any thread. Repeated messages are
 * sampled: in each second, the first 100 of the same text and level are written, and then every 100th.
 * Nothing is written after a fatal line, even if other threads keep logging.
 *
 * If a pipe, socket or terminal accepts no data for a quarter of a second, its lines are dropped until it
 * accepts data again, so that it cannot block the member. A warning then says how many were lost. A fatal line
 * waits five seconds. Long lines are written to such an output in pieces of PIPE_BUF.
 */
#ifndef SERVER_LOG_LOGGING_H
#define SERVER_LOG_LOGGING_H

#include "base/error.h"
#include "base/log.h"

/* Parses a value of --log-level. Returns false if it is unknown. */
bool logging_parse_level(const char *name, enum log_level *level);
/* Changes the level of the open log. Any thread. */
void logging_set_level(enum log_level level);

enum logging_format {
    LOGGING_JSON,
    LOGGING_CONSOLE,  /* ts<TAB>level<TAB>caller<TAB>msg<TAB>{"key": value, ...} */
    LOGGING_CAPNSLOG, /* as etcd up to 3.4: 2021-05-07 12:38:52.527567 I | etcdmain: msg key=value */
};

struct logging_options {
    const char *outputs; /* value of --log-outputs */
    enum log_level level;
    enum logging_format format;
    const char *rotation; /* value of --log-rotation-config-json; NULL: rotation is off */
    const char *journal;  /* path of the journal's socket; NULL: systemd's */
};

/* Opens the outputs, a list separated by commas: "default", "stderr", "stdout", "systemd/journal", or paths
 * of files to append to. Each output gets every line. "/dev/null" turns the log off. "default" and the
 * journal cannot be combined with others, and rotation needs exactly one file (server/log/log_rotation.h). If
 * the journal does not accept a line, it goes to stderr.
 *
 * A process has one log; *logger is valid until logging_close. If an error occurs, the previous log stays
 * open, so that the error can be logged.
 */
struct error *logging_open(const struct logging_options *options, const struct logger **logger)
    __attribute__((warn_unused_result));
void logging_close(void);

struct logging_loss {
    uint64_t lines;  /* lines that an output has lost since startup; lines omitted by sampling do not count */
    int system;      /* errno of the latest loss; 0: the output's reader was not reading */
    bool is_stalled; /* the reader has accepted no line since the latest loss */
};
/* Returns the statistics of lost log lines, without blocking. Any thread. */
struct logging_loss logging_loss(void);

/* Formats a record as one line including the newline, with this time in nanoseconds since 1970. Public for
 * tests. */
struct buf;
void logging_format_line(struct buf *line, enum logging_format format, const struct log_record *record,
                         int64_t wall_nanoseconds);

#endif
