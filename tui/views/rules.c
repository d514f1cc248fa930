/* The rules view lists the operator's traffic rules, which block, throttle or cap clients. New rules can also
 * be drafted from the clients and requests views. */
#include "tools/triage/load_text.h"
#include "tools/triage/suspect.h"
#include "tui/views/client_lists.h"

enum { NAME, RULE, REFUSED, DELAYED, ENDS };

static const struct column columns[] = {
    [NAME] = {"NAME", COLUMN_NAME, .help = "by which commands know it"},
    [RULE] = {"RULE", COLUMN_TEXT, .help = "what it does to whom, in the words of `etcdctl rule`"},
    [REFUSED] = {"REFUSED", COLUMN_NUMBER, .help = "the requests that it has refused, at all members"},
    [DELAYED] = {"DELAYED", COLUMN_NUMBER, 1, .help = "the requests that it has made wait"},
    [ENDS] = {"ENDS IN", COLUMN_NUMBER, 2, .help = "the time until it is removed; empty: it stays"},
};

static struct completeness fill(struct list *list, const struct model *model)
{
    for (size_t i = 0; i < model->clients.rule_count; i++) {
        const Cetcdpb__RuleStatus *status = &model->clients.rules[i];
        list_add(list, (struct row){bytes_from_string(status->rule->name), status,
                                    .more = bytes_from_string(status->rule->reason)});
    }
    if (view_lacks_our_server(model)) return completeness_stopped(NULL, VIEW_NEEDS_OURS);
    if (model->members_up > 0 && !model->clients.supports_rules)
        return completeness_stopped(NULL, "no member has listed its rules; that needs the root role");
    return view_members_completeness(&list->view, model);
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const Cetcdpb__RuleStatus *status = item;
    double count = (double)(column == REFUSED ? status->refused : status->delayed);
    if (column == NAME)
        cell_text(cell, clients_not_enforcing(list->model, status->rule) != 0 ? STYLE_WARNING : STYLE_ACCENT,
                  "%s", status->rule->name);
    else if (column == RULE)
        cell_text(cell, STYLE_NORMAL, "%s", rule_text(status->rule, list->arena));
    else if (column != ENDS)
        cell_number(cell, count, units_count(count));
    else if (status->milliseconds_left > 0)
        cell_number(cell, (double)status->milliseconds_left, load_text_age(status->milliseconds_left / 1000));
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const struct model *model = list->model;
    const Cetcdpb__RuleStatus *status = item;
    const Cetcdpb__ClientListResponse *busiest = model->clients.now;
    pane_title(pane, "rule %s", status->rule->name);
    pane_say(pane, "rule", STYLE_NORMAL, "%s", rule_text(status->rule, pane->arena));
    pane_say(pane, "reason", STYLE_NORMAL, "%s", status->rule->reason);
    pane_say(pane, "requests", STYLE_NORMAL, "%s refused, %s delayed%s",
             units_count((double)status->refused).text, units_count((double)status->delayed).text,
             status->rule->observe ? " if it did not only observe" : "");
    if (status->milliseconds_left > 0)
        pane_say(pane, "ends in", STYLE_NORMAL, "%s", load_text_age(status->milliseconds_left / 1000).text);
    for (size_t i = 0; busiest != NULL && i < busiest->n_clients; i++)
        if (suspect_matches_rule(busiest->clients[i], status->rule))
            pane_client(pane, "applies to", busiest->clients[i]->id, busiest->clients[i]->caller);

    uint64_t lacking = clients_not_enforcing(model, status->rule);
    for (size_t i = 0; i < model->member_count; i++)
        if ((lacking >> i & 1) != 0)
            pane_link(pane, "not at", place_of_member(model->members[i]->serial, pane->arena), "%s",
                      model_member_label(model->members[i]).text);
}

static const struct list_type rules_list = {
    .none = "no rules; a adds one, and Q in the clients view drafts one",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = cell,
    .describe = describe,
};

static const char *why_not_add(const struct view *view)
{
    return app_model(view->app)->clients.supports_rules ? NULL : "no member has said that it takes rules";
}

static void run_add(struct view *view, struct app *app)
{
    (void)view;
    app_begin_command(app, BYTES_LITERAL("rule "));
}

/* Puts `rule remove` on the command line, where the user confirms it with Enter, because the command itself
 * does not ask. */
static void run_remove(struct view *view, struct app *app)
{
    const char *line = app_format(app, "rule remove %s", app_word(app, list_selected(view)->name));
    app_begin_command(app, bytes_from_string(line));
}

static const struct binding bindings[] = {
    LIST_ADD("add a rule that blocks, throttles or caps; Tab completes it", BINDING_CHANGES | BINDING_ROOT,
             run_add, .why_not = why_not_add),
    LIST_DELETE("remove", "remove the rule; Enter confirms", BINDING_CHANGES | BINDING_ROOT | BINDING_ROW,
                run_remove),
};

const struct view_type view_rules = {
    .name = "rules",
    .help = "the rules that block, throttle or cap clients",
    .legend = "yellow name\ta member does not enforce the rule; the details name it\n",
    .size = sizeof(struct list),
    VIEW_BINDINGS(bindings),
    LIST(rules_list),
};
