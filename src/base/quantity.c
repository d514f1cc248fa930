#include "base/quantity.h"

#include "base/duration.h"
#include "base/text.h"

#include <ctype.h>
#include <inttypes.h>
#include <strings.h>

#define DIGITS "0123456789"

struct unit {
    const char *names; /* the unit's spellings, separated by blanks, the usual one first; NULL ends a table */
    int64_t size;
};

static const struct unit durations[] = {{"w week weeks", 7 * DAY},
                                        {"d day days", DAY},
                                        {"h hr hrs hour hours", HOUR},
                                        {"m min mins minute minutes", MINUTE},
                                        {"s sec secs second seconds", SECOND},
                                        {"ms msec millisecond milliseconds", MILLISECOND},
                                        {"us", MICROSECOND},
                                        {"ns", NANOSECOND},
                                        {NULL, 0}};
static const struct unit sizes[] = {{"TiB Ti", INT64_C(1) << 40}, {"TB T", 1000000000000},
                                    {"GiB Gi", 1 << 30},          {"GB G", 1000000000},
                                    {"MiB Mi", 1 << 20},          {"MB M", 1000000},
                                    {"KiB Ki", 1 << 10},          {"kB k", 1000},
                                    {"B byte bytes", 1},          {NULL, 0}};

void quantity_skip_blanks(const char **at)
{
    uint32_t code;
    for (size_t size; (size = text_utf8_decode(bytes_of(*at, strnlen(*at, 4)), &code)) > 0; *at += size)
        if (code < 0x80 ? !isspace((int)code) : code != 0xa0 && code != 0x202f && code != 0xfeff) break;
}

/* Returns the size of the unit with this name, in nanoseconds or bytes, or 0 if it is unknown. */
static int64_t find_unit(const struct unit *unit, const char *name, size_t size)
{
    for (; unit->names != NULL; unit++)
        for (struct bytes rest = bytes_from_string(unit->names); rest.size > 0;) {
            const struct bytes known = bytes_split(&rest, ' ');
            if (known.size == size && strncasecmp(name, (const char *)known.data, size) == 0)
                return unit->size;
        }
    return 0;
}

/* Reads a number with its unit, and adds it to *sum. Returns what is wrong with it, or NULL. */
static const char *add_term(const char **at, const struct unit *units, int64_t bare_unit, int64_t *sum)
{
    int64_t whole = 0;
    quantity_skip_blanks(at);
    if (**at == '\0') return "it is empty";
    if (!isdigit((unsigned char)(*at)[**at == '.']))
        return **at == '-' ? "it is negative" : "a number is missing";
    for (; isdigit((unsigned char)**at); ++*at)
        if (__builtin_mul_overflow(whole, 10, &whole) || __builtin_add_overflow(whole, **at - '0', &whole))
            return "it is too large";

    double fraction = 0, weight = 1;
    bool has_fraction = **at == '.' || **at == ',';
    if (**at == ',' && whole > 0 && strspn(*at + 1, DIGITS) == 3)
        return "the comma may mark thousands or decimals";
    for (*at += has_fraction; isdigit((unsigned char)**at); ++*at) fraction += (**at - '0') * (weight /= 10);

    quantity_skip_blanks(at);
    const char *name = *at;
    while (isalpha((unsigned char)**at)) ++*at;
    size_t size = (size_t)(*at - name);
    int64_t unit = *name == '\0' ? bare_unit : find_unit(units, name, size);
    quantity_skip_blanks(at);
    if (unit == 0) return size == 0 ? "a unit is missing" : "its unit is unknown";
    if (unit == MINUTE && size == 1 && *name == 'M' && *sum == 0) return "M may mean minutes or months";
    if (unit == 1 && has_fraction)
        return "a fraction needs a larger unit"; /* 1.000 may mean a thousand bytes */

    int64_t part = ((int64_t)(2 * fraction * (double)unit) + 1) / 2;
    bool overflows = __builtin_mul_overflow(whole, unit, &whole) ||
                     __builtin_add_overflow(whole, part, &whole) || __builtin_add_overflow(*sum, whole, sum);
    return overflows ? "it is too large" : NULL;
}

struct error *quantity_parse_duration(const char *text, int64_t bare_unit, int64_t *nanoseconds)
{
    if (text_parse_go_duration(text, nanoseconds, NULL)) return NULL;
    *nanoseconds = 0;
    const char *cause = add_term(&text, durations, bare_unit, nanoseconds);
    while (cause == NULL && *text != '\0') cause = add_term(&text, durations, 0, nanoseconds);
    return cause == NULL ? NULL
                         : error_new(ERROR_INVALID, "%s; write a duration such as 90s, 1h30m or 7d", cause);
}

struct error *quantity_parse_size(const char *text, uint64_t *bytes)
{
    int64_t sum = 0;
    const char *cause = add_term(&text, sizes, 1, &sum);
    if (cause == NULL && *text != '\0') cause = "something follows its unit";
    *bytes = (uint64_t)sum;
    return cause == NULL ? NULL
                         : error_new(ERROR_INVALID, "%s; write a size such as 4096, 1.5GB or 64MiB", cause);
}

void quantity_write_size(struct buf *out, uint64_t bytes)
{
    const struct unit *unit = sizes;
    while (bytes % (uint64_t)unit->size != 0) unit++;
    int name_size = bytes > 0 && unit->size > 1 ? (int)strcspn(unit->names, " ") : 0;
    buf_printf(out, "%" PRIu64 "%.*s", bytes / (uint64_t)unit->size, name_size, unit->names);
}
