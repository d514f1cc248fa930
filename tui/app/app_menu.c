/* The app's two menus. The menu of the `:` prompt finds any view or action by a part of its name. The edit menu
 * lists the ways to change the selected row. Enter runs the highlighted item.
 *
 * An action that cannot run on this row stays in its place, so that the same keys never choose another action. */
#include "tui/app/app_internal.h"

#include "tui/app/runner.h"
#include "tui/screen/panel.h"

#include <ctype.h>
#include <stdlib.h>

/* How well an item matches what was typed. */
enum rank {
    RANK_FOR_MARKS, /* an action on the marked rows, which a command of the same name would ignore */
    RANK_VIEW_BEGINS,
    RANK_COMMAND,
    RANK_NAME, /* an action's name matches; actions of other views get the next rank */
    RANK_NAME_ELSEWHERE,
    RANK_VIEW_CONTAINS,
    RANK_HELP,
    RANK_HELP_ELSEWHERE,
    RANK_TYPO,
    RANK_INCOMPLETE, /* a command line that will fail */
    RANK_NONE,
};

static void clear(struct menu *menu)
{
    arena_free(menu->arena);
    menu->arena = arena_new();
    menu->rows = (struct selection){0};
}

/* Inserts the item by its rank, after the items of the same rank. */
static void add(struct menu *menu, struct menu_item item)
{
    size_t at = menu->rows.count;
    if (item.rank == RANK_NONE || at == MENU_ITEMS_MAX) return;
    for (; at > 0 && menu->items[at - 1].rank > item.rank; at--) menu->items[at] = menu->items[at - 1];
    menu->items[at] = item;
    selection_fit(&menu->rows, menu->rows.count + 1, MENU_ROWS);
}

/* ---- Matching ---- */

static bool begins_a_word(const char *text, const char *part, size_t size)
{
    for (const char *at = text; *at != 0; at++)
        if ((at == text || !isalnum((unsigned char)at[-1])) && strncasecmp(at, part, size) == 0) return true;
    return false;
}

/* Whether each typed word is a prefix of some word in the text. */
static bool has_words(const char *text, const char *typed)
{
    for (size_t size; *typed != 0; typed += size + strspn(typed + size, " ")) {
        size = strcspn(typed, " ");
        if (!begins_a_word(text, typed, size)) return false;
    }
    return true;
}

static enum rank rank_of_name(const char *name, const char *typed)
{
    /* The fewest letters for fuzzy matching; shorter words all resemble each other. */
    enum { TYPO_LEAST = 4 };
    const char *found = name == NULL ? NULL : strcasestr(name, typed);
    if (found != NULL) return found == name ? RANK_VIEW_BEGINS : RANK_VIEW_CONTAINS;
    size_t size = strlen(typed);
    bool is_near =
        name != NULL && size >= TYPO_LEAST && command_distance(name, bytes_of(typed, size)) <= size / 3;
    return is_near ? RANK_TYPO : RANK_NONE;
}

static void add_view(struct app *app, const struct view_type *type, const char *typed)
{
    enum rank rank = rank_of_name(type->name, typed);
    for (size_t i = 0; i < sizeof(type->aliases) / sizeof(type->aliases[0]); i++)
        if (rank_of_name(type->aliases[i], typed) < rank) rank = rank_of_name(type->aliases[i], typed);
    if (rank > RANK_HELP && has_words(type->help, typed)) rank = RANK_HELP;
    add(&app->menu, (struct menu_item){.view = type,
                                       .name = type->name,
                                       .help = type->help,
                                       .rank = rank,
                                       .digit = arena_strdup(app->menu.arena, app_digit_of(app, type))});
}

/* Adds an action of the visible view. */
static void add_own_action(struct app *app, struct menu_item item)
{
    const char *why_not = app_obstacle(app, item.binding).brief;
    item.is_off = why_not != NULL;
    if (item.is_off) item.help = arena_printf(app->menu.arena, "(off: %s)", why_not);
    add(&app->menu, item);
}

