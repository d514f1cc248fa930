/* Reads all of a member's log since a given time. A source is one place to which it writes, with all rotated files. */
#include "tools/host/member_log.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/duration.h"
#include "base/number.h"
#include "base/secret.h"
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

#define DISORDER            MINUTE /* how far the lines of a file may be out of order */
#define JOURNAL_TIMEOUT_MIN (5 * SECOND)
#define JOURNAL_TIMEOUT_MAX (2 * MINUTE)

#define TOO_SLOW                                                                                             \
    "journalctl is too slow, so the newest lines are missing: save its output, and name that file"

enum source { SOURCE_FILE, SOURCE_OUTPUT, SOURCE_CONTAINER, SOURCE_JOURNAL, SOURCE_KERNEL, SOURCES };

struct stored_file {
    const char *path;
    int64_t modified;
    off_t size;
};

/* A line in the text of a source. */
struct excerpt {
    int64_t wall;
    enum source source;
    size_t start, end;
};

struct search {
    const struct host *host;
    const struct host_member *member;
    struct arena *arena;
    int64_t since;

    enum source source;
    struct stored_file *files; /* the files of the current source */
    size_t file_count;
    struct {
        int64_t first, last; /* the times of the member's first and last record */
        int64_t modified;
        struct buf text; /* only for member_log_copy */
    } sources[SOURCES];
    const char *absence; /* why the first source tried has no lines, for the user */
    bool has_found, is_stopped;
    uint64_t done; /* bytes read so far */

    /* The state of member_log_stream. */
    const struct log_sink *sink;
    struct log_reader *reader;
    bool starts_midway; /* the file is not read from its start */
    uint64_t lines;

    /* The state of member_log_copy. */
    size_t limit;
    struct excerpt *excerpts;
    size_t excerpt_count;
    struct excerpt line;
    uint64_t number;
    bool is_kept;
};

/* ---- Which lines count ---- */

/* A line of the kernel counts if it contains one of these texts. */
static const char *const kernel_troubles[] = {"Killed process ",
                                              "oom-kill",
                                              "I/O error",
                                              "-fs error",
                                              "medium error",
                                              "Remounting filesystem read-only",
                                              "blocked for more than",
                                              NULL};

static int64_t wall_of(const struct search *search, const struct log_line *line)
{
    return line->wall != 0 ? line->wall : search->sources[search->source].modified;
}

/* Whether to keep a line. A record is dropped if an earlier source covers its time, since it is then a copy. */
static bool admit(struct search *search, const struct log_line *line)
{
    int64_t wall = wall_of(search, line);
    if (wall < search->since) return false;
    if (search->source == SOURCE_KERNEL) return string_contains_any(line->message, kernel_troubles);
    if (line->is_bare || line->author != LOG_AUTHOR_MEMBER) return true;

    for (size_t earlier = 0; earlier < search->source; earlier++)
        if (wall >= search->sources[earlier].first && wall <= search->sources[earlier].last) return false;

    int64_t *first = &search->sources[search->source].first, *last = &search->sources[search->source].last;
    if (*first == 0 || wall < *first) *first = wall;
    if (wall > *last) *last = wall;
    return true;
}

/* ---- Where the text goes ---- */

static void pass_line(void *context, const struct log_line *read)
{
    struct search *search = context;
    if (!admit(search, read)) return;

    struct log_line line = *read;
    line.wall = wall_of(search, read);
    line.lacks_zone = false; /* the log was written in this host's time zone */
    if (search->starts_midway) line.number = 0;
    search->lines++;
    search->sink->on_line(search->sink->context, &line);
}

static void pass_end(void *context, const struct log_summary *read)
{
    const struct search *search = context;
    struct log_summary summary = *read;
    summary.lines = search->lines;
    if (summary.unknown > summary.lines) summary.unknown = summary.lines;

    bool is_worth_telling = search->source < SOURCE_JOURNAL || summary.lines > 0 || summary.problem != NULL;
    if (is_worth_telling && search->sink->on_end != NULL)
        search->sink->on_end(search->sink->context, &summary);
}

static void begin_text(struct search *search, const char *name, int64_t modified)
{
    search->sources[search->source].modified = modified;
    search->lines = 0;
    if (search->sink != NULL)
        search->reader = log_reader_new(name, modified,
                                        &(struct log_sink){search, .on_line = pass_line, .on_end = pass_end});
}

