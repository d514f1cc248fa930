/* Lays out and draws a list. */
#include "tui/app/list.h"

#include "base/wrap.h"
#include "shell/present/value_text.h"
#include "tui/app/short_names.h"
#include "tui/screen/bar.h"

#include <limits.h>
#include <math.h>
#include <stdio.h>
#include <sys/param.h>

enum {
    TEXT_WIDTH_MIN = 20, /* the width that a text column keeps before other columns are left out */
    BAR_WIDTH_MIN = 5,
    BAR_WIDTH_MAX = 11,
    MARGINS = 4, /* columns taken by the frame and the blanks inside it */
};

static bool is_hidden(const struct list *list, size_t column)
{
    return column > 0 && (list->hidden >> column & 1) != 0;
}

static bool is_name(enum column_kind kind)
{
    return kind == COLUMN_NAME || kind == COLUMN_KEY;
}

/* Collects the texts of a column in the visible rows. */
static void read_names(const struct list *list, size_t column, struct short_names *names)
{
    struct cell cell = {.text = {0}};
    names->are_keys = list->columns[column].kind == COLUMN_KEY;
    for (size_t nth = 0; list_visible(&list->view, nth) != NULL; nth++) {
        list_read_cell(list, list_visible(&list->view, nth), column, &cell);
        short_names_add_text(names, buf_bytes(&cell.text));
    }
    buf_deinit(&cell.text);
}

/* ---- Columns ---- */

static void measure_columns(struct list *list)
{
    for (size_t column = 0; column < list->column_count; column++) {
        const struct column *spec = &list->columns[column];
        struct list_width *width = &list->widths[column];
        struct short_names names = {.count = 0};
        read_names(list, column, &names);

        int title = canvas_measure(bytes_from_string(spec->title)) + (list->sort == column + 1);
        int whole = short_names_width(&names);
        int least = spec->kind == COLUMN_TEXT ? MIN(whole, TEXT_WIDTH_MIN) : short_names_least_width(&names);
        width->whole = MAX(width->whole, MAX(whole, title));
        width->least = MAX(width->least, MAX(least, title));
        width->has_content |= whole > 0;
        short_names_deinit(&names);
    }
}

/* The width, with the frame, in which nothing is cut or left out. */
static int whole_width(const struct list *list)
{
    int width = MARGINS - 2;
    for (size_t column = 0; column < list->column_count; column++)
        if (!is_hidden(list, column))
            width += list->widths[column].whole + 2 +
                     (list->columns[column].kind == COLUMN_GAUGE ? BAR_WIDTH_MAX : 0);
    return width;
}

/* Shares `room` evenly among the columns of these kinds, as far as they can use it. Returns what is left. */
static int widen(struct list *list, unsigned kinds, int room)
{
    for (int before = -1; room > 0 && room != before;) {
        before = room;
        for (size_t i = 0; i < list->table.count && room > 0; i++) {
            struct table_slot *slot = &list->table.shown[i];
            enum column_kind kind = list->columns[slot->column].kind;
            int most = list->widths[slot->column].whole + (kind == COLUMN_GAUGE ? BAR_WIDTH_MAX : 0);
            if ((kinds >> kind & 1) == 0 || slot->width >= most) continue;
            slot->width++;
            room--;
        }
    }
    return room;
}

/* Chooses the columns. A name is only cut if the columns of rank 0 do not fit otherwise. */
static void choose_columns(struct list *list, struct panel inside)
{
    struct table_column fitted[TABLE_COLUMNS_MAX];
    bool is_tight = whole_width(list) - MARGINS > inside.width;
    int names = 0, room = inside.width + 1;
    for (size_t column = 0; column < list->column_count; column++) {
        const struct column *spec = &list->columns[column];
        bool is_out =
            is_hidden(list, column) || (is_tight && column > 0 && !list->widths[column].has_content);
        fitted[column] = (struct table_column){spec->title, list->widths[column].least, 0,
                                               spec->kind >= COLUMN_NUMBER ? TABLE_RIGHT : TABLE_LEFT,
                                               is_out ? INT_MAX : spec->rank};
        /* Reserve room for the bar of an optional gauge: the bar matters more than the columns that rank
         * after it. */
        if (spec->kind == COLUMN_GAUGE && spec->rank > 0) fitted[column].width += BAR_WIDTH_MIN + 1;
        if (fitted[column].rank > 0) continue;
        room -= fitted[column].width + 1;
        names += spec->kind < COLUMN_NUMBER;
    }

    for (; room < 0 && names > 0; room++) {
        struct table_column *widest = NULL;
        for (struct table_column *column = fitted; column < fitted + list->column_count; column++)
            if (column->rank == 0 && column->align == TABLE_LEFT &&
                (widest == NULL || column->width > widest->width))
                widest = column;
        if (widest == NULL || widest->width <= 1) break;
        widest->width--;
    }
    table_layout(&list->table, fitted, list->column_count, inside.x, inside.width);
}

