/* sheet: a view made of lines of text, some of which can be selected. Most views are sheets.
 *
 * One function, `write`, writes the page from top to bottom. sheet_layout calls it to count the lines, and
 * sheet_draw to draw those in the window. Moving, selecting, clicking and the title line are implemented
 * here. The view's state begins with a sheet, its table has SHEET_FUNCTIONS, and its bindings include
 * SHEET_BINDINGS. */
#ifndef TUI_APP_SHEET_H
#define TUI_APP_SHEET_H

#include "tools/triage/ring.h"
#include "tui/app/app.h"
#include "tui/screen/table.h"

enum { SHEET_HEADER = 2, SHEET_LABEL = 22 };

/* The target of a page function. */
struct page {
    struct canvas *canvas; /* NULL: only count the lines */
    const struct glyphs *glyphs;
    int x, width;               /* the columns to write in; half of the page after page_split */
    size_t top, height, at;     /* lines */
    size_t selected, row_count; /* of the rows that can be selected */
    size_t selected_line, selected_end;
    int selected_width;
    size_t *row_at; /* the row on each line of the window; SIZE_MAX: none; NULL: not needed */
    /* While the page is split: its width, and the lines where the halves begin and where the left one
     * ends. */
    int whole;
    size_t split_at, left_end;
    struct completeness told; /* the worst that page_empty has explained in the window */
};

struct sheet {
    struct view view;
    size_t selected, row_count;
    size_t top, height, lines;
    int width;
    size_t row_at[CANVAS_SIZE_MAX]; /* the row on each of the `height` lines; SIZE_MAX: none */
    size_t sort;                    /* column + 1; 0: unsorted */
    bool descends;
    uint32_t hidden; /* hidden columns, one bit each */
    /* After sheet_order_members: each row's index in the model, and the serial of its member. */
    size_t order[MODEL_MEMBERS_MAX];
    uint64_t serials[MODEL_MEMBERS_MAX];
    size_t serial_count;
};

/* Parts of a view_type: what all sheets do alike, and an array of columns. The bindings SHEET_TABLE sort the
 * columns and choose among them. */
#define SHEET_FUNCTIONS                                                                                      \
    .move = sheet_move, .page = sheet_page, .click = sheet_click, .find = sheet_find, .wheel_rows = 3
#define SHEET_COLUMNS(array)                                                                                 \
    .columns = (array), .column_count = sizeof(array) / sizeof((array)[0]), .recall = sheet_recall

/* A table names these two, or functions of its own that call them. */
void sheet_layout(struct view *view, const struct model *model, int width, int height);
void sheet_draw(const struct view *view, const struct model *model, struct canvas *canvas);

void sheet_move(struct view *view, long by);
long sheet_page(const struct view *view);
void sheet_click(struct view *view, struct app *app, int x, int y);
bool sheet_find(struct view *view, const struct model *model, const char *text, bool forward);
void sheet_recall(struct view *view, struct settings *settings);
/* For `write` in a sheet with VIEW_FILTER: whether a row with this text is shown. Pass the whole row, with a
 * line for each field, because words may be negated. */
bool sheet_passes(const struct sheet *sheet, const char *text);
bool sheet_passes_member(const struct sheet *sheet, const struct model_member *member);

/* Begins the next line. Returns its row on the canvas, or -1 if it is outside the window. */
int page_line(struct page *page);
/* Begins a line that can be selected. *is_selected may be NULL. */
int page_row(struct page *page, bool *is_selected);
/* Makes the lines since page_row a part of that row, so that selecting it scrolls them into view. */
void page_end_row(struct page *page);
void page_say(struct page *page, const char *label, const char *value);
/* On a terminal of at least `least` columns, what is written from page_split on stands in the left half, and what is written from
 * page_aside on stands beside it, until page_join. Rows that can be selected belong into the left half. On
 * other terminals these functions do nothing. The sheet joins the halves at the end of the page. */
void page_split(struct page *page, int least);
void page_aside(struct page *page);
void page_join(struct page *page);
/* Writes a heading, with a blank line before it unless it is the first line. */
void page_heading(struct page *page, const char *text);
void page_note(struct page *page, enum style style, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* For a list without rows. If it is complete, writes `none`, or that the filter hides them; else why it is not. */
void page_empty(struct page *page, const struct sheet *sheet, struct completeness completeness,
                const char *none);
/* The latest value stands at the graph's end. */
void page_graph(struct page *page, const char *label, const struct ring *ring, double floor,
                const char *value);
/* Writes each line of the text, indented by so many blanks. Every line must end in a newline. */
void page_lines(struct page *page, int indent, struct bytes text);
/* Writes a label and a text on as many lines as needed, broken at blanks. Writes nothing if the text is
 * empty. */
void page_paragraph(struct page *page, const char *label, enum style style, const char *text);
/* Lays out a table in the width of the page and writes its header line. Rows follow with page_row. */
void page_table(struct page *page, struct table_layout *layout, const struct table_column *columns,
                size_t count);
/* Writes the header line of the sheet's own table, marking the column that sorts it. */
void sheet_draw_header(const struct sheet *sheet, const struct table_layout *layout, struct canvas *canvas,
                       int y);
/* Like page_table, for the sheet's own table in the order and with the columns that the user has selected. */
void page_own_table(struct page *page, const struct sheet *sheet, struct table_layout *layout);
/* Writes "now", "5s ago (why)" or "never (why)". */
void page_since(struct page *page, const struct model *model, const char *label,
                const struct model_fetch *fetch);

/* The value that an item is sorted by: a text, or a number. NAN: unknown. */
struct sheet_value {
    double number;
    char text[64];
};
typedef struct sheet_value sheet_value_fn(const void *context, size_t item, size_t column);
/* Stores 0 to count - 1 in the order that the user has selected. */
void sheet_order(const struct sheet *sheet, size_t *order, size_t count, sheet_value_fn *value,
                 const void *context);
/* For `layout` in sheets whose rows are the members of the model: fills sheet->order with those that pass the filter, and keeps the selection
 * on its member. */
void sheet_order_members(struct sheet *sheet, const struct model *model, sheet_value_fn *value,
                         const void *context);

/* For sheets whose rows are the members of the model: the selected member, NULL if there is none, and the
 * `choose` function that opens its page. */
const struct model_member *sheet_selected_member(const struct sheet *sheet, const struct model *model);
void sheet_open_member(struct sheet *sheet, struct app *app);
/* The selected member, if commands may refer to it. Otherwise shows the reason and returns NULL. */
const struct model_member *sheet_commanded_member(struct view *view, struct app *app);

/* For a binding that calls `choose`. */
void sheet_choose(struct view *view, struct app *app);

#define SHEET_BINDINGS                                                                                       \
    VIEW_MOVES,                                                                                              \
    {                                                                                                        \
        {INPUT_LEFT}, "Left", "back", "back to the previous view", 0, .run = view_leave                      \
    }

#define SHEET_TABLE                                                                                          \
    {{'s'}, "s", "sort", "sort by the next column", 0, .run = sheet_sort_next},                              \
        {{'S'}, "S", "reverse", "reverse the sort order", 0, .run = sheet_sort_reverse},                     \
    {                                                                                                        \
        {'C'}, "C", "columns", "choose the columns", 0, .run = sheet_choose_columns                          \
    }

void sheet_sort_next(struct view *view, struct app *app);
void sheet_sort_reverse(struct view *view, struct app *app);
void sheet_choose_columns(struct view *view, struct app *app);

#endif
