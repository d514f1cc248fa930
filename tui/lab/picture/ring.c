#include "tui/lab/picture/ring.h"

#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

enum {
    BOX_WIDTH = 14,
    BOX_WIDTH_LARGE = 18,
    BOX_HEIGHT = 3,
    LARGE_BOXES_MIN_WIDTH = 72 /* a ring at least this many columns wide uses BOX_WIDTH_LARGE */
};

/* ---- geometry ---- */

int ring_rows_wanted(const struct lab_frame *frame)
{
    return frame->members > 5 ? 4 * BOX_HEIGHT : RING_ROWS_MIN;
}

/* Spreads the members' boxes over the area, with the first position at the top. */
static void place_members(struct ring *ring, struct area area)
{
    size_t count = ring->picture->frame->members;
    double across[LAB_MEMBERS_MAX], down[LAB_MEMBERS_MAX], widest = 0.5, lowest = -0.5;
    for (size_t i = 0; i < count; i++) {
        double angle = 2 * M_PI * (double)ring->picture->order.position[i] / (double)count;
        across[i] = sin(angle);
        down[i] = -cos(angle);
        /* With more than five members, align those at the sides in two straight columns, to leave more room
         * between them. */
        if (count > 5 && fabs(across[i]) > 0.6) across[i] = copysign(0.8, across[i]);
        widest = fmax(widest, across[i]);
        lowest = fmax(lowest, down[i]);
    }

    bool is_flat = area.height < ring_rows_wanted(ring->picture->frame);
    int width = area.width >= LARGE_BOXES_MIN_WIDTH ? BOX_WIDTH_LARGE : BOX_WIDTH;
    for (size_t i = 0; i < count; i++) {
        double x = (area.width - width) * (1 + across[i] / widest) / 2;
        double y = (area.height - BOX_HEIGHT) * (1 + down[i]) / (1 + lowest);
        /* In a flat ring, the members at the sides move up, or they would run into those at the bottom. */
        int row = is_flat ? (int)floor(y + 0.01) : (int)ceil(y - 0.01);
        ring->boxes[i] = (struct area){area.x + (int)lround(x), area.y + row, width, BOX_HEIGHT};
        placement_reserve(&ring->placement, ring->boxes[i]);
    }
}

struct point ring_point_on(struct ring_link link, double fraction)
{
    return (struct point){link.start.x + (int)lround((link.end.x - link.start.x) * fraction),
                          link.start.y + (int)lround((link.end.y - link.start.y) * fraction)};
}

static bool is_inside(struct point cell, struct area box)
{
    bool is_in_columns = cell.x >= box.x && cell.x < box.x + box.width;
    return is_in_columns && cell.y >= box.y && cell.y < box.y + box.height;
}

/* Returns the first cell of the line that lies outside the box. */
static struct point exit_from(struct area box, struct point start, struct point end)
{
    int steps = MAX(abs(end.x - start.x), abs(end.y - start.y));
    for (int i = 1; i < steps; i++) {
        struct point cell = ring_point_on((struct ring_link){start, end}, (double)i / steps);
        if (!is_inside(cell, box)) return cell;
    }
    return end;
}

struct ring_link ring_link_of(const struct ring *ring, int sender, int receiver)
{
    struct area from = ring->boxes[sender], to = ring->boxes[receiver];
    int lane = from.width / 2 + (to.y > from.y ? -2 : 1);
    struct point start = {from.x + lane, from.y + 1}, end = {to.x + lane, to.y + 1};
    if (start.y == end.y && end.x < start.x) start.y = end.y = from.y;

    return (struct ring_link){exit_from(from, start, end), exit_from(to, end, start)};
}

/* ---- members ---- */

/* Writes what a member's box shows after the term: a candidate's votes, else the first key, else whom it has voted for. */
static enum style write_state(const struct ring *ring, const struct lab_member *member, struct buf *out)
{
    if (member->role == RAFT_CANDIDATE || member->role == RAFT_PRE_CANDIDATE) {
        buf_append_string(out, draw_votes(ring->picture->frame, member, signs_of(ring->canvas)).text);
        return STYLE_WARNING;
    }
    if (member->keys[0].key[0] != 0) {
        buf_printf(out, "%s=%s", member->keys[0].key, member->keys[0].value);
        return STYLE_ACCENT;
    }
    if (member->vote != LAB_NOBODY && member->leader == LAB_NOBODY)
        buf_printf(out, "%s%s", signs_of(ring->canvas)->yes, lab_name(member->vote));
    return STYLE_DIM;
}