/* Adds a binding of the view `type` to the menu if it matches. `type` is NULL for the common bindings. */
static void add_action(struct app *app, const struct view_type *type, const struct binding *binding,
                       const char *typed)
{
    struct menu *menu = &app->menu;
    bool is_here = type == NULL || type == app_current(app)->type;
    if (binding->help == NULL || app_is_cursor_binding(binding) ||
        app_global_obstacle(app, binding).brief != NULL)
        return;
    /* Leave out the navigation keys of other views. */
    if (!is_here && (binding->flags == 0 || (binding->keys[0] != INPUT_NONE &&
                                             (binding->keys[0] < ' ' || binding->keys[0] >= INPUT_UP))))
        return;
    const char *name =
        type == NULL ? binding->label : arena_printf(menu->arena, "%s: %s", type->name, binding->label);
    enum rank rank = has_words(name, typed)                                                      ? RANK_NAME
                     : has_words(arena_printf(menu->arena, "%s %s", name, binding->help), typed) ? RANK_HELP
                                                                                                 : RANK_NONE;
    if (rank == RANK_NONE) return;

    struct menu_item item = {type, binding, NULL, name, binding->help, .rank = (int)rank + !is_here};
    if (is_here && strcmp(binding->label, typed) == 0 && app_count_marked_for(app, binding) > 0)
        item.rank = RANK_FOR_MARKS;
    if (is_here)
        add_own_action(app, item);
    else
        add(menu, item);
}

static void add_builtin_commands(struct menu *menu, const char *typed)
{
    for (const struct theme *theme = themes; theme->name != NULL; theme++) {
        const char *line = arena_printf(menu->arena, "theme %s", theme->name);
        if (has_words(line, typed))
            add(menu, (struct menu_item){.line = line,
                                         .name = line,
                                         .help = theme->description,
                                         .rank = RANK_NAME_ELSEWHERE});
    }
    if (has_words("picture screenshot", typed))
        add(menu, (struct menu_item){.line = "picture",
                                     .name = "picture [FILE]",
                                     .help = "save the screen as a picture (SVG)",
                                     .rank = RANK_NAME_ELSEWHERE});
}

static void add_line(struct app *app, const char *line, const char *typed)
{
    bool is_complete = runner_is_complete(line) || app_is_builtin_command(typed);
    add(&app->menu, (struct menu_item){.line = line,
                                       .name = "run",
                                       .help = line,
                                       .rank = is_complete ? RANK_COMMAND : RANK_INCOMPLETE});
}

void app_menu_match(struct app *app)
{
    struct menu *menu = &app->menu;
    clear(menu);
    const char *line = arena_string(menu->arena, buf_bytes(&app->prompt.text));
    line += strspn(line, " ");
    size_t size = bytes_trim_end(bytes_from_string(line), " ").size;
    const char *typed = arena_string(menu->arena, bytes_of(line, size));
    menu->has_selection = size > 0;
    if (size > 0) add_line(app, line, typed);
    for (size_t i = 0; i < VIEW_COUNT; i++) {
        const struct view_type *type = view_types[i];
        if (!app_can_show(app, type)) continue;
        if (!type->is_unlisted) add_view(app, type, typed);
        for (size_t k = 0; k < type->binding_count && !type->is_unlisted && !app_shows(app, type); k++)
            add_action(app, type, &type->bindings[k], typed);
    }
    const struct binding *here[APP_BINDINGS_MAX];
    for (size_t i = 0, count = app_bindings(app, here); i < count; i++)
        add_action(app, app_is_common(here[i]) ? NULL : app_current(app)->type, here[i], typed);
    add_builtin_commands(menu, typed);
}

void app_offer_edits(struct view *view, struct app *app)
{
    struct menu *menu = &app->menu;
    clear(menu);
    for (size_t i = 0; i < view->type->binding_count; i++) {
        const struct binding *binding = &view->type->bindings[i];
        if ((binding->flags & BINDING_EDITS) != 0)
            add_own_action(app, (struct menu_item){view->type, binding, .name = binding->label,
                                                   .help = binding->help});
    }
    menu->has_selection = true;
    menu->row = arena_copy(menu->arena, app_place(app).id);
    if (menu->rows.count > 0) app->mode = MODE_MENU;
}

