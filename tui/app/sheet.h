/* sheet: a view made of lines of text, some of which can be selected. Most views are sheets.
 *
 * One function writes the page from top to bottom. It is called once to count the lines and once to draw
 * those in the window. Moving, selecting, clicking and the title line are implemented here. A view embeds a
 * sheet as its first member, and its table of bindings begins with SHEET_BINDINGS. */
#ifndef TUI_APP_SHEET_H
#define TUI_APP_SHEET_H

#include "triage/ring.h"
#include "tui/app/app.h"
#include "tui/screen/table.h"

enum { SHEET_HEADER = 2, SHEET_LABEL = 22 };

struct sheet;

/* The target of a page function. */
struct page {
    struct canvas *canvas; /* NULL: only count the lines */
    const struct glyphs *glyphs;
    int x, width;               /* the columns to write in; half of the page after page_split */
    size_t top, height, at;     /* lines */
    size_t selected, row_count; /* of the rows that can be selected */
    size_t selected_line;
    size_t *row_at; /* the row on each line of the window; SIZE_MAX: none; NULL: not needed */
    /* While the page is split: its width, and the lines where the halves begin and where the left one
     * ends. */
    int whole;
    size_t split_at, left_end;
};

struct sheet {
    struct view view;
    const char *title;
    void (*write)(struct sheet *sheet, struct page *page, const struct model *model);
    /* Writes the text after the title. May be NULL. */
    void (*headline)(struct sheet *sheet, const struct model *model, struct buf *out);
    /* Called when a row is chosen, by Enter or by a click on the selected row. May be NULL. */
    void (*choose)(struct sheet *sheet, struct app *app);
    char *filter; /* NULL: the sheet has no filter */
    size_t selected, row_count;
    size_t top, height, lines;
    size_t *row_at; /* of the last frame, for the mouse */
    /* The table that can be sorted and whose columns can be hidden; NULL: there is none. */
    const struct table_column *columns;
    size_t column_count;
    size_t sort; /* column + 1; 0: unsorted */
    bool descends;
    uint32_t hidden; /* hidden columns, one bit each */
    /* The serials of the members in the order of the rows, if that differs from the model's. */
    uint64_t serials[MODEL_MEMBERS_MAX];
    size_t serial_count;
};

/* Initialises the common part. `bindings` are the view's own. */
void sheet_init(struct sheet *sheet, const char *name, const struct binding *bindings, size_t count);
/* Adds a filter. Page functions then call sheet_passes. */
void sheet_init_filter(struct sheet *sheet);
/* Adds a table. The bindings SHEET_TABLE sort it and select its columns. */
void sheet_init_table(struct sheet *sheet, const struct table_column *columns, size_t count);
void sheet_free(struct view *view);
/* The draw function of a sheet, for views that add to it. */
void sheet_draw(const struct view *view, const struct model *model, struct canvas *canvas);
bool sheet_passes(const struct sheet *sheet, const char *text);

/* Begins the next line. Returns its row on the canvas, or -1 if it is outside the window. */
int page_line(struct page *page);
/* Begins a line that can be selected, and draws the cursor. *is_selected may be NULL. */
int page_row(struct page *page, bool *is_selected);
void page_say(struct page *page, const char *label, const char *value);
/* On a wide terminal, what is written from page_split on stands in the left half, and what is written from
 * page_aside on stands beside it, until page_join. Rows that can be selected belong into the left half. On
 * other terminals these functions do nothing. The sheet joins the halves at the end of the page. */
