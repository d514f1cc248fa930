/* Four views that show who uses the cluster: the client list, one client's details, the kinds of requests, and the
 * slow log. Each merges the responses of all members. */
#include "accounting/summary.h"
#include "base/array.h"
#include "base/duration.h"
#include "tools/triage/load_text.h"
#include "tools/triage/remedy.h"
#include "tui/app/sheet.h"
#include "tui/app/short_names.h"
#include "tui/data/fetch_status.h"
#include "tui/data/member_poll.h"
#include "tui/views/field.h"
#include "tui/views/panels.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

enum { LISTED_MAX = 500, DETAILS_MAX = 50, NAME_SIZE = 600 };

/* A row that can be selected. */
struct row {
    const char *name;   /* identifies the row across refreshes */
    const char *id;     /* the id of the row's client, or NULL */
    const char *target; /* the argument for `client kill`, or NULL */
    const Cetcdpb__Load *load;
    const Cetcdpb__Client *client;
    const Cetcdpb__Connection *connection;
    const Cetcdpb__RequestKind *kind;
    const Cetcdpb__SlowRequest *slow;
};

/* The state of one view. All four views of this file use this struct. */
struct clients {
    struct sheet sheet;
    struct member_poll poll;
    Cetcdpb__ClientListRequest list_request;
    Cetcdpb__SlowLogRequest slow_request;
    char id[NAME_SIZE]; /* the client that view_client shows */

    /* `layout` rebuilds these fields from the members' responses. */
    struct arena *arena;
    const Cetcdpb__ClientListResponse *sum;
    struct row *rows;
    size_t row_count;
    /* The index and the name of the selected row. Once the user has moved the selection, it follows that name when
     * the rows are reordered. */
    size_t followed_row;
    char followed[NAME_SIZE];
};

static struct clients *clients_of(struct view *view)
{
    return (struct clients *)view;
}

/* ---- Requests ---- */

static void tick(struct view *view, struct app *app)
{
    member_poll_refresh(&clients_of(view)->poll, app_model(app));
}

static void enter(struct view *view, struct app *app)
{
    member_poll_clear(&clients_of(view)->poll);
    tick(view, app);
}

static bool next_request(struct view *view, struct key_request *request)
{
    struct clients *own = clients_of(view);
    if (view->type == &view_slow_log) {
        cetcdpb__slow_log_request__init(&own->slow_request);
        own->slow_request.limit = LISTED_MAX;
        return member_poll_next(&own->poll, API_METHOD_SLOW_LOG, &own->slow_request.base, request);
    }
    cetcdpb__client_list_request__init(&own->list_request);
    own->list_request.limit = view->type == &view_client ? DETAILS_MAX : LISTED_MAX;
    own->list_request.id = own->id;
    return member_poll_next(&own->poll, API_METHOD_CLIENT_LIST, &own->list_request.base, request);
}

static void answer(struct view *view, const struct key_answer *answer)
{
    member_poll_answer(&clients_of(view)->poll, answer);
}

static void deinit(struct view *view)
{
    member_poll_clear(&clients_of(view)->poll);
    arena_free(clients_of(view)->arena);
}

/* ---- Columns ---- */

/* The columns of load figures that follow a table's first column, in the order of enum measure_id. */
#define MEASURE_COLUMNS                                                                                      \
    {"CALLS/s", 8, 0, TABLE_RIGHT, 0}, {"IN/s", 5, 0, TABLE_RIGHT, 5}, {"OUT/s", 6, 0, TABLE_RIGHT, 0},      \
        {"NODE", 5, 0, TABLE_RIGHT, 3}, {"ERR/s", 6, 0, TABLE_RIGHT, 4}, {"WATCH", 6, 0, TABLE_RIGHT, 4},    \
        {"BACKLOG", 7, 0, TABLE_RIGHT, 1}, {"BEHIND", 7, 0, TABLE_RIGHT, 6},                                 \
        {"LEASES", 6, 0, TABLE_RIGHT, 1},                                                                    \
    {                                                                                                        \
        "GRANT/s", 8, 0, TABLE_RIGHT, 6                                                                      \
    }

enum { COLUMN_NAME, COLUMN_MEASURES, COLUMN_COUNT = COLUMN_MEASURES + MEASURES_IN_TABLES, COLUMN_MOSTLY };

static const struct table_column client_columns[] = {{"CLIENT", 25, 0, TABLE_LEFT, 0},
                                                     MEASURE_COLUMNS,
                                                     {"CONNS", 6, 0, TABLE_RIGHT, 3},
                                                     {"MOSTLY", 20, 0, TABLE_LEFT, 2}};
