#include "base/moment.h"

#include "base/buf.h"
#include "base/duration.h"
#include "base/iso_time.h"
#include "base/text.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>

/* A bare number counts as Unix time, and not as a revision, only if it lies after 2013, when etcd appeared. */
enum { YEAR_MAX = 2200, TEXT_MAX = 100, SECONDS_DIGITS = 10, BARE_SECONDS_MIN = 1356998400 };

/* ---- reading: each function moves *at only if it returns true ---- */

static void skip_blanks(const char **at)
{
    while (isspace((unsigned char)**at)) ++*at;
}

static bool take(const char **at, const char *word)
{
    if (strncasecmp(*at, word, strlen(word)) != 0) return false;
    *at += strlen(word);
    return true;
}

static bool take_number(const char **at, int least_digits, int most_digits, int most, int *number)
{
    int digits = 0, value = 0;
    for (; digits < most_digits && isdigit((unsigned char)(*at)[digits]); digits++)
        value = 10 * value + (*at)[digits] - '0';
    if (digits < least_digits || value > most) return false;
    *at += digits;
    *number = value;
    return true;
}

static int64_t take_fraction(const char **at)
{
    int64_t nanoseconds = 0, unit = SECOND;
    if ((**at != '.' && **at != ',') || !isdigit((unsigned char)(*at)[1])) return 0;
    for (++*at; isdigit((unsigned char)**at); ++*at) nanoseconds += (**at - '0') * (unit /= 10);
    return nanoseconds;
}

/* A date and time of day as parsed, before conversion to Unix time. */
struct reading {
    struct tm parts;
    int64_t fraction;
    bool has_zone;
    int offset;        /* seconds east of UTC */
    char zone_name[8]; /* without has_zone: a name of the local zone, or "" */
};

/* Parses the English name of a month or weekday, or at least its first three letters. Returns its index, or -1. */
static int take_name(const char **at, const char *const *names)
{
    size_t size = 0;
    while (isalpha((unsigned char)(*at)[size])) size++;
    for (int i = 0; size >= 3 && names[i] != NULL; i++) {
        if (strncasecmp(*at, names[i], size) != 0) continue;
        *at += size;
        take(at, ",");
        skip_blanks(at);
        return i;
    }
    return -1;
}

static bool take_year(const char **text, struct tm *parts)
{
    const char *at = *text;
    int year;
    skip_blanks(&at);
    if (!take_number(&at, 4, 4, YEAR_MAX, &year) || year < 1970) return false;
    parts->tm_year = year - 1900;
    *text = at;
    return true;
}

/* Parses "Jan 2" or "2 Jan". */
static bool take_month_and_day(const char **text, struct tm *parts)
{
    static const char *const months[] = {"January",  "February", "March",  "April",     "May",
                                         "June",     "July",     "August", "September", "October",
                                         "November", "December", NULL};
    const char *at = *text;
    int month = take_name(&at, months), day;
    if (!take_number(&at, 1, 2, 31, &day) || isdigit((unsigned char)*at)) return false;
    take(&at, ",");
    skip_blanks(&at);
    if (month < 0) month = take_name(&at, months);
    if (month < 0) return false;
    *parts = (struct tm){.tm_mon = month, .tm_mday = day};
    *text = at;
    return true;
}

static bool take_date(const char **text, struct tm *parts)
{
    const char *at = *text;
    int month, day;
    if (!take_year(&at, parts)) return false;
    const char *separator = take(&at, "-") ? "-" : take(&at, "/") ? "/" : "";
    int digits = *separator == '\0' ? 2 : 1;
    if (!take_number(&at, digits, 2, 12, &month) || !take(&at, separator) ||
        !take_number(&at, digits, 2, 31, &day))
        return false;
    if (*separator == '\0' && toupper((unsigned char)*at) != 'T') return false; /* it may be a revision */
    parts->tm_mon = month - 1;
    parts->tm_mday = day;
    *text = at;
    return true;
}

