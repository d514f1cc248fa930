#include "shell/transfer/record_file.h"

#include "api/json_scan.h"
#include "base/array.h"
#include "base/text.h"
#include "shell/base/text_file.h"
#include "shell/base/typo.h"
#include "shell/base/whole_file.h"

#include <strings.h>
#include <yaml.h>

/* The memory that a command needs for each record besides the record itself, mainly for its plan. */
enum { EXTRA_BYTES_PER_RECORD = 256 };

enum field {
    FIELD_KEY,
    FIELD_VALUE,
    FIELD_LEASE,
    FIELD_TTL,
    FIELD_VERSION,
    FIELD_CREATED,
    FIELD_MODIFIED,
    FIELD_COUNT,
    FIELD_MORE,
};

static const struct field_name {
    const char *name;
    enum field field;
    bool is_base64;
} field_names[] = {
    {"key", FIELD_KEY, false},
    {"key_base64", FIELD_KEY, true},
    {"value", FIELD_VALUE, false},
    {"value_base64", FIELD_VALUE, true},
    {"lease", FIELD_LEASE, false},
    {"ttl", FIELD_TTL, false},
    {"version", FIELD_VERSION, false},
    {"create_revision", FIELD_CREATED, false},
    {"mod_revision", FIELD_MODIFIED, false},
    {"count", FIELD_COUNT, false},
    {"more", FIELD_MORE, false},
    {0},
};

/* A record that is being parsed, before it is validated and decoded. */
struct draft {
    struct record record;
    size_t line;
    unsigned seen; /* a bit for each enum field that was read */
    bool has_base64_field;
    bool is_from_get; /* the record is from `get -w json` */
    bool has_more;    /* the value of the field `more` */
    struct bytes lease;
    bool lease_is_number;
};

struct reader {
    const char *name;
    struct bytes text;
    struct arena *arena;
    struct record_file *file;
    uint64_t memory_max;      /* the most bytes for the arena, which holds the text and the records */
    bool is_first_lines_only; /* the text is only the first lines of the file */
    bool has_sequence;        /* a YAML sequence has begun */
    size_t line, line_start;  /* the line that is being read, and its offset */
    enum record_encoding encoding;
    size_t first_get_line; /* of the first record from `get -w json`; 0: there is none */
    bool has_get_value;    /* one of those records has a value */
    /* the records of JSON exports: how many there are, and how many of them begin or end an export */
    size_t exported_count, first_count, last_count;
};

static struct error *error_at(const struct reader *reader, size_t line, const char *what)
{
    return error_new(ERROR_INVALID, "%s, line %zu: %s", reader->name, line, what);
}

static bool has_field(const struct draft *draft, enum field field)
{
    return (draft->seen & 1U << field) != 0;
}

/* Advances the reader to line number `line` or to the line containing `offset`, whichever comes first. */
static void advance(struct reader *reader, size_t line, size_t offset)
{
    while (reader->line < line && reader->line_start < offset) {
        const uint8_t *end =
            memchr(reader->text.data + reader->line_start, '\n', offset - reader->line_start);
        if (end == NULL) return;
        reader->line_start = (size_t)(end - reader->text.data) + 1;
        reader->line++;
    }
}

static size_t last_line(const struct reader *reader)
{
    struct reader copy = *reader;
    advance(&copy, SIZE_MAX, copy.text.size - 1);
    return copy.line;
}

