/* stream_value: draws the value of an event on one line, with what has changed in it. */
#ifndef TUI_VIEWS_STREAM_VALUE_H
#define TUI_VIEWS_STREAM_VALUE_H

#include "tui/data/stream_event.h"
#include "tui/screen/canvas.h"

/* Draws the event's value in `width` columns. Call stream_event_summarize on the event first. */
void stream_value_draw(struct canvas *canvas, int x, int y, int width, const struct stream_event *event);

#endif