/* Parses a time of day. Its colons may be left out only after a date. */
static bool take_clock(const char **text, bool needs_colons, struct reading *reading)
{
    const char *at = *text;
    int hour, minute, second = 0;
    if (!take_number(&at, 1, 2, 23, &hour)) return false;
    bool has_colons = take(&at, ":");
    if ((needs_colons && !has_colons) || !take_number(&at, 2, 2, 59, &minute)) return false;
    if (has_colons ? take(&at, ":") : isdigit((unsigned char)*at) != 0) {
        if (!take_number(&at, 2, 2, 59, &second)) return false;
        reading->fraction = take_fraction(&at);
    }

    skip_blanks(&at);
    bool is_afternoon = take(&at, "PM");
    if (is_afternoon || take(&at, "AM")) {
        if (hour < 1 || hour > 12) return false;
        hour = hour % 12 + (is_afternoon ? 12 : 0);
    }

    reading->parts.tm_hour = hour;
    reading->parts.tm_min = minute;
    reading->parts.tm_sec = second;
    *text = at;
    return true;
}

/* Parses an optional time zone. A name after an offset, as Go prints it, is skipped. */
static void take_zone(const char **text, struct reading *reading)
{
    skip_blanks(text);
    reading->has_zone = take(text, "Z") || take(text, "UTC") || take(text, "GMT");
    for (size_t i = 0;
         !reading->has_zone && i + 1 < sizeof(reading->zone_name) && isupper((unsigned char)**text); i++)
        reading->zone_name[i] = *(*text)++;
    if (reading->zone_name[0] != '\0') return;
    const char *at = *text;
    int sign = take(&at, "+") ? 1 : take(&at, "-") ? -1 : 0, hours, minutes = 0;
    if (sign == 0 || !take_number(&at, 1, 2, 14, &hours)) return;
    if ((take(&at, ":") || isdigit((unsigned char)*at)) && !take_number(&at, 2, 2, 59, &minutes)) return;
    reading->has_zone = true;
    reading->offset = sign * (hours * 3600 + minutes * 60);
    skip_blanks(&at);
    while (isupper((unsigned char)*at)) at++;
    *text = at;
}

/* Converts to Unix time, with `is_summer` as tm_isdst. Returns false if the time does not exist, such as
 * February 30 or the hour that daylight saving skips. */
static bool time_in_season(const struct reading *reading, int is_summer, int64_t *time)
{
    struct tm parts = reading->parts;
    parts.tm_isdst = is_summer;
    time_t seconds = reading->has_zone ? timegm(&parts) - reading->offset : mktime(&parts);
    *time = seconds * SECOND + reading->fraction;
    return parts.tm_mday == reading->parts.tm_mday && parts.tm_mon == reading->parts.tm_mon &&
           parts.tm_hour == reading->parts.tm_hour && *time > 0 &&
           (reading->zone_name[0] == '\0' || strcmp(parts.tm_zone, reading->zone_name) == 0);
}

/* Converts to Unix time. Zone names are ambiguous, so only the local zone's are accepted; they select daylight saving
 * or standard time. */
static bool time_of(const struct reading *reading, int64_t *time)
{
    if (reading->zone_name[0] == '\0') return time_in_season(reading, -1, time);
    return time_in_season(reading, 0, time) || time_in_season(reading, 1, time);
}

static bool time_on_day(struct reading reading, int64_t now, int days_ago, int64_t *time)
{
    time_t seconds = now / SECOND + reading.offset;
    struct tm day;
    (reading.has_zone ? gmtime_r : localtime_r)(&seconds, &day);
    day.tm_mday -= days_ago;
    timegm(&day); /* carries into the month */
    reading.parts.tm_year = day.tm_year;
    reading.parts.tm_mon = day.tm_mon;
    reading.parts.tm_mday = day.tm_mday;
    return time_of(&reading, time);
}

static struct tm local_parts(int64_t time)
{
    time_t seconds = time / SECOND;
    struct tm parts;
    localtime_r(&seconds, &parts);
    return parts;
}

/* Returns the latest year in which this month and day fall no later than tomorrow. Tomorrow's date is more
 * likely a mistake, or from another time zone, than a year old. */
static int last_year_with(const struct tm *day, int64_t now)
{
    struct tm tomorrow = local_parts(now + DAY);
    bool is_ahead =
        day->tm_mon != tomorrow.tm_mon ? day->tm_mon > tomorrow.tm_mon : day->tm_mday > tomorrow.tm_mday;
    return tomorrow.tm_year - is_ahead;
}

static int weekday_of(struct tm day)
{
    timegm(&day);
    return day.tm_wday;
}

