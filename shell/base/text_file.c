#include "shell/base/text_file.h"

#include "base/text.h"
#include "shell/base/line.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

enum { CHUNK = 64 * 1024, BOM_SIZE_MAX = 3 };
enum { SURROGATE_MASK = 0xfc00, SURROGATE_HIGH = 0xd800, SURROGATE_LOW = 0xdc00 };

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
    buf_append_bytes(&file->raw, start);
    return NULL;
}

void text_file_close(struct text_file *file)
{
    close(file->descriptor);
    buf_deinit(&file->raw);
    buf_deinit(&file->text);
}

static bool drop_bom(struct text_file *file, struct bytes mark)
{
    bool found = bytes_starts_with(buf_bytes(&file->raw), mark);
    if (found) buf_consume(&file->raw, mark.size);
    return found;
}

static void detect_encoding(struct text_file *file)
{
    const uint8_t *start = file->raw.data;
    file->encoding = TEXT_FILE_BYTES;
    if (file->raw.size < 2 || drop_bom(file, BYTES_LITERAL("\xef\xbb\xbf"))) return;
    /* Without a byte order mark, UTF-16 is recognised by the zero byte in its first character. */
    if (drop_bom(file, BYTES_LITERAL("\xff\xfe")) || (start[0] != 0 && start[1] == 0))
        file->encoding = TEXT_FILE_UTF16_LE;
    else if (drop_bom(file, BYTES_LITERAL("\xfe\xff")) || (start[0] == 0 && start[1] != 0))
        file->encoding = TEXT_FILE_UTF16_BE;
}

static uint32_t unit_at(const struct text_file *file, size_t at)
{
    uint32_t first = file->raw.data[at], second = file->raw.data[at + 1];
    return file->encoding == TEXT_FILE_UTF16_LE ? second << 8 | first : first << 8 | second;
}

/* Leaves an incomplete character for the next call. Returns false if the text is malformed. */
static bool decode_utf16(struct text_file *file)
{
    size_t at = 0;
    for (; at + 2 <= file->raw.size; at += 2) {
        uint32_t code_point = unit_at(file, at);
        if ((code_point & SURROGATE_MASK) == SURROGATE_LOW) return false;
        if ((code_point & SURROGATE_MASK) == SURROGATE_HIGH) {
            if (at + 4 > file->raw.size) break;
            at += 2;
            uint32_t low = unit_at(file, at);
            if ((low & SURROGATE_MASK) != SURROGATE_LOW) return false;
            code_point = 0x10000 + ((code_point - SURROGATE_HIGH) << 10) + (low - SURROGATE_LOW);
        }
        text_utf8_encode(&file->text, code_point);
    }
    buf_consume(&file->raw, at);
    return !file->ended || file->raw.size == 0;
}

static struct error *decode(struct text_file *file)
{
    if (file->raw.size == 0) return NULL;
    if (file->encoding == TEXT_FILE_UNKNOWN) {
        if (file->raw.size < BOM_SIZE_MAX && !file->ended) return NULL;
        detect_encoding(file);
    }
    if (file->encoding != TEXT_FILE_BYTES)
        return decode_utf16(file)
                   ? NULL
                   : error_new(ERROR_INVALID, "%s is malformed UTF-16: save it as UTF-8", file->name);
    buf_append_bytes(&file->text, buf_bytes(&file->raw));
    buf_clear(&file->raw);
    return NULL;
}

static struct error *read_more(struct text_file *file)
{
    if (file->used > 0) buf_consume(&file->text, file->used);
    file->used = 0;
    if (file->text.size > LINE_SIZE_MAX)
        return error_new(ERROR_LIMIT, "%s, line %zu: the line is too long; the limit is 64 MiB", file->name,
                         file->line + 1);
    ssize_t size = read(file->descriptor, buf_reserve(&file->raw, CHUNK), CHUNK);
    if (size < 0) return error_system(errno, "read %s", file->name);
    file->raw.size += (size_t)size;
    file->ended = size == 0;
    return NULL;
}

struct error *text_file_read_line(struct text_file *file, struct bytes *line)
{
    *line = BYTES_EMPTY;
    for (size_t searched = 0;;) {
        TRY(decode(file));
        struct bytes rest = bytes_skip(buf_bytes(&file->text), file->used);
        const uint8_t *end = bytes_find_byte(bytes_skip(rest, searched), '\n');
        if (end != NULL || file->ended) {
            *line = end != NULL ? bytes_of(rest.data, (size_t)(end - rest.data) + 1) : rest;
            file->used += line->size;
            if (line->size > 0) file->line++;
            return NULL;
        }
        searched = rest.size;
        TRY(read_more(file));
    }
}
