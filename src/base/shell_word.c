#include "base/shell_word.h"

#include "base/escape.h"
#include "base/text.h"

#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=.,:/@%"

static bool has_any_control(struct bytes text)
{
    for (size_t size; text.size > 0; text = bytes_skip(text, size)) {
        uint32_t code_point = 0;
        size = text_utf8_decode(text, &code_point);
        if (size == 0 || escape_is_control(code_point)) return true;
    }
    return false;
}

void shell_word_append(struct buf *out, const char *text)
{
    bool has_control = has_any_control(bytes_from_string(text));
    if (text[0] != 0 && text[strspn(text, PLAIN)] == 0) {
        buf_append_string(out, text);
        return;
    }
    buf_append_string(out, has_control ? "$'" : "'");
    for (const char *at = text; *at != 0; at++) {
        if (has_control && ((uint8_t)*at < ' ' || (uint8_t)*at > '~' || *at == '\'' || *at == '\\'))
            buf_printf(out, "\\%03o", (unsigned)(uint8_t)*at);
        else if (*at == '\'')
            buf_append_string(out, "'\\''");
        else
            buf_append_byte(out, (uint8_t)*at);
    }
    buf_append_byte(out, '\'');
}