static const struct table_column kind_columns[] = {{"REQUEST", 32, 0, TABLE_NAME, 0}, MEASURE_COLUMNS};
static const struct table_column connection_columns[] = {{"CONNECTION", 32, 0, TABLE_NAME, 0},
                                                         MEASURE_COLUMNS};

enum { SLOW_ENDED, SLOW_TOOK, SLOW_NODE, SLOW_OUT, SLOW_MEMBER, SLOW_REQUEST, SLOW_CLIENT };

static const struct table_column slow_columns[] = {
    [SLOW_ENDED] = {"ENDED", 8, 0, TABLE_RIGHT, 0},   [SLOW_TOOK] = {"TOOK", 6, 0, TABLE_RIGHT, 0},
    [SLOW_NODE] = {"NODE", 6, 0, TABLE_RIGHT, 1},     [SLOW_OUT] = {"OUT", 5, 0, TABLE_RIGHT, 2},
    [SLOW_MEMBER] = {"MEMBER", 10, 0, TABLE_LEFT, 3}, [SLOW_REQUEST] = {"REQUEST", 24, 0, TABLE_LEFT, 0},
    [SLOW_CLIENT] = {"CLIENT", 22, 0, TABLE_LEFT, 0},
};

static bool is_text(const struct table_column *column)
{
    return column->align != TABLE_RIGHT && column->width >= 20;
}

/* Lays out the table and writes its header. On a screen wider than 80, a quarter of the extra width widens the text
 * columns, and the rest adds more columns. */
static void begin_table(struct page *page, const struct sheet *sheet, const struct table_column *columns,
                        size_t count, struct table_layout *layout)
{
    enum { NARROW = 77 };
    bool is_own = columns == sheet->view.type->columns;
    int width = page->width - 3, texts = 0, shift = 0;
    table_layout_without(layout, columns, count, is_own ? sheet->hidden : 0, 2,
                         width > NARROW ? (3 * width + NARROW) / 4 : width);
    for (size_t i = 0; i < layout->count; i++) texts += is_text(&columns[layout->shown[i].column]);
    int left = 2 + width - layout->shown[layout->count - 1].x - layout->shown[layout->count - 1].width;
    for (size_t i = 0; i < layout->count; i++) {
        layout->shown[i].x += shift;
        if (!is_text(&columns[layout->shown[i].column]) || left <= 0) continue;
        layout->shown[i].width += left / texts;
        shift += left / texts;
    }
    int y = page_line(page);
    if (is_own) sheet_draw_header(sheet, layout, page->canvas, y);
    if (!is_own) table_draw_header(page->canvas, layout, y);
}

/* ---- Cells ---- */

struct cells {
    const struct clients *own;
    const struct model *model;
    const char *ellipsis;
    const struct short_names *callers; /* one for each of the first rows; only for drawing the list */
};

static struct model_label member_label(const struct model *model, uint64_t id)
{
    const struct model_member *member = model_member_by_id(model, id);
    struct model_label label;
    if (member != NULL) return model_member_label(member);
    snprintf(label.text, sizeof(label.text), "%" PRIx64, id);
    return label;
}

static struct unit_text duration(uint64_t nanoseconds)
{
    return units_seconds((double)nanoseconds / (double)SECOND);
}

/* Writes a cell of the slow log. Returns the number to sort it by, or NAN to sort it by its text. */
static double write_slow_cell(const struct cells *cells, const Cetcdpb__SlowRequest *slow, size_t column,
                              struct buf *out)
{
    switch (column) {
    case SLOW_ENDED:
        buf_append_string(out, units_clock(slow->ended_unix_nanoseconds).text);
        return (double)slow->ended_unix_nanoseconds;
    case SLOW_TOOK:
        buf_append_string(out, duration(slow->nanoseconds).text);
        return (double)slow->nanoseconds;
    case SLOW_NODE:
        buf_append_string(out, duration(slow->node_nanoseconds).text);
        return (double)slow->node_nanoseconds;
    case SLOW_OUT:
        buf_append_string(out, units_bytes((double)slow->bytes_out).text);
        return (double)slow->bytes_out;
    case SLOW_MEMBER:
        buf_append_string(out, member_label(cells->model, slow->member_id).text);
        return NAN;
    case SLOW_REQUEST:
        load_text_request(out, slow, cells->ellipsis);
        return NAN;
    default:
        summary_write_caller(out, slow->caller);
        return NAN;
    }
}

static void write_name(const struct cells *cells, const struct row *row, struct buf *out)
{
    if (row->kind != NULL)
        summary_write_kind(out, row->kind, cells->ellipsis);
    else if (row->connection == NULL)
        summary_write_caller(out, row->client->caller);
    else
        buf_printf(out, "%s%s to %s, %s", row->client != NULL ? "  " : "", row->connection->address,
                   member_label(cells->model, row->connection->member_id).text,
                   load_text_age(row->connection->age_seconds).text);
}

