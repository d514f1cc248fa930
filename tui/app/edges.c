#include "tui/app/edges.h"

#include "fs/replacement.h"
#include "tui/app/settings.h"
#include "tui/screen/screen.h"
#include "tui/screen/svg.h"

#include <stdio.h>
#include <unistd.h>

void edge_copy(void *context, struct bytes text)
{
    (void)context;
    screen_copy(text);
}

void edge_redraw(void *context)
{
    (void)context;
    screen_redraw();
}

void edge_set_theme(void *context, const struct theme *theme)
{
    (void)context;
    screen_set_theme(theme);
}

void edge_keep(struct app *app, const struct settings *settings)
{
    struct error *error = settings_save(settings);
    if (error != NULL) app_message(app, MODEL_WARNING, "%s", error->text);
    error_free(error);
}

void edge_picture(struct app *app, const char *path)
{
    const char *ending = strrchr(path, '.');
    if ((ending == NULL || strcmp(ending, ".svg") != 0) && access(path, F_OK) == 0) {
        app_message(app, MODEL_WARNING, "not done: only a .svg file is replaced, and %s exists", path);
        return;
    }
    struct canvas canvas = {.width = 0};
    struct buf picture = {0};
    int width, height;
    screen_size(&width, &height);
    app_draw(app, &canvas, width, height);
    svg_write(&canvas, &picture);
    struct error *error = replacement_write(path, 0, buf_bytes(&picture));
    if (error == NULL)
        app_message(app, MODEL_NOTE, "the picture is in %s", path);
    else
        app_message(app, MODEL_WARNING, "%s cannot be written: %s", path,
                    error->system != 0 ? strerror(error->system) : error->text);
    error_free(error);
    buf_deinit(&picture);
    canvas_deinit(&canvas);
}
