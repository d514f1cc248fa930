/* iso_time: formats a point in time as in ISO 8601. It reads no clock.
 *
 * The style is ISO_UTC, or other flags joined with |. The result is returned by value, so use its text within one
 * expression: puts(iso_time(now, ISO_LOCAL | ISO_MILLISECONDS).text).
 */
#ifndef BASE_ISO_TIME_H
#define BASE_ISO_TIME_H

#include <stdint.h>

enum {
    ISO_UTC = 0,          /* 2026-01-02T14:32:05Z */
    ISO_MILLISECONDS = 3, /* 2026-01-02T14:32:05.250Z; choose at most one of the three precisions */
    ISO_MICROSECONDS = 6,
    ISO_NANOSECONDS = 9,
    ISO_LOCAL = 1 << 4,      /* 2026-01-02T15:32:05+01:00, or with Z where local time is UTC */
    ISO_BASIC_ZONE = 1 << 5, /* +0100 instead of +01:00 */
    ISO_BASIC = 1 << 6,      /* 20260102T143205Z, for file names */
    ISO_READABLE = 1 << 7,   /* 2026-01-02 14:32:05, without the zone */
    ISO_ETCD_LOG = ISO_LOCAL | ISO_MICROSECONDS | ISO_BASIC_ZONE,
};

struct iso_time {
    char text[64];
};

/* Formats nanoseconds since 1970. */
struct iso_time iso_time(int64_t nanoseconds, unsigned style);
/* Like iso_time, but takes seconds since 1970, so it also works beyond the year 2262. The text is empty if
 * the year overflows an int. */
struct iso_time iso_time_of_seconds(int64_t seconds, int64_t nanoseconds, unsigned style);

#endif