/* Writes a cell of any table. Returns the number to sort it by, or NAN to sort it by its text. */
static double write_cell(const struct cells *cells, const struct row *row, size_t column, struct buf *out)
{
    if (row->slow != NULL) return write_slow_cell(cells, row->slow, column, out);
    if (column >= COLUMN_MEASURES && column < COLUMN_COUNT) {
        enum measure_id id = (enum measure_id)(column - COLUMN_MEASURES);
        buf_append_string(out, load_text(row->load, id).text);
        return measure_of(row->load, id);
    }
    if (column == COLUMN_NAME) write_name(cells, row, out);
    if (column == COLUMN_NAME || row->connection != NULL) return NAN;
    if (column == COLUMN_COUNT)
        buf_append_string(out, units_count((double)row->client->connection_count).text);
    if (column == COLUMN_MOSTLY && row->client->n_requests > 0)
        summary_write_kind(out, row->client->requests[0], cells->ellipsis);
    return column == COLUMN_COUNT ? (double)row->client->connection_count : NAN;
}

static enum style style_of(const struct row *row, size_t column, double number)
{
    if (row->slow != NULL)
        return *row->slow->error != '\0' && column == SLOW_REQUEST ? STYLE_WARNING : STYLE_NORMAL;
    if (number <= 0 || (row->client != NULL && row->client->connection_count == 0 && isnan(number)))
        return STYLE_DIM;
    if (column == COLUMN_MEASURES + MEASURE_ERRORS || column == COLUMN_MEASURES + MEASURE_BEHIND ||
        (column == COLUMN_MEASURES + MEASURE_BACKLOG && row->load->slow_watchers > 0))
        return STYLE_WARNING;
    return column == COLUMN_NAME && row->connection == NULL ? STYLE_ACCENT : STYLE_NORMAL;
}

/* Returns the client that this cell names, or NULL. */
static const Cetcdpb__Caller *caller_in(const struct row *row, size_t column)
{
    if (row->slow != NULL) return column == SLOW_CLIENT ? row->slow->caller : NULL;
    return column == COLUMN_NAME && row->client != NULL && row->connection == NULL ? row->client->caller
                                                                                   : NULL;
}

static void draw_row(const struct cells *cells, struct page *page, const struct table_layout *table,
                     const struct row *row, int y)
{
    struct buf text = {0};
    for (size_t place = 0; y >= 0 && place < table->count; place++) {
        size_t column = table->shown[place].column;
        buf_clear(&text);
        enum style style = style_of(row, column, write_cell(cells, row, column, &text));
        size_t index = caller_in(row, column) != NULL ? (size_t)(row - cells->own->rows) : SIZE_MAX;
        if (cells->callers != NULL && index < cells->callers->count)
            short_names_draw(cells->callers, index, page->canvas, table->shown[place].x, y,
                             table->shown[place].width, style);
        else
            table_put(&(struct table_row){page->canvas, table, .y = y}, column, style, buf_string(&text));
    }
    buf_deinit(&text);
}

/* ---- Rows ---- */

static struct sheet_value sort_value(const void *context, size_t item, size_t column)
{
    const struct cells *cells = context;
    struct buf text = {0};
    struct sheet_value value = {.number = write_cell(cells, &cells->own->rows[item], column, &text)};
    if (isnan(value.number)) snprintf(value.text, sizeof(value.text), "%s", buf_string(&text));
    buf_deinit(&text);
    return value;
}

static bool passes(const struct cells *cells, const struct row *row)
{
    const struct view *view = &cells->own->sheet.view;
    struct buf text = {0};
    if (*view->filter == '\0') return true;
    if (row->id != NULL) buf_append_string(&text, row->id);
    for (size_t column = 0; column < view->type->column_count; column++) {
        buf_append_byte(&text, '\n');
        if (view->type->columns[column].align != TABLE_RIGHT) write_cell(cells, row, column, &text);
    }
    bool does = sheet_passes(&cells->own->sheet, buf_string(&text));
    buf_deinit(&text);
    return does;
}

static struct row row_of_connection(const Cetcdpb__Connection *connection, struct arena *arena)
{
    return (struct row){.name =
                            arena_printf(arena, "%s %" PRIx64, connection->address, connection->member_id),
                        .target = connection->address,
                        .load = connection->load,
                        .connection = connection};
}

/* Sorts and filters the rows. Below each client, adds rows for the connections whose load stands out, because
 * programs on one host often cannot be told apart otherwise. */
