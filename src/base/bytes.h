/* bytes: a reference to bytes owned by somebody else.
 *
 * A `struct bytes` never owns its data; the function that returns one says how long it is valid. Keys, values
 * and messages are always bytes and not C strings, because they may contain zero bytes.
 */
#ifndef BASE_BYTES_H
#define BASE_BYTES_H

#include <endian.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct bytes {
    const uint8_t *data; /* may be NULL if size is 0 */
    size_t size;
};

#define BYTES_EMPTY ((struct bytes){NULL, 0})

/* The bytes of a string literal, without the terminating zero. */
#define BYTES_LITERAL(literal) ((struct bytes){(const uint8_t *)("" literal), sizeof(literal) - 1})

static inline struct bytes bytes_of(const void *data, size_t size)
{
    return (struct bytes){(const uint8_t *)data, size};
}

/* The bytes of a C string, without the terminating zero. */
static inline struct bytes bytes_from_string(const char *string)
{
    return bytes_of(string, strlen(string));
}

static inline struct bytes bytes_between(const void *start, const void *end)
{
    return bytes_of(start, (size_t)((const char *)end - (const char *)start));
}

/* Returns all but the first `size` bytes, which must exist. */
static inline struct bytes bytes_skip(struct bytes whole, size_t size)
{
    return size == 0 ? whole : bytes_of(whole.data + size, whole.size - size);
}

/* Returns the first `size` bytes, which must exist, and moves *rest past them. */
static inline struct bytes bytes_take(struct bytes *rest, size_t size)
{
    struct bytes taken = bytes_of(rest->data, size);
    *rest = bytes_skip(*rest, size);
    return taken;
}

/* Compares bytewise; a prefix sorts first. Returns <0, 0 or >0. All keys are sorted in this order. */
static inline int bytes_compare(struct bytes a, struct bytes b)
{
    size_t shared = a.size < b.size ? a.size : b.size;
    int order = shared == 0 ? 0 : memcmp(a.data, b.data, shared);
    if (order != 0) return order;
    return (a.size > b.size) - (a.size < b.size);
}

static inline bool bytes_equal(struct bytes a, struct bytes b)
{
    return a.size == b.size && (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

static inline bool bytes_starts_with(struct bytes whole, struct bytes prefix)
{
    return whole.size >= prefix.size &&
           (prefix.size == 0 || memcmp(whole.data, prefix.data, prefix.size) == 0);
}

static inline bool bytes_ends_with(struct bytes whole, struct bytes suffix)
{
    return whole.size >= suffix.size && bytes_equal(bytes_skip(whole, whole.size - suffix.size), suffix);
}

/* The number of leading bytes in which `a` and `b` agree. */
static inline size_t bytes_common_prefix(struct bytes a, struct bytes b)
{
    size_t shorter = a.size < b.size ? a.size : b.size, size = 0;
    while (size < shorter && a.data[size] == b.data[size]) size++;
    return size;
}

/* memcpy, memchr and memmem must not get NULL, even with a size of 0. Use these three for bytes. */

static inline void bytes_copy(void *to, struct bytes from)
{
    if (from.size > 0) memcpy(to, from.data, from.size);
}

/* The first place of `byte`, or NULL. */
static inline const uint8_t *bytes_find_byte(struct bytes whole, int byte)
{
    return whole.size == 0 ? NULL : memchr(whole.data, byte, whole.size);
}

/* The first place of `part`, or NULL. An empty part is at the beginning of all but empty bytes. */
static inline const uint8_t *bytes_find(struct bytes whole, struct bytes part)
{
    if (whole.size == 0) return NULL;
    return part.size == 0 ? whole.data : memmem(whole.data, whole.size, part.data, part.size);
}

static inline bool bytes_contains(struct bytes whole, const char *part)
{
    return bytes_find(whole, bytes_from_string(part)) != NULL;
}

static inline bool bytes_contains_byte(struct bytes whole, int byte)
{
    return bytes_find_byte(whole, byte) != NULL;
}

static inline size_t bytes_count(struct bytes whole, uint8_t byte)
{
    size_t count = 0;
    for (const uint8_t *at; (at = bytes_find_byte(whole, byte)) != NULL; count++)
        whole = bytes_between(at + 1, whole.data + whole.size);
    return count;
}

/* Returns the part before the first `separator`, or the whole if it has no separator. */
static inline struct bytes bytes_before(struct bytes whole, int separator)
{
    const uint8_t *end = bytes_find_byte(whole, separator);
    return end == NULL ? whole : bytes_between(whole.data, end);
}

/* Returns the next line or list item, and moves *rest past it and its separator. */
static inline struct bytes bytes_split(struct bytes *rest, int separator)
{
    struct bytes part = bytes_before(*rest, separator);
    *rest = bytes_skip(*rest, part.size + (part.size < rest->size));
    return part;
}

/* The trim functions drop the characters of `set`, such as WHITE_SPACE, from one or both ends of a text. */
#define WHITE_SPACE " \t\n\v\f\r"

static inline struct bytes bytes_trim_start(struct bytes text, const char *set)
{
    while (text.size > 0 && memchr(set, text.data[0], strlen(set)) != NULL) text = bytes_skip(text, 1);
    return text;
}

static inline struct bytes bytes_trim_end(struct bytes text, const char *set)
{
    while (text.size > 0 && memchr(set, text.data[text.size - 1], strlen(set)) != NULL) text.size--;
    return text;
}

static inline struct bytes bytes_trim(struct bytes text, const char *set)
{
    return bytes_trim_end(bytes_trim_start(text, set), set);
}

/* Big-endian and little-endian integers. They need not be aligned. */
static inline void be64_put(uint8_t *at, uint64_t value)
{
    value = htobe64(value);
    memcpy(at, &value, sizeof(value));
}

static inline uint64_t be64_get(const uint8_t *at)
{
    uint64_t value;
    memcpy(&value, at, sizeof(value));
    return be64toh(value);
}

static inline void le64_put(uint8_t *at, uint64_t value)
{
    value = htole64(value);
    memcpy(at, &value, sizeof(value));
}

static inline uint64_t le64_get(const uint8_t *at)
{
    uint64_t value;
    memcpy(&value, at, sizeof(value));
    return le64toh(value);
}

#endif
