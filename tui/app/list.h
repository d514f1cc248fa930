/* list: the browser that shows every list of etcdtop.
 *
 * A list says which rows there are (`fill`), what is in a cell (`cell`), and what else is known about a row
 * (`describe`). The browser does the rest: it filters, sorts, sizes and hides columns, keeps the selection on its row,
 * marks and copies, and shows the pane and how complete the list is. A list without columns is a page about one object,
 * and has only the pane.
 *
 * The view's state begins with a struct list, and its view_type has LIST. See "Adding a view" in doc/CONTRIBUTING.md. */
#ifndef TUI_APP_LIST_H
#define TUI_APP_LIST_H

#include "tui/app/app.h"
#include "tui/app/frame.h"
#include "tui/screen/table.h"

/* ---- Columns and cells ---- */

/* How a column is aligned, and what it gives up if it is too wide. */
enum column_kind {
    COLUMN_TEXT,   /* loses its end */
    COLUMN_NAME,   /* loses its middle, but still differs from the other rows */
    COLUMN_KEY,    /* first loses the prefix that all rows share, and its own name last */
    COLUMN_NUMBER, /* is aligned to the right, and never cut */
    COLUMN_GAUGE,  /* a number, with a bar behind it if there is room */
};

struct column {
    const char *title;
    enum column_kind kind;
    int rank;         /* on a narrow screen, the highest ranks are left out first; 0: never */
    const char *help; /* for the help page */
};

enum cell_state { CELL_VALUE, CELL_UNKNOWN, CELL_REFUSED };

/* A cell begins empty. The functions below fill it; a list may also write to `text` and set the rest itself. */
struct cell {
    enum cell_state state;
    struct buf text;
    enum style style;
    double number;   /* to sort by; NAN: sort by the text */
    double fraction; /* of a gauge; NAN: no bar */
};