/* Positions the chosen columns. Spare width goes first to a second blank between columns, then to names, then
 * to texts, and last to the gauges' bars. */
static void place_columns(struct list *list, struct panel inside)
{
    struct table_layout *table = &list->table;
    int gaps = (int)table->count - 1, room = inside.width - gaps;
    for (size_t i = 0; i < table->count; i++) room -= table->shown[i].width;
    int gap = room >= gaps ? 2 : 1;
    room = widen(list, 1U << COLUMN_NAME | 1U << COLUMN_KEY, room - (gap - 1) * gaps);
    room = widen(list, 1U << COLUMN_TEXT, room);
    if (room >= BAR_WIDTH_MIN) widen(list, 1U << COLUMN_GAUGE, room);

    int x = inside.x;
    for (size_t i = 0; i < table->count; i++) {
        table->shown[i].x = x;
        table->shown[i].width = MIN(table->shown[i].width, MAX(inside.x + inside.width - x, 0));
        x += table->shown[i].width + gap;
    }
}

/* ---- Layout ---- */

/* Draws the notes from the top of the area on, unless the canvas is NULL. Returns the rows that they need. */
static int write_notes(const struct list *list, struct canvas *canvas, struct panel area)
{
    int rows = 0;
    for (size_t i = 0; i < list->note_count; i++)
        for (const char *rest = list->notes[i].text; rest[0] != 0; rows++) {
            struct bytes line = wrap_next(&rest, (struct wrap){.columns = MAX(area.width, 1)});
            if (canvas != NULL && rows < area.height)
                canvas_put(canvas, area.x, area.y + rows, area.width, list->notes[i].style, line);
        }
    return rows;
}

/* Fills the pane when a link has led to a row that is gone or not listed yet, so that the user does not
 * mistake another row for it. */
static void describe_awaited(struct list *list)
{
    if (list->selected.size == 0) {
        pane_title(&list->pane, "no row is selected");
        pane_say(&list->pane, NULL, STYLE_DIM, "The ranking has changed. Down selects the first row.");
        return;
    }

    struct buf id = {0};
    value_format_line(buf_bytes(&list->selected), &id);
    pane_title(&list->pane, "%s", buf_string(&id));
    if (list->completeness.state == COMPLETENESS_READING)
        pane_say(&list->pane, NULL, STYLE_DIM, "The list is still being read.");
    else
        pane_say(&list->pane, NULL, STYLE_WARNING, "It is not in the list now.");
    buf_deinit(&id);
}

static void describe(struct list *list)
{
    const struct list_type *type = list->view.type->list;
    const struct row *row = list_selected(&list->view);
    list->view.pane = &list->pane;
    pane_begin(&list->pane, list->view.app,
               buf_bytes(list->column_count == 0 ? &list->scope : &list->selected));
    if (list->is_awaited)
        describe_awaited(list);
    else if (type->describe != NULL && (row != NULL || list->column_count == 0))
        type->describe(list, list_item(&list->view), &list->pane);
}

static int figure_height_most(const struct list *list, int width)
{
    const struct list_type *type = list->view.type->list;
    return type->measure_figure != NULL ? type->measure_figure(list, width) : CANVAS_SIZE_MAX;
}

