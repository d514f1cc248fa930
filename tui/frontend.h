/* frontend: connects the app (tui/app/app.h) to the terminal, the clipboard and the settings file.
 *
 * The live dashboard (dashboard.h) and the playback of a recording (playback_mode.h) share it. Each embeds a frontend
 * as its first member, so that one pointer is the context of all callbacks. */
#ifndef TUI_FRONTEND_H
#define TUI_FRONTEND_H

#include "tui/app/app.h"
#include "tui/options.h"
#include "tui/screen/terminal.h"

struct frontend {
    struct options *options;
    struct loop *loop;
    struct app *app;
    /* Set and freed by the frontend's owner; NULL for a recording and for stored data. */
    struct rewind *rewind;
    struct canvas canvas;
    struct terminal terminal;
    int status;
};

/* Takes control of the terminal and creates the app. `edges` has the callbacks that reach the cluster or recording; the
 * others are added here. Without edges->terminal, the app is read-only. `draw` is called when the terminal needs a
 * frame, and `on_job_end`, which may be NULL, when a foreground program ends. Options, loop and model are borrowed. */
struct error *frontend_open(struct frontend *frontend, struct options *options, struct loop *loop,
                            const struct model *model, const struct app_edges *edges,
                            void (*draw)(void *context), void (*on_job_end)(void *context, int status))
    __attribute__((warn_unused_result));
/* Runs the loop until the user quits or a signal arrives, and restores the terminal. Returns the exit
 * status. */
int frontend_run(struct frontend *frontend);
/* Call this after frontend_run, and before the loop is freed. */
void frontend_close(struct frontend *frontend);
/* Draws a frame into the canvas, at the terminal's size. Call terminal_show to display it. */
void frontend_draw(struct frontend *frontend, struct canvas *canvas);

#endif
