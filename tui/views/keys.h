/* keys: the functions of the keys view that the value viewer and the transaction form call. Other views only
 * link to keys; see place.h. */
#ifndef TUI_VIEWS_KEYS_H
#define TUI_VIEWS_KEYS_H

#include "tui/app/view.h"

/* If the etcd key `key` is selected, acts as if the keyboard key `pressed` was pressed for that key alone.
 * Otherwise selects `key`. */
void view_keys_press(struct view *view, struct app *app, struct bytes key, uint32_t pressed);
/* Shows or masks this key's Secret, if the key is selected. */
void view_keys_reveal(struct view *view, struct bytes key, bool is_revealed);

#endif