/* Returns a syntax error, with a hint if an editor or a web page has probably mangled the line. */
static struct error *syntax_error_at(const struct reader *reader, size_t line, const char *what)
{
    struct reader at = {.text = reader->text, .line = 1};
    advance(&at, line, at.text.size);
    struct bytes text = bytes_before(bytes_skip(at.text, at.line_start), '\n');
    struct bytes start = json_skip_blanks(text);
    const char *likely = NULL;
    if (bytes_starts_with(start, BYTES_LITERAL("```"))) likely = "remove the Markdown ``` fence";
    if (strstr(what, "any token") != NULL && memchr(text.data, '\t', text.size - start.size) != NULL)
        likely = "YAML must be indented with spaces, not tabs";
    if (strstr(what, "'}' looking for beg") != NULL || strstr(what, "']' looking for beg") != NULL)
        likely = "is there an extra comma?";
    if (typo_in_whitespace(text, reader->arena) != NULL)
        likely = "the line contains an invisible character: retype it";
    return error_at(reader, line,
                    likely != NULL ? arena_printf(reader->arena, "%s (%s)", what, likely) : what);
}

/* ---- Validating and storing records ---- */

static bool decode(struct bytes *text, struct arena *arena)
{
    struct buf decoded = {0};
    bool good = text_parse_base64(*text, &decoded);
    *text = arena_take_bytes(arena, &decoded);
    return good;
}

/* Stores one field of a record, borrowing the value. Returns NULL, or what is wrong. */
static const char *store_field(struct draft *draft, struct bytes name, struct bytes value,
                               struct arena *arena)
{
    const struct field_name *known = field_names;
    while (known->name != NULL && !bytes_equal(bytes_from_string(known->name), name)) known++;
    if (bytes_equal(name, BYTES_LITERAL("form")) || bytes_equal(name, BYTES_LITERAL("decoded")))
        return "a decoded value cannot be converted back to its bytes: export without --decode";
    if (known->name == NULL) {
        struct buf quoted = {0};
        text_go_quote(&quoted, bytes_of(name.data, name.size < 40 ? name.size : 40));
        buf_append_string(&quoted, " is not one of key, value, lease, ttl");
        return arena_take_text(arena, &quoted);
    }
    if (has_field(draft, known->field))
        return arena_printf(arena, "the record has its %s twice; in YAML, each record starts with a dash",
                            known->name);

    draft->seen |= 1U << known->field;
    draft->has_base64_field = draft->has_base64_field || known->is_base64;
    if (known->field == FIELD_LEASE) draft->lease = value;
    if (known->field == FIELD_TTL &&
        !text_parse_int64(arena_string(arena, value), 10, &draft->record.ttl, NULL))
        return "ttl must be a number of seconds";
    if (known->field == FIELD_MORE) {
        draft->has_more = bytes_equal(value, BYTES_LITERAL("true"));
        if (!draft->has_more && !bytes_equal(value, BYTES_LITERAL("false")))
            return "more must be true or false";
    }
    if (known->field > FIELD_VALUE) return NULL;
    if (known->is_base64 && !decode(&value, arena)) return "the base64 is malformed";
    *(known->field == FIELD_KEY ? &draft->record.key : &draft->record.value) = value;
    return NULL;
}

/* Parses the record's lease id. export writes it in unsigned hexadecimal, get in signed decimal. */
static bool read_lease(struct draft *draft, struct arena *arena)
{
    if (!has_field(draft, FIELD_LEASE)) return true;
    const char *text = arena_string(arena, draft->lease);
    if (draft->is_from_get) return text_parse_int64(text, 10, &draft->record.lease, NULL);
    uint64_t id = 0;
    if (!text_parse_uint64(text, 16, &id, NULL)) return false;
    draft->record.lease = (int64_t)id;
    return true;
}

static struct error *check_memory(const struct reader *reader)
{
    size_t count = reader->file->records.count;
    if (arena_footprint(reader->arena) + (uint64_t)count * EXTRA_BYTES_PER_RECORD <= reader->memory_max)
        return NULL;
    return whole_file_refuse(arena_printf(reader->arena, "%s with its records", reader->name),
                             reader->memory_max);
}

