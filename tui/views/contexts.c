/* The contexts view lets the user switch clusters. It lists the saved contexts, and the cluster that etcdtop started
 * with. */
#include "shell/base/context.h"
#include "tui/app/list.h"
#include "tui/views/field.h"

#define AS_STARTED "-"

struct contexts_view {
    struct list list;
    struct arena *arena;
    struct contexts contexts;
    struct error *error; /* why the contexts could not be read, or NULL */
};

static void deinit(struct view *view)
{
    struct contexts_view *own = (struct contexts_view *)view;
    arena_free(own->arena);
    error_free(own->error);
}

static void load(struct view *view, struct app *app)
{
    struct contexts_view *own = (struct contexts_view *)view;
    const char *first = app_identity(app).first_endpoint;
    deinit(view);
    own->arena = arena_new();
    own->error = app_read_contexts(app, &own->contexts, own->arena);

    if (own->error != NULL)
        own->contexts.count = 0;
    else if (first != NULL)
        own->contexts.items[own->contexts.count++] =
            (struct context){AS_STARTED, {[CONTEXT_ENDPOINTS] = first}};
}

static void reload(struct view *view, struct app *app)
{
    if (((struct contexts_view *)view)->arena != NULL) load(view, app);
}

enum { CONTEXT, USER, ENDPOINTS };

static const struct column columns[] = {
    [CONTEXT] = {"CONTEXT", COLUMN_NAME, .help = "the name of a saved connection"},
    [USER] = {"USER", COLUMN_NAME, 1, .help = "who logs in"},
    [ENDPOINTS] = {"ENDPOINTS", COLUMN_TEXT, .help = "the members' addresses, or the domain that lists them"},
};

static struct completeness fill(struct list *list, const struct model *model)
{
    const struct contexts_view *own = (const struct contexts_view *)list;
    (void)model;
    if (own->error != NULL) return completeness_stopped(NULL, "not read: %s", own->error->text);

    for (const struct context *each = own->contexts.items; each < own->contexts.items + own->contexts.count;
         each++)
        list_add(list, (struct row){bytes_from_string(each->name), .item = each});
    list_note(list, STYLE_DIM, ":context set NAME --endpoints=... adds a context.");
    return completeness_complete();
}

static bool is_in_use(const struct list *list, const struct context *context)
{
    struct app_identity identity = app_identity(list->view.app);
    const char *present = identity.context == NULL && identity.is_at_first ? AS_STARTED : identity.context;
    return present != NULL && strcmp(present, context->name) == 0;
}

static const char *user_of(const struct list *list, const struct context *context)
{
    const char *user =
        is_in_use(list, context) ? app_identity(list->view.app).user : context->values[CONTEXT_USER];
    return user != NULL ? user : "";
}

static const char *name_of(const struct context *context)
{
    return strcmp(context->name, AS_STARTED) == 0 ? AS_STARTED " (as started)" : context->name;
}

static const char *address_of(const struct context *context)
{
    const char *const *values = context->values;
    const char *address = values[values[CONTEXT_ENDPOINTS] != NULL ? CONTEXT_ENDPOINTS : CONTEXT_DISCOVERY];
    return address != NULL ? address : "";
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    enum style style = is_in_use(list, item) ? STYLE_ACCENT : STYLE_NORMAL;
    if (column == CONTEXT)
        cell_text(cell, style, "%s%s", is_in_use(list, item) ? "* " : "", name_of(item));
    else
        cell_text(cell, style, "%s", column == USER ? user_of(list, item) : address_of(item));
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    pane_title(pane, "context %s", name_of(item));
    if (is_in_use(list, item)) pane_remark(pane, "in use");
    pane_say(pane, "endpoints", STYLE_NORMAL, "%s", address_of(item));
    pane_say(pane, "user", STYLE_NORMAL, "%s", user_of(list, item));
}

static const struct list_type contexts_list = {
    .none = "no context is saved",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = cell,
    .describe = describe,
};

static void run_connect(struct view *view, struct app *app)
{
    const struct context *context = list_item(view);
    app_run(app, &(struct app_job){.line = app_format(app, "\\connect %s", field_word(app, context->name)),
                                   .asks_secret = true});
}

static const char *why_not_log_in(const struct view *view)
{
    return app_accepts_commands(view->app) ? NULL : "there is no cluster to log in to";
}

static const struct binding bindings[] = {
    {{INPUT_ENTER},
     "Enter",
     "connect",
     "switch to this cluster",
     BINDING_BOTTOM | BINDING_ROW,
     .run = run_connect},
    {{'e'},
     "e",
     "change user",
     "log in to the present cluster as another user",
     BINDING_BOTTOM | BINDING_ANYWHERE,
     app_log_in,
     .why_not = why_not_log_in},
};

const struct view_type view_contexts = {
    .name = "contexts",
    .aliases = {"ctx"},
    .help = "switch to another cluster or user",
    .size = sizeof(struct contexts_view),
    .legend = "*\tthe context in use\n",
    VIEW_BINDINGS(bindings),
    LIST(contexts_list),
    .deinit = deinit,
    .enter = load,
    .reload = reload,
};
