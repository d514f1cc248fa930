#include "tui/app/app_internal.h"

#include "base/duration.h"
#include "base/memory.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#define NOTE_DISPLAY_TIME (8 * SECOND)

/* ---- For views ---- */

struct arena *app_scratch(struct app *app)
{
    return app->scratch;
}

const char *app_format(struct app *app, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    return arena_take_text(app->scratch, &text);
}

bool app_file_exists(const struct app *app, const char *path)
{
    return app->edges.file_exists(path);
}

bool app_has_editor(const struct app *app)
{
    return app->edges.has_editor;
}

struct value_options app_values(const struct app *app)
{
    return app->edges.values;
}

const struct glyphs *app_glyphs(const struct app *app)
{
    return app->glyphs;
}

const struct model *app_model(const struct app *app)
{
    return app->model;
}

struct stream_list *app_streams(struct app *app)
{
    return &app->streams;
}

static size_t index_of(const struct view_type *type)
{
    size_t index = 0;
    while (index < VIEW_COUNT && view_types[index] != type) index++;
    assert(index < VIEW_COUNT);
    return index;
}

struct view *app_view(struct app *app, const struct view_type *type)
{
    return app->views[index_of(type)];
}

enum view_source { VIEW_LIVE = 1, VIEW_PAST = 2, VIEW_STORED = 4, VIEW_HISTORY = 8 };

static bool works_with(const struct view_type *type, enum view_source source)
{
    static const unsigned sources_of[VIEW_COUNT] = {
#define VIEW(table, sources) (sources),
#include "tui/app/views.def"
#undef VIEW
    };
    return (sources_of[index_of(type)] & source) != 0;
}

bool app_can_show(const struct app *app, const struct view_type *type)
{
    return works_with(type, app->edges.has_no_present ? VIEW_PAST
                            : app->stored != NULL     ? VIEW_STORED
                                                      : VIEW_LIVE);
}

bool app_has_past(const struct view_type *type)
{
    return works_with(type, VIEW_PAST | VIEW_HISTORY);
}

bool app_reads_history(const struct view_type *type)
{
    return works_with(type, VIEW_HISTORY);
}

const char *app_why_no_past(const struct app *app, const struct view_type *type)
{
    const struct app_cursor *cursor = &app->cursor;
    if (!app->has_cursor) return NULL;
    if (works_with(type, VIEW_PAST) && cursor->model != NULL) return NULL;
    if (app_reads_history(type)) return cursor->revision > 0 ? NULL : cursor->why_no_revision;
    return works_with(type, VIEW_PAST) ? cursor->why_no_model : "What it lists is not recorded.";
}

bool app_accepts_commands(const struct app *app)
{
    return !app_is_past(app) && app->stored == NULL;
}

void app_save_setting(struct app *app, const char *name, const char *value)
{
    settings_set(app->settings, name, value);
    app->edges.keep_settings(app->edges.context);
}

void app_message(struct app *app, enum model_severity severity, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(app->message, sizeof(app->message), format, arguments);
    va_end(arguments);
    app->message_severity = severity;
    app->message_age = 0;
}

bool app_succeeds(struct app *app, enum model_severity severity, struct error *error)
{
    if (error == NULL) return true;
    app_message(app, severity, "%s", error->text);
    error_free(error);
    return false;
}

void app_copy(struct app *app, struct bytes text, const char *format, ...)
{
    /* Terminals silently drop a longer text. */
    enum { COPY_MAX = 512 * 1024 };
    if (text.size > COPY_MAX) {
        app_message(app, MODEL_WARNING, "not copied: it is %s, and terminals accept at most %s",
                    units_bytes((double)text.size).text, units_bytes(COPY_MAX).text);
        return;
    }
    char what[MODEL_TEXT];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(what, sizeof(what), format, arguments);
    va_end(arguments);

    const char *condition = NULL;
    const char *obstacle = app->edges.copy(text, &condition);
    if (obstacle != NULL)
        app_message(app, MODEL_WARNING, "not copied: %s", obstacle);
    else if (condition != NULL)
        app_message(app, MODEL_NOTE, "copied %s, if %s", what, condition);
    else
        app_message(app, MODEL_NOTE, "copied %s", what);
}

