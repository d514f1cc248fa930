/* Finds the binding of a key, and decides whether the binding can run. The footer, the menus, the help page
 * and key dispatch all use these functions. The key bindings of the details pane are here, too. */
#include "tui/app/app_internal.h"

#include "base/array.h"
#include "tui/app/list.h"

/* ---- The keys of a pane ---- */

static bool is_in_pane(const struct view *view)
{
    return view->pane != NULL && view->pane->at.has_focus;
}

const char *app_why_not_follow(const struct view *view)
{
    if (view->pane != NULL && pane_line_is_actionable(pane_current(view->pane))) return NULL;
    return is_in_pane(view) ? "this line is no link to another view"
                            : "the details have no link to another view";
}

const char *app_follow_label(const struct view *view)
{
    return app_why_not_follow(view) == NULL && pane_current(view->pane)->is_command ? "run" : "open";
}

void app_follow_line(struct view *view, struct app *app)
{
    const struct pane_line *line = pane_current(view->pane);
    if (line->is_command)
        app_begin_command(app, bytes_from_string(line->text));
    else
        app_follow(app, line->target);
}

const char *app_why_not_enter_pane(const struct view *view)
{
    bool has_lines = view->pane != NULL && view->pane->rows != NULL && view->pane->panel.height > PANEL_FRAME;
    return has_lines && !view->pane->is_page ? NULL : "there are no details to move through";
}

void app_enter_pane(struct view *view, struct app *app)
{
    (void)app;
    pane_focus(view->pane);
}

bool app_leave_pane(struct view *view)
{
    if (!is_in_pane(view) || view->pane->is_page) return false;
    view->pane->at.has_focus = false;
    return true;
}

static void run_leave_pane(struct view *view, struct app *app)
{
    if (!app_leave_pane(view)) app_leave(app);
}

static void run_copy_line(struct view *view, struct app *app)
{
    const char *text = pane_current(view->pane)->text;
    app_copy(app, bytes_from_string(text), "%s", text);
}

/* These bindings take precedence over all others while the pane has the focus. */
static const struct binding pane_bindings[] = {
    BINDING_FOLLOW,
    {{'y'}, "y", "copy", "copy the selected line", BINDING_BOTTOM, .run = run_copy_line},
    {{INPUT_TAB, INPUT_BACK_TAB},
     "Tab S-Tab",
     "table",
     "go back to the table",
     BINDING_BOTTOM,
     run_leave_pane,
     .why_not = app_why_not_enter_pane},
    {{INPUT_LEFT}, "Left", "back", NULL, 0, .run = run_leave_pane},
    VIEW_MOVES,
};

/* ---- Finding a binding ---- */

enum { TABLES_MAX = 5 };

struct table {
    const struct binding *bindings;
    size_t count;
};

/* Collects the visible view's tables of bindings, in the order in which a key is looked up. Returns their
 * number. */
static size_t tables_of(const struct app *app, struct table tables[TABLES_MAX])
{
    const struct view *view = app_current(app);
    size_t count = 0, size;
    if (is_in_pane(view)) tables[count++] = (struct table){pane_bindings, ARRAY_COUNT(pane_bindings)};
    if (view->type->inner_bindings != NULL) {
        const struct binding *inner = view->type->inner_bindings(view, &size);
        tables[count++] = (struct table){inner, size};
    }
    tables[count++] = (struct table){view->type->bindings, view->type->binding_count};
    if (view->type->list != NULL) {
        const struct binding *of_lists = list_bindings(&size);
        tables[count++] = (struct table){of_lists, size};
    }
    const struct binding *common = app_common_bindings(&size);
    tables[count++] = (struct table){common, size};
    return count;
}

const struct binding *app_find_binding(const struct binding *bindings, size_t count, uint32_t key)
{
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < BINDING_KEYS_MAX && bindings[i].keys[k] != INPUT_NONE; k++)
            if (bindings[i].keys[k] == key) return &bindings[i];
    return NULL;
}

const struct binding *app_binding_of(const struct app *app, uint32_t key)
{
    struct table tables[TABLES_MAX];
    const struct binding *binding = NULL;
    for (size_t i = 0, count = tables_of(app, tables); i < count && binding == NULL; i++)
        binding = app_find_binding(tables[i].bindings, tables[i].count, key);
    return binding;
}

