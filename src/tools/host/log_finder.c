#include "tools/host/log_finder.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/number.h"
#include "net/loop.h"
#include "tools/host/host_internal.h"
#include "tools/logs/log_files.h"
#include "tools/logs/log_input.h"
#include "tools/logs/log_reader.h"
#include "tools/logs/scan.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILES_MAX = 4096, PROBE_SIZE = LOG_LINE_MAX, SEEK_PRECISION = 1024 * 1024 };

#define TIME_DISORDER_MAX   MINUTE /* how far the timestamps of a file's lines may be out of order */
#define JOURNAL_TIMEOUT_MIN (5 * SECOND)
#define JOURNAL_TIMEOUT_MAX (2 * MINUTE)

#define TOO_SLOW                                                                                             \
    "journalctl is too slow, so the newest lines are missing: save its output, and name that file"

#define TEXT(...) arena_printf(finder->arena, __VA_ARGS__)

struct file_list {
    struct log_part *items;
    size_t count;
};

/* ---- Passing on the text ---- */

struct bytes log_finder_tail(struct bytes text, size_t limit)
{
    if (text.size <= limit) return text;
    const uint8_t *end = text.data + text.size, *cut = memchr(end - limit - 1, '\n', limit + 1);
    return cut == NULL ? BYTES_EMPTY : bytes_of(cut + 1, (size_t)(end - cut - 1));
}

static bool handle_text(void *context, struct bytes text)
{
    struct log_finder *finder = context;
    finder->done += text.size;
    if (finder->on_text != NULL) {
        finder->is_stopped |= !finder->on_text(finder->context, text);
        return !finder->is_stopped;
    }

    /* The log reader also ends a line at \r and at zero. Replace them, so that callers count the same lines. */
    struct buf *kept = &finder->text;
    uint8_t *added = buf_reserve(kept, text.size);
    for (size_t i = 0; i < text.size; i++)
        added[i] = text.data[i] == '\r' || text.data[i] == 0 ? '\n' : text.data[i];
    kept->size += text.size;
    if (kept->size / 2 > finder->limit)
        buf_consume(kept, kept->size - log_finder_tail(buf_bytes(kept), finder->limit).size);
    return true;
}

static void end_part(struct log_finder *finder, const char *problem)
{
    struct buf *kept = &finder->text;
    if (kept->size > 0 && kept->data[kept->size - 1] != '\n') buf_append_byte(kept, '\n');
    finder->part.problem = problem;
    finder->on_end(finder->context, buf_bytes(kept));
    buf_deinit(kept);
}

static void note_absence(struct log_finder *finder, const char *reason)
{
    if (finder->absence == NULL) finder->absence = reason;
}

/* ---- Finding and reading the wanted part of one file ---- */

static void note_time(void *context, const struct log_line *line)
{
    int64_t *wall = context;
    if (line->wall > *wall) *wall = line->wall;
}

/* Moves *offset to the start of the next line. Returns the latest timestamp in the PROBE_SIZE bytes read there, or
 * 0. */
static int64_t probe(int file, int64_t modified, off_t *offset)
{
    struct buf text = {0};
    ssize_t size = pread(file, buf_reserve(&text, PROBE_SIZE), PROBE_SIZE, *offset);
    const uint8_t *first = size > 0 ? memchr(text.data, '\n', (size_t)size) : NULL;
    /* Zero bytes are the hole that logrotate's copytruncate may leave. They get the earliest time, 1. */
    int64_t wall = size > 0 && first == NULL && text.data[0] == 0;

    if (first != NULL) {
        const uint8_t *last = memrchr(text.data, '\n', (size_t)size);
        log_read_text(bytes_between(first, last), modified, note_time, &wall);
        *offset += first + 1 - text.data;
    }
    buf_deinit(&text);
    return wall;
}

/* Bisects the file for a line shortly before the first one that is wanted. */
static off_t find_start(const struct log_finder *finder, int file, const struct log_part *stored)
{
    off_t low = 0, high = stored->size;
    if ((uint64_t)high > finder->limit) {
        low = high - (off_t)finder->limit - 1;
        (void)probe(file, stored->modified, &low);
    }

    while (high - low > SEEK_PRECISION) {
        off_t middle = low + (high - low) / 2, line = middle;
        int64_t wall = probe(file, stored->modified, &line);
        /* Probe further ahead while the lines have no timestamps, as in a stack trace. */
        for (off_t step = PROBE_SIZE; wall == 0 && middle + step < high - PROBE_SIZE; step *= 2) {
            line = middle + step;
            wall = probe(file, stored->modified, &line);
        }
        if (wall != 0 && wall + TIME_DISORDER_MAX < finder->since)
            low = line;
        else
            high = middle;
    }
    return low;
}

