#include "archive/format/point.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct point_text point_text(struct archive_point point)
{
    struct point_text result;
    size_t size = (size_t)snprintf(result.text, sizeof(result.text), "%08" PRIx64 "-%" PRId64 "-%" PRIu64,
                                   point.series, point.position.revision, point.position.index);
    if (point.has_check) snprintf(result.text + size, sizeof(result.text) - size, "-%08" PRIx32, point.check);
    return result;
}

bool point_parse(const char *text, struct archive_point *point)
{
    static const struct {
        int base;
        long digits;
        uint64_t most;
    } parts[] = {{16, 8, UINT64_MAX}, {10, 1, INT64_MAX}, {10, 1, UINT64_MAX}, {16, 8, UINT32_MAX}};
    uint64_t numbers[4] = {0};
    size_t count = 0;

    for (char *end;; text = end + 1) {
        if (count == 4 || !isxdigit((unsigned char)*text)) return false;
        errno = 0;
        numbers[count] = strtoull(text, &end, parts[count].base);
        if (errno != 0 || end - text < parts[count].digits || numbers[count] > parts[count].most)
            return false;
        count++;
        if (*end == '\0') break;
        if (*end != '-') return false;
    }

    if (count < 3 || numbers[1] == 0) return false;
    *point = (struct archive_point){numbers[0],
                                    {(int64_t)numbers[1], numbers[2]},
                                    count == 4,
                                    (uint32_t)numbers[3]};
    return true;
}
