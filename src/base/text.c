#include "base/text.h"

#include "base/digits.h"
#include "base/duration.h"
#include "base/iso_time.h"

#include <assert.h>
#include <inttypes.h>

enum { REPLACEMENT_CHARACTER = 0xfffd, LARGEST_CODE_POINT = 0x10ffff };

/* Characters that Go escapes as a backslash and a letter. */
static const struct {
    char letter;
    char value;
} letter_escapes[] = {
    {'a', '\a'}, {'b', '\b'}, {'f', '\f'},  {'n', '\n'}, {'r', '\r'},
    {'t', '\t'}, {'v', '\v'}, {'\\', '\\'}, {'"', '"'},
};

enum { LETTER_ESCAPES = sizeof(letter_escapes) / sizeof(letter_escapes[0]) };

/* --- UTF-8 --- */

static bool is_surrogate(uint32_t code_point)
{
    return code_point >= 0xd800 && code_point <= 0xdfff;
}

size_t text_utf8_decode(struct bytes text, uint32_t *code_point)
{
    static const uint32_t smallest[] = {0, 0, 0x80, 0x800,
                                        /* Indexed by length. Smaller code points are overlong. */
                                        0x10000};
    if (text.size == 0) return 0;
    uint8_t first = text.data[0];
    if (first < 0x80) {
        *code_point = first;
        return 1;
    }
    size_t length = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
    if (first < 0xc2 || first > 0xf4 || text.size < length) return 0;
    uint32_t value = first & (0x7fu >> length);
    for (size_t i = 1; i < length; i++) {
        if ((text.data[i] & 0xc0) != 0x80) return 0;
        value = value << 6 | (text.data[i] & 0x3fu);
    }
    if (value < smallest[length] || value > LARGEST_CODE_POINT || is_surrogate(value)) return 0;
    *code_point = value;
    return length;
}

void text_utf8_encode(struct buf *out, uint32_t code_point)
{
    static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    int more = (code_point >= 0x80) + (code_point >= 0x800) + (code_point >= 0x10000);
    buf_append_byte(out, (uint8_t)(leads[more] | code_point >> (6 * more)));
    while (more-- > 0) buf_append_byte(out, (uint8_t)(0x80 | ((code_point >> (6 * more)) & 0x3f)));
}

bool text_is_utf8(struct bytes text)
{
    uint32_t code_point;
    for (size_t at = 0, length; at < text.size; at += length) {
        length = text_utf8_decode(bytes_skip(text, at), &code_point);
        if (length == 0) return false;
    }
    return true;
}

/* --- Go's %q --- */

/* Go's strconv.IsPrint uses a table of all assigned letters, marks, numbers, punctuation marks and symbols.
 * This is a short form of its complement: control characters, spaces other than U+0020, soft hyphens, format
 * characters (zero width, bidi, tags), surrogates, private use, non-characters and unused planes. The only
 * difference: Go also escapes unassigned code points in the used planes. They do not occur in real text, and
 * every Go release changes which ones they are. */
static const struct {
    uint32_t first;
    uint32_t last;
} unprintable[] = {
    {0x0000, 0x001f},    {0x007f, 0x00a0},   {0x00ad, 0x00ad},   {0x0600, 0x0605},   {0x061c, 0x061c},
    {0x06dd, 0x06dd},    {0x070f, 0x070f},   {0x0890, 0x0891},   {0x08e2, 0x08e2},   {0x1680, 0x1680},
    {0x180e, 0x180e},    {0x2000, 0x200f},   {0x2028, 0x202f},   {0x205f, 0x206f},   {0x3000, 0x3000},
    {0xd800, 0xf8ff},    {0xfdd0, 0xfdef},   {0xfeff, 0xfeff},   {0xfff0, 0xfffb},   {0x110bd, 0x110bd},
    {0x110cd, 0x110cd},  {0x13430, 0x1343f}, {0x1bca0, 0x1bca3}, {0x1d173, 0x1d17a}, {0x40000, 0xe00ff},
    {0xe01f0, 0x10ffff},
};