/* Adds the record to the file, after decoding its key and value if they are in base64. */
static struct error *add_record(struct reader *reader, const struct draft *draft)
{
    struct record record = draft->record;
    bool is_encoded = reader->encoding == RECORD_BASE64 && !draft->has_base64_field;
    if (is_encoded && (!decode(&record.key, reader->arena) || !decode(&record.value, reader->arena) ||
                       record.key.size == 0))
        return error_at(reader, draft->line, "the base64 is malformed");
    records_add(&reader->file->records, reader->arena, &record);
    return check_memory(reader);
}

static struct error *finish_get_record(struct reader *reader, const struct draft *draft)
{
    if (reader->encoding == RECORD_UNSTATED)
        return error_at(reader, draft->line,
                        "this is the output of get -w json, which does not state its encoding: add "
                        "--encoding=base64, or --encoding=text if it was --readable");
    if (reader->first_get_line == 0) reader->first_get_line = draft->line;
    reader->has_get_value = reader->has_get_value || has_field(draft, FIELD_VALUE);
    return add_record(reader, draft);
}

static struct error *finish_record(struct reader *reader, struct draft *draft)
{
    if (draft->record.key.size == 0) return error_at(reader, draft->line, "the key is missing or empty");
    if (!read_lease(draft, reader->arena))
        return error_at(reader, draft->line,
                        "this is not a lease id; export writes it in hexadecimal, in quotes");
    if (draft->is_from_get) return finish_get_record(reader, draft);

    draft->record.line_without_value = has_field(draft, FIELD_VALUE) ? 0 : draft->line;
    if (has_field(draft, FIELD_TTL) && !has_field(draft, FIELD_LEASE))
        return error_at(reader, draft->line,
                        "ttl applies to a lease, but the record has none; add an id, as in lease: \"1a\"");
    if (has_field(draft, FIELD_MORE)) {
        reader->exported_count++;
        reader->first_count += has_field(draft, FIELD_COUNT);
        reader->last_count += !draft->has_more;
    }
    return add_record(reader, draft);
}

/* Whether a JSON export in the file lacks its last record. The order of the records does not matter, and the file may
 * hold several exports. */
static bool lacks_end_of_export(const struct reader *reader)
{
    if (reader->exported_count == 0) return false;
    return reader->last_count == 0 || reader->last_count < reader->first_count;
}

/* ---- JSON. Each value is validated first, so these functions can rely on the order of its tokens ---- */

static size_t line_at(struct reader *reader, const uint8_t *at)
{
    advance(reader, SIZE_MAX, (size_t)(at - reader->text.data));
    return reader->line;
}

static bool is_token(struct bytes token, char sign)
{
    return token.size == 1 && token.data[0] == (uint8_t)sign;
}

/* Converts a JSON string token to its unescaped text. Returns false if the string is not valid Unicode. */
static bool unquote(struct bytes token, struct arena *arena, struct bytes *text)
{
    *text = bytes_of(token.data + 1, token.size - 2);
    if (!text_is_utf8(*text)) return false;
    if (bytes_find_byte(*text, '\\') == NULL) return true;

    struct buf plain = {0};
    uint32_t code_point = 0;
    for (struct bytes rest = *text; rest.size > 0 && !json_is_surrogate(code_point);) {
        buf_append_bytes(&plain, bytes_take(&rest, bytes_before(rest, '\\').size));
        if (rest.size == 0) break;
        rest = bytes_skip(rest, json_unescape(rest, &code_point));
        text_utf8_encode(&plain, code_point);
    }
    *text = arena_take_bytes(arena, &plain);
    return !json_is_surrogate(code_point);
}

/* Reads the first token of the next array item or object field. Returns false at the closing bracket. */
static bool next_item(struct bytes *rest, struct bytes *token)
{
    *token = json_token(rest);
    if (is_token(*token, ',')) *token = json_token(rest);
    return token->size > 0 && !is_token(*token, ']') && !is_token(*token, '}');
}