/* Parses a date with an optional time. If the month is a name, the year may follow the day, the time or the zone, or be
 * missing. */
static bool parse_date(const char *at, int64_t now, struct reading *reading, int64_t *time)
{
    static const char *const weekdays[] = {"Sunday",   "Monday", "Tuesday",  "Wednesday",
                                           "Thursday", "Friday", "Saturday", NULL};
    struct tm *parts = &reading->parts;
    int weekday = take_name(&at, weekdays);
    bool is_numeric = take_date(&at, parts);
    if (!is_numeric && !take_month_and_day(&at, parts)) return false;
    bool has_year = is_numeric || take_year(&at, parts);
    bool is_joined = is_numeric && (take(&at, "-") || take(&at, "_")); /* so no zone can follow yet */
    if (!is_joined && !take(&at, "T")) skip_blanks(&at);
    if (!take_clock(&at, !is_numeric, reading) && is_joined) return false;
    has_year = has_year || take_year(&at, parts);
    take_zone(&at, reading);
    if (!has_year && !take_year(&at, parts)) parts->tm_year = last_year_with(parts, now);
    return *at == '\0' && (weekday < 0 || weekday == weekday_of(*parts)) && time_of(reading, time);
}

/* Parses the timestamp of Kubernetes' klog: "I0102 15:32:05", with a level, month and day. */
static bool parse_klog(const char *at, int64_t now, int64_t *time)
{
    struct reading reading = {0};
    int month;
    at += *at != '\0' && strchr("IWEF", *at) != NULL;
    if (!take_number(&at, 2, 2, 12, &month) || !take_number(&at, 2, 2, 31, &reading.parts.tm_mday) ||
        !take(&at, " ") || !take_clock(&at, true, &reading))
        return false;
    reading.parts.tm_mon = month - 1;
    reading.parts.tm_year = last_year_with(&reading.parts, now);
    return *at == '\0' && time_of(&reading, time);
}

/* Parses a time without a date. A time that is still to come means yesterday, unless it is within an hour: that is more
 * likely a mistake or clock skew. */
static bool parse_time_of_day(const char *at, int64_t now, struct reading *result, int64_t *time)
{
    struct reading reading = {0};
    bool is_yesterday = take(&at, "yesterday"), is_today = !is_yesterday && take(&at, "today");
    skip_blanks(&at);
    if (!take_clock(&at, true, &reading)) return false;
    take_zone(&at, &reading);
    if (*at != '\0' || !time_on_day(reading, now, is_yesterday, time)) return false;
    *result = reading;
    return is_today || *time <= now + HOUR || time_on_day(reading, now, 1, time);
}

/* Parses Unix time. To tell it from a revision, it needs an "@", a fraction as in the journal, or a plausible value. */
static bool parse_seconds(const char *at, int64_t now, int64_t *time)
{
    char *end;
    bool is_marked = take(&at, "@");
    if (!isdigit((unsigned char)*at)) return false;
    long long seconds = strtoll(at, &end, 10);
    bool is_likely = seconds >= BARE_SECONDS_MIN && seconds <= (now + DAY) / SECOND;
    if (!is_marked && (end - at != SECONDS_DIGITS || (*end != '.' && !is_likely))) return false;
    if (seconds <= 0 || seconds >= INT64_MAX / SECOND) return false;
    at = end;
    *time = seconds * SECOND + take_fraction(&at);
    return *at == '\0';
}

static int64_t take_unit(const char **at)
{
    static const struct {
        const char *name;
        int64_t size;
    } units[] = {{"ms", MILLISECOND}, {"second", SECOND}, {"sec", SECOND}, {"s", SECOND},
                 {"minute", MINUTE},  {"min", MINUTE},    {"m", MINUTE},   {"hour", HOUR},
                 {"hr", HOUR},        {"h", HOUR},        {"day", DAY},    {"d", DAY},
                 {"week", 7 * DAY},   {"w", 7 * DAY}};
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        if (!take(at, units[i].name)) continue;
        if (strlen(units[i].name) > 1) take(at, "s");
        return units[i].size;
    }
    return 0;
}

