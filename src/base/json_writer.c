#include "base/json_writer.h"

#include "base/digits.h"
#include "base/memory.h"
#include "base/text.h"

#include <inttypes.h>
#include <stdlib.h>

/* Quotes printable ASCII that needs no escape, as nearly all names and keys are. For any other text, it appends nothing
 * and returns false. */
static bool quote_plain(struct buf *out, struct bytes text)
{
    uint8_t *quoted = buf_reserve(out, text.size + 2);
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = quoted[i + 1] = text.data[i];
        if (byte < ' ' || byte > '~' || byte == '"' || byte == '\\') return false;
    }

    quoted[0] = quoted[text.size + 1] = '"';
    out->size += text.size + 2;
    return true;
}

struct buf *json_key(struct buf *out, const char *name)
{
    if (out->size > 0 && strchr("{[:, \t\n", out->data[out->size - 1]) == NULL) buf_append_byte(out, ',');
    if (name == NULL) return out;
    if (!quote_plain(out, bytes_from_string(name))) text_json_quote(out, bytes_from_string(name), false);
    buf_append_byte(out, ':');
    return out;
}

void json_open(struct buf *out, const char *name, char bracket)
{
    buf_append_byte(json_key(out, name), (uint8_t)bracket);
}

void json_close(struct buf *out, char bracket)
{
    buf_append_byte(out, (uint8_t)bracket);
}

void json_close_line(struct buf *out, char bracket)
{
    json_close(out, bracket);
    buf_append_byte(out, '\n');
}

void json_add_null(struct buf *out, const char *name)
{
    buf_append_string(json_key(out, name), "null");
}

void json_add_bool(struct buf *out, const char *name, bool value)
{
    buf_append_string(json_key(out, name), value ? "true" : "false");
}

void json_add_int(struct buf *out, const char *name, int64_t value)
{
    digits_int(json_key(out, name), value);
}

void json_add_uint(struct buf *out, const char *name, uint64_t value)
{
    digits_uint(json_key(out, name), value);
}

void json_add_hex(struct buf *out, const char *name, uint64_t value)
{
    buf_printf(json_key(out, name), "\"%" PRIx64 "\"", value);
}

void json_add_text(struct buf *out, const char *name, struct bytes text)
{
    if (!quote_plain(json_key(out, name), text)) text_json_quote(out, text, false);
}

bool json_add_plain(struct buf *out, const char *name, struct bytes text)
{
    size_t before = out->size;
    if (quote_plain(json_key(out, name), text)) return true;
    out->size = before;
    return false;
}

void json_add_string(struct buf *out, const char *name, const char *text)
{
    json_add_text(out, name, bytes_from_string(text));
}

void json_add_format(struct buf *out, const char *name, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    json_add_text(out, name, buf_bytes(&text));
    buf_deinit(&text);
}

void json_add_go_string(struct buf *out, const char *name, const char *text)
{
    text_json_quote(json_key(out, name), bytes_from_string(text), true);
}

void json_add_go_strings(struct buf *out, const char *name, char *const *texts, size_t count)
{
    json_open(out, name, '[');
    for (size_t i = 0; i < count; i++) json_add_go_string(out, NULL, texts[i]);
    json_close(out, ']');
}

void json_add_base64(struct buf *out, const char *name, struct bytes bytes)
{
    buf_append_byte(json_key(out, name), '"');
    text_base64(out, bytes);
    buf_append_byte(out, '"');
}

void json_add_bytes(struct buf *out, const char *name, struct bytes bytes)
{
    if (text_is_utf8(bytes)) {
        json_add_text(out, name, bytes);
        return;
    }
    char *renamed = mem_printf("%s_base64", name);
    json_add_base64(out, renamed, bytes);
    free(renamed);
}
