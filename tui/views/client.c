/* The page of one client, whose id is the list's scope: its names, requests, connections, watchers and leases. */
#include "base/array.h"
#include "tools/triage/load_text.h"
#include "tui/views/client_lists.h"
#include "tui/views/field.h"

#include <inttypes.h>
#include <sys/param.h>

enum { SHOWN_FIRST = 3 }; /* how many entries of each list are shown before any list's remaining entries */

/* Returns the client that the page shows, or NULL if no member has reported it. */
static const Cetcdpb__Client *client_of(const struct view *view)
{
    const struct client_list *own = (const struct client_list *)view;
    bool has_one = own->list.scope.size > 0 && own->sum != NULL && own->sum->n_clients > 0;
    return has_one ? own->sum->clients[0] : NULL;
}

static struct completeness fill(struct list *list, const struct model *model)
{
    (void)model;
    return client_list_merge(client_list_of(&list->view));
}

/* ---- The lists on the page. Each function adds the line for one entry. ---- */

static void add_request_line(const struct list *list, size_t index, const char *label, struct pane *pane)
{
    pane_request_kind(pane, label, client_of(&list->view)->requests[index]);
}

static void add_connection_line(const struct list *list, size_t index, const char *label, struct pane *pane)
{
    const Cetcdpb__Connection *connection = client_of(&list->view)->connections[index];
    pane_link(pane, label, client_place_of_member(list->model, connection->member_id, pane->arena),
              "%s to %s, %s  %s", connection->address,
              client_member_label(list->model, connection->member_id).text,
              load_text_age(connection->age_seconds).text, client_load_text(connection->load, pane->arena));
}

static void add_watcher_line(const struct list *list, size_t index, const char *label, struct pane *pane)
{
    const Cetcdpb__Watcher *watcher = client_of(&list->view)->watchers[index];
    struct buf text = {0};
    summary_write_keys(&text, watcher->key, watcher->range_end, app_glyphs(pane->app)->ellipsis);
    if (watcher->backlog_revisions > 0)
        buf_printf(&text, "  %s revisions behind", units_count((double)watcher->backlog_revisions).text);
    pane_link(pane, label, client_place_of_keys(watcher->key, watcher->range_end, pane->arena), "%s",
              buf_string(&text));
    buf_deinit(&text);
}

static void add_lease_line(const struct list *list, size_t index, const char *label, struct pane *pane)
{
    int64_t id = client_of(&list->view)->leases[index];
    pane_link(pane, label, place_of_lease(id, pane->arena), "%016" PRIx64, (uint64_t)id);
}

/* Describes the client's requests, connections, watchers and leases. The first SHOWN_FIRST entries of every
 * list come before the rest of any, so that a long list does not push the others out of view. */
static void describe_lists(const struct list *list, const Cetcdpb__Client *client, struct pane *pane)
{
    const struct part {
        const char *label;
        size_t listed;
        uint64_t all;
        void (*say)(const struct list *list, size_t index, const char *label, struct pane *pane);
    } parts[] = {
        {"requests", client->n_requests, client->n_requests, add_request_line},
        {"connections", client->n_connections, client->connection_count, add_connection_line},
        {"watchers", client->n_watchers, client->load->watchers, add_watcher_line},
        {"leases", client->n_leases, client->load->leases, add_lease_line},
    };
    for (const struct part *part = parts; part < parts + ARRAY_COUNT(parts); part++)
        for (size_t i = 0; i < part->listed && i < SHOWN_FIRST; i++)
            part->say(list, i, i == 0 ? part->label : "", pane);

    for (const struct part *part = parts; part < parts + ARRAY_COUNT(parts); part++) {
        if (part->all > MIN(part->listed, SHOWN_FIRST))
            pane_heading(pane, arena_printf(pane->arena, "more %s", part->label));
        for (size_t i = SHOWN_FIRST; i < part->listed; i++) part->say(list, i, "", pane);
        if (part->all > part->listed)
            pane_say(pane, "", STYLE_DIM, "and %s more",
                     units_count((double)(part->all - part->listed)).text);
    }
}

static void describe(const struct list *list, const void *item, struct pane *pane)
{
    const Cetcdpb__Client *client = client_of(&list->view);
    struct buf text = {0};
    (void)item;
    pane_title(pane, "client %s", arena_string(pane->arena, buf_bytes(&list->scope)));
    if (client == NULL) {
        completeness_write_empty(&list->completeness, "the members no longer track this client", &text);
        pane_say(pane, NULL, STYLE_DIM, "%s", arena_take_text(pane->arena, &text));
        return;
    }

    pane_say(pane, "id", STYLE_NORMAL, "%s", client->id);
    pane_user_of(pane, client->caller);
    pane_say(pane, "cert", STYLE_NORMAL, "%s", client->caller->certificate);
    pane_say(pane, "address", STYLE_NORMAL, "%s", client->caller->address);
    pane_say(pane, "agent", STYLE_NORMAL, "%s", client->caller->agent);
    load_text_totals(&text, client->load);
    if (client->connection_count == 0)
        buf_printf(&text, "; last seen %s ago", load_text_age(client->idle_seconds).text);
    pane_say(pane, "in total", STYLE_NORMAL, "%s", arena_take_text(pane->arena, &text));
    describe_lists(list, client, pane);
}

static const struct list_type client_page = {.fill = fill, .describe = describe};

static const char *why_not_kill(const struct view *view)
{
    if (client_of(view) == NULL) return "no member has told about this client";
    return client_of(view)->connection_count == 0 ? "this client has left" : NULL;
}

/* Disconnects the client. No prompt is needed here, because `client kill` asks for confirmation. */
static void run_kill(struct view *view, struct app *app)
{
    app_command(app, app_format(app, "client kill -- %s", field_word(app, client_of(view)->id)));
}

static const char *why_no_rule(const struct view *view)
{
    return client_of(view) == NULL ? why_not_kill(view) : client_why_no_rule(view, client_of(view));
}

static void run_rule(struct view *view, struct app *app)
{
    client_begin_rule(app, client_of(view));
}

static const struct binding bindings[] = {
    LIST_DELETE("disconnect", "close (kill) the client's connections; asks first",
                BINDING_CHANGES | BINDING_ROOT, run_kill, .why_not = why_not_kill),
    {{'Q'},
     "Q",
     "limit",
     "make a rule that throttles or blocks the client; previews, and asks",
     BINDING_BOTTOM | BINDING_CHANGES | BINDING_ROOT,
     run_rule,
     .why_not = why_no_rule},
};

const struct view_type view_client = {
    .name = "client",
    .parent = &view_clients,
    .is_unlisted = true,
    .legend = "node\tthe share of a member's time in which it serves nobody else\n"
              "backlog\tbytes of events that wait for the client to read them\n"
              "leases\tthose that it was granted and that still exist, the newest first\n",
    VIEW_BINDINGS(bindings),
    CLIENT_LIST(client_page),
    .next_request = client_list_next_request,
};
