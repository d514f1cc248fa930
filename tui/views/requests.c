/* The requests view lists the requests of all clients, grouped by method and key prefix, the heaviest
 * first. */
#include "tools/triage/load_text.h"
#include "tui/views/client_lists.h"

enum { CLIENTS_SHOWN = 5 };

enum { REQUEST, LOAD };

static const struct column columns[] = {
    {"REQUEST", COLUMN_NAME, .help = "the method, and up to three levels of the keys"},
    LOAD_COLUMNS,
};

static bool is_cut_off(const struct member_poll *poll)
{
    void *responses[MODEL_MEMBERS_MAX];
    for (size_t i = member_poll_responses(poll, responses); i-- > 0;)
        if (((const Cetcdpb__ClientListResponse *)responses[i])->n_requests >= CLIENT_LIST_MAX) return true;
    return false;
}

static struct completeness fill(struct list *list, const struct model *model)
{
    struct client_list *own = client_list_of(&list->view);
    struct completeness state = client_list_merge(own);
    (void)model;
    for (size_t i = 0; i < own->sum->n_requests; i++) {
        const Cetcdpb__RequestKind *kind = own->sum->requests[i];
        const char *id =
            arena_printf(list->arena, "%s%s%s", kind->method, kind->has_keys ? " " : "", kind->prefix);
        list_add(list, (struct row){bytes_from_string(id), kind, .name = bytes_from_string(kind->prefix)});
    }

    client_list_remark(own);
    if (own->sum->prefixes_merged)
        list_note(list, STYLE_DIM,
                  "there are too many prefixes, so some requests are grouped under shorter ones");
    if (state.state == COMPLETENESS_COMPLETE && is_cut_off(&own->poll))
        return completeness_stopped(NULL, "only the top %d of each member", CLIENT_LIST_MAX);
    return state;
}

static void cell(const struct list *list, const void *item, size_t column, struct cell *cell)
{
    const Cetcdpb__RequestKind *kind = item;
    if (column >= LOAD) {
        cell_load(cell, kind->load, (enum measure_id)(column - LOAD));
        return;
    }
    summary_write_kind(&cell->text, kind, app_glyphs(list->view.app)->ellipsis);
    cell->style = STYLE_ACCENT;
}

/* Whether this kind of request is among the client's main ones. The list of all clients reports only
 * those. */
static bool is_main_request(const Cetcdpb__Client *client, const Cetcdpb__RequestKind *kind)
{
    for (size_t i = 0; i < client->n_requests; i++)
        if (strcmp(client->requests[i]->method, kind->method) == 0 &&
            strcmp(client->requests[i]->prefix, kind->prefix) == 0)
            return true;
    return false;
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const Cetcdpb__ClientListResponse *sum = ((const struct client_list *)list)->sum;
    const Cetcdpb__RequestKind *kind = item;
    struct buf text = {0};
    summary_write_kind(&text, kind, app_glyphs(pane->app)->ellipsis);
    pane_title(pane, "%s", buf_string(&text));
    if (kind->has_keys && kind->prefix[0] != 0)
        pane_link(pane, kind->exact_key ? "key" : "prefix", client_place_of_kind(kind), "%s", kind->prefix);
    pane_say(pane, "load", STYLE_NORMAL, "%s", client_load_text(kind->load, pane->arena));
    buf_clear(&text);
    load_text_totals(&text, kind->load);
    pane_say(pane, "in total", STYLE_NORMAL, "%s", buf_string(&text));
    buf_deinit(&text);

    for (size_t i = 0, shown = 0; i < sum->n_clients && shown < CLIENTS_SHOWN; i++)
        if (is_main_request(sum->clients[i], kind))
            pane_client(pane, shown++ == 0 ? "senders include" : "", sum->clients[i]->id,
                        sum->clients[i]->caller);
}

static const struct list_type requests_list = {
    .none = "no other client has made a request",
    LIST_COLUMNS(columns),
    .fill = fill,
    .cell = cell,
    .describe = describe,
};

static const char *why_no_rule(const struct view *view)
{
    return client_why_no_prefix_rule(view, list_item(view));
}

static void run_rule(struct view *view, struct app *app)
{
    client_begin_prefix_rule(app, list_item(view));
}

static const struct binding bindings[] = {
    {{'Q'},
     "Q",
     "limit",
     "make a rule that throttles or blocks the prefix; previews, and asks",
     BINDING_BOTTOM | BINDING_CHANGES | BINDING_ROOT | BINDING_ROW,
     run_rule,
     .why_not = why_no_rule},
};

const struct view_type view_requests = {
    .name = "requests",
    .help = "the requests of all clients, by method and prefix",
    .legend = "yellow\tcalls fail, or a watcher is behind\n",
    VIEW_BINDINGS(bindings),
    CLIENT_LIST(requests_list),
    .next_request = client_list_next_request,
};
