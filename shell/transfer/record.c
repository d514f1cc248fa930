#include "shell/transfer/record.h"

#include "base/memory.h"
#include "base/text.h"
#include "shell/base/text_file.h"
#include "shell/present/difference.h"

#include <ctype.h>
#include <jansson.h>
#include <stdlib.h>
#include <strings.h>
#include <yaml.h>

/* ---- Writing ---- */

/* Whether YAML can contain the text. JSON can contain any text. */
static bool is_yaml_text(struct bytes text)
{
    while (text.size > 0) {
        uint32_t code_point = 0;
        size_t size = text_utf8_decode(text, &code_point);
        bool control = (code_point >= 0x7f && code_point < 0xa0) || code_point == 0xfeff ||
                       code_point == 0xfffe || code_point == 0xffff;
        if (size == 0 || control) return false;
        text = bytes_of(text.data + size, text.size - size);
    }
    return true;
}

/* YAML treats U+2028 and U+2029 as line breaks, and drops the blanks around them even inside quotes. */
static bool has_unicode_break(struct bytes text)
{
    return text.size > 0 && (memmem(text.data, text.size, "\xe2\x80\xa8", 3) != NULL ||
                             memmem(text.data, text.size, "\xe2\x80\xa9", 3) != NULL);
}

/* Whether the text can be written as an indented block: several lines, separated by "\n" only, without
 * characters that need an escape. */
static bool is_yaml_block(struct bytes text)
{
    if (text.size == 0 || memchr(text.data, '\n', text.size) == NULL || text.data[0] == '\n') return false;
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] < ' ' && text.data[i] != '\n') return false;
    return !has_unicode_break(text);
}

static void write_yaml_block(struct buf *out, struct bytes text)
{
    bool ends = text.data[text.size - 1] == '\n',
         ends_twice = ends && text.size > 1 && text.data[text.size - 2] == '\n';
    buf_printf(out, "|2%s\n", ends_twice ? "+" : ends ? "" : "-");
    while (text.size > 0) {
        const uint8_t *end = memchr(text.data, '\n', text.size);
        size_t size = end == NULL ? text.size : (size_t)(end - text.data);
        if (size > 0) buf_append_string(out, "    ");
        buf_append(out, text.data, size);
        buf_append_byte(out, '\n');
        size_t step = end == NULL ? size : size + 1;
        text = bytes_of(text.data + step, text.size - step);
    }
}

static void write_member(struct buf *out, const char *name, struct bytes value, enum record_form form)
{
    bool is_text = form == RECORD_JSON ? text_is_utf8(value) : is_yaml_text(value);
    const char *quote = form == RECORD_JSON ? "\"" : "";
    buf_printf(out, "%s%s%s%s:%s", quote, name, is_text ? "" : "_base64", quote,
               form == RECORD_JSON ? "" : " ");
    if (!is_text) {
        buf_append_byte(out, '"');
        text_base64(out, value);
        buf_append_byte(out, '"');
    } else if (form == RECORD_YAML && is_yaml_block(value)) {
        write_yaml_block(out, value);
        /* The text already ends its last line. */
        out->size--;
    } else {
        /* Go's escapes for HTML include those two characters. */
        text_json_quote(out, value, form == RECORD_YAML && has_unicode_break(value));
    }
}

static void write_decoded(struct buf *out, const struct value *value, enum record_form form)
{
    struct buf text = {0};
    value_write_label(value, &text);
    write_member(out, "form", buf_bytes(&text), form);
    buf_append_string(out, form == RECORD_JSON ? ",\"decoded\":" : "\n  decoded:");
    if (form == RECORD_YAML && value_can_compare(value, value)) {
        buf_clear(&text);
        value_write(value, 0, &text);
        buf_append_byte(out, '\n');
        difference_indent(out, buf_bytes(&text), 4);
        out->size--; /* the caller ends the line */
    } else {
        if (form == RECORD_YAML) buf_append_byte(out, ' ');
        value_write_json(value, out);
    }
    buf_deinit(&text);
}