/* Draws a member as its clients see it, without a term or a timer. */
static void draw_member_without_raft(struct ring *ring, int number)
{
    const struct lab_key *key = &ring->picture->frame->member[number].keys[0];
    struct area box = ring->boxes[number];

    bool leads = ring->picture->frame->member[number].role == RAFT_LEADER;
    draw_box(ring->canvas, box, leads ? STYLE_GOOD : STYLE_NORMAL, leads);
    canvas_text(ring->canvas, box.x + 1, box.y,
                ring->picture->member == number ? STYLE_SELECTED : STYLE_NORMAL, lab_name(number));
    if (key->key[0] != 0)
        canvas_left(ring->canvas, box.x + 5, box.y + 1, box.width - 6, STYLE_ACCENT,
                    lab_printf("%s=%s", key->key, key->value).text);
}

/* Draws a member as a box whose lower edge is its election timer. */
static void draw_member(struct ring *ring, int number)
{
    struct canvas *canvas = ring->canvas;
    const struct lab_member *member = &ring->picture->frame->member[number];
    struct area box = ring->boxes[number];
    bool runs = member->life == LAB_UP || member->life == LAB_FROZEN,
         leads = member->life == LAB_UP && member->role == RAFT_LEADER;
    enum style style = draw_role_style(member);

    draw_box(ring->canvas, box, style == STYLE_NORMAL ? STYLE_DIM : style, leads);
    if (leads) ring->places->parts |= 1U << LAB_PART_LEADER;
    int x = box.x + 1 +
            canvas_text(canvas, box.x + 1, box.y, ring->picture->member == number ? STYLE_SELECTED : style,
                        lab_name(number));
    canvas_printf(canvas, x, box.y, style, " %s", runs ? draw_short_role(member) : "");
    if (!runs) {
        canvas_printf(canvas, box.x + 3, box.y + 1, style, "%s %s", signs_of(canvas)->no,
                      lab_role_name(member));
        return;
    }

    struct buf term = {0}, state = {0};
    lab_say(&term, SAY_TERM, LAB_NUMBER(member->term));
    enum style state_style = write_state(ring, member, &state);
    int used = canvas_put(canvas, box.x + 1, box.y + 1, box.width - 2,
                          STYLE_TERM_OPEN + (member->term + STYLE_TERMS - 1) % STYLE_TERMS, buf_bytes(&term));
    int width = canvas_text_width(canvas, buf_bytes(&state)), room = box.width - 2 - used;
    if (width > room) width = room - 1;
    canvas_put(canvas, box.x + box.width - 1 - width, box.y + 1, width, state_style, buf_bytes(&state));

    double left = draw_time_left(ring->picture->frame, member);
    if (left > 0) {
        ring->places->parts |= 1U << LAB_PART_TIMER;
        int columns = (int)ceil((box.width - 2) * left);
        canvas_fill(canvas, box.x + 1, box.y + 2, columns < box.width - 2 ? columns : box.width - 2,
                    left < TIMER_SHORT ? STYLE_WARNING : STYLE_GRAPH, canvas->glyphs->ascii ? "#" : "■");
    }
    buf_deinit(&term);
    buf_deinit(&state);
}

/* ---- the whole ring ---- */

/* Places the clients' box in the upper left corner. If it does not fit there, the box shrinks to the newest
 * request, and goes to the nearest free place. */
static void place_clients(struct ring *ring)
{
    const struct area bounds = ring->placement.bounds;
    for (int calls = clients_shown(ring->picture->frame); calls > 0; calls--) {
        struct area box = {bounds.x, bounds.y, CLIENTS_NARROW, clients_rows(calls, CLIENTS_NARROW)};
        if (!placement_claim(&ring->placement, &box, calls > 1 ? 0 : PLACEMENT_ANYWHERE)) continue;

        clients_draw(ring->picture->frame, ring->canvas, box, ring->places);
        return;
    }
}

void ring_draw(const struct lab_picture *picture, struct canvas *canvas, struct area area, bool has_clients,
               struct lab_places *places)
{
    const struct lab_frame *frame = picture->frame;
    struct ring ring = {.picture = picture, .canvas = canvas, .places = places};
    placement_init(&ring.placement, area);
    place_members(&ring, area);

    for (int i = 0; i < (int)frame->members; i++) {
        const struct area *box = &ring.boxes[i];
        if (frame->member[i].life == LAB_UP && (picture->is_large || frame->settings.is_without_raft))
            draw_member_without_raft(&ring, i);
        else
            draw_member(&ring, i);
        draw_add_place(places, (struct lab_place){box->x, box->y, box->width, box->height, i, 0});
    }

    if (has_clients) place_clients(&ring);
    ring_draw_cuts(&ring);
    ring_draw_messages(&ring);
    placement_deinit(&ring.placement);
}
