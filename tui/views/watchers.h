/* watchers: a one-line summary of the watchers of all programs, for the other views of the watch tab. */
#ifndef TUI_VIEWS_WATCHERS_H
#define TUI_VIEWS_WATCHERS_H

#include "tui/app/view.h"

/* Appends a summary such as "412 watchers, yours included; none is behind", and returns the style to draw it
 * in. `is_watching`: this program has a lasting watch. */
enum style watchers_summarize(const struct model *model, bool is_watching, struct buf *out);

#endif
