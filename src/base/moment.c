#include "base/moment.h"

#include "base/array.h"
#include "base/buf.h"
#include "base/duration.h"
#include "base/iso_time.h"
#include "base/quantity.h"
#include "base/text.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>

/* A bare number counts as Unix time, and not as a revision, only if it lies after 2013, when etcd appeared. */
enum { YEAR_MAX = 2200, TEXT_MAX = 160, SECONDS_DIGITS = 10, BARE_SECONDS_MIN = 1356998400 };

#define DIGITS "0123456789"
/* The longest span past midnight whose end needs no date. */
#define OVERNIGHT_MAX (12 * HOUR)

/* ---- parsing one time: each function moves *at only if it returns true ---- */

/* Removes surrounding quotes or brackets, and turns all white space into single blanks between words. */
static void tidy(const char *text, struct buf *out)
{
    for (quantity_skip_blanks(&text); *text != '\0';) {
        buf_append(out, text++, 1);
        const char *blank = text;
        quantity_skip_blanks(&text);
        if (text > blank && *text != '\0') buf_append_byte(out, ' ');
    }
    if (out->size < 2 || strchr("\"'[", out->data[0]) == NULL ||
        strchr("\"']", out->data[out->size - 1]) == NULL)
        return;
    out->size--;
    buf_consume(out, 1);
}

static bool accept_word(const char **at, const char *word)
{
    if (strncasecmp(*at, word, strlen(word)) != 0) return false;
    *at += strlen(word);
    return true;
}

/* Skips what may stand between a day and its time. */
static void skip_to_time_of_day(const char **at)
{
    accept_word(at, ",");
    accept_word(at, " ");
    if (!accept_word(at, "at ")) accept_word(at, "@ ");
}

/* Reads the fields of a strptime format into *parts. It must not end within a number, and its year must be plausible. */
static bool accept_format(const char **at, const char *format, struct tm *parts)
{
    struct tm read = *parts;
    const char *end = strptime(*at, format, &read);
    if (end == NULL || isdigit((unsigned char)*end)) return false;
    if (strstr(format, "%Y") != NULL && (read.tm_year < 1970 - 1900 || read.tm_year > YEAR_MAX - 1900))
        return false;
    *parts = read;
    *at = end;
    return true;
}

static int64_t parse_fraction(const char **at)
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
    bool has_clock;
    bool is_complete;  /* the whole text has the form of a date */
    bool is_timestamp; /* the text has seconds or a "T", like a timestamp written by a program */
    bool may_be_span;  /* the zone offset could also be the end of a span, as in 03:00-05:00 */
};

struct form {
    const char *format;
    size_t digits; /* it begins with exactly this many; 0: with any number of them */
};

/* The first form that fits is taken. */
static const struct form numeric_days[] = {{"%Y-%m-%d", 4}, {"%Y/%m/%d", 4}, {"%Y%m%d", 8}, {0}};
static const struct form named_days[] = {
    {"%b %d, %Y", 0}, {"%b %d %Y", 0}, {"%b %d", 0},     {"%bt %d", 0}, /* "%bt" is for "Sept" */
    {"%d %b, %Y", 0}, {"%d %b %Y", 0}, {"%d %bt %Y", 0}, {"%d %b", 0},  {0}};
static const struct form klog_days[] = {{"%m%d", 4}, {0}};
static const struct form clocks[] = {{"%H:%M:%S", 0}, {"%H:%M", 0}, {"%H%M%S", 6},
                                     {"%H%M", 4},     {"%H", 0},    {0}};

/* Returns the format that fits, or NULL. */
static const char *accept_form(const char **at, const struct form *forms, struct tm *parts)
{
    for (; forms->format != NULL; forms++) {
        bool has_digits = forms->digits == 0 || strspn(*at, DIGITS) == forms->digits;
        if (has_digits && accept_format(at, forms->format, parts)) return forms->format;
    }
    return NULL;
}

