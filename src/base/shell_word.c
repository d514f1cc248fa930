#include "base/shell_word.h"

#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=.,:/@%"

static bool is_control(uint8_t byte)
{
    return byte < ' ' || byte == 0x7f;
}

void shell_word_append(struct buf *out, const char *text)
{
    bool has_control = false;
    if (text[0] != 0 && text[strspn(text, PLAIN)] == 0) {
        buf_append_string(out, text);
        return;
    }
    for (const char *at = text; *at != 0; at++) has_control = has_control || is_control((uint8_t)*at);
    buf_append_string(out, has_control ? "$'" : "'");
    for (const char *at = text; *at != 0; at++) {
        if (has_control && (is_control((uint8_t)*at) || *at == '\'' || *at == '\\'))
            buf_printf(out, "\\%03o", (unsigned)(uint8_t)*at);
        else if (*at == '\'')
            buf_append_string(out, "'\\''");
        else
            buf_append_byte(out, (uint8_t)*at);
    }
    buf_append_byte(out, '\'');
}
