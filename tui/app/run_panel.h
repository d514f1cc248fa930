/* run_panel: the panel above the bottom line that shows a running command: its steps, or else its last lines.
 *
 * Other running commands get one row each. The panel takes as many rows as it needs, up to a limit. Drawing changes
 * nothing. */
#ifndef TUI_APP_RUN_PANEL_H
#define TUI_APP_RUN_PANEL_H

#include "tui/app/run.h"
#include "tui/screen/panel.h"

struct run_panel {
    const struct run_log *log;
    const struct run *run; /* NULL: there is no panel */
    bool is_on_page;       /* the view above already shows the output, so the panel leaves it out */
    const struct glyphs *glyphs;
    int width, height_most;
};

/* Returns the panel's height, including its frame; 0 if the panel is not shown. */
int run_panel_height(const struct run_panel *panel);
/* Draws the panel above row `y`, and returns the panel's first row. */
int run_panel_draw(const struct run_panel *panel, struct canvas *canvas, int y);

#endif