static void skip_value(struct bytes *rest, struct bytes token)
{
    for (size_t depth = 0; token.size > 0; token = json_token(rest)) {
        depth += is_token(token, '{') || is_token(token, '[');
        depth -= is_token(token, '}') || is_token(token, ']');
        if (depth == 0) return;
    }
}

static const char *store_json_field(struct draft *draft, struct bytes name, struct bytes token,
                                    struct arena *arena)
{
    struct bytes value = token;
    bool is_string = token.data[0] == '"';
    bool is_lease = bytes_equal(name, BYTES_LITERAL("lease"));
    if (is_string && !unquote(token, arena, &value)) return "the text is not UTF-8: save the file as UTF-8";
    bool may_be_bare = is_lease || bytes_equal(name, BYTES_LITERAL("more"));
    if (!is_string && !may_be_bare && !text_is_integer(arena_string(arena, token), true))
        return "a value must be a string: quote it";
    /* Recognise the output of get by its field order: export writes the value before the revisions, get after
     * them. */
    if (bytes_equal(name, BYTES_LITERAL("create_revision")) &&
        !(has_field(draft, FIELD_VALUE) && has_field(draft, FIELD_VERSION)))
        draft->is_from_get = true;
    if (is_lease) draft->lease_is_number = !is_string;
    return store_field(draft, name, value, arena);
}

static struct error *read_json_value(struct reader *reader, struct bytes *rest, struct bytes token,
                                     bool is_kv);

static struct error *read_object(struct reader *reader, struct bytes *rest, bool is_kv)
{
    struct draft draft = {.line = reader->line, .is_from_get = is_kv};
    bool is_response = false;
    for (struct bytes name; next_item(rest, &name);) {
        size_t line = line_at(reader, name.data);
        name = bytes_of(name.data + 1, name.size - 2);
        json_token(rest);
        struct bytes token = json_token(rest);
        if (bytes_equal(name, BYTES_LITERAL("kvs"))) {
            TRY(read_json_value(reader, rest, token, true));
        } else if (bytes_equal(name, BYTES_LITERAL("header"))) {
            skip_value(rest, token);
        } else {
            const char *mistake = store_json_field(&draft, name, token, reader->arena);
            if (mistake != NULL) return error_at(reader, line, mistake);
            continue;
        }
        is_response = true;
    }

    if (is_response && !has_field(&draft, FIELD_KEY)) {
        if (draft.has_more) reader->file->incomplete_reason = "get --limit left keys out of this file";
        return NULL;
    }
    /* These fields mean an export, even if jq -S has reordered it. */
    bool has_quoted_lease = has_field(&draft, FIELD_LEASE) && !draft.lease_is_number;
    if (!is_kv && (has_quoted_lease || has_field(&draft, FIELD_MORE))) draft.is_from_get = false;
    return finish_record(reader, &draft);
}

/* Reads an object, or an array of them. The recursion is bounded, because json_scan has limited the
 * nesting. */
static struct error *read_json_value(struct reader *reader, struct bytes *rest, struct bytes token,
                                     bool is_kv)
{
    size_t line = line_at(reader, token.data);
    if (is_token(token, '{')) return read_object(reader, rest, is_kv);
    if (!is_token(token, '['))
        return error_at(reader, line, "a record must be an object with a key and a value");
    while (next_item(rest, &token)) TRY(read_json_value(reader, rest, token, is_kv));
    return NULL;
}

static struct error *read_json(struct reader *reader)
{
    for (struct bytes rest = json_skip_blanks(reader->text); rest.size > 0; rest = json_skip_blanks(rest)) {
        struct json_scanner scanner = {0};
        size_t used = 0;
        enum json_scan end = json_scan(&scanner, rest, &used);
        if (end == JSON_SCAN_MORE && reader->is_first_lines_only) return NULL;
        if (end == JSON_SCAN_MORE)
            return error_at(reader, last_line(reader),
                            "the file ends in the middle of a record: it is truncated");
        if (end == JSON_SCAN_ERROR) {
            size_t first = line_at(reader, rest.data),
                   line = line_at(reader, rest.data + (used > 0 ? used - 1 : 0));
            return syntax_error_at(reader, line,
                                   first == line ? scanner.reason
                                                 : arena_printf(reader->arena,
                                                                "%s, in the JSON that begins on line %zu",
                                                                scanner.reason, first));
        }

        struct bytes value = bytes_of(rest.data, used), token = json_token(&value);
        TRY(read_json_value(reader, &value, token, false));
        rest = bytes_skip(rest, used);
    }
    return NULL;
}

