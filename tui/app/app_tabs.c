/* The bar of tabs. A digit opens each. Below the bar, a second row lists the views of the current tab, if it has several. */
#include "tui/app/app_internal.h"

#include "base/array.h"

enum {
    TAB_VIEWS = 4,
    WIDTH_FOR_NAMES = 80,
    WIDTH_FOR_GAPS = 90, /* from this screen width on, two blanks separate the tabs; below it, a line does */
};

static const struct view_type *const tabs[][TAB_VIEWS] = {
    {&view_overview},
    {&view_triage, &view_timeline, &view_log},
    {&view_keys, &view_sizes},
    {&view_stream, &view_watchers},
    {&view_clients, &view_requests, &view_slow_log, &view_rules},
    {&view_members, &view_maintenance, &view_config, &view_metrics},
    {&view_raft},
    {&view_users, &view_roles},
    {&view_leases, &view_locks},
};
static const char *const names[] = {"overview", "triage", "keys",  "watch", "clients",
                                    "members",  "raft",   "users", "leases"};
static const char digits[] = "123456789";

/* A slot is a position in `tabs`, counted row by row. */
enum { TABS = ARRAY_COUNT(tabs), SLOTS = TABS * TAB_VIEWS };

/* Returns SLOTS for a view that no tab lists. */
static size_t slot_of(const struct view_type *type)
{
    size_t slot = 0;
    while (slot < SLOTS && tabs[slot / TAB_VIEWS][slot % TAB_VIEWS] != type) slot++;
    return slot;
}

/* Returns the view in this slot; NULL if the slot is empty, or its view cannot be shown now. */
static const struct view_type *view_in(const struct app *app, size_t slot)
{
    const struct view_type *type = tabs[slot / TAB_VIEWS][slot % TAB_VIEWS];
    return type != NULL && app_can_show(app, type) ? type : NULL;
}

/* Returns the tab's first available view; or NULL. */
static const struct view_type *first_view(const struct app *app, size_t tab)
{
    const struct view_type *type = NULL;
    for (size_t i = 0; i < TAB_VIEWS && type == NULL; i++) type = view_in(app, tab * TAB_VIEWS + i);
    return type;
}

static size_t count_views(const struct app *app, size_t tab)
{
    size_t count = 0;
    for (size_t i = 0; i < TAB_VIEWS; i++) count += view_in(app, tab * TAB_VIEWS + i) != NULL;
    return count;
}

const struct view_type *app_highlighted_view(const struct app *app)
{
    size_t at = app->depth - 1;
    while (at > 0 && slot_of(app->trail[at].view->type) == SLOTS && app->trail[at].view->type->parent == NULL)
        at--;
    const struct view_type *type = app->trail[at].view->type;
    return type->parent != NULL ? type->parent : type;
}

/* ---- Keys ---- */

const struct view_type *app_view_of_digit(const struct app *app, uint32_t key)
{
    size_t tab = key - '1';
    if (tab >= TABS) return NULL;
    const struct view_type *type = first_view(app, tab);
    return type != NULL ? type : tabs[tab][0]; /* app_open says why it cannot be shown */
}

const char *app_digit_of(struct app *app, const struct view_type *type)
{
    size_t tab = slot_of(type) / TAB_VIEWS;
    return tab < TABS && first_view(app, tab) == type ? app_format(app, "%c", digits[tab]) : "";
}

void app_open_named(struct app *app, const struct view_type *type)
{
    if (slot_of(type) < SLOTS)
        app_switch(app, type);
    else
        app_open(app, type);
}

void app_step_in_bar(struct app *app, bool goes_back)
{
    size_t slot = slot_of(app_highlighted_view(app));
    do slot = (slot + (goes_back ? SLOTS - 1 : 1)) % SLOTS;
    while (view_in(app, slot) == NULL);
    app_switch(app, view_in(app, slot));
}

/* ---- Drawing ---- */

int app_sibling_rows(const struct app *app)
{
    enum { HEIGHT_LEAST = 12 };
    const struct view_type *type = app_opened_view(app);
    size_t slot = slot_of(type);
    return app->height >= HEIGHT_LEAST && slot < SLOTS && count_views(app, slot / TAB_VIEWS) > 1;
}

/* Draws one tab, and returns the column at which the next tab starts. */
static int draw_tab(struct app *app, struct canvas *canvas, struct button tab, bool is_current)
{
    tab.end = tab.x + canvas_put(canvas, tab.x, tab.y, 1, STYLE_KEY, tab.key);
    tab.end += tab.key.size > 0 && tab.label[0] != 0;
    tab.end += canvas_text(canvas, tab.end, tab.y, STYLE_KEY_LABEL, tab.label);
    if (is_current) canvas_restyle(canvas, tab.x - 1, tab.y, tab.end - tab.x + 2, STYLE_CURRENT);
    app->tabs[app->tab_count++] = tab;
    return tab.end + (tab.y == BAR_ROW && canvas->width < WIDTH_FOR_GAPS ? 1 : 2);
}

static void draw_siblings(struct app *app, struct canvas *canvas, size_t tab)
{
    int x = 1, y = BAR_ROW + 1;
    canvas_fill(canvas, 0, y, canvas->width, STYLE_NORMAL, " ");
    for (size_t slot = tab * TAB_VIEWS; slot < (tab + 1) * TAB_VIEWS; slot++) {
        const struct view_type *type = view_in(app, slot);
        if (type != NULL)
            x = draw_tab(app, canvas, (struct button){x, y, .label = type->name, .view = type},
                         app_shows(app, type));
    }
    canvas_text(canvas, x + 1, y, STYLE_DIM, "(] next, [ previous)");
}

/* Returns TABS while a view such as :contexts is open, which belongs to no tab. */
static size_t current_tab(const struct app *app)
{
    size_t at = app->depth - 1;
    while (at > 0 && app->trail[at].view->type->is_unlisted && app->trail[at].view->type->parent == NULL)
        at--;
    const struct view_type *type = app->trail[at].view->type;
    return slot_of(type->parent != NULL ? type->parent : type) / TAB_VIEWS;
}

void app_draw_tabs(struct app *app, struct canvas *canvas)
{
    size_t current = current_tab(app);
    int x = 1;
    app->tab_count = 0;
    canvas_fill(canvas, 0, BAR_ROW, canvas->width, STYLE_NORMAL, " ");
    for (size_t tab = 0; tab < TABS; tab++) {
        const struct view_type *first = first_view(app, tab);
        if (first == NULL) continue;
        const char *label = canvas->width >= WIDTH_FOR_NAMES || tab == current ? names[tab] : "";
        x = draw_tab(app, canvas,
                     (struct button){x, BAR_ROW, .key = bytes_of(digits + tab, 1), .label = label,
                                     .view = first},
                     tab == current);
    }
    for (size_t i = 1; i < app->tab_count && canvas->width < WIDTH_FOR_GAPS; i++)
        canvas_text(canvas, app->tabs[i].x - 1, BAR_ROW, STYLE_DIM, canvas->glyphs->vertical);
    canvas_band(canvas, 0, BAR_ROW, canvas->width, GROUND_BAR);
    if (app_sibling_rows(app) > 0) draw_siblings(app, canvas, current);
}
