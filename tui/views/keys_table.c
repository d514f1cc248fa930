/* Draws the tree of the keys view as a table. The name column gets its width first; the lease, size and count
 * columns follow as far as they fit. */
#include "base/duration.h"
#include "tui/app/list.h"
#include "tui/app/short_names.h"
#include "tui/views/keys_internal.h"

#include <stdio.h>
#include <sys/param.h>

enum {
    MARGINS = 4, /* the width of the frame's two edges, and of a blank inside each */
    GAP = 2,
    SIGN_WIDTH = 2, /* columns before a name, for the open/closed sign and the mark */
    INDENT = 2,
    INDENT_DEPTH_MAX = 8, /* rows deeper than this are not indented further */
    NUMBER_WIDTH = 5,
};

static const char *const titles[KEYS_COLUMNS] = {"KEY", "LEASE LEFT", "TOTAL", "KEYS", "SINCE THEN"};

/* ---- Cells ---- */

static struct bytes name_of(const struct key_node *node)
{
    return key_node_name(node).size > 0 ? key_node_name(node) : BYTES_LITERAL("(the prefix itself)");
}

static int indent_of(const struct key_row *row)
{
    return INDENT * (int)MIN(row->depth, INDENT_DEPTH_MAX) + SIGN_WIDTH;
}

static void write_lease(const struct keys_view *keys, int64_t lease, struct cell *cell)
{
    struct lease_time time = keys_lease_time(keys, lease);
    if (time.state == LEASE_TIME_RUNS)
        cell_text(cell, STYLE_NORMAL, "%s", units_age(time.left * SECOND).text);
    else if (time.state == LEASE_TIME_ENDED)
        cell_text(cell, STYLE_WARNING, "ended");
    else if (time.state == LEASE_TIME_REFUSED)
        cell_refused(cell);
    else
        cell_unknown(cell);
}

void keys_write_since(const struct keys_view *keys, const struct key_node *node, struct buf *out)
{
    const struct key_change *change =
        key_changes_find(&keys->changes, key_node_path(node), node->is_directory);
    if (change != NULL) key_change_write(change, node->count, out);
}

/* Fills a cell of any column but the name. */
static void read_cell(const struct keys_view *keys, const struct key_node *node, enum keys_column column,
                      struct cell *cell)
{
    buf_clear(&cell->text);
    if (column == KEYS_SINCE) {
        cell->style = STYLE_WARNING;
        keys_write_since(keys, node, &cell->text);
    }
    /* Sizes and the time that leases have left are known only for the present. */
    if (keys_shows_past(keys) && column != KEYS_COUNT) return;
    if (column == KEYS_LEASE && node->lease != 0) write_lease(keys, node->lease, cell);
    if (column == KEYS_COUNT && node->is_directory)
        cell_text(cell, STYLE_DIM, "%s", node->count >= 0 ? units_count((double)node->count).text : "?");
    if (column != KEYS_SIZE) return;

    const struct size_row *size = key_sizes_find(keys_sizes(keys), key_node_path(node), node->is_directory);
    if (size != NULL) cell_text(cell, STYLE_NORMAL, "%s", units_bytes((double)usage_size(&size->usage)).text);
}

void keys_write_row(void *keys, const struct key_node *node, struct buf *out)
{
    struct cell cell = {.text = {0}};
    value_format_line(name_of(node), out);
    for (enum keys_column column = KEYS_NAME + 1; column < KEYS_COLUMNS; column++) {
        read_cell(keys, node, column, &cell);
        buf_printf(out, "\n%s", buf_string(&cell.text));
    }
    buf_deinit(&cell.text);
}

/* ---- Columns ---- */

static int table_width_of(const int widths[KEYS_COLUMNS])
{
    int width = MARGINS + widths[KEYS_NAME];
    for (enum keys_column column = KEYS_NAME + 1; column < KEYS_COLUMNS; column++)
        if (widths[column] > 0) width += GAP + widths[column];
    return width;
}

int keys_measure_table(struct keys_view *keys, size_t height)
{
    struct selection window = keys->rows;
    struct cell cell = {.text = {0}};
    selection_fit(&window, window.count, height);
    for (size_t i = window.top; i < MIN(window.top + height, window.count); i++) {
        const struct key_row *row = keyspace_row(keys->keyspace, i);
        if (row->kind != KEY_ROW_NODE) continue;
        buf_clear(&cell.text);
        cell_key(&cell, name_of(row->node));
        keys->widths[KEYS_NAME] =
            MAX(keys->widths[KEYS_NAME], indent_of(row) + canvas_measure(buf_bytes(&cell.text)));

        for (enum keys_column column = KEYS_NAME + 1; column < KEYS_COLUMNS; column++) {
            read_cell(keys, row->node, column, &cell);
            int width = MAX((int)cell.text.size, MAX((int)strlen(titles[column]), NUMBER_WIDTH));
            if (cell.text.size > 0) keys->widths[column] = MAX(keys->widths[column], width);
        }
    }
    buf_deinit(&cell.text);
    return table_width_of(keys->widths);
}

