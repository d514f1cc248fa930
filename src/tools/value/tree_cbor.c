/* Decodes CBOR into a tree. Kubernetes writes its strings as byte strings, and tags those that JSON has in base64. */
#include "tools/value/tree.h"

#include "base/text.h"

#include <math.h>

enum major { UNSIGNED, NEGATIVE, BYTE_STRING, TEXT_STRING, ARRAY, MAP, TAG, SIMPLE };
enum { ONE_BYTE = 24, HALF = 25, SINGLE = 26, DOUBLE = 27, INDEFINITE = 31, BREAK = 0xff };
enum { SIMPLE_FALSE = 20, SIMPLE_TRUE = 21, TAG_BASE64 = 22 };

struct reader {
    struct bytes rest;
    struct tree_budget *budget;
};

/* The first byte of an item and the number that follows it. */
struct head {
    enum major major;
    uint8_t additional;
    uint64_t argument;
};

static bool read_bytes(struct reader *reader, uint64_t size, struct bytes *taken)
{
    if (size > reader->rest.size) return false;
    *taken = bytes_take(&reader->rest, size);
    return true;
}

static bool read_head(struct reader *reader, struct head *head)
{
    struct bytes bytes;
    if (!read_bytes(reader, 1, &bytes)) return false;
    *head = (struct head){(enum major)(bytes.data[0] >> 5), bytes.data[0] & 0x1f, 0};
    if (head->additional < ONE_BYTE) head->argument = head->additional;
    if (head->additional < ONE_BYTE) return true;
    if (head->additional == INDEFINITE) return head->major >= BYTE_STRING && head->major <= MAP;
    if (head->additional > DOUBLE || !read_bytes(reader, 1U << (head->additional - ONE_BYTE), &bytes))
        return false;
    for (size_t i = 0; i < bytes.size; i++) head->argument = head->argument << 8 | bytes.data[i];
    return true;
}

/* Whether an array, map or chunked string goes on after `count` elements. Consumes the closing BREAK byte. */
static bool has_more(struct reader *reader, const struct head *head, uint64_t count)
{
    struct bytes stop;
    if (head->additional != INDEFINITE) return count < head->argument;
    return reader->rest.size == 0 || reader->rest.data[0] != BREAK || !read_bytes(reader, 1, &stop);
}

static json_t *read_string(struct reader *reader, const struct head *head, bool in_base64)
{
    struct buf joined = {0};
    struct bytes text = BYTES_EMPTY;
    bool is_valid = head->additional == INDEFINITE || read_bytes(reader, head->argument, &text);
    while (is_valid && head->additional == INDEFINITE && has_more(reader, head, 0)) {
        struct head chunk;
        is_valid = read_head(reader, &chunk) && chunk.major == head->major &&
                   chunk.additional != INDEFINITE && read_bytes(reader, chunk.argument, &text);
        if (is_valid) buf_append_bytes(&joined, text);
        text = buf_bytes(&joined);
    }

    json_t *string = !is_valid                          ? NULL
                     : in_base64 || !text_is_utf8(text) ? tree_base64(text)
                                                        : tree_string(text);
    buf_deinit(&joined);
    return string;
}

static double decode_half_float(uint64_t bits)
{
    int exponent = (int)(bits >> 10 & 0x1f);
    double fraction = (double)(bits & 0x3ff);
    double size = exponent == 0    ? ldexp(fraction, -24)
                  : exponent != 31 ? ldexp(fraction + 1024, exponent - 25)
                  : fraction == 0  ? INFINITY
                                   : NAN;
    return (bits & 0x8000) != 0 ? -size : size;
}

static json_t *decode_simple_value(const struct head *head)
{
    uint32_t bits = (uint32_t)head->argument;
    float single;
    double number;
    memcpy(&single, &bits, sizeof(single));
    memcpy(&number, &head->argument, sizeof(number));
    if (head->additional == HALF) return tree_real(decode_half_float(head->argument));
    if (head->additional == SINGLE) return tree_real(single);
    if (head->additional == DOUBLE) return tree_real(number);
    return head->argument == SIMPLE_TRUE    ? json_true()
           : head->argument == SIMPLE_FALSE ? json_false()
                                            : json_null();
}

static json_t *read_item(struct reader *reader, bool in_base64);

static bool read_member(struct reader *reader, json_t *object)
{
    json_t *name = read_item(reader, false);
    bool is_scalar = name != NULL && !json_is_object(name) && !json_is_array(name);
    json_t *member = is_scalar ? read_item(reader, false) : NULL;
    struct buf literal = {0};
    if (member != NULL && !json_is_string(name)) tree_write_literal(&literal, name);
    if (member != NULL)
        tree_set(object, json_is_string(name) ? tree_text(name) : buf_bytes(&literal), member);
    buf_deinit(&literal);
    json_decref(name);
    return member != NULL;
}

static json_t *read_container(struct reader *reader, const struct head *head)
{
    json_t *container = head->major == MAP ? json_object() : json_array();
    for (uint64_t count = 0; has_more(reader, head, count); count++) {
        if (head->major == MAP ? read_member(reader, container)
                               : json_array_append_new(container, read_item(reader, false)) == 0)
            continue;
        json_decref(container);
        return NULL;
    }
    return container;
}

static json_t *read_content(struct reader *reader, const struct head *head, bool in_base64)
{
    switch (head->major) {
    case UNSIGNED:
        return tree_unsigned(head->argument);
    case NEGATIVE:
        return head->argument <= INT64_MAX ? json_integer(-1 - (json_int_t)head->argument)
                                           : tree_real(-1 - (double)head->argument);
    case BYTE_STRING:
    case TEXT_STRING:
        return read_string(reader, head, in_base64 && head->major == BYTE_STRING);
    case ARRAY:
    case MAP:
        return read_container(reader, head);
    case TAG:
        return read_item(reader, head->argument == TAG_BASE64);
    default:
        return decode_simple_value(head);
    }
}

static json_t *read_item(struct reader *reader, bool in_base64)
{
    struct head head;
    if (!read_head(reader, &head) || !tree_enter(reader->budget)) return NULL;
    json_t *item = read_content(reader, &head, in_base64);
    tree_leave(reader->budget);
    return item;
}

json_t *tree_from_cbor(struct bytes bytes, struct tree_budget *budget)
{
    struct reader reader = {bytes, budget};
    json_t *tree = bytes_starts_with(bytes, TREE_CBOR_MAGIC) ? read_item(&reader, false) : NULL;
    if (reader.rest.size == 0) return tree;
    json_decref(tree);
    return NULL;
}
