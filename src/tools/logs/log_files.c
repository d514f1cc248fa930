#include "tools/logs/log_files.h"

#include "base/array.h"
#include "base/cstring.h"
#include "base/memory.h"
#include "base/utf8_text.h"
#include "tools/logs/log_reader.h"
#include "tools/logs/unpack.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <search.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FOLDER_DEPTH_MAX = 64 };

struct found_file {
    const char *path;
    const char *problem; /* why the file cannot be read; or NULL */
    struct stat status;
};

struct reading {
    const struct log_sink *sink;
    struct arena *arena;
    struct found_file *files;
    size_t file_count;
    void *seen; /* tsearch tree of the files and folders already found, by device and inode */
    uint64_t done, total;
    bool has_pipe, is_stopped;
};

static void report_problem(void *context, const char *name, const char *problem)
{
    const struct log_sink *sink = ((const struct reading *)context)->sink;
    if (sink->on_end != NULL)
        sink->on_end(sink->context, &(struct log_summary){.file = name, .problem = problem});
}

static bool has_magic_at(struct bytes head, size_t offset, const char *magic)
{
    return head.size >= offset + strlen(magic) && memcmp(head.data + offset, magic, strlen(magic)) == 0;
}

/* ---- Reading one file ---- */

const char *log_files_why_no_log(struct bytes head)
{
    static const struct {
        size_t offset;
        const char *magic, *problem;
    } kinds[] = {
        {0, "7z\xbc\xaf", "it is a 7-Zip archive: unpack it with `7z x FILE`"},
        {0, "LPKSHHRH",
         "it is a binary journal: convert it with `journalctl --file FILE -o short-iso-precise`"},
        {16, "\xed\xda\x0c\xed",
         "it is a database, not a log: examine it with `etcdutl snapshot status FILE`"},
        {8, "\x08\x04\x10", "it is a write-ahead log, which has data and no messages"},
        {0, "%PDF-", "it is a PDF document: copy the log's text from it"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++)
        if (has_magic_at(head, kinds[i].offset, kinds[i].magic)) return kinds[i].problem;
    if (log_reader_accepts(head)) return NULL;
    return utf8_text_begin(&head) ? "it is not text" : "it " UTF8_TEXT_REFUSAL;
}

/* Passes a whole file to the sink's on_file. Returns what went wrong, or NULL. */
static const char *read_claimed(const struct reading *reading, const char *name, struct log_input *input)
{
    struct buf content = {0};
    struct bytes bytes;
    while ((bytes = log_input_peek(input, 1)).size > 0 && content.size + bytes.size <= LOG_FILES_CLAIM_MAX) {
        buf_append_bytes(&content, bytes);
        log_input_skip(input, bytes.size);
    }

    const char *problem = bytes.size > 0 ? "it is larger than 64 MB, the limit for files other than logs"
                          : log_input_problem(input) != NULL ? "it cannot be read to its end"
                                                             : NULL;
    if (problem == NULL) reading->sink->on_file(reading->sink->context, name, buf_bytes(&content));
    buf_deinit(&content);
    return problem;
}

static void read_log(const struct reading *reading, struct unpack_item item, struct log_input *input)
{
    struct log_reader *reader = log_reader_new(item.name, item.modified, reading->sink);
    for (struct bytes text; (text = log_input_peek(input, 1)).size > 0; log_input_skip(input, text.size))
        log_reader_feed(reader, text);
    log_reader_finish(reader, log_input_problem(input));
}

static const char *read_item(void *context, struct unpack_item item, struct log_input *input)
{
    const struct reading *reading = context;
    const struct log_sink *sink = reading->sink;
    struct bytes head = log_input_peek(input, LOG_FILES_HEAD);
    if (head.size > LOG_FILES_HEAD) head.size = LOG_FILES_HEAD;
    if (sink->claims != NULL && sink->claims(sink->context, item.name, head))
        return read_claimed(reading, item.name, input);

    const char *problem = log_files_why_no_log(head);
    if (problem == NULL) read_log(reading, item, input);
    return problem;
}

static bool on_read(void *context, size_t size)
{
    struct reading *reading = context;
    const struct log_sink *sink = reading->sink;
    reading->done += size;
    if (reading->done > reading->total) reading->total = reading->done;

    if (sink->on_progress != NULL && !reading->is_stopped)
        reading->is_stopped =
            !sink->on_progress(sink->context, reading->done, reading->has_pipe ? 0 : reading->total);
    return !reading->is_stopped;
}

static void read_file(struct reading *reading, const struct found_file *found)
{
    bool is_stdin = strcmp(found->path, "-") == 0, is_regular = S_ISREG(found->status.st_mode);
    struct unpack_item item = {.name = is_stdin ? "standard input" : found->path,
                               .modified = is_regular ? unpack_time(found->status.st_mtime) : 0};
    uint64_t end = reading->done + (is_regular ? (uint64_t)found->status.st_size : 0);

    int file = is_stdin ? STDIN_FILENO
                        : open(found->path, O_RDONLY | O_CLOEXEC | O_NOCTTY | (is_regular ? O_NONBLOCK : 0));
    if (file < 0) {
        report_problem(reading, item.name, strerror(errno));
    } else {
        struct log_input *input = log_input_of_file(file, on_read, reading);
        unpack_visit(&(const struct unpack_visitor){reading, ':', .on_file = read_item,
                                                    .on_problem = report_problem},
                     item, input);
        log_input_free(input);
        if (!is_stdin) close(file);
    }
    if (reading->done < end) (void)on_read(reading, (size_t)(end - reading->done));
}

/* ---- Finding the files ---- */

static int compare_identity(const void *left, const void *right)
{
    const struct stat *a = left, *b = right;
    if (a->st_dev != b->st_dev) return a->st_dev < b->st_dev ? -1 : 1;
    return (a->st_ino > b->st_ino) - (a->st_ino < b->st_ino);
}

static void find_files(struct reading *reading, const char *path, int depth);

/* Adds a folder's files recursively. Returns what went wrong, or NULL. */
static const char *find_in_folder(struct reading *reading, const char *path, int depth)
{
    struct dirent **entries;
    if (depth == FOLDER_DEPTH_MAX) return "it lies too deep in other folders: name it directly";
    int count = scandir(path, &entries, NULL, versionsort);
    if (count < 0) return errno == EACCES ? "it needs sudo" : strerror(errno);

    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name, *slash = strchr(path, 0)[-1] == '/' ? "" : "/";
        if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
            find_files(reading, arena_printf(reading->arena, "%s%s%s", path, slash, name), depth + 1);
        free(entries[i]);
    }
    free(entries);
    return depth == 0 && count <= 2 ? "the folder is empty" : NULL;
}

