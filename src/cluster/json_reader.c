#include "cluster/json_reader.h"

#include "api/json_scan.h"
#include "base/text.h"

static bool fail(struct json_reader *reader)
{
    reader->failed = true;
    reader->rest = BYTES_EMPTY;
    return false;
}

/* The first byte of the next token, without reading it; 0 at the end. */
static char peek(struct json_reader *reader)
{
    reader->rest = json_skip_blanks(reader->rest);
    return reader->rest.size == 0 ? '\0' : (char)reader->rest.data[0];
}

/* Reads the next token if it is this bracket, comma or colon. */
static bool take(struct json_reader *reader, char c)
{
    return peek(reader) == c && json_token(&reader->rest).size > 0;
}

/* Reads the next value if it is this word. */
static bool take_word(struct json_reader *reader, struct bytes word)
{
    struct bytes rest = json_skip_blanks(reader->rest);
    if (!bytes_starts_with(rest, word)) return false;
    reader->rest = bytes_of(rest.data + word.size, rest.size - word.size);
    return true;
}

static bool take_null(struct json_reader *reader)
{
    return take_word(reader, BYTES_LITERAL("null"));
}

bool json_enter(struct json_reader *reader, char open)
{
    if (take_null(reader)) return false;
    if (reader->depth == JSON_READER_DEPTH_MAX || !take(reader, open)) return fail(reader);
    reader->depth++;
    reader->first = true;
    return true;
}

/* Returns whether there is another element. */
static bool next_element(struct json_reader *reader, char close)
{
    if (reader->failed) return false;
    bool first = reader->first;
    reader->first = false;
    if (take(reader, close)) {
        reader->depth--;
        return false;
    }
    return first || take(reader, ',') || fail(reader);
}

bool json_next_key(struct json_reader *reader, struct buf *key)
{
    if (!next_element(reader, '}')) return false;
    buf_clear(key);
    return (peek(reader) == '"' && json_read_string(reader, key) && take(reader, ':')) || fail(reader);
}

bool json_next_item(struct json_reader *reader)
{
    return next_element(reader, ']');
}

bool json_read_string(struct json_reader *reader, struct buf *value)
{
    struct json_scanner scanner = {0};
    size_t size;
    if (take_null(reader)) return false;
    if (peek(reader) != '"' || json_scan(&scanner, reader->rest, &size) != JSON_SCAN_VALUE)
        return fail(reader);
    struct bytes inside = bytes_of(reader->rest.data + 1, size - 2);
    reader->rest = bytes_of(reader->rest.data + size, reader->rest.size - size);
    buf_clear(value);
    for (; inside.size > 0; inside = bytes_of(inside.data + size, inside.size - size)) {
        if (inside.data[0] == '\\') {
            uint32_t c;
            size = json_unescape(inside, &c);
            text_utf8_encode(value, json_is_surrogate(c) ? 0xfffd : c);
        } else {
            size = 1;
            buf_append_byte(value, inside.data[0]);
        }
    }
    return true;
}

/* Returns false unless `digits` are a decimal number up to `most`. */
static bool parse_digits(struct bytes digits, uint64_t most, uint64_t *value)
{
    uint64_t number = 0;
    for (size_t i = 0; i < digits.size; i++) {
        uint64_t digit = (uint64_t)digits.data[i] - '0';
        if (digit > 9 || number > (most - digit) / 10) return false;
        number = number * 10 + digit;
    }
    if (digits.size > 0) *value = number;
    return digits.size > 0;
}

bool json_read_uint64(struct json_reader *reader, uint64_t *value)
{
    if (take_null(reader)) return false;
    return parse_digits(json_token(&reader->rest), UINT64_MAX, value) || fail(reader);
}

bool json_read_int64(struct json_reader *reader, int64_t *value)
{
    uint64_t number;
    if (take_null(reader)) return false;
    bool is_negative = peek(reader) == '-';
    struct bytes token = json_token(&reader->rest);
    if (!parse_digits(is_negative ? bytes_of(token.data + 1, token.size - 1) : token, INT64_MAX, &number))
        return fail(reader);
    *value = is_negative ? -(int64_t)number : (int64_t)number;
    return true;
}

bool json_read_bool(struct json_reader *reader, bool *value)
{
    if (take_null(reader)) return false;
    if (take_word(reader, BYTES_LITERAL("true")))
        *value = true;
    else if (take_word(reader, BYTES_LITERAL("false")))
        *value = false;
    else
        return fail(reader);
    return true;
}

/* Nobody needs the value of this number, so only its characters are checked. */
static void skip_number(struct json_reader *reader)
{
    static const char allowed[] = "+-.0123456789eE";
    struct bytes token = json_token(&reader->rest);
    size_t size = 0;
    while (size < token.size && memchr(allowed, token.data[size], sizeof(allowed) - 1) != NULL) size++;
    if (size == 0 || size < token.size) fail(reader);
}

/* Recursion is bounded by JSON_READER_DEPTH_MAX. */
void json_skip(struct json_reader *reader)
{
    struct buf text = {0};
    bool ignored;
    switch (peek(reader)) {
    case '{':
        json_enter(reader, '{');
        while (json_next_key(reader, &text)) json_skip(reader);
        break;
    case '[':
        json_enter(reader, '[');
        while (json_next_item(reader)) json_skip(reader);
        break;
    case '"':
        json_read_string(reader, &text);
        break;
    case 't':
    case 'f':
    case 'n':
        json_read_bool(reader, &ignored);
        break;
    default:
        skip_number(reader);
    }
    buf_deinit(&text);
}

bool json_at_end(struct json_reader *reader)
{
    return !reader->failed && peek(reader) == 0 && reader->rest.size == 0;
}
