/* Draws the keys view: the tree, the value pane beside it, and the panels of client activity below them. */
#include "tools/triage/units.h"
#include "tui/app/short_names.h"
#include "tui/views/keys_internal.h"
#include "tui/views/panels.h"
#include "tui/views/sizes.h"

#include <stdio.h>

enum { COUNT_WIDTH = 6 };

/* Draws the top line, and leaves its end free for the cluster's health. */
static void draw_keys_header(const struct keys_view *keys, const struct model *model, struct canvas *canvas)
{
    const struct key_node *root = keyspace_root(keys->keyspace);
    const char *filter = keyspace_filter(keys->keyspace);
    struct buf text = {0};
    canvas_text(canvas, 1, 0, STYLE_TITLE, "keys");
    int x = 7 + canvas_put(canvas, 7, 0, canvas->width / 3, STYLE_ACCENT,
                           root->path_size == 0 ? BYTES_LITERAL("all") : key_node_path(root));
    buf_printf(&text, "%s %s", root->count < 0 ? "?" : units_grouped(root->count).text,
               root->count == 1 ? "key" : "keys");
    x += 2 + canvas_text(canvas, x + 2, 0, STYLE_NORMAL, buf_string(&text));

    buf_clear(&text);
    int64_t revision = keyspace_revision(keys->keyspace);
    if (revision < model->revision) revision = model->revision;
    if (filter[0] != 0)
        buf_printf(&text, "%c%s (in %s key%s%s)", keyspace_searches_values(keys->keyspace) ? '=' : '/',
                   filter, units_grouped((int64_t)keyspace_searched(keys->keyspace)).text,
                   keyspace_searched(keys->keyspace) == 1 ? "" : "s",
                   keyspace_completeness(keys->keyspace, 0, 0).state != COMPLETENESS_COMPLETE ? " so far"
                                                                                              : "");
    else if (revision > 0 &&
             x + 6 + (int)strlen(units_grouped(revision).text) + VIEW_VERDICT_WIDTH <= canvas->width)
        buf_printf(&text, "rev %s", units_grouped(revision).text);
    canvas_put(canvas, x + 2, 0, canvas->width - x - 14, filter[0] != 0 ? STYLE_WARNING : STYLE_NORMAL,
               buf_bytes(&text));
    buf_deinit(&text);
}

static void draw_node(const struct keys_view *keys, const struct key_node *node,
                      const struct short_names *names, struct canvas *canvas, int x, int y)
{
    const struct glyphs *glyphs = canvas->glyphs;
    /* Search results have no sizes, because their full paths need the room. */
    bool has_sizes = keyspace_filter(keys->keyspace)[0] == 0;
    const struct size_row *size =
        has_sizes ? key_sizes_find(keys_sizes(keys), key_node_path(node), node->is_directory) : NULL;
    int width = keys->tree_width, size_x = width - 2 * COUNT_WIDTH - 1;
    int room = size != NULL ? size_x - 2 : node->is_directory ? width - COUNT_WIDTH - 3 : width - 3;

    if (node->is_directory)
        canvas_text(canvas, x, y, STYLE_BORDER, node->is_open ? glyphs->opened : glyphs->closed);
    if (node->is_marked) canvas_text(canvas, x + 1, y, STYLE_WARNING, glyphs->mark);
    short_names_draw(names, (size_t)(y - KEYS_HEADER), canvas, x + 2, y, room - x,
                     node->is_marked      ? STYLE_WARNING
                     : node->is_directory ? STYLE_ACCENT
                                          : STYLE_NORMAL);

    if (size != NULL)
        canvas_right(canvas, size_x, y, COUNT_WIDTH, STYLE_NORMAL,
                     units_bytes((double)usage_size(&size->usage)).text);
    if (!node->is_directory) return;
    canvas_right(canvas, width - COUNT_WIDTH - 1, y, COUNT_WIDTH, STYLE_DIM,
                 node->count >= 0 ? units_count((double)node->count).text : "?");
    canvas_live(canvas, width - COUNT_WIDTH - 1, y, COUNT_WIDTH);
}

static void draw_row(const struct keys_view *keys, const struct key_row *row, const struct short_names *names,
                     struct canvas *canvas, int y)
{
    int width = keys->tree_width, most = width - 2 * COUNT_WIDTH - 12;
    int x = 2 + 2 * (int)row->depth;
    if (x > most) x = most < 2 ? 2 : most; /* keeps deep rows readable */
    switch (row->kind) {
    case KEY_ROW_NODE:
        draw_node(keys, row->node, names, canvas, x, y);
        break;
    case KEY_ROW_MORE:
        canvas_left(canvas, x + 2, y, width - x - 3, STYLE_DIM,
                    key_node_is_listing(row->node) ? "reading" : "more: scroll down to load");
        break;
    case KEY_ROW_FAILURE:
        canvas_put(canvas, x, y, width - x - 1, STYLE_BAD, bytes_from_string("? "));
        canvas_put(canvas, x + 2, y, width - x - 3, STYLE_BAD, bytes_from_string(row->node->failure->text));
        break;
    }
}

static void draw_tree(const struct keys_view *keys, struct canvas *canvas)
{
    size_t count = keyspace_row_count(keys->keyspace);
    struct short_names names = {.count = 0};
    for (size_t i = 0; i < keys->rows.height && keys->rows.top + i < count; i++) {
        struct bytes name = key_node_name(keyspace_row(keys->keyspace, keys->rows.top + i)->node);
        short_names_add(&names, name.size > 0 ? name : BYTES_LITERAL("(the prefix itself)"));
    }
    for (size_t i = 0; i < names.count; i++) {
        int y = KEYS_HEADER + (int)i;
        draw_row(keys, keyspace_row(keys->keyspace, keys->rows.top + i), &names, canvas, y);
        if (keys->rows.top + i == keys->rows.selected)
            view_draw_cursor(canvas, 0, y, keys->focus_value ? 1 : keys->tree_width);
    }
    short_names_deinit(&names);
}