static bool is_printable(uint32_t code_point)
{
    if (code_point < 0x7f) return code_point >= 0x20;
    /* The last two code points of every plane are non-characters. */
    if ((code_point & 0xfffe) == 0xfffe) return false;
    for (size_t i = 0; i < sizeof(unprintable) / sizeof(unprintable[0]); i++) {
        if (code_point <= unprintable[i].last) return code_point < unprintable[i].first;
    }
    return false;
}

/* Appends one character, whose UTF-8 form is `encoded`. */
static void append_go_character(struct buf *out, uint32_t code_point, struct bytes encoded)
{
    for (size_t i = 0; i < LETTER_ESCAPES; i++) {
        if (code_point == (uint8_t)letter_escapes[i].value) {
            buf_append_byte(out, '\\');
            buf_append_byte(out, (uint8_t)letter_escapes[i].letter);
            return;
        }
    }
    if (is_printable(code_point))
        buf_append_bytes(out, encoded);
    else if (code_point < 0x80)
        digits_hex_escapes(out, encoded);
    else
        buf_printf(out, code_point < 0x10000 ? "\\u%04" PRIx32 : "\\U%08" PRIx32, code_point);
}

/* The number of bytes at the start that are ASCII and need no escape. */
static size_t plain_size(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (byte < ' ' || byte > '~' || byte == '"' || byte == '\\') return i;
    }
    return text.size;
}

void text_go_quote(struct buf *out, struct bytes bytes)
{
    buf_append_byte(out, '"');
    for (size_t at = 0; at < bytes.size;) {
        size_t plain = plain_size(bytes_skip(bytes, at));
        if (plain > 0) {
            buf_append(out, bytes.data + at, plain);
            at += plain;
            continue;
        }

        uint32_t code_point;
        size_t length = text_utf8_decode(bytes_skip(bytes, at), &code_point);
        if (length == 0) {
            digits_hex_escapes(out, bytes_of(bytes.data + at++, 1));
            continue;
        }
        append_go_character(out, code_point, bytes_of(bytes.data + at, length));
        at += length;
    }
    buf_append_byte(out, '"');
}

/* --- JSON strings --- */

static bool json_needs_escape(uint32_t code_point, bool go_html)
{
    if (code_point < 0x20 || code_point == '"' || code_point == '\\') return true;
    if (!go_html) return false;
    return code_point == '<' || code_point == '>' || code_point == '&' || code_point == 0x2028 ||
           code_point == 0x2029;
}

/* encoding/json has short forms for backspace and form feed; zap does not. */
static void append_json_escape(struct buf *out, uint32_t code_point, bool go_html)
{
    char letter = 0;
    switch (code_point) {
    case '"':
    case '\\':
        letter = (char)code_point;
        break;
    case '\n':
        letter = 'n';
        break;
    case '\r':
        letter = 'r';
        break;
    case '\t':
        letter = 't';
        break;
    case '\b':
        letter = go_html ? 'b' : 0;
        break;
    case '\f':
        letter = go_html ? 'f' : 0;
        break;
    default:
        break;
    }
    if (letter == 0) {
        buf_printf(out, "\\u%04" PRIx32, code_point);
        return;
    }
    buf_append_byte(out, '\\');
    buf_append_byte(out, (uint8_t)letter);
}

void text_json_quote(struct buf *out, struct bytes bytes, bool go_html)
{
    size_t copied = 0; /* everything from here to `at` needs no escape and is appended at once */
    buf_append_byte(out, '"');
    for (size_t at = 0; at < bytes.size;) {
        uint32_t code_point = REPLACEMENT_CHARACTER;
        size_t length = text_utf8_decode(bytes_skip(bytes, at), &code_point);
        if (length > 0 && !json_needs_escape(code_point, go_html)) {
            at += length;
            continue;
        }
        if (at > copied) buf_append(out, bytes.data + copied, at - copied);
        append_json_escape(out, code_point, go_html);
        at += length > 0 ? length : 1;
        copied = at;
    }
    if (bytes.size > copied) buf_append(out, bytes.data + copied, bytes.size - copied);
    buf_append_byte(out, '"');
}

