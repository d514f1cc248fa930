/* scene: describes one moment of the laboratory as JSON, for the web page to draw (draw.js). Recordings and
 * the live page use the same scenes.
 *
 * A scene is five values: `page, rest, [members], [messages], [time left on each timer]`, with times in
 * milliseconds. `page` has the lesson's texts, and `rest` the clients, properties and recent events. These
 * two, and each member and message, are JSON objects, called parts. */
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
