/* keys: what the value viewer asks of the keys view. Other views only refer to keys; see place.h. */
#ifndef TUI_VIEWS_KEYS_H
#define TUI_VIEWS_KEYS_H

#include "tui/app/view.h"

/* If this key is selected, does what the keyboard's key `pressed` would do to it alone. Otherwise selects it. */
void view_keys_press(struct view *view, struct app *app, struct bytes key, uint32_t pressed);
/* Shows or masks this key's Secret, if the key is selected. */
void view_keys_reveal(struct view *view, struct bytes key, bool is_revealed);

#endif