void record_write(struct buf *out, const struct record *record, enum record_form form, bool revisions)
{
    const char *next = form == RECORD_JSON ? ",\"" : "\n  ", *colon = form == RECORD_JSON ? "\":" : ": ";
    buf_append_string(out, form == RECORD_JSON ? "{" : "- ");
    write_member(out, "key", record->key, form);
    buf_append_string(out, form == RECORD_JSON ? "," : "\n  ");
    if (record->decoded != NULL)
        write_decoded(out, record->decoded, form);
    else
        write_member(out, "value", record->value, form);
    if (record->lease != 0)
        buf_printf(out, "%slease%s\"%016llx\"", next, colon, (unsigned long long)record->lease);
    if (record->ttl != 0) buf_printf(out, "%sttl%s%lld", next, colon, (long long)record->ttl);
    if (revisions)
        buf_printf(out, "%sversion%s%lld%screate_revision%s%lld%smod_revision%s%lld", next, colon,
                   (long long)record->version, next, colon, (long long)record->create_revision, next, colon,
                   (long long)record->mod_revision);
    buf_append_string(out, form == RECORD_JSON ? "}\n" : "\n");
}

/* ---- Reading ---- */

struct record_reader {
    struct text_file file;
    enum record_form form;
    struct bytes line; /* read from the file, but not yet parsed */
    size_t line_number;

    yaml_parser_t parser;
    size_t first_line;   /* number of the line at which the parser began */
    struct error *error; /* why the parser got no more input */
    bool has_parser;
    bool in_sequence;
};

/* The first byte that is not blank, or -1. */
static int first_visible(struct bytes line)
{
    for (size_t i = 0; i < line.size; i++)
        if (!isspace(line.data[i])) return line.data[i];
    return -1;
}

/* Afterwards reader->line is empty only at the end of the file. */
static struct error *skip_blank_lines(struct record_reader *reader)
{
    while (first_visible(reader->line) < 0) {
        TRY(text_file_read_line(&reader->file, &reader->line));
        if (reader->line.size == 0) break;
    }
    return NULL;
}

static int feed_parser(void *context, unsigned char *at, size_t room, size_t *size)
{
    struct record_reader *reader = context;
    if (reader->line.size == 0) reader->error = text_file_read_line(&reader->file, &reader->line);
    *size = reader->line.size < room ? reader->line.size : room;
    if (*size == 0) return reader->error == NULL;
    memcpy(at, reader->line.data, *size);
    reader->line = bytes_of(reader->line.data + *size, reader->line.size - *size);
    return 1;
}

static struct error *detect_form(struct record_reader *reader)
{
    TRY(skip_blank_lines(reader));
    int first = first_visible(reader->line);
    if (first == 0)
        return error_new(ERROR_INVALID, "%s is not text; only diff reads a snapshot, and not from a pipe",
                         reader->file.name);
    reader->form = first == '{' || first < 0 ? RECORD_JSON : RECORD_YAML;
    if (reader->form == RECORD_JSON) return text_file_check_breaks(&reader->file, reader->line);
    reader->first_line = reader->file.line;
    reader->has_parser = yaml_parser_initialize(&reader->parser) == 1;
    yaml_parser_set_input(&reader->parser, feed_parser, reader);
    return NULL;
}

struct error *record_reader_new(const char *path, struct record_reader **result)
{
    struct text_file file;
    TRY(text_file_open(&file, path, BYTES_EMPTY));
    struct record_reader *reader = mem_zalloc(1, sizeof(*reader));
    reader->file = file;
    struct error *error = detect_form(reader);
    *result = error == NULL ? reader : NULL;
    if (error != NULL) record_reader_free(reader);
    return error;
}