/* Parses a time of day. Its colons may be left out only after a date, and its minutes only before AM or PM. */
static bool parse_clock(const char **text, bool needs_colons, struct reading *reading)
{
    const char *at = *text;
    struct tm parts = reading->parts;
    const char *format = accept_form(&at, clocks, &parts);
    if (format == NULL || parts.tm_sec > 59) return false;
    bool has_minutes = strstr(format, "%M") != NULL, has_seconds = strstr(format, "%S") != NULL;
    if (has_minutes && needs_colons && strchr(format, ':') == NULL) return false;
    if (has_minutes && !isdigit((unsigned char)at[-2])) return false; /* "14:3" was cut short */
    if (has_seconds) reading->fraction = parse_fraction(&at);

    accept_word(&at, " ");
    bool is_afternoon = accept_word(&at, "PM");
    if (is_afternoon || accept_word(&at, "AM")) {
        if (parts.tm_hour < 1 || parts.tm_hour > 12) return false;
        parts.tm_hour = parts.tm_hour % 12 + (is_afternoon ? 12 : 0);
    } else if (!has_minutes) {
        return false;
    }

    reading->has_clock = true;
    reading->is_timestamp |= has_seconds;
    reading->parts = parts;
    *text = at;
    return true;
}

/* Parses an optional time zone. A name after an offset, as Go prints it, is skipped. */
static void parse_zone(const char **text, struct reading *reading)
{
    accept_word(text, " ");
    reading->has_zone = accept_word(text, "Z") || accept_word(text, "UTC") || accept_word(text, "GMT");
    for (size_t i = 0;
         !reading->has_zone && i + 1 < sizeof(reading->zone_name) && isupper((unsigned char)**text); i++)
        reading->zone_name[i] = *(*text)++;
    if (reading->zone_name[0] != '\0') return;
    const char *at = *text;
    static const struct form offsets[] = {{"%H:%M", 0}, {"%H%M", 4}, {"%H", 0}, {0}};
    struct tm offset = {0};
    int sign = accept_word(&at, "+") ? 1 : accept_word(&at, "-") ? -1 : 0;
    if (sign == 0 || !isdigit((unsigned char)*at) || accept_form(&at, offsets, &offset) == NULL) return;
    int hours = offset.tm_hour, minutes = offset.tm_min;
    if (hours > 14) return;
    int seconds = hours * 3600 + minutes * 60;
    if (sign < 0 && (seconds > 12 * 3600 || minutes % 30 != 0)) return; /* no place has that offset */

    int64_t length = (hours - reading->parts.tm_hour) * HOUR + (minutes - reading->parts.tm_min) * MINUTE;
    bool is_compact = strspn(*text + 1, DIGITS) > 2;
    reading->may_be_span = sign < 0 && reading->has_clock && !reading->is_timestamp && !is_compact &&
                           (*text)[-1] != ' ' && !reading->has_zone && (length + DAY) % DAY <= OVERNIGHT_MAX;
    reading->has_zone = true;
    reading->offset = sign * seconds;
    accept_word(&at, " ");
    while (isupper((unsigned char)*at)) at++;
    *text = at;
}

/* Converts to Unix time, with `is_summer` as tm_isdst. Returns false if the time does not exist, such as
 * February 30 or the hour that daylight saving skips. */
static bool unix_time_with_dst(const struct reading *reading, int is_summer, int64_t *time)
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
    if (reading->zone_name[0] == '\0') return unix_time_with_dst(reading, -1, time);
    return unix_time_with_dst(reading, 0, time) || unix_time_with_dst(reading, 1, time);
}

static bool time_on_day(struct reading reading, int64_t now, int days_ago, int64_t *time)
{
    time_t seconds = now / SECOND + reading.offset;
    struct tm day;
    (reading.has_zone ? gmtime_r : localtime_r)(&seconds, &day);
    day.tm_mday -= days_ago;
    timegm(&day); /* normalises a day that lies outside the month */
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
    struct tm *parts = &reading->parts, named = {.tm_wday = -1};
    if (accept_format(&at, "%a", &named)) accept_word(&at, ",");
    accept_word(&at, " ");
    const char *numeric = accept_form(&at, numeric_days, parts);
    bool is_numeric = numeric != NULL;
    if (!is_numeric && accept_form(&at, named_days, parts) == NULL) return false;
    /* eight digits without a "T" may be a revision */
    if (is_numeric && strpbrk(numeric, "-/") == NULL && toupper((unsigned char)*at) != 'T') return false;

    /* a time must follow, so "-" begins no zone here */
    bool is_joined = is_numeric && (accept_word(&at, "-") || accept_word(&at, "_"));
    reading->is_timestamp = !is_joined && accept_word(&at, "T");
    if (!is_joined) skip_to_time_of_day(&at);
    if (!parse_clock(&at, !is_numeric, reading) && is_joined) return false;
    if (parts->tm_year == 0) accept_format(&at, " %Y", parts);
    parse_zone(&at, reading);
    if (parts->tm_year == 0 && !accept_format(&at, " %Y", parts)) parts->tm_year = last_year_with(parts, now);

    reading->is_complete = *at == '\0';
    bool fits_weekday = named.tm_wday < 0 || named.tm_wday == weekday_of(*parts);
    return reading->is_complete && fits_weekday && time_of(reading, time);
}