/* ---- Creating, resetting and freeing the app ---- */

/* Reports unknown settings. A setting such as raft.sort must begin with the name of a view that has a
 * table. */
static void check_view_names(struct settings *settings)
{
    for (size_t i = 0; i < settings->count; i++) {
        const char *name = settings->items[i].name;
        struct bytes view = bytes_of(name, strcspn(name, "."));
        bool is_known = name[view.size] == 0;
        for (size_t k = 0; k < VIEW_COUNT; k++)
            is_known |=
                view_types[k]->recall != NULL && bytes_equal(view, bytes_from_string(view_types[k]->name));
        if (!is_known) settings_note_problem(settings, "there is no setting %s", name);
    }
}

static void make_views(struct app *app)
{
    for (size_t i = 0; i < VIEW_COUNT; i++) {
        if (app->views[i] == NULL) app->views[i] = view_new(view_types[i], app);
        if (view_types[i]->recall != NULL) view_types[i]->recall(app->views[i], app->settings);
    }

    app_begin_trail(app, &view_overview);
}

struct app *app_new(const struct model *model, const struct app_edges *edges, const struct glyphs *glyphs,
                    bool read_only, struct settings *settings)
{
    struct app *app = mem_zalloc(1, sizeof(*app));
    app->settings = settings;
    app->scratch = arena_new();
    app->model = app->present = model;
    app->edges = *edges;
    app->feeds = (struct feed_source){edges->context, edges->follow, edges->drop};
    app->glyphs = glyphs;
    app->read_only = read_only;
    make_views(app);
    check_view_names(settings);
    return app;
}

static void deinit(struct app *app)
{
    app_begin_trail(app, NULL);
    for (size_t i = 0; i < VIEW_COUNT; i++) view_free(app->views[i]);
    for (size_t i = 0; i < app->streams.count; i++) stream_free(app->streams.items[i]);
    prompt_deinit(&app->prompt);
    prompt_history_deinit(&app->commands);
    canvas_deinit(&app->latest);
    canvas_deinit(&app->before);
    free(app->filter_before);
    free(app->sought);
    run_log_deinit(&app->runs);
    arena_free(app->form.arena);
    arena_free(app->menu.arena);
    buf_deinit(&app->completion.before);
    arena_free(app->completion.arena);
}

void app_free(struct app *app)
{
    if (app == NULL) return;
    deinit(app);
    app_drop_held_input(app);
    arena_free(app->scratch);
    free(app);
}

static void drop_answer(struct view *view, struct app *app, const char *const *answers)
{
    (void)view, (void)answers;
    app_message(app, MODEL_NOTE, "not done");
}

/* Reopens a prompt after a reset, so that the rest of what the user is typing is not taken for a view's
 * shortcuts. A command line stays usable; any other input is dropped. */
static void reopen_prompt(struct app *app, bool is_command, struct bytes text)
{
    const struct app_field field = {.label = "the cluster or user has changed, so this is dropped",
                                    .text = text,
                                    .style = FIELD_TEXT,
                                    .may_be_empty = true};
    if (is_command)
        app_begin_command(app, text);
    else
        app_prompt(app, &field, 1, drop_answer);
}

