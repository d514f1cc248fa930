/* Draws everything around the visible view. At the top are the cluster's health and the bar of views. At the bottom are
 * the key hints or a prompt, and above them the status line and a menu. */
#include "tui/app/app_internal.h"

#include <stdio.h>

/* ---- Key hints in the bottom line ---- */

static void draw_button(struct canvas *canvas, int y, const struct button *button)
{
    canvas_put(canvas, button->x, y, (int)button->key.size, STYLE_KEY, button->key);
    canvas_text(canvas, button->end - (int)strlen(button->label), y, STYLE_KEY_LABEL, button->label);
}

enum { BUTTON_GAP = 2 }; /* columns between key hints; wider than the blank between a key and its label */

/* Adds a key hint to the bottom line if it fits into *room, and subtracts its width. */
static void add_button(struct app *app, const struct binding *binding, const char *label, int *room)
{
    struct bytes key = app_shown_key(app, binding);
    int width = (int)key.size + 1 + (int)strlen(label);
    if (key.size == 0 || width + BUTTON_GAP > *room || app->button_count == BUTTONS_MAX) return;
    app->buttons[app->button_count++] =
        (struct button){.y = app->height - 1, .end = width, .key = key, .label = label, .binding = binding};
    *room -= width + BUTTON_GAP;
}

static void add_key(struct app *app, const struct binding *binding, int *room)
{
    if (binding == NULL || (binding->flags & BINDING_BOTTOM) == 0 || !app_can_run(app, binding)) return;
    for (size_t i = 0; i < app->button_count; i++)
        if (strcmp(app->buttons[i].label, app_label(app, binding)) == 0) return;
    add_button(app, binding, app_label(app, binding), room);
}

/* The text at the left of the bottom line: the playback position, the pause, or the user and context; or "". */
static const char *state_text(const struct app *app)
{
    return app->place[0] != 0 ? app->place : app->is_paused ? "paused: z resumes" : app->badge;
}

/* Lays out the key hints. Back, help, menu and txn are always at the right; the common list keys come first at the left. */
static void layout_buttons(struct app *app)
{
    static const uint32_t at_right[] = {'q', '?', ':', 'T'}, of_lists[] = {INPUT_ENTER, 'a', 'e', 'x', '/'},
                          at_last[] = {'y', INPUT_TAB, INPUT_BACK_TAB, 'Z', ']'};
    const struct view *view = app_current(app);
    app->button_count = 0;
    if (app->mode != MODE_VIEW) return;

    int x = state_text(app)[0] == 0 ? 1 : (int)strlen(state_text(app)) + 3,
        room = app->width - 1 - x + BUTTON_GAP;
    for (size_t i = 0; i < sizeof(at_right) / sizeof(at_right[0]); i++)
        add_key(app, app_binding_of(app, at_right[i]), &room);
    size_t right = app->button_count;

    if (view->type->filter_text != NULL && !view->type->only_searches &&
        view->type->filter_text(view)[0] != 0 &&
        app_binding_of(app, INPUT_ESCAPE) != app_binding_of(app, 'q'))
        add_button(app, app_binding_of(app, INPUT_ESCAPE), "show all", &room);
    const char *foremost = view->type->foremost_keys != NULL ? view->type->foremost_keys(view) : "";
    for (; *foremost != 0; foremost++) add_key(app, app_binding_of(app, (uint32_t)*foremost), &room);
    for (size_t i = 0; i < sizeof(of_lists) / sizeof(of_lists[0]); i++)
        add_key(app, app_binding_of(app, of_lists[i]), &room);
    for (size_t i = 0; i < view->type->binding_count; i++) add_key(app, &view->type->bindings[i], &room);
    for (size_t i = 0; i < sizeof(at_last) / sizeof(at_last[0]); i++)
        add_key(app, app_binding_of(app, at_last[i]), &room);
    if (app_has_past(app_opened_view(app))) add_key(app, app_binding_of(app, '@'), &room);

    int end = app->width - 1;
    for (size_t i = 0; i < app->button_count; i++) {
        struct button *button = &app->buttons[i];
        button->x = i < right ? end - button->end : x;
        button->end += button->x;
        *(i < right ? &end : &x) = i < right ? button->x - BUTTON_GAP : button->end + BUTTON_GAP;
    }
}

