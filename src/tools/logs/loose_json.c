#include "tools/logs/loose_json.h"

#include "base/text.h"

enum { ESCAPE_SIZE = 6, REPLACEMENT_CHARACTER = 0xfffd };

static const uint8_t *skip_blanks(const uint8_t *at, const uint8_t *end)
{
    while (at < end && *at <= ' ') at++;
    return at;
}

const uint8_t *loose_json_find_quote(const uint8_t *at, const uint8_t *end)
{
    for (const uint8_t *quote; (quote = bytes_find_byte(bytes_between(at, end), '"')) != NULL;
         at = quote + 1) {
        const uint8_t *escapes = quote;
        while (escapes > at && escapes[-1] == '\\') escapes--;
        if ((quote - escapes) % 2 == 0) return quote;
    }
    return end;
}

/* Whether the text at `at` starts the object's next member, or ends the object. */
static bool ends_member(const uint8_t *at, const uint8_t *end)
{
    at = skip_blanks(at, end);
    if (at == end || *at == '}') return true;
    if (*at != ',') return false;

    at = skip_blanks(at + 1, end);
    return at == end || *at == '"';
}

static void read_string(struct loose_json *json, const uint8_t *start)
{
    const uint8_t *end = json->end, *quote = loose_json_find_quote(start, end);
    for (; quote < end && !ends_member(quote + 1, end); quote = loose_json_find_quote(quote + 1, end)) {
        if (!bytes_starts_with(bytes_between(quote - 1, end), BYTES_LITERAL("{\"level\":"))) continue;

        /* The process died in the middle of this record, and the next run appended to the same line. */
        json->at = quote - 1;
        json->value = (struct loose_value){bytes_between(start, json->at), .is_string = true, .is_cut = true};
        return;
    }
    json->value =
        (struct loose_value){bytes_between(start, quote), .is_string = true, .is_cut = quote == end};
    json->at = quote + (quote < end);
}

static void read_non_string(struct loose_json *json, const uint8_t *start)
{
    const uint8_t *at = start, *end = json->end;
    for (size_t depth = 0; at < end; at += at < end) {
        if (depth == 0 && (*at == ',' || *at == '}' || *at == ']' || *at <= ' ')) break;
        if (*at == '{' || *at == '[') depth++;
        if (*at == '}' || *at == ']') depth--;
        if (*at == '"') at = loose_json_find_quote(at + 1, end);
    }
    json->value = (struct loose_value){bytes_between(start, at), .is_cut = at == end};
    json->at = at;
}

struct loose_json loose_json_open(struct bytes text)
{
    if (text.size == 0 || text.data[0] != '{')
        return (struct loose_json){.at = text.data, .state = LOOSE_BROKEN};
    return (struct loose_json){.at = text.data + 1, .end = text.data + text.size};
}

static bool stop(struct loose_json *json, const uint8_t *at)
{
    json->state = at == json->end ? LOOSE_CUT : *at == '}' ? LOOSE_CLOSED : LOOSE_BROKEN;
    if (json->state != LOOSE_BROKEN) json->at = at + (json->state == LOOSE_CLOSED);
    return false;
}

bool loose_json_next(struct loose_json *json)
{
    if (json->state != LOOSE_READING) return false;
    const uint8_t *end = json->end, *at = skip_blanks(json->at, end);
    if (at < end && *at == ',') at = skip_blanks(at + 1, end);
    if (at == end || *at != '"') return stop(json, at);

    const uint8_t *quote = loose_json_find_quote(at + 1, end);
    json->key = bytes_between(at + 1, quote);
    at = skip_blanks(quote + (quote < end), end);
    if (at == end || *at != ':') return stop(json, at);

    at = skip_blanks(at + 1, end);
    if (at < end && *at == '"')
        read_string(json, at + 1);
    else
        read_non_string(json, at);
    return true;
}

/* Reads \uXXXX. */
static bool read_unicode_escape(const uint8_t *at, const uint8_t *end, uint32_t *unit)
{
    uint64_t value;
    if (end - at < ESCAPE_SIZE || at[0] != '\\' || at[1] != 'u') return false;
    if (!text_parse_hex(bytes_between(at + 2, at + ESCAPE_SIZE), &value)) return false;
    *unit = (uint32_t)value;
    return true;
}

/* Decodes the escape sequence at `at` into `out`, and returns the sequence's end. */
static const uint8_t *append_escape(struct buf *out, const uint8_t *at, const uint8_t *end)
{
    static const uint8_t meanings[256] = {['"'] = '"',  ['\\'] = '\\', ['/'] = '/',  ['b'] = '\b',
                                          ['f'] = '\f', ['n'] = '\n',  ['r'] = '\r', ['t'] = '\t'};
    uint32_t code, low;
    if (!read_unicode_escape(at, end, &code)) {
        uint8_t meaning = at + 1 < end ? meanings[at[1]] : 0;
        buf_append_byte(out, meaning != 0 ? meaning : '\\');
        return at + 1 + (meaning != 0);
    }

    at += ESCAPE_SIZE;
    if ((code & 0xfc00) == 0xd800 && read_unicode_escape(at, end, &low) && (low & 0xfc00) == 0xdc00) {
        text_utf8_encode(out, 0x10000 + ((code & 0x3ff) << 10) + (low & 0x3ff));
        return at + ESCAPE_SIZE;
    }
    text_utf8_encode(out, code == 0 || (code & 0xf800) == 0xd800 ? REPLACEMENT_CHARACTER : code);
    return at;
}

void loose_json_append(struct buf *out, struct loose_value value)
{
    struct bytes rest = value.text;
    for (const uint8_t *escape; value.is_string && (escape = bytes_find_byte(rest, '\\')) != NULL;) {
        const uint8_t *end = rest.data + rest.size;
        buf_append_bytes(out, bytes_between(rest.data, escape));
        rest = bytes_between(append_escape(out, escape, end), end);
    }
    buf_append_bytes(out, rest);
}
