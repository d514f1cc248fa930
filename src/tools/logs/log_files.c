#include "tools/logs/log_files.h"

#include "base/array.h"
#include "base/duration.h"
#include "base/memory.h"
#include "tools/logs/log_input.h"
#include "tools/logs/log_reader.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <search.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NESTING_MAX = 8, FOLDER_DEPTH_MAX = 64, NAME_MAX_SIZE = 4096 };

#define BROKEN_ARCHIVE "the archive is cut off or damaged; the part before that was read"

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
    void *seen; /* tsearch's tree of the files and folders */
    uint64_t done, total;
    bool has_pipe, is_stopped;
};

/* A file on disk or inside an archive. */
struct item {
    const char *name;
    int64_t modified;
    int nesting;
};

static void read_item(struct reading *reading, struct item item, struct log_input *input);

static void report(const struct reading *reading, const char *name, const char *problem)
{
    const struct log_sink *sink = reading->sink;
    if (sink->on_end != NULL)
        sink->on_end(sink->context, &(struct log_summary){.file = name, .problem = problem});
}

static bool has_at(struct bytes head, size_t offset, const char *magic)
{
    return head.size >= offset + strlen(magic) && memcmp(head.data + offset, magic, strlen(magic)) == 0;
}

/* Converts a file's time to nanoseconds; 0 if it is implausible. */
static int64_t time_of(uint64_t seconds)
{
    return seconds <= UINT32_MAX ? (int64_t)seconds * SECOND : 0;
}

/* Reads one file of an archive, and frees `input`. Returns false if the rest of the archive is unreadable. */
static bool read_entry(struct reading *reading, struct item archive, const char *path,
                       struct log_input *input)
{
    char *name = mem_printf("%s:%s", archive.name, strncmp(path, "./", 2) == 0 ? path + 2 : path);
    if (strchr(name, 0)[-1] != '/')
        read_item(reading, (struct item){name, archive.modified, archive.nesting + 1}, input);
    free(name);

    (void)log_input_skip(input, UINT64_MAX);
    bool is_whole = log_input_problem(input) == NULL;
    log_input_free(input);
    return is_whole;
}

/* ---- tar ---- */

struct tar_header {
    char name[100], mode[8], user[8], group[8], size[12], modified[12], checksum[8], type, link[100];
    char magic[8], user_name[32], group_name[32], device[16], prefix[155], padding[12];
};

static bool is_tar(struct bytes head)
{
    return head.size >= sizeof(struct tar_header) &&
           has_at(head, offsetof(struct tar_header, magic), "ustar") &&
           memchr(head.data, 0, sizeof(struct tar_header)) != NULL;
}

/* Reads a number of a tar header: octal, or binary if the first bit is set. */
static uint64_t tar_number(const char field[12])
{
    char digits[13] = {0};
    if ((field[0] & 0x80) != 0) return be64_get((const uint8_t *)field + 4);
    memcpy(digits, field, 12);
    return strtoull(digits, NULL, 8);
}

/* Reads a long path, which tar stores in an extra entry before the file: bare (GNU), or as "SIZE path=PATH\n"
 * (POSIX). */
static void read_long_path(struct log_input *input, char type, uint64_t size, struct buf *path)
{
    struct bytes text = log_input_peek(input, NAME_MAX_SIZE), key = BYTES_LITERAL(" path=");
    if (text.size > size) text.size = (size_t)size;
    const uint8_t *start = type == 'L' ? text.data : bytes_find(text, key);
    if (start == NULL) return;

    buf_clear(path);
    for (start += type == 'L' ? 0 : key.size; start < text.data + text.size && *start != '\n' && *start != 0;
         start++)
        buf_append_byte(path, *start);
}

static bool read_tar_entry(struct reading *reading, struct item archive, struct log_input *input,
                           struct buf *path)
{
    struct tar_header header;
    memcpy(&header, log_input_peek(input, sizeof(header)).data, sizeof(header));
    (void)log_input_skip(input, sizeof(header));
    uint64_t size = tar_number(header.size),
             padding = (sizeof(header) - size % sizeof(header)) % sizeof(header);

