/* svg: writes a canvas as a picture for documents, in the colours of a dark terminal. */
#ifndef TUI_SCREEN_SVG_H
#define TUI_SCREEN_SVG_H

#include "tui/screen/canvas.h"

/* Appends the canvas to `out` as a complete SVG document. */
void svg_write(const struct canvas *canvas, struct buf *out);

#endif
