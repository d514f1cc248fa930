#include "shell/present/value_text.h"

#include "base/text.h"

void value_format_line(struct bytes value, struct buf *out)
{
    bool is_plain = text_is_utf8(value) && (value.size == 0 || value.data[0] != '"');
    for (size_t i = 0; i < value.size && is_plain; i++)
        is_plain = value.data[i] >= ' ' && value.data[i] != 0x7f;
    if (is_plain)
        buf_append_bytes(out, value);
    else
        text_go_quote(out, value);
}

const char *value_line_text(struct bytes value, struct arena *arena)
{
    struct buf text = {0};
    value_format_line(value, &text);
    return arena_take_text(arena, &text);
}

const char *value_list_text(const struct words *values, size_t most, struct arena *arena)
{
    struct buf text = {0};
    for (size_t i = 0; i < values->count && i < most; i++) {
        if (i > 0) buf_append_string(&text, ", ");
        value_format_line(values->items[i], &text);
    }
    if (values->count > most) buf_printf(&text, " and %zu more", values->count - most);
    return arena_take_text(arena, &text);
}

bool value_parse_line(struct bytes line, struct buf *value)
{
    if (line.size == 0 || line.data[0] != '"') {
        buf_append_bytes(value, line);
        return true;
    }
    return text_go_unquote(line, value) == line.size;
}

const char *value_check_line(struct bytes line)
{
    struct buf ignored = {0};
    bool is_good = value_parse_line(line, &ignored);
    buf_deinit(&ignored);
    return is_good ? NULL : "text that starts with \" must be a complete quoted string";
}