static void arrange(struct clients *own, const struct model *model)
{
    enum { CONNECTIONS_SHOWN = 4 };
    const struct cells cells = {own, model, .ellipsis = ""};
    size_t *order = arena_alloc(own->arena, own->row_count * sizeof(*order)), count = 0;
    struct row *rows = arena_alloc(own->arena, own->row_count * (1 + CONNECTIONS_SHOWN) * sizeof(*rows));
    struct load all = load_of_message(own->sum == NULL ? NULL : own->sum->load);
    sheet_order(&own->sheet, order, own->row_count, sort_value, &cells);
    for (size_t i = 0; i < own->row_count; i++) {
        const Cetcdpb__Client *client = own->rows[order[i]].client;
        if (!passes(&cells, &own->rows[order[i]])) continue;
        rows[count++] = own->rows[order[i]];
        for (size_t k = 0; client != NULL && k < client->n_connections && k < CONNECTIONS_SHOWN; k++) {
            if (!summary_stands_out(client->connections[k], client, &all)) continue;
            rows[count] = row_of_connection(client->connections[k], own->arena);
            rows[count].client = client;
            rows[count++].id = client->id;
        }
    }
    own->rows = rows;
    own->row_count = count;
}

static void follow_selection(struct clients *own)
{
    struct sheet *sheet = &own->sheet;
    for (size_t i = 0; *own->followed != '\0' && sheet->selected == own->followed_row && i < own->row_count;
         i++) {
        if (strncmp(own->rows[i].name, own->followed, NAME_SIZE - 1) != 0) continue;
        sheet->selected = own->followed_row = i;
        return;
    }
    own->followed_row = sheet->selected;
    snprintf(own->followed, NAME_SIZE, "%s",
             sheet->selected > 0 && sheet->selected < own->row_count ? own->rows[sheet->selected].name : "");
}

static struct row *new_rows(struct clients *own, size_t count)
{
    own->row_count = count;
    return own->rows = arena_zalloc(own->arena, count * sizeof(*own->rows));
}

static void make_slow_rows(struct clients *own, void **responses, size_t count)
{
    const Cetcdpb__SlowLogResponse *log = summary_of_slow_logs((void *)responses, count, own->arena);
    struct row *rows = new_rows(own, log->n_requests);
    for (size_t i = 0; i < log->n_requests; i++) {
        const Cetcdpb__SlowRequest *slow = log->requests[i];
        rows[i] = (struct row){.name = arena_printf(own->arena, "%" PRIu64 " %s", slow->nanoseconds,
                                                    slow->client_id),
                               .id = slow->client_id,
                               .slow = slow};
    }
}

/* Builds a row for each client, except for etcdtop instances that only poll. With a filter set they are included,
 * because any client can claim to be etcdtop. */
static void make_client_rows(struct clients *own)
{
    struct row *rows = new_rows(own, own->sum->n_clients);
    own->row_count = 0;
    for (size_t i = 0; i < own->sum->n_clients; i++) {
        const Cetcdpb__Client *client = own->sum->clients[i];
        if (own->sheet.view.filter[0] == 0 && panel_only_polls(client, own->sum)) continue;
        rows[own->row_count++] = (struct row){.name = client->id,
                                              .id = client->id,
                                              .target = client->connection_count > 0 ? client->id : NULL,
                                              .load = client->load,
                                              .client = client};
    }
}

static void make_kind_rows(struct clients *own)
{
    struct row *rows = new_rows(own, own->sum->n_requests);
    for (size_t i = 0; i < own->row_count; i++) {
        const Cetcdpb__RequestKind *kind = own->sum->requests[i];
        rows[i] = (struct row){.name = arena_printf(own->arena, "%s %s", kind->method, kind->prefix),
                               .load = kind->load,
                               .kind = kind};
    }
}

static void layout(struct view *view, const struct model *model, int width, int height)
{
    struct clients *own = clients_of(view);
    void *responses[MODEL_MEMBERS_MAX];
    size_t count = model->is_replayed ? 0 : member_poll_responses(&own->poll, responses);
    arena_free(own->arena);
    own->arena = arena_new();
    if (view->type == &view_slow_log)
        make_slow_rows(own, responses, count);
    else
        own->sum = summary_of_clients((void *)responses, count, own->arena);
    /* Before the first response, and in a recording, show the few busiest clients that the model has. */
    bool takes_model = view->type == &view_clients || (view->type == &view_requests && model->is_replayed);
    if (takes_model && count == 0 && model->clients.now != NULL) own->sum = model->clients.now;
    if (view->type == &view_clients) make_client_rows(own);
    if (view->type == &view_requests) make_kind_rows(own);
    arrange(own, model);
    follow_selection(own);
    sheet_layout(view, model, width, height);
}