/* ---- The bottom lines, drawn upwards. Each function returns the top row that it has used. ---- */

static int draw_field(const struct app *app, struct canvas *canvas, int y)
{
    const struct form *form = &app->form;
    struct buf hint = {0};
    for (size_t i = form->at; i-- > 0;) {
        canvas_fill(canvas, 0, --y, canvas->width, STYLE_NORMAL, " ");
        canvas_text(canvas, canvas_text(canvas, 0, y, STYLE_DIM, form->fields[i].label), y, STYLE_NORMAL,
                    form->answers[i]);
    }
    buf_append_string(&hint, form->fields[form->at].hint);
    if (app->prompt.is_suggested)
        buf_printf(&hint, "%s%s", hint.size > 0 ? " " : "",
                   app->prompt.is_path ? "Keep typing, or start over with / or Ctrl-U."
                                       : "Typing replaces the suggestion; Right keeps it.");
    y = prompt_draw_above(canvas, y, STYLE_DIM, buf_bytes(&hint));
    buf_deinit(&hint);
    view_draw_rule(canvas, --y);
    return y;
}

static int draw_bottom_line(const struct app *app, struct canvas *canvas)
{
    int y = canvas->height - 1, first = y;
    canvas_fill(canvas, 0, y, canvas->width, STYLE_NORMAL, " ");
    if (app->mode == MODE_PROMPT) {
        first = prompt_draw(&app->prompt, canvas, y);
        return app->prompt_use == USE_FIELD ? draw_field(app, canvas, first) : first;
    }
    if (app->mode == MODE_QUESTION) {
        int x = prompt_draw_label(canvas, &first, STYLE_WARNING, app->question, 6);
        canvas_text(canvas, x + 1, y, STYLE_KEY, "[y/N]");
        canvas->cursor_x = x + 6 < canvas->width ? x + 6 : canvas->width - 1;
        canvas->cursor_y = y;
    } else if (app->mode == MODE_MENU) {
        canvas_text(canvas, 1, y, STYLE_DIM, "Enter selects, Esc cancels");
    } else {
        canvas_text(canvas, 1, y, app->place[0] != 0 || !app->is_paused ? STYLE_ACCENT : STYLE_WARNING,
                    state_text(app));
        for (size_t i = 0; i < app->button_count; i++) draw_button(canvas, y, &app->buttons[i]);
    }
    return first;
}

static int draw_status(const struct app *app, struct canvas *canvas, int y)
{
    enum model_severity severity = app->message[0] != 0 ? app->message_severity : MODEL_NOTE;
    struct buf text = {0};
    if (app->message[0] != 0)
        buf_printf(&text, " %s %s", view_severity_glyph(canvas->glyphs, severity), app->message);
    else if (app->mode == MODE_VIEW && app_login_advice(app) != NULL)
        buf_printf(&text, " %s %s", view_severity_glyph(canvas->glyphs, MODEL_WARNING),
                   app_login_advice(app));
    int first = prompt_draw_above(canvas, y, view_severity_style(severity), buf_bytes(&text));
    for (int row = first; row < y; row++) canvas_band(canvas, 0, row, canvas->width, GROUND_BAR);
    buf_deinit(&text);
    return first;
}

/* Whether a line below the view must say that its list is incomplete or limited. */
static bool needs_completeness_line(const struct app *app)
{
    const struct view *view = app_current(app);
    if (view->tells_completeness) return false;
    struct completeness completeness = view->type->completeness(view, app->model);
    return completeness.state != COMPLETENESS_COMPLETE || completeness.text[0] != 0;
}