/* The whole lines among the last `limit` bytes. */
static struct bytes tail_of(struct bytes text, size_t limit)
{
    if (text.size <= limit) return text;
    const uint8_t *end = text.data + text.size, *cut = memchr(end - limit - 1, '\n', limit + 1);
    return cut == NULL ? BYTES_EMPTY : bytes_of(cut + 1, (size_t)(end - cut - 1));
}

static bool take_text(void *context, struct bytes text)
{
    struct search *search = context;
    const struct log_sink *sink = search->sink;
    search->done += text.size;
    if (sink != NULL) {
        log_reader_feed(search->reader, text);
        search->is_stopped |= sink->on_progress != NULL && !sink->on_progress(sink->context, search->done, 0);
        return !search->is_stopped;
    }

    /* Turn \r and zero into \n, so that the reader and find_line count the same lines. */
    struct buf *kept = &search->sources[search->source].text;
    uint8_t *added = buf_reserve(kept, text.size);
    for (size_t i = 0; i < text.size; i++)
        added[i] = text.data[i] == '\r' || text.data[i] == 0 ? '\n' : text.data[i];
    kept->size += text.size;
    if (kept->size / 2 > search->limit)
        buf_consume(kept, kept->size - tail_of(buf_bytes(kept), search->limit).size);
    return true;
}

static void end_text(struct search *search, const char *problem)
{
    struct buf *kept = &search->sources[search->source].text;
    if (kept->size > 0 && kept->data[kept->size - 1] != '\n') buf_append_byte(kept, '\n');
    if (search->sink != NULL) log_reader_finish(search->reader, problem);
}

static void note_absence(struct search *search, const char *reason)
{
    if (search->absence == NULL && search->source != SOURCE_KERNEL) search->absence = reason;
}

/* ---- One file ---- */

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
static off_t find_start(const struct search *search, int file, const struct stored_file *stored)
{
    off_t low = 0, high = stored->size;
    if ((uint64_t)high > search->limit) {
        low = high - (off_t)search->limit - 1;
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
        if (wall != 0 && wall + DISORDER < search->since)
            low = line;
        else
            high = middle;
    }
    return low;
}

/* Reads the wanted part of a file, decompressing it if needed. Returns what went wrong, or NULL. */
static const char *read_opened(struct search *search, int file, const struct stored_file *stored)
{
    struct log_input *raw = log_input_of_file(file, NULL, NULL);
    enum log_compression compression = log_input_compression(raw);
    const char *problem =
        compression == LOG_UNCOMPRESSED ? log_files_why_no_log(log_input_peek(raw, 1)) : NULL;

    struct log_input *input = compression != LOG_UNCOMPRESSED ? log_input_unpack(raw, compression)
                                                              : log_input_of_file(file, NULL, NULL);
    search->starts_midway =
        compression == LOG_UNCOMPRESSED && lseek(file, find_start(search, file, stored), SEEK_SET) > 0;
    for (struct bytes text;
         problem == NULL && (text = log_input_peek(input, 1)).size > 0 && take_text(search, text);)
        (void)log_input_skip(input, text.size);

    if (problem == NULL) problem = log_input_problem(input);
    log_input_free(input);
    log_input_free(raw);
    return problem;
}

static void read_file(struct search *search, const struct stored_file *stored)
{
    bool is_named_by_member = search->source <= SOURCE_OUTPUT;
    int file = is_named_by_member ? host_member_open(search->member, stored->path) : host_open(stored->path);
    const char *problem = file < 0 ? host_log_failure(search->arena, stored->path, errno) : NULL;
    if (file < 0 && search->source == SOURCE_KERNEL) return;

    search->has_found = true;
    begin_text(search, stored->path, stored->modified);
    end_text(search, file < 0 ? problem : read_opened(search, file, stored));
    if (file >= 0) close(file);
}

/* ---- Rotated files ---- */

