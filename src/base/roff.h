/* roff: writes text into a manual page. */
#ifndef BASE_ROFF_H
#define BASE_ROFF_H

#include "base/buf.h"

/* Appends the text, and escapes what roff would take for markup. */
static inline void roff_text(struct buf *out, const char *text)
{
    for (; *text != 0; text++) {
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
}

#endif
