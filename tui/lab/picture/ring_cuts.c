/* Draws what separates the members of the ring: a line between the groups of a partition, and a mark on each other
 * link that is cut.
 *
 * Every point of the picture belongs to the group of the nearest member, and the line runs where two such territories
 * meet. So it needs no knowledge of the ring's shape or of the number of groups. */
#include "tui/lab/picture/ring.h"

#include <math.h>
#include <sys/param.h>

/* The directions in which a line leaves a cell. */
enum { UP = 1, DOWN = 2, LEFT = 4, RIGHT = 8 };

enum { MARK_REACH = 12 };

/* Returns how far the upper left corner of a cell is from a box. Any difference in rows outweighs all columns, and a
 * box above wins a tie. That makes the borders straight and level, where a true distance would give stairs. */
static int distance_to(struct area box, int x, int y)
{
    int columns = MAX(MAX(box.x - x, x - box.x - box.width), 0);
    int half_rows = y < box.y ? 2 * (box.y - y) + 1 : 2 * MAX(y - box.y - box.height, 0);
    return half_rows * CANVAS_SIZE_MAX + columns;
}

/* Returns the group that owns the upper left corner of a cell. */
static size_t group_at(const struct ring *ring, int x, int y)
{
    size_t nearest = 0;
    for (size_t i = 1; i < ring->picture->frame->members; i++)
        if (distance_to(ring->boxes[i], x, y) < distance_to(ring->boxes[nearest], x, y)) nearest = i;
    return ring->picture->order.group[nearest];
}

/* A line leaves a cell through each side whose two corners belong to different groups. */
static unsigned directions_at(const struct ring *ring, int x, int y)
{
    size_t top_left = group_at(ring, x, y), top_right = group_at(ring, x + 1, y);
    size_t bottom_left = group_at(ring, x, y + 1), bottom_right = group_at(ring, x + 1, y + 1);
    return (top_left != top_right ? UP : 0U) | (bottom_left != bottom_right ? DOWN : 0U) |
           (top_left != bottom_left ? LEFT : 0U) | (top_right != bottom_right ? RIGHT : 0U);
}

static const char *line_glyph(const struct canvas *canvas, unsigned directions)
{
    static const char *const lines[] = {" ", "╹", "╻", "┃", "╸", "┛", "┓", "┫",
                                        "╺", "┗", "┏", "┣", "━", "┻", "┳", "╋"};
    return canvas->glyphs->ascii ? signs_of(canvas)->wall : lines[directions];
}

static void draw_partition(struct ring *ring)
{
    const struct area bounds = ring->placement.bounds;
    for (int y = bounds.y; y < bounds.y + bounds.height; y++)
        for (int x = bounds.x; x < bounds.x + bounds.width; x++) {
            unsigned directions = directions_at(ring, x, y);
            if (directions == 0 || !placement_is_free(&ring->placement, (struct point){x, y})) continue;

            canvas_text(ring->canvas, x, y, STYLE_BAD, line_glyph(ring->canvas, directions));
            placement_reserve(&ring->placement, (struct area){x, y, 1, 1});
        }
}

static const char *arrow_between(const struct ring *ring, int sender, int receiver)
{
    static const char *const arrows[2][8] = {{"→", "↘", "↓", "↙", "←", "↖", "↑", "↗"},
                                             {">", ">", "v", "<", "<", "<", "^", ">"}};
    const struct area *from = &ring->boxes[sender], *to = &ring->boxes[receiver];
    long eighth = lround(atan2(2.5 * (to->y - from->y), to->x - from->x) / (M_PI / 4));
    return arrows[ring->canvas->glyphs->ascii][(eighth + 8) % 8];
}

/* Draws `text` at the free place nearest to `middle`. Returns false if there is none within MARK_REACH. */
static bool draw_mark(struct ring *ring, struct point middle, const char *text)
{
    int width = canvas_text_width(ring->canvas, bytes_from_string(text));
    struct area mark = {middle.x - width / 2, middle.y, width, 1};
    if (!placement_claim(&ring->placement, &mark, MARK_REACH)) return false;

    canvas_text(ring->canvas, mark.x, mark.y, STYLE_BAD, text);
    return true;
}

/* Marks a cut link in its middle, with an arrow if only this direction is cut. A projector has no list of the cut
 * links, so there the mark names both ends if it can. */
static void draw_cut_link(struct ring *ring, int sender, int receiver)
{
    bool is_one_way = !ring->picture->frame->cut[receiver][sender];
    /* a link that is cut both ways is marked once, from its lower-numbered end */
    if (!is_one_way && sender > receiver) return;

    const char *cross = signs_of(ring->canvas)->wall;
    struct point middle = ring_point_on(ring_link_of(ring, sender, receiver), 0.5);
    struct lab_string named = lab_printf("%s%s%s%s", lab_name(sender), cross,
                                         is_one_way ? ring->canvas->glyphs->arrow : "", lab_name(receiver));
    if (ring->picture->is_projected && draw_mark(ring, middle, named.text)) return;
    draw_mark(ring, middle,
              lab_printf("%s%s", cross, is_one_way ? arrow_between(ring, sender, receiver) : "").text);
}

void ring_draw_cuts(struct ring *ring)
{
    const struct lab_frame *frame = ring->picture->frame;
    if (ring->picture->order.groups > 1) draw_partition(ring);

    for (int a = 0; a < (int)frame->members; a++)
        for (int b = 0; b < (int)frame->members; b++)
            if (frame->cut[a][b] && ring->picture->order.group[a] == ring->picture->order.group[b])
                draw_cut_link(ring, a, b);
}
