/* The plain picture: the ring, and beside it the logs, the cut links, the clients and, if asked for, the properties. */
#include "tui/lab/picture/ring.h"

#include <sys/param.h>

enum { RING_ROWS_MAX = 23, TEXT_ROWS = 5, CLIENTS_WIDTH_MAX = 48 };

/* The text panel has a minimum height, so that the ring keeps its size from one lesson page to the next,
 * unless a text is very long. */
int plain_rows(const struct lab_frame *frame, int rows, int text)
{
    int panel = MAX(MAX(rows / 4, TEXT_ROWS), text);
    return MAX(MIN(rows - panel, RING_ROWS_MAX), ring_rows_wanted(frame));
}

static void skip_rows(struct area *area, int rows)
{
    area->y += rows;
    area->height -= rows;
}

/* Lists the groups of a network partition, or the cut links, in at most `rows` rows. Returns the rows
 * used. */
static int draw_cut_list(const struct lab_frame *frame, struct canvas *canvas, struct area area, int rows)
{
    struct lab_string cuts = lab_cuts(frame);
    if (cuts.text[0] == 0) return 0;

    struct area rest = {area.x, area.y, area.width, rows};
    draw_wrapped(canvas, &rest, STYLE_BAD,
                 lab_printf("%s %s  %s", signs_of(canvas)->wall, lab_text(SAY_CUT), cuts.text).text);
    return rest.y - area.y;
}

struct area plain_draw_side(const struct lab_picture *picture, struct canvas *canvas, struct area area,
                            struct lab_places *places)
{
    const struct lab_frame *frame = picture->frame;
    draw_logs(picture, canvas, area, area.width < 48 ? CELL_MIN : CELL_WIDE, places);
    skip_rows(&area, 1 + (int)frame->members);

    int width = MIN(area.width, CLIENTS_WIDTH_MAX), calls = clients_shown(frame);
    int kept_for_clients = calls > 0 ? clients_rows(1, width) : 0;
    skip_rows(&area, draw_cut_list(frame, canvas, area, MAX(area.height - kept_for_clients, 1)));
    if (calls == 0) return area;

    clients_draw(frame, canvas, (struct area){area.x, area.y, width, area.height}, places);
    skip_rows(&area, clients_rows(calls, width));
    return area;
}

bool plain_draw(const struct lab_picture *picture, struct canvas *canvas, struct area area,
                struct lab_places *places)
{
    int width = MAX(MIN(area.width * 11 / 20, 4 * area.height), RING_WIDTH_MIN);
    struct area side = {width + 1, area.y, area.width - width - 1, area.height};
    ring_draw(picture, canvas, (struct area){0, area.y, width, area.height}, false, places);
    struct area rest = plain_draw_side(picture, canvas, side, places);
    if (!picture->shows_properties || rest.height < LAB_SAFETY_PROPERTIES) return false;

    for (enum lab_property i = 0; i < LAB_SAFETY_PROPERTIES; i++)
        draw_property(picture->frame, i, false, canvas, side.x + LOG_LABEL_WIDTH,
                      area.y + area.height - LAB_SAFETY_PROPERTIES + (int)i);
    return true;
}
