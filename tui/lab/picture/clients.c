/* Draws the box with the clients' newest requests and their answers. */
#include "tui/lab/picture/draw_internal.h"

#include <sys/param.h>

enum { CALLS_MAX = 2, FRAME_ROWS = 2 };

/* In a narrow box, the answer goes below its request. */
static int rows_per_call(int width)
{
    return width >= CLIENTS_WIDE ? 1 : 2;
}

int clients_shown(const struct lab_frame *frame)
{
    return (int)MIN(frame->call_count, CALLS_MAX);
}

int clients_rows(int calls, int width)
{
    return FRAME_ROWS + calls * rows_per_call(width);
}

static void draw_request(const struct lab_call *call, struct canvas *canvas, int x, int y, int columns)
{
    struct lab_string target = lab_printf("%s%s", canvas->glyphs->arrow, lab_name(call->member));
    int width = canvas_text_width(canvas, bytes_from_string(target.text));
    canvas_left(canvas, x, y, columns - width, STYLE_NORMAL, lab_call_request(call).text);
    canvas_left(canvas, x + columns - width, y, width, STYLE_ACCENT, target.text);
}

static void draw_answer(const struct lab_call *call, struct canvas *canvas, int x, int y, int columns)
{
    enum style style = call->state == LAB_CALL_WAITS    ? STYLE_WARNING
                       : call->state < LAB_CALL_TIMEOUT ? STYLE_GOOD
                                                        : STYLE_BAD;
    canvas_left(canvas, x + 1, y, columns - 1, style, lab_call_answer(call).text);
}

void clients_draw(const struct lab_frame *frame, struct canvas *canvas, struct area box,
                  struct lab_places *places)
{
    int rows = rows_per_call(box.width), inside = box.width - 2;
    int calls = MIN(clients_shown(frame), (box.height - FRAME_ROWS) / rows);
    if (calls <= 0) return;

    box.height = clients_rows(calls, box.width);
    draw_box(canvas, box, STYLE_ACCENT, false);
    canvas_printf(canvas, box.x + 1, box.y, STYLE_ACCENT, "%s ", lab_text(SAY_CLIENT));
    places->parts |= 1U << LAB_PART_CLIENT;

    for (int i = 0; i < calls; i++) {
        const struct lab_call *call = &frame->calls[calls - 1 - i];
        int x = box.x + 1, y = box.y + 1 + rows * i;
        if (rows == 1) {
            draw_request(call, canvas, x, y, inside / 2);
            draw_answer(call, canvas, x + inside / 2, y, inside - inside / 2);
        } else {
            draw_request(call, canvas, x, y, inside);
            draw_answer(call, canvas, x, y + 1, inside);
        }
    }
}
