/* The members in the cluster's own list, and commands that change it. Each change is an etcdctl command that
 * needs confirmation. */
#include "tools/triage/units.h"
#include "tui/app/sheet.h"
#include "tui/views/field.h"
#include "tui/views/panels.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

enum { COLUMN_ID, COLUMN_NAME, COLUMN_ROLE, COLUMN_PEER, COLUMN_CLIENT, COLUMN_VERSION, COLUMNS };
enum { ID_SIZE = 17 };

/* These widths are the least. Each column is as wide as its content. */
static const struct table_column columns[COLUMNS] = {
    {"ID", 16, 0, TABLE_LEFT, 0},  {"NAME", 5, 0, TABLE_NAME, 0},   {"ROLE", 9, 0, TABLE_LEFT, 1},
    {"PEER", 5, 0, TABLE_LEFT, 3}, {"CLIENT", 7, 0, TABLE_LEFT, 3}, {"VERSION", 7, 0, TABLE_LEFT, 2},
};

struct members {
    struct sheet sheet;
    /* What a question is about. The selection may move meanwhile, if its member leaves. */
    char line[MODEL_TEXT * 8];
};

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

static void write_header(const struct sheet *sheet, struct page *page, const struct model *model,
                         struct table_layout *layout)
{
    const struct canvas ruler = {.glyphs = glyphs_get(false)};
    struct table_column fitted[COLUMNS];
    char id[ID_SIZE];
    for (size_t column = 0; column < COLUMNS; column++) {
        fitted[column] = columns[column];
        for (size_t i = 0; i < model->member_count; i++) {
            struct bytes text = bytes_from_string(cell_text(model, model->members[i], column, id));
            fitted[column].width = MAX(fitted[column].width, canvas_text_width(&ruler, text));
        }
    }
    fitted[COLUMN_NAME].width = MIN(fitted[COLUMN_NAME].width, page->width / 2);
    table_layout_without(layout, fitted, COLUMNS, sheet->hidden, 2, page->width - 3);
    sheet_draw_header(sheet, layout, page->canvas, page_line(page));
}