/* ---- Key bindings ---- */

bool app_menu_move(struct app *app, uint32_t key)
{
    struct menu *menu = &app->menu;
    bool is_down = key == INPUT_DOWN || key == INPUT_CONTROL('N');
    if (!is_down && !(menu->has_selection && (key == INPUT_UP || key == INPUT_CONTROL('P')))) return false;
    if (menu->has_selection) selection_move(&menu->rows, is_down ? 1 : -1);
    menu->has_selection = true;
    return true;
}

static void choose_action(struct app *app, const struct menu_item *item)
{
    const struct binding *binding = item->binding;
    bool is_here = item->view == NULL || app_shows(app, item->view);
    if (!is_here) app_open_named(app, item->view);
    if (app->width > 0) app_layout(app);
    if (is_here || (binding->flags & BINDING_ANYWHERE) != 0)
        app_run_binding(app, binding);
    else if (binding->shown != NULL) /* the action needs a row, and the user has not chosen one yet */
        app_message(app, MODEL_NOTE, "select a row, then press %c: %s", binding->shown[0], binding->help);
    else
        app_message(app, MODEL_NOTE, "select a row, then type :%s", binding->label);
}

void app_menu_choose(struct app *app)
{
    const struct menu *menu = &app->menu;
    bool has_lost_row = app->mode == MODE_MENU && !bytes_equal(menu->row, app_place(app).id);
    app->mode = MODE_VIEW;
    if (!menu->has_selection || menu->rows.count == 0) return;
    const struct menu_item item = menu->items[menu->rows.selected];
    if (has_lost_row)
        app_message(app, MODEL_WARNING, "not done: the row has gone");
    else if (item.line != NULL)
        app_enter_line(app, item.line);
    else if (item.binding != NULL)
        choose_action(app, &item);
    else
        app_open_named(app, item.view);
}

/* ---- Drawing ---- */

static void draw_item(struct canvas *canvas, struct panel row, const struct menu_item *item, int names)
{
    enum { KEY_WIDTH = 6 };
    const char *key = item->binding != NULL ? item->binding->shown : item->digit;
    if (key != NULL) canvas_put(canvas, row.x, row.y, KEY_WIDTH, STYLE_KEY, bytes_of(key, strcspn(key, " ")));
    canvas_left(canvas, row.x + KEY_WIDTH, row.y, names, item->is_off ? STYLE_DIM : STYLE_NORMAL, item->name);
    int x = KEY_WIDTH + names + 2;
    canvas_left(canvas, row.x + x, row.y, row.width - x, STYLE_DIM, item->help);
}

void app_menu_draw(const struct app *app, struct canvas *canvas, int y)
{
    const struct menu *menu = &app->menu;
    struct selection rows = menu->rows;
    int height = rows.count < MENU_ROWS ? (int)rows.count : MENU_ROWS, names = 0;
    if (height > y - PANEL_FRAME) height = y - PANEL_FRAME;
    if (height < 1) return;
    selection_fit(&rows, rows.count, (size_t)height);
    struct panel panel = {0, y - height - PANEL_FRAME, canvas->width, height + PANEL_FRAME},
                 rest = panel_inside(panel);
    for (int row = panel.y; row < y; row++) canvas_fill(canvas, 0, row, canvas->width, STYLE_NORMAL, " ");
    int x = panel_draw(canvas, panel, STYLE_TITLE,
                       app->mode == MODE_MENU ? "edit" : "a view, an action or an etcdctl command");
    if (rows.count > rows.height) panel_remark(canvas, panel, x, STYLE_DIM, "type, or Down for more");
    for (size_t i = rows.top; i < rows.top + rows.height; i++)
        if ((int)strlen(menu->items[i].name) > names) names = (int)strlen(menu->items[i].name);
    for (size_t i = rows.top; i < rows.top + rows.height; i++) {
        struct panel row = panel_cut_rows(&rest, 1);
        draw_item(canvas, row, &menu->items[i], names);
        if (i == rows.selected && menu->has_selection) view_draw_cursor(canvas, 0, row.y, canvas->width - 1);
    }
}
