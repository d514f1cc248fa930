/* web_page: writes a lesson or a run as one HTML file that plays it, with no network and nothing installed.
 *
 * The file is web_page.html with a recording in it: what the controller would have drawn, moment by moment, with
 * all texts in the spoken language. The script only shows that; it knows nothing of Raft. */
#ifndef TUI_LAB_WEB_PAGE_H
#define TUI_LAB_WEB_PAGE_H

#include "tui/lab/controller.h"

/* Records the lesson that is open in the controller, with its own solutions, or else the session from its
 * beginning to its present event. */
struct error *web_page_write(struct session *session, struct controller *controller, const char *path)
    __attribute__((warn_unused_result));

#endif
