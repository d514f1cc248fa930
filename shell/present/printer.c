#include "shell/present/printer.h"

#include "api/json.h"
#include "api/message.h"
#include "api/release.h"
#include "api/response.h"
#include "base/digits.h"
#include "base/escape.h"
#include "base/id.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/wrap.h"
#include "shell/present/present_value.h"

#include <assert.h>
#include <stdlib.h>
#include <wchar.h>

static const char *const format_names[OUTPUT_FORMAT_COUNT] = {
    [OUTPUT_SIMPLE] = "simple",     [OUTPUT_FIELDS] = "fields", [OUTPUT_JSON] = "json",
    [OUTPUT_PROTOBUF] = "protobuf", [OUTPUT_TABLE] = "table",
};

const char *output_format_name(enum output_format format)
{
    return format < OUTPUT_FORMAT_COUNT ? format_names[format] : NULL;
}

bool output_format_parse(const char *name, enum output_format *format)
{
    for (int i = 0; i < OUTPUT_FORMAT_COUNT; i++) {
        if (strcmp(format_names[i], name) != 0) continue;
        *format = (enum output_format)i;
        return true;
    }
    return false;
}

/* A buffer that is reused stays in the processor's cache. One that grows costs a page fault for every 4 kB. */
static void flush_if_long(struct print_target *target)
{
    enum { LONG_OUTPUT = 128 * 1024 };
    if (target->flush == NULL || target->out->size < LONG_OUTPUT) return;
    target->flush(target->flush_context, buf_bytes(target->out));
    buf_clear(target->out);
}

/* ---- json and protobuf ---- */

void print_message_json(struct print_target *target, const void *response)
{
    struct arena *arena = arena_new();
    json_write(target->out, present_masked(target, response, arena),
               target->style.readable ? JSON_READABLE : JSON_GO);
    buf_append_byte(target->out, '\n');
    arena_free(arena);
}

void print_message_protobuf(struct print_target *target, const void *response)
{
    struct arena *arena = arena_new();
    message_pack(target->out, present_masked(target, response, arena));
    arena_free(arena);
}

void print_json_open_with_header(struct buf *out, const Etcdserverpb__ResponseHeader *header)
{
    json_open(out, NULL, '{');
    if (header == NULL) return;
    if (header->cluster_id != 0) json_add_uint(out, "cluster_id", header->cluster_id);
    if (header->member_id != 0) json_add_uint(out, "member_id", header->member_id);
    if (header->revision != 0) json_add_int(out, "revision", header->revision);
    if (header->raft_term != 0) json_add_uint(out, "raft_term", header->raft_term);
}

/* ---- simple ---- */

void print_name(struct print_target *target, const char *name)
{
    if (target->style.escapes_names)
        escape_line(target->out, bytes_from_string(name));
    else
        buf_append_string(target->out, name);
}

static void print_line_of_bytes(struct print_target *target, ProtobufCBinaryData data)
{
    if (target->style.hex)
        digits_hex_escapes(target->out, message_bytes(data));
    else
        buf_append(target->out, data.data, data.len);
    buf_append_byte(target->out, '\n');
}

void print_kv_simple(struct print_target *target, const Mvccpb__KeyValue *kv)
{
    if (!target->style.value_only) print_line_of_bytes(target, kv->key);
    if (target->style.key_only) return;
    if (present_decodes(&target->style) && !target->style.hex)
        present_value(target, kv);
    else
        print_line_of_bytes(target, present_masked_value(target, kv));
    flush_if_long(target);
}

/* ---- fields ---- */

/* Prints the name, and returns the buffer for the value. */
static struct buf *begin_field(struct print_target *target, const char *name)
{
    buf_append_byte(target->out, '"');
    buf_append_string(target->out, name);
    buf_append_string(target->out, "\" : ");
    return target->out;
}

void print_field_int(struct print_target *target, const char *name, int64_t value)
{
    digits_int(begin_field(target, name), value);
    buf_append_byte(target->out, '\n');
}

void print_field_uint(struct print_target *target, const char *name, uint64_t value)
{
    digits_uint(begin_field(target, name), value);
    buf_append_byte(target->out, '\n');
}

void print_field_bool(struct print_target *target, const char *name, bool value)
{
    print_field_raw(target, name, value ? "true" : "false");
}

void print_field_raw(struct print_target *target, const char *name, const char *value)
{
    buf_append_string(begin_field(target, name), value);
    buf_append_byte(target->out, '\n');
}

void print_field_quoted(struct print_target *target, const char *name, struct bytes value)
{
    text_go_quote(begin_field(target, name), value);
    buf_append_byte(target->out, '\n');
}

void print_field_id(struct print_target *target, const char *name, uint64_t id)
{
    buf_printf(begin_field(target, name), target->style.hex ? "%llx\n" : "%llu\n", (unsigned long long)id);
}