/* Computes the column widths for the table's width. Drops columns for as long as the names would be cut even
 * without their common prefix. The name column gets the remaining room. */
static void fit_columns(const struct keys_view *keys, const struct short_names *names,
                        int widths[KEYS_COLUMNS])
{
    static const enum keys_column dispensable[] = {KEYS_SIZE, KEYS_COUNT, KEYS_LEASE, KEYS_SINCE};
    /* wider than most names, so that the other columns seldom move when a directory opens */
    enum { PREFERRED_NAME_WIDTH = 32 };
    int room = keys->frame.table.width, shared = short_names_width(names) - short_names_least_width(names);
    memcpy(widths, keys->widths, sizeof(keys->widths));
    for (size_t i = 0; i < KEYS_COLUMNS - 1 && table_width_of(widths) - shared > room; i++)
        widths[dispensable[i]] = 0;
    widths[KEYS_NAME] =
        MIN(MAX(widths[KEYS_NAME], PREFERRED_NAME_WIDTH), widths[KEYS_NAME] + room - table_width_of(widths));
}

/* ---- Rows ---- */

/* Draws the columns to the right of the name. If `node` is NULL, draws their headings instead. */
static void draw_numbers(const struct keys_view *keys, const struct key_node *node,
                         const int widths[KEYS_COLUMNS], struct canvas *canvas, struct panel area)
{
    struct cell cell = {.style = STYLE_HEADING};
    int x = area.x + widths[KEYS_NAME] + GAP;
    for (enum keys_column column = KEYS_NAME + 1; column < KEYS_COLUMNS; column++) {
        if (widths[column] == 0) continue;
        if (node != NULL) read_cell(keys, node, column, &cell);
        const char *text = node != NULL ? buf_string(&cell.text) : titles[column];
        if (column == KEYS_SINCE)
            canvas_left(canvas, x, area.y, widths[column], cell.style, text);
        else
            canvas_right(canvas, x, area.y, widths[column], cell.style, text);
        if (column == KEYS_COUNT && node != NULL && node->is_directory)
            canvas_live(canvas, x, area.y, widths[column]);
        x += widths[column] + GAP;
    }
    buf_deinit(&cell.text);
}

static void draw_name(const struct key_node *node, const struct short_names *names, size_t nth,
                      struct canvas *canvas, struct panel area)
{
    const struct glyphs *glyphs = canvas->glyphs;
    enum style style = node->is_marked ? STYLE_WARNING : node->is_directory ? STYLE_ACCENT : STYLE_NORMAL;
    if (node->is_directory)
        canvas_text(canvas, area.x - SIGN_WIDTH, area.y, STYLE_BORDER,
                    node->is_open ? glyphs->opened : glyphs->closed);
    if (node->is_marked) canvas_text(canvas, area.x - 1, area.y, STYLE_WARNING, glyphs->mark);
    short_names_draw(names, nth, canvas, area.x, area.y, area.width, style);
}

/* Draws the placeholder row at the end of a directory whose listing is incomplete: an error, "reading" or
 * "more". */
static void draw_listing_end(const struct key_row *row, struct canvas *canvas, struct panel area)
{
    if (row->kind == KEY_ROW_FAILURE) {
        canvas_text(canvas, area.x - SIGN_WIDTH, area.y, STYLE_BAD, "?");
        canvas_left(canvas, area.x, area.y, area.width, STYLE_BAD, row->node->failure->text);
    } else {
        canvas_left(canvas, area.x, area.y, area.width, STYLE_DIM,
                    key_node_is_listing(row->node) ? "reading" : "more: scroll down to load");
    }
}

static bool has_cursor(const struct keys_view *keys)
{
    return keys->wanted.path.size == 0 || keys_selected_node(keys) != NULL;
}