static void add_file(struct search *search, const char *path)
{
    struct stat status;
    if (stat(path, &status) != 0) {
        note_absence(search, host_log_failure(search->arena, path, errno));
        return;
    }

    struct stored_file stored = {path, status.st_mtim.tv_sec * SECOND + status.st_mtim.tv_nsec,
                                 status.st_size};
    if (S_ISREG(status.st_mode) && search->file_count < FILES_MAX)
        ARRAY_ADD_IN(search->arena, search->files, search->file_count, stored);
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

static void add_with_rotated(struct search *search, const char *path)
{
    const char *name = path_base_name(path), *folder = arena_string(search->arena, bytes_between(path, name));
    add_file(search, path);

    DIR *listing = opendir(folder);
    if (listing == NULL) return;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;)
        if (is_rotated(entry->d_name, name))
            add_file(search, arena_printf(search->arena, "%s%s", folder, entry->d_name));
    closedir(listing);
}

static int compare_age(const void *left, const void *right)
{
    const struct stored_file *a = left, *b = right;
    return a->modified != b->modified ? (a->modified > b->modified ? 1 : -1) : strverscmp(a->path, b->path);
}

/* Reads the files in search->files that are recent enough, oldest first. The newest file is always read. */
static void read_files(struct search *search)
{
    struct stored_file *files = search->files;
    size_t count = search->file_count;
    if (count == 0) return;
    qsort(files, count, sizeof(*files), compare_age);

    size_t first = count - 1;
    uint64_t size = (uint64_t)files[first].size;
    while (first > 0 && size < search->limit && files[first - 1].modified + DISORDER >= search->since)
        size += (uint64_t)files[--first].size;

    for (size_t i = first; i < count && !search->is_stopped; i++) read_file(search, &files[i]);
    search->file_count = 0;
}

/* ---- Sources ---- */

static void read_rotating(struct search *search, enum source source, const char *path)
{
    search->source = source;
    if (path[0] != 0) add_with_rotated(search, path);
    read_files(search);
}

static void read_containers(struct search *search)
{
    const struct host *host = search->host;
    const char *pattern = search->member->log_pattern;
    struct words paths = host_glob(host, search->arena, pattern);
    search->source = SOURCE_CONTAINER;
    if (paths.count == 0)
        note_absence(search, arena_printf(search->arena, "%s%s %s", host->root, pattern,
                                          geteuid() == 0 ? "matches no file" : "needs sudo"));

    /* A running container's log is a link into its pod's folder. Follow it to find earlier containers' logs. */
    const char *target = paths.count == 1 ? host_read_link(search->arena, word_string(&paths, 0)) : "";
    const char *pod_log = strstr(target, "/var/log/pods/");
    if (pod_log != NULL) paths = host_glob(host, search->arena, host_beside(search->arena, pod_log, "*.log"));

    for (size_t i = 0; i < paths.count; i++) add_with_rotated(search, word_string(&paths, i));
    read_files(search);
}

/* Reads the journal's lines that `match` selects; `option` may be NULL. Returns whether there were any. */
static bool read_journal(struct search *search, enum source source, const char *match, const char *option)
{
    int64_t now = clock_wall(), since = max_int64(search->since, SECOND);
    int64_t hours = max_int64(now - since, 0) / HOUR;
    int64_t timeout = min_int64(JOURNAL_TIMEOUT_MIN + hours * 2 * SECOND, JOURNAL_TIMEOUT_MAX);
    const char *const arguments[] = {
        match, arena_printf(search->arena, "--since=@%lld", (long long)(since / SECOND)), option, NULL};
    uint64_t before = search->done;
    if (search->is_stopped) return true;

    search->source = source;
    search->starts_midway = true;
    begin_text(search, arena_printf(search->arena, "journalctl %s", match), now);
    bool is_whole = host_journal_stream(search->host, arguments, timeout, take_text, search);
    end_text(search, is_whole || search->is_stopped ? NULL : TOO_SLOW);
    return search->done > before || !is_whole;
}

