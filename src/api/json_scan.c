/* Like that of Go's encoding/json, the scanner is a state machine that reads one byte at a
 * time, with the same error messages. */
#include "api/json_scan.h"

#include "base/text.h"

#include <assert.h>
#include <stdio.h>

enum state {
    BEGIN_VALUE,
    BEGIN_ELEMENT, /* the array may be empty */
    BEGIN_KEY,
    BEGIN_FIRST_KEY, /* the object may be empty */
    END_VALUE,
    IN_STRING,
    IN_ESCAPE,
    IN_HEX,
    IN_WORD,
    NUMBER_SIGN,
    NUMBER_ZERO, /* a leading zero: no further digits before the decimal point */
    NUMBER_DIGITS,
    NUMBER_POINT,
    NUMBER_FRACTION,
    NUMBER_E,
    NUMBER_E_SIGN,
    NUMBER_EXPONENT,
};

static bool is_digit(uint8_t byte)
{
    return byte >= '0' && byte <= '9';
}

static enum json_scan fail(struct json_scanner *scanner, uint8_t byte, const char *where)
{
    struct buf quoted = {0};
    /* Go treats the byte as a Latin-1 character. */
    uint8_t utf8[2] = {(uint8_t)(0xc0 | byte >> 6), (uint8_t)(0x80 | (byte & 0x3f))};
    text_go_quote(&quoted, byte < 0x80 ? bytes_of(&byte, 1) : bytes_of(utf8, 2));
    const char *inside = byte == '\'' ? "\\'" : byte == '"' ? "\"" : NULL;
    if (inside != NULL)
        snprintf(scanner->reason, sizeof(scanner->reason), "invalid character '%s' %s", inside, where);
    else
        snprintf(scanner->reason, sizeof(scanner->reason), "invalid character '%.*s' %s",
                 (int)quoted.size - 2, quoted.data + 1, where);
    buf_deinit(&quoted);
    return JSON_SCAN_ERROR;
}

static bool in_object(const struct json_scanner *scanner)
{
    unsigned top = scanner->depth - 1;
    return (scanner->objects[top / 8] >> top % 8 & 1) != 0;
}

static enum json_scan open_bracket(struct json_scanner *scanner, bool object)
{
    if (scanner->depth == JSON_DEPTH_MAX) {
        snprintf(scanner->reason, sizeof(scanner->reason), "exceeded max depth");
        return JSON_SCAN_ERROR;
    }
    unsigned top = scanner->depth++;
    uint8_t bit = (uint8_t)(1u << top % 8);
    uint8_t *byte = &scanner->objects[top / 8];
    *byte = (uint8_t)(object ? *byte | bit : *byte & ~bit);
    scanner->state = object ? BEGIN_FIRST_KEY : BEGIN_ELEMENT;
    return JSON_SCAN_MORE;
}

static enum json_scan value_over(struct json_scanner *scanner)
{
    scanner->state = scanner->depth == 0 ? BEGIN_VALUE : END_VALUE;
    return scanner->depth == 0 ? JSON_SCAN_VALUE : JSON_SCAN_MORE;
}

static enum json_scan close_bracket(struct json_scanner *scanner)
{
    scanner->depth--;
    scanner->at_key = false; /* the object or array itself was a value */
    return value_over(scanner);
}

static enum json_scan begin_key(struct json_scanner *scanner, uint8_t byte)
{
    if (byte != '"') return fail(scanner, byte, "looking for beginning of object key string");
    scanner->at_key = true;
    scanner->state = IN_STRING;
    return JSON_SCAN_MORE;
}

static enum json_scan begin_word(struct json_scanner *scanner, const char *word)
{
    scanner->whole = word;
    scanner->word = word + 1;
    scanner->state = IN_WORD;
    return JSON_SCAN_MORE;
}

static enum json_scan begin_value(struct json_scanner *scanner, uint8_t byte)
{
    scanner->at_key = false;
    switch (byte) {
    case '{':
        return open_bracket(scanner, true);
    case '[':
        return open_bracket(scanner, false);
    case '"':
        scanner->state = IN_STRING;
        return JSON_SCAN_MORE;
    case 't':
        return begin_word(scanner, "true");
    case 'f':
        return begin_word(scanner, "false");
    case 'n':
        return begin_word(scanner, "null");
    case '-':
        scanner->state = NUMBER_SIGN;
        return JSON_SCAN_MORE;
    default:
        if (!is_digit(byte)) return fail(scanner, byte, "looking for beginning of value");
        scanner->state = byte == '0' ? NUMBER_ZERO : NUMBER_DIGITS;
        return JSON_SCAN_MORE;
    }
}

