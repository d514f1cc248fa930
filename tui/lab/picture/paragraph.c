#include "tui/lab/picture/paragraph.h"

#include "base/text.h"

/* A line of Chinese does not begin with a closing mark, nor end with an opening one. */
static bool may_break(uint32_t before, const char *after)
{
    static const uint32_t closing[] = U"，。、；：？！）”", opening[] = U"（“";
    uint32_t next = 0;
    if (*after != 0) text_utf8_decode(bytes_of(after, strnlen(after, 4)), &next);
    for (size_t i = 0; closing[i] != 0; i++)
        if (next == closing[i]) return false;
    return before != opening[0] && before != opening[1];
}

size_t lab_wrap(const struct canvas *canvas, const char *text, int columns, const char **next)
{
    size_t at = 0, end = 0;
    int width = 0;
    while (text[at] != 0 && text[at] != '\n') {
        uint32_t code = 0;
        size_t size = text_utf8_decode(bytes_of(text + at, strnlen(text + at, 4)), &code);
        if (size == 0) size = 1;
        int more = canvas_text_width(canvas, bytes_of(text + at, size));
        if (text[at] == ' ') end = at;
        if (width + more > columns && at > 0) break;
        width += more;
        at += size;
        if (more == 2 && may_break(code, text + at)) end = at;
    }
    if (text[at] == 0 || text[at] == '\n' || end == 0) end = at;
    *next = text + end + (text[end] == '\n' ? 1 : strspn(text + end, " "));
    return end;
}

int paragraph_rows(const struct canvas *canvas, const char *text)
{
    int rows = 0;
    for (; *text != 0 && rows < CANVAS_SIZE_MAX; rows++) lab_wrap(canvas, text, canvas->width - 2, &text);
    return rows;
}

int paragraph_draw(struct canvas *canvas, int y, int rows, enum style style, const char *text)
{
    int row = 0;
    for (; *text != 0 && row < rows; row++) {
        const char *line = text;
        size_t size = lab_wrap(canvas, line, canvas->width - 2, &text);
        canvas_put(canvas, 1, y + row, canvas->width - 1, style,
                   row + 1 < rows ? bytes_of(line, size) : bytes_of(line, strcspn(line, "\n")));
    }
    return row;
}

void paragraph_append(struct buf *out, int indent, const char *text)
{
    enum { COLUMNS = 79 };
    for (bool is_first = true; text[0] != 0; is_first = false) {
        const char *line = text;
        size_t size =
            lab_wrap(&(const struct canvas){.glyphs = glyphs_get(false)}, line, COLUMNS - indent, &text);
        buf_printf(out, "%*s%.*s\n", is_first ? 0 : indent, "", (int)size, line);
    }
}
