/* ring_order: the order of the members around the ring, and the groups into which a partition divides them.
 *
 * The terminal and the browser both draw a line between the groups. That needs the members of a group to be next to
 * each other. They keep their usual positions, S1 first, unless a partition leaves a group scattered. */
#ifndef TUI_LAB_PICTURE_RING_ORDER_H
#define TUI_LAB_PICTURE_RING_ORDER_H

#include "tui/lab/frame/frame.h"

/* The arrays are indexed by member. */
struct ring_order {
    size_t position[LAB_MEMBERS_MAX]; /* the member's position on the ring, counted clockwise from the top */
    /* the member's side of a partition, from 0; no message passes between groups either way */
    size_t group[LAB_MEMBERS_MAX];
    size_t groups; /* the number of groups; 1: no partition, though single links may be cut */
};

struct ring_order ring_order_of(const struct lab_frame *frame);

#endif