/* Handles the byte after a key or a value inside brackets. */
static enum json_scan after_value(struct json_scanner *scanner, uint8_t byte)
{
    if (!in_object(scanner)) {
        if (byte == ']') return close_bracket(scanner);
        if (byte != ',') return fail(scanner, byte, "after array element");
        scanner->state = BEGIN_VALUE;
    } else if (scanner->at_key) {
        if (byte != ':') return fail(scanner, byte, "after object key");
        scanner->state = BEGIN_VALUE;
    } else {
        if (byte == '}') return close_bracket(scanner);
        if (byte != ',') return fail(scanner, byte, "after object key:value pair");
        scanner->state = BEGIN_KEY;
    }
    return JSON_SCAN_MORE;
}

static enum json_scan between(struct json_scanner *scanner, uint8_t byte)
{
    if (json_is_blank(byte)) return JSON_SCAN_MORE;
    switch ((enum state)scanner->state) {
    case BEGIN_ELEMENT:
        return byte == ']' ? close_bracket(scanner) : begin_value(scanner, byte);
    case BEGIN_FIRST_KEY:
        return byte == '}' ? close_bracket(scanner) : begin_key(scanner, byte);
    case BEGIN_KEY:
        return begin_key(scanner, byte);
    case BEGIN_VALUE:
        return begin_value(scanner, byte);
    default:
        return after_value(scanner, byte);
    }
}

static enum json_scan in_string(struct json_scanner *scanner, uint8_t byte)
{
    switch ((enum state)scanner->state) {
    case IN_STRING:
        if (byte == '"') return value_over(scanner);
        if (byte < ' ') return fail(scanner, byte, "in string literal");
        if (byte == '\\') scanner->state = IN_ESCAPE;
        return JSON_SCAN_MORE;
    case IN_ESCAPE:
        scanner->hex_left = 4;
        scanner->state = byte == 'u' ? IN_HEX : IN_STRING;
        if (byte != 0 && strchr("bfnrt\\/\"u", byte) != NULL) return JSON_SCAN_MORE;
        return fail(scanner, byte, "in string escape code");
    default:
        if (byte == 0 || strchr("0123456789abcdefABCDEF", byte) == NULL)
            return fail(scanner, byte, "in \\u hexadecimal character escape");
        if (--scanner->hex_left == 0) scanner->state = IN_STRING;
        return JSON_SCAN_MORE;
    }
}

static enum json_scan in_word(struct json_scanner *scanner, uint8_t byte)
{
    if (byte != (uint8_t)*scanner->word) {
        char where[64];
        snprintf(where, sizeof(where), "in literal %s (expecting '%c')", scanner->whole, *scanner->word);
        return fail(scanner, byte, where);
    }
    return *++scanner->word == '\0' ? value_over(scanner) : JSON_SCAN_MORE;
}

/* The state after this byte of a number; END_VALUE if the number ended before it. */
static enum state number_step(enum state state, uint8_t byte)
{
    bool exponent = byte == 'e' || byte == 'E';
    switch (state) {
    case NUMBER_SIGN:
        return byte == '0' ? NUMBER_ZERO : NUMBER_DIGITS;
    case NUMBER_DIGITS:
    case NUMBER_ZERO:
        if (state == NUMBER_DIGITS && is_digit(byte)) return NUMBER_DIGITS;
        return byte == '.' ? NUMBER_POINT : exponent ? NUMBER_E : END_VALUE;
    case NUMBER_POINT:
        return NUMBER_FRACTION;
    case NUMBER_FRACTION:
        return is_digit(byte) ? NUMBER_FRACTION : exponent ? NUMBER_E : END_VALUE;
    case NUMBER_E:
        return byte == '+' || byte == '-' ? NUMBER_E_SIGN : NUMBER_EXPONENT;
    case NUMBER_E_SIGN:
        return NUMBER_EXPONENT;
    default:
        return is_digit(byte) ? NUMBER_EXPONENT : END_VALUE;
    }
}

/* Go's error message if a digit is required in this state; NULL if not. */
static const char *digit_wanted(enum state state)
{
    switch (state) {
    case NUMBER_SIGN:
        return "in numeric literal";
    case NUMBER_POINT:
        return "after decimal point in numeric literal";
    case NUMBER_E:
    case NUMBER_E_SIGN:
        return "in exponent of numeric literal";
    default:
        return NULL;
    }
}

static enum json_scan in_number(struct json_scanner *scanner, uint8_t byte, bool *taken)
{
    enum state state = (enum state)scanner->state;
    bool is_sign = state == NUMBER_E && (byte == '+' || byte == '-');
    if (digit_wanted(state) != NULL && !is_digit(byte) && !is_sign)
        return fail(scanner, byte, digit_wanted(state));
    scanner->state = (uint8_t)number_step(state, byte);
    if (scanner->state != END_VALUE) return JSON_SCAN_MORE;
    *taken = false;
    return value_over(scanner);
}

