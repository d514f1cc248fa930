/* ring: draws the members in a ring, with the partitions and messages between them.
 *
 * ring.c places and draws the members, ring_cuts.c what separates them, and ring_messages.c what passes between them.
 * They all take their cells from one placement (placement.h), so nothing covers anything else. */
#ifndef TUI_LAB_PICTURE_RING_H
#define TUI_LAB_PICTURE_RING_H

#include "tui/lab/picture/draw_internal.h"

/* The smallest area in which no two members overlap. */
enum { RING_WIDTH_MIN = 44, RING_ROWS_MIN = 10 };

/* Returns the number of rows that the ring needs to leave room for lines between all its members. */
int ring_rows_wanted(const struct lab_frame *frame);
/* Draws the ring so that it fills `area`. If `has_clients` is set, the clients' box goes into a corner. */
void ring_draw(const struct lab_picture *picture, struct canvas *canvas, struct area area, bool has_clients,
               struct lab_places *places);

/* ---- shared by the files of the ring ---- */

struct ring {
    const struct lab_picture *picture;
    struct canvas *canvas;
    struct lab_places *places;
    struct placement placement;
    struct area boxes[LAB_MEMBERS_MAX];
};

/* The straight line between two members, from the cell next to the sender's box to the cell next to the
 * receiver's. */
struct ring_link {
    struct point start, end;
};

/* Returns the line from sender to receiver. The two directions are offset, so that a request and its reply
 * pass each other. */
struct ring_link ring_link_of(const struct ring *ring, int sender, int receiver);
/* Returns the cell at `fraction` (0 to 1) of the way from the link's start to its end. */
struct point ring_point_on(struct ring_link link, double fraction);

/* Draws a line between the groups of a partition, and a mark on each other link that is cut. */
void ring_draw_cuts(struct ring *ring);
/* Draws one label for each link and direction that has messages, and counts those that find no room. */
void ring_draw_messages(struct ring *ring);

#endif