static const struct row *selected_row(const struct clients *own)
{
    return own->sheet.selected < own->row_count ? &own->rows[own->sheet.selected] : NULL;
}

/* ---- Pages ---- */

static bool are_all_upstream(const struct clients *own)
{
    for (size_t i = 0; i < own->poll.count; i++)
        if (!own->poll.members[i].lacks_method) return false;
    return own->poll.count > 0;
}

static struct completeness completeness(const struct view *view, const struct model *model)
{
    const struct clients *own = (const struct clients *)view;
    bool is_slow_log = view->type == &view_slow_log;
    if (model->is_replayed && !is_slow_log && view->type != &view_client)
        return completeness_stopped(NULL, model->clients.now != NULL
                                              ? "a recording has only the busiest clients"
                                              : "the recording lacks the clients");
    if (are_all_upstream(own)) return completeness_stopped(NULL, VIEW_NEEDS_OURS);

    struct completeness all =
        member_poll_completeness(&own->poll, model, is_slow_log ? "the slow requests" : "the clients");
    if (all.state != COMPLETENESS_COMPLETE || view->type == &view_client) return all;

    void *responses[MODEL_MEMBERS_MAX];
    size_t count = member_poll_responses(&own->poll, responses);
    for (size_t i = 0; i < count; i++) {
        const Cetcdpb__SlowLogResponse *log = responses[i];
        const Cetcdpb__ClientListResponse *list = responses[i];
        if (is_slow_log                    ? log->n_requests >= LISTED_MAX
            : view->type == &view_requests ? list->n_requests >= LISTED_MAX
                                           : list->clients_left_out > 0)
            return completeness_stopped(NULL, "only the top %d of each member", LISTED_MAX);
    }
    return all;
}

/* Says where else to look if no member tracks its clients. */
static void write_alternatives(const struct clients *own, struct page *page)
{
    if (!are_all_upstream(own)) return;
    page_note(page, STYLE_DIM,
              "the watches view (4) shows what is written, the metrics view the calls by method,");
    page_note(page, STYLE_DIM,
              "and the members' logs have the address of each slow request (\"request stats\")");
}

static void write_approximations(const struct clients *own, struct page *page)
{
    const Cetcdpb__ClientListResponse *sum = own->sum;
    bool hides = false;
    for (size_t i = 0; i < sum->n_clients; i++) hides |= panel_only_polls(sum->clients[i], sum);
    if (own->sheet.view.type == &view_clients && own->sheet.view.filter[0] == 0 && hides)
        page_note(page, STYLE_DIM, "polling by dashboards like this one is hidden; use a filter to see it");
    if (own->sheet.view.type == &view_clients && sum->clients_left_out > 0)
        page_note(page, STYLE_DIM, "%s less active ones are not shown",
                  units_count((double)sum->clients_left_out).text);
    if (own->sheet.view.type == &view_clients && sum->clients_forgotten > 0)
        page_note(page, STYLE_DIM, "(others) is the sum of %s small clients that have left",
                  units_count((double)sum->clients_forgotten).text);
    if (own->sheet.view.type == &view_requests && sum->prefixes_merged)
        page_note(page, STYLE_DIM,
                  "there are too many prefixes, so some requests are grouped under shorter ones");
}

/* Writes the details of the selected slow request below its row. */
static void write_slow_details(struct page *page, const Cetcdpb__SlowRequest *slow)
{
    struct buf text = {0};
    load_text_request(&text, slow, page->glyphs->ellipsis);
    page_paragraph(page, "request", STYLE_NORMAL, buf_string(&text));
    buf_clear(&text);
    load_text_steps(&text, slow);
    page_paragraph(page, "steps", STYLE_NORMAL, buf_string(&text));
    buf_clear(&text);
    summary_write_caller(&text, slow->caller);
    page_paragraph(page, "client", STYLE_NORMAL, buf_string(&text));
    buf_deinit(&text);
}

static void write_locks(const struct clients *own, struct page *page)
{
    enum { SHOWN = 3 };
    for (size_t i = 0; own->sum != NULL && i < own->sum->n_locks && i < SHOWN; i++) {
        const Cetcdpb__Lock *lock = own->sum->locks[i];
        struct buf holder = {0};
        if (lock->holder != NULL)
            summary_write_caller(&holder, lock->holder);
        else
            buf_printf(&holder, "lease %016" PRIx64, (uint64_t)lock->lease);
        page_note(page, STYLE_NORMAL, "lock %s: %s waiting, held for %s by %s", lock->name,
                  units_count((double)lock->waiters).text, load_text_age(lock->held_milliseconds / 1000).text,
                  buf_string(&holder));
        buf_deinit(&holder);
    }
    if (own->sum != NULL && own->sum->n_locks > SHOWN)
        page_note(page, STYLE_DIM, "and %zu more locks", own->sum->n_locks - SHOWN);
}

