/* names: the names of the views, as `:` accepts them. */
#ifndef TUI_APP_NAMES_H
#define TUI_APP_NAMES_H

#include "tui/app/view.h"

/* NULL if the text, without blanks around it, is not the name of a view. */
const struct view_type *view_by_name(const char *text);
/* The view with the most similar name; NULL: there is none. */
const char *view_name_near(const char *text);

#endif