    if (header.type == 'L' || header.type == 'x') {
        read_long_path(input, header.type, size, path);
        return log_input_skip(input, size) && log_input_skip(input, padding);
    }
    if (path->size == 0) {
        if (header.magic[5] == 0 && header.prefix[0] != 0)
            buf_printf(path, "%.*s/", (int)sizeof(header.prefix), header.prefix);
        buf_printf(path, "%.*s", (int)sizeof(header.name), header.name);
    }

    bool is_file = header.type == '0' || header.type == 0 || header.type == 'S';
    archive.modified = time_of(tar_number(header.modified));
    bool is_whole = is_file ? read_entry(reading, archive, buf_string(path), log_input_of_part(input, size))
                            : log_input_skip(input, size);
    buf_clear(path);
    return is_whole && log_input_skip(input, padding);
}

/* Reads all files of a tar archive. Skips the zero blocks at its end, since another archive may follow. Returns what
 * went wrong, or NULL. */
static const char *read_tar(struct reading *reading, struct item archive, struct log_input *input)
{
    struct buf path = {0};
    bool is_whole = true;
    while (is_whole && !reading->is_stopped) {
        struct bytes head = log_input_peek(input, sizeof(struct tar_header));
        if (head.size == 0) break;
        is_whole = is_tar(head) ? read_tar_entry(reading, archive, input, &path)
                                : head.data[0] == 0 && log_input_skip(input, sizeof(struct tar_header));
    }
    buf_deinit(&path);
    return is_whole ? log_input_problem(input) : BROKEN_ARCHIVE;
}

/* ---- zip. Uses the local file headers, because a pipe cannot seek to the central directory. ---- */

#define ZIP_FILE      "PK\3\4"
#define ZIP_DIRECTORY "PK\1\2"

enum {
    ZIP_FLAGS = 6,
    ZIP_METHOD = 8,
    ZIP_SIZE = 18,
    ZIP_NAME_SIZE = 26,
    ZIP_EXTRA_SIZE = 28,
    ZIP_HEADER_SIZE = 30
};
enum { ZIP_ENCRYPTED = 1, ZIP_SIZE_FOLLOWS = 8, ZIP_STORED = 0, ZIP_DEFLATED = 8 };

static uint32_t le16_at(struct bytes head, size_t offset)
{
    return (uint32_t)(head.data[offset] | head.data[offset + 1] << 8);
}

/* Skips the checksum and sizes after a file, which take 12 to 24 bytes. */
static bool skip_zip_sizes(struct log_input *input)
{
    struct bytes head = log_input_peek(input, ZIP_HEADER_SIZE);
    for (size_t size = 12; size <= 24; size += 4)
        if (has_at(head, size, ZIP_FILE) || has_at(head, size, ZIP_DIRECTORY))
            return log_input_skip(input, size);
    return false;
}

/* Reads all files of a zip archive. Returns what went wrong, or NULL. */
static const char *read_zip(struct reading *reading, struct item archive, struct log_input *input)
{
    static const char unsupported[] =
        "this zip archive is encrypted, or packed in an unusual way: unpack it with `unzip FILE`";
    while (!reading->is_stopped) {
        struct bytes head = log_input_peek(input, ZIP_HEADER_SIZE + NAME_MAX_SIZE);
        if (has_at(head, 0, ZIP_DIRECTORY)) break;
        if (head.size < ZIP_HEADER_SIZE || !has_at(head, 0, ZIP_FILE)) return BROKEN_ARCHIVE;

        uint32_t flags = le16_at(head, ZIP_FLAGS), method = le16_at(head, ZIP_METHOD),
                 name_size = le16_at(head, ZIP_NAME_SIZE);
        uint32_t size = le16_at(head, ZIP_SIZE) | le16_at(head, ZIP_SIZE + 2) << 16;
        bool is_stored = method == ZIP_STORED && size != UINT32_MAX;
        if ((flags & ZIP_ENCRYPTED) != 0 || (!is_stored && method != ZIP_DEFLATED)) return unsupported;
        if (name_size > head.size - ZIP_HEADER_SIZE) return BROKEN_ARCHIVE;

        char *path = mem_printf("%.*s", (int)name_size, (const char *)head.data + ZIP_HEADER_SIZE);
        bool is_whole =
            log_input_skip(input, ZIP_HEADER_SIZE + name_size + le16_at(head, ZIP_EXTRA_SIZE)) &&
            read_entry(reading, archive, path,
                       is_stored ? log_input_of_part(input, size) : log_input_unpack(input, LOG_DEFLATE));
        free(path);
        if (!is_whole) return BROKEN_ARCHIVE;
        if ((flags & ZIP_SIZE_FOLLOWS) != 0 && !skip_zip_sizes(input))
            return is_stored ? unsupported : BROKEN_ARCHIVE;
    }
    return NULL;
}

