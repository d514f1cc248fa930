#include "shell/commands/txn_caution.h"

#include "api/message.h"
#include "shell/base/denial.h"

#include <ctype.h>
#include <errno.h>
#include <float.h>
#include <stdlib.h>

/* Nobody compares longer values by eye, so they are not checked for surprising results. */
enum { READ_VALUE_MAX = 4096 };

struct access_range txn_caution_keys(const Etcdserverpb__Compare *compare,
                                     const Etcdserverpb__RequestOp *operation)
{
    if (compare != NULL)
        return (struct access_range){message_bytes(compare->key), message_bytes(compare->range_end)};
    if (operation->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
        return (struct access_range){message_bytes(operation->request_put->key), BYTES_EMPTY};
    if (operation->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE)
        return (struct access_range){message_bytes(operation->request_range->key),
                                     message_bytes(operation->request_range->range_end)};
    return (struct access_range){message_bytes(operation->request_delete_range->key),
                                 message_bytes(operation->request_delete_range->range_end)};
}

const char *txn_caution_denial(const struct access *access, const Etcdserverpb__Compare *compare,
                               const Etcdserverpb__RequestOp *operation, struct arena *arena)
{
    return denial_of(access, compare != NULL ? &compare->base : &operation->base, arena).reason;
}

/* Returns the value as a reader takes it: in lower case, and without white space and quotes around it. */
static const char *normalize_as_people_read(struct bytes value, struct arena *arena)
{
    char *text = arena_string(arena, bytes_trim(value, WHITE_SPACE "\"'"));
    for (char *at = text; *at != 0; at++) *at = (char)tolower((unsigned char)*at);
    return text;
}

/* Parses a decimal number. Fails if it has too many digits for a long double, since two different numbers
 * could then compare equal. */
static bool read_number(const char *text, long double *number)
{
    char *end;
    errno = 0;
    *number = strtold(text, &end);
    return errno == 0 && end != text && end - text <= LDBL_DIG && *end == 0 &&
           text[strspn(text, "0123456789+-.e")] == 0;
}

static bool is_readable(struct bytes value)
{
    return value.size <= READ_VALUE_MAX && bytes_find_byte(value, 0) == NULL;
}

const char *txn_caution_unexpected_result(const Etcdserverpb__Compare *compare, const struct record *record)
{
    if (compare->target != ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE) return NULL;
    if (record == NULL)
        return record_satisfies(&(struct record){.value = BYTES_EMPTY}, compare)
                   ? "on a missing key, every comparison of the value fails; version(KEY) = 0 tests for one"
                   : NULL;
    if (!is_readable(record->value) || !is_readable(message_bytes(compare->value))) return NULL;

    struct arena *arena = arena_new();
    const char *stored = normalize_as_people_read(record->value, arena),
               *typed = normalize_as_people_read(message_bytes(compare->value), arena);
    long double left, right;
    bool look_alike = strcmp(stored, typed) == 0,
         are_numbers = read_number(stored, &left) && read_number(typed, &right);
    int order = are_numbers ? (left > right) - (left < right) : strverscmp(stored, typed);
    arena_free(arena);

    if (record_order_satisfies(order, compare) == record_satisfies(record, compare)) return NULL;
    if (look_alike) return "values compare as bytes: these differ only in case, quotes, spaces or a newline";
    if (are_numbers) return "values compare as bytes, not as numbers, which would give the opposite result";
    return "values compare as bytes, from the left: \"9\" comes after \"10\", and \"a\" after \"Z\"";
}
