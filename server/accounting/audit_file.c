#include "server/accounting/audit_file.h"

#include "base/crc32c.h"
#include "base/duration.h"
#include "base/iso_time.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/metrics_writer.h"
#include "base/path_call.h"
#include "base/text.h"
#include "base/thread.h"
#include "net/loop.h"
#include "server/log/log_rotation.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PIECE_MAX = 64 << 10, CLOSE_SECONDS = 3, TAIL_MAX = 1 << 20, MARK_SIZE = 64, DRAIN_TRIES = 100 };

#define BATCH_TIME (2 * MILLISECOND)
#define RETRY_TIME SECOND
#define STUCK_TIME (5 * SECOND)

struct audit_file {
    const struct logger *logger;
    struct log_rotation *output;
    char *path;                     /* the log file's path; NULL: the output is not a regular file */
    char *mark_path;                /* the path of member/audit; NULL before audit_file_read_past */
    uint32_t foreign_line_checksum; /* checksum of the last line that an earlier data directory logged */
    size_t piece_max;               /* the most bytes in one write, unless a single line is longer */
    pthread_t thread;
    bool is_started;
    metric_counter written, dropped; /* numbers of lines */

    pthread_mutex_t lock;
    pthread_cond_t wake;
    struct buf waiting;
    struct audit_span waiting_span, lost_span;
    struct audit_mark end; /* the position at closing; index 0: unknown */
    uint64_t lost;         /* lines dropped instead of queued since the last batch */
    /* the queue overflowed: drop all lines until the next batch, so that the gap comes after `waiting` */
    bool is_full;
    bool is_idle, is_closing;
    int64_t stuck_at; /* monotonic time at which the current write counts as stuck; 0: no write */

    /* Used only by the writer thread. */
    struct buf batch;
    uint64_t unreported; /* lost lines that no "dropped" line has reported yet */
    struct audit_span unreported_span;
    bool is_torn; /* the file ends within a line */
    bool is_failing;
    int64_t failure_logged_at; /* monotonic time at which the failure was last logged */
};

static void widen_span(struct audit_span *span, struct audit_span other)
{
    if (other.to == 0) return;
    if (span->to == 0 || other.from < span->from) span->from = other.from;
    if (other.to > span->to) span->to = other.to;
}

/* Records whether the last write failed. A lasting failure is logged once a minute, with errno. */
static void set_failing(struct audit_file *file, bool is_failing)
{
    if (is_failing && (!file->is_failing || clock_monotonic() - file->failure_logged_at >= MINUTE)) {
        log_error(file->logger, "failed to write the audit log; lines are dropped until this is fixed",
                  LOG_STRING("error", strerror(errno)));
        file->failure_logged_at = clock_monotonic();
    }
    file->is_failing = is_failing;
}

/* Writes `text` to the log, after ending any incomplete last line. Returns how many bytes of `text` were
 * written. */
static size_t write_text(struct audit_file *file, struct bytes text)
{
    int64_t wall = clock_wall();
    if (!log_rotation_follow_path(file->output)) {
        set_failing(file, true);
        return 0;
    }
    if (file->is_torn) file->is_torn = log_rotation_write(file->output, BYTES_LITERAL("\n"), wall) == 0;
    size_t size = file->is_torn ? 0 : log_rotation_write(file->output, text, wall);
    if (size > 0) file->is_torn = text.data[size - 1] != '\n';
    set_failing(file, size < text.size);
    return size;
}

static void report_loss(struct audit_file *file)
{
    struct buf line = {0};
    if (file->unreported == 0) return;
    json_open(&line, NULL, '{');
    json_add_string(&line, "ts", iso_time(clock_wall(), ISO_ETCD_LOG).text);
    json_add_string(&line, "event", "dropped");
    json_add_uint(&line, "lines", file->unreported);
    if (file->unreported_span.to != 0) {
        json_add_int(&line, "from_revision", file->unreported_span.from);
        json_add_int(&line, "to_revision", file->unreported_span.to);
    }
    json_close_line(&line, '}');

    if (write_text(file, buf_bytes(&line)) == line.size) {
        log_warn(file->logger, "dropped lines of the audit log", LOG_UINT("dropped-lines", file->unreported));
        file->unreported = 0;
        file->unreported_span = (struct audit_span){0};
    }
    buf_deinit(&line);
}

