#include "tui/views/value_viewer.h"

#include "base/array.h"
#include "base/moment.h"
#include "client/times.h"
#include "shell/present/value_text.h"
#include "tui/app/frame.h"
#include "tui/data/value_paint.h"
#include "tui/data/version_cursor.h"
#include "tui/views/keys.h"
#include "tui/views/text_box.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

struct viewer {
    struct view view;
    struct version_cursor cursor;
    bool follows_own_changes; /* it shows the value at the time cursor, not a chosen version */
    int64_t cursor_revision;  /* of the time cursor, when the viewer last followed it */
    struct value_look look;
    bool shows_diff, cuts_lines, is_revealed;

    struct panel panel; /* its first inner row names the version, and the rest shows `box` */
    struct text_box box;
    struct buf label;
    bool is_masked, is_object;
    struct {
        uint64_t changes;
        struct value_look look;
        bool is_diff, cuts_lines;
    } built_from;

    /* The places that n and N jump to: the matches of the search or, without one, the changes in a diff. */
    struct filter_match *targets;
    size_t target_count, target;
    bool is_search_new;
};

static struct viewer *viewer_of(struct view *view)
{
    return (struct viewer *)view;
}

struct place place_of_version(struct bytes key, int64_t revision, struct arena *arena)
{
    return (struct place){&view_value, bytes_from_string(arena_printf(arena, "%" PRId64, revision)),
                          .id = key};
}

/* A revision at which the version on the screen can be read. */
static int64_t revision_shown(const struct viewer *viewer)
{
    const struct key_version *shown = &viewer->cursor.shown;
    return shown->version > 0 ? shown->held_at : shown->mod_revision;
}

static struct place where(const struct view *view)
{
    const struct viewer *viewer = (const struct viewer *)view;
    return place_of_version(buf_bytes(&viewer->cursor.key),
                            viewer->follows_own_changes ? 0 : revision_shown(viewer), app_scratch(view->app));
}

/* Opens the key at `revision` or, if that is 0, at the time cursor. */
static void open_key(struct viewer *viewer, struct bytes key, int64_t revision,
                     const struct key_version *shown, const struct key_version *before)
{
    viewer->cursor_revision = app_cursor_revision(viewer->view.app);
    viewer->follows_own_changes = revision == 0;
    version_cursor_open(&viewer->cursor, key, revision != 0 ? revision : viewer->cursor_revision, shown,
                        before);
}

static void follow_time_cursor(struct viewer *viewer)
{
    if (viewer->cursor_revision != app_cursor_revision(viewer->view.app))
        open_key(viewer, buf_bytes(&viewer->cursor.key), 0, NULL, NULL);
}

static void go(struct view *view, struct app *app, struct place place)
{
    struct viewer *viewer = viewer_of(view);
    int64_t revision = strtoll(arena_string(app_scratch(app), place.scope), NULL, 10);
    open_key(viewer, place.id, revision, NULL, NULL);
    viewer->look.options = app_values(app);
    viewer->is_revealed = viewer->shows_diff = false;
    viewer->is_search_new = true;
    viewer->box.top = 0;
    viewer->box.left = 0;
}

void value_viewer_open(struct app *app, const struct viewer_start *start)
{
    struct viewer *viewer = viewer_of(app_view(app, &view_value));
    app_follow(app, place_of_version(start->key, start->revision, app_scratch(app)));
    open_key(viewer, start->key, start->revision, start->shown, start->before);
    view_set_filter(&viewer->view, start->search != NULL ? start->search : "");
    viewer->look.options = start->values;
    viewer->is_revealed = start->values.shows_secrets && !app_values(app).shows_secrets;
    viewer->shows_diff = start->shows_diff;
}

void value_viewer_copy(struct app *app, struct bytes key, const struct key_version *version,
                       const struct value_options *options)
{
    struct buf text = {0};
    const char *name =
        value_copied_text(key, buf_bytes(&version->value), version->mod_revision, options, &text);
    app_copy(app, buf_bytes(&text), "%s, %zu bytes", name, text.size);
    buf_deinit(&text);
}

/* ---- Searching ---- */

static void mark(struct viewer *viewer, struct filter_match span, uint8_t marks)
{
    uint8_t *colours = viewer->box.text.colours.data;
    for (size_t i = span.start; i < span.end; i++) colours[i] = (colours[i] & (TEXT_BOX_MATCH - 1)) | marks;
}

