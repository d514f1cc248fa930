/* The config view shows the members' settings side by side, and changes them after asking. */
#include "api/message.h"
#include "rules/setting_table.h"
#include "tui/app/sheet.h"
#include "tui/data/member_poll.h"

enum { NAME_WIDTH = 30 };

struct config {
    struct sheet sheet;
    struct member_poll poll;
    struct buf subject; /* what a prompt or question is about: NAME, and then NAME=VALUE */
    struct buf before;  /* the value that it has had so far */
    /* `layout` rebuilds the rest from the responses. */
    struct arena *arena;
    struct setting_table table;
    const char *members[MODEL_MEMBERS_MAX];
    size_t count;
};

static void tick(struct view *view, struct app *app)
{
    member_poll_refresh(&((struct config *)view)->poll, app_model(app));
}

static bool next_request(struct view *view, struct key_request *request)
{
    static const Cetcdpb__SettingListRequest list = CETCDPB__SETTING_LIST_REQUEST__INIT;
    return member_poll_next(&((struct config *)view)->poll, API_METHOD_SETTING_LIST, &list.base, request);
}

static void answer(struct view *view, const struct key_answer *answer)
{
    member_poll_answer(&((struct config *)view)->poll, answer);
}

static void deinit(struct view *view)
{
    member_poll_clear(&((struct config *)view)->poll);
    buf_deinit(&((struct config *)view)->subject);
    buf_deinit(&((struct config *)view)->before);
    arena_free(((struct config *)view)->arena);
}

static struct completeness completeness(const struct view *view, const struct model *model)
{
    if (view_lacks_our_server(model)) return completeness_stopped(NULL, VIEW_NEEDS_OURS);
    return member_poll_completeness(&((const struct config *)view)->poll, model, "the settings");
}

static void layout(struct view *view, const struct model *model, int width, int height)
{
    struct config *own = (struct config *)view;
    void *responses[MODEL_MEMBERS_MAX];
    arena_free(own->arena);
    own->arena = arena_new();
    own->count = member_poll_responses(&own->poll, responses);
    for (size_t i = 0; i < own->count; i++) {
        responses[i] = message_copy(responses[i], own->arena); /* the next answer frees the original */
        const Cetcdpb__SettingStatus *name = setting_find(responses[i], "name");
        own->members[i] = name == NULL ? "?" : name->value;
    }

    const struct setting_table all = setting_table_of(responses, own->count, own->arena);
    own->table = (struct setting_table){.rows = all.rows};
    for (size_t i = 0; i < all.count; i++)
        if (sheet_passes(&own->sheet, all.rows[i].name)) all.rows[own->table.count++] = all.rows[i];
    sheet_layout(view, model, width, height);
}

static bool is_same_everywhere(const struct config *own, const struct setting_row *row)
{
    const char *first = setting_cell_text(row->cells[0], own->arena);
    for (size_t i = 1; i < own->count; i++)
        if (strcmp(setting_cell_text(row->cells[i], own->arena), first) != 0) return false;
    return true;
}

/* What all members share is written once, so that differences stand out. A NULL row stands for the header. */
static void write_cells(const struct config *own, struct page *page, int y, enum style style,
                        const struct setting_row *row)
{
    int width = (page->width - NAME_WIDTH - 2) / (int)own->count;
    if (y < 0) return;
    canvas_left(page->canvas, 2, y, NAME_WIDTH - 1, style, row == NULL ? "SETTING" : row->name);
    if (row != NULL && own->count > 1 && is_same_everywhere(own, row)) {
        canvas_left(page->canvas, 2 + NAME_WIDTH, y, page->width - NAME_WIDTH - 3, style,
                    arena_printf(own->arena, "all: %s", setting_cell_text(row->cells[0], own->arena)));
        return;
    }
    for (size_t i = 0; i < own->count && width > 1; i++)
        canvas_left(page->canvas, 2 + NAME_WIDTH + (int)i * width, y, width - 1, style,
                    row == NULL ? own->members[i] : setting_cell_text(row->cells[i], own->arena));
}

