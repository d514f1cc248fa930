/* roff: writes text into a manual page. */
#ifndef BASE_ROFF_H
#define BASE_ROFF_H

#include "base/buf.h"

/* Like buf_printf, but escapes hyphens, quotes and backslashes, also in the format. */
__attribute__((format(printf, 2, 3))) static inline void roff_printf(struct buf *out, const char *format, ...)
{
    struct buf plain = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&plain, format, arguments);
    va_end(arguments);

    for (const char *text = buf_string(&plain); *text != 0; text++) {
        if (*text == '-')
            buf_append_string(out, "\\-");
        else if (*text == '\\')
            buf_append_string(out, "\\\\");
        else if (*text == '\'')
            buf_append_string(out, "\\(aq");
        else if (*text == '`')
            buf_append_string(out, "\\(ga");
        else
            buf_append_byte(out, (uint8_t)*text);
    }
    buf_deinit(&plain);
}

#endif
