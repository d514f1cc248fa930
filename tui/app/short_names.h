/* short_names: shortens the names in a list so that they still differ.
 *
 * A long name loses its middle. If that is where it differs from another row, it loses other parts instead:
 *
 *     /services/checkout-eu/instances/config      /serv…ckout-eu/in…/config
 *     /services/checkout-us/instances/config      /serv…ckout-us/in…/config
 *
 * Keys first lose the directories that they all share, and keep their own name for as long as it fits.
 */
#ifndef TUI_APP_SHORT_NAMES_H
#define TUI_APP_SHORT_NAMES_H

#include "tui/screen/canvas.h"

/* The names that are on the screen together. Zero-initialised is empty. */
struct short_names {
    struct buf text;
    size_t ends[CANVAS_SIZE_MAX];
    size_t count;
    bool cuts_ends; /* a long name loses its end instead of its middle */
    bool are_keys;
};

void short_names_deinit(struct short_names *names);
/* Adds a key to the list. A binary key is shown as a Go string literal, so that different keys look different. */
void short_names_add(struct short_names *names, struct bytes key);
/* Adds a name that is text already. */
void short_names_add_text(struct short_names *names, struct bytes text);
/* The width of the longest name. */
int short_names_width(const struct short_names *names);
/* The width of the longest name without the directories that all keys share, which are the first part to be
 * dropped. */
int short_names_least_width(const struct short_names *names);
/* Call this before drawing keys. It drops as much of their shared directories as this width calls for. */
void short_names_fit(struct short_names *names, const struct glyphs *glyphs, int width);
void short_names_draw(const struct short_names *names, size_t index, struct canvas *canvas, int x, int y,
                      int width, enum style style);

#endif
