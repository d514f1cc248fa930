#include "tui/lab/picture/placement.h"

#include "base/memory.h"

#include <stdlib.h>

void placement_init(struct placement *placement, struct area bounds)
{
    size_t cells = bounds.width > 0 && bounds.height > 0 ? (size_t)bounds.width * (size_t)bounds.height : 1;
    *placement = (struct placement){.bounds = bounds, .is_taken = mem_zalloc(cells, sizeof(bool))};
}

void placement_deinit(struct placement *placement)
{
    free(placement->is_taken);
}

/* Returns a pointer to the cell's `is_taken` flag, or NULL for a cell outside the bounds. */
static bool *flag_of(const struct placement *placement, int x, int y)
{
    int column = x - placement->bounds.x, row = y - placement->bounds.y;
    if (column < 0 || column >= placement->bounds.width) return NULL;
    if (row < 0 || row >= placement->bounds.height) return NULL;
    return &placement->is_taken[row * placement->bounds.width + column];
}

bool placement_is_free(const struct placement *placement, struct point cell)
{
    const bool *is_taken = flag_of(placement, cell.x, cell.y);
    return is_taken != NULL && !*is_taken;
}

void placement_reserve(struct placement *placement, struct area area)
{
    for (int y = area.y; y < area.y + area.height; y++)
        for (int x = area.x; x < area.x + area.width; x++) {
            bool *is_taken = flag_of(placement, x, y);
            if (is_taken != NULL) *is_taken = true;
        }
}

/* Whether nothing is in the area, or directly to its left or right. */
static bool has_room(const struct placement *placement, struct area area)
{
    for (int y = area.y; y < area.y + area.height; y++)
        for (int x = area.x - 1; x <= area.x + area.width; x++) {
            const bool *is_taken = flag_of(placement, x, y);
            if (is_taken != NULL && *is_taken) return false;
        }
    return true;
}

bool placement_claim(struct placement *placement, struct area *label, int reach)
{
    const struct area bounds = placement->bounds, wanted = *label;
    bool is_found = false;

    for (int y = bounds.y; y + wanted.height <= bounds.y + bounds.height; y++)
        for (int x = bounds.x; x + wanted.width <= bounds.x + bounds.width; x++) {
            const struct area place = {x, y, wanted.width, wanted.height};
            int distance = abs(x - wanted.x) + PLACEMENT_ROW_DISTANCE * abs(y - wanted.y);
            if (distance > reach || !has_room(placement, place)) continue;

            *label = place;
            is_found = true;
            reach = distance - 1; /* from now on, only a nearer place will do */
        }

    if (is_found) placement_reserve(placement, *label);
    return is_found;
}
