#include "accounting/request_kinds.h"

#include "accounting/caller.h"
#include "api/keys.h"
#include "api/message.h"
#include "base/crc32c.h"
#include "base/duration.h"

#include <endian.h>
#include <stdlib.h>

enum { LEVELS_MAX = 3, NAME_HEADER_SIZE = 2 };
_Static_assert(API_METHOD_COUNT <= UINT8_MAX, "a row's name has one byte for the method");

/* ---- prefixes ---- */

/* Returns the size of the prefix that all keys of a range share. */
static size_t shared_size(struct bytes key, struct bytes end)
{
    if (end.size == 0) return key.size;
    if (key_is_open_end(end)) return 0;
    size_t size = bytes_common_prefix(key, end);
    bool ends_prefix = size < key.size && end.size == size + 1 && key.data[size] + 1 == end.data[size];
    return size + ends_prefix;
}

/* Returns the size of the key's first slash-terminated levels, up to `most` of them, and sets *levels to
 * their number. Returns 0 if there are none. A leading slash does not end a level. */
static size_t size_of_levels(struct bytes key, size_t most, size_t *levels)
{
    size_t size = 0;
    for (*levels = 0; *levels < most && size + 1 < key.size; ++*levels) {
        const uint8_t *slash = memchr(key.data + size + 1, '/', key.size - size - 1);
        if (slash == NULL) break;
        size = (size_t)(slash - key.data) + 1;
    }
    return size;
}

/* Returns the number of bytes before the key's first digit. Scans eight bytes at a time, because it runs for
 * every request. */
static size_t size_before_digit(struct bytes key)
{
    const uint64_t ones = UINT64_C(0x0101010101010101), high = ones * 0x80;
    size_t size = 0;
    for (uint64_t word; size + sizeof(word) <= key.size; size += sizeof(word)) {
        memcpy(&word, key.data + size, sizeof(word));
        word = le64toh(word) ^ ones * '0'; /* the XOR turns the digits, and only those, into bytes below 10 */
        uint64_t digits = ~(((word & ~high) + ones * (0x80 - 10)) | word) & high;
        if (digits != 0) return size + (size_t)__builtin_ctzll(digits) / 8;
    }
    while (size < key.size && (key.data[size] < '0' || key.data[size] > '9')) size++;
    return size;
}

struct kind kind_of_keys(enum api_method_id method, struct bytes key, struct bytes range_end)
{
    size_t levels, shared = shared_size(key, range_end);
    struct bytes start = bytes_of(key.data, shared < KIND_PREFIX_MAX ? shared : KIND_PREFIX_MAX);
    size_t size = size_of_levels(start, LEVELS_MAX, &levels);
    if (levels == 0) size = size_before_digit(start);
    return (struct kind){.method = method,
                         .has_keys = true,
                         .prefix = bytes_of(key.data, size),
                         .has_single_keys = range_end.size == 0,
                         .has_exact_key = range_end.size == 0 && size == key.size};
}

struct kind kind_covering_both(const struct kind *first, const struct kind *second)
{
    struct bytes a = first->prefix, b = second->prefix;
    size_t shared = bytes_common_prefix(a, b);
    struct kind both = kind_of_keys(first->method, bytes_of(a.data, shared), BYTES_EMPTY);
    both.has_single_keys = first->has_single_keys && second->has_single_keys;
    both.has_exact_key = first->has_exact_key && second->has_exact_key && bytes_equal(a, b);
    return both;
}

static size_t levels_of(struct bytes prefix)
{
    size_t levels;
    size_of_levels(prefix, LEVELS_MAX, &levels);
    return levels == 0 && prefix.size > 0 ? 1 : levels;
}

struct kind kind_parent(struct kind kind)
{
    size_t levels;
    kind.prefix.size = size_of_levels(kind.prefix, levels_of(kind.prefix) - 1, &levels);
    kind.has_exact_key = false;
    return kind;
}

/* ---- rows ---- */

struct name {
    uint8_t bytes[NAME_HEADER_SIZE + KIND_PREFIX_MAX];
    unsigned size, hash;
};

static void name_of(const struct kind *kind, struct name *name)
{
    name->bytes[0] = (uint8_t)kind->method;
    name->bytes[1] = kind->has_keys;
    bytes_copy(name->bytes + NAME_HEADER_SIZE, kind->prefix);
    name->size = (unsigned)(NAME_HEADER_SIZE + kind->prefix.size);
    name->hash = crc32c(0, name->bytes, name->size);
}

bool kind_has_room(const struct kind *kind, size_t count, size_t limit)
{
    size_t levels = levels_of(kind->prefix);
    return levels == 0 || count < limit - limit * (levels - 1) / 4;
}

