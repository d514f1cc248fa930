#include "tui/screen/sparkline.h"

#include <math.h>

void sparkline_levels(const struct ring *ring, int columns, double floor, int steps, int *levels)
{
    double most = fmax(ring_max(ring, (size_t)columns), floor);
    for (int i = 0; i < columns; i++) {
        double value = ring_at(ring, (size_t)(columns - 1 - i));
        if (isnan(value)) {
            levels[i] = -1;
            continue;
        }
        double scaled = most > 0 && value > 0 ? value / most * steps : 0;
        int level = (int)fmin(ceil(scaled), steps) - 1;
        levels[i] = level < 0 ? 0 : level;
    }
}