/* ---- YAML ---- */

static struct error *next_event(struct reader *reader, yaml_parser_t *parser, yaml_event_t *event)
{
    if (yaml_parser_parse(parser, event) == 1) return NULL;
    size_t line = parser->problem_mark.line + 1;
    if (parser->error == YAML_READER_ERROR)
        line = line_at(reader, reader->text.data + parser->problem_offset);
    const char *problem = parser->problem != NULL ? parser->problem : "this is not valid YAML";
    if (strstr(problem, "end of stream") != NULL)
        return error_at(reader, parser->context_mark.line + 1,
                        "the quote is never closed: is the file truncated?");
    return syntax_error_at(reader, line, problem);
}

/* Returns the text that follows libyaml's position `mark`. */
static struct bytes text_after_mark(struct reader *reader, yaml_mark_t mark)
{
    advance(reader, mark.line + 1, reader->text.size);
    size_t at = reader->line_start;
    for (size_t column = 0; column < mark.column && at < reader->text.size; column++)
        for (at++; at < reader->text.size && (reader->text.data[at] & 0xc0) == 0x80;) at++;
    return bytes_skip(reader->text, at);
}

/* Returns why an unquoted YAML scalar may be truncated or misread; or NULL. */
static const char *check_plain_scalar(struct reader *reader, const yaml_event_t *event)
{
    const char *text = (const char *)event->data.scalar.value;
    struct bytes behind = bytes_trim_start(text_after_mark(reader, event->end_mark), " \t");
    bool has_comment = behind.size > 0 && behind.data[0] == '#';
    if (has_comment && (text[0] == 0 || (behind.size > 1 && !json_is_blank(behind.data[1]))))
        return "YAML treats # and what follows as a comment: quote the value";
    if (text[0] == 0) return "the value is missing: is the file truncated? Write \"\" for an empty value";
    if (strcasecmp(text, "null") == 0 || strcmp(text, "~") == 0)
        return "null is not a string: quote it, or write \"\" for an empty one";
    if (typo_begins_with_quote(bytes_from_string(text)))
        return "the text starts with a typographic quote: use \" instead, or put \" around it";
    return NULL;
}

static const char *check_scalar(struct reader *reader, const yaml_event_t *event, bool *is_binary)
{
    const char *tag = (const char *)event->data.scalar.tag;
    yaml_scalar_style_t style = event->data.scalar.style;
    *is_binary = tag != NULL && strcmp(tag, "tag:yaml.org,2002:binary") == 0;
    if (event->data.scalar.anchor != NULL || (tag != NULL && strncmp(tag, "tag:yaml.org,", 13) != 0))
        return "YAML drops a word that starts with & or !: quote the value";
    if (style == YAML_SINGLE_QUOTED_SCALAR_STYLE || style == YAML_DOUBLE_QUOTED_SCALAR_STYLE) return NULL;
    const char *problem = style == YAML_PLAIN_SCALAR_STYLE ? check_plain_scalar(reader, event) : NULL;
    if (problem != NULL) return problem;
    if (event->data.scalar.length == 0) return "the block has no lines: is the file truncated?";
    if (reader->text.data[reader->text.size - 1] != '\n' &&
        text_after_mark(reader, event->end_mark).size == 0)
        return "the file ends inside this text: is it truncated? If it is complete, add a newline";
    return NULL;
}