/* ---- One file ---- */

const char *log_files_why_no_log(struct bytes head)
{
    static const struct {
        size_t offset;
        const char *magic, *problem;
    } kinds[] = {
        {0, "\3757zXZ", "it is compressed with xz: unpack it with `xz -dk FILE`"},
        {4, "1AY&SY", "it is compressed with bzip2: unpack it with `bzip2 -dk FILE`"},
        {0, "\x04\x22\x4d\x18", "it is compressed with lz4: unpack it with `lz4 -d FILE`"},
        {0, "7z\xbc\xaf", "it is a 7-Zip archive: unpack it with `7z x FILE`"},
        {0, "LPKSHHRH",
         "it is a binary journal: convert it with `journalctl --file FILE -o short-iso-precise`"},
        {16, "\xed\xda\x0c\xed",
         "it is a database, not a log: examine it with `etcdutl snapshot status FILE`"},
        {8, "\x08\x04\x10", "it is a write-ahead log, which has data and no messages"},
        {0, "%PDF-", "it is a PDF document: copy the log's text from it"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++)
        if (has_at(head, kinds[i].offset, kinds[i].magic)) return kinds[i].problem;
    return log_reader_takes(head) ? NULL : "it is not text";
}

/* Passes a whole file to the sink's on_file. Returns what went wrong, or NULL. */
static const char *read_claimed(const struct reading *reading, const char *name, struct log_input *input)
{
    struct buf content = {0};
    struct bytes bytes;
    while ((bytes = log_input_peek(input, 1)).size > 0 && content.size + bytes.size <= LOG_FILES_CLAIM_MAX) {
        buf_append_bytes(&content, bytes);
        (void)log_input_skip(input, bytes.size);
    }

    const char *problem = bytes.size > 0 ? "it is larger than 64 MB, the limit for files other than logs"
                          : log_input_problem(input) != NULL ? "it cannot be read to its end"
                                                             : NULL;
    if (problem == NULL) reading->sink->on_file(reading->sink->context, name, buf_bytes(&content));
    buf_deinit(&content);
    return problem;
}

static void read_log(const struct reading *reading, struct item item, struct log_input *input)
{
    struct log_reader *reader = log_reader_new(item.name, item.modified, reading->sink);
    for (struct bytes text; (text = log_input_peek(input, 1)).size > 0;
         (void)log_input_skip(input, text.size))
        log_reader_feed(reader, text);
    log_reader_finish(reader, log_input_problem(input));
}

static void read_packed(struct reading *reading, struct item item, struct log_input *input)
{
    struct log_input *unpacked = log_input_unpack(input, log_input_compression(input));
    item.nesting++;
    read_item(reading, item, unpacked);

    /* Plain text may follow the compressed data, as after `cat etcd.log.1.gz etcd.log`. */
    bool has_ended = log_input_peek(unpacked, 1).size == 0 && log_input_problem(unpacked) == NULL;
    log_input_free(unpacked);
    struct bytes rest = has_ended ? log_input_peek(input, 1) : BYTES_EMPTY;
    if (rest.size > 0 && rest.data[0] != 0) read_item(reading, item, input);
}

static void read_item(struct reading *reading, struct item item, struct log_input *input)
{
    const struct log_sink *sink = reading->sink;
    bool is_packed = log_input_compression(input) != LOG_UNCOMPRESSED;
    struct bytes head = log_input_peek(input, LOG_FILES_HEAD);
    if (head.size > LOG_FILES_HEAD) head.size = LOG_FILES_HEAD;

    const char *problem = NULL;
    if (item.nesting > NESTING_MAX)
        problem = "it is packed more than 8 times over: unpack it first";
    else if (is_packed)
        read_packed(reading, item, input);
    else if (is_tar(head))
        problem = read_tar(reading, item, input);
    else if (has_at(head, 0, ZIP_FILE))
        problem = read_zip(reading, item, input);
    else if (sink->claims != NULL && sink->claims(sink->context, item.name, head))
        problem = read_claimed(reading, item.name, input);
    else if ((problem = log_files_why_no_log(head)) == NULL)
        read_log(reading, item, input);

    if (problem != NULL) report(reading, item.name, problem);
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
    bool is_standard = strcmp(found->path, "-") == 0, is_regular = S_ISREG(found->status.st_mode);
    struct item item = {.name = is_standard ? "standard input" : found->path,
                        .modified = is_regular ? time_of((uint64_t)found->status.st_mtime) : 0};
    uint64_t end = reading->done + (is_regular ? (uint64_t)found->status.st_size : 0);

    int file = is_standard
                   ? STDIN_FILENO
                   : open(found->path, O_RDONLY | O_CLOEXEC | O_NOCTTY | (is_regular ? O_NONBLOCK : 0));
    if (file < 0) {
        report(reading, item.name, strerror(errno));
    } else {
        struct log_input *input = log_input_of_file(file, on_read, reading);
        read_item(reading, item, input);
        log_input_free(input);
        if (!is_standard) close(file);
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

/* A callback for tdestroy that frees nothing: the keys are in the arena. */
static void keep_node(void *node)
{
    (void)node;
}

static void find(struct reading *reading, const char *path, int depth);

/* Adds a folder's files recursively. Returns what went wrong, or NULL. */
static const char *find_in_folder(struct reading *reading, const char *path, int depth)
{
    struct dirent **entries;
    if (depth == FOLDER_DEPTH_MAX) return "it lies too deep in other folders: name it directly";
    int count = scandir(path, &entries, NULL, versionsort);
    if (count < 0) return strerror(errno);

    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name, *slash = strchr(path, 0)[-1] == '/' ? "" : "/";
        if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
            find(reading, arena_printf(reading->arena, "%s%s%s", path, slash, name), depth + 1);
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

static void find(struct reading *reading, const char *path, int depth)
{
    const struct log_sink *sink = reading->sink;
    if (depth > 0 && sink->skips != NULL && sink->skips(sink->context, path)) return;

    /* The record is in the arena, because reading->seen keeps a pointer to its status. */
    struct found_file *found = arena_alloc(reading->arena, sizeof(*found));
    *found = (struct found_file){.path = path};
    struct stat *status = &found->status;
    bool is_standard = strcmp(path, "-") == 0;

    if ((is_standard ? fstat(STDIN_FILENO, status) : stat(path, status)) != 0) {
        found->problem = strerror(errno);
    } else if (tfind(status, &reading->seen, compare_identity) != NULL) {
        return;
    } else if (S_ISDIR(status->st_mode) && depth > 0 && is_link(path)) {
        /* Do not follow the link: if it was copied from another host, it may lead anywhere on this one. */
        found->problem = "it is a link to a folder: name it directly to have it read";
    } else if (S_ISDIR(status->st_mode)) {
        (void)tsearch(status, &reading->seen, compare_identity);
        found->problem = find_in_folder(reading, path, depth);
        if (found->problem == NULL) return;
    } else if (S_ISREG(status->st_mode) || is_standard ||
               (depth == 0 && (S_ISFIFO(status->st_mode) || strcmp(path, "/dev/stdin") == 0))) {
        (void)tsearch(status, &reading->seen, compare_identity);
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
    for (size_t i = 0; i < count; i++) find(&reading, paths[i], 0);
    tdestroy(reading.seen, keep_node);

    for (size_t i = 0; i < reading.file_count && !reading.is_stopped; i++) {
        const struct found_file *found = &reading.files[i];
        if (found->problem != NULL)
            report(&reading, found->path, found->problem);
        else
            read_file(&reading, found);
    }
    arena_free(reading.arena);
    return reading.is_stopped ? error_new(ERROR_CANCELED, "reading was stopped") : NULL;
}
