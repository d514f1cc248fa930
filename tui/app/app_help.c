/* The help. It opens on one screen of the keys that work now. From there, ? leads to the full page: all keys of the view,
 * and what its columns and signs mean. */
#include "tui/app/app_internal.h"

#include "base/wrap.h"
#include "tui/app/list.h"

enum {
    HELP_WIDTH = 63,
    LABEL_WIDTH = VIEW_HELP_CELL - VIEW_HELP_CELL_KEY - 1,
    FRAME_ROWS = 3, /* the top line, the tabs and the bottom line */
};

static void append_entry(struct buf *out, const char *name, const char *text)
{
    int room = VIEW_HELP_INDENT - 2 - canvas_measure(bytes_from_string(name));
    buf_printf(out, "  %s%s%*s", name, room > 0 ? "" : "\n", room > 0 ? room : VIEW_HELP_INDENT, "");
    wrap_append(out, text, VIEW_HELP_INDENT, (struct wrap){.columns = HELP_WIDTH});
    buf_append_byte(out, '\n');
}

/* Lists either the bindings common to all views or the visible view's own. Cursor keys are left out: they are
 * the same in all views, so the page lists them only once. */
static void append_bindings(struct app *app, bool are_common, struct buf *out)
{
    const struct binding *bindings[APP_BINDINGS_MAX];
    for (size_t i = 0, count = app_bindings(app, bindings); i < count; i++) {
        const struct binding *binding = bindings[i];
        if (app_is_common(binding) != are_common || app_is_cursor_binding(binding) || binding->help == NULL)
            continue;
        const char *why_not = app_obstacle(app, binding).brief;
        append_entry(out, binding->shown != NULL ? binding->shown : app_format(app, ":%s", binding->label),
                     why_not == NULL ? binding->help
                                     : app_format(app, "%s (off: %s)", binding->help, why_not));
    }
}

static void append_columns(const struct view *view, struct buf *out)
{
    const struct list *list = (const struct list *)view;
    if (view->type->list == NULL || list->column_count == 0) return;
    buf_append_string(out, "\nColumns\n\n");
    for (size_t i = 0; i < list->column_count; i++)
        append_entry(out, list->columns[i].title, list->columns[i].help);
}

static void append_legend(struct app *app, const char *legend, struct buf *out)
{
    for (struct bytes rest = bytes_from_string(legend); rest.size > 0;) {
        struct bytes text = bytes_split(&rest, '\n'), sign = bytes_split(&text, '\t');
        append_entry(out, arena_string(app->scratch, sign), arena_string(app->scratch, text));
    }
}

static void write_full_help(struct view *view, struct app *app, struct view *page)
{
    struct buf text = {0};
    buf_printf(&text, "Keys of this view (%s)\n\n", view->type->name);
    append_bindings(app, false, &text);
    append_columns(view, &text);

    buf_append_string(&text, "\nEverywhere\n\n");
    append_bindings(app, true, &text);
    buf_append_string(&text, "  1 to 9       the first view of that tab\n"
                             "  Up Down k j  a row up or down\n"
                             "  PgUp PgDn    a page up or down\n"
                             "  Home End g G first row, last row\n"
                             "  ^Z           suspend; fg resumes\n"
                             "  :login       log in, or change the user\n"
                             "  :\\?          the shell's own commands, which work here too\n"
                             "  :theme NAME  colour theme: auto, dark, light, mono, colour-blind\n"
                             "  :picture F   save a screenshot (SVG) to the file F\n");

    buf_append_string(&text, "\nReading the screen\n\n");
    append_legend(app, view->type->legend != NULL ? view->type->legend : "", &text);
    append_legend(app,
                  "?\ta value that could not be fetched, with the age of the last one\n"
                  "denied\ta value that this user may not see\n"
                  "bold\thas changed since the last refresh\n"
                  "yellow, red\ta warning and an alert\n",
                  &text);

    view_pager_append(page, buf_bytes(&text));
    buf_deinit(&text);
}

/* ---- The first screen ---- */

struct working_key {
    const char *key, *label, *help;
};

