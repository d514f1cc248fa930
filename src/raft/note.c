#include "raft/note.h"

#include "base/buf.h"

void raft_note(const struct logger *logger, enum log_level level, enum log_code code, const char *file,
               int line, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    const struct log_field field = log_code_field(code);
    log_emit(logger, level, file, line, buf_string(&text), &field, 1);
    buf_deinit(&text);
}
