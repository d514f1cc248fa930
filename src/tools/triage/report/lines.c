#include "tools/triage/report/lines.h"

#include "base/escape.h"
#include "tools/triage/finding.h"

#include <stdarg.h>

void lines_add(struct buf *out, const char *format, ...)
{
    struct buf line = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&line, format, arguments);
    va_end(arguments);
    escape_line(out, buf_bytes(&line));
    buf_append_byte(out, '\n');
    buf_deinit(&line);
}

void lines_add_part(struct buf *out, const char *label, const char *text)
{
    for (; text[0] != 0; label = "") {
        struct bytes line = finding_next_step(&text);
        lines_add(out, LINES_LABEL "%.*s", label, (int)line.size, (const char *)line.data);
    }
}
