/* Draws the frame: the view, and the bottom line with keys, a prompt, a question or a message. */
#include "tui/app/app_internal.h"

/* The key that stands for a binding. In a view that takes text, this is a key that is not a character. */
static struct bytes shown_key(const struct view *view, const struct binding *binding)
{
    struct bytes shown = bytes_from_string(binding->shown);
    size_t size = strcspn(binding->shown, " ");
    if (view->type != NULL && size == 1) {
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
    /* A view's own binding of a key overrides the common one. */
    const struct binding *own = app_find_binding(view->bindings, view->binding_count, binding->keys[0]);
    if (own != NULL && own != binding) return NULL;
    if (app_is_filter(binding) && view->filter == NULL) return NULL;
    if (app_is_quit(binding)) return app->depth > 1 ? "back" : binding->label;
    if (strcmp(binding->label, view->name) == 0) return NULL; /* it leads to the view that is open */
    return own != NULL && view->hint != NULL ? view->hint(view, app->model, binding) : binding->label;
}

static int draw_binding(struct app *app, struct canvas *canvas, int x, int y, int end,
                        const struct binding *binding, const char *label)
{
    struct bytes key = shown_key(app_current(app), binding);
    int needed = (int)key.size + 1 + (int)strlen(label);
    if (key.size == 0 || x + needed >= end || app->button_count == BUTTONS_MAX) return x;
    struct button *button = &app->buttons[app->button_count++];
    button->x = x;
    button->binding = binding;
    x += canvas_put(canvas, x, y, (int)key.size, STYLE_KEY, key);
    if (key.size > 1 || key.data[0] >= 'A') x++;
    x += canvas_text(canvas, x, y, STYLE_KEY_LABEL, label);
    button->end = x;
    return x + 1;
}

static int draw_bindings(struct app *app, struct canvas *canvas, int x, int y, int end,
                         const struct binding *bindings, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const char *label = label_of(app, &bindings[i]);
        if (bindings[i].keys[0] == 'q' && count > 1) continue; /* drawn separately, at the end */
        if (label != NULL) x = draw_binding(app, canvas, x, y, end, &bindings[i], label);
    }
    return x;
}

/* Draws the common keys first. Quitting comes last, and there is always room for it. */
static void draw_bottom(struct app *app, struct canvas *canvas, int y)
{
    const struct view *view = app_current(app);
    int end = canvas->width - (int)strlen(" q quit");
    int x = 1;
    if (app->place[0] != 0)
        x += canvas_text(canvas, x, y, STYLE_ACCENT, app->place) + 2;
    else if (app->is_paused)
        x += canvas_text(canvas, x, y, STYLE_WARNING, "paused: z goes on") + 2;
    size_t count;
    const struct binding *common = app_common_bindings(&count);
    if (view->filter_text != NULL && view->filter_text(view)[0] != 0)
        x = draw_binding(app, canvas, x, y, end, app_find_binding(common, count, INPUT_ESCAPE), "show all");
    x = draw_bindings(app, canvas, x, y, end, common, APP_COMMON_FIRST);
    x = draw_bindings(app, canvas, x, y, end, view->bindings, view->binding_count);
    x = draw_bindings(app, canvas, x, y, end, common + APP_COMMON_FIRST, count - APP_COMMON_FIRST);
    const struct binding *quit = app_find_binding(view->bindings, view->binding_count, 'q');
    if (quit == NULL) quit = app_find_binding(common, count, 'q');
    draw_bindings(app, canvas, x, y, canvas->width, quit, 1);
}

static void draw_bottom_line(struct app *app, struct canvas *canvas)
{
    int y = canvas->height - 1;
    app->button_count = 0;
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
        draw_bottom(app, canvas, y);
    }
}

void app_draw(struct app *app, struct canvas *canvas, int width, int height)
{
    canvas_resize(canvas, width, height, app->glyphs);
    struct view *view = app_current(app);
    app->width = canvas->width;
    app->height = canvas->height;
    view->layout(view, app->model, app->width, app->height - 1);
    view->draw(view, app->model, canvas);
    view_draw_verdict(canvas, app->model);
    app->bottom = canvas->height - 1;
    draw_bottom_line(app, canvas);
    if (app->refreshed && app->marks_are_valid) canvas_mark_changes(canvas, &app->before);
    if (app->refreshed || app->before.width != canvas->width || app->before.height != canvas->height)
        canvas_copy(&app->before, canvas);
    /* After a key, rows may have moved. Only two refreshes with nothing in between can be compared. */
    app->marks_are_valid = app->refreshed;
    app->refreshed = false;
}
