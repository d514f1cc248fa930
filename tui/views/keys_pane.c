/* The details pane of the keys view. It describes the selected key or directory, and shows a key's value or
 * history below that. The value can take the focus, and the view's key bindings keep working there. */
#include "base/duration.h"
#include "shell/present/present_lease.h"
#include "tui/views/keys_internal.h"
#include "tui/views/panels.h"
#include "tui/views/sizes.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

enum {
    TITLE_MARGINS = 10, /* columns for the frame's corners, and the blanks around a title and a remark */
    LARGEST_ENTRIES_BESIDE = 8, /* how many of a directory's largest entries a pane beside the table lists */
    LARGEST_ENTRIES_BELOW = 3,
    SEPARATOR_MIN_ROWS = 8, /* a value area with more rows than this always gets a separator line */
};

int64_t keys_selected_lease(const struct keys_view *keys)
{
    const struct key_node *node = keys_selected_node(keys);
    if (keys_shows_past(keys)) return 0; /* only the present state of a lease can be asked for */
    if (keys->detail.state == KEY_DETAIL_THERE) return keys->detail.now.lease;
    return keys->detail.state == KEY_DETAIL_WAITING && node != NULL ? node->lease : 0;
}

void keys_update_value(struct keys_view *keys)
{
    const struct value_look look = {MAX(keys->value_area.width, 1), keys_value_options(keys),
                                    app_glyphs(keys->view.app)};
    value_pane_update(&keys->lines, &keys->detail, &look);
}

/* ---- describing the selected row ---- */

static void describe_lease(struct keys_view *keys, int64_t lease)
{
    struct pane *pane = &keys->pane;
    struct lease_time time = keys_lease_time(keys, lease);
    const char *left = time.state == LEASE_TIME_ENDED ? ", which has ended" : "";
    if (time.state == LEASE_TIME_RUNS)
        left = arena_printf(pane->arena, ", %s of %s", present_lease_left(time.left, pane->arena),
                            units_age(time.granted * SECOND).text);
    pane_link(pane, "lease", place_of_lease(lease, pane->arena), "%016" PRIx64 "%s; l opens it",
              (uint64_t)lease, left);
}

static void describe_version(struct keys_view *keys, int width)
{
    struct pane *pane = &keys->pane;
    const struct key_version *now = &keys->detail.now;
    const struct size_row *size =
        keys_shows_past(keys) ? NULL : key_sizes_find(keys_sizes(keys), buf_bytes(&keys->detail.key), false);
    const char *format =
        arena_printf(pane->arena, "%s%s %s", keys->with_history ? "history of " : "",
                     buf_string(&keys->lines.label), units_bytes((double)now->value.size).text);
    if (canvas_measure(bytes_from_string(pane->title)) + canvas_measure(bytes_from_string(format)) +
            TITLE_MARGINS <=
        width)
        pane_remark(pane, "%s", format);
    else
        pane_say(pane, NULL, STYLE_NORMAL, "%s", format);

    const char *stored = size == NULL ? ""
                                      : arena_printf(pane->arena, "  %s with history",
                                                     units_bytes((double)usage_size(&size->usage)).text);
    pane_say(pane, NULL, STYLE_DIM, "rev %s  version %" PRId64 "  created rev %s%s",
             units_grouped(now->mod_revision).text, now->version, units_grouped(now->create_revision).text,
             stored);
}

/* Says how a key of the past compares with the present. */
static void describe_fate(struct keys_view *keys)
{
    const struct key_detail *detail = &keys->detail;
    if (!detail->has_present) return;
    if (detail->present.version == 0)
        pane_say(&keys->pane, NULL, STYLE_WARNING, "It has been deleted since; b restores it.");
    else if (!key_detail_has_changed(detail))
        pane_say(&keys->pane, NULL, STYLE_DIM, "It has the same value now.");
    else if (!keys->with_history)
        pane_say(&keys->pane, NULL, STYLE_WARNING, "- then, + now (rev %s); b restores the old value",
                 units_grouped(detail->present.mod_revision).text);
}