void cell_text(struct cell *cell, enum style style, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Shows `text`, and sorts by `number`. If `number` is NAN, the cell is shown as unknown. */
void cell_number(struct cell *cell, double number, struct unit_text text);
/* Shows a key, which may contain any bytes. */
void cell_key(struct cell *cell, struct bytes key);
/* The value could not be fetched, or not yet. */
void cell_unknown(struct cell *cell);
/* The user may not see the value. */
void cell_refused(struct cell *cell);

/* ---- Rows ---- */

struct row {
    struct bytes id;   /* identifies the row across refreshes; places refer to it */
    const void *item;  /* passed to the list's callbacks; valid during a layout, a draw or a key press */
    struct bytes name; /* what y copies, and what commands get; empty: the id */
    struct bytes more; /* further text that the filter searches; may be empty */
    /* the row stays below the preceding row when sorted, and passes the filter together with it */
    bool is_child;
};

struct list;

struct list_type {
    const char *title; /* of the table; NULL: the view's name */
    const char *none;  /* the text shown if the list is complete and has no rows */
    const struct column *columns;
    size_t column_count;
    /* For a ranking: the selection stays on the top row, whichever that is, until the user moves it. Only for a
     * list whose actions change nothing: a key that is meant for one row could hit the row that has overtaken it. */
    bool follows_top;
    /* For a ranking with such actions: a selection that the user has not moved stays on its row, but is given up
     * before it would scroll the top rows away. */
    bool keeps_top;
    /* The details matter more than the number of visible rows: on a low screen, the table gives way to the pane. */
    bool favours_pane;

    /* Adds all rows, in their natural order, and says whether they are complete. Called before each draw and key. */
    struct completeness (*fill)(struct list *list, const struct model *model);
    void (*cell)(const struct list *list, const void *item, size_t column, struct cell *cell);
    /* Gives the pane a title and lines. For a page, `item` is NULL. */
    void (*describe)(const struct list *list, const void *item, struct pane *pane);
    /* Optional: draws charts into the room that is left, or into list.figure_height rows above the table. */
    void (*draw_figure)(const struct list *list, struct canvas *canvas, struct panel area);
    /* Optional: the most rows that those charts can use at this width. The table or the pane gets the others. */
    int (*measure_figure)(const struct list *list, int width);
    /* Optional: a panel above the table, and its height. On a low screen it gives way to the rows and their pane. */
    void (*draw_summary)(const struct list *list, struct canvas *canvas, struct panel area);
    int (*measure_summary)(const struct list *list, int width);
};

enum { LIST_NOTES_MAX = 8 };

struct list {
    struct view view;

    /* The list's callbacks may read the next four fields. */
    const struct model *model;
    struct arena *arena; /* is emptied before `fill` */
    /* the scope of the place that the view was sent to, such as the client that a page shows */
    struct buf scope;
    struct buf subject; /* the name of the row on which the last action began, for use after a prompt */

    /* `fill` may set these. They begin as the list_type says, or as zero. */
    const char *title, *none;
    const struct column *columns;
    size_t column_count;
    int figure_height;
    bool selects_last; /* always select the last row, for a list that grows at its end */
    /* `fill` has already applied list_passes, as a long list does to keep the result between frames */
    bool is_filtered;

    /* Private to the list browser. */
    struct completeness completeness;
    const char *remark;
    struct list_note {
        enum style style;
        const char *text;
    } notes[LIST_NOTES_MAX];
    size_t note_count;
    struct row *rows; /* those that pass the filter, in the order on the screen */
    size_t row_count, row_capacity, unfiltered_count;
    struct selection window;
    struct buf selected; /* the id that the selection follows */
    bool
        is_awaited; /* the row `selected` has not appeared in the list yet; if that is empty, none is selected */
    bool has_moved;
    struct list_mark *marks;
    size_t sort; /* the sort column's index + 1; 0: the natural order */
    bool descends;
    uint32_t hidden; /* bit mask of the columns that the user has hidden */
    struct list_width {
        int whole, least;
        bool has_content;
    } widths[TABLE_COLUMNS_MAX]; /* they only grow while the list is shown, so that columns do not jump */
    struct table_layout table;
    struct panel summary, figure;
    struct frame frame;
    struct pane pane;
};

/* ---- For `fill`. Texts and bytes are copied. ---- */

void list_add(struct list *list, struct row row);
/* Sets the text beside the table's title. */
void list_remark(struct list *list, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Adds a sentence below the rows. */
void list_note(struct list *list, enum style style, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* ---- For actions and requests ---- */

/* Returns the selected row; NULL if there is none. An action with BINDING_ROW always has one. */
const struct row *list_selected(const struct view *view);
/* Returns the selected row's item, or NULL. */
const void *list_item(const struct view *view);
/* The nth row on the screen, or NULL. */
const struct row *list_visible(const struct view *view, size_t nth);
/* Selects this row as soon as it is listed, and ends the filter. */
void list_select(struct view *view, struct bytes id);
/* The rows that an action with BINDING_MARKS is for: the marked ones that pass the filter or, if there is none, the
 * selected one. Returns their number. The array is in app_scratch. */
size_t list_chosen(const struct view *view, const struct row ***rows);
/* Runs "COMMAND -- NAME" for each row of list_chosen. */
void list_command(struct view *view, const char *command);

/* ---- For a view_type ---- */

#define LIST_COLUMNS(array) .columns = (array), .column_count = sizeof(array) / sizeof((array)[0])
#define LIST(type)                                                                                           \
    .list = &(type), .layout = list_layout, .draw = list_draw, .click = list_click, .move = list_move,       \
    .page = list_page, .wheel_rows = 3, .find = list_find, .recall = list_recall, .where = list_where,       \
    .go = list_go, .back = list_unmark, .marked = list_marked, .has_marks = list_has_marks,                  \
    .completeness = list_completeness, VIEW_FILTER

void list_layout(struct view *view, const struct model *model, int width, int height);
void list_draw(const struct view *view, const struct model *model, struct canvas *canvas);
void list_click(struct view *view, struct app *app, int x, int y);
void list_move(struct view *view, long rows);
long list_page(const struct view *view);
bool list_find(struct view *view, const struct model *model, const char *text, bool forward);
void list_recall(struct view *view, struct settings *settings);
struct place list_where(const struct view *view);
void list_go(struct view *view, struct app *app, struct place place);
bool list_unmark(struct view *view);
size_t list_marked(const struct view *view, struct place *places, size_t most);
bool list_has_marks(const struct view *view);
struct completeness list_completeness(const struct view *view, const struct model *model);

/* The first half of list_layout, for a view that draws its rows itself: fills, filters and sorts them. */
void list_arrange(struct list *list, const struct model *model);
/* Empties the cell, and has the list fill it. The caller frees cell->text. */
void list_read_cell(const struct list *list, const struct row *row, size_t column, struct cell *cell);
bool list_passes(const struct list *list, const struct row *row, const struct filter *filter);
bool list_is_marked(const struct list *list, const struct row *row);

/* ---- For the app ---- */

/* The keys that all lists have. */
const struct binding *list_bindings(size_t *count);
/* Asks `why_not` about each marked row as if that were the selected one. Returns the first reason, or NULL. */
const char *list_why_not_marked(struct view *view, const char *(*why_not)(const struct view *view));
/* Selects the first marked row, and clears the marks. */
void list_select_marked(struct view *view);
/* Sets list.subject, before an action with BINDING_ROW runs. */
void list_hold_subject(struct view *view);
/* For a list that is opened anew: selects its top row, unless the user has chosen another. */
void list_rewind(struct view *view);
void list_deinit(struct list *list);

#endif