/* Collects either the common bindings that can run now, or the visible view's own. Returns their number. */
static size_t find_working_keys(struct app *app, bool are_common, struct working_key *keys)
{
    const struct binding *bindings[APP_BINDINGS_MAX];
    size_t found = 0;
    for (size_t i = 0, count = app_bindings(app, bindings); i < count; i++) {
        const struct binding *binding = bindings[i];
        if (app_is_common(binding) != are_common || app_is_cursor_binding(binding)) continue;
        if (binding->help == NULL || !app_can_run(app, binding)) continue;

        const char *key =
            binding->shown != NULL ? arena_string(app->scratch, app_shown_key(app, binding)) : ":";
        if (key[0] != 0) keys[found++] = (struct working_key){key, app_label(app, binding), binding->help};
    }
    return found;
}

static void append_grid(const struct working_key *keys, size_t count, int width, struct buf *out)
{
    size_t columns = width > VIEW_HELP_CELL ? (size_t)(width - 1) / VIEW_HELP_CELL : 1;
    size_t rows = (count + columns - 1) / columns;
    for (size_t row = 0; row < rows; row++) {
        for (size_t i = row; i < count; i += rows)
            buf_printf(out, " %*s %-*.*s", VIEW_HELP_CELL_KEY - 1, keys[i].key, LABEL_WIDTH, LABEL_WIDTH,
                       keys[i].label);
        buf_append_byte(out, '\n');
    }
}

static void append_sentences(struct app *app, const struct working_key *keys, size_t count, struct buf *out)
{
    for (size_t i = 0; i < count; i++) {
        bool is_typed = strcmp(keys[i].key, ":") == 0;
        append_entry(out, is_typed ? app_format(app, ":%s", keys[i].label) : keys[i].key, keys[i].help);
    }
}

static int count_lines(const struct buf *text)
{
    int lines = 0;
    for (size_t i = 0; i < text->size; i++) lines += text->data[i] == '\n';
    return lines;
}

/* The view's first keys, which are its most important ones, get a sentence each as far as the screen has room.
 * The others get only their labels. */
static void write_working_keys(struct view *view, struct app *app, struct view *page)
{
    struct working_key own[APP_BINDINGS_MAX], common[APP_BINDINGS_MAX + 1];
    size_t own_count = find_working_keys(app, false, own);
    size_t common_count = find_working_keys(app, true, common);
    struct buf sentences = {0}, labels = {0}, end = {0};
    if (view->type->on_typed_key == NULL)
        common[common_count++] = (struct working_key){"1-9", .label = "open a tab"};

    buf_append_string(&end, "\nEverywhere\n");
    append_grid(common, common_count, app->width, &end);
    buf_append_string(&end, "\n? again explains all keys, the columns and the signs\n");

    view_pager_append(page, bytes_from_string(app_format(app, "Keys of this view (%s)\n", view->type->name)));
    int room = app->height - app_panel_rows(app) - FRAME_ROWS - 1 - count_lines(&end);
    size_t explained = own_count + 1;
    do {
        explained--;
        buf_clear(&sentences);
        buf_clear(&labels);
        append_sentences(app, own, explained, &sentences);
        append_grid(own + explained, own_count - explained, app->width, &labels);
    } while (explained > 0 && count_lines(&sentences) + count_lines(&labels) > room);

    view_pager_append(page, buf_bytes(&sentences));
    view_pager_begin_grid(page);
    view_pager_append(page, buf_bytes(&labels));
    view_pager_append(page, buf_bytes(&end));
    buf_deinit(&sentences);
    buf_deinit(&labels);
    buf_deinit(&end);
}

void app_show_help(struct view *view, struct app *app)
{
    struct view *page = app_view(app, &view_help);
    app->is_help_full = view == page;
    view_pager_start(page, "help", false);
    if (app->is_help_full) {
        app_leave(app);
        if (app->width > 0) app_layout(app);
        write_full_help(app_current(app), app, page);
    } else {
        write_working_keys(view, app, page);
    }
    app_open(app, &view_help);
}
