#include "tools/host/member_log.h"

#include "base/array.h"
#include "base/duration.h"
#include "base/log_code.h"
#include "base/secret.h"
#include "tools/host/host_internal.h"
#include "tools/host/log_finder.h"
#include "tools/logs/log_reader.h"
#include "tools/logs/loose_json.h"

#include <ctype.h>
#include <stdlib.h>

enum {
    TAIL_SIZE = 512 * 1024,
    FOLD_LOOKBACK_LINES = 12, /* how many lines back member_log_fold looks for a repetition */
};

#define FILE_TIME_STEP (20 * MILLISECOND)

/* ---- Parsing lines ---- */

static bool is_detail(struct bytes name)
{
    static const char *const shown_apart[] = {"level",     "ts",         "msg",   "caller",
                                              "logger",    "stacktrace", "error", "local-member-id",
                                              LOG_CODE_KEY};
    for (size_t i = 0; i < ARRAY_COUNT(shown_apart); i++)
        if (bytes_equal(name, bytes_from_string(shown_apart[i]))) return false;
    return true;
}

static void copy_fields(struct member_log *log, const struct log_line *read, struct member_log_line *line)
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
    struct classifier *classifier;
};

bool member_log_concerns_etcd(const struct log_line *line)
{
    return line->level == LOG_FATAL || strstr(line->message, "etcd") != NULL ||
           bytes_contains(line->fields, "etcd");
}

static void collect_line(void *context, const struct log_line *read)
{
    const struct collector *collector = context;
    struct member_log *log = collector->log;
    bool is_own = read->author == LOG_AUTHOR_MEMBER || read->author == LOG_AUTHOR_SYSTEMD;
    if (log->is_shared && !is_own && !member_log_concerns_etcd(read)) return;

    struct member_log_line line = {.wall = read->wall,
                                   .level = read->level,
                                   .message = arena_strdup(log->arena, read->message),
                                   .count = 1};
    line.author = read->author == LOG_AUTHOR_SYSTEMD ? MEMBER_LOG_SYSTEMD
                  : read->is_bare                    ? MEMBER_LOG_PRINTED
                                                     : MEMBER_LOG_LOGGED;
    copy_fields(log, read, &line);
    /* All lines here are about this member, whatever its unit or its program is called. */
    struct log_line own = *read;
    own.author = LOG_AUTHOR_MEMBER;
    if (read->author == LOG_AUTHOR_SYSTEMD)
        event_read_exit(read->message, &line.event);
    else
        (void)classifier_read(collector->classifier, &own, &line.event);

    if (line.wall == 0 && log->count > 0) line.wall = log->lines[log->count - 1].wall;
    line.first_wall = line.wall;
    ARRAY_ADD(log->lines, log->count, line);
}

void member_log_parse(struct member_log *log, struct bytes text)
{
    if (log->arena == NULL) log->arena = arena_new();
    size_t first = log->count;
    struct collector collector = {log, classifier_new()};
    log_read_text(text, 0, collect_line, &collector);
    classifier_free(collector.classifier);

    if (log->count - first <= MEMBER_LOG_LINES_MAX) return;
    memmove(log->lines + first, log->lines + log->count - MEMBER_LOG_LINES_MAX,
            MEMBER_LOG_LINES_MAX * sizeof(*log->lines));
    log->count = first + MEMBER_LOG_LINES_MAX;
}

/* ---- Folding repeated lines into one ---- */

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
        for (size_t at = kept; at > 0 && kept - at < FOLD_LOOKBACK_LINES; at--) {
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

/* ---- Reading the log from each of its sources ---- */

/* Adds the lines that are later than those in the log: what the process printed as it died, a start that failed before
 * it could log, and systemd's messages. Trailing lines without a timestamp get the time `written`, unless that is 0. */
static void add_later_lines(struct member_log *log, struct bytes text, int64_t written)
{
    size_t first = log->count, kept = first;
    member_log_parse(log, text);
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
}

struct reading {
    struct log_finder finder;
    struct member_log *log;
    size_t earlier;   /* the number of lines from earlier sources */
    const char *name; /* the last part that has added lines */
};

static void handle_part(void *context, struct bytes text)
{
    struct reading *reading = context;
    struct member_log *log = reading->log;
    const struct log_part *part = &reading->finder.part;
    log->is_cut |= part->source == SOURCE_JOURNAL && part->problem != NULL;
    if (log->problem == NULL) log->problem = part->problem;

    size_t first = log->count;
    struct buf masked = {0}; /* etcd logs its command line and its variables, which may hold passwords */
    secret_mask_text(&masked, text);
    log->is_shared = reading->finder.member->has_shared_log &&
                     (part->source == SOURCE_OUTPUT || part->source == SOURCE_JOURNAL);
    add_later_lines(log, buf_bytes(&masked), part->source <= SOURCE_OUTPUT ? part->modified : 0);
    buf_deinit(&masked);

    if (log->count > first) {
        reading->name = part->name;
        log->lines[first].begins_container = part->begins_container && reading->earlier == 0;
    } else if (part->begins_container) {
        /* drop the previous container's lines, which must not pass for this empty one's */
        log->count = reading->earlier;
    }
}

void member_log_read(struct member_log *log, const struct host *host, const struct host_member *member)
{
    member_log_read_within(log, host, member, HOST_JOURNAL_TIMEOUT);
}

void member_log_read_within(struct member_log *log, const struct host *host, const struct host_member *member,
                            int64_t timeout)
{
    *log = (struct member_log){.arena = arena_new(), .source = ""};
    struct reading reading = {{host, member, log->arena, .limit = TAIL_SIZE, .wants_tail = true,
                               .tail_timeout = timeout, .on_end = handle_part, .context = &reading},
                              .log = log};

    /* For a running member, stop at the first source that has lines. */
    for (enum log_source source = 0; source < SOURCE_KERNEL && (member->pid == 0 || log->count == 0);
         source++) {
        reading.earlier = log->count;
        log_finder_read(&reading.finder, source);
        if (source == SOURCE_JOURNAL && member->unit[0] != 0)
            reading.name = arena_printf(log->arena, "journalctl -u %s", member->unit);
        if (log->count > reading.earlier)
            log->source = arena_printf(log->arena, "%s%s%s", log->source, reading.earlier > 0 ? ", " : "",
                                       reading.name);
    }

    if (log->count > 0)
        log->problem = NULL;
    else if (log->problem == NULL)
        log->problem = reading.finder.absence != NULL ? reading.finder.absence : HOST_NO_LOG;
}

void member_log_deinit(struct member_log *log)
{
    free(log->lines);
    arena_free(log->arena);
    *log = (struct member_log){0};
}