/* Parses the timestamp of Kubernetes' klog: "I0102 15:32:05", with a level, month and day. */
static bool parse_klog(const char *at, int64_t now, int64_t *time)
{
    struct reading reading = {0};
    at += *at != '\0' && strchr("IWEF", *at) != NULL;
    if (accept_form(&at, klog_days, &reading.parts) == NULL || !accept_word(&at, " ")) return false;
    if (!parse_clock(&at, true, &reading)) return false;
    reading.parts.tm_year = last_year_with(&reading.parts, now);
    return *at == '\0' && time_of(&reading, time);
}

/* Parses a time without a date. A time that is still to come means yesterday, unless it is within an hour: that is more
 * likely a mistake or clock skew. */
static bool parse_time_of_day(const char *at, int64_t now, struct reading *result, int64_t *time)
{
    struct reading reading = {0};
    bool is_yesterday = accept_word(&at, "yesterday"), is_today = !is_yesterday && accept_word(&at, "today");
    skip_to_time_of_day(&at);
    if (!parse_clock(&at, true, &reading) && !is_yesterday && !is_today) return false;
    parse_zone(&at, &reading);
    *result = reading;
    if (*at != '\0' || !time_on_day(reading, now, is_yesterday, time)) return false;
    return is_today || *time <= now + HOUR || time_on_day(reading, now, 1, time);
}

/* Parses Unix time. To tell it from a revision, it needs an "@", a fraction as in the journal, or a plausible value.
 * Grafana, the journal and Loki count in milli-, micro- and nanoseconds. */
static bool parse_unix_time(const char *at, int64_t now, int64_t *time)
{
    char *end;
    bool is_marked = accept_word(&at, "@");
    if (!isdigit((unsigned char)*at)) return false;
    long long seconds = strtoll(at, &end, 10);
    int64_t fraction = 0;
    ptrdiff_t digits = end - at;
    for (; digits >= SECONDS_DIGITS + 3 && seconds < INT64_MAX && *end == '\0'; digits -= 3, seconds /= 1000)
        fraction = fraction / 1000 + seconds % 1000 * MILLISECOND;

    bool is_likely = seconds >= BARE_SECONDS_MIN && seconds <= (now + DAY) / SECOND;
    if (!is_marked && (digits != SECONDS_DIGITS || (*end != '.' && !is_likely))) return false;
    if (seconds <= 0 || seconds >= INT64_MAX / SECOND) return false;
    at = end;
    *time = seconds * SECOND + fraction + parse_fraction(&at);
    return *at == '\0';
}

/* Parses "10m", "10 minutes ago" or "now-10m". */
static struct error *parse_ago(const char *at, int64_t now, int64_t *time)
{
    *time = now;
    if (strcasecmp(at, "now") == 0) return NULL;
    /* in Grafana's syntax, M is a month, not a minute */
    bool is_of_grafana = accept_word(&at, "now-") || accept_word(&at, "now -");
    (void)(is_of_grafana || accept_word(&at, "-") || accept_word(&at, "last "));