static void describe_key(struct keys_view *keys, int width)
{
    const struct key_detail *detail = &keys->detail;
    struct pane *pane = &keys->pane;
    if (keys_selected_lease(keys) != 0) describe_lease(keys, keys_selected_lease(keys));
    if (detail->failure != NULL && detail->answered != 0)
        pane_say(pane, NULL, STYLE_BAD, "? %s (%s)",
                 units_age(app_present(pane->app)->now - detail->answered).text, detail->failure);
    else if (detail->failure != NULL)
        pane_say(pane, NULL, STYLE_BAD, "? (%s)", detail->failure);
    else if (detail->state == KEY_DETAIL_GONE && keys_shows_past(keys))
        pane_say(pane, NULL, STYLE_WARNING, "This key did not exist then.");
    else if (detail->state == KEY_DETAIL_GONE)
        pane_say(pane, NULL, STYLE_WARNING, "This key does not exist now. %s", keys_deleted_text(keys));
    else if (detail->state == KEY_DETAIL_WAITING)
        pane_say(pane, NULL, STYLE_DIM, "?");
    if (detail->state != KEY_DETAIL_THERE) return;
    describe_version(keys, width);
    describe_fate(keys);
}

static void describe_directory(struct keys_view *keys, const struct key_node *node, bool is_beside)
{
    pane_say(&keys->pane, NULL, STYLE_DIM, "%s %s with this prefix; Enter %s it, o shows only this",
             node->count < 0 ? "?" : units_grouped(node->count).text, node->count == 1 ? "key" : "keys",
             node->is_open ? "closes" : "opens");
    struct buf since = {0};
    keys_write_since(keys, node, &since);
    if (since.size > 0)
        pane_say(&keys->pane, NULL, STYLE_WARNING, "since then: %s; b restores the old keys",
                 buf_string(&since));
    buf_deinit(&since);

    if (!keys_shows_past(keys) && app_can_show(keys->view.app, &view_sizes))
        view_sizes_describe(keys_sizes(keys), key_node_path(node),
                            is_beside ? LARGEST_ENTRIES_BESIDE : LARGEST_ENTRIES_BELOW, &keys->pane);
}

/* Explains why the wanted row is not listed, when it cannot be read as a single key either. */
static void describe_absence(struct keys_view *keys)
{
    if (!keys->wanted.is_missing)
        pane_say(&keys->pane, NULL, STYLE_DIM, "The keys are still being read.");
    else if (keyspace_root(keys->keyspace)->failure != NULL)
        pane_say(&keys->pane, NULL, STYLE_WARNING, "The keys cannot be read.");
    else if (keys->wanted.is_directory)
        pane_say(&keys->pane, NULL, STYLE_WARNING, "It is not in the tree %s.",
                 keys_shows_past(keys) ? "of that time" : "now");
    else
        pane_say(&keys->pane, NULL, STYLE_WARNING, "This user may not read this key.");
}

/* Resets the pane, and titles it with the selected or wanted path. Without either, the pane has no title,
 * unless it is about deleted keys. */
static void begin(struct keys_view *keys)
{
    const struct key_node *node = keys_selected_node(keys);
    struct bytes path = node != NULL ? key_node_path(node) : buf_bytes(&keys->wanted.path);
    pane_begin(&keys->pane, keys->view.app, path);
    keys->pane.keeps_enter = true;
    if (path.size > 0)
        pane_title(&keys->pane, "%s", value_line_text(path, keys->pane.arena));
    else if (keys_deleted_text(keys)[0] != 0)
        pane_title(&keys->pane, "deleted keys");
}

static void describe(struct keys_view *keys, int width, bool is_beside)
{
    struct pane *pane = &keys->pane;
    const struct key_node *node = keys_selected_node(keys);
    if (canvas_measure(bytes_from_string(pane->title)) + TITLE_MARGINS / 2 > width) {
        pane_say(pane, NULL, STYLE_ACCENT, "%s", pane->title);
        pane_title(pane, "%s", keys->detail.state == KEY_DETAIL_NONE ? "prefix" : "key");
    }
    if (keys->detail.state != KEY_DETAIL_NONE)
        describe_key(keys, width);
    else if (node != NULL)
        describe_directory(keys, node, is_beside);
    else if (keys->wanted.path.size > 0)
        describe_absence(keys);
    else
        pane_say(pane, NULL, keys_has_found_deleted(keys) ? STYLE_WARNING : STYLE_DIM, "%s",
                 keys_deleted_text(keys));
}

/* ---- The focus ---- */

void keys_enter_pane(struct keys_view *keys)
{
    if (keys->detail.state == KEY_DETAIL_NONE || keys_selected_lease(keys) != 0)
        pane_focus(&keys->pane);
    else
        keys->focus_value = true;
}

/* Passes the focus on to the value when the pane's cursor reaches its last line, which is right above the
 * value. */
static void pass_focus(struct keys_view *keys)
{
    struct pane *pane = &keys->pane;
    if (!pane->at.has_focus) return;
    keys->focus_value =
        keys->detail.state == KEY_DETAIL_THERE && pane_current(pane) == &pane->lines[pane->line_count - 1];
    pane->at.has_focus = !keys->focus_value;
}