/* A page has no table, so its pane always has the focus. On a wide screen, charts stand beside a long page. */
static void layout_page(struct list *list, struct panel body)
{
    enum { CHARTS_HEIGHT_LEAST = 6, PAGE_WIDTH = 72, CHARTS_WIDTH_LEAST = 38 };
    int needed = pane_height(&list->pane, body.width);
    bool has_charts = list->view.type->list->draw_figure != NULL && list->figure_height == 0;
    list->pane.at.has_focus = true;
    list->pane.is_page = true;
    if (has_charts && needed > body.height / 2 && body.width >= PAGE_WIDTH + CHARTS_WIDTH_LEAST)
        pane_layout(&list->pane, panel_cut_columns(&body, PAGE_WIDTH));
    else if (has_charts && body.height - needed >= CHARTS_HEIGHT_LEAST)
        pane_layout(&list->pane,
                    panel_cut_rows(&body, MAX(needed, body.height - figure_height_most(list, body.width))));
    else
        pane_layout(&list->pane, panel_cut_rows(&body, body.height));
    list->frame = (struct frame){.charts = body};
}

static void layout_table(struct list *list, struct panel body)
{
    /* Measure the columns as if the table had the full height, to decide whether the pane fits beside it. */
    struct selection window = list->window;
    selection_fit(&list->window, list->row_count, (size_t)MAX(body.height - PANEL_FRAME - 1, 1));
    measure_columns(list);
    list->window = window;

    struct frame_request wish = {.table_width = whole_width(list),
                                 .has_charts =
                                     list->view.type->list->draw_figure != NULL && list->figure_height == 0};
    int notes = write_notes(list, NULL,
                            (struct panel){.width = frame_table_width(body, wish.table_width, &list->pane) -
                                                    MARGINS});
    wish.table_height = PANEL_FRAME + 1 + (int)MIN(list->row_count, (size_t)CANVAS_SIZE_MAX) + notes;
    wish.favours_pane = list->view.type->list->favours_pane;
    frame_layout(&list->frame, body, wish, &list->pane);
    frame_limit_charts(&list->frame, figure_height_most(list, list->frame.charts.width), &list->pane);

    struct panel inside = panel_inside(list->frame.table);
    int rows =
        MAX(inside.height - 1 - notes, MIN((int)MIN(list->row_count, (size_t)INT_MAX), inside.height / 2));
    selection_fit(&list->window, list->row_count, (size_t)MAX(rows, 1));
    measure_columns(list);
    choose_columns(list, inside);
    place_columns(list, inside);
}

static int summary_height(const struct list *list, struct panel body)
{
    enum { ROWS_AND_PANE_LEAST = 13, EMPTY_TABLE_LEAST = 5 };
    const struct list_type *type = list->view.type->list;
    int height = type->measure_summary != NULL ? type->measure_summary(list, body.width) : 0;
    int needed_below = list->row_count > 0 ? ROWS_AND_PANE_LEAST : EMPTY_TABLE_LEAST;
    return height + needed_below <= body.height ? height : 0;
}

void list_layout(struct view *view, const struct model *model, int width, int height)
{
    struct list *list = (struct list *)view;
    struct panel body = {0, FRAME_TOP, width, MAX(height - FRAME_TOP, 0)};
    size_t rows_before = list->row_count;
    list_arrange(list, model);
    /* Let the columns shrink again when the screen's width changes, or when more than half of the rows have
     * gone. */
    if (width != list->frame.body.width || list->row_count < rows_before / 2)
        memset(list->widths, 0, sizeof(list->widths));
    describe(list);

    list->summary = panel_cut_rows(&body, summary_height(list, body));
    list->figure = panel_cut_rows(&body, MIN(list->figure_height, body.height / 2));
    if (list->column_count == 0)
        layout_page(list, body);
    else
        layout_table(list, body);
    if (list->figure_height == 0) list->figure = list->frame.charts;
    view->tells_completeness = list->column_count > 0 && list->row_count == 0;
}

void list_click(struct view *view, struct app *app, int x, int y)
{
    struct list *list = (struct list *)view;
    struct panel table = list->frame.table;
    int nth = y - table.y - 2;
    if (x >= table.x + table.width || nth < 0 || list_visible(view, (size_t)nth) == NULL) return;
    if (list_visible(view, (size_t)nth) == list_selected(view)) {
        app_press(app, INPUT_ENTER);
        return;
    }
    list->is_awaited = false;
    list_move(view, (long)(list->window.top + (size_t)nth) - (long)list->window.selected);
}

/* ---- Drawing ---- */

