/* screen: the terminal. This is the only module that uses curses. There is one screen. */
#ifndef TUI_SCREEN_SCREEN_H
#define TUI_SCREEN_SCREEN_H

#include "base/error.h"
#include "tui/screen/canvas.h"
#include "tui/screen/input.h"
#include "tui/screen/theme.h"

/* Takes control of the terminal. Uses no colours if `colour` is false or the terminal has none. It asks for the
 * background, but does not wait: the answer comes among the keys, and screen_read turns it into INPUT_REDRAW. */
struct error *screen_open(bool colour) __attribute__((warn_unused_result));
/* May be called before screen_open. The default is the first theme. */
void screen_set_theme(const struct theme *chosen);
/* Restores the terminal. Does nothing if the screen is not open. */
void screen_close(void);
/* Lends the terminal to another program in its original state, and takes it back. */
void screen_lend(void);
void screen_reclaim(void);
/* Call this when the process goes on after a stop: the shell has set the terminal up for itself meanwhile. */
void screen_resume(void);
void screen_size(int *width, int *height);
/* Call this when the terminal's size has changed or another program has written to it. */
void screen_resized(void);
void screen_redraw(void);
void screen_show(const struct canvas *canvas);
/* The theme as it suits the background, for pictures. */
const struct theme *screen_theme(void);
/* The value for canvas.area_colours, by the terminal and the theme. */
int screen_area_colours(void);
/* Until the screen is closed, a paste is one input and not its keys, if the terminal can mark it. */
void screen_mark_pastes(void);
/* The next key or mouse event. False: there is none. */
bool screen_read(struct input *input);
/* On a slow line a key such as Up arrives in pieces, and the first is ESC. So screen_read holds an ESC until it
 * knows more. If nothing comes, release it as the key Escape, and then read what was held after it. */
bool screen_holds_escape(void);
void screen_release_escape(struct input *input);
/* Copies the text to the terminal's clipboard (OSC 52). */
void screen_copy(struct bytes text);

#endif
