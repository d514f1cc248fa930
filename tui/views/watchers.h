/* watchers: what the other views of the watch tab say about the watchers of all programs. */
#ifndef TUI_VIEWS_WATCHERS_H
#define TUI_VIEWS_WATCHERS_H

#include "tui/app/view.h"

/* Writes "412 watchers, yours included; none is behind", and returns the style for it. */
enum style watchers_summarize(const struct model *model, struct buf *out);

#endif
