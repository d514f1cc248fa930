/* once: the overview as text, without a terminal. Scripts should use tools/triage/report/report.h. */
#ifndef TUI_ONCE_H
#define TUI_ONCE_H

#include "tools/triage/collect/model.h"
#include "tui/screen/glyphs.h"

/* Writes the overview and all findings in `width` columns. */
void once_text(const struct model *model, int width, const struct glyphs *glyphs, struct buf *out);

#endif
