/* scan: inline helpers for parsing C strings by hand. Unlike <ctype.h>, they do not depend on the locale. */
#ifndef TOOLS_LOGS_SCAN_H
#define TOOLS_LOGS_SCAN_H

#include "base/bytes.h"

static inline bool scan_is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static inline bool scan_is_letter(char c)
{
    return (c | ' ') >= 'a' && (c | ' ') <= 'z';
}

static inline bool scan_is_blank(char c)
{
    return c == ' ' || c == '\t';
}

/* A letter, a digit, or a byte of a character beyond ASCII. */
static inline bool scan_is_in_word(char c)
{
    return scan_is_letter(c) || scan_is_digit(c) || (c & 0x80) != 0;
}

/* scan_blanks, scan_digits and scan_to_blank return the first character that they do not skip, which may be
 * `at`. */

static inline const char *scan_blanks(const char *at)
{
    while (scan_is_blank(*at)) at++;
    return at;
}

static inline const char *scan_digits(const char *at)
{
    while (scan_is_digit(*at)) at++;
    return at;
}

static inline const char *scan_to_blank(const char *at)
{
    while (*at != 0 && !scan_is_blank(*at)) at++;
    return at;
}

/* Returns what follows the prefix `start`, or NULL if `at` lacks it. In `start`, # matches any digit. */
static inline const char *scan_over(const char *at, const char *start)
{
    for (; *start != 0; at++, start++)
        if (*start == '#' ? !scan_is_digit(*at) : *at != *start) return NULL;
    return at;
}

/* Like scan_over, for the first prefix that matches in a NULL-terminated list. */
static inline const char *scan_over_any(const char *at, const char *const *starts)
{
    const char *end = NULL;
    while (end == NULL && *starts != NULL) end = scan_over(at, *starts++);
    return end;
}

#define SCAN_OVER_ANY(at, ...) scan_over_any(at, (const char *const[]){__VA_ARGS__, NULL})

#endif
