#include "tui/frontend.h"

#include "base/cstring.h"
#include "fs/output_file.h"
#include "shell/repl/repl_session.h"
#include "tui/rewind.h"
#include "tui/screen/screen.h"
#include "tui/screen/svg.h"

#include <stdlib.h>
#include <unistd.h>

void frontend_draw(struct frontend *frontend, struct canvas *canvas)
{
    int width, height;
    screen_size(&width, &height);
    canvas->area_colours = screen_area_colours();
    app_draw(frontend->app, canvas, width, height);
}

/* ---- Callbacks of the terminal ---- */

static void on_input(void *context, const struct input *input)
{
    struct frontend *frontend = context;
    app_handle(frontend->app, input);
}

static void on_end(void *context, int status)
{
    struct frontend *frontend = context;
    frontend->status = status;
    loop_stop(frontend->loop);
}

/* ---- Callbacks of the app ---- */

static void edge_quit(void *context)
{
    struct frontend *frontend = context;
    loop_stop(frontend->loop);
}

static void edge_keep_settings(void *context)
{
    struct frontend *frontend = context;
    (void)app_succeeds(frontend->app, MODEL_WARNING, settings_save(&frontend->options->settings));
}

static void edge_go_back(void *context, struct app_moment moment, int64_t step)
{
    struct frontend *frontend = context;
    rewind_go(frontend->rewind, moment, step);
}

static const struct app_history *edge_history(void *context, int64_t since)
{
    struct frontend *frontend = context;
    return frontend->rewind == NULL ? NULL : rewind_history(frontend->rewind, since);
}

static bool edge_file_exists(const char *path)
{
    struct arena *arena = arena_new();
    bool exists = access(repl_expand_home(path, arena), F_OK) == 0;
    arena_free(arena);
    return exists;
}

static void edge_picture(void *context, const char *path)
{
    struct frontend *frontend = context;
    struct app *app = frontend->app;
    const char *ending = strrchr(path, '.');
    if ((ending == NULL || strcmp(ending, ".svg") != 0) && edge_file_exists(path)) {
        app_message(app, MODEL_WARNING, "not done: only .svg files are overwritten, and %s exists", path);
        return;
    }

    struct canvas canvas = {.width = 0};
    struct buf picture = {0};
    frontend_draw(frontend, &canvas);
    svg_write(&canvas, &picture);
    struct error *error = output_file_write(repl_expand_home(path, app_scratch(app)), 0, buf_bytes(&picture));

    if (error == NULL)
        app_message(app, MODEL_NOTE, "the picture was saved to %s", path);
    else
        app_message(app, MODEL_WARNING, "%s cannot be written: %s", path,
                    error->system != 0 ? strerror(error->system) : error->text);
    error_free(error);
    buf_deinit(&picture);
    canvas_deinit(&canvas);
}

/* ---- Opening and closing ---- */

struct error *frontend_open(struct frontend *frontend, struct options *options, struct loop *loop,
                            const struct model *model, const struct app_edges *edges,
                            void (*draw)(void *context), void (*on_job_end)(void *context, int status))
{
    screen_set_theme(options->theme);
    struct error *screen_error = screen_open(options->colour);
    if (screen_error != NULL) {
        struct error *error = error_new(ERROR_INVALID, "%s, or use --once", screen_error->text);
        error_free(screen_error);
        return error;
    }
    screen_enable_bracketed_paste();

    struct app_edges all = *edges;
    all.context = frontend;
    all.quit = edge_quit;
    all.keep_settings = edge_keep_settings;
    all.file_exists = edge_file_exists;
    all.picture = edge_picture;
    all.go_back = edges->step == NULL ? edge_go_back : NULL;
    all.history = edge_history;
    all.values = options->shell.style.values;
    all.copy = screen_copy;
    all.redraw = screen_redraw;
    all.set_theme = screen_set_theme;
    all.has_editor = string_is_set(getenv("VISUAL")) || string_is_set(getenv("EDITOR"));

    bool read_only = options_forbid_changes(options) || edges->terminal == NULL;
    *frontend = (struct frontend){.options = options, .loop = loop};
    frontend->app = app_new(model, &all, options->glyphs, read_only, &options->settings);
    if (options->settings.problem != NULL)
        app_message(frontend->app, MODEL_WARNING, "%s", options->settings.problem);
    terminal_open(&frontend->terminal, loop,
                  &(struct terminal_handler){frontend, on_input, draw, on_end, on_job_end});
    return NULL;
}

int frontend_run(struct frontend *frontend)
{
    loop_run(frontend->loop);
    screen_close();
    terminal_close(&frontend->terminal);
    return frontend->status;
}

void frontend_close(struct frontend *frontend)
{
    app_free(frontend->app);
    canvas_deinit(&frontend->canvas);
}
