/* scene: what the page for a browser draws (draw.js), as JSON. Recordings and the live page have the same scenes.
 *
 * A scene is `page, rest, [members], [messages], [what each timer has left]`, with times in milliseconds. All but the
 * timers are objects, called parts. */
#ifndef TUI_LAB_WEB_SCENE_H
#define TUI_LAB_WEB_SCENE_H

#include "tui/lab/controller.h"

/* A callback that stores a part elsewhere, and adds a reference to it to the scene. */
typedef void scene_share(void *context, const char *part, struct buf *out);

/* Adds the scene's five values to an open array. If `share` is NULL, the parts are written in place. */
void scene_write(struct controller *controller, scene_share *share, void *context, struct buf *out);
/* Appends the JSON fields "words", "summary" and "properties", which every page needs. */
void scene_write_words(struct buf *out);

/* Adds a JSON string that is safe inside a script element, and empties `text`. `name` is NULL within an array. */
void scene_take_string(struct buf *out, const char *name, struct buf *text);
/* Adds a JSON array of strings, escaped as by scene_take_string. `cells` ends with NULL. */
void scene_add_row(struct buf *out, const char *const *cells);

#endif