/* Writes a batch in pieces of whole lines, so that a rotation between two writes never splits a line. */
static void write_lines(struct audit_file *file, struct bytes lines, struct audit_span span)
{
    report_loss(file);
    while (lines.size > 0 && !file->is_failing) {
        const uint8_t *end =
            memrchr(lines.data, '\n', lines.size < file->piece_max ? lines.size : file->piece_max);
        if (end == NULL) end = bytes_find_byte(lines, '\n');
        size_t size = write_text(file, bytes_of(lines.data, (size_t)(end + 1 - lines.data)));
        metric_add(&file->written, bytes_count(bytes_of(lines.data, size), '\n'));
        lines = bytes_skip(lines, size);
    }

    if (lines.size > 0) widen_span(&file->unreported_span, span);
    file->unreported += bytes_count(lines, '\n');
    metric_add(&file->dropped, bytes_count(lines, '\n'));
}

/* ---- state kept across restarts ---- */

/* Saves in member/audit the position up to which the audit log is complete. That file has a fixed size, so it
 * can be overwritten on a full disk. Errors are ignored: the next run merely reports a wider gap. */
static void write_mark(const struct audit_file *file, struct audit_mark mark)
{
    char text[MARK_SIZE];
    int size = snprintf(text, sizeof(text), "1 %020" PRIu64 " %020" PRId64 "\n%08" PRIx32 "\n", mark.index,
                        mark.revision, file->foreign_line_checksum);
    int descriptor = open(file->mark_path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0600);
    if (descriptor < 0) return;
    if (write(descriptor, text, (size_t)size) == size) (void)fdatasync(descriptor);
    close(descriptor);
}

static bool read_mark(struct audit_file *file, struct audit_mark *mark)
{
    char text[MARK_SIZE] = "", *at = NULL;
    int descriptor = open(file->mark_path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (descriptor < 0) return false;
    (void)!read(descriptor, text, sizeof(text) - 1);
    close(descriptor);
    struct audit_mark read = {.index = strtoull(text + 1, &at, 10)};
    read.revision = strtoll(at, &at, 10);
    if (text[0] == '1' && text[1] == ' ' && *at == '\n' && read.revision >= 0) *mark = read;
    file->foreign_line_checksum = (uint32_t)strtoul(at, NULL, 16);
    return true;
}

/* Waits up to a second for the reader to empty the output pipe, and returns whether it did. Lines left in the
 * pipe may never be read, so they do not count as logged. */
static bool wait_until_pipe_drained(const struct audit_file *file)
{
    for (int i = 0; i < DRAIN_TRIES && log_rotation_is_unread(file->output); i++)
        nanosleep(&(struct timespec){.tv_nsec = 10 * MILLISECOND}, NULL);
    return !log_rotation_is_unread(file->output);
}

static void sync_and_save_position(const struct audit_file *file)
{
    if (file->unreported > 0 || file->end.index == 0 || file->mark_path == NULL ||
        !wait_until_pipe_drained(file))
        return;
    int descriptor = file->path == NULL ? -1 : path_open(file->path, O_WRONLY | O_CLOEXEC | O_NONBLOCK, 0);
    bool is_durable = descriptor < 0 || fdatasync(descriptor) == 0;
    if (descriptor >= 0) close(descriptor);
    if (is_durable) write_mark(file, file->end);
}

/* Returns the revision in a line for a change or a gap. Returns 0 for other lines, and for those of other members. */
static int64_t revision_of_line(struct bytes text, const char *member)
{
    json_t *line = json_loadb((const char *)text.data, text.size, JSON_ALLOW_NUL, NULL);
    const char *event = json_string_value(json_object_get(line, "event"));
    const char *writer = json_string_value(json_object_get(line, "member"));
    int64_t revision = 0;
    if (event != NULL && writer != NULL && strcmp(writer, member) == 0)
        revision = json_integer_value(
            json_object_get(line, strcmp(event, "change") == 0 ? "revision" : "to_revision"));
    json_decref(line);
    return revision;
}

static int64_t read_last_revision(const char *path, uint64_t member_id, uint32_t *checksum)
{
    char member[MARK_SIZE];
    int descriptor = path_open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK, 0);
    if (descriptor < 0) return 0;

    snprintf(member, sizeof(member), "%" PRIx64, member_id);
    off_t size = lseek(descriptor, 0, SEEK_END);
    uint8_t *tail = mem_alloc(TAIL_MAX);
    ssize_t end = pread(descriptor, tail, TAIL_MAX, size > TAIL_MAX ? size - TAIL_MAX : 0);
    close(descriptor);

    int64_t revision = 0;
    while (end > 0 && revision <= 0) {
        const uint8_t *before = memrchr(tail, '\n', (size_t)end);
        ssize_t start = before == NULL ? 0 : before + 1 - tail;
        revision = revision_of_line(bytes_of(tail + start, (size_t)(end - start)), member);
        *checksum = crc32c(0, tail + start, (size_t)(end - start));
        end = start - 1;
    }
    free(tail);
    return revision > 0 ? revision : 0;
}

