/* parts: the elements of the picture, such as a timer, that the text of a lesson can refer to.
 *
 * A placeholder such as "{@commit}" in a text is replaced by words that describe how the current frontend
 * draws that element. Both frontends report which parts they have drawn (lab_places.parts in a terminal,
 * data-part in a browser), so checks can detect a text that refers to something that is not on the screen. */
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
/* Returns a bit for each enum lab_part whose placeholder occurs in the text. */
unsigned lab_parts_in(const char *text);

#endif
