#include "tools/triage/units.h"

#include "base/duration.h"

#include <inttypes.h>
#include <math.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

static struct unit_text unknown(void)
{
    return (struct unit_text){"?"};
}

__attribute__((format(printf, 1, 2))) static struct unit_text text_of(const char *format, ...)
{
    struct unit_text out;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(out.text, sizeof(out.text), format, arguments);
    va_end(arguments);
    return out;
}

/* Divides `value` by `step` until it has at most three digits before the point. */
static struct unit_text scaled(double value, double step, const char *suffixes)
{
    if (isnan(value) || value < 0) return unknown();
    size_t level = 0, last = strlen(suffixes) - 1;
    double limit = 999.5;
    while (value >= limit && level < last) {
        value /= step;
        level++;
    }
    char suffix[2] = {suffixes[level] == ' ' ? (char)0 : suffixes[level], 0};
    bool whole = level == 0 && value == floor(value);
    if (value >= limit) return text_of(">999%s", suffix);
    if (whole || value >= 9.95) return text_of("%.0f%s", value, suffix);
    return text_of("%.1f%s", value, suffix);
}

struct unit_text units_count(double value)
{
    return scaled(value, 1000, " kMGTP");
}

struct unit_text units_whole(double value)
{
    return value > 0 && value < 0.5 ? (struct unit_text){"<1"} : units_count(round(value));
}

struct unit_text units_bytes(double bytes)
{
    return scaled(bytes, 1024, "BKMGTP");
}

struct unit_text units_seconds(double seconds)
{
    if (isnan(seconds) || seconds < 0) return unknown();
    if (seconds >= 9.95) return units_age(llrint(fmin(seconds, 9e8)) * SECOND);
    if (seconds >= 0.9995) return text_of("%.1fs", seconds);
    if (seconds >= 0.00995) return text_of("%.0fms", seconds * 1e3);
    if (seconds >= 0.0000995) return text_of("%.1fms", seconds * 1e3);
    return text_of("%.0fus", seconds * 1e6);
}

struct unit_text units_percent(double fraction)
{
    if (isnan(fraction) || fraction < 0) return unknown();
    return text_of("%.0f%%", fmin(fraction * 100, 999));
}

struct unit_text units_age(int64_t nanoseconds)
{
    /* Each unit ends at a whole number of the next one. Otherwise "99s" would be followed by "1m". */
    static const struct {
        int64_t seconds, below;
        char suffix;
    } steps[] = {{1, 120, 's'}, {60, 120 * 60, 'm'}, {3600, 48 * 3600, 'h'}, {86400, INT64_MAX, 'd'}};
    int64_t seconds = nanoseconds < 0 ? 0 : nanoseconds / SECOND;
    size_t i = 0;
    while (seconds >= steps[i].below) i++;
    return text_of("%" PRId64 "%c", seconds / steps[i].seconds, steps[i].suffix);
}

struct unit_text units_grouped(int64_t value)
{
    char digits[24];
    int length = snprintf(digits, sizeof(digits), "%" PRId64, value);
    struct unit_text out;
    size_t at = 0;
    for (int i = 0; i < length; i++) {
        int left = length - i;
        if (i > 0 && left % 3 == 0 && digits[i - 1] != '-') out.text[at++] = ',';
        out.text[at++] = digits[i];
    }
    out.text[at] = 0;
    return out;
}

struct unit_text units_clock(int64_t wall)
{
    time_t seconds = (time_t)(wall / SECOND);
    struct tm tm;
    struct unit_text out;
    if (localtime_r(&seconds, &tm) == NULL || strftime(out.text, sizeof(out.text), "%H:%M:%S", &tm) == 0)
        return unknown();
    return out;
}