static void write_requests(const struct cells *cells, struct page *page, const Cetcdpb__Client *client)
{
    struct table_layout table;
    begin_table(page, &cells->own->sheet, kind_columns, ARRAY_COUNT(kind_columns), &table);
    for (size_t i = 0; i < client->n_requests; i++)
        draw_row(cells, page, &table,
                 &(struct row){.kind = client->requests[i], .load = client->requests[i]->load},
                 page_line(page));
}

/* Writes the selected client's whole name and its main requests, if the list leaves room. */
static void write_preview(const struct cells *cells, struct page *page)
{
    enum { LINES_LEAST = 4 };
    const struct row *row = selected_row(cells->own);
    if (row == NULL || row->client == NULL || page->at + LINES_LEAST > page->height) return;

    struct buf name = {0};
    summary_write_caller(&name, row->client->caller);
    page_heading(page, buf_string(&name));
    if (row->client->n_requests > 0) write_requests(cells, page, row->client);
    buf_deinit(&name);
}

static void write_list(const struct sheet *sheet, struct page *page, const struct model *model)
{
    const struct clients *own = (const struct clients *)sheet;
    struct short_names callers = {.cuts_ends = true};
    for (size_t i = 0; i < own->row_count && i < CANVAS_SIZE_MAX; i++)
        panel_add_caller(&callers,
                         caller_in(&own->rows[i], own->rows[i].slow != NULL ? SLOW_CLIENT : COLUMN_NAME));

    const struct cells cells = {own, model, page->glyphs->ellipsis, &callers};
    struct table_layout table;
    if (own->row_count > 0)
        begin_table(page, sheet, sheet->view.type->columns, sheet->view.type->column_count, &table);
    for (size_t i = 0; i < own->row_count; i++) {
        draw_row(&cells, page, &table, &own->rows[i], page_row(page, NULL));
        if (own->rows[i].slow != NULL && i == sheet->selected) write_slow_details(page, own->rows[i].slow);
        page_end_row(page);
    }
    if (own->row_count == 0)
        page_empty(page, sheet, completeness(&sheet->view, model),
                   sheet->view.type == &view_slow_log ? "no slow requests"
                                                      : "no other client has made a request");
    write_alternatives(own, page);
    if (sheet->view.type == &view_clients) write_locks(own, page);
    if (own->sum != NULL) write_approximations(own, page);
    write_preview(&cells, page);
    short_names_deinit(&callers);
}

static void write_rest(struct page *page, uint64_t all, size_t shown)
{
    if (all > shown) page_note(page, STYLE_DIM, "and %s more", units_count((double)(all - shown)).text);
}

static void write_watchers_and_leases(struct page *page, const Cetcdpb__Client *client)
{
    struct buf text = {0};
    if (client->n_watchers > 0) page_heading(page, "watchers");
    for (size_t i = 0; i < client->n_watchers; i++) {
        const Cetcdpb__Watcher *watcher = client->watchers[i];
        buf_clear(&text);
        summary_write_keys(&text, watcher->key, watcher->range_end, page->glyphs->ellipsis);
        if (watcher->backlog_revisions > 0)
            buf_printf(&text, "   %s revisions behind", units_count((double)watcher->backlog_revisions).text);
        page_note(page, watcher->backlog_revisions > 0 ? STYLE_WARNING : STYLE_NORMAL, "%s",
                  buf_string(&text));
    }
    write_rest(page, client->load->watchers, client->n_watchers);

    if (client->n_leases > 0) page_heading(page, "leases, newest first");
    buf_clear(&text);
    for (size_t i = 0; i < client->n_leases; i++) {
        buf_printf(&text, "%016" PRIx64 "  ", (uint64_t)client->leases[i]);
        if (i + 1 < client->n_leases && (int)text.size + 20 < page->width) continue;
        page_note(page, STYLE_NORMAL, "%s", buf_string(&text));
        buf_clear(&text);
    }
    write_rest(page, client->load->leases, client->n_leases);
    buf_deinit(&text);
}

static const Cetcdpb__Client *client_on_page(const struct clients *own)
{
    bool has_one = own->sheet.view.type == &view_client && own->sum != NULL && own->sum->n_clients > 0;
    return has_one ? own->sum->clients[0] : NULL;
}

