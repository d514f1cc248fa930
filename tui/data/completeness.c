#include "tui/data/completeness.h"

#include <stdarg.h>
#include <stdio.h>

#define SET_TEXT(completeness, format)                                                                       \
    do {                                                                                                     \
        va_list arguments;                                                                                   \
        va_start(arguments, format);                                                                         \
        vsnprintf((completeness).text, sizeof((completeness).text), format, arguments);                      \
        va_end(arguments);                                                                                   \
    } while (0)

struct completeness completeness_reading(double fraction, const char *format, ...)
{
    struct completeness made = {.state = COMPLETENESS_READING, .fraction = fraction};
    SET_TEXT(made, format);
    return made;
}

struct completeness completeness_complete(void)
{
    return (struct completeness){.state = COMPLETENESS_COMPLETE};
}

struct completeness completeness_within(const char *format, ...)
{
    struct completeness made = completeness_complete();
    SET_TEXT(made, format);
    return made;
}

struct completeness completeness_stopped(const char *key, const char *format, ...)
{
    struct completeness made = {.state = COMPLETENESS_STOPPED, .key = key};
    SET_TEXT(made, format);
    return made;
}

struct completeness completeness_refused(const char *format, ...)
{
    struct completeness made = {.state = COMPLETENESS_REFUSED};
    SET_TEXT(made, format);
    return made;
}

struct completeness completeness_stale(const char *key, const char *format, ...)
{
    struct completeness made = {.state = COMPLETENESS_STALE, .key = key};
    SET_TEXT(made, format);
    return made;
}

struct completeness completeness_of_prefix(const struct access *access, struct bytes prefix)
{
    enum access_share share = access_to_prefix(access, prefix);
    if (share == ACCESS_TO_ALL) return completeness_complete();

    struct buf text = {0};
    access_describe(access, &text);
    struct completeness made = completeness_within("%s", buf_string(&text));
    if (share == ACCESS_TO_NONE) made.state = COMPLETENESS_REFUSED;
    buf_deinit(&text);
    return made;
}

struct completeness completeness_worse(struct completeness a, struct completeness b)
{
    static const int severity[] = {[COMPLETENESS_COMPLETE] = 0,
                                   [COMPLETENESS_STALE] = 1,
                                   [COMPLETENESS_READING] = 2,
                                   [COMPLETENESS_STOPPED] = 3,
                                   [COMPLETENESS_REFUSED] = 4};
    if (a.state == b.state) return a.text[0] != 0 ? a : b;
    return severity[a.state] > severity[b.state] ? a : b;
}

void completeness_write(const struct completeness *completeness, struct buf *out)
{
    static const struct {
        const char *word, *separator;
    } openings[] = {[COMPLETENESS_READING] = {"reading", " "},
                    [COMPLETENESS_COMPLETE] = {"", ""},
                    [COMPLETENESS_STOPPED] = {"stopped", ": "},
                    [COMPLETENESS_REFUSED] = {"refused", ": "},
                    [COMPLETENESS_STALE] = {"stale", ": "}};
    buf_append_string(out, openings[completeness->state].word);
    if (completeness->text[0] != 0)
        buf_printf(out, "%s%s", openings[completeness->state].separator, completeness->text);

    /* Show at most 99%, because 100% would look finished. */
    if (completeness->fraction > 0)
        buf_printf(out, ", %d%%", completeness->fraction < 1 ? (int)(completeness->fraction * 100) : 99);
    if (completeness->key != NULL) buf_printf(out, "; %s", completeness->key);
}

void completeness_write_empty(const struct completeness *completeness, const char *none, struct buf *out)
{
    if (completeness->state == COMPLETENESS_COMPLETE) {
        buf_append_string(out, none);
        return;
    }
    completeness_write(completeness, out);
    if (completeness->fraction > 0) buf_append_string(out, ", none so far");
}
