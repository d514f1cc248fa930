/* The trail: the views that lead to the visible one. The top line shows it as breadcrumbs, and q goes back along it.
 *
 * Each view exists once. If it is opened while it is on the trail, the earlier step notes where the view was. */
#include "tui/app/app_internal.h"

#include "tui/app/list.h"

const struct view_type *app_opened_view(const struct app *app)
{
    return app->trail[app->depth - 1].view->type;
}

struct view *app_current(const struct app *app)
{
    if (app_why_no_past(app, app_opened_view(app)) != NULL) return app->views[view_no_past_index];
    return app->trail[app->depth - 1].view;
}

bool app_shows(const struct app *app, const struct view_type *type)
{
    return app_current(app)->type == type;
}

bool app_has_open(const struct app *app, const struct view_type *type)
{
    for (size_t i = 0; i < app->depth; i++)
        if (app->trail[i].view->type == type) return true;
    return false;
}

struct place app_place(const struct app *app)
{
    const struct view *view = app_current(app);
    return view->type->where != NULL ? view->type->where(view) : (struct place){.view = view->type};
}

/* ---- Steps ---- */

static void remove_step(struct app *app, size_t index)
{
    arena_free(app->trail[index].arena);
    memmove(&app->trail[index], &app->trail[index + 1], (--app->depth - index) * sizeof(app->trail[0]));
}

void app_begin_trail(struct app *app, const struct view_type *home)
{
    while (app->depth > 0) remove_step(app, app->depth - 1);
    if (home != NULL) app->trail[app->depth++] = (struct step){.view = app_view(app, home)};
}

static struct arena *arena_of(struct step *step)
{
    if (step->arena == NULL) step->arena = arena_new();
    return step->arena;
}

static void save_place(struct step *step)
{
    const struct view *view = step->view;
    if (step->place.view != NULL) return;
    step->place = place_copy(view->type->where(view), arena_of(step));
    step->filter =
        arena_strdup(step->arena, view->type->filter_text != NULL ? view->type->filter_text(view) : "");
    if (view->pane != NULL) step->pane = view->pane->at;
}

static void move_view_to(struct app *app, struct view *view, struct place place, const char *filter)
{
    if (view->type->filter != NULL) view->type->filter(view, filter);
    view->type->go(view, app, place);
}

/* Calls `enter` of the top step's view, or postpones that while the view has no past. */
static void enter_top(struct app *app)
{
    struct step *step = &app->trail[app->depth - 1];
    step->awaits_enter = app_current(app) != step->view;
    if (!step->awaits_enter && step->view->type->enter != NULL) step->view->type->enter(step->view, app);
}

void app_resume_trail(struct app *app)
{
    if (app->trail[app->depth - 1].awaits_enter) enter_top(app);
}

/* Makes the top step the visible view again. */
static void return_to_top(struct app *app)
{
    struct step *step = &app->trail[app->depth - 1];
    struct view *view = step->view;
    if (step->place.view != NULL) {
        move_view_to(app, view, step->place, step->filter);
        if (view->pane != NULL) view->pane->at = step->pane;
        step->awaits_enter = true;
    }
    app_resume_trail(app);
    arena_free(step->arena);
    *step = (struct step){.view = view, .is_followed = step->is_followed, .awaits_enter = step->awaits_enter};
}

/* Pushes the view onto the trail. If the view is already there, its earlier step saves the position; if the
 * view cannot restore a position, that step is removed instead. */
static void add_step(struct app *app, struct view *view, bool is_followed)
{
    for (size_t i = app->depth; i-- > 0;)
        if (app->trail[i].view == view && view->type->go != NULL)
            save_place(&app->trail[i]);
        else if (app->trail[i].view == view && i > 0)
            remove_step(app, i);
    if (app->depth == TRAIL_MAX) remove_step(app, 1);
    app->trail[app->depth++] = (struct step){.view = view, .is_followed = is_followed};
}

static bool may_open(struct app *app, const struct view_type *type)
{
    if (app_can_show(app, type)) return true;
    if (!app_refuses_in_past(app, "that view"))
        app_message(app, MODEL_NOTE, "the view %s needs a running cluster, but this is stored data",
                    type->name);
    return false;
}

void app_open(struct app *app, const struct view_type *type)
{
    struct view *view = app_view(app, type);
    if (!may_open(app, type) || app_opened_view(app) == type) return;
    if (view == app->trail[0].view)
        app_begin_trail(app, type);
    else
        add_step(app, view, false);
    if (type->list != NULL) list_rewind(view);
    enter_top(app);
}

void app_follow(struct app *app, struct place place)
{
    struct view *view = app_view(app, place.view);
    struct step *from = &app->trail[app->depth - 1];
    if (!may_open(app, place.view)) return;
    if (app_why_no_past(app, place.view) != NULL && app_refuses_in_past(app, "that view")) return;
    if (from->view->pane != NULL && pane_height(from->view->pane, app->width) > 0)
        from->crumb = arena_strdup(arena_of(from), from->view->pane->title);

    place = place_copy(place, app->scratch); /* `place` may point into the view that is about to change */
    add_step(app, view, true);
    if (view->type->go != NULL) move_view_to(app, view, place, "");
    if (view->pane != NULL) view->pane->at.has_focus = false;
    enter_top(app);
}

void app_leave(struct app *app)
{
    if (app->depth == 1) return;
    remove_step(app, app->depth - 1);
    return_to_top(app);
}

void app_switch(struct app *app, const struct view_type *type)
{
    if (!may_open(app, type)) return;
    app_begin_trail(app, app->trail[0].view->type);
    app_open(app, type);
}

/* ---- Breadcrumbs ---- */

/* Writes the breadcrumbs from step `first` on, except the visible view, which draws its own name. */
static void write_crumbs(const struct app *app, size_t first, struct buf *out)
{
    for (const struct step *step = &app->trail[first]; step < &app->trail[app->depth - 1]; step++) {
        const char *separator = app->glyphs->crumb;
        if (step == &app->trail[first] || step->crumb == NULL)
            buf_printf(out, "%s %s ", step->view->type->name, separator);
        if (step->crumb != NULL) buf_printf(out, "%s %s ", step->crumb, separator);
    }
}

void app_draw_trail(const struct app *app, struct canvas *canvas)
{
    enum { NAME_LEAST = 12 }; /* columns for the name of the visible view */
    struct buf crumbs = {0};
    /* The home view is on every trail, so name it only if the user left it by following a link. */
    write_crumbs(app, app->depth > 1 && !app->trail[1].is_followed, &crumbs);

    int room = canvas->width - VIEW_VERDICT_WIDTH - NAME_LEAST;
    int width = canvas_text_width(canvas, buf_bytes(&crumbs));
    if (width > room) width = room;
    if (width > 0) {
        canvas_insert(canvas, 1, 0, width);
        canvas_middle(canvas, 1, 0, width, STYLE_DIM, buf_bytes(&crumbs));
    }
    buf_deinit(&crumbs);
}
