/* placement: hands out the cells of a rectangle on the screen, each at most once.
 *
 * Whatever has a fixed position is reserved first. Every label then claims the free place that is nearest to where it
 * belongs, and is not drawn if there is none. So no label can cover anything. */
#ifndef TUI_LAB_PICTURE_PLACEMENT_H
#define TUI_LAB_PICTURE_PLACEMENT_H

#include <limits.h>
#include <stdbool.h>

struct point {
    int x, y;
};

struct area {
    int x, y, width, height;
};

struct placement {
    struct area bounds;
    bool *is_taken; /* for each cell, row by row */
};

/* Distances are in columns. A row counts as several, because a label on another row is more easily misread. */
enum { PLACEMENT_ROW_DISTANCE = 4, PLACEMENT_ANYWHERE = INT_MAX };

void placement_init(struct placement *placement, struct area bounds);
void placement_deinit(struct placement *placement);

/* False for cells outside the bounds. */
bool placement_is_free(const struct placement *placement, struct point cell);
/* Marks the cells as taken, even if some already are. */
void placement_reserve(struct placement *placement, struct area area);
/* Moves `label` by at most the distance `reach` to the nearest place that is free and has a blank column on both
 * sides, and reserves that place. Returns false, and changes nothing, if there is none. */
bool placement_claim(struct placement *placement, struct area *label, int reach)
    __attribute__((warn_unused_result));

#endif