/* --- Go string literals --- */

/* The value of a digit in bases up to 36; 255 if it is none. */
static unsigned digit_value(uint8_t byte)
{
    if (byte >= '0' && byte <= '9') return byte - (unsigned)'0';
    uint8_t lower = byte | 0x20;
    if (lower >= 'a' && lower <= 'z') return lower - (unsigned)'a' + 10;
    return 255;
}

/* Reads exactly `count` digits at *at and moves past them. */
static bool read_digits(struct bytes text, size_t *at, size_t count, unsigned base, uint32_t *value)
{
    if (text.size - *at < count) return false;
    *value = 0;
    for (size_t end = *at + count; *at < end; ++*at) {
        unsigned digit = digit_value(text.data[*at]);
        if (digit >= base) return false;
        *value = *value * base + digit;
    }
    return true;
}

/* Handles the characters after a backslash in "...". \x and octal escapes are one byte, \u and \U
 * one character. */
static bool unescape(struct bytes text, size_t *at, struct buf *out)
{
    if (*at == text.size) return false;
    uint8_t letter = text.data[(*at)++];
    for (size_t i = 0; i < LETTER_ESCAPES; i++) {
        if (letter == (uint8_t)letter_escapes[i].letter) {
            buf_append_byte(out, (uint8_t)letter_escapes[i].value);
            return true;
        }
    }
    uint32_t value;
    if (letter == 'u' || letter == 'U') {
        if (!read_digits(text, at, letter == 'u' ? 4 : 8, 16, &value)) return false;
        if (value > LARGEST_CODE_POINT || is_surrogate(value)) return false;
        text_utf8_encode(out, value);
        return true;
    }
    if (letter == 'x') {
        if (!read_digits(text, at, 2, 16, &value)) return false;
    } else {
        --*at; /* octal: the letter is the first of three digits */
        if (!read_digits(text, at, 3, 8, &value) || value > UINT8_MAX) return false;
    }
    buf_append_byte(out, (uint8_t)value);
    return true;
}

static size_t unquote_interpreted(struct bytes text, struct buf *out)
{
    for (size_t at = 1; at < text.size;) {
        uint8_t byte = text.data[at];
        if (byte == '"') return at + 1;
        if (byte == '\n') return 0;
        if (byte == '\\') {
            at++;
            if (!unescape(text, &at, out)) return 0;
            continue;
        }
        uint32_t code_point = REPLACEMENT_CHARACTER; /* what Go uses for invalid UTF-8 */
        size_t length = text_utf8_decode(bytes_skip(text, at), &code_point);
        text_utf8_encode(out, code_point);
        at += length > 0 ? length : 1;
    }
    return 0;
}

static size_t unquote_raw(struct bytes text, struct buf *out)
{
    for (size_t at = 1; at < text.size; at++) {
        if (text.data[at] == '`') return at + 1;
        /* Go ignores carriage returns here. */
        if (text.data[at] != '\r') buf_append_byte(out, text.data[at]);
    }
    return 0;
}

size_t text_go_unquote(struct bytes text, struct buf *out)
{
    size_t before = out->size;
    size_t length = 0;
    if (text.size > 0 && text.data[0] == '"') length = unquote_interpreted(text, out);
    if (text.size > 0 && text.data[0] == '`') length = unquote_raw(text, out);
    if (length == 0) out->size = before;
    return length;
}

/* --- Go durations --- */

/* The magnitude of the smallest int64, which is one more than that of the largest. */
#define INT64_LIMIT (UINT64_C(1) << 63)

static const struct {
    const char *name;
    uint64_t nanoseconds;
} duration_units[] = {
    {"ns", NANOSECOND},
    {"us", MICROSECOND},
    {"\u00b5s", MICROSECOND}, /* micro sign */
    {"\u03bcs", MICROSECOND}, /* Greek letter mu */
    {"ms", MILLISECOND},
    {"s", SECOND},
    {"m", MINUTE},
    {"h", HOUR},
};