static bool parse_ago(const char *at, int64_t now, int64_t *time)
{
    int count;
    *time = now;
    if (strcasecmp(at, "now") == 0) return true;

    bool names_now = take(&at, "now");
    skip_blanks(&at);
    if (!take(&at, "-") && names_now) return false;
    skip_blanks(&at);
    if (!isdigit((unsigned char)*at)) return false;

    while (take_number(&at, 1, 9, INT32_MAX, &count)) {
        int64_t fraction = take_fraction(&at);
        skip_blanks(&at);
        int64_t unit = take_unit(&at);
        if (unit == 0 || count + 1 >= *time / unit) return false;
        *time -= count * unit + (int64_t)((double)fraction / SECOND * (double)unit);
        skip_blanks(&at);
    }
    take(&at, "ago");
    return *at == '\0';
}

static const char *hint_for(const char *text, const struct reading *date)
{
    if (*text != '\0' && text[strspn(text, "0123456789")] == '\0') return "; for a revision, use --rev";
    if (date->zone_name[0] == '\0' || strcmp(date->zone_name, tzname[0]) == 0 ||
        strcmp(date->zone_name, tzname[1]) == 0)
        return "";
    return "; for a zone other than the local one or UTC, write its offset, such as -05:00";
}

static bool shows_same(int64_t a, int64_t b)
{
    struct tm first = local_parts(a), second = local_parts(b);
    return first.tm_mday == second.tm_mday && first.tm_hour == second.tm_hour &&
           first.tm_min == second.tm_min;
}

/* Rejects a local time that occurred twice because clocks went back, by up to two hours. If the second occurrence is
 * still in the future, chooses the first. */
static struct error *require_one(const char *text, int64_t now, int64_t *time)
{
    for (int64_t step = -2 * HOUR; step <= 2 * HOUR; step += HOUR / 2) {
        if (step == 0 || *time + step <= 0 || !shows_same(*time, *time + step)) continue;
        int64_t first = step < 0 ? *time + step : *time, second = first + llabs(step);
        *time = first;
        if (first <= now && now < second) return NULL;
        return error_new(ERROR_INVALID,
                         "the local time \"%s\" occurs twice, because the clocks go back: use %s or %s", text,
                         moment_text(first).text, moment_text(second).text);
    }
    return NULL;
}

struct error *moment_parse(const char *text, int64_t now, struct moment *moment)
{
    char bare[TEXT_MAX] = "";
    struct reading date = {0};
    tzset();
    skip_blanks(&text);
    size_t size = strlen(text);
    while (size > 0 && isspace((unsigned char)text[size - 1])) size--;
    if (size < sizeof(bare)) snprintf(bare, sizeof(bare), "%.*s", (int)size, text);

    moment->is_relative = parse_ago(bare, now, &moment->time);
    if (moment->is_relative || parse_seconds(bare, now, &moment->time)) return NULL;
    if (parse_klog(bare, now, &moment->time)) return require_one(bare, now, &moment->time);
    if (parse_date(bare, now, &date, &moment->time) || parse_time_of_day(bare, now, &date, &moment->time))
        return date.has_zone || date.zone_name[0] != '\0' ? NULL : require_one(bare, now, &moment->time);

    struct buf quoted = {0};
    text_go_quote(&quoted, bytes_of(text, size < TEXT_MAX ? size : TEXT_MAX));
    struct error *error =
        error_new(ERROR_INVALID,
                  "%s is not a time: write 10m, 14:32, \"2026-01-02 14:32:05\" or 2026-01-02T14:32:05Z%s",
                  buf_string(&quoted), hint_for(bare, &date));
    buf_deinit(&quoted);
    return error;
}

/* ---- showing ---- */

struct moment_text moment_text(int64_t time)
{
    struct moment_text result;
    snprintf(result.text, sizeof(result.text), "%.47s", iso_time(time, ISO_LOCAL | ISO_MILLISECONDS).text);
    return result;
}

struct moment_text moment_brief(int64_t time, int64_t now)
{
    struct moment_text result;
    struct tm parts = local_parts(time), today = local_parts(now);
    bool is_today = parts.tm_year == today.tm_year && parts.tm_yday == today.tm_yday;
    strftime(result.text, sizeof(result.text), is_today ? "%H:%M:%S" : "%Y-%m-%d %H:%M:%S", &parts);
    return result;
}

bool moment_is_precise(int64_t earliest, int64_t latest, int64_t now)
{
    return earliest > 0 && latest > 0 &&
           (latest - earliest <= 2 * SECOND || latest - earliest <= (now - latest) / 1000);
}