static const char *store_yaml_field(struct reader *reader, struct draft *draft, const char *name,
                                    const yaml_event_t *event)
{
    bool is_binary = false;
    const char *problem = check_scalar(reader, event, &is_binary);
    if (problem != NULL) return problem;
    if (is_binary) name = arena_printf(reader->arena, "%s_base64", name);
    struct bytes value =
        arena_copy(reader->arena, bytes_of(event->data.scalar.value, event->data.scalar.length));
    return store_field(draft, bytes_from_string(name), value, reader->arena);
}

/* Reads one record: the fields up to the end of the current YAML mapping. */
static struct error *read_mapping(struct reader *reader, yaml_parser_t *parser, size_t line)
{
    struct draft draft = {.line = line};
    for (const char *name = NULL, *mistake = NULL;;) {
        yaml_event_t event;
        TRY(next_event(reader, parser, &event));
        bool ends = event.type == YAML_MAPPING_END_EVENT;
        line = event.start_mark.line + 1;
        if (event.type != YAML_SCALAR_EVENT) {
            mistake = "a record's key and value must be strings: quote them";
        } else if (name == NULL) {
            name = arena_string(reader->arena, bytes_of(event.data.scalar.value, event.data.scalar.length));
        } else {
            mistake = store_yaml_field(reader, &draft, name, &event);
            name = NULL;
        }
        yaml_event_delete(&event);

        /* Refuse a missing value, which JSON treats as empty. In YAML it may mean a truncated file or an
         * unclosed quote. */
        if (ends && draft.record.key.size > 0 && !draft.is_from_get && !has_field(&draft, FIELD_VALUE))
            return error_at(reader, draft.line,
                            "the record has no value: is the file truncated? Write \"\" for an empty value");
        if (ends) return finish_record(reader, &draft);
        if (mistake != NULL) return error_at(reader, line, mistake);
    }
}

static struct error *read_events(struct reader *reader, yaml_parser_t *parser)
{
    for (bool in_sequence = false;;) {
        yaml_event_t event;
        TRY(next_event(reader, parser, &event));
        yaml_event_type_t type = event.type;
        size_t line = event.start_mark.line + 1;
        bool is_empty = type == YAML_SCALAR_EVENT && event.data.scalar.length == 0;
        yaml_event_delete(&event);
        if (type == YAML_STREAM_END_EVENT) return NULL;
        if (type == YAML_SEQUENCE_START_EVENT) reader->has_sequence = true;
        if (type == YAML_MAPPING_START_EVENT && in_sequence)
            TRY(read_mapping(reader, parser, line));
        else if (type == (in_sequence ? YAML_SEQUENCE_END_EVENT : YAML_SEQUENCE_START_EVENT))
            in_sequence = !in_sequence;
        else if (type == YAML_SCALAR_EVENT && in_sequence)
            return syntax_error_at(reader, line,
                                   "the record has neither key nor value: is the file truncated?");
        else if (type != YAML_STREAM_START_EVENT && type != YAML_DOCUMENT_START_EVENT &&
                 type != YAML_DOCUMENT_END_EVENT && !is_empty)
            return error_at(reader, line,
                            "expected a sequence of records (- key: ...), or JSON without comments");
    }
}

/* Detects a truncated YAML export: each begin marker needs its end marker. */
static struct error *check_export_markers(const struct reader *reader)
{
    const struct bytes first = BYTES_LITERAL(RECORD_YAML_FIRST), last = BYTES_LITERAL(RECORD_YAML_LAST);
    struct reader at = *reader;
    size_t open = 0;
    for (size_t line = 1; at.line == line; advance(&at, ++line, at.text.size)) {
        struct bytes rest = bytes_skip(at.text, at.line_start);
        if (bytes_starts_with(rest, first) && open > 0) break;
        if (bytes_starts_with(rest, first)) open = line;
        if (bytes_starts_with(rest, last)) open = 0;
    }
    if (open == 0) return NULL;
    return error_at(
        reader, last_line(&at),
        arena_printf(reader->arena,
                     "the export is truncated: \"%s\" is missing. To import this part of it, delete line %zu",
                     RECORD_YAML_LAST, open));
}