    char duration[TEXT_MAX];
    size_t size = strlen(at);
    if (size > 3 && strcasecmp(at + size - 3, "ago") == 0) size -= 3;
    /* Put a blank in front, so that Go's forms with a sign, and its "0" without a unit, are refused. */
    snprintf(duration, sizeof(duration), " %.*s", (int)size, at);
    for (char *letter = duration; *letter != '\0' && !is_of_grafana; letter++)
        *letter = (char)tolower((unsigned char)*letter);
    int64_t age;
    TRY(quantity_parse_duration(duration, 0, &age));
    *time = now - age;
    return age < now ? NULL : error_new(ERROR_INVALID, "it lies before 1970; write a duration such as 7d");
}

static bool have_same_local_time(int64_t a, int64_t b)
{
    struct tm first = local_parts(a), second = local_parts(b);
    return first.tm_mday == second.tm_mday && first.tm_hour == second.tm_hour &&
           first.tm_min == second.tm_min;
}

/* Rejects a local time that occurred twice because clocks went back, by up to two hours. If the second occurrence is
 * still in the future, chooses the first. */
static struct error *require_unambiguous(int64_t now, int64_t *time)
{
    for (int64_t step = -2 * HOUR; step <= 2 * HOUR; step += HOUR / 2) {
        if (step == 0 || *time + step <= 0 || !have_same_local_time(*time, *time + step)) continue;
        int64_t first = step < 0 ? *time + step : *time, second = first + llabs(step);
        *time = first;
        if (first <= now && now < second) return NULL;
        return error_new(ERROR_INVALID,
                         "the local time occurs twice, because the clocks go back: use %s or %s",
                         moment_text(first).text, moment_text(second).text);
    }
    return NULL;
}

/* Returns the error that says why `text` is not a valid time. `date` is the part that could be parsed. */
static struct error *explain(const char *text, const struct reading *date, int64_t now)
{
    int day_first = 0;
    (void)sscanf(text, "%*2[0-9]%*1[./-]%*2[0-9]%*1[./-]%*[0-9]%n", &day_first);
    bool has_year = date->parts.tm_year != 0 || accept_format(&(const char *){text}, "%Y", &(struct tm){0});
    const char *cause = "its form is unknown";
    if (*text == '\0')
        cause = "it is empty";
    else if (text[strspn(text, DIGITS)] == '\0')
        cause = "a number needs a unit (for a revision, use --rev)";
    else if (day_first > 0)
        cause = "the order of day and month is ambiguous";
    else if (date->zone_name[0] != '\0' && strcmp(date->zone_name, tzname[0]) != 0 &&
             strcmp(date->zone_name, tzname[1]) != 0)
        cause = "names of zones are ambiguous: unless it is the local one or UTC, write its offset, such as "
                "-05:00";
    else if (date->is_complete)
        cause = "the calendar has no such day, or the clocks did not show that time";
    else if (!has_year && strchr(text, ':') == NULL && strpbrk(text, DIGITS) != NULL)
        return parse_ago(text, now, &(int64_t){0});
    return error_new(ERROR_INVALID, "%s; write 10m, 14:32, \"2026-01-02 14:32:05\" or 2026-01-02T14:32:05Z",
                     cause);
}

static bool names_zone(const struct reading *reading)
{
    return reading->has_zone || reading->zone_name[0] != '\0';
}

/* One time, or one end of a span. */
struct point {
    struct moment moment;
    struct reading reading;
    bool is_local; /* the time is in the local zone, where some times occur twice */
};

static bool parse_point(const char *text, int64_t now, struct point *point)
{
    *point = (struct point){0};
    int64_t *time = &point->moment.time;
    point->moment.is_relative = call_succeeds(parse_ago(text, now, time));
    if (point->moment.is_relative || parse_unix_time(text, now, time)) return true;
    bool is_read = parse_klog(text, now, time) || parse_date(text, now, &point->reading, time) ||
                   parse_time_of_day(text, now, &point->reading, time);
    point->is_local = !names_zone(&point->reading);
    return is_read;
}

/* ---- spans ---- */

/* Parses both ends of a span. If the second end has no date, it takes that of the first, or the next day. A
 * zone or "PM" after the second end applies to both. */