static bool is_link(const char *path)
{
    struct stat status;
    return lstat(path, &status) == 0 && S_ISLNK(status.st_mode);
}

/* Whether the path is the "member" folder of a data directory. A link to such a folder is followed, because
 * operators move it to another disk and leave a link. */
static bool is_member_folder(struct reading *reading, const char *path)
{
    return strcmp(path_base_name(path), "member") == 0 &&
           access(arena_printf(reading->arena, "%s/snap", path), F_OK) == 0;
}

static void find_files(struct reading *reading, const char *path, int depth)
{
    const struct log_sink *sink = reading->sink;
    if (depth > 0 && sink->skips != NULL && sink->skips(sink->context, path)) return;

    struct found_file *found = &(struct found_file){.path = path};
    struct stat *status = &found->status;
    bool is_stdin = strcmp(path, "-") == 0;

    if ((is_stdin ? fstat(STDIN_FILENO, status) : stat(path, status)) != 0) {
        found->problem = strerror(errno);
    } else if (tfind(status, &reading->seen, compare_identity) != NULL) {
        return;
    } else if (S_ISDIR(status->st_mode) && depth > 0 && is_link(path) && !is_member_folder(reading, path)) {
        /* Do not follow the link: if it was copied from another host, it may lead anywhere on this one. */
        found->problem = "it is a link to a folder: name it directly to have it read";
    } else if (S_ISDIR(status->st_mode)) {
        (void)tsearch(mem_dup(status, sizeof(*status)), &reading->seen, compare_identity);
        found->problem = find_in_folder(reading, path, depth);
        if (found->problem == NULL) return;
    } else if (S_ISREG(status->st_mode) || is_stdin ||
               (depth == 0 && (S_ISFIFO(status->st_mode) || strcmp(path, "/dev/stdin") == 0))) {
        (void)tsearch(mem_dup(status, sizeof(*status)), &reading->seen, compare_identity);
        reading->has_pipe |= !S_ISREG(status->st_mode);
        reading->total += (uint64_t)status->st_size;
        if (depth > 0 && status->st_size == 0)
            found->problem = "it is empty"; /* also skips /proc files, whose reads may block */
    } else {
        found->problem = "it is a device, pipe or socket";
    }
    ARRAY_ADD_IN(reading->arena, reading->files, reading->file_count, *found);
}

struct error *log_files_read(const char *const *paths, size_t count, const struct log_sink *sink)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(paths[i], "-") != 0 && access(paths[i], R_OK) != 0)
            return error_system(errno, "cannot read %s", paths[i]);

    struct reading reading = {.sink = sink, .arena = arena_new()};
    for (size_t i = 0; i < count; i++) find_files(&reading, paths[i], 0);
    tdestroy(reading.seen, free);

    for (size_t i = 0; i < reading.file_count && !reading.is_stopped; i++) {
        const struct found_file *found = &reading.files[i];
        if (found->problem != NULL)
            report_problem(&reading, found->path, found->problem);
        else
            read_file(&reading, found);
    }
    arena_free(reading.arena);
    return reading.is_stopped ? error_new(ERROR_CANCELED, "reading was stopped") : NULL;
}
