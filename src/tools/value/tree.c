#include "tools/value/tree.h"

#include "api/json_scan.h"
#include "base/memory.h"
#include "base/text.h"

#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

bool tree_enter(struct tree_budget *budget)
{
    if (budget->nodes++ >= TREE_NODES_MAX || budget->depth >= TREE_DEPTH_MAX) budget->is_exceeded = true;
    if (!budget->is_exceeded) budget->depth++;
    return !budget->is_exceeded;
}

static const char *chars_of(struct bytes text)
{
    return text.size == 0 ? "" : (const char *)text.data;
}

json_t *tree_string(struct bytes text)
{
    return json_stringn_nocheck(chars_of(text), text.size);
}

json_t *tree_base64(struct bytes bytes)
{
    struct buf text = {0};
    text_base64(&text, bytes);
    json_t *string = tree_string(buf_bytes(&text));
    buf_deinit(&text);
    return string;
}

json_t *tree_real(double number)
{
    if (isfinite(number)) return json_real(number);
    return json_string(isnan(number) ? "NaN" : number < 0 ? "-Infinity" : "Infinity");
}

json_t *tree_unsigned(uint64_t number)
{
    return number <= INT64_MAX ? json_integer((json_int_t)number) : json_sprintf("%" PRIu64, number);
}

struct bytes tree_text(const json_t *tree)
{
    return bytes_of(json_string_value(tree), json_string_length(tree));
}

bool tree_is(const json_t *tree, const char *text)
{
    return bytes_equal(tree_text(tree), bytes_from_string(text));
}

#ifdef TREE_NAMES_ARE_STRINGS
static const char *name_as_string(struct buf *out, struct bytes name)
{
    for (size_t i = 0; i < name.size; i++)
        buf_append_bytes(out, name.data[i] == 0 ? BYTES_LITERAL("\u2400") : bytes_of(name.data + i, 1));
    return buf_string(out);
}

void tree_set(json_t *object, struct bytes name, json_t *member)
{
    struct buf text = {0};
    json_object_set_new_nocheck(object, name_as_string(&text, name), member);
    buf_deinit(&text);
}

json_t *tree_get(const json_t *object, struct bytes name)
{
    struct buf text = {0};
    json_t *member = json_object_get(object, name_as_string(&text, name));
    buf_deinit(&text);
    return member;
}
#else
void tree_set(json_t *object, struct bytes name, json_t *member)
{
    json_object_setn_new_nocheck(object, chars_of(name), name.size, member);
}

json_t *tree_get(const json_t *object, struct bytes name)
{
    return json_object_getn(object, chars_of(name), name.size);
}
#endif

bool tree_is_printable(struct bytes bytes)
{
    for (size_t i = 0; i < bytes.size; i++) {
        uint8_t byte = bytes.data[i];
        if (byte == 0x7f || (byte < ' ' && byte != '\t' && byte != '\n' && byte != '\r')) return false;
    }
    return text_is_utf8(bytes);
}

/* ---- the order of names ---- */

static bool is_letter(uint8_t byte)
{
    return isalpha(byte) || byte >= 0x80;
}

/* Accumulates the decimal digits at offset `at` into *number. Returns the offset after them. */
static size_t read_digits(struct bytes name, size_t at, double *number)
{
    for (; at < name.size && isdigit(name.data[at]); at++) *number = *number * 10 + (name.data[at] - '0');
    return at;
}

/* Orders names as kubectl's YAML does: at the first difference, letters come last, and digits compare as numbers. */
static int compare_names(const void *first, const void *second)
{
    struct bytes a = ((const struct tree_member *)first)->name,
                 b = ((const struct tree_member *)second)->name;
    size_t at = bytes_common_prefix(a, b);
    if (at == a.size || at == b.size) return bytes_compare(a, b);
    if (is_letter(a.data[at]) != is_letter(b.data[at])) return is_letter(a.data[at]) ? 1 : -1;
    if (is_letter(a.data[at])) return bytes_compare(a, b);

    double a_number = 0;
    for (size_t i = at; (a.data[at] == '0' || b.data[at] == '0') && i > 0 && isdigit(a.data[i - 1]); i--)
        /* the differing zero follows a nonzero digit, so it is not a leading zero */
        if (a.data[i - 1] != '0') a_number = 1;
    double b_number = a_number;
    size_t a_end = read_digits(a, at, &a_number), b_end = read_digits(b, at, &b_number);
    if (a_number != b_number) return a_number < b_number ? -1 : 1;
    return a_end != b_end ? (a_end < b_end ? -1 : 1) : bytes_compare(a, b);
}