/* Reads the wanted part of a file, decompressing it if needed. Returns what went wrong, or NULL. */
static const char *read_opened(struct log_finder *finder, int file, const struct log_part *stored)
{
    struct log_input *raw = log_input_of_file(file, NULL, NULL);
    enum log_compression compression = log_input_compression(raw);
    const char *problem =
        compression == LOG_UNCOMPRESSED ? log_files_why_no_log(log_input_peek(raw, 1)) : NULL;

    struct log_input *input = compression != LOG_UNCOMPRESSED ? log_input_unpack(raw, compression)
                                                              : log_input_of_file(file, NULL, NULL);
    finder->part.starts_midway =
        compression == LOG_UNCOMPRESSED && lseek(file, find_start(finder, file, stored), SEEK_SET) > 0;
    for (struct bytes text;
         problem == NULL && (text = log_input_peek(input, 1)).size > 0 && handle_text(finder, text);)
        log_input_skip(input, text.size);

    if (problem == NULL) problem = log_input_problem(input);
    log_input_free(input);
    log_input_free(raw);
    return problem;
}

static void read_file(struct log_finder *finder, const struct log_part *part)
{
    finder->part = *part;
    bool is_named_by_member = part->source <= SOURCE_OUTPUT;
    int file = is_named_by_member ? host_member_open(finder->member, part->name) : host_open(part->name);
    if (file < 0 && part->source == SOURCE_KERNEL) return;

    finder->has_found = true;
    end_part(finder,
             file < 0 ? host_log_failure(finder->arena, part->name, errno) : read_opened(finder, file, part));
    if (file >= 0) close(file);
}

/* ---- Rotated files ---- */

/* Adds a file, dated no later than `latest`. Returns its time, or INT64_MAX if it is empty or missing. */
static int64_t add_file(struct log_finder *finder, struct file_list *files, const char *path, int64_t latest)
{
    struct stat status;
    if (stat(path, &status) != 0) {
        note_absence(finder, host_log_failure(finder->arena, path, errno));
        return INT64_MAX;
    }

    struct log_part file = {finder->part.source, path,
                            min_int64(latest, status.st_mtim.tv_sec * SECOND + status.st_mtim.tv_nsec),
                            .size = status.st_size};
    if (!S_ISREG(status.st_mode) || files->count == FILES_MAX) return INT64_MAX;
    ARRAY_ADD_IN(finder->arena, files->items, files->count, file);
    if (file.size == 0) note_absence(finder, TEXT("%s is empty", path));
    return file.size > 0 ? file.modified : INT64_MAX;
}

/* Whether `name` is a rotated, perhaps compressed, copy of `current`. For etcd.log, these are etcd.log.1 and
 * etcd.log-20260102 (logrotate, Docker, the kubelet), and etcd-2026-01-02T15-04-05.000.log (etcd itself). */
static bool is_rotated(const char *name, const char *current)
{
    const char *dot = strrchr(current, '.'), *extension = dot != NULL ? dot : "";
    size_t stem = strlen(current) - strlen(extension);
    if (strncmp(name, current, stem) != 0) return false;

    const char *dated = SCAN_OVER_ANY(name + stem, "-####-##-##T##-##-##.###", "-########");
    const char *end = scan_over(dated != NULL ? dated : name + stem, extension);
    if (end != NULL && dated == NULL) end = SCAN_OVER_ANY(end, ".#", "-########", "-####-##-##");
    if (end == NULL) return false;

    end += strspn(end, "0123456789-_");
    const char *packed = SCAN_OVER_ANY(end, ".gz", ".zst", ".xz", ".bz2");
    return *(packed != NULL ? packed : end) == 0;
}

static void add_with_rotated(struct log_finder *finder, struct file_list *files, const char *path)
{
    const char *name = path_base_name(path), *folder = arena_string(finder->arena, bytes_between(path, name));
    /* A rotated file counts as older than the current one, even if it was compressed later. */
    int64_t current = add_file(finder, files, path, INT64_MAX);

    DIR *listing = opendir(folder);
    if (listing == NULL) return;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;)
        if (is_rotated(entry->d_name, name))
            add_file(finder, files, TEXT("%s%s", folder, entry->d_name), current - 1);
    closedir(listing);
}

static int compare_age(const void *left, const void *right)
{
    const struct log_part *a = left, *b = right;
    return a->modified != b->modified ? (a->modified > b->modified ? 1 : -1) : strverscmp(a->name, b->name);
}

