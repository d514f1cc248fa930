#include "base/escape.h"

#include "base/text.h"

enum escape_mode { AS_TEXT, AS_LINE, AS_JSON };

bool escape_is_control(uint32_t code_point)
{
    return code_point < ' ' || (code_point >= 0x7f && code_point < 0xa0) || code_point == 0x061c ||
           (code_point >= 0x200e && code_point <= 0x200f) || (code_point >= 0x2028 && code_point <= 0x202e) ||
           (code_point >= 0x2066 && code_point <= 0x2069);
}

static void escape(struct buf *out, uint32_t code_point, enum escape_mode escape_mode)
{
    const char *letter = code_point == '\r'   ? "r"
                         : code_point == '\n' ? "n"
                         : code_point == '\t' ? "t"
                                              : NULL;
    if (letter != NULL && escape_mode != AS_JSON)
        buf_printf(out, "\\%s", letter);
    else
        buf_printf(out, code_point < 0x100 && escape_mode != AS_JSON ? "\\x%02x" : "\\u%04x", code_point);
}

static void append(struct buf *out, struct bytes text, enum escape_mode escape_mode)
{
    size_t copied = 0;
    for (size_t at = 0, size; at < text.size; at += size) {
        uint32_t code_point = text.data[at];
        size = code_point < 0x80 ? 1 : text_utf8_decode(bytes_skip(text, at), &code_point);
        bool lays_out = escape_mode != AS_LINE && (code_point == '\n' || code_point == '\t');
        if (size > 0 && (lays_out || !escape_is_control(code_point))) continue;
        buf_append(out, text.data + copied, at - copied);
        escape(out, size > 0 ? code_point : escape_mode == AS_JSON ? 0xfffd : text.data[at], escape_mode);
        if (size == 0) size = 1;
        copied = at + size;
    }
    if (copied < text.size) buf_append(out, text.data + copied, text.size - copied);
}

void escape_text(struct buf *out, struct bytes text)
{
    append(out, text, AS_TEXT);
}

void escape_line(struct buf *out, struct bytes text)
{
    append(out, text, AS_LINE);
}

void escape_json(struct buf *out, struct bytes text)
{
    append(out, text, AS_JSON);
}

void escape_printf(FILE *stream, const char *format, ...)
{
    struct buf text = {0}, shown = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    escape_text(&shown, buf_bytes(&text));
    fputs(buf_string(&shown), stream);
    buf_deinit(&text);
    buf_deinit(&shown);
}