void print_field_lease(struct print_target *target, const char *name, int64_t lease)
{
    if (target->style.hex)
        print_field_raw(target, name, id_of_lease(lease).text);
    else
        print_field_int(target, name, lease);
}

void print_header_fields(struct print_target *target, const Etcdserverpb__ResponseHeader *header)
{
    static const Etcdserverpb__ResponseHeader none = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    if (header == NULL) header = &none;
    print_field_id(target, "ClusterID", header->cluster_id);
    print_field_id(target, "MemberID", header->member_id);
    if (header->revision > 0) print_field_int(target, "Revision", header->revision);
    print_field_uint(target, "RaftTerm", header->raft_term);
}

void print_header_only(struct print_target *target, const void *response)
{
    print_header_fields(target, response_header(response));
}

void print_kv_fields(struct print_target *target, enum kv_age age, const Mvccpb__KeyValue *kv)
{
#define NAME(part) (age == KV_PREVIOUS ? "Prev" part : (part))
    print_field_quoted(target, NAME("Key"), message_bytes(kv->key));
    print_field_int(target, NAME("CreateRevision"), kv->create_revision);
    print_field_int(target, NAME("ModRevision"), kv->mod_revision);
    print_field_int(target, NAME("Version"), kv->version);
    print_field_quoted(target, NAME("Value"), message_bytes(present_masked_value(target, kv)));
    print_field_lease(target, NAME("Lease"), kv->lease);
#undef NAME
    flush_if_long(target);
}

/* ---- table ---- */

enum {
    TABLE_COLUMNS_MAX = 32,
    TABLE_LINES_MAX = 64, /* per cell */
    WRAP_WIDTH = 30,      /* longer cells are wrapped at blanks */
};

size_t print_text_width(struct bytes text)
{
    size_t width = 0;
    while (text.size > 0) {
        uint32_t code_point = 0;
        size_t size = text_utf8_decode(text, &code_point);
        int columns = size == 0 ? 1 : wcwidth((wchar_t)code_point);
        width += columns < 0 ? 1 : (size_t)columns;
        if (size == 0) size = 1;
        text = bytes_skip(text, size);
    }
    return width;
}

struct cell_lines {
    struct bytes lines[TABLE_LINES_MAX];
    size_t count;
};

static int character_width(const void *context, struct bytes character)
{
    (void)context;
    return (int)print_text_width(character);
}

/* Breaks the cell into lines of similar width, at most WRAP_WIDTH wide or as wide as its longest word. */
static void wrap_cell(const char *cell, struct cell_lines *wrapped)
{
    struct bytes rest = bytes_from_string(cell);
    wrapped->count = 0;
    if (print_text_width(rest) <= WRAP_WIDTH) {
        wrapped->lines[wrapped->count++] = rest;
        return;
    }
    const struct wrap wrap = {WRAP_WIDTH, .keeps_long_words = true, .width = character_width};
    cell += strspn(cell, " ");
    do {
        bool is_last = wrapped->count + 1 == TABLE_LINES_MAX;
        struct bytes line = is_last ? bytes_from_string(cell) : wrap_next(&cell, wrap);
        wrapped->lines[wrapped->count++] = bytes_trim_end(line, " ");
    } while (*cell != 0 && wrapped->count < TABLE_LINES_MAX);
}

struct joints {
    const char *left, *between, *right;
};

struct borders {
    const char *horizontal, *vertical;
    struct joints top, middle, bottom;
};

/* etcdctl draws boxes since 3.7. */
static const struct borders *table_borders(void)
{
    static const struct borders ascii = {"-", "|", {"+", "+", "+"}, {"+", "+", "+"}, {"+", "+", "+"}};
    static const struct borders boxes = {"─", "│", {"┌", "┬", "┐"}, {"├", "┼", "┤"}, {"└", "┴", "┘"}};
    return release_from_environment()->is_later ? &boxes : &ascii;
}

static void write_rule(struct buf *out, const struct borders *borders, struct joints joints, size_t columns,
                       const size_t *widths)
{
    for (size_t column = 0; column < columns; column++) {
        buf_append_string(out, column == 0 ? joints.left : joints.between);
        for (size_t i = 0; i < widths[column] + 2; i++) buf_append_string(out, borders->horizontal);
    }
    buf_printf(out, "%s\n", joints.right);
}

static void write_padded(struct buf *out, const struct borders *borders, struct bytes text, size_t left,
                         size_t right)
{
    buf_printf(out, "%s %*s", borders->vertical, (int)left, "");
    buf_append_bytes(out, text);
    buf_printf(out, "%*s ", (int)right, "");
}