static struct error *read_yaml(struct reader *reader)
{
    if (!reader->is_first_lines_only) TRY(check_export_markers(reader));
    yaml_parser_t parser;
    if (yaml_parser_initialize(&parser) != 1) return error_new(ERROR_OTHER, "out of memory");
    yaml_parser_set_input_string(&parser, reader->text.data, reader->text.size);
    struct error *error = read_events(reader, &parser);
    /* If only the file's first lines are being checked, ignore an error at their end: the record there may
     * just be cut off. */
    bool may_be_cut = reader->is_first_lines_only && parser.mark.line + 1 >= last_line(reader) &&
                      (reader->has_sequence || parser.error != YAML_NO_ERROR);
    yaml_parser_delete(&parser);
    if (!may_be_cut) return error;
    error_free(error);
    return NULL;
}

/* ---- Detecting the format ---- */

/* Tells JSON from YAML, which may also start with a bracket but seldom quotes its field names. */
static bool is_json(struct bytes text)
{
    bool is_array = text.data[0] == '[';
    while (text.size > 0 && (text.data[0] == '[' || (is_array && text.data[0] == '{')))
        text = json_skip_blanks(bytes_skip(text, 1));
    return text.size == 0 || text.data[0] == (is_array ? '"' : '{');
}

static struct error *read_text(struct reader *reader)
{
    struct bytes start = json_skip_blanks(reader->text);
    if (start.size == 0) return NULL;
    return is_json(start) ? read_json(reader) : read_yaml(reader);
}

static struct error *check_first_lines(const char *name, struct bytes lines)
{
    struct record_file file = {0};
    struct reader reader = {name,        lines,
                            arena_new(), &file,
                            UINT64_MAX,  .is_first_lines_only = true,
                            .line = 1,   .encoding = RECORD_TEXT};
    struct error *error = read_text(&reader);
    arena_free(reader.arena);
    return error;
}

static struct error *parse(struct reader reader)
{
    struct record_file *file = reader.file;
    *file = (struct record_file){0};
    TRY(read_text(&reader));
    file->is_from_get = reader.first_get_line != 0;
    if (file->is_from_get && !reader.has_get_value)
        return error_at(&reader, reader.first_get_line,
                        "no key has a value: is this the output of get --keys-only?");
    if (lacks_end_of_export(&reader))
        file->incomplete_reason =
            "the export is incomplete: it broke off, or a filter has dropped its last record";

    size_t count = file->records.count;
    records_sort(&file->records);
    file->overridden = count - file->records.count;
    return NULL;
}

bool record_encoding_parse(const char *name, enum record_encoding *encoding)
{
    static const char *const names[] = {
        [RECORD_UNSTATED] = "", [RECORD_TEXT] = "text", [RECORD_BASE64] = "base64"};
    for (*encoding = 0; *encoding < ARRAY_COUNT(names); (*encoding)++)
        if (strcmp(name, names[*encoding]) == 0) return true;
    return false;
}

struct error *record_file_parse(const char *name, struct bytes text, enum record_encoding encoding,
                                struct arena *arena, struct record_file *file)
{
    return parse((struct reader){name, text, arena, file, UINT64_MAX, .line = 1, .encoding = encoding});
}

struct error *record_file_read(const char *path, enum record_encoding encoding, struct arena *arena,
                               struct record_file *file)
{
    struct bytes text;
    TRY(whole_file_read(path, BYTES_EMPTY, check_first_lines, arena, &text));
    return parse((struct reader){text_file_name(path), text, arena, file, whole_file_size_max(), .line = 1,
                                 .encoding = encoding});
}
