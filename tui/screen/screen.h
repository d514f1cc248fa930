/* screen: the terminal. This is the only module that uses curses. There is one screen. */
#ifndef TUI_SCREEN_SCREEN_H
#define TUI_SCREEN_SCREEN_H

#include "base/error.h"
#include "tui/screen/canvas.h"
#include "tui/screen/input.h"
#include "tui/screen/theme.h"

/* Takes control of the terminal. Uses no colours if `colour` is false or the terminal has none. This also
 * asks the terminal for its background colour, but does not wait: the answer arrives as input, and
 * screen_read turns it into INPUT_REDRAW. */
struct error *screen_open(bool colour) __attribute__((warn_unused_result));
/* Selects the theme; the default is themes[0]. This may be called before screen_open. */
void screen_set_theme(const struct theme *chosen);
/* Restores the terminal. Does nothing if the screen is not open. */
void screen_close(void);
/* screen_lend restores the terminal's original state so that another program can use it. screen_reclaim takes
 * it back. */
void screen_lend(void);
void screen_reclaim(void);
/* Restores the terminal's modes when the process continues after a stop (SIGCONT), because the shell has
 * changed them meanwhile. */
void screen_resume(void);
void screen_size(int *width, int *height);
/* Call this when the terminal's size has changed or another program has written to it. */
void screen_resized(void);
void screen_redraw(void);
void screen_show(const struct canvas *canvas);
/* Returns the theme in use, with "auto" resolved for the terminal's background. SVG export uses the same
 * colours. */
const struct theme *screen_theme(void);
/* Returns how many graph colours this terminal and theme can tell apart, for canvas.area_colours. */
int screen_area_colours(void);
/* Enables bracketed paste until the screen is closed. If the terminal supports it, a paste then arrives as
 * one input instead of single keys. */
void screen_enable_bracketed_paste(void);
/* Reads the next key or mouse event without blocking. Returns false if there is none. */
bool screen_read(struct input *input);
/* On a slow line, a key such as Up arrives in pieces, the first of which is ESC. So screen_read holds an ESC
 * back until more arrives, and screen_holds_escape tells whether it does. If nothing more comes, call
 * screen_release_escape to get the key Escape, and then screen_read for anything held after it. */
bool screen_holds_escape(void);
void screen_release_escape(struct input *input);
/* Copies the text to the terminal's clipboard. Returns why that cannot be done, or NULL. If the text arrives only
 * under a condition that cannot be checked from here, sets *condition to it. */
const char *screen_copy(struct bytes text, const char **condition);

#endif
