/* page: writes one HTML file that needs nothing but a browser.
 *
 * A live page contains the laboratory as WebAssembly (browser.h) and all lessons. A recording contains only scenes.
 * Both are drawn by draw.js. */
#ifndef TUI_LAB_WEB_PAGE_H
#define TUI_LAB_WEB_PAGE_H

#include "base/flag.h"
#include "tui/lab/controller.h"

struct page_options {
    bool is_recording;    /* write a recording; always set if the WebAssembly was not built */
    bool has_language;    /* --language was given; otherwise a live page uses the browser's language */
    bool has_run;         /* embed the session's current run, so that the page opens with it */
    struct words lessons; /* names for lesson_open; the first is the lesson open in the controller */
};

/* Whether this installation can write live pages. */
bool page_can_be_live(void);
struct error *page_write(struct session *session, struct controller *controller,
                         const struct page_options *options, const char *path)
    __attribute__((warn_unused_result));

#endif
