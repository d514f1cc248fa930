#include "tools/host/member_log.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/secret.h"
#include "tools/host/host_internal.h"
#include "tools/logs/log_reader.h"
#include "tools/logs/loose_json.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    TAIL_SIZE = 512 * 1024,
    FOLD_REACH = 12, /* how many lines back member_log_fold looks for a repetition */
};

#define FILE_TIME_STEP (20 * MILLISECOND)

/* ---- Lines ---- */

static bool is_detail(struct bytes name)
{
    static const char *const shown_apart[] = {"level",  "ts",         "msg",   "caller",
                                              "logger", "stacktrace", "error", "local-member-id"};
    for (size_t i = 0; i < ARRAY_COUNT(shown_apart); i++)
        if (bytes_equal(name, bytes_from_string(shown_apart[i]))) return false;
    return true;
}

static void take_fields(struct member_log *log, const struct log_line *read, struct member_log_line *line)
{
    struct buf text = {0};
    line->error = arena_strdup(log->arena, log_line_field(read, "error", &text));

    buf_clear(&text);
    if (line->error[0] != 0) buf_printf(&text, "error=%s", line->error);
    for (struct loose_json json = loose_json_open(read->fields); loose_json_next(&json);) {
        if (json.value.text.size == 0 || !is_detail(json.key)) continue;
        if (text.size > 0) buf_append_string(&text, "  ");
        buf_append_bytes(&text, json.key);
        buf_append_byte(&text, '=');
        loose_json_append(&text, json.value);
    }
    line->details = arena_take_text(log->arena, &text);
}

struct collector {
    struct member_log *log;
    size_t limit;
};

static void take_line(void *context, const struct log_line *read)
{
    const struct collector *collector = context;
    struct member_log *log = collector->log;
    /* The limit is reached only if some lines of the text hold several records. Drop the oldest then. */
    if (log->count == collector->limit)
        memmove(log->lines, log->lines + 1, --log->count * sizeof(log->lines[0]));

    struct member_log_line line = {.wall = read->wall,
                                   .level = read->level,
                                   .message = arena_strdup(log->arena, read->message),
                                   .count = 1};
    line.author = read->author == LOG_AUTHOR_SYSTEMD ? MEMBER_LOG_SYSTEMD
                  : read->is_bare                    ? MEMBER_LOG_PRINTED
                                                     : MEMBER_LOG_LOGGED;
    take_fields(log, read, &line);

    if (line.wall == 0 && log->count > 0) line.wall = log->lines[log->count - 1].wall;
    line.first_wall = line.wall;
    ARRAY_ADD(log->lines, log->count, line);
}

/* A zero byte ends a line, too. Zeros appear where an open file was truncated, or a crash lost some data. */
static bool ends_line(uint8_t byte)
{
    return byte == '\n' || byte == 0;
}

void member_log_parse(struct member_log *log, struct bytes text)
{
    if (log->arena == NULL) log->arena = arena_new();
    size_t at = text.size;
    for (size_t lines = 0; at > 0; at--)
        if (ends_line(text.data[at - 1]) && at < text.size && text.data[at] != 0 &&
            ++lines == MEMBER_LOG_LINES_MAX)
            break;

    struct collector collector = {log, log->count + MEMBER_LOG_LINES_MAX};
    log_read_text(bytes_skip(text, at), 0, take_line, &collector);
}

/* ---- Folding ---- */

/* Returns the length of the number at the start of `text`, or 0. An IPv4 address does not count as a number. */
static size_t number_size(const char *text)
{
    size_t size = isdigit((unsigned char)*text) ? strspn(text, "0123456789.") : 0;
    return bytes_count(bytes_of(text, size), '.') < 3 ? size : 0;
}

static bool differ_only_in_numbers(const char *a, const char *b)
{
    while (*a != 0 && *b != 0) {
        size_t in_a = number_size(a), in_b = number_size(b);
        if (in_a == 0 || in_b == 0) {
            in_a = in_b = isdigit((unsigned char)*a) ? strspn(a, "0123456789.") : 1;
            if (strncmp(a, b, in_a) != 0) return false;
        }
        a += in_a;
        b += in_b;
    }
    return *a == *b;
}

static struct bytes peer_of(const struct member_log_line *line)
{
    const char *field = strstr(line->details, "peer-id=");
    return field == NULL ? BYTES_EMPTY : bytes_of(field, strcspn(field, " "));
}