/* ---- Layout ---- */

static void divide_body(struct keys_view *keys, struct panel body, int table_width)
{
    int rows = (int)MIN(keys->rows.count, (size_t)CANVAS_SIZE_MAX);
    int value = (int)MIN(keys->lines.box.count, (size_t)body.height) + 1;
    int pane = MAX(keys->frame.pane_height, pane_height(&keys->pane, body.width) + value);
    /* Give the table a minimum height from the rows that the pane does not need, so that opening a directory
     * seldom moves the frames. */
    int least = MIN(body.height * 2 / 5, body.height - pane);
    struct frame_request wish = {.table_width = table_width,
                                 .table_height = MAX(PANEL_FRAME + 1 + MAX(rows, 1), least),
                                 .value_height = value,
                                 .has_charts = table_width <= body.width};
    frame_layout(&keys->frame, body, wish, &keys->pane);
    if (keys->frame.charts.height == 0 || panel_shows_activity(keys->frame.charts, app_model(keys->view.app)))
        return;
    wish.has_charts = false;
    frame_layout(&keys->frame, body, wish, &keys->pane);
}

void keys_layout_frame(struct keys_view *keys, struct panel body, int table_width)
{
    struct pane *pane = &keys->pane;
    begin(keys);
    int left = body.width - frame_table_width(body, table_width, pane);
    bool is_beside = left > 0 && !(keys->focus_value && keys->with_history);
    int width = is_beside ? left : body.width;
    keys->value_area.width = panel_inside((struct panel){.width = width}).width;
    keys_update_value(keys);
    describe(keys, width, is_beside);
    divide_body(keys, body, table_width);
    pass_focus(keys);

    /* While the value has the focus, give the pane the whole body if it shows a history, or if the value does
     * not fit below the table. */
    bool is_cramped = !is_beside && (size_t)pane_rest(pane).height < MAX(keys->lines.box.count, 1);
    if (keys->focus_value && (keys->with_history || is_cramped)) {
        keys->frame.table = keys->frame.charts = (struct panel){0};
        pane_layout(pane, body);
    }
    struct panel area = pane_rest(pane);
    if (area.height > SEPARATOR_MIN_ROWS || (size_t)area.height > keys->lines.box.count)
        panel_cut_rows(&area, 1);
    keys->value_area = (struct panel){area.x, area.y, keys->value_area.width, area.height};
    text_box_fit(&keys->lines.box, (size_t)area.height);
}

/* ---- Drawing ---- */

/* Returns a hint on the key that shows more, such as a masked Secret or earlier values. The pane shows this
 * hint because a narrow footer has no room for it. */
static const char *advice(const struct keys_view *keys)
{
    if (keys->pane.at.has_focus) return "";
    if (keys->lines.is_masked) return "V reveals";
    if (keys->with_history) return keys->focus_value ? "" : "Enter picks a version";
    return keys->detail.now.version > 1 ? "h shows earlier values" : "";
}

static void draw_bottom_edge(const struct keys_view *keys, struct canvas *canvas)
{
    const struct text_box *box = &keys->lines.box;
    struct panel edge = keys->pane.panel;
    char text[96] = "";
    edge.y += edge.height - 1;
    if (box->count > box->height)
        snprintf(text, sizeof(text), "%slines %zu-%zu of %zu",
                 keys->focus_value || keys->with_history ? "" : "Enter opens; ", box->top + 1,
                 box->top + box->height, box->count);
    edge.width = panel_remark_right(canvas, edge, edge.x + 1, STYLE_DIM, text) + 1 - edge.x;
    panel_remark(canvas, edge, edge.x + 1, STYLE_DIM, advice(keys));
}

void keys_draw_pane(const struct keys_view *keys, struct canvas *canvas)
{
    const struct text_box *box = &keys->lines.box;
    struct panel area = keys->value_area, rest = pane_rest(&keys->pane);
    pane_draw(&keys->pane, canvas);
    if (keys->detail.state != KEY_DETAIL_THERE || area.height == 0) return;

    if (rest.y < area.y)
        canvas_fill(canvas, rest.x, rest.y, rest.width, STYLE_BORDER, canvas->glyphs->horizontal);
    text_box_draw(box, canvas, area.x, area.y, area.width);
    draw_bottom_edge(keys, canvas);
    if (!keys->focus_value) return;

    size_t row =
        keys->with_history ? text_box_row_of(box, keys->lines.version_at[keys->version]) - box->top : 0;
    view_draw_cursor(canvas, area.x - 1, area.y + (int)row, keys->with_history ? area.width + 2 : 1);
}