static void add_target(struct viewer *viewer, struct filter_match target)
{
    ARRAY_ADD(viewer->targets, viewer->target_count, target);
    mark(viewer, target, TEXT_BOX_MATCH);
}

/* Adds a jump target for n and N for each run of - and + lines in a diff, at the first difference in its first line. */
static void find_changes(struct viewer *viewer)
{
    const struct coloured *text = &viewer->box.text;
    bool was_change = false;
    for (size_t at = 0, end = 0; at < text->text.size; at = ++end) {
        while (end < text->text.size && text->text.data[end] != '\n') end++;
        bool is_change = text->colours.data[at] == COLOUR_GOOD || text->colours.data[at] == COLOUR_BAD;
        const uint8_t *differing =
            bytes_find_byte(bytes_of(text->colours.data + at, end - at), COLOUR_DANGER);
        size_t place = differing != NULL ? (size_t)(differing - text->colours.data) : at;
        if (is_change && !was_change) add_target(viewer, (struct filter_match){place, place});
        was_change = is_change;
    }
}

static void go_to_target(struct viewer *viewer, size_t index, bool scrolls)
{
    mark(viewer, viewer->targets[viewer->target], TEXT_BOX_MATCH);
    viewer->target = index;
    mark(viewer, viewer->targets[index], TEXT_BOX_CURRENT);
    if (scrolls)
        text_box_reveal(&viewer->box, viewer->targets[index].start, viewer->look.glyphs,
                        viewer->look.columns);
}

/* The number of matches or changes above a row. */
static size_t targets_above(const struct viewer *viewer, size_t row)
{
    size_t count = 0, offset = text_box_offset(&viewer->box, row);
    while (count < viewer->target_count && viewer->targets[count].start < offset) count++;
    return count;
}

static void find_targets(struct viewer *viewer, bool scrolls)
{
    struct bytes text = buf_bytes(&viewer->box.text.text);
    struct filter *sought = filter_new_phrase(viewer->view.filter);
    mark(viewer, (struct filter_match){0, text.size}, 0);
    viewer->target_count = viewer->target = 0;

    for (struct filter_match match = {0, 0}; filter_find(sought, text, match.end, &match);)
        add_target(viewer, match);
    if (sought == NULL && viewer->built_from.is_diff) find_changes(viewer);
    filter_free(sought);
    if (viewer->target_count > 0)
        go_to_target(viewer, targets_above(viewer, viewer->box.top) % viewer->target_count, scrolls);
}

static void set_search(struct view *view, const char *text)
{
    viewer_of(view)->is_search_new |= strcmp(view->filter, text) != 0;
    view_set_filter(view, text);
}

/* Jumps to the next or previous match or change. If the user has scrolled away, it starts from what is on the
 * screen. */
static void step_to_target(struct viewer *viewer, bool forward)
{
    size_t count = viewer->target_count;
    size_t first = targets_above(viewer, viewer->box.top),
           end = targets_above(viewer, viewer->box.top + viewer->box.height);
    bool is_visible = viewer->target >= first && viewer->target < end;
    size_t next =
        forward ? (is_visible ? viewer->target + 1 : first) : (is_visible ? viewer->target : end) + count - 1;
    go_to_target(viewer, next % count, true);
}

/* ---- Layout ---- */

/* Whether a diff is shown. A deletion has no value, so it is always shown as a diff. */
static bool is_diff(const struct viewer *viewer)
{
    const struct version_cursor *cursor = &viewer->cursor;
    return cursor->before.version > 0 && (viewer->shows_diff || cursor->shown.version == 0);
}

static void make_text(struct viewer *viewer)
{
    const struct version_cursor *cursor = &viewer->cursor;
    const struct key_version *version = cursor->shown.version > 0 ? &cursor->shown : &cursor->before;
    struct bytes key = buf_bytes(&cursor->key);
    struct value *value =
        value_decode(key, buf_bytes(&version->value), version->mod_revision, &viewer->look.options);
    buf_clear(&viewer->label);
    if (version->version > 0) {
        value_write_label(value, &viewer->label);
        buf_printf(&viewer->label, " %s", units_bytes((double)version->value.size).text);
    }
    viewer->is_masked = value_is_masked(value);
    viewer->is_object = value_form(value) == VALUE_KUBERNETES;

    coloured_clear(&viewer->box.text);
    if (is_diff(viewer))
        value_paint_diff(&viewer->box.text, key, buf_bytes(&cursor->before.value),
                         buf_bytes(&cursor->shown.value), &viewer->look);
    else
        value_paint(&viewer->box.text, value, viewer->look.columns);
    value_free(value);
}

