/* sizes: the interface of the sizes view to the keys view. The sizes view fetches and stores the sizes for both. */
#ifndef TUI_VIEWS_SIZES_H
#define TUI_VIEWS_SIZES_H

#include "tui/app/pane.h"
#include "tui/data/key_sizes.h"

struct key_sizes *view_sizes_data(struct view *view);
/* Opens the sizes view on a directory. */
void view_sizes_open(struct app *app, struct bytes path);
/* Adds a directory's size to a pane, with up to `most` of its largest entries and up to `most` of its largest
 * keys. */
void view_sizes_describe(const struct key_sizes *sizes, struct bytes path, size_t most, struct pane *pane);

#endif