static void draw_empty(const struct keys_view *keys, const struct model *model, struct canvas *canvas)
{
    struct completeness completeness = keys_completeness(&keys->view, model);
    struct bytes prefix = key_node_path(keyspace_root(keys->keyspace));
    const char *none = "there are no keys yet";
    if (prefix.size > 0) none = "no key has that prefix; Esc shows all";
    if (access_to_prefix(&model->access, prefix) != ACCESS_TO_ALL)
        none = "no keys in the ranges that you may read";
    if (keyspace_filter(keys->keyspace)[0] != 0) none = "no name matches; = searches values";
    if (keyspace_searches_values(keys->keyspace)) none = "no value matches; Esc shows all";
    view_draw_empty(canvas, 2, KEYS_HEADER, canvas->width - 2, &completeness, none);
}

static void draw_value_header(const struct keys_view *keys, struct canvas *canvas)
{
    int x = keys->value_x, y = KEYS_HEADER, width = keys->value_width;
    canvas_middle(canvas, x, y++, width, STYLE_ACCENT, buf_bytes(&keys->detail.key));
    canvas_live(canvas, x, y, width);
    enum style style = keys->detail.failure != NULL ? STYLE_BAD : STYLE_DIM;
    for (struct bytes rest = buf_bytes(&keys->facts); rest.size > 0; style = STYLE_DIM)
        canvas_put(canvas, x, y++, width, style, bytes_split(&rest, '\n'));
    canvas_fill(canvas, x, y, width, STYLE_BORDER, canvas->glyphs->horizontal);
    canvas_left(canvas, x + 1, y, width - 1, STYLE_DIM, " Enter opens ");
    if (keys->lines.box.count > keys->lines.box.height) {
        char place[64];
        snprintf(place, sizeof(place), " %zu-%zu of %zu ", keys->lines.box.top + 1,
                 keys->lines.box.top + keys->lines.box.height, keys->lines.box.count);
        canvas_right(canvas, x, y, width - 1, keys->focus_value ? STYLE_KEY : STYLE_DIM, place);
    } else if (keys->focus_value && !keys->with_history) {
        canvas_text(canvas, x, y, STYLE_KEY, canvas->glyphs->cursor);
    }
}

static void draw_directory(const struct keys_view *keys, struct canvas *canvas, int bottom)
{
    const struct key_node *node = keys_selected_node(keys);
    int x = keys->value_x, y = KEYS_HEADER, width = keys->value_width;
    if (node == NULL) return;
    canvas_middle(canvas, x, y, width, STYLE_ACCENT, key_node_path(node));
    char text[80];
    snprintf(text, sizeof(text), "%s %s with this prefix",
             node->count < 0 ? "?" : units_grouped(node->count).text, node->count == 1 ? "key" : "keys");
    canvas_put(canvas, x, y + 1, width, STYLE_DIM, bytes_from_string(text));
    canvas_put(canvas, x, y + 2, width, STYLE_DIM,
               bytes_from_string(node->is_open ? "Enter closes, o shows only this"
                                               : "Enter opens, o shows only this"));
    view_sizes_draw_directory(keys_sizes(keys), key_node_path(node), canvas, x, y + 4, width, bottom - y - 4);
}

static void draw_value(const struct keys_view *keys, struct canvas *canvas, int bottom)
{
    if (keys->detail.state == KEY_DETAIL_NONE) {
        draw_directory(keys, canvas, bottom);
        return;
    }
    draw_value_header(keys, canvas);
    const struct text_box *box = &keys->lines.box;
    int y = KEYS_HEADER + keys->pane_header;
    text_box_draw(box, canvas, keys->value_x, y, keys->value_width);
    if (keys->focus_value && keys->with_history && box->count > 0)
        view_draw_cursor(canvas, 0,
                         y + (int)(text_box_row_of(box, keys->lines.version_at[keys->version]) - box->top),
                         canvas->width);
}

void keys_draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    const struct keys_view *keys = (const struct keys_view *)view;
    draw_keys_header(keys, model, canvas);
    if (keys_is_empty(keys))
        draw_empty(keys, model, canvas);
    else if (keys->tree_width > 0)
        draw_tree(keys, canvas);

    /* The tree has at least half of the rows, so that opening a directory seldom moves the panels. */
    size_t rows = keyspace_row_count(keys->keyspace);
    int below = rows >= keys->rows.height ? canvas->height : KEYS_HEADER + (int)rows + 1;
    if (below < canvas->height / 2) below = canvas->height / 2;
    struct panel activity = {0, below, keys->tree_width, canvas->height - 1 - below};
    /* The panels take the full width if the value pane ends above them. */
    size_t pane_rows =
        keys->detail.state == KEY_DETAIL_NONE ? 0 : (size_t)keys->pane_header + keys->lines.box.count;
    bool is_wide = panel_shows_activity(activity, model) && KEYS_HEADER + pane_rows < (size_t)below;
    int bottom = is_wide ? below : canvas->height - 1;
    if (is_wide) activity.width = canvas->width;

    if (keys->tree_width > 0 && keys->value_width > 0 && !keys_is_empty(keys))
        for (int y = KEYS_HEADER; y < bottom; y++)
            canvas_text(canvas, keys->tree_width, y, STYLE_BORDER, canvas->glyphs->vertical);
    if (keys->value_width > 0) draw_value(keys, canvas, bottom);
    panel_draw_activity(canvas, activity, model);
}
