/* Prints a decoded value: its label, its content as text or a hex dump, or JSON. */
#include "tools/value/value_internal.h"

#include "api/json_scan.h"
#include "base/text.h"
#include "tools/value/kubernetes.h"

enum { HEX_BYTES_MAX = 16, HEX_BYTES_MIN = 4, JSON_INDENT = 2 };

/* Replaces control characters from `start` on by spaces, because names in a value may contain line breaks. */
static void keep_on_one_line(struct buf *out, size_t start)
{
    for (size_t i = start; i < out->size; i++)
        if (out->data[i] < ' ') out->data[i] = ' ';
}

void value_write_label(const struct value *value, struct buf *out)
{
    static const char *const names[] = {
        [VALUE_EMPTY] = "empty",       [VALUE_TEXT] = "text",     [VALUE_JSON] = "JSON",
        [VALUE_YAML] = "YAML",         [VALUE_BINARY] = "binary", [VALUE_CBOR] = "CBOR",
        [VALUE_PROTOBUF] = "protobuf", [VALUE_ENCRYPTED] = "",    [VALUE_MASKED] = "masked Secret",
    };
    size_t start = out->size;
    buf_append_bytes(out, buf_bytes(&value->layers));
    if (value->is_damaged) buf_append_string(out, "damaged ");
    if (value->form == VALUE_KUBERNETES)
        kubernetes_describe(out, value->shown);
    else
        buf_append_string(out, names[value->form]);
    keep_on_one_line(out, start);
}

static void end_line(struct buf *out)
{
    if (out->size > 0 && out->data[out->size - 1] != '\n') buf_append_byte(out, '\n');
}

/* Indents valid JSON. Tokens are copied verbatim, so that numbers lose no digits. If indenting would make it many
 * times larger, it is written as it is. */
void value_write_indented(struct bytes text, struct buf *out)
{
    size_t start = out->size, limit = start + 8 * text.size + VALUE_HEX_MAX;
    int depth = 0;
    uint8_t last = ':';
    for (struct bytes rest = text, token; out->size <= limit && (token = json_token(&rest)).size > 0;
         last = token.data[0]) {
        bool opened = last == '{' || last == '[', closes = token.data[0] == '}' || token.data[0] == ']';
        depth += (int)opened - (int)closes;
        if (last == ',' || opened != closes) buf_printf(out, "\n%*s", JSON_INDENT * depth, "");
        buf_append_bytes(out, token);
        if (token.data[0] == ':') buf_append_byte(out, ' ');
    }

    if (out->size <= limit) return;
    out->size = start;
    buf_append_bytes(out, text);
}

void value_write_hex(struct bytes bytes, int columns, struct buf *out)
{
    /* A line of n bytes, "0000  xx xx ...  ....", takes the offset's digits and 3 + 4 n columns. */
    int digits = bytes.size > 0xffff ? 6 : 4;
    size_t per_line = HEX_BYTES_MAX;
    while (per_line > HEX_BYTES_MIN && digits + 3 + 4 * (int)per_line > columns) per_line /= 2;

    for (size_t at = 0; at < bytes.size; at += per_line) {
        size_t count = bytes.size - at < per_line ? bytes.size - at : per_line;
        buf_printf(out, "%0*zx ", digits, at);
        for (size_t i = 0; i < count; i++) buf_printf(out, " %02x", bytes.data[at + i]);
        buf_printf(out, "%*s  ", 3 * (int)(per_line - count), "");
        for (size_t i = 0; i < count; i++) {
            uint8_t byte = bytes.data[at + i];
            buf_append_byte(out, byte >= 0x20 && byte < 0x7f ? byte : '.');
        }
        buf_append_byte(out, '\n');
    }
}

/* Writes the tree as YAML. Folded managedFields appear as a comment on the first line of the metadata. */
static void write_object(const struct value *value, struct buf *out)
{
    const struct bytes heading = BYTES_LITERAL("\nmetadata:\n");
    struct buf yaml = {0};
    tree_write_yaml(&yaml, value->shown);

    const uint8_t *found = value->folded != NULL ? bytes_find(buf_bytes(&yaml), heading) : NULL;
    size_t head = found != NULL ? (size_t)(found - yaml.data) + heading.size : yaml.size;
    buf_append(out, yaml.data, head);
    if (value->folded != NULL) {
        size_t start = out->size;
        buf_append_string(out, "  # managedFields folded:");
        for (size_t i = 0; i < json_array_size(value->folded); i++) {
            buf_append_string(out, i == 0 ? " " : ", ");
            buf_append_bytes(out, tree_text(json_object_get(json_array_get(value->folded, i), "manager")));
        }
        keep_on_one_line(out, start);
        buf_append_byte(out, '\n');
    }

    buf_append(out, yaml.data + head, yaml.size - head);
    buf_deinit(&yaml);
}

void value_write(const struct value *value, int columns, struct buf *out)
{
    struct bytes content = value->content;
    if (value->form == VALUE_ENCRYPTED || value->form == VALUE_MASKED) {
        buf_append_byte(out, '(');
        value_write_label(value, out);
        buf_printf(out, ", %zu bytes)\n", content.size);
    }
    if (value->remark != NULL) buf_printf(out, "(%s)\n", value->remark);

    if (value->shown != NULL) {
        write_object(value, out);
    } else if (value->form == VALUE_JSON) {
        value_write_indented(content, out);
    } else if (value->form == VALUE_TEXT || value->form == VALUE_YAML) {
        buf_append_bytes(out, content);
    } else if (value->form == VALUE_BINARY) {
        value_write_hex(bytes_of(content.data, content.size < VALUE_HEX_MAX ? content.size : VALUE_HEX_MAX),
                        columns, out);
        if (content.size > VALUE_HEX_MAX)
            buf_printf(out, "(%zu more bytes not shown)\n", content.size - VALUE_HEX_MAX);
    }
    if (value->form != VALUE_EMPTY) end_line(out);
}

void value_write_json(const struct value *value, struct buf *out)
{
    if (value->shown != NULL) {
        tree_write_json(out, value->shown);
    } else if (value->form == VALUE_JSON) {
        for (struct bytes rest = value->content, token; (token = json_token(&rest)).size > 0;)
            buf_append_bytes(out, token);
    } else if (value->form == VALUE_BINARY) {
        buf_append_byte(out, '"');
        text_base64(out, value->content);
        buf_append_byte(out, '"');
    } else if (value->form < VALUE_BINARY) {
        text_json_quote(out, value->content, false);
    } else {
        buf_append_string(out, "null");
    }
}