static struct kind_row *add_row(struct kinds *kinds, const struct kind *kind, const struct name *name)
{
    struct kind_row *row = mem_zalloc(1, sizeof(*row) + name->size);
    memcpy(row->name, name->bytes, name->size);
    row->kind = *kind;
    row->kind.prefix.data = row->name + NAME_HEADER_SIZE;
    HASH_ADD_KEYPTR_BYHASHVALUE(hh, kinds->rows, row->name, name->size, name->hash, row);
    return row;
}

static struct kind_row *nearest_row(struct kinds *kinds, struct kind kind, size_t limit)
{
    for (;; kind = kind_parent(kind)) {
        struct kind_row *row = NULL;
        struct name name;
        name_of(&kind, &name);
        HASH_FIND_BYHASHVALUE(hh, kinds->rows, name.bytes, name.size, name.hash, row);
        if (row != NULL) {
            row->kind.has_single_keys &= kind.has_single_keys;
            row->kind.has_exact_key &= kind.has_exact_key;
            return row;
        }
        if (kind_has_room(&kind, kinds_count(kinds), limit)) return add_row(kinds, &kind, &name);
        kinds->has_refused = kinds->is_approximate = true;
    }
}

double kind_weight(const struct load *part, const struct load *all)
{
    struct load done = *part;
    done.now.of[LOAD_LEASES] = 0;
    return load_weight(&done, all);
}

/* Returns all rows, the heaviest first. The caller frees the array. */
static struct weighed *rank(const struct kinds *kinds, int64_t now)
{
    struct weighed *ranked = mem_alloc(kinds_count(kinds) * sizeof(*ranked));
    struct meter sum = {0};
    size_t count = 0;
    for (struct kind_row *row = kinds->rows; row != NULL; row = row->hh.next) meter_merge(&sum, &row->meter);
    struct load all = meter_load(&sum, now);
    for (struct kind_row *row = kinds->rows; row != NULL; row = row->hh.next) {
        struct load load = meter_load(&row->meter, now);
        ranked[count++] = (struct weighed){.weight = kind_weight(&load, &all), .item = row};
    }
    weighed_sort(ranked, count);
    return ranked;
}

static void merge_light_rows(struct kinds *kinds, size_t limit, int64_t now)
{
    size_t count = kinds_count(kinds);
    struct weighed *ranked = rank(kinds, now);
    for (size_t i = limit / 4; i < count; i++) {
        struct kind_row *row = ranked[i].item;
        if (row->kind.prefix.size == 0) continue;
        meter_merge(&nearest_row(kinds, kind_parent(row->kind), 0)->meter, &row->meter);
        HASH_DEL(kinds->rows, row); /* NOLINT(clang-analyzer-core.NullDereference): the row is in the table */
        free(row);
    }
    free(ranked);
    kinds->generation++;
    kinds->has_refused = false;
    kinds->merged_at = now / SECOND;
}

struct kind_row *kinds_row(struct kinds *kinds, const struct kind *kind, size_t limit, int64_t now)
{
    if (kinds->has_refused && kinds->merged_at != now / SECOND) merge_light_rows(kinds, limit, now);
    return nearest_row(kinds, *kind, limit);
}

void kinds_merge(struct kinds *sum, const struct kinds *kinds, size_t limit, int64_t now)
{
    for (const struct kind_row *row = kinds->rows; row != NULL; row = row->hh.next)
        meter_merge(&kinds_row(sum, &row->kind, limit, now)->meter, &row->meter);
    sum->is_approximate = sum->is_approximate || kinds->is_approximate;
}

void kinds_deinit(struct kinds *kinds)
{
    struct kind_row *row = kinds->rows, *next;
    HASH_CLEAR(hh, kinds->rows);
    for (; row != NULL; row = next) {
        next = row->hh.next;
        free(row);
    }
}

Cetcdpb__RequestKind **kinds_to_messages(const struct kinds *kinds, size_t limit, int64_t now,
                                         struct arena *arena, size_t *count)
{
    struct weighed *ranked = rank(kinds, now);
    *count = kinds_count(kinds) < limit ? kinds_count(kinds) : limit;
    Cetcdpb__RequestKind **messages = arena_alloc(arena, *count * sizeof(void *));
    for (size_t i = 0; i < *count; i++) {
        const struct kind_row *row = ranked[i].item;
        struct load load = meter_load(&row->meter, now);
        messages[i] = (void *)message_new(&cetcdpb__request_kind__descriptor, arena);
        messages[i]->method = arena_strdup(arena, api_method(row->kind.method)->name);
        messages[i]->prefix = caller_printable(row->kind.prefix, arena);
        messages[i]->has_keys = row->kind.has_keys;
        messages[i]->single_keys = row->kind.has_single_keys;
        messages[i]->exact_key = row->kind.has_exact_key;
        messages[i]->load = load_to_message(&load, arena);
    }
    free(ranked);
    return messages;
}