static void layout(struct view *view, const struct model *model, int width, int height)
{
    struct viewer *viewer = viewer_of(view);
    struct text_box *box = &viewer->box;
    (void)model;
    follow_time_cursor(viewer);
    view->tells_completeness = true;
    viewer->look.glyphs = app_glyphs(view->app);
    viewer->panel = (struct panel){0, FRAME_TOP, width, MAX(height - FRAME_TOP, 0)};
    viewer->look.columns = MAX(panel_inside(viewer->panel).width, 1);
    bool is_new =
        viewer->built_from.changes != viewer->cursor.changes || viewer->built_from.is_diff != is_diff(viewer);
    bool is_remade = is_new || !value_look_equal(&viewer->built_from.look, &viewer->look) ||
                     viewer->built_from.cuts_lines != viewer->cuts_lines;

    if (is_remade) {
        size_t offset = text_box_offset(box, box->top);
        make_text(viewer);
        text_box_split(box, viewer->look.glyphs, viewer->cuts_lines ? 0 : viewer->look.columns);
        if (!is_new) box->top = text_box_row_of(box, offset);
        viewer->built_from.changes = viewer->cursor.changes;
        viewer->built_from.look = viewer->look;
        viewer->built_from.is_diff = is_diff(viewer);
        viewer->built_from.cuts_lines = viewer->cuts_lines;
    }
    text_box_fit(box, (size_t)MAX(panel_inside(viewer->panel).height - 1, 1));
    if (is_remade || viewer->is_search_new)
        find_targets(viewer, is_new || (viewer->is_search_new && view->filter[0] != 0));
    viewer->is_search_new = false;
}

static struct completeness completeness(const struct view *view, const struct model *model)
{
    (void)model;
    return version_cursor_completeness(&((const struct viewer *)view)->cursor);
}

/* ---- Drawing ---- */

/* Writes the position in the key's history, such as " < rev 364, version 7 of 10 >  12:04:31  diff to rev 351 ". */
static void write_history_position(const struct viewer *viewer, int64_t wall, struct buf *out)
{
    const struct version_cursor *cursor = &viewer->cursor;
    const struct key_version *shown = &cursor->shown;
    bool has_newer = cursor->has_newest && !version_cursor_is_newest(cursor);
    buf_printf(out, " %srev %s, ", cursor->before.version > 0 ? "< " : "",
               units_grouped(shown->mod_revision).text);
    if (shown->version == 0)
        buf_append_string(out, cursor->before.version > 0 ? "deleted" : "does not exist");
    else
        buf_printf(out, "version %" PRId64, shown->version);
    if (shown->version > 0 && has_newer && cursor->newest.create_revision != shown->create_revision)
        buf_append_string(out, ", deleted later");
    else if (shown->version > 0 && cursor->newest.version >= shown->version)
        buf_printf(out, " of %" PRId64, cursor->newest.version);
    buf_append_string(out, has_newer ? " > " : " ");

    const struct moment_text time = times_period_text(shown->made, wall);
    if (time.text[0] != 0) buf_printf(out, " %s ", time.text);
    if (is_diff(viewer)) buf_printf(out, " diff to rev %s ", units_grouped(cursor->before.mod_revision).text);
    if (shown->lease != 0) buf_printf(out, " lease %016" PRIx64 " ", (uint64_t)shown->lease);
}

/* Writes into the bottom edge of the frame: the search, how far the versions are read, and the scroll position.
 * It also says if lines are not wrapped, which short lines do not show. */