/* Returns the position of the first byte from `at` on that is more than just a character of a string. */
static size_t skip_characters(struct bytes text, size_t at)
{
    while (at < text.size && text.data[at] >= ' ' && text.data[at] != '"' && text.data[at] != '\\') at++;
    return at;
}

enum json_scan json_scan(struct json_scanner *scanner, struct bytes text, size_t *used)
{
    enum json_scan result = JSON_SCAN_MORE;
    size_t at = 0;
    while (at < text.size && result == JSON_SCAN_MORE) {
        bool taken = true;
        if (scanner->state <= END_VALUE)
            result = between(scanner, text.data[at]);
        else if (scanner->state <= IN_HEX)
            result = in_string(scanner, text.data[at]);
        else if (scanner->state == IN_WORD)
            result = in_word(scanner, text.data[at]);
        else
            result = in_number(scanner, text.data[at], &taken);
        if (taken) at++;
        if (result == JSON_SCAN_MORE && scanner->state == IN_STRING) at = skip_characters(text, at);
    }
    *used = at;
    return result;
}

enum json_scan json_scan_end(struct json_scanner *scanner)
{
    enum state state = (enum state)scanner->state;
    if (scanner->depth == 0 && state == BEGIN_VALUE) return JSON_SCAN_MORE;
    if (scanner->depth == 0 && state > IN_WORD && digit_wanted(state) == NULL) return value_over(scanner);
    snprintf(scanner->reason, sizeof(scanner->reason), "unexpected EOF");
    return JSON_SCAN_ERROR;
}

/* ---- tokens ---- */

/* The size of the string at the start, with its quotes; that of the text if the string does not end. */
static size_t string_size(struct bytes text)
{
    const uint8_t *quote = text.data, *end = text.data + text.size;
    while ((quote = memchr(quote + 1, '"', (size_t)(end - quote) - 1)) != NULL) {
        const uint8_t *backslashes = quote;
        while (backslashes[-1] == '\\') backslashes--; /* at most back to the opening quote */
        if ((quote - backslashes) % 2 == 0) return (size_t)(quote - text.data) + 1;
    }
    return text.size;
}

static bool ends_value(uint8_t byte)
{
    return byte == ',' || byte == '}' || byte == ']';
}

static size_t token_size(struct bytes text)
{
    uint8_t first = text.data[0];
    size_t size = 1;
    if (first == '"') return string_size(text);
    if (first == '{' || first == '[' || first == ':' || ends_value(first)) return size;
    while (size < text.size && !json_is_blank(text.data[size]) && !ends_value(text.data[size])) size++;
    return size;
}

struct bytes json_token(struct bytes *rest)
{
    struct bytes text = *rest = json_skip_blanks(*rest);
    if (text.size == 0) return text;
    size_t size = token_size(text);
    *rest = bytes_of(text.data + size, text.size - size);
    return bytes_of(text.data, size);
}

enum { UNIT_SIZE = 6, PAIR_SIZE = 12 }; /* of \uXXXX, and of two of them */

static uint32_t unit_at(const uint8_t *escape)
{
    uint32_t unit = 0;
    for (size_t i = 2; i < UNIT_SIZE; i++)
        unit = unit << 4 | (uint32_t)(is_digit(escape[i]) ? escape[i] - '0' : (escape[i] | 0x20) - 'a' + 10);
    return unit;
}

size_t json_unescape(struct bytes text, uint32_t *code_point)
{
    static const char letters[] = "bfnrt", meanings[] = "\b\f\n\r\t";
    assert(text.size >= 2 && text.data[0] == '\\');
    if (text.data[1] != 'u') {
        const char *letter = strchr(letters, text.data[1]);
        *code_point = letter == NULL ? text.data[1] : (uint8_t)meanings[letter - letters];
        return 2;
    }
    assert(text.size >= UNIT_SIZE);
    uint32_t high = *code_point = unit_at(text.data);
    if (high < 0xd800 || high > 0xdbff) return UNIT_SIZE;
    if (!bytes_starts_with(bytes_of(text.data + UNIT_SIZE, text.size - UNIT_SIZE), BYTES_LITERAL("\\u")))
        return UNIT_SIZE;
    uint32_t low = unit_at(text.data + UNIT_SIZE);
    if (low < 0xdc00 || low > 0xdfff) return UNIT_SIZE;
    *code_point = 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00);
    return PAIR_SIZE;
}
