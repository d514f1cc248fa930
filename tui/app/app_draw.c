/* Draws the frame: the view, and the bottom line with keys, a prompt, a question or a message. */
#include "tui/app/app_internal.h"

#include "tui/app/names.h"

/* The key that stands for a binding. In a view that takes text, this is a key that is not a character. */
static struct bytes shown_key(const struct view *view, const struct binding *binding)
{
    struct bytes shown = bytes_from_string(binding->shown);
    size_t size = strcspn(binding->shown, " ");
    if (view->type->take_key != NULL && size == 1) {
        size_t next = size < shown.size ? size + 1 : size;
        return bytes_of(shown.data + next, strcspn(binding->shown + next, " "));
    }
    return bytes_of(shown.data, size);
}

/* What the bottom line says about a binding; NULL: it is not listed, because its key would do nothing. */
static const char *label_of(const struct app *app, const struct binding *binding)
{
    const struct view *view = app_current(app);
    if ((binding->flags & BINDING_BOTTOM) == 0 || app_is_off(app, binding)) return NULL;
    if ((binding->flags & BINDING_VIEW) != 0 && !app_can_show(app, view_by_name(binding->label))) return NULL;
    /* A view's own binding of a key overrides the common one. */
    const struct binding *own = app_find_binding(view->bindings, view->binding_count, binding->keys[0]);
    if (own != NULL && own != binding) return NULL;
    if (app_is_filter(binding) && view->type->filter == NULL) return NULL;
    if (app_is_quit(binding)) return app->depth > 1 ? "back" : binding->label;
    if (strcmp(binding->label, view->type->name) == 0) return NULL; /* it leads to the view that is open */
    return own != NULL && view->type->hint != NULL ? view->type->hint(view, app->model, binding)
                                                   : binding->label;
}

/* Returns the column of the next button. One that would reach `end` is left out. */
static int add_button(struct app *app, int x, int end, const struct binding *binding, const char *label)
{
    struct bytes key = shown_key(app_current(app), binding);
    int needed = (int)key.size + 1 + (int)strlen(label);
    if (key.size == 0 || x + needed >= end || app->button_count == BUTTONS_MAX) return x;
    int label_x = x + (int)key.size + (key.size > 1 || key.data[0] >= 'A'),
        label_end = label_x + (int)strlen(label);
    app->buttons[app->button_count++] = (struct button){x, label_x, label_end, key, label, binding};
    return label_end + 1;
}

static int add_buttons(struct app *app, int x, int end, const struct binding *bindings, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const char *label = label_of(app, &bindings[i]);
        if (bindings[i].keys[0] == 'q' && count > 1) continue; /* added separately, at the end */
        if (label != NULL) x = add_button(app, x, end, &bindings[i], label);
    }
    return x;
}

/* What stands before the buttons; or "". */
static const char *state_text(const struct app *app)
{
    return app->place[0] != 0 ? app->place : app->is_paused ? "paused: z goes on" : "";
}

/* The common keys come first. Quitting comes last, and there is always room for it. */
static void layout_buttons(struct app *app)
{
    const struct view *view = app_current(app);
    app->button_count = 0;
    if (app->mode != MODE_VIEW || app->message_frames > 0) return;
    int end = app->width - (int)strlen(" q quit");
    int x = state_text(app)[0] == 0 ? 1 : (int)strlen(state_text(app)) + 3;
    size_t count;
    const struct binding *common = app_common_bindings(&count);
    if (view->type->filter_text != NULL && view->type->filter_text(view)[0] != 0)
        x = add_button(app, x, end, app_find_binding(common, count, INPUT_ESCAPE), "show all");
    x = add_buttons(app, x, end, common, APP_COMMON_FIRST);
    x = add_buttons(app, x, end, view->bindings, view->binding_count);
    x = add_buttons(app, x, end, common + APP_COMMON_FIRST, count - APP_COMMON_FIRST);
    const struct binding *quit = app_find_binding(view->bindings, view->binding_count, 'q');
    if (quit == NULL) quit = app_find_binding(common, count, 'q');
    x = add_buttons(app, x, app->width, quit, 1);
    /* Where there is room, a second blank shows which label belongs to which key. */
    if (x + (int)app->button_count > app->width) return;
    for (int i = 0; i < (int)app->button_count; i++) {
        app->buttons[i].x += i;
        app->buttons[i].label_x += i;
        app->buttons[i].end += i;
    }
}

static void draw_bottom_line(const struct app *app, struct canvas *canvas)
{
    int y = canvas->height - 1;
    canvas_fill(canvas, 0, y, canvas->width, STYLE_NORMAL, " ");
    if (app->mode == MODE_PROMPT) {
        prompt_draw(&app->prompt, canvas, y);
    } else if (app->mode == MODE_QUESTION) {
        int x = prompt_draw_label(canvas, y, STYLE_WARNING, app->question, 6);
        canvas_text(canvas, x + 1, y, STYLE_KEY, "[y/N]");
        canvas->cursor_x = x + 6 < canvas->width ? x + 6 : canvas->width - 1;
        canvas->cursor_y = y;
    } else if (app->message_frames > 0) {
        const char *glyph = view_severity_glyph(canvas->glyphs, app->message_severity);
        enum style style = view_severity_style(app->message_severity);
        int x = canvas_printf(canvas, 1, y, style, "%s ", glyph);
        canvas_text(canvas, 1 + x, y, style, app->message);
    } else {
        canvas_text(canvas, 1, y, app->place[0] != 0 ? STYLE_ACCENT : STYLE_WARNING, state_text(app));
        for (size_t i = 0; i < app->button_count; i++) {
            const struct button *button = &app->buttons[i];
            canvas_put(canvas, button->x, y, (int)button->key.size, STYLE_KEY, button->key);
            canvas_text(canvas, button->label_x, y, STYLE_KEY_LABEL, button->label);
        }
    }
}

void app_draw(struct app *app, struct canvas *canvas, int width, int height)
{
    canvas_resize(canvas, width, height, app->glyphs);
    struct view *view = app_current(app);
    app->width = canvas->width;
    app->height = canvas->height;
    view->type->layout(view, app->model, app->width, app->height - 1);
    layout_buttons(app);
    view->type->draw(view, app->model, canvas);
    if (app->stored != NULL)
        view_draw_stored(canvas, app->stored);
    else
        view_draw_verdict(canvas, app->model);
    draw_bottom_line(app, canvas);
    if (app->refreshed && app->marks_are_valid) canvas_mark_changes(canvas, &app->before);
    if (app->refreshed || app->before.width != canvas->width || app->before.height != canvas->height)
        canvas_copy(&app->before, canvas);
    /* After a key, rows may have moved. Only two refreshes with nothing in between can be compared. */
    app->marks_are_valid = app->refreshed;
    app->refreshed = false;
}