/* Whether the log is newer than member/origin, which the first start on this data directory wrote (member/marker_files.h).
 * The log then belongs to this directory, even if an older release left no member/audit. */
static bool is_written_since_origin(const struct audit_file *file, const char *folder)
{
    char *path = mem_printf("%s/origin", folder);
    struct stat origin, log;
    bool are_known = file->path != NULL && stat(path, &origin) == 0 && stat(file->path, &log) == 0;
    free(path);
    return are_known && log.st_mtim.tv_sec * SECOND + log.st_mtim.tv_nsec >
                            origin.st_mtim.tv_sec * SECOND + origin.st_mtim.tv_nsec;
}

struct audit_past audit_file_read_past(struct audit_file *file, const char *folder, uint64_t member_id)
{
    struct audit_past past = {0};
    file->mark_path = mem_printf("%s/audit", folder);
    past.is_known = read_mark(file, &past.whole);

    uint32_t checksum = 0;
    int64_t last = file->path == NULL ? 0 : read_last_revision(file->path, member_id, &checksum);
    /* Ignore an audit log that is older than the data directory, as after a restore: it describes other
     * data. */
    if (!past.is_known && !is_written_since_origin(file, folder)) file->foreign_line_checksum = checksum;
    if (checksum != file->foreign_line_checksum) past.last_revision = last;

    if (!past.is_known) write_mark(file, past.whole);
    return past;
}

/* ---- the writer thread ---- */

/* Sleeps until there are lines, or a failed write is due for a retry. The caller holds the lock. */
static void wait_for_lines(struct audit_file *file)
{
    struct timespec retry = {.tv_sec = (clock_monotonic() + RETRY_TIME) / SECOND + 1};
    if (file->waiting.size > 0 || file->lost > 0 || file->is_closing) return;
    file->is_idle = true;
    if (file->is_failing)
        pthread_cond_clockwait(&file->wake, &file->lock, CLOCK_MONOTONIC, &retry);
    else
        pthread_cond_wait(&file->wake, &file->lock);
    file->is_idle = false;
}

static void *run(void *context)
{
    struct audit_file *file = context;
    for (;;) {
        pthread_mutex_lock(&file->lock);
        file->stuck_at = 0;
        wait_for_lines(file);
        file->stuck_at = clock_monotonic() + STUCK_TIME;
        struct buf lines = file->waiting;
        uint64_t lost = file->lost;
        struct audit_span span = file->waiting_span, lost_span = file->lost_span;
        bool is_last = file->is_closing;
        file->waiting_span = file->lost_span = (struct audit_span){0};
        file->waiting = file->batch;
        file->lost = 0;
        file->is_full = false;
        pthread_mutex_unlock(&file->lock);

        write_lines(file, buf_bytes(&lines), span);
        widen_span(&file->unreported_span, lost_span);
        file->unreported += lost;
        report_loss(file);
        buf_clear(&lines);
        file->batch = lines;
        if (is_last) break;
        nanosleep(&(struct timespec){.tv_nsec = BATCH_TIME}, NULL);
    }

    sync_and_save_position(file);
    return NULL;
}

/* An empty `line` is counted as dropped. */
void audit_file_add(struct audit_file *file, struct bytes line, struct audit_span revisions)
{
    pthread_mutex_lock(&file->lock);
    if (file->waiting.size > 0 && file->waiting.size + line.size > AUDIT_FILE_WAITING_MAX)
        file->is_full = true;
    if (line.size > 0 && !file->is_full) {
        buf_append_bytes(&file->waiting, line);
        widen_span(&file->waiting_span, revisions);
    } else {
        file->lost++;
        widen_span(&file->lost_span, revisions);
        metric_add(&file->dropped, 1);
    }

    bool wakes = file->is_idle;
    file->is_idle = false;
    bool is_stuck = file->stuck_at != 0 && clock_monotonic() >= file->stuck_at;
    if (is_stuck) file->stuck_at = clock_monotonic() + MINUTE / 2;
    pthread_mutex_unlock(&file->lock);

    if (is_stuck)
        log_warn(file->logger,
                 "the audit log takes no lines; they wait in memory, and are dropped when that is full");
    if (wakes) pthread_cond_signal(&file->wake);
}

void audit_file_drop(struct audit_file *file)
{
    audit_file_add(file, BYTES_EMPTY, (struct audit_span){0});
}

/* Whether the file's last line lacks its newline, which can happen if the member was killed. */
static bool ends_within_line(const char *path, off_t size)
{
    char last = '\n';
    int descriptor = size == 0 ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    if (descriptor < 0) return false;
    (void)!pread(descriptor, &last, 1, size - 1);
    close(descriptor);
    return last != '\n';
}