static void draw_footer(const struct viewer *viewer, struct canvas *canvas)
{
    const struct text_box *box = &viewer->box;
    struct panel edge = {0, viewer->panel.y + viewer->panel.height - 1, viewer->panel.width, 1};
    struct buf text = {0};
    if (viewer->cuts_lines)
        buf_printf(&text, "no wrap, column %d%s", box->left + 1, box->count > box->height ? "  " : "");
    if (box->count > box->height)
        buf_printf(&text, "lines %zu-%zu of %zu", box->top + 1, box->top + box->height, box->count);
    edge.width = panel_remark_right(canvas, edge, 1, STYLE_DIM, buf_string(&text)) + 1;

    const char *sought = viewer->view.filter;
    buf_clear(&text);
    if (sought[0] != 0) buf_printf(&text, "/%s  ", sought);
    if (viewer->target_count > 0)
        buf_printf(&text, "%s%zu of %zu", sought[0] != 0 ? "" : "change ", viewer->target + 1,
                   viewer->target_count);
    else if (sought[0] != 0 && viewer->cursor.shown_state == VERSION_KNOWN)
        buf_append_string(&text, "no match");
    int x = panel_remark(canvas, edge, 1, STYLE_WARNING, buf_string(&text));
    buf_deinit(&text);

    struct completeness state = version_cursor_completeness(&viewer->cursor);
    view_draw_completeness(canvas, x + 1, edge.y, edge.width - x - 3, &state);
}

/* Draws the key in the top edge of the frame. The value's format and size follow if there is room, and
 * otherwise go into the screen's top line. */
static void draw_title(const struct viewer *viewer, struct canvas *canvas)
{
    struct panel panel = viewer->panel;
    struct buf text = {0};
    value_format_line(buf_bytes(&viewer->cursor.key), &text);
    int width = MIN(canvas_text_width(canvas, buf_bytes(&text)), panel.width - 4);
    canvas_fill(canvas, 1, panel.y, width + 2, STYLE_NORMAL, " ");
    canvas_middle(canvas, 2, panel.y, width, STYLE_TITLE, buf_bytes(&text));

    buf_clear(&text);
    buf_append_bytes(&text, buf_bytes(&viewer->label));
    int x = 1 + canvas_text(canvas, 1, 0, STYLE_TITLE, view_value.name);
    if (panel_remark_right(canvas, panel, width + 3, STYLE_DIM, buf_string(&text)) == panel.width - 1)
        canvas_text(canvas, x + 2, 0, STYLE_NORMAL, buf_string(&text));
    buf_deinit(&text);
}

static void draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    const struct viewer *viewer = (const struct viewer *)view;
    struct panel inside = panel_inside(viewer->panel);
    struct buf place = {0};
    (void)model;
    if (inside.height == 0) return;
    panel_draw(canvas, viewer->panel, STYLE_TITLE, "");
    draw_title(viewer, canvas);

    if (viewer->cursor.shown_state == VERSION_KNOWN)
        write_history_position(viewer, app_present(view->app)->wall, &place);
    canvas_fill(canvas, inside.x, inside.y, inside.width, STYLE_BORDER, canvas->glyphs->horizontal);
    canvas_put(canvas, inside.x - 1, inside.y, inside.width + 2, STYLE_NORMAL, buf_bytes(&place));
    buf_deinit(&place);

    text_box_draw(&viewer->box, canvas, inside.x, inside.y + 1, inside.width);
    draw_footer(viewer, canvas);
}

/* ---- Key bindings ---- */

static void scroll(struct view *view, long rows)
{
    text_box_scroll(&viewer_of(view)->box, rows);
}

static long page_size(const struct view *view)
{
    return (long)((const struct viewer *)view)->box.height;
}

static const char *why_not_page_down(const struct view *view)
{
    const struct text_box *box = &((const struct viewer *)view)->box;
    return box->top + box->height < box->count ? NULL : "this is the end of the value";
}

static void run_left(struct view *view, struct app *app)
{
    struct viewer *viewer = viewer_of(view);
    int step = viewer->look.columns / 2;
    if (viewer->box.left == 0) app_leave(app);
    viewer->box.left = viewer->box.left > step ? viewer->box.left - step : 0;
}

static const char *why_not_right(const struct view *view)
{
    const struct viewer *viewer = (const struct viewer *)view;
    const struct text_box *box = &viewer->box;
    for (size_t row = box->top; row < box->top + box->height && row < box->count; row++) {
        struct bytes text = text_box_row(box, row);
        if (canvas_fitting_size(viewer->look.glyphs, text, box->left + viewer->look.columns) < text.size)
            return NULL;
    }
    return "no line goes on to the right";
}