void record_reader_free(struct record_reader *reader)
{
    if (reader == NULL) return;
    if (reader->has_parser) yaml_parser_delete(&reader->parser);
    text_file_close(&reader->file);
    free(reader);
}

static struct error *wrong(const struct record_reader *reader, const char *what)
{
    return error_new(ERROR_INVALID, "%s, line %zu: %s", reader->file.name, reader->line_number, what);
}

enum member { MEMBER_KEY, MEMBER_VALUE, MEMBER_LEASE, MEMBER_TTL, MEMBER_IGNORED };

static const struct member_name {
    const char *name;
    enum member member;
    bool is_base64;
} member_names[] = {
    {"key", MEMBER_KEY, false},
    {"key_base64", MEMBER_KEY, true},
    {"value", MEMBER_VALUE, false},
    {"value_base64", MEMBER_VALUE, true},
    {"lease", MEMBER_LEASE, false},
    {"ttl", MEMBER_TTL, false},
    {"version", MEMBER_IGNORED, false},
    {"create_revision", MEMBER_IGNORED, false},
    {"mod_revision", MEMBER_IGNORED, false},
    {0},
};

/* Stores one member and sets its bit in *seen. Returns NULL, or what is wrong. */
static const char *take_member(struct record *record, const char *name, struct bytes value,
                               struct arena *arena, unsigned *seen)
{
    const struct member_name *known = member_names;
    while (known->name != NULL && strcmp(known->name, name) != 0) known++;
    if (strcmp(name, "form") == 0 || strcmp(name, "decoded") == 0)
        return "a decoded value does not give its bytes back: export without --decode";
    if (known->name == NULL) return "there is a member that is none of key, value, lease, ttl";
    if (known->member == MEMBER_IGNORED) return NULL;
    if ((*seen & 1U << known->member) != 0)
        return arena_printf(arena, "the record has its %s twice; in YAML, each record begins with a dash",
                            name);
    *seen |= 1U << known->member;
    const char *text = arena_string(arena, value);
    if (known->member == MEMBER_LEASE)
        return text_parse_int64(text, 16, &record->lease, NULL) ? NULL : "a lease is a hexadecimal number";
    if (known->member == MEMBER_TTL)
        return text_parse_int64(text, 10, &record->ttl, NULL) ? NULL : "ttl is a number of seconds";
    struct bytes *field = known->member == MEMBER_KEY ? &record->key : &record->value;
    *field = bytes_of(text, value.size);
    if (!known->is_base64) return NULL;
    struct buf decoded = {0};
    bool good = text_parse_base64(value, &decoded);
    *field = arena_copy(arena, buf_bytes(&decoded));
    buf_deinit(&decoded);
    return good ? NULL : "the base64 is malformed";
}

static const char *take_json(struct record *record, json_t *object, struct arena *arena)
{
    unsigned seen = 0;
    const char *name, *mistake = NULL;
    json_t *value;
    json_object_foreach(object, name, value)
    {
        struct bytes text;
        if (json_is_string(value))
            text = bytes_of(json_string_value(value), json_string_length(value));
        else if (json_is_integer(value))
            text = bytes_from_string(arena_printf(arena, "%lld", (long long)json_integer_value(value)));
        else
            return "a value is a text: put quotes round it";
        if (mistake == NULL) mistake = take_member(record, name, text, arena, &seen);
    }
    return mistake;
}

static struct error *read_json(struct record_reader *reader, struct arena *arena, struct record *record,
                               bool *any)
{
    TRY(skip_blank_lines(reader));
    struct bytes line = reader->line;
    reader->line = BYTES_EMPTY;
    reader->line_number = reader->file.line;
    *any = line.size > 0;
    if (!*any) return NULL;
    json_error_t where;
    json_t *object =
        json_loadb((const char *)line.data, line.size, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, &where);
    if (object == NULL) return wrong(reader, where.text);
    const char *mistake = json_is_object(object) ? take_json(record, object, arena)
                                                 : "each line is an object with a key and a value";
    json_decref(object);
    return mistake == NULL ? NULL : wrong(reader, mistake);
}

