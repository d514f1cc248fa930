#include "base/wrap.h"

#include "base/text.h"

/* Whether a line may break between two characters. In Chinese, a line must not begin with closing punctuation
 * or end with opening punctuation. */
static bool may_break(uint32_t before, const char *after)
{
    static const uint32_t closing[] = U"，。、；：？！）”", opening[] = U"（“";
    uint32_t next = 0;
    text_utf8_decode(bytes_of(after, strnlen(after, 4)), &next);
    for (size_t i = 0; closing[i] != 0; i++)
        if (next == closing[i]) return false;
    return before != opening[0] && before != opening[1];
}

struct bytes wrap_next(const char **text, struct wrap wrap)
{
    const char *line = *text;
    char stop = wrap.breaks_at_newline ? '\n' : 0;
    size_t at = 0, end = 0; /* `end` is the last place where the line may break */
    for (int used = 0; line[at] != 0 && line[at] != stop;) {
        uint32_t code = 0;
        size_t size = text_utf8_decode(bytes_of(line + at, strnlen(line + at, 4)), &code);
        if (size == 0) size = 1;
        int width = wrap.width == NULL ? 1 : wrap.width(wrap.context, bytes_of(line + at, size));

        if (line[at] == ' ') end = at;
        if (used + width > wrap.columns && (wrap.keeps_long_words ? end : at) > 0) break;
        used += width;
        at += size;
        if (width == 2 && !wrap.keeps_long_words && may_break(code, line + at)) end = at;
    }

    if (line[at] == 0 || line[at] == stop || end == 0) end = at;
    *text = line + end + (wrap.breaks_at_newline && line[end] == '\n' ? 1 : strspn(line + end, " "));
    return bytes_of(line, end);
}

void wrap_append(struct buf *out, const char *text, int indent, struct wrap wrap)
{
    while (*text != 0) {
        buf_append_bytes(out, wrap_next(&text, wrap));
        if (*text != 0) buf_printf(out, "\n%*s", indent, "");
    }
}