static void run_right(struct view *view, struct app *app)
{
    (void)app;
    viewer_of(view)->box.left += viewer_of(view)->look.columns / 2;
}

/* Steps to another version. The first step away from the current value turns the diff on; ^D turns it off. */
static void step(struct viewer *viewer, long steps)
{
    viewer->shows_diff |= viewer->follows_own_changes;
    viewer->follows_own_changes = false;
    version_cursor_step(&viewer->cursor, steps);
}

static const char *why_not_older(const struct view *view)
{
    const struct version_cursor *cursor = &((const struct viewer *)view)->cursor;
    if (cursor->steps != 0 || !version_cursor_is_oldest(cursor)) return NULL;
    if (cursor->before_state == VERSION_COMPACTED) return "older versions are compacted";
    return "the key did not exist just before; w and then Up looks further back";
}

static void run_older(struct view *view, struct app *app)
{
    (void)app;
    step(viewer_of(view), -1);
}

static const char *why_not_newer(const struct view *view)
{
    const struct version_cursor *cursor = &((const struct viewer *)view)->cursor;
    if (cursor->steps != 0 || !version_cursor_is_newest(cursor)) return NULL;
    if (cursor->shown.version > 0) return "this is the newest version";
    return "the key does not exist now; w and then Up shows whether it did in between";
}

static void run_newer(struct view *view, struct app *app)
{
    (void)app;
    step(viewer_of(view), 1);
}

static const char *why_not_diff(const struct view *view)
{
    const struct version_cursor *cursor = &((const struct viewer *)view)->cursor;
    if (version_cursor_is_oldest(cursor)) return "there is no older version to compare with";
    return cursor->shown_state == VERSION_KNOWN && cursor->shown.version == 0 ? "a deletion has no value"
                                                                              : NULL;
}

static const char *diff_label(const struct view *view)
{
    return ((const struct viewer *)view)->shows_diff ? "value" : "diff";
}

static void run_diff(struct view *view, struct app *app)
{
    (void)app;
    viewer_of(view)->shows_diff = !viewer_of(view)->shows_diff;
}

static const char *wrap_label(const struct view *view)
{
    return ((const struct viewer *)view)->cuts_lines ? "wrap" : "no wrap";
}

static void run_wrap(struct view *view, struct app *app)
{
    (void)app;
    viewer_of(view)->cuts_lines = !viewer_of(view)->cuts_lines;
}

static const char *why_not_find(const struct view *view)
{
    if (((const struct viewer *)view)->target_count > 0) return NULL;
    return view->filter[0] != 0 ? "nothing here matches" : "/ searches the value";
}

static const char *next_label(const struct view *view)
{
    return view->filter[0] != 0 ? "next match" : "next change";
}

static void run_next(struct view *view, struct app *app)
{
    (void)app;
    step_to_target(viewer_of(view), true);
}

static void run_previous(struct view *view, struct app *app)
{
    (void)app;
    step_to_target(viewer_of(view), false);
}

static const char *why_not_reveal(const struct view *view)
{
    const struct viewer *viewer = (const struct viewer *)view;
    return viewer->is_masked || viewer->is_revealed ? NULL : "nothing is masked here";
}

static const char *reveal_label(const struct view *view)
{
    return ((const struct viewer *)view)->is_revealed ? "mask" : "reveal";
}

static void run_reveal(struct view *view, struct app *app)
{
    struct viewer *viewer = viewer_of(view);
    viewer->look.options.shows_secrets = viewer->is_revealed = !viewer->is_revealed;
    view_keys_reveal(app_view(app, &view_keys), buf_bytes(&viewer->cursor.key), viewer->is_revealed);
}

static const char *why_not_fold(const struct view *view)
{
    return ((const struct viewer *)view)->is_object ? NULL : "this is not a Kubernetes object";
}

static void run_fold(struct view *view, struct app *app)
{
    bool *shows = &viewer_of(view)->look.options.shows_managed_fields;
    *shows = !*shows;
    app_message(app, MODEL_NOTE, "managed fields are %s", *shows ? "shown" : "folded");
}

