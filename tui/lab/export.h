/* export: writes a session or a lesson as a film, a story and a picture, without a terminal.
 *
 * NAME.cast is an asciicast (version 2) for asciinema and players in web pages. NAME.txt contains the events
 * line by line and the last picture. NAME.svg contains that picture for documents. */
#ifndef TUI_LAB_EXPORT_H
#define TUI_LAB_EXPORT_H

#include "tui/lab/controller.h"

/* Exports the lesson that is open in the controller, or else the session from its beginning to its present
 * event. */
struct error *lab_export(struct session *session, struct controller *controller, const char *name)
    __attribute__((warn_unused_result));

#endif
