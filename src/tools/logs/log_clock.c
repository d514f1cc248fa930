#include "tools/logs/log_clock.h"

#include "base/array.h"
#include "base/duration.h"
#include "tools/logs/scan.h"

#include <stdlib.h>
#include <strings.h>
#include <time.h>

enum { YEAR_MIN = 1970, YEAR_MAX = 2200, MONTH_NAME_MAX = 16, EPOCH_DIGITS = 10, AMBIGUOUS = -1 };

#define ZONE_STEP  (15 * MINUTE)
#define ZONE_SPAN  (26 * HOUR)
#define FRAME_LAG  (5 * MINUTE) /* how long after a record its frame may have been written */
#define MEAN_MONTH (2629746 * SECOND)

/* ---- Parsing timestamps ---- */

static int number_at(const char *at, ptrdiff_t digits)
{
    int number = 0;
    while (digits-- > 0) number = number * 10 + (*at++ - '0');
    return number;
}

/* Adds the digits at `at` to stamp->time, and returns their end. `unit` is the place value of the first digit. */
static const char *add_digits(const char *at, int64_t unit, struct log_stamp *stamp)
{
    for (; scan_is_digit(*at); at++, unit /= 10) stamp->time += (*at - '0') * unit;
    return at;
}

static const char *read_time_of_day(const char *text, struct log_stamp *stamp)
{
    const char *at = scan_over(text, "##:##:##");
    if (at == NULL) return NULL;
    int hour = number_at(text, 2), minute = number_at(text + 3, 2), second = number_at(text + 6, 2);
    if (hour > 23 || minute > 59 || second > 60) return NULL;

    stamp->time = hour * HOUR + minute * MINUTE + second * SECOND;
    stamp->has_fraction = scan_over(at, ".#") != NULL || (scan_over(at, ",###") != NULL && at[4] == ' ');
    return stamp->has_fraction ? add_digits(at + 1, SECOND / 10, stamp) : at;
}

static const char *read_zone_name(const char *at, struct log_stamp *stamp)
{
    static const struct {
        const char *name;
        int hours;
    } zones[] = {{"UTC", 0},  {"GMT", 0},  {"CET", 1},  {"CEST", 2},        {"EET", 2},
                 {"EEST", 3}, {"MSK", 3},  {"HKT", 8},  {"JST", 9},         {"KST", 9},
                 {"EST", -5}, {"EDT", -4}, {"MST", -7}, {"MDT", -6},        {"PST", -8},
                 {"PDT", -7}, {"BST", 1},  {"CDT", -5}, {"CST", AMBIGUOUS}, {"IST", AMBIGUOUS}};
    if (at[0] != ' ' || at[1] < 'A' || at[1] > 'Z' || at[2] == ' ') return at;

    for (size_t i = 0; i < ARRAY_COUNT(zones); i++) {
        const char *end = scan_over(at + 1, zones[i].name);
        if (end == NULL || scan_is_in_word(*end) || *end == '-') continue;
        if (!stamp->has_zone && zones[i].hours != AMBIGUOUS) {
            stamp->has_zone = true;
            stamp->offset = zones[i].hours * HOUR;
        }
        return end;
    }
    return at;
}

static const char *read_zone(const char *at, struct log_stamp *stamp)
{
    stamp->has_zone = *at == 'Z';
    if (stamp->has_zone) return at + 1;

    const char *sign = at + (*at == ' ');
    const char *end = *sign == '+' || *sign == '-' ? SCAN_OVER_ANY(sign + 1, "##:##", "####", "##") : NULL;
    if (end == NULL || scan_is_digit(*end) || number_at(sign + 1, 2) > 14) return read_zone_name(at, stamp);

    int64_t offset = number_at(sign + 1, 2) * HOUR + (end > sign + 3 ? number_at(end - 2, 2) * MINUTE : 0);
    stamp->has_zone = true;
    stamp->offset = *sign == '-' ? -offset : offset;
    return read_zone_name(end, stamp);
}

static const char *read_numeric(const char *text, struct log_stamp *stamp)
{
    const char *at = SCAN_OVER_ANY(text + 4, "-##-##", "/##/##");
    if (at == NULL) return NULL;
    stamp->form = text[4] == '-' ? LOG_STAMP_ISO : LOG_STAMP_GO;
    stamp->year = number_at(text, 4);
    stamp->month = number_at(text + 5, 2);
    stamp->day = number_at(text + 8, 2);

    at = read_time_of_day(*at == 'T' ? at + 1 : scan_blanks(at), stamp);
    return at == NULL || stamp->year == 0 || stamp->month == 0 ? NULL : read_zone(at, stamp);
}

static const char *read_klog(const char *text, struct log_stamp *stamp)
{
    *stamp = (struct log_stamp){.form = LOG_STAMP_KLOG,
                                .month = number_at(text, 2),
                                .day = number_at(text + 2, 2)};
    return read_time_of_day(text + 5, stamp);
}

