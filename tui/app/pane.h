/* pane: the details of the selected row, as labelled lines in a frame. A line may refer to another object.
 *
 *     ╭ lease 6a6ca2e163a98e57 ────────────────────────╮
 *     │ left    27s of 30s                             │
 *     │ key   → /locks/billing/6a6ca2e163a98e57        │
 *     ╰────────────────────────────────────────────────╯
 *
 * A view describes the row anew in each `layout`, from pane_begin on. Long lines are wrapped, never cut. The app gives
 * every pane the same keys: Enter follows the first reference, and Tab moves into the pane, where any line can be
 * followed or copied. A zero-initialised pane is empty. */
#ifndef TUI_APP_PANE_H
#define TUI_APP_PANE_H

#include "tui/app/view.h"
#include "tui/screen/panel.h"

struct pane_line {
    const char *label; /* NULL: the text takes the whole width; "": the text continues the line above */
    const char *text;
    enum style style;
    struct place target; /* where Enter leads */
    bool is_command;     /* Enter puts the text on the command line */
};

/* The selection, scrolling and focus of a pane. They are kept for as long as the pane describes the same
 * object. */
struct pane_position {
    uint64_t subject; /* a hash of the described object's id */
    struct selection rows;
    bool has_focus;
};

struct pane {
    const struct app *app;
    struct arena *arena; /* lasts until the next pane_begin; for the texts and places of a description, too */
    const char *title, *remark;
    struct pane_line *lines;
    size_t line_count, line_capacity;
    struct pane_position at;
    bool is_page; /* there is no table, so the focus cannot leave the pane */
    /* set while describing a row in which Enter has another use, and so follows no reference */
    bool keeps_enter;

    /* Set by pane_layout. A row is a line, or a part of a wrapped one. */
    struct panel panel;
    int label_width;
    struct pane_row {
        const struct pane_line *line;
        struct bytes text;
    } * rows;
};

void pane_deinit(struct pane *pane);

/* ---- Describing. All texts and places are copied. ---- */

/* Empties the pane for a description of the object with this id. */
void pane_begin(struct pane *pane, const struct app *app, struct bytes id);
/* The title also names the object in the breadcrumbs. A pane without a title is not shown. */
void pane_title(struct pane *pane, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Sets the text at the right end of the pane's top edge. */
void pane_remark(struct pane *pane, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Adds a line, unless its text is empty. The text may have several lines. */
void pane_say(struct pane *pane, const char *label, enum style style, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Adds a reference. If its view cannot be shown now, as in the past, it is an ordinary line. */
void pane_link(struct pane *pane, const char *label, struct place target, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Adds a reference to a key, which may be any bytes. */
void pane_key(struct pane *pane, const char *label, struct bytes key);
/* Adds a command for the `:` line. */
void pane_command(struct pane *pane, const char *label, const char *line);
/* Adds a heading, after a blank line unless it is the first. */
void pane_heading(struct pane *pane, const char *text);

/* ---- Showing ---- */

/* The height, with the frame, that shows everything at this width; 0 for a pane without a title. */
int pane_height(const struct pane *pane, int width);
void pane_layout(struct pane *pane, struct panel panel);
/* The part of the inside that the lines leave free. A view may draw a value there. */
struct panel pane_rest(const struct pane *pane);
void pane_draw(const struct pane *pane, struct canvas *canvas);

/* ---- For the app ---- */

/* The line that Enter acts on: the selected one if the pane has the focus, else the first reference; or NULL. */
const struct pane_line *pane_current(const struct pane *pane);
bool pane_line_is_actionable(const struct pane_line *line);
/* Gives the pane the focus, and selects its first visible reference. */
void pane_focus(struct pane *pane);
/* Selects the line at this position of the screen. Returns false if there is none. */
bool pane_click(struct pane *pane, int x, int y);

#endif
