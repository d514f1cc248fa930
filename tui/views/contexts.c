/* The contexts view lets the user switch clusters. It lists the saved contexts, and the cluster that etcdtop started
 * with. */
#include "tui/app/sheet.h"

#include "shell/base/context.h"
#include "tui/views/field.h"

struct contexts_view {
    struct sheet sheet;
    struct arena *arena;
    struct contexts contexts;
    struct error *error; /* why the contexts could not be read, or NULL */
    const char *present; /* the name of the context in use, or NULL */
    const char *user;
};

enum { COLUMN_MARK, COLUMN_NAME, COLUMN_USER, COLUMN_ENDPOINTS, COLUMNS };

static const struct table_column columns[COLUMNS] = {
    {"", 1, 0, TABLE_LEFT, 0},
    {"CONTEXT", 22, 0, TABLE_LEFT, 0},
    {"USER", 12, 0, TABLE_LEFT, 1},
    {"ENDPOINTS", 20, 200, TABLE_LEFT, 1},
};

static void deinit(struct view *view)
{
    struct contexts_view *list = (struct contexts_view *)view;
    arena_free(list->arena);
    error_free(list->error);
}

static void load(struct view *view, struct app *app)
{
    struct contexts_view *list = (struct contexts_view *)view;
    struct app_identity identity = app_identity(app);
    deinit(view);
    list->arena = arena_new();
    list->error = app_read_contexts(app, &list->contexts, list->arena);
    list->present = identity.context == NULL && identity.is_at_first ? "-" : identity.context;
    list->user = identity.user;

    if (list->error != NULL)
        list->contexts.count = 0;
    else if (identity.first_endpoint != NULL)
        list->contexts.items[list->contexts.count++] =
            (struct context){"-", {[CONTEXT_ENDPOINTS] = identity.first_endpoint}};
}

static void reload(struct view *view, struct app *app)
{
    if (((struct contexts_view *)view)->arena != NULL) load(view, app);
}

static const char *address_of(const struct context *context)
{
    return context
        ->values[context->values[CONTEXT_ENDPOINTS] != NULL ? CONTEXT_ENDPOINTS : CONTEXT_DISCOVERY];
}

static bool is_shown(const struct sheet *sheet, const struct context *context)
{
    struct buf row = {0};
    buf_printf(&row, "%s\n%s", context->name, address_of(context));
    bool passes = sheet_passes(sheet, buf_string(&row));
    buf_deinit(&row);
    return passes;
}

static void write_row(const struct contexts_view *list, struct page *page, const struct table_layout *layout,
                      const struct context *context)
{
    bool is_present = list->present != NULL && strcmp(list->present, context->name) == 0;
    const char *user = is_present ? list->user : context->values[CONTEXT_USER];
    enum style style = is_present ? STYLE_ACCENT : STYLE_NORMAL;

    const struct table_row row = {page->canvas, layout, .y = page_row(page, NULL)};
    table_put(&row, COLUMN_MARK, style, is_present ? "*" : "");
    table_put(&row, COLUMN_NAME, style, strcmp(context->name, "-") == 0 ? "- (as started)" : context->name);
    table_put(&row, COLUMN_USER, style, user != NULL ? user : "");
    table_put(&row, COLUMN_ENDPOINTS, style, address_of(context));
}

static void write_page(const struct sheet *sheet, struct page *page, const struct model *model)
{
    const struct contexts_view *list = (const struct contexts_view *)sheet;
    (void)model;
    if (list->error != NULL) {
        page_paragraph(page, "not read", STYLE_WARNING, list->error->text);
        return;
    }

    struct table_layout layout;
    page_table(page, &layout, columns, COLUMNS);
    for (size_t i = 0; i < list->contexts.count; i++)
        if (is_shown(sheet, &list->contexts.items[i]))
            write_row(list, page, &layout, &list->contexts.items[i]);

    page_line(page);
    page_note(page, STYLE_DIM, ":context set NAME --endpoints=... adds a context.");
}

static void choose(struct sheet *sheet, struct app *app)
{
    const struct contexts_view *list = (const struct contexts_view *)sheet;
    for (size_t i = 0, row = 0; i < list->contexts.count; i++) {
        const struct context *context = &list->contexts.items[i];
        if (!is_shown(sheet, context) || row++ != sheet->selected) continue;

        app_run(app,
                &(struct app_job){.line = app_format(app, "\\connect %s", field_word(app, context->name))});
        return;
    }
}

static const char *hint(const struct view *view, const struct model *model, const struct binding *binding)
{
    (void)view;
    (void)model;
    return binding->run == app_log_in ? "change user" : binding->label;
}

static const struct binding bindings[] = {
    {{INPUT_ENTER}, "Enter", "open", "move to this cluster", BINDING_BOTTOM, .run = sheet_choose},
    {{'e'},
     "e",
     "edit",
     "log in to the present cluster as another user",
     BINDING_BOTTOM | BINDING_ANYWHERE,
     .run = app_log_in},
    SHEET_BINDINGS,
};

const struct view_type view_contexts = {
    .name = "contexts",
    .aliases = {"ctx"},
    .help = "switch to another cluster or user",
    .size = sizeof(struct contexts_view),
    VIEW_BINDINGS(bindings),
    SHEET_FUNCTIONS,
    VIEW_FILTER,
    .completeness = view_always_complete,
    .hint = hint,
    .deinit = deinit,
    .enter = load,
    .reload = reload,
    .layout = sheet_layout,
    .draw = sheet_draw,
    .write = write_page,
    .choose = choose,
};
