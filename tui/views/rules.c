/* The rules view lists the operator's rules, and removes them. The views of clients.c make new ones. */
#include "tools/triage/load_text.h"
#include "tools/triage/remedy.h"
#include "tui/app/sheet.h"

static struct completeness completeness(const struct view *view, const struct model *model)
{
    if (view_lacks_our_server(model)) return completeness_stopped(NULL, VIEW_NEEDS_OURS);
    if (model->members_up > 0 && !model->clients.takes_rules)
        return completeness_stopped(
            NULL, "no member has listed its rules; that needs this release and the root role");
    return view_members_completeness(view, model);
}

static void write_rule(struct page *page, const struct model *model, const Cetcdpb__RuleStatus *status)
{
    struct arena *arena = arena_new();
    canvas_left(page->canvas, 2, page_row(page, NULL), page->width - 3, STYLE_ACCENT, status->rule->name);
    page_paragraph(page, "rule", STYLE_NORMAL, remedy_text(status->rule, arena));
    page_paragraph(page, "reason", STYLE_NORMAL, status->rule->reason);
    page_paragraph(page, "requests", STYLE_NORMAL,
                   arena_printf(arena, "%s refused, %s delayed%s", units_count((double)status->refused).text,
                                units_count((double)status->delayed).text,
                                status->rule->observe ? " if it did not only observe" : ""));
    if (status->milliseconds_left > 0)
        page_paragraph(page, "ends in", STYLE_NORMAL, load_text_age(status->milliseconds_left / 1000).text);

    uint64_t lacking = clients_not_enforcing(model, status->rule);
    for (size_t i = 0; i < model->member_count; i++)
        if ((lacking >> i & 1) != 0)
            page_paragraph(page, "not at", STYLE_WARNING, model_member_label(model->members[i]).text);
    arena_free(arena);
}

static void write_page(const struct sheet *sheet, struct page *page, const struct model *model)
{
    for (size_t i = 0; i < model->clients.rule_count; i++) write_rule(page, model, &model->clients.rules[i]);
    if (model->clients.rule_count == 0)
        page_empty(page, sheet, completeness(&sheet->view, model),
                   "no rules; Q in the clients view makes one");
}

/* The rule is named on the command line, so that a refresh cannot change which one is removed. */
static void run_remove(struct view *view, struct app *app)
{
    const struct model_clients *clients = &app_model(app)->clients;
    size_t selected = ((const struct sheet *)view)->selected;
    if (selected >= clients->rule_count) return;
    app_begin_command(app,
                      bytes_from_string(
                          app_format(app, "rule remove %s",
                                     app_word(app, bytes_from_string(clients->rules[selected].rule->name)))));
}

static void run_next(struct view *view, struct app *app)
{
    (void)view;
    app_switch(app, &view_requests);
}

static const struct binding bindings[] = {
    LIST_DELETE("remove", "remove the rule; Enter confirms", BINDING_CHANGES | BINDING_ROOT, run_remove),
    {{INPUT_TAB}, "Tab", "next", "go on to the requests", BINDING_BOTTOM, .run = run_next},
    SHEET_BINDINGS,
};

const struct view_type view_rules = {
    .name = "rules",
    .aliases = {"limits"},
    .saved_name = "limits",
    .help = "the rules that block, throttle or cap clients",
    .size = sizeof(struct sheet),
    VIEW_BINDINGS(bindings),
    SHEET_FUNCTIONS,
    .completeness = completeness,
    .layout = sheet_layout,
    .draw = sheet_draw,
    .write = write_page,
};