static bool is_repeat(const struct member_log_line *a, const struct member_log_line *b)
{
    return a->level == b->level && differ_only_in_numbers(a->message, b->message) &&
           differ_only_in_numbers(a->error, b->error) && bytes_equal(peer_of(a), peer_of(b));
}

void member_log_fold(struct member_log *log)
{
    size_t kept = 0;
    for (size_t i = 0; i < log->count; i++) {
        struct member_log_line line = log->lines[i];
        for (size_t at = kept; at > 0 && kept - at < FOLD_REACH; at--) {
            struct member_log_line *earlier = &log->lines[at - 1];
            if (!is_repeat(earlier, &line)) continue;
            line.count += earlier->count;
            line.first_wall = earlier->first_wall;
            memmove(earlier, earlier + 1, (kept-- - at) * sizeof(line));
            break;
        }
        log->lines[kept++] = line;
    }
    log->count = kept;
}

/* ---- Sources ---- */

/* Adds the lines of one source and frees `text`. If the log has lines already, only later ones are added: what the
 * process printed as it died, a start that failed before it could log, and systemd's messages. Trailing lines without
 * a timestamp get the time `written`. Returns whether any line was added. */
static bool add_source(struct member_log *log, const char *name, struct buf *text, int64_t written)
{
    size_t first = log->count, kept = first;
    struct buf masked = {0}; /* etcd logs its command line and its variables, which may hold passwords */
    secret_mask_text(&masked, buf_bytes(text));
    buf_deinit(text);

    member_log_parse(log, buf_bytes(&masked));
    buf_deinit(&masked);
    for (size_t i = log->count; written != 0 && i-- > first && log->lines[i].author != MEMBER_LOG_LOGGED;)
        log->lines[i].wall = log->lines[i].first_wall = written;

    for (size_t i = first; i < log->count; i++) {
        const struct member_log_line *line = &log->lines[i];
        /* Allow some slack for a line without a timestamp: it has its file's coarse modification time. */
        int64_t slack = line->author == MEMBER_LOG_PRINTED ? FILE_TIME_STEP : 0;
        if (first == 0 || kept > first || line->wall + slack > log->lines[first - 1].wall)
            log->lines[kept++] = *line;
    }
    log->count = kept;

    if (kept > first && name != NULL)
        log->source =
            arena_printf(log->arena, "%s%s%s", first > 0 ? log->source : "", first > 0 ? ", " : "", name);
    return kept > first;
}

/* Returns the file's modification time, or 0 if it does not exist. */
static int64_t time_of(const char *path)
{
    struct stat status;
    return stat(path, &status) != 0 ? 0 : status.st_mtim.tv_sec * SECOND + status.st_mtim.tv_nsec;
}

/* Filters the shared log of k3s or k0s, in which most lines come from Kubernetes. */
static void keep_lines_of_etcd(struct arena *arena, struct buf *text)
{
    static const char *const marks[] = {"{\"level\"", "etcd", "level=fatal", "systemd[", "panic: ", NULL};
    struct words lines = host_split(arena, buf_bytes(text), '\n');
    buf_clear(text);
    for (size_t i = 0; i < lines.count; i++) {
        const char *line = word_string(&lines, i);
        if (string_contains_any(line, marks)) buf_printf(text, "%s\n", line);
    }
}

const char *host_log_failure(struct arena *arena, const char *path, int failure)
{
    if (failure == EACCES) return arena_printf(arena, "%s needs sudo", path);
    if (failure == EPERM) return arena_printf(arena, "%s is not for the member's user to read", path);
    return arena_printf(arena, "%s: %s", path, strerror(failure));
}

enum file_kind { FILE_OWN, FILE_SHARED, FILE_FRAMED /* a container's log: each line has a time */ };

/* Adds the tail of `file`, the result of opening `path`. Returns whether any line was added. */
static bool read_file(struct member_log *log, int file, const char *path, enum file_kind kind)
{
    struct buf text = {0};
    int failure = host_read_tail(file, TAIL_SIZE, &text);
    if (log->problem == NULL || failure == EACCES)
        log->problem = failure != 0 ? host_log_failure(log->arena, path, failure)
                                    : arena_printf(log->arena, "%s is empty", path);
    if (kind == FILE_SHARED) keep_lines_of_etcd(log->arena, &text);
    return kind == FILE_FRAMED ? add_source(log, NULL, &text, 0)
                               : add_source(log, path, &text, time_of(path));
}