/* Appends value / unit as a decimal without trailing zeros. `unit` must be a power of ten. */
static void append_decimal(struct buf *out, uint64_t value, uint64_t unit)
{
    buf_printf(out, "%" PRIu64, value / unit);
    uint64_t rest = value % unit;
    if (rest > 0) buf_append_byte(out, '.');
    for (; rest > 0; rest %= unit) {
        unit /= 10;
        buf_append_byte(out, (uint8_t)('0' + rest / unit));
    }
}

void text_go_duration(struct buf *out, int64_t nanoseconds)
{
    uint64_t magnitude = nanoseconds < 0 ? -(uint64_t)nanoseconds : (uint64_t)nanoseconds;
    if (nanoseconds < 0) buf_append_byte(out, '-');
    if (magnitude == 0) {
        buf_append_string(out, "0s");
    } else if (magnitude < MICROSECOND) {
        append_decimal(out, magnitude, NANOSECOND);
        buf_append_string(out, "ns");
    } else if (magnitude < MILLISECOND) {
        append_decimal(out, magnitude, MICROSECOND);
        buf_append_string(out, "\u00b5s");
    } else if (magnitude < SECOND) {
        append_decimal(out, magnitude, MILLISECOND);
        buf_append_string(out, "ms");
    } else {
        if (magnitude >= HOUR) buf_printf(out, "%" PRIu64 "h", magnitude / HOUR);
        if (magnitude >= MINUTE) buf_printf(out, "%" PRIu64 "m", magnitude % HOUR / MINUTE);
        append_decimal(out, magnitude % MINUTE, SECOND);
        buf_append_byte(out, 's');
    }
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* Go's package time escapes every control byte and every byte outside of ASCII as \xNN, unlike strconv. */
static void append_time_quoted(struct buf *out, const char *text, size_t size)
{
    buf_append_byte(out, '"');
    for (size_t i = 0; i < size; i++) {
        uint8_t byte = (uint8_t)text[i];
        if (byte < 0x20 || byte >= 0x80) {
            digits_hex_escapes(out, bytes_of(&byte, 1));
            continue;
        }
        if (byte == '"' || byte == '\\') buf_append_byte(out, '\\');
        buf_append_byte(out, byte);
    }
    buf_append_byte(out, '"');
}

/* Sets the reason and returns false. `unit` is NULL if Go's message does not mention one. */
static bool duration_fails(struct buf *reason, const char *what, const char *unit, size_t unit_size,
                           const char *text)
{
    if (reason == NULL) return false;
    buf_printf(reason, "time: %s ", what);
    if (unit != NULL) {
        append_time_quoted(reason, unit, unit_size);
        buf_append_string(reason, " in duration ");
    }
    append_time_quoted(reason, text, strlen(text));
    return false;
}

/* Reads the digits before the decimal point. Returns false if the value exceeds INT64_LIMIT. */
static bool read_whole(const char **at, uint64_t *whole)
{
    *whole = 0;
    for (; is_digit(**at); ++*at) {
        if (*whole > INT64_LIMIT / 10) return false;
        *whole = *whole * 10 + (uint64_t)(**at - '0');
        if (*whole > INT64_LIMIT) return false;
    }
    return true;
}

/* Reads the digits after the decimal point as fraction / scale. Like Go, drops digits that do not fit
 * in an int64. */
static void read_fraction(const char **at, uint64_t *fraction, double *scale)
{
    bool full = false;
    *fraction = 0;
    *scale = 1;
    for (; is_digit(**at); ++*at) {
        uint64_t next = *fraction * 10 + (uint64_t)(**at - '0');
        full = full || *fraction > (INT64_LIMIT - 1) / 10 || next > INT64_LIMIT;
        if (full) continue;
        *fraction = next;
        *scale *= 10;
    }
}

/* The unit in nanoseconds; 0 if it does not exist. */
static uint64_t find_duration_unit(const char *name, size_t size)
{
    for (size_t i = 0; i < sizeof(duration_units) / sizeof(duration_units[0]); i++) {
        if (bytes_equal(bytes_from_string(duration_units[i].name), bytes_of(name, size)))
            return duration_units[i].nanoseconds;
    }
    return 0;
}

/* Reads a number with its unit, such as "1.5h". The result is at most INT64_LIMIT. */
static bool read_duration_term(const char **at, uint64_t *nanoseconds, const char *text, struct buf *reason)
{
    uint64_t whole, fraction = 0;
    double scale = 1;
    const char *start = *at;
    if (!read_whole(at, &whole)) return duration_fails(reason, "invalid duration", NULL, 0, text);
    bool digits = *at > start;
    if (**at == '.') {
        start = ++*at;
        read_fraction(at, &fraction, &scale);
        digits = digits || *at > start;
    }
    if (!digits) return duration_fails(reason, "invalid duration", NULL, 0, text);

    const char *name = *at;
    while (**at != 0 && **at != '.' && !is_digit(**at)) ++*at;
    size_t name_size = (size_t)(*at - name);
    if (name_size == 0) return duration_fails(reason, "missing unit in duration", NULL, 0, text);
    uint64_t unit = find_duration_unit(name, name_size);
    if (unit == 0) return duration_fails(reason, "unknown unit", name, name_size, text);

    if (whole > INT64_LIMIT / unit) return duration_fails(reason, "invalid duration", NULL, 0, text);
    /* Go computes this in floating point and in this order. The result must match to the nanosecond. */
    *nanoseconds = whole * unit + (uint64_t)((double)fraction * ((double)unit / scale));
    if (*nanoseconds > INT64_LIMIT) return duration_fails(reason, "invalid duration", NULL, 0, text);
    return true;
}

bool text_parse_go_duration(const char *text, int64_t *nanoseconds, struct buf *reason)
{
    const char *at = text;
    bool negative = *at == '-';
    if (*at == '-' || *at == '+') at++;
    if (strcmp(at, "0") == 0) { /* the only number without a unit */
        *nanoseconds = 0;
        return true;
    }
    if (*at == 0) return duration_fails(reason, "invalid duration", NULL, 0, text);

    uint64_t sum = 0;
    while (*at != 0) {
        uint64_t term = 0;
        if (!read_duration_term(&at, &term, text, reason)) return false;
        if (term > INT64_LIMIT - sum) return duration_fails(reason, "invalid duration", NULL, 0, text);
        sum += term;
    }
    if (sum == INT64_LIMIT && !negative) return duration_fails(reason, "invalid duration", NULL, 0, text);
    *nanoseconds = (int64_t)(negative ? -sum : sum);
    return true;
}

void text_local_time(struct buf *out, int64_t wall_nanoseconds)
{
    buf_append_string(out, iso_time(wall_nanoseconds, ISO_ETCD_LOG).text);
}

/* --- sizes --- */

/* Avoid %f, because its decimal point depends on the locale, which curses programs set. go-humanize
 * computes the exponent with logarithms, and rounding errors make it show 1.0 PB slightly too early. This
 * shows 1000 TB there. */
void text_humanize_bytes(struct buf *out, uint64_t size)
{
    static const char *const units[] = {"B", "kB", "MB", "GB", "TB", "PB", "EB"};
    if (size < 10) {
        buf_printf(out, "%" PRIu64 " B", size);
        return;
    }
    size_t exponent = 0;
    double scale = 1;
    for (; (double)size >= scale * 1000; scale *= 1000) exponent++;
    assert(exponent < sizeof(units) / sizeof(units[0])); /* 2^64 is 18 EB */
    uint64_t tenths = (uint64_t)((double)size / scale * 10 + 0.5);
    uint64_t whole = tenths / 10, rest = tenths % 10;
    if (tenths < 100) {
        buf_printf(out, "%" PRIu64 ".%" PRIu64 " %s", whole, rest, units[exponent]);
        return;
    }
    bool up = rest > 5 || (rest == 5 && whole % 2 == 1); /* round half to even, like %.0f */
    buf_printf(out, "%" PRIu64 " %s", whole + up, units[exponent]);
}

/* --- hexadecimal and base64 ---
 *
 * base64 is decoded here, because the node needs that in the browser, which has neither OpenSSL nor libsodium. Their
 * decoders also refuse forms that Go accepts: OpenSSL the URL alphabet and missing padding, libsodium stray bits. */

void text_hex(struct buf *out, struct bytes bytes)
{
    for (size_t i = 0; i < bytes.size; i++) buf_printf(out, "%02x", bytes.data[i]);
}

int text_hex_digit(uint8_t byte)
{
    unsigned value = digit_value(byte);
    return value < 16 ? (int)value : -1;
}

bool text_parse_hex(struct bytes text, uint64_t *value)
{
    *value = 0;
    if (text.size == 0 || text.size > 16) return false;
    for (size_t i = 0; i < text.size; i++) {
        int digit = text_hex_digit(text.data[i]);
        if (digit < 0) return false;
        *value = *value << 4 | (uint64_t)digit;
    }
    return true;
}

/* For each digit of either alphabet, its value plus one; 0 for other bytes. Comparisons would be mispredicted all the
 * time. */
static const uint8_t base64_ranks[256] = {
    ['A'] = 1,  ['B'] = 2,  ['C'] = 3,  ['D'] = 4,  ['E'] = 5,  ['F'] = 6,  ['G'] = 7,  ['H'] = 8,
    ['I'] = 9,  ['J'] = 10, ['K'] = 11, ['L'] = 12, ['M'] = 13, ['N'] = 14, ['O'] = 15, ['P'] = 16,
    ['Q'] = 17, ['R'] = 18, ['S'] = 19, ['T'] = 20, ['U'] = 21, ['V'] = 22, ['W'] = 23, ['X'] = 24,
    ['Y'] = 25, ['Z'] = 26, ['a'] = 27, ['b'] = 28, ['c'] = 29, ['d'] = 30, ['e'] = 31, ['f'] = 32,
    ['g'] = 33, ['h'] = 34, ['i'] = 35, ['j'] = 36, ['k'] = 37, ['l'] = 38, ['m'] = 39, ['n'] = 40,
    ['o'] = 41, ['p'] = 42, ['q'] = 43, ['r'] = 44, ['s'] = 45, ['t'] = 46, ['u'] = 47, ['v'] = 48,
    ['w'] = 49, ['x'] = 50, ['y'] = 51, ['z'] = 52, ['0'] = 53, ['1'] = 54, ['2'] = 55, ['3'] = 56,
    ['4'] = 57, ['5'] = 58, ['6'] = 59, ['7'] = 60, ['8'] = 61, ['9'] = 62, ['+'] = 63, ['/'] = 64,
    ['-'] = 63, ['_'] = 64,
};

bool text_parse_base64(struct bytes text, struct buf *out)
{
    size_t digits = text.size;
    while (digits > 0 && text.data[digits - 1] == '=') digits--;
    size_t padding = text.size - digits;
    if (digits % 4 == 1 || (padding > 0 && padding != (4 - digits % 4) % 4)) return false;

    uint8_t *decoded = buf_reserve(out, digits / 4 * 3 + 2);
    size_t size = 0;
    uint32_t pending = 0; /* its lowest `bits` bits are not written yet */
    unsigned bits = 0;
    for (size_t i = 0; i < digits; i++) {
        uint32_t rank = base64_ranks[text.data[i]];
        if (rank == 0) return false;
        pending = pending << 6 | (rank - 1);
        bits += 6;
        if (bits < 8) continue;
        bits -= 8;
        decoded[size++] = (uint8_t)(pending >> bits);
    }
    out->size += size;
    return true;
}

/* --- Go's strconv --- */

enum parse_result { PARSE_OK, PARSE_SYNTAX, PARSE_RANGE };

/* Returns whether `result` is a success. If not, sets the reason to the text of Go's NumError. */
static bool parse_ends(enum parse_result result, const char *function, const char *text, struct buf *reason)
{
    if (result == PARSE_OK) return true;
    if (reason == NULL) return false;
    buf_printf(reason, "strconv.%s: parsing ", function);
    text_go_quote(reason, bytes_from_string(text));
    buf_append_string(reason, result == PARSE_RANGE ? ": value out of range" : ": invalid syntax");
    return false;
}

/* Finds the base from the prefix of a number and moves *digits past it. As in Go, "0x" alone is not a
 * prefix. */
static unsigned prefix_base(const char **digits)
{
    const char *text = *digits;
    if (text[0] != '0') return 10;
    unsigned base = 8;
    size_t prefix = 1;
    if (text[1] != 0 && text[2] != 0) {
        char letter = (char)(text[1] | 0x20);
        base = letter == 'b' ? 2 : letter == 'x' ? 16 : 8;
        prefix = letter == 'b' || letter == 'o' || letter == 'x' ? 2 : 1;
    }
    *digits += prefix;
    return base;
}

/* Parses a number without a sign. Underscores are allowed only in base 0, between digits or after the
 * prefix. */
static enum parse_result parse_magnitude(const char *text, int base, uint64_t *value)
{
    assert(base == 0 || (base >= 2 && base <= 36));
    if (*text == 0) return PARSE_SYNTAX;
    const char *at = text;
    unsigned radix = base == 0 ? prefix_base(&at) : (unsigned)base;
    char before = at > text ? '0' : 0; /* a prefix counts as a digit */
    bool underscores_fit = true;
    uint64_t sum = 0;
    for (; *at != 0; before = *at++) {
        if (*at == '_' && base == 0) {
            underscores_fit = underscores_fit && before != 0 && before != '_';
            continue;
        }
        unsigned digit = digit_value((uint8_t)*at);
        if (digit >= radix) return PARSE_SYNTAX;
        /* Go stops here, so a range error takes precedence over a later syntax error. */
        if (__builtin_mul_overflow(sum, radix, &sum) || __builtin_add_overflow(sum, digit, &sum))
            return PARSE_RANGE;
    }
    if (!underscores_fit || before == '_') return PARSE_SYNTAX;
    *value = sum;
    return PARSE_OK;
}

bool text_parse_int64(const char *text, int base, int64_t *value, struct buf *reason)
{
    bool negative = *text == '-';
    uint64_t magnitude = 0;
    enum parse_result result =
        parse_magnitude(*text == '-' || *text == '+' ? text + 1 : text, base, &magnitude);
    uint64_t limit = negative ? INT64_LIMIT : INT64_LIMIT - 1;
    if (result == PARSE_OK && magnitude > limit) result = PARSE_RANGE;
    if (result == PARSE_OK) *value = (int64_t)(negative ? -magnitude : magnitude);
    return parse_ends(result, "ParseInt", text, reason);
}

bool text_parse_uint64(const char *text, int base, uint64_t *value, struct buf *reason)
{
    return parse_ends(parse_magnitude(text, base, value), "ParseUint", text, reason);
}

bool text_is_integer(const char *text, bool is_signed)
{
    uint64_t ignored;
    if (is_signed && (*text == '-' || *text == '+')) text++;
    return parse_magnitude(text, 0, &ignored) != PARSE_SYNTAX;
}

bool text_parse_bool(const char *text, bool *value, struct buf *reason)
{
    static const char *const words[][2] = {
        {"0", "1"}, {"f", "t"}, {"F", "T"}, {"false", "true"}, {"FALSE", "TRUE"}, {"False", "True"},
    };
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        for (size_t truth = 0; truth < 2; truth++) {
            if (strcmp(text, words[i][truth]) != 0) continue;
            *value = truth == 1;
            return true;
        }
    }
    return parse_ends(PARSE_SYNTAX, "ParseBool", text, reason);
}