/* Returns the descriptor of the standard stream that `path` names, or -1. Opening /dev/stdout instead would fail for
 * a socket, as under systemd. */
static int stream_of(const char *path)
{
    static const struct {
        const char *name;
        int descriptor;
    } streams[] = {{"stdout", STDOUT_FILENO}, {"-", STDOUT_FILENO},       {"/dev/stdout", STDOUT_FILENO},
                   {"stderr", STDERR_FILENO}, {"default", STDERR_FILENO}, {"/dev/stderr", STDERR_FILENO}};
    for (size_t i = 0; i < sizeof(streams) / sizeof(streams[0]); i++)
        if (strcmp(path, streams[i].name) == 0) return streams[i].descriptor;
    return -1;
}

/* Opens the output file or stream. Opening a named pipe for writing blocks until it has a reader, so this
 * function briefly opens the read end itself. */
static struct error *open_output(const char *path, const struct log_rotation_options *options,
                                 struct log_rotation **output)
{
    if (stream_of(path) >= 0) return log_rotation_open_stream(stream_of(path), output);
    if (strcmp(path, "systemd/journal") == 0)
        return error_new(ERROR_INVALID, "use stdout instead of systemd/journal; systemd forwards it");
    struct stat status;
    bool is_pipe = stat(path, &status) == 0 && S_ISFIFO(status.st_mode);
    int reader = is_pipe ? open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;
    struct error *error = log_rotation_open(path, options, output);
    if (reader >= 0) close(reader);
    return error;
}

struct error *audit_file_open(const char *path, const char *rotation, const struct logger *logger,
                              struct audit_file **out)
{
    struct log_rotation_options options;
    struct log_rotation *output = NULL;
    struct stat status;
    struct error *error = log_rotation_parse(rotation, &options);
    if (error != NULL) return error_wrap(error, "--audit-log-rotation-config-json");
    error = open_output(path, &options, &output);
    if (error != NULL) return error_wrap(error, "--audit-log-path");

    struct audit_file *file = mem_zalloc(1, sizeof(*file));
    file->logger = logger;
    file->output = output;
    bool is_file = stream_of(path) < 0 && lstat(path, &status) == 0 && S_ISREG(status.st_mode);
    file->is_torn = is_file && ends_within_line(path, status.st_size);
    /* Writes of up to PIPE_BUF are atomic, so the server's log cannot cut into a line on a shared pipe. */
    file->piece_max = is_file ? PIECE_MAX : PIPE_BUF;
    if (!is_file) log_rotation_set_limit(output, UINT64_MAX); /* never rotate a link or a device */

    pthread_mutex_init(&file->lock, NULL);
    pthread_cond_init(&file->wake, NULL);
    file->path = is_file ? mem_strdup(path) : NULL;
    *out = file;
    return NULL;
}

struct error *audit_file_start(struct audit_file *file)
{
    int failure = thread_start(&file->thread, "etcd-audit", run, file);
    file->is_started = failure == 0;
    return failure == 0 ? NULL : error_system(failure, "start the thread of the audit log");
}

void audit_file_close(struct audit_file *file, const struct audit_mark *end)
{
    if (file == NULL) return;
    pthread_mutex_lock(&file->lock);
    file->is_closing = true;
    if (end != NULL) file->end = *end;
    pthread_cond_signal(&file->wake);
    pthread_mutex_unlock(&file->lock);

    const struct timespec limit = {.tv_sec = clock_wall() / SECOND + CLOSE_SECONDS + 1};
    if (file->is_started && pthread_timedjoin_np(file->thread, NULL, &limit) != 0) {
        log_error(file->logger,
                  "writes to the audit log are blocked; stopping without writing its last lines");
        pthread_detach(file->thread); /* leak `file`, because the thread still uses it */
        return;
    }

    log_rotation_close(file->output);
    pthread_cond_destroy(&file->wake);
    pthread_mutex_destroy(&file->lock);
    buf_deinit(&file->waiting);
    buf_deinit(&file->batch);
    free(file->path);
    free(file->mark_path);
    free(file);
}

void audit_file_write_metrics(struct metrics_writer *writer, struct audit_file *file)
{
    metrics_single(writer, "etcd_server_audit_lines_total", "counter", "Lines written to the audit log.",
                   (double)metric_read(&file->written));
    metrics_single(writer, "etcd_server_audit_dropped_lines_total", "counter",
                   "Audit log lines that were lost because the disk was too slow or failed.",
                   (double)metric_read(&file->dropped));
}