void app_reset(struct app *app, const struct model *model, bool read_only)
{
    const struct view_type *tab = app_highlighted_view(app);
    bool shows_page = app_shows(app, &view_pager);
    bool is_typing = app->mode != MODE_VIEW || app_current(app)->type->on_typed_key != NULL;
    bool is_command = app->mode == MODE_PROMPT && app->prompt_use == USE_COMMAND;
    struct buf typed = {0};
    if (app->mode == MODE_PROMPT && !app->prompt.is_hidden)
        buf_append_bytes(&typed, buf_bytes(&app->prompt.text));

    if (app->asking_run != NULL) app_decline_run(app);

    /* Only the fields listed here survive the reset. */
    struct app kept = {.model = model,
                       .present = model,
                       .edges = app->edges,
                       .feeds = app->feeds,
                       .settings = app->settings,
                       .scratch = app->scratch,
                       .glyphs = app->glyphs,
                       .read_only = read_only,
                       .commands = app->commands,
                       .runs = app->runs,
                       .is_dry = app->is_dry,
                       .width = app->width,
                       .height = app->height};
    kept.views[view_pager_index] = app->views[view_pager_index];
    for (size_t i = 0; i < kept.runs.count; i++) kept.runs.items[i]->view = NULL;

    app->views[view_pager_index] = NULL;
    app->commands = (struct prompt_history){0};
    app->runs.count = 0;
    deinit(app);
    *app = kept;

    make_views(app);
    app_open(app, tab);
    if (shows_page) app_open(app, &view_pager);
    if (is_typing) reopen_prompt(app, is_command, buf_bytes(&typed));
    buf_deinit(&typed);
}

/* ---- Refreshes, requests and answers ---- */

void app_tick(struct app *app)
{
    if (app->message_severity == MODEL_NOTE && app->message_age >= NOTE_DISPLAY_TIME) app->message[0] = 0;
    app->message_age += app->present->interval;
    app->refreshed = true;
    double seconds = (double)(app->present->now - app->ticked) / 1e9;
    for (size_t i = 0; i < app->streams.count && app->ticked != 0; i++)
        stream_tick(app->streams.items[i], seconds);
    app->ticked = app->present->now;
    app_report_file_errors(app);
    for (size_t i = 0; i < VIEW_COUNT; i++)
        if (view_types[i]->note != NULL) view_types[i]->note(app->views[i], app->present);
    if (app_current(app)->type->tick != NULL) app_current(app)->type->tick(app_current(app), app);
}

bool app_tests_disks(const struct app *app)
{
    return app_current(app)->type->tests_disks && !app_is_past(app);
}

void app_set_stored(struct app *app, const char *title)
{
    app->stored = title;
    app_begin_trail(app, &view_keys);
}

void app_set_place(struct app *app, const char *place, bool is_paused)
{
    snprintf(app->place, sizeof(app->place), "%s", place);
    app->is_paused = is_paused;
}

/* Requests come from the views, by index, and from the command line's Tab completion. */
enum { ASKER_COMPLETION = VIEW_COUNT, ASKERS };

/* Request ids are unique across all views, so that an answer reaches its view even if another one is shown by
 * then. */
static bool next_request_of(struct app *app, size_t which, struct key_request *request)
{
    struct view *view = app->views[which];
    if (view->type->next_request == NULL || !view->type->next_request(view, request)) return false;
    request->id = request->id * ASKERS + which;
    return true;
}

bool app_next_request(struct app *app, struct key_request *request)
{
    const struct view_type *visible = app_current(app)->type;
    if (app_is_past(app))
        return app_reads_history(visible) && next_request_of(app, index_of(visible), request);
    if (app_complete_request(app, request)) {
        request->id = request->id * ASKERS + ASKER_COMPLETION;
        return true;
    }
    if (next_request_of(app, index_of(visible), request)) return true;
    for (size_t i = 0; i < VIEW_COUNT; i++)
        if (view_types[i]->asks_while_hidden && next_request_of(app, i, request)) return true;
    return false;
}

void app_answer(struct app *app, const struct key_answer *answer)
{
    size_t which = answer->id % ASKERS;
    struct key_answer own = *answer;
    own.id = answer->id / ASKERS;
    if (which == ASKER_COMPLETION)
        app_complete_answer(app, &own);
    else
        view_types[which]->answer(app->views[which], &own);
}