static bool parse_ends(struct bytes first, const char *last, int64_t now, struct point ends[2])
{
    char text[2 * TEXT_MAX];
    struct reading clock = {0};
    const char *at = last;
    bool is_clock = parse_clock(&at, true, &clock);
    snprintf(text, sizeof(text), "%.*s%s", (int)first.size, (const char *)first.data,
             is_clock ? last + strspn(last, DIGITS ":.,") : "");
    if (!parse_point(text, now, &ends[0])) text[first.size] = '\0';
    /* "now-1M" is not a span */
    if (!parse_point(text, now, &ends[0]) || strcasecmp(text, "now") == 0) return false;
    if (!is_clock) return parse_point(last, now, &ends[1]);

    parse_zone(&at, &clock);
    struct reading end = names_zone(&clock) ? clock : ends[0].reading;
    end.parts = clock.parts;
    end.fraction = clock.fraction;
    ends[1] = (struct point){.reading = end, .is_local = !names_zone(&end)};

    int64_t begin = ends[0].moment.time, *time = &ends[1].moment.time, next_day;
    if (*at != '\0' || !time_on_day(end, begin, 0, time)) return false;
    if (*time < begin && time_on_day(end, begin, -1, &next_day) && next_day - begin <= OVERNIGHT_MAX)
        *time = next_day;
    return true;
}

static bool parse_span(const char *text, int64_t now, struct point ends[2])
{
    static const char *const signs[] = {"..", " to ", " until ", "\u2013", "\u2014", "/", "-"};
    for (size_t i = 0; i < ARRAY_COUNT(signs); i++)
        for (const char *sign = text; *sign != '\0' && (sign = strcasestr(sign + 1, signs[i])) != NULL;) {
            const char *last = sign + strlen(signs[i]);
            accept_word(&last, " ");
            if (parse_ends(bytes_of(text, (size_t)(sign - text) - (sign[-1] == ' ')), last, now, ends))
                return true;
        }
    return false;
}

static bool has_local_offset(const struct point *point)
{
    struct tm local;
    const time_t seconds = (time_t)(point->moment.time / SECOND);
    return localtime_r(&seconds, &local) != NULL && local.tm_gmtoff == point->reading.offset;
}

static struct error *parse_tidy(const char *text, int64_t now, struct moment *begin, int64_t *end)
{
    struct point ends[2];
    bool is_span = !parse_point(text, now, &ends[0]);
    const struct reading whole = ends[0].reading;
    if (is_span && (whole.is_complete || !parse_span(text, now, ends))) return explain(text, &whole, now);
    if (ends[0].reading.may_be_span && (end != NULL || !has_local_offset(&ends[0])))
        return error_new(ERROR_INVALID,
                         "the \"-\" may begin a time zone or the end of a span; write a zone like "
                         "\"03:00 -0500\", and a span like 03:00..05:00");
    if (is_span && end == NULL)
        return error_new(ERROR_INVALID, "it is a span; write one time, such as 14:32");

    for (size_t i = 0; i <= is_span; i++)
        if (ends[i].is_local) TRY(require_unambiguous(now, &ends[i].moment.time));
    *begin = ends[0].moment;
    if (!is_span) return NULL;

    if (ends[0].reading.has_clock && ends[1].reading.has_clock && ends[0].is_local != ends[1].is_local)
        return error_new(ERROR_INVALID,
                         "only one end of the span has a zone; write one, such as UTC, after both");
    if (ends[1].moment.time <= begin->time)
        return error_new(ERROR_INVALID, "the span does not end after it begins; write it like 14:32..14:40");
    *end = ends[1].moment.time;
    return NULL;
}

struct error *moment_parse_span(const char *text, int64_t now, struct moment *begin, int64_t *end)
{
    struct buf bare = {0}, quoted = {0};
    tzset();
    tidy(text, &bare);
    struct error *error = bare.size < TEXT_MAX - 1 ? parse_tidy(buf_string(&bare), now, begin, end)
                                                   : error_new(ERROR_INVALID, "it is too long");
    text_go_quote(&quoted, bytes_of(text, strnlen(text, TEXT_MAX)));
    if (error != NULL) error = error_wrap(error, "%s is not a time", buf_string(&quoted));
    buf_deinit(&quoted);
    buf_deinit(&bare);
    return error;
}

struct error *moment_parse(const char *text, int64_t now, struct moment *moment)
{
    return moment_parse_span(text, now, moment, NULL);
}

/* ---- formatting ---- */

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