static void write_client(const struct sheet *sheet, struct page *page, const struct model *model)
{
    enum { CONNECTIONS_SHOWN = 10 };
    const struct clients *own = (const struct clients *)sheet;
    const struct cells cells = {own, model, .ellipsis = page->glyphs->ellipsis};
    const Cetcdpb__Client *client = client_on_page(own);
    struct buf totals = {0};
    struct table_layout table;
    if (client == NULL)
        page_empty(page, sheet, completeness(&sheet->view, model), "the members no longer track this client");
    if (client == NULL) return;

    page_paragraph(page, "user", STYLE_NORMAL, client->caller->user);
    page_paragraph(page, "cert", STYLE_NORMAL, client->caller->certificate);
    page_paragraph(page, "address", STYLE_NORMAL, client->caller->address);
    page_paragraph(page, "agent", STYLE_NORMAL, client->caller->agent);
    load_text_totals(&totals, client->load);
    if (client->connection_count == 0)
        buf_printf(&totals, "; last seen %s ago", load_text_age(client->idle_seconds).text);
    page_paragraph(page, "in total", STYLE_NORMAL, buf_string(&totals));
    buf_deinit(&totals);

    page_line(page);
    write_requests(&cells, page, client);

    size_t shown = client->n_connections < CONNECTIONS_SHOWN ? client->n_connections : CONNECTIONS_SHOWN;
    if (shown > 0) {
        page_line(page);
        begin_table(page, sheet, connection_columns, ARRAY_COUNT(connection_columns), &table);
    }
    for (size_t i = 0; i < shown; i++)
        draw_row(&cells, page, &table,
                 &(struct row){.connection = client->connections[i], .load = client->connections[i]->load},
                 page_line(page));
    write_rest(page, client->connection_count, shown);
    write_watchers_and_leases(page, client);
}

static void write_total(const struct clients *own, struct buf *out)
{
    struct load load = load_of_message(own->sum->load);
    for (size_t i = 0; i < own->sum->n_clients; i++) {
        struct cost polling = load_of_message(own->sum->clients[i]->load).per_minute;
        for (size_t k = 0; k < COST_MEASURES && panel_only_polls(own->sum->clients[i], own->sum); k++)
            load.per_minute.of[k] -=
                polling.of[k] < load.per_minute.of[k] ? polling.of[k] : load.per_minute.of[k];
    }
    buf_printf(out, "%s calls/s, %s/s out", units_whole((double)load.per_minute.of[COST_CALLS] / 60).text,
               units_bytes(round((double)load.per_minute.of[COST_BYTES_OUT] / 60)).text);
}

static void headline(const struct sheet *sheet, const struct model *model, struct buf *out)
{
    const struct clients *own = (const struct clients *)sheet;
    if (sheet->view.type == &view_client)
        buf_append_string(out, own->id);
    else if (sheet->view.type == &view_slow_log)
        buf_append_string(out, "requests of the last 15 minutes");
    else if (own->sum != NULL && own->sum->n_clients > 0)
        write_total(own, out);
    if (model->clients.rule_count > 0) buf_printf(out, "; active rules: %zu", model->clients.rule_count);
}

/* ---- Key bindings ---- */

/* Opens the selected client's page. The rows are valid, because `layout` runs before each key. */
static void open_client(struct sheet *sheet, struct app *app)
{
    const struct row *row = selected_row((struct clients *)sheet);
    struct clients *page = clients_of(app_view(app, &view_client));
    if (row == NULL || row->id == NULL || *row->id == '\0') return;
    snprintf(page->id, sizeof(page->id), "%s", row->id);
    page->sheet.top = 0;
    app_open(app, &view_client);
}

static const char *target_of(const struct clients *own)
{
    const Cetcdpb__Client *client = client_on_page(own);
    if (client != NULL) return client->connection_count > 0 ? own->id : NULL;
    return selected_row(own) == NULL ? NULL : selected_row(own)->target;
}

/* Disconnects the selected client with `client kill`, which asks for confirmation. */
static void run_kill(struct view *view, struct app *app)
{
    const char *target = target_of(clients_of(view));
    if (target != NULL) app_command(app, app_format(app, "client kill -- %s", field_word(app, target)));
}

/* Puts a rule on the command line, where it can be changed. The command shows its preview, and asks. */
static void run_rule(struct view *view, struct app *app)
{
    const struct clients *own = clients_of(view);
    const struct row *row = selected_row(own);
    if (row == NULL || !app_model(app)->clients.takes_rules) return;

    struct arena *arena = app_scratch(app);
    const Cetcdpb__Rule *rule = row->kind != NULL ? remedy_for_prefix(row->kind, arena)
                                                  : remedy_for_client(own->sum, row->client, arena);
    if (rule == NULL)
        app_message(app, MODEL_NOTE,
                    "a rule for this would hit too many; select a prefix among the requests");
    else
        app_begin_command(app, bytes_from_string(
                                   app_format(app, "rule %s" REMEDY_EXPIRY, remedy_text(rule, arena))));
}

