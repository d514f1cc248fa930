#include "tui/views/stream_value.h"

#include "tui/data/diff.h"

enum {
    START_SHOWN = 10,           /* columns at the start of a value that are always shown */
    CONTEXT_BEFORE_CHANGE = 10, /* columns of unchanged text shown before a change */
};

/* Returns the longest suffix of the text that fits into `room` columns. */
static struct bytes end_of(const struct canvas *canvas, struct bytes text, int room)
{
    size_t most = (size_t)room * CANVAS_CELL_CHARACTERS;
    if (text.size > most) text = bytes_of(text.data + text.size - most, most);
    while (canvas_text_width(canvas, text) > room) text = bytes_skip(text, 1);
    while (text.size > 0 && (text.data[0] & 0xc0) == 0x80) text = bytes_skip(text, 1);
    return text;
}

/* Draws the unchanged text before a change. Unless `has_room` is set, shortens it to its first `start` and last
 * CONTEXT_BEFORE_CHANGE columns. Returns the number of columns used. */
static int draw_unchanged(struct canvas *canvas, int x, int y, int width, struct bytes same, int start,
                          bool has_room)
{
    if (has_room || canvas_text_width(canvas, same) <= start + 1 + CONTEXT_BEFORE_CHANGE)
        return canvas_put(canvas, x, y, width, STYLE_DIM, same);
    int used = canvas_put(canvas, x, y, start + 1 < width ? start + 1 : width, STYLE_DIM, same);
    return used + canvas_put(canvas, x + used, y, width - used, STYLE_DIM,
                             end_of(canvas, same, CONTEXT_BEFORE_CHANGE));
}

/* Draws one change, such as 500 -> 800, and returns its width. The old text gets at most half of `width`. */
static int draw_change(struct canvas *canvas, int x, int y, int width, const struct diff_change *change)
{
    int end = x + width, start = x;
    x += canvas_put(canvas, x, y, (end - x) / 2, STYLE_BAD, change->before);
    x += canvas_put(canvas, x, y, end - x, STYLE_DIM, bytes_from_string(canvas->glyphs->arrow));
    return x + canvas_put(canvas, x, y, end - x, STYLE_GOOD, change->after) - start;
}

/* Returns the width of a value with all its changes drawn inline. */
static int changes_width(const struct canvas *canvas, struct bytes before, struct bytes after)
{
    int width = 0, arrow = canvas_text_width(canvas, bytes_from_string(canvas->glyphs->arrow));
    while (after.size + before.size > 0 && width <= canvas->width) {
        struct diff_change change = diff_next(&before, &after);
        width += canvas_text_width(canvas, change.same);
        if (change.before.size + change.after.size > 0)
            width +=
                canvas_text_width(canvas, change.before) + arrow + canvas_text_width(canvas, change.after);
    }
    return width;
}

/* Draws a value with its changes inline, as in {"rps":500 -> 800,"on":true}. */
static void draw_changes(struct canvas *canvas, int x, int y, int width, const struct stream_event *event)
{
    struct bytes before = buf_bytes(&event->before.value), after = buf_bytes(&event->after.value);
    bool has_room = changes_width(canvas, before, after) <= width;
    int start = width >= 2 * (START_SHOWN + CONTEXT_BEFORE_CHANGE) ? START_SHOWN : START_SHOWN / 2;
    for (int end = x + width; x < end && after.size + before.size > 0; start = 0) {
        struct diff_change change = diff_next(&before, &after);
        bool is_last = change.before.size + change.after.size == 0;
        if (is_last) {
            canvas_put(canvas, x, y, end - x, STYLE_DIM, change.same);
            return;
        }
        x += draw_unchanged(canvas, x, y, end - x, change.same, start, has_room);
        x += draw_change(canvas, x, y, end - x, &change);
    }
}

void stream_value_draw(struct canvas *canvas, int x, int y, int width, const struct stream_event *event)
{
    bool is_put = stream_event_is_put(event), has_before = event->before.version > 0;
    if (event->summary.size > 0)
        canvas_put(canvas, x, y, width, is_put ? STYLE_NORMAL : STYLE_DIM, buf_bytes(&event->summary));
    else if (!is_put)
        canvas_put(canvas, x, y, width, STYLE_DIM, buf_bytes(&event->before.value));
    else if (has_before && !bytes_equal(buf_bytes(&event->before.value), buf_bytes(&event->after.value)))
        draw_changes(canvas, x, y, width, event);
    else
        canvas_put(canvas, x, y, width, has_before ? STYLE_DIM : STYLE_NORMAL,
                   buf_bytes(&event->after.value));
}