/* The version whose value is on the screen; NULL if there is none. */
static const struct key_version *version_shown(const struct viewer *viewer)
{
    const struct version_cursor *cursor = &viewer->cursor;
    return cursor->shown.version > 0 ? &cursor->shown : cursor->before.version > 0 ? &cursor->before : NULL;
}

static const char *why_no_version(const struct view *view)
{
    return version_shown((const struct viewer *)view) != NULL ? NULL : "no value is shown";
}

static void run_copy(struct view *view, struct app *app)
{
    const struct viewer *viewer = viewer_of(view);
    value_viewer_copy(app, buf_bytes(&viewer->cursor.key), version_shown(viewer), &viewer->look.options);
}

static void run_copy_key(struct view *view, struct app *app)
{
    app_copy(app, buf_bytes(&viewer_of(view)->cursor.key), "the key");
}

static void run_watch(struct view *view, struct app *app)
{
    app_watch(app, buf_bytes(&viewer_of(view)->cursor.key), BYTES_EMPTY);
}

static const char *why_no_lease(const struct view *view)
{
    return ((const struct viewer *)view)->cursor.shown.lease != 0 ? NULL
                                                                  : "there is none here; 9 lists all leases";
}

static void run_lease(struct view *view, struct app *app)
{
    app_follow(app, place_of_lease(viewer_of(view)->cursor.shown.lease, app_scratch(app)));
}

static void run_reload(struct view *view, struct app *app)
{
    struct viewer *viewer = viewer_of(view);
    (void)app;
    if (viewer->follows_own_changes) open_key(viewer, buf_bytes(&viewer->cursor.key), 0, NULL, NULL);
    version_cursor_refresh(&viewer->cursor);
}

static const char *why_not_in_tree(const struct view *view)
{
    const struct version_cursor *cursor = &((const struct viewer *)view)->cursor;
    return cursor->has_newest && cursor->newest.version == 0 ? "this key no longer exists; b restores it"
                                                             : NULL;
}

static void forward_key_to_keys_view(struct viewer *viewer, struct app *app, uint32_t key)
{
    app_switch(app, &view_keys);
    view_keys_press(app_view(app, &view_keys), app, buf_bytes(&viewer->cursor.key), key);
}

#define PASSED_TO_TREE(name, key)                                                                            \
    static void name(struct view *view, struct app *app)                                                     \
    {                                                                                                        \
        forward_key_to_keys_view(viewer_of(view), app, key);                                                 \
    }
PASSED_TO_TREE(run_edit, 'e')
PASSED_TO_TREE(run_delete, 'x')
PASSED_TO_TREE(run_history, 'h')

static void run_revert(struct view *view, struct app *app)
{
    struct viewer *viewer = viewer_of(view);
    const struct version_cursor *cursor = &viewer->cursor;
    if (viewer->cursor_revision == 0 && cursor->shown.version > 0 && version_cursor_is_newest(cursor)) {
        forward_key_to_keys_view(viewer, app, 'b');
        return;
    }

    int64_t revision = cursor->shown.version > 0 ? cursor->shown.held_at : cursor->shown.mod_revision - 1;
    app_restore(app, buf_bytes(&cursor->key), false, revision);
}

static const char *foremost_keys(const struct view *view)
{
    const struct version_cursor *cursor = &((const struct viewer *)view)->cursor;
    bool is_present = version_cursor_is_newest(cursor) && cursor->shown.version > 0;
    return cursor->has_newest && !is_present ? "<>b" : "";
}