static void read_own_file(struct member_log *log, const struct host_member *member, const char *path)
{
    enum file_kind kind = member->has_shared_log && path != member->log_file ? FILE_SHARED : FILE_OWN;
    if (path[0] == 0 || read_file(log, host_member_open(member, path), path, kind) || log->count > 0) return;
    /* logrotate leaves an empty file behind, so try the rotated one. */
    const char *rotated = arena_printf(log->arena, "%s.1", path);
    int file = host_member_open(member, rotated);
    if (file >= 0) (void)read_file(log, file, rotated, kind);
}

/* Reads the container's two newest log files. Each start creates a file, so the older one shows how the previous run
 * ended. */
static void read_container(struct member_log *log, const struct host *host, const char *pattern)
{
    struct words paths = host_glob(host, log->arena, pattern);
    struct {
        const char *path;
        int64_t written;
    } newest = {NULL, 0}, before = newest;

    for (size_t i = 0; i < paths.count; i++) {
        __typeof__(newest) file = {word_string(&paths, i), time_of(word_string(&paths, i))};
        if (file.written > 0 && file.written >= newest.written)
            before = newest, newest = file;
        else if (file.written > 0 && file.written >= before.written)
            before = file;
    }

    if (newest.path == NULL) {
        log->problem = arena_printf(log->arena, "%s%s %s", host->root, pattern,
                                    geteuid() == 0 ? "matches no file" : "needs sudo");
        return;
    }

    size_t own = log->count;
    if (before.path != NULL) (void)read_file(log, host_open(before.path), before.path, FILE_FRAMED);
    size_t first = log->count;
    if (own == 0) log->problem = NULL;
    /* If the newest container logged nothing, the previous one's lines must not be mistaken for its own. */
    if (!read_file(log, host_open(newest.path), newest.path, FILE_FRAMED)) {
        log->count = own;
        return;
    }

    log->lines[first].begins_container = own == 0;
    log->source = own == 0 ? newest.path : arena_printf(log->arena, "%s, %s", log->source, newest.path);
}

/* Reads the journal by unit or, if there is none (as in a user's session), by pid. */
static void read_journal(struct member_log *log, const struct host *host, const struct host_member *member,
                         int64_t timeout)
{
    struct buf text = {0};
    bool has_unit = member->unit[0] != 0;
    const char *match = has_unit ? arena_printf(log->arena, "--unit=%s", member->unit)
                                 : arena_printf(log->arena, "_PID=%d", member->last_pid);
    const char *const arguments[] = {match, arena_printf(log->arena, "--lines=%d", MEMBER_LOG_LINES_MAX),
                                     has_unit ? NULL : "--boot", NULL};
    log->is_cut = !host_journal(host, arguments, timeout, &text);
    if (member->has_shared_log) keep_lines_of_etcd(log->arena, &text);

    const char *name =
        arena_printf(log->arena, "journalctl %s%s", has_unit ? "-u " : "", has_unit ? member->unit : match);
    if (has_unit && log->problem == NULL)
        log->problem = arena_printf(log->arena, "%s %s", name,
                                    log->is_cut      ? "is too slow"
                                    : geteuid() == 0 ? "has no lines"
                                                     : "needs sudo, or has no lines");
    (void)add_source(log, name, &text, 0);
}

void member_log_read(struct member_log *log, const struct host *host, const struct host_member *member)
{
    member_log_read_within(log, host, member, HOST_JOURNAL_TIMEOUT);
}

void member_log_read_within(struct member_log *log, const struct host *host, const struct host_member *member,
                            int64_t timeout)
{
    log->arena = arena_new();
    log->source = "";
    read_own_file(log, member, member->log_file);

    /* For a running member, stop at the first source that has lines. */
    bool has_ended = member->pid == 0;
    if ((has_ended || log->count == 0) && strcmp(member->output_file, member->log_file) != 0)
        read_own_file(log, member, member->output_file);
    if ((has_ended || log->count == 0) && member->log_pattern[0] != 0)
        read_container(log, host, member->log_pattern);
    if (member->unit[0] != 0 ? has_ended || log->count == 0 : member->last_pid != 0 && log->count == 0)
        read_journal(log, host, member, timeout);

    if (log->count > 0)
        log->problem = NULL;
    else if (log->problem == NULL)
        log->problem = HOST_NO_LOG;
}

void member_log_deinit(struct member_log *log)
{
    free(log->lines);
    arena_free(log->arena);
    *log = (struct member_log){0};
}