static void draw_rows(const struct keys_view *keys, struct canvas *canvas, struct panel rest)
{
    size_t top = keys->rows.top, end = MIN(keys->rows.count, top + (size_t)rest.height - 1);
    struct short_names names = {.are_keys = true};
    int widths[KEYS_COLUMNS];
    for (size_t i = top; i < end; i++) {
        const struct key_row *row = keyspace_row(keys->keyspace, i);
        short_names_add(&names, row->kind == KEY_ROW_NODE ? name_of(row->node) : BYTES_EMPTY);
    }
    fit_columns(keys, &names, widths);
    short_names_fit(&names, canvas->glyphs, widths[KEYS_NAME] - SIGN_WIDTH);

    canvas_left(canvas, rest.x + SIGN_WIDTH, rest.y, rest.width - SIGN_WIDTH, STYLE_HEADING,
                titles[KEYS_NAME]);
    draw_numbers(keys, NULL, widths, canvas, panel_cut_rows(&rest, 1));
    for (size_t i = top; i < end; i++) {
        const struct key_row *row = keyspace_row(keys->keyspace, i);
        struct panel area = panel_cut_rows(&rest, 1), name = area;
        panel_cut_columns(&name, indent_of(row));
        if (row->kind == KEY_ROW_NODE) {
            name.width = widths[KEYS_NAME] - indent_of(row);
            draw_name(row->node, &names, i - top, canvas, name);
            draw_numbers(keys, row->node, widths, canvas, area);
        } else {
            draw_listing_end(row, canvas, name);
        }
        if (i == keys->rows.selected && has_cursor(keys))
            view_draw_cursor(canvas, area.x - 1, area.y, keys->focus_value ? 1 : area.width + 2);
    }
    short_names_deinit(&names);
}

static void draw_no_rows(const struct keys_view *keys, const struct model *model, struct canvas *canvas,
                         struct panel area)
{
    struct completeness completeness = keys_completeness(&keys->view, model);
    struct bytes prefix = key_node_path(keyspace_root(keys->keyspace));
    const char *none = "there are no keys yet";
    if (prefix.size > 0)
        none = keys->is_prefix_given ? "no key has that prefix; o chooses another"
                                     : "no key has that prefix; Esc shows all";
    if (keys_shows_past(keys)) none = "there were no keys here at that time";
    if (access_to_prefix(&model->access, prefix) != ACCESS_TO_ALL)
        none = "no keys in the ranges that you may read";
    if (keyspace_filter(keys->keyspace)[0] != 0) none = "no name matches; = searches values";
    if (keyspace_filter(keys->keyspace)[0] != 0 && keys_has_found_deleted(keys))
        none = "only a deleted key matches";
    if (keyspace_searches_values(keys->keyspace)) none = "no value matches; Esc shows all";
    view_draw_empty_wrapped(canvas, area.x, area.y, area.width, area.height, &completeness, none);
}

/* ---- The frame ---- */

/* Writes how many keys there are, and how far a search has come. */
static void write_remark(const struct keys_view *keys, struct buf *out)
{
    const struct keyspace *keyspace = keys->keyspace;
    bool searches = keyspace_filter(keyspace)[0] != 0;
    int64_t count = searches ? (int64_t)keyspace_searched(keyspace) : keyspace_root(keyspace)->count;
    if (searches)
        buf_append_string(out, keyspace_searches_values(keyspace) ? "found in the values of " : "found in ");
    buf_printf(out, "%s %s", count < 0 ? "?" : units_grouped(count).text, count == 1 ? "key" : "keys");
    if (searches && keyspace_completeness(keyspace, 0, 0).state != COMPLETENESS_COMPLETE)
        buf_append_string(out, " so far");

    struct buf since = {0};
    if (!searches) keys_write_since(keys, keyspace_root(keyspace), &since);
    if (since.size > 0) buf_printf(out, "; since: %s", buf_string(&since));
    buf_deinit(&since);
}

void keys_draw_table(const struct keys_view *keys, const struct model *model, struct canvas *canvas)
{
    struct bytes prefix = key_node_path(keyspace_root(keys->keyspace));
    struct panel inside = panel_inside(keys->frame.table);
    int64_t revision = MAX(keyspace_revision(keys->keyspace), model->revision);
    struct buf title = {0}, remark = {0};
    char at_right[64] = "";
    buf_append_string(&title, prefix.size > 0 ? "keys under " : "all keys");
    if (prefix.size > 0) value_format_line(prefix, &title);
    if (keys_shows_past(keys)) {
        buf_printf(&title, " at %s", app_cursor_text(keys->view.app).text);
        if (keys->is_archived) buf_append_string(&title, ", from the backup archive");
        revision = keys->changes.revision;
    }
    write_remark(keys, &remark);
    if (revision > 0) snprintf(at_right, sizeof(at_right), "rev %s", units_grouped(revision).text);
    frame_draw(&keys->frame, &keys->view, canvas, buf_string(&title), buf_string(&remark), at_right);
    buf_deinit(&title);
    buf_deinit(&remark);

    /* The top line shows a search after the key that started it. For a search in values, overwrite that key
     * with "=". */
    if (keyspace_searches_values(keys->keyspace))
        canvas_text(canvas, 3 + (int)strlen(view_keys.name), 0, STYLE_WARNING, "=");
    if (inside.height > 0 && keys_is_empty(keys))
        draw_no_rows(keys, model, canvas, inside);
    else if (inside.height > 0)
        draw_rows(keys, canvas, inside);
}