/* URLs are never cut: if their columns do not fit, they get lines of their own. */
static void write_row(const struct sheet *sheet, struct page *page, const struct table_layout *layout,
                      const struct model *model, const struct model_member *member)
{
    char id[ID_SIZE];
    const struct table_row row = {page->canvas, layout, .y = page_row(page, NULL)};
    enum style styles[COLUMNS] = {[COLUMN_NAME] = panel_member_style(model, member)};
    if (member->id == model->leader) styles[COLUMN_ROLE] = STYLE_ACCENT;
    if (!member->is_up) styles[COLUMN_ROLE] = view_absence_style(member);
    for (size_t column = 0; column < COLUMNS; column++)
        table_put(&row, column, styles[column], cell_text(model, member, column, id));

    for (size_t column = COLUMN_PEER; column <= COLUMN_CLIENT; column++)
        if (table_slot(layout, column).width == 0 && (sheet->hidden >> column & 1) == 0)
            page_paragraph(page, column == COLUMN_PEER ? "peer" : "client", STYLE_NORMAL,
                           cell_text(model, member, column, id));
    page_end_row(page);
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
    write_header(sheet, page, model, &layout);
    for (size_t i = 0; i < sheet->serial_count; i++)
        write_row(sheet, page, &layout, model, model->members[sheet->order[i]]);
    if (sheet->serial_count == 0)
        page_empty(page, sheet, view_members_completeness(&sheet->view, model), "no member is known");
    for (size_t i = 0; i < model->member_count; i++) learners += model->members[i]->is_learner;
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

static void run_line(struct view *view, struct app *app)
{
    app_command(app, ((struct members *)view)->line);
}

/* Returns NULL if the selected member cannot be the subject of a command. */
static const struct model_member *prepare(struct view *view, struct app *app, const char *command)
{
    struct members *own = (struct members *)view;
    const struct model_member *member = sheet_commanded_member(view, app);
    if (member != NULL) snprintf(own->line, sizeof(own->line), "%s %" PRIx64, command, member->id);
    return member;
}

/* The command itself asks for confirmation. */
static void run_remove(struct view *view, struct app *app)
{
    if (prepare(view, app, "member remove") != NULL) run_line(view, app);
}

static void run_promote(struct view *view, struct app *app)
{
    const struct model_member *member = prepare(view, app, "member promote");
    if (member == NULL) return;
    if (member->is_learner)
        app_ask(app, run_line, "make the learner %s a voter?", model_member_label(member).text);
    else
        app_message(app, MODEL_NOTE, "%s is not a learner", model_member_label(member).text);
}

static void run_lead(struct view *view, struct app *app)
{
    const struct model_member *member = prepare(view, app, "move-leader");
    if (member == NULL) return;
    if (member->id == app_model(app)->leader)
        app_message(app, MODEL_NOTE, "%s is already the leader; select the member that should take over",
                    model_member_label(member).text);
    else
        app_ask(app, run_line, "transfer leadership to %s?", model_member_label(member).text);
}

static const char *check_urls(struct bytes answer)
{
    if (answer.size > MODEL_TEXT) return "this is too long for a field; use :member instead";
    return bytes_find(answer, BYTES_LITERAL("://")) != NULL ? NULL
                                                            : "not a valid URL, such as http://10.0.0.4:2380";
}

static void update(struct view *view, struct app *app, const char *const *answers)
{
    struct members *own = (struct members *)view;
    size_t size = strlen(own->line);
    snprintf(own->line + size, sizeof(own->line) - size, " --peer-urls %s", field_word(app, answers[0]));
    app_ask(app, run_line, "change this member's peer URLs to %s?", answers[0]);
}

static void run_update(struct view *view, struct app *app)
{
    const struct model_member *member = prepare(view, app, "member update");
    if (member != NULL)
        app_prompt(app,
                   &(struct app_field){.label = "peer URLs",
                                       .text = bytes_from_string(member->peer_url),
                                       .check = check_urls},
                   1, update);
}

static const char *check_role(struct bytes answer)
{
    return bytes_equal(answer, BYTES_LITERAL("learner")) || bytes_equal(answer, BYTES_LITERAL("voter"))
               ? NULL
               : "type learner or voter";
}

/* Its output has the settings for the new member, so it gets a page. */
static void add(struct view *view, struct app *app, const char *const *answers)
{
    (void)view;
    app_command(app, app_format(app, "member add%s --peer-urls %s -- %s",
                                strcmp(answers[2], "learner") == 0 ? " --learner" : "",
                                field_word(app, answers[1]), field_word(app, answers[0])));
}

static void run_add(struct view *view, struct app *app)
{
    const struct app_field fields[] = {{.label = "name of the new member"},
                                       {.label = "peer URLs",
                                        .hint = "Its peer URL, such as http://10.0.0.4:2380",
                                        .check = check_urls},
                                       {.label = "learner or voter",
                                        .hint = "A voter counts towards the quorum even before it starts.",
                                        .text = BYTES_LITERAL("learner"),
                                        .check = check_role}};
    (void)view;
    app_prompt(app, fields, 3, add);
}

static void run_copy(struct view *view, struct app *app)
{
    char id[ID_SIZE];
    const struct model_member *member = sheet_commanded_member(view, app);
    if (member != NULL) app_copy(app, bytes_from_string(cell_text(app_model(app), member, 0, id)), "%s", id);
}

static const char *hint(const struct view *view, const struct model *model, const struct binding *binding)
{
    const struct model_member *member = sheet_selected_member((const struct sheet *)view, model);
    if (member == NULL) return binding->flags == 0 || binding->run == run_add ? binding->label : NULL;
    bool can_lead = member->is_up && !member->is_learner && member->id != model->leader;
    if (binding->run == run_promote && !member->is_learner) return NULL;
    return binding->run == run_lead && !can_lead ? NULL : binding->label;
}

static const struct binding bindings[] = {
    LIST_ADD("add a new member, as a learner or a voter", BINDING_CHANGES | BINDING_ROOT, run_add),
    LIST_EDIT("change its peer URLs, promote it, or make it the leader", BINDING_CHANGES | BINDING_ROOT,
              app_offer_edits),
    LIST_DELETE("remove", "remove the selected member from the cluster; asks first",
                BINDING_CHANGES | BINDING_ROOT, run_remove),
    LIST_COPY("copy its id", run_copy),
    {{'p'},
     "p",
     "promote",
     "make a learner a voter",
     BINDING_BOTTOM | BINDING_CHANGES | BINDING_ROOT | BINDING_EDITS,
     .run = run_promote},
    {{'L'},
     "L",
     "lead",
     "transfer leadership to the selected member",
     BINDING_BOTTOM | BINDING_CHANGES | BINDING_ROOT | BINDING_EDITS,
     .run = run_lead},
    {.label = "update",
     .help = "change its peer URLs",
     .flags = BINDING_CHANGES | BINDING_ROOT | BINDING_EDITS,
     .run = run_update},
    {{INPUT_ENTER, INPUT_RIGHT},
     "Enter",
     "page",
     "open the member's page",
     BINDING_BOTTOM,
     .run = sheet_choose},
    SHEET_TABLE,
    SHEET_BINDINGS,
};

const struct view_type view_members = {
    .name = "members",
    .keys = {'m'},
    .shown = "m",
    .help = "view and change the members",
    .size = sizeof(struct members),
    VIEW_BINDINGS(bindings),
    SHEET_FUNCTIONS,
    SHEET_COLUMNS(columns),
    VIEW_FILTER,
    .completeness = view_members_completeness,
    .layout = members_layout,
    .draw = sheet_draw,
    .write = write_page,
    .choose = sheet_open_member,
    .hint = hint,
};
