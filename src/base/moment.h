/* moment: points and spans of time as people type them after --at or --since, and as they are shown to them.
 * doc/spellings.md lists the forms. Times are nanoseconds since 1970. */
#ifndef BASE_MOMENT_H
#define BASE_MOMENT_H

#include "base/error.h"

#include <stdint.h>

struct moment {
    int64_t time;
    /* the time was given relative to now, as in "10m", so another machine should use its own clock */
    bool is_relative;
};

/* Parses a time, which may lie in the future. The error is ERROR_INVALID, and gives the cause and an example. */
struct error *moment_parse(const char *text, int64_t now, struct moment *moment)
    __attribute__((warn_unused_result));
/* Like moment_parse, but also accepts a span such as "14:32..14:40", unless `end` is NULL. A single time
 * leaves *end unchanged. */
struct error *moment_parse_span(const char *text, int64_t now, struct moment *begin, int64_t *end)
    __attribute__((warn_unused_result));

/* A string returned by value. Use it within one expression: printf("%s", moment_text(time).text). */
struct moment_text {
    char text[48];
};
/* Formats local time to the millisecond, in a form that moment_parse reads: "2026-01-02T14:32:05.250+01:00". */
struct moment_text moment_text(int64_t time);
/* Formats a time briefly, for lists: "14:32:05" on the local day of `now`, otherwise "2026-01-02
 * 14:32:05". */
struct moment_text moment_brief(int64_t time, int64_t now);

#endif