/* Reads a Unix time. Only the years 2001 to 2065 are accepted, so that few other numbers pass for one. */
static const char *read_epoch(const char *text, ptrdiff_t digits, struct log_stamp *stamp)
{
    const int64_t first_unit = 1000000000 * SECOND;
    if (*text != '1' && *text != '2') return NULL;
    *stamp = (struct log_stamp){LOG_STAMP_EPOCH, YEAR_MIN, 1, 1, .has_zone = true, .has_fraction = true};

    const char *at = add_digits(text, first_unit, stamp);
    if (digits == 1) return SCAN_OVER_ANY(add_digits(at + 1, first_unit / 10, stamp), "e+09", "e9", "E9");
    if (digits > EPOCH_DIGITS) return digits == 13 || digits == 16 || digits == 19 ? at : NULL;
    stamp->has_fraction = *at == '.';
    return *at == '.' ? add_digits(at + 1, SECOND / 10, stamp) : at;
}

/* Returns the month, from 1, for its name in one of several languages; 0 if it is unknown. */
static int month_of(const char *name)
{
    enum { NAMES_MAX = 8 };
    static const char *const months[12][NAMES_MAX] = {{"jan", "ene", "gen", "янв"},
                                                      {"feb", "fév", "fev", "фев"},
                                                      {"mar", "mär", "mrt", "мар"},
                                                      {"apr", "avr", "abr", "апр"},
                                                      {"may", "mai", "mag", "mei", "maj", "мая", "май"},
                                                      {"jun", "juin", "giu", "июн"},
                                                      {"jul", "juil", "lug", "июл"},
                                                      {"aug", "aoû", "ago", "авг"},
                                                      {"sep", "set", "сен"},
                                                      {"oct", "okt", "ott", "out", "окт"},
                                                      {"nov", "ноя"},
                                                      {"dec", "dez", "déc", "dic", "дек"}};
    if (scan_is_digit(*name)) return number_at(name, scan_digits(name) - name);

    for (int month = 0; month < 12; month++)
        for (const char *const *start = months[month]; *start != NULL; start++)
            if ((**start | ' ') == (*name | ' ') && strncasecmp(name, *start, strlen(*start)) == 0)
                return month + 1;
    return 0;
}

/* Reads a syslog timestamp. In Chinese, Japanese and Korean, the month's name begins with its number. */
static const char *read_syslog(const char *text, struct log_stamp *stamp)
{
    const char *at = scan_digits(text);
    if (at > text && (at - text > 2 || (*at & 0x80) == 0)) return NULL;
    while (at - text < MONTH_NAME_MAX && scan_is_in_word(*at) && !scan_is_digit(*at)) at++;
    if (at - text < 3) return NULL;

    at += *at == '.';
    const char *day = scan_blanks(at), *end = day > at ? SCAN_OVER_ANY(day, "## ", "# ") : NULL;
    at = end == NULL ? NULL : read_time_of_day(end, stamp);
    if (at == NULL) return NULL;

    stamp->form = LOG_STAMP_SYSLOG;
    stamp->month = month_of(text);
    stamp->day = number_at(day, end - 1 - day);
    if (stamp->month == 0 || SCAN_OVER_ANY(at, " 20##]", " 20## ") == NULL) return at;
    stamp->year = number_at(at + 1, 4);
    return at + 5;
}

const char *log_stamp_read(const char *text, struct log_stamp *stamp)
{
    struct log_stamp read = {0};
    ptrdiff_t digits = scan_digits(text) - text;
    const char *end;
    if (digits == 4)
        end = text[4] == ' ' ? read_klog(text, &read) : read_numeric(text, &read);
    else if (digits >= EPOCH_DIGITS || (digits == 1 && text[1] == '.'))
        end = read_epoch(text, digits, &read);
    else
        end = read_syslog(text, &read);

    if (end == NULL || read.month > 12 || read.day < 1 || read.day > 31) return NULL;
    if (read.year != 0 && (read.year < YEAR_MIN || read.year > YEAR_MAX)) return NULL;
    *stamp = read;
    return end;
}

/* ---- Inferring year and zone. A "civil" time is a local clock reading, counted as if it were UTC. ---- */

/* Returns the stamp's civil time in the given month. `months` counts from January of the year 0. */
static int64_t civil_time_in_month(int months, const struct log_stamp *stamp)
{
    enum { DAYS_BEFORE_1970 = 719469 };
    /* Count years from March, so that the leap day is the last day of the year. */
    int year = (months - 2) / 12, month = (months - 2) % 12;
    int days = year * 365 + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 + stamp->day;
    return (days - DAYS_BEFORE_1970) * DAY + stamp->time;
}

/* Fills in a missing year or month so that the time comes closest to `near`. */
static int64_t civil_time_near(const struct log_stamp *stamp, int64_t near)
{
    if (stamp->year != 0) return civil_time_in_month(stamp->year * 12 + stamp->month - 1, stamp);

    int months = YEAR_MIN * 12 + (int)(near > 0 ? near / MEAN_MONTH : 0), step = stamp->month == 0 ? 1 : 12;
    if (months > YEAR_MAX * 12) months = YEAR_MAX * 12;
    if (stamp->month != 0) months += stamp->month - 1 - months % 12;

    int64_t best = civil_time_in_month(months, stamp);
    for (int other = months - step; other <= months + step; other += 2 * step)
        if (llabs(civil_time_in_month(other, stamp) - near) < llabs(best - near))
            best = civil_time_in_month(other, stamp);
    return best;
}

