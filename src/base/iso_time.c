#include "base/iso_time.h"

#include "base/duration.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { PRECISION_MASK = 15 };

struct iso_time iso_time_of_seconds(int64_t seconds, int64_t nanoseconds, unsigned style)
{
    struct iso_time result = {""};
    time_t time = (time_t)seconds;
    struct tm parts;
    if ((style & ISO_LOCAL ? localtime_r(&time, &parts) : gmtime_r(&time, &parts)) == NULL) return result;

    char *at = result.text, *end = result.text + sizeof(result.text);
    at += snprintf(at, (size_t)(end - at),
                   style & ISO_BASIC ? "%04lld%02d%02d%c%02d%02d%02d" : "%04lld-%02d-%02d%c%02d:%02d:%02d",
                   parts.tm_year + 1900LL, parts.tm_mon + 1, parts.tm_mday, style & ISO_READABLE ? ' ' : 'T',
                   parts.tm_hour, parts.tm_min, parts.tm_sec);

    int digits = (int)(style & PRECISION_MASK);
    for (int i = digits; i < ISO_NANOSECONDS; i++) nanoseconds /= 10;
    if (digits > 0) at += snprintf(at, (size_t)(end - at), ".%0*lld", digits, (long long)nanoseconds);
    if (style & ISO_READABLE) return result;

    int minutes = abs((int)parts.tm_gmtoff) / 60;
    if (minutes == 0)
        snprintf(at, (size_t)(end - at), "Z");
    else
        snprintf(at, (size_t)(end - at), "%c%02d%s%02d", parts.tm_gmtoff < 0 ? '-' : '+', minutes / 60,
                 style & ISO_BASIC_ZONE ? "" : ":", minutes % 60);
    return result;
}

struct iso_time iso_time(int64_t nanoseconds, unsigned style)
{
    return iso_time_of_seconds(nanoseconds / SECOND, nanoseconds % SECOND, style);
}
