/* The members in the cluster's own list, and commands that change it. Each change is an etcdctl command that
 * needs confirmation and whose output is shown. */
#include "triage/units.h"
#include "tui/app/sheet.h"
#include "tui/views/panels.h"

#include <inttypes.h>
#include <stdio.h>

static const struct table_column columns[] = {
    {"ID", 16, 0, TABLE_LEFT, 0},    {"NAME", 10, 16, TABLE_LEFT, 1},   {"ROLE", 9, 11, TABLE_LEFT, 2},
    {"PEER", 22, 32, TABLE_LEFT, 4}, {"CLIENT", 20, 32, TABLE_LEFT, 3}, {"VERSION", 8, 0, TABLE_LEFT, 5},
};

enum { ID_SIZE = 17, COLUMNS = sizeof(columns) / sizeof(columns[0]) };

/* `id` receives the text of the first column. */
static const char *cell_text(const struct model *model, const struct model_member *member, size_t column,
                             char id[ID_SIZE])
{
    snprintf(id, ID_SIZE, "%" PRIx64, member->id);
    const char *const cells[COLUMNS] = {
        member->has_id ? id : "?",
        member->name[0] == 0 ? "?" : member->name,
        model_member_state(model, member),
        member->peer_url[0] == 0 ? "?" : member->peer_url,
        member->client_url[0] != 0 ? member->client_url
        : member->listed           ? "none"
                                   : "?",
        member->is_fresh ? member->version : "?",
    };
    return cells[column];
}

static struct sheet_value sort_value(const void *context, size_t item, size_t column)
{
    const struct model *model = context;
    struct sheet_value value = {.number = 0};
    char id[ID_SIZE];
    snprintf(value.text, sizeof(value.text), "%.*s", (int)sizeof(value.text) - 1,
             cell_text(model, model->members[item], column, id));
    return value;
}

static void write_row(struct page *page, const struct table_layout *layout, const struct model *model,
                      const struct model_member *member)
{
    char id[ID_SIZE];
    int y = page_row(page, NULL);
    if (y < 0) return;
    for (size_t place = 0; place < layout->count; place++) {
        size_t column = layout->shown[place].column;
        enum style style = column == 0                     ? STYLE_ACCENT
                           : column == 2 && !member->is_up ? STYLE_BAD
                                                           : STYLE_NORMAL;
        table_draw_cell(page->canvas, layout, columns, place, y, style, cell_text(model, member, column, id));
    }
}

static void members_layout(struct view *view, const struct model *model, int width, int height)
{
    sheet_order_members((struct sheet *)view, model, sort_value, model);
    sheet_layout(view, model, width, height);
}

static void write_page(const struct sheet *sheet, struct page *page, const struct model *model)
{
    struct table_layout layout;
    size_t learners = 0;
    page_own_table(page, sheet, &layout);
    for (size_t i = 0; i < model->member_count; i++) {
        write_row(page, &layout, model, model->members[sheet->order[i]]);
        learners += model->members[i]->is_learner;
    }
    char text[96];
    page_heading(page, "membership");
    page_since(page, model, "list received", &model->member_list);
    if (model->member_list.answered == 0) return;
    snprintf(text, sizeof(text), "voters %zu, answering %zu; learners %zu", model->voters, model->voters_up,
             learners);
    page_say(page, "members", text);
    snprintf(text, sizeof(text), "%zu of the voters must agree", model->voters / 2 + 1);
    page_say(page, "quorum", text);
}

/* ---- keys ---- */

static void command_on_selected(struct view *view, struct app *app, const char *command)
{
    char line[64];
    const struct model_member *member = sheet_commanded_member(view, app);
    if (member == NULL) return;
    snprintf(line, sizeof(line), "%s %" PRIx64, command, member->id);
    app_command(app, line);
}

/* The command itself asks for confirmation. */
static void run_remove(struct view *view, struct app *app)
{
    command_on_selected(view, app, "member remove");
}

static void promote(struct view *view, struct app *app)
{
    command_on_selected(view, app, "member promote");
}

static void run_promote(struct view *view, struct app *app)
{
    const struct model_member *member = sheet_commanded_member(view, app);
    if (member == NULL) return;
    if (member->is_learner)
        app_ask(app, promote, "make the learner %s a voter?", model_member_label(member).text);
    else
        app_message(app, MODEL_NOTE, "%s is no learner", model_member_label(member).text);
}

static void lead(struct view *view, struct app *app)
{
    command_on_selected(view, app, "move-leader");
}

static void run_lead(struct view *view, struct app *app)
{
    const struct model_member *member = sheet_commanded_member(view, app);
    if (member == NULL) return;
    if (member->id == app_model(app)->leader)
        app_message(app, MODEL_NOTE, "%s leads already", model_member_label(member).text);
    else
        app_ask(app, lead, "hand the leadership to %s?", model_member_label(member).text);
}

static void add(struct view *view, struct app *app, struct bytes text)
{
    (void)view;
    char line[512];
    snprintf(line, sizeof(line), "member add %.*s", (int)(text.size < 450 ? text.size : 450), text.data);
    app_command(app, line);
}

static void run_add(struct view *view, struct app *app)
{
    (void)view;
    app_prompt(app, "member add ", BYTES_LITERAL("NAME --learner --peer-urls=http://"), add);
}

static const char *hint(const struct view *view, const struct model *model, const struct binding *binding)
{
    const struct model_member *member = sheet_selected_member((const struct sheet *)view, model);
    bool is_learner = member != NULL && member->is_learner;
    bool can_lead = member != NULL && member->is_up && !is_learner && member->id != model->leader;
    if (binding->run == run_promote && !is_learner) return NULL;
    return binding->run == run_lead && !can_lead ? NULL : binding->label;
}

static const struct binding bindings[] = {
    {{INPUT_ENTER, INPUT_RIGHT}, "Enter", "page", "open the member's page", BINDING_BOTTOM, sheet_choose},
    {{'a'}, "a", "add", "add a member", BINDING_BOTTOM | BINDING_CHANGES, run_add},
    {{'p'}, "p", "promote", "make a learner a voter", BINDING_BOTTOM | BINDING_CHANGES, run_promote},
    {{'L'}, "L", "lead", "hand the leadership to it", BINDING_BOTTOM | BINDING_CHANGES, run_lead},
    {{'x', INPUT_DELETE},
     "x Del",
     "remove",
     "remove it from the cluster",
     BINDING_BOTTOM | BINDING_CHANGES,
     run_remove},
    SHEET_TABLE,
    VIEW_SIBLINGS,
    SHEET_BINDINGS,
};

static void draw(const struct view *view, const struct model *model, struct canvas *canvas)
{
    static const enum panel_chart charts[] = {CHART_READS,  CHART_WRITES, CHART_LAG, CHART_CPU,
                                              CHART_MEMORY, CHART_SENT,   CHARTS};
    const struct model_member *member = sheet_selected_member((const struct sheet *)view, model);
    panel_draw_sheet(view, model, canvas, charts, member == NULL ? 0 : member->serial);
}

const struct view_type view_members = {
    .name = "members",
    .keys = {'m'},
    .shown = "m",
    .help = "the members, and changing them",
    .size = sizeof(struct sheet),
    VIEW_BINDINGS(bindings),
    SHEET_FUNCTIONS,
    SHEET_COLUMNS(columns),
    .layout = members_layout,
    .draw = draw,
    .write = write_page,
    .choose = sheet_open_member,
    .hint = hint,
};