static void write_page(const struct sheet *sheet, struct page *page, const struct model *model)
{
    const struct config *own = (const struct config *)sheet;
    if (own->table.count == 0)
        page_empty(page, sheet, completeness(&sheet->view, model), "no member lists its settings");
    else
        write_cells(own, page, page_line(page), STYLE_HEADING, NULL);

    for (size_t i = 0; i < own->table.count; i++) {
        const struct setting_row *row = &own->table.rows[i];
        write_cells(own, page, page_row(page, NULL),
                    row->differs      ? STYLE_ACCENT
                    : row->is_notable ? STYLE_NORMAL
                                      : STYLE_DIM,
                    row);
        for (size_t k = 0; k < own->count; k++)
            if (row->cells[k] != NULL)
                page_paragraph(page, own->members[k], STYLE_WARNING, row->cells[k]->ignored);
    }
}

/* ---- Key bindings ---- */

/* Notes the selected setting, because a refresh may move the rows. Returns NULL if there is none. */
static const struct setting_row *choose_subject(struct config *own)
{
    if (own->sheet.selected >= own->table.count) return NULL;
    const struct setting_row *row = &own->table.rows[own->sheet.selected];
    buf_clear(&own->subject);
    buf_append_string(&own->subject, row->name);
    buf_clear(&own->before);
    buf_append_string(&own->before, is_same_everywhere(own, row)
                                        ? setting_cell_text(row->cells[0], own->arena)
                                        : "not the same everywhere");
    return row;
}

static void run_on_subject(struct view *view, struct app *app, const char *verb)
{
    app_command(app, app_format(app, "config %s %s", verb,
                                app_word(app, buf_bytes(&((struct config *)view)->subject))));
}

static void run_show(struct view *view, struct app *app)
{
    if (choose_subject((struct config *)view) != NULL) run_on_subject(view, app, "show");
}

static void set(struct view *view, struct app *app)
{
    run_on_subject(view, app, "set");
}

static void take_value(struct view *view, struct app *app, const char *const *answers)
{
    struct config *own = (struct config *)view;
    buf_append_byte(&own->subject, '=');
    buf_append_bytes(&own->subject, bytes_trim(bytes_from_string(answers[0]), " "));
    app_ask(app, set, "set %s at all members? Now it is %s.", buf_string(&own->subject),
            buf_string(&own->before));
}

static void run_set(struct view *view, struct app *app)
{
    const struct setting_row *row = choose_subject((struct config *)view);
    if (row == NULL) return;
    const struct app_field field = {.label = row->name,
                                    .hint = "For a limited time, use :config set NAME=VALUE --for 15m.",
                                    .may_be_empty = true};
    if (row->is_changeable)
        app_prompt(app, &field, 1, take_value);
    else
        app_message(app, MODEL_NOTE, "to change %s, edit each member's configuration and restart it",
                    row->name);
}

static void reset(struct view *view, struct app *app)
{
    run_on_subject(view, app, "reset");
}

static void run_reset(struct view *view, struct app *app)
{
    const struct setting_row *row = choose_subject((struct config *)view);
    if (row != NULL) app_ask(app, reset, "return %s to each member's own configuration?", row->name);
}

static const struct binding bindings[] = {
    {{INPUT_ENTER}, "Enter", "open", "show the values in full", BINDING_BOTTOM, .run = run_show},
    LIST_EDIT("change the setting at all members; asks first", BINDING_CHANGES | BINDING_ROOT, run_set),
    LIST_DELETE("remove", "remove the override; asks first", BINDING_CHANGES | BINDING_ROOT, run_reset),
    SHEET_BINDINGS,
};

const struct view_type view_config = {
    .name = "config",
    .aliases = {"settings"},
    .saved_name = "settings",
    .help = "the members' settings, and where they come from",
    .size = sizeof(struct config),
    VIEW_BINDINGS(bindings),
    VIEW_FILTER,
    SHEET_FUNCTIONS,
    .completeness = completeness,
    .deinit = deinit,
    .enter = tick,
    .tick = tick,
    .next_request = next_request,
    .answer = answer,
    .layout = layout,
    .draw = sheet_draw,
    .write = write_page,
};
