#include "tui/app/plain_text.h"

#include "shell/base/text_file.h"

enum { FILE_SIZE_MAX = 1 << 20 };

static void drop_last_blanks(struct buf *text)
{
    while (text->size > 0 && text->data[text->size - 1] == ' ') text->size--;
}

static void clean_lines(struct bytes text, struct buf *out)
{
    for (size_t at = 0; at < text.size; at++) {
        struct bytes rest = bytes_skip(text, at);
        bool is_no_break = bytes_starts_with(rest, BYTES_LITERAL("\xc2\xa0"));
        uint8_t byte = rest.data[0];
        if (byte == '\t' || is_no_break) byte = ' ';
        if (byte == '\r') byte = '\n';
        if (byte == '\n') drop_last_blanks(out);
        buf_append_byte(out, byte);
        if (is_no_break || bytes_starts_with(rest, BYTES_LITERAL("\r\n"))) at++;
    }
    drop_last_blanks(out);
}

static struct error *read_lines(struct text_file *file, struct buf *text)
{
    while (text->size <= FILE_SIZE_MAX) {
        struct bytes line;
        TRY(text_file_read_line(file, &line));
        if (line.size == 0) return NULL;
        if (bytes_find_byte(line, 0) != NULL)
            return error_new(ERROR_INVALID, "%s is not text: save it as UTF-8", file->name);
        if (text->size == 0 && bytes_starts_with(line, BYTES_LITERAL("{\\rtf")))
            return error_new(ERROR_INVALID, "%s is rich text (RTF): save it as plain text", file->name);
        clean_lines(line, text);
    }
    return error_new(ERROR_LIMIT, "%s is larger than %d bytes", file->name, FILE_SIZE_MAX);
}

struct error *plain_text_read(const char *path, struct buf *text)
{
    struct text_file file;
    /* Treat "-" as an ordinary file name, because standard input is the keyboard. */
    TRY(text_file_open(&file, strcmp(path, "-") == 0 ? "./-" : path, BYTES_EMPTY));
    struct error *error = read_lines(&file, text);
    text_file_close(&file);
    return error;
}
