#include "base/id.h"

#include "base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { HEX_DIGITS_MAX = 16 };

static bool is_too_long_for_hex(const char *digits)
{
    return digits[0] != '0' && strspn(digits, "0123456789") > HEX_DIGITS_MAX;
}

bool id_parse_member(const char *text, uint64_t *id, struct buf *reason)
{
    if (is_too_long_for_hex(text) && text_parse_uint64(text, 10, id, NULL)) return true;
    return text_parse_uint64(text, 16, id, reason);
}

bool id_parse_lease(const char *text, int64_t *id, struct buf *reason)
{
    const char *digits = text[0] == '-' ? text + 1 : text;
    if (is_too_long_for_hex(digits) && text_parse_int64(text, 10, id, NULL)) return true;

    uint64_t bits;
    if (!text_parse_uint64(text, 16, &bits, NULL)) return text_parse_int64(text, 16, id, reason);
    *id = (int64_t)bits;
    return true;
}

struct id_text id_of_lease(int64_t id)
{
    struct id_text result;
    if (id < 0)
        snprintf(result.text, sizeof(result.text), "-%015" PRIx64, -(uint64_t)id);
    else
        snprintf(result.text, sizeof(result.text), "%016" PRIx64, (uint64_t)id);
    return result;
}