void app_layout(struct app *app)
{
    struct view *view = app_current(app);
    int height = app->height - 1 - app_sibling_rows(app) - app_panel_rows(app);
    bool had_line = needs_completeness_line(app);
    view->type->layout(view, app->model, app->width, height - had_line);
    if (needs_completeness_line(app) != had_line)
        view->type->layout(view, app->model, app->width, height - !had_line);
}

static int draw_completeness(const struct app *app, struct canvas *canvas, int y)
{
    if (!needs_completeness_line(app) || y - 1 <= BAR_ROW) return y;
    struct completeness completeness = app_current(app)->type->completeness(app_current(app), app->model);
    canvas_fill(canvas, 0, --y, canvas->width, STYLE_NORMAL, " ");
    view_draw_completeness(canvas, 1, y, canvas->width - 1, &completeness);
    return y;
}

/* Draws the view on a shortened canvas, and then moves its body down to make room for the row that lists the
 * current tab's views. */
static void draw_view(struct app *app, struct canvas *canvas)
{
    int rows = app_sibling_rows(app);
    canvas->height -= rows;
    app_current(app)->type->draw(app_current(app), app->model, canvas);
    if (rows == 0) return;

    size_t width = (size_t)canvas->width, body = (size_t)(canvas->height++ - BAR_ROW);
    memmove(canvas->cells + (BAR_ROW + 1) * width, canvas->cells + BAR_ROW * width,
            body * width * sizeof(*canvas->cells));
    canvas->cursor_y += canvas->cursor_y > BAR_ROW;
    for (size_t i = 0; i < canvas->live_count; i++) canvas->live[i].y += canvas->live[i].y > BAR_ROW;
}

/* Highlights the values that the last refresh has changed, unless a key press may have moved the rows. */
static void highlight_changes(struct app *app, struct canvas *canvas)
{
    if (app->refreshed) {
        struct canvas unused = app->before;
        app->before = app->latest;
        app->latest = unused;
        canvas_copy(&app->latest, canvas);
        app->steady_refreshes += app->steady_refreshes < 2;
    } else if (!app->has_sample) {
        app->steady_refreshes = 0;
    }
    if (app->steady_refreshes == 2) canvas_mark_changes(canvas, &app->before);
    app->refreshed = app->has_sample = false;
}

bool app_note_sample(struct app *app)
{
    app->has_sample = app_shows(app, &view_overview);
    return app->has_sample;
}

void app_draw(struct app *app, struct canvas *canvas, int width, int height)
{
    canvas_resize(canvas, width, height, app->glyphs);
    app->width = canvas->width;
    app->height = canvas->height;
    app_layout(app);
    layout_buttons(app);

    const struct run_panel panel = app_run_panel(app);
    canvas->height -= run_panel_height(&panel);
    draw_view(app, canvas);
    canvas->height = app->height;
    app_draw_trail(app, canvas);
    if (app->has_cursor) app_draw_past(app, canvas);
    if (app->stored != NULL)
        view_draw_stored(canvas, app->stored);
    else if (app->edges.has_no_present && app->model == app->present)
        view_draw_stored(canvas, "logs, without a flight recorder");
    else
        view_draw_verdict(canvas, app->model);

    app_draw_tabs(app, canvas);
    /* A tall prompt covers the run panel, but the status line is drawn above the panel. */
    int top = run_panel_draw(&panel, canvas, canvas->height - 1), y = draw_bottom_line(app, canvas);
    y = draw_status(app, canvas, app->mode == MODE_VIEW ? top : y);
    int above = draw_completeness(app, canvas, y < top ? y : top);
    if (y <= top) y = above;
    if (app->mode == MODE_MENU || (app->mode == MODE_PROMPT && app->prompt_use == USE_COMMAND))
        app_menu_draw(app, canvas, y);

    highlight_changes(app, canvas);
}
