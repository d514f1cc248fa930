#include "tui/lab/picture/paragraph.h"

#include "base/wrap.h"

static int character_width(const void *canvas, struct bytes character)
{
    return canvas_text_width(canvas, character);
}

struct bytes paragraph_next_line(const struct canvas *canvas, const char **text, int columns)
{
    const struct wrap wrap = {.columns = columns,
                              .breaks_at_newline = true,
                              .width = character_width,
                              .context = canvas};
    return wrap_next(text, wrap);
}

int paragraph_rows(const struct canvas *canvas, const char *text)
{
    int rows = 0;
    for (; *text != 0 && rows < CANVAS_SIZE_MAX; rows++)
        paragraph_next_line(canvas, &text, canvas->width - 2);
    return rows;
}

int paragraph_draw(struct canvas *canvas, int y, int rows, enum style style, const char *text)
{
    int row = 0;
    for (; *text != 0 && row < rows; row++) {
        const char *line = text;
        struct bytes part = paragraph_next_line(canvas, &text, canvas->width - 2);
        canvas_put(canvas, 1, y + row, canvas->width - 1, style,
                   row + 1 < rows ? part : bytes_of(line, strcspn(line, "\n")));
    }
    return row;
}

void paragraph_append(struct buf *out, int indent, const char *text)
{
    enum { COLUMNS = 79 };
    const struct canvas canvas = {.glyphs = glyphs_get(false)};
    for (int margin = 0; *text != 0; margin = indent) {
        struct bytes line = paragraph_next_line(&canvas, &text, COLUMNS - indent);
        buf_printf(out, "%*s%.*s\n", margin, "", (int)line.size, (const char *)line.data);
    }
}