static void read_files(struct log_finder *finder, struct log_part *files, size_t count)
{
    if (count == 0) return;
    qsort(files, count, sizeof(*files), compare_age);
    if (finder->wants_tail && files->source != SOURCE_CONTAINER) {
        for (uint64_t before = finder->done; count > 0 && finder->done == before;) {
            read_file(finder, &files[--count]);
            /* do not go on to an older file, which would describe an older run */
            if (finder->part.problem != NULL) break;
        }
        return;
    }

    size_t first = count - 1, oldest = finder->wants_tail && count > 2 ? count - 2 : 0;
    uint64_t size = (uint64_t)files[first].size;
    while (first > oldest && size < finder->limit &&
           files[first - 1].modified + TIME_DISORDER_MAX >= finder->since)
        size += (uint64_t)files[--first].size;

    for (size_t i = first; i < count && !finder->is_stopped; i++) {
        bool continues = i > 0 && is_rotated(files[i - 1].name, files[i].name);
        files[i].begins_container = files[i].source == SOURCE_CONTAINER && !continues;
        read_file(finder, &files[i]);
    }
}

/* ---- The logs of containers and of the journal ---- */

static void add_containers(struct log_finder *finder, struct file_list *files)
{
    const struct host *host = finder->host;
    const char *pattern = finder->member->log_pattern;
    struct words paths = host_glob(host, finder->arena, pattern);
    if (paths.count == 0)
        note_absence(finder,
                     TEXT("%s%s %s", host->root, pattern, geteuid() == 0 ? "matches no file" : "needs sudo"));

    /* A running container's log is a link into its pod's folder. Follow it to find earlier containers' logs. */
    const char *target = paths.count == 1 ? host_read_link(finder->arena, word_string(&paths, 0)) : "";
    const char *pod_log = strstr(target, "/var/log/pods/");
    if (pod_log != NULL) paths = host_glob(host, finder->arena, host_beside(finder->arena, pod_log, "*.log"));

    for (size_t i = 0; i < paths.count; i++) add_with_rotated(finder, files, word_string(&paths, i));
}

/* Reads the journal's lines that `match` selects; `option` may be NULL. Returns whether there were any. */
static bool read_journal(struct log_finder *finder, const char *match, const char *option)
{
    int64_t now = clock_wall(), since = max_int64(finder->since, SECOND);
    int64_t hours = max_int64(now - since, 0) / HOUR;
    int64_t timeout = min_int64(JOURNAL_TIMEOUT_MIN + hours * 2 * SECOND, JOURNAL_TIMEOUT_MAX);
    const char *range =
        finder->wants_tail ? "--lines=2000" : TEXT("--since=@%lld", (long long)(since / SECOND));
    uint64_t before = finder->done;

    finder->part =
        (struct log_part){finder->part.source, TEXT("journalctl %s", match), now, .starts_midway = true};
    bool is_whole = host_journal(finder->host, (const char *const[]){match, range, option, NULL},
                                 finder->wants_tail ? finder->tail_timeout : timeout, handle_text, finder);
    end_part(finder, is_whole || finder->is_stopped ? NULL : TOO_SLOW);
    return finder->done > before || !is_whole;
}

/* Reads the journal by unit or, if there is none (as in a user's session), by pid. */
static void read_own_journal(struct log_finder *finder)
{
    const struct host_member *member = finder->member;
    if (member->unit[0] != 0) {
        finder->has_found |= read_journal(finder, TEXT("--unit=%s", member->unit), NULL);
        note_absence(finder, TEXT("journalctl -u %s %shas no lines%s", member->unit,
                                  geteuid() == 0 ? "" : "needs sudo, or ",
                                  finder->wants_tail ? "" : " of that time"));
    } else if (member->last_pid != 0 && finder->done == 0) {
        finder->has_found |= read_journal(finder, TEXT("_PID=%d", member->last_pid), "--boot");
    }
}

void log_finder_read(struct log_finder *finder, enum log_source source)
{
    const struct host_member *member = finder->member;
    struct file_list files = {0};
    const char *path = "";
    if (finder->is_stopped) return;

    finder->part.source = source;
    if (source == SOURCE_FILE) path = member->log_file;
    if (source == SOURCE_OUTPUT && strcmp(member->output_file, member->log_file) != 0)
        path = member->output_file;
    if (source == SOURCE_CONTAINER && member->log_pattern[0] != 0) add_containers(finder, &files);
    if (source == SOURCE_JOURNAL) read_own_journal(finder);
    /* Select by transport, because --dmesg would leave out earlier boots. */
    if (source == SOURCE_KERNEL && !read_journal(finder, "_TRANSPORT=kernel", "--priority=warning"))
        path = host_path(finder->host, finder->arena, "/var/log/kern.log");

    if (path[0] != 0) add_with_rotated(finder, &files, path);
    read_files(finder, files.items, files.count);
}
