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

void sparkline_draw(struct canvas *canvas, int x, int y, int columns, int rows, const struct ring *ring,
                    double floor)
{
    int levels[RING_SIZE];
    if (columns > RING_SIZE) {
        x += columns - RING_SIZE;
        columns = RING_SIZE;
    }
    if (columns <= 0) return;
    sparkline_levels(ring, columns, floor, rows * GLYPHS_LEVELS, levels);
    for (int i = 0; i < columns; i++) {
        for (int row = 0; row < rows; row++) {
            int level = levels[i] - (rows - 1 - row) * GLYPHS_LEVELS;
            if (level >= GLYPHS_LEVELS) level = GLYPHS_LEVELS - 1;
            const char *glyph = level < 0 ? canvas->glyphs->gap : canvas->glyphs->levels[level];
            canvas_text(canvas, x + i, y + row, STYLE_AREA, glyph);
        }
    }
}
