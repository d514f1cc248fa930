/* sizes: the interface of the sizes view to the keys view. The sizes view fetches and stores the sizes for both. */
#ifndef TUI_VIEWS_SIZES_H
#define TUI_VIEWS_SIZES_H

#include "tui/app/view.h"
#include "tui/data/key_sizes.h"

struct key_sizes *view_sizes_data(struct view *view);
/* Sets the directory that the sizes view shows. */
void view_sizes_show(struct view *view, struct app *app, struct bytes path);
/* Draws the size of a directory and its largest entries into a rectangle. */
void view_sizes_draw_directory(const struct key_sizes *sizes, struct bytes path, struct canvas *canvas, int x,
                               int y, int width, int height);

#endif