static int64_t infer_civil_time(const struct log_clock *clock, const struct log_stamp *stamp)
{
    int64_t civil = civil_time_near(stamp, clock->recent);
    if (stamp->year != 0 || clock->knows_year) return civil;
    if (clock->recent != 0 && llabs(civil - clock->recent) < MEAN_MONTH) return civil;

    /* Assume that the line is from the twelve months before the file was last written. */
    return civil_time_near(stamp, clock->modified + 2 * DAY - 6 * MEAN_MONTH);
}

static int64_t local_offset(struct log_clock *clock, int64_t civil)
{
    if (civil / ZONE_STEP != clock->local_quarter) {
        struct tm parts;
        time_t seconds = civil / SECOND;
        gmtime_r(&seconds, &parts);
        parts.tm_isdst = -1;
        clock->local_quarter = civil / ZONE_STEP;
        clock->local_offset = (seconds - mktime(&parts)) * SECOND;
    }
    return clock->local_offset;
}

/* Infers the time zone in which a stamp without one would be close to `wall`. */
static struct log_zone infer_zone(const struct log_stamp *stamp, int64_t wall)
{
    if (stamp->form == LOG_STAMP_NONE || stamp->has_zone) return (struct log_zone){0};
    int64_t ahead = civil_time_near(stamp, wall) - wall;
    int64_t offset = (ahead + (ahead < 0 ? -ZONE_STEP : ZONE_STEP) / 2) / ZONE_STEP * ZONE_STEP;
    return (struct log_zone){llabs(offset) <= ZONE_SPAN && llabs(ahead - offset) <= FRAME_LAG, offset};
}

static void resolve_stamp(struct log_clock *clock, const struct log_stamp *stamp, struct log_zone zone,
                          struct log_line *line)
{
    int64_t civil = infer_civil_time(clock, stamp);
    line->lacks_zone = !stamp->has_zone && !zone.is_known;
    line->wall = civil - (stamp->has_zone ? stamp->offset
                          : zone.is_known ? zone.offset
                                          : local_offset(clock, civil));
}

static void resolve_by_record(struct log_clock *clock, const struct log_stamp *own,
                              const struct log_stamp *frame, struct log_line *line)
{
    resolve_stamp(clock, own, clock->own, line);
    if (!own->has_zone) return;

    struct log_zone zone = infer_zone(frame, line->wall);
    if (zone.is_known) clock->frame = zone;
    if (own->form != LOG_STAMP_EPOCH) clock->own = (struct log_zone){true, own->offset};
    if (own->has_fraction || !frame->has_zone) return;

    int64_t finer = infer_civil_time(clock, frame) - frame->offset;
    if (finer > line->wall && finer - line->wall < 2 * SECOND) line->wall = finer;
}

/* Takes the zone from the frame, but the exact time from the record, since the frame is written a little later. */
static void resolve_by_frame(struct log_clock *clock, const struct log_stamp *own,
                             const struct log_stamp *frame, struct log_line *line)
{
    resolve_stamp(clock, frame, clock->frame, line);

    struct log_zone zone = infer_zone(own, line->wall);
    if (!zone.is_known) {
        if (own->year != 0 && !frame->has_zone) resolve_stamp(clock, own, clock->own, line);
        return;
    }
    if (!line->lacks_zone) clock->own = zone;

    int64_t wall = civil_time_near(own, line->wall) - zone.offset;
    if (own->has_fraction || llabs(line->wall - wall) >= 2 * SECOND) line->wall = wall;
}

void log_clock_resolve(struct log_clock *clock, const struct log_stamp *own, const struct log_stamp *frame,
                       struct log_line *line)
{
    if (own->year != 0 && frame->year == 0) clock->recent = civil_time_near(own, 0);
    clock->knows_year |= own->year != 0 || frame->year != 0;

    bool has_frame = frame->form != LOG_STAMP_NONE && (frame->month != 0 || clock->recent != 0);
    if (has_frame && !own->has_zone)
        resolve_by_frame(clock, own, frame, line);
    else if (own->form != LOG_STAMP_NONE)
        resolve_by_record(clock, own, frame, line);
    else
        return;

    if (line->wall < 0) line->wall = 0;
    line->lacks_year = !clock->knows_year;
    clock->recent = line->wall;
}

void log_clock_learn(struct log_clock *clock, const struct log_clock *later)
{
    if (!clock->own.is_known) clock->own = later->own;
    if (!clock->frame.is_known) clock->frame = later->frame;
    if (!clock->knows_year && later->knows_year) {
        clock->knows_year = true;
        clock->recent = later->recent;
    }
}