static void run_copy(struct view *view, struct app *app)
{
    const char *target = target_of(clients_of(view));
    if (target != NULL) app_copy(app, bytes_from_string(target), "%s", target);
}

static const struct view_type *next_list(const struct view *view, const struct model *model)
{
    if (view->type == &view_clients && model->clients.rule_count > 0) return &view_rules;
    return view->type == &view_clients    ? &view_requests
           : view->type == &view_requests ? &view_slow_log
                                          : &view_clients;
}

static void run_next(struct view *view, struct app *app)
{
    app_switch(app, next_list(view, app_model(app)));
}

static const char *hint(const struct view *view, const struct model *model, const struct binding *binding)
{
    const struct clients *own = (const struct clients *)view;
    if (binding->run == run_next) return next_list(view, model)->name;
    if (binding->run == run_rule && !model->clients.takes_rules) return NULL;
    if ((binding->run == run_kill || binding->run == run_copy) && target_of(own) == NULL) return NULL;
    return binding->run == sheet_choose && selected_row(own) == NULL ? NULL : binding->label;
}

#define BINDING_OPEN                                                                                         \
    {                                                                                                        \
        {INPUT_ENTER, INPUT_RIGHT}, "Enter", "client",                                                       \
            "show the client's requests, connections, watchers and leases", BINDING_BOTTOM,                  \
            .run = sheet_choose                                                                              \
    }
#define BINDING_KILL                                                                                         \
    LIST_DELETE("disconnect", "close the client's connections; asks first", BINDING_CHANGES | BINDING_ROOT,  \
                run_kill)
#define BINDING_RULE                                                                                         \
    {                                                                                                        \
        {'Q'}, "Q", "limit", "make a rule for the client or prefix; previews, and asks",                     \
            BINDING_BOTTOM | BINDING_CHANGES | BINDING_ROOT, .run = run_rule                                 \
    }
#define BINDING_COPY LIST_COPY("copy the client's id, or the connection's address", run_copy)
#define BINDING_NEXT                                                                                         \
    {                                                                                                        \
        {INPUT_TAB}, "Tab", "next", "cycle through clients, requests and slow requests", BINDING_BOTTOM,     \
            .run = run_next                                                                                  \
    }

static const struct binding clients_bindings[] = {BINDING_OPEN, BINDING_KILL, BINDING_RULE, BINDING_COPY,
                                                  BINDING_NEXT, SHEET_TABLE,  LIST_RELOAD,  SHEET_BINDINGS};
static const struct binding requests_bindings[] = {BINDING_RULE, BINDING_NEXT, SHEET_TABLE, LIST_RELOAD,
                                                   SHEET_BINDINGS};
static const struct binding slow_log_bindings[] = {BINDING_OPEN, BINDING_NEXT, SHEET_TABLE, LIST_RELOAD,
                                                   SHEET_BINDINGS};
static const struct binding client_bindings[] = {BINDING_KILL, LIST_RELOAD, SHEET_BINDINGS};

#define CLIENTS_FUNCTIONS                                                                                    \
    SHEET_FUNCTIONS, .size = sizeof(struct clients), .deinit = deinit, .enter = enter, .tick = tick,         \
                     .layout = layout, .draw = sheet_draw, .headline = headline, .hint = hint,               \
                     .next_request = next_request, .answer = answer, .reload = tick,                         \
                     .completeness = completeness

const struct view_type view_clients = {
    .name = "clients",
    .aliases = {"who"},
    .keys = {'W'},
    .shown = "W",
    .help = "clients, their requests, and the slowest ones",
    VIEW_BINDINGS(clients_bindings),
    CLIENTS_FUNCTIONS,
    SHEET_COLUMNS(client_columns),
    VIEW_FILTER,
    .write = write_list,
    .choose = open_client,
};

const struct view_type view_requests = {
    .name = "requests",
    .help = "the requests of all clients, by method and prefix",
    VIEW_BINDINGS(requests_bindings),
    CLIENTS_FUNCTIONS,
    SHEET_COLUMNS(kind_columns),
    VIEW_FILTER,
    .write = write_list,
};

const struct view_type view_slow_log = {
    .name = "slow",
    .help = "the slowest recent requests",
    VIEW_BINDINGS(slow_log_bindings),
    CLIENTS_FUNCTIONS,
    SHEET_COLUMNS(slow_columns),
    VIEW_FILTER,
    .write = write_list,
    .choose = open_client,
};

const struct view_type view_client = {
    .name = "client",
    .parent = &view_clients,
    .is_unlisted = true,
    VIEW_BINDINGS(client_bindings),
    CLIENTS_FUNCTIONS,
    .write = write_client,
};