void page_split(struct page *page);
void page_aside(struct page *page);
void page_join(struct page *page);
/* Writes a heading, with a blank line before it unless it is the first line. */
void page_heading(struct page *page, const char *text);
void page_note(struct page *page, enum style style, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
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
/* Like sheet_order, for sheets whose rows are the members of the model. */
void sheet_order_members(struct sheet *sheet, size_t *order, const struct model *model, sheet_value_fn *value,
                         const void *context);

/* For sheets whose rows are the members of the model: the selected member, NULL if there is none, and the
 * `choose` function that opens its page. */
const struct model_member *sheet_selected_member(const struct sheet *sheet, const struct model *model);
void sheet_open_member(struct sheet *sheet, struct app *app);
/* The selected member, if commands may refer to it. Otherwise shows the reason and returns NULL. */
const struct model_member *sheet_commanded_member(struct view *view, struct app *app);

/* The functions of the common bindings. */
void sheet_leave(struct view *view, struct app *app);
void sheet_choose(struct view *view, struct app *app);

#define SHEET_BINDINGS                                                                                       \
    {{INPUT_UP, 'k', INPUT_CONTROL('P')}, "Up k", "up", "up", 0, view_up},                                   \
        {{INPUT_DOWN, 'j', INPUT_CONTROL('N')}, "Down j", "down", "down", 0, view_down},                     \
        {{INPUT_PAGE_UP, INPUT_CONTROL('B')}, "PgUp ^B", "page up", "a page up", 0, view_page_up},           \
        {{INPUT_PAGE_DOWN, INPUT_CONTROL('F')}, "PgDn ^F", "page down", "a page down", 0, view_page_down},   \
        {{INPUT_HOME, 'g'}, "Home g", "start", "to the start", 0, view_first},                               \
        {{INPUT_END, 'G'}, "End G", "end", "to the end", 0, view_last},                                      \
    {                                                                                                        \
        {INPUT_LEFT}, "Left", "back", "back to the view before", 0, sheet_leave                              \
    }

#define SHEET_TABLE                                                                                          \
    {{'s'}, "s", "sort", "sort by the next column", 0, sheet_sort_next},                                     \
        {{'S'}, "S", "reverse", "sort the other way round", 0, sheet_sort_reverse},                          \
    {                                                                                                        \
        {'C'}, "C", "columns", "choose the columns", 0, sheet_choose_columns                                 \
    }

void sheet_sort_next(struct view *view, struct app *app);
void sheet_sort_reverse(struct view *view, struct app *app);
void sheet_choose_columns(struct view *view, struct app *app);

/* Open the views that every sheet leads to. */
void sheet_open_triage(struct view *view, struct app *app);
void sheet_open_keys(struct view *view, struct app *app);
void sheet_open_raft(struct view *view, struct app *app);
void sheet_open_members(struct view *view, struct app *app);
void sheet_open_watches(struct view *view, struct app *app);
void sheet_open_leases(struct view *view, struct app *app);
void sheet_open_maintenance(struct view *view, struct app *app);
void sheet_open_metrics(struct view *view, struct app *app);
void sheet_open_auth(struct view *view, struct app *app);

#define SHEET_SIBLINGS                                                                                       \
    {{'t'}, "t", "triage", "what is wrong, and what to do", BINDING_BOTTOM, sheet_open_triage},              \
        {{'K', INPUT_F(2)}, "K F2", "keys", "browse the keys", BINDING_BOTTOM, sheet_open_keys},             \
        {{'r'}, "r", "raft", "how far each member is in the log", BINDING_BOTTOM, sheet_open_raft},          \
        {{'w'}, "w", "watches", "who watches how much", BINDING_BOTTOM, sheet_open_watches},                 \
        {{'l'}, "l", "leases", "the leases and their keys", BINDING_BOTTOM, sheet_open_leases},              \
        {{'m'}, "m", "members", "the members, and changing them", BINDING_BOTTOM, sheet_open_members},       \
        {{'d'}, "d", "database", "space, alarms, defragmentation", BINDING_BOTTOM, sheet_open_maintenance},  \
        {{'u'}, "u", "users", "users, roles and their rights", BINDING_BOTTOM, sheet_open_auth},             \
    {                                                                                                        \
        {'v'}, "v", "metrics", "every metric of a member", BINDING_BOTTOM, sheet_open_metrics                \
    }

#endif