static void draw_heading(const struct list *list, struct canvas *canvas, struct table_slot slot, int y)
{
    bool is_sorted = list->sort == slot.column + 1;
    int size = canvas_measure(bytes_from_string(slot.title));
    int width = MIN(slot.width, list->widths[slot.column].whole);
    int x = slot.align == TABLE_RIGHT ? slot.x + MAX(width - size, 0) : slot.x;
    canvas_left(canvas, x, y, slot.x + slot.width - x, STYLE_HEADING, slot.title);
    if (is_sorted)
        canvas_text(canvas, slot.align == TABLE_RIGHT ? x - 1 : x + size, y, STYLE_KEY,
                    list->descends ? canvas->glyphs->opened : canvas->glyphs->rising);
}

static void draw_column(const struct list *list, struct canvas *canvas, struct table_slot slot, int y)
{
    enum column_kind kind = list->columns[slot.column].kind;
    int width = MIN(slot.width, list->widths[slot.column].whole), bar = slot.width - width - 1;
    struct short_names names = {.count = 0};
    struct cell cell = {.text = {0}};
    if (is_name(kind)) read_names(list, slot.column, &names);
    short_names_fit(&names, canvas->glyphs, width);

    draw_heading(list, canvas, slot, y++);
    for (size_t nth = 0; list_visible(&list->view, nth) != NULL; nth++, y++) {
        list_read_cell(list, list_visible(&list->view, nth), slot.column, &cell);
        if (is_name(kind))
            short_names_draw(&names, nth, canvas, slot.x, y, width, cell.style);
        else if (kind == COLUMN_TEXT)
            canvas_put(canvas, slot.x, y, width, cell.style, buf_bytes(&cell.text));
        else
            canvas_right(canvas, slot.x, y, width, cell.style, buf_string(&cell.text));
        if (kind == COLUMN_GAUGE && bar > 0 && !isnan(cell.fraction))
            bar_draw_gauge(canvas, slot.x + width + 1, y, bar,
                           cell.style == STYLE_NORMAL ? STYLE_GRAPH : cell.style, cell.fraction);
    }
    buf_deinit(&cell.text);
    short_names_deinit(&names);
}

static void draw_rows(const struct list *list, struct canvas *canvas, struct panel *rest)
{
    for (size_t i = 0; i < list->table.count; i++) draw_column(list, canvas, list->table.shown[i], rest->y);
    panel_cut_rows(rest, 1);
    for (size_t nth = 0; list_visible(&list->view, nth) != NULL; nth++) {
        const struct row *row = list_visible(&list->view, nth);
        struct panel area = panel_cut_rows(rest, 1);
        if (row == list_selected(&list->view)) view_draw_cursor(canvas, area.x - 1, area.y, area.width + 2);
        if (list_is_marked(list, row))
            canvas_text(canvas, area.x - 2, area.y, STYLE_KEY, canvas->glyphs->mark);
    }
}

static void draw_no_rows(const struct list *list, struct canvas *canvas, struct panel row)
{
    struct buf hidden = {0};
    buf_printf(&hidden, "nothing here contains \"%s\"; Esc shows all", list->view.filter);
    view_draw_empty(canvas, row.x, row.y, row.width, &list->completeness,
                    list->view.matcher != NULL ? buf_string(&hidden) : list->none);
    buf_deinit(&hidden);
}

void list_draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    const struct list *list = (const struct list *)view;
    struct panel rest = panel_inside(list->frame.table);
    char position[80] = "";
    (void)model;
    if (list_selected(view) != NULL)
        snprintf(position, sizeof(position), "%s of %s",
                 units_grouped((int64_t)list->window.selected + 1).text,
                 units_grouped((int64_t)list->row_count).text);
    frame_draw(&list->frame, view, canvas, list->title, list->remark, position);

    if (list->row_count > 0 && rest.height > 1)
        draw_rows(list, canvas, &rest);
    else if (list->row_count == 0 && rest.height > 0)
        draw_no_rows(list, canvas, panel_cut_rows(&rest, 1));
    write_notes(list, canvas, rest);
    pane_draw(&list->pane, canvas);
    if (list->summary.height > 0) view->type->list->draw_summary(list, canvas, list->summary);
    if (list->figure.height > PANEL_FRAME) view->type->list->draw_figure(list, canvas, list->figure);
}