struct tree_member *tree_sorted_members(json_t *object)
{
    struct tree_member *members = mem_zalloc(json_object_size(object) + 1, sizeof(*members));
    size_t count = 0, size;
    const char *name;
    json_t *value;
    json_object_keylen_foreach(object, name, size, value)
    {
        members[count++] = (struct tree_member){bytes_of(name, size), value};
    }
    qsort(members, count, sizeof(*members), compare_names);
    return members;
}

/* ---- JSON ---- */

/* Writes the fewest digits that parse back to the same number, with an exponent where Go writes one. */
static void write_real(struct buf *out, double number)
{
    enum { DIGITS_MAX = 17, EXPONENT_MIN = -4, EXPONENT_MAX = 5 };
    char text[40];
    int digits = 0;
    do snprintf(text, sizeof(text), "%.*e", digits++, number);
    while (digits < DIGITS_MAX && strtod(text, NULL) != number);

    int exponent = (int)strtol(strchr(text, 'e') + 1, NULL, 10);
    if (number == floor(number) && fabs(number) < 0x1p63)
        buf_printf(out, "%.0f", number);
    else if (exponent < EXPONENT_MIN || exponent > EXPONENT_MAX)
        buf_append_string(out, text);
    else
        buf_printf(out, "%.*f", digits - 1 - exponent, number);
}

void tree_write_literal(struct buf *out, const json_t *tree)
{
    if (json_is_integer(tree))
        buf_printf(out, "%" JSON_INTEGER_FORMAT, json_integer_value(tree));
    else if (json_is_real(tree))
        write_real(out, json_real_value(tree));
    else
        buf_append_string(out, json_is_true(tree) ? "true" : json_is_false(tree) ? "false" : "null");
}

void tree_write_json(struct buf *out, json_t *tree)
{
    if (json_is_object(tree)) {
        struct tree_member *members = tree_sorted_members(tree);
        buf_append_byte(out, '{');
        for (size_t i = 0; i < json_object_size(tree); i++) {
            if (i > 0) buf_append_byte(out, ',');
            text_json_quote(out, members[i].name, false);
            buf_append_byte(out, ':');
            tree_write_json(out, members[i].value);
        }
        buf_append_byte(out, '}');
        free(members);
    } else if (json_is_array(tree)) {
        buf_append_byte(out, '[');
        for (size_t i = 0; i < json_array_size(tree); i++) {
            if (i > 0) buf_append_byte(out, ',');
            tree_write_json(out, json_array_get(tree, i));
        }
        buf_append_byte(out, ']');
    } else if (json_is_string(tree)) {
        text_json_quote(out, tree_text(tree), false);
    } else {
        tree_write_literal(out, tree);
    }
}

/* Whether JSON text stays within the budget. jansson has no size limit, so the tokens are counted before parsing. */
static bool fits_budget(struct bytes text, struct tree_budget *budget)
{
    size_t outside = budget->depth;
    for (struct bytes token; (token = json_token(&text)).size > 0;) {
        uint8_t first = token.data[0];
        if (first == ',' || first == ':') continue;
        bool closes = first == '}' || first == ']';
        if (!closes && !tree_enter(budget)) break;
        if (first != '{' && first != '[' && budget->depth > outside) tree_leave(budget);
    }
    budget->depth = outside;
    return !budget->is_exceeded;
}

/* Copies JSON text, adding ".0" to integers beyond 64 bits. jansson refuses them; Kubernetes reads them as reals. */
static void widen_integers(struct bytes text, struct buf *out)
{
    for (struct bytes token; (token = json_token(&text)).size > 0; buf_append_byte(out, ' ')) {
        size_t start = out->size;
        int64_t number;
        buf_append_bytes(out, token);
        const char *written = buf_string(out) + start;
        bool is_integer = strspn(written, "-0123456789") == token.size;
        if (is_integer && !text_parse_int64(written, 10, &number, NULL)) buf_append_string(out, ".0");
    }
}

json_t *tree_from_json(struct bytes text, struct tree_budget *budget)
{
    enum { FLAGS = JSON_DECODE_ANY | JSON_ALLOW_NUL };
    if (!fits_budget(text, budget)) return NULL;
    json_error_t error;
    json_t *tree = json_loadb(chars_of(text), text.size, FLAGS, &error);
    if (tree != NULL || json_error_code(&error) != json_error_numeric_overflow) return tree;

    struct buf widened = {0};
    widen_integers(text, &widened);
    tree = json_loadb(buf_string(&widened), widened.size, FLAGS, NULL);
    buf_deinit(&widened);
    return tree;
}