static struct error *next_event(struct record_reader *reader, yaml_event_t *event)
{
    if (yaml_parser_parse(&reader->parser, event) != 1) {
        if (reader->error != NULL) return reader->error;
        /* The parser gives no position for a wrong encoding. */
        reader->line_number = reader->parser.error == YAML_READER_ERROR
                                  ? reader->file.line
                                  : reader->parser.problem_mark.line + reader->first_line;
        return wrong(reader, reader->parser.problem != NULL ? reader->parser.problem : "this is no YAML");
    }
    reader->line_number = event->start_mark.line + reader->first_line;
    return NULL;
}

static bool is_spelled_null(const yaml_event_t *scalar)
{
    const char *text = (const char *)scalar->data.scalar.value;
    return scalar->data.scalar.plain_implicit && (strcasecmp(text, "null") == 0 || strcmp(text, "~") == 0);
}

/* Reads the members up to the end of the mapping. */
static struct error *read_mapping(struct record_reader *reader, struct arena *arena, struct record *record)
{
    const char *name = NULL, *mistake = NULL;
    unsigned seen = 0;
    for (;;) {
        yaml_event_t event;
        TRY(next_event(reader, &event));
        if (event.type == YAML_MAPPING_END_EVENT) {
            yaml_event_delete(&event);
            break;
        }
        if (event.type != YAML_SCALAR_EVENT) {
            mistake = "a record has a key and a value, which are texts";
        } else if (name == NULL) {
            name = arena_string(arena, bytes_of(event.data.scalar.value, event.data.scalar.length));
        } else if (is_spelled_null(&event)) {
            mistake = "null is not a text: put quotes round it, or write \"\" for an empty one";
        } else {
            const char *tag = (const char *)event.data.scalar.tag;
            bool binary = tag != NULL && strcmp(tag, "tag:yaml.org,2002:binary") == 0;
            mistake = take_member(record, binary ? arena_printf(arena, "%s_base64", name) : name,
                                  bytes_of(event.data.scalar.value, event.data.scalar.length), arena, &seen);
            name = NULL;
        }
        yaml_event_delete(&event);
        if (mistake != NULL) return wrong(reader, mistake);
    }
    return NULL;
}

static struct error *read_yaml(struct record_reader *reader, struct arena *arena, struct record *record,
                               bool *any)
{
    for (;;) {
        yaml_event_t event;
        TRY(next_event(reader, &event));
        yaml_event_type_t type = event.type;
        bool is_empty = type == YAML_SCALAR_EVENT && event.data.scalar.length == 0;
        yaml_event_delete(&event);
        *any = type == YAML_MAPPING_START_EVENT;
        if (type == YAML_MAPPING_START_EVENT && reader->in_sequence)
            return read_mapping(reader, arena, record);
        if (type == YAML_STREAM_END_EVENT) return NULL;
        if (type == (reader->in_sequence ? YAML_SEQUENCE_END_EVENT : YAML_SEQUENCE_START_EVENT))
            reader->in_sequence = !reader->in_sequence;
        else if (type != YAML_STREAM_START_EVENT && type != YAML_DOCUMENT_START_EVENT &&
                 type != YAML_DOCUMENT_END_EVENT && !is_empty)
            return wrong(reader,
                         "a sequence of records was expected (- key: ...), or JSON lines without comments");
    }
}

struct error *record_read(struct record_reader *reader, struct arena *arena, struct record *record, bool *any)
{
    *record = (struct record){.lease = 0};
    TRY(reader->form == RECORD_JSON ? read_json(reader, arena, record, any)
                                    : read_yaml(reader, arena, record, any));
    return *any && record->key.size == 0 ? wrong(reader, "the key is missing or empty") : NULL;
}