static void read_sources(struct search *search)
{
    const struct host_member *member = search->member;
    struct arena *arena = search->arena = arena_new();
    read_rotating(search, SOURCE_FILE, member->log_file);
    if (strcmp(member->output_file, member->log_file) != 0)
        read_rotating(search, SOURCE_OUTPUT, member->output_file);
    if (member->log_pattern[0] != 0) read_containers(search);

    if (member->unit[0] != 0) {
        if (read_journal(search, SOURCE_JOURNAL, arena_printf(arena, "--unit=%s", member->unit), NULL))
            search->has_found = true;
        note_absence(search, arena_printf(arena, "journalctl -u %s %shas no lines of that time", member->unit,
                                          geteuid() == 0 ? "" : "needs sudo, or "));
    } else if (member->last_pid != 0 && !search->has_found) {
        search->has_found =
            read_journal(search, SOURCE_JOURNAL, arena_printf(arena, "_PID=%d", member->last_pid), "--boot");
    }
    if (!search->has_found) {
        begin_text(search, "the log", 0);
        end_text(search, search->absence != NULL ? search->absence : HOST_NO_LOG);
    }

    /* Select by transport, because --dmesg would leave out earlier boots. */
    if (!read_journal(search, SOURCE_KERNEL, "_TRANSPORT=kernel", "--priority=warning"))
        read_rotating(search, SOURCE_KERNEL, host_path(search->host, arena, "/var/log/kern.log"));
    arena_free(arena);
}

void member_log_stream(const struct host *host, const struct host_member *member, int64_t since,
                       const struct log_sink *sink)
{
    read_sources(
        &(struct search){.host = host, .member = member, .since = since, .sink = sink, .limit = SIZE_MAX});
}

/* ---- Copying the log ---- */

/* Ends the current excerpt before the line with this number, and begins the next. */
static void find_line(struct search *search, uint64_t number)
{
    const struct buf *text = &search->sources[search->source].text;
    struct excerpt *line = &search->line;
    for (; search->number < number && line->end < text->size; search->number++)
        line->end = (size_t)((const uint8_t *)rawmemchr(text->data + line->end, '\n') + 1 - text->data);

    if (search->is_kept && line->end > line->start) ARRAY_ADD(search->excerpts, search->excerpt_count, *line);
    line->start = line->end;
}

static void mark_line(void *context, const struct log_line *line)
{
    struct search *search = context;
    find_line(search, line->number);

    bool is_foreign = search->member->has_shared_log && line->author == LOG_AUTHOR_OTHER &&
                      line->level != LOG_FATAL && strstr(line->message, "etcd") == NULL &&
                      !bytes_contains(line->fields, "etcd");
    search->is_kept = !is_foreign && admit(search, line);
    if (line->wall > search->line.wall) search->line.wall = line->wall;
}

static void mark_source(struct search *search, enum source source)
{
    size_t first = search->excerpt_count;
    int64_t modified = search->sources[source].modified;
    search->source = source;
    search->line = (struct excerpt){.source = source};
    search->number = 1;
    search->is_kept = false;

    log_read_text(buf_bytes(&search->sources[source].text), modified, mark_line, search);
    find_line(search, UINT64_MAX);

    /* If no line has a time, as in a file with only a panic, use the file's modification time. */
    for (size_t i = first; search->line.wall == 0 && i < search->excerpt_count; i++)
        search->excerpts[i].wall = modified;
}

static int compare_excerpts(const void *left, const void *right)
{
    const struct excerpt *a = left, *b = right;
    if (a->wall != b->wall) return a->wall > b->wall ? 1 : -1;
    if (a->source != b->source) return a->source > b->source ? 1 : -1;
    return (a->start > b->start) - (a->start < b->start);
}

void member_log_copy(const struct host *host, const struct host_member *member, int64_t since, size_t limit,
                     struct buf *text)
{
    struct search search = {.host = host, .member = member, .since = since, .limit = limit};
    read_sources(&search);
    for (enum source source = 0; source < SOURCES; source++) mark_source(&search, source);

    struct excerpt *lines = search.excerpts;
    size_t count = search.excerpt_count, first = count;
    if (count > 0) qsort(lines, count, sizeof(*lines), compare_excerpts);
    for (size_t size = 0; first > 0 && size < limit; first--)
        size += lines[first - 1].end - lines[first - 1].start;

    struct buf masked = {0};
    for (size_t i = first; i < count; i++)
        secret_mask_text(&masked, bytes_of(search.sources[lines[i].source].text.data + lines[i].start,
                                           lines[i].end - lines[i].start));
    buf_append_bytes(text, tail_of(buf_bytes(&masked), limit));

    buf_deinit(&masked);
    free(search.excerpts);
    for (enum source source = 0; source < SOURCES; source++) buf_deinit(&search.sources[source].text);
}
