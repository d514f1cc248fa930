/* seating: the order of the members around the ring, and the groups into which a partition divides them.
 *
 * The terminal and the browser both draw a line between the groups. That needs the members of a group to sit next to
 * each other. They keep their usual seats, S1 first, unless a partition leaves a group scattered. */
#ifndef TUI_LAB_PICTURE_SEATING_H
#define TUI_LAB_PICTURE_SEATING_H

#include "tui/lab/frame/frame.h"

/* The arrays are indexed by member. */
struct seating {
    size_t seat[LAB_MEMBERS_MAX];  /* counted clockwise from the top */
    size_t group[LAB_MEMBERS_MAX]; /* from 0; no message can pass between two groups, in either direction */
    size_t groups;                 /* 1: there is no partition, though single links may be cut */
};

struct seating seating_of(const struct lab_frame *frame);

#endif
