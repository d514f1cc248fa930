/* parts: the elements of the picture, such as a timer, that the text of a lesson can refer to.
 *
 * "{@commit}" in a text becomes the words for what the present frontend draws there. Both frontends say which parts
 * they have drawn (lab_places.parts; data-part in a browser), so a text that points to nothing is found. */
#ifndef TUI_LAB_PICTURE_PARTS_H
#define TUI_LAB_PICTURE_PARTS_H

#include "tui/lab/frame/narration.h"

enum lab_part {
    LAB_PART_TIMER,
    LAB_PART_LEADER,
    LAB_PART_CLIENT,
    LAB_PART_COMMIT,    /* a member's commitIndex */
    LAB_PART_KNOWN,     /* an entry up to the member's commitIndex */
    LAB_PART_COMMITTED, /* a committed index, even if some members do not know that yet */
    LAB_PART_MATCH,
    LAB_PART_NEXT,
    LAB_PART_SNAPSHOT, /* an entry that a snapshot has replaced */
    LAB_PARTS
};

/* Returns the part's placeholder, such as "@commit", and the words that replace it. */
struct lab_value lab_part_value(enum lab_part part);
/* A bit for each part to which the text points. */
unsigned lab_parts_in(const char *text);

#endif