static const struct binding bindings[] = {
    {{'V'},
     "V",
     "reveal",
     "show or mask the values of this Secret",
     BINDING_BOTTOM,
     .run = run_reveal,
     .why_not = why_not_reveal,
     .relabel = reveal_label},
    {{'<', ','},
     "< ,",
     "older",
     "the version before this one",
     BINDING_BOTTOM,
     .run = run_older,
     .why_not = why_not_older},
    {{'>', '.'},
     "> .",
     "newer",
     "the version after this one",
     BINDING_BOTTOM,
     .run = run_newer,
     .why_not = why_not_newer},
    {{'n'},
     "n",
     "find next",
     "the next match of /; without a search, the next change in a diff",
     BINDING_BOTTOM,
     .run = run_next,
     .why_not = why_not_find,
     .relabel = next_label},
    {{'N'}, "N", "find previous", "the previous one", 0, .run = run_previous, .why_not = why_not_find},
    {{INPUT_CONTROL('D')},
     "^D",
     "diff",
     "compare with the version before, or show the value alone",
     BINDING_BOTTOM,
     .run = run_diff,
     .why_not = why_not_diff,
     .relabel = diff_label},
    {{'b'},
     "b",
     "restore",
     "bring back this version; shows the diff and asks first",
     BINDING_BOTTOM | BINDING_CHANGES | BINDING_RESTORES,
     .run = run_revert,
     .why_not = why_no_version},
    {{'\\', INPUT_CONTROL('W')},
     "^W \\",
     "wrap",
     "wrap long lines, or cut them off",
     BINDING_BOTTOM,
     .run = run_wrap,
     .relabel = wrap_label},
    {{'l'},
     "l",
     "lease",
     "go to the lease of this version",
     BINDING_BOTTOM,
     .run = run_lease,
     .why_not = why_no_lease},
    {{'y'},
     "y",
     "copy",
     "copy this version to the terminal's clipboard",
     0,
     .run = run_copy,
     .why_not = why_no_version},
    {{'Y'}, "Y", "copy key", "copy the key itself", 0, .run = run_copy_key},
    {{'F'},
     "F",
     "fold",
     "show or fold the managed fields of Kubernetes objects",
     0,
     .run = run_fold,
     .why_not = why_not_fold},
    {{'w'}, "w", "watch", "watch changes to the key", 0, .run = run_watch, .why_not = app_why_not_watch},
    {{'h'},
     "h",
     "history",
     "go to the tree and list the key's versions",
     0,
     .run = run_history,
     .why_not = why_not_in_tree},
    {{'e'},
     "e",
     "edit",
     "go to the tree and edit the present value",
     BINDING_CHANGES,
     .run = run_edit,
     .why_not = why_not_in_tree},
    {{'x', INPUT_DELETE},
     "x Del",
     "delete",
     "go to the tree and delete the key; asks first",
     BINDING_CHANGES,
     .run = run_delete,
     .why_not = why_not_in_tree},
    {{INPUT_F(5), INPUT_CONTROL('R')}, "F5 ^R", "reload", "read the value again", 0, .run = run_reload},
    {{INPUT_LEFT}, "Left", "scroll left", "scroll left; at the edge, go back", 0, .run = run_left},
    {{INPUT_RIGHT},
     "Right",
     "scroll right",
     "scroll right, if lines are cut off",
     0,
     .run = run_right,
     .why_not = why_not_right},
    {{INPUT_TAB}, "Tab", "to the list", "back to the list", 0, .run = view_leave},
    {{' '}, "Space", "page down", "a page down", 0, .run = view_page_down, .why_not = why_not_page_down},
    VIEW_MOVES,
};

/* ---- Requests, creating and freeing ---- */

static bool next_request(struct view *view, struct key_request *request)
{
    return version_cursor_next(&viewer_of(view)->cursor, request);
}

static void answer(struct view *view, const struct key_answer *answer)
{
    version_cursor_answer(&viewer_of(view)->cursor, answer);
}

static void tick(struct view *view, struct app *app)
{
    struct version_cursor *cursor = &viewer_of(view)->cursor;
    (void)app;
    if (!cursor->has_failed) version_cursor_refresh(cursor);
}

static void deinit(struct view *view)
{
    struct viewer *viewer = viewer_of(view);
    version_cursor_deinit(&viewer->cursor);
    text_box_deinit(&viewer->box);
    buf_deinit(&viewer->label);
    free(viewer->targets);
}

const struct view_type view_value = {
    .name = "value",
    .is_unlisted = true,
    .size = sizeof(struct viewer),
    VIEW_BINDINGS(bindings),
    .legend = "< >\tthere is an older version, and a newer one\n"
              "- +\tin a diff, a line that was removed, and one that was added\n",
    .completeness = completeness,
    .deinit = deinit,
    .tick = tick,
    .reload = run_reload,
    .layout = layout,
    .draw = draw,
    .where = where,
    .go = go,
    .move = scroll,
    .page = page_size,
    .foremost_keys = foremost_keys,
    .wheel_rows = 3,
    .filter = set_search,
    .filter_text = view_filter_text,
    .only_searches = true,
    .next_request = next_request,
    .answer = answer,
};