static void write_header(struct buf *out, const struct borders *borders, size_t columns,
                         const char *const *header, const size_t *widths)
{
    for (size_t column = 0; column < columns; column++) {
        struct bytes text = bytes_from_string(header[column]);
        size_t space = widths[column] - print_text_width(text);
        write_padded(out, borders, text, space / 2, space - space / 2);
    }
    buf_printf(out, "%s\n", borders->vertical);
}

static void write_row(struct buf *out, const struct borders *borders, size_t columns,
                      const struct cell_lines *cells, const size_t *widths)
{
    size_t height = 1;
    for (size_t column = 0; column < columns; column++)
        if (cells[column].count > height) height = cells[column].count;
    for (size_t i = 0; i < height; i++) {
        for (size_t column = 0; column < columns; column++) {
            struct bytes text = i < cells[column].count ? cells[column].lines[i] : BYTES_EMPTY;
            write_padded(out, borders, text, widths[column] - print_text_width(text), 0);
        }
        buf_printf(out, "%s\n", borders->vertical);
    }
}

static size_t widest(const char *const *texts, size_t count)
{
    size_t width = 0;
    for (size_t i = 0; i < count; i++) {
        size_t own = print_text_width(bytes_from_string(texts[i]));
        if (own > width) width = own;
    }
    return width;
}

/* Writes the table with rows and columns exchanged: "NAME | cell cell". Returns false if that is too wide,
 * too. */
static bool write_turned(struct buf *out, size_t columns, const char *const *header, const char *const *cells,
                         size_t rows, size_t limit)
{
    size_t widths[TABLE_COLUMNS_MAX], names = widest(header, columns), whole = names + 1;
    if (rows < 2 || rows > TABLE_COLUMNS_MAX) return false;
    for (size_t row = 0; row < rows; row++) {
        widths[row] = widest(&cells[row * columns], columns);
        whole += 2 + widths[row];
    }
    if (whole > limit) return false;
    for (size_t column = 0; column < columns; column++) {
        size_t space = names - print_text_width(bytes_from_string(header[column]));
        buf_printf(out, "%s%*s", header[column], (int)space, "");
        for (size_t row = 0; row < rows; row++) {
            const char *cell = cells[row * columns + column];
            space = row + 1 < rows ? widths[row] - print_text_width(bytes_from_string(cell)) : 0;
            buf_printf(out, "%s%s%*s", row == 0 ? " | " : "  ", cell, (int)space, "");
        }
        buf_append_byte(out, '\n');
    }
    return true;
}

/* Writes each row as lines "NAME | cell", for tables that are wider than the terminal. */
static void write_records(struct buf *out, size_t columns, const char *const *header,
                          const char *const *cells, size_t rows)
{
    enum { RULE = 40 };
    size_t width = widest(header, columns);
    for (size_t row = 0; row < rows; row++) {
        size_t start = out->size;
        buf_printf(out, "-[ RECORD %zu ]", row + 1);
        while (out->size - start < RULE) buf_append_byte(out, '-');
        buf_append_byte(out, '\n');
        for (size_t column = 0; column < columns; column++) {
            size_t own = print_text_width(bytes_from_string(header[column]));
            buf_printf(out, "%s%*s | %s\n", header[column], (int)(width - own), "",
                       cells[row * columns + column]);
        }
    }
    if (rows == 0) buf_append_string(out, "(none)\n");
}

void print_table(struct print_target *target, size_t columns, const char *const *header,
                 const char *const *cells, size_t rows)
{
    assert(columns > 0 && columns <= TABLE_COLUMNS_MAX);
    struct buf *out = target->out;
    size_t widths[TABLE_COLUMNS_MAX] = {0};
    for (size_t column = 0; column < columns; column++)
        widths[column] = print_text_width(bytes_from_string(header[column]));
    struct cell_lines *wrapped = mem_zalloc(rows * columns + 1, sizeof(*wrapped));
    for (size_t i = 0; i < rows * columns; i++) {
        wrap_cell(cells[i], &wrapped[i]);
        for (size_t line = 0; line < wrapped[i].count; line++) {
            size_t width = print_text_width(wrapped[i].lines[line]);
            if (width > widths[i % columns]) widths[i % columns] = width;
        }
    }
    size_t whole = 1;
    for (size_t column = 0; column < columns; column++) whole += widths[column] + 3;
    if (target->style.expanded || (target->style.columns > 0 && whole > target->style.columns)) {
        free(wrapped);
        if (target->style.expanded || !write_turned(out, columns, header, cells, rows, target->style.columns))
            write_records(out, columns, header, cells, rows);
        return;
    }
    const struct borders *borders = table_borders();
    write_rule(out, borders, borders->top, columns, widths);
    write_header(out, borders, columns, header, widths);
    write_rule(out, borders, borders->middle, columns, widths);
    for (size_t row = 0; row < rows; row++) write_row(out, borders, columns, &wrapped[row * columns], widths);
    write_rule(out, borders, borders->bottom, columns, widths);
    free(wrapped);
}
