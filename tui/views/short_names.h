/* short_names: shortens the names in a list so that they still differ.
 *
 * A long name loses its middle. If that is where it differs from another row, it loses other parts instead:
 *
 *     /services/checkout-eu/instances/config      /serv…ckout-eu/in…/config
 *     /services/checkout-us/instances/config      /serv…ckout-us/in…/config
 */
#ifndef TUI_VIEWS_SHORT_NAMES_H
#define TUI_VIEWS_SHORT_NAMES_H

#include "tui/screen/canvas.h"

/* The names that are on the screen together. Zero-initialised is empty. */
struct short_names {
    struct buf text;
    size_t ends[CANVAS_SIZE_MAX];
    size_t count;
    bool cuts_ends; /* a long name loses its end instead of its middle */
};

void short_names_deinit(struct short_names *names);
/* Adds a key to the list. A binary key is shown as a Go string literal, so that different keys look different. */
void short_names_add(struct short_names *names, struct bytes key);
void short_names_draw(const struct short_names *names, size_t index, struct canvas *canvas, int x, int y,
                      int width, enum style style);

#endif
