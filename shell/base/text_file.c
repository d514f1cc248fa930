#include "shell/base/text_file.h"

#include "base/utf8_text.h"
#include "shell/base/line.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

enum { CHUNK = 64 * 1024 };

const char *text_file_name(const char *path)
{
    return strcmp(path, "-") == 0 ? "standard input" : path;
}

struct error *text_file_open(struct text_file *file, const char *path, struct bytes start)
{
    bool standard = strcmp(path, "-") == 0;
    *file = (struct text_file){.name = text_file_name(path)};
    file->descriptor = standard ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0) : open(path, O_RDONLY | O_CLOEXEC);
    if (file->descriptor < 0) return error_system(errno, "open %s", file->name);
    buf_append_bytes(&file->text, start);
    return NULL;
}

void text_file_close(struct text_file *file)
{
    close(file->descriptor);
    buf_deinit(&file->text);
}

static struct error *read_more(struct text_file *file)
{
    if (file->used > 0) buf_consume(&file->text, file->used);
    file->used = 0;
    if (file->text.size > LINE_SIZE_MAX)
        return error_new(ERROR_LIMIT, "%s, line %zu: the line is too long; the limit is 64 MiB", file->name,
                         file->line + 1);
    ssize_t size = read(file->descriptor, buf_reserve(&file->text, CHUNK), CHUNK);
    if (size < 0) return error_system(errno, "read %s", file->name);
    file->text.size += (size_t)size;
    file->ended = size == 0;
    return NULL;
}

/* Removes a byte order mark from the first line. Files that iconv would not help with get their own advice. */
static struct error *begin_text(const struct text_file *file, struct bytes *line)
{
    if (bytes_starts_with(*line, BYTES_LITERAL("\0\0\0\0")))
        return error_new(ERROR_INVALID, "%s is not a text file; if it is a snapshot, read it with --from",
                         file->name);
    if (bytes_starts_with(*line, BYTES_LITERAL("\x1f\x8b")) ||
        bytes_starts_with(*line, BYTES_LITERAL("\x28\xb5\x2f\xfd")))
        return error_new(ERROR_INVALID, "%s is compressed with gzip or zstd: unpack it first", file->name);
    if (utf8_text_begin(line)) return NULL;

    struct error *error = error_new(ERROR_INVALID, "%s " UTF8_TEXT_REFUSAL, file->name);
    error->system = EILSEQ;
    return error;
}

struct error *text_file_read_line(struct text_file *file, struct bytes *line)
{
    *line = BYTES_EMPTY;
    for (size_t searched = 0;;) {
        struct bytes rest = bytes_skip(buf_bytes(&file->text), file->used);
        const uint8_t *end = bytes_find_byte(bytes_skip(rest, searched), '\n');
        if (end != NULL || file->ended) {
            *line = end != NULL ? bytes_of(rest.data, (size_t)(end - rest.data) + 1) : rest;
            file->used += line->size;
            if (file->line == 0) TRY(begin_text(file, line));
            if (line->size > 0) file->line++;
            return NULL;
        }
        searched = rest.size;
        TRY(read_more(file));
    }
}