/* Returns the index of the binding's first key that nothing else has taken; BINDING_KEYS_MAX if there is
 * none. */
static size_t first_free_key(const struct app *app, const struct binding *binding)
{
    bool takes_text = app_current(app)->type->on_typed_key != NULL;
    for (size_t k = 0; k < BINDING_KEYS_MAX && binding->keys[k] != INPUT_NONE; k++) {
        bool is_text = takes_text && binding->keys[k] >= ' ' && binding->keys[k] < INPUT_UP;
        if (!is_text && app_binding_of(app, binding->keys[k]) == binding) return k;
    }
    return BINDING_KEYS_MAX;
}

struct bytes app_shown_key(const struct app *app, const struct binding *binding)
{
    struct bytes rest = bytes_from_string(binding->shown != NULL ? binding->shown : ""), key = BYTES_EMPTY;
    size_t wanted = first_free_key(app, binding);
    for (size_t k = 0; k <= wanted; k++) key = bytes_split(&rest, ' ');
    return key;
}

size_t app_bindings(const struct app *app, const struct binding *bindings[APP_BINDINGS_MAX])
{
    struct table tables[TABLES_MAX];
    size_t found = 0;
    for (size_t i = 0, count = tables_of(app, tables); i < count; i++)
        for (size_t k = 0; k < tables[i].count && found < APP_BINDINGS_MAX; k++) {
            const struct binding *binding = &tables[i].bindings[k];
            bool is_reached = binding->keys[0] == INPUT_NONE;
            for (size_t n = 0; n < BINDING_KEYS_MAX && binding->keys[n] != INPUT_NONE; n++)
                is_reached |= app_binding_of(app, binding->keys[n]) == binding;
            if (is_reached) bindings[found++] = binding;
        }
    return found;
}

bool app_is_common(const struct binding *binding)
{
    size_t count;
    const struct binding *common = app_common_bindings(&count);
    for (size_t i = 0; i < count; i++)
        if (binding == &common[i]) return true;
    return false;
}

bool app_is_cursor_binding(const struct binding *binding)
{
    return binding->run == view_up || binding->run == view_down || binding->run == view_page_up ||
           binding->run == view_page_down || binding->run == view_first || binding->run == view_last;
}

/* ---- Marked rows ----
 *
 * While rows are marked, an action is never about the row under the cursor. One with BINDING_MARKS gets all marked rows.
 * Any other action on a row gets the only marked row of a list, or says that it takes one. If the marked rows have gone,
 * none runs: marking has moved the cursor to a neighbour, which the user has not chosen. */

/* A change counts unless it says that it needs no row, so that a new action is safe without a thought about marks. */
static bool is_about_rows(const struct binding *binding)
{
    bool opens_or_marks = binding->keys[0] == INPUT_ENTER || binding->keys[0] == ' ';
    if (opens_or_marks || app_is_common(binding)) return false;
    if ((binding->flags & (BINDING_ROW | BINDING_EDITS | BINDING_MARKS)) != 0) return true;
    return (binding->flags & (BINDING_CHANGES | BINDING_ANYWHERE)) == BINDING_CHANGES;
}

size_t app_count_marked_for(const struct app *app, const struct binding *binding)
{
    return is_about_rows(binding) ? view_count_marked(app_current(app)) : 0;
}

static bool takes_several(const struct binding *binding)
{
    return (binding->flags & BINDING_MARKS) != 0 || binding->run == app_offer_edits;
}

static const char *why_not_marked(struct view *view, const struct binding *binding, size_t marked)
{
    /* A pane with the focus shows the row under the cursor, which therefore must stay where it is. */
    bool can_select_it = marked == 1 && view->type->list != NULL && !is_in_pane(view);
    if (!takes_several(binding) && !can_select_it)
        return marked > 1 ? "it takes one row; Esc clears the marks" : "it takes no marks; Esc clears them";
    if (binding->why_not == NULL) return NULL;
    return view->type->list != NULL ? list_why_not_marked(view, binding->why_not) : binding->why_not(view);
}

