/* The help page: the keys of the visible view, what its columns and signs mean, and the other views. */
#include "tui/app/app_internal.h"

#include "base/wrap.h"
#include "tui/app/list.h"

enum { HELP_WIDTH = 63 };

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

static void append_views(struct app *app, struct buf *out)
{
    for (size_t i = 0; i < VIEW_COUNT; i++) {
        const struct view_type *type = view_types[i];
        if (!type->is_unlisted && app_can_show(app, type))
            buf_printf(out, "  %-3s%-*s:%-10s%s\n", app_digit_of(app, type), VIEW_HELP_INDENT - 5,
                       type->shown != NULL ? type->shown : "", type->name, type->help);
    }
}

void app_show_help(struct view *view, struct app *app)
{
    struct view *page = app_view(app, &view_help);
    struct buf text = {0};
    buf_printf(&text, "Keys of this view (%s)\n\n", view->type->name);
    append_bindings(app, false, &text);

    buf_append_string(&text, "\nViews: the digit of their tab, a shortcut, and their name\n\n");
    append_views(app, &text);
    append_columns(view, &text);

    buf_append_string(&text, "\nEverywhere\n\n");
    append_bindings(app, true, &text);
    buf_append_string(&text, "  Up Down k j  a row up or down\n"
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

    view_pager_start(page, "help", false);
    view_pager_append(page, buf_bytes(&text));
    buf_deinit(&text);
    app_open(app, &view_help);
}
