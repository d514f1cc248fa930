/* export: writes a session or a lesson as a screencast, a transcript or a picture, without a terminal.
 *
 * NAME.cast is an asciicast (version 2) for asciinema and players in web pages. NAME.txt contains the events
 * line by line and the last picture. NAME.svg contains that picture for documents. */
#ifndef TUI_LAB_EXPORT_H
#define TUI_LAB_EXPORT_H

#include "tui/lab/controller.h"

enum export_format { EXPORT_SCREENCAST, EXPORT_TRANSCRIPT, EXPORT_PICTURE, EXPORT_PAGE, EXPORT_FORMATS };

/* The file to write for each format; NULL: skip that format. */
struct export_files {
    const char *paths[EXPORT_FORMATS];
};

/* A name with a known extension selects that one format. Any other name yields NAME.cast, NAME.txt and NAME.svg. */
struct export_files export_files_of(struct arena *arena, const char *name);
/* Fails if one of the files exists and is not an earlier export. */
struct error *export_check_files(const struct export_files *files) __attribute__((warn_unused_result));
/* Exports the controller's open lesson, or else the session up to its current event. This does not write the HTML
 * format; web/page.h does. */
struct error *lab_export(struct session *session, struct controller *controller,
                         const struct export_files *files) __attribute__((warn_unused_result));

#endif