/* ---- Whether a binding can run ---- */

static bool needs_list_row(const struct view *view, const struct binding *binding)
{
    return (binding->flags & BINDING_ROW) != 0 && view->type->list != NULL;
}

struct obstacle app_global_obstacle(const struct app *app, const struct binding *binding)
{
    if (app->model->access.is_limited && (binding->flags & BINDING_ROOT) != 0)
        return (struct obstacle){"needs root", " needs a user with the root role", MODEL_NOTE};
    if ((binding->flags & BINDING_CHANGES) == 0) return (struct obstacle){.brief = NULL};
    if (app_is_past(app) && (binding->flags & BINDING_RESTORES) == 0)
        return (struct obstacle){"in the past", app_past_refusal(app), MODEL_WARNING};
    if (app->stored != NULL)
        return (struct obstacle){
            "stored data",
            ": stored data cannot be changed; etcdctl revert KEY --from PATH copies a key to a cluster",
            MODEL_WARNING};
    if (app->read_only) return (struct obstacle){"--read-only", " is disabled by --read-only", MODEL_WARNING};
    return (struct obstacle){.brief = NULL};
}

struct obstacle app_obstacle(const struct app *app, const struct binding *binding)
{
    struct view *view = app_current(app);
    struct obstacle ban = app_global_obstacle(app, binding);
    if (ban.brief != NULL) return ban;

    size_t marked = app_count_marked_for(app, binding);
    bool has_marks = is_about_rows(binding) && view->type->has_marks != NULL && view->type->has_marks(view);
    if (has_marks && marked == 0)
        return (struct obstacle){.brief = "the marked rows are no longer listed; Esc clears the marks"};

    bool needs_row = needs_list_row(view, binding) || (marked > 0 && view->type->list != NULL);
    if (needs_row && list_selected(view) == NULL) return (struct obstacle){.brief = "no row is selected"};
    if (marked > 0) return (struct obstacle){.brief = why_not_marked(view, binding, marked)};
    return (struct obstacle){.brief = binding->why_not != NULL ? binding->why_not(view) : NULL};
}

bool app_can_run(const struct app *app, const struct binding *binding)
{
    return app_obstacle(app, binding).brief == NULL;
}

const char *app_label(const struct app *app, const struct binding *binding)
{
    const struct view *view = app_current(app);
    if (!app_can_run(app, binding)) return binding->label;
    return binding->relabel != NULL ? binding->relabel(view) : binding->label;
}

static bool is_of_visible_view(const struct app *app, const struct binding *binding)
{
    struct table tables[TABLES_MAX];
    for (size_t i = 0, count = tables_of(app, tables); i < count; i++)
        for (size_t k = 0; k < tables[i].count; k++)
            if (binding == &tables[i].bindings[k]) return true;
    return false;
}

void app_run_binding(struct app *app, const struct binding *binding)
{
    /* The binding may come from a footer or menu that was built before the view or the focus changed. */
    if (!is_of_visible_view(app, binding)) {
        app_message(app, MODEL_NOTE, "%s: it does not apply here any more", binding->label);
        return;
    }

    struct view *view = app_current(app);
    bool takes_the_marked_row = !takes_several(binding) && app_count_marked_for(app, binding) == 1;
    if (takes_the_marked_row && app_can_run(app, binding)) {
        list_select_marked(view);
        app_layout(app);
    }

    struct obstacle obstacle = app_obstacle(app, binding);
    if (obstacle.sentence != NULL) {
        app_message(app, obstacle.severity, "%s%s", binding->label, obstacle.sentence);
        return;
    }
    if (obstacle.brief != NULL) {
        app_message(app, MODEL_NOTE, "%s: %s", binding->label, obstacle.brief);
        return;
    }

    if (needs_list_row(view, binding)) list_hold_subject(view);
    if (binding->keys[0] == INPUT_F(5) && app->edges.reload != NULL) app->edges.reload(app->edges.context);
    binding->run(view, app);
}

void app_press(struct app *app, uint32_t key)
{
    const struct binding *binding = app_binding_of(app, key);
    if (binding != NULL) app_run_binding(app, binding);
}
