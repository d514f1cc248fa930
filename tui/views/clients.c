/* The clients of all members, the heaviest first. Below a client are those of its connections whose load stands out,
 * because programs on one host often cannot be told apart otherwise. */
#include "tools/triage/load_text.h"
#include "tui/views/client_lists.h"
#include "tui/views/field.h"
#include "tui/views/panels.h"

#include <inttypes.h>

enum { CONNECTIONS_SHOWN = 4, LOCKS_SHOWN = 3 };

struct item {
    const Cetcdpb__Client *client;
    const Cetcdpb__Connection *connection; /* NULL in the row for the client as a whole */
};

enum { CLIENT, LOAD, CONNECTIONS = LOAD + MEASURES_IN_TABLES, MOSTLY };

static const struct column columns[] = {
    {"CLIENT", COLUMN_NAME, .help = "all connections with the same user, host and agent"},
    LOAD_COLUMNS,
    {"CONNS", COLUMN_NUMBER, 3, .help = "its open connections"},
    {"MOSTLY", COLUMN_TEXT, .help = "its heaviest kind of request"},
};

/* ---- Rows ---- */

static void add_row(struct list *list, const Cetcdpb__Client *client, const Cetcdpb__Connection *connection)
{
    struct item *item = arena_alloc(list->arena, sizeof(*item));
    struct row row = {bytes_from_string(client->id), item, .more = bytes_from_string(client->id)};
    *item = (struct item){client, connection};
    if (connection != NULL) {
        row.id = bytes_from_string(
            arena_printf(list->arena, "%s %" PRIx64, connection->address, connection->member_id));
        row.name = bytes_from_string(connection->address);
        row.is_child = true;
    }
    list_add(list, row);
}

static void note_locks(struct list *list, const Cetcdpb__ClientListResponse *sum)
{
    for (size_t i = 0; i < sum->n_locks && i < LOCKS_SHOWN; i++) {
        const Cetcdpb__Lock *lock = sum->locks[i];
        struct buf holder = {0};
        if (lock->holder != NULL)
            summary_write_caller(&holder, lock->holder);
        else
            buf_printf(&holder, "lease %016" PRIx64, (uint64_t)lock->lease);
        list_note(list, STYLE_NORMAL, "lock %s: %s waiting, held for %s by %s", lock->name,
                  units_count((double)lock->waiters).text, load_text_age(lock->held_milliseconds / 1000).text,
                  buf_string(&holder));
        buf_deinit(&holder);
    }
    if (sum->n_locks > LOCKS_SHOWN)
        list_note(list, STYLE_DIM, "and %zu more locks; see :locks", sum->n_locks - LOCKS_SHOWN);
}

/* Adds the rows. Dashboards that only poll are hidden unless a filter is set. They must remain findable,
 * because any client can claim to be etcdtop. */
static struct completeness fill(struct list *list, const struct model *model)
{
    struct client_list *own = client_list_of(&list->view);
    struct completeness state = client_list_merge(own);
    const Cetcdpb__ClientListResponse *sum = own->sum;
    struct load all = load_of_message(sum->load);
    bool hides = false;
    (void)model;
    for (size_t i = 0; i < sum->n_clients; i++) {
        const Cetcdpb__Client *client = sum->clients[i];
        if (list->view.matcher == NULL && panel_client_only_polls(client, sum)) {
            hides = true;
            continue;
        }
        add_row(list, client, NULL);
        for (size_t k = 0; k < client->n_connections && k < CONNECTIONS_SHOWN; k++)
            if (summary_stands_out(client->connections[k], client, &all))
                add_row(list, client, client->connections[k]);
    }

    client_list_remark(own);
    note_locks(list, sum);
    if (hides)
        list_note(list, STYLE_DIM, "polling by dashboards like this one is hidden; use a filter to see it");
    if (sum->clients_forgotten > 0)
        list_note(list, STYLE_DIM, "(others) is the sum of %s small clients that have left",
                  units_count((double)sum->clients_forgotten).text);
    if (sum->clients_left_out == 0) return state;
    list_note(list, STYLE_DIM, "%s less active ones are not shown",
              units_count((double)sum->clients_left_out).text);
    return state.state == COMPLETENESS_COMPLETE
               ? completeness_stopped(NULL, "only the top %d of each member", CLIENT_LIST_MAX)
               : state;
}

static void cell(const struct list *list, const void *pointer, size_t column, struct cell *cell)
{
    const struct item *item = pointer;
    const Cetcdpb__Client *client = item->client;
    const Cetcdpb__Connection *connection = item->connection;
    if (column >= LOAD && column < CONNECTIONS) {
        cell_load(cell, connection != NULL ? connection->load : client->load,
                  (enum measure_id)(column - LOAD));
    } else if (connection != NULL) {
        if (column == CLIENT) cell_text(cell, STYLE_NORMAL, "  %s", connection->address);
        if (column == MOSTLY)
            cell_text(cell, STYLE_DIM, "to %s, %s",
                      client_member_label(list->model, connection->member_id).text,
                      load_text_age(connection->age_seconds).text);
    } else if (column == CLIENT) {
        summary_write_caller(&cell->text, client->caller);
        cell->style = client->connection_count > 0 ? STYLE_ACCENT : STYLE_DIM;
    } else if (column == CONNECTIONS) {
        cell_number(cell, (double)client->connection_count, units_count((double)client->connection_count));
    } else if (client->n_requests > 0) {
        summary_write_kind(&cell->text, client->requests[0], app_glyphs(list->view.app)->ellipsis);
    }
}

static void describe(const struct list *list, const void *pointer, struct pane *pane)
{
    const struct item *item = pointer;
    const Cetcdpb__Client *client = item->client;
    const Cetcdpb__Connection *connection = item->connection;
    if (connection != NULL)
        pane_title(pane, "connection %s", connection->address);
    else
        pane_title(pane, "client %s", client->id);
    pane_client(pane, "client", client->id, client->caller);
    pane_user_of(pane, client->caller);
    if (connection != NULL)
        pane_link(pane, "member", client_place_of_member(list->model, connection->member_id, pane->arena),
                  "%s, connected for %s", client_member_label(list->model, connection->member_id).text,
                  load_text_age(connection->age_seconds).text);
    pane_say(pane, "load", STYLE_NORMAL, "%s",
             client_load_text(connection != NULL ? connection->load : client->load, pane->arena));
    if (client->connection_count == 0)
        pane_say(pane, "has left", STYLE_DIM, "last seen %s ago", load_text_age(client->idle_seconds).text);
    for (size_t i = 0; i < client->n_requests; i++)
        pane_request_kind(pane,
                          i > 0                ? ""
                          : connection != NULL ? "client's requests"
                                               : "requests",
                          client->requests[i]);
}

static const struct list_type clients_list = {
    .none = "no other client has made a request",
    LIST_COLUMNS(columns),
    .keeps_top = true,
    .fill = fill,
    .cell = cell,
    .describe = describe,
};

/* ---- Actions ---- */

static const Cetcdpb__Client *selected(const struct view *view)
{
    return ((const struct item *)list_item(view))->client;
}

static const char *why_not_kill(const struct view *view)
{
    return selected(view)->connection_count == 0 ? "this client has left" : NULL;
}

/* Disconnects the client. No prompt is needed here, because `client kill` asks for confirmation. */
static void run_kill(struct view *view, struct app *app)
{
    (void)app;
    list_command(view, "client kill");
}

static const char *why_no_rule(const struct view *view)
{
    return client_why_no_rule(view, selected(view));
}

static void run_rule(struct view *view, struct app *app)
{
    client_begin_rule(app, selected(view));
}

static const char *why_no_leases(const struct view *view)
{
    return selected(view)->load->leases == 0 ? "this client has no leases" : NULL;
}

static void run_revoke_leases(struct view *view, struct app *app)
{
    app_command(app, app_format(app, "client revoke-leases -- %s", field_word(app, selected(view)->id)));
}

enum { CHANGES_CLIENT = BINDING_CHANGES | BINDING_ROOT | BINDING_ROW };

static const struct binding bindings[] = {
    LIST_DELETE("disconnect", "close (kill) the client's connections; asks first",
                CHANGES_CLIENT | BINDING_MARKS, run_kill, .why_not = why_not_kill),
    {{'Q'},
     "Q",
     "limit",
     "make a rule that throttles or blocks the client; previews, and asks",
     BINDING_BOTTOM | CHANGES_CLIENT,
     run_rule,
     .why_not = why_no_rule},
    {.label = "revoke leaked leases",
     .help = "revoke the client's idle leases that have no keys; previews, and asks",
     .flags = CHANGES_CLIENT,
     .run = run_revoke_leases,
     .why_not = why_no_leases},
};

const struct view_type view_clients = {
    .name = "clients",
    .aliases = {"who"},
    .help = "clients, their requests, and the slowest ones",
    .legend = "indented\ta connection whose load stands out among those of its client\n"
              "dim name\tthe client has left\n"
              "yellow\tcalls fail, or a watcher is behind\n",
    VIEW_BINDINGS(bindings),
    CLIENT_LIST(clients_list),
    .next_request = client_list_next_request,
};
